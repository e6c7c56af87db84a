# SPDX-License-Identifier: Apache-2.0
"""Writes in three steps, so that several of them can share one plan."""

import abc
import contextlib
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from tessera._graph.annotations import annotated_retries
from tessera._graph.collections import with_arrays_changed
from tessera._graph.delayed import Delayed
from tessera._graph.retries import Retries
from tessera._graph.sources import Sources
from tessera._runtime import sessions


class Transaction(abc.ABC):
    """What the target of a deferred write needs around each compute that performs the write."""

    _is_attempted = False

    @abc.abstractmethod
    def begin(self) -> None:
        """Record that the target is incomplete. No task of the compute has run yet."""

    def placed(self, targets: Sequence[Any]) -> Sequence[Any]:
        """Return the targets of a write where the next attempt has them."""
        return targets

    def commit(self) -> None:  # noqa: B027
        """End the attempt after its write was committed."""

    def abort(self) -> None:  # noqa: B027
        """End an attempt that has failed."""

    @contextlib.contextmanager
    def attempt(self) -> Iterator[None]:
        """Return a context for a compute. Several of its writes may have the same transaction."""
        if not self._is_attempted:
            self.begin()
            self._is_attempted = True
        try:
            yield
        except BaseException:
            self.end(self.abort)
            raise
        self.end(self.commit)

    def end(self, step: Callable[[], None]) -> None:
        """Take the last step of the attempt, unless that has ended."""
        if self._is_attempted:
            self._is_attempted = False
            step()


class Write(abc.ABC):
    """A write of arrays to a store. A deferred write may be performed more than once.

    One thread calls all steps of one performance.
    """

    # After `begin`: further arrays to compute, each with the sink of the library that it goes to.
    streams: Sequence[tuple[Any, object]] = ()

    retries: Retries = None  # of the annotation under which it was deferred

    transaction: Transaction | None = None

    @property
    @abc.abstractmethod
    def sources(self) -> Sequence[Any]:
        """The arrays that are written."""

    def surrounding_tasks(self) -> contextlib.AbstractContextManager[None]:
        """Return a context for the whole compute, some of whose tasks may run before `begin`."""
        return contextlib.nullcontext() if self.transaction is None else self.transaction.attempt()

    @abc.abstractmethod
    def begin(self) -> Sequence[Any]:
        """Validate the write, and return arrays whose computation writes the chunks."""

    def commit(self) -> Any:
        """Complete the write after those arrays were computed, and return its result."""
        return None

    def close(self) -> None:  # noqa: B027
        """Free what `begin` acquired, and discard the write unless it was committed."""

    def with_arrays(self, change: Callable[[Any], Any]) -> Write:
        """Call `change` for each expression, and return a write of its results if that is possible."""
        for x in self.sources:
            with_arrays_changed(change, x)
        return self

    def parts(self) -> list[Any]:
        """Return the expressions and grids that are written, even if the targets are not known."""
        found: list[Any] = []

        def note(x: Any) -> Any:
            found.append(x)
            return x

        self.with_arrays(note)
        return found

    def less_precise_than(self, targets: Sequence[Any]) -> list[Any]:
        """Return the arrays whose targets may hold more digits. An unknown target is None."""
        return []

    def bound(self, *targets: Any) -> Write:
        """Return the write for the values of the delayed targets that `deferred` was given."""
        return self

    def routes(self, read: Sources) -> list[str]:
        """Say who would write the arrays in a plan that reads `read`. `close` must follow."""
        who = "this process" if sessions.is_embedded() else "the workers"
        route = f"written by {who}"
        return [f"{route}, after it was persisted" if self.needs_staging(read) else route]

    @abc.abstractmethod
    def needs_staging(self, read: Sources) -> bool:
        """Whether the tasks of a plan that reads `read` cannot write the chunks themselves."""

    @abc.abstractmethod
    def begin_staged(self, persisted: Sequence[Any]) -> None:
        """In place of `begin`: write the chunks from `sources`, which the plan has persisted."""


def perform(write: Write, *targets: Any) -> Any:
    """Run all steps of a write, and return its result."""
    return deferred(write, *targets).compute()


def deferred(write: Write, *targets: Any, kind: type[Delayed] = Delayed) -> Delayed:
    """Return a delayed value whose computation performs the write."""
    if (retries := annotated_retries()) is not None:
        write.retries = retries
    return kind(perform, write, *targets)


def carrying(later: Delayed, transaction: Transaction) -> Delayed:
    """Make a result of `deferred` a part of a transaction, and return it."""
    later._call[1][0].snapshot.transaction = transaction
    return later


def committed(write: Write) -> Any:
    """Commit a write and its transaction, which later tasks of the compute may rely on."""
    made = write.commit()
    if write.transaction is not None:
        write.transaction.end(write.transaction.commit)
    return made
