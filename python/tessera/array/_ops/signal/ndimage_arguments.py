# SPDX-License-Identifier: Apache-2.0
"""Convert the arguments of `scipy.ndimage` to those of the library's filters."""

from __future__ import annotations

import operator
import warnings
from typing import TYPE_CHECKING, Any

import numpy as np

from tessera import _core
from tessera.array._base.calls import number_of, routine
from tessera.array._base.chunks import axes_in
from tessera.array._base.dtypes import dtype_of
from tessera.array._ops.convert import asarray
from tessera.array._ops.manipulation import pad

if TYPE_CHECKING:
    from numpy.typing import NDArray

    from tessera.array._classes.array import Array

# What pad() calls each mode.
MODES = {
    "reflect": "symmetric",
    "constant": "constant",
    "nearest": "edge",
    "mirror": "reflect",
    "wrap": "wrap",
    "grid-mirror": "symmetric",
    "grid-constant": "constant",
    "grid-wrap": "wrap",
}


def edges(x: Array, mode: Any, cval: Any) -> tuple[int, Array | None]:
    """The library's mode and value. The value has the dtype of `x` if that holds it exactly."""
    number_of("filter: mode", mode, tuple(MODES))
    number = pad.MODES[MODES[mode]][0]
    if MODES[mode] != "constant":
        return number, None
    if isinstance(cval, _core.Array):
        return number, asarray(cval)
    value = np.asarray(cval, complex if np.iscomplexobj(cval) else float)
    with np.errstate(all="ignore"):
        narrow = value if value.dtype.kind == "c" else value.astype(x.dtype)
    return number, asarray(narrow if narrow == value or narrow != narrow else value)


def output_name(output: Any, default: np.dtype[Any] | None = None) -> Any:
    """The name of the dtype that `output` asks for."""
    if isinstance(output, (np.ndarray, _core.Array)):
        raise TypeError("filter: output must be a dtype; a lazy filter cannot write into an array")
    chosen = default if output is None else dtype_of(output)
    return None if chosen is None else chosen.name


def chosen_axes(x: Array, axes: Any = None) -> tuple[int, ...]:
    return tuple(range(x.ndim)) if axes is None else axes_in(axes, x.ndim, "filter")


def for_each(axes: tuple[int, ...], name: str, given: Any) -> list[Any]:
    """One value for each axis."""
    values = [given] if isinstance(given, str) or not np.iterable(given) else list(given)
    if len(values) not in (1, len(axes)):
        raise ValueError(f"filter: {name} has {len(values)} values for {len(axes)} axes")
    return values * len(axes) if len(values) == 1 else values


def spread(
    x: Array, window: Any, axes: tuple[int, ...], origin: Any = 0
) -> tuple[Array, list[int]]:
    """A window and its origins on all axes of `x`. The window's axes are in increasing order."""
    found = asarray(window)
    if found.ndim != len(axes):
        raise ValueError(
            f"filter: the window must have as many axes as are filtered, {len(axes)}, but it has "
            f"{found.ndim}"
        )
    origins = for_each(axes, "origin", origin)
    if len(axes) < x.ndim:
        origins = [origins[axes.index(a)] if a in axes else 0 for a in range(x.ndim)]
    return found[tuple(slice(None) if a in axes else None for a in range(x.ndim))], origins


def footprint_of(axes: tuple[int, ...], size: Any, footprint: Any) -> NDArray[np.bool_]:
    if footprint is None:
        if size is None:
            raise ValueError("filter: either size or footprint is required")
        return np.broadcast_to(True, [operator.index(n) for n in for_each(axes, "size", size)])
    if size is not None:
        warnings.warn("filter: size is ignored if footprint is given", stacklevel=4)
    return np.asarray(footprint, bool)


def gaussian_weights(
    sigma: float, order: int = 0, truncate: float = 4.0, radius: int | None = None
) -> NDArray[np.float64]:
    """The weights with which SciPy correlates, bit for bit.

    NumPy computes them, because an integer result can depend on the last bit of its exponential.
    """
    radius = int(truncate * float(sigma) + 0.5) if radius is None else operator.index(radius)
    if radius < 0 or order < 0:
        raise ValueError("gaussian_filter: the order and the radius must not be negative")
    variance = sigma * sigma
    places = np.arange(-radius, radius + 1)
    bell = np.exp(-0.5 / variance * places**2)
    # A derivative is the bell times a polynomial p. That of the next one is p' - p x / variance.
    powers = np.arange(order + 1)
    step = np.diag(powers[1:], 1) + np.diag(np.ones(order) / -variance, -1)
    polynomial = np.eye(order + 1)[0]
    for _ in range(order):
        polynomial = step.dot(polynomial)
    weights: NDArray[np.float64] = (places[:, None] ** powers).dot(polynomial) * (bell / bell.sum())
    return weights[::-1].copy()


def by_axis(
    name: str, x: Array, size: Any, output: Any, mode: Any, cval: Any, origin: Any, axes: Any
) -> Array:
    """Apply a separable filter of the library along each axis."""
    axes, dtype = chosen_axes(x, axes), output_name(output, x.dtype)
    given = {"size": size, "origin": origin, "mode": mode}
    columns = [for_each(axes, *item) for item in given.items()]
    for axis, length, shift, one in zip(axes, *columns, strict=True):
        if length > 1:
            x = routine(name)(x, axis, int(length), shift, *edges(x, one, cval), dtype)
    return x.astype(dtype)
