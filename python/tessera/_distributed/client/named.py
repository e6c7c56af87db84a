# SPDX-License-Identifier: Apache-2.0
"""The bases of objects that have a name on the scheduler, and their connections."""

import concurrent.futures
import contextlib
import os
import threading
from collections.abc import Callable
from typing import Any

from tessera import _core
from tessera._distributed.calls.current_client import get_client
from tessera._runtime import sessions, tickets
from tessera._runtime.clock import seconds_of

_sessions: dict[str, _core.Session] = {}
_lock = threading.Lock()
os.register_at_fork(after_in_child=_sessions.clear)


def close_sessions(address: str) -> None:
    if (session := _sessions.pop(address, None)) is not None:
        session.close()


def outside_task(function: Callable[..., Any], *args: Any) -> Any:
    """The thread of a function on chunks may not use a session that other threads use."""
    if not _core.is_called_back():
        return function(*args)
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        return pool.submit(function, *args).result()


def _session_at(address: str) -> _core.Session:
    with _lock:
        if address not in _sessions:
            _sessions[address] = _core.Session(address)
        return _sessions[address]


class _Shared:
    """Something that has a name on the scheduler."""

    _client: Callable[[], Any] | None = None  # a weak reference

    def __init__(self, name: Any = None, client: Any = None) -> None:
        self.name = (
            f"{type(self).__name__.lower()}-{os.urandom(16).hex()}" if name is None else name
        )
        self._address: str | None = None
        self._awaits: Callable[[], bool] = bool
        with contextlib.suppress(ValueError):  # there may be a client by the time it is used
            self._connect(client)

    def _connect(self, client: Any = None) -> str:
        dispatcher = (client or outside_task(get_client))._dispatcher
        self._address, self._awaits = dispatcher.address, dispatcher.awaits
        self._client = dispatcher.client
        return str(dispatcher.address)

    def __getstate__(self) -> dict[str, Any]:
        return vars(self) | {"_awaits": bool, "_client": None}

    def __dask_tokenize__(self) -> Any:
        return type(self).__name__, self.name

    def __await__(self) -> Any:
        async def itself() -> Any:
            return self

        return itself().__await__()

    @property
    def client(self) -> Any:
        """The client with which this object was made, or else the current one, or None."""
        if self._client is not None and (client := self._client()) is not None:
            return client
        with contextlib.suppress(ValueError):
            return outside_task(get_client)
        return None

    @property
    def asynchronous(self) -> bool:
        """Whether methods that wait return awaitables in the current context."""
        return self._awaits()

    def _scheduler(self) -> str:
        return sessions.worker_address() or self._address or self._connect()

    def _call(
        self, function: Callable[[_core.Session, str], Any], part: str, bytes_max: int = 255
    ) -> Any:
        address = self._scheduler()
        name = f"tessera.{type(self).__name__}.{part}:{self.name!r}"
        if len(name.encode()) > bytes_max:
            from tessera._serialize.tokens import tokenize

            name = f"tessera.{tokenize(name)}"
        return outside_task(lambda: function(_session_at(address), name))

    def _post(self, part: str, value: Any, *, publishes: bool = False) -> None:
        self._call(lambda home, name: _core.post(home, name, value, publishes), part)

    def _open(self, how: str, part: str) -> tickets.Ticket:
        def ticket(home: _core.Session, name: str) -> tickets.Ticket:
            return tickets.Ticket(home, _core.ticket_open(home, how, name))

        return self._call(ticket, part)  # type: ignore[no-any-return]

    def _take(self, how: str, part: str, timeout: Any = None) -> Any:
        """Return the value, or None after the timeout."""
        ticket = self._open(how, part)
        try:
            tickets.wait_for_any([ticket], seconds_of(timeout))
        finally:
            _core.ticket_cancel(ticket.handle)  # after Ctrl-C it would swallow the next message
        return None if ticket.cancel() else ticket.outcome()

    def _is_first(self, value: int) -> bool:
        """Whether no other object of this name has asked before. All must have the same size.

        A lookup gets the first value that exists after it, which is its own only for the first.
        """
        ticket, own = self._open("lookup", "made"), os.urandom(16)
        self._post("made", (own, value), publishes=True)
        theirs, found = ticket.outcome()
        if found != value:
            self._post("made", (theirs, found), publishes=True)
            raise ValueError(
                f"{type(self).__name__} {self.name!r} already exists with the size {found}"
            )
        return bool(theirs == own)


class _Counted(_Shared):
    """Has a count, which is a message that one process at a time takes and puts back."""

    _is_made = False

    def _make(self, size: int) -> None:
        """Make sure that the count, and `size` places, exist."""
        if not self._is_made:
            if self._is_first(size):
                self._post("count", 0)
                self._post("places", size) if size else None
            self._is_made = True

    def _count(self, change: int = 0) -> int:
        count: int = self._take("receive", "count") + change
        self._post("count", count)
        return count

    def _take_place(self, timeout: Any) -> bool:
        """A message stands for one or more free places."""
        if (free := self._take("receive", "places", timeout)) is None:
            return False
        if free > 1:
            self._post("places", free - 1)
        return True
