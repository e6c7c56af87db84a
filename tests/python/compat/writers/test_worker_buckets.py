# SPDX-License-Identifier: Apache-2.0
"""The workers write xarray's Zarr stores to a bucket of MinIO, if all of them reach it."""

import contextlib
import os

import numpy as np
import plain_s3
import pytest
import tessera
import tessera.array as da
import xarray as xr
import zarr
from calling import LOCAL
from daemons import PATIENCE, Daemons, until
from object_server import Server
from tessera.array._ops.io.routes import Router
from tessera.distributed import Client
from test_minio import KEY, REGION, SECRET, bucket, minio, pytestmark  # noqa: F401
from test_worker_writes import BY_WORKERS, DATA, VALUES, WRITES, lazy, routes  # noqa: F401

KEYS = {"AWS_ACCESS_KEY_ID": KEY, "AWS_SECRET_ACCESS_KEY": SECRET}
SMALL = DATA[["v3"]]


@pytest.fixture
def options(bucket, minio):  # noqa: F811
    with plain_s3.installed():
        region = {"client_kwargs": {"region_name": REGION}}
        yield {"endpoint_url": minio[0], "key": KEY, "secret": SECRET} | region


@pytest.fixture
def url(bucket):  # noqa: F811
    name = f"w/{os.urandom(8).hex()}"
    yield f"s3://data/{name}"
    assert not list((bucket / name).rglob("*.partial"))


def loaded(url, options):
    return xr.load_dataset(url, engine="zarr", storage_options=options)


@contextlib.contextmanager
def cluster_of(room, *workers):
    """Each worker is given by its flags and its variables."""
    with Daemons(room) as daemons:
        daemons.scheduler()
        usual = daemons.environment
        for flags, variables in workers:
            daemons.environment = usual | variables
            daemons.worker(*flags)
        daemons.environment = usual
        until(lambda: len(daemons.status()["workers"]) == len(workers))
        with Client(daemons.file, timeout=PATIENCE):
            yield daemons


ALLOWED = ("--allow-url", "s3://data/w"), KEYS


@pytest.mark.sample(1)
@pytest.mark.parametrize("kind", WRITES)
@pytest.mark.parametrize("zarr_format", [2, 3])
def test_workers_write_with_their_own_keys(tmp_path, url, options, routes, kind, zarr_format):  # noqa: F811
    with cluster_of(tmp_path, ALLOWED, ALLOWED):
        WRITES[kind](url, zarr_format=zarr_format, storage_options=options)
    xr.testing.assert_identical(loaded(url, options), DATA)
    assert BY_WORKERS in routes and (len(routes) == 1 or kind == "regions")


@pytest.mark.thorough
def test_the_workers_of_a_local_cluster_get_the_keys(url, options, routes, monkeypatch):  # noqa: F811
    monkeypatch.delattr(tessera._graph.plan, "persisted")
    form = {"shape": (20, 7), "chunks": (3, 2), "shards": (6, 4), "dtype": "f8"}
    target = zarr.create_array(url, storage_options=options, **form)
    with Client(n_workers=2, allow_pickle=False, allow_urls=[url], **LOCAL):
        da.from_array(VALUES, 4).store(target, regions=np.s_[5:16])
    np.testing.assert_array_equal(target[:], np.pad(VALUES, ((5, 4), (0, 0))))
    assert routes == {BY_WORKERS}


@pytest.mark.thorough
def test_a_source_in_a_bucket_is_read_before_it_is_overwritten(url, options, routes):  # noqa: F811
    target = zarr.create_array(url, data=VALUES, chunks=(2, 7), storage_options=options)
    with Client(n_workers=2, **LOCAL):
        da.from_zarr(url, storage_options=options)[::-1].store(target)
    np.testing.assert_array_equal(target[:], VALUES[::-1])
    assert routes == {"written by the client: the compute reads a target"}


UNFIT = {
    "allow": ((), KEYS),
    "SignatureDoesNotMatch": (ALLOWED[0], KEYS | {"AWS_SECRET_ACCESS_KEY": "other"}),
}


@pytest.mark.sample(1)
@pytest.mark.parametrize("words", UNFIT)
def test_the_client_writes_if_one_worker_cannot(tmp_path, url, options, routes, words):  # noqa: F811
    with cluster_of(tmp_path, ALLOWED, UNFIT[words]):
        lazy(SMALL).to_zarr(url, storage_options=options)
    xr.testing.assert_identical(loaded(url, options), SMALL)
    assert "by the client" in (route := routes.pop()) and words in route


@pytest.fixture
def other_server(tmp_path):
    with Server(tmp_path / "other") as server:
        yield server, (ALLOWED[0], KEYS | {"AWS_ENDPOINT_URL": server.url})


@pytest.fixture
def unnamed(options):
    """Options without an endpoint, which each process then takes from its AWS_ENDPOINT_URL."""
    return options | {"endpoint_url": None}


@pytest.mark.thorough
def test_a_worker_has_another_server(tmp_path, url, unnamed, other_server, routes):  # noqa: F811
    with cluster_of(tmp_path, ALLOWED, other_server[1]):
        lazy(SMALL).to_zarr(url, storage_options=unnamed)
    xr.testing.assert_identical(loaded(url, unnamed), SMALL)
    assert "not in the client's bucket" in routes.pop() and not other_server[0].root.exists()


@pytest.mark.thorough
def test_a_late_worker_with_another_server_fails_the_write(
    tmp_path, url, unnamed, other_server, monkeypatch
):
    choose = Router.choose

    def choose_and_add_worker(*args):
        route = choose(*args)
        daemons.environment |= other_server[1][1]
        daemons.worker(*ALLOWED[0])
        until(lambda: len(daemons.status()["workers"]) == 2)
        return route

    monkeypatch.setattr(Router, "choose", choose_and_add_worker)
    with (
        cluster_of(tmp_path, ALLOWED) as daemons,
        # The first error is that of a task. If the late worker gets none, the final check fails.
        pytest.raises(OSError, match=r"not the client's server|not in the client's bucket"),
    ):
        lazy(SMALL).to_zarr(url, storage_options=unnamed)
