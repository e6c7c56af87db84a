# SPDX-License-Identifier: Apache-2.0
"""Takes the place of `distributed.utils_test`, so that test files that import it can be collected.

A test that only needs a cluster gets one of Tessera. A test that needs Dask's scheduler and worker
objects in its own event loop fails.
"""

import contextlib

import pytest


@contextlib.contextmanager
def cluster(nworkers=2, **unused):
    from distributed import LocalCluster

    with LocalCluster(n_workers=nworkers, threads_per_worker=1) as running:
        yield {"address": running.scheduler_address}, [{} for _ in range(nworkers)]


@pytest.fixture
def cluster_fixture():
    with cluster() as found:
        yield found


@pytest.fixture
def client(cluster_fixture):
    from distributed import Client

    with Client(cluster_fixture[0]["address"]) as connected:
        yield connected


def _refuse(*args, **keywords):
    pytest.fail("the test needs the scheduler and worker objects of Dask")


def gen_cluster(*args, **keywords):
    return lambda test: lambda: _refuse()


captured_logger = _refuse
cleanup, loop, loop_in_thread = (
    pytest.fixture(lambda: None, name=name) for name in ("cleanup", "loop", "loop_in_thread")
)
