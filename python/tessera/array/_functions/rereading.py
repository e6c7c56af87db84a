# SPDX-License-Identifier: Apache-2.0
"""Arrays that the engine reads in place of another library, for as long as it can.

The engine refuses a file that has changed and a chunk that violates its format, whereas programs may
rely on the other library reading on. Such an array is therefore the result of a function that returns
its input. Each plan replaces that function, by the input or by the other library's array
(_translate/expansion.py).
"""

from __future__ import annotations

import contextlib
import os
import weakref
from collections.abc import Callable, Iterable
from functools import partial
from typing import TYPE_CHECKING, Any, NamedTuple

from tessera import _core
from tessera._runtime.errors import FormatError
from tessera._runtime.fast_paths import DeclinedError
from tessera._runtime.limits import CHUNK_OBJECTS_MAX
from tessera._serialize.registry import registered
from tessera._util.file_version import version_of
from tessera._util.locations import location_of
from tessera.array._base.encoded import encoded, stored
from tessera.array._functions.apply import Task, apply

if TYPE_CHECKING:
    from tessera.array._classes.array import Array


class Planning(NamedTuple):
    """The compute that is being planned."""

    session: _core.Session
    can_run_python: Callable[[], bool]
    workers: int | None = None  # the program's limit on the tasks that run at once


Condition = Callable[[Planning], bool]


def files_change(locations: Iterable[str]) -> Condition | None:
    """Return the condition that a local file among `locations` changes, or None if there is none.

    Call it before the engine opens the files.
    """
    paths = filter(os.path.isabs, map(location_of, locations))
    versions = {path: version_of(path) for path in paths}

    def has_changed(planning: Planning) -> bool:
        return any(version_of(path) != version for path, version in versions.items())

    return has_changed if versions else None


class Rereading(NamedTuple):
    """When a plan needs another reader, and how that reads given chunks.

    `renew` returns the engine's array anew if the library's settings have changed, and may decline.
    `recovers` is the class of the engine's errors after which the library reads.
    """

    condition: Condition | None
    read: Callable[[Any], Array]
    renew: Callable[[Planning, Any], Array | None] | None = None
    recovers: type[FormatError] = FormatError
    is_refused: bool = False

    def replacement(self, planning: Planning, chunks: Any) -> Array | None:
        """Return the array that a plan reads in place of the one that was opened, if any."""
        if not self.is_refused and not (self.condition is not None and self.condition(planning)):
            with contextlib.suppress(DeclinedError):
                return None if self.renew is None else self.renew(planning, chunks)
        return self.read(chunks)


# These are not arguments of the kernels, so that they are never pickled or fingerprinted.
_rereadings = weakref.WeakKeyDictionary[Any, Rereading]()


@registered
def _run_identity(task: Task) -> list[Any]:
    return task.blocks


def with_rereading(x: Array, rereading: Rereading) -> Array:
    """Return an array that is `x` unless the condition holds. Without one, it is `x` itself."""
    has_too_many_chunks = max(x.numblocks, default=0) > CHUNK_OBJECTS_MAX  # for a reader in Python
    if rereading.condition is None or has_too_many_chunks:
        return x
    if x._encoded is not None:
        return encoded(with_rereading(stored(x), rereading), x.dtype)
    _rereadings[kernel := partial(_run_identity)] = rereading
    return apply(kernel, [x], [(x.dtype, x.chunks)])[0]


def rereading_of(kernel: Any) -> Rereading | None:
    return _rereadings.get(kernel) if type(kernel) is partial else None


def switch_to_library(kernel: Any, error: FormatError) -> bool:
    """Let the other library read from now on. Returns False if there is none, or it already does."""
    rereading = rereading_of(kernel)
    if rereading is None or rereading.is_refused or not isinstance(error, rereading.recovers):
        return False
    _rereadings[kernel] = rereading._replace(is_refused=True)
    return True
