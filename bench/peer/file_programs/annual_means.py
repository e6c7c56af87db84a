# SPDX-License-Identifier: Apache-2.0
"""Weight monthly history files by the days of a model calendar (xarray's gallery, CESM)."""

from pathlib import Path

import numpy as np
import xarray as xr

from .synthetic import Size, dates, globe, gridded


def write_inputs(folder: Path, rng: np.random.Generator, size: Size) -> None:
    months = dates("0001-01-01", size(120, 2), "MS", calendar="noleap")
    grid = globe(size(192, 6), size(288, 8), ("lat", "lon"))
    for month in months:
        data = gridded(rng, {"time": [month], **grid}, **{f"F{i}": (i, 5) for i in range(24)})
        for name, x in data.items():
            x.attrs = {"units": "W/m2", "long_name": f"Flux {name}", "cell_methods": "time: mean"}
        data["gw"] = np.cos(np.deg2rad(data.lat))
        data.time.encoding = {"units": "days since 0001-01-01", "dtype": "f8"}
        path = folder / f"h0.{month.year:04}-{month.month:02}.nc"
        data.to_netcdf(path, format="NETCDF3_64BIT", unlimited_dims=["time"])


def run(folder: Path, out: Path) -> None:
    options = {"data_vars": "minimal", "coords": "minimal", "compat": "override"}
    history = xr.open_mfdataset(sorted(folder.glob("h0.*.nc")), **options)
    fluxes, days = history[["F0", "F10"]], history.time.dt.days_in_month
    annual = (fluxes * days).resample(time="YS").sum() / days.resample(time="YS").sum()
    overall = annual.weighted(history.gw).mean(["lat", "lon"])
    annual.assign({f"{name}_mean": x for name, x in overall.items()}).to_netcdf(out / "annual.nc")
