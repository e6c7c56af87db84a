# SPDX-License-Identifier: Apache-2.0
"""A scheduler and workers that are children of this process."""

import contextlib
import json
import math
import os
import re
import threading
from collections.abc import Iterable, Mapping
from datetime import timedelta
from numbers import Integral, Real
from typing import Any

import numpy as np

from tessera import _core
from tessera._distributed.calls import startup
from tessera._distributed.client.questions import Ask, Questions
from tessera._distributed.cluster import demand
from tessera._distributed.cluster.adaptive import Scaler
from tessera._distributed.cluster.base import (
    START_SECONDS,
    UNKNOWN_WORKER_BYTES,
    Cluster,
    absolute,
    call_flags,
    configured_worker_flags,
    dashboard_flags,
    failure_flags,
    listen_flags,
    log_flags,
    place_of_calls,
    security_flags,
)
from tessera._distributed.cluster.daemons import WorkDirectory
from tessera._distributed.cluster.lifetime import Lifetime, Timer
from tessera._runtime import clock, machine, sessions, settings
from tessera._runtime.resources import text_of
from tessera._serialize import pickling, secrets
from tessera._util.warnings import warn, warn_unknown

SETTLE_SECONDS = 5.0  # for which a new cluster waits for its workers
LOG_CHARACTERS_MAX = 4000  # in the error about a worker that has failed
TYPES: dict[str, tuple[Any, str]] = {
    "n_workers": (Integral | None, "an integer"),
    "scheduler_port": (Real | str | None, "an integer or text"),
    "dashboard_address": (Real | str | None, "an integer or text"),
    "silence_logs": (Integral | str, "a bool or a logging level"),
    "memory_limit": (Real | str | None, 'a number or text such as "4GB"'),
    "timeout": (Real | str | timedelta | None, 'a number of seconds or text such as "30s"'),
    "host": (str | None, "text"),
    "interface": (str | None, "text"),
    "local_directory": (str | bytes | os.PathLike | None, "a path"),
    "scheduler_file": (str | bytes | os.PathLike | None, "a path"),
    "address": (str | os.PathLike | Cluster | None, "text, a path or a cluster of Tessera"),
    "modules": (Iterable, "a list"),
    "python_modules": (Iterable, "a list"),
    "allow_paths": (Iterable, "a list"),
    "allow_urls": (Iterable, "a list"),
    "allow_pickle": (Integral | np.bool_ | None, "a bool"),
    "env": (Mapping | None, "a dict"),
    "insecure": (Integral, "a bool"),
    "numa": (Integral, "a bool"),
}


def check_types(what: str, arguments: Mapping[str, Any]) -> None:
    """Raise a TypeError for an argument of a client or a cluster that does not fit `TYPES`."""
    for name, (kinds, wanted) in TYPES.items():
        if name in arguments:
            value = arguments[name]
            if not isinstance(value, kinds) or (kinds is Iterable and isinstance(value, str)):
                raise TypeError(f"{what}: {name} must be {wanted}, not {value!r}")


def _usual_count(processors: int, threads_per_worker: int | None) -> int:
    """Return the default number of workers. With "auto" it is Dask's."""
    count = settings.of_clusters(key := "tessera.cluster.workers")
    if count != "auto":
        if not str(count).isdecimal():
            raise ValueError(f'the setting {key} is {count!r}, not a count or "auto"')
        return int(count)
    if threads_per_worker or processors <= 4:
        return max(1, processors // (threads_per_worker or 1))
    return next(
        n for n in range(math.isqrt(processors - 1) + 1, processors + 1) if processors % n == 0
    )


def _places(
    count: int | None, threads: int, *, numa: bool
) -> tuple[int, list[tuple[int, list[str]]]]:
    """Return the number of workers, and the threads and flags of a worker on each node.

    Without `numa`, the whole machine counts as one node.
    """
    nodes = _core.numa_nodes() if numa else [(0, machine.processors())]
    if count is None:
        count = len(nodes) if numa else _usual_count(machine.processors(), threads)
    places = []
    for index, (node, processors) in enumerate(nodes):
        workers = max(1, len(range(index, count, len(nodes))))
        each = threads or min(max(1, processors // workers), machine.THREADS_MAX)
        flags = ["--nthreads", str(each)]
        if numa:
            flags.append(f"--numa-node={node}")
        places.append((each, flags))
    return count, places


def _scheduler_flags(options: dict[str, Any]) -> list[str]:
    flags = failure_flags(options.pop("allowed_failures", None))
    warn_unknown("LocalCluster", [f"scheduler_kwargs[{name!r}]" for name in options])
    return flags


class LocalCluster(Cluster):
    """A scheduler and workers on this machine.

    They stop when you close the cluster or when this process ends.

    Parameters
    ----------
    n_workers : int, optional
        The number of worker processes. The default is one, or with `numa` one for each node.
    threads_per_worker : int, optional
        The number of threads of each worker. By default the processors are divided among the
        workers.
    memory_limit : str, int, float or None, default "auto"
        The memory of each worker, in bytes, as text such as "4GB", or as a fraction of the
        machine's. "auto" gives each an equal share, which a function may exceed.
    numa : bool, default False
        Whether to bind each worker to the processors of one NUMA node. A new worker goes to the
        node that has the fewest.
    modules : list of str or path, optional
        Shared libraries with C functions that the workers offer.
    python_modules : list of str or path, optional
        Python modules with tasks and functions that the workers offer by name.
    allow_pickle : bool, optional
        If true, the workers also run delayed and submitted calls. If false, they run no pickled
        code. By default they run only pickled functions on chunks, and not even those if you pass
        `allow_paths`, `allow_urls` or `insecure`.
    run_calls : {"runners", "threads"}, optional
        Whether a worker runs each call in a separate process, or on a thread of its own interpreter
        as in Dask. The default is the setting "tessera.cluster.run-calls". If you pass it, calls
        run on the workers, as with `allow_pickle=True`.
    allow_paths : list of str or path, optional
        The directories that the workers may access, as with `--allow-path`.
    allow_urls : list of str, optional
        The URL prefixes that the workers may access, as with `--allow-url`.
    insecure : bool, default False
        Whether to turn off authentication and encryption.
    resources : dict, optional
        The abstract resources of each worker, such as `{"GPU": 2}`, which calls can ask for. If you
        give any, delayed and submitted calls run on the workers, as with `allow_pickle=True`.
    env : dict, optional
        Environment variables for the workers.
    preload : str or list of str, optional
        Modules, files or source texts that each process of a worker loads when it starts. Their
        functions `dask_setup` and `dask_teardown` are called with the worker.
    preload_argv : list of str, optional
        The arguments of a `dask_setup` that is a Click command.
    plugins : list of WorkerPlugin, optional
        Plugins that the workers have from their start.
    lifetime, lifetime_stagger, lifetime_restart : optional
        How long each worker runs, and whether a new one then takes its place, as for `Worker`.
    name : str, optional
        A label, which is only stored as the attribute `name`.
    host : str, optional
        The address at which the scheduler listens. Without `host`, `interface` and
        `scheduler_port`, it listens on a private Unix socket.
    interface : str, optional
        The network interface to listen on, instead of `host`.
    scheduler_port : int, default 0
        The TCP port of the scheduler. With `host` or `interface`, 0 selects a free port.
    dashboard_address : str, int or None, optional
        The host and port of the dashboard. None turns it off.
    scheduler_kwargs : dict, optional
        Its item "allowed_failures" is how often a task runs again after it has lost its worker, as
        in a crash. Other items have no effect and cause a warning.
    local_directory : str or path, optional
        The directory where the workers spill chunks that do not fit in memory. The default is the
        setting "temporary-directory".
    silence_logs : bool, int or str, default True
        If true, logs go to files that `get_logs` reads. False or a logging level prints them
        instead.
    processes : bool, default True
        Accepted for compatibility with Dask. Workers are always processes, and False causes a
        warning.
    asynchronous : bool, default False
        Whether `close` returns an awaitable.
    **ignored
        Other keywords have no effect and cause a warning.

    Notes
    -----
    Dask starts several workers by default, and so does Tessera under `python -m tessera`. The first
    positional argument is `n_workers`; in Dask it is `name`.
    """

    _scaler: Scaler | None = None
    _timer: Timer | None = None
    _is_local = True

    def __init__(
        self,
        n_workers: int | None = None,
        threads_per_worker: int | None = None,
        memory_limit: str | int | float | None = "auto",
        *,
        numa: bool = False,
        modules: Iterable[str | os.PathLike[str]] = (),
        python_modules: Iterable[str | os.PathLike[str]] = (),
        allow_pickle: bool | None = None,
        run_calls: str | None = None,
        allow_paths: Iterable[str | os.PathLike[str]] = (),
        allow_urls: Iterable[str] = (),
        insecure: bool = False,
        resources: Mapping[str, float] | None = None,
        env: Mapping[str, Any] | None = None,
        preload: str | Iterable[str] | None = None,
        preload_argv: Iterable[str] | None = None,
        plugins: Iterable[Any] = (),
        lifetime: Any = None,
        lifetime_stagger: Any = None,
        lifetime_restart: bool | None = None,
        name: str | None = None,
        host: str | None = None,
        interface: str | None = None,
        scheduler_port: int | None = 0,
        dashboard_address: str | int | None = "",
        scheduler_kwargs: Mapping[str, Any] | None = None,
        local_directory: str | os.PathLike[str] | None = None,
        silence_logs: bool | int | str = True,
        processes: bool | None = True,
        asynchronous: bool = False,
        **ignored: Any,
    ) -> None:
        check_types("LocalCluster", locals())
        warn_unknown("LocalCluster", ignored)
        is_threaded = processes is not None and not processes
        if is_threaded:
            warn("LocalCluster: processes=False has no effect on arrays; workers are processes")
        limits = [f"--allow-path={absolute(path)}" for path in allow_paths]
        limits += [f"--allow-url={url}" for url in allow_urls]
        if insecure:
            limits.append("--insecure")
        if allow_pickle and limits:
            raise ValueError(
                "LocalCluster: allow_pickle=True cannot be combined with allow_paths, allow_urls or "
                "insecure, because pickled code can do whatever its user can"
            )
        self.allows_pickle = not limits if allow_pickle is None else allow_pickle
        is_expected = place_of_calls() != "client" and not is_threaded  # threads share variables
        is_requested = allow_pickle or bool(resources or run_calls)
        self.pickles_calls = self.allows_pickle and (is_requested or is_expected)
        calls = call_flags("LocalCluster", run_calls, bool(self.allows_pickle))
        offered = [f"--resources={text_of('LocalCluster', resources)}"] if resources else []
        self.name, self.asynchronous = name, asynchronous
        self._is_silent, self._has_started = silence_logs is True, False
        logs = log_flags(silence_logs)
        flags = listen_flags(host, scheduler_port, interface) + dashboard_flags(dashboard_address)
        flags += _scheduler_flags(dict(scheduler_kwargs or {}))
        flags += security_flags(insecure)
        local_directory = local_directory or settings.temporary_directory()
        if local_directory is not None:
            os.makedirs(absolute(local_directory), exist_ok=True)
        if not re.fullmatch(r"\d+(\.0)?", given := str(threads_per_worker or 0)):
            raise TypeError(
                f"LocalCluster: threads_per_worker must be a count, not {threads_per_worker!r}"
            )
        if n_workers is not None and n_workers < 0:
            raise ValueError(f"LocalCluster: n_workers must not be negative, but is {n_workers}")
        count, places = _places(n_workers, int(float(given)), numa=numa)
        is_soft = str(memory_limit) == "auto"  # a function may take more than an equal share
        if is_soft:
            memory_limit = f"{1 / max(1, count):.3f}"
        life = Lifetime.of(lifetime, lifetime_stagger, lifetime_restart)
        self._resizing = threading.RLock()
        super().__init__(WorkDirectory())
        self.threads = sum(places[i % len(places)][0] for i in range(max(1, count)))
        self._workers_max = max(1, count, machine.processors() // places[0][0])
        self.python_modules = [os.fspath(module) for module in python_modules]
        modules = list(modules)
        self._has_modules = bool(modules or self.python_modules)
        command = [
            "tessera-worker",
            "--scheduler-file",
            self.scheduler_file,
            "--memory-limit",
            str(memory_limit or 0),
            *(["--soft-memory-limit"] if is_soft else []),
            *(f"--module={os.fspath(module)}" for module in modules),
            *(f"--python-module={module}" for module in self.python_modules),
            *([f"--spill-dir={absolute(local_directory)}"] if local_directory else []),
            *(calls or limits),
            *offered,
            *configured_worker_flags(),
            *logs,
        ]
        secrets.create_vaults()
        self._commands = [command + own for _, own in places]
        try:
            self._start_scheduler(flags + logs, is_silent=self._is_silent)
            self._workdir.variables = startup.prepare(
                self._workdir.path,
                allows_pickle=self.allows_pickle,
                env=env,
                preload=preload,
                preload_argv=preload_argv,
                plugins=plugins,
            )
            self.scale(count)
            self._wait_for_workers(count)
            self._timer = Timer(self, life) if life.duration < math.inf else None
        except BaseException:
            self.close()
            raise

    def _worker_log(self) -> str:
        log = self.get_logs().get("tessera-worker", "")[-LOG_CHARACTERS_MAX:]
        return log if self._is_silent else "it has printed the reason on standard error"

    def _expect_workers(self, count: int) -> None:
        failed = [one.exit_status for one in self._workdir.daemons[1:] if one.exit_status]
        if failed and self.worker_count < count:
            raise RuntimeError(
                f"LocalCluster: a worker did not start, or has failed (exit status {failed[0]}):\n"
                + self._worker_log()
            )

    def _note_retired(self, pids: Iterable[int]) -> None:
        sessions = set()
        for pid in pids:
            with contextlib.suppress(OSError):  # it has ended
                sessions.add(os.getsid(pid))
        for daemon in self._running_workers():
            daemon.is_retired = daemon.session in sessions

    def _retire(self, rows: list[dict[str, Any]]) -> None:
        self._note_retired(row["pid"] for row in rows)
        Questions("adapt", self.scheduler_file, START_SECONDS).ask_workers(Ask.RETIRE, rows)

    def _wait_for_workers(self, count: int) -> None:
        """Workers that are slow to load their modules are left to join later."""
        end = clock.now() + SETTLE_SECONDS
        with contextlib.closing(_core.Session(self.scheduler_file)) as session:
            while len(json.loads(_core.cluster(session))["workers"]) < count and clock.now() < end:
                self._expect_workers(count)
                if not self._has_started and " error worker died: " in (log := self._worker_log()):
                    raise RuntimeError(f"LocalCluster: a worker did not start:\n{log}")
                clock.sleep(0.005)
        self._has_started = True

    def restart(self) -> None:
        """Replace all workers with new ones."""
        count = self.worker_count
        self.scale(0)
        self.scale(count)
        self._wait_for_workers(count)

    def adapt(
        self,
        minimum: int = 0,
        maximum: float = math.inf,
        *,
        interval: Any = "1s",
        wait_count: int = 3,
        target_duration: Any = "5s",
        **options: Any,
    ) -> Scaler:
        """Start and retire workers to follow the load.

        Parameters
        ----------
        minimum : int, default 0
            The smallest number of workers.
        maximum : float, default math.inf
            The largest number of workers. By default, workers are added until they fill the
            processors.
        interval : float, str or timedelta, default "1s"
            How often the load is checked.
        wait_count : int, default 3
            A worker is retired after it has not been needed for this many intervals.
        target_duration : float, str or timedelta, default "5s"
            The cluster starts enough workers to finish the pending work in this time.
        **options
            Other keywords have no effect and cause a warning.

        Returns
        -------
        object
            Its method `stop` turns adaptive scaling off, as `scale` and `restart` do.
        """
        warn_unknown("LocalCluster.adapt", options)
        interval, target_duration = clock.seconds_of(interval), clock.seconds_of(target_duration)
        if not (0 <= minimum <= maximum and interval > 0 and target_duration > 0):
            raise ValueError(
                "adapt: minimum must be between 0 and maximum, and the durations must be positive"
            )
        self._take_control("adapt")
        self._queued_worker_bytes = UNKNOWN_WORKER_BYTES
        for session, dispatcher in list(sessions.dispatchers.items()):
            if dispatcher.cluster is self:  # its client must not wait for workers before it submits
                pickling.rule_of(session).is_open = dispatcher.may_pickle()
        maximum = max(minimum, self._workers_max) if maximum == math.inf else maximum
        bounds = demand.Adaptive(minimum, maximum, target_duration, wait_count * interval)
        self._scaler = Scaler(self, bounds, interval)
        return self._scaler

    def _stop_adapting(self) -> None:
        if self._scaler is not None:
            self._scaler.stop()
        self._queued_worker_bytes = 0

    def _take_control(self, method: str) -> None:
        self._workdir.check_owner(method)
        if not self._finalizer.alive:
            raise RuntimeError(f"{method}: the cluster is closed")
        self._stop_adapting()

    def scale(self, n: int) -> None:
        """Start or stop workers until there are `n`.

        It does not wait for new workers to join; use `Client.wait_for_workers` for that.

        Parameters
        ----------
        n : int
            The number of workers.
        """
        self._take_control("scale")
        self._resize(n)

    def _start_worker(self, command: list[str]) -> None:
        daemon = self._workdir.start(command, is_silent=self._is_silent)
        daemon.is_patient = self._has_modules or not self.pickles_calls

    def _resize(self, n: int) -> None:
        with self._resizing:
            for daemon in self._workdir.daemons[1:]:
                if daemon.exit_status is not None:
                    self._workdir.stop(daemon)
            running = self._running_workers()
            commands = [daemon.words for daemon in running]
            for _ in range(n - len(running)):
                commands.append(min(self._commands, key=commands.count))
                self._start_worker(commands[-1])
            for daemon in reversed(running[max(0, n) :]):
                self._workdir.stop(daemon)

    def _stop_threads(self) -> None:
        self._stop_adapting()
        if self._timer is not None:
            self._timer.stop()

    def __repr__(self) -> str:
        return f"LocalCluster({self.worker_count} workers)"
