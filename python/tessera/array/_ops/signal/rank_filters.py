# SPDX-License-Identifier: Apache-2.0
"""The filters of `tessera.array.ndimage` that select an element of each window."""

from __future__ import annotations

import operator
from typing import TYPE_CHECKING, Any

import numpy as np

from tessera.array._base.calls import make
from tessera.array._ops.convert import asarray
from tessera.array._ops.signal import ndimage_arguments as _arguments

if TYPE_CHECKING:
    from tessera.array._classes.array import Array


def _select(
    rank_of: Any,
    input: Any,
    size: Any,
    footprint: Any,
    output: Any,
    mode: Any,
    cval: Any,
    origin: Any,
    axes: Any,
) -> Array:
    """A rank filter. `rank_of` chooses the rank from the number of elements in the footprint."""
    x = asarray(input)
    axes = _arguments.chosen_axes(x, axes)
    marks = _arguments.footprint_of(axes, size, footprint)
    count = int(np.count_nonzero(marks))
    rank = rank_of(count)
    if not -count <= rank < count:
        raise ValueError(f"filter: a footprint of {count} elements has no element of rank {rank}")
    if count == marks.size and marks.ndim == len(axes) and rank % count in (0, count - 1):
        name = "maximum_filter" if rank % count else "minimum_filter"
        return _arguments.by_axis(name, x, marks.shape, output, mode, cval, origin, axes)
    window, origins = _arguments.spread(x, np.array(marks), axes, origin)
    dtype = _arguments.output_name(output)
    return make.rank_filter(x, window, rank, origins, *_arguments.edges(x, mode, cval), dtype)


def minimum_filter1d(
    input: Any,
    size: int,
    axis: int = -1,
    output: Any = None,
    mode: Any = "reflect",
    cval: Any = 0,
    origin: Any = 0,
) -> Array:
    """Replace each element with the minimum of a window along one axis.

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
    return make.minimum_filter(x, axis, size, origin, *_arguments.edges(x, mode, cval), dtype)


def maximum_filter1d(
    input: Any,
    size: int,
    axis: int = -1,
    output: Any = None,
    mode: Any = "reflect",
    cval: Any = 0,
    origin: Any = 0,
) -> Array:
    """Replace each element with the maximum of a window along one axis.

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
    return make.maximum_filter(x, axis, size, origin, *_arguments.edges(x, mode, cval), dtype)


def rank_filter(
    input: Any,
    rank: int,
    size: Any = None,
    footprint: Any = None,
    output: Any = None,
    mode: Any = "reflect",
    cval: Any = 0,
    origin: Any = 0,
    *,
    axes: Any = None,
) -> Array:
    """Replace each element with the element of a given rank in a window around it.

    Parameters
    ----------
    rank : int
        The position in the sorted window. Negative ranks count from the largest element.
    size : int or sequence of int, optional
        The shape of a rectangular window.
    footprint : array_like of bool, optional
        The elements of the window. Either this or `size` is required.
    input, output, mode, cval, origin, axes
        See `correlate`.

    Returns
    -------
    Array
        The filtered array. By default, it has the dtype of `input`.

    Notes
    -----
    The minimum or maximum of a rectangular window that contains NaN is NaN. Other ranks give some
    element of such a window.
    """
    return _select(
        lambda _: operator.index(rank), input, size, footprint, output, mode, cval, origin, axes
    )


def minimum_filter(
    input: Any,
    size: Any = None,
    footprint: Any = None,
    output: Any = None,
    mode: Any = "reflect",
    cval: Any = 0,
    origin: Any = 0,
    *,
    axes: Any = None,
) -> Array:
    """Replace each element with the minimum of a window around it.

    Parameters
    ----------
    input, size, footprint, output, mode, cval, origin, axes
        See `rank_filter`.

    Returns
    -------
    Array
        The filtered array. By default, it has the dtype of `input`.
    """
    return _select(lambda _: 0, input, size, footprint, output, mode, cval, origin, axes)


def maximum_filter(
    input: Any,
    size: Any = None,
    footprint: Any = None,
    output: Any = None,
    mode: Any = "reflect",
    cval: Any = 0,
    origin: Any = 0,
    *,
    axes: Any = None,
) -> Array:
    """Replace each element with the maximum of a window around it.

    Parameters
    ----------
    input, size, footprint, output, mode, cval, origin, axes
        See `rank_filter`.

    Returns
    -------
    Array
        The filtered array. By default, it has the dtype of `input`.
    """
    return _select(lambda _: -1, input, size, footprint, output, mode, cval, origin, axes)


def median_filter(
    input: Any,
    size: Any = None,
    footprint: Any = None,
    output: Any = None,
    mode: Any = "reflect",
    cval: Any = 0,
    origin: Any = 0,
    *,
    axes: Any = None,
) -> Array:
    """Replace each element with the median of a window around it.

    Parameters
    ----------
    input, size, footprint, output, mode, cval, origin, axes
        See `rank_filter`.

    Returns
    -------
    Array
        The filtered array. By default, it has the dtype of `input`.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.ndimage.median_filter(da.asarray([1, 2, 9, 4, 5]), size=3).compute()
    array([1, 2, 4, 5, 5])
    """
    return _select(
        lambda count: count // 2, input, size, footprint, output, mode, cval, origin, axes
    )


def percentile_filter(
    input: Any,
    percentile: float,
    size: Any = None,
    footprint: Any = None,
    output: Any = None,
    mode: Any = "reflect",
    cval: Any = 0,
    origin: Any = 0,
    *,
    axes: Any = None,
) -> Array:
    """Replace each element with a percentile of a window around it.

    Parameters
    ----------
    percentile : float
        A number between -100 and 100. Negative ones count from 100.
    input, size, footprint, output, mode, cval, origin, axes
        See `rank_filter`.

    Returns
    -------
    Array
        The filtered array. By default, it has the dtype of `input`.
    """
    if not -100 <= percentile <= 100:
        raise ValueError(f"percentile_filter: {percentile} is not between -100 and 100")
    share = percentile + 100.0 if percentile < 0 else percentile
    return _select(
        lambda count: min(int(float(count) * share / 100), count - 1),
        input,
        size,
        footprint,
        output,
        mode,
        cval,
        origin,
        axes,
    )
