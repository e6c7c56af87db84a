# SPDX-License-Identifier: Apache-2.0
"""Persisted arrays keep their values when a client is opened or closed."""

import pickle

import numpy as np
import pytest
import tessera.array as da
from daemons import PATIENCE, Daemons
from tessera.distributed import Client


@pytest.fixture
def daemons(tmp_path):
    with Daemons(tmp_path) as started:
        started.scheduler_process = started.scheduler()
        started.start("tessera-worker", "--nthreads", 1, "--no-nanny")
        yield started


def forgetful_loop():
    """Return an array whose expression is forgotten, and its values."""
    x = da.zeros((600, 500), chunks=((1, 399, 200), 170))
    wanted = np.zeros(x.shape)
    for step in range(8):
        operand = np.arange(x.size).reshape(x.shape) * float(step)
        x = (x + operand).persist()
        wanted += operand
    return x, wanted


def test_values_move_to_a_cluster_and_back(daemons):
    dtypes = ["?", "i1", "u2", "i8", "f2", "f4", "f8", "c8", "c16"]
    shapes = [((7, 5), ((1, 6), 2)), ((), ()), ((0, 3), 2)]
    pairs = []
    for dtype in dtypes:
        for shape, chunks in shapes:
            source = (np.arange(int(np.prod(shape))) + 1).astype(dtype).reshape(shape)
            pairs.append((da.from_array(source, chunks, copy=False).persist(), source.copy()))
            source[...] = 0
    with Client(daemons.file, timeout=PATIENCE):
        for x, wanted in pairs:
            np.testing.assert_array_equal(x.compute(), wanted, strict=True)
    for x, wanted in pairs:
        np.testing.assert_array_equal(x.compute(), wanted, strict=True)


def test_a_loop_continues_on_a_cluster(daemons):
    x, wanted = forgetful_loop()
    with Client(daemons.file, timeout=PATIENCE):
        np.testing.assert_array_equal((x + 1).compute(), wanted + 1)


def test_a_loop_outlives_its_client(daemons):
    with Client(daemons.file, timeout=PATIENCE):
        x, wanted = forgetful_loop()
    target = np.empty(x.shape)
    da.store(x, target)
    np.testing.assert_array_equal(target, wanted)


def test_a_client_closes_after_its_scheduler_has_died(daemons):
    with Client(daemons.file, timeout=PATIENCE):
        x, _ = forgetful_loop()
        daemons.scheduler_process.kill()
        daemons.scheduler_process.wait()
    with pytest.raises(RuntimeError, match="closed"):
        x.compute()


def test_an_array_is_computed_again_only_if_that_gives_its_values(daemons):
    small, large = np.ones(4), np.ones(2**21 + 1)
    with Client(daemons.file, timeout=PATIENCE):
        copied = (da.from_array(large) + 1).persist()
        fetched, lost = ((da.from_array(x, copy=False) + 1).persist() for x in (small, large))
    small[:] = large[:] = 5
    assert (copied.max().compute(), fetched.max().compute()) == (2, 2)
    for use in (lost.max().compute, lost.persist, lambda: pickle.dumps(lost)):
        with pytest.raises(RuntimeError, match="persist it again"):
            use()


def test_a_known_size_is_still_checked_after_a_move(daemons):
    values = np.array([1, 2, 0, 0])
    x = da.from_array(values, 2, copy=False)
    results = [y.compute_chunk_sizes() + 1 for y in (x[x > 0], da.unique(x)[1:])]
    with Client(daemons.file, timeout=PATIENCE):
        assert [y.compute().tolist() for y in results] == [[2, 3]] * 2
    values[-1] = 3
    for y in results:
        with pytest.raises(ValueError, match="has changed since"):
            y.compute()
