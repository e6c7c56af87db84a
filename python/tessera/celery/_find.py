# SPDX-License-Identifier: Apache-2.0
"""Finds the application that the option -A names."""

from __future__ import annotations

import importlib.util
import os
import runpy
import sys
from typing import Any

from tessera.celery import _current
from tessera.celery._app import SCRIPT_MODULE, Celery
from tessera.celery._settings import imported
from tessera.celery.exceptions import ImproperlyConfigured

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
