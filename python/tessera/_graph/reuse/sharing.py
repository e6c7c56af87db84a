# SPDX-License-Identifier: Apache-2.0
"""Finds the Python work that a step of a compute has in common with the rest of it.

The step keeps the last results of that work: it persists those of functions on chunks, and holds
those of delayed calls. If the rest reads large results only through much smaller arrays, the step
makes and keeps those instead.
"""

from collections import defaultdict
from collections.abc import Container, Hashable, Sequence
from typing import Any, NamedTuple

from tessera import _core
from tessera._graph.collections import as_deferred, is_expression
from tessera._graph.delayed import Delayed, _itself
from tessera._graph.expressions import (
    Layout,
    handles_of,
    in_form_of,
    needed_chunks,
    substituted,
    with_pairs,
    zeros,
)
from tessera._graph.holds import Hold
from tessera._graph.reuse.separators import separators
from tessera._graph.reuse.unread import Unread
from tessera._graph.scheduling import Scheduling
from tessera._graph.snapshots import Captured
from tessera._graph.task_graph import Deferred
from tessera._graph.tasks import ChunkTask, Task
from tessera._graph.writes import Write
from tessera._util.nested import leaves
from tessera._util.thresholds import threshold

LAZY = (_core.Array, Deferred)
KEPT_BYTES_MAX = threshold(2**23)  # of results that are kept without looking for another way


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

    The search stops at the calls with `keys`, at the functions with `tokens`, and at the arrays
    in `kept`.
    """

    def __init__(
        self,
        how: Scheduling,
        keys: Container[Hashable],
        tokens: Container[int],
        kept: Sequence[Any] = (),
    ) -> None:
        self._how = how._replace(disabled=(*how.disabled, "reads"))  # whole chunks are held
        self._keys, self._tokens = keys, tokens
        self.calls: dict[Hashable, Deferred] = {}
        self._seen: set[Hashable] = set()
        self._kept = [(x, in_form_of(x, zeros(x.chunks, x.dtype))) for x in kept]
        self.readers: list[Any] = []  # the expressions that it has started from
        self.slices: set[int] = set()  # the nodes of those that only stand for chunks
        self.has_copies = False  # of chunks, which must not be made before other calls have ended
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
        arrays = how.memo.bound(with_pairs(arrays, self._kept, how), how)
        arrays = substituted(arrays, self._stand_in, how)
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
                    self.has_copies = self.has_copies or bool(one._args)
                elif isinstance(one, Deferred):
                    waiting += self._add_call(one)
                elif not is_expression(one):
                    waiting.append(as_deferred(one))
                else:
                    resolver = self._how.memo.resolver
                    for x in resolver.inputs_of(one, self._how) if resolver else [one]:
                        (self.readers if is_expression(x) else waiting).append(x)
                        arrays |= {x._node: _core.alias(x)} if is_expression(x) else {}
            for some in chunks.values():
                waiting += (parts := _parts_for(some, self._how))
                self.slices |= {x._node for x in parts} - {some[0]._array._node}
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


class Shared(NamedTuple):
    """What a step keeps: the results of calls and of functions, and arrays that are made of those."""

    calls: list[Deferred]
    holds: list[Hold]
    arrays: list[Any]


def _held_bytes(holds: Sequence[Hold]) -> dict[int, int]:
    return {hold.token: sum(x.nbytes for x in hold.arrays) for hold in holds}


def _in_common(own: _Work, rest: _Work, arrays: list[Any]) -> Shared:
    holds = [hold for hold in rest.holds.values() if hold.numbers]
    for hold in holds:
        hold.refresh()
    return Shared([call for key, call in rest.calls.items() if key in own.calls], holds, arrays)


def _adds_calls(arrays: Sequence[Any], readers: Sequence[Any], how: Scheduling) -> bool:
    """Whether computing all of `arrays` runs a function on a chunk that `readers` do not need."""
    how = how._replace(disabled=(*how.disabled, "reads"))
    arrays, readers = how.memo.bound(arrays, how), how.memo.bound(readers, how)
    handles = handles_of(arrays, how)
    ours, theirs = (needed_chunks(some, handles, how) for some in (arrays, readers))
    return any(not set(numbers) <= set(theirs[token]) for token, numbers in ours.items())


def _separators(rest: _Work, holds: Sequence[Hold], how: Scheduling) -> list[Any]:
    """Return the arrays through which `rest` reads large results of functions, if they are less."""
    held = _held_bytes(holds)
    if sum(held.values()) <= KEPT_BYTES_MAX or rest.has_copies:
        return []
    arrays = separators(rest.readers, held, rest.slices | how.memo.chosen, how)
    return [] if not arrays or _adds_calls(arrays, rest.readers, how) else arrays


def _kept_bytes(common: Shared) -> int:
    return int(sum(x.nbytes for x in common.arrays) + sum(_held_bytes(common.holds).values()))


def _smaller(
    first: Sequence[Any], later: Sequence[Any], rest: _Work, found: Shared, how: Scheduling
) -> Shared | None:
    """Return what to keep instead of `found`, if that is at most half as large."""
    if not (arrays := _separators(rest, found.holds, how)):
        return None
    own = _Work(how, (), ()).add([*first, *arrays])
    made = _in_common(own, _Work(how, own.calls, own.functions, arrays).add(later), arrays)
    return made if 2 * _kept_bytes(made) <= _kept_bytes(found) else None


def shared(first: Sequence[Any], later: Sequence[Any], how: Scheduling) -> Shared:
    """Return what has to be kept, so that `later` repeats none of the Python work of `first`."""
    own = _Work(how, (), ()).add(first)
    rest = _Work(how, own.calls, own.functions).add(later)
    found = _in_common(own, rest, [])
    return _smaller(first, later, rest, found, how) or found


def shared_behind(tokens: Container[int], how: Scheduling) -> Shared | None:
    """Return what the running compute can keep instead of the results of some functions, if any."""
    later = how.memo.wanted[-1:]
    rest = _Work(how, (), tokens).add(later)
    return _smaller((), later, rest, _in_common(_Work(how, (), ()), rest, []), how)


def shared_with_calls(results: Any, keys: set[Hashable], how: Scheduling) -> Shared | None:
    """Return what to keep beside an array with the results of the calls with `keys`, and that first.

    Returns None if the rest of the running compute needs much of what those calls read.
    """
    later, own = how.memo.wanted[-1:], _Work(how, (), ()).add([results])
    rest = _Work(how, keys | own.calls.keys(), own.functions).add(later)
    found = _in_common(own, rest, [results])
    arrays = _separators(rest, found.holds, how)
    own = _Work(how, (), ()).add([results, *arrays])
    rest = _Work(how, keys | own.calls.keys(), own.functions, arrays).add(later)
    made = _in_common(own, rest, [results, *arrays])
    is_small = 2 * _kept_bytes(made) <= _kept_bytes(found) or not found.holds
    return made if is_small and not rest.has_copies else None
