# SPDX-License-Identifier: Apache-2.0
"""The chunks and shards of stored arrays, whose grid may be rectilinear."""

from bisect import bisect_left
from collections.abc import Sequence
from itertools import accumulate
from typing import Any

Grid = tuple[Any, ...]  # for each axis a step, or a tuple of sizes that add up to its length


def clipped(edges: Sequence[int], length: int) -> tuple[int, ...]:
    """Return the sizes of the chunks within an axis, from edges that may reach beyond it."""
    whole = edges[: bisect_left(list(accumulate(edges)), length)]
    return (*whole, length - sum(whole))


def grid_of(array: Any, name: str) -> Any:
    """Return the "chunks" or "shards" of another library's array, or None if it has none."""
    try:
        return getattr(array, name, None)
    except NotImplementedError:  # zarr-python has these attributes only for a regular grid
        is_sharded = any(type(one).__name__ == "ShardingCodec" for one in array.metadata.codecs)
    if name == "shards" and not is_sharded:
        return None
    if name == "chunks" and is_sharded:
        return tuple(max(sizes, default=1) for sizes in array.read_chunk_sizes)
    axes = zip(array.metadata.chunk_grid.chunk_shapes, array.write_chunk_sizes, strict=True)
    return tuple(step if isinstance(step, int) else sizes or (0,) for step, sizes in axes)


def units_of(array: Any) -> Any:
    """Return the grid of what an array stores as one object: its shards, or else its chunks."""
    return grid_of(array, "shards") or grid_of(array, "chunks")
