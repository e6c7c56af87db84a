# SPDX-License-Identifier: Apache-2.0
"""The functions of xarray that Tessera wraps, because xarray has no hook for them.

Each wrapper calls xarray's own function unless an array or a delayed value of Tessera is involved.
"""

from __future__ import annotations

import functools
import importlib
import inspect
from collections.abc import Callable
from importlib.util import find_spec
from typing import Any

import xarray

from tessera import _core
from tessera._captured import Captured
from tessera._collections import lazy_variables
from tessera._delayed import Delayed
from tessera._keywords import warn
from tessera._xarray_guard import check_target

Function = Callable[..., Any]

WRITERS = "xarray.backends." + ("writers" if find_spec("xarray.backends.writers") else "api")
FLOX_OPTIONS = ("engine", "method", "numeric_only", "reindex")  # which do not change the result


def _wraps(*places: str) -> Callable[[Function], Function]:
    """Replace "module:attribute" by the decorated function, which gets the original first."""

    def install(wrapper: Function) -> Function:
        for place in places:
            module, _, path = place.partition(":")
            *owners, name = path.split(".")
            try:
                owner = functools.reduce(getattr, owners, importlib.import_module(module))
                usual = getattr(owner, name)
            except (ImportError, AttributeError):
                warn(f"Tessera does not fit xarray {xarray.__version__}, which has no {place}")
                continue
            setattr(owner, name, _wrapped(usual, wrapper))
        return wrapper

    return install


def _wrapped(usual: Function, wrapper: Function) -> Function:
    @functools.wraps(usual)
    def call(*args: Any, **keywords: Any) -> Any:
        return wrapper(usual, *args, **keywords)

    return call


@_wraps("xarray.core.indexing:ArrayApiIndexingAdapter._vindex_get")
def _pick_points(usual: Function, /, adapter: Any, indexer: Any) -> Any:
    """xarray refuses to pick points from any array of the array API."""
    is_ours = isinstance(adapter.array, _core.Array)
    return adapter.array.vindex[indexer.tuple] if is_ours else usual(adapter, indexer)


def _close(writes: Any, store: Any) -> None:
    store.close()


@_wraps(f"{WRITERS}:delayed_close_after_writes")
def _close_after_writes(usual: Function, /, writes: Any, store: Any) -> Any:
    """xarray needs Dask for `compute=False`, and Dask would run each write as a plan of its own."""
    if not isinstance(writes, Delayed):
        return usual(writes, store)
    return Delayed(_close, writes, Captured(store, by_reference=True))


@_wraps(*(f"{WRITERS}:{kind}to_{end}" for kind in ("", "_datatree_") for end in ("netcdf", "zarr")))
def _write(usual: Function, /, *args: Any, **keywords: Any) -> Any:
    """xarray empties its target before it reads the first variable."""
    check_target(usual.__name__, inspect.signature(usual).bind(*args, **keywords).arguments)
    return usual(*args, **keywords)


@_wraps("xarray:Variable.chunk", "xarray:Dataset.chunk")
def _rechunk(usual: Function, /, obj: Any, *args: Any, **keywords: Any) -> Any:
    """Without a named chunk manager, xarray would wrap our arrays in those of Dask."""
    if not lazy_variables(obj):
        return usual(obj, *args, **keywords)
    given = inspect.signature(usual).bind(obj, *args, **keywords)
    given.arguments["chunked_array_type"] = given.arguments.get("chunked_array_type") or "tessera"
    return usual(*given.args, **given.kwargs)


@_wraps("xarray:map_blocks", "xarray.core.parallel:map_blocks")
def _map_blocks(usual: Function, /, func: Function, obj: Any, *args: Any, **keywords: Any) -> Any:
    """xarray knows only the blocks of Dask."""
    if not lazy_variables(obj):
        return usual(func, obj, *args, **keywords)
    from tessera._xarray_blocks import map_blocks

    return map_blocks(func, obj, *args, **keywords)


@_wraps("xarray.core.parallel:is_dask_collection")
def _refuse_whole_array(usual: Function, /, x: Any) -> Any:
    """Guard `from xarray import map_blocks`, if it came before the import of Tessera."""
    if lazy_variables(x):
        raise TypeError(
            "map_blocks: call xarray.map_blocks or the method, and pass arrays of Tessera in `obj` "
            "or `args` only if `obj` has some"
        )
    return usual(x)


@_wraps("xarray.core.resample:Resample._flox_reduce", "xarray.core.groupby:GroupBy._flox_reduce")
def _reduce_groups(
    usual: Function, /, groups: Any, dim: Any, keep_attrs: Any = None, **keywords: Any
) -> Any:
    """flox takes our arrays for NumPy's and loads them, so xarray's own reductions are used."""
    if not lazy_variables(groups._original_obj) or groups._by_chunked:
        return usual(groups, dim=dim, keep_attrs=keep_attrs, **keywords)
    options = {name: value for name, value in keywords.items() if name not in FLOX_OPTIONS}
    name, fill_value = options.pop("func"), options.pop("fill_value", None)
    is_end = name in ("first", "last")
    options = {"skipna": options["skipna"]} if is_end else options | {"dim": dim}
    with xarray.set_options(use_flox=False):
        made = getattr(groups, name)(keep_attrs=keep_attrs, **options)
        is_filled = fill_value is not None and not is_end
        return made.where(groups.count(dim) > 0, fill_value) if is_filled else made
