# SPDX-License-Identifier: Apache-2.0
"""Variables that xarray's own engines have opened, read without Python.

This is done for plain numbers in local Zarr stores, NetCDF files and tables of chunks. Any other
variable is read by calling its engine, with the checks of unchanged.py. xarray decodes by the
attributes that it read on opening, so Tessera must not read a file that has changed since then.
"""

from __future__ import annotations

import math
import os
from typing import Any

import numpy as np

from tessera._compat.xarray.internals import engines
from tessera._compat.xarray.internals.layers import backend_of
from tessera._compat.xarray.unchanged import ZarrCheck, opened_file
from tessera._util.locations import plain_directory, state_of
from tessera.array._ops.io.entry import Entry, NativeDataset
from tessera.array._ops.io.headers import Headers

# The engine can read a file that this process has open for writing, so it keeps small variables.
NETCDF_BYTES_MIN = 2**22


def _entry(path: str, name: str) -> Entry | None:
    try:
        entry = Entry(NativeDataset(os.path.abspath(path), None), name)
    except Exception:  # the engine knows a layout or a version that Tessera does not
        return None
    return None if entry.is_group else entry


def _array(entry: Entry | None, data: Any, chunks: Any) -> Any:
    """Return the array of `entry` if Tessera can read it, and it is like xarray's `data`."""
    if entry is None or entry.refusal or data.dtype.kind not in "biufc" or data.dtype.metadata:
        return None
    try:
        x = entry.array(chunks)
    except Exception:  # the engine knows a codec that Tessera does not
        return None
    return x if (x.shape, x.dtype) == (data.shape, data.dtype.newbyteorder("=")) else None


def _appendable(opened: Any, variable: engines.FileVariable, data: Any, chunks: Any) -> Any:
    """Return a variable of plain numbers as an array that survives appends to its file, or None."""
    if variable.group not in opened.headers:
        opened.headers[variable.group] = Headers([opened.path], variable.group)
    headers = opened.headers[variable.group]
    header = headers.members[0].get(variable.name)
    if header is None or header.refusal or header.is_group or data.dtype.metadata:
        return None
    is_alike = (header.shape, header.dtype) == (data.shape, data.dtype.newbyteorder("="))
    return headers.array(variable.name, [0], chunks) if is_alike and header.shape else None


def _of_netcdf(data: Any, variable: engines.FileVariable, chunks: Any) -> Any:
    opened = opened_file(variable)
    is_large = math.prod(data.shape) * data.dtype.itemsize >= NETCDF_BYTES_MIN
    if opened is None or not is_large or not variable.is_transparent():
        return None
    x = _appendable(opened, variable, data, chunks)
    x = _array(_entry(opened.path, variable.path_in_file), data, chunks) if x is None else x
    # The state is compared after Tessera has opened the file, which leaves no time for a change.
    return x if state_of(opened.path) == opened.state else None


def _of_zarr(data: Any, array: Any, chunks: Any) -> Any:
    if (path := plain_directory(array)) is None:
        from tessera.array._ops.io.tables.stores import array_of_table

        x = array_of_table(array, chunks)
        return x if x is not None and engines.is_transparent_zarr(data) else None
    if (entry := _entry(path, "")) is None:
        return None
    x = _array(entry, data, chunks) if engines.is_transparent_zarr(data) else None
    ZarrCheck(array, path)()  # from here on, the tasks of `x` notice a change
    return x


def stored_array(data: Any, chunks: Any) -> Any:
    """Return the elements of a backend array as Tessera reads them, or None if it cannot.

    Raises ValueError if a Zarr array is no longer the one that xarray took the attributes from.
    """
    if (array := engines.zarr_array(data)) is not None:
        return _of_zarr(data, array, chunks)
    if (type(data).__module__, type(data).__name__) == ("rioxarray._io", "RasterioArrayWrapper"):
        from tessera._compat.xarray.rasters import raster_array

        return raster_array(data, chunks)
    variable = engines.file_variable(data)
    return None if variable is None else _of_netcdf(data, variable, chunks)


class _Ragged:
    """A variable whose elements are arrays. xarray reports the dtype of their numbers instead."""

    dtype = np.dtype(object)

    def __init__(self, data: Any) -> None:
        self.source, self.shape, self.ndim = data, data.shape, data.ndim

    def __getitem__(self, key: Any) -> Any:
        return np.asarray(self.source[key])


def with_true_dtype(data: Any) -> Any:
    """Return xarray's lazy `data`, as objects if it is a NetCDF variable of variable length."""
    inner = backend_of(data)
    inner = backend_of(getattr(inner, "source", inner))  # the engine "tessera" wraps its peer's
    variable = engines.file_variable(inner)
    if variable is None or variable.library != "netCDF4" or inner.dtype.kind not in "iuf":
        return data
    kind = variable.inspect(lambda stored: type(stored.datatype).__name__)
    return _Ragged(data) if kind == "VLType" else data
