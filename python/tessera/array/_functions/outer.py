# SPDX-License-Identifier: Apache-2.0
"""Persisted arrays that a function on chunks uses although they were made outside it.

The function computes in a session of its own (python/core/py_nested.c). There, a source that reads
the persisted chunks stands in for the array, so nothing is computed again.
"""

import bisect
import itertools
import threading
import time
import weakref
from collections.abc import Iterator, Sequence
from functools import partial
from typing import Any

import numpy as np

from tessera import _core
from tessera._runtime import sessions
from tessera._serialize.identity import serial_of
from tessera.array._functions.sliced import read_lazily

FETCHED_BYTES_MAX = 2**28  # of an array that is persisted on a cluster
DISK_TURN_SECONDS, DISK_WAIT_SECONDS = 0.001, 120


def _pieces(borders: Sequence[int], wanted: range) -> Iterator[tuple[int, int, slice, slice]]:
    """Yield the index and the size of each chunk of an axis, its part, and where that part goes."""
    done = 0
    while done < len(wanted):
        index = bisect.bisect_right(borders, wanted[done]) - 1
        start, stop = borders[index : index + 2]
        part = range(wanted[done] - start, min(wanted.stop, stop) - start, wanted.step)
        place = slice(done, done := done + len(part))
        yield index, stop - start, slice(part.start, part.stop, part.step), place


def _copy(out: Any, shape: tuple[int, ...], part: tuple[slice, ...], data: memoryview) -> None:
    out[...] = np.ndarray(shape, out.dtype, data)[part]


class _Persisted:
    """A persisted array that any thread can slice. Chunks on a cluster are fetched at once."""

    def __init__(self, x: Any, is_local: bool) -> None:
        self.shape, self.dtype, self.sizes = x.shape, x.dtype, x.chunks
        self._array, self._values = x, None
        self._borders = [(0, *itertools.accumulate(sizes)) for sizes in self.sizes]
        if is_local:
            return
        if x.nbytes > FETCHED_BYTES_MAX:
            raise ValueError(
                f"a function on chunks uses an array with {x.nbytes} bytes that are persisted on a "
                f"cluster, but it can fetch at most {FETCHED_BYTES_MAX}; pass the array as an "
                "argument, or store it"
            )
        self._values = np.empty(x.shape, x.dtype)
        _core.fetch_persisted(x, self._values)

    def __dask_tokenize__(self) -> Any:
        return serial_of(self)

    def __reduce__(self) -> tuple[Any, ...]:
        return np.asarray, (self[(slice(None),) * len(self.shape)],)

    def __getitem__(self, key: tuple[slice, ...]) -> Any:
        if self._values is not None:
            return self._values[key]
        wanted = [range(size)[part] for size, part in zip(self.shape, key, strict=True)]
        out = np.empty(tuple(map(len, wanted)), self.dtype)
        for axes in itertools.product(*map(_pieces, self._borders, wanted)):
            index, shape, part, place = zip(*axes, strict=True) if axes else [()] * 4
            self._read(index, partial(_copy, out[(*place, ...)], shape, part))
        return out

    def _read(self, index: Sequence[int], take: Any) -> None:
        number = 0
        for one, sizes in zip(index, self.sizes, strict=True):
            number = number * len(sizes) + one
        end = time.monotonic() + DISK_WAIT_SECONDS
        while not _core.read_chunk(self._array, number, take):
            if time.monotonic() > end:
                raise MemoryError(
                    "a function on chunks uses a persisted array that was spilled to disk, and "
                    "there is no memory to read it back; pass the array as an argument"
                )
            time.sleep(DISK_TURN_SECONDS)


# An entry holds the array whose key it has, so that key cannot be reused while the entry exists.
_sources: weakref.WeakValueDictionary[Any, _Persisted] = weakref.WeakValueDictionary()
_lock = threading.Lock()


def stand_in(x: Any, outer: _core.Session, inner: _core.Session) -> Any:
    """Return an array of `inner` that reads `x`, which is persisted in `outer`."""
    with _lock:
        source = _sources.get(key := (outer, x._node))
        if source is None:
            source = _sources[key] = _Persisted(x, sessions.is_local(outer))
    with sessions.using(inner):
        return read_lazily(source, source.sizes, meta=np.ndarray)
