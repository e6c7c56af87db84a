# SPDX-License-Identifier: Apache-2.0
"""Integers of Python's that int64, or the dtype of the array, does not hold, as operands."""

from collections.abc import Sequence
from typing import Any

import numpy as np

from tessera import _core
from tessera.array._base.dtypes import dtype_of, kind_of
from tessera.array._ops.convert import asarray, operands

__all__ = ["fitted", "limited", "with_integers_fitted"]

INT64 = range(-(2**63), 2**63)
UINT64 = range(2**64)
COMPARISONS = {"equal", "not_equal", "less", "less_equal", "greater", "greater_equal"}
# These compute in floating point, whatever their operands are.
OF_FLOATS = {
    "atan2",
    "copysign",
    "divide",
    "float_power",
    "heaviside",
    "hypot",
    "isclose",
    "logaddexp",
    "logaddexp2",
    "nextafter",
}
# These choose among their operands. NumPy casts an integer to the dtype of the result, and so wraps
# it around.
CHOOSING = ("choose", "select", "where")


def _fit(name: str, number: int, dtypes: list[np.dtype[Any]]) -> Any:
    """What stands for `number` beside arrays of these dtypes in the operation `name`."""
    kinds = {kind_of(dtype) for dtype in dtypes}
    if name in CHOOSING and kinds and kinds <= set("biu") and INT64.start <= number < UINT64.stop:
        dtype = np.result_type(*dtypes)
        if dtype.kind in "iu" and np.iinfo(dtype).min <= number <= np.iinfo(dtype).max:
            return number if number in INT64 else asarray(np.uint64(number))
        if dtype.kind in "iu" or number not in INT64:
            return asarray(np.array(number).astype(np.int64 if dtype.kind == "b" else dtype))
    if number in INT64:
        return number
    if kinds & set("fc") or (name in OF_FLOATS and kinds <= set("biu")):
        return float(number)
    compares = name in COMPARISONS and kinds <= set("iu")
    if number in UINT64 and (compares or all(dtype == np.uint64 for dtype in dtypes)):
        return asarray(np.uint64(number))
    if compares:  # It is beyond all integers that an array can have.
        return float("inf") if number > 0 else float("-inf")
    if kinds & set("OSUT") or ("M" in kinds and name not in ("add", "subtract")):
        return number  # which is no integer operand there
    raise OverflowError(f"{name}: the integer {number} does not fit int64")


def with_integers_fitted(name: str, values: Sequence[Any]) -> list[Any]:
    """Replace the integers among arrays and weak numbers that meet in the operation `name`."""
    if int not in map(type, values):
        return list(values)
    dtypes = [dtype_of(x.dtype_name) for x in values if isinstance(x, _core.Array)]
    return [_fit(name, x, dtypes) if type(x) is int else x for x in values]


def limited(x: Any, low: Any, high: Any) -> list[Any]:
    """The operands of clip: limits beyond all that integers of `x` can be are none, as in NumPy."""
    if not isinstance(x, _core.Array) or dtype_of(x.dtype_name).kind not in "iu":
        return [x, low, high]
    limits = np.iinfo(x.dtype_name)
    if type(low) is int:
        low = max(low, int(limits.min))
    if type(high) is int:
        high = min(high, int(limits.max))
    return [x, low, high]


def fitted(name: str, *values: Any) -> list[Any]:
    """The operands of the operation `name`, as the extension takes them."""
    if len(values) < 3 and isinstance(values[0], _core.Array):
        last = values[-1]
        if last in INT64 if type(last) is int else type(last) in (float, type(values[0])):
            return [*values]  # what is usual needs nothing
    found = operands(*values)
    if name == "clip":
        found = limited(*found)
    first = int(name == "where")  # its condition does not meet the values
    return [*found[:first], *with_integers_fitted(name, found[first:])]
