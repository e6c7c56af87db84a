# SPDX-License-Identifier: Apache-2.0
"""Computes and persists the collections of other libraries, such as data frames, in Dask mode.

Dask optimizes their graphs, and Tessera runs the tasks as delayed calls.
"""

import math
from collections.abc import Sequence
from functools import partial
from itertools import accumulate, pairwise
from typing import Any

import numpy as np

from tessera._compat.dask import installed
from tessera._graph.collections import ARRAYS, variables_of
from tessera._graph.compute import in_background, may_leave, persist
from tessera._graph.delayed import Delayed
from tessera._graph.evaluation import evaluate
from tessera._graph.explicit import Lazy, delayed_of
from tessera._graph.reuse.memo import holding
from tessera._graph.scheduling import Scheduling
from tessera._graph.snapshots import Captured
from tessera._graph.task_graph import Constant, Deferred, futures_in
from tessera._runtime import sessions, settings
from tessera._runtime.tickets import Promise
from tessera._util.nested import leaves, mapped


class Whole(list[Any]):
    """The result of an array, as the nested lists of its chunks that a wrapper expects."""

    def __init__(self, value: Any, chunks: Any) -> None:
        def parts(region: tuple[slice, ...]) -> Any:
            if len(region) == len(chunks):
                return value[region] if is_sliced else value
            sizes = chunks[len(region)] if is_sliced else (0,)
            return [parts((*region, slice(*ends))) for ends in pairwise([0, *accumulate(sizes)])]

        is_sliced = isinstance(value, np.ndarray) and value.shape == tuple(map(sum, chunks))
        super().__init__(parts(()) if chunks else [value])
        self.value = value


def _whole(x: Any) -> Deferred:
    is_counted = getattr(x, "_is_counted", True)
    return Deferred(Whole, x, x.chunks if is_counted else ((math.nan,),) * x.ndim)


def is_foreign(x: Any) -> bool:
    """Whether `x` is a lazy collection that Tessera knows only by Dask's protocol."""
    if not hasattr(type(x), "__dask_graph__") or isinstance(x, (*ARRAYS, Deferred)):
        return False
    if variables := list(variables_of(x)):
        return any(is_foreign(variable._data) for variable in variables)
    if installed.is_installed():  # it avoids building the graph of a data frame
        return bool(installed.own("dask.base", "is_dask_collection")(x))
    return x.__dask_graph__() is not None


def _wrapped_array(x: Any) -> Any:
    """Return the array of a collection that only wraps one, such as a quantity of Pint, or None."""
    found: Any = () if hasattr(type(x), "expr") else getattr(x.__dask_graph__(), "collections", ())
    is_one = len(found) == 1 and not isinstance(found[0], Deferred)
    return found[0] if is_one and x.__dask_keys__() == found[0].__dask_keys__() else None


def _finalized(x: Any, results: Any, kind: type[Deferred] = Delayed) -> Deferred:
    finalize, arguments = x.__dask_postcompute__()
    return kind(finalize, results, *(Captured(one, by_reference=True) for one in arguments))


def _optimized_together(
    collections: Sequence[Any], optimize_graph: bool, is_sent_later: bool
) -> Sequence[Any]:
    convert = partial(delayed_of, is_sent_later=is_sent_later)
    if installed.is_installed():
        compute = installed.own("dask.base", "compute")
        return list(compute(*collections, scheduler=convert, optimize_graph=optimize_graph))
    return [_finalized(x, convert(x.__dask_graph__(), x.__dask_keys__())) for x in collections]


def _sorted(values: Any) -> tuple[dict[int, Any], list[Any]]:
    """Return the arrays of the wrappers among `values` by their ids, and the other collections."""
    found = {id(x): x for x in leaves(values, object) if is_foreign(x)}
    arrays = {key: array for key, x in found.items() if (array := _wrapped_array(x)) is not None}
    others = [x for key, x in found.items() if key not in arrays]
    # Dask groups collections by their optimizers, and may return the results in that order.
    groups: dict[Any, list[Any]] = {}
    for x in others:
        groups.setdefault(getattr(x, "__dask_optimize__", None), []).append(x)
    return arrays, [x for group in groups.values() for x in group]


def as_delayed(values: Any, optimize_graph: bool = True, *, is_sent_later: bool = False) -> Any:
    """Return `values` with a delayed value in the place of each foreign collection."""
    arrays, others = _sorted(values)
    if not arrays and not others:
        return values
    lazy = _optimized_together(others, optimize_graph, is_sent_later) if others else ()
    made = dict(zip(map(id, others), lazy, strict=True))

    def converted(x: Any) -> Any:
        return (
            _finalized(x, _whole(arrays[id(x)]), Deferred)
            if id(x) in arrays
            else made.get(id(x), x)
        )

    return mapped(converted, values)


def _name(results: Sequence[Any], keys: Sequence[Any]) -> None:
    for key, result in zip(keys, results, strict=True):
        if isinstance(result, Promise):
            future: Any = result
            future.key = key


def _persisted_tasks(graph: Any, keys: list[Any], how: Scheduling) -> list[Any]:
    """Compute keys of a graph, and return tasks that give their results."""
    is_in_background = not settings.persist_waits() and may_leave(how)
    client = sessions.dispatchers.get(how.session)
    is_sent_later = is_in_background and client is not None and client.may_send_calls()
    calls = delayed_of(graph, keys, is_sent_later=is_sent_later)
    if is_in_background:
        made = in_background(calls, how)
        _name([next(futures_in(x)) for x in made], keys)
        return [(Lazy(x),) for x in made]
    results = evaluate(calls, (), how, keeps_results=True, submitted=partial(_name, keys=keys))[0]
    has_client = how.session in sessions.dispatchers
    return [(Lazy(holding(x)) if has_client else Constant(x),) for x in results]


def persisted(values: Any, how: Scheduling, options: dict[str, Any]) -> Any:
    """Return `values` with each foreign collection persisted."""
    arrays, others = _sorted(values)
    held = dict(zip(arrays, persist(*arrays.values(), **options), strict=True)) if arrays else {}
    made = {}
    if others:
        if not installed.is_installed():
            raise NotImplementedError(
                f"persist: Tessera needs Dask to persist a {type(others[0]).__name__}"
            )
        done = installed.own("dask.base", "persist")(
            *others,
            scheduler=lambda graph, keys: _persisted_tasks(graph, keys, how),
            optimize_graph=options.get("optimize_graph", True),
        )
        made = dict(zip(map(id, others), done, strict=True))

    def rebuilt(x: Any) -> Any:
        if id(x) not in held:
            return made.get(id(x), x)
        rebuild, arguments = x.__dask_postpersist__()
        return rebuild(held[id(x)].__dask_graph__(), *arguments)

    return mapped(rebuilt, values)
