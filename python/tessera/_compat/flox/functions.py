# SPDX-License-Identifier: Apache-2.0
"""flox's functions on arrays, computed by Tessera's group-by.

`method`, `engine` and `reindex` tell flox how to build a Dask graph. They do not change a result.
"""

import functools
import math
from typing import Any

import numpy as np
import pandas as pd  # type: ignore[import-untyped]

import tessera.array as da
from tessera._compat.flox.chunk_rules import grouped, is_map_reduce
from tessera._compat.flox.groups import (
    SCANS,
    count_members,
    is_missing_if_empty,
    reduce_groups,
    scan_groups,
)
from tessera._compat.flox.lines import reduce_lines
from tessera._compat.flox.outcomes import Grouping, Request, fills_with_missing, outcome_of
from tessera._runtime.fast_paths import declining
from tessera.array._base.chunk_types import foreign_meta
from tessera.array._base.chunks import axes_of
from tessera.array._base.encoded import has_fixed_size
from tessera.array._chunking.calls import by_rule
from tessera.array._grid.dask_arrays import has_dask
from tessera.array._ops.reduction.table import STATISTICS

NAMES = (*STATISTICS, "quantile")
SELECTING = ("min", "max", "first", "last")
AVERAGING = ("mean", "var", "std", "median")
OF_ANY_KIND = ("count", "first", "last")
OF_DATES = (*OF_ANY_KIND, "min", "max", "argmin", "argmax", "mean", "median", "quantile")
NAMES_OF_KINDS = {
    "S": OF_ANY_KIND,
    "U": OF_ANY_KIND,
    "c": (*OF_ANY_KIND, "sum", "prod", "mean", "var", "std", "argmin", "argmax"),
    "M": OF_DATES,
    "m": (*OF_DATES, "sum"),
}


def _index(expected: Any, is_binned: bool, sort: bool) -> Any:
    if is_binned and not isinstance(expected, pd.IntervalIndex):
        return pd.IntervalIndex.from_breaks(expected)
    index = expected if isinstance(expected, pd.Index) else pd.Index(np.asarray(expected))
    return index.sort_values() if sort else index


def _bin_numbers(bins: Any, labels: Any) -> Any:
    """Search ascending bins of numbers. pandas takes far longer, with a tree of intervals."""
    found = np.searchsorted(bins.right.to_numpy(), labels, "left" if bins.closed_right else "right")
    starts = bins.left.to_numpy().take(found, mode="clip")
    is_inside = labels >= starts if bins.closed_left else labels > starts
    return np.where(is_inside & (found < len(bins)), found, -1)


def _look_up(index: Any, labels: Any) -> Any:
    if (
        isinstance(index, pd.IntervalIndex)
        and len(index) > 0
        and {labels.dtype.kind, index.left.dtype.kind} <= set("iuf")
        and index.is_non_overlapping_monotonic
        and index.is_monotonic_increasing
    ):
        return _bin_numbers(index, labels)
    return index.get_indexer(labels.ravel()).reshape(labels.shape).astype(np.int64)


def _factorized(by: Any, expected: Any, is_binned: bool, sort: bool) -> tuple[Any, Any]:
    """Return the number of each element's group, and the labels of the groups."""
    is_lazy = isinstance(by, da.Array)
    if expected is None:
        if is_binned:
            raise ValueError("groupby_reduce: `isbin` needs the edges in `expected_groups`")
        expected = pd.Index(da.unique(by).compute() if is_lazy else pd.unique(by.ravel())).dropna()
    index = _index(expected, is_binned, sort)
    if not is_lazy:
        return _look_up(index, by), index
    if by.dtype.kind in "iu" and index.equals(pd.RangeIndex(len(index))):
        return da.where((by >= 0) & (by < len(index)), by.astype(np.int64), -1), index
    return by.map_blocks(functools.partial(_look_up, index), dtype=np.int64), index


def _codes(x: Any, by: Any, expected: Any, isbin: Any, sort: bool) -> tuple[Any, list[Any]]:
    """Return one number for each combination of groups, and the labels of each of `by`."""
    if not isinstance(expected, tuple):
        expected = (expected,) * (len(by) if expected is None else 1)
    if not by or len(expected) != len(by):
        raise ValueError("groupby_reduce: `expected_groups` needs an entry for each of `by`")
    codes, indexes = None, list[Any]()
    for given, labels, is_binned in zip(by, expected, np.broadcast_to(isbin, len(by)), strict=True):
        one = given if isinstance(given, da.Array) else np.asarray(given)
        sizes = zip(one.shape[::-1], x.shape[::-1], strict=False)
        if one.ndim > x.ndim or any(size not in (1, full) for size, full in sizes):
            raise ValueError(
                f"groupby: `by` of {one.shape} does not match the last axes of {x.shape}"
            )
        own, index = _factorized(one, labels, is_binned, sort)
        if codes is not None:
            own = np.where((codes < 0) | (own < 0), -1, codes * len(index) + own)
        codes, indexes = own, [*indexes, index]
    return codes, indexes


def _has_enough(x: Any, codes: Any, size: int, axes: Any, least: int) -> bool:
    """Whether every group is known to have a member, and `least` of them, missing or not."""
    if not isinstance(codes, np.ndarray) or not x.size:
        return False
    is_whole = set(range(x.ndim - codes.ndim, x.ndim)) <= set(axes)
    counts = np.bincount(codes.ravel() + 1, minlength=size + 1)[1:]
    return is_whole and bool((counts >= max(least, 1)).all())


def _without_wrapping(x: Any, codes: Any, size: int, axes: Any, func: str) -> Any:
    """Return the sums or products of integers as floats, which also hold those beyond 64 bits."""
    if func.endswith("prod"):
        return reduce_groups(x.astype(np.float64), codes, size, func, axes)
    high, low = (reduce_groups(part, codes, size, func, axes) for part in (x >> 32, x & 2**32 - 1))
    return high * 2.0**32 + low


def _statistic(
    x: Any, codes: Any, size: int, axes: Any, func: str, given: Request, grouping: Grouping
) -> Any:
    name, more, least = func.removeprefix("nan"), given.finalize_kwargs, given.min_count
    outcome = outcome_of(func, x.dtype, given, grouping)
    source = x.astype(given.dtype) if given.dtype is not None and name in ("sum", "prod") else x
    if given.dtype is not None and name in AVERAGING and x.dtype.kind in "fc":
        source = x.astype(np.promote_types(x.dtype, given.dtype), copy=False)
    can_wrap = x.dtype.kind in "iu" and (name == "prod" or (name == "sum" and x.itemsize == 8))
    if can_wrap and given.dtype is None and outcome.dtype.kind == "f":
        made = _without_wrapping(x, codes, size, axes, func)
    else:
        own = "nancount" if name == "count" else func
        made = reduce_groups(source, codes, size, own, axes, **more)
    if name.startswith("arg"):  # flox has the index along the last axis, and 0 if there is none
        made = da.maximum(made, 0) % max(x.shape[axes[-1]], 1)
    made = made.astype(outcome.dtype, copy=False)
    if outcome.fill is None:
        return made
    if least <= 1 and pd.isna(outcome.fill) and is_missing_if_empty(name, x.dtype):
        return made
    if not (outcome.skips and x.dtype.kind in "fcmM") and grouping.is_complete():
        return made
    is_kept = count_members(x, codes, size, axes, outcome.skips) >= max(least, 1)
    return da.where(is_kept, made, outcome.fill).rechunk(made.chunks)


def _is_in_engine(func: Any, dtype: np.dtype[Any], given: Request) -> bool:
    """Whether the engine is sure to have flox's meaning of a call on an array of `dtype`."""
    name = func.removeprefix("nan") if isinstance(func, str) else None
    if not has_fixed_size(dtype) or name not in NAMES_OF_KINDS.get(dtype.kind, NAMES):
        return False
    is_converted = dtype.kind in "mM" or (dtype.kind == "b" and name in SELECTING)
    if is_converted and name != "count" and not fills_with_missing(given):
        return False
    return given.dtype is None or _is_plain_cast(name, dtype, np.dtype(given.dtype))


def _is_plain_cast(name: str | None, dtype: np.dtype[Any], wanted: np.dtype[Any]) -> bool:
    """Whether it only affects the precision if a cast comes before or after the reduction."""
    if name in SELECTING:
        return dtype.kind in "iuf" and wanted.kind in "iuf" and np.can_cast(dtype, wanted)
    if wanted.kind in "iu":
        return dtype.kind in "biu" and name in ("sum", "count") and np.can_cast(dtype, wanted)
    return dtype.kind in "biuf" and wanted.char in "fd"


def _labels(index: Any, by: Any, are_found: bool) -> Any:
    """pandas holds strings as objects, but flox returns those that it finds as they were given."""
    if isinstance(index, pd.RangeIndex):
        return index
    is_text = are_found and hasattr(by, "dtype") and by.dtype.kind in "SU"
    return index.to_numpy(by.dtype if is_text else None)


def groupby_reduce(
    array: Any,
    *by: Any,
    func: Any,
    expected_groups: Any = None,
    sort: bool = True,
    isbin: Any = False,
    axis: Any = None,
    fill_value: Any = None,
    dtype: Any = None,
    min_count: int | None = None,
    method: str | None = None,
    engine: str | None = None,
    reindex: Any = None,
    finalize_kwargs: dict[str, Any] | None = None,
) -> tuple[Any, ...]:
    """Return the lazy result of `flox.groupby_reduce`, and the labels of its groups."""
    if method not in (None, "map-reduce", "blockwise", "cohorts"):
        raise ValueError(f"groupby_reduce: unknown method {method!r}")
    x = da.asarray(array)
    codes, indexes = _codes(x, by, expected_groups, isbin, sort)
    axes = axes_of(tuple(range(-codes.ndim, 0)) if axis is None else axis, x.ndim, "groupby") or ()
    shape = tuple(map(len, indexes))
    if min_count is None:
        has_gaps = len(axes) < codes.ndim or (
            fill_value is not None and expected_groups is not None
        )
        min_count = int(has_gaps)
    size, more = math.prod(shape), finalize_kwargs or {}
    rule = functools.partial(grouped, method)
    given = Request(dtype, fill_value, min_count, more)
    # flox takes the first element of several axes in an order of its own.
    needs_order = len(axes) > 1 and str(func).endswith(("first", "last"))
    if _is_in_engine(func, x.dtype, given) and not needs_order:
        if func == "max" and x.dtype.kind in "mM":
            func = "nanmax"  # flox compares the integers, of which NaT is the smallest
        grouping = Grouping(
            functools.partial(_has_enough, x, codes, size, axes, min_count),
            functools.partial(is_map_reduce, method, x, codes, size, axes),
        )
        with declining("the engine", TypeError):
            made = by_rule(rule, _statistic, x, codes, size, axes, func, given, grouping)
    else:
        made = by_rule(rule, reduce_lines, x, codes, size, axes, func, given, engine)
    labels = map(_labels, indexes, by, [expected_groups is None] * len(by))
    return made.reshape(made.shape[:-1] + shape), *labels


def groupby_scan(
    array: Any,
    *by: Any,
    func: Any,
    expected_groups: Any = None,
    axis: Any = -1,
    dtype: Any = None,
    method: str | None = None,
    engine: str | None = None,
) -> Any:
    """Return the lazy result of `flox.groupby_scan`."""
    x, name = da.asarray(array), getattr(func, "name", func)
    if name.endswith("fill") and x.dtype.kind != "f":
        return x
    if x.dtype.kind == "M":  # which flox adds as integers
        return groupby_scan(x.view(np.int64), *by, func=func).view(x.dtype)
    codes, indexes = _codes(x, by, None, False, False)
    shape = x.shape[x.ndim - codes.ndim :]
    lines = np.arange(math.prod(shape[:-1])).reshape(*shape[:-1], 1)
    codes = np.broadcast_to(codes + lines * (math.prod(map(len, indexes)) + 1), shape).ravel()
    line = da.asarray(x, dtype).reshape(*x.shape[: -len(shape)], codes.size)
    step = -1 if name == "bfill" else 1
    with declining("the engine", TypeError):
        made = scan_groups(line[..., ::step], codes[::step], name)[..., ::step]
    return made.reshape(x.shape).rechunk(x.chunks)


def _has_single_members(by: Any) -> bool:
    """Whether flox skips a scan because no group has a second member. It then keeps NaN."""
    labels = np.asarray(by[0])
    if len(by) > 1 or labels.ndim != 1:
        return all(np.shape(one)[-1:] == (1,) for one in by)
    return labels.size == 1 or bool(pd.Index(labels).nunique() == labels.size)


def refusal(name: str, array: Any, by: Any, options: dict[str, Any]) -> str | None:
    """Return why the function `name` of this module cannot take these arguments, or None."""
    for meta in map(foreign_meta, (array, *by)):
        if meta is not None:
            return (
                f"cannot group chunks of type {type(meta).__name__}; in xarray, set use_flox=False"
            )
    if name == "groupby_reduce":
        is_sparse = "SPARSE" in str(getattr(options.get("reindex"), "array_type", ""))
        return "Tessera does not support sparse results" if is_sparse else None
    func: Any = options.get("func")
    if getattr(func, "name", func) not in SCANS or options.get("expected_groups") is not None:
        return f"only {', '.join(SCANS)} without `expected_groups`"
    if any(isinstance(one, da.Array) for one in by):
        return "`by` has to be in memory; compute it first"
    if np.ravel(options.get("axis", -1)).tolist() not in ([-1], [np.ndim(array) - 1]):
        return "a scan runs along the last axis only"
    if by and has_dask() and _has_single_members(by):
        return "each group has one member"
    return None
