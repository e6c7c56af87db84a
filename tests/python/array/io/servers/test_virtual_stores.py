# SPDX-License-Identifier: Apache-2.0
"""The stores of fsspec's references and of VirtualiZarr are read by the engine where it can."""

import numcodecs
import numpy as np
import pytest
import tessera.array as da
import xarray as xr
from cuts import same
from referring import counting, is_native, plain, refer
from test_servers import server  # noqa: F401

# ruff: noqa: F811
pytestmark = pytest.mark.filterwarnings("ignore::UserWarning", "ignore::DeprecationWarning")
LAZY = {"chunks": {}, "chunked_array_type": "tessera"}
A = np.triu(np.arange(1.0, 78).reshape(7, 11))


def through_fsspec(references, **options):
    return da.from_zarr("reference://", "a", {"fo": references, **options})


@pytest.fixture
def field(server):
    made = xr.Dataset({"a": (("t", "x"), np.where(A > 0, A, np.nan)), "b": ("x", A[0])})
    packed = {"dtype": "i2", "scale_factor": 0.5, "_FillValue": -1}
    encoding = {"a": {"zlib": True, "shuffle": True, "chunksizes": (2, 4), **packed}}
    made.to_netcdf(server.root / "plain/f.nc", encoding=encoding)
    return made


@pytest.mark.parametrize("form", ["dict", "parquet"])
def test_all_kinds_of_references(anywhere, tmp_path, form):
    references = refer(tmp_path, A, chunks=(1, 2))
    if form == "parquet":
        from kerchunk.df import refs_to_dataframe

        refs_to_dataframe(references, references := str(tmp_path / "refs.parq"), record_size=16)
    x = through_fsspec(references)
    assert is_native(x)
    same(x, A)


@pytest.mark.thorough
def test_few_references_of_a_huge_array(tmp_path):
    references = counting(tmp_path / "data", 2) | plain([4 * 10**8], [4])
    x = through_fsspec(references)[6:10]
    assert is_native(x)
    same(x, np.array([6, 7, -1, -1], "i4"))


@pytest.mark.parametrize("is_remote", [False, True])
def test_kerchunk_in_xarray(server, field, is_remote):
    from kerchunk.hdf import SingleHdf5ToZarr

    url = f"{server.url if is_remote else server.root}/plain/f.nc"
    with open(server.root / "plain/f.nc", "rb") as file:
        references = SingleHdf5ToZarr(file, url, inline_threshold=0).translate()
    found = xr.open_dataset(references, engine="kerchunk", open_dataset_options=LAZY, **LAZY)
    assert is_native(found.a.data) and is_native(found.b.data)
    xr.testing.assert_equal(found.compute(), field)


def manifest_store(url, store):
    from obspec_utils.registry import ObjectStoreRegistry
    from virtualizarr.manifests import ChunkManifest, ManifestArray, ManifestGroup, ManifestStore
    from virtualizarr.manifests.utils import create_v3_array_metadata

    rows = {str(i): {"path": f"{url}/plain/d.nc", "offset": 16 * i, "length": 16} for i in (0, 2)}
    metadata = create_v3_array_metadata((11,), np.dtype("i4"), (4,), fill_value=-1)
    group = ManifestGroup({"a": ManifestArray(metadata, ChunkManifest(rows, (3,)))})
    return ManifestStore(group, registry=ObjectStoreRegistry({f"{url}/": store}))


@pytest.mark.parametrize("kind", ["file", "http", "s3", "elsewhere", "headers"])
def test_a_manifest_is_native_if_its_store_is_plain(server, kind):
    from obstore.store import HTTPStore, LocalStore, S3Store

    counting(server.root / "plain/d.nc", 3)
    (server.root / "bucket").symlink_to(".")
    options = {"allow_http": True} | ({"default_headers": {"a": "b"}} if kind == "headers" else {})
    if kind == "s3":
        server.keys = "GIVEN", "secret", None
        keys = {"access_key_id": "GIVEN", "secret_access_key": "secret", "region": "us-east-1"}
        url, store = "s3://bucket", S3Store("bucket", endpoint=server.url, **keys)
    elif kind in ("file", "elsewhere"):
        url = f"file://{server.root}" if kind == "file" else f"{server.url}"
        store = LocalStore(server.root)
    else:
        url, store = server.url, HTTPStore.from_url(server.url, client_options=options)
    x = da.from_zarr(manifest_store(url, store), "a")
    assert is_native(x) == (kind in ("file", "http", "s3"))
    same(x, np.array([0, 1, 2, 3, -1, -1, -1, -1, 8, 9, 10], "i4"))


def test_virtualizarr_in_xarray(anywhere, server, field):
    from obspec_utils.registry import ObjectStoreRegistry
    from obstore.store import LocalStore
    from virtualizarr.parsers import HDFParser

    registry = ObjectStoreRegistry({"file://": LocalStore()})
    store = HDFParser()(f"file://{server.root}/plain/f.nc", registry)
    found = xr.open_zarr(store, consolidated=False, zarr_format=3, **LAZY)
    assert is_native(found.a.data)
    xr.testing.assert_equal(found.compute(), field)


def test_what_the_engine_lacks_keeps_its_route(server):
    references = refer(server.root / "b", A, chunks=(4, 6), compressors=numcodecs.Base64())
    x = through_fsspec(references)
    assert not is_native(x)
    same(x, A)
    references = counting(server.root / "data", 1, f"{server.url}/data")
    x = through_fsspec(references, remote_options={"headers": {"Mine": "yes"}})
    same(x, np.arange(4, dtype="i4"))
    assert server.log[-1][1]["Mine"] == "yes"


def test_fsspec_reads_a_file_that_changed_after_it_was_opened(tmp_path):
    x = through_fsspec(counting(tmp_path / "data", 4))
    assert is_native(x)
    same(x, np.arange(16, dtype="i4"))

    np.arange(100, 120, dtype="i4").tofile(tmp_path / "data")

    same(x, np.arange(100, 116, dtype="i4"))
