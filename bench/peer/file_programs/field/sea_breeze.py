# SPDX-License-Identifier: Apache-2.0
"""Find moisture fronts, and columns with a wind from the sea below one from land (weather)."""

from collections.abc import Callable
from pathlib import Path
from typing import Any

import dask.array as da
import numpy as np
import xarray as xr

from ..synthetic import Size
from . import waves


def write_inputs(folder: Path, rng: np.random.Generator, size: Size) -> None:
    coords = {"time": xr.date_range("2016-01-01", periods=size(30, 2), freq="h")}
    coords["height"] = np.linspace(0, 3000, size(12, 3))
    coords |= {
        "lat": np.linspace(-40, -30, size(250, 8)),
        "lon": np.linspace(140, 152, size(300, 8)),
    }
    shape, maps = [len(x) for x in coords.values()], ["time", "lat", "lon"]
    winds = {x: (list(coords), waves(rng, shape, -3, 4, 1.5)) for x in "uv"}
    del shape[1]
    surface = {"q": waves(rng, shape, 0.01, 0.004), "top": waves(rng, shape, 1500, 900)}
    data = xr.Dataset(winds | {name: (maps, x) for name, x in surface.items()}, coords)
    data["coast"] = maps[1:], waves(rng, shape[1:], 180, 150).astype("f8")
    data["coast"] = data.coast.where(data.coast > 80)
    data.to_netcdf(folder / "weather.nc")


def run(folder: Path, out: Path) -> None:
    def mapped(function: Callable[..., Any], *inputs: xr.DataArray) -> xr.DataArray:
        return xr.apply_ufunc(function, *inputs, dask="parallelized", output_dtypes=[float])

    def cosine(degrees: Any) -> Any:
        return np.cos(np.deg2rad(degrees))

    def direction(u: np.ndarray, v: np.ndarray) -> np.ndarray:
        return (90 - np.rad2deg(np.arctan2(-v, -u))) % 360

    def if_opposed(index: np.ndarray, low: np.ndarray, high: np.ndarray, shore: np.ndarray) -> Any:
        is_breeze = (cosine(low - shore) > 0) & (cosine(high - shore - 180) > 0)
        index = xr.where(is_breeze & (cosine(low + 180 - high) > 0), index, 0)
        return xr.where(np.isnan(shore), np.nan, index)

    data = xr.open_dataset(folder / "weather.nc", chunks={"time": 1})
    ground = data.isel(height=0, drop=True)
    east = (4e3 * cosine(data.lat) * xr.ones_like(data.lon)).chunk()
    steps = {"lon": east, "lat": xr.full_like(east, 4e3)}

    def slopes(x: xr.DataArray) -> list[xr.DataArray]:
        raw = {dim: da.gradient(x, axis=x.get_axis_num(dim)) for dim in steps}
        return [xr.DataArray(raw[dim], x.coords, x.dims) / step for dim, step in steps.items()]

    (qx, qy), (ux, uy), (vx, vy) = map(slopes, [ground.q * 1000, ground.u, ground.v])
    steepness, stretch, shear = np.sqrt(qx**2 + qy**2), ux - vy, vx + uy
    axis = 0.5 * np.arctan2(shear, stretch)
    angle = np.arcsin((-qx * np.cos(axis) - qy * np.sin(axis)) / steepness)
    fronts = 5.4e8 * steepness * (np.sqrt(stretch**2 + shear**2) * np.cos(2 * angle) - ux - vy)
    fronts.to_dataset(name="fronts").to_zarr(out / "fronts.zarr")

    shore = (data.coast + 90) % 360
    low, high = mapped(direction, ground.u, ground.v), mapped(direction, data.u, data.v)
    index = mapped(lambda a, b, c: cosine(a - c) * cosine(a + 180 - b), low, high, shore)
    index = mapped(if_opposed, index, low, high, shore)
    labels = [da.array(data[dim]).rechunk(data.u.chunksizes[dim][0]) for dim in data.u.dims]
    data["level"] = data.u.dims, da.meshgrid(*labels, indexing="ij")[1]
    index = xr.where(np.isnan(shore), np.nan, xr.where(data.level <= data.top, index, 0))
    index.max("height").to_dataset(name="index").to_zarr(out / "index.zarr")
