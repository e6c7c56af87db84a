# SPDX-License-Identifier: Apache-2.0
"""Least squares with a known matrix, and lines and covariances of selections."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import numpy as np

from tessera.array._translate import nodes
from tessera.array._translate.arithmetic import BOOL, cast, combined, mapped, reduced, where
from tessera.array._translate.callables import Bound, Raised
from tessera.array._translate.declined import require
from tessera.array._translate.nodes import Node, Operation
from tessera.array._translate.registry import rule
from tessera.array._translate.rules.linear import matmul
from tessera.array._translate.rules.shapes import array_of
from tessera.array._translate.values import (
    Tracer,
    Unknown,
    Value,
    concrete,
    converted,
    is_concrete,
    node_of,
)
from tessera.array._translate.warning import warn_of_rank

if TYPE_CHECKING:
    from tessera.array._translate.interpreter import Interpreter

CONDITION_MAX = 1e6  # beyond which LAPACK's rounding errors are a visible part of its results
DETAILS = (Unknown("the residuals, the rank or the singular values of a fit"),) * 3


def _solved(matrix: Any, y: Node, cutoff: float) -> tuple[Node, Node]:
    """Return the solution in float64, and the largest magnitude in `y`."""
    is_real = matrix.dtype.kind in "iuf" and y.dtype.kind in "iuf" and np.isfinite(matrix).all()
    require(is_real and matrix.ndim == 2 and y.ndim in (1, 2), "fits such arrays")
    values = np.linalg.svd(matrix := matrix.astype(float), compute_uv=False)
    is_sound = values[-1] > values[0] * max(1 / CONDITION_MAX, 2 * cutoff)
    require(is_sound and len(values) == matrix.shape[1], "makes a fit that is poorly conditioned")
    result = matmul(Tracer(nodes.constant(np.linalg.pinv(matrix))), Tracer(y := cast(y, float)))
    peaks = reduced("max", mapped("abs", [y]), [0], float)
    peak = reduced("max", peaks, [1], float) if y.ndim > 1 else peaks
    # LAPACK scales all columns by the peak, so an infinite one spoils them all.
    is_finite = combined("less", peaks, np.inf, BOOL), combined("not_equal", peak, np.inf, BOOL)
    return where(mapped("logical_and", is_finite), result.elements, np.nan), peak


def _fitted(a: Value, b: Value, cutoff: Value) -> tuple[Tracer, Node]:
    matrix, y = np.asarray(concrete(a)), node_of(b)
    is_short = matrix.dtype == y.dtype == np.float32
    least = float(np.finfo(np.float32 if is_short else float).eps)
    result, peak = _solved(matrix, y, max(concrete(cutoff) or 0, least))
    return Tracer(cast(result, np.float32) if is_short else result), peak


@rule("numpy.linalg", "lstsq")
def _least_squares(a: Value, b: Value, rcond: Value = None) -> tuple[Value, ...]:
    return _fitted(a, b, rcond)[0], *DETAILS


@rule("scipy.linalg", "lstsq", takes_interpreter=True)
def _checked_least_squares(
    interpreter: Interpreter, /, a: Value, b: Value, cond: Value = None
) -> Value:
    require(all(node_of(x).dtype.char in "fd" for x in (a, b)), "fits such arrays")
    result, peak = _fitted(a, b, cond)
    if not interpreter.truth(Tracer(mapped("isfinite", [peak], BOOL))):
        raise Raised(ValueError(), "array must not contain infs or NaNs")
    return result, *DETAILS


def _line(x: Any, y: Any, eps: float) -> tuple[Any, Any, Any]:
    """Return what `polyfit` does, whether it warns, and whether it fails. This is interpreted.

    `polyfit` scales both columns to length 1. Their cosine then gives the singular values.
    """
    count, middle, level = np.float64(x.size), x.mean(), y.mean()
    spread, product = ((x - middle) ** 2).sum(), ((x - middle) * (y - level)).sum()
    length = np.sqrt(spread + count * middle**2)
    cosine, sign = np.sqrt(count) * abs(middle) / length, np.where(middle < 0, -1.0, 1.0)
    is_deficient = np.sqrt(spread) / length <= (1 + cosine) * count * eps
    shared = (product + count * middle * level) / length + sign * np.sqrt(count) * level
    shared = shared / (2 + 2 * cosine)
    slope = np.where(is_deficient, shared / length, product / spread)
    intercept = np.where(is_deficient, sign * shared / np.sqrt(count), level - slope * middle)
    is_huge = length == np.inf
    result = np.array([np.where(is_huge, 0 * level, slope), np.where(is_huge, level, intercept)])
    return result, is_deficient | is_huge, ~np.isfinite(middle) | (length == 0)


@rule("numpy", takes_interpreter=True)
def _polyfit(interpreter: Interpreter, /, x: Value, y: Value, deg: int) -> Value:
    x, y, degree = array_of(x), array_of(y), concrete(deg)
    fits = x.dtype.kind in "iuf" and y.dtype.kind in "iuf" and x.ndim == 1 and x.mask is y.mask
    require(fits and (x.mask is not None or x.shape == y.shape[:1]), "fits such arrays")
    eps = float(np.finfo(x.dtype if x.dtype.kind == "f" else float).eps)
    if is_concrete(x):
        powers = np.vander(concrete(x) + 0.0, degree + 1)
        scale = np.sqrt((powers * powers).sum(axis=0))
        result = _solved(powers / scale, node_of(y), len(powers) * eps)[0]
        return Tracer(
            combined("divide", result, nodes.constant(scale[(..., *[None] * (y.ndim - 1))]))
        )
    require(degree == 1 and y.ndim == 1, "fits more than a line at places that are not known")
    require(not any(one.keeps_filters for one in interpreter.contexts), "filters a fit's warnings")
    if x.mask is not None and not interpreter.truth(interpreter.attribute(x, "size")):
        raise Raised(TypeError(), "expected non-empty vector for x")
    wide = [converted(one, float) for one in (x, y)]
    line, warns, fails = interpreter.items(
        interpreter.call(interpreter.environment.value(_line), [*wide, eps], {})
    )
    if interpreter.truth(fails):
        raise Raised(np.linalg.LinAlgError(), "SVD did not converge in Linear Least Squares")
    interpreter.warn(Operation(warn_of_rank), node_of(warns))
    return line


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
