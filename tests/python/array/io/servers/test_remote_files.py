# SPDX-License-Identifier: Apache-2.0
"""HDF5 and NetCDF by ranges of HTTP and S3. Every address is that of the test's server."""

import itertools
import re
import threading

import h5py
import netCDF4
import numpy as np
import pytest
import tessera.array as da
import xarray as xr
import zarr
from cuts import ALL_DTYPES, cases, same
from daemons import PATIENCE, Daemons
from tessera._runtime.errors import UnsupportedError
from tessera.distributed import Client
from test_formats import FILTERS, disguised, weather
from test_ordinary_files import native
from test_servers import KEYS, server
from test_zarr import A, some_grid, some_key

__all__ = ["server"]
pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")
LARGE = np.random.default_rng(0).integers(2**30, size=(24, 100, 200), dtype="i4")


def asked_bytes(server):
    """The sizes of the ranges that were requested since the last call."""
    ranges = [one.removeprefix("bytes=").split("-") for _, one in server.asked()]
    return [int(last) + 1 - int(first) for first, last in ranges]


@pytest.mark.thorough
@pytest.mark.parametrize("libver", ["earliest", ("v110", "v110")])
def test_hdf5_of_every_dtype_layout_and_filter(server, libver):
    all_cases = list(cases(2 * len(ALL_DTYPES), ndim=(0, 3)))
    with h5py.File(server.root / "a b", "w", libver=libver, userblock_size=512) as file:
        for i, (rng, a, _) in enumerate(all_cases):
            chunked = {"chunks": some_grid(rng, a.shape)["chunks"], "maxshape": (None,) * a.ndim}
            options = chunked | FILTERS[i % 3] if a.ndim and i % 5 else {}
            file.create_dataset(f"g/{i}", data=disguised(rng, a), **options).attrs["i"] = str(i)
            file[f"gap{i}"] = np.zeros(9000)
        file.create_dataset("scaled", data=LARGE[:3], chunks=(1, 70, 99), scaleoffset=0)
        file.create_dataset("sparse", A.shape, ">i4", chunks=(3, 5), fillvalue=7)[4, 6] = 1
    url = f"{server.url}/a%20b"
    group = da.open_store(url, "g")
    assert sorted(map(int, group)) == list(range(len(all_cases)))
    for i, (rng, a, _) in enumerate(all_cases):
        key = some_key(rng, a.shape)
        same(native(url, f"g/{i}")[key], a[key])
        assert group[str(i)].attrs == {"i": str(i)}
    same(native(url, "scaled"), LARGE[:3])
    same(native(url, "sparse"), np.where(A[4, 6] == A, 1, 7).astype("i4"))


@pytest.mark.parametrize("kind", ["NETCDF3_64BIT_OFFSET", "NETCDF4"])
def test_only_what_is_needed_is_fetched(server, kind):
    with netCDF4.Dataset(server.root / "a.nc", "w", format=kind) as file:
        for name, size in {"t": None, "y": 100, "x": 200}.items():
            file.createDimension(name, size)
        variables = [file.createVariable(n, "i4", ("t", "y", "x"), zlib=True) for n in "uv"]
        variables[0][:], variables[1][:] = LARGE, -LARGE
    store = da.open_store(f"{server.url}/a.nc")
    assert [store[name].dimensions for name in store] == [("t", "y", "x")] * 2
    assert len(asked_bytes(server)) <= 3
    x = store["v"].array()
    same(x[17], -LARGE[17])
    assert sum(asked_bytes(server)) < 3 * LARGE[17].nbytes
    server.faults["a.nc"] = itertools.repeat(threading.Barrier(4), 4)
    same(x[::6, 3:90, ::7], -LARGE[::6, 3:90, ::7])
    same(x, -LARGE)
    same(native(f"{server.url}/a.nc/u")[:, 5, 7], LARGE[:, 5, 7])


def test_scattered_metadata_is_fetched_together_and_once(server):
    with h5py.File(server.root / "a.h5", "w") as file:
        for i in range(24):
            file[str(i)] = np.tile(LARGE[i], 2)
        file.create_dataset("fine", data=LARGE[:4], chunks=(1, 10, 40))
    store = da.open_store(f"{server.url}/a.h5")
    assert sum(asked_bytes(server)) < (server.root / "a.h5").stat().st_size / 2
    assert {store[str(i)].shape for i in range(24)} == {(100, 400)} and not server.asked()
    same(store["fine"].array(), LARGE[:4])
    assert len(server.asked()) < 12


@pytest.mark.parametrize("kind", ["NETCDF3_CLASSIC", "NETCDF4"])
def test_xarray_reads_from_a_bucket(server, kind):
    weather().to_netcdf(server.root / "plain/w", format=kind)
    options = dict(zip(("key", "secret", "token"), KEYS.values(), strict=True))
    want = xr.load_dataset(server.root / "plain/w")
    xr.testing.assert_identical(xr.load_dataset("s3://plain/w", engine="tessera"), want)
    server.code_of_missing = 403
    same(native("s3://plain/w", "v5", decode_cf=True, **options), want.v5.values)


@pytest.mark.parametrize("chunks", [None, (5, 4)])
def test_a_file_that_changes_is_an_error(server, chunks):
    url = f"{server.url}/a.h5"
    da.to_hdf5(server.root / "a.h5", "a", A, chunks=chunks)
    x = native(url, "a")
    for fault in 500, "cut", "whole", "shifted":
        server.faults["a.h5"] = iter([fault])
        same(x[2:], A[2:])
    with h5py.File(server.root / "a.h5", "r+") as file:
        file["a"][...] = -A
    with pytest.raises(ValueError, match="has changed"):
        x.compute()
    same(native(url, "a"), -A)
    (server.root / "a.h5").unlink()
    for attempt in x.compute, lambda: native(url, "a"):
        with pytest.raises(FileNotFoundError):
            attempt()
    with pytest.raises(FileNotFoundError, match="no HDF5 or NetCDF file"):
        native(url, "a")


def test_what_cannot_be_read_from_a_server_is_refused(server, tmp_path):
    da.to_hdf5(tmp_path / "local.h5", "a", A)
    with h5py.File(server.root / "a.h5", "w") as file:
        file["link"] = h5py.ExternalLink(str(tmp_path / "local.h5"), "/")
        file.create_dataset("outside", data=A, external=str(tmp_path / "raw"))
        layout = h5py.VirtualLayout(A.shape, A.dtype)
        layout[:] = h5py.VirtualSource(tmp_path / "local.h5", "a", A.shape)
        file.create_virtual_dataset("virtual", layout)
    assert list(da.open_store(f"{server.url}/a.h5")) == ["link", "outside", "virtual"]
    for name in "link/a", "outside", "virtual":
        with pytest.raises(UnsupportedError, match="on a server"):
            native(f"{server.url}/a.h5", name)
    np.save(server.root / "a.npy", A)
    with pytest.raises(UnsupportedError, match="other than HDF5"):
        native(f"{server.url}/a.npy")
    server.faults["a.h5"] = itertools.repeat("whole")
    with open(server.root / "a.h5", "ab") as file:
        file.truncate(17 << 20)
    with pytest.raises(UnsupportedError, match="ranges"):
        native(f"{server.url}/a.h5")


def test_workers_read_allowed_files_alone(server, tmp_path):
    for name in "a.h5", "b.h5":
        da.to_hdf5(server.root / name, "flat", A, chunks=None)
        da.to_hdf5(server.root / name, "chunked", A, chunks=(5, 5))
    with Daemons(tmp_path) as daemons:
        daemons.scheduler()
        daemons.worker("--allow-url", f"{server.url}/a.h5")
        with Client(daemons.file, timeout=PATIENCE):
            for name in "flat", "chunked":
                same(native(f"{server.url}/a.h5", name), A)
                refused = native(f"{server.url}/b.h5", name)
                server.asked()
                with pytest.raises(PermissionError, match="--allow-url"):
                    refused.compute()
                assert not server.asked()


@pytest.mark.parametrize("answer", [b"welcome", b"<html>" * 50_000, b""], ids=len)
@pytest.mark.parametrize("folder", ["data", "data.nc"])
def test_what_a_server_shows_of_a_folder_does_not_hide_zarr(server, monkeypatch, folder, answer):
    def get(request):
        return request.answer(200, answer) if request.path == f"/{folder}" else request.serve()

    monkeypatch.setattr("object_server.Handler.do_GET", get)
    da.to_zarr(A, server.root / folder / "a")
    same(native(f"{server.url}/{folder}", "a"), A)
    same(native(f"{server.url}/{folder}/a"), A)


@pytest.mark.parametrize("kind", ["NETCDF3_CLASSIC", "NETCDF4"])
def test_a_file_in_a_public_bucket_of_google(server, kind):
    (server.root / "open").mkdir()
    xr.Dataset({"a": (("y", "x"), A)}).to_netcdf(server.root / "open/a.nc", format=kind)
    np.testing.assert_array_equal(native("gs://open/a.nc", "a").compute(), A)


def predicted_mib(x):
    number, unit = re.search(r"predicted peak ([\d.]+) (\w+)", x.explain()).groups()
    return float(number) * {"KiB": 2**-10, "MiB": 1, "GiB": 2**10}[unit]


@pytest.mark.parametrize("name", ["maps.zarr", "maps.h5"])
def test_a_task_has_buffers_only_for_the_chunks_that_it_reads(server, name):
    maps = np.random.default_rng(0).integers(1000, size=(40, 256, 512), dtype="i4")
    zarr.create_array(
        server.root / "maps.zarr",
        name="t",
        data=maps,
        chunks=(1, 256, 512),
        compressors=zarr.codecs.BloscCodec(),
    )
    with h5py.File(server.root / "maps.h5", "w") as file:
        file.create_dataset("t", data=maps, chunks=(1, 256, 512), compression="lzf")
    x = da.open_store(f"{server.url}/{name}")["t"].array(chunks=(1, 256, 512))

    # All 40 tasks may wait at once. Buffers for a full batch of maps would take 16 MiB each.
    assert predicted_mib(x.sum(axis=0)) < 40 * 8
    # The optimizer gives the tasks of the last two more stored chunks than they were made for.
    for view in (lambda a: a, lambda a: a[::3, 5:200:7], lambda a: a[3:37, 100, 100]):
        np.testing.assert_array_equal(view(x).sum(axis=0).compute(), view(maps).sum(axis=0))
    np.testing.assert_array_equal(x.rechunk((-1, 32, 512)).compute(), maps)
