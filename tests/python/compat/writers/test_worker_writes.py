# SPDX-License-Identifier: Apache-2.0
"""The workers write xarray's Zarr stores if they share the directory, and the client otherwise."""

import os
import pathlib
import shutil
import signal
import subprocess

import numpy as np
import pytest
import tessera
import tessera.array as da
import xarray as xr
import zarr
from calling import LOCAL
from daemons import PATIENCE, Daemons, until
from tessera.array._ops.io.routes import Router
from tessera.distributed import Client
from test_store_program import in_a_room  # noqa: F401

pytestmark = pytest.mark.filterwarnings("ignore:Consolidated metadata")

VALUES = np.arange(77).reshape(11, 7) % 13
DATA = xr.Dataset({f"v{i}": (("t", "x"), VALUES.astype(code)) for i, code in enumerate("?bHqefD")})
BY_WORKERS = "written by the workers"


def lazy(dataset, t=4):
    return dataset.chunk(t=t, x=3, chunked_array_type="tessera")


@pytest.fixture
def routes(monkeypatch):
    found, choose = set(), Router.choose

    def noted(*args):
        found.add((route := choose(*args)).words)
        return route

    monkeypatch.setattr(Router, "choose", noted)
    return found


@pytest.fixture
def client(cluster):
    with Client(cluster.scheduler_file) as opened:
        opened.wait_for_workers(1, PATIENCE)
        yield opened


def in_regions(path, **options):
    lazy(DATA).to_zarr(path, compute=False, **options)
    parts = slice(0, 5), slice(5, 6), slice(6, 11)  # which share stored chunks
    options |= {"compute": False, "safe_chunks": False}
    tessera.compute([lazy(DATA.isel(t=t)).to_zarr(path, region={"t": t}, **options) for t in parts])


def by_appending(path, **options):
    lazy(DATA.isel(t=slice(5))).to_zarr(path, **options)
    lazy(DATA.isel(t=slice(5, None)), 3).to_zarr(path, append_dim="t", **options)


WRITES = {
    "dataset": lambda path, **options: lazy(DATA).to_zarr(path, **options),
    "deferred": lambda path, **options: (
        lazy(DATA).to_zarr(path, compute=False, **options).compute()
    ),
    "tree": lambda path, **options: xr.DataTree(lazy(DATA)).to_zarr(path, **options),
    "regions": in_regions,
    "append": by_appending,
}


@pytest.mark.sample(5)
@pytest.mark.parametrize("kind", WRITES)
@pytest.mark.parametrize("zarr_format", [2, 3])
def test_nothing_is_persisted_or_fetched(client, routes, monkeypatch, kind, zarr_format):
    monkeypatch.delattr(tessera._graph.plan, "persisted")
    WRITES[kind]("a.zarr", zarr_format=zarr_format)
    xr.testing.assert_identical(xr.load_dataset("a.zarr"), DATA)
    assert routes == {BY_WORKERS} and not list(pathlib.Path().rglob("*.partial"))


def test_explain_names_the_route_and_writes_nothing(cluster):
    x, target = da.from_array(VALUES, 3), zarr.create_array("a", shape=VALUES.shape, dtype=int)
    writes = {
        BY_WORKERS: [
            x.store(target, compute=False),
            x.to_zarr("b", compute=False),
            lazy(DATA).to_zarr("c", compute=False),
            xr.DataTree.from_dict({"g": lazy(DATA)}).to_zarr("d", compute=False),
        ],
        "client: the target is not a Zarr array": [
            x.store(np.empty(x.shape), compute=False),
            x.astype("M8[s]").store(VALUES.astype("M8[s]"), compute=False),
        ],
        "client: the compute reads a target": [da.from_zarr(target).store(target, compute=False)],
        "depends on a delayed target": [x.store(tessera.delayed(target), compute=False)],
        "compressed by the tasks": [lazy(DATA[["v5"]]).to_netcdf("e.nc", compute=False)],
    }
    assert writes[BY_WORKERS][0].explain().endswith("write: written by this process\n")
    with Client(cluster.scheduler_file):
        for words, some in writes.items():
            for write in some:
                *plan, route = write.explain().splitlines()
                assert words in route and " tasks; " in plan[-1]
    assert os.listdir("a") == ["zarr.json"]
    result = tessera.delayed(lambda _: x)(writes[BY_WORKERS][0])
    assert "tasks" in result.explain().compute()  # which is the method of that result


def test_each_target_of_one_store_call_has_its_own_route(client, routes):
    x = da.from_array(VALUES, (4, 3))
    form = {"shape": x.shape, "chunks": (3, 2), "dtype": "f8"}
    targets = [zarr.create_array({}, **form), zarr.create_array("a", **form), np.zeros(x.shape)]
    da.store([x, x + 1, x + 2], targets)
    for offset, target in enumerate(targets):
        np.testing.assert_array_equal(target[:], VALUES + offset)
    assert len(routes) == 3 and BY_WORKERS in routes


def test_a_source_is_overwritten_only_after_it_was_read(client, routes):
    lazy(DATA).to_zarr("a.zarr")
    routes.clear()
    backwards = {"t": slice(None, None, -1)}
    lazy(xr.open_zarr("a.zarr", chunked_array_type="tessera").isel(backwards)).to_zarr(
        "a.zarr", mode="r+"
    )
    xr.testing.assert_identical(xr.load_dataset("a.zarr"), DATA.isel(backwards))
    assert routes == {"written by the client: the compute reads a target"}


def test_the_client_writes_if_one_worker_may_not(tmp_path, routes):
    (tmp_path / "allowed").mkdir()
    with Daemons(tmp_path) as daemons:
        daemons.scheduler()
        daemons.worker()
        daemons.worker("--allow-path", tmp_path / "allowed")
        until(lambda: len(daemons.status()["workers"]) == 2)
        with Client(daemons.file):
            for name, words in ("a.zarr", "is allowed to use"), ("allowed/a.zarr", BY_WORKERS):
                lazy(DATA).to_zarr(tmp_path / name)
                xr.testing.assert_identical(xr.load_dataset(tmp_path / name), DATA)
                assert words in routes.pop() and not routes


def test_a_worker_never_writes_to_its_own_copy_of_a_store(tmp_path, routes):
    own, theirs = tmp_path / "client.zarr", tmp_path / "worker.zarr"
    lazy(xr.zeros_like(DATA)).to_zarr(own)
    shutil.copytree(own, theirs)
    script = 'mount --bind "$1" "$2"; shift 2; exec "$@"'
    private = ["unshare", "--map-root-user", "--mount", "sh", "-ec", script, "sh", theirs, own]
    if subprocess.run([*private, "true"], check=False).returncode:
        pytest.skip("this system has no private mount namespaces")
    with Daemons(tmp_path) as daemons:
        daemons.scheduler()
        words = daemons.words("tessera-worker", "--nthreads", 1)
        daemons.started.append(subprocess.Popen([*private, *words], env=daemons.environment))
        with Client(daemons.file):
            lazy(DATA).to_zarr(own, mode="r+")
            with pytest.raises(ValueError, match="not the client's directory"):
                da.ones((2, 7), dtype=int).to_zarr(own / "v3", region=(slice(2),))
    assert "not the client's directory" in routes.pop() and not routes
    with tessera.config.set({"array.salvage": True}):  # the region that has failed is in doubt
        xr.testing.assert_identical(xr.load_dataset(own), DATA)
    xr.testing.assert_identical(xr.load_dataset(theirs), xr.zeros_like(DATA))


def test_an_append_survives_the_loss_of_a_worker(routes):
    (flag := pathlib.Path("alive").absolute()).touch()

    def die_once(block):
        if block[0] == 200 and flag.exists():
            flag.unlink()
            os.kill(os.getpid(), signal.SIGKILL)
        return block

    with Client(n_workers=2, allow_pickle=True, **LOCAL):
        whole = xr.Dataset({"v": ("t", da.arange(400, chunks=10).map_blocks(die_once, dtype=int))})
        whole.isel(t=slice(15)).to_zarr("a.zarr")
        whole.isel(t=slice(15, None)).to_zarr("a.zarr", append_dim="t")
    assert routes == {BY_WORKERS} and not flag.exists()
    np.testing.assert_array_equal(xr.load_dataset("a.zarr").v, np.arange(400))
