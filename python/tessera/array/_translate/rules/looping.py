# SPDX-License-Identifier: Apache-2.0
"""Functions that call another one for each element or line.

The inner function is traced once, on placeholders. Its expression then gets the axes of the loop.
It must not change anything that outlives one of its calls.
"""

from __future__ import annotations

import contextlib
import functools
import itertools
import math
import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any

import numpy as np
from numpy.lib.array_utils import normalize_axis_index

from tessera.array._translate import nodes
from tessera.array._translate.arithmetic import cast
from tessera.array._translate.callables import Bound, reachable
from tessera.array._translate.declined import require
from tessera.array._translate.nodes import Node
from tessera.array._translate.registry import Intrinsic, Rule, rule
from tessera.array._translate.rules.indexing import assigned
from tessera.array._translate.rules.pure import CREATED_SIZE_MAX
from tessera.array._translate.rules.shapes import moveaxis, shape_of
from tessera.array._translate.values import (
    Form,
    Storage,
    Tracer,
    Value,
    concrete,
    node_of,
    without_names,
)

if TYPE_CHECKING:
    from tessera.array._translate.interpreter import Interpreter


@contextlib.contextmanager
def frozen(interpreter: Interpreter, roots: Any) -> Iterator[list[Storage]]:
    """Decline changes to all that `roots` reach. Provide the storages that this affects."""
    values, containers = reachable(roots), interpreter.environment.frozen
    storages = [x.storage for x in values if type(x) is Tracer and x.storage.is_own]
    others = {
        id(x): x
        for x in values
        if isinstance(x, (list, dict, set, Iterator)) and id(x) not in containers
    }
    containers.update(others)
    for storage in storages:
        storage.is_own = False
    interpreter.freezes.append(storages)
    try:
        yield storages
    finally:
        for storage in interpreter.freezes.pop():
            storage.is_own = True
        for key in others:
            del containers[key]


def trace_iteration(interpreter: Interpreter, run: Callable[[], list[Node]]) -> list[Node]:
    """Return the nodes of one iteration of a loop. Their checks count once they have its axes."""
    count = len(interpreter.checks)
    result = interpreter.trace_branches(run)
    used = set(nodes.topological_order(result))
    require(
        used.issuperset(interpreter.checks[count:]),
        "may raise an exception in a value that it drops",
    )
    del interpreter.checks[count:]
    return result


def _looped(
    interpreter: Interpreter,
    function: Bound,
    arrays: Sequence[Node],
    core_ndims: Sequence[int],
    form: Form,
    finish: Callable[[Value], list[Node]],
) -> list[Node]:
    """Apply a function over the leading axes. `finish` makes nodes of what one call returns."""
    cores = [x.shape[x.ndim - count :] for x, count in zip(arrays, core_ndims, strict=True)]
    loop = np.broadcast_shapes(
        *(x.shape[: x.ndim - len(core)] for x, core in zip(arrays, cores, strict=True))
    )
    inputs, inner = dict[Node, Node](), []
    for x, core in zip(arrays, cores, strict=True):
        inner.append(x if x.shape == core else nodes.placeholder(object(), core, x.dtype))
        inputs |= {} if x.shape == core else {inner[-1]: nodes.broadcast(x, (*loop, *core))}

    def run() -> list[Node]:
        args = [Tracer(x, Form.ARRAY if x.ndim else form) for x in inner]
        for x in args:
            x.storage.is_own = False
        result = interpreter.call(function.function, [*args, *function.args], function.keywords)
        return finish(without_names(result))

    with frozen(interpreter, function), interpreter.environment.budget.loop(math.prod(loop)):
        result = trace_iteration(interpreter, run)
    return nodes.vectorized(result, inputs, loop)


@rule("numpy", folds=False)
def _ndindex(*shape: Value) -> Iterator[tuple[int, ...]]:
    lengths = shape_of(shape[0] if len(shape) == 1 else shape)
    require(all(0 <= n <= CREATED_SIZE_MAX for n in lengths), "has a loop of an invalid length")
    return itertools.product(*map(range, lengths))


def _dimensions(text: str) -> list[list[str]]:
    return [re.findall(r"\w+", group) for group in re.findall(r"\((.*?)\)", text)]


@functools.cache
def _probes_with_scalars() -> bool:
    """Whether `numpy.vectorize` finds its dtypes by a call with NumPy's scalars, not Python's."""
    return bool(np.vectorize(abs)(np.ones(1, np.float32)).dtype == np.float32)


def _probed_dtypes(
    interpreter: Interpreter, function: Bound, arrays: Sequence[Node]
) -> list[Value]:
    """Return the dtypes of a call with NumPy's scalars. Its values are not used."""

    def finish(result: Value) -> list[Node]:
        return list(map(node_of, result if type(result) is tuple else (result,)))

    count = len(interpreter.checks)
    result = _looped(interpreter, function, arrays, [0] * len(arrays), Form.SCALAR, finish)
    del interpreter.checks[count:]
    return [x.dtype for x in result]


def vectorized(
    interpreter: Interpreter,
    function: Value,
    signature: Any,
    dtypes: Any,
    /,
    *args: Any,
    **keywords: Value,
) -> Value:
    """Call `numpy.vectorize` of a function. Without a signature, it receives Python's numbers."""
    ins, outs = map(_dimensions, (signature or f"{'()' * len(args)}->()").split("->"))
    arrays, sizes = list(map(node_of, args)), dict[str, int]()
    if not signature:
        require(
            all(x.dtype.kind in "bif" for x in arrays),
            "vectorizes over unsigned or complex numbers without a signature",
        )
        if dtypes is None and _probes_with_scalars():
            dtypes = _probed_dtypes(interpreter, Bound(function, **keywords), arrays)
        arrays = [cast(x, type(np.zeros((), x.dtype).item())) for x in arrays]

    def check(names: Sequence[str], shape: Sequence[int]) -> None:
        pairs = zip(names, shape, strict=True)
        require(
            all(sizes.setdefault(name, n) == n for name, n in pairs),
            "has dimensions that do not match",
        )

    def finish(result: Value) -> list[Node]:
        parts = result if type(result) is tuple else (result,)
        kinds = [node_of(x).dtype for x in parts] if dtypes is None else list(map(np.dtype, dtypes))
        for part, names in zip(parts, outs, strict=True):
            check(names, node_of(part).shape)
        return [
            assigned(x, kind, len(names)) for x, kind, names in zip(parts, kinds, outs, strict=True)
        ]

    for x, names in zip(arrays, ins, strict=True):
        check(names, x.shape[x.ndim - len(names) :])
    form = Form.SCALAR if signature else Form.NUMBER
    result = _looped(
        interpreter, Bound(function, **keywords), arrays, list(map(len, ins)), form, finish
    )
    return Tracer(result[0]) if len(result) == 1 else tuple(map(Tracer, result))


VECTORIZED = Intrinsic("numpy.vectorize", Rule(vectorized, folds=False, takes_interpreter=True))


def _call_vectorized(interpreter: Interpreter, function: Value, /, *args: Value) -> Value:
    inner, signature, dtypes, excluded = (
        interpreter.attribute(function, name)
        for name in ("pyfunc", "signature", "otypes", "excluded")
    )
    require(not excluded, "vectorizes with excluded arguments")
    require(not interpreter.attribute(function, "cache"), "vectorizes with a cache")
    return vectorized(interpreter, inner, signature, dtypes, *args)


def intrinsic_of_vectorized(target: np.vectorize) -> Intrinsic:
    """Return the rule for a call of a vectorized function."""

    def call(interpreter: Interpreter, /, *args: Value) -> Value:
        return _call_vectorized(interpreter, interpreter.environment.value(target), *args)

    return Intrinsic("numpy.vectorize", Rule(call, folds=False, takes_interpreter=True))


@rule("numpy", folds=False)
def _vectorize(pyfunc: Value, otypes: Value = None, *, signature: Value = None) -> Bound:
    def call(interpreter: Interpreter, function: Value, /, *args: Value) -> Value:
        return vectorized(interpreter, function, signature, concrete(otypes), *args)

    return Bound(
        Intrinsic("numpy.vectorize", Rule(call, folds=False, takes_interpreter=True)), pyfunc
    )


@rule("numpy", folds=False, takes_interpreter=True)
def apply_along_axis(
    interpreter: Interpreter,
    /,
    func1d: Value,
    axis: int,
    arr: Value,
    *args: Value,
    **keywords: Mapping[str, Value],
) -> Tracer:
    """Call a function for each line along an axis."""
    at = normalize_axis_index(axis, node_of(arr).ndim)
    lines = moveaxis(arr, at, -1).elements
    function = Bound(func1d, *args, **keywords)
    (result,) = _looped(
        interpreter, function, [lines], [1], Form.SCALAR, lambda one: [node_of(one)]
    )
    own = range(lines.ndim - 1, result.ndim)
    return Tracer(nodes.transposed(result, [*range(at), *own, *range(at, lines.ndim - 1)]))
