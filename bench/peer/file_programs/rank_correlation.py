# SPDX-License-Identifier: Apache-2.0
"""Correlate the ranks of two time series at each point (dask-examples, xarray's guide)."""

from pathlib import Path

import numpy as np
import scipy.stats
import xarray as xr

from .synthetic import Size, dates, globe, gridded


def write_inputs(folder: Path, rng: np.random.Generator, size: Size) -> None:
    coords = {"time": dates("2013-01-01", size(2920, 20), "6h"), **globe(size(54, 2), 144)}
    data = gridded(rng, coords, air=(280, 20), soil=(0, 20))
    data.assign(soil=data.soil + data.air).to_netcdf(folder / "temperatures.nc")


def spearman(first: np.ndarray, second: np.ndarray) -> np.ndarray:
    a, b = (scipy.stats.rankdata(x, axis=-1) for x in (first, second))
    a, b = a - a.mean(-1, keepdims=True), b - b.mean(-1, keepdims=True)
    return (a * b).mean(-1) / (a.std(-1) * b.std(-1))


def run(folder: Path, out: Path) -> None:
    data = xr.open_dataset(folder / "temperatures.nc", chunks={"latitude": 18, "longitude": 48})
    options = {"input_core_dims": [["time"]] * 2, "dask": "parallelized", "output_dtypes": [float]}
    xr.apply_ufunc(spearman, data.air, data.soil, **options).rename("rho").to_netcdf(out / "rho.nc")
