# SPDX-License-Identifier: Apache-2.0
"""Sorting, searching and sets against NumPy."""

import numpy as np
import pytest
import tessera.array as da
from grids import DTYPES, GRIDS, extremes, same
from tessera._graph.layout.parts import in_parts

ALL = (*DTYPES, "float16", "complex64", "complex128")
# Lines that no task holds: alone, ragged, and across and between other axes.
LONG = (((1500,), 70), ((701,), ((0, 300, 1, 0, 400),)), ((900, 2), (50, 1)), ((2, 640, 2), 9))


def cases(dtype, grids=(*GRIDS, *LONG)):
    rng = np.random.default_rng(1)
    for shape, chunks in grids:
        data = extremes(rng, shape, dtype)
        yield data, da.from_array(data, chunks)


def falling(data, axis):
    """The indices from the largest on, equal elements in their order."""
    return data.shape[axis] - 1 - np.flip(np.argsort(np.flip(data, axis), axis, "stable"), axis)


@pytest.mark.parametrize("dtype", ALL)
def test_sorts_are_stable_in_both_directions(dtype):
    for data, x in cases(dtype):
        same(da.sort(x, None), np.sort(data, None, "stable"))
        for axis in range(data.ndim):
            assert in_parts(da.sort(x, axis)).chunks == x.chunks
            same(da.sort(x, axis, descending=True), np.flip(np.sort(data, axis, "stable"), axis))
            same(x.argsort(axis), np.argsort(data, axis, "stable"))
            same(x.argsort(axis, descending=True), falling(data, axis))


def test_no_arrangement_is_out_of_balance():
    up = np.arange(20_011)
    for data in (up, up[::-1], up * 0, up % 2, up % 2224, np.minimum(up, up[::-1]), 1 << up % 63):
        same(da.argsort(da.from_array(data, 500)), np.argsort(data, kind="stable"))


def test_piles_that_are_too_long_are_dealt_again():
    data = np.random.default_rng(2).normal(size=1_200_003)
    x = da.sort(da.from_array(data, 10_000))
    same(x, np.sort(data))


@pytest.mark.parametrize("count", [1, 3, 45])
def test_lexsort_goes_by_the_last_key_first(count):
    rng = np.random.default_rng(3)
    keys = [(rng.random((600, 2)) < 0.05).astype(ALL[k % len(ALL)]) for k in range(count)]
    arrays = [da.from_array(key, 40 + k) for k, key in enumerate(keys)]
    same(da.lexsort(arrays, 0), np.lexsort(keys, 0))


@pytest.mark.parametrize("chunks", [-1, 100])
@pytest.mark.parametrize("kth", [0, -1, 1234, (7, 2000)])
def test_partitions_have_each_element_on_its_side(kth, chunks):
    data = np.random.default_rng(4).normal(size=3000).round(2)
    x, ordered = da.from_array(data, chunks), np.sort(data)
    for found in (da.partition(x, kth).compute(), data[da.argpartition(x, kth).compute()]):
        np.testing.assert_array_equal(np.sort(found), ordered)
        for k in np.atleast_1d(kth):
            assert found[:k].max(initial=-9) <= found[k] == ordered[k] <= found[k:].min()


@pytest.mark.parametrize("dtype", ["bool", "int16", "uint64", "float32", "complex128"])
def test_topk_is_the_beginning_of_a_sort(dtype):
    for data, x in cases(dtype, (*GRIDS[1:], *LONG, ((30_000,), 100))):
        axis = int(np.argmax(data.shape))
        for k in (0, 1, -3, 40, -800):
            order = falling(data, axis) if k > 0 else np.argsort(data, axis, "stable")
            order = order[(slice(None),) * axis + (slice(abs(k)),)]
            same(x.argtopk(k, axis), order)
            same(x.topk(k, axis), np.take_along_axis(data, order, axis))


@pytest.mark.parametrize("dtype", ALL)
def test_elements_are_found_among_others(dtype):
    others = extremes(np.random.default_rng(5), (33,), dtype)
    ordered = np.sort(others, kind="stable")
    for data, x in cases(dtype):
        for side in ("left", "right"):
            same(da.from_array(ordered, 5).searchsorted(x, side), ordered.searchsorted(data, side))
        same(da.isin(x, others[:9]), np.isin(data, others[:9]))
        same(da.isin(others, x, invert=True), np.isin(others, data, invert=True))


def test_searches_take_a_sorter_and_other_dtypes():
    same(da.searchsorted([5, 1, 3], [2.5, 5.0], sorter=[1, 2, 0]), [1, 2])
    large = np.array([2**62 + 1, 2**64 - 1], "uint64")
    same(da.isin([2**62, 2**62 + 1, -1], large), [False, True, False])


@pytest.mark.sample(1)
@pytest.mark.parametrize(("count", "side"), [(1000, "left"), (2**23, "right")])
def test_a_long_array_is_searched_for_few_values_and_for_many(count, side):
    values = da.arange(count) * 7919 % 2**22
    found = da.searchsorted(da.arange(2**23) // 2, values, side)
    assert (found == 2 * values + 2 * (side == "right")).all()


@pytest.mark.sample(5)
@pytest.mark.parametrize("dtype", ALL)
def test_unique_has_places_and_counts(dtype):
    for data, x in cases(dtype, (*GRIDS, *LONG[1:3], ((70, 90), (40, 50)))):
        same(da.unique(x), np.unique(data, True)[0])
        same(da.unique_values(x), np.unique_all(data).values)
        for got, want in zip(
            da.unique(x, True, True, True), np.unique(data, True, True, True), strict=True
        ):
            same(got, want)
        for got, want in zip(da.unique_all(x), np.unique_all(data), strict=True):
            same(got, want)


@pytest.mark.parametrize("kinds", [3, 100, 101, 102, 103, 30_000])
def test_unique_finds_all_however_many_a_sweep_has_room_for(kinds):
    data = np.random.default_rng(6).integers(0, kinds, (200, 200)) / 4
    for got, want in zip(da.unique_all(da.from_array(data, 20)), np.unique_all(data), strict=True):
        same(got, want)


@pytest.mark.parametrize("shape", [(40, 2, 2), (0, 3), (1, 1)])
def test_unique_slices(shape):
    data = np.random.default_rng(7).integers(0, 2, shape)
    for axis in (0, -1):
        found = da.unique(da.from_array(data, 7), True, True, True, axis)
        for got, want in zip(found, np.unique(data, True, True, True, axis), strict=True):
            same(got, want)


@pytest.mark.parametrize("name", ["union1d", "intersect1d", "setdiff1d", "setxor1d"])
def test_sets(name):
    rng = np.random.default_rng(8)
    a, b = rng.integers(0, 900, (30, 20)), extremes(rng, (500,), "float32")
    for x, y in ((a, b), (b, b[:40]), (a, a[:0]), (a[:0], b)):
        same(getattr(da, name)(da.from_array(x, 17), y), getattr(np, name)(x, y))


def test_options_of_sets():
    a, b = [4, 1, 4, 9, 2], [2, 2, 7, 4]
    for got, want in zip(
        da.intersect1d(a, b, False, True), np.intersect1d(a, b, False, True), strict=True
    ):
        same(got, want)
    same(da.setdiff1d([9, 2, 1], b, True), [9, 1])
    same(da.unique_counts(a).counts, [1, 1, 2, 1])
    same(da.unique_inverse(a).inverse_indices, [2, 0, 2, 3, 1])


@pytest.mark.parametrize(
    ("call", "error", "words"),
    [
        (lambda x: da.sort(x, 2), np.exceptions.AxisError, "sort"),
        (lambda x: da.sort(x, order="a"), ValueError, "order= is not supported"),
        (lambda x: da.partition(x, 4), IndexError, "index 4 is out of bounds"),
        (lambda x: da.lexsort([]), TypeError, "at least one key"),
        (lambda x: da.lexsort([x, x.T]), ValueError, r"\(4, 3\), not \(3, 4\)"),
        (lambda x: da.searchsorted(x, 1), ValueError, "one axis"),
        (lambda x: da.searchsorted(x[0], 1, "up"), ValueError, "side"),
        (lambda x: da.searchsorted(x[0], 1, sorter=[0]), ValueError, "sorter"),
        (lambda x: da.unique(x, axis=2), np.exceptions.AxisError, "unique"),
    ],
)
def test_mistakes_are_named(call, error, words):
    with pytest.raises(error, match=words):
        call(da.ones((3, 4)))


def test_partition_does_not_sort_a_whole_chunk():
    data = np.random.default_rng(5).permutation(50_000)
    x = da.from_array(data, -1)
    found = da.partition(x, 10).compute()
    assert found[10] == 10 and (np.diff(found) < 0).any()


@pytest.mark.parametrize("shape", [(0,), (3, 0), (0, 3)])
def test_an_empty_array_is_partitioned_at_any_place(shape):
    data = np.empty(shape)
    for name in ("partition", "argpartition"):
        found, wanted = getattr(da, name)(da.from_array(data), 5), getattr(np, name)(data, 5)
        np.testing.assert_array_equal(found.compute(), wanted, strict=True)
