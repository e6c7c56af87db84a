# SPDX-License-Identifier: Apache-2.0
"""A scheduler and workers that are children of this process."""

from __future__ import annotations

import contextlib
import json
import math
import os
import re
import time
from collections.abc import Iterable
from typing import Any

from tessera import _core, _pickling
from tessera._cluster import Cluster, absolute, dashboard_flags, listen_flags, log_flags
from tessera._daemons import Room
from tessera._keywords import warn, warn_unknown

SETTLE_SECONDS = 5.0  # for which a new cluster waits for its workers


def _limit_flags(
    paths: Iterable[str | os.PathLike[str]], urls: Iterable[str], *, insecure: bool
) -> list[str]:
    """The flags of a worker that rule out --allow-pickle."""
    if isinstance(paths, str) or isinstance(urls, str):
        raise TypeError("LocalCluster: allow_paths and allow_urls are lists")
    flags = [f"--allow-path={absolute(path)}" for path in paths]
    return flags + [f"--allow-url={url}" for url in urls] + ["--insecure"] * insecure


def _usual_count(processors: int, threads_per_worker: int | None) -> int:
    """The default number of workers. Under `python -m tessera` it is Dask's."""
    if not _pickling.is_serving_dask:
        return 1
    if threads_per_worker or processors <= 4:
        return max(1, processors // (threads_per_worker or 1))
    return next(
        n for n in range(math.isqrt(processors - 1) + 1, processors + 1) if processors % n == 0
    )


class LocalCluster(Cluster):
    """A scheduler and workers on this machine, which end with the cluster or with this process.

    Without numbers it is one worker with a thread for each processor. Workers offer the functions
    of `modules` in C and of `python_modules`. They run pickled functions on chunks, unless
    `allow_pickle` is False or they are started with `allow_paths`, `allow_urls` or `insecure`. With
    `allow_pickle=True` they also run delayed and submitted calls.

    Other arguments have the meaning that Dask gives them.
    The daemons log to files, which logs() reads, unless `silence_logs` is False or a level.
    """

    def __init__(
        self,
        n_workers: int | None = None,
        threads_per_worker: int | None = None,
        memory_limit: str | int | float | None = "auto",
        *,
        modules: Iterable[str | os.PathLike[str]] = (),
        python_modules: Iterable[str | os.PathLike[str]] = (),
        allow_pickle: bool | None = None,
        allow_paths: Iterable[str | os.PathLike[str]] = (),
        allow_urls: Iterable[str] = (),
        insecure: bool = False,
        name: str | None = None,
        host: str | None = None,
        interface: str | None = None,
        scheduler_port: int | None = 0,
        dashboard_address: str | int | None = "",
        local_directory: str | os.PathLike[str] | None = None,
        silence_logs: bool | int | str = True,
        processes: bool | None = True,
        asynchronous: bool = False,
        **ignored: Any,
    ) -> None:
        warn_unknown("LocalCluster", ignored)
        is_threaded = processes is not None and not processes
        if is_threaded:
            warn("LocalCluster: processes=False has no effect on arrays; workers are processes")
        limits = _limit_flags(allow_paths, allow_urls, insecure=insecure)
        if allow_pickle and limits:
            raise ValueError(
                "LocalCluster: allow_pickle=True cannot be combined with allow_paths, allow_urls or "
                "insecure, because pickled code can do whatever its user can"
            )
        self.allows_pickle = not limits if allow_pickle is None else allow_pickle
        is_expected = _pickling.is_serving_dask and not is_threaded  # calls may share variables
        self.pickles_calls = self.allows_pickle and (allow_pickle or is_expected)
        self.name, self.asynchronous = name, asynchronous
        self._is_silent = silence_logs is True
        logs = log_flags(silence_logs)
        flags = listen_flags(host, scheduler_port, interface) + dashboard_flags(dashboard_address)
        flags += ["--insecure"] * insecure
        if local_directory is not None:
            os.makedirs(absolute(local_directory), exist_ok=True)
        processors = len(os.sched_getaffinity(0))
        count = n_workers if n_workers is not None else _usual_count(processors, threads_per_worker)
        threads = threads_per_worker or max(1, processors // max(1, count))
        is_soft = memory_limit == "auto"  # a function may take more than an equal share
        if is_soft:
            memory_limit = f"{1 / max(1, count):.3f}"
        super().__init__(Room())
        self.threads = max(1, count) * threads
        self.python_modules = [os.fspath(module) for module in python_modules]
        modules = list(modules)
        self._has_modules = bool(modules or self.python_modules)
        self._worker = [
            "tessera-worker",
            *("--scheduler-file", self.scheduler_file),
            *("--nthreads", str(threads)),
            *("--memory-limit", str(memory_limit or 0)),
            *["--soft-memory-limit"] * is_soft,
            *(f"--module={os.fspath(module)}" for module in modules),
            *(f"--python-module={module}" for module in self.python_modules),
            *([f"--spill-dir={absolute(local_directory)}"] if local_directory else []),
            *(["--allow-pickle"] if self.allows_pickle else limits),
            *logs,
        ]
        try:
            self._start_scheduler(flags + logs, is_silent=self._is_silent)
            self.scale(count)
            self._wait_for_workers()
        except BaseException:
            self.close()
            raise

    def _wait_for_workers(self) -> None:
        """Workers that are slow to load their modules are left to join later."""
        end, count = time.monotonic() + SETTLE_SECONDS, self.worker_count
        with contextlib.closing(_core.Session(self.scheduler_file)) as session:
            while (
                len(json.loads(_core.cluster(session))["workers"]) < count
                and time.monotonic() < end
            ):
                if re.search(
                    "cannot (start|load)", log := self.get_logs().get("tessera-worker", "")
                ):
                    raise RuntimeError(f"LocalCluster: a worker did not start:\n{log}")
                time.sleep(0.005)

    def restart(self) -> None:
        """Replace all workers by new ones."""
        count = self.worker_count
        self.scale(0)
        self.scale(count)
        self._wait_for_workers()

    def adapt(self, minimum: int = 0, maximum: float = math.inf, **options: Any) -> None:
        """Set the number of workers to one for each processor, within the given bounds."""
        count = int(max(minimum, min(maximum, len(os.sched_getaffinity(0)))))
        warn(f"LocalCluster.adapt: the cluster does not follow the load; it keeps {count} workers")
        warn_unknown("LocalCluster.adapt", options)
        self.scale(count)

    def scale(self, n: int) -> None:
        """Starts or stops workers until there are `n`."""
        self._room.check_owner("scale")
        if not self._finalizer.alive:
            raise RuntimeError("scale: the cluster is closed")
        while self.worker_count < n:
            daemon = self._room.start(self._worker, is_silent=self._is_silent)
            daemon.is_patient = self._has_modules or not self.pickles_calls
        while self.worker_count > max(0, n):
            self._room.daemons[-1].is_patient = True
            self._room.stop_last()

    def __repr__(self) -> str:
        return f"LocalCluster({self.worker_count} workers)"
