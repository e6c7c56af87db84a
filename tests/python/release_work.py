# SPDX-License-Identifier: Apache-2.0
"""Labelled work that must behave alike with all supported releases of the libraries."""

import numpy as np
import pandas as pd
import xarray as xr

CHUNKS = {"time": 13, "y": 3, "x": 5}
MONTH = "time.month"


def weather():
    rng, shape, dims = np.random.default_rng(5), (48, 4, 5), ("time", "y", "x")
    time = pd.date_range("2001-01-01", periods=48, freq="15D").as_unit("ns")
    t = np.where(rng.random(shape) < 0.2, np.nan, rng.normal(10, 3, shape))
    variables = {"t": (dims, t, {"units": "K"}), "n": (dims, rng.integers(0, 9, shape))}
    return xr.Dataset(variables, {"time": time, "y": np.linspace(-60, 60, 4), "x": np.arange(5.0)})


def whole(x):
    return x.chunk(time=-1) if x.chunks else x


def dates(ds):
    return (ds.time + ds.n * np.timedelta64(7, "h")).rename("when")


def assigned(x):
    x = x.copy()
    x[{"y": [0, 2], "x": [1, 4]}] = -1
    return x


def packed(ds):
    return ds.n.assign_attrs(scale_factor=0.5, _FillValue=3).to_dataset()


POINTS = xr.DataArray([0, 3, 1], dims="p")

GROUPED = {
    "mean": lambda ds: ds.groupby(MONTH).mean(),
    "std": lambda ds: ds.t.groupby(MONTH).std(ddof=1),
    "first": lambda ds: ds.t.resample(time="2MS").first(),
    "all dimensions": lambda ds: ds.t.groupby(MONTH).max(...),
    "quantile": lambda ds: whole(ds.t).groupby("time.season").quantile([0.1, 0.5]),
    "cumsum": lambda ds: ds.t.groupby(MONTH).cumsum(),
    "anomaly": lambda ds: ds.t.groupby(MONTH) - ds.t.groupby(MONTH).mean(),
    "bins": lambda ds: ds.t.groupby_bins("y", 3).sum(),
    "two groupers": lambda ds: ds.t.groupby(["time.year", MONTH]).mean().transpose(..., "y", "x"),
    "least date": lambda ds: dates(ds).groupby(MONTH).min(),
    "count dates": lambda ds: dates(ds).resample(time="YS").count(),
}

OTHER = {
    "arithmetic": lambda ds: (ds - ds.mean("time")) / ds.std("time"),
    "rolling": lambda ds: ds.rolling(time=4, center=True, min_periods=2).mean(),
    "rolling median": lambda ds: ds.t.rolling(time=3, min_periods=1).median(),
    "construct": lambda ds: ds.t.rolling(time=3).construct("window", stride=2),
    "coarsen": lambda ds: ds.coarsen(time=5, boundary="trim").max(),
    "weighted": lambda ds: ds.t.weighted(ds.n).mean("time"),
    "quantile": lambda ds: ds.t.quantile([0.2, 0.7], "x"),
    "ffill": lambda ds: ds.t.ffill("time", 2),
    "polyfit": lambda ds: ds.polyfit("time", 1),
    "interp": lambda ds: ds.t.interp(y=[-30, 5], x=[0.5, 3.2]),
    "interp cubic": lambda ds: ds.n.astype("f4").interp(x=[0.5, 1.5], method="cubic"),
    "interp points": lambda ds: ds.t.interp(y=POINTS * 9, x=POINTS / 2),
    "idxmax": lambda ds: ds.n.idxmax("x"),
    "lazy index": lambda ds: ds.t.variable.isel(x=ds.n[0, 0].argmax("x").variable),
    "points": lambda ds: ds.isel(y=POINTS, x=POINTS),
    "assignment": lambda ds: assigned(ds.t),
    "stack": lambda ds: ds.stack(p=("y", "x")).isel(p=slice(3, None)).unstack(),
    "reindex": lambda ds: ds.reindex(x=[4, 0.5, 1]),
    "concat": lambda ds: xr.concat([ds, ds.shift(time=2)], "run"),
    "where": lambda ds: xr.where(ds.t > 9, ds.n, xr.full_like(ds.t, 3)),
    "corr": lambda ds: xr.corr(ds.t, ds.n, "time"),
    "parallelized": lambda ds: xr.apply_ufunc(
        lambda x: x.max(-1), ds.n, input_core_dims=[["x"]], dask="parallelized"
    ),
    "map_blocks": lambda ds: ds.map_blocks(lambda part: part * 2 + part.y),
    "decode": lambda ds: xr.decode_cf(packed(ds)),
    "fields of dates": lambda ds: dates(ds).dt.dayofyear + dates(ds).dt.floor("D").dt.month,
    "text of dates": lambda ds: dates(ds)[:3].dt.strftime("%Y-%m"),
    "ages": lambda ds: (dates(ds) - ds.time[0]).dt.days,
    "words": lambda ds: xr.where(ds.n > 4, "high", "low").isel(x=[3, 0]) == "high",
    "tree": lambda ds: xr.DataTree.from_dict({"a": ds}).mean("time")["a"].to_dataset(),
}
