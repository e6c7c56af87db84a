# SPDX-License-Identifier: Apache-2.0
"""Variables that only xarray's engine can read, such as text. Their file is opened for each read."""

from __future__ import annotations

import mmap
import threading
from typing import Any

import numpy as np
import xarray
from xarray.backends import BackendArray
from xarray.core import indexing

from tessera._compat.xarray.many_files.held import descriptor_of
from tessera._compat.xarray.unchanged import changed, host_of_process
from tessera._util.locations import state_of

_opening = threading.Lock()  # the netCDF library is not thread-safe while it opens a file


class ForeignVariable(BackendArray):  # type: ignore[misc]
    """The decoded variable `name` of `xarray.open_dataset(path, **options)`."""

    reader = "xarray"

    def __init__(
        self, path: str, name: str, shape: tuple[int, ...], dtype: Any, options: dict[str, Any]
    ) -> None:
        self.path, self.variable_name, self.options = path, name, options
        self.shape, self.dtype = shape, dtype
        self.state, self.host = state_of(path), host_of_process()

    def __getitem__(self, key: Any) -> Any:
        basic = indexing.IndexingSupport.BASIC
        return indexing.explicit_indexing_adapter(key, self.shape, basic, self._read)

    def _source(self) -> Any:
        """Return the path, or the contents of the file if another one has taken its place."""
        now = state_of(self.path)
        is_same = now is not None and self.state is not None and now[0] == self.state[0]
        if is_same or self.host != host_of_process():
            return self.path
        if self.state is None or (held := descriptor_of(self.path, self.state[0])) is None:
            raise changed(self.path)
        return memoryview(mmap.mmap(held, 0, access=mmap.ACCESS_READ))

    def _read(self, key: tuple[Any, ...]) -> Any:
        with _opening, xarray.open_dataset(self._source(), **self.options) as dataset:
            variable = dataset.variables.get(self.variable_name)
            if variable is None or (variable.ndim, variable.dtype) != (self.ndim, self.dtype):
                raise changed(self.path)
            if np.less(variable.shape, self.shape).any():
                raise changed(self.path)
            return variable[tuple(map(slice, self.shape))][key].values
