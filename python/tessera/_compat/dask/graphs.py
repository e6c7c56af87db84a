# SPDX-License-Identifier: Apache-2.0
"""The names of Dask that concern graphs and schedulers."""

from __future__ import annotations

import abc
import os
from collections.abc import Callable, Hashable, Mapping
from typing import Any, NoReturn

import tessera._compat.dask.config
from tessera import base
from tessera._graph import visualize as _visualize
from tessera._serialize.tokens import TokenizationError
from tessera._util.nested import leaves, mapped

__all__ = [
    "CPU_COUNT",
    "DaskCollection",
    "Graph",
    "HighLevelGraph",
    "Key",
    "TokenizationError",
    "compute",
    "get",
    "get_scheduler",
    "get_sync",
    "is_dask_collection",
    "persist",
    "visualize",
]

CPU_COUNT = len(os.sched_getaffinity(0))
DaskCollection, Graph, Key = Any, Mapping[Hashable, Any], Hashable


class HighLevelGraph(metaclass=abc.ABCMeta):  # noqa: B024
    """Libraries import this name even where they do not build graphs."""

    @staticmethod
    def _refuse(*args: Any, **keywords: Any) -> NoReturn:
        raise NotImplementedError(
            "HighLevelGraph: Tessera cannot make collections from hand-built graphs; use "
            "map_blocks, blockwise or delayed"
        )

    __new__ = from_collections = _refuse

    @staticmethod
    def merge(*graphs: Any) -> _visualize.Graph:
        """Return the plan of all that the graphs of some collections compute."""
        if not all(isinstance(graph, _visualize.Graph) for graph in graphs):
            HighLevelGraph._refuse()
        return _visualize.Graph([graph.values for graph in graphs])


HighLevelGraph.register(_visualize.Graph)


class Protocol:
    """Dask's protocol for an array, which wrappers such as pint's quantities pass on."""

    def __init__(self, array: Any) -> None:
        self._array = array

    def __dask_graph__(self) -> _visualize.Graph:
        return _visualize.Graph(self._array)

    def __dask_keys__(self) -> list[str]:
        return [self._array.name]

    def __dask_layers__(self) -> tuple[str]:
        return (self._array.name,)

    def __dask_postcompute__(self) -> tuple[Callable[..., Any], tuple[()]]:
        return (lambda results: results[0]), ()

    def __dask_postpersist__(self) -> tuple[Callable[..., Any], tuple[()]]:
        return (lambda graph, **unused: graph.values), ()


def _graph_of_other(x: Any) -> Any:
    """Return the graph of a collection that is neither ours nor xarray's, else None."""
    is_known = base.is_dask_collection(x) or type(x).__module__.startswith("xarray.")
    return None if is_known or not hasattr(type(x), "__dask_graph__") else x.__dask_graph__()


def is_dask_collection(x: Any) -> bool:
    """Whether `x` is lazy, or follows Dask's protocol and has a graph."""
    return base.is_dask_collection(x) or _graph_of_other(x) is not None


def _lazy(x: Any) -> Any:
    """Return a delayed value for a collection of another library, else `x`."""
    graph = _graph_of_other(x)
    if graph is None:
        return x
    finalize, arguments = x.__dask_postcompute__()
    if isinstance(graph, _visualize.Graph):
        results = [graph.values]
    else:
        from tessera._graph.explicit import delayed_of

        results = delayed_of(graph, x.__dask_keys__())
    return tessera.delayed(finalize)(results, *arguments)


def compute(*args: Any, traverse: bool = True, **options: Any) -> tuple[Any, ...]:
    """Compute lazy objects, as tessera.compute() does, and collections of other libraries."""
    values = mapped(_lazy, args) if traverse else tuple(map(_lazy, args))
    return base.compute(*values, traverse=traverse, **options)


def persist(*args: Any, **options: Any) -> tuple[Any, ...]:
    """Persist lazy objects, as tessera.persist() does, and wrappers around arrays."""
    graphs = {id(x): (x, _graph_of_other(x)) for x in leaves(args, object)}
    inner = {key: pair for key, pair in graphs.items() if pair[1] is not None}
    if not all(isinstance(graph, _visualize.Graph) for _, graph in inner.values()):
        HighLevelGraph._refuse()
    done = base.persist(*args, *(graph.values for _, graph in inner.values()), **options)
    kept = dict(zip(inner, done[len(args) :], strict=True))

    def rewrapped(x: Any) -> Any:
        if id(x) not in kept:
            return x
        rebuild, arguments = x.__dask_postpersist__()
        return rebuild(_visualize.Graph(kept[id(x)]), *arguments)

    return tuple(mapped(rewrapped, done[: len(args)]))


def visualize(*args: Any, **options: Any) -> _visualize.Plan:
    """Draw a plan, as tessera.visualize() does, also of the collections of other libraries."""
    return base.visualize(*mapped(_lazy, args), **options)


def get(dsk: Any, keys: Any, **options: Any) -> Any:
    """Run a graph that is a dict of tasks in this process, and return the values of `keys`."""
    from tessera._graph import explicit

    return explicit.get(dsk, keys, **{"scheduler": "threads", **options})


def get_sync(dsk: Any, keys: Any, **options: Any) -> Any:
    """The same on the calling thread."""
    return get(dsk, keys, **{"scheduler": "sync", **options})


def get_scheduler(
    get: Any = None, scheduler: Any = None, collections: Any = None, cls: Any = None
) -> Any:
    """Return None, which tells libraries that writes happen on threads of this process.

    That holds under a client too: `store` fetches the chunks.
    """
    return scheduler if callable(scheduler) else None
