# SPDX-License-Identifier: Apache-2.0
"""Joining, transposing, reshaping and broadcasting of grids, and assignment to their slices."""

import itertools
import math
import operator
from collections.abc import Iterator, Sequence
from functools import partial
from typing import Any

import numpy as np

from tessera._graph.tasks import ChunkIndex
from tessera.array._base.chunk_types import as_chunk, is_foreign, is_scipy, leading, like
from tessera.array._base.chunks import axes_in, normalize_chunks
from tessera.array._grid.blockwise import aligned, blockwise, cast, common_dtype, elementwise
from tessera.array._grid.grid import Grid, replaced, spans_of
from tessera.array._grid.indexing import WHOLE, basic, merged, pieces_of, rechunked, with_spans


def converted(grid: Grid, meta: Any) -> Grid:
    """Convert NumPy chunks to the class of `meta`, if that is foreign."""
    needs_it = is_foreign(meta) and not is_foreign(grid.meta)
    return elementwise(partial(like, meta), grid) if needs_it else grid


def _joined_task(sources: list[tuple[Grid, int]], axis: int, index: ChunkIndex) -> Any:
    grid, number = sources[index[axis]]
    return grid.block(replaced(index, axis, number))


def concatenate(grids: Sequence[Grid], axis: int) -> Grid:
    ndim = grids[0].ndim
    (axis,) = axes_in(axis, ndim, "concatenate")
    others = zip(*(replaced(x.shape, axis, 0) for x in grids), strict=False)
    lengths = [{size for size in sizes if size == size} for sizes in others]
    if any(x.ndim != ndim for x in grids) or any(len(found) > 1 for found in lengths):
        shapes = ", ".join(dict.fromkeys(str(x.shape) for x in grids))
        raise ValueError(f"concatenate: the shapes {shapes} do not align beside axis {axis}")
    dtype, meta = common_dtype(*(x.dtype for x in grids)), leading(x.meta for x in grids)
    parts = [converted(cast(x, dtype), meta) for x in grids]
    parts = [x for x in parts if x.shape[axis] != 0] or parts[:1]
    labelled = [(x, replaced(range(ndim), axis, ndim + i)) for i, x in enumerate(parts)]
    chunking, fitted = aligned(labelled)
    sources = [(x, i) for x, _ in fitted for i in range(x.numblocks[axis])]
    chunking[axis] = tuple(x.chunks[axis][i] for x, i in sources)
    build = partial(_joined_task, sources, axis)
    made = Grid([chunking[a] for a in range(ndim)], dtype, meta, build, [x for x, _ in fitted])
    made.has_dates = all(x.has_dates for x in grids) or made.has_dates
    return made


def _transposed(order: tuple[int, ...], chunk: Any) -> Any:
    return chunk.T if is_scipy(chunk) else np.transpose(chunk, order)


def transpose(grid: Grid, order: Sequence[int]) -> Grid:
    order = axes_in(order, grid.ndim, "transpose")
    if len(order) != grid.ndim:
        raise ValueError(f"transpose: the axes {order} do not match the shape {grid.shape}")
    if order == tuple(range(grid.ndim)):
        return grid
    kept: Any = {axis: grid.chunks[axis] for axis in order}
    meta = grid.meta.T if is_scipy(grid.meta) else grid.meta
    made = blockwise(
        partial(_transposed, order), kept, [(grid, range(grid.ndim))], grid.dtype, meta
    )
    made.has_dates = grid.has_dates
    return made


def _through_mask(function: Any, chunk: Any, *args: Any) -> Any:
    """Apply a function of NumPy that would drop a mask, or the class of a subclass."""
    if not isinstance(chunk, np.ma.MaskedArray):
        return function(chunk, *args, **({"subok": True} if isinstance(chunk, np.ndarray) else {}))
    data, mask = function(chunk.data, *args), function(np.ma.getmaskarray(chunk), *args)
    return np.ma.masked_array(data, mask, fill_value=chunk.fill_value, hard_mask=chunk.hardmask)


def _broadcast(shape: tuple[Any, ...], chunk: Any) -> Any:
    sizes = [own if size != size else size for size, own in zip(shape, chunk.shape, strict=True)]
    return _through_mask(np.broadcast_to, chunk, tuple(sizes))


def _broadcast_task(grid: Grid, chunks: Any, index: ChunkIndex) -> Any:
    return _broadcast, tuple(map(operator.getitem, chunks, index)), grid.block(index)


def broadcast_to(grid: Grid, shape: Sequence[int]) -> Grid:
    grid, shape = grid.sized("broadcast_to"), tuple(shape)
    if np.broadcast_shapes(grid.shape, shape) != shape:
        raise ValueError(f"broadcast_to: cannot broadcast the shape {grid.shape} to {shape}")
    grid = basic(grid, [None] * (len(shape) - grid.ndim))
    grown = [axis for axis, size in enumerate(shape) if size != grid.shape[axis]]
    grid = merged(grid, grown)
    chunks = [(shape[a],) if a in grown else sizes for a, sizes in enumerate(grid.chunks)]
    return grid.moved(chunks, partial(_broadcast_task, grid, chunks)) if grown else grid


def _reshaped(shape: tuple[Any, ...], dtype: Any, chunk: Any) -> Any:
    made = as_chunk(chunk, dtype).reshape(tuple(-1 if size != size else size for size in shape))
    return made.asformat(chunk.format) if is_scipy(made) and made.ndim == 2 else made


def _reshape_task(grid: Grid, chunks: Any, index: ChunkIndex) -> Any:
    number = np.ravel_multi_index(index, tuple(map(len, chunks))) if index else 0
    source = tuple(map(int, np.unravel_index(number, grid.numblocks)))
    return _reshaped, tuple(map(operator.getitem, chunks, index)), grid.dtype, grid.block(source)


def reshape_chunks(grid: Grid, chunks: Any) -> Grid:
    """Give each chunk another shape. Old and new chunks correspond in C order."""
    return grid.moved(chunks, partial(_reshape_task, grid, chunks))


def _groups(old: Sequence[int], new: Sequence[int]) -> Iterator[tuple[list[int], list[int]]]:
    """Yield the shortest runs of old and new axes that hold the same elements."""
    left, right = (iter([a for a, size in enumerate(x) if size != 1]) for x in (old, new))
    for first in left:
        ours, theirs = [first], [next(right)]
        while lead := math.prod(old[a] for a in ours) - math.prod(new[a] for a in theirs):
            (theirs if lead > 0 else ours).append(next(right if lead > 0 else left))
        yield ours, theirs


def reshape(grid: Grid, shape: Sequence[int]) -> Grid:
    """In each group of axes only the first stays divided, so a chunk is a run in C order."""
    if not grid.is_sized and shape[:1] == (-1,) and set(shape[1:]) <= {1}:
        chunks = [[np.nan] * grid.numblocks[0], *[(1,)] * (len(shape) - 1)]
        return reshape_chunks(merged(grid, range(1, grid.ndim)), chunks)
    grid = grid.sized("reshape")
    shape = np.broadcast_to(False, grid.shape).reshape(shape).shape
    if shape == grid.shape:
        return grid
    old: list[Any] = [(size,) for size in grid.shape]
    new: list[Any] = [(size,) for size in shape]
    for ours, theirs in _groups(grid.shape, shape) if all(shape) else ():
        row, new_row = (
            math.prod(x[a] for a in run[1:]) for x, run in ((grid.shape, ours), (shape, theirs))
        )
        unit = math.lcm(row, new_row) // row
        sizes = tuple(filter(None, grid.chunks[ours[0]]))
        parts = math.prod(grid.numblocks[axis] for axis in ours[1:])
        if parts > 1 or any(size % unit for size in sizes):
            (sizes,) = normalize_chunks(max(1, max(sizes) // parts // unit) * unit, (sum(sizes),))
        old[ours[0]], new[theirs[0]] = sizes, tuple(size * row // new_row for size in sizes)
    return reshape_chunks(rechunked(grid, old), new)


def _windows(window: int, axis: int, chunk: Any) -> Any:
    return _through_mask(np.lib.stride_tricks.sliding_window_view, chunk, window, axis)


def sliding_windows(grid: Grid, window: int, axis: int) -> Grid:
    grid = grid.sized("sliding_window_view", [axis])
    if not 0 < window <= grid.shape[axis]:
        raise ValueError(
            f"sliding_window_view: a window of {window} does not fit axis {axis} of {grid.shape}"
        )
    starts = basic(grid, (*[WHOLE] * axis, slice(grid.shape[axis] - window + 1))).chunks
    spans = [slice(one.start, one.stop + window - 1) for one in spans_of(starts[axis])]
    operand = with_spans(grid, {axis: spans}), range(grid.ndim)
    kept: Any = dict(enumerate([*starts, (window,)]))
    return blockwise(partial(_windows, window, axis), kept, [operand], grid.dtype, grid.meta)


def _assigned(key: tuple[Any, ...], dtype: Any, chunk: Any, values: Any) -> Any:
    chunk, values = as_chunk(chunk, dtype), as_chunk(values, dtype)
    if is_scipy(chunk):
        made = chunk.tolil(copy=True)
        made[key] = values
        return made.asformat(chunk.format)
    if np.ma.isMaskedArray(values) and not is_foreign(chunk):
        chunk = np.ma.asanyarray(chunk)
    made = chunk.astype(np.result_type(chunk, values)) if dtype.itemsize == 0 else chunk.copy()
    made[(*key, ...)] = values
    return made


def _assignment_task(grid: Grid, values: Grid, targets: Any, index: ChunkIndex) -> Any:
    found = list(map(dict.get, targets, index))
    if None in found:
        return grid.block(index)
    pieces: Any = found
    source, key = tuple(number for number, _ in pieces), tuple(one for _, one in pieces)
    return _assigned, key, grid.dtype, grid.block(index), values.block(source)


def assign(grid: Grid, key: Sequence[Any], values: Grid) -> Grid:
    """Return the grid after an assignment to a key of integers, slices and None."""
    grid, values = grid.sized("x[…] = …"), cast(values, grid.dtype)
    shape = np.broadcast_to(False, grid.shape)[tuple(key)].shape
    extra = values.shape[: max(0, values.ndim - len(shape))]
    values = broadcast_to(basic(values, [0] * len(extra)) if set(extra) == {1} else values, shape)
    if not all(shape):
        return grid
    entries = itertools.chain((x for x in key if x is not None), itertools.repeat(WHOLE))
    slices = [
        x if type(x) is slice else slice(x, x + 1 or None)
        for x in itertools.islice(entries, grid.ndim)
    ]
    part = basic(grid, slices)
    values = rechunked(reshape(values, part.shape), [tuple(filter(None, x)) for x in part.chunks])
    targets = [
        {i: (number, own) for number, (i, own) in enumerate(pieces_of(borders, range(size)[entry]))}
        for borders, size, entry in zip(grid.borders, grid.shape, slices, strict=True)
    ]
    build = partial(_assignment_task, grid, values, targets)
    return Grid(grid.chunks, grid.dtype, leading([grid.meta, values.meta]), build, [grid, values])
