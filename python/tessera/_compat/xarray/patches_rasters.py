# SPDX-License-Identifier: Apache-2.0
"""The wrapper of rioxarray, which only saves time."""

from __future__ import annotations

from typing import Any

from tessera import _core
from tessera._compat.patches import Function, wraps


@wraps("rioxarray:open_rasterio", everywhere=True, optional=True)
def _open_raster(usual: Function, /, filename: Any, *args: Any, **keywords: Any) -> Any:
    """The engine would otherwise ask a server for the header only after GDAL has."""
    from xarray.namedarray.parallelcompat import guess_chunkmanager

    is_chunked = keywords.get("chunks") is not None and "opener" not in keywords
    if not is_chunked or not issubclass(guess_chunkmanager(None).array_cls, _core.Array):
        return usual(filename, *args, **keywords)
    from tessera._compat.xarray.rasters_ahead import opening_beside_gdal

    with opening_beside_gdal(filename):
        return usual(filename, *args, **keywords)
