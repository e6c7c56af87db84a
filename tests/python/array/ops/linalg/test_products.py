# SPDX-License-Identifier: Apache-2.0
"""Thin matrix products in all layouts, and the products that the optimizer rearranges."""

import hashlib
import os
import subprocess
import sys
from pathlib import Path

import numpy as np
import pytest
import tessera.array as da
from grids import same
from tessera.distributed import Client

# The lengths lie around those of registers, lines and blocks.
SHAPES = [(77, width) for width in (*range(1, 19), 31, 32, 33, 47, 64, 67)]
SHAPES += [(4099, 16), (8205, 3), (300, 263), (139, 1000), (75, 1900), (43, 4201), (9, 33001)]


def thin_products(x):
    for few in (0, slice(2), slice(11), slice(16)):
        yield from (x @ x[few].T, x[:, few].T @ x, x.T @ x[:, few], x[few] @ x.T)


def integers(*shape):
    """Return floats whose sums of products are exact in any order."""
    return np.random.default_rng(shape).integers(-3, 4, shape).astype(float)


@pytest.mark.parametrize("dtype", ["f4", "f8"])
@pytest.mark.parametrize("order", "CF")
def test_thin_products_use_all_elements_of_a_matrix_and_no_others(dtype, order):
    for m, n in SHAPES:
        a = np.full((m + 1, n + 1), np.nan, dtype, order)[:m, :n]
        a[:] = integers(m, n)
        found = da.compute(*thin_products(da.from_array(a, -1)))
        for x, y in zip(found, thin_products(a.astype(int)), strict=True):
            assert x.dtype == dtype and np.array_equal(x, y), (m, n)


def digest(order):
    rng, found = np.random.default_rng(0), hashlib.sha256()
    for dtype in ("f4", "f8"):
        for shape in SHAPES:
            x = da.from_array(rng.normal(size=shape).astype(dtype, order), -1)
            found.update(b"".join(y.tobytes() for y in da.compute(*thin_products(x))))
    return found.hexdigest()


@pytest.mark.thorough
def test_the_bits_depend_on_neither_the_layout_nor_the_instruction_set():
    code = "from test_products import digest; print(digest('C'), digest('F'))"
    path = os.pathsep.join([str(Path(__file__).parent), *sys.path])
    found = set()
    for isa in ("baseline", "avx2", "avx512"):
        environment = os.environ | {"TESSERA_ISA": isa, "PYTHONPATH": path}
        found |= set(subprocess.check_output([sys.executable, "-c", code], env=environment).split())
    assert len(found) == 1


REARRANGED = [
    ((3, 9, 1, 7), (7, 5)),
    ((5, 7), (3, 9, 7, 1)),
    ((3, 9, 1, 7), (3, 1, 7, 5)),
    ((1031,), (1031, 1033)),
    ((1601, 700), (700,)),
    ((5, 17), (17, 70001)),
    ((421, 419), (419, 417)),
    ((5, 500, 450), (5, 450, 2)),
]


def check_rearranged():
    for shapes in REARRANGED:
        a, b = (integers(*shape) for shape in shapes)
        product = da.from_array(a, -1) @ da.from_array(b, -1)
        assert "products" in str(product.explain()).splitlines()[0]
        same(product, a @ b)
        same(product.persist()[1:].T, (a @ b)[1:].T)


def test_stacks_of_vectors_and_single_blocks_are_rearranged():
    check_rearranged()
    with Client(n_workers=2, threads_per_worker=1, dashboard_address=None):
        check_rearranged()


def test_a_divided_gram_matrix_is_exactly_symmetric():
    a = np.random.default_rng(0).random((901, 301))
    x = da.from_array(a, -1)
    found = (x.T @ x).compute()
    np.testing.assert_allclose(found, a.T @ a)
    np.testing.assert_array_equal(found, found.T)


@pytest.mark.parametrize("dtype", ["f4", "f8"])
@pytest.mark.parametrize("columns", [170, 700, 2100])
def test_longer_rows_and_bands_do_not_change_the_bits(dtype, columns):
    a = np.random.default_rng(0).normal(size=(1203, 2101)).astype(dtype)
    x, v = da.from_array(a, (100, columns)), a[:, 0]
    for product in (v @ x, x.T @ v, v @ (x + 0)):
        found = product.compute()
        np.testing.assert_allclose(found, v @ a, atol=1e-2)
        np.testing.assert_array_equal(found, product.compute(optimize_graph=False))


def test_a_weighted_sum_of_many_long_rows_is_accurate():
    a = np.random.default_rng(0).random((4000, 2100), "f4")
    found = (da.from_array(a, -1).T @ a[:, 0]).compute()
    errors = found / (a[:, 0].astype("f8") @ a) - 1
    assert errors.std() < 0.6 * np.finfo("f4").eps
