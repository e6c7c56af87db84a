# SPDX-License-Identifier: Apache-2.0
"""Remove the seasonal cycle from sea surface temperatures, from NetCDF to NetCDF.

usage: python -m tessera anomalies.py DIRECTORY [SIZE]

The input is synthetic: twelve files of monthly maps with SIZE by 3 * SIZE cells, in which a patch
on the equator warms and cools every few years. It takes 1728 * SIZE**2 bytes.
"""

import argparse
from pathlib import Path

import dask.array as da
import numpy as np
import xarray as xr
from matplotlib.figure import Figure

YEARS = range(2011, 2023)
CHUNKS = {"time": 12, "lat": 400, "lon": 400}


def make_input(folder: Path, size: int) -> None:
    grid = {"lat": np.linspace(-25, 25, size), "lon": np.linspace(130, 280, 3 * size)}
    lat, lon = (xr.DataArray(grid[name], dims=name).chunk(CHUNKS[name]) for name in grid)
    patch = np.exp(-((lat / 7) ** 2) - ((lon - 240) / 40) ** 2)
    horseshoe = np.exp(-(((lon - 150 - lat**2 / 9) / 22) ** 2) - (lat / 22) ** 2)
    rng = da.random.default_rng(1)
    for year in YEARS:
        age = xr.DataArray(year - YEARS[0] + np.arange(12) / 12, dims="time")
        seasons = (1 + lat / 8) * np.sin(2 * np.pi * age)
        swing = 1.5 * np.sin(1.7 * age) + np.sin(2.9 * age + 1)
        sst = 28 - lat**2 / 120 + seasons + swing * (patch - 0.45 * horseshoe)
        sst = sst.transpose(*CHUNKS)
        sst = sst + rng.normal(0, 0.1, sst.shape, chunks=sst.chunks)
        sst = sst.assign_coords(time=xr.date_range(str(year), periods=12, freq="MS"), **grid)
        sst.astype("float32").rename("sst").to_netcdf(folder / f"sst_{year}.nc")


def remove_seasons(folder: Path) -> None:
    sst = xr.open_mfdataset(sorted(folder.glob("sst_*.nc")), chunks=CHUNKS).sst
    months = sst.groupby("time.month")
    climatology = months.mean().persist()  # read the files twice instead of holding them
    anomaly = (months - climatology).drop_vars("month")
    index = anomaly.sel(lat=slice(-5, 5), lon=slice(190, 240)).mean(["lat", "lon"])
    xr.Dataset({"anomaly": anomaly, "index": index}).to_netcdf(folder / "anomalies.nc")


def draw(folder: Path, size: int) -> None:
    figure = Figure(figsize=(7.2, 4.4), layout="constrained")
    top, bottom = figure.subplots(2, height_ratios=(3, 2))
    with xr.open_dataset(folder / "anomalies.nc", chunks=CHUNKS) as result:
        index = result["index"].compute()
        peak = index.idxmax().values
        warmest = result.anomaly.sel(time=peak).thin(1 + size // 200).compute()
    colours = top.pcolormesh(warmest.lon, warmest.lat, warmest, cmap="RdBu_r", vmin=-2.5, vmax=2.5)
    figure.colorbar(colours, label="Anomaly (°C)")
    top.plot([190, 240, 240, 190, 190], [-5, -5, 5, 5, -5], "k", linewidth=1)
    top.set_title(f"The warmest month, {np.datetime_as_string(peak, 'M')} (synthetic data)")
    top.set(xlabel="Longitude (°E)", ylabel="Latitude (°N)")
    bottom.fill_between(index.time, index.clip(min=0), color="#c43c3c", linewidth=0)
    bottom.fill_between(index.time, index.clip(max=0), color="#327cb7", linewidth=0)
    bottom.set(xlabel="Year", ylabel="Mean in the box (°C)")
    figure.savefig(folder / "anomalies.png")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("directory", type=Path, help="where to write all files")
    parser.add_argument("size", type=int, nargs="?", default=60, help="number of latitudes")
    arguments = parser.parse_args()
    arguments.directory.mkdir(parents=True, exist_ok=True)
    make_input(arguments.directory, arguments.size)
    remove_seasons(arguments.directory)
    draw(arguments.directory, arguments.size)
