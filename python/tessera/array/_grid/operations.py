# SPDX-License-Identifier: Apache-2.0
"""Operations on grids that public functions call, since the C library has none like them."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial
from typing import Any

import numpy as np

from tessera._graph.expressions import zeros
from tessera.array._base.chunk_types import meta_of
from tessera.array._base.chunks import is_unknown
from tessera.array._grid import blockwise, indexing, moves
from tessera.array._grid.arrays import array_of, grid_of
from tessera.array._grid.grid import Grid
from tessera.array._grid.indexing import WHOLE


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
                grid, parts[axis] = indexing.merged(grid, [axis] * is_one), None
            else:
                grid = grid.sized("rechunk")
    axes = zip(parts, of_expression(layout(grid), parts).chunks, strict=True)
    return array_of(indexing.rechunked(grid, [None if x is None else new for x, new in axes]))


def widened(x: Any, spans: dict[int, list[slice]]) -> Any:
    """Return an array whose chunks are these parts of `x`, which may overlap."""
    return array_of(indexing.with_spans(grid_of(x), spans))


def chosen_chunks(x: Any, axis: int, numbers: list[int]) -> Any:
    """Return an array of some chunks of `x` along an axis."""
    plans = {axis: [[(number, WHOLE)] for number in numbers]}
    return array_of(indexing.regrouped(grid_of(x), plans, ("chunks", axis, repr(numbers))))
