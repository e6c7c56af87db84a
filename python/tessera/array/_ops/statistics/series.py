# SPDX-License-Identifier: Apache-2.0
"""Fits and interpolation for each series along an axis."""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING, Any, NamedTuple

import numpy as np

from tessera.array._base.calls import make
from tessera.array._ops.convert import asarray, optional

if TYPE_CHECKING:
    from tessera.array._classes.array import Array

__all__ = ["interp_along_axis", "lstsq_along_axis", "polyfit_along_axis"]

FIT_FIELDS = 4  # TESS_FIT_FIELDS


class FitResult(NamedTuple):
    """The result of `lstsq_along_axis` or `polyfit_along_axis`."""

    coefficients: Array
    residual: Array
    rank: Array


def take_field(fields: Array, axis: int, index: int | slice) -> Array:
    """Index the numbers that the engine has computed for each series."""
    return make.slice(fields, (*[slice(None)] * (axis % fields.ndim), index))


def cutoff_of(rcond: float | None) -> float:
    """Return the engine's `rtol`. As in LAPACK, a negative `rcond` means the machine precision."""
    if rcond is None:
        return -1.0
    return 2.0**-53 if rcond < 0 else float(rcond)


def _fit_result(fields: Array, axis: int) -> FitResult:
    residual, rank = (take_field(fields, axis, i - FIT_FIELDS) for i in range(2))
    coefficients = take_field(fields, axis, slice(-FIT_FIELDS))
    return FitResult(coefficients, residual, make.cast(rank, "int64"))


def lstsq_along_axis(
    columns: Iterable[Any],
    y: Any,
    axis: int = 0,
    *,
    w: Any = None,
    where: Any = None,
    rcond: float | None = None,
) -> FitResult:
    """Fit a linear combination of columns to each series by least squares.

    Parameters
    ----------
    columns : sequence of array_like
        Up to 12 predictors. Each is a scalar, a vector that all series share, or an array with
        all axes, of which the others are broadcast. For a design matrix `a`, pass `a.T`.
    y : array_like
        The real observations.
    axis : int, default 0
        The axis of the series.
    w : array_like, optional
        Weights, which multiply the errors before they are squared.
    where : array_like of bool, optional
        The points to use. By default, those at which any operand is NaN are skipped.
    rcond : float, optional
        Singular values up to `rcond` times the largest are treated as zero. The default is NumPy's.

    Returns
    -------
    coefficients : Array
        The float64 solution of least norm, along `axis`. It is NaN for a series without points, or
        with one that is not finite.
    residual : Array
        The sum of the squared weighted errors of each series.
    rank : Array
        The rank of its weighted columns, or -1 if they are not finite.

    Notes
    -----
    NumPy and Dask do not have this function.
    """
    options = optional(w), optional(where), cutoff_of(rcond)
    fields = make.lstsq_along_axis(list(map(asarray, columns)), asarray(y), axis, *options)
    return _fit_result(fields, axis)


def polyfit_along_axis(
    x: Any,
    y: Any,
    deg: int,
    axis: int = 0,
    *,
    w: Any = None,
    where: Any = None,
    rcond: float | None = None,
) -> FitResult:
    """Fit a polynomial to each series like `numpy.polyfit`, skipping missing values.

    Parameters
    ----------
    x : array_like
        The positions: a vector that all series share, or an array with the axes of `y`.
    y : array_like
        The real observations.
    deg : int
        The degree, at most 11.
    axis, w, where, rcond
        See `lstsq_along_axis`.

    Returns
    -------
    coefficients, residual, rank : Array
        As for `lstsq_along_axis`. The highest power comes first.

    Notes
    -----
    A poorly conditioned fit gives no warning, but has a rank below `deg + 1`. NumPy and Dask do not
    have this function.

    Examples
    --------
    >>> import tessera.array as da
    >>> y = da.asarray([1, 3, float("nan"), 7])
    >>> da.polyfit_along_axis([0, 1, 2, 3], y, 1).coefficients.compute()
    array([2., 1.])
    """
    options = optional(w), optional(where), cutoff_of(rcond)
    return _fit_result(make.polyfit_along_axis(asarray(x), asarray(y), deg, axis, *options), axis)


def interp_along_axis(
    x: Any,
    xp: Any,
    fp: Any,
    axis: int = 0,
    *,
    left: Any = None,
    right: Any = None,
    where: Any = None,
) -> Array:
    """Interpolate like `numpy.interp`, in a separate table for each series.

    Parameters
    ----------
    x, xp, fp : array_like
        The new positions, the increasing positions of the samples, and their real values. Each is a
        vector that all series share, or an array with all axes, of which the others are broadcast.
    axis : int, default 0
        The axis of the series.
    left, right : array_like, optional
        The results below and above the range of `xp`, as scalars or with length 1 along `axis`.
        The defaults are the first and last values.
    where : array_like of bool, optional
        The samples to use, by default all. A series without any gives NaN.

    Returns
    -------
    Array
        An array of float64, with the length of `x` along `axis`.

    Notes
    -----
    NumPy and Dask do not have this function.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.interp_along_axis([1], [[0, 2], [0, 4]], [0, 8], axis=1).compute()
    array([[4.],
           [2.]])
    """
    options = optional(where), optional(left), optional(right)
    points = (
        asarray(one).rechunk(-1) if type(one) is np.ndarray and one.ndim == 1 else asarray(one)
        for one in (x, xp)
    )
    return make.interp_along_axis(*points, asarray(fp), axis, *options)
