# SPDX-License-Identifier: Apache-2.0
"""Delayed calls that this package makes for chunks and for the tasks of graphs.

There may be millions of them, so their arguments are neither copied nor traversed.
"""

from collections.abc import Callable, Hashable, Sequence
from typing import Any

import numpy as np

from tessera import _core
from tessera._graph.delayed import Delayed
from tessera._graph.labels import labelled_key
from tessera._graph.snapshots import Captured
from tessera._graph.task_graph import Call, Deferred
from tessera._runtime import sessions
from tessera._serialize.identity import Remembered, combined_key, expression_key
from tessera._serialize.tokens import key_of, tokenize

ChunkIndex = tuple[int, ...]
Block = Callable[[ChunkIndex], Delayed]

_key_of_array = Remembered(key_of)


class Task(Delayed):
    """A call whose arguments are delayed values and constants. A cluster may fuse it with others."""

    __slots__ = ("_args", "_computes", "_function", "_label")

    def __init__(self, key: Hashable, function: Any, args: Sequence[Any]) -> None:
        self._identity, self._function, self._args = key, function, args
        self._label = key  # by which Dask's callbacks know it
        self._computes = False  # the function starts a compute of its own
        self._length = self._is_pure = self._name = self._queued = None
        self._skips_optimizer = False

    @property
    def key(self) -> Any:
        """A short name for the call."""
        return labelled_key(self._function, tokenize(self._identity))

    @property
    def _call(self) -> Call:  # type: ignore[override]
        def given(x: Any) -> Any:
            return x if isinstance(x, Deferred) else Captured(x, by_reference=True)

        return self._function, tuple(map(given, self._args)), {}

    def __reduce__(self) -> tuple[Any, ...]:
        names = ("_computes", "_label", "_length", "_name", "_queued")
        state = {name: getattr(self, name) for name in names}
        return Task, (self._identity, self._function, self._args), (None, state)


def _as_array(chunk: Any, *earlier: Any) -> Any:
    """A function may have made a masked or a sparse chunk that it had not declared."""
    return np.asarray(chunk) if np.isscalar(chunk) else chunk


def _scope_of(earlier: Sequence[Deferred]) -> str:
    return combined_key(*(one._identity for one in earlier))


class ChunkTask(Task):
    """A chunk of an expression, which is not computed before the calls in `after` have ended."""

    __slots__ = ("_array", "_index", "_otherwise")

    def __init__(
        self, x: Any, index: ChunkIndex, otherwise: Block | None, after: Sequence[Deferred] = ()
    ) -> None:
        scope = f" after {_scope_of(after)}" if after else ""
        super().__init__(f"chunk-{expression_key(x)}-{index}{scope}", _as_array, after)
        self._array, self._index, self._otherwise = x, index, otherwise

    @property
    def _call(self) -> Call:  # type: ignore[override]
        function = _as_array if self._args else np.asanyarray
        return function, (self._array.blocks[self._index], *self._args), {}

    def __reduce__(self) -> tuple[Any, ...]:
        args = self._array, self._index, self._otherwise, self._args
        return ChunkTask, args, (None, {"_key": self._identity})

    def __dask_tokenize__(self) -> Any:
        """The chunks of equal arrays are equal, but finding that out may take long."""
        if self._args:
            return super().__dask_tokenize__()
        return f"tessera-chunk-{_key_of_array(self._array)}-{self._index}"


def task(key: Hashable, function: Callable[..., Any], *args: Any) -> Delayed:
    """Return a call that may run on a worker. Calls with equal keys run once in a compute.

    An argument is either a delayed value or a constant, which is neither copied nor traversed.
    """
    return Task(key, function, args)


def chunk_task(x: Any, index: ChunkIndex, otherwise: Block | None = None) -> Delayed:
    """Return a delayed value for a chunk of an expression, as a NumPy array.

    The value keeps the handle `x`, so nothing may assign to that. If a function turns out to make
    chunks that it has not declared, so that the engine cannot hold them, `otherwise(index)` takes
    the place of this value.
    """
    return ChunkTask(x, index, otherwise)


def _call_after(function: Any, args: Sequence[Any], *earlier: Any) -> Any:
    return function(*args)


def _reads_calls(x: Any) -> bool:
    lenders = _core.lenders(sessions.current(), (x,))
    return any(one.source or len(one.calls) > 1 for one in lenders if hasattr(one, "kernel"))


def postponed(
    last: Delayed, earlier: Sequence[Deferred], copies: dict[Hashable, Task]
) -> Delayed | None:
    """Return a copy of a task, none of whose work starts before the `earlier` calls have ended.

    Returns None if some of the work cannot be copied. `copies` is shared by the tasks of a graph.
    """
    if not earlier:
        return last
    scope = _scope_of(earlier)
    stack: list[Deferred] = [last]
    while stack:
        if ((one := stack.pop())._identity, scope) in copies:
            continue
        if type(one) is ChunkTask and not _reads_calls(one._array):
            copies[one._identity, scope] = ChunkTask(
                one._array, one._index, None, (*one._args, *earlier)
            )
            continue
        if type(one) is not Task or type(one._identity) is not str:
            return None
        inputs = [x for x in one._args if isinstance(x, Deferred)]
        if missing := [x for x in inputs if (x._identity, scope) not in copies]:
            stack += [one, *missing]
            continue
        args = [copies[x._identity, scope] if isinstance(x, Deferred) else x for x in one._args]
        call = (one._function, args) if inputs else (_call_after, [one._function, args, *earlier])
        made = copies[one._identity, scope] = Task(f"{one._identity} after {scope}", *call)
        made._computes, made._queued = one._computes, one._queued
    return copies[last._identity, scope]
