# SPDX-License-Identifier: Apache-2.0
"""Plans for stores of terabytes, which have metadata but no chunks."""

import re

import dask.array as da
import numpy as np
import pytest
import xarray as xr
import zarr

HOURS = xr.date_range("1981-01-01", periods=350_640, freq="h")
UNITS = {"MiB": 2**20, "GiB": 2**30, "TiB": 2**40}


def held_bytes(x):
    passes = re.findall(r"holds up to ([\d.]+) (\w+)", x.explain())
    return max(float(number) * UNITS[unit] for number, unit in passes)


def empty_store(path, shape, chunks, dtype):
    return da.from_zarr(zarr.create_array(path, shape=shape, chunks=chunks, dtype=dtype))


def anomalies(path):
    maps = empty_store(path, (len(HOURS), 721, 1440), (1, 721, 1440), "f4")
    months = xr.DataArray(maps, {"time": HOURS}, ("time", "lat", "lon")).groupby("time.month")
    return months - months.mean()


@pytest.mark.thorough
def test_a_flux_of_two_anomalies_holds_neither_source(tmp_path):
    flux = (anomalies(tmp_path / "u") * anomalies(tmp_path / "v")).mean("time")
    assert held_bytes(flux.data) < 0.01 * 1.5e12


@pytest.mark.parametrize(
    "follow",
    [lambda x: x.polyfit("time", 1).polyfit_coefficients, lambda x: x.rolling(time=7).mean()],
    ids=["trend", "window"],
)
@pytest.mark.thorough
def test_anomalies_that_are_cut_into_series_are_read_again(tmp_path, follow):
    assert held_bytes(follow(anomalies(tmp_path)).data) < 0.01 * 1.5e12


@pytest.mark.parametrize(
    "operation",
    [
        lambda x: da.diff(x, axis=0),
        lambda x: da.diff(x, axis=0).mean(axis=(1, 2)),
        lambda x: da.gradient(x.astype("f4"), axis=1),
        lambda x: x - da.roll(x, 1, 0),
        lambda x: x.cumsum(axis=0),
    ],
    ids=["diff", "mean-of-diff", "gradient", "roll", "cumsum"],
)
def test_a_volume_is_not_held_in_layers(tmp_path, operation):
    volume = empty_store(tmp_path, (8192, 65536, 65536), (256, 256, 256), "u2")
    layer_bytes = np.prod(volume.numblocks[1:]) * 2 * 256**3
    assert held_bytes(operation(volume)) < 0.01 * layer_bytes
