# SPDX-License-Identifier: Apache-2.0
"""Parts of an array by the numbers of its chunks."""

from __future__ import annotations

from itertools import accumulate
from typing import TYPE_CHECKING, Any

import numpy as np

from tessera._graph.collections import is_expression, tasks_of
from tessera._runtime.limits import check_chunk_objects
from tessera._util.thresholds import threshold
from tessera.array._base.calls import make
from tessera.array._functions.layouts import Layout, axes_of_chunks, declared_chunks
from tessera.array._functions.recorded import postponed

if TYPE_CHECKING:
    from tessera.array._classes.array import Array

# along an axis; the general path checks the limit on chunk objects
SUMMED_CHUNKS_MAX = threshold(2**16)


def _take(x: Array, axis: int, part: Any) -> Array:
    """The chunks of one axis that `part` names."""
    if part is None:
        raise ValueError("x.blocks[…]: None and np.newaxis are not valid chunk indices")
    check_chunk_objects("x.blocks[…]", x.numblocks[axis], "sizes along an axis")
    try:
        chosen = np.atleast_1d(np.arange(x.numblocks[axis])[part])
    except IndexError as error:
        raise IndexError(f"x.blocks[…]: {error}".replace("axis 0", f"axis {axis}")) from None
    if chosen.size and tasks_of(x):
        from tessera.array._grid.arrays import chosen_chunks

        return chosen_chunks(x, axis, chosen.tolist())  # type: ignore[no-any-return]
    if not is_expression(x) or x._is_counted:
        return _chunks_at(x, axis, chosen)
    chunks = list(declared_chunks(x))
    chunks[axis] = [chunks[axis][i] for i in chosen] or [0]
    made: Array = postponed(_chunks_at, (x, axis, chosen), Layout(x.dtype, axes_of_chunks(chunks)))
    return made


def _chunks_at(x: Array, axis: int, chosen: Any) -> Array:
    if x.shape[axis] == 0:  # counting leaves one chunk, whatever number was declared
        return x
    ends = [0, *accumulate(x.chunks[axis])]
    together = np.split(chosen, np.flatnonzero(np.diff(chosen) != 1) + 1)
    spans = [
        slice(ends[some[0]], ends[some[-1] + 1]) if some.size else slice(0) for some in together
    ]
    return make.concatenate([x[(*(slice(None),) * axis, span)] for span in spans], axis)


def _region_of_chunk(x: Array, parts: list[Any]) -> tuple[slice, ...] | None:
    """Return the elements of the one chunk that `parts` names, if a slice can select that."""
    if not is_expression(x) or not x._is_counted or tasks_of(x) or x.size == 0:
        return None
    pairs = zip(parts, x.numblocks, strict=True)
    if not all(type(i) is int and 0 <= i < count <= SUMMED_CHUNKS_MAX for i, count in pairs):
        return None
    axes = zip(parts, x.chunks, strict=True)
    return tuple(slice(sum(sizes[:i]), sum(sizes[: i + 1])) for i, sizes in axes)


class Blocks:
    """The chunks of an array, as `Array.blocks` returns them.

    Index it with integers, slices or lists of chunk numbers to get an array of those chunks. The
    result always has as many axes as the array.
    """

    def __init__(self, x: Array) -> None:
        self._x = x

    @property
    def shape(self) -> tuple[int, ...]:
        """The number of chunks along each axis."""
        return self._x.numblocks

    @property
    def size(self) -> int:
        """The total number of chunks."""
        return self._x.npartitions

    def __getitem__(self, key: Any) -> Array:
        x = self._x.copy()
        parts = list(key) if isinstance(key, tuple) else [key]
        gaps = [i for i, part in enumerate(parts) if part is Ellipsis]
        if gaps:
            parts[gaps[0] : gaps[0] + 1] = [slice(None)] * (x.ndim + 1 - len(parts))
        if len(parts) > x.ndim:
            raise IndexError(
                f"x.blocks[…]: got {len(parts)} indices for an array with {x.ndim} axes"
            )
        if len(parts) == x.ndim > 0 and (region := _region_of_chunk(x, parts)) is not None:
            return x[region]
        for axis, part in enumerate(parts):
            x = _take(x, axis, part)
        return x

    def ravel(self) -> list[Array]:
        """Return all chunks in C order.

        Returns
        -------
        list of Array
            One array for each chunk.
        """
        check_chunk_objects("x.blocks.ravel", self.size, "arrays")
        return [self[index] for index in np.ndindex(self.shape)]
