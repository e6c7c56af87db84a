# SPDX-License-Identifier: Apache-2.0
"""Variables that xarray's own engines have opened, read and decoded without Python.

This is done for plain numbers in local Zarr stores and NetCDF files. Any other variable is read by
calling its engine, with the checks of unchanged.py. xarray decodes by the attributes that it read on
opening, so Tessera must not read a file that has changed since then.
"""

from __future__ import annotations

import functools
import math
import os
from typing import Any

import numpy as np

import tessera.array as da
from tessera._compat.xarray.guard import state_of
from tessera._compat.xarray.unchanged import ZarrCheck, changed, inspected, opened_file
from tessera._util.locations import plain_directory
from tessera.array._ops.io.entry import Entry, NativeDataset

NETCDF_ARRAYS = ("NetCDF4ArrayWrapper", "H5NetCDFArrayWrapper")
NETCDF_BYTES_MIN = 2**22  # for less, opening the file a second time does not pay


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


def _of_netcdf(data: Any, chunks: Any) -> Any:
    store, opened = data.datastore, opened_file(data)
    is_large = math.prod(data.shape) * data.dtype.itemsize >= NETCDF_BYTES_MIN
    if opened is None or not is_large or store._manager._kwargs.get("memory"):
        return None
    x = _array(_entry(opened.path, f"{store._group or ''}/{data.variable_name}"), data, chunks)
    # The state is compared after Tessera has opened the file, which leaves no time for a change.
    if x is not None and state_of(opened.path) != opened.state:
        raise changed(opened.path)
    return x


def _of_zarr(data: Any, chunks: Any) -> Any:
    if (path := plain_directory(data._array)) is None or (entry := _entry(path, "")) is None:
        return None
    x = _array(entry, data, chunks)
    ZarrCheck(data._array, path)()  # from here on, the tasks of `x` notice a change
    return x


def stored_array(data: Any, chunks: Any) -> Any:
    """Return the elements of a backend array as Tessera reads them, or None if it cannot.

    Raises ValueError if the file is no longer the one that xarray took the attributes from.
    """
    if not type(data).__module__.startswith("xarray."):
        return None
    if type(data).__name__ == "ZarrArrayWrapper":
        return _of_zarr(data, chunks)
    return _of_netcdf(data, chunks) if type(data).__name__ in NETCDF_ARRAYS else None


def _masked(x: Any, encoded_fill_values: Any, decoded_fill_value: Any, dtype: Any) -> Any:
    x = x.astype(dtype, copy=False)
    for value in encoded_fill_values:
        if not isinstance(value, (str, bytes)):  # a missing_value of text equals no number
            x = da.where(x == value, np.array(decoded_fill_value, dtype), x)
    return x


def _scaled(x: Any, scale_factor: Any, add_offset: Any, dtype: Any) -> Any:
    x = x.astype(dtype, copy=False)
    x = x if scale_factor is None else (x * scale_factor).astype(dtype, copy=False)
    return x if add_offset is None else (x + add_offset).astype(dtype, copy=False)


DECODERS: dict[str, Any] = {
    "xarray.coding.variables._apply_mask": _masked,
    "xarray.coding.variables._scale_offset_decoding": _scaled,
    "numpy.asarray": lambda x, dtype: x.astype(dtype),
}


def decoded(x: Any, func: Any, dtype: Any) -> Any:
    """Return `func(x)` as an expression if `func` is a known step of CF decoding, or else None."""
    if type(func) is not functools.partial or func.args or np.dtype(dtype).kind not in "iuf":
        return None
    name = f"{getattr(func.func, '__module__', '')}.{getattr(func.func, '__name__', '')}"
    if name not in DECODERS:
        return None
    return DECODERS[name](x, **func.keywords | {"dtype": np.dtype(dtype).newbyteorder("=")})


class _Ragged:
    """A variable whose elements are arrays. xarray reports the dtype of their numbers instead."""

    dtype = np.dtype(object)

    def __init__(self, data: Any) -> None:
        self.source, self.shape, self.ndim = data, data.shape, data.ndim

    def __getitem__(self, key: Any) -> Any:
        return np.asarray(self.source[key])


def with_true_dtype(data: Any) -> Any:
    """Return xarray's lazy `data`, as objects if it is a NetCDF variable of variable length."""
    inner = data
    while hasattr(inner, "get_duck_array") and not hasattr(inner, "datastore"):
        inner = getattr(inner, "array", getattr(inner, "source", None))
    if type(inner).__name__ != "NetCDF4ArrayWrapper" or inner.dtype.kind not in "iuf":
        return data
    kind = inspected(inner, lambda variable: type(variable.datatype).__name__)
    return _Ragged(data) if kind == "VLType" else data
