# SPDX-License-Identifier: Apache-2.0
"""Which tasks of a compute run in its child processes, and which of those run together.

As in Dask, the tasks of a linear chain run in one call, so their intermediate results need not be
pickled. The value of any task in a chain but the last is a `Chain`.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from tessera._graph.nodes import Node, Request, postorder
from tessera._graph.placement import direct_inputs, needs_this_process, only_assembles
from tessera._graph.scheduling import Scheduling
from tessera._graph.task_graph import Call


class Chain(list[Call]):
    """Calls that have not run yet. The result of each is the argument `_Previous` of the next."""


class _Previous:
    pass


def _run_chain(calls: Sequence[Call]) -> Any:
    value = None
    for function, args, _ in calls:
        value = function(*[value if one is _Previous else one for one in args])
    return value


def _tied(tasks: Sequence[Node], requests: Sequence[Request]) -> set[Node]:
    """Return the nodes that may hold open files, with the tasks before and after them."""
    marked = list(filter(needs_this_process, (*tasks, *requests)))
    later = set(marked)
    for node in postorder(tasks, direct_inputs) if marked else ():
        if not isinstance(node, Request) and not later.isdisjoint(node.inputs):
            later.add(node)
    return later.union(postorder(marked, direct_inputs))


class ProcessTasks:
    """The tasks of one attempt at a compute that has child processes."""

    def __init__(self, tasks: Sequence[Node], requests: Sequence[Request], how: Scheduling) -> None:
        self._processes = how.processes
        self._sent = {x for x in tasks if x.origin is not None and not only_assembles(x)}
        self._sent -= _tied(tasks, requests)
        may_fuse = how.observer is None and "*" not in how.disabled
        only = (node.inputs[0] for node in self._sent if may_fuse and len(node.inputs) == 1)
        self.chained = {node for node in only if node.readers == 1 and node in self._sent}

    def call(self, node: Node) -> Any:
        """Return the value of a task whose inputs are done."""
        return self._send(node) if node in self._sent else node.call()

    def _send(self, node: Node) -> Any:
        goes_on = bool(node.inputs) and node.inputs[0] in self.chained
        if goes_on:
            chain = node.inputs[0].value
            args = [_Previous if isinstance(x, Node) else x for x in node.args]
        else:
            chain = Chain()
            args = [x.value if isinstance(x, Node) else x for x in node.args]
        chain.append((node.function, tuple(args), {}))
        return chain if node in self.chained else self._processes.call(_run_chain, chain)
