# SPDX-License-Identifier: Apache-2.0
"""Arrays of Tessera in xarray, which finds this by an entry point:

xarray.open_dataset(path, chunks={}, chunked_array_type="tessera")
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import numpy as np
from xarray.namedarray.parallelcompat import ChunkManagerEntrypoint

import tessera.array as da
from tessera._xarray_backend import array_behind, unchunked
from tessera.array._chunks import auto_bytes, normalize_chunks
from tessera.array._convert import asarray, is_of_numbers


class TesseraManager(ChunkManagerEntrypoint):  # type: ignore[misc]
    """What xarray asks of chunked arrays. Variables of times, strings and objects stay NumPy's."""

    def __init__(self) -> None:
        self.array_cls = da.Array

    apply_gufunc = staticmethod(da.apply_gufunc)
    blockwise = staticmethod(da.blockwise)
    compute = staticmethod(da.compute)
    normalize_chunks = staticmethod(normalize_chunks)
    persist = staticmethod(da.persist)
    store = staticmethod(da.store)
    unify_chunks = staticmethod(da.unify_chunks)

    @property
    def array_api(self) -> Any:
        return da

    def get_auto_chunk_size(self) -> int:
        return auto_bytes()

    def chunks(self, data: da.Array) -> tuple[tuple[int, ...], ...]:
        return data.chunks

    def from_array(self, data: Any, chunks: Any, **kwargs: Any) -> Any:
        if not is_of_numbers(data.dtype):
            return unchunked(data)
        if isinstance(data, np.ndarray):  # which Dask copies too
            return asarray(data, chunks=chunks)
        stored = array_behind(data, chunks)
        return da.from_array(data, chunks, **kwargs) if stored is None else stored.rechunk(chunks)

    def map_blocks(self, func: Callable[..., Any], *args: Any, **kwargs: Any) -> Any:
        if kwargs.keys() == {"dtype"} and not is_of_numbers(kwargs["dtype"]):
            return func(*da.compute(*args))  # numbers are decoded to times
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
        last = aggregate_func or func
        return da.reduction(arr, func, last, axis, keepdims, dtype, combine=combine_func)

    def shuffle(self, x: da.Array, indexer: list[list[int]], axis: int, chunks: Any) -> Any:
        return da.shuffle(x, indexer, axis, chunks or "auto")
