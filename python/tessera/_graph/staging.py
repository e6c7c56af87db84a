# SPDX-License-Identifier: Apache-2.0
"""Divides a compute into programs of the engine and Python tasks, and orders them.

The level of a request is the number of programs that must run one after another before it. The
requests of a level are one program, except that chunks for Python tasks are fetched in batches. If
several programs would run a Python function on the same chunk, the function is held: its chunks are
persisted first. Before that, absorption.py, reuse/taps.py and reuse/parcels.py try to make one
program of them, and reuse/sharing.py looks for smaller arrays to keep. After each choice, the
compute is divided again.
"""

from collections import Counter, defaultdict
from collections.abc import Callable, Container, Hashable, Iterator, Sequence
from typing import Any, NamedTuple

import numpy as np

from tessera import _core
from tessera._graph import feeds
from tessera._graph.absorption import absorbed
from tessera._graph.cluster import Queue
from tessera._graph.discovery import Choices, ChunkedExpression, Discovery
from tessera._graph.executors.threads import READERS_MAX
from tessera._graph.expressions import CHUNK, TARGET, handles_of, needed_chunks
from tessera._graph.inlined import InlinedExpression
from tessera._graph.nodes import Kind, Node, Request, postorder
from tessera._graph.placement import only_assembles, place
from tessera._graph.program import Program
from tessera._graph.reuse import taps
from tessera._graph.reuse.parcels import Parcels, parcels_for
from tessera._graph.reuse.sharing import KEPT_BYTES_MAX, Shared, shared_behind, shared_with_calls
from tessera._graph.scheduling import Scheduling
from tessera._util.thresholds import threshold

BATCH_BYTES = threshold(2**28)
BATCH_BLOCKS = threshold(256)


class Stage(NamedTuple):
    """Python tasks in depth-first order, and the program that follows them."""

    tasks: list[Node]
    program: Program | None


class Staged(NamedTuple):
    """A compute that is ready to run."""

    graph: Discovery
    roots: list[Node]
    stages: list[Stage]
    tasks: list[Node]  # all of them, also those that run inside programs


class Ahead(NamedTuple):
    """A step that has to run before the compute is divided again."""

    common: Shared
    parcels: Parcels | None = None  # whose array is the first one that the step keeps


def _levels(order: Sequence[Node], floors: dict[Node, int]) -> dict[Node, int]:
    """Return the number of programs that each node has to wait for, with its own."""
    levels: dict[Node, int] = {}
    for node in order:
        level = max(map(levels.__getitem__, node.inputs)) if node.inputs else 0
        levels[node] = max(level + 1, floors.get(node, 0)) if isinstance(node, Request) else level
    return levels


def _late_levels(order: Sequence[Node], last: set[Node]) -> dict[Node, int]:
    """Return levels in which writes and the requests in `last` are as late as any other request.

    They then share one plan, and no write changes what a later program has yet to read.
    """
    writes = {x for x in order if isinstance(x, Request) and x.kind is Kind.WRITE}
    after_writes: set[Node] = set()
    for node in order if writes else ():
        if any(one in writes or one in after_writes for one in node.inputs):
            after_writes.add(node)
    levels = _levels(order, {})
    top = max(level for node, level in levels.items() if node not in after_writes)
    return _levels(order, dict.fromkeys(last | writes, top)) if top > 1 else levels


def _batches(requests: Sequence[Request], results: set[Node]) -> list[Program]:
    programs, size, count = [Program()], 0, 0
    has_writes = any(request.kind is Kind.WRITE for request in requests)
    for request in requests:
        is_chunk = request.kind is Kind.FETCH and request not in results and not has_writes
        if not is_chunk or not all(x._is_counted and x.npartitions == 1 for x in request.arrays):
            programs[0].requests.append(request)
            continue
        more = feeds.bytes_of(request)
        if count > 1 and (size + more > BATCH_BYTES or count >= BATCH_BLOCKS):
            programs.append(Program())
            size = count = 0
        size, count = size + more, count + 1
        programs[-1].requests.append(request)
    for program in programs:
        program.is_batch = len(programs) > 1
    return programs


def _programs(order: Sequence[Node], roots: Sequence[Node]) -> list[Program]:
    requests = [node for node in order if isinstance(node, Request)]
    if not requests:
        return []

    def assembled(node: Node) -> Sequence[Node]:
        return () if isinstance(node, Request) or not only_assembles(node) else node.inputs

    results = {*postorder(roots, assembled), *(x for x in requests if isinstance(x, taps.Tap))}
    upstream = set(postorder(one for request in requests for one in request.inputs))
    levels = _late_levels(order, results - upstream)
    by_level: dict[tuple[int, bool], list[Request]] = defaultdict(list)
    for request in requests:
        by_level[levels[request], not request.is_copy].append(request)
    programs: list[Program] = []
    for (level, _), some in sorted(by_level.items()):
        batches = _batches(some, results)
        if batches[0].writes:  # everything else reads its arrays first
            reads = (
                x for x in order if type(x.function) is InlinedExpression and x not in upstream
            )
            batches[0].inputs = [*programs, *(x for x in reads if levels[x] < level)]
        programs += batches
    return programs


def _repeated_functions(graph: Discovery, programs: Sequence[Program]) -> dict[int, Any]:
    """Return the functions that would run twice on a chunk, each with arrays that call it.

    Tasks never run twice, but large results would have to stay in memory between two programs.
    A reader of large files may run twice, if the compute can tell that they have not changed.
    """
    programs = [program for program in programs if not program.requests[0].is_copy]
    inlined = [one for one in graph.expressions.values() if one.inlined_numbers]
    users = Counter(token for program in programs for token in program.handles)
    users.update(handle.token for one in inlined for handle in one.handles)
    runs: dict[int, Counter[int]] = defaultdict(Counter)
    found: dict[int, tuple[Any, list[Any]]] = {}
    for one in inlined:
        for handle, rows in one.rows:
            numbers = rows[np.isin(rows[:, TARGET], one.inlined_numbers), CHUNK].tolist()
            own = runs[handle.token]
            own.update(set(numbers) - own.keys() if handle.source else numbers)
            found[handle.token] = handle, [one.array]
    for program in programs:
        shared = [
            x for t, x in program.handles.items() if users[t] > 1 and t not in graph.stand_ins
        ]
        if shared:
            arrays = [x for request in program.requests for x in graph.visible_arrays(request)]
            for token, numbers in needed_chunks(arrays, shared, graph.how).items():
                runs[token].update(set(numbers))
            found |= {handle.token: (handle, arrays) for handle in shared}

    def is_repeated(handle: Any) -> bool:
        if handle.is_read_again and handle.files:
            return False
        count = sum(times > 1 for times in runs[handle.token].values())
        return bool(
            count * handle.source.chunk_bytes > feeds.SMALL_BYTES if handle.source else count
        )

    return {token: arrays for token, (handle, arrays) in found.items() if is_repeated(handle)}


def _last_functions(repeated: dict[int, Any], how: Scheduling) -> set[int]:
    """Leave out the functions that others among them read, since holding those may be enough."""
    read: set[int] = set()
    for arrays in {id(arrays): arrays for arrays in repeated.values()}.values():
        for handle, _, result in reversed(_core.function_results(how.session, tuple(arrays))):
            if (token := getattr(handle, "token", 0)) in repeated and token not in read:
                read.update(one.token for one in handles_of([result], how) if one is not handle)
    return repeated.keys() - read


def _would_hold_much(graph: Discovery, has_repeats: bool) -> bool:
    """Whether tasks read many bytes of chunks that cannot simply be computed inside them."""
    found = (x for x in graph.expressions.values() if has_repeats or not x.inlined_numbers)
    size: int = sum(len(x.nodes) * x.layout.size_max * x.array.itemsize for x in found)
    return size > feeds.SMALL_BYTES


def _tappable(graph: Discovery, repeated: Container[int]) -> Iterator[list[ChunkedExpression]]:
    """Yield groups of large expressions with repeated functions, whose chunks one task can take."""
    groups: dict[Hashable, list[ChunkedExpression]] = defaultdict(list)
    for one in graph.expressions.values():
        is_plain = one.array._encoded is None and one.array.npartitions > 1 and one.array.size > 0
        waits = not all(node in graph.chunks for node in one.nodes.values())
        if is_plain and not waits and any(handle.token in repeated for handle in one.handles):
            groups[one.layout.counts].append(one)
    for some in groups.values():
        size = sum(len(one.nodes) * one.layout.size_max * one.array.itemsize for one in some)
        is_alike = len({frozenset(one.nodes) for one in some}) == 1  # a task gets all its inputs
        if is_alike and len(some) <= taps.INPUTS_MAX and size > KEPT_BYTES_MAX:
            yield some


def _chunks_to_tap(graph: Discovery, repeated: Container[int]) -> set[Hashable]:
    found = (one for some in _tappable(graph, repeated) for one in some)
    return {node.origin._identity for one in found for node in one.nodes.values()}


def _with_parcels(
    graph: Discovery, roots: Sequence[Node], order: Sequence[Node], repeated: Container[int]
) -> Ahead | None:
    """Return a step that makes the calls on chunks, and all else that needs the same functions."""
    for some in _tappable(graph, repeated):
        inputs = [list(one.nodes.values()) for one in some]
        if (node := inputs[0][0].origin._array._node) in graph.how.memo.parcelled:
            continue  # some results were lost, and might be again
        if made := parcels_for(inputs, graph.chunks, order, roots, some[0].handles[0]):
            keys = {key for own in made.keys.values() for key in own}
            if common := shared_with_calls(made.array, keys, graph.how):
                graph.how.memo.parcelled.add(node)
                return Ahead(common, made)
    return None


def _stages(roots: Sequence[Node]) -> list[Stage]:
    """Divide the depth-first order at the programs.

    A task moves forward to the stage of an input that has few readers, which can then be dropped.
    """
    order = postorder(roots)
    programs: list[Program] = []
    numbers: dict[Node, int] = {}  # of the stages of the tasks
    for node in order:
        if isinstance(node, Program):
            programs.append(node)
        elif not isinstance(node, Request):
            numbers[node] = len(programs)
    earliest: dict[Node, int] = {program: n + 1 for n, program in enumerate(programs)}
    for node in order:
        first = earliest.setdefault(node, max(map(earliest.__getitem__, node.inputs), default=0))
        if node.inputs and numbers.get(node, 0) > first:
            made = (numbers.get(x, first) for x in node.inputs if x.readers <= READERS_MAX)
            numbers[node] = max(first, min(made, default=numbers[node]))
    for node in reversed(numbers):
        for one in filter(numbers.__contains__, node.inputs):
            numbers[one] = min(numbers[one], numbers[node])
    stages = [Stage([], program) for program in (*programs, None)]
    for node, number in numbers.items():
        stages[number].tasks.append(node)
    return stages


def _all_inputs(node: Node) -> Sequence[Node]:
    return [*node.inputs, *node.streamed] if isinstance(node, Program) else node.inputs


def connected(
    graph: Discovery, roots: list[Node], order: list[Node], programs: list[Program]
) -> Staged:
    """Put the programs into the graph, and count the readers of each node."""
    if programs:
        readers = Counter([*roots, *(one for node in order for one in node.inputs)])
        for program in programs:
            program.connect(graph, readers)
        order = postorder(roots, _all_inputs)
    for position, node in enumerate(order):
        node.position = position
        for one in _all_inputs(node):
            one.readers += 1
    for node in roots:
        node.readers += 1
    tasks = [node for node in order if type(node) is Node]
    return Staged(graph, roots, _stages(roots) if programs else [Stage(tasks, None)], tasks)


def staged(
    roots_in: Callable[[Discovery], list[Node]],
    how: Scheduling,
    choices: Choices,
    queue: Queue | None,
    keeps_results: bool,
) -> Staged | Ahead | None:
    """Divide the compute of the nodes that `roots_in` adds to a graph. `queue` is a cluster's.

    Returns None if an array has to wait for a step that finds its size.
    """
    while True:
        graph = Discovery(how, choices, queue.started_calls() if queue else None)
        roots = roots_in(graph)
        graph.complete()
        roots = [*roots, *graph.checks]
        if graph.must_wait:
            return None
        if choices.remove_unread_inputs(graph):
            continue
        order = postorder(roots)
        if queue is not None:
            place(order, roots, queue, keeps_results)
            # The client computes no chunks, since it may lack the workers' files and memory.
            local = [x for x in order if type(x.function) is InlinedExpression and not x.is_remote]
            if local:
                choices.fetched.update(node.origin._identity for node in local)
                continue
        if not all(tap.connect(order, roots) for tap in graph.taps.values()):
            choices.tapped, choices.may_tap = set(), False
            choices.held.clear()
            continue
        programs = _programs(order, roots)
        repeated = _repeated_functions(graph, programs)
        repeated = {token: x for token, x in repeated.items() if token not in choices.held}
        may_absorb = choices.may_absorb and _would_hold_much(graph, bool(repeated))
        if may_absorb and (functions := absorbed(graph, roots, order)):
            choices.absorbed |= functions
            choices.held.clear()
            continue
        if not repeated:
            return connected(graph, roots, order, programs)
        may_tap = queue is None and how.processes is None and choices.may_tap
        has_options = keeps_results or how.retries or how.queued or how.observer or choices.held
        may_send = queue is not None and not has_options and queue.takes_code()
        if may_tap and (keys := _chunks_to_tap(graph, repeated) - choices.tapped):
            choices.tapped |= keys
        elif may_send and (ahead := _with_parcels(graph, roots, order, repeated)):
            return ahead
        elif not choices.held and (smaller := shared_behind(repeated.keys(), how)):
            return Ahead(smaller)
        else:
            choices.held |= _last_functions(repeated, how)
