# SPDX-License-Identifier: Apache-2.0
"""Arrays whose tasks slice an object, such as a dataset of h5py or a variable of a file.

Such an array has its source as its origin. A slice that needs only a small part of the chunks that
it touches becomes an array of its own, whose tasks read just that part.
"""

from __future__ import annotations

import contextlib
import math
from bisect import bisect_right
from functools import partial
from itertools import accumulate, pairwise
from typing import TYPE_CHECKING, Any

import numpy as np

from tessera import _core
from tessera.array._base.adapt import refusal
from tessera.array._base.calls import make
from tessera.array._base.chunks import Sizes, normalize_chunks
from tessera.array._base.encoded import can_be_stored, with_origin
from tessera.array._functions.apply import Task
from tessera.array._functions.marshal import MaskedType, apply, type_of
from tessera.utils import SerializableLock

if TYPE_CHECKING:
    from tessera.array._base.chunks import Chunks
    from tessera.array._classes.array import Array


def lock_of(lock: Any) -> Any:
    """Something for a with-statement: a new lock for True, none for False and None."""
    if lock is True:
        return SerializableLock()
    if lock is None or lock is False:
        return contextlib.nullcontext()
    return _Held(lock) if hasattr(lock, "acquire") else lock


class _Held:
    """A lock by its acquire() and release(), which is all that Dask asks of one."""

    def __init__(self, lock: Any) -> None:
        self._lock = lock

    def __enter__(self) -> None:
        self._lock.acquire()

    def __exit__(self, *unused: object) -> None:
        self._lock.release()


SHARE_MAX = 0.5  # of the elements of the touched chunks; a larger slice shares their reads
REMEMBERED_MAX = 64
UNMASKED_LIBRARIES = ("h5py", "pandas", "xarray", "zarr")  # whose slices need no probe


def _read(source: Any, getitem: Any, lock: Any, spans: Any, task: Task) -> list[Any]:
    taken = (span[part] for span, part in zip(spans, task.region, strict=True))
    key = tuple(
        slice(one.start, one[-1] + 1 if one else one.start, None if one.step == 1 else one.step)
        for one in taken
    )
    with lock:
        return [np.asanyarray(source[key] if getitem is None else getitem(source, key))]


class Source:
    """The origin of an array that reads the indices `spans` of an object, a range for each axis."""

    def __init__(self, reader: tuple[Any, Any, Any], kind: Any, spans: tuple[range, ...]) -> None:
        self.reader, self.kind, self.spans = reader, kind, spans
        self.parts: dict[tuple[range, ...], Any] = {}  # so that equal slices are read once

    def array(self, chunks: Sizes) -> Any:
        """Make the array."""
        kernel = partial(_read, *self.reader, self.spans)
        made = apply(kernel, [], [(self.kind, chunks)], is_sliceable=True)[0]
        if not isinstance(self.kind, MaskedType):
            return with_origin(made, self)
        made.data, made.mask = with_origin(made.data, self), with_origin(made.mask, _Mask(self))
        return made

    def part(self, taken: tuple[range, ...], chunks: Sizes) -> Any:
        """Return the array of some indices of this one."""
        if (made := self.parts.get(taken)) is None:
            if len(self.parts) >= REMEMBERED_MAX:
                self.parts.clear()
            pairs = zip(self.spans, taken, strict=True)
            spans = tuple(span[one.start : one.stop : one.step] for span, one in pairs)
            made = self.parts[taken] = Source(self.reader, self.kind, spans).array(chunks)
        return made

    def chosen(self, taken: tuple[range, ...], chunks: Sizes) -> Any:
        """Return what stands for some indices of the array that has this origin."""
        made = self.part(taken, chunks)
        return made.data if isinstance(self.kind, MaskedType) else made


class _Mask:
    """The origin of the mask of a source whose chunks are masked."""

    def __init__(self, source: Source) -> None:
        self.source = source

    def chosen(self, taken: tuple[range, ...], chunks: Sizes) -> Any:
        return self.source.part(taken, chunks).mask


def _counts(taken: range, sizes: tuple[int, ...]) -> list[tuple[int, int]]:
    """For each chunk that a rising range touches: how many it takes, and the size of the chunk."""
    ends = [0, *accumulate(sizes)]
    touched = ends[bisect_right(ends, taken[0]) - 1 : bisect_right(ends, taken[-1]) + 1]
    below = [len(range(taken.start, min(end, taken[-1] + 1), taken.step)) for end in touched]
    pairs = zip(pairwise(below), pairwise(touched), strict=True)
    return [(b - a, end - start) for (a, b), (start, end) in pairs if b > a]


def sliced(x: Array, key: tuple[Any, ...]) -> Array:
    """Return `x[key]` for a key of integers, slices and None."""
    plain = make.slice(x, key)  # which validates the key
    if not isinstance(x._origin, (Source, _Mask)) or plain.size in (0, x.size):
        return plain
    indices = [part for part in key if part is not None]
    indices += [slice(None)] * (x.ndim - len(indices))
    ranges = [
        range(size)[part] if isinstance(part, slice) else range(part % size, part % size + 1)
        for part, size in zip(indices, x.shape, strict=True)
    ]
    taken = tuple(one if one.step > 0 else one[::-1] for one in ranges)
    counts = list(map(_counts, taken, x.chunks))
    if plain.size > SHARE_MAX * math.prod(sum(size for _, size in axis) for axis in counts):
        return plain
    part = x._origin.chosen(taken, tuple(tuple(count for count, _ in axis) for axis in counts))
    steps = iter(1 if one.step > 0 else -1 for one in ranges)
    rest = [None if one is None else _rest(one, next(steps)) for one in key]
    is_whole = all(one == slice(None, None, 1) for one in rest)
    return _core.alias(part) if is_whole else make.slice(part, tuple(rest))


def _rest(part: Any, step: int) -> Any:
    """What remains to be done of one entry of a key when its indices have been read."""
    return slice(None, None, step) if isinstance(part, slice) else 0


def _type_of_chunks(source: Any, getitem: Any, lock: Any, meta: Any) -> Any:
    """Find out whether chunks are masked: from `meta`, or from an empty slice, as Dask does."""
    library = type(source).__module__.partition(".")[0]
    if meta is None and source.shape and getitem is None and library not in UNMASKED_LIBRARIES:
        with contextlib.suppress(Exception), lock:
            meta = source[(slice(0, 0),) * len(source.shape)]
            if isinstance(meta, np.ma.MaskedArray):
                return type_of(meta)  # netCDF4 scales integers to floats
    if meta is None and library == "netCDF4" and getattr(source, "mask", False):
        meta = np.ma.MaskedArray  # it has no axes, or masks only chunks with missing elements
    is_masked = meta is np.ma.MaskedArray or isinstance(meta, np.ma.MaskedArray)
    dtype = np.dtype(source.dtype).newbyteorder("=")
    return MaskedType(dtype) if is_masked else dtype


def read_lazily(
    source: Any, chunks: Chunks, lock: Any = False, getitem: Any = None, meta: Any = None
) -> Any:
    """Return an array whose tasks slice `source`. Automatic chunks are multiples of its own."""
    if not can_be_stored(source.dtype):
        raise refusal()
    own = getattr(source, "shards", None) or getattr(source, "chunks", None)
    previous = own if isinstance(own, tuple) else None
    sizes = normalize_chunks(chunks, source.shape, dtype=source.dtype, previous_chunks=previous)
    reader = source, getitem, lock_of(lock)
    spans = tuple(range(sum(axis)) for axis in sizes)
    return Source(reader, _type_of_chunks(*reader, meta), spans).array(sizes)
