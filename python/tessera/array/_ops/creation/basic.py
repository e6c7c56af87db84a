# SPDX-License-Identifier: Apache-2.0
"""Identity and triangular matrices, and the names of all functions that create arrays."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import numpy as np

from tessera.array._base.calls import make
from tessera.array._base.chunks import normalize, sizes_of
from tessera.array._base.dtypes import dtype_of
from tessera.array._ops.convert import asarray, check_device
from tessera.array._ops.creation.filled import (
    empty,
    empty_like,
    full,
    full_like,
    ones,
    ones_like,
    zeros,
    zeros_like,
)
from tessera.array._ops.creation.ranges import arange, indices, linspace, meshgrid
from tessera.array._ops.creation.ranges import coordinates as coordinates
from tessera.array._ops.creation.slice_grids import mgrid, ogrid

if TYPE_CHECKING:
    from numpy.typing import DTypeLike

    from tessera.array._base.chunks import Chunks
    from tessera.array._classes.array import Array

__all__ = [
    "arange",
    "empty",
    "empty_like",
    "eye",
    "full",
    "full_like",
    "identity",
    "indices",
    "linspace",
    "meshgrid",
    "mgrid",
    "ogrid",
    "ones",
    "ones_like",
    "tri",
    "tril",
    "triu",
    "zeros",
    "zeros_like",
]


def eye(
    N: int,
    M: int | str | None = None,
    k: int = 0,
    dtype: DTypeLike | None = None,
    chunks: Chunks = "auto",
    *,
    device: str | None = None,
) -> Array:
    """Return a matrix with ones on one diagonal and zeros elsewhere.

    Parameters
    ----------
    N : int
        Number of rows.
    M : int or str, optional
        Number of columns. The default is `N`. A string such as "auto" is taken as `chunks`.
    k : int, default 0
        The diagonal: 0 is the main one, positive numbers are above it, and negative numbers below.
    dtype : dtype, optional
        Dtype of the array. The default is float64.
    chunks : int, tuple, dict or str, default "auto"
        Chunk sizes, in any form that `rechunk` accepts. "auto" gives chunks of about 128 MiB.
    device : str, optional
        Must be "cpu" or None.

    Returns
    -------
    Array
        A matrix of shape `(N, M)`.

    Notes
    -----
    The order of the parameters is NumPy's. In Dask, and under `python -m tessera`, the second
    parameter is `chunks`.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.eye(2, 3, k=1, chunks=2).compute()
    array([[0., 1., 0.],
           [0., 0., 1.]])
    """
    check_device(device)
    kind = dtype_of(float if dtype is None else dtype)
    if isinstance(M, str):  # Dask has the chunks here
        return eye(N, None, k, dtype, M)
    N, columns = sizes_of((N, N if M is None else M))
    chunking = normalize(chunks, (N, columns), kind.itemsize)
    made: Array = make.eye(N, columns, max(-N, min(k, columns)), chunking, kind.name)
    return made


def identity(
    N: int,
    M: Any = None,
    k: int = 0,
    dtype: DTypeLike | None = None,
    chunks: Chunks = "auto",
    *,
    device: str | None = None,
) -> Array:
    """Return the identity matrix.

    Parameters
    ----------
    N : int
        Number of rows.
    M : dtype or int, optional
        The dtype, as in NumPy. An integer is the number of columns, as in `eye`.
    k : int, default 0
        The diagonal: 0 is the main one, positive numbers are above it, and negative numbers below.
    dtype : dtype, optional
        Dtype of the array. The default is float64.
    chunks : int, tuple, dict or str, default "auto"
        Chunk sizes, in any form that `rechunk` accepts. "auto" gives chunks of about 128 MiB.
    device : str, optional
        Must be "cpu" or None.

    Returns
    -------
    Array
        A matrix with `N` rows.

    Notes
    -----
    Dask does not have this function.
    """
    if M is not None and not isinstance(M, (int, np.integer)) and M != "auto":
        M, dtype = None, M
    return eye(N, M, k, dtype, chunks, device=device)


def tri(
    N: int,
    M: int | None = None,
    k: int = 0,
    dtype: DTypeLike = float,
    chunks: Chunks = "auto",
    *,
    like: Any = None,
) -> Array:
    """Return a matrix with ones on and below a diagonal, and zeros above it.

    Parameters
    ----------
    N : int
        Number of rows.
    M : int, optional
        Number of columns. The default is `N`.
    k : int, default 0
        The diagonal: 0 is the main one, positive numbers are above it, and negative numbers below.
    dtype : dtype, default float
        Dtype of the array.
    chunks : int, tuple, dict or str, default "auto"
        Chunk sizes, in any form that `rechunk` accepts. "auto" gives chunks of about 128 MiB.
    like : array_like, optional
        Accepted for compatibility with Dask, and ignored.

    Returns
    -------
    Array
        A matrix of shape `(N, M)`.
    """
    shape, kind = sizes_of((N, N if M is None else M)), dtype_of(dtype)
    return make.tri(*shape, k, normalize(chunks, shape, kind.itemsize), kind.name)


def _matrices(m: Any) -> Array:
    """A vector stands for the square that has it in each row."""
    x = asarray(m)
    return make.broadcast_to(x, x.shape * 2) if x.ndim == 1 else x


def tril(m: Any, k: int = 0) -> Array:
    """Return the lower triangle of a matrix.

    Parameters
    ----------
    m : array_like
        A matrix, or a stack of matrices along the last two axes. A vector is repeated to form the
        rows of a square matrix.
    k : int, default 0
        The diagonal: 0 is the main one, positive numbers are above it, and negative numbers below.

    Returns
    -------
    Array
        The input with zeros above diagonal `k`.

    Notes
    -----
    Dask does not accept a vector.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.tril(da.ones((3, 3), dtype=int)).compute()
    array([[1, 0, 0],
           [1, 1, 0],
           [1, 1, 1]])
    """
    return make.tril(_matrices(m), k)


def triu(m: Any, k: int = 0) -> Array:
    """Return the upper triangle of a matrix.

    Parameters
    ----------
    m : array_like
        A matrix, or a stack of matrices along the last two axes. A vector is repeated to form the
        rows of a square matrix.
    k : int, default 0
        The diagonal: 0 is the main one, positive numbers are above it, and negative numbers below.

    Returns
    -------
    Array
        The input with zeros below diagonal `k`.

    Notes
    -----
    Dask does not accept a vector.
    """
    return make.triu(_matrices(m), k)
