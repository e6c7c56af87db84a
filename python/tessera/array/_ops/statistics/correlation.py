# SPDX-License-Identifier: Apache-2.0
"""Ranks, correlations and straight lines, with the names of `scipy.stats`."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, NamedTuple

import numpy as np

from tessera import _core
from tessera.array._base.calls import make, number_of
from tessera.array._ops.convert import asarray
from tessera.array._ops.statistics.moments import _folded
from tessera.array._ops.statistics.series import take_field

if TYPE_CHECKING:
    from tessera.array._classes.array import Array

RANK_METHODS = ("average", "min", "max", "dense", "ordinal")
ALTERNATIVES = ("two-sided", "less", "greater")
POINTS, Y_MEAN, X_STD = 6, 8, 9  # of tess_linregress_field


class CorrelationResult(NamedTuple):
    """The result of `pearsonr` or `spearmanrho`."""

    statistic: Array
    pvalue: Array


class _Line(NamedTuple):
    slope: Array
    intercept: Array
    rvalue: Array
    pvalue: Array
    stderr: Array


class LinregressResult(_Line):
    """The result of `linregress`. As in SciPy, `intercept_stderr` is not an item of the tuple."""

    intercept_stderr: Array


def rankdata(
    a: Any, method: str = "average", *, axis: int | None = None, nan_policy: str = "propagate"
) -> Array:
    """Return the rank of each element, starting at 1.

    Parameters
    ----------
    a : array_like
        Real numbers.
    method : {"average", "min", "max", "dense", "ordinal"}, default "average"
        Equal elements get the mean, the first or the last of their positions in sorted order.
        "dense" numbers the distinct values, and "ordinal" breaks ties by position.
    axis : int, optional
        The axis of the series. By default, the array is flattened.
    nan_policy : {"propagate", "omit", "raise"}, default "propagate"
        Whether NaN makes all ranks of its series NaN, only its own, or raises ValueError. "raise"
        computes the input immediately to check it.

    Returns
    -------
    Array
        The ranks, as float64 for "average" or if they may be NaN, and otherwise as int64.

    Notes
    -----
    SciPy returns floats for all methods since 1.18. Dask does not have this function.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.stats.rankdata(da.asarray([7, 3, 7, 9])).compute()
    array([2.5, 1. , 2.5, 4. ])
    """
    number = number_of("rankdata: method", method, RANK_METHODS)
    x = _folded("rankdata", a, axis, nan_policy)[0]
    ranks = make.rankdata(x.ravel() if axis is None else x, axis or 0, number, nan_policy == "omit")
    has_no_nan = x.dtype.kind in "biu" or nan_policy == "raise"
    return make.cast(ranks, "int64") if has_no_nan and method != "average" else ranks


def _arguments(
    name: str, x: Any, y: Any, alternative: str, axis: int | None, nan_policy: str
) -> tuple[Array, Array, int, Array | None, int]:
    """Return the arguments of the engine's function."""
    number = number_of(f"{name}: alternative", alternative, ALTERNATIVES)
    x, y = asarray(x), asarray(y)
    if axis is None:
        x, y = x.ravel(), y.ravel()
    x, _, x_known = _folded(name, x[(None,) * (y.ndim - x.ndim)], axis, nan_policy)
    y, _, y_known = _folded(name, y[(None,) * (x.ndim - y.ndim)], axis, nan_policy)
    return x, y, axis or 0, None if x_known is None else x_known & y_known, number


def _correlation(name: str, *given: Any) -> CorrelationResult:
    x, y, axis, *options = _arguments(name, *given)
    if name == "pearsonr" and x.shape[axis] < 2:
        raise ValueError("pearsonr: the series must have at least 2 points")
    dtype = np.result_type(x.dtype, y.dtype, 1.0)
    results = getattr(_core.routines, name)(x, y, axis, *options)
    return CorrelationResult(*(one.astype(dtype) for one in results))


def pearsonr(
    x: Any,
    y: Any,
    *,
    alternative: str = "two-sided",
    axis: int | None = 0,
    nan_policy: str = "propagate",
) -> CorrelationResult:
    """Compute Pearson's correlation coefficient of each pair of series, and its p-value.

    Parameters
    ----------
    x, y : array_like
        Real numbers, with the same length along `axis`. The other axes are broadcast.
    alternative : {"two-sided", "less", "greater"}, default "two-sided"
        Whether the alternative hypothesis is a nonzero, negative or positive correlation.
    axis : int or None, default 0
        The axis of the series. None flattens the arrays.
    nan_policy : {"propagate", "omit", "raise"}, default "propagate"
        Whether a pair with NaN gives NaN, is left out, or raises ValueError. "raise" computes the
        input immediately to check it.

    Returns
    -------
    statistic, pvalue : Array
        Floats keep their dtype, and integers give float64.

    Notes
    -----
    A constant series gives NaN without a warning. SciPy's `method` is not supported, and SciPy has
    no `nan_policy` here. Dask does not have this function.
    """
    return _correlation("pearsonr", x, y, alternative, axis, nan_policy)


def spearmanrho(
    x: Any,
    y: Any,
    *,
    alternative: str = "two-sided",
    axis: int | None = 0,
    nan_policy: str = "propagate",
) -> CorrelationResult:
    """Compute Spearman's rank correlation of each pair of series, and its p-value.

    Parameters
    ----------
    x, y, alternative, axis, nan_policy
        See `pearsonr`.

    Returns
    -------
    statistic, pvalue : Array
        The results of `pearsonr` for the ranks.

    Notes
    -----
    For the matrix that `scipy.stats.spearmanr` returns, apply `corrcoef` to the ranks. Dask does
    not have this function.
    """
    return _correlation("spearmanrho", x, y, alternative, axis, nan_policy)


def linregress(
    x: Any,
    y: Any,
    alternative: str = "two-sided",
    *,
    axis: int | None = 0,
    nan_policy: str = "propagate",
) -> LinregressResult:
    """Fit a straight line to each pair of series, and test whether its slope is zero.

    Parameters
    ----------
    x, y, alternative, axis, nan_policy
        See `pearsonr`.

    Returns
    -------
    slope, intercept, rvalue, pvalue, stderr : Array
        The line, the correlation coefficient, the p-value and the standard error of the slope, as
        float64. The tuple also has the attribute `intercept_stderr`, which is computed separately.

    Notes
    -----
    As in SciPy 1.17, the compute raises ValueError if the `x` of a series is constant, and a line
    through two points has a p-value and no error. Later releases give NaN in both cases. Dask does
    not have this function.
    """
    fields = make.linregress(*_arguments("linregress", x, y, alternative, axis, nan_policy))
    points, y_mean, x_std = (take_field(fields, axis or 0, i) for i in (POINTS, Y_MEAN, X_STD))
    is_valid = (x_std != 0) | (points < 2) | np.isnan(y_mean)
    message = "linregress: all x values of a series are identical"
    *items, last = (
        make.require(take_field(fields, axis or 0, i), is_valid, message) for i in range(POINTS)
    )
    result = LinregressResult(*items)
    result.intercept_stderr = last
    return result
