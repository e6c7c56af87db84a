# SPDX-License-Identifier: Apache-2.0
"""The paths that sorts, searches, counts and takes choose by size, range and instruction set."""

import os
import subprocess
import sys
from pathlib import Path

import numpy as np
import pytest
import tessera.array as da
from grids import DTYPES, extremes, same


def arrangements(count):
    rng = np.random.default_rng(count)
    up = np.arange(count, dtype="u8")
    top = np.iinfo("u8").max
    wide = rng.integers(0, top, count, "u8")
    yield from (wide, up, up[::-1], up * 0, up % 7, np.minimum(up, up[::-1]) << 20, 1 << up % 64)
    yield from (top - up % 3 * 2**40, np.where(up % 5 > 0, top, wide), wide >> up % 64)
    for gap in (2**62 - 500, 2**63):  # clusters near the limit of what is compared as floats
        yield wide % 5 * np.uint64(gap) + (wide >> 54)
    yield np.where(up == count // 3, top, up % 11)


def check_sorts():
    rng = np.random.default_rng(0)
    for length in (*range(1, 36), 63, 64, 65, 127, 128, 129, 300):
        rows = rng.integers(-(2**63), 2**63, (20, length))
        same(da.sort(da.from_array(rows, (7, -1))), np.sort(rows))
    for data in arrangements(9001):
        for chunks in (-1, 2500):
            x = da.from_array(data, chunks)
            same(da.sort(x), np.sort(data))
            same(da.argsort(x), np.argsort(data, kind="stable"))
        same(da.topk(x, 5), np.sort(data)[:-6:-1])
        same(da.quantile(x, 0.25, method="lower"), np.quantile(data, 0.25, method="lower"))


def check_searches():
    rng = np.random.default_rng(1)
    for dtype in DTYPES:
        data = extremes(rng, (1300,), dtype)
        x = da.from_array(data, 700)
        for count in (1, 5, 200):
            others = np.sort(extremes(rng, (count,), dtype))
            same(da.isin(x, others), np.isin(data, others))
            for side in ("left", "right"):
                same(da.searchsorted(others, x, side), np.searchsorted(others, data, side))
    for edges in (np.linspace(-1, 1, 31), np.geomspace(1e-9, 1e9, 40), 1e15 + np.arange(9.0)):
        near = [edges, np.nextafter(edges, np.inf), np.nextafter(edges, -np.inf)]
        data = np.tile(np.concatenate([*near, [np.nan, np.inf, -np.inf, -0.0]]), 40)
        x = da.from_array(data, 1111)
        same(da.histogram(x, edges)[0], np.histogram(data, edges)[0])
        for ordered in (edges, edges[::-1]):
            for right in (False, True):
                same(da.digitize(x, ordered, right), np.digitize(data, ordered, right))


@pytest.mark.sample(2)
@pytest.mark.parametrize("isa", ["baseline", "avx2", None])
def test_each_instruction_set_sorts_and_searches(isa):
    if isa is None:
        check_sorts()
        check_searches()
        return
    code = "import test_sort_kernels as t; t.check_sorts(); t.check_searches()"
    path = os.pathsep.join([str(Path(__file__).parent), *sys.path])
    environment = os.environ | {"TESSERA_ISA": isa, "PYTHONPATH": path}
    subprocess.run([sys.executable, "-c", code], env=environment, check=True)


def test_large_chunks_serve_as_runs():
    data = np.random.default_rng(2).integers(0, 60_000, 8 * 540_000, "u2")
    same(da.sort(da.from_array(data, 540_000)), np.sort(data))
    rows = data.reshape(-1, 100)
    same(da.sort(da.from_array(rows, (5400, 100))), np.sort(rows))


@pytest.mark.parametrize("dtype", DTYPES)
def test_counts_in_one_pass(dtype):
    rng = np.random.default_rng(3)
    data = rng.integers(0, 100, (60, 70)).astype(dtype)
    weights = rng.integers(-5, 5, data.shape)
    x = da.from_array(data, (25, 40))
    for each in (None, weights, weights / 4):
        wanted = np.histogram(data.astype(float), 9, (0, 90), weights=each)[0]
        same(da.histogram(x, 9, (0, 90), weights=each)[0], wanted)
    if data.dtype.kind in "iu":
        labels, each = data.ravel().astype(int), weights.ravel()
        same(da.bincount(x.ravel()), np.bincount(labels))
        same(da.bincount(x.ravel(), each, length=50), np.bincount(labels, each)[:50])


def test_unique_changes_from_counting_to_hashing():
    data = np.arange(200_000) % 50
    data[[70_000, 150_000]] = 2**50, -(2**50)
    found = da.unique(da.from_array(data, 100_000), True, True, True)
    for mine, wanted in zip(found, np.unique(data, True, True, True), strict=True):
        same(mine, wanted)


@pytest.mark.parametrize("dtype", ["bool", "int16", "float16", "float64", "complex128"])
def test_takes_from_memory_equal_those_from_expressions(dtype):
    rng = np.random.default_rng(4)
    data = extremes(rng, (9, 11, 7), dtype)
    x = da.from_array(data, (4, 5, 3))
    computed = x.map_blocks(lambda block: block)
    listed = rng.integers(-7, 7, 30)
    for indices, mine in (
        (listed, listed),
        (np.array([5, 0, 5]), [5, 0, 5]),
        (listed.reshape(5, 6), da.from_array(listed.reshape(5, 6), (2, 4)) + 0),
    ):
        for key in (lambda i: (i,), lambda i: (..., i), lambda i: (slice(None), i, i)):
            same(x[key(mine)], data[key(indices)])
            assert x[key(mine)].chunks == computed[key(mine)].chunks
    with pytest.raises(IndexError, match="out of bounds"):
        x[da.from_array(listed, 7) + 9].compute()


def test_many_indices_in_one_chunk():
    data = np.arange(5000.0)
    indices = np.random.default_rng(5).integers(-5000, 5000, 150_001)
    same(da.from_array(data, 700)[da.from_array(indices, -1) + 0], data[indices])


@pytest.mark.parametrize("share", [0, 0.02, 0.5, 1])
def test_indices_and_rows_of_a_mask(share):
    data = np.random.default_rng(6).random((5, 1, 131, 3))
    x = da.from_array(data, (2, 1, 100, 2))
    same(da.argwhere(x < share), np.argwhere(data < share))
    same(da.flatnonzero(x < share), np.flatnonzero(data < share))
    same(x[x[..., 0] < share], data[data[..., 0] < share])
