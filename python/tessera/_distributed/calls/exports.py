# SPDX-License-Identifier: Apache-2.0
"""Asks the processes that hold results as objects for their pickles.

The queue sends a request to a process that has the first of its objects, and fails it if there is
none. objects.py answers it.
"""

import marshal
from collections.abc import Iterable, Sequence
from typing import Any, NamedTuple

from tessera import _core
from tessera._runtime import tickets
from tessera._serialize import failures
from tessera._serialize.values import TOKENS, PersistedArray

NAME = "tessera.pickled#export"  # a bound function (scheduler/queue/queue_near.c)
BATCH = 128  # objects in one request
SERIAL_BITS = 32  # of a token. The others are negative, and name the process that made the object.
PATIENCE_SECONDS = 1.0
OPTIONS: tickets.Options = (0, 0, 0, 0, 0, 0)


class Export(NamedTuple):
    """The answer for one object. `handle` keeps the payload's arrays on the workers."""

    payload: Any  # None if the object was lost, or a list with its error of pickling
    handle: object

    @property
    def error(self) -> BaseException | None:
        is_failure = type(self.payload) is list
        return failures.rebuild(marshal.loads(self.payload[0])) if is_failure else None


class Unanswered(Exception):
    """The holder of an object has not begun to answer. A call may be keeping its interpreter."""


def _ask(home: _core.Session, tokens: Sequence[int], wants_pickles: bool) -> tickets.Ticket:
    arguments = "export", [PersistedArray.of_object(token) for token in tokens], wants_pickles
    return tickets.Ticket(home, _core.call_task(home, NAME, arguments, tickets.owned(OPTIONS), 0))


def _answers(ticket: tickets.Ticket, count: int, is_patient: bool) -> list[Any]:
    while not tickets.wait_for_any([ticket], PATIENCE_SECONDS):
        if (
            not is_patient
            and not _core.ticket_ask(ticket.handle)
            and ticket._status() == "TESS_RUNNING"
        ):
            raise Unanswered
    if ticket._status() == "TESS_OK":
        return list(_core.ticket_outcome(ticket.handle, TOKENS))
    if ticket._status() == "TESS_EINVAL" and (error := ticket._error(None)) is not None:
        raise error
    return [None] * count


def request(
    home: _core.Session, tokens: Iterable[int], *, is_patient: bool = True
) -> dict[int, Export]:
    """Return an export for each token. Unless it `is_patient`, this may raise Unanswered."""
    by_maker: dict[int, list[int]] = {}
    for token in dict.fromkeys(tokens):
        by_maker.setdefault(token >> SERIAL_BITS, []).append(token)
    batches = [
        some[i : i + BATCH] for some in by_maker.values() for i in range(0, len(some), BATCH)
    ]
    asked = [(batch, _ask(home, batch, True)) for batch in batches]
    found = {}
    try:
        for batch, ticket in asked:  # which grows, since the first object may have moved alone
            for token, payload in zip(batch, _answers(ticket, len(batch), is_patient), strict=True):
                if payload is None and token != batch[0]:
                    asked.append(([token], _ask(home, [token], True)))
                found[token] = Export(payload, ticket.handle)
    except BaseException:
        for _, ticket in asked:
            _core.ticket_cancel(ticket.handle)
        raise
    return found


def is_lost(home: _core.Session, token: int) -> bool:
    """Whether no process has an object. The queue says that at once, so a slow answer means no."""
    ticket = _ask(home, [token], False)
    if not tickets.wait_for_any([ticket], PATIENCE_SECONDS):
        _core.ticket_cancel(ticket.handle)
        return False
    return _answers(ticket, 1, True) == [None]
