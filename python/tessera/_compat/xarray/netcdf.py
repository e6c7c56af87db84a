# SPDX-License-Identifier: Apache-2.0
"""Lets the engine write the lazy variables of the NetCDF-4 files that xarray saves.

xarray's own engine defines the file, so its metadata is always what xarray would write. The file is
then closed and handed over. If any variable needs that engine, it writes all of them.
"""

from __future__ import annotations

import contextlib
import functools
import os
import re
import shutil
import sys
import weakref
from collections.abc import Iterator, Sequence
from typing import Any

from tessera import _core
from tessera._compat.xarray.guard import unshared_path
from tessera._compat.xarray.incomplete import Incomplete, close_file
from tessera._graph.collections import is_expression, lazy_variables
from tessera._graph.snapshots import Captured
from tessera._graph.sources import Sources
from tessera._graph.writes import deferred
from tessera._runtime import sessions
from tessera.array._base.chunks import is_unknown
from tessera.array._ops.io import store as objects

HDF5_WRAPPERS = ("NetCDF4ArrayWrapper", "H5NetCDFArrayWrapper")
WRAPPERS = (*HDF5_WRAPPERS, "ScipyArrayWrapper")
TEMPORARY = r"/\.[0-9a-f]{16}\.partial$"  # the paths that `replacing` makes
OPEN_FILES_MAX = 128  # as in xarray's cache, which serves any further files of a compute

_open_writes: weakref.WeakSet[_FileWrite] = weakref.WeakSet()


class _FileWrite(objects.ObjectWrite):
    """A write of whole variables of one file."""

    _filling: object = None
    _is_committed = False

    def __init__(self, arrays: Sequence[Any], targets: Sequence[Any], lock: Any) -> None:
        super().__init__(arrays, [None] * len(arrays), lock)
        self.incomplete = Incomplete([one for one in targets if _is_in_place(one)])
        self._suits_engine = all(map(_suits_engine, arrays, targets))

    def _hand_over(self) -> None:
        datastore = self.destinations[0].target.datastore
        path = unshared_path(datastore._manager) if self._suits_engine else None
        if path is None or len(_open_writes) >= OPEN_FILES_MAX:
            return
        close_file(datastore)  # xarray opens it again if it is needed
        session = sessions.current()
        try:
            self._filling = _core.filling_open(session, os.fsencode(path))
            self.streams = [
                _core.filling_add(session, self._filling, _path_in_file(one.target), one.x)
                for one in self.destinations
            ]
            _open_writes.add(self)
        except (OSError, ValueError):  # xarray's engine either can do more, or fails too
            self._take_back()

    def _take_back(self) -> None:
        self.streams, self._filling = (), None
        _open_writes.discard(self)

    def needs_staging(self, read: Sources) -> bool:
        self.incomplete.restore()
        if not self._is_read(read):
            self._hand_over()
        return not self.streams and super().needs_staging(read)

    def begin(self) -> Sequence[Any]:
        return [] if self.streams else super().begin()

    def commit(self) -> None:
        if self.streams:
            _core.filling_commit(sessions.current(), self._filling)
        self._is_committed = True

    def close(self) -> None:
        self._take_back()
        if not self._is_committed and (error := sys.exception()) is not None:
            self.incomplete.mark(error)


def _path_in_file(target: Any) -> str:
    return f"{target.datastore._group or ''}/{target.variable_name}"


def _is_in_place(target: Any) -> bool:
    path = next(iter(getattr(target.datastore._manager, "_args", ())), None)
    return isinstance(path, str) and not re.search(TEMPORARY, path)


def _is_whole_variable(x: Any, target: Any, region: Any) -> bool:
    return type(target).__name__ in WRAPPERS and region is None and not is_unknown(x.shape)


def _suits_engine(x: Any, target: Any) -> bool:
    return (
        type(target).__name__ in HDF5_WRAPPERS
        and not str(target.datastore.format).startswith("NETCDF3")
        and is_expression(x)
        and x.dtype.kind in "iuf"
        and x.dtype.isnative
    )


@functools.wraps(objects.store, assigned=("__doc__",))
def store(sources: Any, targets: Any, *args: Any, **options: Any) -> Any:
    """`store` for xarray's writers, which pass the variables of one file or store at a time."""
    if args or not (
        options.keys() == {"lock", "compute", "flush", "regions"}
        and all(map(_is_whole_variable, sources, targets, options["regions"]))
        and len({id(target.datastore._manager) for target in targets}) == 1
    ):
        return objects.store(sources, targets, *args, **options)
    write = _FileWrite([x.copy() for x in sources], targets, options["lock"])
    later = deferred(write, *(Captured(target, by_reference=True) for target in targets))
    if not options["compute"]:
        return later
    try:
        return later.compute()
    except BaseException as error:  # it may come from a task that runs before the write begins
        write.incomplete.mark(error)
        raise


def _replaceable(target: Any) -> str | None:
    """Return the real path of a local file, if renaming another onto it is like rewriting it."""
    name = os.fspath(target) if isinstance(target, os.PathLike) else target
    if not isinstance(name, str) or "://" in name or name.endswith(".gz"):
        return None
    path = os.path.realpath(os.path.abspath(os.path.expanduser(name)))
    if os.path.lexists(path):
        if not os.path.isfile(path) or not os.access(path, os.W_OK):
            return None
        if (info := os.stat(path)).st_nlink > 1 or info.st_uid != os.geteuid():
            return None
    return path if os.access(os.path.dirname(path), os.W_OK | os.X_OK) else None


@contextlib.contextmanager
def replacing(dataset: Any, target: Any, arguments: dict[str, Any]) -> Iterator[Any]:
    """Yield where a writer with these arguments should save, so that a failure keeps the old file."""
    is_whole = arguments.get("mode", "w") == "w" and arguments.get("compute", True)
    is_computed = is_whole and not arguments.get("multifile") and lazy_variables(dataset)
    if not is_computed or (path := _replaceable(target)) is None:
        yield target
        return
    temporary = os.path.join(os.path.dirname(path), f".{os.urandom(8).hex()}.partial")
    try:
        if os.path.exists(path):
            os.close(os.open(temporary, os.O_CREAT | os.O_EXCL, 0o600))
            with contextlib.suppress(OSError):  # not every file system has owners and modes
                shutil.copymode(path, temporary)
                os.chown(temporary, -1, os.stat(path).st_gid)
        yield temporary
        os.replace(temporary, path)
    finally:
        with contextlib.suppress(FileNotFoundError):
            os.unlink(temporary)
