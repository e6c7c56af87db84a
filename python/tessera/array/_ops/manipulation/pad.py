# SPDX-License-Identifier: Apache-2.0
"""Elements added at the ends of axes."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Any

import numpy as np

from tessera import _core
from tessera.array._base.calls import make
from tessera.array._base.dtypes import constant
from tessera.array._ops.convert import asarray
from tessera.array._ops.creation.filled import full
from tessera.array._ops.manipulation.shape import INDEX_MAX, axis_of, broadcast_to

if TYPE_CHECKING:
    from tessera.array._classes.array import Array

__all__ = ["pad"]

# The number of each mode in tessera/pad.h, and the option that it takes.
MODES = {
    "constant": (0, "constant_values"),
    "empty": (0, None),
    "linear_ramp": (1, "end_values"),
    "edge": (2, None),
    "wrap": (3, None),
    "reflect": (4, "reflect_type"),
    "symmetric": (5, "reflect_type"),
    "minimum": (8, "stat_length"),
    "maximum": (9, "stat_length"),
    "mean": (10, "stat_length"),
    "median": (11, "stat_length"),
}
REFLECTIONS = {"even": 0, "odd": 2}


def _pairs(given: Any, ndim: int) -> Any:
    """What is given for all ends, for both, or for each, as a row for each axis."""
    if isinstance(given, _core.Array):
        return broadcast_to(given, (ndim, 2))
    return np.broadcast_to(given, (ndim, 2))


def _widths(given: Any, ndim: int) -> list[list[int]]:
    if isinstance(given, Mapping):
        named = {axis_of(axis, ndim, "pad"): width for axis, width in given.items()}
        given = [np.broadcast_to(named.get(axis, 0), 2) for axis in range(ndim)]
    if ndim > 0 and np.asarray(given).dtype.kind not in "iu":
        raise TypeError(f"pad: pad_width must be of an integral type, not {given!r}")
    return [[int(before), int(after)] for before, after in _pairs(given, ndim)] if ndim else []


def _fill(
    line: Any, function: Callable[..., Any], width: list[int], axis: int, options: Any
) -> Any:
    filled = line.copy()
    function(filled, tuple(width), axis, options)
    return filled


def _end_value(value: Any) -> Array:
    """A number becomes a constant of the expression, so that no task has to store a margin of it."""
    is_number = isinstance(value, np.generic) and value.dtype.kind in "biuf"
    return full((), value) if is_number else asarray(value)


def pad(
    array: Any, pad_width: Any, mode: str | Callable[..., Any] = "constant", **kwargs: Any
) -> Array:
    """Add elements at the ends of the axes of an array.

    Parameters
    ----------
    array : array_like
        Input array.
    pad_width : int, sequence or dict
        How many elements to add: one number for all ends, a pair `(before, after)` for all axes, a
        pair for each axis, or a dict that maps axes to numbers or pairs.
    mode : str or callable, default "constant"
        Where the new elements come from:

        - "constant": the value `constant_values`, by default 0. "empty" gives zeros too.
        - "edge": the nearest element.
        - "wrap": the other end of the axis.
        - "reflect" or "symmetric": a mirror image, without or with the edge element.
        - "linear_ramp": a line from the edge element to `end_values`, by default 0.
        - "minimum", "maximum", "mean" or "median": that statistic of the nearest `stat_length`
          elements, by default of the whole axis.
        - A function, which is called as `mode(line, (before, after), axis, kwargs)` and fills the
          ends of a zero-padded line in place. It needs each axis in one chunk.
    **kwargs
        The option of the mode: `constant_values`, `end_values` or `stat_length`, each for all ends
        or for each one, or `reflect_type`, which is "even" or "odd".

    Returns
    -------
    Array
        The padded array. The new elements have chunks of their own.

    Notes
    -----
    Dask does not support the mode "median", and ignores `reflect_type="odd"`.

    Examples
    --------
    >>> import tessera.array as da
    >>> x = da.arange(1, 4)
    >>> da.pad(x, (1, 2)).compute()
    array([0, 1, 2, 3, 0, 0])
    >>> da.pad(x, 2, mode="reflect").compute()
    array([3, 2, 1, 2, 3, 2, 1])
    """
    x = asarray(array)[...]
    widths = _widths(pad_width, x.ndim)
    if callable(mode):
        x = pad(x, widths)
        for axis, width in enumerate(widths):
            filled: Any = np.apply_along_axis(  # type: ignore[call-arg]
                _fill, axis, x, mode, width, axis, kwargs, dtype=x.dtype, shape=(x.shape[axis],)
            )
            x = filled.rechunk(x.chunks)
        return x
    if mode not in MODES:
        raise ValueError(f"pad: mode {mode!r} is not supported; the modes are {', '.join(MODES)}")
    number, option = MODES[mode]
    if option == "constant_values" and kwargs.get(option, 0) is None:
        kwargs[option] = [None]  # a value, and not the default
    given = kwargs.pop(option, None) if option else None
    if kwargs:
        raise ValueError(f"pad: unsupported keyword arguments for mode {mode!r}: {set(kwargs)}")
    if option == "reflect_type" and given is not None:
        if given not in REFLECTIONS:
            raise ValueError(f"pad: reflect_type must be 'even' or 'odd', not {given!r}")
        number, given = number + REFLECTIONS[given], None
    for axis, width in enumerate(widths):
        if given is None:
            x = make.pad(x, axis, *width, number)
        elif option == "stat_length":
            lengths = (INDEX_MAX if n is None else round(n) for n in _pairs(given, x.ndim)[axis])
            x = make.pad_statistic(x, axis, *width, number, *lengths)
        else:
            ends = _pairs(given, x.ndim)[axis]
            if not isinstance(ends, _core.Array):
                checked = constant(ends, x.dtype)
                ends = checked if option == "constant_values" else ends
            x = make.pad_values(x, axis, *width, number, *map(_end_value, ends))
    return x
