# SPDX-License-Identifier: Apache-2.0
"""The log by which the next write of a file undoes a merge whose process was killed.

A merge saves each old block in the draft, and adds it to the log, before it overwrites the block in
the file. docs/guide/resume.md specifies the format.
"""

import contextlib
import errno
import json
import os
from collections.abc import Iterator
from typing import BinaryIO, NamedTuple

from tessera._util import shared_files
from tessera.array._ops.io.drafting import draft_names
from tessera.array._ops.io.unfinished import WHOLE, UnfinishedFile

VERSION = 1
# The log is touched before each change of the file. A file that is newer has had another writer.
LAG_NS_MAX = 10**9


def _path_beside(path: str) -> str:
    folder, name = os.path.split(path)
    return f"{folder}/.{name}{draft_names.UNDO}"


class Move(NamedTuple):
    """A block that is at `offset` in the old file, and at `place` in the draft."""

    offset: int
    size: int
    place: int


class UndoLog:
    """The log of a running merge. Without a file, it only keeps the blocks in memory."""

    def __init__(self, file: BinaryIO | None) -> None:
        self._file = file
        self.saved: list[Move] = []

    def touch(self) -> None:
        """Announce a change of the file that needs no entry."""
        if self._file is not None:
            os.utime(self._file.fileno())

    def add(self, block: Move) -> None:
        """Announce that a block changes, whose old bytes the draft has by now."""
        self.saved.append(block)
        if self._file is not None:
            self._file.write(b"[%d, %d, %d]\n" % block)
            self._file.flush()


@contextlib.contextmanager
def logging_merge(path: str, draft: str, size: int) -> Iterator[UndoLog]:
    """Yield the log of a merge of `draft` into `path`, which has `size` bytes so far."""
    earlier = UnfinishedFile(path).variables()
    header = {
        "version": VERSION,
        "owner": draft_names.owner(),
        "draft": os.path.relpath(draft, os.path.dirname(path)),
        "size": size,
        "variables": sorted(earlier),
    }
    with contextlib.ExitStack() as stack:
        try:
            file = stack.enter_context(open(_path_beside(path), "wb"))
        except OSError as error:  # a writable file may be in a directory that is not
            if error.errno not in (errno.EACCES, errno.EPERM, errno.EROFS, errno.ENAMETOOLONG):
                raise
            yield UndoLog(None)
            return
        try:
            file.write(json.dumps(header).encode() + b"\n")
            file.flush()
            yield UndoLog(file)
        finally:
            if WHOLE in earlier or WHOLE not in UnfinishedFile(path).variables():
                discard(path)


def discard(path: str) -> None:
    with contextlib.suppress(OSError):
        os.unlink(_path_beside(path))


class Interrupted(NamedTuple):
    """A merge that was neither completed nor undone."""

    owner: str  # see draft_names.owner
    draft: str
    size: int
    saved: list[Move]
    variables: list[str]  # that were in doubt before it
    can_be_undone: bool  # without harm to what another writer has stored since
    log: UndoLog


def exists(path: str) -> bool:
    return shared_files.exists(_path_beside(path))


@contextlib.contextmanager
def interrupted_merge(path: str) -> Iterator[Interrupted | None]:
    """Yield what the log of `path` describes, or None if it is empty."""
    with open(_path_beside(path), "rb") as file:
        status, lines = os.fstat(file.fileno()), file.read().split(b"\n")[:-1]
        header, *blocks = map(json.loads, lines or [b"null"])
        if header is None:  # the process was killed before it changed anything
            yield None
            return
        if header["version"] != VERSION:
            raise ValueError(f"{file.name} is from another release of Tessera")
        draft = os.path.join(os.path.dirname(path), header["draft"])
        can_be_undone = (
            status.st_uid == os.geteuid()
            and draft_names.PATTERN.fullmatch(os.path.basename(draft)) is not None
            and shared_files.exists(draft)
            and WHOLE in UnfinishedFile(path).variables()
            and os.stat(path).st_mtime_ns <= status.st_mtime_ns + LAG_NS_MAX
        )
        saved = [Move(*block) for block in blocks]
        fields = header["owner"], draft, header["size"], saved, header["variables"]
        yield Interrupted(*fields, can_be_undone, UndoLog(file))
