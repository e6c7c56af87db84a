# SPDX-License-Identifier: Apache-2.0
"""Divides the delayed calls of a compute, so that the blocks they take are not all held at once.

Only arrays of one chunk, such as those of to_delayed(), are spread over the batches. Each batch is a
plan of its own, so input that two batches share is computed twice.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any, NamedTuple

from tessera._graph.task_graph import ArrayReference, TaskGraph
from tessera._util.nested import leaves

BATCH_BYTES = 2**28
BATCH_BLOCKS = 256


class Batch(NamedTuple):
    """Numbers of calls and of arrays of a task graph."""

    calls: list[int]
    arrays: list[int]  # that are computed before these calls
    spent: list[int]  # that nothing reads after them


def batches_of(graph: TaskGraph, numbers: Iterable[int], wanted: Any) -> list[Batch]:
    """Divide some calls in their order. The arrays in `wanted` come first and are never spent."""
    stay = {reference.number for reference in leaves(wanted, ArrayReference)}
    batches = [Batch([], sorted(stay), [])]
    last = dict.fromkeys(stay, batches[0])
    size = count = 0
    for number in numbers:
        read = (
            [reference.number for reference in leaves(graph.calls[number], ArrayReference)]
            if graph.arrays
            else []
        )
        new = [one for one in dict.fromkeys(read) if one not in last]
        blocks = [one for one in new if graph.arrays[one].npartitions == 1]
        more = sum(_bytes_of(graph.arrays[one]) for one in blocks)
        if blocks and count > 1 and (size + more > BATCH_BYTES or count >= BATCH_BLOCKS):
            batches.append(Batch([], [], []))
            size = count = 0
        size, count = size + more, count + len(blocks)
        batches[-1].calls.append(number)
        batches[-1].arrays.extend(blocks)
        batches[0].arrays.extend(set(new).difference(blocks))
        last.update(dict.fromkeys(read, batches[-1]))
    for number, batch in last.items():
        if number not in stay:
            batch.spent.append(number)
    return batches


def _bytes_of(x: Any) -> int:
    return int(x.nbytes) if x._is_counted else 0
