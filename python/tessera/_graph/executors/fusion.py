# SPDX-License-Identifier: Apache-2.0
"""Groups the tasks of graphs into fewer calls, for workers and for child processes.

A task joins the nearest task through which all its uses pass, so a group has one result, and the
others are never pickled. Small groups that have the same readers are then bundled. Both steps keep
the graph acyclic. Only chains grow beyond `size_max`, since they lose no parallelism.

If all readers of a task only select items of its result, as in a shuffle, they run with that task.
Later tasks then fetch their items, and not the whole result.
"""

import operator
from collections import Counter
from collections.abc import Callable, Container, Sequence
from typing import NamedTuple

from tessera._graph import explicit
from tessera._graph.nodes import Node, Template

TASKS_MAX = 2048  # of a group


class Group(NamedTuple):
    """Tasks in order, and those of them whose results leave the group."""

    tasks: list[Node]
    outputs: list[Node]


def _is_fusable(node: Node) -> bool:
    """The user's delayed calls stay apart: they may wait for each other, or have options."""
    return type(node.function) is not Template and (node.origin is None or not node.origin._queued)


def _continues_a_call(tasks: Sequence[Node]) -> bool:
    """The result of a delayed call may be a generator, so its reader must be free to run there."""
    inputs = (one for node in tasks for one in node.inputs)
    return any(type(one.function) is Template and one.readers == 1 for one in inputs)


def _selects(node: Node) -> bool:
    """Whether a task only looks up an item in the result of another."""
    function, args = node.function, node.args
    if type(function) is explicit.Node:
        inner = function.node
        function, args = getattr(inner, "func", function), getattr(inner, "args", ())
    if function is not operator.getitem and function is not dict.get:
        return False
    is_plain = len(args) > 1 and type(args[1]) in (int, str) and not hasattr(args[0], "func")
    return is_plain and len(node.inputs) == 1


def _selections(tasks: Sequence[Node]) -> dict[Node, list[Node]]:
    """Return the tasks that are only read item by item, with the tasks that select the items."""
    found: dict[Node, list[Node]] = {}
    for node in tasks:
        if _selects(node) and _is_fusable(node):
            found.setdefault(node.inputs[0], []).append(node)
    if not found:
        return found
    reads = Counter(one for node in tasks for one in node.inputs)
    return {
        node: items
        for node in tasks
        if len(items := found.get(node, [])) == node.readers > 1
        and _is_fusable(node)
        and not _selects(node)
        and all(reads[item] == item.readers for item in items)
    }


def _post_dominators(readers: list[list[int]], is_exported: list[bool]) -> list[int]:
    """Return for each task the nearest one that all its uses pass, or else the number of tasks."""
    parents = [len(readers)] * len(readers)
    for number in reversed(range(len(readers))):
        if is_exported[number]:
            continue
        common = readers[number][0]
        for reader in readers[number]:
            other = reader
            while common != other and max(common, other) < len(readers):
                common, other = parents[min(common, other)], max(common, other)
            common = max(common, other)
        parents[number] = common
    return parents


def _heads(
    tasks: Sequence[Node], parents: list[int], may_fuse: Callable[[Node], bool], size_max: int
) -> list[int]:
    """Return for each task the last one of its group."""
    count = len(tasks)
    sizes = [1] * (count + 1)  # of all that it post-dominates
    is_fusable = [*map(may_fuse, tasks), False]
    is_whole = is_fusable.copy()  # all of those are fusable
    for number, parent in enumerate(parents):
        sizes[parent] += sizes[number]
        is_whole[parent] = is_whole[parent] and is_whole[number]
    heads = list(range(count))
    for number in reversed(range(count)):
        parent = parents[number]
        is_link = is_fusable[parent] and is_fusable[number] and len(tasks[parent].inputs) == 1
        if is_link or (is_whole[parent] and sizes[parent] <= size_max):
            heads[number] = heads[parent]
    return heads


def _readers(tasks: Sequence[Node], numbers: dict[Node, int]) -> tuple[list[list[int]], list[bool]]:
    """Return for each task the numbers of its readers, and whether anything else reads it."""
    readers: list[list[int]] = [[] for _ in tasks]
    for number, node in enumerate(tasks):
        for one in node.inputs:
            if one in numbers:
                readers[numbers[one]].append(number)
    return readers, [node.readers > len(own) for node, own in zip(tasks, readers, strict=True)]


def chains_of(tasks: Sequence[Node]) -> list[list[Node]]:
    """Divide tasks, which follow their inputs, into linear chains."""
    parents = _post_dominators(
        *_readers(tasks, {node: number for number, node in enumerate(tasks)})
    )
    chains: dict[int, list[Node]] = {}
    for node, head in zip(tasks, _heads(tasks, parents, lambda _: True, size_max=0), strict=True):
        chains.setdefault(head, []).append(node)
    return list(chains.values())


def groups_of(tasks: Sequence[Node], gathered: Container[Node], count_min: int) -> list[Group]:
    """Return groups in an order in which they can be submitted.

    `gathered` has the tasks whose results nothing but the client reads. Groups are small enough
    that there are about `count_min` of them or more.
    """
    selections = _selections(tasks)
    sources = {item: node for node, items in selections.items() for item in items}
    tasks = [node for node in tasks if node not in sources]
    size_max = min(len(tasks) // count_min, TASKS_MAX)
    numbers = {node: number for number, node in enumerate(tasks)}
    numbers |= {item: numbers[node] for item, node in sources.items()}
    readers, is_exported = _readers(tasks, numbers)
    heads = _heads(tasks, _post_dominators(readers, is_exported), _is_fusable, size_max)
    members: dict[int, list[Node]] = {}
    bundles: dict[frozenset[int], Group] = {}  # those that may still grow, by their readers
    groups: list[Group] = []
    for number, node in enumerate(tasks):
        members.setdefault(heads[number], []).append(node)
        if heads[number] != number:
            continue
        own, bundle = members.pop(number), None
        may_bundle = _is_fusable(node) and (not is_exported[number] or node in gathered)
        may_bundle = may_bundle and not _continues_a_call(own)
        if may_bundle:
            bundle = bundles.get(key := frozenset([heads[reader] for reader in readers[number]]))
        if bundle is None or len(bundle.tasks) + len(own) > size_max:
            groups.append(bundle := Group([], []))
            if may_bundle:
                bundles[key] = bundle
        bundle.tasks.extend(own)
        bundle.outputs.append(node)
    return [
        Group(
            [one for node in group.tasks for one in (node, *selections.get(node, ()))],
            [one for node in group.outputs for one in selections.get(node, [node])],
        )
        for group in sorted(groups, key=lambda group: numbers[group.outputs[-1]])
    ]
