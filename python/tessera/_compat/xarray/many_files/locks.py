# SPDX-License-Identifier: Apache-2.0
"""Protects a file from writers in the same way as a dataset of xarray's engine does.

A lock on a descriptor would not do, because HDF5 truncates a file before it tries to lock it. It
refuses in time only if it has the file open itself. So the file is opened in the engine's own copy
of HDF5, which reads only the superblock.
"""

from __future__ import annotations

import collections
import ctypes
import functools
import importlib
import importlib.util
import os
from collections.abc import Callable

from xarray.backends.locks import HDF5_LOCK

Unlock = Callable[[], object]

_pending = collections.deque[Unlock]()


@functools.cache
def _hdf5_of_netcdf4() -> ctypes.PyDLL:
    """The symbols of an extension include those of the libraries that it depends on."""
    library = ctypes.PyDLL(importlib.import_module("netCDF4._netCDF4").__file__)
    if hasattr(library, "H5Fopen"):
        library.H5Fopen.argtypes = ctypes.c_char_p, ctypes.c_uint, ctypes.c_int64
        library.H5Fopen.restype = ctypes.c_int64
        library.H5Fclose.argtypes = (ctypes.c_int64,)
    return library


def lock(path: str, engine: str | None) -> Unlock | None:
    """Open an HDF5 file for reading. Returns the argument for `unlock`, or None if that fails."""
    with HDF5_LOCK:
        if engine == "h5netcdf" or importlib.util.find_spec("netCDF4") is None:
            close: Unlock = importlib.import_module("h5py").File(path, "r").close
            return close
        library = _hdf5_of_netcdf4()
        handle = library.H5Fopen(os.fsencode(path), 0, 0) if hasattr(library, "H5Fopen") else -1
    return functools.partial(library.H5Fclose, handle) if handle >= 0 else None


def unlock(*files: Unlock, waits: bool) -> None:
    """Close files. A finalizer must not wait, so it leaves them to the next call if HDF5 is busy."""
    _pending.extend(files)
    if _pending and HDF5_LOCK.acquire(waits):
        try:
            while _pending:
                _pending.popleft()()
        finally:
            HDF5_LOCK.release()
