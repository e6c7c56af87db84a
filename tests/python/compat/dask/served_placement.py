# SPDX-License-Identifier: Apache-2.0
"""Libraries that place their own work. These tests also pass on Dask, which is their oracle."""

import operator
import socket
import threading
import urllib.parse

import dask
import dask.array as da
import dask.dataframe as dd
import distributed
import numpy as np
import pandas as pd
import pytest
import xarray
from distributed import Client, MultiLock, futures_of, get_worker, wait
from numpy.testing import assert_array_equal

VALUES = np.arange(35.0).reshape(7, 5)
KINDS = {
    **{name: VALUES.astype(name) for name in ("bool", "i1", "f2", "f8", "c8", "M8[s]", "U4", "O")},
    "masked": np.ma.masked_greater(VALUES, 20),
}


@pytest.fixture(scope="module")
def client():
    with Client(n_workers=2, threads_per_worker=2, dashboard_address=None) as opened:
        yield opened


@pytest.mark.parametrize("values", KINDS.values(), ids=KINDS)
def test_a_persisted_array_has_a_future_for_each_chunk(client, values):
    x = da.from_array(values, ((3, 4), (1, 4))).persist()
    futures = futures_of(x)
    expected = values[:3, :1], values[:3, 1:], values[3:, :1], values[3:, 1:]
    assert len(futures) == 4
    for found in client.gather(futures), client.gather(client.map(lambda a: a.copy(), futures)):
        assert [one.tolist() for one in found] == [one.tolist() for one in expected]
        assert {one.dtype for one in found} == {values.dtype}
    assert all(client.who_has(x)[one.key] for one in futures)


def test_other_collections_have_the_futures_of_what_they_read(client):
    x, total = dask.persist(da.from_array(VALUES, 4) + 1, da.ones(5, chunks=2).sum())
    keys = {(x.name, *index) for index in np.ndindex(2, 2)}
    for derived in x, x.T * 2, xarray.Dataset({"x": (("a", "b"), x)}), {"a": [x]}:
        assert {one.key for one in futures_of(derived)} == keys
    assert client.gather(futures_of(total)) == [5]
    assert futures_of(da.ones(3)) == []
    frame = (dd.from_pandas(pd.DataFrame(VALUES), npartitions=3) + 1).persist()
    assert_array_equal(pd.concat(client.gather(futures_of(frame))), VALUES + 1)


@pytest.mark.parametrize("size", [1, 400_000])
def test_results_are_where_they_were_made_or_sent(client, size):
    for worker in client.nthreads():
        made = client.submit(np.ones, size, workers=[worker], pure=False)
        sent = client.scatter(np.ones(size), workers=[worker], hash=False)
        wait(made)
        assert [list(one) for one in client.who_has([made, sent]).values()] == [[worker]] * 2
        assert {made.key, sent.key} <= set(client.has_what()[worker])
        assert client.submit(np.dot, made, sent).result() == size


def test_a_call_prefers_its_worker(client):
    def place(worker):
        options = {"workers": [worker], "allow_other_workers": True, "pure": False}
        return client.submit(lambda: get_worker().address, **options).result()

    workers = sorted([*client.nthreads()] * 3)
    assert list(map(place, workers)) == workers
    assert place("tcp://127.0.0.1:1") in workers


def test_calls_follow_a_result_that_cannot_be_pickled(client):
    def listen():
        server = socket.create_server(("127.0.0.1", 0))
        return server, server.getsockname()

    for worker in client.nthreads():
        pair = client.submit(listen, workers=[worker], pure=False)
        server, place = (
            client.submit(operator.itemgetter(i), pair, workers=[worker]) for i in (0, 1)
        )
        names = client.map(lambda _, one: one.getsockname(), range(6), one=server, workers=[worker])
        assert client.gather(names) == [place.result()] * 6
        client.submit(lambda one: one.close(), server, workers=[worker]).result()


def test_the_steps_of_a_library_that_trains_on_each_worker(client):
    x = da.arange(800_000.0, chunks=100_000)

    def train(parts):
        return sum(one["x"].sum() for one in parts) * get_worker().state.nthreads

    async def fit(chunks):
        await wait(parts := client.compute([dask.delayed({"x": one}) for one in chunks]))
        places = await client.scheduler.who_has(keys=[one.key for one in parts])
        workers = (await client.scheduler.identity())["workers"]
        async with MultiLock(list(workers), client):
            own = {key: [one for one in parts if places[one.key][0] == key] for key in workers}
            calls = [client.submit(train, own[key], workers=[key], pure=False) for key in workers]
            return sum(await client.gather(calls))

    for chunks in futures_of(x.persist()), x.to_delayed():
        assert client.sync(fit, chunks) == 800_000 * 799_999


def test_addresses_have_a_host_and_lead_to_the_cluster(client):
    for address in client.scheduler.address, *client.nthreads():
        assert distributed.comm.get_address_host(address) == "127.0.0.1"
        assert urllib.parse.urlparse(address).hostname == "127.0.0.1"
    assert client.cluster.scheduler_address == client.scheduler.address
    with Client(client.scheduler.address, set_as_default=False) as other:
        assert other.nthreads() == client.nthreads()


def test_the_scheduler_keeps_state_and_handlers_for_all_clients(client):
    def install(dask_scheduler):
        seen = dask_scheduler.extensions["seen"] = []
        dask_scheduler.handlers["note"] = lambda comm, item: seen.append(item)
        return len(dask_scheduler.workers)

    def note(item):
        own = distributed.get_client()
        own.sync(own.scheduler.note, item=item)

    async def read(dask_scheduler):
        return sorted(dask_scheduler.extensions["seen"])

    assert client.run_on_scheduler(install) == 2
    client.gather(client.map(note, range(5)))
    assert client.run_on_scheduler(read) == list(range(5))
    with pytest.raises(ZeroDivisionError):
        client.run_on_scheduler(divmod, 1, 0)


def test_several_locks_are_taken_together_or_not_at_all(client):
    """This one does not pass on Dask 2026.11, which raises KeyError."""
    with MultiLock(["b", "c"]):
        failed, some = MultiLock(["a", "b"]), MultiLock(["a", "b"])
        assert not failed.acquire(timeout=0.05)
        assert some.acquire(timeout=60, num_locks=1)
        some.release()
    with pytest.raises(ValueError, match="not yet acquired"):
        failed.release()
    inside = threading.Lock()

    def work(names):
        for _ in range(5):
            with MultiLock(names, client):
                outcomes.append(inside.acquire(blocking=False))
                client.nthreads()
                inside.release()

    outcomes = []
    threads = [threading.Thread(target=work, args=[list(one)]) for one in ("ab", "ba")]
    for step in "start", "join":
        list(map(operator.methodcaller(step), threads))
    assert outcomes == [True] * 10


def test_datasets_and_metadata_outlive_their_client(client):
    with Client(client.scheduler.address) as other:
        frame = dd.from_pandas(pd.DataFrame(VALUES), npartitions=2).persist()
        other.publish_dataset(x=(da.from_array(VALUES, 3) + 1).persist(), frame=frame)
        other.datasets["futures"] = other.map(np.ones, [2, 100_000])
        other.set_metadata(["a", "b"], [1])
        with pytest.raises(KeyError, match="already exists"):
            other.publish_dataset(x=1)
    assert sorted(client.list_datasets()) == ["frame", "futures", "x"]
    assert_array_equal(client.get_dataset("x").compute(), VALUES + 1)
    assert_array_equal(client.get_dataset("frame").compute(), VALUES)
    futures = client.datasets.pop("futures")
    assert client.gather(client.map(np.sum, futures)) == [2, 100_000]
    assert client.get_dataset("futures", default=None) is None
    assert list(client.get_metadata("a")["b"]) == [1] and client.get_metadata("c", 3) == 3


def test_libraries_can_inspect_a_client(client):
    from distributed.cfexecutor import ClientExecutor

    future = client.submit(lambda: get_worker().memory_manager.memory_limit)
    limits = {row["memory_limit"] for row in client.scheduler_info()["workers"].values()}
    assert future.result() in limits and future.key in client.futures
    assert isinstance(client.get_executor(), ClientExecutor) and client.id.startswith("Client-")
    assert ClientExecutor(client, pure=True).submit(abs, -3).result() == 3
    assert client.cluster.scheduler.address == client.scheduler.address
    assert set(client.cluster.scheduler.workers) == set(client.nthreads())


def test_clients_and_workers_log_events(client):
    address = min(client.nthreads())
    client.log_event(["steps", "others"], "start")
    client.submit(lambda: get_worker().log_event("steps", {"n": 1}), workers=[address]).result()
    assert [msg for _, msg in client.get_events("steps")] == ["start", {"n": 1, "worker": address}]
    assert len(client.get_events()["others"]) == 1 and client.get_events("none") == ()


def test_graphs_run_on_the_chosen_workers(client):
    import dask.bag as db

    def where(_):
        return get_worker().address

    for address, row in client.scheduler_info()["workers"].items():
        calls = [dask.delayed(where)(i) for i in range(6)]
        bag = db.from_sequence([address] * 6, npartitions=6).map(where)
        with dask.annotate(workers=[address]):
            annotated = [dask.delayed(where)(i) for i in range(6)]
            submitted = client.map(where, range(6), pure=False)
        assert client.gather(submitted) == [address] * 6
        assert client.gather(client.compute(calls, workers=address)) == [address] * 6
        assert dask.compute(*annotated, optimize_graph=False) == (address,) * 6
        assert bag.compute(workers=[address]) == [address] * 6
        assert client.persist(bag, workers=[address]).compute() == [address] * 6
        assert client.submit(abs, -4, workers=[row["host"]], pure=False).result() == 4


def test_scattered_values_are_spread_over_the_workers(client):
    futures = client.scatter([np.full(100_000, i) for i in range(16)])
    assert {one for some in client.who_has(futures).values() for one in some} == {
        *client.nthreads()
    }


def test_a_result_that_cannot_be_pickled_has_a_type(client):
    wait(future := client.submit(threading.Event, pure=False))
    assert future.type is threading.Event
