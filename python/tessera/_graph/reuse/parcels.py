# SPDX-License-Identifier: Apache-2.0
"""Runs the delayed calls on single chunks inside a program on a cluster, if the client wants them.

The calls that read one chunk become one task of the engine. Its result, a *parcel*, is a fixed
number of bytes with the pickle of their results. A longer pickle waits in a file of the worker until
the client collects it. If that worker is lost, the compute makes the calls again, as it would
any lost result. taps.py is the counterpart for an embedded session.
"""

import contextlib
import os
import struct
from collections import defaultdict
from collections.abc import Hashable, Mapping, Sequence
from functools import partial
from typing import Any

import numpy as np

from tessera._graph import feeds
from tessera._graph.cluster import Queue
from tessera._graph.delayed import _itself
from tessera._graph.expressions import Cover, Layout, without_origin
from tessera._graph.nodes import Node, _run_fused, fused, postorder
from tessera._graph.placement import may_run_in_engine, only_assembles
from tessera._serialize import pickling
from tessera._serialize.identity import unique_key

HEAD = struct.Struct("<Q")  # the length of the pickle, or 0 if it is not in the parcel
PARCEL_BYTES_MIN, PARCEL_BYTES_MAX, CHUNK_PART = 2**9, 2**16, 128
COLLECT_SECONDS, CLEAR_SECONDS = 600.0, 2.0


def _prefix(name: str) -> str | None:
    directory = os.environ.get("TESSERA_WORKER_DIRECTORY")
    return directory and os.path.join(directory, f"parcel-{name}-")


def _packed(name: str, size: int, groups: Mapping[int, Any], number: int, blocks: Any) -> bytes:
    """In a worker: run the calls of a chunk, and return the start of its parcel."""
    from pathlib import Path

    if number not in groups:  # this plan reads it, but uses no element
        return b""
    data = pickling.dumps(_run_fused(*groups[number], *blocks))
    if HEAD.size + len(data) <= size:
        return HEAD.pack(len(data)) + data
    if prefix := _prefix(name):
        os.makedirs(os.path.dirname(prefix), 0o700, exist_ok=True)
        Path(draft := f"{prefix}{number}.{unique_key()}").write_bytes(data)
        os.replace(draft, f"{prefix}{number}")
    return b""


def _collected(name: str, is_wanted: bool) -> dict[int, bytes]:
    """In a runner: remove the files of its worker, and return their pickles if they are wanted."""
    import glob
    from pathlib import Path

    found, prefix = {}, _prefix(name)
    for path in glob.glob(f"{glob.escape(prefix)}*") if prefix else ():
        with contextlib.suppress(FileNotFoundError):
            if is_wanted and (number := path.rpartition("-")[2]).isdecimal():
                found[int(number)] = Path(path).read_bytes()
            os.remove(path)
    return found


def _is_constant(node: Node) -> bool:
    return node.function is _itself and not node.inputs


def _numbers(order: Sequence[Node], chunks: Mapping[Node, int]) -> dict[Node, int]:
    """Return the chunks, and the tasks that read nothing but chunks of one number, with that."""
    numbers = dict(chunks)
    for node in (x for x in order if x not in chunks and x.is_remote and may_run_in_engine(x)):
        read = {numbers.get(one, -1) for one in node.inputs if not _is_constant(one)}
        if len(read) == 1 and -1 not in read:
            numbers[node] = read.pop()
    return numbers


class Parcels:
    """The calls on the chunks of some arrays with the same numbers of chunks."""

    def __init__(
        self,
        inputs: Sequence[Sequence[Node]],
        tasks: Mapping[int, list[Node]],
        wanted: set[Node],
        numbers: Mapping[Node, int],
        handle: Any,
    ) -> None:
        self._name = unique_key()
        self.keys: dict[int, list[Hashable]] = {}  # of the results in each parcel
        chunks = [{numbers[node]: node for node in nodes} for nodes in inputs]
        groups = {}
        for number, calls in tasks.items():
            constants = dict.fromkeys(x for node in calls for x in node.inputs if _is_constant(x))
            given, own = [some[number] for some in chunks], [*constants, *calls]
            places = [i for i, node in enumerate(own) if node in wanted and node not in constants]
            groups[number] = fused(own, given), [len(given) + i for i in places]
            self.keys[number] = [own[i].origin._identity for i in places]
        arrays = [without_origin(nodes[0].origin._array) for nodes in inputs]
        self._layout = layout = Layout(arrays[0].chunks)
        size = layout.size_max * arrays[0].itemsize // CHUNK_PART
        self._size = min(max(size, PARCEL_BYTES_MIN), PARCEL_BYTES_MAX)
        made = handle.tap(partial(_packed, self._name, self._size, groups), arrays, self._size)
        cover = Cover(own_layout := Layout(made.chunks), groups, made.npartitions)
        self.array = cover.joined(
            [made[own_layout.region_of_box(x)] for x in cover.boxes], made.dtype
        )

    def results(self, elements: Any, queue: Queue) -> dict[Hashable, Any]:
        """Return the results by the keys of their calls, given the elements of `array`."""
        pickles = {}
        for number, row in enumerate(np.reshape(elements, (-1, self._size))):
            if length := HEAD.unpack_from(row)[0]:
                pickles[number] = row[HEAD.size :][:length].tobytes()
        if len(pickles) < len(self.keys):
            for found in queue.on_each_worker(COLLECT_SECONDS, _collected, self._name, True):
                pickles |= found or {}
        results: dict[Hashable, Any] = {}
        for number in list(pickles):
            results.update(zip(self.keys[number], pickling.loads(pickles.pop(number)), strict=True))
        return results

    def clear(self, queue: Queue) -> None:
        """Remove the files that a failed program has left, unless the cluster is gone too."""
        with contextlib.suppress(OSError, RuntimeError):
            queue.on_each_worker(CLEAR_SECONDS, _collected, self._name, False)


def parcels_for(
    inputs: Sequence[Sequence[Node]],
    chunks: Mapping[Node, int],
    order: Sequence[Node],
    roots: Sequence[Node],
    handle: Any,
) -> Parcels | None:
    """Return the parcels of the tasks that read `inputs`, which has the chunks of each array.

    Returns None unless all those tasks read one chunk number, and only the client reads them.
    """
    numbers = _numbers(order, {node: chunks[node] for nodes in inputs for node in nodes})
    results = set(
        postorder(roots, lambda x: x.inputs if only_assembles(x) and x not in numbers else ())
    )
    wanted = results & numbers.keys()
    outside = (x for x in order if x not in numbers and not (x in results and only_assembles(x)))
    if any(map(only_assembles, wanted)) or any(one in numbers for x in outside for one in x.inputs):
        return None
    tasks: dict[int, list[Node]] = defaultdict(list)
    for node in (x for x in numbers if x not in chunks):
        tasks[numbers[node]].append(node)
    inside = postorder(wanted, lambda x: () if x in chunks else x.inputs)
    if not wanted or feeds.constant_bytes(inside) > feeds.SMALL_BYTES:
        return None
    return Parcels(inputs, tasks, wanted, numbers, handle)
