# SPDX-License-Identifier: Apache-2.0
"""The functions of series.h beside xarray, embedded and on a cluster."""

import contextlib
import ctypes
import os

import netCDF4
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
def opened(c, *paths, time="time"):
    series, texts = Handle(), (ctypes.c_char_p * len(paths))(*map(bytes, paths))
    c.check("series_open", c, texts, len(paths), time, None, ctypes.byref(series))
    try:
        yield series
    finally:
        call("series_close", series, result=None)


def read(c, name, *paths, time="time"):
    with opened(c, *paths, time=time) as series:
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


def test_scalar_and_rounded_coordinates_that_differ_cause_a_warning(c, tmp_path, capfd):
    own = {"height": 2.0, "lat": ("x", [np.nan, 5]), "label": ("x", ["a", "b"])}
    part([0]).assign_coords(**own, lead=("time", [0])).to_netcdf(tmp_path / "a.nc")
    later = part([1]).assign_coords(**own, lead=("time", [6]))
    for name, other in {
        "": later,
        "height": later.assign_coords(height=10.0),
        "lat": later.assign_coords(lat=("x", [np.nan, 5.0000001])),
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


WRITERS = {
    "strings": lambda data, path: data.to_netcdf(path, engine="netcdf4"),
    "h5netcdf": lambda data, path: data.to_netcdf(path, engine="h5netcdf"),
    "characters": lambda data, path: data.to_netcdf(path, format="NETCDF4_CLASSIC"),
    "netcdf3": lambda data, path: data.to_netcdf(path, format="NETCDF3_CLASSIC"),
    "zarr2": lambda data, path: data.to_zarr(path, zarr_format=2),
    "zarr3": lambda data, path: data.to_zarr(path, zarr_format=3),
}


@pytest.mark.filterwarnings("ignore")
@pytest.mark.parametrize("writer", WRITERS)
@pytest.mark.parametrize(("name", "dtype"), [("x", "U"), ("station", "O")])
@pytest.mark.sample(10)
def test_names_of_stations_must_agree(c, tmp_path, writer, name, dtype):
    for day, names in enumerate([["Ås", "Bergen"], ["Ås", "Bergen"], ["Bergen", "Ås"]]):
        data = part([day]).assign_coords({name: ("x", np.array(names, dtype))})
        WRITERS[writer](data, tmp_path / str(day))
    np.testing.assert_array_equal(read(c, "t", tmp_path / "[01]"), part([0, 1]).t)
    with pytest.raises(LibraryError, match=f"coordinate '{name}' differs.*/2"):
        read(c, "t", tmp_path / "*")


def test_equal_names_may_be_strings_or_characters(c, tmp_path):
    for day, writer in enumerate(["netcdf3", "strings", "characters"]):
        WRITERS[writer](part([day]).assign_coords(x=["a", "bcd"]), tmp_path / str(day))
    np.testing.assert_array_equal(read(c, "t", tmp_path / "*"), part([0, 1, 2]).t)


ROLE = {"cf_role": "timeseries_id"}


@pytest.mark.parametrize(
    ("name", "first", "second", "message"),
    [
        ("lat", ("x", [5.0, 6.0]), ("x", [6.0, 5.0]), "differs"),
        ("id", ("x", [10**9, 1], ROLE), ("x", [10**9 + 1, 1], ROLE), "differs"),
        ("x", ("x", [1, 2]), ("x", ["1", "2"]), "cannot be compared"),
        ("x", None, ("x", [1, 2]), "in only one"),
        ("x", ("x", [1, 2]), None, "in only one"),
        ("x", ("x", [1, 2], {"units": "days"}), ("x", [1, 2], {"units": "hours"}), "differs"),
        ("x", ("x", [1, 2], {"units": "days"}), ("x", [24, 48], {"units": "hours"}), None),
        ("lat", (("x", "y"), np.eye(2)), (("y", "x"), np.eye(2)), "different dimensions"),
    ],
)
def test_other_coordinates_must_agree(c, tmp_path, capfd, name, first, second, message):
    for day, variable in enumerate([first, second]):
        data = part([day]).drop_vars("x").assign({name: variable} if variable else {})
        data.t.attrs["coordinates"] = "lat" if day else "absent"
        data.to_netcdf(tmp_path / str(day))
    for wanted in ("t", name) if first else ("t",):
        if message and wanted not in ("t", "x"):  # it is not joined, but comes from one file
            read(c, wanted, tmp_path / "*")
            assert message in capfd.readouterr().err
            continue
        with pytest.raises(LibraryError, match=message) if message else contextlib.nullcontext():
            read(c, wanted, tmp_path / "*")


@pytest.mark.parametrize("home", ["", "a", "a/b"])
@pytest.mark.parametrize("bounds", ["edges", "/a/b/edges", "../b/edges"])
@pytest.mark.sample(8)
def test_coordinates_and_bounds_are_found_in_groups(c, tmp_path, home, bounds):
    paths = [tmp_path / f"{i}.nc" for i in range(3)]
    for i, path in enumerate(paths):
        xr.Dataset({"x": [1, 2] if i < 2 else [2, 1]}).to_netcdf(path, group=home)
        data = part([0], f"days since 200{i}-01-01").drop_vars("x")
        data.time.attrs["bounds"] = bounds
        data.to_netcdf(path, "a", group="a/b")
    for files, prefix in (paths, "a/b/"), ([path / "a/b" for path in paths], ""):
        time = prefix + "time"
        assert read(c, prefix + "edges", *files[:2], time=time).tolist() == [[0, 1], [365, 366]]
        assert read(c, prefix + "t", *files[:2], time=time).shape == (2, 2)
        with pytest.raises(LibraryError, match="'x' differs"):
            read(c, prefix + "t", *files, time=time)


def test_other_times_and_their_bounds_are_converted(c, tmp_path):
    for i, calendar in enumerate(["360_day", "360_day", "julian"]):
        notes = {"units": f"days since 200{i}-01-01", "calendar": calendar, "climatology": "span"}
        data = part([i]).assign(issued=("time", [5], notes), span=(("time", "side"), [[4, 6]]))
        data.to_netcdf(tmp_path / str(i))
    for name, expected in {"issued": [5, 365], "span": [[4, 6], [364, 366]]}.items():
        assert read(c, name, tmp_path / "[01]").tolist() == expected
        with pytest.raises(LibraryError, match=f"calendars of '{name}'"):
            read(c, name, tmp_path / "*")


@pytest.mark.parametrize(("units", "year"), [("days", 365), ("hours", 8760), ("", 365)])
def test_bounds_without_an_epoch_have_that_of_their_times(c, tmp_path, units, year):
    for i in 1, 2:
        part([0], f"days since 200{i}-01-01").to_netcdf(tmp_path / str(i), engine="netcdf4")
        with netCDF4.Dataset(tmp_path / str(i), "a") as file:
            file["edges"].units = units
    assert read(c, "edges", tmp_path / "*").tolist() == [[0, 1], [year, year + 1]]


def test_enumerations_must_have_the_same_labels(c, tmp_path):
    for i in range(2):
        part([i]).to_netcdf(tmp_path / str(i), engine="netcdf4")
        with netCDF4.Dataset(tmp_path / str(i), "a") as file:
            kind = file.createEnumType("u1", "sky", {"clear": i, "cloudy": 1 - i})
            file.createVariable("v", kind, "time")[:] = 0
    with pytest.raises(LibraryError, match="different enumerations"):
        read(c, "v", tmp_path / "*")


@pytest.mark.parametrize("saving", [{"format": "NETCDF3_CLASSIC"}, {"unlimited_dims": ["time"]}])
def test_files_that_are_decoded_alike_are_one_source(c, tmp_path, saving):
    paths = [tmp_path / f"{i}.nc" for i in range(12)]
    for i, path in enumerate(paths):
        packed = {"dtype": "i2", "scale_factor": 0.5 if i == 8 else 0.25, "_FillValue": -99}
        ds = part(10 * i + np.arange(1 + i % 3)).transpose("time", ...)
        ds.to_netcdf(path, encoding={"t": packed}, **saving)
    with opened(c, *paths) as series:
        plan = text("explain", call("series_array", c, series, "t", AUTO))
    assert plan.count("native reader") == 3
    expected = np.concatenate([xr.load_dataset(path).t for path in paths])
    np.testing.assert_array_equal(read(c, "t", *paths), expected)
