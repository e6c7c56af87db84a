# SPDX-License-Identifier: Apache-2.0
"""Times, strings and records, which the engine holds as integers.

The handle of such an array has the dtype, and its expression has the same bytes as NumPy's array.
A time is an int64. A string or a record lies along an extra last axis, which the handle hides and
which is never split into chunks. `array/_encodings/dispatch.py` has the operations.
"""

from __future__ import annotations

import datetime
import functools
from typing import TYPE_CHECKING, Any

import numpy as np

from tessera import _core
from tessera._graph.collections import Backing
from tessera._runtime.errors import DeclinedTypeError
from tessera.array._base.adapt import refusal
from tessera.array._base.calls import make
from tessera.array._base.dtypes import dtype_name, dtype_of, has_native_order, is_encoded

if TYPE_CHECKING:
    from tessera.array._classes.array import Array

TIME_SCALARS = (datetime.date, datetime.timedelta)  # those of pandas are subclasses


def storage_of(dtype: Any) -> tuple[np.dtype[Any], tuple[int, ...]]:
    """Return the dtype in which the engine holds `dtype`, and the shape of one element."""
    kind = dtype_of(dtype)
    if not can_be_stored(kind):
        raise refusal(f"an array of {kind}")
    if not is_encoded(kind):
        return kind, ()
    if not has_native_order(kind):
        raise DeclinedTypeError(f"{kind} does not have this machine's byte order")
    if kind.kind in "mM":
        return np.dtype("int64"), ()
    if kind.itemsize == 0:
        raise DeclinedTypeError(f"the dtype {kind} needs a width, as in '{kind.kind}20'")
    unit = np.dtype("uint32" if kind.kind == "U" else "uint8")
    return unit, (kind.itemsize // unit.itemsize,)


def can_be_stored(dtype: Any) -> bool:
    """Whether the engine can hold `dtype`: its elements have to be of a fixed size."""
    kind = dtype_of(dtype)
    return not kind.hasobject and kind.kind != "T"


def has_fixed_size(dtype: Any) -> bool:
    """The same, but strings without a width, such as those of `str`, have no fixed size either."""
    kind = dtype_of(dtype)
    return can_be_stored(kind) and (kind.itemsize > 0 or kind.kind not in "SU")


def stored(x: Any) -> Any:
    """Return the array of numbers behind an encoded array. Anything else is returned as it is."""
    if not isinstance(x, _core.Array) or x._encoded is None:
        return x
    if x._is_pending:
        _core.routines.settle(x)
    return _core.annotated(x)


def encoded(raw: Array, dtype: Any) -> Array:
    """Return the array of `dtype` that `raw` stores. It is the inverse of `stored`."""
    kind = dtype_of(dtype)
    if not is_encoded(kind):
        return raw
    unit, inner = storage_of(kind)
    if raw.dtype != unit or (inner and raw._is_counted and raw.shape[-1:] != inner):
        raise TypeError(f"an array of {raw.dtype} and shape {raw.shape} does not store {kind}")
    if inner and raw._is_counted and raw.numblocks[-1] > 1:
        raw = raw.rechunk({-1: -1})
    made: Array = _core.annotated(raw, kind, bool(inner))
    return made


def with_origin(x: Any, origin: Any, is_pending: bool = False) -> Any:
    """Return a new handle of `x` that has `origin`, which may be None."""
    hides_axis = x._encoded is not None and bool(storage_of(x._encoded)[1])
    return _core.annotated(x, x._encoded, hides_axis, origin, is_pending)


def as_stored(values: Any) -> Any:
    """Return a view of a NumPy array as the engine holds it."""
    unit, inner = storage_of(values.dtype)
    return (values[..., None] if inner else values).view(unit)


def from_stored(raw: Any, dtype: np.dtype[Any]) -> Any:
    """Return a view of a contiguous NumPy array as `dtype`. It is the inverse of `as_stored`."""
    return raw.view(dtype)[..., 0] if storage_of(dtype)[1] else raw.view(dtype)


def time_scalar(value: Any) -> Any:
    """Convert a time of Python or pandas to NumPy's. Anything else is returned as it is."""
    if not isinstance(value, TIME_SCALARS):
        return value
    if getattr(value, "tzinfo", None) is not None:
        raise DeclinedTypeError(
            f"datetime64 has no time zone; convert {value!r} to a naive time first"
        )
    if hasattr(value, "to_numpy"):  # of pandas, which has nanoseconds
        missing = np.datetime64("NaT", "Y")  # whose unit yields to any other
        return value.to_numpy() if value == value else missing
    return np.datetime64(value) if isinstance(value, datetime.date) else np.timedelta64(value)


@functools.cache
def numpy_saturates() -> bool:
    """Whether NumPy converts a float that is too large to the greatest integer, as on ARM."""
    with np.errstate(all="ignore"):
        return bool(np.array([1e30]).astype("int64")[0] > 0)


def _elementwise(name: str, *operands: Any) -> Any:
    return _core.map(_core.ELEMENTWISE[name][0], *operands)


def _wrapped(x: Any, dtype: np.dtype[Any]) -> Array:
    """Convert floats as NumPy does: to a signed integer of the processor, which is then wrapped."""
    if numpy_saturates():
        return make.cast(make.cast(x, "int32") if dtype.itemsize < 4 else x, dtype.name)
    wide = np.dtype("int32" if dtype.itemsize < 4 or dtype == "int32" else "int64")
    x, lowest = make.cast(x, "float32") if x.itemsize < 4 else x, int(np.iinfo(wide).min)
    fits = _elementwise("less", x, -float(lowest))
    made = make.cast(_elementwise("where", fits, make.cast(x, wide.name), lowest), dtype.name)
    if dtype == "uint64":
        unsigned = _elementwise(
            "where", _elementwise("less", x, 2.0**64), make.cast(x, "uint64"), 0
        )
        made = _elementwise("where", _elementwise("greater", x, 0), unsigned, made)
    return made


def cast(x: Any, dtype: Any) -> Array:
    """Convert the elements of `x` as NumPy's `astype` does."""
    kind = dtype_of(dtype)
    if x.dtype.kind == "c" and kind.kind in "iuf":
        np.zeros(1, x.dtype).astype(kind)  # for NumPy's warning
        x = x.real
    backing: Backing | None = x._backing if can_be_stored(kind) else x._as_tasks()
    if backing is not None:
        return backing.cast(kind)
    if x._encoded is None and x._origin is None and not is_encoded(kind):
        wraps = kind.kind in "iu" and x.dtype.kind == "f"
        return _wrapped(x, kind) if wraps else make.cast(x, dtype_name(kind))
    made: Array = x._converted(kind)
    return made
