# SPDX-License-Identifier: Apache-2.0
"""The arrays of the engine that plugins.py gives xarray:

xarray.open_dataset(path, engine="tessera", chunks={}, chunked_array_type="tessera")

Variables come undecoded from store.py, and xarray decodes them. When they are chunked,
`array_behind` turns masks and scales into operations of the library, so no Python runs for a chunk.
"""

from typing import Any

import numpy as np
from xarray.backends import BackendArray
from xarray.core import indexing

import tessera.array as da
from tessera._compat.xarray.internals import layers
from tessera._compat.xarray.readers import stored_array
from tessera._compat.xarray.unchanged import check_entry
from tessera._compat.xarray.writers.sources import watch
from tessera._runtime.sessions import current, is_embedded
from tessera._serialize import pickling
from tessera._util.file_version import version_of
from tessera._util.warnings import warn
from tessera.array._ops.io.entry import Entry

QUIET_BYTES = 2**20  # that may be loaded without a warning


def runs_python() -> bool:
    """Whether tasks can call xarray's functions. If not, what needs them is done in this process."""
    return is_embedded() or pickling.is_open(current())


class _Stored(BackendArray):  # type: ignore[misc]
    """A variable that the library reads. `dtype` may have the byte order of the file.

    Unless it `is_first`, its store is opened anew, and may not be the one that `entry` describes.
    """

    def __init__(self, entry: Entry, path: str, dtype: Any, is_first: bool = False) -> None:
        self.is_first = is_first
        self.entry, self.path, self.version = entry, path, version_of(path)
        self.shape, self.dtype = entry.shape, np.dtype(dtype)
        self._lazy: Any = None
        watch(path, self)

    def __reduce__(self) -> tuple[Any, ...]:
        return _Stored, (self.entry, self.path, self.dtype)

    def _fits(self, x: Any) -> bool:
        return (x.shape, x.dtype) == (self.shape, self.dtype.newbyteorder("="))

    def _is_untouched(self) -> bool:
        then, now = self.version, version_of(self.path)
        return now == then and (now is None or then is None or now.portable == then.portable)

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
        if self._is_untouched() and self._fits(x := self.entry.array(chunks)):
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
        return np.asarray(layers.select_outer(self.pinned(), key).compute()).astype(
            self.dtype, copy=False
        )


def unchunked(data: Any) -> Any:
    """What stands for `data` of a dtype that cannot be chunked. If it is lazy it stays so."""
    inner = (
        layers.inner_of(data)
        if isinstance(data, indexing.ImplicitToExplicitIndexingAdapter)
        else data
    )
    return inner if isinstance(inner, indexing.ExplicitlyIndexed) else np.asarray(data)


def loaded(*values: Any) -> tuple[Any, ...]:
    """Compute the arrays among `values`, for work that cannot be left to the workers."""
    if (size := sum(x.nbytes for x in values if isinstance(x, da.Array))) > QUIET_BYTES:
        warn(f"{size} bytes are loaded, because this operation cannot be lazy here")
    return tuple(np.asarray(x) if isinstance(x, da.Array) else x for x in values)


def array_behind(data: Any, chunks: Any = None) -> Any:
    """The array that xarray's lazy `data` stands for; None if only xarray can read it."""
    if isinstance(data, _Stored):
        return data.chunked(chunks)
    if (inner := layers.inner_of(data)) is None:
        return stored_array(data, chunks)
    if isinstance(inner, da.Array) and type(data).__name__ in layers.ADAPTERS:
        return inner  # an engine has returned a chunked dataset
    if (x := array_behind(inner, chunks if data.shape == inner.shape else None)) is None:
        return None
    if (operation := layers.operation_of(data)) is not None:
        return operation(x)
    if not isinstance(layers.backend_of(data), _Stored):
        return None
    if runs_python() and (function := layers.function_of(data)) is not None:
        dtype = np.dtype(data.dtype).newbyteorder("=")
        return array_behind(inner).map_blocks(function, dtype=dtype)  # by stored chunks
    warn(f"chunk: a variable of {data.shape} is loaded whole, since only xarray can decode it")
    return da.from_array(np.asarray(data))
