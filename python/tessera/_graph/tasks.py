# SPDX-License-Identifier: Apache-2.0
"""Delayed calls that this package makes for chunks."""

from __future__ import annotations

from collections.abc import Callable, Hashable
from functools import partial
from typing import Any

import numpy as np

from tessera._graph.delayed import Delayed
from tessera._graph.snapshots import Captured
from tessera._graph.task_graph import Deferred

ChunkIndex = tuple[int, ...]


def task(key: Hashable, function: Callable[..., Any], *args: Any) -> Delayed:
    """Return a call that may run on a worker. Calls with equal keys run once in a compute.

    An argument is either a delayed value or a constant, which is neither copied nor traversed.
    """
    given = (x if isinstance(x, Deferred) else Captured(x, by_reference=True) for x in args)
    made = Delayed(partial(function), *given)
    made._key = key
    return made


def chunk_task(
    x: Any, index: ChunkIndex, otherwise: Callable[[ChunkIndex], Delayed] | None = None
) -> Delayed:
    """Return a delayed value for a chunk of an expression, as a NumPy array.

    If a function turns out to make chunks that it has not declared, so that the engine cannot hold
    them, `otherwise(index)` takes the place of this value.
    """
    return Delayed(partial(np.asarray), x.blocks[index])
