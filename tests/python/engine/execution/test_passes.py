# SPDX-License-Identifier: Apache-2.0
"""Anomalies of files that exceed the memory and the scratch space together take two passes."""

import os
import shutil
import subprocess
import sys

import folders
import numpy as np
import pytest
import xarray as xr
from daemons import PATIENCE

PROGRAM = folders.HELPERS / "anomalies_program.py"
SCRATCH = {"TESSERA_SPILL_LIMIT": "32MiB", "DASK_DISTRIBUTED__WORKER__MEMORY__MAX_SPILL": "32MiB"}
GRIDS = {"threads": (191, 360), "workers": (361, 720)}  # 134 MB and 506 MB
PLACES = ["threads", pytest.param("workers", marks=pytest.mark.thorough)]
TIMES = xr.date_range("2001-01-01", periods=487, freq="2D")


@pytest.fixture(autouse=True)
def directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    yield
    shutil.rmtree(tmp_path)


def write_source(name, place):
    shape = len(TIMES), *GRIDS[place]
    values = np.random.default_rng(0).integers(2000, size=shape, dtype="i2") / np.float32(8)
    data = xr.Dataset({"t": (("time", "y", "x"), values)}, {"time": TIMES})
    if name.endswith(".zarr"):
        encoding = {"chunks": (2, *shape[1:]), "compressors": None}
        data.to_zarr(name, encoding={"t": encoding}, consolidated=False)
        return values
    if "packed" in name:
        data.t.encoding = {"dtype": "i2", "scale_factor": np.float32(0.125), "_FillValue": -1}
    step = 61 if "*" in name else len(TIMES)
    for start in range(0, len(TIMES), step):
        data.isel(time=slice(start, start + step)).to_netcdf(name.replace("*", str(start)))
    return values


def run(place, *arguments):
    limit = {"TESSERA_MEMORY_LIMIT": "64MiB"} if place == "threads" else {}
    return subprocess.run(
        [sys.executable, "-m", "tessera", PROGRAM, place, *arguments],
        env=os.environ | SCRATCH | limit | {"TESSERA_NUM_THREADS": "2"},
        capture_output=True,
        text=True,
        timeout=PATIENCE,
        check=False,
    )


def anomalies(place, source, target, *accident):
    done = run(place, source, target, *accident)
    assert done.returncode == 0, done.stderr
    assert place == "unlimited" or "pass 2 of 2 reads" in done.stdout, done.stdout
    options = {"consolidated": False} if target.endswith(".zarr") else {}
    return xr.load_dataset(target, **options).t.values


def check(place, source, target, *accident):
    values = write_source(source, place)
    result = anomalies(place, source, target, *accident)
    for month in range(1, 13):
        group = values[TIMES.month == month]
        assert abs(result[TIMES.month == month] - (group - group.mean(axis=0))).max() < 1e-4
    unlimited = anomalies("unlimited", source, f"unlimited-{target}")
    assert np.array_equal(result.view("u4"), unlimited.view("u4"))


@pytest.mark.parametrize("place", PLACES)
@pytest.mark.parametrize(
    ("source", "target"),
    [
        pytest.param("in.zarr", "out.zarr", marks=pytest.mark.thorough),
        ("packed-*.nc", "out.nc"),
        pytest.param("in.nc", "out.nc", marks=pytest.mark.thorough),
        pytest.param("in-*.nc", "out.zarr", marks=pytest.mark.thorough),
    ],
)
def test_anomalies_are_read_twice(place, source, target):
    check(place, source, target)


@pytest.mark.thorough
def test_a_worker_may_die_in_the_second_pass(monkeypatch):
    monkeypatch.delitem(SCRATCH, "DASK_DISTRIBUTED__WORKER__MEMORY__MAX_SPILL")  # recovery spills
    check("workers", "in.zarr", "out.zarr", "kill")
    assert os.path.exists("out.zarr.seen")


@pytest.mark.thorough
@pytest.mark.parametrize("place", PLACES)
def test_a_chunk_that_changes_between_passes_is_an_error(place):
    write_source("in.zarr", place)
    done = run(place, "in.zarr", "out.zarr", "change")
    assert done.returncode != 0
    assert "changed between two passes" in done.stderr
