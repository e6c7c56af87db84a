# SPDX-License-Identifier: Apache-2.0
"""A grid of Python tasks, one for each chunk of an array.

The engine needs the size in bytes of each chunk before it runs. A grid holds the chunks for which
that is not known: foreign arrays, Python objects, and the results of graphs with unknown sizes. It
makes the task of a chunk when that is first needed, so a slice of a large grid is cheap.

A grid also estimates how many tasks one of its chunks takes, so that a compute with too many is
refused before they are made. The estimate counts only the largest step, such as the chunks that a
reduction starts from.
"""

import functools
import itertools
import math
from collections.abc import Callable, Iterator, Sequence
from typing import Any

import numpy as np

from tessera._graph.annotations import annotated_retries
from tessera._graph.compute import compute
from tessera._graph.delayed import Delayed
from tessera._graph.retries import Retries, count_for
from tessera._graph.tasks import ChunkIndex, task
from tessera._runtime.errors import DeclinedValueError
from tessera._runtime.limits import check_chunk_objects
from tessera._serialize.tokens import key_of
from tessera.array._base.chunk_types import meta_of
from tessera.array._base.chunks import grid_sizes, is_unknown

DEPTH_MAX = 24  # of grids whose tasks are made by recursion


class Grid:
    """An immutable array of tasks. NaN in `chunks` stands for an unknown size.

    `build(index)` returns a function followed by its arguments, or an existing task. It determines
    the name of the grid, unless one is given. Equal grids have equal names, and share their tasks.
    `reads` are the grids whose tasks it asks for. If a chunk may combine several of theirs,
    `coverage` is the fraction of their chunks that the whole grid reads.
    """

    tasks_per_chunk: float = 1
    _retries: Retries = None  # of the annotation under which it was made

    def __init__(
        self,
        chunks: Sequence[Sequence[Any]],
        dtype: Any,
        meta: Any,
        build: Callable[[ChunkIndex], Any],
        reads: Sequence[Grid] = (),
        name: str | None = None,
        coverage: float | None = None,
    ) -> None:
        self.chunks: tuple[tuple[Any, ...], ...] = tuple(map(grid_sizes, chunks))
        self.shape: tuple[Any, ...] = tuple(
            np.nan if is_unknown(x) else sum(x) for x in self.chunks
        )
        self.ndim, self.numblocks = len(chunks), tuple(map(len, chunks))
        self.is_sized = not is_unknown(self.shape)
        self.dtype: np.dtype[Any] = np.dtype(dtype)
        self.meta = meta_of(meta, self.ndim, self.dtype)
        identity = repr(self.chunks), self.dtype, type(self.meta), build
        self.name = name or f"array-{key_of(identity)}"
        self.graph: Any = None  # the HighLevelGraph that it was made from
        self._build, self._retries = build, annotated_retries()
        self._tasks: dict[ChunkIndex, Delayed] = {}

        # Sizes that a graph has declared as unknown stay so, as in Dask. Others are computed when
        # they are needed.
        self.counts_on_demand: bool = all(x.is_sized or x.counts_on_demand for x in reads)
        # True if the elements are known to be dates of cftime. False if they come only from a
        # caller's own source, which must not be read before a compute. Otherwise None.
        is_from_caller = reads and all(x.has_dates is False for x in reads)
        self.has_dates: bool | None = False if is_from_caller else None

        self.tasks_per_chunk = max(1, _tasks_per_chunk(self.chunk_count, reads, coverage))
        self._depth: int = 1 + max((x._depth for x in reads), default=0)
        if self._depth > DEPTH_MAX:
            check_chunk_objects(f"a chain of more than {DEPTH_MAX} operations", self.task_count)
            built = dict(zip(self.indices(), self.blocks(), strict=True))
            self._build, self._depth = built.__getitem__, 1

    def __dask_tokenize__(self) -> str:
        return self.name

    def __getstate__(self) -> dict[str, Any]:
        return vars(self) | {"_tasks": {}, "graph": None}

    @functools.cached_property
    def borders(self) -> list[Any]:
        """For each axis, the positions at which its chunks start, and its length."""
        return [np.array([0, *itertools.accumulate(sizes)]) for sizes in self.chunks]

    @property
    def chunk_count(self) -> int:
        return math.prod(self.numblocks)

    @property
    def task_count(self) -> float:
        return self.chunk_count * self.tasks_per_chunk

    def indices(self) -> Iterator[ChunkIndex]:
        """Return the indices of all chunks, for a caller that needs all their tasks."""
        check_chunk_objects("compute", self.task_count)
        return itertools.product(*map(range, self.numblocks))

    def block(self, index: ChunkIndex) -> Delayed:
        """Return the task of a chunk."""
        if index not in self._tasks:
            check_chunk_objects("compute", self.tasks_per_chunk)
            made = self._build(index)
            if type(made) is tuple:
                made = task(f"{self.name}-{index}", *made)
                if self._retries is not None:
                    made._queued = {"retries": count_for(self._retries, [(self.name, *index)])}
            self._tasks[index] = made
        return self._tasks[index]

    def blocks(self) -> list[Delayed]:
        """Return the tasks of all chunks in C order."""
        return list(map(self.block, self.indices()))

    def as_array(self) -> Any:
        from tessera.array._grid.arrays import array_of

        return array_of(self)

    def measurement(self, known: dict[int, Any]) -> Any:
        """Return the work that finds what the chunks really are, given some by their numbers."""
        from tessera.array._grid.measurement import Measurement

        return Measurement(self, known)

    def moved(
        self, chunks: Any, build: Callable[[ChunkIndex], Any], coverage: float | None = None
    ) -> Grid:
        """Return a grid that has elements of this one in other places."""
        made = Grid(chunks, self.dtype, self.meta, build, [self], coverage=coverage)
        made.has_dates = self.has_dates
        return made

    @functools.cached_property
    def counted(self) -> Grid:
        """The same grid with known sizes. They are computed from one row of chunks for each axis."""
        if self.is_sized:
            return self

        def shape_task(axis: int, i: int) -> Delayed:
            index = tuple(i * (other == axis) for other in range(self.ndim))
            return task(f"{self.name}-shape-{index}", np.shape, self.block(index))

        unknown = [axis for axis, sizes in enumerate(self.chunks) if is_unknown(sizes)]
        count = sum(self.numblocks[axis] for axis in unknown)
        check_chunk_objects("compute_chunk_sizes", count * self.tasks_per_chunk)
        rows = compute(*([shape_task(a, i) for i in range(self.numblocks[a])] for a in unknown))
        chunks = list(self.chunks)
        for axis, shapes in zip(unknown, rows, strict=True):
            chunks[axis] = tuple(shape[axis] for shape in shapes)
        return self.moved(chunks, functools.partial(_counted_task, self, chunks, unknown))

    def sized(self, what: str, axes: Sequence[int] | None = None) -> Grid:
        """Return the grid with known sizes on some axes, as the operation `what` needs them."""
        if not is_unknown(self.shape if axes is None else [self.shape[axis] for axis in axes]):
            return self
        if not self.counts_on_demand:
            raise DeclinedValueError(
                f"{what}: the chunk sizes are unknown for the shape {self.shape}; call "
                "x.compute_chunk_sizes() first"
            )
        return self.counted


def _tasks_per_chunk(count: int, reads: Sequence[Grid], coverage: float | None) -> float:
    """Estimate this for a grid of `count` chunks. Where it is in doubt, the estimate is low."""
    if count == 0 or not reads:
        return 1
    if coverage is not None:
        return coverage * max(x.task_count for x in reads) / count
    if paired := [x.tasks_per_chunk for x in reads if x.chunk_count == count]:
        return max(paired)
    return min(min(x.tasks_per_chunk, x.task_count / count) for x in reads)


def _as_counted(sizes: dict[int, int], chunk: Any) -> Any:
    shape = getattr(chunk, "shape", ())
    if any(axis < len(shape) and shape[axis] != size for axis, size in sizes.items()):
        raise ValueError(
            f"compute: a chunk has the shape {shape}, which is not the size that was found for it "
            "earlier; if its source changes or is random, persist the array before you use its size"
        )
    return chunk


def _counted_task(grid: Grid, chunks: Any, axes: Sequence[int], index: ChunkIndex) -> Any:
    return _as_counted, {axis: chunks[axis][index[axis]] for axis in axes}, grid.block(index)


def listed(chunks: Any, dtype: Any, meta: Any, blocks: Sequence[Delayed]) -> Grid:
    """Return a grid of existing tasks, which are given in C order."""
    indices = itertools.product(*(range(len(sizes)) for sizes in chunks))
    name = f"array-{key_of(repr((chunks, dtype, [block._identity for block in blocks])))}"
    return Grid(chunks, dtype, meta, dict(zip(indices, blocks, strict=True)).__getitem__, name=name)


def spans_of(sizes: Sequence[int]) -> list[slice]:
    """Return the part of an axis that each chunk covers."""
    return [slice(*ends) for ends in itertools.pairwise([0, *itertools.accumulate(sizes)])]


def replaced(items: Sequence[Any], axis: int, item: Any) -> tuple[Any, ...]:
    return (*items[:axis], item, *items[axis + 1 :])
