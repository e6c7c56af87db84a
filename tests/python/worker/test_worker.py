# SPDX-License-Identifier: Apache-2.0
"""A process of Python's as a worker, and memory that it lends."""

import pathlib
import subprocess
import sys

import numpy as np
import pytest
import tessera.array as da
from daemons import PATIENCE, Daemons, until
from tessera.distributed import Client
from tessera.worker import run, shared_zeros

# Its own function on chunks must not be taken for that of a client.
HOST = """
import os, sys, tessera.array as da, tessera.worker
own = [da.ones(1).map_blocks(lambda block: block * 0) for _ in range(3)]
file, stop = sys.argv[1:]
tessera.worker.run(file, until=lambda: os.path.exists(stop), nthreads=1, python_modules=["numpy"])
"""


def test_a_lent_process_computes_on_shared_memory_with_the_functions_that_it_offers(tmp_path):
    field = shared_zeros((3, 300_001), "int32")
    assert not field.any()
    field[...] = np.random.default_rng(1).integers(-99, 99, field.shape)
    stop = pathlib.Path(tmp_path, "stop")
    with Daemons(tmp_path) as daemons:
        daemons.scheduler()
        host = subprocess.Popen(
            [sys.executable, "-c", HOST, daemons.file, stop], env=daemons.environment
        )
        daemons.started.append(host)
        with Client(daemons.file, timeout=PATIENCE) as client:
            until(lambda: client.scheduler_info()["workers"])
            for view in (field, field[::-1, 7:], field[:, ::-1]):
                x = da.from_array(view, chunks=(1, -1))
                assert np.array_equal(x.map_blocks(np.negative).compute(), -view)
        stop.touch()
        assert host.wait(PATIENCE) == 0


def test_what_ends_a_worker_is_raised(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_RUNTIME_DIR", str(tmp_path))
    nobody = tmp_path / "nobody.json"
    with pytest.raises(ZeroDivisionError):
        run(nobody, until=lambda: 1 / 0)
    with pytest.raises(Exception, match="no scheduler"):
        run(nobody, death_timeout=0.001)
    with pytest.raises(TypeError, match="lists"):
        run(nobody, allow_paths="/data")


def test_shared_zeros_are_as_those_of_numpy():
    for shape in ((), 0, (2, 0), (2, 3)):
        np.testing.assert_array_equal(shared_zeros(shape, "c8"), np.zeros(shape, "c8"), strict=True)
    with pytest.raises(TypeError):
        shared_zeros(3, object)
    with pytest.raises(MemoryError):
        shared_zeros(1 << 55)
