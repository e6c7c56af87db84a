# SPDX-License-Identifier: Apache-2.0
"""The result of one task."""

from __future__ import annotations

import collections
import threading
import time
from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING, Any

from tessera import _core
from tessera._runtime import clock, tickets
from tessera.celery import _content, _current, _ids, _outcome, exceptions, states
from tessera.celery._current import local
from tessera.celery._outcome import Envelope, Meta

LOOK_SECONDS = 0.05  # between two looks at a task that the scheduler does not know yet
VACATE_SECONDS = 5.0
NEVER_JOIN = (
    "Never call result.get() within a task! Use a chain or a chord, or pass "
    "disable_sync_subtasks=False"
)

KILLING = ("NONE", "TERM", "KILL", "9", "15")

_MORE = tickets.Keywords()  # in place of a result that needs a closer look
_asking = threading.Lock()  # for ticket_progress()


def check_join(disable_sync_subtasks: bool) -> None:
    if disable_sync_subtasks and not local.may_join:
        raise RuntimeError(NEVER_JOIN)


class AsyncResult:
    """The result of a task, which may not have finished yet.

    Parameters
    ----------
    id : str
        The ID of the task, which may also come from `tess_ticket_detach` in C. If the scheduler
        does not know it, the state is "PENDING".
    backend : object, optional
        Accepted for compatibility with Celery. It has no effect.
    app : Celery, optional
        The application. The default is the current one.
    parent : AsyncResult, optional
        The result of the task before this one in a chain.

    Notes
    -----
    Celery's `backend`, `date_done`, `graph` and `then` raise `NotSupported`.
    """

    TimeoutError = exceptions.TimeoutError

    parent: Any = None
    ignored = False
    name = args = kwargs = worker = retries = queue = None  # Celery's without result_extended

    _id: str | None = None
    _is_confirmed = True
    _is_bare = False  # the result is never an envelope
    _may_be_old = True  # the result may be an envelope without _outcome.MARK
    _home: Any = None
    _handle: object = None
    _followed: int = 0  # the number of the task that has taken this one's place
    _final: Meta | None = None

    def __init__(self, id: Any, backend: Any = None, app: Any = None, parent: Any = None) -> None:
        if id is None:
            raise ValueError("AsyncResult requires valid id, not None")
        self.app, self.parent = app or _current.app(), parent
        self._id, self._number = str(id), _ids.number_of(str(id))

    @property
    def _name(self) -> str:
        return self._id or _ids.text_of(self._number)

    @property
    def id(self) -> str:
        """The ID of the task, which other processes can pass to `AsyncResult`."""
        if (
            self._handle
            and not self._is_confirmed
            and _core.ticket_status(self._handle) != "TESS_ECLOSED"
        ):
            try:
                _core.ticket_detach(self._handle)
            except ConnectionError as error:
                raise exceptions.OperationalError(str(error)) from error
        self._is_confirmed = True
        return self._name

    task_id = id

    def _attach(self, number: int) -> bool:
        """Ask for the task with this number, and return whether the scheduler knows it."""
        self.app._announce()
        try:
            self._home = tickets.session()
            handle = _core.ticket_open(self._home, "attach", f"{number:016x}")
        except ConnectionError as error:
            raise exceptions.OperationalError(str(error)) from error
        is_lost = _core.ticket_status(handle) == "TESS_ELOST"
        is_known = not is_lost or _outcome.UNKNOWN not in _core.ticket_outcome(handle, self._home)
        self._handle = handle if is_known else None
        return is_known

    def _open(self) -> object:
        """Return the handle of the task, or None. That of a parent process is closed."""
        handle = self._handle
        if handle is not None and _core.ticket_status(handle) != "TESS_ECLOSED":
            return handle
        if not self._attach(self._followed or self._number) and not self._followed:
            # An id in hexadecimal comes last, since a `task_id` may look the same.
            for number in (_ids.of_function(self._number), _ids.number_in_hex(self._name)):
                if number and self._attach(number):
                    self._followed, self._may_be_old = number, False
                    break
        return self._handle

    def _ticket(self) -> tickets.Ticket:
        """Return what stands for this result as the feed of another task."""
        if (handle := self._open()) is None:
            raise exceptions.WorkerLostError(f"{self.id}: {_outcome.UNKNOWN}")
        return tickets.Ticket(self._home, handle)

    def _settle(self) -> Meta | None:
        """Return the final state, or None if the task has not ended. It follows replacements."""
        while self._final is None and (handle := self._open()) is not None:
            if (status := _core.ticket_status(handle)) == "TESS_RUNNING":
                break
            outcome = _core.ticket_outcome(handle, self._home)
            value = _outcome.recognized(outcome, self._may_be_old)
            if status != "TESS_OK":
                self._final = _outcome.failed(status, value)
            elif type(value) is not Envelope:
                self._final = Meta(states.SUCCESS, value)
            elif "forward" in value:
                self._may_be_old = _outcome.MARK not in outcome
                self._followed, self._handle = _ids.number_of(value["forward"]), None
            else:
                state = value.get("state", states.SUCCESS)
                shown = None if state == states.PENDING else _outcome.value_in(value, self.app.conf)
                self._final = _outcome.reported(state, shown)._replace(
                    children=value.get("children", ())
                )
        return self._final

    def _meta(self) -> Meta:
        if self._settle() is None and (handle := self._handle) is not None:
            with _asking:
                progress = _core.ticket_progress(handle)
            return self._settle() or _outcome.in_progress(progress)
        return self._final or Meta()

    def _pause(self, seconds: float) -> None:
        """Wait until the task has ended, but no longer than `seconds`."""
        if (handle := self._handle) is None or self._final is not None:
            clock.sleep(min(seconds, LOOK_SECONDS))
            return
        try:
            tickets.wait_briefly((handle,), seconds)
        except ConnectionError as error:
            raise exceptions.OperationalError(str(error)) from error
        except TimeoutError as error:  # a worker may yet come
            function = str(error).rpartition(" offers ")[2]
            _current.say_once(f"waiting for a worker that has the task and queue {function}")

    def _message(self, meta: Meta) -> dict[str, Any]:
        told = {"status": meta.state, "result": meta.result, "traceback": meta.traceback}
        return told | {"children": list(meta.children), "task_id": self.id}

    def _wait(self, timeout: Any, interval: float, on_message: Any, on_interval: Any) -> Meta:
        deadline, called, last = tickets.Deadline(timeout or None), time.monotonic(), Meta()
        while True:
            meta = self._meta() if on_message else self._settle() or last
            if on_message and meta != last:
                on_message(self._message(last := meta))
            if self._final is not None and meta.state in states.READY_STATES:
                return meta
            if deadline.left() == 0:
                raise exceptions.TimeoutError("The operation timed out.")
            self._pause(min(deadline.left(), interval, LOOK_SECONDS if on_message else interval))
            if on_interval and time.monotonic() - called >= interval:
                called = time.monotonic()
                on_interval()

    def get(
        self,
        timeout: float | None = None,
        propagate: bool = True,
        interval: float = 0.5,
        no_ack: bool = True,
        follow_parents: bool = True,
        callback: Callable[[str, Any], Any] | None = None,
        on_message: Callable[[dict[str, Any]], Any] | None = None,
        on_interval: Callable[[], Any] | None = None,
        disable_sync_subtasks: bool = True,
    ) -> Any:
        """Wait for the task, and return its result.

        Parameters
        ----------
        timeout : float, optional
            The maximum number of seconds to wait. None or 0 means no limit.
        propagate : bool, default True
            Whether to raise the exception of a failed task instead of returning it.
        interval : float, default 0.5
            The seconds between calls of `on_interval`. It does not delay the result.
        no_ack : bool, default True
            Accepted for compatibility with Celery. It has no effect.
        follow_parents : bool, default True
            Whether to raise the exception of the first task in the chain that failed.
        callback : callable, optional
            A function to call with the task's ID and its result.
        on_message : callable, optional
            A function to call with a dict that describes each new state that is seen.
        on_interval : callable, optional
            A function to call repeatedly while waiting.
        disable_sync_subtasks : bool, default True
            Whether waiting inside a task raises RuntimeError, because it could deadlock.

        Returns
        -------
        object
            The return value, or the exception if `propagate` is false. None if the task ignores its
            result.

        Raises
        ------
        TimeoutError
            If the task does not end in time.

        Examples
        --------
        >>> from tessera.celery import Celery
        >>> app = Celery("demo", task_always_eager=True)
        >>> @app.task
        ... def add(x, y):
        ...     return x + y
        >>> add.delay(1, "one").get(propagate=False)
        TypeError("unsupported operand type(s) for +: 'int' and 'str'")
        """
        if self.ignored:
            return None
        if not local.may_join:
            check_join(disable_sync_subtasks)
        if (handle := self._handle) is not None and not (callback or on_message):
            value = _core.ticket_take(
                handle, self._home, 0 if timeout and timeout < 1 else 20, _MORE
            )
            if type(value) is not tickets.Keywords:
                return value
        meta = self._wait(timeout, interval, on_message, on_interval)
        if propagate and meta.state in states.PROPAGATE_STATES:
            for before in reversed(list(self._parents()) if follow_parents else []):
                before.maybe_throw()
            self.maybe_throw()
        if callback is not None:
            callback(self.id, meta.result)
        return meta.result

    wait = get

    def _parents(self) -> Iterator[Any]:
        node = self.parent
        while node is not None:
            yield node
            node = node.parent

    def maybe_throw(self, propagate: bool = True, callback: Any = None) -> Any:
        """Raise the task's exception if it has failed, without waiting.

        Parameters
        ----------
        propagate : bool, default True
            Whether to raise the exception of a failed task instead of returning it.
        callback : callable, optional
            A function to call with the task's ID and its result.

        Returns
        -------
        object
            The current value of `result`.
        """
        meta = self._meta()
        if propagate and meta.state in states.PROPAGATE_STATES:
            is_error = isinstance(meta.result, BaseException)
            raise meta.result if is_error else exceptions.TaskError(meta.result)
        if callback is not None:
            callback(self.id, meta.result)
        return meta.result

    maybe_reraise = maybe_throw

    @property
    def state(self) -> str:
        """The current state.

        It is "PENDING", "STARTED", "RETRY", "SUCCESS", "FAILURE", "REVOKED", or a state that the
        task has reported.
        """
        return self._meta().state

    @property
    def result(self) -> Any:
        """The return value, the exception, or the `meta` that the task has reported."""
        return self._meta().result

    status = state
    info = result

    @property
    def traceback(self) -> str | None:
        """The traceback of a failure as text, or None."""
        return self._meta().traceback

    @property
    def children(self) -> Any:
        """The results of the tasks that this one called, or None until it has ended.

        Unlike in Celery, the next task of a chain is not among them.
        """
        from tessera.celery.result import result_from_tuple

        meta = self._settle()
        return meta and [result_from_tuple(one, self.app) for one in meta.children]

    def ready(self) -> bool:
        """Return whether the task has ended.

        Returns
        -------
        bool
            True if it has succeeded, failed or been revoked.
        """
        return self.state in states.READY_STATES

    def successful(self) -> bool:
        """Return whether the task has succeeded.

        Returns
        -------
        bool
            True if the state is "SUCCESS".
        """
        return self.state == states.SUCCESS

    def failed(self) -> bool:
        """Return whether the task has failed.

        Returns
        -------
        bool
            True if the state is "FAILURE".
        """
        return self.state == states.FAILURE

    def iterdeps(self, intermediate: bool = False) -> Iterator[tuple[Any, Any]]:
        """Iterate over this result and its descendants, breadth first.

        Parameters
        ----------
        intermediate : bool, default False
            Whether to go on after a result that is not ready, instead of raising
            `IncompleteStream`.

        Yields
        ------
        tuple
            A result's parent, which is None for this one, and the result.
        """
        pairs: collections.deque[tuple[Any, Any]] = collections.deque([(None, self)])
        while pairs:
            yield (pair := pairs.popleft())
            if pair[1].ready():
                pairs.extend((pair[1], child) for child in pair[1].children or ())
            elif not intermediate:
                raise exceptions.IncompleteStream

    def collect(self, intermediate: bool = False, **kwargs: Any) -> Iterator[tuple[Any, Any]]:
        """Iterate over this result and its descendants, with their values.

        Parameters
        ----------
        intermediate : bool, default False
            Whether to go on after a result that is not ready, instead of raising
            `IncompleteStream`.
        **kwargs
            Arguments of `get`.

        Yields
        ------
        tuple
            A result object and its value.
        """
        return ((node, node.get(**kwargs)) for _, node in self.iterdeps(intermediate))

    def get_leaf(self) -> Any:
        """Return the value of the last descendant of this result.

        Returns
        -------
        object
            The last value that `collect` yields.
        """
        return list(self.collect())[-1][1]

    def revoke(self, terminate: bool = False, signal: Any = None, **unused: Any) -> None:
        """Keep the task from starting.

        Parameters
        ----------
        terminate : bool, default False
            Whether to kill a task that has already started.
        signal : str or int, optional
            Only SIGTERM and SIGKILL are accepted, and both have the same effect.
        **unused
            Other options have no effect and are logged.

        Notes
        -----
        Unlike in Celery, this has no effect on a task that has not been sent yet.
        """
        if str(getattr(signal, "name", signal)).removeprefix("SIG").upper() not in KILLING:
            raise exceptions.NotSupported(f"revoke with the signal {signal}")
        for option in unused:
            _current.say_once(f"the option {option} of revoke has no effect")
        self._settle()
        if (handle := self._handle) is not None:
            if terminate:
                _core.ticket_terminate(handle, 0)
            else:
                _core.ticket_revoke(handle)
            _core.ticket_detach(handle)  # which waits for the scheduler
        elif self._final is None:
            _current.say_once("revoke has no effect on a task that has not been sent")

    def _report(self, state: Any, meta: Any) -> None:
        if self._settle() is not None or (handle := self._handle) is None:
            _current.say_once("update_state has no effect on a task that is unknown or has ended")
        else:
            _core.ticket_report(handle, [state, _content.as_json(meta)])

    def forget(self) -> None:
        """Let the scheduler drop this result and the earlier results of its chain."""
        node: Any = self
        while isinstance(node, AsyncResult):
            node._settle()
            for number in {node._followed, node._number} - {0}:
                if node._attach(number):
                    _core.ticket_forget(node._handle)
                    _core.ticket_detach(node._handle)
            node._handle, node._followed, node._final = None, 0, None
            node = node.parent
        if node is not None:
            node.forget()

    def _vacate(self) -> None:
        """Make this id free for a new task, whose result replaces that of an earlier one."""
        deadline = tickets.Deadline(VACATE_SECONDS)
        for number in (self._number, _ids.of_function(self._number)):
            while self._attach(number):
                self._followed = number
                if self._settle() is None or deadline.left() == 0:
                    raise ValueError(
                        f"the task id {self.id!r} belongs to a task that is still in use"
                    )
                self.forget()

    def as_tuple(self) -> Any:
        """Describe this result as plain data that `result_from_tuple` accepts.

        Returns
        -------
        tuple
            The ID and the parents, in nested tuples.
        """
        return (self.id, self.parent and self.parent.as_tuple()), None

    def as_list(self) -> list[str]:
        """List the IDs of this task and of the tasks before it.

        Returns
        -------
        list of str
            The IDs, starting with this one.
        """
        return [self.id, *(self.parent.as_list() if self.parent else ())]

    __json__ = as_tuple

    if not TYPE_CHECKING:

        def __getattr__(self, name: str) -> Any:
            is_lacking = name in ("backend", "date_done", "graph", "then")
            raise (
                exceptions.NotSupported(f"AsyncResult.{name}")
                if is_lacking
                else AttributeError(name)
            )

    def __reduce__(self) -> tuple[Any, ...]:
        return AsyncResult, (self.id, None, None, self.parent)

    def __eq__(self, other: object) -> bool:
        return self._name == (other._name if isinstance(other, AsyncResult) else other)

    def __hash__(self) -> int:
        return hash(self._name)

    def __str__(self) -> str:
        return self.id

    def __repr__(self) -> str:
        return f"<{type(self).__name__}: {self._name}>"


class EagerResult(AsyncResult):
    """The result of a task that has run in this process.

    Parameters
    ----------
    id : str
        The ID of the call.
    ret_value : object
        The return value or the exception.
    state : str
        The final state.
    traceback : str, optional
        The traceback of a failure.
    """

    def __init__(self, id: Any, ret_value: Any, state: str, traceback: str | None = None) -> None:
        super().__init__(id)
        self._final = Meta(state, ret_value, traceback)

    def _wait(self, timeout: Any, interval: float, on_message: Any, on_interval: Any) -> Meta:
        return self._meta()

    def ready(self) -> bool:
        """Return whether the task has ended.

        Returns
        -------
        bool
            Always True.
        """
        return True

    def revoke(self, terminate: bool = False, signal: Any = None, **unused: Any) -> None:
        """Change the state to "REVOKED".

        Parameters
        ----------
        terminate : bool, default False
            Ignored, because the task has ended.
        signal : str or int, optional
            Ignored.
        **unused
            Ignored.
        """
        self._final = self._meta()._replace(state=states.REVOKED)

    def forget(self) -> None:
        """Do nothing, because no scheduler has the result."""

    def __reduce__(self) -> tuple[Any, ...]:
        return EagerResult, (self.id, self.result, self.state, self.traceback)
