# SPDX-License-Identifier: Apache-2.0
"""Arrays whose chunks are the results of tasks in a graph, as in `Array(graph, name, chunks)`."""

from __future__ import annotations

import itertools
import math
from typing import Any, NamedTuple

import numpy as np

from tessera import _core
from tessera._graph.delayed import Delayed, delayed
from tessera._graph.explicit import Lazy, Node, delayed_of, tasks_of
from tessera._graph.task_graph import TaskGraph
from tessera._serialize.tokens import given_name, with_name
from tessera._util import hooks
from tessera._util.warnings import warn
from tessera.array._base.chunks import normalize_chunks
from tessera.array._classes.array import Array
from tessera.array._objects.grid import Grid, array_of, bounded
from tessera.array._ops.io.store import from_delayed

NOT_STREAMED = (
    "Array: a task of the graph contains a chunk of another array instead of its key, so all chunks "
    "of the result will be held in memory at once"
)


def _same_array(graph: Any, keys: list[Any], chunks: Any, dtype: Any) -> Any:
    """Return the array whose chunks the keys only stand for, or None."""
    found: Any = None
    for key in keys:
        lazy = Lazy.of(graph.get(key))
        if lazy is None or lazy.index != key[1:] or (found is not None and lazy.value is not found):
            return None
        found = lazy.value
    return found.copy() if found.chunks == chunks and found.dtype == dtype else None


def _joined(parts: list[Any], counts: tuple[int, ...], axis: int = 0) -> Any:
    """Join arrays of one chunk each, which may have masks or unknown sizes."""
    if not counts:
        return parts[0]
    step = len(parts) // counts[0]
    rows = [
        _joined(parts[at : at + step], counts[1:], axis + 1) for at in range(0, len(parts), step)
    ]
    return hooks.array.concatenate(rows, axis) if len(rows) > 1 else rows[0]


def _declared_dtype(dtype: Any, meta: Any) -> np.dtype[Any]:
    kind = meta if isinstance(meta, type) else type(meta)
    if meta is not None and not issubclass(kind, (np.ndarray, np.generic, Array)):
        raise NotImplementedError(f"Array: chunks must be NumPy arrays, not {kind.__name__}")
    if dtype is None and (meta is None or isinstance(meta, type)):
        raise ValueError("Array: either dtype= or meta= is required")
    declared: np.dtype[Any] = np.dtype(meta.dtype if dtype is None else dtype)
    return declared


class _Declaration(NamedTuple):
    """What an array was made of, so that the sizes of its chunks can be declared again."""

    node: int
    blocks: list[Delayed]
    chunks: Any


def _of_blocks(blocks: list[Delayed], chunks: Any, dtype: Any, meta: Any) -> Any:
    counts = tuple(map(len, chunks))
    (graph := TaskGraph()).add(blocks)
    if any(isinstance(call[0], Node) and call[0].computes for call in graph.calls):
        warn(NOT_STREAMED)
        blocks = [bounded(block, calls_max=0) for block in blocks]  # a task cannot start a compute
    if _is_unsized(chunks) or np.ma.isMA(meta) or meta is np.ma.MaskedArray:
        pairs = zip(blocks, itertools.product(*chunks), strict=True)
        return _joined([from_delayed(bounded(x), size, dtype, meta) for x, size in pairs], counts)
    by_index = dict(zip(np.ndindex(counts), blocks, strict=True))
    return array_of(Grid(chunks, dtype, by_index.__getitem__))


def _is_unsized(chunks: Any) -> bool:
    return any(map(math.isnan, itertools.chain(*chunks)))


def array_from_graph(
    kind: type, graph: Any, name: str, chunks: Any, dtype: Any, meta: Any, shape: Any
) -> Any:
    """Return an instance of `kind` whose chunk (i, j, ...) is the task (name, i, j, ...)."""
    meta = getattr(meta, "_meta", meta)
    dtype = _declared_dtype(dtype, meta)
    if (
        type(chunks) in (list, tuple)
        and all(np.iterable(axis) for axis in chunks)
        and _is_unsized(chunks)
    ):
        chunks = tuple(map(tuple, chunks))
    else:
        chunks = normalize_chunks(chunks, shape, dtype=dtype)
    keys, graph = list(itertools.product([name], *(range(len(x)) for x in chunks))), tasks_of(graph)
    made, blocks = _same_array(graph, keys, chunks, dtype), None
    if made is None:
        blocks = delayed_of(graph, keys, what="Array")
        made = _of_blocks(blocks, chunks, dtype, meta)
    if kind is not Array:
        if not isinstance(made, _core.Array):
            raise NotImplementedError(f"{kind.__name__}: a subclass cannot have masks or objects")
        _core.replace(own := _core.backed(kind, None), made)
        made = own
    if blocks is not None and isinstance(made, _core.Array):
        made._declaration = _Declaration(made._node, blocks, chunks)  # type: ignore[attr-defined]
    return with_name(made, name)


def _declaration_of(x: Array) -> _Declaration | None:
    found = getattr(x, "_declaration", None)
    return found if found is not None and found.node == x._node else None


def declared_chunks(x: Array) -> Any:
    """Return the chunks of `x`. If a graph has declared unknown sizes, they are not computed."""
    return x.chunks if (found := _declaration_of(x)) is None else found.chunks


def declare_chunks(x: Array, chunks: Any) -> None:
    """Declare other sizes for the chunks of `x`, which stay the same. A compute checks them."""
    chunks, before = tuple(map(tuple, chunks)), declared_chunks(x)
    if tuple(map(len, chunks)) != tuple(map(len, before)):
        raise ValueError(f"_chunks: {chunks} has other numbers of chunks than {before}")
    if chunks == before:
        return
    if (found := _declaration_of(x)) is not None:
        blocks = found.blocks
    else:
        blocks = [delayed(Lazy(x.copy(), index).part()) for index in np.ndindex(x.numblocks)]
    name = given_name(x)
    _core.replace(x, _of_blocks(blocks, chunks, x.dtype, None))
    with_name(x, name)._declaration = _Declaration(x._node, blocks, chunks)
