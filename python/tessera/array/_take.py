# SPDX-License-Identifier: Apache-2.0
"""Elements by arrays of indices."""

from __future__ import annotations

import itertools
from typing import TYPE_CHECKING, Any

import numpy as np

from tessera import _core
from tessera.array._adapt import Masked
from tessera.array._call import make
from tessera.array._convert import asarray
from tessera.array._elementwise import FUNCTIONS
from tessera.array._methods import MEMBERS, method
from tessera.array._shape import axis_of, moveaxis, ravel, reshape

if TYPE_CHECKING:
    from collections.abc import Sequence

    from tessera.array._array import Array

__all__ = ["insert", "put", "put_along_axis", "shuffle", "take", "take_along_axis"]


def index_array(given: Any) -> Array:
    """Indices or a mask as an array. NumPy's are copied, since their owner may change them."""
    if isinstance(given, (_core.Array, Masked)):
        return asarray(given)
    data = np.array(given)
    if data.dtype.kind in "iu" or (data.size == 0 and not isinstance(given, np.ndarray)):
        return asarray(data.astype(np.int64, copy=False))
    if data.dtype.kind != "b":
        raise IndexError(f"indices are integers or booleans, not {data.dtype}")
    return asarray(data)


def along(a: Any, axis: int | None, what: str) -> tuple[Array, int]:
    """An array and one of its axes, counted from the first; None is that of all its elements."""
    x = ravel(a) if axis is None else asarray(a)
    return x, axis_of(axis or 0, x.ndim, what)


def bounded(indices: Any, size: int, mode: str) -> Array:
    """Indices of which those out of range "raise", "wrap" around or "clip" to the ends."""
    found = index_array(indices)
    if mode == "raise":
        return found.astype(np.int64) if found.dtype == bool else found
    if mode not in ("wrap", "clip"):
        raise ValueError(f"the mode of indices is 'raise', 'wrap' or 'clip', not {mode!r}")
    found = found.astype(np.int64)
    return found % size if mode == "wrap" else FUNCTIONS["clip"](found, 0, size - 1)


def take(a: Any, indices: Any, axis: int | None = 0, *, mode: str = "raise") -> Array:
    """The elements `indices` of an axis: the first, as in Dask, unless it is None."""
    x, axis = along(a, axis, "take")
    return make.take(x, bounded(indices, x.shape[axis], mode), axis)


def _take_method(
    self: Array, indices: Any, axis: int | None = None, *, mode: str = "raise"
) -> Array:
    """The elements `indices` of an axis, or of all in C order."""
    return take(self, indices, axis, mode=mode)


MEMBERS["take"] = _take_method


def take_along_axis(arr: Any, indices: Any, axis: int | None = -1) -> Array:
    """Of each line along an axis the elements that the same line of `indices` names."""
    x, axis = along(arr, axis, "take_along_axis")
    return make.take_along_axis(x, index_array(indices), axis)


def _become(x: Array, made: Array) -> None:
    _core.replace(x, reshape(made, x.shape).rechunk(x.chunks))


def put_along_axis(arr: Array, indices: Any, values: Any, axis: int | None) -> None:
    """Assigns to what take_along_axis() reads."""
    x, axis = along(arr, axis, "put_along_axis")
    _become(arr, make.put_along_axis(x, index_array(indices), asarray(values, x.dtype), axis))


@method
def put(a: Array, ind: Any, v: Any, mode: str = "raise") -> None:
    """Assigns to elements by their numbers in C order; values are repeated as needed."""
    indices, values = ravel(bounded(ind, a.size, mode)), ravel(asarray(v, a.dtype))
    if values.size > 0:
        values = make.tile(values, (-(-indices.size // values.size),))[: indices.size]
        _become(a, make.put(ravel(a), indices, values, 0))


@method
def shuffle(x: Array, indexer: Sequence[Sequence[int]], axis: int, chunks: str = "auto") -> Array:
    """Groups of indices along an axis, one after the other, and each within one chunk."""
    axis = axis_of(axis, x.ndim, "shuffle")
    if chunks != "auto" or not all(isinstance(group, (list, np.ndarray)) for group in indexer):
        raise ValueError(
            "shuffle: the indexer is a list of lists of indices, and chunks are 'auto'"
        )
    usual = x.shape[axis] // x.numblocks[axis]
    sizes = [0]
    for group in indexer:
        if sizes[-1] >= usual or sizes[-1] + len(group) > 1.25 * usual:
            sizes.append(0)
        sizes[-1] += len(group)
    taken = take(x, list(itertools.chain.from_iterable(indexer)), axis)
    return taken.rechunk({axis: tuple(size for size in sizes if size > 0) or (0,)})


def insert(arr: Any, obj: Any, values: Any, axis: int | None = None) -> Array:
    """`arr` with `values` before the elements `obj` of an axis."""
    x, axis = along(arr, axis, "insert")
    indices = index_array(range(x.shape[axis])[obj] if isinstance(obj, slice) else obj)
    if indices.dtype == bool:
        indices = make.flatnonzero(indices)
    added = asarray(values, x.dtype)
    if indices.ndim == 0:
        added = moveaxis(added[(None,) * (x.ndim - added.ndim)], 0, axis)
    return make.insert(x, indices, added, axis)
