# SPDX-License-Identifier: Apache-2.0
"""Windows of neighbouring elements."""

from __future__ import annotations

import math
from functools import partial
from typing import TYPE_CHECKING, Any

import numpy as np

from tessera import _core
from tessera.array._base.calls import make
from tessera.array._base.chunks import NDIM_MAX, shape_of
from tessera.array._functions.unsized import without_undeclared_mask
from tessera.array._ops.apply.map_blocks import map_blocks
from tessera.array._ops.convert import asarray, from_array
from tessera.array._ops.manipulation.shape import axis_of, reshape

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from tessera.array._base.chunks import Size
    from tessera.array._classes.array import Array

__all__ = ["coarsen", "sliding_window_view"]


def sliding_window_view(
    x: Any, window_shape: Size, axis: Size | None = None, automatic_rechunk: bool = True
) -> Array:
    """Return every window of a given shape, along new trailing axes.

    Parameters
    ----------
    x : array_like
        Input array.
    window_shape : int or tuple of int
        Length of the window along each of the axes.
    axis : int or tuple of int, optional
        Axes along which the window slides. The default is all axes.
    automatic_rechunk : bool, default True
        Accepted for compatibility with Dask, and ignored.

    Returns
    -------
    Array
        Each windowed axis is shorter by the window length minus 1, and has a new axis of that
        length at the end.

    Notes
    -----
    Unlike in NumPy, the result is not a view. Each window is written out, unless the optimizer can
    reduce the windows directly. See also `moving_sum` and `moving_mean`.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.sliding_window_view(da.arange(4, chunks=2), 3).compute()
    array([[0, 1, 2],
           [1, 2, 3]])
    """
    made: Array = without_undeclared_mask("sliding_window_view", asarray(x))[...]
    windows = shape_of(window_shape)
    named = range(made.ndim) if axis is None else shape_of(axis)
    axes = [axis_of(one, made.ndim, "sliding_window_view") for one in named]
    if len(windows) != len(axes):
        raise ValueError(
            f"sliding_window_view: window_shape {windows} must have one length for each of the "
            f"axes {axes}"
        )
    for window, one in zip(windows, axes, strict=True):
        made = make.sliding_window_view(made, window, one)
    return made


def _as_rows(x: Array, blocks: tuple[int, ...], windows: Mapping[int, int]) -> Array:
    """A row for each block, made without two axes for each that has a window."""
    for axis, window in sorted(windows.items()) if x.size > 0 else ():
        x = reshape(x, (math.prod(blocks[: axis + 1]), window, -1)).mT
    return reshape(x, (math.prod(blocks), math.prod(windows.values())))


def _stays_lazy(reduction: Callable[..., Any], x: Array, axes: Any, kwargs: Any) -> bool:
    """Whether `reduction` builds an expression. It is tried on a sample that cannot be read."""

    def refuse(*unused: Any) -> None:
        raise LookupError

    sample = from_array(np.broadcast_to(np.ones((), x.dtype), x.shape), x.chunks, getitem=refuse)
    try:
        return isinstance(reduction(sample, axis=axes, **kwargs), _core.Array)
    except Exception:
        return False


def _reduced(reduction: Callable[..., Any], x: Array, axes: Any, kwargs: Any) -> Array:
    """Reduce some axes. A function that needs NumPy's arrays is applied to chunks."""
    if _stays_lazy(reduction, x, axes, kwargs):
        return asarray(reduction(x, axis=axes, **kwargs))
    return map_blocks(partial(reduction, axis=axes, **kwargs), x, drop_axis=axes)


def coarsen(
    reduction: Callable[..., Any],
    x: Any,
    axes: Mapping[int, int],
    trim_excess: bool = False,
    **kwargs: Any,
) -> Array:
    """Downsample an array by reducing blocks of neighbouring elements.

    Parameters
    ----------
    reduction : callable
        A function such as `numpy.mean`, which is called as `reduction(array, axis=axes)`. If it
        accepts lazy arrays, it runs without Python on the workers. Otherwise it is applied to each
        chunk.
    x : array_like
        Input array.
    axes : dict
        Maps each axis that you want to shrink to the length of a block along it.
    trim_excess : bool, default False
        Drop the elements at the end of an axis that do not fill a block. If false, they cause a
        ValueError.
    **kwargs
        Passed to `reduction`.

    Returns
    -------
    Array
        An array with one element for each block.

    Examples
    --------
    >>> import numpy as np
    >>> import tessera.array as da
    >>> da.coarsen(np.sum, da.arange(6, chunks=4), {0: 2}).compute()
    array([1, 5, 9])
    """
    made = asarray(x)
    windows = {axis_of(axis, made.ndim, "coarsen"): window for axis, window in axes.items()}
    shape = list(made.shape)
    for axis, window in sorted(windows.items(), reverse=True):
        if window < 1 or (shape[axis] % window != 0 and not trim_excess):
            raise ValueError(
                f"coarsen: the factors {axes} do not align with the shape {made.shape}"
            )
        shape[axis : axis + 1] = shape[axis] // window, window
        made = made[(*(slice(None),) * axis, slice(shape[axis] * window))]
    if len(shape) >= NDIM_MAX:
        blocks = tuple(size // windows.get(axis, 1) for axis, size in enumerate(made.shape))
        return reshape(_reduced(reduction, _as_rows(made, blocks, windows), 1, kwargs), blocks)
    inside = tuple(axis + i + 1 for i, axis in enumerate(sorted(windows)))
    return _reduced(reduction, reshape(made, tuple(shape)), inside, kwargs)
