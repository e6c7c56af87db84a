# SPDX-License-Identifier: Apache-2.0
"""Scans and windows, against NumPy."""

import numpy as np
import pytest
import tessera.array as da
from cuts import ALL_DTYPES, cases, cut, elements, resized, same, some_axis
from grids import DTYPES
from numpy.lib.stride_tricks import sliding_window_view


def _with_gaps(rng, a, share):
    return (
        np.where(rng.random(a.shape) < share, a.dtype.type("nan"), a) if a.dtype.kind == "f" else a
    )


def test_scans_are_numpys():
    for rng, a, x in cases(100, ndim=(1, 3)):
        axis = some_axis(rng, a.ndim)
        gaps = _with_gaps(rng, a, 0.1)
        same(x.cumsum(axis), a.cumsum(axis))
        same(da.nancumsum(cut(rng, gaps), axis), np.nancumsum(gaps, axis))
        if a.dtype != "f2":
            same(x.cumsum(dtype=a.dtype), a.cumsum(dtype=a.dtype))
            np.testing.assert_allclose(x.cumprod(axis).compute(), a.cumprod(axis), rtol=1e-5)
        if a.dtype.kind != "c":
            same(da.cummin(cut(rng, gaps), axis), np.minimum.accumulate(gaps, axis))
            same(da.cummax(cut(rng, gaps), axis), np.maximum.accumulate(gaps, axis))


def test_differences_undo_sums():
    for rng, a, x in cases(20, dtypes=["int64"]):
        axis = some_axis(rng, a.ndim)
        same(da.diff(da.cumulative_sum(x, axis=axis, include_initial=True), axis=axis), a)
        same(da.diff(x, 2, axis, prepend=1.5, append=x), np.diff(a, 2, axis, 1.5, a))
        same(da.ediff1d(x, [1, 2], 3), np.ediff1d(a, [1, 2], 3))


def test_a_scan_of_ones_own():
    for rng, a, x in cases(12, ndim=(1, 2), dtypes=["int64"]):
        axis, xor = some_axis(rng, a.ndim), np.bitwise_xor
        same(da.cumreduction(xor.accumulate, xor, None, x, axis), xor.accumulate(a, axis))


def test_a_scan_of_ones_own_over_several_small_chunks():
    a, xor = np.arange(30 * 5).reshape(30, 5), np.bitwise_xor
    same(da.cumreduction(xor.accumulate, xor, None, da.from_array(a, 7), 0), xor.accumulate(a))


def test_gaps_are_filled_from_before():
    x = da.from_array(np.array([np.nan, 1, np.nan, np.nan, np.nan, 2, np.nan]), 2)
    same(da.push(x), np.array([np.nan, 1, 1, 1, 1, 2, 2]))
    same(da.push(x, 2), np.array([np.nan, 1, 1, 1, np.nan, 2, 2]))


def test_windows_slide_along_any_axes():
    for rng, a, x in cases(60, ndim=(1, 3), least=1):
        axes = tuple(rng.permutation(a.ndim)[:2].tolist())
        windows = tuple(int(rng.integers(a.shape[axis])) + 1 for axis in axes)
        same(da.sliding_window_view(x, windows, axes), sliding_window_view(a, windows, axes))


@pytest.mark.parametrize("name", ["sum", "mean", "min", "max"])
def test_a_moving_statistic_is_that_of_each_window(name):
    for rng, a, _ in cases(60, (1, 3), dtypes=ALL_DTYPES if name in ("sum", "mean") else DTYPES):
        axis, window = some_axis(rng, a.ndim), int(rng.integers(1, 30))
        long = _with_gaps(rng, elements(rng, resized(a.shape, axis, 70), a.dtype), 0.02)
        got = getattr(da, f"moving_{name}")(cut(rng, long), window, axis).compute()
        want = getattr(sliding_window_view(long, window, axis), name)(-1)
        assert (got.dtype, got.shape) == (want.dtype, want.shape)
        np.testing.assert_allclose(got, want, rtol=3e-3 if a.dtype == "f2" else 1e-6)


def test_moving_sums_have_the_same_bits_for_any_cut():
    a = np.random.default_rng(0).normal(size=500)
    same(da.moving_sum(da.from_array(a, 37), 20), da.moving_sum(a, 20).compute())


def test_blocks_are_coarsened():
    a = np.arange(7 * 2 * 9).reshape(7, 2, 9)
    got = da.coarsen(np.max, da.from_array(a, 4), {0: 2, -1: 3}, trim_excess=True)
    same(got, a[1::2, :, 2::3])
    with pytest.raises(ValueError, match="do not align"):
        da.coarsen(np.max, a, {0: 2})


@pytest.mark.parametrize("dtype", [dtype for dtype in ALL_DTYPES if dtype != "float16"])
@pytest.mark.parametrize(("shape", "chunks"), [((5003,), 2100), ((9, 700), (9, 300))])
def test_long_lines_are_scanned_in_parts(dtype, shape, chunks):
    rng = np.random.default_rng(0)
    trend = np.linspace(0, 60, shape[-1]) * rng.choice([-1, 1], (*shape[:-1], 1))
    a = (rng.integers(60, 66, shape) + trend).astype(int).astype(dtype)
    # Products of these factors are exact, and floats do not overflow.
    factors = np.where(rng.random(shape) < 0.01, 2, 1).astype(dtype)
    a = rng.random(shape) < 0.999 if dtype == "bool" else a
    same(da.from_array(a, chunks).cumsum(-1), a.cumsum(-1))
    same(da.from_array(factors, chunks).cumprod(-1), factors.cumprod(-1))
    for values in () if a.dtype.kind == "c" else (a, a[..., ::-1]):
        x = da.from_array(values, chunks)
        same(da.cummin(x, -1), np.minimum.accumulate(values, -1))
        same(da.cummax(x, -1), np.maximum.accumulate(values, -1))
