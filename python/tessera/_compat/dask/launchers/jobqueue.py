# SPDX-License-Identifier: Apache-2.0
"""Adapts the base classes of dask-jobqueue, and with them all batch systems."""

import importlib
import os
import shlex
import warnings
import weakref
from typing import Any

from tessera import jobqueue
from tessera._compat.dask.launchers.commands import in_dask_mode
from tessera._compat.patches import Function, wraps
from tessera._distributed import keys
from tessera._distributed.cluster.daemons import WorkDirectory

# In earlier releases, `dask_jobqueue.SLURMCluster` was always Tessera's class. These are the
# arguments of that class which dask-jobqueue cannot take. Do not add the options of later releases.
OWN_KEYWORDS = {"allow_pickle", "drain_time"}
OWN_FLAGS = {
    "--allow-path",
    "--allow-pickle",
    "--allow-url",
    "--log-format",
    "--log-level",
    "--module",
    "--no-restart",
    "--numa-node",
    "--python-module",
    "--run-calls",
    "--runners",
    "--soft-memory-limit",
    "--spill-dir",
    "--spill-limit",
}

_library: Any = importlib.import_module("dask_jobqueue")


@wraps("dask_jobqueue.core:Job.__init__")
def _make_command(usual: Function, self: Any, *args: Any, **options: Any) -> None:
    """A job may have another environment and home directory, so its command names everything."""
    usual(self, *args, **options)
    self._command_template = in_dask_mode(self._command_template)
    file = keys.file_of(str(self.scheduler))
    if file and "--scheduler-file" not in self._command_template:
        named = f" {self.scheduler} --scheduler-file {shlex.quote(file)} "
        self._command_template = self._command_template.replace(f" {self.scheduler} ", named, 1)


@wraps("dask_jobqueue.core:JobQueueCluster._start")
async def _share_keys(usual: Function, self: Any) -> None:
    await usual(self)
    if hasattr(self, "_workdir"):
        return
    self._workdir = WorkDirectory(jobqueue._shared_directory(self.shared_temp_directory))
    self._remove_workdir = weakref.finalize(self, self._workdir.close)
    address = getattr(self.scheduler, "contact_address", None) or self.scheduler.address
    is_named = self.shared_temp_directory or keys.DIRECTORY_VARIABLE not in os.environ
    if is_named and (file := keys.file_of(address)):
        keys.own[address] = keys.write(f"{self._workdir.path}/scheduler.json", keys.read(file))


@wraps("dask_jobqueue.core:JobQueueCluster._correct_state_internal")
async def _note_jobs(usual: Function, self: Any) -> None:
    """If this process is killed, its jobs are cancelled."""
    try:
        await usual(self)
    finally:
        jobs = [job for job in self.workers.values() if job.job_id]
        numbers = [job.job_id for job in jobs]
        if hasattr(self, "_workdir"):
            command = shlex.split(jobs[0].cancel_command or "") if jobs else []
            self._workdir.run_if_killed([command + numbers] if command else [])
        self.job_ids = numbers


@wraps("dask_jobqueue.core:JobQueueCluster._close")
async def _remove_keys(usual: Function, self: Any) -> None:
    try:
        await usual(self)
    finally:
        if hasattr(self, "_workdir"):
            self._remove_workdir()


@wraps("dask_jobqueue.slurm:SLURMRunner.get_scheduler_address")
async def _note_file(usual: Function, self: Any) -> Any:
    keys.own[address := await usual(self)] = os.path.abspath(self.scheduler_file)
    return address


def _own_arguments(options: dict[str, Any]) -> list[str]:
    """Return the keywords and the workers' flags that only Tessera's class accepts."""
    # dask-jobqueue joins the arguments with spaces, so one may hold a flag and its value.
    command = " ".join(map(str, options.get("worker_extra_args") or ()))
    flags = {word.partition("=")[0] for word in command.split()}
    return sorted((options.keys() & OWN_KEYWORDS) | (flags & OWN_FLAGS))


def _new_slurm_cluster(cls: Any, *args: Any, **options: Any) -> Any:
    """Make the cluster of dask-jobqueue, unless the call was written for Tessera's class."""
    own = _own_arguments(options)
    if cls is not _library.SLURMCluster or not own:
        return object.__new__(cls)
    warnings.warn(
        f"SLURMCluster: dask-jobqueue does not support {', '.join(own)}, so this call returns a "
        "tessera.jobqueue.SLURMCluster; import that class instead",
        DeprecationWarning,
        stacklevel=2,
    )
    return jobqueue.SLURMCluster(*args, **options)


_library.SLURMCluster.__new__ = staticmethod(_new_slurm_cluster)
_library.JobQueueCluster.job_ids = []
