# SPDX-License-Identifier: Apache-2.0
# mypy: disable-error-code="empty-body"
"""Declarations of the reductions that skip NaN. `table.py` creates them."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from tessera.array._base.declare import declares
from tessera.array._ops.reduction.table import FUNCTIONS_OF_TABLE, Axis

if TYPE_CHECKING:
    from numpy.typing import DTypeLike

    from tessera.array._classes.array import Array

__all__ = [
    "nanargmax",
    "nanargmin",
    "nanmax",
    "nanmean",
    "nanmin",
    "nanprod",
    "nanstd",
    "nansum",
    "nanvar",
]


@declares(FUNCTIONS_OF_TABLE)
def nansum(
    a: Any,
    axis: Axis = None,
    dtype: DTypeLike | None = None,
    keepdims: bool = False,
    split_every: Any = None,
    out: Any = None,
    *,
    where: Any = True,
    initial: Any = None,
) -> Array:
    """Return the sum along the given axes, skipping NaN.

    Parameters
    ----------
    a : array_like
        Input array.
    axis : int or tuple of int, optional
        The axes to reduce. The default is all axes.
    dtype : dtype, optional
        Dtype to which the elements are cast before the reduction, and of the result.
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
        The sums. A sum is 0 if all its elements are NaN.

    Notes
    -----
    Dask does not have the parameters `where` and `initial`.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.nansum(da.asarray([[1, da.nan], [2, 3]]), axis=1).compute()
    array([1., 5.])
    """


@declares(FUNCTIONS_OF_TABLE)
def nanprod(
    a: Any,
    axis: Axis = None,
    dtype: DTypeLike | None = None,
    keepdims: bool = False,
    split_every: Any = None,
    out: Any = None,
    *,
    where: Any = True,
    initial: Any = None,
) -> Array:
    """Return the product along the given axes, skipping NaN.

    Parameters
    ----------
    a : array_like
        Input array.
    axis : int or tuple of int, optional
        The axes to reduce. The default is all axes.
    dtype : dtype, optional
        Dtype to which the elements are cast before the reduction, and of the result.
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
        The products. A product is 1 if all its elements are NaN.

    Notes
    -----
    Dask does not have the parameters `where` and `initial`.
    """


@declares(FUNCTIONS_OF_TABLE)
def nanmean(
    a: Any,
    axis: Axis = None,
    dtype: DTypeLike | None = None,
    keepdims: bool = False,
    split_every: Any = None,
    out: Any = None,
    *,
    where: Any = True,
    initial: Any = None,
) -> Array:
    """Return the arithmetic mean along the given axes, skipping NaN.

    Parameters
    ----------
    a : array_like
        Input array.
    axis : int or tuple of int, optional
        The axes to reduce. The default is all axes.
    dtype : dtype, optional
        Dtype to which the elements are cast before the reduction, and of the result.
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
        The means. A mean is NaN if all its elements are NaN.

    Notes
    -----
    Dask does not have the parameter `where`.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.nanmean(da.asarray([[1, da.nan], [2, 3]]), axis=1).compute()
    array([1. , 2.5])
    """


@declares(FUNCTIONS_OF_TABLE)
def nanvar(
    a: Any,
    axis: Axis = None,
    dtype: DTypeLike | None = None,
    keepdims: bool = False,
    ddof: float = 0,
    split_every: Any = None,
    out: Any = None,
    *,
    correction: float | None = None,
    where: Any = True,
) -> Array:
    """Return the variance along the given axes, skipping NaN.

    Parameters
    ----------
    a : array_like
        Input array.
    axis : int or tuple of int, optional
        The axes to reduce. The default is all axes.
    dtype : dtype, optional
        Dtype to which the elements are cast before the reduction, and of the result.
    keepdims : bool, default False
        Keep the reduced axes in the result, with length 1.
    ddof : float, default 0
        Delta degrees of freedom. The divisor is the number of elements minus `ddof`.
    split_every : int or dict, optional
        Accepted for compatibility with Dask, and ignored.
    out : Array, optional
        An array to change in place so that it holds the lazy result. It keeps its dtype.
    correction : float, optional
        The array API's name for `ddof`. If you give it, it replaces `ddof`.
    where : array_like of bool, default True
        Include only the elements where this is true. It is broadcast to the shape of the array.

    Returns
    -------
    Array
        The variances. NaN does not count towards the number of elements.

    Notes
    -----
    Dask does not have the parameters `correction` and `where`.
    """


@declares(FUNCTIONS_OF_TABLE)
def nanstd(
    a: Any,
    axis: Axis = None,
    dtype: DTypeLike | None = None,
    keepdims: bool = False,
    ddof: float = 0,
    split_every: Any = None,
    out: Any = None,
    *,
    correction: float | None = None,
    where: Any = True,
) -> Array:
    """Return the standard deviation along the given axes, skipping NaN.

    Parameters
    ----------
    a : array_like
        Input array.
    axis : int or tuple of int, optional
        The axes to reduce. The default is all axes.
    dtype : dtype, optional
        Dtype to which the elements are cast before the reduction, and of the result.
    keepdims : bool, default False
        Keep the reduced axes in the result, with length 1.
    ddof : float, default 0
        Delta degrees of freedom. The divisor is the number of elements minus `ddof`.
    split_every : int or dict, optional
        Accepted for compatibility with Dask, and ignored.
    out : Array, optional
        An array to change in place so that it holds the lazy result. It keeps its dtype.
    correction : float, optional
        The array API's name for `ddof`. If you give it, it replaces `ddof`.
    where : array_like of bool, default True
        Include only the elements where this is true. It is broadcast to the shape of the array.

    Returns
    -------
    Array
        The square root of `nanvar`.

    Notes
    -----
    Dask does not have the parameters `correction` and `where`.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.nanstd(da.asarray([[1, da.nan, 5]]), axis=1).compute()
    array([2.])
    """


@declares(FUNCTIONS_OF_TABLE)
def nanmin(
    a: Any,
    axis: Axis = None,
    keepdims: bool = False,
    split_every: Any = None,
    out: Any = None,
    *,
    where: Any = True,
    initial: Any = None,
) -> Array:
    """Return the smallest element along the given axes, skipping NaN.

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
        The minima. A minimum is NaN if all its elements are NaN.

    Notes
    -----
    Unlike in NumPy and Dask, complex numbers are not ordered and raise TypeError. Dask does not
    have the parameters `where` and `initial`.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.nanmin(da.asarray([[1, da.nan], [2, 3]]), axis=1).compute()
    array([1., 2.])
    """


@declares(FUNCTIONS_OF_TABLE)
def nanmax(
    a: Any,
    axis: Axis = None,
    keepdims: bool = False,
    split_every: Any = None,
    out: Any = None,
    *,
    where: Any = True,
    initial: Any = None,
) -> Array:
    """Return the largest element along the given axes, skipping NaN.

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
        The maxima. A maximum is NaN if all its elements are NaN.

    Notes
    -----
    Unlike in NumPy and Dask, complex numbers are not ordered and raise TypeError. Dask does not
    have the parameters `where` and `initial`.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.nanmax(da.asarray([[1, da.nan], [2, 3]]), axis=1).compute()
    array([1., 3.])
    """


@declares(FUNCTIONS_OF_TABLE)
def nanargmin(
    a: Any,
    axis: Axis = None,
    keepdims: bool = False,
    split_every: Any = None,
    out: Any = None,
    *,
    where: Any = True,
    initial: Any = None,
) -> Array:
    """Return the index of the first smallest element along the given axes, skipping NaN.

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
    If all elements are NaN, the compute raises ValueError. Dask does not accept a tuple of axes or
    `where`.
    """


@declares(FUNCTIONS_OF_TABLE)
def nanargmax(
    a: Any,
    axis: Axis = None,
    keepdims: bool = False,
    split_every: Any = None,
    out: Any = None,
    *,
    where: Any = True,
    initial: Any = None,
) -> Array:
    """Return the index of the first largest element along the given axes, skipping NaN.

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
    If all elements are NaN, the compute raises ValueError. Dask does not accept a tuple of axes or
    `where`.
    """
