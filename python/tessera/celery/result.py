# SPDX-License-Identifier: Apache-2.0
"""The results of tasks and of groups, as in `celery.result`."""

import contextlib
from collections.abc import Iterator
from typing import Any

from tessera._util import scoped as _scoped
from tessera.celery import _current
from tessera.celery._group_result import GroupResult, ResultSet
from tessera.celery._result import AsyncResult, EagerResult

__all__ = [
    "AsyncResult",
    "EagerResult",
    "GroupResult",
    "ResultSet",
    "allow_join_result",
    "result_from_tuple",
]


@contextlib.contextmanager
def allow_join_result() -> Iterator[None]:
    """Let a task wait for other tasks during a `with` block.

    Yields
    ------
    None
        Inside the block, `get` does not raise RuntimeError. Waiting can deadlock if all workers do
        it.
    """
    with _scoped.attribute(_current.local, "may_join", True):
        yield


def result_from_tuple(parts: Any, app: Any = None) -> Any:
    """Restore a result object from the value of its `as_tuple`.

    Parameters
    ----------
    parts : tuple
        The value. A result object is returned unchanged.
    app : Celery, optional
        The application. The default is the current one.

    Returns
    -------
    AsyncResult or GroupResult
        The result object.
    """
    if isinstance(parts, (AsyncResult, ResultSet)):
        return parts
    (name, before), members = parts
    parent = result_from_tuple(before, app) if before else None
    if members is None:
        return AsyncResult(name, app=app, parent=parent)
    return GroupResult(name, [result_from_tuple(one, app) for one in members], parent, app=app)
