# SPDX-License-Identifier: Apache-2.0
"""Adapts the base classes of dask-jobqueue, and with them all batch systems."""

from __future__ import annotations

import importlib
import os
import re
import shlex
import weakref
from typing import Any

from tessera import jobqueue
from tessera._compat.dask.launchers.commands import in_dask_mode
from tessera._compat.patches import Function, wraps
from tessera._distributed import keys
from tessera._distributed.cluster.daemons import WorkDirectory

OWN_FLAGS = r"--(allow-|module|python-module|spill-|runners|soft-memory|numa-|log-|no-restart)"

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


@wraps("dask_jobqueue.slurm:SLURMRunner.get_scheduler_address", optional=True)
async def _note_file(usual: Function, self: Any) -> Any:
    keys.own[address := await usual(self)] = os.path.abspath(self.scheduler_file)
    return address


def _new_slurm_cluster(cls: Any, *args: Any, **options: Any) -> Any:
    """Arguments that only Tessera's own class has select that class."""
    has_flags = re.search(OWN_FLAGS, str(options.get("worker_extra_args")))
    if cls is _library.SLURMCluster and (
        has_flags or options.keys() & {"allow_pickle", "drain_time"}
    ):
        return jobqueue.SLURMCluster(*args, **options)
    return object.__new__(cls)


_library.SLURMCluster.__new__ = staticmethod(_new_slurm_cluster)
_library.JobQueueCluster.job_ids = []
