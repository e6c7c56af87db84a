# SPDX-License-Identifier: Apache-2.0
"""An overwrite keeps the old data until the new data are complete."""

import gc
import os
import pathlib
import shutil
import stat
import subprocess
import sys
import threading

import netCDF4
import numpy as np
import obstore.store
import pytest
import tessera
import tessera.array as da
import xarray as xr
import zarr
from daemons import PATIENCE, until
from test_minio import REGION, bucket, minio  # noqa: F401
from test_store_program import in_a_room  # noqa: F401
from test_transactions import OLD, VALUES, files, series
from test_worker_buckets import options  # noqa: F401
from test_xarray_to_netcdf import ENGINES, failing_while

pytestmark = pytest.mark.filterwarnings("ignore:Consolidated metadata")

NEW = series(VALUES)
either_timing = pytest.mark.parametrize("is_deferred", [False, True], ids=["now", "deferred"])


class Unknown(zarr.storage.MemoryStore):
    """A store of another library."""


def obstore_store():
    return zarr.storage.ObjectStore(obstore.store.LocalStore(os.path.abspath("a"), mkdir=True))


STORES = {
    "directory": lambda: "a.zarr",
    "suffix": lambda: "a.zip",
    "fragment": lambda: "a#1",
    "obstore": obstore_store,
    "wrapper": lambda: zarr.storage.WrapperStore(zarr.storage.LocalStore("a.zarr")),
    "fsspec": lambda: f"memory://{os.getcwd()}",
    "dict": dict,
    "unknown": Unknown,
}


def overwrite(dataset, store, is_deferred=False, **more):
    made = dataset.to_zarr(store, mode="w", compute=not is_deferred, **more)
    return made.compute() if is_deferred else made


def lazily():
    return series(da.from_array(VALUES, 4))


def litter():
    gc.collect()
    return [name for name in files() if ".tessera" in name or name.endswith(".partial")]


@either_timing
@pytest.mark.parametrize("make", STORES.values(), ids=STORES)
def test_a_failed_overwrite_keeps_the_old_dataset(make, is_deferred):
    OLD.assign(gone=OLD.v).to_zarr(store := make(), mode="w")
    with pytest.raises(ZeroDivisionError):
        overwrite(series(failing_while("broken")), store, is_deferred)
    assert xr.open_zarr(store).load().identical(OLD.assign(gone=OLD.v))
    overwrite(lazily(), store, is_deferred)
    assert xr.open_zarr(store, consolidated=False).load().identical(NEW)


@pytest.mark.minio
@either_timing
def test_a_failed_overwrite_keeps_the_dataset_in_a_bucket(options, tmp_path, is_deferred):  # noqa: F811
    url, given = f"s3://data/{tmp_path.name}", {"storage_options": options}
    OLD.to_zarr(url, **given)
    with pytest.raises(ZeroDivisionError):
        overwrite(series(failing_while("broken")), url, is_deferred, **given)
    assert xr.open_zarr(url, **given).load().identical(OLD)
    overwrite(lazily(), url, is_deferred, **given)
    assert xr.open_zarr(url, **given).load().identical(NEW)
    keys = zarr.open_group(url, **given).store.list()
    stored = zarr.core.sync.sync(zarr.core.sync._collect_aiterator(keys))
    assert sorted(stored) == ["v/c/0", "v/c/1", "v/c/2", "v/zarr.json", "zarr.json"]


@pytest.mark.minio
@pytest.mark.parametrize("library", ["s3fs", "obstore"])
def test_an_overwrite_in_a_bucket_sends_its_data_once(options, tmp_path, library):  # noqa: F811
    store = zarr.storage.FsspecStore.from_url(f"s3://data/{tmp_path.name}", options)
    if library == "obstore":
        endpoint = options.get("endpoint_url") or options["client_kwargs"]["endpoint_url"]
        keys = {"access_key_id": options["key"], "secret_access_key": options["secret"]}
        given = {"prefix": tmp_path.name, "client_options": {"allow_http": True}} | keys
        given["region"] = REGION
        store = zarr.storage.ObjectStore(obstore.store.S3Store("data", endpoint=endpoint, **given))
    OLD.to_zarr(store)
    values, sent, usual = np.random.default_rng(0).random(2**17), [], type(store).set

    async def counting(self, key, value, *args, **more):
        sent.append(len(value))
        await usual(self, key, value, *args, **more)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(type(store), "set", counting)
        overwrite(series(values), store)
    assert values.nbytes / 2 < sum(sent) < 1.2 * values.nbytes
    np.testing.assert_array_equal(xr.open_zarr(store).v, values)


@either_timing
@pytest.mark.parametrize("zarr_format", [2, 3])
def test_an_overwrite_of_a_group_leaves_its_siblings(zarr_format, is_deferred):
    tree = xr.DataTree.from_dict({"one": OLD, "two": OLD})
    tree.to_zarr("a.zarr", zarr_format=zarr_format)
    overwrite(lazily(), "a.zarr", is_deferred, group="one", zarr_format=zarr_format)
    for name, wanted in ("one", NEW), ("two", OLD):
        assert xr.open_zarr("a.zarr", group=name, consolidated=True).load().identical(wanted)
    assert not litter()


@either_timing
def test_a_function_reads_the_old_data_of_the_store_that_it_replaces(is_deferred):
    OLD.to_zarr("a.zarr")
    read = tessera.delayed(lambda: zarr.open_array("a.zarr/v")[:])
    overwrite(series(-da.from_delayed(read(), (12,), float)), "a.zarr", is_deferred)
    assert xr.load_dataset("a.zarr").identical(NEW)


@pytest.mark.parametrize("keeps_result", [False, True])
def test_regions_fill_the_definition_that_replaces_a_store(keeps_result):
    OLD.to_zarr("a.zarr")
    later = lazily().to_zarr("a.zarr", mode="w", compute=False)
    later = later if keeps_result else None
    zarr.open_array("a.zarr/v")[:4] = VALUES[:4]
    series(VALUES[4:8]).to_zarr("a.zarr", region={"t": slice(4, 8)})
    np.testing.assert_array_equal(xr.open_zarr("a.zarr").v, np.where(VALUES < 8, VALUES, np.nan))
    assert not litter()
    if keeps_result:
        later.compute()
        assert xr.load_dataset("a.zarr").identical(NEW)


def test_a_deferred_overwrite_is_computed_with_the_additions_that_follow_it():
    OLD.to_zarr("a.zarr")
    first = lazily().to_zarr("a.zarr", mode="w", compute=False)
    tessera.compute(first, lazily().rename(v="u").to_zarr("a.zarr", mode="a", compute=False))
    assert xr.load_dataset("a.zarr").identical(NEW.assign(u=NEW.v))


def test_a_deferred_overwrite_can_be_repeated_after_it_has_failed():
    OLD.to_zarr("a.zarr")
    later = series(failing_while("broken")).to_zarr("a.zarr", mode="w", compute=False)
    with pytest.raises(ZeroDivisionError):
        later.compute()
    os.remove("broken")
    for _ in range(2):
        later.compute()
        np.testing.assert_array_equal(zarr.open_array("a.zarr/v")[:], np.ones(12))
    assert not litter()


def test_a_deferred_overwrite_of_arrays_of_dask_reaches_the_store():
    program = """import dask.array, tessera.array, xarray as xr
dataset = xr.Dataset({"v": ("t", dask.array.arange(12.0, chunks=4))})
dataset.to_zarr("a.zarr", mode="w", compute=False).compute()"""
    OLD.to_zarr("a.zarr")
    subprocess.run([sys.executable, "-c", program], check=True, timeout=300)
    assert xr.load_dataset("a.zarr").identical(NEW) and not litter()


def test_a_resumable_overwrite_keeps_the_old_dataset_and_its_own_chunks():
    def checked(block):
        if block[0] == 8 and os.path.exists("broken"):
            raise ZeroDivisionError
        return block

    OLD.to_zarr("a.zarr")
    pathlib.Path("broken").touch()
    new = series(da.from_array(VALUES, 4).map_blocks(checked, meta=VALUES[:0]))
    with tessera.config.set({"array.resume": True}):
        with pytest.raises(ZeroDivisionError):
            overwrite(new, "a.zarr")
        assert xr.load_dataset("a.zarr").identical(OLD)
        assert os.listdir("a.zarr/.tessera-unfinished") == ["resumable"]
        os.remove("broken")
        overwrite(new, "a.zarr")
        assert xr.load_dataset("a.zarr").identical(NEW)
        with pytest.warns(UserWarning, match="skipping the write"):
            overwrite(new, "a.zarr")
        overwrite(-lazily(), "a.zarr", is_deferred=True)
    assert xr.load_dataset("a.zarr").identical(-NEW)


def test_an_overwrite_is_refused_while_another_write_creates_the_store():
    def interfere(block):
        with pytest.raises(OSError, match="another write to it is in progress"):
            overwrite(OLD, "a.zarr")
        return block

    overwrite(series(da.from_array(VALUES).map_blocks(interfere, meta=VALUES[:0])), "a.zarr")
    assert xr.load_dataset("a.zarr").identical(NEW) and not litter()


@pytest.mark.parametrize("place", ["directory", "fsspec"])
def test_of_two_overwrites_the_first_to_commit_wins(place):
    def interfere(block):
        overwrite(NEW, store)
        return block

    OLD.to_zarr(store := STORES[place]())
    with pytest.raises(OSError):
        overwrite(series(da.ones(12).map_blocks(interfere, meta=VALUES[:0])), store)
    assert xr.open_zarr(store).load().identical(NEW) and not litter()


KILLED = """
import os, sys, numpy as np, tessera.array as da, xarray as xr
dataset = xr.Dataset({"v": ("t", da.arange(12.0, chunks=4))})
def audit(event, args):
    if event == "os.rename" and str(args[1]).endswith("a.zarr/v"):
        os._exit(9)
sys.addaudithook(audit)
dataset.to_zarr("a.zarr", mode="w")
"""


def test_the_next_write_completes_a_commit_that_was_killed():
    OLD.to_zarr("a.zarr")
    assert subprocess.run([sys.executable, "-c", KILLED], check=False, timeout=300).returncode == 9
    with pytest.raises(ValueError, match="unfinished write"):
        xr.load_dataset("a.zarr", engine="zarr")
    xr.Dataset().to_zarr("a.zarr", mode="r+")
    assert xr.load_dataset("a.zarr").identical(NEW) and not litter()


def test_an_overwrite_keeps_permissions_and_stages_privately():
    def look(block):
        modes.extend(stat.S_IMODE(x.stat().st_mode) for x in pathlib.Path().glob("*/.tess*/stage*"))
        return block

    OLD.to_zarr("a.zarr")
    os.chmod("a.zarr/v", 0o750)
    modes = []
    overwrite(series(da.ones(12).map_blocks(look, meta=VALUES[:0])), "a.zarr")
    assert modes == [0o700] and stat.S_IMODE(os.stat("a.zarr/v").st_mode) == 0o750


@pytest.mark.parametrize("kind", ["array", "dataset", "netcdf"])
def test_a_disk_that_seems_full_does_not_cost_the_old_data(monkeypatch, kind):
    def write(x):
        if kind == "array":
            return x.to_zarr("a", overwrite=True)
        return series(x).to_netcdf("a") if kind == "netcdf" else overwrite(series(x), "a")

    write(da.from_array(-VALUES, 3))
    broken, usage = failing_while("broken"), shutil.disk_usage(".")._replace(free=0)
    before = files()
    monkeypatch.setattr(shutil, "disk_usage", lambda path: usage)
    with pytest.raises(ZeroDivisionError):
        write(broken)
    assert files() == before


def test_an_array_that_zarr_python_fails_to_write_keeps_its_old_elements(monkeypatch):
    async def refuse(store, key, value):
        if key.endswith("c/2"):
            raise OSError("refused")
        await usual(store, key, value)

    store, usual = zarr.storage.MemoryStore(), zarr.storage.MemoryStore.set
    da.from_array(-VALUES, 4).to_zarr(store, "v")
    monkeypatch.setattr(zarr.storage.MemoryStore, "set", refuse)
    with pytest.raises(OSError, match="refused"):
        da.from_array(VALUES, 4).to_zarr(store, "v", overwrite=True)
    np.testing.assert_array_equal(da.from_zarr(store, "v"), -VALUES)


@ENGINES
def test_a_deferred_netcdf_file_replaces_the_old_one_when_it_is_complete(engine):
    OLD.to_netcdf("a.nc", engine=engine)
    later = series(failing_while("broken")).to_netcdf("a.nc", engine=engine, compute=False)
    assert xr.load_dataset("a.nc").identical(OLD)
    with pytest.raises(ZeroDivisionError):
        later.compute()
    assert xr.load_dataset("a.nc").identical(OLD)
    os.remove("broken")
    later.compute()
    assert xr.load_dataset("a.nc").identical(series(np.ones(12))) and os.listdir() == ["a.nc"]


@pytest.mark.parametrize("is_lazy", [False, True])
def test_an_append_builds_on_a_deferred_netcdf_file(is_lazy):
    OLD.to_netcdf("a.nc")
    first = lazily().to_netcdf("a.nc", compute=False)
    added = (lazily() if is_lazy else NEW).rename(v="u")
    tessera.compute(first, added.to_netcdf("a.nc", "a", compute=not is_lazy))
    assert xr.load_dataset("a.nc").identical(NEW.assign(u=NEW.v)) and os.listdir() == ["a.nc"]


def test_deferred_netcdf_files_that_are_dropped_leave_the_old_ones():
    xr.save_mfdataset([OLD, OLD], ["a.nc", "b.nc"])
    before = files()
    xr.save_mfdataset([lazily(), lazily()], ["a.nc", "b.nc"], compute=False)
    gc.collect()
    assert files() == before


@pytest.mark.parametrize("kind", ["directory", "dict"])
def test_a_deferred_overwrite_is_computed_with_a_write_into_its_store(kind):
    store, lazy = STORES[kind](), series(da.from_array(VALUES, 4))
    words = xr.Dataset({"s": ("y", da.from_array(np.array(["p", "q"]), 1))})
    for _ in range(2):
        tessera.compute(
            lazy.to_zarr(store, mode="w", compute=False),
            (lazy * 2).merge(words).to_zarr(store, group="g", compute=False),
        )
        xr.testing.assert_equal(xr.load_dataset(store, engine="zarr"), NEW)
        child = xr.load_dataset(store, engine="zarr", group="g")
        assert (child.v.values.tolist(), child.s.values.tolist()) == ([*2 * VALUES], ["p", "q"])


def test_a_script_that_adds_a_variable_can_be_run_again():
    NEW.assign_coords(t=np.arange(12)).to_zarr("a.zarr")
    added = failing_while("flag")

    def script():
        xr.open_zarr("a.zarr", chunks={}).assign(w=("t", added.rechunk(-1))).to_zarr(
            "a.zarr", mode="a"
        )

    with pytest.raises(ZeroDivisionError):
        script()
    os.unlink("flag")
    script()
    found = xr.load_dataset("a.zarr", engine="zarr")
    assert (found.v.values.tolist(), found.w.values.tolist()) == ([*VALUES], [1] * 12)


@either_timing
def test_a_failed_update_puts_only_its_variable_in_doubt(is_deferred):
    old = NEW.assign(w=NEW.v).assign_coords(t=np.arange(12))
    old.chunk(3).to_zarr("a.zarr")
    update = old[["w"]].assign(w=("t", failing_while("flag")))
    with pytest.raises(ZeroDivisionError):
        tessera.compute(update.to_zarr("a.zarr", mode="r+", compute=not is_deferred))
    found = xr.open_zarr("a.zarr")
    xr.testing.assert_equal(found.v.load(), old.v)
    with pytest.raises(ValueError, match="unfinished write"):
        found.w.load()
    os.unlink("flag")
    update.to_zarr("a.zarr", mode="r+")
    assert xr.open_zarr("a.zarr").w.values.tolist() == [1] * 12


def test_a_deferred_file_does_not_replace_one_that_was_edited_meanwhile():
    OLD.to_netcdf("a.nc")
    write = series(da.from_array(VALUES, 4)).to_netcdf("a.nc", compute=False)
    with netCDF4.Dataset("a.nc", "a") as file:
        file.note = "edited"
    os.utime("a.nc", (1, 1))  # the clock of a file system may not have moved yet
    with pytest.raises(OSError, match="was changed after the deferred call"):
        write.compute()
    assert xr.load_dataset("a.nc").note == "edited"


def test_a_deferred_overwrite_may_be_collected_while_zarr_python_waits_for_this_thread():
    OLD.to_zarr(store := STORES["fsspec"]())
    later = lazily().to_zarr(store, mode="w", compute=False)
    is_collected, waits = threading.Event(), []
    loop = zarr.core.sync._get_loop()
    loop.call_soon_threadsafe(lambda: waits.append(is_collected.wait(PATIENCE)))

    del later
    gc.collect()
    is_collected.set()

    system = zarr.storage.FsspecStore.from_url(store).fs.sync_fs
    until(lambda: not any(".tessera" in name for name in system.find(store)))
    assert waits == [True]
