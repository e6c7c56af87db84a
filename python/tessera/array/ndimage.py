# SPDX-License-Identifier: Apache-2.0
"""Filters for arrays with any number of axes, with the names and modes of `scipy.ndimage`.

The filters are lazy, and each task reads one chunk and the edges of its neighbours. They are direct
sums, so their cost grows with the number of weights.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, TypedDict, Unpack

import numpy as np

from tessera.array._base.calls import make, number_of
from tessera.array._base.chunks import axes_in
from tessera.array._ops.convert import asarray
from tessera.array._ops.elementwise.table import FUNCTIONS
from tessera.array._ops.manipulation import pad as _pad

if TYPE_CHECKING:
    from tessera.array._classes.array import Array

# What pad() calls each mode.
MODES = {
    "reflect": "symmetric",
    "constant": "constant",
    "nearest": "edge",
    "mirror": "reflect",
    "wrap": "wrap",
}


class _Edges(TypedDict, total=False):
    mode: str
    cval: Any


def _filter(x: Any, weights: Array, mode: str, cval: Any) -> Array:
    number_of("filter: mode", mode, tuple(MODES))
    value = asarray(cval) if mode == "constant" else None
    return make.filter(asarray(x), weights, _pad.MODES[MODES[mode]][0], value)


def correlate(input: Any, weights: Any, *, mode: str = "reflect", cval: Any = 0) -> Array:
    """Correlate an array with a kernel. Complex weights are conjugated.

    Parameters
    ----------
    input : array_like
        The array to filter.
    weights : array_like
        The kernel, with as many axes as `input`.
    mode : {"reflect", "constant", "nearest", "mirror", "wrap"}, default "reflect"
        How the input is extended beyond its edges. "reflect" repeats the edge element when it
        mirrors the input, and "mirror" does not.
    cval : scalar, default 0
        The value beyond the edges if `mode` is "constant".

    Returns
    -------
    Array
        The filtered array, with the shape and chunks of `input`.

    Notes
    -----
    The dtype is the common type of `input` and `weights`, whereas SciPy keeps that of `input`.
    There is no `output` or `origin`. Dask does not have this function.
    """
    w = asarray(weights)
    return _filter(input, FUNCTIONS["conj"](w) if w.dtype.kind == "c" else w, mode, cval)


def convolve(input: Any, weights: Any, *, mode: str = "reflect", cval: Any = 0) -> Array:
    """Convolve an array with a kernel.

    Parameters
    ----------
    input : array_like
        The array to filter.
    weights : array_like
        The kernel, with as many axes as `input`.
    mode : {"reflect", "constant", "nearest", "mirror", "wrap"}, default "reflect"
        How the input is extended beyond its edges. "reflect" repeats the edge element when it
        mirrors the input, and "mirror" does not.
    cval : scalar, default 0
        The value beyond the edges if `mode` is "constant".

    Returns
    -------
    Array
        The filtered array, with the shape and chunks of `input`.

    Notes
    -----
    The dtype is the common type of `input` and `weights`, whereas SciPy keeps that of `input`.
    There is no `output` or `origin`. Dask does not have this function.
    """
    x, w = asarray(input), asarray(weights)
    # The middle of an even number of weights would move if they were turned.
    even = tuple(a for a, size in enumerate(w.shape[: x.ndim]) if size % 2 == 0)
    odd = tuple(a for a in range(w.ndim) if a not in even)
    return make.flip(_filter(make.flip(x, even), make.flip(w, odd), mode, cval), even)


def _along(x: Any, weights: Any, axis: int) -> Array:
    ndim = asarray(x).ndim
    axes = axes_in(axis, ndim, "filter")
    return asarray(weights)[tuple(slice(None) if a in axes else None for a in range(ndim))]


def correlate1d(input: Any, weights: Any, axis: int = -1, **options: Unpack[_Edges]) -> Array:
    """Correlate an array with a kernel along one axis.

    Parameters
    ----------
    input : array_like
        The array to filter.
    weights : array_like
        The kernel, with one axis.
    axis : int, default -1
        The axis to filter along.
    **options
        `mode` and `cval`, which set how the input is extended beyond its edges. See `correlate`.

    Returns
    -------
    Array
        The filtered array, with the shape and chunks of `input`.

    Notes
    -----
    The dtype is the common type of `input` and `weights`, whereas SciPy keeps that of `input`.
    There is no `output` or `origin`. Dask does not have this function.
    """
    return correlate(input, _along(input, weights, axis), **options)


def convolve1d(input: Any, weights: Any, axis: int = -1, **options: Unpack[_Edges]) -> Array:
    """Convolve an array with a kernel along one axis.

    Parameters
    ----------
    input : array_like
        The array to filter.
    weights : array_like
        The kernel, with one axis.
    axis : int, default -1
        The axis to filter along.
    **options
        `mode` and `cval`, which set how the input is extended beyond its edges. See `correlate`.

    Returns
    -------
    Array
        The filtered array, with the shape and chunks of `input`.

    Notes
    -----
    The dtype is the common type of `input` and `weights`, whereas SciPy keeps that of `input`.
    There is no `output` or `origin`. Dask does not have this function.
    """
    return convolve(input, _along(input, weights, axis), **options)


def _smooth(x: Array, lines: list[Any], options: _Edges) -> Array:
    """The weighted mean by one line of weights for each axis."""
    x = x if x.dtype.kind in "fc" else x.astype(float)
    for axis, line in enumerate(lines):
        if len(line) > 1:
            x = correlate1d(x, (line / line.sum()).astype(x.real.dtype), axis, **options)
    return x


def uniform_filter(input: Any, size: Any = 3, **options: Unpack[_Edges]) -> Array:
    """Replace each element with the mean of a window around it.

    Parameters
    ----------
    input : array_like
        The array to filter.
    size : int or sequence of int, default 3
        The length of the window, for all axes or for each.
    **options
        `mode` and `cval`, which set how the input is extended beyond its edges. See `correlate`.

    Returns
    -------
    Array
        The filtered array, with the shape and chunks of `input`.

    Notes
    -----
    Integer input gives float64, whereas SciPy keeps the dtype. Dask does not have this function.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.ndimage.uniform_filter(da.asarray([0, 0, 3, 0, 0]), size=3).compute()
    array([0., 1., 1., 1., 0.])
    """
    x = asarray(input)
    return _smooth(x, [np.ones(n) for n in np.broadcast_to(size, x.ndim)], options)


def gaussian_filter(
    input: Any, sigma: Any, *, truncate: float = 4.0, **options: Unpack[_Edges]
) -> Array:
    """Smooth an array with a Gaussian kernel.

    Parameters
    ----------
    input : array_like
        The array to filter.
    sigma : float or sequence of float
        The standard deviation of the kernel in elements, for all axes or for each.
    truncate : float, default 4.0
        The radius of the kernel in standard deviations.
    **options
        `mode` and `cval`, which set how the input is extended beyond its edges. See `correlate`.

    Returns
    -------
    Array
        The filtered array, with the shape and chunks of `input`.

    Notes
    -----
    Integer input gives float64, whereas SciPy keeps the dtype. Dask does not have this function.
    """
    x = asarray(input)
    lines = []
    for deviation in np.broadcast_to(sigma, x.ndim):
        reach = int(truncate * deviation + 0.5)
        lines.append(np.exp(-0.5 * (np.arange(-reach, reach + 1) / (deviation or 1)) ** 2))
    return _smooth(x, lines, options)
