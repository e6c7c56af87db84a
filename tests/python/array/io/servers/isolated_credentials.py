# SPDX-License-Identifier: Apache-2.0
"""Private buckets, with botocore and google-auth against mocks. Run it with run.sh --isolated."""

import json
import os
import pathlib
import signal
import sys
import threading
import warnings

import aiohttp
import fsspec
import numpy as np
import pytest
import tessera.array as da
import zarr
from cuts import same
from daemons import PATIENCE, Daemons, until
from object_server import Server
from platforms import SECRET, Platform, assert_isolated, service_account, traces
from tessera.distributed import Client
from test_servers import server  # noqa: F401
from test_zarr import A, equal

# ruff: noqa: F811
pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")
SOURCES = [name for name in vars(Platform) if name.startswith(("s3_", "gs_"))]
OPTIONS = {"key": "KEY99", "secret": SECRET, "token": f"{SECRET}-KEY99"}
HEADERS = {"headers": {"Authorization": f"Bearer {SECRET}-KEY99"}}


@pytest.fixture
def platform(server, tmp_path, monkeypatch):
    assert_isolated()
    for name in list(os.environ):
        if name.startswith(("GOOGLE_", "CLOUDSDK_", "GCE_")):
            monkeypatch.delenv(name)
    return Platform(server, tmp_path)


@pytest.fixture
def use(platform, monkeypatch):
    def select(source):
        for name, value in getattr(platform, source)().items():
            monkeypatch.setenv(name, value)
        return source[:2]

    return select


@pytest.mark.parametrize("source", SOURCES)
def test_each_source_is_asked_once_and_read_natively(server, platform, use, source):
    x = da.from_zarr(f"{(scheme := use(source))}://plain")
    assert "native reader" in x.explain()
    same(x, A)
    if scheme == "s3":
        (-x).to_zarr("s3://b")
        equal(zarr.open(server.root / "b")[...], -A)
    assert platform.used == {platform.issued} == {1}


def test_a_service_account_in_the_call_reads_but_does_not_write(platform, tmp_path, monkeypatch):
    monkeypatch.setitem(sys.modules, "gcsfs", None)
    options = {"token": service_account(tmp_path / "key", platform.url), "project": "lab"}
    same(da.from_zarr("gs://shards", None, options), A)
    with pytest.raises(PermissionError, match="gcsfs"):
        da.to_zarr(A, "gs://b", None, options)
    with pytest.raises(PermissionError, match=r"not signed.*DefaultCredentialsError"):
        da.from_zarr("gs://shards")


def test_public_and_anonymous_reads_ask_no_service(server, platform, use):
    use("s3_instance")
    with pytest.raises(PermissionError, match="not signed"):
        da.from_zarr("s3://plain", None, {"anon": True})
    server.hook = lambda request: None
    same(da.from_zarr("s3://plain"), A)
    assert not any(key.startswith("latest/") for key, _ in server.asked())


def test_a_forbidden_chunk_is_not_missing_before_keys_were_tried(server, platform, use):
    use("s3_instance")
    server.hook = lambda request: not request.key.endswith("zarr.json") and platform(request)
    same(da.from_zarr("s3://plain", None, {"forbidden_is_missing": True}), A)


@pytest.mark.parametrize("source", ["s3_container", "gs_service_account"])
def test_credentials_are_renewed_without_a_refusal(platform, use, source):
    platform.seconds = 3
    x = da.from_zarr(f"{use(source)}://plain")
    until(lambda: x[0, 0].compute() is not None and len(platform.used) > 1)
    assert platform.refused == 0


def expire_at(server, platform, *keys):
    """Ends all credentials at the first request for each of `keys`."""
    left = set(keys)

    def hook(request):
        if request.key in left:
            left.remove(request.key)
            platform.first_valid = platform.issued + 1
        return platform(request)

    server.hook = hook


@pytest.mark.parametrize("source", ["s3_container", "gs_service_account"])
def test_credentials_that_end_during_a_compute_are_renewed_once(server, platform, use, source):
    da.to_zarr(a := np.arange(1, 61), server.root / "b", chunks=1)
    expire_at(server, platform, "b/c/20")
    same(da.from_zarr(f"{use(source)}://b", None, {"attempts": 1}, 1), a)
    assert platform.refused > 0 and platform.issued == 2


def test_a_failed_renewal_gives_no_fill_values_and_is_tried_again(platform, use):
    x = da.from_zarr(f"{use('s3_container')}://plain", None, {"forbidden_is_missing": True})
    platform.first_valid, platform.answer = 2, lambda: (200, b"{}")
    with pytest.raises(PermissionError, match=r"ExpiredToken.*not renewed") as raised:
        x.compute()
    assert SECRET not in str(raised.value)
    platform.answer = None
    same(x, A)


def test_failures_are_named_without_secrets(platform, use, monkeypatch, capfd):
    def refusal():
        with pytest.raises(PermissionError, match="not signed") as raised:
            da.from_zarr("s3://plain")
        assert SECRET not in str(raised.value) + "".join(capfd.readouterr())
        return str(raised.value)

    use("s3_container")
    keys = platform.issue() | {"Token": f"{SECRET}\nx: y"}
    platform.answer = lambda: (200, json.dumps(keys).encode())
    assert "malformed" in refusal()
    platform.file(".aws/config", f"[default]\ncredential_process=sh -c 'echo {SECRET} >&2; exit 1'")
    assert "credential_process: botocore reports CredentialRetrievalError" in refusal()
    lacking = pathlib.Path(platform.file("lacking/botocore.py", "")).parent
    monkeypatch.setenv("PYTHONPATH", str(lacking), prepend=os.pathsep)
    assert "need the package botocore" in refusal()
    for program in ("false", str(lacking / "absent")):
        monkeypatch.setenv("TESSERA_PYTHON", program)
        assert "TESSERA_PYTHON" in refusal()


def test_a_signal_ends_the_wait_for_credentials(platform, use):
    def interrupt(number, frame):
        raise InterruptedError("signal")

    def hang():
        os.kill(os.getpid(), signal.SIGUSR1)
        is_over.wait(PATIENCE)

    is_over, platform.answer = threading.Event(), hang
    before = signal.signal(signal.SIGUSR1, interrupt)
    try:
        with pytest.raises(InterruptedError, match="signal"):
            da.from_zarr(f"{use('s3_process')}://plain")
    finally:
        signal.signal(signal.SIGUSR1, before)
        is_over.set()
    platform.answer = None
    same(da.from_zarr("s3://plain"), A)


def test_local_workers_get_the_options_of_a_call(server, platform, tmp_path, capfd):
    with (
        Server(server.root) as other,
        Client(n_workers=1, threads_per_worker=1, allow_pickle=True) as client,
    ):
        other.hook, options = platform, OPTIONS | {"endpoint_url": other.url}
        with warnings.catch_warnings(action="error", category=UserWarning):
            x = da.from_zarr("s3://plain", None, options)
            y = da.from_zarr(f"{other.url}/plain", None, HEADERS)
        (x + y).to_zarr("s3://b", None, options)
        equal(client.submit(lambda lazy: lazy.compute(), x + y).result(PATIENCE), A + A)
        for url, own in (
            ("s3://plain", options | {"region_name": "eu-west-3"}),
            (f"{other.url}/plain", HEADERS),
        ):
            same(client.submit(da.from_zarr, url, None, own).result(PATIENCE), A)
        assert server.asked() == []
        account = {"token": service_account(tmp_path / "key", server.url)}
        same(da.from_zarr("gs://plain", None, account), A)
        seen = traces(pathlib.Path(client.cluster.scheduler_file).parent)
    assert "tessera-worker" in seen and SECRET not in seen + "".join(capfd.readouterr())
    equal(zarr.open(server.root / "b")[...], A + A)


@pytest.fixture
def journaled(platform, tmp_path, capfd):
    """Daemons whose journal, logs and command lines are searched for secrets afterwards."""
    (room := tmp_path / "room").mkdir()
    with Daemons(room) as daemons:
        daemons.scheduler("--journal", room / "journal", "--log-level", "debug")
        yield daemons
        seen = traces(room) + daemons.tessera("status", "--json") + "".join(capfd.readouterr())
    assert "/plain" in seen and SECRET not in seen


def test_other_workers_use_and_renew_their_own_credentials(server, platform, journaled):
    journaled.environment |= platform.s3_container()
    journaled.worker("--allow-url", "s3://plain", "--allow-url", "s3://b", "--log-level", "debug")
    expire_at(server, platform, "b/c/1/1")
    with Client(journaled.file, timeout=PATIENCE):
        with pytest.warns(UserWarning, match="not sent to a cluster"):
            x = da.from_zarr("s3://plain", None, OPTIONS)
        (-x).to_zarr("s3://b", None, OPTIONS, chunks=(5, 3))
    equal(zarr.open(server.root / "b")[...], -A)
    assert platform.used == {1, 2, 99}


def test_the_keys_of_a_file_system_stay_out_of_a_journal(server, platform, journaled):
    journaled.worker("--allow-pickle")
    system, url = fsspec.filesystem("http", **HEADERS), f"{server.url}/plain"
    with Client(journaled.file, timeout=PATIENCE, allow_pickle=True) as client:
        with pytest.warns(UserWarning, match="has a journal"):
            sent = client.submit(lambda: system.storage_options)
        assert sent.result(PATIENCE) == {"headers": {}}
        for x in (da.from_zarr(url, None, HEADERS), da.from_zarr(system.get_mapper(url))):
            with pytest.raises(aiohttp.ClientResponseError):
                x.compute()
