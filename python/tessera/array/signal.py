# SPDX-License-Identifier: Apache-2.0
"""Filters and spectra along an axis, with the names and arguments of `scipy.signal`.

The functions are lazy, and the axis may have several chunks. They rechunk the array as needed, so
the result may have other chunks than the input. Design filters with SciPy, for example with
`scipy.signal.butter`. Dask does not have this module.
"""

from tessera.array._ops.fft.spectra import fftconvolve, hilbert, welch
from tessera.array._ops.signal.recursive import filtfilt, lfilter, sosfilt, sosfiltfilt

__all__ = ["fftconvolve", "filtfilt", "hilbert", "lfilter", "sosfilt", "sosfiltfilt", "welch"]
