# SPDX-License-Identifier: Apache-2.0
"""Norms and condition numbers."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Any

from tessera.array._base.calls import make, number_of
from tessera.array._base.chunks import axes_in
from tessera.array._ops.convert import asarray
from tessera.array._ops.elementwise.table import FUNCTIONS
from tessera.array._ops.linalg.decompose import svdvals
from tessera.array._ops.linalg.solve import inv
from tessera.array._ops.manipulation.shape import moveaxis

if TYPE_CHECKING:
    from tessera.array._classes.array import Array


# In the order of tess_norm.
NORMS = ("fro", "nuc", 1, -1, math.inf, -math.inf, 2, -2)


def vector_norm(
    x: Any, /, *, axis: Any = None, keepdims: bool = False, ord: float = 2, where: Any = True
) -> Array:
    """Compute a vector norm over some or all axes.

    Parameters
    ----------
    x : array_like
        The input.
    axis : int or tuple of int, optional
        The axes whose elements form one vector. The default is all axes.
    keepdims : bool, default False
        Whether to keep the reduced axes with length 1.
    ord : float, default 2
        The order p of the norm `sum(abs(x)**p)**(1/p)`. With `inf` or `-inf` the result is the
        largest or smallest magnitude, and with 0 it is the number of nonzero elements.
    where : array_like of bool, default True
        The elements to include.

    Returns
    -------
    Array
        The norms.

    Notes
    -----
    NumPy has no `where`. Dask does not have this function.
    """
    if isinstance(ord, str):
        raise ValueError(f"norm: ord={ord!r} is not a valid norm for vectors")
    if where is not True:
        x = FUNCTIONS["where"](
            make.broadcast_to(asarray(where), asarray(x).shape), x, math.inf if ord < 0 else 0
        )
    return make.vector_norm(asarray(x), (axis, keepdims), ord)


def matrix_norm(x: Any, /, *, keepdims: bool = False, ord: float | str | None = "fro") -> Array:
    """Compute a norm of each matrix.

    Parameters
    ----------
    x : array_like
        A matrix or a stack of matrices, of shape (..., M, N).
    keepdims : bool, default False
        Whether to keep the reduced axes with length 1.
    ord : {"fro", "nuc", 1, -1, 2, -2, inf, -inf}, default "fro"
        The Frobenius norm, the nuclear norm, the largest absolute column sum (1), the largest
        singular value (2) or the largest absolute row sum (inf). A negative order selects the
        smallest instead of the largest.

    Returns
    -------
    Array
        One norm per matrix.

    Notes
    -----
    The orders "nuc", 2 and -2 need the singular values, so they cost much more than the others.
    Dask does not have this function.
    """
    which = 0 if ord is None else number_of("matrix_norm: ord", ord, NORMS)
    made = make.matrix_norm(x := asarray(x), which)
    made = made.astype(x.dtype) if x.dtype == "float16" else made
    return made[..., None, None] if keepdims else made


def norm(x: Any, ord: Any = None, axis: Any = None, keepdims: bool = False) -> Array:
    """Compute a vector or matrix norm.

    Parameters
    ----------
    x : array_like
        The input.
    ord : float or str, optional
        The order, as in `vector_norm` for one axis and `matrix_norm` for two. The default is the
        square root of the sum of the squared magnitudes.
    axis : int or pair of int, optional
        The axis of the vectors, or the two axes of the matrices. The default is all axes; if `ord`
        is given, `x` must then have one or two.
    keepdims : bool, default False
        Whether to keep the reduced axes with length 1.

    Returns
    -------
    Array
        The norms.

    Notes
    -----
    Unlike Dask, Tessera accepts any chunking for the orders that need singular values.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.linalg.norm(da.asarray([[3.0, 4.0], [5.0, 12.0]]), axis=1).compute()
    array([ 5., 13.])
    """
    found = asarray(x)
    axes = tuple(range(found.ndim)) if axis is None else axes_in(axis, found.ndim, "norm")
    if len(axes) == 1 or (axis is None and ord is None):
        return vector_norm(found, axis=axes, keepdims=keepdims, ord=2 if ord is None else ord)
    if len(axes) != 2:
        raise ValueError(f"norm: expected one or two axes, but got {len(axes)}")
    made = matrix_norm(moveaxis(found, axes, (-2, -1)), keepdims=keepdims, ord=ord)
    return moveaxis(made, (-2, -1), axes) if keepdims else made


def cond(x: Any, p: Any = None) -> Array:
    """Compute the condition number of each matrix.

    Parameters
    ----------
    x : array_like
        A matrix or a stack of matrices, of shape (..., M, N).
    p : {"fro", "nuc", 1, -1, 2, -2, inf, -inf}, optional
        The norm to use. The default, like 2, divides the largest singular value by the smallest.
        Orders other than 2 and -2 need a square matrix.

    Returns
    -------
    Array
        The norm of each matrix times the norm of its inverse.

    Notes
    -----
    With an order other than 2 or -2, a singular matrix raises `LinAlgError` when the result is
    computed, whereas NumPy returns infinity. Dask does not have this function.
    """
    if p not in (None, 2, -2):
        return matrix_norm(x, ord=p) * matrix_norm(inv(x), ord=p)
    s = svdvals(x)
    return s[..., -1] / s[..., 0] if p == -2 else s[..., 0] / s[..., -1]
