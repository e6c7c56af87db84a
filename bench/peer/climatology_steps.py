# SPDX-License-Identifier: Apache-2.0
"""The steps of climatology_jobs.py that use xarray. The arguments name a function and its own."""

import os
import sys
import time

import dask.array  # noqa: F401 - imports are not timed
import flox.xarray  # noqa: F401
import netCDF4  # noqa: F401
import numpy as np
import xarray as xr

MAP = (180, 360)
YEAR_DAYS = 365


def storage(level):
    """CDO writes one map in each chunk, and cannot shuffle bytes."""
    return {
        "chunksizes": (1, *MAP),
        "zlib": level != "0",
        "complevel": int(level),
        "shuffle": False,
    }


def write(room, days, level):
    rng = np.random.default_rng(0)
    lat, lon = np.linspace(-89.5, 89.5, MAP[0]), np.arange(MAP[1], dtype=float)
    for year, start in enumerate(range(0, int(days), YEAR_DAYS)):
        day = np.arange(min(YEAR_DAYS, int(days) - start), dtype=float)
        values = 3 * rng.standard_normal((day.size, *MAP), "f4")
        values += 280 + np.outer(np.cos(2 * np.pi * day / YEAR_DAYS), lat / 6)[..., None]
        values[:, 40:100, 50:150] = values[::7, 120:130] = np.nan
        coords = {
            "time": (
                "time",
                day,
                {"units": f"days since {2000 + year}-01-01", "calendar": "noleap"},
            ),
            "lat": ("lat", lat, {"units": "degrees_north"}),
            "lon": ("lon", lon, {"units": "degrees_east"}),
        }
        packing = {"scale_factor": np.float32(0.01), "add_offset": np.float32(270 + year)}
        encoding = {"t": {"dtype": "i2", "_FillValue": -32768, **packing, **storage(level)}}
        maps = xr.Dataset({"t": (tuple(coords), values)}, coords)
        maps.to_netcdf(f"{room}/in{year:04}.nc", encoding=encoding, unlimited_dims=["time"])
    os.sync()


def anomalies(level, output, *inputs):
    start = time.perf_counter()
    months = xr.open_mfdataset(inputs, chunks={"time": 73}).t.groupby("time.month")
    result = (months - months.mean()).drop_vars("month")
    result.to_netcdf(output, encoding={"t": storage(level)}, unlimited_dims=["time"])
    print(time.perf_counter() - start)


def compare(found, expected):
    with xr.open_dataset(found) as ours, xr.open_dataset(expected) as theirs:
        xr.testing.assert_equal(ours.time, theirs.time)
        for day in range(0, ours.time.size, 97):
            xr.testing.assert_allclose(ours.t[day], theirs.t[day], atol=1e-3)
        for key in ("dtype", "chunksizes", "complevel", "shuffle"):
            np.testing.assert_equal(ours.t.encoding[key], theirs.t.encoding[key], key)


globals()[sys.argv[1]](*sys.argv[2:])
