# SPDX-License-Identifier: Apache-2.0
"""Convert a NetCDF file of winds for each day, and append it to one Zarr store.

Modelled on "Modifying existing Zarr stores" in xarray's user guide.
"""

from pathlib import Path

import numpy as np
import xarray as xr

from .synthetic import Size, dates, globe, gridded


def write_inputs(folder: Path, rng: np.random.Generator, size: Size) -> None:
    grid = globe(size(181, 5), size(360, 8))
    for day in dates("2022-03-01", size(12, 3), "D"):
        winds = gridded(rng, {"time": dates(day, 24, "h"), **grid}, u10=(2, 8), v10=(0, 8))
        winds.to_netcdf(folder / f"winds.{day:%Y%m%d}.nc")


def run(folder: Path, out: Path) -> None:
    store = out / "winds.zarr"
    for path in sorted(folder.glob("winds.*.nc")):
        with xr.open_dataset(path, chunks={"time": 6}) as day:
            speed = np.sqrt(day.u10**2 + day.v10**2)
            direction = (270 - np.degrees(np.arctan2(day.v10, day.u10))) % 360
            winds = xr.Dataset({"speed": speed, "direction": direction})
            winds.to_zarr(store, append_dim="time" if store.exists() else None)
