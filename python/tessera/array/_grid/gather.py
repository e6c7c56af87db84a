# SPDX-License-Identifier: Apache-2.0
"""Moves single elements of grids, as pointwise indexing does.

The engine applies the operation to the positions of the elements. That gives the shape, the chunks
and the errors that numbers would have, and tells each new chunk where its elements come from. This
serves any operation that only moves elements, but it costs eight bytes for each of them.
"""

import contextlib
import functools
import math
import operator
from collections.abc import Callable, Iterator, Sequence
from itertools import accumulate
from typing import Any

import numpy as np

from tessera import _core
from tessera._graph.tasks import ChunkIndex, task
from tessera._runtime import sessions
from tessera._serialize.tokens import tokenize
from tessera._util.thresholds import threshold
from tessera.array._base.chunk_types import as_chunk, concatenated, indexed, is_scipy, leading, like
from tessera.array._grid.arrays import block_of
from tessera.array._grid.grid import Grid, spans_of
from tessera.array._grid.indexing import groups_of
from tessera.array._ops.creation.basic import coordinates, full

POSITIONS_KEPT_MAX = threshold(2**16)  # more are computed chunk by chunk


def _flat(indices: Sequence[Any], shape: Sequence[int], zero: Any) -> Any:
    for index, size in zip(indices, shape, strict=True):
        zero = zero * size + index
    return zero


def _positions_of(grid: Grid, start: int) -> Any:
    """Return an array with the chunks of `grid` that counts its elements from `start`."""
    zero = full(grid.shape, 0, np.int64, grid.chunks)
    return _flat(coordinates(grid.chunks, np.int64), grid.shape, zero) + start


def _located(
    borders: list[Any], start: int, positions: Any
) -> Iterator[tuple[ChunkIndex, Any, Any]]:
    """Yield each chunk that has some of `positions`, which those are, and where it has them."""
    shape, inner = [ends[-1] for ends in borders], np.ravel(positions) - start
    own = np.flatnonzero((inner >= 0) & (inner < math.prod(shape)))
    if not len(own):
        return
    axes = list(zip(borders, np.unravel_index(inner[own], shape) if shape else (), strict=True))
    owners = [ends.searchsorted(i, "right") - 1 for ends, i in axes]
    for some in groups_of(_flat(owners, list(map(len, borders)), np.zeros_like(own))):
        index = tuple(int(one[some[0]]) for one in owners)
        yield (
            index,
            own[some],
            tuple(i[some] - ends[n] for (ends, i), n in zip(axes, index, strict=True)),
        )


def _picked(dtype: Any, targets: Any, key: tuple[Any, ...], chunk: Any) -> tuple[Any, Any]:
    chunk = as_chunk(chunk, dtype)
    values = indexed(chunk, key) if key else chunk.reshape((1,))[np.zeros_like(targets)]
    return targets, np.asarray(values).ravel() if is_scipy(chunk) else values


def _share(
    dtype: Any, borders: Any, start: int, index: ChunkIndex, positions: Any, chunk: Any
) -> Any:
    """Return what `_picked` does for the positions that lie in one chunk, or None."""
    found = (rest for own, *rest in _located(borders, start, positions) if own == index)
    return next((_picked(dtype, targets, key, chunk) for targets, key in found), None)


def _merged(shape: tuple[int, ...], meta: Any, *picks: Any) -> Any:
    if not all(shape):
        return like(meta, np.empty(shape, meta.dtype))
    targets, parts = zip(*filter(None, picks), strict=True)
    made = concatenated(parts, 0)[np.concatenate(targets).argsort()].reshape(shape)
    return like(meta, made) if is_scipy(meta) else made


class _Gathering:
    """Builds the tasks of a grid whose elements are those of `grids` at `positions`."""

    def __init__(self, sources: list[tuple[Grid, int]], positions: Any, is_lazy: bool) -> None:
        self.sources, self.positions, self.is_lazy = sources, positions, is_lazy
        self.spans = list(map(spans_of, positions.chunks))
        self.name = tokenize(sources, positions, ensure_deterministic=False)
        self.meta = leading(grid.meta for grid, _ in sources)
        if is_scipy(self.meta) and positions.ndim != 2:  # SciPy gives points as a dense vector too
            self.meta = np.empty(0, self.meta.dtype)

    def __dask_tokenize__(self) -> str:
        return self.name

    def _computed(self, box: Any) -> Any:
        x = self.positions[box]
        _core.compute(sessions.local(), (x,), (found := np.empty(x.shape, np.int64),), None)
        return found

    @functools.cached_property
    def _all(self) -> Any:
        return self._computed(...)

    def _picks(self, index: ChunkIndex, box: tuple[slice, ...]) -> Iterator[tuple[Any, ...]]:
        if self.is_lazy:  # the positions depend on data, so each chunk is asked for its share
            positions = block_of(self.positions, index)
            for grid, start in self.sources:
                for own in grid.indices():
                    yield _share, grid.dtype, grid.borders, start, own, positions, grid.block(own)
            return
        is_small = self.positions.size <= POSITIONS_KEPT_MAX
        positions = self._all[(*box, ...)] if is_small else self._computed(box)
        for grid, start in self.sources:
            for own, targets, key in _located(grid.borders, start, positions):
                yield _picked, grid.dtype, targets, key, grid.block(own)

    def __call__(self, index: ChunkIndex) -> Any:
        box = tuple(map(operator.getitem, self.spans, index))
        calls = enumerate(self._picks(index, box))
        picks = [task(f"pick-{self.name}-{index}-{number}", *call) for number, call in calls]
        return _merged, tuple(one.stop - one.start for one in box), self.meta, *picks


def gathered(name: str, move: Callable[..., Any], grids: Sequence[Grid], is_lazy: bool) -> Grid:
    """Return `move(*grids)` for grids of one dtype. With `is_lazy`, it uses lazy indices."""
    grids = [x.sized(name) for x in grids]
    starts = accumulate((math.prod(x.shape) for x in grids), initial=0)
    sources = list(zip(grids, starts, strict=False))
    with contextlib.nullcontext() if is_lazy else sessions.using(sessions.local()):
        build = _Gathering(sources, move(*(_positions_of(*one) for one in sources)), is_lazy)
    made = Grid(build.positions.chunks, grids[0].dtype, build.meta, build, grids)
    if build.is_lazy:  # each chunk has a task for every chunk of the sources
        made.tasks_per_chunk = max(made.tasks_per_chunk, sum(x.chunk_count for x in grids))
    made.has_dates = all(x.has_dates for x in grids) or made.has_dates
    return made
