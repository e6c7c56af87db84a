# SPDX-License-Identifier: Apache-2.0
"""Recognizes the values of writes that the program has prepared with `compute=False`.

Such a value says nothing about the write, and differs between releases of Dask. The target of the
write is compared instead.
"""

from __future__ import annotations

import inspect
from typing import Any

from tessera._util.nested import leaves
from tessera._verify import targets
from tessera._verify.calls import Call

# The attributes that identify a future or a delayed value, a data frame, and an array.
IDENTIFIERS = ("key", "_name", "name")


def _identity(value: Any) -> str | None:
    from tessera._verify.values import is_lazy

    if not is_lazy(value):
        return None
    # A delayed value would make up an attribute that it does not have.
    names = (x for x in IDENTIFIERS if inspect.getattr_static(value, x, None) is not None)
    return next((str(found) for name in names if (found := getattr(value, name))), None)


class DeferredWrites:
    """The collections and futures that stand for writes."""

    def __init__(self) -> None:
        self._identities: set[str] = set()

    def add(self, value: Any) -> None:
        """Note what a deferred write has returned."""
        self._identities.update(filter(None, map(_identity, leaves(value, object))))

    def follow(self, call: Call, value: Any) -> Any:
        """Note which futures and persisted collections in the value of a call stand for writes.

        Return the value with an empty tuple in the place of each write.
        """
        return self._without_writes(targets.computed_by(call), value) if self._identities else value

    def _without_writes(self, computed: Any, value: Any) -> Any:
        if _identity(computed) in self._identities:
            self.add(value)
            return ()
        if isinstance(computed, dict) and isinstance(value, dict):
            return {key: self._without_writes(computed.get(key), x) for key, x in value.items()}
        are_sequences = isinstance(computed, (list, tuple)) and isinstance(value, (list, tuple))
        if are_sequences and len(computed) == len(value):
            return list(map(self._without_writes, computed, value))
        return value
