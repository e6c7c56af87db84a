# SPDX-License-Identifier: Apache-2.0
"""Filters for arrays with any number of axes, with the names and arguments of `scipy.ndimage`.

The filters are lazy, and each task reads one chunk and the edges of its neighbours. A result has
the shape and chunks of the input. `correlate` describes the arguments that all filters share. Dask
does not have this module.

Notes
-----
The correlations, the convolutions, `uniform_filter` and `gaussian_filter` choose a dtype that holds
their result, whereas SciPy keeps that of the input. For integers, that changes the values and causes a
warning. Pass `output=input.dtype` to get SciPy's dtype.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import numpy as np

from tessera import _core
from tessera._util.warnings import warn
from tessera.array._base.calls import make, routine
from tessera.array._ops.convert import asarray
from tessera.array._ops.elementwise.table import FUNCTIONS
from tessera.array._ops.signal import ndimage_arguments as _arguments
from tessera.array._ops.signal.rank_filters import (
    maximum_filter,
    maximum_filter1d,
    median_filter,
    minimum_filter,
    minimum_filter1d,
    percentile_filter,
    rank_filter,
)

if TYPE_CHECKING:
    from tessera.array._classes.array import Array

__all__ = [
    "convolve",
    "convolve1d",
    "correlate",
    "correlate1d",
    "gaussian_filter",
    "gaussian_filter1d",
    "laplace",
    "maximum_filter",
    "maximum_filter1d",
    "median_filter",
    "minimum_filter",
    "minimum_filter1d",
    "percentile_filter",
    "prewitt",
    "rank_filter",
    "sobel",
    "uniform_filter",
    "uniform_filter1d",
]


def _conjugate(w: Array) -> Array:
    return FUNCTIONS["conj"](w) if w.dtype.kind == "c" else w


def _correlate(
    x: Array,
    w: Array,
    output: Any,
    mode: str,
    cval: Any,
    origins: list[int],
    axis: int | None = None,
) -> Array:
    """Correlate along all axes, or along `axis`, which is then the only long axis of `w`."""
    number, value = _arguments.edges(x, mode, cval)
    if output is None and not any(origins):
        return make.filter(x, _conjugate(w), number, None if value is None else asarray(cval))
    dtype = _arguments.output_name(output, np.result_type(x.dtype, w.dtype))
    if axis is None:
        return make.correlate_filter(x, w, origins, number, value, dtype)
    return make.correlate_filter1d(x, w.ravel(), axis, origins[axis], number, value, dtype)


def _convolve(
    x: Array,
    w: Array,
    output: Any,
    mode: str,
    cval: Any,
    origins: list[int],
    axis: int | None = None,
) -> Array:
    even = tuple(a for a, size in enumerate(w.shape) if size % 2 == 0)
    if output is None and not any(origins):
        # Reversing an even number of weights would move their centre, so the input is reversed.
        w = make.flip(_conjugate(w), tuple(a for a in range(w.ndim) if a not in even))
        return make.flip(_correlate(make.flip(x, even), w, None, mode, cval, origins), even)
    origins = [-origin - (a in even) for a, origin in enumerate(origins)]
    return _correlate(x, make.flip(_conjugate(w), None), output, mode, cval, origins, axis)


def _warn_of_dtype(x: Array, output: Any, chosen: np.dtype[Any]) -> None:
    if output is None and x.dtype.kind in "biu" and chosen != x.dtype and chosen.kind != "c":
        warn(
            f"filter: the result has the dtype {chosen}, whereas SciPy converts it to {x.dtype}; "
            "pass output= to choose one of them"
        )


def _skipping_zeros(x: Array, weights: Any, output: Any) -> Any:
    """Return an output dtype if a weight of zero may meet NaN. With one, such weights are skipped."""
    if output is not None or x.dtype.kind not in "fc":
        return output
    may_have_zeros = isinstance(weights, _core.Array) or not np.all(weights)
    return np.result_type(x.dtype, asarray(weights).dtype) if may_have_zeros else None


def _inexact(x: Array, output: Any) -> Any:
    _warn_of_dtype(x, output, np.dtype(float))
    return float if output is None and x.dtype.kind in "biu" else output


def _find_edges(
    name: str, centre: int, input: Any, axis: int, output: Any, mode: Any, cval: Any
) -> Array:
    x = asarray(input)
    if isinstance(mode, str):
        return routine(name)(
            x, axis, *_arguments.edges(x, mode, cval), _arguments.output_name(output)
        )
    axes, (axis,) = _arguments.chosen_axes(x, None), _arguments.chosen_axes(x, axis)
    modes = _arguments.for_each(axes, "mode", mode)
    for a in sorted(axes, key=lambda a: a != axis):
        weights = [-1, 0, 1] if a == axis else [1, centre, 1]
        x = correlate1d(x, weights, a, x.dtype if output is None else output, modes[a], cval)
    return x


def correlate(
    input: Any,
    weights: Any,
    output: Any = None,
    mode: Any = "reflect",
    cval: Any = 0,
    origin: Any = 0,
    *,
    axes: Any = None,
) -> Array:
    """Correlate an array with a kernel. Complex weights are conjugated.

    Parameters
    ----------
    input : array_like
        The array to filter.
    weights : array_like
        The kernel, with one axis for each of `axes`.
    output : dtype, optional
        The dtype of the result. Sums are computed in float64, and integers drop their fractions.
    mode : {"reflect", "constant", "nearest", "mirror", "wrap"}, default "reflect"
        How the input is extended beyond its edges. "reflect" repeats the edge element when it
        mirrors the input, and "mirror" does not. Separable filters also take one mode for each axis.
    cval : scalar, default 0
        The value beyond the edges if `mode` is "constant".
    origin : int or sequence of int, default 0
        How far the window is moved towards lower indices, for all axes or for each.
    axes : int or sequence of int, optional
        The axes to filter. By default, all are filtered.

    Returns
    -------
    Array
        The filtered array. By default, it has the common dtype of `input` and `weights`.

    Notes
    -----
    Without `output` and `origin`, sums may be computed in the dtype of the result. Weights of zero
    are left out, as in SciPy, so they do not pass NaN on.
    """
    x = asarray(input)
    w, origins = _arguments.spread(x, weights, _arguments.chosen_axes(x, axes), origin)
    _warn_of_dtype(x, output, np.result_type(x.dtype, w.dtype))
    return _correlate(x, w, _skipping_zeros(x, weights, output), mode, cval, origins)


def convolve(
    input: Any,
    weights: Any,
    output: Any = None,
    mode: Any = "reflect",
    cval: Any = 0,
    origin: Any = 0,
    *,
    axes: Any = None,
) -> Array:
    """Convolve an array with a kernel.

    Parameters
    ----------
    input, weights, output, mode, cval, origin, axes
        See `correlate`.

    Returns
    -------
    Array
        The filtered array. By default, it has the common dtype of `input` and `weights`.
    """
    x = asarray(input)
    w, origins = _arguments.spread(x, weights, _arguments.chosen_axes(x, axes), origin)
    _warn_of_dtype(x, output, np.result_type(x.dtype, w.dtype))
    return _convolve(x, w, _skipping_zeros(x, weights, output), mode, cval, origins)


def correlate1d(
    input: Any,
    weights: Any,
    axis: int = -1,
    output: Any = None,
    mode: Any = "reflect",
    cval: Any = 0,
    **options: Any,
) -> Array:
    """Correlate an array with a kernel along one axis.

    Parameters
    ----------
    weights : array_like
        The kernel, with one axis.
    axis : int, default -1
        The axis to filter along.
    input, output, mode, cval
        See `correlate`.
    **options
        `origin`, as for `correlate`.

    Returns
    -------
    Array
        The filtered array. By default, it has the common dtype of `input` and `weights`.
    """
    x = asarray(input)
    w, origins = _arguments.spread(x, weights, _arguments.chosen_axes(x, axis), **options)
    _warn_of_dtype(x, output, np.result_type(x.dtype, w.dtype))
    return _correlate(x, w, output, mode, cval, origins, axis)


def convolve1d(
    input: Any,
    weights: Any,
    axis: int = -1,
    output: Any = None,
    mode: Any = "reflect",
    cval: Any = 0,
    **options: Any,
) -> Array:
    """Convolve an array with a kernel along one axis.

    Parameters
    ----------
    weights : array_like
        The kernel, with one axis.
    axis : int, default -1
        The axis to filter along.
    input, output, mode, cval
        See `correlate`.
    **options
        `origin`, as for `correlate`.

    Returns
    -------
    Array
        The filtered array. By default, it has the common dtype of `input` and `weights`.
    """
    x = asarray(input)
    w, origins = _arguments.spread(x, weights, _arguments.chosen_axes(x, axis), **options)
    _warn_of_dtype(x, output, np.result_type(x.dtype, w.dtype))
    return _convolve(x, w, output, mode, cval, origins, axis)


def uniform_filter(
    input: Any,
    size: Any = 3,
    output: Any = None,
    mode: Any = "reflect",
    cval: Any = 0,
    origin: Any = 0,
    **options: Any,
) -> Array:
    """Replace each element with the mean of a window around it.

    Parameters
    ----------
    size : int or sequence of int, default 3
        The length of the window, for all axes or for each.
    input, output, mode, cval, origin
        See `correlate`.
    **options
        `axes`, as for `correlate`.

    Returns
    -------
    Array
        The filtered array. By default, integer input gives float64.

    Notes
    -----
    NaN and infinities affect only the windows that contain them. In SciPy, they affect the rest of
    their line.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.ndimage.uniform_filter(da.asarray([0, 0, 3.0, 0, 0]), size=3).compute()
    array([0., 1., 1., 1., 0.])
    """
    x = asarray(input)
    axes = _arguments.chosen_axes(x, **options)
    return _arguments.by_axis(
        "uniform_filter", x, size, _inexact(x, output), mode, cval, origin, axes
    )


def gaussian_filter(
    input: Any,
    sigma: Any,
    order: Any = 0,
    output: Any = None,
    mode: Any = "reflect",
    cval: Any = 0,
    truncate: float = 4.0,
    *,
    radius: Any = None,
    **options: Any,
) -> Array:
    """Smooth an array with a Gaussian kernel, or with one of its derivatives.

    Parameters
    ----------
    sigma : float or sequence of float
        The standard deviation of the kernel in elements, for all axes or for each.
    order : int or sequence of int, default 0
        The order of the derivative.
    truncate : float, default 4.0
        The radius of the kernel in standard deviations.
    radius : int or sequence of int, optional
        The radius of the kernel in elements. It replaces `truncate`.
    input, output, mode, cval
        See `correlate`.
    **options
        `axes`, as for `correlate`.

    Returns
    -------
    Array
        The filtered array. By default, integer input gives float64.
    """
    x = asarray(input)
    axes = _arguments.chosen_axes(x, **options)
    dtype = _arguments.output_name(_inexact(x, output), x.dtype)
    given = {"sigma": sigma, "order": order, "radius": radius, "mode": mode}
    columns = [_arguments.for_each(axes, *item) for item in given.items()]
    for axis, deviation, derivative, reach, one in zip(axes, *columns, strict=True):
        if deviation > 1e-15:
            weights = _arguments.gaussian_weights(deviation, derivative, truncate, reach)
            x = correlate1d(x, weights, axis, dtype, one, cval)
    return x.astype(dtype)


def gaussian_filter1d(
    input: Any,
    sigma: Any,
    axis: int = -1,
    order: Any = 0,
    output: Any = None,
    mode: Any = "reflect",
    cval: Any = 0,
    truncate: float = 4.0,
    *,
    radius: Any = None,
) -> Array:
    """Apply `gaussian_filter` along one axis.

    Parameters
    ----------
    axis : int, default -1
        The axis to filter along.
    input, sigma, order, output, mode, cval, truncate, radius
        See `gaussian_filter`.

    Returns
    -------
    Array
        The filtered array. By default, it has the dtype of `input`.
    """
    x, weights = asarray(input), _arguments.gaussian_weights(sigma, order, truncate, radius)
    return correlate1d(x, weights, axis, x.dtype if output is None else output, mode, cval)


def uniform_filter1d(
    input: Any,
    size: int,
    axis: int = -1,
    output: Any = None,
    mode: Any = "reflect",
    cval: Any = 0,
    origin: Any = 0,
) -> Array:
    """Replace each element with the mean of a window along one axis.

    Parameters
    ----------
    size : int
        The length of the window.
    axis : int, default -1
        The axis to filter along.
    input, output, mode, cval, origin
        See `correlate`.

    Returns
    -------
    Array
        The filtered array. By default, it has the dtype of `input`.
    """
    x, dtype = asarray(input), _arguments.output_name(output)
    return make.uniform_filter(x, axis, size, origin, *_arguments.edges(x, mode, cval), dtype)


def sobel(
    input: Any, axis: int = -1, output: Any = None, mode: Any = "reflect", cval: Any = 0
) -> Array:
    """Take central differences along one axis, and smooth the others with the weights 1, 2, 1.

    Parameters
    ----------
    axis : int, default -1
        The axis of the differences.
    input, output, mode, cval
        See `correlate`.

    Returns
    -------
    Array
        The filtered array. By default, it has the dtype of `input`.
    """
    return _find_edges("sobel", 2, input, axis, output, mode, cval)


def prewitt(
    input: Any, axis: int = -1, output: Any = None, mode: Any = "reflect", cval: Any = 0
) -> Array:
    """Take central differences along one axis, and smooth the others with the weights 1, 1, 1.

    Parameters
    ----------
    axis : int, default -1
        The axis of the differences.
    input, output, mode, cval
        See `correlate`.

    Returns
    -------
    Array
        The filtered array. By default, it has the dtype of `input`.
    """
    return _find_edges("prewitt", 1, input, axis, output, mode, cval)


def laplace(
    input: Any, output: Any = None, mode: Any = "reflect", cval: Any = 0, *, axes: Any = None
) -> Array:
    """Sum the second differences along several axes.

    Parameters
    ----------
    input, output, mode, cval, axes
        See `correlate`.

    Returns
    -------
    Array
        The filtered array. By default, it has the dtype of `input`.
    """
    x = asarray(input)
    axes, dtype = _arguments.chosen_axes(x, axes), _arguments.output_name(output, x.dtype)
    terms = [
        make.laplace(x, axis, *_arguments.edges(x, one, cval), dtype)
        for axis, one in zip(axes, _arguments.for_each(axes, "mode", mode), strict=True)
    ]
    return sum(terms[1:], terms[0]) if terms else x.astype(dtype)
