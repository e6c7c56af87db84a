# SPDX-License-Identifier: Apache-2.0
"""The places in which the Python tasks of a compute run.

`interface` has what all of them offer. `threads` and `processes` run tasks on this machine, and
`_graph/cluster.py` is the base of the executor that a Client supplies. `fusion` joins tasks for the
executors that have to pickle their results.
"""
