# SPDX-License-Identifier: Apache-2.0
"""Reports a compute to Dask's callbacks, such as its profilers and `tqdm.dask`.

A callback wants all tasks beforehand, but the engine's are not known until they are planned, and
are too short to report one by one. They appear as a chain of STEPS tasks, each of which lasts until
a further share of them is done. Python tasks appear as themselves, and a callback may replace them by
values when it starts, as Dask's cache does. That cache also gets the results of the Python code
that runs inside the engine.
"""

import contextlib
import functools
import importlib
import sys
import threading
import time
from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping
from typing import Any

from tessera._graph.reuse.result_log import ENTRY_BYTES, size_of
from tessera._runtime import progress

STEPS = 100
START, START_STATE, PRETASK, POSTTASK, FINISH = range(5)  # the positions in a callback's tuple

Tasks = Mapping[Hashable, tuple[Callable[..., Any], Iterable[Hashable]]]


def engine(*previous: None) -> None:
    """The function that callbacks see for a step of the engine."""


def _graph_of(tasks: Tasks, has_plan: bool) -> dict[Hashable, Any]:
    graph = {key: (f, *(x for x in xs if x in tasks)) for key, (f, xs) in tasks.items()}
    return graph | {("engine", step): (engine,) for step in range(STEPS * has_plan)}


def _private(value: Any) -> Any:
    """Copy an array that enters or leaves a cache, since the program may change its results."""
    return value.copy() if hasattr(type(value), "__array__") and hasattr(value, "copy") else value


def _values_in(graph: Mapping[Hashable, Any], keys: Iterable[Hashable]) -> dict[Hashable, Any]:
    """Return the entries of a graph that are no longer tasks.

    None does not count. It is the result of writes, and of tasks that have run inside the engine.
    """
    spec, values = importlib.import_module("dask._task_spec"), {}
    for key in keys:
        entry = graph.get(key)
        is_task = type(entry) is tuple and len(entry) > 0 and callable(entry[0])
        if isinstance(entry, spec.DataNode):
            values[key] = _private(entry.value)
        elif not (is_task or entry is None or isinstance(entry, spec.GraphNode)):
            values[key] = _private(entry)
    return values


def _initial_state(graph: Mapping[Hashable, Any]) -> dict[str, Any]:
    """Return the state of Dask's local scheduler, which callbacks read."""
    inputs = {key: set(task[1:]) for key, task in graph.items()}
    readers: dict[Hashable, set[Hashable]] = {key: set() for key in graph}
    for key, found in inputs.items():
        for one in found:
            readers[one].add(key)
    return {
        "dependencies": inputs,
        "dependents": readers,
        "waiting": {key: set(found) for key, found in inputs.items()},
        "waiting_data": {key: set(found) for key, found in readers.items()},
        "ready": [],
        "cache": {},
        **{name: set() for name in ("running", "finished", "released")},
    }


class Observer:
    """Calls the callbacks of one compute, one at a time."""

    def __init__(self, given: Any = None) -> None:
        self._given, self._lock = given, threading.RLock()
        self._callbacks: list[Any] = []
        self._graph: dict[Hashable, Any] = {}
        self._state = _initial_state({})
        self._has_started = self._is_open = False
        self._step = STEPS

    @contextlib.contextmanager
    def started(self, tasks: Tasks, *, has_plan: bool) -> Iterator[dict[Hashable, Any]]:
        """Report the start and the end of a compute. `tasks` has their functions and inputs.

        Yields the values by which the callbacks have replaced tasks. An inner block belongs to the
        compute of the outer one.
        """
        if self._has_started or not (tasks or has_plan):
            yield {}
            return
        self._graph = _graph_of(tasks, has_plan)
        self._state, self._callbacks, has_failed = _initial_state({}), [], True
        with importlib.import_module("dask.callbacks").local_callbacks(self._given) as callbacks:
            self._has_started = True
            try:
                for callback in callbacks:  # only those that have started are told of the end
                    if callback[START] is not None:
                        callback[START](self._graph)
                    self._callbacks.append(callback)
                yield _values_in(self._graph, tasks)
                has_failed = False
            finally:
                self._has_started = False
                self._tell(FINISH, self._graph, self._state, has_failed)

    @contextlib.contextmanager
    def computing(self, tasks: Tasks, *, has_plan: bool) -> Iterator[None]:
        """Like `started`, but also report the progress of the tasks."""
        if self._is_open or not (tasks or has_plan or self._has_started):
            yield
            return
        with self.started(tasks, has_plan=has_plan), progress.observed_by(self._progress):
            graph = _graph_of(tasks, has_plan)
            self._graph, self._state = graph | self._graph, _initial_state(graph)
            self._is_open, self._step = True, 0 if has_plan else STEPS
            try:
                self._tell(START_STATE, self._graph, self._state)
                self._begin(("engine", self._step))
                yield
                self._advance(STEPS)
                for key in list(self._state["waiting"]):  # they ran inside the engine's tasks
                    self.run(key, engine)
            finally:
                self._is_open = False

    def run(self, key: Hashable, job: Callable[[], Any]) -> Any:
        """Return the result of `job`, and report it as the task `key`. Any thread may call this."""
        is_reported = self._begin(key)
        result = job()
        if is_reported:
            self._end(key, result if self.cache is None else _private(result))
        return result

    @property
    def cache(self) -> Any:
        """The store of Dask's cache, if that is among the callbacks that have started."""
        kind = getattr(sys.modules.get("dask.cache"), "Cache", ())
        owners = (getattr(callback[START], "__self__", None) for callback in self._callbacks)
        return next((owner.cache for owner in owners if isinstance(owner, kind)), None)

    def recall(self, key: Hashable, job: Callable[[], Any]) -> Any:
        """Return the result of a job that runs inside the engine, from the cache if that has it."""
        with self._lock:
            cache = self.cache
            if cache is not None and (value := cache.data.get(key)) is not None:
                return _private(value)
        start = time.perf_counter()
        value = job()
        if cache is not None and (size := size_of(value)) is not None:
            cost = (time.perf_counter() - start) / (size + ENTRY_BYTES) / 1e9  # as in Dask
            with self._lock:
                cache.put(key, _private(value), cost=cost, nbytes=size + ENTRY_BYTES)
        return value

    def cached(self, kernel: Any, name: Hashable) -> Any:
        """Return the kernel of a function on chunks, with its results in the cache."""
        import tessera.array  # noqa: F401 - before its modules
        from tessera.array._functions.cached import run_cached

        return functools.partial(run_cached, kernel, name, self.recall)

    def _tell(self, event: int, *args: Any) -> None:
        for callback in self._callbacks:
            if callback[event] is not None:
                callback[event](*args)

    def _begin(self, key: Hashable) -> bool:
        with self._lock:
            if not self._is_open or self._state["waiting"].pop(key, None) is None:
                return False
            self._state["running"].add(key)
            self._tell(PRETASK, key, self._graph, self._state)
            return True

    def _end(self, key: Hashable, result: Any) -> None:
        with self._lock:
            state = self._state
            state["running"].remove(key)
            state["finished"].add(key)
            for one in state["dependencies"][key]:
                state["waiting_data"][one].discard(key)
                if not state["waiting_data"][one]:
                    state["released"].add(one)
            self._tell(POSTTASK, key, result, self._graph, state, threading.get_ident())

    def _advance(self, step: int) -> None:
        with self._lock:
            while self._step < step:
                self._end(("engine", self._step), None)
                self._step += 1
                self._begin(("engine", self._step))

    def _progress(self, done: int, total: int, seconds: float) -> None:
        """The last step lasts until the end, since further plans may follow."""
        self._advance(min(STEPS * done // max(total, 1), STEPS - 1))


def observer_for(given: Any = None) -> Observer | None:
    """Return an observer for the keyword `callbacks`, or else for the active ones, if any."""
    active = getattr(getattr(sys.modules.get("dask.callbacks"), "Callback", None), "active", ())
    callbacks = active if given is None else given
    return Observer(given) if callbacks else None
