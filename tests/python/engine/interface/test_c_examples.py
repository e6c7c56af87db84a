# SPDX-License-Identifier: Apache-2.0
"""The C examples of whole jobs, beside NumPy and xarray, embedded and on a cluster."""

import os
import pathlib
import subprocess

import folders
import numpy as np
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


def numbers_in(printed):
    return np.array(printed.translate(str.maketrans("[]±", "   ")).split(), float)


def test_logistic_regression_ends_where_the_gradient_vanishes(run, tmp_path):
    paths = tmp_path / "x.npy", tmp_path / "y.npy"
    weights = numbers_in(run("logistic", *paths, 1_100_001))
    x, y = map(np.load, paths)
    assert x.nbytes > 256 << 20
    gradient = (y - 1 / (1 + np.exp(-x @ weights))) @ x / len(x)
    np.testing.assert_allclose(gradient, 0, atol=1e-7)
    np.testing.assert_allclose(weights, np.linspace(-1, 1, 32), atol=0.02)
    assert "absent.npy" in run("logistic", paths[0], tmp_path / "absent.npy", code=1)


def test_monte_carlo_agrees_with_numpy_within_its_error(run):
    price, error = numbers_in(run("monte_carlo"))
    drift = (0.03 - 0.25**2 / 2) / 52
    returns = np.random.default_rng(3).normal(drift, 0.25 / 52**0.5, (200_000, 52))
    payoff = np.exp(-0.03) * np.maximum(100 * np.exp(returns.cumsum(1)).mean(1) - 105, 0)
    assert abs(price - payoff.mean()) < 4 * payoff.std() / 160_000**0.5
    assert 0.6 < error / (payoff.std() / 2_000_000**0.5) < 1.5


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
    np.testing.assert_allclose(numbers_in(printed), centres.ravel(), rtol=1e-8, atol=1e-8)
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


def write_years(folder, calendar):
    """Write three files that differ in time units, packing and format. Their names do not sort."""
    rng = np.random.default_rng(2)
    edges = xr.date_range(
        "1899-12-30T18", periods=1201, freq="21h", calendar=calendar, use_cftime=True
    )
    values = rng.normal(280, 5, size=(1200, 3, 4))
    values[::7, 1] = values[:, 0, 0] = values[edges[:-1].month == 2, 2, 2] = np.nan
    attrs = {"units": "K", "valid_range": np.array([-30000, 30000], "i2")}
    data = xr.Dataset(
        {
            "t": (("time", "lat", "lon"), values, attrs),
            "edges": (("time", "bnds"), np.c_[edges[:-1], edges[1:]]),
        },
        {"time": ("time", edges[:-1], {"bounds": "edges"}), "lat": [1.0, 2, 3]},
    )
    for i, unit in enumerate(["days", "hours", "minutes"]):
        part = data.isel(time=slice(400 * i, 400 * (i + 1)))
        part.time.encoding = {"units": f"{unit} since {1890 + i}-01-01", "dtype": "f8"}
        part.edges.encoding = dict(part.time.encoding)
        packed = {"dtype": "i2", "scale_factor": 0.01 * (i + 1), "add_offset": 280.0 - i}
        encoding = {"t": packed | {"_FillValue": i - 32768, "zlib": i == 0}}
        form = "NETCDF3_CLASSIC" if i == 1 else "NETCDF4"
        part.to_netcdf(folder / f"in{9 + i}.nc", format=form, engine="netcdf4", encoding=encoding)
        yield folder / f"in{9 + i}.nc"


@pytest.mark.parametrize("calendar", ["standard", "noleap", "360_day"])
@pytest.mark.sample(3)
def test_climatology_is_that_of_xarray(run, tmp_path, calendar):
    parts = [xr.load_dataset(path, engine="netcdf4") for path in write_years(tmp_path, calendar)]
    source = xr.concat(parts, "time")
    months = source.t.groupby("time.month")
    run("climatology", "t", tmp_path / "out.nc", tmp_path / "in*.nc")
    got = xr.load_dataset(tmp_path / "out.nc", engine="netcdf4")
    expected = source.assign(t=months - months.mean()).drop_vars("month")
    xr.testing.assert_allclose(got, expected, rtol=0, atol=1e-11)
    assert got.t.attrs == {"units": "K"}
    assert got.t.encoding["zlib"]


@pytest.mark.parametrize("kind", ["NETCDF4", "NETCDF3_CLASSIC"])
def test_climatology_carries_text_and_ignores_absent_bounds(run, tmp_path, kind):
    parts = []
    for i, labels in enumerate([["a", ""], ["één", "bc"]]):
        coordinates = {
            "time": ("time", [0.0, 40], {"units": f"days since 200{i}-01-01", "bounds": "absent"}),
            "site": ["hill", "Zürich"],
            "version": ("time", labels),
            "observer": (("site", "time"), [labels, labels[::-1]]),
            "lead": ("time", [i, 5]),
        }
        path = tmp_path / f"in{i}.nc"
        xr.Dataset({"t": (("time", "site"), np.eye(2))}, coordinates).to_netcdf(path, format=kind)
        parts.append(xr.load_dataset(path))
    run("climatology", "t", tmp_path / "out.nc", tmp_path / "in*.nc")
    got = xr.load_dataset(tmp_path / "out.nc", engine="netcdf4")
    xr.testing.assert_identical(got, xr.concat(parts, "time") * 0)


def test_climatology_writes_nothing_after_a_mistake(run, tmp_path):
    first, *_ = write_years(tmp_path, "noleap")
    assert "overlap" in run("climatology", "t", tmp_path / "out.nc", first, first, code=1)
    assert "absent" in run("climatology", "absent", tmp_path / "out.nc", first, code=1)
    assert not (tmp_path / "out.nc").exists()


def test_the_tutorial_shows_all_of_climatology():
    root = folders.SOURCE
    source = (root / "examples/climatology.c").read_text()
    assert source.count("\n") <= 80
    assert source[source.index("#include") :] in (root / "docs/start/tutorial-c.md").read_text()
