# SPDX-License-Identifier: Apache-2.0
"""Exceptions with the names and base classes that Celery gives them."""

from __future__ import annotations

import builtins
from typing import Any


class CeleryError(Exception):
    """The base of most exceptions in this module."""


class ImproperlyConfigured(CeleryError):
    """A setting or an application cannot be used."""


class TaskPredicate(CeleryError):
    """The base of exceptions by which a task tells the worker how it ends."""


class Retry(TaskPredicate):
    """The task runs again. `when` is a number of seconds or a datetime."""

    def __init__(self, message: Any = None, exc: Any = None, when: Any = None) -> None:
        super().__init__(message)
        self.message, self.exc, self.when = message, exc, when

    def __str__(self) -> str:
        when = f"in {self.when}s" if isinstance(self.when, (int, float)) else f"at {self.when}"
        return str(self.message or f"Retry {when}" + (f": {self.exc!r}" if self.exc else ""))


class Ignore(TaskPredicate):
    """The task ends without a result. It keeps the state that it has reported."""


class Reject(TaskPredicate):
    """The task fails without its error callbacks, or with `requeue` goes back into its queue."""

    def __init__(self, reason: Any = None, requeue: bool = False) -> None:
        super().__init__(reason, requeue)
        self.reason, self.requeue = reason, requeue


class TaskError(CeleryError):
    """The base of errors that concern one task."""


class NotRegistered(KeyError, TaskError):
    """The application has no task of this name."""


class QueueNotFound(KeyError, TaskError):
    """The queue is not in `task_queues`, and `task_create_missing_queues` is off."""


class TimeoutError(TaskError, builtins.TimeoutError):
    """A result was not ready in time."""


class MaxRetriesExceededError(TaskError):
    """The task asked for a retry and has none left."""

    def __init__(self, *args: Any, task_args: Any = (), task_kwargs: Any = None) -> None:
        super().__init__(*args)
        self.task_args, self.task_kwargs = task_args, task_kwargs or {}


class TaskRevokedError(TaskError):
    """The task was revoked or has expired."""


class ChordError(TaskError):
    """A task in the header of a chord has failed."""


class IncompleteStream(TaskError):
    """`collect` met a result that is not ready."""


class SoftTimeLimitExceeded(Exception):
    """Raised inside a task that exceeds its soft time limit."""


class TimeLimitExceeded(Exception):
    """The task exceeded its time limit and was killed."""


class WorkerLostError(Exception):
    """Five processes died with the task, or the scheduler has lost it."""


class OperationalError(ConnectionError):
    """No scheduler answers."""


class EncodeError(TypeError):
    """An argument cannot be sent."""


class ContentDisallowed(Exception):
    """A value is pickled, and the application does not accept pickle."""


class NotSupported(NotImplementedError, AttributeError):
    """A feature of Celery that Tessera does not have."""

    def __str__(self) -> str:
        return f"tessera.celery does not support {self.args[0]}"
