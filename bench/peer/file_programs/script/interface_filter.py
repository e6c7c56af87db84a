# SPDX-License-Identifier: Apache-2.0
"""Smooth the height of an ocean layer by 13 lazy steps of diffusion with limited fluxes, in xgcm."""

from pathlib import Path

import numpy as np
import xarray as xr
import xgcm

from ..synthetic import Size
from . import model_output, pattern

AXES = {"X": {"center": "xh", "outer": "xq"}, "Y": {"center": "yh", "outer": "yq"}}
TO_FACES = "(X:center)->(X:outer)"


def write_inputs(folder: Path, rng: np.random.Generator, size: Size) -> None:
    ny, nx = size(1120, 32), size(480, 32)
    cells = {"yh": 0.5 + np.arange(ny), "xh": 0.5 + np.arange(nx)}
    faces = {"yq": np.arange(1.0 + ny), "xq": np.arange(1.0 + nx)}
    sea = np.pad((pattern((ny, nx)) < 0.8).astype("f4"), 1)
    masks = {
        "sea": (("yh", "xh"), sea[1:-1, 1:-1]),
        "open_X": (("yh", "xq"), sea[1:-1, :-1] * sea[1:-1, 1:]),
        "open_Y": (("yq", "xh"), sea[:-1, 1:-1] * sea[1:, 1:-1]),
    }
    geometry = xr.Dataset(masks, cells | faces, {"steps": size(13, 2)})
    geometry.to_netcdf(folder / "geometry.nc", format="NETCDF3_64BIT")
    for file in range(3):
        coords = {"time": 2.0 * file + np.arange(2), "zi": np.arange(4), **cells}
        layers = model_output(rng, coords, e=(0, 300))
        layers = (layers - 40 * layers.zi.astype("f4")).where(geometry.sea > 0)
        layers.to_netcdf(folder / f"layers{file}.nc", format="NETCDF3_64BIT", unlimited_dims="time")


def run(folder: Path, out: Path) -> None:
    upper = xgcm.as_grid_ufunc(TO_FACES, {"X": (1, 1)})(lambda x: x[..., 1:])
    lower = xgcm.as_grid_ufunc(TO_FACES, {"X": (1, 0)})(lambda x: x[..., :])
    layers = xr.open_mfdataset(f"{folder}/layers*.nc", chunks={"time": 1, "zi": 1}).e[3]
    geometry = xr.open_mfdataset(f"{folder}/geometry.nc")
    steps, geometry = geometry.attrs["steps"], geometry.fillna(0.0)
    grid = xgcm.Grid(
        geometry,
        coords=AXES,
        padding={"X": "periodic", "Y": "fill"},
        fill_value={"Y": 0},
        autoparse_metadata=False,
    )
    bottom = layers[-1].drop_vars(["time", "zi"]).fillna(0.0)
    level = layers[1].fillna(0.0).copy(deep=True)
    for _ in range(steps):
        thickness, updated = (level - bottom) * geometry.sea, level
        for axis in AXES:
            flux = grid.diff(level, axis) * geometry[f"open_{axis}"] * 0.249
            high = upper(grid, thickness, axis=axis, dask="parallelized") / 4
            low = -lower(grid, thickness, axis=axis, dask="parallelized") / 4
            flux = xr.where(flux > 0, np.minimum(flux, high), np.maximum(flux, low))
            updated = updated + grid.diff(flux, axis)
        level = updated * geometry.sea
    level = xr.where(np.isnan(layers[1]), np.nan, level).compute()
    level = level.interp(yh=geometry.yq.values[8::16], xh=geometry.xq.values[8::16])
    level.astype("f4").rename("level").to_netcdf(out / "level.nc")
