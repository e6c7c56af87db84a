# SPDX-License-Identifier: Apache-2.0
"""Functions that call another one for each element or line.

The inner function is followed once, on placeholders. Its expression then gets the axes of the loop.
It must not change anything that outlives one of its calls.
"""

from __future__ import annotations

import contextlib
import functools
import itertools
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
from tessera.array._translate.rows.indexing import assigned
from tessera.array._translate.rows.pure import CREATED_SIZE_MAX
from tessera.array._translate.rows.shapes import moveaxis, shape_of
from tessera.array._translate.table import Native, Row, row
from tessera.array._translate.values import Chunk, Form, Storage, known, node_of

if TYPE_CHECKING:
    from tessera.array._translate.interpreter import Interpreter


@contextlib.contextmanager
def frozen(python: Interpreter, roots: Any) -> Iterator[list[Storage]]:
    """Decline changes to all that `roots` reach. Provide the storages that this affects."""
    values, containers = reachable(roots), python.outside.frozen
    storages = [x.storage for x in values if type(x) is Chunk and x.storage.is_own]
    others = {
        id(x): x
        for x in values
        if isinstance(x, (list, dict, set, Iterator)) and id(x) not in containers
    }
    containers.update(others)
    for storage in storages:
        storage.is_own = False
    python.freezes.append(storages)
    try:
        yield storages
    finally:
        for storage in python.freezes.pop():
            storage.is_own = True
        for key in others:
            del containers[key]


def followed(python: Interpreter, run: Callable[[], list[Node]]) -> list[Node]:
    """Return the nodes of one round of a loop. Their checks count once they have its axes."""
    count = len(python.checks)
    made = python.explored(run)
    used = set(nodes.in_order(made))
    require(
        used.issuperset(python.checks[count:]), "may raise an exception in a value that it drops"
    )
    del python.checks[count:]
    return made


def _looped(
    python: Interpreter,
    function: Bound,
    arrays: Sequence[Node],
    core_ndims: Sequence[int],
    form: Form,
    finish: Callable[[Any], list[Node]],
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
        args = [Chunk(x, Form.ARRAY if x.ndim else form) for x in inner]
        for x in args:
            x.storage.is_own = False
        return finish(python.call(function.function, [*args, *function.args], function.keywords))

    with frozen(python, function):
        made = followed(python, run)
    return nodes.vectorized(made, inputs, loop)


@row("numpy", folds=False)
def _ndindex(*shape: Any) -> Iterator[tuple[int, ...]]:
    lengths = shape_of(shape[0] if len(shape) == 1 else shape)
    require(all(0 <= n <= CREATED_SIZE_MAX for n in lengths), "has a loop of an invalid length")
    return itertools.product(*map(range, lengths))


def _dimensions(text: str) -> list[list[str]]:
    return [re.findall(r"\w+", group) for group in re.findall(r"\((.*?)\)", text)]


@functools.cache
def _probes_with_scalars() -> bool:
    """Whether `numpy.vectorize` finds its dtypes by a call with NumPy's scalars, not Python's."""
    return bool(np.vectorize(abs)(np.ones(1, np.float32)).dtype == np.float32)


def _probed_dtypes(python: Interpreter, function: Bound, arrays: Sequence[Node]) -> list[Any]:
    """Return the dtypes of a call with NumPy's scalars. Its values are not used."""

    def finish(made: Any) -> list[Node]:
        return list(map(node_of, made if type(made) is tuple else (made,)))

    count = len(python.checks)
    made = _looped(python, function, arrays, [0] * len(arrays), Form.SCALAR, finish)
    del python.checks[count:]
    return [x.dtype for x in made]


def vectorized(
    python: Interpreter, function: Any, signature: Any, dtypes: Any, /, *args: Any, **keywords: Any
) -> Any:
    """Call `numpy.vectorize` of a function. Without a signature, it receives Python's numbers."""
    ins, outs = map(_dimensions, (signature or f"{'()' * len(args)}->()").split("->"))
    arrays, sizes = list(map(node_of, args)), dict[str, int]()
    if not signature:
        require(all(x.dtype.kind in "bif" for x in arrays), "vectorizes over such numbers")
        if dtypes is None and _probes_with_scalars():
            dtypes = _probed_dtypes(python, Bound(function, **keywords), arrays)
        arrays = [cast(x, type(np.zeros((), x.dtype).item())) for x in arrays]

    def check(names: Sequence[str], shape: Sequence[int]) -> None:
        pairs = zip(names, shape, strict=True)
        require(
            all(sizes.setdefault(name, n) == n for name, n in pairs),
            "has dimensions that do not match",
        )

    def finish(made: Any) -> list[Node]:
        parts = made if type(made) is tuple else (made,)
        kinds = [node_of(x).dtype for x in parts] if dtypes is None else list(map(np.dtype, dtypes))
        for part, names in zip(parts, outs, strict=True):
            check(names, node_of(part).shape)
        return [
            assigned(x, kind, len(names)) for x, kind, names in zip(parts, kinds, outs, strict=True)
        ]

    for x, names in zip(arrays, ins, strict=True):
        check(names, x.shape[x.ndim - len(names) :])
    form = Form.SCALAR if signature else Form.NUMBER
    made = _looped(python, Bound(function, **keywords), arrays, list(map(len, ins)), form, finish)
    return Chunk(made[0]) if len(made) == 1 else tuple(map(Chunk, made))


VECTORIZED = Native("numpy.vectorize", Row(vectorized, folds=False, interprets=True))


def _call_vectorized(python: Interpreter, function: Any, /, *args: Any) -> Any:
    inner, signature, dtypes, excluded = (
        python.attribute(function, name) for name in ("pyfunc", "signature", "otypes", "excluded")
    )
    require(not excluded, "vectorizes with excluded arguments")
    require(not python.attribute(function, "cache"), "vectorizes with a cache")
    return vectorized(python, inner, signature, dtypes, *args)


def of_instance(target: np.vectorize) -> Native:
    """Return the row for a call of a vectorized function."""

    def call(python: Interpreter, /, *args: Any) -> Any:
        return _call_vectorized(python, python.outside.value(target), *args)

    return Native("numpy.vectorize", Row(call, folds=False, interprets=True))


@row("numpy", folds=False)
def _vectorize(pyfunc: Any, otypes: Any = None, *, signature: Any = None) -> Bound:
    def call(python: Interpreter, function: Any, /, *args: Any) -> Any:
        return vectorized(python, function, signature, known(otypes), *args)

    return Bound(Native("numpy.vectorize", Row(call, folds=False, interprets=True)), pyfunc)


@row("numpy", folds=False, interprets=True)
def apply_along_axis(
    python: Interpreter,
    /,
    func1d: Any,
    axis: int,
    arr: Any,
    *args: Any,
    **keywords: Mapping[str, Any],
) -> Chunk:
    """Call a function for each line along an axis."""
    at = normalize_axis_index(axis, node_of(arr).ndim)
    lines = moveaxis(arr, at, -1).elements
    function = Bound(func1d, *args, **keywords)
    (made,) = _looped(python, function, [lines], [1], Form.SCALAR, lambda one: [node_of(one)])
    own = range(lines.ndim - 1, made.ndim)
    return Chunk(nodes.transposed(made, [*range(at), *own, *range(at, lines.ndim - 1)]))
