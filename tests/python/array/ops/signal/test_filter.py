# SPDX-License-Identifier: Apache-2.0
"""Convolutions, gradients and interpolation against NumPy's, and sums over windows."""

import numpy as np
import pytest
import tessera.array as da
from cuts import ALL_DTYPES, cases, cut, elements, same, some_axis


def near(got, want):
    eps = np.finfo(want.dtype).eps
    np.testing.assert_allclose(got.compute(), want, rtol=64 * eps, atol=4000 * eps, strict=True)


def windows(a, w):
    return np.tensordot(np.lib.stride_tricks.sliding_window_view(a, w.shape), w, w.ndim)


@pytest.mark.parametrize("mode", ["full", "same", "valid"])
@pytest.mark.parametrize("name", ["convolve", "correlate"])
def test_convolutions_are_numpys(name, mode):
    for rng, a, x in cases(40, (1, 1), least=1):
        b = elements(rng, rng.choice([1, 2, 3, 4, 9, 150]), rng.choice([a.dtype, *ALL_DTYPES]))
        same(getattr(da, name)(x, cut(rng, b), mode), getattr(np, name)(a, b, mode))


def test_more_weights_than_a_task_holds():
    rng = np.random.default_rng(0)
    a, b = elements(rng, 600_020, "float64"), elements(rng, 600_001, "float64")
    same(da.convolve(da.from_array(a, chunks=100_000), b, "valid"), np.convolve(a, b, "valid"))


@pytest.mark.parametrize(
    ("mode", "padding"),
    [
        ("reflect", "symmetric"),
        ("mirror", "reflect"),
        ("nearest", "edge"),
        ("wrap", "wrap"),
        ("constant", "constant"),
    ],
)
def test_filters_are_sums_over_windows(mode, padding):
    options = {"constant_values": 1} if mode == "constant" else {}
    for rng, a, x in cases(14, (1, 3), least=1):
        w = elements(rng, tuple(rng.integers(1, 5, a.ndim)), a.dtype)
        widths = np.array([(m // 2, (m - 1) // 2) for m in w.shape])
        got = da.ndimage.correlate(x, cut(rng, w), mode=mode, cval=1)
        assert got.chunks == x.chunks
        same(got, windows(np.pad(a, widths, padding, **options), w.conj().astype(w.dtype)))
        want = windows(np.pad(a, widths[:, ::-1], padding, **options), np.flip(w))
        same(da.ndimage.convolve(x, w, mode=mode, cval=1), want)
        same(da.convolve(x, w), windows(np.pad(a, widths.sum(1, keepdims=True)), np.flip(w)))


def test_smoothing_spreads_a_point():
    point = da.from_array(np.pad([[1]], 8), chunks=5)
    near(
        da.ndimage.uniform_filter(point, (3, 5), float),
        np.pad(np.full((3, 5), 1 / 15), ((7,), (6,))),
    )
    bell = np.exp(-(np.arange(-8, 9) ** 2) / 8)
    near(
        da.ndimage.gaussian_filter(point, (0, 2), output=float),
        np.pad([bell / bell.sum()], ((8,), (0,))),
    )
    same(da.ndimage.convolve1d(point, [1, 2, 3], 0), np.pad([[1], [2], [3]], ((7,), (8,))))
    same(da.ndimage.correlate(da.ones((0, 3)), np.ones((2, 2))), np.ones((0, 3)))


@pytest.mark.parametrize("order", [1, 2])
def test_gradients_are_numpys(order):
    for rng, a, x in cases(40, (1, 3), dtypes=ALL_DTYPES[1:]):
        options = {"axis": some_axis(rng, a.ndim), "edge_order": order}
        size = a.shape[options["axis"]]
        if size <= order:
            with pytest.raises(ValueError, match="more elements"):
                da.gradient(x, **options)
            continue
        for spacing in ((), (0.5,), (rng.integers(1, 4, size).cumsum(),)):
            near(da.gradient(x, *spacing, **options), np.gradient(a, *spacing, **options))
    a = np.arange(20.0).reshape(4, 5) ** 2
    for got, want in zip(da.gradient(a, 2, a[0]), np.gradient(a, 2, a[0]), strict=True):
        near(got, want)


def test_interpolation_is_numpys():
    for rng, a, x in cases(24, (0, 3), dtypes=ALL_DTYPES[:-2]):
        places = np.sort(rng.choice(60, rng.integers(1, 9), replace=False)) + 20
        values = elements(rng, places.shape, rng.choice(ALL_DTYPES))
        for options in ({}, {"left": -1, "right": np.inf}, {"period": -61.5}):
            got = da.interp(x, cut(rng, places), cut(rng, values), **options)
            near(got, np.interp(a, places, values, **options))
    a = np.array([np.nan, np.inf, -np.inf, *np.arange(0, 7, 0.5)])
    table = [1, 2, 2, 3, 4, 5, 6], [1, 2, 7, np.inf, np.inf, 4, np.nan]
    same(da.interp(a, *table), np.interp(a, *table))
    for value in (5.0, 5 + 2j):
        same(da.interp(a, [1], [value], right=-2), np.interp(a, [1], [value], right=-2))
    # No task holds a table of this size.
    table = np.arange(300_000) / 4096, np.arange(300_000.0) % 7
    same(da.interp(a + 0.1, *table), np.interp(a + 0.1, *table))


@pytest.mark.direct
def test_wrong_arguments_are_errors():
    x = da.ones((3, 4))
    for message, call in (
        ("same number of axes", lambda: da.convolve(x, [1])),
        ("empty", lambda: da.correlate([], [1])),
        ("at least as large", lambda: da.convolve(x, x.T, "valid")),
        ("mode must be one of", lambda: da.convolve(x, x, "most")),
        ("as many axes", lambda: da.ndimage.correlate(x, [1])),
        ("mode must be one of", lambda: da.ndimage.convolve(x, x, mode="most")),
        ("1 or 2", lambda: da.gradient(x, edge_order=3)),
        ("one coordinate", lambda: da.gradient(x, [1, 2], axis=0)),
        ("3 spacings", lambda: da.gradient(x, 1, 2, 3)),
        ("equal size", lambda: da.interp(x, [1, 2], [1])),
        ("period", lambda: da.interp(x, [1], [1], period=0)),
        ("complex", lambda: da.interp(x + 1j, [1], [1])),
    ):
        with pytest.raises((ValueError, TypeError), match=message):
            call()


@pytest.mark.parametrize("order", [1, 2])
@pytest.mark.parametrize("places", [[0, 1, 4, 9, 16, 25], [0, 0, 1, 3, 3, 4], [2, 0, 2, 5, 1, 1]])
def test_a_gradient_on_uneven_places_is_infinite_where_numpys_is(places, order):
    a = np.array([[1, 5, -2, 3, 8, 4], [1, np.inf, -2, 3, -np.inf, 4]]).T
    with np.errstate(all="ignore"):
        want = np.gradient(a, places, axis=0, edge_order=order)
    got = da.gradient(da.from_array(a, (4, 1)), places, axis=0, edge_order=order)
    assert got.chunks == ((4, 2), (1, 1))
    near(got, want)
