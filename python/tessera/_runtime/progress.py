# SPDX-License-Identifier: Apache-2.0
"""Who is told how far a compute has come, and who may stop it on those occasions."""

import contextlib
import threading
from collections.abc import Callable

from tessera import _core
from tessera._runtime import notebook
from tessera._util import scoped

Progress = Callable[[int, int, float], object]  # tasks done, tasks in all, seconds

listeners: list[Progress] = []


class _OfThread(threading.local):
    check: Callable[[], object] | None = None
    observer: Progress | None = None
    listener: Progress | None = None


_of_thread = _OfThread()


def stopped_by(check: Callable[[], object]) -> contextlib.AbstractContextManager[None]:
    """Call `check` while this thread waits for computes. Its exception cancels them."""
    return scoped.attribute(_of_thread, "check", check)


def observed_by(observer: Progress) -> contextlib.AbstractContextManager[None]:
    """Tell `observer` of the progress of this thread's computes, besides the last listener."""
    return scoped.attribute(_of_thread, "observer", observer)


def redirected(other: Progress) -> contextlib.AbstractContextManager[None]:
    """Tell `other` of the progress of this thread's computes, in place of the last listener."""
    return scoped.attribute(_of_thread, "listener", other)


def _last_listener() -> Progress | None:
    return _of_thread.listener or (listeners[-1] if listeners else notebook.bar())


def listener() -> Progress | None:
    """Return the listener for a compute that this thread starts, if there is one."""
    return None if _core.is_called_back() else _last_listener()


def checker() -> Callable[[], object] | None:
    """Return what `go_on` calls, for other threads that work for this one."""
    return _of_thread.check


def go_on() -> None:
    """Raise an exception if the computes of this thread were cancelled."""
    if _of_thread.check is not None:
        _of_thread.check()


def current() -> Progress | None:
    """The function to call about ten times a second and at the end, or None."""
    told, check, observer = listener(), _of_thread.check, _of_thread.observer
    if check is None and observer is None:
        return told
    go_on()

    def checked(done: int, total: int, seconds: float) -> None:
        if check is not None:
            check()
        for one in filter(None, (told, observer)):
            one(done, total, seconds)

    return checked


def tell(done: int, total: int, seconds: float) -> None:
    """Tells it, if there is one."""
    go_on()
    if (told := _last_listener()) is not None:
        told(done, total, seconds)
