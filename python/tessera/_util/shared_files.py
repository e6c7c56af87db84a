# SPDX-License-Identifier: Apache-2.0
"""Paths that other hosts use, and files that they change, as engine/base/shared_fs.h defines them.

A host may cache names, absent names and attributes for a minute. Code that gives a path to `open`
or to another library therefore refreshes it first. On a local disk, that is a single `stat`.
"""

import contextlib
import os

from tessera import _core


def absolute(path: str | os.PathLike[str]) -> str:
    """Return an absolute path that keeps its links, and those by which the working directory was
    entered, since they may lead elsewhere on another host. "~" is expanded."""
    text = os.path.expanduser(path)
    found = None if "\0" in text else _core.path_absolute(os.fsencode(text))
    return os.path.abspath(text) if found is None else os.fsdecode(found)


def is_shared(path: str) -> bool:
    """Whether the path, or the nearest directory above it, is on a shared file system."""
    return _core.path_is_shared(os.fsencode(path))


def refresh(*paths: str | bytes | os.PathLike[str]) -> None:
    """Make this host see the paths as they are now, and the names directly in those directories."""
    with contextlib.suppress(ValueError):  # a text that cannot be a path fails where it is used
        _core.paths_refresh(*map(os.fsencode, paths))


def fresh[Path: (str, bytes, os.PathLike[str])](path: Path) -> Path:
    """Refresh a path and return it."""
    refresh(path)
    return path


def exists(path: str | os.PathLike[str]) -> bool:
    return os.path.exists(fresh(os.fspath(path)))
