# SPDX-License-Identifier: Apache-2.0
"""Where submitted and delayed calls run, and how their values travel."""

import asyncio
import logging
import operator
import os
import sys
import threading
import weakref

import cloudpickle
import numpy as np
import pytest
import tessera
import tessera.array as da
from calling import LARGE, LOCAL, OFFERED, held_bytes
from daemons import PATIENCE, Daemons, until
from numpy.testing import assert_array_equal as same
from places import Source
from tessera import delayed
from tessera._graph import staging
from tessera._graph.reuse import result_log
from tessera.diagnostics import ProgressBar
from tessera.distributed import Client, Event, LocalCluster, Lock, futures_of, get_worker

cloudpickle.register_pickle_by_value(sys.modules[__name__])


@pytest.fixture(scope="module")
def cluster():
    with LocalCluster(2, 1, dashboard_address=None) as made:
        yield made


@pytest.fixture
def client(cluster):
    with Client(cluster, allow_pickle=True, timeout=PATIENCE) as made:
        made.wait_for_workers(2)
        yield made


@pytest.fixture(
    params=[True, pytest.param(None, marks=pytest.mark.direct)], ids=["workers", "in process"]
)
def either(cluster, request):
    with Client(cluster, allow_pickle=request.param, timeout=PATIENCE) as made:
        yield made


@pytest.mark.direct
def test_python_runners_start_with_the_first_call(cluster):
    def runners():
        rows = client.scheduler_info()["functions"]
        return {row["name"] for row in rows if row["name"].endswith("#1")}

    with Client(threads_per_worker=2, allow_pickle=True, **LOCAL) as client:
        until(lambda: client.scheduler_info()["functions"])
        assert da.ones(4).sum().compute() == 4 and not runners()
        client.run(lambda dask_worker: setattr(dask_worker, "mark", 7))
        assert len(runners()) == 1
        assert client.gather(client.map(lambda _: get_worker().mark, range(50))) == [7] * 50


@pytest.mark.direct
def test_the_option_decides_where_calls_run(cluster, caplog):
    def places(*args, **options):
        with Client(*args, timeout=PATIENCE, **options) as client:
            pids = client.submit(os.getpid).result(), delayed(os.getpid)().compute()
        return [pid == os.getpid() for pid in pids]

    with caplog.at_level(logging.WARNING, "tessera"):
        assert places(cluster, allow_pickle=True) == places(cluster.scheduler_file) == [False] * 2
        assert places(cluster, allow_pickle=False) == [True] * 2
        assert places(processes=False, dashboard_address=None) == [True] * 2
        assert not caplog.messages
        assert places(cluster) == [True] * 2
    assert len(caplog.messages) == 1 and "allow_pickle=True" in caplog.text
    with Client(cluster.scheduler_file, allow_pickle=False) as closed:
        assert delayed(os.getpid)().compute() == os.getpid()
        with pytest.raises(ValueError, match="--allow-pickle"):
            closed.submit(lambda: 1)
        with pytest.raises(PermissionError, match="--allow-pickle"):
            closed.run(os.getpid)


def test_a_call_gets_copies_of_its_arguments(either):
    class Model:
        weight = 0

        def fit(self, weight):
            self.weight += weight
            return self

    model = Model()
    futures = either.map(Model.fit, [model] * 3, [1, 2, 3])
    model.weight = 100
    assert [(type(one), one.weight) for one in either.gather(futures)] == [
        (Model, n) for n in (1, 2, 3)
    ]


@pytest.mark.direct
def test_what_cannot_be_pickled_stays_in_this_process(cluster):
    lock = threading.Lock()
    with Client(cluster) as client:
        assert client.submit(lambda given: given, lock).result() is lock
    with Client(cluster, allow_pickle=True) as client:
        with pytest.raises(TypeError, match="pickle"):
            client.submit(bool, lock)
        with pytest.raises(TypeError, match="pickle"):
            client.submit(threading.Lock).result()


def test_large_values_avoid_the_scheduler_and_are_freed(either):
    size = 5_000_000  # beyond what the queue carries
    first = either.submit(np.arange, size)
    second = either.submit(np.add, first, np.ones(size, int))
    assert either.submit(np.sum, second).result() == size * (size + 1) // 2
    same(second.result()[-2:], [size - 1, size])
    until(lambda: either.scheduler_info()["queue_bytes"] < 10**5)
    del first, second
    until(lambda: held_bytes(either) == 0)


def test_a_call_takes_many_inputs(client):
    parts = client.map(bytes, [120_000] * 300)
    assert client.submit(lambda given: sum(map(len, given)), parts).result() == 36_000_000


def test_a_function_and_its_arguments_are_sent_once(client, log):
    class Table:
        def __reduce__(self):
            return log, (np.arange(LARGE),)

    table, gate = Table(), Event()
    weights = np.ones(LARGE)

    def look_up(place, scale):
        gate.wait(PATIENCE)
        return table[place] * scale[place]

    futures = [client.submit(look_up, place, weights) for place in range(40)]
    try:  # the values of earlier tests may not be freed yet
        until(lambda: client.scheduler_info()["queue_bytes"] < 10**5)
        until(lambda: held_bytes(client) < 3 * weights.nbytes)
    finally:
        gate.set()
    assert client.gather(futures) == [*range(40)]
    assert log.count() == 40  # each call unpickles a copy of its own
    del futures
    until(lambda: held_bytes(client) == 0)


def test_arrays_are_arguments_and_results(either):
    x = da.from_array(np.arange(6).astype("M8[D]"), chunks=4)
    doubled = either.submit(lambda given: {"x": given[::2]}, x).result()["x"]
    assert isinstance(doubled, da.Array)
    same(doubled.compute(), np.arange(0, 6, 2).astype("M8[D]"))
    assert either.submit(operator.neg, either.compute(da.ones(3).sum())).result() == -3


def test_an_array_in_a_pickled_call_stays_lazy(client):
    huge, kept = da.ones(10**13), (da.arange(LARGE) * 1j).persist()
    made = client.submit(lambda given: given[0][:LARGE] + given[1], [huge, 2 * kept]).result()
    until(lambda: held_bytes(client) == kept.nbytes)
    until(lambda: client.scheduler_info()["queue_bytes"] < LARGE)
    same(made, 1 + 2j * np.arange(LARGE))
    x = da.from_delayed(client.submit(np.ones, 3), (3,), float)
    assert client.submit(lambda given: given.sum().compute(), x).result() == 3


def test_tasks_by_name_and_other_calls_feed_each_other(tmp_path):
    import offered_tasks as offered

    with Daemons(tmp_path) as daemons:
        daemons.scheduler("--no-dashboard")
        daemons.worker("--python-module", OFFERED)
        daemons.worker("--allow-pickle", "--name", "open")
        with Client(daemons.file, timeout=PATIENCE) as client:
            client.wait_for_workers(2)
            named = client.submit(offered.add, 1, 2)
            pickled = client.map(lambda a, b: [a * b, get_worker().name], [named] * 20, range(20))
            assert {name for _, name in client.gather(pickled)} == {"open"}
            assert client.submit(offered.add.name, pickled[2], [0]).result(PATIENCE) == [
                6,
                "open",
                0,
            ]
            failed = client.submit(offered.add.name, client.submit(lambda: 1 / 0), 1)
            assert isinstance(failed.exception(PATIENCE), ZeroDivisionError)


@pytest.mark.direct
def test_a_graph_runs_each_call_once_and_frees_its_results(client, log, capsys):
    def chain():
        value = shared = delayed(log)(delayed(np.ones)(LARGE))
        for _ in range(30):
            value = delayed(np.add)(value, shared)
        return value, shared

    def last(x):
        started.set()
        return gate.wait(PATIENCE) and x[0]

    started, gate = Event(), Event()
    future = client.compute(delayed(last)(chain()[0]))
    assert started.wait(PATIENCE)
    until(lambda: 0 < held_bytes(client) < 2 * 8 * LARGE)
    gate.set()
    assert (future.result(), log.count()) == (31, 1)
    value, shared = chain()  # new calls, since the client may still hold the first ones
    with ProgressBar():
        assert tessera.compute(value.sum(), [shared[0]]) == (31 * LARGE, [1])
    assert log.count() == 2 and "100%" in capsys.readouterr().out
    until(lambda: held_bytes(client) == 0)


def test_a_failure_ends_a_graph(client):
    gate = Event()
    slow = delayed(lambda: gate.wait(PATIENCE))()
    with pytest.raises(ZeroDivisionError):
        tessera.compute(slow, delayed(divmod)(1, 0) + 1)
    gate.set()
    good, bad = client.compute([delayed(abs)(-1), delayed(divmod)(1, 0)])
    assert (good.result(), type(bad.exception())) == (1, ZeroDivisionError)


def test_delayed_calls_take_arrays_and_blocks(either, monkeypatch):
    monkeypatch.setattr(staging, "BATCH_BLOCKS", 2)
    data = np.arange(35).reshape(5, 7)
    x = da.from_array(data, chunks=(2, 3)) + 1
    sums = [delayed(np.sum)(block) for block in x.to_delayed().ravel()]
    total, whole, mean = tessera.compute(delayed(sum)(sums), delayed(np.flip)(x), x.mean())
    assert (total, mean) == ((data + 1).sum(), 18)
    same(whole, np.flip(data + 1))


@pytest.mark.parametrize(
    ("split", "together"), [(lambda x: x.to_delayed(), 1), (lambda x: x.blocks.ravel(), 3)]
)
def test_blocks_are_not_all_in_memory_at_once(monkeypatch, split, together):
    monkeypatch.setattr(staging, "BATCH_BYTES", 3 * 32)
    monkeypatch.setattr(result_log, "SMALL_BYTES", 0)
    monkeypatch.setattr(result_log, "FIRST_BYTES_MAX", 0)
    source, alive, counts = Source(np.arange(80.0)), [], []

    def look(block):
        alive.append(weakref.ref(block))
        counts.append((source.count, sum(one() is not None for one in alive)))
        return block.sum()

    blocks = split(da.from_array(source, 4))
    assert delayed(sum)(list(map(delayed(look), blocks))).compute(num_workers=1) == 3160
    assert counts[0][0] == 4 * together and max(held for _, held in counts) <= together
    assert source.count == 80


@pytest.mark.parametrize("size", [3, LARGE])
def test_functions_on_chunks_share_delayed_calls_and_futures(either, log, size):
    data = np.arange(float(size))
    table = delayed(log)(delayed(np.arange)(float(size)))
    x = da.arange(6, chunks=2).map_blocks(lambda b, t: b + t[-1], table, dtype=float)
    first, second = delayed(lambda: log((data, -data), "pair"), nout=2)()
    y = da.from_delayed(first, (size,), float) - da.from_delayed(second, (size,), float)
    found = tessera.compute(x, y, table.sum())
    same(found[0], np.arange(6) + size - 1)
    same(found[1], 2 * data)
    assert (found[2], log.count(), log.count("pair")) == (data.sum(), 1, 1)
    futures = [*either.map(np.multiply, [data] * 3, range(3)), either.scatter(data)]
    same(da.stack([da.from_delayed(one, (size,), float) for one in futures]).sum(0), 4 * data)
    z = da.ones(4, chunks=2).map_blocks(lambda b, f: b * sum(f)[-1], futures, dtype=float)
    same(z.persist(), np.full(4, 4 * data[-1]))


def test_arrays_and_delayed_calls_alternate(either, log):
    x = da.from_delayed(delayed(log)(np.arange(4.0)), (4,), float).rechunk(2)
    mean = delayed(log)(delayed(np.mean)(x), "mean")
    same(x.map_blocks(np.subtract, mean, dtype=float), np.arange(4) - 1.5)
    assert (log.count(), log.count("mean")) == (1, 1)


@pytest.mark.direct
def test_functions_on_chunks_take_a_lock(client, tmp_path):
    def increment(block, lock, path):
        with lock:
            path.write_text(str(int(path.read_text()) + 1))
        return block

    (path := tmp_path / "count").write_text("0")
    da.ones(8, chunks=1).map_blocks(increment, Lock(), path, meta=np.ones(0)).compute()
    assert path.read_text() == "8"


def test_deferred_writes_reach_their_targets(client, tmp_path):
    xarray = pytest.importorskip("xarray")
    target, x = np.zeros(6), da.arange(6.0, chunks=2)
    frame = xarray.Dataset({"x": ("t", x)})
    writes = [x.store(target, compute=False), frame.to_netcdf(tmp_path / "x.nc", compute=False)]
    client.compute(delayed(len)(writes)).result()
    same(target, np.arange(6))
    same(xarray.load_dataset(tmp_path / "x.nc").x, np.arange(6))
    assert delayed(lambda one: type(one.x.data))(frame).compute() is np.ndarray


def test_calls_do_not_share_the_variables_of_their_function(client):
    seen = []

    def count():
        seen.append(None)
        return len(seen)

    assert [client.submit(count).result(PATIENCE) for _ in range(5)] == [1] * 5


def test_computes_share_a_call_while_it_is_held(client, log):
    gate = Event()
    shared = delayed(log)(delayed(gate.wait)(PATIENCE))
    futures = [client.compute(shared + 1), client.compute(shared * 5), client.compute(shared)]
    gate.set()
    assert client.gather(futures) == [2, 5, True]
    assert shared.compute() is True and (shared - 4).compute() == -3
    assert tessera.persist(shared)[0].compute() is True
    assert log.count() == 1
    del futures
    assert until(lambda: shared.compute() and log.count() > 1)


def test_persist_returns_before_its_calls_end(client):
    gate = Event()
    slow = delayed(lambda x: gate.wait(PATIENCE) and x.sum())(da.ones(4, chunks=2))
    kept, bad, x = tessera.persist(delayed([slow]), delayed(divmod)(1, 0), da.arange(3))
    assert not futures_of(kept)[0].done()
    gate.set()
    assert isinstance(futures_of(bad)[0].exception(), ZeroDivisionError)
    assert kept.compute() == [4] and x.sum().compute() == 3


def test_persist_in_this_process_waits_and_plain_values_stay(cluster):
    with Client(cluster, allow_pickle=False, timeout=PATIENCE) as client:
        with pytest.raises(ZeroDivisionError):
            client.persist(delayed(divmod)(1, 0))
        future, plain = client.compute([delayed(abs)(-1), 5])
        assert (future.result(), plain) == (1, 5)
        with tessera.annotate(retries=1):
            call = delayed(abs)(-1)
        assert call.compute() == 1


def test_retries_reach_the_calls_behind_an_array(client, tmp_path):
    def load(path):
        path.write_text(tries := path.read_text() + "x")
        if len(tries) < 3:
            raise ValueError(tries)
        return np.arange(3)

    def array(retries):
        (path := tmp_path / str(retries)).write_text("")
        with tessera.annotate(retries=retries):
            call = delayed(load)(path)
        return da.from_delayed(call + 1, (3,), int)

    same(array(2).compute(), np.arange(3) + 1)
    with pytest.raises(ValueError, match="xx"):
        array(1).compute()
    assert [(tmp_path / name).read_text() for name in "21"] == ["xxx", "xx"]


@pytest.mark.direct
def test_annotations_without_effect_warn():
    with pytest.warns(UserWarning, match="retries apply only"), tessera.annotate(retries=1):
        da.ones(3)
    for options in ({"colour": "red"}, {"priority": len}):
        with pytest.warns(UserWarning, match="no effect"), tessera.annotate(**options):
            delayed(abs)(-1)
    with tessera.annotate(workers=["a"]):
        placed = delayed(abs)(-1)
    for allow_pickle, words in (None, "'workers' has no effect"), (True, "none of the workers"):
        options = {"n_workers": 1, "allow_pickle": allow_pickle, **LOCAL}
        with Client(**options), pytest.warns(UserWarning, match=words):
            assert placed.compute() == 1


def test_large_buffers_arrive_whole_aligned_and_writable(client):
    def make():
        odd = np.arange(2**20 + 3).astype("u1")
        frozen = np.arange(2.0**17)
        frozen.flags.writeable = False
        return [odd, np.arange(2.0**18).reshape(512, -1).T, frozen, np.arange(2**18)[::2], "end"]

    def check(parts):
        for part, want in zip(parts, make(), strict=True):
            same(part, want, strict=True)
        assert all(part.flags.aligned for part in parts[:4]) and parts[1].flags.f_contiguous
        assert [part.flags.writeable for part in parts[:4]] == [True, True, False, True]
        return 1

    made = client.submit(make)
    made.result()[0][:] = 0
    assert check(made.result()) and client.gather(client.map(check, [made] * 6)) == [1] * 6
    assert da.ones(2, chunks=1).map_blocks(lambda b, x: b * check(x), made, dtype=float).sum() == 2


def test_a_runner_keeps_no_large_value_that_it_has_read_once(client):
    def is_released():
        return getattr(get_worker(), "seen", lambda: None)() is None

    def note(value):
        get_worker().seen = weakref.ref(value)

    client.submit(note, client.submit(np.ones, 2**18), workers=0).result()
    assert client.submit(is_released, workers=0).result()


def test_names_are_found_in_the_submodules_of_dask():
    from tessera.distributed.deploy.cluster import Cluster
    from tessera.distributed.deploy.local import LocalCluster as found

    assert found is LocalCluster
    assert issubclass(found, Cluster)


def test_a_coroutine_is_awaited(either):
    async def double(x):
        await asyncio.sleep(0)
        return 2 * x

    assert either.submit(double, 4).result(PATIENCE) == 8


def test_compute_takes_retries(client, log):
    def flaky():
        log(None)
        return 1 / (log.count() // 3)

    assert delayed(flaky)().compute(retries=2) == 1
    with pytest.warns(UserWarning, match="apply only to delayed calls on the workers"):
        da.ones(3).compute(priority=2)


def test_workers_have_numbers_and_directories(client):
    def place():
        return get_worker().name, os.path.isdir(get_worker().local_directory)

    first, second = (
        set(client.gather([client.submit(place, workers=n) for _ in range(3)])) for n in (0, 1)
    )
    assert len(first) == len(second) == 1 and first != second
    assert all(exists for _, exists in first | second)
