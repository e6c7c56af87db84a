# SPDX-License-Identifier: Apache-2.0
"""What one compute has made so far, so that no Python function runs twice in it.

A compute may take several *steps*, which find unknown sizes, before it runs for its results. It may
also take several *attempts*, if declarations turn out to be false. Each of those reads the memo.
"""

import weakref
from collections.abc import Hashable, Sequence
from typing import Any

from tessera._graph.collections import arrays_of
from tessera._graph.delayed import Delayed, delayed
from tessera._graph.expressions import (
    in_form_of,
    substituted,
    substituted_throughout,
    uncorrectable,
    with_pairs,
)
from tessera._graph.reuse.result_log import ResultLog
from tessera._graph.reuse.stamps import Stamps
from tessera._graph.scheduling import Scheduling
from tessera._graph.snapshots import Captured
from tessera._runtime.tickets import Promise

holders = weakref.WeakValueDictionary[Hashable, Delayed]()  # of results in this process


def holding(result: Any, length: int | None = None) -> Delayed:
    """Return a delayed value for the result of a call, or for the future of one."""
    if isinstance(result, Promise):
        return delayed(result, nout=length)
    made = delayed(Captured(result, by_reference=True), nout=length)
    holders[made._identity] = made
    return made


class Memo:
    """The state of one compute. If it `is_lasting`, arrays keep the sizes that it finds."""

    def __init__(self, *, is_lasting: bool = False) -> None:
        self.is_lasting = is_lasting
        self.resolver: Any = None  # which the first array that needs one supplies
        self.wanted: list[Any] = []  # the lazy values of the compute, and of its running steps
        self.known: dict[Hashable, Delayed] = {}  # what holds the results of calls, by their keys
        self.held: dict[tuple[int, int], Any] = {}  # persisted results, by token and number
        self.kept: dict[
            int, tuple[Any, Any]
        ] = {}  # other arrays and their persisted forms, by node
        self.chosen: set[int] = set()  # the nodes of those, and of the ones that a step is making
        self.parcelled: set[int] = set()  # the nodes whose chunks have been read for parcels
        self.stamps = Stamps()  # of the sources that it reads more than once
        self.confirmed: dict[Any, Sequence[Any]] = {}  # premises, with the arrays that check them

        # The functions whose declarations can be corrected are known by the keys of their kernels.
        self.checks: dict[str, Sequence[Any]] = {}  # of the dtypes of their results
        self.operands: set[str] = set()  # those whose results are not only moved
        self.corrected: dict[tuple[str, int], Any] = {}  # what replaces their results, by number
        self.written: dict[
            int, tuple[Any, Any]
        ] = {}  # the sources of writes, and what replaces them
        self.log: ResultLog | None = None  # it exists if there are such functions
        self.finished: set[Hashable] = set()  # the keys of the calls that earlier attempts ran
        self.misfit: Exception | None = None  # which ended the last attempt, until it is reported
        self.has_lost_results = self.has_writes = self.has_written = self.is_in_step = False

    def real(self, x: Any, how: Scheduling) -> Any:
        """Return the array that `x` stands for in this compute, or None if that takes a step."""
        if x._is_counted and all(part._origin is None for part in arrays_of(x)):
            return x
        self.resolver = self.resolver or x._resolver(self.is_lasting)
        return self.resolver.real(x, how)

    def checks_of(self, key: str | None) -> Sequence[Any]:
        """Return the checks of a function's dtypes, if a correction is possible and would matter.

        A store has the declared dtype, so results that only move there need none.
        """
        if key is None or self.has_written or (self.has_writes and key not in self.operands):
            return uncorrectable.get(key, ())
        return self.checks.get(key) or uncorrectable.get(key, ())

    def bound(self, arrays: Sequence[Any], how: Scheduling) -> list[Any]:
        """Return expressions that read the corrected and the held results of functions, and kept arrays."""

        def corrected(handle: Any, number: int, result: Any) -> Any:
            return in_form_of(result, self.corrected.get((handle.key, number)))

        def held(handle: Any, number: int, result: Any) -> Any:
            return in_form_of(result, self.held.get((handle.token, number)))

        for pairs in (self.written, self.kept):
            arrays = with_pairs(arrays, pairs.values(), how)
        made = substituted_throughout(arrays, corrected, how) if self.corrected else arrays
        return substituted(made, held, how) if self.held else list(made)

    def close(self) -> None:
        """Free all results, since arrays and futures may keep the memo alive."""
        if self.log is not None:
            self.log.close()
        vars(self).clear()
        Memo.__init__(self)
