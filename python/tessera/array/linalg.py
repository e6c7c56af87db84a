# SPDX-License-Identifier: Apache-2.0
"""Linear algebra on the matrices along the last two axes, however they are cut.

Where defaults differ they are Dask's: cholesky() gives the upper triangle, and svd() reduced
matrices. By way of numpy.linalg or x.__array_namespace__() they have the standard's.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any, NamedTuple

from numpy.linalg import LinAlgError as LinAlgError

from tessera import _core
from tessera.array import _linalg, random
from tessera.array._call import make, number_of
from tessera.array._chunks import axes_in
from tessera.array._convert import asarray, optional
from tessera.array._einsum import einsum
from tessera.array._elementwise import FUNCTIONS, where
from tessera.array._linalg import matmul as matmul
from tessera.array._linalg import tensordot as tensordot
from tessera.array._linalg import vecdot as vecdot
from tessera.array._missing import attribute_error
from tessera.array._shape import matrix_transpose as matrix_transpose
from tessera.array._shape import moveaxis

if TYPE_CHECKING:
    from numpy.typing import DTypeLike

    from tessera.array._array import Array

# In the order of tess_norm.
NORMS = ("fro", "nuc", 1, -1, math.inf, -math.inf, 2, -2)


class QRResult(NamedTuple):
    Q: Array
    R: Array


class SVDResult(NamedTuple):
    U: Array
    S: Array
    Vh: Array


class EigResult(NamedTuple):
    eigenvalues: Array
    eigenvectors: Array


class SlogdetResult(NamedTuple):
    sign: Array
    logabsdet: Array


def cholesky(a: Any, lower: bool = False, *, upper: bool | None = None) -> Array:
    """The upper triangle U with a = U.conj().mT @ U, or the lower one."""
    return make.cholesky(asarray(a), not lower if upper is None else upper)


def lu(a: Any) -> tuple[Array, ...]:
    """A permutation, a lower and an upper triangle with a = p @ l @ u."""
    return tuple(_core.routines.lu(asarray(a)))


def qr(a: Any, mode: str = "reduced") -> Any:
    """Orthonormal columns and an upper triangle with a = Q @ R; in mode "r" the triangle alone."""
    number_of("qr: mode", mode, ("reduced", "complete", "r"))
    made = QRResult(*_core.routines.qr(asarray(a), mode == "complete"))
    return made.R if mode == "r" else made


def tsqr(data: Any, compute_svd: bool = False) -> Any:
    """Dask's name for qr() of a tall matrix, or its svd() with a square Vh."""
    x = asarray(data)
    return svd(x, full_matrices=x.shape[-2:-1] < x.shape[-1:]) if compute_svd else qr(x)


def sfqr(data: Any, name: Any = None) -> Any:
    """Dask's name for qr() of a wide matrix."""
    return qr(data)


def _with_signs(u: Array, s: Array, vh: Array) -> SVDResult:
    """The decomposition in which no row of Vh has a negative sum."""
    turns = vh.real.sum(axis=-1) < 0
    return SVDResult(where(turns[..., None, :], -u, u), s, where(turns[..., None], -vh, vh))


def svd(
    a: Any,
    full_matrices: bool | None = None,
    compute_uv: bool = True,
    hermitian: bool = False,
    *,
    coerce_signs: bool | None = None,
) -> Any:
    """U, S and Vh with a = (U * S) @ Vh; U and Vh are square with `full_matrices`. `coerce_signs`
    makes signs independent of chunks; it is on for a matrix unless `full_matrices` is given."""
    if not compute_uv:
        return svdvals(a)
    if full_matrices and coerce_signs:
        raise ValueError("svd: coerce_signs is for full_matrices=False")
    x = asarray(a)
    if coerce_signs is None:
        coerce_signs = full_matrices is None and x.ndim == 2
    made = _core.routines.svd(x, bool(full_matrices))
    return _with_signs(*made) if coerce_signs else SVDResult(*made)


def svdvals(x: Any, /) -> Array:
    """The singular values from the largest on."""
    return make.svdvals(asarray(x))


def compression_level(n: int, q: int, n_oversamples: int = 10, min_subspace_size: int = 20) -> int:
    """How many probes look for `q` of `n` singular values."""
    return min(n, max(q + n_oversamples, min_subspace_size))


def _probes(x: Array, k: int, iterator: str, n_oversamples: int, seed: Any) -> Array:
    number_of("svd_compressed: iterator", iterator, ("power", "QR"))
    count = compression_level(min(x.shape[-2:], default=1), k, n_oversamples)
    return random.default_rng(seed).standard_normal(
        (math.prod(x.shape[-1:]), count), chunks=("auto", -1)
    )


def compression_matrix(
    data: Any,
    q: int,
    iterator: str = "power",
    n_power_iter: int = 0,
    n_oversamples: int = 10,
    seed: Any = None,
    compute: bool = False,
) -> Array:
    """Orthonormal rows c, found as in svd_compressed(), so that c @ data keeps most of `data`."""
    x = asarray(data)
    probes = _probes(x, q, iterator, n_oversamples, seed)
    u = _core.routines.svd_compressed(x, probes.shape[1], probes, n_power_iter)[0]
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
    """The first `k` singular values and vectors, found by random probes. Every iteration is made
    orthonormal, whichever the `iterator`, and nothing is computed before it is asked for."""
    x = asarray(a)
    probes = _probes(x, k, iterator, n_oversamples, seed)
    made = _core.routines.svd_compressed(x, k, probes, n_power_iter)
    return _with_signs(*made) if coerce_signs else SVDResult(*made)


def eigh(a: Any, UPLO: str = "L") -> EigResult:
    """The rising eigenvalues and the eigenvectors of the Hermitian matrix with one triangle of `a`."""
    return EigResult(
        *_core.routines.eigh(asarray(a), number_of("eigh: UPLO", UPLO.upper(), ("L", "U")))
    )


def eigvalsh(a: Any, UPLO: str = "L") -> Array:
    """The eigenvalues of eigh()."""
    return make.eigvalsh(asarray(a), number_of("eigvalsh: UPLO", UPLO.upper(), ("L", "U")))


def eig(a: Any) -> EigResult:
    """The eigenvalues and eigenvectors of any square matrix, always complex."""
    return EigResult(*_core.routines.eig(asarray(a)))


def eigvals(a: Any) -> Array:
    """The eigenvalues of eig()."""
    return make.eigvals(asarray(a))


def solve_triangular(a: Any, b: Any, lower: bool = False, *, unit_diagonal: bool = False) -> Array:
    """x with a @ x = b, where only the upper or the lower triangle of `a` counts."""
    return make.solve_triangular(asarray(a), asarray(b), lower, unit_diagonal)


def solve(a: Any, b: Any, sym_pos: bool | None = None, assume_a: str = "gen") -> Array:
    """x with a @ x = b. It is half the work if `a` may be assumed positive definite: "pos"."""
    number_of("solve: assume_a", assume_a, ("gen", "sym", "her", "pos"))
    if not sym_pos and assume_a != "pos":
        return make.solve(asarray(a), asarray(b))
    if asarray(b).ndim == 1:
        return solve(a, asarray(b)[:, None], assume_a="pos")[..., 0]
    factor = cholesky(a, lower=True)
    return solve_triangular(FUNCTIONS["conj"](factor).mT, solve_triangular(factor, b, lower=True))


def inv(a: Any) -> Array:
    """The inverse of each matrix."""
    return make.inv(asarray(a))


def det(a: Any) -> Array:
    """The determinant of each matrix."""
    return make.det(asarray(a))


def slogdet(a: Any) -> SlogdetResult:
    """The sign of each determinant, and the logarithm of its magnitude."""
    return SlogdetResult(*_core.routines.slogdet(asarray(a)))


def matrix_power(a: Any, n: int) -> Array:
    """The product of `n` times each matrix, or of so many inverses."""
    return make.matrix_power(asarray(a), n)


def pinv(a: Any, rcond: Any = None, hermitian: bool = False, *, rtol: Any = None) -> Array:
    """The pseudo-inverse, without the singular values up to `rtol` times the largest."""
    return make.pinv(asarray(a), optional(rtol if rcond is None else rcond))


def matrix_rank(A: Any, tol: Any = None, hermitian: bool = False, *, rtol: Any = None) -> Array:
    """How many singular values are above `tol`, or `rtol` times the largest."""
    x = asarray(A)
    x = x[(None,) * (2 - x.ndim)]
    if tol is None:
        return make.matrix_rank(x, optional(rtol))
    return asarray((svdvals(x) > asarray(tol)[..., None]).sum(axis=-1))


def lstsq(a: Any, b: Any, rcond: float | None = None) -> tuple[Array, ...]:
    """The shortest x with the least |a @ x - b|, the square of that whatever the rank, and the rank
    and the singular values of `a`."""
    rtol = None if rcond is None or rcond < 0 else asarray(rcond)
    return tuple(_core.routines.lstsq(asarray(a), asarray(b), rtol))


def vector_norm(
    x: Any, /, *, axis: Any = None, keepdims: bool = False, ord: float = 2, where: Any = True
) -> Array:
    """The norm of the elements over some axes or all: (Σ|x|^ord)^(1/ord), and its limits."""
    if isinstance(ord, str):
        raise ValueError(f"norm: {ord!r} is no norm of vectors")
    if where is not True:
        x = FUNCTIONS["where"](
            make.broadcast_to(asarray(where), asarray(x).shape), x, math.inf if ord < 0 else 0
        )
    return make.vector_norm(asarray(x), (axis, keepdims), ord)


def matrix_norm(x: Any, /, *, keepdims: bool = False, ord: float | str | None = "fro") -> Array:
    """The norm of each matrix: Frobenius', the nuclear one, or the largest sum of a column (1) or a
    row (inf) or singular value (2), and with a minus the least."""
    which = 0 if ord is None else number_of("matrix_norm: ord", ord, NORMS)
    made = make.matrix_norm(asarray(x), which)
    return made[..., None, None] if keepdims else made


def norm(x: Any, ord: Any = None, axis: Any = None, keepdims: bool = False) -> Array:
    """The norm of vectors along one axis, of matrices along two, or of all elements."""
    found = asarray(x)
    axes = tuple(range(found.ndim)) if axis is None else axes_in(axis, found.ndim, "norm")
    if len(axes) == 1 or (axis is None and ord is None):
        return vector_norm(found, axis=axes, keepdims=keepdims, ord=2 if ord is None else ord)
    if len(axes) != 2:
        raise ValueError(f"norm: of vectors and matrices, not over {len(axes)} axes")
    made = matrix_norm(moveaxis(found, axes, (-2, -1)), keepdims=keepdims, ord=ord)
    return moveaxis(made, (-2, -1), axes) if keepdims else made


def cond(x: Any, p: Any = None) -> Array:
    """The norm of each matrix times that of its inverse."""
    if p not in (None, 2, -2):
        return matrix_norm(x, ord=p) * matrix_norm(inv(x), ord=p)
    s = svdvals(x)
    return s[..., -1] / s[..., 0] if p == -2 else s[..., 0] / s[..., -1]


def multi_dot(arrays: Sequence[Any]) -> Array:
    """The product of matrices, of which the outermost may be vectors, in the order of einsum()."""
    if len(arrays) < 2:
        raise ValueError("multi_dot: of two arrays at least")
    axes = [[i, i + 1] for i in range(len(arrays))]
    for end in (0, -1):
        if asarray(arrays[end]).ndim == 1:
            del axes[end][end]
    return einsum(*(part for pair in zip(arrays, axes, strict=True) for part in pair))


def tensorsolve(a: Any, b: Any, axes: Sequence[int] | None = None) -> Array:
    """x with tensordot(a, x, x.ndim) = b, after `axes` of `a` were moved to its end."""
    left, right = moveaxis(a, tuple(axes or ()), tuple(range(-len(axes or ()), 0))), asarray(b)
    return make.reshape(
        solve(left.reshape(right.size, -1), right.ravel()), left.shape[right.ndim :]
    )


def tensorinv(a: Any, ind: int = 2) -> Array:
    """The inverse for tensordot() over the first `ind` axes of `a`."""
    x = asarray(a)
    if ind < 1:
        raise ValueError(f"tensorinv: over {ind} axes")
    return make.reshape(inv(x.reshape(math.prod(x.shape[:ind]), -1)), x.shape[ind:] + x.shape[:ind])


def cross(x1: Any, x2: Any, /, *, axis: int = -1) -> Array:
    """The cross product of vectors of three elements."""
    return _linalg.cross(x1, x2, axis=axis)


def outer(x1: Any, x2: Any, /) -> Array:
    """The product of each element of one vector with each of another."""
    x, y = asarray(x1), asarray(x2)
    if x.ndim != 1 or y.ndim != 1:
        raise ValueError(f"outer: {x.shape} and {y.shape}: both have one axis")
    return make.outer(x, y)


def diagonal(x: Any, /, *, offset: int = 0) -> Array:
    """Diagonal `offset` of each matrix."""
    return make.diagonal(asarray(x), offset, -2, -1)


def trace(x: Any, /, *, offset: int = 0, dtype: DTypeLike | None = None) -> Array:
    """The sum of diagonal `offset` of each matrix."""
    return _linalg.trace(x, offset, -2, -1, dtype)


def __getattr__(name: str) -> Any:
    raise attribute_error("tessera.array.linalg", name, globals())
