# SPDX-License-Identifier: Apache-2.0
"""Remembers which files existed before the run wrote them. It never changes a file.

A file that was listed counts as written once its size or time differs from the list, so the clock
of a file server does not matter for it. For other files, the time of the run's start decides.
"""

import contextlib
import hashlib
import os
import time
from collections.abc import Iterator
from pathlib import Path

CLOCK_OF_FILES = 5  # CLOCK_REALTIME_COARSE, for which Python has no name
ZARR_METADATA = ("zarr.json", ".zgroup", ".zarray")
HASHED_STORE_BYTES_MAX = 2**28  # a run may write little of a store, and its chunks show what

Stamp = tuple[int, int]  # the time of the last change, and the size


def now_ns() -> int:
    """Return the time that a file gets if it is written now."""
    return time.clock_gettime_ns(CLOCK_OF_FILES)


def is_zarr(path: Path | str) -> bool:
    """Whether a path is the folder of a Zarr array or group."""
    return any(os.path.exists(os.path.join(path, name)) for name in ZARR_METADATA)


def overlap(first: str, second: str) -> bool:
    """Whether two absolute paths are equal, or one lies inside the other."""
    return os.path.commonpath([first, second]) in (first, second)


def matches(path: str) -> list[str]:
    """Return the existing paths that a target stands for. Dask replaces a `*` by a number."""
    folder, name = os.path.split(path)
    if "*" in name:
        return sorted(map(str, Path(folder).glob(name)))
    return [path] if os.path.exists(path) else []


def stamp_of(path: str) -> Stamp | None:
    """Return what changes when a file is written, or None if there is no such file."""
    try:
        status = os.stat(path)
    except OSError:
        return None
    return status.st_mtime_ns, status.st_size


def stamps_in(path: str) -> Iterator[tuple[str, Stamp]]:
    """Yield the files of a target, without the hidden folders in which writers keep their records."""
    for match in matches(path):
        if os.path.isfile(match) and (stamp := stamp_of(match)):
            yield match, stamp
        for folder, folders, names in os.walk(match, followlinks=True):
            folders[:] = sorted(x for x in folders if not x.startswith("."))
            for name in sorted(names):
                if stamp := stamp_of(file := os.path.join(folder, name)):
                    yield file, stamp


def fingerprint(path: str) -> str:
    """Return a hash of a target's contents, or "" if it has none or is a large Zarr store."""
    stamps, entries = dict(stamps_in(path)), []
    if is_zarr(path) and sum(size for _, size in stamps.values()) > HASHED_STORE_BYTES_MAX:
        return ""
    for name in stamps:
        entries.append(os.path.relpath(name, path))
        if os.path.isfile(name):
            with contextlib.suppress(OSError), open(name, "rb") as file:
                entries.append(hashlib.file_digest(file, "sha256").hexdigest())
    return hashlib.sha256(repr(entries).encode()).hexdigest()[:32] if entries else ""


def _with_parents(path: str) -> list[str]:
    return [path, *map(str, Path(path).parents)]


class Earlier:
    """The state of the program's targets before the run. All paths are absolute."""

    def __init__(self) -> None:
        self.start_ns = now_ns()
        self._stamps: dict[str, Stamp] = {}
        self._folders: set[str] = set()  # those that hold a listed file
        self._listed: set[str] = set()
        self._noted: set[str] = set()
        self._discarded: set[str] = set()

    def _list(self, path: str, before_ns: float) -> None:
        self._listed.add(path)
        for file, stamp in stamps_in(path):
            if stamp[0] < before_ns:
                self._stamps[file] = stamp
                if os.path.dirname(file) not in self._folders:
                    self._folders.update(_with_parents(os.path.dirname(file)))

    def note_at_start(self, path: str) -> None:
        """List a target before the program starts."""
        if path not in self._listed:
            self._list(path, float("inf"))

    def note(self, path: str) -> None:
        """List the old files of a target before the first observed write to it."""
        if path not in self._noted:
            self._noted.add(path)
            self._list(path, self.start_ns)

    def discard(self, path: str) -> None:
        """Note that the contents of a file or folder are being removed or replaced."""
        self._discarded.update(matches(path))

    def move(self, source: str, target: str) -> None:
        """Note that a file or folder is being renamed. Old contents stay old."""
        if self.is_reused(source):
            self._discarded.discard(target)
            self._folders.add(target)
        else:
            self._discarded.add(target)
        self._discarded.add(source)

    def had(self, file: str) -> bool:
        """Whether a file was listed."""
        return file in self._stamps

    def has_shrunk(self, file: str) -> bool:
        """Whether a listed file is now shorter, as it is after it was truncated."""
        stamp = stamp_of(file)
        return file in self._stamps and stamp is not None and stamp[1] < self._stamps[file][1]

    def is_reused(self, path: str) -> bool:
        """Whether a file or folder may still hold something from before the run."""
        has_existed = path in self._stamps or path in self._folders
        return has_existed and self._discarded.isdisjoint(_with_parents(path))

    def is_old(self, file: str, stamp: Stamp) -> bool:
        """Whether the run has not written a file."""
        if file in self._stamps:
            return stamp == self._stamps[file]
        return stamp[0] < self.start_ns and self._listed.isdisjoint(_with_parents(file))

    def has_changed(self, path: str) -> bool:
        """Whether the run has written a file, or any file of a folder."""
        return not all(self.is_old(*entry) for entry in stamps_in(path))
