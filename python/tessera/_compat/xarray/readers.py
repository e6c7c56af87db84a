# SPDX-License-Identifier: Apache-2.0
"""Offers the variables that xarray's engines have opened to the list of readers.

Two more readers know the arrays of xarray's NetCDF engines and of rioxarray. A variable that no
reader takes is read by calling its engine, with the checks of unchanged.py. xarray decodes by the
attributes that it read on opening, so Tessera must not read a file that has changed since then.
"""

import math
import os
from functools import partial
from typing import Any

import numpy as np
from xarray.core import indexing

from tessera import _core
from tessera._compat.xarray import rasters
from tessera._compat.xarray.headers_ahead import dataset_at
from tessera._compat.xarray.internals import engines
from tessera._compat.xarray.internals.layers import backend_of
from tessera._compat.xarray.unchanged import ZarrCheck, opened_file
from tessera._graph.layout.parts import with_chunks
from tessera._graph.reuse.premises import anchor_of
from tessera._runtime.fast_paths import FastPath, engine_may_refuse, require
from tessera._serialize.identity import Remembered
from tessera._util.file_version import version_of
from tessera._util.locations import plain_directory
from tessera.array._functions.rereading import FileCondition, Rereading
from tessera.array._ops.convert import from_array
from tessera.array._ops.io.entry import Entry, NativeDataset
from tessera.array._ops.io.file_systems import Place
from tessera.array._ops.io.files import is_url, text_of
from tessera.array._ops.io.headers import WRITABLE_BYTES_MAX, Headers
from tessera.array._ops.io.readers import hdf5
from tessera.array._ops.io.readers.offer import READERS, offer
from tessera.array._ops.io.readers.reader import Reader, Reading, array_like, require_numbers

# Smaller variables are mostly labels and bounds, which few computes read. On a server, finding a
# variable takes requests of its own.
LOCAL_BYTES_MIN, REMOTE_BYTES_MIN = 2**14, 2**18
SCALING = ("scale_factor", "add_offset")

# The dataset that the variables of a file share. xarray's stores cannot have weak references.
_datasets = Remembered(lambda manager: list[NativeDataset]())


def _by_xarray(data: Any, chunks: Any) -> Any:
    lazy = indexing.LazilyIndexedArray(data)
    return from_array(
        indexing.ImplicitToExplicitIndexingAdapter(lazy, indexing.OuterIndexer), chunks
    )


def _require_same_fill(variable: engines.FileVariable, entry: Entry) -> None:
    is_same = variable.library == "netCDF4" or not entry._has_netcdf_fill
    require(is_same, "h5netcdf has another value for its unwritten records")


def _appendable(opened: Any, variable: engines.FileVariable, data: Any, chunks: Any) -> Any:
    """Return a variable as an array that survives appends to its file, or None."""
    if variable.group not in opened.headers:
        opened.headers[variable.group] = Headers([opened.path], variable.group)
    headers = opened.headers[variable.group]
    header = headers.members[0].get(variable.name)
    if header is None or header.refusal or header.is_group or not header.shape:
        return None
    if (header.shape, header.dtype) != (data.shape, data.dtype.newbyteorder("=")):
        return None
    _require_same_fill(variable, header)
    if (parts := header.parts_of(chunks)) is None:
        return headers.array(variable.name, [0], chunks)
    return with_chunks(headers.array(variable.name, [0], parts), chunks)


def _read_local(data: Any, variable: engines.FileVariable, opened: Any, chunks: Any) -> Reading:
    size = math.prod(data.shape) * data.dtype.itemsize
    require(size >= LOCAL_BYTES_MIN, "it is smaller than 16 KiB")
    with engine_may_refuse():
        x = _appendable(opened, variable, data, chunks)
        if x is None:
            require(size > WRITABLE_BYTES_MAX, "it is small, and is not among the file's headers")
            entry = Entry(NativeDataset(opened.path, None), variable.path_in_file)
            _require_same_fill(variable, entry)
            x = array_like(entry, data, chunks)
    # The version is compared after Tessera has opened the file, which leaves no time for a change.
    require(version_of(opened.path) == opened.state, "its file has changed since it was opened")
    if size > WRITABLE_BYTES_MAX:
        # A removed file is read while it is open.
        _core.watch_sources(x, anchor_of(variable.manager, x.session))
        return Reading(x)
    # Unlike Tessera, xarray's engine can read a file that this process has open for writing.
    path = os.fsencode(opened.path)
    has_writer = FileCondition([opened.path], lambda _: _core.file_has_writer(path))
    return Reading(x, Rereading(has_writer, partial(_by_xarray, data)))


def _place_of(variable: engines.FileVariable) -> Place:
    source = variable.source
    if isinstance(source, str):
        is_file = is_url(source) and source.endswith("#mode=bytes")
        require(is_file, "it is neither in a local file nor in a file on a server")
        return Place(str(text_of(source)), {})
    return hdf5.place_of_file(source)


def _scaling_of(attrs: Any) -> list[Any]:
    return [np.asarray(attrs.get(name, []), "f4").ravel().tolist() for name in SCALING]


def _read_elsewhere(data: Any, variable: engines.FileVariable, chunks: Any) -> Reading:
    """Read a variable that xarray has opened by a URL or through a file object."""
    place = _place_of(variable)
    size = math.prod(data.shape) * data.dtype.itemsize
    require(size >= REMOTE_BYTES_MIN, "it is smaller than 256 KiB")
    rereading = Rereading(hdf5.condition_for(place), partial(_by_xarray, data))
    if not (shared := _datasets(variable.manager)):
        shared.append(dataset_at(place))
    with engine_may_refuse():
        entry = Entry(shared[0], variable.path_in_file)
        is_alike = _scaling_of(entry.attrs) == _scaling_of(variable.attributes(SCALING))
    require(is_alike, "its file has changed since it was opened")
    _require_same_fill(variable, entry)
    return Reading(array_like(entry, data, chunks), rereading)


def _read_netcdf(data: Any, chunks: Any) -> Reading:
    variable = engines.file_variable(data)
    require(variable is not None, "this release of xarray has other internals")
    assert variable is not None
    require(isinstance(data.dtype, np.dtype), "its dtype is not a plain number")
    require_numbers(data)
    require(variable.mode == "r", "its file is open for writing, or is in memory")
    require(variable.returns_stored_numbers(), "xarray's engine does not return the stored numbers")
    if (opened := opened_file(variable)) is not None:
        return _read_local(data, variable, opened, chunks)
    require(variable.library != "scipy", "the engine 'scipy' has not opened it by a local path")
    return _read_elsewhere(data, variable, chunks)


ALL_READERS = (
    *READERS,
    Reader(FastPath.READ_NETCDF, engines.is_file_variable, _read_netcdf),
    Reader(FastPath.READ_RASTER, rasters.is_raster, rasters.read_raster),
)


def stored_array(data: Any, chunks: Any) -> Any:
    """Return the elements of a backend array as Tessera reads them, or None if it cannot.

    Raises ValueError if a Zarr array is no longer the one that xarray took the attributes from.
    """
    if (array := engines.zarr_array(data)) is None:
        reading = offer(data, chunks, ALL_READERS)
        return None if reading is None else reading.array()
    if data.dtype.kind in "biufc" and not engines.is_transparent_zarr(data):
        FastPath.READ_ZARR.decline("xarray's engine does not return the stored numbers")
        return None
    reading = None if data.dtype.kind in "mM" else offer(array, chunks, ALL_READERS)
    if (path := plain_directory(array)) is None:
        return None if reading is None else reading.array()
    # zarr-python must not read a changed array either. From here on, tasks notice a change. A deleted
    # array fails only when it is read, so that the other variables can be used.
    if os.path.isdir(path):
        ZarrCheck(array, path)()
    return None if reading is None else reading.stored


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
