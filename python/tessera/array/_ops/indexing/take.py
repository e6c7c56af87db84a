# SPDX-License-Identifier: Apache-2.0
"""Elements by arrays of indices."""

from __future__ import annotations

import itertools
from functools import partial
from typing import TYPE_CHECKING, Any

import numpy as np

from tessera import _core
from tessera._util import policy
from tessera.array._base.adapt import become
from tessera.array._base.calls import make
from tessera.array._base.dtypes import can_replace
from tessera.array._chunking.selections import in_local_parts
from tessera.array._functions.known_sizes import built_on
from tessera.array._ops.convert import asarray, index_array
from tessera.array._ops.elementwise.table import FUNCTIONS
from tessera.array._ops.manipulation.shape import axis_of, moveaxis, ravel, reshape

if TYPE_CHECKING:
    from collections.abc import Sequence

    from tessera.array._classes.array import Array

__all__ = ["insert", "put", "put_along_axis", "shuffle", "take", "take_along_axis"]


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
        raise ValueError(f"mode must be 'raise', 'wrap' or 'clip', not {mode!r}")
    found = found.astype(np.int64)
    return found % size if mode == "wrap" else FUNCTIONS["clip"](found, 0, size - 1)


def _is_key(a: Any, indices: Any) -> bool:
    """Dask's `take` is plain indexing, unless lazy indices select from a NumPy array."""
    is_from_numpy = isinstance(a, np.ndarray) and isinstance(indices, _core.Array)
    if is_from_numpy or not policy.indexes_like_dask:
        return False
    if isinstance(indices, slice):
        return True
    return (index := index_array(indices)).dtype == bool and index.ndim > 0


def take(a: Any, indices: Any, axis: int | None = 0, *, mode: str = "raise") -> Array:
    """Select elements by their indices along an axis.

    Parameters
    ----------
    a : array_like
        Input array.
    indices : array_like of int
        The indices, in any shape. They may be a lazy array.
    axis : int or None, default 0
        The axis to select along. With None, the array is flattened first.
    mode : {"raise", "wrap", "clip"}, default "raise"
        What to do with an index that is out of range: fail, take it modulo the length, or move it
        to the nearest end.

    Returns
    -------
    Array
        An array in which the axes of `indices` replace `axis`.

    Notes
    -----
    The default axis is 0, as in Dask. NumPy and the method `Array.take` flatten by default. Dask
    does not accept indices with several axes, or `mode`.

    Booleans stand for the indices 0 and 1, as in NumPy. Under `python -m tessera` they select the
    positions where they are true, as in Dask.

    If `axis` is too long for one chunk, the call may compute lazy indices to plan the shuffle. If
    they are expensive to compute, persist them first.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.take(da.arange(0, 50, 10, chunks=2), [4, 0, 0]).compute()
    array([40,  0,  0])
    """
    x, axis = along(a, axis, "take")
    key = (*[slice(None)] * axis, indices)
    if _is_key(a, indices) and mode == "raise":
        return x[key]
    index = bounded(indices, x.shape[axis], mode)
    made: Array = in_local_parts(x, key, make.take(x, index, axis))
    return made


def take_along_axis(arr: Any, indices: Any, axis: int | None = -1) -> Array:
    """Select different elements from each line along an axis.

    Parameters
    ----------
    arr : array_like
        Input array.
    indices : array_like of int
        The indices to take from each line, such as the result of `argsort`. It has as many axes as
        `arr`.
    axis : int or None, default -1
        The axis to select along. With None, the array is flattened first.

    Returns
    -------
    Array
        The selected elements, with the length of `indices` along `axis`.

    Notes
    -----
    Dask does not have this function.

    Examples
    --------
    >>> import tessera.array as da
    >>> x = da.asarray([[3, 1], [2, 8]])
    >>> da.take_along_axis(x, x.argmax(axis=1, keepdims=True), axis=1).compute()
    array([[3],
           [8]])
    """
    x, axis = along(arr, axis, "take_along_axis")
    return make.take_along_axis(x, index_array(indices), axis)


def _become(x: Array, made: Array) -> None:
    if not isinstance(x, _core.Array):
        raise TypeError(f"only a Tessera array can be changed in place, not {type(x).__name__}")
    become(x, reshape(made, x.shape).rechunk(x.chunks))


def put_along_axis(arr: Array, indices: Any, values: Any, axis: int | None) -> None:
    """Assign in place to the elements that `take_along_axis` would select.

    Parameters
    ----------
    arr : Array
        The array to change. The assignment is lazy.
    indices : array_like of int
        The indices to assign to in each line. It has as many axes as `arr`.
    values : array_like
        The new values, which are broadcast to the shape of `indices`.
    axis : int or None
        The axis that the indices refer to. With None, they refer to the flattened array.

    Notes
    -----
    Dask does not have this function.
    """
    x, axis = along(arr, axis, "put_along_axis")
    _become(arr, make.put_along_axis(x, index_array(indices), asarray(values, x.dtype), axis))


def put(a: Array, ind: Any, v: Any, mode: str = "raise") -> None:
    """Assign in place to elements, given their indices in the flattened array.

    Parameters
    ----------
    a : Array
        The array to change. The assignment is lazy.
    ind : array_like of int
        The flat indices, in C order.
    v : array_like
        The new values. They are repeated if there are fewer values than indices.
    mode : {"raise", "wrap", "clip"}, default "raise"
        What to do with an index that is out of range: fail, take it modulo the length, or move it
        to the nearest end.

    Notes
    -----
    Dask does not have this function.
    """
    indices, values = ravel(bounded(ind, a.size, mode)), ravel(asarray(v, a.dtype))
    if values.size > 0:
        values = make.tile(values, (-(-indices.size // values.size),))[: indices.size]
        _become(a, make.put(ravel(a), indices, values, 0))


def shuffle(x: Array, indexer: Sequence[Sequence[int]], axis: int, chunks: str = "auto") -> Array:
    """Reorder an axis so that each group of indices lies within one chunk.

    Parameters
    ----------
    x : Array
        Input array.
    indexer : list of list of int
        The groups of indices, in the order in which the result has them.
    axis : int
        The axis to reorder.
    chunks : str, default "auto"
        Must be "auto".

    Returns
    -------
    Array
        The reordered array. Small groups are merged into chunks of about the average input length.

    Examples
    --------
    >>> import tessera.array as da
    >>> x = da.arange(0, 60, 10, chunks=3).shuffle([[5, 0], [1, 2, 3, 4]], axis=0)
    >>> x.compute()
    array([50,  0, 10, 20, 30, 40])
    >>> x.chunks
    ((2, 4),)
    """
    axis = axis_of(axis, x.ndim, "shuffle")
    if chunks != "auto" or not all(isinstance(group, (list, np.ndarray)) for group in indexer):
        raise ValueError(
            "shuffle: the indexer must be a list of lists of indices, and chunks must be 'auto'"
        )
    usual = x.shape[axis] // x.numblocks[axis]
    sizes = [0]
    for group in indexer:
        if sizes[-1] >= usual or sizes[-1] + len(group) > 1.25 * usual:
            sizes.append(0)
        sizes[-1] += len(group)
    taken = take(x, list(itertools.chain.from_iterable(indexer)), axis)
    return taken.rechunk({axis: tuple(size for size in sizes if size > 0) or (0,)})


def _promoted(x: Array, values: Any) -> Array:
    """Dask concatenates the values with `x`. It accepts only a scalar or a lazy array."""
    if not isinstance(values, _core.Array):
        if isinstance(values, (list, tuple)) or np.ndim(values) > 0:
            return x
        values = np.asarray(values)
    if not can_replace(values.dtype, x.dtype):
        return x
    return x.astype(np.promote_types(x.dtype, values.dtype), copy=False)


def insert(arr: Any, obj: Any, values: Any, axis: int | None = None) -> Array:
    """Insert values before the given indices along an axis.

    Parameters
    ----------
    arr : array_like
        Input array.
    obj : int, slice or array_like
        The indices of `arr` before which to insert, or a boolean mask of them.
    values : array_like
        The values to insert. They are cast to the dtype of `arr`.
    axis : int, optional
        The axis to insert along. By default the array is flattened first.

    Returns
    -------
    Array
        A new array. `arr` is not changed.

    Notes
    -----
    Dask requires `axis`, and indices in increasing order. A scalar or a lazy array that is
    inserted along an axis gives the common dtype of both, as in Dask.
    """
    if axis is not None:
        arr = _promoted(asarray(arr), values)
    x, axis = along(arr, axis, "insert")
    indices = index_array(range(x.shape[axis])[obj] if isinstance(obj, slice) else obj)
    if indices.dtype == bool:
        indices = make.flatnonzero(indices)
    added = asarray(values, x.dtype)
    if indices.ndim == 0:
        added = moveaxis(added[(None,) * (x.ndim - added.ndim)], 0, axis)
    made: Array = built_on(partial(make.insert, x, indices, added, axis), [indices])
    return made


def _take_method(
    self: Array, indices: Any, axis: int | None = None, *, mode: str = "raise"
) -> Array:
    """Select elements by their indices along an axis.

    Parameters
    ----------
    indices : array_like of int
        The indices, in any shape. They may be a lazy array.
    axis : int, optional
        The axis to select along. By default the array is flattened first, as in NumPy.
    mode : {"raise", "wrap", "clip"}, default "raise"
        What to do with an index that is out of range: fail, take it modulo the length, or move it
        to the nearest end.

    Returns
    -------
    Array
        An array in which the axes of `indices` replace `axis`.

    Notes
    -----
    Dask does not have this method. The function `tessera.array.take` has the default axis 0.
    """
    x, axis = along(self, axis, "take")
    return make.take(x, bounded(indices, x.shape[axis], mode), axis)
