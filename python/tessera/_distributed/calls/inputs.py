# SPDX-License-Identifier: Apache-2.0
"""How a call gets the results that it takes."""

import contextlib
from collections.abc import Iterator, Sequence
from typing import Any

from tessera._distributed.calls import exports, objects, payloads
from tessera._distributed.calls.cache import cache
from tessera._distributed.calls.objects import ABSENT
from tessera._runtime import tickets
from tessera._serialize.values import PersistedArray
from tessera._util.nested import mapped

# How the input of a call is given: as a value of the queue, a payload, or the payload of an array
# whose elements the call takes.
PLAIN, PAYLOAD, ELEMENTS = range(3)


class Input:
    """A result that has not been fetched yet."""

    __slots__ = ("export", "form", "value")

    def __init__(self, value: Any, form: int = PAYLOAD) -> None:
        self.value, self.form = value, form
        self.export: exports.Export | None = None  # of an object that another process has


@contextlib.contextmanager
def transferring() -> Iterator[None]:
    """If the last worker stops while a value is moved, the client submits the call again."""
    try:
        yield
    except (ConnectionError, TimeoutError) as error:
        raise payloads.Lost() from error


def lazy(leaf: Any) -> Any:
    return payloads.borrowed(tickets.session(), leaf) if type(leaf) is PersistedArray else leaf


def _unstored(one: Input) -> Any:
    if one.form == ELEMENTS:
        return payloads.elements(one.value, tickets.session())
    if one.form == PLAIN:
        return mapped(lazy, one.value)
    return payloads.unpack(one.value, tickets.session)


def _at_hand(one: Input) -> tuple[Any, Any]:
    """Return the value of an input if this process has it, or else the payload to load it from."""
    is_large = (
        one.form == PAYLOAD and type(one.value) is tuple and type(one.value[0]) is PersistedArray
    )
    if not is_large:
        return _unstored(one), None
    if payloads.is_object(one.value):
        return objects.find(one.value[0].token)
    if one.value[1] is not None:
        return ABSENT, one.value
    value = objects.find(one.value[0].token)[0]
    if value is ABSENT and (cached := cache.find(one.value[0].token)) is not None:
        value = cached
    return value, one.value


def _request(absent: Sequence[Input], *, is_patient: bool) -> None:
    if asked := [one for one in absent if one.export is None]:
        tokens = [one.value[0].token for one in asked]
        found = exports.request(tickets.session(), tokens, is_patient=is_patient)
        for one, token in zip(asked, tokens, strict=True):
            one.export = found[token]


def prepare(inputs: Sequence[Input]) -> bool:
    """Have the objects of other processes pickled. Returns False if one of them cannot be.

    Raises exports.Unanswered if that does not begin soon.
    """
    held = [one for one in inputs if one.form == PAYLOAD and payloads.is_object(one.value)]
    absent = [one for one in held if not objects.has(one.value[0].token)]
    with transferring():
        _request(absent, is_patient=False)
    return not any(one.export and type(one.export.payload) is list for one in absent)


def _fetch(wanted: Sequence[Any]) -> list[Any]:
    stored = [payload for payload in wanted if payloads.is_stored(payload)]
    pickles = payloads.pickles_of(tickets.session(), stored)[::-1] if stored else []
    values = []
    for payload in wanted:
        if payloads.is_stored(payload):
            (array, span, arrays), data = payload, pickles.pop()
            values.append(payloads.loads(data, list(map(lazy, arrays)), is_own=not data.readonly))
            if span is None and not arrays and cache.is_repeated(array.token):
                cache.add(array.token, values[-1], len(data))
        else:
            values.append(payloads.unpack(payload, tickets.session))
    return values


def _load(inputs: Sequence[Input], keeps_copies: bool) -> list[Any]:
    found = list(map(_at_hand, inputs))
    values = [value for value, _ in found]
    missing = {i: payload for i, (value, payload) in enumerate(found) if value is ABSENT}
    if not missing:
        return values
    foreign = {i: inputs[i] for i, payload in missing.items() if payload is None}
    _request(list(foreign.values()), is_patient=True)
    for i, one in foreign.items():
        assert one.export is not None
        missing[i] = payloads.checked(one.value, one.export)
    for i, value in zip(missing, _fetch(list(missing.values())), strict=True):
        values[i] = value
    for i, one in foreign.items():
        one.export = None
        if keeps_copies:
            objects.keep_copy(one.value[0].token, values[i])
    return values


def load(inputs: Sequence[Input], *, keeps_copies: bool = False) -> list[Any]:
    """Return the values. Those that are stored are fetched together."""
    with transferring():
        return _load(inputs, keeps_copies)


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
