# SPDX-License-Identifier: Apache-2.0
"""Fill a loaded variable with a fire index, one kind of vegetation at a time, and save it twice."""

from pathlib import Path

import numpy as np
import xarray as xr

from ..synthetic import Size, dates
from . import mask_land, model_output

# The classes of vegetation, and the coefficients of their logistic model.
MODELS = [([10, 11], 0.2, 0.01, 0.03), ([6, 7], 5, 0.08, 0.2), ([1, 2, 3, 4, 5], 2, 0.03, 0.02)]


def write_inputs(folder: Path, rng: np.random.Generator, size: Size) -> None:
    grid = dict.fromkeys("yx", 500.0 * np.arange(size(300, 6)))
    compression = {"zlib": True, "complevel": 4, "shuffle": True}
    for year in range(2014, 2020):
        days = dates(f"{year}-01-01", 92, "4D")
        data = model_output(rng, {"time": days, **grid}, water=(100, 50), error=(20, 9))
        mask_land(data.water.values)
        data.to_netcdf(folder / f"water{year}.nc", encoding=dict.fromkeys(data, compression))
    model_output(rng, grid, water=(100, 50)).to_netcdf(folder / "usual.nc")
    model_output(rng, grid, plants=(6, 6)).astype("u1").to_netcdf(folder / "plants.nc")


def run(folder: Path, out: Path) -> None:
    data = xr.open_mfdataset(f"{folder}/water*.nc", chunks={"time": 31})
    usual = xr.open_dataset(folder / "usual.nc").water
    plants = xr.open_dataset(folder / "plants.nc").plants
    series = data.water.diff("time"), data.water - usual, data.drop_vars("error")
    trend, excess, year = (dict(iter(x.groupby("time.year")))[2017] for x in series)
    year["index"] = year.water.copy()
    year["index"].load()[:] = np.nan
    for classes, constant, of_water, of_excess in MODELS:
        logit = constant - of_water * year.water + 0.02 * trend - of_excess * excess
        chance = 1 / (1 + np.e**-logit)
        year["index"].values[:] = np.where(plants.isin(classes), chance, year["index"])
    year = year.drop_vars("water")
    year["index"].encoding |= {"zlib": True, "shuffle": True, "_FillValue": -1}
    year.to_netcdf(out / "index.nc")
    year.to_netcdf(out / "index.nc")
