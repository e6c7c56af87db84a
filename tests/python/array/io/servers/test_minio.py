# SPDX-License-Identifier: Apache-2.0
"""Zarr on a real S3 server, MinIO, which runs on loopback. scripts/test-programs.sh installs it."""

import os
import shutil
import socket
import subprocess
import urllib.request

import numpy as np
import pytest
import tessera.array as da
from cuts import same
from daemons import PATIENCE, Daemons, until
from programs import find_program
from tessera.distributed import Client
from test_buckets import AWKWARD
from test_zarr import A

KEY, SECRET, REGION = "tessera", "made/up+secret", "eu-west-3"
pytestmark = [pytest.mark.minio, pytest.mark.filterwarnings("ignore::UserWarning")]


def free_address():
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return f"127.0.0.1:{probe.getsockname()[1]}"


def is_ready(url):
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    try:
        with opener.open(f"{url}/minio/health/cluster", timeout=PATIENCE):
            return True
    except OSError:
        return False


@pytest.fixture(scope="module")
def minio(tmp_path_factory):
    """The server's address, and the directory of its bucket "data"."""
    room, address = tmp_path_factory.mktemp("minio"), free_address()
    (room / "disk/data").mkdir(parents=True)
    environment = {
        "HOME": str(room),
        "MINIO_ROOT_USER": KEY,
        "MINIO_ROOT_PASSWORD": SECRET,
        "MINIO_SITE_REGION": REGION,
        "MINIO_UPDATE": "off",
        "MINIO_BROWSER": "off",
        "MINIO_DRIVE_SYNC": "off",
        "MINIO_CI_CD": "on",  # allocates less memory in advance
    }
    words = [find_program("minio"), "server", "--quiet", "--address", address, room / "disk"]
    with subprocess.Popen(words, env=environment, stdout=subprocess.DEVNULL) as process:
        try:
            until(lambda: process.poll() is not None or is_ready(f"http://{address}"))
            assert process.poll() is None
            yield f"http://{address}", room / "disk/data"
        finally:
            process.kill()


@pytest.fixture
def bucket(minio, tmp_path, monkeypatch):
    """Keys are in the profile "lab" alone, and the region is left to be found."""
    for name in list(os.environ):
        if name.startswith("AWS_") or name.lower().endswith("_proxy"):
            monkeypatch.delenv(name)
    monkeypatch.setenv("AWS_EC2_METADATA_DISABLED", "true")
    monkeypatch.setenv("AWS_ENDPOINT_URL", minio[0])
    monkeypatch.setenv("HOME", str(tmp_path))
    (tmp_path / ".aws").mkdir()
    (tmp_path / ".aws/credentials").write_text(
        f"[lab]\naws_access_key_id = {KEY}\naws_secret_access_key = {SECRET}\n"
        f"[wrong]\naws_access_key_id = {KEY}\naws_secret_access_key = other\n"
    )
    return minio[1]


def objects_in(folder):
    return sorted(str(path.parent.relative_to(folder)) for path in folder.rglob("xl.meta"))


def test_signing_with_awkward_names(bucket):
    lab = {"profile": "lab"}
    for name in AWKWARD:
        da.to_zarr(A, f"s3://data/year=1 é/{name}", None, lab, chunks=(5, 3), shards=(10, 6))
    assert sorted(os.listdir(bucket / "year=1 é")) == sorted(AWKWARD)
    # A group that is made afterwards, and not at the root, knows its members only from a listing.
    da.to_zarr_group("s3://data/other", "g", lab)
    shutil.copytree(bucket / "other/g/zarr.json", bucket / "year=1 é/zarr.json")
    store = da.open_store("s3://data/year=1 é", storage_options=lab)
    assert list(store) == sorted(AWKWARD)
    for name in store:
        same(store[name].array()[3:], A[3:])
    for options, words in (({"profile": "wrong"}, "SignatureDoesNotMatch"), ({}, "not signed")):
        with pytest.raises(PermissionError, match=words):
            da.from_zarr("s3://data/year=1 é", "a b", options)
    with pytest.raises(OSError, match="NoSuchBucket"):
        da.from_zarr("s3://absent/a", storage_options=lab)


@pytest.mark.thorough
def test_more_keys_than_a_page_has(bucket, monkeypatch):
    monkeypatch.setenv("AWS_PROFILE", "lab")
    a = np.arange(1, 1011)
    da.to_zarr(a, "s3://data/many &+", chunks=1)
    assert len(objects_in(bucket / "many &+")) == a.size + 1
    same(da.from_zarr("s3://data/many &+"), a)
    da.to_zarr(-a[:2], "s3://data/many &+", chunks=1, overwrite=True)
    assert objects_in(bucket / "many &+") == ["c/0", "c/1", "zarr.json"]
    same(da.from_zarr("s3://data/many &+"), -a[:2])


def test_workers_sign_with_their_own_profile(bucket, tmp_path):
    lab = {"profile": "lab"}
    with Daemons(tmp_path) as daemons:
        daemons.scheduler()
        daemons.environment["AWS_PROFILE"] = "lab"
        for _ in range(2):
            daemons.worker("--allow-url", "s3://data/shared")
        with Client(daemons.file, timeout=PATIENCE):
            da.from_array(A, 3).to_zarr("s3://data/shared", "a", lab)
            same(da.from_zarr("s3://data/shared", "a", lab, chunks=3), A)
            with pytest.raises(PermissionError, match="--allow-url"):
                da.to_zarr(A, "s3://data/private", "a", lab)
    same(da.from_zarr("s3://data/shared", "a", lab), A)


def test_a_large_object_is_uploaded_in_parts(bucket, tmp_path, monkeypatch):
    monkeypatch.setenv("AWS_PROFILE", "lab")
    (tmp_path / ".aws/config").write_text("[profile lab]\ns3 =\n  multipart_threshold = 6MB\n")
    a = np.random.default_rng(0).integers(256, size=9 * 2**20, dtype="u1")
    da.to_zarr(a, "s3://data/large é", chunks=-1, codecs=None)
    sizes = [path.stat().st_size >> 20 for path in sorted((bucket / "large é").rglob("part.*"))]
    assert sizes == [8, 1]
    same(da.from_zarr("s3://data/large é"), a)


def test_signatures_can_cover_the_content(bucket, tmp_path, monkeypatch):
    """The server compares the signed hash with that of the content."""
    monkeypatch.setenv("AWS_PROFILE", "lab")
    (tmp_path / ".aws/config").write_text("[profile lab]\ns3 =\n  payload_signing_enabled = true\n")
    da.to_zarr(A, "s3://data/signed", chunks=4)
    same(da.from_zarr("s3://data/signed"), A)
