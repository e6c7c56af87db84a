# SPDX-License-Identifier: Apache-2.0
# mypy: disable-error-code="empty-body"
"""Declarations of the reductions to extreme values and their indices. `table.py` creates them."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from tessera.array._base.declare import declares
from tessera.array._ops.reduction.table import FUNCTIONS_OF_TABLE, Axis

if TYPE_CHECKING:
    from tessera.array._classes.array import Array

__all__ = ["argmax", "argmin", "max", "min", "ptp"]


@declares(FUNCTIONS_OF_TABLE)
def min(
    a: Any,
    axis: Axis = None,
    keepdims: bool = False,
    split_every: Any = None,
    out: Any = None,
    *,
    where: Any = True,
    initial: Any = None,
) -> Array:
    """Return the smallest element along the given axes.

    Parameters
    ----------
    a : array_like
        Input array.
    axis : int or tuple of int, optional
        The axes to reduce. The default is all axes.
    keepdims : bool, default False
        Keep the reduced axes in the result, with length 1.
    split_every : int or dict, optional
        Accepted for compatibility with Dask, and ignored.
    out : Array, optional
        An array to change in place so that it holds the lazy result. It keeps its dtype.
    where : array_like of bool, default True
        Include only the elements where this is true. It is broadcast to the shape of the array.
    initial : scalar, optional
        A value that is included in each reduction as an extra element. It is required with `where`.

    Returns
    -------
    Array
        The minima. The result is NaN if an element is NaN; `nanmin` skips those.

    Notes
    -----
    Unlike in NumPy and Dask, complex numbers are not ordered and raise TypeError. Dask does not
    have the parameters `where` and `initial`.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.asarray([[3, 1], [2, 8]]).min(axis=0).compute()
    array([2, 1])
    """


@declares(FUNCTIONS_OF_TABLE)
def max(
    a: Any,
    axis: Axis = None,
    keepdims: bool = False,
    split_every: Any = None,
    out: Any = None,
    *,
    where: Any = True,
    initial: Any = None,
) -> Array:
    """Return the largest element along the given axes.

    Parameters
    ----------
    a : array_like
        Input array.
    axis : int or tuple of int, optional
        The axes to reduce. The default is all axes.
    keepdims : bool, default False
        Keep the reduced axes in the result, with length 1.
    split_every : int or dict, optional
        Accepted for compatibility with Dask, and ignored.
    out : Array, optional
        An array to change in place so that it holds the lazy result. It keeps its dtype.
    where : array_like of bool, default True
        Include only the elements where this is true. It is broadcast to the shape of the array.
    initial : scalar, optional
        A value that is included in each reduction as an extra element. It is required with `where`.

    Returns
    -------
    Array
        The maxima. The result is NaN if an element is NaN; `nanmax` skips those.

    Notes
    -----
    Unlike in NumPy and Dask, complex numbers are not ordered and raise TypeError. Dask does not
    have the parameters `where` and `initial`.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.asarray([[3, 1], [2, 8]]).max(axis=0).compute()
    array([3, 8])
    """


@declares(FUNCTIONS_OF_TABLE)
def argmin(
    a: Any,
    axis: Axis = None,
    keepdims: bool = False,
    split_every: Any = None,
    out: Any = None,
    *,
    where: Any = True,
    initial: Any = None,
) -> Array:
    """Return the index of the first smallest element along the given axes.

    Parameters
    ----------
    a : array_like
        Input array.
    axis : int or tuple of int, optional
        The axes to reduce. The default is all axes.
    keepdims : bool, default False
        Keep the reduced axes in the result, with length 1.
    split_every : int or dict, optional
        Accepted for compatibility with Dask, and ignored.
    out : Array, optional
        An array to change in place so that it holds the lazy result. It keeps its dtype.
    where : array_like of bool, default True
        Include only the elements where this is true. It is broadcast to the shape of the array.
    initial : scalar, optional
        Not supported by this reduction. Anything but None raises ValueError.

    Returns
    -------
    Array
        Indices of dtype int64. If several axes are reduced, an index counts their elements in C
        order. It is -1 if `where` selects no element.

    Notes
    -----
    Unlike in NumPy and Dask, complex numbers are not ordered and raise TypeError. Dask does not
    accept a tuple of axes or `where`.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.asarray([[3, 1], [2, 8]]).argmin(axis=1).compute()
    array([1, 0])
    """


@declares(FUNCTIONS_OF_TABLE)
def argmax(
    a: Any,
    axis: Axis = None,
    keepdims: bool = False,
    split_every: Any = None,
    out: Any = None,
    *,
    where: Any = True,
    initial: Any = None,
) -> Array:
    """Return the index of the first largest element along the given axes.

    Parameters
    ----------
    a : array_like
        Input array.
    axis : int or tuple of int, optional
        The axes to reduce. The default is all axes.
    keepdims : bool, default False
        Keep the reduced axes in the result, with length 1.
    split_every : int or dict, optional
        Accepted for compatibility with Dask, and ignored.
    out : Array, optional
        An array to change in place so that it holds the lazy result. It keeps its dtype.
    where : array_like of bool, default True
        Include only the elements where this is true. It is broadcast to the shape of the array.
    initial : scalar, optional
        Not supported by this reduction. Anything but None raises ValueError.

    Returns
    -------
    Array
        Indices of dtype int64. If several axes are reduced, an index counts their elements in C
        order. It is -1 if `where` selects no element.

    Notes
    -----
    Unlike in NumPy and Dask, complex numbers are not ordered and raise TypeError. Dask does not
    accept a tuple of axes or `where`.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.asarray([[3, 1], [2, 8]]).argmax(axis=1).compute()
    array([0, 1])
    """


@declares(FUNCTIONS_OF_TABLE)
def ptp(
    a: Any,
    axis: Axis = None,
    keepdims: bool = False,
    split_every: Any = None,
    out: Any = None,
    *,
    where: Any = True,
    initial: Any = None,
) -> Array:
    """Return the maximum minus the minimum along the given axes.

    Parameters
    ----------
    a : array_like
        Input array.
    axis : int or tuple of int, optional
        The axes to reduce. The default is all axes.
    keepdims : bool, default False
        Keep the reduced axes in the result, with length 1.
    split_every : int or dict, optional
        Accepted for compatibility with Dask, and ignored.
    out : Array, optional
        An array to change in place so that it holds the lazy result. It keeps its dtype.
    where : array_like of bool, default True
        Include only the elements where this is true. It is broadcast to the shape of the array.
    initial : scalar, optional
        A value that is included in each reduction as an extra element.

    Returns
    -------
    Array
        The ranges. A range is 0 if `where` selects no element.

    Notes
    -----
    Dask has only the parameters `a` and `axis`.
    """
