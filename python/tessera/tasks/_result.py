# SPDX-License-Identifier: Apache-2.0
"""Results that will come, under Celery's names."""

from __future__ import annotations

from typing import Any

from tessera import _core, _tickets


class AsyncResult(_tickets.Ticket):
    """The result of a task. `AsyncResult(id)` finds one whose `id` was read, in any process."""

    def __init__(self, id: str) -> None:
        home = _tickets.session()
        super().__init__(home, _core.ticket_open(home, "attach", id))

    @classmethod
    def of(cls, home: _core.Session, handle: object) -> AsyncResult:
        result = cls.__new__(cls)
        _tickets.Ticket.__init__(result, home, handle)
        return result

    @property
    def id(self) -> str:
        """Its name. Reading it waits until the scheduler has the task, which keeps the result from
        then on even if this object goes."""
        return _core.ticket_detach(self.handle)

    def get(self, timeout: float | None = None, propagate: bool = True) -> Any:
        """Waits for the result. A failure is raised, or without `propagate` returned."""
        error = None if propagate else self._error(timeout)
        return self.outcome(timeout) if error is None else error

    def ready(self) -> bool:
        return self._status() != "TESS_RUNNING"

    def successful(self) -> bool:
        return self._status() == "TESS_OK"

    def failed(self) -> bool:
        return self.ready() and not self.successful()

    @property
    def state(self) -> str:
        """PENDING, STARTED, SUCCESS, FAILURE or REVOKED."""
        if _core.ticket_ask(self.handle):
            return "STARTED"
        names = {"TESS_RUNNING": "PENDING", "TESS_OK": "SUCCESS", "TESS_ECANCELLED": "REVOKED"}
        return names.get(self._status(), "FAILURE")

    status = state

    @property
    def result(self) -> Any:
        """The result or the exception; None before the end."""
        return self.get(propagate=False) if self.ready() else None

    @property
    def traceback(self) -> str | None:
        """What the worker said of a failure."""
        if not self.failed():
            return None
        return str(_core.ticket_outcome(self.handle, self.home)).partition("\f")[0]

    def revoke(self, terminate: bool = False) -> None:
        """Cancel the task.

        A running task sees that in `request.is_cancelled`. With `terminate`, its runner is killed
        together with the programs that it started.
        """
        if terminate:
            _core.ticket_terminate(self.handle, 0)
        else:
            _core.ticket_cancel(self.handle)

    def forget(self) -> None:
        """Lets the scheduler drop the result."""
        _core.ticket_forget(self.handle)

    def __repr__(self) -> str:
        return f"<AsyncResult: {self.state if self.ready() else 'not ready'}>"


class GroupResult(list["AsyncResult | GroupResult"]):
    """The results of a group. As an argument it stands for their list."""

    def get(self, timeout: float | None = None, propagate: bool = True) -> list[Any]:
        deadline = _tickets.Deadline(timeout)
        return [result.get(deadline.left(), propagate) for result in self]

    join = get

    def ready(self) -> bool:
        return all(result.ready() for result in self)

    def successful(self) -> bool:
        return all(result.successful() for result in self)

    def failed(self) -> bool:
        return any(result.failed() for result in self)

    def completed_count(self) -> int:
        return sum(result.successful() for result in self)

    def revoke(self, terminate: bool = False) -> None:
        for result in self:
            result.revoke(terminate)
