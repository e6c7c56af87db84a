# SPDX-License-Identifier: Apache-2.0
"""What to undo if the current call or function on chunks fails or is interrupted."""

import contextvars
from collections.abc import Callable, Hashable
from typing import Any

Actions = dict[Hashable, Callable[[], None]]

_actions: contextvars.ContextVar[Actions] = contextvars.ContextVar("actions")


def actions() -> Actions:
    """Return the actions of the current task. Outside a task, changing them has no effect."""
    return _actions.get({})


def run[T](function: Callable[..., T], *args: Any) -> T:
    """Call the function of a task. If it raises, run the actions that it has left."""
    own: Actions = {}
    before = _actions.set(own)
    try:
        return function(*args)
    except BaseException:
        for undo in list(own.values()):
            undo()
        raise
    finally:
        _actions.reset(before)
