# SPDX-License-Identifier: Apache-2.0
"""Routines that only move elements, and so serve every encoded dtype."""

from collections.abc import Callable
from functools import partial
from typing import Any

from tessera import _core
from tessera.array._base.calls import make
from tessera.array._base.catalog import CATALOG, traits_of
from tessera.array._base.encoded import encoded, storage_of, stored
from tessera.array._encodings.times import common_dtype
from tessera.array._ops.convert import asarray
from tessera.array._ops.manipulation.shape import axis_of, broadcast_to

PAD_CONSTANT, PAD_COPIES = 0, range(2, 6)  # modes of tessera/pad.h


def _argument(name: str, letter: str, value: Any, dtype: Any, ndim: int) -> Any:
    inner = storage_of(dtype)[1]
    if letter in "xv":
        return stored(asarray(value, dtype))
    if letter == "X":
        return [stored(asarray(x, dtype)) for x in value]
    if letter == "-" or not inner:
        return value
    if letter == "a":
        return axis_of(value, ndim, name)
    if letter == "o":
        return (*(axis_of(axis, ndim, name) for axis in value), ndim)
    last = {"s": inner[0], "n": 1, "c": -1, "k": slice(None)}
    return value[..., None] if letter == "i" else (*value, last[letter])


def _moved(name: str, *args: Any) -> Any:
    traits = traits_of(name)
    letters = traits.parameters
    arrays = args[0] if letters[0] == "X" else args[:1]
    dtype = common_dtype(*arrays) if letters[0] == "X" else args[0].dtype
    pairs = list(zip(letters, args, strict=True))
    others = [value for letter, value in pairs if letter not in "xXv"]
    if any(getattr(value, "_encoded", None) is not None for value in others):
        return NotImplemented
    made = getattr(_core.routines, name)(
        *(_argument(name, letter, value, dtype, arrays[0].ndim) for letter, value in pairs)
    )
    if isinstance(made, tuple):
        return tuple(encoded(part, dtype) for part in made)
    return encoded(made.mT if traits.appends_axis and storage_of(dtype)[1] else made, dtype)


def _pad_values(x: Any, axis: int, before: int, after: int, mode: int, *ends: Any) -> Any:
    if mode != PAD_CONSTANT:
        return NotImplemented
    if min(before, after) < 0:
        raise ValueError(f"pad: the widths {before} and {after} must not be negative")

    def side(end: Any, size: int) -> list[Any]:
        chunks = (*x.chunks[:axis], (size,), *x.chunks[axis + 1 :])
        margin = broadcast_to(asarray(end, x.dtype), tuple(map(sum, chunks)), chunks)
        return [margin] if size > 0 else []

    return make.concatenate([*side(ends[0], before), x, *side(ends[1], after)], axis)


def _pad(x: Any, axis: int, before: int, after: int, mode: int) -> Any:
    if mode in PAD_COPIES:
        return encoded(make.pad(stored(x), axis, before, after, mode), x.dtype)
    zero = asarray(0, x.dtype)
    return _pad_values(x, axis, before, after, mode, zero, zero)


def where(condition: Any, x: Any, y: Any) -> Any:
    """Choose between elements of which at least one side is encoded."""
    dtype = common_dtype(x, y)
    holds = asarray(condition, bool)
    holds = holds[..., None] if storage_of(dtype)[1] else holds
    sides = (stored(asarray(side, dtype)) for side in (x, y))
    return encoded(_core.map(_core.ELEMENTWISE["where"][0], holds, *sides), dtype)


def _require(x: Any, condition: Any, message: str) -> Any:
    holds = asarray(condition, bool)
    holds = holds[..., None] if storage_of(x.dtype)[1] else holds
    return encoded(make.require(stored(x), holds, message), x.dtype)


def _select(conditions: Any, choices: Any, default: Any) -> Any:
    for condition, choice in zip(conditions[::-1], choices[::-1], strict=True):
        default = where(condition, choice, default)
    return default


def _atleast_3d(x: Any) -> Any:
    keys = {0: (None, None, None), 1: (None, ..., None), 2: (..., None)}
    return x[keys.get(x.ndim, ...)]


ROUTINES: dict[str, Callable[..., Any]] = {
    **{name: partial(_moved, name) for name, traits in CATALOG.items() if traits.parameters},
    "atleast_3d": _atleast_3d,
    "pad": _pad,
    "pad_values": _pad_values,
    "ravel": lambda x: make.reshape(x, (-1,)),
    "require": _require,
    "select": _select,
}
