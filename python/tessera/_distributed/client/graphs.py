# SPDX-License-Identifier: Apache-2.0
"""Delayed calls as a graph of pickled tasks.

Calls are submitted depth first, and the queue starts those that are ready in that order. The run of
a call is held only by the runs that read it, so its result goes when the last of them succeeds.
"""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Hashable, Iterable, Sequence
from typing import Any

import numpy as np

from tessera import _core
from tessera._distributed.calls import dispatch, payloads, task_state
from tessera._distributed.calls.pickled import ELEMENTS
from tessera._distributed.calls.task_state import Ready, TaskState
from tessera._distributed.client.futures import Future
from tessera._distributed.client.submit import queue_options
from tessera._distributed.client.waiting import as_completed
from tessera._graph import plan
from tessera._graph.annotations import NOT_RETRIED, annotated
from tessera._graph.batches import Batch, batches_of
from tessera._graph.delayed import _itself, has_retries
from tessera._graph.explicit import Node
from tessera._graph.results import Results
from tessera._graph.scheduling import Scheduling
from tessera._graph.snapshots import Captured
from tessera._graph.task_graph import (
    ArrayReference,
    Awaited,
    Calls,
    ResultReference,
    TaskGraph,
    filled,
    run,
)
from tessera._graph.writes import perform
from tessera._runtime import progress as _progress
from tessera._runtime import tickets
from tessera._util.nested import leaves, mapped
from tessera._util.warnings import warn
from tessera.tasks._task import options_of


def _module_of(function: Any) -> str:
    return str(getattr(function, "__module__", ""))


def _assembles(function: Any) -> bool:
    """Whether a function of this package only puts results together."""
    is_ours = _module_of(function).startswith("tessera.") and not isinstance(function, Node)
    return is_ours or function is np.transpose  # which gives a result its layout


def needs_this_process(calls: Calls) -> bool:
    """Writes and xarray's openers hold open files, and Dask's delayed values may hide writes."""
    return any(
        call[0] is perform
        or _module_of(call[0]).startswith("xarray.backends.")
        or (type(key) is tuple and key[0] == "dask")
        for call, key in zip(calls, calls.keys, strict=True)
    )


def _annotations_of(calls: Calls, number: int) -> dict[str, Any]:
    return getattr(calls.origins.get(number), "_queued", None) or {}


def _options(queued: dict[str, Any]) -> tickets.Options:
    return options_of(default_retry_delay=0, **queue_options(dict(queued)))


def graph_builder_for(session: _core.Session) -> TaskGraph:
    """Return a task graph that reuses the calls which Client.compute() has started and still holds."""
    if (dispatcher := dispatch.by_session.get(session)) is None or not dispatcher.started:
        return TaskGraph()

    def started(key: Hashable) -> Future | None:
        found = dispatcher.started.get(key)
        is_usable = found is not None and found.status() in ("pending", "finished")
        return Future(session, found) if is_usable else None

    return TaskGraph(started=started)


def graph_for(graph: TaskGraph, how: Scheduling, results: Results) -> Graph | None:
    """Return the graph that runs the calls of a task graph, or None if they run in this process.

    Calls of this package that only put results together stay here, unless a worker reads them.
    """
    dispatcher, calls = dispatch.by_session.get(how.session), graph.calls
    theirs = [n for n, call in enumerate(calls) if not _assembles(call[0])]
    if dispatcher is None or not theirs:
        return None
    if not needs_this_process(calls):
        if dispatcher.pickles_calls():
            results.is_on_workers = True
            return Graph(dispatcher, graph, how, results, theirs)
        dispatcher.here.tell()
    if any(has_retries(calls.origins.get(number)) for number in theirs):
        warn(NOT_RETRIED)
    return None


class Graph:
    """The calls of one compute that run on the workers."""

    def __init__(
        self,
        dispatcher: dispatch.Dispatcher,
        graph: TaskGraph,
        how: Scheduling,
        results: Results,
        numbers: Iterable[int],
    ) -> None:
        self._dispatcher, self._task_graph, self._how, self._results = (
            dispatcher,
            graph,
            how,
            results,
        )
        self.numbers = graph.calls.with_ancestors(numbers)
        self.is_shared = False  # with later computes
        self._queued = annotated() | (how.queued or {})
        self._options = _options(self._queued) if self._queued else task_state.USUAL
        self._steps: dict[int, Any] = {}  # a task, or the value of a call that only wraps one
        self._blocks: dict[int, TaskState] = {}
        self._persisted: dict[int, Any] = {}
        self._places = {x._node: number for number, x in enumerate(graph.arrays)}
        self._memo: dict[int, Any] = {}
        self._submitted: list[Any] = []  # weak references to all runs

    def _block(self, x: Any, persisted: Any) -> TaskState:
        """The run of an array that the workers keep. If it is lost, it is computed again."""
        home, how, first = self._dispatcher.home, self._how, [persisted]

        def start(task: TaskState) -> Ready:
            made = first.pop() if first else plan.persisted([x], how)[0]
            return Ready(payloads.pack(made, lambda: home))

        return TaskState.started(self._dispatcher, ELEMENTS, start)

    def _equivalent(self, x: Any) -> Any:
        """An object of xarray needs no copy of the expressions whose blocks its call takes."""
        return self._persisted.get(self._places.get(x._node, -1), x)

    def _fill(self, leaf: Any) -> Any:
        kind = type(leaf)
        if kind is Captured:
            return leaf.snapshot
        if kind is ResultReference:
            return self._steps[leaf.number]
        return self._blocks[leaf.number] if kind is ArrayReference else leaf

    def _start(self, number: int, *, is_wanted: bool) -> Any:
        calls, dispatcher = self._task_graph.calls, self._dispatcher
        if (known := self._results.runs.get(calls.keys[number])) is not None:
            return known
        if type(calls[number][0]) is Awaited:
            return dispatcher.task_of(calls[number][0].future)
        function, args, keywords = mapped(self._fill, calls[number])
        if function is _itself and (not is_wanted or type(args[0]) is TaskState):
            return args[0]
        own = _annotations_of(calls, number)
        options = _options(self._queued | own) if own else self._options
        made = dispatcher.pickled(
            function, args, keywords, options, self._memo, arrays=self._equivalent
        )
        self._submitted.append(made.call and made.call.run)
        if self.is_shared:
            dispatcher.started[calls.keys[number]] = made
        return made

    def _wait_for(self, submitted: Sequence[Any]) -> None:
        for reference in submitted:
            if (one := reference()) is not None and (error := one.error()) is not None:
                raise error

    def _persist(self, batch: Batch, extra: Sequence[Any]) -> list[Any]:
        arrays = [self._task_graph.arrays[number] for number in batch.arrays]
        if not arrays:
            return list(extra)
        made = plan.persisted([*arrays, *extra], self._how, self._results)
        for number, x, persisted in zip(batch.arrays, arrays, made, strict=False):
            self._blocks[number], self._persisted[number] = self._block(x, persisted), persisted
        return made[len(arrays) :]

    def submit(
        self, wanted: set[int], extra: Sequence[Any] = ()
    ) -> tuple[dict[int, TaskState], Any]:
        """Submit all calls, and return the runs of those that are wanted.

        The `extra` arrays are returned too. They are persisted if the calls take arrays, since they
        may share input with those.
        """
        calls = self._task_graph.calls
        readers = Counter(read for number in self.numbers for read in calls.reads[number])
        ends = [0, 0]  # of the two batches before, among the submitted runs
        for index, batch in enumerate(batches_of(self._task_graph, self.numbers, ())):
            self._wait_for(self._submitted[ends[0] : ends[1]] if index > 1 else ())
            ends = [ends[1], len(self._submitted)]
            made = self._persist(batch, () if index else extra)
            extra = extra if index else made
            for number in batch.calls:
                self._steps[number] = self._start(number, is_wanted=number in wanted)
                for read in calls.reads[number]:
                    readers[read] -= 1
                    if readers[read] == 0 and read not in wanted:
                        del self._steps[read]
            for number in batch.spent:
                del self._blocks[number], self._persisted[number]
        self._memo.clear()
        return {number: self._steps.pop(number) for number in wanted}, extra

    def cancel(self) -> None:
        for reference in reversed(self._submitted):
            if (one := reference()) is not None and one.handle is not None:
                _core.ticket_terminate(one.handle, tickets.CANCEL_GRACE_MS)

    def _wait(self, futures: list[Future]) -> None:
        """Wait for the wanted runs, and raise the first failure."""
        progress, start, shown = _progress.current(), time.monotonic(), 0.0
        stream, total = as_completed(futures), len(self._submitted)
        while not stream.is_empty():
            stream._wait(is_brief=True)
            for future in stream.next_batch(block=False):
                if (error := future._task.error()) is not None:
                    raise error
            if progress and (seconds := time.monotonic() - start) > shown + 0.1:
                alive = filter(None, (reference() for reference in self._submitted))
                left = sum(one.status() == "pending" for one in alive)
                progress(total - max(1, left), total, shown := seconds)
        if progress:
            progress(total, total, time.monotonic() - start)

    def evaluate(
        self, wanted: Any, to_persist: Sequence[Any], *, keeps_results: bool
    ) -> tuple[Any, Any]:
        """Return `wanted` with its references resolved, and `to_persist` as persisted arrays.

        With `keeps_results` references to calls become futures, and nothing waits for them.
        """
        if keeps_results:
            self.numbers = list(range(len(self._task_graph.calls)))
            self.is_shared = not self._task_graph.arrays
        calls, remote, home = self._task_graph.calls, set(self.numbers), self._dispatcher.home
        here = [number for number in range(len(calls)) if number not in remote]
        outputs = {reference.number for reference in leaves(wanted, ResultReference)}
        read = {one for number in here for one in calls.reads[number]}
        indices = sorted(
            {
                reference.number
                for reference in leaves([wanted, [calls[n] for n in here]], ArrayReference)
            }
        )
        try:
            plan.announce([*self._task_graph.arrays, *to_persist], self._how, self._results)
            extra = [*(self._task_graph.arrays[index] for index in indices), *to_persist]
            found, extra = self.submit((outputs | read) & remote, extra)
            own, own_persisted = extra[: len(indices)], extra[len(indices) :]
            computed, held, _ = plan.run_plan(own, own_persisted, (), self._how, self._results)
            futures = {number: Future(home, one) for number, one in found.items()}
            if not keeps_results:
                self._wait(list(futures.values()))
        except BaseException:
            self.cancel()
            raise
        blocks = dict(zip(indices, computed, strict=True))
        if keeps_results:
            self._dispatcher.futures.update(futures.values())
            return filled(wanted, blocks, futures), held
        values = {number: one.value() for number, one in found.items()}
        for number in here:
            values[number] = run(calls[number], blocks, values)
        return filled(wanted, blocks, values), held


def submitted(
    dispatcher: dispatch.Dispatcher, values: Sequence[Any], queued: dict[str, Any]
) -> list[Future] | None:
    """Submit delayed values that take no arrays, and return their futures; else None."""
    task_graph = graph_builder_for(dispatcher.home)
    steps = [task_graph.add(value).number for value in values]
    if task_graph.arrays or needs_this_process(task_graph.calls) or not dispatcher.pickles_calls():
        return None
    graph = Graph(
        dispatcher, task_graph, Scheduling(dispatcher.home, queued=queued), Results(), steps
    )
    graph.is_shared = True
    found = graph.submit(set(steps))[0]
    return [Future(dispatcher.home, found[step]) for step in steps]
