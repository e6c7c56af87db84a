# SPDX-License-Identifier: Apache-2.0
"""The results of several tasks."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterable, Iterator
from typing import Any

from tessera import _tickets, messages
from tessera.celery import _content, _current, exceptions
from tessera.celery._result import LOOK_SECONDS, AsyncResult, check_join

SAVED = "celery-group/"  # with the id, the name under which a group is published


class ResultSet:
    """A list of results."""

    parent: Any = None
    supports_native_join = True

    def __init__(self, results: Iterable[Any] | None, app: Any = None) -> None:
        self.results, self.app = list(results or ()), app or _current.app()

    def add(self, result: Any) -> None:
        if result not in self.results:
            self.results.append(result)

    def remove(self, result: Any) -> None:
        if result not in self.results:
            raise KeyError(result)
        self.results.remove(result)

    def discard(self, result: Any) -> None:
        with contextlib.suppress(KeyError):
            self.remove(result)

    def update(self, results: Iterable[Any]) -> None:
        for result in results:
            self.add(result)

    def clear(self) -> None:
        self.results.clear()

    def successful(self) -> bool:
        return all(result.successful() for result in self.results)

    def failed(self) -> bool:
        return any(result.failed() for result in self.results)

    def ready(self) -> bool:
        return all(result.ready() for result in self.results)

    def waiting(self) -> bool:
        return not self.ready()

    def completed_count(self) -> int:
        return sum(result.successful() for result in self.results)

    def maybe_throw(self, callback: Any = None, propagate: bool = True) -> None:
        for result in self.results:
            result.maybe_throw(callback=callback, propagate=propagate)

    maybe_reraise = maybe_throw

    def forget(self) -> None:
        for result in self.results:
            result.forget()

    def revoke(self, terminate: bool = False, signal: Any = None, **options: Any) -> None:
        for result in reversed(self.results):  # so that none starts in place of another
            result.revoke(terminate, signal, **options)

    def _raise_failure(self) -> None:
        for result in self.results:
            if isinstance(result, AsyncResult) and result._handle and result._settle():
                result.maybe_throw()

    def get(
        self,
        timeout: float | None = None,
        propagate: bool = True,
        interval: float = 0.5,
        callback: Callable[[str, Any], Any] | None = None,
        no_ack: bool = True,
        on_message: Callable[[dict[str, Any]], Any] | None = None,
        disable_sync_subtasks: bool = True,
        on_interval: Callable[[], Any] | None = None,
    ) -> Any:
        """Wait for all results and return their list, or else give each to `callback`.

        A failure is raised without waiting for the other tasks.
        """
        check_join(disable_sync_subtasks)
        deadline, values = _tickets.Deadline(timeout or None), []

        def look() -> None:
            if propagate:
                self._raise_failure()
            if on_interval is not None:
                on_interval()

        how = {"propagate": propagate, "interval": interval, "on_message": on_message}
        for result in self.results:
            left = max(deadline.left(), 1e-6) if timeout else None
            values.append(result.get(left, on_interval=look, disable_sync_subtasks=False, **how))
            if callback is not None:
                callback(result.id, values[-1])
        return None if callback else values

    join = join_native = get

    def iter_native(self, timeout: float | None = None) -> Iterator[tuple[str, Any]]:
        """Yield the id and the state of each task as it ends."""
        deadline, left = _tickets.Deadline(timeout or None), list(self.results)
        while left:
            looked = [(result, result.ready()) for result in left]
            left = [result for result, is_ready in looked if not is_ready]
            yield from ((one.id, one._message(one._meta())) for one, ended in looked if ended)
            if left and deadline.left() == 0:
                raise exceptions.TimeoutError("The operation timed out.")
            if left:
                left[0]._pause(LOOK_SECONDS)

    def __iter__(self) -> Iterator[Any]:
        return iter(self.results)

    def __getitem__(self, index: Any) -> Any:
        return self.results[index]

    def __len__(self) -> int:
        return len(self.results)

    def __eq__(self, other: object) -> bool:
        return isinstance(other, ResultSet) and self.results == other.results

    __hash__ = None  # type: ignore[assignment]

    def __repr__(self) -> str:
        name = f"{self.id} " if isinstance(self, GroupResult) else ""
        return f"<{type(self).__name__}: {name}[{', '.join(one.id for one in self.results)}]>"


class GroupResult(ResultSet):
    """The results of a group, which has an id of its own."""

    def __init__(
        self, id: Any = None, results: Any = None, parent: Any = None, app: Any = None
    ) -> None:
        super().__init__(results, app)
        self.id, self.parent = id, parent

    @property
    def children(self) -> list[Any]:
        return self.results

    def save(self) -> GroupResult:
        """Let `restore` find this group by its id, until `delete` is called."""
        messages.publish(_content.as_json(self.as_tuple()), f"{SAVED}{self.id}")
        return self

    def delete(self) -> None:
        messages.unpublish(f"{SAVED}{self.id}")

    @classmethod
    def restore(cls, id: str, backend: Any = None, app: Any = None) -> Any:
        """Return the group that was saved with this id, or None."""
        from tessera.celery.result import result_from_tuple

        try:
            return result_from_tuple(messages.lookup(f"{SAVED}{id}", 0), app)
        except TimeoutError:
            return None

    def as_tuple(self) -> Any:
        members = [result.as_tuple() for result in self.results]
        return (self.id, self.parent and self.parent.as_tuple()), members

    def as_list(self) -> list[str]:
        return [self.id, *(self.parent.as_list() if self.parent else ())]

    __json__ = as_tuple

    def __reduce__(self) -> tuple[Any, ...]:
        return GroupResult, (self.id, self.results, self.parent)

    def __bool__(self) -> bool:
        return bool(self.id or self.results)

    def __hash__(self) -> int:  # type: ignore[override]
        return hash(self.id)

    def __str__(self) -> str:
        return str(self.id)
