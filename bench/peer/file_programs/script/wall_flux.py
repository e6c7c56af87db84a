# SPDX-License-Identifier: Apache-2.0
"""Differentiate four scalars of a channel flow everywhere, and average the plane at the wall."""

from pathlib import Path

import numpy as np
import xarray as xr

from ..synthetic import Size, archive
from . import model_output

DIFFUSIVITIES = {"theta0": 1.4e-4, "theta1": 1e-4, "theta2": 5e-4, "theta3": 4e-3}


def write_inputs(folder: Path, rng: np.random.Generator, size: Size) -> None:
    periodic = np.arange(size(128, 4), dtype=float)
    y = 1 - np.cos(np.linspace(0, np.pi, size(65, 5)))
    coords = {"time": np.arange(size(40, 2)), "x": periodic, "y": y, "z": periodic}
    scalars = model_output(rng, coords, **dict.fromkeys(DIFFUSIVITIES, (1, 1)))
    archive(scalars + 100 * y[:, None], folder / "channel.zarr", time=1)


def run(folder: Path, out: Path) -> None:
    scalars = xr.open_zarr(folder / "channel.zarr")[list(DIFFUSIVITIES)]
    at_wall = scalars.differentiate("y").sel(y=0, method="nearest")
    for name, diffusivity in DIFFUSIVITIES.items():
        at_wall[name] = diffusivity * at_wall[name]
    at_wall.mean().compute().to_netcdf(out / "flux.nc")
