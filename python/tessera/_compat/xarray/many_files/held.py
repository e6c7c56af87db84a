# SPDX-License-Identifier: Apache-2.0
"""Keeps the files of a series open, so that they can be removed but not overwritten.

Like xarray's engines, this holds only the files that were opened last. They are released when their
dataset is closed, or when it and all lazy arrays that read it are gone.
"""

import contextlib
import os
import weakref
from collections.abc import Sequence
from typing import Any

import xarray

import tessera.array  # noqa: F401 - before its modules
from tessera._compat.xarray.many_files import locks
from tessera.array._ops.io.files import HDF5_SIGNATURE


class _File:
    def __init__(self, path: str) -> None:
        self.path, self.descriptor = path, os.open(path, os.O_RDONLY | os.O_CLOEXEC)
        self.inode = os.fstat(self.descriptor).st_ino


_files: dict[_File, bool] = {}  # the oldest first


def _release(files: Sequence[_File], *, waits: bool = True) -> None:
    descriptors = [file.descriptor for file in files if _files.pop(file, False)]
    locks.forget(descriptors, waits=waits)
    for descriptor in descriptors:
        os.close(descriptor)


class Holder:
    """Holds some files for a dataset. A copy or a pickle holds none."""

    def __init__(self) -> None:
        self._files = list[_File]()
        weakref.finalize(self, _release, self._files, waits=False).atexit = False

    def __reduce__(self) -> tuple[Any, ...]:
        return Holder, ()

    def hold(self, paths: Sequence[str], engine: str | None) -> None:
        limit = xarray.get_options()["file_cache_maxsize"]
        paths = paths[-limit:]
        _release(list(_files)[: max(0, len(_files) + len(paths) - limit)])
        for path in paths:
            with contextlib.suppress(OSError):  # the file can be read without being held
                self._files.append(file := _File(path))
                _files[file] = True
                if os.pread(file.descriptor, len(HDF5_SIGNATURE), 0) == HDF5_SIGNATURE:
                    locks.lock(file.descriptor, path, engine)

    def release(self) -> None:
        _release(getattr(self, "_files", ()))  # the pickles of earlier releases have no state


def descriptor_of(path: str, inode: int) -> int | None:
    """Return a descriptor of the file that was at `path`, if this process holds one."""
    return next((x.descriptor for x in list(_files) if (x.path, x.inode) == (path, inode)), None)
