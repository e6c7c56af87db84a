# SPDX-License-Identifier: Apache-2.0
"""The recursive filters of `scipy.signal`.

Their coefficients must be constants. The steady states come from SciPy itself, because a filter of
high order would amplify any difference in their rounding.
"""

from __future__ import annotations

import operator
import sys
from collections.abc import Sequence
from typing import TYPE_CHECKING

import numpy as np
from numpy.lib.array_utils import normalize_axis_index

from tessera.array._base.calls import make
from tessera.array._ops.signal.recursive import (
    FIR,
    Filter,
    padding,
    sections,
    transfer_function,
)
from tessera.array._translate import nodes
from tessera.array._translate.declined import require
from tessera.array._translate.nodes import Node, Operation
from tessera.array._translate.registry import rule
from tessera.array._translate.values import Tracer, Value, concrete, node_of

if TYPE_CHECKING:
    from numpy.typing import ArrayLike

    from tessera.array._classes.array import Array

MODULE = "scipy.signal"


def _samples(design: Filter, x: Value, axis: int) -> tuple[Node, int]:
    node = node_of(x)
    require(np.isfinite(design.coefficients).all(), "filters with coefficients that are not finite")
    require(
        np.result_type(design.dtype, node.dtype).char in "fdFD",
        "filters integers with coefficients that are not float32 or float64",
    )
    return node, normalize_axis_index(axis, node.ndim)


def _pass_ns(design: Filter) -> float:
    return 6 + design.order / 2


def _run_forward(
    arrays: Sequence[Array], axes: tuple[int, ...], design: Filter, dtype: str
) -> Array:
    state = arrays[1] if len(arrays) > 1 else None
    return make.lfilter(arrays[0], design.form, design.coefficients, axes[0], state, dtype)


def _forward(design: Filter, x: Node, axis: int, *state: Node) -> Node:
    """With an initial state, the final state follows the samples along the axis."""
    dtype = design.result_dtype(x.dtype, *(one.dtype for one in state))
    shape = nodes.with_length(x.shape, [axis], x.shape[axis] + design.order * len(state))
    operation = Operation(
        _run_forward, (design, dtype.name), (axis,), cost_ns=_pass_ns(design), speed_up=3
    )
    return nodes.operated(operation, [x, *state], shape, dtype)


def _continued(design: Filter, x: Node, axis: int, state: Node) -> tuple[Node, Node]:
    both, length = _forward(design, x, axis, state), x.shape[axis]
    return nodes.part(both, axis, 0, length), nodes.part(both, axis, length, design.order)


@rule(MODULE)
def _lfilter(b: Value, a: Value, x: Value, axis: int = -1, zi: Value = None) -> Value:
    design = transfer_function("lfilter", concrete(b), concrete(a))
    node, axis = _samples(design, x, axis)
    if zi is None:
        return Tracer(_forward(design, node, axis))
    state, shape = node_of(zi), nodes.with_length(node.shape, [axis], design.order)
    fits = state.ndim == node.ndim and state.shape[axis] == design.order
    require(fits, f"needs a zi of the shape {shape}")
    return tuple(map(Tracer, _continued(design, node, axis, nodes.broadcast(state, shape))))


@rule(MODULE, folds=False)  # SciPy refuses read-only sections
def _sosfilt(sos: Value, x: Value, axis: int = -1, zi: Value = None) -> Value:
    design = sections("sosfilt", concrete(sos))
    node, axis = _samples(design, x, axis)
    if zi is None:
        return Tracer(_forward(design, node, axis))
    shape = design.order // 2, *nodes.with_length(node.shape, [axis], 2)
    require(node_of(zi).shape == shape, f"needs a zi of the shape {shape}")
    order = [*range(1, axis + 1), 0, *range(axis + 1, len(shape))]
    state = nodes.transposed(node_of(zi), order)
    merged = nodes.reshaped(state, nodes.with_length(node.shape, [axis], design.order))
    y, final = _continued(design, node, axis, merged)
    final = nodes.transposed(nodes.reshaped(final, state.shape), np.argsort(order).tolist())
    return Tracer(y), Tracer(final)


def _run_both_ways(
    arrays: Sequence[Array], axes: tuple[int, ...], design: Filter, *options: object
) -> Array:
    return make.filtfilt(arrays[0], design.form, design.coefficients, axes[0], *options)


def _both_ways(
    design: Filter, steady: ArrayLike, x: Value, axis: int, pad: tuple[int, int]
) -> Tracer:
    (node, axis), steady = _samples(design, x, axis), np.ravel(steady)
    longest = pad[1] if pad[1] >= 0 else 3 * (design.order + 1)
    require(node.shape[axis] > longest, f"filters at most {longest} samples; pass a smaller padlen")
    require(node.dtype.kind != "b", "filters booleans; convert them to floats")
    dtype = design.result_dtype(node.dtype, steady.dtype)
    state = () if design.form == FIR else tuple(steady.tolist())
    operation = Operation(
        _run_both_ways,
        (design, *pad, state, dtype.name),
        (axis,),
        cost_ns=2 * _pass_ns(design),
        call_ns=300_000,
        speed_up=4,
    )
    return Tracer(nodes.operated(operation, [node], node.shape, dtype))


@rule(MODULE)
def _filtfilt(
    b: Value,
    a: Value,
    x: Value,
    axis: int = -1,
    padtype: str | None = "odd",
    padlen: int | None = None,
    method: str = "pad",
) -> Tracer:
    require(method == "pad", "filters with a method other than 'pad'")
    design = transfer_function("filtfilt", concrete(b), concrete(a))
    steady = sys.modules[MODULE].lfilter_zi(concrete(b), concrete(a))
    return _both_ways(design, steady, x, axis, padding("filtfilt", padtype, padlen))


@rule(MODULE, folds=False)
def _sosfiltfilt(
    sos: Value, x: Value, axis: int = -1, padtype: str | None = "odd", padlen: int | None = None
) -> Tracer:
    design = sections("sosfiltfilt", concrete(sos))
    steady = sys.modules[MODULE].sosfilt_zi(np.atleast_2d(concrete(sos)))
    return _both_ways(design, steady, x, axis, padding("sosfiltfilt", padtype, padlen))


@rule(MODULE)
def _decimate(
    x: Value,
    q: int,
    n: int | None = None,
    ftype: Value = "iir",
    axis: int = -1,
    zero_phase: Value = True,
) -> Tracer:
    require(ftype == "iir", "decimates with an ftype other than 'iir'")
    node, step, order = node_of(x), operator.index(q), 8 if n is None else operator.index(n)
    axis = normalize_axis_index(axis, node.ndim)
    precision = np.finfo(node.dtype if node.dtype.kind in "fc" else float).dtype
    sos = sys.modules[MODULE].cheby1(order, 0.05, 0.8 / step, output="sos").astype(precision)
    low_pass = _sosfiltfilt if concrete(zero_phase) else _sosfilt
    smooth = node_of(low_pass(Tracer(nodes.constant(sos)), x, axis))
    return Tracer(nodes.part(smooth, axis, 0, len(range(0, node.shape[axis], step)), step))
