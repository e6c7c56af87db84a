# SPDX-License-Identifier: Apache-2.0
"""The chunks that a grouped reduction has on Dask. They depend on the method that flox chooses."""

import itertools
import math
import sys
from collections.abc import Sequence
from typing import Any

import numpy as np
import pandas as pd  # type: ignore[import-untyped]

import tessera.array  # noqa: F401 - before its modules
from tessera import _core
from tessera._runtime.chunk_sizes import largest, total
from tessera.array._base.auto_chunks import Axis
from tessera.array._chunking.axes import (
    common,
    whole,
)
from tessera.array._chunking.calls import Call
from tessera.array._chunking.selections import SMALL_CHUNK_BYTES, selected
from tessera.array._ops.creation.filled import zeros

# flox takes time for each chunk and each group to choose a method. With more, the groups are whole,
# unless the result is large.
LARGE_BYTES = 2**27
PLANNED_MAX = 2**14
PLANNED_LABELS_MAX = 2**22


def _at_group_borders(codes: Any, chunks: Sequence[Axis], is_forced: bool) -> Sequence[Axis]:
    """For sorted groups, flox first moves the chunk borders a little."""
    move = sys.modules["flox"].rechunk_for_blockwise
    return tuple(move(zeros(codes.shape, chunks=chunks), -1, codes, force=is_forced)[1].chunks)


def _has_one_group_in_each(codes: Any, chunks: Sequence[Axis]) -> bool:
    if codes.shape != (total(chunks[0]),):
        return False
    if largest(chunks[0]) == 1:
        return True
    return bool(np.isin(np.flatnonzero(np.diff(codes)) + 1, np.cumsum(chunks[0])).all())


def _cohorts(
    codes: Any, chunks: Sequence[Axis], count: int, method: str | None, is_large: bool
) -> list[Any]:
    """Return the groups that flox computes together, or no list if that is all of them."""
    find = getattr(sys.modules.get("flox.core"), "find_group_cohorts", None)
    if find is None or max(count, math.prod(map(len, chunks))) > PLANNED_MAX:
        if not is_large:
            return []
        if find is None or _has_one_group_in_each(codes, chunks):
            return [[group] for group in range(count)]
    if not 0 < math.prod(map(total, chunks)) <= PLANNED_LABELS_MAX or codes.max() < 0:
        return []
    if codes.shape == (total(chunks[0]),) and method != "cohorts" and (np.diff(codes) >= 0).all():
        chunks = _at_group_borders(codes, chunks, method == "blockwise")
    chosen, found = find(codes, chunks, pd.RangeIndex(count), method == "cohorts")
    return [] if (method or chosen) == "map-reduce" else list(found.values())


def _of_groups(cohorts: list[Any], count: int) -> Axis:
    order = list(itertools.chain.from_iterable(cohorts))
    sizes = tuple(map(len, cohorts)) or (count,)
    if order != sorted(order):
        sizes = selected(sizes, len(order))
    return sizes if total(sizes) == count else selected(sizes, count)


def is_map_reduce(method: str | None, x: Any, codes: Any, count: int, axes: Sequence[int]) -> bool:
    """Whether flox would give each chunk a partial result for all groups, even for empty ones."""
    if isinstance(codes, _core.Array) or len(axes) != codes.ndim or method == "map-reduce":
        return True
    return not _cohorts(codes, x.chunks[-codes.ndim :], count, method, is_large=False)


def grouped(method: str | None, call: Call, made: Any) -> Sequence[Axis]:
    """The rule of a function of an array, its codes, the number of groups and the reduced axes."""
    x, codes, count, axes = call.args[:4]
    is_lazy = isinstance(codes, _core.Array)
    chunks = common([x.chunks, codes.chunks]) if is_lazy else x.chunks
    is_planned = not is_lazy and len(axes) == codes.ndim > 0 and method != "map-reduce"
    is_large = made.nbytes > max(LARGE_BYTES, count * SMALL_CHUNK_BYTES)
    cohorts = _cohorts(codes, chunks[-codes.ndim :], count, method, is_large) if is_planned else []
    kept = [sizes for axis, sizes in enumerate(chunks) if axis not in axes]
    return common([whole(made.shape), [*kept, _of_groups(cohorts, count)]])
