# SPDX-License-Identifier: Apache-2.0
"""Runs the Python tasks that read chunks of an expression inside the program that makes the chunks.

A *tap* is a function on chunks that gives its inputs to the executor, and then runs the tasks that
have become ready. The tasks therefore advance with the reductions and writes of the same chunks,
which need not be held for them. The results stay in the executor, so this works only in an embedded
session. parcels.py is the counterpart for a cluster.
"""

import math
import threading
from collections import defaultdict
from collections.abc import Container, Hashable, Iterable, Mapping, Sequence
from typing import Any

from tessera._graph.executors.threads import ThreadExecutor
from tessera._graph.expressions import Cover, Layout
from tessera._graph.nodes import Kind, Node, Request
from tessera._graph.placement import may_run_in_engine, only_assembles
from tessera._graph.reuse.result_log import SMALL_BYTES

INPUTS_MAX = 16  # arrays of one tap
WAITING_MAX = (
    8  # chunks, or tasks with their inputs, that wait in Python's memory, which cannot spill
)


def _following(order: Sequence[Node], chunks: Container[Node]) -> dict[Node, list[Node]]:
    """Return the tasks that can run once chunks have arrived, each with the inputs it waits for."""
    following: dict[Node, list[Node]] = {}
    free: set[Node] = set()  # tasks that can run at any time
    for node in order:
        if node not in chunks and may_run_in_engine(node):
            awaited = [one for one in node.inputs if one not in free]
            if not awaited:
                free.add(node)
            elif all(one in chunks or one in following for one in awaited):
                following[node] = awaited
    return following


def _most_waiting(spans: Iterable[tuple[int, float]]) -> int:
    changes = sorted(x for start, end in spans if end > start for x in ((start, 1), (end, -1)))
    most = count = 0
    for _, change in changes:
        most = max(most, count := count + change)
    return most


def _fed_bytes(request: Request, following: Container[Node]) -> int:
    sizes = {one.token: one.source.chunk_bytes for one in request.handles if one.source}
    fed = (token for token, some in request.chunks.items() for x in some.values() if x in following)
    return sum(sizes[token] for token in fed)


def _would_stream(
    order: Sequence[Node],
    roots: Sequence[Node],
    chunks: Mapping[Node, int],
    following: Mapping[Node, list[Node]],
) -> bool:
    """Whether few chunks would wait for their readers, if they arrive in the order of their numbers.

    Nor may many results wait for tasks that run after the program.
    """
    ready: dict[Node, float] = dict(chunks)
    for node, awaited in following.items():
        ready[node] = max(ready[one] for one in awaited)
    ends: dict[Node, float] = dict.fromkeys(roots, math.inf)
    late_readers = fed_bytes = 0
    for node in reversed(order):
        is_following = node in following
        end = ready[node] if is_following else math.inf
        if is_following and only_assembles(node):  # its value contains its inputs
            end = ends.get(node, end)
        for one in node.inputs:
            ends[one] = max(ends.get(one, 0), end)
        if isinstance(node, Request):
            fed_bytes += _fed_bytes(node, following)
        elif not is_following and not only_assembles(node):
            late_readers += any(one in following for one in node.inputs)
    spans = {(number, ends.get(node, number)) for node, number in chunks.items()}
    return max(_most_waiting(spans), late_readers) <= WAITING_MAX and fed_bytes <= SMALL_BYTES


class _Receiver:
    """The function of a tap. It refers to the compute only while the program runs."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._running: Any = None

    def open(
        self,
        executor: ThreadExecutor,
        chunks: Mapping[int, list[tuple[int, Node]]],
        following: Mapping[Node, list[Node]],
    ) -> None:
        readers = defaultdict(list)
        for node, awaited in following.items():
            for one in awaited:
                readers[one].append(node)
        missing = {node: len(awaited) for node, awaited in following.items()}
        self._running = executor, dict(chunks), readers, missing

    def close(self) -> None:
        self._running = None

    def __call__(self, number: int, blocks: list[Any]) -> None:
        if (running := self._running) is None:
            return
        executor, chunks, readers, missing = running
        done = []
        for position, node in chunks.pop(number, ()):  # a task that runs again finds none
            executor.give(node, blocks[position])
            done.append(node)
        blocks.clear()
        while done:
            with self._lock:
                ready = []
                for node in readers.get(done.pop(), ()):
                    missing[node] -= 1
                    ready += [] if missing[node] else [node]
            for node in ready:
                executor.run(node)
            done += ready


class Tap(Request):
    """Makes the chunks of arrays with the same numbers of chunks, and fetches a byte for each."""

    __slots__ = ("_chunks", "_following", "_inputs", "_receiver")

    def __init__(self) -> None:
        super().__init__(Kind.FETCH)
        self._inputs: dict[Hashable, Any] = {}
        self._chunks: dict[int, list[tuple[int, Node]]] = defaultdict(list)
        self._following: dict[Node, list[Node]] = {}
        self._receiver = _Receiver()

    def add(self, x: Any, number: int, node: Node) -> None:
        """Make a chunk of `x` the value of `node`."""
        self._inputs.setdefault(x._node, x)
        self._chunks[number].append((list(self._inputs).index(x._node), node))
        self.arrays = []

    def refresh(self, handle: Any) -> None:
        """Build the array, with the help of any function's handle."""
        flags = handle.tap(self._receiver, list(self._inputs.values()), 1)
        cover = Cover(layout := Layout(flags.chunks), self._chunks, flags.npartitions)
        pieces = [flags[layout.region_of_box(box)] for box in cover.boxes]
        self.arrays = [cover.joined(pieces, flags.dtype)]

    def connect(self, order: Sequence[Node], roots: Sequence[Node]) -> bool:
        """Find the tasks that it runs. Returns False if their inputs would pile up in memory."""
        own = {node: number for number, some in self._chunks.items() for _, node in some}
        self._following = _following(order, own)
        return _would_stream(order, roots, own, self._following)

    def open(self, executor: ThreadExecutor) -> None:
        self._receiver.open(executor, self._chunks, self._following)

    def close(self) -> None:
        self._receiver.close()
