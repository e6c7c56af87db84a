# SPDX-License-Identifier: Apache-2.0
"""Element-wise operations and reductions of nodes, with NumPy's values.

Integers carry bounds. Those prove that an index is in range or a power is not negative, which saves
a check at run time.
"""

import math
import operator
import re
from collections.abc import Sequence
from typing import Any

import numpy as np

from tessera import _core
from tessera.array._base.calls import make, routine
from tessera.array._base.encoded import numpy_saturates
from tessera.array._translate import nodes
from tessera.array._translate.declined import require
from tessera.array._translate.nodes import Bounds, Node, Operation

BOOL, INT32, INT64 = np.dtype(bool), np.dtype("int32"), np.dtype("int64")
ARITHMETIC = {"add": operator.add, "subtract": operator.sub, "multiply": operator.mul}
EXTREMES = {"minimum": min, "maximum": max, "fmin": min, "fmax": max}
CHEAP_NS, TRANSCENDENTAL_NS = 1.0, 7.0  # for each element
TRANSCENDENTAL = re.compile(r"a?(sin|cos|tan)|exp|log(?!ical)|erf|ndtr|hypot|cbrt|.*(power|gamma)")


def _apply(arrays: Sequence[Any], _: Any, name: str, *parameters: Any) -> Any:
    if name in _core.ELEMENTWISE:
        return _core.map(_core.ELEMENTWISE[name][0], *arrays)
    return routine(name)(*arrays, *parameters)


def _elementwise(name: str, *parameters: Any) -> Operation:
    cost_ns = TRANSCENDENTAL_NS if TRANSCENDENTAL.match(name) else CHEAP_NS
    return Operation(
        _apply, (name, *parameters), broadcasts=True, cost_ns=cost_ns, call_ns=1_000, is_fused=True
    )


def _bounds(name: str, operands: Sequence[Node]) -> Bounds | None:
    (low, high), (least, most) = operands[0].bounds, operands[-1].bounds
    if function := ARITHMETIC.get(name) or EXTREMES.get(name):
        ends = [function(a, b) for a in (low, high) for b in (least, most)]
        return min(ends), max(ends)
    if name == "where":
        return nodes.hull(operands[1:])
    if name == "remainder" and least > 0:
        return 0, most - 1
    if name == "floor_divide" and least > 0:
        return min(low // least, low // most), max(high // least, high // most)
    return (0, most) if name == "bitwise_and" and least >= 0 else None


def mapped(name: str, operands: Sequence[Node], dtype: Any = None, *parameters: Any) -> Node:
    """Apply an element-wise operation of the engine. By default it keeps the last operand's dtype."""
    dtype = operands[-1].dtype if dtype is None else np.dtype(dtype)
    shapes = {x.shape for x in operands if x.shape}
    shape = shapes.pop() if len(shapes) == 1 else np.broadcast_shapes(*shapes)
    operation = _elementwise(name, *parameters)
    bounds = _bounds(name, operands) if dtype.kind in "iu" else None
    return nodes.operated(
        operation, [nodes.broadcast(x, shape) for x in operands], shape, dtype, bounds
    )


def scalar(value: Any, like: Node) -> Node:
    """Return a number in the dtype of a node."""
    return nodes.constant(np.array(value, like.dtype))


def combined(name: str, x: Node, y: Any, dtype: Any = None) -> Node:
    """Apply a binary operation to a node and to a number or another node of its dtype."""
    return mapped(name, [x, y if isinstance(y, Node) else scalar(y, x)], dtype)


def where(condition: Node, x: Node, y: Any) -> Node:
    """Choose between `x`, and a number or another node of its dtype."""
    y = y if isinstance(y, Node) else scalar(y, x)
    return mapped("where", [condition, x, y])


def branch(condition: Node, x: Node, y: Node) -> Node:
    """Choose between the results of the two sides of a branch."""
    node = where(condition, x, y)
    operation = node.detail._replace(is_branch=True)
    return nodes.operated(operation, node.operands, node.shape, node.dtype, node.bounds)


def _converted(x: Node, dtype: np.dtype[Any]) -> Node:
    """The engine's own conversion, which wraps integers and saturates floats."""
    if x.dtype == dtype:
        return x
    bounds = x.bounds if x.dtype.kind in "biu" else None
    return nodes.operated(_elementwise("cast", dtype.name), [x], x.shape, dtype, bounds)


def _truncated(x: Node, dtype: np.dtype[Any]) -> Node:
    """Convert floats as C does: to a signed integer of the processor, which is then wrapped."""
    wide = INT32 if dtype.itemsize < 4 or dtype == INT32 else INT64
    result, lowest = _converted(x, wide), nodes.bounds_of(wide)[0]
    if not numpy_saturates():
        result = where(combined("less", x, -float(lowest), BOOL), result, lowest)
    result = _converted(result, dtype)
    if dtype == np.uint64:
        return where(combined("greater", x, 0, BOOL), _converted(x, dtype), result)
    return result


def cast(x: Node, dtype: Any) -> Node:
    """Convert elements as `astype` does."""
    dtype = np.dtype(dtype)
    if x.dtype == dtype:
        return x
    require(x.dtype.kind != "c" or dtype.kind == "c", "discards imaginary parts")
    if x.kind is nodes.Kind.VIEW and x.operands[0].size < x.size:
        return nodes.view(cast(x.operands[0], dtype), x.detail, x.shape)
    if x.value is not None:
        return nodes.constant(x.value.astype(dtype))
    return (
        _truncated(x, dtype) if x.dtype.kind == "f" and dtype.kind in "iu" else _converted(x, dtype)
    )


def _require(arrays: Sequence[Any], _: Any, message: str) -> Any:
    return make.require(*arrays, message)


def checked(x: Node, condition: Node, message: str, bounds: Bounds | None = None) -> Node:
    """Return `x`, whose compute raises ValueError unless the condition holds everywhere."""
    operation = Operation(_require, (message,), is_check=True, cost_ns=CHEAP_NS)
    operands = [x, nodes.broadcast(condition, x.shape)]
    return nodes.operated(operation, operands, x.shape, x.dtype, bounds or x.bounds)


def within(x: Node, low: int, high: int, message: str) -> Node:
    """Return integers whose compute raises ValueError unless they are in a closed range."""
    conditions = [
        *([combined("greater_equal", x, low, BOOL)] if x.bounds[0] < low else []),
        *([combined("less_equal", x, high, BOOL)] if x.bounds[1] > high else []),
    ]
    if not conditions:
        return x
    holds = mapped("logical_and", conditions) if len(conditions) > 1 else conditions[0]
    return checked(x, holds, message, (max(low, x.bounds[0]), min(high, x.bounds[1])))


def _reduce(arrays: Sequence[Any], axes: tuple[int, ...], name: str, ddof: float) -> Any:
    return _core.reduce(_core.REDUCTIONS[name][0], arrays[0], axes, True, ddof)


def reduced(name: str, x: Node, axes: Sequence[int], dtype: Any, ddof: float = 0.0) -> Node:
    """Apply a reduction of the engine, and keep the reduced axes."""
    count = math.prod(x.shape[axis] for axis in axes)
    bounds = {
        "min": x.bounds,
        "max": x.bounds,
        "sum": (count * x.bounds[0], count * x.bounds[1]),
        "argmin": (0, count - 1),
        "argmax": (0, count - 1),
    }.get(name)
    operation = Operation(
        _reduce, (name, float(ddof)), tuple(sorted(axes)), cost_ns=CHEAP_NS, is_fused=True
    )
    return nodes.operated(operation, [x], nodes.with_length(x.shape, axes, 1), dtype, bounds)
