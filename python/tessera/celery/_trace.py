# SPDX-License-Identifier: Apache-2.0
"""One run of a task with its handlers, signals and callbacks, on a worker or in eager mode."""

import contextlib
import functools
import inspect
import logging
import random
import time
import traceback
from collections.abc import Callable, Mapping
from typing import Any

from tessera._util import scoped
from tessera.celery import _ids, signals, states
from tessera.celery._current import local
from tessera.celery._request import Context
from tessera.celery._send import listed
from tessera.celery.canvas import group, signature
from tessera.celery.exceptions import EncodeError, Ignore, Reject, Retry
from tessera.celery.result import EagerResult

logger = logging.getLogger("celery.app.trace")
logger.addHandler(logging.NullHandler())

HANDLERS = ("before_start", "on_success", "on_retry", "on_failure", "after_return", "__call__")


class ExceptionInfo:
    """The `einfo` of handlers."""

    def __init__(self, error: BaseException) -> None:
        self.type, self.exception, self.tb = type(error), error, error.__traceback__
        self.exc_info = self.type, error, self.tb

    @functools.cached_property
    def traceback(self) -> str:
        return "".join(traceback.format_exception(self.exception))

    def __str__(self) -> str:
        return self.traceback


def without_joining() -> contextlib.AbstractContextManager[None]:
    return scoped.attribute(local, "may_join", False)


def with_autoretry(task: Any, run: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Any:
    """Call the body of a task, and retry it for the exceptions of `autoretry_for`."""
    passed_on: tuple[type[BaseException], ...] = (Ignore, Retry, *task.dont_autoretry_for)
    try:
        return run(*args, **kwargs)
    except passed_on:
        raise
    except tuple(task.autoretry_for) as error:
        options = dict(task.retry_kwargs or {})
        if task.retry_backoff:
            doubled = max(1, int(task.retry_backoff)) * 2 ** min(task.request.retries, 64)
            pause = min(doubled, int(task.retry_backoff_max))
            options["countdown"] = random.randrange(pause + 1) if task.retry_jitter else pause
        raise task.retry(exc=error, **options) from error


def _takes_failure(errback: Any) -> bool:
    """Whether an error callback takes the request, the exception and the traceback."""
    if errback.subtask_type or errback.task not in errback.app.tasks:
        return False
    function = errback.type._body
    parameters = inspect.signature(function).parameters.values()
    count = sum(2 if one.kind is one.VAR_POSITIONAL else 1 for one in parameters)
    return count > 1 and not inspect.ismethod(function)


def _guarded(handler: Callable[..., Any], *args: Any) -> None:
    """The outcome of a task stands, whatever the code that hears of it does."""
    try:
        handler(*args)
    except Exception:
        logger.exception("%r raised after its task had ended", handler)


def _follow(request: Context, callback: Any, value: Any) -> None:
    if request.is_eager:
        callback.apply((value,))
    else:
        callback.apply_async((value,))


def call_errbacks(app: Any, request: Context, error: BaseException, trace: str | None) -> None:
    """As in Celery, those that take the failure are called here, and others get the task's id."""
    for errback in (signature(one, app=app) for one in request.errbacks or ()):
        if _takes_failure(errback):
            _guarded(errback, request, error, trace)
        else:
            _guarded(_follow, request, errback, request.id)


def log_failure(request: Context, error: BaseException) -> None:
    told = request.shadow or request.task, request.id, error
    logger.error("Task %s[%s] raised unexpected: %r", *told, exc_info=error)


def _notify(task: Any, request: Context, state: str, value: Any, seconds: float) -> None:
    call, label = (request.id, request.args, request.kwargs), request.shadow or task.name
    info = None if state == states.SUCCESS else ExceptionInfo(value)
    if info is None:
        callbacks = [signature(one, app=task.app) for one in request.callbacks or ()]
        for callback in [group(callbacks)] if len(callbacks) > 1 else callbacks:
            _follow(request, callback, value)
        _guarded(task.on_success, value, *call)
        signals.task_success.send(task, result=value)
        logger.info("Task %s[%s] succeeded in %ss: %.1024r", label, request.id, seconds, value)
    elif state == states.RETRY:
        _guarded(task.on_retry, value.exc, *call, info)
        signals.task_retry.send(task, request=request, reason=value, einfo=info)
        logger.info("Task %s[%s] retry: %s", label, request.id, value)
    elif state == states.FAILURE:
        call_errbacks(task.app, request, value, info.traceback)
        _guarded(task.on_failure, value, *call, info)
        told = {"task_id": request.id, "args": request.args, "kwargs": request.kwargs}
        signals.task_failure.send(task, exception=value, traceback=info.tb, einfo=info, **told)
        if isinstance(value, tuple(task.throws)):
            logger.info("Task %s[%s] raised expected: %r", label, request.id, value)
        else:
            log_failure(request, value)
    if state in states.READY_STATES:
        _guarded(task.after_return, state, value, *call, info)


def concluded(
    task: Any, request: Context, error: Exception | None, value: Any = None, seconds: float = 0
) -> tuple[str, Any]:
    """Tell all who listen how the function has ended. Return the state and the value or error."""
    state = states.SUCCESS
    if error is None and request._retry is None and request._encode is not None:
        try:
            request._encoded = request._encode(request, value)
        except EncodeError as refusal:
            error = refusal
    if isinstance(error, Retry) and request._retry is None:
        request._retry = error, {}
    if request._retry is not None:  # it holds even if the task has caught the Retry
        state, value = states.RETRY, request._retry[0]
    elif error is not None:
        kinds = ((Ignore, states.IGNORED), (Reject, states.REJECTED), (Exception, states.FAILURE))
        state, value = next(name for kind, name in kinds if isinstance(error, kind)), error
    request._is_concluded = True
    _notify(task, request, state, value, seconds)
    return state, value


def run(task: Any, request: Context, limit: Any) -> tuple[str, Any]:
    """Return the state and the value or exception. The function runs inside the context `limit`."""
    told = {"task_id": request.id, "task": task, "args": request.args, "kwargs": request.kwargs}
    request._outer, local.request, start = local.request, request, time.monotonic()
    try:
        signals.task_prerun.send(task, **told)
        error, value = None, None
        try:
            with limit:
                task.before_start(request.id, request.args, request.kwargs)
                value = task(*request.args, **request.kwargs)
        except Exception as raised:
            error = raised
        state, value = concluded(task, request, error, value, time.monotonic() - start)
        signals.task_postrun.send(task, retval=value, state=state, **told)
        return state, value
    finally:
        local.request = request._outer


def eagerly(task: Any, args: Any, kwargs: Any, options: Mapping[str, Any]) -> EagerResult:
    """Run a task in this process until it asks for no further retry."""
    header = {key: listed(options.get(key)) for key in ("link", "link_error")}
    told = {"id": options.get("task_id") or _ids.uuid(), "headers": options.get("headers") or {}}
    told |= {"group_id": options.get("group_id"), "priority": options.get("priority")}
    call = {"args": args, "kwargs": kwargs, "retries": options.get("retries") or 0}
    while True:
        request = Context(call, _task=task, _header=header | told)
        request.update(called_directly=False, is_eager=True)
        state, value = run(task, request, contextlib.nullcontext())
        if state != states.RETRY:
            break
        changes = {key: one for key, one in request._retry[1].items() if key in call}
        call |= changes | {"retries": request.retries + 1}
    throws = options.get("throw")
    if state == states.FAILURE and (
        task.app.conf.task_eager_propagates if throws is None else throws
    ):
        raise value
    trace = ExceptionInfo(value).traceback if state == states.FAILURE else None
    is_empty = state in (states.IGNORED, states.REJECTED)
    return EagerResult(request.id, None if is_empty else value, state, trace)
