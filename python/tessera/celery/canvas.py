# SPDX-License-Identifier: Apache-2.0
"""Workflows: chains, groups and chords.

All tasks of a workflow are submitted at once, each with the results that it waits for. The
scheduler then runs it to its end, whatever becomes of the caller or of a worker.
"""

from __future__ import annotations

import itertools
from collections.abc import Iterable, Iterator, Mapping
from typing import Any, Self

from tessera.celery import _current, _ids
from tessera.celery._signature import Signature, maybe_signature, signature
from tessera.celery.result import GroupResult

__all__ = [
    "Signature",
    "chain",
    "chord",
    "chunks",
    "group",
    "maybe_signature",
    "signature",
    "subtask",
    "xmap",
    "xstarmap",
]

subtask = signature

# Options of a chain that concern its last task, and those that concern all. The rest go to the first.
OF_LAST = ("task_id", "alias", "link", "is_input", "group_id", "group_index", "next", "body")
OF_ALL = ("link_error", "root_id", "parent_id", "add_to_parent", "throw")
OF_START = ("countdown", "eta", "feed")
IS_INPUT = {"is_input": True}  # another task takes the result, even if it is ignored


def _only(options: Mapping[str, Any], keys: Iterable[str]) -> dict[str, Any]:
    return {key: options[key] for key in keys if key in options}


def _without(options: Mapping[str, Any], keys: tuple[str, ...]) -> dict[str, Any]:
    return {key: value for key, value in options.items() if key not in keys}


def _members(given: tuple[Any, ...], app: Any) -> list[Signature]:
    """Take several signatures, or one iterable of them."""
    is_iterable = len(given) == 1 and not isinstance(given[0], dict)
    members = list(given[0] if is_iterable and isinstance(given[0], Iterable) else given)
    for member in members:
        if not isinstance(member, dict):
            raise TypeError(f"{member!r} is not a signature; task.s(...) makes one")
    return [maybe_signature(member, app) for member in members]


class _Composite(Signature):
    """A signature with others in kwargs["tasks"]. Its own keyword arguments go to those."""

    def __init__(self, *tasks: Any, app: Any = None, **options: Any) -> None:
        kind = self.__class__.__name__
        parts = {"tasks": _members(tasks, app)}
        super().__init__(f"celery.{kind}", (), parts, options, subtask_type=kind, app=app)

    def _own_parts(self) -> None:
        super()._own_parts()
        self.kwargs["tasks"] = [signature(one, app=self._app) for one in self.kwargs["tasks"]]

    @property
    def tasks(self) -> list[Signature]:
        return self.kwargs["tasks"]  # type: ignore[no-any-return]

    @property
    def app(self) -> Any:
        return self._app or (self.tasks[0].app if self.tasks else _current.app())

    def _split(self, args: Any, kwargs: Any, options: Mapping[str, Any]) -> tuple[Any, Any, Any]:
        args, kwargs, merged = self._merged(args, kwargs, options)
        return args, _without(kwargs, ("tasks",)), merged

    def __call__(self, /, *args: Any, **kwargs: Any) -> Any:
        return self.apply_async(args, kwargs)


class chain(_Composite):
    """Tasks one after another. Each result is the first argument of the next task."""

    def __init__(self, *tasks: Any, app: Any = None, **options: Any) -> None:
        super().__init__(*tasks, app=app, **options)
        steps = (one.tasks if _is_bare(one, chain) else [one] for one in self.tasks)  # type: ignore[attr-defined]
        flat = enumerate(itertools.chain.from_iterable(steps))
        self.kwargs["tasks"] = [_unrolled(one) if place else one for place, one in flat]

    def set_immutable(self, immutable: bool) -> None:
        for first in self.tasks[:1]:
            first.set_immutable(immutable)

    def _steps(self, options: Mapping[str, Any]) -> Iterator[tuple[Signature, dict[str, Any]]]:
        steps = [one for one in self.tasks if not isinstance(one, chain) or one.tasks]
        steps = steps or self.tasks[-1:]
        for place, step in enumerate(steps):
            own = _only(options, OF_ALL) if place else _without(options, OF_LAST)
            if place == len(steps) - 1:
                yield step, own | _only(options, OF_LAST)
            else:
                yield step, own | IS_INPUT | {"next": steps[place + 1].task}

    def _launch(self, args: Any, kwargs: Any, options: Mapping[str, Any]) -> Any:
        args, kwargs, options = self._split(args, kwargs, options)
        result = options.get("feed")
        for step, own in self._steps(options):
            result = step._launch(args, kwargs, own | {"feed": result})
            args, kwargs = (), {}
        return result

    def apply(self, args: Any = None, kwargs: Any = None, **options: Any) -> Any:
        args, kwargs, options = self._split(args, kwargs, options)
        result = None
        for step, own in self._steps(options):
            if result is not None:
                args, kwargs = (result.get(disable_sync_subtasks=False),), {}
            before, result = result, step.apply(args, kwargs, **own)
            result.parent = before
            if getattr(result, "state", None) in ("IGNORED", "REJECTED"):
                break
        return result

    def freeze(self, _id: str | None = None) -> Any:
        result = None
        for step in self.tasks:
            last_id = _id or self.id if step is self.tasks[-1] else None
            before, result = result, step.freeze(last_id)
            result.parent = result.parent or before
        return result

    def __repr__(self) -> str:
        return " | ".join(map(repr, self.tasks)) or "<chain: empty>"


class group(_Composite):
    """Tasks side by side. The result is the list of theirs; groups in a group are flattened."""

    def _flat(self) -> Iterator[Signature]:
        for member in self.tasks:
            if isinstance(member, group):
                options = _without(member.options, ("task_id",))
                yield from (one.clone(member.args, **options) for one in member._flat())
            else:
                yield member

    def _each(self, start: Any, args: Any, kwargs: Any, options: Any) -> GroupResult:
        args, kwargs, options = self._split(args, kwargs, options)
        name = options.pop("task_id", None) or _ids.uuid()
        options.pop("alias", None)
        options["body"] = options.pop("next", None) or options.get("body")
        shared = options | {"group_id": name, "add_to_parent": False}
        members = enumerate(self._flat())
        results = [start(one, args, kwargs, shared | {"group_index": at}) for at, one in members]
        return GroupResult(name, results, options.get("feed"), self.app)

    def _launch(self, args: Any, kwargs: Any, options: Mapping[str, Any]) -> Any:
        result = self._each(lambda one, *call: one._launch(*call), args, kwargs, options)
        if (served := _current.local.served) is not None and options.get("add_to_parent", True):
            served.children.append(result)
        return result

    def apply(self, args: Any = None, kwargs: Any = None, **options: Any) -> Any:
        return self._each(lambda one, a, k, how: one.apply(a, k, **how), args, kwargs, options)

    def freeze(self, _id: str | None = None) -> Any:
        self.kwargs["tasks"] = [one.clone() for one in self._flat()]
        name = self.options.setdefault("task_id", _id or _ids.uuid())
        return GroupResult(name, [one.freeze() for one in self.tasks], app=self.app)

    def set_immutable(self, immutable: bool) -> None:
        for member in self.tasks:
            member.set_immutable(immutable)

    def link(self, callback: Any) -> Any:
        """Have `callback` called, without arguments, after each task."""
        return super().link(callback.clone().set(immutable=True))

    def skew(self, start: float = 1.0, stop: float | None = None, step: float = 1.0) -> Self:
        """Give the tasks growing countdowns."""
        for place, member in enumerate(self.tasks):
            member.set(countdown=min(start + place * step, stop or float("inf")))
        return self

    def __call__(self, /, *args: Any, **options: Any) -> Any:
        return self.apply_async(args, **options)

    def __or__(self, other: Any) -> Any:
        return chord(self, other) if isinstance(other, Signature) else NotImplemented

    def __repr__(self) -> str:
        return f"group([{', '.join(map(repr, self.tasks))}])" if self.tasks else "group(<empty>)"


class chord(Signature):
    """A group, and a task that gets its results: chord(header, body)() or chord(header)(body)."""

    def __init__(self, header: Any, body: Any = None, app: Any = None, **options: Any) -> None:
        parts = {"header": header if isinstance(header, group) else group(header, app=app)}
        parts["body"] = maybe_signature(body, app)
        super().__init__("celery.chord", (), parts, options, subtask_type="chord", app=app)

    def _own_parts(self) -> None:
        super()._own_parts()
        for key in ("header", "body"):
            self.kwargs[key] = maybe_signature(self.kwargs[key], self._app, clone=True)

    @property
    def tasks(self) -> Any:
        return self.kwargs["header"]

    @property
    def body(self) -> Any:
        return self.kwargs["body"]

    @property
    def app(self) -> Any:
        return self._app or (self.tasks if self.body is None else self.body).app

    def set_immutable(self, immutable: bool) -> None:
        self.tasks.set_immutable(immutable)

    def _split(self, args: Any, kwargs: Any, options: Mapping[str, Any]) -> tuple[Any, ...]:
        """Return the call of the header, the body, and the options of the body."""
        args, kwargs, merged = self._merged(args, kwargs, options)
        if (body := kwargs["body"]) is None:
            raise TypeError("a chord needs a body: chord(header)(body)")
        of_header = _without(merged, (*OF_LAST, "link_error")) | IS_INPUT | {"body": body.task}
        call = args, _without(kwargs, ("header", "body")), of_header
        return call, body, _without(merged, OF_START)

    def _launch(self, args: Any, kwargs: Any, options: Mapping[str, Any]) -> Any:
        call, body, of_body = self._split(args, kwargs, options)
        return body._launch((), {}, of_body | {"feed": self.tasks._launch(*call)})

    def apply(self, args: Any = None, kwargs: Any = None, **options: Any) -> Any:
        (args, kwargs, of_header), body, of_body = self._split(args, kwargs, options)
        header = self.tasks.apply(args, kwargs, **of_header)
        return body.apply((header.get(disable_sync_subtasks=False),), **of_body)

    def freeze(self, _id: str | None = None) -> Any:
        header, result = self.tasks.freeze(), self.body.freeze(_id or self.id)
        result.parent = result.parent or header
        return result

    def __call__(self, /, body: Any = None, **options: Any) -> Any:
        return self.apply_async((), {} if body is None else {"body": body}, **options)

    def __repr__(self) -> str:
        return f"<chord: {self.tasks!r} | {self.body!r}>"


class xmap(Signature):
    """One task that calls another for each item, in turn."""

    _builtin = "celery.map"

    def __init__(self, task: Any, it: Iterable[Any], **options: Any) -> None:
        each = signature(task)
        options = {"route_name": each.task, "queue": getattr(each._type, "queue", None)} | options
        parts = {"task": each, "it": list(it)}
        super().__init__(self._builtin, (), parts, options, immutable=True, app=each.app)


class xstarmap(xmap):
    """The same for items that are lists of arguments."""

    _builtin = "celery.starmap"


class chunks(group):
    """A group of tasks, each of which calls `task` for `n` lists of arguments."""

    def __init__(self, task: Any, it: Iterable[Any], n: int, **options: Any) -> None:
        if n < 1:
            raise ValueError(f"chunks: a part cannot have {n} items")
        rows = list(it)
        parts = [xstarmap(task, rows[start : start + n]) for start in range(0, len(rows), n)]
        super().__init__(parts, **options)

    def group(self) -> Any:
        return self.clone()


def _is_bare(one: Signature, kind: type) -> bool:
    return isinstance(one, kind) and not (one.options or one.args or len(one.kwargs) > 1)


def _unrolled(step: Any) -> Any:
    """As in Celery, a group of one task that follows another task is that task."""
    return step.tasks[0] if _is_bare(step, group) and len(step.tasks) == 1 else step


Signature.TYPES.update(chain=chain, group=group, chord=chord, chunks=group)
