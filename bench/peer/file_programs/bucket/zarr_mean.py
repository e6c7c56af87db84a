# SPDX-License-Identifier: Apache-2.0
"""Average a Zarr store with one map in each chunk over time."""

from pathlib import Path

import numpy as np
import xarray as xr

from ..synthetic import Size, archive
from . import daily_maps, storage_options, url_of


def write_inputs(folder: Path, rng: np.random.Generator, size: Size) -> None:
    years = [daily_maps(rng, size, 2000 + year) for year in range(size(8, 1))]
    archive(xr.concat(years, "time"), folder / "maps.zarr", time=1)


def run(folder: Path, out: Path) -> None:
    data = xr.open_zarr(url_of(folder / "maps.zarr"), storage_options=storage_options())
    data.tas.mean("time").to_netcdf(out / "mean.nc")
