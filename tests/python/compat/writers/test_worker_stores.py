# SPDX-License-Identifier: Apache-2.0
"""Workers that allow pickle write the Zarr arrays that need Python, if their copies reach the store."""

import itertools
import os
import pathlib
import threading

import fsspec
import icechunk
import numpy as np
import pytest
import tessera
import tessera.array as da
import xarray as xr
import zarr
from calling import LOCAL
from tessera.array._ops.io.destination import Destination
from tessera.distributed import Client, LocalCluster, Lock
from test_store_program import in_a_room  # noqa: F401
from test_worker_writes import DATA, VALUES, WRITES, routes  # noqa: F401

pytestmark = pytest.mark.filterwarnings("ignore::UserWarning", "ignore::FutureWarning")

BY_PYTHON = "written by the workers, through zarr-python"
FORM = {"shape": VALUES.shape, "chunks": (3, 2), "dtype": int, "fill_value": -1}
equal = np.testing.assert_array_equal


@pytest.fixture(scope="module")
def pickling_cluster():
    with LocalCluster(2, 1, allow_pickle=True, dashboard_address=None) as made:
        yield made


@pytest.fixture
def client(pickling_cluster):
    with Client(pickling_cluster, timeout=LOCAL["timeout"]) as opened:
        yield opened


def logged_store(path):
    """Return a store that notes which process writes each chunk, and a function that lists that."""
    log = os.path.abspath(f"{path}.log")

    class Logged(zarr.storage.WrapperStore):
        async def set(self, key, value):
            if key.startswith("c/"):
                with open(log, "a") as file:
                    file.write(f"{key} {os.getpid()}\n")
            await super().set(key, value)

    def writes():
        rows = map(str.split, pathlib.Path(log).read_text().splitlines())
        return [(key, int(pid)) for key, pid in rows]

    return Logged(zarr.storage.LocalStore(os.path.abspath(path))), writes


def litter():
    return list(pathlib.Path().rglob("*.partial"))


@pytest.mark.sample(1)
@pytest.mark.parametrize("kind", WRITES)
@pytest.mark.parametrize("zarr_format", [2, 3])
def test_a_store_of_fsspec(client, routes, kind, zarr_format):  # noqa: F811
    system = fsspec.filesystem("file", auto_mkdir=True)
    store = zarr.storage.FsspecStore.from_mapper(system.get_mapper(os.path.abspath("a.zarr")))
    WRITES[kind](store, zarr_format=zarr_format)
    xr.testing.assert_identical(xr.load_dataset("a.zarr"), DATA)
    assert any(route.startswith(BY_PYTHON) for route in routes) and not litter()
    assert kind in ("regions", "append") or routes == {BY_PYTHON}


@pytest.mark.parametrize("shards", [None, pytest.param((6, 4), marks=pytest.mark.thorough)])
def test_workers_write_whole_chunks_once_and_the_client_the_edges(client, shards):
    store, writes = logged_store("a")
    target = zarr.create_array(store, **FORM | {"shape": (20, 13), "shards": shards})
    calls = os.path.abspath("calls")

    def counted(block):
        with open(calls, "a") as file:
            file.write(".")
        return block

    x = da.from_array(VALUES, (2, 3)).map_blocks(counted, meta=np.empty((0, 0), int))
    x.store(target, regions=np.s_[2:13, 3:10], lock=False)
    expected = np.full(target.shape, -1)
    expected[2:13, 3:10] = VALUES
    equal(target[:], expected)
    inner = ["c/1/1"] if shards else [f"c/{i}/{j}" for i in (1, 2, 3) for j in (2, 3, 4)]
    assert sorted(key for key, pid in writes() if pid != os.getpid()) == inner
    assert not any(key in inner for key, pid in writes() if pid == os.getpid())
    assert os.path.getsize(calls) == x.npartitions


def test_the_pieces_of_any_region_cover_it_and_share_no_stored_chunk():
    for unit, start, step, size, chunk in itertools.product(
        (1, 3, 4), (0, 2, 3), (1, 2, 5), (1, 7, 9), (1, 2, 5)
    ):
        target = zarr.create_array({}, shape=(43 + start,), chunks=(unit,), dtype=int)
        places = np.arange(start, start + size * step, step)
        whole = Destination(
            da.from_array(places, chunk), target, slice(start, None, step), None, None
        )
        inner, edges = whole.divided()

        def places_of(one, shape=target.shape):
            keys = (one.region.key(one.part(n)) for n in range(one.x.npartitions))
            return [np.arange(shape[0])[key] for key in keys]

        units = [n for part in places_of(whole.aligned()) for n in set(part // unit)]
        assert len(units) == len(set(units))
        pieces = [inner, *edges] if inner else edges
        equal(np.sort(np.concatenate([x for one in pieces for x in places_of(one)])), places)
        if inner:
            assert set(np.bincount(np.concatenate(places_of(inner)) // unit)) <= {0, unit}


WORDS = np.array([f"word {n}" * (n % 4) for n in range(12)])
OTHERS = {
    "text": (WORDS, {}),
    "variable text": (WORDS.astype(object), {"dtype": str}),
    "times": (np.arange(12).astype("M8[D]"), {}),
    "records": (np.arange(24, dtype="i4").view("i4,i4"), {}),
    "narrowing": (np.arange(12.0), {"dtype": "i2"}),
    "codec": (
        np.arange(12),
        {"compressors": {"name": "numcodecs.jenkins_lookup3", "configuration": {}}},
    ),
}


@pytest.mark.sample(2)
@pytest.mark.parametrize("kind", OTHERS)
def test_dtypes_and_codecs_that_the_engine_lacks(client, routes, monkeypatch, kind):  # noqa: F811
    values, settings = OTHERS[kind]
    form = {"shape": (12,), "chunks": (5,), "dtype": values.dtype} | settings
    target = zarr.create_array(os.path.abspath("a"), **form)
    monkeypatch.delattr(Destination, "fetch")
    da.from_array(values, 3).store(target)
    assert target[:].tolist() == values.tolist() and routes == {BY_PYTHON} and not litter()


@pytest.mark.thorough
def test_to_zarr_through_zarr_python(client, routes):  # noqa: F811
    x, path = da.from_array(WORDS, 3), os.path.abspath("a")
    x[::-1].to_zarr(path)
    x.to_zarr(path, overwrite=True)
    x.to_zarr(path, append_axis=0)
    equal(zarr.open_array(path)[:], np.tile(WORDS, 2))
    assert routes == {BY_PYTHON}


def cached_store(path):
    class Cached(zarr.storage.WrapperStore):
        def __init__(self, store):
            super().__init__(store)
            self.seen = {}

        async def get(self, key, prototype, byte_range=None):
            if key not in self.seen:
                self.seen[key] = await super().get(key, prototype)
            return self.seen[key]

        async def set(self, key, value):
            self.seen.pop(key, None)
            await super().set(key, value)

    return Cached(zarr.storage.LocalStore(os.path.abspath(path)))


def indexed_store(path):
    """Like a DBM file, it reads the list of its keys only when it is opened."""

    class Indexed(zarr.storage.WrapperStore):
        def __init__(self, store):
            super().__init__(store)
            self.known = set()

        async def get(self, key, prototype, byte_range=None):
            return await super().get(key, prototype) if key in self.known else None

        async def set(self, key, value):
            self.known.add(key)
            await super().set(key, value)

        def __setstate__(self, state):
            vars(self).update(state)
            root = self._store.root
            self.known = {str(one.relative_to(root)) for one in root.rglob("*")}

    return Indexed(zarr.storage.LocalStore(os.path.abspath(path)))


def repository():
    return icechunk.Repository.create(icechunk.local_filesystem_storage(os.path.abspath("ice")))


PRIVATE = {
    "memory": zarr.storage.MemoryStore,
    "memory of fsspec": lambda: f"memory://{os.urandom(8).hex()}",
    "zip": lambda: zarr.storage.ZipStore(os.path.abspath("a.zip"), mode="w"),
    "cache": lambda: cached_store("a"),
    "index": lambda: indexed_store("a"),
    "session": lambda: repository().writable_session("main").store,
    "forked session": lambda: repository().writable_session("main").fork().store,
}


@pytest.mark.parametrize("kind", PRIVATE)
def test_the_client_writes_what_a_copy_would_lose(client, routes, kind):  # noqa: F811
    target = zarr.create_array(PRIVATE[kind](), name="v", **FORM)
    equal(target[:], -1)
    da.from_array(VALUES, (3, 2)).store(target, lock=False)
    equal(target[:], VALUES)
    assert routes.pop().startswith("written by the client") and not routes
    keys = zarr.core.sync.collect_aiterator(target.store.list())
    assert not any(key.endswith(".partial") for key in keys)


def test_a_relative_path_may_be_another_directory_on_the_workers(client, routes):  # noqa: F811
    target = zarr.create_array("relative", shape=(12,), chunks=(3,), dtype=WORDS.dtype)
    da.from_array(WORDS, 3).store(target)
    equal(target[:], WORDS)
    assert "does not reach the same store" in routes.pop()


def test_a_worker_that_lacks_the_marker_does_not_write(client, monkeypatch):
    target = zarr.create_array(os.path.abspath("a"), shape=(12,), chunks=(3,), dtype=WORDS.dtype)
    begin = Destination.begin_in_python
    monkeypatch.setattr(Destination, "begin_in_python", lambda d, m: (m.remove(), begin(d, m)))
    with pytest.raises(OSError, match="does not reach the client's store"):
        da.from_array(WORDS, 3).store(target)
    assert sorted(os.listdir("a")) == [".tessera-unfinished", "zarr.json"]


@pytest.mark.parametrize("make", [threading.Lock, Lock, lambda: True])
def test_the_client_writes_what_may_need_a_lock(client, make):
    store, writes = logged_store("a")
    target = zarr.create_array(store, **FORM)
    da.from_array(VALUES, 6).store(target, lock=make())
    equal(target[:], VALUES)
    assert {pid for _, pid in writes()} == {os.getpid()}


@pytest.mark.parametrize("make", [np.zeros_like, zarr.array])
def test_an_array_that_writes_when_computed_refuses_a_copy_of_its_target(client, make):
    x = da.from_array(VALUES).store(make(VALUES), compute=False, return_stored=True)
    with pytest.raises(TypeError, match="would write to a copy"):
        x.compute()


@pytest.mark.thorough
def test_the_forked_sessions_of_icechunk_return_from_the_workers(client):
    session = repository().writable_session("main")
    zarr.create_array(session.store, name="v", **FORM)[:2] = VALUES[:2]
    session.commit("the first rows")
    session = icechunk.Repository.open(
        icechunk.local_filesystem_storage(os.path.abspath("ice"))
    ).writable_session("main")
    target = zarr.open_array(session.fork().store, path="v")
    options = {"compute": False, "return_stored": True, "load_stored": False, "lock": False}
    stored = da.from_array(VALUES[2:], (2, 3)).store(target, regions=np.s_[2:, :], **options)
    session.merge(*(one.store.session for one in tessera.compute(*stored.to_delayed().flat)))
    equal(zarr.open_array(session.store, path="v")[:], VALUES)
    with pytest.raises(ValueError, match="regions that cover whole chunks"):
        da.store([da.ones((1, 7))] * 2, [target] * 2, regions=[np.s_[:1], np.s_[1:2]], **options)


def test_workers_read_the_memory_of_fsspec(client):
    url = f"memory://{os.urandom(4).hex()}"
    da.from_array(VALUES, 3).to_zarr(url)
    equal(zarr.open_array(url)[:], VALUES)
    equal(da.from_zarr(url).compute(), VALUES)
    equal(da.from_array(zarr.open_array(url), 2).compute(), VALUES)
    zarr.open_array(url)[:] = VALUES + 1
    equal(da.from_zarr(url).compute(), VALUES + 1)
