# SPDX-License-Identifier: Apache-2.0
"""Client.compute(): futures for arrays and delayed values."""

import concurrent.futures
import contextlib
import copy
import functools
from collections.abc import Iterator
from typing import Any

from tessera._distributed.calls.dispatch import Dispatcher
from tessera._distributed.client import forgetting, graphs
from tessera._distributed.client.futures import Computed, Future, OnWorkers
from tessera._graph.annotations import QUEUE_OPTIONS, annotate, annotated
from tessera._graph.collections import with_arrays_changed
from tessera._graph.compute import with_foreign_as_delayed
from tessera._graph.delayed import Delayed
from tessera._graph.evaluation import evaluate
from tessera._graph.retries import checked
from tessera._graph.reuse.reach import StartingState
from tessera._graph.scheduling import scheduling_of
from tessera._graph.task_graph import Deferred
from tessera._runtime import progress, sessions
from tessera._util import hooks, scoped
from tessera._util.nested import mapped
from tessera.array import compute


def _snapshot(leaf: Any) -> Any:
    """A handle that later assignments to the array do not change."""
    return with_arrays_changed(copy.copy, leaf)


def _gets_future_in_dask(value: Any) -> bool:
    return isinstance(value, (dict, set)) or hooks.is_dask_collection(value)


def _picked(futures: list[Any], indices: Any) -> Any:
    """A place is a number, a list of places, or a tuple with a value that needs no future."""
    if type(indices) is list:
        return [_picked(futures, one) for one in indices]
    return indices[0] if type(indices) is tuple else futures[indices]


def _results(dispatcher: Dispatcher, values: list[Any], options: dict[str, Any]) -> Any:
    """As in Dask, the results of delayed calls stay on the workers, where other calls read them."""
    if not all(isinstance(one, Delayed) for one in values):
        return compute(*values, **options)
    how = scheduling_of({k: v for k, v in options.items() if k != "traverse"}, may_have_calls=True)
    results = evaluate(values, (), how, keeps_results=True)[0]
    queue = graphs.ClientQueue(dispatcher, how)
    runs = [one._task for one in results if isinstance(one, Future)]
    try:
        queue.wait(runs, progress.go_on)
    except BaseException:
        for run in runs:
            run.cancel()
        raise
    return [OnWorkers(one) if isinstance(one, Future) else one for one in results]


def _begin(
    executor: concurrent.futures.Executor,
    dispatcher: Dispatcher,
    options: dict[str, Any],
    futures: list[Computed],
) -> None:
    annotations = annotated()
    values = [one._wanted for one in futures]
    if dispatcher.may_send_calls():
        with sessions.using(dispatcher.home):
            values = with_foreign_as_delayed(values, options, is_sent_later=True)
        for future, value in zip(futures, values, strict=True):
            future._wanted = value
    variables = StartingState(values, dispatcher.home)
    submitted = forgetting.Submitted()
    for future in futures:
        future._submitted = submitted

    def check() -> None:
        submitted.is_waiting.set()
        if all(one.cancelled() for one in futures):
            raise concurrent.futures.CancelledError

    def fulfil() -> None:
        wanted = [one for one in futures if one._start()]
        try:
            with (
                sessions.using(dispatcher.home),
                annotate(**annotations),
                progress.stopped_by(check),
                variables.applied(),
                scoped.variable(forgetting.current, submitted),
            ):
                results = _results(dispatcher, [one._wanted for one in wanted], options)
        except BaseException as error:
            for future in wanted:
                with contextlib.suppress(concurrent.futures.InvalidStateError):  # it is cancelled
                    future.set_exception(error)
        else:
            for future, result in zip(wanted, results, strict=True):
                future._wanted = None
                with contextlib.suppress(concurrent.futures.InvalidStateError):
                    future.set_result(result)

    executor.submit(fulfil).add_done_callback(lambda _: submitted.is_waiting.set())


def futures_for(
    dispatcher: Dispatcher,
    executor: concurrent.futures.Executor,
    collections: Any,
    options: dict[str, Any],
) -> Any:
    """Start a compute. Unless it is only a graph on the workers, a thread of `executor` runs it."""
    values: list[Any] = []

    def listed(part: Any) -> Any:
        if isinstance(part, (list, tuple, Iterator)):
            return [listed(one) for one in part]
        if not _gets_future_in_dask(part):
            return (part,)
        values.append(mapped(_snapshot, part))
        return len(values) - 1

    checked("compute", options.get("retries"))
    indices = listed(collections)
    futures: Any = None
    is_queued = all(name in QUEUE_OPTIONS for name in options)
    if values and is_queued and all(isinstance(one, Deferred) for one in values):
        futures = graphs.submitted(dispatcher, values, options)
    if futures is None:
        begin = functools.partial(_begin, executor, dispatcher, options)
        futures = [Computed(dispatcher, begin, value) for value in values]
        begin(futures)
    for future, value in zip(futures, values, strict=True):
        dispatcher.futures.add(future)
        if isinstance(value, Deferred):
            future.key = getattr(value, "key", future.key)
    return _picked(futures, indices)
