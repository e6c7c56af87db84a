# SPDX-License-Identifier: Apache-2.0
"""Traces the call of a user's function for one shape of chunks, as a task would make it."""

import itertools
from collections.abc import Sequence
from functools import partial
from typing import Any

import numpy as np

from tessera.array._base.dtypes import is_wider
from tessera.array._ops.apply.gufunc import _vectorized, _with_constants
from tessera.array._translate import nodes
from tessera.array._translate.arithmetic import cast
from tessera.array._translate.budget import LOWERING_NS
from tessera.array._translate.callables import Bound
from tessera.array._translate.calls import BLOCK, UserCall
from tessera.array._translate.cropping import crop
from tessera.array._translate.declined import Declined, Widened, require
from tessera.array._translate.environment import Environment
from tessera.array._translate.interpreter import Interpreter
from tessera.array._translate.nodes import Node, Shape
from tessera.array._translate.rules.looping import VECTORIZED
from tessera.array._translate.tiling import Shapes
from tessera.array._translate.values import Tracer, Unknown, Value, node_of, without_names

EXACT_INTEGER_MAX = 2**53
KEPT_BYTES_MAX = 2**21  # of the constants in a translation that is kept for later computes


def _nested(x: Node, borders: Sequence[tuple[int, list[int]]]) -> Any:
    if not borders:
        return Tracer(x)
    (axis, cuts), rest = borders[0], borders[1:]
    ends = [0, *cuts, x.shape[axis]]
    return [_nested(nodes.part(x, axis, a, b - a), rest) for a, b in itertools.pairwise(ends)]


def _blocks(call: UserCall, inputs: Sequence[Node]) -> list[Any]:
    if call.axes is not None:
        inputs = [
            nodes.view(
                x,
                [(own.index(a) if a in own else None, 0, 1) for a in range(x.ndim)],
                tuple(x.shape[a] for a in own),
            )
            for x, own in zip(inputs, call.axes, strict=False)
        ]
    return [_nested(x, call.borders.get(i, ())) for i, x in enumerate(inputs)]


def _has_block(value: Any) -> bool:
    if type(value) is dict:
        return any(map(_has_block, value.values()))
    return value is BLOCK or (type(value) in (list, tuple) and any(map(_has_block, value)))


def _filled(value: Any, blocks: Sequence[Any], environment: Environment) -> Any:
    if not _has_block(value):
        return environment.value(value)
    if type(value) is dict:
        return {key: _filled(item, blocks, environment) for key, item in value.items()}
    if value[0] is BLOCK:
        return blocks[value[1]]
    return type(value)(_filled(item, blocks, environment) for item in value)


def _declared(value: Value, shape: Shape, dtype: np.dtype[Any]) -> Node:
    """Convert a result as a task does, if that cannot fail. A dtype that a compute widens is kept."""
    require(value is not None, "returns None")
    node = node_of(value)
    if is_wider(node, dtype):
        return _in_shape(node, shape)
    is_rounded = (
        node.dtype.kind in "iu"
        and dtype.kind in "fc"
        and max(map(abs, node.bounds)) > EXACT_INTEGER_MAX
    )
    fits = np.can_cast(node.dtype, dtype) and not is_rounded
    require(fits, f"returns {node.dtype} where {dtype} is declared")
    return _in_shape(cast(node, dtype), shape)


def _in_shape(node: Node, shape: Shape) -> Node:
    fits = nodes.unit_maps(node.shape, shape) is not None
    require(fits, f"returns the shape {node.shape} where {shape} is declared")
    return nodes.reshaped(node, shape)


def _called(interpreter: Interpreter, function: Any, args: Sequence[Any], keywords: Any) -> Any:
    """Call a function, which may be inside the wrappers of `apply_gufunc`."""
    wrapper, value = (
        function.func if type(function) is partial else None,
        interpreter.environment.value,
    )
    if wrapper is _with_constants:
        (inner, constants), given = function.args, list(args)
        for at, x in constants:
            given.insert(at, value(np.array(None)) if x is None else Tracer(nodes.constant(x)))
        return _called(interpreter, inner, given, keywords)
    inner = (
        Bound(VECTORIZED, *map(value, function.args)) if wrapper is _vectorized else value(function)
    )
    return interpreter.call(inner, args, keywords)


class Traces:
    """The expressions of a call whose inputs and results have these dtypes."""

    def __init__(
        self,
        call: UserCall,
        dtypes: Sequence[Any],
        results: Sequence[Any],
        environment: Environment,
    ) -> None:
        self._call, self._dtypes, self._results = call, dtypes, results
        self._environment = environment
        self._untrimmed: dict[Shapes, tuple[list[Node], int]] = {}
        self._trimmed: dict[Shapes, list[Node]] = {}

    def _run(
        self, interpreter: Interpreter, inputs: list[Node], shapes: Sequence[Shape]
    ) -> list[Node]:
        call = self._call
        args, keywords = _filled(
            [call.args, call.keywords], _blocks(call, inputs), self._environment
        )
        chunk_keywords = {name: Unknown(name) for name in call.chunk_keywords}
        result = _called(interpreter, call.function, args, keywords | chunk_keywords)
        has_axes = call.ndim is None or node_of(result).ndim == call.ndim
        require(has_axes, "returns the wrong number of axes")
        parts = [result] if len(shapes) == 1 else without_names(result)
        if not isinstance(parts, (list, tuple)) or len(parts) != len(shapes):
            raise Declined("returns the wrong number of results")
        results = list(map(_declared, parts, shapes, self._results))
        for number, part in enumerate(parts):
            if isinstance(part, (Tracer, np.ndarray, np.generic)):
                self._environment.returned.append((number, node_of(part).dtype))
        return results

    def _trace(self, shapes: Shapes) -> tuple[list[Node], int]:
        """Return the results, and the number of checks that stand for exceptions."""
        inputs = list(map(nodes.placeholder, itertools.count(), shapes.inputs, self._dtypes))
        interpreter = Interpreter(self._environment)
        roots = interpreter.trace_branches(partial(self._run, interpreter, inputs, shapes.results))
        for number, (node, dtype) in enumerate(zip(roots, self._results, strict=True)):
            if node.dtype != dtype:
                raise Widened(number, node.dtype, dtype)
        self._environment.budget.spend(LOWERING_NS * len(nodes.topological_order(roots)))
        return roots, len(set(interpreter.checks))

    def _trim(self, shapes: Shapes) -> list[Node]:
        shape, *other_shapes = shapes.results
        margins = shapes.margins or [(0, 0)] * len(shape)
        whole = tuple(n + sum(sides) for n, sides in zip(shape, margins, strict=True))
        if (key := Shapes(shapes.inputs, (whole, *other_shapes), ())) not in self._untrimmed:
            self._untrimmed[key] = self._trace(key)
        (first, *others), check_count = self._untrimmed[key]
        axis_maps = [(axis, before, 1) for axis, (before, _) in enumerate(margins)]
        token = nodes.checks.set([])
        roots = crop([nodes.view(first, axis_maps, shape), *others])
        nodes.checks.reset(token)
        order = nodes.topological_order(roots)
        if sum(x.value.nbytes for x in order if x.kind is nodes.Kind.CONSTANT) > KEPT_BYTES_MAX:
            self._environment.guards.are_complete = False
        checks = {x for x in order if getattr(x.detail, "is_check", False)}
        require(len(checks) >= check_count, "may raise an exception in a value that it drops")
        return roots

    def __call__(self, shapes: Shapes) -> list[Node]:
        """Return the results for chunks of some shapes."""
        if shapes not in self._trimmed:
            self._trimmed[shapes] = self._trim(shapes)
        return self._trimmed[shapes]
