# SPDX-License-Identifier: Apache-2.0
"""Task graphs in Dask's format as delayed calls, for data frames, bags and graphs written by hand.

A task that several converted graphs share gets one key, so that it runs once in a compute. A key of
Dask that ends in a hash identifies its task everywhere. Others, such as "x", do so only together
with the task object and its inputs.
"""

import contextvars
import copy
import functools
import operator
import re
import weakref
from collections.abc import Callable, Hashable, Mapping, Sequence
from typing import Any

from tessera import _core
from tessera._graph.annotations import QUEUE_OPTIONS, annotated
from tessera._graph.compute import compute
from tessera._graph.delayed import Delayed, _itself, delayed
from tessera._graph.nodes import FusedCall, _run_fused
from tessera._graph.scheduling import OPTIONS
from tessera._graph.task_graph import GRAPH_PREFIX, Constant, Deferred
from tessera._graph.tasks import Task, postponed
from tessera._runtime.tickets import Promise
from tessera._serialize.identity import claim_of, combined_key
from tessera._util import policy
from tessera._util.nested import SCALARS, leaves

HASHED = re.compile(r"[0-9a-f]{8}(-?[0-9a-f]{4}){3}-?[0-9a-f]{12}$")  # a token or a UUID
ARRAY_NAME = re.compile("array-[0-9a-f]{32}")
KEYS = (str, bytes, int, float, tuple)

named_arrays = weakref.WeakValueDictionary[str, Any]()  # those whose names have been asked for
shown_sources = weakref.WeakValueDictionary[str, Any]()  # by their keys `original-…` in graphs
_supplied = contextvars.ContextVar[Sequence[Any]]("supplied")  # the inputs of the running Node


class Lazy:
    """The function of a task that stands for a delayed value, or for the chunk `index` of an array.

    Tessera computes it together with the rest of the graph. Other schedulers call it.
    """

    shown: frozenset[str] = frozenset()  # the names of the inputs that its graph only shows

    def __init__(
        self, value: Any, index: tuple[int, ...] = (), shown: frozenset[str] = shown
    ) -> None:
        self.value, self.index, self.shown = value, index, shown

    @staticmethod
    def of(task: Any) -> Lazy | None:
        """Return the function of `task` if it is of this class."""
        function = task[0] if _is_task(task) else _is_node(task) and getattr(task, "func", None)
        return function if type(function) is Lazy else None

    def part(self) -> Any:
        return self.value.blocks[self.index] if self.index else self.value

    def delayed(self) -> Delayed:
        """Return the delayed value that the task stands for."""
        is_array = isinstance(self.value, _core.Array)
        return self.value._chunk_task(self.index) if is_array else delayed(self.value)

    def __call__(self) -> Any:
        return self.part().compute()

    def __dask_tokenize__(self) -> Any:
        return self.value.__dask_tokenize__(), self.index


def _supplied_input(number: int) -> Any:
    return _supplied.get()[number]


class Node:
    """Calls a task object of Dask with the results that it depends on.

    Further arguments are the values of the `Lazy` tasks that Dask had fused into it.
    """

    def __init__(self, node: Any, keys: list[Hashable]) -> None:
        self.node, self.keys = node, keys

    def __call__(self, *values: Any) -> Any:
        before = _supplied.set(values)
        try:
            return self.node(dict(zip(self.keys, values, strict=False)))
        finally:
            _supplied.reset(before)


def _with_functions(node: Any, change: Callable[[Any], Any]) -> Any:
    """Return a task object with `change` applied to its function and to those of its parts."""
    if type(node) is dict:  # in which a fused task has the others
        new = {key: _with_functions(x, change) if _is_node(x) else x for key, x in node.items()}
        return node if all(map(operator.is_, new.values(), node.values())) else new
    if not _is_node(node) or not hasattr(node, "func"):
        return node
    function, args = change(node.func), tuple([_with_functions(x, change) for x in node.args])
    if function is node.func and all(map(operator.is_, args, node.args)):
        return node
    made = copy.copy(node)
    made.func, made.args = function, args
    return made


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
    try:
        return isinstance(value, KEYS) and value in graph
    except TypeError:  # it cannot be hashed
        return False


def _is_chunk_key(value: Any) -> bool:
    """The graph of an array lacks the arrays that it was computed from, but tasks may name them."""
    is_named = type(value) is tuple and len(value) > 0 and type(value[0]) is str
    return (
        is_named and bool(ARRAY_NAME.fullmatch(value[0])) and all(type(i) is int for i in value[1:])
    )


def _named_array(name: str) -> Any:
    found = named_arrays.get(name)
    return found.copy() if found is not None and found.name == name else None


def _add_dependencies(parts: Any, graph: Mapping[Hashable, Any], found: list[Hashable]) -> None:
    for part in parts:
        if _is_task(part):
            _add_dependencies(part[1:], graph, found)
        elif _is_key(part, graph) or _is_chunk_key(part):
            found.append(part)
        elif type(part) in (list, tuple):
            _add_dependencies(part, graph, found)
        elif type(part) not in SCALARS:
            if _is_node(part):
                found += _ordered(part.dependencies)
            elif _is_reference(part):
                found.append(part.key)


def _ordered(keys: Any) -> list[Hashable]:
    try:
        return sorted(keys)
    except TypeError:
        return sorted(keys, key=str)


def _packed(kind: type, *items: Any) -> Any:
    return kind(items)


def _with_copied_containers(value: Any, copies: dict[int, Any]) -> Any:
    """Return a part of a task with new lists, dicts and sets. `copies` has them by the old ids."""
    if (kind := type(value)) in SCALARS:
        return value
    if id(value) in copies:
        return copies[id(value)]
    if kind is tuple:
        return tuple([_with_copied_containers(part, copies) for part in value])
    if kind not in (list, dict, set, bytearray) and not _is_node(value):
        return value
    made = copies[id(value)] = copy.copy(value)
    if kind is list and not SCALARS.issuperset(map(type, value)):
        made[:] = [_with_copied_containers(part, copies) for part in value]
    elif kind is dict:
        made.update({key: _with_copied_containers(part, copies) for key, part in value.items()})
    for name in ("args", "kwargs", "value"):  # of a task object
        if hasattr(value, name):
            setattr(made, name, _with_copied_containers(getattr(value, name), copies))
    return made


class _Call:
    """A task, or a task or a container inside one."""

    __slots__ = ("args", "function")

    def __init__(self, function: Any, args: list[Any]) -> None:
        self.function, self.args = function, args

    def flattened(self) -> tuple[Any, list[Any]]:
        """Return one function for this call and those inside it, and its arguments."""
        if _Call not in map(type, self.args):
            return self.function, self.args
        order = [self]
        for call in order:
            order.extend([x for x in reversed(call.args) if type(x) is _Call])
        given = [x for call in order for x in call.args if type(x) is not _Call]
        numbers = {id(x): number for number, x in enumerate((*given, *reversed(order)))}
        calls: list[FusedCall] = [
            (
                one.function,
                [None] * len(one.args),
                [(i, numbers[id(x)]) for i, x in enumerate(one.args)],
            )
            for one in reversed(order)
        ]
        return functools.partial(_run_fused, calls, None), given


class _Converter:
    """Converts the tasks of one graph, each after those that it reads."""

    def __init__(self, is_sent_later: bool) -> None:
        self._copies: dict[int, Any] | None = {} if is_sent_later else None
        self.made: dict[Hashable, Delayed] = {}
        self._queued = annotated() or None
        self._is_hashed = functools.cache(lambda x: isinstance(x, str) and HASHED.search(x))
        self.shown: set[frozenset[str]] = set()  # of the `Lazy` tasks
        self._postponed: dict[Hashable, Task] = {}
        self._inputs: list[Delayed] = []  # of the current task, like the next two
        self._computes = self._is_tied = False

    def _value_of(self, function: Any) -> Delayed | None:
        """Return what stands for a `Lazy` inside a task, which `bind` makes wait for its inputs."""
        if type(function) is not Lazy:
            self._is_tied = self._is_tied or hasattr(type(function), "_needs_this_process")
            return None
        made = postponed(function.delayed(), self._inputs, self._postponed)
        self._computes = self._computes or made is None
        return made

    def _node(self, node: Any) -> _Call:
        keys = _ordered(node.dependencies)
        args = [self.made[key] for key in keys]

        def changed(function: Any) -> Any:
            if (value := self._value_of(function)) is None:
                return function
            args.append(value)
            return functools.partial(_supplied_input, len(args) - 1)

        return _Call(Node(_with_functions(node, changed), keys), args)

    def _part(self, value: Any) -> Any:
        """Return the constant, the delayed value or the call that a part of a task stands for."""
        if (kind := type(value)) in SCALARS:
            return self.made.get(value, value) if value is not None else None
        if _is_task(value):
            made = self._value_of(value[0])
            return _Call(value[0], list(map(self._part, value[1:]))) if made is None else made
        if _is_key(value, self.made):
            return self.made[value]
        if kind in (list, tuple):
            parts = list(map(self._part, value))
            return value if all(map(operator.is_, parts, value)) else _Call(_packed, [kind, *parts])
        if _is_node(value):
            lazy = None if self._inputs else Lazy.of(value)
            return lazy.delayed() if lazy else self._node(value)
        if _is_reference(value):
            return self.made[value.key]
        if isinstance(value, Deferred):  # which is only data in a graph
            return _Call(Constant(value), [])
        return delayed(value) if leaves(value, Promise) else value

    def add(self, key: Hashable, task: Any, needs: Sequence[Hashable]) -> None:
        self._inputs = [self.made[one] for one in needs]
        self._computes = self._is_tied = False
        own = task if self._copies is None else _with_copied_containers(task, self._copies)
        if isinstance(part := self._part(own), Delayed):
            if lazy := Lazy.of(task):
                self.shown.add(lazy.shown)
            self.made[key] = part
            return
        function, args = part.flattened() if type(part) is _Call else (_itself, [part])
        name, claim = f"{GRAPH_PREFIX}{key!r}", None
        if function is _itself or not self._is_hashed(
            key[0] if type(key) is tuple and key else key
        ):
            claim = claim_of(task)
            inputs = self._inputs and combined_key(*[one._identity for one in self._inputs])
            name += f" {claim.key} {inputs}"
        made = self.made[key] = Task(("dask", name) if self._is_tied else name, function, args)
        made._label, made._computes, made._queued = key, self._computes, self._queued
        made._held = claim


def _flattened(keys: Any) -> list[Hashable]:
    return [key for part in keys for key in _flattened(part)] if type(keys) is list else [keys]


def tasks_of(graph: Any) -> dict[Hashable, Any]:
    """Return the tasks of a mapping, of a HighLevelGraph or of an expression of Dask."""
    if type(graph) is dict:
        return graph
    graph = graph if isinstance(graph, Mapping) else graph.__dask_graph__()
    layers = getattr(graph, "layers", {"": graph})
    return {key: task for layer in layers.values() for key, task in layer.items()}


def _chunk_by_key(key: Any, array_of: Callable[[str], Any], what: str) -> Delayed:
    x = array_of(key[0]) if _is_chunk_key(key) else None
    if (
        x is None
        or len(key) != x.ndim + 1
        or not all(map(operator.contains, map(range, x.numblocks), key[1:]))
    ):
        raise KeyError(f"{what}: {key!r} is not a key of the graph")
    return Lazy(x, key[1:]).delayed()


def _is_as_shown(key: Any, task: Any) -> bool:
    """Whether a graph still has the task or the source that Tessera has put under this key."""
    if type(key) is str and key.startswith("original-"):
        value = task.value if type(task).__name__ == "DataNode" else task
        return value is shown_sources.get(key)
    return Lazy.of(task) is not None


def _refuse_replaced_inputs(
    graph: Mapping[Hashable, Any], converter: _Converter, what: str
) -> None:
    """A `Lazy` task computes its own inputs, so another task under such a key would go unnoticed."""
    shown = frozenset[str]().union(*converter.shown)
    for key in graph.keys() - converter.made.keys() if shown else ():
        name = key[0] if type(key) is tuple and key else key
        if name in shown and not _is_as_shown(key, graph[key]):
            raise ValueError(
                f"{what}: replacing the task {key!r} would have no effect on the arrays and delayed values "
                "that were computed from it; build them again from the new input"
            )


def delayed_of(graph: Any, keys: Any, *, what: str = "get", is_sent_later: bool = False) -> Any:
    """Return delayed values for a key of a graph, or for nested lists of keys.

    If the graph `is_sent_later` to workers, the containers in its tasks are copied now.
    """
    graph, converter = tasks_of(graph), _Converter(is_sent_later)
    made, stack = converter.made, _flattened(keys)[::-1]
    path: dict[Hashable, list[Hashable]] = {}  # the tasks that wait for their inputs, with those
    array_of = functools.cache(_named_array)
    while stack:
        if (key := stack.pop()) in made:
            continue
        if key not in graph:
            made[key] = _chunk_by_key(key, array_of, what)
            continue
        task, needs = graph[key], path.pop(key, [])
        if not needs and (_is_task(task) or not (_is_key(task, graph) and task == key)):
            _add_dependencies([task], graph, needs)
        if not (missing := [one for one in needs if one not in made]):
            converter.add(key, task, needs)
            continue
        path[key] = needs
        for one in filter(path.__contains__, missing):
            trail = [*path, one]
            raise RuntimeError(f"{what}: the graph has the cycle {trail[trail.index(one) :]}")
        stack += [key, *reversed(missing)]
    _refuse_replaced_inputs(graph, converter, what)

    def nested(part: Any) -> Any:
        return [nested(one) for one in part] if type(part) is list else made[part]

    return nested(keys)


def known_options(options: Mapping[str, Any]) -> dict[str, Any]:
    """Return the options of a compute. Dask also gives a scheduler those of its optimizers."""
    known = (*OPTIONS, *QUEUE_OPTIONS, *(["callbacks"] if policy.reports_to_callbacks else []))
    return {name: value for name, value in options.items() if name in known}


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
    return compute(delayed_of(dsk, keys), **known_options(options))[0]
