# SPDX-License-Identifier: Apache-2.0
"""fsspec's configuration decides where requests go. Every address is that of a test's server."""

import json
import os
import pickle
import subprocess
import sys

import fsspec.config
import numpy as np
import pytest
import tessera.array as da
import xarray as xr
import zarr
from cuts import same
from daemons import PATIENCE
from object_server import Server
from tessera._runtime import fsspec_config
from tessera.distributed import Client
from test_servers import server  # noqa: F401
from test_zarr import A, equal

# ruff: noqa: F811
pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")


@pytest.fixture
def lab(server, tmp_path, monkeypatch):
    """A second server, which only the configuration names. `server` is the default endpoint."""
    with Server(tmp_path / "lab") as lab:
        lab.keys = ("LAB", "1234", None)
        options = {"client_kwargs": {"endpoint_url": lab.url}, "key": "LAB", "secret": 1234}
        options |= {"anon": "false", "default_block_size": 2**20}
        monkeypatch.setitem(fsspec.config.conf, "s3", options)
        da.to_zarr(-A, lab.root / "plain")
        yield lab


def test_every_entry_point_follows_the_configuration(server, lab):
    xr.Dataset({"t": (("y", "x"), A)}).to_netcdf(lab.root / "plain/a.nc")
    da.to_zarr_group("s3://b", attributes={"title": "new"})
    da.to_zarr(A, "s3://b", "t", dimension_names=["y", "x"])
    da.to_zarr(A, "s3://b", "t", append_axis=0)
    da.consolidate_zarr("s3://b")
    twice = np.vstack([A, A])
    equal(zarr.open_consolidated(lab.root / "b")["t"][...], twice)
    same(da.from_zarr("s3://b", "t"), twice)
    same(da.open_store("s3://b")["t"].array(), twice)
    same(da.from_hdf5("s3://plain/a.nc", "t"), A)
    equal(xr.load_dataset("s3://b", engine="tessera").t.values, twice)
    assert server.asked() == []


@pytest.mark.parametrize("is_nested", [False, True])
def test_explicit_options_override_it_one_by_one(server, lab, is_nested):
    server.keys = lab.keys
    given = {"endpoint_url": server.url}
    same(da.from_zarr("s3://plain", None, {"client_kwargs": given} if is_nested else given), A)
    same(da.from_zarr("s3://plain", None, {"client_kwargs": None}), A)
    same(da.from_zarr("s3://plain", None, {"attempts": 1}), -A)


def test_an_open_store_keeps_the_configuration_that_it_had(server, lab):
    store = da.open_store("s3://plain")
    del fsspec.config.conf["s3"]["client_kwargs"]
    same(store.array(), -A)
    same(pickle.loads(pickle.dumps(store)).array(), -A)
    same(da.from_zarr("s3://plain"), A)


def test_the_workers_of_a_local_cluster_follow_it(server, lab):
    with Client(n_workers=1, threads_per_worker=1):
        (da.from_zarr("s3://plain") * 2).to_zarr("s3://b")
    equal(zarr.open(lab.root / "b")[...], -2 * A)
    assert server.asked() == []


def test_an_option_that_the_library_lacks_goes_to_fsspec(server, monkeypatch):
    monkeypatch.setitem(fsspec.config.conf, "http", {"headers": {"X-Token": "lab"}})
    server.hook = lambda request: request.headers["X-Token"] != "lab" and (403, b"")
    same(da.from_zarr(f"{server.url}/plain"), A)


def test_it_is_an_error_if_fsspec_cannot_take_it(server, monkeypatch):
    def missing(protocol):
        raise ImportError(protocol)

    monkeypatch.setattr(fsspec, "get_filesystem_class", missing)
    monkeypatch.setitem(fsspec.config.conf, "gcs", {"endpoint_url": server.url})
    for attempt in (da.from_zarr, da.to_zarr_group, da.consolidate_zarr, da.ones(2).to_zarr):
        with pytest.raises(TypeError, match="endpoint_url"):
            attempt("gs://plain")
    assert server.asked() == []


def test_without_fsspec_the_files_and_variables_mean_the_same(tmp_path, monkeypatch):
    (tmp_path / "a.ini").write_text("[s3]\nkey = first\nsecret = first\nanon = false\n")
    (tmp_path / "b.json").write_text(json.dumps({"s3": {"key": "second"}, "s3a": {"profile": "p"}}))
    monkeypatch.setenv("FSSPEC_CONFIG_DIR", str(tmp_path))
    monkeypatch.setenv("FSSPEC_S3_ENDPOINT_URL", "single")
    monkeypatch.setenv("FSSPEC_S3", '{"endpoint_url": "whole", "secret": "whole"}')
    code = """if True:
        import json, types, fsspec.config
        print(json.dumps(fsspec.config.apply_config(types.SimpleNamespace(protocol=("s3", "s3a")), {})))
    """
    expected = subprocess.check_output([sys.executable, "-c", code], timeout=PATIENCE)
    monkeypatch.setitem(sys.modules, "fsspec.config", None)
    assert fsspec_config.configured_options("s3") == json.loads(expected)
    (tmp_path / "c.json").write_text("{")
    with pytest.raises(ValueError, match=os.fspath(tmp_path / "c.json")):
        fsspec_config.configured_options("s3")
