# SPDX-License-Identifier: Apache-2.0
"""Large results reuse the memory of earlier ones, and are ordinary NumPy arrays."""

import os
import signal
import time
from concurrent.futures import ThreadPoolExecutor

import numpy as np
import pytest
import tessera.array as da
from daemons import PATIENCE
from tessera._runtime import memory
from tessera.distributed import Client

COUNT = 3 * 2**20


def filled(value, count=COUNT):
    return da.full(count, value, float, chunks=2**19).compute()


def is_mapped(address):
    with open("/proc/self/maps") as maps:
        ranges = [[int(bound, 16) for bound in line.split()[0].split("-")] for line in maps]
    return any(start <= address < end for start, end in ranges)


def test_memory_is_reused_only_after_the_last_view_is_gone():
    first = filled(1)
    address, view = first.ctypes.data, first[::2]
    del first
    second = filled(2)
    assert second.ctypes.data != address
    assert (view == 1).all()
    del view
    later = [filled(3) for _ in range(9)]
    assert address in [x.ctypes.data for x in later]
    assert (second == 2).all()
    assert all((x == 3).all() for x in later)


def test_a_result_owns_its_data_and_can_be_resized():
    x = filled(7)
    assert x.flags.owndata
    assert x.base is None
    x.resize(2 * COUNT, refcheck=False)
    assert (x[:COUNT] == 7).all()
    assert not x[COUNT:].any()
    x.resize(3, refcheck=False)
    assert x.tolist() == [7, 7, 7]


def test_other_arrays_keep_the_allocator_of_numpy(monkeypatch):
    name_of = np.empty.__self__.get_handler_name
    assert name_of(filled(1)) == "tessera"
    assert name_of(np.empty(COUNT)) == name_of(filled(1, 10)) == "default_allocator"
    monkeypatch.setenv("TESSERA_REUSE_RESULTS", "0")
    assert name_of(filled(1)) == "default_allocator"


def test_memory_that_is_not_reused_returns_to_the_system():
    address = filled(1, 16 * COUNT).ctypes.data + 8 * 8 * COUNT
    deadline = time.monotonic() + 30
    while is_mapped(address) and time.monotonic() < deadline:
        time.sleep(0.1)
    assert not is_mapped(address)


def test_a_forked_child_keeps_results_and_makes_new_ones():
    kept = filled(5)
    filled(6)
    if (child := os.fork()) == 0:
        is_right = False
        try:
            signal.alarm(PATIENCE)
            is_right = (kept == 5).all() and (filled(8) == 8).all()
        finally:
            os._exit(0 if is_right else 1)
    assert os.waitpid(child, 0)[1] == 0


def in_task(function):
    """Return what `function` returns when a function on chunks calls it."""
    found = []
    da.ones(1).map_blocks(lambda b: found.append(function()) or b, meta=np.empty(0)).compute()
    return found[-1]


def test_functions_on_chunks_reuse_memory_and_leave_the_allocator_as_it_was():
    name_of = np.empty.__self__.get_handler_name
    assert name_of(in_task(lambda: np.ones(COUNT))) == "tessera"
    with pytest.raises(ZeroDivisionError):
        in_task(lambda: 1 / 0)
    assert name_of(np.empty(COUNT)) == "default_allocator"


@pytest.mark.parametrize("count", [0, 5, 2**19 - 1, 2**19, 2**19 + 1, COUNT])
def test_arrays_of_any_size_are_zeroed_and_resized(count):
    def work():
        np.ones(count)
        zeros, grown = np.zeros(count), np.arange(count)
        grown.resize(2 * count + 3, refcheck=False)
        grown.resize(count + 1, refcheck=False)
        return zeros, grown, np.fromiter(iter(range(count // 4)), "c16")

    zeros, grown, listed = in_task(work)
    assert not zeros.any()
    assert zeros.flags.aligned
    np.testing.assert_array_equal(grown, np.r_[:count, 0])
    np.testing.assert_array_equal(listed, np.arange(count // 4))


def test_an_impossible_array_raises():
    with pytest.raises(MemoryError):
        in_task(lambda: np.zeros(2**60, "u1"))


def test_many_threads_never_share_a_block():
    def work(number):
        arrays = [np.full(2**19 + 2**15 * ((number + i) % 5), number) for i in range(3)]
        return not np.zeros(2**19).any() and all((x == number).all() for x in arrays)

    with ThreadPoolExecutor(16) as pool:
        assert all(pool.map(lambda number: memory.reusing(work, number), range(64)))


def test_nothing_is_kept_under_a_limit_that_covers_runners():
    def allocator(*args):
        return np.empty.__self__.get_handler_name(np.ones(COUNT))

    def in_chunk(block):
        return np.full(block.shape, allocator() == "default_allocator")

    with Client(n_workers=1, threads_per_worker=1, allow_pickle=True, memory_limit="1GB") as client:
        assert client.submit(allocator, client.submit(allocator)).result() == "default_allocator"
        assert da.ones(2).map_blocks(in_chunk, dtype=bool).compute().all()
