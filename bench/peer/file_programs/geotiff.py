# SPDX-License-Identifier: Apache-2.0
"""Average a stack of 1 GB of tiled, compressed GeoTIFF files."""

import os
from pathlib import Path

import numpy as np
import rioxarray
import xarray as xr

from .synthetic import Size, field, server, write_geotiff

os.environ["GDAL_DISABLE_READDIR_ON_OPEN"] = "EMPTY_DIR"  # as GDAL's users are advised


def write_inputs(folder: Path, rng: np.random.Generator, size: Size) -> None:
    for day in range(size(30, 2)):
        values = field(rng, (size(4096, 1536),) * 2, 4000, 600)
        write_geotiff(folder / f"{day:02}.tif", values.astype("u2"))


def run(folder: Path, out: Path) -> None:
    urls = [f"{server()}{path}" for path in sorted(folder.glob("*.tif"))]
    scenes = [rioxarray.open_rasterio(url, chunks=2048, lock=False) for url in urls]
    xr.concat(scenes, "time").mean(["y", "x"]).rename("level").to_zarr(out / "mean.zarr")
