# SPDX-License-Identifier: Apache-2.0
"""The delayed calls and futures that functions on chunks read on a cluster.

A call that only one task reads runs in that task, unless it has retries. Any other runs before the
plan, and its result takes its place in the pickle of the function. A large result that is on the
workers becomes an input of the tasks.
"""

from __future__ import annotations

import contextlib
from collections import Counter
from collections.abc import Callable, Hashable, Sequence
from typing import Any

from tessera._distributed.calls import dispatch, payloads
from tessera._distributed.calls.pickled import PAYLOAD
from tessera._distributed.calls.task_state import LOSSES_MAX, TaskState
from tessera._distributed.client import graphs
from tessera._graph import plan
from tessera._graph.annotations import NOT_RETRIED
from tessera._graph.delayed import has_retries
from tessera._graph.results import Results
from tessera._graph.scheduling import Scheduling
from tessera._graph.task_graph import Awaited, Calls, Constant, Stored, TaskGraph
from tessera._serialize.values import PersistedArray
from tessera._util.warnings import warn

STORED_MAX = 2  # inputs that are added to one function; more are collected in a list


def _arrays_of(deferred: Any) -> list[Any]:
    (graph := TaskGraph()).add(deferred)
    return graph.arrays


def _shared_keys(handles: Sequence[Any], how: Scheduling, results: Results) -> set[Hashable]:
    tasks: Counter[Hashable] = Counter()
    origins: dict[Hashable, Any] = {}
    for handle in handles:
        for call, key in zip(handle.calls[:-1], handle.calls.keys, strict=False):
            is_read_elsewhere = type(call[0]) is Awaited or results.is_expected(key)
            tasks[key] += handle.task_count + (is_read_elsewhere or key in results.runs)
        origins |= {one._key: one for one in handle.calls.origins.values()}
    shared = {key: origins.get(key) for key, count in tasks.items() if count > 1}
    shared |= {key: one for key, one in origins.items() if has_retries(one)}
    if any(one is None for one in shared.values()):
        warn(
            "compute: each task runs a delayed call again, because its reader was persisted earlier"
        )
    # The arrays that shared calls take are computed for them, and again as inputs of the tasks.
    again = _arrays_of(list(shared.values()))
    inner = plan.function_handles(again, how) if again else []
    keys = {key for key, one in shared.items() if one is not None}
    return keys.union(one._key for handle in inner for one in handle.calls.origins.values())


def _with_dependency(calls: Calls, shared: set[Hashable]) -> list[int]:
    """The shared calls whose results a task reads."""
    needed = set(calls.reads[-1])
    for number in range(len(calls) - 2, -1, -1):
        if number in needed and calls.keys[number] not in shared:
            needed.update(calls.reads[number])
    return sorted(number for number in needed if calls.keys[number] in shared)


def _run_first(wanted: Sequence[Any], how: Scheduling, results: Results) -> None:
    """Put the results of deferred calls, or their runs on the workers, into `results`."""
    graph, dispatcher = TaskGraph(), dispatch.by_session.get(how.session)
    steps = {graph.add(one).number for one in wanted}
    calls = graph.calls
    expected = {number for number, key in enumerate(calls.keys) if results.is_expected(key)}
    stays = (expected and not results.is_on_workers) or graphs.needs_this_process(calls)
    if dispatcher is None or stays:
        from tessera._graph.compute import run_in_rounds

        if any(map(has_retries, calls.origins.values())):
            warn(NOT_RETRIED)
        results.expect(calls, steps)
        run_in_rounds(graph, (), how, results)
        results.dependencies.update({calls.keys[n]: results.values[calls.keys[n]] for n in steps})
    else:
        found = graphs.Graph(dispatcher, graph, how, results, steps).submit(steps | expected)[0]
        results.runs.update({calls.keys[number]: task for number, task in found.items()})
        results.dependencies.update({calls.keys[number]: found[number] for number in steps})


def prepare(handles: Sequence[Any], how: Scheduling, results: Results) -> None:
    """Start the shared calls of functions on chunks, unless that was done for this compute."""
    handles = [handle for handle in handles if handle.token not in results.shared_calls]
    shared = _shared_keys(handles, how, results)
    wanted: dict[Hashable, Any] = {}
    for handle in handles:
        results.shared_calls[handle.token] = numbers = _with_dependency(handle.calls, shared)
        wanted |= {handle.calls.keys[n]: handle.calls.origins[n] for n in numbers}
    early = [one for one in wanted.values() if not _arrays_of(one)]
    for some in (early, wanted.values()):  # the arrays that the others take may read the first
        if new := [one for one in some if one._key not in results.dependencies]:
            _run_first(new, how, results)


def _is_stored(value: Any) -> bool:
    if type(value) is not TaskState:
        return False
    if (error := value.error()) is not None:
        raise error
    return (
        value.form == PAYLOAD
        and type(value.result) is tuple
        and type(value.result[0]) is PersistedArray
    )


class _Dependency:
    """The constants of one attempt at a plan."""

    def __init__(self, how: Scheduling) -> None:
        self._home = how.session
        self._stored: dict[TaskState, Stored | None] = {}
        self._values: dict[TaskState, Any] = {}

    def _constant(self, value: Any, index: int | None = None) -> Constant:
        if _is_stored(value):
            if self._stored.setdefault(value, None) is None:
                array = value.result[0]
                self._stored[value] = Stored(payloads.borrowed(self._home, array), array.token)
            return Constant(self._stored[value], index)
        if type(value) is TaskState and value not in self._values:
            self._values[value] = value.value()
        return Constant(self._values[value] if type(value) is TaskState else value, index)

    def constants(self, values: dict[int, Any]) -> dict[int, Constant]:
        large = [number for number, value in values.items() if _is_stored(value)]
        if len(large) <= STORED_MAX:
            return {number: self._constant(value) for number, value in values.items()}
        send = dispatch.by_session[self._home].pickled
        together = send(dispatch.as_list, [values[number] for number in large], {})
        found = {number: self._constant(together, index) for index, number in enumerate(large)}
        return found | {n: self._constant(value) for n, value in values.items() if n not in found}

    def replace_lost(self) -> bool:
        """Submit again what made the results that are lost. Returns whether there are any."""
        lost = [task for task in self._stored if payloads.is_lost(self._home, task.result[0])]
        for task in lost:
            task.registry.lost.add(task.result[0].token)
            task.repeat()
        return bool(lost)


def run_with_dependencies(
    start: Callable[[], Any], handles: Sequence[Any], how: Scheduling, results: Results
) -> Any:
    """Run a plan whose functions get the results of their shared calls."""
    prepare(handles, how, results)
    for attempt in range(LOSSES_MAX + 1):
        dependency = _Dependency(how)
        with contextlib.ExitStack() as undo:
            try:
                for handle in handles:
                    calls, numbers = handle.calls, results.shared_calls[handle.token]
                    values = {
                        number: results.dependencies[calls.keys[number]] for number in numbers
                    }
                    calls.constants = dependency.constants(values)
                    undo.callback(setattr, calls, "constants", {})
                return start()
            except (OSError, RuntimeError):
                if attempt == LOSSES_MAX or not dependency.replace_lost():
                    raise
    return None
