# SPDX-License-Identifier: Apache-2.0
"""Exceptions with the names that they have in `celery.exceptions`."""

import builtins
from typing import Any


class CeleryError(Exception):
    """The base class of most exceptions in this module."""


class ImproperlyConfigured(CeleryError):
    """A setting or an application cannot be used."""


class TaskPredicate(CeleryError):
    """The base class of the exceptions that tell the worker how a task ends."""


class Retry(TaskPredicate):
    """Raised by `Task.retry` to make the task run again.

    Parameters
    ----------
    message : str, optional
        A description to show instead of the default one.
    exc : Exception, optional
        The reason for the retry.
    when : float or datetime, optional
        The seconds until the next attempt, or its time.
    """

    def __init__(self, message: Any = None, exc: Any = None, when: Any = None) -> None:
        super().__init__(message)
        self.message, self.exc, self.when = message, exc, when

    def __str__(self) -> str:
        when = f"in {self.when}s" if isinstance(self.when, (int, float)) else f"at {self.when}"
        return str(self.message or f"Retry {when}" + (f": {self.exc!r}" if self.exc else ""))


class Ignore(TaskPredicate):
    """Raise this to end a task without a result. It keeps the state that it has reported."""


class Reject(TaskPredicate):
    """Raise this to fail a task without calling its error callbacks, or to requeue it.

    Parameters
    ----------
    reason : object, optional
        The reason.
    requeue : bool, default False
        Whether the task goes back into its queue instead of failing.
    """

    def __init__(self, reason: Any = None, requeue: bool = False) -> None:
        super().__init__(reason, requeue)
        self.reason, self.requeue = reason, requeue


class TaskError(CeleryError):
    """The base class of errors that concern one task."""


class NotRegistered(KeyError, TaskError):
    """The application has no task with this name."""


class QueueNotFound(KeyError, TaskError):
    """The queue is not in `task_queues`, and `task_create_missing_queues` is off."""


class TimeoutError(TaskError, builtins.TimeoutError):
    """A result was not ready in time."""


class MaxRetriesExceededError(TaskError):
    """The task asked for a retry, but has none left.

    Parameters
    ----------
    *args
        The message.
    task_args : tuple, optional
        The positional arguments of the call.
    task_kwargs : dict, optional
        The keyword arguments of the call.
    """

    def __init__(self, *args: Any, task_args: Any = (), task_kwargs: Any = None) -> None:
        super().__init__(*args)
        self.task_args, self.task_kwargs = task_args, task_kwargs or {}


class TaskRevokedError(TaskError):
    """The task was revoked or has expired."""


class ChordError(TaskError):
    """A task in the header of a chord has failed."""


class IncompleteStream(TaskError):
    """`collect` or `iterdeps` found a result that is not ready."""


class SoftTimeLimitExceeded(Exception):
    """Raised inside a task that exceeds its soft time limit."""


class TimeLimitExceeded(Exception):
    """The task exceeded its time limit and was killed."""


class WorkerLostError(Exception):
    """Five processes died while running the task, or the scheduler has lost it."""


class OperationalError(ConnectionError):
    """The scheduler cannot be reached."""


class EncodeError(TypeError):
    """An argument cannot be serialized."""


class ContentDisallowed(Exception):
    """A value is pickled, and the application does not accept pickle."""


class NotSupported(NotImplementedError, AttributeError):
    """The program uses a feature of Celery that Tessera does not have."""

    def __str__(self) -> str:
        return f"tessera.celery does not support {self.args[0]}"
