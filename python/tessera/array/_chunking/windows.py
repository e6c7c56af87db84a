# SPDX-License-Identifier: Apache-2.0
"""The rules of sliding windows and core dimensions, which divide other axes to make room."""

import math
from collections.abc import Sequence
from typing import Any

from tessera._runtime.chunk_sizes import largest, total
from tessera.array._base.auto_chunks import Axis, tolerance
from tessera.array._base.chunks import at_least, shape_of
from tessera.array._chunking.axes import (
    chunks_of,
    each_divided,
    whole,
)
from tessera.array._chunking.calls import Call
from tessera.array._functions.layouts import split_evenly


def _near(sizes: Axis, target: float) -> Axis:
    most = target * tolerance()
    return each_divided(
        sizes, lambda n: split_evenly(n, min(n, math.ceil(n / target)) if n > most else 1)
    )


def narrowed(chunks: Sequence[Axis], free: Sequence[int], elements: float) -> list[Axis]:
    """Divide the chunks of the axes `free` evenly, until a chunk has about `elements`."""
    found = list(chunks)
    while free and (excess := math.prod(map(largest, found)) / elements) > 1:
        before = list(found)
        for axis in free:
            found[axis] = _near(chunks[axis], largest(before[axis]) / excess ** (1 / len(free)))
        free = [axis for axis in free if found[axis] != before[axis] and largest(found[axis]) > 1]
    return found


def with_whole_axes(chunks: Sequence[Axis], axes: Sequence[int]) -> list[Axis]:
    """Make some axes whole, and divide the others so that the chunks keep their size."""
    growth = math.prod(total(chunks[axis]) / max(1, largest(chunks[axis])) for axis in sorted(axes))
    free = [axis for axis, sizes in enumerate(chunks) if axis not in axes and largest(sizes) > 1]
    if growth > 1:  # the quotient is rounded as in Dask
        chunks = narrowed(chunks, free, max(1, math.prod(map(largest, chunks)) / growth))
    return [(total(sizes),) if axis in axes else sizes for axis, sizes in enumerate(chunks)]


def window_chunks(
    chunks: Sequence[Axis], windows: Sequence[int], axes: Sequence[int], keeps_size: bool = True
) -> list[Axis]:
    """Return the chunks of the positions of sliding windows.

    With `keeps_size`, the other axes are divided until a chunk of windows is about as large as one
    of the operand.
    """
    depths = [0] * len(chunks)
    for axis, window in zip(axes, windows, strict=True):
        depths[axis] += window - 1
    found = [
        at_least(sizes, n + 1) if n else sizes for sizes, n in zip(chunks, depths, strict=True)
    ]
    room = max(1, math.prod(map(largest, chunks)))
    free = [axis for axis, depth in enumerate(depths) if keeps_size and not depth]
    found = narrowed(found, free, room / math.prod(windows))
    return [(*x[:-1], x[-1] - n) if n else x for x, n in zip(found, depths, strict=True)]


def sliding(call: Call, made: Any) -> Sequence[Axis] | None:
    """`sliding_window_view`."""
    if not made.size:
        return None
    chunks, windows = chunks_of(call[0]), shape_of(call["window_shape"])
    axes = range(len(chunks)) if call["axis"] is None else shape_of(call["axis"])
    return [*window_chunks(chunks, windows, axes, call["automatic_rechunk"]), *whole(windows)]
