# SPDX-License-Identifier: Apache-2.0
"""Recognizes the values of writes that the program has prepared with `compute=False`.

Such a value says nothing about the write, and differs between releases of Dask. The target of the
write is compared instead.
"""

import inspect
from collections.abc import Callable
from typing import Any

from tessera._util.nested import leaves
from tessera._verify import targets
from tessera._verify.calls import Call
from tessera._verify.outputs import Write

# The attributes that identify a future or a delayed value, a data frame, and an array.
IDENTIFIERS = ("key", "_name", "name")


def _identity(value: Any) -> str | None:
    from tessera._verify.values import is_lazy

    if not is_lazy(value):
        return None
    # A delayed value would make up an attribute that it does not have.
    names = (x for x in IDENTIFIERS if inspect.getattr_static(value, x, None) is not None)
    return next((str(found) for name in names if (found := getattr(value, name))), None)


def _identities_in(value: Any) -> set[str]:
    return set(filter(None, map(_identity, leaves(value, object))))


class DeferredWrites:
    """The collections and futures that stand for writes.

    The writes of each call are passed to `on_done` when the program has waited for them,
    unless they cannot be told from others.
    """

    def __init__(self, on_done: Callable[[list[Write]], None]) -> None:
        self._on_done = on_done
        self._writes: dict[str, list[Write]] = {}  # by identity
        self._awaited: dict[int, set[str]] = {}  # by the id of a call's writes
        self._ambiguous: set[str] = set()  # Dask names a write by the contents of its target

    def add(self, value: Any, writes: list[Write]) -> None:
        """Note what a deferred write has returned."""
        identities = _identities_in(value)
        self._ambiguous.update(x for x in identities if self._writes.get(x))
        if not self._ambiguous.isdisjoint(identities):
            writes = []
        self._writes.update(dict.fromkeys(identities, writes))
        self._awaited[id(writes)] = identities
        if type(value).__name__ == "DeferredStores":  # which the program may also unpack
            self.add(list(value), list(writes))

    def follow(self, call: Call, value: Any) -> Any:
        """Note which futures and persisted collections in the value of a call stand for writes.

        Return the value with an empty tuple in the place of each write.
        """
        return self._without_writes(targets.computed_by(call), value) if self._writes else value

    def _note_value(self, identity: str, value: Any) -> None:
        """Replace a collection or future by those that its value consists of, if there are any."""
        writes = self._writes[identity]
        successors = _identities_in(value)
        self._writes.update(dict.fromkeys(successors, writes))
        awaited = self._awaited[id(writes)]
        awaited.discard(identity)
        awaited.update(successors)
        if not awaited:
            self._on_done(writes)
            writes.clear()

    def _without_writes(self, computed: Any, value: Any) -> Any:
        if (identity := _identity(computed)) and identity in self._writes:
            self._note_value(identity, value)
            return ()
        if isinstance(computed, dict) and isinstance(value, dict):
            return {key: self._without_writes(computed.get(key), x) for key, x in value.items()}
        are_sequences = isinstance(computed, (list, tuple)) and isinstance(value, (list, tuple))
        if are_sequences and len(computed) == len(value):
            return list(map(self._without_writes, computed, value))
        return value
