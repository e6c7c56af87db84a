# SPDX-License-Identifier: Apache-2.0
"""The clusters and the pytest plug-in of distributed_tests.py. They are the same for both libraries."""

import asyncio
import contextlib
import inspect
from types import SimpleNamespace

import dask
import pytest
from distributed import Client, LocalCluster, Nanny, Scheduler

TIMEOUT_S = 20
USUAL_THREADS = [("127.0.0.1", 1), ("127.0.0.1", 2)]


def _synchronous(test, run, given):
    """Return a function for pytest that lacks the first `given` parameters of `test`."""

    def outer(**fixtures):
        asyncio.run(run(fixtures))

    own = list(inspect.signature(test).parameters.values())
    rest = [one for one in own[given:] if one.kind != one.VAR_POSITIONAL]
    outer.__signature__, outer.__name__ = inspect.Signature(rest), test.__name__
    vars(outer).update(vars(test))
    return outer


def gen_test(timeout=None, **unused):
    return lambda test: _synchronous(
        test, lambda fixtures: asyncio.wait_for(test(**fixtures), TIMEOUT_S), 0
    )


def gen_cluster(client=False, nthreads=USUAL_THREADS, config=None, timeout=None):
    def decorate(test):
        async def run(fixtures):
            async with contextlib.AsyncExitStack() as stack:
                stack.enter_context(dask.config.set(config or {}))
                enter = stack.enter_async_context
                s = await enter(Scheduler(host="127.0.0.1", port=0, dashboard_address=":0"))
                nannies = [Nanny(s.address, nthreads=x[1], name=i) for i, x in enumerate(nthreads)]
                await asyncio.gather(*map(enter, nannies))
                given = [SimpleNamespace(address=s.address, validate_state=lambda: None)]
                given += [SimpleNamespace(address=x.worker_address, name=x.name) for x in nannies]
                if client:
                    given.insert(0, await enter(Client(s.address, asynchronous=True)))
                await asyncio.wait_for(test(*given, **fixtures), TIMEOUT_S)

        return _synchronous(test, run, client + 1 + len(nthreads))

    return decorate


@contextlib.contextmanager
def cluster(nworkers=2, **unused):
    options = {"threads_per_worker": 1, "dashboard_address": None, "host": "127.0.0.1"}
    with LocalCluster(n_workers=nworkers, **options) as running:
        with Client(running) as client:
            workers = [{"address": address} for address in sorted(client.nthreads())]
        yield {"address": running.scheduler_address}, workers


@pytest.fixture
def cluster_fixture():
    with cluster() as found:
        yield found


@pytest.fixture
def s(cluster_fixture):
    return cluster_fixture[0]


@pytest.fixture
def a(cluster_fixture):
    return cluster_fixture[1][0]


@pytest.fixture
def b(cluster_fixture):
    return cluster_fixture[1][1]


@pytest.fixture
def client(s):
    with Client(s["address"]) as connected:
        yield connected


@pytest.fixture
def c(client):
    return client


cleanup, loop, loop_in_thread = (
    pytest.fixture(lambda: None, name=name) for name in ("cleanup", "loop", "loop_in_thread")
)


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(items):
    from outcome_plugin import sample, select

    select(items, sample(items, 2))
