# SPDX-License-Identifier: Apache-2.0
"""The nodes of the graph of one compute: Python tasks, and requests to the engine."""

import enum
from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from operator import attrgetter
from typing import Any

from tessera._graph.task_graph import Call, run

NEW, ACTIVE, DONE, DROPPED = range(4)  # the states of a node

# A function, its arguments, and pairs of a position among those and the result that goes there.
FusedCall = tuple[Any, Sequence[Any], Sequence[tuple[int, int]]]


class Node:
    """A Python task. Its value is dropped when its last reader has it."""

    __slots__ = (
        "args",
        "dependents",
        "function",
        "inputs",
        "is_remote",
        "missing",
        "origin",
        "position",
        "readers",
        "state",
        "value",
    )

    def __init__(self, origin: Any = None, function: Any = None, args: Sequence[Any] = ()) -> None:
        self.origin = origin  # the deferred call, if it stands for one
        self.function, self.args = function, args  # a node among them stands for its value
        self.inputs: Sequence[Node] = args and [x for x in args if isinstance(x, Node)]
        self.position = 0  # in a depth-first order
        self.is_remote = False  # it runs on the workers
        self.readers, self.state = 0, NEW
        self.value: Any = None
        self.missing = 0  # inputs that an executor waits for
        self.dependents: list[Node] | None = None  # that wait for this node

    def call(self) -> Any:
        return self.function(*[x.value if isinstance(x, Node) else x for x in self.args])

    def finish(self, value: Any) -> None:
        """Store the value, and release the inputs."""
        self.value, self.state = value, DONE
        for one in self.inputs:
            one.release()

    def release(self) -> None:
        self.readers -= 1
        if self.readers <= 0 and self.state == DONE:
            self.value, self.state = None, DROPPED


class Kind(enum.Enum):
    """What the engine does with the arrays of a request."""

    FETCH = enum.auto()  # the value is a NumPy array
    PERSIST = enum.auto()  # the value is a persisted array
    HOLD = enum.auto()  # the needed chunks are persisted for later programs
    WRITE = enum.auto()  # the function returns a Write, whose result is the value
    ROUTINE = enum.auto()  # the function computes the arrays by itself


class Request(Node):
    """Work for the engine. The requests of one stage are run together, as one program."""

    __slots__ = ("arrays", "chunks", "handles", "is_copy", "kind", "part")

    def __init__(self, kind: Kind, arrays: Sequence[Any] = (), after: Sequence[Node] = ()) -> None:
        super().__init__(args=after)
        self.kind, self.arrays = kind, list(arrays)
        self.handles: list[Any] = []  # of the Python functions in the arrays
        self.chunks: dict[int, dict[int, Node]] = {}  # the tasks that it reads, by source and chunk
        self.part: Any = None  # the slices of the held array `args[0]` that it fetches, if it does
        self.is_copy = False  # it waits for `args`, so it shares no work with other requests


class Template:
    """The function of a delayed call, in whose arguments references stand for the inputs."""

    __slots__ = ("call",)

    def __init__(self, call: Call) -> None:
        self.call = call

    def __call__(self, *values: Any) -> Any:
        return run(self.call, (), values)


def function_of(node: Node) -> Any:
    """Return the function that a task was made of."""
    return node.function.call[0] if type(node.function) is Template else node.function


def postorder(
    roots: Iterable[Node], inputs_of: Callable[[Node], Iterable[Node]] = attrgetter("inputs")
) -> list[Node]:
    """Return the roots and all that they read, depth first, each node after its inputs."""
    order: list[Node] = []
    seen: set[Node] = set()
    path: list[Node] = []
    stack = [iter(roots)]  # chains are longer than recursion may be deep
    while stack:
        for node in stack[-1]:
            if node not in seen:
                seen.add(node)
                if inputs := inputs_of(node):
                    path.append(node)
                    stack.append(iter(inputs))
                    break
                order.append(node)
        else:
            stack.pop()
            if path:
                order.append(path.pop())
    return order


def private_inputs(
    last: Node, readers: Counter[Node], accepts: Callable[[Node], bool]
) -> list[Node]:
    """Return `last` if it has one reader, with the accepted tasks that nothing else needs."""
    found, stack, seen = [], [last], Counter[Node]()
    while stack:
        seen[node := stack.pop()] += 1
        if seen[node] == readers[node] and accepts(node):
            found.append(node)
            stack += node.inputs
    return found


def _called(function: Any, *args: Any) -> Any:
    return function(*args)


def fused(nodes: Sequence[Node], given: Sequence[Any] = ()) -> list[FusedCall]:
    """Return the calls of `_run_fused` for nodes in order.

    `given` has the inputs, functions and constants that it gets as arguments. Other inputs are done.
    """
    numbers = {id(x): number for number, x in enumerate((*given, *nodes))}
    calls: list[FusedCall] = []
    for node in nodes:
        function, args, links = node.function, list(node.args), []
        if id(function) in numbers:
            function, args = _called, [function, *args]
        for position, x in enumerate(args):
            if id(x) in numbers:
                args[position] = None
                links.append((position, numbers[id(x)]))
            elif isinstance(x, Node):
                args[position] = x.value
        calls.append((function, args, links))
    return calls


def _run_fused(calls: Sequence[FusedCall], wanted: Sequence[int] | None, *given: Any) -> Any:
    """Run calls in order, and return the last result, or a list of those that are `wanted`."""
    results = list(given)
    last_readers = {read: number for number, call in enumerate(calls) for _, read in call[2]}
    last_readers.update(dict.fromkeys(wanted or (), -1))
    for number, (function, constants, links) in enumerate(calls):
        args = list(constants)
        for position, read in links:
            args[position] = results[read]
        for _, read in links:
            if last_readers[read] == number:
                results[read] = None
        results.append(function(*args))
    return results[-1] if wanted is None else [results[number] for number in wanted]
