# SPDX-License-Identifier: Apache-2.0
"""Lets xarray's engines refuse the elements that an unfinished write covers, or a missing source.

Only readers call `load` of a store, so xarray's writers can still look at their targets.
"""

import importlib.util
from typing import Any

import xarray
from xarray.core import indexing

from tessera._compat.patches import Function, wraps
from tessera._compat.xarray.internals.layers import backend_of
from tessera._compat.xarray.internals.managers import opened_by
from tessera._compat.xarray.refused import refused
from tessera._util.file_version import version_of
from tessera._util.locations import is_zarr_array
from tessera.array._base import doubts
from tessera.array._base.records import objects_in
from tessera.array._base.virtual_sources import require_sources


def _zarr_array(variable: Any) -> Any:
    array = getattr(backend_of(variable._data), "_array", None)
    return array if is_zarr_array(array) else None


def _checked(variable: Any, path: str, name: str) -> Any:
    if (doubt := doubts.doubt_of_file(path, name)) is None:
        return variable
    data = refused(variable.shape, variable.dtype, doubt)
    return xarray.Variable(variable.dims, data, variable.attrs, variable.encoding)


@wraps("xarray.backends.common:AbstractDataStore.load")
def _load(usual: Function, /, store: Any) -> Any:
    variables, attributes = usual(store)
    if not variables and hasattr(store, "zarr_group") and not doubts.salvages():
        doubts.explain_missing(objects_in(store.zarr_group.store, store.zarr_group.path))
    arrays = (_zarr_array(variable) for variable in variables.values())
    doubts.note_opening([array for array in arrays if array is not None])
    opened = opened_by(getattr(store, "_manager", None))
    if opened is None or not doubts.has_file_record(opened.path):
        return variables, attributes
    group = getattr(store, "_group", None) or ""
    checked = {name: _checked(x, opened.path, f"{group}/{name}") for name, x in variables.items()}
    return type(variables)(checked), attributes


@wraps("xarray.backends.zarr:ZarrArrayWrapper.__getitem__")
def _get(usual: Function, /, wrapper: Any, key: Any) -> Any:
    _require_finished(wrapper.get_array(), key)
    return usual(wrapper, key)


@wraps(
    "xarray.backends.zarr:ZarrArrayWrapper.async_getitem",
    when=hasattr(xarray.Variable, "load_async"),
)
def _get_later(usual: Function, /, wrapper: Any, key: Any) -> Any:
    _require_finished(wrapper.get_array(), key)
    return usual(wrapper, key)


@wraps(
    "xarray.backends.netCDF4_:NetCDF4ArrayWrapper.__getitem__",
    "xarray.backends.h5netcdf_:H5NetCDFArrayWrapper.__getitem__",
    "xarray.backends.scipy_:ScipyArrayWrapper.__getitem__",
)
def _get_from_file(usual: Function, /, wrapper: Any, key: Any) -> Any:
    """What was in doubt in the file as it was opened is refused already, or is being salvaged."""
    store = wrapper.datastore
    opened = opened_by(store._manager) if getattr(store._manager, "_mode", None) == "r" else None
    if opened is None:
        return usual(wrapper, key)
    name = f"{getattr(store, '_group', None) or ''}/{wrapper.variable_name}"
    if has_changed := version_of(opened.path) != opened.state:
        doubts.require_still_finished(opened.path, name)
    if (
        opened.is_plain_hdf5
        and not doubts.salvages()
        and (not has_changed or opened.is_only_touched())
    ):
        _require_sources(opened.path, name, key)
    return usual(wrapper, key)


def _require_sources(path: str, name: str, key: Any) -> None:
    """The libraries of NetCDF read the fill value where a source of a virtual dataset is missing."""
    if importlib.util.find_spec("h5py") is None:
        return
    with importlib.import_module("h5py").File(path, "r") as file:
        if getattr(dataset := file.get(name), "is_virtual", False):
            box = [slice(x, x + 1 or None) if isinstance(x, int) else x for x in key.tuple]
            require_sources(dataset, box)


def _require_finished(array: Any, key: Any) -> None:
    if doubts.opening_of(array) is not None:
        doubts.require_finished(array, key.tuple, isinstance(key, indexing.VectorizedIndexer))
