# SPDX-License-Identifier: Apache-2.0
"""Filters and the operations on windows have the bits of scipy.ndimage."""

import itertools

import numpy as np
import pytest
import scipy.ndimage
import tessera.array as da
from tessera.array._base.calls import make
from tessera.array._ops.signal.ndimage_arguments import edges

DTYPES = ["f4", "f8", "u1", "i1", "u2", "i2", "u4", "i4", "u8", "i8"]
MODES = ["reflect", "constant", "nearest", "mirror", "wrap"]
SHAPES = [(150,), (9, 70), (70, 9), (7, 6, 5), (6, 8, 67), (5, 40, 3)]


def cases(count, specials=(), shapes=SHAPES, dtypes=DTYPES):
    """Yield a generator, a NumPy array, and the same array in random chunks."""
    for seed, dtype in zip(range(count), itertools.cycle(dtypes)):
        rng = np.random.default_rng(seed)
        shape = shapes[rng.integers(len(shapes))]
        if dtype[0] == "f":
            a = rng.normal(0, 50, shape).astype(dtype)
            for value in specials:
                a[rng.random(shape) < (0.2 if value == 0 else 0.03)] = value
        else:
            a = rng.integers(-100 if dtype[0] == "i" else 0, 128, shape).astype(dtype)
            a[: shape[0] // 2] = 100
        yield (
            rng,
            a,
            da.from_array(a, chunks=tuple(int(rng.integers(n // 3, n + 1)) for n in shape)),
        )


def same_bits(got, want):
    found = got.compute()
    np.testing.assert_array_equal(found, want, strict=True)
    if want.dtype.kind == "f":
        assert (np.signbit(found) == np.signbit(want))[want == 0].all()


def inside(full, window):
    """The results of a filter whose windows do not reach beyond the edges."""
    return full[
        tuple(slice(m // 2, n - (m - 1) // 2) for n, m in zip(full.shape, window, strict=True))
    ]


def some_window(rng, a, most=5):
    return tuple(int(rng.integers(1, min(n, most) + 1)) for n in a.shape)


def some_line(rng, a, most=30):
    axis = int(rng.integers(a.ndim))
    size = int(rng.integers(1, min(a.shape[axis], most) + 1))
    return axis, size, [size if k == axis else 1 for k in range(a.ndim)]


def some_footprint(rng, shape):
    footprint = rng.random(shape) < 0.7
    footprint.flat[0] = True
    return footprint


def some_edges(rng):
    return {"mode": str(rng.choice(MODES)), "cval": float(rng.choice([0, 3, 0.3, -2.5]))}


IRREGULAR = (0.0, -0.0, np.inf, -np.inf, np.nan)


def test_window_correlate_has_scipys_bits():
    for rng, a, x in cases(40, IRREGULAR):
        w = rng.choice([0, 1e-17, 0.1, -0.7, 1 / 3, 40], some_window(rng, a))
        dtype = np.dtype(rng.choice([a.dtype, *DTYPES[:-2]]))
        want = inside(scipy.ndimage.correlate(a, w, dtype), w.shape)
        same_bits(make.window_correlate(x, da.asarray(w), dtype.name), want)


def test_window_correlate1d_has_scipys_bits():
    for rng, a, x in cases(60, IRREGULAR):
        axis, size, window = some_line(rng, a)
        w = rng.choice([0, 0.1, -0.7, 1 / 3], size)
        w = w + rng.integers(-1, 2) * w[::-1] + rng.choice([0, 1e-16], size)
        want = inside(scipy.ndimage.correlate1d(a, w, axis), window)
        same_bits(make.window_correlate1d(x, da.asarray(w), axis, None), want)


def test_sums_cross_the_borders_of_tiles():
    a = np.random.default_rng(0).random((150, 2500), "f4")
    for shape in (17, 1), (1, 17), (9, 9), (60, 2):
        w = np.random.default_rng(1).random(shape)
        want = inside(scipy.ndimage.correlate(a, w), shape)
        made = make.window_correlate(da.from_array(a, chunks=-1), da.asarray(w), None)
        same_bits(made, want)
        same_bits(made[3:50:2, 70:90], want[3:50:2, 70:90])


@pytest.mark.parametrize("name", ["mean", "minimum", "maximum"])
def test_windows_along_lines_have_scipys_bits(name):
    theirs = getattr(scipy.ndimage, f"{name.replace('mean', 'uniform')}_filter1d")
    shapes = [*SHAPES, (700, 20), (20, 700), (30, 300), (9000,)]
    for specials in (0.0, -0.0), IRREGULAR:
        for rng, a, x in cases(28, specials, shapes, [*DTYPES, *DTYPES[:2] * 2]):
            axis, size, _ = some_line(rng, a, rng.choice([9, 600]))
            widths = [(size // 2, (size - 1) // 2) if k == axis else (0, 0) for k in range(a.ndim)]
            arguments = (size, axis, None) if name == "mean" else (size, axis)
            made = getattr(make, f"window_{name}")(da.pad(x, widths, "symmetric"), *arguments)
            same_bits(made, theirs(a, size, axis))
            assert made.chunks == x.chunks


def test_window_rank_has_scipys_bits():
    for specials in (), (0.0, -0.0), IRREGULAR:
        for rng, a, x in cases(28, specials, SHAPES[1:], [*DTYPES, *DTYPES[:2] * 2]):
            footprint = some_footprint(rng, some_window(rng, a))
            count = footprint.sum()
            rank = int(rng.choice([0, -1, count // 2, rng.integers(count)]))
            if not footprint.all() or 0 < rank < count - 1:
                want = inside(
                    scipy.ndimage.rank_filter(a, rank, footprint=footprint), footprint.shape
                )
                same_bits(make.window_rank(x, da.asarray(footprint), rank), want)


@pytest.mark.parametrize("size", [*range(3, 20), 127, 128, 129, 2048, 2049])
def test_every_size_of_window_selects_its_rank(size):
    a = np.random.default_rng(size).integers(0, size, (size + 200, 2), "i4")
    ordered = np.sort(np.lib.stride_tricks.sliding_window_view(a, size, 0))
    footprint = da.ones((size, 1), dtype=bool)
    for rank, columns in itertools.product((1, size // 2), (1, 2)):
        made = make.window_rank(da.asarray(a[:, :columns]), footprint, rank)
        same_bits(made, ordered[:, :columns, rank])


def check(name, a, x, *arguments, rounds=False, **options):
    made = getattr(da.ndimage, name)(x, *arguments, **options)
    with np.errstate(invalid="ignore"):
        want = getattr(scipy.ndimage, name)(a, *arguments, **options)
    assert made.chunks == x.chunks
    if rounds and want.dtype.kind in "fc":
        np.testing.assert_allclose(
            made.compute(), want, 0, 300 * np.finfo(want.dtype).eps, strict=True
        )
    else:
        same_bits(made, want)


def test_weighted_filters_are_scipys():
    for rng, a, x in cases(20, IRREGULAR):
        options = some_edges(rng) | {"output": a.dtype}
        axis, size, _ = some_line(rng, a)
        w = rng.integers(-2, 3, some_window(rng, a)) / 3
        origin = [int(rng.integers(-(m // 2), (m + 1) // 2)) for m in w.shape]
        modes = [str(m) for m in rng.choice(MODES, a.ndim)]
        for name in "correlate", "convolve":
            check(name, a, x, w, origin=origin, **options)
            check(name, a, x, rng.random(size), axes=[axis], **options)
            check(f"{name}1d", a, x, rng.random(size), axis, origin=-(size // 2), **options)
        sigma, order = rng.choice([0, 0.8, 2], a.ndim), rng.integers(0, 4, a.ndim)
        check("gaussian_filter", a, x, sigma, order, **options | {"mode": modes})
        check("gaussian_filter", a, x, 1.5, radius=2, axes=(-1,), **options)
        check("gaussian_filter1d", a, x, 3, axis, truncate=2.5, **some_edges(rng))
        for name in "sobel", "prewitt":
            check(name, a, x, axis, **some_edges(rng))
            check(name, a, x, axis, "f4", modes)
        check("laplace", a, x, mode=modes, cval=2)


def test_filters_of_windows_are_scipys():
    for rng, a, x in cases(20):
        options, size = some_edges(rng), some_window(rng, a)
        options["cval"] = abs(options["cval"])
        axis, length, _ = some_line(rng, a, 150)
        origin = [int(rng.integers(-(m // 2), (m + 1) // 2)) for m in size]
        check("uniform_filter", a, x, size, a.dtype, "wrap", origin=origin, rounds=True)
        check("uniform_filter1d", a, x, length, axis, mode="constant", cval=0.5, rounds=True)
        for name in "minimum_filter", "maximum_filter":
            check(f"{name}1d", a, x, length, axis, "i2", **options)
            check(name, a, x, size, origin=origin, **options)
        check("median_filter", a, x, 3, axes=(axis,), **options)
        if a.ndim > 1:
            options |= {"footprint": some_footprint(rng, size), "origin": origin}
            check("maximum_filter", a, x, **options)
            check("median_filter", a, x, output="f8", **options)
            check("rank_filter", a, x, -1, **options)
            check("percentile_filter", a, x, rng.choice([-20, 30, 100]), **options)


def test_the_c_filters_are_scipys():
    for rng, a, x in cases(4, dtypes=["f8"], shapes=SHAPES[1:]):
        mode = edges(x, "mirror", 0)
        for order in range(4):
            made = make.gaussian_filter(x, None, 1.5, order, 3.0, *mode, None)
            want = scipy.ndimage.gaussian_filter(a, 1.5, order, mode="mirror", truncate=3)
            np.testing.assert_allclose(made.compute(), want, atol=1e-12)
        marks = some_footprint(rng, (3,) * a.ndim)
        options = {"footprint": marks, "mode": "mirror"}
        made = make.median_filter(x, da.asarray(marks), None, *mode, None)
        same_bits(made, scipy.ndimage.median_filter(a, **options))
        made = make.percentile_filter(x, da.asarray(marks), -30, None, *mode, None)
        same_bits(made, scipy.ndimage.percentile_filter(a, -30, **options))
        same_bits(make.laplace(x, None, *mode, None), scipy.ndimage.laplace(a, mode="mirror"))


def test_complex_bool_half_and_empty_arrays():
    rng = np.random.default_rng(0)
    a = rng.random((6, 7)) + 1j * rng.random((6, 7))
    x = da.from_array(a, chunks=4)
    check("gaussian_filter", a, x, 1, mode="constant", cval=1j)
    check("uniform_filter", a, x, 3, rounds=True)
    check("convolve", a, x, a[:2, :3], complex, rounds=True)
    check("correlate1d", a.real, x.real, a[0], origin=1, rounds=True)
    for name in "median_filter", "maximum_filter":
        check(name, a.real > 0.5, x.real > 0.5, 3)
    for name in "median_filter", "maximum_filter", "uniform_filter", "gaussian_filter":
        made = getattr(da.ndimage, name)(x.real.astype("f2"), 3)
        assert made.dtype == "f2"
        np.testing.assert_allclose(made, getattr(scipy.ndimage, name)(a.real, 3), atol=2e-3)
        check(name, np.ones((0, 4)), da.ones((0, 4)), 3)
    check("gaussian_filter", a.real, x.real, 9, mode="mirror")


def test_nan_affects_only_its_windows():
    x = da.from_array(np.array([1, 2, np.nan, 4, 5, 6, 7]), chunks=2)
    for name in "uniform_filter", "minimum_filter", "maximum_filter":
        assert np.isnan(getattr(da.ndimage, name)(x, 3)).compute().nonzero()[0].tolist() == [
            1,
            2,
            3,
        ]


def test_wrong_arguments_are_errors():
    x, n = da.ones((4, 5)), da.ndimage
    for message, call in (
        ("size or footprint", lambda: n.median_filter(x)),
        ("rank 9", lambda: n.rank_filter(x, 9, 3)),
        ("rank", lambda: make.window_rank(x, da.ones((2, 2), dtype=bool), 4).compute()),
        ("between", lambda: n.percentile_filter(x, 101, 3)),
        ("origin", lambda: n.minimum_filter(x, 3, origin=2)),
        ("3 values for 2 axes", lambda: n.gaussian_filter(x, (1, 2, 3))),
        ("negative", lambda: n.gaussian_filter(x, 1, -1)),
        ("must be a dtype", lambda: n.sobel(x, output=np.ones((4, 5)))),
        ("complex", lambda: n.median_filter(x + 1j, 3)),
        ("complex", lambda: n.sobel(x + 1j, output=float)),
        ("mode must be", lambda: n.median_filter(x, 3, mode=["wrap", "wrap"])),
        ("does not fit", lambda: make.window_mean(x, 6, 1, None)),
        ("one axis", lambda: make.window_correlate1d(x, x, 0, None)),
    ):
        with pytest.raises((ValueError, TypeError), match=message):
            call()
