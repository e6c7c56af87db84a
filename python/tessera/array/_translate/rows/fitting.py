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
from tessera.array._translate.rows.linear import matmul
from tessera.array._translate.rows.shapes import array_of
from tessera.array._translate.table import row
from tessera.array._translate.values import Chunk, Unknown, converted, is_known, known, node_of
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
    made = matmul(Chunk(nodes.constant(np.linalg.pinv(matrix))), Chunk(y := cast(y, float)))
    peaks = reduced("max", mapped("abs", [y]), [0], float)
    peak = reduced("max", peaks, [1], float) if y.ndim > 1 else peaks
    # LAPACK scales all columns by the peak, so an infinite one spoils them all.
    is_finite = combined("less", peaks, np.inf, BOOL), combined("not_equal", peak, np.inf, BOOL)
    return where(mapped("logical_and", is_finite), made.elements, np.nan), peak


def _fitted(a: Any, b: Any, cutoff: Any) -> tuple[Chunk, Node]:
    matrix, y = np.asarray(known(a)), node_of(b)
    is_short = matrix.dtype == y.dtype == np.float32
    least = float(np.finfo(np.float32 if is_short else float).eps)
    made, peak = _solved(matrix, y, max(known(cutoff) or 0, least))
    return Chunk(cast(made, np.float32) if is_short else made), peak


@row("numpy.linalg", "lstsq")
def _least_squares(a: Any, b: Any, rcond: Any = None) -> tuple[Any, ...]:
    return _fitted(a, b, rcond)[0], *DETAILS


@row("scipy.linalg", "lstsq", interprets=True)
def _checked_least_squares(python: Interpreter, /, a: Any, b: Any, cond: Any = None) -> Any:
    require(all(node_of(x).dtype.char in "fd" for x in (a, b)), "fits such arrays")
    made, peak = _fitted(a, b, cond)
    if not python.truth(Chunk(mapped("isfinite", [peak], BOOL))):
        raise Raised(ValueError(), "array must not contain infs or NaNs")
    return made, *DETAILS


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
    made = np.array([np.where(is_huge, 0 * level, slope), np.where(is_huge, level, intercept)])
    return made, is_deficient | is_huge, ~np.isfinite(middle) | (length == 0)


@row("numpy", interprets=True)
def _polyfit(python: Interpreter, /, x: Any, y: Any, deg: int) -> Any:
    x, y, degree = array_of(x), array_of(y), known(deg)
    fits = x.dtype.kind in "iuf" and y.dtype.kind in "iuf" and x.ndim == 1 and x.mask is y.mask
    require(fits and (x.mask is not None or x.shape == y.shape[:1]), "fits such arrays")
    eps = float(np.finfo(x.dtype if x.dtype.kind == "f" else float).eps)
    if is_known(x):
        powers = np.vander(known(x) + 0.0, degree + 1)
        scale = np.sqrt((powers * powers).sum(axis=0))
        made = _solved(powers / scale, node_of(y), len(powers) * eps)[0]
        return Chunk(combined("divide", made, nodes.constant(scale[(..., *[None] * (y.ndim - 1))])))
    require(degree == 1 and y.ndim == 1, "fits more than a line at places that are not known")
    require(not any(one.keeps_filters for one in python.contexts), "filters a fit's warnings")
    if x.mask is not None and not python.truth(python.attribute(x, "size")):
        raise Raised(TypeError(), "expected non-empty vector for x")
    wide = [converted(one, float) for one in (x, y)]
    line, warns, fails = python.call(python.outside.value(_line), [*wide, eps], {})
    if python.truth(fails):
        raise Raised(np.linalg.LinAlgError(), "SVD did not converge in Linear Least Squares")
    python.warn(Operation(warn_of_rank), warns.elements)
    return line


@row("numpy", folds=False, interprets=True)
def _poly1d(python: Interpreter, coefficients: Any, /) -> Bound:
    """The polynomial can only be called."""
    require(len(array_of(coefficients).shape) == 1, "makes a polynomial of a matrix")
    return Bound(python.outside.value(np.polyval), array_of(coefficients))


def _covariances(x: Any, y: Any) -> Any:
    """This is interpreted."""
    x, y = x - x.mean(), y - y.mean()
    sums = np.array([[(x * x).sum(), (x * y).sum()], [(x * y).sum(), (y * y).sum()]])
    return sums * (1 / np.maximum(np.float64(x.size) - 1, 0))


@row("numpy", interprets=True)
def _cov(python: Interpreter, /, m: Any, y: Any = None, *args: Any, **options: Any) -> Any:
    if (mask := getattr(m, "mask", None)) is None:
        return NotImplemented
    is_plain = args in ((), (True,)) and options in ({}, {"dtype": None})
    require(is_plain and getattr(y, "mask", None) is mask, "takes the covariance of a selection")
    wide = [converted(one, float) for one in (m, y)]
    return python.call(python.outside.value(_covariances), wide, {})
