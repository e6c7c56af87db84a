# SPDX-License-Identifier: Apache-2.0
"""Runs the Python tasks of a staged compute as pickled tasks of the queue.

Tasks are submitted depth first, and the queue starts those that are ready in that order. The value
of a submitted node is its run. That is held only by the runs that read it, so its result goes when
the last of them succeeds.
"""

import contextlib
import functools
import operator
import time
import weakref
from collections import Counter
from collections.abc import Callable, Hashable, Iterable, Iterator, Sequence
from concurrent.futures import CancelledError
from typing import Any

from tessera import _core
from tessera._distributed.calls import dispatch, pickled, task_state
from tessera._distributed.calls.fused import _run_group
from tessera._distributed.calls.task_state import LOSSES_MAX, Item, TaskState
from tessera._distributed.client import forgetting, shared_paths
from tessera._distributed.client.futures import Future
from tessera._distributed.client.places import names_of
from tessera._distributed.client.remote_values import RemoteValues
from tessera._distributed.client.submit import queue_options
from tessera._distributed.client.waiting import as_completed
from tessera._graph.annotations import PLACEMENT, annotated
from tessera._graph.cluster import Queue, Tick
from tessera._graph.delayed import Delayed, _itself
from tessera._graph.discovery import Choices, Discovery
from tessera._graph.executors.fusion import Group, groups_of
from tessera._graph.nodes import Node, Template, fused, postorder
from tessera._graph.placement import needs_this_process, only_assembles, retries_of_task
from tessera._graph.program import Program
from tessera._graph.reuse import worker_logs
from tessera._graph.reuse.memo import holding
from tessera._graph.reuse.result_log import Groups
from tessera._graph.scheduling import Scheduling, retries_of
from tessera._graph.snapshots import Captured
from tessera._graph.staging import Staged, connected
from tessera._graph.task_graph import Awaited, ResultReference
from tessera._graph.tasks import _as_array, task
from tessera._runtime import accesses, tickets
from tessera._serialize import pickling
from tessera._serialize.identity import unique_key
from tessera._util.nested import mapped

GROUPS_PER_THREAD = 8  # that fusion leaves at least, so that the workers end at about the same time
FETCHED_BYTES_MAX = 2**28  # of the result logs of all workers


def _options(queued: dict[str, Any]) -> tickets.Options:
    return tickets.options_of(**queue_options(dict(queued)))


def _stop(run: TaskState, reason: BaseException) -> None:
    if isinstance(reason, Exception) and not isinstance(reason, CancelledError):
        _core.ticket_cancel(run.handle)
    else:
        _core.ticket_terminate(run.handle, tickets.CANCEL_GRACE_MS)


def _call_of(node: Node) -> Any:
    """Return the function, arguments and keywords of a task, with the runs of its inputs."""
    values = [x.value if isinstance(x, Node) else x for x in node.args]
    if type(node.function) is not Template:
        return node.function, values, {}

    def fill(leaf: Any) -> Any:
        if type(leaf) is ResultReference:
            return values[leaf.number]
        return leaf.for_workers() if type(leaf) is Captured else leaf

    return mapped(fill, node.function.call)


def _constants(group: Group) -> dict[int, Any]:
    """Return the functions and constant arguments that may be large, by their ids."""
    parts = (x for node in group.tasks for x in (node.function, *node.args))
    return {id(x): x for x in parts if not isinstance(x, (Node, int, float, slice))}


def _cut(group: Group, inputs_max: int) -> Iterator[Group]:
    """Divide a group so that each part reads the results of few other calls.

    Each part must be submitted before the next one is asked for.
    """
    tasks, start, runs = group.tasks, 0, set[TaskState]()
    for end, node in enumerate([*tasks, Node()]):
        own = {
            x.value.task if type(x.value) is Item else x.value
            for x in node.inputs
            if type(x.value) in (Item, TaskState)
        }
        if start == 0 and end == len(tasks):
            yield group
        elif end == len(tasks) or (end > start and own and len(runs | own) > inputs_max):
            read = {*group.outputs, *(x for later in tasks[end:] for x in later.inputs)}
            yield Group(tasks[start:end], [x for x in tasks[start:end] if x in read])
            start, runs = end, set()
        runs |= own


class ClientQueue(Queue):
    """The tasks of one compute on the cluster of a Client."""

    def __init__(self, dispatcher: Any, how: Scheduling) -> None:
        super().__init__(how)
        self._dispatcher = dispatcher
        self._queued: dict[str, Any] = {}
        self._names: dict[str, Iterator[str]] = {}  # by the options that place a call
        self._is_shared = False  # with later computes
        self._gathered: set[Node] = set()
        self._blocks = weakref.WeakKeyDictionary[TaskState, Any]()
        self._memo: dict[int, Any] = {}
        self._submitted: list[tuple[Any, int]] = []  # weak references to runs, and their sizes
        self._batch_ends = [0, 0]  # of the last two batches, among those
        self._groups: list[tuple[Any, Sequence[Node], dict[Node, int | None]]] = []

    def takes_calls(self) -> bool:
        return bool(self._dispatcher.pickles_calls())

    def obstacle_to_writing(self, directory: str) -> str | None:
        return shared_paths.obstacle_to_writing(self._dispatcher, directory)

    def obstacle_to_uploading(
        self, marker: str, server: tuple[Any, ...], passed: set[int]
    ) -> str | None:
        return shared_paths.obstacle_to_uploading(self._dispatcher, marker, server, passed)

    def obstacle_found_by(self, test: Callable[..., str | None], *args: Any) -> str | None:
        return shared_paths.obstacle_found_by(self._dispatcher, test, args)

    def takes_code(self) -> bool:
        return pickling.is_open(self._how.session)

    def tell_of_local_calls(self) -> None:
        self._dispatcher.here.tell()

    def started_calls(self) -> Callable[[Hashable], Future | None] | None:
        if not (dispatcher := self._dispatcher).started:
            return None

        def started(key: Hashable) -> Future | None:
            found = dispatcher.started.get(key)
            is_usable = found is not None and found.status() in ("pending", "finished")
            return Future(dispatcher.home, found) if is_usable else None

        return started

    @contextlib.contextmanager
    def running(self, work: Staged, keeps_results: bool) -> Iterator[None]:
        if any(node.is_remote for node in work.tasks):
            self._queued = annotated() | (self._how.queued or {})
            self._queued.pop("retries", None)  # each call gets its own number
            has_arrays = work.graph.requests or work.graph.expressions
            is_in_step = self._how.memo is not None and self._how.memo.is_in_step
            self._is_shared = keeps_results and not has_arrays and not is_in_step
            read = [one for node in work.tasks if not node.is_remote for one in node.inputs]
            read += [] if keeps_results else work.roots
            self._gathered = {node for node in read if node.readers == 1}
        try:
            yield
        except BaseException as error:
            self.cancel(error)
            raise
        finally:
            self._memo.clear()

    def cancel(self, error: BaseException) -> None:
        """Only an interruption also stops the calls that have started."""
        for reference, _ in reversed(self._submitted):
            one = reference()
            if one is not None and one.handle is not None and one.status() == "pending":
                _stop(one, error)

    def _equivalent(self, x: Any) -> Any:
        """An object of xarray needs no copy of the expressions whose blocks its call takes."""
        return dict(self._blocks.values()).get(x._node, x)

    def _send(self, call: Any, size: int, own: dict[str, Any] | None = None) -> TaskState:
        queued = self._queued | (own or {})
        options = _options(queued) if queued else task_state.USUAL
        if (key := repr([queued.get(x) for x in PLACEMENT]) if queued else "") not in self._names:
            self._names[key] = names_of(self._dispatcher.client(), "compute", queued)
        made: TaskState = self._dispatcher.pickled(
            accesses.observed(call[0]),
            *call[1:],
            options,
            self._memo,
            name=next(self._names[key]),
            arrays=self._equivalent,
            is_lazy=call[0] is _run_group,
        )
        self._submitted.append((weakref.ref(made), size))
        if (submitted := forgetting.current.get()) is not None:
            submitted.add(made)
        return made

    def _options_of(self, tasks: Sequence[Node]) -> dict[str, Any]:
        """Return the options of a call. As in Dask, fused tasks get the most retries among them."""
        own = getattr(tasks[0].origin, "_queued", None) or {}
        if not own and not self._how.retries:
            return own
        return own | {"retries": max(retries_of_task(node, self._how.retries) for node in tasks)}

    def _start_task(self, node: Node) -> Any:
        function, args, _ = call = _call_of(node)
        if type(function) is Awaited:
            return self._dispatcher.task_of(function.future)
        if function is _itself or (function is _as_array and node.origin._index):
            return args[0]
        return self._send(call, 1, self._options_of([node]))

    def _start(self, group: Group, users: Counter[int]) -> list[Any]:
        tasks, outputs = group
        if len(tasks) == 1:
            return [self._start_task(tasks[0])]
        numbers = {node: number for number, node in enumerate(tasks)}
        # A constant that several groups read is an argument of its own, which is pickled once.
        read = list(dict.fromkeys(x for node in tasks for x in node.inputs if x not in numbers))
        shared = [x for key, x in _constants(group).items() if users[key] > 1]
        given = [*shared, *read]
        wanted = [len(given) + numbers[node] for node in outputs] if outputs != tasks[-1:] else None
        args = [fused(tasks, given), wanted, *shared, *(node.value for node in read)]
        made = self._send((_run_group, args, {}), len(tasks), self._options_of(tasks))
        self._memo.pop(id(args[0]), None)
        return [made] if wanted is None else [Item(made, index) for index in range(len(wanted))]

    def _group_count(self, task_count: int) -> int:
        if task_count < 2 * GROUPS_PER_THREAD:
            return max(1, task_count)
        workers = self._dispatcher.status(dispatch.STATUS_SECONDS)["workers"]
        threads: int = max(2, sum(one["threads"] for one in workers))
        return threads * GROUPS_PER_THREAD

    def submit(self, tasks: Sequence[Node]) -> None:
        groups = groups_of(tasks, self._gathered, self._group_count(len(tasks)))
        users = Counter(key for group in groups for key in _constants(group))
        for group in (part for whole in groups for part in _cut(whole, dispatch.INPUTS_MAX // 2)):
            values = dict(zip(group.outputs, self._start(group, users), strict=True))
            for node in group.tasks:
                node.finish(values.get(node))
                if self._is_shared and type(node.value) is TaskState:
                    self._dispatcher.started[node.origin._identity] = node.value
            if self._how.memo is not None and self._how.memo.log is not None:
                self._note(group, values)

    def _note(self, group: Group, values: dict[Node, Any]) -> None:
        """Remember where the results of a group are, without keeping them."""
        runs = [x.task if type(x) is Item else x for x in values.values()]
        if type(runs[0]) is TaskState:
            places = {node: x.index if type(x) is Item else None for node, x in values.items()}
            self._groups.append((weakref.ref(runs[0]), group.tasks, places))

    def is_run(self, value: Any) -> bool:
        return type(value) in (Item, TaskState)

    def _held(self, value: Any) -> Delayed:
        """Return a delayed value for the result of a task that has ended."""
        if type(value) is Item:
            return task(unique_key(), operator.getitem, self._held(value.task), value.index)
        return holding(Future(self._how.session, value) if type(value) is TaskState else value)

    def keep_results(self, nodes: Sequence[Node], boxes: Sequence[Any], tick: Tick) -> None:
        """The results that still exist are those that no task has read, or only failed ones."""
        memo = self._how.memo
        self.wait((node.value for node in nodes), tick, raises=False)
        for reference, tasks, places in self._groups:
            if (run := reference()) is not None and run.status() != "finished":
                continue
            own = [x for x in tasks if x.origin is not None and not only_assembles(x)]
            memo.finished.update(node.origin._identity for node in own)
            for node in (x for x in own if run is not None and x in places):
                index = places[node]
                memo.known[node.origin._identity] = self._held(
                    run if index is None else Item(run, index)
                )
        for feed, number, value in boxes:
            run = value.task if type(value) is Item else value
            if type(run) is not TaskState or run.status() == "finished":
                memo.known |= dict(feed.results_in(number, self._held(value)))

    def _open_workers(self) -> list[str]:
        return [row["name"] for row in self._dispatcher.status()["workers"] if row["allows_pickle"]]

    def on_each_worker(self, seconds: float, function: Callable[..., Any], *args: Any) -> list[Any]:
        send = functools.partial(self._dispatcher.pickled, function, args, {})
        runs = {name: send(name=pickled.name_at(name, 0)) for name in self._open_workers()}
        end = time.monotonic() + seconds
        for name, run in runs.items():
            while run.status() == "pending" and (left := end - time.monotonic()) > 0:
                try:
                    run.wait(min(left, 1.0))
                except TimeoutError:
                    if name not in self._open_workers():
                        break
        return [run.value() if run.status() == "finished" else None for run in runs.values()]

    def result_logs(self, name: str) -> list[tuple[Groups, bool]]:
        if not self.takes_code():
            return [({}, False)]
        capacity = FETCHED_BYTES_MAX // max(1, len(self._open_workers()))
        seconds = 2 * worker_logs.ANSWER_SECONDS
        found = self.on_each_worker(seconds, worker_logs.fetch, name, capacity)
        return [one or ({}, False) for one in found]

    def finished(self) -> int:
        runs = ((reference(), size) for reference, size in self._submitted)
        return sum(size for one, size in runs if one is None or one.status() != "pending")

    def wait(self, values: Iterable[Any], tick: Tick, *, raises: bool = True) -> None:
        """Wait for the runs among some values. If it `raises`, the first failure ends the wait."""
        runs = {x.task if type(x) is Item else x for x in values if self.is_run(x)}
        if not runs:
            return
        stream = as_completed([Future(self._how.session, one) for one in runs])
        while not stream.is_empty():
            stream._wait(is_brief=True)
            for future in stream.next_batch(block=False):
                if raises and (error := future._task.error()) is not None:
                    raise error
            tick()

    def fetch(self, nodes: Sequence[Node], tick: Tick) -> None:
        self.wait((node.value for node in nodes), tick)
        remote = RemoteValues(self._how, self._blocks)
        for node in task_state.reading_ahead(nodes, remote.unread):
            node.value = remote.value(node.value)

    def future(self, node: Node) -> Future:
        if type(node.value) is not TaskState:
            node.value = self._send((_itself, [node.value], {}), 1)
        self._dispatcher.futures.add(made := Future(self._how.session, node.value))
        return made

    def run_program(self, program: Program, run: Callable[[RemoteValues], Any], tick: Tick) -> Any:
        """Run a program after its inputs, and again if one of them was lost with a worker."""
        if program.is_batch:  # only two batches are on the workers at a time
            earlier = self._submitted[slice(*self._batch_ends)]
            self._batch_ends = [self._batch_ends[1], len(self._submitted)]
            self.wait((reference() for reference, _ in earlier), tick)
        self.wait((node.value for node in program.inputs), tick)
        self.fetch([target for write in program.writes for target in write.args], tick)
        for _ in range(LOSSES_MAX):
            remote = RemoteValues(self._how, self._blocks)
            try:
                return run(remote)
            except OSError, RuntimeError:
                if not remote.replace_lost():
                    raise
        return run(RemoteValues(self._how, self._blocks))


def submitted(
    dispatcher: dispatch.Dispatcher, values: Sequence[Any], queued: dict[str, Any]
) -> list[Future] | None:
    """Submit delayed values that take no arrays, and return their futures; else None."""
    how = Scheduling(dispatcher.home, queued=queued, retries=retries_of(queued))
    queue = ClientQueue(dispatcher, how)
    graph = Discovery(how, Choices(), queue.started_calls())
    roots = list(map(graph.node_of, values))
    if not queue.takes_calls() or not graph.complete_without_arrays():
        return None
    if any(map(needs_this_process, order := postorder(roots))):
        return None
    for node in order:
        node.is_remote = True
    with queue.running(connected(graph, roots, order, []), keeps_results=True):
        queue.submit(order)
        return list(map(queue.future, roots))
