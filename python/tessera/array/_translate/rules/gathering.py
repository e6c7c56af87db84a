# SPDX-License-Identifier: Apache-2.0
"""Takes the elements of a node at the positions that other nodes hold."""

import math
from collections.abc import Sequence
from typing import Any

import numpy as np

from tessera.array._base.calls import make
from tessera.array._translate import nodes
from tessera.array._translate.arithmetic import BOOL, INT64, cast, combined, where
from tessera.array._translate.declined import require
from tessera.array._translate.lowering import unsliceable
from tessera.array._translate.nodes import Node, Operation


def _take(arrays: Sequence[Any], axes: tuple[int, ...]) -> Any:
    return make.take(arrays[0], arrays[1], axes[0])


def _look_up(arrays: Sequence[Any], _: Any) -> Any:
    return make.take(arrays[1], arrays[0], 0)


def _take_along(arrays: Sequence[Any], axes: tuple[int, ...], may_fail: bool) -> Any:
    result = make.take_along_axis(arrays[0].rechunk({axes[0]: -1}), arrays[1], axes[0])
    return unsliceable(result) if may_fail else result


def _may_fail(indices: Node, length: int) -> bool:
    return not nodes.is_within(indices.bounds, (-length, length - 1))


def taken_along(x: Node, indices: Node, axis: int) -> Node:
    others = np.broadcast_shapes(*(nodes.with_length(y.shape, [axis], 1) for y in (x, indices)))
    operands = [
        nodes.broadcast(y, nodes.with_length(others, [axis], y.shape[axis])) for y in (x, indices)
    ]
    may_fail = _may_fail(indices, x.shape[axis])
    operation = Operation(_take_along, (may_fail,), along=(axis,), is_check=may_fail)
    return nodes.operated(operation, operands, operands[1].shape, x.dtype, x.bounds)


def _take_constant(x: Node, indices: Any, axis: int) -> Node:
    flat = np.arange(x.shape[axis])[indices.ravel()]
    steps = set(np.diff(flat).tolist())
    if len(flat) > 0 and len(steps) < 2 and steps != {0}:
        return nodes.part(x, axis, int(flat[0]), len(flat), steps.pop() if steps else 1)
    operation = Operation(_take, along=(axis,), tables=1)
    shape = nodes.with_length(x.shape, [axis], len(flat))
    return nodes.operated(operation, [x, nodes.constant(flat)], shape, x.dtype, x.bounds)


def taken(x: Node, indices: Node, axis: int) -> Node:
    """Return what `numpy.take` does."""
    require(np.can_cast(indices.dtype, INT64), "indexes with an array that is not of integers")
    shape = (*x.shape[:axis], *indices.shape, *x.shape[axis + 1 :])
    indices = cast(indices, INT64) if indices.dtype == BOOL else indices
    if indices.value is not None:
        if x.value is not None:
            return nodes.constant(np.take(x.value, indices.value, axis))
        return nodes.reshaped(_take_constant(x, indices.value, axis), shape)
    if x.ndim == 1 and (x.value is not None or indices.ndim > 1):
        operation = Operation(_look_up, tables=1, is_check=_may_fail(indices, x.size))
        return nodes.operated(operation, [indices, x], shape, x.dtype, x.bounds)
    line = nodes.reshaped(indices, nodes.with_length((1,) * x.ndim, [axis], indices.size))
    return nodes.reshaped(taken_along(x, cast(line, INT64), axis), shape)


def _flat_indices(indices: Sequence[Node], lengths: Sequence[int]) -> Node:
    """Return positions in the flattened axes. One that is invalid on any axis is past the end."""
    if all(one.value is not None for one in indices):
        places = [np.arange(n)[one.value] for one, n in zip(indices, lengths, strict=True)]
        return nodes.constant(np.ravel_multi_index(places, tuple(lengths)))
    flat, conditions = nodes.full((), 0, INT64), []
    for one, length in zip(indices, lengths, strict=True):
        index = cast(one, INT64)
        if _may_fail(index, length):
            conditions.append(combined("greater_equal", index, -length, BOOL))
            conditions.append(combined("less", index, length, BOOL))
        if not nodes.is_within(index.bounds, (0, length - 1)):
            index = combined("remainder", index, length)
        flat = combined("add", combined("multiply", flat, length), index)
    for condition in conditions:
        flat = where(condition, flat, math.prod(lengths))
    return flat


def taken_at_points(x: Node, indices: dict[int, Node]) -> Node:
    """Index several axes at once. The axes of the indices take the place of the first of those."""
    are_integers = all(np.can_cast(one.dtype, INT64) for one in indices.values())
    require(are_integers, "indexes with uint64; convert the indices to int64")
    first, lengths = min(indices), [x.shape[axis] for axis in indices]
    after = [axis for axis in range(first, x.ndim) if axis not in indices]
    joined = nodes.reshaped(
        nodes.transposed(x, [*range(first), *indices, *after]),
        (*x.shape[:first], math.prod(lengths), *(x.shape[axis] for axis in after)),
    )
    flat = _flat_indices(list(indices.values()), lengths)
    if x.value is not None:
        return taken(joined, flat, first)
    line = taken(joined, nodes.reshaped(flat, (flat.size,)), first)
    return nodes.reshaped(line, (*x.shape[:first], *flat.shape, *joined.shape[first + 1 :]))
