# SPDX-License-Identifier: Apache-2.0
"""The results of the delayed calls of one compute.

A call runs once, whether its result goes to another call, to the caller or to the tasks of an
array. A result is dropped when its last reader has it.
"""

from __future__ import annotations

import contextvars
import math
import threading
from collections import defaultdict
from collections.abc import Callable, Hashable, Iterable
from functools import partial
from heapq import heappop, heappush
from typing import Any

from tessera._graph.task_graph import Calls, run
from tessera._runtime import progress


class Results:
    """Results by the keys of their calls. Any thread may use them."""

    def __init__(self, observer: Callable[..., Any] | None = None) -> None:
        self._observer = observer  # as in Scheduling
        self.values: dict[Hashable, Any] = {}
        self._readers: dict[Hashable, float] = defaultdict(float)
        self._running: dict[Hashable, threading.Lock] = {}
        self._done: set[Hashable] = set()
        self._kernels: set[int] = set()
        self._lock = threading.Lock()
        self.is_on_workers = False  # the compute's own calls are
        self.runs: dict[Hashable, Any] = {}  # of calls that were sent to the workers beforehand
        self.shared_calls: dict[int, list[int]] = {}  # of each function on a cluster
        self.dependencies: dict[Hashable, Any] = {}  # their results or runs

    def expect(self, calls: Calls, wanted: Iterable[int], times: float = math.inf) -> None:
        """Count the readers in `calls`, and `times` more for each of the results `wanted`."""
        with self._lock:
            for key, reads in zip(calls.keys, calls.reads, strict=True):
                if key is not None and key not in self._running:
                    self._running[key] = threading.Lock()
                    for read in reads:
                        self._readers[calls.keys[read]] += 1
            for number in wanted:
                self._readers[calls.keys[number]] += times

    def expect_kernel(self, handle: Any) -> None:
        """Count the tasks of a function on chunks as readers, once for all plans."""
        if handle.token not in self._kernels:
            self._kernels.add(handle.token)
            times = 1 if handle.task_count == 1 else math.inf
            self.expect(handle.calls, handle.calls.reads[-1], times)

    def is_expected(self, key: Hashable) -> bool:
        return key in self._running

    def put(self, key: Hashable, value: Any) -> None:
        self.values[key] = value
        self._done.add(key)

    def inputs(self, calls: Calls, number: int) -> dict[int, Any] | None:
        """Hand out the results that a call reads, or None if one of them was dropped."""
        keys = {read: calls.keys[read] for read in calls.reads[number]}
        with self._lock:
            if not all(key in self.values for key in keys.values()):
                return None
            found = {read: self.values[key] for read, key in keys.items()}
            for key in keys.values():
                self._readers[key] -= 1
                if self._readers[key] <= 0:
                    del self.values[key]
            return found

    def _run_once(self, calls: Calls, number: int, blocks: Any) -> bool:
        key = calls.keys[number]
        with self._running[key]:
            if key not in self._done and (inputs := self.inputs(calls, number)) is not None:
                self.put(key, run(calls[number], blocks, inputs))
            return key in self._done

    def inputs_of_last(self, calls: Calls, blocks: Any) -> dict[int, Any] | None:
        """Run the delayed calls of a task. Returns None for a task that is run a second time."""
        last = len(calls) - 1
        is_complete = all(self._run_once(calls, number, blocks) for number in range(last))
        return self.inputs(calls, last) if is_complete else None

    def _require(self, calls: Calls, number: int, blocks: Any) -> None:
        if not self._run_once(calls, number, blocks):
            raise RuntimeError("compute: the input of a delayed call was dropped too early")

    def _run_observed(self, get: Any, calls: Calls, todo: list[int], blocks: Any) -> None:
        """Let a scheduler of Dask's kind start the calls. Their results stay here."""
        context = contextvars.copy_context()

        def task(number: int, *inputs: None) -> None:
            context.copy().run(self._require, calls, number, blocks)

        names = {n: f"{getattr(calls[n][0], '__name__', 'call')}-{n}" for n in todo}
        reads = {n: [names[read] for read in calls.reads[n] if read in names] for n in todo}
        get({names[n]: (partial(task, n), *reads[n]) for n in todo}, list(names.values()))

    def run(self, calls: Calls, numbers: Iterable[int], blocks: Any, threads: int) -> None:
        """Run some of the calls, side by side unless `threads` is 1."""
        todo = sorted(number for number in numbers if calls.keys[number] not in self._done)
        if self._observer is not None and todo:
            self._run_observed(self._observer, calls, todo, blocks)
            return
        if threads == 1 or not todo:
            for number in todo:
                progress.go_on()
                self._require(calls, number, blocks)
            return
        from concurrent.futures import FIRST_COMPLETED, Future, ThreadPoolExecutor, wait
        from graphlib import TopologicalSorter

        pending = set(todo)
        order = TopologicalSorter({n: pending.intersection(calls.reads[n]) for n in todo})
        order.prepare()
        ready: list[int] = []  # the first goes first: that is depth first, which keeps few results
        running: dict[Future[None], int] = {}
        with ThreadPoolExecutor(threads, "tessera") as pool:
            while order.is_active():
                progress.go_on()
                for number in order.get_ready():
                    heappush(ready, number)
                while ready and len(running) < threads:
                    number, context = heappop(ready), contextvars.copy_context()
                    running[pool.submit(context.run, self._require, calls, number, blocks)] = number
                for future in wait(running, return_when=FIRST_COMPLETED).done:
                    future.result()
                    order.done(running.pop(future))
