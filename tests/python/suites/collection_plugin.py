# SPDX-License-Identifier: Apache-2.0
"""The pytest plug-in of dask_collections.py. It selects the sample, and opens the client."""

import hashlib

import pytest
from dask_collections import PARTS, part_of
from outcome_plugin import JOB, sample, select

LEFT_OUT = ("network", "gpu", "slow")  # marks


def fraction_of(text):
    """Return a number between 0 and 1 that depends only on the text."""
    return int.from_bytes(hashlib.sha256(text.encode()).digest()[:4]) / 2**32


@pytest.hookimpl(tryfirst=True)
def pytest_pycollect_makeitem(collector, name):
    """Leave out a function before pytest generates its cases, which may be thousands."""
    share = part_of(collector.nodeid).share * JOB["scale"]
    is_left_out = name.startswith("test") and fraction_of(f"{collector.nodeid}::{name}") >= share
    return [] if is_left_out else None


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(items):
    candidates = [one for one in items if not any(map(one.get_closest_marker, LEFT_OUT))]
    sampled = []
    for part in PARTS:
        sampled += sample([one for one in candidates if part_of(one.nodeid) is part], part.cases)
    select(items, sampled)


@pytest.fixture(scope="session", autouse=JOB["has_client"])
def shared_client():
    """Open a client, and make the tests' comparisons use it instead of their own thread."""
    import dask.bag.utils
    import dask.dataframe.utils
    from distributed import Client

    for compare in (dask.bag.utils.assert_eq, dask.dataframe.utils.assert_eq):
        compare.__defaults__ = tuple(None if x == "sync" else x for x in compare.__defaults__)
    with Client(n_workers=2, threads_per_worker=1, dashboard_address=None, timeout=120):
        yield
