# SPDX-License-Identifier: Apache-2.0
"""The C examples of whole jobs, beside NumPy and xarray, embedded and on a cluster."""

import os
import pathlib
import subprocess

import numpy as np
import pandas as pd
import pytest
import xarray as xr
from daemons import PATIENCE, Daemons, until

EXAMPLES = pathlib.Path(os.environ["TESSERA_BIN"]).parent / "examples"


@pytest.fixture(scope="module", params=["embedded", "cluster"])
def run(request, tmp_path_factory):
    with Daemons(tmp_path_factory.mktemp("c")) as daemons:
        environment = dict(daemons.environment)
        if request.param == "cluster":
            daemons.scheduler()
            daemons.worker()
            daemons.worker()
            environment["TESSERA_SCHEDULER"] = daemons.file
            until(lambda: os.path.exists(daemons.file))

        def run(name, *words, code=0):
            done = subprocess.run(
                [EXAMPLES / name, *map(str, words)],
                env=environment,
                capture_output=True,
                text=True,
                timeout=PATIENCE,
                check=False,
            )
            assert done.returncode == code, done.stderr
            return done.stderr if code else done.stdout

        yield run


def test_kmeans_finds_the_centres_that_numpy_does(run, tmp_path):
    rng = np.random.default_rng(1)
    points = rng.normal(size=(100_003, 2)) + 9 * rng.integers(3, size=(100_003, 1))
    np.save(tmp_path / "points.npy", points)
    centres = points[:3]
    for _ in range(100):
        nearest = ((points[:, None] - centres) ** 2).sum(2).argmin(1)
        centres, before = np.array([points[nearest == k].mean(0) for k in range(3)]), centres
        if (centres == before).all():
            break
    printed = run("kmeans", tmp_path / "points.npy", 3)
    np.testing.assert_allclose(np.loadtxt(printed.splitlines()), centres, rtol=1e-8)
    assert "absent.npy" in run("kmeans", tmp_path / "absent.npy", 3, code=1)


def test_heat_steps_as_numpy_does(run, tmp_path):
    u = np.zeros((301, 301))
    u[75:226, 75:226] = 100
    for _ in range(83):
        p = np.pad(u, 1)
        u = u + 0.2 * (p[:-2, 1:-1] + p[2:, 1:-1] + p[1:-1, :-2] + p[1:-1, 2:] - 4 * u)
    printed = run("heat", 301, 83, tmp_path / "u.npy")
    np.testing.assert_allclose(np.load(tmp_path / "u.npy"), u, rtol=1e-11)
    assert printed == f"highest {u.max():.6f}, mean {u.mean():.6f}\n"


@pytest.mark.parametrize("form", ["NETCDF4", "NETCDF3_CLASSIC"])
def test_climatology_is_that_of_xarray(run, tmp_path, form):
    values = np.random.default_rng(2).normal(280, 5, size=(900, 3, 4))
    values[::7, 1] = np.nan
    coords = {"time": pd.date_range("1959-12-30T18", periods=900, freq="21h"), "lat": [1.0, 2, 3]}
    data = xr.Dataset({"t": (("time", "lat", "lon"), values, {"units": "K"})}, coords)
    packed = {"dtype": "int16", "scale_factor": 0.01, "add_offset": 280.0, "_FillValue": -32768}
    data.to_netcdf(tmp_path / "in.nc", format=form, encoding={"t": packed})
    run("climatology", tmp_path / "in.nc", "t", tmp_path / "out.zarr")
    with xr.open_dataset(tmp_path / "in.nc", engine="netcdf4") as source:
        expected = source.t.groupby("time.month").mean()
    got = xr.open_dataset(tmp_path / "out.zarr", engine="zarr").t
    xr.testing.assert_allclose(got, expected, rtol=1e-12)
    assert got.attrs == {"units": "K"}


def test_climatology_refuses_a_calendar_that_it_does_not_know(run, tmp_path):
    time = ("time", [0, 30], {"units": "days since 2000-01-01", "calendar": "360_day"})
    xr.Dataset({"t": ("time", [1.0, 2])}, {"time": time}).to_netcdf(tmp_path / "in.nc")
    assert "calendar" in run("climatology", tmp_path / "in.nc", "t", tmp_path / "o.zarr", code=1)
