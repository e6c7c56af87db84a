# SPDX-License-Identifier: Apache-2.0
"""Least squares, and covariances of selections.

A known matrix is inverted once, so its fit is a matrix product. Any other fit is left to the
engine, which solves it for each series.
"""

from __future__ import annotations

import operator
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any, NamedTuple

import numpy as np

from tessera.array._base.calls import make
from tessera.array._ops.statistics.series import FIT_FIELDS, cutoff_of
from tessera.array._translate import nodes
from tessera.array._translate.arithmetic import BOOL, cast, combined, mapped, reduced, where
from tessera.array._translate.callables import Bound
from tessera.array._translate.declined import require
from tessera.array._translate.nodes import Node
from tessera.array._translate.registry import rule
from tessera.array._translate.rules.indexing import SelectedRows
from tessera.array._translate.rules.linear import matmul
from tessera.array._translate.rules.series import (
    for_each_series,
    raise_if,
    warn_if,
    with_shared_mask,
)
from tessera.array._translate.rules.shapes import array_of
from tessera.array._translate.values import (
    Tracer,
    Unknown,
    Value,
    concrete,
    converted,
    node_of,
)

if TYPE_CHECKING:
    from tessera.array._translate.interpreter import Interpreter

CONDITION_MAX = 1e6  # beyond which LAPACK's rounding errors are a visible part of its results
DEGREE_MAX = 5  # of a polynomial whose condition is not known
COLUMNS_MAX = 12  # TESS_FIT_TERMS_MAX
DETAILS = (Unknown("the residuals, the rank or the singular values of a fit"),) * 3


class _Fit(NamedTuple):
    """The coefficients, and the members of `tess_fit_field`."""

    coefficients: Node
    residual: Node
    rank: Node
    points: Node
    zero_columns: Node


def _peaks(y: Node) -> Node:
    return reduced("max", mapped("abs", [cast(y, float)]), [0], float)


def _unless_infinite(solution: Node, y: Node) -> Node:
    """LAPACK scales all columns of `y` by their peak, so an infinite one spoils them all."""
    if y.ndim == 1:
        return solution
    peak = reduced("max", _peaks(y), [1], float)
    return where(combined("not_equal", peak, np.inf, BOOL), solution, np.nan)


def _solved(matrix: Any, y: Node, cutoff: float) -> Node:
    """Return the solution for a known matrix, in float64."""
    require(np.isfinite(matrix).all(), "makes a fit whose matrix is not finite")
    values = np.linalg.svd(matrix := matrix.astype(float), compute_uv=False)
    is_sound = values[-1] > values[0] * max(1 / CONDITION_MAX, 2 * cutoff)
    require(is_sound and len(values) == matrix.shape[1], "makes a fit that is poorly conditioned")
    result = matmul(Tracer(nodes.constant(np.linalg.pinv(matrix))), Tracer(cast(y, float)))
    is_finite = combined("less", _peaks(y), np.inf, BOOL)
    return _unless_infinite(where(is_finite, result.elements, np.nan), y)


def _fit(arrays: Sequence[Any], axis: int, degree: int | None, cutoff: float) -> Any:
    y, mask, *vectors = arrays
    if degree is None:
        return make.lstsq_along_axis(vectors, y, axis, None, mask, cutoff)
    weights = vectors[1] if len(vectors) > 1 else None
    return make.polyfit_along_axis(vectors[0], y, degree, axis, weights, mask, cutoff)


def _as_column(vector: Node, y: Node) -> Node:
    return nodes.reshaped(vector, (vector.size, 1)[: y.ndim])


def _fitted(
    vectors: Sequence[Node], y: Node, mask: Node | None, degree: int | None, rcond: float | None
) -> _Fit:
    """Fit each series. `vectors` has the columns, or else x and any weights."""
    require(
        rcond is None or (rcond != 0 and rcond < 1), "makes a fit with an rcond of 0 or at least 1"
    )
    terms = len(vectors) if degree is None else degree + 1
    operands = [y, mask or nodes.full(y.shape, True, BOOL), *(_as_column(x, y) for x in vectors)]
    fields = for_each_series(
        _fit, operands, 0, terms + FIT_FIELDS, degree, cutoff_of(rcond), call_ns=30_000
    )
    details = (nodes.part(fields, 0, terms + i, 1) for i in range(FIT_FIELDS))
    return _Fit(_unless_infinite(nodes.part(fields, 0, 0, terms), y), *details)


def _fail_if(interpreter: Interpreter, condition: Node) -> None:
    message = "SVD did not converge in Linear Least Squares"
    raise_if(interpreter, condition, np.linalg.LinAlgError, message)


def _system(a: Value, b: Value) -> tuple[Node, Node, Node | None]:
    """Return both sides of `lstsq`, and the mask that has selected their rows."""
    matrix, rows = (a.matrix, a.rows) if type(a) is SelectedRows else (node_of(a), None)
    (y,), mask = with_shared_mask("lstsq", b)
    require(mask is rows, "calls lstsq on arrays that are not selected by the same mask")
    require(matrix.dtype.kind in "iuf", "calls lstsq on booleans or complex numbers")
    fits = matrix.ndim == 2 and y.ndim in (1, 2) and matrix.shape[0] == y.shape[0]
    require(fits, "calls lstsq on arrays whose shapes do not match")
    return matrix, y, mask


@rule("numpy.linalg", takes_interpreter=True)
def _lstsq(interpreter: Interpreter, /, a: Value, b: Value, rcond: Value = None) -> Value:
    matrix, y, mask = _system(a, b)
    dtype = np.dtype(np.float32 if matrix.dtype == y.dtype == np.float32 else float)
    if matrix.value is not None and mask is None:
        result = _solved(matrix.value, y, concrete(rcond) or 0)
    else:
        count = matrix.shape[1]
        require(
            0 < count <= COLUMNS_MAX,
            f"calls lstsq with more than {COLUMNS_MAX} columns that depend on the chunk",
        )
        columns = [nodes.part(matrix, 1, j, 1) for j in range(count)]
        fit = _fitted(columns, y, mask, None, concrete(rcond))
        _fail_if(interpreter, combined("less", fit.rank, 0, BOOL))
        result = where(cast(fit.points, BOOL), fit.coefficients, 0)
    return Tracer(cast(result, dtype)), *DETAILS


@rule("scipy.linalg", "lstsq", takes_interpreter=True)
def _checked_lstsq(interpreter: Interpreter, /, a: Value, b: Value, cond: Value = None) -> Value:
    matrix, y, mask = _system(a, b)
    require(matrix.dtype.kind == y.dtype.kind == "f", "calls scipy.linalg.lstsq on integers")
    for x in (matrix, y):
        if x.value is None or not np.isfinite(x.value).all():
            is_bad = mapped("logical_not", [mapped("isfinite", [x], BOOL)])
            is_bad = is_bad if mask is None else where(_as_column(mask, x), is_bad, False)
            raise_if(interpreter, is_bad, ValueError, "array must not contain infs or NaNs")
    eps = float(np.finfo(np.result_type(matrix.dtype, y.dtype)).eps)
    return _lstsq(interpreter, a, b, eps if cond is None else cond)


def _known_polynomial(x: Any, y: Node, degree: int, rcond: float | None) -> Node:
    powers = np.vander(x, degree + 1)
    scale = np.sqrt((powers * powers).sum(axis=0))
    result = _solved(
        powers / scale, y, len(x) * float(np.finfo(x.dtype).eps) if rcond is None else rcond
    )
    return combined("divide", result, _as_column(nodes.constant(scale), y))


def _polynomial(
    interpreter: Interpreter, name: str, given: Sequence[Value], deg: Value, rcond: Value
) -> Node:
    """Return the coefficients for y, x and the weights, from the highest power to the lowest."""
    (y, *vectors), mask = with_shared_mask("polyfit", *(given[:2] if given[2] is None else given))
    fits = y.ndim in (1, 2) and all(x.shape == y.shape[:1] for x in vectors)
    require(fits, "calls polyfit on arrays whose shapes do not match")
    degree = operator.index(concrete(deg))
    if vectors[0].value is not None and len(vectors) == 1 and mask is None:
        return _known_polynomial(vectors[0].value + 0.0, y, degree, concrete(rcond))
    require(
        1 <= degree <= DEGREE_MAX,
        f"calls polyfit with a degree outside 1 to {DEGREE_MAX} and weights or an unknown x",
    )
    fit = _fitted(vectors, y, mask, degree, concrete(rcond))
    if mask is not None:
        is_empty = combined("equal", fit.points, 0, BOOL)
        raise_if(interpreter, is_empty, TypeError, "expected non-empty vector for x")
    fails = combined("less", fit.rank, 0, BOOL)
    if name == "polyfit":  # It divides each column by its length, even if that is 0.
        fails = combined("logical_or", fails, cast(fit.zero_columns, BOOL))
    _fail_if(interpreter, fails)
    warn_if(interpreter, combined("less_equal", fit.rank, degree, BOOL), name)
    return fit.coefficients


@rule("numpy", takes_interpreter=True)
def _polyfit(
    interpreter: Interpreter,
    /,
    x: Value,
    y: Value,
    deg: Value,
    rcond: Value = None,
    *,
    w: Value = None,
) -> Tracer:
    return Tracer(_polynomial(interpreter, "polyfit", (y, x, w), deg, rcond))


@rule("numpy.polynomial.polynomial", "polyfit", takes_interpreter=True)
def _ascending_polyfit(
    interpreter: Interpreter,
    /,
    x: Value,
    y: Value,
    deg: Value,
    rcond: Value = None,
    *,
    w: Value = None,
) -> Tracer:
    # NumPy would round the powers to float32, which visibly changes the result.
    require(
        array_of(x).dtype != np.float32,
        "calls polynomial.polyfit with x in float32 instead of float64",
    )
    result = _polynomial(interpreter, "polynomial", (y, x, w), deg, rcond)
    return Tracer(nodes.part(result, 0, result.shape[0] - 1, result.shape[0], -1))


@rule("numpy", folds=False, takes_interpreter=True)
def _poly1d(interpreter: Interpreter, coefficients: Value, /) -> Bound:
    """The polynomial can only be called."""
    require(len(array_of(coefficients).shape) == 1, "makes a polynomial of a matrix")
    return Bound(interpreter.environment.value(np.polyval), array_of(coefficients))


def _covariances(x: Any, y: Any) -> Any:
    """This is interpreted."""
    x, y = x - x.mean(), y - y.mean()
    sums = np.array([[(x * x).sum(), (x * y).sum()], [(x * y).sum(), (y * y).sum()]])
    return sums * (1 / np.maximum(np.float64(x.size) - 1, 0))


@rule("numpy", takes_interpreter=True)
def _cov(
    interpreter: Interpreter, /, m: Value, y: Value = None, *args: Value, **options: Value
) -> Any:
    if (mask := getattr(m, "mask", None)) is None:
        return NotImplemented
    is_plain = args in ((), (True,)) and options in ({}, {"dtype": None})
    require(is_plain and getattr(y, "mask", None) is mask, "takes the covariance of a selection")
    wide = [converted(one, float) for one in (m, y)]
    return interpreter.call(interpreter.environment.value(_covariances), wide, {})
