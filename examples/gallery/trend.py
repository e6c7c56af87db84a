# SPDX-License-Identifier: Apache-2.0
"""Fit a line to the time series of every pixel, from Zarr to NetCDF.

usage: python -m tessera trend.py DIRECTORY [SIZE]

The input is synthetic: forty yearly maps of a vegetation index with SIZE by SIZE pixels, a fifth of
which are missing. A valley dries out while irrigated circles grow greener. It takes
160 * SIZE**2 bytes before compression.
"""

import argparse
from pathlib import Path

import dask.array as da
import numpy as np
import xarray as xr
from matplotlib.figure import Figure

YEARS = np.arange(1985, 2025)
CHUNK = 200


def make_input(folder: Path, size: int) -> None:
    km = np.linspace(0, 12, size)
    y, x = (xr.DataArray(km, dims=name).chunk(CHUNK) for name in "yx")
    valley = np.exp(-((y - 1.5 - 0.3 * x - np.sin(0.9 * x)) ** 2))
    is_circle = (x % 1.5 - 0.75) ** 2 + (y % 1.5 - 0.75) ** 2 < 0.42
    is_irrigated = is_circle & (y // 1.5 > 2.5 + 0.4 * (x // 1.5))
    growth = 0.07 + 0.04 * np.sin(5 * (x // 1.5) + 2 * (y // 1.5))
    per_decade = (growth * is_irrigated - 0.09 * valley).transpose("y", "x")
    decades = xr.DataArray((YEARS - YEARS[0]) / 10, dims="year")
    ndvi = decades * per_decade + 0.2 + 0.4 * valley
    rng = da.random.default_rng(2)
    ndvi = ndvi + rng.normal(0, 0.04, ndvi.shape, chunks=ndvi.chunks)
    is_clear = rng.random(ndvi.shape, chunks=ndvi.chunks) > 0.2
    ndvi = ndvi.where(is_clear).astype("float32").assign_coords(year=YEARS, y=km, x=km)
    ndvi.rename("ndvi").to_zarr(folder / "ndvi.zarr", mode="w", consolidated=False)


def fit_lines(folder: Path) -> None:
    ndvi = xr.open_zarr(folder / "ndvi.zarr", consolidated=False).ndvi
    # The least-squares slope, over the years in which each pixel has a value.
    decade = (ndvi.year / 10).where(ndvi.notnull())
    trend = xr.cov(decade, ndvi, dim="year") / decade.var("year", ddof=1)
    trend.rename("trend").to_netcdf(folder / "trend.nc")


def draw(folder: Path, size: int) -> None:
    figure = Figure(figsize=(7.2, 3.3), layout="constrained")
    left, right = figure.subplots(1, 2, width_ratios=(5, 4), gridspec_kw={"wspace": 0.1})
    with xr.open_dataarray(folder / "trend.nc", chunks=CHUNK) as stored:
        trend = stored.thin(1 + size // 400).compute()
    colours = left.pcolormesh(trend.x, trend.y, trend, cmap="BrBG", vmin=-0.12, vmax=0.12)
    figure.colorbar(colours, label="Change per decade")
    left.set(title="Trend (synthetic data)", xlabel="x (km)", ylabel="y (km)", aspect="equal")
    ndvi = xr.open_zarr(folder / "ndvi.zarr", consolidated=False).ndvi
    for x, y, colour in (3.75, 9.75, "#01665e"), (7, 3.6, "#8c510a"):
        left.plot(x, y, "o", color=colour, markeredgecolor="white")
        right.plot(YEARS, ndvi.sel(x=x, y=y, method="nearest").values, ".", color=colour)
    right.set(title="The two marked pixels", xlabel="Year", ylabel="Vegetation index")
    figure.savefig(folder / "trend.png")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("directory", type=Path, help="where to write all files")
    parser.add_argument("size", type=int, nargs="?", default=240, help="pixels on each side")
    arguments = parser.parse_args()
    arguments.directory.mkdir(parents=True, exist_ok=True)
    make_input(arguments.directory, arguments.size)
    fit_lines(arguments.directory)
    draw(arguments.directory, arguments.size)
