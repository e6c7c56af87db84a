# SPDX-License-Identifier: Apache-2.0
"""Runs the stages of a compute in order, on the threads of this process or on a cluster."""

from __future__ import annotations

import contextlib
import time
from collections import defaultdict
from collections.abc import Callable, Hashable, Sequence
from functools import partial
from typing import Any

from tessera import _core
from tessera._graph.discovery import Choices, Discovery
from tessera._graph.executor import TURN_SECONDS, Executor
from tessera._graph.expressions import handles_of
from tessera._graph.nodes import NEW, Kind, Node, Request, function_of
from tessera._graph.placement import only_assembles
from tessera._graph.program import Program
from tessera._graph.results import Results
from tessera._graph.scheduling import NOT_QUEUED, Scheduling, run_through
from tessera._graph.staging import Staged, staged
from tessera._graph.task_graph import filled
from tessera._graph.tasks import Task
from tessera._runtime import progress, sessions
from tessera._runtime.errors import UndeclaredError
from tessera._util import hooks
from tessera._util.warnings import warn


def _names(tasks: Sequence[Node]) -> dict[Node, Hashable]:
    """Return the keys by which the user knows the tasks, made unique."""
    nodes: dict[Hashable, Node] = {}
    for node in tasks:
        name = node.origin._label if isinstance(node.origin, Task) else node.origin.key
        nodes[f"{name}-{node.position}" if name in nodes else name] = node
    return {node: name for name, node in nodes.items()}


def _phases(tasks: Sequence[Node]) -> list[list[Node]]:
    """Divide tasks into lists that run in turn on the workers and in the client."""
    numbers: dict[Node, int] = {}
    phases: dict[int, list[Node]] = defaultdict(list)
    for node in tasks:
        number = max([numbers.get(one, 0) for one in node.inputs]) if node.inputs else 0
        numbers[node] = number = number + (number % 2 == node.is_remote)
        phases[number].append(node)
    return [phases[number] for number in sorted(phases)]


class Run:
    """One attempt at a staged compute."""

    def __init__(self, work: Staged, queue: Any, keeps_results: bool) -> None:
        self._work, self._how, self._queue = work, work.graph.how, queue
        self._keeps_results, self.has_written = keeps_results, False
        self._programs = [stage.program for stage in work.stages if stage.program is not None]
        self._working = [x for x in work.tasks if x.origin is not None and not only_assembles(x)]
        self._names = _names(self._working) if self._how.observer else {}
        self._executor = Executor(self._observed if self._names else Node.call, self._tick)
        self._results = Results(work.graph.nodes.keys())
        for program in self._programs:
            for handle in program.handles.values():
                self._results.expect(handle)
        self._is_one_plan = len(self._programs) <= 1 and not self._working
        self._listener = None if self._is_one_plan else progress.listener()
        self._start = self._shown = time.monotonic()
        self._programs_done = self._remote_done = 0
        self._total = len(work.tasks) + len(self._programs)

    def _observed(self, node: Node) -> Any:
        return self._how.observer.run(self._names.get(node), node.call)

    def _tick(self, done: int = 0, total: int = 1, seconds: float = 0) -> None:
        """Report the progress, given that of a running program. A program counts as one task."""
        progress.go_on()
        if self._listener is not None and (now := time.monotonic()) >= self._shown + TURN_SECONDS:
            if self._queue and not _core.is_called_back():  # or else its session is locked
                self._remote_done = self._queue.finished()
            count = self._executor.finished + self._remote_done
            share = (count + self._programs_done + done / max(total, 1)) / self._total
            scale, self._shown = max(self._total, 100), now
            self._listener(min(int(share * scale), scale - 1), scale, now - self._start)

    def _run_tasks(self, tasks: list[Node]) -> None:
        for some in _phases(tasks) if self._queue else [tasks] if tasks else []:
            if some[0].is_remote:
                self._queue.submit(some)
                continue
            if self._queue:
                self._queue.fetch([one for node in some for one in node.inputs], self._tick)
            self._executor.run(some, 1 if all(map(only_assembles, some)) else self._how.threads)

    def _run_program(self, program: Program) -> None:
        run = partial(program.run, self._work.graph, self._executor, self._results)
        values = self._queue.run_program(program, run, self._tick) if self._queue else run(None)
        self.has_written = self.has_written or bool(program.writes)
        self._programs_done += 1
        program.finish(None)
        for request, value in zip(program.requests, values, strict=True):
            request.finish(value)

    def _run_stages(self) -> list[Any]:
        for tasks, program in self._work.stages:
            self._run_tasks([node for node in tasks if node.state == NEW])
            if program is not None:
                self._run_program(program)
        roots = self._work.roots
        if self._queue and self._keeps_results:
            return [self._queue.future(x) if x.is_remote else x.value for x in roots]
        if self._queue:
            self._queue.fetch(roots, self._tick)
        return [node.value for node in roots]

    def values(self) -> list[Any]:
        """Run all stages, and return the values of the roots."""
        if self._how.queued and not any(node.is_remote for node in self._working):
            warn(NOT_QUEUED)
        with contextlib.ExitStack() as stack:
            stack.callback(self._forget)
            if self._queue:
                stack.enter_context(self._queue.running(self._work, self._keeps_results))
            if (observer := self._how.observer) is not None:
                names = self._names
                tasks = {
                    k: (function_of(x), list(map(names.get, x.inputs))) for x, k in names.items()
                }
                stack.enter_context(observer.computing(tasks, has_plan=bool(self._programs)))
            if self._listener is not None:
                stack.enter_context(progress.redirected(self._tick))
            values = self._run_stages()
        if self._listener is not None:
            self._listener(self._total, self._total, time.monotonic() - self._start)
        return values

    def _forget(self) -> None:
        """Break the cycles of references, so that results and arrays are freed at once."""
        for node in (*self._work.tasks, *self._work.graph.requests):
            node.value = node.dependents = None
        for program in self._programs:
            program.requests = []
        del self._executor


def _values(
    roots_in: Callable[[Discovery], list[Node]], how: Scheduling, keeps_results: bool = False
) -> list[Any]:
    choices = Choices()
    is_current = how.session is sessions.current()
    with contextlib.nullcontext() if is_current else sessions.using(how.session):
        while True:
            queue = None if sessions.is_local(how.session) else hooks.cluster_graphs.Queue(how)
            work = staged(roots_in, how._replace(through=None), choices, queue, keeps_results)
            if not work.roots:
                return []
            # Nobody would see the failure of a task that is not waited for.
            is_detached = keeps_results and any(node.is_remote for node in work.roots)
            if is_detached and choices.avoid_undeclared():
                continue
            run = Run(work, queue, keeps_results)
            try:
                return list(run_through(how, run.values))
            except UndeclaredError:
                if run.has_written or not choices.avoid_undeclared():
                    raise


def evaluate(
    values: Any, to_persist: Sequence[Any], how: Scheduling, *, keeps_results: bool = False
) -> tuple[Any, list[Any]]:
    """Return `values` with arrays and delayed calls computed, and `to_persist` as persisted arrays.

    With `keeps_results`, a result that is on the workers stays there, and its future is returned.
    """
    wanted = None

    def roots_in(graph: Discovery) -> list[Node]:
        nonlocal wanted
        wanted, nodes = graph.with_references(values)
        return [*nodes, *(graph.add(Request(Kind.PERSIST, [x])) for x in to_persist)]

    found = _values(roots_in, how, keeps_results)
    return filled(wanted, (), found), found[len(found) - len(to_persist) :]


def evaluate_routine(arrays: Sequence[Any], routine: Callable[[], Any], how: Scheduling) -> Any:
    """Call a routine that computes arrays by itself, after the tasks that they read."""

    def roots_in(graph: Discovery) -> list[Node]:
        request = graph.add(Request(Kind.ROUTINE, arrays))
        request.function = routine
        return [request]

    return _values(roots_in, how)[0]


def kept(session: _core.Session, x: Any) -> int:
    """Persist an array in place for the task queue, and return its token."""
    how = Scheduling(session)
    if any(handle.source for handle in handles_of([x], how)):
        _core.replace(x, evaluate((), [x], how)[1][0])
    return _core.keep(session, x)
