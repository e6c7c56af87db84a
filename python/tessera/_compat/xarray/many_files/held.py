# SPDX-License-Identifier: Apache-2.0
"""Descriptors of the files that were opened last, which keep them readable if they are removed.

xarray's engines hold as many files open. A lazy array can outlive its dataset, so the end of a
dataset releases nothing. Its files that were removed are released when the next series is opened.
"""

from __future__ import annotations

import contextlib
import os
import weakref
from collections.abc import Sequence
from typing import NamedTuple

import xarray


class Holder:
    """Holds some files for a dataset."""

    def hold(self, paths: Sequence[str]) -> None:
        limit = xarray.get_options()["file_cache_maxsize"]
        for file in list(_files):
            with contextlib.suppress(OSError):  # another thread has released it
                if file.holder() is None and os.fstat(file.descriptor).st_nlink == 0:
                    _release(file)
        for path in paths[-limit:]:
            for file in list(_files)[: max(0, len(_files) + 1 - limit)]:
                _release(file)
            with contextlib.suppress(OSError):  # it matters only if the file is removed
                descriptor = os.open(path, os.O_RDONLY | os.O_CLOEXEC)
                _files[_File(path, descriptor, weakref.ref(self))] = True

    def release(self) -> None:
        for file in list(_files):
            if file.holder() is self:
                _release(file)


class _File(NamedTuple):
    path: str
    descriptor: int
    holder: weakref.ref[Holder]


_files: dict[_File, bool] = {}  # the oldest first


def _release(file: _File) -> None:
    if _files.pop(file, False):
        os.close(file.descriptor)


def descriptor_of(path: str, inode: int) -> int | None:
    """Return a descriptor of the file that was at `path`, if this process holds one."""
    found = (file.descriptor for file in list(_files) if file.path == path)
    return next((one for one in found if os.fstat(one).st_ino == inode), None)
