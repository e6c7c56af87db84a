# SPDX-License-Identifier: Apache-2.0
"""Tests for a free-threaded interpreter only. The gate `pythons` of scripts/check.sh names this file."""

import importlib
import pickle
import sys
import threading
import time

import numpy as np
import pytest
import tessera.array as da
from tessera import _core, delayed
from tessera.distributed import Client


@pytest.mark.parametrize("name", ["_core", "_daemon", "_ranks", "distributed", "xarray"])
def test_importing_leaves_the_gil_off(name):
    importlib.import_module(f"tessera.{name}")
    assert not sys._is_gil_enabled()


def test_workers_leave_the_gil_off(cluster):
    with Client(cluster) as client:
        assert client.submit(lambda: sys._is_gil_enabled()).result() is False
        flags = da.ones(2, chunks=1).map_blocks(lambda b: b * sys._is_gil_enabled(), dtype=float)
        assert not flags.any().compute()


def test_functions_of_the_extension_are_pickled_by_name():
    assert pickle.loads(pickle.dumps(_core.alias)) is _core.alias


def through_chunks(function):
    da.ones(1).map_blocks(lambda b: b * function(), meta=np.ones(0)).compute()


def through_a_size(function):
    x = da.from_delayed(delayed(lambda: np.ones(1) * function())(), (1,), float)
    len(x[x > 0])


@pytest.mark.parametrize("run", [through_chunks, through_a_size])
def test_a_task_that_never_waits_does_not_keep_other_threads_out(run):
    started, built = threading.Event(), threading.Event()
    x = da.ones(3)

    def spin():
        started.set()
        end = time.monotonic() + 60
        while not built.is_set():
            assert time.monotonic() < end
        return 1

    other = threading.Thread(target=lambda: started.wait(60) and x.shape and built.set())
    other.start()
    run(spin)
    other.join()
