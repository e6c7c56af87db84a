# SPDX-License-Identifier: Apache-2.0
"""Stacks of small matrices, vectors and narrow matrices, which have loops of their own."""

import itertools
from functools import partial

import numpy as np
import pytest
import tessera.array as da
from tessera.array import linalg

FLOATS = ("float32", "float64")


def whole_numbers(shape, dtype, order="C"):
    """Products of these are exact in any order of addition."""
    values = np.random.default_rng(sum(shape)).integers(-9, 10, shape)
    return np.asarray(values.astype(dtype), order=order)


def same(got, want):
    np.testing.assert_array_equal(got.compute(), want, strict=True)


@pytest.mark.parametrize("dtype", [*FLOATS, "int32", "uint64", "int8", "complex64"])
def test_stacks_of_small_products(dtype):
    einsum = partial(da.einsum, dtype=dtype)  # Dask mode would add short integers in 64 bits
    for m, k, n in itertools.product((1, 7), range(1, 6), range(1, 6)):
        a, b = whole_numbers((2, 11, m, k), dtype), whole_numbers((11, n, k), dtype).mT
        x, y = da.from_array(a, chunks=(2, 6, 5, 3 + n % 3)), da.from_array(b, chunks=6)
        same(x @ y, a @ b)
        same(x[:, ::-1] @ y[0], a[:, ::-1] @ b[0])
        for subscripts in ("snik,nk->sni", "snik,nk->ins"):
            same(einsum(subscripts, x, y[..., 0]), np.einsum(subscripts, a, b[..., 0]))
        same(einsum("nk,nkj->nj", x[0, :, 0], y), np.einsum("nk,nkj->nj", a[0, :, 0], b))


@pytest.mark.parametrize("dtype", FLOATS)
@pytest.mark.parametrize("order", ["C", "F"])
def test_matrices_times_vectors(dtype, order):
    for shape in ((1, 5000), (7, 4133), (2100, 37), (301, 300), (9, 5)):
        a, b = whole_numbers(shape, dtype, order), whole_numbers((max(shape), 2), dtype)
        for chunks in (-1, (1000, 290)):
            x, y = da.from_array(a, chunks=chunks), da.from_array(b, chunks=-1)
            same(x @ y[: shape[1], 1], a @ b[: shape[1], 1])
            same(y[: shape[0], 0] @ x, b[: shape[0], 0] @ a)
            same(x[0] @ y[: shape[1], 1], a[0] @ b[: shape[1], 1])


@pytest.mark.sample(1)
@pytest.mark.parametrize("dtype", FLOATS)
@pytest.mark.parametrize("order", ["C", "F"])
def test_narrow_and_symmetric_products(dtype, order):
    for columns, chunks in itertools.product((2, 17, 33, 64, 150), (-1, (1100, 80), (2300, 40))):
        a, b = whole_numbers((4700, columns), dtype, order), whole_numbers((columns, 19), dtype)
        x = da.from_array(a, chunks=chunks)
        same(x.T @ x, a.T @ a)
        same(x[1:].T @ x[:-1], a[1:].T @ a[:-1])
        same(x.T @ x[:, ::-1], a.T @ a[:, ::-1])
        same(x @ b, a @ b)


@pytest.mark.parametrize("dtypes", [("c8", "c8"), ("c16", "c16"), ("c8", "c16"), ("f4", "c8")])
def test_complex_products(dtypes):
    def made(shape, dtype):
        parts = whole_numbers((2, *shape), "f4")
        return (parts[0] + 1j * parts[1] if dtype[0] == "c" else parts[0]).astype(dtype)

    for left, right in (
        ((2, 1, 30, 41), (3, 41, 20)),
        ((9, 2, 3), (9, 3, 2)),
        ((30, 41), (41,)),
        ((41,), (41, 30)),
        ((141,), (141,)),
        ((3, 0), (0, 4)),
    ):
        a, b = made(left, dtypes[0]), made(right, dtypes[1])
        uneven = tuple((size // 2, 0, size - size // 2) for size in left)
        for first, second in ((-1, -1), (17, -1), (uneven, 13)):
            same(da.from_array(a, chunks=first) @ da.from_array(b, chunks=second), a @ b)


def test_special_values_stay_in_their_rows_and_columns():
    for shape, columns in (((1030, 9), 5), ((1030, 9), 1), ((9, 3), 3)):
        a, b = np.ones(shape), np.ones((shape[1], columns))
        a[0, 0], a[-1, -1] = np.inf, np.nan
        with np.errstate(invalid="ignore"):
            same(da.from_array(a) @ b, (a[..., None] * b).sum(axis=1))


@pytest.mark.parametrize("dtype", FLOATS)
@pytest.mark.parametrize("n", [1, 2, 3, 4, 7, 16, 17])
def test_elimination(dtype, n):
    rng = np.random.default_rng(n)
    a = rng.permuted(np.tile(np.arange(n), (3, 13, 1)), axis=-1)[..., None] == np.arange(n)
    a = (a * (n + 4) + rng.normal(size=a.shape)).astype(dtype)
    b = rng.normal(size=(13, n, 2)).astype(dtype)
    x = da.from_array(a, chunks=(2, (0, 12, 1), 2, 3))
    gram = a @ a.mT
    lower = da.from_array(np.where(np.tri(n), gram, np.nan), chunks=5)
    for got, want in (
        (linalg.inv(x), np.linalg.inv(a)),
        (linalg.solve(x, b), np.linalg.solve(a, b)),
        (linalg.solve(x, b[0, :, 0]), np.linalg.solve(a, b[0, :, 0])),
        (linalg.solve(x[0, 0], b), np.linalg.solve(a[0, 0], b)),
        (linalg.det(x), np.linalg.det(a)),
        *zip(linalg.slogdet(x), np.linalg.slogdet(a), strict=True),
        (linalg.cholesky(lower, lower=True), np.linalg.cholesky(gram)),
    ):
        bound = 100 * np.finfo(dtype).eps * abs(want).max()
        np.testing.assert_allclose(got.compute(), want, rtol=0, atol=bound, strict=True)


def test_one_unfit_matrix_of_a_stack():
    a = np.tile(np.eye(3), (21, 1, 1))
    a[19] = [[1, 2, 3], [2, 4, 6], [0, 0, 1]]
    for function, message in (
        (linalg.inv, "singular: pivot 1"),
        (lambda x: linalg.solve(x, np.ones(3)), "singular: pivot 1"),
        (linalg.cholesky, "not positive definite in its first 2 rows"),
    ):
        with pytest.raises(np.linalg.LinAlgError, match=message):
            function(da.from_array(a)).compute()
    for n in (3, 4, 5):
        with pytest.raises(np.linalg.LinAlgError, match="singular"):
            linalg.inv(da.arange(1, n * n + 1).reshape(n, n)).compute()
    tiny = np.array([[1, 2], [3, 4]]) * 2.0**-1040
    assert linalg.solve(tiny, tiny[:, 1]).compute() == pytest.approx([0, 1], abs=1e-8)
    a[3, 1, 1], a[5], a[6] = np.nan, np.diag([1e200, 1e200, -1e-300]), 1e200 * np.eye(3)
    want = np.ones(21)
    want[[3, 5, 6, 19]] = np.nan, -1e100, np.inf, 0
    np.testing.assert_allclose(linalg.det(da.from_array(a)).compute(), want, rtol=1e-15)
    assert np.isnan(linalg.inv(da.from_array(a[:5])).compute()).any(axis=(1, 2)).sum() == 1
