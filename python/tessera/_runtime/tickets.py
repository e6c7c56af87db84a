# SPDX-License-Identifier: Apache-2.0
"""What Celery's results, Dask's futures and messages have in common: the session in which they are
asked for, and a ticket to wait on."""

import ast
import atexit
import contextlib
import functools
import numbers
import os
import re
import sys
from collections.abc import Mapping, Sequence
from typing import Any

from tessera import _core
from tessera._runtime import clock
from tessera._runtime import sessions as _sessions
from tessera._runtime.stored import exception_class

SLICE_SECONDS = 0.1  # of a wait, after which Ctrl-C is seen

# The fields of tess_call_options.
Options = tuple[int, int, int, int, int, int]

# The flags of tess_call_options.not_before_ms.
AFTER_INPUTS, FINAL_LIMIT, CONFIRM = 1 << 63, 1 << 62, 1 << 61
ANY_OUTCOME, DETACHED, HARD_LIMIT = 1 << 60, 1 << 59, 1 << 58
OWNED = 1 << 56
START_MS_MAX = OWNED - 1
UINT32_MAX = 2**32 - 1

CANCEL_GRACE_MS = 3000  # after which the runner of a call that ignores its interruption is killed

# The addresses of the open default clients. A forked child calls the last one of its parent.
ADDRESSES: dict[_core.Session, str] = {}

_LOSSES = r": (?:(\d+) (?:workers were lost|runners died)|the function crashed worker)"
_default: list[_core.Session] = []
_inherited: list[str] = []


class Keywords(dict[str, Any]):
    """The named arguments of a task. What has the name "" is only waited for."""


class TaskError(RuntimeError):
    """A task has failed, and its exception could not be recreated in this process."""


class TimeLimitExceeded(TaskError):
    """A task has exceeded its time limit."""


class WorkerLostError(TaskError):
    """The processes that ran a task died repeatedly, or the scheduler has lost the task."""

    @property
    def task(self) -> str:
        """The function of the task, with its source line and chunk if it is a function on chunks."""
        return re.split(_LOSSES, str(self))[0]

    @property
    def allowed_failures(self) -> int:
        """How often the task ran again after it had lost its process."""
        found = re.search(_LOSSES, str(self))
        return int(found[1]) - 1 if found and found[1] else 0


ERRORS: dict[str, type[Exception]] = {
    "TESS_ETIMEOUT": TimeLimitExceeded,
    "TESS_ELOST": WorkerLostError,
    "TESS_EMEMLIMIT": MemoryError,
}


def session() -> _core.Session:
    """That of the open client, else of TESSERA_SCHEDULER, else of this machine's scheduler."""
    if _sessions.clients() or (not _inherited and os.environ.get("TESSERA_SCHEDULER")):
        return _sessions.for_calls()
    if not _inherited and _sessions.worker_address() is not None:
        return _sessions.of_worker()
    if not _default:
        _default.append(_core.Session(_inherited[-1] if _inherited else "default"))
    return _default[0]


def for_arrays(home: _core.Session | None) -> _core.Session:
    """The same, unless `home` is one. Who exchanges arrays with a cluster computes there."""
    home = home or session()
    if home in _default and not _sessions.clients():
        _sessions.enter(home)
    return home


@atexit.register
def _hand_over() -> None:
    """Closing a session waits until the scheduler has its calls."""
    for home in _calling:
        home.close()


def _after_fork() -> None:
    _inherited.extend(ADDRESSES.values())
    for sessions in (ADDRESSES, _default, _calling):
        sessions.clear()


_calling: set[_core.Session] = set()
os.register_at_fork(after_in_child=_after_fork)


def _may_end_abruptly() -> bool:
    """Children of multiprocessing and runners of tasks are ended without their exit handlers."""
    parent_process = getattr(sys.modules.get("multiprocessing"), "parent_process", None)
    is_child = parent_process is not None and parent_process() is not None
    return is_child or _core.request() is not None


def retry_count(max_retries: int | None) -> int:
    """Return the `retries` of a call. None means no limit."""
    if not isinstance(max_retries, numbers.Integral | None):
        raise TypeError(f"max_retries must be an integer or None, not {max_retries!r}")
    if max_retries is not None and max_retries < 0:
        raise ValueError(f"max_retries must be at least 0, not {max_retries}")
    return UINT32_MAX if max_retries is None else min(max_retries, UINT32_MAX)


def options_of(*, priority: int = 0, max_retries: int = 0) -> Options:
    """Return the options of a call that starts as soon as it can, and is retried without a pause."""
    return priority, retry_count(max_retries), 0, 0, 0, 0


@functools.lru_cache  # a tuple for each call would make the garbage collector run more often
def owned(options: Options) -> Options:
    """Return the options of a call that ends with its client, and takes turns with other clients."""
    return *options[:5], options[5] | OWNED


def call(
    home: _core.Session,
    name: str,
    args: Sequence[Any],
    kwargs: Mapping[str, Any] | None,
    options: Options,
    number: int = 0,
) -> object:
    """The handle of a new task. `number` is its id, unless that is 0."""
    if home not in _calling:
        _calling.difference_update([old for old in tuple(_calling) if old.closed])
        _calling.add(home)
    if _may_end_abruptly():
        options = (*options[:5], options[5] | CONFIRM)
    arguments = (*args, Keywords(kwargs)) if kwargs else tuple(args)
    return _core.call_task(home, name, arguments, options, number)


def exception_of(status: str, text: str) -> BaseException:
    """The worker's exception, if its class is loaded here. Nothing is imported for it, and its
    __init__ does not run."""
    from concurrent.futures import CancelledError

    head, _, trace = text.partition("\f")[0].partition("\n\nOn the worker:\n")
    raised = re.match(r".*?: raised ([\w.]+):(\w+): (.*)", head, re.DOTALL) if trace else None
    usual = CancelledError if status == "TESS_ECANCELLED" else ERRORS.get(status, TaskError)
    error: BaseException = usual(head)
    if trace and "\f" in text and (whole := _rebuild(text)) is not None:
        error = whole
    elif raised is not None and (kind := exception_class(raised[1], raised[2])) is not None:
        error = _without_init(kind, raised[3]) or error
    if trace:
        error.add_note(f"\nOn the worker:\n{trace}")
    return error


def _rebuild(text: str) -> Exception | None:
    from tessera._runtime.exceptions import rebuild

    return rebuild(text)


def _restore_number(error: OSError, message: str) -> None:
    """Sets errno, strerror and the file names from "[Errno 2] No such file: 'a' -> 'b'"."""
    name = r"""(b?'.*?'|b?".*?"|\d+)"""
    if parts := re.fullmatch(rf"\[Errno (-?\d+)\] (.*?)(?:: {name}(?: -> {name})?)?", message):
        with contextlib.suppress(SyntaxError, ValueError):
            names = [ast.literal_eval(part) for part in parts.groups()[2:] if part]
            error.args = error.errno, error.strerror = int(parts[1]), parts[2]
            for attribute, value in zip(("filename", "filename2"), names, strict=False):
                setattr(error, attribute, value)


def _without_init(kind: type[Exception], message: str) -> Exception | None:
    try:
        error = kind.__new__(kind)
        error.args = (message,)
        if isinstance(error, OSError):
            _restore_number(error, message)
        str(error)
    except Exception:
        return None
    return error


class Deadline:
    """The end of a `timeout` in seconds; None: there is none."""

    def __init__(self, timeout: float | None) -> None:
        self._end = float("inf") if timeout is None else clock.now() + timeout

    def left(self) -> float:
        return max(0.0, self._end - clock.now())


def wait_briefly(handles: tuple[object, ...], seconds: float) -> bool:
    """Wait for one slice of time at most, and return whether one of the tickets has ended."""
    milliseconds = int(1000 * min(seconds, SLICE_SECONDS) + 0.999)
    return bool(clock.attentively(_core.ticket_wait, handles, milliseconds))


def wait_for_any(tickets: Sequence[Ticket], timeout: float | None) -> bool:
    """Whether one of them, which are of one session, has ended in time."""
    handles = tuple(ticket.handle for ticket in tickets)
    deadline = Deadline(timeout)
    while not wait_briefly(handles, deadline.left()):
        if deadline.left() == 0:
            return False
    return True


def synchronize(home: _core.Session, timeout: float | None) -> bool:
    """Wait until the scheduler has all that was sent to its queue. Returns False after `timeout`."""
    ticket = Ticket(home, _core.ticket_open(home, "lookup", "tessera.nothing"))
    _core.ticket_cancel(ticket.handle)
    return wait_for_any([ticket], timeout)


class Ticket:
    """A task that has ended or will. As an argument of another, it stands for its result."""

    def __init__(self, home: _core.Session, handle: object) -> None:
        self.home = home
        self.handle = handle

    def _status(self) -> str:
        return _core.ticket_status(self.handle)

    def _error(self, timeout: float | None) -> BaseException | None:
        """Waits for the end; what the task has failed by."""
        if (status := self._status()) == "TESS_RUNNING":
            if not wait_for_any([self], timeout):
                raise TimeoutError("the task did not finish in time")
            status = self._status()
        if status == "TESS_OK":
            return None
        return exception_of(status, _core.ticket_outcome(self.handle, self.home))

    def outcome(self, timeout: float | None = None) -> Any:
        """Wait for the task, and return its result or raise its exception.

        Parameters
        ----------
        timeout : float, optional
            The maximum number of seconds to wait. By default there is no limit.

        Returns
        -------
        object
            The result.
        """
        if (error := self._error(timeout)) is not None:
            raise error
        return _core.ticket_outcome(self.handle, self.home)

    def cancel(self) -> bool:
        """Cancel the task, and wait until it has ended.

        Returns
        -------
        bool
            True if it was cancelled, and False if it had already finished or failed.
        """
        from concurrent.futures import CancelledError

        _core.ticket_cancel(self.handle)
        return isinstance(self._error(None), CancelledError)


class Promise:
    """A future of a client. As an argument it stands for its result."""

    def _task_in(self, dispatcher: Any) -> Any:
        """The run that makes the result."""
        raise NotImplementedError

    def _value(self, timeout: float | None = None) -> Any:
        """Wait for the result."""
        raise NotImplementedError

    def _as_argument(self) -> Any:
        """The handle of a ticket whose result is the same, as a plain value."""
        raise NotImplementedError
