# SPDX-License-Identifier: Apache-2.0
"""Who computes: this process, its children, clusters; and what is given back when."""

import contextlib
import gc
import io
import os
import signal
import subprocess
import sys
import threading
import weakref

import numpy as np
import pytest
import tessera.array as da
from places import worker_limit
from tessera import _core
from tessera._runtime import sessions
from tessera.diagnostics import ProgressBar
from tessera.distributed import Client, LocalCluster, as_completed, wait


@pytest.fixture(scope="module")
def cluster():
    with LocalCluster(n_workers=2, threads_per_worker=1, memory_limit="1GiB") as made:
        yield made


def test_arrays_go_to_a_client_and_come_back(cluster):
    data = np.arange(1000.0)
    x = da.from_array(data, chunks=100) + 1
    noise = da.random.normal(size=1000, chunks=300)
    before = noise.compute()
    with Client(cluster) as client:
        total = x.sum()
        assert total.compute() == data.sum() + 1000 and total.session is client.session
        np.testing.assert_array_equal(noise.compute(), before)
        kept = (x * 2).persist()
        assert client.compute(kept.max()).result() == 2000.0
        futures = client.compute([x.min(), x.max()])
        assert wait([*futures, kept]).done == set(as_completed(futures))
        assert client.gather(futures) == [1.0, 1000.0]
    assert "closed" in repr(client)
    assert float((kept + x).max().compute()) == 3000.0
    np.testing.assert_array_equal(noise.compute(), before)


def test_clients_may_be_closed_in_any_order(cluster):
    x = da.ones(5)
    first, second = Client(cluster.scheduler_file), Client(cluster)
    y = x + first.compute(x.sum()).result()
    first.close()
    assert x.sum().compute() == 5
    second.close()
    second.close()
    assert y.sum().compute() == 30


def test_a_cluster_ends_its_daemons():
    with Client(n_workers=1) as client:
        room = os.path.dirname(client.cluster.scheduler_file)
        assert client.cluster.scheduler_address.startswith("ipc://")
        assert da.ones(10).sum().compute() == 10
        with pytest.raises(AttributeError, match="no attribute 'subscribe_topic'"):
            client.subscribe_topic("a", print)
    assert not os.path.exists(room)


def test_a_scheduler_that_is_not_there_is_a_connection_error(tmp_path):
    with pytest.raises((ConnectionError, OSError, TimeoutError)):
        Client(str(tmp_path / "scheduler.json"), timeout=0.2)
    assert da.ones(3).sum().compute() == 3


def test_a_forked_child_computes():
    x = da.random.random(100)
    want = float(x.sum())
    read, write = os.pipe()
    child = os.fork()
    if child == 0:
        try:
            os.write(write, repr(float((x + 0).sum())).encode())
        finally:
            os._exit(0)
    os.close(write)
    assert os.waitpid(child, 0)[1] == 0
    assert float(os.read(read, 100)) == want
    os.close(read)
    assert float(x.sum()) == want


def test_memory_is_given_back_when_nobody_reads_it():
    class Data(np.ndarray):
        pass

    owner = np.ndarray.__new__(Data, 1000)
    owner[:] = 3
    gone = weakref.ref(owner)
    x = da.from_array(owner, copy=False)
    y = (x + x).astype(int) * 1
    del owner, x
    gc.collect()
    assert gone() is not None and y.sum().compute() == 6000
    del y
    gc.collect()
    assert gone() is None


def test_memory_that_changed_is_read_anew():
    data = np.zeros(10)
    assert da.from_array(data, copy=False).sum().compute() == 0
    data[:] = 1
    assert da.from_array(data).sum().compute() == 10


def resident_bytes():
    with open("/proc/self/statm") as file:
        return int(file.read().split()[1]) * os.sysconf("SC_PAGESIZE")


@pytest.mark.thorough
def test_small_computes_leave_nothing_behind():
    """TESSERA_EXAMPLES tells how many. To keep one expression of each would take megabytes."""

    def work(numbers):
        for i in numbers:
            x = da.from_array(np.full(4, i), 2)
            y = x.map_blocks(np.copy) if i % 50 == 0 else da.concatenate([x[:1], x[1:]])
            assert (y + i).astype(float).sum().compute() == 8 * i

    work(range(-500, 0))
    before = resident_bytes()
    work(range(int(os.environ.get("TESSERA_EXAMPLES", "5000"))))
    assert resident_bytes() - before < 8 * 2**20


class Interrupter(io.StringIO):
    """Presses Ctrl-C when a progress bar shows that the compute runs."""

    def flush(self):
        os.kill(os.getpid(), signal.SIGINT)


@pytest.mark.parametrize("wait_for", [da.compute, da.persist, lambda x: len(x[x > 0])])
def test_ctrl_c_cancels_and_leaves_everything_usable(wait_for):
    x = da.random.normal(size=(200000, 100000)).std(keepdims=True)
    handler = signal.signal(signal.SIGINT, signal.default_int_handler)
    try:
        with pytest.raises(KeyboardInterrupt), ProgressBar(out=Interrupter()):
            wait_for(x)
    finally:
        signal.signal(signal.SIGINT, handler)
    assert da.ones(3).sum().compute() == 3


def test_other_threads_go_on_while_one_waits():
    runs, may_end, results = threading.Event(), threading.Event(), []

    def pause(block):
        runs.set()
        return block * may_end.wait(120)

    x = da.ones(3).map_blocks(pause, meta=np.empty(0)).sum()  # `meta` avoids a trial call
    thread = threading.Thread(target=lambda: results.append(x.compute()))
    thread.start()
    assert runs.wait(120) and (x + 1).shape == ()
    may_end.set()
    thread.join()
    assert results == [3]


def test_threads_share_a_session():
    x = da.arange(1000, chunks=10)
    results = []

    def work(number):
        for i in range(20):
            results.append(int((x + i).sum()) - 1000 * i)
            results.append(int((x * number).max()) // max(1, number) + 498501)

    threads = [threading.Thread(target=work, args=(number,)) for number in range(1, 5)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert set(results) == {499500} and len(results) == 160


def test_a_progress_bar_ends_full():
    out = io.StringIO()
    with ProgressBar(out=out):
        da.ones((100, 100), chunks=10).sum().compute()
    assert "| 100% Completed | " in out.getvalue() and out.getvalue().endswith("\n")
    length = len(out.getvalue())
    da.ones(3).compute()
    assert len(out.getvalue()) == length


def test_large_operands_fit_small_workers():
    rng = np.random.default_rng(0)
    data = rng.integers(0, 99, (3, 2_000_000, 2))
    rows, columns = rng.integers(-2_000_000, 2_000_000, 5000), rng.integers(0, 2, 5000)
    x = da.from_array(data, (1, 100_000, 2))
    built_before = x[:, rows], x[:, da.from_array(rows, 999) + 0] + 1, x.vindex[:, rows, columns]
    wanted = data[:, rows], data[:, rows] + 1, data[:, rows, columns].T
    small = LocalCluster(n_workers=1, threads_per_worker=1, memory_limit=worker_limit(80 << 20))
    with small, Client(small) as client:
        client.wait_for_workers(1)  # until then, a plan does not know how much a worker may use
        for taken, values in zip(built_before, wanted, strict=True):
            np.testing.assert_array_equal(taken.compute(), values)


def test_only_a_matrix_that_exceeds_the_workers_is_decomposed_in_blocks():
    small = LocalCluster(n_workers=1, threads_per_worker=1, memory_limit=worker_limit(100 << 20))
    with small, Client(small) as client:
        client.wait_for_workers(1)
        for n, is_jacobi in ((1050, False), (2100, True)):
            assert uses_jacobi(da.linalg.eigh(da.ones((n, n), chunks=200))[1]) == is_jacobi


def uses_jacobi(x):
    return x.explain().count(" call ") > 6


@pytest.mark.thorough
@pytest.mark.parametrize(("name", "threads", "limit"), [("eigh", 1, 80), ("svd", 2, 110)])
def test_the_largest_matrix_that_is_decomposed_whole_fits_its_worker(name, threads, limit):
    def vectors(n):
        x = da.random.default_rng(0).random((n, n), dtype="f4", chunks=200)
        return da.linalg.eigh(x)[1] if name == "eigh" else da.linalg.svd(x, coerce_signs=False)[0]

    small = LocalCluster(n_workers=1, threads_per_worker=threads, memory_limit=f"{limit}MiB")
    with small, Client(small):
        n = next(n for n in range(1025, 3000, 10) if uses_jacobi(vectors(n + 10)))
        assert not uses_jacobi(vectors(n))
        for _ in range(2):  # the worker reserves memory for OpenBLAS during the first compute
            assert (vectors(n) ** 2).sum().compute() == pytest.approx(n, rel=1e-4)


@pytest.mark.sample(1)
@pytest.mark.parametrize("chunks", [(73, 40, 100), (73, 7, 100), (73, 40, (1, 60, 39))])
def test_numpy_source_beyond_the_memory_limit_is_rechunked(chunks):
    data = np.random.default_rng(0).random((2190, 40, 100), dtype="f4")
    session = _core.Session("embedded", memory_limit=16 << 20)
    with contextlib.closing(session), sessions.using(session):
        x = da.from_array(data, chunks=chunks, name=False)
        assert np.array_equal(da.median(x, axis=0).compute(), np.median(data, axis=0))
        assert np.array_equal(da.sort(x + 1, axis=0)[5].compute(), np.sort(data + 1, axis=0)[5])
        lines = x.rechunk((-1, 2, -1)).map_blocks(lambda block: block[::-1], dtype="f4")
        assert np.array_equal(lines.compute(), data[::-1])


def test_without_a_client_calls_stay_in_this_process(cluster):
    program = """
import os
import numpy as np
import tessera.array as da
from tessera import delayed

x = da.arange(6, chunks=2)
assert delayed(os.getpid)().compute() == os.getpid()
assert delayed(sum)(x).compute() == 15
assert (x + da.from_delayed(delayed(np.ones)(6), (6,), float)).sum().compute() == 21
assert x.map_blocks(np.add, delayed(abs)(-2), dtype=int).sum().compute() == 27
"""
    environment = os.environ | {"TESSERA_SCHEDULER": str(cluster.scheduler_file)}
    subprocess.run([sys.executable, "-c", program], env=environment, check=True, timeout=120)
