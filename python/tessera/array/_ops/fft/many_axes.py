# SPDX-License-Identifier: Apache-2.0
"""Fourier transforms along several axes."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Any

from tessera.array._base.calls import make
from tessera.array._ops.convert import asarray
from tessera.array._ops.fft.one_axis import _norm

if TYPE_CHECKING:
    from tessera.array._classes.array import Array

    Function = Callable[..., Array]


def _along_axes(
    name: str, a: Any, s: Sequence[int] | None, axes: Sequence[int] | None, norm: str | None
) -> Array:
    x = asarray(a)
    chosen = tuple(range(-(x.ndim if s is None else len(s)), 0) if axes is None else axes)
    lengths = [] if s is None else list(s)
    if chosen and lengths[-1:] == [-1]:  # the size of the axis, of half a spectrum too
        lengths[-1] = x.shape[chosen[-1]]
    transform: Function = getattr(make, name[:-1] + "n")
    return transform(x, tuple(lengths), chosen, _norm(name, norm))


def fftn(
    a: Any,
    s: Sequence[int] | None = None,
    axes: Sequence[int] | None = None,
    norm: str | None = None,
) -> Array:
    """Compute the discrete Fourier transform along several axes.

    Parameters
    ----------
    a : array_like
        The input.
    s : sequence of int, optional
        The length of the transform along each of `axes`. The input is truncated or padded with
        zeros. The default is the lengths of these axes.
    axes : sequence of int, optional
        The axes to transform. The default is the last `len(s)` axes, or all axes if `s` is omitted
        too.
    norm : {"backward", "ortho", "forward"}, optional
        The scaling. "backward", the default, divides the inverse transform by the number of
        samples, "forward" divides the forward transform, and "ortho" divides both by the square
        root.

    Returns
    -------
    Array
        The complex spectrum.

    Notes
    -----
    Unlike Dask, Tessera accepts several chunks along a transformed axis, and rechunks as needed.
    """
    return _along_axes("fftn", a, s, axes, norm)


def ifftn(
    a: Any,
    s: Sequence[int] | None = None,
    axes: Sequence[int] | None = None,
    norm: str | None = None,
) -> Array:
    """Compute the inverse of `fftn`.

    Parameters
    ----------
    a : array_like
        The input.
    s : sequence of int, optional
        The length of the transform along each of `axes`. The input is truncated or padded with
        zeros. The default is the lengths of these axes.
    axes : sequence of int, optional
        The axes to transform. The default is the last `len(s)` axes, or all axes if `s` is omitted
        too.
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
    """
    return _along_axes("ifftn", a, s, axes, norm)


def rfftn(
    a: Any,
    s: Sequence[int] | None = None,
    axes: Sequence[int] | None = None,
    norm: str | None = None,
) -> Array:
    """Compute the Fourier transform of real samples along several axes.

    Parameters
    ----------
    a : array_like
        The input, which must be real.
    s : sequence of int, optional
        The length of the transform along each of `axes`. The input is truncated or padded with
        zeros. The default is the lengths of these axes.
    axes : sequence of int, optional
        The axes to transform. The default is the last `len(s)` axes, or all axes if `s` is omitted
        too.
    norm : {"backward", "ortho", "forward"}, optional
        The scaling. "backward", the default, divides the inverse transform by the number of
        samples, "forward" divides the forward transform, and "ortho" divides both by the square
        root.

    Returns
    -------
    Array
        The complex spectrum. The last of `axes` has only the frequencies that are not negative.

    Notes
    -----
    Unlike Dask, Tessera accepts several chunks along a transformed axis, and rechunks as needed.
    """
    return _along_axes("rfftn", a, s, axes, norm)


def irfftn(
    a: Any,
    s: Sequence[int] | None = None,
    axes: Sequence[int] | None = None,
    norm: str | None = None,
) -> Array:
    """Compute the inverse of `rfftn`.

    Parameters
    ----------
    a : array_like
        The input.
    s : sequence of int, optional
        The length of the result along each of `axes`. The default is that of the input, but
        `2 * (m - 1)` for a last axis of `m` elements.
    axes : sequence of int, optional
        The axes to transform. The default is the last `len(s)` axes, or all axes if `s` is omitted
        too.
    norm : {"backward", "ortho", "forward"}, optional
        The scaling. "backward", the default, divides the inverse transform by the number of
        samples, "forward" divides the forward transform, and "ortho" divides both by the square
        root.

    Returns
    -------
    Array
        The real samples.

    Notes
    -----
    Unlike Dask, Tessera accepts several chunks along a transformed axis, and rechunks as needed.
    """
    return _along_axes("irfftn", a, s, axes, norm)


def fft2(
    a: Any,
    s: Sequence[int] | None = None,
    axes: Sequence[int] | None = (-2, -1),
    norm: str | None = None,
) -> Array:
    """Compute the discrete Fourier transform along two axes.

    Parameters
    ----------
    a : array_like
        The input.
    s : sequence of int, optional
        The length of the transform along each of `axes`. The input is truncated or padded with
        zeros. The default is the lengths of these axes.
    axes : sequence of int, default (-2, -1)
        The axes to transform.
    norm : {"backward", "ortho", "forward"}, optional
        The scaling. "backward", the default, divides the inverse transform by the number of
        samples, "forward" divides the forward transform, and "ortho" divides both by the square
        root.

    Returns
    -------
    Array
        The complex spectrum.

    Notes
    -----
    Unlike Dask, Tessera accepts several chunks along a transformed axis, and rechunks as needed.

    Examples
    --------
    >>> import tessera.array as da
    >>> abs(da.fft.fft2(da.ones((2, 2), chunks=1))).compute()
    array([[4., 0.],
           [0., 0.]])
    """
    return _along_axes("fft2", a, s, axes, norm)


def ifft2(
    a: Any,
    s: Sequence[int] | None = None,
    axes: Sequence[int] | None = (-2, -1),
    norm: str | None = None,
) -> Array:
    """Compute the inverse of `fft2`.

    Parameters
    ----------
    a : array_like
        The input.
    s : sequence of int, optional
        The length of the transform along each of `axes`. The input is truncated or padded with
        zeros. The default is the lengths of these axes.
    axes : sequence of int, default (-2, -1)
        The axes to transform.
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
    """
    return _along_axes("ifft2", a, s, axes, norm)


def rfft2(
    a: Any,
    s: Sequence[int] | None = None,
    axes: Sequence[int] | None = (-2, -1),
    norm: str | None = None,
) -> Array:
    """Compute the Fourier transform of real samples along two axes.

    Parameters
    ----------
    a : array_like
        The input, which must be real.
    s : sequence of int, optional
        The length of the transform along each of `axes`. The input is truncated or padded with
        zeros. The default is the lengths of these axes.
    axes : sequence of int, default (-2, -1)
        The axes to transform.
    norm : {"backward", "ortho", "forward"}, optional
        The scaling. "backward", the default, divides the inverse transform by the number of
        samples, "forward" divides the forward transform, and "ortho" divides both by the square
        root.

    Returns
    -------
    Array
        The complex spectrum. The last of `axes` has only the frequencies that are not negative.

    Notes
    -----
    Unlike Dask, Tessera accepts several chunks along a transformed axis, and rechunks as needed.
    """
    return _along_axes("rfft2", a, s, axes, norm)


def irfft2(
    a: Any,
    s: Sequence[int] | None = None,
    axes: Sequence[int] | None = (-2, -1),
    norm: str | None = None,
) -> Array:
    """Compute the inverse of `rfft2`.

    Parameters
    ----------
    a : array_like
        The input.
    s : sequence of int, optional
        The length of the result along each of `axes`. The default is that of the input, but
        `2 * (m - 1)` for a last axis of `m` elements.
    axes : sequence of int, default (-2, -1)
        The axes to transform.
    norm : {"backward", "ortho", "forward"}, optional
        The scaling. "backward", the default, divides the inverse transform by the number of
        samples, "forward" divides the forward transform, and "ortho" divides both by the square
        root.

    Returns
    -------
    Array
        The real samples.

    Notes
    -----
    Unlike Dask, Tessera accepts several chunks along a transformed axis, and rechunks as needed.
    """
    return _along_axes("irfft2", a, s, axes, norm)
