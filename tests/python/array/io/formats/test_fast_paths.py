# SPDX-License-Identifier: Apache-2.0
"""Every source is offered to one list of readers, which decline with a reason and can be disabled."""

import gc
import pathlib
import re
import warnings
import weakref

import folders
import fsspec
import h5py
import numpy as np
import pytest
import tessera
import tessera.array as da
import xarray as xr
import zarr
from counting import bytes_moved
from object_server import Handler, Server
from tessera._runtime.fast_paths import NAMES
from tessera._util import mode
from tessera.array._ops.io.readers import hdf5
from tessera.array.image import imread
from test_report import run
from test_store_program import in_a_room  # noqa: F401

VALUES = np.random.default_rng(0).integers(1000, size=(30, 90, 101)).astype("f4")
DATA = xr.Dataset({"v": (("t", "y", "x"), VALUES)}, {"t": np.arange(30)})
OURS = {"chunks": {"t": 7}, "chunked_array_type": "tessera"}


@pytest.fixture
def url():
    DATA.to_zarr("a.zarr", encoding={"v": {"chunks": (7, 50, 101)}}, zarr_format=2)
    DATA.to_netcdf("a.nc", encoding={"v": {"zlib": True, "chunksizes": (7, 50, 101)}})
    with Server(pathlib.Path.cwd()) as server:
        server.RequestHandlerClass = WithHead
        yield server.url


class WithHead(Handler):
    def do_HEAD(self):
        path = self.server.root / self.path[1:]
        size = path.stat().st_size if path.is_file() else 0
        self.answer(200 if path.is_file() else 404, headers={"Content-Length": size})


SPELLINGS = {
    "from_array-zarr": ("read-zarr", lambda url: da.from_array(zarr.open("a.zarr")["v"], 11)),
    "from_zarr-array": ("read-zarr", lambda url: da.from_zarr(zarr.open("a.zarr")["v"])),
    "zarr-url": ("read-zarr", lambda url: da.from_array(zarr.open(f"{url}/a.zarr/v", mode="r"))),
    "open_zarr": ("read-zarr", lambda url: xr.open_zarr("a.zarr", **OURS).v.data),
    "open_zarr-url": ("read-zarr", lambda url: xr.open_zarr(f"{url}/a.zarr", **OURS).v.data),
    "open_zarr-mapper": (
        "read-zarr",
        lambda url: xr.open_zarr(fsspec.get_mapper(f"{url}/a.zarr"), **OURS).v.data,
    ),
    "from_array-h5py": ("read-hdf5", lambda url: da.from_array(h5py.File("a.nc")["v"], 11)),
    "open_dataset": (
        "read-netcdf",
        lambda url: xr.open_dataset("a.nc", engine="h5netcdf", **OURS).v.data,
    ),
    "open_dataset-file": (
        "read-netcdf",
        lambda url: xr.open_dataset(fsspec.open(f"{url}/a.nc").open(), **OURS).v.data,
    ),
}


def forbid_the_libraries(monkeypatch):
    def refuse(*unused, **more):
        raise ZeroDivisionError

    monkeypatch.setattr(zarr.Array, "__getitem__", refuse)
    monkeypatch.setattr(h5py.Dataset, "__getitem__", refuse)


@pytest.mark.filterwarnings("ignore:The specified chunks separate")
@pytest.mark.parametrize("spelling", SPELLINGS)
def test_the_engine_reads_a_source_however_it_is_opened(anywhere, url, monkeypatch, spelling):
    x = SPELLINGS[spelling][1](url)
    forbid_the_libraries(monkeypatch)
    np.testing.assert_array_equal(x[3:, ::2].compute(), VALUES[3:, ::2])


@pytest.mark.filterwarnings("ignore:The specified chunks separate")
@pytest.mark.parametrize("spelling", SPELLINGS)
def test_a_disabled_reader_leaves_the_source_to_its_library(url, monkeypatch, declined, spelling):
    name, opened = SPELLINGS[spelling]
    with tessera.config.set({"optimization.disable": [name]}):
        x = opened(url)
        np.testing.assert_array_equal(x.compute(), VALUES)
    assert f"{name}: it is listed in optimization.disable" in declined
    forbid_the_libraries(monkeypatch)
    with pytest.raises(ZeroDivisionError):
        x.compute()


def test_opening_many_files_on_a_server_reads_little_ahead(url):
    values = np.random.default_rng(2).random((3, 4, 600, 600))
    for i, part in enumerate(values):
        xr.DataArray(part, {"t": 4 * i + np.arange(4)}, ("t", "y", "x"), "v").to_netcdf(f"{i}.nc")
    files = [fsspec.open(f"{url}/{i}.nc", block_size=2**23).open() for i in range(3)]
    with xr.open_mfdataset(files, engine="h5netcdf", **OURS) as found:
        assert all(
            len(file.cache.cache) < 2**22 and file.cache.blocksize == 2**23 for file in files
        )
        np.testing.assert_array_equal(found.v, np.concatenate(values))


def test_a_file_object_is_released_with_its_dataset(url):
    with open("a.nc", "rb") as file:
        xr.open_dataset(file, engine="h5netcdf", **OURS).v.sum().compute()
    alive = weakref.ref(file)
    del file
    gc.collect()
    assert alive() is None


@pytest.mark.parametrize("place", ["{url}/a.zarr/v", "shards.zarr", "{url}/shards.zarr"])
def test_functions_get_the_stored_chunks_as_on_dask(url, place):
    zarr.create_array("shards.zarr", data=VALUES, chunks=(7, 50, 101), shards=(14, 100, 101))
    x = da.from_zarr(place.format(url=url))
    if not mode.is_dask:  # a direct import reads whole shards, or joins the chunks of a server
        assert x.chunksize[0] in (14, 30)
        x = da.from_zarr(place.format(url=url), chunks=(7, 50, 101))
    assert x.chunks == ((7, 7, 7, 7, 2), (50, 40), (101,))
    found = x.map_blocks(lambda block: block - block.max()).compute()
    np.testing.assert_array_equal(found[:7, :50], VALUES[:7, :50] - VALUES[:7, :50].max())


def test_a_misspelled_name_is_refused_with_the_list_of_paths():
    with (
        tessera.config.set({"optimization.disable": ["read_zarr"]}),
        pytest.raises(ValueError, match=r"read_zarr.* read-zarr"),
    ):
        da.ones(4).sum().compute()


def test_a_store_that_may_change_the_bytes_is_left_to_zarr(url, declined):
    class Wrapped(zarr.storage.WrapperStore):
        pass

    array = zarr.open_array(Wrapped(zarr.storage.LocalStore("a.zarr")), path="v", mode="r")
    np.testing.assert_array_equal(da.from_array(array).compute(), VALUES)
    assert declined == ["read-zarr: the engine does not have the store Wrapped"]


def test_an_array_follows_later_writes_through_zarr(url):
    array = zarr.open("a.zarr")["v"]
    x = da.from_array(array, 11)
    for value in 1, 2, 3:
        array[4] = value
        assert x[4].sum().compute() == value * VALUES[4].size


def test_an_unexpected_exception_warns_and_the_library_reads(url, monkeypatch):
    monkeypatch.setattr(hdf5, "array_like", None)
    with h5py.File("a.nc") as file:
        with pytest.raises(UserWarning, match="A fast path"):  # as conftest.py demands
            da.from_array(file["v"])
        with warnings.catch_warnings(record=True) as caught:
            warnings.simplefilter("always")
            np.testing.assert_array_equal(da.from_array(file["v"]).compute(), VALUES)
    assert "read-hdf5: unexpected TypeError" in str(caught[0].message)


def test_the_report_has_the_line_and_the_reason(url):
    program = "import h5py, dask.array as da\nda.from_array(h5py.File('a.nc', 'r+')['v'])\n"
    pathlib.Path("program.py").write_text(program)
    report = run(".", "--report", "program.py").stderr.partition("Fast paths that were not")[2]
    assert "program.py:2: read-hdf5: its file is open for writing" in report


def test_the_manual_describes_every_path():
    page = folders.SOURCE / "docs/reference/fast-paths.md"
    assert set(re.findall(r"^\| `([\w-]+)` \|", page.read_text(), re.MULTILINE)) == NAMES


OPERATIONS = {
    "ffill": lambda v: v.where(v > 300).ffill("t"),
    "groupby": lambda v: v.groupby(v.t % 4).max(),
    "interp": lambda v: v.interp(t=4.25),
    "polyfit": lambda v: v.polyfit("t", 1).polyfit_coefficients,
    "rolling": lambda v: v.rolling(t=3).max(),
}


@pytest.mark.parametrize("name", OPERATIONS)
@pytest.mark.parametrize("is_disabled", [False, True])
def test_an_operation_gives_the_same_result_if_it_is_disabled(declined, name, is_disabled):
    v = DATA.v[:, :5, :6]
    with tessera.config.set({"optimization.disable": [name] * is_disabled}):
        found = OPERATIONS[name](v.chunk(t=7, chunked_array_type="tessera")).compute()
    xr.testing.assert_allclose(found, OPERATIONS[name](v), atol=1e-3)
    assert any(reason.startswith(f"{name}: ") for reason in declined) == is_disabled


@pytest.mark.parametrize("method", ["linear", "nearest"])
@pytest.mark.parametrize(
    "labels", [{"t": 4.25}, {"t": 99}, {"t": 0, "y": 2.5}, {"t": [1.5, 2], "y": 3.75}]
)
def test_interp_at_a_scalar_runs_in_the_engine(anywhere, declined, method, labels):
    v = DATA.v[:, :5, :6].astype(float).assign_coords(y=np.arange(5.0))
    found = v.chunk(t=7, y=2, chunked_array_type="tessera").interp(labels, method)
    xr.testing.assert_allclose(found.compute(), v.interp(labels, method))
    assert not declined


def test_one_frame_of_a_long_stack_opens_one_file():
    import tifffile

    frames = np.random.default_rng(1).integers(255, size=(200, 64, 64), dtype="u1")
    for number, frame in enumerate(frames):
        tifffile.imwrite(f"{number:03}.tif", frame)
    stack = imread("*.tif", tifffile.imread)
    np.testing.assert_array_equal(stack.compute(), frames)
    assert bytes_moved(lambda: imread("*.tif", tifffile.imread)[7].compute()) < frames.nbytes / 4
