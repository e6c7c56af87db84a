# SPDX-License-Identifier: Apache-2.0
"""Arithmetic, reductions and order of datetime64 and timedelta64, made of operations on int64.

NumPy decides which dtypes an operation takes and returns. NaT is the smallest int64, and NumPy
sorts it last. So what needs that order works on *keys*: the counts less one, where NaT wraps around
to the largest int64. Results that may overflow come from the checked arithmetic of the engine.
"""

import math
import operator
from collections.abc import Callable
from functools import partial
from typing import Any

import numpy as np

from tessera import _core
from tessera._runtime.errors import DeclinedTypeError
from tessera.array._base.calls import make, routine
from tessera.array._base.encoded import encoded, stored
from tessera.array._encodings import time_statistics as statistics
from tessera.array._encodings.time_units import NAT, counts_of_floats, estimates
from tessera.array._ops.convert import WEAK, asarray
from tessera.array._ops.creation.basic import arange
from tessera.array._ops.elementwise.table import FUNCTIONS, where
from tessera.array._ops.manipulation.shape import moveaxis
from tessera.array._ops.reduction.table import FUNCTIONS_OF_TABLE as REDUCTIONS
from tessera.array._ops.reduction.table import STATISTICS

Rule = Callable[..., Any]


def _is_nat(*counts: Any) -> Any:
    found = counts[0] == NAT
    return found if len(counts) == 1 else found | _is_nat(*counts[1:])


def _keys(x: Any) -> Any:
    return stored(x) - 1


def _of_keys(keys: Any, dtype: Any) -> Any:
    return encoded(keys + 1, dtype)


def _comparing(name: str) -> Rule:
    return lambda a, b: FUNCTIONS[name](a, b) & ~_is_nat(a, b)


def _scaled(name: str, counts: Any, number: Any) -> Any:
    if number.dtype.kind == "f":
        made = counts_of_floats(FUNCTIONS[name](counts, number))
    elif name == "multiply":
        return make.time_multiply(counts, number)
    else:  # which rounds toward zero
        made = where(number == 0, NAT, (counts - FUNCTIONS["fmod"](counts, number)) // number)
    return where(counts == NAT, NAT, made)


# By the name of an operation: what it makes of the counts of operands that are all times.
OF_TIMES: dict[str, Any] = {
    "add": make.time_add,
    "subtract": make.time_subtract,
    "maximum": lambda a, b: where(_is_nat(a, b), NAT, FUNCTIONS["maximum"](a, b)),
    **{name: _comparing(name) for name in ("less", "less_equal", "greater", "greater_equal")},
    **{name: FUNCTIONS[name] for name in ("negative", "positive", "abs", "sign", "minimum")},
    "equal": lambda a, b: (a == b) & (a != NAT),
    "not_equal": lambda a, b: (a != b) | (a == NAT),
    "fmax": FUNCTIONS["maximum"],
    "fmin": lambda a, b: FUNCTIONS["minimum"](a - 1, b - 1) + 1,
    "divide": lambda a, b: where(_is_nat(a, b), math.nan, a / b),
    "floor_divide": lambda a, b: where(_is_nat(a, b), 0, a // b),
    "remainder": lambda a, b: where(_is_nat(a, b) | (b == 0), NAT, a % b),
    "isnan": _is_nat,
    "isfinite": lambda a: a != NAT,
    "isinf": lambda a: a != a,
}


def elementwise(name: str, *operands: Any) -> Any:
    """Apply an element-wise operation to operands of which at least one is a time."""
    if name == "clip":
        return FUNCTIONS["minimum"](FUNCTIONS["maximum"](*operands[:2]), operands[2])
    if name not in (*OF_TIMES, "multiply") and not name.startswith("logical_"):
        return NotImplemented
    arrays = [asarray(x) for x in operands]
    *kinds, result = getattr(np, name).resolve_dtypes((*(x.dtype for x in arrays), None))
    counts = [stored(asarray(x, kind)) for x, kind in zip(arrays, kinds, strict=True)]
    are_times = [kind.kind in "mM" for kind in kinds]
    if not any(are_times):
        return FUNCTIONS[name](*counts)
    if name == "sign":
        return where(counts[0] == NAT, math.nan, FUNCTIONS[name](*counts))
    if all(are_times):
        return encoded(OF_TIMES[name](*counts), result)
    pair = counts if are_times[0] else counts[::-1]
    return encoded(_scaled(name.removeprefix("floor_"), *pair), result)


def _has_nat(counts: Any, **options: Any) -> Any:
    return REDUCTIONS["any"](counts == NAT, **options)


def _total(name: str, x: Any, **options: Any) -> Any:
    """The sum or mean of durations. `options` are `axis`, `keepdims` and perhaps `where`."""
    counts = stored(x)
    made = REDUCTIONS["sum"](counts, **options)
    if name == "sum":
        estimate = REDUCTIONS["sum"](estimates(counts), **options)
        return encoded(make.time_check(made, estimate), x.dtype)
    count = REDUCTIONS["count_nonzero"](counts == counts, **options)
    made = statistics.mean(made, REDUCTIONS["mean"](counts, **options), count, x.dtype)
    return encoded(where(_has_nat(counts, **options), NAT, made), x.dtype)


def reduction(name: str, x: Any, **axes: Any) -> Any:
    """Reduce times. As in NumPy, only `nanmin` and `nanmax` skip NaT."""
    plain = name.removeprefix("nan")
    if name in ("min", "nanmax"):
        return encoded(REDUCTIONS[plain](stored(x), **axes), x.dtype)
    if name in ("max", "nanmin"):
        return _of_keys(REDUCTIONS[plain](_keys(x), **axes), x.dtype)
    if plain in ("argmin", "argmax"):
        return REDUCTIONS[plain](stored(x) if plain == "argmin" else _keys(x), **axes)
    if name == "ptp":
        return reduction("max", x, **axes) - reduction("min", x, **axes)
    if plain not in ("sum", "mean") or x.dtype.kind != "m":
        return NotImplemented
    return _total(plain, x, **axes)


def _reduce_where(
    x: Any, folded: Any, statistic: int, chosen: Any, initial: Any, skips: bool, ddof: float
) -> Any:
    """Reduce the `chosen` times and `initial`, with NaT treated as `reduction` treats it."""
    name, counts = STATISTICS[statistic], stored(x)
    if x.dtype.kind not in "mM" or (initial is not None and initial.dtype.kind in "fc"):
        return NotImplemented
    first = None if initial is None else asarray(initial, x.dtype)
    options = {
        "axis": folded[0],
        "keepdims": folded[1],
        "where": True if chosen is None else chosen,
    }
    if name == "count":
        return REDUCTIONS["count_nonzero"]((counts != NAT) | (not skips), **options)
    if name in ("any", "all"):
        return make.reduce_where(x.astype(bool), folded, statistic, chosen, initial, False, 0)
    if name in ("min", "max", "argmin", "argmax"):
        shift = int(name == "argmax" or (name, skips) in (("max", False), ("min", True)))
        first = None if first is None else stored(first) - shift
        made = make.reduce_where(counts - shift, folded, statistic, chosen, first, False, 0)
        return made if name.startswith("arg") else encoded(made + shift, x.dtype)
    if name not in ("sum", "mean", "median") or x.dtype.kind != "m":
        return NotImplemented
    if name != "median":
        return _total(name, x, **options) if first is None else _total(name, x, **options) + first
    made = stored(_median("nanmedian", encoded(where(chosen, counts, NAT), x.dtype), folded))
    return encoded(made if skips else where(_has_nat(counts, **options), NAT, made), x.dtype)


def _alike(*arrays: Any) -> list[Any]:
    dtype = common_dtype(*arrays)
    return [asarray(x, dtype) for x in arrays]


def common_dtype(*values: Any) -> np.dtype[Any]:
    """The dtype in which arrays and weak numbers are joined or chosen from."""
    kinds = {x.dtype.kind for x in values if type(x) not in WEAK}
    if kinds >= {"m", "M"}:  # which NumPy promotes, but then refuses to cast
        raise TypeError("datetime64 and timedelta64 have no common dtype")
    return np.result_type(*(x if type(x) in WEAK else x.dtype for x in values))


def _ordered(name: str, x: Any, *args: Any) -> Any:
    made = routine(name)(_keys(x), *map(operator.index, args))
    return made if name.startswith("arg") else _of_keys(made, x.dtype)


def _of_counts(name: str, x: Any, number: int) -> Any:
    return encoded(routine(name)(stored(x), operator.index(number)), x.dtype)


def _searching(name: str, a: Any, b: Any, *args: Any) -> Any:
    has_long_unsigned = np.dtype(np.uint64) in (a.dtype, b.dtype)
    if has_long_unsigned or (a.dtype.kind == "M") != (b.dtype.kind == "M"):  # compared as objects
        raise DeclinedTypeError(f"{name}: {a.dtype} and {b.dtype} have no common dtype")
    return routine(name)(*map(_keys, _alike(a, b)), *args)


def _unique(name: str, x: Any, equal_nan: bool, *args: Any) -> Any:
    keys = _keys(x)
    if not equal_nan:  # the keys of all NaT are equal
        message = "unique: several NaT cannot be kept apart; pass equal_nan=True to unique"
        keys = make.require(keys, REDUCTIONS["sum"](stored(x) == NAT) <= 1, message)
    made = getattr(_core.routines, name)(keys, True, *args)
    if name == "unique":
        return _of_keys(made, x.dtype)
    return _of_keys(made[0], x.dtype), *made[1:]


def _isin(a: Any, b: Any) -> Any:
    return _searching("isin", a, b) & FUNCTIONS["isfinite"](a)


def _distinct_where(is_in: bool, a: Any, b: Any) -> Any:
    values = make.unique(_alike(a, b)[0] if is_in else a, True)
    return values[_isin(values, b) == is_in]


def _diff(x: Any, times: int, axis: int) -> Any:
    if times < 0:
        raise ValueError(f"diff: the order must not be negative, but is {times}")
    before = (slice(None),) * (axis % x.ndim)
    for _ in range(min(times, max(x.shape[axis], 1))):  # nothing is left after that many
        x = x[(*before, slice(1, None))] - x[(*before, slice(-1))]
    return x


def _cumsum(x: Any, axis: int) -> Any:
    if x.dtype.kind != "m":
        return NotImplemented
    counts = stored(x)
    sums = (make.cumsum(terms, axis) for terms in (counts, estimates(counts)))
    return encoded(make.time_check(*sums), x.dtype)


def _fill_forward(x: Any, axis: int) -> Any:
    axis %= x.ndim
    indices = arange(x.shape[axis], chunks=(x.chunks[axis],))[(..., *[None] * (x.ndim - 1 - axis))]
    return make.take_along_axis(x, make.cummax(where(stored(x) == NAT, 0, indices), axis), axis)


def _around_shares(name: str, x: Any, shares: Any, folded: Any) -> tuple[Any, Any, Any]:
    """Return the counts below and above each quantile, and how far it lies between them."""
    axes = tuple(range(x.ndim)) if folded[0] is None else folded[0]
    kept = [size for axis, size in enumerate(x.shape) if axis not in axes]
    length = math.prod(x.shape[axis] for axis in axes)
    lines = moveaxis(x, axes, tuple(range(-len(axes), 0))).reshape((*kept, length))
    count = FUNCTIONS["isfinite"](lines).sum(-1, keepdims=True)
    *ranks, between = statistics.ranks(count, length, make.ravel(shares), name.startswith("nan"))
    ordered = stored(make.sort(lines, -1, False))
    found = *(make.take_along_axis(ordered, rank, -1) for rank in ranks), between
    shape = (
        [1 if axis in axes else size for axis, size in enumerate(x.shape)] if folded[1] else kept
    )
    low, high, between = (moveaxis(y, -1, 0).reshape((*shares.shape, *shape)) for y in found)
    return low, high, between


def _median(name: str, x: Any, folded: Any) -> Any:
    if x.dtype.kind != "m":
        return NotImplemented
    low, high, _ = _around_shares(name, x, asarray(0.5), folded)
    return encoded(statistics.midpoint(low, high, x.dtype), x.dtype)


def _quantile(name: str, x: Any, q: Any, folded: Any, method: int) -> Any:
    if method != 0:
        raise DeclinedTypeError(f"{name}: only the method 'linear' is supported for {x.dtype}")
    around = _around_shares(name, x, q / (100 if "percent" in name else 1), folded)
    return encoded(statistics.interpolated(*around), x.dtype)


ROUTINES: dict[str, Rule] = {
    **{
        name: partial(_ordered, name)
        for name in ("sort", "argsort", "partition", "argpartition", "topk", "argtopk", "cummax")
    },
    **{name: partial(_searching, name) for name in ("searchsorted", "digitize")},
    **{name: partial(_unique, name) for name in ("unique", "unique_all")},
    **{name: partial(_median, name) for name in ("median", "nanmedian")},
    **{
        name: partial(_quantile, name)
        for name in ("quantile", "nanquantile", "percentile", "nanpercentile")
    },
    "reduce_where": _reduce_where,
    "isin": _isin,
    "union1d": lambda a, b: make.unique(make.concatenate([a.ravel(), b.ravel()], 0), True),
    "intersect1d": partial(_distinct_where, True),
    "setdiff1d": partial(_distinct_where, False),
    "lexsort": lambda keys, axis: make.lexsort(
        [_keys(x) if x.dtype.kind in "mM" else x for x in keys], axis
    ),
    "diff": _diff,
    "outer": lambda a, b: a.reshape(-1, 1) * b.reshape(1, -1),
    "cumsum": _cumsum,
    "fill_forward": _fill_forward,
    "divmod": lambda a, b: (a // b, a % b),
    **{name: partial(_of_counts, name) for name in ("cummin", "diag", "tril", "triu")},
}
