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

PREFIX = "tessera.lease:"
NAME_BYTES_MAX = 255 - len(PREFIX)


class Request(IntEnum):
    ACQUIRE = 0
    TRY = 1
    RELEASE = 2
    COUNT = 3


class Leased(_Shared):
    """Something of which at most `max_leases` leases exist at a time."""

    max_leases: int

    @cached_property
    def _leases(self) -> dict[int, list[int]]:
        """The leases that this very object holds, by the process, since a forked copy holds none."""
        return {}

    @property
    def _acquired(self) -> list[int]:
        return self._leases.setdefault(os.getpid(), [])

    def __getstate__(self) -> dict[str, Any]:
        return super().__getstate__() | {"_leases": {}}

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
        self._acquired.append(lease)
        undoing.actions()[lease] = partial(self._give_back, lease)
        return True

    def _give_back(self, lease: int) -> None:
        with contextlib.suppress(ValueError, OSError):  # it has ended already
            self._acquired.remove(lease)
            self._ask(Request.RELEASE, lease).outcome()

    def _release(self) -> bool:
        """End a lease of this object, and return False if it had ended before."""
        acquired, of_task = self._acquired, undoing.actions()
        for lease in sorted(acquired, key=lambda x: x not in of_task):
            try:
                acquired.remove(lease)
            except ValueError:  # another thread has taken it
                continue
            of_task.pop(lease, None)
            return bool(self._ask(Request.RELEASE, lease).outcome())
        raise RuntimeError(
            f"Released too often: this {type(self).__name__} holds no lease of {self.name!r}; only "
            "the object that has acquired one can release it"
        )

    def _lease_count(self) -> int:
        return int(self._ask(Request.COUNT).outcome())
