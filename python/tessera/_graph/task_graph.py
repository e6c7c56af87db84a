# SPDX-License-Identifier: Apache-2.0
"""Task graphs: calls in whose arguments references replace arrays and delayed values.

Before a call runs, its references are resolved to chunks and to the results of earlier calls.
"""

import contextlib
import threading
import weakref
from collections.abc import Callable, Hashable, Iterable, Iterator, Sequence
from typing import Any

from tessera import _core
from tessera._graph.retries import count_for, retried
from tessera._graph.snapshots import Captured
from tessera._runtime.tickets import Promise
from tessera._serialize.bindings import Bound, bound_among
from tessera._serialize.identity import serial_of, unique_key
from tessera._util import scoped
from tessera._util.nested import SCALARS, leaves, mapped, parts_of, rebuilt

GRAPH_PREFIX = "graph:"  # of the keys of calls that come from a graph in Dask's format


class Reference:
    """A numbered placeholder in the arguments of a call."""

    __slots__ = ("number",)

    def __init__(self, number: int) -> None:
        self.number = number


class ArrayReference(Reference):
    """Stands for the elements of an array of a task graph."""

    __slots__ = ()


class ResultReference(Reference):
    """Stands for the result of a call of a task graph."""

    __slots__ = ()


Call = tuple[Any, tuple[Any, ...], dict[str, Any]]  # a function, its arguments and keywords


class Deferred:
    """A call that is put off. Calls with equal identities run once in a compute."""

    __slots__ = ("__weakref__", "_bound", "_call", "_identity")

    def __init__(self, function: Any, /, *args: Any, **keywords: Any) -> None:
        self._call: Call = snapshot_of_call((function, args, keywords))
        self._bound = bound_among((function, *args))
        self._identity: Hashable = unique_key()

    @property
    def _key(self) -> Any:
        """The key in a graph, which Dask also reads under this name. A program may choose it."""
        return getattr(self, "key", self._identity)

    @_key.setter
    def _key(self, identity: Hashable) -> None:
        """Pickles of earlier releases have the identity under this name."""
        self._identity = identity

    def __dask_tokenize__(self) -> Any:
        """An instance of this very class only puts an array together, so its parts identify it."""
        is_assembly = type(self) is Deferred and type(self._identity) is str
        return self._call if is_assembly else f"tessera-{self._identity}"


def bound_of(call: Deferred) -> tuple[Bound, ...]:
    """Return the functions of a call that read variables. Pickles of earlier releases have none."""
    return getattr(call, "_bound", ())


class Awaited:
    """The function of the deferred call that stands for a future."""

    __slots__ = ("future",)

    def __init__(self, future: Any) -> None:
        self.future = future  # in the arguments of a submitted call, it becomes its result

    def __call__(self) -> Any:
        return self.future._value() if isinstance(self.future, Promise) else self.future

    def __deepcopy__(self, memo: Any) -> Awaited:
        return self

    def __dask_tokenize__(self) -> Any:
        return self.future


def _awaited(leaf: Any) -> Any:
    if not isinstance(leaf, Promise):
        return leaf
    made = Deferred(Awaited(leaf))
    made._identity = ("future", serial_of(leaf))
    return made


def futures_in(value: Any) -> Iterator[Any]:
    """The futures that a deferred call reads."""
    if isinstance(value, Deferred):
        (graph := TaskGraph()).add(value)
        yield from (call[0].future for call in graph.calls if type(call[0]) is Awaited)


LAZY = (_core.Array, Deferred, Reference, Captured)


def _snapshot(value: Any) -> Any:
    if isinstance(value, LAZY) or type(value) in SCALARS:
        return _core.alias(value) if isinstance(value, _core.Array) else value
    if not leaves(value, LAZY):
        return Captured(value)
    return rebuilt(value, list(map(_snapshot, parts_of(value) or ())))


def snapshot_of_call(call: Call) -> Call:
    """Return `call` with arguments that later changes by the caller do not affect."""
    from tessera._graph.collections import as_argument

    function, args, keywords = call

    def snapshot(argument: Any) -> Any:
        return _snapshot(mapped(lambda leaf: as_argument(_awaited(leaf)), argument))

    if parts_of(function) is not None:  # an instance of a dataclass that can be called
        function = snapshot(function)
    return function, tuple(map(snapshot, args)), {k: snapshot(v) for k, v in keywords.items()}


class Stored:
    """A pickle that is an array of bytes on the workers. They receive the object instead."""

    __slots__ = ("array", "token")

    def __init__(self, array: Any, token: int) -> None:
        self.array, self.token = array, token


class Constant:
    """A function that returns a value, or one of its items."""

    def __init__(self, value: Any = None, place: int | None = None) -> None:
        self.value, self.place = value, place

    def __call__(self) -> Any:
        return self.value if self.place is None else self.value[self.place]


class Calls(list[Call]):
    """Calls in an order in which each comes after those whose results it reads."""

    large: frozenset[int] = frozenset()  # the numbers of the large arrays that are passed whole
    removed: frozenset[int] = frozenset()  # those of them that some compute has left out
    input_count = 0  # of all arrays
    bound: tuple[Bound, ...] = ()  # the functions of a kernel's calls that read variables

    def __init__(self) -> None:
        self.keys: list[Hashable] = []
        self.reads: list[list[int]] = []
        self.shared: Any = None  # the Results of the compute that is running them, if any
        self.constants: dict[int, Constant] = {}  # the results that this compute has for a cluster
        self.origins: Any = {}  # the deferred calls, by their numbers

    def __dask_tokenize__(self) -> Any:
        """The key of a task of a graph identifies it, and its function may be hard to hash."""
        pairs = zip(self, self.keys, strict=True)
        return [call for call, key in pairs if not str(key).startswith(GRAPH_PREFIX)], self.keys

    def __getstate__(self) -> dict[str, Any]:
        return vars(self) | {
            "shared": None,
            "constants": {},
            "origins": dict(self.origins),
            "bound": (),
        }

    def needed(self, is_known: Sequence[bool]) -> list[int]:
        """Return the numbers of the last call and of all that it reads, up to known results."""
        found = {len(self) - 1}
        for number in reversed(range(len(self))):
            if number in found and (not is_known[number] or number == len(self) - 1):
                found.update(self.reads[number])
        return sorted(found)

    def large_reads(self, numbers: Iterable[int]) -> set[int]:
        """Return the numbers of the `large` arrays that some calls read."""
        found = leaves([self[number] for number in numbers], ArrayReference) if self.large else ()
        return {reference.number for reference in found} & self.large

    def let_go_of_arrays(self) -> None:
        """A persisted array must not keep the arrays that its delayed calls took."""
        if leaves(self[:-1], ArrayReference):
            self.origins = weakref.WeakValueDictionary(self.origins)

    def for_workers(self) -> list[Call]:
        """Return the calls, with constants for those whose results are known or not needed."""
        if not self.constants:
            return list(self)
        needed = set(self.needed([number in self.constants for number in range(len(self))]))
        return [
            call
            if number in needed and number not in self.constants
            else (self.constants.get(number, Constant()), (), {})
            for number, call in enumerate(self)
        ]

    def add(self, call: Call, key: Hashable = None) -> None:
        self.append(call)
        self.keys.append(key)
        self.reads.append(
            list(dict.fromkeys(reference.number for reference in leaves(call, ResultReference)))
        )


class TaskGraph:
    """Gathers the arrays and calls that values need: each once, a call after those that it reads.

    `started` returns the future of a call that need not run again, by its key, or else None.
    """

    def __init__(
        self, arrays: Sequence[Any] = (), started: Callable[[Hashable], Any] | None = None
    ) -> None:
        self.arrays, self._started = list(arrays), started
        self.calls = Calls()
        self._blocks: dict[int, ArrayReference] = {}
        self._steps: dict[Hashable, ResultReference] = {}
        self.bound: list[Bound] = []

    def add(self, value: Any) -> Any:
        """Return `value` with references in place of its arrays and deferred calls."""
        return mapped(self._reference, value)

    def _reference(self, leaf: Any) -> Any:
        if isinstance(leaf, _core.Array):
            if leaf._node not in self._blocks:
                self._blocks[leaf._node] = ArrayReference(len(self.arrays))
                self.arrays.append(leaf)
            return self._blocks[leaf._node]
        if not isinstance(leaf, Deferred):
            return leaf
        if leaf._identity not in self._steps:
            self._add_calls(leaf)
        return self._steps[leaf._identity]

    def _add_calls(self, last: Deferred) -> None:
        stack = [last]  # chains are longer than recursion may be deep
        while stack:
            top = stack.pop()
            future = self._started and self._started(top._identity)
            call: Call = top._call if future is None else (Awaited(future), (), {})
            needed = [one for one in leaves(call, Deferred) if one._identity not in self._steps]
            if needed:
                stack += [top, *reversed(needed)]
            elif top._identity not in self._steps:
                self.bound += bound_of(top) if future is None else ()
                self._steps[top._identity] = ResultReference(len(self.calls))
                self.calls.add(self.add(call), top._identity)
                self.calls.origins[len(self.calls) - 1] = top


def filled(value: Any, blocks: Any, results: Any, loans: contextlib.ExitStack | None = None) -> Any:
    """`value` with its references resolved. Captured arguments are borrowed until `loans` is closed."""

    def fill(leaf: Any) -> Any:
        kind = type(leaf)
        if kind is Captured and loans is not None:
            return loans.enter_context(leaf.lent())
        if kind is ArrayReference:
            return blocks[leaf.number]
        if kind is ResultReference:
            return results[leaf.number]
        return leaf

    return mapped(fill, value)


def run(call: Call, blocks: Any, results: Any, /, **more: Any) -> Any:
    """The result of one call."""
    with contextlib.ExitStack() as loans:
        function, args, keywords = filled(call, blocks, results, loans)
        return function(*args, **keywords | more)


def is_tied(function: Any) -> bool:
    """Whether a function is marked as one that no other process can run."""
    return getattr(function, "_needs_this_process", False) is True


class _Thread(threading.local):
    processes: Any = None


_thread = _Thread()


def sending_to(processes: Any, job: Callable[[], Any]) -> Any:
    """Run the task of a function on chunks, and let child processes make its calls."""
    with scoped.attribute(_thread, "processes", processes):
        return job()


def run_placed(call: Call, blocks: Any, results: Any, /, **more: Any) -> Any:
    """Like `run`, but in a child process if this thread is within `sending_to`."""
    processes = _thread.processes
    if processes is None or type(call[0]) is Awaited or is_tied(call[0]):
        return run(call, blocks, results, **more)
    with contextlib.ExitStack() as loans:
        function, args, keywords = filled(call, blocks, results, loans)
        return processes.call(function, *args, **keywords | more)


def run_inner(calls: Any, number: int, blocks: Any, results: Any) -> Any:
    """Run a delayed argument inside a task.

    A task that runs again may lack the arrays of that call (reuse/unread.py), and then computes them.
    """
    from tessera._graph.delayed import delayed, option_of

    removed = calls.large_reads([number]) & calls.removed if type(calls) is Calls else ()
    if all(blocks[read].size != 1 for read in removed):
        origin = calls.origins.get(number) if type(calls) is Calls else None
        retries = option_of(origin, "retries")
        count = count_for(retries, [origin._key]) if origin is not None and retries else 0
        return retried(count, lambda: run_placed(calls[number], blocks, results))
    if number not in calls.origins:
        raise RuntimeError("a lost chunk cannot be computed again: its delayed argument was freed")
    return delayed(calls.origins[number]).compute()


def run_all(calls: Sequence[Call], blocks: Sequence[Any], /, **more: Any) -> Any:
    """The result of the last call, which gets `more` keywords."""
    shared = getattr(calls, "shared", None)
    results = None if shared is None else shared.inputs_of_last(calls, blocks)
    if results is None:
        results = []
        for number in range(len(calls) - 1):
            results.append(run_inner(calls, number, blocks, results))
    return run_placed(calls[-1], blocks, results, **more)
