# SPDX-License-Identifier: Apache-2.0
"""Selections: their values against NumPy, and when they are counted."""

import os
import subprocess
import sys

import numpy as np
import pytest
import tessera.array as da
from cuts import cases, cut, same, some_axis
from grids import DTYPES


def test_where_elements_are_not_zero():
    for rng, a, _ in cases(60):
        sparse = a * (rng.random(a.shape) < 0.5)
        x = cut(rng, sparse)
        same(da.argwhere(x), np.argwhere(sparse))
        same(da.flatnonzero(x), np.flatnonzero(sparse))
        same(da.stack(da.where(x)), np.stack(np.nonzero(sparse)))
        same(da.extract(x, a), np.extract(sparse, a))
    same(da.argwhere(3), np.argwhere(3))
    same(da.stack(da.triu_indices(4, 1, 5, chunks=3)), np.stack(np.triu_indices(4, 1, 5)))


def test_rows_are_dropped_and_repeated_each_by_itself():
    for rng, a, x in cases(60, least=1):
        axis = some_axis(rng, a.ndim)
        times = rng.integers(0, 3, a.shape[axis])
        same(da.repeat(x, cut(rng, times), axis), np.repeat(a, times, axis))
        same(da.compress(cut(rng, times[1:]), x, axis), np.compress(times[1:], a, axis))
        for obj in (times % len(times), times > 0, slice(1, None, 2), -1):
            same(da.delete(x, obj, axis), np.delete(a, obj, axis))


@pytest.mark.parametrize("order", ["C", "F"])
def test_indices_become_numbers_and_back(order):
    numbers = np.arange(59, 0, -7)
    indices = da.unravel_index(da.from_array(numbers, 4), (3, 4, 5), order)
    same(da.stack(indices), np.stack(np.unravel_index(numbers, (3, 4, 5), order)))
    same(da.ravel_multi_index(indices, (3, 4, 5), order=order), numbers)


@pytest.mark.parametrize("dtype", ["i1", "u1", "i2", "u2", "i4", "u4", "i8", "u8"])
@pytest.mark.parametrize("shape", [(120,), (1, 120, 1), (3, 300, 2), (3**9, 3**10, 3**17)])
def test_unravel_index_is_exact_for_every_integer_dtype(dtype, shape):
    last = min(int(np.prod(shape)) - 1, np.iinfo(dtype).max)
    numbers = np.array([[0, 1, 2], [last // 2, last - 1, last]], dtype)
    for flat in (numbers, numbers[1, 2], numbers[:0]):
        wanted = np.unravel_index(flat.astype("i8"), shape)
        for given in (flat, da.from_array(flat, 2).copy() * 1):
            for got, want in zip(da.unravel_index(given, shape), wanted, strict=True):
                same(got, want)


@pytest.mark.direct
def test_errors_of_unravel_index_name_it():
    for indices, kind in (
        ([4], IndexError),
        (da.arange(5, chunks=2), IndexError),
        (da.arange(3) - 1, ValueError),
        (da.arange(3.0), TypeError),
    ):
        with pytest.raises(kind, match=r"^unravel_index"):
            da.compute(da.unravel_index(indices, (2, 2)))


@pytest.mark.parametrize("name", ["sum", "prod", "mean", "std", "min", "max", "any", "all"])
def test_reductions_of_selections_are_numpys(name):
    for rng, a, _ in cases(44, ndim=(1, 3), least=1, dtypes=DTYPES):
        small = (a % 3 - 1).astype(a.dtype)
        before = (slice(None),) * rng.integers(a.ndim)
        mask = rng.random(a.shape[len(before) :][: rng.integers(1, 3)]) < 0.4
        mask.flat[0] = True
        options = {"axis": [None, len(before), -1][rng.integers(3)], "keepdims": rng.random() < 0.5}
        got = getattr(cut(rng, small)[(*before, cut(rng, mask))], name)(**options).compute()
        want = getattr(small[(*before, mask)], name)(**options)
        assert (got.dtype, got.shape) == (want.dtype, want.shape)
        np.testing.assert_allclose(got, want, rtol=1e-5)


def test_a_mask_is_counted_once_and_only_for_a_size():
    seen = []

    def is_large(block):
        seen.append(block.size)
        return block > 5

    x = da.arange(12, chunks=4)
    mask = x.map_blocks(is_large, dtype=bool)
    seen.clear()
    y, twice = x[mask], (2 * x)[mask]
    mean = (da.sqrt(y * y).astype("f4") + twice).mean()
    x[mask] += 1
    x[mask] = 0
    assert (y.ndim, y.dtype, seen) == (1, np.int64, [])
    assert (y.chunks, y.shape, seen) == (((0, 2, 4),), (6,), [4] * 3)
    assert mean.compute() == 25.5
    for made in (x[~mask] + np.arange(6), x[mask ^ True].T * 2, x[mask < 1].persist() * 2):
        same(made, np.arange(0, 12, 2))


def test_what_goes_wrong_with_a_selection_is_told():
    a = np.arange(6)
    x = da.from_array(a, 4, copy=False)
    with pytest.raises(ValueError, match="nothing is selected"):
        x[x > 9].max().compute()
    with pytest.raises(ValueError, match=r"\(2,\) does not fit \(3,\)"):
        x[x > 2] = [1, 2]
    with pytest.raises(IndexError, match="index 6"):
        len(x[x[x + 1] > 0])
    counted = x[x > 2].compute_chunk_sizes()
    a[0] = 7
    with pytest.raises(ValueError, match="has changed"):
        counted.compute()


MASKED_MOVES = """
import numpy as np
import tessera.array as da

rng = np.random.default_rng(0)
shares = np.repeat([0, 1, 0.03, 0.5, 0.97, 1, 0.5], [130, 200, 300, 300, 300, 128, 71])
mask = rng.random(len(shares)) < shares
chunks = (100, 700, 600, 29)
lazy = da.from_array(mask, (chunks,)) != 0
for dtype in ["?", "u1", "i2", "f2", "f4", "f8", "c8", "c16"]:
    for before, behind in [((), ()), ((2,), ()), ((), (3,))]:
        a = rng.integers(0, 200, (*before, len(mask), *behind)).astype(dtype)
        a = a + 1j * a[::-1] if a.dtype.kind == "c" else a
        key = (slice(None),) * len(before)
        x = da.from_array(a.copy(), (*before, chunks, *behind))
        np.testing.assert_array_equal(x[(*key, lazy)].compute(), a[(*key, mask)], strict=True)
        x[(*key, lazy)] = a[(*key, mask)] = np.flip(a[(*key, mask)])
        np.testing.assert_array_equal(x.compute(), a, strict=True)
np.testing.assert_array_equal(da.flatnonzero(lazy).compute(), np.flatnonzero(mask))
"""


@pytest.mark.parametrize("isa", ["baseline", "avx2", "avx512"])
def test_masks_of_any_density_select_and_assign_with_each_instruction_set(isa):
    environment = os.environ | {"TESSERA_ISA": isa}
    subprocess.run([sys.executable, "-c", MASKED_MOVES], env=environment, check=True)


@pytest.mark.parametrize("now", [0, 100, 900])
def test_a_mask_that_changes_after_its_count_fails_the_compute(now):
    mask = np.arange(1000) < 500
    lazy, x = da.from_array(mask, copy=False), da.arange(1000.0)
    selected, indices = x[lazy], da.flatnonzero(lazy)
    assert len(selected) == len(indices) == 500
    x[lazy] = np.arange(500)
    mask[:] = np.arange(1000) < now
    for stale in (selected, indices, x):
        with pytest.raises(ValueError, match="has changed since"):
            stale.compute()


def test_arrays_that_one_mask_selects_from_share_it():
    x, y = da.arange(1000, chunks=100), da.arange(1000.0, chunks=100)
    mask = x > 10
    total = x[mask].compute_chunk_sizes() + y[mask].compute_chunk_sizes()
    assert total.explain().count("greater") == 1
    same(total, np.arange(22.0, 2000, 2))


def narrowed(x, depth):
    for step in range(depth):
        x = (x[x % 7 != 1] * 3 + step) % 1009
    return x


@pytest.mark.parametrize("depth", [2, 4, 5, 11])
def test_selections_of_selections_are_numpys(depth, anywhere):
    a = np.arange(35 * 9).reshape(35, 9) ** 2 % 1009
    x = narrowed(da.from_array(a, ((1, 0, 20, 14), 4)), depth)
    assert x.sum() == narrowed(a, depth).sum() > 10_000
    same(x, narrowed(a, depth))


def test_selections_of_selections_compute_nothing_before_a_compute():
    a = np.zeros(40, int)
    x = narrowed(da.from_array(a, 9, copy=False), 4)
    first, second = x[x >= 0][::2], (2 * x)[::2]
    a[:] = np.arange(40) ** 2
    same(first + second, 3 * narrowed(a, 4)[::2])


@pytest.mark.parametrize("dtype", DTYPES)
def test_a_selected_mask_selects_rows_without_a_count(dtype):
    a, keys = (np.arange(69).reshape(23, 3) % 7).astype(dtype), np.arange(23) * 5 % 11
    x, lazy = da.from_array(a, (5, 2)), da.from_array(keys, 7)
    rows = x[lazy > 2][lazy[lazy > 2] % 2 == 0]
    assert not rows._is_pending and not rows._is_counted
    same(rows, a[keys > 2][keys[keys > 2] % 2 == 0])


def test_masks_of_other_selections_are_matched_by_position():
    a = np.arange(12)
    x = da.from_array(a, 5)
    same(x[x < 6][x[x >= 6] % 3 == 0], a[a < 6][a[a >= 6] % 3 == 0])
    same(x[x > 3][x[x > 3] % 3], a[a > 3][a[a > 3] % 3])
    with pytest.raises(IndexError):
        x[x < 5][x[x >= 5] > 7].compute()


def test_a_new_selection_does_not_get_an_old_count_through_another_one(anywhere):
    a = np.arange(9)
    x = da.from_array(a, 4, copy=False)
    mask = x > 3
    first, second = x[mask], (x + 1)[mask]
    assert len(first) == 5
    a[0] = 7
    new = (x + 2)[mask]
    len(second)
    assert len(new) == 6
    np.testing.assert_array_equal(new.compute(), a[a > 3] + 2)
