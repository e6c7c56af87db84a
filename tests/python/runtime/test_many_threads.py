# SPDX-License-Identifier: Apache-2.0
"""Many threads use the same arrays and sessions at once. It matters most without the GIL."""

import contextlib
import os
import pickle
import sys
import threading
import time
import warnings
import weakref
from concurrent.futures import ThreadPoolExecutor

import numpy as np
import pytest
import tessera
import tessera.array as da
from tessera import _core
from tessera._runtime import sessions
from tessera.distributed import Client

THREADS = 8
DATA = np.arange(48.0).reshape(6, 8)


@pytest.fixture
def together(rounds):
    """Returns a function that calls `work(thread, step)` in a loop on all threads."""

    def run(work, steps):
        start = threading.Barrier(THREADS)

        def loop(thread):
            start.wait(60)
            for step in range(rounds(steps)):
                work(thread, step)

        with ThreadPoolExecutor(THREADS) as pool:
            list(pool.map(loop, range(THREADS)))

    interval = sys.getswitchinterval()
    sys.setswitchinterval(1e-5)
    yield run
    sys.setswitchinterval(interval)


def test_the_threads_of_a_closed_session_leave_no_python_state():
    local, alive = threading.local(), weakref.WeakSet()

    def remember(block):
        local.value = threading.Event()
        alive.add(local.value)
        return block

    with contextlib.closing(_core.Session("embedded", 2)) as session, sessions.using(session):
        da.ones(8, chunks=1).map_blocks(remember, meta=np.empty(0)).compute()
        assert len(alive) > 0
    assert len(alive) == 0


def test_threads_build_and_drop_expressions_of_shared_arrays(together):
    x = da.from_array(DATA, (2, 3))
    shared = [x] * 4

    def work(thread, step):
        y = da.concatenate(shared)[step % 3 * 6 :][:6]
        assert (y.shape, y.numblocks, y.dtype) == (DATA.shape, (3, 3), DATA.dtype)
        shared[thread % 4] = (x + thread).T.T - thread
        if step % 50 == 0:
            assert y.sum().compute() == DATA.sum()

    together(work, 300)


def test_an_array_that_threads_assign_to_is_always_whole(together):
    x = da.zeros(6, chunks=4)

    def work(thread, step):
        if thread % 2:
            _core.replace(x, da.full(6, float(thread), chunks=4))
            x[:] = thread
        else:
            assert (x.shape, x._origin, x._backing) == ((6,), None, None)
            assert len(set((x + 1).compute())) == 1

    together(work, 240)


KINDS = {
    "function": lambda x: (x.map_blocks(lambda b: np.negative(b, out=b)), -DATA),
    "selection": lambda x: (x[x > 7] + 1, DATA[DATA > 7] + 1),
    "mask": lambda x: (da.ma.filled(da.ma.masked_less(x, 5), 5), DATA.clip(5)),
    "times": lambda x: (x.astype(int).astype("m8[s]") * 2, (2 * DATA).astype(int).astype("m8[s]")),
    "call": lambda x: (da.from_delayed(tessera.delayed(np.sqrt)(x * x), x.shape, float), DATA),
    "outer": lambda x: (x.map_blocks(lambda b: b + x.max().compute(), dtype=float), DATA + 47),
    "pickle": lambda x: (pickle.loads(pickle.dumps(x + 1)), DATA + 1),
}


def test_threads_compute_all_kinds_of_arrays(together):
    x = da.from_array(DATA, (3, 4)).persist()
    kinds = list(KINDS.values())
    shared = [make(x) for make in kinds]

    def work(thread, step):
        number = (thread + step // 2) % len(kinds)
        lazy, expected = shared[number] if step % 2 else kinds[number](x)
        np.testing.assert_array_equal(lazy.compute(), expected)

    together(work, 42)


def test_sessions_close_while_other_threads_drop_their_arrays(together):
    shared = [da.arange(5)] * 16

    def work(thread, step):
        with contextlib.closing(session := _core.Session("embedded", 1)), sessions.using(session):
            for place in range(thread % 4, 16, 2):
                shared[place] = da.arange(5, chunks=2)
        assert shared[step % 16].shape in [(5,), ()]

    together(work, 90)


@pytest.mark.thorough
def test_threads_share_a_client(together, cluster):
    with Client(cluster) as client:
        x = da.from_array(DATA, (3, 4)).persist()

        def work(thread, step):
            assert client.submit(lambda a, b: a * b, thread, step).result() == thread * step
            assert x.map_blocks(lambda b: b + step, dtype=float).min().compute() == step

        together(work, 30)


@pytest.mark.thorough
def test_a_child_computes_although_other_threads_were_building(together):
    x = da.arange(5)

    def work(thread, step):
        if thread > 0:
            for _ in range(300):
                assert (x + 1).shape == (5,)
            return
        if (pid := os.fork()) == 0:
            os._exit(int(da.arange(4).sum().compute()))
        end = time.monotonic() + 60
        while not (status := os.waitpid(pid, os.WNOHANG)[1]):
            assert time.monotonic() < end
            time.sleep(0.005)
        assert os.waitstatus_to_exitcode(status) == 6

    with warnings.catch_warnings(action="ignore", category=DeprecationWarning):
        together(work, 24)
