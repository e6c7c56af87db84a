# SPDX-License-Identifier: Apache-2.0
"""Celery's interface to the task queue. docs/celery.md lists the differences.

from tessera.celery import Celery  # tasks.py, served by: tessera -A tasks worker

app = Celery("tasks")

@app.task
def add(x, y):
    return x + y
"""

from tessera.celery import exceptions, result, schedules, signals, states
from tessera.celery._app import Celery, current_app, current_task, shared_task
from tessera.celery._ids import uuid
from tessera.celery._task import Task
from tessera.celery.canvas import (
    Signature,
    chain,
    chord,
    chunks,
    group,
    signature,
    subtask,
    xmap,
    xstarmap,
)

__all__ = [
    "Celery",
    "Signature",
    "Task",
    "chain",
    "chord",
    "chunks",
    "current_app",
    "current_task",
    "exceptions",
    "group",
    "result",
    "schedules",
    "shared_task",
    "signals",
    "signature",
    "states",
    "subtask",
    "uuid",
    "xmap",
    "xstarmap",
]
