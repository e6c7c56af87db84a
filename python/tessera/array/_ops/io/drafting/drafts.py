# SPDX-License-Identifier: Apache-2.0
"""Lets another library write a local file in such a way that a failure leaves the file unchanged.

The library writes a *draft* under a temporary name, which is published when the write succeeds.
Writes of one file that overlap in a thread form one transaction, and other threads wait for its end.

A deferred overwrite defines the file in one transaction and fills it in another. Meanwhile the
definition is *held* under a second temporary name, which stands for the file, and the old file stays.
"""

import contextlib
import os
import shutil
import tempfile
import threading
import weakref
from collections.abc import Callable, Collection, Iterator
from typing import Any

from tessera import _core
from tessera._util.file_version import FileVersion, version_of
from tessera._util.urls import split_url
from tessera.array._ops.io.drafting import draft_names, undo_log
from tessera.array._ops.io.drafting.working_copy import (
    LockedError,
    WorkingCopy,
    undo_interrupted_merge,
)
from tessera.array._ops.io.unfinished import WHOLE, UnfinishedFile

_drafts: weakref.WeakValueDictionary[str, Draft] = weakref.WeakValueDictionary()
_registering = threading.Lock()

os.register_at_fork(after_in_child=_drafts.clear)


def _publish(name: str, path: str) -> None:
    own = os.path.dirname(path)
    if os.path.dirname(name) == own or os.path.exists(path):
        _core.publish_file(os.fsencode(name), os.fsencode(path), False)
        return
    # The file was removed after its draft was placed in the temporary directory. A new file appears
    # by a rename, which cannot cross file systems.
    beside = draft_names.new_path(own, path)
    try:
        shutil.copyfile(name, beside)
        _core.publish_file(os.fsencode(beside), os.fsencode(path), False)
    finally:
        with contextlib.suppress(FileNotFoundError):
            os.unlink(beside)


def _remove_held(path: str, process: int) -> None:
    if os.getpid() == process:
        with contextlib.suppress(OSError):
            undo_log.discard(path)
            UnfinishedFile(path).remove([WHOLE])
            os.unlink(path)


class Draft:
    """The draft of the file `target`. It is called `name`, and exists only during a transaction."""

    def __init__(self, path: str, folder: str) -> None:
        self.target, self.name = path, draft_names.new_path(folder, path)
        self.path = path  # where transactions publish: the target, or a held definition
        self.lock = threading.RLock()
        self._replaced: FileVersion | None = None  # of the target when a definition was held
        self._depth = 0
        self._copy: WorkingCopy | None = None
        self._failure: BaseException | None = None
        self._observers: list[Callable[[BaseException | None], object]] = []

    def recover(self) -> None:
        """Undo a merge into the file that was cut short."""
        if undo_log.exists(self.target):
            with self.lock:
                undo_interrupted_merge(self.target)

    def remove_abandoned(self) -> None:
        """Remove the drafts of the same file that killed processes have left."""
        self.recover()  # which needs one of them
        draft_names.remove_abandoned(os.path.dirname(self.name), self.target)

    @property
    def is_held(self) -> bool:
        return self.path != self.target

    def _hold(self) -> None:
        self.path = draft_names.new_path(os.path.dirname(self.name), self.target)
        self._replaced = version_of(self.target)
        os.close(os.open(self.path, os.O_CREAT | os.O_EXCL, 0o600))
        weakref.finalize(self, _remove_held, self.path, os.getpid())

    def _drop_held(self) -> None:
        held, self.path = self.path, self.target
        _remove_held(held, os.getpid())

    def _require_unchanged(self) -> None:
        """A program may have edited the old file in the belief that it is the new one."""
        now = version_of(self.target)
        if now is not None and now != self._replaced:
            raise OSError(
                f"to_netcdf: {self.target} was changed after the deferred call, and replacing it "
                "would lose that change. Change it after the compute, or delete it before the call"
            )

    def release(self) -> None:
        """Publish a held definition. Its record lists the variables that are still to be filled."""
        if not self.is_held:  # a task of the transaction that has the lock may come here
            return
        with self.lock:
            if self.is_held:
                self._require_unchanged()
                record, held = UnfinishedFile(self.target), UnfinishedFile(self.path)
                record.add(unfilled := held.variables())
                _publish(self.path, self.target)
                record.remove([WHOLE], but=unfilled)
                self._drop_held()

    def _remove(self) -> None:
        with contextlib.suppress(FileNotFoundError):
            os.truncate(self.name, 0)  # HDF5 does not close a file that it has failed to write
            os.unlink(self.name)

    def _begin(self, keeps_contents: bool, merges: bool) -> None:
        self._merges = merges
        self.remove_abandoned()
        self._remove()
        if os.path.exists(self.path):  # or else the library creates it with the usual permissions
            os.close(os.open(self.name, os.O_CREAT | os.O_EXCL, 0o600))
            if keeps_contents:
                self._copy = WorkingCopy(self.path, self.name, may_be_sparse=merges)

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
        _publish(self.name, self.path)

    def _end(self) -> None:
        with contextlib.suppress(OSError):  # the next write of the file removes it
            if not undo_log.exists(self.target):  # or else it has old blocks of the file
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
        only_defines: bool = False,
    ) -> Iterator[str]:
        """Take part in a transaction, and yield the path to write.

        With `keeps_contents` the draft starts as a copy of the file. If `changes` then names the
        variables that may be written, only what has changed is published, and in place. A
        transaction that `only_defines` variables replaces no file.
        """
        with self.lock:
            is_outermost, was_held = self._depth == 0, self.is_held
            self._depth += 1
            try:
                if is_outermost:
                    replaces = not keeps_contents and os.path.exists(self.target)
                    if only_defines and replaces and not was_held:
                        self._hold()
                    elif replaces:  # a new call replaces the target as it is now
                        self._replaced = version_of(self.target)
                    self._begin(keeps_contents, changes is not None)
                if self._copy is not None:
                    self._copy.include(changes)
                yield self.name
                if is_outermost:
                    self._publish()
            except BaseException as error:
                if isinstance(error, OSError) and error.filename in (self.name, self.path):
                    error.filename = self.target
                self._failure = error
                raise
            finally:
                self._depth -= 1
                if is_outermost:
                    has_failed = self._failure is not None
                    self._end()
                    if has_failed and self.is_held and not was_held:
                        self._drop_held()
            if is_outermost and not only_defines:
                self.release()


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
        draft = _drafts.setdefault(path, Draft(path, folder))
    draft.recover()
    return draft


def begin(
    stack: contextlib.ExitStack, transaction: contextlib.AbstractContextManager[str]
) -> str | None:
    """Enter a transaction and return the draft's path, or None if the file is to be written in place.

    A library refuses a locked file too, unless it can share the handle that has locked it.
    """
    try:
        return stack.enter_context(transaction)
    except LockedError:
        return None
