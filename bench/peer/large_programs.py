# SPDX-License-Identifier: Apache-2.0
"""Workloads whose data is much larger than memory. Each returns a lazy result, which goes to Zarr.

A function whose name ends in `_on_dask` is the form of a workload that Dask needs for such data.
"""

import os
from typing import Any

import dask.array as da
import numpy as np
import xarray as xr
from large_inputs import Inputs

SERIES = {"time": -1, "lat": "auto", "lon": "auto"}


def mean(inputs: Inputs) -> Any:
    return inputs.maps().mean("time")


def deviation(inputs: Inputs) -> Any:
    return inputs.maps().std("time")


def quadratic_means(inputs: Inputs) -> Any:
    u, v = inputs.maps("u"), inputs.maps("v")
    return xr.Dataset({"uu": u * u, "vv": v * v, "uv": u * v}).mean("time")


def anomalies(inputs: Inputs) -> Any:
    months = inputs.maps().groupby("time.month")
    return months - months.mean()


def anomalies_on_dask(inputs: Inputs) -> Any:
    """Compute the climatology first, so that the input is read twice instead of being held."""
    months = inputs.maps().groupby("time.month")
    return months - months.mean().chunk(month=1).persist()


def standardize(inputs: Inputs) -> Any:
    x = inputs.maps()
    return (x - x.mean("time")) / x.std("time")


def daily_climatology(inputs: Inputs) -> Any:
    return inputs.maps().groupby("time.dayofyear").mean()


def rolling_then_months(inputs: Inputs) -> Any:
    smooth = inputs.maps().rolling(time=15, center=True).mean()
    return smooth.groupby("time.month").max()


def quantile(inputs: Inputs) -> Any:
    return inputs.maps().chunk(SERIES).quantile(0.9, "time")


def median(inputs: Inputs) -> Any:
    return inputs.maps().median("time")


def median_on_dask(inputs: Inputs) -> Any:
    """With numbagg, Dask's median of float32 is float64."""
    return median(inputs).astype("f4")


def narrow_median(inputs: Inputs) -> Any:
    return inputs.maps().chunk(time=-1, lat=1, lon=2).median("time").chunk(-1)


def trend(inputs: Inputs) -> Any:
    return inputs.maps().polyfit("time", 1).polyfit_coefficients.sel(degree=1, drop=True)


def trend_on_dask(inputs: Inputs) -> Any:
    """Without gaps in the data, the slope is a weighted sum. `polyfit` would need a shuffle."""
    x = inputs.maps()
    offsets = (x.time - x.time.mean()) / np.timedelta64(1, "ns")
    return (x * (offsets / (offsets**2).sum())).sum("time", skipna=False)


def spectrum(inputs: Inputs) -> Any:
    power = abs(da.fft.rfft(inputs.maps().chunk(SERIES).data, axis=0)) ** 2
    return [power.mean(axis=(1, 2))]


def rechunk(inputs: Inputs) -> Any:
    return inputs.maps().chunk(time=-1, lat=20, lon=20)


def track(inputs: Inputs) -> Any:
    x, generator, count = inputs.maps(), np.random.default_rng(1), 40_000
    places = {
        "time": ("point", np.sort(generator.choice(x.time.values, count))),
        "lat": ("point", generator.uniform(-80, 80, count)),
        "lon": ("point", generator.uniform(0, 350, count)),
    }
    return x.sel(xr.Dataset(places), method="nearest")


def interp_space(inputs: Inputs) -> Any:
    return inputs.maps().interp(lat=np.linspace(-80, 80, 81), lon=np.linspace(1, 351, 176))


def interp_time(inputs: Inputs) -> Any:
    """The result has one chunk along time, as on Dask, so writing it takes a shuffle."""
    x = inputs.maps()
    return x.interp(time=x.time.values[:-1:2] + np.timedelta64(20, "m"))


def regrid(inputs: Inputs) -> Any:
    x = inputs.maps()
    rows = xr.DataArray(np.ones((18, x.sizes["lat"]), "f4"), dims=("y", "lat"))
    columns = xr.DataArray(np.ones((36, x.sizes["lon"]), "f4"), dims=("x", "lon"))
    return xr.dot(xr.dot(x, rows, dim="lat"), columns, dim="lon")


def eof(inputs: Inputs) -> Any:
    x = inputs.maps().chunk(time=8)
    matrix = (x - x.mean("time")).stack(cell=("lat", "lon")).data
    return [da.linalg.svd_compressed(matrix, k=4, seed=0)[1]]


def histogram(inputs: Inputs) -> Any:
    return [da.histogram(inputs.maps().data, bins=50, range=(230, 330))[0]]


def correlation(inputs: Inputs) -> Any:
    return xr.corr(inputs.maps("u"), inputs.maps("v"), "time")


def cumsum(inputs: Inputs) -> Any:
    return inputs.maps().cumsum("time")


def sort_longitudes(inputs: Inputs) -> Any:
    x = inputs.maps()
    return x.assign_coords(lon=(x.lon + 180) % 360 - 180).sortby("lon")


def stack_and_unstack(inputs: Inputs) -> Any:
    return (inputs.maps().stack(cell=("lat", "lon")) * 2).unstack("cell")


def annual_change(inputs: Inputs) -> Any:
    x = inputs.maps()
    return x - x.shift(time=365)


def fifty_variables(inputs: Inputs) -> Any:
    return inputs.fifty_variables().resample(time="MS").mean()


def volume_overlap(inputs: Inputs) -> Any:
    def dilate(block: Any) -> Any:
        os.getpid()  # a call that cannot be translated
        return np.maximum(block, np.roll(block, 1, 0))

    return [inputs.volume().map_overlap(dilate, depth=2, boundary="reflect", dtype="u2")]


def volume_pyramid(inputs: Inputs) -> Any:
    levels = [inputs.volume()]
    for _ in range(3):
        levels.append(levels[-1][::2, ::2, ::2].rechunk(levels[0].chunksize))
    return levels[1:]
