# SPDX-License-Identifier: Apache-2.0
"""A function on chunks, a source or a delayed call may use arrays that were made outside it."""

import asyncio
import collections
import gc
import pickle
import threading
import weakref
from concurrent.futures import ThreadPoolExecutor

import numpy as np
import pytest
import tessera
import tessera.array as da
from daemons import PATIENCE, Daemons
from numpy.testing import assert_array_equal
from tessera import _core
from tessera._runtime import sessions
from tessera.distributed import Client

DATA = np.arange(1.0, 49.0).reshape(8, 6)
CHUNKS = ((3, 0, 1, 4), (1, 5))

OUTER = {
    "memory": lambda: (da.from_array(DATA, CHUNKS), DATA),
    "expression": lambda: ((da.from_array(DATA, CHUNKS) * 2).cumsum(0), (DATA * 2).cumsum(0)),
    "function": lambda: (da.from_array(DATA, 3).map_blocks(lambda b: -b, dtype=float), -DATA),
    "persisted": lambda: ((da.from_array(DATA, CHUNKS) + 1).persist(), DATA + 1),
    "of persisted": lambda: (da.from_array(DATA, 3).persist().T.rechunk(2).T - 1, DATA - 1),
    "complex": lambda: ((da.from_array(DATA, 3) * 1j).persist(), DATA * 1j),
    "half": lambda: (da.from_array(DATA, 3).astype("f2").persist(), DATA.astype("f2")),
    "truths": lambda: ((da.from_array(DATA, 3) > 9).persist(), DATA > 9),
    "strings": lambda: (da.from_array(DATA.astype("U4"), 3).persist(), DATA.astype("U4")),
    "masked": lambda: (da.ma.masked_less(da.from_array(DATA, 3), 0).persist(), DATA),
    "delayed": lambda: (da.from_delayed(tessera.delayed(abs)(-DATA), DATA.shape, float), DATA),
    "objects": lambda: (da.from_array(DATA.astype(object), 3) + 1, DATA + 1),
    "selection": lambda: (da.from_array(DATA, 3)[da.from_array(DATA[:, 0], 3) > 0], DATA),
}


@pytest.fixture(params=[1, 3])
def _threads(request):
    session = _core.Session("embedded", threads=request.param)
    sessions._own.append(session)
    with sessions.using(session):
        yield
    sessions._own.remove(session)


def flipped(x, dtype=float):
    """Return an array whose chunks each compute two rows of `x`."""

    def rows(block_id=None):
        return np.asarray(x[::-1][2 * block_id[0] : 2 * block_id[0] + 2])

    return da.map_blocks(rows, chunks=((2,) * 4, (6,)), meta=np.empty((0, 0), dtype))


class Source:
    def __init__(self, lazy):
        self.lazy, self.shape, self.dtype, self.ndim = lazy, lazy.shape, lazy.dtype, lazy.ndim

    def __getitem__(self, key):
        return (self.lazy[key] + 1).compute()


@pytest.mark.usefixtures("_threads")
@pytest.mark.parametrize("name", OUTER)
def test_a_function_reads_windows(name):
    x, values = OUTER[name]()
    result = flipped(x, values.dtype)
    assert_array_equal(result.compute(), values[::-1])
    assert_array_equal(result.persist(), values[::-1])
    assert_array_equal(x.compute(), values)


@pytest.mark.usefixtures("_threads")
def test_functions_and_sources_are_nested():
    x = da.from_array(Source(flipped(flipped(da.from_array(DATA, CHUNKS).persist()))), (5, 4))
    assert_array_equal(flipped(x).persist(), DATA[::-1] + 1)


@pytest.mark.usefixtures("_threads")
def test_a_function_persists_an_array_for_an_inner_function():
    x = da.from_array(DATA, 3).persist()

    def total(block):
        return block + flipped((x * 2).persist()).sum().persist().compute()

    assert_array_equal(x.map_blocks(total, dtype=float).persist(), DATA + 2 * DATA.sum())


@pytest.mark.usefixtures("_threads")
def test_a_function_runs_while_a_selection_is_counted_or_an_array_is_saved(tmp_path):
    y = flipped(da.from_array(DATA, 3).persist())
    assert y[y > 40].shape == (8,)
    y.to_zarr(tmp_path / "a.zarr")
    assert_array_equal(flipped(da.from_zarr(tmp_path / "a.zarr")), DATA)


@pytest.mark.parametrize("settings", [{"scheduler": "sync"}, {"num_workers": 1}])
def test_a_limit_does_not_block_a_function_that_both_computes_call(settings):
    x = da.from_array(DATA, 3).map_blocks(lambda block: block + 1, dtype=float)
    threads = set()

    def centred(block):
        threads.add(threading.get_ident())
        return block - x.max().compute()

    with tessera.config.set(settings):
        assert_array_equal(x.map_blocks(centred, dtype=float).compute(), DATA - 48)
    assert "num_workers" in settings or threads == {threading.get_ident()}


@pytest.mark.usefixtures("_threads")
def test_delayed_calls_use_outer_arrays():
    x = da.from_array(DATA, 3).persist()
    largest = tessera.delayed(lambda: x.max().compute())

    def shifted(block, offset):
        return block + offset + sum(tessera.compute(largest(), largest(), largest()))

    assert_array_equal(x.map_blocks(shifted, largest(), dtype=float).persist(), DATA + 4 * 48)


def test_a_persisted_array_is_neither_computed_again_nor_moved():
    calls, source = collections.Counter(), DATA.copy()

    def counted(block, block_id=None):
        calls[block_id] += 1
        return block

    x = da.from_array(source, 3, copy=False).map_blocks(counted, dtype=float).persist()
    source[...], plan = 0, x.explain()
    assert_array_equal(flipped(x), DATA[::-1])
    assert set(calls.values()) == {1} and x.explain() == plan


def test_a_window_of_a_spilled_array_is_read_from_disk(tmp_path):
    session = _core.Session("embedded", 2, 2**24, spill_directory=str(tmp_path))
    with sessions.using(session):
        x = da.arange(2**23, chunks=2**17).persist()
        sessions._own.append(session)
        try:
            firsts = da.arange(0, 2**23, 2**17, chunks=1)
            found = firsts.map_blocks(lambda at: np.asarray(x[at[0] : at[0] + 1]), dtype=int)
            assert_array_equal(found, np.arange(0, 2**23, 2**17))
        finally:
            sessions._own.remove(session)


def test_a_later_assignment_is_seen():
    x = da.from_array(DATA, 3)
    result = flipped(x)
    assert_array_equal(result, DATA[::-1])
    x[...] = 7
    assert_array_equal(result, np.full_like(DATA, 7))


def test_an_array_frees_its_memory_after_functions_have_used_it():
    class Memory(np.ndarray):
        pass

    source = DATA.copy().view(Memory).copy()
    watched, x = weakref.ref(source), da.from_array(source, 3, copy=False)
    flipped(x + x.persist()).compute()
    del source, x
    for _ in range(4):  # without the GIL, what another thread made waits for the next collection
        gc.collect()
    assert watched() is None


def test_several_threads_compute_at_once():
    x = da.from_array(DATA, 3).persist()

    def work(i):
        y = flipped((x + i).persist())
        return np.array_equal((y.persist() if i % 2 else y).compute(), DATA[::-1] + i)

    with ThreadPoolExecutor(4) as pool:
        assert all(pool.map(work, range(40)))


def on_thread(call):
    results = []
    thread = threading.Thread(target=lambda: results.append(call()), daemon=True)
    thread.start()
    thread.join(PATIENCE)
    return results[0]


def in_new_pool(call):
    with ThreadPoolExecutor(1) as pool:
        return pool.submit(call).result(PATIENCE)


HELPERS = {
    "thread": on_thread,
    "pool": in_new_pool,
    "thread of a thread": lambda call: on_thread(lambda: in_new_pool(call)),
    "asyncio": lambda call: asyncio.run(asyncio.to_thread(call)),
}


def shifted_by_helper(x, helper):
    """Return 8 chunks, to each of which another thread adds two numbers that it computes."""

    def shifted(block):
        return block + helper(lambda: x[x > 40].shape[0] + (x + da.ones(6)).sum().compute())

    return da.zeros(8, chunks=1).map_blocks(shifted, meta=np.empty(0))


SHIFTED = np.full(8, 8 + (DATA + 1).sum())


@pytest.mark.usefixtures("_threads")
@pytest.mark.parametrize("name", HELPERS)
def test_a_thread_of_a_function_computes(name):
    y = shifted_by_helper(da.from_array(DATA, 3).persist(), HELPERS[name])
    assert_array_equal(y.compute(), SHIFTED)
    assert_array_equal(y.persist(), SHIFTED)
    assert_array_equal(y.compute(scheduler="sync"), SHIFTED)


@pytest.mark.parametrize("is_started", [False, True])
def test_a_pool_that_serves_a_function_also_serves_the_program(is_started):
    with ThreadPoolExecutor(1) as pool:
        assert not is_started or pool.submit(sessions.current).result() is sessions.current()
        y = shifted_by_helper(da.from_array(DATA, 3), lambda f: pool.submit(f).result(PATIENCE))
        assert_array_equal(y, SHIFTED)
        assert pool.submit(sessions.current).result() is sessions.current()
        with pytest.raises(KeyError):
            flipped(y.map_blocks(lambda _: pool.submit(lambda: {}[0]).result(), meta=y)).compute()


@pytest.mark.thorough
def test_a_thread_of_a_function_may_use_a_client():
    with Client(n_workers=1, threads_per_worker=1, processes=False, dashboard_address=None) as c:

        def ask():
            return c.submit(abs, -1).result() + da.ones(2).sum().compute(scheduler=c)

        x = da.zeros(2, chunks=1).map_blocks(lambda b: b + on_thread(ask), meta=np.empty(0))
        assert_array_equal(x.compute(scheduler="threads"), [3, 3])


def test_a_thread_of_a_function_does_not_wait_for_its_own_worker(tmp_path):
    def in_pool(call):
        with ThreadPoolExecutor(1) as pool:
            return pool.submit(call).result(60)

    with Daemons(tmp_path) as daemons:
        daemons.scheduler()
        daemons.environment["TESSERA_SCHEDULER"] = daemons.file
        daemons.worker("--allow-pickle")
        with Client(daemons.file, timeout=PATIENCE):
            assert_array_equal(
                shifted_by_helper(da.from_array(DATA, 3).persist(), in_pool), SHIFTED
            )


def test_an_error_of_the_inner_compute_is_raised():
    failing = da.from_array(DATA, 3).map_blocks(lambda block: {}[0], dtype=float)
    with pytest.raises(KeyError):
        flipped(failing).compute()


@pytest.mark.direct
def test_an_array_keeps_its_name_inside_a_function():
    x, names = da.from_array(DATA, CHUNKS).persist() + 1, []
    da.ones(1).map_blocks(lambda block: names.append(x.name) or block, meta=np.ones(0)).compute()
    assert names == [x.name]


def test_a_function_pickles_an_outer_array():
    x, pickles = da.from_array(DATA, CHUNKS).persist() + 1, []
    da.ones(1).map_blocks(lambda b: pickles.append(pickle.dumps(x)) or b, dtype=float).compute()
    assert_array_equal(pickle.loads(pickles[0]), DATA + 1)


@pytest.mark.parametrize("processes", [True, False])
def test_on_a_cluster(processes):
    earlier = da.from_array(DATA, 3).persist()
    with Client(n_workers=2, threads_per_worker=1, processes=processes, dashboard_address=None):
        assert_array_equal(flipped(earlier), DATA[::-1])
        for make in OUTER.values():
            x, values = make()
            assert_array_equal(flipped(x, values.dtype).persist(), values[::-1])
        x = (da.from_array(DATA, 3) + 1).persist()
        assert_array_equal(da.from_array(Source(flipped(flipped(x))), 5), DATA + 2)
        assert_array_equal(flipped(x).compute(scheduler="threads"), DATA[::-1] + 1)
        assert tessera.delayed(lambda: x.max().compute())().compute() == 49


@pytest.mark.thorough
def test_an_array_that_cannot_be_sent_still_has_its_shape():
    large = da.from_array(np.broadcast_to(np.uint8(1), (2**28 + 1,)))
    with Client(n_workers=1, threads_per_worker=1, dashboard_address=None):
        x = da.ones(4, chunks=2).map_blocks(lambda block: block * x.ndim * large.ndim, dtype=float)
        assert_array_equal(x, np.ones(4))
        with pytest.raises(RuntimeError, match="bytes in memory"):
            x.map_blocks(lambda block: block + large[0], dtype=float).compute()
