# SPDX-License-Identifier: Apache-2.0
"""Runs Python tasks in child processes. A thread sends each call and waits for its result.

As in Dask, the tasks of a linear chain run in one call, so their intermediate results need not be
pickled. The value of any task in a chain but the last is the list of the chain's calls.
"""

from collections.abc import Callable, Sequence
from functools import partial
from typing import Any

from tessera._graph.executors.fusion import chains_of
from tessera._graph.executors.threads import RunTask, ThreadExecutor
from tessera._graph.nodes import Node, Request, _run_fused, fused, postorder
from tessera._graph.placement import direct_inputs, needs_this_process, only_assembles
from tessera._graph.staging import Staged


def _tied(tasks: Sequence[Node], requests: Sequence[Request]) -> set[Node]:
    """Return the nodes that may hold open files, with the tasks before and after them."""
    marked = list(filter(needs_this_process, (*tasks, *requests)))
    later = set(marked)
    for node in postorder(tasks, direct_inputs) if marked else ():
        if not isinstance(node, Request) and not later.isdisjoint(node.inputs):
            later.add(node)
    return later.union(postorder(marked, direct_inputs))


def _send(processes: Any, chain: list[Node], node: Node) -> Any:
    calls = fused(chain) if node is chain[0] else node.inputs[0].value
    return processes.call(_run_fused, calls, None) if node is chain[-1] else calls


def _run(processes: Any, chains: dict[Node, list[Node]], node: Node) -> Any:
    return _send(processes, chains[node], node) if node in chains else node.call()


class ProcessExecutor(ThreadExecutor):
    """Tasks that only assemble results, or that are tied to open files, stay on the threads.

    `around` adds retries and the like to the function that runs a task.
    """

    def __init__(
        self, work: Staged, around: Callable[[RunTask], RunTask], tick: Callable[[], None]
    ) -> None:
        how, tied = work.graph.how, _tied(work.tasks, work.graph.requests)
        sent = [x for x in work.tasks if not (x.origin is None or only_assembles(x) or x in tied)]
        may_fuse = how.observer is None and "*" not in how.disabled
        chains = chains_of(sent) if may_fuse else [[node] for node in sent]
        self._chains = {node: chain for chain in chains for node in chain}
        self._processes = how.processes
        super().__init__(how.threads, around(partial(_run, how.processes, self._chains)), tick)

    def is_fused(self, node: Node) -> bool:
        return node in self._chains and node is not self._chains[node][-1]

    def cancel(self, error: BaseException) -> None:
        super().cancel(error)
        self._processes.abort()
