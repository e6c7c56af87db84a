# SPDX-License-Identifier: Apache-2.0
"""Indexing, joining and all else that only moves Python objects.

The engine applies the operation to the positions of the elements. That gives the shape, the chunks
and the errors that numbers would have, and tells each new block where its elements come from.
"""

from __future__ import annotations

import contextlib
import functools
import math
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from itertools import accumulate
from typing import Any

import numpy as np

from tessera import _core
from tessera._graph.delayed import Delayed
from tessera._runtime import sessions
from tessera._util.nested import leaves
from tessera.array._objects.grid import ChunkIndex, Grid, array_of, grid_of, layout_of
from tessera.array._ops.creation.basic import coordinates, full

POSITIONS_KEPT_MAX = 2**16  # more are computed block by block


def common_dtype(*dtypes: Any) -> Any:
    """Like `numpy.result_type`, but strings have no known width if one operand has none."""
    found = dtypes[0] if all(one == dtypes[0] for one in dtypes) else np.result_type(*dtypes)
    is_open = any(one.kind in "SU" and one.itemsize == 0 for one in dtypes)
    return np.dtype(found.kind) if is_open and found.kind in "SU" else found


def _flat(indices: Sequence[Any], shape: Sequence[int], zero: Any) -> Any:
    for index, size in zip(indices, shape, strict=True):
        zero = zero * size + index
    return zero


def positions_of(grid: Grid, start: int = 0) -> Any:
    """Return an array with the chunks of `grid` that counts its elements from `start`."""
    zero = full(grid.shape, 0, np.int64, grid.chunks)
    return _flat(coordinates(grid.chunks, np.int64), grid.shape, zero) + start


def _compact(indices: Any, shape: tuple[int, ...]) -> Any:
    """Return slices in place of flat indices that list a box in order."""
    first, last = (np.unravel_index(indices[end], shape) for end in (0, -1))
    spans = [range(a, b + 1) for a, b in zip(first, last, strict=True)]
    if math.prod(map(len, spans)) == len(indices):
        listed = _flat(np.ix_(*spans), shape, np.zeros(1, int))
        if np.array_equal(listed.ravel(), indices):
            return (*(slice(span.start, span.stop) for span in spans), ...)
    return indices.astype(np.min_scalar_type(math.prod(shape)))


def _groups(numbers: Any) -> list[Any]:
    """The places of equal numbers."""
    order = np.argsort(numbers, kind="stable")
    return np.split(order, np.flatnonzero(np.diff(numbers[order])) + 1) if len(order) else []


def _located(grid: Grid, positions: Any) -> Iterator[tuple[ChunkIndex, Any, Any]]:
    """Yield each block that has some of `positions`, which those are, and where it has them."""
    indices = np.unravel_index(positions, grid.shape) if grid.shape else ()
    places = [
        ends.searchsorted(i, "right") - 1 for ends, i in zip(grid.borders, indices, strict=True)
    ]
    for some in _groups(_flat(places, grid.numblocks, np.zeros_like(positions))):
        box = grid.box(index := tuple(int(one[some[0]]) for one in places))
        shape = tuple(part.stop - part.start for part in box)
        inner = [i[some] - part.start for i, part in zip(indices, box, strict=True)]
        yield index, some, _compact(_flat(inner, shape, np.zeros_like(some)), shape)


def gathered(shape: Any, dtype: Any, keys: Sequence[Any], *blocks: Any) -> Any:
    """Copy parts of blocks to a new one. `keys` has slices or flat indices for both sides."""
    is_open = dtype.itemsize == 0
    made = np.empty(shape, np.result_type(dtype, *{x.dtype for x in blocks}) if is_open else dtype)
    for (source, target), block in zip(keys, blocks, strict=True):
        part = block[source] if type(source) is tuple else block.ravel()[source]
        if type(target) is tuple:
            made[target] = part.reshape(made[target].shape)
        else:
            made.reshape(-1)[target] = part.ravel()
    return made


def _picked(
    grid: Grid, start: int, index: ChunkIndex, positions: Any, block: Any
) -> tuple[Any, Any]:
    """Return the keys for `gathered` and the elements that one block has of `positions`."""
    inner = np.ravel(positions) - start
    own = np.flatnonzero((inner >= 0) & (inner < math.prod(grid.shape)))
    for found, some, key in _located(grid, inner[own]):
        if found == index:
            return own[some], block[key].ravel() if type(key) is tuple else block.ravel()[key]
    return own[:0], block.ravel()[:0]


def _merged(shape: Any, dtype: Any, *picks: tuple[Any, Any]) -> Any:
    keys = [((...,), target) for target, _ in picks]
    return gathered(shape, dtype, keys, *(part for _, part in picks))


class _Move:
    """Builds the blocks of an array whose elements are those of `grids` at `positions`."""

    def __init__(self, grids: Sequence[Grid], positions: Any, dtype: Any, is_lazy: bool) -> None:
        self.grids, self.positions, self.dtype, self.is_lazy = grids, positions, dtype, is_lazy
        self.starts = np.array([0, *accumulate(math.prod(one.shape) for one in grids)])
        self.layout = layout_of(positions.chunks)

    def __dask_tokenize__(self) -> Any:
        return self.grids, self.positions

    def _computed(self, box: Any) -> Any:
        x = self.positions[box]
        _core.compute(sessions.local(), (x,), (found := np.empty(x.shape, np.int64),), None)
        return found

    @functools.cached_property
    def _all(self) -> Any:
        return self._computed(...)

    def _from_all_blocks(self, box: Any) -> Any:
        """Positions that depend on data are not known yet, so each block is asked for its share."""
        positions = self.positions[box]
        picks = [
            Delayed(
                partial(_picked, layout_of(grid.chunks), start, index), positions, grid.block(index)
            )
            for grid, start in zip(self.grids, self.starts, strict=False)
            for index in grid.places()
        ]
        return partial(_merged, positions.shape, self.dtype), *picks

    def __call__(self, index: ChunkIndex) -> Any:
        box = self.layout.box(index)
        if self.is_lazy:
            return self._from_all_blocks(box)
        is_small = self.positions.size <= POSITIONS_KEPT_MAX
        positions = self._all[(*box, ...)] if is_small else self._computed(box)
        shape, flat = positions.shape, positions.ravel()
        owners = self.starts.searchsorted(flat, "right") - 1
        keys, blocks = [], []
        for own in _groups(owners):
            grid, start = self.grids[owners[own[0]]], self.starts[owners[own[0]]]
            for source, some, key in _located(grid, flat[own] - start):
                keys.append((key, _compact(own[some], shape)))
                blocks.append(grid.block(source))
        return partial(gathered, shape, self.dtype, keys), *blocks


def rechunked(x: Any, rechunk: Callable[[Any], Any]) -> Any:
    """Like `moved`, but an array whose chunks stay the same is not copied."""
    made = moved(rechunk, [x])
    return x.copy() if made.chunks == x.chunks else made


def moved(
    move: Callable[..., Any], arrays: Sequence[Any], others: Any = (), dtype: Any = None
) -> Any:
    """Return `move(*arrays)`. `others` are its further arguments, in which indices may be lazy."""
    grids = list(map(grid_of, arrays))
    starts = accumulate((math.prod(one.shape) for one in grids), initial=0)
    is_lazy = bool(leaves(others, _core.Array))
    with contextlib.nullcontext() if is_lazy else sessions.using(sessions.local()):
        positions = move(*map(positions_of, grids, starts))
    if is_lazy and not positions._is_counted:
        positions.compute_chunk_sizes()
    dtype = common_dtype(*(one.dtype for one in grids)) if dtype is None else np.dtype(dtype)
    made = Grid(positions.chunks, dtype, _Move(grids, positions, dtype, is_lazy), grids)
    made.has_dates = all(one.has_dates for one in grids) or made.has_dates
    return array_of(made)
