# SPDX-License-Identifier: Apache-2.0
"""Applies a function to the matching chunks of grids, whose axes have labels."""

import operator
from collections.abc import Callable, Hashable, Sequence
from functools import partial
from typing import Any

import numpy as np

from tessera._graph.tasks import ChunkIndex
from tessera._runtime.errors import DeclinedTypeError
from tessera.array._base.chunk_types import as_chunk, is_scipy, meta_of, sample_like
from tessera.array._base.chunks import Chunking, common_chunking, is_unknown
from tessera.array._functions.apply import quietly
from tessera.array._grid.grid import Grid
from tessera.array._grid.indexing import are_paired, rechunked, sizes_of

Function = Callable[..., Any]
Operand = tuple[Any, Sequence[Hashable] | None]  # a grid and its labels, or a constant and None


def common_dtype(*dtypes: Any) -> Any:
    """Like `numpy.result_type`, but strings have no known width if one operand has none."""
    found = dtypes[0] if all(one == dtypes[0] for one in dtypes) else np.result_type(*dtypes)
    is_open = any(one.kind in "SU" and one.itemsize == 0 for one in dtypes)
    return np.dtype(found.kind) if is_open and found.kind in "SU" else found


def _axes_by_label(operands: Sequence[Operand]) -> dict[Hashable, list[tuple[Grid, int]]]:
    """Return the axes that have each label, except those that are broadcast."""
    found: dict[Hashable, list[tuple[Grid, int]]] = {}
    for x, labels in operands:
        for axis, label in enumerate(labels or ()):
            if x.shape[axis] != 1:
                found.setdefault(label, []).append((x, axis))
    return found


def aligned(operands: Sequence[Operand]) -> tuple[Chunking, list[Operand]]:
    """Rechunk grids so that axes of one label agree. Return that chunking and the operands."""
    if not all(map(are_paired, _axes_by_label(operands).values())):
        operands = [(x.counted if own and x.counts_on_demand else x, own) for x, own in operands]
    chunking = common_chunking([(x, tuple(own)) for x, own in operands if own is not None])
    for label, axes in _axes_by_label(operands).items():
        if is_unknown(chunking[label]) and all(x.counts_on_demand for x, _ in axes):
            chunking[label] = sizes_of(*axes[0])

    def fitted(x: Grid, labels: Sequence[Hashable]) -> Grid:
        axes = zip(labels, x.shape, strict=True)
        return rechunked(x, [(1,) if size == 1 else chunking[label] for label, size in axes])

    chunking = {label: (1,) if sum(sizes) == 1 else sizes for label, sizes in chunking.items()}
    return chunking, [
        (x if labels is None else fitted(x, labels), labels) for x, labels in operands
    ]


def _task(function: Function, labels: list[Hashable], operands: Any, index: ChunkIndex) -> Any:
    at = dict(zip(labels, index, strict=True))

    def block(x: Grid, own: Sequence[Hashable]) -> Any:
        axes = zip(own, x.numblocks, strict=True)
        return x.block(tuple(at[label] if count > 1 else 0 for label, count in axes))

    return function, *(x if own is None else block(x, own) for x, own in operands)


def blockwise(
    function: Function, kept: Chunking, operands: Sequence[Operand], dtype: Any, meta: Any
) -> Grid:
    """Return a grid with the axes `kept`. The operands must be aligned, and whole on other axes."""
    build = partial(_task, function, list(kept), list(operands))
    return Grid(
        list(kept.values()), dtype, meta, build, [x for x, own in operands if own is not None]
    )


def sample_of(x: Grid) -> Any:
    """Return a chunk of one element, on which a function shows the type of its results."""
    return sample_like(x.meta, (1,) * x.ndim)


def _applied(function: Function, dtypes: list[Any], dtype: Any, *values: Any) -> Any:
    pairs = zip(values, dtypes, strict=True)
    return as_chunk(function(*(x if own is None else as_chunk(x, own) for x, own in pairs)), dtype)


def _picked(function: Function, number: int, *values: Any) -> Any:
    return function(*values)[number]


def _tried(function: Function, operands: Sequence[Any]) -> Any:
    """Nothing is known about Python objects, so a function is tried on empty chunks if it can be."""
    grids = [x for x in operands if isinstance(x, Grid)]
    needs_elements = any(is_scipy(x.meta) or hasattr(x.meta, "from_numpy") for x in grids)

    def sample(x: Grid) -> Any:
        return sample_of(x) if needs_elements else meta_of(x.meta, max(1, x.ndim), x.dtype)

    with quietly():
        return function(*(sample(x) if isinstance(x, Grid) else x for x in operands))


def elementwise(function: Function, *operands: Any, dtype: Any = None) -> Any:
    """Apply a function to grids that broadcast and to constants. Return a grid for each result."""
    pairs = [(x, range(-x.ndim, 0) if isinstance(x, Grid) else None) for x in operands]
    chunking, fitted = aligned(pairs)
    meta = _tried(function, operands)
    if type(meta) is tuple:
        return tuple(
            elementwise(partial(_picked, function, i), *operands) for i in range(len(meta))
        )
    dtypes = [None if labels is None else x.dtype for x, labels in pairs]
    if dtype is None:
        dtype = meta.dtype
        if dtype.kind in "SU":
            dtype = common_dtype(dtype, *(one for one in dtypes if one is not None))
    kept = dict(sorted(chunking.items(), key=operator.itemgetter(0)))
    return blockwise(
        partial(_applied, function, dtypes, np.dtype(dtype)), kept, fitted, dtype, meta
    )


def cast(x: Grid, dtype: np.dtype[Any]) -> Grid:
    """Convert the elements to another dtype."""
    if x.dtype.hasobject and dtype.kind in "mM" and np.datetime_data(dtype)[0] == "generic":
        raise DeclinedTypeError(f"astype: converting objects needs a unit, as in '{dtype}[us]'")
    if x.dtype == dtype and x.dtype.metadata == dtype.metadata:
        return x
    made: Grid = elementwise(operator.methodcaller("astype", dtype), x, dtype=dtype)
    return made
