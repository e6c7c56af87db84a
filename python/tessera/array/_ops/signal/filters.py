# SPDX-License-Identifier: Apache-2.0
"""Convolutions, gradients and interpolation."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, overload

from tessera.array._base.calls import make, number_of, routine
from tessera.array._base.chunks import axes_in
from tessera.array._ops.convert import asarray, optional
from tessera.array._ops.creation.basic import full
from tessera.array._ops.manipulation.shape import atleast_1d

if TYPE_CHECKING:
    from tessera.array._classes.array import Array

__all__ = ["convolve", "correlate", "gradient", "interp"]

MODES = ("full", "same", "valid")


def _slid(name: str, a: Any, v: Any, mode: str) -> Array:
    return routine(name)(atleast_1d(a), atleast_1d(v), number_of(f"{name}: mode", mode, MODES))


def convolve(a: Any, v: Any, mode: str = "full") -> Array:
    """Return the discrete convolution of two arrays.

    Parameters
    ----------
    a, v : array_like
        Arrays with the same number of axes. NumPy accepts only vectors.
    mode : {"full", "same", "valid"}, default "full"
        Which positions to return: all at which the arrays overlap, as many central ones as the
        larger array has, or only those at which one array covers the other.

    Returns
    -------
    Array
        The sums of `a[i - k] * v[k]` over `k`, with zeros outside the arrays.

    Notes
    -----
    Dask does not have this function.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.convolve(da.asarray([1, 2, 3], chunks=2), [1, 1]).compute()
    array([1, 3, 5, 3])
    """
    return _slid("convolve", a, v, mode)


def correlate(a: Any, v: Any, mode: str = "valid") -> Array:
    """Return the cross-correlation of two arrays.

    Parameters
    ----------
    a, v : array_like
        Arrays with the same number of axes. NumPy accepts only vectors.
    mode : {"full", "same", "valid"}, default "valid"
        Which positions to return: all at which the arrays overlap, as many central ones as the
        larger array has, or only those at which one array covers the other.

    Returns
    -------
    Array
        The sums of `a[i + k] * conj(v[k])` over `k`, with zeros outside the arrays.

    Notes
    -----
    Dask does not have this function.
    """
    return _slid("correlate", a, v, mode)


@overload
def gradient(f: Any, *varargs: Any, axis: int, edge_order: int = ...) -> Array: ...
@overload
def gradient(f: Any, *varargs: Any, axis: Any = ..., edge_order: int = ...) -> Any: ...
def gradient(
    f: Any, *varargs: Any, axis: Any = None, edge_order: int = 1
) -> Array | tuple[Array, ...]:
    """Estimate the derivative along each axis by finite differences.

    Interior elements use central differences, and the two ends use one-sided differences.

    Parameters
    ----------
    f : array_like
        Samples of a function. Integers are converted to float64.
    *varargs : scalar or array_like
        One spacing for all axes, or for each axis a spacing or the coordinates of its samples. The
        default is 1.
    axis : int or tuple of int, optional
        The axes to differentiate along. The default is all axes.
    edge_order : {1, 2}, default 1
        Order of accuracy at the ends.

    Returns
    -------
    Array or tuple of Array
        An array with the shape of `f` for each axis. A single array is not wrapped in a tuple.

    Notes
    -----
    Chunks may have any size. Dask requires at least `edge_order + 1` elements in each. Under
    `python -m tessera`, as in Dask, a single result is in a list unless `axis` is a number.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.gradient(da.asarray([0, 1, 4, 9], chunks=2), axis=0).compute()
    array([1., 2., 4., 5.])
    """
    x = asarray(f)
    axes = range(x.ndim) if axis is None else axes_in(axis, x.ndim, "gradient")
    spacings = [full((), h) if type(h) in (int, float) else asarray(h) for h in varargs or (1,)]
    if len(spacings) == 1 and spacings[0].ndim == 0:
        spacings *= len(axes)
    if len(spacings) != len(axes):
        raise TypeError(f"gradient: got {len(spacings)} spacings for {len(axes)} axes")
    made = tuple(make.gradient(x, h, a, edge_order) for h, a in zip(spacings, axes, strict=True))
    return made[0] if len(made) == 1 else made


def interp(
    x: Any, xp: Any, fp: Any, left: Any = None, right: Any = None, period: float | None = None
) -> Array:
    """Interpolate linearly between samples of a function of one variable.

    Parameters
    ----------
    x : array_like
        The points at which to evaluate the function.
    xp : array_like
        The positions of the samples, in increasing order unless you give `period`.
    fp : array_like
        The values of the samples, real or complex.
    left, right : scalar, optional
        The results below and above the range of `xp`. The defaults are the first and last values.
    period : float, optional
        Treat the function as periodic. `left` and `right` are then ignored.

    Returns
    -------
    Array
        An array of float64 or complex128 with the shape of `x`.

    Notes
    -----
    Dask does not have this function.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.interp(da.asarray([0.5, 1.5, 9]), [0, 1, 2], [0, 10, 30]).compute()
    array([ 5., 20., 30.])
    """
    arrays = asarray(x), asarray(xp), asarray(fp)
    if period is not None:
        return make.interp_periodic(*arrays, period)
    return make.interp(*arrays, optional(left), optional(right))
