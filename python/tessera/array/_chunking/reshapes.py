# SPDX-License-Identifier: Apache-2.0
"""The rule of `reshape`, which merges or splits runs of neighbouring axes."""

import functools
import itertools
import math
from collections.abc import Sequence
from typing import Any

import numpy as np

from tessera._runtime.chunk_sizes import largest, total
from tessera.array._base.auto_chunks import Axis, regular
from tessera.array._chunking.axes import (
    chunks_of,
    each_divided,
    whole,
)
from tessera.array._chunking.calls import LISTED_MAX, Call
from tessera.array._functions.layouts import split_evenly


def _runs(old: Sequence[int], new: Sequence[int]) -> list[tuple[slice, slice]]:
    """Pair the shortest runs of axes that have equally many elements. No length is 0 or 1."""
    ends = {math.prod(new[:k]): k for k in range(len(new) + 1)}
    cuts = [(i, ends[n]) for i in range(len(old) + 1) if (n := math.prod(old[:i])) in ends]
    return [(slice(i, j), slice(k, m)) for (i, k), (j, m) in itertools.pairwise(cuts)]


def _limited(chunks: list[Axis], most: int) -> list[Axis]:
    """Divide the outermost axis that can be, so that contiguous chunks have about `most` elements."""
    if not chunks:
        return []
    outer, *inner = chunks
    row = math.prod(map(largest, inner))
    sizes = each_divided(
        outer, lambda n: split_evenly(n, max(1, min(n, -(-n * row // most))))[::-1]
    )
    return [sizes, *(_limited(inner, most) if largest(sizes) == 1 else inner)]


def _shares(size: int, count: int) -> Axis:
    """Cut pieces of a `count`-th off `size`, until less than two such shares are left."""
    share = max(size / count, 1)
    pieces = int((size - 2 * share) // int(share)) + 1 if size >= 2 * share else 0
    return (int(share),) * pieces + (size - pieces * int(share),)


def _merged(chunks: Sequence[Axis], are_rows_single: bool) -> Axis:
    if are_rows_single:
        return chunks[-1] * math.prod(map(len, chunks[:-1]))
    outer, *inner = chunks
    count = math.prod(map(len, inner))
    rows = each_divided(outer, lambda size: _shares(size, count))
    blocks = _limited([rows, *whole(list(map(total, inner)))], math.prod(map(largest, chunks)))
    return tuple(functools.reduce(np.multiply.outer, map(np.array, blocks)).ravel().tolist())


def _split(sizes: Axis, shape: Sequence[int]) -> list[Axis]:
    rows = np.diff(np.cumsum(sizes) // math.prod(shape[1:]), prepend=0)
    return _limited([tuple(rows[rows > 0].tolist()), *whole(shape[1:])], largest(sizes))


def reshaped_chunks(chunks: Sequence[Axis], shape: Sequence[int]) -> Sequence[Axis]:
    """Return the chunks of an array with `chunks` after a reshape."""
    if math.prod(map(len, chunks)) == 1 or 0 in shape:
        return whole(shape)
    old = [x if all(x) else tuple(filter(None, x)) for x in chunks if total(x) != 1]
    new = [n for n in shape if n != 1]
    found: list[Axis] = []
    for source, target in _runs(list(map(total, old)), new):
        line, *others = old[source]
        if others:
            line = _merged(old[source], all(largest(x) == 1 for x in old[: source.stop - 1]))
        found += _split(line, new[target]) if len(new[target]) > 1 else [line]
    return [(1,) if length == 1 else found.pop(0) for length in shape]


def reshaped(call: Call, made: Any) -> Sequence[Axis] | None:
    """`reshape` and `ravel`."""
    chunks = list(chunks_of(call[0]))
    if call["merge_chunks"] is False and math.prod(map(len, chunks)) > 1:
        for axis in range(len(chunks) - made.ndim):
            chunks[axis] = regular(total(chunks[axis]), 1)
    if math.prod(map(len, chunks)) > LISTED_MAX:
        return None
    if call["order"] == "F":
        return reshaped_chunks(chunks[::-1], made.shape[::-1])[::-1]
    return reshaped_chunks(chunks, made.shape)


def outer(call: Call, made: Any) -> Sequence[Axis] | None:
    """Each axis is a flattened operand."""
    return [reshaped_chunks(chunks_of(call[i]), (n,))[0] for i, n in enumerate(made.shape)]


def meshed(call: Call, made: Any) -> Sequence[Axis] | None:
    """`meshgrid`."""
    given = map(chunks_of, call.args)
    lines = [reshaped_chunks(chunks, (math.prod(map(total, chunks)),))[0] for chunks in given]
    if call["indexing"] == "xy":
        lines[:2] = lines[1::-1]
    return [sizes if n != 1 else (1,) for sizes, n in zip(lines, made.shape, strict=True)]
