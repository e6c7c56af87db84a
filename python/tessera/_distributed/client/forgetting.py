# SPDX-License-Identifier: Apache-2.0
"""fire_and_forget() for a compute whose calls are submitted by a thread of the client."""

import contextvars
import threading
import weakref

from tessera import _core
from tessera._distributed.calls.task_state import TaskState

PATIENCE_SECONDS = 60  # for a compute that has not begun, because all threads are in use


class Submitted:
    """The calls of one compute."""

    def __init__(self) -> None:
        self.is_waiting = threading.Event()  # it has submitted what it can, or has ended
        self._runs: list[weakref.ref[TaskState]] | None = []  # None: they are disowned
        self._lock = threading.Lock()

    def add(self, run: TaskState) -> None:
        with self._lock:
            if self._runs is None:
                _core.ticket_disown(run.handle)
            else:
                self._runs.append(weakref.ref(run))

    def disown(self) -> None:
        """Let the calls run without their client, including those that are submitted later."""
        self.is_waiting.wait(PATIENCE_SECONDS)
        with self._lock:
            references, self._runs = self._runs or [], None
        for reference in references:
            if (run := reference()) is not None and run.handle is not None:
                _core.ticket_disown(run.handle)


current = contextvars.ContextVar[Submitted | None]("submitted", default=None)
