# SPDX-License-Identifier: Apache-2.0
"""Means and interpolation of the int64 counts of times.

A float has too few digits for a count, and a sum or difference of counts may not fit int64:
nanoseconds span only 292 years. The result always fits, so these functions let intermediate values
wrap around, or hold them as uint64.
"""

from typing import Any

from tessera.array._encodings.time_units import NAT
from tessera.array._ops.elementwise.table import FUNCTIONS, where


def _rounded(floor: Any, rest: Any, dtype: Any) -> Any:
    """Dates are rounded down, and durations toward zero as in NumPy."""
    return floor if dtype.kind == "M" else floor + ((floor < 0) & (rest != 0))


def mean(total: Any, estimate: Any, count: Any, dtype: Any) -> Any:
    """Return the exact mean of counts, or NaT where there are none.

    `total` is their sum modulo 2**64, and `estimate` their mean as a float. The sum differs from
    `count` times the estimate by a small number, which the wrapped values therefore give exactly.
    """
    near = where(count > 0, estimate / 2, 0).astype("int64") * 2  # the float may be 2**63
    error, divisor = total - near * count, FUNCTIONS["maximum"](count, 1)
    return where(count > 0, _rounded(near + error // divisor, error % divisor, dtype), NAT)


def midpoint(low: Any, high: Any, dtype: Any) -> Any:
    """Return the mean of two counts. `high` is NaT if either is."""
    floor = (low >> 1) + (high >> 1) + (low & high & 1)
    return where(high == NAT, NAT, _rounded(floor, (low ^ high) & 1, dtype))


def interpolated(low: Any, high: Any, share: Any) -> Any:
    """Return the count at `share` of the way, by NumPy's formula. `high` is NaT if either is."""
    distance = (high - low).astype("uint64").astype("float64")
    step = (distance * FUNCTIONS["minimum"](share, 1 - share)).astype("uint64").astype("int64")
    return where(high == NAT, NAT, where(share < 0.5, low + step, high - step))


def ranks(count: Any, length: Any, shares: Any, skips: bool) -> tuple[Any, Any, Any]:
    """Return the ranks below and above each quantile, and how far it lies between them.

    `length` elements are sorted so that the `count` valid ones come before NaT.
    """
    indices = FUNCTIONS["maximum"](count - 1, 0) * shares
    if not skips:
        indices = where(count < length, length - 1, indices)
    below = FUNCTIONS["floor"](indices)
    return below.astype("int64"), FUNCTIONS["ceil"](indices).astype("int64"), indices - below
