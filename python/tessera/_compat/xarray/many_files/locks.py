# SPDX-License-Identifier: Apache-2.0
"""Protects a file from writers in the same way as a dataset of xarray's engine does.

Other processes see the shared lock that HDF5 would take. That is not enough in this process, because
HDF5 truncates a file before it tries to lock it, and refuses in time only if it has the file open
itself. An open file costs HDF5 half a megabyte. So a locked file is opened in HDF5 only just before
netCDF4 or h5py opens it.
"""

import collections
import contextlib
import ctypes
import fcntl
import functools
import importlib
import importlib.util
import os
import sys
from collections.abc import Sequence
from typing import Any

from xarray.backends.locks import HDF5_LOCK

_locked: dict[int, tuple[int, int]] = {}  # the device and the inode, by descriptor
_handles: dict[int, int] = {}  # the files that are open in the HDF5 of netCDF4, by descriptor
_unwanted = collections.deque[int]()  # handles that have yet to be closed


def _descriptors_of(path: Any) -> list[int]:
    """Return the locked descriptors of a file. `path` is any argument of netCDF4 or h5py."""
    if not _locked or not isinstance(path, (str, bytes, os.PathLike)):
        return []
    try:
        info = os.stat(path)
    except OSError, ValueError:
        return []
    return [one for one, file in _locked.copy().items() if file == (info.st_dev, info.st_ino)]


@functools.cache
def _hdf5_of_netcdf4() -> ctypes.PyDLL:
    """The symbols of an extension include those of the libraries that it depends on."""
    library = ctypes.PyDLL(importlib.import_module("netCDF4._netCDF4").__file__)
    if hasattr(library, "H5Fopen"):
        library.H5Fopen.argtypes = ctypes.c_char_p, ctypes.c_uint, ctypes.c_int64
        library.H5Fopen.restype = ctypes.c_int64
        library.H5Fclose.argtypes = (ctypes.c_int64,)
    return library


def _open_handle(descriptor: int, path: str) -> None:
    library = _hdf5_of_netcdf4()
    if hasattr(library, "H5Fopen") and (handle := library.H5Fopen(os.fsencode(path), 0, 0)) > 0:
        _handles[descriptor] = handle


def _give_up_handles(descriptors: Sequence[int]) -> None:
    _unwanted.extend(filter(None, [_handles.pop(one, None) for one in descriptors]))


def _close_unwanted() -> None:
    while _unwanted:
        _hdf5_of_netcdf4().H5Fclose(_unwanted.popleft())


class _Probe:
    """A file name that records whether it has reached the guard of netCDF4."""

    is_seen = False


@functools.cache
def _guard_netcdf4() -> bool:
    """Wrap the function that converts the file name of a Dataset, whose class cannot be patched.

    Returns False if this release of netCDF4 does not call it.
    """
    module: Any = importlib.import_module("netCDF4._netCDF4")
    if (usual := getattr(module, "_tostr", None)) is None:
        return False

    def guarded(name: Any) -> Any:
        if isinstance(name, _Probe):
            name.is_seen = True
        # The caller is about to use HDF5, so it already holds any lock that this needs.
        if descriptors := _descriptors_of(path := usual(name)):
            _give_up_handles(list(_handles))
            _close_unwanted()
            _open_handle(descriptors[0], path)
        return path

    module._tostr, probe = guarded, _Probe()
    with contextlib.suppress(TypeError, ValueError):
        module.Dataset(probe, mode="invalid")
    if not probe.is_seen:
        module._tostr = usual
    return probe.is_seen


@functools.cache
def _guard_h5py() -> None:
    file_class = importlib.import_module("h5py").File
    usual = file_class.__init__

    @functools.wraps(usual)
    def guarded(self: Any, name: Any, mode: Any = "r", *args: Any, **options: Any) -> None:
        is_protected = mode != "r" and _descriptors_of(name)
        with file_class(name, "r") if is_protected else contextlib.nullcontext():
            usual(self, name, mode, *args, **options)

    file_class.__init__ = guarded


def lock(descriptor: int, path: str, engine: str | None) -> None:
    """Protect an open HDF5 file. Raises OSError if it cannot be locked for other processes."""
    info = os.fstat(descriptor)
    _locked[descriptor] = info.st_dev, info.st_ino
    uses_h5py = engine == "h5netcdf" or importlib.util.find_spec("netCDF4") is None
    with HDF5_LOCK:
        # The two packages may share one copy of HDF5.
        if uses_h5py or sys.modules.get("h5py"):
            _guard_h5py()
        if (not uses_h5py or sys.modules.get("netCDF4")) and not _guard_netcdf4():
            _open_handle(descriptor, path)
    if os.environ.get("HDF5_USE_FILE_LOCKING") not in ("FALSE", "0"):
        fcntl.flock(descriptor, fcntl.LOCK_SH | fcntl.LOCK_NB)


def forget(descriptors: Sequence[int], *, waits: bool) -> None:
    """Stop protecting files whose descriptors are about to be closed.

    A finalizer must not wait, so it leaves their handles to the next call if HDF5 is busy.
    """
    for descriptor in descriptors:
        _locked.pop(descriptor, None)
    _give_up_handles(descriptors)
    if _unwanted and HDF5_LOCK.acquire(waits):
        try:
            _close_unwanted()
        finally:
            HDF5_LOCK.release()


def unlock_file(path: str) -> None:
    """Allow a write that leaves the variables of a file as they are."""
    descriptors = _descriptors_of(path)
    for descriptor in descriptors:
        with contextlib.suppress(OSError):  # the file system has no locks
            fcntl.flock(descriptor, fcntl.LOCK_UN)
    forget(descriptors, waits=True)
