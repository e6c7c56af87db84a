# SPDX-License-Identifier: Apache-2.0
"""Take the weather at 500 stations from a file for each day (xarray's tutorial)."""

from pathlib import Path

import numpy as np
import xarray as xr

from .synthetic import Size, dates, gridded


def write_inputs(folder: Path, rng: np.random.Generator, size: Size) -> None:
    region = {"latitude": np.linspace(60, 45, 61), "longitude": np.linspace(0, 20, 81)}
    packing = {"dtype": "i2", "scale_factor": 0.002, "_FillValue": -32767}
    packing |= {"zlib": True, "complevel": 1}
    for day in dates("2021-01-01", size(200, 2), "D"):
        coords = {"time": dates(day, 24, "h"), **region}
        data = gridded(rng, coords, t2m=(10, 9), u10=(2, 8), v10=(0, 8))
        data.to_netcdf(folder / f"{day:%Y%m%d}.nc", encoding=dict.fromkeys(data, packing))


def run(folder: Path, out: Path) -> None:
    north, east = xr.DataArray(np.random.default_rng(1).random((2, 500)), dims=["axis", "station"])
    data = xr.open_mfdataset(sorted(folder.glob("*.nc")))
    local = data.sel(latitude=45 + 15 * north, longitude=20 * east, method="nearest")
    weather = xr.Dataset({"temperature": local.t2m, "wind": np.hypot(local.u10, local.v10)})
    weather.resample(time="D").max().to_netcdf(out / "stations.nc")
