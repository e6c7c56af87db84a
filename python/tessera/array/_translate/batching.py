# SPDX-License-Identifier: Apache-2.0
"""Traces a loop over the positions of arrays once, if its iterations are independent.

The variable of the loop is a `Position`. Indexing an array by it gives a *slab*: a placeholder for
the part that one iteration sees. Nothing else that outlives an iteration may change. The expressions of the
slabs then get the axes of the loop, as those of `numpy.vectorize` do. An attempt that fails leaves
no trace, and the loop is unrolled instead.
"""

from __future__ import annotations

import itertools
import math
import operator
from collections.abc import Callable, Hashable, Sequence
from typing import TYPE_CHECKING, Any, NamedTuple

import numpy as np

from tessera.array._translate import nodes
from tessera.array._translate.callables import Scope
from tessera.array._translate.declined import Declined, require
from tessera.array._translate.nodes import AxisMap, Node
from tessera.array._translate.operators import (
    IDENTITY_TESTS,
    OUT_OF_PLACE,
    Operator,
)
from tessera.array._translate.rules.looping import frozen, trace_iteration
from tessera.array._translate.rules.shapes import shape_of
from tessera.array._translate.rules.windows import TERMS_MAX
from tessera.array._translate.values import Form, Opaque, Symbolic, Tracer, Value, node_of

if TYPE_CHECKING:
    from tessera.array._translate.interpreter import Interpreter

SHIFTS = (operator.add, operator.sub, operator.mul)
DEPENDENT = "has a loop whose iterations depend on each other"


class Position(Symbolic):
    """An integer that takes the values of `span` along one axis of a loop."""

    __slots__ = ("axis", "loop", "span")

    def __init__(self, loop: Loop, axis: int, span: range) -> None:
        self.loop, self.axis, self.span = loop, axis, span

    def description(self) -> str:
        return "the variable of a loop"


class _Slab(NamedTuple):
    """`whole` is a view with the axes of the loop in front, and `elements` is what it had."""

    placeholder: Node
    whole: Tracer
    elements: Node
    has_all_axes: bool


class Loop:
    """The slabs of one loop."""

    def __init__(self, interpreter: Interpreter, shape: tuple[int, ...]) -> None:
        self.shape, self._python, self._depth = shape, interpreter, len(interpreter.freezes)
        self._slabs: dict[Hashable, _Slab] = {}
        self._current: dict[Hashable, Tracer] = {}  # of the iteration that is being traced
        self._written: dict[Hashable, None] = {}
        self._numbers: dict[range, Tracer] = {}

    def _new_slab(self, x: Tracer, places: dict[int, Position]) -> _Slab:
        kept = [axis for axis in range(x.ndim) if axis not in places]
        axis_maps: list[AxisMap] = []
        for axis, length in enumerate(x.shape):
            if (at := places.get(axis)) is None:
                axis_maps.append((len(self.shape) + kept.index(axis), 0, 1))
                continue
            ends = sorted((at.span[0], at.span[-1]))
            fits = -length <= ends[0] and ends[1] < length and (ends[0] < 0) == (ends[1] < 0)
            require(fits, "has a loop that leaves an array")
            axis_maps.append((at.axis, at.span[0] % length, at.span.step))
        count = len({at.axis for at in places.values()})
        require(count == len(places), "has a loop along a diagonal")
        core = tuple(x.shape[axis] for axis in kept)
        whole = x.view(axis_maps, (*self.shape, *core))
        elements = whole.elements
        whole.storage.reads -= 1
        placeholder = nodes.placeholder(object(), core, x.dtype)
        return _Slab(placeholder, whole, elements, count == len(self.shape))

    def slab(self, x: Tracer, places: dict[int, Position]) -> Tracer:
        """Return `x` without the axes at which positions of this loop index it."""
        require(not x.storage.is_own, "indexes an array that it has made in the same iteration")
        spans = tuple((axis, at.axis, at.span) for axis, at in places.items())
        key = x.storage, x.storage.read(), x.axis_maps, x.shape, x.is_writable, spans
        if key not in self._slabs:
            self._slabs[key] = self._new_slab(x, places)
        result = self._current.setdefault(key, Tracer(self._slabs[key].placeholder))
        result.is_writable = x.is_writable
        if result.storage.is_own and (inner := self._python.freezes[self._depth + 1 :]):
            result.storage.is_own = False
            inner[0].append(result.storage)
        return result

    def number(self, at: Position) -> Tracer:
        """Return a position as a number."""
        if at.span not in self._numbers:
            self._numbers[at.span] = Tracer(nodes.constant(np.array(at.span)))
            self._numbers[at.span].storage.is_own = False
        every = Position(self, at.axis, range(len(at.span)))
        return Tracer(self.slab(self._numbers[at.span], {0: every}).elements, Form.NUMBER)

    def _iteration(self, body: Callable[[], list[Node]], written: Sequence[Hashable]) -> list[Node]:
        self._current = {}
        result = body()
        now = {key: x.storage.read() for key, x in self._current.items()}
        self._written |= {k: None for k, x in now.items() if x is not self._slabs[k].placeholder}
        return [*result, *(now.get(key, self._slabs[key].placeholder) for key in written)]

    def is_fresh(self, value: Any) -> bool:
        """Whether a value is an array or a number that shares no memory with another."""
        others = [x.storage for x in self._current.values()]
        is_array = type(value) is Tracer and value.storage.is_own
        return is_array and len(value.storage.relatives) == 1 and value.storage not in others

    def run(self, body: Callable[[], list[Node]], roots: Any) -> tuple[list[Node], list[Tracer]]:
        """Return the results of all iterations, followed by the new elements of some views."""
        interpreter, count = self._python, len(self._python.checks)
        with frozen(interpreter, roots) as storages:
            reads = {x: x.reads for x in storages}
            interpreter.trace_branches(
                lambda: self._iteration(body, ())
            )  # to find which slabs are written
            del interpreter.checks[count:]
            written = list(self._written)
            result = trace_iteration(interpreter, lambda: self._iteration(body, written))
        require(result and written == list(self._written), DEPENDENT)
        slabs = list(self._slabs.values())
        for slab in map(self._slabs.__getitem__, written):
            shared = slab.whole.storage.relatives
            is_alone = sum(one.whole.storage in shared for one in slabs) == 1
            is_unread = all(x.reads == reads.get(x, 0) for x in shared)
            require(slab.has_all_axes and is_alone and is_unread, DEPENDENT)
        inputs = {one.placeholder: one.elements for one in slabs}
        require(any(x.value is None for x in inputs.values()), "has a loop over known values")
        require(inputs.keys().isdisjoint(nodes.topological_order(list(inputs.values()))), DEPENDENT)
        views = [self._slabs[key].whole for key in written]
        return nodes.vectorized(result, inputs, self.shape), views


def _window(interpreter: Interpreter, x: Tracer, entries: tuple[Any, ...], at: int) -> Tracer:
    """Return `x[entries]`, where the entry `at` is a slice from one position to another."""
    start, stop, step = entries[at].start, entries[at].stop, entries[at].step
    require(
        type(stop) is Position and step is None and all(e is not ... for e in entries), DEPENDENT
    )
    (size,) = {b - a for a, b in zip(start.span, stop.span, strict=True)}
    is_along = (start.loop, start.axis) == (stop.loop, stop.axis) and min(start.span) >= 0
    require(is_along and 1 < size <= TERMS_MAX, DEPENDENT)
    keys = (
        (
            *entries[:at],
            apply_operator(interpreter, operator.add, start, i),
            None,
            *entries[at + 1 :],
        )
        for i in range(size)
    )
    parts = [node_of(interpreter.operate(operator.getitem, x, key)) for key in keys]
    result = Tracer(
        nodes.concatenated(parts, sum(type(e) not in (int, Position) for e in entries[:at]))
    )
    result.is_writable = result.storage.is_own = False
    return result


def has_position(op: Operator, operands: Sequence[Value]) -> bool:
    """Whether an operator involves the variable of a loop, as an operand or in an array's key."""
    if op not in (operator.getitem, operator.setitem) or type(operands[0]) is not Tracer:
        return Position in map(type, operands) and op not in IDENTITY_TESTS
    entries = operands[1] if type(operands[1]) is tuple else (operands[1],)
    starts = [x.start for x in entries if type(x) is slice and op is operator.getitem]
    return Position in map(type, (*entries, *starts))


def apply_operator(interpreter: Interpreter, op: Operator, *operands: Value) -> Value:
    """Apply an operator for which `has_position` is true."""
    if (shift := OUT_OF_PLACE.get(op, op)) in SHIFTS and {*map(type, operands)} == {Position, int}:
        at = next(x for x in operands if type(x) is Position)
        values = (at.span.start, at.span.start + at.span.step)
        first, second = (shift(*(i if x is at else x for x in operands)) for i in values)
        step = second - first
        return Position(at.loop, at.axis, range(first, first + step * len(at.span), step))
    x = operands[0]
    if op not in (operator.getitem, operator.setitem) or type(x) is not Tracer:
        return interpreter.operate(
            op, *(x.loop.number(x) if type(x) is Position else x for x in operands)
        )
    key, *value = operands[1:]
    entries = key if type(key) is tuple else (key,)
    for i, entry in enumerate(entries if op is operator.getitem else ()):
        if type(entry) is slice and type(entry.start) is Position:
            return _window(interpreter, x, entries, i)
    loops = [at.loop for at in entries if type(at) is Position]
    indices = [entry for entry in entries if entry is not None and entry is not ...]
    is_basic = all(type(entry) in (Position, int, slice) for entry in indices)
    require(is_basic and len(indices) <= len(x.shape), "indexes by a position and an array")
    loop, axis, places, rest = min(loops, key=interpreter.loops.index), 0, {}, []
    for entry in entries:
        if type(entry) is Position and entry.loop is loop:
            places[axis] = entry
        else:
            rest.append(entry)
        axis += x.ndim - len(indices) if entry is ... else entry is not None
    return interpreter.operate(op, loop.slab(x, places), tuple(rest), *value)


def _spans(function: Any, args: Sequence[Any]) -> list[range]:
    """Return the ranges that a loop over `function(*args)` runs through, or none."""
    if function is np.ndindex:
        return list(map(range, shape_of(args[0] if len(args) == 1 else args)))
    if function is itertools.product:
        return list(args) if all(type(x) is range for x in args) else []
    is_plain = function is zip or (len(args) == 1 and (function is iter or function is enumerate))
    if not is_plain or not all(type(x) in (range, Tracer) for x in args):
        return []
    lengths = {len(x) if type(x) is range else x.shape[0] for x in args}
    return list(map(range, lengths)) if len(lengths) == 1 else []


def _item(interpreter: Interpreter, function: Any, args: Sequence[Any], at: list[Position]) -> Any:
    if function is np.ndindex or function is itertools.product:
        return tuple(at)
    items = tuple(
        Position(at[0].loop, 0, x)
        if type(x) is range
        else interpreter.operate(operator.getitem, x, at[0])
        for x in args
    )
    if function is zip:
        return items
    if function is enumerate:
        return (at[0], *items)
    return items[0]


def batched(
    interpreter: Interpreter,
    function: Value,
    args: Sequence[Value],
    body: Callable[[Value], Value],
    scope: Scope,
) -> list[Tracer] | None:
    """Run `body` for the items of `function(*args)`. Return None if they must be taken in turn.

    Otherwise return the values of `body`, unless those are None.
    """
    function = function.target if type(function) is Opaque else function
    spans = _spans(function, args)
    if math.prod(shape := tuple(map(len, spans))) < 2:
        return None
    loop, forms, count = Loop(interpreter, shape), set[Any](), len(interpreter.checks)
    positions = [Position(loop, axis, span) for axis, span in enumerate(spans)]

    def run() -> list[Node]:
        value: Any = body(_item(interpreter, function, args, positions))
        require(value is None or (loop.is_fresh(value) and value.mask is None), DEPENDENT)
        forms.add(None if value is None else value.form)
        require(len(forms) == 1, DEPENDENT)
        return [] if value is None else [value.elements]

    interpreter.loops.append(loop)
    try:
        with interpreter.environment.budget.loop(math.prod(shape)):
            result, views = loop.run(run, [scope, args])
    except Declined:
        del interpreter.checks[count:]
        return None
    finally:
        interpreter.loops.pop()
    for view, node in zip(views, result[len(result) - len(views) :], strict=True):
        view.write(node)
    if (form := forms.pop()) is None:
        return []
    rows = Tracer(result[0])
    keys = interpreter.items(itertools.product(*map(range, shape), [...]))
    return [Tracer(node_of(interpreter.operate(operator.getitem, rows, key)), form) for key in keys]
