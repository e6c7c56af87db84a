# SPDX-License-Identifier: Apache-2.0
"""Dry runs, which find out whether a call can return without computing anything."""

import threading
from collections.abc import Callable

from tessera import _core


class ComputeNeeded(BaseException):
    """A dry run has reached a compute. Handlers of ordinary errors must not catch this."""


class _Thread(threading.local):
    is_dry = False


_thread = _Thread()


def check_may_compute() -> None:
    """Raise ComputeNeeded if this thread is in a dry run."""
    if _thread.is_dry:
        raise ComputeNeeded


def is_dry_run() -> bool:
    """Whether this thread is in a dry run."""
    return _thread.is_dry


def dry_run[Result](call: Callable[[], Result]) -> Result:
    """Return `call()`, or raise ComputeNeeded where it would compute. Dry runs cannot be nested."""
    try:
        _thread.is_dry = True
        _core.begin_dry_run()
        return call()
    finally:
        _thread.is_dry = False
        if _core.end_dry_run():
            raise ComputeNeeded from None
