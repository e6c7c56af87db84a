# SPDX-License-Identifier: Apache-2.0
"""Tree reductions of grids. The form of a tree follows from the chunks alone."""

import itertools
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import Any

from tessera._graph.tasks import ChunkIndex
from tessera.array._grid.blockwise import blockwise
from tessera.array._grid.grid import Grid

SPLIT_EVERY = 16

# It takes the number of partial results along each axis, followed by those results in C order.
Combine = Callable[..., Any]


def _combine_task(
    function: Combine, grid: Grid, widths: dict[int, int], keepdims: bool, index: ChunkIndex
) -> Any:
    rest, spans = iter(index), []
    for axis, count in enumerate(grid.numblocks):
        width = widths.get(axis, 1)
        start = next(rest) * width if keepdims or axis not in widths else 0
        spans.append(range(count)[start : start + width])
    return function, tuple(map(len, spans)), *map(grid.block, itertools.product(*spans))


def partials(function: Callable[..., Any], axes: Sequence[int], x: Grid, *more: Grid) -> Grid:
    """Return a grid with one partial result, of any type, for each chunk."""
    kept: Any = {a: (1,) * len(sizes) if a in axes else sizes for a, sizes in enumerate(x.chunks)}
    return blockwise(function, kept, [(one, range(x.ndim)) for one in (x, *more)], object, None)


def tree(
    grid: Grid,
    axes: Sequence[int],
    combine: Combine,
    aggregate: Combine,
    *,
    dtype: Any,
    meta: Any,
    keepdims: bool,
    split_every: Any = None,
    output_size: int = 1,
) -> Grid:
    """Combine partial results along some axes until `aggregate` can make the final chunks."""
    if not isinstance(split_every, Mapping):
        divided = max(1, sum(grid.numblocks[axis] > 1 for axis in axes))
        split_every = dict.fromkeys(axes, int((split_every or SPLIT_EVERY) ** (1 / divided)))
    widths = {axis: max(2, split_every.get(axis, 2)) for axis in axes}
    while any(grid.numblocks[axis] > width for axis, width in widths.items()):
        chunks = [sizes[:: widths.get(axis, 1)] for axis, sizes in enumerate(grid.chunks)]
        build = partial(_combine_task, combine, grid, widths, True)
        grid = Grid(chunks, object, None, build, [grid], coverage=1)
    chunks = [
        (output_size,) if axis in widths else sizes
        for axis, sizes in enumerate(grid.chunks)
        if keepdims or axis not in widths
    ]
    build = partial(_combine_task, aggregate, grid, widths, keepdims)
    return Grid(chunks, dtype, meta, build, [grid], coverage=1)
