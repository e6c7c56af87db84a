# SPDX-License-Identifier: Apache-2.0
"""Counts and histograms with so many bins that tasks share them out."""

import math

import numpy as np
import pytest
import tessera.array as da
from tessera.array._base.calls import make
from tessera.distributed import Client

BINS = 2**21 + 3


def sample(size):
    rng = np.random.default_rng(0)
    return rng.integers(0, BINS, size, "i4"), rng.random(size)


@pytest.mark.sample(1)
@pytest.mark.parametrize("size", [2**21 + 5, 2**24 + 5])
def test_arrays_in_memory_and_computed_ones_give_the_same_bits(size):
    labels, weights = sample(size)
    x = da.from_array(labels, 700_001)
    for each in (None, weights):
        first, second = (da.bincount(y, each, length=BINS - 1).compute() for y in (x, abs(x)))
        assert np.array_equal(first, second)
        assert np.allclose(first, np.bincount(labels, each, BINS)[:-1], 1e-14, 0)


@pytest.mark.parametrize("bins", [2**20 + 3, BINS])
@pytest.mark.parametrize("dtype", ["int64", "float64"])
def test_weights_are_added_to_bins_that_exceed_the_cache(bins, dtype):
    rng = np.random.default_rng(1)
    labels, weights = rng.integers(0, bins, 3000) // 500 * 500, rng.integers(-9, 9, 3000, "i8")
    x, y = da.from_array(labels, 700), da.from_array(weights.astype(dtype), 700)
    expected = np.bincount(labels, weights, bins)
    assert np.array_equal(da.bincount(x, y, length=bins).compute(), expected)
    assert np.array_equal(da.histogram(x, bins, (0, bins), weights=y)[0].compute(), expected)


def test_a_cluster_adds_in_the_same_order():
    labels, weights = sample(2**21 + 5)
    with Client(n_workers=2, threads_per_worker=1, dashboard_address=None):
        found = da.bincount(da.from_array(labels, 700_001), weights, BINS + 9).compute()
    assert np.array_equal(found, da.bincount(da.asarray(labels), weights, BINS + 9).compute())
    assert np.allclose(found, np.bincount(labels, weights, BINS + 9), 1e-15, 0)


def test_a_bin_with_many_weights_is_added_accurately():
    weights = np.append(sample(10**6)[1], [np.inf, 1])
    labels = np.append(np.zeros(10**6, int), [1, 1])
    found = da.bincount(da.asarray(labels), weights, BINS).compute()
    assert found[:3].tolist() == [math.fsum(weights[:-2]), np.inf, 0]


def test_histograms_skip_what_is_outside():
    a, b = np.random.default_rng(0).normal(size=(2, 60, 50))
    x, y = da.from_array(a, 17), da.from_array(b, 23)
    found, _ = da.histogram(x, BINS, (-1, 1), weights=y)
    assert np.allclose(found.compute(), np.histogram(a, BINS, (-1, 1), weights=b)[0])
    bins = {"bins": 1500, "range": [(-1, 1)] * 2}
    found = da.histogram2d(x.ravel(), y.ravel(), **bins)[0]
    assert np.array_equal(found.compute(), np.histogram2d(a.ravel(), b.ravel(), **bins)[0])


def test_a_negative_label_is_refused():
    with pytest.raises(ValueError, match="negative element -1"):
        da.bincount(da.asarray([3, -1]), minlength=BINS).compute()


@pytest.mark.parametrize("chunks", [-1, (2, 3, 700), (1, 4, (0, 5, 1200, 95)), (3, 2, 3)])
def test_each_row_has_its_own_bins(chunks):
    rng = np.random.default_rng(0)
    labels = rng.integers(-2, 12, (3, 4, 1300))
    for kind, weight_kind in ("i8", None), ("i1", "f4"), ("u8", "i2"), ("?", "f2"), ("i4", "f8"):
        a, w = labels.astype(kind), rng.integers(0, 9, labels.shape).astype(weight_kind)
        hits = a[..., None] == np.arange(10)
        want = hits.sum(2) if weight_kind is None else (hits * w[..., None].astype(float)).sum(2)
        x = da.from_array(a, chunks)
        made = make.bincount_rows(x, weight_kind and da.from_array(w, 500), 10)
        assert made.chunks[:2] == x.chunks[:2]
        np.testing.assert_array_equal(made.compute(), want, strict=True)
    assert make.bincount_rows(x[0, :, :0], None, 2).compute().tolist() == [[0, 0]] * 4
    assert make.bincount_rows(x, None, 0).compute().shape == (3, 4, 0)
    for arguments in (x / 2, None, 3), (x, x + 1j, 3), (x, x[0], 3), (x, None, -1):
        with pytest.raises((TypeError, ValueError), match="bincount_rows"):
            make.bincount_rows(*arguments)
