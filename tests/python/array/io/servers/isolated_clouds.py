# SPDX-License-Identifier: Apache-2.0
"""Programs for Dask on MinIO, Azurite and fake-gcs-server. `scripts/check.sh cloud` runs this."""

import base64
import contextlib
import json
import os
import pathlib
import socket
import subprocess
import uuid
from types import SimpleNamespace

import dask.array as da
import folders
import fsspec
import h5py
import numpy as np
import pytest
import xarray
import zarr
from daemons import PATIENCE, Daemons, until
from dask.distributed import Client
from numpy.testing import assert_array_equal
from object_server import Server
from platforms import ROLE, Platform, assert_isolated, traces
from tessera.array import open_store
from test_minio import KEY, REGION, SECRET, free_address, minio  # noqa: F401

# ruff: noqa: F811
pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")
SERVERS = folders.SOURCE / "build/cloud-servers"
A = np.arange(1.0, 25).reshape(4, 6)
assert_isolated()


@contextlib.contextmanager
def running(words, port, **options):
    def is_listening():
        assert process.poll() is None
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", int(port))) == 0

    with subprocess.Popen(words, stdout=subprocess.DEVNULL, **options) as process:
        try:
            until(is_listening)
            yield
        finally:
            process.kill()


# A cloud has the `variables` that locate it, and credentials as `options` and as a `platform`.


@pytest.fixture(scope="module")
def s3(minio, tmp_path_factory):
    """The profile assumes a role through MinIO's token service, with keys from a program."""
    room = tmp_path_factory.mktemp("s3")
    keys = {"Version": 1, "AccessKeyId": KEY, "SecretAccessKey": SECRET}
    (room / "keys").write_text(json.dumps(keys))
    (room / "config").write_text(
        f"[default]\nrole_arn={ROLE}\nsource_profile=base\n"
        f"[profile base]\ncredential_process=cat {room}/keys\n"
    )
    return SimpleNamespace(
        variables={"AWS_ENDPOINT_URL": minio[0], "AWS_DEFAULT_REGION": REGION},
        options={"key": KEY, "secret": SECRET},
        platform={"AWS_CONFIG_FILE": str(room / "config")},
        secret=SECRET,
    )


@pytest.fixture(scope="module")
def gs(tmp_path_factory):
    """fake-gcs-server accepts any token; isolated_credentials.py checks those."""
    room, address = tmp_path_factory.mktemp("gs"), free_address()
    (room / "seed/data").mkdir(parents=True)
    host, port = address.split(":")
    words = [SERVERS / "bin/fake-gcs-server", "-scheme=http", "-backend=memory", "-log-level=error"]
    words += [f"-host={host}", f"-port={port}", f"-public-host={address}", f"-data={room}/seed"]
    with running([*words, f"-external-url=http://{address}"], port), Server(room) as tokens:
        platform = Platform(tokens, room).gs_service_account()
        yield SimpleNamespace(
            variables={
                "STORAGE_EMULATOR_HOST": f"http://{address}",
                "GCSFS_EXPERIMENTAL_ZB_HNS_SUPPORT": "false",  # which needs gRPC
            },
            options={"token": json.loads((room / "key").read_text())},
            platform=platform,
            secret="PRIVATE KEY",
        )


@pytest.fixture(scope="module")
def az(tmp_path_factory):
    host, port = free_address().split(":")
    key = base64.b64encode(b"a made-up key for Azurite").decode()
    words = [SERVERS / "node_modules/.bin/azurite-blob", "--blobHost", host, "--blobPort", port]
    words += ["--inMemoryPersistence", "--disableTelemetry", "--skipApiVersionCheck", "--silent"]
    text = f"AccountName=lab;AccountKey={key};BlobEndpoint=http://{host}:{port}/lab"
    environment = os.environ | {"AZURITE_ACCOUNTS": f"lab:{key}"}
    with running(words, port, env=environment, cwd=tmp_path_factory.mktemp("az")):
        fsspec.filesystem("az", connection_string=text).mkdir("data")
        yield SimpleNamespace(
            variables={},
            options={"connection_string": text},
            platform={"AZURE_STORAGE_CONNECTION_STRING": text},
            secret=key,
        )


@pytest.fixture(scope="module")
def abfs(az):
    return az


@contextlib.contextmanager
def computing(place, cloud, room):
    with Daemons(room) as daemons, contextlib.ExitStack() as stack:
        if place == "local":
            client = stack.enter_context(Client(n_workers=1, dashboard_address=None))
            room = pathlib.Path(client.cluster.scheduler_file).parent
        elif place == "separate":
            daemons.scheduler("--journal", room / "journal")
            daemons.environment |= cloud.platform
            daemons.worker("--allow-pickle")
            stack.enter_context(Client(daemons.file, timeout=PATIENCE))
        yield
        assert cloud.secret not in traces(room)


def use_arrays(url, options):
    da.from_array(A, 3).to_zarr(url, storage_options=options)
    assert_array_equal(zarr.open_array(url, mode="r", storage_options=options)[...], A)
    x = da.from_zarr(url, storage_options=options)
    (-x).to_zarr(url, storage_options=options, overwrite=True)
    assert_array_equal(da.from_zarr(url, storage_options=options).compute(), -A)
    return "native reader" in x.explain()


def use_datasets(url, options):
    expected = xarray.Dataset({"t": (("y", "x"), A)}, {"x": np.arange(6)})
    expected.chunk(3).to_zarr(url, storage_options=options, consolidated=False)
    # Without Tessera too, adlfs keeps the empty listing that xarray saw before it wrote.
    fsspec.get_filesystem_class("az").clear_instance_cache()
    for engine in ("zarr", "tessera"):
        found = xarray.open_dataset(url, engine=engine, chunks={}, storage_options=options)
        xarray.testing.assert_identical(found.compute(), expected)
    da.from_array(A).to_zarr(url, "u", storage_options=options)
    assert open_store(url, storage_options=options).members == ("t", "u", "x")


def use_a_file(url, options, path):
    with h5py.File(path, "w") as file:
        file["a"] = A
    fsspec.url_to_fs(url, **options or {})[0].pipe(url, path.read_bytes())
    assert_array_equal(da.from_hdf5(url, "a", 3, storage_options=options).compute(), A)


@pytest.mark.parametrize("place", ["embedded", "local", "separate"])
@pytest.mark.parametrize(
    ("scheme", "source"),
    [(scheme, "options") for scheme in ("s3", "gs", "az")]
    + [(scheme, "platform") for scheme in ("s3", "gs", "abfs")],
)
def test_writing_and_reading(request, monkeypatch, tmp_path, capfd, scheme, source, place):
    for name in list(os.environ):
        is_cloudy = name.startswith(("AWS_", "AZURE_", "GOOGLE_")) and "METADATA" not in name
        if is_cloudy or name.lower().endswith("_proxy"):
            monkeypatch.delenv(name)
    cloud = request.getfixturevalue(scheme)
    options, variables = (cloud.options, {}) if source == "options" else (None, cloud.platform)
    for name, value in (cloud.variables | variables | {"HOME": str(tmp_path)}).items():
        monkeypatch.setenv(name, value)
    url = f"{scheme}://data/{uuid.uuid4()}"
    with computing(place, cloud, tmp_path):
        is_native = use_arrays(f"{url}/array", options)
        use_datasets(f"{url}/dataset", options)
        use_a_file(f"{url}/a.h5", options, tmp_path / "a.h5")
    assert is_native == (scheme == "s3" or (scheme, source) == ("gs", "platform"))
    assert cloud.secret not in "".join(capfd.readouterr())
