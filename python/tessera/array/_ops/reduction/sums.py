# SPDX-License-Identifier: Apache-2.0
# mypy: disable-error-code="empty-body"
"""Declarations of sums, products, moments and logical reductions. `table.py` creates them."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from tessera.array._base.declare import declares
from tessera.array._ops.reduction.table import FUNCTIONS_OF_TABLE, Axis

if TYPE_CHECKING:
    from numpy.typing import DTypeLike

    from tessera.array._classes.array import Array

__all__ = ["all", "any", "count_nonzero", "mean", "prod", "std", "sum", "var"]


@declares(FUNCTIONS_OF_TABLE)
def sum(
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
    """Return the sum of the elements along the given axes.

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
        The sums. By default, booleans and integers give int64, or uint64 if they are unsigned.

    Notes
    -----
    The rounding of a floating-point result depends on the chunks, but not on the number of threads
    or workers. Dask does not have the parameters `where` and `initial`.

    Examples
    --------
    >>> import tessera.array as da
    >>> x = da.arange(6, chunks=2).reshape(2, 3)
    >>> x.sum(axis=0).compute()
    array([3, 5, 7])
    >>> int(da.sum(x, where=x > 3))
    9
    """


@declares(FUNCTIONS_OF_TABLE)
def prod(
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
    """Return the product of the elements along the given axes.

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
        The products. By default, booleans and integers give int64, or uint64 if they are unsigned.

    Notes
    -----
    Dask does not have the parameters `where` and `initial`.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.asarray([[1, 2], [3, 4]]).prod(axis=1).compute()
    array([ 2, 12])
    """


@declares(FUNCTIONS_OF_TABLE)
def mean(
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
    """Return the arithmetic mean along the given axes.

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
        The means. By default, booleans and integers give float64.

    Notes
    -----
    The rounding of a floating-point result depends on the chunks, but not on the number of threads
    or workers. Dask does not have the parameter `where`.

    Examples
    --------
    >>> import tessera.array as da
    >>> x = da.arange(6, chunks=2).reshape(2, 3)
    >>> x.mean(axis=0).compute()
    array([1.5, 2.5, 3.5])
    >>> float(x.mean())
    2.5
    """


@declares(FUNCTIONS_OF_TABLE)
def var(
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
    """Return the variance along the given axes.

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
        The sum of the squared distances from the mean, divided by the number of elements minus
        `ddof`. By default, booleans and integers give float64.

    Notes
    -----
    Dask does not have the parameters `correction` and `where`.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.asarray([[1, 3], [2, 8]]).var(axis=1, ddof=1).compute()
    array([ 2., 18.])
    """


@declares(FUNCTIONS_OF_TABLE)
def std(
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
    """Return the standard deviation along the given axes.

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
        The square root of the variance. By default, booleans and integers give float64.

    Notes
    -----
    Dask does not have the parameters `correction` and `where`.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.asarray([[1, 3], [2, 8]]).std(axis=1).compute()
    array([1., 3.])
    """


@declares(FUNCTIONS_OF_TABLE)
def any(
    a: Any,
    axis: Axis = None,
    keepdims: bool = False,
    split_every: Any = None,
    out: Any = None,
    *,
    where: Any = True,
    initial: Any = None,
) -> Array:
    """Return whether any element along the given axes is nonzero.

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
        A boolean array. It is false where there are no elements.

    Notes
    -----
    Dask does not have the parameters `where` and `initial`.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.asarray([[0, 0], [0, 1]]).any(axis=1).compute()
    array([False,  True])
    """


@declares(FUNCTIONS_OF_TABLE)
def all(
    a: Any,
    axis: Axis = None,
    keepdims: bool = False,
    split_every: Any = None,
    out: Any = None,
    *,
    where: Any = True,
    initial: Any = None,
) -> Array:
    """Return whether all elements along the given axes are nonzero.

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
        A boolean array. It is true where there are no elements.

    Notes
    -----
    Dask does not have the parameters `where` and `initial`.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.asarray([[1, 1], [0, 1]]).all(axis=1).compute()
    array([ True, False])
    """


@declares(FUNCTIONS_OF_TABLE)
def count_nonzero(
    a: Any,
    axis: Axis = None,
    keepdims: bool = False,
    split_every: Any = None,
    out: Any = None,
    *,
    where: Any = True,
    initial: Any = None,
) -> Array:
    """Count the nonzero elements along the given axes.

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
    initial : int, optional
        A number that is added to each count.

    Returns
    -------
    Array
        The counts, as int64.

    Notes
    -----
    Dask has only the parameters `a` and `axis`.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.count_nonzero(da.asarray([[0, 5], [2, 7]]), axis=1).compute()
    array([1, 2])
    """
