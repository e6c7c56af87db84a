# SPDX-License-Identifier: Apache-2.0
"""The task queue, with the interface of Celery.

To run a Celery program, import from `tessera.celery` instead of `celery`, and start workers with
`tessera -A tasks worker`. Tessera's scheduler is both the broker and the result backend.

A task always runs again if its process dies, as with Celery's `acks_late`, so its effects should be
safe to repeat. Features that Tessera lacks raise `exceptions.NotSupported`.

Examples
--------
>>> from tessera.celery import Celery
>>> app = Celery("demo", task_always_eager=True)
>>> @app.task
... def add(x, y):
...     return x + y
>>> add.delay(4, 4).get(timeout=10)
8
"""

from tessera.celery import exceptions, result, schedules, signals, states
from tessera.celery._app import Celery, current_app, current_task, shared_task
from tessera.celery._ids import uuid
from tessera.celery._signature import from_pickle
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
    "from_pickle",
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
