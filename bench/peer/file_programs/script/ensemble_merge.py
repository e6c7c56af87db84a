# SPDX-License-Identifier: Apache-2.0
"""Save the mean of each of three ensembles, and then join the three files."""

from pathlib import Path

import numpy as np
import xarray as xr

from ..synthetic import Size, dates
from . import model_output

EXPERIMENTS = ["control", "warming", "cooling"]


def write_inputs(folder: Path, rng: np.random.Generator, size: Size) -> None:
    coords = {"time": dates("2090-01-01", size(36, 2), "MS", calendar="noleap")}
    coords |= {"lat": np.arange(size(384, 4), dtype=float)}
    coords |= {"lon": np.arange(size(576, 4), dtype=float)}
    for experiment in EXPERIMENTS:
        for member in range(6):
            model_output(rng, coords, T=(200, 9)).to_netcdf(folder / f"{experiment}-{member}.nc")


def run(folder: Path, out: Path) -> None:
    for experiment in EXPERIMENTS:
        paths = sorted(folder.glob(f"{experiment}-*.nc"))
        with xr.open_mfdataset(paths, combine="nested", concat_dim="member") as ensemble:
            ensemble.mean("member", keep_attrs=True).to_netcdf(out / f"{experiment}.nc")
    saved = [xr.open_dataset(out / f"{x}.nc").assign_coords(experiment=x) for x in EXPERIMENTS]
    xr.concat(saved, "experiment").to_netcdf(out / "joined.nc")
