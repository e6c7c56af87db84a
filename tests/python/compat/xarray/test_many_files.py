# SPDX-License-Identifier: Apache-2.0
"""`open_mfdataset` gives the same result whether xarray opens all files or only two of them."""

import fcntl
import gc
import inspect
import itertools
import os
import pickle
import shutil
import time
import warnings

import h5py
import netCDF4
import numpy as np
import pytest
import tessera.array as da
import xarray as xr
from daemons import PATIENCE
from tessera.distributed import Client

COUNT = 7
OURS, DASKS = {"chunked_array_type": "tessera"}, {"chunked_array_type": "dask"}
MINIMAL = {"data_vars": "minimal", "coords": "minimal", "compat": "override"}
NESTED = {"combine": "nested", "concat_dim": "time"}
PACKED = {"dtype": "i2", "scale_factor": 0.25, "add_offset": 3.0, "_FillValue": -99}

pytestmark = pytest.mark.filterwarnings("ignore::FutureWarning", "ignore:The specified chunks")


def part(i, calendar="standard"):
    """A dataset of two to four steps, with its own units of time."""
    steps = 2 + i % 3
    values = np.random.default_rng(i).integers(-400, 400, (steps, 3, 5)) / 4
    values[0, 1, 2] = np.nan
    units = {"units": f"hours since 2001-01-{i + 1:02}", "calendar": calendar}
    coords = {
        "time": ("time", 6 * np.arange(steps), units | {"bounds": "edges"}),
        "y": ("y", [3.0, 2.0, 1.5], {"units": "m"}),
        "x": np.arange(5, dtype="i4"),
        "area": (("y", "x"), np.arange(15.0).reshape(3, 5)),
        "height": 2.0,
    }
    variables = {
        "t": (("time", "y", "x"), values, {"units": "K", "comment": f"step {i}"}),
        "n": (("x", "time"), np.arange(5 * steps, dtype="i2").reshape(5, steps) + i),
        "edges": (("time", "side"), np.add.outer(6 * np.arange(steps), [0, 6])),
        "weight": ("y", np.float32([1, 2, 3])),
    }
    return xr.Dataset(variables, coords, {"title": "test", "day": np.int16(i)})


def saved(folder, make=part, encoding=lambda i: {}, **options):
    """The names sort in another order than the times."""
    paths = [folder / f"{3 * i % COUNT}.nc" for i in range(COUNT)]
    for i, path in enumerate(paths):
        make(i).to_netcdf(path, encoding=encoding(i), **options)
    return sorted(paths)


def but_one(change):
    return lambda i: change(part(i)) if i == 4 else part(i)


def with_text(i):
    ds = part(i)
    label = np.array([f"s{i}{k}" for k in range(ds.sizes["time"])], "S3")
    return ds.assign(label=("time", label), mapping=np.array(b"a", "S1"))


def own_packing(i):
    return {"t": PACKED | {"scale_factor": 1 / (3 + i), "add_offset": i / 7, "zlib": True}}


SINGLE = {"t": PACKED | {"scale_factor": np.float32(0.3), "add_offset": np.float32(1)}}
CHUNKED = {"t": {"chunksizes": (2, 2, 3), "zlib": True, "fletcher32": True}}

# How the files are saved, and whether their numbers are then one source for each variable.
FILES = {
    "plain": ({}, True),
    "classic": ({"format": "NETCDF3_64BIT", "unlimited_dims": []}, True),
    "unlimited": ({"unlimited_dims": ["time"]}, True),
    "h5netcdf": ({"engine": "h5netcdf"}, True),
    "chunked": ({"encoding": lambda i: CHUNKED}, True),
    "own packing": ({"encoding": own_packing}, True),
    "single packing": ({"encoding": lambda i: SINGLE}, True),
    "noleap": ({"make": lambda i: part(i, "noleap")}, True),
    "booleans": ({"make": lambda i: part(i).assign(n=part(i).n > 5)}, True),
    "text": ({"make": with_text}, False),
    "strings": ({"make": lambda i: part(i).assign_coords(x=list("abcde"))}, False),
    "other fill": ({"encoding": lambda i: {"t": PACKED | {"_FillValue": -99 - (i == 4)}}}, False),
    "other dtype": ({"make": but_one(lambda ds: ds.assign(n=ds.n / 2))}, False),
    "other labels": ({"make": but_one(lambda ds: ds.assign_coords(x=ds.x + 1))}, False),
    "flipped": ({"make": but_one(lambda ds: ds.isel(y=slice(None, None, -1)))}, False),
    "other area": ({"make": but_one(lambda ds: ds.assign_coords(area=ds.area + 1))}, False),
    "other weight": ({"make": but_one(lambda ds: ds.assign(weight=ds.weight.shift(y=1)))}, False),
    "other height": ({"make": but_one(lambda ds: ds.assign_coords(height=10.0))}, False),
    "lacking": ({"make": but_one(lambda ds: ds.drop_vars("n"))}, False),
    "empty": ({"make": but_one(lambda ds: ds.isel(time=[]))}, False),
    "overlap": (
        {"make": but_one(lambda ds: ds.assign_coords(time=ds.time.copy(data=[0, 30, 60])))},
        False,
    ),
    "repeated": ({"make": but_one(lambda ds: part(3))}, False),
    "decreasing": ({"make": lambda i: part(i).isel(time=slice(None, None, -1))}, False),
    "other calendar": ({"make": but_one(lambda ds: part(4, "360_day"))}, False),
}
CALLS = {
    "default": {},
    "minimal": MINIMAL,
    "compared": {"data_vars": "minimal", "coords": "minimal", "compat": "equals"},
    "all": {"data_vars": "all", "coords": "all", "compat": "equals", "join": "exact"},
    "different": {"data_vars": "different", "compat": "no_conflicts", "join": "inner"},
    "identical": {"compat": "identical"},
    "nested": NESTED | MINIMAL,
    "chunks": MINIMAL | {"chunks": {"time": 1, "x": 2}},
    "auto": {"chunks": "auto"},
    "undecoded": NESTED | {"decode_cf": False},
    "dropped": {"drop_variables": ["n", "area"], "decode_coords": "all"},
    "conflicts": {"combine_attrs": "drop_conflicts"},
    "engine": {"engine": "h5netcdf"},
    "parallel": {"parallel": True, "preprocess": lambda ds: ds[["t"]].isel(x=[1, 3]) * ds.day},
    "source": {
        "preprocess": lambda ds: ds.expand_dims(file=[ds.t.encoding["source"] + ds.t.comment]),
        "combine": "nested",
        "concat_dim": "file",
    },
}


@pytest.fixture(scope="module")
def files(tmp_path_factory):
    made = {}

    def of(kind):
        if kind not in made:
            made[kind] = saved(tmp_path_factory.mktemp("many"), **FILES[kind][0])
        return made[kind]

    return of


@pytest.fixture
def opened(monkeypatch):
    """Lists the files that the netCDF library opens."""
    paths, usual = [], xr.backends.NetCDF4DataStore.open.__func__

    def note(cls, path, *args, **options):
        paths.append(path)
        return usual(cls, path, *args, **options)

    monkeypatch.setattr(xr.backends.NetCDF4DataStore, "open", classmethod(note))
    return paths


def outcome(function, paths, options):
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always", FutureWarning)
        try:
            ds = function(paths, **options, **OURS)
        except (ValueError, TypeError, OSError) as error:
            return type(error), str(error)
    return ds, {str(x.message) for x in caught if x.category is FutureWarning}


def description(ds):
    """All that `assert_identical` leaves out."""
    variables = [
        (name, x.dtype, x.chunks, repr(x.attrs), repr(x.encoding))
        for name, x in ds.variables.items()
    ]
    indexes = {name: type(index) for name, index in ds.indexes.items()}
    return variables, indexes, repr(ds.attrs), ds.encoding


def check(paths, options):
    """xarray's own function leaves these small variables to its engine."""
    ours = outcome(xr.open_mfdataset, paths, options)
    theirs = outcome(inspect.unwrap(xr.open_mfdataset), paths, options | {"parallel": False})
    assert ours[1] == theirs[1]
    if isinstance(theirs[0], xr.Dataset):
        with ours[0] as found, theirs[0] as expected:
            assert description(found) == description(expected)
            xr.testing.assert_identical(found.compute(), expected.compute())
    else:
        assert ours[0] is theirs[0]


CASES = {
    *itertools.product(FILES, ["default", "minimal", "compared", "different"]),
    *itertools.product(["own packing", "text", "other area"], CALLS),
}


@pytest.mark.sample(6)
@pytest.mark.parametrize(("kind", "call"), sorted(CASES))
def test_the_result_is_that_of_xarray(files, kind, call):
    check(files(kind), CALLS[call])


@pytest.mark.sample(3)
@pytest.mark.parametrize("call", ["default", "minimal", "compared", "all", "nested", "chunks"])
@pytest.mark.parametrize("kind", [kind for kind, (_, is_series) in FILES.items() if is_series])
def test_like_files_are_one_source(files, opened, kind, call):
    with xr.open_mfdataset(files(kind), **CALLS[call], **OURS) as ds:
        assert len(opened) == 2
        plan = ds.t.data.explain()
    assert "reader:" not in plan and "concatenate" not in plan


@pytest.mark.direct
@pytest.mark.sample(2)
@pytest.mark.parametrize("kind", ["plain", "other area", "lacking", "text"])
def test_preprocess_gets_datasets_that_xarray_has_not_opened(files, opened, kind):
    seen = []
    with xr.open_mfdataset(files(kind), preprocess=lambda x: seen.append(x) or x[["t"]], **OURS):
        assert len(set(opened)) == 2 + (kind == "lacking") and len(seen) == COUNT
    for ds, path in zip(seen, files(kind), strict=True):
        with xr.open_dataset(path, chunks={}, **DASKS) as expected:
            assert description(ds) == description(expected)
            xr.testing.assert_identical(ds.compute(), expected.compute())


def test_each_variable_may_have_its_own_files(tmp_path, opened):
    for name in "tn":
        (tmp_path / name).mkdir()
        saved(tmp_path / name, lambda i, name=name: part(i)[[name]])
    with xr.open_mfdataset(f"{tmp_path}/*/*.nc", **OURS) as ds:
        assert len(opened) == 4 and "concatenate" not in ds.n.data.explain()
    check(f"{tmp_path}/*/*.nc", {})


@pytest.mark.sample(1)
@pytest.mark.parametrize("dim", ["time", "member"])
def test_files_may_be_stacked_along_a_new_dimension(tmp_path, opened, dim):
    paths = saved(tmp_path, lambda i: part(3 * (i % 2)).isel(time=i % 2).drop_vars("edges"))
    options = {"combine": "nested", "concat_dim": dim, "coords": "all", "compat": "equals"}
    with xr.open_mfdataset(paths, **options, **OURS) as ds:
        assert len(opened) == 2 and ds.t.dims == (dim, "y", "x")
    check(paths, options)


@pytest.mark.thorough
@pytest.mark.parametrize(
    ("saving", "opening"),
    [({"group": "a/b"}, {"group": "a/b"}), ({}, {"group": "nowhere"}), ({}, {"engine": "scipy"})],
)
def test_options_select_a_group_or_an_engine(tmp_path, saving, opening):
    check(saved(tmp_path, **saving), opening)


@pytest.mark.sample(1)
@pytest.mark.filterwarnings("ignore:Could not open")
@pytest.mark.parametrize("errors", ["raise", "warn"])
@pytest.mark.parametrize("damage", [b"", b"no dataset", "half"])
def test_a_bad_file_is_left_to_xarray(files, tmp_path, damage, errors):
    paths = [shutil.copy(path, tmp_path) for path in files("plain")]
    whole = files("plain")[3].read_bytes()
    (bad := tmp_path / "bad.nc").write_bytes(
        whole[: len(whole) // 2] if damage == "half" else damage
    )
    check([*paths, bad], {"errors": errors, "engine": "netcdf4"})


@pytest.mark.sample(2)
@pytest.mark.parametrize("kind", ["classic", "chunked", "own packing"])
def test_selections_cross_the_files(files, anywhere, kind):
    with xr.open_mfdataset(files(kind), data_vars="all", **OURS) as ds:
        expected = xr.concat(map(xr.load_dataset, files(kind)), "time", "all").sortby("time")
        keys = slice(1, None, 3), slice(None, None, -2), [17, 0, 5], 9
        for key in keys:
            chosen = {"time": key, "x": slice(1, 5, 2), "y": slice(1, None)}
            xr.testing.assert_equal(ds.isel(chosen).compute(), expected.isel(chosen))
        xr.testing.assert_equal(pickle.loads(pickle.dumps(ds.t)).compute(), expected.t)


def test_workers_need_no_python_for_small_variables(files, cluster):
    with (
        Client(cluster, allow_pickle=False, timeout=PATIENCE),
        xr.open_mfdataset(files("own packing"), drop_variables="edges", **OURS) as ds,
    ):
        found = ds.t.sum().compute()
    assert found == pytest.approx(sum(xr.load_dataset(x).t.sum() for x in files("own packing")))


@pytest.mark.direct
@pytest.mark.sample(1)
@pytest.mark.parametrize("kind", ["classic", "chunked", "text"])
def test_removed_files_are_read_until_the_dataset_is_closed(files, tmp_path, kind):
    paths = [shutil.copy(path, tmp_path) for path in files(kind)]
    expected = xr.open_mfdataset(files(kind), **MINIMAL, **DASKS).load()
    alone = xr.open_mfdataset(paths, **MINIMAL, **OURS).t
    gc.collect()
    ds = xr.open_mfdataset(paths, **MINIMAL, **OURS)
    shutil.rmtree(tmp_path)
    xr.testing.assert_equal(ds.compute(), expected)
    ds.close()
    xr.testing.assert_equal(alone.compute(), expected.t)
    del alone
    gc.collect()
    with pytest.raises(OSError, match="No such file"):
        ds.t.compute()


def open_paths(folder):
    paths = (os.path.realpath(f"/proc/self/fd/{name}") for name in os.listdir("/proc/self/fd"))
    return {path for path in paths if path.startswith(str(folder))}


@pytest.mark.parametrize("kind", ["plain", "text"])
def test_files_are_closed_with_the_last_array_that_reads_them(files, tmp_path, kind):
    paths = [shutil.copy(path, tmp_path) for path in files(kind)]
    total = xr.open_mfdataset(paths, **OURS).t.sum()
    xr.open_mfdataset(paths, **OURS).load()
    gc.collect()
    assert open_paths(tmp_path) == set(paths)
    total.load()
    gc.collect()
    assert open_paths(tmp_path) == set()


@pytest.mark.parametrize("engine", ["netcdf4", "h5netcdf"])
def test_open_files_are_protected_from_writers(files, tmp_path, engine):
    paths = [shutil.copy(path, tmp_path) for path in files("plain")]
    with xr.open_mfdataset(paths, engine=engine, **OURS) as ds:
        expected = ds.t.compute()
        with pytest.raises(OSError, match=r"denied|already open|HDF error"):
            expected.to_netcdf(paths[3], "a", engine=engine)
        with open(paths[3]) as file, pytest.raises(BlockingIOError):
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        (-expected).to_netcdf(paths[3], engine=engine)  # a new file takes its name
        xr.testing.assert_identical(ds.t.compute(), expected)
    expected.to_netcdf(paths[3], engine=engine)


@pytest.mark.parametrize("mode", ["w", "a"])
@pytest.mark.parametrize(
    ("engine", "writer"), [("netcdf4", netCDF4.Dataset), ("h5netcdf", h5py.File)]
)
def test_the_engines_libraries_cannot_write_open_files(files, tmp_path, engine, writer, mode):
    paths = [shutil.copy(path, tmp_path) for path in files("plain")]
    os.link(paths[3], link := tmp_path / "link")
    content = link.read_bytes()
    first, second = (xr.open_mfdataset(paths, engine=engine, **OURS) for _ in range(2))
    for ds in first, second:
        writer(link).close()
        for path in paths[2], link:
            with pytest.raises(OSError, match=r"denied|already open|HDF error"):
                writer(path, mode)
        ds.close()
    assert link.read_bytes() == content
    assert open_paths(tmp_path) == set()
    writer(link, mode).close()


@pytest.mark.parametrize("engine", ["netcdf4", "h5netcdf"])
def test_hdf5_does_not_keep_the_files_of_a_series_open(files, tmp_path, engine):
    """It would need half a megabyte and a second descriptor for each."""
    paths = [shutil.copy(path, tmp_path) for path in files("plain")]
    with xr.open_mfdataset(paths, engine=engine, **MINIMAL, **OURS):
        held = [os.path.realpath(f"/proc/self/fd/{name}") for name in os.listdir("/proc/self/fd")]
        assert held.count(paths[3]) == 1


def test_preprocess_cannot_change_the_labels_of_another_file(files):
    labels = []
    with xr.open_mfdataset(
        files("plain"), preprocess=lambda ds: labels.append(ds.y.values) or ds, **OURS
    ):
        writable = [one for one in labels if one.flags.writeable]
        assert labels and not any(
            np.shares_memory(one, other) for one in writable for other in labels if other is not one
        )
        assert len(set(map(id, writable))) == len(writable)


def test_text_is_read_once_for_each_file_and_under_the_lock_of_xarray(tmp_path, monkeypatch):
    usual, locked = xr.open_dataset, []

    def open_dataset(*args, **options):
        locked.append(xr.backends.locks.HDF5_LOCK.locked())
        return usual(*args, **options)

    with xr.open_mfdataset(saved(tmp_path, with_text), chunks={"time": 1}, **MINIMAL, **OURS) as ds:
        monkeypatch.setattr(xr, "open_dataset", open_dataset)
        assert list(ds.label.values) == [x for i in range(COUNT) for x in with_text(i).label.values]
    assert locked == [True] * COUNT


@pytest.mark.sample(2)
@pytest.mark.parametrize("kind", ["classic", "unlimited", "chunked"])
def test_results_are_appended_to_the_files_that_they_come_from(files, tmp_path, anywhere, kind):
    paths = [shutil.copy(path, tmp_path) for path in files(kind)]
    with xr.open_mfdataset(paths, **MINIMAL, **OURS) as ds:
        expected = ds.t.compute()
        mean = ds.t.mean("time").rename("a_long_name_that_moves_the_data").reset_coords(drop=True)
        for path in paths[:3]:
            mean.to_netcdf(path, mode="a")
        xr.testing.assert_identical(ds.t.compute(), expected)
    np.testing.assert_allclose(xr.load_dataset(paths[2])[mean.name], expected.mean("time"))


@pytest.mark.sample(2)
@pytest.mark.parametrize("how", ["replaced", "rescaled", "shrunk", "transposed"])
def test_a_file_that_means_something_else_is_refused(tmp_path, anywhere, how):
    paths = saved(tmp_path, encoding=lambda i: {"t": PACKED})
    time.sleep(0.02)  # the clock of file times ticks slowly
    with xr.open_mfdataset(paths, **MINIMAL, **OURS) as ds:
        pass
    if how == "rescaled":
        with netCDF4.Dataset(paths[2], "a") as file:
            file["t"].scale_factor = 0.5
    else:
        old = xr.load_dataset(paths[2])
        new = {"shrunk": old.isel(x=[0]), "transposed": old.rename(x="z")}.get(how, old)
        new.to_netcdf(tmp_path / "new")
        (os.replace if how == "replaced" else shutil.copyfile)(tmp_path / "new", paths[2])
    with pytest.raises(ValueError, match=r"2\.nc has changed since it was opened"):
        ds.t.compute()


@pytest.mark.parametrize("kind", ["NETCDF4", "NETCDF3_64BIT"])
def test_a_large_file_is_read_after_a_touch_but_not_after_a_write(tmp_path, anywhere, kind):
    values = np.arange(6 * 2.0**19).reshape(6, 1, -1)  # 4 MiB in each file
    paths = [str(tmp_path / f"{i}.nc") for i in range(6)]
    for i, path in enumerate(paths):
        xr.Dataset({"t": (("time", "x"), values[i])}, {"time": [i]}).to_netcdf(path, format=kind)
    time.sleep(0.02)  # the clock of file times ticks slowly
    with xr.open_mfdataset(paths, **MINIMAL, **OURS) as ds:
        single = xr.open_dataset(paths[1], chunks={}, **OURS)
        os.utime(paths[1])
        os.utime(paths[2], (0, time.time() + 10))
        np.testing.assert_array_equal(ds.t, values[:, 0])
        np.testing.assert_array_equal(single.t, values[1])
        single.close()
        time.sleep(0.02)
        with open(paths[3], "r+b") as file:
            os.pwrite(file.fileno(), b"changed!", 2**21)
        with pytest.raises(ValueError, match=r"3\.nc has changed since it was opened"):
            ds.t.compute()


@pytest.mark.parametrize("engine", ["netcdf4", "h5netcdf"])
def test_unwritten_records_have_the_value_of_the_engine(tmp_path, engine):
    paths = [str(tmp_path / f"{i}.nc") for i in range(6)]
    for i, path in enumerate(paths):
        with netCDF4.Dataset(path, "w") as file:
            file.set_fill_off()
            file.createDimension("time", None)
            file.createDimension("x", 4096)
            file.createVariable("time", "f8", ("time",))[:] = [2 * i, 2 * i + 1]
            file.createVariable("t", "f4", ("time", "x"))[: 1 if i == 4 else 2] = 1
    expected = xr.concat([xr.load_dataset(path, engine=engine).t for path in paths], "time")
    with xr.open_mfdataset(paths, engine=engine, **MINIMAL, **OURS) as ds:
        np.testing.assert_array_equal(ds.t, expected)
    with xr.open_dataset(paths[4], engine=engine, chunks={}, **OURS) as ds:
        np.testing.assert_array_equal(ds.t, expected[8:10])


def test_a_series_is_not_saved_over_one_of_its_files(files, tmp_path):
    paths = [shutil.copy(path, tmp_path) for path in files("plain")]
    with xr.open_mfdataset(paths, **OURS) as ds, pytest.raises(PermissionError, match=r"4\.nc"):
        ds.to_netcdf(paths[4])


def test_a_loop_notices_new_values_in_one_of_the_files(tmp_path):
    paths = saved(tmp_path)
    time.sleep(0.03)  # a newer file counts as one whose changes cannot be detected
    with xr.open_mfdataset(paths, **MINIMAL, **OURS) as ds:
        state, start = ds.n.data, int(ds.n.sum())
    for _ in range(6):
        state = state + 1
        int(state.sum())
    assert "cut:" in state.explain()
    with netCDF4.Dataset(paths[5], "a") as file:
        file["n"][0, 0] += 100
    assert da.sum(state).compute() == start + 6 * state.size + 100
