# SPDX-License-Identifier: Apache-2.0
"""Who is told how far a compute has come, and who may stop it on those occasions."""

from __future__ import annotations

import contextlib
import threading
from collections.abc import Callable, Iterator

from tessera import _core

Progress = Callable[[int, int, float], object]  # tasks done, tasks in all, seconds

listeners: list[Progress] = []


class _OfThread(threading.local):
    check: Callable[[], object] | None = None


_of_thread = _OfThread()


@contextlib.contextmanager
def stopped_by(check: Callable[[], object]) -> Iterator[None]:
    """Call `check` while this thread waits for computes. Its exception cancels them."""
    before, _of_thread.check = _of_thread.check, check
    try:
        yield
    finally:
        _of_thread.check = before


def go_on() -> None:
    """Raise an exception if the computes of this thread were cancelled."""
    if _of_thread.check is not None:
        _of_thread.check()


def current() -> Progress | None:
    """The function to call about ten times a second and at the end, or None."""
    listener = listeners[-1] if listeners and not _core.is_called_back() else None
    if (check := _of_thread.check) is None:
        return listener
    check()

    def checked(done: int, total: int, seconds: float) -> None:
        check()
        if listener is not None:
            listener(done, total, seconds)

    return checked


def tell(done: int, total: int, seconds: float) -> None:
    """Tells it, if there is one."""
    go_on()
    if listeners:
        listeners[-1](done, total, seconds)
