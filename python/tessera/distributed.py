# SPDX-License-Identifier: Apache-2.0
"""Clusters, as users of dask.distributed know them.

    from tessera.distributed import Client

    with Client("tcp://10.0.0.1:8786"):
        x.sum().compute()  # by the workers there

While a client is open, everything is computed there, arrays that were made before too.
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
from collections.abc import Callable, Iterator, ValuesView
from typing import Any, Self

from tessera import _clients, _core, _dask_graphs, _pickling, _session, _submit, _tickets
from tessera._administration import Administration, awaitable, performance_report
from tessera._calls.dispatch import Dispatcher
from tessera._calls.serving import get_worker, rejoin, secede
from tessera._clients import default_client, get_client, worker_client
from tessera._cluster import Cluster
from tessera._computes import futures_for
from tessera._coordination import Event, Lock, Queue, Semaphore, Variable, close_sessions
from tessera._dask_graphs import get
from tessera._durations import seconds_of as _seconds
from tessera._futures import FUTURES, Future, find_futures, fire_and_forget, futures_of
from tessera._imports import DISTRIBUTED_PARTS
from tessera._keywords import warn, warn_unknown
from tessera._local_cluster import LocalCluster
from tessera._servers import Nanny, Scheduler, Security, Worker
from tessera._waiting import as_completed, progress, wait
from tessera.array import compute, persist
from tessera.jobqueue import SLURMCluster

__all__ = [
    "CancelledError",
    "Client",
    "Event",
    "Future",
    "KilledWorker",
    "LocalCluster",
    "Lock",
    "Nanny",
    "Queue",
    "SLURMCluster",
    "Scheduler",
    "Security",
    "Semaphore",
    "TimeoutError",
    "Variable",
    "Worker",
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
CancelledError, TimeoutError = concurrent.futures.CancelledError, concurrent.futures.TimeoutError

# The attributes of a client that a forked child replaces when it first uses one.
CONNECTION = ("session", "_by_key", "_executor", "_dispatcher")

for _name in DISTRIBUTED_PARTS:
    sys.modules[f"{__name__}.{_name}"] = sys.modules[__name__]


def _warn_of_unfinished(cluster: Cluster) -> None:
    with contextlib.suppress(OSError, ValueError):  # the scheduler may be gone already
        with contextlib.closing(_core.Session(cluster.scheduler_file, timeout_ms=5000)) as session:
            functions = json.loads(_core.cluster(session))["functions"]
        if count := sum(one["waiting"] + one["running"] for one in functions):
            warn(f"Client: its cluster ends with {count} unfinished tasks; wait for their results")


class Client(Administration):
    """A connection to a scheduler, by which everything is computed while it is open.

    `address` is tcp://host:port, ipc://path, a connection file or a cluster; without it the
    client makes a LocalCluster of its own, to which further arguments go.

    Delayed and submitted calls are pickled and run on the workers if `allow_pickle` is true, or if
    the client has an address and a worker there allows it. With False, nothing is pickled.
    """

    _is_dask = False  # where Dask's meaning differs from that of earlier releases

    def __init__(
        self,
        address: str | os.PathLike[str] | Cluster | None = None,
        *,
        timeout: float | str | datetime.timedelta = 10,
        set_as_default: bool = True,
        scheduler_file: str | None = None,
        name: str | None = None,
        allow_pickle: bool | None = None,
        asynchronous: bool = False,
        **cluster: Any,
    ) -> None:
        self.name, self._timeout = name, _seconds(timeout)
        self.cluster: Cluster | None = None
        self._own = address is None and scheduler_file is None
        wants_threads = self._own and cluster.pop("processes", None) is False
        if self._own:
            address = LocalCluster(allow_pickle=allow_pickle, **cluster)
        else:
            warn_unknown("Client with an address", cluster)
        if isinstance(address, Cluster):
            self.cluster = address
            address = address.scheduler_file
        self._where = os.fspath(scheduler_file or address or "")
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
            _clients.defaults.append(weakref.ref(self))

    def _connect(self) -> None:
        """Make the attributes that CONNECTION names."""
        timeout_ms = int(1000 * self._timeout)
        queued_bytes = 0 if self.cluster is None else self.cluster._queued_worker_bytes
        self.session = _core.Session(
            self._where,
            memory_limit=queued_bytes,
            timeout_ms=timeout_ms,
            awaits_workers=queued_bytes > 0,
        )
        if self.cluster is not None:
            self.cluster._room.note_sockets()
        self._by_key = weakref.WeakValueDictionary[Any, Future]()
        self._executor = concurrent.futures.ThreadPoolExecutor(thread_name_prefix="tessera")
        _pickling.set_rule(self.session, self._allow_pickle, self.cluster, self._timeout)
        dispatcher = Dispatcher(self, self._where, self._allow_pickle)
        dispatcher.is_asynchronous, dispatcher.is_dask = self._is_asynchronous, self._is_dask
        dispatcher.wants_threads = self._wants_threads and not self._allow_pickle
        self._dispatcher = dispatcher
        if self._is_default:
            _session.enter(self.session)
            _tickets.ADDRESSES[self.session] = self._where

    def _leave_to_parent(self) -> None:
        """In a forked child: set the parent's connection aside, until one is needed here."""
        self._own = False
        self._reconnecting = threading.Lock()
        vars(self).pop("loop", None)
        if "_dispatcher" in vars(self):
            self._is_asynchronous = self._dispatcher.is_asynchronous
            self._dispatcher.abandon()
            self._inherited = {name: vars(self).pop(name) for name in CONNECTION}
            _INHERITED.append(self._inherited)

    @classmethod
    def current(cls, allow_global: bool = True) -> Client:
        """Return the client of as_current(), or else the default client."""
        if (client := _clients.current.get()) is not None:
            return client
        if not allow_global:
            raise ValueError("Not running inside the `as_current` context manager")
        return default_client()

    @contextlib.contextmanager
    def as_current(self) -> Iterator[None]:
        """Compute with this client in a with-statement, on this thread."""
        token = _clients.current.set(self)
        try:
            with _session.using(self.session):
                yield
        finally:
            _clients.current.reset(token)

    def compute(self, collections: Any, sync: bool = False, **options: Any) -> Any:
        """Starts to compute an array or a delayed value, or a list of them, and returns futures.

        A list is one compute: shared input runs once. If it has arrays or runs in this process, a
        failure is that of all its futures. With `sync` it waits, and returns the results.
        """
        if sync and self.asynchronous:
            return self.gather(self.compute(collections, **options))
        if sync:
            with _session.using(self.session):
                return compute(collections, **options)[0]
        return futures_for(self._dispatcher, self._executor, collections, options)

    def persist(self, collections: Any, **options: Any) -> Any:
        """Computes arrays and delayed values, and keeps the results on the workers.

        It waits for arrays and for calls in this process, but not for calls on the workers.
        """
        with _session.using(self.session):
            return persist(collections, **{"scheduler": self.get} | options)[0]

    def get(self, dsk: Any, keys: Any, sync: bool = True, **options: Any) -> Any:
        """Compute keys of a task graph of Dask. `scheduler=client.get` makes Dask call this."""
        if not sync or self.asynchronous:
            futures = self.compute(_dask_graphs.delayed_of(dsk, keys))
            return self.gather(futures) if sync else futures
        return get(dsk, keys, **options | {"scheduler": self})

    def submit(self, func: Callable[..., Any] | str, /, *args: Any, **kwargs: Any) -> Future:
        """Calls a function, or a task by its name. Futures in the arguments become their results.

        `retries` and `priority` are the task's. Each call runs, unless a future with its `key`
        exists, or with `pure=True` one of an equal call: then that future is returned.
        """
        return _submit.Submission(self, "submit", func, kwargs).futures([args])[0]

    def map(
        self, func: Callable[..., Any] | str, /, *iterables: Any, **kwargs: Any
    ) -> list[Future]:
        """The same for each item of `iterables`, as the built-in map() takes them. `key` is a prefix
        or a list of keys."""
        submission = _submit.Submission(self, "map", func, kwargs)
        submission.shares_rows = not any(isinstance(one, Iterator) for one in iterables)
        return submission.futures(zip(*iterables, strict=False))

    @awaitable
    def scatter(
        self,
        data: Any,
        workers: Any = None,
        broadcast: bool = False,
        direct: bool | None = None,
        hash: bool = True,
        timeout: Any = None,
    ) -> Any:
        """Return a future that holds `data`, or futures for the items of a list, tuple, set or dict.

        A large value is stored once, and workers fetch it when they need it. So `broadcast`,
        `direct` and `hash` change no result, and have no effect.
        """
        if workers is not None:
            raise NotImplementedError("scatter: the option 'workers' is not supported")

        def future_of(value: Any, key: Any = None) -> Future:
            future = Future(self.session, self._dispatcher.scattered(value))
            future.key = f"{type(value).__name__}-{os.urandom(16).hex()}" if key is None else key
            self._dispatcher.futures.add(future)
            return future

        data = list(data) if isinstance(data, (range, Iterator)) else data
        if isinstance(data, dict):
            return {key: future_of(value, key) for key, value in data.items()}
        is_several = type(data) in (list, tuple, set, frozenset)
        return type(data)(map(future_of, data)) if is_several else future_of(data)

    @awaitable
    def gather(self, futures: Any, errors: str = "raise", direct: bool | None = None) -> Any:
        """The results of futures, in the form in which these are given.

        With errors="skip", those that have failed are left out of a list, and are None elsewhere.
        """
        if errors not in ("raise", "skip"):
            raise ValueError(f'gather: errors is "raise" or "skip", not {errors!r}')

        def is_skipped(part: Any) -> bool:
            if not isinstance(part, FUTURES):
                return False
            return part.cancelled() or part.exception() is not None

        def results(part: Any) -> Any:
            if isinstance(part, FUTURES):
                return None if errors == "skip" and is_skipped(part) else part.result()
            if isinstance(part, (list, tuple, set, frozenset)):
                return type(part)(map(results, part))
            if isinstance(part, dict):
                return {key: results(one) for key, one in part.items()}
            return results(list(part)) if isinstance(part, (Iterator, ValuesView)) else part

        if errors == "skip" and isinstance(futures, (list, Iterator)):
            futures = [one for one in futures if not is_skipped(one)]
        return results(futures)

    @awaitable
    def cancel(self, futures: Any, force: bool = False) -> None:
        """Ends tasks, one or several."""
        found = list(find_futures(futures, (_tickets.Ticket, *FUTURES)))
        for future in reversed(found):
            if isinstance(future, Future):
                future._run.cancel()
        for future in found:
            future.cancel()

    @awaitable
    def retry(self, futures: Any) -> None:
        """Run failed calls again."""
        for future in futures_of(futures):
            future.retry()

    def futures_of(self, futures: Any) -> list[Any]:
        """Return the futures in containers and in persisted delayed values."""
        return futures_of(futures)

    @awaitable
    def shutdown(self) -> None:
        """Ends the connection, and the cluster if it was given one. Arrays stay usable."""
        self._close()
        if self.cluster is not None:
            self.cluster.close()

    @awaitable
    def close(self, timeout: float | None = None) -> None:
        """Ends the connection, and the cluster if this client made it. Arrays stay usable."""
        self._close()

    def _close(self) -> None:
        _OPEN.discard(self)
        _clients.defaults[:] = [one for one in _clients.defaults if one() not in (self, None)]
        if "_inherited" in vars(self) and vars(self).get("session") in (
            None,
            self._inherited["session"],
        ):
            vars(self).update(self._inherited)  # whose threads and connection are the parent's
            self.session.close()
            return
        _session.leave(self.session)
        _tickets.ADDRESSES.pop(self.session, None)
        if self.cluster is not None and self.cluster._queued_worker_bytes:
            for future in list(self._dispatcher.futures):  # which could wait for hours
                if isinstance(future, concurrent.futures.Future):
                    future.cancel()
        self._executor.shutdown()
        self._dispatcher.close()
        if "loop" in vars(self):
            vars(self).pop("loop").close()
        close_sessions(self._dispatcher.address)
        has_called = self.session in _tickets._calling and not self.session.closed
        self.session.close()
        if self._own and self.cluster is not None:
            if has_called and not self._is_dask:
                _warn_of_unfinished(self.cluster)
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
        with contextlib.suppress(Exception):
            self._close()

    def __reduce__(self) -> Any:
        raise TypeError("a Client cannot be pickled; inside a call, get_client() returns one")

    def __getattr__(self, name: str) -> Any:
        if name in CONNECTION and "_inherited" in vars(self):
            with self._reconnecting:
                if name not in vars(self):
                    self._connect()
            return vars(self)[name]
        raise AttributeError(
            f"a client of Tessera has no {name}; docs/futures.md lists what it has"
        )

    def __repr__(self) -> str:
        return f"Client({self.cluster or 'connected' if not self.session.closed else 'closed'})"


def _after_fork() -> None:
    for client in _OPEN:
        client._leave_to_parent()


_OPEN = weakref.WeakSet[Client]()
_INHERITED: list[object] = []  # is never freed, since that would take locks of the parent's threads
os.register_at_fork(after_in_child=_after_fork)
