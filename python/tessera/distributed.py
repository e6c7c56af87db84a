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
import copy
import datetime
import json
import os
import re
import time
import weakref
from collections.abc import Callable, Iterable, Iterator, ValuesView
from typing import Any

from tessera import _core, _modules, _session, _submit, _tickets
from tessera._collections import with_arrays_changed
from tessera._errors import NOT_ON_WORKERS
from tessera._futures import FUTURES, Future, as_completed, futures_of, wait
from tessera._keywords import warn, warn_unknown
from tessera._local_cluster import LocalCluster
from tessera._nested import mapped
from tessera._runner import OwnRunners
from tessera.array import Array, compute, persist
from tessera.tasks._task import Task, options_of

__all__ = ["Client", "Future", "LocalCluster", "as_completed", "progress", "wait"]

SETTLE_SECONDS = 0.25


def _seconds(timeout: float | str | datetime.timedelta) -> float:
    """Of a number, a timedelta, or text such as "30s", "500 ms" or "2 minutes"."""
    if isinstance(timeout, datetime.timedelta):
        return timeout.total_seconds()
    if not isinstance(timeout, str):
        return timeout
    units = {"": 1, "s": 1, "second": 1, "ms": 1e-3, "millisecond": 1e-3}
    units |= {"m": 60, "minute": 60, "h": 3600, "hour": 3600}
    parts = re.fullmatch(r"([\d.]+) *(m?s|[a-z]*?)s?", timeout.strip().lower())
    if parts is None or parts[2] not in units:
        raise ValueError(f'Client: the timeout {timeout!r} is no duration such as "30s"')
    return float(parts[1]) * units[parts[2]]


def _snapshot(leaf: Any) -> Any:
    """A handle that later assignments to the array do not change."""
    return with_arrays_changed(copy.copy, leaf)


def _warn_of_unfinished(cluster: LocalCluster) -> None:
    with contextlib.suppress(OSError, ValueError):  # the scheduler may be gone already
        with contextlib.closing(_core.Session(cluster.scheduler_file, timeout_ms=1000)) as session:
            functions = json.loads(_core.cluster(session))["functions"]
        if count := sum(one["waiting"] + one["running"] for one in functions):
            warn(f"Client: its cluster ends with {count} unfinished tasks; wait for their results")


class Client:
    """A connection to a scheduler, by which everything is computed while it is open.

    `address` is tcp://host:port, ipc://path, a connection file or a LocalCluster; without it the
    client makes a LocalCluster of its own, to which further arguments go.
    """

    def __init__(
        self,
        address: str | os.PathLike[str] | LocalCluster | None = None,
        *,
        timeout: float | str | datetime.timedelta = 10,
        set_as_default: bool = True,
        scheduler_file: str | None = None,
        name: str | None = None,
        **cluster: Any,
    ) -> None:
        timeout_ms = int(1000 * _seconds(timeout))
        self.name = name
        self._process = os.getpid()
        self._by_key = weakref.WeakValueDictionary[Any, Future]()
        self.cluster: LocalCluster | None = None
        self._own = address is None and scheduler_file is None
        if self._own:
            address = LocalCluster(**cluster)
        else:
            warn_unknown("Client with an address", cluster)
        if isinstance(address, LocalCluster):
            self.cluster = address
            address = address.scheduler_file
        where = os.fspath(scheduler_file or address or "")
        self._executor: concurrent.futures.ThreadPoolExecutor | None = None
        self._runners: OwnRunners | None = None
        try:
            self.session = _core.Session(where, timeout_ms=timeout_ms)
        except BaseException:
            if self._own and self.cluster is not None:
                self.cluster.close()
            raise
        if set_as_default:
            _session.enter(self.session)
            _tickets.ADDRESSES[self.session] = where

    def compute(self, collections: Any, sync: bool = False, **options: Any) -> Any:
        """Starts to compute an array, or several in a list; the result is a future (or futures).

        A list is one compute: shared input runs once, and a failure is that of all its futures.
        With `sync` it waits, and returns the elements.
        """
        if sync:
            with _session.using(self.session):
                return compute(collections, **options)[0]
        wanted: list[tuple[concurrent.futures.Future[Any], Any]] = []

        def promise(part: Any) -> Any:
            if isinstance(part, (list, tuple, Iterator)):
                return [promise(one) for one in part]
            wanted.append((concurrent.futures.Future(), mapped(_snapshot, part)))
            return wanted[-1][0]

        futures = promise(collections)
        if self._executor is None:
            self._executor = concurrent.futures.ThreadPoolExecutor(thread_name_prefix="tessera")
        self._executor.submit(self._fulfil, wanted, options)
        return futures

    def _fulfil(
        self, wanted: list[tuple[concurrent.futures.Future[Any], Any]], options: dict[str, Any]
    ) -> None:
        wanted = [pair for pair in wanted if pair[0].set_running_or_notify_cancel()]
        try:
            with _session.using(self.session):
                results = compute(*[part for _, part in wanted], **options)
        except BaseException as error:
            for future, _ in wanted:
                future.set_exception(error)
        else:
            for (future, _), result in zip(wanted, results, strict=True):
                future.set_result(result)

    def persist(self, collections: Any, **options: Any) -> Any:
        """Computes arrays and keeps their chunks on the workers; returns when all are there."""
        with _session.using(self.session):
            return persist(collections, **options)[0]

    def _name(self, func: Callable[..., Any] | str) -> tuple[str, tuple[int, ...]]:
        """The name by which it is called, and the arguments that come before its own."""
        if isinstance(func, str):
            return func, ()
        name = func.name if isinstance(func, Task) else _modules.name_of(func)
        if self.cluster is None:
            if name is None:
                raise ValueError(NOT_ON_WORKERS)
            return name, ()
        loaded = map(_modules.known_as, self.cluster.python_modules)
        if name is not None and _modules.known_as(getattr(func, "__module__", "")) in loaded:
            return name, ()
        if self._runners is None:
            self._runners = OwnRunners(self.cluster.scheduler_file, self.cluster.threads)
        return self._runners.name, (self._runners.number_of(func),)

    def _submit(
        self,
        method: str,
        func: Callable[..., Any] | str,
        rows: Iterable[tuple[Any, ...]],
        kwargs: dict[str, Any],
    ) -> list[Future]:
        name, first = self._name(func)
        given = {
            ours: value
            for theirs, ours in (("retries", "max_retries"), ("priority", "priority"))
            if (value := kwargs.pop(theirs, None)) is not None
        }
        if isinstance(func, Task):
            options = options_of(**func._options_with(given))
        else:
            options = options_of(default_retry_delay=0, **given)
        key, pure = kwargs.pop("key", None), kwargs.pop("pure", None)
        _submit.take_dask_keywords(method, func, kwargs)

        def start(row: tuple[Any, ...]) -> Future:
            handle = _tickets.call(self.session, name, first + row, kwargs, options)
            return Future(self.session, handle)

        if key is None and not pure:
            return [start(row) for row in rows]
        rows = list(rows)
        keys = [key] if method == "submit" and key is not None else None
        calls = [(name, first, row, kwargs) for row in rows]
        futures = []
        for row, own in zip(
            rows, keys or _submit.keys_of(key, calls, pure=bool(pure)), strict=True
        ):
            future = self._by_key.get(own)
            if future is None or future.cancelled():
                future = self._by_key[own] = start(row)
                future.key = own
            futures.append(future)
        return futures

    def submit(self, func: Callable[..., Any] | str, /, *args: Any, **kwargs: Any) -> Future:
        """Calls a function that workers offer, or one by its name. `retries` and `priority` are
        the task's. What the workers of a LocalCluster do not offer runs in threads of this process.

        Each call runs, unless a future with its `key` exists, or with `pure=True` one of an equal
        call: then that future is returned.
        """
        return self._submit("submit", func, [args], kwargs)[0]

    def map(
        self, func: Callable[..., Any] | str, /, *iterables: Any, **kwargs: Any
    ) -> list[Future]:
        """The same for each item of `iterables`, as the built-in map() takes them. `key` is a prefix
        or a list of keys."""
        return self._submit("map", func, zip(*iterables, strict=False), kwargs)

    def cancel(self, futures: Any) -> None:
        """Ends tasks, one or several."""
        for future in futures_of(futures, (_tickets.Ticket, *FUTURES)):
            future.cancel()

    def scheduler_info(self) -> dict[str, Any]:
        """What `tessera status --json` prints."""
        # A compute returns a moment before the scheduler learns that its result has arrived.
        deadline = _tickets.Deadline(SETTLE_SECONDS)
        while True:
            info = dict(json.loads(_core.cluster(self.session)))
            is_ending = any(job["tasks_done"] >= job["tasks_total"] for job in info["jobs"])
            if not is_ending or deadline.left() == 0:
                return info
            time.sleep(0.002)

    @property
    def dashboard_link(self) -> str | None:
        """Where a browser finds the scheduler's page."""
        link: str | None = self.scheduler_info()["page"]
        return link

    def gather(self, futures: Any) -> Any:
        """The results of futures, in the form in which these are given."""
        if isinstance(futures, (Iterator, ValuesView)):
            futures = list(futures)
        if isinstance(futures, (list, tuple, set, frozenset)):
            return type(futures)(self.gather(one) for one in futures)
        if isinstance(futures, dict):
            return {key: self.gather(one) for key, one in futures.items()}
        return futures.result() if isinstance(futures, FUTURES) else futures

    def shutdown(self) -> None:
        """Ends the connection, and the cluster if it is a LocalCluster. Arrays stay usable."""
        self.close()
        if self.cluster is not None:
            self.cluster.close()

    def close(self, timeout: float | None = None) -> None:
        """Ends the connection, and the cluster if this client made it. Arrays stay usable."""
        if os.getpid() != self._process:  # the threads and daemons are the parent's
            return
        _session.leave(self.session)
        _tickets.ADDRESSES.pop(self.session, None)
        if self._executor is not None:
            self._executor.shutdown()
        if self._runners is not None:
            runners, self._runners = self._runners, None
            runners.close()
        has_called = self.session in _tickets._calling and not self.session.closed
        self.session.close()
        if self._own and self.cluster is not None:
            if has_called:
                _warn_of_unfinished(self.cluster)
            self.cluster.close()

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *unused: object) -> None:
        self.close()

    def __del__(self) -> None:
        with contextlib.suppress(Exception):
            self.close()

    def __getattr__(self, name: str) -> Any:
        if name in ("scatter", "run"):
            raise AttributeError(f"a client has no {name}(); the nearest: persist() and submit()")
        raise AttributeError(f"a client has no {name}")

    def __repr__(self) -> str:
        return f"Client({self.cluster or 'connected' if not self.session.closed else 'closed'})"


def progress(*arrays: Array) -> None:
    """Nothing: persist() waits, so all is there. tessera.diagnostics.ProgressBar shows a bar."""
