# SPDX-License-Identifier: Apache-2.0
"""Finds the file or folder that holds the elements of an array object."""

import contextlib
import mmap
import os
from typing import Any

from tessera._util.libraries import package_of

MEMORY = "memory"  # the location of an array that ends with the process
WRAPPERS_MAX = 20


def of_zarr(array: Any) -> str:
    """Return the folder of an array of zarr-python, MEMORY, or "" for any other store."""
    kind = type(array.store).__name__
    if kind == "LocalStore":
        return os.path.realpath(os.path.join(str(array.store.root), str(array.path)))
    return MEMORY if kind == "MemoryStore" else ""


def is_zarr_folder(array: Any) -> bool:
    """Whether an object is an array of zarr-python in a local directory."""
    return package_of(type(array)) == "zarr" and of_zarr(array) not in ("", MEMORY)


def _of_numpy(array: Any) -> str:
    while getattr(array, "base", None) is not None:
        if getattr(array, "filename", None):
            return os.path.realpath(str(array.filename))
        array = array.base
    return "" if isinstance(array, (mmap.mmap, memoryview)) else MEMORY


def _of_unwrapped(array: Any) -> str:
    package = package_of(type(array))
    if package == "numpy":
        return _of_numpy(array)
    if package == "zarr":
        return of_zarr(array)
    if package == "h5py":
        name = array.file.filename
    elif package == "netCDF4":
        name = array.group().filepath()
    else:
        name = array.datastore._filename if package == "xarray" else ""
    return os.path.realpath(name) if os.path.exists(name) else ""


def of_array(array: Any) -> str:
    """Return the path of an array's file or folder, MEMORY, or "" if that is unknown."""
    with contextlib.suppress(Exception):  # a closed file, or another release of a library
        for _ in range(WRAPPERS_MAX):
            if package_of(type(array)) != "xarray" or hasattr(array, "datastore"):
                return _of_unwrapped(array)
            array = array.array if hasattr(array, "array") else array._array
    return ""
