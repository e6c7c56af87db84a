# SPDX-License-Identifier: Apache-2.0
"""Variables that xarray's own engines have opened, read and decoded without Python.

This is done for plain numbers in local Zarr stores and NetCDF files. Any other variable is read by
calling its engine.
"""

from __future__ import annotations

import functools
import math
import os
from typing import Any

import numpy as np

import tessera.array as da
from tessera.array._entry import Entry, NativeDataset

NETCDF_ARRAYS = ("NetCDF4ArrayWrapper", "H5NetCDFArrayWrapper")
NETCDF_BYTES_MIN = 2**22  # for less, opening the file a second time does not pay


def _place(data: Any) -> tuple[Any, str] | None:
    """The store or file of one of xarray's backend arrays, and the name of the array in it."""
    kind = type(data).__name__ if type(data).__module__.startswith("xarray.") else None
    if kind == "ZarrArrayWrapper":
        store = getattr(data._array, "store", None)
        is_plain = (type(store).__module__, type(store).__name__) == (
            "zarr.storage._local",
            "LocalStore",
        )
        return (os.path.join(store.root, data._array.path), "") if store and is_plain else None
    if kind not in NETCDF_ARRAYS or data.datastore._mode != "r":
        return None
    if math.prod(data.shape) * data.dtype.itemsize < NETCDF_BYTES_MIN:
        return None
    path, group = data.datastore._filename, data.datastore._group
    arguments = getattr(data.datastore._manager, "_kwargs", None)  # a file object has none
    if arguments is None or arguments.get("memory") or not os.path.isfile(path):
        return None
    return path, f"{group or ''}/{data.variable_name}"


def stored_array(data: Any, chunks: Any) -> Any:
    """Return the elements of a backend array as Tessera reads them, or None if it cannot."""
    try:
        place = _place(data)
        if place is None or data.dtype.kind not in "biufc" or data.dtype.metadata:
            return None
        entry = Entry(NativeDataset(os.path.abspath(place[0]), None), place[1])
        if entry.refusal:
            return None
        x = entry.array(chunks)
    except Exception:  # the engine knows a codec, a layout or a version that Tessera does not
        return None
    return x if (x.shape, x.dtype) == (data.shape, data.dtype.newbyteorder("=")) else None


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
    with inner.datastore.lock:
        kind = type(inner.get_array(needs_lock=False).datatype).__name__
    return _Ragged(data) if kind == "VLType" else data
