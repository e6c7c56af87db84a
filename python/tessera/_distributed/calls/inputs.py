# SPDX-License-Identifier: Apache-2.0
"""How a runner gets the results that a call takes."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator, Sequence
from typing import Any

from tessera._distributed.calls import handover, payloads, residents
from tessera._distributed.calls.cache import cache
from tessera._runtime import tickets
from tessera._serialize.values import PersistedArray
from tessera._util.nested import mapped

# How the input of a call is given: as a value of the queue, a payload, or the payload of an array
# whose elements the call takes.
PLAIN, PAYLOAD, ELEMENTS = range(3)


class Input:
    """A result that has not been fetched yet."""

    __slots__ = ("form", "value")

    def __init__(self, value: Any, form: int = PAYLOAD) -> None:
        self.value, self.form = value, form


@contextlib.contextmanager
def transferring() -> Iterator[None]:
    """If the last worker stops while a value is moved, the client submits the call again."""
    try:
        yield
    except (ConnectionError, TimeoutError) as error:
        raise payloads.Lost() from error


def lazy(leaf: Any) -> Any:
    return payloads.borrowed(tickets.session(), leaf) if type(leaf) is PersistedArray else leaf


def _is_stored(one: Input) -> bool:
    return one.form == PAYLOAD and payloads.is_stored(one.value)


def _unstored(one: Input) -> Any:
    if one.form == ELEMENTS:
        return payloads.elements(one.value, tickets.session())
    if one.form == PLAIN:
        return mapped(lazy, one.value)
    if payloads.runner_of(one.value) and residents.is_here(one.value):
        return residents.value_of(one.value)
    return payloads.unpack(one.value, tickets.session)


def _at_hand(payload: Any) -> Any:
    """Return the value of a stored result if this runner still has it, or else None."""
    array, span, arrays = payload
    if span is not None:
        return None
    if (spare := handover.take(array.token)) is not None:
        return payloads.loads(spare[0], list(map(lazy, arrays)), is_own=True, apart=spare[1])
    return cache.find(array.token)


def _load(inputs: Sequence[Input]) -> list[Any]:
    values = [_at_hand(one.value) if _is_stored(one) else _unstored(one) for one in inputs]
    missing = [i for i, one in enumerate(inputs) if values[i] is None and _is_stored(one)]
    if missing:
        handover.drop()
        pickles = payloads.pickles_of(tickets.session(), [inputs[i].value for i in missing])
        for i in reversed(missing):
            (array, span, arrays), data = inputs[i].value, pickles.pop()
            values[i] = payloads.loads(data, list(map(lazy, arrays)), is_own=not data.readonly)
            if span is None and not arrays and cache.is_repeated(array.token):
                cache.add(array.token, values[i], len(data))
    return values


def load(inputs: Sequence[Input]) -> list[Any]:
    """Return the values. Those that are stored are fetched together."""
    with transferring():
        return _load(inputs)


def lost_among(inputs: Sequence[Input]) -> list[int]:
    """Return the tokens of lost values, so that the client can replace them all at once."""
    arrays = {
        array.token: array
        for one in inputs
        if one.form != PLAIN
        for array in payloads.arrays_of(one.value)
    }
    with contextlib.suppress(ConnectionError, TimeoutError):
        return [key for key, one in arrays.items() if payloads.is_lost(tickets.session(), one)]
    return []
