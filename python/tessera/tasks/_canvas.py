# SPDX-License-Identifier: Apache-2.0
"""Calls that are made later, and together. All tasks of a chain or chord are submitted at once, each
with the results that it waits for as arguments, so it goes on without its caller."""

from __future__ import annotations

import abc
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from tessera._tickets import AFTER_INPUTS
from tessera.tasks._result import AsyncResult, GroupResult

Result = AsyncResult | GroupResult


class Work(abc.ABC):
    @abc.abstractmethod
    def apply_async(
        self, args: Sequence[Any] = (), kwargs: Mapping[str, Any] | None = None, **options: Any
    ) -> Result:
        """Submits it; `args` come before those that its first tasks have."""

    def delay(self, /, *args: Any, **kwargs: Any) -> Result:
        return self.apply_async(args, kwargs)

    def __call__(self, /, *args: Any, **kwargs: Any) -> Result:
        return self.delay(*args, **kwargs)

    def __or__(self, other: Work) -> chain:
        return chain(self, other)


@dataclass(frozen=True)
class Signature(Work):
    """A task with some of its arguments. An immutable one takes no more, and only waits for them."""

    submit: Callable[..., AsyncResult]
    args: Sequence[Any]
    kwargs: Mapping[str, Any]
    immutable: bool = False
    options: Mapping[str, Any] = field(default_factory=dict)

    def set(self, **options: Any) -> Signature:
        """Sets options of apply_async(), and returns a copy that has them too."""
        object.__setattr__(self, "options", {**self.options, **options})
        return replace(self)

    def apply_async(
        self, args: Sequence[Any] = (), kwargs: Mapping[str, Any] | None = None, **options: Any
    ) -> AsyncResult:
        if self.immutable:
            args, kwargs = (), {"": args} if args else None
        keywords = {**self.kwargs, **(kwargs or {})}
        return self.submit((*args, *self.args), keywords, **{**self.options, **options})


def _listed(parts: tuple[Any, ...]) -> list[Work]:
    """Several, or one iterable of them."""
    listed = list(parts[0] if len(parts) == 1 and isinstance(parts[0], Iterable) else parts)
    for part in listed:
        if not isinstance(part, Work):
            raise TypeError(f"{part!r} is no signature; add.s(1, 2) makes one")
    return listed


class group(Work):
    """Tasks side by side; the result is the list of theirs."""

    def __init__(self, *parts: Work | Iterable[Work]) -> None:
        self.tasks = _listed(parts)

    def apply_async(
        self, args: Sequence[Any] = (), kwargs: Mapping[str, Any] | None = None, **options: Any
    ) -> GroupResult:
        return GroupResult(part.apply_async(args, kwargs, **options) for part in self.tasks)


class chain(Work):
    """Tasks one after the other: each result is the first argument of the next."""

    def __init__(self, *parts: Work | Iterable[Work]) -> None:
        self.tasks: list[Work] = []
        for part in _listed(parts):
            self.tasks += part.tasks if isinstance(part, chain) else [part]
        if not self.tasks:
            raise ValueError("a chain has one task at least")

    def apply_async(
        self, args: Sequence[Any] = (), kwargs: Mapping[str, Any] | None = None, **options: Any
    ) -> Result:
        result = self.tasks[0].apply_async(args, kwargs, **options)
        # The chain's own countdown delays its start; that of a step follows the step before.
        later = {key: value for key, value in options.items() if key not in ("countdown", "eta")}
        for part in self.tasks[1:]:
            result = part.apply_async((result,), **later | {"_flags": AFTER_INPUTS})
        return result


class chord(chain):
    """A group, and a task that gets its results: chord(header, body)() or chord(header)(body)."""

    def __init__(self, header: group | Iterable[Work], body: Work | None = None) -> None:
        first = header if isinstance(header, group) else group(header)
        super().__init__([first] if body is None else [first, body])

    def __call__(self, /, *body: Any, **options: Any) -> Result:
        return chain(self, *body).apply_async(**options)
