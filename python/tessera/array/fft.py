# SPDX-License-Identifier: Apache-2.0
"""Discrete Fourier transforms, as NumPy's, of any length and along chunked axes too."""

from __future__ import annotations

import inspect
import re
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Any

import numpy as np

from tessera._keywords import warn_unknown
from tessera.array._call import make, named, number_of
from tessera.array._chunks import axes_in, normalize
from tessera.array._convert import asarray, check_device
from tessera.array._map_blocks import map_blocks
from tessera.array._missing import attribute_error
from tessera.array._rechunk import made_whole

if TYPE_CHECKING:
    from numpy.typing import DTypeLike

    from tessera.array._array import Array
    from tessera.array._chunks import Chunks

    Function = Callable[..., Array]

OWN_LENGTH = -1


def _norm(name: str, norm: str | None) -> int:
    return number_of(f"{name}: norm", norm or "backward", ("backward", "ortho", "forward"))


def _along_axis(name: str, doc: str) -> Function:
    routine: Function = getattr(make, name)

    def transform(
        a: Any, n: int | None = None, axis: int | None = -1, norm: str | None = None
    ) -> Array:
        if n == OWN_LENGTH:
            raise ValueError(f"{name}: a transform of {n} elements")
        length = OWN_LENGTH if n is None else n
        return routine(asarray(a), length, -1 if axis is None else axis, _norm(name, norm))

    return named(transform, name, doc)


def _along_axes(name: str, doc: str) -> Function:
    routine: Function = getattr(make, name[:-1] + "n")
    usual = (-2, -1) if name.endswith("2") else None

    def transform(
        a: Any,
        s: Sequence[int] | None = None,
        axes: Sequence[int] | None = usual,
        norm: str | None = None,
    ) -> Array:
        x = asarray(a)
        chosen = tuple(range(-(x.ndim if s is None else len(s)), 0) if axes is None else axes)
        lengths = [] if s is None else list(s)
        if chosen and lengths[-1:] == [-1]:  # the size of the axis, of half a spectrum too
            lengths[-1] = x.shape[chosen[-1]]
        return routine(x, tuple(lengths), chosen, _norm(name, norm))

    return named(transform, name, doc)


def _frequencies(name: str, doc: str) -> Function:
    def frequencies(
        n: int,
        d: float = 1.0,
        chunks: Chunks = "auto",
        *,
        dtype: DTypeLike | None = None,
        device: str | None = None,
    ) -> Array:
        cut = normalize(chunks, (n if name == "fftfreq" else n // 2 + 1,), 8)
        check_device(device)
        return asarray(getattr(make, name)(n, d, cut), dtype)

    return named(frequencies, name, doc)


fft = _along_axis("fft", "The transform of `n` elements along one axis.")
ifft = _along_axis("ifft", "The inverse of fft().")
rfft = _along_axis("rfft", "The first half of the transform of real numbers, which has all of it.")
irfft = _along_axis("irfft", "The inverse of rfft(): `n` real numbers.")
hfft = _along_axis("hfft", "The real transform of `a` and its mirror image.")
ihfft = _along_axis("ihfft", "The inverse of hfft().")
fftn = _along_axes("fftn", "The transform along several axes, or all.")
ifftn = _along_axes("ifftn", "The inverse of fftn().")
rfftn = _along_axes("rfftn", "fftn() of real numbers; the last axis keeps its first half.")
irfftn = _along_axes("irfftn", "The inverse of rfftn(): real numbers.")
fft2 = _along_axes("fft2", "fftn() along the last two axes.")
ifft2 = _along_axes("ifft2", "The inverse of fft2().")
rfft2 = _along_axes("rfft2", "rfftn() along the last two axes.")
irfft2 = _along_axes("irfft2", "The inverse of rfft2().")
fftfreq = _frequencies("fftfreq", "The frequency of each element of fft() of samples `d` apart.")
rfftfreq = _frequencies("rfftfreq", "The frequency of each element of rfft().")


def fftshift(x: Any, axes: int | Sequence[int] | None = None) -> Array:
    """`x` with frequency 0 in the middle of some axes, or all."""
    return make.fftshift(asarray(x), axes)


def ifftshift(x: Any, axes: int | Sequence[int] | None = None) -> Array:
    """The inverse of fftshift()."""
    return make.ifftshift(asarray(x), axes)


def fft_wrap(
    fft_func: Callable[..., Any], kind: str | None = None, dtype: Any = None, **unknown: Any
) -> Function:
    """Another library's transform as a function on chunks, in which its axes are made whole. `kind`
    is the name here of what it does, if it has another."""
    warn_unknown("fft_wrap", unknown, ("allow_fftpack",))
    name = kind or fft_func.__name__
    if re.fullmatch("i?(hfft|r?fft[2n]?)", name) is None:
        raise ValueError(f"fft_wrap: {name!r} is no kind of transform, such as 'rfft' or 'ifftn'")
    own = globals()[name]

    def transform(*args: Any, **options: Any) -> Array:
        given = inspect.signature(own).bind(*args, **options)
        given.apply_defaults()
        a, lengths, named, norm = given.args
        x, shape = asarray(a), own(*given.args).shape
        count = 1 if name.endswith("t") else x.ndim if lengths is None else len(lengths)
        axes = axes_in(range(-count, 0) if named is None else named, x.ndim, name)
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

    return named(transform, name, own.__doc__)


def __getattr__(name: str) -> Any:
    raise attribute_error("tessera.array.fft", name, globals())
