# SPDX-License-Identifier: Apache-2.0
"""Computes in which programs of the engine and Python tasks alternate."""

import collections
import io
import operator
import os
import pickle
import random
import subprocess
import sys
import weakref
from functools import partial

import cloudpickle
import dask.array
import numpy as np
import pytest
import scipy.sparse
import tessera
import tessera.array as da
from daemons import PATIENCE
from numpy.testing import assert_array_equal as same
from tessera._distributed.client import graphs
from tessera._graph import evaluation, feeds, holds, inlined, staging
from tessera._graph.explicit import Lazy, get
from tessera._graph.reuse import result_log, sharing
from tessera._graph.scheduling import Scheduling
from tessera._graph.tasks import chunk_task, task
from tessera._runtime.errors import UndeclaredTypeError
from tessera.array._functions.from_tasks import from_tasks
from tessera.diagnostics import ProgressBar
from tessera.distributed import Client, LocalCluster

cloudpickle.register_pickle_by_value(sys.modules[__name__])

SEEDS = int(os.environ.get("TESSERA_STAGING_SEEDS", "12"))


@pytest.fixture(scope="module")
def cluster():
    with LocalCluster(2, 1, dashboard_address=None) as made:
        yield made


@pytest.fixture(params=["threads", "workers", "calls in the client"])
def anywhere(request):
    if request.param == "threads":
        yield
        return
    cluster, sends_calls = request.getfixturevalue("cluster"), request.param == "workers"
    with Client(cluster, allow_pickle=sends_calls or None, timeout=PATIENCE) as client:
        client.wait_for_workers(2)
        yield


@pytest.fixture(params=["small", "large"])
def any_size(request, monkeypatch):
    """With lower limits, small arrays take the paths of large ones."""
    if request.param == "large":
        monkeypatch.setattr(feeds, "SMALL_BYTES", 40)
        monkeypatch.setattr(feeds, "BOX_CHUNKS", 2)
        monkeypatch.setattr(inlined, "COPIED_BYTES_MAX", 40)
        monkeypatch.setattr(staging, "BATCH_BLOCKS", 3)
        monkeypatch.setattr(staging, "KEPT_BYTES_MAX", 40)
        monkeypatch.setattr(sharing, "KEPT_BYTES_MAX", 40)
        monkeypatch.setattr(graphs, "GROUPS_PER_THREAD", 1)


class Log:
    """Counts calls in any process."""

    def __init__(self, path):
        self.path = path
        path.write_text("")

    def __call__(self, label, *values):
        with open(self.path, "a") as file:
            file.write(f"{label}\n")
        return sum(values[1:], values[0])

    def counts(self):
        return collections.Counter(self.path.read_text().splitlines())


def tasks_on(x, make, module=da):
    """Return an array like `x` with the tasks `make(index, key)`; `key(index)` is a chunk of `x`."""
    name, indices = f"tasks-{os.urandom(16).hex()}", list(np.ndindex(x.numblocks))
    source = f"of-{name}" if module is da else x.name
    graph = {(source, *i): (Lazy(x, i),) for i in indices} if module is da else dict(x.dask)
    graph |= {(name, *i): make(i, lambda i: (source, *i)) for i in indices}
    return module.Array(graph, name, x.chunks, dtype=x.dtype)


def mapped(x, function):
    return tasks_on(x, lambda i, key: (function, key(i)))


def random_program(module, delayed, seed, log):
    rng, meta = random.Random(seed), np.empty((0, 0), int)

    def tasks(x, step, others=lambda i: ()):
        def make(i, key):
            return (partial(log, f"{step} {i}"), key(i), *((np.max, key(j)) for j in others(i)))

        return tasks_on(x, make, module)

    def function(x, step, *more):
        def logged(block, *more, block_id=None):
            return log(f"{step} {tuple(map(int, block_id))}", block, *more)

        return x.map_blocks(logged, *more, dtype=int, meta=meta, name=f"f{step}")

    steps = [
        lambda x, y, n: tasks(x, n),
        lambda x, y, n: tasks(x, n),
        lambda x, y, n: tasks(x, n, lambda i: [((i[0] + 1) % 4, i[1])]),
        lambda x, y, n: tasks(x, n, lambda i: [(0, 0)]),
        lambda x, y, n: function(x, n),
        lambda x, y, n: function(x, n, delayed(log)(n, delayed(np.max)(y[:2]))),
        lambda x, y, n: (x + y) % 97,
        lambda x, y, n: x.T,
        lambda x, y, n: x - y.max(),
        lambda x, y, n: x + y.sum(axis=0),
        lambda x, y, n: module.roll(x, 1, 0).rechunk(2),
    ]
    arrays = [
        module.from_array(np.arange(64).reshape(8, 8), 2),
        module.ones((8, 8), chunks=2, dtype=int),
    ]
    for number in range(rng.randint(3, 8)):
        arrays.append(rng.choice(steps)(rng.choice(arrays[-2:]), rng.choice(arrays), number))
    ends = [
        lambda x: x,
        lambda x: x.sum(),
        lambda x: x[1:3, 5:],
        lambda x: x[[0, 7]],
        lambda x: delayed(np.sum)(x.to_delayed(optimize_graph=module is da)[1, 2]),
    ]
    return [rng.choice(ends)(x) for x in (arrays[-1], *rng.sample(arrays, rng.randint(0, 2)))]


@pytest.mark.direct
@pytest.mark.sample(3)
@pytest.mark.parametrize("seed", range(SEEDS))
def test_random_mixed_graphs_run_no_more_than_in_dask(anywhere, any_size, seed, tmp_path):
    ours, theirs = Log(tmp_path / "ours"), Log(tmp_path / "theirs")
    program = random_program(dask.array, dask.delayed, seed, theirs)
    expected = dask.compute(*program, scheduler="sync", optimize_graph=False)
    found = tessera.compute(*random_program(da, tessera.delayed, seed, ours))
    for one, other in zip(found, expected, strict=True):
        same(one, other)
    assert set(ours.counts().values()) <= {1}
    assert ours.counts().keys() <= theirs.counts().keys()


def test_only_the_tasks_behind_a_slice_run(anywhere, any_size, tmp_path):
    log, x = Log(tmp_path / "log"), da.arange(40, chunks=4)
    for step in "ab":
        x = tasks_on(x + 1, lambda i, key, step=step: (log, f"{step}{i[0]}", key(i)))
    same((x * 2)[[1, 5, 30]], [6, 14, 64])
    assert log.counts() == dict.fromkeys(["a0", "a1", "a7", "b0", "b1", "b7"], 1)


def test_a_function_runs_once_for_tasks_and_for_the_engine(anywhere, any_size, tmp_path):
    log = Log(tmp_path / "log")
    x = da.arange(20, chunks=4).map_blocks(lambda b: log(b[0], b), meta=np.empty(0, int))
    assert tessera.compute(x.sum(), mapped(x + 1, np.negative).sum()) == (190, -210)
    assert list(log.counts().values()) == [1] * 5


@pytest.mark.parametrize("dtype", ["?", "f2", "c8", "M8[s]", "U3"])
def test_all_dtypes_pass_in_both_directions(anywhere, any_size, dtype):
    values = np.arange(60).reshape(10, 6).astype(dtype)
    x = mapped(da.from_array(values, ((4, 0, 6), (1, 5))), np.copy)
    y = mapped(x.T, np.copy)
    found = tessera.compute(y[1:].T, x[::-1])
    same(found[0], values[:, 1:], strict=True)
    same(found[1], values[::-1], strict=True)


def test_large_results_stay_on_the_workers_and_give_the_same_bits(anywhere, any_size):
    values = np.random.default_rng(1).random((6, 20_000))
    x = da.from_array(values, (1, -1))
    expected = x.map_blocks(np.sqrt).sum().compute(scheduler="threads")
    assert mapped(x.persist(), np.sqrt).sum().compute() == expected


def test_selections_routines_and_writes_read_tasks(anywhere, any_size, tmp_path):
    x, values = mapped(da.arange(12, chunks=3) % 5, np.negative) + 1, 1 - np.arange(12) % 5
    same(x[x < 0], values[values < 0])
    assert x[x < 0].compute_chunk_sizes().shape == (6,)
    same(da.unique(x), np.unique(values))
    same(x.persist() + 1, values + 1)
    x.to_zarr(tmp_path / "x")
    same(da.from_zarr(tmp_path / "x"), values)


def test_a_target_that_tasks_read_is_written_after_them(any_size):
    target = np.arange(300_000.0)
    x = da.from_array(target, 50_000)
    write = (mapped(x[::-1], np.copy) + 0).store(target, compute=False)
    same(tessera.compute(write, chunk_task(x, (0,)))[1], np.arange(50_000))
    same(target, np.arange(300_000)[::-1])


def test_chunks_stream_through_a_deep_chain(monkeypatch):
    monkeypatch.setattr(feeds, "SMALL_BYTES", 0)
    monkeypatch.setattr(result_log, "SMALL_BYTES", 0)
    alive, counts = weakref.WeakValueDictionary(), []

    def tracked(block):
        made = alive[object()] = block + 1
        counts.append(len(alive))
        return made

    x = da.zeros(1000, chunks=2)
    for _ in range(4):
        x = mapped(x, tracked) * 1
    assert x.sum().compute(num_workers=2) == 4000
    assert len(counts) == 2000 and max(counts) <= 8


@pytest.mark.parametrize(
    "other",
    [
        lambda x: mapped(x, np.copy).sum(),
        lambda x: tessera.delayed(sum)([block.sum() for block in x.to_delayed()]),
    ],
)
def test_results_that_two_readers_share_do_not_pile_up(monkeypatch, other):
    monkeypatch.setattr(feeds, "SMALL_BYTES", 0)
    monkeypatch.setattr(result_log, "SMALL_BYTES", 0)
    monkeypatch.setattr(feeds, "BOX_CHUNKS", 1)
    alive, counts = weakref.WeakValueDictionary(), []

    def tracked(block):
        made = alive[object()] = block + 1
        counts.append(len(alive))
        return made

    x = mapped(da.zeros(200, chunks=2), tracked)
    assert tessera.compute(x.sum(), other(x), num_workers=1) == (200, 200)
    assert len(counts) == 100 and max(counts) <= 4


def test_tasks_that_map_chunks_join_the_program_of_their_input(anywhere, monkeypatch):
    monkeypatch.setattr(feeds, "SMALL_BYTES", 0)
    monkeypatch.delattr(holds.Hold, "joined")
    x = da.arange(400, chunks=2).map_blocks(np.negative)
    assert (x + mapped(x - x.max(), np.abs)).max().compute() == 0


def test_a_chunk_inside_a_task_waits_for_the_inputs_of_that_task(anywhere, any_size, tmp_path):
    log = Log(tmp_path / "log")
    x = da.arange(12, chunks=3).map_blocks(partial(log, "chunk"), meta=np.empty(0, int))
    for inner in (x, x - x.min(), mapped(x, np.copy), mapped(x, np.copy) + 0):
        log.path.write_text("")
        graph = {("y", i): (operator.add, (Lazy(inner, (i,)),), "first") for i in range(4)}
        graph["first"] = (log, "blocker", 1)
        assert da.Array(graph, "y", x.chunks, int).sum().compute() == 78
        assert log.path.read_text().split()[:2] == ["blocker", "chunk"]


@pytest.mark.sample(3)
@pytest.mark.parametrize("make", [scipy.sparse.csr_matrix, lambda block: {"sum": block.sum()}])
def test_undeclared_chunks_are_refused_or_made_in_another_way(anywhere, make):
    x = da.ones((4, 2), chunks=2).map_blocks(make, meta=np.empty((0, 0)))
    with pytest.raises(UndeclaredTypeError, match="where a NumPy array was declared"):
        chunk_task(cloudpickle.loads(cloudpickle.dumps(x)) + 1, (1, 0)).compute()
    with pytest.raises(TypeError, match=r"sort: .* (of type csr_matrix|not ordinary NumPy arrays)"):
        da.sort(x).compute()
    chunk = x.to_delayed()[1, 0]
    assert repr(chunk.compute()) == repr(chunk.persist().compute()) == repr(make(np.ones((2, 2))))


@pytest.mark.parametrize("name", ["modf", "frexp"])
@pytest.mark.parametrize("make", [scipy.sparse.csc_matrix, scipy.sparse.coo_array])
def test_undeclared_sparse_chunks_give_both_results_of_a_ufunc(make, name):
    values = np.arange(8).reshape(4, 2) % 3 * 1.25
    x = da.from_array(values, chunks=2).map_blocks(make, meta=np.empty((0, 0)))
    for found, expected in zip(getattr(da, name)(x), getattr(np, name)(values[2:]), strict=True):
        chunk = chunk_task(found, (1, 0)).compute()
        assert type(chunk) is make
        same(chunk.toarray(), expected, strict=True)


def test_the_failure_of_a_task_reaches_the_caller(anywhere, any_size):
    x = mapped(da.arange(40, chunks=4), lambda block: block + 1 // int(block[0] - 20))
    with pytest.raises(ZeroDivisionError):
        mapped(x + 1, np.copy).sum().compute()


def test_an_array_of_tasks_asks_only_for_those_that_are_computed():
    asked = []

    def block(index):
        asked.append(index)
        return task(str(index), np.full, 1, index[0])

    x, y = (from_tasks("x", block, ((1,) * 100_000,), np.dtype(int)) for _ in range(2))
    assert tessera.base.tokenize(x) == tessera.base.tokenize(y)
    assert x[70_000].compute() == 70_000 and asked == [(70_000,)]


def test_tasks_run_in_the_client_if_no_code_may_be_sent(cluster, any_size):
    with Client(cluster, allow_pickle=False, timeout=PATIENCE):
        x = mapped(da.zeros(12, chunks=3), lambda block: block + os.getpid())
        assert mapped(x + 1, np.negative).max().compute() == -os.getpid() - 1


@pytest.mark.direct
@pytest.mark.sample(4)
@pytest.mark.parametrize("seed", range(SEEDS))
def test_fused_tasks_run_once_and_give_the_values_of_dask(cluster, seed, tmp_path):
    rng, log, graph = random.Random(seed), Log(tmp_path / "log"), {}
    for n in range(300):
        near = list(graph)[-rng.choice([2, 5, 300]) :]
        graph["t", n] = (log, n, 1, *rng.sample(near, min(len(near), rng.choice([0, 1, 1, 2, 3]))))
    graph["all"] = (sum, rng.sample(list(graph), 60))
    keys = ["all", *rng.sample(list(graph), 20)]
    with Client(cluster, allow_pickle=True, timeout=PATIENCE) as client:
        found = client.get(graph, keys)
    assert set(log.counts().values()) == {1}
    assert list(found) == list(dask.get(graph, keys))


def test_a_constant_of_many_tasks_is_pickled_once(cluster):
    class Table:
        def __reduce__(self):
            pickles.append(None)
            return list, ([7],)

    pickles, table = [], Table()
    graph = {("t", i): (operator.getitem, table, 0) for i in range(200)}
    with Client(cluster, allow_pickle=True, timeout=PATIENCE) as client:
        assert sum(client.get(graph, list(graph))) == 1400 and len(pickles) == 1


def test_all_chunks_may_read_one_large_result(anywhere, any_size, tmp_path):
    log = Log(tmp_path / "log")
    graph = {("x", i): (np.take, "table", range(4 * i, 4 * i + 4)) for i in range(6)}
    graph["table"] = (log, "shared", (np.arange, 100_000))
    assert da.Array(graph, "x", ((4,) * 6,), int).sum().compute() == 276
    assert log.counts() == {"shared": 1}


@pytest.mark.parametrize("allow_pickle", [True, None])
def test_arrays_of_tasks_are_arguments_and_results_of_a_client(cluster, allow_pickle):
    with Client(cluster, allow_pickle=allow_pickle, timeout=PATIENCE) as client:
        x = mapped(da.arange(6, chunks=2), np.negative)
        for one in (x, x + 0, x.astype(object), da.ma.masked_equal(x, 0)):
            for given in (one, client.scatter(one), client.persist(one)):
                assert client.submit(lambda y: int(y.sum()), given).result(PATIENCE) == -15
            assert client.compute(one).result(PATIENCE).sum() == -15
        token = evaluation.kept(client.session, x)
        same(tessera._core.borrow(client.session, x.dtype.name, token), -np.arange(6))


def test_a_compute_has_one_progress_bar(anywhere):
    x = mapped(da.arange(8, chunks=2), np.copy)
    for compute in (mapped(x - x.max(), np.copy).sum().compute, partial(get, {"a": (abs, 1)}, "a")):
        with ProgressBar(out=(out := io.StringIO())):
            compute()
        assert out.getvalue().count("\n") == 1 and "100%" in out.getvalue()


def test_a_new_process_can_run_the_task_of_a_chunk():
    x = da.arange(6, chunks=2)
    code = "import pickle, sys; print(pickle.load(sys.stdin.buffer)((slice(2, 4),), ()))"
    task = pickle.dumps(inlined.inlined(x, Scheduling(x.session)))
    assert subprocess.check_output([sys.executable, "-c", code], input=task) == b"[2 3]\n"
