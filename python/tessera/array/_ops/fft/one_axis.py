# SPDX-License-Identifier: Apache-2.0
"""Fourier transforms along one axis."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from tessera.array._base.calls import make, number_of
from tessera.array._ops.convert import asarray

if TYPE_CHECKING:
    from tessera.array._classes.array import Array

    Function = Callable[..., Array]


OWN_LENGTH = -1


def _norm(name: str, norm: str | None) -> int:
    return number_of(f"{name}: norm", norm or "backward", ("backward", "ortho", "forward"))


def _along_axis(name: str, a: Any, n: int | None, axis: int | None, norm: str | None) -> Array:
    if n == OWN_LENGTH:
        raise ValueError(f"{name}: the length n must be at least 1, not {n}")
    length = OWN_LENGTH if n is None else n
    transform: Function = getattr(make, name)
    return transform(asarray(a), length, -1 if axis is None else axis, _norm(name, norm))


def fft(a: Any, n: int | None = None, axis: int | None = -1, norm: str | None = None) -> Array:
    """Compute the discrete Fourier transform along one axis.

    Parameters
    ----------
    a : array_like
        The input.
    n : int, optional
        The length of the transform. The axis is truncated or padded with zeros to this length. The
        default is the length of the axis.
    axis : int, default -1
        The axis to transform.
    norm : {"backward", "ortho", "forward"}, optional
        The scaling. "backward", the default, divides the inverse transform by the number of
        samples, "forward" divides the forward transform, and "ortho" divides both by the square
        root.

    Returns
    -------
    Array
        The complex spectrum, in the order of `fftfreq`.

    Notes
    -----
    Unlike Dask, Tessera accepts several chunks along a transformed axis, and rechunks as needed.

    Examples
    --------
    >>> import tessera.array as da
    >>> abs(da.fft.fft(da.ones(4, chunks=2))).compute()
    array([4., 0., 0., 0.])
    """
    return _along_axis("fft", a, n, axis, norm)


def ifft(a: Any, n: int | None = None, axis: int | None = -1, norm: str | None = None) -> Array:
    """Compute the inverse of `fft`.

    Parameters
    ----------
    a : array_like
        The input.
    n : int, optional
        The length of the transform. The axis is truncated or padded with zeros to this length. The
        default is the length of the axis.
    axis : int, default -1
        The axis to transform.
    norm : {"backward", "ortho", "forward"}, optional
        The scaling. "backward", the default, divides the inverse transform by the number of
        samples, "forward" divides the forward transform, and "ortho" divides both by the square
        root.

    Returns
    -------
    Array
        The complex samples.

    Notes
    -----
    Unlike Dask, Tessera accepts several chunks along a transformed axis, and rechunks as needed.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.fft.ifft(da.asarray([4.0, 0.0, 0.0, 0.0])).real.compute()
    array([1., 1., 1., 1.])
    """
    return _along_axis("ifft", a, n, axis, norm)


def rfft(a: Any, n: int | None = None, axis: int | None = -1, norm: str | None = None) -> Array:
    """Compute the Fourier transform of real samples along one axis.

    Parameters
    ----------
    a : array_like
        The input, which must be real.
    n : int, optional
        The length of the transform. The axis is truncated or padded with zeros to this length. The
        default is the length of the axis.
    axis : int, default -1
        The axis to transform.
    norm : {"backward", "ortho", "forward"}, optional
        The scaling. "backward", the default, divides the inverse transform by the number of
        samples, "forward" divides the forward transform, and "ortho" divides both by the square
        root.

    Returns
    -------
    Array
        The `n // 2 + 1` complex coefficients of the frequencies that are not negative.

    Notes
    -----
    Unlike Dask, Tessera accepts several chunks along a transformed axis, and rechunks as needed.

    Examples
    --------
    >>> import tessera.array as da
    >>> abs(da.fft.rfft(da.asarray([0.0, 1.0, 0.0, -1.0]))).compute()
    array([0., 2., 0.])
    """
    return _along_axis("rfft", a, n, axis, norm)


def irfft(a: Any, n: int | None = None, axis: int | None = -1, norm: str | None = None) -> Array:
    """Compute the inverse of `rfft`.

    Parameters
    ----------
    a : array_like
        The first half of a sequence with Hermitian symmetry.
    n : int, optional
        The length of the result. The default is `2 * (m - 1)` for `m` input elements, so you must
        give an odd length explicitly.
    axis : int, default -1
        The axis to transform.
    norm : {"backward", "ortho", "forward"}, optional
        The scaling. "backward", the default, divides the inverse transform by the number of
        samples, "forward" divides the forward transform, and "ortho" divides both by the square
        root.

    Returns
    -------
    Array
        `n` real samples along the axis.

    Notes
    -----
    Unlike Dask, Tessera accepts several chunks along a transformed axis, and rechunks as needed.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.fft.irfft(da.fft.rfft(da.asarray([1.0, 2.0, 3.0])), n=3).compute()
    array([1., 2., 3.])
    """
    return _along_axis("irfft", a, n, axis, norm)


def hfft(a: Any, n: int | None = None, axis: int | None = -1, norm: str | None = None) -> Array:
    """Compute the Fourier transform of samples with Hermitian symmetry.

    Parameters
    ----------
    a : array_like
        The first half of a sequence with Hermitian symmetry.
    n : int, optional
        The length of the result. The default is `2 * (m - 1)` for `m` input elements, so you must
        give an odd length explicitly.
    axis : int, default -1
        The axis to transform.
    norm : {"backward", "ortho", "forward"}, optional
        The scaling. "backward", the default, divides the inverse transform by the number of
        samples, "forward" divides the forward transform, and "ortho" divides both by the square
        root.

    Returns
    -------
    Array
        The real spectrum, with `n` elements along the axis.

    Notes
    -----
    Unlike Dask, Tessera accepts several chunks along a transformed axis, and rechunks as needed.
    """
    return _along_axis("hfft", a, n, axis, norm)


def ihfft(a: Any, n: int | None = None, axis: int | None = -1, norm: str | None = None) -> Array:
    """Compute the inverse of `hfft`.

    Parameters
    ----------
    a : array_like
        The input, which must be real.
    n : int, optional
        The length of the transform. The axis is truncated or padded with zeros to this length. The
        default is the length of the axis.
    axis : int, default -1
        The axis to transform.
    norm : {"backward", "ortho", "forward"}, optional
        The scaling. "backward", the default, divides the inverse transform by the number of
        samples, "forward" divides the forward transform, and "ortho" divides both by the square
        root.

    Returns
    -------
    Array
        The first `n // 2 + 1` complex samples along the axis.

    Notes
    -----
    Unlike Dask, Tessera accepts several chunks along a transformed axis, and rechunks as needed.
    """
    return _along_axis("ihfft", a, n, axis, norm)
