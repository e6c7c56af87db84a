# SPDX-License-Identifier: Apache-2.0
"""Masked arrays in calls whose dtypes, masks and fill values are peculiar to NumPy or Dask.

The file imports only Dask. It runs on Dask itself, which shows that the expectations are Dask's,
and under `python -m tessera`.
"""

import dask.array as da
import numpy as np
import pytest

pytestmark = pytest.mark.any_dask

GAPS = np.ma.masked_array([[1.5, -2, 3], [4, 5, -6]], [[0, 1, 0], [0, 0, 1]], fill_value=99)


def assert_same(lazy, want):
    got = lazy.compute()
    assert (got.dtype, got.tolist()) == (want.dtype, want.tolist())


def undeclared(a):
    operands = da.from_array(a.data, 2), da.from_array(a.mask, 2)
    return da.map_blocks(np.ma.masked_array, *operands, meta=np.empty((0, 0), a.dtype))


def test_single_precision_is_declared_but_a_python_number_makes_it_double():
    single = GAPS.astype("f4")
    made = 0.1 - da.from_array(single, 2)
    assert made.dtype == "f4"
    assert_same(made, 0.1 - single)


def test_an_integer_beyond_64_bits_gives_objects():
    assert_same(da.from_array(GAPS, 2) * 2**70, GAPS * 2**70)


def test_the_padding_of_edges_has_no_mask():
    made = da.pad(da.from_array(GAPS, 2)[1], (0, 2), mode="edge").compute()
    assert made.tolist() == [4, 5, None, -6, -6]


def test_a_sum_of_products_of_masked_bytes_does_not_wrap_around():
    x = da.from_array(np.ma.masked_array(np.full(3, 200, "u1"), [0, 1, 0]), 1)
    assert da.tensordot(x, da.ones(3, dtype="u1", chunks=1), 1).compute() == 400


def test_a_fill_value_passes_through_booleans():
    made = (da.isnan(da.from_array(GAPS, -1)) * 2.0).compute()
    assert made.fill_value == (np.isnan(GAPS) * 2.0).fill_value == 1


def test_a_function_of_scalars_keeps_masks():
    made = da.frompyfunc(abs, 1, 1)(da.from_array(GAPS.astype("i2"), 2))
    assert_same(made.astype("i2"), abs(GAPS.astype("i2")))


def test_a_large_integer_boundary_keeps_an_undeclared_mask():
    made = undeclared(GAPS.astype("i8")).map_overlap(np.negative, 1, boundary=2**53 + 1)
    assert_same(made, -GAPS.astype("i8"))


def test_a_small_top_can_be_rechunked():
    made = da.topk(da.from_array(GAPS[:1, ::2], -1), 3, axis=1).rechunk(-1)
    assert made.compute().tolist() == [[3, 1.5]]


@pytest.mark.parametrize(("dtype", "number"), [("u8", -1), ("i1", 300), ("f4", 0.1)])
def test_where_gives_a_python_number_64_bits(dtype, number):
    a = abs(GAPS).astype(dtype)
    x = da.from_array(a, 2)
    assert_same(da.ma.where(x > 3, x, number), np.ma.where(a > 3, a, number))
