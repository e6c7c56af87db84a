# SPDX-License-Identifier: Apache-2.0
"""Average the depth of the water table in each county (Coiled, flox's user stories)."""

from pathlib import Path

import flox.xarray
import numpy as np
import rioxarray
import xarray as xr

from .synthetic import Size, archive, dates, gridded, write_geotiff


def write_inputs(folder: Path, rng: np.random.Generator, size: Size) -> None:
    y, x = np.arange(size(1050, 360)), np.arange(size(1400, 360))
    coords = {"time": dates("2020-01-01", size(168, 2), "3h"), "y": y * 250.0, "x": x * 250.0}
    archive(gridded(rng, coords, depth=(2, 1)), folder / "water.zarr", time=56, y=350, x=350)
    counties = (y[:, None] + x // 7) // 45 * 100 + (x + y[:, None] // 5) // 55
    write_geotiff(folder / "counties.tif", counties.astype("i4"))


def run(folder: Path, out: Path) -> None:
    depth = xr.open_zarr(folder / "water.zarr").depth
    zones = rioxarray.open_rasterio(folder / "counties.tif", chunks="auto").squeeze(drop=True)
    zones = xr.align(depth, zones.rename("county"), join="override")[1].persist()
    codes = np.unique(zones.data).compute()
    means = flox.xarray.xarray_reduce(depth, zones, func="mean", expected_groups=codes[codes > 0])
    means.to_netcdf(out / "counties.nc")
