# SPDX-License-Identifier: Apache-2.0
"""Divides the elapsed time of a program, so that every moment is counted exactly once.

Threads open *spans* while they run a Python task or an engine program. The innermost span of a
thread says what it does. A moment belongs to the spans of the first kind in `Kind` that any thread
is in, in equal parts. Beside Python tasks, each busy thread of the engine gets such a part too.
Moments without a span are assigned by sampling.
"""

import enum
import threading
import time
from collections import Counter, defaultdict
from collections.abc import Callable
from typing import NamedTuple

from tessera import _core


class Kind(enum.IntEnum):
    """What time is spent on, in the order of precedence."""

    TASKS = enum.auto()
    ENGINE = enum.auto()
    REMOTE_ENGINE = enum.auto()
    CLUSTER = enum.auto()
    DASK = enum.auto()
    TESSERA = enum.auto()
    IMPORTS = enum.auto()
    PROGRAM = enum.auto()


class Site(NamedTuple):
    """A line of the user's program, and the library that it called."""

    path: str = ""
    line: int = 0
    library: str = ""


class Account(NamedTuple):
    """A kind of work that one line caused."""

    kind: Kind
    site: Site = Site()
    what: str = ""


class Ledger:
    """The seconds and the number of spans of each account.

    `busy` returns how long the threads of the engine have worked so far, without Python functions.
    """

    def __init__(
        self,
        clock: Callable[[], float] = time.perf_counter,
        busy: Callable[[], float] = _core.busy_seconds,
    ) -> None:
        self.seconds: defaultdict[Account, float] = defaultdict(float)
        self.counts: Counter[Account] = Counter()
        # The durations of computes for a size. The accounts contain this time too.
        self.forced: defaultdict[Site, list[float]] = defaultdict(list)
        self.lock = threading.RLock()
        self._spans: dict[int, list[Account]] = {}
        self._clock, self._last, self._unassigned = clock, clock(), 0.0
        self._busy, self._last_busy = busy, busy()

    def _advance(self) -> None:
        now, busy = self._clock(), max(self._busy(), self._last_busy)
        passed, self._last = now - self._last, now
        worked, self._last_busy = busy - self._last_busy, busy
        if not self._spans:
            self._unassigned += passed
            return
        active = [spans[-1] for spans in self._spans.values()]
        first = min(active).kind
        sharing = [account for account in active if account.kind == first]
        if first is Kind.TASKS and worked > 0:
            share = passed * worked / (worked + passed * len(sharing))
            self.seconds[Account(Kind.ENGINE)] += share
            passed -= share
        for account in sharing:
            self.seconds[account] += passed / len(sharing)

    def enter(self, thread: int, account: Account) -> None:
        """Open a span."""
        with self.lock:
            self._advance()
            self._spans.setdefault(thread, []).append(account)
            self.counts[account] += 1

    def leave(self, thread: int) -> None:
        """Close the innermost span of a thread."""
        with self.lock:
            self._advance()
            self._spans[thread].pop()
            if not self._spans[thread]:
                del self._spans[thread]

    def sample(self, account: Account) -> None:
        """Assign the time outside spans that has passed since the last sample."""
        with self.lock:
            self._advance()
            self.seconds[account] += self._unassigned
            self._unassigned = 0.0
