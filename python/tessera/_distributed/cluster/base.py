# SPDX-License-Identifier: Apache-2.0
"""What all clusters have in common whose scheduler is a child of this process."""

from __future__ import annotations

import contextlib
import importlib
import json
import logging
import math
import os
import pathlib
import socket
import weakref
from collections.abc import Generator, Iterable
from typing import TYPE_CHECKING, Any, Self

from tessera import _core
from tessera._distributed import keys
from tessera._distributed.calls.current_client import client_class
from tessera._distributed.client import tunnel
from tessera._distributed.client.administration import Workers
from tessera._distributed.cluster.daemons import Daemon, WorkDirectory
from tessera._distributed.status import SchedulerView, shown, status_of
from tessera._graph.retries import RETRIES_MAX
from tessera._runtime import clock, settings
from tessera._runtime.clock import seconds_of
from tessera._util import policy, shared_files
from tessera._util.warnings import warn
from tessera.utils import parse_bytes

if TYPE_CHECKING:
    from tessera.distributed import Client

START_SECONDS = 30.0
NEVER_SECONDS = 1e9
CHUNK_SHARE = 0.7  # of a worker's memory, which plans count on until a worker has joined
UNKNOWN_WORKER_BYTES = 2**30  # what they count on if that memory is not known


def log_flags(silence_logs: bool | int | str) -> list[str]:
    """The flags for a level of the logging module, below which Dask prints nothing."""
    if isinstance(silence_logs, bool):
        return []
    names = logging.getLevelNamesMapping()
    level = names[silence_logs.upper()] if isinstance(silence_logs, str) else silence_logs
    ours = (name for name in ("debug", "info", "warning") if level <= names[name.upper()])
    return [f"--log-level={next(ours, 'error')}"]


def dashboard_flags(address: str | int | None) -> list[str]:
    """As in Dask, a port that is in use is replaced by a free one."""
    if address is None or address is False:
        return ["--no-dashboard"]
    has_token = settings.of_clusters("tessera.cluster.dashboard-token")
    flags = [] if has_token else ["--no-dashboard-token"]
    if address == "":
        return flags
    host, colon, port = str(address).removeprefix("http://").rpartition(":")
    if not colon and not port.isdigit():
        host, port = port, "0"
    try:
        socket.create_server((host or "127.0.0.1", int(port))).close()
    except OSError as error:
        warn(f"dashboard_address={address!r} cannot be used ({error.strerror})")
        return flags
    return [*flags, f"--dashboard-address={host}:{port}"]


def listen_flags(host: str | None, port: int | None, interface: str | None) -> list[str]:
    """Without any of these, the scheduler listens on a socket in the cluster's folder."""
    if not (host or port or interface):
        return []
    name, _, own_port = (host or "127.0.0.1").removeprefix("tcp://").partition(":")
    place = f"--interface={interface}" if interface else f"--host={name}"
    return [place, f"--port={port or own_port or 0}"]


def failure_flags(allowed: Any) -> list[str]:
    """The flag that says how often a task runs again after a crash. None leaves the default."""
    if allowed is not None and not str(allowed).isdecimal():
        raise ValueError(f"allowed-failures must be an integer of at least 0, not {allowed!r}")
    return [] if allowed is None else [f"--allowed-failures={min(int(allowed), RETRIES_MAX)}"]


def security_flags(is_insecure: bool) -> list[str]:
    """The flag that turns off authentication and encryption, unless a setting forbids that."""
    if is_insecure and settings.get("distributed.comm.require-encryption", None):
        raise ValueError(
            "insecure=True contradicts the setting distributed.comm.require-encryption"
        )
    return ["--insecure"] if is_insecure else []


def configured_scheduler_flags() -> list[str]:
    """The flags that the settings ask for. They come first, so that arguments override them."""
    settings.check_cluster()
    flags = failure_flags(settings.of_clusters("distributed.scheduler.allowed-failures"))
    for name in ("idle-timeout", "worker-ttl"):
        value = settings.get(key := f"distributed.scheduler.{name}", settings.MISSING)
        if value is not settings.MISSING:
            flags.append(f"--{name}={setting_seconds(key, value) or NEVER_SECONDS:.3f}s")
    return flags


def configured_worker_flags() -> list[str]:
    limit = settings.get("distributed.worker.memory.max-spill")
    return [] if limit is None or limit is False else [f"--spill-limit={parse_bytes(limit)}"]


def place_of_calls() -> str:
    """Return where the settings want delayed and submitted calls to run."""
    place = settings.of_clusters(key := "tessera.cluster.run-calls")
    if place not in ("client", "runners", "threads"):
        raise ValueError(f'the setting {key} is {place!r}, not "client", "runners" or "threads"')
    return str(place)


def call_flags(owner: str, run_calls: str | None, allows_pickle: bool) -> list[str]:
    """The flags that say whether and where a worker runs pickled code."""
    if run_calls not in (None, "runners", "threads"):
        raise ValueError(f'{owner}: run_calls must be "runners" or "threads", not {run_calls!r}')
    if run_calls == "threads" and not allows_pickle:
        raise ValueError(f'{owner}: run_calls="threads" needs workers that allow pickle')
    place = run_calls or place_of_calls()
    if not allows_pickle:
        return []
    return ["--allow-pickle", "--run-calls=threads"] if place == "threads" else ["--allow-pickle"]


def setting_seconds(key: str, value: Any) -> Any:
    try:
        return seconds_of(value)
    except ValueError:
        raise ValueError(f'the setting {key} is {value!r}, not a duration such as "30s"') from None


def absolute(path: str | os.PathLike[str]) -> str:
    return shared_files.absolute(path)


def status_named(name: str) -> Any:
    """Dask's launchers compare the status of a server with the members of their own enum."""
    if policy.looks_up_dask_names:
        with contextlib.suppress(ImportError):
            return importlib.import_module("distributed.core").Status[name]
    return name


class Cluster:
    """A scheduler that ends with the cluster or with this process. Subclasses add the workers."""

    allows_pickle: bool
    pickles_calls: bool | None
    python_modules: list[str]
    _is_local = False  # whether the workers are children of this process
    threads: int  # for calls in the client's process
    name: str | None
    asynchronous: bool

    # If workers are queued, a client waits for them without a limit and plans for their memory.
    _queued_worker_bytes = 0

    def __init__(self, workdir: WorkDirectory) -> None:
        self._workdir = workdir
        self._finalizer = weakref.finalize(self, workdir.close)
        self.scheduler_file = str(pathlib.Path(workdir.path, "scheduler.json"))

    def _start_scheduler(self, flags: list[str], *, is_silent: bool) -> None:
        words = ["tessera-scheduler", "--scheduler-file", self.scheduler_file]
        words += configured_scheduler_flags() + flags
        scheduler = self._workdir.start(words, is_silent=is_silent)
        end = clock.now() + START_SECONDS
        while not shared_files.exists(self.scheduler_file):
            if clock.now() > end or scheduler.exit_status is not None:
                log = "".join(Cluster.get_logs(self).values())  # a subclass is not complete yet
                raise TimeoutError(f"the scheduler did not start:\n{log}")
            clock.sleep(0.002)
        keys.own[self.scheduler_address] = self.scheduler_file

    def _status(self) -> dict[str, Any]:
        with contextlib.closing(_core.Session(self.scheduler_file)) as session:
            return status_of(session)

    def _expect_workers(self, count: int) -> None:
        """Somebody waits for `count` workers. Raises if they will not come."""

    def _note_retired(self, pids: Iterable[int]) -> None:
        """These workers are leaving, and are not waited for any more."""

    def _stop_adapting(self) -> None:
        """No further workers may be started."""

    def _stop_threads(self) -> None:
        """The cluster is about to close."""
        self._stop_adapting()

    def _running_workers(self) -> list[Daemon]:
        workers = self._workdir.daemons[1:]
        return [one for one in workers if not one.is_retired and one.exit_status is None]

    @property
    def worker_count(self) -> int:
        """The number of workers that are child processes of this process."""
        return len(self._running_workers())

    @property
    def status(self) -> Any:
        """Either "running" or "closed". Under `python -m tessera`, it is a `Status` of Dask."""
        return status_named("running" if self._finalizer.alive else "closed")

    def wait_for_workers(self, n_workers: int, timeout: Any = None) -> None:
        """Wait until the cluster has a number of workers.

        Parameters
        ----------
        n_workers : int
            The minimum number of workers.
        timeout : float, str or timedelta, optional
            The maximum time to wait. By default there is no limit.

        Raises
        ------
        TimeoutError
            If they do not join in time.
        """
        end = clock.now() + (math.inf if timeout is None else seconds_of(timeout))
        while (count := len(self._status()["workers"])) < n_workers:
            if clock.now() >= end:
                raise TimeoutError(f"Only {count}/{n_workers} workers arrived after {timeout}")
            self._expect_workers(n_workers)
            clock.sleep(0.1)

    def get_client(self) -> Client:
        """Connect a new client to this cluster.

        Returns
        -------
        Client
            The client, which becomes the default one.
        """
        client: Client = client_class()(self)
        return client

    @property
    def workers(self) -> dict[str, dict[str, Any]]:
        """The status of each worker that has joined, by name."""
        return {worker["name"]: worker for worker in self._status()["workers"]}

    @property
    def scheduler_info(self) -> dict[str, Any]:
        """The state of the scheduler, as `Client.scheduler_info` returns it."""
        status = self._status()
        return status | {"workers": Workers(status["workers"])}

    @property
    def dashboard_link(self) -> str:
        """The URL of the dashboard, or an empty string if there is none."""
        status = self._status()
        return tunnel.proxy_link(status) or str(status["page"] or "")

    def get_logs(self) -> dict[str, str]:
        """Return the logs of the scheduler and the workers.

        Returns
        -------
        dict
            The text of each log file, by the name of its program.
        """
        paths = sorted(pathlib.Path(self._workdir.path).glob("*.log"))
        return {path.stem: path.read_text(errors="replace") for path in paths}

    @property
    def scheduler_address(self) -> str:
        """The address at which the scheduler listens."""
        with open(self.scheduler_file, encoding="utf-8") as file:
            return shown(json.load(file)["address"])

    @property
    def scheduler(self) -> Any:
        """An object with the scheduler's `address`, and its `workers` by their addresses."""
        return SchedulerView(self.scheduler_file)

    def logs(self) -> str:
        """Return all logs as one text.

        Returns
        -------
        str
            The values of `get_logs`, joined.
        """
        return "".join(self.get_logs().values())

    def close(self, timeout: float | None = None) -> Any:
        """Stop the scheduler and the workers.

        Parameters
        ----------
        timeout : float, optional
            Accepted for compatibility with Dask. It has no effect.

        Returns
        -------
        cluster or None
            If the cluster is asynchronous, the cluster itself, so that you can await the call.
        """
        self._stop_threads()
        self._finalizer()
        return self if self.asynchronous else None

    def __await__(self) -> Generator[Any, None, Self]:
        return self.__aenter__().__await__()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *unused: object) -> None:
        self.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *unused: object) -> None:
        self.close()
