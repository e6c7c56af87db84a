# SPDX-License-Identifier: Apache-2.0
"""Results that will come, under Celery's names."""

from typing import Any

from tessera import _core
from tessera._runtime import tickets


class AsyncResult(tickets.Ticket):
    """The result of a task, which may not have finished yet.

    Parameters
    ----------
    id : str
        The `id` of another result object, which may be in another process.
    """

    def __init__(self, id: str) -> None:
        home = tickets.session()
        super().__init__(home, _core.ticket_open(home, "attach", id))

    @classmethod
    def of(cls, home: _core.Session, handle: object) -> AsyncResult:
        """Wrap a task that was just submitted. Programs do not need this method.

        Parameters
        ----------
        home : Session
            The connection to the scheduler.
        handle : object
            The engine's reference to the task.

        Returns
        -------
        AsyncResult
            The result object.
        """
        result = cls.__new__(cls)
        tickets.Ticket.__init__(result, home, handle)
        return result

    @property
    def id(self) -> str:
        """The ID of the task.

        Reading it waits until the scheduler has the task. From then on, the scheduler keeps the
        result even if this object is dropped.
        """
        return _core.ticket_detach(self.handle)

    def get(self, timeout: float | None = None, propagate: bool = True) -> Any:
        """Wait for the task, and return its result.

        Parameters
        ----------
        timeout : float, optional
            The maximum number of seconds to wait. By default there is no limit.
        propagate : bool, default True
            Whether to raise the exception of a failed task instead of returning it.

        Returns
        -------
        object
            The return value, or the exception if `propagate` is false.

        Raises
        ------
        TimeoutError
            If the task does not end in time.
        """
        error = None if propagate else self._error(timeout)
        return self.outcome(timeout) if error is None else error

    def ready(self) -> bool:
        """Return whether the task has ended.

        Returns
        -------
        bool
            True if it has succeeded, failed or been revoked.
        """
        return self._status() != "TESS_RUNNING"

    def successful(self) -> bool:
        """Return whether the task has succeeded.

        Returns
        -------
        bool
            False also while it has not ended.
        """
        return self._status() == "TESS_OK"

    def failed(self) -> bool:
        """Return whether the task has ended without success.

        Returns
        -------
        bool
            True also for a revoked task, unlike in Celery.
        """
        return self.ready() and not self.successful()

    @property
    def state(self) -> str:
        """The state: "PENDING", "STARTED", "SUCCESS", "FAILURE" or "REVOKED"."""
        if _core.ticket_ask(self.handle):
            return "STARTED"
        names = {"TESS_RUNNING": "PENDING", "TESS_OK": "SUCCESS", "TESS_ECANCELLED": "REVOKED"}
        return names.get(self._status(), "FAILURE")

    status = state

    @property
    def result(self) -> Any:
        """The return value or the exception, or None if the task has not ended."""
        return self.get(propagate=False) if self.ready() else None

    @property
    def traceback(self) -> str | None:
        """The worker's description of the failure, or None if there is none."""
        if not self.failed():
            return None
        return str(_core.ticket_outcome(self.handle, self.home)).partition("\f")[0]

    def revoke(self, terminate: bool = False) -> None:
        """Cancel the task. A running task sees that in `request.is_cancelled`.

        Parameters
        ----------
        terminate : bool, default False
            Whether to kill the process of a running task, together with the programs that it
            started.
        """
        if terminate:
            _core.ticket_terminate(self.handle, 0)
        else:
            _core.ticket_cancel(self.handle)

    def forget(self) -> None:
        """Let the scheduler drop the result."""
        _core.ticket_forget(self.handle)

    def __repr__(self) -> str:
        return f"<AsyncResult: {self.state if self.ready() else 'not ready'}>"


class GroupResult(list["AsyncResult | GroupResult"]):
    """The list of the result objects of a group.

    If you pass it to a task, the task receives the list of the values.
    """

    def get(self, timeout: float | None = None, propagate: bool = True) -> list[Any]:
        """Wait for all tasks, and return their results.

        Parameters
        ----------
        timeout : float, optional
            The maximum number of seconds to wait. By default there is no limit.
        propagate : bool, default True
            Whether to raise the exception of a failed task instead of returning it.

        Returns
        -------
        list
            The results, in the order of the group.
        """
        deadline = tickets.Deadline(timeout)
        return [result.get(deadline.left(), propagate) for result in self]

    join = get

    def ready(self) -> bool:
        """Return whether all tasks have ended.

        Returns
        -------
        bool
            True if none is pending or running.
        """
        return all(result.ready() for result in self)

    def successful(self) -> bool:
        """Return whether all tasks have succeeded.

        Returns
        -------
        bool
            False also while some have not ended.
        """
        return all(result.successful() for result in self)

    def failed(self) -> bool:
        """Return whether any task has failed.

        Returns
        -------
        bool
            True also if one was revoked.
        """
        return any(result.failed() for result in self)

    def completed_count(self) -> int:
        """Count the tasks that have succeeded.

        Returns
        -------
        int
            Their number.
        """
        return sum(result.successful() for result in self)

    def revoke(self, terminate: bool = False) -> None:
        """Cancel all tasks of the group.

        Parameters
        ----------
        terminate : bool, default False
            Whether to kill the process of a running task, together with the programs that it
            started.
        """
        for result in self:
            result.revoke(terminate)
