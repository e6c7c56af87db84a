# SPDX-License-Identifier: Apache-2.0
"""A copy of a file for a library to change, and the merging of those changes into the original.

The copy of an HDF5 or NetCDF file has holes in place of the variables that are not written. The cost of
an append therefore depends on what is appended, and not on what the file holds already.
"""

import contextlib
import errno
import fcntl
import os
import shutil
import time
from collections.abc import Collection, Iterable, Iterator
from typing import NamedTuple

from tessera._util.file_version import version_of
from tessera._util.thresholds import threshold
from tessera.array._ops.io.drafting.extents import Range, extents_of
from tessera.array._ops.io.unfinished import UnfinishedFile, canonical_name

BLOCK_BYTES = 2**18
MOVE_BYTES_MAX = 2**28
SPARSE_BYTES_MIN = threshold(2**16)  # a smaller file is copied faster than it is examined


class Move(NamedTuple):
    """A block that is at `offset` in the original, and at `place` in the copy."""

    offset: int
    size: int
    place: int


class LockedError(PermissionError):
    """Another handle holds the lock that HDF5 takes on an open file."""


class NoRoomError(OSError):
    """The disk cannot hold a draft beside the file."""

    def __init__(self, path: str) -> None:
        super().__init__(errno.ENOSPC, "No space left on device for a temporary copy", path)


def _joined(ranges: Iterable[Range]) -> list[Range]:
    joined: list[Range] = []
    for start, end in sorted(ranges):
        if joined and start <= joined[-1][1]:
            joined[-1] = joined[-1][0], max(end, joined[-1][1])
        else:
            joined.append((start, end))
    return joined


def _complement(ranges: Iterable[Range], size: int) -> list[Range]:
    edges = [0, *(min(edge, size) for pair in _joined(ranges) for edge in pair), size]
    return [(start, end) for start, end in zip(edges[::2], edges[1::2], strict=True) if start < end]


def _blocks(ranges: Iterable[Range]) -> Iterator[tuple[int, int]]:
    """Yield the offsets and sizes of the pieces in which ranges are read."""
    for start, end in ranges:
        for offset in range(start, end, BLOCK_BYTES):
            yield offset, min(BLOCK_BYTES, end - offset)


def _write(file: int, data: bytes, offset: int) -> None:
    done = 0
    while done < len(data):
        done += os.pwrite(file, memoryview(data)[done:], offset + done)


def _copy(source: int, target: int, ranges: Iterable[Range], shift: int = 0) -> None:
    for offset, size in _blocks(ranges):
        _write(target, os.pread(source, size, offset), offset + shift)


def _total(ranges: Iterable[Range]) -> int:
    return sum(end - start for start, end in ranges)


def _moves(old: Iterable[Range], new: Iterable[Range]) -> Iterator[tuple[Range, int]]:
    """Pair the bytes of two lists in their order. Yield each range of `old` with its new start."""
    places, place, limit = iter(new), 0, 0
    for start, end in old:
        at = start
        while at < end:
            if place == limit:
                place, limit = next(places, (-1, -1))
            if place < 0:
                raise OSError("the library has removed elements of another variable")
            count = min(end - at, limit - place)
            yield (at, at + count), place
            at, place = at + count, place + count


def _is_zero(file: int, start: int, end: int) -> bool:
    """Return whether a range has only zeros, without reading its holes."""
    while start < end:
        try:
            start = os.lseek(file, start, os.SEEK_DATA)
        except OSError as error:
            if error.errno != errno.ENXIO:  # which means that only a hole follows
                raise
            break
        stop = min(end, os.lseek(file, start, os.SEEK_HOLE))
        for offset, count in _blocks([(start, stop)]):
            if os.pread(file, count, offset) != bytes(count):
                return False
        start = stop
    return True


def _is_netcdf3(file: int) -> bool:
    return os.pread(file, 3, 0) == b"CDF"


def _take_lock(file: int, kind: int) -> bool:
    try:
        fcntl.flock(file, kind | fcntl.LOCK_NB)
    except OSError as error:
        return not isinstance(error, BlockingIOError)  # a file system may have no locks
    return True


class WorkingCopy:
    """The copy of the file `path` in the empty file `temporary`."""

    def __init__(self, path: str, temporary: str, may_be_sparse: bool) -> None:
        self._path, self._temporary = path, temporary
        self._state, self._size = version_of(path), os.path.getsize(path)
        self._extents = extents_of(path) if may_be_sparse and self._size >= SPARSE_BYTES_MIN else {}
        self._holes = _joined(one for some in self._extents.values() for one in some)
        self._omitted = set(self._extents)
        self._is_intact = True  # the original has its old bytes
        with self._opened(allows_readers=False) as (original, copy):
            self._variables_move = _is_netcdf3(original)
            self._require_room(_total(present := _complement(self._holes, self._size)))
            os.ftruncate(copy, self._size)
            _copy(original, copy, present)

    def _require_room(self, size: int) -> None:
        if shutil.disk_usage(self._temporary).free < size:
            raise NoRoomError(self._path)

    def check_original(self) -> None:
        if version_of(self._path) != self._state:
            raise OSError(f"cannot write {self._path}: another writer has changed it meanwhile")

    @contextlib.contextmanager
    def _opened(self, *, allows_readers: bool) -> Iterator[tuple[int, int]]:
        """No file stays open between the steps, since a compute may write thousands of them."""
        with open(self._path, "r+b", 0) as file, open(self._temporary, "r+b", 0) as copy:
            original = file.fileno()
            is_locked = _take_lock(original, fcntl.LOCK_EX)
            if not (is_locked or (allows_readers and _take_lock(original, fcntl.LOCK_SH))):
                raise LockedError(
                    f"cannot write {self._path}: it is open elsewhere; close it first"
                )
            try:
                self.check_original()
                yield original, copy.fileno()
            except OSError as error:
                if error.errno is not None:
                    error.filename = self._path
                raise
            finally:
                _take_lock(original, fcntl.LOCK_UN)  # a forked child would keep the lock

    def include(self, names: Collection[str] | None) -> None:
        """Copy the elements of some variables too, or of all, so that they can be overwritten."""
        names = set(self._extents if names is None else map(canonical_name, names))
        if self._variables_move and self._extents and not names <= self._extents.keys():
            self._require_room(_total(self._holes))  # the library moves the holes too
        self._omitted -= names
        wanted = [one for name in names for one in self._extents.get(name, ())]
        if not wanted:
            return
        present = _complement(self._holes, self._size)
        lacking = _complement([*present, *_complement(wanted, self._size)], self._size)
        with self._opened(allows_readers=True) as (original, copy):
            self._require_room(_total(lacking))
            _copy(original, copy, lacking)
        self._holes = _complement([*present, *lacking], self._size)

    def _moved_blocks(self) -> list[Move]:
        """All variables of NetCDF-3 move when its header grows, and the holes move with them."""
        if not (self._variables_move and self._holes):
            return []
        now = extents_of(self._temporary)
        moves = [
            Move(offset, count, place + offset - old[0])
            for name in self._omitted
            for old, place in _moves(self._extents[name], now.get(name, ()))
            for offset, count in _blocks([old])
        ]
        return sorted(moves, reverse=True) if any(x.offset != x.place for x in moves) else []

    def _merge_by_shifting(self, original: int, copy: int, moves: list[Move]) -> None:
        """Move the omitted elements within the original, from the last to the first.

        The original's other bytes are saved behind the end of the copy, so that all can be undone.
        """
        size, saved = os.fstat(copy).st_size, _complement(self._holes, self._size)
        _copy(original, copy, saved, shift=size)
        latest: tuple[int, bytes] | None = None
        self._is_intact = False
        try:
            _copy(copy, original, [(self._size, size)])  # a full disk fails here
            for index, move in enumerate(moves):
                latest = index, os.pread(original, move.size, move.offset)
                _write(original, latest[1], move.place)
            _copy(copy, original, _complement(((x.place, x.place + x.size) for x in moves), size))
        except BaseException:
            if latest is not None:
                _write(original, latest[1], moves[latest[0]].offset)
                for move in reversed(moves[: latest[0]]):
                    _write(original, os.pread(original, move.size, move.place), move.offset)
                _copy(copy, original, [(size + start, size + end) for start, end in saved], -size)
            os.ftruncate(original, self._size)
            self._is_intact = True
            raise
        os.ftruncate(original, size)

    def _move_tail(self, original: int, copy: int, end: int) -> None:
        """The copy shrinks from its end as the original grows, so the disk needs little more room."""
        step = min(max(shutil.disk_usage(self._path).free // 2, 4096), MOVE_BYTES_MAX)
        while end > self._size:
            start = max(self._size, end - step)
            _copy(copy, original, [(start, end)])
            os.ftruncate(copy, end := start)
        os.close(os.dup(original))  # network file systems report a full disk only on closing

    def _merge_by_exchanging(self, original: int, copy: int) -> None:
        """The new bytes at the end come first, because no reader looks at them yet.

        Each changed block is then exchanged with the copy's, from which it can be restored.
        """
        size, exchanged = os.fstat(copy).st_size, list[Range]()
        self._is_intact = False
        try:
            self._move_tail(original, copy, size)
            for offset, count in _blocks(_complement(self._holes, min(size, self._size))):
                old, new = os.pread(original, count, offset), os.pread(copy, count, offset)
                if old != new:
                    _write(copy, old, offset)
                    exchanged.append((offset, offset + count))
                    _write(original, new, offset)
        except BaseException:
            os.ftruncate(original, self._size)
            _copy(copy, original, exchanged)
            self._is_intact = True
            raise
        os.ftruncate(original, size)

    def merge(self) -> None:
        """Give the original the contents of the copy, or leave it as it was if that fails."""
        moves = self._moved_blocks()
        with (
            self._opened(allows_readers=True) as (original, copy),  # tasks may have opened it
            UnfinishedFile(self._path).patching(lambda: self._is_intact),
        ):
            omitted = _joined((x.place, x.place + x.size) for x in moves) or self._holes
            if not all(_is_zero(copy, *one) for one in omitted):
                raise OSError(f"cannot write {self._path}: another variable would change too")
            if moves and all(move.place >= move.offset for move in moves):
                self._merge_by_shifting(original, copy, moves)
            else:
                for move in moves:  # the library has reordered the variables
                    _write(copy, os.pread(original, move.size, move.offset), move.place)
                self._holes = [] if moves else self._holes
                self._merge_by_exchanging(original, copy)
            with contextlib.suppress(OSError):  # the system's own clock may not have ticked
                os.utime(original, ns=(time.time_ns(),) * 2)
