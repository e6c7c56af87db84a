# SPDX-License-Identifier: Apache-2.0
"""Stores in xarray, which finds this by an entry point:

xarray.open_dataset(path, engine="tessera", chunks={}, chunked_array_type="tessera")

Variables come undecoded from store.py, and xarray decodes them. When they are chunked,
`array_behind` turns masks and scales into operations of the library, so no Python runs for a chunk.
"""

from __future__ import annotations

import os
from collections.abc import Iterable, Mapping
from typing import Any

import numpy as np
from xarray.backends import BackendArray, BackendEntrypoint
from xarray.backends.common import datatree_from_dict_with_io_cleanup
from xarray.core import indexing

import tessera.array as da
from tessera._compat.xarray.guard import watch
from tessera._compat.xarray.native import decoded, stored_array
from tessera._compat.xarray.unchanged import check_entry
from tessera._runtime.sessions import current, is_embedded
from tessera._serialize import pickling
from tessera._util.warnings import warn
from tessera.array._ops.io.entry import Entry

DECODING = (
    *("mask_and_scale", "decode_times", "decode_timedelta", "decode_coords"),
    *("concat_characters", "use_cftime", "drop_variables"),
)
QUIET_BYTES = 2**20  # that may be loaded without a warning
# What xarray puts around an array without changing its elements.
WRAPPERS = ("ImplicitToExplicitIndexingAdapter", "CopyOnWriteArray", "MemoryCachedArray")


def runs_python() -> bool:
    """Whether tasks can call xarray's functions. If not, what needs them is done in this process."""
    return is_embedded() or pickling.is_open(current())


def _outer(x: Any, key: tuple[Any, ...]) -> Any:
    """`x` by a key whose lists each pick along their own axis."""
    x = x[tuple(slice(None) if isinstance(one, np.ndarray) else one for one in key)]
    for axis, one in enumerate(one for one in key if isinstance(one, (slice, np.ndarray))):
        x = da.take(x, one, axis=axis) if isinstance(one, np.ndarray) else x
    return x


def _version_of(path: str) -> tuple[int, int] | None:
    return (os.stat(path).st_ino, os.stat(path).st_ctime_ns) if os.path.exists(path) else None


class _Stored(BackendArray):  # type: ignore[misc]
    """A variable that the library reads. `dtype` may have the byte order of the file.

    Unless it `is_first`, its store is opened anew, and may not be the one that `entry` describes.
    """

    def __init__(self, entry: Entry, path: str, dtype: Any, is_first: bool = False) -> None:
        self.is_first = is_first
        self.entry, self.path, self.version = entry, path, _version_of(path)
        self.shape, self.dtype = entry.shape, np.dtype(dtype)
        self._lazy: Any = None
        watch(path, self)

    def __reduce__(self) -> tuple[Any, ...]:
        return _Stored, (self.entry, self.path, self.dtype)

    def _fits(self, x: Any) -> bool:
        return (x.shape, x.dtype) == (self.shape, self.dtype.newbyteorder("="))

    def pinned(self) -> Any:
        """The array as it was at the first call. Computing it fails if the store has changed."""
        if self._lazy is None:
            x = self.entry.array()
            if not self.is_first:
                check_entry(self.entry, self.path)
            if x.ndim == len(self.shape) and x.shape != self.shape:  # it may have been appended to
                x = x[tuple(map(slice, self.shape))]
            if not self._fits(x):
                raise ValueError(f"{self.path}: /{self.entry.name} has changed since it was opened")
            self._lazy = x
        return self._lazy

    def chunked(self, chunks: Any) -> Any:
        """Opening it again reads best in `chunks`, but only if it is still the same array."""
        if _version_of(self.path) == self.version and self._fits(x := self.entry.array(chunks)):
            if self.entry.format.startswith("zarr") or not self.is_first:
                check_entry(self.entry, self.path)
            return x
        return self.pinned()

    def __deepcopy__(self, memo: Any) -> _Stored:
        return self

    def __getitem__(self, key: Any) -> Any:
        outer = indexing.IndexingSupport.OUTER
        return indexing.explicit_indexing_adapter(key, self.shape, outer, self._read)

    def _read(self, key: tuple[Any, ...]) -> Any:
        return np.asarray(_outer(self.pinned(), key).compute()).astype(self.dtype, copy=False)


def _vectorized(x: Any, key: tuple[Any, ...]) -> Any:
    """`x` by a vectorized key of integer arrays. A transposition is one, but needs no gathering."""
    shape = np.broadcast_shapes(*(np.shape(one) for one in key))
    axes = [[a for a, size in enumerate(np.shape(one)) if size != 1] for one in key]
    used = [a for some in axes for a in some]
    if len(used) != len({*used}) or max(map(len, axes), default=0) > 1:
        return x.vindex[key]
    picks: list[Any] = [
        np.ravel(one) if some else int(np.ravel(one)[0])
        for one, some in zip(key, axes, strict=True)
    ]
    for axis, pick in enumerate(picks):
        if np.array_equal(pick, np.arange(x.shape[axis])):
            picks[axis] = slice(None)
    return _outer(x, tuple(picks)).transpose(np.argsort(used).tolist()).reshape(shape)


def unchunked(data: Any) -> Any:
    """What stands for `data` of a dtype that cannot be chunked. If it is lazy it stays so."""
    inner = data.array if isinstance(data, indexing.ImplicitToExplicitIndexingAdapter) else data
    return inner if isinstance(inner, indexing.ExplicitlyIndexed) else np.asarray(data)


def loaded(*values: Any) -> tuple[Any, ...]:
    """Compute the arrays among `values`, for work that cannot be left to the workers."""
    if (size := sum(x.nbytes for x in values if isinstance(x, da.Array))) > QUIET_BYTES:
        warn(f"{size} bytes are loaded, because this operation cannot be lazy here")
    return tuple(np.asarray(x) if isinstance(x, da.Array) else x for x in values)


def _is_of_this_backend(data: Any) -> bool:
    return isinstance(data, _Stored) or (hasattr(data, "array") and _is_of_this_backend(data.array))


def array_behind(data: Any, chunks: Any = None) -> Any:
    """The array that xarray's lazy `data` stands for; None if only xarray can read it."""
    if isinstance(data, _Stored):
        return data.chunked(chunks)
    if not hasattr(data, "get_duck_array") or not hasattr(data, "array"):
        return stored_array(data, chunks)
    x = array_behind(data.array, chunks if data.shape == data.array.shape else None)
    if x is None or type(data).__name__ in WRAPPERS:
        return x
    if isinstance(data, indexing.LazilyIndexedArray):
        return _outer(x, data.key.tuple)
    if type(data).__name__ in ("BoolTypeArray", "BooleanTypeArray", "NativeEndiannessArray"):
        return x.astype(data.dtype.newbyteorder("="))
    if isinstance(data, indexing.LazilyVectorizedIndexedArray):
        return _vectorized(x, data.key.tuple)
    is_function = type(data).__name__ == "_ElementwiseFunctionArray"
    if is_function and (made := decoded(x, data.func, data.dtype)) is not None:
        return made
    if not _is_of_this_backend(data):
        return None
    if is_function and runs_python():
        dtype = np.dtype(data.dtype).newbyteorder("=")
        return array_behind(data.array).map_blocks(data.func, dtype=dtype)  # by stored chunks
    warn(f"chunk: a variable of {data.shape} is loaded whole, since only xarray can decode it")
    return da.from_array(np.asarray(data))


def _open(location: Any, is_tree: bool, options: dict[str, Any]) -> dict[str, Any]:
    from tessera._compat.xarray.store import open_groups

    decoding = {name: options.pop(name) for name in DECODING if name in options}
    return open_groups(location, is_tree, decoding, **options)


class TesseraBackend(BackendEntrypoint):  # type: ignore[misc]
    """Takes the options of xarray's engines for Zarr and NetCDF."""

    description = "Zarr, NetCDF and HDF5, read by Tessera"
    open_dataset_parameters = ("filename_or_obj", *DECODING, "group", "storage_options")
    supports_groups = True

    def open_dataset(
        self,
        filename_or_obj: Any,
        *,
        drop_variables: str | Iterable[str] | None = None,
        mask_and_scale: bool | Mapping[str, bool] = True,
        decode_times: Any = True,
        decode_timedelta: Any = None,
        decode_coords: Any = True,
        concat_characters: Any = True,
        use_cftime: Any = None,
        group: str | None = None,
        storage_options: Mapping[str, Any] | None = None,
        **options: Any,
    ) -> Any:
        options |= {
            "drop_variables": drop_variables,
            "mask_and_scale": mask_and_scale,
            "decode_times": decode_times,
            "decode_timedelta": decode_timedelta,
            "decode_coords": decode_coords,
            "concat_characters": concat_characters,
            "use_cftime": use_cftime,
            "group": group,
            "storage_options": storage_options,
        }
        (dataset,) = _open(filename_or_obj, False, options).values()
        return dataset

    def open_groups_as_dict(self, filename_or_obj: Any, **options: Any) -> dict[str, Any]:
        return _open(filename_or_obj, True, options)

    def open_datatree(self, filename_or_obj: Any, **options: Any) -> Any:
        return datatree_from_dict_with_io_cleanup(_open(filename_or_obj, True, options))
