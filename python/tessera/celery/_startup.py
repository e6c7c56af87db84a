# SPDX-License-Identifier: Apache-2.0
"""How the commands and each runner of a worker start: they find the application and set up logs."""

import importlib.util
import json
import logging
import os
import runpy
import sys
from typing import Any

from tessera.celery import _current, signals
from tessera.celery._app import SCRIPT_MODULE, Celery
from tessera.celery._execution import queues_of, registrations_of
from tessera.celery._settings import imported
from tessera.celery.exceptions import ImproperlyConfigured
from tessera.celery.utils.log import task_logger

SCRIPT = "script:"  # with a path, the program that has called app.worker_main()


def _in_module(module: Any) -> Any:
    for name in ("app", "celery"):
        if isinstance(found := getattr(module, name, None), Celery):
            return found
    inner = f"{module.__name__}.celery"
    if hasattr(module, "__path__") and importlib.util.find_spec(inner) is not None:
        return _in_module(importlib.import_module(inner))
    return next((one for one in vars(module).values() if issubclass(type(one), Celery)), None)


def find_app(name: str) -> Any:
    """Import "module", "package" or "module:attribute" from the working directory on."""
    if name.startswith(SCRIPT):
        runpy.run_path(name.removeprefix(SCRIPT), run_name=SCRIPT_MODULE)
        return _current.app()
    sys.path.insert(0, os.getcwd())
    found = imported(name)
    app = found if isinstance(found, Celery) else _in_module(found)
    if app is None:
        raise ImproperlyConfigured(f"{name} has no application of tessera.celery")
    app.set_current()
    return app


def _name_task(record: logging.LogRecord) -> bool:
    request = _current.local.request
    record.task_name, record.task_id = (request.task, request.id) if request else ("???", "???")
    if _current.is_runner:
        record.processName = f"Runner-{record.process}"
    return True


def _add_handler(logger: logging.Logger, path: str | None, layout: str) -> None:
    handler = logging.FileHandler(path, encoding="utf-8") if path else logging.StreamHandler()
    handler.setFormatter(logging.Formatter(layout))
    handler.addFilter(_name_task)

    logger.addHandler(handler)


def set_up_logging(app: Any, level: str, path: str | None) -> None:
    """Log to standard error or the file `path`, unless a receiver of setup_logging does it."""
    number, conf = logging.getLevelNamesMapping()[level], app.conf
    told = {
        "loglevel": number,
        "logfile": path,
        "format": conf.worker_log_format,
        "colorize": False,
    }
    if signals.setup_logging.send(None, **told):
        return
    root = logging.getLogger()
    if conf.worker_hijack_root_logger:
        root.handlers.clear()
    if not root.handlers:
        _add_handler(root, path, conf.worker_log_format)
    root.setLevel(number)
    _add_handler(task_logger, path, conf.worker_task_log_format)
    task_logger.setLevel(number)
    task_logger.propagate = False
    signals.after_setup_logger.send(None, logger=root, **told)
    signals.after_setup_task_logger.send(None, logger=task_logger, **told)


VARIABLE = "TESSERA_CELERY_WORKER"  # the options of the command, as JSON

LOGS_ITSELF = "TESSERA_RUNNER_LOGS_ITSELF"  # of engine/task/runner.h

__all__: list[str] = []  # as a --python-module it offers no plain function


def load(app: Any, options: dict[str, Any]) -> None:
    """Import the tasks of an application and set up logging, as the options of a command say."""
    app.conf.update(options["settings"])
    set_up_logging(app, options["loglevel"], options["logfile"])
    app._import_modules()


def registrations() -> dict[str, Any]:
    """Return the functions of this runner. Without the command, those of all loaded applications."""
    options = json.loads(os.environ.pop(VARIABLE, "null"))
    if options is None:
        apps = list(_current.apps)
        for app in apps:
            app._import_modules()
        signals.worker_process_init.send(None)
        return {
            name: one for app in apps for name, one in registrations_of(app, queues_of(app)).items()
        }
    sys.path[:0] = options["path"]
    _current.is_runner, os.environ[LOGS_ITSELF] = True, "1"
    app = find_app(options["app"])
    app._is_announced = True  # by the command
    load(app, options)
    signals.celeryd_init.send(options["name"], instance=None, conf=app.conf, options=options)
    signals.worker_init.send(options["name"])
    signals.worker_process_init.send(None)
    return registrations_of(app, options["queues"])


def end() -> None:
    signals.worker_process_shutdown.send(None, pid=os.getpid(), exitcode=0)
