# SPDX-License-Identifier: Apache-2.0
"""What a client asks of its scheduler, and what it leaves there for other clients."""

import contextlib
import functools
import operator
import socket
import time
import urllib.parse
from collections.abc import Callable, Iterator
from typing import Any

from tessera._distributed.client.administration import awaitable, identity_of
from tessera._distributed.client.coordination import Lock, Variable
from tessera._distributed.client.locations import Locations
from tessera._runtime import clock, tickets

NO_DEFAULT = "__no_default__"
EVENTS_MAX = 1000  # of a topic, as in Dask


def _is_on_this_host(address: str) -> bool:
    if not address.startswith("tcp://"):
        return True
    with contextlib.suppress(OSError):
        host = urllib.parse.urlsplit(address).hostname
        family, *_, place = socket.getaddrinfo(host, 0, type=socket.SOCK_STREAM)[0]
        with socket.socket(family) as probe:
            probe.bind(place)
            return True
    return False


class SchedulerProxy:
    """`Client.scheduler`. Its methods are coroutine functions that take keyword arguments."""

    def __init__(self, client: SchedulerCalls) -> None:
        self._client = client
        self.address = self.addr = client._dispatcher.status(float("inf"))["address"]

    def _identity(self, n_workers: int = -1) -> dict[str, Any]:
        self._client._workers()
        return identity_of(self._client._dispatcher.status(), n_workers)

    def _who_has(self, keys: Any = None) -> dict[Any, tuple[str, ...]]:
        wanted = dict.fromkeys(() if keys is None else keys, ())
        futures = [x for x in self._client._own_futures() if keys is None or x.key in wanted]
        return wanted | self._client._holders("who_has", futures)

    def __getattr__(self, name: str) -> Any:
        import asyncio

        if name.startswith("_"):
            raise AttributeError(name)
        client = self._client
        known: dict[str, Callable[..., Any]] = {
            "identity": self._identity,
            "who_has": self._who_has,
            "has_what": client.has_what,
            "ncores": client.nthreads,
            "ncores_running": client.nthreads,
            "retire_workers": client.retire_workers,
            "get_logs": client.get_scheduler_logs,
            "worker_logs": client.get_worker_logs,
            "get_metadata": client.get_metadata,
            "set_metadata": lambda keys, value: client.set_metadata(keys, value),
        }
        return functools.partial(
            asyncio.to_thread, known.get(name) or functools.partial(client._handle, name)
        )

    def __repr__(self) -> str:
        return f"<Scheduler {self.address!r}>"


class SchedulerCalls(Locations):
    """The methods of Client that use the scheduler."""

    _is_launched: bool  # the process that has started the scheduler is its companion

    @property
    def scheduler(self) -> Any:
        """An object with the scheduler's `address`, and coroutine functions that query it.

        These are `identity`, `who_has`, `has_what`, `ncores`, `retire_workers`, `get_logs`,
        `worker_logs`, `get_metadata`, `set_metadata`, and the handlers that a function of
        `run_on_scheduler` has added.
        """
        return SchedulerProxy(self)

    def _has_companion(self) -> bool:
        from tessera._distributed.calls.companion import NAME

        answers = (self._dispatcher.status(age)["functions"] for age in (1, 0))
        return any(row["name"] == NAME and row["runners"] for rows in answers for row in rows)

    def _start_companion(self) -> None:
        from tessera._distributed.calls.companion import Companion

        dispatcher, address = self._dispatcher, self.scheduler.address
        if not self._is_launched and not _is_on_this_host(address):
            raise NotImplementedError(
                f"run_on_scheduler: the scheduler at {address} is on another host and runs no "
                "Python; start it with `python -m tessera -m dask scheduler`"
            )
        with Lock("tessera.companion", self):
            if not self._is_launched and not self._has_companion():
                dispatcher.closing.callback(Companion(dispatcher.address)._close)
            deadline = tickets.Deadline(self._timeout)
            while not self._has_companion() and deadline.left() > 0:
                clock.sleep(0.005)

    def _handle(self, name: str, /, **kwargs: Any) -> Any:
        from tessera._distributed.calls import companion

        if not self._dispatcher.may_pickle() or not self._has_companion():
            raise NotImplementedError(f"Tessera's scheduler has no handler {name!r}")
        return companion.call(self.session, name, (), kwargs)

    @awaitable
    def run_on_scheduler(
        self,
        function: Callable[..., Any],
        /,
        *args: Any,
        wait: bool = True,
        asynchronous: bool | None = None,
        **kwargs: Any,
    ) -> Any:
        """Call a function on the scheduler's host. The cluster must allow pickle.

        Parameters
        ----------
        function : callable
            The function or coroutine function. If it has a parameter `dask_scheduler`, that
            receives an object with `address`, `workers`, `handlers` and `extensions`, which all
            such calls share.
        *args
            Its positional arguments.
        wait : bool, default True
            Whether to wait for the result.
        asynchronous : bool, optional
            If true, return an awaitable instead of waiting. An asynchronous client always does
            that.
        **kwargs
            Its keyword arguments.

        Returns
        -------
        object
            The result, or None if `wait` is false.

        Notes
        -----
        The scheduler itself runs no Python. The function runs in the process of `dask scheduler`,
        if that has started it. Otherwise it runs in the first client on the scheduler's host that
        calls this method, and the shared object lasts until that client is closed.
        """
        from tessera._distributed.calls import companion

        if not callable(function):
            raise TypeError(f"run_on_scheduler: expected a function, not {function!r}")
        if not self._dispatcher.may_pickle():
            raise PermissionError(
                "run_on_scheduler: this sends code, so the workers need --allow-pickle"
            )
        if not self._has_companion():
            self._start_companion()
        return companion.call(self.session, function, args, kwargs, wait)

    def _table(self, name: str) -> Any:
        with contextlib.suppress(TimeoutError):
            return Variable(f"tessera.{name}", self).get(timeout=0)
        return {}

    @contextlib.contextmanager
    def _changing(self, name: str) -> Iterator[Any]:
        with Lock(f"tessera.{name}", self):
            yield (table := self._table(name))
            Variable(f"tessera.{name}", self).set(table)

    @awaitable
    def set_metadata(self, key: Any, value: Any, *, asynchronous: bool | None = None) -> None:
        """Store a small value on the scheduler, for all clients.

        Parameters
        ----------
        key : str or list
            Its name, or a path of names into nested dicts.
        value : object
            Plain data, as for a `Variable`.
        asynchronous : bool, optional
            If true, return an awaitable instead of waiting. An asynchronous client always does
            that.
        """
        *path, last = key if isinstance(key, list) else [key]
        with self._changing("metadata") as table:
            functools.reduce(lambda inner, name: inner.setdefault(name, {}), path, table)[last] = (
                value
            )

    @awaitable
    def get_metadata(
        self, keys: Any, default: Any = NO_DEFAULT, *, asynchronous: bool | None = None
    ) -> Any:
        """Return a value that `set_metadata` has stored.

        Parameters
        ----------
        keys : str or list
            Its name, or a path of names into nested dicts.
        default : object, optional
            The result if there is no such value. If you omit it, KeyError is raised.
        asynchronous : bool, optional
            If true, return an awaitable instead of waiting. An asynchronous client always does
            that.

        Returns
        -------
        object
            The value.
        """
        path = keys if isinstance(keys, (list, tuple)) else [keys]
        with contextlib.suppress(*(() if default is NO_DEFAULT else (KeyError,))):
            return functools.reduce(operator.getitem, path, self._table("metadata"))
        return default

    def _log_event(self, topic: Any, msg: Any) -> None:
        for name in [topic] if isinstance(topic, str) else topic:
            with self._changing(f"events:{name}") as log:
                log[name] = [*log.get(name, ()), (time.time(), msg)][-EVENTS_MAX:]
            if len(log[name]) == 1:
                with self._changing("topics") as topics:
                    topics[name] = None

    @awaitable
    def log_event(self, topic: Any, msg: Any, *, asynchronous: bool | None = None) -> None:
        """Record an event on the scheduler, which keeps the last 1,000 of each topic.

        Parameters
        ----------
        topic : str or list of str
            One or more topics.
        msg : object
            Plain data, as for a `Variable`.
        asynchronous : bool, optional
            If true, return an awaitable instead of waiting. An asynchronous client always does
            that.
        """
        self._log_event(topic, msg)

    @awaitable
    def get_events(self, topic: str | None = None, *, asynchronous: bool | None = None) -> Any:
        """Return what `log_event` has recorded. Unlike Dask's, the scheduler adds no events.

        Parameters
        ----------
        topic : str, optional
            The topic. If you omit it, the result is a dict of all topics.
        asynchronous : bool, optional
            If true, return an awaitable instead of waiting. An asynchronous client always does
            that.

        Returns
        -------
        tuple or dict
            Pairs of a time and a message, the oldest first.
        """
        names = self._table("topics") if topic is None else [topic]
        found = {name: tuple(self._table(f"events:{name}").get(name, ())) for name in names}
        return found if topic is None else found[topic]
