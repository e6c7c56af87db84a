# SPDX-License-Identifier: Apache-2.0
"""Discrete Fourier transforms of chunked arrays.

The functions have the names and conventions of `numpy.fft`, and accept any length. Dask requires
each transformed axis to be in one chunk. Tessera does not: it rechunks the array as needed, which
shuffles data, so the result may have other chunks than the input.

float32 and complex64 keep their precision, and 16-bit floats are transformed as float32. All other
dtypes are transformed as float64.
"""

from __future__ import annotations

import functools
import inspect
import re
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Any

import numpy as np

from tessera._util.warnings import warn_unknown
from tessera.array._base.calls import make
from tessera.array._base.chunks import axes_in, normalize, shape_of
from tessera.array._base.missing import explain_missing as _explain_missing
from tessera.array._ops.apply.map_blocks import map_blocks
from tessera.array._ops.convert import asarray, check_device
from tessera.array._ops.fft.many_axes import fft2, fftn, ifft2, ifftn, irfft2, irfftn, rfft2, rfftn
from tessera.array._ops.fft.one_axis import fft, hfft, ifft, ihfft, irfft, rfft
from tessera.array._ops.manipulation.rechunk import made_whole

if TYPE_CHECKING:
    from numpy.typing import DTypeLike

    from tessera.array._base.chunks import Chunks
    from tessera.array._classes.array import Array

    Function = Callable[..., Array]

__all__ = [
    "fft",
    "fft2",
    "fft_wrap",
    "fftfreq",
    "fftn",
    "fftshift",
    "hfft",
    "ifft",
    "ifft2",
    "ifftn",
    "ifftshift",
    "ihfft",
    "irfft",
    "irfft2",
    "irfftn",
    "rfft",
    "rfft2",
    "rfftfreq",
    "rfftn",
]


def fftfreq(
    n: int,
    d: float = 1.0,
    chunks: Chunks = "auto",
    *,
    dtype: DTypeLike | None = None,
    device: str | None = None,
) -> Array:
    """Return the frequency of each element of the result of `fft`.

    Parameters
    ----------
    n : int
        The number of samples.
    d : float, default 1.0
        The spacing of the samples.
    chunks : int, tuple or str, default "auto"
        The chunk sizes of the result.
    dtype : dtype, optional
        The dtype of the result. The default is float64.
    device : str, optional
        Accepted for the array API standard. Only the CPU is supported.

    Returns
    -------
    Array
        `n` frequencies in cycles per unit of `d`: zero, the positive ones, then the negative ones.

    Notes
    -----
    Dask has no `dtype` or `device`.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.fft.fftfreq(4, d=0.5).compute()
    array([ 0. ,  0.5, -1. , -0.5])
    """
    chunking = normalize(chunks, (n,), 8)
    check_device(device)
    return asarray(make.fftfreq(n, d, chunking), dtype)


def rfftfreq(
    n: int,
    d: float = 1.0,
    chunks: Chunks = "auto",
    *,
    dtype: DTypeLike | None = None,
    device: str | None = None,
) -> Array:
    """Return the frequency of each element of the result of `rfft`.

    Parameters
    ----------
    n : int
        The number of samples.
    d : float, default 1.0
        The spacing of the samples.
    chunks : int, tuple or str, default "auto"
        The chunk sizes of the result.
    dtype : dtype, optional
        The dtype of the result. The default is float64.
    device : str, optional
        Accepted for the array API standard. Only the CPU is supported.

    Returns
    -------
    Array
        `n // 2 + 1` ascending frequencies in cycles per unit of `d`.

    Notes
    -----
    Dask has no `dtype` or `device`.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.fft.rfftfreq(4, d=0.5).compute()
    array([0. , 0.5, 1. ])
    """
    chunking = normalize(chunks, (n // 2 + 1,), 8)
    check_device(device)
    return asarray(make.rfftfreq(n, d, chunking), dtype)


def _shifted(shift: Function, x: Any, axes: int | Sequence[int] | None) -> Array:
    """As in NumPy, an axis that is named twice is shifted twice."""
    return functools.reduce(shift, [None] if axes is None else shape_of(axes), asarray(x).copy())


def fftshift(x: Any, axes: int | Sequence[int] | None = None) -> Array:
    """Move the zero frequency to the middle of a spectrum.

    Parameters
    ----------
    x : array_like
        The spectrum.
    axes : int or sequence of int, optional
        The axes to shift. The default is all axes.

    Returns
    -------
    Array
        `x` rolled by half its length along each of the axes.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.fft.fftshift(da.asarray([0, 1, 2, -2, -1])).compute()
    array([-2, -1,  0,  1,  2])
    """
    return _shifted(make.fftshift, x, axes)


def ifftshift(x: Any, axes: int | Sequence[int] | None = None) -> Array:
    """Move the zero frequency back to the start of a spectrum.

    Parameters
    ----------
    x : array_like
        The spectrum.
    axes : int or sequence of int, optional
        The axes to shift. The default is all axes.

    Returns
    -------
    Array
        The inverse of `fftshift`. The two differ only for odd lengths.
    """
    return _shifted(make.ifftshift, x, axes)


def fft_wrap(
    fft_func: Callable[..., Any], kind: str | None = None, dtype: Any = None, **unknown: Any
) -> Function:
    """Turn a transform of another library into a function on chunked arrays.

    Parameters
    ----------
    fft_func : callable
        The transform, such as `scipy.fft.rfft`. It is called on each chunk.
    kind : str, optional
        The name of the equivalent function in this module. The default is `fft_func.__name__`.
    dtype : dtype, optional
        The dtype of the result. If you omit it, Tessera calls `fft_func` on a small array of ones.
    **unknown
        Dask's `allow_fftpack` is ignored. Any other keyword causes a warning.

    Returns
    -------
    callable
        A function with the parameters of the function that `kind` names.

    Notes
    -----
    The function rechunks its input so that each transformed axis is in one chunk. Dask raises an
    error instead.
    """
    warn_unknown("fft_wrap", unknown, ("allow_fftpack",))
    name = kind or fft_func.__name__
    if re.fullmatch("i?(hfft|r?fft[2n]?)", name) is None:
        raise ValueError(
            f"fft_wrap: {name!r} is not a known transform; pass a kind such as 'rfft' or 'ifftn'"
        )
    own = globals()[name]

    def transform(*args: Any, **options: Any) -> Array:
        given = inspect.signature(own).bind(*args, **options)
        given.apply_defaults()
        a, lengths, chosen, norm = given.args
        x, shape = asarray(a), own(*given.args).shape
        if name.endswith("t"):
            count = 1
        elif lengths is None:
            count = x.ndim
        else:
            count = len(lengths)
        axes = axes_in(range(-count, 0) if chosen is None else chosen, x.ndim, name)
        x = made_whole(x, axes)
        return map_blocks(
            fft_func,
            x,
            lengths,
            axes[0] if name.endswith("t") else axes,
            dtype=dtype or fft_func(np.ones((2, 2), x.dtype)).dtype,
            chunks=[shape[i] if i in axes else sizes for i, sizes in enumerate(x.chunks)],
            **({"norm": norm} if norm else {}),
        )

    transform.__name__ = transform.__qualname__ = name
    transform.__doc__ = own.__doc__
    return transform


_explain_missing(globals(), globals())
