# SPDX-License-Identifier: Apache-2.0
"""Clusters and their limits for tests, and a source that counts its reads."""

import contextlib
import os

import chunk_functions
import pytest
from daemons import PATIENCE
from tessera.distributed import Client, LocalCluster


@pytest.fixture(scope="session")
def cluster():
    """All files share these workers, which take seconds to import the libraries.

    A test that kills workers, or depends on what they have done before, must start its own.
    """
    modules = [chunk_functions.__file__]
    with LocalCluster(2, 1, python_modules=modules, dashboard_address=None) as made:
        yield made


@pytest.fixture(params=["embedded", "cluster"])
def anywhere(request):
    is_embedded = request.param == "embedded"
    cluster = None if is_embedded else request.getfixturevalue("cluster")
    with contextlib.nullcontext() if is_embedded else Client(cluster, timeout=PATIENCE):
        yield request.param


class Source:
    """An object that can be sliced. `count` is the number of elements that were read."""

    def __init__(self, data):
        self.data, self.shape, self.dtype, self.reads = data, data.shape, data.dtype, []

    @property
    def count(self):
        return sum(self.reads)

    def __getitem__(self, key):
        part = self.data[key].copy()
        self.reads.append(part.size)
        return part

    def __setitem__(self, key, value):
        self.data[key] = value


def worker_limit(byte_count):
    """Return a memory limit that leaves a worker as much room under a sanitizer as without one."""
    return byte_count + (160 << 20) * bool(os.environ.get("TESSERA_SANITIZED"))
