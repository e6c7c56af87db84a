# SPDX-License-Identifier: Apache-2.0
"""The wrappers of xarray's writers, and of the managers of its files."""

from __future__ import annotations

import functools
import importlib
import inspect
import types
from typing import Any

import xarray

from tessera._compat.patches import Function, with_module, wraps
from tessera._compat.releases import has, internal
from tessera._compat.xarray.chunking.stores import with_storable_chunks
from tessera._compat.xarray.guard import check_target, check_targets
from tessera._compat.xarray.internals.engines import close_store
from tessera._compat.xarray.internals.managers import closing_once, note_manager, note_open_files
from tessera._compat.xarray.overwrite import overwrite
from tessera._compat.xarray.saving import drafted
from tessera._compat.xarray.writers import postponed
from tessera._compat.xarray.writers.appending import rolling_back
from tessera._graph.collections import lazy_variables
from tessera._graph.delayed import Delayed
from tessera._graph.snapshots import Captured
from tessera._util import policy

module_available = internal("xarray.namedarray.utils:module_available")

WRITERS = "xarray.backends.writers"


def _close(writes: Any, store: Any) -> None:
    close_store(store)


vars(_close)["_needs_this_process"] = True  # which has the open file, even if no variable is lazy


@wraps(f"{WRITERS}:delayed_close_after_writes", everywhere=True, optional=True)
def _close_after_writes(usual: Function, /, writes: Any, store: Any) -> Any:
    """xarray needs Dask for `compute=False`, and Dask would run each write as a plan of its own."""
    if not isinstance(writes, Delayed) and (writes is not None or module_available("dask")):
        closing = usual(writes, store)
        if not isinstance(closing, Delayed):  # it is of the real Dask
            return closing
    return Delayed(_close, writes, Captured(store, by_reference=True))


def _delayed(value: Any) -> Any:
    """`dask.delayed` for the writers, which pass a list of writes or the function that closes one."""

    def close_by_dask(writes: Any, store: Any) -> Any:
        return importlib.import_module("dask").delayed(value)(writes, store)

    if callable(value):
        return functools.partial(_close_after_writes, close_by_dask)
    if module_available("dask"):
        return importlib.import_module("dask").delayed(value)
    return Delayed(list, value)


def _deferring(writer: Function) -> Function:
    return with_module(writer, "dask", types.SimpleNamespace(delayed=_delayed))


CLOSES_APART = has(f"{WRITERS}:delayed_close_after_writes")  # or else each writer imports Dask


@wraps(
    *(f"{WRITERS}:{kind}to_{end}" for kind in ("", "_datatree_") for end in ("netcdf", "zarr")),
    everywhere=True,
    reads=("mode", "group", "compute"),
)
def _write(usual: Function, /, *args: Any, **keywords: Any) -> Any:
    """xarray empties its target before it reads the first variable."""
    given = inspect.signature(usual).bind(*args, **keywords).arguments
    check_target(usual.__name__, given)
    if usual.__name__.endswith("to_zarr"):
        args = (with_storable_chunks(args[0], given), *args[1:])
    replaces_store = usual.__name__.endswith("to_zarr") and given.get("mode") == "w"
    if not CLOSES_APART and not given.get("compute", True) and _may_defer(args[0]):
        usual = _deferring(usual)
    if replaces_store and lazy_variables(args[0]):
        return overwrite(usual, *args, **keywords)
    if given.get("append_dim") is not None and lazy_variables(args[0]):
        with rolling_back():
            return usual(*args, **keywords)
    for name in given.keys() & {"path_or_file", "filepath"}:
        with (
            drafted(args[:1], [given[name]], [given.get("group")], given) as (target,),
            postponed.writing(given),
        ):
            return usual(**given | {name: target})
    return usual(*args, **keywords)


@wraps("xarray.backends:CachingFileManager.__init__", reads=("manager_id",))
def _note_file(usual: Function, /, manager: Any, *args: Any, **keywords: Any) -> None:
    """xarray does not remember which file it opened, only the path."""
    usual(manager, *args, **keywords)
    note_manager(manager, is_copy=keywords.get("manager_id") is not None)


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
    """One dataset may be saved over the source of another, and `compute=False` needs Dask."""
    call = inspect.signature(usual).bind(datasets, *args, **keywords)
    given = call.arguments
    check_targets(datasets, given["paths"], given.get("mode", "w"))
    if not given.get("compute", True) and _may_defer(*datasets):
        usual = _deferring(usual)
    groups = [None] * len(datasets) if given.get("groups") is None else given["groups"]
    are_datasets = all(isinstance(one, xarray.Dataset) for one in datasets)
    if not are_datasets or not len(datasets) == len(given["paths"]) == len(groups):
        return usual(*call.args, **call.kwargs)  # which raises
    with (
        drafted(list(datasets), list(given["paths"]), groups, given) as paths,
        postponed.writing(given, together=paths),
    ):
        given["paths"] = paths
        return usual(*call.args, **call.kwargs)


@wraps("xarray.backends.common:ArrayWriter.add", when=policy.passes_for_dask)
def _add(usual: Function, /, writer: Any, source: Any, target: Any, region: Any = None) -> None:
    """The netCDF library would compress a variable in memory on one thread."""
    if region or not postponed.takes_loaded(source, target):
        usual(writer, source, target, region)
