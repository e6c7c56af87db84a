# SPDX-License-Identifier: Apache-2.0
"""Large chunks change hands between the engine and Python functions without being copied."""

import gc
import os
import subprocess
import sys

import numpy as np
import pytest
import tessera.array as da
from grids import check
from tessera import _core
from tessera._graph.reuse import result_log
from tessera._runtime import sessions

pytestmark = pytest.mark.usefixtures("untranslated")

SIZE = 2**19  # of a chunk of float64 that has pages of its own
DATA = np.arange(4.0 * SIZE)
META = np.empty(0)


@pytest.fixture(autouse=True)
def without_log(monkeypatch):
    """The log shares the first results of a compute, which are therefore copied."""
    monkeypatch.setattr(result_log.ResultLog, "add", lambda self, *unused: self.drop())


def numbers():
    return da.arange(len(DATA), chunks=SIZE, dtype=float)


def mapped(function, *arrays):
    return da.map_blocks(function, *arrays, meta=META)


def overwrite(block, *others):
    np.negative(block, out=block)
    return block


def test_a_result_reaches_its_only_reader_at_the_same_address():
    made, seen = [], []

    def make(block):
        made.append((result := block + 1).ctypes.data)
        return result[:]

    def read(block, other):
        seen.append(block.ctypes.data)
        return overwrite(block)

    one = da.ones(1)  # a second input keeps the functions in separate tasks
    check(mapped(read, mapped(read, mapped(make, numbers()), one), one), DATA + 1, exact=True)
    assert sorted(seen) == sorted(made * 2)


def test_each_of_several_results_reaches_its_reader_at_the_same_address():
    made, seen = [], []

    def make(block):
        results = block + 1, block * 2, block > 5
        made.extend(one.ctypes.data for one in results[:2])
        return results

    def read(*blocks):
        seen.extend(one.ctypes.data for one in blocks[:2])
        return overwrite(blocks[0]) + blocks[1] + blocks[2]

    results = da.apply_gufunc(make, "()->(),(),()", numbers(), output_dtypes=[float, float, bool])
    check(mapped(read, *results), DATA - 1 + (DATA > 5), exact=True)
    assert sorted(seen) == sorted(made)
    for got, expected in zip(da.compute(*results), (DATA + 1, DATA * 2, DATA > 5), strict=True):
        np.testing.assert_array_equal(got, expected)


SHARED = {
    "another function": lambda x: [(mapped(overwrite, x) + mapped(overwrite, x, x), -2 * DATA)],
    "the same function": lambda x: [(mapped(lambda a, b: overwrite(a) + b, x, x), 0 * DATA)],
    "the engine": lambda x: [(mapped(overwrite, x) + x, 0 * DATA)],
    "the caller": lambda x: [(mapped(overwrite, x), -DATA), (x, DATA)],
    "a slice": lambda x: [
        (mapped(overwrite, x[:SIZE]) + x[:SIZE][::-1], DATA[:SIZE][::-1] - DATA[:SIZE])
    ],
    "a reshape": lambda x: [(mapped(overwrite, x.reshape(4, -1)).ravel() + x, 0 * DATA)],
    "a broadcast": lambda x: [
        (mapped(overwrite, x[:SIZE], da.ones((3, 1), chunks=1)), np.tile(-DATA[:SIZE], (3, 1)))
    ],
}


@pytest.mark.parametrize("reader", SHARED)
def test_writing_to_an_argument_does_not_affect(reader):
    arrays, expected = zip(*SHARED[reader](mapped(np.copy, numbers())), strict=True)
    for optimize_graph in (True, False):
        results = da.compute(*arrays, optimize_graph=optimize_graph)
        assert all(map(np.array_equal, results, expected))


def test_writing_to_an_argument_leaves_persisted_and_foreign_chunks_alone(anywhere):
    for x in (mapped(np.copy, numbers()).persist(), da.from_array(DATA.copy(), SIZE)):
        check(mapped(overwrite, x.reshape(4, -1)), -DATA.reshape(4, -1), exact=True)
        check(mapped(overwrite, x), -DATA, exact=True)
        check(x, DATA, exact=True)


@pytest.mark.sample(3)
@pytest.mark.parametrize("dtype", ["int8", "float16", "complex64", "datetime64[s]", "U3"])
def test_a_box_is_assembled_in_the_memory_of_the_function(anywhere, dtype):
    data = (np.arange(600 * 400).reshape(600, 400) % 101).astype(dtype)
    x = da.from_array(data, (70, 90)).persist().rechunk((300, -1))
    flipped = x.map_blocks(lambda a, b: np.where(a == b, a, b)[:, ::-1], x, dtype=dtype)
    np.testing.assert_array_equal(flipped.compute(), data[:, ::-1])


def test_kept_arguments_outlive_their_session_and_stay_apart_from_the_results():
    kept = []
    with sessions.using(session := _core.Session("embedded")):
        x = mapped(lambda block: kept.append(block) or block, numbers()).persist()
        for block in kept:
            block[:] += 1
        check(x, DATA, exact=True)
        del x
    session.close()
    mapped(overwrite, numbers()).compute()
    np.testing.assert_array_equal(np.sort(np.concatenate(kept)), DATA + 1)


@pytest.mark.parametrize("scheduler", ["sync", "threads"])
@pytest.mark.parametrize(
    "wrap", [lambda x: x, lambda x: x[:], np.ma.array, lambda x: np.asarray(x.data)]
)
def test_a_function_may_return_a_buffer_that_it_reuses(scheduler, wrap):
    buffers = []

    def function(block):
        buffers[:] = buffers or [np.empty(SIZE)]
        return wrap(np.add(block, 1, out=buffers[0]))

    x = mapped(function, numbers()).persist(scheduler=scheduler, num_workers=1)
    buffers[0][:] = 0
    check(x, DATA + 1, exact=True)


@pytest.mark.direct
@pytest.mark.parametrize(
    "function",
    [
        lambda block: block.T.copy().T,
        lambda block: np.concatenate([-block, block])[len(block) :],
        lambda block: block[::-1].copy()[::-1],
        lambda block: np.frombuffer(block.tobytes()).reshape(block.shape),
        lambda block: block.astype(">f8"),
    ],
)
def test_a_result_in_another_layout_is_copied(function):
    check(mapped(function, numbers().reshape(-1, 512)), DATA.reshape(-1, 512), exact=True)


def test_a_failed_function_leaves_its_argument_usable():
    def fail(block):
        raise KeyError(block)

    with pytest.raises(KeyError) as caught:
        mapped(fail, numbers()).compute()
    gc.collect()
    mapped(overwrite, numbers()).compute()
    assert (np.diff(caught.value.args[0]) == 1).all()


def test_chunks_that_were_handed_over_can_be_spilled(tmp_path):
    session = _core.Session("embedded", 2, 80 * 2**20, spill_directory=str(tmp_path))
    with sessions.using(session):
        x = da.arange(16 * SIZE, chunks=SIZE, dtype=float)
        pair = da.apply_gufunc(lambda b: (b + 1, b * 2), "()->(),()", x, output_dtypes=[float] * 2)
        a, b = da.persist(*pair)
        assert (mapped(overwrite, a - b) - x == -1).all().compute()
    session.close()


@pytest.mark.parametrize("reuses", [pytest.param("0", marks=pytest.mark.thorough), "1"])
def test_a_function_that_works_in_place_allocates_nothing(reuses):
    """A new process is needed, because one that has had a client keeps its chunks in a file."""
    code = f"""if True:
        import tracemalloc, numpy as np, tessera.array as da
        from tessera._graph.reuse.result_log import ResultLog
        ResultLog.add = lambda self, *unused: self.drop()
        x = da.arange({4 * SIZE}, chunks={SIZE}, dtype=float)
        y = x.map_blocks(lambda b: np.add(b, 1, out=b), dtype=float).sum()
        tracemalloc.start()
        assert y.compute() == {(DATA + 1).sum()}
        assert tracemalloc.get_traced_memory()[1] < {8 * SIZE}
        assert x.map_blocks(lambda b: b + 1, dtype=float).sum().compute() == {(DATA + 1).sum()}
    """
    environment = os.environ | {"TESSERA_REUSE_RESULTS": reuses}
    subprocess.run([sys.executable, "-c", code], env=environment, check=True)
