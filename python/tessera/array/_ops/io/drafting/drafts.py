# SPDX-License-Identifier: Apache-2.0
"""Lets another library write a local file in such a way that a failure leaves the file unchanged.

The library writes a *draft* under a temporary name, which is published when the write succeeds.
Writes of one file that overlap in a thread form one transaction, and other threads wait for its end.
"""

import contextlib
import os
import shutil
import tempfile
import threading
import weakref
from collections.abc import Callable, Collection, Iterator
from typing import Any, NamedTuple

from tessera import _core
from tessera._util.urls import split_url
from tessera._util.warnings import warn
from tessera.array._ops.io.drafting import draft_names
from tessera.array._ops.io.drafting.working_copy import LockedError, NoRoomError, WorkingCopy

_drafts: weakref.WeakValueDictionary[str, Draft] = weakref.WeakValueDictionary()
_registering = threading.Lock()

os.register_at_fork(after_in_child=_drafts.clear)


class Size(NamedTuple):
    """The size of what will be written, before any compression."""

    bytes: int
    is_compressed: bool = False


UNKNOWN_SIZE = Size(0)


class Draft:
    """The draft of the file `path`. It is called `name`, and exists only during a transaction."""

    def __init__(self, path: str, folder: str) -> None:
        self.path, self.name = path, draft_names.new_path(folder, path)
        self.lock = threading.RLock()
        self._depth = 0
        self._copy: WorkingCopy | None = None
        self._failure: BaseException | None = None
        self._observers: list[Callable[[BaseException | None], object]] = []

    def remove_abandoned(self) -> None:
        """Remove the drafts of the same file that killed processes have left."""
        draft_names.remove_abandoned(os.path.dirname(self.name), self.path)

    def _require_room(self, size: Size) -> None:
        """Raise if the new contents would fit in place of the old ones, but not beside them."""
        old = os.path.getsize(self.path)
        needed = min(size.bytes, old) if size.is_compressed else size.bytes
        beside, own = (shutil.disk_usage(os.path.dirname(x)).free for x in (self.name, self.path))
        if beside < needed <= own + old:
            raise NoRoomError(self.path)

    def _remove(self) -> None:
        with contextlib.suppress(FileNotFoundError):
            os.truncate(self.name, 0)  # HDF5 does not close a file that it has failed to write
            os.unlink(self.name)

    def _begin(self, keeps_contents: bool, merges: bool, size: Size) -> None:
        self._merges = merges
        self.remove_abandoned()
        self._remove()
        if os.path.exists(self.path):  # or else the library creates it with the usual permissions
            os.close(os.open(self.name, os.O_CREAT | os.O_EXCL, 0o600))
            if keeps_contents:
                self._copy = WorkingCopy(self.path, self.name, may_be_sparse=merges)
            else:
                self._require_room(size)

    def _publish(self) -> None:
        if self._failure is not None:
            raise OSError(
                f"cannot write {self.path}: another write to it failed"
            ) from self._failure
        if self._copy is not None and self._merges:
            self._copy.merge()
            return
        if self._copy is not None:
            self._copy.check_original()
        own = os.path.dirname(self.path)
        if os.path.dirname(self.name) == own or os.path.exists(self.path):
            _core.publish_file(os.fsencode(self.name), os.fsencode(self.path), False)
            return
        # The file was removed after its draft was placed in the temporary directory. A new file
        # appears by a rename, which cannot cross file systems.
        beside = draft_names.new_path(own, self.path)
        try:
            shutil.copyfile(self.name, beside)
            _core.publish_file(os.fsencode(beside), os.fsencode(self.path), False)
        finally:
            with contextlib.suppress(FileNotFoundError):
                os.unlink(beside)

    def _end(self) -> None:
        with contextlib.suppress(OSError):  # the next write of the file removes it
            self._remove()
        failure, observers = self._failure, self._observers
        self._copy, self._failure, self._observers = None, None, []
        for observer in observers:
            observer(failure)

    def observe(self, observer: Callable[[BaseException | None], object]) -> None:
        """After the current transaction, call `observer` with its error or with None."""
        self._observers.append(observer)

    @contextlib.contextmanager
    def writing(
        self,
        *,
        keeps_contents: bool,
        changes: Collection[str] | None = None,
        size: Size = UNKNOWN_SIZE,
    ) -> Iterator[str]:
        """Take part in a transaction, and yield the path to write.

        With `keeps_contents` the draft starts as a copy of the file. If `changes` then names the
        variables that may be written, only what has changed is published, and in place.
        """
        with self.lock:
            self._depth += 1
            try:
                if self._depth == 1:
                    self._begin(keeps_contents, changes is not None, size)
                if self._copy is not None:
                    self._copy.include(changes)
                yield self.name
                if self._depth == 1:
                    self._publish()
            except BaseException as error:
                if isinstance(error, OSError) and error.filename == self.name:
                    error.filename = self.path
                self._failure = error
                raise
            finally:
                self._depth -= 1
                if self._depth == 0:
                    self._end()


def _folder_for(path: str, size: int) -> str | None:
    """Choose the file's directory, unless only the temporary directory can take the draft."""
    own = os.path.dirname(path)
    is_writable = os.access(own, os.W_OK | os.X_OK)
    if not os.path.exists(path):
        return own if is_writable else None
    if not is_writable:
        return tempfile.gettempdir()
    if shutil.disk_usage(own).free >= size + os.path.getsize(path):
        return own
    other = tempfile.gettempdir()
    is_larger = shutil.disk_usage(other).free > shutil.disk_usage(own).free
    return other if is_larger and os.stat(other).st_dev != os.stat(own).st_dev else own


def draft_of(target: Any, size: int) -> Draft | None:
    """Return the draft for writing about `size` bytes, or None unless `target` is a writable path."""
    if not isinstance(target, (str, bytes, os.PathLike)) or hasattr(target, "write"):
        return None
    given = os.path.expanduser(os.fsdecode(target))
    if split_url(given).scheme:
        return None
    # A link in /proc to a file without a name exists, but its real path does not.
    path = os.path.realpath(given)
    is_taken = os.path.exists(given) or os.path.lexists(path)
    if is_taken and not (os.path.isfile(path) and os.access(path, os.R_OK | os.W_OK)):
        return None
    if (folder := _folder_for(path, size)) is None:
        return None
    with _registering:
        return _drafts.setdefault(path, Draft(path, folder))


def begin(
    stack: contextlib.ExitStack,
    transaction: contextlib.AbstractContextManager[str],
    reads_target: Callable[[], bool],
) -> str | None:
    """Enter a transaction and return the draft's path, or None if the file is to be written in place.

    A library refuses a locked file too, unless it can share the handle that has locked it.
    """
    try:
        return stack.enter_context(transaction)
    except LockedError:
        return None
    except NoRoomError as error:
        if reads_target():
            error.add_note("It cannot be written in place, because the computation may read it.")
            raise
        warn(
            f"there is no room for a temporary copy of {error.filename}, so it is written in place "
            "and will be damaged if the write fails"
        )
        return None
