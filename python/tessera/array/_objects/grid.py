# SPDX-License-Identifier: Apache-2.0
"""The blocks of an array of Python objects, which are delayed calls.

The engine needs the size of each chunk beforehand, so it cannot hold objects. A grid makes the call
for a block when that is first needed. The result of the call is a NumPy array. An array of the
engine becomes a grid by slicing, and a grid of a fixed-size dtype goes back by `from_delayed`.
"""

from __future__ import annotations

import functools
import sys
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from itertools import accumulate
from typing import Any

import numpy as np

from tessera import _core
from tessera._graph.collections import Masked, Objects
from tessera._graph.delayed import Delayed
from tessera._graph.early import Early
from tessera._graph.snapshots import Captured
from tessera._graph.task_graph import TaskGraph
from tessera._serialize.tokens import tokenize
from tessera.array._base.chunks import Sizes, normalize_chunks
from tessera.array._base.encoded import has_fixed_size
from tessera.array._functions.from_tasks import from_tasks
from tessera.array._functions.sliced import lock_of
from tessera.array._ops.convert import is_sliced_lazily

DEPTH_MAX = 24  # of grids that wait for each other, which takes recursion
ARRAYS_MAX = 32  # that a block may bring to a task of the engine
REPEATED_CALLS_MAX = 32  # that a block may bring to each of many tasks

ChunkIndex = tuple[int, ...]


class Grid:
    """An immutable array of blocks.

    `build(place)` returns a function and its arguments, or the block of another grid. The function
    is a `partial`, since a cluster leaves the plain functions of this package in the client.

    `has_dates` is true if the elements are known to be dates of cftime. It is false if they come
    only from a caller's own source, which must not be read before a compute, and otherwise None.
    """

    def __init__(
        self,
        chunks: Sizes,
        dtype: Any,
        build: Callable[[ChunkIndex], Any],
        reads: Sequence[Grid] = (),
    ) -> None:
        self.chunks, self.dtype, self._build = chunks, dtype, build
        self.shape, self.numblocks = tuple(map(sum, chunks)), tuple(map(len, chunks))
        self.depth: int = 1 + max((one.depth for one in reads), default=0)
        self._blocks: dict[ChunkIndex, Delayed] = {}
        is_foreign = reads and all(one.has_dates is False for one in reads)
        self.has_dates: bool | None = False if is_foreign else None
        if self.depth > DEPTH_MAX:
            built = dict(zip(self.places(), self.blocks(), strict=True))
            self._build, self.depth = built.__getitem__, 1

    @functools.cached_property
    def name(self) -> str:
        return f"array-{tokenize(self.chunks, self.dtype, self._build, ensure_deterministic=False)}"

    @functools.cached_property
    def borders(self) -> list[Any]:
        return [np.array([0, *accumulate(sizes)]) for sizes in self.chunks]

    def __dask_tokenize__(self) -> str:
        return self.name

    def __getstate__(self) -> dict[str, Any]:
        return vars(self) | {"_blocks": {}}

    def places(self) -> Iterator[ChunkIndex]:
        return iter(np.ndindex(self.numblocks))

    def box(self, index: ChunkIndex) -> tuple[slice, ...]:
        """Where a block is in the array."""
        return tuple(
            slice(*ends[i : i + 2].tolist()) for ends, i in zip(self.borders, index, strict=True)
        )

    def block(self, index: ChunkIndex) -> Delayed:
        """The call for a block. Those of equal grids have equal keys, so they run once."""
        if index not in self._blocks:
            made = self._build(index)
            if not isinstance(made, Delayed):
                made = Delayed(*made)
                made._key = f"{self.name}-{index}"
            self._blocks[index] = made
        return self._blocks[index]

    def blocks(self) -> list[Delayed]:
        return list(map(self.block, self.places()))


def boxed(value: Any) -> Any:
    """Return an array without axes that holds `value`, even if that is a sequence."""
    box = np.empty((), object)
    box[()] = value
    return box


def checked(value: Any, shape: tuple[int, ...], dtype: Any) -> Any:
    """Convert what a function made to a block. The engine checks the values of its own dtypes."""
    if not isinstance(value, np.ndarray) and dtype.hasobject:
        value = np.array(value, dtype) if shape else boxed(value)
    if np.ma.is_masked(value):
        raise TypeError("a function returned masked elements, which arrays of objects cannot hold")
    block = np.asarray(value)
    if [size for size in block.shape if size != 1] != [size for size in shape if size != 1]:
        raise ValueError(f"a function returned a chunk of shape {block.shape} instead of {shape}")
    return (block if has_fixed_size(dtype) else block.astype(dtype, copy=False)).reshape(shape)


def _read(getitem: Any, lock: Any, dtype: Any, source: Any, box: Any) -> Any:
    with lock:
        value = source[box] if getitem is None else getitem(source, box)
    return checked(value, tuple(part.stop - part.start for part in box), dtype)


def _part_of(source: Any, read: Any, layout: Grid, index: ChunkIndex) -> Any:
    box = layout.box(index)
    if isinstance(source, (_core.Array, Masked)):
        return partial(np.asanyarray), source[box]  # type: ignore[index]
    if read is None:  # a worker gets only its part of an array in memory
        return partial(np.asarray), Captured(source[(*box, ...)], by_reference=True)
    return read, Captured(source, by_reference=True), box


def layout_of(chunks: Sizes) -> Grid:
    """Return a grid that only tells where its blocks are."""
    return Grid(chunks, None, tuple)


def starts_with_date(x: Any) -> bool:
    """Whether the first element of a NumPy array is a date of cftime."""
    return x.size > 0 and isinstance(x.flat[0], getattr(sys.modules.get("cftime"), "datetime", ()))


def sliced(source: Any, chunks: Any = "auto", lock: Any = False, getitem: Any = None) -> Grid:
    """Return a grid whose blocks are slices of `source`."""
    read = None
    if getitem is not None or is_sliced_lazily(source):
        read = partial(_read, getitem, lock_of(lock), np.dtype(source.dtype))
    sizes = normalize_chunks(chunks, source.shape, dtype=source.dtype)
    grid = Grid(sizes, np.dtype(source.dtype), partial(_part_of, source, read, layout_of(sizes)))
    if read is None:
        grid.has_dates = starts_with_date(source) or None
    elif not type(source).__module__.startswith("xarray."):
        grid.has_dates = False
    return grid


def grid_of(x: Any) -> Grid:
    """Return the grid of an array of ours, or of a copy of anything that NumPy converts."""
    if isinstance(x, Objects):
        return x._grid  # type: ignore[no-any-return]
    if isinstance(x, (_core.Array, Masked)):
        lazy: Any = x
        return Grid(
            lazy.chunks, lazy.dtype, partial(_part_of, lazy.copy(), None, layout_of(lazy.chunks))
        )
    if np.ma.is_masked(x):
        raise TypeError("arrays of objects cannot hold masked elements")
    return sliced(np.array(x))


def bounded(block: Delayed, calls_max: float = np.inf) -> Delayed:
    """Return a call for the same block that a task of the engine can afford to run.

    Such a task gets all calls and arrays behind a block. If they are many, as after a reduction,
    the block is computed before the plan instead.
    """
    (graph := TaskGraph()).add(block)
    if len(graph.arrays) <= ARRAYS_MAX and len(graph.calls) <= calls_max:
        return block
    made = Delayed(Early(block))
    made._key = f"early-{block._key}"
    return made


def array_of(grid: Grid) -> Any:
    """Return an array of the engine if that can hold the dtype, or else an array of objects."""
    if not has_fixed_size(grid.dtype):
        from tessera.array._objects.array import ObjectArray

        return ObjectArray(grid)
    return from_tasks(grid.name, grid.block, grid.chunks, grid.dtype)
