# SPDX-License-Identifier: Apache-2.0
"""Dask's protocol for collections, so that `dask.compute` and `dask.delayed` compute ours.

To Dask, each of our objects is a graph of one task. Its functions get a `Collection` in the place
of the object, whose attributes `dask`, `expr` and `optimize` they would misread.
"""

import importlib
import operator
import os
import sys
import threading
from functools import partial
from typing import Any

from tessera import _core
from tessera._compat import outdated
from tessera._compat.patches import Function, with_globals, wraps
from tessera._util import imports, policy, versions

# The functions that replace any operand of a data frame by its attribute `expr`.
READERS_OF_EXPR = {
    "dask._expr": "_unpack_collections",
    "dask.dataframe.dask_expr._expr": "_extract_meta",
}


class _Request:
    """A task that computes several of our objects in one plan."""

    _needs_this_process = True  # which has its arrays and writes

    def __init__(self, *objects: Any) -> None:
        self.objects, self._token = objects, os.urandom(16).hex()
        self._thread = threading.get_ident()

    def __call__(self) -> tuple[Any, ...]:
        from tessera._graph.compute import compute

        # Only Dask's synchronous scheduler runs a task on the thread that built the graph.
        is_synchronous = self._thread == threading.get_ident()
        scheduler = "sync" if is_synchronous else None
        return compute(*self.objects, scheduler=scheduler)

    def __dask_tokenize__(self) -> tuple[str, ...]:
        return (self._token,)


class _Single(_Request):
    """A task that computes one of them."""

    def __call__(self) -> Any:
        return super().__call__()[0]


def _is_ours(task: Any) -> bool:
    return type(task) is tuple and len(task) == 1 and type(task[0]) is _Single


def _merge(graph: Any, keys: Any, **options: Any) -> dict[Any, Any]:
    """Replace the tasks of our objects by one, so that they share their input."""
    tasks = dict(graph)
    ours = {key: task[0] for key, task in tasks.items() if _is_ours(task)}
    name = f"tessera-{os.urandom(16).hex()}"
    tasks[name] = (_Request(*(one.objects[0] for one in ours.values())),)
    return tasks | {key: (operator.itemgetter(i), name) for i, key in enumerate(ours)}


def _first(results: list[Any]) -> Any:
    return results[0]


class Collection:
    """What Dask sees of a delayed value."""

    __slots__ = ("_value",)

    def __init__(self, value: Any) -> None:
        self._value = value

    def __dask_tokenize__(self) -> str:
        return str(self._value.__dask_tokenize__())

    def __dask_keys__(self) -> list[str]:
        return [self.__dask_tokenize__()]

    def __dask_layers__(self) -> tuple[str, ...]:
        return (self.__dask_tokenize__(),)

    def __dask_graph__(self) -> Any:
        versions.require("dask")
        key = self.__dask_tokenize__()
        graphs = importlib.import_module("dask.highlevelgraph")
        return graphs.HighLevelGraph({key: {key: (_Single(self._value),)}}, {key: set()})

    __dask_optimize__ = staticmethod(_merge)

    @property
    def __dask_scheduler__(self) -> Any:
        return sys.modules["dask.base"].named_schedulers["threads"]

    def __dask_postcompute__(self) -> Any:
        return _first, ()

    def __dask_postpersist__(self) -> Any:
        return self._rebuilt, ()

    def _rebuilt(self, graph: Any, **unused: Any) -> Any:
        """`dask.persist` passes the result, and `dask.optimize` the tasks that would make it."""
        values = list(graph.values())
        if len(values) != 1 or _is_ours(values[0]):
            return self._value
        is_future = isinstance(values[0], getattr(sys.modules.get("distributed"), "Future", ()))
        return self._holding(values[0].result() if is_future else values[0])

    def _holding(self, value: Any) -> Any:
        """Return an object like this one whose result is `value`."""
        from tessera._graph.delayed import delayed

        return delayed(value, traverse=False)


class _ArrayCollection(Collection):
    """What Dask sees of an array."""

    __slots__ = ()

    def __dask_tokenize__(self) -> str:
        from tessera._serialize.identity import expression_key

        return f"tessera-array-{expression_key(self._value)}"

    def _rebuilt(self, graph: Any, **options: Any) -> Any:
        if options.get("rename"):
            raise NotImplementedError("Dask cannot bind, clone or wait on an array of Tessera")
        return super()._rebuilt(graph)

    def _holding(self, value: Any) -> Any:
        return self._value.__array_namespace__().from_array(value, self._value.chunks)


def attribute_of_delayed(value: Any, name: str) -> Any:
    """Return an attribute of the protocol for a delayed value."""
    if not policy.exposes_task_graphs:
        return getattr(Collection(value), name)
    from tessera._compat.dask.graphs import DelayedProtocol

    return getattr(DelayedProtocol(value), name)


def _as_collection(value: Any) -> Any:
    from tessera._graph.delayed import Delayed

    if isinstance(value, _core.Array):
        return _ArrayCollection(value)
    return Collection(value) if isinstance(value, Delayed) else value


def _is_computed(value: Any) -> Any:
    """Whether `dask.compute` computes an argument."""
    from tessera._graph.collections import lazy_variables

    if lazy_variables(value):
        raise TypeError(
            "dask.compute and dask.persist cannot reach arrays of Tessera in objects of xarray; "
            "use tessera.compute and tessera.persist, or the methods of the object"
        )
    return isinstance(value, _core.Array) or sys.modules["dask.base"].is_dask_collection(value)


def _find_collections(usual: Function, /, *args: Any, **keywords: Any) -> Any:
    found, repack = with_globals(usual, is_dask_collection=_is_computed)(*args, **keywords)
    return list(map(_as_collection, found)), repack


def _join_graphs(usual: Function, /, collections: Any, *args: Any, **keywords: Any) -> Any:
    if isinstance(collections, (tuple, list, set)):
        return usual(list(map(_as_collection, collections)), *args, **keywords)
    return usual(_as_collection(collections), *args, **keywords)


def _take_collection(usual: Function, /, collection: Any) -> Any:
    return usual(_as_collection(collection))


def _choose_scheduler(usual: Function, /, *args: Any, **keywords: Any) -> Any:
    if keywords.get("collections"):
        keywords["collections"] = list(map(_as_collection, keywords["collections"]))
    return usual(*args, **keywords)


def _take_operand(usual: Function, /, value: Any, *args: Any, **keywords: Any) -> Any:
    """This may be installed after `%load_ext tessera` has replaced the Dask that it was meant for."""
    is_usual = policy.exposes_task_graphs or _as_collection(value) is value
    return usual(value, *args, **keywords) if is_usual else value


def adapt() -> None:
    """Wrap the functions through which a real Dask takes collections."""
    if policy.exposes_task_graphs:
        return
    if versions.complaint("dask"):
        outdated.guard("dask")
        return
    wrap = partial(wraps, everywhere=True)
    wrap("dask.base:unpack_collections")(_find_collections)
    wrap("dask.base:get_collection_names")(_take_collection)
    wrap("dask.base:get_scheduler")(_choose_scheduler)
    wrap("dask.base:collections_to_expr")(_join_graphs)
    for module, name in READERS_OF_EXPR.items():
        install = wrap(f"{module}:{name}")
        imports.when_imported(module, partial(install, _take_operand))
