# SPDX-License-Identifier: Apache-2.0
"""Eigenvalues, and the randomized singular value decomposition."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Any, NamedTuple

from tessera import _core
from tessera._graph.compute import persist_now
from tessera._util.thresholds import threshold
from tessera.array import random
from tessera.array._base.calls import make, number_of
from tessera.array._ops.convert import asarray
from tessera.array._ops.elementwise.table import FUNCTIONS
from tessera.array._ops.linalg.decompose import SVDResult, _with_signs, qr, svd

if TYPE_CHECKING:
    from tessera.array._classes.array import Array

# of a matrix that is held between passes in spite of `compute=True`
HELD_BYTES_MAX = threshold(2**28)


class EigResult(NamedTuple):
    """The eigenvalues and eigenvectors that `eig` and `eigh` return.

    Attributes
    ----------
    eigenvalues : Array
        The eigenvalues, along the last axis.
    eigenvectors : Array
        The eigenvectors, as columns in the same order.
    """

    eigenvalues: Array
    eigenvectors: Array


def compression_level(n: int, q: int, n_oversamples: int = 10, min_subspace_size: int = 20) -> int:
    """Return the number of random vectors that `svd_compressed` uses.

    Parameters
    ----------
    n : int
        The length of the shorter side of the matrix.
    q : int
        The number of singular values that are wanted.
    n_oversamples : int, default 10
        How many random vectors to use beyond the requested rank.
    min_subspace_size : int, default 20
        The smallest number of vectors to use, if `n` allows it.

    Returns
    -------
    int
        `q + n_oversamples`, but at least `min_subspace_size` and at most `n`.
    """
    return min(n, max(q + n_oversamples, min_subspace_size))


def _probes(x: Array, k: int, iterator: str, n_oversamples: int, seed: Any) -> Array:
    number_of("svd_compressed: iterator", iterator, ("power", "QR"))
    count = compression_level(min(x.shape[-2:], default=1), k, n_oversamples)
    return random.default_rng(seed).standard_normal(
        (math.prod(x.shape[-1:]), count), chunks=("auto", -1)
    )


def _runs_in_passes(x: Array, k: int, n_power_iter: int, compute: bool) -> bool:
    """Invalid arguments are left to the engine, which reports them."""
    return compute and x.ndim >= 2 and x.nbytes > HELD_BYTES_MAX and min(k, n_power_iter) >= 0


def _span(x: Array, vectors: Array) -> Array:
    """Compute orthonormal columns that span `x @ vectors`, in one pass over `x`."""
    made: Array = persist_now(qr(x @ vectors)[0])[0]
    return made


def _in_passes(x: Array, k: int, probes: Array, n_power_iter: int) -> tuple[Array, Array, Array]:
    """The steps of the engine's `svd_compressed`, with a compute for each pass over `x`."""
    conj = FUNCTIONS["conj"]
    x = x.astype(qr(x[..., :1, :1])[0].dtype)
    q = _span(x, probes.astype(x.real.dtype))
    for _ in range(n_power_iter):
        q = _span(x, _span(conj(x).mT, q))
    u, s, vh = svd(persist_now(conj(q).mT @ x)[0], coerce_signs=False, full_matrices=False)
    return q @ u[..., :k], s[..., :k], vh[..., :k, :]


def _decomposed(x: Array, k: int, probes: Array, n_power_iter: int, compute: bool) -> Any:
    if _runs_in_passes(x, k, n_power_iter, compute):
        return _in_passes(x, k, probes, n_power_iter)
    return _core.routines.svd_compressed(x, k, probes, n_power_iter)


def compression_matrix(
    data: Any,
    q: int,
    iterator: str = "power",
    n_power_iter: int = 0,
    n_oversamples: int = 10,
    seed: Any = None,
    compute: bool = False,
) -> Array:
    """Find an orthonormal basis for the dominant column space of a matrix.

    Parameters
    ----------
    data : array_like
        The matrix.
    q : int
        The rank to preserve.
    iterator : {"power", "QR"}, default "power"
        Accepted for compatibility with Dask. Every iteration is orthonormalized with either value.
    n_power_iter : int, default 0
        The number of power iterations. Each reads the matrix twice more, and improves the result if
        the singular values decay slowly.
    n_oversamples : int, default 10
        How many random vectors to use beyond the requested rank.
    seed : int or Generator, optional
        The seed of the random vectors. By default they differ in each call.
    compute : bool, default False
        Whether to save memory if the matrix has more than 256 MiB. Each pass over it then runs at
        once and computes it anew. Otherwise the matrix is held from the first pass to the last.

    Returns
    -------
    Array
        A matrix C with orthonormal rows, such that `C.conj().T @ C @ data` approximates `data`.

    Notes
    -----
    The random vectors differ from Dask's for the same seed.
    """
    x = asarray(data)
    probes = _probes(x, q, iterator, n_oversamples, seed)
    u = _decomposed(x, probes.shape[1], probes, n_power_iter, compute)[0]
    return FUNCTIONS["conj"](u).mT


def svd_compressed(
    a: Any,
    k: int,
    iterator: str = "power",
    n_power_iter: int = 0,
    n_oversamples: int = 10,
    seed: Any = None,
    compute: bool = False,
    coerce_signs: bool = True,
) -> SVDResult:
    """Approximate the largest singular values and their vectors by random projection.

    Parameters
    ----------
    a : array_like
        The matrix, of shape (M, N).
    k : int
        The number of singular values to find.
    iterator : {"power", "QR"}, default "power"
        Accepted for compatibility with Dask. Every iteration is orthonormalized with either value.
    n_power_iter : int, default 0
        The number of power iterations. Each reads the matrix twice more, and improves the result if
        the singular values decay slowly.
    n_oversamples : int, default 10
        How many random vectors to use beyond the requested rank.
    seed : int or Generator, optional
        The seed of the random vectors. By default they differ in each call.
    compute : bool, default False
        Whether to save memory if the matrix has more than 256 MiB. Each pass over it then runs at
        once and computes it anew. Otherwise the matrix is held from the first pass to the last.
    coerce_signs : bool, default True
        Whether to flip singular vectors so that no row of Vh has a negative sum.

    Returns
    -------
    SVDResult
        The named tuple `(U, S, Vh)` with the shapes (M, k), (k,) and (k, N).

    Notes
    -----
    The random vectors differ from Dask's for the same seed.

    Examples
    --------
    >>> import tessera.array as da
    >>> u, s, vh = da.linalg.svd_compressed(da.ones((100, 25), chunks=25), k=1, seed=0)
    >>> s.compute().round(6)
    array([50.])
    """
    x = asarray(a)
    probes = _probes(x, k, iterator, n_oversamples, seed)
    made = _decomposed(x, k, probes, n_power_iter, compute)
    return _with_signs(*made) if coerce_signs else SVDResult(*made)


def eigh(a: Any, UPLO: str = "L") -> EigResult:
    """Compute the eigenvalues and eigenvectors of a Hermitian matrix.

    Parameters
    ----------
    a : array_like
        A square matrix or a stack of square matrices.
    UPLO : {"L", "U"}, default "L"
        Whether to read the lower or the upper triangle of `a`.

    Returns
    -------
    EigResult
        The real eigenvalues in ascending order, and the eigenvectors as columns.

    Notes
    -----
    The signs of the eigenvectors may differ from NumPy's. Dask does not have this function.

    Examples
    --------
    >>> import tessera.array as da
    >>> w, v = da.linalg.eigh(da.asarray([[2.0, 1.0], [1.0, 2.0]]))
    >>> w.compute()
    array([1., 3.])
    """
    return EigResult(
        *_core.routines.eigh(asarray(a), number_of("eigh: UPLO", UPLO.upper(), ("L", "U")))
    )


def eigvalsh(a: Any, UPLO: str = "L") -> Array:
    """Compute the eigenvalues of a Hermitian matrix.

    Parameters
    ----------
    a : array_like
        A square matrix or a stack of square matrices.
    UPLO : {"L", "U"}, default "L"
        Whether to read the lower or the upper triangle of `a`.

    Returns
    -------
    Array
        The real eigenvalues in ascending order.

    Notes
    -----
    Dask does not have this function.
    """
    return make.eigvalsh(asarray(a), number_of("eigvalsh: UPLO", UPLO.upper(), ("L", "U")))


def eig(a: Any) -> EigResult:
    """Compute the eigenvalues and right eigenvectors of a general square matrix.

    Parameters
    ----------
    a : array_like
        A square matrix or a stack of square matrices.

    Returns
    -------
    EigResult
        The eigenvalues in no particular order, and the eigenvectors as columns.

    Notes
    -----
    The results are always complex, whereas NumPy returns real arrays where it can. One task holds
    the whole matrix, which may have up to 16,384 rows. Dask does not have this function.
    """
    return EigResult(*_core.routines.eig(asarray(a)))


def eigvals(a: Any) -> Array:
    """Compute the eigenvalues of a general square matrix.

    Parameters
    ----------
    a : array_like
        A square matrix or a stack of square matrices.

    Returns
    -------
    Array
        The eigenvalues, which are always complex and in no particular order.

    Notes
    -----
    One task holds the whole matrix, as in `eig`. Dask does not have this function.
    """
    return make.eigvals(asarray(a))
