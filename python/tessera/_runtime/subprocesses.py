# SPDX-License-Identifier: Apache-2.0
"""Which of the programs that a cancelled task has started may be used by later tasks.

A program belongs to its task if only that task can reach its `Popen` object. If a module, the worker,
an actor or a cache refers to that object, the program is shared. So is a program without such an
object, since a library may know it by its process ID alone. python/core/py_interrupt.c asks this.
"""

import gc
import sys
from collections.abc import Collection
from typing import Any


def _handle_classes() -> tuple[type, ...]:
    """subprocess, multiprocessing and the libraries that extend them all name the class `Popen`."""
    waiting: list[type] = [object]
    found: dict[int, type] = {}
    while waiting:
        if id(kind := waiting.pop()) not in found:
            found[id(kind)] = kind
            waiting += type.__subclasses__(kind)
    return tuple(one for one in found.values() if any(x.__name__ == "Popen" for x in one.__mro__))


def _handles(pids: Collection[int]) -> dict[int, int]:
    """Return the process IDs of the `Popen` objects for some programs, by the objects' ids.

    gc.get_objects() is not safe here: it would refer to tuples that other threads are still building.
    """
    classes = _handle_classes()
    objects = (one for one in gc.get_referrers(*classes) if issubclass(type(one), classes))
    return {id(one): one.pid for one in objects if getattr(one, "pid", None) in pids}


def _unreachable(ids: Collection[int]) -> set[int]:
    """Return the ids of the objects to which no module leads. No module leads to running frames."""
    missing, seen = set(ids), set[int]()
    level: list[Any] = [sys.modules]
    while level and missing:
        # Dicts and tuples that hold no containers are not tracked, and so lead nowhere.
        fresh = {id(x): x for x in filter(gc.is_tracked, level) if id(x) not in seen}
        seen.update(fresh)
        missing.difference_update(fresh)
        level = gc.get_referents(*fresh.values())
    return missing


def shared(packed: bytes) -> list[bool]:
    """Return whether each program is shared, given the process IDs as C ints."""
    pids = memoryview(packed).cast("i").tolist()
    handles = _handles(pids)
    private = {handles[key] for key in _unreachable(handles)}
    return [pid not in private for pid in pids]
