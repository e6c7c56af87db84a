# SPDX-License-Identifier: Apache-2.0
"""One program of the engine within a staged compute, and how it gets the results of earlier ones."""

import contextlib
from collections import Counter
from collections.abc import Callable, Sequence
from functools import partial
from itertools import islice
from typing import Any

from tessera import _core
from tessera._graph import plan
from tessera._graph.discovery import Discovery
from tessera._graph.executors.threads import ThreadExecutor
from tessera._graph.expressions import in_form_of, substituted
from tessera._graph.feeds import Collected, Streamed, feed_for, leave_results, needed_tasks
from tessera._graph.holds import Hold
from tessera._graph.nodes import Kind, Node, Request
from tessera._graph.results import Results
from tessera._graph.reuse.taps import Tap
from tessera._graph.scheduling import Scheduling

Bind = Callable[[Sequence[Any]], list[Any]]


def _run_routine(request: Request, bind: Bind, how: Scheduling, results: Results) -> Any:
    """A routine has its own handles, so those change while it runs. What it counts stays so."""
    with contextlib.ExitStack() as undo:
        for x, bound in zip(request.arrays, bind(request.arrays), strict=True):
            if x._is_counted:
                undo.callback(_core.replace, x, _core.alias(x))
            _core.replace(x, _core.alias(bound))
        return plan._run(lambda _: request.function(), request.arrays, how, results)


def _arrays_of(request: Request) -> list[Any]:
    return request.arrays if request.part is None else [request.args[0].value[0][request.part]]


class Program(Node):
    """Requests that the engine runs as one plan."""

    __slots__ = ("feeds", "is_batch", "requests")

    def __init__(self) -> None:
        super().__init__()
        self.requests: list[Request] = []
        self.feeds: dict[int, Collected | Streamed] = {}  # by the tokens of their sources
        self.is_batch = False  # one of several that fetch chunks for the tasks of a stage

    @property
    def handles(self) -> dict[int, Any]:
        return {one.token: one for request in self.requests for one in request.handles}

    @property
    def writes(self) -> list[Request]:
        return [request for request in self.requests if request.kind is Kind.WRITE]

    @property
    def streamed(self) -> list[Node]:
        """The tasks whose results it reads, but that need not have run before it."""
        return [node for feed in self.feeds.values() for node in feed.streamed]

    def connect(self, graph: Discovery, readers: Counter[Node]) -> None:
        """Choose the feeds, and put this node between the requests and their inputs."""
        needed = needed_tasks(self.requests, readers)
        inputs, handles, runs_once = list[Node](), self.handles, True
        for request in self.requests:
            inputs += request.args
            request.inputs = [self]
            is_counted = all(x._is_counted for x in request.arrays)
            runs_once = runs_once and is_counted and request.kind is not Kind.ROUTINE
        for token, handle in handles.items():
            inputs += graph.arguments.get(token, {}).values()
            inputs += graph.stand_ins.get(token, ())[:1]
            if token in needed:
                make = partial(feed_for, readers=readers) if runs_once else Collected
                self.feeds[token] = make(handle.source, needed[token], how=graph.how)
        streamed = {token: x for token, x in self.feeds.items() if isinstance(x, Streamed)}
        # The engine computes its targets one after another, so only one can share tasks in passing.
        has_one_target = sum(len(request.arrays) for request in self.requests) == 1
        for tokens in [list(streamed)] if has_one_target else [[token] for token in streamed]:
            if leave_results([streamed[token] for token in tokens], readers):
                self.feeds |= {
                    t: Collected(handles[t].source, needed[t], graph.how) for t in tokens
                }
        # Neighbouring boxes of different sources often share tasks, so they take turns.
        places = {x: i / len(f.inputs) for f in self.feeds.values() for i, x in enumerate(f.inputs)}
        self.inputs = [*inputs, *sorted(places, key=places.__getitem__), *self.inputs]

    @property
    def boxes(self) -> list[tuple[Collected, int, Node]]:
        """The nodes that collect its chunks on the workers, each with its feed and its number."""
        feeds = (feed for feed in self.feeds.values() if isinstance(feed, Collected))
        return [(x, i, node) for x in feeds for i, node in enumerate(x.inputs) if node.is_remote]

    def _binder(self, graph: Discovery, executor: ThreadExecutor, remote: Any) -> Bind:
        fed = {token: feed.arrays(executor, remote) for token, feed in self.feeds.items()}
        given = {(token, n): x for token, arrays in fed.items() for n, x in enumerate(arrays)}
        for token in self.handles.keys() & graph.stand_ins.keys():
            hold, number = graph.stand_ins[token]
            given[token, 0] = given[hold.token, number] = hold.value[number]

        def substitute(handle: Any, number: int, result: Any) -> Any:
            return in_form_of(result, given.get((handle.token, number)))

        def bind(arrays: Sequence[Any]) -> list[Any]:
            own = graph.with_absorbed(arrays)
            return substituted(own, substitute, graph.how) if given else own

        return bind

    def _run_plan(self, bind: Bind, graph: Discovery, results: Results, remote: Any) -> list[Any]:
        if self.requests[0].kind is Kind.ROUTINE:
            return [_run_routine(self.requests[0], bind, graph.how, results)]
        fetched = {
            x: _arrays_of(x) for x in self.requests if x.kind is Kind.FETCH and not x.is_remote
        }
        kept = {
            x: _arrays_of(x) for x in self.requests if x not in fetched and x.kind is not Kind.WRITE
        }
        blocks, held, outcomes = plan.run_plan(
            [arrays[0] for arrays in fetched.values()],
            [x for arrays in kept.values() for x in arrays],
            [request.call() for request in self.writes],
            graph.how,
            results,
            bind,
        )
        values = dict(zip((*fetched, *self.writes), (*blocks, *outcomes), strict=True))
        rest = iter(held)
        for request, arrays in kept.items():
            made = list(islice(rest, len(arrays)))
            if isinstance(request, Hold):
                values[request] = request.joined(made)
            elif request.is_remote:
                has_stand_ins = any(one.token in graph.stand_ins for one in request.handles)
                values[request] = remote.block(
                    (bind(arrays) if has_stand_ins else arrays)[0], made[0]
                )
            else:
                values[request] = made[0]
        return [values[request] for request in self.requests]

    def run(
        self, graph: Discovery, executor: ThreadExecutor, results: Results, remote: Any
    ) -> list[Any]:
        """Return the values of the requests. On a cluster, `remote` has the results of the queue."""
        with contextlib.ExitStack() as undo:
            undo.callback(results.given.clear)
            for feed in self.feeds.values():
                undo.callback(feed.close)
            for tap in (x for x in self.requests if isinstance(x, Tap)):
                tap.open(executor)
                undo.callback(tap.close)
            for token, handle in self.handles.items():
                calls, nodes = handle.calls, graph.arguments.get(token, {})
                if remote is None:
                    results.given.update({calls.keys[n]: node.value for n, node in nodes.items()})
                elif nodes:
                    constants = remote.constants([node.value for node in nodes.values()])
                    calls.constants = dict(zip(nodes, constants, strict=True))
                    undo.callback(setattr, calls, "constants", {})
            return self._run_plan(self._binder(graph, executor, remote), graph, results, remote)
