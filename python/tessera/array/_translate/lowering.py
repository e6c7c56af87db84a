# SPDX-License-Identifier: Apache-2.0
"""Turns an expression on one chunk into steps that compute it for many chunks at once.

Many chunks are represented in two ways. Along a *merged* axis, the values of neighbouring chunks
lie side by side, as in the whole array. That works if the function treats all positions along the
axis alike. A *split* axis becomes a leading axis that has one index for each chunk, which works for
any function. A value that does not vary along an axis has length 1 there.

Steps do not mention the lengths of merged axes. Chunks of different sizes can therefore share
them, if their steps are equal.
"""

from collections.abc import Callable, Sequence
from typing import Any, NamedTuple

from tessera.array._base.calls import make
from tessera.array._base.chunks import packed
from tessera.array._ops.convert import asarray, from_array
from tessera.array._ops.creation.filled import full
from tessera.array._translate import nodes
from tessera.array._translate.declined import require
from tessera.array._translate.nodes import Kind, Node, Operation

ALL = slice(None)


class Merged(NamedTuple):
    """An axis of a value that runs along a merged axis of the loop over chunks."""

    axis: int


Axis = Merged | int | None  # or the length of an ordinary axis, or None if values do not vary


class NotMergeable(Exception):
    """The function distinguishes positions along an axis of the loop."""

    def __init__(self, merged: Merged) -> None:
        self.axis = merged.axis


class Loop(NamedTuple):
    """What steps are applied to: the inputs, which have `split` leading axes."""

    inputs: Sequence[Any]
    split: int
    chunks: dict[int, tuple[int, ...]]  # of the results, along each merged axis


class Step(NamedTuple):
    """`function(loop, arrays, *parameters)`, where the arrays are the results of earlier steps."""

    function: Callable[..., Any]
    operands: tuple[int, ...]
    parameters: tuple[Any, ...]


class Value(NamedTuple):
    """The result of a step."""

    step: int
    axes: tuple[Axis, ...]


def broadcast(x: Any, chunks: Sequence[tuple[int, ...]]) -> Any:
    """Return `x` broadcast to an array with these chunks."""
    return make.broadcast_to(x, tuple(map(sum, chunks))).rechunk(tuple(chunks))


def unsliceable(x: Any) -> Any:
    """Return `x`, of which a later slice computes whole chunks, and so skips none of their errors."""
    return make.require(x, asarray(True), "invalid index")


def _alike(arrays: Sequence[Any], along: Sequence[int]) -> list[Any]:
    """Broadcast arrays against each other on all other axes."""
    longest = [max(axis, key=sum) for axis in zip(*(x.chunks for x in arrays), strict=True)]
    return [
        broadcast(x, [x.chunks[a] if a in along else sizes for a, sizes in enumerate(longest)])
        for x in arrays
    ]


def _input(loop: Loop, _: Any, number: int) -> Any:
    return loop.inputs[number]


def _constant(loop: Loop, _: Any, node: Node) -> Any:
    if node.size == 1:
        return full((1,) * (loop.split + node.ndim), node.value.flat[0], dtype=node.dtype)
    return make.slice(from_array(node.value, chunks=-1, copy=False), (None,) * loop.split)


def _view(loop: Loop, arrays: list[Any], key: Any, order: Any, axes: Sequence[Axis]) -> Any:
    lead = (ALL,) * loop.split
    x = make.slice(arrays[0], (*lead, *(slice(*one) if type(one) is tuple else one for one in key)))
    named = sorted(range(len(order)), key=order.__getitem__)
    x = x.transpose([*range(loop.split), *(loop.split + axis for axis in named)])
    x = make.slice(x, (*lead, *(ALL if axis in order else None for axis in range(len(axes)))))
    # The slices of a stencil get the chunks of the result, so that its operations have them too.
    wanted = {
        axis: loop.chunks[own.axis]
        for axis, own in enumerate(axes, loop.split)
        if isinstance(own, Merged) and x.shape[axis] == sum(loop.chunks[own.axis])
    }
    return x.rechunk(wanted) if wanted else x


def _repeat(loop: Loop, arrays: list[Any], lengths: Sequence[int | None]) -> Any:
    pairs = zip(arrays[0].chunks, [*[None] * loop.split, *lengths], strict=True)
    return broadcast(arrays[0], [sizes if n is None else (n,) for sizes, n in pairs])


def _reshape(loop: Loop, arrays: list[Any], first: int, count: int, middle: Sequence[int]) -> Any:
    start = loop.split + first
    x = arrays[0].rechunk(dict.fromkeys(range(start, start + count), -1))
    chunks = (*x.chunks[:start], *((n,) for n in middle), *x.chunks[start + count :])
    return regridded(x, chunks)


def regridded(x: Any, chunks: Sequence[tuple[int, ...]]) -> Any:
    """Return the chunks of `x`, in their order, as chunks of another shape."""
    return make.reshape_chunks(x, tuple(map(sum, chunks)), packed(chunks))


def _paste(loop: Loop, arrays: list[Any], key: Sequence[Any]) -> Any:
    spans = [ALL] * loop.split + [ALL if one is None else slice(*one) for one in key]
    base, values = _alike(arrays, [axis for axis, span in enumerate(spans) if span != ALL])
    return make.assign(base, tuple(spans), values)


def _concatenate(loop: Loop, arrays: list[Any], axis: int) -> Any:
    return make.concatenate(_alike(arrays, [loop.split + axis]), loop.split + axis)


def _operate(loop: Loop, arrays: list[Any], operation: Operation, dtype: str) -> Any:
    count = len(arrays) - operation.tables
    operands, tables = arrays[:count], arrays[count:]
    is_shared = all(set(x.shape[: loop.split]) <= {1} for x in tables)
    require(is_shared, "searches a table that differs from chunk to chunk")
    along = tuple(loop.split + axis for axis in operation.along)
    operands = operands if operation.broadcasts or count == 1 else _alike(operands, along)
    tables = [make.slice(x, (0,) * loop.split) for x in tables]
    result = operation.function([*operands, *tables], along, *operation.parameters)
    return result if result.dtype_name == dtype else make.cast(result, dtype)


def _ordinary(length: int) -> Axis:
    return None if length == 1 else length


def _common(axes: Sequence[Axis]) -> Axis:
    """Return the axis of a result whose operands meet along these axes."""
    found = list({axis: None for axis in axes if axis is not None})
    if len(found) > 1:
        raise NotMergeable(next(axis for axis in found if isinstance(axis, Merged)))
    return found[0] if found else None


def _check_ordinary(axes: Sequence[Axis]) -> None:
    for axis in axes:
        if isinstance(axis, Merged):
            raise NotMergeable(axis)


class _Lowering:
    """The steps for one expression. Each method takes a node and the values of its operands."""

    def __init__(self, inputs: Sequence[Sequence[Merged | None]]) -> None:
        self.steps: list[Step] = []
        self._inputs = inputs

    def _add(
        self, function: Any, operands: Sequence[Value], axes: Sequence[Axis], *parameters: Any
    ) -> Value:
        merged = [axis for axis in axes if isinstance(axis, Merged)]
        _check_ordinary([axis for axis in merged if merged.count(axis) > 1])
        self.steps.append(Step(function, tuple(x.step for x in operands), parameters))
        return Value(len(self.steps) - 1, tuple(axes))

    def _repeated(self, x: Value, node: Node, along: Sequence[int]) -> Value:
        """Return `x` with its true length on some axes."""
        lengths = tuple(
            _ordinary(n) if a in along and x.axes[a] is None else None
            for a, n in enumerate(node.shape)
        )
        axes = [length or axis for length, axis in zip(lengths, x.axes, strict=True)]
        return self._add(_repeat, [x], axes, lengths) if any(lengths) else x

    def _along(
        self, node: Node, operands: Sequence[Value], along: Sequence[int]
    ) -> tuple[list[Value], list[Axis]]:
        """Return the operands of a node that works along some axes, and its own axes."""
        _check_ordinary([x.axes[axis] for x in operands for axis in along])
        whole = [
            self._repeated(x, one, along) for x, one in zip(operands, node.operands, strict=False)
        ]
        return whole, [
            _ordinary(n) if a in along else _common([x.axes[a] for x in whole])
            for a, n in enumerate(node.shape)
        ]

    def input(self, node: Node, _: Any) -> Value:
        require(type(node.detail) is int, "depends on the layout of an array in memory")
        pairs = zip(self._inputs[node.detail], node.shape, strict=True)
        return self._add(_input, (), [own or _ordinary(n) for own, n in pairs], node.detail)

    def constant(self, node: Node, _: Any) -> Value:
        return self._add(_constant, (), list(map(_ordinary, node.shape)), node)

    def view(self, node: Node, operands: list[Value]) -> Value:
        key: list[Any] = []
        axes: list[Axis] = [None] * node.ndim
        rows = zip(node.detail, operands[0].axes, node.operands[0].shape, strict=True)
        for (axis, start, step), own, length in rows:
            _check_ordinary([own] if axis is None or step != 1 else [])
            if axis is None:
                key.append(0 if own is None else start)
            elif own is None:
                key.append((None,))
            elif isinstance(own, Merged):
                key.append((start, start + node.shape[axis] - length or None))
                axes[axis] = own
            else:
                stop = start + step * node.shape[axis]
                key.append((start, stop if stop >= 0 else None, step))
                axes[axis] = _ordinary(node.shape[axis])
        order = tuple(axis for axis, _, _ in node.detail if axis is not None)
        return self._add(_view, operands, axes, tuple(key), order, tuple(axes))

    def reshape(self, node: Node, operands: list[Value]) -> Value:
        old, new = node.operands[0].shape, node.shape
        first = last = 0
        while old[first] == new[first]:
            first += 1
        while min(len(old), len(new)) - last > first + 1 and old[-1 - last] == new[-1 - last]:
            last += 1
        changed, middle = range(first, len(old) - last), new[first : len(new) - last]
        _check_ordinary([operands[0].axes[axis] for axis in changed])
        x = self._repeated(operands[0], node.operands[0], changed)
        axes = [*x.axes[:first], *map(_ordinary, middle), *x.axes[changed.stop :]]
        return self._add(_reshape, [x], axes, first, len(changed), middle)

    def paste(self, node: Node, operands: list[Value]) -> Value:
        key = tuple(
            None if n == whole else (start, start + step * n, step)
            for (start, step), n, whole in zip(
                node.detail, node.operands[1].shape, node.shape, strict=True
            )
        )
        along = [axis for axis, span in enumerate(key) if span]
        return self._add(_paste, *self._along(node, operands, along), key)

    def concatenate(self, node: Node, operands: list[Value]) -> Value:
        return self._add(_concatenate, *self._along(node, operands, [node.detail]), node.detail)

    def operation(self, node: Node, operands: list[Value]) -> Value:
        operation, count = node.detail, len(operands) - node.detail.tables
        tables = []
        for x, table in zip(operands[count:], node.operands[count:], strict=True):
            _check_ordinary(x.axes)
            tables.append(self._repeated(x, table, range(table.ndim)))
        windows = [axis for axis, reach in enumerate(operation.reach) if reach]
        pairs = zip(operands[:count], node.operands, strict=False)
        own, axes = self._along(node, [self._repeated(*x, windows) for x in pairs], operation.along)
        axes = [
            _ordinary(n) if type(x) is int else x for x, n in zip(axes, node.shape, strict=True)
        ]
        return self._add(_operate, [*own, *tables], axes, operation, node.dtype.name)


class Program(NamedTuple):
    """Steps, and the numbers of those that give the results."""

    steps: list[Step]
    results: list[int]

    @property
    def may_raise(self) -> bool:
        return any(step.function is _operate and step.parameters[0].is_check for step in self.steps)

    def run(self, loop: Loop) -> list[Any]:
        """Return the results as arrays of the engine, which may still have to be broadcast."""
        result: list[Any] = []
        for function, operands, parameters in self.steps:
            result.append(function(loop, [result[number] for number in operands], *parameters))
        return [result[number] for number in self.results]


def lower(
    roots: Sequence[Node],
    inputs: Sequence[Sequence[Merged | None]],
    results: Sequence[Sequence[Merged | None]],
) -> Program:
    """Return the steps for inputs and results with these merged axes, or raise NotMergeable."""
    lowering, values = _Lowering(inputs), dict[Node, Value]()
    for node in nodes.topological_order(roots):
        require(node.size > 0 or node.kind is Kind.INPUT, "computes with an empty array")
        method = getattr(lowering, node.kind.name.lower())
        values[node] = method(node, [values[x] for x in node.operands])
    for root, wanted in zip(roots, results, strict=True):
        for axis, own in zip(wanted, values[root].axes, strict=True):
            _check_ordinary([] if own in (None, axis) else [own, axis])
    return Program(lowering.steps, [values[root].step for root in roots])
