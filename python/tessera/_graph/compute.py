# SPDX-License-Identifier: Apache-2.0
"""Running expressions. All arrays and writes of one request are one plan."""

from __future__ import annotations

import functools
import sys
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from tessera._graph.collections import (
    as_deferred,
    has_grid,
    is_expression,
    is_of_dask,
    tasks_of,
    with_arrays_changed,
)
from tessera._graph.delayed import delayed
from tessera._graph.evaluation import evaluate
from tessera._graph.order import in_order_of, is_fortran, ordered
from tessera._graph.plan import elements, persisted
from tessera._graph.scheduling import Scheduling, scheduling_of
from tessera._graph.snapshots import Captured
from tessera._graph.task_graph import (
    Deferred,
)
from tessera._runtime.errors import UndeclaredError
from tessera._runtime.limits import check_chunk_objects
from tessera._serialize.values import Promise
from tessera._util import hooks, mode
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
    if _are_plain(args) and not any(map(tasks_of, args)):
        return tuple(elements(args, scheduling_of(options)))
    return _retried(_computed, _prepared(args, traverse), options)


def _computed(values: Any, options: dict[str, Any]) -> tuple[Any, ...]:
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
    return _retried(_persisted, args if _are_plain(args) else _prepared(args, traverse), options)


def _retried(run: Callable[..., tuple[Any, ...]], values: Any, options: Any) -> tuple[Any, ...]:
    """Compute or persist values, and once more if their chunks are not what was declared."""
    try:
        return run(values, options)
    except UndeclaredError as error:
        is_refused = isinstance(error, ValueError) and not mode.is_dask  # a wrong shape
        if is_refused or leaves(values, Deferred):  # which may have run
            raise
    change = functools.partial(_as_made, scheduling_of(options, may_have_calls=True))
    return run(mapped(functools.partial(with_arrays_changed, change), values), options)


def _as_made(how: Scheduling, x: Any) -> Any:
    """Return an array that can hold what its functions make, even if they have not declared that."""
    if x._origin is not None and not x._is_pending and not tasks_of(x):
        (x,) = hooks.unsized.remade([x], how)
    return hooks.grid.as_declared(x) if tasks_of(x) else x


def _persisted(values: Any, options: dict[str, Any]) -> tuple[Any, ...]:
    if _are_plain(values):
        return tuple(persisted(values, scheduling_of(options)))
    if mode.is_dask:
        how = scheduling_of(options, may_have_calls=True)
        values = hooks.dask_collections.persisted(values, how, options)
    found: dict[int, Any] = {}
    for leaf in leaves(values, object):
        with_arrays_changed(lambda x: found.setdefault(id(x), x), leaf)
    arrays = {key: x for key, x in found.items() if not has_grid(x)}
    check_chunk_objects("persist", sum(x.npartitions for x in found.values() if has_grid(x)))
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
