# SPDX-License-Identifier: Apache-2.0
"""Functions that give the same elements another shape."""

from __future__ import annotations

import itertools
from typing import TYPE_CHECKING, Any, overload

import numpy as np

from tessera._graph.layout.order import reads_by_columns
from tessera._util.warnings import warn_unknown
from tessera.array._base.calls import make
from tessera.array._base.chunks import normalize, shape_of, sizes_of
from tessera.array._ops.convert import asarray
from tessera.array._ops.manipulation.axes import axis_of as axis_of
from tessera.array._ops.manipulation.axes import (
    expand_dims,
    flip,
    fliplr,
    flipud,
    matrix_transpose,
    moveaxis,
    permute_dims,
    rollaxis,
    rot90,
    squeeze,
    swapaxes,
    transpose,
)

if TYPE_CHECKING:
    from tessera.array._base.chunks import Chunks, Size
    from tessera.array._classes.array import Array

__all__ = [
    "atleast_1d",
    "atleast_2d",
    "atleast_3d",
    "broadcast_arrays",
    "broadcast_shapes",
    "broadcast_to",
    "expand_dims",
    "flip",
    "fliplr",
    "flipud",
    "matrix_transpose",
    "moveaxis",
    "permute_dims",
    "ravel",
    "reshape",
    "reshape_blockwise",
    "rollaxis",
    "rot90",
    "squeeze",
    "swapaxes",
    "transpose",
]

INDEX_MAX = 2**63 - 1


def broadcast_to(x: Any, shape: Size, chunks: Chunks | None = None, meta: Any = None) -> Array:
    """Broadcast an array to a shape.

    Parameters
    ----------
    x : array_like
        Input array.
    shape : int or tuple of int
        The new shape. It may add leading axes, and stretch axes of length 1.
    chunks : int, tuple, dict or str, optional
        Chunk sizes of the result, in any form that `rechunk` accepts.
    meta : array_like, optional
        Accepted for compatibility with Dask, and ignored.

    Returns
    -------
    Array
        The broadcast array.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.broadcast_to(da.arange(3), (2, 3)).compute()
    array([[0, 1, 2],
           [0, 1, 2]])
    """
    made: Array = make.broadcast_to(asarray(x), shape_of(shape))
    return made if chunks is None else made.rechunk(chunks)


def broadcast_shapes(*shapes: tuple[int, ...]) -> tuple[int, ...]:
    """Return the shape to which arrays of the given shapes are broadcast.

    Parameters
    ----------
    *shapes : tuple of int
        The shapes.

    Returns
    -------
    tuple of int
        The common shape.

    Notes
    -----
    Dask does not have this function.
    """
    return np.broadcast_shapes(*shapes)


def reshape(
    a: Any,
    /,
    shape: Size,
    order: str = "C",
    *,
    copy: bool | None = None,
    merge_chunks: bool = True,
    **unknown: Any,
) -> Array:
    """Give an array a new shape, with the same elements.

    Parameters
    ----------
    a : array_like
        Input array.
    shape : int or tuple of int
        The new shape. One length may be -1, and is then inferred.
    order : {"C", "F", "A", "K"}, default "C"
        The order in which elements are read: with "C" the last index changes fastest, and with "F"
        the first. "A" and "K" mean "F" for an array that was created with `order="F"`, and
        otherwise "C".
    copy : bool, optional
        Accepted for compatibility with the array API, and ignored. Assigning to the result never
        changes `a`.
    merge_chunks : bool, default True
        If false and the result has n fewer axes, first rechunk the n leading axes to length 1. This
        gives more and smaller chunks, and avoids moving data between them.
    **unknown
        Dask's `limit` is ignored, and any other keyword causes a warning.

    Returns
    -------
    Array
        The reshaped array.

    Notes
    -----
    If the chunks are not consecutive runs of elements along the axes that change, the array is
    rechunked first. Any shape of the right size is allowed, whereas Dask can only merge or split
    axes. The third parameter is `order`, as in NumPy; in Dask it is `merge_chunks`.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.reshape(da.arange(6, chunks=3), (2, -1)).compute()
    array([[0, 1, 2],
           [3, 4, 5]])
    """
    warn_unknown("reshape", unknown, ("limit",))
    x, sizes = asarray(a), sizes_of(shape)
    if order != "C" and reads_by_columns("reshape", x, order):
        return transpose(reshape(transpose(x), sizes[::-1], merge_chunks=merge_chunks))
    if not merge_chunks:
        x = x.rechunk(dict.fromkeys(range(x.ndim - len(sizes)), 1))
    return make.reshape(x, sizes)


def ravel(array_like: Any, order: str = "C") -> Array:
    """Flatten an array to one axis.

    Parameters
    ----------
    array_like : array_like
        Input array.
    order : {"C", "F", "A", "K"}, default "C"
        The order in which elements are read: with "C" the last index changes fastest, and with "F"
        the first. "A" and "K" mean "F" for an array that was created with `order="F"`, and
        otherwise "C".

    Returns
    -------
    Array
        A one-dimensional array of all elements.

    Notes
    -----
    If the chunks are not consecutive runs of elements along the axes that change, the array is
    rechunked first. Dask does not have the parameter `order`.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.asarray([[1, 2], [3, 4]]).ravel(order="F").compute()
    array([1, 3, 2, 4])
    """
    x = asarray(array_like)
    return x.copy() if x.ndim == 1 and order == "C" else reshape(x, -1, order)


def reshape_blockwise(x: Array, shape: Size, chunks: Chunks | None = None) -> Array:
    """Reshape each chunk separately, so that no data moves between chunks.

    The elements are generally in a different order than after `reshape`. Use this function if the
    order does not matter, or if you will reshape the result back.

    Parameters
    ----------
    x : Array
        Input array.
    shape : int or tuple of int
        The new shape.
    chunks : tuple of tuple of int, optional
        Chunk sizes of the result. They are required to split axes: pass the chunks that the array
        had before its axes were merged.

    Returns
    -------
    Array
        An array with the same number of chunks.
    """
    sizes = reshape(x, shape).shape
    if chunks is None:
        left = list(x.chunks)
        merged = []
        for size in sizes:
            chunking = left.pop(0) if left and sum(left[0]) <= size else (1,)
            while left and sum(chunking) < size:
                chunking = tuple(a * b for a, b in itertools.product(chunking, left.pop(0)))
            merged.append(chunking)
        if tuple(map(sum, merged)) != sizes:
            raise TypeError(f"reshape_blockwise: to split {x.shape} into {sizes}, specify chunks")
        chunks = tuple(merged)
    return make.reshape_chunks(x, sizes, normalize(chunks, sizes, x.itemsize))


@overload
def atleast_3d(ary: Any, /) -> Array: ...
@overload
def atleast_3d(*arys: Any) -> Any: ...
def atleast_3d(*arys: Any) -> Any:
    """Give each array at least three axes.

    The shape `(n,)` becomes `(1, n, 1)`, and `(m, n)` becomes `(m, n, 1)`.

    Parameters
    ----------
    *arys : array_like
        One or more arrays.

    Returns
    -------
    Array or tuple of Array
        One array for a single argument, and otherwise a tuple.
    """
    found = [make.atleast_3d(asarray(x)) for x in arys]
    return found[0] if len(found) == 1 else tuple(found)


def broadcast_arrays(*args: Any, subok: bool = False) -> tuple[Array, ...]:
    """Broadcast several arrays to their common shape.

    Parameters
    ----------
    *args : array_like
        The arrays.
    subok : bool, default False
        Accepted for compatibility with NumPy, and ignored.

    Returns
    -------
    tuple of Array
        One array for each argument.
    """
    arrays = [asarray(x) for x in args]
    shape = np.broadcast_shapes(*(x.shape for x in arrays))
    return tuple(broadcast_to(x, shape) for x in arrays)


@overload
def atleast_1d(ary: Any, /) -> Array: ...
@overload
def atleast_1d(*arys: Any) -> Any: ...
def atleast_1d(*arys: Any) -> Any:
    """Give each array at least one axis.

    Parameters
    ----------
    *arys : array_like
        One or more arrays.

    Returns
    -------
    Array or tuple of Array
        One array for a single argument, and otherwise a tuple.
    """
    found = [x if x.ndim >= 1 else x[None] for x in map(asarray, arys)]
    return found[0] if len(found) == 1 else tuple(found)


@overload
def atleast_2d(ary: Any, /) -> Array: ...
@overload
def atleast_2d(*arys: Any) -> Any: ...
def atleast_2d(*arys: Any) -> Any:
    """Give each array at least two axes, by adding axes of length 1 at the front.

    Parameters
    ----------
    *arys : array_like
        One or more arrays.

    Returns
    -------
    Array or tuple of Array
        One array for a single argument, and otherwise a tuple.
    """
    found = [
        x if x.ndim >= 2 else make.slice(x, (None,) * (2 - x.ndim)) for x in map(asarray, arys)
    ]
    return found[0] if len(found) == 1 else tuple(found)


def _reshape_method(self: Array, *sizes: Any, **options: Any) -> Array:
    """Return the same elements in a new shape.

    Parameters
    ----------
    *sizes : int, or one tuple of int
        The new shape. One length may be -1, and is then inferred.
    **options
        `order`, `merge_chunks` and the other keywords of `tessera.array.reshape`.

    Returns
    -------
    Array
        The reshaped array.

    Notes
    -----
    If the chunks are not consecutive runs of elements along the axes that change, the array is
    rechunked first. Any shape of the right size is allowed, whereas Dask can only merge or split
    axes.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.arange(6, chunks=3).reshape(2, -1).compute()
    array([[0, 1, 2],
           [3, 4, 5]])
    """
    return reshape(self, *(sizes if len(sizes) < 2 else (sizes,)), **options)
