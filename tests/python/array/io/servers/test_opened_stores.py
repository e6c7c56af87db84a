# SPDX-License-Identifier: Apache-2.0
"""A store stays the one that was opened, with the settings of the library that opened it.

Every address is that of a test's server, and every key is made up.
"""

import itertools
import json
import os
import shutil

import aiohttp
import dask.array
import fsspec
import numcodecs
import numpy as np
import obstore.store
import pytest
import tessera
import tessera.array as da
import xarray as xr
import zarr
from numpy.testing import assert_array_equal as same
from object_server import Server
from tessera._runtime.machine import processors
from tessera._util import mode
from tessera.array._ops.io.readers import zarr_arrays
from tessera.distributed import Client
from test_servers import server  # noqa: F401
from test_zarr import A

# ruff: noqa: F811
pytestmark = [
    pytest.mark.filterwarnings("ignore::UserWarning"),
    pytest.mark.filterwarnings("error:A fast path of Tessera has failed"),
]
KEYS = "reader", "made-up", None
HTTP = {"allow_http": True}


@pytest.fixture
def mirror(server, tmp_path, monkeypatch):
    """A second server with other values. The first has the array s3://b/a, and checks keys."""
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", KEYS[0])
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", KEYS[1])
    with Server(tmp_path / "mirror") as mirror:
        monkeypatch.setenv("AWS_METADATA_ENDPOINT", mirror.url)
        for one, values in (server, A), (mirror, -A):
            zarr.create_array(one.root / "b/a", data=values, chunks=(5, 3))
        server.keys = KEYS
        yield mirror


def agents(server):
    """The programs that have requested chunks since the last call."""
    log, server.log = server.log, []
    return {one.get("User-Agent", "").partition("/")[0] for key, one in log if "/c/" in key}


def of_obstore(kind, *args, **options):
    inner = getattr(obstore.store, kind)(*args, **options)
    return da.from_zarr(zarr.open_array(zarr.storage.ObjectStore(inner), mode="r"))


def by_library(url, **options):
    return da.from_zarr(zarr.open_array(url, mode="r", storage_options=options))


BUCKET_OPENERS = {
    "engine": lambda: da.from_zarr("s3://b/a"),
    "s3fs": lambda: by_library("s3://b/a"),
    "obstore": lambda: of_obstore("S3Store", "b", prefix="a", client_options=HTTP),
}


def lead_to(mirror, monkeypatch):
    (mirror.root / "config").write_text(f"[profile other]\nendpoint_url = {mirror.url}\n")
    monkeypatch.setenv("AWS_CONFIG_FILE", str(mirror.root / "config"))
    monkeypatch.setenv("AWS_PROFILE", "other")
    monkeypatch.setenv("AWS_ENDPOINT_URL", mirror.url)
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", "writer")
    monkeypatch.setenv("http_proxy", mirror.url)


@pytest.mark.parametrize("opener", ["engine", "s3fs"])
def test_a_bucket_keeps_its_endpoint_keys_and_proxy(server, mirror, monkeypatch, opener):
    x = BUCKET_OPENERS[opener]()
    lead_to(mirror, monkeypatch)
    same(x.compute(), A)
    assert (agents(server), mirror.log) == ({"tessera"}, [])


def test_local_workers_get_what_the_client_has_resolved(server, mirror, monkeypatch):
    arrays = [opener() for opener in BUCKET_OPENERS.values()]
    monkeypatch.setenv("AWS_ENDPOINT_URL", mirror.url)
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", "writer")
    with Client(n_workers=1, threads_per_worker=1):
        same(da.stack(arrays).compute(), [A] * 3)
    assert (agents(server), mirror.log) == ({"tessera"}, [])


def test_the_endpoint_of_a_profile_is_read_once(server, mirror, monkeypatch, tmp_path):
    monkeypatch.delenv("AWS_ENDPOINT_URL")
    monkeypatch.setenv("AWS_CONFIG_FILE", str(config := tmp_path / "config"))
    config.write_text(f"[default]\nendpoint_url = {server.url}\n")
    x = da.from_zarr("s3://b/a")
    config.write_text(f"[default]\nendpoint_url = {mirror.url}\n")
    same(x.compute(), A)


def test_a_client_that_was_made_earlier_decides(server, mirror, monkeypatch):
    by_library("s3://b/a")
    inner = obstore.store.S3Store("b", prefix="a", client_options=HTTP, skip_signature=True)
    monkeypatch.setenv("AWS_ENDPOINT_URL", mirror.url)
    same(by_library("s3://b/a").compute(), A)  # fsspec reuses its file system
    server.keys = None
    same(da.from_zarr(zarr.storage.ObjectStore(inner)).compute(), A)
    assert (agents(server), mirror.log) == ({"tessera"}, [])


def test_credentials_that_expire_come_from_the_profile_of_the_client(server, mirror, monkeypatch):
    answer = f'{{"Version": 1, "AccessKeyId": "{KEYS[0]}", "SecretAccessKey": "{KEYS[1]}", '
    (server.root / "keys").write_text(answer + '"Expiration": "2999-01-01T00:00:00Z"}')
    (server.root / "config").write_text(f"[profile p]\ncredential_process = cat {server.root}/keys")
    monkeypatch.setenv("AWS_CONFIG_FILE", str(server.root / "config"))
    monkeypatch.setenv("AWS_PROFILE", "p")
    monkeypatch.delenv("AWS_ACCESS_KEY_ID")
    array = zarr.open_array("s3://b/a", mode="r")
    monkeypatch.delenv("AWS_PROFILE")
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", "writer")
    same(da.from_zarr(array).compute(), A)
    assert agents(server) == {"tessera"}


def test_the_engine_reads_and_writes_for_obstore(server, mirror, declined):
    same(BUCKET_OPENERS["obstore"]().compute(), A)
    server.keys = None
    same(of_obstore("HTTPStore", f"{server.url}/b/a", client_options=HTTP).compute(), A)
    assert agents(server) == {"tessera"}
    assert "native reader" in of_obstore("LocalStore", server.root / "b/a").explain()
    inner = obstore.store.S3Store("b", prefix="new", client_options=HTTP)
    target = zarr.create_array(zarr.storage.ObjectStore(inner), shape=(20,), chunks=(1,), dtype=int)
    da.arange(1, 21, chunks=1).store(target)
    same(zarr.open_array(server.root / "b/new")[:], np.arange(1, 21))
    assert (agents(server), declined) == ({"tessera"}, [])


def test_the_engine_reads_for_the_default_class_of_gcsfs(server, mirror, declined):
    import gcsfs

    async def from_disk(path, **unused):
        return (server.root / path).read_bytes()

    server.keys = None
    system = gcsfs.GCSFileSystem(token="anon", asynchronous=True, skip_instance_cache=True)
    system._cat_file = from_disk  # the server lacks the JSON API
    same(da.from_zarr(zarr.storage.FsspecStore(system, True, "b/a")).compute(), A)
    assert (agents(server), declined) == ({"tessera"}, [])


@pytest.mark.parametrize(
    ("options", "reason"),
    [
        ({"headers": {"X-Lab": "1"}}, "headers"),
        ({"client_kwargs": {"cookies": {"a": "1"}}}, "cookies"),
        ({"encoded": True}, "encoded"),
    ],
)
def test_an_unknown_option_is_left_to_the_library(server, declined, options, reason):
    same(by_library(f"{server.url}/plain", **options).compute(), A)
    assert "tessera" not in agents(server) and reason in declined[0]


def test_unknown_settings_and_codecs_are_left_to_zarr(tmp_path, declined):
    class Zlib(numcodecs.Zlib):
        def decode(self, buf, out=None):
            return (-np.frombuffer(super().decode(buf), A.dtype)).tobytes()

    zarr.create_array(tmp_path, data=A, zarr_format=2, compressors=numcodecs.Zlib())
    numcodecs.register_codec(Zlib)
    try:
        same(da.from_zarr(zarr.open_array(tmp_path)).compute(), -A)
    finally:
        numcodecs.register_codec(numcodecs.Zlib)
    with zarr.config.set({"codecs.gzip": "lab.Gzip"}):
        same(da.from_zarr(zarr.open_array(tmp_path)).compute(), A)
    assert "Zlib" in declined[0] and "codecs.gzip" in declined[-1]


def test_a_cookie_that_arrives_after_opening_is_sent(server):
    def hook(request):
        request.more_headers["Set-Cookie"] = "session=1; Path=/"
        return "/c/" in request.key and "Cookie" not in request.headers and (404,)

    url = f"{server.url.replace('127.0.0.1', 'localhost')}/plain"
    x = by_library(url)
    server.hook = hook
    same(by_library(url).compute(), A)
    same(x.compute(), A)


def test_a_proxy_is_used_only_if_the_library_uses_it(server, mirror, monkeypatch):
    server.keys = None
    mirror.hook = lambda request: (200, (server.root / request.key.split("/", 3)[3]).read_bytes())
    monkeypatch.setenv("http_proxy", mirror.url)
    same(by_library(f"{server.url}/b/a").compute(), A)
    assert (agents(server), mirror.log) == ({"tessera"}, [])
    options = {"storage_options": {"client_kwargs": {"trust_env": True}}, "zarr_format": 3}
    same(da.from_zarr(zarr.open_array(f"{server.url}/b/a", mode="r", **options)).compute(), A)
    assert (agents(server), agents(mirror)) == (set(), {"tessera"})


def test_the_limits_of_the_program_reach_the_engine(server, mirror, monkeypatch):
    usual, servers = zarr_arrays._dataset_of, []

    def limits(x, **options):
        same(x.compute(**options), A)
        return servers[-1].requests_max, servers[-1].timeout_ms

    def noting(array, place, *rest):
        servers.append(place.server)
        return usual(array, place, *rest)

    monkeypatch.setattr(zarr_arrays, "_dataset_of", noting)
    assert limits(x := by_library("s3://b/a")) == (0, 0)
    assert limits(x, num_workers=3) == (30, 0)
    with zarr.config.set({"async.concurrency": 2}):
        assert limits(x, num_workers=37) == (74, 0)
        assert limits(x) == (2 * processors(), 0)
        with tessera.config.set(scheduler="synchronous"):
            assert limits(x) == (2, 0)
    config = {"max_pool_connections": 4, "read_timeout": 70}
    assert limits(by_library("s3://b/a", config_kwargs=config)) == (4, 70_000)
    server.keys, timeout = None, aiohttp.ClientTimeout(total=900)
    assert limits(by_library(f"{server.url}/b/a", client_kwargs={"timeout": timeout}))[1] == 900_000
    assert agents(server) == {"tessera"}


def test_only_the_stores_own_answer_means_a_missing_chunk(server):
    places = {"plain/c/0/0": "/sorry.html"}
    server.hook = lambda one: one.key in places and (302, b"", {"Location": places[one.key]})
    for url in "s3://plain", f"{server.url}/plain":
        with pytest.raises(OSError, match="redirects to another page"):
            da.from_zarr(url).compute()
    with pytest.raises(OSError):  # s3fs follows no redirection
        by_library("s3://plain", anon=True).compute()
    places["plain/c/0/0"] = "/moved/plain/c/0/0?signature=1"
    same(da.from_zarr(f"{server.url}/plain")[:5, :3].compute(), 0)
    with pytest.raises(OSError, match="redirects to another page"):  # it does not say NoSuchKey
        da.from_zarr("s3://plain").compute()


def test_a_store_may_allow_no_missing_chunk(server):
    (server.root / "plain/c/0/0").unlink()
    store = zarr.storage.FsspecStore.from_url(f"{server.url}/plain", allowed_exceptions=())
    with pytest.raises(FileNotFoundError):
        da.from_zarr(zarr.open_array(store, mode="r", zarr_format=3)).compute()


def test_status_203_brings_an_object(server):
    server.hook = lambda one: "/c/" in one.key and (203, (server.root / one.key).read_bytes())
    same(da.from_zarr(server.url, "plain").compute(), A)


def test_replicas_may_have_different_tags_for_a_shard(server):
    tags = itertools.count()
    server.hook = lambda request: request.more_headers.update(ETag=str(next(tags)))
    same(da.from_zarr(server.url, "shards").compute(), A)


@pytest.mark.parametrize("version", [2, 3])
@pytest.mark.parametrize("scheme", ["http", "s3"])
def test_a_server_may_have_only_consolidated_metadata(server, scheme, version):
    xr.Dataset({"v": (("y", "x"), A)}).to_zarr(server.root / "b/s", zarr_format=version)
    for name in "zarr.json", ".zarray", ".zattrs":
        (server.root / "b/s/v" / name).unlink(missing_ok=True)
    url, options = ("s3://b/s", {"anon": True}) if scheme == "s3" else (f"{server.url}/b/s", {})
    group = zarr.open_consolidated(url, mode="r", storage_options=options)
    same(da.from_zarr(group["v"]).compute(), A)


@pytest.mark.parametrize("scheme", ["http", "s3"])
def test_the_engine_asks_once_for_all_arrays_of_a_store(server, scheme):
    xr.Dataset({name: (("y", "x"), A) for name in "abcde"}).to_zarr(server.root / "b/s")
    url, options = ("s3://b/s", {"anon": True}) if scheme == "s3" else (f"{server.url}/b/s", {})
    group = zarr.open_consolidated(url, mode="r", storage_options=options)
    server.asked()
    arrays = [da.from_array(array, array.chunks) for _, array in group.arrays()]
    listings = 2 * len(arrays) if scheme == "s3" else 0  # for the records of array and group
    assert len(server.asked()) == 1 + listings
    same(da.stack(arrays).compute(), [A] * 5)
    assert agents(server) == {"tessera"}


def test_two_formats_in_one_directory_are_kept_apart(tmp_path):
    zarr.create_array(tmp_path / "a", data=A, zarr_format=3)
    zarr.create_array(tmp_path / "b", data=A + 1, zarr_format=2)
    shutil.copytree(tmp_path / "b", tmp_path / "a", dirs_exist_ok=True)
    old, new = (zarr.open_array(tmp_path / "a", zarr_format=version) for version in (2, 3))
    x = da.from_zarr(old)
    assert "native reader" in x.explain()
    same(x.compute(), A + 1)
    da.from_array(A + 2).store(old)
    same([old[...], new[...]], [A + 2, A])
    da.from_array(A + 3).to_zarr(old)
    same([old[...], new[...]], [A + 3, A])


@pytest.mark.parametrize("version", [2, 3])
def test_the_engine_reads_the_times_of_zarr_python(server, version):
    times = np.array([5, 6, "NaT", 8, "NaT", "NaT"], "M8[s]")
    zarr.create_array(server.root / "t", data=times, chunks=(2,), zarr_format=version)
    x = by_library(f"{server.url}/t")
    assert "native reader" in x.explain()
    same(x.compute(), times, strict=True)


def test_the_library_reads_a_document_on_a_server_that_the_engine_refuses(server):
    zarr.create_array(server.root / "a", data=A, chunks=(5, 3), zarr_format=2)
    path = server.root / "a/.zarray"
    path.write_text(json.dumps(json.loads(path.read_text()) | {"filters": {}}))
    same(by_library(f"{server.url}/a").compute(), A)


def test_a_damaged_chunk_is_not_left_to_the_library(server):
    zarr.create_array(server.root / "a", data=A, chunks=(5, 3))
    (server.root / "a/c/1/0").write_bytes(b"damaged")
    with pytest.raises(ValueError, match="c/1/0"):
        by_library(f"{server.url}/a").compute()
    assert agents(server) == {"tessera"}


def test_a_zip_store_stays_with_its_file(tmp_path):
    for name, values in ("a.zip", A), ("b.zip", -A):
        with zarr.storage.ZipStore(tmp_path / name, mode="w") as store:
            zarr.create_array(store, data=values)
    with zarr.storage.ZipStore(tmp_path / "a.zip", mode="r") as store:
        array = zarr.open_array(store, mode="r")
        assert "native reader" in da.from_zarr(array).explain()
        os.replace(tmp_path / "b.zip", tmp_path / "a.zip")
        same(da.from_zarr(array).compute(), A)


def test_a_relative_store_is_the_one_that_zarr_python_finds_at_the_compute(tmp_path, monkeypatch):
    for name, values in ("a", A), ("b", -A):
        zarr.create_array(tmp_path / name / "x", data=values)
    monkeypatch.chdir(tmp_path / "a")
    x = da.from_zarr(zarr.open_array("x", mode="r"))
    for folder, values in ("b", -A), (".", A):  # in the last, zarr-python would find no chunks
        monkeypatch.chdir(tmp_path / folder)
        same(x.compute(), values)


def test_a_store_whose_method_was_replaced_is_read_through_it(tmp_path, mocker):
    array = zarr.create_array(tmp_path / "a", data=A)
    spy = mocker.spy(array.store, "get")
    same(da.from_zarr(array).compute(), A)
    assert spy.call_count > 0


def test_a_client_with_handlers_of_events_makes_the_requests(server, mirror):
    array = zarr.open_array("s3://b/a", mode="r")
    array.store.fs._s3.meta.events.register("before-sign.s3", lambda **_: None)
    same(da.from_zarr(array).compute(), A)
    assert agents(server) == {"aiobotocore"}


def test_an_empty_chunk_of_a_shard_is_not_missing(tmp_path):
    values = np.repeat([1, 0, 2, 2], 2)
    zarr.create_array(tmp_path / "a", data=values, chunks=(2,), shards=(4,))
    with zarr.config.set({"array.read_missing_chunks": False}):
        same(da.from_zarr(zarr.open_array(tmp_path / "a")).compute(), values)


def test_a_shuffle_of_size_zero_is_none(tmp_path):
    zarr.create_array(tmp_path, data=A, zarr_format=2, filters=[numcodecs.Shuffle(0)])
    same(da.from_zarr(tmp_path).compute(), A)


def test_a_file_of_fsspec_stays_with_its_file(tmp_path):
    values = np.arange(50_000.0)
    for name, sign in ("a.nc", 1), ("b.nc", -1):
        xr.Dataset({"v": ("x", sign * values)}).to_netcdf(tmp_path / name, engine="h5netcdf")
    options = {"engine": "h5netcdf", "chunks": {}, "chunked_array_type": "tessera"}
    with fsspec.open(tmp_path / "a.nc") as file:
        assert "native reader" in xr.open_dataset(file, **options).v.data.explain()
        os.replace(tmp_path / "b.nc", tmp_path / "a.nc")
        same(xr.open_dataset(file, **options).v, values)


if mode.is_dask:

    @pytest.mark.any_dask
    def test_dasks_functions_follow_the_libraries(server, mirror, monkeypatch, tmp_path):
        x = dask.array.from_zarr("s3://b", "a")
        monkeypatch.setenv("AWS_ENDPOINT_URL", mirror.url)  # fsspec reuses its file system
        with zarr.config.set({"array.write_empty_chunks": True}):
            (x * 0).to_zarr("s3://b/zeros")
        written = zarr.open_array(server.root / "b/zeros")
        assert written.nchunks_initialized == x.npartitions
        assert (agents(server), mirror.log) == ({"tessera"}, [])
        assert "native reader" in dask.array.from_zarr(server.root / "b/a").explain()
