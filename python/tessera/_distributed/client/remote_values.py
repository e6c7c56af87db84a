# SPDX-License-Identifier: Apache-2.0
"""How values pass between the tasks of the queue and the programs of the engine.

A small result goes through the client into the pickle of a function. A large one is stored as an
array of bytes on the workers, which becomes an input of the engine's tasks.
"""

import weakref
from collections.abc import Sequence
from typing import Any

from tessera._distributed.calls import dispatch, exports, payloads
from tessera._distributed.calls.inputs import ELEMENTS, PAYLOAD
from tessera._distributed.calls.task_state import Item, Ready, TaskState
from tessera._graph import plan
from tessera._graph.nodes import Node
from tessera._graph.scheduling import Scheduling
from tessera._graph.task_graph import Constant, Stored
from tessera._serialize.values import PersistedArray

STORED_MAX = 2  # inputs that are added to one function; more are collected in a list


class RemoteValues:
    """The results that one attempt at a program, or the client, reads.

    `blocks` collects the arrays that are persisted for the queue, for as long as it needs them.
    """

    def __init__(self, how: Scheduling, blocks: weakref.WeakKeyDictionary[TaskState, Any]) -> None:
        self._how, self._home, self._blocks = how, how.session, blocks
        self._stored: dict[TaskState, Stored] = {}
        self._values: dict[TaskState, Any] = {}
        self._exports: dict[TaskState, exports.Export] = {}

    def unread(self, node: Node) -> TaskState | None:
        """Return the run of a node, unless its result has been fetched."""
        return (
            node.value if type(node.value) is TaskState and node.value not in self._values else None
        )

    def _array_of(self, result: Any) -> PersistedArray | None:
        """Return the array that has the pickle of a large result, and nothing else."""
        if type(result) is not TaskState:
            return None
        if (error := result.error()) is not None:
            raise error
        payload: Any = result.result if result.form == PAYLOAD else None
        if payloads.is_object(payload) and payload[1] > payloads.INLINE_BYTES_MAX:
            if result not in self._exports:
                self._exports[result] = result.exported()
            payload = self._exports[result].payload
        return payload[0] if payloads.is_stored(payload) and payload[1] is None else None

    def value(self, result: Any) -> Any:
        """Fetch a result, unless it is in this process."""
        if type(result) is Item:
            return result.task.value(part=result.index)
        if type(result) is not TaskState:
            return result
        if result not in self._values:
            self._values[result] = result.value()
        return self._values[result]

    def stored(self, result: Any) -> Any:
        """Return the pickle of a large result as an array of bytes, or None for a small one."""
        if (array := self._array_of(result)) is None:
            return None
        if result not in self._stored:
            self._stored[result] = stored = Stored(None, array.token)  # even if it is lost
            stored.array = payloads.borrowed(self._home, array)
        return self._stored[result].array

    def _constant(self, result: Any, index: int | None = None) -> Constant:
        is_small = self.stored(result) is None
        return Constant(self.value(result) if is_small else self._stored[result], index)

    def constants(self, results: Sequence[Any]) -> list[Constant]:
        """Return functions that give the results inside the tasks of one function on chunks."""
        large = [number for number, result in enumerate(results) if self._array_of(result)]
        if len(large) <= STORED_MAX:
            return list(map(self._constant, results))
        send = dispatch.by_session[self._home].pickled
        together = send(dispatch.as_list, [results[number] for number in large], {})
        found = {number: self._constant(together, index) for index, number in enumerate(large)}
        return [found.get(number) or self._constant(x) for number, x in enumerate(results)]

    def block(self, x: Any, persisted: Any) -> TaskState:
        """Return an input for tasks that take an array. If it is lost, it is computed again."""
        home, how, first = self._home, self._how, [persisted]

        def start(task: TaskState) -> Ready:
            made = first.pop() if first else plan.persisted([x], how)[0]
            return Ready(payloads.pack_in_client(made, home))

        task = TaskState.started(dispatch.by_session[home], ELEMENTS, start)
        self._blocks[task] = x._node, persisted
        return task

    def replace_lost(self) -> bool:
        """Submit again what made the results that are lost. Returns whether there are any."""
        arrays = {task: PersistedArray("uint8", one.token) for task, one in self._stored.items()}
        lost = [task for task, array in arrays.items() if payloads.is_lost(self._home, array)]
        for task in lost:
            if task not in self._exports or payloads.is_lost(self._home, task.result[0]):
                task.registry.lost.add(task.result[0].token)
                task.repeat()
        return bool(lost)
