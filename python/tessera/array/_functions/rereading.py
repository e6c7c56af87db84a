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
from tessera._util.file_version import FileVersion, version_of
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


class FileCondition:
    """A condition on local files: that `holds`, or else that they change after this call."""

    def __init__(self, paths: Iterable[str], holds: Condition | None = None) -> None:
        self.paths, self._holds = list(paths), holds
        self._opened = self._planned = self._versions()

    def _versions(self) -> list[FileVersion | None]:
        return list(map(version_of, self.paths))

    def __call__(self, planning: Planning) -> bool:
        self._planned = now = self._versions()
        return now != self._opened if self._holds is None else self._holds(planning)

    def follow(self, paths: Iterable[str]) -> list[FileVersion | None]:
        """Take other files for the running plan, and return their versions."""
        self.paths = list(paths)
        self._planned = self._versions()
        return self._planned

    def has_changed_since_plan(self) -> bool:
        """A file that was removed has not changed, since a library may still have it open."""
        pairs = zip(self._versions(), self._planned, strict=False)
        return any(now is not None and now != planned for now, planned in pairs)


def files_change(locations: Iterable[str]) -> Condition | None:
    """Return the condition that a local file among `locations` changes, or None if there is none.

    Call it before the engine opens the files.
    """
    paths = dict.fromkeys(filter(os.path.isabs, map(location_of, locations)))
    return FileCondition(paths) if paths else None


class Rereading(NamedTuple):
    """When a plan needs another reader, and how that reads given chunks.

    `renew` returns the engine's array anew if that depends on the plan or on the library's settings.
    It may decline.
    `recovers` is the class of the engine's errors after which the library reads.
    """

    condition: Condition | None
    read: Callable[[Any], Array]
    renew: Callable[[Planning, Any], Array | None] | None = None
    recovers: type[FormatError] = FormatError
    is_refused: bool = False

    def replacement(self, planning: Planning, chunks: Any) -> Array | None:
        """Return the array that a plan reads in place of the one that was opened, if any."""
        holds = self.condition is not None and self.condition(planning)
        if not self.is_refused and not holds:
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


def file_condition_of(kernel: Any) -> FileCondition | None:
    condition = rereading.condition if (rereading := rereading_of(kernel)) else None
    return condition if isinstance(condition, FileCondition) else None


def switch_to_library(kernel: Any, error: FormatError) -> bool:
    """Let the other library read from now on. Returns False if there is none, or it already does."""
    rereading = rereading_of(kernel)
    if rereading is None or rereading.is_refused or not isinstance(error, rereading.recovers):
        return False
    _rereadings[kernel] = rereading._replace(is_refused=True)
    return True
