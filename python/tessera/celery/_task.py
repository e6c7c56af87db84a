# SPDX-License-Identifier: Apache-2.0
"""The class of tasks."""

from __future__ import annotations

import functools
import inspect
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from tessera.celery import _current, _send, _trace, canvas, exceptions
from tessera.celery._content import SCALARS, as_json
from tessera.celery._current import local, plans
from tessera.celery._request import Context
from tessera.celery._settings import imported
from tessera.celery._task_methods import Handlers, Signatures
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
    except TypeError, ValueError:
        return lambda *args, **kwargs: None
    bare = [
        one.replace(annotation=one.empty, default=one.empty if one.default is one.empty else None)
        for one in declared
    ]
    check: Any = eval(f"lambda {str(inspect.Signature(bare))[1:-1]}: None")
    check.__qualname__ = name
    return check  # type: ignore[no-any-return]


class Task(Handlers, Signatures):
    """A function that workers run. `Celery.task` creates one.

    Calling a task runs it in this process, and `delay` sends the call to a worker. You can set the
    attributes as options of `Celery.task` or in a subclass.

    Attributes
    ----------
    name : str
        The name by which the task is called.
    max_retries : int or None
        The maximum number of retries: 3 by default, and None for no limit.
    default_retry_delay : float
        The seconds before a retry, 180 by default.
    autoretry_for, dont_autoretry_for : tuple of type
        The exceptions that cause a retry, and those that do not.
    retry_backoff, retry_backoff_max, retry_jitter
        Whether the delay of automatic retries grows, its limit in seconds, and whether it is
        randomized.
    time_limit, soft_time_limit : float
        The seconds after which the task is killed, or receives `SoftTimeLimitExceeded`.
    rate_limit : str
        A rate such as "10/s". It applies to the whole cluster, not to each worker as in Celery.
    ignore_result : bool
        Whether the result is discarded.
    store_errors_even_if_ignored : bool
        Whether a failure is stored although `ignore_result` is true.
    track_started : bool
        Whether a running task has the state "STARTED".
    queue, priority, expires, serializer
        Defaults for these options of `apply_async`.

    Notes
    -----
    A task runs again if its process dies. After five such deaths it fails with `WorkerLostError`.
    """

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
    __name__: str  # of the function, if the task was made of one
    __wrapped__: Callable[..., Any]

    def run(self, *args: Any, **kwargs: Any) -> Any:
        """Run the body of the task. A subclass defines this method.

        Parameters
        ----------
        *args
            The positional arguments of the task.
        **kwargs
            The keyword arguments of the task.

        Returns
        -------
        object
            The result of the task.
        """
        raise NotImplementedError("a task must define the method run")

    @property
    def app(self) -> Any:
        """The application that the task belongs to."""
        return self._app or _current.app()

    @property
    def request(self) -> Context:
        """The `Context` of the call of this task that the current thread is running."""
        request = local.request
        while request is not None and request._task is not self:
            request = request._outer
        return Context() if request is None else request

    def push_request(self, *args: Any, **kwargs: Any) -> None:
        """Set `request` for this thread until `pop_request`, for example in a test.

        Parameters
        ----------
        *args
            A mapping of attributes of the request.
        **kwargs
            More attributes, such as `id` and `retries`.
        """
        local.request = Context(*args, _task=self, _outer=local.request, **kwargs)

    def pop_request(self) -> None:
        """Restore the request that was current before `push_request`."""
        local.request = local.request._outer

    def __setattr__(self, name: str, value: Any) -> None:
        super().__setattr__(name, value)
        plans.pop(self, None)

    if not TYPE_CHECKING:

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
    def _tessera_task(self) -> Any:
        """The name under which a client submits it as a future."""
        return self.name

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
        """Send a call to the workers.

        Parameters
        ----------
        *args
            The positional arguments of the task.
        **kwargs
            The keyword arguments of the task.

        Returns
        -------
        AsyncResult
            The pending result.

        Notes
        -----
        Unlike in Celery, this method may return just before the scheduler has the call. Reading the
        `id` of the result waits for that, and so does the exit of the program.

        Examples
        --------
        >>> from tessera.celery import Celery
        >>> app = Celery("demo", task_always_eager=True)
        >>> @app.task
        ... def add(x, y):
        ...     return x + y
        >>> add.delay(1, y=2).get()
        3
        """
        return self.apply_async(args, kwargs)

    def delay_on_commit(self, /, *args: Any, **kwargs: Any) -> None:
        """Send a call when Django's current transaction is committed.

        Parameters
        ----------
        *args
            The positional arguments of the task.
        **kwargs
            The keyword arguments of the task.
        """
        imported("django.db.transaction:on_commit")(lambda: self.delay(*args, **kwargs))

    def apply_async_on_commit(self, /, *args: Any, **options: Any) -> None:
        """Call `apply_async` when Django's current transaction is committed.

        Parameters
        ----------
        *args
            Positional arguments of `apply_async`.
        **options
            Options of `Task.apply_async`.
        """
        imported("django.db.transaction:on_commit")(lambda: self.apply_async(*args, **options))

    def apply_async(
        self, args: Any = None, kwargs: Any = None, task_id: Any = None, **options: Any
    ) -> AsyncResult:
        """Send a call to the workers, with options.

        Parameters
        ----------
        args : tuple or list, optional
            The positional arguments of the task.
        kwargs : dict, optional
            The keyword arguments of the task.
        task_id : str, optional
            The ID for the call. It must not belong to an unfinished task.
        **options
            `countdown` (seconds) or `eta` (a datetime, by default in UTC) delays the start, and
            after `expires` the call no longer starts. `queue`, `routing_key` and `priority` select
            the queue and the order. `link` and `link_error` are signatures to call on success and
            on failure. `time_limit`, `soft_time_limit`, `ignore_result`, `headers`, `shadow` and
            `serializer` ("json" or "pickle") are supported too. Any other option is logged as
            having no effect.

        Returns
        -------
        AsyncResult
            The pending result.

        Notes
        -----
        The arguments may have up to 32 MiB. Unlike in Celery, they can include sets and NumPy
        arrays with the "json" serializer.

        Examples
        --------
        >>> from tessera.celery import Celery
        >>> app = Celery("demo", task_always_eager=True)
        >>> @app.task
        ... def add(x, y):
        ...     return x + y
        >>> add.apply_async((1, 2), priority=5).get()
        3
        """
        args, kwargs = args or (), kwargs or {}
        if self.typing:
            parent_result = (None,) if "is_fed" in options else ()
            self._check_arguments(*parent_result, *args, **kwargs)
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
        """Run a call in this process, with its retries and callbacks but without any delay.

        Parameters
        ----------
        args : tuple or list, optional
            The positional arguments of the task.
        kwargs : dict, optional
            The keyword arguments of the task.
        **options
            Options of `apply_async`. With `throw=True`, an exception is raised instead of stored.

        Returns
        -------
        EagerResult
            The finished result.

        Examples
        --------
        >>> from tessera.celery import Celery
        >>> app = Celery("demo", task_always_eager=True)
        >>> @app.task
        ... def add(x, y):
        ...     return x + y
        >>> add.apply((1, 2)).state
        'SUCCESS'
        """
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
        """Ask for the running task to be called again.

        Parameters
        ----------
        args : tuple or list, optional
            New positional arguments. The default is the current ones.
        kwargs : dict, optional
            New keyword arguments. The default is the current ones.
        exc : Exception, optional
            The reason. It is raised if no retries are left, or if the task was called directly.
        throw : bool, default True
            Whether to raise the `Retry` exception instead of returning it.
        eta : datetime, optional
            The time of the next attempt.
        countdown : float, optional
            The seconds until the next attempt. The default is `default_retry_delay`.
        max_retries : int, optional
            A limit to use instead of the task's `max_retries`.
        **options
            Options of `Task.apply_async`.

        Returns
        -------
        Retry
            The exception, if `throw` is false.

        Raises
        ------
        MaxRetriesExceededError
            If no retries are left and `exc` is not given.

        Examples
        --------
        >>> from tessera.celery import Celery
        >>> @Celery("demo").task(bind=True)
        ... def flaky(self):
        ...     if self.request.retries < 2:
        ...         raise self.retry(countdown=1)
        ...     return self.request.retries
        >>> flaky.apply().get()
        2
        """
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
        """End the running task, and let another call take over its ID and its successors.

        Parameters
        ----------
        sig : Signature
            The replacement, which may be a workflow.

        Returns
        -------
        object
            In an eager or direct call, the result of `sig`. On a worker, this method raises
            `Ignore` instead of returning.
        """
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
        """Report the progress of an unfinished task.

        Parameters
        ----------
        task_id : str, optional
            The ID of the task. The default is the running one.
        state : str, optional
            The state to report, such as "PROGRESS".
        meta : object, optional
            Data that callers see as `info` of the result.

        Notes
        -----
        Unlike in Celery, this has no effect on a task that has ended, and the state is lost if the
        scheduler restarts.
        """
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
        """Return the result object for a task ID.

        Parameters
        ----------
        task_id : str
            The ID of the call.

        Returns
        -------
        AsyncResult
            The result object.
        """
        return AsyncResult(task_id, app=self.app)

    def __reduce__(self) -> tuple[Any, ...]:
        return _registered, (self.name,)

    def __repr__(self) -> str:
        return f"<@task: {self.name} of {self.app.main or '__main__'}>"


def _registered(name: str) -> Task:
    return _current.app().tasks[name]  # type: ignore[no-any-return]
