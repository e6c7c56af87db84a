# SPDX-License-Identifier: Apache-2.0
"""Python results that exceed the memory of the workers, the client or the scheduler."""

import gc
import operator
import os
import threading
import time
import weakref

import numpy as np
import pytest
import tessera.array as da
from calling import LOCAL, log  # noqa: F401
from daemons import PATIENCE, until
from tessera import delayed
from tessera.distributed import Client, Event, get_worker, wait

# ruff: noqa: F811
MIB = 2**17  # in float64 elements


@pytest.fixture(scope="module")
def client():
    options = {"threads_per_worker": 1, "memory_limit": "128MiB", "allow_pickle": True}
    with Client(n_workers=2, **options, **LOCAL) as opened:
        yield opened


def stored_bytes(client):
    return sum(
        row["memory_bytes"] + row["disk_bytes"] for row in client.scheduler_info()["workers"]
    )


def restart(client):
    client.restart_workers(list(client.nthreads()))


@pytest.mark.parametrize(("count", "size"), [(3, 1), (40, 50), (20, MIB), (3, 3 * MIB + 1)])
@pytest.mark.sample(2)
def test_a_shuffle_runs_each_task_once(client, log, count, size):
    def split(i):
        return log({j: np.full(size * (j % 3), 100.0 * i + j) for j in range(count)})

    def join(parts):
        for part in parts:
            np.add(part, 1, out=part)
        return sum(part.sum() for part in parts)

    graph = {("split", i): (split, i) for i in range(count)}
    for j in range(count):
        graph |= {("item", i, j): (operator.getitem, ("split", i), j) for i in range(count)}
        graph["join", j] = join, [("item", i, j) for i in range(count)]
    found = client.get(graph, [("join", j) for j in range(count)])
    assert found == [
        sum(size * (j % 3) * (100 * i + j + 1) for i in range(count)) for j in range(count)
    ]
    assert log.count() == count
    until(lambda: stored_bytes(client) == 0)


@pytest.mark.direct
@pytest.mark.thorough
def test_a_bag_of_small_objects_is_shuffled(client):
    import dask.bag as db

    records = db.range(30_000, npartitions=64).map(lambda i: (i % 997, bytes([i % 256]) * 10_000))
    groups = records.groupby(lambda record: record[0], shuffle="tasks")
    sizes = dict(groups.starmap(lambda key, some: (key, len(some))).compute(scheduler=client.get))
    assert sizes == {key: len(range(key, 30_000, 997)) for key in range(997)}


def test_results_that_are_read_again_do_not_fill_a_runner(client):
    parts = [delayed(np.full)(8 * MIB, float(i)) for i in range(40)]
    assert delayed(sum)([part[k] for part in parts for k in range(3)]).compute() == 3 * 780


def test_fused_tasks_spill_what_is_between_them(client, log):
    """The many trivial tasks let the two passes over 240 MiB become one group."""
    graph = {("small", i): (abs, i) for i in range(3000)}
    for i in range(60):
        graph["block", i] = lambda value: log(np.full(4 * MIB, float(value))), i
        graph["first", i] = np.max, ("block", i)
        graph["second", i] = lambda x, top: (top - x).mean(), ("block", i), "top"
    graph["top"] = max, [("first", i) for i in range(60)]
    graph["total"] = sum, [("second", i) for i in range(60)]
    found = client.get(graph, ["total", [("small", i) for i in range(3000)]])
    assert found == [sum(range(60)), list(range(3000))] and log.count() == 60


def test_a_chain_of_fused_tasks_reads_many_results(client):
    futures = client.map(np.full, [100] * 300, range(300))
    graph = {("small", i): (abs, i) for i in range(8000)} | {("sum", 0): 0.0}
    graph |= {("sum", i + 1): (np.add, ("sum", i), one) for i, one in enumerate(futures)}
    total, _ = client.get(graph, [("sum", 300), [("small", i) for i in range(8000)]])
    assert total.tolist() == [sum(range(300))] * 100


@pytest.mark.direct
def test_many_small_results_move_to_the_workers_and_survive_them(client):
    start, event = Event(), Event()
    size = client.submit(lambda: start.wait(PATIENCE) and 12_000)
    blocks, gate = (
        client.map(np.full, [size] * 600, range(600)),
        client.submit(event.wait, PATIENCE),
    )
    sums = client.map(lambda block, _: block.sum(), blocks, [gate] * 600)
    start.set()  # only now, so that the calls refer to the blocks and do not contain them
    until(lambda: stored_bytes(client) > 384 * 96_000)
    until(lambda: client.scheduler_info()["queue_bytes"] < 250 * 96_000)
    event.set()
    assert client.gather(sums) == [12_000 * i for i in range(600)]
    restart(client)
    assert client.submit(np.sum, blocks[400:450]).result() == 12_000 * sum(range(400, 450))
    assert [one[-1] for one in client.gather(blocks[::7])] == list(range(0, 600, 7))
    del blocks, sums
    until(lambda: stored_bytes(client) == 0)


def test_runners_store_small_results_if_the_client_falls_behind(client, monkeypatch):
    monkeypatch.setattr(client._dispatcher, "offload", lambda task: None)
    wait(blocks := client.map(np.full, [15_000] * 1000, range(1000)))
    assert client.scheduler_info()["queue_bytes"] < 100e6
    assert [one[-1] for one in client.gather(blocks[::50])] == list(range(0, 1000, 50))


def test_a_result_that_cannot_be_pickled_is_made_again_and_freed(client, log):
    def make():
        weakref.finalize(event := threading.Event(), log, None, "freed").atexit = False
        return log((event, os.getpid()))

    def is_at_home(pair, _=None):
        return pair[1] == os.getpid()

    pair = client.submit(make)
    assert all(client.gather(client.map(is_at_home, [pair] * 9, range(9)))) and log.count() == 1
    (other,) = set(client.nthreads()) - set(client.who_has(pair)[pair.key])
    for refused in pair, client.submit(is_at_home, pair, workers=[other]):
        with pytest.raises(TypeError, match="cannot pickle"):
            refused.result()
    restart(client)
    assert client.submit(is_at_home, pair).result() and log.count() == 2
    before = log.count("freed")
    pair.release()
    refused.release()
    gc.collect()  # the tracebacks refer to the futures
    until(lambda: log.count("freed") > before)


def test_calls_leave_a_preferred_worker_that_stays_busy(client):
    (first, second), event = client.nthreads(), Event()
    busy = client.submit(event.wait, PATIENCE, workers=[first])
    moved = client.submit(lambda: get_worker().address, workers=[first], allow_other_workers=True)
    assert moved.result(PATIENCE) == second
    event.set()
    wait(busy)


def test_a_call_outlasts_many_inputs_that_miss_the_same_value(client, log):
    """The readers are not inputs of one another, and start one by one."""
    wait(block := client.submit(lambda: log(np.ones(MIB))))
    restart(client)
    gates = [None]
    for _ in range(11):
        gates.append(client.submit(lambda _: time.sleep(0.05), gates[-1]))
    readers = client.map(lambda x, _: x.sum(), [block] * 12, gates)
    assert client.submit(sum, readers).result() == 12 * MIB and log.count() == 2


def test_stored_results_can_be_replicated(client):
    client.replicate(future := client.submit(np.ones, MIB))
    assert sorted(client.who_has([future])[future.key]) == sorted(client.nthreads())
    assert client.submit(np.sum, future).result() == MIB


def test_a_call_is_not_blamed_for_the_room_that_a_large_task_has_borrowed():
    """The call fits in the limit, and the chunk does too, but not both at once."""

    def hold(started, released):
        held = np.ones(70 * MIB)
        started.set()
        released.wait(PATIENCE)
        return held.sum()

    options = {"threads_per_worker": 2, "memory_limit": "200MiB", "allow_pickle": True}
    with Client(n_workers=1, **options, **LOCAL) as client:
        started, released = Event(), Event()
        call = client.submit(hold, started, released)
        assert started.wait(PATIENCE)
        time.sleep(0.3)  # so that the worker has taken the call's memory from its chunks
        large = client.persist(da.random.default_rng(0).random(110 * MIB, chunks=-1))
        wait(large)
        until(lambda: call.done() or client.scheduler_info()["workers"][0]["disk_bytes"] > 0)
        released.set()
        assert call.result(PATIENCE) == 70 * MIB
