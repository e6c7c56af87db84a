# SPDX-License-Identifier: Apache-2.0
"""Clusters whose workers are jobs of a batch system, as users of dask-jobqueue know them.

from tessera.distributed import Client
from tessera.jobqueue import SLURMCluster

cluster = SLURMCluster(cores=8, memory="24GB", walltime="01:00:00")
cluster.adapt(maximum_jobs=20)
client = Client(cluster)
"""

from __future__ import annotations

import contextlib
import math
import os
import time
import weakref
from collections.abc import Mapping
from typing import Any

from tessera._batch import script
from tessera._batch.control import Control
from tessera._batch.demand import Adaptive
from tessera._batch.settings import Settings, with_defaults
from tessera._cluster import Cluster, absolute, dashboard_flags, listen_flags, log_flags
from tessera._daemons import Room
from tessera._durations import seconds_of
from tessera._keywords import warn_unknown
from tessera.utils import parse_bytes

__all__ = [
    "HTCondorCluster",
    "JobQueueCluster",
    "LSFCluster",
    "MoabCluster",
    "OARCluster",
    "PBSCluster",
    "SGECluster",
    "SLURMCluster",
    "SLURMRunner",
]

CHUNK_SHARE = 0.7  # of a worker's memory, which plans count on until a worker has joined
NAME_BYTES_MAX = 100  # the name of a worker has two numbers more


def _scheduler_flags(options: Mapping[str, Any], interface: str | None) -> list[str]:
    """As in Dask, the scheduler listens at all addresses unless it is given one."""
    rest = {name.replace("-", "_"): value for name, value in options.items() if value is not None}
    host, port = rest.pop("host", None), rest.pop("port", 0)
    interface = rest.pop("interface", None if host else interface)
    page, has_page = rest.pop("dashboard_address", ""), rest.pop("dashboard", True)
    is_off = not has_page or options.get("dashboard_address", "") is None
    flags = listen_flags(host or "0.0.0.0", port, interface)
    flags += dashboard_flags(None if is_off else page)
    for name in ("idle_timeout", "worker_ttl"):
        if name in rest:
            flags.append(f"--{name.replace('_', '-')}={seconds_of(rest.pop(name))}")
    if rest:
        raise NotImplementedError(
            f"SLURMCluster: scheduler_options[{min(rest)!r}] is not supported"
        )
    return flags


def _shared_directory(given: str | None) -> str:
    """Slurm starts jobs in the working directory, so that is known to be shared."""
    if given is None:
        return os.getcwd() if os.access(".", os.W_OK) else absolute("~")
    os.makedirs(path := absolute(os.path.expandvars(given)), exist_ok=True)
    return path


def _count(method: str, name: str, value: float | None) -> float:
    if not (value or 0) >= 0:
        raise ValueError(f"{method}: {name} cannot be {value!r}")
    return value or 0


class SLURMCluster(Cluster):
    """A scheduler on this machine, and workers in jobs of Slurm, which scale() or adapt() submit.

    Each job has `cores` and `memory`, which are divided among `processes` workers. The workers run
    pickled code unless `allow_pickle` is False. They begin to drain `drain_time` before `walltime`
    is over. Other arguments have the meaning that dask-jobqueue gives them; docs/batch.md lists them.
    """

    def __init__(
        self,
        n_workers: int = 0,
        *,
        name: str | None = None,
        config_name: str | None = None,
        silence_logs: bool | int | str = True,
        asynchronous: bool = False,
        security: Any = None,
        protocol: str | None = None,
        loop: Any = None,
        **job: Any,
    ) -> None:
        if (protocol or "tcp").removesuffix("://") not in ("tcp", "tls"):
            raise NotImplementedError(f"SLURMCluster: protocol={protocol!r} is not supported")
        if hasattr(security, "get_tls_config_for_role"):
            raise NotImplementedError("SLURMCluster: security with certificates is not supported")
        for misplaced in job.keys() & {"dashboard_address", "host"}:
            raise ValueError(f"SLURMCluster: pass {misplaced!r} in scheduler_options")
        warn_unknown("SLURMCluster", [] if loop is None else ["loop"])
        self.name, self.asynchronous = name or type(self).__name__, asynchronous
        if not self.name.isprintable() or len(self.name.encode()) > NAME_BYTES_MAX:
            raise ValueError(f"SLURMCluster: name is one line of {NAME_BYTES_MAX} bytes at most")
        job = with_defaults(job, config_name or "slurm")
        options, shared = job.pop("scheduler_options", {}), job.pop("shared_temp_directory", None)
        self._job = settings = Settings.of(job)
        self.job_header, self.job_name = script.header(settings), settings.job_name
        flags = _scheduler_flags(options, settings.interface) + log_flags(silence_logs)
        self.allows_pickle = self.pickles_calls = bool(settings.allow_pickle)
        self.python_modules, self.threads = settings.python_modules, len(os.sched_getaffinity(0))
        self._queued_worker_bytes = int(CHUNK_SHARE * settings.worker_bytes)
        if settings.log_directory is not None:
            os.makedirs(settings.log_directory, exist_ok=True)
        super().__init__(Room(_shared_directory(shared)))
        try:
            self._start_scheduler(flags, is_silent=silence_logs is True)
            self._control = Control(settings, self._room, self.scheduler_file, self.name)
            self._finalizer.detach()
            self._finalizer = weakref.finalize(self, self._control.close)
            self.scale(n_workers)
        except BaseException:
            self.close()
            raise

    def job_script(self) -> str:
        """Return the script of a job. Those that are submitted differ in their workers' names."""
        return script.script(self._job, self.scheduler_file, f"{self.name}-N")

    def _ask_for(self, method: str, target: int | Adaptive) -> None:
        self._room.check_owner(method)
        if not self._finalizer.alive:
            raise RuntimeError(f"{method}: the cluster is closed")
        self._control.ask_for(target)

    def _jobs(self, method: str, **amounts: Any) -> dict[str, float]:
        """The number of jobs that each of the given amounts comes to, which may be a fraction."""
        job = self._job
        sizes = {"workers": job.processes, "jobs": 1, "cores": job.cores, "memory": job.memory}
        return {
            unit: _count(method, unit, parse_bytes(x) if isinstance(x, str) else x) / sizes[unit]
            for unit, x in amounts.items()
            if x is not None
        }

    def scale(
        self,
        n: int | None = None,
        jobs: int = 0,
        memory: str | int | None = None,
        cores: int | None = None,
    ) -> None:
        """Submit or end jobs until they have at least `n` workers, and the memory and cores.

        It returns at once. Jobs that end drain first. This turns adapt() off.
        """
        jobs = jobs if n is None else 0
        counts = self._jobs("scale", workers=n, jobs=jobs, memory=memory, cores=cores)
        self._ask_for("scale", math.ceil(max(counts.values(), default=0)))

    def adapt(
        self,
        *,
        minimum: int = 0,
        maximum: float = math.inf,
        minimum_jobs: int | None = None,
        maximum_jobs: int | None = None,
        minimum_cores: int | None = None,
        maximum_cores: int | None = None,
        minimum_memory: str | int | None = None,
        maximum_memory: str | int | None = None,
        interval: Any = "1s",
        wait_count: int = 3,
        target_duration: Any = "5s",
        **unknown: Any,
    ) -> None:
        """Follow the load within the bounds, and replace jobs before their wall time ends.

        `minimum` and `maximum` count workers. It asks for enough jobs to do the work at hand in
        `target_duration`, and ends those that have been spare for `wait_count` times `interval`.
        """
        warn_unknown("adapt", unknown)
        low = {"workers": minimum} if minimum_jobs is None else {"jobs": minimum_jobs}
        high = {"workers": maximum} if maximum_jobs is None else {"jobs": maximum_jobs}
        lows = self._jobs("adapt", **low, cores=minimum_cores, memory=minimum_memory)
        highs = self._jobs("adapt", **high, cores=maximum_cores, memory=maximum_memory)
        least = math.ceil(max(lows.values(), default=0))
        wholes = [
            (math.ceil if unit == "workers" else int)(x)
            for unit, x in highs.items()
            if x < math.inf
        ]
        most = min(wholes, default=math.inf)
        if most < max(1, least) or not seconds_of(target_duration) > 0:
            raise ValueError(
                f"adapt: the maximum of {most} jobs must be at least {max(1, least)}, and "
                "target_duration positive"
            )
        patience = wait_count * seconds_of(interval)
        self._ask_for("adapt", Adaptive(least, most, seconds_of(target_duration), patience))

    def _expect_workers(self, count: int) -> None:
        self._control.expect_workers(count)

    def wait_for_workers(self, n_workers: int, timeout: Any = None) -> None:
        """Wait until the cluster has at least `n_workers` workers."""
        end = time.monotonic() + (math.inf if timeout is None else seconds_of(timeout))
        while (count := len(self._status()["workers"])) < n_workers:
            if time.monotonic() >= end:
                raise TimeoutError(f"Only {count}/{n_workers} workers arrived after {timeout}")
            self._expect_workers(n_workers)
            time.sleep(0.1)

    @property
    def job_ids(self) -> list[str]:
        """Slurm's numbers of the jobs that are queued or running."""
        return [job.id.number for job in self._control.jobs]

    @property
    def requested(self) -> set[str]:
        """The names of the workers whose jobs are queued or running."""
        jobs = (job for job in self._control.jobs if not job.is_leaving)
        return {f"{job.name}-{number}" for job in jobs for number in range(self._job.processes)}

    @property
    def observed(self) -> set[str]:
        """The names of the workers that have joined."""
        return set(self.workers)

    def get_logs(self) -> dict[str, str]:
        """Return what the scheduler wrote, and the logs of the jobs that are running."""
        logs = super().get_logs()
        for job in list(self._control.jobs):
            with contextlib.suppress(FileNotFoundError):  # it has not started
                logs[job.name] = self._control.log_path(job).read_text(errors="replace")
        return logs

    def __repr__(self) -> str:
        jobs = self._control.jobs
        return f"SLURMCluster({len(jobs)} jobs, {sum(len(job.workers) for job in jobs)} workers)"


def _refused(name: str, advice: str) -> type:
    def refuse(*args: Any, **kwargs: Any) -> None:
        raise NotImplementedError(f"{name} is not supported; {advice}")

    return type(name, (), {"__init__": refuse, "__doc__": "Raises NotImplementedError."})


_ADVICE = "there is only SLURMCluster. In a job of another batch system, use `tessera launch`"
HTCondorCluster = _refused("HTCondorCluster", _ADVICE)
JobQueueCluster = _refused("JobQueueCluster", _ADVICE)
LSFCluster = _refused("LSFCluster", _ADVICE)
MoabCluster = _refused("MoabCluster", _ADVICE)
OARCluster = _refused("OARCluster", _ADVICE)
PBSCluster = _refused("PBSCluster", _ADVICE)
SGECluster = _refused("SGECluster", _ADVICE)
SLURMRunner = _refused("SLURMRunner", "`srun tessera launch -- python program.py` does the same")
