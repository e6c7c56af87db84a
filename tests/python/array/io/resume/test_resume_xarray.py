# SPDX-License-Identifier: Apache-2.0
"""Resumable writes of xarray, compared with those that xarray makes from NumPy arrays."""

import os
import pathlib
import signal

import numpy as np
import pytest
import tessera
import tessera.array as da
import xarray
import zarr
from test_resume import (  # noqa: F401
    ALL,
    STRICT,
    A,
    as_in_a_new_process,
    budget,
    contents,
    done_in,
    in_a_room,
    run,
)

# ruff: noqa: F811

DATA = xarray.Dataset(
    {"a": (("t", "x"), A, {"units": "K"}), "b": (("t", "x"), A * 2), "c": ("t", np.arange(12))},
    {"t": np.arange(12).astype("M8[D]").astype("M8[ns]"), "x": np.arange(10)},
    {"title": "test"},
)
pytestmark = [
    pytest.mark.usefixtures("untranslated"),
    pytest.mark.filterwarnings(*STRICT, "ignore:Consolidated metadata", "ignore:.*skipping"),
]


@pytest.fixture(autouse=True)
def resuming():
    with tessera.config.set({"array.resume": True}):
        yield


def lazy(data, budget=None):
    made = data.copy()
    for name in "a", "b":
        made[name].data = da.from_array(data[name].values, (3, 5))
    if budget is not None:
        made["b"].data = budget.on(made["b"].data)
    return made


def later(data, steps):
    return data.assign_coords(t=data.t + np.timedelta64(12 * steps, "D"))


def whole(path, budget, **options):
    lazy(DATA, budget).to_zarr(path, **options)


def packed(path, budget):
    encoding = {"b": {"dtype": "i2", "scale_factor": 0.01, "_FillValue": -1}}
    whole(
        path,
        budget,
        mode="w",
        group="g",
        encoding=encoding | {"a": {"shards": (3, 5), "chunks": (1, 5)}},
    )


def appended(path, budget):
    lazy(DATA).to_zarr(path, mode="w")
    lazy(later(DATA, 1)).to_zarr(path, append_dim="t")
    lazy(later(DATA, 2), budget).to_zarr(path, append_dim="t")


def added(path, budget):
    DATA[["c"]].to_zarr(path)
    lazy(DATA, budget)[["a", "b"]].to_zarr(path, mode="a", encoding={"a": {"dtype": "f4"}})


def in_regions(path, budget):
    lazy(xarray.concat([DATA, later(DATA, 1)], "t")).to_zarr(path, mode="w", compute=False)
    lazy(DATA).to_zarr(path, region="auto")
    lazy(later(DATA, 1), budget).to_zarr(path, region="auto")


def as_tree(path, budget):
    xarray.DataTree.from_dict({"p": lazy(DATA), "q/r": lazy(DATA, budget)}).to_zarr(path, mode="w")


PROGRAMS = {
    "default": whole,
    "format 2": lambda path, budget: whole(path, budget, zarr_format=2, mode="w"),
    "packed": packed,
    "appended": appended,
    "added": added,
    "regions": in_regions,
    "deferred": lambda path, budget: lazy(DATA, budget).to_zarr(path, compute=False).compute(),
    "tree": as_tree,
}


@pytest.mark.sample(3)
@pytest.mark.parametrize("name", PROGRAMS)
def test_a_program_computes_only_the_missing_chunks(budget, name):
    program = PROGRAMS[name]
    budget.interrupt(lambda: program("s", budget), (3, 1))
    folder = max(pathlib.Path("s").rglob("b"))
    done = {(i % 4, j) for i, j in done_in(folder)}
    with pytest.raises(ValueError, match="has an unfinished write"):
        xarray.open_datatree("s", engine="zarr", chunks=None).load()

    program("s", budget)

    assert sorted(budget.calls) == sorted(ALL - done)
    program("whole", budget)
    with tessera.config.set({"array.resume": False}):
        program("plain", budget)
    assert contents("s") == contents("whole")
    assert contents("s", with_records=False) == contents("plain")
    list(zarr.open_group("s", use_consolidated=False).members(max_depth=None))
    xarray.open_datatree("s", engine="zarr", chunks=None, consolidated=False)
    budget.calls.clear()
    if name == "appended":
        with pytest.raises(ValueError, match="already appended"):
            lazy(later(DATA, 2), budget).to_zarr("s", append_dim="t")
    as_in_a_new_process()
    program("s", budget)
    assert not budget.calls and contents("s") == contents("whole")


@pytest.mark.parametrize("mode", ["w", "w-", "a"])
def test_a_changed_dataset_is_refused_and_leaves_the_store(budget, mode):
    budget.interrupt(lambda: whole("s", budget, mode=mode), (3, 1))
    before = contents("s")
    data = lazy(DATA, budget)

    for changed in data.assign(a=data.a + 1), later(data, 1), data.assign_attrs(title="other"):
        with pytest.raises(ValueError, match=r"has changed since it began.*To start again"):
            changed.to_zarr("s", mode=mode)

    assert contents("s") == before


def test_a_finished_store_is_replaced_only_with_the_mode_w():
    lazy(DATA).to_zarr("s")

    with pytest.warns(UserWarning, match="skipping the write .* an earlier run has finished"):
        lazy(DATA).to_zarr("s")
    with pytest.raises(FileExistsError):
        lazy(DATA + 1).to_zarr("s")
    with pytest.raises(ValueError, match="append_dim"):
        lazy(DATA + 1).to_zarr("s", append_dim="none")
    lazy(DATA + 1).to_zarr("s", mode="w")

    xarray.testing.assert_equal(xarray.open_zarr("s", chunks=None), DATA + 1)


def test_an_edited_append_does_not_follow_the_one_that_it_replaces():
    def program(shift):
        lazy(DATA).to_zarr("s", mode="w")
        lazy(later(DATA, 1) + shift).to_zarr("s", append_dim="t")

    program(1)
    as_in_a_new_process()
    before = contents("s")
    with pytest.raises(ValueError, match="has written other data"):
        program(2)

    assert contents("s") == before


def test_a_finished_region_does_not_keep_an_append_from_resuming(budget):
    def program():
        lazy(DATA).to_zarr("s", mode="w")
        lazy(DATA + 1).to_zarr("s", region={"t": slice(12), "x": slice(10)})
        lazy(later(DATA, 1), budget).to_zarr("s", append_dim="t")

    budget.interrupt(program, (3, 1))
    program()

    expected = xarray.concat([DATA + 1, later(DATA, 1)], "t")
    xarray.testing.assert_equal(xarray.open_zarr("s", chunks=None), expected)


def test_what_cannot_be_resumed_raises():
    with pytest.raises(ValueError, match="neither a directory"):
        lazy(DATA).to_zarr(zarr.storage.MemoryStore())
    with pytest.raises(ValueError, match="compute=False"):
        lazy(DATA).to_zarr("s", mode="a", compute=False)
    assert not os.listdir()


PROGRAM = """
import os, signal
import xarray

def counted(block):
    if block.size and block.flat[0] == int(os.environ["KILL_AT"]):
        os.kill(os.getpid(), signal.SIGKILL)
    with open("calls", "ab") as file:
        file.write(b"x" * (block.size > 0))
    return block * 2.0

data = xarray.open_mfdataset("in*.nc", chunks={"t": 1})
doubled = xarray.apply_ufunc(counted, data.v, dask="parallelized", output_dtypes=[float])
anomaly = data.v.groupby("t.month") - data.v.groupby("t.month").mean()
other = xarray.open_zarr("in.zarr").v.map_blocks(lambda x: x + 1)
made = {"doubled": doubled, "anomaly": anomaly.chunk(t=1), "other": other}
xarray.Dataset(made).drop_encoding().to_zarr("s", mode="w")
"""


@pytest.mark.thorough
def test_a_killed_program_resumes_unless_a_file_has_changed():
    times = np.arange(40).astype("M8[D]").astype("M8[ns]")
    data = xarray.Dataset({"v": (("t", "x"), np.arange(40.0)[:, None] + [0, 0.5])}, {"t": times})
    data.isel(t=slice(20)).to_netcdf("in0.nc")
    data.isel(t=slice(20, 40)).to_netcdf("in1.nc")
    data.to_zarr("in.zarr", encoding={"v": {"chunks": (4, 2)}})
    pathlib.Path("program.py").write_text(PROGRAM)
    killed, _ = run(kill_at=32)
    assert killed.returncode == -signal.SIGKILL, killed.stderr
    missing = 40 - len(done_in("s/doubled"))

    resumed, calls = run()

    assert resumed.returncode == 0 and calls == missing < 40, resumed.stderr
    os.rename("s", "resumed")
    run()
    assert contents("s") == contents("resumed")
    os.rename("s", "whole")
    run(kill_at=32)
    os.utime("in1.nc")
    assert "cannot resume" in run()[0].stderr


@pytest.mark.parametrize("changes", [False, True])
def test_a_write_from_many_files_resumes_unless_one_has_changed(budget, changes):
    def save(year, offset=0):
        data = later(DATA[["a"]], year) + year + offset
        data.to_netcdf(f"{year}.nc")
        return data

    def write():
        names = [f"{year}.nc" for year in range(8)]
        with xarray.open_mfdataset(names, chunked_array_type="tessera") as data:
            assert data.a.data.explain().count("native reader") == 1  # one source for all files
            data.assign(a=data.a.copy(data=budget.on(data.a.data))).to_zarr("s")

    expected = xarray.concat([save(year) for year in range(8)], "t")
    budget.interrupt(write, (5, 0))
    if changes:
        save(3, offset=1)
        with pytest.raises(ValueError, match="has changed since it began"):
            write()
    else:
        write()
        assert (5, 0) in budget.calls and (0, 0) not in budget.calls
        xarray.testing.assert_equal(xarray.open_zarr("s", chunks=None).load(), expected)
