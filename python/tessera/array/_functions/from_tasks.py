# SPDX-License-Identifier: Apache-2.0
"""Expressions whose chunks are the results of delayed calls."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import numpy as np

from tessera._graph.delayed import Delayed
from tessera._graph.early import Early
from tessera._graph.task_graph import TaskGraph
from tessera._graph.tasks import ChunkIndex
from tessera._util import hooks
from tessera.array._base.calls import make
from tessera.array._base.chunks import Sizes
from tessera.array._functions.marshal import MaskedType, plain_type


def from_tasks(name: str, block: Callable[[ChunkIndex], Delayed], chunks: Sizes, kind: Any) -> Any:
    """Return an array whose chunk `index` is the result of `block(index)`.

    `kind` is a dtype of fixed size or a MaskedType. `name` identifies the calls in tokens.
    """
    counts, parts = tuple(map(len, chunks)), []
    meta = np.ma.MaskedArray if isinstance(kind, MaskedType) else None
    for index in np.ndindex(counts):
        (graph := TaskGraph()).add(call := block(index))
        call = Delayed(Early(call)) if len(graph.arrays) > 32 else call
        shape = [sizes[i] for sizes, i in zip(chunks, index, strict=True)]
        parts.append(hooks.array.from_delayed(call, shape, plain_type(kind), meta))

    def joined(arrays: list[Any]) -> Any:
        return make.block(arrays, counts).rechunk(chunks) if counts else arrays[0]

    if meta is None:
        return joined(parts)
    made = parts[0].like(joined([x.data for x in parts]), joined([x.mask for x in parts]))
    made.fill_value = kind.fill_value
    return made
