# SPDX-License-Identifier: Apache-2.0
"""Casts of datetime64 and timedelta64, as integer arithmetic whose overflow the engine detects."""

from fractions import Fraction
from typing import Any

import numpy as np

from tessera.array._base.calls import make
from tessera.array._base.dtypes import kind_of
from tessera.array._base.encoded import encoded, stored
from tessera.array._ops.convert import asarray
from tessera.array._ops.elementwise.table import FUNCTIONS, where

NAT = -(2**63)

# The Gregorian calendar repeats every 400 years. Its cycles are counted from 1 March of the year 0,
# so that a leap day is the last day of a year.
CYCLE_DAYS = 146097
EPOCH_DAYS = 719468  # from there to 1970
EPOCH_MONTHS = 1970 * 12 - 2

SECONDS = {
    "Y": Fraction(CYCLE_DAYS * 86400, 400),
    "M": Fraction(CYCLE_DAYS * 86400, 4800),
    "W": Fraction(7 * 86400),
    "D": Fraction(86400),
    "h": Fraction(3600),
    "m": Fraction(60),
    **{
        unit: Fraction(1, 1000**i)
        for i, unit in enumerate(("s", "ms", "us", "ns", "ps", "fs", "as"))
    },
}


def estimates(counts: Any) -> Any:
    """Return counts as the floats that `time_check` takes, in which NaT is NaN."""
    return where(counts == NAT, np.nan, counts.astype("float64"))


def _days_of_months(months: Any) -> Any:
    total = months + EPOCH_MONTHS  # which wraps around only if the result does
    year = total % 4800 // 12
    in_year = (total % 12 * 153 + 2) // 5  # five months from March on have 153 days
    days = total // 4800 * CYCLE_DAYS + year * 365 + year // 4 - year // 100 + in_year - EPOCH_DAYS
    return make.time_check(days, estimates(months) * (CYCLE_DAYS / 4800))


def _months_of_days(days: Any) -> Any:
    # The last days are moved back by some cycles, so that the sum cannot overflow.
    moved = (days > 2**62).astype("int64") * 5
    total = days + (EPOCH_DAYS - moved * CYCLE_DAYS)
    cycles = total // CYCLE_DAYS
    # Within a cycle floats are exact enough, and they divide much faster than integers.
    day, floor = (total - cycles * CYCLE_DAYS).astype("float64"), FUNCTIONS["floor"]
    century = floor((4 * day + 3) / CYCLE_DAYS)
    day = day - century * 36524
    year = floor((4 * day + 3) / 1461)
    month = floor(((day - floor(year * 365.25)) * 5 + 2) / 153)
    in_cycle = (century * 1200 + year * 12 + month - EPOCH_MONTHS).astype("int64")
    return where(days == NAT, NAT, (cycles + moved) * 4800 + in_cycle)


def _scaled(counts: Any, old: Fraction, new: Fraction) -> Any:
    """Counts of `old` seconds as counts of `new` seconds, rounded down."""
    factor = old / new
    if max(factor.numerator, factor.denominator) >= -NAT:
        raise OverflowError("astype: the factor between these units of time does not fit int64")
    if factor.numerator > 1:
        counts = make.time_multiply(counts, asarray(factor.numerator))
    if factor.denominator > 1:
        counts = where(counts == NAT, NAT, counts // factor.denominator)
    return counts


def _in_unit(counts: Any, old: np.dtype[Any], new: np.dtype[Any]) -> Any:
    (source, source_step), (target, target_step) = np.datetime_data(old), np.datetime_data(new)
    if source == "generic":
        return counts
    have, want = SECONDS[source] * source_step, SECONDS[target] * target_step
    if old.kind == "m" or (source in ("Y", "M")) == (target in ("Y", "M")):
        return _scaled(counts, have, want)
    if source in ("Y", "M"):
        return _scaled(_days_of_months(_scaled(counts, have, SECONDS["M"])), SECONDS["D"], want)
    return _scaled(_months_of_days(_scaled(counts, have, SECONDS["D"])), SECONDS["M"], want)


def counts_of_floats(x: Any) -> Any:
    """Truncate floats to int64. What is not finite or does not fit becomes NaT."""
    return where(FUNCTIONS["abs"](x.astype("float64")) < 2.0**63, x.astype("int64"), NAT)


def cast_time(x: Any, dtype: np.dtype[Any]) -> Any:
    """Convert between times, or between times and numbers."""
    if dtype.kind not in "mM":
        return stored(x).astype(dtype)
    is_generic = np.datetime_data(dtype)[0] == "generic"
    if x.dtype.kind == dtype.kind:
        if is_generic or x.dtype == dtype:
            return x.copy()
        return encoded(_in_unit(stored(x), x.dtype, dtype), dtype)
    if is_generic and x.dtype.kind in "mM":
        return encoded(stored(x), x.dtype.str.replace(x.dtype.kind, dtype.kind, 1))
    raw = stored(x)
    return encoded(counts_of_floats(raw) if kind_of(raw.dtype) == "f" else raw.astype("i8"), dtype)
