# SPDX-License-Identifier: Apache-2.0
"""Statistics and scans of numbered groups, in the layout that xarray and flox use.

`codes` has the number of each element's group, or -1. It is a NumPy array or a lazy one, and
broadcasts against the last axes of the array.
"""

import math
from collections.abc import Callable, Iterator, Sequence
from typing import Any

import numpy as np

import tessera.array as da
from tessera._graph.layout.parts import this_thread
from tessera._runtime.chunk_sizes import largest
from tessera._runtime.fast_paths import require
from tessera.array._base.calls import make
from tessera.array._encodings import time_statistics as statistics
from tessera.array._ops.reduction.table import STATISTICS, grouped

LENGTHS_MAX = 16  # different sizes of groups that get an operation each
CHUNK_ELEMENTS = 2**24  # of a result, unless the chunks of the operand have more
PART_ELEMENTS = 2**20  # the same, if the program does not see them
GROUPS_BYTES_MAX = 2**22  # of a chunk with the members of whole groups
SCAN_LABELS_MAX = 2**20  # that are copied into a plan
BLOCK_ROWS_MIN = 8  # of the chunks that a scan adds up separately
FOLDED_FIRST = ("sum", "prod", "min", "max", "any", "all", "count", "mean")
NAT = np.iinfo(np.int64).min
# For each scan: its function without groups, its statistic, and whether it skips NaN.
SCANS: dict[str, tuple[Callable[..., Any], str, bool]] = {
    "cumsum": (da.cumsum, "sum", False),
    "nancumsum": (da.nancumsum, "sum", True),
    "cumprod": (da.cumprod, "prod", False),
    "nancumprod": (da.nancumprod, "prod", True),
    "ffill": (da.push, "last", True),
    "bfill": (da.push, "last", True),
}


def is_missing(x: Any) -> Any:
    """Where an array of any dtype has NaN or NaT, or among objects None."""
    if x.dtype.hasobject:
        return da.isnull(x)
    if x.dtype.kind in "mM":
        return x.view(np.int64) == NAT
    return da.isnan(x) if x.dtype.kind in "fc" else da.zeros_like(x, bool)


def _members(codes: Any, size: int, is_exact: bool) -> Iterator[tuple[Any, Any]]:
    """Yield groups of similar length, and a table of their members' indices with a row for each.

    Without `is_exact`, short rows are filled with their last member to at most twice their length.
    """
    order = np.argsort(codes, kind="stable")
    starts = np.searchsorted(codes[order], np.arange(size + 1))
    lengths = np.diff(starts)
    classes = lengths if is_exact else np.frexp(lengths)[1]
    for one in np.unique(classes[lengths > 0]):
        groups = np.flatnonzero(classes == one)
        steps = np.minimum(np.arange(lengths[groups].max()), lengths[groups, None] - 1)
        yield groups, order[starts[groups, None] + steps]


def _median_of_times(x: Any, skips: bool) -> Any:
    """Return the medians along the last axis. NumPy has none of dates."""
    if x.dtype.kind == "m":
        return (da.nanmedian if skips else da.median)(x, -1)
    quantile = da.nanquantile if skips else da.quantile
    low, high = (quantile(x, 0.5, -1, method=way).view(np.int64) for way in ("lower", "higher"))
    return statistics.midpoint(low, high, x.dtype).view(x.dtype)


def _in_groups(steps: Any, table: Any) -> Any:
    """Return `steps[table]`. A chunk has whole groups, so large ones are cut along the other axes."""
    rows, length = steps[table.ravel()], table.shape[1]
    if length * math.prod(rows.chunksize[1:]) * rows.itemsize > GROUPS_BYTES_MAX:
        others = dict.fromkeys(range(1, rows.ndim), "auto")
        rows = rows.rechunk({0: length, **others}, block_size_limit=GROUPS_BYTES_MAX)
    return rows.reshape(*table.shape, *steps.shape[1:])


def _quantile_of_runs(x: Any, codes: Any, size: int, q: Any, skips: bool) -> Any:
    """Each group is a short run, so it is brought together without the rest of the axis."""
    is_time = x.dtype.kind in "mM"
    missing = (
        np.array("NaT", x.dtype) if is_time else np.array(np.nan, np.result_type(x.dtype, 1.0))
    )
    # Of thin chunks, such as maps, a task takes the steps of one group rather than a line of many.
    axis = 0 if x.chunksize[-1] < BLOCK_ROWS_MIN else x.ndim - 1
    steps, shape = da.moveaxis(x, -1, axis), list(x.shape[:-1])
    parts = [da.full((1 if q is None else len(q), *shape[:axis], 1, *shape[axis:]), missing)]
    indices = np.zeros(size, np.int64)
    for groups, table in _members(codes, size, is_exact=True):
        indices[groups] = sum(part.shape[axis + 1] for part in parts) + np.arange(len(groups))
        members = steps[..., table] if axis > 0 else _in_groups(steps, table)
        if q is None:
            parts.append(_median_of_times(da.moveaxis(members, axis + 1, -1), skips)[None])
        else:
            parts.append((da.nanquantile if skips else da.quantile)(members, q, axis=axis + 1))
    return da.moveaxis(da.take(da.concatenate(parts, axis + 1), indices, axis + 1), axis + 1, -1)


def _quantile_of_times(x: Any, codes: Any, size: int, q: Any, skips: bool) -> Any:
    """Sort by group and time, and pick the neighbours of each quantile. A `q` of None is the median."""
    line, codes = x.reshape(*x.shape[: x.ndim - codes.ndim], codes.size), codes.ravel()
    if codes.size == 0:
        return da.full(
            (1 if q is None else len(q), *line.shape[:-1], size), np.array("NaT", x.dtype)
        )
    by = da.asarray(codes)
    by = da.broadcast_to(da.where((by < 0) | (by >= size), size, by), line.shape, line.chunks)
    ordered = da.take_along_axis(line.view(np.int64), da.lexsort([line, by]), -1)
    lengths = _of_numbers(da.ones(codes.size, bool), codes, size, "sum", {})
    count = _of_numbers(~is_missing(line), codes, size, "sum", {})
    starts, parts = da.cumsum(lengths) - lengths, []
    for share in [0.5] if q is None else q:
        *ranks, between = statistics.ranks(count, lengths, float(share), skips)
        indices = (da.minimum(starts + rank, codes.size - 1) for rank in ranks)
        low, high = (da.take_along_axis(ordered, index, -1) for index in indices)
        if q is None:
            parts.append(statistics.midpoint(low, high, x.dtype))
        else:
            parts.append(statistics.interpolated(low, high, between))
    return da.where(lengths > 0, da.stack(parts), NAT).view(x.dtype)


def _has_runs(codes: Any) -> bool:
    if not isinstance(codes, np.ndarray) or codes.ndim != 1:
        return False
    kept = codes[codes >= 0]
    return bool(np.all(np.diff(kept) >= 0)) and len(np.unique(np.bincount(kept))) <= LENGTHS_MAX


def _quantile(x: Any, codes: Any, size: int, name: str, q: Any, skips: bool) -> Any:
    shares: Any = np.ravel(q).astype(float)
    if not np.all((shares >= 0) & (shares <= 1)):
        raise ValueError(f"groupby: q must be in the range [0, 1], not {q}")
    if name == "median" and x.dtype.kind in "mM":  # which is rounded otherwise than a quantile
        shares = None
    if _has_runs(codes):
        made = _quantile_of_runs(x, codes, size, shares, skips)
    elif x.dtype.kind in "mM":
        made = _quantile_of_times(x, codes, size, shares, skips)
    else:
        by, axis = da.asarray(codes), x.ndim - codes.ndim
        parts = [make.groupby_quantile(x, by, axis, size, float(one), skips) for one in shares]
        return da.stack(parts) if np.ndim(q) else parts[0]
    return made if np.ndim(q) else made[0]


def _of_numbers(x: Any, codes: Any, size: int, func: str, options: dict[str, Any]) -> Any:
    """`codes` has the shape of the last axes of `x`."""
    name, skips = func.removeprefix("nan"), func.startswith("nan")
    if name == "quantile" or (name == "median" and x.dtype.kind != "c"):
        return _quantile(x, codes, size, name, options.get("q", 0.5), skips)
    if name == "mean" and x.dtype.kind == "c":  # NumPy's quotient is NaN beside an infinite part
        count = grouped(x, codes, size, "nancount" if skips else "count", 0)
        return (grouped(x, codes, size, func.replace(name, "sum"), 0) / count).astype(x.dtype)
    ddof = options.get("ddof", 0)
    require(ddof >= 0, "ddof is negative")
    if ddof <= 1:
        return grouped(x, codes, size, func, ddof)
    # Without degrees of freedom the engine gives NaN, but Dask and flox divide by zero.
    count = grouped(x, codes, size, "nancount" if skips else "count", 0)
    factor = da.where(count >= ddof, count / (count - ddof), np.nan)
    made = grouped(x, codes, size, func, 0)
    return (made * (da.sqrt(factor) if name == "std" else factor)).astype(made.dtype)


def _any_members(codes: Any, size: int) -> Any:
    """Return the index of a member of each group, or None if a group may be empty."""
    if not isinstance(codes, np.ndarray):
        return None
    found, indices = np.full(size, -1), np.flatnonzero(codes >= 0)
    found[codes.ravel()[indices]] = indices
    return found if (found >= 0).all() else None


def _end(x: Any, codes: Any, size: int, func: str) -> Any:
    """The first or last element of each group, found by its index."""
    line = x.reshape(*x.shape[: x.ndim - codes.ndim], codes.size)
    indices = da.broadcast_to(da.arange(codes.size, dtype=float), line.shape, line.chunks)
    if func.startswith("nan"):
        indices = da.where(is_missing(line), np.nan, indices)
    found = _of_numbers(indices, codes.ravel(), size, func, {})
    if (members := _any_members(codes, size)) is not None:
        # A group without a value has only NaT. A constant NaT would make the fields of `dt` floats.
        chosen = da.where(da.isnan(found), members, found)
        return da.take_along_axis(line, chosen.astype(np.int64), -1)
    taken = da.take_along_axis(line, da.nan_to_num(found).astype(np.int64), -1)
    nothing = np.array("NaT" if x.dtype.kind in "mM" else "", x.dtype)
    return da.where(da.isnan(found), nothing, taken)


def _of_times(x: Any, codes: Any, size: int, func: str, options: dict[str, Any]) -> Any:
    """Times are reduced as integers, because a float has fewer digits than they do."""
    name, skips, ticks = func.removeprefix("nan"), func.startswith("nan"), x.view(np.int64)

    def reduced(values: Any, how: str) -> Any:
        return _of_numbers(values, codes, size, how, {})

    if name in ("median", "quantile"):
        return _of_numbers(x, codes, size, func, options)
    if name.endswith(("min", "max")):
        shift = int(name.endswith("min") == skips)  # which makes NaT the largest integer
        found = reduced(ticks - shift, name)
        if name in ("min", "max"):
            return (found + shift).view(x.dtype)
        return da.where(reduced(ticks != NAT, "any"), found, -1) if skips else found
    if name != "mean" and (name, x.dtype.kind) != ("sum", "m"):
        raise TypeError(f"groupby: {func} is not defined for {x.dtype}")
    known = da.where(ticks == NAT, 0, ticks)
    made, estimate = reduced(known, "sum"), reduced(known.astype(float), "sum")
    if not skips:
        estimate = da.where(reduced(ticks == NAT, "any"), np.nan, estimate)
    if name == "sum":
        return make.time_check(made, estimate).view(x.dtype)
    count = da.where(da.isnan(estimate), 0, reduced(ticks != NAT, "sum"))
    return statistics.mean(made, estimate / count, count, x.dtype).view(x.dtype)


def _of_any_dtype(x: Any, codes: Any, size: int, func: str, options: dict[str, Any]) -> Any:
    if x.dtype.kind in "biufc":
        return _of_numbers(x, codes, size, func, options)
    if func.endswith("count"):
        return _of_numbers(~is_missing(x), codes, size, "sum", {})
    if func.endswith(("first", "last")):
        return _end(x, codes, size, func)
    if x.dtype.kind not in "mM":
        raise TypeError(f"groupby: {func} is not defined for {x.dtype}")
    return _of_times(x, codes, size, func, options)


def _folded_first(x: Any, codes: Any, size: int, func: str, axes: Any, flat: Any) -> Any:
    """Reduce along the axes `flat`, on which the groups do not change, before grouping."""
    name = func.removeprefix("nan")
    wide = np.result_type(x.dtype, np.float64)
    if name == "mean":
        total = _folded_first(x.astype(wide), codes, size, func.replace(name, "sum"), axes, flat)
        return total / _folded_first(x, codes, size, func.replace(name, "count"), axes, flat)
    if name == "count":
        x = ~is_missing(x) if func != name else da.ones_like(x, bool)
        func = name = "sum"
    if name == "sum" and x.dtype.kind in "fc":
        x = x.astype(wide)
    folded = getattr(da, func)(x, flat, keepdims=True)
    # A partial sum or product is NaN only because of infinities, and that must not be skipped.
    return _reduced(folded, codes, size, name if name in ("sum", "prod") else func, axes, {})


def _reduced(x: Any, codes: Any, size: int, func: str, axes: Any, options: dict[str, Any]) -> Any:
    codes = codes[(None,) * (x.ndim - codes.ndim)]
    flat = tuple(a for a in axes if codes.shape[a] == 1 < x.shape[a])
    if flat and func.removeprefix("nan") in FOLDED_FIRST and x.dtype.kind in "biuf":
        return _folded_first(x, codes, size, func, axes, flat)
    single = [a for a in axes if x.shape[a] == 1][: len(axes) - 1]
    own = [a for a in range(x.ndim) if a not in axes and codes.shape[a] != 1]
    plain = [a for a in range(x.ndim) if a not in axes and a not in own]
    labelled = own + [a for a in axes if a not in single]
    order, shape = single + plain + labelled, [x.shape[a] for a in labelled]
    lines = [x.shape[a] for a in own]
    x = x.transpose(order)[(0,) * len(single)]
    codes = codes.transpose(order)[(0,) * len(single + plain)]
    if own:  # each line along these axes has groups of its own
        firsts = np.arange(math.prod(lines)).reshape(lines + [1] * (len(shape) - len(own))) * size
        codes = np.where(codes < 0, -1, codes + firsts)
    if list(codes.shape) != shape:
        codes = da.broadcast_to(da.asarray(codes), shape)
    made = _of_any_dtype(x, codes, size * math.prod(lines), func, options)
    if not own:
        return made
    if func.endswith(("argmin", "argmax")):  # an index counts from the start of its line
        made = da.where(made < 0, made, made % max(math.prod(shape[len(own) :]), 1))
    made = made.reshape(*made.shape[:-1], *lines, size)
    lead = made.ndim - 1 - len(plain + own)
    return made.transpose([*range(lead), *(lead + np.argsort(plain + own)).tolist(), -1])


def reduce_groups(
    x: Any, codes: Any, size: int, func: str, axes: Sequence[int], **options: Any
) -> Any:
    """Reduce `axes` of `x` by groups. The result has the other axes, and then one of `size` groups.

    `func` is as for `groupby`, or "quantile" with the option `q`, whose axis comes first. The other
    axes keep their chunks, and the groups get regular ones, as a dataset and a Zarr store need.
    """
    made = _reduced(x, codes, size, func, axes, options)
    kept = [x.chunks[a] for a in range(x.ndim) if a not in axes]
    elements = PART_ELEMENTS if this_thread.builds_parts else CHUNK_ELEMENTS
    capacity = max(elements, math.prod(x.chunksize)) // max(1, math.prod(map(largest, kept)))
    step = max(1, min(made.chunksize[-1], capacity))
    return made.rechunk((*[-1] * (made.ndim - 1 - len(kept)), *kept, step))


def is_missing_if_empty(name: str, dtype: np.dtype[Any]) -> bool:
    """Whether `reduce_groups` gives NaN or NaT for a group without values."""
    if name in ("mean", "var", "std", "median", "quantile"):
        return True
    if name in ("first", "last"):
        return dtype.kind in "fcmM"
    return name in ("min", "max") and dtype.kind in "fc"


def count_members(x: Any, codes: Any, size: int, axes: Sequence[int], skips: bool) -> Any:
    """Count the members of groups, in an array that broadcasts against that of `reduce_groups`."""
    if skips and x.dtype.kind in "fcmM":
        return reduce_groups(x, codes, size, "nancount", axes)
    shape = [1] * (x.ndim - codes.ndim) + list(codes.shape)
    shape = [n if a in axes else shape[a] for a, n in enumerate(x.shape)]
    return reduce_groups(da.ones(shape, dtype=bool), codes, size, "sum", axes)


def _is_summed_in_blocks(x: Any, codes: Any) -> bool:
    """Whether groups of floats follow each other, and span several thick chunks."""
    rows = x.chunksize[-1]
    is_thick = x.dtype.kind in "fc" and rows >= BLOCK_ROWS_MIN
    return bool(is_thick and np.bincount(codes).max() > 2 * rows and (np.diff(codes) >= 0).all())


def scan_groups(x: Any, codes: Any, name: str) -> Any:
    """Apply one of `SCANS` forward to each group along the last axis. `codes` has one axis."""
    scan, statistic, skips = SCANS[name]
    if x.size == 0:
        return scan(x, axis=-1)
    distinct, codes = np.unique(codes, return_inverse=True)
    is_plain = x.dtype.kind in "biufc" and x._backing is None and codes.size <= SCAN_LABELS_MAX
    if is_plain and not (statistic == "sum" and _is_summed_in_blocks(x, codes)):
        return make.groupby_scan(x, codes.tolist(), -1, STATISTICS.index(statistic), skips)
    # Other kinds of arrays, and those with too many labels for a plan, are sorted by group. So are
    # sums that a scan without groups adds in blocks, which is more accurate.
    parts, indices, done = [], np.zeros(codes.size, np.int64), 0
    for _, table in _members(codes, len(distinct), is_exact=False):
        members, firsts = np.unique(table, return_index=True)
        indices[members], done = done + firsts, done + table.size
        parts.append(scan(x[..., table], axis=-1).reshape(*x.shape[:-1], table.size))
    return da.concatenate(parts, -1)[..., indices].rechunk(x.chunks)
