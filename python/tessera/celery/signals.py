# SPDX-License-Identifier: Apache-2.0
"""Signals: functions that are called at points in the life of tasks and workers."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from tessera.celery import _current
from tessera.celery.exceptions import NotSupported

Receiver = Callable[..., Any]

of_tasks: set[Signal] = set()  # the signals around a task that have had a receiver


class Signal:
    """A list of receivers. They are kept until they are disconnected, whatever `weak` says."""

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
        """Call `receiver` for this signal, or only if it comes from `sender`. Also a decorator."""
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
        return self.receivers.pop((dispatch_uid or receiver, id(sender)), None) is not None

    def has_listeners(self) -> bool:
        return bool(self.receivers)

    def send(self, sender: Any, **named: Any) -> list[tuple[Receiver, Any]]:
        """Call the receivers. An exception of one is logged and takes the place of its answer."""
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


def __getattr__(name: str) -> Any:
    if name.startswith("_"):
        raise AttributeError(name)
    raise ImportError(str(NotSupported(f"the signal {name}")))
