# SPDX-License-Identifier: Apache-2.0
"""Groups the tasks of graphs into fewer tasks of the queue.

A task joins the nearest task through which all its uses pass, so a group has one result, and the
others are never pickled. Small groups that have the same readers are then bundled. Both steps keep
the graph acyclic. Only chains grow beyond `size_max`, since they lose no parallelism.
"""

from __future__ import annotations

from collections.abc import Container, Sequence
from typing import NamedTuple

from tessera._graph.nodes import Node, Template


class Group(NamedTuple):
    """Tasks in order, and those of them whose results leave the group."""

    tasks: list[Node]
    outputs: list[Node]


def _is_fusable(node: Node) -> bool:
    """The user's delayed calls stay apart: they may wait for each other, or have options."""
    return type(node.function) is not Template and (node.origin is None or not node.origin._queued)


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


def _heads(tasks: Sequence[Node], parents: list[int], size_max: int) -> list[int]:
    """Return for each task the last one of its group."""
    count = len(tasks)
    sizes = [1] * (count + 1)  # of all that it post-dominates
    is_fusable = [*map(_is_fusable, tasks), False]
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


def groups_of(tasks: Sequence[Node], gathered: Container[Node], size_max: int) -> list[Group]:
    """Return groups in an order in which they can be submitted.

    `gathered` has the tasks whose results nothing but the client reads.
    """
    numbers = {node: number for number, node in enumerate(tasks)}
    readers: list[list[int]] = [[] for _ in tasks]
    for number, node in enumerate(tasks):
        for one in node.inputs:
            if one in numbers:
                readers[numbers[one]].append(number)
    is_exported = [node.readers > len(own) for node, own in zip(tasks, readers, strict=True)]
    heads = _heads(tasks, _post_dominators(readers, is_exported), size_max)
    members: dict[int, list[Node]] = {}
    bundles: dict[frozenset[int], Group] = {}  # those that may still grow, by their readers
    groups: list[Group] = []
    for number, node in enumerate(tasks):
        members.setdefault(heads[number], []).append(node)
        if heads[number] != number:
            continue
        own, bundle = members.pop(number), None
        may_bundle = _is_fusable(node) and (not is_exported[number] or node in gathered)
        if may_bundle:
            bundle = bundles.get(key := frozenset([heads[reader] for reader in readers[number]]))
        if bundle is None or len(bundle.tasks) + len(own) > size_max:
            groups.append(bundle := Group([], []))
            if may_bundle:
                bundles[key] = bundle
        bundle.tasks.extend(own)
        bundle.outputs.append(node)
    return sorted(groups, key=lambda group: numbers[group.outputs[-1]])
