# SPDX-License-Identifier: Apache-2.0
"""Lets zarr-python keep the permissions of the files that it replaces during a write of xarray.

It writes the documents and the variables in memory. engine/storage/backend/permissions.h has the
same rules for the engine.
"""

import contextlib
import errno
import os
import stat
from collections.abc import Iterator
from typing import Any

from tessera._compat.patches import Function, wraps
from tessera._compat.xarray.writers.dataset_write import current

WRITABLE = stat.S_IWUSR | stat.S_IWGRP | stat.S_IWOTH


def _require_writable(path: Any, old: os.stat_result) -> None:
    if not old.st_mode & WRITABLE and not os.access(path, os.W_OK):
        raise PermissionError(errno.EACCES, "to_zarr: the target is write-protected", str(path))


@contextlib.contextmanager
def _with_permissions(writing: Any, path: Any, old: os.stat_result) -> Iterator[Any]:
    _require_writable(path, old)
    with writing as file:
        with contextlib.suppress(OSError):  # the user may not be in the group
            os.fchown(file.fileno(), -1, old.st_gid)
        with contextlib.suppress(OSError):  # a file system may have no permissions
            os.fchmod(file.fileno(), stat.S_IMODE(old.st_mode))
        yield file


@wraps("zarr.storage._local:_atomic_write")
def _replace(usual: Function, /, path: Any, *args: Any, **keywords: Any) -> Any:
    writing = usual(path, *args, **keywords)
    if current.get() is None or keywords.get("exclusive"):
        return writing
    try:
        return _with_permissions(writing, path, os.stat(path))
    except OSError:  # it is new
        return writing


@wraps("zarr.storage._local:_delete")
def _delete(usual: Function, /, path: Any) -> Any:
    """A chunk that has only fill values is deleted instead of written."""
    if current.get() is not None:
        with contextlib.suppress(FileNotFoundError):
            _require_writable(path, os.stat(path))
    return usual(path)
