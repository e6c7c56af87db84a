# SPDX-License-Identifier: Apache-2.0
"""Runs the functions of `map_blocks`, `blockwise`, `apply_gufunc` and `reduction` on a grid."""

import contextlib
import itertools
import math
import operator
from collections.abc import Callable, Hashable, Sequence
from functools import partial
from typing import Any

import numpy as np

from tessera._graph.task_graph import ArrayReference, Calls, ResultReference, is_tied
from tessera._graph.tasks import ChunkIndex
from tessera._util import policy
from tessera._util.nested import mapped
from tessera.array._base.chunk_types import (
    ChunkType,
    boxed,
    evaluated,
    is_foreign,
    is_frame,
    joined,
    nested,
)
from tessera.array._base.chunks import Chunking
from tessera.array._base.encoded import has_fixed_size
from tessera.array._functions.apply import Kernel, Result, Task, quietly
from tessera.array._functions.infer import keywords_of
from tessera.array._functions.marshal import MaskedType, plain_type
from tessera.array._grid.arrays import array_of, grid_of
from tessera.array._grid.blockwise import sample_of
from tessera.array._grid.grid import Grid
from tessera.array._grid.indexing import merged
from tessera.array._grid.trees import partials, tree

Function = Callable[..., Any]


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


def _conformed(is_strict: bool, value: Any, shape: tuple[Any, ...], dtype: Any) -> Any:
    """Give a result the declared form if it has the declared size.

    Anything else is left to its readers, as in Dask. If `is_strict`, objects have to fit.
    """
    if shape and is_frame(value) and value.shape != shape:
        return value
    is_given = value is not None  # or else the function is called for its effects
    is_checked = is_strict and is_given and not has_fixed_size(dtype) and not is_foreign(value)
    if is_checked and not isinstance(value, np.ndarray):
        value = np.array(value, dtype) if shape or not dtype.hasobject else boxed(value)
    if not isinstance(value, (np.ndarray, np.generic)) or is_foreign(value) or np.isnan(sum(shape)):
        return value
    if [size for size in value.shape if size != 1] == [size for size in shape if size != 1]:
        value = np.asarray(value) if isinstance(value, (np.matrix, np.generic)) else value
        value = value if value.shape == shape else value.reshape(shape)
        return value if has_fixed_size(dtype) else value.astype(dtype, copy=False)
    if is_checked:
        raise ValueError(f"a function returned a chunk of shape {value.shape} instead of {shape}")
    return value


def _run(
    kernel: Kernel, lists: Any, dtypes: Any, is_strict: bool, number: int, shapes: Any, *blocks: Any
) -> Any:
    """`lists` has the lengths of the nested lists of chunks that each input is given as."""
    rest, inputs = iter(blocks), []
    for counts in lists:
        own = itertools.islice(rest, math.prod(counts))
        # As in the engine, the function may change its NumPy arrays.
        inputs.append(nested([x.copy() if isinstance(x, np.ndarray) else x for x in own], counts))
    made = kernel(Task(number, (), [*inputs, *rest]))
    if len(made) != len(dtypes):
        raise ValueError(
            f"a function returned {len(made)} results where {len(dtypes)} were declared"
        )
    results = list(map(partial(_conformed, is_strict), map(evaluated, made), shapes, dtypes))
    return results[0] if len(results) == 1 else results


class _Application:
    """Builds the task for each chunk of the axes that are `kept`."""

    def __init__(
        self, kernel: Kernel, inputs: Any, kept: Chunking, results: Sequence[Result], listed: int
    ) -> None:
        self.inputs: list[tuple[Grid, tuple[Hashable, ...]]] = inputs
        self.labels, self.counts = list(kept), tuple(map(len, kept.values()))
        self.chunks = [chunks for _, chunks in results]
        self.deferred: list[Any] = []
        lists = [
            [
                n
                for label, n in zip(own, x.numblocks, strict=True)
                if label not in kept and i < listed
            ]
            for i, (x, own) in enumerate(inputs)
        ]
        own = _without_calls(kernel, len(inputs), self.deferred)
        dtypes = [plain_type(kind) for kind, _ in results]
        is_strict = not any(type(kind) is ChunkType for kind, _ in results)
        self.run = partial(_run, own, lists, dtypes, is_strict and policy.checks_object_chunks)
        if is_tied(kernel):
            vars(self.run)["_needs_this_process"] = True

    def __dask_tokenize__(self) -> Any:
        return self.run, self.inputs, self.labels, self.deferred, repr(self.chunks)

    def __call__(self, index: ChunkIndex) -> Any:
        at = dict(zip(self.labels, index, strict=False))  # further axes are core dimensions
        index = tuple(at.values())
        shapes = [
            (*map(operator.getitem, x, index), *map(sum, x[len(index) :])) for x in self.chunks
        ]
        number = int(np.ravel_multi_index(index, self.counts)) if index else 0
        blocks: list[Any] = []
        for grid, labels in self.inputs:
            axes = zip(labels, grid.numblocks, strict=True)
            spans = [[at[label]] if label in at and n > 1 else range(n) for label, n in axes]
            blocks += map(grid.block, itertools.product(*spans))
        return self.run, number, shapes, *blocks, *self.deferred


def _result(tasks: Grid, number: int, index: ChunkIndex) -> Any:
    return operator.itemgetter(number), tasks.block(index[: tasks.ndim])


def _meta(kind: Any) -> Any:
    if isinstance(kind, MaskedType):
        return np.ma.masked_array([], dtype=kind.dtype, fill_value=kind.fill_value)
    return kind.meta if isinstance(kind, ChunkType) else None


def applied(
    kernel: Kernel,
    inputs: Sequence[tuple[Any, tuple[Hashable, ...]]],
    kept: Chunking,
    results: Sequence[Result],
    listed: int = 0,
) -> list[Grid]:
    """Like `apply_by_labels`, but the results are grids.

    Along axes that are not kept, the first `listed` inputs come as nested lists of their chunks.
    """
    grids = []
    for number, (x, labels) in enumerate(inputs):
        grid, dropped = grid_of(x), [a for a, label in enumerate(labels) if label not in kept]
        for label, count in zip(labels, grid.numblocks, strict=True):
            if label in kept and count not in (1, len(kept[label])):
                raise ValueError(f"arrays have {count} and {len(kept[label])} chunks on one axis")
        grids.append((grid if number < listed else merged(grid, dropped), labels))
    build, reads = _Application(kernel, grids, kept, results, listed), [x for x, _ in grids]
    if len(results) == 1:
        ((kind, chunks),) = results
        return [Grid(chunks, plain_type(kind), _meta(kind), build, reads, coverage=1)]
    tasks = Grid(list(kept.values()), object, None, build, reads, coverage=1)
    return [
        Grid(chunks, plain_type(kind), _meta(kind), partial(_result, tasks, number), [tasks])
        for number, (kind, chunks) in enumerate(results)
    ]


def _combined(function: Function, axes: Any, concatenates: bool, counts: Any, *parts: Any) -> Any:
    if concatenates:
        return function(joined(counts, *parts))
    return function(nested(parts, [counts[axis] for axis in sorted(axes)]))


def _for_meta(function: Function) -> Function:
    return partial(function, **dict.fromkeys(keywords_of(function, "computing_meta"), True))


def reduction(
    arrays: Sequence[Any],
    functions: Sequence[Function],
    axes: tuple[int, ...],
    concatenates: bool,
    meta: Any,
    **form: Any,
) -> Any:
    """Reduce an array and its weights by the three functions of `reduction`. `form` is for `tree`."""
    grids = list(map(grid_of, arrays))
    chunk, combine, aggregate = functions
    if meta is None and type(grids[0].meta) is not np.ndarray:
        meta = grids[0].meta
        with contextlib.suppress(Exception), quietly():  # a function may fail on samples
            part = _for_meta(chunk)(*map(sample_of, grids))
            meta = _combined(_for_meta(aggregate), axes, concatenates, (1,) * grids[0].ndim, part)
    steps = (partial(_combined, function, axes, concatenates) for function in (combine, aggregate))
    return array_of(tree(partials(chunk, axes, *grids), axes, *steps, meta=meta, **form))
