# SPDX-License-Identifier: Apache-2.0
"""Open 2,000 small NetCDF-4 files as one dataset, with xarray's default options."""

from pathlib import Path

import numpy as np
import xarray as xr

from .synthetic import Size, dates, globe, gridded


def write_inputs(folder: Path, rng: np.random.Generator, size: Size) -> None:
    encoding = {"time": {"units": "hours since 2015-01-01"}}
    for day in dates("2015-01-01", size(2000, 8), "D"):
        coords = {"time": dates(day, 4, "6h"), **globe(18, 36)}
        data = gridded(rng, coords, t2m=(280, 20), u10=(2, 8), v10=(0, 8))
        data.to_netcdf(folder / f"{day:%Y%m%d}.nc", format="NETCDF4", encoding=encoding)


def run(folder: Path, out: Path) -> xr.Dataset:
    return xr.open_mfdataset(sorted(folder.glob("*.nc")))
