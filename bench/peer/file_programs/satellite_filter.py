# SPDX-License-Identifier: Apache-2.0
"""Reproject scenes, remove a change of offset, and average moisture by month (Coiled)."""

from pathlib import Path

import numpy as np
import odc.stac
import pystac
import rasterio.warp
import shapely
import xarray as xr

from .synthetic import Size, field, write_geotiff


def write_inputs(folder: Path, rng: np.random.Generator, size: Size) -> None:
    count, shape = size(18, 4), (size(1536, 64),) * 2
    for day in np.datetime64("2022-02-01") + 10 * (np.arange(count) - count // 2):
        (folder / str(day)).mkdir()
        for band, level in {"nir": 4000, "swir": 2500}.items():
            write_geotiff(folder / f"{day}/{band}.tif", field(rng, shape, level, 600).astype("u2"))


def catalog(folder: Path) -> list[pystac.Item]:
    """Return what a STAC search would: an item for each folder of bands, named by its day."""
    with rasterio.open(next(folder.glob("*/*.tif"))) as file:
        grid = {"proj:shape": list(file.shape), "proj:transform": list(file.transform)[:6]}
        box = rasterio.warp.transform_bounds(file.crs, "epsg:4326", *file.bounds)
    grid |= {"proj:code": "EPSG:32632", "raster:bands": [{"nodata": 0, "data_type": "uint16"}]}
    outline, items = shapely.box(*box).__geo_interface__, []
    for scene in sorted(folder.iterdir()):
        when = np.datetime64(f"{scene.name}T10:30").item()
        items.append(item := pystac.Item(scene.name, outline, list(box), when, {}))
        item.ext.add("proj")
        item.ext.add("raster")
        for path in sorted(scene.iterdir()):
            details = {"media_type": pystac.MediaType.COG, "roles": ["data"], "extra_fields": grid}
            item.add_asset(path.stem, pystac.Asset(str(path), **details))
    return items


def run(folder: Path, out: Path) -> None:
    target = {"crs": "EPSG:3857", "resolution": 40}
    scenes = odc.stac.load(catalog(folder), chunks={}, groupby="solar_day", **target)
    early, late = scenes.sel(time=slice("2022-01-24")), scenes.sel(time=slice("2022-01-25", None))
    scenes = xr.concat([early, late.clip(1000) - 1000], "time").astype("f4")
    moisture = ((scenes.nir - scenes.swir) / (scenes.nir + scenes.swir)).rename("moisture")
    moisture.groupby("time.month").mean().to_zarr(out / "moisture.zarr")
