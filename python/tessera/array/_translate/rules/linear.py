# SPDX-License-Identifier: Apache-2.0
"""Matrix products and Fourier transforms."""

import functools
import math
from collections.abc import Sequence
from typing import Any

import numpy as np
from numpy.lib.array_utils import normalize_axis_index, normalize_axis_tuple

from tessera.array._base.calls import make
from tessera.array._translate import nodes
from tessera.array._translate.arithmetic import cast, combined, mapped, reduced
from tessera.array._translate.declined import require
from tessera.array._translate.lowering import ALL
from tessera.array._translate.nodes import Node, Operation, Shape
from tessera.array._translate.registry import METHODS, rule, rule_family
from tessera.array._translate.rules import elementwise
from tessera.array._translate.rules.indexing import getitem
from tessera.array._translate.rules.shapes import array_of, moveaxis, shape_of
from tessera.array._translate.values import Tracer, Value, array_or_scalar, concrete, node_of

SUMMED_MAX = 4  # a shorter product than this is quicker as element-wise operations
GROWTH_MAX = 16  # of the products that einsum sums, relative to its operands and its result


def _multiply(arrays: Sequence[Any], _: Any) -> Any:
    """Both operands have the axes (row, term, column), and each repeats along one of them."""
    stack = (ALL,) * (arrays[0].ndim - 3)
    left, right = make.slice(arrays[0], (*stack, ALL, ALL, 0)), make.slice(arrays[1], (*stack, 0))
    return make.slice(make.matmul(left, right), (*stack, ALL, None))


def _product(x: Node, y: Node) -> Node:
    """Multiply stacks of matrices."""
    dtype = np.result_type(x.dtype, y.dtype)
    require(x.shape[-1] == y.shape[-2], "multiplies matrices that do not fit")
    require(dtype.kind != "b", "multiplies matrices of booleans")
    shape = (*np.broadcast_shapes(x.shape[:-2], y.shape[:-2]), *x.shape[-2:], y.shape[-1])
    left = nodes.broadcast(nodes.reshaped(cast(x, dtype), (*x.shape, 1)), shape)
    right = nodes.broadcast(
        nodes.reshaped(cast(y, dtype), (*y.shape[:-2], 1, *y.shape[-2:])), shape
    )
    axis = len(shape) - 2
    if 0 < shape[axis] <= SUMMED_MAX and shape[-1] == 1:
        terms = (
            mapped("multiply", [nodes.part(one, axis, i, 1) for one in (left, right)])
            for i in range(shape[axis])
        )
        result = functools.reduce(functools.partial(combined, "add"), terms)
    else:
        operation = Operation(_multiply, along=(axis,), broadcasts=True, cost_ns=0.1)
        result = nodes.operated(
            operation, [left, right], nodes.with_length(shape, [axis], 1), dtype
        )
    return nodes.squeezed(result, [axis])


@rule("numpy")
def matmul(x1: Value, x2: Value, /) -> Tracer:
    """Return `x1 @ x2`."""
    x, y = node_of(x1), node_of(x2)
    require(x.ndim and y.ndim, "multiplies a number as a matrix")
    result = _product(
        x if x.ndim > 1 else nodes.reshaped(x, (1, x.size)),
        y if y.ndim > 1 else nodes.reshaped(y, (y.size, 1)),
    )
    added = []
    if x.ndim == 1:
        added.append(result.ndim - 2)
    if y.ndim == 1:
        added.append(result.ndim - 1)
    return array_or_scalar(nodes.squeezed(result, added))


@rule(("numpy", "ndarray"))
def _dot(a: Value, b: Value, /) -> Tracer:
    x, y = node_of(a), node_of(b)
    require(y.ndim <= 2, "applies dot to a stack of matrices")
    return (
        matmul(a, b) if x.ndim and y.ndim else elementwise.call(np.multiply, Tracer(x), Tracer(y))
    )


def _aligned(x: Node, own: str, labels: str, lengths: dict[str, int]) -> Node:
    """Return `x`, whose axes have the labels `own`, with an axis for each of `labels`."""
    pairs = zip(own, x.shape, strict=True)
    axis_maps = [(labels.index(c) if n > 1 else None, 0, 1) for c, n in pairs]
    return nodes.view(x, axis_maps, tuple(lengths[c] for c in labels))


def _contracted(arrays: Sequence[Node], terms: Sequence[str], kept: str) -> Node:
    """Sum the products of arrays over the labels that are not kept."""
    lengths: dict[str, int] = {}
    for x, own in zip(arrays, terms, strict=True):
        require(len(set(own)) == len(own) and x.size, "takes a diagonal in einsum")
        for label, n in zip(own, x.shape, strict=True):
            (lengths[label],) = np.broadcast_shapes(lengths.get(label, 1), n)
    require(len(set(kept)) == len(kept) and set(kept) <= set(lengths), "has invalid subscripts")
    summed, dtype = (
        "".join(c for c in lengths if c not in kept),
        np.result_type(*(x.dtype for x in arrays)),
    )
    require(dtype.kind != "b", "multiplies arrays of booleans")
    rows, columns = ("".join(c for c in kept if c not in own) for own in (terms[-1], terms[0]))
    if len(terms) == 2 and summed and rows + columns and set(summed) <= {*terms[0]} & {*terms[1]}:
        stack = "".join(c for c in kept if c not in rows + columns)
        shape = [lengths[c] for c in stack]
        left, right = (
            nodes.reshaped(
                _aligned(x, own, stack + a + b, lengths),
                (*shape, *(math.prod(lengths[c] for c in group) for group in (a, b))),
            )
            for x, own, a, b in zip(arrays, terms, (rows, summed), (summed, columns), strict=True)
        )
        labels = stack + rows + columns
        result = nodes.reshaped(_product(left, right), tuple(lengths[c] for c in labels))
        return _aligned(result, labels, kept, lengths)
    pairs = zip(arrays, terms, strict=True)
    factors = [_aligned(cast(x, dtype), own, kept + summed, lengths) for x, own in pairs]
    result = functools.reduce(functools.partial(combined, "multiply"), factors)
    largest = max(math.prod(result.shape[: len(kept)]), *(x.size for x in arrays))
    require(result.size <= GROWTH_MAX * largest, "calls einsum for a chain of matrix products")
    axes = range(len(kept), result.ndim)
    return nodes.squeezed(reduced("sum", result, axes, dtype), axes) if axes else result


@rule("numpy")
def _einsum(subscripts: str, /, *operands: Value, optimize: Value = False) -> Tracer:
    arrays, text = list(map(node_of, operands)), concrete(subscripts).replace(" ", "")
    np.einsum(text, *(np.ones((1,) * x.ndim) for x in arrays), optimize=concrete(optimize))
    given, arrow, kept = text.partition("->")
    pairs = list(zip(given.split(","), arrays, strict=True))
    counts = [x.ndim - len(own.replace("...", "")) for own, x in pairs]
    loop = "".join(map(chr, range(256, 256 + max(counts))))  # the labels of an ellipsis
    terms = [
        own.replace("...", loop[len(loop) - n :]) for (own, _), n in zip(pairs, counts, strict=True)
    ]
    single = sorted(c for c in given if c.isalpha() and given.count(c) == 1)
    result = _contracted(
        arrays, terms, kept.replace("...", loop) if arrow else loop + "".join(single)
    )
    is_view = len(arrays) == 1 and result.ndim == arrays[0].ndim > 0
    return array_of(operands[0]).relative(result) if is_view else array_or_scalar(result)


@rule("numpy")
def _inner(a: Value, b: Value, /) -> Tracer:
    y = node_of(b)
    return _dot(a, Tracer(nodes.transposed(y, range(y.ndim)[::-1])))


@rule("numpy")
def _vecdot(x1: Value, x2: Value, /) -> Tracer:
    x, y = node_of(x1), node_of(x2)
    require(
        x.shape[-1] == y.shape[-1] and x.dtype.kind != "c", "multiplies vectors that do not fit"
    )
    return _einsum("...i,...i", x1, x2)


@rule("numpy")
def _cross(a: Value, b: Value, *, axis: int = -1) -> Tracer:
    x, y = (moveaxis(one, axis, -1) for one in (a, b))
    require(x.shape[-1] == y.shape[-1] == 3, "multiplies vectors that do not fit")

    def product(i: int, j: int) -> Tracer:
        return elementwise.call(np.multiply, getitem(x, (..., i, None)), getitem(y, (..., j, None)))

    pairs = ((1, 2), (2, 0), (0, 1))
    parts = [elementwise.call(np.subtract, product(i, j), product(j, i)).elements for i, j in pairs]
    return moveaxis(Tracer(nodes.concatenated(parts, parts[0].ndim - 1)), -1, axis)


@rule(("numpy", "ndarray"), folds=False)
def _diagonal(a: Value, /, offset: int = 0, axis1: int = 0, axis2: int = 1) -> Tracer:
    x = moveaxis(a, (axis1, axis2), (-2, -1))
    *stack, rows, columns = x.shape
    top, left = max(-offset, 0), max(offset, 0)
    require((count := min(rows - top, columns - left)) > 0, "computes with an empty array")
    flat = nodes.reshaped(x.elements, (*stack, rows * columns))
    result = x.relative(nodes.part(flat, len(stack), top * columns + left, count, columns + 1))
    result.is_writable = False
    return result


@rule(("numpy", "ndarray"))
def _trace(a: Value, /, offset: int = 0, axis1: int = 0, axis2: int = 1) -> Tracer:
    return METHODS["sum"].function(_diagonal(a, offset, axis1, axis2), -1)  # type: ignore[misc, no-any-return]


@rule("numpy.linalg")
def _norm(x: Value, ord: Value = None, axis: Value = None, keepdims: bool = False) -> Tracer:
    node, order = node_of(x), concrete(ord)
    axes = range(node.ndim) if axis is None else normalize_axis_tuple(concrete(axis), node.ndim)
    is_euclidean = (order is None and (axis is None or len(axes) < 3)) or (order, len(axes)) in (
        (2, 1),
        ("fro", 2),
    )
    require(
        axes and (is_euclidean or (len(axes) == 1 and order in (1, np.inf))),
        "takes a norm that is not translated",
    )
    node = node if node.dtype.kind in "fc" else cast(node, float)
    sizes = mapped("abs", [node], np.finfo(node.dtype).dtype)
    terms = mapped("square", [sizes]) if is_euclidean else sizes
    result = reduced("max" if order == np.inf else "sum", terms, axes, sizes.dtype)
    result = mapped("sqrt", [result]) if is_euclidean else result
    return array_or_scalar(result if keepdims else nodes.squeezed(result, axes))


def _transform(arrays: Sequence[Any], axes: tuple[int, ...], name: str, n: Any, norm: Any) -> Any:
    from tessera.array import fft

    return getattr(fft, name)(arrays[0].rechunk({axes[0]: -1}), n, axes[0], norm)


@rule_family("numpy.fft", ("fft", "ifft", "rfft", "irfft"))
def _fourier(
    name: str, a: Value, n: Value = None, axis: int = -1, norm: Any = None, out: None = None
) -> Tracer:
    x, length = node_of(a), concrete(n)
    at = normalize_axis_index(axis, x.ndim)
    sample = getattr(np.fft, name)(np.zeros(x.shape[at], x.dtype), length, norm=norm, out=out)
    require(
        x.dtype.kind in "fc" or sample.dtype.itemsize >= 8 + 8 * (name != "irfft"),
        "transforms short integers",
    )
    operation = Operation(_transform, (name, length, norm), (at,))
    shape = nodes.with_length(x.shape, [at], len(sample))
    return Tracer(nodes.operated(operation, [x], shape, sample.dtype))


def _transform_axes(
    arrays: Sequence[Any], axes: tuple[int, ...], name: str, lengths: Shape, norm: Any
) -> Any:
    from tessera.array import fft

    return getattr(fft, name)(arrays[0].rechunk(dict.fromkeys(axes, -1)), lengths, axes, norm)


@rule_family("numpy.fft", ("fft2", "ifft2", "fftn", "ifftn"))
def _fourier_of_axes(
    name: str, a: Value, s: Value = None, axes: Value = ..., norm: str | None = None
) -> Any:
    """A transform of one axis after another would not give real input a symmetric spectrum."""
    x = node_of(a)
    if axes is ...:
        axes = (-2, -1) if name.endswith("2") else None
    require(s is None or axes is not None, "gives a transform lengths without axes")
    along = normalize_axis_tuple(range(x.ndim) if axes is None else concrete(axes), x.ndim)
    if x.dtype.kind == "c" or not along:
        return NotImplemented
    shape = list(x.shape)
    for axis, length in zip(along, [-1] * len(along) if s is None else shape_of(s), strict=True):
        shape[axis] = x.shape[axis] if length == -1 else length
    dtype = _fourier(name[:-1], a, None, along[0], norm).dtype
    along = tuple(sorted(along))
    parameters = f"{name[:-1]}n", tuple(shape[axis] for axis in along), norm
    operation = Operation(_transform_axes, parameters, along)
    return Tracer(nodes.operated(operation, [x], tuple(shape), dtype))


@rule_family("scipy.fft", ("fft", "ifft", "rfft", "irfft"), folds=False)
def _fourier_of_scipy(
    name: str, x: Value, n: Value = None, axis: int = -1, norm: Value = None
) -> Tracer:
    require(node_of(x).dtype.kind in "fc", "transforms integers")
    return _fourier(name, x, n, axis, norm)
