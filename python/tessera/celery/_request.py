# SPDX-License-Identifier: Apache-2.0
"""What a running task knows about its call: `task.request`."""

from __future__ import annotations

import datetime
import functools
import os
from typing import Any, ClassVar

from tessera.celery import _content, _ids

VARIABLE_OF_HOSTNAME = "TESSERA_CELERY_HOSTNAME"


def _from_header(key: str) -> Any:
    return functools.cached_property(lambda self: self._header.get(key))


def _time_from_header(key: str) -> Any:
    def read(self: Context) -> str | None:
        stamp = self._header.get(key)
        return stamp and datetime.datetime.fromtimestamp(stamp, datetime.UTC).isoformat()

    return functools.cached_property(read)


class Context:
    """The request of a task. Custom headers are attributes too."""

    args: Any = None
    kwargs: Any = None
    retries = 0
    called_directly = True
    is_eager = False
    utc = True
    origin = reply_to = logfile = loglevel = stamps = None

    _task: Any = None
    _outer: Any = None  # the request of the task that has called this one directly
    _queue: str | None = None
    _number = 0
    _header: dict[str, Any] = {}  # noqa: RUF012 - it is only read
    _is_entered = False  # a further call of the task is a direct one
    _retry: Any = None  # the Retry that was asked for, and how the next call differs
    _forward: Any = None  # the result of a replacement
    _reported: Any = None  # by update_state()
    _result: Any = None
    _encode: Any = None  # makes the result for the queue of a return value
    _encoded: Any = None
    _is_concluded = False
    _DELIVERY: ClassVar[dict[str, Any]] = {"exchange": "", "redelivered": False}

    callbacks, errbacks = _from_header("link"), _from_header("link_error")
    group, group_index = _from_header("group_id"), _from_header("group_index")
    parent_id, headers = _from_header("parent_id"), _from_header("headers")
    shadow, ignore_result = _from_header("shadow"), _from_header("ignore_result")
    time_limit, soft_time_limit = _from_header("time_limit"), _from_header("soft_time_limit")
    eta, expires = _time_from_header("eta"), _time_from_header("expires")

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        self.update(*args, **kwargs)

    @functools.cached_property
    def id(self) -> Any:
        return self._header.get("id") or (_ids.text_of(self._number) if self._number else None)

    @functools.cached_property
    def root_id(self) -> Any:
        return self._header.get("root_id") or self.id

    @functools.cached_property
    def correlation_id(self) -> Any:
        return self.id

    @functools.cached_property
    def task(self) -> Any:
        return self._task and self._task.name

    @functools.cached_property
    def hostname(self) -> str | None:
        if self.called_directly:
            return None
        return os.environ.get(VARIABLE_OF_HOSTNAME) or os.uname().nodename

    @functools.cached_property
    def timelimit(self) -> Any:
        return None if self.called_directly else [self.time_limit, self.soft_time_limit]

    @functools.cached_property
    def delivery_info(self) -> Any:
        told = {"routing_key": self._queue, "priority": self._header.get("priority")}
        return None if self.called_directly else self._DELIVERY | told

    @functools.cached_property
    def chain(self) -> Any:
        """Only the name of the next task. If you empty this or set it to None, the chain stops."""
        return [{"task": self._header["next"]}] if "next" in self._header else None

    @functools.cached_property
    def chord(self) -> Any:
        """Only the name of the body."""
        return {"task": self._header["body"]} if "body" in self._header else None

    @functools.cached_property
    def children(self) -> list[Any]:
        return []

    def _report(self, state: Any, meta: Any) -> None:
        """Tell the scheduler the state of this task, which a worker runs."""
        self._reported = state, _content.as_json(meta)
        self._result = self._result or self._task.AsyncResult(_ids.text_of(self._number))
        self._result._report(state, meta)

    def update(self, *args: Any, **kwargs: Any) -> None:
        vars(self).update(*args, **kwargs)

    def get(self, key: str, default: Any = None) -> Any:
        return getattr(self, key, default)

    def __getattr__(self, name: str) -> Any:
        try:
            return self._header["headers"][name]
        except KeyError:
            raise AttributeError(f"a request has no {name!r}") from None

    def __repr__(self) -> str:
        names = ("id", "task", "args", "kwargs", "retries", "hostname", "delivery_info")
        return f"<Context: { {name: getattr(self, name) for name in names} }>"
