# SPDX-License-Identifier: Apache-2.0
"""How the results of Python tasks reach the program that reads them as chunks.

If the chunks are large, each task of the engine runs the Python tasks behind its chunk, so that the
chunks stream. Otherwise, and where that is not possible, the tasks run before the program, and
their results are collected in boxes of neighbouring chunks.
"""

import itertools
import math
from collections import Counter
from collections.abc import Callable, Hashable, Iterator, Sequence
from functools import partial
from typing import Any

import numpy as np

from tessera._graph import plan
from tessera._graph.delayed import Delayed
from tessera._graph.executors.threads import ThreadExecutor
from tessera._graph.expressions import Cover, Layout, Source, lent
from tessera._graph.nodes import Node, Request, _run_fused, fused, postorder, private_inputs
from tessera._graph.placement import may_run_in_engine
from tessera._graph.reuse.result_log import SMALL_BYTES as SMALL_BYTES
from tessera._graph.scheduling import Scheduling
from tessera._graph.tasks import task
from tessera._runtime import progress, sessions
from tessera._serialize.identity import unique_key

BOX_BYTES, BOX_CHUNKS, BOXES_MAX = 2**22, 1024, 4096
EARLIER_MAX = 8  # results of unknown size that are kept while a program streams


def bytes_of(request: Request) -> int:
    """Return the size of what a request fetches, or 0 if that is not known."""
    if request.part is None:
        return sum(x.nbytes for x in request.arrays if x._is_counted)
    count = math.prod(part.stop - part.start for part in request.part)
    return int(count * request.args[0].wholes[0].itemsize)


def _spillable(source: Source, parts: list[Any], how: Scheduling) -> list[Any]:
    """Move NumPy arrays into the memory of the engine, which spills it at its limit."""
    with progress.redirected(lambda *_: None):
        made = plan.persisted(source.handed_over(parts), Scheduling(how.session))
    parts.clear()
    return made


def _as_chunk(x: Any) -> Any:
    """Return a NumPy array as an array of one chunk, and an array of the engine as it is."""
    return lent(x, x.dtype.name, tuple(zip(x.shape))) if isinstance(x, np.ndarray) else x


class Misfit:
    """Takes the place of a box on a worker, if one of its chunks is not what was declared."""

    def __init__(self, error: Exception, values: Sequence[Any]) -> None:
        self.error, self.values = error, values


def parts_of_box(box: Any) -> Any:
    if type(box) is Misfit:
        raise box.error
    return box


class Collected:
    """A feed whose tasks all run before the program."""

    streamed: Sequence[Node] = ()

    def __init__(self, source: Any, tasks: dict[int, Node], how: Scheduling) -> None:
        self._form, self._tasks, layout = source.form.in_compute(how.memo), tasks, source.layout
        self._source: Source = source
        self.is_small = len(tasks) * source.chunk_bytes <= SMALL_BYTES
        count = min(BOX_CHUNKS, BOX_BYTES // max(1, source.chunk_bytes))
        self._cover = Cover(layout, tasks, max(1, count, len(tasks) // BOXES_MAX))
        spills = not self.is_small and sessions.is_local(how.session)
        self.inputs: list[Node] = []
        for box in self._cover.boxes:
            own = [tasks[layout.number(index)] for index in itertools.product(*box)]
            is_remote = all(one.is_remote for one in own)
            collect = self._form._collect_on_worker if is_remote else self._form._collect
            node = Node(None, collect, [layout.chunks_of_box(box), *own])
            node.is_remote = is_remote
            self.inputs.append(Node(None, _spillable, [source, node, how]) if spills else node)

    def arrays(self, executor: ThreadExecutor, remote: Any) -> list[Any]:
        """Return an array for each result of the source."""
        boxes = []
        for node, box in zip(self.inputs, self._cover.boxes, strict=True):
            if node.is_remote and (pickled := remote.stored(node.value)) is not None:
                shape = tuple(map(sum, self._cover.layout.chunks_of_box(box)))
                boxes.append(self._source.unpickled(pickled, shape))
            else:
                parts = parts_of_box(remote.value(node.value)) if node.is_remote else node.value
                boxes.append(list(map(_as_chunk, parts)))
        return [
            self._cover.joined([parts[number] for parts in boxes], dtype, inner)
            for number, (dtype, inner) in enumerate(self._form.results)
        ]

    def results_in(self, number: int, collected: Delayed) -> Iterator[tuple[Hashable, Delayed]]:
        """Yield the keys of the tasks of a box, each with a task that takes its result from there."""
        box, layout = self._cover.boxes[number], self._cover.layout
        own = Layout(layout.chunks_of_box(box))
        for i, index in enumerate(itertools.product(*box)):
            details = i, own.region(own.index(i)), collected
            taken = task(unique_key(), self._form._chunk_of_box, *details)
            yield self._tasks[layout.number(index)].origin._identity, taken

    def close(self) -> None:
        pass


def _taken(running: list[Any], task_of: Callable[[int], Any], number: int) -> Any:
    if not running:  # a persisted array is computed again
        return task_of(number).compute()
    executor, tasks = running
    return executor.take(tasks[number])


def _computed(constants: Sequence[Any], calls: dict[int, Any], number: int) -> Any:
    return _run_fused(calls[number], None, *(constant() for constant in constants))


class Streamed:
    """A feed whose tasks run inside those of the engine, except for `inputs`."""

    def __init__(
        self, source: Any, tasks: dict[int, Node], inside: list[Node], inputs: list[Node], memo: Any
    ) -> None:
        self.inside, self._memo = inside, memo
        self._source, self._tasks, self.inputs = source, tasks, inputs
        self.streamed: Sequence[Node] = list(tasks.values())
        self._running: list[Any] = []

    def _calls(self, last: Node) -> Any:
        earlier = set(self.inputs)
        order = postorder([last], lambda node: [x for x in node.inputs if x not in earlier])
        return fused(order, self.inputs)

    def arrays(self, executor: ThreadExecutor, remote: Any) -> list[Any]:
        """Return an array for each result of the source."""
        if remote is None:
            self._running += executor, self._tasks
            chunk = partial(_taken, self._running, self._source.task)
        else:
            constants = remote.constants([node.value for node in self.inputs])
            calls = {number: self._calls(node) for number, node in self._tasks.items()}
            chunk = partial(_computed, constants, calls)
        return list(self._source.as_function(chunk, self._memo, self._tasks, ()))

    def close(self) -> None:
        self._running.clear()


def needed_tasks(requests: Sequence[Request], readers: Counter[Node]) -> dict[int, dict[int, Node]]:
    """Return the tasks that requests read, by source and chunk. Each then counts as read once."""
    needed: dict[int, dict[int, Node]] = {}
    for request in requests:
        for token, tasks in request.chunks.items():
            known = needed.setdefault(token, {})
            readers.subtract(node for number, node in tasks.items() if number in known)
            known.update(tasks)
    return needed


def _may_be_sent(node: Node) -> bool:
    return node.is_remote and may_run_in_engine(node)


def constant_bytes(nodes: Sequence[Node]) -> int:
    """Return the size of the arrays among the constant arguments of tasks."""
    sizes = {id(x): getattr(x, "nbytes", 0) for node in nodes for x in node.args}
    return sum(size for size in sizes.values() if type(size) is int)


def feed_for(
    source: Any, tasks: dict[int, Node], readers: Counter[Node], how: Scheduling
) -> Collected | Streamed:
    """Return the feed for the needed chunks of a source that a program reads once."""
    if len(tasks) < 2 or len(tasks) * source.chunk_bytes <= SMALL_BYTES:
        return Collected(source, tasks, how)
    if sessions.is_local(how.session):
        order = postorder(tasks.values(), lambda x: x.inputs if may_run_in_engine(x) else ())
        inside, size = list(filter(may_run_in_engine, order)), 0
    else:
        inside = [
            node for last in tasks.values() for node in private_inputs(last, readers, _may_be_sent)
        ]
        size = constant_bytes(inside)  # which every worker would get
    known = set(inside)
    earlier = list(dict.fromkeys(x for node in inside for x in node.inputs if x not in known))
    sizes = [bytes_of(node) for node in earlier if isinstance(node, Request)]
    is_little = size + sum(sizes) <= SMALL_BYTES and len(earlier) - len(sizes) <= EARLIER_MAX
    if is_little and known.issuperset(tasks.values()):
        return Streamed(source, tasks, inside, earlier, how.memo)
    return Collected(source, tasks, how)


def leave_results(feeds: Sequence[Streamed], readers: Counter[Node]) -> bool:
    """Whether many results of streamed tasks would stay in memory for readers outside the feeds."""
    inside = {node for feed in feeds for node in feed.inside}
    own = Counter(one for node in inside for one in node.inputs)
    own.update(node for feed in feeds for node in feed.streamed)
    return sum(own[node] < readers[node] for node in inside) > EARLIER_MAX
