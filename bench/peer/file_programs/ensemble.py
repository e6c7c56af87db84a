# SPDX-License-Identifier: Apache-2.0
"""Join the files of an ensemble, and write its mean, spread, quantiles and chance of frost.

Modelled on "Reading ensemble output" in NCAR's CTSM Python gallery, and on "Parallelizing Xarray
with Dask" in Project Pythia's Dask cookbook.
"""

from pathlib import Path

import numpy as np
import xarray as xr

from .synthetic import Size, dates, globe, gridded


def write_inputs(folder: Path, rng: np.random.Generator, size: Size) -> None:
    grid = globe(size(64, 4), size(128, 6), ("lat", "lon"))
    compression = {"TREFHT": {"zlib": True, "complevel": 1}}
    for member in range(size(10, 3)):
        (folder / f"member{member:02}").mkdir()
        for year in (2020, 2025):
            months = dates(f"{year}-01-01", size(60, 2), "MS", calendar="noleap")
            data = gridded(rng, {"time": months, **grid}, TREFHT=(280, 20))
            data.to_netcdf(folder / f"member{member:02}/{year}.nc", encoding=compression)


def run(folder: Path, out: Path) -> None:
    paths = [sorted(member.glob("*.nc")) for member in sorted(folder.iterdir())]
    air = xr.open_mfdataset(paths, combine="nested", concat_dim=["member", "time"]).TREFHT
    statistics = {
        "mean": air.mean("member"),
        "spread": air.std("member"),
        "range": air.chunk(member=-1).quantile([0.1, 0.5, 0.9], "member"),
        "frost": (air < 273.15).mean("member"),
    }
    xr.Dataset(statistics).to_netcdf(out / "statistics.nc")
