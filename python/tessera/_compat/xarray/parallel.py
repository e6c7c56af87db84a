# SPDX-License-Identifier: Apache-2.0
"""What `open_mfdataset(parallel=True)` uses in place of Dask: `delayed` and `compute`."""

import functools
from collections.abc import Callable
from typing import Any

import xarray
from xarray.backends.plugins import guess_engine

from tessera._graph import delayed as _delayed
from tessera.array import compute

# The library behind netCDF4 crashes if it opens a file while another thread uses it. Our own engine
# calls it for text, and of other engines nothing is known.
THREAD_SAFE_ENGINES = ("h5netcdf", "scipy", "zarr")


def _in_this_process(opener: Callable[[], Any]) -> Any:
    """Delay a call that keeps all others of its compute in the client, where the file is open."""
    vars(opener)["_needs_this_process"] = True
    return _delayed.delayed(functools.wraps(xarray.open_dataset)(opener), pure=False)()


class Dask:
    """xarray's function calls `opener` for each path. `known` returns a ready dataset, or None."""

    compute = staticmethod(compute)

    def __init__(self, opener: Callable[..., Any], known: Callable[[Any], Any]) -> None:
        self._opener, self._known = opener, known

    def _open_later(self, path: Any, engine: Any = None, **options: Any) -> Any:
        if (opened := self._known(path)) is None:
            if (engine or guess_engine(path)) in THREAD_SAFE_ENGINES:
                return _in_this_process(lambda: xarray.open_dataset(path, engine=engine, **options))
            opened = self._opener(path, engine=engine, **options)
        return _in_this_process(lambda: opened)

    def delayed(self, function: Callable[..., Any]) -> Any:
        """Like `tessera.delayed`, but files that threads must not open are opened at once."""
        return self._open_later if function == self._opener else _delayed.delayed(function)
