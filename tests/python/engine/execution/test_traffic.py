# SPDX-License-Identifier: Apache-2.0
"""Tasks fetch and load only what they read, and that changes no bit of any result."""

import os
import re
import sys

import cloudpickle
import numpy as np
import psutil
import pytest
import tessera.array as da
from cuts import ALL_DTYPES
from daemons import PATIENCE, Daemons, until
from tessera.distributed import Client, wait

cloudpickle.register_pickle_by_value(sys.modules[__name__])

WORKERS = 4
SEEDS = int(os.environ.get("TESSERA_TEST_SEEDS", "240"))
UNITS = {"B": 1, "KiB": 2**10, "MiB": 2**20, "GiB": 2**30}


@pytest.fixture
def hosts(tmp_path, monkeypatch):
    """A client of workers that transfer chunks as if they were on different hosts."""
    monkeypatch.setenv("TESSERA_SHARE_MEMORY", "0")
    with Daemons(tmp_path) as daemons:
        daemons.scheduler()
        for _ in range(WORKERS):
            daemons.worker("--no-nanny", "--allow-pickle")
        until(lambda: len(daemons.status()["workers"]) == WORKERS)
        with Client(daemons.file, timeout=PATIENCE) as client:
            yield client


def smooth(block):
    return np.maximum(np.roll(block, 1, 0), np.roll(block, -1, -1))


class Program:
    """Random steps that read parts of chunks, each for NumPy and for Tessera."""

    def __init__(self, seed):
        self.seed = seed
        self.rng = rng = np.random.default_rng(seed)
        dtype = np.dtype(ALL_DTYPES[seed % len(ALL_DTYPES)])
        ndim = rng.integers(1, 6)
        side = (3e6 / dtype.itemsize) ** (1 / ndim)
        shape = [max(int(side * rng.uniform(0.7, 1.3)), 6) for _ in range(ndim)]
        self.data = (rng.random(shape) * 3).astype(dtype)
        self.chunks = self.chunking(shape)
        self.steps = []
        value = self.data
        while len(self.steps) < 1 + seed % 3 and value.ndim > 0 and min(value.shape) > 3:
            self.steps.append(self.STEPS[rng.integers(len(self.STEPS))](self, value))
            value = np.asarray(self.steps[-1](np, value))
        self.expected = value

    def chunking(self, shape):
        def one(size):
            borders = np.unique(self.rng.integers(0, size + 1, self.rng.integers(parts)))
            if self.rng.random() < 0.5:
                return -(-size // (len(borders) + 1))
            return tuple(int(n) for n in np.diff([0, *borders, size]) if n > 0)

        parts = 1 + round(12 ** (1 / len(shape)))
        return tuple(one(size) for size in shape)

    def key(self, shape):
        def one(size):
            low, high = sorted(int(n) for n in self.rng.integers(0, size, 2))
            step = int(self.rng.choice([1, 1, 1, 2, 7, -1]))
            part = slice(low, high + 1, step) if step > 0 else slice(high, low or None, step)
            return [slice(None), slice(None), low, part, part][self.rng.integers(5)]

        return tuple(one(size) for size in shape)

    def index(self, a):
        key = self.key(a.shape)
        return lambda xp, x: x[key]

    def reduce(self, a):
        key = self.key(a.shape)
        name = self.rng.choice(["sum", "mean", "any"] + ["max"] * (a.dtype.kind != "c"))
        axis = int(self.rng.integers(a[key].ndim)) if a[key].ndim else None
        return lambda xp, x: getattr(xp, name)(x[key].astype(np.result_type(x.dtype, "f4")), axis)

    def shift(self, a):
        shifts = [(int(self.rng.integers(-3, 4)), axis) for axis in range(a.ndim)]
        return lambda xp, x: sum((xp.roll(x, *shift) for shift in shifts), x)

    def iterate(self, a):
        """Two coupled fields, whose steps are fused into tasks with several results."""
        axes = [int(axis) for axis in self.rng.integers(a.ndim, size=6)]

        def step(xp, x):
            p, q = x.real.astype("f4"), (x.real > 1).astype("i2")
            for axis in axes:
                p, q = (xp.roll(p, 1, axis) + q) / 2, (xp.roll(q, -1, axis) + (p > 1)) % 3
            return p + q

        return step

    def inner(self, a):
        low, high = ([slice(1, -1)] * a.ndim for _ in range(2))
        low[self.rng.integers(a.ndim)] = slice(None, -2)
        high[self.rng.integers(a.ndim)] = slice(2, None)
        return lambda xp, x: x[tuple(low)] * x[tuple(high)]

    def rechunk(self, a):
        chunks = self.chunking(a.shape)
        return lambda xp, x: x if xp is np else x.rechunk(chunks) * x.dtype.type(1)

    def pad(self, a):
        mode = self.rng.choice(["edge", "wrap", "reflect"])
        return lambda xp, x: xp.pad(x, (1, 2), mode)

    def take(self, a):
        axis = int(self.rng.integers(a.ndim))
        indices = self.rng.integers(a.shape[axis], size=5)
        return lambda xp, x: xp.take(x, indices, axis)

    def scan(self, a):
        axis = int(self.rng.integers(a.ndim))
        return lambda xp, x: xp.cumsum(x.real.astype("f8"), axis)

    def overlap(self, a):
        def step(xp, x):
            if xp is np:
                return smooth(x.real)
            depth = {0: 1, a.ndim - 1: 1}
            return x.real.map_overlap(smooth, depth, "periodic", dtype=x.real.dtype)

        return step

    STEPS = (index, index, reduce, shift, iterate, inner, rechunk, pad, take, scan, overlap)

    def persist(self):
        x = da.from_array(self.data, chunks=self.chunks)
        return persisted(da.where(da.ones(x.shape, dtype=bool, chunks=x.chunks), x, x[:1]))

    def run(self, x, **options):
        for step in self.steps:
            x = step(da, x)
        return np.asarray(x.compute(**options))

    def check(self, x):
        """Threads share whole chunks, so they give the bits that the cluster must give."""
        whole = self.run(da.from_array(self.data, chunks=self.chunks), scheduler="threads")
        parts, message = self.run(x), f"seed {self.seed}"
        assert (parts.dtype, parts.shape) == (whole.dtype, whole.shape), message
        assert parts.tobytes() == whole.tobytes(), message
        tolerance = 1e-2 if self.data.dtype == "f2" else 1e-3
        np.testing.assert_allclose(parts, self.expected, tolerance, err_msg=message)


def persisted(x):
    wait(x := x.persist())
    return x


@pytest.mark.usefixtures("untranslated", "hosts")
def test_fetching_parts_changes_no_bit(rounds):
    for program in map(Program, range(rounds(SEEDS))):
        program.check(program.persist())


@pytest.fixture
def small_worker(tmp_path):
    """The process of the only worker of the default client."""
    with Daemons(tmp_path) as daemons:
        daemons.scheduler()
        flags = ["--memory-limit", "200MiB", "--local-directory", tmp_path]
        worker = daemons.worker("--no-nanny", "--allow-pickle", *flags)
        with Client(daemons.file, timeout=PATIENCE) as client:
            client.wait_for_workers(1)
            yield psutil.Process(worker.pid)


@pytest.fixture
def ballast(small_worker):
    """Fills the memory of the worker, so that later chunks go to its disk."""
    return persisted(da.random.default_rng(0).random(2**25, chunks=2**19))


@pytest.mark.usefixtures("untranslated", "ballast")
def test_loading_parts_from_disk_changes_no_bit(small_worker, rounds):
    for first in range(0, rounds(SEEDS), 40):
        programs = [Program(seed) for seed in range(first, first + 40)]
        arrays = [program.persist() for program in programs]
        before = small_worker.io_counters().read_chars
        for program, x in zip(programs, arrays, strict=True):
            program.check(x)
        assert small_worker.io_counters().read_chars - before > sum(x.nbytes for x in arrays) / 4


@pytest.mark.usefixtures("ballast")
def test_a_slice_of_a_spilled_array_loads_little_more_than_itself(small_worker):
    x = persisted(da.arange(2**23, chunks=2**19).reshape(-1, 1024))
    before = small_worker.io_counters().read_chars
    rows = x[100::512].compute()
    assert rows.nbytes < small_worker.io_counters().read_chars - before < x.nbytes / 16
    np.testing.assert_array_equal(rows, np.arange(2**23).reshape(-1, 1024)[100::512])


def measure(client, x):
    """Persist `x`, and return the bytes that this moved and those that its plan predicts."""
    number, unit = re.search(r"exchanges move ([\d.]+) (\w+)", x.explain()).groups()
    before = client.scheduler_info()["fetched_bytes"]
    persisted(x)
    return client.scheduler_info()["fetched_bytes"] - before, float(number) * UNITS[unit]


def random_grid(chunks):
    return persisted(da.random.default_rng(0).random((2048, 2048), chunks=chunks))


@pytest.mark.usefixtures("untranslated")
@pytest.mark.parametrize(
    "step",
    [
        lambda x: x + da.roll(x, 1, 0) + da.roll(x, -1, 0) + da.roll(x, 1, 1),
        lambda x: x[2:, 1:-1] + x[:-2, 1:-1] + x[1:-1, 2:] + x[1:-1, :-2],
        lambda x: da.overlap.overlap(x, 2, "reflect"),
        lambda x: x[::7, ::-5] + x[::-7, ::5],
        lambda x: x - x[3],
    ],
)
def test_halos_and_slices_move_alone(hosts, step):
    """A worker may take over some chunks at any time, so the best of several runs counts."""
    x = random_grid(256)
    moved, predicted = min(measure(hosts, step(x)) for _ in range(8))
    assert 0 < moved < x.nbytes / 20
    assert 0 < predicted < x.nbytes / 20


def test_explain_predicts_the_traffic_of_a_shuffle(hosts):
    x = random_grid((64, -1))
    moved, predicted = measure(hosts, x.rechunk((-1, 64)))
    assert predicted == pytest.approx(x.nbytes * (1 - 1 / WORKERS), rel=0.2)
    assert 0 < moved < 1.3 * x.nbytes


def test_parts_move_alone_if_only_the_workers_do_not_share_memory(tmp_path):
    with Daemons(tmp_path) as daemons:
        daemons.scheduler()
        daemons.environment["TESSERA_SHARE_MEMORY"] = "0"
        for _ in range(WORKERS):
            daemons.worker("--no-nanny")
        until(lambda: len(daemons.status()["workers"]) == WORKERS)
        with Client(daemons.file, timeout=PATIENCE) as client:
            x = random_grid((512, -1))
            moved, _ = measure(client, x.rechunk((-1, 512)))
    assert 0 < moved < 1.1 * x.nbytes


def test_a_broadcast_is_predicted_and_arrives_whole(hosts):
    x = persisted(da.random.default_rng(0).random((32, 400, 400), chunks=(1, -1, -1)))
    first = persisted(x[0] + 1)
    _, predicted = measure(hosts, x - first)
    assert predicted == pytest.approx(first.nbytes * (WORKERS - 1), rel=0.1)
    np.testing.assert_array_equal((x - first).compute(), x.compute() - first.compute())
