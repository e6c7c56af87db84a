# SPDX-License-Identifier: Apache-2.0
"""Finds the Python work that a step of a compute has in common with the rest of it.

The step keeps the last results of that work: it persists those of functions on chunks, and holds
those of delayed calls.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Container, Hashable, Sequence
from typing import Any

from tessera import _core
from tessera._graph.collections import as_deferred, is_expression
from tessera._graph.delayed import Delayed, _itself
from tessera._graph.expressions import Layout, handles_of, needed_chunks, substituted
from tessera._graph.holds import Hold
from tessera._graph.reuse.unread import Unread
from tessera._graph.scheduling import Scheduling
from tessera._graph.snapshots import Captured
from tessera._graph.task_graph import Deferred
from tessera._graph.tasks import ChunkTask, Task
from tessera._graph.writes import Write
from tessera._util.nested import leaves

LAZY = (_core.Array, Deferred)


def _inputs_of(call: Deferred) -> list[Any]:
    if type(call) is Task:
        return [x for x in call._args if isinstance(x, Deferred)]
    captured = (one.snapshot for one in leaves(call._call[1][:1], Captured))
    sources = [x for one in captured if isinstance(one, Write) for x in one.parts()]
    return leaves([call._call, sources], LAZY)


def _does_work(call: Deferred) -> bool:
    if isinstance(call, Task):
        return type(call) is Task
    return isinstance(call, Delayed) and call._call[0] is not _itself


class _Work:
    """The calls and the chunks of functions that some lazy values need.

    The search stops at the calls with `keys` and at the functions with `tokens`.
    """

    def __init__(self, how: Scheduling, keys: Container[Hashable], tokens: Container[int]) -> None:
        self._how = how._replace(disabled=(*how.disabled, "reads"))  # whole chunks are held
        self._keys, self._tokens = keys, tokens
        self.calls: dict[Hashable, Deferred] = {}
        self._seen: set[Hashable] = set()
        self.functions: set[int] = set()
        self.holds: dict[int, Hold] = {}  # for the functions that the search has stopped at
        self._stand_ins: dict[tuple[int, int], Any] = {}
        self._holds_by_stand_in: dict[int, Hold] = {}
        self._is_given = lambda key: key in keys or key in how.memo.known
        self._unread = Unread(self._is_given)

    def _stand_in(self, handle: Any, number: int, result: Any) -> Any:
        if handle.token not in self._tokens:
            return None
        if (handle.token, number) not in self._stand_ins:
            hold = self.holds.setdefault(handle.token, Hold(handle.token))
            hold.wholes[number] = result
            made = self._stand_ins[handle.token, number] = handle.stand_in(result)
            self._holds_by_stand_in[handles_of([made], self._how)[0].token] = hold
        return self._stand_ins[handle.token, number]

    def _add_inner_calls(self, calls: Any) -> None:
        """The arrays that these take are inputs of their function, so they are found there."""
        stops = list(map(self._is_given, calls.keys))
        for number in calls.needed(stops)[:-1] if calls else ():
            call = calls.origins.get(number)
            if call is not None and _does_work(call) and call._identity not in self._how.memo.known:
                self.calls[call._identity] = call

    def _add_arrays(self, arrays: list[Any]) -> list[Deferred]:
        """Return the tasks of the sources that the arrays read."""
        how, tasks = self._how, list[Deferred]()
        arrays = substituted(how.memo.bound(arrays, how), self._stand_in, how)
        arrays = self._unread.removed(arrays, how)
        handles = handles_of(arrays, how)
        needed = needed_chunks(arrays, handles, how) if handles else {}
        for handle in (one for one in handles if needed[one.token]):
            if (hold := self._holds_by_stand_in.get(handle.token)) is not None:
                hold.need(needed[handle.token])
            elif not handle.is_read_again:
                self.functions.add(handle.token)
                self._add_inner_calls(handle.calls)
                tasks += map(handle.source.task, needed[handle.token]) if handle.source else ()
        return tasks

    def _add_call(self, call: Deferred) -> list[Any]:
        """Return what a call reads, unless the search stops at it."""
        if call._identity in self._how.memo.known or call._identity in self._seen:
            return []
        self._seen.add(call._identity)
        if _does_work(call):
            self.calls[call._identity] = call
        return [] if call._identity in self._keys else _inputs_of(call)

    def add(self, values: Sequence[Any]) -> _Work:
        waiting = leaves(list(values), LAZY)
        while waiting:
            arrays: dict[Hashable, Any] = {}
            chunks: dict[Hashable, list[ChunkTask]] = defaultdict(list)
            while waiting:
                if type(one := waiting.pop()) is ChunkTask:
                    chunks[one._array._node].append(one)
                    waiting += one._args
                elif isinstance(one, Deferred):
                    waiting += self._add_call(one)
                elif not is_expression(one):
                    waiting.append(as_deferred(one))
                else:
                    for x in self._how.memo.resolver.inputs_of(one, self._how):
                        waiting += [] if is_expression(x) else [x]
                        arrays |= {x._node: _core.alias(x)} if is_expression(x) else {}
            for some in chunks.values():
                waiting += _parts_for(some, self._how)
            waiting += self._add_arrays(list(arrays.values())) if arrays else ()
        return self


def _parts_for(chunks: Sequence[ChunkTask], how: Scheduling) -> list[Any]:
    """Return slices of an array that cover some of its chunks."""
    x, hold = chunks[0]._array, Hold()
    if how.memo.real(x, how) is not x:
        return [x]
    layout, hold.wholes[0] = Layout(x.chunks), x
    hold.need([layout.number(chunk._index) for chunk in chunks])
    hold.refresh()
    return hold.arrays


def shared(
    first: Sequence[Any], later: Sequence[Any], how: Scheduling
) -> tuple[list[Deferred], list[Hold]]:
    """Return the calls and the results of functions that `first` makes and `later` reads."""
    own = _Work(how, (), ()).add(first)
    rest = _Work(how, own.calls, own.functions).add(later)
    holds = [hold for hold in rest.holds.values() if hold.numbers]
    for hold in holds:
        hold.refresh()
    return [call for key, call in rest.calls.items() if key in own.calls], holds
