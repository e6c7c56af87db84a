# SPDX-License-Identifier: Apache-2.0
"""NumPy's reductions and scans for chunks of any type.

A statistic has three steps: `start` makes a partial result from a chunk, `merge` makes one from
several, and `finish` makes the final chunk. All of them keep the reduced axes.
"""

import functools
import math
import operator
from collections.abc import Sequence
from functools import partial
from typing import Any

import numpy as np

from tessera._graph.tasks import ChunkIndex, task
from tessera._runtime.errors import DeclinedTypeError
from tessera._serialize.tokens import tokenize
from tessera.array._base.chunk_types import as_chunk, concatenated, is_scipy
from tessera.array._functions.apply import quietly
from tessera.array._grid.blockwise import cast, elementwise, sample_of
from tessera.array._grid.grid import Grid, replaced
from tessera.array._grid.indexing import along, basic
from tessera.array._grid.moves import reshape
from tessera.array._grid.trees import partials, tree

PAIRWISE: dict[str, Any] = {
    "sum": operator.add,
    "prod": operator.mul,
    "min": np.minimum,
    "max": np.maximum,
    "any": np.logical_or,
    "all": np.logical_and,
}


def densified(x: Any) -> Any:
    """Return a small sparse result as a NumPy array."""
    return np.asarray(x.todense()) if hasattr(x, "todense") else x


def _with_values(matrix: Any, change: Any) -> Any:
    """Apply a function to the stored values of a SciPy matrix."""
    made = matrix.tocoo(copy=True)
    made.sum_duplicates()
    made.data = change(made)
    return made


def _fold_scipy(name: str, chunk: Any, axes: tuple[int, ...]) -> Any:
    """SciPy has few reductions, and cannot keep axes. The results are NumPy arrays."""
    if name in ("any", "all"):
        count = _fold_scipy("sum", chunk != 0, axes)
        return count > 0 if name == "any" else count == math.prod(chunk.shape[a] for a in axes)
    if name == "nansum":
        name, chunk = "sum", _with_values(chunk, lambda x: np.where(np.isnan(x.data), 0, x.data))
    chunk = chunk if hasattr(chunk, name) else chunk.tocsr()
    if not hasattr(chunk, name):
        raise DeclinedTypeError(f"{name}: SciPy's sparse matrices do not have this reduction")
    made = densified(getattr(chunk, name)(axis=axes[0] if len(axes) < chunk.ndim else None))
    return np.asarray(made).reshape([1 if a in axes else n for a, n in enumerate(chunk.shape)])


def _fold(name: str, chunk: Any, axes: tuple[int, ...]) -> Any:
    if is_scipy(chunk):
        return _fold_scipy(name, chunk, axes)
    if name in ("nanmin", "nanmax") and type(chunk) is np.ndarray and not chunk.dtype.hasobject:
        return getattr(np, f"f{name[3:]}").reduce(chunk, axes, keepdims=True)  # without a warning
    return getattr(np, name)(chunk, axis=axes[0] if len(axes) == 1 else axes, keepdims=True)


class _Fold:
    """A reduction whose partial results are reduced in the same way."""

    def __init__(self, name: str, axes: tuple[int, ...], ddof: float = 0) -> None:
        self.name, self.axes, self.ddof = name, axes, ddof
        self.prefix = "nan" if name.startswith("nan") else ""

    def _is_empty(self, chunk: Any) -> bool:
        return not all(chunk.shape[axis] for axis in self.axes)

    def start(self, chunk: Any) -> Any:
        has_no_value = self.name.endswith(("min", "max")) and self._is_empty(chunk)
        return None if has_no_value else _fold(self.name, chunk, self.axes)

    def merge(self, parts: Sequence[Any]) -> Any:
        is_extreme = self.name in ("nanmin", "nanmax")
        return self._merged(self.name if is_extreme else self.name.removeprefix("nan"), parts)

    def _merged(self, name: str, parts: Sequence[Any]) -> Any:
        """Sparse arrays with different fill values cannot be joined, but they can be added."""
        if name in PAIRWISE and not all(isinstance(x, np.ndarray) for x in parts):
            return functools.reduce(PAIRWISE[name], parts)
        return _fold(name, concatenated(parts, self.axes[0]), self.axes)

    def finish(self, part: Any) -> Any:
        return part


def _at_least_one(count: Any) -> Any:
    return count + (count == 0)


def _squared(x: Any) -> Any:
    return abs(x) ** 2 if x.dtype.kind == "c" else x * x


class _Mean(_Fold):
    """A partial result has the number of elements and their sum."""

    def _count(self, chunk: Any) -> Any:
        size = math.prod(chunk.shape[axis] for axis in self.axes)
        if np.ma.isMaskedArray(chunk):
            size = chunk.count(self.axes, keepdims=True)
        if not self.prefix or chunk.dtype.kind not in "fcO":
            return size
        return size - _unmasked(_fold("sum", chunk != chunk, self.axes))

    def start(self, chunk: Any) -> Any:
        return self._count(chunk), _fold(f"{self.prefix}sum", chunk, self.axes)

    def merge(self, parts: Sequence[Any]) -> Any:
        return sum(x[0] for x in parts), self._merged("sum", [x[1] for x in parts])

    def finish(self, part: Any) -> Any:
        return (part[1] / part[0]).astype(part[1].dtype)


def _unmasked(x: Any) -> Any:
    return x.filled(0) if np.ma.isMaskedArray(x) else x


class _Variance(_Mean):
    """A partial result also has the sum of the squared deviations from its own mean."""

    def _scipy_deviations(self, chunk: Any, mean: Any) -> Any:
        means = np.broadcast_to(mean, chunk.shape)
        stored = _with_values(chunk, lambda x: _squared(x.data - means[(x.row, x.col)[-x.ndim :]]))
        count = _fold("sum", _with_values(stored, lambda x: np.ones(x.nnz, int)), self.axes)
        zeros = math.prod(chunk.shape[axis] for axis in self.axes) - count
        return _fold(f"{self.prefix}sum", stored, self.axes) + zeros * _squared(mean)

    def start(self, chunk: Any) -> Any:
        count, total = super().start(chunk)
        mean = total / _at_least_one(count)
        if is_scipy(chunk):
            return count, total, self._scipy_deviations(chunk, mean)
        return count, total, _fold(f"{self.prefix}sum", _squared(chunk - mean), self.axes)

    def merge(self, parts: Sequence[Any]) -> Any:
        count, total = super().merge(parts)
        mean = total / _at_least_one(count)
        terms = [own + _squared(part / _at_least_one(n) - mean) * n for n, part, own in parts]
        return count, total, self._merged("sum", terms)

    def finish(self, part: Any) -> Any:
        count, total, squares = part
        variance = squares / ((count - self.ddof) * (count > self.ddof))
        made = variance**0.5 if self.name.endswith("std") else variance
        return made.astype(np.empty(0, total.dtype).real.dtype)


class _Position(_Fold):
    """A partial result has the length of one axis, its extremes, and their positions."""

    def _found(self, values: Any) -> Any:
        name = self.name.removeprefix("nan")
        if self.prefix and values.dtype.kind == "f":  # NumPy refuses lines that are all NaN
            extremes = _fold(self.name.replace("arg", ""), values, self.axes)
            name, values = "argmax", values == extremes
        if is_scipy(values):
            return _fold(name, values, self.axes)
        return np.expand_dims(densified(getattr(np, name)(values, axis=self.axes[0])), self.axes)

    def _extremes(self, values: Any) -> Any:
        return densified(_fold(self.name.replace("arg", ""), values, self.axes))

    def start(self, chunk: Any) -> Any:
        if self._is_empty(chunk):
            return None
        return chunk.shape[self.axes[0]], self._extremes(chunk), self._found(chunk)

    def merge(self, parts: Sequence[Any]) -> Any:
        (axis,), starts = self.axes, np.cumsum([0, *(x[0] for x in parts)])
        values = concatenated([x[1] for x in parts], axis)
        found = np.concatenate([x[2] + at for x, at in zip(parts, starts, strict=False)], axis)
        return (
            starts[-1],
            self._extremes(values),
            np.take_along_axis(found, self._found(values), axis),
        )

    def finish(self, part: Any) -> Any:
        _, extremes, found = part
        return (np.where(extremes != extremes, -1, found) if self.prefix else found).astype(np.intp)


STATISTICS = {
    "mean": _Mean,
    "var": _Variance,
    "std": _Variance,
    "argmin": _Position,
    "argmax": _Position,
}


def _start(statistic: _Fold, chunk: Any) -> Any:
    """The empty sum of Python objects is 0, which they may be unable to add."""
    is_skipped = chunk.dtype.hasobject and statistic._is_empty(chunk)
    return statistic.start(chunk), is_skipped


def _merge(statistic: _Fold, counts: Any, *results: Any) -> Any:
    parts = [part for part, is_skipped in results if part is not None and not is_skipped]
    return (statistic.merge(parts) if len(parts) > 1 else parts[0], False) if parts else results[0]


def _finish(statistic: _Fold, keepdims: bool, counts: Any, *results: Any) -> Any:
    if (part := _merge(statistic, counts, *results)[0]) is None:
        raise ValueError(f"{statistic.name}: there are no elements along the axes {statistic.axes}")
    made = statistic.finish(part)
    kept = tuple(size for axis, size in enumerate(made.shape) if axis not in statistic.axes)
    if not keepdims and not kept:
        made = densified(made)  # a single number is not sparse
    return made if keepdims else made.reshape(kept)


def reduced(name: str, x: Grid, axes: Any, keepdims: bool, ddof: float = 0) -> Grid:
    """Apply a reduction of the engine's table. If `axes` is None, all axes are reduced."""
    plain, axes = name.removeprefix("nan"), tuple(range(x.ndim) if axes is None else sorted(axes))
    if name == "ptp":
        extremes = (reduced(one, x, axes, keepdims) for one in ("max", "min"))
        difference: Grid = elementwise(operator.sub, *extremes)
        return difference
    if name == "count_nonzero":
        return reduced("sum", cast(x, np.dtype(bool)), axes, keepdims)
    if not axes:
        return reduced(name, basic(x, [None]), [0], False, ddof)
    if plain.startswith("arg") and len(axes) > 1:
        if len(axes) < x.ndim:
            raise TypeError(f"{name}: the axis must be an integer or None, not {axes}")
        return basic(reduced(name, reshape(x, (-1,)), None, False), [None] * (x.ndim * keepdims))
    if plain in ("mean", "var", "std") and x.dtype.kind in "biu":
        x = cast(x, np.dtype(float))
    elif name in ("any", "all") and x.dtype.hasobject:
        x = cast(x, np.dtype(bool))
    statistic = STATISTICS.get(plain, _Fold)(name, axes, ddof)
    start, finish = partial(_start, statistic), partial(_finish, statistic, keepdims)
    with quietly():
        trial = type(statistic)(name, axes)
        meta = _finish(trial, keepdims, (), start(sample_of(x)))
    merge = partial(_merge, statistic)
    return tree(
        partials(start, axes, x),
        axes,
        merge,
        finish,
        dtype=meta.dtype,
        meta=meta,
        keepdims=keepdims,
    )


def _scanned(name: str, axis: int, chunk: Any, *before: Any) -> Any:
    """Scan a chunk, starting from the total of the chunks before it."""
    made = getattr(np, name)(concatenated([*before, chunk], axis), axis=axis)
    return made[along(axis, slice(before[0].shape[axis], None))] if before else made


def _total(axis: int, scanned: Any, *before: Any) -> Any:
    """Under a mask, NumPy leaves the total of the elements that are not masked."""
    if before and scanned.shape[axis] == 0:
        return before[0]
    last = scanned[along(axis, slice(-1, None))].copy()
    return last.data if np.ma.isMaskedArray(last) else last


class _Scan:
    """Builds the tasks of a scan, one line of chunks at a time."""

    def __init__(self, name: str, grid: Grid, axis: int) -> None:
        self.function, self.grid, self.axis = partial(_scanned, name, axis), grid, axis
        self.name = tokenize(name, grid, axis)
        self.tasks: dict[ChunkIndex, Any] = {}

    def __dask_tokenize__(self) -> str:
        return self.name

    def __call__(self, index: ChunkIndex) -> Any:
        before: list[Any] = []
        for i in range(0 if index in self.tasks else self.grid.numblocks[self.axis]):
            own = replaced(index, self.axis, i)
            key = f"scan-{self.name}-{own}"
            self.tasks[own] = task(key, self.function, self.grid.block(own), *before)
            before = [task(f"{key}-total", _total, self.axis, self.tasks[own], *before)]
        return self.tasks[index]


def scanned(name: str, x: Grid, axis: int) -> Grid:
    """Apply "cumsum" or "cumprod"."""
    if is_scipy(x.meta):
        raise DeclinedTypeError(
            f"{name}: the result would be dense; convert the sparse chunks with map_blocks"
        )
    meta = as_chunk(_scanned(name, axis, sample_of(x)), x.dtype)
    return Grid(x.chunks, meta.dtype, meta, _Scan(name, x, axis), [x])
