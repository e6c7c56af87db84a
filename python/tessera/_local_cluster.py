# SPDX-License-Identifier: Apache-2.0
"""A scheduler and workers that are children of this process."""

from __future__ import annotations

import contextlib
import importlib
import json
import logging
import math
import os
import pathlib
import re
import shutil
import socket
import tempfile
import time
import weakref
from collections.abc import Generator, Iterable
from typing import Any

from tessera import _core, _pickling
from tessera._daemons import Daemon
from tessera._keywords import warn, warn_unknown

START_SECONDS = 30.0
SETTLE_SECONDS = 5.0  # for which a new cluster waits for its workers


def _log_flags(silence_logs: bool | int | str) -> list[str]:
    """The flags for a level of the logging module, below which Dask prints nothing."""
    if isinstance(silence_logs, bool):
        return []
    names = logging.getLevelNamesMapping()
    level = names[silence_logs.upper()] if isinstance(silence_logs, str) else silence_logs
    ours = (name for name in ("debug", "info", "warning") if level <= names[name.upper()])
    return [f"--log-level={next(ours, 'error')}"]


def _dashboard_flags(address: str | int | None) -> list[str]:
    """As in Dask, a port that is in use is replaced by a free one."""
    if address is None or address is False:
        return ["--no-dashboard"]
    if address == "":
        return []
    host, colon, port = str(address).removeprefix("http://").rpartition(":")
    if not colon and not port.isdigit():
        host, port = port, "0"
    try:
        socket.create_server((host or "127.0.0.1", int(port))).close()
    except OSError as error:
        warn(f"LocalCluster: dashboard_address={address!r} cannot be used ({error.strerror})")
        return []
    return [f"--dashboard-address={host}:{port}"]


def _listen_flags(host: str | None, port: int | None, interface: str | None) -> list[str]:
    """Without any of these, the scheduler listens on a socket in the cluster's folder."""
    if not (host or port or interface):
        return []
    name, _, own_port = (host or "127.0.0.1").removeprefix("tcp://").partition(":")
    place = f"--interface={interface}" if interface else f"--host={name}"
    return [place, f"--port={port or own_port or 0}"]


def _absolute(path: str | os.PathLike[str]) -> str:
    return os.path.abspath(os.path.expanduser(path))


def _limit_flags(
    paths: Iterable[str | os.PathLike[str]], urls: Iterable[str], *, insecure: bool
) -> list[str]:
    """The flags of a worker that rule out --allow-pickle."""
    if isinstance(paths, str) or isinstance(urls, str):
        raise TypeError("LocalCluster: allow_paths and allow_urls are lists")
    flags = [f"--allow-path={_absolute(path)}" for path in paths]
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


def _stop(daemons: list[Daemon], room: str, owner: int) -> None:
    if os.getpid() != owner:
        return
    # The scheduler is the last, so that workers take their leave of it.
    for daemon in reversed(daemons):
        daemon.ask_to_stop()
        daemon.wait()
    daemons.clear()
    shutil.rmtree(room, ignore_errors=True)


class LocalCluster:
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
        logs = _log_flags(silence_logs)
        flags = _listen_flags(host, scheduler_port, interface) + _dashboard_flags(dashboard_address)
        flags += ["--insecure"] * insecure
        if local_directory is not None:
            os.makedirs(_absolute(local_directory), exist_ok=True)
        processors = len(os.sched_getaffinity(0))
        count = n_workers if n_workers is not None else _usual_count(processors, threads_per_worker)
        threads = threads_per_worker or max(1, processors // max(1, count))
        is_soft = memory_limit == "auto"  # a function may take more than an equal share
        if is_soft:
            memory_limit = f"{1 / max(1, count):.3f}"
        room = tempfile.mkdtemp(prefix="tessera-")
        self.scheduler_file = str(pathlib.Path(room, "scheduler.json"))
        self._daemons: list[Daemon] = []
        self._finalizer = weakref.finalize(self, _stop, self._daemons, room, os.getpid())
        self._room = room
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
            *([f"--spill-dir={_absolute(local_directory)}"] if local_directory else []),
            *(["--allow-pickle"] if self.allows_pickle else limits),
            *logs,
        ]
        try:
            self._start("tessera-scheduler", "--scheduler-file", self.scheduler_file, *flags, *logs)
            self._wait_for_file()
            self.scale(count)
            self._wait_for_workers()
        except BaseException:
            self.close()
            raise

    def _start(self, *words: str) -> None:
        self._daemons.append(Daemon(list(words), self._room, is_silent=self._is_silent))

    def _wait_for_file(self) -> None:
        end = time.monotonic() + START_SECONDS
        while not os.path.exists(self.scheduler_file):
            if time.monotonic() > end or "cannot start" in self.logs():
                raise TimeoutError(f"the scheduler did not start:\n{self.logs()}")
            time.sleep(0.002)

    def _status(self) -> dict[str, Any]:
        with contextlib.closing(_core.Session(self.scheduler_file)) as session:
            return dict(json.loads(_core.cluster(session)))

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

    def get_client(self) -> Any:
        """Return a new client of this cluster."""
        return importlib.import_module(
            "distributed" if _pickling.is_serving_dask else "tessera.distributed"
        ).Client(self)

    @property
    def worker_count(self) -> int:
        """The number of workers that this cluster has started and not stopped."""
        return max(0, len(self._daemons) - 1)

    @property
    def workers(self) -> dict[str, dict[str, Any]]:
        """The status of the workers that have joined, by their names."""
        return {worker["name"]: worker for worker in self._status()["workers"]}

    @property
    def dashboard_link(self) -> str:
        """Where a browser finds the scheduler's page; empty if there is none."""
        return str(self._status()["page"] or "")

    def get_logs(self) -> dict[str, str]:
        """Return what the scheduler and the workers wrote."""
        return {
            path.stem: path.read_text() for path in sorted(pathlib.Path(self._room).glob("*.log"))
        }

    def scale(self, n: int) -> None:
        """Starts or stops workers until there are `n`."""
        while len(self._daemons) < n + 1:
            self._start(*self._worker)
            self._daemons[-1].is_patient = self._has_modules or not self.pickles_calls
        while len(self._daemons) > n + 1:
            daemon = self._daemons.pop()
            daemon.is_patient = True
            daemon.ask_to_stop()
            daemon.wait()

    @property
    def scheduler_address(self) -> str:
        """Where programs reach the scheduler."""
        with open(self.scheduler_file, encoding="utf-8") as file:
            return str(json.load(file)["address"])

    def logs(self) -> str:
        """What the daemons wrote."""
        return "".join(self.get_logs().values())

    def close(self, timeout: float | None = None) -> Any:
        """Ends the daemons. With `asynchronous=True`, the result can be awaited."""
        self._finalizer()
        return self if self.asynchronous else None

    def __await__(self) -> Generator[Any, None, LocalCluster]:
        return self.__aenter__().__await__()

    async def __aenter__(self) -> LocalCluster:
        return self

    async def __aexit__(self, *unused: object) -> None:
        self.close()

    def __enter__(self) -> LocalCluster:
        return self

    def __exit__(self, *unused: object) -> None:
        self.close()

    def __repr__(self) -> str:
        return f"LocalCluster({self.worker_count} workers)"
