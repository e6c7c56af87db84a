# SPDX-License-Identifier: Apache-2.0
"""Reductions, scans and sorts along axes. NumPy tells their dtypes, by a call on one element."""

import functools
import math
from collections.abc import Sequence
from typing import Any

import numpy as np
from numpy.lib.array_utils import normalize_axis_index, normalize_axis_tuple
from numpy.typing import DTypeLike

from tessera.array._base.calls import make, routine
from tessera.array._ops.statistics import quantile as quantiles
from tessera.array._translate import arithmetic, nodes
from tessera.array._translate.arithmetic import (
    BOOL,
    INT64,
    cast,
    combined,
    mapped,
    reduced,
)
from tessera.array._translate.callables import running
from tessera.array._translate.declined import require
from tessera.array._translate.nodes import Node, Operation
from tessera.array._translate.registry import Rule, rule, rule_family
from tessera.array._translate.rules.elementwise import UFUNC_METHODS, call, written
from tessera.array._translate.values import (
    Tracer,
    Value,
    array_or_scalar,
    concrete,
    converted,
    each,
    node_of,
)

STACKED_MAX = 128  # layers that are combined element-wise
SORT_NS = 15  # for each element
SELECTED_AXIS = "reduces a selection along an axis"
FOLDS = {
    "add": "sum",
    "multiply": "prod",
    "minimum": "min",
    "maximum": "max",
    "logical_and": "all",
    "logical_or": "any",
    "fmin": "nanmin",
    "fmax": "nanmax",
}
SCANS = {"add": "cumsum", "multiply": "cumprod", "minimum": "cummin", "maximum": "cummax"}
PAIRWISE = {name: ufunc for ufunc, name in FOLDS.items()}
INTERPOLATING = quantiles.METHODS[: quantiles.METHODS.index("lower")]
NEUTRAL = {"sum": 0, "prod": 1, "any": False, "all": True}


def count_of(mask: Node) -> Node:
    """Return the number of true elements."""
    axes = range(mask.ndim)
    return nodes.squeezed(reduced("sum", mask, axes, INT64), axes)


def _if_any(x: Node, mask: Node, error: type[Exception], message: str) -> Node:
    return running.get().required(x, combined("greater", count_of(mask), 0, BOOL), error, message)


def _axes(axis: Value, ndim: int) -> Sequence[int]:
    require(type(axis) is not list, "has a list of axes")
    return range(ndim) if axis is None else normalize_axis_tuple(concrete(axis), ndim)


@functools.lru_cache(256)
def _dtype(name: str, dtype: np.dtype[Any], wanted: DTypeLike | None = None) -> np.dtype[Any]:
    options = {} if wanted is None else {"dtype": wanted}
    made: np.dtype[Any] = np.asarray(getattr(np, name)(np.ones(1, dtype), **options)).dtype
    return made


def _finished(node: Node, axes: Sequence[int], keepdims: Value, out: Value) -> Tracer:
    require(out is None, "reduces into another array")
    return array_or_scalar(node if keepdims else nodes.squeezed(node, axes))


def _array(a: Value) -> Tracer:
    return a if type(a) is Tracer else Tracer(node_of(a))


def _moment_of_selected(name: str, x: Tracer, axes: Sequence[int], ddof: Value) -> Node:
    """Return the mean, the variance or the standard deviation in float64."""
    assert x.mask is not None
    wide, count = converted(x, float), cast(reduced("sum", x.mask, axes, INT64), float)
    mean = combined("divide", reduced("sum", wide.filled(0), axes, float), count)
    if name.endswith("mean"):
        return mean
    deviations = each(lambda whole: Tracer(combined("subtract", whole.elements, mean)), wide)
    squares = reduced("sum", mapped("square", [deviations.filled(0)]), axes, float)
    freedom = combined("subtract", count, ddof)
    # Without degrees of freedom, `var` divides by zero, but `nanvar` is NaN.
    is_free = combined("greater", freedom, 0, BOOL)
    divisor = arithmetic.where(is_free, freedom, np.nan if name.startswith("nan") else 0)
    variance = combined("divide", squares, divisor)
    return mapped("sqrt", [variance]) if name.endswith("std") else variance


def _of_selected(
    name: str, x: Tracer, axes: Sequence[int], dtype: DTypeLike | None, ddof: Value
) -> Node:
    """Reduce a selection along axes of its mask."""
    mask, plain = x.mask, name.removeprefix("nan")
    assert mask is not None
    if name in ("nanmin", "nanmax"):
        result = reduced(name, x.filled(np.nan), axes, dtype)
        return _if_any(result, mask, ValueError, f"zero-size array in {name}")
    if name in ("min", "max"):
        lowest, highest = (-np.inf, np.inf) if x.dtype.kind == "f" else nodes.bounds_of(x.dtype)
        result = reduced(name, x.filled(lowest if name == "max" else highest), axes, dtype)
        message = f"zero-size array to reduction operation {name}imum which has no identity"
        return _if_any(result, mask, ValueError, message)
    if name != plain:
        x = x.selected(call(np.equal, x, x))
    if plain in NEUTRAL:
        return reduced(plain, x.filled(NEUTRAL[plain]), axes, dtype)
    require(
        plain in ("mean", "var", "std") and x.dtype.kind != "c", f"applies {name} to a selection"
    )
    return cast(_moment_of_selected(name, x, axes, ddof), dtype)


def _is_stack(x: Node, axes: Sequence[int]) -> bool:
    is_joined = x.kind is nodes.Kind.CONCATENATE and x.detail in axes
    return is_joined and len(x.operands) == x.shape[x.detail] <= STACKED_MAX


def _of_stack(name: str, x: Node, axes: Sequence[int], dtype: DTypeLike | None) -> Node:
    """Combine the layers of a stack element-wise, so that the stack is never made."""
    if name == "mean":
        count = math.prod(x.shape[axis] for axis in axes)
        return combined("divide", _of_stack("sum", x, axes, dtype), count)
    if _is_stack(x, axes):
        layers = (_of_stack(name, layer, axes, dtype) for layer in x.operands)
        return functools.reduce(functools.partial(combined, PAIRWISE[name]), layers)
    is_single = all(x.shape[axis] == 1 for axis in axes)
    return cast(x, dtype) if is_single else reduced(name, cast(x, dtype), axes, dtype)


def _reduction(
    name: str,
    a: Value,
    axis: Value,
    dtype: DTypeLike | None,
    out: Any,
    keepdims: Any,
    where: Value,
    ddof: Any = 0,
) -> Tracer:
    x, ddof = _array(a), concrete(ddof)
    if x.mask is not None:
        is_whole = axis in (None, 0, -1) and not keepdims and where is True
        require(is_whole, SELECTED_AXIS)
    axes = _axes(axis, x.ndim) if x.mask is None else range(x.mask.ndim)
    result = _dtype(name, x.dtype, None if dtype is None else np.dtype(dtype))
    if dtype is not None:
        fits = result.kind in "fc" or name.endswith(("sum", "prod"))
        require(
            fits and np.can_cast(x.dtype, result, "same_kind") and result != BOOL,
            "reduces in a narrower dtype",
        )
        x = converted(x, result)
    x = converted(x, BOOL) if name in ("any", "all") else x
    name = name.removeprefix("nan") if x.dtype.kind in "biu" else name
    require(x.dtype.kind != "c" or name in ("sum", "mean"), f"applies {name} to complex numbers")
    if where is not True:
        require(
            node_of(where).dtype == BOOL and not name.endswith(("min", "max")),
            "reduces with where=",
        )
        x = x.selected(Tracer(nodes.broadcast(node_of(where), x.shape)))
    if x.mask is not None:
        return _finished(_of_selected(name, x, axes, result, ddof), axes, keepdims, out)
    node = x.elements
    if (_is_stack(node, axes) or not axes) and (name in PAIRWISE or name == "mean"):
        return _finished(_of_stack(name, node, axes, result), axes, keepdims, out)
    require(axes and ddof < math.prod(x.shape[i] for i in axes), "reduces too few elements")
    return _finished(reduced(name, node, axes, result, ddof), axes, keepdims, out)


@rule_family(("numpy", "ndarray"), ("sum", "prod", "mean"))
@rule_family("numpy", ("nansum", "nanprod", "nanmean"))
def _sum(
    name: str,
    a: Value,
    /,
    axis: Value = None,
    dtype: DTypeLike | None = None,
    out: Value = None,
    keepdims: Value = False,
    *,
    where: Value = True,
) -> Tracer:
    return _reduction(name, a, axis, dtype, out, keepdims, where)


@rule_family(("numpy", "ndarray"), ("var", "std"))
@rule_family("numpy", ("nanvar", "nanstd"))
def _spread(
    name: str,
    a: Value,
    /,
    axis: Value = None,
    dtype: DTypeLike | None = None,
    out: Value = None,
    ddof: Value = 0,
    keepdims: Value = False,
    *,
    where: Value = True,
) -> Tracer:
    return _reduction(name, a, axis, dtype, out, keepdims, where, ddof)


@rule_family(("numpy", "ndarray"), ("min", "max", "any", "all"))
@rule_family("numpy", ("amin", "amax", "nanmin", "nanmax"))
def _extreme(
    name: str,
    a: Value,
    /,
    axis: Value = None,
    out: Value = None,
    keepdims: Value = False,
    *,
    initial: Value = None,
    where: Value = True,
) -> Tracer:
    name = name.replace("am", "m")
    if initial is None:
        return _reduction(name, a, axis, None, out, keepdims, where)
    require(
        name in ("min", "max") and node_of(where).dtype == BOOL, f"gives {name} an initial value"
    )
    x = _array(a)
    first = nodes.constant(np.array(concrete(initial), x.dtype).reshape(()))
    require(x.mask is None or (axis is None and where is True and not keepdims), SELECTED_AXIS)
    if where is not True:
        x = x.selected(Tracer(nodes.broadcast(node_of(where), x.shape)))
    result = _reduction(name, Tracer(x.filled(first)), axis, None, out, keepdims, True)
    return array_or_scalar(combined(PAIRWISE[name], result.elements, first))


@rule("numpy")
def _ptp(a: Value, axis: Value = None, *, keepdims: Value = False) -> Tracer:
    return call(np.subtract, *(_extreme(name, a, axis, None, keepdims) for name in ("max", "min")))


@rule("numpy")
def _count_nonzero(a: Value, axis: Value = None, *, keepdims: bool = False) -> Tracer:
    return _reduction("sum", converted(a, BOOL), axis, None, None, keepdims, True)


def _along(a: Value, axis: Value) -> tuple[Node, int]:
    """Return an array and an axis, for a function that flattens the array if there is no axis."""
    x = node_of(a)
    x = nodes.reshaped(x, (x.size,)) if axis is None else x
    return x, normalize_axis_index(concrete(axis) or 0, x.ndim)


@rule_family(("numpy", "ndarray"), ("argmin", "argmax"))
def _position(
    name: str, a: Value, /, axis: Value = None, out: Value = None, *, keepdims: Value = False
) -> Tracer:
    x, at = _along(a, axis)
    require(x.dtype.kind != "c", f"applies {name} to complex numbers")
    node = reduced(name, x, [at], INT64)
    if axis is None and keepdims:
        node = nodes.reshaped(node, (1,) * node_of(a).ndim)
    return _finished(node, [at], keepdims, out)


def _scan(arrays: Sequence[Any], axes: tuple[int, ...], name: str) -> Any:
    return routine(name)(arrays[0], axes[0])


def _scanned(name: str, x: Node, axis: int) -> Node:
    require(x.dtype.kind != "c" or name == "cumsum", f"applies {name} to complex numbers")
    return nodes.operated(Operation(_scan, (name,), (axis,), cost_ns=2), [x], x.shape, x.dtype)


@rule_family(("numpy", "ndarray"), ("cumsum", "cumprod"))
@rule_family("numpy", ("nancumsum", "nancumprod"))
def _cumulative(
    name: str, a: Value, /, axis: Value = None, dtype: DTypeLike | None = None, out: Value = None
) -> Tracer:
    x, at = _along(a, axis)
    result = _dtype(name, x.dtype, None if dtype is None else np.dtype(dtype))
    require(result != BOOL, "accumulates truths")
    if name.startswith("nan"):
        x = arithmetic.where(combined("equal", x, x, BOOL), x, NEUTRAL[name[6:]])
    return written(
        Tracer(_scanned(name.removeprefix("nan"), cast(x, result), at)), out, casting="no"
    )


def _reduce(
    ufunc: np.ufunc,
    array: Value,
    /,
    axis: Value = 0,
    dtype: DTypeLike | None = None,
    out: Value = None,
    keepdims: Value = False,
) -> Tracer:
    require(
        ufunc.__name__ in FOLDS and getattr(np, ufunc.__name__) is ufunc,
        f"reduces with {ufunc.__name__}",
    )
    return _reduction(FOLDS[ufunc.__name__], array, axis, dtype, out, keepdims, True)


def _accumulate(
    ufunc: np.ufunc,
    array: Value,
    /,
    axis: Value = 0,
    dtype: DTypeLike | None = None,
    out: Value = None,
) -> Tracer:
    name = SCANS.get(ufunc.__name__) if getattr(np, ufunc.__name__, None) is ufunc else None
    require(name and axis is not None, f"accumulates with {ufunc.__name__}")
    if name in ("cumsum", "cumprod"):
        return _cumulative(name, array, axis, dtype, out)
    x, at = _along(array, axis)
    return written(Tracer(_scanned(str(name), cast(x, dtype or x.dtype), at)), out, casting="no")


def _reduceat(ufunc: np.ufunc, array: Value, /, indices: Value, axis: int = 0) -> Tracer:
    """Only parts of equal length are translated."""
    x, at = _along(array, axis)
    starts, length = np.asarray(concrete(indices)), x.shape[at]
    size = length // max(len(starts), 1)
    is_regular = starts.dtype.kind == "i" and np.array_equal(starts, range(0, length, size))
    require(is_regular and length % size == 0, "calls reduceat for parts of different lengths")
    parts = nodes.reshaped(x, (*x.shape[:at], len(starts), size, *x.shape[at + 1 :]))
    return _reduce(ufunc, Tracer(parts), at + 1)


UFUNC_METHODS["reduceat"] = Rule(_reduceat, folds=False)
UFUNC_METHODS.update(reduce=Rule(_reduce, folds=False), accumulate=Rule(_accumulate, folds=False))


def _order(arrays: Sequence[Any], axes: tuple[int, ...], name: str) -> Any:
    return routine(name)(arrays[0], axes[0], False)


@rule("numpy")
def _sort(a: Value, axis: Value = -1, kind: Any = None, *, stable: Any = None) -> Tracer:
    np.sort([], kind=kind, stable=stable)
    x, at = _along(a, axis)
    require(x.dtype.kind != "c", "sorts complex numbers")
    return Tracer(
        nodes.operated(
            Operation(_order, ("sort",), (at,), cost_ns=SORT_NS), [x], x.shape, x.dtype, x.bounds
        )
    )


@rule("ndarray", "sort", folds=False)
def _sort_in_place(
    a: Tracer, /, axis: int = -1, kind: Value = None, *, stable: Value = None
) -> None:
    a.write(_sort(a, int(axis), kind, stable=stable).elements)


@rule(("numpy", "ndarray"))
def _argsort(a: Value, /, axis: Value = -1, kind: Value = None, *, stable: Value = None) -> Tracer:
    x, at = _along(a, axis)
    is_stable = (kind in ("stable", "mergesort")) != bool(stable) and x.dtype.kind != "c"
    require(
        is_stable, 'calls argsort without kind="stable", so the order of equal elements is open'
    )
    operation = Operation(_order, ("argsort",), (at,), cost_ns=3 * SORT_NS)
    return Tracer(nodes.operated(operation, [x], x.shape, INT64, (0, x.shape[at] - 1)))


def _ranks(arrays: Sequence[Any], axes: tuple[int, ...], name: str, q: Any, method: str) -> Any:
    """The first axis has length 1, and receives the quantiles."""
    if q is None:
        return getattr(quantiles, name)(arrays[0], axis=axes, keepdims=True)
    result = quantiles.unchecked(name, arrays[0], list(q), axes, method, True)
    return make.slice(make.swapaxes(result, 0, axes[0] + 1), (0,))


def _interpolated_infinities(x: Node, axes: Sequence[int], shares: Any, skips_nan: bool) -> Node:
    """Return NumPy's linear quantiles of `x` as if all its finite elements were zero.

    NumPy's formula often gives NaN next to an infinity, where the engine gives the limit. Adding
    this result to the engine's therefore gives NumPy's. The shares are along a new first axis.
    """

    def count(value: Node | float) -> Node:
        return reduced("sum", cast(combined("equal", x, value, BOOL), float), axes, float)

    negative, positive = count(-np.inf), count(np.inf)
    total = count(x) if skips_nan else nodes.constant(float(x.size // negative.size))
    last, first_positive = combined("subtract", total, 1), combined("subtract", total, positive)
    place = combined("multiply", last, nodes.constant(shares.reshape(-1, *[1] * x.ndim)))

    def element(rank: Node) -> Node:
        is_positive = combined("greater_equal", rank, first_positive, BOOL)
        rest = arithmetic.where(is_positive, nodes.constant(np.inf), 0)
        return arithmetic.where(combined("greater_equal", rank, negative, BOOL), rest, -np.inf)

    below = mapped("floor", [place])
    low, high = element(below), element(combined("minimum", combined("add", below, 1), last))
    distance, beyond = combined("subtract", high, low), combined("subtract", place, below)
    from_low = combined("add", low, combined("multiply", distance, beyond))
    return arithmetic.where(
        combined("less", beyond, 0.5, BOOL), from_low, combined("subtract", high, distance)
    )


def _quantiles_of_selected(name: str, a: Any, q: Any, method: str) -> Tracer:
    """The elements that are not selected become NaN, and are skipped."""
    require(a.dtype.kind == "f" or q is None, f"applies {name} to a selection of integers")
    x, axes = a if a.dtype.kind == "f" else converted(a, float), range(a.mask.ndim)
    skipping = f"nan{name.removeprefix('nan')}"
    result = _quantiles(skipping, Tracer(x.filled(np.nan)), q, None, False, method)
    if name == skipping:
        require(result.ndim == 0, f"applies {name} to a selection")  # an empty one gives a number
        return result
    has_nan = _of_selected("any", call(np.isnan, x), axes, BOOL, 0)
    node = arithmetic.where(
        mapped("logical_not", [nodes.squeezed(has_nan, axes)]), result.elements, np.nan
    )
    if q is not None:
        node = _if_any(node, a.mask, IndexError, "a quantile of an empty selection")
    return array_or_scalar(node)


def _quantiles(name: str, a: Any, q: Any, axis: Any, keepdims: Any, method: str) -> Tracer:
    if getattr(a, "mask", None) is not None and axis is None and not keepdims:
        return _quantiles_of_selected(name, a, q, method)
    x = node_of(a)
    axes, options = _axes(axis, x.ndim), {} if q is None else {"q": q, "method": method}
    sample = np.asarray(getattr(np, name)(np.ones(1, x.dtype), **options))
    require(
        x.dtype.kind in "iuf" and sample.ndim < 2 and axes, f"applies {name} to other than numbers"
    )
    along = (0, *(at + 1 for at in sorted(axes)))
    operation = Operation(
        _ranks,
        (name, None if q is None else tuple(np.ravel(q).tolist()), method),
        along,
        cost_ns=SORT_NS,
        call_ns=15_000,
    )
    shape = (sample.size, *nodes.with_length(x.shape, axes, 1))
    node = nodes.operated(operation, [nodes.broadcast(x, (1, *x.shape))], shape, sample.dtype)
    if q is not None and x.dtype.kind == "f" and method in INTERPOLATING:
        require(method == "linear", f"applies {name} to floats with the method {method}")
        shares = np.divide(q, 100) if name.endswith("percentile") else np.asarray(q)
        if shares.dtype.kind == "f":  # NumPy does not interpolate for integers
            infinities = _interpolated_infinities(
                x, axes, shares.astype(float), name.startswith("nan")
            )
            node = combined("add", node, cast(infinities, node.dtype))
    return array_or_scalar(nodes.squeezed(node, along[sample.ndim : 1 if keepdims else None]))


@rule_family("numpy", ("median", "nanmedian"))
def _median(name: str, a: Value, axis: Value = None, *, keepdims: Value = False) -> Tracer:
    return _quantiles(name, a, None, axis, keepdims, "")


@rule_family("numpy", ("quantile", "nanquantile", "percentile", "nanpercentile"))
def _quantile(
    name: str,
    a: Value,
    q: Value,
    axis: Value = None,
    *,
    method: str = "linear",
    keepdims: Value = False,
) -> Tracer:
    return _quantiles(name, a, concrete(q), axis, keepdims, method)
