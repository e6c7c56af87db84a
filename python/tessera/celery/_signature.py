# SPDX-License-Identifier: Apache-2.0
"""The signature of one task, and what all parts of a workflow have in common."""

import copy
from collections.abc import Mapping
from typing import Any, ClassVar, Self

from tessera._serialize.unpickler import Unpickler
from tessera.celery import _current, _ids
from tessera.celery._send import listed
from tessera.celery.exceptions import NotSupported
from tessera.celery.result import AsyncResult


def _field(key: str, doc: str) -> Any:
    return property(
        lambda self: self[key], lambda self, value: self.__setitem__(key, value), doc=doc
    )


class Signature(dict[str, Any]):
    """A call of a task that has not been sent yet.

    A signature is a dict, so it can be an argument of another task. `a | b` creates a chain, and
    calling a signature runs its task in this process.

    Parameters
    ----------
    task : Task, str or dict, optional
        The task or its name, or a dict to copy.
    args : tuple or list, optional
        The positional arguments of the task.
    kwargs : dict, optional
        The keyword arguments of the task.
    options : dict, optional
        Options of `Task.apply_async`.
    type : Task, optional
        Accepted for compatibility with Celery. It has no effect.
    subtask_type : str, optional
        The kind of workflow. Subclasses set it.
    immutable : bool, default False
        Whether to ignore further arguments, such as the result of the task before it.
    app : Celery, optional
        The application. The default is the current one.
    **more_options
        More options of `Task.apply_async`.
    """

    TYPES: ClassVar[dict[str, type[Signature]]] = {}

    task = name = _field("task", "The name of the task.")
    args = _field("args", "The positional arguments.")
    kwargs = _field("kwargs", "The keyword arguments.")
    options = _field("options", "The options of `apply_async`.")
    subtask_type = _field("subtask_type", "The kind of workflow, or None for a single task.")
    immutable = _field("immutable", "Whether further arguments are ignored.")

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
        """Restore a signature or a workflow from its dict.

        Parameters
        ----------
        parts : mapping
            The items of the signature.
        app : Celery, optional
            The application. The default is the current one.

        Returns
        -------
        Signature
            An instance of the class that "subtask_type" names.
        """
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
        """The application that the signature belongs to."""
        return self._app or (self._type.app if self._type is not None else _current.app())

    @property
    def type(self) -> Any:
        """The task. Reading it raises `NotRegistered` if the application has no such task."""
        return self._type if self._type is not None else self.app.tasks[self.task]

    @property
    def id(self) -> Any:
        """The task ID, or None if it has not been chosen yet."""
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
        """Return a copy with more arguments or options.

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
        Signature
            The copy. If the signature is immutable, only the options are added.
        """
        made = dict.__new__(self.__class__)
        made.update(self)
        made._app, made._type = self._app, self._type
        made.args, made.kwargs, made.options = self._merged(args, kwargs, options)
        made._own_parts()
        return made

    partial = clone

    def replace(self, args: Any = None, kwargs: Any = None, options: Any = None) -> Self:
        """Return a copy in which some parts are replaced.

        Parameters
        ----------
        args : tuple, optional
            The new positional arguments.
        kwargs : dict, optional
            The new keyword arguments.
        options : dict, optional
            The new options.

        Returns
        -------
        Signature
            The copy.
        """
        made, given = self.clone(), {"args": args, "kwargs": kwargs, "options": options}
        made.update({key: part for key, part in given.items() if part is not None})
        return made

    def set(self, immutable: bool | None = None, **options: Any) -> Self:
        """Set options on this signature.

        Parameters
        ----------
        immutable : bool, optional
            Whether to ignore further arguments, such as the result of the task before it.
        **options
            Options of `Task.apply_async`.

        Returns
        -------
        Signature
            This signature.
        """
        if immutable is not None:
            self.set_immutable(immutable)
        self.options.update(options)
        return self

    def set_immutable(self, immutable: bool) -> None:
        """Set whether the signature ignores further arguments.

        Parameters
        ----------
        immutable : bool
            Whether to ignore further arguments, such as the result of the task before it.
        """
        self.immutable = immutable

    def _append(self, key: str, callback: Any) -> Any:
        links = self.options[key] = listed(self.options.get(key))
        links += [one for one in listed(callback) if one not in links]
        return callback

    def link(self, callback: Any) -> Any:
        """Add a task to call with the result when this one succeeds.

        Parameters
        ----------
        callback : Signature
            The task to call.

        Returns
        -------
        Signature
            `callback`.
        """
        return self._append("link", callback)

    def link_error(self, errback: Any) -> Any:
        """Add a task to call if this one fails.

        Parameters
        ----------
        errback : Signature
            The task to call.

        Returns
        -------
        Signature
            `errback`.
        """
        return self._append("link_error", errback)

    def on_error(self, errback: Any) -> Self:
        """Add a task to call if this one fails, and return this signature.

        Parameters
        ----------
        errback : Signature
            The task to call.

        Returns
        -------
        Signature
            This signature.
        """
        self.link_error(errback)
        return self

    def freeze(self, _id: str | None = None) -> Any:
        """Choose the task ID now, before the call is sent.

        Parameters
        ----------
        _id : str, optional
            The ID to use if there is none yet. The default is a new one.

        Returns
        -------
        AsyncResult
            The result that the call will have.
        """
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
        """Run the call in this process.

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
            The finished result.
        """
        args, kwargs, merged = self._merged(args, kwargs, options)
        return self.type.apply(args, kwargs, **merged)

    def apply_async(self, args: Any = None, kwargs: Any = None, **options: Any) -> Any:
        """Send the call or the workflow to the workers.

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
        AsyncResult or GroupResult
            The pending result.
        """
        if self.subtask_type and self.app.conf.task_always_eager:
            return self.apply(args, kwargs, **options)
        return self._launch(args, kwargs, options)

    def delay(self, /, *args: Any, **kwargs: Any) -> Any:
        """Send the call or the workflow to the workers, without options.

        Parameters
        ----------
        *args
            Positional arguments to put before those of the signature.
        **kwargs
            Keyword arguments to add to those of the signature.

        Returns
        -------
        AsyncResult or GroupResult
            The pending result.
        """
        return self.apply_async(args, kwargs)

    def __call__(self, /, *args: Any, **kwargs: Any) -> Any:
        """Call the function of the task directly."""
        args, kwargs, _ = self._merged(args, kwargs, {})
        return self.type(*args, **kwargs)

    def stamp(self, *args: Any, **kwargs: Any) -> None:
        """Raise `NotSupported`, because Tessera does not support stamping.

        Parameters
        ----------
        *args
            Not used.
        **kwargs
            Not used.
        """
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
    """Create a signature from a task, a name, a dict or another signature.

    Parameters
    ----------
    varies : Task, str, dict or Signature
        The task or its name. A dict is converted back to a signature, and a signature is copied.
    *args
        Further arguments of `Signature`.
    **kwargs
        Keyword arguments of `Signature`.

    Returns
    -------
    Signature
        The signature.

    Examples
    --------
    >>> from tessera.celery import signature
    >>> signature("tasks.add", args=(2, 2), countdown=10)
    tasks.add(2, 2)
    """
    if isinstance(varies, Signature):
        return varies.clone()
    if isinstance(varies, dict):
        return Signature.from_dict(varies, kwargs.get("app"))
    return Signature(varies, *args, **kwargs)


def from_pickle(data: bytes) -> Any:
    """Load a pickle that holds signatures or workflows of the former module `tessera.tasks`.

    Parameters
    ----------
    data : bytes
        A pickle that you trust.

    Returns
    -------
    object
        Its value, with Celery's signatures in place of the old ones.

    Notes
    -----
    Celery does not have this function.
    """
    return Unpickler(data).load()


def maybe_signature(value: Any, app: Any = None, clone: bool = False) -> Any:
    """Convert a dict to a signature, and leave None and signatures as they are.

    Parameters
    ----------
    value : dict, Signature or None
        The value to convert.
    app : Celery, optional
        The application. The default is the current one.
    clone : bool, default False
        Whether to copy a value that is a signature already.

    Returns
    -------
    Signature or None
        The signature.
    """
    is_kept = value is None or (isinstance(value, Signature) and not clone)
    return value if is_kept else signature(value, app=app)
