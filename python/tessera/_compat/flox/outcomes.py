# SPDX-License-Identifier: Apache-2.0
"""Asks flox for the dtype of a reduction, and for the value of a group with too few members.

flox reduces a sample in memory, in which the first of two groups is empty.
A call that flox refuses for the sample is declined. Functions import flox themselves, because
workers without it import this module.
"""

import warnings
from collections.abc import Callable
from typing import Any, NamedTuple

import numpy as np
import pandas as pd  # type: ignore[import-untyped]

from tessera._runtime.fast_paths import declining, require

OPTIONS = {"var": {"ddof"}, "std": {"ddof"}, "quantile": {"q"}}
# With the method "map-reduce", flox leaves the neutral element in an empty group, as the engine does.
NEUTRAL = ("sum", "prod", "any", "all", "count", "argmin", "argmax")


class Request(NamedTuple):
    """The arguments of `flox.groupby_reduce` that decide the values of the result."""

    dtype: Any
    fill_value: Any
    min_count: int
    finalize_kwargs: dict[str, Any]


class Grouping(NamedTuple):
    """Facts about the labels, which take time to find and are rarely needed."""

    is_complete: Callable[[], bool]  # no group needs a fill
    is_map_reduce: Callable[[], bool]  # flox would choose that method on Dask

    def is_filled(self) -> bool:
        """Whether there are empty groups, which flox on Dask would add only to the final result."""
        return not self.is_complete() and not self.is_map_reduce()


class Outcome(NamedTuple):
    """What flox makes of the statistics of groups."""

    dtype: np.dtype[Any]
    fill: Any  # an array without axes, or None if the groups keep their statistics
    skips: bool  # whether missing values do not count as members


def _asks_for_missing(fill_value: Any) -> bool:
    """Whether this is flox's placeholder for the missing value of any dtype."""
    from flox.xrdtypes import NA

    return fill_value is NA


def fills_with_missing(given: Request) -> bool:
    """Whether the fill value is absent, or stands for NaN or NaT."""
    return _asks_for_missing(given.fill_value) or bool(pd.isna(given.fill_value))


def _of_sample(func: str, dtype: np.dtype[Any], given: Request) -> Any:
    """Return flox's result for an empty group."""
    import flox

    more = given.finalize_kwargs | ({"q": 0.5} if "q" in given.finalize_kwargs else {})
    with declining("flox", Exception), warnings.catch_warnings(action="ignore"):
        return flox.groupby_reduce(
            np.ones(1, dtype),
            np.ones(1, int),
            func=func,
            expected_groups=pd.RangeIndex(2),
            dtype=given.dtype,
            fill_value=given.fill_value,
            min_count=0 if given.fill_value is None else min(given.min_count, 1),
            engine="numpy",  # which compiles nothing
            finalize_kwargs=more,
        )[0][0, ...]


def _of_times(name: str, dtype: np.dtype[Any], given: Request) -> Outcome:
    """flox would round times, because it reduces them as floats wherever it may have to fill."""
    if given.fill_value is None and given.min_count == 0:
        return Outcome(dtype, None if name == "sum" else np.array("NaT", dtype), False)
    return Outcome(dtype, np.array("NaT", dtype), given.min_count > 0)


def _promoted(dtype: np.dtype[Any], skips: bool) -> Outcome:
    """Booleans become floats, because flox would turn their missing value into True."""
    from flox.xrdtypes import maybe_promote

    wide, fill = maybe_promote(np.dtype("i1") if dtype.kind == "b" else dtype)  # type: ignore[no-untyped-call]
    return Outcome(wide, np.array(fill, wide), skips)


def _without_min_count(
    func: str, dtype: np.dtype[Any], given: Request, grouping: Grouping
) -> Outcome:
    """Without `min_count`, flox applies `fill_value` only if its method skips empty groups."""
    name, found = func.removeprefix("nan"), _of_sample(func, dtype, given)
    if given.fill_value is not None:
        filled = _of_sample(func, dtype, given._replace(min_count=1))
        if np.array_equal(found, filled, found.dtype.kind in "fc") or grouping.is_filled():
            return Outcome(filled.dtype, filled, False)
    is_integer = found.dtype.kind in "iu"  # of which flox has no missing value
    if name in NEUTRAL and (is_integer or not grouping.is_filled()):
        return Outcome(found.dtype, None, False)
    if name == "min" and is_integer:
        found = np.array(np.iinfo(found.dtype).max, found.dtype)
    return Outcome(found.dtype, found, False)


def outcome_of(func: str, dtype: np.dtype[Any], given: Request, grouping: Grouping) -> Outcome:
    """Return the outcome of `func` on an array of `dtype`."""
    name, fill = func.removeprefix("nan"), given.fill_value
    unknown = sorted(given.finalize_kwargs.keys() - OPTIONS.get(name, set()))
    require(not unknown, f"{func} has the options {unknown}")
    if dtype.kind in "mM":
        if name not in NEUTRAL or name == "sum":
            return _of_times(name, dtype, given)
        dtype = np.dtype(np.int64)
    skips = given.min_count > 0 or func in ("nanmin", "nanmax")
    if fill is None and skips and func in ("nansum", "nanprod"):
        fill = np.nan
    if name in ("argmin", "argmax"):  # which flox fills with 0, and refuses to fill with floats
        func, fill = "count", -1 if fill is None and skips else fill
    is_missing = _asks_for_missing(fill)
    if not (skips or is_missing or name in ("argmin", "argmax")):
        return _without_min_count(func, dtype, given, grouping)
    found = _of_sample(
        func, dtype, given._replace(fill_value=None if is_missing else fill, min_count=1)
    )
    if is_missing or (fill is None and name in ("sum", "prod")):
        is_kept = found.dtype.kind not in "fc" and grouping.is_complete()
        return Outcome(found.dtype, None, skips) if is_kept else _promoted(found.dtype, skips)
    return Outcome(
        found.dtype, None if fill is None and name in ("argmin", "argmax") else found, skips
    )
