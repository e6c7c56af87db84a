# SPDX-License-Identifier: Apache-2.0
"""Average eight compressed NetCDF-4 files with one map in each chunk over time."""

from pathlib import Path

import numpy as np
import s3fs
import xarray as xr

from ..synthetic import Size
from . import daily_maps, storage_options, url_of


def write_inputs(folder: Path, rng: np.random.Generator, size: Size) -> None:
    for year in range(size(8, 2)):
        data = daily_maps(rng, size, 2000 + year)
        encoding = {"zlib": True, "complevel": 1, "chunksizes": (1, *data.tas.shape[1:])}
        data.to_netcdf(folder / f"{year}.nc", encoding={"tas": encoding})


def run(folder: Path, out: Path) -> None:
    bucket = s3fs.S3FileSystem(**storage_options())
    files = [bucket.open(key) for key in bucket.glob(url_of(folder / "*.nc"))]
    with xr.open_mfdataset(files, engine="h5netcdf", chunks={"time": 30}) as data:
        data.tas.mean("time").to_netcdf(out / "mean.nc")
