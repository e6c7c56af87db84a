# SPDX-License-Identifier: Apache-2.0
"""Finds out which chunks of a Zarr array in a directory a run has written.

A chunk, in this module, is what one file holds. In a sharded array, that is a shard.
"""

import itertools
import os
from collections.abc import Callable, Sequence
from typing import Any

import numpy as np

from tessera._verify import locations
from tessera._verify.earlier import Earlier, stamp_of
from tessera._verify.recording import History
from tessera._verify.summaries import Box


def _chunk_shape(array: Any) -> list[int]:
    return [max(1, size) for size in array.shards or array.chunks]


def _key_of(array: Any, index: tuple[int, ...]) -> str:
    return str(array.metadata.encode_chunk_key(index))


def _number_of(index: Sequence[int], counts: Sequence[int]) -> int:
    number = 0
    for i, count in zip(index, counts, strict=True):
        number = number * count + i
    return number


def _append(ranges: list[list[int]], number: int) -> None:
    if ranges and ranges[-1][1] == number:
        ranges[-1][1] += 1
    else:
        ranges.append([number, number + 1])


def numbers_in(ranges: list[list[int]]) -> set[int]:
    """Return the numbers of the chunks in a field of a history."""
    return {number for start, stop in ranges for number in range(start, stop)}


def _touched(indices: range, size: int) -> Sequence[int]:
    """Return the chunks along one axis that hold some indices."""
    if indices and indices.step == 1:
        return range(indices[0] // size, indices[-1] // size + 1)
    return sorted({i // size for i in indices})


def covers_whole_chunks(array: Any, ranges: list[range]) -> bool:
    """Whether a region shares no chunk with the rest of an array."""
    return all(
        x.step == 1 and x.start % size == 0 and (x.stop % size == 0 or x.stop == length)
        for x, size, length in zip(ranges, _chunk_shape(array), array.shape, strict=True)
    )


def history_of(array: Any, ranges: list[range], earlier: Earlier, since_ns: int = 0) -> History:
    """Return the history of a region. A chunk that was written before `since_ns` counts as kept."""
    folder, chunk_shape = locations.of_zarr(array), _chunk_shape(array)
    counts = [-(-length // size) for length, size in zip(array.shape, chunk_shape, strict=True)]
    origin = [x.start for x in ranges if x.step == 1]
    history = History(earlier.is_reused(folder), chunk_shape, counts, origin)
    for index in itertools.product(*map(_touched, ranges, chunk_shape)):
        file = os.path.join(folder, _key_of(array, index))
        number, stamp = _number_of(index, counts), stamp_of(file)
        if stamp and (earlier.is_old(file, stamp) or (history.is_reused and stamp[0] < since_ns)):
            _append(history.kept, number)
        elif stamp or (history.is_reused and earlier.had(file)):
            _append(history.written, number)
    return history


def reader(array: Any, history: History) -> Callable[[Box], Any]:
    """Return a function that reads an array as if the chunks that the run has kept were missing."""
    kept, chunk_shape = numbers_in(history.kept), _chunk_shape(array)
    if not kept:
        return lambda box: array[box or ...]
    blank = np.zeros((), array.dtype) if array.fill_value is None else array.fill_value

    def read(box: Box) -> Any:
        ranges = [range(one.start, one.stop) for one in box]
        indices = list(itertools.product(*map(_touched, ranges, chunk_shape)))
        hidden = [x for x in indices if _number_of(x, history.chunk_counts) in kept]
        if len(hidden) == len(indices):
            return np.full(tuple(map(len, ranges)), blank, array.dtype)
        values = np.array(array[box])
        for index in hidden:
            edges = zip(index, chunk_shape, ranges, strict=True)
            values[
                *(slice(max(0, i * n - x.start), (i + 1) * n - x.start) for i, n, x in edges)
            ] = blank
        return values

    return read
