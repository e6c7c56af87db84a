# SPDX-License-Identifier: Apache-2.0
"""Removes the large inputs that a function on chunks does not read in one compute.

The arrays that a delayed argument takes are inputs of the function, so that its tasks can run that
call. If the compute has the result from elsewhere, an array of one element takes their place. They
are then neither computed again, nor copied for each task. This is done only in an embedded session, since
workers may run the call themselves.
"""

from collections import Counter
from collections.abc import Callable, Container, Hashable, Sequence
from typing import Any

from tessera import _core
from tessera._graph.collections import is_expression
from tessera._graph.expressions import in_form_of, substituted_throughout, with_delayed_calls, zeros
from tessera._graph.scheduling import Scheduling
from tessera._graph.task_graph import Calls, Deferred
from tessera._runtime import sessions
from tessera._util.thresholds import threshold

LARGE_BYTES = threshold(2**18)
SHARED_MAX = 8  # results of unknown size that are kept while a program runs


def is_large(x: Any) -> bool:
    """Whether an input may be worth removing. An unknown size is not computed."""
    return is_expression(x) and (not x._is_counted or x.nbytes >= LARGE_BYTES)


def unread_inputs(calls: Calls, is_given: Callable[[Hashable], bool]) -> frozenset[int]:
    """Return the numbers of the large inputs that only calls with given results need."""
    if not calls.large:
        return calls.large
    given = [*map(is_given, calls.keys[:-1]), False]
    return calls.large - calls.large_reads(n for n in calls.needed(given) if not given[n])


class Unread:
    """Rebuilds expressions for a compute that has the results of some calls."""

    def __init__(self, is_given: Callable[[Hashable], bool]) -> None:
        self._is_given = is_given
        self._made: dict[Hashable, list[Any]] = {}  # so that a function stays one operation
        self._unread: dict[int, frozenset[int]] = {}  # by the tokens of functions

    def _substitute(self, handle: Any, number: int, result: Any) -> Any:
        if (unread := self._unread.get(handle.token)) is None:
            unread = self._unread[handle.token] = unread_inputs(handle.calls, self._is_given)
        inputs = _core.call_inputs(result) if unread else None
        if inputs is None or len(inputs) != handle.calls.input_count:  # masks are further inputs
            return None
        if all(inputs[i].size == 1 for i in unread):
            return None
        handle.calls.removed |= unread
        if (key := (handle.token, *(x._node for x in inputs))) not in self._made:
            self._made[key] = handle.applied_to(
                [
                    zeros([(1,)] * x.ndim, x.dtype) if i in unread else x
                    for i, x in enumerate(inputs)
                ]
            )
        return in_form_of(result, self._made[key][number])

    def removed(self, arrays: Sequence[Any], how: Scheduling) -> list[Any]:
        """Return the arrays without the inputs that their functions do not read."""
        if not sessions.is_local(how.session) or not with_delayed_calls:
            return list(arrays)
        return substituted_throughout(arrays, self._substitute, how)


def shared_readers(
    handles: Sequence[Any], chosen: Container[Hashable], tasks: Container[Hashable]
) -> list[Deferred]:
    """Return the delayed arguments that should become tasks, beside those that are `tasks`.

    These are the `chosen` ones, and those that read a large array on behalf of several tasks of
    the engine. If there are many of the latter, they stream with the engine's tasks instead.
    """
    runs: Counter[Hashable] = Counter()
    calls: dict[Hashable, Deferred] = {}
    for handle in (one for one in handles if one.calls.large):
        own = handle.calls
        for number in own.needed([key in tasks for key in own.keys])[:-1]:
            if (key := own.keys[number]) not in tasks and number in own.origins:
                calls[key] = own.origins[number]
                runs[key] += handle.task_count if own.large_reads([number]) else 0
    shared = [key for key, count in runs.items() if count > 1]
    keys = [*filter(chosen.__contains__, calls), *(shared if len(shared) <= SHARED_MAX else ())]
    return [calls[key] for key in keys]
