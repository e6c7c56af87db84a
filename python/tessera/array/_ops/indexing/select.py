# SPDX-License-Identifier: Apache-2.0
"""Elements that a mask chooses, and where they are. They are counted when their number is needed."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any

import numpy as np

from tessera import _core
from tessera._graph.evaluation import counted_with_corrections
from tessera._graph.plan import run_routine
from tessera._runtime.dry_run import check_may_compute
from tessera._runtime.errors import UndeclaredError
from tessera.array._base.adapt import become
from tessera.array._base.calls import make, number_of
from tessera.array._base.chunks import shape_of
from tessera.array._functions import known_sizes
from tessera.array._functions.origins import forget_settled_origin, is_recorded
from tessera.array._functions.unsized import resolve
from tessera.array._ops.convert import asarray, index_array
from tessera.array._ops.creation.basic import tri
from tessera.array._ops.indexing.take import along, bounded
from tessera.array._ops.manipulation.shape import broadcast_to, ravel

if TYPE_CHECKING:
    from collections.abc import Sequence

    from tessera.array._base.chunks import Chunks, Size
    from tessera.array._classes.array import Array

__all__ = [
    "compress",
    "delete",
    "extract",
    "flatnonzero",
    "nonzero",
    "ravel_multi_index",
    "tril_indices",
    "tril_indices_from",
    "triu_indices",
    "triu_indices_from",
    "unravel_index",
]


def _count(x: Array) -> None:
    """Compute the sizes of `x`. `--report` lists these calls."""
    resolve(x, become=become)
    if not x._is_counted:
        try:
            known_sizes.count(x, partial(run_routine, [x]))
        except UndeclaredError:
            if not is_recorded(x):
                raise
            become(x, counted_with_corrections(x, known_sizes.count))
            return
        forget_settled_origin(x)


def compute_chunk_sizes(x: Array) -> Array:
    """Compute the chunk sizes now, if they are unknown.

    Returns
    -------
    Array
        The array itself, whose sizes are known from now on.

    Notes
    -----
    Unlike in Dask, you rarely need to call this. Tessera computes unknown sizes when `shape`,
    `chunks` or an operation needs them.

    Examples
    --------
    >>> import tessera.array as da
    >>> x = da.arange(6, chunks=3)
    >>> x[x > 1].compute_chunk_sizes().shape
    (4,)
    """
    if not x._is_counted:
        check_may_compute()
        _count(x)
    return x


def compress(condition: Any, a: Any, axis: int | None = None) -> Array:
    """Select the slices along an axis for which a condition is true.

    Parameters
    ----------
    condition : array_like of bool
        A one-dimensional mask. If it is shorter than the axis, the remaining slices are dropped.
    a : array_like
        Input array.
    axis : int, optional
        The axis to select along. By default the array is flattened first.

    Returns
    -------
    Array
        The selected slices.
    """
    x, axis = along(a, axis, "compress")
    mask = (
        asarray(condition, bool)
        if isinstance(condition, _core.Array)
        else np.asarray(condition, bool)
    )
    if mask.ndim != 1:
        raise ValueError(
            f"compress: the condition must have one axis, but has the shape {mask.shape}"
        )
    before, size = (slice(None),) * axis, x.shape[axis]
    if len(mask) > size and not mask[size:].any():
        mask = mask[:size]
    return x[(*before, slice(len(mask)))][(*before, mask)]


def extract(condition: Any, arr: Any) -> Array:
    """Return the elements for which a condition is true.

    Parameters
    ----------
    condition : array_like
        A mask. It is matched with `arr` in C order.
    arr : array_like
        Input array.

    Returns
    -------
    Array
        A one-dimensional array.

    Notes
    -----
    The size of the result depends on the data. Tessera computes it when it is first needed, for
    example by `shape`; in Dask it is NaN.
    """
    mask, x = asarray(condition, bool), asarray(arr)
    return x[mask] if mask.shape == x.shape else compress(ravel(mask), x)


def delete(arr: Any, obj: Any, axis: int | None = None) -> Array:
    """Remove the slices at the given indices along an axis.

    Parameters
    ----------
    arr : array_like
        Input array.
    obj : int, slice or array_like
        The indices to remove, or a boolean mask of them.
    axis : int, optional
        The axis to remove from. By default the array is flattened first.

    Returns
    -------
    Array
        A new array. `arr` is not changed.

    Notes
    -----
    Dask requires `axis`.
    """
    x, axis = along(arr, axis, "delete")
    if not isinstance(obj, slice) and index_array(obj).dtype != bool:
        return make.delete(x, index_array(obj), axis)
    stays = broadcast_to(True, x.shape[axis], (x.chunks[axis],))
    stays[obj] = False
    return make.compress(x, stays, axis)


def nonzero(a: Any) -> tuple[Array, ...]:
    """Return the indices of the nonzero elements.

    Parameters
    ----------
    a : array_like
        Input array.

    Returns
    -------
    tuple of Array
        One array of indices for each axis. The elements are listed in C order.

    Notes
    -----
    The length of the results depends on the data. Tessera computes it when it is first needed, for
    example by `shape`; in Dask it is NaN.

    Examples
    --------
    >>> import tessera.array as da
    >>> rows, columns = da.asarray([[0, 5], [7, 0]]).nonzero()
    >>> da.compute(rows, columns)
    (array([0, 1]), array([1, 0]))
    """
    x = asarray(a)
    return tuple(_core.routines.nonzero(x, x.ndim, x.ndim))


def flatnonzero(a: Any) -> Array:
    """Return the indices of the nonzero elements in the flattened array.

    Parameters
    ----------
    a : array_like
        Input array.

    Returns
    -------
    Array
        The flat indices, in increasing order.

    Notes
    -----
    The size of the result depends on the data. Tessera computes it when it is first needed, for
    example by `shape`; in Dask it is NaN.
    """
    return make.flatnonzero(asarray(a))


def tril_indices(
    n: int, k: int = 0, m: int | None = None, chunks: Chunks = "auto"
) -> tuple[Array, ...]:
    """Return the indices of the elements on and below a diagonal of a matrix.

    Parameters
    ----------
    n : int
        Number of rows.
    k : int, default 0
        The diagonal: 0 is the main one, positive numbers are above it, and negative numbers below.
    m : int, optional
        Number of columns. The default is `n`.
    chunks : int, tuple, dict or str, default "auto"
        Chunk sizes of the matrix whose indices are listed.

    Returns
    -------
    tuple of Array
        The row indices and the column indices.
    """
    return nonzero(tri(n, m, k, dtype=bool, chunks=chunks))


def triu_indices(
    n: int, k: int = 0, m: int | None = None, chunks: Chunks = "auto"
) -> tuple[Array, ...]:
    """Return the indices of the elements on and above a diagonal of a matrix.

    Parameters
    ----------
    n : int
        Number of rows.
    k : int, default 0
        The diagonal: 0 is the main one, positive numbers are above it, and negative numbers below.
    m : int, optional
        Number of columns. The default is `n`.
    chunks : int, tuple, dict or str, default "auto"
        Chunk sizes of the matrix whose indices are listed.

    Returns
    -------
    tuple of Array
        The row indices and the column indices.
    """
    return nonzero(tri(n, m, k - 1, dtype=bool, chunks=chunks) < 1)


def tril_indices_from(arr: Any, k: int = 0) -> tuple[Array, ...]:
    """Return the indices of the elements on and below a diagonal of the given matrix.

    Parameters
    ----------
    arr : Array or numpy.ndarray
        A matrix. Only its shape and chunks are used.
    k : int, default 0
        The diagonal: 0 is the main one, positive numbers are above it, and negative numbers below.

    Returns
    -------
    tuple of Array
        The row indices and the column indices.
    """
    rows, columns = arr.shape
    return tril_indices(rows, k, columns, asarray(arr).chunks)


def triu_indices_from(arr: Any, k: int = 0) -> tuple[Array, ...]:
    """Return the indices of the elements on and above a diagonal of the given matrix.

    Parameters
    ----------
    arr : Array or numpy.ndarray
        A matrix. Only its shape and chunks are used.
    k : int, default 0
        The diagonal: 0 is the main one, positive numbers are above it, and negative numbers below.

    Returns
    -------
    tuple of Array
        The row indices and the column indices.
    """
    rows, columns = arr.shape
    return triu_indices(rows, k, columns, asarray(arr).chunks)


def _is_fortran(function: str, order: str) -> bool:
    return number_of(f"{function}: order", order.upper(), ("C", "F")) == 1


def ravel_multi_index(
    multi_index: Any, dims: Size, mode: str | Sequence[str] = "raise", order: str = "C"
) -> Array:
    """Convert indices along each axis to indices in the flattened array.

    Parameters
    ----------
    multi_index : sequence of array_like
        One array of indices for each axis.
    dims : tuple of int
        Shape of the array that is indexed.
    mode : str or sequence of str, default "raise"
        What to do with an index that is out of range, for all axes or for each: "raise" fails the
        compute, "wrap" takes it modulo the length, and "clip" moves it to the nearest end.
    order : {"C", "F"}, default "C"
        Whether flat indices count in row-major or in column-major order.

    Returns
    -------
    Array
        The flat indices.
    """
    shape = shape_of(dims)
    modes = [mode] * len(shape) if isinstance(mode, str) else mode
    if len(multi_index) != len(shape):
        raise ValueError(
            f"ravel_multi_index: multi_index must be a sequence of length {len(shape)}"
        )
    indices = [bounded(*each) for each in zip(multi_index, shape, modes, strict=True)]
    step = -1 if _is_fortran("ravel_multi_index", order) else 1
    return make.ravel_multi_index(indices[::step], shape[::step])


def unravel_index(indices: Any, shape: Size, order: str = "C") -> tuple[Array, ...]:
    """Convert indices in the flattened array to indices along each axis.

    Parameters
    ----------
    indices : array_like of int
        The flat indices.
    shape : tuple of int
        Shape of the array that is indexed.
    order : {"C", "F"}, default "C"
        Whether flat indices count in row-major or in column-major order.

    Returns
    -------
    tuple of Array
        One array for each axis, with the shape of `indices`.
    """
    step = -1 if _is_fortran("unravel_index", order) else 1
    sizes = shape_of(shape)[::step]
    numbers = bounded(indices, 0, "raise")
    return tuple(_core.routines.unravel_index(numbers, sizes, len(sizes), len(sizes)))[::step]
