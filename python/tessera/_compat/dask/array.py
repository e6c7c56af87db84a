# SPDX-License-Identifier: Apache-2.0
"""Functions of dask.array whose meaning differs from ours."""

import contextlib
import importlib
import inspect
import os
from collections.abc import Mapping
from functools import partial
from typing import Any

import numpy as np

import tessera.array as da
from tessera._compat.dask import graphs, installed
from tessera._compat.dask.modules import ARRAY_FILES
from tessera._compat.dask.orders import (
    asanyarray,
    asarray,
    empty_like,
    from_array,
    full_like,
    ones_like,
    percentile,
    reshape,
    to_zarr,
    zeros_like,
)
from tessera._graph.task_graph import Deferred
from tessera._runtime.limits import check_chunk_objects
from tessera._util import error_secrets
from tessera._util.nested import leaves, mapped
from tessera.array._base.catalog import traits_of
from tessera.array._base.missing import attribute_error

__all__ = [
    "asanyarray",
    "asarray",
    "concat",
    "empty_like",
    "eye",
    "from_array",
    "from_zarr",
    "full_like",
    "ones_like",
    "percentile",
    "register_chunk_type",
    "reshape",
    "to_zarr",
    "zeros_like",
]


@error_secrets.hiding()
def from_zarr(
    url: Any,
    component: str | None = None,
    storage_options: Mapping[str, Any] | None = None,
    chunks: Any = None,
    name: str | None = None,
    inline_array: bool = False,
    **options: Any,
) -> Any:
    """Like tessera.array.from_zarr, but zarr-python opens the array if it can."""
    from tessera.array._base.doubts import explain_missing
    from tessera.array._base.records import objects_in
    from tessera.array._ops.io import zarr_python
    from tessera.array._ops.io.entry import or_else
    from tessera.array._ops.io.zarr import is_opened_by_library

    def natively() -> Any:
        return da.from_zarr(url, component, storage_options, chunks, name, inline_array, **options)

    is_own = options.keys() & {"decode_cf", "missing_is_error", "salvage"} or hasattr(url, "shape")
    is_read = options.get("mode", "r") in ("r", "r+", "a")
    if is_own or not is_read or not is_opened_by_library(url, storage_options):
        return natively()
    store = zarr_python.store_of(url, storage_options, True)
    try:
        opened = zarr_python.open_array(store, component, **options | {"mode": "r"})
    except (ValueError, TypeError) as error:
        if isinstance(error, OSError):
            explain_missing(objects_in(store, (component or "").strip("/")))
        if isinstance(error, OSError) or not isinstance(url, (str, os.PathLike)):
            raise
        return or_else(error, natively)  # Tessera writes bfloat16, which zarr-python may not know
    return da.from_zarr(opened, chunks=chunks)


def concat(seq: Any, axis: int | None = 0, allow_unknown_chunksizes: bool = False) -> Any:
    """Dask's `concat` has the parameters of `concatenate`, and not those of the array API."""
    return da.concatenate(seq, axis, allow_unknown_chunksizes)


def eye(
    N: int,
    chunks: Any = "auto",
    M: int | None = None,
    k: int = 0,
    dtype: Any = float,
    *,
    device: str | None = None,
) -> Any:
    """Like tessera.array.eye, with Dask's order of parameters."""
    return da.eye(N, M, k, dtype, chunks, device=device)


def register_chunk_type(type: type) -> None:
    """Like tessera.array.register_chunk_type, but the functions that come from Dask are told too."""
    da.register_chunk_type(type)
    if installed.is_installed():
        importlib.import_module("dask.array.chunk_types").register_chunk_type(type)


def own_attribute(x: Any, name: str) -> Any:
    """Return a property or a method of the installed Dask's arrays, bound to `x`."""
    if not installed.is_installed():
        raise attribute_error("an array", name, ())
    return getattr(installed.own(installed.CORE, "Array"), name).__get__(x)


def _home_of(function: Any) -> str:
    """Return the module that defines a function. One that wraps NumPy's claims to be NumPy's."""
    claimed = str(getattr(function, "__module__", ""))
    return str(function.__globals__["__name__"]) if inspect.isfunction(function) else claimed


def _on_chunks(name: str, /, *args: Any, dtype: Any = None) -> Any:
    """Apply NumPy's function to each chunk, as Dask's ufuncs do. They would only call ours."""
    from tessera.array._grid.primitives import apply_to_chunks

    made = apply_to_chunks(getattr(np, name), *args)
    return made if dtype is None else made.astype(dtype, casting="same_kind")


def _top(function: Any, a: Any, k: int, axis: int = -1, split_every: Any = None) -> Any:
    """Call Dask's `topk` or `argtopk`, which declare `k` elements even if the axis has fewer."""
    size = a.shape[axis]
    return function(a, max(-size, min(k, size)) if size > 0 else k, axis, split_every)


def _quantile(function: Any, a: Any, *args: Any, **options: Any) -> Any:
    """Call one of Dask's quantiles. Those of strings are elements, and so have their width."""
    made = function(a, *args, **options)
    return made.astype(a.dtype) if made.dtype.kind in "SU" else made


def _pad(function: Any, array: Any, pad_width: Any, mode: Any = "constant", **options: Any) -> Any:
    """Call Dask's `pad`, which exposes what lies under a statistic of only masked elements."""
    made = function(array, pad_width, mode, **options)
    if mode == "linear_ramp" and np.size(array) == 0 and made.size > 0:
        raise ValueError("pad: an empty array has no edges")  # Dask would read stale memory
    if not isinstance(array, da.ma.MaskedArray) or mode not in ("maximum", "mean", "minimum"):
        return made
    mask = da.pad(array.mask, pad_width, "minimum", **options)
    return made.like(made.data, mask)


def _in_equal_chunks(function: Any, *args: Any, **options: Any) -> Any:
    """Call a histogram of Dask, which refuses coordinates that the engine has divided differently."""
    first: Any = next(iter(leaves((args, options), da.Array)), None)

    def alike(x: Any) -> Any:
        are_counted = isinstance(x, da.Array) and x._is_counted and first._is_counted
        return x.rechunk(first.chunks) if are_counted and x.shape == first.shape else x

    args, options = mapped(alike, (args, options))
    return function(*args, **options)


# These call Dask's functions whose declarations would be false or incomplete.
CALLERS: dict[str, Any] = {
    **dict.fromkeys(("histogram", "histogram2d", "histogramdd"), _in_equal_chunks),
    "pad": _pad,
    **dict.fromkeys(("argtopk", "topk"), _top),
    **dict.fromkeys(("nanpercentile", "nanquantile", "percentile", "quantile"), _quantile),
}


def own_function(name: str, args: Any, options: dict[str, Any]) -> Any:
    """Return the function `name` of the installed Dask if it takes these arguments, or else None.

    It builds a task graph, so it works for chunks that Tessera's function of that name cannot take.
    """
    package, _, name = name.rpartition(".")
    if package == "Array" and installed.is_installed():
        return getattr(installed.own(installed.CORE, "Array"), name, None)
    if name == "percentile" and leaves(
        (args, options), da.ma.MaskedArray
    ):  # Dask's makes up values
        return None
    if not package and options.keys() <= {"dtype"} and traits_of(name).takes_frames:
        return partial(_on_chunks, name)
    for file in [package] if package else (*ARRAY_FILES, "overlap"):
        if installed.has(module := f"dask.array.{file}", name):
            found = installed.own(module, name)
            if _home_of(found).startswith("dask.") and not inspect.isclass(found):
                with contextlib.suppress(TypeError):
                    inspect.signature(found).bind(*args, **options)
                    return partial(CALLERS[name], found) if name in CALLERS else found
    return None


def _rebuilt_array(
    graph: Any, name: str, chunks: Any, meta: Any, *, rename: Mapping[str, str] | None = None
) -> Any:
    own: Any = getattr(graph, "collections", ())
    if len(own) == 1 and not isinstance(own[0], Deferred) and own[0].chunks == chunks:
        return own[0]
    return da.Array(graph, (rename or {}).get(name, name), chunks, meta=meta)


class ArrayProtocol(graphs.Protocol):
    """Dask's protocol for an array, which wrappers such as Pint's quantities pass on."""

    def __dask_keys__(self) -> list[Any]:
        def keys(prefix: tuple[Any, ...], counts: tuple[int, ...]) -> Any:
            return [keys((*prefix, i), counts[1:]) for i in range(counts[0])] if counts else prefix

        check_chunk_objects("__dask_keys__", self._collection.npartitions, "keys")
        found = keys((self._collection.name,), self._collection.numblocks)
        return found if type(found) is list else [found]

    def __dask_layers__(self) -> tuple[str]:
        return (self._collection.name,)

    def __dask_postcompute__(self) -> tuple[Any, ...]:
        return graphs._joined, ()

    def __dask_postpersist__(self) -> tuple[Any, ...]:
        x = self._collection
        return _rebuilt_array, (x.name, x.chunks, x._meta)
