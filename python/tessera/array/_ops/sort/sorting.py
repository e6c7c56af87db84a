# SPDX-License-Identifier: Apache-2.0
"""Sorting and searching along axes in any number of chunks. All sorts are stable, whatever `kind`."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import numpy as np

from tessera.array._base.calls import make
from tessera.array._base.chunks import shape_of
from tessera.array._ops.convert import asarray
from tessera.array._ops.elementwise.table import FUNCTIONS
from tessera.array._ops.manipulation.shape import axis_of

if TYPE_CHECKING:
    from tessera.array._classes.array import Array

__all__ = [
    "argpartition",
    "argsort",
    "argtopk",
    "isin",
    "lexsort",
    "partition",
    "searchsorted",
    "sort",
    "topk",
]


def _along(what: str, a: Any, axis: int | None, order: Any = None) -> tuple[Array, int]:
    """The array and its axis; without one, all elements in a row."""
    if order is not None:
        raise ValueError(
            f"{what}: order= is not supported, because sorting by fields is not implemented"
        )
    x = asarray(a)
    if axis is None:
        return make.ravel(x), 0
    return x, axis_of(axis, x.ndim, what)


def sort(
    a: Any,
    axis: int | None = -1,
    kind: str | None = None,
    order: None = None,
    *,
    descending: bool = False,
    stable: bool | None = True,
) -> Array:
    """Sort an array along an axis.

    Parameters
    ----------
    a : array_like
        Input array.
    axis : int or None, default -1
        The axis to sort along. With None, the array is flattened first.
    kind : str, optional
        Accepted for compatibility with NumPy, and ignored.
    order : None, optional
        Must be None. Sorting by fields is not supported.
    descending : bool, default False
        Put the largest element first.
    stable : bool, default True
        Accepted for compatibility with NumPy, and ignored. Every sort is stable.

    Returns
    -------
    Array
        A sorted copy. NaN counts as larger than any number, and -0.0 as smaller than 0.0.

    Notes
    -----
    The axis may have any number of chunks, and need not fit in memory as it must in Dask. Sorting
    a long axis shuffles the data between tasks.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.sort(da.asarray([3, 1, 4, 1, 5], chunks=2)).compute()
    array([1, 1, 3, 4, 5])
    """
    return make.sort(*_along("sort", a, axis, order), descending)


def argsort(
    a: Any,
    axis: int | None = -1,
    kind: str | None = None,
    order: None = None,
    *,
    descending: bool = False,
    stable: bool | None = True,
) -> Array:
    """Return the indices that would sort an array along an axis.

    Parameters
    ----------
    a : array_like
        Input array.
    axis : int or None, default -1
        The axis to sort along. With None, the array is flattened first.
    kind : str, optional
        Accepted for compatibility with NumPy, and ignored.
    order : None, optional
        Must be None. Sorting by fields is not supported.
    descending : bool, default False
        Put the largest element first.
    stable : bool, default True
        Accepted for compatibility with NumPy, and ignored. Every sort is stable.

    Returns
    -------
    Array
        Indices of dtype int64. Equal elements keep their order, and NaN counts as the largest.

    Notes
    -----
    The axis may have any number of chunks, and need not fit in memory as it must in Dask. Sorting
    a long axis shuffles the data between tasks.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.asarray([30, 10, 20], chunks=2).argsort().compute()
    array([1, 2, 0])
    """
    return make.argsort(*_along("argsort", a, axis, order), descending)


def partition(
    a: Any, kth: Any, axis: int | None = -1, kind: str | None = None, order: None = None
) -> Array:
    """Partially sort an array, so that given positions have their sorted elements.

    Parameters
    ----------
    a : array_like
        Input array.
    kth : int or sequence of int
        The positions that get the elements they would have after sorting.
    axis : int or None, default -1
        The axis to sort along. With None, the array is flattened first.
    kind : str, optional
        Accepted for compatibility with NumPy, and ignored.
    order : None, optional
        Must be None. Sorting by fields is not supported.

    Returns
    -------
    Array
        A copy in which no larger element comes before a position in `kth`, and no smaller one after
        it.

    Notes
    -----
    Dask does not have this function. It costs as much as a full sort. Use `topk` if you need only
    the largest or smallest elements.
    """
    x, along = _along("partition", a, axis, order)
    return make.partition(x, shape_of(np.asarray(kth)), along)


def argpartition(
    a: Any, kth: Any, axis: int | None = -1, kind: str | None = None, order: None = None
) -> Array:
    """Return the indices that would partition an array along an axis.

    Parameters
    ----------
    a : array_like
        Input array.
    kth : int or sequence of int
        The positions that get the elements they would have after sorting.
    axis : int or None, default -1
        The axis to sort along. With None, the array is flattened first.
    kind : str, optional
        Accepted for compatibility with NumPy, and ignored.
    order : None, optional
        Must be None. Sorting by fields is not supported.

    Returns
    -------
    Array
        Indices of dtype int64, which put the elements in the order that `partition` describes.

    Notes
    -----
    Dask does not have this function. It costs as much as a full sort. Use `argtopk` if you need
    only the largest or smallest elements.
    """
    x, along = _along("argpartition", a, axis, order)
    return make.argpartition(x, shape_of(np.asarray(kth)), along)


def topk(a: Any, k: int, axis: int = -1, split_every: Any = None) -> Array:
    """Return the largest or smallest elements along an axis.

    Parameters
    ----------
    a : array_like
        Input array.
    k : int
        How many of the largest elements to select. A negative number selects the `-k` smallest.
    axis : int, default -1
        The axis to select along.
    split_every : int or dict, optional
        Accepted for compatibility with Dask, and ignored.

    Returns
    -------
    Array
        The elements, starting with the most extreme. If the axis is shorter than `abs(k)`, all its
        elements are returned.

    Examples
    --------
    >>> import tessera.array as da
    >>> x = da.asarray([3, 9, 1, 7, 5], chunks=2)
    >>> x.topk(2).compute()
    array([9, 7])
    >>> x.topk(-2).compute()
    array([1, 3])
    """
    x, along = _along("topk", a, axis)
    return make.topk(x, k, along)


def argtopk(a: Any, k: int, axis: int = -1, split_every: Any = None) -> Array:
    """Return the indices of the largest or smallest elements along an axis.

    Parameters
    ----------
    a : array_like
        Input array.
    k : int
        How many of the largest elements to select. A negative number selects the `-k` smallest.
    axis : int, default -1
        The axis to select along.
    split_every : int or dict, optional
        Accepted for compatibility with Dask, and ignored.

    Returns
    -------
    Array
        The indices of the elements that `topk` returns, as int64.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.asarray([3, 9, 1, 7, 5], chunks=2).argtopk(2).compute()
    array([1, 3])
    """
    x, along = _along("argtopk", a, axis)
    return make.argtopk(x, k, along)


def lexsort(keys: Any, axis: int = -1) -> Array:
    """Return the indices that would sort by several keys.

    Parameters
    ----------
    keys : sequence of array_like
        Arrays of the same shape. The last is the primary key, the one before it breaks ties, and so
        on.
    axis : int, default -1
        The axis to sort along.

    Returns
    -------
    Array
        Indices of dtype int64, with the shape of one key.

    Notes
    -----
    Dask does not have this function.
    """
    arrays = [asarray(key) for key in keys]
    if not arrays:
        raise TypeError("lexsort: at least one key is needed")
    return make.lexsort(arrays, _along("lexsort", arrays[0], axis)[1])


def searchsorted(a: Any, v: Any, side: str = "left", sorter: Any = None) -> Array:
    """Find where values would have to be inserted to keep an array sorted.

    Parameters
    ----------
    a : array_like
        A one-dimensional array in increasing order, unless you give `sorter`.
    v : array_like
        The values to look up.
    side : {"left", "right"}, default "left"
        Whether a value goes before or after the elements that are equal to it.
    sorter : array_like of int, optional
        Indices that sort the array, such as the result of `argsort`.

    Returns
    -------
    Array
        Indices of dtype int64, with the shape of `v`.

    Notes
    -----
    Dask requires `v` to be a Dask array.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.searchsorted(da.asarray([10, 20, 30], chunks=2), [5, 20, 25]).compute()
    array([0, 1, 2])
    """
    if side not in ("left", "right"):
        raise ValueError(f"searchsorted: side must be 'left' or 'right', not {side!r}")
    x = asarray(a)
    if sorter is not None:
        order = asarray(sorter)
        if order.shape != x.shape:
            raise ValueError(
                f"searchsorted: the sorter has the shape {order.shape}, but the array has the "
                f"shape {x.shape}"
            )
        x = make.take(x, order, 0)
    return make.searchsorted(x, asarray(v), side == "right")


def isin(
    element: Any,
    test_elements: Any,
    assume_unique: bool = False,
    invert: bool = False,
    *,
    kind: str | None = None,
) -> Array:
    """Return True where an element is one of the given values.

    Parameters
    ----------
    element : array_like
        Input array.
    test_elements : array_like
        The values to look for, in any shape. Convert a set to a list first.
    assume_unique : bool, default False
        Accepted for compatibility with NumPy, and ignored.
    invert : bool, default False
        Return True where an element is not one of the values.
    kind : str, optional
        Accepted for compatibility with NumPy, and ignored.

    Returns
    -------
    Array
        A boolean array with the shape of `element`. NaN never matches.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.isin(da.arange(4, chunks=2), [1, 3, 8]).compute()
    array([False,  True, False,  True])
    """
    x, tests = asarray(element), asarray(test_elements)
    if tests.dtype.kind == "O":  # such as a list with None
        return np.isin(x, tests, invert=invert)  # type: ignore[return-value]
    kinds = {x.dtype.kind, tests.dtype.kind}
    are_unlike = ("M" in kinds and not kinds.isdisjoint("biufc")) or kinds in (
        {"m", "f"},
        {"m", "c"},
    )
    found = (x != x) & False if are_unlike else make.isin(x, tests)
    return FUNCTIONS["logical_not"](found) if invert else found
