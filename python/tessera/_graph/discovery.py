# SPDX-License-Identifier: Apache-2.0
"""Finds the Python tasks and the requests to the engine that a compute needs.

The search goes backwards from the results. Where an expression reads the results of tasks, its plan
tells which of them it needs. Where tasks read the chunks of an expression, the plan tells whether
those can be computed one by one.
"""

from collections import Counter
from collections.abc import Callable, Hashable, Sequence
from functools import partial
from typing import Any

from tessera import _core
from tessera._graph import expressions
from tessera._graph.collections import arrays_of, as_deferred, is_expression
from tessera._graph.delayed import _itself, needs_the_queue
from tessera._graph.expressions import CHUNK, TARGET, Layout, handles_of
from tessera._graph.holds import Hold
from tessera._graph.inlined import InlinedExpression, inlined
from tessera._graph.layout.parts import in_parts
from tessera._graph.nodes import Kind, Node, Request, Template
from tessera._graph.reuse.memo import Memo
from tessera._graph.reuse.premises import Premise, expressions_in, premises_of
from tessera._graph.reuse.result_log import SMALL_BYTES
from tessera._graph.reuse.taps import Tap
from tessera._graph.reuse.unread import Unread, shared_readers, unread_inputs
from tessera._graph.scheduling import Scheduling
from tessera._graph.snapshots import Captured
from tessera._graph.task_graph import Awaited, Calls, Deferred, ResultReference, bound_of
from tessera._graph.tasks import ChunkTask, Task, _as_array, postponed
from tessera._graph.writes import Write, perform
from tessera._runtime import sessions
from tessera._serialize import pickling
from tessera._serialize.bindings import require_own_values
from tessera._util.nested import mapped

TASKS_MAX = 128  # of the engine, for one chunk that is computed by itself
REPEATED_SHARE_MAX = 1.0  # of the engine's work, if all chunks are computed by themselves
CHUNKS_MAX = 2**22  # of an expression whose plan is examined chunk by chunk


class Choices:
    """What earlier attempts at staging or running a compute have found out."""

    def __init__(self) -> None:
        self.held: set[int] = set()  # the tokens of functions whose chunks are shared
        self.absorbed: dict[int, Any] = {}  # substitutes for the arrays of sources, by their tokens
        self.may_absorb = True
        self.fetched: set[Hashable] = set()  # the keys of chunks that cannot be inlined
        self.tapped: set[Hashable] = set()  # the keys of chunks that a tap gives to their readers
        self.may_tap = True
        self.in_tasks: set[Hashable] = set()  # the keys of chunks whose `otherwise` is used
        self.given: set[Hashable] = set()  # the keys of delayed arguments that are tasks

    def remove_unread_inputs(self, graph: Discovery) -> bool:
        """Settle on the delayed arguments that are tasks, if that spares functions large inputs.

        Returns whether a choice has changed.
        """
        # A routine that counts a selection keeps the expression that it was given.
        routines = (x for one in graph.requests if one.kind is Kind.ROUTINE for x in one.arrays)
        if not sessions.is_local(graph.how.session) or not all(x._is_counted for x in routines):
            return False
        before = len(self.given)
        for calls in {x.token: x.calls for one in graph.requests for x in one.handles}.values():
            if unread_inputs(calls, graph.nodes.__contains__):
                self.given.update(filter(graph.nodes.__contains__, calls.keys))
        return len(self.given) > before

    def avoid_unseen_misfits(self, graph: Discovery) -> bool:
        """Choose other ways to chunks whose declarations tasks would check, unseen by the compute.

        The function then runs in Python tasks, which check nothing. If it also runs elsewhere, a
        program makes the chunks. Returns whether a choice has changed.
        """
        others: list[Any] = [x for x in graph.requests if x not in graph.chunk_requests]
        readers = Counter(
            h.token for x in (*graph.expressions.values(), *others) for h in x.handles
        )
        before = len(self.in_tasks), len(self.fetched)
        for own in graph.expressions.values() if (log := graph.how.memo.log) else ():
            is_sole = all(
                readers[h.token] == 1 and h.token not in graph.stand_ins for h in own.handles
            )
            for chunk in (node.origin for node in own.nodes.values() if own.handles):
                is_in_tasks = is_sole and chunk._otherwise is not None and not log.earlier
                (self.in_tasks if is_in_tasks else self.fetched).add(chunk._identity)
        if before == (len(self.in_tasks), len(self.fetched)):
            return False
        self.held, self.absorbed, self.may_absorb = set(), {}, False
        return True


class ChunkedExpression:
    """An expression whose chunks Python tasks read."""

    def __init__(self, x: Any, handles: list[Any], how: Scheduling) -> None:
        self.array, self.handles, self.layout = x, handles, Layout(x.chunks)
        self.nodes: dict[Hashable, Node] = {}
        self.holds: dict[Hashable, Hold] = {}  # by the tasks that they wait for
        self.inlined_numbers: list[int] = []
        self.function: InlinedExpression | None = None
        count = x.npartitions
        tasks = expressions.planned_tasks([x], how, TASKS_MAX) if 1 < count <= CHUNKS_MAX else None
        self.rows: list[tuple[Any, Any]] = []  # the tasks of each function
        self.is_separable = False
        if tasks and tasks.target_count == count and tasks.repeated_share <= REPEATED_SHARE_MAX:
            self.is_separable, self.rows = True, list(tasks.by_function(handles))
        self._sources = [
            (one, r[:, TARGET].copy(), r[:, CHUNK]) for one, r in self.rows if one.source
        ]

    def reads(self, number: int) -> list[tuple[Any, int]]:
        """Return the sources of tasks that a chunk reads, each with the number of a chunk."""
        return [
            (handle, chunk)
            for handle, targets, chunks in self._sources
            for chunk in chunks[slice(*targets.searchsorted((number, number + 1)))].tolist()
        ]


def _bound(write: Write, *targets: Any) -> Write:
    made = write.bound(*targets)
    made.retries = write.retries
    return made


def _frontier(calls: Calls, is_shared: Callable[[Hashable], bool]) -> list[int]:
    """Return the shared calls whose results a function on chunks, or a call inside it, reads."""
    are_shared = list(map(is_shared, calls.keys))
    return [number for number in calls.needed(are_shared) if are_shared[number]]


class Discovery:
    """The graph of one compute. `started` returns the future of a call that runs already."""

    def __init__(
        self, how: Scheduling, choices: Choices, started: Callable[[Hashable], Any] | None = None
    ) -> None:
        self.how, self._choices, self._started = how, choices, started
        self.nodes: dict[Hashable, Node] = {}  # by the keys of deferred calls
        self.requests: list[Request] = []
        self.writes: list[Write] = []
        self.expressions: dict[Hashable, ChunkedExpression] = {}
        self.stand_ins: dict[int, tuple[Hold, int]] = {}  # by their tokens
        self.arguments: dict[int, dict[int, Node]] = {}  # shared calls, by function and number
        self.chunks: dict[Node, int] = {}  # the numbers of the chunks that wait for nothing
        self.chunk_requests: set[Request] = set()  # those that make chunks for tasks
        self.checks: list[Node] = []  # of premises; nothing reads their values
        self._premises: set[Premise] = set()
        self.must_wait = False  # for a step that finds the size of an array
        self._unread = Unread(choices.given.__contains__)
        self._known = how.memo.known if how.memo else {}
        self._by_handle: dict[Hashable, tuple[Any, ChunkedExpression]] = {}
        self._real_arrays: dict[int, tuple[Any, Any]] = {}  # by the ids of the first of each pair
        self._fetches: dict[Hashable, Node] = {}
        self._holds: dict[int, Hold] = {}
        self.taps: dict[tuple[int, ...], Tap] = {}  # by the numbers of chunks of their inputs
        self._tap_maker: Any = None  # the handle of a function
        self._stand_in_arrays: dict[tuple[int, int], Any] = {}
        self._waiting: list[Node] = []

    @property
    def has_absorbed(self) -> bool:
        return bool(self._choices.absorbed)

    def node_of(self, deferred: Deferred) -> Node:
        if (node := self.nodes.get(deferred._identity)) is None:
            node = self.nodes[deferred._identity] = Node(deferred)
            self._waiting.append(node)
        return node

    def add(self, request: Request) -> Request:
        self.requests.append(request)
        self._waiting.append(request)
        return request

    def real(self, x: Any) -> Any:
        """Return what `x` stands for in this compute, or None if it has to wait."""
        if id(x) not in self._real_arrays:
            self._real_arrays[id(x)] = x, self.how.memo.real(x, self.how) if self.how.memo else x
        real = self._real_arrays[id(x)][1]
        self.must_wait = self.must_wait or real is None
        return real

    def _fetch(self, x: Any) -> Node:
        if (real := self.real(x)) is None:
            return Node()
        if (key := (real._node, real is x)) not in self._fetches:
            whole = real if real is x else as_deferred(real)
            is_array = isinstance(whole, _core.Array)
            self._fetches[key] = (
                self.add(Request(Kind.FETCH, [real])) if is_array else self.node_of(whole)
            )
        return self._fetches[key]

    def persist(self, x: Any) -> Node:
        """Add a request to persist an expression as it is declared."""
        is_ready = self.real(expressions.without_origin(x)) is not None
        return self.add(Request(Kind.PERSIST, [x])) if is_ready else Node()

    def with_references(self, value: Any) -> tuple[Any, list[Node]]:
        """Return `value` with references for its lazy parts, and the nodes that they number."""
        inputs: list[Node] = []

        def reference(leaf: Any) -> Any:
            if not isinstance(leaf, (Deferred, _core.Array)):
                return leaf
            inputs.append(self.node_of(leaf) if isinstance(leaf, Deferred) else self._fetch(leaf))
            return ResultReference(len(inputs) - 1)

        return mapped(reference, value), inputs

    def complete_without_arrays(self) -> bool:
        """Add all that the nodes so far need, unless that includes an array."""
        while self._waiting:
            node = self._waiting.pop()
            if isinstance(node, Request) or type(origin := node.origin) is ChunkTask:
                return False
            if type(origin) is not Task and origin._call[0] is perform:  # a write
                return False
            self._expand_task(node)
        return True

    def complete(self) -> None:
        """Add all that the nodes so far need."""
        while self._waiting:
            while self._waiting:
                node = self._waiting.pop()
                if isinstance(node, Request):
                    self._expand_request(node)
                else:
                    self._expand_task(node)
            self._waiting += [x for x in self.requests if isinstance(x, Hold) and x.is_stale]
            self._waiting += [x for x in self.taps.values() if not x.arrays]
            if not self._waiting:
                self._find_shared_arguments()
        for request in self.requests:
            given = (self.arguments.get(handle.token, {}) for handle in request.handles)
            request.inputs = [*request.inputs, *(x for some in given for x in some.values())]

    def _expand_task(self, node: Node) -> None:
        origin = node.origin
        if getattr(origin, "_skips_optimizer", False):
            self.how = self.how._replace(disabled=("*",))
        if (known := self._known.get(origin._identity)) is not None:
            node.function, node.args = _itself, [self.node_of(known)]
        elif self._started and (future := self._started(origin._identity)) is not None:
            node.function = Template((Awaited(future), (), {}))
        elif type(origin) is Task:
            node.function = origin._function
            node.args = [self.node_of(x) if isinstance(x, Deferred) else x for x in origin._args]
        elif type(origin) is ChunkTask:
            node.function, node.args = self._chunk(node, origin)
        elif origin._call[0] is perform:
            node.function, node.args = _itself, [self._write(origin._call[1])]
        else:
            require_own_values(bound_of(origin))
            call, node.args = self.with_references(origin._call)
            node.function = Template(call)
        node.inputs = [x for x in node.args if isinstance(x, Node)] or ()

    def _corrected(self, x: Any, *, holds_more: bool) -> Any:
        """Return what a write takes for `x`. Its targets were made for the declared shape."""
        if x._is_pending:
            from tessera._graph.evaluation import resolve

            resolve(x, how=self.how)
        real = self.real(x)
        if real is None or real is x or real.chunks != x.chunks:
            return x
        if is_expression(x) and (parts := in_parts(x)) is not x:  # the write may read these instead
            self._corrected(parts, holds_more=holds_more)
        return self.how.memo.resolver.for_store(x, real, self.how, holds_more=holds_more)

    def _write(self, args: tuple[Any, ...]) -> Request:
        self.how.memo.has_writes = True
        targets = [x.snapshot if type(x) is Captured else None for x in args[1:]]
        coarse = args[0].snapshot.less_precise_than(targets)
        ids = {id(part) for x in coarse for part in arrays_of(x)}
        write = args[0].snapshot.with_arrays(lambda x: self._corrected(x, holds_more=id(x) in ids))
        if (resolver := self.how.memo.resolver) is not None:
            resolver.check_producers(coarse, self.how)
        self.writes.append(write)
        arrays = list(filter(is_expression, write.parts()))
        call, inputs = self.with_references((partial(_bound, write), args[1:], {}))
        request = self.add(Request(Kind.WRITE, arrays, inputs))
        request.function = Template(call)
        return request

    def with_absorbed(self, arrays: Sequence[Any]) -> list[Any]:
        """Return the arrays bound to the memo, and with functions in place of absorbed sources."""
        memo: Memo = self.how.memo
        absorbed, made = self._choices.absorbed, memo.bound(arrays, self.how)

        def function(handle: Any, number: int, result: Any) -> Any:
            own = absorbed.get(handle.token)
            return own and expressions.in_form_of(result, own[number])

        if absorbed:
            made = expressions.substituted_throughout(made, function, self.how)
            made = memo.bound(made, self.how)
        return self._unread.removed(made, self.how) if self._choices.given else made

    def with_stand_ins(self, arrays: Sequence[Any], token: int = 0) -> list[Any]:
        """Return the arrays with sources in place of all held functions but that of `token`."""

        def stand_in(handle: Any, number: int, result: Any) -> Any:
            if handle.token not in self._choices.held or handle.token == token:
                return None
            if (hold := self._holds.get(handle.token)) is None:
                self.requests.append(
                    hold := self._holds.setdefault(handle.token, Hold(handle.token))
                )
            if number not in hold.wholes:
                hold.wholes[number], hold.is_stale = result, True
                made = self._stand_in_arrays[hold.token, number] = handle.stand_in(result)
                self.stand_ins[handles_of([made], self.how)[0].token] = hold, number
            return self._stand_in_arrays[hold.token, number]

        own = self.with_absorbed(arrays)
        return expressions.substituted(own, stand_in, self.how) if self._choices.held else own

    def visible_arrays(self, request: Request) -> list[Any]:
        """Return the expressions of a request as its program will have them."""
        arrays = [_core.alias(x) for x in request.arrays]
        token = request.token if isinstance(request, Hold) else 0
        return (
            self.how.memo.bound(arrays, self.how)
            if request.is_copy
            else self.with_stand_ins(arrays, token)
        )

    def _confirm_premises(self, arrays: Sequence[Any]) -> None:
        """The arrays of a check are computed along with the others, so they share their sources."""
        confirmed = self.how.memo.confirmed if self.how.memo else {}
        for premise in premises_of(expressions_in(arrays)):
            if premise not in confirmed:
                confirmed[premise] = () if premise.is_certain() else premise.confirm(self.how)
            if premise not in self._premises:
                self._premises.add(premise)
                self.checks += map(self._fetch, confirmed[premise])

    def _expand_request(self, request: Request) -> None:
        if isinstance(request, Hold):
            request.refresh()
        elif isinstance(request, Tap):
            request.refresh(self._tap_maker)
        self._confirm_premises(request.arrays)
        if request.kind is Kind.ROUTINE:  # which is a program of its own
            request.args = [*request.args, *self.checks]
        arrays = self.visible_arrays(request)
        request.handles, inputs = handles_of(arrays, self.how), list(request.args)
        sources = [x for x in request.handles if x.source or x.token in self.stand_ins]
        needed = expressions.needed_chunks(arrays, sources, self.how) if sources else {}
        for handle in sources:
            numbers = sorted(needed[handle.token])
            if handle.source is None:
                inputs.append(hold := self.stand_ins[handle.token][0])
                hold.need(numbers)
            else:
                tasks = {number: self.node_of(handle.source.task(number)) for number in numbers}
                request.chunks[handle.token] = tasks
                inputs += tasks.values()
        request.inputs = inputs

    def _expression(self, chunk: ChunkTask) -> ChunkedExpression:
        given, is_copy = chunk._array, bool(chunk._args)
        if (known := self._by_handle.get((id(given), is_copy))) is not None:
            return known[1]
        x = expressions.without_origin(given)
        _core.lenders(self.how.session, (x,))  # which moves it there
        if (key := (x._node, is_copy)) not in self.expressions:
            self._confirm_premises([x])
            visible = (self.how.memo.bound([x], self.how) if is_copy else self.with_stand_ins([x]))[
                0
            ]
            handles = handles_of([visible], self.how)
            made = self.expressions[key] = ChunkedExpression(visible, handles, self.how)
            is_free = made.is_separable and not self.how.disabled
            if is_free and all(self._may_inline(handle, x) for handle in handles):
                made.function = inlined(visible, self.how)
        self._by_handle[(id(given), is_copy)] = given, self.expressions[key]
        return self.expressions[key]

    def _may_inline(self, handle: Any, x: Any) -> bool:
        """Delayed arguments, held chunks and the calling thread are known only to programs.

        So are the logs of workers, which a small array can afford to use.
        """
        if handle.source is not None:
            return True
        is_plain = len(handle.calls) <= 1 and handle.token not in self.stand_ins
        is_logged = self.how.memo.log is not None and x.nbytes <= SMALL_BYTES
        is_logged = is_logged and not sessions.is_local(self.how.session)
        return is_plain and not self.how.is_synchronous and not is_logged

    def _chunk(self, node: Node, chunk: ChunkTask) -> tuple[Any, list[Any]]:
        """Return the function and the arguments of the task for a chunk of an expression."""
        if (real := self.real(chunk._array)) is None:
            return _itself, [None]
        if real._node != chunk._array._node:
            # An axis that has turned out to be empty has one chunk.
            made = real._chunk_task(tuple(map(min, chunk._index, (n - 1 for n in real.numblocks))))
            waiting = postponed(made, chunk._args, {})
            return _itself, [self.node_of(made if waiting is None else waiting)]
        if chunk._otherwise is not None and chunk._identity in self._choices.in_tasks:
            return _itself, [self.node_of(chunk._otherwise(chunk._index))]
        own, after = self._expression(chunk), tuple(map(self.node_of, chunk._args))
        number, region = own.layout.number(chunk._index), own.layout.region(chunk._index)
        if not after:
            self.chunks[node] = number
        if (same := own.nodes.setdefault((number, after), node)) is not node:
            return _itself, [same]
        if chunk._identity in self._choices.tapped and own.handles and not after:
            return _itself, [self._tap(node, chunk, number, own)]
        if own.function is not None and chunk._identity not in self._choices.fetched:
            own.inlined_numbers += [] if after else [number]
            reads = own.reads(number)
            inputs = [self.node_of(handle.source.task(read)) for handle, read in reads]
            keys = [(handle.token, read) for handle, read in reads]
            return own.function, [region, keys, *inputs, *after]
        if own.is_separable or not 1 < own.array.npartitions <= CHUNKS_MAX:
            request = Request(Kind.FETCH, [own.array[region]], after)
            request.is_copy = bool(after)
        else:
            if (hold := own.holds.get(after)) is None:
                self.requests.append(hold := own.holds.setdefault(after, Hold(after=after)))
                hold.wholes[0], hold.is_copy = own.array, bool(after)
            hold.need([number])
            request = Request(Kind.FETCH, after=[hold])
            request.part = region
            self.chunk_requests.add(hold)
        self.chunk_requests.add(request)
        return _as_array, [self.add(request)]

    def _tap(self, node: Node, chunk: ChunkTask, number: int, own: ChunkedExpression) -> Tap:
        """Return the tap that finishes a node. The node waits for it, which orders its readers."""
        if (tap := self.taps.get(own.layout.counts)) is None:
            self.requests.append(tap := self.taps.setdefault(own.layout.counts, Tap()))
        self._tap_maker = own.handles[0]
        tap.add(expressions.without_origin(chunk._array), number, node)
        return tap

    def _find_shared_arguments(self) -> None:
        """Make tasks of the delayed arguments of functions on chunks that must not run in those.

        These are the calls that other tasks read too. Tasks of the engine can share a call only
        within this process, so on a cluster they also include those that several of them read.
        """
        handles = {x.token: x for one in self.requests for x in one.handles if len(x.calls) > 1}
        is_local = sessions.is_local(self.how.session)
        if not handles or not (is_local or pickling.is_open(self.how.session)):
            return
        for key in (key for handle in handles.values() for key in handle.calls.keys):
            if key in self._known:
                self.nodes[key] = self.nodes.get(key) or self.node_of(self._known[key])
        if is_local:
            for call in shared_readers(list(handles.values()), self._choices.given, self.nodes):
                self.node_of(call)
        runs: Counter[Hashable] = Counter()
        origins: dict[Hashable, Deferred] = {}
        for handle in () if is_local else handles.values():
            origins |= {one._identity: one for one in handle.calls.origins.values()}
            for call, key in zip(handle.calls[:-1], handle.calls.keys, strict=False):
                needs_queue = type(call[0]) is Awaited or needs_the_queue(origins.get(key))
                runs[key] += handle.task_count + needs_queue
        if any(count > 1 and key not in origins for key, count in runs.items()):
            raise RuntimeError(
                "compute: each task would run a delayed call again, and could get another result, "
                "because its reader was persisted earlier; compute that call first, and pass its value"
            )
        for token, handle in handles.items():
            keys = handle.calls.keys
            numbers = _frontier(
                handle.calls, lambda k: k in self.nodes or (runs[k] > 1 and k in origins)
            )
            self.arguments[token] = {
                n: self.nodes.get(keys[n]) or self.node_of(origins[keys[n]]) for n in numbers
            }
