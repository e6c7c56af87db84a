# SPDX-License-Identifier: Apache-2.0
"""Makes xarray's `to_zarr` resumable, and warns of the unfinished stores that xarray opens.

xarray first defines the variables and writes those in memory. The lazy ones then become resumable
writes of regions, of which the engine keeps track. To continue an interrupted call, the documents of
its variables are put back as they were before it. xarray then repeats its own steps with the same
results, and without emptying the store. A call that has finished is skipped.
"""

from __future__ import annotations

import contextvars
import inspect
import os
from typing import TYPE_CHECKING, Any

from tessera._compat.patches import MISSING, Function, wraps
from tessera._compat.xarray.writers.patches import WRITERS
from tessera._runtime import settings
from tessera._util import scoped, shared_files
from tessera._util.locations import PLAIN_STORES, store_locations
from tessera._util.warnings import warn
from tessera.array._ops.io.unfinished import is_writing

if TYPE_CHECKING:
    from tessera._compat.xarray.resumed_call import Call  # noqa: F401

UNFINISHED = ".tessera-unfinished"
BUCKETS = ("s3://", "gs://")

_call = contextvars.ContextVar["Call | None"]("call", default=None)


def _without_fallback(function: Function, *args: Any) -> Any:
    """If a wrapper fails, xarray's own function is called instead, which would empty the store."""
    try:
        return function(*args)
    except MISSING as error:
        vars(error)["_is_of_library"] = True
        raise


def _run(usual: Function, arguments: inspect.BoundArguments) -> Any:
    from tessera._compat.xarray.resumed_call import Call

    call = Call(usual, arguments)
    with scoped.variable(_call, call):
        return call.run()


@wraps(
    f"{WRITERS}:to_zarr",
    f"{WRITERS}:_datatree_to_zarr",
    everywhere=True,
    reads=("store", "mode", "group", "compute"),
)
def _write(usual: Function, /, *args: Any, **keywords: Any) -> Any:
    with scoped.variable(is_writing, True):
        if _call.get() is not None or not settings.resumes_writes():
            return usual(*args, **keywords)
        return _without_fallback(_run, usual, inspect.signature(usual).bind(*args, **keywords))


@wraps("xarray.backends.common:ArrayWriter.sync", reads=("compute",))
def _store_lazy_variables(usual: Function, /, writer: Any, *args: Any, **keywords: Any) -> Any:
    if (call := _call.get()) is None or not writer.sources:
        return usual(writer, *args, **keywords)
    options = inspect.signature(usual).bind(writer, *args, **keywords).arguments
    with scoped.variable(_call, None):  # the user's functions may write stores of their own
        return _without_fallback(call.store, writer, options.get("chunkmanager_store_kwargs") or {})


def _has_records(path: str) -> bool:
    try:
        return any(
            name.endswith(".json")
            for name in os.listdir(shared_files.fresh(f"{path}/{UNFINISHED}"))
        )
    except OSError:
        return False


def _unfinished_part(group: Any) -> str | None:
    """Return the group or the variable that has an unfinished write, if there is one.

    In a bucket only the group is examined, since each look costs a request.
    """
    kind = type(group.store).__name__
    location = store_locations(group.store, group.path)[0]
    if kind in PLAIN_STORES and os.path.isdir(location):
        paths = [location, *(f"{location}/{name}" for name in os.listdir(location))]
        return next(filter(_has_records, paths), None)
    if kind != "FsspecStore" or not location.startswith(BUCKETS):
        return None
    from zarr.core.sync import sync

    group.store.fs.invalidate_cache(folder := f"{location}/{UNFINISHED}")
    return location if sync(group.store.fs._ls(folder)) else None


@wraps("xarray.backends:ZarrStore.__init__")
def _open_group(usual: Function, /, store: Any, *args: Any, **keywords: Any) -> None:
    """By now xarray has emptied the group if it was to do so, but has defined nothing in it."""
    usual(store, *args, **keywords)
    if (call := _call.get()) is not None:
        _without_fallback(call.note_group)
    if is_writing.get():
        return
    try:
        location = _unfinished_part(store.zarr_group)
    except Exception:  # it has no such folder, or cannot be listed
        return
    if location is not None:
        warn(
            f"{location} has an unfinished write, which was interrupted or is still running, so it "
            f"may lack data; see its folder {UNFINISHED}"
        )
