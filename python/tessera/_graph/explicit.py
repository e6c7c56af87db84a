# SPDX-License-Identifier: Apache-2.0
"""Task graphs in Dask's format as delayed calls, for data frames, bags and graphs written by hand.

A task that several converted graphs share gets one key, so that it runs once in a compute. A key of
Dask that ends in a hash identifies its task everywhere. Others, such as "x", do so only together
with the task object and its inputs.
"""

from __future__ import annotations

import contextlib
import functools
import graphlib
import os
import re
from collections.abc import Hashable, Mapping
from typing import Any

from tessera._graph.delayed import Delayed, _itself, delayed
from tessera._graph.scheduling import OPTIONS
from tessera._graph.snapshots import Captured
from tessera._graph.task_graph import GRAPH_PREFIX
from tessera._serialize.values import Promise
from tessera._util import hooks
from tessera._util.nested import leaves

HASHED = re.compile(r"[0-9a-f]{8}(-?[0-9a-f]{4}){3}-?[0-9a-f]{12}$")  # a token or a UUID
PROCESS = os.urandom(8).hex()  # since addresses are unique only here


class Lazy:
    """The function of a task that stands for a delayed value, or for the chunk `index` of an array.

    Tessera computes it together with the rest of the graph. Other schedulers call it.
    """

    def __init__(self, value: Any, index: tuple[int, ...] = ()) -> None:
        self.value, self.index = value, index

    @staticmethod
    def of(task: Any) -> Lazy | None:
        """Return the function of `task` if it is of this class."""
        function = task[0] if _is_task(task) else _is_node(task) and getattr(task, "func", None)
        return function if type(function) is Lazy else None

    def part(self) -> Any:
        return self.value.blocks[self.index] if self.index else self.value

    def __call__(self) -> Any:
        return self.part().compute()

    def __dask_tokenize__(self) -> Any:
        return self.value.__dask_tokenize__(), self.index


class Node:
    """Calls a task object of Dask with the results that it depends on."""

    computes = False  # it contains a Lazy, which then starts a compute of its own

    def __init__(self, node: Any, keys: list[Hashable]) -> None:
        self.node, self.keys = node, keys

    def __call__(self, *values: Any) -> Any:
        return self.node(dict(zip(self.keys, values, strict=True)))


class Nested(Node):
    """Runs a tuple task with the tasks inside it, which must not start before its inputs exist."""

    def __call__(self, *values: Any) -> Any:
        return _evaluated(self.node, dict(zip(self.keys, values, strict=True)))


def _evaluated(value: Any, inputs: Mapping[Hashable, Any]) -> Any:
    if _is_node(value):
        return value(inputs)
    if _is_task(value):
        return value[0](*(_evaluated(part, inputs) for part in value[1:]))
    if _is_reference(value) or _is_key(value, inputs):
        return inputs[value.key if _is_reference(value) else value]
    if type(value) in (list, tuple):
        return type(value)(_evaluated(part, inputs) for part in value)
    return value


def _functions(value: Any) -> list[Any]:
    """Return the function of a task, and those of the tasks inside it."""
    if _is_node(value):  # a fused task has the others in a dict among its arguments
        args = getattr(value, "args", ())
        parts = [x for arg in args for x in (arg.values() if type(arg) is dict else [arg])]
        inner = [function for part in parts if _is_node(part) for function in _functions(part)]
        return [getattr(value, "func", None), *inner]
    parts = value if type(value) in (list, tuple) else []
    inner = [function for part in parts for function in _functions(part)]
    return [value[0], *inner] if _is_task(value) else inner


@functools.cache
def _base_names(kind: type) -> frozenset[str]:
    return frozenset(base.__name__ for base in kind.__mro__)


def _is_node(value: Any) -> bool:
    return "GraphNode" in _base_names(type(value))  # type: ignore[arg-type]


def _is_reference(value: Any) -> bool:
    return "TaskRef" in _base_names(type(value)) and not hasattr(value, "result")  # type: ignore[arg-type]


def _is_task(value: Any) -> bool:
    return type(value) is tuple and len(value) > 0 and callable(value[0])


def _is_key(value: Any, graph: Mapping[Hashable, Any]) -> bool:
    with contextlib.suppress(TypeError):  # it cannot be hashed
        return isinstance(value, (str, bytes, int, float, tuple)) and value in graph
    return False


def _dependencies(value: Any, graph: Mapping[Hashable, Any]) -> list[Hashable]:
    if _is_node(value):
        return sorted(value.dependencies, key=str)
    if _is_reference(value):
        return [value.key]
    if not _is_task(value) and _is_key(value, graph):
        return [value]
    parts = value if type(value) in (list, tuple) else ()
    return [key for part in parts for key in _dependencies(part, graph)]


def _converted(value: Any, made: Mapping[Hashable, Delayed]) -> Any:
    """Return the argument of a delayed call that a part of a graph stands for."""
    if lazy := Lazy.of(value):
        return delayed(lazy.part())
    if _is_reference(value):
        return made[value.key]
    if _is_node(value):
        keys = _dependencies(value, made)
        return _call(Node(value, keys), _functions(value), [made[k] for k in keys])
    if _is_task(value):
        functions, keys = _functions(value), list(dict.fromkeys(_dependencies(value, made)))
        if len(functions) > 1 and keys and not leaves(value, Promise):
            return _call(Nested(value, keys), functions, [made[k] for k in keys])
        return _call(value[0], functions, [_converted(part, made) for part in value[1:]])
    if _is_key(value, made):
        return made[value]
    if type(value) in (list, tuple):
        return type(value)(_converted(part, made) for part in value)
    return value if leaves(value, Promise) else Captured(value, by_reference=True)


def _call(function: Any, inner: list[Any], args: list[Any]) -> Delayed:
    if isinstance(function, Node):
        function.computes = any(type(one) is Lazy for one in inner)
    made = Delayed(function, *args)
    if any(hasattr(type(one), "_needs_this_process") for one in inner):
        made._key = ("dask", made._key)
    return made


def _flattened(keys: Any) -> list[Hashable]:
    return [key for part in keys for key in _flattened(part)] if type(keys) is list else [keys]


def tasks_of(graph: Any) -> dict[Hashable, Any]:
    """Return the tasks of a mapping, of a HighLevelGraph or of an expression of Dask."""
    if type(graph) is dict:
        return graph
    graph = graph if isinstance(graph, Mapping) else graph.__dask_graph__()
    layers = getattr(graph, "layers", {"": graph})
    return {key: task for layer in layers.values() for key, task in layer.items()}


def _identify(made: Delayed, key: Hashable, task: Any, inputs: list[Delayed]) -> None:
    name = key[0] if type(key) is tuple and key else key
    if isinstance(name, str) and HASHED.search(name):
        made._key = f"{GRAPH_PREFIX}{key!r}"
    else:
        scope = hash((id(task), *(one._key for one in inputs)))
        made._key = f"{GRAPH_PREFIX}{key!r} {PROCESS} {scope:x}"
        made._held = Captured([task], by_reference=True)  # so that no other task gets its address


def delayed_of(graph: Any, keys: Any, *, what: str = "get") -> Any:
    """Return delayed values for a key of a graph, or for nested lists of keys."""
    graph = tasks_of(graph)
    needs: dict[Hashable, list[Hashable]] = {}
    stack = _flattened(keys)
    while stack:
        if (key := stack.pop()) not in graph:
            raise KeyError(f"{what}: {key!r} is not a key of the graph")
        if key not in needs:
            is_own_name = type(graph[key]) is type(key) and graph[key] == key
            needs[key] = [] if is_own_name else _dependencies(graph[key], graph)
            stack += needs[key]
    made: dict[Hashable, Delayed] = {}
    try:
        order = list(graphlib.TopologicalSorter(needs).static_order())
    except graphlib.CycleError as error:
        raise RuntimeError(f"{what}: the graph has the cycle {error.args[1]}") from None
    for key in order:
        task = graph[key]
        value = _converted(task, made)
        made[key] = value if isinstance(value, Delayed) else Delayed(_itself, value)
        is_new = (_is_task(task) or _is_node(task)) and not Lazy.of(task)
        if is_new and type(made[key]._key) is str:
            _identify(made[key], key, task, [made[one] for one in needs[key]])

    def nested(part: Any) -> Any:
        return [nested(one) for one in part] if type(part) is list else made[part]

    return nested(keys)


def get(dsk: Any, keys: Any, **options: Any) -> Any:
    """Compute keys of a Dask task graph, by running its tasks as delayed calls.

    Parameters
    ----------
    dsk : mapping
        The task graph.
    keys : key or list
        A key, or nested lists of keys.
    **options
        Dask's keywords. Those that `tessera.compute` does not know are ignored.

    Returns
    -------
    object
        The results, nested like `keys`.
    """
    own = {name: value for name, value in options.items() if name in OPTIONS}
    return hooks.array.compute(delayed_of(dsk, keys), **own)[0]
