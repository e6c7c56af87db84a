# SPDX-License-Identifier: Apache-2.0
"""Turns the tasks of a source into a function on chunks, if they only map chunks to chunks.

The arrays that the tasks read then belong to the same program as their results. The engine shares
their work and plans their memory, and nothing has to be fetched or held in between.
"""

from collections import Counter
from collections.abc import Sequence
from functools import partial
from typing import Any

from tessera._graph import feeds
from tessera._graph.delayed import _itself
from tessera._graph.discovery import Discovery
from tessera._graph.expressions import without_origin
from tessera._graph.nodes import Node, _run_fused, fused, postorder, private_inputs
from tessera._graph.placement import may_run_in_engine
from tessera._runtime import sessions

INPUTS_MAX = 16


def _mapped(calls: dict[int, Any], number: int, *blocks: Any) -> Any:
    return _run_fused(calls[number], None, *blocks)


def _function_of(
    graph: Discovery, source: Any, tasks: dict[int, Node], readers: Counter[Node]
) -> list[Any] | None:
    """Return the arrays of a source as the results of a function on chunks, or None."""
    is_local, chunks = sessions.is_local(graph.how.session), graph.chunks
    arrays: list[Any] = []
    inside: list[Node] = []
    calls = {}

    def may_absorb(node: Node) -> bool:
        return node not in chunks and (is_local or node.is_remote) and may_run_in_engine(node)

    for number, last in tasks.items():
        private = set(private_inputs(last, readers, may_absorb))
        order = postorder([last], partial(lambda own, x: x.inputs if x in own else (), private))
        own = [x for x in order if x in private or (x.function is _itself and not x.inputs)]
        given = [x for x in order if x in chunks and chunks[x] == number]
        read = [node.origin._array for node in given]
        arrays = arrays or read
        if not 0 < len(given) == len(order) - len(own) or [*map(id, read)] != [*map(id, arrays)]:
            return None
        calls[number] = fused(own, given)
        inside += own
    if not 0 < len(arrays) <= INPUTS_MAX or any(
        x.numblocks != source.layout.counts for x in arrays
    ):
        return None
    if not is_local and feeds.constant_bytes(inside) > feeds.SMALL_BYTES:
        return None
    inputs = [without_origin(x) for x in arrays]
    return list(source.as_function(partial(_mapped, calls), graph.how.memo, tasks, inputs))


def absorbed(graph: Discovery, roots: Sequence[Node], order: Sequence[Node]) -> dict[int, Any]:
    """Return substitutes for the arrays of the sources that can be absorbed, by their tokens."""
    readers = Counter([*roots, *(one for node in order for one in node.inputs)])
    sources = {one.token: one.source for request in graph.requests for one in request.handles}
    inlined = {one.token for x in graph.expressions.values() if x.function for one in x.handles}
    found = {
        token: _function_of(graph, sources[token], tasks, readers)
        for token, tasks in feeds.needed_tasks(graph.requests, readers).items()
        if token not in inlined
    }
    return {token: arrays for token, arrays in found.items() if arrays is not None}
