# SPDX-License-Identifier: Apache-2.0
"""The leases of locks and semaphores, which the scheduler grants (scheduler/queue/queue_lease.c)."""

import contextlib
import os
from enum import IntEnum
from functools import cached_property, partial
from typing import Any

from tessera import _core
from tessera._distributed.client.named import _Shared
from tessera._runtime import tickets, undoing
from tessera._runtime.clock import seconds_of
from tessera._util.warnings import warn

PREFIX = "tessera.lease:"
NAME_BYTES_MAX = 255 - len(PREFIX)


class Request(IntEnum):
    ACQUIRE = 0
    TRY = 1
    RELEASE = 2
    COUNT = 3


_held: dict[tuple[str, ...], list[int]] = {}  # the ids of this process's leases, by their places
os.register_at_fork(after_in_child=_held.clear)


class Leased(_Shared):
    """Something of which at most `max_leases` leases exist at a time."""

    max_leases: int

    @cached_property
    def _acquired(self) -> list[int]:
        """The leases that this very object has acquired and not released."""
        return []

    def __getstate__(self) -> dict[str, Any]:
        return super().__getstate__() | {"_acquired": []}

    @property
    def _place(self) -> tuple[str, ...]:
        return self._scheduler(), type(self).__name__, repr(self.name)

    def _ask(self, request: Request, number: int = 0) -> tickets.Ticket:
        def ticket(home: _core.Session, name: str) -> tickets.Ticket:
            options = (int(request != Request.ACQUIRE), 0, 0, 0, 0, 0)  # the first is its priority
            arguments = int(request), number
            return tickets.Ticket(home, _core.call_task(home, PREFIX + name, arguments, options, 0))

        made: tickets.Ticket = self._call(ticket, "leases", NAME_BYTES_MAX)
        return made

    def _is_granted(self, ticket: tickets.Ticket, timeout: float | None) -> bool:
        try:
            tickets.wait_for_any([ticket], timeout)
        except BaseException:
            if not ticket.cancel() and ticket._status() == "TESS_OK" and ticket.outcome():
                self._ask(Request.RELEASE, _core.ticket_id(ticket.handle)).outcome()
            raise
        if ticket.cancel() or ticket._status() == "TESS_ECONNECT":  # a scheduler has restarted
            return False
        return bool(ticket.outcome())

    def _acquire(self, timeout: Any) -> bool:
        deadline = tickets.Deadline(seconds_of(timeout))
        while True:
            is_last = deadline.left() == 0
            ticket = self._ask(Request.TRY if is_last else Request.ACQUIRE, self.max_leases)
            if self._is_granted(ticket, None if is_last else deadline.left()):
                break
            if is_last:
                return False
        lease = _core.ticket_id(ticket.handle)
        _held.setdefault(self._place, []).append(lease)
        self._acquired.append(lease)
        undoing.actions()[lease] = partial(self._give_back, lease)
        return True

    def _give_back(self, lease: int) -> None:
        with contextlib.suppress(KeyError, ValueError, OSError):  # it has ended already
            _held[self._place].remove(lease)
            self._ask(Request.RELEASE, lease).outcome()
            self._acquired.remove(lease)

    def _take_held(self) -> int:
        """Remove the lease of this process that is most likely meant, and return it, or else 0."""
        held, of_task = _held.get(self._place, []), undoing.actions()
        for lease in sorted(held, key=lambda x: (x not in self._acquired, x not in of_task)):
            with contextlib.suppress(ValueError):  # another thread has taken it
                held.remove(lease)
                of_task.pop(lease, None)
                if not held:
                    _held.pop(self._place, None)
                return lease
        return 0

    def _release(self) -> bool | None:
        """Return whether a lease has ended, or None if that of this process had ended before."""
        lease = self._take_held()
        has_ended: bool = self._ask(Request.RELEASE, lease).outcome()
        if lease in self._acquired:
            self._acquired.remove(lease)
        elif has_ended:
            warn(
                f"{type(self).__name__} {self.name!r}: this object held no lease, so release() has "
                "ended that of another holder; Dask raises RuntimeError instead"
            )
        return has_ended or (None if lease else False)

    def _lease_count(self) -> int:
        return int(self._ask(Request.COUNT).outcome())
