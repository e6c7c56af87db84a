# SPDX-License-Identifier: Apache-2.0
"""After a failure, a target has its old data or is refused. A refused write leaves nothing behind."""

import contextlib
import os
import pathlib
import pickle
import shutil
import subprocess
import sys
import warnings
from concurrent.futures import ThreadPoolExecutor

import numpy as np
import pytest
import tessera
import tessera.array as da
import xarray as xr
from counting import bytes_moved
from test_minio import bucket, minio  # noqa: F401
from test_store_program import in_a_room  # noqa: F401
from test_worker_buckets import options  # noqa: F401
from test_xarray_to_netcdf import ENGINES, failing_while

pytestmark = pytest.mark.filterwarnings("ignore:Consolidated metadata")

VALUES = np.arange(12.0)
OLD = xr.Dataset({"v": ("t", -VALUES, {}, {"chunks": (1,)})}, {"x": [1, 2]}, {"title": "old"})


def unfinished():
    return pytest.raises(ValueError, match="has an unfinished write")


@contextlib.contextmanager
def quiet():
    with warnings.catch_warnings():
        warnings.filterwarnings("error", ".*(unfinished|not recognized)")
        yield


def files(folder="."):
    paths = pathlib.Path(folder).rglob("*")
    return {str(path): path.is_file() and path.read_bytes() for path in paths}


def series(values):
    return xr.Dataset({"v": ("t", values)})


def failing_early():
    """Return an array whose compute fails before the plan of a write begins."""
    return da.from_delayed(tessera.delayed(lambda: 1 / 0)(), (12,), float) + da.zeros(12, chunks=1)


@pytest.mark.parametrize(
    "arguments",
    [
        ["0:999:19", "--failures", "2"],
        ["3:5", "--failures", "0", "--kills", "1", "--client"],
        ["54:55"],
    ],
    ids=["embedded", "client", "commit of several arrays"],
)
@pytest.mark.thorough(both_modes=True)
def test_some_programs_of_the_gate_keep_the_rule(arguments):
    command = [sys.executable, "-m", "tessera", "-m", "differential.faults", *arguments]
    subprocess.run(command, cwd=pathlib.Path(__file__).parents[2], check=True, timeout=1500)


@pytest.mark.parametrize("zarr_format", [2, 3])
@pytest.mark.parametrize("mode", ["w", "a"])
def test_a_refused_write_leaves_a_store_as_it_was(zarr_format, mode):
    OLD.to_zarr("a.zarr", zarr_format=zarr_format)
    before = xr.load_dataset("a.zarr"), files().keys()
    new = xr.Dataset(
        {"v": ("t", VALUES), "u": ("t", da.ones(12, chunks=5))}, attrs={"title": "new"}
    )
    with pytest.raises(ValueError, match="would overlap"):
        new.to_zarr("a.zarr", mode=mode, zarr_format=zarr_format, encoding={"u": {"chunks": (3,)}})
    with quiet():
        assert xr.load_dataset("a.zarr").identical(before[0]) and files().keys() == before[1]


REFUSALS = {
    "encoding": lambda x: series(x).to_zarr("a/b.zarr", group="g/h", encoding={"v": {"bad": 1}}),
    "tree": lambda x: xr.DataTree.from_dict({"g/h": series(x)}).to_zarr(
        "a/b.zarr", encoding={"/g/h": {"v": {"bad": 1}}}
    ),
    "region": lambda x: series(x).to_zarr("a/b.zarr", region={"t": slice(12)}),
    "netcdf": lambda x: series(x).to_netcdf("a.nc", encoding={"v": {"bad": 1}}),
    "loaded": lambda x: series(VALUES).to_netcdf("a.nc", encoding={"v": {"bad": 1}}),
    "array": lambda x: x.to_zarr("a/b.zarr", "g/h/v", chunks=(5,), shards=(7,)),
    "hdf5": lambda x: x.to_hdf5("a.h5", "v", compression="bad"),
}


@pytest.mark.parametrize("write", REFUSALS.values(), ids=REFUSALS)
def test_a_refused_write_creates_nothing(write):
    with pytest.raises((ValueError, FileNotFoundError)):
        write(da.ones(12, chunks=3))
    assert os.listdir() == []


def test_a_failed_addition_is_undone(anywhere):
    OLD.to_zarr("a.zarr")
    added = series(failing_while("broken")).rename(v="u").assign_coords(x=OLD.x)
    with pytest.raises(ZeroDivisionError):
        added.to_zarr("a.zarr", mode="a")
    with quiet():
        assert xr.load_dataset("a.zarr").identical(OLD)


def test_a_refused_variable_leaves_the_group_that_has_its_name():
    xr.DataTree.from_dict({"/": OLD, "u": series(VALUES)}).to_zarr("a.zarr")
    with pytest.raises((ValueError, AttributeError)):
        series(da.ones(12)).rename(v="u").to_zarr("a.zarr", mode="a")
    assert xr.load_dataset("a.zarr", group="u").identical(series(VALUES))


def test_a_failed_append_does_not_change_the_other_variables():
    OLD.to_zarr("a.zarr")
    with pytest.raises(ZeroDivisionError):
        series(failing_while("broken")).assign(x=[3, 4]).to_zarr("a.zarr", append_dim="t")
    with quiet():
        assert xr.load_dataset("a.zarr").identical(OLD)


EARLY = {
    "dataset": lambda x: series(x).to_zarr("a.zarr", compute=False).compute(),
    "array": lambda x: x.to_zarr("a.zarr", "v", compute=False).compute(),
    "fallback": lambda x: x.to_zarr("a.zarr", "v", order="C", zarr_format=2),
}


@pytest.mark.parametrize("write", EARLY.values(), ids=EARLY)
def test_a_failure_before_the_first_chunk_is_recorded(write):
    with pytest.raises(ZeroDivisionError):
        write(failing_early())
    with unfinished():
        da.from_zarr("a.zarr", "v").compute()


@pytest.mark.parametrize("zarr_format", [2, 3])
def test_a_template_that_regions_fill_is_an_ordinary_store(zarr_format):
    def write(start):
        part = series(da.from_array(VALUES[start : start + 2], 2))
        part.to_zarr("a.zarr", region={"t": slice(start, start + 2)})

    series(da.zeros(12, chunks=2)).to_zarr("a.zarr", compute=False, zarr_format=zarr_format)
    with ThreadPoolExecutor(6) as pool:
        list(pool.map(write, range(0, 12, 2)))
    with quiet():
        assert xr.load_dataset("a.zarr", consolidated=False).identical(series(VALUES))
    assert not [name for name in files() if ".tessera" in name]


@pytest.mark.parametrize("place", ["directory", pytest.param("bucket", marks=pytest.mark.minio)])
def test_only_a_write_of_the_same_elements_ends_the_record_of_a_region(place, request, tmp_path):
    url, given = "a.zarr", None
    if place == "bucket":
        url, given = f"s3://data/{tmp_path.name}", request.getfixturevalue("options")
    OLD.to_zarr(url, storage_options=given)

    def write(x, start, stop):
        series(x[start:stop]).to_zarr(url, region={"t": slice(start, stop)}, storage_options=given)

    with pytest.raises(ZeroDivisionError):
        write(failing_while("broken")[::-1].rechunk(1).cumsum(), 4, 8)
    for start, stop in (0, 4), (5, 12), (3, 9):
        with unfinished():
            xr.open_zarr(url, storage_options=given).load()
        with unfinished():
            da.from_zarr(url, "v", storage_options=given).compute()
        write(VALUES, start, stop)
    with quiet():
        np.testing.assert_array_equal(xr.open_zarr(url, storage_options=given).v, VALUES)
        da.from_zarr(url, "v", storage_options=given)


@ENGINES
def test_a_refused_dataset_in_memory_leaves_the_netcdf_file(engine):
    OLD.to_netcdf("a.nc", engine=engine)
    before = files()
    with pytest.raises(ValueError, match="unexpected encoding"):
        series(VALUES).to_netcdf("a.nc", engine=engine, encoding={"v": {"bad": 1}})
    assert files() == before


def test_a_stack_survives_a_failure_on_a_full_disk(monkeypatch):
    da.to_npy_stack("a", da.from_array(-VALUES, 3))
    before, usage = files("a"), shutil.disk_usage(".")._replace(free=0)
    monkeypatch.setattr(shutil, "disk_usage", lambda path: usage)

    with pytest.raises(ZeroDivisionError):
        da.to_npy_stack("a", failing_while("broken"))

    assert files("a") == before


def test_a_write_leaves_the_record_of_one_that_is_running():
    def interfere(block):
        series(VALUES).to_zarr("a.zarr", mode="r+")
        seen.extend(os.listdir("a.zarr/.tessera-unfinished"))
        return block

    OLD.to_zarr("a.zarr")
    seen, x = [], da.ones(1).map_blocks(interfere, meta=VALUES[:0])
    series(x).to_zarr("a.zarr", region={"t": slice(1)})
    assert len(seen) == 1 and not os.path.exists("a.zarr/.tessera-unfinished")


def test_a_task_that_follows_a_deferred_write_finds_it_finished():
    later = series(da.from_array(VALUES, 4)).to_zarr("a.zarr", compute=False)
    later = pickle.loads(pickle.dumps(later))
    names = tessera.delayed(lambda _: sorted(os.listdir("a.zarr")))(later).compute()
    assert names == ["v", "zarr.json"]


@ENGINES
def test_a_deferred_netcdf_file_is_refused_until_it_is_filled(engine):
    later = series(da.from_array(VALUES, 4)).to_netcdf("a.nc", engine=engine, compute=False)
    with unfinished():
        xr.load_dataset("a.nc", engine=engine)
    with unfinished():
        da.from_hdf5("a.nc", "v")
    later.compute()
    assert os.listdir() == ["a.nc"] and xr.load_dataset("a.nc").identical(series(VALUES))


def hundred_groups(engine):
    group = xr.Dataset({"a": ("y", np.arange(12_000.0))})
    xr.DataTree.from_dict({f"g{i}": group for i in range(100)}).to_netcdf("a.nc", engine=engine)


@ENGINES
def test_a_small_group_is_added_without_moving_the_file(engine):
    hundred_groups(engine)
    new = series(da.from_array(VALUES, 4))
    new.to_netcdf("a.nc", "a", group="first", engine=engine)  # which imports what it needs
    moved = bytes_moved(lambda: new.to_netcdf("a.nc", "a", group="second", engine=engine))
    assert moved < os.path.getsize("a.nc") / 2
    assert os.listdir() == ["a.nc"] and xr.load_dataset("a.nc", group="second").identical(new)


def test_a_deferred_group_gives_no_warning_and_a_tree_does_not_move_the_file():
    hundred_groups("netcdf4")
    new, size = series(da.from_array(VALUES, 4)), os.path.getsize("a.nc")
    with quiet():
        new.to_netcdf("a.nc", "a", group="first", compute=False).compute()
        tree = xr.DataTree.from_dict({"second": new})
        assert bytes_moved(lambda: tree.to_netcdf("a.nc", mode="a")) < size / 2
    for name in "first", "second":
        assert xr.load_dataset("a.nc", group=name).identical(new)


def test_a_small_group_that_fails_or_is_refused_leaves_the_file():
    hundred_groups("netcdf4")
    new, before = series(failing_while("broken")), files()
    with pytest.raises(ZeroDivisionError):
        new.to_netcdf("a.nc", "a", group="new")
    with pytest.raises(ValueError, match="unexpected encoding"):
        series(da.ones(3)).to_netcdf("a.nc", "a", group="new", encoding={"v": {"bad": 1}})
    assert files() == before
