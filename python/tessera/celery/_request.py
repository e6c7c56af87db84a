# SPDX-License-Identifier: Apache-2.0
"""What a running task knows about its call: `task.request`."""

import datetime
import functools
import os
from typing import Any, ClassVar

from tessera.celery import _content, _ids

VARIABLE_OF_HOSTNAME = "TESSERA_CELERY_HOSTNAME"


def _from_header(key: str, doc: str) -> Any:
    def read(self: Context) -> Any:
        return self._header.get(key)

    read.__doc__ = doc
    return functools.cached_property(read)


def _time_from_header(key: str, doc: str) -> Any:
    def read(self: Context) -> str | None:
        stamp = self._header.get(key)
        return stamp and datetime.datetime.fromtimestamp(stamp, datetime.UTC).isoformat()

    read.__doc__ = doc
    return functools.cached_property(read)


class Context:
    """Information about a running call, available as `task.request`.

    Its attributes include `id`, `args`, `kwargs`, `retries`, `hostname`, `eta`, `parent_id`,
    `root_id`, `is_eager` and `called_directly`. Custom headers are attributes too.

    Parameters
    ----------
    *args
        A mapping of attributes.
    **kwargs
        More attributes.
    """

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

    callbacks = _from_header("link", "The signatures to call on success, or None.")
    errbacks = _from_header("link_error", "The signatures to call on failure, or None.")
    group = _from_header("group_id", "The ID of the group that the call belongs to, or None.")
    group_index = _from_header("group_index", "The index of the call in its group, or None.")
    parent_id = _from_header("parent_id", "The ID of the task that sent this call, or None.")
    headers = _from_header("headers", "The custom headers of the call, or None.")
    shadow = _from_header("shadow", "The option `shadow` of the call, or None.")
    ignore_result = _from_header("ignore_result", "Whether the result of the call is discarded.")
    time_limit = _from_header("time_limit", "The time limit in seconds, or None.")
    soft_time_limit = _from_header("soft_time_limit", "The soft time limit in seconds, or None.")
    eta = _time_from_header("eta", "The earliest start time in ISO 8601, or None.")
    expires = _time_from_header("expires", "The latest start time in ISO 8601, or None.")

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        self.update(*args, **kwargs)

    @functools.cached_property
    def id(self) -> Any:
        """The ID of the call, or None if the task was called directly."""
        return self._header.get("id") or (_ids.text_of(self._number) if self._number else None)

    @functools.cached_property
    def root_id(self) -> Any:
        """The ID of the first task among the ancestors of this call, or its own ID."""
        return self._header.get("root_id") or self.id

    @functools.cached_property
    def correlation_id(self) -> Any:
        """The same as `id`."""
        return self.id

    @functools.cached_property
    def task(self) -> Any:
        """The name of the task."""
        return self._task and self._task.name

    @functools.cached_property
    def hostname(self) -> str | None:
        """The name of the worker, or None if the task was called directly."""
        if self.called_directly:
            return None
        return os.environ.get(VARIABLE_OF_HOSTNAME) or os.uname().nodename

    @functools.cached_property
    def timelimit(self) -> Any:
        """The list of the time limit and the soft time limit, or None in a direct call."""
        return None if self.called_directly else [self.time_limit, self.soft_time_limit]

    @functools.cached_property
    def delivery_info(self) -> Any:
        """A dict with the queue as "routing_key" and the "priority", or None in a direct call."""
        told = {"routing_key": self._queue, "priority": self._header.get("priority")}
        return None if self.called_directly else self._DELIVERY | told

    @functools.cached_property
    def chain(self) -> Any:
        """A list with the name of the next task, or None. Setting it to None stops the chain."""
        return [{"task": self._header["next"]}] if "next" in self._header else None

    @functools.cached_property
    def chord(self) -> Any:
        """A dict with only the name of the chord's body, or None."""
        return {"task": self._header["body"]} if "body" in self._header else None

    @functools.cached_property
    def children(self) -> list[Any]:
        """The results of the tasks that this call has sent so far."""
        return []

    def _report(self, state: Any, meta: Any) -> None:
        """Tell the scheduler the state of this task, which a worker runs."""
        self._reported = state, _content.as_json(meta)
        self._result = self._result or self._task.AsyncResult(_ids.text_of(self._number))
        self._result._report(state, meta)

    def update(self, *args: Any, **kwargs: Any) -> None:
        """Set attributes.

        Parameters
        ----------
        *args
            A mapping of attributes.
        **kwargs
            More attributes.
        """
        vars(self).update(*args, **kwargs)

    def get(self, key: str, default: Any = None) -> Any:
        """Look up an attribute or a custom header.

        Parameters
        ----------
        key : str
            The name.
        default : object, optional
            The value to return if there is no such attribute.

        Returns
        -------
        object
            The value.
        """
        return getattr(self, key, default)

    def __getattr__(self, name: str) -> Any:
        try:
            return self._header["headers"][name]
        except KeyError:
            raise AttributeError(f"the request has no attribute or header {name!r}") from None

    def __repr__(self) -> str:
        names = ("id", "task", "args", "kwargs", "retries", "hostname", "delivery_info")
        return f"<Context: { {name: getattr(self, name) for name in names} }>"
