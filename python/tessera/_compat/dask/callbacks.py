# SPDX-License-Identifier: Apache-2.0
"""Reports a compute to Dask's callbacks, such as its profilers and `tqdm.dask`.

A callback wants all tasks beforehand, but the engine's are not known until they are planned, and
are too short to report one by one. They appear as a chain of STEPS tasks, each of which lasts until
a further share of them is done. Python tasks appear as themselves.
"""

import contextlib
import importlib
import sys
import threading
from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping
from typing import Any

from tessera._runtime import progress

STEPS = 100
START, START_STATE, PRETASK, POSTTASK, FINISH = range(5)  # the positions in a callback's tuple

Tasks = Mapping[Hashable, tuple[Callable[..., Any], Iterable[Hashable]]]


def engine(*previous: None) -> None:
    """The function that callbacks see for a step of the engine."""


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
        self._is_open, self._step = False, STEPS

    @contextlib.contextmanager
    def computing(self, tasks: Tasks, *, has_plan: bool) -> Iterator[None]:
        """Report the start and the end of a compute. `tasks` has their functions and inputs.

        An inner block belongs to the compute of the outer one.
        """
        if self._is_open or not (tasks or has_plan):
            yield
            return
        self._graph = {k: (f, *(x for x in xs if x in tasks)) for k, (f, xs) in tasks.items()}
        self._graph |= {("engine", step): (engine,) for step in range(STEPS * has_plan)}
        self._state, has_failed = _initial_state(self._graph), True
        local_callbacks = importlib.import_module("dask.callbacks").local_callbacks
        with local_callbacks(self._given) as callbacks, progress.observed_by(self._progress):
            self._is_open = True
            try:
                self._start(callbacks, has_plan)
                yield
                self._advance(STEPS)
                for key in list(self._state["waiting"]):  # they ran inside the engine's tasks
                    self.run(key, engine)
                has_failed = False
            finally:
                self._is_open = False
                self._tell(FINISH, self._graph, self._state, has_failed)

    def run(self, key: Hashable, job: Callable[[], Any]) -> Any:
        """Return the result of `job`, and report it as the task `key`. Any thread may call this."""
        is_reported = self._begin(key)
        result = job()
        if is_reported:
            self._end(key, result)
        return result

    def _start(self, callbacks: Iterable[Any], has_plan: bool) -> None:
        self._callbacks = []
        for callback in callbacks:  # only those that have started are told of the end
            if callback[START] is not None:
                callback[START](self._graph)
            self._callbacks.append(callback)
        self._tell(START_STATE, self._graph, self._state)
        self._step = 0 if has_plan else STEPS
        self._begin(("engine", self._step))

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
