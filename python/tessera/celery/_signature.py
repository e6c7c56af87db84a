# SPDX-License-Identifier: Apache-2.0
"""The signature of one task, and what all parts of a workflow have in common."""

from __future__ import annotations

import copy
from collections.abc import Mapping
from typing import Any, ClassVar, Self

from tessera.celery import _current, _ids
from tessera.celery._send import listed
from tessera.celery.exceptions import NotSupported
from tessera.celery.result import AsyncResult


def _field(key: str) -> Any:
    return property(lambda self: self[key], lambda self, value: self.__setitem__(key, value))


class Signature(dict[str, Any]):
    """A call that is made later. It is a dict, so it can be an argument of a task."""

    TYPES: ClassVar[dict[str, type[Signature]]] = {}

    task = name = _field("task")
    args, kwargs, options = _field("args"), _field("kwargs"), _field("options")
    subtask_type, immutable = _field("subtask_type"), _field("immutable")

    _app: Any = None
    _type: Any = None

    def __init__(
        self,
        task: Any = None,
        args: Any = None,
        kwargs: Any = None,
        options: Any = None,
        type: Any = None,
        subtask_type: str | None = None,
        immutable: bool = False,
        app: Any = None,
        **more_options: Any,
    ) -> None:
        self._app = app
        if isinstance(task, dict):
            super().__init__(task)
            return
        self._type = None if isinstance(task, str) else task
        super().__init__(
            task=getattr(task, "name", task),
            args=tuple(args or ()),
            kwargs=dict(kwargs or {}),
            options=dict(options or {}, **more_options),
            subtask_type=subtask_type,
            immutable=immutable,
        )

    @classmethod
    def from_dict(cls, parts: Mapping[str, Any], app: Any = None) -> Signature:
        made = dict.__new__(cls.TYPES.get(parts.get("subtask_type") or "", Signature))
        Signature.__init__(made, parts["task"], app=app)
        made.update(parts, args=tuple(parts.get("args") or ()))
        made._own_parts()
        return made

    def _own_parts(self) -> None:
        """Replace the parts that can be changed with copies."""
        options = self.options.items()
        self.options = {key: copy.copy(one) if type(one) is list else one for key, one in options}
        self.kwargs = dict(self.kwargs)

    @property
    def app(self) -> Any:
        return self._app or (self._type.app if self._type is not None else _current.app())

    @property
    def type(self) -> Any:
        """The task. It raises NotRegistered if the application has none of this name."""
        return self._type if self._type is not None else self.app.tasks[self.task]

    @property
    def id(self) -> Any:
        return self.options.get("task_id")

    def _merged(self, args: Any, kwargs: Any, options: Mapping[str, Any]) -> tuple[Any, Any, Any]:
        merged = self.options | {key: one for key, one in options.items() if one is not None}
        for key in ("link", "link_error"):
            if key in self.options and options.get(key):
                merged[key] = listed(self.options[key]) + listed(options[key])
        if self.immutable:
            return self.args, self.kwargs, merged
        return (*(args or ()), *self.args), self.kwargs | dict(kwargs or {}), merged

    def clone(self, args: Any = None, kwargs: Any = None, **options: Any) -> Self:
        """Return a copy with more arguments, which come before those that it has."""
        made = dict.__new__(self.__class__)
        made.update(self)
        made._app, made._type = self._app, self._type
        made.args, made.kwargs, made.options = self._merged(args, kwargs, options)
        made._own_parts()
        return made

    partial = clone

    def replace(self, args: Any = None, kwargs: Any = None, options: Any = None) -> Self:
        """Return a copy that has these parts instead of its own."""
        made, given = self.clone(), {"args": args, "kwargs": kwargs, "options": options}
        made.update({key: part for key, part in given.items() if part is not None})
        return made

    def set(self, immutable: bool | None = None, **options: Any) -> Self:
        """Set options of `apply_async` on this signature, and return it."""
        if immutable is not None:
            self.set_immutable(immutable)
        self.options.update(options)
        return self

    def set_immutable(self, immutable: bool) -> None:
        self.immutable = immutable

    def _append(self, key: str, callback: Any) -> Any:
        links = self.options[key] = listed(self.options.get(key))
        links += [one for one in listed(callback) if one not in links]
        return callback

    def link(self, callback: Any) -> Any:
        """Have `callback` called with the result."""
        return self._append("link", callback)

    def link_error(self, errback: Any) -> Any:
        """Have `errback` called if the task fails."""
        return self._append("link_error", errback)

    def on_error(self, errback: Any) -> Self:
        self.link_error(errback)
        return self

    def freeze(self, _id: str | None = None) -> Any:
        """Choose the id now, and return the result that the task will have."""
        return AsyncResult(self.options.setdefault("task_id", _id or _ids.uuid()), app=self.app)

    def _launch(self, args: Any, kwargs: Any, options: Mapping[str, Any]) -> Any:
        """Submit this part. The option `feed` is a result that it waits for and takes."""
        args, kwargs, merged = self._merged(args, kwargs, options)
        if "feed" in merged and not self.immutable:
            merged["is_fed"] = True
        if self._type is not None or self.task in self.app.tasks:
            result = self.type.apply_async(args, kwargs, **merged)
        else:
            result = self.app.send_task(self.task, args, kwargs, **merged)
        result.parent = merged.get("feed")
        return result

    def apply(self, args: Any = None, kwargs: Any = None, **options: Any) -> Any:
        """Run it in this process, and return its result object."""
        args, kwargs, merged = self._merged(args, kwargs, options)
        return self.type.apply(args, kwargs, **merged)

    def apply_async(self, args: Any = None, kwargs: Any = None, **options: Any) -> Any:
        """Send it to the workers. `args` come before its own."""
        if self.subtask_type and self.app.conf.task_always_eager:
            return self.apply(args, kwargs, **options)
        return self._launch(args, kwargs, options)

    def delay(self, /, *args: Any, **kwargs: Any) -> Any:
        return self.apply_async(args, kwargs)

    def __call__(self, /, *args: Any, **kwargs: Any) -> Any:
        """Call the function of the task directly."""
        args, kwargs, _ = self._merged(args, kwargs, {})
        return self.type(*args, **kwargs)

    def stamp(self, *args: Any, **kwargs: Any) -> None:
        raise NotSupported("stamping")

    def __or__(self, other: Any) -> Any:
        from tessera.celery.canvas import chain

        return chain(self, other) if isinstance(other, Signature) else NotImplemented

    def __ior__(self, other: Any) -> Any:
        return self | other

    def __invert__(self) -> Any:
        return self.apply_async().get()

    def __reduce__(self) -> tuple[Any, ...]:
        return Signature.from_dict, (dict(self),)

    def __repr__(self) -> str:
        words = [*map(repr, self.args), *(f"{key}={one!r}" for key, one in self.kwargs.items())]
        return f"{self.task}({', '.join(words)})"


def signature(varies: Any, *args: Any, **kwargs: Any) -> Signature:
    """Return the signature of a task or its name, or one that has travelled as a dict."""
    if isinstance(varies, Signature):
        return varies.clone()
    if isinstance(varies, dict):
        return Signature.from_dict(varies, kwargs.get("app"))
    return Signature(varies, *args, **kwargs)


def maybe_signature(value: Any, app: Any = None, clone: bool = False) -> Any:
    """Return a dict as a signature. None and signatures are returned as they are."""
    is_kept = value is None or (isinstance(value, Signature) and not clone)
    return value if is_kept else signature(value, app=app)
