# SPDX-License-Identifier: Apache-2.0
"""Delayed values that are computed before the plan whose tasks read them.

A task normally gets all calls and arrays behind its delayed arguments. An `Early` hides those.
"""

from __future__ import annotations

import contextlib
import weakref
from collections.abc import Iterator, Sequence
from typing import Any

from tessera._graph.results import Results
from tessera._graph.scheduling import Scheduling
from tessera._graph.task_graph import Constant

# One compute may run several plans, which share its Results.
_by_compute: weakref.WeakKeyDictionary[Results, dict[Any, Any]] = weakref.WeakKeyDictionary()


class Early:
    """A function that computes a delayed value, unless a running plan has done that for it."""

    def __init__(self, deferred: Any) -> None:
        self.deferred = deferred
        self.values: list[Any] = []  # one for each running plan

    def __call__(self) -> Any:
        known = self.values[-1:]
        return known[0] if known else self.deferred.compute()

    def __dask_tokenize__(self) -> Any:
        return self.deferred

    def __reduce__(self) -> tuple[Any, ...]:
        known = self.values[-1:]
        return (Constant, (known[0],)) if known else (Early, (self.deferred,))


@contextlib.contextmanager
def early_values(
    handles: Sequence[Any], how: Scheduling, results: Results | None
) -> Iterator[None]:
    """Compute what the functions of a plan read early, for the duration of that plan."""
    found = {call[0] for one in handles for call in one.calls if type(call[0]) is Early}
    known = _by_compute.setdefault(results, {}) if found and results else {}
    if missing := [early for early in found if early not in known]:
        from tessera._graph.compute import evaluate

        known.update(zip(missing, evaluate([x.deferred for x in missing], (), how)[0], strict=True))
    for early in found:
        early.values.append(known[early])
    try:
        yield
    finally:
        for early in found:
            early.values.pop()
