# SPDX-License-Identifier: Apache-2.0
"""Functions that reorder, reverse, add or remove axes."""

from __future__ import annotations

import operator
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

from tessera.array._base.calls import make
from tessera.array._base.chunks import Axes, axes_in, axes_of, shape_of
from tessera.array._ops.convert import asarray

if TYPE_CHECKING:
    from tessera.array._classes.array import Array


def axis_of(axis: Any, ndim: int, what: str) -> int:
    """One of `ndim` axes, counted from the first."""
    return axes_in(operator.index(axis), ndim, what)[0]


def transpose(a: Any, axes: Sequence[int] | None = None) -> Array:
    """Reorder the axes of an array.

    Parameters
    ----------
    a : array_like
        Input array.
    axes : sequence of int, optional
        For each axis of the result, the axis of `a` that it comes from. By default the axes are
        reversed.

    Returns
    -------
    Array
        The transposed array. The chunk sizes move with their axes.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.transpose(da.ones((2, 3, 4)), (2, 0, 1)).shape
    (4, 2, 3)
    """
    x = asarray(a)
    order = range(x.ndim)[::-1] if axes is None else axes
    return make.transpose(x, tuple(operator.index(i) for i in order))


def permute_dims(x: Any, /, axes: Sequence[int]) -> Array:
    """Reorder the axes of an array. This is the array API's form of `transpose`.

    Parameters
    ----------
    x : array_like
        Input array.
    axes : sequence of int
        For each axis of the result, the axis of `x` that it comes from.

    Returns
    -------
    Array
        The transposed array.

    Notes
    -----
    Dask does not have this function.
    """
    return transpose(x, axes)


def matrix_transpose(x: Any, /) -> Array:
    """Transpose each matrix in a stack of matrices.

    Parameters
    ----------
    x : array_like
        An array with at least two axes.

    Returns
    -------
    Array
        The array with its last two axes swapped.

    Notes
    -----
    Dask does not have this function.
    """
    return swapaxes(x, -1, -2)


def swapaxes(a: Any, axis1: int, axis2: int) -> Array:
    """Swap two axes of an array.

    Parameters
    ----------
    a : array_like
        Input array.
    axis1, axis2 : int
        The axes to swap.

    Returns
    -------
    Array
        The transposed array.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.ones((2, 3, 4)).swapaxes(0, 2).shape
    (4, 3, 2)
    """
    x = asarray(a)
    order = list(range(x.ndim))
    for i in (axis1, axis2):
        axes_of(i, x.ndim, "swapaxes")
    order[axis1], order[axis2] = order[axis2], order[axis1]
    return transpose(x, order)


def moveaxis(a: Any, source: Axes, destination: Axes) -> Array:
    """Move some axes to new positions, and keep the others in order.

    Parameters
    ----------
    a : array_like
        Input array.
    source : int or sequence of int
        The axes to move.
    destination : int or sequence of int
        The position of each of them in the result.

    Returns
    -------
    Array
        The transposed array.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.moveaxis(da.ones((2, 3, 4)), 0, -1).shape
    (3, 4, 2)
    """
    x = asarray(a)
    taken = axes_of(source, x.ndim, "moveaxis") or ()
    indices = axes_of(destination, x.ndim, "moveaxis") or ()
    if len(taken) != len(indices):
        raise ValueError("moveaxis: source and destination must have the same number of axes")
    order = [i for i in range(x.ndim) if i not in {j % x.ndim for j in taken}]
    for index, i in sorted((p % x.ndim, i % x.ndim) for p, i in zip(indices, taken, strict=True)):
        order.insert(index, i)
    return transpose(x, order)


def expand_dims(a: Any, axis: Axes = 0) -> Array:
    """Insert axes of length 1.

    Parameters
    ----------
    a : array_like
        Input array.
    axis : int or sequence of int, default 0
        The positions of the new axes in the result.

    Returns
    -------
    Array
        An array with the same elements and more axes.

    Notes
    -----
    NumPy and Dask require `axis`.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.expand_dims(da.ones((2, 3)), (0, -1)).shape
    (1, 2, 3, 1)
    """
    x = asarray(a)
    count = len(shape_of(axis))
    indices = {i % (x.ndim + count) for i in axes_of(axis, x.ndim + count, "expand_dims") or ()}
    return make.slice(
        x, tuple(None if i in indices else slice(None) for i in range(x.ndim + count))
    )


def squeeze(a: Any, axis: Axes | None = None) -> Array:
    """Remove axes of length 1.

    Parameters
    ----------
    a : array_like
        Input array.
    axis : int or sequence of int, optional
        The axes to remove. The default is all axes of length 1.

    Returns
    -------
    Array
        An array with the same elements and fewer axes.

    Raises
    ------
    ValueError
        If an axis in `axis` does not have length 1.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.ones((1, 3, 1)).squeeze().shape
    (3,)
    """
    x = asarray(a)
    if axis is None:
        gone = {i for i, size in enumerate(x.shape) if size == 1}
    else:
        gone = {i % x.ndim for i in axes_of(axis, x.ndim, "squeeze") or ()}
    for i in gone:
        if x.shape[i] != 1:
            raise ValueError(f"squeeze: axis {i} of {x.shape} has more than one element")
    return make.slice(x, tuple(0 if i in gone else slice(None) for i in range(x.ndim)))


def flip(m: Any, axis: Axes | None = None) -> Array:
    """Reverse the order of the elements along the given axes.

    Parameters
    ----------
    m : array_like
        Input array.
    axis : int or sequence of int, optional
        The axes to reverse. The default is all axes.

    Returns
    -------
    Array
        The reversed array.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.flip(da.arange(5, chunks=2)).compute()
    array([4, 3, 2, 1, 0])
    """
    x = asarray(m)
    axes = axes_of(axis, x.ndim, "flip")
    turned = set(range(x.ndim)) if axes is None else {i % x.ndim for i in axes}
    return make.slice(x, tuple(slice(None, None, -1 if i in turned else 1) for i in range(x.ndim)))


def flipud(m: Any) -> Array:
    """Reverse the order of the elements along the first axis.

    Parameters
    ----------
    m : array_like
        Input array.

    Returns
    -------
    Array
        The same as `m[::-1]`.
    """
    return flip(m, 0)


def fliplr(m: Any) -> Array:
    """Reverse the order of the elements along the second axis.

    Parameters
    ----------
    m : array_like
        Input array.

    Returns
    -------
    Array
        The same as `m[:, ::-1]`.
    """
    return flip(m, 1)


def rot90(m: Any, k: int = 1, axes: Sequence[int] = (0, 1)) -> Array:
    """Rotate an array by quarter turns in the plane of two axes.

    Parameters
    ----------
    m : array_like
        Input array.
    k : int, default 1
        Number of quarter turns, from the first of the axes towards the second. It may be negative.
    axes : pair of int, default (0, 1)
        The two axes that span the plane.

    Returns
    -------
    Array
        The rotated array.
    """
    x = asarray(m)
    first, second = (i % x.ndim for i in axes_of(axes, x.ndim, "rot90") or ())
    if k % 4 == 0:
        return x
    if k % 4 == 2:
        return flip(x, (first, second))
    return flip(swapaxes(x, first, second), first if k % 4 == 1 else second)


def rollaxis(a: Any, axis: int, start: int = 0) -> Array:
    """Move an axis so that it comes before another. `moveaxis` is usually clearer.

    Parameters
    ----------
    a : array_like
        Input array.
    axis : int
        The axis to move.
    start : int, default 0
        The axis of `a` before which it is put. `a.ndim` puts it last.

    Returns
    -------
    Array
        The transposed array.
    """
    x = asarray(a)
    axis = axis_of(axis, x.ndim, "rollaxis")
    start = start if start == x.ndim else axis_of(start, x.ndim, "rollaxis")
    return moveaxis(x, axis, start - 1 if axis < start else start)
