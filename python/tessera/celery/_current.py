# SPDX-License-Identifier: Apache-2.0
"""State that all modules of the package share: the current application and request."""

from __future__ import annotations

import logging
import os
import threading
from typing import Any

from tessera import _session, _tickets

logger = logging.getLogger("celery")

is_runner = False
apps: list[Any] = []  # the last one is current

# What calls without options need, by their task. Any change of a setting empties it.
plans: dict[Any, Any] = {}


class _Local(threading.local):
    request: Any = None  # of the innermost task, which may have been called directly
    served: Any = None  # of the task that a worker runs on this thread
    may_join = True


local = _Local()
_said: set[str] = set()


def app() -> Any:
    """Return the current application, or a default one."""
    if not apps:
        from tessera.celery._app import Celery

        Celery("default")
    return apps[-1]


def scheduler() -> str | None:
    """Return the address or connection file that calls go to, or None for this machine's."""
    named = _session.clients() and _tickets.ADDRESSES.get(_session.current())
    named = named or os.environ.get("TESSERA_SCHEDULER")
    return None if named in ("", "default") else named


def say_once(text: str) -> None:
    """Log a warning, unless this process has logged it before."""
    if text not in _said:
        _said.add(text)
        logger.warning("tessera.celery: %s", text)
