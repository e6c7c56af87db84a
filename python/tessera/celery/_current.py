# SPDX-License-Identifier: Apache-2.0
"""State that all modules of the package share: the current application and request."""

import logging
import os
import threading
from collections.abc import Callable
from typing import Any

from tessera._runtime import sessions, tickets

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
    named = sessions.clients() and tickets.ADDRESSES.get(sessions.current())
    named = named or os.environ.get("TESSERA_SCHEDULER")
    return None if named in ("", "default") else named


def say_once(text: str) -> None:
    """Log a warning, unless this process has logged it before."""
    if text not in _said:
        _said.add(text)
        logger.warning("tessera.celery: %s", text)


class Proxy:
    def __init__(self, find: Callable[[], Any]) -> None:
        vars(self)["_get_current_object"] = find

    def __getattr__(self, name: str) -> Any:
        return getattr(self._get_current_object(), name)

    def __setattr__(self, name: str, value: Any) -> None:
        setattr(self._get_current_object(), name, value)

    def __delattr__(self, name: str) -> None:
        delattr(self._get_current_object(), name)

    @property  # type: ignore[misc]
    def __class__(self) -> Any:
        return type(self._get_current_object())

    def __call__(self, /, *args: Any, **kwargs: Any) -> Any:
        return self._get_current_object()(*args, **kwargs)

    def __bool__(self) -> bool:
        return bool(self._get_current_object())

    def __eq__(self, other: object) -> bool:
        return bool(other == self._get_current_object())

    def __hash__(self) -> int:
        return hash(self._get_current_object())

    def __reduce_ex__(self, protocol: Any) -> Any:
        return self._get_current_object().__reduce_ex__(protocol)

    def __repr__(self) -> str:
        return repr(self._get_current_object())
