# SPDX-License-Identifier: Apache-2.0
"""Searching in tables, and counting."""

from __future__ import annotations

import math
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

import numpy as np

from tessera.array._base.calls import make
from tessera.array._translate import nodes
from tessera.array._translate.arithmetic import (
    BOOL,
    INT64,
    cast,
    combined,
    mapped,
    reduced,
    where,
    within,
)
from tessera.array._translate.declined import require
from tessera.array._translate.nodes import Node, Operation
from tessera.array._translate.registry import rule
from tessera.array._translate.rules.gathering import taken
from tessera.array._translate.rules.indexing import confined
from tessera.array._translate.rules.series import (
    anywhere,
    flat,
    for_each_series,
    raise_if,
    with_shared_mask,
)
from tessera.array._translate.rules.shapes import array_of, shape_of
from tessera.array._translate.values import (
    Tracer,
    Value,
    array_or_scalar,
    concrete,
    converted,
    each,
    is_concrete,
    node_of,
)

if TYPE_CHECKING:
    from tessera.array._translate.interpreter import Interpreter


def _search(arrays: Sequence[Any], _: Any, is_right: bool) -> Any:
    return make.searchsorted(arrays[1], arrays[0], is_right)


def _searched(table: Any, x: Node, is_right: bool) -> Node:
    dtype = np.result_type(table.dtype, x.dtype)
    is_sorted = table.ndim == 1 and dtype.kind != "c" and (table[:-1] <= table[1:]).all()
    require(is_sorted, "searches a table that is not sorted")
    operands = [cast(x, dtype), nodes.constant(table.astype(dtype))]
    operation = Operation(_search, (is_right,), tables=1)
    return nodes.operated(operation, operands, x.shape, INT64, (0, len(table)))


@rule(("numpy", "ndarray"))
def _searchsorted(a: Value, /, v: Value, side: str = "left", sorter: None = None) -> Tracer:
    require(is_concrete(a) and sorter is None, "searches a table that depends on the elements")
    table, is_right = node_of(a).value, {"left": False, "right": True}[side]
    return each(lambda x: array_or_scalar(_searched(table, node_of(x), is_right)), v)


def _find(arrays: Sequence[Any], _: Any) -> Any:
    return make.isin(*arrays)


@rule("numpy")
def _isin(
    element: Value, test_elements: Value, assume_unique: bool = False, invert: bool = False
) -> Tracer:
    x, table = node_of(element), np.ravel(concrete(test_elements))
    dtype = np.result_type(x.dtype, table.dtype)
    is_exact = dtype.kind in "biu" or "f" in (x.dtype.kind, table.dtype.kind)
    require(
        is_exact and dtype.kind != "c" and not assume_unique,
        "calls isin with assume_unique, complex numbers or mixed 64-bit integers",
    )
    operands = [cast(x, dtype), nodes.constant(table.astype(dtype))]
    found = nodes.operated(Operation(_find, tables=1), operands, x.shape, BOOL)
    return Tracer(mapped("logical_not", [found]) if invert else found)


def _interpolate(arrays: Sequence[Any], _: Any) -> Any:
    return make.interp(*arrays, None, None)


def _resampled(points: Any, places: Any, values: Node) -> Node:
    """Interpolate at known points. The values may then differ from line to line."""
    points = np.clip(points, places[0], places[-1])
    below = np.searchsorted(places, points, "right") - 1
    above = np.minimum(below + 1, len(places) - 1)
    low, high = (taken(values, nodes.constant(at), 0) for at in (below, above))
    widths = nodes.constant(places[above] - places[below])
    slope = combined("divide", combined("subtract", high, low), widths)
    result, other = (
        combined("add", combined("multiply", slope, nodes.constant(points - places[at])), end)
        for at, end in ((below, low), (above, high))
    )
    # Next to an infinity, NumPy tries again from the other end.
    other = where(combined("equal", low, high, BOOL), low, other)
    result = where(mapped("isnan", [result], BOOL), other, result)
    return where(nodes.constant(points == places[below]), low, result)


def _in_known_table(
    points: Node, places: Any, values: Node, ends: Sequence[Node | None]
) -> Node | None:
    """Interpolate without a search for each series, or return None if that is not possible."""
    if len(places) < 2 or not (places[:-1] < places[1:]).all():
        return None
    if points.value is not None and np.isfinite(points.value).all() and np.isfinite(places).all():
        result = _resampled(points.value, places, values)
    elif values.value is not None:
        operands = [points, nodes.constant(places), values]
        result = nodes.operated(Operation(_interpolate, tables=2), operands, points.shape, float)
    else:
        return None
    for name, place, value in zip(("less", "greater"), places[[0, -1]], ends, strict=True):
        if value is not None:
            result = where(combined(name, points, place, BOOL), value, result)
    return result


def _interpolate_series(arrays: Sequence[Any], axis: int, has_left: bool, has_right: bool) -> Any:
    x, places, values, mask, *ends = arrays
    left, right = ends[0] if has_left else None, ends[-1] if has_right else None
    return make.interp_along_axis(x, places, values, axis, mask, left, right)


@rule("numpy", takes_interpreter=True)
def _interp(
    interpreter: Interpreter,
    /,
    x: Value,
    xp: Value,
    fp: Value,
    left: Value = None,
    right: Value = None,
) -> Tracer:
    x, fp = converted(x, float), converted(fp, float) if array_of(fp).dtype == BOOL else fp
    (places, values), mask = with_shared_mask("interp", xp, fp)
    ends = [None if end is None else cast(node_of(end), float) for end in (left, right)]
    fits = places.shape == values.shape == (places.size,) and not any(
        end and end.ndim for end in ends
    )
    require(fits, "calls interp on arrays whose shapes do not match")
    if mask is not None:
        is_empty = mapped("logical_not", [anywhere(mask)])
        raise_if(interpreter, is_empty, ValueError, "array of sample points is empty")
    # In an unsorted table, each search depends on the one before, but NaN is not searched for.
    searched = flat(x.filled(np.nan))

    def interpolated(points: Tracer) -> Tracer:
        if places.value is not None and mask is None:
            known = places.value.astype(float)
            if result := _in_known_table(points.elements, known, cast(values, float), ends):
                return array_or_scalar(result)
        table = places, values, mask or nodes.full(places.shape, True, BOOL)
        operands = [searched, *table, *(flat(end) for end in ends if end)]
        result = for_each_series(_interpolate_series, operands, 0, searched.size, *map(bool, ends))
        return array_or_scalar(nodes.reshaped(result, points.shape))

    return each(interpolated, x)


@rule("numpy")
def _ravel_multi_index(multi_index: Any, dims: Value, mode: str = "raise") -> Tracer:
    lengths, result = shape_of(dims), nodes.full((), 0, INT64)
    fits = type(multi_index) in (list, tuple) and min(lengths) > 0 and math.prod(lengths) < 2**62
    require(
        fits and mode in ("raise", "wrap", "clip"),
        "calls ravel_multi_index with an array in place of a tuple, or several modes",
    )
    parts = list(map(node_of, multi_index))
    require(all(np.can_cast(x.dtype, INT64) for x in parts), "has an invalid index")
    holds = nodes.full((), True, BOOL)
    for part, length in zip(parts, lengths, strict=True):
        x = confined(cast(part, INT64), length, mode)
        if x.bounds[0] < 0:
            holds = combined("logical_and", holds, combined("greater_equal", x, 0, BOOL))
        if x.bounds[1] >= length:
            holds = combined("logical_and", holds, combined("less", x, length, BOOL))
        result = combined("add", combined("multiply", result, length), x)
    if holds.value is None:
        result = within(
            where(holds, result, -1),
            0,
            math.prod(lengths) - 1,
            "invalid entry in coordinates array",
        )
    return array_or_scalar(result)


@rule("numpy")
def _unravel_index(indices: Value, shape: Value) -> tuple[Tracer, ...]:
    x, lengths = node_of(indices), shape_of(shape)
    require(x.dtype.kind == "i" and min(lengths) > 0, "has an invalid index")
    x = within(cast(x, INT64), 0, math.prod(lengths) - 1, "an index is out of bounds")
    return tuple(
        array_or_scalar(
            combined("remainder", combined("floor_divide", x, math.prod(lengths[i + 1 :])), n)
        )
        for i, n in enumerate(lengths)
    )


def _tally(arrays: Sequence[Any], _: Any, length: int) -> Any:
    return make.bincount_rows(arrays[0], arrays[1] if len(arrays) > 1 else None, length)


def _counted(x: Node, weights: Node | None, length: int) -> Node:
    operands = [x] if weights is None else [x, weights]
    fits = all(y.shape == (x.size,) and np.can_cast(y.dtype, float) for y in operands)
    require(fits, "counts with weights that do not fit")
    dtype, bounds = (INT64, (0, x.size)) if weights is None else (np.dtype(float), None)
    return nodes.operated(Operation(_tally, (length,), (0,)), operands, (length,), dtype, bounds)


@rule("numpy")
def _bincount(x: Value, /, weights: Value = None, minlength: Value = 0) -> Tracer:
    values, length = node_of(x), shape_of(minlength)[0]
    is_bounded = np.can_cast(values.dtype, INT64) and values.bounds[1] < length
    require(is_bounded, "calls bincount, whose length depends on the elements")
    values = within(
        cast(values, INT64), 0, length - 1, "'list' argument must have no negative elements"
    )
    return Tracer(_counted(values, None if weights is None else node_of(weights), length))


def _bins_of(x: Node, edges: Any) -> Node:
    x = cast(x, np.result_type(x.dtype, edges.dtype))
    places = combined("subtract", _searched(edges, x, True), 1)
    return where(combined("not_equal", x, edges[-1], BOOL), places, len(edges) - 2)


@rule("numpy")
def _histogram(
    a: Value, bins: Value = 10, range: Value = None, density: Value = None
) -> tuple[Tracer, Tracer]:
    x, given = array_of(a), concrete(bins)
    has_edges = np.ndim(given) == 1 or (type(given) is int and range is not None)
    require(
        has_edges and x.dtype.kind in "iuf",
        "makes a histogram whose bins depend on the elements; pass range=",
    )
    edges = np.histogram_bin_edges(np.ones(1, x.dtype), given, concrete(range))
    places = each(lambda whole: Tracer(_bins_of(whole.elements, edges)), x).filled(-1)
    counts = _counted(nodes.reshaped(places, (places.size,)), None, len(edges) - 1)
    if concrete(density):
        widths, total = (
            nodes.constant(np.diff(edges).astype(float)),
            reduced("sum", counts, [0], float),
        )
        counts = combined("divide", combined("divide", cast(counts, float), widths), total)
    return Tracer(counts), Tracer(nodes.constant(edges))
