# SPDX-License-Identifier: Apache-2.0
"""Linear systems, inverses and determinants."""

from __future__ import annotations

import math
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any, NamedTuple

from tessera import _core
from tessera.array._base.calls import make, number_of
from tessera.array._ops.convert import asarray, optional
from tessera.array._ops.elementwise.table import FUNCTIONS
from tessera.array._ops.linalg.decompose import cholesky, svdvals
from tessera.array._ops.manipulation.shape import moveaxis

if TYPE_CHECKING:
    from tessera.array._classes.array import Array


class SlogdetResult(NamedTuple):
    """The two parts of a determinant that `slogdet` returns.

    Attributes
    ----------
    sign : Array
        The sign, which is 0 for a singular matrix.
    logabsdet : Array
        The natural logarithm of the absolute value.
    """

    sign: Array
    logabsdet: Array


def solve_triangular(a: Any, b: Any, lower: bool = False, *, unit_diagonal: bool = False) -> Array:
    """Solve `a @ x = b` for a triangular matrix `a`.

    Parameters
    ----------
    a : array_like
        A square matrix or a stack of square matrices.
    b : array_like
        The right-hand side: a vector if it has one axis, and otherwise a matrix or a stack of
        matrices.
    lower : bool, default False
        Whether to read the lower triangle of `a` instead of the upper one.
    unit_diagonal : bool, default False
        Whether to assume ones on the diagonal instead of reading it.

    Returns
    -------
    Array
        The solution x.

    Notes
    -----
    Dask has no `unit_diagonal`. Unlike Dask, Tessera accepts any chunking and stacks of matrices.
    """
    return make.solve_triangular(asarray(a), asarray(b), lower, unit_diagonal)


def solve(a: Any, b: Any, sym_pos: bool | None = None, assume_a: str = "gen") -> Array:
    """Solve the linear system `a @ x = b`.

    Parameters
    ----------
    a : array_like
        A square matrix or a stack of square matrices.
    b : array_like
        The right-hand side: a vector if it has one axis, and otherwise a matrix or a stack of
        matrices.
    sym_pos : bool, optional
        If true, the same as `assume_a="pos"`.
    assume_a : {"gen", "sym", "her", "pos"}, default "gen"
        With "pos", `a` must be positive definite, and the Cholesky decomposition halves the work.
        The other values all use the LU decomposition.

    Returns
    -------
    Array
        The solution x.

    Notes
    -----
    A singular matrix raises `LinAlgError` when the result is computed. Unlike Dask, Tessera accepts
    any chunking and stacks of matrices.

    Examples
    --------
    >>> import tessera.array as da
    >>> a = da.asarray([[4.0, 2.0], [2.0, 5.0]])
    >>> da.linalg.solve(a, da.asarray([8.0, 12.0])).compute()
    array([1., 2.])
    """
    number_of("solve: assume_a", assume_a, ("gen", "sym", "her", "pos"))
    if not sym_pos and assume_a != "pos":
        return make.solve(asarray(a), asarray(b))
    if asarray(b).ndim == 1:
        return solve(a, asarray(b)[:, None], assume_a="pos")[..., 0]
    factor = cholesky(a, lower=True)
    return solve_triangular(FUNCTIONS["conj"](factor).mT, solve_triangular(factor, b, lower=True))


def inv(a: Any) -> Array:
    """Compute the inverse of a matrix.

    Parameters
    ----------
    a : array_like
        A square matrix or a stack of square matrices.

    Returns
    -------
    Array
        The inverse of each matrix.

    Notes
    -----
    A singular matrix raises `LinAlgError` when the result is computed. Unlike Dask, Tessera accepts
    any chunking and stacks of matrices.

    Examples
    --------
    >>> import tessera.array as da
    >>> a = da.asarray([[4.0, 2.0], [2.0, 5.0]])
    >>> da.linalg.inv(a).compute()
    array([[ 0.3125, -0.125 ],
           [-0.125 ,  0.25  ]])
    """
    return make.inv(asarray(a))


def det(a: Any) -> Array:
    """Compute the determinant of a matrix.

    Parameters
    ----------
    a : array_like
        A square matrix or a stack of square matrices.

    Returns
    -------
    Array
        One determinant per matrix.

    Notes
    -----
    Dask does not have this function.

    Examples
    --------
    >>> import tessera.array as da
    >>> a = da.asarray([[4.0, 2.0], [2.0, 5.0]])
    >>> round(float(da.linalg.det(a)), 6)
    16.0
    """
    return make.det(asarray(a))


def slogdet(a: Any) -> SlogdetResult:
    """Compute the sign and the logarithm of a determinant, which avoids overflow.

    Parameters
    ----------
    a : array_like
        A square matrix or a stack of square matrices.

    Returns
    -------
    SlogdetResult
        The named tuple `(sign, logabsdet)`. For a singular matrix these are 0 and `-inf`.

    Notes
    -----
    Dask does not have this function.
    """
    return SlogdetResult(*_core.routines.slogdet(asarray(a)))


def matrix_power(a: Any, n: int) -> Array:
    """Raise a square matrix to an integer power.

    Parameters
    ----------
    a : array_like
        A square matrix or a stack of square matrices.
    n : int
        The exponent. If it is negative, the inverse is raised to the power `-n`.

    Returns
    -------
    Array
        The power of each matrix. It has the dtype of `a` unless `n` is negative.

    Notes
    -----
    Dask does not have this function.
    """
    return make.matrix_power(asarray(a), n)


def pinv(a: Any, rcond: Any = None, hermitian: bool = False, *, rtol: Any = None) -> Array:
    """Compute the Moore-Penrose pseudo-inverse.

    Parameters
    ----------
    a : array_like
        A matrix or a stack of matrices, of shape (..., M, N).
    rcond : float or array_like, optional
        The older name of `rtol`. If given, it overrides `rtol`.
    hermitian : bool, default False
        Accepted for compatibility with NumPy. It has no effect.
    rtol : float or array_like, optional
        Singular values up to `rtol` times the largest one count as zero. The default is the machine
        precision times `max(M, N)`.

    Returns
    -------
    Array
        The pseudo-inverse, of shape (..., N, M).

    Notes
    -----
    NumPy's default tolerance is 1e-15 instead. Dask does not have this function.
    """
    return make.pinv(asarray(a), optional(rtol if rcond is None else rcond))


def matrix_rank(A: Any, tol: Any = None, hermitian: bool = False, *, rtol: Any = None) -> Array:
    """Count the singular values that are not negligible.

    Parameters
    ----------
    A : array_like
        A vector, a matrix or a stack of matrices.
    tol : float or array_like, optional
        An absolute threshold for the singular values. If given, it overrides `rtol`.
    hermitian : bool, default False
        Accepted for compatibility with NumPy. It has no effect.
    rtol : float or array_like, optional
        Singular values up to `rtol` times the largest one count as zero. The default is the machine
        precision times `max(M, N)`.

    Returns
    -------
    Array
        The rank of each matrix.

    Notes
    -----
    Dask does not have this function.
    """
    x = asarray(A)
    x = x[(None,) * (2 - x.ndim)]
    if tol is None:
        return make.matrix_rank(x, optional(rtol))
    return asarray((svdvals(x) > asarray(tol)[..., None]).sum(axis=-1))


def lstsq(a: Any, b: Any, rcond: float | None = None) -> tuple[Array, Array, Array, Array]:
    """Find the least-squares solution of `a @ x = b`.

    Parameters
    ----------
    a : array_like
        A matrix or a stack of matrices, of shape (..., M, N).
    b : array_like
        The right-hand side: a vector if it has one axis, and otherwise a matrix or a stack of
        matrices.
    rcond : float, optional
        Singular values up to `rcond` times the largest one count as zero. If it is omitted or
        negative, the machine precision times `max(M, N)` is used.

    Returns
    -------
    x : Array
        The solution. If there are several, it is the one with the smallest norm.
    residuals : Array
        The squared norm of `a @ x - b` for each column of `b`.
    rank : Array
        The rank of `a`.
    s : Array
        The singular values of `a`.

    Notes
    -----
    The residuals are always returned, whereas NumPy returns an empty array unless `a` is tall and
    has full rank. Dask has no `rcond`. Unlike Dask, Tessera accepts any chunking and stacks of
    matrices.

    Examples
    --------
    >>> import tessera.array as da
    >>> a = da.asarray([[1.0, 0.0], [1.0, 1.0], [1.0, 2.0]])
    >>> x, residuals, rank, s = da.linalg.lstsq(a, da.asarray([1.0, 3.0, 5.0]))
    >>> x.compute().round(6)
    array([1., 2.])
    """
    rtol = None if rcond is None or rcond < 0 else asarray(rcond)
    x, residuals, rank, s = _core.routines.lstsq(asarray(a), asarray(b), rtol)
    return x, residuals, rank, s


def tensorsolve(a: Any, b: Any, axes: Sequence[int] | None = None) -> Array:
    """Solve `tensordot(a, x, x.ndim) = b` for x.

    Parameters
    ----------
    a : array_like
        The coefficients, of shape `b.shape + x.shape`. The sizes of `b` and x must be equal.
    b : array_like
        The right-hand side.
    axes : sequence of int, optional
        Axes of `a` to move to its end first.

    Returns
    -------
    Array
        The solution x.

    Notes
    -----
    Dask does not have this function.
    """
    left, right = moveaxis(a, tuple(axes or ()), tuple(range(-len(axes or ()), 0))), asarray(b)
    return make.reshape(
        solve(left.reshape(right.size, -1), right.ravel()), left.shape[right.ndim :]
    )


def tensorinv(a: Any, ind: int = 2) -> Array:
    """Compute the inverse of an array with respect to `tensordot`.

    Parameters
    ----------
    a : array_like
        An array whose first `ind` axes have as many elements as the others.
    ind : int, default 2
        The number of leading axes that form the rows.

    Returns
    -------
    Array
        The inverse, of shape `a.shape[ind:] + a.shape[:ind]`.

    Notes
    -----
    Dask does not have this function.
    """
    x = asarray(a)
    if ind < 1:
        raise ValueError(f"tensorinv: ind must be at least 1, not {ind}")
    return make.reshape(inv(x.reshape(math.prod(x.shape[:ind]), -1)), x.shape[ind:] + x.shape[:ind])
