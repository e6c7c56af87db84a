# SPDX-License-Identifier: Apache-2.0
"""futures_of(): futures for the parts of persisted collections, which are made on demand."""

import contextlib
import functools
from collections.abc import Callable, Hashable, Iterator
from typing import Any

import numpy as np

from tessera import _core
from tessera._distributed.calls import dispatch, payloads
from tessera._distributed.calls.current_client import get_client
from tessera._distributed.calls.inputs import ELEMENTS
from tessera._distributed.calls.task_state import LOCAL, Ready, TaskState
from tessera._distributed.client.futures import Future, OnWorkers, find_futures
from tessera._distributed.client.persisting import PartFuture, part_of, placeholders_in
from tessera._graph import explicit
from tessera._graph.collections import arrays_of, has_grid, is_expression, lazy_variables
from tessera._graph.reuse.memo import holders
from tessera._graph.task_graph import Awaited, Deferred, TaskGraph
from tessera._graph.tasks import ChunkIndex, ChunkTask
from tessera._runtime.background import Part
from tessera._runtime.limits import check_chunk_objects
from tessera.array._base.encoded import stored
from tessera.array._functions.layouts import declared_chunks


class ChunkFuture(Future):
    """The future of one chunk of an array that is persisted on the workers."""

    def __init__(self, x: Any, index: ChunkIndex, home: _core.Session) -> None:
        super().__init__(home)
        self._array, self._index = x, index

    @functools.cached_property
    def _task(self) -> TaskState:
        block = self._array.blocks[self._index] if self._index else self._array
        if is_expression(block) and stored(block) is block:
            payload = payloads.pack_in_client(block, self.home)
            return TaskState.of(self._dispatcher, ELEMENTS, Ready(payload))
        task: TaskState = self.client.compute(block.to_delayed().flat[0])._settled()
        return task

    def release(self) -> None:
        """Drop this future's reference to the array, and mark it as cancelled."""
        self._task, self._array = TaskState.cancelled(self._dispatcher), None


def _known(dispatcher: Any, key: Hashable, make: Callable[[], Any]) -> Any:
    """Return the same future for a key, for as long as the program has it."""
    known = dispatcher.client()._by_key
    future = known.get(key)
    if future is None or ("_task" in vars(future) and future.cancelled()):
        future = known[key] = make()
        future.key = key
        dispatcher.futures.add(future)
    return future


def _sources_of(x: Any) -> list[Any]:
    """Return the persisted arrays that `x` reads, or `x` itself if it is one."""
    parts = [stored(part) for part in arrays_of(x)]
    sources = (source for part in parts for source in _core.write_expression(part)[1])
    found = {source._node: source for source, lender in sources if lender is None}
    return [x.copy()] if all(part._node in found for part in parts) else list(found.values())


def _chunk_of(index: ChunkIndex, home: _core.Session, x: Any) -> OnWorkers:
    return OnWorkers(ChunkFuture(x, index, home))


def _of_placeholder(x: Any, part: Part) -> Iterator[Any]:
    """The futures of the chunks end together, when the whole array has been persisted."""
    home, chunks = part.persist.session, declared_chunks(x)
    if home not in dispatch.by_session or chunks is None:
        yield PartFuture(part)
        return
    check_chunk_objects("futures_of", x.npartitions)
    for index in np.ndindex(*map(len, chunks)):
        make = functools.partial(PartFuture, part, functools.partial(_chunk_of, index, home))
        yield _known(dispatch.by_session[home], (x.name, *index), make)


def _of_array(x: Any, only: ChunkIndex | None = None) -> Iterator[Any]:
    if has_grid(x):
        blocks = x.to_delayed()
        yield from _of_calls(list(blocks.flat) if only is None else [blocks[only]])
        return
    if waiting := [(one, part) for one in placeholders_in(x) if (part := part_of(one))]:
        yield from (future for pair in waiting for future in _of_placeholder(*pair))
        return
    for source in _sources_of(x):
        home = arrays_of(source)[0].session
        if (dispatcher := dispatch.by_session.get(home)) is not None:
            check_chunk_objects("futures_of", source.npartitions)
            is_whole, name = only is None or source.name != x.name, source.name
            for index in np.ndindex(source.numblocks) if is_whole else [only or ()]:
                make = functools.partial(ChunkFuture, source, index, home)
                yield _known(dispatcher, (name, *index), make)


def _of_value(key: Hashable, value: Any) -> Iterator[Future]:
    """A result that was persisted in this process has a future too, if there is a client."""
    with contextlib.suppress(ValueError):
        dispatcher = get_client()._dispatcher
        task = TaskState.of(dispatcher, LOCAL, Ready(value))
        yield _known(dispatcher, key, lambda: Future(dispatcher.home, task))


def _of_promise(future: Any) -> Any:
    if type(future) is not Part:
        return future
    if (dispatcher := dispatch.by_session.get(future.persist.session)) is None:
        return PartFuture(future)
    return _known(dispatcher, future.key, functools.partial(PartFuture, future))


def _of_calls(values: list[Deferred]) -> Iterator[Any]:
    (graph := TaskGraph()).add(values)
    chunks = set()
    for number, (function, args, _) in enumerate(graph.calls):
        origin = graph.calls.origins[number]
        if type(function) is Awaited:
            yield _of_promise(function.future)
        elif type(origin) is ChunkTask:
            chunks.add(args[0].number)
            yield from _of_array(origin._array, origin._index)
        elif origin._identity in holders:
            yield from _of_value(origin.key, args[0].snapshot)
    for number, x in enumerate(graph.arrays):
        yield from () if number in chunks else _of_array(x)


def _of_collection(value: Any) -> Iterator[Any]:
    if isinstance(value, Deferred):
        yield from _of_calls([value])
    elif isinstance(value, _core.Array):
        yield from _of_array(value)
    elif variables := lazy_variables(value):
        for variable in variables:
            yield from _of_array(variable._data)
    elif hasattr(type(value), "__dask_graph__") and (graph := value.__dask_graph__()) is not None:
        keys = explicit._flattened(value.__dask_keys__())
        yield from _of_calls(explicit.delayed_of(graph, keys, what="futures_of"))


def futures_of(o: Any, client: Any = None) -> list[Any]:
    """Find the futures in containers and in persisted collections.

    A persisted array has one future per chunk, in C order, and a data frame has one per partition.
    A collection that is computed from persisted ones has their futures.

    Parameters
    ----------
    o : object
        The object to search.
    client : Client, optional
        Accepted for compatibility with Dask. It has no effect.

    Returns
    -------
    list of Future
        Each future once.
    """
    return list(dict.fromkeys(find_futures(o, inside=_of_collection)))
