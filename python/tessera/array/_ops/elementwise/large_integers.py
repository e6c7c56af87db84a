# SPDX-License-Identifier: Apache-2.0
"""Integers of Python's that int64, or the dtype of the array, does not hold, as operands."""

from __future__ import annotations

from typing import Any

import numpy as np

from tessera import _core
from tessera.array._base.dtypes import dtype_of, kind_of
from tessera.array._ops.convert import asarray, operands

__all__ = ["fitted", "limited"]

INT64 = range(-(2**63), 2**63)
UINT64 = range(2**64)
COMPARISONS = {"equal", "not_equal", "less", "less_equal", "greater", "greater_equal"}


def _fit(name: str, number: int, kinds: str, are_uint64: bool) -> Any:
    """What stands for `number` beside arrays of these kinds in the operation `name`."""
    if set(kinds) & set("fc"):
        return float(number)
    compares = name in COMPARISONS and "b" not in kinds
    if number in UINT64 and (are_uint64 or compares):
        return asarray(np.uint64(number))
    if compares:  # It is beyond all integers that an array can have.
        return float("inf") if number > 0 else float("-inf")
    return number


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
    """The operands of the operation `name`. A number that no dtype here holds is left as it is,
    for the extension to refuse."""
    if len(values) < 3 and isinstance(values[0], _core.Array):
        last = values[-1]
        if last in INT64 if type(last) is int else type(last) in (float, type(values[0])):
            return [*values]  # what is usual needs nothing
    found = operands(*values)
    if name == "clip":
        found = limited(*found)
    for i, x in enumerate(found):
        if type(x) is int and x not in INT64:
            met = found[1:] if name == "where" else found
            dtypes = [dtype_of(y.dtype_name) for y in met if isinstance(y, _core.Array)]
            kinds = "".join(kind_of(dtype) for dtype in dtypes)
            found[i] = _fit(name, x, kinds, all(dtype == np.uint64 for dtype in dtypes))
    return found
