# SPDX-License-Identifier: Apache-2.0
"""The Cholesky, LU, QR and singular value decompositions."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Literal, NamedTuple, overload

from tessera import _core
from tessera.array._base.calls import make, number_of
from tessera.array._ops.convert import asarray
from tessera.array._ops.elementwise.table import where

if TYPE_CHECKING:
    from tessera.array._classes.array import Array


class QRResult(NamedTuple):
    """The factors that `qr` returns.

    Attributes
    ----------
    Q : Array
        The matrix with orthonormal columns.
    R : Array
        The upper triangular matrix.
    """

    Q: Array
    R: Array


class SVDResult(NamedTuple):
    """The factors that `svd` returns.

    Attributes
    ----------
    U : Array
        The left singular vectors, as columns.
    S : Array
        The singular values in descending order.
    Vh : Array
        The conjugated right singular vectors, as rows.
    """

    U: Array
    S: Array
    Vh: Array


def cholesky(a: Any, lower: bool = False, *, upper: bool | None = None) -> Array:
    """Compute the Cholesky factor of a Hermitian positive definite matrix.

    Parameters
    ----------
    a : array_like
        A square matrix or a stack of them. Only the triangle that is returned is read.
    lower : bool, default False
        Whether to return the lower triangle instead of the upper one.
    upper : bool, optional
        NumPy's form of the same choice. If given, it overrides `lower`.

    Returns
    -------
    Array
        The upper triangle U with `a = U.conj().mT @ U`, or the lower triangle L with
        `a = L @ L.conj().mT`.

    Notes
    -----
    The default is the upper triangle, as in Dask, whereas NumPy returns the lower one. Unlike Dask,
    Tessera accepts any chunking and stacks of matrices. If the matrix is not positive definite,
    computing the result raises `LinAlgError`.

    Examples
    --------
    >>> import tessera.array as da
    >>> a = da.asarray([[4.0, 2.0], [2.0, 5.0]])
    >>> da.linalg.cholesky(a, lower=True).compute()
    array([[2., 0.],
           [1., 2.]])
    """
    return make.cholesky(asarray(a), not lower if upper is None else upper)


def lu(a: Any) -> tuple[Array, Array, Array]:
    """Compute the LU decomposition with partial pivoting.

    Parameters
    ----------
    a : array_like
        A matrix or a stack of matrices, of shape (..., M, N).

    Returns
    -------
    p : Array
        A permutation matrix, such that `a = p @ l @ u`.
    l : Array
        A lower triangle of shape (..., M, K) with ones on its diagonal, where K is `min(M, N)`.
    u : Array
        An upper triangle of shape (..., K, N).

    Notes
    -----
    Pivots are chosen from whole columns, so each task holds a few whole columns. Unlike Dask,
    Tessera accepts any chunking and stacks of matrices.

    Examples
    --------
    >>> import tessera.array as da
    >>> a = da.asarray([[4.0, 2.0], [2.0, 5.0]])
    >>> p, l, u = da.linalg.lu(a)
    >>> u.compute()
    array([[4., 2.],
           [0., 4.]])
    """
    p, lower, upper = _core.routines.lu(asarray(a))
    return p, lower, upper


@overload
def qr(a: Any, mode: Literal["reduced", "complete"] = "reduced") -> QRResult: ...


@overload
def qr(a: Any, mode: Literal["r"]) -> Array: ...


@overload
def qr(a: Any, mode: str) -> Any: ...


def qr(a: Any, mode: str = "reduced") -> Any:
    """Compute the QR decomposition.

    Parameters
    ----------
    a : array_like
        A matrix or a stack of matrices, of shape (..., M, N).
    mode : {"reduced", "complete", "r"}, default "reduced"
        With "reduced", Q has `min(M, N)` columns. With "complete", it has M columns. With "r", only
        the reduced R is returned.

    Returns
    -------
    QRResult or Array
        The named tuple `(Q, R)` with `a = Q @ R`, or R alone.

    Notes
    -----
    The signs of the columns of Q and the rows of R depend on the chunking. Dask has no `mode`.
    Unlike Dask, Tessera accepts any chunking and stacks of matrices.

    Examples
    --------
    >>> import tessera.array as da
    >>> a = da.arange(12.0).reshape(6, 2).rechunk((3, 2))
    >>> q, r = da.linalg.qr(a)
    >>> q.shape, r.shape
    ((6, 2), (2, 2))
    >>> bool(da.allclose(q @ r, a))
    True
    """
    number_of("qr: mode", mode, ("reduced", "complete", "r"))
    made = QRResult(*_core.routines.qr(asarray(a), mode == "complete"))
    return made.R if mode == "r" else made


@overload
def tsqr(data: Any, compute_svd: Literal[False] = False) -> QRResult: ...


@overload
def tsqr(data: Any, compute_svd: Literal[True]) -> SVDResult: ...


@overload
def tsqr(data: Any, compute_svd: bool) -> Any: ...


def tsqr(data: Any, compute_svd: bool = False) -> Any:
    """Compute the QR or singular value decomposition of a tall matrix.

    Parameters
    ----------
    data : array_like
        The matrix.
    compute_svd : bool, default False
        Whether to return the singular value decomposition instead of the QR decomposition.

    Returns
    -------
    QRResult or SVDResult
        `(Q, R)`, or `(U, S, Vh)` with a square Vh.

    Notes
    -----
    This function exists for programs written for Dask. It calls `qr` or `svd`, so the matrix may
    have any shape and chunking.
    """
    x = asarray(data)
    return svd(x, full_matrices=x.shape[-2:-1] < x.shape[-1:]) if compute_svd else qr(x)


def sfqr(data: Any, name: Any = None) -> QRResult:
    """Compute the QR decomposition of a wide matrix.

    Parameters
    ----------
    data : array_like
        The matrix.
    name : str, optional
        Accepted for compatibility with Dask. It has no effect.

    Returns
    -------
    QRResult
        The named tuple `(Q, R)`.

    Notes
    -----
    This function exists for programs written for Dask. It calls `qr`, so the matrix may have any
    shape and chunking.
    """
    return qr(data)


def _with_signs(u: Array, s: Array, vh: Array) -> SVDResult:
    """The decomposition in which no row of Vh has a negative sum."""
    turns = vh.real.sum(axis=-1) < 0
    return SVDResult(where(turns[..., None, :], -u, u), s, where(turns[..., None], -vh, vh))


@overload
def svd(
    a: Any,
    full_matrices: bool | None = None,
    compute_uv: Literal[True] = True,
    hermitian: bool = False,
    *,
    coerce_signs: bool | None = None,
) -> SVDResult: ...


@overload
def svd(
    a: Any,
    full_matrices: bool | None = None,
    *,
    compute_uv: Literal[False],
    hermitian: bool = False,
    coerce_signs: bool | None = None,
) -> Array: ...


@overload
def svd(
    a: Any,
    full_matrices: bool | None = None,
    compute_uv: bool = True,
    hermitian: bool = False,
    *,
    coerce_signs: bool | None = None,
) -> Any: ...


def svd(
    a: Any,
    full_matrices: bool | None = None,
    compute_uv: bool = True,
    hermitian: bool = False,
    *,
    coerce_signs: bool | None = None,
) -> Any:
    """Compute the singular value decomposition.

    Parameters
    ----------
    a : array_like
        A matrix or a stack of matrices, of shape (..., M, N).
    full_matrices : bool, optional
        If true, U and Vh are square. By default they have `min(M, N)` columns and rows,
        respectively.
    compute_uv : bool, default True
        If false, only the singular values are returned.
    hermitian : bool, default False
        Accepted for compatibility with NumPy. It has no effect.
    coerce_signs : bool, optional
        Whether to flip singular vectors so that no row of Vh has a negative sum, which makes the
        signs independent of the chunking. By default this is done if `a` has two axes and
        `full_matrices` is not given. It cannot be combined with `full_matrices=True`.

    Returns
    -------
    SVDResult or Array
        The named tuple `(U, S, Vh)`, or S alone. The reduced factors of a matrix satisfy
        `a = (U * S) @ Vh`.

    Notes
    -----
    The factors are reduced by default, as in Dask, whereas NumPy returns square ones. The second
    positional argument is `full_matrices`, as in NumPy; in Dask it is `coerce_signs`. Unlike Dask,
    Tessera accepts any chunking and stacks of matrices.

    Examples
    --------
    >>> import tessera.array as da
    >>> a = da.asarray([[3.0, 0.0], [0.0, 4.0], [0.0, 0.0]])
    >>> u, s, vh = da.linalg.svd(a)
    >>> s.compute()
    array([4., 3.])
    >>> bool(da.allclose((u * s) @ vh, a))
    True
    """
    if not compute_uv:
        return svdvals(a)
    if full_matrices and coerce_signs:
        raise ValueError("svd: coerce_signs=True requires full_matrices=False")
    x = asarray(a)
    if coerce_signs is None:
        coerce_signs = full_matrices is None and x.ndim == 2
    made = _core.routines.svd(x, bool(full_matrices))
    return _with_signs(*made) if coerce_signs else SVDResult(*made)


def svdvals(x: Any, /) -> Array:
    """Compute the singular values, which is less work than a full `svd`.

    Parameters
    ----------
    x : array_like
        A matrix or a stack of matrices, of shape (..., M, N).

    Returns
    -------
    Array
        The `min(M, N)` singular values of each matrix, in descending order.

    Notes
    -----
    Dask does not have this function.
    """
    return make.svdvals(asarray(x))
