# SPDX-License-Identifier: Apache-2.0
"""Power spectra, analytic signals and convolutions, which are computed by Fourier transforms."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, NamedTuple

import numpy as np
from numpy.lib.array_utils import normalize_axis_index, normalize_axis_tuple

from tessera._util.warnings import warn
from tessera.array._base.calls import make, number_of
from tessera.array._ops.convert import asarray
from tessera.array._ops.signal.filters import MODES

if TYPE_CHECKING:
    from collections.abc import Sequence

    from numpy.typing import NDArray

    from tessera.array._classes.array import Array

TRENDS = (False, "constant", "linear")  # tess_trend
TWO_SIDED, SPECTRUM, MEDIAN = 1, 2, 4  # the flags of tess_welch()
SEGMENT_SIZE = 256


class Estimator(NamedTuple):
    """The options of Welch's method as the engine takes them."""

    overlap: int
    length: int
    rate: float
    trend: int
    flags: int

    def frequencies(self) -> NDArray[Any]:
        function = np.fft.fftfreq if self.flags & TWO_SIDED else np.fft.rfftfreq
        return function(self.length, 1 / self.rate)

    def power(self, x: Array, window: Array, axis: int) -> Array:
        return make.welch(
            x, window, self.overlap, self.length, axis, self.rate, self.trend, self.flags
        )


def estimator(
    size: int,
    fs: float,
    noverlap: int | None,
    nfft: int | None,
    detrend: str | bool,
    is_one_sided: bool,
    scaling: str,
    average: str,
) -> Estimator:
    """Check and convert the arguments of `welch` for segments of this size."""
    overlap = size // 2 if noverlap is None else int(noverlap)
    length = size if nfft is None else int(nfft)
    if not (0 <= overlap < size <= length and fs > 0):
        raise ValueError("welch: 0 <= noverlap < nperseg <= nfft and fs > 0 are required")
    if callable(detrend):
        raise NotImplementedError("welch: a function is not supported as detrend")
    flags = 0 if is_one_sided else TWO_SIDED
    flags |= SPECTRUM * number_of("welch: scaling", scaling, ("density", "spectrum"))
    flags |= MEDIAN * number_of("welch: average", average, ("mean", "median"))
    trend = number_of("welch: detrend", detrend or False, TRENDS)
    return Estimator(overlap, length, float(fs), trend, flags)


def power_dtype(dtype: np.dtype[Any]) -> np.dtype[Any]:
    """Return the dtype of the power spectrum of such samples."""
    return np.finfo(np.result_type(dtype, np.float32)).dtype


def _window(window: Any, nperseg: int | None, available: int) -> Array:
    if not isinstance(window, (str, tuple)):
        weights = asarray(window)
        if nperseg not in (None, weights.size):
            raise ValueError(
                f"welch: nperseg is {nperseg}, but the window has {weights.size} elements"
            )
        return weights
    size = SEGMENT_SIZE if nperseg is None else int(nperseg)
    if size < 1:
        raise ValueError(f"welch: nperseg must be positive, not {size}")
    if size > available:
        warn(f"welch: nperseg is reduced from {size} to {available}, the length of the axis")
        size = available
    if window in ("hann", "hann_periodic"):
        return asarray(np.hanning(size + 1)[:-1] if size > 1 else [1.0])
    from scipy.signal import get_window  # type: ignore[import-untyped]

    return asarray(get_window(window, size))


def welch(
    x: Any,
    fs: float = 1.0,
    window: Any = "hann_periodic",
    nperseg: int | None = None,
    noverlap: int | None = None,
    nfft: int | None = None,
    detrend: str | bool = "constant",
    return_onesided: bool = True,
    scaling: str = "density",
    axis: int = -1,
    average: str = "mean",
) -> tuple[NDArray[Any], Array]:
    """Estimate the power spectrum by averaging the spectra of overlapping segments.

    Parameters
    ----------
    x : array_like
        The samples.
    fs : float, default 1.0
        The number of samples per unit of time.
    window : str, tuple or array_like, default "hann_periodic"
        The real weights of a segment, or a window for `scipy.signal.get_window`. Names other than
        "hann" and the default require SciPy.
    nperseg : int, optional
        The length of a segment. The default is the number of weights, or 256 for a named window.
    noverlap : int, optional
        The number of samples that consecutive segments share, by default half of them.
    nfft : int, optional
        The length to which each segment is padded with zeros.
    detrend : {"constant", "linear", False}, default "constant"
        What is subtracted from each segment: its mean, its least-squares line, or nothing.
    return_onesided : bool, default True
        Whether the power at negative frequencies is added to that at positive ones. The spectrum
        of complex samples always has both sides.
    scaling : {"density", "spectrum"}, default "density"
        Whether the result is the power per unit of frequency, or the power.
    axis : int, default -1
        The axis of time.
    average : {"mean", "median"}, default "mean"
        How the segments are averaged.

    Returns
    -------
    f : numpy.ndarray
        The frequencies.
    Pxx : Array
        The spectrum, with the frequencies along `axis`.

    Notes
    -----
    With `detrend="linear"`, the compute raises ValueError if a sample is not finite, as in SciPy.

    Examples
    --------
    >>> import tessera.array as da
    >>> f, power = da.signal.welch(da.sin(da.arange(4000) * da.pi / 4), fs=80)
    >>> float(f[power.argmax().compute()])
    10.0
    """
    x = asarray(x)
    axis = normalize_axis_index(axis, x.ndim, "welch")
    if x.size == 0:
        return np.empty(x.shape), asarray(np.empty(x.shape))
    weights = _window(window, nperseg, x.shape[axis])
    is_one_sided = return_onesided and x.dtype.kind != "c"
    method = estimator(weights.size, fs, noverlap, nfft, detrend, is_one_sided, scaling, average)
    power = method.power(x, weights, axis)
    if detrend == "linear":
        power = make.require(power, ~np.isnan(power), "welch: x must not contain infs or NaNs")
    return method.frequencies(), power.astype(power_dtype(x.dtype))


def hilbert(x: Any, N: int | None = None, axis: int = -1) -> Array:
    """Return the analytic signal, whose magnitude is the envelope of `x`.

    Parameters
    ----------
    x : array_like
        Real samples.
    N : int, optional
        The length to which the axis is first truncated or padded with zeros.
    axis : int, default -1
        The axis of time.

    Returns
    -------
    Array
        A complex array with `x` as its real part and the Hilbert transform as its imaginary part.

    Examples
    --------
    >>> import tessera.array as da
    >>> abs(da.signal.hilbert(da.asarray([2, 0, -2, 0]))).compute()
    array([2., 2., 2., 2.])
    """
    x = asarray(x)
    if x.dtype.kind == "c":
        raise ValueError(f"hilbert: x must be real, not {x.dtype}")
    if N is not None and N < 1:
        raise ValueError(f"hilbert: N must be positive, not {N}")
    return make.hilbert(x, -1 if N is None else N, axis)


def fftconvolve(
    in1: Any, in2: Any, mode: str = "full", axes: int | Sequence[int] | None = None
) -> Array:
    """Convolve two arrays by multiplying their Fourier transforms.

    Parameters
    ----------
    in1, in2 : array_like
        Arrays with the same number of axes.
    mode : {"full", "same", "valid"}, default "full"
        The part to return: wherever the arrays overlap, the centre with the shape of `in1`, or
        where one array covers the other.
    axes : int or sequence of int, optional
        The axes to convolve, by default all. The others are broadcast.

    Returns
    -------
    Array
        The convolution. A single NaN or infinity spreads along all of `axes`.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.signal.fftconvolve(da.asarray([1, 2, 3]), [1, 1]).compute()
    array([1., 3., 5., 3.])
    """
    x, y = asarray(in1), asarray(in2)
    if x.ndim == y.ndim and 0 in (x.size, y.size):
        return asarray(np.empty(0))
    if axes is not None and not (axes := normalize_axis_tuple(axes, x.ndim, "fftconvolve")):
        raise ValueError("fftconvolve: axes must not be empty")
    return make.fftconvolve(x, y, number_of("fftconvolve: mode", mode, MODES), axes)
