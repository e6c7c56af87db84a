# SPDX-License-Identifier: Apache-2.0
"""Calls that are made later, and together. All tasks of a chain or chord are submitted at once, each
with the results that it waits for as arguments, so it goes on without its caller."""

import abc
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from tessera._runtime.tickets import AFTER_INPUTS
from tessera.tasks._result import AsyncResult, GroupResult

Result = AsyncResult | GroupResult


class Work(abc.ABC):
    @abc.abstractmethod
    def apply_async(
        self, args: Sequence[Any] = (), kwargs: Mapping[str, Any] | None = None, **options: Any
    ) -> Result:
        """Send the calls to the workers.

        Parameters
        ----------
        args : sequence, optional
            Positional arguments to put before those of the first tasks.
        kwargs : mapping, optional
            Keyword arguments to add to those of the first tasks.
        **options
            Options of the call, as for `Task.apply_async`.

        Returns
        -------
        AsyncResult or GroupResult
            The pending result.
        """

    def delay(self, /, *args: Any, **kwargs: Any) -> Result:
        """Send the calls to the workers, as `apply_async` does without options.

        Parameters
        ----------
        *args
            Positional arguments to put before those of the first tasks.
        **kwargs
            Keyword arguments to add to those of the first tasks.

        Returns
        -------
        AsyncResult or GroupResult
            The pending result.
        """
        return self.apply_async(args, kwargs)

    def __call__(self, /, *args: Any, **kwargs: Any) -> Result:
        return self.delay(*args, **kwargs)

    def __or__(self, other: Work) -> chain:
        return chain(self, other)


@dataclass(frozen=True)
class Signature(Work):
    """A call of a task that has not been sent yet. `Task.s` creates one.

    Parameters
    ----------
    submit : callable
        The function that sends the call.
    args : sequence
        The positional arguments.
    kwargs : mapping
        The keyword arguments.
    immutable : bool, default False
        If true, further arguments are waited for but not passed to the task.
    options : mapping, optional
        Options of `Task.apply_async`.

    Notes
    -----
    Unlike in Celery, calling a signature sends it, and a signature is not a dict.
    """

    submit: Callable[..., AsyncResult]
    args: Sequence[Any]
    kwargs: Mapping[str, Any]
    immutable: bool = False
    options: Mapping[str, Any] = field(default_factory=dict)

    def set(self, **options: Any) -> Signature:
        """Set options on this signature.

        Parameters
        ----------
        **options
            Options of the call, as for `Task.apply_async`.

        Returns
        -------
        Signature
            A copy, which has the options too.
        """
        object.__setattr__(self, "options", {**self.options, **options})
        return replace(self)

    def apply_async(
        self, args: Sequence[Any] = (), kwargs: Mapping[str, Any] | None = None, **options: Any
    ) -> AsyncResult:
        """Send the call to the workers.

        Parameters
        ----------
        args : sequence, optional
            Positional arguments to put before those of the signature.
        kwargs : mapping, optional
            Keyword arguments to add to those of the signature.
        **options
            Options of the call, as for `Task.apply_async`.

        Returns
        -------
        AsyncResult
            The pending result.
        """
        if self.immutable:
            args, kwargs = (), {"": args} if args else None
        keywords = {**self.kwargs, **(kwargs or {})}
        return self.submit((*args, *self.args), keywords, **{**self.options, **options})


def _listed(parts: tuple[Any, ...]) -> list[Work]:
    """Several, or one iterable of them."""
    listed = list(parts[0] if len(parts) == 1 and isinstance(parts[0], Iterable) else parts)
    for part in listed:
        if not isinstance(part, Work):
            raise TypeError(f"{part!r} is not a signature; create one with task.s(...)")
    return listed


class group(Work):
    """Tasks that run in parallel. The result is the list of their results.

    Call the group to send it.

    Parameters
    ----------
    *parts : Signature
        Signatures, chains or groups, or one iterable of them.

    Notes
    -----
    Unlike in Celery, a group inside a group gives a nested list.

    Examples
    --------
    >>> from tessera import task
    >>> @task
    ... def add(x, y):
    ...     return x + y
    >>> from tessera import group
    >>> len(group(add.s(n, n) for n in range(3)).tasks)
    3
    """

    def __init__(self, *parts: Work | Iterable[Work]) -> None:
        self.tasks = _listed(parts)

    def apply_async(
        self, args: Sequence[Any] = (), kwargs: Mapping[str, Any] | None = None, **options: Any
    ) -> GroupResult:
        """Send all tasks of the group to the workers.

        Parameters
        ----------
        args : sequence, optional
            Positional arguments to put before those of each task.
        kwargs : mapping, optional
            Keyword arguments to add to those of each task.
        **options
            Options of the call, as for `Task.apply_async`.

        Returns
        -------
        GroupResult
            The pending results.
        """
        return GroupResult(part.apply_async(args, kwargs, **options) for part in self.tasks)


class chain(Work):
    """Tasks that run in sequence. Each result is the first argument of the next task.

    `a | b` is short for `chain(a, b)`. Call the chain to send it.

    Parameters
    ----------
    *parts : Signature
        Signatures, chains or groups, or one iterable of them.

    Notes
    -----
    All tasks are submitted at once, so the chain continues even if the caller exits.

    Examples
    --------
    >>> from tessera import task
    >>> @task
    ... def add(x, y):
    ...     return x + y
    >>> [step.args for step in (add.s(1, 2) | add.s(10)).tasks]
    [(1, 2), (10,)]
    """

    def __init__(self, *parts: Work | Iterable[Work]) -> None:
        self.tasks: list[Work] = []
        for part in _listed(parts):
            self.tasks += part.tasks if isinstance(part, chain) else [part]
        if not self.tasks:
            raise ValueError("a chain needs at least one task")

    def apply_async(
        self, args: Sequence[Any] = (), kwargs: Mapping[str, Any] | None = None, **options: Any
    ) -> Result:
        """Send all tasks of the chain to the workers.

        Parameters
        ----------
        args : sequence, optional
            Positional arguments to put before those of the first tasks.
        kwargs : mapping, optional
            Keyword arguments to add to those of the first tasks.
        **options
            Options of `Task.apply_async`. `countdown` and `eta` apply to the first task, and the
            others to all.

        Returns
        -------
        AsyncResult or GroupResult
            The pending result of the last step.
        """
        result = self.tasks[0].apply_async(args, kwargs, **options)
        # The chain's own countdown delays its start; that of a step follows the step before.
        later = {key: value for key, value in options.items() if key not in ("countdown", "eta")}
        later["_flags"] = AFTER_INPUTS
        for part in self.tasks[1:]:
            result = part.apply_async((result,), **later)
        return result


class chord(chain):
    """A group of tasks, followed by a task that receives the list of their results.

    Send it with `chord(header, body)()` or `chord(header)(body)`.

    Parameters
    ----------
    header : group or iterable of Signature
        The tasks that run in parallel.
    body : Signature, optional
        The task that receives their results.
    """

    def __init__(self, header: group | Iterable[Work], body: Work | None = None) -> None:
        first = header if isinstance(header, group) else group(header)
        super().__init__([first] if body is None else [first, body])

    def __call__(self, /, *body: Any, **options: Any) -> Result:
        return chain(self, *body).apply_async(**options)
