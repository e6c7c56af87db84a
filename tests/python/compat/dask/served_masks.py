# SPDX-License-Identifier: Apache-2.0
"""Masked results in which Dask is wrong. These tests run only under `python -m tessera`."""

import dask.array as da
import numpy as np
import pytest


@pytest.mark.parametrize("mode", ["maximum", "mean", "minimum"])
def test_a_padding_from_only_masked_elements_is_masked(mode):
    a = np.ma.masked_array([[1.0, 2, 3, 5], [4, 5, 6, 8]], [[1, 1, 0, 0], [0, 1, 0, 1]])
    made = da.pad(da.from_array(a, 2), [(0, 0), (2, 1)], mode, stat_length=2).compute()
    left, right = (
        getattr(x, mode[:3] if mode != "mean" else mode)(1, keepdims=True) for x in np.hsplit(a, 2)
    )
    assert made.tolist() == np.ma.hstack([left, left, a, right]).tolist()


@pytest.mark.parametrize("chunks", [6, 2, (3, 0, 3)])
@pytest.mark.parametrize("limit", [None, 5])
def test_push_keeps_the_mask_and_carries_nothing_from_under_it(chunks, limit):
    a = np.ma.masked_array([1, -999, np.nan, 4, -999, np.nan], [0, 1, 0, 0, 1, 0], fill_value=-999)
    made = da.push(da.from_array(a, (chunks,)), limit, 0).compute()
    assert (made.tolist(), made.fill_value) == ([1, None, 1, 4, None, 4], -999)


def test_matmul_leaves_out_masked_factors():
    a, b = np.ma.masked_equal([[1.0, -999], [3, 4]], -999), np.array([[5.0, 6], [7, 8]])
    assert (da.from_array(a, 2) @ b).compute().tolist() == np.ma.dot(a, b).tolist()


@pytest.mark.parametrize("is_declared", [False, True])
@pytest.mark.parametrize("gaps", [[], [6]])
@pytest.mark.parametrize("edge_order", [1, 2])
def test_the_gradient_of_a_masked_array_takes_chunks_of_any_size(is_declared, gaps, edge_order):
    a = np.ma.masked_array([1, 2, np.nan, 8, 9, 15, 17, 30, 31], np.isin(range(9), gaps))
    x = da.from_array(a, ((1, 4, 0, 3, 1),))
    if not is_declared:
        x = da.map_blocks(np.ma.masked_array, da.ma.getdata(x), da.ma.getmaskarray(x), meta=a.data)
    made = da.gradient(x, axis=0, edge_order=edge_order).compute()
    want = np.gradient(a, edge_order=edge_order)
    np.testing.assert_array_equal(np.ma.getmaskarray(made), want.mask)
    np.testing.assert_allclose(made.compressed(), want.compressed())
