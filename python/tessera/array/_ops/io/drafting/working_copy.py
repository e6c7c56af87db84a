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

from tessera._util.file_version import version_of
from tessera._util.thresholds import threshold
from tessera.array._ops.io.drafting import draft_names, undo_log
from tessera.array._ops.io.drafting.extents import Range, extents_of
from tessera.array._ops.io.drafting.undo_log import Move, UndoLog
from tessera.array._ops.io.unfinished import WHOLE, UnfinishedFile, canonical_name

BLOCK_BYTES = 2**18
MOVE_BYTES_MAX = 2**28
SPARSE_BYTES_MIN = threshold(2**16)  # a smaller file is copied faster than it is examined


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


def _copy(source: int, target: int, ranges: Iterable[Range]) -> None:
    for offset, size in _blocks(ranges):
        _write(target, os.pread(source, size, offset), offset)


def _copy_logged(copy: int, original: int, ranges: Iterable[Range], log: UndoLog) -> None:
    for offset, size in _blocks(ranges):
        log.touch()
        _write(original, os.pread(copy, size, offset), offset)


def _save(original: int, copy: int, ranges: Iterable[Range], shift: int, log: UndoLog) -> None:
    for offset, size in _blocks(ranges):
        _write(copy, os.pread(original, size, offset), offset + shift)
        log.add(Move(offset, size, offset + shift))


def _restore(original: int, copy: int, size: int, saved: Iterable[Move], log: UndoLog) -> None:
    """Undo a merge. If that is interrupted, it can be repeated."""
    log.touch()
    os.ftruncate(original, size)
    for block in saved:
        log.touch()
        _write(original, os.pread(copy, block.size, block.place), block.offset)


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


def _has_stopped(owner: str, original: int) -> bool:
    """A merge holds a lock on the file. So may a reader, which matters only for other hosts."""
    if draft_names.is_local(owner):
        return owner == draft_names.owner() or draft_names.has_ended(owner)
    is_free = _take_lock(original, fcntl.LOCK_EX)
    _take_lock(original, fcntl.LOCK_UN)
    return is_free


def undo_interrupted_merge(path: str) -> None:
    """Give a file its old contents back if a merge was cut short. No other thread is merging."""
    with contextlib.ExitStack() as stack, contextlib.suppress(FileNotFoundError):
        original = stack.enter_context(open(path, "r+b", 0)).fileno()
        if (merge := stack.enter_context(undo_log.interrupted_merge(path))) is not None:
            if not _has_stopped(merge.owner, original):
                raise OSError(f"cannot write {path}: another process is writing it")
            if merge.can_be_undone:
                copy = stack.enter_context(open(merge.draft, "rb", 0)).fileno()
                _restore(original, copy, merge.size, merge.saved, merge.log)
                UnfinishedFile(path).remove([WHOLE], but=merge.variables)
                os.unlink(merge.draft)
    undo_log.discard(path)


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

    def _move_tail(self, original: int, copy: int, end: int, log: UndoLog) -> None:
        """The copy shrinks from its end as the original grows, so the disk needs little more room."""
        step = min(max(shutil.disk_usage(self._path).free // 2, 4096), MOVE_BYTES_MAX)
        while end > self._size:
            start = max(self._size, end - step)
            _copy_logged(copy, original, [(start, end)], log)
            os.ftruncate(copy, end := start)
        os.close(os.dup(original))  # network file systems report a full disk only on closing

    def _exchange(self, original: int, copy: int, log: UndoLog) -> None:
        """The new bytes at the end come first, because no reader looks at them yet.

        Each changed block is then exchanged with the copy's, from which it can be restored.
        """
        size = os.fstat(copy).st_size
        self._move_tail(original, copy, size, log)
        for offset, count in _blocks(_complement(self._holes, min(size, self._size))):
            old, new = os.pread(original, count, offset), os.pread(copy, count, offset)
            if old != new:
                _write(copy, old, offset)
                log.add(Move(offset, count, offset))
                _write(original, new, offset)
        if size < self._size:
            _save(original, copy, [(size, self._size)], 0, log)
            os.ftruncate(original, size)

    def _shift(self, original: int, copy: int, moves: list[Move], log: UndoLog) -> None:
        """Move the omitted elements within the original, from the last to the first.

        The copy saves them at their new places, and the original's other bytes behind its end.
        """
        size = os.fstat(copy).st_size
        _save(original, copy, _complement(self._holes, self._size), size, log)
        _copy_logged(copy, original, [(self._size, size)], log)  # a full disk fails here
        for move in moves:
            _write(copy, block := os.pread(original, move.size, move.offset), move.place)
            log.add(move)
            _write(original, block, move.place)
        others = _complement(((x.place, x.place + x.size) for x in moves), size)
        _copy_logged(copy, original, others, log)
        os.ftruncate(original, size)

    @contextlib.contextmanager
    def _undone_on_failure(self, original: int, copy: int) -> Iterator[UndoLog]:
        with (
            undo_log.logging_merge(self._path, self._temporary, self._size) as log,
            UnfinishedFile(self._path).patching(lambda: self._is_intact),
        ):
            self._is_intact = False
            try:
                yield log
            except BaseException:
                _restore(original, copy, self._size, log.saved, log)
                self._is_intact = True
                raise

    def merge(self) -> None:
        """Give the original the contents of the copy, or leave it as it was if that fails."""
        moves = self._moved_blocks()
        with self._opened(allows_readers=True) as (original, copy):  # tasks may have opened it
            omitted = _joined((x.place, x.place + x.size) for x in moves) or self._holes
            if not all(_is_zero(copy, *one) for one in omitted):
                raise OSError(f"cannot write {self._path}: another variable would change too")
            if any(move.place < move.offset for move in moves):  # the library has reordered them
                for move in moves:
                    _write(copy, os.pread(original, move.size, move.offset), move.place)
                self._holes, moves = [], []
            with self._undone_on_failure(original, copy) as log:
                if moves:
                    self._shift(original, copy, moves, log)
                else:
                    self._exchange(original, copy, log)
            with contextlib.suppress(OSError):  # the system's own clock may not have ticked
                os.utime(original, ns=(time.time_ns(),) * 2)
