# SPDX-License-Identifier: Apache-2.0
"""The rules of indexing."""

import math
from collections.abc import Sequence
from typing import Any

import numpy as np

from tessera import _core
from tessera._graph.layout.parts import this_thread
from tessera._runtime.chunk_sizes import largest, total
from tessera._util import policy
from tessera.array._base.auto_chunks import Axis, regular, tolerance
from tessera.array._chunking.axes import (
    chunks_of,
    replaced,
)
from tessera.array._chunking.calls import Call
from tessera.array._chunking.general import inherited, viewed
from tessera.array._chunking.reshapes import reshaped_chunks

MANY_CHUNKS, SMALL_CHUNK_BYTES = 1024, 2**16


def selected(sizes: Axis, count: int) -> Axis:
    """Return chunks of the average size for `count` rows. A small rest may join the last one."""
    average = total(sizes) / len(sizes)
    step, most = max(1, int(average)), int(average * tolerance())
    if step > most / tolerance():
        return regular(count, step)
    step *= max(1, most // step)
    found = regular(count, step)
    return (*found[:-2], sum(found[-2:])) if sum(found[-2:]) <= most else found


def listed(chunks: Sequence[Axis], index: Any, axis: int, made: Any) -> list[Axis]:
    """Return the chunks of `made`, which the list `index` has selected from an array with `chunks`.

    They have the average size of the old ones. If the list repeats rows so often that there would
    be many small chunks, they have the size of the engine's parts instead.
    """
    length, count = total(chunks[axis]), made.shape[axis]
    rows = np.asarray(index) if count == length else None
    if rows is not None and (rows.dtype == bool or np.array_equal(rows, np.arange(length))):
        return list(chunks)
    step = max(1, length // len(chunks[axis]))
    chunk_bytes = math.prod(map(largest, replaced(chunks, axis, (step,)))) * made.itemsize
    if count > max(2 * length, step * MANY_CHUNKS) and chunk_bytes < SMALL_CHUNK_BYTES:
        return replaced(chunks, axis, regular(count, largest(made.chunks[axis])))
    return replaced(chunks, axis, selected(chunks[axis], count))


def _is_basic(entry: Any) -> bool:
    return entry is None or entry is ... or isinstance(entry, slice) or not chunks_of(entry)


def _entries(key: Any) -> tuple[Any, ...]:
    return key if isinstance(key, tuple) else (key,)


def _sliced(x: Any, key: tuple[Any, ...]) -> tuple[Sequence[Axis], list[int]]:
    """Apply the slices and integers of a key. Also returns the axes that its arrays then index."""
    skipped = x.ndim - sum(entry is not None and entry is not ... for entry in key)
    basic: list[Any] = []
    axes = []
    for entry in key:
        if entry is ...:
            basic += [slice(None)] * skipped
        elif entry is None or isinstance(entry, slice):
            basic.append(entry)
        elif _is_basic(entry):
            basic.append(0)
        else:
            axes.append(len(basic) - basic.count(0))
            basic.append(slice(None))
    return x[tuple(basic)].chunks, axes


def _is_unusual(entry: Any) -> bool:
    """Whether an entry names fields, or is a mask that does not take exactly one axis."""
    first = entry
    while isinstance(first, (list, tuple)) and first:
        first = first[0]
    is_mask = isinstance(first, bool) or getattr(first, "dtype", None) == np.dtype(bool)
    return isinstance(first, str) or (is_mask and len(chunks_of(entry)) != 1)


def _along(chunks: Sequence[Axis], index: Any, axis: int, made: Any) -> Sequence[Axis]:
    if isinstance(index, _core.Array) and index.dtype_name != "bool":
        return replaced(chunks, axis, index.chunks[0])
    return listed(chunks, index, axis, made)


def _of_points(chunks: Sequence[Axis], axes: list[int], place: int, made: Any) -> Sequence[Axis]:
    """A chunk has as many points as a chunk of the indexed axes has elements."""
    others = [sizes for axis, sizes in enumerate(chunks) if axis not in axes]
    shape = made.shape[place : place + made.ndim - len(others)]
    line = regular(math.prod(shape), math.prod(largest(chunks[axis]) for axis in axes))
    return [*others[:place], *reshaped_chunks([line], shape), *others[place:]]


def in_local_parts(x: Any, key: Any, made: Any) -> Any:
    """Give `made`, which is `x[key]`, parts like those of `x` if a list has moved large runs of rows.

    The engine takes such runs without a shuffle, but then divides the other axes. That rechunk is
    a shuffle, and the next operation would run it. It is undone where programs do not see parts.
    """
    if not this_thread.builds_parts:
        return made
    key = _entries(key)
    lists = [entry for entry in key if not _is_basic(entry)]
    if (
        len(lists) != 1
        or not isinstance(lists[0], (list, np.ndarray))
        or any(map(_is_unusual, key))
    ):
        return made
    index = np.asarray(lists[0])
    if index.ndim != 1 or index.dtype.kind not in "iu" or not made.size:
        return made
    chunks, (axis,) = _sliced(x, key)
    parts = replaced(chunks, axis, regular(index.size, largest(chunks[axis])))
    beside = math.prod(map(len, chunks)) // len(chunks[axis])
    if tuple(map(total, parts)) != made.shape or made.npartitions <= beside * made.numblocks[axis]:
        return made
    ends = np.cumsum(chunks[axis])
    runs: Any = 1 + np.count_nonzero(np.diff(np.searchsorted(ends, index % ends[-1], "right")))
    is_local = max(runs, len(parts[axis])) <= max(
        len(ends), made.nbytes // beside // SMALL_CHUNK_BYTES
    )
    return made.rechunk(tuple(parts)) if is_local else made


def indexed(call: Call, made: Any) -> Sequence[Axis] | None:
    """`x[key]`."""
    key = _entries(call[1])
    if all(entry is None or type(entry) in (int, slice, type(...)) for entry in key):
        return viewed(call, made)
    if any(map(_is_unusual, key)):
        return inherited(call, made)
    chunks, axes = _sliced(call[0], key)
    lists = [entry for entry in key if not _is_basic(entry)]
    if not lists:
        return chunks
    places = [i for i, x in enumerate(key) if not (x is None or x is ... or isinstance(x, slice))]
    are_adjacent = places[-1] - places[0] < len(places)
    if len(lists) == 1 and made.ndim == len(chunks) and (are_adjacent or policy.indexes_like_dask):
        return _along(chunks, lists[0], axes[0], made)
    if len(lists) == 1 and isinstance(lists[0], _core.Array) and len(chunks) == 1:
        return lists[0].chunks
    return _of_points(chunks, axes, axes[0] if are_adjacent else 0, made)


def points(call: Call, made: Any) -> Sequence[Axis] | None:
    """`x.vindex[key]`."""
    if any(map(_is_unusual, key := _entries(call[1]))):
        return inherited(call, made)
    chunks, axes = _sliced(call[0], key)
    return _of_points(chunks, axes, 0, made) if axes else chunks


def taken(call: Call, made: Any) -> Sequence[Axis] | None:
    """`take`."""
    chunks: Sequence[Axis] = chunks_of(call[0])
    index, axis = call[1], call["axis"]
    if isinstance(index, slice):
        return viewed(call, made)
    if axis is None or not chunks:
        chunks, axis = reshaped_chunks(chunks, (math.prod(map(total, chunks)),)), 0
    axis %= len(chunks)
    if made.ndim == len(chunks):
        return _along(chunks, index, axis, made)
    return [*chunks[:axis], *chunks_of(index), *chunks[axis + 1 :]]
