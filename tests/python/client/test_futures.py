# SPDX-License-Identifier: Apache-2.0
"""The client's interface. Each test runs on Dask's own client too, which is the oracle."""

import asyncio
import collections
import concurrent.futures
import contextvars
import operator
import os
import pickle
import queue
import sys
import traceback
import types

import cloudpickle
import numpy as np
import pytest
import tessera
import tessera.distributed
from calling import Box, Refused, held, library, refuse
from daemons import PATIENCE, until
from tessera._compat.dask import distributed

cloudpickle.register_pickle_by_value(sys.modules[__name__])

Pair = collections.namedtuple("Pair", "left right")
BOTH = {"n_workers": 2, "threads_per_worker": 1, "dashboard_address": None, "timeout": PATIENCE}


DASK = pytest.param("dask", marks=pytest.mark.direct)
IN_PROCESS = pytest.param("in process", marks=pytest.mark.direct)


@pytest.fixture(scope="module", params=[DASK, "workers", IN_PROCESS])
def made(request):
    if request.param == "dask":
        dask = pytest.importorskip("dask")
        names = vars(pytest.importorskip("distributed")) | {"dask": dask}
        # Without an address, Dask's HTTP server listens on port 8787 of every interface.
        client = names["Client"](processes=False, **BOTH | {"dashboard_address": "127.0.0.1:0"})
    else:
        names = vars(tessera.distributed) | {"dask": tessera}
        names |= {name: getattr(distributed, name) for name in distributed.__all__}
        client = names["Client"](allow_pickle=request.param == "workers" or None, **BOTH)
    with client:
        yield client, types.SimpleNamespace(**names, name=names["__name__"], place=request.param)


@pytest.fixture
def client(made):
    return made[0]


@pytest.fixture
def api(made):
    return made[1]


@pytest.fixture
def gate(api):
    event = api.Event(os.urandom(8).hex())
    yield event
    event.set()


def test_any_object_is_an_argument_and_a_result(client):
    pd = pytest.importorskip("pandas")
    frame = pd.DataFrame({"k": list("aba"), "v": [1, 2, 3]})
    sums = client.submit(lambda table: table.groupby("k").sum(), frame)
    pd.testing.assert_frame_equal(sums.result(), frame.groupby("k").sum())
    for value in (
        Pair(1, 2),
        Box({3}),
        np.float32(2),
        "\udc80",
        2**80,
        collections.OrderedDict(a=1),
    ):
        same = client.submit(lambda given: given, value).result()
        assert (type(same), same) == (type(value), value)
    assert sums.type is pd.DataFrame


def test_futures_in_containers_become_results(client):
    one, two = client.map(operator.neg, [1, 2])
    given = [one, {"k": (two, 5)}, {one}]
    assert client.submit(lambda *a, k: (a, k), given, k=two).result() == (
        ([-1, {"k": (-2, 5)}, {-1}],),
        -2,
    )


def test_a_failure_has_its_class_attributes_and_traceback(client, api):
    failed = client.submit(operator.truediv, 1, 0)
    assert isinstance(client.submit(abs, failed).exception(), ZeroDivisionError)
    for detail in ([1, 2], np.random.default_rng(1).bytes(200_000)):
        future = client.submit(abs, client.submit(refuse, 7, detail))
        with pytest.raises(Refused, match="refused with 7") as caught:
            future.result()
        assert (caught.value.code, caught.value.detail, future.status) == (7, detail, "error")
        assert type(caught.value.__cause__) is KeyError
        assert "raise Refused" in traceback.format_tb(future.traceback())[-1]
    assert client.gather([failed, client.submit(abs, -3)], errors="skip") == [3]


def test_equal_calls_are_one_unless_they_are_impure(client):
    first, second = (client.submit(os.urandom, 8) for _ in range(2))
    assert first.key == second.key and first.key.startswith("urandom-")
    assert first.result() == second.result() != client.submit(os.urandom, 8, pure=False).result()


def test_as_completed_takes_more_futures(client, api, gate):
    slow = client.submit(held, api.name, gate.name, 100)
    stream = api.as_completed([slow], with_results=True)
    assert (stream.count(), stream.is_empty(), stream.next_batch(block=False)) == (1, False, [])
    gate.set()
    seen = []
    for _, result in stream:
        seen.append(result)
        if result > 25:
            stream.update(client.map(operator.floordiv, [result], [2]))
    assert (seen, stream.is_empty()) == ([100, 50, 25], True)
    futures = client.map(abs, range(20))
    batches = list(api.as_completed(futures).batches())
    assert sorted(one.result() for batch in batches for one in batch) == [*range(20)]
    with pytest.raises(TypeError):
        stream.add(1)


def test_as_completed_raises_or_returns_failures(client, api):
    failed = client.submit(int, "x")
    with pytest.raises(ValueError, match="invalid literal"):
        list(api.as_completed([failed], with_results=True))
    ((future, result),) = api.as_completed([failed], with_results=True, raise_errors=False)
    assert (future, result[0], type(result[1])) == (failed, ValueError, ValueError)


def test_waits_end_by_timeout_and_cancellation(client, api, gate):
    slow = client.submit(held, api.name, gate.name)
    after = client.submit(str, slow)
    with pytest.raises(TimeoutError):
        api.wait([slow], timeout="10ms")
    with pytest.raises(TimeoutError):
        slow.result(timeout=0.01)
    client.cancel([slow])
    until(after.cancelled)
    with pytest.raises(concurrent.futures.CancelledError):
        slow.result()


def test_a_callback_gets_its_future(client, api, gate):
    seen = queue.SimpleQueue()
    future = client.submit(held, api.name, gate.name, 5)
    future.add_done_callback(lambda ended: seen.put(ended.result()))
    assert seen.empty()
    gate.set()
    assert seen.get(timeout=PATIENCE) == 5
    future.add_done_callback(seen.put)
    assert seen.get(timeout=PATIENCE) is future


def test_scattered_values_are_futures(client, api):
    large = np.arange(100_000.0)
    one, several, named = map(client.scatter, (large, (1, Box(2)), {"a": 3}))
    assert isinstance(one, api.Future) and one.done() and named["a"].key == "a"
    assert client.gather([several, named]) == [(1, Box(2)), {"a": 3}]
    assert client.submit(np.dot, one, one).result() == large @ large


def test_a_released_input_still_reaches_its_call(client, api, gate):
    first = client.submit(held, api.name, gate.name, 2)
    second = client.submit(operator.neg, first)
    first.release()
    gate.set()
    assert second.result() == -2


def test_failed_calls_run_again(client, tmp_path):
    path = tmp_path / "late"
    future = client.submit(str.upper, first := client.submit(path.read_text))
    assert isinstance(future.exception(), FileNotFoundError)
    path.write_text("here")
    future.retry()
    assert future.result() == "HERE" == first.result().upper()

    def third_time(log):
        with open(log, "a") as file:
            file.write("x")
        return 1 / (os.path.getsize(log) == 3)

    assert client.submit(third_time, tmp_path / "log", retries=2).result() == 1


def test_calls_submit_calls_and_wait_for_them(client, api):
    def fibonacci(name, n):
        if n < 2:
            return n
        with library(name).worker_client() as inner:
            return sum(inner.gather(inner.map(fibonacci, [name] * 2, [n - 1, n - 2], pure=False)))

    def returns_future(name):
        return [
            library(name).get_client().submit(abs, -4).result(),
            library(name).get_worker().address,
        ]

    assert client.submit(fibonacci, api.name, 6).result(PATIENCE) == 8
    result, address = client.submit(returns_future, api.name).result(PATIENCE)
    assert result == 4 and (address in client.nthreads() or api.place == "in process")
    with pytest.raises(ValueError, match="No worker"):
        api.get_worker()


def test_a_call_that_nobody_waits_for_runs(client, api, gate):
    api.fire_and_forget(
        client.submit(lambda name, own: library(name).Event(own).set(), api.name, gate.name)
    )
    assert gate.wait(PATIENCE) and gate.is_set()
    gate.clear()
    assert not gate.wait(0.01)


def test_the_workers_are_listed_and_run_functions(client, api):
    client.wait_for_workers(2)
    with pytest.raises(TimeoutError):
        client.wait_for_workers(3, timeout=0.01)
    workers = client.scheduler_info()["workers"]
    assert client.nthreads() == client.ncores() == {k: v["nthreads"] for k, v in workers.items()}
    assert client.run(lambda dask_worker: dask_worker.address) == {one: one for one in workers}
    last = [*workers][-1]
    assert client.run(pow, 2, exp=3, workers=[last]) == {last: 8}
    bound = client.submit(lambda name: library(name).get_worker().address, api.name, workers=[last])
    assert bound.result() == last
    with pytest.raises(ZeroDivisionError):
        client.run(divmod, 1, 0)
    assert client.run(divmod, 1, 0, on_error="ignore") == {}


def test_the_current_client_is_found(client, api):
    assert api.get_client() is api.default_client() is api.Client.current() is client
    with pytest.raises(ValueError, match="as_current"):
        contextvars.Context().run(api.Client.current, allow_global=False)
    with client.as_current():
        assert api.Client.current(allow_global=False) is client


def test_delayed_values_and_futures_mix(client, api):
    start = client.submit(operator.add, 1, 2)
    doubled = api.dask.delayed(operator.mul)(start, 2)
    first, plain, second = client.compute([doubled, 5, api.dask.delayed(start) + doubled])
    assert isinstance(first, api.Future) and plain == 5
    assert client.submit(divmod, second, first).result() == (1, 3)
    kept = client.persist(api.dask.delayed(os.urandom)(8))
    api.wait(kept)
    assert kept.compute() == client.compute(kept).result()


@pytest.mark.parametrize("made", [DASK, "workers"], indirect=True)
def test_persisted_calls_end_later_and_fail_alone(client, api, gate):
    delayed = api.dask.delayed
    slow, bad = client.persist([delayed(held)(api.name, gate.name, 7), delayed(divmod)(7, 0)])
    assert not api.futures_of(slow)[0].done()
    gate.set()
    with pytest.raises(ZeroDivisionError):
        bad.compute()
    assert slow.compute() == 7


@pytest.mark.parametrize("made", [DASK, "workers"], indirect=True)
def test_annotations_set_the_retries_of_calls(client, api, log):
    def fail(word):
        raise ValueError(log(word, word))

    with api.dask.annotate(retries=2):
        inside, futures = api.dask.delayed(fail)("inside"), [client.submit(fail, "submitted")]
    api.wait(futures + client.compute([inside, api.dask.delayed(fail)("outside")]))
    assert [log.count(word) for word in ("inside", "submitted", "outside")] == [3, 3, 1]


def test_a_lock_excludes(client, api, tmp_path):
    def increment(lock, path, _):
        with lock:
            path.write_text(str(int(path.read_text()) + 1))

    lock, path = api.Lock("counter"), tmp_path / "count"
    path.write_text("0")
    client.gather(client.map(increment, [lock] * 10, [path] * 10, range(10)))
    assert (path.read_text(), lock.locked()) == ("10", False)
    same = pickle.loads(pickle.dumps(lock))
    assert lock.acquire(blocking=False) and same.locked()
    assert not same.acquire(timeout=0.01)
    lock.release()
    with pytest.raises(RuntimeError):
        lock.release()


def test_a_semaphore_counts(api):
    places = api.Semaphore(2, "places")
    assert [places.acquire(timeout=t) for t in (PATIENCE, PATIENCE, 0.05)] == [True, True, False]
    assert (places.get_value(), places.release(), places.get_value()) == (2, True, 1)
    places.release()


def test_queues_and_variables_carry_values_and_futures(client, api):
    line, shared = api.Queue("line", maxsize=2), api.Variable("shared")
    client.submit(lambda own: own.put({"a": [1]}), line).result()
    line.put(client.submit(Box, 4))
    with pytest.raises(TimeoutError):
        line.put(0, timeout=0.01)
    assert line.qsize() == 2
    first, second = line.get(batch=2)
    assert (list(first["a"]), second.result(), line.qsize()) == ([1], Box(4), 0)
    for empty in (line, shared):
        with pytest.raises(TimeoutError):
            empty.get(timeout=0.01)
    shared.set(client.scatter(Box(5)))
    assert client.submit(lambda own: own.get().result(), shared).result() == Box(5)


def test_a_client_is_an_executor(client):
    with client.get_executor() as executor:
        assert list(executor.map(pow, [2, 3], [2, 2])) == [4, 9]
        future = executor.submit(int, "z", base=2)
        assert isinstance(future, concurrent.futures.Future)
        assert isinstance(future.exception(PATIENCE), ValueError)


def test_graphs_of_dask_are_computed(client):
    bag = pytest.importorskip("dask.bag")
    graph = {
        "a": 1,
        ("b", 0): (operator.add, "a", (abs, -2)),
        "c": (sum, ["a", ("b", 0)]),
        "d": "c",
    }
    assert client.get(graph, ["d", ["a", ("b", 0)]]) == [4, [1, 3]]
    squares = bag.from_sequence(range(10), npartitions=3).map(lambda n: n * n)
    assert squares.sum().compute(scheduler=client.get) == 285
    with sys.modules["dask"].config.set(scheduler=client.get):
        assert squares.persist().sum().compute() == 285
    words = bag.from_sequence("abcdefgh" * 4, npartitions=5).groupby(str.upper, shuffle="tasks")
    assert sorted(words.compute(scheduler=client.get)) == [(c.upper(), [c] * 4) for c in "abcdefgh"]


def test_futures_are_awaited(client, api):
    async def main():
        async with api.Client(client.scheduler.address, asynchronous=True) as other:
            futures = other.map(operator.neg, range(3))
            await api.wait(futures)
            ordered = [await one async for one in api.as_completed(futures)]
            failure = await other.submit(int, "x").exception()
            value = await other.scatter(5)
            return sorted(ordered), await other.gather(futures), type(failure), await value.result()

    if api.place == "in process":  # with an address, calls are pickled
        assert asyncio.run(asyncio.wait_for(client.submit(abs, -1), PATIENCE)) == 1
    else:
        assert asyncio.run(main()) == ([-2, -1, 0], [0, -1, -2], ValueError, 5)


def test_a_coroutine_runs_with_a_synchronous_client(client):
    async def both(value):
        future = client.submit(abs, value)
        return await future, await client.gather([future])

    assert client.sync(both, -6) == (6, [6])


def test_an_uploaded_file_is_importable(client, api, tmp_path):
    name = f"uploaded_{api.place[0]}"
    for answer in (1, 22):
        (path := tmp_path / f"{name}.py").write_text(f"ANSWER = {answer}")
        client.upload_file(str(path))
        assert client.submit(lambda: __import__(name).ANSWER, pure=False).result() == answer


def test_the_client_describes_itself(client, api, tmp_path, capsys):
    if api.place != "dask":  # whose report needs Bokeh
        with api.performance_report(filename=tmp_path / "report.html"):
            api.progress(client.map(operator.pos, range(7)))
        assert "<td>7</td>" in (tmp_path / "report.html").read_text()
        assert "100% Completed" in capsys.readouterr().out
    assert "Client" in client._repr_html_()
    future = client.submit(abs, -8)
    assert api.futures_of([future, {"k": future}, 1]) == [future]
    assert future.client is client


def test_a_future_is_not_made_from_a_key():
    for kind in (tessera.distributed.Future, distributed.Future):
        with pytest.raises(NotImplementedError, match="from a key"):
            kind("add-1234")
