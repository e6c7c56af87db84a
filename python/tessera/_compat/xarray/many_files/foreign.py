# SPDX-License-Identifier: Apache-2.0
"""Variables that only xarray's engine can read, such as text.

Each read opens and closes the file while it holds xarray's lock, since the netCDF library is not
thread-safe. Text often has a chunk for each record, so neighbouring records are read together.
"""

import math
import mmap
from collections.abc import Hashable
from typing import Any

import numpy as np
import xarray
from xarray.backends import BackendArray
from xarray.backends.lru_cache import LRUCache
from xarray.backends.netCDF4_ import NETCDF4_PYTHON_LOCK
from xarray.core import indexing

from tessera._compat.xarray.many_files.held import Holder, descriptor_of
from tessera._compat.xarray.unchanged import changed, host_of_process
from tessera._util.file_version import restored, version_of

SLAB_BYTES, SLABS_MAX = 2**18, 64

_slabs = LRUCache[Hashable, Any](SLABS_MAX)


def read_text(source: Any, key: Any) -> Any:
    """Slice a lazy array of xarray, whose own conversion to NumPy would import Pint and sparse."""
    return source[key].get_duck_array()


class ForeignVariable(BackendArray):  # type: ignore[misc]
    """The decoded variable `name` of `xarray.open_dataset(path, **options)`."""

    reader = "xarray"
    holder: Holder | None = None  # which keeps the file open in this process

    def __init__(
        self, path: str, name: str, shape: tuple[int, ...], dtype: Any, options: dict[str, Any]
    ) -> None:
        self.path, self.variable_name, self.options = path, name, options
        self.shape, self.dtype = shape, dtype
        self.state, self.host = version_of(path), host_of_process()

    def __getstate__(self) -> dict[str, Any]:
        return {name: value for name, value in vars(self).items() if name != "holder"}

    def __setstate__(self, fields: dict[str, Any]) -> None:
        self.__dict__.update(fields, state=restored(fields["state"]))

    def __getitem__(self, key: Any) -> Any:
        basic = indexing.IndexingSupport.BASIC
        return indexing.explicit_indexing_adapter(key, self.shape, basic, self._read)

    def _source(self) -> Any:
        """Return the path, or the contents of the file if another one has taken its place."""
        is_same = self.state is not None and self.state.is_same_file(version_of(self.path))
        if is_same or self.host != host_of_process():
            return self.path
        if self.state is None or (held := descriptor_of(self.path, self.state.inode)) is None:
            raise changed(self.path)
        return memoryview(mmap.mmap(held, 0, access=mmap.ACCESS_READ))

    def _read(self, key: tuple[Any, ...]) -> Any:
        lock = (self.options | (self.options.get("backend_kwargs") or {})).get("lock")
        with lock or NETCDF4_PYTHON_LOCK:
            rows = range(self.shape[0])[key[0]] if key and isinstance(key[0], slice) else range(0)
            height = SLAB_BYTES // max(1, math.prod(self.shape[1:]) * self.dtype.itemsize)
            if not rows or not height or rows[0] // height != rows[-1] // height:
                return self._read_file(key)
            start = rows[0] // height * height
            slab = self._slab(start, start + height)
        return slab[np.subtract(rows, start)][(slice(None), *key[1:])]

    def _slab(self, start: int, stop: int) -> Any:
        states = self.path, self.state, version_of(self.path)
        key = states, self.variable_name, self.shape, repr(self.options), start
        if (slab := _slabs.get(key)) is None:
            slab = _slabs[key] = self._read_file((slice(start, stop),))
        return slab

    def _read_file(self, key: tuple[Any, ...]) -> Any:
        unlocked = (self.options.get("backend_kwargs") or {}) | {"lock": False}
        options = self.options | {"backend_kwargs": unlocked}
        with xarray.open_dataset(self._source(), **options) as dataset:
            variable = dataset.variables.get(self.variable_name)
            if variable is None or (variable.ndim, variable.dtype) != (self.ndim, self.dtype):
                raise changed(self.path)
            if np.less(variable.shape, self.shape).any():
                raise changed(self.path)
            return variable[tuple(map(slice, self.shape))][key].values
