# SPDX-License-Identifier: Apache-2.0
"""Notices changes of a file that is mapped into memory, without reading it.

A write through a mapping sets the time of the file only if its page was clean. The dirty pages are
therefore written out first. A file system in memory has no clean pages, so its files are compared by
checksum, and so are the pages that a copy-on-write mapping has copied.
"""

import contextlib
import mmap
import os
import time
import weakref
from collections.abc import Sequence
from types import SimpleNamespace
from typing import Any, NamedTuple

import numpy as np

from tessera import _core
from tessera._graph.reuse.premises import Premise
from tessera._graph.scheduling import Scheduling
from tessera._util.file_version import FileVersion, version_of

IN_MEMORY = ("devtmpfs", "hugetlbfs", "ramfs", "tmpfs")
TICK_SECONDS, ROUNDED_TICK_SECONDS = 0.02, 2.0  # within which the time of a file may not advance
PAGES_AT_ONCE = 2**20
PRESENT, SWAPPED, OF_FILE = 63, 62, 61  # bits of the entries of /proc/self/pagemap


class Mapping(NamedTuple):
    """A line of /proc/self/maps."""

    permissions: str
    device: str  # as in /proc/self/mountinfo
    inode: int
    path: str

    @property
    def is_writable(self) -> bool:
        return "w" in self.permissions


def _is_mapped(value: Any) -> bool:
    while value is not None and not isinstance(value, mmap.mmap):
        value = value.obj if type(value) is memoryview else getattr(value, "base", None)
    return value is not None


def mapping_of(array: Any) -> Mapping | None:
    """Return the mapping of a file that a NumPy array lies in, if there is one."""
    if not _is_mapped(array):
        return None
    address = array.ctypes.data
    with open("/proc/self/maps", "rb") as lines:
        for line in lines:
            start, _, rest = line.partition(b"-")
            if int(start, 16) <= address < int(rest[: rest.index(b" ")], 16):
                _, permissions, _, device, inode, *path = os.fsdecode(rest[:-1]).split(maxsplit=5)
                if not path or path[0].startswith(("/dev/zero", "[")):
                    return None
                numbers = ":".join(str(int(part, 16)) for part in device.split(":"))
                return Mapping(permissions, numbers, int(inode), path[0])
    return None


def bytes_at(owner: Any, start: int, end: int) -> Any:
    """Return the memory between two addresses as an array, which keeps `owner` alive."""
    layout = {"version": 3, "shape": (end - start,), "typestr": "|u1", "data": (start, True)}
    return np.asarray(SimpleNamespace(owner=owner, __array_interface__=layout))


def _is_on_disk(mapping: Mapping) -> bool:
    with open("/proc/self/mountinfo", errors="replace") as lines:
        kinds = {line.split()[2]: line.rpartition(" - ")[2].split()[0] for line in lines}
    is_unnamed = mapping.path.startswith(("/memfd:", "/SYSV", "/anon_hugepage"))
    return not is_unnamed and kinds.get(mapping.device) not in IN_MEMORY


def _path_of(mapping: Mapping) -> str | None:
    """A removed file is found by the descriptor that its mapping has."""
    if (version := version_of(mapping.path)) is not None and version.inode == mapping.inode:
        return mapping.path
    for path in (f"/proc/self/fd/{name}" for name in os.listdir("/proc/self/fd")):
        with contextlib.suppress(OSError):
            if os.readlink(path) == mapping.path and os.stat(path).st_ino == mapping.inode:
                return path
    return None


def _copied_pages(start: int, end: int) -> list[tuple[int, int]]:
    """Return the address and the checksum of each page that no longer belongs to the file."""
    found, size = [], mmap.PAGESIZE
    with open("/proc/self/pagemap", "rb", buffering=0) as file:
        for first in range(start // size, last := -(-end // size), PAGES_AT_ONCE):
            count = min(PAGES_AT_ONCE, last - first)
            entries = np.frombuffer(os.pread(file.fileno(), 8 * count, 8 * first), np.uint64)
            is_copied = (entries >> PRESENT | entries >> SWAPPED) & ~(entries >> OF_FILE) & 1
            for at in ((first + np.flatnonzero(is_copied)) * size).tolist():
                page = bytes_at(None, max(at, start), min(at + size, end))
                found.append((at, _core.checksum(page)))
    return found


def _settled_version(file: str | int) -> FileVersion | None:
    """Return the version of a file once a further write would change it."""
    if (version := version_of(file)) is not None:
        tick = TICK_SECONDS if version.modified_ns % 10**9 else ROUNDED_TICK_SECONDS
        time.sleep(min(max(version.modified_ns / 1e9 + tick - time.time(), 0), tick))
    return version


class UnchangedMap(Premise):
    """A mapped array has the elements that it had when this was made."""

    def __init__(self, array: Any, mapping: Mapping) -> None:
        self._array, self._mapping = array, mapping
        self._file: str | int | None = _path_of(mapping) if _is_on_disk(mapping) else None
        if self._file is not None:
            self._write_out(self._file)
        self._version = None if self._file is None else _settled_version(self._file)
        self._contents = self._untimed_contents()

    def _write_out(self, path: str) -> None:
        """A file that has a writer is held, since it can still change after it is removed."""
        descriptor = os.open(path, os.O_RDONLY)
        try:
            with contextlib.suppress(OSError):  # a read-only file system may refuse
                os.fdatasync(descriptor)
        finally:
            os.close(descriptor)
        is_named = path == self._mapping.path
        if self._mapping.is_writable or not is_named or _core.file_has_writer(os.fsencode(path)):
            self._file = os.open(path, os.O_PATH)
            weakref.finalize(self, os.close, self._file)

    def _untimed_contents(self) -> object:
        """Return what stands for the elements whose changes do not set the time of the file."""
        start, end = np.lib.array_utils.byte_bounds(self._array)
        if self._file is not None and self._mapping.permissions != "rw-p":
            return None
        with contextlib.suppress(OSError):
            if self._file is not None:
                return _copied_pages(start, end)
        return _core.checksum(bytes_at(self._array, start, end))

    def is_certain(self) -> bool:
        now = None if self._file is None else version_of(self._file)
        if self._version is not None and self._version.is_same_file(now) and now != self._version:
            return False
        return self._untimed_contents() == self._contents

    def confirm(self, how: Scheduling) -> Sequence[Any]:
        raise ValueError(
            f"compute: the memory map of {self._mapping.path} has changed since it was converted "
            "to an array, and was too large to be copied; convert it again, pass a copy of it, or "
            "pass copy=False to from_array to read its contents at each compute"
        )
