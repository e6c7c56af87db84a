# SPDX-License-Identifier: Apache-2.0
"""Decompositions and solutions by their residuals, which NumPy works out. The measure is that of
LAPACK's own tests: |residual| / (|matrix| · size · precision) stays below 30."""

import numpy as np
import pytest
import tessera.array as da
from tessera.array import linalg

DTYPES = ("float32", "float64", "complex64", "complex128")
KINDS = ("random", "graded", "deficient", "reversed", "zero", "huge", "tiny")

# Tiles have 64 rows and columns at least.
SQUARE = [
    ((0, 0), -1),
    ((0, 3, 3), 2),
    ((1, 1), 5),
    ((2, 3, 5, 5), ((1, 0, 1), 2, 2, (0, 4, 1))),
    ((150, 150), (30, 47)),
    ((2, 71, 71), (1, 70, 70)),
]
ANY = [
    *SQUARE,
    ((3, 0), 2),
    ((2, 0, 3), 2),
    ((7, 3), 2),
    ((3, 7), 2),
    ((330, 40), (25, -1)),
    ((2, 9, 140), 50),
    ((140, 70), 20),
    ((70, 140), 20),
]


def adjoint(a):
    return a.conj().mT


def matrices(shape, dtype, kind="random"):
    rng = np.random.default_rng(len(shape))
    a = rng.normal(size=shape) + (1j * rng.normal(size=shape) if dtype[0] == "c" else 0)
    if kind == "graded":
        u, s, vh = np.linalg.svd(a, full_matrices=False)
        a = u * np.geomspace(1, 10 * np.finfo(dtype).eps, s.shape[-1]) @ vh
    elif kind == "deficient":
        a[..., ::2] = a[..., :1]
    elif kind == "reversed":
        a = a * 0 + np.eye(*shape[-2:])[::-1]
    large = float(np.finfo(dtype).max) ** 0.7
    return (a * {"zero": 0, "huge": large, "tiny": 1 / large}.get(kind, 1)).astype(dtype)


def each(grids, kinds=KINDS):
    """Every grid with every dtype, and those of several tiles with every kind of matrix."""
    for g, (shape, chunks) in enumerate(grids):
        hard = [(DTYPES[(g + k) % 4], kind) for k, kind in enumerate(kinds[1:]) if max(shape) > 100]
        for dtype, kind in [(dtype, "random") for dtype in DTYPES] + hard:
            print(shape, dtype, kind)
            a = matrices(shape, dtype, kind)
            yield a, da.from_array(a, chunks=chunks)


def size(a):
    return float(abs(np.atleast_2d(a)).sum(axis=-2).max(initial=0))


def close(got, want, scale=None):
    got = np.asarray(got)
    assert got.shape == want.shape and got.dtype == want.dtype
    bound = 30 * max((1, *want.shape[-2:])) * float(np.finfo(want.dtype).eps)
    assert size(got - want) <= bound * (size(want) if scale is None else scale)


def orthonormal(q):
    gram = adjoint(q) @ q
    close(gram, np.broadcast_to(np.eye(q.shape[-1], dtype=q.dtype), gram.shape))


def test_cholesky_reads_one_triangle():
    for root, like in each(SQUARE, KINDS[:1]):
        a = root @ adjoint(root) + np.eye(root.shape[-1], dtype=root.dtype)
        x = da.from_array(np.where(np.tri(a.shape[-1]), a, np.nan), chunks=like.chunks)
        for factor in (np.linalg.cholesky(x), adjoint(linalg.cholesky(adjoint(x)))):
            found = factor.compute()
            assert not np.triu(found, 1).any()
            close(found @ adjoint(found), a)
        found = linalg.solve(x, a, assume_a="pos").compute()
        close(a @ found, a)


def test_lu_takes_pivots_from_whole_columns():
    for a, x in each(ANY):
        p, lower, upper = da.compute(*linalg.lu(x))
        assert not np.triu(lower, 1).any() and not np.tril(upper, -1).any()
        assert (abs(lower) < 1.42).all() and np.isin(p, (0, 1)).all()
        orthonormal(p)
        close(p @ lower @ upper, a)


@pytest.mark.parametrize("mode", ["reduced", "complete"])
def test_qr(mode):
    for a, x in each(ANY):
        q, r = da.compute(*linalg.qr(x, mode))
        assert q.shape[-1] == (a.shape[-2] if mode == "complete" else min(a.shape[-2:]))
        assert not np.tril(r, -1).any()
        orthonormal(q)
        close(q @ r, a)


@pytest.mark.parametrize("full", [False, True])
def test_svd(full):
    for a, x in each(ANY, KINDS[:1] if full else KINDS):
        u, s, vh, alone = da.compute(*linalg.svd(x, full), linalg.svdvals(x))
        k = min(a.shape[-2:])
        assert (u.shape[-1], vh.shape[-2]) == (a.shape[-2:] if full else (k, k))
        orthonormal(u)
        orthonormal(adjoint(vh))
        close(u[..., :k] * s[..., None, :] @ vh[..., :k, :], a)
        close(alone, np.linalg.svdvals(a))
        close(s, alone)


def test_randomised_svd_finds_a_low_rank():
    for dtype, iterations in zip(DTYPES, (0, 2, 1, 0), strict=True):
        a = matrices((300, 6), dtype) @ matrices((6, 90), dtype)
        x = da.from_array(a, chunks=(70, 40))
        u, s, vh = da.compute(*linalg.svd_compressed(x, 6, n_power_iter=iterations, seed=1))
        orthonormal(u)
        close(u * s @ vh, a)
        assert (vh.real.sum(axis=1) >= 0).all()


@pytest.mark.direct
@pytest.mark.parametrize("dtype", ["f4", "c16", "i4"])
def test_randomised_svd_of_a_large_matrix_can_compute_it_for_each_pass(dtype, monkeypatch):
    rng, runs = np.random.default_rng(0), []
    a = (rng.integers(-9, 9, (60, 4)) @ rng.integers(-9, 9, (4, 45))).astype(dtype)
    a = a * (1 + 2j) if a.dtype.kind == "c" else a
    x = da.from_array(a, chunks=(25, 20)).map_blocks(lambda b: runs.append(1) or b, dtype=dtype)
    options = {"n_power_iter": 1, "seed": 1, "compute": True}
    runs.clear()
    held = da.compute(*linalg.svd_compressed(x, 4, **options))
    assert len(runs) == x.npartitions

    monkeypatch.setattr("tessera.array._ops.linalg.spectral.HELD_BYTES_MAX", a.nbytes - 1)
    u, s, vh = da.compute(*linalg.svd_compressed(x, 4, **options))
    assert len(runs) == (1 + 4) * x.npartitions
    assert [(y.shape, y.dtype) for y in (u, s, vh)] == [(y.shape, y.dtype) for y in held]
    orthonormal(u)
    close(u * s @ vh, a.astype(u.dtype))
    basis = linalg.compression_matrix(x, 4, **options).compute()
    close(adjoint(basis) @ basis @ a.astype(u.dtype), a.astype(u.dtype))
    with pytest.raises(ValueError, match="negative"):
        linalg.svd_compressed(x, -1, compute=True)


@pytest.mark.parametrize(
    ("shape", "chunks"),
    [
        ((300, 260), 130),  # in panels
        ((2, 100, 333), (1, 90, 90)),
        ((129, 129), 128),
        ((400, 130), 64),  # in tiles
        ((200, 330), 64),
    ],
)
@pytest.mark.parametrize("mode", ["reduced", "complete"])
def test_qr_of_several_panels_or_tiles(shape, chunks, mode):
    for a, x in each([(shape, chunks)], KINDS[:3]):
        q, r = da.compute(*linalg.qr(x, mode=mode))
        assert q.shape == np.linalg.qr(a, mode)[0].shape
        orthonormal(q)
        close(q @ r, a)
        assert not np.tril(r, -1).any()


@pytest.mark.parametrize("dtype", DTYPES)
def test_cholesky_of_tiles_that_are_halved(dtype):
    a = matrices((333, 333), dtype)
    a = a @ adjoint(a) + np.eye(333, dtype=dtype)
    lower = linalg.cholesky(da.from_array(np.tril(a), 210), lower=True).compute()
    close(lower @ adjoint(lower), a)
    a[300, 300] = -1
    with pytest.raises(np.linalg.LinAlgError, match="first 301 rows"):
        linalg.cholesky(da.from_array(a, 210), lower=True).compute()


@pytest.mark.parametrize(("dtype", "chunk"), [("f4", 1100), ("f8", 450), ("c16", 700)])
def test_cholesky_divides_large_chunks_and_restores_them(dtype, chunk):
    a = matrices((1100, 1100), dtype)
    a = a @ adjoint(a) + np.eye(1100, dtype=dtype)
    x = da.from_array(a, chunk)
    upper = linalg.cholesky(x)
    assert upper.chunks == x.chunks
    upper = upper.compute()
    assert not np.tril(upper, -1).any()
    close(adjoint(upper) @ upper, a)


def test_eigenvalues():
    for a, x in each(SQUARE, KINDS[:1]):
        whole = a + adjoint(a)
        for side, triangle in (("L", da.tril), ("U", da.triu)):
            half = triangle(x + adjoint(x))
            values, vectors = da.compute(*linalg.eigh(half, side))
            orthonormal(vectors)
            close(vectors * values[..., None, :] @ adjoint(vectors), whole)
            close(linalg.eigvalsh(half, side), np.linalg.eigvalsh(whole))
    for a, x in each(SQUARE[:4]):
        values, vectors = da.compute(*linalg.eig(x))
        close(a @ vectors, vectors * values[..., None, :])
        close(np.linalg.norm(vectors, axis=-2), np.ones_like(values.real))
        close(linalg.eigvals(x), values)


@pytest.mark.parametrize("dtype", ["f4", "f8"])
def test_eigenvalues_of_a_real_matrix_are_real_or_exactly_conjugate(dtype):
    a = np.random.default_rng(0).normal(size=(2, 41, 41)).astype(dtype)
    values = linalg.eigvals(da.from_array(a, (1, 20, 30))).compute()
    assert values.dtype == np.result_type(dtype, "c8")
    np.testing.assert_array_equal(np.sort(values), np.sort(values.conj()))
    np.testing.assert_allclose(np.sort(values), np.sort(np.linalg.eigvals(a)), atol=1e-3)


@pytest.mark.sample(1)
@pytest.mark.parametrize("dtype", DTYPES)
def test_spectra_in_phases(dtype):
    """From 192 rows on, the reduction, the values and blocks of vectors are tasks of their own."""
    cases = [(matrices((203, 203), dtype, kind), 70) for kind in KINDS]
    steep = np.geomspace(1, np.finfo(dtype).tiny, 203, dtype=np.finfo(dtype).dtype)
    cases += [(cases[0][0] * steep, -1), (cases[0][0] * steep[:, None], -1)]
    cases += [(np.ones((192, 192), dtype), 50), (matrices((2, 193, 193), dtype), (2, 99, 99))]
    for a, chunks in cases:
        x = da.from_array(a, chunks=chunks)
        u, s, vh = da.compute(*linalg.svd(x))
        close(u * s[..., None, :] @ vh, a)
        close(linalg.svdvals(x), np.linalg.svdvals(a))
        whole = a + adjoint(a)
        half = da.from_array(np.where(np.tri(a.shape[-1]), whole, np.nan), chunks=chunks)
        values, vectors = da.compute(*linalg.eigh(half))
        close(vectors * values[..., None, :] @ adjoint(vectors), whole)
        close(linalg.eigvalsh(half), np.linalg.eigvalsh(whole))
        for q in (u, vh, vectors):
            orthonormal(q)
    for function in (linalg.svdvals, linalg.eigvalsh):
        with pytest.raises(np.linalg.LinAlgError, match="not finite"):
            function(1 / da.eye(200, dtype=dtype)).compute()


def tridiagonal(diagonal, beside):
    return np.diag(diagonal) + beside * (np.eye(len(diagonal), k=1) + np.eye(len(diagonal), k=-1))


@pytest.mark.sample(2)
@pytest.mark.parametrize("dtype", DTYPES)
def test_eigenvectors_of_halves_with_equal_or_close_eigenvalues(anywhere, dtype):
    precision = np.finfo(dtype).eps
    for n in (200, 201):
        steps = np.arange(n)
        cases = [
            tridiagonal(diagonal, beside)
            for diagonal in (steps * 0, steps * 0 + 2, abs(steps - n // 2), steps % 7, -steps)
            for beside in (-1, 0, 3 * precision, precision**0.5)
        ]
        a = np.array(cases, dtype)
        values, vectors = da.compute(*linalg.eigh(da.from_array(a, chunks=(7, 90, -1))))
        assert (np.diff(values) >= 0).all()
        for one, its_values, its_vectors in zip(a, values, vectors, strict=True):
            orthonormal(its_vectors)
            close(its_vectors * its_values @ adjoint(its_vectors), one)


@pytest.mark.parametrize("large_count", [30, 100, 170])
def test_an_independent_block_keeps_its_small_eigenvalues(large_count):
    n = 200 - large_count
    a = np.eye(200) * 1e40
    a[:n, :n] = tridiagonal(np.full(n, 2), -1)
    want = 4 * np.sin(np.arange(1, n + 1) * np.pi / (2 * n + 2)) ** 2
    for one in (a, a[::-1, ::-1]):
        close(linalg.eigh(da.from_array(one, chunks=-1))[0][:n], want)


def test_solutions_and_inverses():
    for a, x in each(SQUARE, ("random", "graded", "reversed", "huge", "tiny")):
        n = a.shape[-1]
        for shape in ((n,), (n, 0), (2, 1, 1, n, 70)):
            b = matrices(shape, a.dtype.name)
            found = linalg.solve(x, da.from_array(b, chunks=40)).compute()
            found, b = (found[..., None], b[:, None]) if b.ndim == 1 else (found, b)
            close(a @ found, np.broadcast_to(b, found.shape), size(a) * size(found))
        found = linalg.inv(x).compute()
        close(a @ found, a * 0 + np.eye(n, dtype=a.dtype), size(a) * size(found))


@pytest.mark.parametrize("lower", [False, True])
def test_substitution_reads_one_triangle(lower):
    for a, x in each(SQUARE, KINDS[:1]):
        eye = np.eye(a.shape[-1], dtype=a.dtype)
        beside = (np.tril(a, -1) if lower else np.triu(a, 1)) / 16
        for unit, diagonal in ((False, eye * (a / 16 + 2)), (True, eye)):
            found = linalg.solve_triangular(x / 16 + 2 * eye, x, lower, unit_diagonal=unit)
            close((beside + diagonal) @ found.compute(), a)


def test_determinants():
    for a, x in each(SQUARE, ("random", "reversed", "zero")):
        made = da.compute(linalg.det(x / 7), *linalg.slogdet(x))
        for got, want in zip(made, (np.linalg.det(a / 7), *np.linalg.slogdet(a)), strict=True):
            np.testing.assert_allclose(got, want, rtol=1e4 * np.finfo(a.dtype).eps, strict=True)
    assert linalg.det([[1, 2], [3, 4]]).compute() == pytest.approx(-2)
    assert linalg.det(np.diag([1e200, -1e200, 1e-200, 1e-200])).compute() == pytest.approx(-1)


def test_least_squares_of_any_rank():
    for a, x in each(
        [grid for grid in ANY if grid[0] != (150, 150)], ("random", "deficient", "zero")
    ):
        inverse = np.linalg.pinv(a, rtol=None)
        close(linalg.pinv(x), inverse)
        for columns in (1, 3):
            b = matrices((1, a.shape[-2], columns), a.dtype.name)[0]
            found, residuals, rank, s = da.compute(*linalg.lstsq(x, b))
            close(found, inverse @ b, size(inverse) * size(b))
            close(residuals, (abs(a @ found - b) ** 2).sum(axis=-2), size(b) ** 2)
            close(s, np.linalg.svdvals(a))
            want = np.linalg.matrix_rank(a) if a.size else 0
            assert np.all(rank == want) and np.all(linalg.matrix_rank(x).compute() == want)
    stack = np.diag([4, 2, 1]) * np.ones((2, 1, 1))
    assert linalg.matrix_rank(stack, rtol=[0.3, 0.6]).compute().tolist() == [2, 1]
    assert linalg.matrix_rank(stack, 1.5).compute().tolist() == [2, 2]


def test_what_the_elements_show_fails_the_compute():
    a = np.eye(100)
    a[70, 70] = 0
    x = da.from_array(a, chunks=30)
    for made, message in (
        (linalg.inv(x), "singular: pivot 70"),
        (linalg.solve_triangular(x, x[0]), "singular: pivot 70"),
        (linalg.cholesky(x), "not positive definite in its first 71 rows"),
        *(
            (f(1 / x), "not finite")
            for f in (linalg.svdvals, linalg.pinv, linalg.eigvalsh, linalg.eigvals)
        ),
    ):
        with pytest.raises(np.linalg.LinAlgError, match=message) as caught:
            made.compute()
        assert "test_decompose.py" in str(caught.value)
    for made in (linalg.inv(x / x), linalg.det(x / x), linalg.qr(x / x, "r")):
        assert np.isnan(made.compute()).any()


@pytest.mark.direct
def test_wrong_shapes_are_errors():
    x = da.ones((2, 3))
    for name in ("cholesky", "inv", "det", "slogdet", "eigh", "eigvalsh", "eig", "eigvals"):
        with pytest.raises(np.linalg.LinAlgError, match=f"{name}: .*not square"):
            getattr(linalg, name)(x)
    for name in ("lu", "qr", "svd", "svdvals", "pinv", "matrix_norm", "inv"):
        with pytest.raises(np.linalg.LinAlgError, match=f"{name}: .*two axes"):
            getattr(linalg, name)(x[0])
    for name in ("solve", "solve_triangular", "lstsq"):
        for b in (1, x, da.ones((4, 3, 1))):
            with pytest.raises(ValueError, match=name):
                getattr(linalg, name)(da.ones((2, 3, 3)), b)
    with pytest.raises(ValueError, match="negative"):
        linalg.svd_compressed(x, -1)
    with pytest.raises(RuntimeError, match="LAPACK takes"):
        linalg.eig(da.ones((10**5, 10**5)))
