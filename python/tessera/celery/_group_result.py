# SPDX-License-Identifier: Apache-2.0
"""The results of several tasks."""

import contextlib
from collections.abc import Callable, Iterable, Iterator
from typing import Any

from tessera import messages
from tessera._runtime import tickets
from tessera.celery import _content, _current, exceptions
from tessera.celery._result import LOOK_SECONDS, AsyncResult, check_join

SAVED = "celery-group/"  # with the id, the name under which a group is published


class ResultSet:
    """A collection of result objects that you can wait for together.

    Parameters
    ----------
    results : iterable of AsyncResult
        The result objects.
    app : Celery, optional
        The application. The default is the current one.
    """

    parent: Any = None
    supports_native_join = True

    def __init__(self, results: Iterable[Any] | None, app: Any = None) -> None:
        self.results, self.app = list(results or ()), app or _current.app()

    def add(self, result: Any) -> None:
        """Add a result, unless it is already in the set.

        Parameters
        ----------
        result : AsyncResult
            The result object.
        """
        if result not in self.results:
            self.results.append(result)

    def remove(self, result: Any) -> None:
        """Remove a result, and raise KeyError if it is not in the set.

        Parameters
        ----------
        result : AsyncResult
            The result object.
        """
        if result not in self.results:
            raise KeyError(result)
        self.results.remove(result)

    def discard(self, result: Any) -> None:
        """Remove a result if it is in the set.

        Parameters
        ----------
        result : AsyncResult
            The result object.
        """
        with contextlib.suppress(KeyError):
            self.remove(result)

    def update(self, results: Iterable[Any]) -> None:
        """Add several results.

        Parameters
        ----------
        results : iterable of AsyncResult
            The result objects.
        """
        for result in results:
            self.add(result)

    def clear(self) -> None:
        """Remove all results from the set."""
        self.results.clear()

    def successful(self) -> bool:
        """Return whether all tasks have succeeded.

        Returns
        -------
        bool
            False also while some have not ended.
        """
        return all(result.successful() for result in self.results)

    def failed(self) -> bool:
        """Return whether any task has failed.

        Returns
        -------
        bool
            True if one has the state "FAILURE".
        """
        return any(result.failed() for result in self.results)

    def ready(self) -> bool:
        """Return whether all tasks have ended.

        Returns
        -------
        bool
            True if each has succeeded, failed or been revoked.
        """
        return all(result.ready() for result in self.results)

    def waiting(self) -> bool:
        """Return whether any task has not ended.

        Returns
        -------
        bool
            The opposite of `ready`.
        """
        return not self.ready()

    def completed_count(self) -> int:
        """Count the tasks that have succeeded.

        Returns
        -------
        int
            Their number.
        """
        return sum(result.successful() for result in self.results)

    def maybe_throw(self, callback: Any = None, propagate: bool = True) -> None:
        """Raise the exception of the first task that has failed, without waiting.

        Parameters
        ----------
        callback : callable, optional
            A function to call with the task's ID and its result.
        propagate : bool, default True
            Whether to raise the exception of a failed task instead of returning it.
        """
        for result in self.results:
            result.maybe_throw(callback=callback, propagate=propagate)

    maybe_reraise = maybe_throw

    def forget(self) -> None:
        """Let the scheduler drop all results."""
        for result in self.results:
            result.forget()

    def revoke(self, terminate: bool = False, signal: Any = None, **options: Any) -> None:
        """Keep all tasks from starting.

        Parameters
        ----------
        terminate : bool, default False
            Whether to kill a task that has already started.
        signal : str or int, optional
            Only SIGTERM and SIGKILL are accepted, and both have the same effect.
        **options
            Other options have no effect and are logged.
        """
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
        """Wait for all tasks, and return their results.

        A failure is raised without waiting for the other tasks. `join` and `join_native` are the
        same method.

        Parameters
        ----------
        timeout : float, optional
            The maximum number of seconds to wait. None or 0 means no limit.
        propagate : bool, default True
            Whether to raise the exception of a failed task instead of returning it.
        interval : float, default 0.5
            The seconds between calls of `on_interval`. It does not delay the result.
        callback : callable, optional
            A function to call with the task's ID and its result.
        no_ack : bool, default True
            Accepted for compatibility with Celery. It has no effect.
        on_message : callable, optional
            A function to call with a dict that describes each new state that is seen.
        disable_sync_subtasks : bool, default True
            Whether waiting inside a task raises RuntimeError, because it could deadlock.
        on_interval : callable, optional
            A function to call repeatedly while waiting.

        Returns
        -------
        list or None
            The results in the order of the set, or None if `callback` is given.

        Raises
        ------
        TimeoutError
            If the tasks do not end in time.
        """
        check_join(disable_sync_subtasks)
        deadline, values = tickets.Deadline(timeout or None), []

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
        """Iterate over the tasks as they end.

        Parameters
        ----------
        timeout : float, optional
            The maximum number of seconds to wait. None or 0 means no limit.

        Yields
        ------
        tuple
            The ID of a task, and a dict with its "status", "result" and "traceback".
        """
        deadline, left = tickets.Deadline(timeout or None), list(self.results)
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
    """The results of a group, which has its own ID.

    Parameters
    ----------
    id : str, optional
        The ID of the group.
    results : iterable of AsyncResult, optional
        The result objects.
    parent : AsyncResult, optional
        The result of the task before this one in a chain.
    app : Celery, optional
        The application. The default is the current one.
    """

    def __init__(
        self, id: Any = None, results: Any = None, parent: Any = None, app: Any = None
    ) -> None:
        super().__init__(results, app)
        self.id, self.parent = id, parent

    @property
    def children(self) -> list[Any]:
        """The result objects of the tasks in the group."""
        return self.results

    def save(self) -> GroupResult:
        """Store the group on the scheduler, so that `restore` can find it.

        Returns
        -------
        GroupResult
            This object.

        Notes
        -----
        Unlike in Celery, a saved group does not expire. Call `delete` to remove it.
        """
        messages.publish(_content.as_json(self.as_tuple()), f"{SAVED}{self.id}")
        return self

    def delete(self) -> None:
        """Remove the saved group. The results of its tasks remain."""
        messages.unpublish(f"{SAVED}{self.id}")

    @classmethod
    def restore(cls, id: str, backend: Any = None, app: Any = None) -> Any:
        """Load a group that was saved.

        Parameters
        ----------
        id : str
            The ID of the group.
        backend : object, optional
            Accepted for compatibility with Celery. It has no effect.
        app : Celery, optional
            The application. The default is the current one.

        Returns
        -------
        GroupResult or None
            None if no group is saved with this ID.
        """
        from tessera.celery.result import result_from_tuple

        try:
            return result_from_tuple(messages.lookup(f"{SAVED}{id}", 0), app)
        except TimeoutError:
            return None

    def as_tuple(self) -> Any:
        """Describe this group as plain data that `result_from_tuple` accepts.

        Returns
        -------
        tuple
            The ID, the parents and the members, in nested tuples.
        """
        members = [result.as_tuple() for result in self.results]
        return (self.id, self.parent and self.parent.as_tuple()), members

    def as_list(self) -> list[str]:
        """List the IDs of this group and of the tasks before it.

        Returns
        -------
        list of str
            The IDs, starting with that of the group.
        """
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
