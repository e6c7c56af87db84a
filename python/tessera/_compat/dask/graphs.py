# SPDX-License-Identifier: Apache-2.0
"""Dask's schedulers and its protocol for collections, as they are in Dask mode."""

import functools
import importlib
from collections.abc import Callable, Mapping
from typing import Any

import numpy as np

import tessera._compat.dask.config  # noqa: F401 - it applies Dask's rules to the settings
from tessera import base, config
from tessera._compat.dask import collections
from tessera._graph import explicit
from tessera._graph.collections import ARRAYS, lazy_variables
from tessera._graph.delayed import Delayed
from tessera._graph.task_graph import Deferred
from tessera._runtime import sessions
from tessera._runtime.settings_known import DISTRIBUTED, PROCESSES, SYNCHRONOUS, THREADED
from tessera._util.warnings import warn_unknown
from tessera.base import annotate, compute, optimize, persist

__all__ = [
    "annotate",
    "compute",
    "get",
    "get_scheduler",
    "get_sync",
    "is_dask_collection",
    "optimize",
    "persist",
    "visualize",
]


def _unchanged(graph: Any, keys: Any, **options: Any) -> Any:
    return graph


def _joined(results: Any) -> Any:
    """Join nested lists of chunks, with one level for each axis."""
    if isinstance(results, collections.Whole):
        return results.value

    def joined(parts: Any, axis: int) -> Any:
        if type(parts) is not list:
            return parts
        blocks = [joined(part, axis + 1) for part in parts]
        join: Any = np.ma.concatenate if any(map(np.ma.isMA, blocks)) else np.concatenate
        return join(blocks, axis) if len(blocks) > 1 else blocks[0]

    return joined(results, 0)


def _first(results: list[Any]) -> Any:
    return results[0]


def _rebuilt_delayed(
    graph: Any, key: Any, length: int | None, *, rename: Mapping[str, str] | None = None
) -> Delayed:
    name, *index = key if type(key) is tuple else (key,)
    name = (rename or {}).get(name, name)
    return Delayed((name, *index) if type(key) is tuple else name, graph, length)


class Protocol:
    """The attributes of Dask's protocol that arrays and delayed values have in common."""

    def __init__(self, collection: Any) -> None:
        self._collection = collection

    def __dask_graph__(self) -> Any:
        from tessera._compat.dask.chunk_graphs import ChunkGraph

        return ChunkGraph(self._collection)

    __dask_optimize__ = staticmethod(_unchanged)

    @property
    def __dask_scheduler__(self) -> Callable[..., Any]:
        return get


class DelayedProtocol(Protocol):
    """Dask's protocol for a delayed value."""

    def __dask_keys__(self) -> list[Any]:
        return [self._collection.key]

    def __dask_layers__(self) -> tuple[str]:
        return (str(self._collection.key),)

    def __dask_postcompute__(self) -> tuple[Any, ...]:
        return _first, ()

    def __dask_postpersist__(self) -> tuple[Any, ...]:
        return _rebuilt_delayed, (self._collection.key, self._collection._length)


def is_dask_collection(x: Any) -> bool:
    """Whether `x` is lazy, or follows Dask's protocol and has a graph."""
    return (
        isinstance(x, (*ARRAYS, Deferred)) or bool(lazy_variables(x)) or collections.is_foreign(x)
    )


def visualize(*args: Any, **options: Any) -> Any:
    """Draw a plan, as tessera.visualize() does, also of the collections of other libraries."""
    return base.visualize(*collections.as_delayed(args), **options)


def get(
    dsk: Any,
    keys: Any,
    cache: Any = None,
    num_workers: int | None = None,
    pool: Any = None,
    **options: Any,
) -> Any:
    """Run a task graph on the threads of this process, and return the values of `keys`."""
    warn_unknown("get", [] if cache is None else ["cache"])
    given = {"scheduler": "threads", "num_workers": num_workers, "pool": pool}
    return explicit.get(dsk, keys, **given | options)


_threaded_get = get  # for functions with a parameter of that name


def get_sync(dsk: Any, keys: Any, **options: Any) -> Any:
    """The same on the calling thread."""
    return get(dsk, keys, **{"scheduler": "sync", **options})


def _get_of_cluster(session: Any, scheduler: Any) -> Any:
    """Return `client.get`, unless the cluster has no client whose method waits for the results."""
    dispatcher = sessions.dispatchers.get(session)
    client = None if dispatcher is None else dispatcher.client()
    if client is not None and not client.asynchronous:
        return client.get
    return functools.partial(explicit.get, scheduler=scheduler) if scheduler else explicit.get


def get_scheduler(
    get: Any = None, scheduler: Any = None, collections: Any = None, cls: Any = None
) -> Any:
    """Return the function that runs graphs, or None if nothing selects one.

    Libraries choose their locks by comparing it with `client.get` and `dask.multiprocessing.get`.
    """
    if get:
        raise TypeError("get_scheduler: pass scheduler= instead of get=")
    scheduler = scheduler or config.scheduler()
    if callable(scheduler):
        return scheduler
    if hasattr(scheduler, "session"):
        return _get_of_cluster(scheduler.session, scheduler)
    if scheduler is None and not sessions.is_embedded():
        return _get_of_cluster(sessions.current(), None)
    if scheduler is None and cls is None and all(x is None for x in collections or ()):
        return None
    name = scheduler.lower() if isinstance(scheduler, str) else scheduler
    if name in SYNCHRONOUS:
        return get_sync
    if name is None or name in THREADED:
        return _threaded_get
    if name in DISTRIBUTED and sessions.is_embedded():
        raise RuntimeError(f"get_scheduler: the scheduler is {name!r}, but no Client is open")
    if name in DISTRIBUTED:
        return _get_of_cluster(sessions.current(), name)
    if name in PROCESSES:
        return importlib.import_module("dask.multiprocessing").get
    if not hasattr(name, "submit"):  # which an executor has
        raise ValueError(f"get_scheduler: unknown scheduler {scheduler!r}")
    return functools.partial(explicit.get, scheduler=scheduler)
