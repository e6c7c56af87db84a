# SPDX-License-Identifier: Apache-2.0
"""Workflows of tasks: chains, groups and chords, as in `celery.canvas`.

Unlike in Celery, the caller submits all tasks of a workflow at once, each with the results that it
waits for. The scheduler then runs the workflow to its end, even if the caller or a worker dies.
"""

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
        """The signatures that this workflow consists of."""
        return self.kwargs["tasks"]  # type: ignore[no-any-return]

    @property
    def app(self) -> Any:
        """The application, by default that of the first task."""
        return self._app or (self.tasks[0].app if self.tasks else _current.app())

    def _split(self, args: Any, kwargs: Any, options: Mapping[str, Any]) -> tuple[Any, Any, Any]:
        args, kwargs, merged = self._merged(args, kwargs, options)
        return args, _without(kwargs, ("tasks",)), merged

    def __call__(self, /, *args: Any, **kwargs: Any) -> Any:
        return self.apply_async(args, kwargs)


class chain(_Composite):
    """Tasks that run in sequence. Each result is the first argument of the next task.

    `a | b` is short for `chain(a, b)`. Call the chain to send it.

    Parameters
    ----------
    *tasks : Signature
        The signatures, or one iterable of them.
    app : Celery, optional
        The application. The default is the current one.
    **options
        Options of `Task.apply_async`.

    Notes
    -----
    On a task that follows another, `expires` must be a datetime.

    Examples
    --------
    >>> from tessera.celery import Celery
    >>> app = Celery("demo", task_always_eager=True)
    >>> @app.task
    ... def add(x, y):
    ...     return x + y
    >>> (add.s(1, 2) | add.s(10))().get()
    13
    """

    def __init__(self, *tasks: Any, app: Any = None, **options: Any) -> None:
        super().__init__(*tasks, app=app, **options)
        steps = (one.tasks if _is_bare(one, chain) else [one] for one in self.tasks)  # type: ignore[attr-defined]
        flat = enumerate(itertools.chain.from_iterable(steps))
        self.kwargs["tasks"] = [_unrolled(one) if index else one for index, one in flat]

    def set_immutable(self, immutable: bool) -> None:
        """Set whether the first task ignores further arguments.

        Parameters
        ----------
        immutable : bool
            Whether to ignore further arguments, such as the result of the task before it.
        """
        for first in self.tasks[:1]:
            first.set_immutable(immutable)

    def _steps(self, options: Mapping[str, Any]) -> Iterator[tuple[Signature, dict[str, Any]]]:
        steps = [one for one in self.tasks if not isinstance(one, chain) or one.tasks]
        steps = steps or self.tasks[-1:]
        for index, step in enumerate(steps):
            own = _only(options, OF_ALL) if index else _without(options, OF_LAST)
            if index == len(steps) - 1:
                yield step, own | _only(options, OF_LAST)
            else:
                yield step, own | IS_INPUT | {"next": steps[index + 1].task}

    def _launch(self, args: Any, kwargs: Any, options: Mapping[str, Any]) -> Any:
        args, kwargs, options = self._split(args, kwargs, options)
        result = options.get("feed")
        for step, own in self._steps(options):
            result = step._launch(args, kwargs, own | {"feed": result})
            args, kwargs = (), {}
        return result

    def apply(self, args: Any = None, kwargs: Any = None, **options: Any) -> Any:
        """Run the tasks one after another in this process.

        Parameters
        ----------
        args : tuple or list, optional
            Positional arguments to put before those of the signature.
        kwargs : dict, optional
            Keyword arguments to add to those of the signature.
        **options
            Options of `Task.apply_async`.

        Returns
        -------
        EagerResult
            The result of the last task.
        """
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
        """Choose the IDs of all tasks now. `_id` is for the last one.

        Parameters
        ----------
        _id : str, optional
            The ID to use if there is none yet. The default is a new one.

        Returns
        -------
        AsyncResult
            The result that the last task will have.
        """
        result = None
        for step in self.tasks:
            last_id = _id or self.id if step is self.tasks[-1] else None
            before, result = result, step.freeze(last_id)
            result.parent = result.parent or before
        return result

    def __repr__(self) -> str:
        return " | ".join(map(repr, self.tasks)) or "<chain: empty>"


class group(_Composite):
    """Tasks that run in parallel. The result is the list of their results.

    Call the group to send it. A group inside a group is flattened.

    Parameters
    ----------
    *tasks : Signature
        The signatures, or one iterable of them.
    app : Celery, optional
        The application. The default is that of the first task.
    **options
        Options of `Task.apply_async`.

    Examples
    --------
    >>> from tessera.celery import Celery
    >>> app = Celery("demo", task_always_eager=True)
    >>> @app.task
    ... def add(x, y):
    ...     return x + y
    >>> from tessera.celery import group
    >>> group(add.s(n, n) for n in range(3))().get()
    [0, 2, 4]
    """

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
        """Run the tasks one after another in this process.

        Parameters
        ----------
        args : tuple or list, optional
            Positional arguments to put before those of the signature.
        kwargs : dict, optional
            Keyword arguments to add to those of the signature.
        **options
            Options of `Task.apply_async`.

        Returns
        -------
        GroupResult
            The finished results.
        """
        return self._each(lambda one, a, k, how: one.apply(a, k, **how), args, kwargs, options)

    def freeze(self, _id: str | None = None) -> Any:
        """Choose the IDs of the group and of its tasks now. `_id` is for the group.

        Parameters
        ----------
        _id : str, optional
            The ID to use if there is none yet. The default is a new one.

        Returns
        -------
        GroupResult
            The results that the tasks will have.
        """
        self.kwargs["tasks"] = [one.clone() for one in self._flat()]
        name = self.options.setdefault("task_id", _id or _ids.uuid())
        return GroupResult(name, [one.freeze() for one in self.tasks], app=self.app)

    def set_immutable(self, immutable: bool) -> None:
        """Set whether each task ignores further arguments.

        Parameters
        ----------
        immutable : bool
            Whether to ignore further arguments, such as the result of the task before it.
        """
        for member in self.tasks:
            member.set_immutable(immutable)

    def link(self, callback: Any) -> Any:
        """Add a task to call after each task of the group, without its result.

        Parameters
        ----------
        callback : Signature
            The task to call.

        Returns
        -------
        Signature
            An immutable copy of `callback`.
        """
        return super().link(callback.clone().set(immutable=True))

    def skew(self, start: float = 1.0, stop: float | None = None, step: float = 1.0) -> Self:
        """Give the tasks increasing countdowns.

        Parameters
        ----------
        start : float, default 1.0
            The countdown of the first task in seconds.
        stop : float, optional
            The largest countdown.
        step : float, default 1.0
            The increase from one task to the next.

        Returns
        -------
        group
            This group.
        """
        for index, member in enumerate(self.tasks):
            member.set(countdown=min(start + index * step, stop or float("inf")))
        return self

    def __call__(self, /, *args: Any, **options: Any) -> Any:
        return self.apply_async(args, **options)

    def __or__(self, other: Any) -> Any:
        return chord(self, other) if isinstance(other, Signature) else NotImplemented

    def __repr__(self) -> str:
        return f"group([{', '.join(map(repr, self.tasks))}])" if self.tasks else "group(<empty>)"


class chord(Signature):
    """A group of tasks, followed by a task that receives the list of their results.

    Send it with `chord(header, body)()` or `chord(header)(body)`.

    Parameters
    ----------
    header : group or iterable of Signature
        The tasks that run in parallel.
    body : Signature, optional
        The task that receives their results.
    app : Celery, optional
        The application. The default is the current one.
    **options
        Options of `Task.apply_async`.

    Examples
    --------
    >>> from tessera.celery import Celery
    >>> app = Celery("demo", task_always_eager=True)
    >>> @app.task
    ... def add(x, y):
    ...     return x + y
    >>> from tessera.celery import chord
    >>> @app.task
    ... def total(numbers):
    ...     return sum(numbers)
    >>> chord(add.s(n, n) for n in range(3))(total.s()).get()
    6
    """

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
        """The header, as a group."""
        return self.kwargs["header"]

    @property
    def body(self) -> Any:
        """The signature that receives the results of the header, or None."""
        return self.kwargs["body"]

    @property
    def app(self) -> Any:
        """The application, by default that of the body."""
        return self._app or (self.tasks if self.body is None else self.body).app

    def set_immutable(self, immutable: bool) -> None:
        """Set whether the tasks of the header ignore further arguments.

        Parameters
        ----------
        immutable : bool
            Whether to ignore further arguments, such as the result of the task before it.
        """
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
        """Run the header and then the body in this process.

        Parameters
        ----------
        args : tuple or list, optional
            Positional arguments to put before those of the signature.
        kwargs : dict, optional
            Keyword arguments to add to those of the signature.
        **options
            Options of `Task.apply_async`.

        Returns
        -------
        EagerResult
            The result of the body.
        """
        (args, kwargs, of_header), body, of_body = self._split(args, kwargs, options)
        header = self.tasks.apply(args, kwargs, **of_header)
        return body.apply((header.get(disable_sync_subtasks=False),), **of_body)

    def freeze(self, _id: str | None = None) -> Any:
        """Choose the IDs of all tasks now. `_id` is for the body.

        Parameters
        ----------
        _id : str, optional
            The ID to use if there is none yet. The default is a new one.

        Returns
        -------
        AsyncResult
            The result that the body will have.
        """
        header, result = self.tasks.freeze(), self.body.freeze(_id or self.id)
        result.parent = result.parent or header
        return result

    def __call__(self, /, body: Any = None, **options: Any) -> Any:
        return self.apply_async((), {} if body is None else {"body": body}, **options)

    def __repr__(self) -> str:
        return f"<chord: {self.tasks!r} | {self.body!r}>"


class xmap(Signature):
    """One task that calls another for each item in turn, and returns the list of results.

    Parameters
    ----------
    task : Signature
        The task to call.
    it : iterable
        The argument of each call.
    **options
        Options of `Task.apply_async`.
    """

    _builtin = "celery.map"

    def __init__(self, task: Any, it: Iterable[Any], **options: Any) -> None:
        each = signature(task)
        options = {"route_name": each.task, "queue": getattr(each._type, "queue", None)} | options
        parts = {"task": each, "it": list(it)}
        super().__init__(self._builtin, (), parts, options, immutable=True, app=each.app)


class xstarmap(xmap):
    """One task that calls another for each tuple of arguments in turn.

    Parameters
    ----------
    task : Signature
        The task to call.
    it : iterable of tuple
        The arguments of each call.
    **options
        Options of `Task.apply_async`.
    """

    _builtin = "celery.starmap"


class chunks(group):
    """A group that splits many calls of a task into batches.

    The result has one list of results per batch.

    Parameters
    ----------
    task : Signature
        The task to call.
    it : iterable of tuple
        The arguments of each call.
    n : int
        The number of calls per batch.
    **options
        Options of `Task.apply_async`.
    """

    def __init__(self, task: Any, it: Iterable[Any], n: int, **options: Any) -> None:
        if n < 1:
            raise ValueError(f"chunks: n must be at least 1, not {n}")
        rows = list(it)
        parts = [xstarmap(task, rows[start : start + n]) for start in range(0, len(rows), n)]
        super().__init__(parts, **options)

    def group(self) -> Any:
        """Return the batches as a group.

        Returns
        -------
        group
            A copy of this object, which is a group already.
        """
        return self.clone()


def _is_bare(one: Signature, kind: type) -> bool:
    return isinstance(one, kind) and not (one.options or one.args or len(one.kwargs) > 1)


def _unrolled(step: Any) -> Any:
    """As in Celery, a group of one task that follows another task is that task."""
    return step.tasks[0] if _is_bare(step, group) and len(step.tasks) == 1 else step


Signature.TYPES.update(chain=chain, group=group, chord=chord, chunks=group)
