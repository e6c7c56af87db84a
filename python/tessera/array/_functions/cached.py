# SPDX-License-Identifier: Apache-2.0
"""The wrapper around a kernel while Dask's opportunistic cache is active.

A result is kept under its function, its place and the contents of its inputs.
"""

from collections.abc import Hashable, Iterable, Sequence
from typing import Any

from tessera._graph.results import Recall
from tessera._serialize.tokens import key_of
from tessera.array._functions.apply import Kernel, Task
from tessera.array._functions.watched import wrapper


def _copies(chunks: Iterable[Any]) -> list[Any]:
    """The function, its readers and the engine may all use the memory of a chunk again."""
    return [x.copy() if hasattr(type(x), "copy") else x for x in chunks]


@wrapper
def run_cached(kernel: Kernel, name: Hashable, recall: Recall, task: Task) -> Sequence[Any]:
    """Run a kernel, unless `recall` has its results."""
    key = name, task.number, repr(task.region), key_of(task.blocks)
    return _copies(recall(key, lambda: _copies(kernel(task))))
