# SPDX-License-Identifier: Apache-2.0
"""Converts between arrays and grids, and has the operations that the C library lacks for grids.

An array whose chunks the engine cannot hold has a grid as its backing. A grid of dense chunks with
known sizes becomes an expression instead, so all later operations are fused and planned. The handle
of an expression may also have an *alternative*, which gives its chunks without the engine:

- The grid that it was made from. Python tasks read that directly.
- A NumPy array, if it is a constant.
- A function that returns a grid, if it is the result of a function on chunks. Tasks use this if the
  sizes are unknown, or if nobody would wait to see that the chunks are not what was declared.
"""

import copy
import operator
import sys
from collections.abc import Callable, Sequence
from functools import partial
from typing import Any

import numpy as np

from tessera import _core
from tessera._graph.collections import Masked, Tasks, maker_of
from tessera._graph.delayed import Delayed
from tessera._graph.expressions import zeros
from tessera._graph.task_graph import Deferred
from tessera._graph.tasks import ChunkIndex, chunk_task, task
from tessera.array._base import mask_flags
from tessera.array._base.chunk_types import as_chunk, indexed, is_foreign, is_frame, joined, meta_of
from tessera.array._base.chunks import is_unknown, normalize_chunks
from tessera.array._base.doubts import require_finished_slice
from tessera.array._base.dtypes import dtype_name, has_native_order
from tessera.array._base.encoded import has_fixed_size
from tessera.array._functions.apply import Result
from tessera.array._functions.from_tasks import from_tasks
from tessera.array._functions.layouts import Axis, axes_of_chunks, declared_chunks
from tessera.array._functions.marshal import MaskedType, plain_type, type_of
from tessera.array._functions.origins import Function, Grids
from tessera.array._functions.sliced import lock_of
from tessera.array._grid import blockwise, indexing, moves
from tessera.array._grid.grid import Grid, listed, spans_of


def _assembled(counts: tuple[int, ...], dtype: Any, *blocks: Any) -> Any:
    """Join all chunks. As in Dask, a chunk may lack leading axes."""
    if len(blocks) == 1 and counts and not hasattr(blocks[0], "shape") and dtype.kind == "O":
        return blocks[0]
    parts = [x if is_foreign(x) else np.asanyarray(as_chunk(x, dtype)) for x in blocks]
    parts = [x[(None,) * (len(counts) - x.ndim)] if x.ndim < len(counts) else x for x in parts]
    if len(parts) > 1:
        return joined(counts, *parts)
    return parts[0].copy() if hasattr(parts[0], "copy") else parts[0]


def _result(counts: tuple[int, ...], dtype: Any, *blocks: Any) -> Any:
    """Join all chunks. As in Dask, data frames along the first axis give a data frame."""
    if blocks and len(blocks) == counts[0] and all(map(is_frame, blocks)):
        return sys.modules["pandas"].concat(blocks)
    return _assembled(counts, dtype, *blocks)


def _element(block: Any) -> Any:
    return block[()] if isinstance(block, np.ndarray) and block.ndim == 0 else block


class Backing(Tasks):
    """Answers the questions of an array handle for a grid."""

    inputs: Sequence[Any] = ()  # the arguments of its function on chunks, for the layers of a graph

    def __init__(self, grid: Grid, may_count: bool = True) -> None:
        self.grid, self._may_count = grid, may_count and grid.counts_on_demand
        self.ndim, self.numblocks, self.meta = grid.ndim, grid.numblocks, grid.meta
        self.name = self._node = grid.name
        has_name = has_native_order(grid.dtype) and not grid.dtype.metadata
        self.dtype_name = dtype_name(grid.dtype) if has_name else grid.dtype

    def _asked(self) -> Grid:
        if self._may_count and not self.grid.is_sized:
            self.grid = self.grid.counted
        return self.grid

    shape = property(lambda self: self._asked().shape)
    chunks = property(lambda self: self._asked().chunks)
    _is_counted = property(lambda self: self.grid.is_sized)

    def copy(self) -> Backing:
        made = copy.copy(self)
        made.inputs = self.inputs
        return made

    def cast(self, dtype: Any) -> Any:
        return array_of(blockwise.cast(self.grid, dtype))

    def known_axes(self) -> tuple[Axis, ...]:
        return axes_of_chunks(self.grid.chunks)

    def declared(self) -> Any:
        return _core.backed(None, Backing(self.grid, may_count=False))

    def blocks(self) -> list[Delayed]:
        return self.grid.blocks()

    def with_blocks(self, blocks: Sequence[Delayed]) -> Any:
        old = self.grid
        grid = listed(old.chunks, old.dtype, old.meta, blocks)
        grid.has_dates, grid.counts_on_demand = old.has_dates, old.counts_on_demand
        return array_of(grid)

    def __getstate__(self) -> dict[str, Any]:
        return vars(self) | {"inputs": ()}

    def whole(self, *, as_array: bool = False) -> Deferred:
        grid = self.grid
        if grid.ndim or as_array:
            join = _assembled if as_array else _result
            return Deferred(partial(join, grid.numblocks, grid.dtype), *grid.blocks())
        return Deferred(_element, grid.block(()))


def is_dense(grid: Grid) -> bool:
    """Whether the engine can hold the chunks of a grid."""
    if is_foreign(grid.meta) or (grid.dtype.names and type(grid.meta) is not np.ndarray):
        return False  # masked records have a mask for each field
    return grid.is_sized and has_fixed_size(grid.dtype) and has_native_order(grid.dtype)


def _source(
    grid: Grid, key: str, kernel: None, arrays: Any, results: Sequence[Result]
) -> list[Any]:
    """Return an expression that reads the tasks of a dense grid, declared as in `results`."""
    ((kind, _),) = results
    if repr(kind) != repr(type_of(grid.meta)):
        is_masked = isinstance(kind, MaskedType)
        meta = (
            np.ma.masked_array([], dtype=kind.dtype, fill_value=kind.fill_value)
            if is_masked
            else None
        )
        grid = Grid(grid.chunks, plain_type(kind), meta, grid.block, [grid])
    made = from_tasks(key, grid.block, grid.chunks, kind, grid.tasks_per_chunk)
    made._alternative = Backing(grid)
    return [made]


def array_of(grid: Grid, *, is_certain: bool = False) -> Any:
    """Return an expression if the engine can hold the chunks, or else an array backed by `grid`.

    Unless the meta `is_certain`, a compute that finds other chunks corrects it.
    """
    if not is_dense(grid):
        return _core.backed(None, Backing(grid))
    build, results = partial(_source, grid, grid.name), [(type_of(grid.meta), grid.chunks)]
    (made,) = build(None, (), results)
    if not is_certain:
        Function(build, None, (), results, Grids([grid]), grid.name).recorded([made])
        made._alternative = Backing(grid)
    return made


def _itself(value: Any) -> Any:
    return value


def _read(getitem: Any, lock: Any, meta: Any, source: Any, key: tuple[slice, ...]) -> Any:
    require_finished_slice(source, key)
    with lock:
        value = getitem(source, key)
        if is_foreign(meta) or is_foreign(value):
            return value
        is_element = not key and not hasattr(value, "__array__")
        dtype = meta.dtype if meta.dtype.kind in "OT" else None
        return as_chunk(value, meta.dtype) if is_element else np.asanyarray(value, dtype)


def _slice_task(source: Any, read: Any, spans: list[list[slice]], index: ChunkIndex) -> Any:
    key = tuple(map(operator.getitem, spans, index))
    if read is not None:
        return read, source, key
    return _itself, source[(*key, ...)]  # so a worker gets only its part


def starts_with_date(x: Any) -> bool:
    """Whether the first element of a NumPy array is a date of cftime."""
    return x.size > 0 and isinstance(
        np.asarray(x).flat[0], getattr(sys.modules.get("cftime"), "datetime", ())
    )


def sliced(
    source: Any, chunks: Any = "auto", lock: Any = False, getitem: Any = None, meta: Any = None
) -> Grid:
    """Return a grid whose chunks are slices of `source`, and are like `meta`."""
    dtype, read = np.dtype(source.dtype), None
    if meta is None:
        meta = (
            source if isinstance(source, np.ndarray) or is_foreign(source) else np.empty(0, dtype)
        )
    sizes = normalize_chunks(chunks, source.shape, dtype=dtype)
    if getitem is not None or not isinstance(source, np.ndarray):
        is_whole = is_foreign(source) and all(len(axis) == 1 for axis in sizes)
        getitem = getitem or (_whole if is_whole else indexed)
        read = partial(_read, getitem, lock_of(lock), meta_of(meta, len(sizes), dtype))
    grid = Grid(sizes, dtype, meta, partial(_slice_task, source, read, list(map(spans_of, sizes))))
    if read is None:
        grid.has_dates = starts_with_date(source) or None
    elif not type(source).__module__.startswith("xarray."):
        grid.has_dates = False
    return grid


def _whole(source: Any, key: Any) -> Any:
    return source


def constant_of(x: Any) -> Any:
    """Return the elements of an array if they are known without a compute, or else None."""
    return x._alternative if isinstance(x._alternative, np.ndarray) else None


def _masked_chunk(fill_value: Any, data: Any, flags: Any) -> Any:
    return mask_flags.chunk_of(data, flags, fill_value)


def block_of(x: Any, index: ChunkIndex) -> Delayed:
    """Return a task for one chunk of any array."""
    other = maker_of(x)
    if isinstance(other, Backing) or not x._is_counted:
        return grid_of(x).block(index)
    if isinstance(x, Masked):
        data, mask = (block_of(part, index) for part in mask_flags.parts_of(x))
        key = f"masked-{data._identity}-{mask._identity}-{x._fill!r}"
        return task(key, _masked_chunk, x._fill, data, mask)
    return chunk_task(x, index, partial(_undeclared_block, other) if callable(other) else None)


def _undeclared_block(make_grid: Any, index: ChunkIndex) -> Delayed:
    found: Delayed = make_grid().block(index)
    return found


def _uncounted_block(x: Any, index: ChunkIndex) -> Delayed:
    return Delayed(partial(as_chunk, dtype=x.dtype), x.blocks[index])


def grid_of(x: Any, *, bypasses_engine: bool = False) -> Grid:
    """Return the grid of an array.

    With `bypasses_engine`, tasks apply the function on chunks that `x` is the result of.
    """
    other = maker_of(x)
    if isinstance(other, Backing):
        return other.grid
    if isinstance(other, np.ndarray):
        return sliced(other, x.chunks)
    if callable(other) and (bypasses_engine or not x._is_counted):
        made: Grid = other()
        return made
    if x._backing is None and (found := _core.selection_operands(x)) and found[1].ndim == 1:
        return indexing.selected(grid_of(found[0]), grid_of(found[1]), found[2])
    if x._backing is None and not x._is_counted and (chunks := declared_chunks(x)) is not None:
        return Grid(chunks, x.dtype, x._meta, partial(_uncounted_block, x.copy()))
    return Grid(x.chunks, x.dtype, x._meta, partial(block_of, x.copy()))


def _viewed(old: np.dtype[Any], new: np.dtype[Any], chunk: Any) -> Any:
    return chunk.astype(old, casting="equiv", copy=False).view(new)


def viewed(x: Any, dtype: np.dtype[Any]) -> Any:
    """Return the bytes of `x` as a dtype that differs only in its byte order."""
    return array_of(
        blockwise.elementwise(partial(_viewed, x.dtype, dtype), grid_of(x), dtype=dtype)
    )


def converted(x: Any, meta: Any) -> Any:
    """Convert the chunks of an expression to the class of `meta`."""
    return array_of(moves.converted(grid_of(x), meta_of(meta, x.ndim, x.dtype)))


def layout(grid: Grid) -> Any:
    """Return an expression with the chunks of a grid, and 1 for unknown sizes."""
    chunks = [(1,) * len(sizes) if is_unknown(sizes) else sizes for sizes in grid.chunks]
    return zeros(chunks, grid.dtype if grid.dtype.kind in "biufc" else np.dtype(np.int64))


def rechunk(x: Any, parts: Sequence[Any], of_expression: Callable[..., Any]) -> Any:
    """Rechunk a grid as `of_expression(x, parts)` would. An axis of unknown size can be merged."""
    grid, parts = grid_of(x), list(parts)
    for axis, part in enumerate(parts):
        if is_unknown(grid.chunks[axis]):
            sizes = np.ravel(np.array(part, object))
            is_one = len(sizes) == 1 and (sizes[0] == -1 or is_unknown(sizes))
            if is_one or part is None or (is_unknown(sizes) and len(sizes) == grid.numblocks[axis]):
                grid = indexing.merged(grid, [axis] if is_one else [])
                parts[axis] = None
            else:
                grid = grid.sized("rechunk")
    axes = zip(parts, of_expression(layout(grid), parts).chunks, strict=True)
    return array_of(indexing.rechunked(grid, [None if x is None else new for x, new in axes]))


def widened(x: Any, spans: dict[int, list[slice]]) -> Any:
    """Return an array whose chunks are these parts of `x`, which may overlap."""
    return array_of(indexing.with_spans(grid_of(x), spans))


def chosen_chunks(x: Any, axis: int, numbers: list[int]) -> Any:
    """Return an array of some chunks of `x` along an axis."""
    plans = {axis: [[(number, indexing.WHOLE)] for number in numbers]}
    return array_of(indexing.regrouped(grid_of(x), plans, ("chunks", axis, repr(numbers))))
