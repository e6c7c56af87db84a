# SPDX-License-Identifier: Apache-2.0
"""What a compute keeps if several of its parts need the results of one Python function."""

import collections
import itertools
import math
import os
import random
import signal
import subprocess
import sys

import cloudpickle
import numpy as np
import pytest
import tessera
import tessera.array as da
import zarr
from calling import LOCAL
from daemons import PATIENCE
from numpy.testing import assert_allclose, assert_array_equal
from tessera._graph import plan
from tessera._graph.reuse import separators, sharing
from tessera.distributed import Client

cloudpickle.register_pickle_by_value(sys.modules[__name__])

ROWS, WIDTH, COUNT = 500, 256, 36
VALUES = np.random.default_rng(0).random((ROWS * COUNT, 4))
WIDE = np.tile(VALUES, WIDTH // 4) + np.arange(
    WIDTH
)  # 37 MB, which is more than a compute simply holds
BLOCKS = np.split(WIDE, COUNT)


class Job:
    """Makes `WIDE` with a function that counts its calls in any process."""

    def __init__(self, path):
        self.path = path
        path.write_text("")

    def note(self, label):
        with open(self.path, "a") as file:
            file.write(f"{label}\n")

    def wide(self, dtype="f8", declared=None):
        def widen(rows):
            self.note(rows[0, 0])
            return (np.tile(rows, WIDTH // 4) + np.arange(WIDTH)).astype(dtype)

        x, meta = da.from_array(VALUES, (ROWS, 4)), np.empty((0, 0), declared or dtype)
        return x.map_blocks(widen, chunks=(ROWS, WIDTH), meta=meta)

    def counts(self):
        return list(collections.Counter(self.path.read_text().splitlines()).values())


@pytest.fixture(params=["embedded", "cluster", "calls in the client"])
def anywhere(request):
    if request.param == "embedded":
        yield request.param
        return
    cluster, sends_calls = request.getfixturevalue("cluster"), request.param == "cluster"
    with Client(cluster, allow_pickle=sends_calls or None, timeout=PATIENCE):
        yield request.param


@pytest.fixture
def job(tmp_path):
    return Job(tmp_path / "calls")


@pytest.fixture
def kept(monkeypatch):
    """The sizes of the arrays that computes have persisted."""
    sizes, persisted = [], plan.persisted

    def counting(*args):
        made = persisted(*args)
        sizes.extend(x.nbytes for x in made)
        return made

    monkeypatch.setattr(plan, "persisted", counting)
    return sizes


def sampled(xp, d, later):
    nearest = d.min(axis=1) ** 2
    return [xp.where(nearest / nearest.sum() > 1e-4)[0]]


def selected(xp, d, later):
    return [d.argmin(axis=1)[d.min(axis=1) < 0.3], d.max(axis=0)]


def selected_twice(xp, d, later):
    low, high = d.min(axis=1), d.max(axis=1)
    return [high[low < 0.3], xp.where(high > low[low < 0.5].mean() + WIDTH - 1)[0]]


def distinct(xp, d, later):
    return [xp.unique((d.min(axis=1) * 10).astype(int)), d.sum()]


def beyond_a_call(xp, d, later):
    means = d.mean(axis=1)
    limit, call = later(np.median, means)
    return [(means > limit).sum(), d.std(axis=0), call]


def at_once(function, x):
    return (function(x),) * 2


def delayed_call(function, x):
    call = tessera.delayed(function)(x)
    return da.from_delayed(call, (), "f8"), call


PROGRAMS = [sampled, selected, selected_twice, distinct, beyond_a_call]


@pytest.mark.parametrize("program", PROGRAMS)
def test_small_arrays_are_kept_instead_of_large_results(anywhere, job, kept, program):
    found = tessera.compute(*program(da, job.wide(), delayed_call))
    for one, expected in zip(found, program(np, WIDE, at_once), strict=True):
        assert_allclose(one, expected, rtol=1e-10)
    assert job.counts() == [1] * COUNT
    assert sum(kept) < WIDE.nbytes / 10


@pytest.mark.parametrize("program", PROGRAMS)
def test_what_is_kept_changes_no_bits(job, monkeypatch, program):
    found = tessera.compute(*program(da, job.wide("f4"), delayed_call))
    monkeypatch.setattr(sharing, "KEPT_BYTES_MAX", math.inf)
    expected = tessera.compute(*program(da, job.wide("f4"), delayed_call))
    assert [x.tobytes() for x in found] == [x.tobytes() for x in expected]


def test_results_are_kept_if_a_later_step_reads_them_all(anywhere, job):
    d = job.wide()
    assert_array_equal(d[d.min(axis=1) < 0.3].compute(), WIDE[WIDE.min(axis=1) < 0.3])
    assert job.counts() == [1] * COUNT


def test_no_function_runs_on_a_chunk_that_nothing_needs(anywhere, job):
    low, half = job.wide().min(axis=1), ROWS * COUNT // 2
    found = tessera.compute(da.where(low[:half] < 0.3)[0], low[:half] + 1, low[1:half] * 2)
    assert_array_equal(found[0], np.where(WIDE[:half].min(axis=1) < 0.3)[0])
    assert job.counts() == [1] * (COUNT // 2)


def test_a_kept_array_serves_a_write(anywhere, job, kept, tmp_path):
    low = job.wide().min(axis=1)
    write = (low * 2).to_zarr(tmp_path / "low", compute=False)
    found = tessera.compute(da.where(low < 0.3)[0], write)[0]
    assert_array_equal(found, np.where(WIDE.min(axis=1) < 0.3)[0])
    assert_array_equal(zarr.open_array(tmp_path / "low")[:], WIDE.min(axis=1) * 2)
    assert job.counts() == [1] * COUNT
    assert sum(kept) < WIDE.nbytes / 10


@pytest.mark.parametrize("seed", range(20))
def test_the_cut_is_the_lightest_of_all_subsets(seed):
    rng = random.Random(seed)
    weights = {node: rng.randint(1, 20) for node in range(9)}
    inputs = {node: None if node < 2 else rng.sample(range(node), 2) for node in weights}

    def reaches(node, cut):
        own = inputs[node]
        return node not in cut and (own is None or any(reaches(one, cut) for one in own))

    subsets = (x for size in range(10) for x in itertools.combinations(weights, size))
    cuts = [set(x) for x in subsets if not reaches(7, x) and not reaches(8, x)]
    found = set(separators.minimum_cut(weights, inputs, [7, 8]))
    assert found in cuts
    assert sum(map(weights.get, found)) == min(sum(map(weights.get, x)) for x in cuts)


def each(call, blocks):
    return [call(np.min)(x) for x in blocks]


def nested(call, blocks):
    return {"ends": [(call(np.min)(x), {"top": call(np.max)(call(np.abs)(x))}) for x in blocks]}


def gathered(call, blocks):
    return call(sorted)([call(np.max)(call(np.add)(x, call(float)(2))) for x in blocks])


def some(call, blocks):
    return [call(np.max)(x) for x in blocks[1:-2]]


def long_results(call, blocks):
    return [call(lambda x, n: x.ravel()[:n].tolist())(x, 100 * i) for i, x in enumerate(blocks)]


def neighbours(call, blocks):
    return [call(np.max)(call(np.subtract)(*pair)) for pair in itertools.pairwise(blocks)]


def folded(call, blocks):
    total = blocks[0]
    for x in blocks[1:]:
        total = call(np.maximum)(total, x)
    return call(np.min)(total)


def check_calls(job, program, dtype="f8"):
    d, expected = job.wide(dtype), [x.astype(dtype) for x in BLOCKS]
    found = tessera.compute(d.real.max(), program(tessera.delayed, list(d.to_delayed().ravel())))
    assert found == (np.real(expected).max(), program(lambda function: function, expected))
    assert job.counts() == [1] * COUNT


@pytest.mark.parametrize(
    "program", [each, nested, gathered, some, long_results, neighbours, folded]
)
@pytest.mark.thorough(both_modes=True)
def test_calls_on_chunks_advance_with_a_reduction(anywhere, job, kept, program):
    check_calls(job, program)
    is_sent = anywhere == "cluster" and program in (each, nested, some, long_results)
    if anywhere == "embedded" or is_sent:
        assert sum(kept) < WIDE.nbytes / 10


@pytest.mark.parametrize("dtype", ["c16", "i8", "f4"])
def test_calls_get_chunks_of_their_dtype(anywhere, job, dtype):
    check_calls(
        job, lambda call, blocks: [call(lambda x: (x.dtype, x[1, 1]))(x) for x in blocks], dtype
    )


def test_calls_on_two_arrays_advance_with_a_write(job, kept, tmp_path):
    d = job.wide()
    pairs = zip(d.to_delayed().ravel(), (d * 2).to_delayed().ravel(), strict=True)
    calls = [tessera.delayed(lambda a, b: (b - a).max())(*pair) for pair in pairs]
    found = tessera.compute(calls, d.to_zarr(tmp_path / "d", compute=False))[0]
    assert found == [x.max() for x in BLOCKS]
    assert_array_equal(zarr.open_array(tmp_path / "d")[:], WIDE)
    assert (job.counts(), kept) == ([1] * COUNT, [])


def test_chunks_that_must_wait_are_kept_where_they_can_spill(anywhere, job, kept):
    d = job.wide()
    top = tessera.delayed(float)(d.max())
    calls = [tessera.delayed(lambda x, y: (x - y).min())(x, top) for x in d.to_delayed().ravel()]
    assert tessera.compute(calls)[0] == [(x - WIDE.max()).min() for x in BLOCKS]
    assert job.counts() == [1] * COUNT
    assert anywhere == "calls in the client" or sum(kept) >= WIDE.nbytes


def test_a_call_on_a_chunk_raises_its_own_error_and_is_retried(anywhere, job, tmp_path):
    def fail_once(x):
        if not os.path.exists(marker := tmp_path / str(x[0, 0])):
            marker.touch()
            raise KeyError("first time")
        return x.min()

    d = job.wide()
    calls = [tessera.delayed(fail_once)(x) for x in d.to_delayed().ravel()]
    with pytest.raises(KeyError, match="first time"):
        tessera.compute(d.max(), calls)
    assert tessera.compute(d.max(), calls, retries=1)[1] == [x.min() for x in BLOCKS]


@pytest.mark.parametrize("length", [1, 10_000], ids=["in parcels", "in files"])
def test_calls_on_chunks_survive_the_loss_of_a_worker(job, kept, tmp_path, length):
    def start_of(x):
        job.note("call")
        if job.path.read_text().count("call") >= COUNT // 2 and not os.path.exists(killed):
            killed.touch()
            os.kill(os.getpid(), signal.SIGKILL)
        return x.ravel()[:length].tolist()

    killed = tmp_path / "killed"
    with Client(n_workers=2, threads_per_worker=1, allow_pickle=True, **LOCAL) as client:
        d = job.wide()
        calls = [tessera.delayed(start_of)(x) for x in d.to_delayed().ravel()]
        found = tessera.compute(d.max(), calls)
        assert client.scheduler_info()["lost_workers"]
    assert found == (WIDE.max(), [x.ravel()[:length].tolist() for x in BLOCKS])
    assert kept[0] < WIDE.nbytes / 10
    assert job.path.read_text().count("call") <= 2 * COUNT


PEAK_OF_RESULTS = """
import os, tracemalloc, numpy as np, tessera.array as da
def increment(block):
    return block + 1 if os.getpid() else None
def total(count):
    return da.ones(count * 2**17, chunks=2**17).map_blocks(increment, dtype=float).sum().compute()
total(1)
tracemalloc.start()
assert total(60) == 120 * 2**17
print(tracemalloc.get_traced_memory()[1] // 2**20)
"""


@pytest.mark.parametrize(("limit_mib", "least", "most"), [(16, 0, 4 + 6), (1024, 30, 32 + 6)])
def test_the_log_of_results_takes_at_most_a_quarter_of_the_memory_limit(limit_mib, least, most):
    """Each result has 1 MiB, and each of two threads may hold three more arrays of that size."""
    limits = {"TESSERA_MEMORY_LIMIT": f"{limit_mib}MiB", "TESSERA_NUM_THREADS": "2"}
    command = [sys.executable, "-c", PEAK_OF_RESULTS]
    peak_mib = subprocess.check_output(command, env=os.environ | limits, timeout=PATIENCE)
    assert least <= int(peak_mib) <= most
