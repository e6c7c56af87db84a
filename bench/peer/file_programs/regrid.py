# SPDX-License-Identifier: Apache-2.0
"""Interpolate a reanalysis to a finer grid, and write a NetCDF file for each year.

Modelled on "Interpolating data" in xarray's user guide, and on the example of `save_mfdataset`.
"""

from pathlib import Path

import numpy as np
import xarray as xr

from .synthetic import Size, dates, globe, gridded


def write_inputs(folder: Path, rng: np.random.Generator, size: Size) -> None:
    grid = globe(size(73, 7), size(144, 12), ("lat", "lon"))
    for year in (2013, 2014):
        data = gridded(
            rng, {"time": dates(f"{year}-01-01", size(365, 3), "D"), **grid}, air=(280, 20)
        )
        data.sortby("lat", ascending=False).to_netcdf(folder / f"air.{year}.nc")


def run(folder: Path, out: Path) -> None:
    coarse = xr.open_mfdataset(sorted(folder.glob("air.*.nc")), chunks={"time": 73})
    fine = coarse.interp(lat=np.arange(-89.5, 90), lon=np.arange(0.5, 357)).astype("f4")
    files = {out / f"fine.{year}.nc": data for year, data in fine.groupby("time.year")}
    xr.save_mfdataset(list(files.values()), list(files))
