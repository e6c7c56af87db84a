# SPDX-License-Identifier: Apache-2.0
"""Arrays whose chunks are the results of tasks in a graph, as in `Array(graph, name, chunks)`."""

import itertools
import math
from typing import Any

import numpy as np

from tessera import _core
from tessera._graph.explicit import Lazy, delayed_of, tasks_of
from tessera._runtime.limits import check_chunk_objects
from tessera.array._base.chunks import normalize_chunks
from tessera.array._grid.arrays import array_of, grid_of
from tessera.array._grid.grid import Grid, listed


def _same_array(graph: Any, keys: list[Any], chunks: Any, dtype: Any, meta: Any) -> Any:
    """Return the array whose chunks the keys only stand for, or None."""
    found: Any = None
    for key in keys:
        lazy = Lazy.of(graph.get(key))
        if lazy is None or lazy.index != key[1:] or (found is not None and lazy.value is not found):
            return None
        found = lazy.value
    is_array = isinstance(found, _core.Array)
    if not is_array or (meta is not None and type(meta) is not type(found._meta)):
        return None
    return found.copy() if found._chunks == chunks and found.dtype == dtype else None


def array_from_graph(graph: Any, name: str, chunks: Any, dtype: Any, meta: Any, shape: Any) -> Any:
    """Return an array whose chunk (i, j, ...) is the task (name, i, j, ...)."""
    if not isinstance(meta, type):
        meta = getattr(meta, "_meta", meta)
        dtype = getattr(meta, "dtype", None) if dtype is None else dtype
    dtype = np.dtype(dtype)
    layered = graph if name in getattr(graph, "layers", ()) else None
    chunks, graph = normalize_chunks(chunks, shape, dtype=dtype), tasks_of(graph)
    check_chunk_objects("Array", math.prod(map(len, chunks)))
    keys = list(itertools.product([name], *(range(len(sizes)) for sizes in chunks)))
    if (made := _same_array(graph, keys, chunks, dtype, meta)) is None:
        grid = listed(chunks, dtype, meta, delayed_of(graph, keys, what="Array"))
        grid.counts_on_demand, grid.graph = False, layered
        made = array_of(grid)
    return made


def redeclared(x: Any, chunks: Any, meta: Any) -> Any:
    """Return an array with the very chunks of `x`, for which other sizes or types are declared."""
    old, chunks = grid_of(x, bypasses_engine=True), tuple(map(tuple, chunks))
    if tuple(map(len, chunks)) != old.numblocks:
        raise ValueError(f"_chunks: {chunks} has other numbers of chunks than {old.chunks}")
    grid = Grid(chunks, getattr(meta, "dtype", old.dtype), meta, old.block, [old])
    grid.counts_on_demand = False
    return array_of(grid)
