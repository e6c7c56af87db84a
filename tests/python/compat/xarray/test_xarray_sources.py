# SPDX-License-Identifier: Apache-2.0
"""A variable is read from the file that xarray opened, and that file is not saved over."""

import contextlib
import copy
import gc
import os
import pickle
import shutil
import subprocess
import sys
import time

import fsspec
import h5py
import icechunk
import netCDF4
import numpy as np
import pytest
import tessera.array as da
import xarray as xr
import zarr
from daemons import PATIENCE
from fsspec.implementations.asyn_wrapper import AsyncFileSystemWrapper
from fsspec.implementations.dirfs import DirFileSystem
from zarr.storage import FsspecStore, LocalStore, LoggingStore, MemoryStore, StorePath, WrapperStore

pytestmark = pytest.mark.filterwarnings("ignore:Consolidated metadata")

LARGE = 2**21 + 5  # elements of int16, which Tessera reads itself
VALUES = np.arange(1.0, 9.0)
IN_FOURS = {"v": {"chunks": 4}}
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
def test_a_file_that_changed_before_chunking_is_not_read(tmp_path, engine, how):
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
        if how != "rewritten":
            assert mean_of(ds) == 10  # the engine still has the old file open
        ds.close()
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


def test_a_file_that_is_saved_over_while_it_is_open_is_opened_anew(tmp_path):
    """xarray shares the handles of a path, and gives those of all paths one id."""
    paths = tmp_path / "a.nc", tmp_path / "b.nc"
    for path, value in zip(paths, (10, 20), strict=True):
        save_packed(path, value, 0.5)
    with xr.open_dataset(paths[0]) as first, xr.open_dataset(paths[1]) as second:
        assert mean_of(pickle.loads(pickle.dumps(first))) == 10
        second.chunk(**OURS).to_netcdf(paths[0])
        assert (float(xr.load_dataset(paths[0]).v.mean()), mean_of(first)) == (20, 10)


@pytest.mark.parametrize("engine", ["netcdf4", "h5netcdf"])
def test_a_file_may_be_touched_before_chunking(tmp_path, engine):
    save_packed(tmp_path / "a.nc", 10, 0.5)
    with xr.open_dataset(tmp_path / "a.nc", engine=engine) as ds:
        os.utime(tmp_path / "a.nc", (1, 1))
        assert mean_of(ds) == 10


def test_a_lazy_array_keeps_its_removed_file_open(tmp_path):
    xr.Dataset({"v": ("x", np.ones(600_000))}).to_netcdf(tmp_path / "a.nc")
    x = xr.open_dataset(tmp_path / "a.nc", chunks={}, **OURS).v[1:] + 1
    gc.collect()
    (tmp_path / "a.nc").unlink()
    assert x.mean() == 2


def test_a_file_that_was_removed_is_read_through_its_handle(tmp_path):
    save_packed(tmp_path / "a.nc", 10, 0.5)
    with xr.open_dataset(tmp_path / "a.nc") as ds:
        (tmp_path / "a.nc").unlink()
        assert mean_of(ds) == 10


@pytest.mark.parametrize("how", ["removed", "moved", "replaced"])
@pytest.mark.parametrize("layout", [{}, {"encoding": {"v": {"zlib": True}}}, {"engine": "scipy"}])
def test_a_chunked_file_is_read_for_as_long_as_it_is_open(tmp_path, how, layout):
    path, other, values = tmp_path / "a.nc", tmp_path / "b.nc", np.arange(2**19 + 5.0) % 7
    for place, sign in (path, 1), (other, -1):
        xr.Dataset({"v": ("x", sign * values)}).to_netcdf(place, **layout)
    with xr.open_dataset(path, chunks={}, **OURS) as ds:
        assert "reader:" not in ds.v.data.explain()
        if how == "replaced":
            other.replace(path)
        else:
            path.unlink() if how == "removed" else path.replace(other)
            (ds + 1).to_netcdf(path)
            np.testing.assert_array_equal(xr.load_dataset(path).v, values + 1)
        np.testing.assert_array_equal(ds.v, values)
    with pytest.raises(ValueError, match="has changed"):
        ds.v.compute()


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


@pytest.mark.sample(10)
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
            ds = xr.Dataset({"v": ("x", da.from_array(source, 4, copy=False))})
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


@pytest.mark.sample(6)
@pytest.mark.parametrize("name", ["a.zarr", "a.nc"])
@pytest.mark.parametrize("moved", ["itself", "folder", "marked"])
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
        if moved == "marked":  # which hides the rename from the times of the directory
            (tmp_path / "data/DONE").touch()
        ds.close()
        with pytest.raises(ValueError, match="has changed"):
            ds.v.mean().compute()


CLIENT_ELSEWHERE = """
import sys
import tessera.array as da
from tessera.distributed import Client

with Client(sys.argv[1]):
    for path in sys.argv[2:]:
        try:
            print(da.open_store(path, "v", decode_cf=True).array().mean().compute())
        except ValueError as error:
            print("refused" if "has changed" in str(error) else error)
"""


def test_another_host_accepts_only_a_copy_of_the_file(cluster, tmp_path):
    """The client has a mount namespace, in which the path of the workers' files leads to others."""
    theirs, own = tmp_path / "workers", tmp_path / "client"
    for folder, value, scale in (theirs / "other", 20, 0.25), (own / "other", 10, 0.5):
        folder.mkdir(parents=True)
        save_packed(folder / "a.zarr", value, scale, size=8)
        save_packed(folder / "a.nc", value, scale, size=8)
        ds = xr.load_dataset(folder / "a.nc")
        ds.to_netcdf(folder / "classic.nc", engine="scipy")
        ds.v.encoding |= {"zlib": True, "complevel": 1, "contiguous": False}
        ds.to_netcdf(folder / "chunked.nc")
    for folder in theirs, own:
        shutil.copytree(own / "other", folder / "copy")
    time.sleep(0.02)  # the clock of file times ticks slowly
    script = 'mount --bind "$1" "$2"; shift 2; exec "$@"'
    private = ["unshare", "--map-root-user", "--mount", "sh", "-ec", script, "sh", own, theirs]
    if subprocess.run([*private, "true"], check=False).returncode:
        pytest.skip("this system has no private mount namespaces")
    client = [sys.executable, "-c", CLIENT_ELSEWHERE, cluster.scheduler_file]
    command = [*private, *client, *sorted(theirs.glob("*/*"))]
    printed = subprocess.check_output(command, text=True, timeout=PATIENCE)
    assert printed.splitlines() == ["10.0"] * 4 + ["refused"] * 4


@pytest.mark.parametrize("name", ["a.zarr", "a.nc"])
def test_a_link_that_is_pointed_elsewhere_leaves_the_opened_file(tmp_path, name):
    for folder, value, scale in ("new", 20, 0.25), ("old", 10, 0.5):
        (tmp_path / folder).mkdir()
        save_packed(tmp_path / folder / name, value, scale, size=8)
    (link := tmp_path / "link").symlink_to("old")
    with xr.open_dataset(link / name, engine="tessera") as ds:
        link.unlink()
        link.symlink_to("new")
        assert mean_of(ds) == 10


@pytest.mark.parametrize("name", ["a.zarr", "a.nc"])
def test_a_pickle_does_not_decode_a_new_store_like_the_old(tmp_path, name):
    save_packed(path := tmp_path / name, 10, 0.5, size=8)
    with xr.open_dataset(path, engine="tessera") as ds:
        pickled = pickle.dumps(ds)
    assert mean_of(pickle.loads(pickled)) == 10
    save_packed(path, 20, 0.25, size=8)
    for mean in mean_of, lambda ds: ds.v.values.mean():
        with pytest.raises(ValueError, match="has changed"):
            mean(pickle.loads(pickled))


def test_attributes_that_are_edited_in_place_are_noticed(tmp_path):
    xr.Dataset({"v": ("x", VALUES)}).to_zarr(tmp_path, zarr_format=2)
    ds = xr.open_dataset(tmp_path, engine="tessera")
    (tmp_path / "v/.zattrs").write_text('{"_ARRAY_DIMENSIONS": ["x"], "add_offset": 1}')
    with pytest.raises(ValueError, match="has changed"):
        mean_of(ds)


DATES = np.array([["2000-01-02", "2000-01-03"], ["2000-01-04", "2000-01-05"]], "M8[ns]")
SQUARE = xr.Dataset(
    {
        "v": (("y", "x"), [[1.0, 2.0], [3.0, 4.0]]),
        "t": (("y", "x"), DATES),
        "s": (("y", "x"), [["a", "b"], ["c", "d"]]),
    }
)


def save_square(path, zarr_format, ds=SQUARE, **encoding):
    days = {"t": {"units": "days since 2000-01-01", "dtype": "i8"}} | encoding
    chunks = {name: {"chunks": (1, 1)} | days.get(name, {}) for name in ds}
    ds.to_zarr(path, mode="w", zarr_format=zarr_format, encoding=chunks)


HOURS = {"units": "hours since 1999-01-01", "dtype": "i8"}
REWRITES = {
    "units": ("t", lambda path, version: save_square(path, version, t=HOURS)),
    "packed": ("v", lambda path, version: save_square(path, version, v={"scale_factor": 0.5})),
    "masked": ("v", lambda path, _: zarr.open_array(path / "v").attrs.update(missing_value=1)),
    "transposed": ("vts", lambda path, version: save_square(path, version, SQUARE.transpose())),
    "shrunk": ("vts", lambda path, version: save_square(path, version, SQUARE.isel(x=[0]))),
    "deleted": ("v", lambda path, _: shutil.rmtree(path / "v")),
    "moved": ("vts", lambda path, _: path.rename(path.with_name("moved"))),
}


@pytest.mark.sample(8)
@pytest.mark.filterwarnings("ignore::zarr.errors.UnstableSpecificationWarning")
@pytest.mark.parametrize("how", REWRITES)
@pytest.mark.parametrize(("engine", "zarr_format"), [("zarr", 2), ("zarr", 3), ("tessera", 3)])
def test_a_zarr_variable_that_means_something_else_is_refused(tmp_path, how, engine, zarr_format):
    save_square(path := tmp_path / "a", zarr_format)
    opened = xr.open_dataset(path, engine=engine, cache=False)
    chunked = opened.chunk(**OURS)
    xr.testing.assert_equal(chunked.compute(), SQUARE)
    names, rewrite = REWRITES[how]
    rewrite(path, zarr_format)
    for name in names:
        for x in opened[name], chunked[name]:
            with pytest.raises((ValueError, OSError), match=r"has changed|is gone|No such file"):
                x.chunk(**OURS).compute()


@pytest.mark.sample(2)
@pytest.mark.filterwarnings("ignore::zarr.errors.UnstableSpecificationWarning")
@pytest.mark.parametrize(("engine", "zarr_format"), [("zarr", 2), ("zarr", 3), ("tessera", 3)])
def test_a_chunked_store_may_grow_and_be_labelled(anywhere, tmp_path, engine, zarr_format):
    save_square(tmp_path, zarr_format)
    chunked = xr.open_dataset(tmp_path, engine=engine, chunks={}, **OURS)
    SQUARE.to_zarr(tmp_path, append_dim="y")
    zarr.open_array(tmp_path / "v").attrs.update(units="K", history="appended")
    xr.testing.assert_equal(chunked.compute(), SQUARE)


def test_other_variables_are_read_if_consolidated_metadata_lists_a_deleted_one(tmp_path):
    save_square(tmp_path, 2)
    shutil.rmtree(tmp_path / "s")
    np.testing.assert_array_equal(xr.open_zarr(tmp_path, **OURS).v, SQUARE.v)


@pytest.mark.parametrize("engine", ["scipy", "netcdf4", "h5netcdf"])
@pytest.mark.parametrize("how", ["overwritten", "closed", "replaced"])
def test_an_engine_does_not_decode_a_new_file_like_the_old(anywhere, tmp_path, engine, how):
    for name, value, scale in ("b.nc", 20, 0.25), ("a.nc", 10, 0.5):
        encoding = {"v": {"dtype": "i2", "scale_factor": scale, "_FillValue": -1}}
        ds = xr.Dataset({"v": ("x", np.full(8, float(value)))})
        ds.to_netcdf(tmp_path / name, encoding=encoding, engine=engine)
    time.sleep(0.02)  # the clock of file times ticks slowly
    with xr.open_dataset(tmp_path / "a.nc", engine=engine, cache=False) as ds:
        chunked = ds.chunk(**OURS)
        assert chunked.v.mean() == 10
        if how != "overwritten":
            ds.close()
        (os.replace if how == "replaced" else shutil.copyfile)(tmp_path / "b.nc", tmp_path / "a.nc")
        for x in chunked, ds:
            # A worker that still has the replaced file open reads the right one.
            with (
                contextlib.suppress(ValueError)
                if how == "replaced"
                else pytest.raises(ValueError, match="has changed")
            ):
                assert mean_of(x) == 10


@pytest.mark.parametrize("engine", ["scipy", "netcdf4", "h5netcdf"])
def test_a_result_is_added_to_the_file_that_an_engine_reads(tmp_path, engine):
    xr.Dataset({"v": ("x", VALUES)}).to_netcdf(path := tmp_path / "a.nc", engine=engine)
    with xr.open_dataset(path, engine=engine) as ds:
        ds.close()
        chunked = ds.chunk(2, **OURS)
        (2 * chunked.v).rename("w").to_netcdf(path, mode="a", engine=engine)
        np.testing.assert_array_equal(chunked.v, VALUES)
    np.testing.assert_array_equal(xr.load_dataset(path, engine=engine).w, 2 * VALUES)


@pytest.mark.parametrize("chunks", [None, 4])
def test_a_session_of_icechunk_is_recognized(chunks):
    first, second = (
        icechunk.Repository.create(icechunk.in_memory_storage()).writable_session("main")
        for _ in range(2)
    )
    plain = {"consolidated": False}
    xr.Dataset({"v": ("x", VALUES)}).to_zarr(first.store, group="a", encoding=IN_FOURS, **plain)
    ds = xr.open_zarr(first.store, group="a", chunks=chunks, **plain, **(OURS if chunks else {}))
    for group in None, "a":
        with pytest.raises(PermissionError, match="not yet been read"):
            ds.to_zarr(first.store, group=group, mode="w", **plain)
    for session, group in (second, "a"), (first, "b"):
        ds.to_zarr(session.store, group=group, mode="w", **plain)
        np.testing.assert_array_equal(zarr.open_array(session.store, path=f"{group}/v"), VALUES)


@pytest.mark.parametrize("in_memory", [False, True])
@pytest.mark.parametrize("chunks", [None, 4])
def test_a_target_inside_an_array_is_refused(tmp_path, in_memory, chunks):
    store = MemoryStore() if in_memory else tmp_path
    xr.Dataset({"v": ("x", VALUES)}).to_zarr(store, encoding=IN_FOURS)
    ds = xr.open_zarr(store, chunks=chunks, **(OURS if chunks else {}))
    for group in "v/c", "v/new":
        with pytest.raises(PermissionError, match="not yet been read"):
            ds.to_zarr(store, group=group, mode="w")
    np.testing.assert_array_equal(ds.v, VALUES)


@pytest.mark.direct
@pytest.mark.parametrize("name", ["a.zarr", "a.nc"])
@pytest.mark.parametrize("inline", [False, True])
def test_arrays_of_dask_are_guarded_only_while_they_read_the_target(tmp_path, name, inline):
    def save(ds, path):
        if name == "a.zarr":
            ds.to_zarr(path, mode="w", encoding=IN_FOURS)
        else:
            ds.to_netcdf(path, engine="scipy")

    paths = tmp_path / name, tmp_path / f"other-{name}"
    options = {"chunks": 4, "chunked_array_type": "dask", "inline_array": inline}
    for path in paths:
        save(xr.Dataset({"v": ("x", VALUES)}), path)
    with xr.open_dataset(paths[0], **options) as ds, xr.open_dataset(paths[1], **options) as other:
        with pytest.raises(PermissionError, match="'v' has not yet been read"):
            save(ds + 1, paths[0])
        np.testing.assert_array_equal(ds.v, VALUES)
        persisted = (-ds).persist()
        ds.close()
        save(xr.concat([ds, other], "x").isel(x=slice(8, None)), paths[0])
        save(persisted, paths[0])
    np.testing.assert_array_equal(xr.load_dataset(paths[0]).v, -VALUES)
