# SPDX-License-Identifier: Apache-2.0
"""Functions that are made of others."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Any

from tessera.array._convert import asarray
from tessera.array._elementwise import FUNCTIONS, placed
from tessera.array._large import limited
from tessera.array._shape import moveaxis

if TYPE_CHECKING:
    from numpy.typing import DTypeLike

    from tessera.array._array import Array

__all__ = [
    "apply_over_axes",
    "array",
    "clip",
    "iscomplexobj",
    "ndim",
    "shape",
    "size",
    "unstack",
]


def clip(x: Any, /, min: Any = None, max: Any = None, out: Any = None, **names: Any) -> Array:
    """`x`, but no less than `min` and no more than `max`; None is no limit."""
    low = names.pop("a_min", min)
    high = names.pop("a_max", max)
    if names:
        raise TypeError(f"clip: there is no argument {next(iter(names))!r}")
    x, low, high = limited(asarray(x), low, high)
    if low is None:
        made = x[...] if high is None else FUNCTIONS["minimum"](x, high)
    else:
        made = FUNCTIONS["maximum"](x, low) if high is None else FUNCTIONS["clip"](x, low, high)
    return placed("clip", made, out)


def unstack(x: Any, /, *, axis: int = 0) -> tuple[Array, ...]:
    """The parts of `x` along an axis, without it."""
    return tuple(moveaxis(x, axis, 0))


def array(
    x: Any,
    dtype: DTypeLike | None = None,
    ndmin: int | None = 0,
    *,
    copy: bool | None = None,
    like: Any = None,
) -> Array:
    """`x` as an array of at least `ndmin` axes."""
    found = asarray(x, dtype, copy=copy)
    return found[(None,) * (ndmin - found.ndim)] if ndmin and found.ndim < ndmin else found


def ndim(a: Any) -> int:
    """The number of axes."""
    return asarray(a).ndim


def shape(a: Any) -> tuple[int, ...]:
    """The sizes of the axes."""
    return asarray(a).shape


def size(a: Any, axis: int | None = None) -> int:
    """The number of elements, or of those along one axis."""
    return asarray(a).size if axis is None else asarray(a).shape[axis]


def iscomplexobj(x: Any) -> bool:
    """Whether the dtype is one of complex numbers."""
    return bool(asarray(x).dtype.kind == "c")


def apply_over_axes(
    func: Callable[[Array, int], Array], a: Any, axes: int | Sequence[int]
) -> Array:
    """`func` of `a` and each of the axes in turn, which stay as axes of size 1."""
    x = asarray(a)
    for axis in (axes,) if isinstance(axes, int) else axes:
        made = asarray(func(x, axis))
        if made.ndim == x.ndim - 1:
            place = axis % x.ndim
            made = made[(*(slice(None),) * place, None)]
        if made.ndim != x.ndim:
            raise ValueError(f"apply_over_axes: {made.shape} of {x.shape} lost more than one axis")
        x = made
    return x
