# SPDX-License-Identifier: Apache-2.0
"""Dask's protocol for collections, so that `dask.compute` and `dask.delayed` compute ours.

To Dask, each of our objects is a graph of one task. Dask is imported only when it asks.
"""

from __future__ import annotations

import importlib
import operator
import os
import sys
import threading
from collections.abc import Iterator
from types import FrameType
from typing import Any

from tessera._graph.delayed import delayed
from tessera._serialize.identity import expression_key
from tessera._util import hooks, policy

CALLERS_MAX = 20  # how far up the stack a call from Dask is looked for


def _callers() -> Iterator[tuple[str, str]]:
    """The module and the function of each caller outside this package, innermost first."""
    frame: FrameType | None = sys._getframe()
    for _ in range(CALLERS_MAX):
        if frame is None:
            return
        module = frame.f_globals.get("__name__", "")
        if not module.startswith("tessera."):
            yield module, frame.f_code.co_name
        frame = frame.f_back


class _Request:
    """A task that computes several of our objects in one plan."""

    _needs_this_process = True  # which has its arrays and writes

    def __init__(self, *objects: Any) -> None:
        self.objects, self._token = objects, os.urandom(16).hex()
        self._thread = threading.get_ident()

    def __call__(self) -> tuple[Any, ...]:
        # Only Dask's synchronous scheduler runs a task on the thread that built the graph.
        is_synchronous = self._thread == threading.get_ident()
        scheduler = "sync" if is_synchronous else None
        return tuple(hooks.array.compute(*self.objects, scheduler=scheduler))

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


def is_asked_by_dask() -> bool:
    """Whether the innermost caller outside this package is in Dask."""
    return next(_callers(), ("", ""))[0].startswith("dask.")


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
        is_computed = len(values) == 1 and not _is_ours(values[0])
        return self._holding(values[0]) if is_computed else self._value

    def _holding(self, value: Any) -> Any:
        """Return an object like this one whose result is `value`."""
        return delayed(value, traverse=False)


class _ArrayCollection(Collection):
    """What Dask sees of an array."""

    __slots__ = ()

    def __dask_tokenize__(self) -> str:
        return f"tessera-array-{expression_key(self._value)}"

    def _holding(self, value: Any) -> Any:
        return hooks.array.from_array(value, self._value.chunks)


def attribute_of_array(array: Any, name: str) -> Any:
    """Return an attribute of the protocol for an array, or raise AttributeError.

    An array is a collection only to `dask.compute` and `dask.persist`. Other libraries take a
    collection that has a shape for an array of Dask; xarray would find two chunk managers for it.
    """
    if policy.exposes_task_graphs:
        return getattr(hooks.dask_graphs.ArrayProtocol(array), name)
    callers = [one for one in _callers() if one != ("dask.base", "is_dask_collection")]
    module = callers[0][0] if callers else ""
    is_computed = module in ("dask.base", "dask._expr")
    if is_computed and name != "__dask_tokenize__":
        return getattr(_ArrayCollection(array), name)
    if module.startswith("xarray.") and ("dask.base", "_unpack") in callers:
        raise TypeError(
            "dask.compute and dask.persist cannot reach arrays of Tessera in objects of xarray; "
            "use tessera.compute and tessera.persist, or the methods of the object"
        )
    raise AttributeError(name)


def attribute_of_delayed(value: Any, name: str) -> Any:
    """Return an attribute of the protocol for a delayed value."""
    kind = hooks.dask_graphs.DelayedProtocol if policy.exposes_task_graphs else Collection
    return getattr(kind(value), name)
