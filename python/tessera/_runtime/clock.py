# SPDX-License-Identifier: Apache-2.0
"""Timeouts, and their clock, which leaves out pauses of this process (see engine/base/clock.h).

A pause is recognized only while a thread waits through one of the functions here.
"""

import time
from collections.abc import Callable
from typing import Any

from tessera import _core

STEP_SECONDS = 0.25

now = _core.clock


def attentively[T](wait: Callable[..., T], *arguments: Any) -> T:
    """Call a function that blocks for `STEP_SECONDS` at most."""
    _core.attend(True)
    try:
        return wait(*arguments)
    finally:
        _core.attend(False)


def sleep(seconds: float) -> None:
    end = now() + seconds
    while (left := end - now()) > 0:
        attentively(time.sleep, min(left, STEP_SECONDS))


def wait_until(condition: Callable[[], object], seconds: float) -> bool:
    """Poll a condition, and return whether it became true in time."""
    start = now()
    while not condition():
        if (waited := now() - start) >= seconds:
            return False
        sleep(min(0.001 + waited / 10, 0.05))
    return True


def seconds_of(timeout: Any) -> Any:
    """Of a number, a timedelta, or text such as "30s", "500 ms" or "2 minutes". None stays."""
    if timeout is None or isinstance(timeout, (int, float)):
        return timeout
    from tessera.utils import parse_timedelta

    try:
        return parse_timedelta(timeout)
    except KeyError, ValueError:
        raise ValueError(f'the timeout {timeout!r} is not a duration such as "30s"') from None
