# SPDX-License-Identifier: Apache-2.0
"""The wrappers of rioxarray."""

import os
from typing import Any

from tessera import _core
from tessera._compat.patches import Function, wraps
from tessera._graph.compute import persist_now
from tessera._graph.sources import Sources


@wraps("rioxarray:open_rasterio", everywhere=True)
def _open_raster(usual: Function, /, filename: Any, *args: Any, **keywords: Any) -> Any:
    """The engine would otherwise ask a server for the header only after GDAL has."""
    from xarray.namedarray.parallelcompat import guess_chunkmanager

    is_chunked = keywords.get("chunks") is not None and "opener" not in keywords
    if not is_chunked or not issubclass(guess_chunkmanager(None).array_cls, _core.Array):
        return usual(filename, *args, **keywords)
    from tessera._compat.xarray.headers_ahead import opening_beside_gdal

    with opening_beside_gdal(filename):
        return usual(filename, *args, **keywords)


@wraps("rioxarray.raster_writer:RasterioWriter.to_raster", reads=["xarray_dataarray"])
def _to_raster(usual: Function, /, writer: Any, **keywords: Any) -> Any:
    """GDAL removes the target before the compute, so an array that reads it is persisted first."""
    image, path = keywords["xarray_dataarray"], writer.raster_path
    exists = isinstance(path, (str, os.PathLike)) and os.path.exists(path)
    is_ours = image.chunks is not None and isinstance(image.data, _core.Array)
    if exists and is_ours and Sources([image.data]).include_path(path):
        keywords["xarray_dataarray"] = image.copy(deep=False, data=persist_now(image.data)[0])
    return usual(writer, **keywords)
