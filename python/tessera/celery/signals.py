# SPDX-License-Identifier: Apache-2.0
"""Signals that call your functions at points in the life of tasks and workers.

The signals have the names that they have in `celery.signals`. Importing one that Tessera does not
send raises ImportError. Unlike in Celery, the signals around a task are sent before its result is
stored, and each process of a worker sends `celeryd_init` and `worker_init`.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from tessera.celery import _current
from tessera.celery.exceptions import NotSupported

Receiver = Callable[..., Any]

of_tasks: set[Signal] = set()  # the signals around a task that have had a receiver


class Signal:
    """A list of functions that are called when an event occurs.

    Parameters
    ----------
    name : str, optional
        The name of the signal.
    providing_args : set of str, optional
        Accepted for compatibility with Celery. It has no effect.
    """

    def __init__(self, name: str | None = None, providing_args: Any = None) -> None:
        self.name = name
        self.receivers: dict[tuple[Any, int], tuple[Receiver, Any]] = {}

    def connect(
        self,
        receiver: Receiver | None = None,
        sender: Any = None,
        weak: bool = True,
        dispatch_uid: Any = None,
    ) -> Any:
        """Add a receiver. You can also use this method as a decorator.

        Parameters
        ----------
        receiver : callable, optional
            The function. It is called with `signal`, `sender` and the signal's own keywords, so it
            should accept `**kwargs`.
        sender : object, optional
            If given, the receiver is called only for this sender.
        weak : bool, default True
            Accepted for compatibility with Celery. A receiver always stays connected until you
            disconnect it.
        dispatch_uid : hashable, optional
            A key that identifies the receiver, so that it is not connected twice.

        Returns
        -------
        callable
            `receiver`, or a decorator if that is omitted.
        """
        if receiver is None:
            return lambda function: self.connect(function, sender, weak, dispatch_uid)
        self.receivers.setdefault((dispatch_uid or receiver, id(sender)), (receiver, sender))
        _current.plans.clear()
        if str(self.name).startswith("task_"):
            of_tasks.add(self)
        return receiver

    def disconnect(
        self,
        receiver: Receiver | None = None,
        sender: Any = None,
        weak: Any = None,
        dispatch_uid: Any = None,
    ) -> bool:
        """Remove a receiver.

        Parameters
        ----------
        receiver : callable, optional
            The function.
        sender : object, optional
            The sender that it was connected for.
        weak : bool, optional
            Accepted for compatibility with Celery. A receiver always stays connected until you
            disconnect it.
        dispatch_uid : hashable, optional
            The key that it was connected with.

        Returns
        -------
        bool
            Whether it was connected.
        """
        return self.receivers.pop((dispatch_uid or receiver, id(sender)), None) is not None

    def has_listeners(self) -> bool:
        """Return whether any receiver is connected.

        Returns
        -------
        bool
            True if there is at least one, for any sender.
        """
        return bool(self.receivers)

    def send(self, sender: Any, **named: Any) -> list[tuple[Receiver, Any]]:
        """Call the receivers.

        Parameters
        ----------
        sender : object
            The sender, such as a task.
        **named
            Keywords for the receivers.

        Returns
        -------
        list of tuple
            Each receiver with its return value. An exception is logged, and replaces that value.
        """
        answers: list[tuple[Receiver, Any]] = []
        for receiver, wanted in list(self.receivers.values()):
            if wanted is None or wanted == sender:
                try:
                    answers.append((receiver, receiver(signal=self, sender=sender, **named)))
                except Exception as error:
                    _current.logger.exception("Signal handler %r raised: %r", receiver, error)
                    answers.append((receiver, error))
        return answers

    def __repr__(self) -> str:
        return f"<Signal: {self.name}>"


before_task_publish = Signal("before_task_publish")
after_task_publish = Signal("after_task_publish")
task_prerun = Signal("task_prerun")
task_postrun = Signal("task_postrun")
task_success = Signal("task_success")
task_failure = Signal("task_failure")
task_retry = Signal("task_retry")
setup_logging = Signal("setup_logging")
after_setup_logger = Signal("after_setup_logger")
after_setup_task_logger = Signal("after_setup_task_logger")
celeryd_init = Signal("celeryd_init")
worker_init = Signal("worker_init")
worker_process_init = Signal("worker_process_init")
worker_process_shutdown = Signal("worker_process_shutdown")
worker_ready = Signal("worker_ready")
worker_shutting_down = Signal("worker_shutting_down")
worker_shutdown = Signal("worker_shutdown")
beat_init = Signal("beat_init")


# How the names of Celery's signals begin. Other names must raise AttributeError, because pickle
# searches all modules for a function that does not name its own.
_PREFIXES = (
    "after_setup_",
    "beat_",
    "celeryd_",
    "eventlet_",
    "heartbeat_",
    "import_modules",
    "setup_logging",
    "task_",
    "user_preload_",
    "worker_",
)

if not TYPE_CHECKING:

    def __getattr__(name: str) -> Any:
        if not name.startswith(_PREFIXES):
            raise AttributeError(name)
        raise ImportError(str(NotSupported(f"the signal {name}")))
