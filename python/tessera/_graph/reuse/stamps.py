# SPDX-License-Identifier: Apache-2.0
"""Fails a compute if a local source changes between two of its parts that read it.

The engine compares the passes of one program. A compute with delayed calls or unknown sizes has
several programs, and each would accept the source as it finds it. Such a compute therefore notes a
*stamp* of the source before its first reader starts, and compares it around the later ones.
"""

from __future__ import annotations

import contextlib
import os
from collections.abc import Hashable, Iterable, Iterator, Sequence
from typing import Any

from tessera import _core
from tessera._graph.expressions import handles_of
from tessera._graph.scheduling import Scheduling
from tessera._runtime.errors import FormatError
from tessera._util.file_version import version_of
from tessera._util.thresholds import threshold
from tessera._util.warnings import warn

FILES_MAX = threshold(2**15)  # of a Zarr array, since a compute may read only a few of its chunks
ZARR_DOCUMENTS = ("zarr.json", ".zarray", ".zattrs")

Stamp = dict[str, Hashable]  # the versions of files, by their paths


def _paths(locations: Iterable[bytes]) -> set[str]:
    return {os.fsdecode(one) for some in locations for one in some.split(b"\0")}


def local_sources(arrays: Sequence[Any], how: Scheduling, *, in_part: bool = False) -> set[str]:
    """Return the paths of the files and Zarr arrays that a later plan would read in a new version.

    It tells the stamps of the compute which Zarr arrays are read only in part. With `in_part`, all are.
    """
    own = [part for x in arrays for part in (_core.selection_operands(x) or [x])[:2]]
    own = list(map(_core.alias, own))
    found = {path for handle in handles_of(own, how) for path in handle.files}
    stores = _paths(map(_core.zarr_sources, own))
    whole = () if in_part else _paths(map(_core.whole_zarr_sources, own))
    how.memo.stamps.read_in_part |= stores.difference(whole)
    return set(filter(os.path.isabs, found | stores))


def _stamp_of(source: str) -> Stamp | None:
    """Return None for a directory with too many files, and if there is nothing at the path.

    A file that was removed has no other version, and a library that has it open may read on.
    """
    if not os.path.isdir(source):
        return None if (version := version_of(source)) is None else {source: version}
    paths, folders = list[str](), [source]
    while folders:
        with contextlib.suppress(OSError), os.scandir(folders.pop()) as entries:
            for entry in entries:
                (folders if entry.is_dir(follow_symlinks=False) else paths).append(entry.path)
                if len(paths) + len(folders) > FILES_MAX:
                    return None
    return {path: version_of(path) for path in paths}


def _differs(old: Stamp, new: Stamp) -> bool:
    """A Zarr array may get other attributes, and may grow by whole chunks."""
    changed = {path for path in old.keys() | new.keys() if old.get(path) != new.get(path)}
    documents = {path for path in changed if os.path.basename(path) in ZARR_DOCUMENTS}
    return any(path in old for path in changed - documents) if documents else bool(changed)


class Stamps:
    """The stamps that one compute has noted."""

    def __init__(self) -> None:
        self._noted: dict[str, Stamp | None] = {}
        self.read_in_part: set[str] = set()  # others may write to the rest of these

    def __bool__(self) -> bool:
        return bool(self._noted)

    def note(self, sources: Iterable[str]) -> None:
        self._noted |= {one: _stamp_of(one) for one in sources if one not in self._noted}

    def _check(self, sources: Iterable[str]) -> None:
        for source in sources:
            old = self._noted[source]
            if old is None or not _differs(old, _stamp_of(source) or old):
                continue
            change = f"compute: {source} changed between two passes over it"
            if source not in self.read_in_part:
                raise FormatError(change)
            self._noted[source] = None
            warn(
                f"{change}; the results mix both versions if it has read any of the changed chunks"
            )

    @contextlib.contextmanager
    def reading(self, sources: set[str], *, writes: bool = False) -> Iterator[None]:
        """Surround a program that reads `sources`. If it `writes`, it may change any source itself."""
        known = sorted(sources & self._noted.keys())
        self._check(known)
        yield
        if writes:
            self._noted.clear()
        else:
            self._check(known)
