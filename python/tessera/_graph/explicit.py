# SPDX-License-Identifier: Apache-2.0
"""Dask's own task graphs as delayed calls, for data frames, bags and graphs written by hand."""

from __future__ import annotations

import contextlib
import graphlib
from collections.abc import Hashable, Mapping
from typing import Any

from tessera._graph.delayed import Delayed, _itself
from tessera._graph.scheduling import OPTIONS
from tessera._graph.snapshots import Captured
from tessera._serialize.values import Promise
from tessera._util import hooks
from tessera._util.nested import leaves


class Node:
    """Calls a task object of Dask with the results that it depends on."""

    def __init__(self, node: Any, keys: list[Hashable]) -> None:
        self.node, self.keys = node, keys

    def __call__(self, *values: Any) -> Any:
        return self.node(dict(zip(self.keys, values, strict=True)))


def _is_node(value: Any) -> bool:
    return any(base.__name__ == "GraphNode" for base in type(value).__mro__)


def _is_task(value: Any) -> bool:
    return type(value) is tuple and len(value) > 0 and callable(value[0])


def _is_key(value: Any, graph: Mapping[Hashable, Any]) -> bool:
    with contextlib.suppress(TypeError):  # it cannot be hashed
        return isinstance(value, (str, bytes, int, float, tuple)) and value in graph
    return False


def _dependencies(value: Any, graph: Mapping[Hashable, Any]) -> list[Hashable]:
    if _is_node(value):
        return sorted(value.dependencies, key=str)
    if not _is_task(value) and _is_key(value, graph):
        return [value]
    parts = value if type(value) in (list, tuple) else ()
    return [key for part in parts for key in _dependencies(part, graph)]


def _converted(value: Any, made: Mapping[Hashable, Delayed]) -> Any:
    """Return the argument of a delayed call that a part of a graph stands for."""
    if _is_node(value):
        keys = _dependencies(value, made)
        return _call(Node(value, keys), getattr(value, "func", None), [made[k] for k in keys])
    if _is_task(value):
        return _call(value[0], value[0], [_converted(part, made) for part in value[1:]])
    if _is_key(value, made):
        return made[value]
    if type(value) in (list, tuple):
        return type(value)(_converted(part, made) for part in value)
    return value if leaves(value, Promise) else Captured(value, by_reference=True)


def _call(function: Any, inner: Any, args: list[Any]) -> Delayed:
    made = Delayed(function, *args)
    if hasattr(type(inner), "_needs_this_process"):
        made._key = ("dask", made._key)
    return made


def _flattened(keys: Any) -> list[Hashable]:
    return [key for part in keys for key in _flattened(part)] if type(keys) is list else [keys]


def delayed_of(graph: Any, keys: Any) -> Any:
    """Return delayed values for a key of a graph, or for nested lists of keys."""
    graph = dict(graph if isinstance(graph, Mapping) else graph.__dask_graph__())
    needs: dict[Hashable, list[Hashable]] = {}
    stack = _flattened(keys)
    while stack:
        if (key := stack.pop()) not in graph:
            raise KeyError(f"get: {key!r} is not a key of the graph")
        if key not in needs:
            is_own_name = type(graph[key]) is type(key) and graph[key] == key
            needs[key] = [] if is_own_name else _dependencies(graph[key], graph)
            stack += needs[key]
    made: dict[Hashable, Delayed] = {}
    try:
        order = list(graphlib.TopologicalSorter(needs).static_order())
    except graphlib.CycleError as error:
        raise RuntimeError(f"get: the graph has the cycle {error.args[1]}") from None
    for key in order:
        value = _converted(graph[key], made)
        made[key] = value if isinstance(value, Delayed) else Delayed(_itself, value)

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
