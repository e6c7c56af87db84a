# SPDX-License-Identifier: Apache-2.0
"""Which Python tasks of a compute on a cluster run on the workers, and which in the client."""

from collections.abc import Hashable, Sequence
from typing import Any

from tessera._graph.cluster import Queue
from tessera._graph.delayed import Delayed, _itself, needs_the_queue, option_of
from tessera._graph.nodes import Kind, Node, Request, function_of, postorder
from tessera._graph.retries import Retries, count_for
from tessera._graph.task_graph import Awaited, is_tied
from tessera._graph.tasks import Task, _as_array


def needs_this_process(node: Node) -> bool:
    """Writes and marked functions hold open files, and Dask's delayed values may hide writes."""
    if isinstance(node, Request):
        return node.kind is Kind.WRITE
    key = None if node.origin is None else node.origin._identity
    return is_tied(function_of(node)) or (type(key) is tuple and key[0] == "dask")


def only_assembles(node: Node) -> bool:
    """Whether a task only passes results on, or puts them together as a plain Deferred does."""
    function = function_of(node)
    if function is _itself or function is _as_array or type(function) is Awaited:
        return True
    return node.origin is not None and not isinstance(node.origin, Delayed)


def key_of_task(call: Any) -> Hashable:
    """Return the key by which the user knows a deferred call."""
    key: Hashable = call._label if isinstance(call, Task) else call._key
    return key


def retries_of_task(node: Node, default: Retries) -> int:
    """Return how often a task runs again after an exception. `default` is that of its compute."""
    own = option_of(node.origin, "retries")
    if not (retries := default if own is None else own) or only_assembles(node):
        return 0
    return count_for(retries, (key_of_task(x) for x in [node.origin] if x is not None))


def may_run_in_engine(node: Node) -> bool:
    """A task of the engine can neither wait for futures nor start a compute."""
    if (
        isinstance(node, Request)
        or type(function_of(node)) is Awaited
        or needs_the_queue(node.origin)
    ):
        return False
    return not (type(node.origin) is Task and node.origin._computes) and not needs_this_process(
        node
    )


def direct_inputs(node: Node) -> Sequence[Node]:
    """Return the inputs of a node, without the tasks that make chunks of its arrays."""
    return node.args if isinstance(node, Request) else node.inputs


def place(order: Sequence[Node], roots: Sequence[Node], queue: Queue, keeps_results: bool) -> None:
    """Set `is_remote` for the tasks in `order`, and for the requests whose arrays they read.

    If one node needs this process, all delayed calls stay here, as they do if the client sends none.
    Tasks that only arrays read then still go to workers that allow pickle.
    """
    tasks = [node for node in order if not isinstance(node, Request)]
    working = [node for node in tasks if not only_assembles(node)]
    marked = list(filter(needs_this_process, order))
    local: set[Node] = set()
    # Chunks that are only put into containers for later calls need not come to the client.
    is_trivial = not working and not (keeps_results and len(tasks) < len(order))
    if is_trivial or marked or not queue.takes_calls():
        local.update(postorder([*roots, *marked], direct_inputs))
        local.intersection_update(tasks)
        tied = set(marked)
        for node in tasks if marked else ():
            if not tied.isdisjoint(node.inputs):
                tied.add(node)
        local |= tied
        if not local.issuperset(tasks) and not queue.takes_code():
            local.update(tasks)
        if not marked and not local.isdisjoint(working):
            queue.tell_of_local_calls()
    queue.check_resources(order, [node for node in working if node in local])
    for node in (*working, *(x for x in roots if keeps_results and not isinstance(x, Request))):
        node.is_remote = node not in local
    for node in reversed(order):
        if isinstance(node, Request) or node.is_remote:
            for one in node.inputs:
                is_fetched = not isinstance(one, Request) or one.kind is Kind.FETCH
                one.is_remote = is_fetched and one not in local
