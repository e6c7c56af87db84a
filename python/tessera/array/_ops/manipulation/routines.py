# SPDX-License-Identifier: Apache-2.0
"""Functions that are made of others."""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Any

import numpy as np

from tessera import _core
from tessera._graph.collections import ARRAYS
from tessera._graph.layout.order import ordered
from tessera._runtime.errors import DeclinedTypeError
from tessera._serialize.tokens import private
from tessera._util.warnings import warn_unknown
from tessera.array._base.chunk_types import is_foreign
from tessera.array._base.chunks import NDIM_MAX, axes_in
from tessera.array._ops.convert import asarray as converted
from tessera.array._ops.convert import (
    check_device,
    chunked_alike,
    is_container,
    is_sliced_lazily,
    with_chunks_like,
)
from tessera.array._ops.elementwise.large_integers import limited
from tessera.array._ops.elementwise.table import FUNCTIONS, assigned_to_out
from tessera.array._ops.manipulation.shape import moveaxis

if TYPE_CHECKING:
    from numpy.typing import DTypeLike

    from tessera.array._base.chunks import Chunks
    from tessera.array._classes.array import Array

__all__ = [
    "apply_over_axes",
    "array",
    "asarray",
    "clip",
    "iscomplexobj",
    "may_share_memory",
    "ndim",
    "shape",
    "shares_memory",
    "size",
    "unstack",
]


def clip(x: Any, /, min: Any = None, max: Any = None, out: Any = None, **names: Any) -> Array:
    """Limit the elements of an array to an interval.

    Parameters
    ----------
    x : array_like
        Input array.
    min, max : array_like, optional
        The lower and the upper limit, which are broadcast against the array. None means no limit.
    out : Array, optional
        An array to change in place so that it holds the lazy result. It keeps its dtype.
    **names
        `a_min` and `a_max`, which are NumPy's names for the limits.

    Returns
    -------
    Array
        The array with smaller elements replaced by `min` and larger ones by `max`.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.arange(6).clip(1, 4).compute()
    array([1, 1, 2, 3, 4, 4])
    """
    low = names.pop("a_min", min)
    high = names.pop("a_max", max)
    if names.keys() & {"casting", "dtype", "order", "subok", "where"}:
        raise DeclinedTypeError(f"clip: the options {sorted(names)} of ufuncs are not supported")
    if names:
        raise TypeError(f"clip: unexpected keyword argument {next(iter(names))!r}")
    x, low, high = chunked_alike((x, low, high))
    x, low, high = limited(converted(x), low, high)
    if low is None:
        made = x[...] if high is None else FUNCTIONS["minimum"](x, high)
    else:
        made = FUNCTIONS["maximum"](x, low) if high is None else FUNCTIONS["clip"](x, low, high)
    return assigned_to_out("clip", made, out)


def unstack(x: Any, /, *, axis: int = 0) -> tuple[Array, ...]:
    """Split an array into its slices along one axis.

    Parameters
    ----------
    x : array_like
        Input array.
    axis : int, default 0
        The axis to split along. The slices do not have it.

    Returns
    -------
    tuple of Array
        One array for each index of `axis`.

    Notes
    -----
    Dask does not have this function.
    """
    return tuple(moveaxis(x, axis, 0))


def asarray(
    a: Any,
    dtype: DTypeLike | None = None,
    *,
    chunks: Chunks = "auto",
    device: str | None = None,
    copy: bool | None = None,
    order: str | None = None,
    **unknown: Any,
) -> Array:
    """Convert the input to a Tessera array.

    Parameters
    ----------
    a : array_like
        A Tessera array, a NumPy array, a scalar, a nested sequence of these, an object with a
        method `to_dask_array`, or an object that `from_array` accepts.
    dtype : dtype, optional
        Dtype of the result. The default is that of the input.
    chunks : int, tuple, dict or str, default "auto"
        Chunk sizes, in any form that `rechunk` accepts. With "auto", a Tessera array keeps its
        chunks.
    device : str, optional
        Must be "cpu" or None.
    copy : bool, optional
        If None, copy an array in memory, as `from_array` does. If true, also read a memory map or a
        dataset at once. If false, share the memory, or raise ValueError when a copy is needed.
    order : {"C", "F", "A", "K"}, optional
        Memory layout of the computed result. "A", "K" and None keep that of a Tessera array.
    **unknown
        `like` is an array whose type of chunks the result gets. Dask's `allow_unknown_chunksizes`,
        `inline_array` and `name` are ignored, and any other keyword causes a warning.

    Returns
    -------
    Array
        The converted array. A Tessera array that needs no change is returned itself.

    Notes
    -----
    The second parameter is `dtype`, as in NumPy; in Dask it is `allow_unknown_chunksizes`.
    `asanyarray` is another name for this function.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.asarray([[1, 2], [3, 4]], dtype=float).compute()
    array([[1., 2.],
           [3., 4.]])
    """
    check_device(device)
    warn_unknown("asarray", unknown, ("allow_unknown_chunksizes", "inline_array", "like", "name"))
    a = a.to_dask_array() if is_container(a) else a
    is_read_now = copy and (isinstance(a, np.memmap) or is_sliced_lazily(a))
    if is_read_now and not isinstance(a, ARRAYS) and not is_foreign(a):
        a = private(np.array(a, dtype))
    made = converted(a, dtype, chunks=chunks, copy=copy is None or copy)
    made = with_chunks_like(made, unknown.get("like"))
    if isinstance(a, _core.Array) and chunks != "auto":
        made = made.rechunk(chunks)
    return ordered("asarray", made.copy("K") if copy and made is a else made, order, a)


def array(
    x: Any,
    dtype: DTypeLike | None = None,
    ndmin: int | None = 0,
    *,
    copy: bool | None = True,
    like: Any = None,
    order: str | None = None,
) -> Array:
    """Copy the input into a Tessera array.

    Parameters
    ----------
    x : array_like
        Anything that `asarray` accepts. Large memory maps and datasets are not copied, as in
        `from_array`.
    dtype : dtype, optional
        Dtype of the result. The default is that of the input.
    ndmin : int, default 0
        Minimum number of axes. Axes of length 1 are added at the front to reach it.
    copy : bool or None, default True
        If false, share the memory of a NumPy array, or raise ValueError when a copy is needed.
    like : array_like, optional
        An array whose type of chunks the result gets, such as a sparse array.
    order : {"C", "F", "A", "K"}, optional
        Memory layout of the computed result. "A", "K" and None keep that of a Tessera array.

    Returns
    -------
    Array
        An array with automatic chunks, or with the chunks of a Tessera array.

    Examples
    --------
    >>> import numpy as np
    >>> import tessera.array as da
    >>> source = np.arange(3)
    >>> x = da.array(source)
    >>> source[0] = 9
    >>> x.compute()
    array([0, 1, 2])
    """
    found = with_chunks_like(converted(x, dtype, copy=copy is None or copy), like)
    if ndmin and ndmin > NDIM_MAX:
        raise ValueError(f"array: ndmin must be at most {NDIM_MAX}, not {ndmin}")
    if ndmin and found.ndim < ndmin:
        found = found[(None,) * (ndmin - found.ndim)]
    return ordered("array", found.copy() if copy and found is x else found, order, x)


def ndim(a: Any) -> int:
    """Return the number of axes of an array.

    Parameters
    ----------
    a : array_like
        Input array.

    Returns
    -------
    int
        The number of axes.
    """
    return converted(a, copy=None).ndim


def shape(a: Any) -> tuple[int, ...]:
    """Return the shape of an array.

    Parameters
    ----------
    a : array_like
        Input array.

    Returns
    -------
    tuple of int
        The length of each axis.

    Notes
    -----
    An unknown length, such as that of `x[x > 0]`, is computed. Dask returns NaN for it.
    """
    return converted(a, copy=None).shape


def size(a: Any, axis: int | tuple[int, ...] | None = None) -> int:
    """Return the number of elements of an array.

    Parameters
    ----------
    a : array_like
        Input array.
    axis : int or tuple of int, optional
        Count only along these axes.

    Returns
    -------
    int
        The number of elements.

    Notes
    -----
    Dask does not have this function.
    """
    sizes = shape(a)
    axes = range(len(sizes)) if axis is None else axes_in(axis, len(sizes), "size")
    return math.prod(sizes[one] for one in axes)


def iscomplexobj(x: Any) -> bool:
    """Return whether an array has a complex dtype.

    Parameters
    ----------
    x : array_like
        Input array.

    Returns
    -------
    bool
        True for a complex dtype, whatever the values are.

    Notes
    -----
    Dask does not have this function.
    """
    return bool(converted(x, copy=None).dtype.kind == "c")


def shares_memory(a: Any, b: Any, /, max_work: Any = None) -> bool:
    """Return whether assigning to one array would change the other.

    Parameters
    ----------
    a, b : array_like
        The arrays to compare.
    max_work : int, optional
        Passed to `numpy.shares_memory` if neither argument is a Tessera array.

    Returns
    -------
    bool
        If either argument is a Tessera array, whether both are the same object. Tessera has no
        views.

    Notes
    -----
    Dask does not have this function.
    """
    if isinstance(a, _core.Array) or isinstance(b, _core.Array):
        return a is b
    return bool(np.shares_memory(a, b, -1 if max_work is None else max_work))


def may_share_memory(a: Any, b: Any, /, max_work: Any = None) -> bool:
    """Return whether assigning to one array might change the other.

    Parameters
    ----------
    a, b : array_like
        The arrays to compare.
    max_work : int, optional
        Passed to `numpy.may_share_memory` if neither argument is a Tessera array.

    Returns
    -------
    bool
        If either argument is a Tessera array, whether both are the same object. Tessera has no
        views.

    Notes
    -----
    Dask does not have this function.
    """
    if isinstance(a, _core.Array) or isinstance(b, _core.Array):
        return a is b
    return bool(np.may_share_memory(a, b, max_work or 0))


def apply_over_axes(
    func: Callable[[Array, int], Array], a: Any, axes: int | Sequence[int]
) -> Array:
    """Apply a reduction along several axes, one after the other.

    Parameters
    ----------
    func : callable
        Called as `func(array, axis)` with a lazy array. It may keep the axis or remove it.
    a : array_like
        Input array.
    axes : int or sequence of int
        The axes to reduce, in order.

    Returns
    -------
    Array
        An array with as many axes as `a`. An axis that `func` removes is put back with length 1.
    """
    x = converted(a)
    for axis in (axes,) if isinstance(axes, int) else axes:
        made = converted(func(x, axis))
        if made.ndim == x.ndim - 1:
            index = axis % x.ndim
            made = made[(*(slice(None),) * index, None)]
        if made.ndim != x.ndim:
            raise ValueError(
                f"apply_over_axes: the function returned the shape {made.shape} for the shape "
                f"{x.shape}, but it must keep all axes or remove one"
            )
        x = made
    return x
