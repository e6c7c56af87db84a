# SPDX-License-Identifier: Apache-2.0
"""The functions of series.h beside xarray, embedded and on a cluster."""

import contextlib
import ctypes
import os

import numpy as np
import pytest
import xarray as xr
from c_library import AUTO, Handle, LibraryError, Session, call, text
from daemons import Daemons, until

DAYS = "days since 2000-01-01"


@pytest.fixture(scope="module", params=["embedded", "cluster"])
def c(request, tmp_path_factory):
    with Daemons(tmp_path_factory.mktemp("series")) as daemons:
        where = request.param
        if where == "cluster":
            daemons.scheduler()
            daemons.worker()
            daemons.worker()
            until(lambda: os.path.exists(daemons.file))
            where = str(daemons.file)
        with contextlib.closing(Session(where)) as session:
            yield session


@contextlib.contextmanager
def opened(c, *paths):
    series, texts = Handle(), (ctypes.c_char_p * len(paths))(*map(bytes, paths))
    c.check("series_open", c, texts, len(paths), "time", None, ctypes.byref(series))
    try:
        yield series
    finally:
        call("series_close", series, result=None)


def read(c, name, *paths):
    with opened(c, *paths) as series:
        return c.compute("series_array", c, series, name, AUTO)


def part(times, units=DAYS, calendar="noleap"):
    values = np.add.outer([0.5, np.nan], times)
    time = ("time", times, {"units": units, "calendar": calendar, "bounds": "edges"})
    edges = (("time", "side"), np.add.outer(times, [0, 1]))
    return xr.Dataset({"t": (("x", "time"), values), "edges": edges}, {"time": time, "x": [1, 2]})


def test_files_may_differ_in_format_units_and_packing(c, tmp_path):
    paths = [tmp_path / name for name in ("c.nc", "a[1].nc", "b.zarr")]
    packed = {"dtype": "i2", "scale_factor": 0.25, "add_offset": 3.0, "_FillValue": -99}
    part([0, 1, 2]).to_netcdf(paths[0], encoding={"t": packed}, format="NETCDF3_CLASSIC")
    packed |= {"scale_factor": 0.5, "_FillValue": 99, "zlib": True}
    part([-6, 12], "hours since 2001-01-01", "365_day").to_netcdf(paths[1], encoding={"t": packed})
    part([900.5], "days since 1999-01-01").to_zarr(paths[2], zarr_format=2)
    part([]).to_netcdf(tmp_path / "0.nc")
    expected = xr.concat([xr.load_dataset(path) for path in paths], "time")
    for locations in (paths[::-1], [tmp_path / "*"], [paths[2], tmp_path / "*.nc"]):
        for name in ("t", "x"):
            np.testing.assert_array_equal(read(c, name, *locations), expected[name])
        with opened(c, *locations) as series:
            assert (text("series_units", series), text("series_calendar", series)) == (
                DAYS,
                "noleap",
            )
    times = np.array([0, 1, 2, 364.75, 365.5, 535.5])
    np.testing.assert_array_equal(read(c, "time", *paths), times)
    ends = np.add(times, [1, 1, 1, 1 / 24, 1 / 24, 1])
    np.testing.assert_allclose(read(c, "edges", *paths), np.c_[times, ends], rtol=1e-15)


def test_converted_nanoseconds_stay_exact(c, tmp_path):
    paths = [tmp_path / "a.nc", tmp_path / "b.nc"]
    part([1, 3], "nanoseconds since 1970-01-01", "standard").to_netcdf(paths[0])
    part([1, 3], "nanoseconds since 2020-01-01", "standard").to_netcdf(paths[1])
    expected = xr.concat([xr.load_dataset(path) for path in paths], "time")
    for name in ("time", "edges"):
        found = read(c, name, *paths)
        np.testing.assert_array_equal(found, expected[name].values.view("i8"), strict=True)


def test_hundreds_of_files_are_sorted_by_time(c, tmp_path):
    model = bytes(part([0], "days since 0000-01-01").to_netcdf(engine="scipy"))
    for year in range(500):
        (tmp_path / f"{year}.nc").write_bytes(model.replace(b"since 0000", b"since %04d" % year))
    np.testing.assert_array_equal(read(c, "time", tmp_path / "*.nc"), 365 * np.arange(500))
    np.testing.assert_array_equal(read(c, "t", tmp_path / "*.nc"), np.tile([[0.5], [np.nan]], 500))


LATER = part([5, 6])
MISFITS = {
    "EINVAL.*overlap from 2000-01-03": part([2, 3]),
    "EINVAL.*overlap from 2000-01-02": part([1]),
    "EINVAL.*calendar is": part([5], calendar="360_day"),
    "EINVAL.*month_lengths": LATER.assign(time=LATER.time.assign_attrs(month_lengths=[9] * 12)),
    "EINVAL.*time 1 is not later": part([6, 5]),
    "EINVAL.*time 0 is missing": part([np.nan]),
    "EINVAL.*not of the form": part([5], "days"),
    "EINVAL.*days or a smaller unit": part([5], "years since 2000-01-01"),
    "EINVAL.*coordinate 'x' differs": LATER.isel(x=[1, 0]),
    "EINVAL.*units of 't'": LATER.assign(t=LATER.t.assign_attrs(units="K")),
    "EINVAL.*'t'": LATER.drop_vars("t"),
    "EINVAL.*no units": LATER.drop_vars("time"),
    r"ESHAPE.*\(1, 2\) instead of \(2, 2\)": LATER.isel(x=[0]),
    "ESHAPE.*axis 0 of 't'": LATER.transpose(),
    "ESHAPE.*one named dimension": LATER.isel(time=0),
}


@pytest.mark.parametrize("message", MISFITS)
def test_a_file_that_does_not_fit_is_named(c, tmp_path, message):
    part([0, 2]).to_netcdf(tmp_path / "a.nc")
    MISFITS[message].to_netcdf(tmp_path / "b.nc")
    with pytest.raises(LibraryError, match=message) as caught:
        read(c, "t", tmp_path / "*.nc")
    assert "b.nc" in str(caught.value)


def test_auxiliary_coordinates_that_differ_cause_a_warning(c, tmp_path, capfd):
    own = {"height": 2.0, "lat": ("x", [np.nan, 5]), "label": ("x", ["a", "b"])}
    part([0]).assign_coords(**own, lead=("time", [0])).to_netcdf(tmp_path / "a.nc")
    later = part([1]).assign_coords(**own, lead=("time", [6]))
    for name, other in {
        "": later,
        "height": later.assign_coords(height=10.0),
        "lat": later.assign_coords(lat=("x", [np.nan, 6])),
        "height'": later.drop_vars("height"),
    }.items():
        other.to_netcdf(tmp_path / "b.nc")
        assert read(c, "t", tmp_path / "*.nc").shape == (2, 2)
        printed = capfd.readouterr().err
        assert f"'{name}" in printed and "b.nc" in printed if name else not printed


def test_absent_files_are_an_error(c, tmp_path):
    for message, *paths in [
        ("no file matches", tmp_path / "*"),
        ("EIO", tmp_path / "a.nc"),
        ("no files",),
    ]:
        with pytest.raises(LibraryError, match=message):
            read(c, "t", *paths)
    with pytest.raises(LibraryError, match="the series is NULL"):
        c.compute("series_array", c, None, "t", AUTO)
