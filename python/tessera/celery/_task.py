# SPDX-License-Identifier: Apache-2.0
"""The class of tasks."""

from __future__ import annotations

import functools
import inspect
from collections.abc import Callable, Iterable
from typing import Any

from tessera.celery import _current, _send, _trace, canvas, exceptions
from tessera.celery._content import SCALARS, as_json
from tessera.celery._current import local, plans
from tessera.celery._request import Context
from tessera.celery._settings import imported
from tessera.celery.result import AsyncResult


class _Setting:
    """An attribute whose default is a setting of the task's application."""

    def __init__(self, key: str) -> None:
        self._key = key

    def __get__(self, task: Any, owner: Any) -> Any:
        return None if task is None else task.app.conf[self._key]


def _checker(function: Callable[..., Any], name: str) -> Callable[..., Any]:
    """Return a function that does nothing, and has the same parameters."""
    try:
        declared = inspect.signature(function, follow_wrapped=False).parameters.values()
    except (TypeError, ValueError):
        return lambda *args, **kwargs: None
    bare = [
        one.replace(annotation=one.empty, default=one.empty if one.default is one.empty else None)
        for one in declared
    ]
    check: Any = eval(f"lambda {str(inspect.Signature(bare))[1:-1]}: None")
    check.__qualname__ = name
    return check  # type: ignore[no-any-return]


class Task:
    """A function that workers run. Calling it runs it here, and `delay` sends it to a worker."""

    MaxRetriesExceededError = exceptions.MaxRetriesExceededError
    OperationalError = exceptions.OperationalError

    name: Any = None
    max_retries: int | None = 3
    default_retry_delay: float = 180
    autoretry_for: Any = ()
    dont_autoretry_for: Any = ()
    retry_kwargs: Any = None
    retry_backoff: Any = False
    retry_backoff_max: float = 600
    retry_jitter = True
    throws: Any = ()
    typing = trail = abstract = True
    expires: Any = None
    queue: Any = None

    acks_late: Any = _Setting("task_acks_late")
    ignore_result: Any = _Setting("task_ignore_result")
    priority: Any = _Setting("task_default_priority")
    rate_limit: Any = _Setting("task_default_rate_limit")
    reject_on_worker_lost: Any = _Setting("task_reject_on_worker_lost")
    serializer: Any = _Setting("task_serializer")
    soft_time_limit: Any = _Setting("task_soft_time_limit")
    store_errors_even_if_ignored: Any = _Setting("task_store_errors_even_if_ignored")
    time_limit: Any = _Setting("task_time_limit")
    track_started: Any = _Setting("task_track_started")

    _app: Any = None

    def run(self, *args: Any, **kwargs: Any) -> Any:
        """The body of the task."""
        raise NotImplementedError("a task must define the method run")

    @property
    def app(self) -> Any:
        return self._app or _current.app()

    @property
    def request(self) -> Context:
        """The call of this task that the calling thread runs."""
        request = local.request
        while request is not None and request._task is not self:
            request = request._outer
        return Context() if request is None else request

    def push_request(self, *args: Any, **kwargs: Any) -> None:
        local.request = Context(*args, _task=self, _outer=local.request, **kwargs)

    def pop_request(self) -> None:
        local.request = local.request._outer

    def __setattr__(self, name: str, value: Any) -> None:
        super().__setattr__(name, value)
        plans.pop(self, None)

    def __getattr__(self, name: str) -> Any:
        is_lacking = name in ("add_to_chord", "backend", "send_event")
        text = f"{self.__class__.__name__!r} object has no attribute {name!r}"
        raise exceptions.NotSupported(f"Task.{name}") if is_lacking else AttributeError(text)

    @functools.cached_property
    def _body(self) -> Callable[..., Any]:
        return self.run

    def _add_autoretry(self) -> None:
        """`run` itself retries, since a subclass may call it from its own `__call__`."""
        if self.autoretry_for:
            vars(self)["run"] = functools.partial(_trace.with_autoretry, self, self._body)

    @functools.cached_property
    def _check_arguments(self) -> Callable[..., Any]:
        return _checker(self._body, self.name.rpartition(".")[2])

    @property
    def _hides_errors(self) -> bool:
        return self.ignore_result and not self.store_errors_even_if_ignored

    def __call__(self, /, *args: Any, **kwargs: Any) -> Any:
        request = local.request
        if request is not None and request._task is self and not request._is_entered:
            request._is_entered = True
            return self.run(*args, **kwargs)
        self.push_request(args=args, kwargs=kwargs, _is_entered=True)
        try:
            return self.run(*args, **kwargs)
        finally:
            self.pop_request()

    def delay(self, /, *args: Any, **kwargs: Any) -> AsyncResult:
        """Have a worker call the task with these arguments."""
        return self.apply_async(args, kwargs)

    def delay_on_commit(self, /, *args: Any, **kwargs: Any) -> None:
        """The same, once Django's current transaction is committed."""
        imported("django.db.transaction:on_commit")(lambda: self.delay(*args, **kwargs))

    def apply_async_on_commit(self, /, *args: Any, **options: Any) -> None:
        imported("django.db.transaction:on_commit")(lambda: self.apply_async(*args, **options))

    def apply_async(
        self, args: Any = None, kwargs: Any = None, task_id: Any = None, **options: Any
    ) -> AsyncResult:
        """The same as `delay`, with options such as countdown, eta, expires, queue and link."""
        args, kwargs = args or (), kwargs or {}
        if self.typing:
            self._check_arguments(*(None,) * ("is_fed" in options), *args, **kwargs)
        if not options and task_id is None and local.served is None and type(args) is tuple:
            plan = plans[self] if self in plans else plans.setdefault(self, _send.plan_of(self))
            if plan is not None and plan[0].send_task == plan[3]:  # a test may have replaced it
                if not SCALARS.issuperset(map(type, args)):
                    args = as_json(args)
                return _send.call(plan[0], plan[1], args, kwargs and as_json(kwargs), plan[2])
        if not self.app.conf.task_always_eager:
            given = options | {"task_id": task_id, "task_type": self}
            return self.app.send_task(self.name, args, kwargs, **given)  # type: ignore[no-any-return]
        if options.get("serializer", self.serializer) != "pickle":
            args, kwargs = as_json((args, kwargs))
        with _trace.without_joining():
            return self.apply(args, kwargs, task_id=task_id, **options)

    def apply(self, args: Any = None, kwargs: Any = None, **options: Any) -> AsyncResult:
        """Run the task in this process, with its retries and callbacks but without any delay."""
        return _trace.eagerly(self, args or (), kwargs or {}, options)

    def retry(
        self,
        args: Any = None,
        kwargs: Any = None,
        exc: BaseException | None = None,
        throw: bool = True,
        eta: Any = None,
        countdown: float | None = None,
        max_retries: int | None = None,
        **options: Any,
    ) -> exceptions.Retry:
        """Run the task again after this call. If it has no retries left, raise `exc`."""
        request = self.request
        if request.called_directly:
            raise exc or exceptions.Retry("Task can be retried")
        most = self.max_retries if max_retries is None else max_retries
        if most is not None and request.retries >= most:
            text = (
                f"Can't retry {self.name}[{request.id}] args:{request.args} kwargs:{request.kwargs}"
            )
            told = {"task_args": request.args, "task_kwargs": request.kwargs}
            raise exc or self.MaxRetriesExceededError(text, **told)
        when = eta or (self.default_retry_delay if countdown is None else countdown)
        changes = options | {"args": args, "kwargs": kwargs}
        retry = exceptions.Retry(exc=exc, when=when)
        request._retry = retry, {key: one for key, one in changes.items() if one is not None}
        if throw:
            raise retry
        return retry

    def replace(self, sig: Any) -> Any:
        """End this task, and let `sig` take its place: its id, its callbacks and its successors."""
        request, sig = self.request, canvas.signature(sig)
        if request.is_eager or request.called_directly:
            return sig.apply().get(disable_sync_subtasks=False)
        if isinstance(sig, canvas.group):
            queue = request._queue
            sig |= canvas.Signature("celery.accumulate", app=self.app, queue=queue)
        links = {"link": request.callbacks, "link_error": request.errbacks}
        links |= {key: request._header.get(key) for key in ("next", "body")}
        request._forward = sig.apply_async(alias=request.id, is_input=True, **links)
        raise exceptions.Ignore("Replaced by new task")

    def update_state(self, task_id: Any = None, state: Any = None, meta: Any = None) -> None:
        """Report the state of an unfinished task, by default of the one that is running."""
        request = self.request
        if isinstance(meta, BaseException):
            kind = meta.__class__
            meta = {
                "exc_type": kind.__name__,
                "exc_module": kind.__module__,
                "exc_message": meta.args,
            }
        if task_id not in (None, request.id):
            self.AsyncResult(task_id)._report(state, meta)
        elif request._number:
            request._report(state, meta)

    def AsyncResult(self, task_id: Any) -> AsyncResult:
        return AsyncResult(task_id, app=self.app)

    def signature(self, args: Any = None, *more: Any, **options: Any) -> canvas.Signature:
        return canvas.Signature(self, args, *more, **options)

    subtask = signature

    def s(self, /, *args: Any, **kwargs: Any) -> canvas.Signature:
        """Return a signature with these arguments."""
        return canvas.Signature(self, args, kwargs)

    def si(self, /, *args: Any, **kwargs: Any) -> canvas.Signature:
        """Return a signature that takes no further arguments."""
        return canvas.Signature(self, args, kwargs, immutable=True)

    def chunks(self, it: Iterable[Any], n: int) -> canvas.chunks:
        return canvas.chunks(self.s(), it, n)

    def map(self, it: Iterable[Any]) -> canvas.xmap:
        return canvas.xmap(self.s(), it)

    def starmap(self, it: Iterable[Any]) -> canvas.xstarmap:
        return canvas.xstarmap(self.s(), it)

    def before_start(self, task_id: str, args: Any, kwargs: Any) -> None:
        """Called by the worker before the task."""

    def on_success(self, retval: Any, task_id: str, args: Any, kwargs: Any) -> None:
        """Called by the worker when the task has returned."""

    def on_retry(self, exc: Any, task_id: str, args: Any, kwargs: Any, einfo: Any) -> None:
        """Called by the worker when the task is to be retried."""

    def on_failure(self, exc: Any, task_id: str, args: Any, kwargs: Any, einfo: Any) -> None:
        """Called by the worker when the task has raised an exception."""

    def after_return(
        self, status: str, retval: Any, task_id: str, args: Any, kwargs: Any, einfo: Any
    ) -> None:
        """Called by the worker after `on_success` or `on_failure`."""

    def __reduce__(self) -> tuple[Any, ...]:
        return _registered, (self.name,)

    def __repr__(self) -> str:
        return f"<@task: {self.name} of {self.app.main or '__main__'}>"


def _registered(name: str) -> Task:
    return _current.app().tasks[name]  # type: ignore[no-any-return]
