# SPDX-License-Identifier: Apache-2.0
"""The chunk manager, through which xarray creates, computes and stores arrays of Tessera."""

import functools
import importlib
from collections.abc import Callable
from typing import Any

import numpy as np
from pandas.api.types import is_extension_array_dtype  # type: ignore[import-untyped]
from xarray.namedarray.parallelcompat import ChunkManagerEntrypoint

import tessera.array as da
from tessera._compat.xarray.backend import array_behind, loaded, runs_python, unchunked
from tessera._compat.xarray.enumerations import with_labels
from tessera._compat.xarray.netcdf import store
from tessera._compat.xarray.quantities import (
    is_lazy_quantity,
    with_units_inside,
    with_units_of,
    without_units,
)
from tessera._compat.xarray.readers import with_true_dtype
from tessera._compat.xarray.strings import is_text, note_guessed_width, of_vectorized
from tessera._compat.xarray.times import date_field
from tessera._compat.xarray.unchanged import checked_getitem
from tessera._graph.collections import has_grid
from tessera._graph.layout.parts import follows_dask, with_chunks
from tessera._serialize.tokens import given_name, with_name
from tessera._util import policy
from tessera.array._base.auto_chunks import Automatic, parts_in
from tessera.array._base.chunk_types import boxed, is_foreign
from tessera.array._base.chunks import (
    auto_bytes,
    chunks_with_parts,
    has_automatic,
    normalize_chunks,
)
from tessera.array._functions.sliced import read_lazily
from tessera.array._ops.convert import asarray, is_of_numbers

OF_CHUNKS = ("dtype", "chunks", "drop_axis", "new_axis", "meta", "name")  # of map_blocks


def _late(function: Callable[..., Any], module: str) -> Any:
    """Look `function` up at each call: under Dask's names a program may replace it in `module`."""

    @functools.wraps(function)
    def call(*args: Any, **kwargs: Any) -> Any:
        run = function
        if policy.looks_up_dask_names:
            run = getattr(importlib.import_module(module), function.__name__)
        made = run(*map(without_units, args), **kwargs)
        if all(without_units(x) is x for x in args):
            return made
        return tuple(map(with_units_of, args, made))

    return call


def _is_dask_like(data: Any) -> bool:
    is_array = hasattr(data, "__array_function__") or hasattr(data, "__array_namespace__")
    return is_array and bool(importlib.import_module("dask.base").is_dask_collection(data))


def _stays_in_memory(dtype: Any) -> bool:
    """Whether NumPy has to hold elements of `dtype`, because the workers cannot run Python."""
    return dtype is not None and not is_of_numbers(dtype) and not runs_python()


@functools.wraps(da.apply_gufunc)
def _apply_gufunc(func: Callable[..., Any], signature: str, *args: Any, **kwargs: Any) -> Any:
    given = kwargs.get("output_dtypes")
    dtypes: Any = given if isinstance(given, (list, tuple)) else [given]
    involved = [*dtypes, *(x.dtype for x in args if hasattr(x, "dtype"))]
    if not any(map(_stays_in_memory, involved)):
        if kwargs.get("vectorize") and given is not None:
            kwargs["output_dtypes"] = [of_vectorized(np.dtype(one), args[0]) for one in dtypes]
        made = da.apply_gufunc(func, signature, *map(with_units_inside, args), **kwargs)
        if kwargs.get("vectorize") or any(map(is_text, args)):
            for one in made if isinstance(made, tuple) else [made]:
                note_guessed_width(one)
        return made
    if kwargs.get("vectorize"):
        has_core = any(map(str.isalnum, signature))
        func = np.vectorize(
            func, list(dtypes) if given else None, signature=signature if has_core else None
        )
    return func(*loaded(*args))


@functools.wraps(da.compute)
def _compute(*args: Any, **options: Any) -> tuple[Any, ...]:
    """An object without axes is returned in an array, so that xarray keeps its dtype."""
    made = _late(da.compute, "dask.array")(*args, **options)
    are_bare = [has_grid(x) and x.dtype.hasobject and not x.ndim for x in args]
    return tuple(boxed(y) if is_bare else y for is_bare, y in zip(are_bare, made, strict=False))


@functools.wraps(normalize_chunks)
def _normalize_chunks(*args: Any, **kwargs: Any) -> Any:
    """xarray passes the result on to `from_array`, which then reads automatic chunks in parts."""
    return chunks_with_parts(*args, **kwargs)


class TesseraManager(ChunkManagerEntrypoint):  # type: ignore[misc]
    """The implementation of xarray's `ChunkManagerEntrypoint` for Tessera arrays.

    xarray calls its methods; programs do not need to. If the workers cannot run Python, data that
    is not numeric stays in memory as NumPy arrays.
    """

    def __init__(self) -> None:
        self.array_cls = da.Array

    apply_gufunc = staticmethod(_apply_gufunc)
    blockwise = staticmethod(da.blockwise)
    compute = staticmethod(_compute)
    normalize_chunks = staticmethod(_normalize_chunks)
    persist = staticmethod(_late(da.persist, "dask"))
    store = staticmethod(store)
    unify_chunks = staticmethod(da.unify_chunks)

    @property
    def array_api(self) -> Any:
        """The module `tessera.array`."""
        return da

    def is_chunked_array(self, data: Any) -> bool:
        """Return whether an object is a Tessera array.

        Parameters
        ----------
        data : object
            The object to test.

        Returns
        -------
        bool
            True also for a Pint quantity that wraps a Tessera array, and under
            `python -m tessera` for any wrapper that follows Dask's protocol.
        """
        is_ours = isinstance(without_units(data), da.Array)
        return is_ours or (policy.passes_for_dask and _is_dask_like(data))

    def get_auto_chunk_size(self) -> int:
        """Return the target size of automatic chunks.

        Returns
        -------
        int
            The setting "array.chunk-size", or its default, in bytes.
        """
        return auto_bytes()

    def chunks(self, data: da.Array) -> tuple[tuple[int, ...], ...]:
        """Return the chunk sizes of an array.

        Parameters
        ----------
        data : Array
            The array.

        Returns
        -------
        tuple of tuple of int
            The sizes along each axis.
        """
        return data.chunks

    def from_array(self, data: Any, chunks: Any, **kwargs: Any) -> Any:
        """Wrap the data of a variable in a lazy array.

        Parameters
        ----------
        data : array_like
            A NumPy array, or a lazily indexed array of an xarray backend.
        chunks : int, tuple, dict or str
            The chunk sizes.
        **kwargs
            Options of `tessera.array.from_array`, such as `name` and `lock`.

        Returns
        -------
        Array or array_like
            The lazy array, or the data in memory if Tessera cannot hold its dtype.
        """
        chunked = with_labels(
            self._read_in_parts(data, chunks, **kwargs), getattr(data, "dtype", None)
        )
        return with_name(chunked, kwargs.get("name"))

    def rechunk(self, data: Any, chunks: Any, **kwargs: Any) -> Any:
        """Return an array with new chunk sizes.

        Parameters
        ----------
        data : Array
            The array.
        chunks : int, tuple, dict or str
            The chunk sizes.
        **kwargs
            Options of `Array.rechunk`.

        Returns
        -------
        Array
            The rechunked array.
        """
        if is_lazy_quantity(data):
            return with_units_of(data, self.rechunk(data.magnitude, chunks, **kwargs))
        made = super().rechunk(data, chunks, **kwargs)
        return with_name(made, given_name(data)) if made.chunks == data.chunks else made

    def _read_in_parts(self, data: Any, chunks: Any, **kwargs: Any) -> Any:
        dtype = getattr(data, "dtype", None)
        if not follows_dask() or not isinstance(dtype, np.dtype) or not is_of_numbers(dtype):
            return self._chunked(data, chunks, **kwargs)
        if has_automatic(chunks):
            chunks = chunks_with_parts(chunks, data.shape, dtype=dtype)
        if type(chunks) is not tuple or Automatic not in map(type, chunks) or is_foreign(data):
            return self._chunked(data, chunks, **kwargs)
        made = self._chunked(data, parts_in(chunks), **kwargs)
        return with_chunks(made, normalize_chunks(chunks, data.shape))

    def _chunked(self, data: Any, chunks: Any, **kwargs: Any) -> Any:
        if (bare := without_units(data)) is not data:
            return with_units_of(data, self.from_array(bare, chunks, **kwargs))
        if is_foreign(data):
            return da.from_array(data, chunks, **kwargs)
        if is_extension_array_dtype(data.dtype) or _stays_in_memory(data.dtype):
            return unchunked(data)
        if not isinstance(data.dtype, np.dtype):  # a backend may give a class or a name
            getitem = checked_getitem(data, None)
            return read_lazily(data, chunks, kwargs.get("lock"), getitem)
        if isinstance(data, np.ndarray):
            return (da.asarray if data.dtype.hasobject else asarray)(data, chunks=chunks)
        stored = array_behind(data, chunks)
        if stored is not None:
            return stored.rechunk(chunks)
        kwargs["getitem"] = checked_getitem(data, kwargs.get("getitem"))
        return da.from_array(with_true_dtype(data), chunks, **kwargs)

    def map_blocks(self, func: Callable[..., Any], *args: Any, **kwargs: Any) -> Any:
        """Apply a function to each chunk.

        Parameters
        ----------
        func : callable
            The function.
        *args
            Its arguments. Arrays are passed chunk by chunk.
        **kwargs
            Options of `tessera.array.map_blocks`, and keywords for `func`.

        Returns
        -------
        Array or numpy.ndarray
            The result. It is computed immediately if the workers cannot hold its dtype.
        """
        name = getattr(func, "__name__", "")
        if name.startswith("_strftime_through_"):
            kwargs["dtype"] = object
        elif name.startswith("_access_through_") and args[1] == "season":
            kwargs["dtype"] = "U3"  # as for arrays in memory
        if _stays_in_memory(kwargs.get("dtype")):
            return func(*loaded(*args), **{k: v for k, v in kwargs.items() if k not in OF_CHUNKS})
        if "_encode_cf_" in name and np.dtype(kwargs["dtype"]).kind in "iu":
            kwargs["dtype"] = (
                np.int64
            )  # which marks NaT until xarray fills it and narrows the dtype
        if name == "_access_through_series" and kwargs["dtype"] == np.int64:
            return date_field(func, *args)
        return da.map_blocks(func, *args, **kwargs)

    def reduction(
        self,
        arr: da.Array,
        func: Callable[..., Any],
        combine_func: Callable[..., Any] | None = None,
        aggregate_func: Callable[..., Any] | None = None,
        axis: Any = None,
        dtype: Any = None,
        keepdims: bool = False,
    ) -> da.Array:
        """Reduce an array with functions on chunks.

        Parameters
        ----------
        arr : Array
            The input.
        func : callable
            The function that reduces each chunk.
        combine_func : callable, optional
            The function that combines intermediate results.
        aggregate_func : callable, optional
            The function that produces the final result. The default is `func`.
        axis : int or tuple of int, optional
            The axes to reduce. The default is all axes.
        dtype : dtype, optional
            The dtype of the result.
        keepdims : bool, default False
            Whether to keep the reduced axes with length 1.

        Returns
        -------
        Array
            The reduced array.
        """
        last = aggregate_func or func
        return da.reduction(arr, func, last, axis, keepdims, dtype, combine=combine_func)

    def scan(
        self,
        func: Callable[..., Any],
        binop: Callable[..., Any],
        ident: Any,
        arr: da.Array,
        axis: int | None = None,
        dtype: Any = None,
        **kwargs: Any,
    ) -> da.Array:
        """Compute a cumulative reduction along an axis.

        Parameters
        ----------
        func : callable
            The cumulative function for one chunk, such as `numpy.cumsum`.
        binop : callable
            The function that combines the total of earlier chunks with a chunk.
        ident : scalar
            The identity of `binop`.
        arr : Array
            The input.
        axis : int, optional
            The axis to work along.
        dtype : dtype, optional
            The dtype of the result.
        **kwargs
            Options of `tessera.array.cumreduction`.

        Returns
        -------
        Array
            The cumulative result.
        """
        return da.cumreduction(func, binop, ident, arr, axis, dtype, **kwargs)

    def shuffle(self, x: da.Array, indexer: list[list[int]], axis: int, chunks: Any) -> Any:
        """Reorder an axis so that each group of indices is in one chunk.

        Parameters
        ----------
        x : Array
            The input.
        indexer : list of list of int
            The groups of indices, in their new order.
        axis : int
            The axis to work along.
        chunks : str or None
            Passed to `tessera.array.shuffle`. None means "auto".

        Returns
        -------
        Array
            The reordered array.
        """
        return da.shuffle(x, indexer, axis, chunks or "auto")
