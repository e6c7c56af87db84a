# SPDX-License-Identifier: Apache-2.0
"""The tasks of an application as functions of a runner. _send.py and _outcome.py explain what they
take and give."""

import contextlib
import ctypes
import datetime
import functools
import logging
import math
import os
import signal
import threading
import time
from collections.abc import Iterator
from typing import Any

from tessera import _core
from tessera._distributed.calls import threads
from tessera._runtime import clock, tickets
from tessera._runtime.tickets import Keywords
from tessera._util.tagged import Failure
from tessera.celery import _content, _outcome, _send, _trace, exceptions, signals, states
from tessera.celery._content import SCALARS
from tessera.celery._current import local
from tessera.celery._outcome import Envelope
from tessera.celery._request import Context
from tessera.celery._task import Task
from tessera.celery.exceptions import SoftTimeLimitExceeded
from tessera.celery.result import AsyncResult

LOOK_SECONDS = 0.02

_deadlines: dict[int, float] = {}  # by thread
_overdue: set[int] = set()
_lock = threading.Lock()


def _raise_if_overdue(number: int, frame: Any) -> None:
    if threading.get_ident() in _overdue:
        _overdue.discard(threading.get_ident())
        raise SoftTimeLimitExceeded


def _interrupt(thread: int) -> None:
    if thread == threading.main_thread().ident:
        _overdue.add(thread)
        signal.pthread_kill(thread, signal.SIGUSR1)
    else:
        error = ctypes.py_object(SoftTimeLimitExceeded)
        ctypes.pythonapi.PyThreadState_SetAsyncExc(ctypes.c_ulong(thread), error)


def _watch() -> None:
    while True:
        clock.sleep(LOOK_SECONDS)
        with _lock:
            for thread in [one for one, end in _deadlines.items() if end <= clock.now()]:
                del _deadlines[thread]
                _interrupt(thread)


@functools.cache
def _start() -> None:
    threading.Thread(target=_watch, name="tessera-soft-limits", daemon=True).start()


@contextlib.contextmanager
def soft_limit(seconds: float) -> Iterator[None]:
    thread = threading.get_ident()
    if thread == threading.main_thread().ident:
        signal.signal(signal.SIGUSR1, _raise_if_overdue)
    _start()
    with _lock:
        _deadlines[thread] = clock.now() + seconds
    try:
        yield
    finally:
        with _lock:
            _deadlines.pop(thread, None)
            _overdue.discard(thread)


FAILS, IS_RETRIED, IS_CANCELLED = 0, 1, 2  # the verdicts of python/core/py_serve.c
KILLED = ("TESS_ETIMEOUT", "TESS_ELOST", "TESS_EMEMLIMIT")
NOT_RUN = {"state": states.PENDING, "stops": True}


class _Expired(Exception):
    pass


def _leaves(feed: Any, shape: Any) -> Iterator[tuple[Any, Any]]:
    """Yield the results in a feed with their ids. `shape` has the ids of a group, in lists."""
    if isinstance(shape, list):
        for pair in zip(feed, shape, strict=True):
            yield from _leaves(*pair)
    else:
        yield feed, shape


def _mapped(change: Any, feed: Any, shape: Any) -> Any:
    if isinstance(shape, list):
        return [_mapped(change, *pair) for pair in zip(feed, shape, strict=True)]
    return change(feed)


def _first_failure(value: Any) -> Failure | None:
    inner = map(_first_failure, value) if type(value) is list else ()
    return value if isinstance(value, Failure) else next(filter(None, inner), None)


def rate_of(limit: str | float | None) -> float:
    """Return the tasks per second for a rate such as "10/s", "100/m" or "5/h"."""
    count, _, unit = str(limit or 0).partition("/")
    rate = float(count) / {"": 1, "s": 1, "m": 60, "h": 3600}.get(unit, math.nan)
    if not (rate == 0 or rate >= 1e-9):
        raise ValueError(f'{limit!r} is not a rate such as "10/s", "100/m" or "5/h"')
    return rate


class Registration:
    """One task in one queue."""

    RETRY_PREFIX = b"\f"  # a report with this prefix is not logged

    def __init__(self, task: Task, queue: str) -> None:
        self._task, self._queue, self._conf = task, queue, task.app.conf
        self.rate = 0.0 if self._conf.worker_disable_rate_limits else rate_of(task.rate_limit)
        self._has_own_calls = type(task).apply_async is not Task.apply_async
        self._pickles = self._conf.result_serializer == "pickle"
        has_handlers = any(
            name in vars(task) or getattr(type(task), name) is not getattr(Task, name)
            for name in _trace.HANDLERS
        )
        options = (task.time_limit, task.soft_time_limit, task.track_started, task.ignore_result)
        is_logged = _trace.logger.isEnabledFor(logging.INFO)
        self._is_plain = not (has_handlers or any(options) or is_logged or self._pickles)

    def __call__(self, arguments: list[Any]) -> Any:
        request = Context.__new__(Context)
        kwargs = dict(arguments.pop()) if arguments and type(arguments[-1]) is Keywords else {}
        request._number, request.retries, _ = _core.request()  # type: ignore[misc]
        request._task, request._queue, request.called_directly = self._task, self._queue, False
        request.args, request.kwargs = arguments, kwargs
        local.served, local.may_join = request, False
        try:
            if "" in kwargs:
                request._header = kwargs.pop("")
            elif self._is_plain and not signals.of_tasks:
                return self._run_plainly(request)
            return self._run(request)
        except Exception as error:
            if not request._is_concluded and not isinstance(error, _Expired):
                _trace.log_failure(request, error)
            raise
        finally:
            local.served, local.request, local.may_join = None, None, True

    def _run_plainly(self, request: Context) -> Any:
        """The short way for a task that nothing watches."""
        local.request, request._is_entered = request, True
        try:
            value = self._task.run(*request.args, **request.kwargs)
        except Exception as error:
            return self._end(request, *_trace.concluded(self._task, request, error))
        if type(value) in SCALARS and request._retry is None and "children" not in vars(request):
            return value
        request._encode = self._encode
        return self._end(request, *_trace.concluded(self._task, request, None, value))

    def _forward(self, request: Context, header: dict[str, Any]) -> Envelope:
        """Submit the task again with another header, and end this one by pointing to that."""
        header = header | {"id": request.id, "retries": request.retries, "is_input": True}
        message = request.args, request.kwargs, header
        return Envelope(
            forward=_send.submit(self._task.app, self._task.name, self._queue, message).id
        )

    def _wait_further(self, request: Context) -> Envelope:
        """A task of the feed was replaced, so this one has to wait for the replacement."""

        def awaited(value: Any) -> Any:
            if isinstance(value, Failure):
                return Envelope(failure=list(value))
            is_forward = type(value) is Envelope and "forward" in value
            return (
                AsyncResult(value["forward"], app=self._task.app)._ticket() if is_forward else value
            )

        header = {key: value for key, value in request._header.items() if key != "before"}
        header["feed"] = _mapped(awaited, header["feed"], header.get("feed_ids"))
        return self._forward(request, header)

    def _fail_chord(self, request: Context, failure: Failure, name: str) -> None:
        if (before := _first_failure(request._header.get("before"))) is not None:
            raise _outcome.failed(*before).result
        cause = _outcome.failed(*failure).result
        error = exceptions.ChordError(f"Dependency {name} raised {cause!r}")
        _trace.call_errbacks(self._task.app, request, error, None)
        raise error from cause

    def _take_feed(self, request: Context) -> Envelope | None:
        """Return how the task ends if it cannot run. Otherwise replace the feed by its values."""
        header = request._header
        recognized = functools.partial(_outcome.recognized, may_be_old="is_marked" not in header)
        header["feed"] = _mapped(recognized, header["feed"], header.get("feed_ids"))
        pairs = list(_leaves(header["feed"], header.get("feed_ids")))
        envelopes = [value for value, _ in pairs if type(value) is Envelope]
        if any("forward" in one for one in envelopes):
            return self._wait_further(request)
        for value, name in pairs:
            if isinstance(value, Failure) or (type(value) is Envelope and "failure" in value):
                failure = value if isinstance(value, Failure) else Failure(*value["failure"])
                self._fail_chord(request, failure, name)
        if not pairs and (before := _first_failure(header.get("before"))) is not None:
            raise _outcome.failed(*before).result
        if any("stops" in one for one in envelopes):
            return Envelope(NOT_RUN)
        return None

    def _unpack(self, request: Context) -> None:
        def opened(value: Any) -> Any:
            return _outcome.value_in(value, self._conf) if type(value) is Envelope else value

        header = request._header
        if "pickled" in header:
            args, request.kwargs = _content.unpickled(header["pickled"], self._conf.accept_content)
            request.args = list(args)
        if header.get("is_fed"):
            request.args = [_mapped(opened, header["feed"], header.get("feed_ids")), *request.args]

    def _run(self, request: Context) -> Any:
        task, header = self._task, request._header
        request.retries += header.get("retries", 0)
        if "feed" in header and (ending := self._take_feed(request)) is not None:
            return ending
        if header.get("expires", float("inf")) < time.time():
            raise _Expired
        if task.time_limit and "time_limit" not in header:  # the caller did not know of it
            unfed = {
                key: value for key, value in header.items() if key not in ("countdown", "before")
            }
            return self._forward(request, unfed | {"time_limit": task.time_limit})
        self._unpack(request)
        _trace.logger.info("Task %s[%s] received", request.shadow or task.name, request.id)
        if task.track_started and not self._ignores(request):
            request._report(states.STARTED, {"pid": os.getpid(), "hostname": request.hostname})
        seconds = header.get("soft_time_limit") or task.soft_time_limit
        limit = soft_limit(seconds) if seconds else contextlib.nullcontext()
        request._encode = self._encode
        return self._end(request, *_trace.run(task, request, limit))

    def _ignores(self, request: Context) -> bool:
        return bool(request._header.get("ignore_result", self._task.ignore_result))

    def _encode(self, request: Context, value: Any) -> Any:
        if self._ignores(request) and not request._header.get("is_input"):
            value = None
        return _content.pickled(value) if self._pickles else _content.as_json(value)

    def _again(self, request: Context, retries: int, changes: dict[str, Any]) -> Envelope:
        """Send the task anew, with other arguments or options."""
        header, task = request._header, self._task
        kept = {key: header[key] for key in (*_send.CARRIED, "link", "link_error") if key in header}
        kept.pop("is_fed", None)
        if "pickled" in header:
            kept["serializer"] = "pickle"
        options = kept | {"queue": self._queue, "expires": request.expires} | changes
        args, kwargs = options.pop("args", request.args), options.pop("kwargs", request.kwargs)
        options |= {"alias": request.id, "retries": retries, "is_input": True}
        options |= {"parent_id": request.parent_id, "add_to_parent": False, "task_id": request.id}
        return Envelope(forward=task.apply_async(args, kwargs, **options).id)

    def _end(self, request: Context, state: str, value: Any) -> Any:
        """Return the result of a task that has run, or raise its failure."""
        if request._forward is not None:
            return Envelope(forward=request._forward.id)
        is_watched = self._has_own_calls or signals.before_task_publish.receivers
        if state == states.RETRY and (request._retry[1] or is_watched):
            when = "countdown" if isinstance(value.when, (int, float)) else "eta"
            return self._again(request, request.retries + 1, request._retry[1] | {when: value.when})
        if state == states.REJECTED and value.requeue:
            return self._again(request, request.retries, {})
        if state in (states.FAILURE, states.RETRY, states.REJECTED):
            raise value
        if state != states.SUCCESS:
            shown, meta = request._reported or (states.PENDING, None)
            return Envelope(NOT_RUN, state=shown, value=meta)
        envelope: dict[str, Any] = {}
        if self._ignores(request):
            envelope["state"] = states.PENDING
        if "next" in request._header and not request.chain:
            envelope["stops"] = True
        if vars(request).get("children"):
            envelope["children"] = _content.as_json(request.children)
        if self._pickles:
            return Envelope(envelope, pickled=request._encoded)
        return Envelope(envelope, value=request._encoded) if envelope else request._encoded

    def judge(self, error: BaseException) -> tuple[int, int, bytes]:
        """Return the verdict on an exception, the pause before a retry, and the message."""
        if isinstance(error, _Expired):
            return IS_CANCELLED, 0, b"expired"
        verdict, pause = FAILS, 0
        if isinstance(error, exceptions.Retry):
            when = error.when or 0
            is_moment = isinstance(when, (datetime.datetime, str))
            seconds = _send.timestamp(when) - time.time() if is_moment else when
            verdict, pause = IS_RETRIED, min(max(1, int(1000 * seconds + 1)), tickets.UINT32_MAX)
            error = error.exc or error
        report = threads.detailed_report_of(threads.without_own_frames(error))
        if verdict == IS_RETRIED:
            report = self.RETRY_PREFIX + report
        return verdict, pause, report


class BareRegistration(Registration):
    """A task under its bare name, for C and for futures. They send no header, and open no envelope."""

    RETRY_PREFIX = b""  # the report becomes the failure if the call has no retries left

    def __init__(self, task: Task, queue: str) -> None:
        super().__init__(task, queue)
        self._pickles = False

    def __call__(self, arguments: list[Any]) -> Any:
        threads.process.prepare()
        keywords = arguments.pop() if arguments and type(arguments[-1]) is Keywords else Keywords()
        keywords.pop("", None)  # a result that the call has only waited for
        if self._task.ignore_result:  # this caller has asked for the result
            keywords[""] = {"ignore_result": False}
        outcome = super().__call__([*arguments, keywords])
        if type(outcome) is not Envelope:
            return outcome
        return self._await(outcome["forward"]) if "forward" in outcome else outcome.get("value")

    def _await(self, name: str) -> Any:
        """Return the result of the task that has taken this one's place, or raise its failure."""
        result = AsyncResult(name, app=self._task.app)
        while (meta := result._settle()) is None:
            if _core.request()[2]:  # type: ignore[index]
                result.revoke(terminate=True)
            result._pause(tickets.SLICE_SECONDS)
        try:
            if meta.state == states.PENDING:  # an ignored result, which the envelope still has
                return _outcome.value_in(result._ticket().outcome(), self._conf)
            return result.maybe_throw() if meta.state in states.READY_STATES else None
        finally:
            result.forget()


class ErrbackRegistration:
    """Calls the error callbacks of a task that was killed."""

    rate = 0.0

    def __init__(self, app: Any) -> None:
        self._app = app

    def __call__(self, arguments: list[Any]) -> None:
        header = arguments[0][""]
        outcome, is_inherited = header["watched"], _first_failure(header["before"]) is not None
        if isinstance(outcome, Failure) and outcome.status in KILLED and not is_inherited:
            request = Context(_header=header, task=header["task"], called_directly=False)
            _trace.call_errbacks(self._app, request, _outcome.failed(*outcome).result, None)

    def judge(self, error: BaseException) -> tuple[int, int, bytes]:
        return FAILS, 0, threads.report_of(error)


def queues_of(app: Any) -> list[str]:
    """Return the queues that a worker serves by default."""
    return list(_send.declared(app.conf)) or [app.conf.task_default_queue]


def registrations_of(app: Any, queues: list[str]) -> dict[str, Any]:
    """Return the functions for the runner, by their names."""
    registrations: dict[str, Any] = {}
    for queue in queues:
        registrations[_send.function_name(_send.ERRBACK_TASK, queue)] = ErrbackRegistration(app)
        for name, task in app.tasks.items():
            registrations[_send.function_name(name, queue)] = Registration(task, queue)
    for name, task in app.tasks.items():
        # A route that cannot be followed is reported to those who call the task.
        with contextlib.suppress(exceptions.NotSupported, exceptions.QueueNotFound):
            queue = _send.usual_queue(task)
            if queue in queues and queue != _send.FUNCTIONS and not name.startswith("celery."):
                registrations[name] = BareRegistration(task, queue)
    return registrations
