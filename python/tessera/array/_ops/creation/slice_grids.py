# SPDX-License-Identifier: Apache-2.0
"""Grids of coordinates that are written as slices: `mgrid` and `ogrid`."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Any

import numpy as np

from tessera import _core
from tessera._graph.layout.parts import build_parts
from tessera.array._base.chunks import normalize_chunks
from tessera.array._ops.convert import asarray
from tessera.array._ops.creation.filled import empty
from tessera.array._ops.creation.ranges import arange, meshgrid

if TYPE_CHECKING:
    from tessera.array._classes.array import Array


class _Range:
    """The values that one slice stands for."""

    def __init__(self, name: str, key: Any) -> None:
        if not isinstance(key, slice) or key.stop is None:
            raise TypeError(f"{name}: each index must be a slice with a stop, not {key!r}")
        parts: Any = key.start, key.stop, key.step
        start, self.stop, step = (
            asarray(x).compute() if isinstance(x, _core.Array) else x for x in parts
        )
        self.start = 0 if start is None else start
        self.is_counted = isinstance(step, (complex, np.complexfloating))
        if step is None:
            step = 1
        self.step: Any = abs(step) if self.is_counted else step

    def count(self) -> int:
        return (
            int(self.step) if self.is_counted else math.ceil((self.stop - self.start) / self.step)
        )

    def values(self, chunks: tuple[int, ...], dtype: np.dtype[Any]) -> Array:
        count, step = self.count(), self.step
        if self.is_counted:
            step = (self.stop - self.start) / float(count - 1) if count != 1 else 1
        made: Array = arange(count, chunks=(chunks,), dtype=dtype) * step + self.start
        return made


class _SliceGrid:
    """Returns lazy coordinates of a grid when it is indexed with one slice for each axis.

    A slice excludes its stop. If its step is complex, the magnitude of the step is the number of
    points instead, and the stop is included. `mgrid` returns one array whose first axis selects the
    coordinate. `ogrid` returns a tuple of arrays that broadcast against each other. Both return a
    one-dimensional array for a single slice. The chunks are the automatic ones of the whole grid.

    Examples
    --------
    >>> import tessera.array as da
    >>> rows, columns = da.ogrid[:2, 0:1:3j]
    >>> (rows + columns).compute()
    array([[0. , 0.5, 1. ],
           [1. , 1.5, 2. ]])
    """

    def __init__(self, sparse: bool) -> None:
        self.sparse = sparse

    def __getitem__(self, key: slice | tuple[slice, ...]) -> Any:
        return build_parts(self._grid, key)  # Dask has no such grids whose chunks to follow

    def _grid(self, key: slice | tuple[slice, ...]) -> Any:
        name, is_single = "ogrid" if self.sparse else "mgrid", not isinstance(key, (tuple, list))
        ranges = [_Range(name, one) for one in (key if isinstance(key, (tuple, list)) else [key])]
        if is_single and not ranges[0].is_counted:
            return arange(ranges[0].start, ranges[0].stop, ranges[0].step)
        dtype = np.result_type(0, *(x for one in ranges for x in (one.start, one.stop, one.step)))
        shape = [one.count() for one in ranges]
        if not self.sparse and min(shape, default=0) < 0:
            raise ValueError(f"{name}: the step of a slice leads away from its stop")
        chunks = normalize_chunks("auto", tuple(max(size, 0) for size in shape), dtype=dtype)
        lines = [one.values(sizes, dtype) for one, sizes in zip(ranges, chunks, strict=True)]
        if is_single:
            return lines[0]
        grids = meshgrid(*lines, indexing="ij", sparse=self.sparse)
        if self.sparse:
            return grids
        return asarray(list(grids), dtype) if grids else empty(0, dtype)


mgrid = _SliceGrid(sparse=False)
ogrid = _SliceGrid(sparse=True)
