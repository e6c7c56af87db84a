# SPDX-License-Identifier: Apache-2.0
"""Exact medians and quantiles over any axes, with any chunking."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Any

import numpy as np

from tessera import _core
from tessera.array._base.calls import make, routine
from tessera.array._base.chunks import axes_of
from tessera.array._ops.convert import WEAK, asarray
from tessera.array._ops.elementwise.table import FUNCTIONS, assigned_to_out, required, where
from tessera.array._ops.manipulation.shape import moveaxis
from tessera.array._ops.reduction.table import FUNCTIONS_OF_TABLE, Axis, of_some
from tessera.array._ops.statistics.descriptive import weights_of

if TYPE_CHECKING:
    from tessera.array._classes.array import Array

__all__ = ["median", "nanmedian", "nanpercentile", "nanquantile", "percentile", "quantile"]

# In the order of tess_quantile_method.
METHODS = (
    "linear",
    "midpoint",
    "averaged_inverted_cdf",
    "interpolated_inverted_cdf",
    "hazen",
    "weibull",
    "median_unbiased",
    "normal_unbiased",
    "lower",
    "higher",
    "nearest",
    "inverted_cdf",
    "closest_observation",
)
INTERPOLATING = METHODS[: METHODS.index("lower")]


def _median(name: str, a: Any, axis: Axis, keepdims: bool, out: Any, where: Any) -> Array:
    x = asarray(a)
    folded = axes_of(axis, x.ndim, name), keepdims
    made = routine(name)(x, folded) if where is True else of_some(name, x, folded, where)
    return assigned_to_out(name, made, out)


def median(
    a: Any,
    axis: Axis = None,
    keepdims: bool = False,
    out: Any = None,
    overwrite_input: bool = False,
    *,
    where: Any = True,
) -> Array:
    """Return the median along the given axes.

    Parameters
    ----------
    a : array_like
        Input array.
    axis : int or tuple of int, optional
        The axes to reduce. The default is all axes.
    keepdims : bool, default False
        Keep the reduced axes in the result, with length 1.
    out : Array, optional
        An array to change in place so that it holds the lazy result. It keeps its dtype.
    overwrite_input : bool, default False
        Accepted for compatibility with NumPy, and ignored.
    where : array_like of bool, default True
        Include only the elements where this is true. It is broadcast to the shape of the array.

    Returns
    -------
    Array
        The middle element, or the mean of the two middle elements. It is NaN if an element is NaN.

    Notes
    -----
    The result is exact for any chunks. Reducing a long axis reads the input several times, so
    persist an input that is expensive to compute. Dask requires `axis`, and does not have the
    parameter `where`.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.median(da.asarray([[7, 1, 4], [2, 9, 3]], chunks=2), axis=1).compute()
    array([4., 3.])
    """
    return _median("median", a, axis, keepdims, out, where)


def nanmedian(
    a: Any,
    axis: Axis = None,
    keepdims: bool = False,
    out: Any = None,
    overwrite_input: bool = False,
    *,
    where: Any = True,
) -> Array:
    """Return the median along the given axes, skipping NaN.

    Parameters
    ----------
    a : array_like
        Input array.
    axis : int or tuple of int, optional
        The axes to reduce. The default is all axes.
    keepdims : bool, default False
        Keep the reduced axes in the result, with length 1.
    out : Array, optional
        An array to change in place so that it holds the lazy result. It keeps its dtype.
    overwrite_input : bool, default False
        Accepted for compatibility with NumPy, and ignored.
    where : array_like of bool, default True
        Include only the elements where this is true. It is broadcast to the shape of the array.

    Returns
    -------
    Array
        The medians. A median is NaN if all its elements are NaN.

    Notes
    -----
    The result is exact for any chunks. Reducing a long axis reads the input several times, so
    persist an input that is expensive to compute. Dask requires `axis`, and does not have the
    parameter `where`.
    """
    return _median("nanmedian", a, axis, keepdims, out, where)


def _weighted(
    x: Array, shares: Array, axes: tuple[int, ...], weights: Array, skip_nan: bool
) -> Array:
    """The first elements up to which each share of the weight lies, along a first axis."""
    ends = tuple(range(-len(axes), 0))
    shape = (
        *moveaxis(x, axes, ends).shape[: x.ndim - len(axes)],
        math.prod(x.shape[i] for i in axes),
    )
    weights = where(FUNCTIONS["isnan"](x), 0.0, weights.astype(float))
    lines, weights = (make.reshape(moveaxis(y, axes, ends), shape) for y in (x, weights))
    order = make.argsort(lines, -1, False)
    so_far = make.cumsum(make.take_along_axis(weights, order, -1), -1)
    passed: Any = (so_far / so_far[..., -1:])[..., None, :]
    ranks = FUNCTIONS_OF_TABLE["sum"]((passed < shares[:, None]) | (passed == 0), -1)
    if not skip_nan:
        has_nan = FUNCTIONS_OF_TABLE["any"](FUNCTIONS["isnan"](lines), -1, keepdims=True)
        ranks = where(has_nan, shape[-1] - 1, ranks)
    return moveaxis(make.take_along_axis(lines, make.take_along_axis(order, ranks, -1), -1), -1, 0)


def _shares(name: str, q: Any, whole: int) -> Array:
    """What is known is checked now; arrays are when they are computed."""
    if not isinstance(q, _core.Array):
        q = np.array(q, float)
        if not np.all((q >= 0) & (q <= whole)):
            raise ValueError(f"{name}: q must be in the range [0, {whole}], not {q}")
    return asarray(q)


def _dtype_by_shares(x: Array, q: Any) -> Any:
    """What lies between elements has the dtype in which they meet `q`, unless that is weak."""
    if type(q) in WEAK or x._encoded is not None:
        return None
    return (asarray(0, x.dtype) * (asarray(q) / 1)).dtype


def unchecked(name: str, x: Array, q: Any, axis: Axis, method: str, keepdims: bool) -> Array:
    """Return the quantiles of the engine, without weights."""
    is_at_ends = not isinstance(q, _core.Array) and np.asarray(q).dtype.kind in "iu"
    if method == "linear" and is_at_ends and name.endswith("quantile") and x.dtype.kind in "iuf":
        method = "lower"  # NumPy returns elements then
    shares = _shares(name, q, 100 if name.endswith("percentile") else 1)
    dtype = _dtype_by_shares(x, q) if method in INTERPOLATING else None
    folded = axes_of(axis, x.ndim, name), keepdims
    return routine(name)(asarray(x, dtype), shares, folded, METHODS.index(method))


def _quantile(
    name: str,
    a: Any,
    q: Any,
    axis: Axis | str,
    out: Any,
    method: str,
    keepdims: bool,
    weights: Any,
    interpolation: str | None,
) -> Array:
    if isinstance(axis, str):  # Dask's percentile() has the method here
        method = axis
        axis = None
    x, method = asarray(a), interpolation or method
    if method not in METHODS:
        raise ValueError(f"{name}: method must be one of {', '.join(METHODS)}, not {method!r}")
    made = unchecked(name, x, q, axis, method, keepdims)
    if weights is not None:
        if method != "inverted_cdf":
            raise ValueError(f"{name}: only the method 'inverted_cdf' takes weights")
        if not isinstance(weights, _core.Array) and np.any(np.asarray(weights) < 0):
            raise ValueError(f"{name}: a weight is negative")
        whole, axes = 100 if name.endswith("percentile") else 1, axes_of(axis, x.ndim, name)
        each, shares = weights_of(name, x, weights, axes), _shares(name, q, whole)
        axes = tuple(range(x.ndim)) if axes is None else axes
        found = _weighted(x, make.ravel(shares) / whole, axes, each, name.startswith("nan"))
        total = each.sum(axes, float)
        are_valid = (each >= 0).all(axes) & (total > 0) & (total < np.inf)
        message = f"{name}: the weights must be finite and not negative, and not all zero"
        made = make.reshape(required(found, are_valid, message), made.shape)
    return assigned_to_out(name, made, out)


def quantile(
    a: Any,
    q: Any,
    axis: Axis | str = None,
    out: Any = None,
    overwrite_input: bool = False,
    method: str = "linear",
    keepdims: bool = False,
    *,
    weights: Any = None,
    interpolation: str | None = None,
    internal_method: str | None = None,
) -> Array:
    """Return quantiles along the given axes.

    Parameters
    ----------
    a : array_like
        Input array.
    q : array_like
        The quantiles to compute, from 0 to 1.
    axis : int or tuple of int, optional
        The axes to reduce. The default is all axes.
    out : Array, optional
        An array to change in place so that it holds the lazy result. It keeps its dtype.
    overwrite_input : bool, default False
        Accepted for compatibility with NumPy, and ignored.
    method : str, default "linear"
        How to choose a value that lies between two elements. NumPy's 13 methods are supported,
        including "linear", "lower", "higher", "nearest" and "midpoint".
    keepdims : bool, default False
        Keep the reduced axes in the result, with length 1.
    weights : array_like, optional
        Non-negative weights, with the shape of `a` or of the reduced axes. They require the method
        "inverted_cdf".
    interpolation : str, optional
        An older name for `method`. If you give it, it replaces `method`.
    internal_method : str, optional
        Accepted for compatibility with Dask, and ignored.

    Returns
    -------
    Array
        The axes of `q` come first, followed by the axes of `a` that were not reduced.

    Notes
    -----
    The result is exact for any chunks. Reducing a long axis reads the input several times, so
    persist an input that is expensive to compute. Dask requires `axis` for an array that has
    several axes and chunks.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.quantile(da.arange(11, chunks=4), [0.25, 0.5]).compute()
    array([2.5, 5. ])
    """
    return _quantile("quantile", a, q, axis, out, method, keepdims, weights, interpolation)


def nanquantile(
    a: Any,
    q: Any,
    axis: Axis | str = None,
    out: Any = None,
    overwrite_input: bool = False,
    method: str = "linear",
    keepdims: bool = False,
    *,
    weights: Any = None,
    interpolation: str | None = None,
    internal_method: str | None = None,
) -> Array:
    """Return quantiles along the given axes, skipping NaN.

    Parameters
    ----------
    a : array_like
        Input array.
    q : array_like
        The quantiles to compute, from 0 to 1.
    axis : int or tuple of int, optional
        The axes to reduce. The default is all axes.
    out : Array, optional
        An array to change in place so that it holds the lazy result. It keeps its dtype.
    overwrite_input : bool, default False
        Accepted for compatibility with NumPy, and ignored.
    method : str, default "linear"
        How to choose a value that lies between two elements. NumPy's 13 methods are supported,
        including "linear", "lower", "higher", "nearest" and "midpoint".
    keepdims : bool, default False
        Keep the reduced axes in the result, with length 1.
    weights : array_like, optional
        Non-negative weights, with the shape of `a` or of the reduced axes. They require the method
        "inverted_cdf".
    interpolation : str, optional
        An older name for `method`. If you give it, it replaces `method`.
    internal_method : str, optional
        Accepted for compatibility with Dask, and ignored.

    Returns
    -------
    Array
        The axes of `q` come first, followed by the axes of `a` that were not reduced.

    Notes
    -----
    The result is exact for any chunks. Reducing a long axis reads the input several times, so
    persist an input that is expensive to compute.
    """
    return _quantile("nanquantile", a, q, axis, out, method, keepdims, weights, interpolation)


def percentile(
    a: Any,
    q: Any,
    axis: Axis | str = None,
    out: Any = None,
    overwrite_input: bool = False,
    method: str = "linear",
    keepdims: bool = False,
    *,
    weights: Any = None,
    interpolation: str | None = None,
    internal_method: str | None = None,
) -> Array:
    """Return percentiles along the given axes.

    Parameters
    ----------
    a : array_like
        Input array.
    q : array_like
        The percentiles to compute, from 0 to 100.
    axis : int, tuple of int or str, optional
        The axes to reduce. The default is all axes. A string is taken as `method`, which is the
        third parameter in Dask.
    out : Array, optional
        An array to change in place so that it holds the lazy result. It keeps its dtype.
    overwrite_input : bool, default False
        Accepted for compatibility with NumPy, and ignored.
    method : str, default "linear"
        How to choose a value that lies between two elements. NumPy's 13 methods are supported,
        including "linear", "lower", "higher", "nearest" and "midpoint".
    keepdims : bool, default False
        Keep the reduced axes in the result, with length 1.
    weights : array_like, optional
        Non-negative weights, with the shape of `a` or of the reduced axes. They require the method
        "inverted_cdf".
    interpolation : str, optional
        An older name for `method`. If you give it, it replaces `method`.
    internal_method : str, optional
        Accepted for compatibility with Dask, and ignored.

    Returns
    -------
    Array
        The axes of `q` come first, followed by the axes of `a` that were not reduced.

    Notes
    -----
    The result is exact for any chunks. Reducing a long axis reads the input several times, so
    persist an input that is expensive to compute. Dask's result for a one-dimensional array is an
    approximation, so the two can differ.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.percentile(da.arange(101, chunks=30), [5, 95]).compute()
    array([ 5., 95.])
    """
    return _quantile("percentile", a, q, axis, out, method, keepdims, weights, interpolation)


def nanpercentile(
    a: Any,
    q: Any,
    axis: Axis | str = None,
    out: Any = None,
    overwrite_input: bool = False,
    method: str = "linear",
    keepdims: bool = False,
    *,
    weights: Any = None,
    interpolation: str | None = None,
    internal_method: str | None = None,
) -> Array:
    """Return percentiles along the given axes, skipping NaN.

    Parameters
    ----------
    a : array_like
        Input array.
    q : array_like
        The percentiles to compute, from 0 to 100.
    axis : int or tuple of int, optional
        The axes to reduce. The default is all axes.
    out : Array, optional
        An array to change in place so that it holds the lazy result. It keeps its dtype.
    overwrite_input : bool, default False
        Accepted for compatibility with NumPy, and ignored.
    method : str, default "linear"
        How to choose a value that lies between two elements. NumPy's 13 methods are supported,
        including "linear", "lower", "higher", "nearest" and "midpoint".
    keepdims : bool, default False
        Keep the reduced axes in the result, with length 1.
    weights : array_like, optional
        Non-negative weights, with the shape of `a` or of the reduced axes. They require the method
        "inverted_cdf".
    interpolation : str, optional
        An older name for `method`. If you give it, it replaces `method`.
    internal_method : str, optional
        Accepted for compatibility with Dask, and ignored.

    Returns
    -------
    Array
        The axes of `q` come first, followed by the axes of `a` that were not reduced.

    Notes
    -----
    The result is exact for any chunks. Reducing a long axis reads the input several times, so
    persist an input that is expensive to compute.
    """
    return _quantile("nanpercentile", a, q, axis, out, method, keepdims, weights, interpolation)
