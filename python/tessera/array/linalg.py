# SPDX-License-Identifier: Apache-2.0
"""Linear algebra on chunked matrices.

The functions work on the matrices along the last two axes of an array, with any chunking. All of
them are lazy. Decompositions convert integers to float64. Errors that depend on the values, such as
a singular matrix, are raised as `LinAlgError` when the result is computed.

Where the defaults of Dask and NumPy differ, this module uses Dask's: `cholesky` returns the upper
triangle, and `svd` returns reduced matrices. If you call these functions through `numpy.linalg` or
`x.__array_namespace__()`, they have the defaults of the array API standard.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

from numpy.linalg import LinAlgError

from tessera.array._base.calls import make
from tessera.array._base.missing import explain_missing as _explain_missing
from tessera.array._ops.convert import asarray
from tessera.array._ops.linalg import einsum as _einsum
from tessera.array._ops.linalg import products as _products
from tessera.array._ops.linalg.decompose import (
    QRResult,
    SVDResult,
    cholesky,
    lu,
    qr,
    sfqr,
    svd,
    svdvals,
    tsqr,
)
from tessera.array._ops.linalg.norms import cond, matrix_norm, norm, vector_norm
from tessera.array._ops.linalg.products import matmul, tensordot, vecdot
from tessera.array._ops.linalg.solve import (
    SlogdetResult,
    det,
    inv,
    lstsq,
    matrix_power,
    matrix_rank,
    pinv,
    slogdet,
    solve,
    solve_triangular,
    tensorinv,
    tensorsolve,
)
from tessera.array._ops.linalg.spectral import (
    EigResult,
    compression_level,
    compression_matrix,
    eig,
    eigh,
    eigvals,
    eigvalsh,
    svd_compressed,
)
from tessera.array._ops.manipulation.shape import matrix_transpose

if TYPE_CHECKING:
    from numpy.typing import DTypeLike

    from tessera.array._classes.array import Array

__all__ = [
    "EigResult",
    "LinAlgError",
    "QRResult",
    "SVDResult",
    "SlogdetResult",
    "cholesky",
    "compression_level",
    "compression_matrix",
    "cond",
    "cross",
    "det",
    "diagonal",
    "eig",
    "eigh",
    "eigvals",
    "eigvalsh",
    "inv",
    "lstsq",
    "lu",
    "matmul",
    "matrix_norm",
    "matrix_power",
    "matrix_rank",
    "matrix_transpose",
    "multi_dot",
    "norm",
    "outer",
    "pinv",
    "qr",
    "sfqr",
    "slogdet",
    "solve",
    "solve_triangular",
    "svd",
    "svd_compressed",
    "svdvals",
    "tensordot",
    "tensorinv",
    "tensorsolve",
    "trace",
    "tsqr",
    "vecdot",
    "vector_norm",
]


def multi_dot(arrays: Sequence[Any]) -> Array:
    """Multiply several matrices in an order that keeps intermediate results small.

    Parameters
    ----------
    arrays : sequence of array_like
        Two or more matrices. The first and the last may be vectors.

    Returns
    -------
    Array
        The product.

    Notes
    -----
    The order is chosen greedily, as in `einsum`. Dask does not have this function.
    """
    if len(arrays) < 2:
        raise ValueError("multi_dot: at least two arrays are required")
    axes = [[i, i + 1] for i in range(len(arrays))]
    for end in (0, -1):
        if asarray(arrays[end]).ndim == 1:
            del axes[end][end]
    return _einsum.einsum(*(part for pair in zip(arrays, axes, strict=True) for part in pair))


def cross(x1: Any, x2: Any, /, *, axis: int = -1) -> Array:
    """Compute the cross product of vectors with three elements.

    Parameters
    ----------
    x1 : array_like
        The first vectors.
    x2 : array_like
        The second vectors, which are broadcast against `x1`.
    axis : int, default -1
        The axis of length 3 that holds the components.

    Returns
    -------
    Array
        The cross products, with their components along `axis`.

    Notes
    -----
    Dask does not have this function.
    """
    return _products.cross(x1, x2, axis=axis)


def outer(x1: Any, x2: Any, /) -> Array:
    """Compute the outer product of two vectors.

    Parameters
    ----------
    x1 : array_like
        A vector of length M.
    x2 : array_like
        A vector of length N.

    Returns
    -------
    Array
        The matrix of shape (M, N) whose elements are `x1[i] * x2[j]`.

    Notes
    -----
    Unlike `tessera.array.outer`, this function does not flatten its arguments. It is not in
    `dask.array.linalg`.
    """
    x, y = asarray(x1), asarray(x2)
    if x.ndim != 1 or y.ndim != 1:
        raise ValueError(
            f"outer: both arrays must have one axis, but their shapes are {x.shape} and {y.shape}"
        )
    return make.outer(x, y)


def diagonal(x: Any, /, *, offset: int = 0) -> Array:
    """Return a diagonal of each matrix.

    Parameters
    ----------
    x : array_like
        A matrix or a stack of matrices, of shape (..., M, N).
    offset : int, default 0
        The diagonal to use. Positive values are above the main diagonal.

    Returns
    -------
    Array
        The diagonals, along the last axis.

    Notes
    -----
    Unlike `tessera.array.diagonal`, this function uses the last two axes. It is not in
    `dask.array.linalg`.
    """
    return make.diagonal(asarray(x), offset, -2, -1)


def trace(x: Any, /, *, offset: int = 0, dtype: DTypeLike | None = None) -> Array:
    """Sum a diagonal of each matrix.

    Parameters
    ----------
    x : array_like
        A matrix or a stack of matrices, of shape (..., M, N).
    offset : int, default 0
        The diagonal to use. Positive values are above the main diagonal.
    dtype : dtype, optional
        The dtype of the result. The elements are converted to it before they are added.

    Returns
    -------
    Array
        One sum per matrix.

    Notes
    -----
    Unlike `tessera.array.trace`, this function uses the last two axes. It is not in
    `dask.array.linalg`.
    """
    return _products.trace(x, offset, -2, -1, dtype)


_explain_missing(globals(), globals())
