# SPDX-License-Identifier: Apache-2.0
"""The results of the delayed calls that run inside the functions on chunks of one compute.

Within this process such a call runs once, however many tasks of the engine read it. Its result is
dropped when its last reader has it.
"""

import math
import threading
from collections import ChainMap, defaultdict
from collections.abc import Callable, Container, Hashable
from functools import partial
from typing import Any

from tessera._graph.reuse.result_log import ResultLog
from tessera._graph.task_graph import Calls, run_inner

# Returns the result of a job, or an earlier one that it has kept under the key.
Recall = Callable[[Hashable, Callable[[], Any]], Any]


class Results:
    """Results by the keys of their calls. Any thread may use them.

    The calls in `staged` are Python tasks of their own. While a program runs, `given` has those of
    their results that it reads.
    """

    def __init__(self, staged: Container[Hashable] = (), log: ResultLog | None = None) -> None:
        self.staged, self._log = staged, log
        self.given: dict[Hashable, Any] = {}
        self.recall: Recall | None = None
        self.functions: set[int] = set()  # the tokens of those that are expected
        self._values: dict[Hashable, Any] = {}
        self._readers: dict[Hashable, float] = defaultdict(float)
        self._running: dict[Hashable, threading.Lock] = {}
        self._done: set[Hashable] = set()
        self._lock = threading.Lock()

    def _unstaged(self, calls: Calls) -> list[int]:
        """Return the numbers of the calls that run before the last one, inside its task."""
        are_staged = [key in self.staged for key in calls.keys]
        return [number for number in calls.needed(are_staged)[:-1] if not are_staged[number]]

    def expect(self, handle: Any) -> None:
        """Count the tasks of a function on chunks as readers, once for all programs."""
        calls = handle.calls
        if len(calls) <= 1 or handle.token in self.functions:
            return
        self.functions.add(handle.token)
        for number in self._unstaged(calls):
            if (key := calls.keys[number]) not in self._running:
                self._running[key] = threading.Lock()
                for read in calls.reads[number]:
                    self._readers[calls.keys[read]] += 1
        for read in calls.reads[-1]:
            self._readers[calls.keys[read]] += 1 if handle.task_count == 1 else math.inf

    def _inputs(self, calls: Calls, number: int) -> dict[int, Any] | None:
        """Hand out the results that a call reads, or None if one of them was dropped."""
        keys = {read: calls.keys[read] for read in calls.reads[number]}
        known = ChainMap(self._values, self.given)
        with self._lock:
            if not all(key in known for key in keys.values()):
                return None
            found = {read: known[key] for read, key in keys.items()}
            for key in keys.values():
                self._readers[key] -= 1
                if self._readers[key] <= 0:
                    self._values.pop(key, None)
            return found

    def _run_once(self, calls: Calls, number: int, blocks: Any) -> bool:
        with self._running[key := calls.keys[number]]:
            if key not in self._done and (inputs := self._inputs(calls, number)) is not None:
                run = partial(run_inner, calls, number, blocks, inputs)
                self._values[key] = value = self.recall(key, run) if self.recall else run()
                self._done.add(key)
                if self._log is not None:
                    self._log.add_task(key, value)
            return key in self._done

    def inputs_of_last(self, calls: Calls, blocks: Any) -> dict[int, Any] | None:
        """Run the delayed calls of a task. Returns None for a task that is run a second time."""
        is_complete = all(self._run_once(calls, number, blocks) for number in self._unstaged(calls))
        return self._inputs(calls, len(calls) - 1) if is_complete else None
