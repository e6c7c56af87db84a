# SPDX-License-Identifier: Apache-2.0
"""What an unfinished write covers cannot be read until it is written again, or salvaged."""

import itertools
import json
import pathlib
import pickle
import subprocess

import h5py
import netCDF4
import numpy as np
import pytest
import tessera
import tessera.array as da
import xarray as xr
import zarr
from numpy.testing import assert_array_equal
from tessera._runtime.programs import path_of
from test_minio import bucket, minio  # noqa: F401
from test_store_program import in_a_room  # noqa: F401
from test_worker_buckets import options, url  # noqa: F401

pytestmark = pytest.mark.filterwarnings("ignore:Consolidated metadata", "ignore:Object at")

A = np.arange(48.0).reshape(8, 6)
DATASET = xr.Dataset({"v": (("y", "x"), A), "u": (("y", "x"), -A)}, {"y": np.arange(8)})
KILLED = {"version": 1, "id": "00000000000000a1", "resumable": False, "owner": "engine"}


def refusal():
    return pytest.raises(ValueError, match=r"has an unfinished write.*salvage")


def failing(shape):
    return da.ones(shape, chunks=2).map_blocks(lambda x: [x][len(x)], dtype=float, meta=A[:0, :0])


def interrupt(place="s", given=None):
    with pytest.raises(IndexError):
        failing((2, 6)).to_zarr(place, "v", given, region=slice(2, 4))


def put_record(folder, **fields):
    (folder := pathlib.Path(folder, ".tessera-unfinished")).mkdir(exist_ok=True)
    (folder / f"{KILLED['id']}.json").write_text(json.dumps(KILLED | fields))


def store(place="s", **more):
    DATASET.to_zarr(place, encoding={"v": {"chunks": (2, 6)}}, **more)


READERS = {
    "from_zarr": lambda: da.from_zarr("s", "v", chunks="auto"),
    "open_store": lambda: da.open_store("s")["v"].array(),
    "from_array": lambda: da.from_array(zarr.open_array("s/v", mode="r"), 2),
    "getitem": lambda: da.from_array(zarr.open_array("s/v"), 2, getitem=lambda x, key: x[key]),
    "xarray": lambda: xr.open_zarr("s", chunks=None).v,
    "chunked": lambda: xr.open_zarr("s", chunks={}).v,
    "pickled": lambda: pickle.loads(pickle.dumps(xr.open_zarr("s", chunks=None))).v,
    "engine": lambda: xr.open_dataset("s", engine="tessera").v,
}


@pytest.mark.parametrize("reader", READERS.values(), ids=READERS)
def test_a_failed_region_is_refused_until_it_is_written(reader):
    store()
    earlier = reader()
    interrupt()
    later = reader()
    with tessera.config.set({"array.salvage": True}):
        salvaged = reader()

    for x in earlier, later:
        with refusal():
            np.asarray(x[3:])
        assert_array_equal(x[4:], A[4:])
        assert_array_equal(x[:2], A[:2])
    assert_array_equal(salvaged[3:], A[3:])
    da.from_array(A[2:4]).to_zarr("s", "v", region=slice(2, 4))
    assert_array_equal(later, A)


@pytest.mark.parametrize("reader", READERS.values(), ids=READERS)
def test_an_array_that_is_open_refuses_what_another_process_has_left(reader):
    store()
    x = reader()
    put_record("s/v", mode="region", start=[2, 0], shape=[2, 6], process=12345)

    with refusal():
        np.asarray(x[3:])
    assert_array_equal(x[4:], A[4:])


@pytest.mark.parametrize("zarr_format", [2, 3])
@pytest.mark.parametrize("reader", READERS.values(), ids=READERS)
def test_the_record_of_a_dataset_covers_only_its_box(reader, zarr_format):
    store(zarr_format=zarr_format)
    put_record("s", mode="dataset", variables={"v": {"start": [0, 6], "shape": [2, 2]}})

    with refusal():
        np.asarray(reader()[7:, :2])
    assert_array_equal(reader()[:6], A[:6])
    assert_array_equal(reader()[:, 2:], A[:, 2:])
    assert_array_equal(xr.open_zarr("s").u, -A)


@pytest.mark.parametrize("name", ["from_zarr", "getitem", "xarray", "chunked"])
def test_a_write_reads_its_own_region_while_another_is_running(name):
    store()
    put_record("s/v", mode="region", start=[6, 0], shape=[2, 6])
    x = READERS[name]()[:4]

    if isinstance(x, da.Array):
        (x + 1).to_zarr("s", "v", region=slice(4))
    else:
        x.drop_vars("y").to_dataset().to_zarr("s", region={"y": slice(4)})

    assert_array_equal(zarr.open_array("s/v")[:4], A[:4] + isinstance(x, da.Array))


def test_lists_and_points_may_avoid_the_region():
    store()
    interrupt()
    v = xr.open_zarr("s", chunks=None).v

    assert_array_equal(v[[0, 7]], A[[0, 7]])
    assert_array_equal(v[xr.Variable("p", [1, 5]), xr.Variable("p", [0, 3])], A[[1, 5], [0, 3]])
    assert_array_equal(da.from_zarr("s", "v")[1::4], A[1::4])
    with refusal():
        v[[0, -5]].load()


@pytest.mark.parametrize("name", ["from_zarr", "xarray"])
def test_a_damaged_record_covers_everything(name):
    store()
    put_record("s/v", version=None)
    with refusal():
        np.asarray(READERS[name]()[:1])


@pytest.mark.minio
def test_a_consolidated_bucket_is_examined(url, options):  # noqa: F811
    store(url, storage_options=options, consolidated=True)
    interrupt(url, options)

    for x in (
        da.open_store(url, storage_options=options)["v"].array(),
        xr.open_zarr(url, storage_options=options, chunks=None).v,
        xr.open_zarr(url, storage_options=options, chunks={}).v,
        xr.open_dataset(url, engine="tessera", storage_options=options).v,
    ):
        with refusal():
            np.asarray(x)
        assert_array_equal(x[4:], A[4:])
    assert_array_equal(da.from_zarr(url, "v", options, salvage=True), A)


@pytest.mark.minio
def test_an_array_that_is_open_refuses_a_region_that_fails_in_its_bucket(url, options):  # noqa: F811
    store(url, storage_options=options)
    earlier = [
        da.open_store(url, storage_options=options)["v"].array(),
        xr.open_zarr(url, storage_options=options, chunks=None).v,
        xr.open_zarr(url, storage_options=options, chunks={}).v,
    ]
    for x in earlier:
        assert_array_equal(x[2:], A[2:])

    interrupt(url, options)

    for x in earlier:
        with refusal():
            np.asarray(x[2:])
        assert_array_equal(x[4:], A[4:])


@pytest.mark.parametrize("error", [ConnectionError("reset"), PermissionError("denied")])
def test_only_a_denied_listing_means_that_there_are_no_records(error):
    class Unlisted(zarr.storage.WrapperStore):
        def list_dir(self, prefix):
            raise error

    array = zarr.create_array(Unlisted(zarr.storage.MemoryStore()), data=A)

    if isinstance(error, PermissionError):
        assert_array_equal(da.from_array(array), A)
    else:
        with pytest.raises(ConnectionError, match="looking for unfinished writes"):
            da.from_array(array).compute()


def test_a_stack_whose_commit_was_cut_short_is_completed(monkeypatch):
    da.to_npy_stack("stack", da.from_array(A, (2, 6)))
    publish = tessera._core.publish_file

    def fail_at_third(new, path, is_durable):
        if path.endswith(b"stack/2.npy"):
            raise KeyboardInterrupt
        publish(new, path, is_durable)

    with monkeypatch.context() as patch, pytest.raises(KeyboardInterrupt):
        patch.setattr(tessera._core, "publish_file", fail_at_third)
        da.to_npy_stack("stack", -da.from_npy_stack("stack"))

    assert_array_equal(da.from_npy_stack("stack"), -A)
    assert not list(pathlib.Path("stack").glob(".*"))


@pytest.mark.parametrize("damage", ["file", "dataset"])
def test_a_virtual_dataset_of_h5py_refuses_the_part_whose_source_is_missing(damage):
    layout = h5py.VirtualLayout(A.shape, A.dtype)
    for start in 0, 4:
        with h5py.File(f"{start}%.h5", "w") as file:
            file["part"] = A[start : start + 4]
        layout[start : start + 4] = h5py.VirtualSource(f"{start}%%.h5", "part", (4, 6))
    with h5py.File("all.h5", "w") as file:
        file.create_virtual_dataset("v", layout, fillvalue=-1)
        for axis, name in enumerate("yx" if damage == "dataset" else ""):
            file.create_dataset(name, data=np.arange(A.shape[axis])).make_scale(name)
            file["v"].dims[axis].attach_scale(file[name])
    h5py.File("4%.h5", "w").close() if damage == "dataset" else pathlib.Path("4%.h5").unlink()

    with h5py.File("all.h5") as file:
        x = da.from_array(file["v"], 2)
        assert_array_equal(x[:4], A[:4])
        with pytest.raises(OSError, match=r"sources of the virtual dataset: .*4%\.h5"):
            x.sum().compute()
        with tessera.config.set({"array.salvage": True}):
            salvaged = da.from_array(file["v"], 2)
        assert_array_equal(salvaged[3:5], [A[3], [-1] * 6])
    engines = {"engine": "netcdf4"}, {"engine": "h5netcdf", "phony_dims": "sort"}
    for how, chunks in itertools.product(engines, [None, {}]):
        with xr.open_dataset("all.h5", chunks=chunks, **how) as dataset:
            assert_array_equal(dataset.v[:4], A[:4])
            assert_array_equal(dataset.v[3], A[3])
            with pytest.raises((OSError, ValueError), match=r"source.*4%\.h5"):
                dataset.v.load()
            pathlib.Path("all.h5").touch()
            with pytest.raises((OSError, ValueError), match=r"source.*4%\.h5"):
                dataset.v.load()


@pytest.mark.parametrize("engine", ["netcdf4", "h5netcdf", "tessera"])
@pytest.mark.parametrize("chunks", [None, {}])
def test_the_record_of_a_file_covers_its_variables(engine, chunks):
    DATASET.to_netcdf("a.nc")
    record = {"version": 1, "mode": "file", "variables": ["v"]}
    pathlib.Path(".a.nc.tessera-unfinished").write_text(json.dumps(record))

    with xr.open_dataset("a.nc", engine=engine, chunks=chunks) as ds:
        assert_array_equal(ds.u, -A)
        with refusal():
            ds.v.load()
    with tessera.config.set({"array.salvage": True}):
        assert xr.load_dataset("a.nc", engine=engine, chunks=chunks).identical(DATASET)
    with refusal():
        da.from_hdf5("a.nc", "v")
    with h5py.File("a.nc") as file, refusal():
        da.from_array(file["v"])
    assert_array_equal(da.from_hdf5("a.nc", "v", salvage=True), A)


@pytest.mark.parametrize("engine", ["netcdf4", "h5netcdf"])
@pytest.mark.parametrize("chunks", [None, 2])
def test_a_dataset_that_is_open_refuses_an_append_that_has_failed_in_place(engine, chunks):
    DATASET.to_netcdf("a.nc")
    with xr.open_dataset("a.nc", engine=engine, chunks=chunks) as earlier:
        new = xr.Dataset({"v": (("y", "x"), failing(A.shape)), "added": ("y", A[:, 0])})
    with netCDF4.Dataset("a.nc", "a"), pytest.raises(IndexError):
        new.to_netcdf("a.nc", mode="a")

    with refusal():
        earlier.v.load()
    assert_array_equal(earlier.u, -A)


def test_an_unfinished_npy_file_can_only_be_salvaged():
    np.save("a.npy", A)
    pathlib.Path(".a.npy.tessera-unfinished").touch()

    for read in (
        lambda **x: da.from_npy("a.npy", **x),
        lambda **x: da.from_npy_stack(["a.npy"], **x),
    ):
        with refusal():
            read()
        assert_array_equal(read(salvage=True), A)


def test_the_program_copies_a_region_in_doubt_only_on_request():
    store()
    interrupt()

    refused = subprocess.run(
        [path_of("tessera-store"), "copy", "s/v", "b.npy"], check=False, timeout=60
    )
    assert refused.returncode == 1 and not pathlib.Path("b.npy").exists()
    subprocess.run(
        [path_of("tessera-store"), "copy", "--salvage", "s/v", "b.npy"], check=True, timeout=60
    )
    assert_array_equal(np.load("b.npy"), A)
