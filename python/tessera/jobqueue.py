# SPDX-License-Identifier: Apache-2.0
"""Clusters whose workers run in batch jobs, with the interface of dask-jobqueue.

This module supports Slurm, and does not need Dask. For other batch systems, install dask-jobqueue
and run your program with `python -m tessera`. A typical program begins like this::

    cluster = SLURMCluster(cores=8, memory="24GB", walltime="01:00:00")
    cluster.adapt(maximum_jobs=20)
    client = Client(cluster)
"""

import contextlib
import math
import os
import weakref
from collections.abc import Mapping
from typing import Any

from tessera._distributed.cluster.base import (
    CHUNK_SHARE,
    Cluster,
    absolute,
    configured_worker_flags,
    dashboard_flags,
    failure_flags,
    listen_flags,
    log_flags,
)
from tessera._distributed.cluster.daemons import WorkDirectory
from tessera._distributed.cluster.demand import Adaptive
from tessera._distributed.cluster.launching import check_transport
from tessera._distributed.slurm import script
from tessera._distributed.slurm.control import Control
from tessera._distributed.slurm.settings import Settings, with_defaults
from tessera._runtime import machine as _machine
from tessera._runtime.clock import seconds_of
from tessera._util.warnings import warn_unknown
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
    flags += failure_flags(rest.pop("allowed_failures", None))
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
        return absolute(".") if os.access(".", os.W_OK) else absolute("~")
    os.makedirs(path := absolute(os.path.expandvars(given)), exist_ok=True)
    return path


def _count(method: str, name: str, value: float | None) -> float:
    if not (value or 0) >= 0:
        raise ValueError(f"{method}: {name} cannot be {value!r}")
    return value or 0


class SLURMCluster(Cluster):
    """A scheduler on this machine, with workers in Slurm jobs.

    Call `scale` or `adapt` to submit jobs.

    Parameters
    ----------
    n_workers : int, default 0
        The number of workers to request immediately.
    name : str, optional
        The prefix of the workers' names. The default is "SLURMCluster".
    config_name : str, optional
        The section of the `jobqueue` settings that provides defaults. The default is "slurm".
    silence_logs : bool, int or str, default True
        If true, logs go to files that `get_logs` reads. False or a logging level prints them
        instead.
    asynchronous : bool, default False
        Whether `close` returns an awaitable.
    security : bool, optional
        Accepted for compatibility. Connections are always encrypted, and TLS certificates are not
        supported.
    protocol : {"tcp", "tls"}, optional
        Accepted for compatibility. Both values have the same effect.
    loop : object, optional
        It has no effect and causes a warning.
    **job
        The description of one job. `cores` and `memory` are required, and are divided among
        `processes` workers. These also have their meaning from dask-jobqueue: `walltime`, `queue`,
        `account`, `job_name`, `job_cpu`, `job_mem`, `job_extra_directives`, `job_directives_skip`,
        `job_script_prologue`, `shebang`, `python`, `log_directory`, `local_directory`, `interface`,
        `worker_extra_args`, `death_timeout`, `nanny`, `scheduler_options` and
        `shared_temp_directory`. Any other keyword raises an error, except the two in the notes.

    Notes
    -----
    Tessera adds two job options. `allow_pickle=False` keeps the workers from running pickled code.
    `drain_time` is how long before the end of `walltime` the workers begin to hand over their work.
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
        check_transport("SLURMCluster", protocol, security)
        for misplaced in job.keys() & {"dashboard_address", "host"}:
            raise ValueError(f"SLURMCluster: pass {misplaced!r} in scheduler_options")
        warn_unknown("SLURMCluster", [] if loop is None else ["loop"])
        self.name, self.asynchronous = name or type(self).__name__, asynchronous
        if not self.name.isprintable() or len(self.name.encode()) > NAME_BYTES_MAX:
            raise ValueError(
                f"SLURMCluster: name must be one line of at most {NAME_BYTES_MAX} bytes"
            )
        job = with_defaults(job, config_name or "slurm")
        options, shared = job.pop("scheduler_options", {}), job.pop("shared_temp_directory", None)
        self._job = settings = Settings.of(job)
        settings.worker_extra_args = [*configured_worker_flags(), *settings.worker_extra_args]
        self.job_header, self.job_name = script.header(settings), settings.job_name
        flags = _scheduler_flags(options, settings.interface) + log_flags(silence_logs)
        self.allows_pickle = self.pickles_calls = bool(settings.allow_pickle)
        self.python_modules, self.threads = settings.python_modules, _machine.processors()
        self._queued_worker_bytes = int(CHUNK_SHARE * settings.worker_bytes)
        if settings.log_directory is not None:
            os.makedirs(settings.log_directory, exist_ok=True)
        super().__init__(WorkDirectory(_shared_directory(shared)))
        try:
            self._start_scheduler(flags, is_silent=silence_logs is True)
            self._control = Control(settings, self._workdir, self.scheduler_file, self.name)
            self._finalizer.detach()
            self._finalizer = weakref.finalize(self, self._control.close)
            self.scale(n_workers)
        except BaseException:
            self.close()
            raise

    def job_script(self) -> str:
        """Return the batch script of a job.

        Returns
        -------
        str
            The script. Those that are submitted differ from it only in the names of their workers.
        """
        return script.script(self._job, self.scheduler_file, f"{self.name}-N")

    def _ask_for(self, method: str, target: int | Adaptive) -> None:
        self._workdir.check_owner(method)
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
        """Submit or end jobs to reach a fixed size, and turn `adapt` off.

        The cluster gets the fewest jobs that satisfy all arguments. This method returns
        immediately. Jobs hand over their work before they end.

        Parameters
        ----------
        n : int, optional
            The number of workers. If given, it overrides `jobs`.
        jobs : int, default 0
            The number of jobs.
        memory : str or int, optional
            The total memory.
        cores : int, optional
            The total number of cores.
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
        """Submit and end jobs to follow the load, and replace jobs before their time limit.

        Parameters
        ----------
        minimum : int, default 0
            The smallest number of workers.
        maximum : float, default math.inf
            The largest number of workers.
        minimum_jobs : int, optional
            The smallest number of jobs. It overrides `minimum`.
        maximum_jobs : int, optional
            The largest number of jobs. It overrides `maximum`.
        minimum_cores : int, optional
            The smallest total number of cores.
        maximum_cores : int, optional
            The largest total number of cores.
        minimum_memory : str or int, optional
            The smallest total memory.
        maximum_memory : str or int, optional
            The largest total memory.
        interval : float, str or timedelta, default "1s"
            A job is ended after it has not been needed for `wait_count` times this duration.
        wait_count : int, default 3
            See `interval`.
        target_duration : float, str or timedelta, default "5s"
            The cluster requests enough jobs to finish the pending work in this time.
        **unknown
            Other keywords have no effect and cause a warning.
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

    @property
    def job_ids(self) -> list[str]:
        """The Slurm IDs of the jobs that are queued or running."""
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
        """Return the logs of the scheduler and of the running jobs.

        Returns
        -------
        dict
            The text of each log, by the name of its program or job.
        """
        logs = super().get_logs()
        for job in list(self._control.jobs):
            with contextlib.suppress(FileNotFoundError):  # it has not started
                logs[job.name] = self._control.log_path(job).read_text(errors="replace")
        return logs

    def __repr__(self) -> str:
        jobs = self._control.jobs
        return f"SLURMCluster({len(jobs)} jobs, {sum(len(job.workers) for job in jobs)} workers)"


_REFUSED_DOC = """A class of dask-jobqueue that Tessera lacks.

Calling it raises NotImplementedError.

Parameters
----------
*args, **kwargs
    Not used.
"""


def _refused(name: str, advice: str) -> type:
    def refuse(*args: Any, **kwargs: Any) -> None:
        raise NotImplementedError(f"{name} is not supported; {advice}")

    return type(name, (), {"__init__": refuse, "__doc__": _REFUSED_DOC})


_ADVICE = "install dask-jobqueue, import the class from it, and run with `python -m tessera`"
HTCondorCluster = _refused("HTCondorCluster", _ADVICE)
JobQueueCluster = _refused("JobQueueCluster", _ADVICE)
LSFCluster = _refused("LSFCluster", _ADVICE)
MoabCluster = _refused("MoabCluster", _ADVICE)
OARCluster = _refused("OARCluster", _ADVICE)
PBSCluster = _refused("PBSCluster", _ADVICE)
SGECluster = _refused("SGECluster", _ADVICE)
SLURMRunner = _refused("SLURMRunner", _ADVICE)
