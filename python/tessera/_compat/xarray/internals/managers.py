# SPDX-License-Identifier: Apache-2.0
"""Which files xarray's file managers have opened. xarray itself remembers only their paths."""

import contextlib
import inspect
import os
import weakref
import zlib
from collections import Counter
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

from tessera._compat import releases
from tessera._compat.xarray.internals import probes
from tessera._util.file_version import version_of

START_BYTES = 2**16  # in which formats keep most of their metadata
HDF5_MARK, NETCDF_MARK = b"\x89HDF\r\n\x1a\n", b"_NCProperties"


def _start_of(path: str) -> bytes | None:
    try:
        with open(path, "rb", buffering=0) as file:
            return file.read(START_BYTES)
    except OSError, ValueError:
        return None


class Opened:
    """A local file as it was just before xarray opened it."""

    def __init__(self, path: str, is_read: bool = True) -> None:
        self.path, self.state = os.path.abspath(path), version_of(path)
        start = _start_of(path) if is_read and os.path.isfile(path) else None
        self._start = None if start is None else zlib.crc32(start)
        # Only HDF5 files that no library of NetCDF has made can have virtual datasets.
        self.is_plain_hdf5 = bool(start and HDF5_MARK in start and NETCDF_MARK not in start)
        self.managers: weakref.WeakSet[Any] = weakref.WeakSet()
        self.headers: dict[str, Any] = {}  # of its groups, as far as the library has read them

    def is_only_touched(self) -> bool:
        """Whether this is still the same file, with the same size and the same start."""
        now = version_of(self.path)
        if self._start is None or now is None or self.state is None:
            return False
        is_alike = now.is_same_file(self.state) and now.size == self.state.size
        return is_alike and zlib.crc32(_start_of(self.path) or b"") == self._start


# By `_key_of` the managers. Those that have the same handle, such as copies, share the entry.
_opened: weakref.WeakValueDictionary[Any, Opened] = weakref.WeakValueDictionary()
_opened_earlier: dict[Any, Opened] = {}  # before the program first used Tessera


def _key_of(manager_id: Any, args: Sequence[Any]) -> tuple[Any, str] | None:
    """Return the id and the path of a manager, or None if it has no path."""
    return (manager_id, str(args[0])) if args and isinstance(args[0], (str, Path)) else None


def shared_id(path: Any) -> str:
    """Return the id with which managers share their handle of a file.

    xarray's own id is the same for all versions of a path, so a file that a draft has replaced
    would be opened with its old contents.
    """
    return f"shared {hash(version_of(path))}"


def note_manager(manager: Any, is_copy: bool) -> None:
    """Record which file a new `CachingFileManager` is about to open."""
    with releases.Reporting("xarray"):
        key = _key_of(manager._manager_id, manager._args)
        opened = _opened.get(key)
        if opened is None and key is not None and not is_copy:
            opened = _opened[key] = Opened(key[1], manager._mode == "r")
        manager._tessera_opened = opened
        if opened is not None:
            opened.managers.add(manager)


def note_open_files() -> None:
    """Record the files that xarray has open already, if they are still at their paths."""
    with releases.Reporting("xarray"):
        cache: Any = releases.internal("xarray.backends.file_manager:FILE_CACHE")
        # Each key of the cache has the opener, its arguments, and finally the manager's id.
        keys = list(filter(None, (_key_of(key[-1], key[1]) for key in list(cache))))
        if not keys:
            return
        held = {version_of(f"/proc/self/fd/{name}") for name in os.listdir("/proc/self/fd")}
        counts = Counter(path for _, path in keys)  # two managers may have different files open
        for key in keys:
            if counts[key[1]] == 1 and (opened := Opened(key[1])).state in held:
                _opened[key] = _opened_earlier[key] = opened


def opened_by(manager: Any) -> Opened | None:
    """Return the record of a manager's file. A file object has none."""
    key = _key_of(getattr(manager, "_manager_id", None), getattr(manager, "_args", ()))
    if (earlier := _opened_earlier.get(key)) is not None:
        earlier.managers.add(manager)
    return getattr(manager, "_tessera_opened", earlier)


def are_tracked() -> bool:
    """Whether new managers are recorded."""
    create = releases.internal("xarray.backends:CachingFileManager")
    return probes.passes(create, lambda: opened_by(create(open, os.devnull, mode="r")) is not None)


def is_shared(own: Opened) -> bool:
    """Whether another manager may open the same file."""
    if (state := version_of(own.path)) is None:
        return True
    others = (x for x in list(_opened.values()) if x is not own)
    suspects = (
        x for x in others if x.path == own.path or not x.state or state.is_same_file(x.state)
    )
    return any(version_of(x.path) == state for x in suspects)


def close_readers(path: str) -> None:
    """Close the handles through which xarray reads a file. It opens them again when needed."""
    if (state := version_of(path)) is None:
        return
    for opened in list(_opened.values()):
        if state.is_same_file(opened.state) and version_of(opened.path) == state:
            for manager in list(opened.managers):
                if getattr(manager, "_mode", None) == "r":
                    manager.close()


@contextlib.contextmanager
def closing_once(manager: Any) -> Iterator[None]:
    """If a manager fails to close its file, keep netCDF4 from closing it again.

    netCDF4 does that when the dataset is collected, and then crashes with a NetCDF-3 file.
    """
    is_writer = getattr(manager, "_mode", "r") != "r"
    handle = manager._cache.get(manager._key) if is_writer else None
    try:
        yield
    except BaseException:
        if type(handle).__module__.startswith("netCDF4"):
            # The dataset's own __setattr__ would write an attribute into the file.
            inspect.getattr_static(handle, "_isopen").__set__(handle, 0)
        raise


def close_writers(path: str) -> None:
    """Close the handles of a file that has no other name."""
    for opened in list(_opened.values()):
        if opened.path == path:
            for manager in list(opened.managers):
                manager.close()
