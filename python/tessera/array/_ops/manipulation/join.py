# SPDX-License-Identifier: Apache-2.0
"""Arrays put together and taken apart."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import numpy as np

from tessera.array._base.calls import make
from tessera.array._base.dtypes import dtype_of
from tessera.array._ops.convert import asarray
from tessera.array._ops.manipulation.repeat import (
    array_split,
    dsplit,
    hsplit,
    repeat,
    resize,
    roll,
    split,
    tile,
    vsplit,
)
from tessera.array._ops.manipulation.shape import atleast_1d, atleast_2d, atleast_3d, axis_of, ravel

if TYPE_CHECKING:
    from collections.abc import Iterable

    from numpy.typing import DTypeLike

    from tessera.array._classes.array import Array

__all__ = [
    "append",
    "array_split",
    "block",
    "column_stack",
    "concat",
    "concatenate",
    "diagflat",
    "diagonal",
    "dsplit",
    "dstack",
    "hsplit",
    "hstack",
    "repeat",
    "resize",
    "roll",
    "split",
    "stack",
    "tile",
    "vsplit",
    "vstack",
]


def _arrays(what: str, seq: Iterable[Any], dtype: DTypeLike | None = None) -> list[Array]:
    arrays = [asarray(x) for x in seq]
    if not arrays:
        raise ValueError(f"{what}: at least one array is needed")
    for x in arrays:
        if (
            dtype is not None
            and not np.can_cast(x.dtype, dtype_of(dtype), "same_kind")
            and x.size > 0
        ):
            raise TypeError(
                f"{what}: cannot cast {x.dtype} to {dtype_of(dtype)} under the rule 'same_kind'"
            )
    return [asarray(x, dtype) for x in arrays]


def concatenate(
    seq: Iterable[Any],
    axis: int | None = 0,
    allow_unknown_chunksizes: bool = False,
    *,
    dtype: DTypeLike | None = None,
) -> Array:
    """Join arrays along an existing axis.

    Parameters
    ----------
    seq : iterable of array_like
        Arrays whose shapes are equal except along `axis`.
    axis : int or None, default 0
        The axis to join along. With None, the arrays are flattened first.
    allow_unknown_chunksizes : bool, default False
        Accepted for compatibility with Dask, and ignored. Unknown sizes are always allowed.
    dtype : dtype, optional
        Dtype of the result, to which the inputs must be castable by the rule "same_kind". The
        default is their common dtype.

    Returns
    -------
    Array
        The joined array.

    Notes
    -----
    Along the other axes, the result has the chunks of the largest input. Dask splits at the chunk
    boundaries of all inputs, and does not have the parameter `dtype`.

    Examples
    --------
    >>> import tessera.array as da
    >>> x = da.concatenate([da.arange(3, chunks=2), da.arange(2)])
    >>> x.compute()
    array([0, 1, 2, 0, 1])
    >>> x.chunks
    ((2, 1, 2),)
    """
    arrays = _arrays("concatenate", seq, dtype)
    if axis is None:
        arrays, axis = [x if x.ndim == 1 else ravel(x) for x in arrays], 0
    return make.concatenate(arrays, axis)


def concat(arrays: Iterable[Any], /, *, axis: int | None = 0) -> Array:
    """Join arrays along an existing axis. This is the array API's form of `concatenate`.

    Parameters
    ----------
    arrays : iterable of array_like
        Arrays whose shapes are equal except along `axis`.
    axis : int or None, default 0
        The axis to join along. With None, the arrays are flattened first.

    Returns
    -------
    Array
        The joined array.

    Notes
    -----
    Dask does not have this function.
    """
    return concatenate(arrays, axis)


def append(arr: Any, values: Any, axis: int | None = None) -> Array:
    """Add values at the end of an array.

    Parameters
    ----------
    arr : array_like
        Input array.
    values : array_like
        The values to add. With `axis`, their shape must match that of `arr` along the other axes.
    axis : int, optional
        The axis to join along. By default both arrays are flattened first.

    Returns
    -------
    Array
        A new array. `arr` is not changed.
    """
    return concatenate((arr, values), axis)


def stack(
    seq: Iterable[Any],
    axis: int = 0,
    allow_unknown_chunksizes: bool = False,
    *,
    dtype: DTypeLike | None = None,
) -> Array:
    """Join arrays of the same shape along a new axis.

    Parameters
    ----------
    seq : iterable of array_like
        The arrays to join.
    axis : int, default 0
        The position of the new axis in the result.
    allow_unknown_chunksizes : bool, default False
        Accepted for compatibility with Dask, and ignored. Unknown sizes are always allowed.
    dtype : dtype, optional
        Dtype of the result, to which the inputs must be castable by the rule "same_kind". The
        default is their common dtype.

    Returns
    -------
    Array
        An array with one more axis than the inputs.

    Notes
    -----
    Along the existing axes, the result has the chunks of the first input. Dask splits at the chunk
    boundaries of all inputs, and does not have the parameter `dtype`.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.stack([da.arange(3), da.arange(3) * 10], axis=1).compute()
    array([[ 0,  0],
           [ 1, 10],
           [ 2, 20]])
    """
    arrays = _arrays("stack", seq, dtype)
    return make.stack(arrays, axis_of(axis, arrays[0].ndim + 1, "stack"))


def vstack(tup: Iterable[Any], allow_unknown_chunksizes: bool = False) -> Array:
    """Join arrays along the first axis, treating vectors as rows.

    Parameters
    ----------
    tup : iterable of array_like
        The arrays to join.
    allow_unknown_chunksizes : bool, default False
        Accepted for compatibility with Dask, and ignored. Unknown sizes are always allowed.

    Returns
    -------
    Array
        An array with at least two axes.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.vstack([da.arange(2), da.arange(2) + 5]).compute()
    array([[0, 1],
           [5, 6]])
    """
    return concatenate(map(atleast_2d, tup), 0)


def hstack(tup: Iterable[Any], allow_unknown_chunksizes: bool = False) -> Array:
    """Join arrays along the second axis, or vectors along their only axis.

    Parameters
    ----------
    tup : iterable of array_like
        The arrays to join.
    allow_unknown_chunksizes : bool, default False
        Accepted for compatibility with Dask, and ignored. Unknown sizes are always allowed.

    Returns
    -------
    Array
        The joined array.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.hstack([da.arange(2), da.arange(2) + 5]).compute()
    array([0, 1, 5, 6])
    """
    arrays = _arrays("hstack", map(atleast_1d, tup))
    return concatenate(arrays, min(1, arrays[0].ndim - 1))


def dstack(tup: Iterable[Any], allow_unknown_chunksizes: bool = False) -> Array:
    """Join arrays along the third axis, after applying `atleast_3d` to each.

    Parameters
    ----------
    tup : iterable of array_like
        The arrays to join.
    allow_unknown_chunksizes : bool, default False
        Accepted for compatibility with Dask, and ignored. Unknown sizes are always allowed.

    Returns
    -------
    Array
        An array with at least three axes.
    """
    return concatenate(map(atleast_3d, tup), 2)


def column_stack(tup: Iterable[Any]) -> Array:
    """Join arrays along the second axis, treating vectors as columns.

    Parameters
    ----------
    tup : iterable of array_like
        The arrays to join.

    Returns
    -------
    Array
        An array with at least two axes.

    Notes
    -----
    Dask does not have this function.
    """
    return concatenate((x if x.ndim > 1 else atleast_2d(x).T for x in map(asarray, tup)), 1)


def _block(nested: Any) -> tuple[Array, int]:
    """The array of nested lists, and how deep they are."""
    if isinstance(nested, tuple):
        raise TypeError("block: blocks must be nested in lists, not in a tuple")
    if not isinstance(nested, list):
        return asarray(nested), 0
    if not nested:
        raise ValueError("block: a list is empty")
    parts, depths = zip(*map(_block, nested), strict=True)
    if len(set(depths)) > 1:
        raise ValueError(f"block: the lists' depths are mismatched: {depths}")
    return make.block(parts, (len(parts),) + (1,) * depths[0]), depths[0] + 1


def block(arrays: Any, allow_unknown_chunksizes: bool = False) -> Array:
    """Assemble an array from nested lists of blocks.

    Parameters
    ----------
    arrays : nested list of array_like
        The blocks. The innermost lists are joined along the last axis, the lists around them along
        the axis before it, and so on. All blocks must be nested equally deep.
    allow_unknown_chunksizes : bool, default False
        Accepted for compatibility with Dask, and ignored. Unknown sizes are always allowed.

    Returns
    -------
    Array
        The assembled array.

    Examples
    --------
    >>> import tessera.array as da
    >>> one, zero = da.ones((1, 2), dtype=int), da.zeros((1, 2), dtype=int)
    >>> da.block([[one, zero], [zero, one]]).compute()
    array([[1, 1, 0, 0],
           [0, 0, 1, 1]])
    """
    return _block(arrays)[0]


def diagonal(a: Any, offset: int = 0, axis1: int = 0, axis2: int = 1) -> Array:
    """Return a diagonal of a matrix, or of each matrix in a stack.

    Parameters
    ----------
    a : array_like
        Input array.
    offset : int, default 0
        The diagonal: 0 is the main one, positive numbers are above it, and negative numbers below.
    axis1 : int, default 0
        The axis that counts the rows of each matrix.
    axis2 : int, default 1
        The axis that counts the columns of each matrix.

    Returns
    -------
    Array
        An array without the two axes, and with a new last axis along the diagonal.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.diagonal(da.arange(9).reshape(3, 3), offset=1).compute()
    array([1, 5])
    """
    return make.diagonal(asarray(a), offset, axis1, axis2)


def diagflat(v: Any, k: int = 0) -> Array:
    """Return a square matrix with the flattened input on a diagonal.

    Parameters
    ----------
    v : array_like
        The values for the diagonal.
    k : int, default 0
        The diagonal: 0 is the main one, positive numbers are above it, and negative numbers below.

    Returns
    -------
    Array
        A matrix with zeros everywhere else.

    Notes
    -----
    Dask does not have this function.
    """
    return make.diag(ravel(v), k)
