# SPDX-License-Identifier: Apache-2.0
"""A large result may go to the next call of its runner without a copy, and stays a value."""

import builtins
import os
import weakref

import numpy as np
import pandas as pd
import pytest
from daemons import until
from tessera.distributed import Client

COUNT = 2**19


@pytest.fixture(scope="module")
def client():
    with Client(n_workers=2, threads_per_worker=1, allow_pickle=True) as client:
        client.run(np.zeros, 1)
        yield client


@pytest.fixture
def chained(client):
    """Submit two calls. The first waits until the second is in the queue, as in a graph."""

    def submit(make, use):
        from tessera.distributed import Event

        event = Event()
        made = client.submit(lambda: event.wait() and make(), pure=False)
        used = client.submit(use, made, pure=False)
        event.set()
        return made, used

    return submit


KINDS = {
    "plain": lambda: np.arange(COUNT),
    "fortran": lambda: np.asfortranarray(np.arange(COUNT, dtype="f4").reshape(8, -1)),
    "transposed": lambda: np.arange(COUNT, dtype=">i4").reshape(8, -1).T,
    "records": lambda: np.arange(2 * COUNT, dtype="i4").view("i4,i4").copy(),
}


@pytest.mark.sample(2)
@pytest.mark.parametrize("make", KINDS.values(), ids=KINDS)
def test_the_next_call_gets_the_same_memory_and_may_change_it(client, chained, make):
    def produce():
        x = make()
        return x, (os.getpid(), x.ctypes.data)

    def change(made):
        x, place = made
        seen = x.copy("K")
        x[...] = 0
        return seen, place == (os.getpid(), x.ctypes.data)

    def attempt():
        made, used = chained(produce, change)
        seen, is_handed_over = used.result()
        np.testing.assert_array_equal(seen, make(), strict=True)
        assert seen.strides == make().strides
        np.testing.assert_array_equal(client.submit(change, made, pure=False).result()[0], make())
        np.testing.assert_array_equal(made.result()[0], make())
        return is_handed_over

    until(attempt)  # a runner that stalls loses its turn


def test_a_frame_is_not_changed_by_its_reader(chained):
    def make():
        return pd.DataFrame({"a": np.arange(COUNT), "b": np.ones(COUNT), "c": "text"})

    def change(frame):
        frame.loc[:, "b"] += 1
        return frame["b"].sum()

    made, used = chained(make, change)
    assert used.result() == 2 * COUNT
    pd.testing.assert_frame_equal(made.result(), make())


@pytest.mark.parametrize("hold", [lambda x: x, lambda x: x[1:], memoryview, weakref.ref])
@pytest.mark.parametrize("is_view", [False, True])
def test_an_array_that_the_runner_can_still_reach_is_not_shared(chained, hold, is_view):
    def make():
        x = np.ones((2, COUNT)).T if is_view else np.ones(COUNT)
        builtins.held = hold(x)
        return x

    def use(x):
        held = vars(builtins).pop("held", None)
        if (held := held() if callable(held) else held) is not None:
            np.asarray(held)[...] = 5
        return x.max()

    assert chained(make, use)[1].result() == 1


def test_two_views_of_one_array_arrive_as_two_arrays(chained):
    def make():
        x = np.ones(COUNT)
        return x, x[:]

    def use(pair):
        pair[0][...] = 5
        return pair[1].max()

    assert chained(make, use)[1].result() == 1


def test_a_result_that_nobody_reads_leaves_the_runner(client):
    def count():
        from tessera._distributed.calls import handover

        return len(handover._kept)

    future = client.submit(np.full, COUNT, 3.0)
    assert future.exception() is None
    until(lambda: not any(client.run(count).values()))
    assert future.result().sum() == 3 * COUNT


def test_nothing_is_kept_under_a_limit_that_covers_runners():
    def allocator(*args):
        return np.empty.__self__.get_handler_name(np.ones(COUNT))

    def in_chunk(block):
        return np.full(block.shape, allocator() == "default_allocator")

    import tessera.array as da

    with Client(n_workers=1, threads_per_worker=1, allow_pickle=True, memory_limit="1GB") as client:
        assert client.submit(allocator, client.submit(allocator)).result() == "default_allocator"
        assert da.ones(2).map_blocks(in_chunk, dtype=bool).compute().all()
