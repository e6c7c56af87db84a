# SPDX-License-Identifier: Apache-2.0
"""Tasks as the futures of dask.distributed, and waits for these and for computes alike."""

from __future__ import annotations

import concurrent.futures
import contextlib
import functools
import os
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, MappingView
from typing import Any, NamedTuple

from tessera import _tickets

MIXED_SECONDS = 0.01  # between looks, where futures cannot be waited for together


class Future(_tickets.Ticket):
    """What Client.submit() returns. As an argument of another task it stands for its result."""

    @functools.cached_property
    def key(self) -> Any:
        """The `key` that it was submitted with; else a unique one."""
        return os.urandom(16).hex()

    def result(self, timeout: float | None = None) -> Any:
        return self.outcome(timeout)

    def exception(self, timeout: float | None = None) -> BaseException | None:
        return self._error(timeout)

    def done(self) -> bool:
        return self.status != "pending"

    def cancelled(self) -> bool:
        return self.status == "cancelled"

    @property
    def status(self) -> str:
        names = {"TESS_RUNNING": "pending", "TESS_OK": "finished", "TESS_ECANCELLED": "cancelled"}
        return names.get(self._status(), "error")

    def __repr__(self) -> str:
        return f"<Future: {self.status}>"


FUTURES = (Future, concurrent.futures.Future)


def futures_of(value: Any, kinds: tuple[type, ...] = FUTURES) -> Iterator[Any]:
    """The futures in `value`, at any depth of its containers."""
    if isinstance(value, kinds):
        yield value
    elif isinstance(value, (list, tuple, set, frozenset, Mapping, MappingView, Iterator)):
        parts: Any = value.values() if isinstance(value, Mapping) else value
        for part in parts:
            yield from futures_of(part, kinds)


class DoneAndNotDone(NamedTuple):
    done: set[Any]
    not_done: set[Any]


def _pause(futures: list[Any], seconds: float) -> None:
    """Returns when one has ended, or sooner."""
    tasks = [one for one in futures if isinstance(one, Future)]
    tasks = [one for one in tasks if one.home is tasks[0].home]
    if not tasks:
        concurrent.futures.wait(futures, min(seconds, 1), "FIRST_COMPLETED")
    elif len(tasks) < len(futures):
        _tickets.wait_for_any(tasks, min(seconds, MIXED_SECONDS))
    else:
        _tickets.wait_for_any(tasks, seconds)


def as_completed(
    fs: Iterable[Any], timeout: float | None = None, *, with_results: bool = False
) -> Iterator[Any]:
    """The futures as they end, or pairs of each and its result."""
    deadline = _tickets.Deadline(timeout)
    left = Counter(iter(fs))
    while left:
        _pause(list(left), deadline.left())
        ended = [one for one in left if one.done()]
        if not ended and deadline.left() == 0:
            raise TimeoutError(f"{len(left)} futures have not ended in time")
        for one in ended:
            for _ in range(left.pop(one)):
                yield (one, one.result()) if with_results else one


def wait(
    fs: Any, timeout: float | None = None, return_when: str = "ALL_COMPLETED"
) -> DoneAndNotDone:
    """Waits for futures, one or several. What persist() returned is there already."""
    if return_when not in ("ALL_COMPLETED", "FIRST_COMPLETED"):
        raise ValueError(f"return_when is ALL_COMPLETED or FIRST_COMPLETED, not {return_when!r}")
    futures = set(futures_of(fs))
    with contextlib.suppress(*([] if timeout is None else [TimeoutError])):
        for _ in as_completed(futures, timeout):
            if return_when == "FIRST_COMPLETED":
                break
    done = {one for one in futures if one.done()}
    return DoneAndNotDone(done, futures - done)
