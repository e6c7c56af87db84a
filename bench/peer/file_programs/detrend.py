# SPDX-License-Identifier: Apache-2.0
"""Remove the seasons and the linear trend from sea surface temperatures, and smooth the rest.

Modelled on "Anomaly & Detrend" in NCAR's CTSM Python gallery, with the fit of Ryan Abernathey's
"Detrend xarray DataArrays using polyfit".
"""

from pathlib import Path

import numpy as np
import xarray as xr

from .synthetic import Size, dates, field, globe, gridded

NANOSECONDS_PER_DECADE = 3652.5 * 86400e9


def write_inputs(folder: Path, rng: np.random.Generator, size: Size) -> None:
    months = dates("1982-01-01", size(480, 36), "MS")
    grid = globe(size(89, 32), size(180, 4), ("lat", "lon"))
    data = gridded(rng, {"time": months, **grid}, sst=(15, 10))
    elapsed = xr.DataArray(np.arange(len(months), dtype="f4"), dims="time")
    data += 3 * np.sin(elapsed * (np.pi / 6)) + elapsed / 800
    is_sea = xr.DataArray(field(rng, data.sst.shape[1:], 0, 1) < 0.4, dims=list(grid))
    data.where(is_sea).to_netcdf(folder / "sst.nc", encoding={"sst": {"_FillValue": -999.0}})


def run(folder: Path, out: Path) -> None:
    sst = xr.open_dataset(folder / "sst.nc", chunks={"time": -1, "lat": 30, "lon": 60}).sst
    by_month = sst.groupby("time.month")
    anomaly = (by_month - by_month.mean()).drop_vars("month").chunk(time=-1)
    line = anomaly.polyfit("time", deg=1).polyfit_coefficients
    residual = anomaly - xr.polyval(anomaly.time, line)
    smooth = residual.rolling(time=5, center=True).mean().astype("f4")
    trend = line.sel(degree=1, drop=True) * NANOSECONDS_PER_DECADE
    xr.Dataset({"anomaly": smooth, "trend": trend}).to_netcdf(out / "detrended.nc")
