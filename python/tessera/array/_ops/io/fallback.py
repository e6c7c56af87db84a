# SPDX-License-Identifier: Apache-2.0
"""Stores that are read through zarr-python, fsspec or h5py."""

from __future__ import annotations

import base64
from collections.abc import Mapping
from functools import partial
from typing import TYPE_CHECKING, Any

import numpy as np

from tessera._util.warnings import warn
from tessera.array._base.doubts import opened
from tessera.array._ops.convert import from_array
from tessera.array._ops.io import hdf5_read, netcdf3, zarr_python
from tessera.array._ops.io.entry import Entry, ForeignDataset
from tessera.array._ops.io.files import File, library, text_of
from tessera.array._ops.io.readers.offer import offer

if TYPE_CHECKING:
    from tessera.array._base.chunks import Chunks
    from tessera.array._classes.array import Array


def of_zarr(
    where: Any, decode_cf: bool, missing_is_error: bool, consolidated: bool = True
) -> ForeignDataset:
    """Open a store or an array of zarr-python."""
    if missing_is_error:
        raise TypeError("missing_is_error is not supported where zarr-python reads")
    describe = partial(zarr_python.described, where, {}, consolidated=consolidated)
    return ForeignDataset(describe, "zarr", where, decode_cf)


def _member(nodes: dict[str, dict[str, Any]], name: str) -> dict[str, Any]:
    if name not in nodes:
        raise ValueError(f"open_store: there is no array or group {name!r}")
    return nodes[name]


def of_file(
    file: File, kind: str, decode_cf: bool, missing_is_error: bool, prefix: str = ""
) -> ForeignDataset:
    """Open a file whose format is `kind`."""
    if kind == "zip":
        return of_zarr(zarr_python.zip_store(file), decode_cf, missing_is_error)
    if kind == "hdf5":
        describe = partial(hdf5_read.described, hdf5_read.Root(file))
    else:
        describe = partial(_member, netcdf3.described(file))
    return ForeignDataset(describe, kind, file, decode_cf, prefix)


def is_file_object(location: Any) -> bool:
    """Whether `location` is an open file, or one of fsspec that can be opened."""
    return hasattr(location, "seek") or type(location).__name__ == "OpenFile"


def dataset_of(
    location: Any,
    storage_options: Mapping[str, Any] | None,
    decode_cf: bool = False,
    missing_is_error: bool = False,
    may_be_file: bool = True,
    consolidated: bool = True,
) -> ForeignDataset:
    """Open a URL of fsspec, an open file, a mapper, or an object of zarr-python or h5py."""
    flags = decode_cf, missing_is_error
    if type(location).__module__.startswith("h5py."):
        if storage_options:
            raise TypeError("storage_options apply only to a URL")
        describe = partial(hdf5_read.described, hdf5_read.Root(location))
        return ForeignDataset(describe, "hdf5", None, decode_cf)
    text = text_of(location)
    is_zip = text is not None and text.endswith(".zip") and not text.startswith("zip:")
    if is_file_object(location) or (text is not None and (may_be_file or is_zip)):
        file = File(location, storage_options)
        if (kind := file.format()) is not None:
            return of_file(file, kind, *flags)
        if text is None:
            raise ValueError("open_store: the file is not an HDF5, NetCDF or zip file")
    return of_zarr(zarr_python.store_of(location, storage_options, True), *flags, consolidated)


def attributes_of(entry: Entry) -> dict[str, Any]:
    """Return the attributes with their dtypes, and the fill value where xarray looks for it."""
    attrs = entry.attrs | entry.encoding
    for name, dtype in entry.attr_dtypes.items():
        if dtype is None:
            warn(
                f"the attribute {name!r} of /{entry.name} is left out: it is neither numbers nor text"
            )
        elif dtype.startswith(("int", "uint", "float")):
            attrs[name] = np.array(attrs[name], dtype)[()]
        elif dtype.startswith("complex") and attrs[name]:
            attrs[name] = np.array(attrs[name], "f8").view("c16")[..., 0].astype(dtype)[()]
    # Without dimension names, 0 is only the default.
    has_mask = entry.fill_value is not None and (entry.fill_value != 0 or all(entry.dimensions))
    is_number = entry.dtype is not None and entry.dtype.kind in "biufc" and not entry.time_type
    if entry.format == "zarr2" and has_mask and is_number:
        attrs["_FillValue"] = entry.fill_value
    elif entry.format == "zarr3" and is_number and isinstance(attrs.get("_FillValue"), str):
        attrs["_FillValue"] = np.frombuffer(base64.b64decode(attrs["_FillValue"]), "<f8").item()
    return attrs


def _unpacked(x: Any, entry: Entry) -> Any:
    """Apply masks and scales."""
    xarray = library("xarray", "decode_cf with this store")
    variable = xarray.Variable([f"axis_{a}" for a in range(x.ndim)], x, attributes_of(entry))
    kept = dict.fromkeys(("decode_times", "decode_timedelta", "concat_characters"), False)
    return xarray.conventions.decode_cf_variable(entry.name, variable, **kept).data


def array_of(entry: Entry, chunks: Chunks, decode_cf: bool) -> Array:
    """Return the lazy array of an entry of another reader."""
    source = entry._source
    if source is None:
        what = entry.refusal or f"it is a group, not an array; it has {', '.join(entry.members)}"
        raise ValueError(f"open_store: /{entry.name}: {what}")
    if chunks is None:
        is_unsized = source.dtype.hasobject or source.dtype.kind == "T"
        chunks = (entry.chunks or -1) if is_unsized or "zarr" in entry.format else "auto"
    reading = offer(source := opened(source), chunks)
    x = from_array(source, chunks) if reading is None else reading.array()
    return _unpacked(x, entry) if decode_cf and x.dtype.kind in "iuf" else x
