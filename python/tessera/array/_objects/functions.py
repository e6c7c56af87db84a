# SPDX-License-Identifier: Apache-2.0
"""Functions on chunks whose inputs or results are Python objects: a delayed call for each task."""

from __future__ import annotations

import math
import operator
from collections.abc import Hashable, Sequence
from functools import partial
from typing import Any

import numpy as np

from tessera._graph.delayed import Delayed
from tessera._graph.task_graph import ArrayReference, Calls, ResultReference
from tessera._util.nested import mapped
from tessera.array._functions.apply import Kernel, Result, Task
from tessera.array._functions.marshal import MaskedType
from tessera.array._objects.grid import (
    REPEATED_CALLS_MAX,
    ChunkIndex,
    Grid,
    array_of,
    bounded,
    checked,
    grid_of,
    layout_of,
)
from tessera.array._ops.apply.blockwise import Chunking, Labelled


def _without_calls(kernel: Any, first: int, deferred: list[Any]) -> Any:
    """Move the delayed arguments of a kernel to `deferred`, so that all tasks share them.

    The new kernel takes their results as its blocks from `first` on.
    """
    if type(kernel) is partial:
        arguments = (_without_calls(one, first, deferred) for one in kernel.args)
        return partial(kernel.func, *arguments, **kernel.keywords)
    if type(kernel) is not Calls:
        return kernel
    reads = kernel.reads[-1]
    deferred += [kernel.origins[number] for number in reads]
    references = {number: ArrayReference(first + i) for i, number in enumerate(reads)}
    return [
        mapped(
            lambda leaf: references[leaf.number] if type(leaf) is ResultReference else leaf,
            kernel[-1],
        )
    ]


def _run(kernel: Kernel, count: int, dtypes: Any, number: int, shapes: Any, *blocks: Any) -> Any:
    copies = [block.copy() for block in blocks[:count]]  # which the function may change
    made = kernel(Task(number, (), [*copies, *blocks[count:]]))
    if len(made) != len(dtypes):
        raise ValueError(
            f"a function returned {len(made)} results where {len(dtypes)} were declared"
        )
    results = list(map(checked, made, shapes, dtypes))
    return results[0] if len(results) == 1 else results


class _Tasks:
    """Builds the call for each chunk of the axes that are `kept`."""

    def __init__(
        self, kernel: Kernel, inputs: Any, kept: Chunking, results: Sequence[Result]
    ) -> None:
        self.inputs: list[tuple[Grid, tuple[Hashable, ...]]] = inputs
        self.labels, self.counts = list(kept), tuple(map(len, kept.values()))
        self.layouts = [layout_of(chunks) for _, chunks in results]
        self.deferred: list[Any] = []
        self._repeated: dict[Hashable, Delayed] = {}  # the blocks that many tasks read
        own = _without_calls(kernel, len(inputs), self.deferred)
        self.run = partial(_run, own, len(inputs), [np.dtype(dtype) for dtype, _ in results])

    def __dask_tokenize__(self) -> Any:
        return self.run, self.inputs, self.labels, self.deferred, [x.chunks for x in self.layouts]

    def _input(self, grid: Grid, labels: Sequence[Hashable], at: dict[Hashable, int]) -> Delayed:
        axes = zip(labels, grid.numblocks, strict=True)
        block = grid.block(tuple(at[label] if count > 1 else 0 for label, count in axes))
        if math.prod(grid.numblocks) == math.prod(self.counts):
            return block
        if block._key not in self._repeated:
            self._repeated[block._key] = bounded(block, REPEATED_CALLS_MAX)
        return self._repeated[block._key]

    def __call__(self, index: ChunkIndex) -> Any:
        index = index[: len(self.counts)]  # further axes are core dimensions, in one chunk
        at = dict(zip(self.labels, index, strict=True))
        shapes = [
            (*map(operator.getitem, one.chunks, index), *one.shape[len(index) :])
            for one in self.layouts
        ]
        number = int(np.ravel_multi_index(index, self.counts)) if index else 0
        blocks = [self._input(grid, labels, at) for grid, labels in self.inputs]
        return self.run, number, shapes, *blocks, *self.deferred


def _result(tasks: Grid, number: int, index: ChunkIndex) -> Any:
    return operator.itemgetter(number), tasks.block(index[: len(tasks.chunks)])


def apply_by_calls(
    kernel: Kernel, inputs: Sequence[Labelled], kept: Chunking, results: Sequence[Result]
) -> list[Any]:
    """Like `apply_by_labels`, where an input or a result has no fixed size."""
    if any(isinstance(kind, MaskedType) for kind, _ in results):
        raise TypeError("a function on chunks of Python objects cannot have a masked result")
    if any(math.isnan(size) for sizes in kept.values() for size in sizes):
        raise TypeError("a function on chunks of Python objects has to declare all sizes")
    grids = []
    for x, labels in inputs:
        whole = x.rechunk([None if label in kept else -1 for label in labels])
        for label, count in zip(labels, whole.numblocks, strict=True):
            if count > 1 and count != len(kept[label]):
                raise ValueError(f"arrays have {count} and {len(kept[label])} chunks on one axis")
        grids.append((grid_of(whole), labels))
    build, reads = _Tasks(kernel, grids, kept, results), [grid for grid, _ in grids]
    if len(results) == 1:
        return [array_of(Grid(results[0][1], np.dtype(results[0][0]), build, reads))]
    tasks = Grid(tuple(kept.values()), None, build, reads)
    return [
        array_of(Grid(chunks, np.dtype(dtype), partial(_result, tasks, number), [tasks]))
        for number, (dtype, chunks) in enumerate(results)
    ]
