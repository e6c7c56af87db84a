# SPDX-License-Identifier: Apache-2.0
"""Arrays and delayed values of Tessera as task graphs, so that other graphs can refer to them.

The graph of an array has one task for each chunk, under the key `(name, i, j, ...)`. The task only
stands for that chunk: when Tessera runs the graph, the engine computes it. So a layer depends
on the layers of its inputs, but its tasks do not name their keys.
"""

from __future__ import annotations

import contextlib
import copy
import functools
import importlib
import itertools
import math
from collections.abc import Hashable, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any

from tessera import _core
from tessera._compat.dask import installed
from tessera._compat.dask.lineage import inputs_of, originals_of
from tessera._graph.collections import has_grid, tasks_of
from tessera._graph.explicit import Lazy, shown_sources
from tessera._graph.snapshots import Captured
from tessera._graph.task_graph import Deferred
from tessera._graph.visualize import Graph
from tessera._runtime.limits import check_chunk_objects
from tessera._serialize.tokens import given_name, with_name

INPUT_LAYERS_MAX, INPUT_TASKS_MAX = 64, 20_000


class _Chunks(Mapping[Hashable, Any]):
    """The tasks of one array, each of which is made when it is looked up."""

    def __init__(self, array: Any, shown: frozenset[str]) -> None:
        self._shown = shown
        self._array, self._name, self._counts = array, array.name, array.numblocks

    def __len__(self) -> int:
        return math.prod(self._counts)

    def __iter__(self) -> Iterator[Hashable]:
        check_chunk_objects("__dask_graph__", len(self), "keys")
        return itertools.product([self._name], *map(range, self._counts))

    def __getitem__(self, key: Any) -> Any:
        is_ours = type(key) is tuple and len(key) == len(self._counts) + 1 and key[0] == self._name
        if not is_ours or any(
            i not in range(n) for i, n in zip(key[1:], self._counts, strict=True)
        ):
            raise KeyError(key)
        return (Lazy(self._array, key[1:], self._shown),)


class _Layers(Mapping[Hashable, Any]):
    """The base of ChunkGraph if Dask is not installed."""

    layers: Mapping[str, Mapping[Hashable, Any]]

    def __iter__(self) -> Iterator[Hashable]:
        return itertools.chain.from_iterable(self.layers.values())

    def __len__(self) -> int:
        return sum(map(len, self.layers.values()))

    def __getitem__(self, key: Hashable) -> Any:
        for layer in self.layers.values():
            if key in layer:
                return layer[key]
        raise KeyError(key)


_dask: Any = installed.is_installed() and importlib.import_module("dask.highlevelgraph")
if TYPE_CHECKING:
    Base = _Layers
else:
    Base = _dask.HighLevelGraph if _dask else _Layers


def layer_name(collection: Any) -> str:
    return str(collection.key if isinstance(collection, Deferred) else collection.name)  # type: ignore[attr-defined]


def _reads_bytes(x: Any) -> bool:
    """Whether `x` is a block of `dask.bytes.read_bytes`, which takes only constants."""
    function = x._call[0] if isinstance(x, Deferred) else None
    is_reader = getattr(function, "__module__", None) == "dask.bytes.core"
    return is_reader and not x._call[2] and not inputs_of(x)


def _layer(x: Any, shown: frozenset[str]) -> Mapping[Hashable, Any]:
    if isinstance(x, _core.Array):
        return _Chunks(x, shown)
    if _reads_bytes(x):  # Dask's readers look at this task, and fuse it with their parsers
        function, args, _ = x._call
        return {
            x.key: (function, *(one.snapshot if type(one) is Captured else one for one in args))
        }
    return {x.key: (Lazy(x, (), shown),)}


def _given_graph(x: Any) -> Any:
    """Return the HighLevelGraph that an array was made from, or None."""
    graph = x._as_tasks().grid.graph if tasks_of(x) else None
    return graph if graph is not None and x.name in graph.layers else None


class _Layering:
    """The layers of some collections and of their inputs, the nearest first.

    Inputs are only there to be looked at, so those that would make the graph large are left out.
    """

    def __init__(self, collections: Sequence[Any]) -> None:
        self.layers: dict[str, Any] = {}
        self.dependencies: dict[str, set[str]] = {}
        self._waiting: list[tuple[str, Any]] = []
        self._room: float = INPUT_TASKS_MAX
        for x in collections:
            self._add(layer_name(x), x)
        for reader, x in self._waiting:  # which grows
            self._add_inputs(reader, x, len(collections) + INPUT_LAYERS_MAX)
        names = {name for name, x in self._waiting if not _reads_bytes(x)}
        for x in collections:
            for key, source in originals_of(x).items() if _given_graph(x) is None else ():
                with contextlib.suppress(TypeError):  # it may not support weak references
                    source = shown_sources.setdefault(key, source)  # noqa: PLW2901
                    names.add(key)
                self.layers[key], self.dependencies[key] = _materialized({key: source}), set()
                self.dependencies[layer_name(x)].add(key)
        shown = frozenset(names)
        for name, x in self._waiting:
            self.layers[name] = _materialized(_layer(x, shown))

    def _add(self, name: str, x: Any) -> None:
        if (graph := _given_graph(x)) is not None:
            for key in [key for key in graph.layers if key not in self.layers]:
                self.layers[key] = graph.layers[key]
                self.dependencies[key] = set(graph.dependencies[key])
        else:
            self.layers[name], self.dependencies[name] = None, set()  # until its inputs are known
            self._waiting.append((name, x))

    def _add_inputs(self, reader: str, x: Any, layers_max: int) -> None:
        for one in inputs_of(x) if len(self._waiting) < layers_max else ():
            if len(self._waiting) >= layers_max or (count := _task_count(one)) > self._room:
                continue
            if (name := layer_name(one)) not in self.layers:
                self._room -= count
                self._add(name, one if isinstance(one, Deferred) else _snapshot(one))
            if not self._reads(name, reader):  # names that a program has chosen may repeat
                self.dependencies[reader].add(name)

    def _reads(self, reader: str, name: str) -> bool:
        found, waiting = {reader}, [reader]
        while waiting:
            waiting += (new := self.dependencies.get(waiting.pop(), set()) - found)
            found |= new
        return name in found


def _materialized(tasks: Mapping[Hashable, Any]) -> Any:
    return _dask.MaterializedLayer(tasks) if _dask else tasks


def _task_count(x: Any) -> float:
    """An array whose chunks could be counted only by a compute has too many."""
    if isinstance(x, Deferred):
        return 1
    return math.prod(x.numblocks) if x._is_counted or has_grid(x) else math.inf


class ChunkGraph(Base):
    """The graph of arrays and delayed values. It costs nothing until its tasks are looked at.

    `len` and `visualize` describe the plan that would run, as they do outside Dask mode.
    """

    def __init__(self, *collections: Any) -> None:
        self.collections = collections
        self._snapshots = [x if isinstance(x, Deferred) else _snapshot(x) for x in collections]
        self.key_dependencies: dict[Hashable, Any] = {}

    def __reduce__(self) -> tuple[Any, ...]:
        """The names are kept, because an array may have another one after it is unpickled."""
        return _named_graph, (self._snapshots, list(map(layer_name, self._snapshots)))

    @functools.cached_property
    def _layering(self) -> _Layering:
        return _Layering(self._snapshots)

    @functools.cached_property
    def layers(self) -> dict[str, Any]:  # type: ignore[override]
        return self._layering.layers

    @functools.cached_property
    def dependencies(self) -> dict[str, set[str]]:
        return self._layering.dependencies

    def __len__(self) -> int:
        return len(Graph(self._snapshots))

    def __bool__(self) -> bool:
        return True

    def validate(self) -> None:
        """Check the dependencies as Dask does, but not those of tasks that only stand for chunks."""
        named = _dask.compute_layer_dependencies(self.layers)
        checked = {name: own if named[name] else set() for name, own in self.dependencies.items()}
        _dask.HighLevelGraph(self.layers, checked).validate()

    def visualize(self, *args: Any, **options: Any) -> Any:
        """Draw the plan to a file."""
        return Graph(self._snapshots).visualize(*args, **options)

    def _repr_html_(self) -> None:
        return None


def _named_graph(collections: Sequence[Any], names: Sequence[str]) -> ChunkGraph:
    return ChunkGraph(*map(with_name, collections, names))


def _snapshot(array: Any) -> Any:
    """Return an array of the same name that later assignments to `array` do not change."""
    # Inside a function on chunks, the copy is another expression.
    return with_name(copy.copy(array), array.name if _core.is_called_back() else given_name(array))
