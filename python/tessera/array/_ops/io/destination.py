# SPDX-License-Identifier: Apache-2.0
"""Where the chunks of one array of `store` go, and the tasks that write them."""

from __future__ import annotations

import contextlib
import copy
import math
import os
import threading
from bisect import bisect_right
from collections.abc import Sequence
from functools import cached_property, partial
from itertools import accumulate, pairwise
from typing import TYPE_CHECKING, Any

import numpy as np

from tessera._graph.annotations import annotated_retries
from tessera._graph.collections import ARRAYS, Masked, has_grid
from tessera._graph.compute import compute
from tessera._graph.retries import count_for, retried
from tessera._graph.sources import unwrapped
from tessera._runtime.chunk_sizes import closed_form
from tessera._util import policy, versions
from tessera._util.gate import Gate
from tessera._util.locations import is_zarr_array
from tessera._util.thresholds import threshold
from tessera.array._base.calls import make
from tessera.array._base.chunk_types import ChunkType
from tessera.array._base.mask_flags import DERIVED, with_invalid_as_nan
from tessera.array._base.stored_chunks import refresh_chunks
from tessera.array._base.stored_grids import units_of
from tessera.array._functions.apply import Task, chunk_index
from tessera.array._functions.marshal import apply, type_of
from tessera.array._functions.origins import is_recorded, replayable
from tessera.array._ops.io.fences import Fence
from tessera.array._ops.io.narrowing import check_assignment
from tessera.array._ops.io.region import Region

if TYPE_CHECKING:
    from tessera.array._classes.array import Array
    from tessera.array._ops.io.markers import Marker

FETCH_BYTES = threshold(2**28)  # of chunks that come from a cluster at once
FETCH_CHUNKS = threshold(256)

Unit = int | list[int]  # along one axis: the size of all units, or their boundaries from 0 on

# zarr-python rewrites a whole chunk to change a part of it, so such writes must take turns.
_partial_chunks = threading.RLock()


def _parts(source: Any, target: Any) -> list[Array]:
    """Return the arrays that are written: the elements, and the mask if the target takes one."""
    if not isinstance(source, Masked):
        return [source]
    # An object that is no array, such as a proxy for a file, decides itself what a mask means.
    is_writer = not source._was_clear and not hasattr(type(target), "__getitem__")
    if hasattr(target, "mask") or is_writer:
        return [source.data, source.mask]
    return [_plain(source, target)]


def _plain(masked: Any, target: Any) -> Any:
    """Return the elements for a target without a mask. The compute fails if one is missing."""
    if masked._was_clear >= DERIVED:
        return with_invalid_as_nan(masked)
    # NumPy's assignment takes the elements under the mask.
    if masked._hides_nothing or (policy.drops_masks and isinstance(target, np.ndarray)):
        return masked.data
    message = "store: the target cannot hold masked elements; store x.filled(value) instead"
    return make.require(masked.data, ~masked.mask, message)


def _unit_at(unit: Unit, index: int) -> range:
    """Return the indices that share a unit with `index`."""
    if isinstance(unit, int):
        return range(index - index % unit, index - index % unit + unit)
    after = bisect_right(unit, index, hi=len(unit) - 1)
    return range(unit[after - 1], unit[after])


def _aligned_sizes(sizes: tuple[int, ...], unit: Unit, start: int, step: int) -> tuple[int, ...]:
    """Move each boundary between chunks back to the first element of its unit in the target."""

    def excess(boundary: int) -> int:
        index = start + boundary * step
        return (index - _unit_at(unit, index).start) // step

    form = closed_form(sizes)
    if form and isinstance(unit, int) and not excess(form.first) and form.step * step % unit == 0:
        return sizes
    ends = list(accumulate(sizes))
    moved = {at - excess(at) for at in ends if at < ends[-1]}
    edges = [0, *sorted(at for at in moved if at > 0), ends[-1]]
    return tuple(stop - first for first, stop in pairwise(edges))


class Destination:
    """An array with its place in a target. Making one validates the target and the region.

    A *unit* is what a Zarr target stores as one object: a shard, or else a chunk.
    """

    marker: Marker | None = None  # that a worker must find before it writes through Python

    fence: Fence | None = None  # while workers write through Python

    gate: Gate | None = None  # while tasks assign the chunks

    def __init__(self, source: Any, target: Any, region: Any, lock: Any, given_lock: Any) -> None:
        if not hasattr(target, "__setitem__") or isinstance(target, ARRAYS):
            raise TypeError(f"store: a {type(target).__name__} cannot be a target")
        if isinstance(target, np.ndarray) and not target.flags.writeable:
            raise ValueError("store: the target is read-only")
        versions.require_library_of(target)
        self.parts, self.target = _parts(source, target), target
        self.lock, self.given_lock = (
            lock,
            given_lock,
        )  # the latter is None unless the caller has one
        self.x, self.chunks = self.parts[0], self.parts[0].chunks
        self.region = Region(region, self.x.shape, target)
        if self._ends_inside_last_unit():
            from tessera.array._ops.io.zarr_region import with_stored_shape

            self.target = with_stored_shape(target)
        self.turn: Any = _partial_chunks if self._splits_units() else contextlib.nullcontext()
        self.storing: Any = None  # the write of the library, from its beginning to its end
        self.writer: Any = None  # the array whose computation writes the chunks

    @property
    def is_locked(self) -> bool:
        return not isinstance(self.lock, contextlib.nullcontext)

    @cached_property
    def spans(self) -> list[list[tuple[int, int]]]:
        """The start and stop of each chunk along each axis."""
        return [list(pairwise([0, *accumulate(sizes)])) for sizes in self.chunks]

    def part(self, number: int) -> tuple[slice, ...]:
        """Where a chunk is in the array."""
        index = chunk_index(number, [len(spans) for spans in self.spans])
        return tuple(slice(*spans[i]) for spans, i in zip(self.spans, index, strict=True))

    @property
    def _units(self) -> list[Unit]:
        grid = units_of(self.target) if is_zarr_array(unwrapped(self.target)) else None
        return [[0, *accumulate(one)] if isinstance(one, tuple) else int(one) for one in grid or ()]

    def _ends_inside_last_unit(self) -> bool:
        """Whether the target ends within a unit, whose other elements a later append may have."""
        pairs = zip(self._units, getattr(self.target, "shape", ()), strict=False)
        return any(size > 0 and _unit_at(unit, size - 1).stop > size for unit, size in pairs)

    def _whole_units(self) -> tuple[slice, ...] | None:
        """Return the part of the array that covers whole units, or None if there is none."""
        box, lengths = [], iter(self.x.shape)
        for axis, unit in enumerate(self._units):
            size, (start, step) = self.target.shape[axis], self.region.spans.get(axis, (0, 0))
            is_thick = min(unit, size) > 1 if isinstance(unit, int) else len(unit) <= size
            if step != 1 and is_thick:
                return None
            if step:
                length = next(lengths)
                end = start + length
                first = _unit_at(unit, start - 1).stop - start if start else 0
                stop = length if end == size else _unit_at(unit, end).start - start
                box.append(slice(first, stop) if step == 1 else slice(0, length))
        return tuple(box) if all(one.start < one.stop for one in box) else None

    @property
    def has_partial_units(self) -> bool:
        """Whether the region as a whole covers only a part of some unit."""
        whole = tuple(slice(0, size) for size in self.x.shape)
        return bool(self._units) and self.x.size > 0 and self._whole_units() != whole

    def _aligned_chunks(self) -> tuple[tuple[int, ...], ...]:
        """Return chunk sizes with which no two chunks of the array share a unit."""
        if not (units := self._units) or self.x.size == 0:
            return tuple(self.chunks)
        axes = zip(self.region.spans.items(), self.chunks, strict=True)
        return tuple(_aligned_sizes(sizes, units[axis], *span) for (axis, span), sizes in axes)

    def _splits_units(self) -> bool:
        return self.has_partial_units or self._aligned_chunks() != tuple(self.chunks)

    def _for(self, source: Any, box: Sequence[slice]) -> Destination:
        return Destination(source, self.target, self.region.key(box), self.lock, self.given_lock)

    def aligned(self) -> Destination:
        """Return the same write in chunks that share no unit."""
        if (chunks := self._aligned_chunks()) == tuple(self.chunks):
            return self
        return self._for(self.parts[0].rechunk(chunks), [slice(0, size) for size in self.x.shape])

    def divided(self) -> tuple[Destination | None, list[Destination]]:
        """Return the write of the whole units, and the writes of the edges around them."""
        if not self.has_partial_units:
            return self, []
        # Each part of a grid would be computed on its own, which would repeat the tasks they share.
        if (inner := self._whole_units()) is None or has_grid(self.x):
            return None, [self]
        whole, boxes = [slice(0, size) for size in self.x.shape], [inner]
        for axis, (kept, size) in enumerate(zip(inner, self.x.shape, strict=True)):
            edges = [x for x in (slice(0, kept.start), slice(kept.stop, size)) if x.start < x.stop]
            boxes += [(*inner[:axis], edge, *whole[axis + 1 :]) for edge in edges]
        first, *rest = (self._for(self.x[box], box) for box in boxes)
        return first, rest

    def write(self, task: Task) -> list[bool]:
        if self.marker is not None:
            self.marker.check()
        block = task.blocks[0] if len(task.blocks) == 1 else np.ma.masked_array(*task.blocks)
        if all(np.shape(block)):
            key = self.region.key(self.part(task.number))
            with self.lock, self.turn, self.gate or contextlib.nullcontext():
                check_assignment(self.target, block)
                refresh_chunks(self.target, key)
                target = self.target if self.fence is None else self.fence.around(self.target)
                target[key] = block
        return [True]

    def write_here(self, number: int, blocks: list[Any]) -> None:
        """Write a chunk from this thread, with the retries that a task would have."""
        retries = count_for(
            annotated_retries(), [("store", *chunk_index(number, self.x.numblocks))]
        )
        retried(retries, partial(self.write, Task(number, (), blocks)))

    def read(self, task: Task) -> list[Any]:
        key = self.region.key(self.part(task.number))
        refresh_chunks(self.target, key)
        with self.lock:
            block = self.target[key]
        return [np.ma.getdata(block), np.ma.getmaskarray(block)] if self.parts[1:] else [block]

    def for_tasks(self) -> Destination:
        """Return a copy without the arrays, which the tasks that write do not need."""
        made = copy.copy(self)
        del made.parts, made.x
        return made

    def _like_source(self, kernel: Any, inputs: Sequence[Array]) -> Any:
        made = apply(kernel, inputs, [(type_of(x), x.chunks) for x in self.parts])
        return made[0] if len(made) == 1 else made[0]._with_mask(made[1])

    def passed(self, obstacle: str | None) -> Any:
        """Return the array, whose tasks write it too. Workers refuse that if there is an obstacle."""
        kernel = partial(_write_and_pass, self.for_tasks(), os.urandom(16), _process(), obstacle)
        made = self._like_source(kernel, self.parts)
        if not is_recorded(self.x):
            return made
        whole = [slice(0, size) for size in self.x.shape]
        return replayable(made, lambda x: self._for(x, whole).passed(obstacle), (self.x,))

    def targets(self, is_for_workers: bool) -> Any:
        """Return an array whose tasks write a chunk and give the target, which may record that."""
        own = self.aligned() if is_for_workers else self
        writer = own.for_tasks()
        if is_for_workers:
            writer.turn = contextlib.nullcontext()
        kernel = partial(_write_and_give_target, writer, os.urandom(16), os.getpid())
        # Without workers, only this process has the target and its locks.
        vars(kernel)["_needs_this_process"] = not is_for_workers
        return apply(kernel, own.parts, [(ChunkType(np.dtype(object), None), own.chunks)])[0]

    def stored(self) -> Any:
        """The array as the target has it."""
        return self._like_source(self.read, [])

    @property
    def shares_units(self) -> bool:
        """Whether a chunk covers only a part of some unit, so that writes must take turns."""
        return self.turn is _partial_chunks

    def begin_in_python(self, marker: Marker | None = None) -> None:
        """Let tasks assign the chunks to the target. With a marker, they run on workers."""
        self.fence = None if marker is None else Fence.of(self.target)
        self.gate = Gate()
        writer = self.for_tasks()
        writer.marker = marker
        counts = tuple((1,) * count for count in self.x.numblocks)
        self.writer = apply(writer.write, self.parts, [(bool, counts)])[0]

    def close(self) -> None:
        """End the write. After a failure, this waits for the assignments that have begun."""
        if self.gate is not None:
            self.gate.close()
        if self.fence is not None:
            self.fence.close()
        if self.writer is not None:  # other hosts may have written the chunks
            refresh_chunks(self.target, self.region.key([slice(0, size) for size in self.x.shape]))
        self.storing = self.writer = self.gate = self.fence = None

    def fetch(self) -> None:
        """Write persisted chunks from this thread, a batch at a time."""
        chunk_bytes = max(1, self.x.itemsize * math.prod(self.x.chunksize))
        count = min(FETCH_CHUNKS, max(1, FETCH_BYTES // chunk_bytes))
        for first in range(0, self.x.npartitions, count):
            numbers = range(first, min(first + count, self.x.npartitions))
            chunks = compute(*([x[self.part(n)] for x in self.parts] for n in numbers))
            for number, blocks in zip(numbers, chunks, strict=True):
                self.write_here(number, blocks)


def _process() -> tuple[str, int]:
    return os.uname().nodename, os.getpid()


def _write_and_pass(
    writer: Destination, nonce: bytes, process: tuple[str, int], obstacle: str | None, task: Task
) -> list[Any]:
    """`nonce` keeps writes to targets with equal contents from counting as one task."""
    if _process() != process and (obstacle or isinstance(writer.target, np.ndarray)):
        raise TypeError(
            "store: with return_stored=True and compute=False, a worker would write to a copy of "
            f"the target ({obstacle or 'it is a NumPy array'}); pass compute=True"
        )
    writer.write(task)
    return task.blocks


def _write_and_give_target(writer: Destination, nonce: bytes, pid: int, task: Task) -> list[Any]:
    if isinstance(writer.target, np.ndarray) and os.getpid() != pid:
        raise TypeError(
            "store: with load_stored=False, a worker would write to a copy of the NumPy array"
        )
    writer.write(task)
    return [writer.target]
