# SPDX-License-Identifier: Apache-2.0
"""Matrix products and Fourier transforms."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

import numpy as np
from numpy.lib.array_utils import normalize_axis_index, normalize_axis_tuple

from tessera.array._base.calls import make
from tessera.array._translate import nodes
from tessera.array._translate.arithmetic import cast, mapped, reduced
from tessera.array._translate.declined import require
from tessera.array._translate.lowering import ALL
from tessera.array._translate.nodes import Node, Operation
from tessera.array._translate.rows import elementwise
from tessera.array._translate.table import family, row
from tessera.array._translate.values import Chunk, known, node_of, result

SUMMED_MAX = 4  # a shorter product than this is quicker as element-wise operations


def _multiply(arrays: Sequence[Any], _: Any) -> Any:
    """Both operands have the axes (row, term, column), and each repeats along one of them."""
    stack = (ALL,) * (arrays[0].ndim - 3)
    left, right = make.slice(arrays[0], (*stack, ALL, ALL, 0)), make.slice(arrays[1], (*stack, 0))
    return make.slice(make.matmul(left, right), (*stack, ALL, None))


def _product(x: Node, y: Node) -> Node:
    """Multiply stacks of matrices."""
    dtype = np.result_type(x.dtype, y.dtype)
    require(x.shape[-1] == y.shape[-2] and dtype.kind != "b", "multiplies matrices that do not fit")
    shape = (*np.broadcast_shapes(x.shape[:-2], y.shape[:-2]), *x.shape[-2:], y.shape[-1])
    left = nodes.broadcast(nodes.reshaped(cast(x, dtype), (*x.shape, 1)), shape)
    right = nodes.broadcast(
        nodes.reshaped(cast(y, dtype), (*y.shape[:-2], 1, *y.shape[-2:])), shape
    )
    axis = len(shape) - 2
    if shape[axis] <= SUMMED_MAX and shape[-1] == 1:
        made = reduced("sum", mapped("multiply", [left, right]), [axis], dtype)
    else:
        operation = Operation(_multiply, along=(axis,), broadcasts=True)
        made = nodes.operated(operation, [left, right], nodes.with_length(shape, [axis], 1), dtype)
    return nodes.squeezed(made, [axis])


@row("numpy")
def matmul(x1: Any, x2: Any, /) -> Chunk:
    """Return `x1 @ x2`."""
    x, y = node_of(x1), node_of(x2)
    require(x.ndim and y.ndim, "multiplies a number as a matrix")
    made = _product(
        x if x.ndim > 1 else nodes.reshaped(x, (1, x.size)),
        y if y.ndim > 1 else nodes.reshaped(y, (y.size, 1)),
    )
    added = [made.ndim - 2] * (x.ndim == 1) + [made.ndim - 1] * (y.ndim == 1)
    return result(nodes.squeezed(made, added))


@row("numpy ndarray")
def _dot(a: Any, b: Any, /) -> Chunk:
    x, y = node_of(a), node_of(b)
    require(y.ndim <= 2, "applies dot to a stack of matrices")
    return matmul(a, b) if x.ndim and y.ndim else elementwise.call(np.multiply, Chunk(x), Chunk(y))


@row("numpy.linalg")
def _norm(x: Any, ord: Any = None, axis: Any = None, keepdims: bool = False) -> Chunk:
    node, order = node_of(x), known(ord)
    axes = range(node.ndim) if axis is None else normalize_axis_tuple(known(axis), node.ndim)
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
    made = reduced("max" if order == np.inf else "sum", terms, axes, sizes.dtype)
    made = mapped("sqrt", [made]) if is_euclidean else made
    return result(made if keepdims else nodes.squeezed(made, axes))


def _transform(arrays: Sequence[Any], axes: tuple[int, ...], name: str, n: Any, norm: Any) -> Any:
    from tessera.array import fft

    return getattr(fft, name)(arrays[0].rechunk({axes[0]: -1}), n, axes[0], norm)


@family("numpy.fft", "fft ifft rfft irfft")
def _fourier(
    name: str, a: Any, n: Any = None, axis: int = -1, norm: Any = None, out: None = None
) -> Chunk:
    x, length = node_of(a), known(n)
    at = normalize_axis_index(axis, x.ndim)
    sample = getattr(np.fft, name)(np.zeros(x.shape[at], x.dtype), length, norm=norm, out=out)
    require(
        x.dtype.kind in "fc" or sample.dtype.itemsize >= 8 + 8 * (name != "irfft"),
        "transforms short integers",
    )
    operation = Operation(_transform, (name, length, norm), (at,))
    shape = nodes.with_length(x.shape, [at], len(sample))
    return Chunk(nodes.operated(operation, [x], shape, sample.dtype))
