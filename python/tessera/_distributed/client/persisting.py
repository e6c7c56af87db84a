# SPDX-License-Identifier: Apache-2.0
"""Futures for the results of a persist that runs in the background (_runtime/background.py)."""

import concurrent.futures
import contextlib
import functools
import logging
import weakref
from collections.abc import Callable, Iterator
from typing import Any

import tessera.array  # noqa: F401 - before its modules
from tessera._distributed.client.futures import Computed, OnWorkers, find_futures
from tessera._graph import explicit
from tessera._graph.collections import arrays_of, has_grid, lazy_variables
from tessera._graph.task_graph import Deferred, futures_in
from tessera._runtime import background, sessions
from tessera._runtime.background import Part
from tessera._runtime.tickets import Promise
from tessera.array._functions.layouts import Step


def _cannot_begin(futures: list[Computed]) -> None:
    for future in futures:
        future.set_exception(RuntimeError("retry: call persist again instead"))


def _part_ended(reference: weakref.ref[PartFuture], outcome: object) -> None:
    if (future := reference()) is not None:
        with contextlib.suppress(concurrent.futures.InvalidStateError):  # it is cancelled
            future._take_outcome()


class PartFuture(Computed):
    """Ends with a part, which it keeps wanted. `select` turns the part's result into its own."""

    def __init__(self, part: Part, select: Callable[[Any], Any] | None = None) -> None:
        super().__init__(sessions.dispatchers.get(part.persist.session), _cannot_begin, None)
        self.part, self._select, self.key = part, select, part.key
        self._start()
        part.outcome.add_done_callback(functools.partial(_part_ended, weakref.ref(self)))

    def _take_outcome(self) -> None:
        if self.part.outcome.cancelled():
            self.cancel()
        elif (error := self.part.outcome.exception()) is not None:
            self.set_exception(error)
        elif not isinstance(made := self.part.outcome.result(), Promise):
            self.set_result(self._select(made) if self._select else made)
        elif (future := self.part.future).cancelled():
            self.cancel()
        elif (error := future._settled().error()) is not None:
            self.set_exception(error)
        else:
            self.set_result(OnWorkers(future))

    def cancel(self) -> bool:
        """Cancel the result of `persist` that this future belongs to."""
        return super().cancel() and self.part.outcome.cancel()

    def release(self) -> None:
        """Drop the result. The persist goes on as long as the persisted object exists."""
        self._reset()
        self.part = Part(self.part.persist)
        self.cancel()


def part_of(x: Any) -> Part | None:
    """Return the part that an array is the placeholder for, if it is one."""
    function = getattr(x._origin.step, "function", None) if x._is_pending else None
    return function if type(function) is Part else None


def placeholders_in(x: Any) -> Iterator[Any]:
    """Yield the placeholders for parts from which an array is computed, or which it consists of."""
    waiting, seen = arrays_of(x), set[Step]()
    while waiting:
        if part_of(one := waiting.pop()) is not None:
            yield one
        elif one._origin is not None and (step := one._origin.step) not in seen:
            seen.add(step)
            waiting += [part for y in step.arrays for part in arrays_of(y)]


def promises_in(value: Any) -> Iterator[Any]:
    """Collections other than delayed values are searched only if a part may exist."""
    if isinstance(value, Deferred):
        yield from futures_in(value)
    elif not background.has_parts():
        return
    elif has_grid(value):
        yield from futures_in(Deferred(list, list(value.to_delayed().flat)))
    elif hasattr(type(value), "_is_pending"):
        yield from map(part_of, placeholders_in(value))
    elif variables := lazy_variables(value):
        yield from (part for one in variables for part in promises_in(one._data))
    elif hasattr(type(value), "__dask_graph__") and (graph := value.__dask_graph__()) is not None:
        calls = explicit.delayed_of(graph, explicit._flattened(value.__dask_keys__()), what="wait")
        yield from (one for one in futures_in(Deferred(list, calls)) if type(one) is Part)


def unfinished_in(value: Any) -> list[Any]:
    """Return the futures in containers and delayed values, and one for each part in `value`."""
    found = dict.fromkeys(find_futures(value, inside=promises_in))
    return [PartFuture(one) if type(one) is Part else one for one in found]


def log_failures(futures: Any) -> None:
    """As in Dask, waiting does not raise the error of a future. It must not go unseen, though."""
    own = (one for one in futures if type(one) is PartFuture and one.status == "error")
    errors = {one.part.persist: concurrent.futures.Future.exception(one) for one in own}
    for error in errors.values():
        logging.getLogger("tessera").error("persist has failed: %r", error)
