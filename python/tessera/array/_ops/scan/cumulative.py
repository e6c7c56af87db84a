# SPDX-License-Identifier: Apache-2.0
"""Cumulative sums, products and extremes."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from tessera.array._base.calls import make
from tessera.array._ops.convert import accumulating_dtype, asarray
from tessera.array._ops.elementwise.table import FUNCTIONS, assigned_to_out, where
from tessera.array._ops.indexing.take import along
from tessera.array._ops.manipulation.join import concatenate
from tessera.array._ops.manipulation.shape import broadcast_to

if TYPE_CHECKING:
    from collections.abc import Callable

    from numpy.typing import DTypeLike

    from tessera.array._classes.array import Array


def _scan(
    name: str, x: Any, axis: Any, dtype: Any, out: Any, method: str, for_nan: int | None = None
) -> Array:
    if method not in ("sequential", "blelloch"):  # which say how Dask makes its graph
        raise ValueError(f"{name}: method must be 'sequential' or 'blelloch', not {method!r}")
    line, axis = along(x, axis if asarray(x).ndim > 0 else None, name)
    dtype = accumulating_dtype(line, dtype)
    if dtype is None and line.dtype.kind in "fc" and line._backing is None:
        return assigned_to_out(name, getattr(make, name)(line, axis), out)
    # The library knows no masks or objects, and a cast could hide NaN from it.
    if for_nan is not None and line.dtype.kind not in "bium":
        line = where(
            line != line if line.dtype.hasobject else FUNCTIONS["isnan"](line), for_nan, line
        )
    made = getattr(make, name.removeprefix("nan"))(asarray(line, dtype), axis)
    return assigned_to_out(name, asarray(made, dtype), out)


def cumsum(
    x: Any,
    axis: int | None = None,
    dtype: DTypeLike | None = None,
    out: Any = None,
    method: str = "sequential",
) -> Array:
    """Return the cumulative sum along an axis.

    Parameters
    ----------
    x : array_like
        Input array.
    axis : int, optional
        The axis to accumulate along. By default the array is flattened first.
    dtype : dtype, optional
        Dtype to which the elements are cast first, and of the result.
    out : Array, optional
        An array to change in place so that it holds the lazy result. It keeps its dtype.
    method : {"sequential", "blelloch"}, default "sequential"
        Accepted for compatibility with Dask. Both values give the same plan.

    Returns
    -------
    Array
        The running sums. It has the shape of the input, or one axis if `axis` is None.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.arange(1, 6, chunks=2).cumsum(axis=0).compute()
    array([ 1,  3,  6, 10, 15])
    """
    return _scan("cumsum", x, axis, dtype, out, method)


def cumprod(
    x: Any,
    axis: int | None = None,
    dtype: DTypeLike | None = None,
    out: Any = None,
    method: str = "sequential",
) -> Array:
    """Return the cumulative product along an axis.

    Parameters
    ----------
    x : array_like
        Input array.
    axis : int, optional
        The axis to accumulate along. By default the array is flattened first.
    dtype : dtype, optional
        Dtype to which the elements are cast first, and of the result.
    out : Array, optional
        An array to change in place so that it holds the lazy result. It keeps its dtype.
    method : {"sequential", "blelloch"}, default "sequential"
        Accepted for compatibility with Dask. Both values give the same plan.

    Returns
    -------
    Array
        The running products. It has the shape of the input, or one axis if `axis` is None.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.arange(1, 6, chunks=2).cumprod(axis=0).compute()
    array([  1,   2,   6,  24, 120])
    """
    return _scan("cumprod", x, axis, dtype, out, method)


def cummin(
    x: Any,
    axis: int | None = None,
    dtype: DTypeLike | None = None,
    out: Any = None,
    method: str = "sequential",
) -> Array:
    """Return the smallest element so far along an axis.

    Parameters
    ----------
    x : array_like
        Input array.
    axis : int, optional
        The axis to accumulate along. By default the array is flattened first.
    dtype : dtype, optional
        Dtype to which the elements are cast first, and of the result.
    out : Array, optional
        An array to change in place so that it holds the lazy result. It keeps its dtype.
    method : {"sequential", "blelloch"}, default "sequential"
        Accepted for compatibility with Dask. Both values give the same plan.

    Returns
    -------
    Array
        The running minima, which are NaN from the first NaN on.

    Notes
    -----
    Dask does not have this function.
    """
    return _scan("cummin", x, axis, dtype, out, method)


def cummax(
    x: Any,
    axis: int | None = None,
    dtype: DTypeLike | None = None,
    out: Any = None,
    method: str = "sequential",
) -> Array:
    """Return the largest element so far along an axis.

    Parameters
    ----------
    x : array_like
        Input array.
    axis : int, optional
        The axis to accumulate along. By default the array is flattened first.
    dtype : dtype, optional
        Dtype to which the elements are cast first, and of the result.
    out : Array, optional
        An array to change in place so that it holds the lazy result. It keeps its dtype.
    method : {"sequential", "blelloch"}, default "sequential"
        Accepted for compatibility with Dask. Both values give the same plan.

    Returns
    -------
    Array
        The running maxima, which are NaN from the first NaN on.

    Notes
    -----
    Dask does not have this function.
    """
    return _scan("cummax", x, axis, dtype, out, method)


def nancumsum(
    x: Any,
    axis: int | None = None,
    dtype: DTypeLike | None = None,
    out: Any = None,
    method: str = "sequential",
) -> Array:
    """Return the cumulative sum along an axis, counting NaN as 0.

    Parameters
    ----------
    x : array_like
        Input array.
    axis : int, optional
        The axis to accumulate along. By default the array is flattened first.
    dtype : dtype, optional
        Dtype to which the elements are cast first, and of the result.
    out : Array, optional
        An array to change in place so that it holds the lazy result. It keeps its dtype.
    method : {"sequential", "blelloch"}, default "sequential"
        Accepted for compatibility with Dask. Both values give the same plan.

    Returns
    -------
    Array
        The running sums. It has the shape of the input, or one axis if `axis` is None.

    Notes
    -----
    Dask requires `axis`.
    """
    return _scan("nancumsum", x, axis, dtype, out, method, for_nan=0)


def nancumprod(
    x: Any,
    axis: int | None = None,
    dtype: DTypeLike | None = None,
    out: Any = None,
    method: str = "sequential",
) -> Array:
    """Return the cumulative product along an axis, counting NaN as 1.

    Parameters
    ----------
    x : array_like
        Input array.
    axis : int, optional
        The axis to accumulate along. By default the array is flattened first.
    dtype : dtype, optional
        Dtype to which the elements are cast first, and of the result.
    out : Array, optional
        An array to change in place so that it holds the lazy result. It keeps its dtype.
    method : {"sequential", "blelloch"}, default "sequential"
        Accepted for compatibility with Dask. Both values give the same plan.

    Returns
    -------
    Array
        The running products. It has the shape of the input, or one axis if `axis` is None.

    Notes
    -----
    Dask requires `axis`.
    """
    return _scan("nancumprod", x, axis, dtype, out, method, for_nan=1)


def _row(value: Any, x: Array, axis: int) -> Array:
    """`value` as what can be joined to `x` along an axis."""
    row = asarray(value)
    return row if row.ndim > 0 else broadcast_to(row, (*x.shape[:axis], 1, *x.shape[axis + 1 :]))


def _cumulative(
    scan: Callable[..., Array], x: Any, axis: int | None, dtype: Any, initial: int | None
) -> Array:
    if axis is None and asarray(x).ndim > 1:
        raise ValueError(f"{scan.__name__}: an array of several axes needs `axis`")
    made = scan(x, axis, dtype)
    if initial is None:
        return made
    axis = (axis or 0) % made.ndim
    return concatenate((_row(asarray(initial, made.dtype), made, axis), made), axis)


def cumulative_sum(
    x: Any,
    /,
    *,
    axis: int | None = None,
    dtype: DTypeLike | None = None,
    include_initial: bool = False,
) -> Array:
    """Return the cumulative sum along an axis, with the parameters of the array API.

    Parameters
    ----------
    x : array_like
        Input array.
    axis : int, optional
        The axis to accumulate along. It is required if `x` has more than one axis.
    dtype : dtype, optional
        Dtype to which the elements are cast first, and of the result.
    include_initial : bool, default False
        Start the result with the value for no elements, so that the axis is longer by 1.

    Returns
    -------
    Array
        The running sums, starting with 0 if `include_initial` is true.

    Notes
    -----
    Dask does not have this function.
    """
    return _cumulative(cumsum, x, axis, dtype, 0 if include_initial else None)


def cumulative_prod(
    x: Any,
    /,
    *,
    axis: int | None = None,
    dtype: DTypeLike | None = None,
    include_initial: bool = False,
) -> Array:
    """Return the cumulative product along an axis, with the parameters of the array API.

    Parameters
    ----------
    x : array_like
        Input array.
    axis : int, optional
        The axis to accumulate along. It is required if `x` has more than one axis.
    dtype : dtype, optional
        Dtype to which the elements are cast first, and of the result.
    include_initial : bool, default False
        Start the result with the value for no elements, so that the axis is longer by 1.

    Returns
    -------
    Array
        The running products, starting with 1 if `include_initial` is true.

    Notes
    -----
    Dask does not have this function.
    """
    return _cumulative(cumprod, x, axis, dtype, 1 if include_initial else None)
