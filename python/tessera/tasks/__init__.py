# SPDX-License-Identifier: Apache-2.0
"""A small interface to the task queue, with names from Celery.

Decorate a function with `task` in a module that the workers load, for example with
`tessera-worker --python-module tasks.py`. Any program that imports the module can then call
`add.delay(4, 4).get()` to run it on a worker. Arguments and results must be plain data or arrays;
nothing is pickled.

This module is frozen: it keeps working, but new features go into `tessera.celery`, which also runs
existing Celery programs. This module differs from Celery in several ways: it has no application
object, an `eta` without a time zone is local time, groups nest, and calling a signature sends it.
"""

from tessera._runtime.tickets import TaskError, TimeLimitExceeded, WorkerLostError
from tessera.tasks._canvas import Signature, chain, chord, group
from tessera.tasks._result import AsyncResult, GroupResult
from tessera.tasks._task import Retry, Task, send_task, signature, task

__all__ = [
    "AsyncResult",
    "GroupResult",
    "Retry",
    "Signature",
    "Task",
    "TaskError",
    "TimeLimitExceeded",
    "WorkerLostError",
    "chain",
    "chord",
    "group",
    "send_task",
    "signature",
    "task",
]
