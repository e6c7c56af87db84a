# SPDX-License-Identifier: Apache-2.0
"""Arrays and delayed values of Tessera as task graphs, so that other graphs can refer to them.

The graph of an array has one task for each chunk, under the key `(name, i, j, ...)`. The task only
stands for that chunk: when Tessera runs the graph, the engine computes it.
"""

from __future__ import annotations

import copy
import functools
import importlib
import itertools
import math
from collections.abc import Hashable, Iterator, Mapping
from typing import TYPE_CHECKING, Any

from tessera import _core
from tessera._compat.dask import installed
from tessera._graph.collections import tasks_of
from tessera._graph.explicit import Lazy
from tessera._graph.task_graph import Deferred
from tessera._graph.visualize import Graph
from tessera._serialize.tokens import given_name, with_name
from tessera._util import hooks


class _Chunks(Mapping[Hashable, Any]):
    """The tasks of one array, each of which is made when it is looked up."""

    def __init__(self, array: Any) -> None:
        self._array, self._name, self._counts = array, array.name, array.numblocks

    def __len__(self) -> int:
        return math.prod(self._counts)

    def __iter__(self) -> Iterator[Hashable]:
        return itertools.product([self._name], *map(range, self._counts))

    def __getitem__(self, key: Any) -> Any:
        is_ours = type(key) is tuple and len(key) == len(self._counts) + 1 and key[0] == self._name
        if not is_ours or any(
            i not in range(n) for i, n in zip(key[1:], self._counts, strict=True)
        ):
            raise KeyError(key)
        return (Lazy(self._array, key[1:]),)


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


def _layer(x: Any) -> Mapping[Hashable, Any]:
    """Bags refer to a delayed value by its private key."""
    is_array = isinstance(x, _core.Array)
    return _Chunks(x) if is_array else dict.fromkeys((x.key, x._key), (Lazy(x),))


def _given_graph(x: Any) -> Any:
    """Return the HighLevelGraph that an array was made from, or None."""
    graph = hooks.grid.grid_of(x).graph if tasks_of(x) else None
    return graph if graph is not None and x.name in graph.layers else None


class ChunkGraph(Base):
    """The graph of arrays and delayed values. It costs nothing until its tasks are looked at.

    `len` and `visualize` describe the plan that would run, as they do outside Dask mode.
    """

    def __init__(self, *collections: Any) -> None:
        self.collections = collections
        self._snapshots = [x if isinstance(x, Deferred) else _snapshot(x) for x in collections]
        self.key_dependencies: dict[Hashable, Any] = {}

    @functools.cached_property
    def layers(self) -> dict[str, Any]:  # type: ignore[override]
        found: dict[str, Any] = {}
        for x in self._snapshots:
            if (graph := _given_graph(x)) is not None:
                found |= graph.layers
            else:
                found[layer_name(x)] = _dask.MaterializedLayer(_layer(x)) if _dask else _layer(x)
        return found

    @functools.cached_property
    def dependencies(self) -> dict[str, set[str]]:
        found: dict[str, set[str]] = {name: set() for name in self.layers}
        for graph in map(_given_graph, self._snapshots):
            found |= {} if graph is None else graph.dependencies
        return found

    def __len__(self) -> int:
        return len(Graph(self._snapshots))

    def __bool__(self) -> bool:
        return True

    def visualize(self, *args: Any, **options: Any) -> Any:
        """Draw the plan to a file."""
        return Graph(self._snapshots).visualize(*args, **options)

    def _repr_html_(self) -> None:
        return None


def _snapshot(array: Any) -> Any:
    """Return an array of the same name that later assignments to `array` do not change."""
    return with_name(copy.copy(array), given_name(array))
