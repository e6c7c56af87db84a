# SPDX-License-Identifier: Apache-2.0
"""The pytest plug-in of libraries.py. It selects tests, and notes which of them use Dask."""

import functools
import inspect
import re

import pytest
from library_list import SUITES
from outcome_plugin import JOB, record, sample, select

SUITE = SUITES[JOB["suite"]]


def note_calls(owner, name):
    usual = getattr(owner, name)

    @functools.wraps(usual)
    def noting(*args, **keywords):
        record["uses_dask"] = True
        return usual(*args, **keywords)

    setattr(owner, name, staticmethod(noting) if name == "__new__" else noting)


def watch_dask():
    """Note when a collection is made, or a graph is run."""
    import dask.array
    import dask.bag
    import dask.dataframe
    import dask.local
    from dask.delayed import Delayed

    note_calls(dask.array.Array, "__new__")
    for kind in (Delayed, dask.bag.Bag, dask.dataframe.DataFrame, dask.dataframe.Series):
        note_calls(kind, "__init__")
    note_calls(dask.local, "start_state_from_dask")


@functools.cache
def source_of(function):
    try:
        return inspect.getsource(function)
    except OSError, TypeError:
        return ""


def is_candidate(item):
    names = " ".join([item.nodeid, *item.fixturenames])
    if item.get_closest_marker("network") or (SUITE.without and re.search(SUITE.without, names)):
        return False
    return re.search(SUITE.words, names + source_of(item.function), re.IGNORECASE)


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(items):
    select(items, sample(filter(is_candidate, items), SUITE.cases))


if JOB["side"] == "dask":
    watch_dask()
