# SPDX-License-Identifier: Apache-2.0
"""Translated calls of scipy.signal and scipy.fft against the same calls on each chunk."""

import platform

import numpy as np
import pytest
import tessera.array as da
from scipy import fft, signal
from test_signal import SOS, A, B, check
from test_translation import is_translated, remarks

VALUES = 50 * np.random.default_rng(0).random((80, 45))
NARROW = signal.butter(4, [0.02, 0.05], "bandpass")

OF_SERIES = [
    lambda x: signal.lfilter(B, A, x),
    lambda x: signal.lfilter(B, 2, x),
    lambda x: np.concatenate(signal.lfilter(B, A, x, zi=x[..., :3]), axis=-1),
    lambda x: signal.sosfilt(SOS, x, axis=0),
    lambda x: signal.sosfilt(SOS, x, zi=np.stack([x[..., :2], x[..., 3:5], -x[..., :2]]))[1][1],
    lambda x: signal.filtfilt(B, A, x, 0, "even", 5),
    lambda x: signal.filtfilt(B, [1], x),
    lambda x: signal.sosfiltfilt(signal.butter(4, 0.2, output="sos"), x, axis=0),
    lambda x: signal.decimate(x, 4),
    lambda x: signal.decimate(x, 3, 4, axis=0, zero_phase=False),
    lambda x: np.multiply(*signal.welch(x, 10, nperseg=16)),
    lambda x: signal.welch(x, window=B, axis=0, detrend="linear", average="median")[1],
    lambda x: signal.periodogram(x)[1],
    lambda x: signal.periodogram(x, 2, "hann", 15, scaling="spectrum")[1],
    lambda x: signal.hilbert(x, 50, axis=0).imag,
    lambda x: signal.fftconvolve(x, x[::-1], "same", axes=-1),
    lambda x: signal.fftconvolve(np.ones((4,) * x.ndim), x, "valid"),
    lambda x: fft.ifftn(x, [12], norm="ortho").imag,
    lambda x: fft.irfftn(x),
]
OF_MATRICES = [
    lambda x: signal.lfilter(B, A, x, 0, np.ones((3, 1)))[0],
    lambda x: signal.fftconvolve(x, B[None]),
    lambda x: signal.fftconvolve(B[None], x, "same"),
    lambda x: fft.fft2(x).imag,
    lambda x: signal.sosfiltfilt(SOS, signal.hilbert(x)).imag,
    lambda x: signal.welch(x + 1j * x[::-1], nperseg=9)[1],
    lambda x: fft.rfft2(x, (50, -1), (1, 0)).imag,
    lambda x: fft.irfft2(x, (9, 7)),
]


def mapped(function, values=VALUES):
    """Return a lazy result for two chunks, and its expected value."""
    parts = [function(part) for part in np.split(values, 2)]
    x = da.from_array(values, chunks=(40, -1))
    return x.map_blocks(function, dtype=parts[0].dtype, chunks=parts[0].shape), np.vstack(parts)


@pytest.mark.sample(40)
@pytest.mark.parametrize("dtype", ["f8", "f4", "u1", "i4"])
@pytest.mark.parametrize("function", [*OF_SERIES, *OF_MATRICES])
def test_a_function_of_a_chunk(function, dtype):
    y, expected = mapped(function, VALUES.astype(dtype))
    assert is_translated(y), remarks(y)
    check(y, expected, "f8" if dtype == "f8" else "f4")


@pytest.mark.parametrize("function", OF_SERIES)
def test_a_function_of_a_series(function):
    expected = np.apply_along_axis(function, 0, VALUES[:, :7])
    x = da.from_array(VALUES[:, :7], chunks=(-1, 3))
    y = da.apply_along_axis(function, 0, x, dtype=expected.dtype, shape=expected.shape[:1])
    assert is_translated(y), remarks(y)
    check(y, expected)


@pytest.mark.skipif(platform.machine() != "x86_64", reason="SciPy may fuse multiplications")
@pytest.mark.parametrize(
    "function", [lambda x: signal.filtfilt(*NARROW, x), lambda x: signal.decimate(x, 13)]
)
def test_an_ill_conditioned_filter_has_the_bits_of_scipy(function):
    y, expected = mapped(function, VALUES.astype("f4"))
    assert is_translated(y), remarks(y)
    np.testing.assert_array_equal(y.compute(), expected)


@pytest.mark.filterwarnings("ignore:nperseg")
@pytest.mark.parametrize(
    ("function", "reason"),
    [
        (lambda x: signal.filtfilt(B, A, x, method="gust"), "other than 'pad'"),
        (lambda x: signal.lfilter(1j * B, A, x).real, "complex128"),
        (lambda x: signal.lfilter(x[0], A, x), "depends on the elements"),
        (lambda x: signal.decimate(x, 2, ftype="fir"), "other than 'iir'"),
        (lambda x: signal.welch(x)[1], "nperseg of at most 45"),
    ],
)
def test_a_refusal_gives_its_reason(function, reason):
    assert reason in remarks(mapped(function)[0])[0]


def test_a_linear_trend_of_nan_is_an_error():
    x = da.from_array(np.where(VALUES > 49, np.nan, VALUES))
    y = x.map_blocks(
        lambda x: signal.periodogram(x, detrend="linear")[1], dtype=float, chunks=(80, 23)
    )
    assert is_translated(y), remarks(y)
    with pytest.raises(ValueError, match="infs or NaNs"):
        y.compute()


def test_a_convolution_by_transforms_warns_of_nan():
    values = np.where(VALUES.max() == VALUES, np.nan, VALUES)
    with pytest.warns(RuntimeWarning, match="Use of fft"):
        y, expected = mapped(lambda x: signal.convolve(x, np.ones((9, 9)), "same"), values)
    assert is_translated(y), remarks(y)
    with pytest.warns(RuntimeWarning, match="Use of fft"):
        check(y, expected)
