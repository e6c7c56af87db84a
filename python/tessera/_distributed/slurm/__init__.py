# SPDX-License-Identifier: Apache-2.0
"""Workers in the jobs of a batch system, for tessera.jobqueue.

In the client, settings.py checks the arguments, script.py writes the job script, and the thread of
control.py submits, follows and ends jobs, as many as demand.py asks for. job.py runs inside a job.
commands.py has Slurm's commands.
"""
