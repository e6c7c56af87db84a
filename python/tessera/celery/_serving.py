# SPDX-License-Identifier: Apache-2.0
"""The side of `tessera -A APP worker` that is in each runner."""

from __future__ import annotations

import json
import os
import sys
from typing import Any

from tessera.celery import _current, _logs, signals
from tessera.celery._find import find_app
from tessera.celery._offers import offers_of, queues_of

VARIABLE = "TESSERA_CELERY_WORKER"  # the options of the command, as JSON

LOGS_ITSELF = "TESSERA_RUNNER_LOGS_ITSELF"  # of engine/task/runner.h

__all__: list[str] = []  # as a --python-module it offers no plain function


def load(app: Any, options: dict[str, Any]) -> None:
    """Import the tasks of an application and set up logging, as the options of a command say."""
    app.conf.update(options["settings"])
    _logs.set_up(app, options["loglevel"], options["logfile"])
    app._import_modules()


def offers() -> dict[str, Any]:
    """Return the functions of this runner. Without the command, those of all loaded applications."""
    options = json.loads(os.environ.pop(VARIABLE, "null"))
    if options is None:
        apps = list(_current.apps)
        for app in apps:
            app._import_modules()
        signals.worker_process_init.send(None)
        return {name: one for app in apps for name, one in offers_of(app, queues_of(app)).items()}
    sys.path[:0] = options["path"]
    _current.is_runner, os.environ[LOGS_ITSELF] = True, "1"
    app = find_app(options["app"])
    app._is_announced = True  # by the command
    load(app, options)
    signals.celeryd_init.send(options["name"], instance=None, conf=app.conf, options=options)
    signals.worker_init.send(options["name"])
    signals.worker_process_init.send(None)
    return offers_of(app, options["queues"])


def end() -> None:
    signals.worker_process_shutdown.send(None, pid=os.getpid(), exitcode=0)
