# SPDX-License-Identifier: Apache-2.0
"""Make a smooth climatology in blocks of whole time series (Coiled, WeatherBench 2)."""

from pathlib import Path

import numpy as np
import xarray as xr

from .synthetic import Size, archive, dates, globe, gridded


def write_inputs(folder: Path, rng: np.random.Generator, size: Size) -> None:
    coords = {"time": dates("2019-01-01", size(2924, 16), "6h"), **globe(size(32, 2), size(64, 2))}
    archive(gridded(rng, coords, sst=(288, 12)), folder / "surface.zarr", time=100)


def smooth_calendar(block: xr.Dataset) -> xr.Dataset:
    """Average each hour of each calendar day over the years and a triangle of 61 days."""
    triangle, hours = xr.DataArray(np.bartlett(61), dims="near"), []
    for hour, series in block.groupby("time.hour"):
        years = [
            year.assign_coords(time=year.time.dt.dayofyear).rename(time="day")
            for _, year in series.groupby("time.year")
        ]
        table = xr.concat(years, "year", join="outer").reindex(day=np.arange(1, 367))
        table = table.fillna(table.sel(day=365)).pad(day=30, mode="wrap")
        near = table.rolling(day=61, center=True).construct("near")
        mean = near.weighted(triangle).mean(["near", "year"])
        hours.append(mean.isel(day=slice(30, -30)).expand_dims(hour=[hour]))
    return xr.concat(hours, "hour").astype("f4")


def run(folder: Path, out: Path) -> None:
    data = xr.open_zarr(folder / "surface.zarr").drop_encoding()
    data = data.chunk(time=-1, latitude=16, longitude=16)
    template = data.isel(time=0, drop=True).expand_dims(hour=[0, 6, 12, 18], day=np.arange(1, 367))
    normal = data.map_blocks(smooth_calendar, template=template)
    normal.chunk(hour=1, day=122, latitude=-1, longitude=-1).to_zarr(out / "normal.zarr")
