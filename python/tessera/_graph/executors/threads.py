# SPDX-License-Identifier: Apache-2.0
"""Runs Python tasks on the threads of this process.

There is no scheduling thread: a thread that has finished a task takes the next one itself. Tasks
start depth first, and those that let a result be dropped go before all others.
"""

import contextvars
import functools
import threading
from collections.abc import Callable, Sequence
from heapq import heappop, heappush
from typing import Any

import numpy as np

from tessera._graph.executors.interface import Executor
from tessera._graph.nodes import ACTIVE, DONE, DROPPED, NEW, Node, postorder
from tessera._graph.placement import only_assembles
from tessera._runtime import progress

TURN_SECONDS = 0.1  # between two looks at the progress
READERS_MAX = 8  # of a result that is worth dropping early
URGENT = 2**40
REUSED_BYTES = 31 * 2**20  # just below the largest block that glibc adapts to

RunTask = Callable[[Node], Any]


@functools.cache
def _let_heaps_keep_chunks() -> None:
    """Allocate and free one large block, without touching it.

    A thread that works depth first frees all its chunks at once. glibc would return their pages to
    the system each time, unless they are less than twice the largest block that it has freed.
    """
    np.empty(REUSED_BYTES, np.uint8)


def _unstarted_inputs(node: Node) -> list[Node]:
    return [one for one in node.inputs if one.state in (NEW, DROPPED)]


class ThreadExecutor(Executor):
    """`call` runs a task, and `tick` reports the progress."""

    def __init__(self, threads: int, call: RunTask, tick: Callable[[], None]) -> None:
        self._threads, self._call, self._tick = threads, call, tick
        self._context = contextvars.copy_context()
        self._check = progress.checker()
        self._lock = threading.Lock()
        self._changed = threading.Condition(self._lock)
        self._ready: list[tuple[int, Node]] = []
        self._active = self._idle = self._finished = 0
        self._failure: BaseException | None = None

    def is_fused(self, node: Node) -> bool:
        """Whether a task runs as a part of its reader, so that it has no result of its own."""
        return False

    def _activate(self, nodes: Sequence[Node]) -> None:
        for node in nodes:
            is_repeated, node.state = node.state == DROPPED, ACTIVE
            for one in node.inputs:
                one.readers += is_repeated
                if one.state != DONE:
                    node.missing += 1
                    one.dependents = one.dependents or []
                    one.dependents.append(node)
            if node.missing == 0:
                heappush(self._ready, (node.position, node))
        self._active += len(nodes)

    def _finish(self, node: Node, value: Any) -> None:
        node.finish(value)
        urgency = URGENT if node.readers <= READERS_MAX else 0
        for one in node.dependents or ():
            one.missing -= 1
            if one.missing == 0:
                heappush(self._ready, (one.position - urgency, one))
        node.dependents = None
        self._active -= 1
        self._finished += 1

    def _next(self, target: Node | None) -> Node | None:
        """Wait for a task. Returns None when `target`, or without one every task, has ended."""
        while self._failure is None and self._active and (not target or target.state < DONE):
            if self._ready:
                if self._idle and len(self._ready) > 1:
                    self._changed.notify_all()
                return heappop(self._ready)[1]
            self._idle += 1
            self._changed.wait()
            self._idle -= 1
        self._changed.notify_all()
        return None

    def _work(self, target: Node | None = None, tick: Callable[[], None] | None = None) -> None:
        try:
            with self._lock:
                node = self._next(target)
            while node is not None:
                if (before := tick or self._check) is not None:
                    before()
                value = self._context.copy().run(self._call, node)
                with self._lock:
                    self._finish(node, value)
                    del value
                    if target and self._idle:  # another thread may wait for just this task
                        self._changed.notify_all()
                    node = self._next(target)
        except BaseException as error:
            self._stop(error)

    def _stop(self, error: BaseException) -> None:
        with self._lock:
            self._failure = error if self._failure is None else self._failure
            self._changed.notify_all()

    def _work_on_threads(self, count: int) -> None:
        _let_heaps_keep_chunks()
        threads = [threading.Thread(target=self._work, name=f"tessera_{i}") for i in range(count)]
        try:
            for thread in threads:
                thread.start()
            for thread in threads:
                while thread.is_alive():
                    thread.join(TURN_SECONDS)
                    self._tick()
        except BaseException as error:
            self.cancel(error)
            for thread in filter(threading.Thread.is_alive, threads):
                thread.join()
            raise

    def cancel(self, error: BaseException) -> None:
        self._stop(error)

    def finished(self) -> int:
        return self._finished

    def submit(self, tasks: Sequence[Node]) -> None:
        self._activate(tasks)
        if self._threads == 1 or all(map(only_assembles, tasks)):
            self._work(tick=self._tick)
        else:
            self._work_on_threads(min(self._threads, len(tasks)))
        if self._failure is not None:
            raise self._failure

    def give(self, node: Node, value: Any) -> None:
        """Finish a task that has not started with a value that the engine has made."""
        with self._lock:
            node.finish(value)
            self._finished += 1

    def run(self, node: Node) -> None:
        """Finish a task on a thread of the engine.

        The thread runs what is missing. Rather than wait, it runs tasks that other threads need.
        """
        with self._lock:
            if node.state in (NEW, DROPPED):
                self._activate(postorder([node], _unstarted_inputs))
        self._work(node)
        if self._failure is not None:
            raise self._failure

    def take(self, node: Node) -> Any:
        """Run a task like `run`, and return its value to one of its readers."""
        self.run(node)
        with self._lock:
            value = node.value
            node.release()
            return value
