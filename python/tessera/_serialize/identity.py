# SPDX-License-Identifier: Apache-2.0
"""The identity of tasks. Tasks with equal keys run once in a compute, and share their result.

A key outlives the objects that it was made from: persisted arrays, pickles and futures keep it. So
it never contains an address. It is made of two kinds of parts only:

- a token of the content, which `tokens.key_of` computes;
- a number that no process uses again, which the functions of this module hand out.

`id` is safe elsewhere only in a table that holds the object, or that a weak reference clears.
"""

import os
import weakref
from collections import deque
from collections.abc import Callable, Hashable
from typing import Any

_process = [os.urandom(8).hex()]
os.register_at_fork(after_in_child=lambda: _process.insert(0, os.urandom(8).hex()))


# The latest seeds that generators of random numbers have taken from the operating system.
drawn_seeds = deque[int](maxlen=4096)


def unique_key() -> str:
    """Return a key that has never been used, here or in another process."""
    return os.urandom(12).hex()


def digest(data: bytes) -> str:
    """Return a hash of 32 hexadecimal digits."""
    import hashlib

    return hashlib.sha1(data, usedforsecurity=False).hexdigest()[:32]


def combined_key(*keys: Hashable) -> str:
    """Return a short key for a sequence of keys."""
    return digest(repr(keys).encode())


def expression_key(x: Any) -> str:
    """Return a key that the handles of one expression share. Unlike a token, it is free."""
    return f"{_process[0]}{x._node}"


class Remembered:
    """A value for each object, which is found by identity and dropped with the object."""

    def __init__(self, make: Callable[[Any], Any]) -> None:
        self._make = make
        self._known: dict[int, tuple[Any, Any]] = {}

    def __contains__(self, value: Any) -> bool:
        return id(value) in self._known

    def __call__(self, value: Any) -> Any:
        key, known = id(value), self._known
        if key not in known:
            made = self._make(value)
            try:
                holder = weakref.ref(value, lambda _: known.pop(key, None))
            except TypeError:  # it is kept, so that no other object gets its address
                holder = value
            known.setdefault(key, (holder, made))
        return known[key][1]


serial_of = Remembered(lambda _: unique_key())


class Claim:
    """Holds an object that has no weak references, and gives it a key while the claim exists."""

    __slots__ = ("__weakref__", "key", "value")

    def __init__(self, value: Any) -> None:
        self.value, self.key = value, unique_key()

    def __reduce__(self) -> tuple[Any, ...]:
        return Claim, (None,)  # a copy of the object is another object


_claims = weakref.WeakValueDictionary[int, Claim]()


def claim_of(value: Any) -> Claim:
    """Return the existing claim on an object, or a new one."""
    return _claims.setdefault(id(value), Claim(value))
