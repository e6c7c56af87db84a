# SPDX-License-Identifier: Apache-2.0
"""The wrappers of xarray's writers, and of the managers of its files."""

import functools
import importlib
import inspect
import os
import types
from collections.abc import Collection
from typing import Any

import xarray
from xarray.namedarray.pycompat import is_chunked_array

from tessera._compat.patches import Function, with_module, wraps
from tessera._compat.releases import internal
from tessera._compat.xarray.internals.engines import close_store
from tessera._compat.xarray.internals.managers import (
    closing_once,
    note_manager,
    note_open_files,
    shared_id,
)
from tessera._compat.xarray.writers.dataset_write import current
from tessera._compat.xarray.writers.netcdf_write import NetcdfDatasetWrite
from tessera._compat.xarray.writers.zarr_folders import Folder
from tessera._compat.xarray.writers.zarr_overwrite import ZarrOverwrite
from tessera._compat.xarray.writers.zarr_write import ZarrDatasetWrite
from tessera._graph.collections import lazy_variables
from tessera._graph.delayed import Delayed
from tessera._graph.snapshots import Captured
from tessera._util import versions
from tessera.array._base.doubts import explain_missing

module_available = internal("xarray.namedarray.utils:module_available")

WRITERS = "xarray.backends.writers"


def _close(writes: Any, store: Any) -> None:
    close_store(store)


vars(_close)["_needs_this_process"] = True  # which has the open file, even if no variable is lazy


@wraps(f"{WRITERS}:delayed_close_after_writes", everywhere=True)
def _close_after_writes(usual: Function, /, writes: Any, store: Any) -> Any:
    """xarray needs Dask for `compute=False`, and Dask would run each write as a plan of its own."""
    if not isinstance(writes, Delayed) and (writes is not None or module_available("dask")):
        closing = usual(writes, store)
        if not isinstance(closing, Delayed):  # it is of the real Dask
            return closing
    return Delayed(_close, writes, Captured(store, by_reference=True))


def _delayed(writes: list[Any]) -> Any:
    """`dask.delayed` for `save_mfdataset`."""
    if module_available("dask"):
        return importlib.import_module("dask").delayed(writes)
    return Delayed(list, writes)


@wraps(
    *(f"{WRITERS}:{kind}to_{end}" for kind in ("", "_datatree_") for end in ("netcdf", "zarr")),
    everywhere=True,
    reads=("mode", "group", "compute"),
)
def _write(usual: Function, /, *args: Any, **keywords: Any) -> Any:
    given = inspect.signature(usual).bind(*args, **keywords).arguments
    is_zarr, outer = usual.__name__.endswith("to_zarr"), _zarr_write()
    if is_zarr and not versions.is_usable("zarr"):
        if lazy_variables(args[0]):
            versions.require("zarr")
        return usual(*args, **keywords)
    # `save_mfdataset` makes such a call for each file.
    if given.get("multifile") or (is_zarr and outer is not None and outer.resumable is not None):
        return usual(*args, **keywords)
    if not is_zarr and given.keys().isdisjoint(("path_or_file", "filepath")):
        given = {"dataset": args[0], "path_or_file": None} | given
    if not is_zarr:
        return NetcdfDatasetWrite(given).run(usual, given)
    return (ZarrOverwrite if given.get("mode") == "w" else ZarrDatasetWrite)(given).run(
        usual, given
    )


def _zarr_write() -> ZarrDatasetWrite | None:
    return write if isinstance(write := current.get(), ZarrDatasetWrite) else None


@wraps("xarray.backends.zarr:_get_open_params", reads=("store", "mode", "group"))
def _open_group(usual: Function, /, *args: Any, **keywords: Any) -> Any:
    options = inspect.signature(usual).bind(*args, **keywords).arguments
    if (write := _zarr_write()) is not None and options["mode"] != "r":
        return write.open_group(usual, options)
    try:
        return usual(*args, **keywords)
    except FileNotFoundError, KeyError, ValueError:  # a killed write may have left no group
        if (folder := Folder.of(options)) is not None:
            explain_missing(folder.objects)
        raise


@wraps("xarray.backends:ZarrStore.store")
def _define(usual: Function, /, store: Any, variables: Any, *args: Any, **keywords: Any) -> Any:
    if (write := _zarr_write()) is not None:
        write.define(store, variables)
    return usual(store, variables, *args, **keywords)


@wraps("xarray.backends.common:ArrayWriter.add")
def _add(usual: Function, /, writer: Any, source: Any, target: Any, region: Any = None) -> None:
    write = None if is_chunked_array(source) else current.get()
    if write is None or not write.takes_loaded(source, target, region):
        usual(writer, source, target, region)


@wraps("xarray.backends.common:ArrayWriter.sync", reads=("compute",))
def _fill(usual: Function, /, writer: Any, *args: Any, **keywords: Any) -> Any:
    sync = functools.partial(usual, writer, *args, **keywords)
    if (write := _zarr_write()) is None:
        return sync()
    options = inspect.signature(usual).bind(writer, *args, **keywords).arguments
    return write.fill(writer, sync, options.get("chunkmanager_store_kwargs") or {})


@wraps("xarray.backends:CachingFileManager.__init__", reads=("manager_id",))
def _note_file(usual: Function, /, manager: Any, *args: Any, **keywords: Any) -> None:
    """xarray does not remember which file it opened, only the path."""
    is_copy = keywords.get("manager_id") is not None
    if keywords.get("share") and not is_copy and isinstance(args[1], (str, os.PathLike)):
        keywords["manager_id"] = shared_id(args[1])
    usual(manager, *args, **keywords)
    note_manager(manager, is_copy)


@wraps("xarray.backends:CachingFileManager.close")
def _close_file(usual: Function, /, manager: Any, *args: Any, **keywords: Any) -> None:
    with closing_once(manager):
        usual(manager, *args, **keywords)


note_open_files()


def _may_defer(*datasets: Any) -> bool:
    """Whether the deferred write of some datasets is Tessera's to do, and not Dask's."""
    return any(map(lazy_variables, datasets)) or not module_available("dask")


@wraps("xarray:save_mfdataset", everywhere=True, reads=("paths", "mode", "groups", "compute"))
def _save_files(usual: Function, /, datasets: Any, *args: Any, **keywords: Any) -> Any:
    given = inspect.signature(usual).bind(datasets, *args, **keywords).arguments
    more, lists = given.pop("kwargs", {}), [datasets, given["paths"]]
    lists += [] if given.get("groups") is None else [given["groups"]]
    are_lists = all(isinstance(x, Collection) for x in lists) and len(set(map(len, lists))) == 1
    if not are_lists or not all(isinstance(one, xarray.Dataset) for one in datasets):
        return usual(datasets, *args, **keywords)  # which raises
    if not given.get("compute", True) and _may_defer(*datasets):
        usual = with_module(usual, "dask", types.SimpleNamespace(delayed=_delayed))
    return NetcdfDatasetWrite(given).run(usual, given | more)


def _unit_of(attributes: Any) -> str:
    return str(attributes.get("units", "")).partition(" since ")[0].lower().rstrip("s")


@wraps("xarray.backends.zarr:ZarrStore.set_variables")
def _set_variables(usual: Function, /, store: Any, variables: Any, *args: Any, **more: Any) -> Any:
    """xarray encodes times in a finer unit if they need it, and adds them to those in the old one."""
    is_partial = store._append_dim is not None or store._write_region is not None
    for name, variable in variables.items() if is_partial else ():
        is_time = "calendar" in variable.attrs or "timedelta64" in str(variable.attrs.get("dtype"))
        stored = store.members.get(name) if is_time else None
        if stored is not None and _unit_of(stored.attrs) != _unit_of(variable.attrs):
            raise ValueError(
                f"to_zarr: the times of {name!r} need the units {variable.attrs.get('units')!r}, but "
                f"the store has {stored.attrs.get('units')!r}; write the store again with a finer "
                "unit in its encoding"
            )
    return usual(store, variables, *args, **more)
