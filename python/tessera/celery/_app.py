# SPDX-License-Identifier: Apache-2.0
"""The application: its settings and its tasks."""

from __future__ import annotations

import datetime
import functools
import importlib
import importlib.util
import os
import sys
from collections.abc import Callable, Iterable, Mapping
from typing import Any, Self

from tessera.celery import _current, _send, canvas, exceptions, result, signals
from tessera.celery._proxy import Proxy
from tessera.celery._settings import Settings, entries_of, imported
from tessera.celery._task import Task

SCRIPT_MODULE = "__tessera_main__"  # the name of the main program when a runner loads it

# Options of a task that would change its meaning. Any other becomes an attribute, as in Celery.
REFUSED_OPTIONS = ("pydantic", "Request", "Strategy")
# Attributes of a task, and the value that alone is true here.
FIXED_OPTIONS = {"acks_late": True, "reject_on_worker_lost": True, "compression": None}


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
]


class Celery:
    """An application. `broker` and `backend` are never contacted: Tessera's scheduler is both."""

    GroupResult, ResultSet = result.GroupResult, result.ResultSet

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
        """Make this the application of `shared_task` and of signatures by name."""
        _current.apps.remove(self)
        _current.apps.append(self)

    set_default = set_current

    def _configure(self) -> None:
        if self.configured:
            return
        self.configured = True
        self.on_configure.send(self)
        source, is_optional = self._source
        try:
            loaded = {} if source is None else entries_of(imported(source), self.namespace)
        except ImportError:
            self.configured, loaded = is_optional, {}
            if not is_optional:
                raise
        vars(self.conf)["_loaded"] = loaded
        if "django.conf" in sys.modules:
            imported("django.core.signals:setting_changed").connect(self._reload)
        _current.plans.clear()
        self.on_after_configure.send(self, source=self.conf)

    def _reload(self, **unused: Any) -> None:
        """A test has overridden a setting of Django."""
        if self._source[0] is not None:
            vars(self.conf)["_loaded"] = entries_of(imported(self._source[0]), self.namespace)
            _current.plans.clear()

    def config_from_object(
        self, obj: Any, silent: bool = False, force: bool = False, namespace: str | None = None
    ) -> None:
        """Take settings from a module, a class or a mapping, or from the name of one."""
        was_configured, self.configured = self.configured, False
        self._source, self.namespace = (obj, silent), namespace or self.namespace
        if force or was_configured:
            self._configure()

    def config_from_envvar(
        self, variable_name: str, silent: bool = False, force: bool = False
    ) -> None:
        if os.environ.get(variable_name):
            self.config_from_object(os.environ[variable_name], silent, force)
        elif not silent:
            raise exceptions.ImproperlyConfigured(f"the variable {variable_name} is not set")

    def _announce(self) -> None:
        """Say once what takes the place of the broker, and which settings have no effect."""
        if self._is_announced:
            return
        self._is_announced = True
        urls = (self.conf.broker_url, self.conf.result_backend)
        if schemes := list(
            dict.fromkeys(f"{str(url).partition(':')[0]}://" for url in urls if url)
        ):
            place = f"at {named}" if (named := _current.scheduler()) else "of this machine"
            _current.say_once(
                f"the Tessera scheduler {place} serves instead of {' and '.join(schemes)}"
            )
        if names := self.conf.unsupported():
            _current.say_once(f"these settings have no effect: {', '.join(names)}")

    def gen_task_name(self, name: str, module: str) -> str:
        is_main = module in ("__main__", SCRIPT_MODULE)
        return f"{(self.main or '__main__') if is_main else module}.{name}"

    def task(self, function: Any = None, /, **options: Any) -> Any:
        """Make a function a task, as `@app.task` or `@app.task(bind=True, ...)`."""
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
        """Add an instance or a subclass of Task."""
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
        """Add the shared tasks, and apply the annotations."""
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
        self.finalize()
        return self._tasks

    def autodiscover_tasks(
        self, packages: Any = None, related_name: str | None = "tasks", force: bool = False
    ) -> None:
        """Have workers import the module `related_name` of each package, or of Django's apps."""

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

    def send_task(self, name: str, args: Any = None, kwargs: Any = None, **options: Any) -> Any:
        """Call a task by its name, with the options of `apply_async`."""
        task = options.pop("task_type", None)
        return _send.send(self, name, task, args or (), kwargs or {}, options)

    def signature(self, *args: Any, **kwargs: Any) -> canvas.Signature:
        return canvas.signature(*args, app=self, **kwargs)

    def AsyncResult(self, id: Any, parent: Any = None) -> result.AsyncResult:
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
        """Add an entry to `beat_schedule`, and return its name."""
        call = (sig if isinstance(sig, canvas.Signature) else self.signature(sig.name)).clone(
            args, kwargs
        )
        entry = {"task": call.task, "schedule": schedule, "args": call.args, "kwargs": call.kwargs}
        self.conf.beat_schedule[name or repr(call)] = entry | {"options": call.options | options}
        return name or repr(call)

    @property
    def timezone(self) -> Any:
        zone = self.conf.timezone
        if zone in (None, "UTC"):
            is_utc = zone or self.conf.enable_utc
            return datetime.UTC if is_utc else datetime.datetime.now().astimezone().tzinfo
        return imported("zoneinfo:ZoneInfo")(zone) if isinstance(zone, str) else zone

    def now(self) -> datetime.datetime:
        return datetime.datetime.now(self.timezone)

    @property
    def current_task(self) -> Any:
        return getattr(_current.local.request, "_task", None)

    @property
    def current_worker_task(self) -> Any:
        return getattr(_current.local.served, "_task", None)

    @functools.cached_property
    def control(self) -> Any:
        from tessera.celery._control import Control

        return Control(self)

    def start(self, argv: Any = None) -> None:
        """Run a command, such as ["worker", "-l", "INFO"], for this application."""
        from tessera.celery._command import main

        sys.exit(main(list(sys.argv[1:] if argv is None else argv), self))

    worker_main = start

    def close(self) -> None:
        """Do nothing: the connection to the scheduler belongs to the process."""

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *unused: object) -> None:
        self.close()

    def __getattr__(self, name: str) -> Any:
        if name in ("amqp", "backend", "connection", "events", "pool", "steps", "Worker", "Beat"):
            raise exceptions.NotSupported(f"Celery.{name}")
        raise AttributeError(f"'Celery' object has no attribute {name!r}")

    def __repr__(self) -> str:
        return f"<Celery {self.main or '__main__'}>"


def _uses_django() -> bool:
    return "DJANGO_SETTINGS_MODULE" in os.environ and importlib.util.find_spec("django") is not None


def shared_task(function: Any = None, /, **options: Any) -> Any:
    """Make a function a task of every application. The result stands for that of the current one."""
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


current_app: Any = Proxy(_current.app)
current_task: Any = Proxy(lambda: getattr(_current.local.request, "_task", None))
