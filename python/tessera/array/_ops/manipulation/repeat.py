# SPDX-License-Identifier: Apache-2.0
"""Functions that split, shift or repeat an array."""

from __future__ import annotations

import itertools
import operator
from functools import partial
from typing import TYPE_CHECKING, Any

import numpy as np

from tessera import _core
from tessera.array._base.calls import make
from tessera.array._base.chunks import shape_of
from tessera.array._functions.known_sizes import built_on
from tessera.array._ops.convert import asarray, index_array
from tessera.array._ops.manipulation.shape import axis_of, broadcast_to, ravel, reshape

if TYPE_CHECKING:
    from collections.abc import Sequence

    from tessera.array._base.chunks import Size
    from tessera.array._classes.array import Array


def array_split(ary: Any, indices_or_sections: Any, axis: int = 0) -> list[Array]:
    """Split an array into parts that need not be equally long.

    Parameters
    ----------
    ary : array_like
        Input array.
    indices_or_sections : int or sequence of int
        The number of parts, or the indices at which to split. If the number does not divide the
        length of the axis, the first parts are longer by 1.
    axis : int, default 0
        The axis to split.

    Returns
    -------
    list of Array
        The parts, in order.

    Notes
    -----
    Dask does not have this function.
    """
    x = asarray(ary)
    if np.ndim(indices_or_sections) == 0:
        count = int(indices_or_sections)
        return list(_core.routines.array_split(x, axis, count, max(count, 0)))
    before = (slice(None),) * axis_of(axis, x.ndim, "split")
    ends = [None, *np.asarray(indices_or_sections).tolist(), None]
    return [x[(*before, slice(*pair))] for pair in itertools.pairwise(ends)]


def split(ary: Any, indices_or_sections: Any, axis: int = 0) -> list[Array]:
    """Split an array into equal parts, or at given indices.

    Parameters
    ----------
    ary : array_like
        Input array.
    indices_or_sections : int or sequence of int
        The number of equal parts, or the indices at which to split.
    axis : int, default 0
        The axis to split.

    Returns
    -------
    list of Array
        The parts, in order.

    Raises
    ------
    ValueError
        If the number of parts does not divide the length of the axis.

    Notes
    -----
    Dask does not have this function.

    Examples
    --------
    >>> import tessera.array as da
    >>> [part.compute() for part in da.split(da.arange(5), [2])]
    [array([0, 1]), array([2, 3, 4])]
    """
    if np.ndim(indices_or_sections) > 0:
        return array_split(ary, indices_or_sections, axis)
    count = int(indices_or_sections)
    return list(_core.routines.split(asarray(ary), axis, count, max(count, 0)))


def vsplit(ary: Any, indices_or_sections: Any) -> list[Array]:
    """Split an array along its first axis.

    Parameters
    ----------
    ary : array_like
        Input array.
    indices_or_sections : int or sequence of int
        The number of equal parts, or the indices at which to split.

    Returns
    -------
    list of Array
        The parts, in order.

    Notes
    -----
    Dask does not have this function.
    """
    return split(ary, indices_or_sections, 0)


def hsplit(ary: Any, indices_or_sections: Any) -> list[Array]:
    """Split an array along its second axis, or a vector along its only axis.

    Parameters
    ----------
    ary : array_like
        Input array.
    indices_or_sections : int or sequence of int
        The number of equal parts, or the indices at which to split.

    Returns
    -------
    list of Array
        The parts, in order.

    Notes
    -----
    Dask does not have this function.
    """
    return split(ary, indices_or_sections, min(1, asarray(ary).ndim - 1))


def dsplit(ary: Any, indices_or_sections: Any) -> list[Array]:
    """Split an array along its third axis.

    Parameters
    ----------
    ary : array_like
        Input array.
    indices_or_sections : int or sequence of int
        The number of equal parts, or the indices at which to split.

    Returns
    -------
    list of Array
        The parts, in order.

    Notes
    -----
    Dask does not have this function.
    """
    return split(ary, indices_or_sections, 2)


def roll(array: Any, shift: int | Sequence[int], axis: int | Sequence[int] | None = None) -> Array:
    """Shift the elements of an array cyclically.

    Parameters
    ----------
    array : array_like
        Input array.
    shift : int or sequence of int
        How far to shift towards higher indices. Elements that pass the end come back at the start.
    axis : int or sequence of int, optional
        The axis for each shift. By default the flattened array is shifted.

    Returns
    -------
    Array
        An array of the same shape.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.roll(da.arange(5, chunks=2), 2).compute()
    array([3, 4, 0, 1, 2])
    """
    x = asarray(array)[...]
    if axis is None:
        return reshape(roll(ravel(x), shift, 0), x.shape)
    shifts = [0] * x.ndim
    for by, along in np.broadcast(shift, axis):
        shifts[axis_of(along, x.ndim, "roll")] += operator.index(by)
    for along, by in enumerate(shifts):
        x = make.roll(x, by % max(1, x.shape[along]), along)
    return x


def repeat(a: Any, repeats: Any, axis: int | None = None) -> Array:
    """Repeat each element of an array.

    Parameters
    ----------
    a : array_like
        Input array.
    repeats : int or array_like of int
        The number of repetitions, for all elements or for each index along `axis`.
    axis : int, optional
        The axis to repeat along. By default the array is flattened first.

    Returns
    -------
    Array
        An array that is longer along `axis`.

    Notes
    -----
    If `repeats` is an array, the call computes it to find the size of the result. Dask accepts only
    an integer, and requires `axis` for an array with several axes.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.arange(3).repeat(2).compute()
    array([0, 0, 1, 1, 2, 2])
    """
    x = ravel(a) if axis is None else asarray(a)
    if isinstance(repeats, _core.Array) or np.ndim(repeats) > 0:
        times = index_array(repeats)
        made: Array = built_on(partial(make.repeat_each, x, times, axis or 0), [times])
        return made
    return make.repeat(x, operator.index(repeats), axis or 0)


def tile(A: Any, reps: Size) -> Array:
    """Repeat a whole array along each axis.

    Parameters
    ----------
    A : array_like
        Input array.
    reps : int or sequence of int
        The number of copies along each axis. If its length differs from the number of axes, the
        shorter of the two is padded with ones at the front.

    Returns
    -------
    Array
        The tiled array.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.tile(da.arange(2), (2, 2)).compute()
    array([[0, 1, 0, 1],
           [0, 1, 0, 1]])
    """
    return make.tile(asarray(A), shape_of(reps))


def resize(a: Any, new_shape: Size) -> Array:
    """Fill a new shape with the elements of an array, repeating them as needed.

    Parameters
    ----------
    a : array_like
        The elements, which are read in C order. An empty array gives zeros.
    new_shape : int or tuple of int
        Shape of the result.

    Returns
    -------
    Array
        The resized array.

    Notes
    -----
    Dask does not have this function.
    """
    x = ravel(a)
    filled = broadcast_to(asarray(0, x.dtype), shape_of(new_shape))
    if x.size == 0:
        return filled
    return reshape(tile(x, -(-filled.size // x.size))[: filled.size], new_shape)
