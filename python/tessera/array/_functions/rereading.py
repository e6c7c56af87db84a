# SPDX-License-Identifier: Apache-2.0
"""Arrays that the engine reads in place of another library, for as long as their file is unchanged.

The engine refuses a file that has changed, whereas programs may rely on the other library reading on.
Such an array is therefore the result of a function that returns its input. Each plan replaces that
function, by the input or by the other library's array (_translate/expansion.py).
"""

from __future__ import annotations

import weakref
from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Any, NamedTuple

from tessera._serialize.registry import registered
from tessera._util.locations import state_of
from tessera.array._functions.apply import Task, apply

if TYPE_CHECKING:
    from tessera.array._classes.array import Array


class Rereading(NamedTuple):
    """A file as it was before the engine opened it, and how to read it in given chunks otherwise."""

    path: str
    state: object
    read: Callable[[Any], Array]

    def is_needed(self) -> bool:
        return state_of(self.path) != self.state


# These are not arguments of the kernels, so that they are never pickled or fingerprinted.
_rereadings = weakref.WeakKeyDictionary[Any, Rereading]()


@registered
def _run_identity(task: Task) -> list[Any]:
    return task.blocks


def with_rereading(x: Array, rereading: Rereading) -> Array:
    """Return an array that is `x` until the file changes."""
    _rereadings[kernel := partial(_run_identity)] = rereading
    return apply(kernel, [x], [(x.dtype, x.chunks)])[0]


def rereading_of(kernel: Any) -> Rereading | None:
    return _rereadings.get(kernel) if type(kernel) is partial else None
