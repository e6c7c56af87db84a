# SPDX-License-Identifier: Apache-2.0
"""Estimates the time and the memory of an expression on one chunk, in Python and in the engine.

Times are nanoseconds of a nominal processor. They depend only on the expression.
"""

import itertools
import math
from collections.abc import Iterable, Sequence
from typing import NamedTuple

from tessera.array._translate import nodes
from tessera.array._translate.nodes import Kind, Node

COPY_NS = 0.7  # for each element
NUMPY_CALL_NS = 1_000
PYTHON_TASK_NS = 60_000
ENGINE_TASK_NS = 8_000
FUSED_SPEED_UP = 3.3
WORKING_SHARE = 0.1  # of the iterations of a loop that are assumed to take the expensive branches


class Estimate(NamedTuple):
    """Python's figures are for the cheapest way through the function's branches."""

    python_ns: float
    engine_ns: float
    python_bytes: int
    engine_bytes: int
    has_branches: bool


def _base(node: Node) -> Node:
    return node.operands[0] if node.kind is Kind.VIEW else node


def _is_fused(node: Node) -> bool:
    return node.kind is Kind.OPERATION and node.detail.is_fused


def _is_branch(node: Node) -> bool:
    return node.kind is Kind.OPERATION and node.detail.is_branch


def _iterations(node: Node) -> int:
    """Return how often Python computes a part of a node."""
    return math.prod(node.shape[: node.detail.loop_axes]) if node.kind is Kind.OPERATION else 1


def _elements_ns(node: Node) -> float:
    operands = node.operands[: len(node.operands) - node.detail.tables]
    return float(node.detail.cost_ns * max(x.size for x in (node, *operands)))


def _is_window(node: Node) -> bool:
    """Whether a node repeats parts of one array, of which NumPy may have only a view."""
    if node.kind is not Kind.CONCATENATE:
        return False
    first, *others = dict.fromkeys(map(_base, node.operands))
    return _is_window(first) or (not others and node.size > 2 * first.size)


def _is_padding(node: Node) -> bool:
    """Whether a node joins a whole array with less than as much again."""
    return node.kind is Kind.CONCATENATE and any(
        x.kind is not Kind.VIEW and 2 * x.size > node.size for x in node.operands
    )


def numpy_ns(node: Node) -> float:
    """Return the time that NumPy takes for a node."""
    if node.kind is Kind.OPERATION and not _is_branch(node):
        return float(node.detail.call_ns * _iterations(node) + _elements_ns(node))
    if node.kind is Kind.PASTE:
        return NUMPY_CALL_NS + COPY_NS * node.operands[1].size
    if node.kind is Kind.CONCATENATE and not _is_window(node):
        return NUMPY_CALL_NS + COPY_NS * node.size
    return 0


def _engine_ns(node: Node) -> float:
    if node.kind is Kind.OPERATION:
        return _elements_ns(node) / (
            FUSED_SPEED_UP if _is_fused(node) else float(node.detail.speed_up)
        )
    if node.kind in (Kind.PASTE, Kind.CONCATENATE):
        return COPY_NS * node.size + ENGINE_TASK_NS * len(node.operands)
    return 0


def _cheapest_path(
    order: Sequence[Node], roots: Sequence[Node], times: dict[Node, float]
) -> set[Node]:
    """Return the nodes that Python computes if each branch takes its cheaper side."""
    # The longest chain of work behind a node stands for all work there.
    depths: dict[Node, float] = {}
    taken: dict[Node, Sequence[Node]] = {}
    for node in order:
        taken[node] = node.operands
        if _is_branch(node):
            taken[node] = node.operands[0], min(node.operands[1:], key=depths.__getitem__)
        depths[node] = times[node] + max((depths[x] for x in taken[node]), default=0)
    path = set(roots)
    for node in reversed(order):
        if node in path:
            path.update(taken[node])
    return path


def _stored(order: Sequence[Node]) -> set[Node]:
    """Return the values that the engine does not compute on the fly.

    A join hands on the chunks of its parts, so nested joins, as in a padding along several axes,
    need the memory of only one.
    """
    stored, padded, read_by_others = set(), set[Node](), set[Node]()
    for node in order:
        if node.kind is Kind.VIEW:
            continue
        if not _is_fused(node) or node.detail.along:
            stored.add(node)
        if not _is_fused(node):
            stored.update(map(_base, node.operands))
        (padded if _is_padding(node) else read_by_others).update(map(_base, node.operands))
    inner = {x for x in padded - read_by_others if x.kind is Kind.CONCATENATE}
    return {node for node in stored - inner if node.operands}


def _peak_bytes(order: Sequence[Node], stored: Iterable[Node]) -> int:
    """Return the memory of some values, each of which lives until its last use."""
    sizes = {node: node.size * node.dtype.itemsize for node in stored}
    last_uses: dict[Node, int] = {}
    changes = [0] * (len(order) + 2)
    for at, node in reversed(list(enumerate(order))):
        end = last_uses.get(node, len(order))
        changes[at] += sizes.get(node, 0)
        changes[end + 1] -= sizes.get(node, 0)
        for x in node.operands:
            last_uses[x] = max(last_uses.get(x, 0), at if node in sizes else end)
    return max(itertools.accumulate(changes))


def estimate(roots: Sequence[Node], *, is_trimmed: bool) -> Estimate:
    """Return the costs of computing `roots` once. Halos and their trim are further tasks in Python."""
    order = nodes.topological_order(roots)
    times = {node: numpy_ns(node) for node in order}
    path, stored = _cheapest_path(order, roots, times), _stored(order) - set(roots)
    ends = [*(node for node in order if node.kind is Kind.INPUT), *roots]
    ends_bytes = sum(node.size * node.dtype.itemsize for node in ends)
    ends_ns = COPY_NS * sum(node.size for node in ends)
    whole = (x for x in path if x.kind is Kind.OPERATION and _iterations(x) == 1 and x not in roots)
    skipped_ns = sum(times[x] for x in order if x not in path and _iterations(x) > 1)
    return Estimate(
        python_ns=(3 if is_trimmed else 1) * (PYTHON_TASK_NS + ends_ns)
        + math.fsum(times[node] for node in path)
        + WORKING_SHARE * skipped_ns,
        engine_ns=ENGINE_TASK_NS * (1 + len(stored)) + ends_ns / 2 + sum(map(_engine_ns, order)),
        python_bytes=ends_bytes + _peak_bytes(order, whole),
        engine_bytes=ends_bytes + _peak_bytes(order, stored),
        has_branches=any(map(_is_branch, order)),
    )
