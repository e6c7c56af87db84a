# SPDX-License-Identifier: Apache-2.0
"""Compare two cloud-free composites of a vegetation index (remote sensing)."""

import itertools
from pathlib import Path

import numpy as np
import rasterio
import rioxarray
import xarray as xr

from ..synthetic import Size
from . import waves

BANDS = ["red", "nir", "quality", "green", "blue", "swir1", "swir2"]


def write_inputs(folder: Path, rng: np.random.Generator, size: Size) -> None:
    shape = size(1400, 40), size(2300, 40)
    layout = {
        "driver": "GTiff",
        "height": shape[0],
        "width": shape[1],
        "count": 1,
        "dtype": "int16",
    }
    layout |= {"crs": "EPSG:32620", "transform": rasterio.Affine(30, 0, 4e5, 0, -30, 2e6)}
    layout |= {"tiled": True, "blockxsize": 512, "blockysize": 512, "compress": "deflate"}
    for period, day in itertools.product(["before", "after"], range(size(3, 2))):
        (scene := folder / f"{period}{day}").mkdir()
        cloud, water = waves(rng, shape, 0, 1) > 0.6, np.arange(shape[1]) < shape[1] // 5
        quality = np.where(cloud, 480, np.where(water, 324, 322))
        values = waves(rng, shape, 900, 500), waves(rng, shape, 3000, 1500), quality
        for band, x in zip(BANDS, values, strict=False):
            with rasterio.open(scene / f"{band}.tif", "w", nodata=-9999, **layout) as file:
                file.write(x.astype("i2"), 1)
        for band in BANDS[3:]:
            (scene / f"{band}.tif").hardlink_to(scene / "red.tif")


def run(folder: Path, out: Path) -> None:
    def opened(scene: Path) -> xr.Dataset:
        paths = {band: scene / f"{band}.tif" for band in BANDS}
        bands = {
            k: rioxarray.open_rasterio(x, chunks={"x": 1000, "y": 1000}) for k, x in paths.items()
        }
        return xr.Dataset(bands).squeeze("band", drop=True)

    def greenness(period: str) -> xr.DataArray:
        scenes = xr.concat([opened(x) for x in sorted(folder.glob(f"{period}?"))], "time")
        is_land, is_water = (scenes.quality & 2) > 0, (scenes.quality & 4) > 0
        composite = scenes.where(is_land | is_water, np.nan).mean("time")
        composite = composite.where((composite != np.nan) & (is_water.mean("time") <= 0.3))  # noqa: PLW0177
        index = (composite.nir - composite.red) / (composite.nir + composite.red)
        return index.where(composite.nir.notnull() & composite.red.notnull())

    after, before = greenness("after"), greenness("before")
    for name, index in {"after": after, "before": before, "change": after - before}.items():
        index.rio.to_raster(out / f"{name}.tif", dtype="float32", driver="COG")
