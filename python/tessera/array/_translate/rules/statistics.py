# SPDX-License-Identifier: Apache-2.0
"""The ranks, correlations and straight lines of `scipy.stats`."""

from __future__ import annotations

import sys
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any, NamedTuple

import numpy as np
from numpy.lib.array_utils import normalize_axis_index

from tessera.array._base.calls import make
from tessera.array._ops.statistics.correlation import ALTERNATIVES, RANK_METHODS
from tessera.array._translate import nodes
from tessera.array._translate.arithmetic import BOOL, INT64, cast, combined, mapped, where
from tessera.array._translate.declined import require
from tessera.array._translate.nodes import Node, Operation
from tessera.array._translate.registry import rule
from tessera.array._translate.rules.series import (
    anywhere,
    flat,
    for_each_series,
    raise_if,
    warn_if,
    with_shared_mask,
)
from tessera.array._translate.values import (
    Record,
    Tracer,
    Value,
    array_or_scalar,
    concrete,
    node_of,
)

if TYPE_CHECKING:
    from tessera.array._translate.interpreter import Interpreter

SCIPY_MIN = "1.18.0"  # Earlier versions treat short and constant series differently.


class _Samples(NamedTuple):
    """Pairs of series along an axis, and the points that count."""

    x: Node
    y: Node
    mask: Node | None
    axis: int


class _Line(NamedTuple):
    """The members of `tess_linregress_field`."""

    slope: Node
    intercept: Node
    rvalue: Node
    pvalue: Node
    stderr: Node
    intercept_stderr: Node
    points: Node
    x_mean: Node
    y_mean: Node
    x_std: Node
    y_std: Node


def _rank(arrays: Sequence[Any], axes: tuple[int], method: str, skips_nan: bool) -> Any:
    return make.rankdata(arrays[0], axes[0], RANK_METHODS.index(method), skips_nan)


def _ranks(
    x: Node, axis: int, method: str = "average", skips_nan: bool = True, dtype: Any = float
) -> Node:
    operation = Operation(
        _rank, (method, skips_nan), (axis,), cost_ns=60, speed_up=6, call_ns=60_000
    )
    return nodes.operated(operation, [x], x.shape, dtype, (0, x.shape[axis]))


def _apply_policy(interpreter: Interpreter, is_nan: Node, nan_policy: Value) -> None:
    require(nan_policy in ("propagate", "omit", "raise"), "has an invalid nan_policy")
    if nan_policy == "raise":
        raise_if(interpreter, is_nan, ValueError, "The input contains nan values")


@rule("scipy.stats", takes_interpreter=True)
def _rankdata(
    interpreter: Interpreter,
    /,
    a: Value,
    method: str = "average",
    *,
    axis: Value = None,
    nan_policy: Value = "propagate",
) -> Tracer:
    x = flat(node_of(a)) if axis is None else node_of(a)
    require(x.dtype.kind != "c", "calls rankdata on complex numbers")
    along, is_nan = normalize_axis_index(concrete(axis) or 0, x.ndim), mapped("isnan", [x], BOOL)
    dtype = sys.modules["scipy.stats"].rankdata(np.ones(1, x.dtype), concrete(method)).dtype
    _apply_policy(interpreter, is_nan, nan_policy)
    # Ranks that are integers become floats if there is any NaN.
    if dtype == INT64 and x.dtype.kind == "f" and interpreter.truth(Tracer(anywhere(is_nan))):
        dtype = float
    return Tracer(_ranks(x, along, method, nan_policy == "omit", dtype))


def _samples(
    interpreter: Interpreter,
    name: str,
    pair: Sequence[Value],
    axis: Value,
    nan_policy: Value = "propagate",
) -> _Samples:
    version = np.lib.NumpyVersion(sys.modules["scipy"].__version__)
    require(version >= SCIPY_MIN, f"calls {name} of a SciPy before {SCIPY_MIN}")
    (x, y), mask = with_shared_mask(name, *pair)
    if axis is None:
        require(x.shape == y.shape, f"calls {name} with axis=None on arrays of different shapes")
        x, y = flat(x), flat(y)
    shape = np.broadcast_shapes(x.shape, y.shape)
    along = normalize_axis_index(concrete(axis) or 0, len(shape))
    fits = x.shape[along - len(shape)] == y.shape[along - len(shape)] > 1
    require(fits, f"calls {name} on a series with fewer than 2 points")
    x, y = nodes.broadcast(x, shape), nodes.broadcast(y, shape)
    is_nan = mapped("logical_or", [mapped("isnan", [one], BOOL) for one in (x, y)])
    _apply_policy(interpreter, is_nan if mask is None else where(mask, is_nan, False), nan_policy)
    if nan_policy == "omit":
        is_known = mapped("logical_not", [is_nan])
        mask = is_known if mask is None else combined("logical_and", mask, is_known)
    return _Samples(x, y, mask, along)


def _ranked(samples: _Samples) -> _Samples:
    """Replace the points that count by their ranks among each other."""

    def ranks(x: Node) -> Node:
        if samples.mask is not None:
            # NaN needs floats, which can hold the ranks of all integers but not their values.
            x = where(samples.mask, x if x.dtype.kind == "f" else _ranks(x, samples.axis), np.nan)
        return _ranks(x, samples.axis)

    return samples._replace(x=ranks(samples.x), y=ranks(samples.y))


def _regress(arrays: Sequence[Any], axis: int, alternative: int) -> Any:
    x, y, mask = arrays
    return make.linregress(x, y, axis, mask, alternative)


def _line(samples: _Samples, alternative: Value) -> _Line:
    x, y, mask, axis = samples
    operands, count = [x, y, mask or nodes.full(x.shape, True, BOOL)], len(_Line._fields)
    fields = for_each_series(
        _regress, operands, axis, count, ALTERNATIVES.index(alternative), call_ns=250_000
    )
    return _Line(*(nodes.squeezed(nodes.part(fields, axis, i, 1), [axis]) for i in range(count)))


def _is_constant(line: _Line, std: Node) -> Node:
    return where(combined("greater", line.points, 1, BOOL), combined("equal", std, 0, BOOL), False)


def _correlation(
    interpreter: Interpreter, line: _Line, pair_pvalue: Node | float, dtype: Any
) -> Record:
    """Return the result of a test for correlation. Series of two points get `pair_pvalue`."""
    warn_if(interpreter, _is_constant(line, combined("fmin", line.x_std, line.y_std)), "constant")
    pvalue = where(combined("not_equal", line.points, 2, BOOL), line.pvalue, pair_pvalue)
    varies = combined("not_equal", line.y_std, 0, BOOL)
    r, p = (array_or_scalar(cast(where(varies, x, np.nan), dtype)) for x in (line.rvalue, pvalue))
    return Record((r, p), statistic=r, correlation=r, pvalue=p)


@rule("scipy.stats", folds=False, takes_interpreter=True)
def _pearsonr(
    interpreter: Interpreter,
    /,
    x: Value,
    y: Value,
    *,
    alternative: Value = "two-sided",
    axis: Value = 0,
) -> Record:
    samples = _samples(interpreter, "pearsonr", (x, y), axis)
    line, dtype = _line(samples, alternative), np.result_type(samples.x.dtype, samples.y.dtype, 1.0)
    if samples.mask is not None:
        is_short = combined("less", line.points, 2, BOOL)
        raise_if(interpreter, is_short, ValueError, "`x` and `y` must have length at least 2.")
    varies = combined("greater", combined("fmin", line.x_std, line.y_std), 0, BOOL)
    for mean, std in ((line.x_mean, line.x_std), (line.y_mean, line.y_std)):
        norm = combined("multiply", std, mapped("sqrt", [line.points]))
        limit = combined("multiply", mapped("abs", [mean]), np.finfo(dtype).eps ** 0.75)
        warn_if(
            interpreter,
            where(varies, combined("less", norm, limit, BOOL), False),
            "nearly constant",
        )
    return _correlation(interpreter, line, mapped("abs", [line.rvalue]), dtype)


@rule("scipy.stats", folds=False, takes_interpreter=True)
def _spearmanr(
    interpreter: Interpreter,
    /,
    a: Value,
    b: Value = None,
    axis: Value = 0,
    nan_policy: Value = "propagate",
    alternative: Value = "two-sided",
) -> Record:
    require(b is not None, "calls spearmanr on a matrix instead of two vectors")
    require(
        nan_policy == "propagate",
        "calls spearmanr with a nan_policy instead of on a[mask], b[mask]",
    )
    samples = _samples(interpreter, "spearmanr", (a, b), axis)
    require(samples.x.ndim == 1, "calls spearmanr on a matrix instead of two vectors")
    require(not concrete(axis), "calls spearmanr with an axis other than 0 or None")
    dtype = np.result_type(samples.x.dtype, samples.y.dtype)
    samples = samples._replace(x=cast(samples.x, dtype), y=cast(samples.y, dtype))
    return _correlation(interpreter, _line(_ranked(samples), alternative), np.nan, float)


@rule("scipy.stats", folds=False, takes_interpreter=True)
def _linregress(
    interpreter: Interpreter,
    /,
    x: Value,
    y: Value,
    alternative: Value = "two-sided",
    *,
    axis: Value = 0,
    nan_policy: Value = "propagate",
) -> Record:
    samples = _samples(interpreter, "linregress", (x, y), axis, nan_policy)
    line = _line(samples, alternative)
    has_freedom = combined("not_equal", line.points, 2, BOOL)
    undefined = "pvalue", "stderr", "intercept_stderr"
    line = line._replace(**{x: where(has_freedom, getattr(line, x), np.nan) for x in undefined})
    if samples.mask is not None:
        warn_if(interpreter, combined("less", line.points, 2, BOOL), "small sample")
    names = _Line._fields[: _Line._fields.index("points")]
    fields = {name: array_or_scalar(getattr(line, name)) for name in names}
    return Record(list(fields.values())[:-1], **fields)
