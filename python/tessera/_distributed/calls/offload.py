# SPDX-License-Identifier: Apache-2.0
"""Moves small results to the workers when a client has many of them.

A small result travels through the scheduler, and both the scheduler and the client keep it. Beyond
a budget, the client has a runner store such results in packs, and both then keep only references.
"""

from __future__ import annotations

import contextlib
import weakref
from typing import TYPE_CHECKING, Any

from tessera import _core
from tessera._distributed.calls import inputs, payloads
from tessera._distributed.calls.packs import Packer
from tessera._distributed.calls.task_state import USUAL, TaskState

if TYPE_CHECKING:
    from tessera._distributed.calls.dispatch import Dispatcher

BATCH = 128  # results in one pack
URGENT = (2**30, *USUAL[1:])


def store_results(*given: inputs.Input) -> payloads.Parts:
    packer, parts = Packer(), payloads.Parts()
    with inputs.transferring():
        for index, one in enumerate(given):
            packer.add_payload(parts, index, one.value)
        packer.close(inline_max=0)
    return parts


class Offloader:
    """Collects the results that exceed the budget. Most are freed before a batch is complete."""

    def __init__(self, dispatcher: Dispatcher) -> None:
        self._dispatcher = dispatcher
        self._waiting = weakref.WeakKeyDictionary[TaskState, Any]()  # with their handles

    def add(self, task: TaskState) -> None:
        """The registry is locked."""
        self._waiting[task] = task.handle
        if len(self._waiting) >= BATCH:
            batch = [(weakref.ref(one), handle) for one, handle in self._waiting.items()]
            self._waiting.clear()
            with contextlib.suppress(OSError, ValueError, RuntimeError):  # they stay where they are
                self._submit(batch)

    def _submit(self, batch: list[tuple[weakref.ref[TaskState], Any]]) -> None:
        dispatcher = self._dispatcher
        # These runs count as unfinished, so the call names their results instead of repeating them.
        given = [TaskState.of(dispatcher, inputs.PAYLOAD, handle) for _, handle in batch]
        pack = dispatcher.pickled(store_results, given, {}, URGENT, is_lazy=True)
        pack.call = None

        def replace() -> None:
            with dispatcher.lock:
                for index, (reference, handle) in enumerate(batch):
                    task = reference()
                    if pack.status() == "finished" and task and task.handle is handle:
                        _core.ticket_replace(handle, pack.result[index])
                        task.result, task.pack, task.handle = pack.result[index], pack.handle, None

        dispatcher.watcher.add(pack, replace)
