# SPDX-License-Identifier: Apache-2.0
"""Running expressions. All arrays and writes of one request are one plan."""

from __future__ import annotations

import contextlib
import functools
import sys
from collections.abc import Iterator, Sequence
from typing import Any

from tessera._graph.batches import Batch, batches_of
from tessera._graph.collections import (
    as_deferred,
    has_grid,
    is_expression,
    is_of_dask,
    with_arrays_changed,
)
from tessera._graph.delayed import delayed
from tessera._graph.order import in_order_of, is_fortran, ordered
from tessera._graph.plan import announce, elements, persisted, run_plan
from tessera._graph.results import Results
from tessera._graph.scheduling import NOT_QUEUED, Scheduling, scheduling_of
from tessera._graph.snapshots import Captured
from tessera._graph.task_graph import (
    ArrayReference,
    Calls,
    Deferred,
    ResultReference,
    TaskGraph,
    filled,
    run,
)
from tessera._graph.writes import Write, perform
from tessera._runtime import sessions
from tessera._serialize.values import Promise
from tessera._util import hooks, mode
from tessera._util.nested import leaves, mapped, parts_of
from tessera._util.warnings import warn

__all__ = ["compute", "persist"]


def _rounds(calls: Calls) -> list[list[int]]:
    """Group the writes among the calls. A write comes after those that its targets depend on."""
    before: list[int] = []  # for each call, the rounds that precede its readers
    rounds: list[list[int]] = [[]]
    for number, (call, reads) in enumerate(zip(calls, calls.reads, strict=True)):
        earliest = max((before[read] for read in reads), default=0)
        before.append(earliest + (call[0] is perform))
        if call[0] is perform:
            rounds += [[]] if earliest == len(rounds) else []
            rounds[earliest].append(number)
    return rounds


def _bound(write: Write, *targets: Any) -> Write:
    return write.bound(*targets)


def _in_batches(
    graph: TaskGraph, batches: list[Batch], how: Scheduling, results: Results
) -> dict[int, Any]:
    """Run all calls, with only the blocks of one batch in memory. Returns the wanted blocks."""
    announce(graph.arrays, how, results)
    blocks: dict[int, Any] = {}
    for batch in batches:
        arrays = [graph.arrays[number] for number in batch.arrays]
        blocks.update(zip(batch.arrays, elements(arrays, how, results), strict=True))
        results.run(graph.calls, batch.calls, blocks, how.threads)
        for number in batch.spent:
            del blocks[number]
    return blocks


def run_in_rounds(
    graph: TaskGraph, to_persist: Sequence[Any], how: Scheduling, results: Results
) -> tuple[list[Any], list[Any]]:
    """Run all calls and writes. Returns all blocks, and `to_persist` as persisted arrays."""
    calls = graph.calls
    blocks: list[Any] = []
    held: list[Any] = []
    for numbers in _rounds(calls):
        needed = calls.with_ancestors(read for number in numbers for read in calls.reads[number])
        if not blocks and leaves([calls[number] for number in (*needed, *numbers)], ArrayReference):
            blocks = run_plan(graph.arrays, (), (), how, results)[0]
        results.run(calls, needed, blocks, how.threads)
        writes = [
            run((_bound, *calls[number][1:]), blocks, results.inputs(calls, number))
            for number in numbers
        ]
        arrays, keep = () if blocks else graph.arrays, () if held else to_persist
        computed, made, outcomes = run_plan(arrays, keep, writes, how, results)
        blocks, held = blocks or computed, held or made
        for number, outcome in zip(numbers, outcomes, strict=True):
            results.put(calls.keys[number], outcome)
    results.run(calls, range(len(calls)), blocks, how.threads)
    return blocks, held


def evaluate(
    values: Any, to_persist: Sequence[Any], how: Scheduling, *, keeps_results: bool = False
) -> tuple[Any, list[Any]]:
    """Return `values` with arrays and delayed calls computed, and `to_persist` as persisted arrays.

    With `keeps_results`, a result that is on the workers stays there, and its future is returned.
    """
    task_graph, results = TaskGraph(), Results(how.observer)
    if not (is_local := sessions.is_local(how.session)):
        task_graph = hooks.cluster_graphs.graph_builder_for(how.session)
    wanted, calls = task_graph.add(values), task_graph.calls
    outputs = [reference.number for reference in leaves(wanted, ResultReference)]
    results.expect(calls, outputs)
    if any(hasattr(one, "_skips_optimizer") for one in calls.origins.values()):
        how = how._replace(disabled=("*",))
    blocks: Any
    held: list[Any] = []
    with sessions.using(how.session) if how.is_chosen else contextlib.nullcontext():
        if calls and not is_local:
            if graph := hooks.cluster_graphs.graph_for(task_graph, how, results):
                return graph.evaluate(wanted, to_persist, keeps_results=keeps_results)
            announce([*task_graph.arrays, *to_persist], how, results)
        if how.queued:
            warn(NOT_QUEUED)
        is_divisible = not to_persist and not any(call[0] is perform for call in calls)
        batches = batches_of(task_graph, range(len(calls)), wanted) if is_divisible else []
        if len(batches) > 1:
            blocks = _in_batches(task_graph, batches, how, results)
        else:
            blocks, held = run_in_rounds(task_graph, to_persist, how, results)
    found = {number: results.values[calls.keys[number]] for number in outputs}
    return filled(wanted, blocks, found), held


def _are_plain(args: Sequence[Any]) -> bool:
    """Whether all arguments are distinct arrays that need no traversal, which is the usual case."""
    nodes = {x._node for x in args if is_expression(x) and not is_fortran(x)}
    return len(nodes) == len(args) > 0


def _unpacked(value: Any) -> Any:
    """Replace iterators by lists, as Dask does. A file is an iterator too, but it stays."""
    is_listed = isinstance(value, Iterator) and not hasattr(value, "read")
    return mapped(_unpacked, list(value)) if is_listed else value


def _prepared(args: Sequence[Any], traverse: bool) -> list[Any]:
    if traverse:
        return list(mapped(_unpacked, args))
    return [x if parts_of(x) is None else Captured(x, by_reference=True) for x in args]


def _finished(values: Any, name: str, options: dict[str, Any]) -> tuple[Any, ...]:
    """Let Dask compute or persist its own collections among the values."""
    theirs = [x for x in leaves(values, object) if is_of_dask(x)] if "dask" in sys.modules else []
    if theirs:
        shared = {k: v for k, v in options.items() if not hasattr(v, "session")}
        if callable(shared.get("scheduler")):  # Dask would call the client of client.get again
            shared["scheduler"] = functools.partial(shared["scheduler"])
        done = iter(getattr(sys.modules["dask"], name)(*theirs, **shared))
        values = mapped(lambda x: next(done) if is_of_dask(x) else x, values)
    return tuple(x.snapshot if type(x) is Captured else x for x in values)


def compute(*args: Any, traverse: bool = True, **options: Any) -> tuple[Any, ...]:
    """Compute several lazy objects together.

    All arrays and deferred writes form one plan, so an input that they share is computed once. The
    plan runs on the cluster of the current `Client`, or else on the threads of this process.

    Parameters
    ----------
    *args : object
        Arrays, delayed values and xarray objects. Anything else is returned unchanged.
    traverse : bool, default True
        Also look for lazy objects inside lists, tuples, sets, dicts, dataclasses and iterators.
    **options
        `scheduler` chooses where to compute: "threads" or "synchronous" in this process, or on the
        cluster of a `Client`. `num_workers` limits how many Python functions run at once in this
        process. `optimize_graph=False` turns the optimizer off. `retries` and `priority` apply to
        delayed calls on workers.

    Returns
    -------
    tuple
        One result for each argument. An array becomes a NumPy array, or a scalar if it has no axes.

    Notes
    -----
    Compiled operations always use all threads, whatever `scheduler` and `num_workers` say. Dask's
    scheduler "processes" is not supported: it causes a warning, and the default is used.

    Examples
    --------
    >>> import tessera.array as da
    >>> x = da.arange(6, chunks=2).reshape(2, 3)
    >>> da.compute(x.min(axis=0), {"total": x.sum(axis=1)})
    (array([0, 1, 2]), {'total': array([ 3, 12])})
    """
    if _are_plain(args):
        return tuple(elements(args, scheduling_of(options)))
    values = _prepared(args, traverse)
    if mode.is_dask:
        values = hooks.dask_collections.as_delayed(values, options.get("optimize_graph", True))
    values = mapped(lambda x: as_deferred(in_order_of(x)), values)
    how = scheduling_of(options, may_have_calls=True)
    return _finished(evaluate(values, (), how)[0], "compute", options)


def persist(*args: Any, traverse: bool = True, **options: Any) -> tuple[Any, ...]:
    """Compute several lazy objects, and keep their chunks for later computes.

    The chunks stay in this process, or on the workers if a `Client` is open. The arguments
    themselves stay lazy.

    Parameters
    ----------
    *args : object
        Arrays, delayed values and xarray objects. Anything else is returned unchanged.
    traverse : bool, default True
        Also look for lazy objects inside lists, tuples, sets, dicts, dataclasses and iterators.
    **options
        The options of `compute`.

    Returns
    -------
    tuple
        For each argument, an object of the same kind that reads the stored result. Delayed calls
        and deferred writes are run, and become delayed values that hold their results.

    Notes
    -----
    The call returns when all chunks have been computed. With a cluster, `dask.persist` returns at
    once and computes in the background.

    Examples
    --------
    >>> import tessera.array as da
    >>> x = da.arange(4, chunks=2)
    >>> squares, cubes = da.persist(x**2, x**3)
    >>> (squares + cubes).compute()
    array([ 0,  2, 12, 36])
    """
    if _are_plain(args):
        return tuple(persisted(args, scheduling_of(options)))
    values = _prepared(args, traverse)
    if mode.is_dask:
        how = scheduling_of(options, may_have_calls=True)
        values = hooks.dask_collections.persisted(values, how, options)
    found: dict[int, Any] = {}
    for leaf in leaves(values, object):
        with_arrays_changed(lambda x: found.setdefault(id(x), x), leaf)
    arrays = {key: x for key, x in found.items() if not has_grid(x)}
    blocks = {key: list(x.to_delayed().flat) for key, x in found.items() if key not in arrays}
    calls = leaves([values, list(blocks.values())], Deferred)
    results, held = evaluate(
        calls,
        list(arrays.values()),
        scheduling_of(options, may_have_calls=True),
        keeps_results=True,
    )
    made = dict(zip(map(id, (*calls, *arrays.values())), (*results, *held), strict=True))

    def kept(x: Any) -> Any:
        if id(x) in blocks:
            return hooks.grid.with_blocks(x, list(map(replace, blocks[id(x)])))
        return ordered("persist", made[id(x)], "K", x)

    def replace(leaf: Any) -> Any:
        if not isinstance(leaf, Deferred):
            return with_arrays_changed(kept, leaf)
        result = made[id(leaf)]
        result = result if isinstance(result, Promise) else Captured(result, by_reference=True)
        return delayed(result, nout=getattr(leaf, "_length", None))

    return _finished(mapped(replace, values), "persist", options)
