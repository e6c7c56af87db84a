# SPDX-License-Identifier: Apache-2.0
"""Persisted arrays keep their values when a client is opened or closed."""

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
            pairs.append((da.from_array(source, chunks).persist(), source.copy()))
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


def test_reading_the_source_of_a_persisted_array_again_warns_once(daemons, capfd):
    with Client(daemons.file, timeout=PATIENCE):
        constant, read = da.ones(4).persist(), (da.from_array(np.ones(4)) + 1).persist()
    assert constant.sum().compute() == 4
    assert "computed again" not in capfd.readouterr().err
    assert (read.sum().compute(), read.max().compute()) == (8, 2)
    assert capfd.readouterr().err.count("computed again") == 1
