# SPDX-License-Identifier: Apache-2.0
"""Arrays that the engine reads in place of another library, for as long as it can.

The engine refuses a file that has changed and a chunk that violates its format, whereas programs may
rely on the other library reading on. Such an array is therefore the result of a function that returns
its input. Each plan replaces that function, by the input or by the other library's array
(_translate/expansion.py).
"""

from __future__ import annotations

import os
import weakref
from collections.abc import Callable, Iterable
from functools import partial
from typing import TYPE_CHECKING, Any, NamedTuple

from tessera._runtime.limits import CHUNK_OBJECTS_MAX
from tessera._serialize.registry import registered
from tessera._util.locations import location_of, state_of
from tessera.array._functions.apply import Task, apply

if TYPE_CHECKING:
    from tessera.array._classes.array import Array


def states_of(locations: Iterable[str]) -> dict[str, object]:
    """Return the states of the local files among some paths and URLs, by their absolute paths."""
    return {path: state_of(path) for path in map(location_of, locations) if os.path.isabs(path)}


class Rereading(NamedTuple):
    """Files as they were before the engine opened them, and how else to read given chunks."""

    states: dict[str, object]
    read: Callable[[Any], Array]
    is_refused: bool = False

    def is_needed(self) -> bool:
        return self.is_refused or any(
            state_of(path) != state for path, state in self.states.items()
        )


# These are not arguments of the kernels, so that they are never pickled or fingerprinted.
_rereadings = weakref.WeakKeyDictionary[Any, Rereading]()


@registered
def _run_identity(task: Task) -> list[Any]:
    return task.blocks


def with_rereading(x: Array, rereading: Rereading) -> Array:
    """Return an array that is `x` until one of its local files changes."""
    has_too_many_chunks = max(x.numblocks, default=0) > CHUNK_OBJECTS_MAX  # for a reader in Python
    if not rereading.states or has_too_many_chunks:
        return x
    _rereadings[kernel := partial(_run_identity)] = rereading
    return apply(kernel, [x], [(x.dtype, x.chunks)])[0]


def rereading_of(kernel: Any) -> Rereading | None:
    return _rereadings.get(kernel) if type(kernel) is partial else None


def switch_to_library(kernel: Any) -> bool:
    """Let the other library read from now on. Returns False if there is none, or it already does."""
    rereading = rereading_of(kernel)
    if rereading is None or rereading.is_refused:
        return False
    _rereadings[kernel] = rereading._replace(is_refused=True)
    return True
