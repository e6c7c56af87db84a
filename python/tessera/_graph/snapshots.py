# SPDX-License-Identifier: Apache-2.0
"""Snapshots of the plain arguments of a function that is called later.

A program may change a list or a NumPy array after it has passed it to a deferred call, and the call
must still see the old contents. But a function may also write to its argument, such as an output
buffer, and then it needs the object itself. So a function receives the original if that still
equals the snapshot, or if a deferred call has written to it before. Otherwise it receives a copy.

A large array is not copied. Only a sample of it is kept, and the call fails if that has changed. It also
fails if the array had another checksum at a later call, as a buffer has that a loop fills again.
"""

import contextlib
import operator
import threading
import weakref
from collections.abc import Iterator
from typing import Any

import numpy as np

from tessera import _core
from tessera._util.nested import MAPPINGS, SEQUENCES, parts_of, rebuilt

ARRAY_BYTES_MAX = 2**20  # larger NumPy arrays are passed by reference
SAMPLE_SIZE = 1024
EQUAL_CHECKSUMS_MAX = 3  # after these, an array is taken for a constant that many calls share


class _Sample:
    """Evenly spaced elements of a large array, and its last one."""

    def __init__(self, array: Any) -> None:
        self.elements = (
            array.flat[:: array.size // SAMPLE_SIZE | 1].tobytes(),
            array.flat[-1:].tobytes(),
        )


def _copied(value: Any) -> Any:
    kind = type(value)
    if kind is np.ndarray and value.nbytes <= ARRAY_BYTES_MAX:
        return value.copy("K")
    if kind not in SEQUENCES and kind not in MAPPINGS:
        return value
    old = parts_of(value) or []
    new = list(map(_copied, old))
    is_constant = kind in (tuple, frozenset) and all(map(operator.is_, old, new))
    return value if is_constant else rebuilt(value, new)


def _is_same(one: Any, other: Any) -> bool:
    if type(other) is _Sample:
        return _Sample(one).elements == other.elements
    kind = type(one)
    if one is other or kind is not type(other):
        return one is other
    if kind is np.ndarray:
        is_alike = one.nbytes <= ARRAY_BYTES_MAX and one.dtype == other.dtype
        return bool(is_alike and one.shape == other.shape and one.tobytes() == other.tobytes())
    if kind in (set, frozenset):
        return bool(one == other)
    if kind not in SEQUENCES and kind not in MAPPINGS:
        return False
    ours, theirs = parts_of(one) or [], parts_of(other) or []
    return len(ours) == len(theirs) and all(map(_is_same, ours, theirs))


class _Original:
    """The state that all snapshots of one object share."""

    def __init__(self, value: Any) -> None:
        self.value = value
        self.newest = self.lent_as = None  # snapshots: the last one, and the one it equalled
        self.borrowers = 0
        self.is_output = False
        self.checksum: int | None = None  # of a large array, at the last call
        self.equal_checksums = 0
        self.lock = threading.Lock()

    def note_call(self) -> None:
        """Take the checksum of a large array, unless it has proved to be constant."""
        array, flags = self.value, self.value.flags
        is_plain = (flags.c_contiguous or flags.f_contiguous) and not array.dtype.hasobject
        if is_plain and not self.is_output and self.equal_checksums < EQUAL_CHECKSUMS_MAX:
            old, self.checksum = self.checksum, _core.checksum(array.ravel("K").view(np.uint8))
            self.equal_checksums = self.equal_checksums + 1 if old == self.checksum else 0

    def lend(self, snapshot: Any, checksum: int | None) -> bool:
        with self.lock:
            self._note_writes()
            if not self.is_output and not (
                checksum == self.checksum and _is_same(self.value, snapshot)
            ):
                return False
            self.borrowers, self.lent_as = self.borrowers + 1, snapshot
            return True

    def take_back(self) -> None:
        with self.lock:
            self._note_writes()
            self.borrowers -= 1

    def _note_writes(self) -> None:
        if self.borrowers > 0 and not self.is_output:
            self.is_output = not _is_same(self.value, self.lent_as)


_originals: weakref.WeakValueDictionary[int, _Original] = weakref.WeakValueDictionary()


class Captured:
    """An argument as it was when the call was made. It is a leaf for traversals."""

    __slots__ = ("_checksum", "_original", "_sample", "snapshot")

    def __init__(self, value: Any, by_reference: bool = False) -> None:
        self.snapshot, self._original = value, None
        self._sample: _Sample | None = None
        self._checksum: int | None = None
        if by_reference:
            return
        if type(value) is np.ndarray and value.nbytes > ARRAY_BYTES_MAX:
            self._sample = _Sample(value)
            self._original = _originals.setdefault(id(value), _Original(value))
            self._original.note_call()
            self._checksum = self._original.checksum
            return
        known = _originals.get(id(value))
        with contextlib.suppress(RecursionError):  # a list that holds itself is not copied
            is_unchanged = known is not None and _is_same(value, known.newest)
            self.snapshot = known.newest if known and is_unchanged else _copied(value)
        if self.snapshot is not value:
            self._original = _originals.setdefault(id(value), _Original(value))
            self._original.newest = self.snapshot

    def __deepcopy__(self, memo: Any) -> Captured:
        return self

    def __reduce__(self) -> tuple[Any, ...]:
        return Captured, (self.for_workers(), self._original is None)

    def __dask_tokenize__(self) -> Any:
        return self.snapshot

    @property
    def original(self) -> Any:
        """The object that was passed."""
        return self.snapshot if self._original is None else self._original.value

    def for_workers(self) -> Any:
        """Return the snapshot. That of a large array must still have the values of the call."""
        if self._sample is None:
            return self.snapshot
        with self.lent() as array:
            return array

    @contextlib.contextmanager
    def lent(self) -> Iterator[Any]:
        """Provide the object that the function receives, for the duration of its call."""
        original = self._original
        if original is None:
            yield self.snapshot
        elif original.lend(self._sample or self.snapshot, self._checksum):
            try:
                yield original.value
            finally:
                original.take_back()
        elif self._sample is not None:
            raise RuntimeError(
                f"an array of shape {self.snapshot.shape} was changed after it was passed to a "
                "function that runs later, and was too large to be copied; pass a copy of it"
            )
        else:
            yield (private := _copied(self.snapshot))
            if not _is_same(private, self.snapshot):
                raise RuntimeError(
                    f"a function wrote to a copy of its argument, a {type(private).__name__} that "
                    "was changed after the call was made, so the write is lost; pass a copy, or pass "
                    "the object itself with delayed(argument, traverse=False)"
                )
