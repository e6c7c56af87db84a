# SPDX-License-Identifier: Apache-2.0
"""Zarr by HTTP and S3, and what workers are allowed. Every address is that of the test's server."""

import itertools
import os
import shutil
import ssl
import subprocess
import threading

import h5py
import numpy as np
import pytest
import tessera.array as da
import zarr
from cuts import same
from daemons import PATIENCE, Daemons
from object_server import Server
from tessera.distributed import Client
from test_zarr import A, equal

pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")
KEYS = {
    "AWS_ACCESS_KEY_ID": "TESTKEY",
    "AWS_SECRET_ACCESS_KEY": "made/up:secret",
    "AWS_SESSION_TOKEN": "token",
}


@pytest.fixture
def server(tmp_path, monkeypatch):
    for name in list(os.environ):
        if name.startswith(
            ("AWS_", "CURL_", "SSL_", "REQUESTS_", "FSSPEC_")
        ) or name.lower().endswith("_proxy"):
            monkeypatch.delenv(name)
    monkeypatch.setenv("AWS_EC2_METADATA_DISABLED", "true")
    monkeypatch.setenv("HOME", str(tmp_path))
    with Server(tmp_path / "served") as server:
        monkeypatch.setenv("AWS_ENDPOINT_URL", server.url)
        monkeypatch.setenv("STORAGE_EMULATOR_HOST", server.url)
        da.to_zarr(A, server.root / "plain", chunks=(5, 3), codecs=None)
        da.to_zarr(A, server.root / "shards", chunks=(5, 3), shards=(10, 12), codecs=None)
        yield server


@pytest.mark.parametrize("version", [2, 3])
def test_consolidated_metadata_is_all_that_is_fetched(server, version):
    zarr.create_array(server.root / "s", name="g/a b", data=A, zarr_format=version)
    same(da.from_zarr(f"{server.url}/s/", "g/a b"), A)
    with pytest.raises(ValueError, match="consolidated"):
        list(da.open_store(f"{server.url}/s"))
    zarr.consolidate_metadata(server.root / "s")
    store = da.open_store(f"{server.url}/s")
    server.asked()
    x = store["g"]["a b"].array()
    assert (list(store), list(store["g"]), server.asked()) == (["g"], ["a b"], [])
    same(x, A)


@pytest.mark.parametrize("version", [2, 3])
@pytest.mark.parametrize("reader", ["native", "zarr-python"])
def test_consolidated_metadata_can_be_ignored(server, version, reader):
    import xarray as xr

    path = server.root / "bucket/s"
    for group in (None, "g"):
        xr.Dataset({"a": ("x", [1, 2])}).to_zarr(path, mode="a", group=group, zarr_format=version)
    zarr.consolidate_metadata(path, path="g")
    for group in (None, "g"):
        xr.Dataset({"a": ("x", [3])}).to_zarr(path, group=group, append_dim="x", consolidated=False)
        xr.Dataset({"b": ("x", [4, 5, 6])}).to_zarr(path, mode="a", group=group, consolidated=False)
    where = (
        "s3://bucket/s"
        if reader == "native"
        else zarr.storage.WrapperStore(zarr.storage.LocalStore(path))
    )
    options = {"storage_options": {"anon": True}} if reader == "native" else {}
    store = da.open_store(where, consolidated=False, **options)
    assert (store.members, store["g"].members, store["a"].shape) == (
        ("a", "b", "g"),
        ("a", "b"),
        (3,),
    )
    for group in (None, "g"):
        ours = xr.open_dataset(where, engine="tessera", group=group, consolidated=False, **options)
        xr.testing.assert_identical(ours, xr.open_zarr(path, group=group, consolidated=False))


def test_a_part_touches_its_chunks_alone_and_ranges_are_merged(server):
    plain, shards = (da.from_zarr(server.url, name) for name in ("plain", "shards"))
    server.asked()
    same((plain * 2).T[4, 7], A[7, 4] * 2)
    assert server.asked() == [("plain/c/1/1", None), ("plain/zarr.json", None)]
    same(plain[:, :9], A[:, :9])
    assert len(server.asked()) == 7
    same(shards[7, 4:8], A[7, 4:8])
    assert [one for _, one in server.asked()] == ["bytes=-132", "bytes=300-419", None]
    same(shards[:, 0], A[:, 0])
    assert [one for _, one in server.asked()] == ["bytes=-132", "bytes=0-299", None]


def test_requests_are_under_way_together(server):
    all_eight = itertools.repeat(threading.Barrier(8), 8)
    server.faults = {f"plain/c/{i}/{j}": all_eight for i in range(2) for j in range(4)}
    same(da.from_zarr(server.url, "plain", {"timeout": PATIENCE}), A)
    assert sum("/c/" in key for key, _ in server.asked()) == 8


@pytest.mark.parametrize(
    "fault", [500, 429, "cut", "silent", "shifted", "short", "long", "whole", "replaced"]
)
def test_a_fault_that_passes_does_no_harm(server, fault):
    server.faults["shards/c/0/0"] = iter(
        [fault, fault] if fault == "whole" else [fault, None, fault]
    )
    same(da.from_zarr(server.url, "shards")[5:], A[5:])


def test_a_server_that_stalls_is_given_up(server):
    server.faults["plain/zarr.json"] = itertools.repeat("stall")
    with pytest.raises(OSError, match=r"stalled \(attempt 2\)"):
        da.from_zarr(f"{server.url}/plain", storage_options={"timeout": 0.05, "attempts": 2})


@pytest.mark.parametrize(
    ("fault", "error"),
    [
        (503, OSError),
        ("cut", OSError),
        (403, PermissionError),
        ("short", ValueError),
        ("long", ValueError),
    ],
)
def test_a_fault_that_stays_is_an_error_with_the_key(server, fault, error):
    server.faults["plain/c/1/2"] = itertools.repeat(fault)
    with pytest.raises(error, match="plain: c/1/2"):
        da.from_zarr(server.url, "plain", {"attempts": 1}).compute()


@pytest.mark.parametrize("code", [404, 403])
def test_not_found_is_fill_while_the_array_is_there(server, code):
    server.code_of_missing = code
    x = da.from_zarr("s3://plain", storage_options={"forbidden_is_missing": code == 403})
    shutil.rmtree(server.root / "plain/c/1")
    same(x, np.vstack([A[:5], 0 * A[5:]]))
    shutil.rmtree(server.root / "plain")
    with pytest.raises(OSError, match="is gone"):
        x.compute()


def test_an_address_that_may_hold_a_secret_is_refused_and_not_repeated(server):
    for url in (
        server.url.replace("//", "//me:secret@"),
        f"{server.url}/a?secret",
        f"{server.url}/a/%2E./b",
    ):
        with pytest.raises(ValueError, match="no user, query") as raised:
            da.from_zarr(url)
        assert "secret" not in str(raised.value)
    assert server.asked() == []


def test_signed_reading_and_writing(server):
    url, server.keys = "s3://signed/year=1 é", tuple(KEYS.values())
    options = dict(zip(("key", "secret", "token"), server.keys, strict=True))
    da.to_zarr(A / 2, url, "a", options)
    da.to_zarr(A, url, "a", options, overwrite=True, chunks=2, shards=4)
    da.to_zarr(A * 0, url, "a", options, append_axis=0)
    equal(zarr.open_consolidated(server.root / "signed/year=1 é")["a"][...], np.vstack([A, A * 0]))
    da.from_zarr(url, "a", options)[::-1].to_zarr(url, "a", options, overwrite=True)
    same(da.from_zarr(url, "a", options)[10:], A[::-1])
    for wrong in ({"anon": True}, {"secret": "wrong", "forbidden_is_missing": True}):
        with pytest.raises(PermissionError, match="403 SignatureDoesNotMatch"):
            da.from_zarr(url, "a", options | wrong)


def secure_server(root, name):
    """A server with a certificate for `name` that it has signed itself, and that file."""
    key, certificate = root / "key.pem", root / "certificate.pem"
    words = "openssl req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -subj /CN=test"
    files = ["-keyout", key, "-out", certificate]
    subprocess.run([*words.split(), "-addext", f"subjectAltName={name}", *files], check=True)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(certificate, key)
    return Server(root, tls), str(certificate)


@pytest.mark.sample(1)
@pytest.mark.parametrize(
    "variable", ["AWS_CA_BUNDLE", "CURL_CA_BUNDLE", "SSL_CERT_FILE", "REQUESTS_CA_BUNDLE"]
)
def test_tls_with_a_certificate_that_is_trusted(server, monkeypatch, variable):
    secure, certificate = secure_server(server.root, "IP:127.0.0.1")
    with secure:
        monkeypatch.setenv("AWS_ENDPOINT_URL", secure.url)
        with pytest.raises(PermissionError, match=r"certificate.*CURL_CA_BUNDLE"):
            da.from_zarr("s3://plain")
        assert secure.asked() == []
        monkeypatch.setenv(variable, certificate)
        da.from_zarr("s3://shards")[3:].to_zarr("s3://written")
    equal(zarr.open(server.root / "written")[...], A[3:])


@pytest.mark.parametrize("variable", ["SSL_CERT_DIR", "REQUESTS_CA_BUNDLE"])
def test_tls_with_a_directory_of_certificates(server, tmp_path, monkeypatch, variable):
    secure, certificate = secure_server(server.root, "IP:127.0.0.1")
    (folder := tmp_path / "trusted").mkdir()
    shutil.copy(certificate, folder)
    subprocess.run(["openssl", "rehash", folder], check=True)
    monkeypatch.setenv(variable, str(folder))
    with secure:
        same(da.from_zarr(secure.url, "plain"), A)


def test_tls_trusts_the_file_of_the_wheel_unless_another_is_named(server, tmp_path, monkeypatch):
    secure, certificate = secure_server(server.root, "IP:127.0.0.1")
    monkeypatch.setenv("_TESSERA_CERTIFICATES", certificate)
    monkeypatch.setenv("REQUESTS_CA_BUNDLE", str(tmp_path / "absent.pem"))
    with secure:
        same(da.from_zarr(secure.url, "plain"), A)
        monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "absent.pem"))
        with pytest.raises(OSError, match=r"absent\.pem"):
            da.from_zarr(secure.url, "plain")


def test_tls_refuses_the_certificate_of_another_host(server, monkeypatch):
    secure, certificate = secure_server(server.root, "DNS:other.invalid")
    monkeypatch.setenv("CURL_CA_BUNDLE", certificate)
    with secure, pytest.raises(PermissionError, match="subject name"):
        da.from_zarr(secure.url, "plain")


def test_no_redirection_leads_out_of_tls(server, monkeypatch):
    secure, certificate = secure_server(server.root, "IP:127.0.0.1")
    monkeypatch.setenv("CURL_CA_BUNDLE", certificate)
    shutil.copy(server.root / "plain/c/0/0", server.root / "moved")
    with secure:
        secure.faults["plain/c/0/0"] = itertools.repeat(302)
        x = da.from_zarr(secure.url, "plain", {"attempts": 1})
        same(x, A)
        secure.moved_to = server.url
        with pytest.raises(OSError, match="c/0/0"):
            x.compute()
    assert server.asked() == []


def test_workers_ask_allowed_addresses_alone_with_keys_of_their_own(server, tmp_path):
    shutil.copytree(server.root / "plain", server.root / "plain2")
    shutil.copy(server.root / "plain/c/0/0", server.root / "moved")
    server.faults["plain/c/0/0"] = itertools.repeat(302)
    same(da.from_zarr(server.url, "plain"), A)
    with Daemons(tmp_path) as daemons:
        daemons.environment |= KEYS
        daemons.scheduler()
        daemons.worker("--allow-url", f"{server.url}/plain", "--allow-url", "s3://shards/")
        with Client(daemons.file, timeout=PATIENCE):
            near, x = da.from_zarr(server.url, "plain2"), da.from_zarr(server.url, "plain")
            signed = da.from_zarr(
                "s3://shards", storage_options={"key": "CLIENT", "secret": "other"}
            )
            server.asked()
            same(x[5:], A[5:])
            with pytest.raises(PermissionError, match="--allow-url"):
                near.compute()
            with pytest.raises(OSError, match="302"):
                x.compute()
            assert all(
                key.startswith("plain/") and "Authorization" not in headers
                for key, headers in server.log
            )
            server.keys = tuple(KEYS.values())
            same(signed, A)


def test_allowed_directories_hold_for_stores_and_their_links(server, tmp_path):
    inside, outside = tmp_path / "in", server.root
    da.to_zarr(0 * A, inside / "linked", chunks=(5, 3), codecs=None)
    (inside / "linked/c").symlink_to(outside / "plain/c")
    with h5py.File(outside / "a.h5", "w") as file:
        file.create_dataset("a", data=A, chunks=(5, 5))
    with h5py.File(inside / "a.h5", "w") as file:
        file.create_dataset("a", data=A, compression="gzip")
        file.create_dataset("raw", data=A, external=str(outside / "raw"))
        file["link"] = h5py.ExternalLink(str(outside / "a.h5"), "a")
    with Daemons(tmp_path) as daemons:
        daemons.scheduler()
        for _ in range(2):
            daemons.worker("--allow-path", inside)
        with Client(daemons.file, timeout=PATIENCE):
            same(
                da.from_hdf5(inside / "a.h5", "a", 3).to_zarr(
                    inside / "z", shards=6, return_stored=True
                ),
                A,
            )
            for refused in (
                da.from_zarr(outside / "plain"),
                da.from_zarr(inside / "linked"),
                da.from_zarr(server.url, "plain"),
                da.from_hdf5(inside / "a.h5", "link"),
                da.from_hdf5(inside / "a.h5", "raw"),
                da.from_raw(outside / "raw", "i4", 3),
            ):
                with pytest.raises(PermissionError):
                    refused.compute()
            for a in (-A, 0 * A):
                with pytest.raises(PermissionError):
                    da.to_zarr(a, inside / "linked", region=())
    same(da.from_zarr(outside / "plain"), A)
