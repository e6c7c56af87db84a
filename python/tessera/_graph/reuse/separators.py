# SPDX-License-Identifier: Apache-2.0
"""Finds the smallest arrays that separate the results of functions from their later readers.

This is a minimum cut of the expression, in which an array weighs its bytes. Only arrays that have a
handle are candidates. Those behind a user's function mostly do, because origins keep them.
"""

import math
from collections import defaultdict, deque
from collections.abc import Container, Hashable, Mapping, Sequence
from typing import Any

from tessera import _core
from tessera._graph.expressions import handles_of, without_origin
from tessera._graph.scheduling import Scheduling

ARRAYS_MAX = 256  # that are examined, starting from the readers
START, END = "start", "end"

Capacities = dict[Hashable, dict[Hashable, float]]


def _reached(capacities: Capacities) -> dict[Hashable, Hashable]:
    """Return the vertices that can get more flow, each with its predecessor on a shortest path."""
    found: dict[Hashable, Hashable] = {START: START}
    waiting = deque[Hashable]([START])
    while waiting:
        for other, capacity in capacities[one := waiting.popleft()].items():
            if capacity > 0 and other not in found:
                found[other] = one
                waiting.append(other)
    return found


def minimum_cut(
    weights: Mapping[int, float], inputs: Mapping[int, Sequence[int] | None], ends: Sequence[int]
) -> list[int] | None:
    """Return the lightest nodes that lie on all paths to `ends`, or None if they weigh infinitely.

    Paths start at the nodes whose inputs are None. Of equal cuts, the earliest is returned.
    """
    capacities: Capacities = defaultdict(lambda: defaultdict(float))
    for node, weight in weights.items():
        capacities["in", node]["out", node] = weight
        own = inputs[node]
        for before in [START] if own is None else [("out", one) for one in own]:
            capacities[before]["in", node] = math.inf
    for node in ends:
        capacities["out", node][END] = math.inf
    while END in (reached := _reached(capacities)):
        edges: list[tuple[Hashable, Hashable]] = [(reached[END], END)]
        while (last := edges[-1][0]) != START:
            edges.append((reached[last], last))
        if (flow := min(capacities[a][b] for a, b in edges)) == math.inf:
            return None
        for a, b in edges:
            capacities[a][b] -= flow
            capacities[b][a] += flow
    return [node for node in weights if ("in", node) in reached and ("out", node) not in reached]


def _can_be_replaced(x: Any) -> bool:
    """Other forms of an array, which its readers may take instead, would bypass the substitute."""
    is_only_form = x._in_parts is None and x._alternative is None and x._encoded is None
    return bool(is_only_form and x.size > 0 and x.dtype.char in "?bBhHiIlLqQfd")


def separators(
    readers: Sequence[Any], held: Mapping[int, int], excluded: Container[int], how: Scheduling
) -> list[Any]:
    """Return the arrays to keep in place of the results of some functions.

    `held` has the bytes that each function would keep, by its token. Where that is the least, no
    array is returned for it. The arrays need no Python tasks but those behind the functions, and
    their nodes are not `excluded`.
    """
    forms = (x for one in readers for x in (one, one._in_parts) if x is not None)
    ends = [x for one in forms for x in (_core.selection_operands(one) or [one])[:2]]
    found = _core.function_results(how.session, tuple(map(_core.alias, ends)))
    results = {x._node: (x, held[one.token]) for one, _, x in found if _token(one) in held}
    behind = {one.token for one in handles_of([x for x, _ in results.values()], how)}
    arrays: dict[int, Any] = {}
    weights: dict[int, float] = {}
    inputs: dict[int, Sequence[int] | None] = {}
    waiting = deque(ends)
    while waiting:
        if (node := (x := waiting.popleft())._node) in results:
            weights[node], inputs[node] = results[node][1], None
            continue
        if not _can_be_replaced(x) or node in excluded:
            weights[node] = math.inf
        if node in arrays:
            continue
        arrays[node], handles = x, handles_of([_core.alias(x)], how)
        needs_tasks = (
            one.source or len(one.calls) > 1 for one in handles if one.token not in behind
        )
        weights.setdefault(node, math.inf if any(needs_tasks) else x.nbytes)
        if not any(one.token in held for one in handles):
            inputs[node] = ()
        elif len(arrays) > ARRAYS_MAX:
            inputs[node] = None
        else:
            waiting += (own := _core.input_handles(x))
            inputs[node] = [one._node for one in own]
    cut = minimum_cut(weights, inputs, [x._node for x in ends]) or []
    return [without_origin(arrays[node]) for node in cut if node not in results]


def _token(lender: Any) -> int:
    return getattr(lender, "token", 0)
