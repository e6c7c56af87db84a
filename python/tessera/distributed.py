# SPDX-License-Identifier: Apache-2.0
"""Clusters, clients and futures, with the interface of `dask.distributed`.

While a `Client` is open, its cluster computes all arrays, including those that were created
earlier. `Client()` starts a cluster on this machine, and `Client(address)` connects to a running
one.

Scheduler plugins are not supported. A few defaults differ from
Dask's, as the docstrings note. Under `python -m tessera`, those follow Dask.
"""

from __future__ import annotations

import concurrent.futures
import contextlib
import datetime
import json
import os
import sys
import threading
import weakref
from collections.abc import Iterator
from typing import TYPE_CHECKING, Any, Self

from tessera import _core
from tessera._distributed import keys as _keys
from tessera._distributed.calls import current_client as _current_client
from tessera._distributed.calls.current_client import default_client, get_client, worker_client
from tessera._distributed.calls.dispatch import Dispatcher
from tessera._distributed.calls.plugins import WorkerPlugin
from tessera._distributed.calls.threads import get_worker, rejoin, secede
from tessera._distributed.client import tunnel as _tunnel
from tessera._distributed.client.actors import Actor
from tessera._distributed.client.administration import awaitable
from tessera._distributed.client.coordination import Event, Lock, Queue, Semaphore, Variable
from tessera._distributed.client.deployment import Deployment
from tessera._distributed.client.futures import Future, fire_and_forget
from tessera._distributed.client.graphs import ClientQueue
from tessera._distributed.client.methods import Work
from tessera._distributed.client.multi_lock import MultiLock
from tessera._distributed.client.named import close_sessions
from tessera._distributed.client.persisted import futures_of
from tessera._distributed.client.report import performance_report
from tessera._distributed.client.waiting import as_completed, progress, wait
from tessera._distributed.cluster import launching as _launching
from tessera._distributed.cluster.base import Cluster, setting_seconds
from tessera._distributed.cluster.local import LocalCluster
from tessera._distributed.cluster.local import check_types as _check_types
from tessera._distributed.cluster.servers import Nanny, Scheduler, Security, Worker
from tessera._graph.explicit import get
from tessera._runtime import background as _background
from tessera._runtime import sessions as _sessions
from tessera._runtime import settings as _settings
from tessera._runtime import tickets as _tickets
from tessera._runtime.clock import seconds_of as _seconds
from tessera._serialize import pickling as _pickling
from tessera._util import policy as _policy
from tessera._util import scoped as _scoped
from tessera._util.imports import DISTRIBUTED_PARTS
from tessera._util.warnings import warn, warn_unknown
from tessera.jobqueue import SLURMCluster

__all__ = [
    "Actor",
    "CancelledError",
    "Client",
    "Event",
    "Future",
    "KilledWorker",
    "LocalCluster",
    "Lock",
    "MultiLock",
    "Nanny",
    "Queue",
    "SLURMCluster",
    "Scheduler",
    "Security",
    "Semaphore",
    "TimeoutError",
    "Variable",
    "Worker",
    "WorkerPlugin",
    "as_completed",
    "default_client",
    "fire_and_forget",
    "futures_of",
    "get",
    "get_client",
    "get_worker",
    "performance_report",
    "progress",
    "rejoin",
    "secede",
    "wait",
    "worker_client",
]

KilledWorker = _tickets.WorkerLostError
CancelledError = concurrent.futures.CancelledError
TimeoutError = concurrent.futures.TimeoutError

# The attributes of a client that a forked child replaces when it first uses one.
CONNECTION = ("session", "_by_key", "_executor", "_dispatcher")
TIMEOUT_SETTING = "distributed.comm.timeouts.connect"

for _name in DISTRIBUTED_PARTS:
    sys.modules[f"{__name__}.{_name}"] = sys.modules[__name__]


def _configured_address(cluster: dict[str, Any]) -> str | None:
    address = _settings.get("scheduler-address")
    if address and cluster:
        _settings.warn_once(
            f"Client: the setting scheduler-address has no effect, because the argument "
            f"{min(cluster)!r} asks for a new cluster"
        )
    return str(address) if address and not cluster else None


def _count_unfinished(session: _core.Session) -> int:
    with contextlib.suppress(OSError, ValueError):  # the scheduler may be gone already
        if _tickets.synchronize(session, 5):
            functions = json.loads(_core.cluster(session))["functions"]
            return sum(one["waiting"] + one["running"] for one in functions)
    return 0


class Client(Work, Deployment):
    """A connection to a cluster, which computes arrays and runs functions.

    Parameters
    ----------
    address : str, path or cluster, optional
        "tcp://host:port", "ipc://path", the path of a connection file, or a cluster object. If you
        omit it, the client uses the setting "scheduler-address", or else starts its own
        `LocalCluster`.
    timeout : float, str or timedelta, optional
        How long to wait for the scheduler, in seconds or as text such as "30s". The default is the
        setting "distributed.comm.timeouts.connect", or else 10 seconds.
    set_as_default : bool, default True
        Whether `compute` and `persist` use this client while it is open.
    scheduler_file : str, optional
        The path of a connection file. If you also give a TCP `address`, such as the near end of a
        tunnel, the client connects to that address and takes only the keys from the file.
    name : str, optional
        A label, which is only stored as the attribute `name`.
    allow_pickle : bool, optional
        If true, delayed and submitted calls are pickled and run on the workers. If false, nothing
        is pickled. By default they run on the workers only if you connect to an address where a
        worker has `--allow-pickle`, or to a cluster object that was created for pickled calls.
    asynchronous : bool, default False
        Whether methods that wait return awaitables.
    **cluster
        Arguments of the `LocalCluster` that the client starts, such as `n_workers`.

    Notes
    -----
    Unlike in Dask, a plain `Client()` runs delayed and submitted calls on threads of your process;
    only arrays are computed on its workers. A client is closed when the last reference to it is
    dropped. All arguments but `address` are keyword-only.

    Examples
    --------
    >>> import tessera.array as da
    >>> from tessera.distributed import Client
    >>> with Client(n_workers=1, threads_per_worker=2) as client:
    ...     total = da.ones(1000, chunks=100).sum().compute()
    >>> float(total)
    1000.0
    """

    _is_dask = False  # whether calls are pure by default, and options hide a function's keywords

    def __init__(
        self,
        address: str | os.PathLike[str] | Cluster | None = None,
        *,
        timeout: float | str | datetime.timedelta | None = None,
        set_as_default: bool = True,
        scheduler_file: str | None = None,
        name: str | None = None,
        allow_pickle: bool | None = None,
        asynchronous: bool = False,
        **cluster: Any,
    ) -> None:
        self.cluster = self._cluster = None
        if not isinstance(address, Cluster | None) and hasattr(address, "scheduler_address"):
            self.cluster, address = address, address.scheduler_address  # one of Dask's launchers
        _check_types("Client", locals())
        _settings.check_cluster()
        if timeout is None:
            timeout = setting_seconds(TIMEOUT_SETTING, _settings.get(TIMEOUT_SETTING))
        if timeout is None:
            timeout = 30 if self._is_dask else 10
        if address is None and scheduler_file is None:
            address = _configured_address(cluster)
        self.name, self._timeout = name, _seconds(timeout)
        self.scheduler_file = scheduler_file
        self._own = address is None and scheduler_file is None
        wants_threads = self._own and cluster.pop("processes", None) is False
        if wants_threads and not allow_pickle:  # whose calls run in this process
            warn_unknown("Client(processes=False)", filter(cluster.get, ("env", "preload")))
        if self._own:
            address = LocalCluster(allow_pickle=allow_pickle, **cluster)
        else:
            warn_unknown("Client with an address", cluster)
        if isinstance(address, Cluster):
            self.cluster = self._cluster = address
            address = address.scheduler_file
        patience = self._timeout if _policy.serves_launchers else 0
        self._where = _tunnel.with_keys(_tunnel.place_of(address, scheduler_file), patience)
        self._allow_pickle, self._is_default = allow_pickle, set_as_default
        self._is_asynchronous, self._wants_threads = asynchronous, wants_threads
        try:
            self._connect()
        except BaseException:
            if self._own and self.cluster is not None:
                self.cluster.close()
            raise
        _OPEN.add(self)
        if set_as_default:
            _current_client.defaults.append(weakref.ref(self))

    def _open_session(self, queued_bytes: int) -> None:
        self._awaits_workers = queued_bytes > 0
        self.session = _core.Session(
            self._where,
            memory_limit=queued_bytes,
            timeout_ms=int(1000 * self._timeout),
            awaits_workers=self._awaits_workers,
            remote_data=_settings.use(_settings.REMOTE_DATA),
        )

    def _connect(self) -> None:
        """Make the attributes that CONNECTION names."""
        self._open_session(0 if self._cluster is None else self._cluster._queued_worker_bytes)
        # The workers of a launcher run pickled code, and may be started only when there is work.
        self._is_launched = self._cluster is None and _launching.LAUNCHED in _keys.read(self._where)
        if self._is_launched:  # this is known only now, because the session waits for the file
            self.session.close()
            self._open_session(_launching.expected_bytes(self.cluster))
            self._allow_pickle = self._allow_pickle is not False
        if self._cluster is not None:
            self._cluster._workdir.note_sockets()
        self._by_key = weakref.WeakValueDictionary[Any, Future]()
        self._executor = concurrent.futures.ThreadPoolExecutor(thread_name_prefix="tessera")
        _pickling.set_rule(self.session, self._allow_pickle, self._cluster, self._timeout)
        if self._is_launched:
            _pickling.rule_of(self.session).is_open = self._allow_pickle
        dispatcher = Dispatcher(self, self._where, self._allow_pickle, ClientQueue)
        dispatcher.is_asynchronous = self._is_asynchronous
        dispatcher.wants_threads = self._wants_threads and not self._allow_pickle
        self._dispatcher = dispatcher
        if self._is_default:
            _sessions.enter(self.session)
            _tickets.ADDRESSES[self.session] = self._where

    def _leave_to_parent(self) -> None:
        """In a forked child: set the parent's connection aside, until one is needed here."""
        self._own = False
        self._reconnecting = threading.Lock()
        vars(self).pop("loop", None)
        self._forwarded.clear()
        if "_dispatcher" in vars(self):
            self._is_asynchronous = self._dispatcher.is_asynchronous
            self._dispatcher.abandon()
            self._inherited = {name: vars(self).pop(name) for name in CONNECTION}
            _INHERITED.append(self._inherited)

    @classmethod
    def current(cls, allow_global: bool = True) -> Client:
        """Return the client that `as_current` selected, or else the default client.

        Parameters
        ----------
        allow_global : bool, default True
            Whether to fall back to the default client.

        Returns
        -------
        Client
            The client.

        Raises
        ------
        ValueError
            If there is no such client.
        """
        if (client := _current_client.current.get()) is not None:
            return client
        if not allow_global:
            raise ValueError("Not running inside the `as_current` context manager")
        return default_client()

    @contextlib.contextmanager
    def as_current(self) -> Iterator[None]:
        """Use this client for computations on this thread during a `with` block.

        Yields
        ------
        None
            The client is current until the block ends.
        """
        with _scoped.variable(_current_client.current, self), _sessions.using(self.session):
            yield

    @awaitable
    def shutdown(self, *, asynchronous: bool | None = None) -> None:
        """Close the client, and its cluster object even if the client did not create it.

        Parameters
        ----------
        asynchronous : bool, optional
            If true, return an awaitable instead of waiting. An asynchronous client always does
            that.

        Notes
        -----
        If you connected by address, this stops a cluster that one of Dask's launchers or commands
        has started. A `tessera-scheduler` keeps running.
        """
        self._close()
        if self.cluster is not None:
            self.cluster.close()
        elif self._is_launched:
            _launching.shut_down(self._where)

    @awaitable
    def close(self, timeout: float | None = None, *, asynchronous: bool | None = None) -> None:
        """Close the connection, and the cluster if this client started it.

        Lazy arrays remain usable afterwards.

        Parameters
        ----------
        timeout : float, optional
            Accepted for compatibility with Dask. It has no effect.
        asynchronous : bool, optional
            If true, return an awaitable instead of waiting. An asynchronous client always does
            that.
        """
        self._close()

    def _close(self) -> None:
        _OPEN.discard(self)
        _current_client.defaults[:] = [
            one for one in _current_client.defaults if one() not in (self, None)
        ]
        if "_inherited" in vars(self) and vars(self).get("session") in (
            None,
            self._inherited["session"],
        ):
            vars(self).update(self._inherited)  # whose threads and connection are the parent's
            self.session.close()
            return
        for logger in list(self._forwarded):
            self._stop_forwarding(logger)
        _background.stop(self.session)
        _sessions.leave(self.session)
        _tickets.ADDRESSES.pop(self.session, None)
        if self._awaits_workers:
            for future in list(self._dispatcher.futures):  # which could wait for hours
                if isinstance(future, concurrent.futures.Future):
                    future.cancel()
        self._executor.shutdown()
        self._dispatcher.close()
        if "loop" in vars(self):
            vars(self).pop("loop").close()
        close_sessions(self._dispatcher.address)
        has_called = self.session in _tickets._calling and not self.session.closed
        cares = self._own and (self._dispatcher.has_forgotten_calls or not self._is_dask)
        count = _count_unfinished(self.session) if has_called and cares else 0
        self.session.close()
        if self._own and self.cluster is not None:
            if count:
                warn(
                    f"Client: closing its cluster with {count} unfinished tasks; "
                    "wait for their results first"
                )
            self.cluster.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *unused: object) -> None:
        self._close()

    async def __aenter__(self) -> Self:
        self._dispatcher.is_asynchronous = True
        return self

    async def __aexit__(self, *unused: object) -> None:
        await self.close(asynchronous=True)

    def __await__(self) -> Any:
        return self.__aenter__().__await__()

    def __del__(self) -> None:
        try:  # noqa: SIM105, because this module may have lost its imports when Python exits
            self._close()
        except Exception:
            pass

    def __reduce__(self) -> Any:
        raise TypeError("a Client cannot be pickled; inside a call, get_client() returns one")

    if not TYPE_CHECKING:

        def __getattr__(self, name: str) -> Any:
            if name in CONNECTION and "_inherited" in vars(self):
                with self._reconnecting:
                    if name not in vars(self):
                        self._connect()
                return vars(self)[name]
            raise AttributeError(
                f"Tessera's Client has no attribute {name!r}; help(Client) lists what it supports"
            )

    def __repr__(self) -> str:
        return f"Client({self.cluster or 'connected' if not self.session.closed else 'closed'})"


def _after_fork() -> None:
    for client in _OPEN:
        client._leave_to_parent()


_OPEN = weakref.WeakSet[Client]()
_INHERITED: list[object] = []  # is never freed, since that would take locks of the parent's threads
os.register_at_fork(after_in_child=_after_fork)
