# SPDX-License-Identifier: Apache-2.0
"""The first results of a compute, which it needs if it has to start again.

A compute starts again when a function returns something other than was declared. By then the engine
may have consumed earlier results, and the log saves their functions from running twice. It holds
all results of a small compute, and the first chunks of a large one. After that it is emptied, so
that large arrays still stream. It is also emptied if it would take memory that chunks need.
"""

import contextlib
import threading
import time
from collections import defaultdict
from collections.abc import Callable, Hashable
from typing import Any

import numpy as np

from tessera import _core
from tessera._serialize.identity import unique_key
from tessera._util.nested import SCALARS, parts_of
from tessera._util.thresholds import threshold

SMALL_BYTES = threshold(2**25)  # of results that may simply stay in memory
FIRST_BYTES_MAX = 2**27  # of the first chunks, of which each thread makes one for each function
ENTRY_BYTES = 256
PARTS_MAX = 64  # of a container whose size is worth finding
TASKS = "tasks"  # the group of delayed calls; the other groups are functions on chunks

Groups = dict[str, dict[Hashable, Any]]


def size_of(value: Any, depth: int = 0) -> int | None:
    """Return the bytes that `value` keeps alive, or None if that is hard to tell."""
    if type(value) in SCALARS:
        return len(value) if type(value) in (str, bytes) else 0
    if isinstance(value, np.ndarray):
        owner = value.base if isinstance(value.base, np.ndarray) else value
        return None if value.dtype.hasobject else owner.nbytes
    if (parts := parts_of(value)) is None:
        with contextlib.suppress(Exception):  # it may be any property of a user's class
            size = value.nbytes if hasattr(type(value), "nbytes") else None
            return size if type(size) is int else None
        return None
    if len(parts) > PARTS_MAX or depth > 2:
        return None
    sizes: Any = [size_of(part, depth + 1) for part in parts]
    return None if None in sizes else sum(sizes) + 8 * len(sizes)


def check_cancelled() -> None:
    """Stop a task whose attempt has failed. The compute does not wait for it."""
    if _core.is_cancelled():
        raise RuntimeError("the compute has ended")


class ResultLog:
    """Results by their groups and keys. Any thread may use it.

    `room` returns the bytes that the memory limit leaves to it at the moment.
    """

    def __init__(self, threads: int, room: Callable[[], int] = lambda: SMALL_BYTES) -> None:
        self._threads, self._room, self._used = threads, room, time.monotonic()
        self.name = unique_key()  # of this attempt, for which each worker has a log of its own
        self.has_ended = False
        self.earlier: Groups = {}  # the results of earlier attempts
        self.is_open = True  # it has all results of this attempt
        self.bytes = 0
        self._groups: Groups = defaultdict(dict)
        self._running = 0
        self._misfit: BaseException | None = None
        self._changed = threading.Condition(threading.Lock())

    def add(self, group: str, key: Hashable, size: int, make: Callable[[], Any]) -> None:
        """Add the result `make()` of `size` bytes, or empty the log if it would be too large."""
        with self._changed:
            if not self.is_open and self._misfit is None:
                return
            own, self._used = self._groups[group], time.monotonic()
            self.bytes += size + ENTRY_BYTES
            is_first = len(own) <= self._threads and self.bytes <= FIRST_BYTES_MAX
            fits = (self.bytes <= SMALL_BYTES or is_first) and self.bytes <= self._room()
            if fits or self._misfit is not None:
                own[key] = make()
            else:
                self._drop()

    def add_task(self, key: Hashable, value: Any) -> None:
        """Add the result of a delayed call, if its size is known."""
        if self.is_open and (size := size_of(value)) is not None:
            self.add(TASKS, key, size, lambda: value)

    @property
    def idle_seconds(self) -> float:
        return 0.0 if self._running else time.monotonic() - self._used

    def _drop(self) -> None:
        self.is_open, self.bytes, self._groups = False, 0, defaultdict(dict)

    def drop(self) -> None:
        """Free the results, and take no more."""
        with self._changed:
            self._drop()

    def close(self) -> None:
        self.drop()
        self.earlier, self.has_ended, self._misfit = {}, True, None

    def begin_call(self) -> None:
        """Count a running function. Raises an error if its attempt has already failed."""
        with self._changed:
            if self._misfit is not None:
                raise self._misfit
            check_cancelled()
            self._running += 1

    def end_call(self) -> None:
        with self._changed:
            self._running -= 1
            self._changed.notify_all()

    def note_misfit(self, error: BaseException) -> None:
        """Let no further function start, and keep the results of those that run."""
        with self._changed:
            if not _core.is_cancelled():  # or else the log may serve the next attempt already
                self._misfit = self._misfit or error

    def wait(self, seconds: float | None = None) -> None:
        """Wait for the running functions, which the end of their program would interrupt."""
        with self._changed:
            self._changed.wait_for(lambda: self._running == 0, seconds)

    def taken(self) -> tuple[Groups, bool]:
        """Return the results of an attempt and whether they are complete. A new attempt begins."""
        with self._changed:
            found = dict(self._groups), self.is_open and self._running == 0
            self._drop()
            self.is_open, self._misfit, self.name = True, None, unique_key()
        return found

    def remember(self, groups: Groups) -> None:
        for group, results in groups.items():
            self.earlier.setdefault(group, {}).update(results)
