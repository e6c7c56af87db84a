# SPDX-License-Identifier: Apache-2.0
"""Loops of small computes that read the same compressed chunks, which HDF5 and GDAL keep decoded."""

from pathlib import Path

import numpy as np

from ..synthetic import Size, dates, field, globe, gridded


def write_maps(folder: Path, rng: np.random.Generator, size: Size) -> None:
    shape = size(180, 8), size(360, 8)
    data = gridded(rng, {"time": dates("2001", size(730, 40), "D")} | globe(*shape), t=(280, 9))
    encoding = {"zlib": True, "complevel": 1, "shuffle": True, "chunksizes": (20, *shape)}
    data.to_netcdf(folder / "maps.nc", encoding={"t": encoding})


def write_scene(folder: Path, rng: np.random.Generator, size: Size) -> None:
    """Write three bands in strips, with their pixels interleaved."""
    import rasterio

    side = size(4096, 512)
    profile = {"dtype": "uint16", "compress": "lzw", "transform": rasterio.Affine.scale(20)}
    with rasterio.open(folder / "scene.tif", "w", "GTiff", side, side, 3, **profile) as file:
        file.write(field(rng, (3, side, side), 4000, 600).astype("u2"))
