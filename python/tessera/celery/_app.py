# SPDX-License-Identifier: Apache-2.0
"""The application: its settings and its tasks."""

from __future__ import annotations

import functools
import importlib
import importlib.util
import os
import sys
from collections.abc import Callable, Iterable, Mapping
from typing import TYPE_CHECKING, Any, Self, cast, overload

from tessera.celery import _current, _send, _task, canvas, exceptions, result, signals
from tessera.celery._configured import Configured
from tessera.celery._current import Proxy
from tessera.celery._settings import Settings, imported
from tessera.celery._task import Task

if TYPE_CHECKING:
    from tessera.celery._control import Control

    pass


class Registry(dict[str, Task]):
    """The tasks of an application by name."""

    NotRegistered = exceptions.NotRegistered

    def __missing__(self, name: str) -> Task:
        raise exceptions.NotRegistered(name)


def _map(task: Any, it: Any) -> list[Any]:
    return [canvas.signature(task)(item) for item in it]


def _starmap(task: Any, it: Any) -> list[Any]:
    return [canvas.signature(task)(*row) for row in it]


# Functions and options that every application makes a task of.
SHARED: list[tuple[Callable[..., Any], dict[str, Any]]] = [
    (_map, {"name": "celery.map"}),
    (_starmap, {"name": "celery.starmap"}),
    (lambda values: values, {"name": "celery.accumulate"}),
    (_send.relay, {"name": _send.RELAY_TASK, "bind": True}),
]


SCRIPT_MODULE = "__tessera_main__"  # the name of the main program when a runner loads it

# Options of a task that would change its meaning. Any other becomes an attribute, as in Celery.
REFUSED_OPTIONS = ("pydantic", "Request", "Strategy")
# Attributes of a task, and the value that alone is true here.
FIXED_OPTIONS = {"acks_late": True, "reject_on_worker_lost": True, "compression": None}


class Celery(Configured):
    """An application, which holds settings and a registry of tasks.

    Parameters
    ----------
    main : str, optional
        The name that replaces "__main__" in the names of tasks.
    broker : str, optional
        The URL of a broker. It is never contacted. A Redis URL makes 0 the highest priority, as it
        is with Redis.
    backend : str, optional
        The URL of a result backend. It is never contacted, and results are stored even without it.
    include : list of str, optional
        Modules that the workers import.
    config_source : object, optional
        A source of settings, as for `config_from_object`.
    namespace : str, optional
        The prefix of the names of the settings in that source, such as "CELERY".
    task_cls : type or str, optional
        The base class of the application's tasks.
    set_as_current : bool, default True
        Whether this becomes the current application.
    strict_typing : bool, default True
        Whether arguments are checked against a task's signature before a call is sent.
    **settings
        Settings, such as `task_always_eager=True`. Celery's arguments `loader`, `amqp`, `events`,
        `log`, `control`, `tasks` and `fixups` raise `NotSupported`.

    Attributes
    ----------
    conf : mapping
        The settings, as keys and as attributes. A warning names any that have no effect.

    Notes
    -----
    Calls go to the scheduler of an open `Client`, or else to that of `TESSERA_SCHEDULER`, or else
    to the one on this machine.

    Examples
    --------
    >>> from tessera.celery import Celery
    >>> app = Celery("demo", task_always_eager=True)
    >>> @app.task
    ... def add(x, y):
    ...     return x + y
    >>> app.conf.task_default_queue
    'celery'
    """

    GroupResult = result.GroupResult
    ResultSet = result.ResultSet

    def __init__(
        self,
        main: str | None = None,
        *,
        broker: str | None = None,
        backend: str | None = None,
        include: Iterable[str] | None = None,
        config_source: Any = None,
        namespace: str | None = None,
        task_cls: Any = None,
        set_as_current: bool = True,
        strict_typing: bool = True,
        **settings: Any,
    ) -> None:
        self.main, self.namespace, self.conf = main, namespace, Settings(self._configure)
        base = imported(task_cls) or Task
        self.Task: Any = type("Task", (base,), {"_app": self, "typing": strict_typing})
        self.on_configure, self.on_after_configure = signals.Signal(), signals.Signal()
        self.on_after_finalize = signals.Signal()
        self.configured = self.finalized = self._is_announced = False
        self._source, self._tasks = (config_source, False), Registry()
        self._discoveries: list[Callable[[], None]] = []
        for name in ("loader", "amqp", "events", "log", "control", "tasks", "fixups"):
            if settings.pop(name, None):
                raise exceptions.NotSupported(f"the argument {name} of Celery()")
        given = {"broker_url": broker, "result_backend": backend, "include": include}
        self.conf.update(settings | {key: value for key, value in given.items() if value})
        _current.apps.insert(len(_current.apps) if set_as_current else 0, self)

    def set_current(self) -> None:
        """Make this the application that shared tasks and signatures by name use."""
        _current.apps.remove(self)
        _current.apps.append(self)

    set_default = set_current

    def gen_task_name(self, name: str, module: str) -> str:
        """Return the default name of a task. A subclass may override this.

        Parameters
        ----------
        name : str
            The name of the function.
        module : str
            The name of its module.

        Returns
        -------
        str
            "module.name", with `main` in place of the main module.
        """
        is_main = module in ("__main__", SCRIPT_MODULE)
        return f"{(self.main or '__main__') if is_main else module}.{name}"

    @overload
    def task(self, function: Callable[..., Any], /, **options: Any) -> _task.Task: ...
    @overload
    def task[Base: Task](
        self, /, *, base: type[Base], **options: Any
    ) -> Callable[[Callable[..., Any]], Base]: ...
    @overload
    def task(self, /, **options: Any) -> Callable[[Callable[..., Any]], _task.Task]: ...
    def task(self, function: Any = None, /, **options: Any) -> Any:
        """Turn a function into a task. Use it as `@app.task` or `@app.task(bind=True)`.

        Parameters
        ----------
        function : callable, optional
            The function. If you omit it, the result is a decorator.
        **options
            `name` is the name of the task, and `base` its base class. With `bind=True`, the
            function receives the task as its first argument. Other options become attributes; see
            `Task`.

        Returns
        -------
        Task
            The task, or the decorator. If the name is taken, the existing task is returned.

        Notes
        -----
        The options `pydantic`, `Request` and `Strategy` raise `NotSupported`. You cannot turn off
        `acks_late` or `reject_on_worker_lost`.

        Examples
        --------
        >>> from tessera.celery import Celery
        >>> app = Celery("demo", task_always_eager=True)
        >>> @app.task
        ... def add(x, y):
        ...     return x + y
        >>> add.name
        'demo.add'
        """
        if function is None:
            return functools.partial(self.task, **options)
        name = options.pop("name", None) or self.gen_task_name(
            function.__name__, function.__module__
        )
        base, is_bound = (
            imported(options.pop("base", None)) or self.Task,
            options.pop("bind", False),
        )
        for key in REFUSED_OPTIONS:
            if options.get(key):
                raise exceptions.NotSupported(f"the task option {key}, which {name} has")
        if name in self._tasks:
            return self._tasks[name]
        own = {"name": name, "run": function if is_bound else staticmethod(function), "_app": self}
        about = {"__doc__": function.__doc__, "__module__": function.__module__}
        task = type(function.__name__, (base,), options | own | about)()
        vars(task).update(__name__=function.__name__, __wrapped__=task.run)
        return self.register_task(task)

    def register_task(self, task: Any) -> Any:
        """Add a task that is defined as a class.

        Parameters
        ----------
        task : Task or type
            A subclass of `Task`, or an instance of one.

        Returns
        -------
        Task
            The registered instance.
        """
        task = task() if isinstance(task, type) else task
        kind = type(task)
        task.name = task.name or self.gen_task_name(kind.__name__, kind.__module__)
        task._app, self._tasks[task.name] = self, task
        task._add_autoretry()
        if self.finalized:
            self._annotate(task)
        return task

    def _annotate(self, task: Task) -> None:
        for source in _send.listed(self.conf.task_annotations):
            if isinstance(source, Mapping):
                changes = {**source.get(task.name, {}), **source.get("*", {})}
            else:
                annotator = imported(source)
                changes = (annotator() if isinstance(annotator, type) else annotator).annotate(task)
            for key, value in (changes or {}).items():
                setattr(type(task), key, value)
        task._add_autoretry()
        for key, value in FIXED_OPTIONS.items():
            if vars(type(task)).get(key, value) not in (value, None):
                _current.say_once(f"the task option {key}={getattr(task, key)!r} has no effect")

    def finalize(self) -> None:
        """Load the settings, add the shared tasks, and apply `task_annotations`.

        This happens automatically when the application is first used.
        """
        if not self.finalized:
            self._configure()
            for function, options in SHARED:
                self.task(function, **options)
            self.finalized = True
            for task in self._tasks.values():
                self._annotate(task)
            self.on_after_finalize.send(self)

    @property
    def tasks(self) -> Registry:
        """The registered tasks, as a dict by name. A missing name raises `NotRegistered`."""
        self.finalize()
        return self._tasks

    def autodiscover_tasks(
        self, packages: Any = None, related_name: str | None = "tasks", force: bool = False
    ) -> None:
        """Make the workers import the task module of each of several packages.

        Parameters
        ----------
        packages : list of str or callable, optional
            The packages, or a function that returns them. The default is the installed apps of
            Django.
        related_name : str or None, default "tasks"
            The name of the module in each package. With None, only the package is imported.
        force : bool, default False
            Whether to import the modules now, instead of when a worker starts.
        """

        def discover() -> None:
            names = packages() if callable(packages) else packages
            if names is None and _uses_django():
                names = [one.name for one in imported("django.apps:apps").get_app_configs()]
            for package in names or ():
                module = f"{package}.{related_name}" if related_name else package
                is_package = hasattr(importlib.import_module(package), "__path__")
                if is_package and importlib.util.find_spec(module) is not None:
                    importlib.import_module(module)

        if force:
            discover()
        else:
            self._discoveries.append(discover)

    def _import_modules(self) -> None:
        """Load all that a worker needs."""
        if _uses_django():
            imported("django:setup")()
            close = imported("django.db:close_old_connections")
            signals.task_prerun.connect(close)
            signals.task_postrun.connect(close)
        for discover in self._discoveries:
            discover()
        for name in (*_send.listed(self.conf.imports), *_send.listed(self.conf.include)):
            importlib.import_module(name)
        self.finalize()

    def send_task(
        self, name: str, args: Any = None, kwargs: Any = None, **options: Any
    ) -> result.AsyncResult:
        """Call a task by its name, without importing it.

        Parameters
        ----------
        name : str
            The name of the task.
        args : tuple or list, optional
            The positional arguments of the task.
        kwargs : dict, optional
            The keyword arguments of the task.
        **options
            Options of `Task.apply_async`. With `queue="tessera.functions"`, the call goes to a task
            in C or to a plain function of a worker's module. `max_retries` (0),
            `default_retry_delay` (1 s), `retry_backoff` and `retry_backoff_max` then say how it is
            retried.

        Returns
        -------
        AsyncResult
            The pending result.

        Notes
        -----
        If no worker has the task, the call stays in the queue. Celery fails it with
        `NotRegistered`.
        """
        task = options.pop("task_type", None)
        return _send.send(self, name, task, args or (), kwargs or {}, options)

    def signature(self, *args: Any, **kwargs: Any) -> canvas.Signature:
        """Create a signature that belongs to this application.

        Parameters
        ----------
        *args
            A task or its name, and further arguments of `Signature`.
        **kwargs
            Keyword arguments of `Signature`.

        Returns
        -------
        Signature
            The signature.
        """
        return canvas.signature(*args, app=self, **kwargs)

    def AsyncResult(self, id: Any, parent: Any = None) -> result.AsyncResult:
        """Return the result object for a task ID.

        Parameters
        ----------
        id : str
            The ID of the task.
        parent : AsyncResult, optional
            The result of the task before it in a chain.

        Returns
        -------
        AsyncResult
            The result object.
        """
        return result.AsyncResult(id, app=self, parent=parent)

    def add_periodic_task(
        self,
        schedule: Any,
        sig: Any,
        args: Any = (),
        kwargs: Any = (),
        name: Any = None,
        **options: Any,
    ) -> str:
        """Add an entry to the setting `beat_schedule`.

        Parameters
        ----------
        schedule : float, timedelta or schedule
            The interval in seconds, or a schedule such as a `crontab`.
        sig : Signature or Task
            The call to send.
        args : tuple or list, optional
            The positional arguments of the task.
        kwargs : dict, optional
            The keyword arguments of the task.
        name : str, optional
            The name of the entry. The default is the `repr` of the call.
        **options
            Options of `Task.apply_async`.

        Returns
        -------
        str
            The name of the entry.
        """
        call = (sig if isinstance(sig, canvas.Signature) else self.signature(sig.name)).clone(
            args, kwargs
        )
        entry = {"task": call.task, "schedule": schedule, "args": call.args, "kwargs": call.kwargs}
        self.conf.beat_schedule[name or repr(call)] = entry | {"options": call.options | options}
        return name or repr(call)

    @property
    def current_task(self) -> Any:
        """The innermost task that this thread is running, or None."""
        return getattr(_current.local.request, "_task", None)

    @property
    def current_worker_task(self) -> Any:
        """The task that a worker started on this thread, or None.

        Unlike `current_task`, it does not change when that task calls another one directly.
        """
        return getattr(_current.local.served, "_task", None)

    @functools.cached_property
    def control(self) -> Control:
        """An object with the methods `revoke`, `terminate`, `purge`, `ping` and `inspect`."""
        from tessera.celery._control import Control

        return Control(self)

    def start(self, argv: Any = None) -> None:
        """Run a command for this application, and then exit the process.

        Parameters
        ----------
        argv : list of str, optional
            The command, such as `["worker", "-l", "INFO"]`. The default is this program's command
            line.
        """
        from tessera.celery._command import main

        sys.exit(main(list(sys.argv[1:] if argv is None else argv), self))

    worker_main = start

    def close(self) -> None:
        """Do nothing. The connection to the scheduler belongs to the process."""

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *unused: object) -> None:
        self.close()

    if not TYPE_CHECKING:

        def __getattr__(self, name: str) -> Any:
            if name in (
                "amqp",
                "backend",
                "connection",
                "events",
                "pool",
                "steps",
                "Worker",
                "Beat",
            ):
                raise exceptions.NotSupported(f"Celery.{name}")
            raise AttributeError(f"'Celery' object has no attribute {name!r}")

    def __repr__(self) -> str:
        return f"<Celery {self.main or '__main__'}>"


def _uses_django() -> bool:
    return "DJANGO_SETTINGS_MODULE" in os.environ and importlib.util.find_spec("django") is not None


@overload
def shared_task(function: Callable[..., Any], /, **options: Any) -> Task: ...
@overload
def shared_task[Base: Task](
    *, base: type[Base], **options: Any
) -> Callable[[Callable[..., Any]], Base]: ...
@overload
def shared_task(**options: Any) -> Callable[[Callable[..., Any]], Task]: ...
def shared_task(function: Any = None, /, **options: Any) -> Any:
    """Turn a function into a task of every application, including later ones.

    Parameters
    ----------
    function : callable, optional
        The function. If you omit it, the result is a decorator.
    **options
        Options of `Celery.task`.

    Returns
    -------
    Task
        A proxy for the task of the current application, or the decorator.

    Examples
    --------
    >>> from tessera.celery import shared_task
    >>> @shared_task
    ... def double(x):
    ...     return 2 * x
    >>> double.apply((21,)).get()
    42
    """
    if function is None:
        return functools.partial(shared_task, **options)
    SHARED.append((function, options))
    for app in _current.apps:
        if app.finalized:
            app.task(function, **options)

    def find() -> Task:
        app: Celery = _current.app()
        name = options.get("name") or app.gen_task_name(function.__name__, function.__module__)
        return app.tasks[name]

    return Proxy(find)


current_app = cast("Celery", Proxy(_current.app))
current_task: Any = Proxy(lambda: getattr(_current.local.request, "_task", None))
