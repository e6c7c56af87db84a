# SPDX-License-Identifier: Apache-2.0
"""A new array never takes the key or the results of one that had its address."""

import gc

import numpy as np
import pytest
import tessera.array as da
from tessera.distributed import Client, LocalCluster


@pytest.fixture(scope="module")
def cluster():
    with LocalCluster(n_workers=1, threads_per_worker=1, memory_limit="1GiB") as made:
        yield made


@pytest.fixture(params=["embedded", "cluster"])
def anywhere(request):
    if request.param == "embedded":
        yield
        return
    with Client(request.getfixturevalue("cluster")):
        yield


def test_living_handles_of_one_expression_share_a_key():
    x = da.arange(10, chunks=3)
    y = x + 1
    assert y._node == (x + 1)._node == y.copy()._node != x._node
    before = y._node
    y[0] = 5
    assert y._node != before


def test_the_key_of_a_freed_array_is_not_used_again():
    assert len({da.full(4, i)._node for i in range(1000)}) == 1000


def test_the_key_of_a_freed_placeholder_is_not_used_again():
    x, keys = da.arange(10, chunks=3), set()
    for i in range(100):
        y = da.unique(x + i)[1:]
        assert y._is_pending and y._node == y.copy()._node
        keys.add(y._node)
        del y
    assert len(keys) == 100


def test_keys_differ_between_sessions(cluster):
    keys = set()
    for _ in range(3):
        with Client(cluster):
            keys.add(da.ones(4)._node)
    assert len(keys) == 3


@pytest.mark.usefixtures("anywhere")
def test_new_memory_at_an_old_address_has_its_own_values():
    data, kept = np.zeros(1000), []
    for i in range(5):
        data[:] = i
        kept.append((da.from_array(data, chunks=300) + 1).persist())
        assert da.from_array(data, chunks=300).sum().compute() == 1000 * i
    assert [x.max().compute() for x in kept] == [1, 2, 3, 4, 5]


@pytest.mark.usefixtures("anywhere")
def test_a_new_function_at_an_old_address_has_its_own_results():
    x, kept = da.zeros(6, chunks=3), []
    for i in range(5):
        kept.append(x.map_blocks(lambda block, i=i: block + i, dtype=float).persist())
        gc.collect()
    assert [y.max().compute() for y in kept] == [0, 1, 2, 3, 4]
