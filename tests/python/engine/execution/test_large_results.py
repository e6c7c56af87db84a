# SPDX-License-Identifier: Apache-2.0
"""Arrays that are large enough for bands, non-temporal stores and prefetching, against NumPy."""

import numpy as np
import pytest
import tessera.array as da
from cuts import same

DTYPES = ["u1", "i2", "f4", "f8", "c16"]


def large(dtype, rows=1031):
    """A matrix of 17 MB whose rows do not start on cache lines."""
    columns = 16_500 // np.dtype(dtype).itemsize | 1
    return np.random.default_rng(1).integers(0, 100, (rows, columns)).astype(dtype)


@pytest.mark.sample(2)
@pytest.mark.parametrize("dtype", DTYPES)
def test_results_in_bands(dtype):
    a = large(dtype)
    x = da.from_array(a, chunks=(400, a.shape[1] // 3))
    for expression in (
        lambda xp, y: y + y[::-1] * 2,
        lambda xp, y: xp.where(y == 7, y[:1], y * y + y),
        lambda xp, y: y - y.sum(axis=0, dtype=dtype),
        lambda xp, y: xp.pad(y, ((3, 1), (2, 5)), mode="reflect"),
        lambda xp, y: xp.roll(y, 5, 1) + 1,
        lambda xp, y: y.T + 1,
    ):
        same(expression(da, x), expression(np, a))


def test_only_results_that_are_not_transposed_get_bands():
    x = da.from_array(np.zeros((2048, 2048)), chunks=512)
    for y in (x + 1, x - x.mean(axis=0)):
        assert "8 chunks of (256, 2048)" in y.explain()
        assert y.chunksize == (512, 512)
    assert "32.0 MiB read" in (x + 1).explain()
    assert "(256, 2048)" not in (x.T + 1).explain()


def test_bands_read_a_small_input_as_one_chunk_if_they_need_all_of_it():
    a = np.arange(2.0**22).reshape(2048, 2048) % 89
    x, calls = da.from_array(a, chunks=512), []
    y = (x - x.min(axis=0)) * x.max(axis=0)
    assert y.explain().count("1 chunks of (") == 2
    for result in da.compute(y, y):
        np.testing.assert_array_equal(result, (a - a.min(axis=0)) * a.max(axis=0))
    row = da.ones(4096, chunks=512).map_blocks(lambda b: calls.append(1) or b, meta=a[0, :0])
    same(x + row[:2048], a + 1)
    assert len(calls) == 4


@pytest.mark.sample(1)
@pytest.mark.parametrize("dtype", DTYPES)
def test_takes_and_assignments_write_parts_of_rows(dtype):
    a = large(dtype)
    x = da.from_array(a, chunks=(600, a.shape[1] // 2 + 1))
    rng = np.random.default_rng(2)
    rows, columns = rng.permutation(len(a)), rng.permutation(a.shape[1])
    same(x[rows], a[rows])
    same(x[:, columns], a[:, columns])
    y, b = x.copy(), a.copy()
    for i in range(0, len(a), 100):
        y[i, 3:] = b[i, 3:] = i % 127
    same(y, b)


@pytest.mark.parametrize("axis", [0, 1, 2])
def test_takes_from_three_axes_write_parts_of_rows(axis):
    a = np.random.default_rng(3).random((70, 90, 301))
    index = np.random.default_rng(4).integers(-a.shape[axis], a.shape[axis], a.shape[axis] + 9)
    for chunks in ((40, 50, 200), (40, 50, -1), (40, -1, 200)):
        same(da.take(da.from_array(a, chunks=chunks), index, axis), np.take(a, index, axis))


def test_explain_shows_the_chunks_of_a_take():
    y = da.from_array(np.zeros((60, 50)), chunks=20)[np.random.default_rng(6).permutation(60)]
    assert f"chunks of {y.chunksize} float64" in y.explain().splitlines()[-2]


@pytest.mark.usefixtures("anywhere")
def test_points_behind_other_axes():
    a = np.arange(5 * 6 * 7 * 8).reshape(5, 6, 7, 8)
    x = da.from_array(a, chunks=(2, 4, 3, 5))
    i, j = np.array([[5], [0], [-2]]), np.array([6, 1, 1, 3])
    for rows in (i, da.from_array(i, chunks=2) + 0):
        same(x.vindex[:, rows, j], np.moveaxis(a[:, i, j], (1, 2), (0, 1)))
        same(x.vindex[1:, :, rows, j], np.moveaxis(a[1:, :, i, j], (2, 3), (0, 1)))
        same(x[2, :, rows, j], a[2, :, i, j])
        same(x[:, rows, :, j], a[:, i, :, j])
    with pytest.raises(IndexError, match="out of bounds"):
        x.vindex[:, [6], [0]]


@pytest.mark.sample(4)
@pytest.mark.parametrize("dtype", DTYPES)
@pytest.mark.parametrize("chunks", [(4, -1, -1, -1), (1, 5, -1, -1), (4, -1, -1, 40)])
def test_reshapes_of_computed_results(dtype, chunks):
    a = np.random.default_rng(7).integers(0, 100, (10, 12, 200, 91)).astype(dtype)
    x = da.from_array(a, chunks=chunks)
    y, b = x - x.sum(axis=0, dtype=dtype), a - a.sum(axis=0, dtype=dtype)
    for shape in ((120, 200, 91), (10, 2400, 91), (10, 12, 2, 100, 91), (-1,)):
        same(y.reshape(shape), b.reshape(shape))
    for got, want in zip(da.compute(y.reshape(120, -1), y), (b.reshape(120, -1), b), strict=True):
        np.testing.assert_array_equal(got, want)


@pytest.mark.usefixtures("anywhere")
@pytest.mark.parametrize("dtype", ["f4", "f8"])
def test_weighted_sums_of_maps_add_rounded_products_in_order(dtype):
    rng = np.random.default_rng(5)
    a = rng.standard_normal((39, 130, 131)).astype(dtype)
    a[5, 0, :2] = np.nan, np.inf
    weights = rng.standard_normal(78).astype(dtype)[::-2, None, None]
    want = np.zeros(a.shape[1:])
    for product in a * weights:
        want += product
    for chunks in (-1, (-1, 50, -1), (-1, -1, 70)):
        x, w = da.from_array(a, chunks=chunks), da.from_array(weights, chunks=-1)
        for got in ((x * w).sum(axis=0), (w * x).sum(axis=0), da.tensordot(w[:, 0, 0], x, 1)):
            same(got, want.astype(dtype))
        same((x * x[:1]).sum(axis=0), np.cumsum(a * a[:1], 0, "f8")[-1].astype(dtype))
