# SPDX-License-Identifier: Apache-2.0
"""Workers with --run-calls=threads: calls and functions on chunks share one interpreter."""

import asyncio
import builtins
import ctypes
import gc
import os
import signal
import subprocess
import sys
import threading
import time
from concurrent.futures import CancelledError

import cloudpickle
import numpy as np
import pytest
import tessera.array as da
from calling import LARGE, LOCAL, held_bytes
from daemons import PATIENCE, until
from tessera import delayed
from tessera.distributed import Actor, Client, Event, KilledWorker, get_client, get_worker, wait

cloudpickle.register_pickle_by_value(sys.modules[__name__])
pytestmark = pytest.mark.usefixtures("untranslated")

MIB = 2**17  # in float64 elements


def start(workers=2, threads=2, **options):
    return Client(
        n_workers=workers, threads_per_worker=threads, run_calls="threads", **options, **LOCAL
    )


@pytest.fixture(scope="module")
def client():
    with start() as opened:
        yield opened


def addresses(client):
    return sorted(client.nthreads())


def object_counts(client):
    def count():
        from tessera._distributed.calls import objects

        return len(objects._table.entries)

    return list(client.run(count).values())


def test_calls_and_functions_on_chunks_see_what_run_has_set_up(client):
    pids = set(
        client.run(lambda: setattr(builtins, "own_pid", os.getpid()) or os.getpid()).values()
    )
    x = da.zeros(8, chunks=1).map_blocks(lambda b: b + builtins.own_pid, meta=np.empty(0))
    assert len(pids) == 2
    assert set(client.gather(client.map(lambda _: builtins.own_pid, range(8)))) <= pids
    assert set(x.compute()) <= pids


def test_calls_and_functions_on_chunks_share_the_threads(client):
    def busy(value):
        builtins.running.append(None)
        builtins.counts.append(len(builtins.running))
        time.sleep(0.03)
        builtins.running.pop()
        return value

    client.run(lambda: vars(builtins).update(running=[], counts=[0]))
    futures = client.map(busy, range(24))
    assert da.ones(24, chunks=1).map_blocks(busy, meta=np.empty(0)).sum().compute() == 24
    assert client.gather(futures) == list(range(24))
    assert max(client.run(lambda: max(builtins.counts)).values()) == 2


@pytest.mark.parametrize("run_calls", [pytest.param("runners", marks=pytest.mark.thorough), None])
def test_all_tasks_have_the_same_environment(client, run_calls):
    def environment(*unused):
        return np.array([hash("text"), int(os.environ["OMP_NUM_THREADS"])])

    with Client(n_workers=2, run_calls=run_calls, **LOCAL) if run_calls else client.as_current():
        x = da.zeros(16, chunks=2).map_blocks(environment, meta=np.empty(0, int))
        expected = get_client().submit(environment).result()
        np.testing.assert_array_equal(x.compute(), np.tile(expected, 8))


def test_a_call_gets_the_very_object_that_another_has_returned(client):
    def make():
        x = np.ones(10 * MIB)
        return {"x": x, "id": (os.getpid(), id(x))}

    made = client.submit(make)
    for _ in range(3):
        assert client.submit(lambda d: d["id"] == (os.getpid(), id(d["x"])), made).result()
    assert made.type is dict and made.result()["x"].sum() == 10 * MIB


@pytest.mark.parametrize("size", [1, 300, 3000, LARGE, 5 * MIB + 1])
def test_results_reach_other_workers_arrays_and_the_client(client, size):
    first, second = addresses(client)
    made = client.submit(np.arange, size, workers=first)
    assert client.submit(np.sum, made, workers=second).result() == size * (size - 1) // 2
    np.testing.assert_array_equal(made.result(), np.arange(size))
    x = da.from_delayed(delayed(made), (size,), int)
    assert (x + 1).sum().compute() == size * (size + 1) // 2
    assert (
        da.ones(3, chunks=1).map_blocks(lambda b, y: b * len(y), made, dtype=float).sum()
        == 3 * size
    )


def test_objects_are_freed_with_their_futures(client):
    made = client.map(np.ones, range(LARGE, LARGE + 200))
    total = client.submit(lambda parts: sum(map(len, parts)), made)
    assert (
        total.result() == sum(map(len, client.gather(made))) and sum(object_counts(client)) >= 200
    )
    assert sum(row["object_bytes"] for row in client.scheduler_info()["workers"]) >= 200 * 8 * LARGE
    del made, total
    until(lambda: object_counts(client) == [0, 0])
    assert not any(row["object_bytes"] for row in client.scheduler_info()["workers"])
    until(lambda: held_bytes(client) == 0)


def test_calls_go_to_a_result_that_cannot_be_pickled(client):
    made = client.submit(lambda: (threading.Lock(), np.ones(LARGE), os.getpid()))
    assert all(client.gather(client.map(lambda _, x: x[2] == os.getpid(), range(12), x=made)))
    with pytest.raises(TypeError, match="pickle"):
        made.result()


def test_nested_calls_do_not_wait_for_threads(client):
    def fibonacci(n):
        return n if n < 2 else sum(get_client().gather(get_client().map(fibonacci, [n - 1, n - 2])))

    def total(n):
        return da.ones(n, chunks=1).map_blocks(lambda b: b + 1, dtype=float).sum().compute()

    assert client.submit(fibonacci, 6).result() == 8
    assert client.gather(client.map(total, range(1, 9))) == list(range(2, 18, 2))


def started(client, kind, function):
    if kind == "calls":
        return client.submit(function)
    return client.compute(da.ones(1).map_blocks(lambda _: function(), meta=np.empty(0)))


@pytest.mark.parametrize("kind", ["calls", "chunks"])
def test_cancelling_runs_finally_and_keeps_the_worker(client, log, kind):
    def sleep():
        try:
            log(None, "began")
            time.sleep(2 * PATIENCE)
        finally:
            subprocess.run(["sleep", "0.8"], check=True)  # a cleanup that takes a while
            log(None, "ended")

    pids, future = client.run(os.getpid), started(client, kind, sleep)
    until(lambda: log.count("began"))
    future.cancel()
    until(lambda: log.count("ended"))
    with pytest.raises(CancelledError):
        future.result()
    assert client.run(os.getpid) == pids


@pytest.mark.parametrize("kind", ["calls", "chunks"])
def test_cancelling_spares_the_programs_of_earlier_tasks(log, kind):
    def start_helper():
        builtins.helper = subprocess.Popen(["cat"], stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        return np.ones(1)

    def block():
        try:
            os.system(f"echo began >> {log.path}; sleep {2 * PATIENCE}")
        finally:
            log(None, "ended")

    with start(1, 1) as client:
        started(client, kind, start_helper).result()
        future = started(client, kind, block)
        until(lambda: log.count("began"))
        future.cancel()
        until(lambda: log.count("ended"))
        assert client.submit(lambda: builtins.helper.communicate(b"x")[0]).result() == b"x"


@pytest.mark.thorough
@pytest.mark.parametrize("kind", ["calls", "chunks"])
def test_closing_after_an_error_lets_tasks_finish_or_clean_up(log, kind):
    def work(block):
        log(None, "began")
        while log.count("began") < 3:
            time.sleep(0.01)
        if block[0] == 0:
            raise KeyError
        try:
            time.sleep(2 if block[0] == 1 else PATIENCE)
            return log(block, "finished")
        finally:
            log(None, "cleaned")

    chunks = da.arange(3, chunks=1).map_blocks(work, meta=np.empty(0, int))
    calls = delayed(list)([delayed(work)([i]) for i in range(3)])
    with pytest.raises(KeyError), start(1, 3):
        (chunks if kind == "chunks" else calls).compute()
    assert (log.count("finished"), log.count("cleaned")) == (1, 2)


@pytest.mark.parametrize("origin", ["plugin", "run", "run without waiting"])
def test_asyncio_tasks_continue_on_the_loop_of_the_worker(client, log, origin):
    async def background():
        get_worker().gate = asyncio.Event()
        log(None, "began")
        await get_worker().gate.wait()
        log(None, "ended")

    class Starter:
        async def setup(self, worker=None):
            get_worker().background = asyncio.create_task(background())

    async def open_gate():
        get_worker().gate.set()

    if origin == "plugin":
        client.register_worker_plugin(Starter(), name="starter")
        client.unregister_worker_plugin("starter")
    elif origin == "run":
        client.run(Starter().setup)
    else:
        client.run(background, wait=False)
    until(lambda: log.count("began") == 2)
    client.run(open_gate)
    until(lambda: log.count("ended") == 2)


def test_the_loop_of_a_worker_survives_system_exit(client):
    async def leave():
        raise SystemExit

    assert set(map(type, client.run(leave, on_error="return").values())) == {SystemExit}
    assert list(client.run(asyncio.sleep, 0, 1).values()) == [1, 1]


def test_awaiting_a_cancelled_future_does_not_cancel_the_coroutine(client):
    async def main():
        async with Client(client.cluster, asynchronous=True) as own:
            future = own.submit(time.sleep, PATIENCE)
            assert await future.cancel()
            for awaitable in future, own.gather([future]):
                with pytest.raises(CancelledError):
                    await awaitable

    asyncio.run(main())


@pytest.mark.parametrize("kind", ["calls", "chunks"])
def test_the_error_of_another_task_lets_a_running_one_finish(client, log, kind):
    began, has_failed = Event(), Event()

    def slow():
        began.set()
        has_failed.wait(PATIENCE)
        time.sleep(0.8)  # beyond the time after which a cancelled function is interrupted
        log(None)

    def fail():
        began.wait(PATIENCE)
        raise KeyError(1)

    chunks = da.arange(2, chunks=1).map_blocks(lambda b: (slow, fail)[b[0]](), meta=np.empty(0))
    with pytest.raises(KeyError):
        (chunks if kind == "chunks" else delayed(print)(delayed(slow)(), delayed(fail)())).compute()
    has_failed.set()
    until(log.count)


def test_replicate_broadcast_and_rebalance_move_results(client):
    first, second = addresses(client)
    made = [client.submit(np.full, LARGE, i, workers=first) for i in range(6)]
    client.rebalance(made)
    until(lambda: sorted(client.who_has(made).values()) == [(first,)] * 3 + [(second,)] * 3)
    client.replicate(made[:2])
    scattered = client.scatter([np.ones(LARGE), 5], broadcast=True)
    for future in [*made[:2], *scattered]:
        assert sorted(client.who_has([future])[future.key]) == [first, second]
    assert [x[0] for x in client.gather(made)] == list(range(6))
    assert client.submit(np.dot, scattered[0], made[1]).result() == LARGE
    client.replicate(made[:2], 1, branching_factor=1)
    until(lambda: [len(held) for held in client.who_has(made[:2]).values()] == [1, 1])
    assert [x[0] for x in client.gather(made[:2])] == [0, 1]
    with pytest.raises(ValueError, match="at least 1"):
        client.replicate(made, 0)
    with pytest.raises(ValueError, match="branching_factor"):
        client.replicate(made, branching_factor=0)


class Counter:
    def __init__(self, start=0):
        self.seen = [start]

    def add(self, value):
        self.seen.append(value)
        return self.seen

    def fail(self):
        raise KeyError(len(self.seen))

    async def later(self, value):
        await asyncio.sleep(0.01)
        return len(self.add(value))


def test_the_methods_of_an_actor_run_in_order_on_one_object(client):
    counter = client.submit(Counter, start=-1, actor=True).result()
    assert isinstance(counter, Actor) and "add" in dir(counter)
    answers = [counter.add(i) for i in range(50)]
    assert answers[1].result() == [-1, 0, 1] and counter.seen == list(range(-1, 50))
    wait(client.map(lambda i, one: one.add(i).result(), range(8), one=counter))
    assert counter.later(0).result() == 60
    with pytest.raises(KeyError, match="60"):
        counter.fail().result()
    with pytest.raises(AttributeError, match="missing"):
        counter.missing  # noqa: B018
    del counter, answers
    gc.collect()  # the tracebacks refer to it
    until(lambda: object_counts(client) == [0, 0])


def test_a_method_can_run_on_the_thread_of_the_coroutines(client):
    class Threads:
        def plain(self):
            return threading.get_ident()

        async def awaited(self):
            return threading.get_ident()

    actor = client.submit(Threads, actor=True).result()
    on_loop = actor.plain(separate_thread=False).result()
    assert on_loop == actor.awaited().result() != actor.plain().result()


def test_functions_on_chunks_can_use_an_actor(client):
    def counted(block):
        counter.add(int(block[0])).result()
        return block + counter.seen[0] + isinstance(counter.fail().exception(), KeyError)

    counter = client.submit(Counter, 10, actor=True).result()
    x = da.arange(6, chunks=1).map_blocks(counted, meta=np.empty(0, int))
    assert x.compute().tolist() == list(range(11, 17))
    assert sorted(counter.seen) == [*range(6), 10]


def test_a_worker_with_an_actor_does_not_retire():
    with start(2, 1) as client:
        first, second = addresses(client)
        counter = client.submit(Counter, workers=first, actor=True).result()
        with pytest.warns(UserWarning, match="actors"):
            assert client.retire_workers([first]) == {}
        assert list(client.retire_workers(n=2)) == [second]
        assert counter.add(1).result() == [0, 1]
        assert client.cluster.scheduler.workers[first].pid == client.run(os.getpid)[first]
        del counter
        until(lambda: client.scheduler_info()["workers"][first]["actors"] == 0)


def test_an_event_knows_the_client_that_it_was_given(client):
    with Client(client.cluster) as other:
        assert Event(client=client).client is client and Event().client is other


def test_an_actor_may_call_another_in_its_process(client):
    class User:
        def use(self, other):
            other.add(1).result()
            return get_client().sync(other.add, 2)

    place = {"workers": addresses(client)[0], "actor": True}
    counter, user = (client.submit(kind, **place).result() for kind in (Counter, User))
    assert user.use(counter).result(PATIENCE) == [0, 1, 2]
    with pytest.raises(NotImplementedError, match="actors"):
        delayed(Counter)().compute(actors=True)


@pytest.mark.thorough
def test_a_large_worker_runs_as_many_calls_as_it_has_threads():
    with start(1, 24) as client:
        client.run(lambda: setattr(builtins, "barrier", threading.Barrier(24)))
        places = client.map(lambda _: builtins.barrier.wait(PATIENCE), range(24))
        assert sorted(client.gather(places)) == list(range(24))


@pytest.mark.thorough
def test_a_crash_loses_no_result_of_another_call(log):
    with start(1) as client:
        made = client.submit(lambda: log(np.ones(LARGE)))
        actor = client.submit(Counter, actor=True).result()
        wait(made)
        others = client.map(lambda i: time.sleep(0.1) or i, range(4))
        with pytest.raises(KilledWorker):
            client.submit(ctypes.string_at, 0).result()
        assert client.gather(others) == list(range(4))
        assert client.submit(np.sum, made).result() == LARGE and log.count() == 2
        with pytest.raises(KilledWorker):
            actor.add(1).result()


@pytest.mark.thorough
def test_a_chain_is_made_again_after_its_worker_was_killed():
    with start(2, 1) as client:
        last = client.submit(np.zeros, LARGE)
        for _ in range(5):
            last = client.submit(np.add, last, 1)
        os.kill(client.submit(lambda _: os.getpid(), last).result(), signal.SIGKILL)
        assert last.result().sum() == 5 * LARGE


@pytest.mark.thorough
def test_a_call_that_holds_the_interpreter_does_not_stop_the_cluster(log):
    def hold():
        log(None)
        ctypes.PyDLL(None).sleep(PATIENCE)

    with start() as client:
        first = addresses(client)[0]
        made = client.submit(np.ones, LARGE, workers=first, allow_other_workers=True)
        wait(made)
        stuck = client.submit(hold, workers=first)
        until(log.count)
        assert client.gather(client.map(abs, range(-40, 0))) == list(range(40, 0, -1))
        assert da.ones(8, chunks=1).map_blocks(lambda b: b + 1, dtype=float).sum().compute() == 16
        assert not stuck.done()
        stuck.cancel()
        assert made.result().sum() == LARGE


@pytest.mark.thorough
def test_a_worker_that_retires_gives_its_results_to_the_others(log):
    with start(2, 1) as client:
        first, second = addresses(client)
        made = client.map(lambda i: log(np.full(LARGE, i)), range(10))
        wait(made)
        client.retire_workers([first])
        assert [x[0] for x in client.gather(made)] == list(range(10)) and log.count() == 10
        assert set(client.who_has(made).values()) == {(second,)}


@pytest.mark.thorough
def test_a_result_that_cannot_leave_a_retired_worker_is_made_again(log):
    with start(2, 1) as client:
        made, gate = client.submit(lambda: log([threading.Lock()])), Event()
        wait(made)
        (holder,) = client.who_has([made])[made.key]
        lingering = client.submit(lambda: log(gate, "began").wait(PATIENCE), workers=holder)
        until(lambda: log.count("began"))
        client.retire_workers([holder])
        with pytest.raises(TypeError, match="pickle"):  # but the client finds that it was lost
            made.result(PATIENCE)
        assert log.count() == 2 and client.submit(len, made).result(PATIENCE) == 1
        gate.set()
        assert lingering.result(PATIENCE)


@pytest.mark.thorough
def test_results_beyond_the_memory_limit_are_spilled(log):
    with start(1, memory_limit="256MiB") as client:
        pids = client.run(os.getpid)
        made = client.map(lambda i: log(np.full(8 * MIB, i, float)), range(64))
        assert client.gather(client.map(np.mean, made)) == list(range(64))
        assert made[0].result().sum() == 0 and log.count() == 64
        assert client.run(os.getpid) == pids


@pytest.mark.thorough
def test_a_call_beyond_the_memory_limit_fails_alone():
    def grow():
        parts = []
        while len(parts) < 256:
            parts.append(np.ones(4 * MIB))
            time.sleep(0.02)

    with start(1, memory_limit="256MiB") as client:
        with pytest.raises(MemoryError):
            client.submit(grow).result()
        assert client.submit(lambda: get_worker().name).result()


def test_a_wrong_choice_is_refused():
    with pytest.raises(ValueError, match="run_calls must be"):
        Client(run_calls="processes")
    with pytest.raises(ValueError, match="allow pickle"):
        Client(run_calls="threads", allow_pickle=False)
