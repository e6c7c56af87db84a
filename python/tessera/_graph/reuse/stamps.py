# SPDX-License-Identifier: Apache-2.0
"""Fails a compute if a source changes between two of its parts that read it.

The engine compares the passes of one program. A compute with delayed calls or unknown sizes has
several programs, and each would accept the source as it finds it. Such a compute therefore notes a
*stamp* of the source before its first reader starts, and compares it around the later ones.

If the engine reads a Zarr array or NetCDF files, the stamp has only the chunks or files that later
programs need, so others may write to the rest. The stamp of any other source has all its files.
"""

import contextlib
import os
from collections.abc import Iterable, Iterator, Sequence
from typing import Any, NamedTuple

import numpy as np

from tessera import _core
from tessera._graph.expressions import handles_of
from tessera._graph.scheduling import Scheduling, without_passes
from tessera._runtime.errors import FormatError
from tessera._util.file_version import version_of
from tessera._util.urls import split_url

ZARR_DOCUMENTS = ("zarr.json", ".zarray", ".zattrs")
CHUNK_VERSION = np.dtype([("source", "i8"), ("id", "u8"), ("version", "u8")])  # tess_chunk_version

Stamp = dict[str, int]  # hashes of the versions of files, by their paths


class Source(NamedTuple):
    """A source that a later plan would read in a new version."""

    location: str
    has_chunk_versions: bool  # the engine reads it, and accepts new values


def _plannable(arrays: Sequence[Any]) -> list[Any]:
    """A selection stands for its operands, because planning it would count its elements."""
    return [_core.alias(one) for x in arrays for one in (_core.selection_operands(x) or [x])[:2]]


def sources_of(arrays: Sequence[Any], how: Scheduling) -> set[Source]:
    own = _plannable(arrays)
    files = (path for handle in handles_of(own, how) for path in handle.files)
    stores = (one for x in own for one in _core.changeable_sources(x).split(b"\0")[:-1])
    return {
        *(Source(path, False) for path in files if os.path.isabs(path)),
        *(Source(os.fsdecode(location), True) for location in stores),
    }


def _chunk_versions(stores: Sequence[Source], arrays: Sequence[Any], how: Scheduling) -> Any:
    """Return the present versions of the chunks that a plan of the arrays reads from the stores."""
    if not stores or not arrays:
        return np.empty(0, CHUNK_VERSION)
    locations = b"\0".join(os.fsencode(one.location) for one in stores)
    asked = how.session, tuple(_plannable(arrays)), locations
    found = without_passes(how.disabled, how.session, _core.chunk_versions, *asked)
    return np.frombuffer(found, CHUNK_VERSION)


def _stamp_of(source: str) -> Stamp | None:
    """Return None if there is nothing at the path.

    A file that was removed has no other version, and a library that has it open may read on.
    """
    if not os.path.isdir(source):
        return None if (version := version_of(source)) is None else {source: hash(version)}
    paths = (os.path.join(folder, name) for folder, _, names in os.walk(source) for name in names)
    return {path: hash(version_of(path)) for path in paths}


def _differs(old: Stamp, new: Stamp) -> bool:
    """A Zarr array may get other attributes, and may grow by whole chunks."""
    changed = {path for path in old.keys() | new.keys() if old.get(path) != new.get(path)}
    documents = {path for path in changed if os.path.basename(path) in ZARR_DOCUMENTS}
    return any(path in old for path in changed - documents) if documents else bool(changed)


def _changed(source: Source) -> FormatError:
    location = source.location
    name = location.partition("?")[0] if split_url(location).scheme else location
    if source.has_chunk_versions and os.path.isfile(name):
        name += ", or a file that was opened with it,"
    return FormatError(f"compute: {name} changed between two passes over it")


class Stamps:
    """The stamps that one compute has noted."""

    def __init__(self) -> None:
        self._noted: dict[Source, Stamp | None] = {}  # None for those with versions of chunks
        self._chunks = np.empty(0, CHUNK_VERSION)  # sorted by id

    def __bool__(self) -> bool:
        return bool(self._noted)

    def __contains__(self, source: Source) -> bool:
        return source in self._noted

    def note(self, sources: set[Source], plans: Iterable[Sequence[Any]], how: Scheduling) -> None:
        """Note what `plans`, which are lists of arrays, read of the sources. Earlier notes stay."""
        for one in sources.difference(self._noted):
            self._noted[one] = None if one.has_chunk_versions else _stamp_of(one.location)
        if stores := [one for one in sources if one.has_chunk_versions]:
            found = [_chunk_versions(stores, arrays, how) for arrays in plans]
            chunks = np.concatenate([self._chunks, *found])
            self._chunks = chunks[np.unique(chunks["id"], return_index=True)[1]]

    def _check_files(self, sources: Iterable[Source]) -> None:
        for one in sources:
            old = self._noted[one]
            if old is not None and _differs(old, _stamp_of(one.location) or old):
                raise _changed(one)

    def _check_chunks(
        self, sources: Iterable[Source], arrays: Sequence[Any], how: Scheduling
    ) -> None:
        if not self._chunks.size:
            return
        stores = [one for one in sources if one.has_chunk_versions]
        new = _chunk_versions(stores, arrays, how)
        old = self._chunks.take(self._chunks["id"].searchsorted(new["id"]), mode="clip")
        changed = new["source"][(old["id"] == new["id"]) & (old["version"] != new["version"])]
        if changed.size:
            raise _changed(stores[changed[0]])

    @contextlib.contextmanager
    def reading(
        self, sources: set[Source], arrays: Sequence[Any], how: Scheduling, *, writes: bool = False
    ) -> Iterator[None]:
        """Surround a program of `arrays`. If it `writes`, it may change any source itself.

        Chunks are compared only once, because each takes a request on a server.
        """
        known = sorted(sources & self._noted.keys())
        self._check_files(known)
        if writes:
            self._check_chunks(known, arrays, how)
        yield
        if writes:
            Stamps.__init__(self)
        else:
            self._check_files(known)
            self._check_chunks(known, arrays, how)
