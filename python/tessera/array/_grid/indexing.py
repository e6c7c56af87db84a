# SPDX-License-Identifier: Apache-2.0
"""Slicing, taking and rechunking of grids.

These operations treat each axis on its own. A *plan* for an axis lists, for each new chunk, the
pieces that it consists of: the number of an old chunk, and a key into that chunk.
"""

import itertools
import math
import operator
import sys
from collections.abc import Mapping, Sequence
from functools import partial
from typing import Any

import numpy as np

from tessera._graph.tasks import ChunkIndex, task
from tessera._serialize.tokens import tokenize
from tessera.array._base.chunk_types import as_chunk, indexed, is_scipy, joined, sample_like
from tessera.array._base.chunks import UnknownSizes, is_unknown
from tessera.array._grid.grid import Grid, replaced, spans_of

WHOLE = slice(None)

Piece = tuple[int, Any]
Plan = list[list[Piece]]


def _check_size(chunk: Any, declared: tuple[Any, ...]) -> None:
    """A function may return objects in any shape, but then they have no known indices."""
    has_objects = isinstance(chunk, np.ndarray) and chunk.dtype.hasobject
    if has_objects and not is_unknown(declared) and chunk.size != math.prod(declared):
        raise ValueError(
            f"x[…]: a function made a chunk of shape {chunk.shape} where {declared} was declared; "
            "chunks=, drop_axis= and new_axis= describe its result, with NaN for an unknown size"
        )


def _part(key: tuple[Any, ...], chunk: Any, declared: tuple[Any, ...] = (np.nan,)) -> Any:
    """A small view would keep all of its chunk in memory, so it is copied."""
    _check_size(chunk, declared)
    part = indexed(chunk, key)
    is_view = isinstance(part, np.ndarray) and part.base is not None and all(part.strides)
    return part.copy() if is_view and 2 * part.size <= chunk.size else part


class _Regrouping:
    """Builds the tasks of a grid that follows plans for some axes of another."""

    def __init__(self, grid: Grid, plans: Mapping[int, Plan], recipe: Any) -> None:
        self.grid, self.plans = grid, plans
        self.name = tokenize(grid, recipe)

    def __dask_tokenize__(self) -> str:
        return self.name

    def __call__(self, index: ChunkIndex) -> Any:
        axes = [self.plans[a][i] if a in self.plans else [(i, WHOLE)] for a, i in enumerate(index)]
        parts = []
        for number, pieces in enumerate(itertools.product(*axes)):
            source, key = zip(*pieces, strict=True)
            block = self.grid.block(source)
            is_whole = all(type(one) is slice and one == WHOLE for one in key)
            shape = tuple(map(operator.getitem, self.grid.chunks, source))
            name = f"part-{self.name}-{index}-{number}"
            parts.append(block if is_whole else task(name, _part, key, block, shape))
        return parts[0] if len(parts) == 1 else (joined, tuple(map(len, axes)), *parts)


def _length(size: Any, key: Any) -> Any:
    if type(key) is not slice:
        return len(key)
    return size if key == WHOLE else len(range(size)[key])


def regrouped(grid: Grid, plans: Mapping[int, Plan], recipe: Any) -> Grid:
    """Apply plans to some axes. `recipe` is a short value that determines the plans."""
    chunks, coverage = list(grid.chunks), 1.0
    for axis, plan in plans.items():
        sizes = grid.chunks[axis]
        chunks[axis] = tuple(sum(_length(sizes[i], key) for i, key in pieces) for pieces in plan)
        coverage *= len({i for pieces in plan for i, _ in pieces}) / max(1, len(sizes))
    return grid.moved(chunks, _Regrouping(grid, plans, recipe), coverage) if plans else grid


def pieces_of(borders: Any, span: range) -> list[Piece]:
    """Return the pieces that hold the positions `span` of an axis, in their order."""
    pieces: list[Piece] = []
    while span:
        number = int(borders.searchsorted(span[0], "right")) - 1
        start, stop = borders[number : number + 2].tolist()
        count = len(range(span[0], stop if span.step > 0 else start - 1, span.step))
        own, span = span[:count], span[count:]
        end = own[-1] - start + (1 if own.step > 0 else -1)
        key = slice(own[0] - start, end if end >= 0 else None, None if own.step == 1 else own.step)
        pieces.append((number, WHOLE if own == range(start, stop) else key))
    return pieces or [(0, slice(0, 0))]


def with_spans(grid: Grid, spans: Mapping[int, Sequence[slice]]) -> Grid:
    """Return a grid whose chunks cover these parts of some axes. The parts may overlap."""
    plans = {
        axis: [pieces_of(grid.borders[axis], range(one.start, one.stop)) for one in parts]
        for axis, parts in spans.items()
    }
    return regrouped(grid, plans, repr(spans))


def merged(grid: Grid, axes: Sequence[int]) -> Grid:
    """Return a grid with one chunk along some axes, whose sizes may be unknown."""
    counts = {axis: grid.numblocks[axis] for axis in axes if grid.numblocks[axis] > 1}
    plans = {axis: [[(i, WHOLE) for i in range(count)]] for axis, count in counts.items()}
    return regrouped(grid, plans, ("merged", counts))


def rechunked(grid: Grid, chunks: Sequence[Sequence[Any] | None]) -> Grid:
    """Return a grid with other chunks. An axis stays as it is for None or unknown sizes."""
    changed = {
        axis: spans_of(sizes)
        for axis, sizes in enumerate(chunks)
        if sizes is not None and not is_unknown(sizes) and tuple(sizes) != grid.chunks[axis]
    }
    return with_spans(grid.sized("rechunk", list(changed)), changed)


def _with_axes(key: tuple[Any, ...], dtype: Any, chunk: Any) -> Any:
    chunk = as_chunk(chunk, dtype)
    if not is_scipy(chunk):
        return chunk[(*key, ...)]
    if None in key or WHOLE not in key:
        return indexed(chunk, key)
    return sys.modules["scipy.sparse"].csr_array(chunk)[key]  # a matrix always has two axes


def _axes_task(grid: Grid, key: tuple[Any, ...], index: ChunkIndex) -> Any:
    rest = iter(index)
    numbers = [(entry, 0 if entry == 0 else next(rest)) for entry in key]
    return (
        _with_axes,
        key,
        grid.dtype,
        grid.block(tuple(i for entry, i in numbers if entry is not None)),
    )


def _with_axes_changed(grid: Grid, key: tuple[Any, ...]) -> Grid:
    """Index by a key of None, full slices, and zeros for axes of length 1."""
    axes = iter(grid.chunks)
    pairs = [(entry, (1,) if entry is None else next(axes)) for entry in key]
    chunks, build = [sizes for entry, sizes in pairs if entry != 0], partial(_axes_task, grid, key)
    if not is_scipy(grid.meta):
        return grid.moved(chunks, build)
    meta = _with_axes(key, grid.dtype, sample_like(grid.meta, (1,) * grid.ndim))
    return Grid(chunks, grid.dtype, meta, build, [grid])


def _out_of_bounds(index: Any, axis: int, size: int) -> IndexError:
    return IndexError(f"x[…]: index {index} is out of bounds for axis {axis} with size {size}")


def _remaining_index(entry: Any) -> slice | int | None:
    """Return the index that adds, keeps or drops an axis after its elements have been selected."""
    if entry is None:
        return None
    return WHOLE if type(entry) is slice else 0


def basic(grid: Grid, key: Sequence[Any]) -> Grid:
    """Index by integers, slices and None."""
    key = (*key, *[WHOLE] * (grid.ndim - sum(entry is not None for entry in key)))
    entries = enumerate(entry for entry in key if entry is not None)
    changed = {axis: entry for axis, entry in entries if entry not in (WHOLE, slice(None, None, 1))}
    grid, plans = grid.sized("x[…]", list(changed)), {}
    for axis, entry in changed.items():
        size = grid.shape[axis]
        if type(entry) is not slice and not -size <= entry < size:
            raise _out_of_bounds(entry, axis, size)
        span = range(size)[entry] if type(entry) is slice else range(size)[entry:][:1]
        plans[axis] = [[piece] for piece in pieces_of(grid.borders[axis], span)]
    made = regrouped(grid, plans, repr(changed))
    rest = tuple(map(_remaining_index, key))
    return made if all(entry is WHOLE for entry in rest) else _with_axes_changed(made, rest)


def along(axis: int, key: Any) -> tuple[Any, ...]:
    return (*[WHOLE] * axis, key)


def groups_of(numbers: Any) -> list[Any]:
    """Return the positions of equal numbers, in the order of the numbers."""
    order = np.argsort(numbers, kind="stable")
    return np.split(order, np.flatnonzero(np.diff(numbers[order])) + 1) if len(order) else []


def taken(grid: Grid, indices: Any, axis: int, named: int | None = None) -> Grid:
    """Take a NumPy vector of indices along an axis, which errors call `named` if that is given.

    Each new chunk first collects its elements from one old chunk after the other, and then sorts
    them, so the number of tasks does not grow with the number of indices.
    """
    if grid.numblocks[axis] == 1 and is_unknown(grid.chunks[axis]):
        return regrouped(grid, {axis: [[(0, indices)]]}, (axis, indices))
    grid = grid.sized("take", [axis])
    size, borders, step = grid.shape[axis], grid.borders[axis], max(1, *grid.chunks[axis])
    if len(wrong := indices[(indices < -size) | (indices >= size)]):
        raise _out_of_bounds(wrong[0], axis if named is None else named, size)
    if not len(indices):
        return basic(grid, along(axis, slice(0)))
    indices = indices.astype(np.int64) % size
    collecting: Plan = []
    sorting: Plan = []
    for number, own in enumerate(np.split(indices, range(step, len(indices), step))):
        owners = borders.searchsorted(own, "right") - 1
        groups = {int(owners[group[0]]): group for group in groups_of(owners)}
        collecting.append([(i, own[group] - borders[i]) for i, group in groups.items()])
        is_sorted = (np.diff(owners) >= 0).all()
        sorting.append(
            [(number, WHOLE if is_sorted else np.concatenate([*groups.values()]).argsort())]
        )
    collected = regrouped(grid, {axis: collecting}, (axis, indices))
    return regrouped(collected, {axis: sorting}, "sorted")


def sizes_of(grid: Grid, axis: int) -> tuple[Any, ...]:
    """Return the sizes of the chunks along an axis. Unknown ones tell what determines them."""
    sizes = grid.chunks[axis]
    if type(sizes) is UnknownSizes or not is_unknown(sizes):
        return sizes
    return UnknownSizes.of(len(sizes), (grid.name, axis))


def are_paired(axes: Sequence[tuple[Grid, int]]) -> bool:
    """Whether axes of grids can be matched without counting their unknown sizes.

    Those that a graph has declared as unknown are matched chunk by chunk, as in Dask. Others must
    be known to be equal.
    """
    if not any(x.counts_on_demand and is_unknown(x.chunks[axis]) for x, axis in axes):
        return True
    sizes = [sizes_of(x, axis) for x, axis in axes]
    if all(len(one) == 1 and is_unknown(one) for one in sizes):
        return True
    return len({getattr(one, "cause", None) for one in sizes}) == 1


def _chosen(axis: int, chunk: Any, mask: Any) -> Any:
    return indexed(chunk, along(axis, mask.nonzero()[0]))


def _selection_task(grid: Grid, mask: Grid, axis: int, index: ChunkIndex) -> Any:
    return _chosen, axis, grid.block(index), mask.block((index[axis],))


def selected(grid: Grid, mask: Grid, axis: int) -> Grid:
    """Keep the positions of an axis at which a lazy vector is true. The new sizes are unknown."""
    if not are_paired([(grid, axis), (mask, 0)]):
        grid, mask = (x.counted if x.counts_on_demand else x for x in (grid, mask))
    lengths = grid.shape[axis], mask.shape[0]
    if not is_unknown(lengths) or mask.numblocks[0] != grid.numblocks[axis]:
        grid, mask = grid.sized("x[…]", [axis]), mask.sized("x[…]")
        if grid.shape[axis] != mask.shape[0]:
            raise IndexError(
                f"x[…]: a mask of shape {mask.shape} does not fit axis {axis} of {grid.shape}"
            )
        mask = rechunked(mask, [grid.chunks[axis]])
    chunks = replaced(grid.chunks, axis, UnknownSizes.of(grid.numblocks[axis], mask.name))
    return Grid(
        chunks, grid.dtype, grid.meta, partial(_selection_task, grid, mask, axis), [grid, mask]
    )
