# SPDX-License-Identifier: Apache-2.0
"""A variable is read from the file that xarray opened, and that file is not saved over."""

import contextlib
import copy
import os
import pickle
import shutil
import time

import fsspec
import h5py
import netCDF4
import numpy as np
import pytest
import tessera.array as da
import xarray as xr
import zarr
from fsspec.implementations.asyn_wrapper import AsyncFileSystemWrapper
from fsspec.implementations.dirfs import DirFileSystem
from zarr.storage import FsspecStore, LocalStore, LoggingStore, MemoryStore, StorePath, WrapperStore

pytestmark = pytest.mark.filterwarnings("ignore:Consolidated metadata")

LARGE = 2**21 + 5  # elements of int16, which Tessera reads itself
VALUES = np.arange(1.0, 9.0)
OURS = {"chunked_array_type": "tessera"}


def save_packed(path, value, scale, size=LARGE):
    ds = xr.Dataset({"v": ("x", np.full(size, float(value)))})
    encoding = {"v": {"dtype": "i2", "scale_factor": scale, "_FillValue": -1}}
    if path.suffix == ".zarr":
        ds.to_zarr(path, mode="w", encoding=encoding)
    else:
        ds.to_netcdf(path, encoding=encoding)


def mean_of(ds):
    return float(ds.chunk(**OURS).v.mean())


@pytest.mark.parametrize("engine", ["netcdf4", "h5netcdf"])
@pytest.mark.parametrize("passed", [lambda ds: ds, copy.deepcopy])
def test_an_unchanged_file_is_read_without_its_engine(tmp_path, engine, passed):
    save_packed(tmp_path / "a.nc", 10, 0.5)
    with xr.open_dataset(tmp_path / "a.nc", engine=engine) as ds:
        (tmp_path / "a.nc").chmod(0o600)
        x = passed(ds).chunk(**OURS).v
        assert "reader:" not in x.data.explain() and x.mean() == 10


@pytest.mark.parametrize("engine", ["netcdf4", "h5netcdf"])
@pytest.mark.parametrize("how", ["renamed", "rewritten", "linked", "folder", "pickled"])
def test_a_file_that_changed_before_chunking_is_refused(tmp_path, engine, how):
    for name, value, scale in ("old", 10, 0.5), ("new", 20, 0.25):
        (tmp_path / name).mkdir()
        save_packed(tmp_path / name / "a.nc", value, scale)
    (tmp_path / "link").symlink_to("old")
    path = tmp_path / "link/a.nc"
    with xr.open_dataset(path, engine=engine) as ds:
        pickled = pickle.dumps(ds)
        if how == "rewritten":
            ds.close()
            shutil.copyfile(tmp_path / "new/a.nc", path)
        elif how == "linked":
            (tmp_path / "link").unlink()
            (tmp_path / "link").symlink_to("new")
        elif how == "folder":
            (tmp_path / "old").rename(tmp_path / "older")
            (tmp_path / "new").rename(tmp_path / "old")
        else:
            os.replace(tmp_path / "new/a.nc", path)
        with pytest.raises(ValueError, match=r"a\.nc has changed since it was opened"):
            mean_of(pickle.loads(pickled) if how == "pickled" else ds)


@pytest.mark.parametrize("engine", ["netcdf4", "h5netcdf"])
def test_an_engine_reads_a_replaced_file_only_while_it_has_it_open(tmp_path, engine):
    save_packed(tmp_path / "a.nc", 10, 0.5, size=8)
    save_packed(tmp_path / "b.nc", 20, 0.25, size=8)
    with xr.open_dataset(tmp_path / "a.nc", engine=engine) as ds:
        os.replace(tmp_path / "b.nc", tmp_path / "a.nc")
        assert mean_of(ds) == 10
    with pytest.raises(ValueError, match="has changed"):
        mean_of(ds)


def test_a_file_that_was_removed_is_read_through_its_handle(tmp_path):
    save_packed(tmp_path / "a.nc", 10, 0.5)
    with xr.open_dataset(tmp_path / "a.nc") as ds:
        (tmp_path / "a.nc").unlink()
        assert mean_of(ds) == 10


@pytest.mark.parametrize(
    "encoding",
    [
        {"dtype": "i2", "scale_factor": 0.25, "_FillValue": -1},
        {"dtype": "i2", "scale_factor": 0.5, "add_offset": 3.0, "_FillValue": -1},
        {"dtype": "i2", "scale_factor": 0.5, "_FillValue": 20},
        {"dtype": "u2", "scale_factor": 0.5, "_FillValue": 1},
        {"dtype": "i2", "scale_factor": 0.5, "_FillValue": -1, "chunks": 2},
    ],
)
@pytest.mark.parametrize("zarr_format", [2, 3])
def test_a_zarr_array_with_another_encoding_is_refused(tmp_path, encoding, zarr_format):
    ds, options = xr.Dataset({"v": ("x", VALUES)}), {"mode": "w", "zarr_format": zarr_format}
    first = {"dtype": "i2", "scale_factor": 0.5, "_FillValue": -1}
    ds.to_zarr(tmp_path, encoding={"v": first}, **options)
    opened = xr.open_dataset(tmp_path, engine="zarr")
    ds.to_zarr(tmp_path, encoding={"v": encoding}, **options)
    with pytest.raises(ValueError, match="has changed since it was opened"):
        mean_of(opened)


def test_a_zarr_array_may_grow_and_get_other_attributes(tmp_path):
    save_packed(path := tmp_path / "a.zarr", 10, 0.5, size=8)
    opened = xr.open_dataset(path)
    xr.Dataset({"v": ("x", [50.0])}).to_zarr(path, append_dim="x")
    zarr.open_array(path / "v").attrs["history"] = "appended"
    assert mean_of(opened) == 10


class Forwarding(WrapperStore):
    """A wrapper that no list of classes could name."""


class Folder(LocalStore):
    """A store that keeps its directory under a name of its own."""

    root = property(lambda self: self.where, lambda self, path: setattr(self, "where", path))


def in_file_system(path):
    local = fsspec.filesystem("file", auto_mkdir=True)
    inner = AsyncFileSystemWrapper(DirFileSystem(str(path.parent), local), asynchronous=True)
    return FsspecStore(inner, path=path.name)


def linked(path):
    if not (link := path.with_name("link")).exists():
        link.symlink_to(path)
    return link


SPELLINGS = {
    "path": lambda path: path,
    "dots": lambda path: f"{path}/../{path.name}/",
    "link": linked,
    "url": lambda path: f"file://{path}",
    "store-path": lambda path: StorePath(LocalStore(path)),
    "in-parent": lambda path: StorePath(LocalStore(path.parent), path.name),
    "wrappers": lambda path: Forwarding(LoggingStore(LocalStore(path), log_level="ERROR")),
    "subclass": Folder,
    "mapper": lambda path: fsspec.get_mapper(str(path), auto_mkdir=True),
    "file-system": in_file_system,
}


@pytest.mark.parametrize("spelling", SPELLINGS)
@pytest.mark.parametrize("side", ["source", "target"])
@pytest.mark.parametrize("chunks", [None, 4])
def test_a_store_is_recognized_however_it_is_named(tmp_path, spelling, side, chunks):
    path, other, name = tmp_path / "a.zarr", tmp_path / "a.zarr2", SPELLINGS[spelling]
    for place in path, other:
        xr.Dataset({"v": ("x", VALUES)}).to_zarr(place, encoding={"v": {"chunks": 4}})
    options = OURS if chunks else {}
    ds = xr.open_zarr(name(path) if side == "source" else path, chunks=chunks, **options)
    with pytest.raises(PermissionError, match="'v' has not yet been read"):
        ds.to_zarr(name(path) if side == "target" else path, mode="w")
    ds.to_zarr(other if spelling in ("link", "url") else name(other), mode="w")
    for place in path, other:
        np.testing.assert_array_equal(zarr.open_array(place / "v"), VALUES)


@pytest.mark.parametrize("spelling", ["path", "wrappers"])
def test_only_the_group_that_is_emptied_matters(tmp_path, spelling):
    xr.Dataset({"v": ("x", VALUES)}).to_zarr(tmp_path, group="a/b")
    store = SPELLINGS[spelling](tmp_path)
    ds = xr.open_zarr(store, group="a/b", **OURS)
    for group in None, "a", "a/b":
        with pytest.raises(PermissionError, match="not yet been read"):
            ds.to_zarr(store, group=group, mode="w")
    for _ in range(2):
        ds.to_zarr(store, group="a/bc", mode="w")
    np.testing.assert_array_equal(zarr.open_array(tmp_path / "a/bc/v"), VALUES)


def test_stores_in_memory_are_recognized_by_their_contents():
    contents, other = {}, MemoryStore()
    xr.Dataset({"v": ("x", VALUES)}).to_zarr(MemoryStore(contents))
    ds = xr.open_zarr(Forwarding(MemoryStore(contents)), **OURS)
    for target in contents, MemoryStore(contents):
        with pytest.raises(PermissionError, match="not yet been read"):
            ds.to_zarr(target, mode="w")
    for _ in range(2):
        ds.to_zarr(other, mode="w")
    np.testing.assert_array_equal(zarr.open_array(other, path="v"), VALUES)


@pytest.mark.parametrize("spelling", ["wrappers", "file-system", "in-parent"])
def test_a_store_is_rewritten_in_place_through_any_wrapper(tmp_path, spelling):
    xr.Dataset({"v": ("x", VALUES)}).to_zarr(path := tmp_path / "a", encoding={"v": {"chunks": 1}})
    reversed_ = xr.open_zarr(path, **OURS).isel(x=slice(None, None, -1))
    reversed_.to_zarr(SPELLINGS[spelling](path), mode="r+")
    np.testing.assert_array_equal(zarr.open_array(path / "v"), VALUES[::-1])


@pytest.mark.parametrize("engine", ["scipy", "netcdf4", "h5netcdf", "tessera"])
@pytest.mark.parametrize("chunks", [None, 4])
@pytest.mark.parametrize("name", ["a.nc", "hard.nc", "soft.nc"])
def test_a_file_is_recognized_by_any_engine_and_name(tmp_path, engine, chunks, name):
    writer = "h5netcdf" if engine == "h5netcdf" else "scipy"
    xr.Dataset({"v": ("x", VALUES)}).to_netcdf(path := tmp_path / "a.nc", engine=writer)
    (tmp_path / "hard.nc").hardlink_to(path)
    (tmp_path / "soft.nc").symlink_to(path)
    with xr.open_dataset(path, engine=engine, chunks=chunks, **OURS) as ds:
        pass
    with pytest.raises(PermissionError, match="not yet been read"):
        ds.to_netcdf(tmp_path / name, engine="scipy")
    ds.load().close()
    (-ds).to_netcdf(tmp_path / name, engine="scipy")
    np.testing.assert_array_equal(xr.load_dataset(path).v, -VALUES)


def test_no_dataset_is_saved_over_the_source_of_another(tmp_path):
    paths = [tmp_path / "a.nc", tmp_path / "b.nc"]
    for path in paths:
        xr.Dataset({"v": ("x", VALUES)}).to_netcdf(path, engine="scipy")
    with (
        xr.open_dataset(paths[1], engine="scipy", chunks=4, **OURS) as ds,
        pytest.raises(PermissionError, match=r"save_mfdataset: .* from .*b\.nc"),
    ):
        xr.save_mfdataset([ds, xr.Dataset()], paths)
    for path in paths:
        np.testing.assert_array_equal(xr.load_dataset(path).v, VALUES)


class Reader:
    """A user's source, which opens its file for each slice."""

    shape, dtype, ndim = VALUES.shape, VALUES.dtype, 1

    def __init__(self, path):
        self._filename = str(path)

    def __getitem__(self, key):
        with h5py.File(self._filename) as file:
            return file["v"][key]


@pytest.mark.parametrize("kind", ["h5py", "netCDF4", "file", "fsspec", "memmap", "class"])
def test_the_file_behind_a_source_of_from_array_is_found(tmp_path, kind):
    xr.Dataset({"v": ("x", VALUES)}).to_netcdf(path := tmp_path / "a.nc")
    before = path.read_bytes()
    with contextlib.ExitStack() as stack:
        if kind in ("file", "fsspec"):
            file = stack.enter_context((open if kind == "file" else fsspec.open)(path, "rb"))
            ds = stack.enter_context(xr.open_dataset(file, engine="h5netcdf", chunks=4, **OURS))
        else:
            source = {
                "h5py": lambda: stack.enter_context(h5py.File(path))["v"],
                "netCDF4": lambda: stack.enter_context(netCDF4.Dataset(path))["v"],
                "memmap": lambda: np.memmap(path, "i1", "r")[:8],
                "class": lambda: Reader(path),
            }[kind]()
            ds = xr.Dataset({"v": ("x", da.from_array(source, 4))})
        with pytest.raises(PermissionError, match="not yet been read"):
            ds.to_netcdf(path, engine="scipy")
        for _ in range(2):
            ds.to_netcdf(tmp_path / "b.nc", engine="scipy")
    assert path.read_bytes() == before


def test_a_target_may_have_the_name_of_a_variable(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    xr.Dataset({"v": ("x", VALUES)}).to_zarr("a.zarr")
    xr.Dataset({"v": ("x", VALUES)}).to_netcdf("a.nc")
    for source in Forwarding(LocalStore("a.zarr")), "a.nc":
        with xr.open_dataset(source, engine="netcdf4" if source == "a.nc" else "zarr") as ds:
            for _ in range(2):
                ds.chunk(**OURS).to_zarr("v", mode="w")
    np.testing.assert_array_equal(zarr.open_array("v/v"), VALUES)


@pytest.mark.parametrize("name", ["a.zarr", "a.nc"])
@pytest.mark.parametrize("moved", ["itself", "folder"])
@pytest.mark.parametrize("engine", [None, "tessera"])
def test_an_older_file_that_is_moved_into_place_is_noticed(anywhere, tmp_path, name, moved, engine):
    for folder, value, scale in ("new", 20, 0.25), ("data", 10, 0.5):
        (tmp_path / folder).mkdir()
        save_packed(tmp_path / folder / name, value, scale)
    time.sleep(0.02)  # the clock of file times ticks slowly
    with xr.open_dataset(tmp_path / "data" / name, engine=engine, chunks={}, **OURS) as ds:
        part = name if moved == "itself" else ""
        (tmp_path / "data" / part).rename(tmp_path / "old")
        (tmp_path / "new" / part).rename(tmp_path / "data" / part)
        with pytest.raises(ValueError, match="has changed"):
            ds.v.mean().compute()
