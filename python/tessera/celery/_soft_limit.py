# SPDX-License-Identifier: Apache-2.0
"""Soft time limits: SoftTimeLimitExceeded is raised in the thread that runs the task.

The main thread gets a signal, which interrupts a system call too. Another thread, which runs tasks
only while one waits for its subtask, gets the exception when it next executes Python code.
"""

from __future__ import annotations

import contextlib
import ctypes
import functools
import signal
import threading
from collections.abc import Iterator
from typing import Any

from tessera import _clock
from tessera.celery.exceptions import SoftTimeLimitExceeded

LOOK_SECONDS = 0.02

_deadlines: dict[int, float] = {}  # by thread
_overdue: set[int] = set()
_lock = threading.Lock()


def _raise_if_overdue(number: int, frame: Any) -> None:
    if threading.get_ident() in _overdue:
        _overdue.discard(threading.get_ident())
        raise SoftTimeLimitExceeded


def _interrupt(thread: int) -> None:
    if thread == threading.main_thread().ident:
        _overdue.add(thread)
        signal.pthread_kill(thread, signal.SIGUSR1)
    else:
        error = ctypes.py_object(SoftTimeLimitExceeded)
        ctypes.pythonapi.PyThreadState_SetAsyncExc(ctypes.c_ulong(thread), error)


def _watch() -> None:
    while True:
        _clock.sleep(LOOK_SECONDS)
        with _lock:
            for thread in [one for one, end in _deadlines.items() if end <= _clock.now()]:
                del _deadlines[thread]
                _interrupt(thread)


@functools.cache
def _start() -> None:
    threading.Thread(target=_watch, name="tessera-soft-limits", daemon=True).start()


@contextlib.contextmanager
def soft_limit(seconds: float) -> Iterator[None]:
    thread = threading.get_ident()
    if thread == threading.main_thread().ident:
        signal.signal(signal.SIGUSR1, _raise_if_overdue)
    _start()
    with _lock:
        _deadlines[thread] = _clock.now() + seconds
    try:
        yield
    finally:
        with _lock:
            _deadlines.pop(thread, None)
            _overdue.discard(thread)
