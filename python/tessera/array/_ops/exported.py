# SPDX-License-Identifier: Apache-2.0
# mypy: disable-error-code="empty-body"
"""Declarations of the functions that `derived.py` creates from the rows TSI_EXPORT."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from tessera.array._base.declare import declares
from tessera.array._ops.derived import FUNCTIONS

if TYPE_CHECKING:
    from tessera.array._classes.array import Array

__all__ = [
    "argwhere",
    "diag",
    "digitize",
    "kron",
    "moving_max",
    "moving_mean",
    "moving_min",
    "moving_sum",
    "union1d",
    "vdot",
]


@declares(FUNCTIONS)
def argwhere(a: Any) -> Array:
    """Return the indices of the nonzero elements, one row for each.

    Parameters
    ----------
    a : array_like
        Input array.

    Returns
    -------
    Array
        An int64 matrix with a column for each axis of `a`.

    Notes
    -----
    The size of the result depends on the data, so asking for its `shape` computes.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.argwhere(da.asarray([[0, 5], [7, 0]])).compute()
    array([[0, 1],
           [1, 0]])
    """


@declares(FUNCTIONS)
def vdot(a: Any, b: Any) -> Array:
    """Return the dot product of the flattened arrays, with `a` conjugated.

    Parameters
    ----------
    a, b : array_like
        Arrays with the same number of elements.

    Returns
    -------
    Array
        An array without axes.
    """


@declares(FUNCTIONS)
def kron(a: Any, b: Any) -> Array:
    """Return the Kronecker product of two arrays.

    Parameters
    ----------
    a, b : array_like
        The factors.

    Returns
    -------
    Array
        An array of blocks, each of which is `b` times one element of `a`.

    Notes
    -----
    Dask does not have this function.
    """


@declares(FUNCTIONS)
def diag(v: Any, k: int = 0) -> Array:
    """Return a diagonal of a matrix, or a matrix with `v` on a diagonal.

    Parameters
    ----------
    v : array_like
        A matrix or a vector.
    k : int, default 0
        The diagonal: 0 is the main one, positive numbers are above it, and negative numbers below.

    Returns
    -------
    Array
        A vector if `v` is a matrix. Otherwise a square matrix with zeros off the diagonal.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.diag(da.asarray([1, 2])).compute()
    array([[1, 0],
           [0, 2]])
    """


@declares(FUNCTIONS)
def moving_sum(x: Any, window: int, axis: int = -1) -> Array:
    """Return the sum of each complete window along an axis.

    Parameters
    ----------
    x : array_like
        Input array.
    window : int
        Number of consecutive elements in a window. It must not exceed the length of the axis.
    axis : int, default -1
        The axis along which the window moves.

    Returns
    -------
    Array
        One value for each window, so the axis is shorter by `window - 1`. A NaN affects only the
        windows that contain it.

    Notes
    -----
    Dask does not have this function. The cost does not grow with the length of the window.
    """


@declares(FUNCTIONS)
def moving_mean(x: Any, window: int, axis: int = -1) -> Array:
    """Return the mean of each complete window along an axis.

    Parameters
    ----------
    x : array_like
        Input array.
    window : int
        Number of consecutive elements in a window. It must not exceed the length of the axis.
    axis : int, default -1
        The axis along which the window moves.

    Returns
    -------
    Array
        One value for each window, so the axis is shorter by `window - 1`. A NaN affects only the
        windows that contain it.

    Notes
    -----
    Dask does not have this function. The cost does not grow with the length of the window.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.moving_mean(da.asarray([1, 3, 5, 11], chunks=2), 2).compute()
    array([2., 4., 8.])
    """


@declares(FUNCTIONS)
def moving_min(x: Any, window: int, axis: int = -1) -> Array:
    """Return the minimum of each complete window along an axis.

    Parameters
    ----------
    x : array_like
        Input array.
    window : int
        Number of consecutive elements in a window. It must not exceed the length of the axis.
    axis : int, default -1
        The axis along which the window moves.

    Returns
    -------
    Array
        One value for each window, so the axis is shorter by `window - 1`. A NaN affects only the
        windows that contain it.

    Notes
    -----
    Dask does not have this function. The cost does not grow with the length of the window.
    """


@declares(FUNCTIONS)
def moving_max(x: Any, window: int, axis: int = -1) -> Array:
    """Return the maximum of each complete window along an axis.

    Parameters
    ----------
    x : array_like
        Input array.
    window : int
        Number of consecutive elements in a window. It must not exceed the length of the axis.
    axis : int, default -1
        The axis along which the window moves.

    Returns
    -------
    Array
        One value for each window, so the axis is shorter by `window - 1`. A NaN affects only the
        windows that contain it.

    Notes
    -----
    Dask does not have this function. The cost does not grow with the length of the window.
    """


@declares(FUNCTIONS)
def union1d(ar1: Any, ar2: Any) -> Array:
    """Return the sorted, unique values that are in either array.

    Parameters
    ----------
    ar1 : array_like
        The first array, which is flattened.
    ar2 : array_like
        The second array, which is flattened.

    Returns
    -------
    Array
        A one-dimensional array.

    Notes
    -----
    The size of the result depends on the data, so asking for its `shape` computes.
    """


@declares(FUNCTIONS)
def digitize(a: Any, bins: Any, right: bool = False) -> Array:
    """Return the index of the bin that each element belongs to.

    Parameters
    ----------
    a : array_like
        Input array.
    bins : array_like
        The edges of the bins, in increasing or decreasing order.
    right : bool, default False
        If true, an element on an edge belongs to the bin of smaller values. Otherwise it belongs to
        the bin of larger values.

    Returns
    -------
    Array
        Indices from 0 to `len(bins)`, as int64, with the shape of `a`.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.digitize(da.asarray([0.5, 1.0, 7.0]), [1, 5]).compute()
    array([0, 1, 2])
    """
