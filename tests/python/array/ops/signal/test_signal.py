# SPDX-License-Identifier: Apache-2.0
"""tessera.array.signal against scipy.signal."""

import itertools

import numpy as np
import pytest
import scipy.signal
import tessera.array as da
from numpy.testing import assert_allclose, assert_array_equal
from tessera.array import signal
from tessera.distributed import Client

pytestmark = pytest.mark.filterwarnings("ignore::RuntimeWarning")

DTYPES = ["f8", "f4", "c8", "c16", "f2", "?", "u1", "i1", "u2", "i2", "u4", "i4", "u8", "i8"]
OTHER_AXES = [(), (1,), (3,), (131,), (19, 2), (2, 5, 3)]
SOS = scipy.signal.butter(5, 0.3, output="sos")
B, A = scipy.signal.butter(3, 0.3)


def cases(count, lengths, specials=(np.nan,)):
    """Yield a function that picks an argument, an array, the same in random chunks, and an axis."""
    for seed, dtype in zip(range(count), itertools.cycle(DTYPES)):
        print("seed", seed)
        rng = np.random.default_rng(seed)

        def pick(*options, rng=rng):
            return options[rng.integers(len(options))]

        shape = list(pick(*OTHER_AXES))
        shape.insert(axis := pick(*range(len(shape) + 1)), pick(*lengths))
        a = rng.integers(0, 120, shape).astype(dtype)
        if a.dtype.kind == "c":
            a.imag = rng.normal(0, 50, shape)
        if a.dtype.kind == "f":
            a.flat[rng.integers(a.size)] = pick(0.5, *specials)
        chunks = tuple(int(rng.integers(n // 3 + 1, n + 1)) for n in shape)
        yield pick, a, da.from_array(a, chunks=chunks), axis - pick(0, a.ndim)


def check(found, expected, precision=None):
    if isinstance(expected, tuple):
        for pair in zip(found, expected, strict=True):
            check(*pair)
        return
    is_single = np.dtype(precision or expected.dtype).char in "efF"
    scale = abs(expected[np.isfinite(expected)]).max(initial=1)
    assert_allclose(
        np.asarray(found), expected, 0, scale * (1e-4 if is_single else 1e-11), strict=True
    )


def state_for(a, axis, order, *leading):
    shape = list(a.shape)
    shape[axis] = order
    return np.random.default_rng(0).standard_normal((*leading, *shape), "f4")


def test_lfilter(rounds):
    for pick, a, x, axis in cases(rounds(420), (1, 2, 37, 530), (np.nan, np.inf)):
        order, dtype = pick(*range(1, 11)), pick("f4", "f8")
        top, bottom = 3 * np.array(scipy.signal.butter(order, 0.4), dtype)
        design = pick((top, bottom), (top[:1], bottom), (top, bottom[:1]))
        zi = pick(None, state_for(a, axis, order))
        check(signal.lfilter(*design, x, axis, zi), scipy.signal.lfilter(*design, a, axis, zi))


def test_sosfilt(rounds):
    for pick, a, x, axis in cases(rounds(420), (1, 2, 37, 530), (np.nan, np.inf)):
        sos = scipy.signal.butter(pick(1, 4, 5, 8, 13), 0.4, output="sos").astype(pick("f4", "f8"))
        zi = pick(None, state_for(a, axis, 2, len(sos)))
        check(signal.sosfilt(sos, x, axis, zi), scipy.signal.sosfilt(sos, a, axis, zi))


def test_forward_and_backward(rounds):
    for pick, a, x, axis in cases(rounds(600), (19, 37, 530)):
        name, *design = pick(("sosfiltfilt", SOS), ("filtfilt", B, A), ("filtfilt", B, 2))
        dtype = pick("f4", "f8")
        design = [np.asarray(part, dtype) for part in design]
        options = (
            axis,
            pick("odd", "odd", "even", "constant", None),
            pick(None, 0, a.shape[axis] - 1),
        )
        expected = getattr(scipy.signal, name)(*design, a, *options)
        check(getattr(signal, name)(*design, x, *options), expected, dtype)


def test_welch(rounds):
    for pick, a, x, axis in cases(rounds(300), (16, 37, 130)):
        size = pick(1, 7, 16)
        options = {
            "fs": pick(1, 2.5),
            "window": pick("hann", ("tukey", 0.3), np.arange(1.0, size + 1)),
            "nperseg": size,
            "noverlap": pick(None, 0, size - 1),
            "nfft": pick(None, 20, 21),
            "detrend": pick(False, "constant", "linear" if np.isfinite(a).all() else False),
            "return_onesided": pick(True, False),
            "scaling": pick("density", "spectrum"),
            "axis": axis,
            "average": pick("mean", "median"),
        }
        wide = a.astype("f4") if a.dtype == "f2" else a  # SciPy would round the means to float16
        check(signal.welch(x, **options), scipy.signal.welch(wide, **options))


def test_hilbert(rounds):
    for pick, a, x, axis in cases(rounds(240), (1, 2, 37, 64)):
        length = pick(None, 1, 2, 9, 70)
        check(signal.hilbert(x.real, length, axis), scipy.signal.hilbert(a.real, length, axis))


def test_fftconvolve(rounds):
    for pick, a, x, axis in cases(rounds(240), (1, 2, 37)):
        axes, mode, step = pick(None, axis), pick("full", "same", "valid"), pick(1, -1)
        shape = [pick(1, n, n // 2 + 1 if axes is None else n) for n in a.shape]
        shape[axis] = min(a.shape[axis], pick(4, 5))
        weights = np.random.default_rng(0).normal(size=shape).astype(pick("f4", "f8", "c8"))
        expected = scipy.signal.fftconvolve(*(a, weights)[::step], mode, axes)
        check(signal.fftconvolve(*(x, weights)[::step], mode, axes), expected, "f4")


CALLS = [
    lambda module, x: module.lfilter(B, A, x, 0, np.ones((3, 1)))[1],
    lambda module, x: module.lfilter(B, 1, x, 0),
    lambda module, x: module.sosfilt(SOS, x, 0),
    lambda module, x: module.sosfiltfilt(SOS, x, 0),
    lambda module, x: module.welch(x, nperseg=16, axis=0)[1],
    lambda module, x: module.hilbert(x, axis=0),
    lambda module, x: module.fftconvolve(x, B[:, None]),
]
NOISE = np.random.default_rng(0).normal(size=(700, 21))


@pytest.mark.parametrize("call", CALLS)
def test_bits_do_not_depend_on_the_chunks_of_other_axes(call):
    expected = call(signal, da.from_array(NOISE, chunks=((99, 0, 601), -1))).compute()
    for chunks in [1, 8, (20, 0, 1)]:
        y = call(signal, da.from_array(NOISE, chunks=((99, 0, 601), chunks)))
        assert_array_equal(y.compute(), expected)
        check(y[1::2, 3::5], expected[1::2, 3::5])
        assert_array_equal(y[:, 9].compute(), expected[:, 9])


@pytest.mark.parametrize("call", CALLS[2:4])
def test_threads_share_a_large_chunk(call):
    a = np.tile(NOISE, (2, 40))
    check(call(signal, da.from_array(a, chunks=-1)), call(scipy.signal, a))


def test_on_a_cluster():
    with Client(n_workers=2, threads_per_worker=1):
        for call in CALLS:
            check(call(signal, da.from_array(NOISE, chunks=(300, 8))), call(scipy.signal, NOISE))


@pytest.mark.parametrize("call", [CALLS[0], CALLS[3]])
def test_a_line_that_is_too_long_for_a_task(call):
    a = np.resize(NOISE, (4_300_000, 1))
    y = call(signal, da.from_array(a, chunks=500_000))
    assert max(y.chunks[0]) < len(a) / 2
    assert_array_equal(y.compute(), call(signal, da.from_array(a, chunks=-1)).compute())


def test_empty_and_short_arrays():
    for shape in [(0, 30), (2, 0)]:
        x, zi = da.zeros(shape), np.ones((shape[0], 3))
        check(signal.lfilter(B, A, x, zi=zi), (np.zeros(shape), zi))
        check(signal.welch(x), scipy.signal.welch(np.zeros(shape)))
        check(signal.fftconvolve(x, x), np.zeros(0))
    check(signal.sosfiltfilt(SOS, da.zeros((0, 30))), np.zeros((0, 30)))
    check(signal.hilbert(da.zeros((0, 30))), np.zeros((0, 30), complex))
    check(signal.lfilter(3, 2, B, zi=[]), (1.5 * B, np.zeros(0)))
    with pytest.warns(UserWarning, match="nperseg is reduced"):
        check(signal.welch(NOISE), scipy.signal.welch(NOISE, nperseg=21))


@pytest.mark.parametrize(
    ("name", "arguments", "error"),
    [
        ("lfilter", (B, [0, 1], NOISE), ValueError),
        ("lfilter", ([], A, NOISE), ValueError),
        ("lfilter", (B, A, NOISE, 2), ValueError),
        ("lfilter", (B, A, NOISE, 1, np.ones(3)), ValueError),
        ("lfilter", (B, A, NOISE, 1, np.ones((2, 3))), ValueError),
        ("lfilter", (1j * B, A, NOISE), NotImplementedError),
        ("sosfilt", (2 * SOS, NOISE), ValueError),
        ("sosfilt", (SOS, NOISE, 1, np.ones((3, 2))), ValueError),
        ("filtfilt", (B, [1, -1], NOISE), ValueError),
        ("filtfilt", (B, A, NOISE, 1, "odd", None, "gust"), NotImplementedError),
        ("sosfiltfilt", (SOS, NOISE[:, :18]), ValueError),
        ("sosfiltfilt", (SOS, NOISE, 1, "wrap"), ValueError),
        ("welch", (NOISE, 1, "hann", 8, 8), ValueError),
        ("welch", (NOISE, 1, np.ones(22)), ValueError),
        ("welch", (NOISE, 1, "hann", 8, 4, 8, abs), NotImplementedError),
        ("hilbert", (1j * NOISE,), ValueError),
        ("hilbert", ([],), ValueError),
        ("fftconvolve", (NOISE, B), ValueError),
        ("fftconvolve", (NOISE, NOISE.T, "valid"), ValueError),
        ("fftconvolve", (NOISE, NOISE.T, "full", 0), ValueError),
    ],
)
def test_an_error_names_the_function(name, arguments, error):
    with pytest.raises(error, match=name):
        getattr(signal, name)(*arguments)


@pytest.mark.parametrize("library", [scipy.signal, signal])
@pytest.mark.parametrize("value", [np.nan, np.inf])
def test_a_linear_trend_needs_finite_samples(library, value):
    with pytest.raises(ValueError, match="infs or NaNs"):
        np.asarray(library.welch(np.r_[value, 1:32], nperseg=8, detrend="linear")[1])
