# SPDX-License-Identifier: Apache-2.0
"""Runs the stages of a compute in order, on the threads of this process or on a cluster."""

import contextlib
import time
from collections import Counter, defaultdict
from collections.abc import Callable, Hashable, Sequence
from functools import partial
from typing import Any

from tessera import _core
from tessera._graph import plan
from tessera._graph.cluster import Queue, queue_of
from tessera._graph.collections import Masked, arrays_of, has_grid, is_expression, tasks_of
from tessera._graph.delayed import has_retries
from tessera._graph.discovery import Choices, Discovery
from tessera._graph.executors.threads import TURN_SECONDS, RunTask, ThreadExecutor
from tessera._graph.expressions import handles_of, in_form_of
from tessera._graph.nodes import DONE, DROPPED, NEW, Kind, Node, Request, function_of
from tessera._graph.placement import key_of_task, only_assembles, retries_of_task
from tessera._graph.program import Program
from tessera._graph.results import Results
from tessera._graph.retries import Retries, retried
from tessera._graph.reuse.attempts import attempted, may_recover, warn_of_second_runs
from tessera._graph.reuse.memo import holding
from tessera._graph.reuse.premises import are_certain
from tessera._graph.reuse.sharing import Shared, shared
from tessera._graph.reuse.stamps import Source, sources_of
from tessera._graph.scheduling import NOT_QUEUED, Scheduling, run_through, scheduling_of
from tessera._graph.staging import Ahead, Staged, staged
from tessera._graph.task_graph import Awaited, filled
from tessera._runtime import accesses, background, progress, read_logs, sessions
from tessera._runtime.errors import UndeclaredError
from tessera._serialize.tokens import given_name, with_name
from tessera._util import scoped
from tessera._util.warnings import warn

Submitted = Callable[[Any], object]


def _names(tasks: Sequence[Node]) -> dict[Node, Hashable]:
    """Return the keys by which the user knows the tasks, made unique."""
    names = {node: key_of_task(node.origin) for node in tasks}
    counts = Counter(names.values())
    return {x: f"{k}-{x.origin._identity}" if counts[k] > 1 else k for x, k in names.items()}


def _described(names: dict[Node, Hashable]) -> dict[Hashable, Any]:
    """Return the function and the inputs of each task, for an observer."""
    return {name: (function_of(x), list(map(names.get, x.inputs))) for x, name in names.items()}


def _phases(tasks: Sequence[Node]) -> list[list[Node]]:
    """Divide tasks into lists that run in turn on the workers and in the client."""
    numbers: dict[Node, int] = {}
    phases: dict[int, list[Node]] = defaultdict(list)
    for node in tasks:
        number = max([numbers.get(one, 0) for one in node.inputs]) if node.inputs else 0
        numbers[node] = number = number + (number % 2 == node.is_remote)
        phases[number].append(node)
    return [phases[number] for number in sorted(phases)]


def _is_working(node: Node) -> bool:
    return node.origin is not None and not only_assembles(node)


def _run_with_retries(run: RunTask, default: Retries, node: Node) -> Any:
    return retried(retries_of_task(node, default), partial(run, node))


class Run:
    """One attempt at a staged compute."""

    def __init__(
        self, work: Staged, queue: Queue | None, keeps_results: bool, submitted: Submitted | None
    ) -> None:
        self._submitted = submitted
        self._work, self._how, self._queue = work, work.graph.how, queue
        self._keeps_results, self._memo = keeps_results, work.graph.how.memo
        self._boxes: list[tuple[Any, int, Any]] = []  # on the workers, for another attempt
        self._programs = [stage.program for stage in work.stages if stage.program is not None]
        self._working = list(filter(_is_working, work.tasks))
        self._names = _names(self._working) if self._how.observer else {}
        self._note_unobserved_tasks()
        self._executor = self._local_executor()
        self._results = Results(work.graph.nodes.keys(), self._memo.log)
        for program in self._programs:
            for handle in program.handles.values():
                self._results.expect(handle)
        self._is_one_plan = len(self._programs) <= 1 and not self._working
        self._listener = None if self._is_one_plan else progress.listener()
        self._start = self._shown = time.monotonic()
        self._programs_done = self._remote_done = 0
        self._total = len(work.tasks) + len(self._programs)
        # The sources and the arrays of the programs that compare stamps, until they start.
        self._readers: dict[Program, tuple[set[Source], list[Any]]] = {}
        self._to_note: set[Source] = set()  # the sources that are read twice, until they are noted

    def _find_sources(self) -> None:
        """Find the sources that several programs read, or that Python tasks read as well.

        A batch has chunks of its own, and a copy has been told to wait for what may change them.
        """
        expressions = self._work.graph.expressions.values()
        in_tasks = [one.array for one in expressions if one.inlined_numbers]
        has_batches = any(program.is_batch for program in self._programs)
        in_tasks += [one.array for one in expressions if has_batches and not one.inlined_numbers]
        graph, later = self._work.graph, int(self._memo.is_in_step)  # the rest may read anything
        if len(self._programs) + bool(in_tasks) + later < 2 and not self._memo.stamps:
            return
        for program in self._programs:
            own = (x for x in program.requests if not x.is_copy)
            requests = [x for x in own if not program.is_batch or x not in graph.chunk_requests]
            if sources := sources_of([x for one in requests for x in one.arrays], self._how):
                arrays = [x for one in requests for x in graph.visible_arrays(one)]
                self._readers[program] = sources, arrays
        of_tasks = sources_of(in_tasks, self._how)
        counts = Counter(of_tasks)
        counts.update(one for sources, _ in self._readers.values() for one in sources)
        self._to_note = {one for one, count in counts.items() if count > 1}
        if later:
            self._to_note |= {one for one in counts if one not in self._memo.stamps}
        self._note_stamps(of_tasks, in_tasks)

    def _note_stamps(self, sources: set[Source], arrays: list[Any]) -> None:
        """Note the sources that `arrays` are the first to read, for the readers that follow."""
        if first := sources & self._to_note:
            self._to_note -= first
            plans = [later for read, later in self._readers.values() if read & first]
            plans += [arrays] if self._memo.is_in_step else []
            self._memo.stamps.note(first, plans, self._how)

    def _note_unobserved_tasks(self) -> None:
        """Say in the logs of resumable writes if Python tasks run where they cannot add to them."""
        for log in read_logs.active.get():
            if self._how.processes is not None:
                log.note_doubt('its functions ran with scheduler="processes"')
            elif (
                self._queue and not log.is_in_store and self._queue.obstacle_to_writing(log.folder)
            ):
                log.note_doubt(f"its workers could not write to {log.folder}")

    def _local_executor(self) -> ThreadExecutor:
        if self._how.processes is None:
            return ThreadExecutor(self._how.threads, self._around(Node.call), self._tick)
        from tessera._graph.executors.processes import ProcessExecutor

        return ProcessExecutor(self._work, self._around, self._tick)

    def _around(self, run: RunTask) -> RunTask:
        """Add what this compute needs to the function that runs a local task."""
        if self._how.retries or any(has_retries(node.origin) for node in self._working):
            run = partial(_run_with_retries, run, self._how.retries)
        run = accesses.observed(run)
        return partial(self._call, run) if self._names or self._memo.log is not None else run

    def _call(self, run_task: RunTask, node: Node) -> Any:
        observer, log = self._how.observer, self._memo.log
        run = partial(run_task, node)
        value = observer.run(self._names.get(node), run) if self._names else run()
        if (
            log is not None
            and log.is_open
            and _is_working(node)
            and not self._executor.is_fused(node)
        ):
            log.add_task(node.origin._identity, value)
        return value

    def _tick(self, done: int = 0, total: int = 1, seconds: float = 0) -> None:
        """Report the progress, given that of a running program. A program counts as one task."""
        progress.go_on()
        if self._listener is not None and (now := time.monotonic()) >= self._shown + TURN_SECONDS:
            if self._queue and not _core.is_called_back():  # or else its session is locked
                self._remote_done = self._queue.finished()
            count = self._executor.finished() + self._remote_done
            share = (count + self._programs_done + done / max(total, 1)) / self._total
            scale, self._shown = max(self._total, 100), now
            self._listener(min(int(share * scale), scale - 1), scale, now - self._start)

    def _run_tasks(self, tasks: list[Node]) -> None:
        if not tasks:
            return
        for some in _phases(tasks) if self._queue else [tasks]:
            if self._queue and some[0].is_remote:
                self._queue.submit(some)
                continue
            if self._queue:
                self._queue.fetch([one for node in some for one in node.inputs], self._tick)
            self._executor.submit(some)

    def _run_program(self, program: Program) -> None:
        run = partial(program.run, self._work.graph, self._executor, self._results)
        if self._memo.log is not None:
            self._boxes += [(feed, number, node.value) for feed, number, node in program.boxes]
        sources, arrays = self._readers.pop(program, (set(), []))
        if self._queue and sources:  # its inputs may still change the sources
            self._queue.wait((node.value for node in program.inputs), self._tick)
        with self._memo.stamps.reading(sources, arrays, self._how, writes=bool(program.writes)):
            self._note_stamps(sources, arrays)
            values = self._queue.run_program(program, run, self._tick) if self._queue else run(None)
        self._boxes = [box for box in self._boxes if box[0].is_small]
        self._memo.has_written = self._memo.has_written or bool(program.writes)
        self._programs_done += 1
        program.finish(None)
        for request, value in zip(program.requests, values, strict=True):
            request.finish(value)

    def _run_stages(self) -> list[Any]:
        if background.is_running():  # unlike other threads, this one can be interrupted
            own = (function_of(node) for node in self._work.tasks if not node.is_remote)
            background.wait_for(one.future for one in own if type(one) is Awaited)
        self._find_sources()
        for tasks, program in self._work.stages:
            self._run_tasks([node for node in tasks if node.state == NEW])
            if program is not None:
                self._run_program(program)
        roots = self._work.roots
        if self._queue and self._keeps_results:
            values = [self._queue.future(x) if x.is_remote else x.value for x in roots]
            if self._submitted is not None:
                self._submitted(values)
                self._queue.wait([x.value for x in roots], self._tick, raises=False)
            return values
        if self._queue:
            self._queue.fetch(roots, self._tick)
        elif self._submitted is not None:
            self._submitted([node.value for node in roots])
        return [node.value for node in roots]

    def _keep_results(self) -> None:
        """Put the results that still exist into the memo, for the next attempt."""
        memo, done = self._memo, [x for x in self._working if x.state in (DONE, DROPPED)]
        is_fused = self._executor.is_fused
        memo.finished.update(
            x.origin._identity for x in done if not x.is_remote and not is_fused(x)
        )
        own = (x for x in self._work.tasks if x.origin is not None and not is_fused(x))
        for node in (x for x in own if x.state == DONE):
            if not self._queue or not self._queue.is_run(node.value):
                memo.known[node.origin._identity] = holding(node.value)
        if self._queue:
            boxes = [
                (f, n, x.value) for p in self._programs for f, n, x in p.boxes if x.state == DONE
            ]
            self._queue.keep_results(self._work.tasks, [*self._boxes, *boxes], self._tick)
        # These tasks have run inside the engine, where only a local stream logs them.
        has_streamed = self._queue and any(program.streamed for program in self._programs)
        memo.has_lost_results = bool(has_streamed or self._work.graph.has_absorbed)

    def values(self) -> list[Any]:
        """Run all stages, and return the values of the roots."""
        if self._memo.finished and any(
            x.origin._identity in self._memo.finished for x in self._working
        ):
            warn_of_second_runs(self._memo)
        if self._how.queued and not any(node.is_remote for node in self._working):
            warn(NOT_QUEUED)
        with contextlib.ExitStack() as stack:
            stack.callback(self._forget)
            if self._queue:
                stack.enter_context(self._queue.running(self._work, self._keeps_results))
            if (observer := self._how.observer) is not None:
                tasks = _described(self._names)
                stack.enter_context(observer.computing(tasks, has_plan=bool(self._programs)))
            if self._listener is not None:
                stack.enter_context(progress.redirected(self._tick))
            try:
                values = self._run_stages()
            except UndeclaredError as error:
                if may_recover(self._memo, error):
                    self._keep_results()
                raise
        if self._listener is not None:
            self._listener(self._total, self._total, time.monotonic() - self._start)
        return values

    def _forget(self) -> None:
        """Break the cycles of references, so that results and arrays are freed at once."""
        for node in (*self._work.tasks, *self._work.graph.requests):
            node.value = node.dependents = None
        for program in self._programs:
            program.requests = []
        del self._executor, self._boxes, self._readers


def _values(
    work: Staged, queue: Queue | None, keeps_results: bool, submitted: Submitted | None
) -> list[Any]:
    outer_count = len(read_logs.active.get())
    with contextlib.ExitStack() as stack:
        for write in work.graph.writes:
            stack.enter_context(write.surrounding_tasks())
        if logs := read_logs.active.get()[outer_count:]:
            stack.callback(accesses.close, logs)
        return Run(work, queue, keeps_results, submitted).values()


def _keep(common: Shared, tasks: Sequence[Any], how: Scheduling) -> list[Any]:
    """Put what the rest of the compute shares into the memo, and return the results of `tasks`."""
    memo, (calls, holds, kept) = how.memo, common
    memo.chosen.update(x._node for x in kept)
    with scoped.attribute(memo, "is_in_step", True):
        arrays = [*(x for hold in holds for x in hold.arrays), *kept]
        results, held = evaluate([*calls, *tasks], arrays, how, keeps_results=True)
    for call, result in zip(calls, results, strict=False):
        memo.known[call._identity] = holding(result)
    rest = iter(held)
    for hold in holds:
        others = {n: memo.held.get((hold.token, n), whole) for n, whole in hold.wholes.items()}
        memo.held |= {(hold.token, n): x for n, x in hold.joined(rest, others).items()}
    memo.kept |= {x._node: (x, in_form_of(x, made)) for x, made in zip(kept, rest, strict=True)}
    return list(results[len(calls) :])


def _run_ahead(work: Ahead, queue: Queue | None, how: Scheduling) -> None:
    if work.parcels is None or queue is None:
        _keep(work.common, (), how)
        return
    try:
        _keep(work.common, (), how)
    except Exception:
        work.parcels.clear(queue)
        raise
    (elements,) = plan.elements([how.memo.kept.pop(work.parcels.array._node)[1]], how)
    how.memo.known |= {key: holding(x) for key, x in work.parcels.results(elements, queue).items()}


def _take_step(how: Scheduling) -> None:
    """Do the work that the waiting arrays need, and keep what the rest of the compute shares."""
    memo, step = how.memo, how.memo.resolver.next_step(how)
    common = shared([*step.tasks, *step.arrays], [*memo.wanted, *step.arrays], how)
    memo.resolver.forget_waiting()
    read = [part for x in step.arrays for part in arrays_of(x) if is_expression(part)]
    memo.stamps.note(sources_of(read, how), [read], how)
    memo.resolver.finish_step(step, _keep(common, step.tasks, how), how)


def _in_session(how: Scheduling) -> Any:
    is_current = how.session is sessions.current()
    return contextlib.nullcontext() if is_current else sessions.using(how.session)


def real_arrays(arrays: Sequence[Any], how: Scheduling) -> list[Any]:
    """Return what arrays stand for in the compute of `how`, after the steps that this takes."""
    with _in_session(how):
        while True:
            real = [how.memo.real(x, how) for x in arrays]
            if not any(x is None for x in real):
                return real
            _take_step(how)


def lasting(arrays: Sequence[Any], how: Scheduling | None) -> list[Any]:
    """Return the real arrays. Unless this is a part of a compute, placeholders keep them."""
    how = how or scheduling_of({})

    def attempt(own: Scheduling) -> list[Any]:
        real = real_arrays(arrays, own)
        if how.memo is None:
            own.memo.resolver.keep_sizes()
        return real

    return attempted(attempt, arrays, how, is_lasting=True)


def with_corrections(x: Any, run: Callable[[Any, Scheduling], None]) -> None:
    """Call `run` with the real array for `x`, and again whenever a declaration was false."""
    attempted(lambda own: run(real_arrays([x], own)[0], own), [x], scheduling_of({}))


def counted_with_corrections(x: Any, count: Callable[[Any, Any], None]) -> Any:
    """Return what a selection stands for, with its sizes, although a declaration is false.

    `count` gets each real selection, and a function that runs a routine on it.
    """

    def attempt(own: Scheduling) -> Any:
        (real,) = real_arrays([x], own)
        for part in arrays_of(real):
            if not part._is_counted:
                count(part, partial(evaluate_routine, [part], how=own))
        return real

    return attempted(attempt, [x], scheduling_of({}), is_lasting=True)


def resolve(
    *arrays: Any, how: Scheduling | None = None, become: Callable[[Any, Any], None] | None = None
) -> None:
    """Replace the placeholders among the arrays by what they stand for.

    That may be a masked array or a grid, which only a caller that passes `become` can take.
    """
    pending = [x for x in arrays if x._is_pending]
    for x, made in zip(pending, lasting(pending, how) if pending else (), strict=True):
        if become is not None and made._backing is not None:
            become(x, made.copy())
            continue
        if isinstance(made, Masked):
            raise TypeError(
                "a function returned masked chunks; declare that with meta=numpy.ma.array([])"
            )
        if has_grid(made):
            raise TypeError(
                f"a function returned chunks of type {type(made._meta).__name__}; declare that "
                "with meta="
            )
        # A graph may already refer to the chunks of `x` by its name.
        name = x.name if given_name(x) or x._origin.step.token else None
        _core.replace(x, _core.alias(made))
        with_name(x, name)


def _take_given_results(work: Staged, stack: contextlib.ExitStack) -> bool:
    """Start the observer, and put the results that it supplies into the memo, if there are any."""
    how, names = work.graph.how, _names(list(filter(_is_working, work.tasks)))
    has_plan = any(stage.program is not None for stage in work.stages)
    given = stack.enter_context(how.observer.started(_described(names), has_plan=has_plan))
    found = {node.origin._identity: given[name] for node, name in names.items() if name in given}
    how.memo.known |= {key: holding(value) for key, value in found.items()}
    return bool(found)


def _run(
    roots_in: Callable[[Discovery], list[Node]],
    keeps_results: bool,
    how: Scheduling,
    submitted: Submitted | None = None,
) -> list[Any]:
    choices = Choices()
    with _in_session(how), contextlib.ExitStack() as stack:
        while True:
            queue = queue_of(how)
            work = staged(roots_in, how._replace(through=None), choices, queue, keeps_results)
            if work is None:
                _take_step(how)
                choices = Choices()
            elif isinstance(work, Ahead):
                _run_ahead(work, queue, how)
                choices = Choices()
            elif not work.roots:
                return []
            elif how.observer is not None and _take_given_results(work, stack):
                choices = Choices()
            # Nobody would see the failure of a task that is not waited for.
            elif not (
                keeps_results
                and any(node.is_remote for node in work.roots)
                and choices.avoid_unseen_misfits(work.graph)
            ):
                found = run_through(how, partial(_values, work, queue, keeps_results, submitted))
                return list(found[: len(found) - len(work.graph.checks)])


def evaluate(
    values: Any,
    to_persist: Sequence[Any],
    how: Scheduling,
    *,
    keeps_results: bool = False,
    submitted: Submitted | None = None,
) -> tuple[Any, list[Any]]:
    """Return `values` with arrays and delayed calls computed, and `to_persist` as persisted arrays.

    With `keeps_results`, a result that is on the workers stays there, and its future is returned.
    If `submitted` is given too, it gets the values with these futures, and the compute then waits
    for them, so that an interrupt cancels their calls.
    """
    wanted = None

    def roots_in(graph: Discovery) -> list[Node]:
        nonlocal wanted
        wanted, nodes = graph.with_references(values)
        return [*nodes, *map(graph.persist, to_persist)]

    tell = submitted and (lambda found: submitted(filled(wanted, (), found)))
    run = partial(_run, roots_in, keeps_results, submitted=tell)
    found = attempted(run, [values, to_persist], how)
    return filled(wanted, (), found), found[len(found) - len(to_persist) :]


def _computed(arrays: Sequence[Any], how: Scheduling) -> list[Any]:
    real = real_arrays(arrays, how)
    if not all(is_expression(x) and not tasks_of(x) for x in real):
        return list(evaluate(arrays, (), how)[0])
    bound, stamps = how.memo.bound(real, how), how.memo.stamps
    with stamps.reading(sources_of(bound, how) if stamps else set(), bound, how):
        return plan.elements(bound, how)


def computed(arrays: Sequence[Any], how: Scheduling) -> list[Any]:
    """Compute expressions that have origins or unknown sizes."""
    return attempted(partial(_computed, arrays), arrays, how)


def evaluate_routine(arrays: Sequence[Any], routine: Callable[[], Any], how: Scheduling) -> Any:
    """Call a routine that computes arrays by itself, after the tasks that they read."""

    def roots_in(graph: Discovery) -> list[Node]:
        request = graph.add(Request(Kind.ROUTINE, arrays))
        request.function = routine
        return [request]

    return attempted(partial(_run, roots_in, False), arrays, how)[0]


def kept(session: _core.Session, x: Any) -> int:
    """Persist an array in place for the task queue, and return its token."""
    how = Scheduling(session)
    if any(handle.source for handle in handles_of([x], how)) or not are_certain([x]):
        _core.replace(x, evaluate((), [x], how)[1][0])
    return _core.keep(session, x)
