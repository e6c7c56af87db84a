# SPDX-License-Identifier: Apache-2.0
"""Expressions on a single chunk, with NumPy's shapes and dtypes.

Nodes never change, and equal nodes are one object. Nothing is implicit in them: broadcasts are
views, and conversions are operations.
"""

import contextvars
import enum
import math
import weakref
from collections.abc import Callable, Hashable, Iterable, Sequence
from typing import Any, NamedTuple

import numpy as np

from tessera._util.thresholds import threshold
from tessera.array._base.dtypes import has_native_order
from tessera.array._translate.declined import require

Shape = tuple[int, ...]
Bounds = tuple[int, int]  # the least and the greatest value of integers
# For each axis of its operand, a view has its own axis or None, the first index, and the step.
AxisMap = tuple[int | None, int, int]

DTYPES = "?bBhHiIlLqQfdFD"
COMPARED_BYTES_MAX = threshold(2**20)  # larger constants are told apart by their identity
FOLDED_SIZE_MAX = threshold(4096)  # of a constant that assignments and broadcasts are evaluated for
NODES_MAX = 600


class Kind(enum.Enum):
    """What a node does. The comments describe its `detail`."""

    INPUT = enum.auto()  # anything that identifies it
    CONSTANT = enum.auto()  # the same
    VIEW = enum.auto()  # an AxisMap for each axis of the operand
    RESHAPE = enum.auto()
    PASTE = enum.auto()  # the start and the positive step of each axis
    CONCATENATE = enum.auto()  # the axis
    OPERATION = enum.auto()  # an Operation


class Operation(NamedTuple):
    """`function(arrays, axes, *parameters)` of the engine's arrays, which keeps their axes.

    The function works `along` some axes. On any other axis, element i of the result depends only on
    the elements i to i + `reach` of the operands, so the engine may be given more of those axes.
    The last `tables` operands are passed as they are, whatever their shapes.
    """

    function: Callable[..., Any]
    parameters: tuple[Hashable, ...] = ()
    along: tuple[int, ...] = ()
    reach: tuple[int, ...] = ()  # of each axis, or empty
    tables: int = 0
    broadcasts: bool = False  # it accepts operands that have length 1 on other axes
    is_check: bool = False  # it may raise an exception
    # The other fields serve only the estimates of cost.
    cost_ns: float = 5.0  # that NumPy takes for each element of the largest operand or result
    call_ns: float = 4_000  # that each call takes besides
    speed_up: float = 1.4  # of the engine over `cost_ns`, if the operation is not fused
    is_fused: bool = False  # its operands need not be stored
    is_branch: bool = False  # it chooses between two values, of which Python computes only one
    loop_axes: int = 0  # the number of leading axes that Python loops over


class Node:
    """An array inside a function. `value` has its elements if they are known."""

    __slots__ = ("__weakref__", "bounds", "detail", "dtype", "kind", "operands", "shape", "value")

    kind: Kind
    operands: tuple[Node, ...]
    shape: Shape
    dtype: np.dtype[Any]
    detail: Any
    value: Any
    bounds: Bounds

    @property
    def ndim(self) -> int:
        return len(self.shape)

    @property
    def size(self) -> int:
        return math.prod(self.shape)


_nodes: weakref.WeakValueDictionary[Hashable, Node] = weakref.WeakValueDictionary()
checks = contextvars.ContextVar[list[Node]]("checks")  # that the running interpreter has made
observer = contextvars.ContextVar[Callable[[Node], None] | None]("observer", default=None)


def bounds_of(dtype: np.dtype[Any]) -> Bounds:
    """Return the range of an integer or boolean dtype."""
    count = 1 << (8 * dtype.itemsize if dtype.kind in "iu" else 1)
    return (-count // 2, count // 2 - 1) if dtype.kind == "i" else (0, count - 1)


def is_within(inner: Bounds, outer: Bounds) -> bool:
    """Whether one range lies inside another."""
    return outer[0] <= inner[0] and inner[1] <= outer[1]


def hull(nodes: Iterable[Node]) -> Bounds:
    """Return bounds of the elements of all nodes."""
    lows, highs = zip(*(node.bounds for node in nodes), strict=True)
    return min(lows), max(highs)


def _node(
    kind: Kind,
    operands: Sequence[Node],
    shape: Shape,
    dtype: np.dtype[Any],
    detail: Hashable,
    bounds: Bounds | None = None,
    value: Any = None,
) -> Node:
    key = kind, tuple(operands), shape, dtype, detail
    if (node := _nodes.get(key)) is None:
        require(dtype.char in DTYPES and has_native_order(dtype), f"has an array of dtype {dtype}")
        node, widest = Node(), bounds_of(dtype)
        node.kind, node.operands, node.shape, node.dtype, node.detail = key
        node.value, node.bounds = value, bounds if bounds and is_within(bounds, widest) else widest
        _nodes[key] = node
    if (observe := observer.get()) is not None:
        observe(node)
    return node


def placeholder(name: Hashable, shape: Shape, dtype: np.dtype[Any]) -> Node:
    """Return an input of a function."""
    return _node(Kind.INPUT, (), shape, dtype, name)


def constant(value: Any) -> Node:
    """Return a node for a NumPy array that nothing changes afterwards."""
    value = np.asarray(value)
    name = value.tobytes() if value.nbytes <= COMPARED_BYTES_MAX else id(value)
    has_bounds = value.dtype.kind in "biu" and value.size > 0
    bounds = (int(value.min()), int(value.max())) if has_bounds else None
    return _node(Kind.CONSTANT, (), value.shape, value.dtype, name, bounds, value)


def identity(ndim: int) -> tuple[AxisMap, ...]:
    """Return the axis maps of a view that changes nothing."""
    return tuple((axis, 0, 1) for axis in range(ndim))


def composed(inner: Sequence[AxisMap], outer: Sequence[AxisMap]) -> tuple[AxisMap, ...]:
    """Return the axis maps of the view `outer` of the view `inner`."""
    axis_maps = []
    for axis, start, step in inner:
        own, first, stride = (None, 0, 0) if axis is None else outer[axis]
        axis_maps.append((own, start + step * first, step * stride if own is not None else 1))
    return tuple(axis_maps)


def _viewed(value: Any, axis_maps: Sequence[AxisMap], shape: Shape) -> Any:
    if 0 in shape:
        return np.empty(shape, value.dtype)
    part = value[(*(slice(start, None) for _, start, _ in axis_maps), ...)]
    strides = [0] * len(shape)
    for (axis, _, step), stride in zip(axis_maps, value.strides, strict=True):
        if axis is not None:
            strides[axis] = step * stride
    return np.lib.stride_tricks.as_strided(part, shape, strides, writeable=False)


def view(x: Node, axis_maps: Sequence[AxisMap], shape: Shape) -> Node:
    """Return a slice, transpose or broadcast. It repeats `x` along the axes that no map names."""
    if x.kind is Kind.VIEW:
        x, axis_maps = x.operands[0], composed(x.detail, axis_maps)
    axis_maps = tuple(
        (axis, start, 1 if axis is None or shape[axis] == 1 else step)
        for axis, start, step in axis_maps
    )
    if shape == x.shape and axis_maps == identity(x.ndim):
        return x
    value = None if x.value is None else _viewed(x.value, axis_maps, shape)
    return _node(Kind.VIEW, (x,), shape, x.dtype, axis_maps, x.bounds, value)


def broadcast_maps(old: Shape, shape: Shape) -> list[AxisMap]:
    """Return the axis maps by which NumPy broadcasts one shape to another."""
    added = len(shape) - len(old)
    fits = added >= 0 and all(n in (1, m) for n, m in zip(old, shape[added:], strict=True))
    require(fits, f"broadcasts the shape {old} to {shape}")
    return [(a if n == shape[a] else None, 0, 1) for a, n in enumerate(old, added)]


def broadcast(x: Node, shape: Shape) -> Node:
    """Return `x` as NumPy broadcasts it."""
    return x if x.shape == shape else view(x, broadcast_maps(x.shape, shape), shape)


def full(shape: Shape, value: Any, dtype: Any) -> Node:
    """Return a node with one value everywhere."""
    return broadcast(constant(np.array(value, dtype)), shape)


def with_length(shape: Shape, axes: Iterable[int], length: int) -> Shape:
    """Return a shape with another length on some axes."""
    changed = set(axes)
    return tuple(length if axis in changed else n for axis, n in enumerate(shape))


def part(x: Node, axis: int, start: int, length: int, step: int = 1) -> Node:
    """Return `length` elements along one axis."""
    axis_maps = [(a, start, step) if a == axis else (a, 0, 1) for a in range(x.ndim)]
    return view(x, axis_maps, with_length(x.shape, [axis], length))


def transposed(x: Node, order: Sequence[int]) -> Node:
    """Return `x` with its axes in another order."""
    return view(
        x, [(order.index(a), 0, 1) for a in range(x.ndim)], tuple(x.shape[a] for a in order)
    )


def squeezed(x: Node, axes: Sequence[int]) -> Node:
    """Return `x` without some axes of length 1."""
    kept = [a for a in range(x.ndim) if a not in axes]
    axis_maps = [(kept.index(a) if a in kept else None, 0, 1) for a in range(x.ndim)]
    return view(x, axis_maps, tuple(x.shape[a] for a in kept))


def unit_maps(old: Shape, shape: Shape) -> list[AxisMap] | None:
    """Return the axis maps of a reshape that only adds and removes axes of length 1, or else None."""
    axes = [a for a, n in enumerate(shape) if n != 1]
    if [shape[a] for a in axes] != [n for n in old if n != 1]:
        return None
    return [(axes.pop(0) if n != 1 else None, 0, 1) for n in old]


def reshaped(x: Node, shape: Shape) -> Node:
    """Return the elements of `x`, in C order, with another shape."""
    x = x.operands[0] if x.kind is Kind.RESHAPE else x
    if x.shape == shape:
        return x
    if (axis_maps := unit_maps(x.shape, shape)) is not None:
        return view(x, axis_maps, shape)
    if x.kind is Kind.VIEW and x.operands[0].size == 1:
        return view(x.operands[0], [(None, 0, 1)] * x.operands[0].ndim, shape)
    if x.value is not None:
        return constant(x.value.reshape(shape))
    return _node(Kind.RESHAPE, (x,), shape, x.dtype, None, x.bounds)


def pasted(x: Node, values: Node, places: Sequence[tuple[int, int]]) -> Node:
    """Return `x` with `values`, of the same dtype and number of axes, at a start and a step."""
    if values.shape == x.shape or values.size == 0:
        return values if values.size else x
    if x.kind is Kind.PASTE and (x.detail, x.operands[1].shape) == (tuple(places), values.shape):
        x = x.operands[0]
    if x.value is not None and values.value is not None and x.size <= FOLDED_SIZE_MAX:
        spans = zip(places, values.shape, strict=True)
        result = x.value.copy()
        result[tuple(slice(start, start + n * step, step) for (start, step), n in spans)] = (
            values.value
        )
        return constant(result)
    return _node(Kind.PASTE, (x, values), x.shape, x.dtype, tuple(places), hull((x, values)))


def _as_one_view(parts: Sequence[Node], axis: int, shape: Shape) -> Node | None:
    """Return the view whose rows along an axis are `parts`, or None."""
    if any(x.kind is not Kind.VIEW or x.operands != parts[0].operands for x in parts):
        return None
    axis_maps, pairs = list(parts[0].detail), zip(parts[0].detail, parts[1].detail, strict=True)
    moving = [i for i, (a, b) in enumerate(pairs) if a != b and a[0] is b[0] is None]
    if len(moving) != 1 or len(parts) != shape[axis] or any(own == axis for own, _, _ in axis_maps):
        return None
    at = moving[0]
    start, step = axis_maps[at][1], parts[1].detail[at][1] - axis_maps[at][1]
    for i, x in enumerate(parts):
        if x.detail != (*axis_maps[:at], (None, start + i * step, 1), *axis_maps[at + 1 :]):
            return None
    return view(
        parts[0].operands[0], [*axis_maps[:at], (axis, start, step), *axis_maps[at + 1 :]], shape
    )


def concatenated(parts: Sequence[Node], axis: int) -> Node:
    """Join nodes of one dtype."""
    shape = with_length(parts[0].shape, [axis], sum(x.shape[axis] for x in parts))
    fits = all(with_length(x.shape, [axis], shape[axis]) == shape for x in parts)
    require(fits, "joins arrays of different shapes")
    parts = [x for x in parts if x.shape[axis] > 0] or parts[:1]
    if len(parts) == 1:
        return parts[0]
    return _as_one_view(parts, axis, shape) or _node(
        Kind.CONCATENATE, parts, shape, parts[0].dtype, axis, hull(parts)
    )


def operated(
    operation: Operation,
    operands: Sequence[Node],
    shape: Shape,
    dtype: Any,
    bounds: Bounds | None = None,
) -> Node:
    """Return the result of an operation, whose operands have its shape on the other axes."""
    require(not operation.along or all(x.size for x in operands), "computes with an empty array")
    node = _node(Kind.OPERATION, operands, shape, np.dtype(dtype), operation, bounds)
    if operation.is_check:
        checks.get().append(node)
    return node


def topological_order(roots: Sequence[Node]) -> list[Node]:
    """Return the nodes that `roots` are made of, each after its operands."""
    found: dict[Node, None] = {}
    stack = list(reversed(roots))
    while stack:
        if missing := [x for x in stack[-1].operands if x not in found]:
            stack += reversed(missing)
        else:
            found[stack.pop()] = None
    count = sum(node.kind not in (Kind.VIEW, Kind.CONSTANT) for node in found)
    require(count <= NODES_MAX, f"makes more than {NODES_MAX} operations")
    return list(found)


def _with_leading_axes(node: Node, operands: list[Node], loop: Shape) -> Node:
    added, shape, detail = len(loop), (*loop, *node.shape), node.detail
    if node.kind is Kind.VIEW:
        axis_maps: list[Any] = [
            (None if axis is None else axis + added, *rest) for axis, *rest in detail
        ]
        return view(operands[0], [*identity(added), *axis_maps], shape)
    if node.kind is Kind.RESHAPE:
        return reshaped(operands[0], shape)
    if node.kind is Kind.PASTE:
        return pasted(operands[0], operands[1], [*[(0, 1)] * added, *detail])
    if node.kind is Kind.CONCATENATE:
        return concatenated(operands, detail + added)
    operation = detail._replace(
        along=tuple(axis + added for axis in detail.along),
        reach=detail.reach and (0,) * added + detail.reach,
        loop_axes=detail.loop_axes + added,
    )
    return operated(operation, operands, shape, node.dtype, node.bounds)


def vectorized(roots: Sequence[Node], inputs: dict[Node, Node], loop: Shape) -> list[Node]:
    """Return `roots` for many values of the inputs, which have the leading axes `loop`."""
    result = dict(inputs)

    def repeated(x: Node) -> Node:
        return result.get(x) or broadcast(x, (*loop, *x.shape))

    for node in topological_order(roots):
        if any(x in result for x in node.operands):
            count = len(node.operands) - getattr(node.detail, "tables", 0)
            tables = node.operands[count:]
            require(
                not any(x in result for x in tables), "searches a table that differs by element"
            )
            result[node] = _with_leading_axes(
                node, [*map(repeated, node.operands[:count]), *tables], loop
            )
    return list(map(repeated, roots))
