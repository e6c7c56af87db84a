# SPDX-License-Identifier: Apache-2.0
"""Running expressions. All arrays and writes of one request are one plan."""

import copy
import sys
from collections.abc import Iterator, Sequence
from functools import partial
from typing import Any

from tessera import _core
from tessera._graph.annotations import annotated
from tessera._graph.collections import (
    Masked,
    as_deferred,
    has_grid,
    is_expression,
    is_of_dask,
    tasks_of,
    with_arrays_changed,
)
from tessera._graph.evaluation import Submitted, evaluate, real_arrays
from tessera._graph.layout.order import in_order_of, is_fortran, ordered
from tessera._graph.layout.parts import in_parts, with_chunks_of
from tessera._graph.plan import elements, persisted
from tessera._graph.reuse.attempts import attempted
from tessera._graph.reuse.memo import holding
from tessera._graph.reuse.reach import StartingState
from tessera._graph.scheduling import Scheduling, scheduling_of
from tessera._graph.snapshots import Captured
from tessera._graph.task_graph import Deferred
from tessera._runtime import settings
from tessera._runtime.background import Persist
from tessera._runtime.limits import check_chunk_objects
from tessera._util import hooks, policy, scoped, versions
from tessera._util.nested import leaves, mapped, parts_of

__all__ = ["compute", "persist"]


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


def with_foreign_as_delayed(
    values: Any, options: dict[str, Any], *, is_sent_later: bool = False
) -> Any:
    """Replace the collections of other libraries by delayed values, if Tessera runs their graphs."""
    if not policy.runs_dask_collections:
        return values
    optimizes = options.get("optimize_graph", True)
    return hooks.foreign_as_delayed(values, optimizes, is_sent_later=is_sent_later)


def _finished(values: Any, name: str, options: dict[str, Any]) -> tuple[Any, ...]:
    """Let Dask compute or persist its own collections among the values."""
    theirs = [x for x in leaves(values, object) if is_of_dask(x)] if "dask" in sys.modules else []
    if theirs:
        shared = {k: v for k, v in options.items() if not hasattr(v, "session")}
        if callable(shared.get("scheduler")):  # Dask would call the client of client.get again
            shared["scheduler"] = partial(shared["scheduler"])
        done = iter(getattr(versions.supported("dask"), name)(*theirs, **shared))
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
        process. `optimize_graph=False` turns the optimizer off. `retries` is how often a task runs
        again after an exception, unless it was created under `annotate(retries=...)`. `priority`
        applies to delayed calls on workers.

    Returns
    -------
    tuple
        One result for each argument. An array becomes a NumPy array, or a scalar if it has no axes.

    Notes
    -----
    Compiled operations always use all threads, whatever `scheduler` and `num_workers` say. With
    `scheduler="processes"`, they still run in this process, but Python functions are pickled and
    run in up to `num_workers` child processes. Each child first calls the option `initializer`.

    Examples
    --------
    >>> import tessera.array as da
    >>> x = da.arange(6, chunks=2).reshape(2, 3)
    >>> da.compute(x.min(axis=0), {"total": x.sum(axis=1)})
    (array([0, 1, 2]), {'total': array([ 3, 12])})
    """
    if _are_plain(args) and not any(map(tasks_of, args)):
        return tuple(elements(args, scheduling_of(options)))
    values = with_foreign_as_delayed(_prepared(args, traverse), options)
    values = mapped(lambda x: as_deferred(in_order_of(in_parts(x))), values)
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
    The call returns when all chunks have been computed. If the setting "persist.wait" is false, it
    returns at once and computes in the background, as `dask.persist` does with a cluster.

    Examples
    --------
    >>> import tessera.array as da
    >>> x = da.arange(4, chunks=2)
    >>> squares, cubes = da.persist(x**2, x**3)
    >>> (squares + cubes).compute()
    array([ 0,  2, 12, 36])
    """
    return _persist(args, traverse, options, waits=settings.persist_waits())


def persist_now(*args: Any) -> tuple[Any, ...]:
    """Like `persist`, but wait whatever the settings say."""
    return _persist(args, True, {}, waits=True)


def may_leave(how: Scheduling) -> bool:
    """Whether another thread may run a compute in place of this one."""
    is_part = how.memo is not None or _core.is_called_back()
    return not (is_part or how.is_synchronous or how.through or how.observer)


def _persist(
    args: Sequence[Any], traverse: bool, options: dict[str, Any], *, waits: bool
) -> tuple[Any, ...]:
    are_plain = _are_plain(args)
    if waits and are_plain and all(x._origin is None and x._is_counted for x in args):
        held = persisted(list(map(in_parts, args)), scheduling_of(options))
        return tuple(map(with_chunks_of, args, held))
    values = args if are_plain else _prepared(args, traverse)
    how = scheduling_of(options, may_have_calls=not are_plain)
    if policy.runs_dask_collections and not are_plain:
        values = hooks.foreign_persisted(values, how, options)
    made = _waited_for(values, how) if waits or not may_leave(how) else in_background(values, how)
    return _finished(made, "persist", options)


def _arrays_in(values: Any) -> dict[int, Any]:
    found: dict[int, Any] = {}
    for leaf in leaves(values, object):
        with_arrays_changed(lambda x: found.setdefault(id(x), x), leaf)
    return found


def _waited_for(values: Any, how: Scheduling, submitted: Submitted | None = None) -> Any:
    found = {key: in_parts(x) for key, x in _arrays_in(values).items()}
    wanted = [*found.values(), *leaves(values, Deferred)]
    return attempted(partial(_persisted, values, found, submitted), wanted, how)


def _blocks_of_grids(arrays: dict[int, Any]) -> dict[int, list[Any]]:
    """Return the tasks of those arrays that the engine cannot persist, under the same keys."""
    grids = {key: x for key, x in arrays.items() if has_grid(x)}
    check_chunk_objects("persist", sum(x.npartitions for x in grids.values()))
    return {key: list(x.to_delayed().flat) for key, x in grids.items()}


def in_background(values: Any, how: Scheduling) -> Any:
    """Start to persist `values`, and return them with objects that wait for the results."""
    found = _arrays_in(values)
    blocks = _blocks_of_grids(found)
    calls = leaves([values, list(blocks.values())], Deferred)
    arrays = [x for key, x in found.items() if key not in blocks]
    if not calls and not arrays:
        return values
    if calls:  # this marks the annotations as used, since the thread reads them too late for that
        annotated()
    variables = StartingState([calls, arrays], how.session)
    work = partial(_results, calls, [copy.copy(in_parts(x)) for x in arrays], variables, how)
    parts = Persist(how.session).start(work, len(calls) + len(arrays))
    made = dict(zip(map(id, (*calls, *arrays)), parts, strict=True))
    return mapped(partial(_waiting, made, blocks), values)


def _results(
    calls: list[Deferred],
    arrays: list[Any],
    variables: StartingState,
    how: Scheduling,
    submitted: Submitted,
) -> list[Any]:
    """Return the results or futures of the calls, followed by the persisted arrays."""
    results: list[Any] = []

    def note(found: list[Any]) -> None:
        results[:] = found[: len(calls)]
        submitted(results)

    with variables.applied():
        held = _waited_for([calls, arrays], how, note)[1]
    return [*results, *held]


def _waiting(parts: dict[int, Any], blocks: dict[int, list[Any]], leaf: Any) -> Any:
    """Return what stands for `leaf` until it is persisted. The dicts are by the ids of objects."""

    def array(x: Any) -> Any:
        if id(x) not in blocks:
            return with_chunks_of(x, in_parts(x)._postponed(parts[id(x)]))
        return x._backing.with_blocks([holding(parts[id(block)]) for block in blocks[id(x)]])

    if isinstance(leaf, Deferred):
        return holding(parts[id(leaf)], getattr(leaf, "_length", None))
    return with_arrays_changed(array, leaf)


def _persisted(
    values: Any, found: dict[int, Any], submitted: Submitted | None, how: Scheduling
) -> Any:
    """Return `values` persisted. `found` has the arrays inside them by their ids."""
    real = dict(zip(found, real_arrays(list(found.values()), how), strict=True))
    masked = [x for x in leaves(values, Masked) if x._fill_source is not None]
    with_fills = dict(zip(map(id, masked), real_arrays(masked, how), strict=True))
    parts: dict[int, Any] = {}
    for x in real.values():
        with_arrays_changed(lambda part: parts.setdefault(id(part), part), x)
    blocks = _blocks_of_grids(parts)
    arrays = {key: x for key, x in parts.items() if key not in blocks}
    calls = leaves([values, list(blocks.values())], Deferred)
    if calls:
        to_persist = list(arrays.values())
        # Other computes must not share calls that are cancelled when the result is dropped.
        with scoped.attribute(how.memo, "is_in_step", submitted is not None or how.memo.is_in_step):
            results, held = evaluate(
                calls, to_persist, how, keeps_results=True, submitted=submitted
            )
    else:
        results, held = [], persisted(how.memo.bound(list(arrays.values()), how), how)
    made = dict(zip(map(id, (*calls, *arrays.values())), (*results, *held), strict=True))

    def kept(x: Any) -> Any:
        if id(x) in blocks:
            return x._backing.with_blocks(list(map(replace, blocks[id(x)])))
        return made[id(x)]

    def kept_like(x: Any) -> Any:
        return ordered("persist", with_chunks_of(x, with_arrays_changed(kept, real[id(x)])), "K", x)

    def replace(leaf: Any) -> Any:
        if isinstance(leaf, Deferred):
            return holding(made[id(leaf)], getattr(leaf, "_length", None))
        result = with_arrays_changed(kept_like, leaf)
        if (found := with_fills.get(id(leaf))) is None:
            return result
        return result._with_fill(found._fill, found._fill_source)

    try:
        return mapped(replace, values)
    finally:  # these functions form a cycle, which must not keep persisted chunks alive
        for held_by_cycle in (made, real, blocks, with_fills):
            held_by_cycle.clear()
