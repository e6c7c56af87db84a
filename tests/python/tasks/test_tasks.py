# SPDX-License-Identifier: Apache-2.0
"""The task queue under the names of Celery and of Dask, on real daemons. Times are only ever
bounded from below."""

import math
import operator
import os
import pathlib
import signal
import subprocess
import sys
import time

import by_name
import folders
import numpy as np
import offered_tasks as offered
import pytest
import tessera.array as da
from daemons import PATIENCE, Daemons, until
from offered_tasks import add, app, echo, hold, note, total
from tessera import _core, messages
from tessera.celery import chain, chord, exceptions, group
from tessera.celery._execution import rate_of
from tessera.celery.result import ResultSet
from tessera.distributed import Client, as_completed, wait

MODULE = ("--python-module", offered.__file__)


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    """One runner, so that the order of tasks is that of their starts."""
    with Daemons(tmp_path_factory.mktemp("tasks")) as daemons:
        daemons.scheduler()
        daemons.worker(*MODULE)
        with Client(daemons.file, timeout=PATIENCE) as daemons.client:
            yield daemons


def get(result):
    return result.get(timeout=PATIENCE)


def echoed(cluster, /, *args, **kwargs):
    return cluster.client.submit(echo, *args, **kwargs).result(PATIENCE)


def holding(path):
    result = hold.delay(str(path))
    until(lambda: path.exists() and path.read_text())
    return result


def elsewhere(cluster, code):
    """What another program prints, which has neither a client nor NumPy."""
    done = subprocess.run(
        [sys.executable, "-c", f"from offered_tasks import *; {code}"],
        cwd=folders.HELPERS,
        env={**cluster.environment, "TESSERA_SCHEDULER": cluster.file},
        stdout=subprocess.PIPE,
        check=True,
    )
    return done.stdout.decode().strip()


def test_values_come_back_as_they_went(cluster):
    assert get(add.delay(4, 4)) == add(4, 4) == 8
    args = (None, True, -(2**63), 2**63, -(7**99), -0.0, math.inf, "", "é\0😀", b"\xff\0", [], ())
    kwargs = {"self": [(1, {2: [3]})], "map": {(1, 2): None, "": {}}}
    assert repr(echoed(cluster, *args, **kwargs)) == repr((args, kwargs))
    assert echoed(cluster, {"last": 1 + 2j}) == (({"last": 1 + 2j},), {})


@pytest.mark.parametrize("dtype", [*"?bBhHiIlLefdFD", ">i4"])
def test_arrays_of_numpy_travel(cluster, dtype):
    whole = np.arange(24).astype(dtype).reshape(2, 3, 4)
    arrays = (whole, whole.T[::-2], whole[:, :0], whole[1, 1, 1])
    for sent, back in zip(arrays, echoed(cluster, *arrays)[0], strict=True):
        np.testing.assert_array_equal(back, sent.astype(sent.dtype.name), strict=True)


def test_what_cannot_travel_is_refused_at_once(cluster):
    endless = []
    endless.append(endless)
    for value in (object(), len, np.array(["a"]), np.ma.array([1]), np.eye(2).view(np.matrix)):
        with pytest.raises(TypeError):
            echoed(cluster, value)
    with pytest.raises(ValueError, match="nested"):
        echoed(cluster, endless)
    with pytest.raises(RuntimeError, match="32 MiB"):
        echoed(cluster, bytes(33 << 20))
    with pytest.raises(TypeError, match="a range cannot be sent"):
        cluster.client.submit(offered.untravelling).result(PATIENCE)
    for options in ({"time_limit": -1}, {"max_retries": -1}):
        with pytest.raises(ValueError, match=r"must be (from 0 s|at least 0)"):
            by_name.app.send_task("total", **options)
    with pytest.raises(ValueError, match="is not a rate"):
        rate_of("3/week")


def test_a_failure_has_its_class_and_the_traceback_of_the_worker(cluster):
    result = (offered.refuse.s() | add.s(1) | add.s(2))()
    with pytest.raises(offered.Refusal, match="it will not") as caught:
        get(result)
    assert 'raise Refusal("it", "will not")' in caught.value.__notes__[0]
    assert "offered_tasks.py" in result.traceback
    assert (result.state, result.failed(), type(result.result)) == ("FAILURE", 1, offered.Refusal)


def test_groups_chains_and_chords(cluster):
    assert get(chain(add.s(1, 2), add.s(3), group(add.s(10), add.s(20)), total.s())()) == 42
    assert get(chain([add.s(1)] * 200)(0)) == 200
    assert get(chord(add.s(i, i) for i in range(100))(app.signature("total"))) == 9900
    assert get(chord([], total.s())()) == 0
    assert get((add.s(1, 1) | add.si(5, 5))()) == 10
    results = [add.delay(i, 1) for i in range(10_000)]
    assert list(map(get, results)) == list(range(1, 10_001))


def test_retries_are_counted(cluster):
    assert get(offered.flaky.delay(3)) == 3
    with pytest.raises(OSError, match="try 3"):
        get(offered.flaky.delay(9))
    with pytest.raises(KeyError, match="other"):
        get(offered.flaky.delay(1, "other"))
    with pytest.raises(ValueError, match=r"^3"):
        get(offered.insistent.delay())


def test_the_queue_waits_longer_before_each_retry(cluster, tmp_path):
    log, options = tmp_path / "log", {"max_retries": 3, "retry_backoff": 0.02}
    get(by_name.app.send_task("offered_tasks.fail_until", (str(log), 4), **options))
    times = [float(word) for word in log.read_text().split()]
    assert (np.diff(times) >= [0.02, 0.04, 0.08]).all()


def test_an_os_error_keeps_its_number_and_names(cluster):
    names = ("absent: 'a'", "b -> c")
    with pytest.raises(FileNotFoundError) as want:
        os.rename(*names)
    have = offered.rename.delay(*names).get(PATIENCE, propagate=False)
    fields = operator.attrgetter("__class__", "args", "errno", "strerror", "filename", "filename2")
    assert (fields(have), str(have)) == (fields(want.value), str(want.value))


def test_a_countdown_in_a_chain_follows_the_step_before(cluster):
    step = offered.clock.s().set(countdown=0.2)
    start = time.time()
    assert get(chain(step, step, step)()) - start > 0.59
    assert get(chain(add.s(1, 1), add.s(1)).apply_async(countdown=0.01)) == 3


def test_arguments_are_those_of_the_moment_of_the_call(cluster):
    values, array = [1], np.zeros(2)
    task = by_name.app.send_task("offered_tasks.echo", (values, array), countdown=0.05)
    future = cluster.client.submit(echo, values, array)
    values[0] = array[0] = 5
    for (first, second), _ in (get(task), future.result(PATIENCE)):
        assert (first, second.tolist()) == ([1], [0, 0])


def test_priority_goes_before_order_and_what_is_revoked_never_runs(cluster, tmp_path):
    held = holding(tmp_path / "hold")
    log = tmp_path / "log"
    levels = {"a": 0, "b": 5, "c": -1, "d": 5, "e": 0, "x": 9}
    results = [note.apply_async((str(log), key), priority=levels[key]) for key in levels]
    (revoked := results.pop()).revoke()
    assert (revoked.state, results[0].state) == ("REVOKED", "PENDING")
    with pytest.raises(exceptions.TimeoutError):
        held.get(timeout=0.01)
    status = cluster.status()
    assert status["workers"][0]["running"][0]["operation"] == f"{hold.name}@celery"
    (row,) = (row for row in status["functions"] if row["name"] == f"{note.name}@celery")
    assert (row["waiting"], row["waits_for"]) == (5, "runners: all are busy")
    held.revoke(terminate=True)
    get(ResultSet(results))
    assert log.read_text().split() == list("bdaec")
    with pytest.raises(exceptions.TaskRevokedError):
        get(held)


def test_a_task_waits_for_its_time_and_for_its_rate(cluster):
    start = time.time()
    times = get(group([offered.limited.s() for _ in range(11)]).apply_async(countdown=0.2))
    assert min(times) - start > 0.15
    assert max(times) - start > 0.35


def test_a_runner_that_overruns_or_dies_is_replaced(cluster, tmp_path):
    with pytest.raises(exceptions.TimeLimitExceeded, match=r"0\.05"):
        get(offered.deaf.delay())
    assert get(offered.die_once.delay(str(tmp_path / "died"))) == "alive"
    assert cluster.status()["workers_lost"] == 0


def test_tasks_and_results_outlive_their_caller(cluster, tmp_path):
    log = tmp_path / "log"
    name = elsewhere(cluster, f"print(add.delay(20, 22).id); note.delay({str(log)!r}, 'ran')")
    until(log.exists)
    assert get(app.AsyncResult(name)) == get(app.AsyncResult(name)) == 42
    app.AsyncResult(name).forget()
    until(lambda: app.AsyncResult(name).state == "PENDING")


def test_arrays_stay_in_the_cluster_between_tasks(cluster):
    result = (offered.squares.s(30) | add.s(da.ones(30, chunks=7, dtype=int)))()
    x = get(result)
    assert x.chunks == ((7, 7, 7, 7, 2),)
    assert (2 * x).compute().tolist() == [2 * (i * i + 1) for i in range(30)]
    result.forget()
    del x, result
    until(lambda: cluster.status()["workers"][0]["memory_bytes"] == 0)


def test_submit_map_and_gather(cluster):
    client = cluster.client
    futures = client.map(offered.plain, range(5), factor=3)
    both = {"each": futures, "sum": client.submit(total, futures)}
    assert client.gather(both) == {"each": [0, 3, 6, 9, 12], "sum": 30}
    mixed = [client.submit("total", [1, 2]), client.compute(da.ones(4).sum())]
    assert sorted(result for _, result in as_completed(mixed, with_results=True)) == [3, 4]
    assert wait(mixed) == (set(mixed), set())
    assert isinstance(client.submit(add, 1, "").exception(), TypeError)
    with pytest.raises(ValueError, match="--python-module"):
        client.submit(lambda: 1)


def test_waits_look_into_containers(cluster, tmp_path):
    client = cluster.client
    held = client.submit(hold, str(tmp_path / "hold"))
    until((tmp_path / "hold").exists)
    futures = client.map(add, [1, 2], [10, 20])
    with pytest.raises(TimeoutError, match="2 futures"):
        wait({"a": [futures[0]], "b": iter(futures)}, timeout=0)
    client.cancel({"a": held})
    assert wait({"a": futures}).done == set(futures)
    assert (client.gather(set(futures)), client.gather(iter(futures))) == ({11, 22}, [11, 22])
    assert len(list(as_completed(futures * 2))) == 4


def test_equal_calls_run_once_if_they_are_pure_or_have_one_key(cluster, tmp_path):
    client, log = cluster.client, str(tmp_path / "log")
    futures = [client.submit(note, log, "a") for _ in range(2)]
    futures += [client.submit(note, log, text, pure=True) for text in ("b", "b", 1, 1.0, True)]
    futures += client.map(note, [log] * 2, "bc", pure=True, batch_size=1)
    futures += [
        client.submit(note, log, "d", key="k"),
        *client.map(note, [log] * 2, "de", key=["k", "l"]),
    ]
    futures += client.map(note, [log] * 2, "ff", key="prefix")
    wait(futures)
    assert pathlib.Path(log).read_text().replace("\n", " ") == "a a b 1 1.0 True c d e f f "
    assert (futures[-3].key, futures[-1].key[:7]) == ("l", "prefix-")
    arrays = [np.zeros(2000), np.zeros(2000), np.arange(2000) == 1000, np.zeros(2000, bool)]
    assert len(set(client.map(echo, arrays, pure=True))) == 3


def test_options_of_dask_do_not_reach_the_function_silently(cluster):
    client = cluster.client
    assert client.submit(add, 1, 2, workers=["w"], allow_other_workers=True).result() == 3
    for option in ({"workers": ["w"]}, {"actor": True}):
        with pytest.raises(NotImplementedError, match=next(iter(option))):
            client.submit(add, 1, 2, **option)
    with pytest.raises(TypeError, match="'workers' may be an option"):
        client.submit(echo, workers=2)


@pytest.mark.direct
def test_a_local_cluster_runs_lambdas_in_this_process():
    with Client(threads_per_worker=1, python_modules=["posix"], timeout=PATIENCE) as client:
        theirs = client.submit(os.getpid)
        ours = client.submit(lambda pid: (pid, os.getpid()), theirs).result()
        assert ours[0] != ours[1] == os.getpid()
        assert client.dashboard_link.startswith("http://127.0.0.1:")


def test_tasks_survive_their_worker_and_their_scheduler(tmp_path):
    gate, flags = tmp_path / "hold", ("--journal", tmp_path)
    with Daemons(tmp_path) as daemons:
        scheduler = daemons.scheduler(*flags)
        worker = daemons.worker(*MODULE)
        with Client(daemons.file, timeout=PATIENCE) as client:
            early = client.submit(add, 1, 2)
            assert early.result(PATIENCE) == 3
            held = holding(gate)
            result = client.submit(total, [client.submit(add, early, i) for i in range(100)])
            workflow = chord(add.s(3, i) for i in range(100))(total.s())
            name = held.id
            for victim in (scheduler, worker):
                victim.kill()
                victim.wait()
            late = client.submit("offered_tasks.add", result, 1)
            with open(tmp_path / "tessera.journal.tasks", "ab") as journal:
                journal.write(b"half a block, as a crash leaves it")
            daemons.scheduler(*flags)
            worker = daemons.worker(*MODULE)
            until(lambda: len(gate.read_text().split()) == 2 and daemons.status()["workers"])
            worker.send_signal(signal.SIGTERM)  # it finishes the task at hand
            gate.unlink()
            assert (get(held), worker.wait(PATIENCE)) == (name, 0)
            daemons.worker(*MODULE)
            assert late.result(PATIENCE) == get(workflow) + 1 == 300 + 4950 + 1


def test_a_journal_of_version_1_opens(tmp_path):
    """It has a result, a task that waits for its retry, their sum with 38, a name and a message."""
    old = folders.HELPERS / "version-1.tasks"
    (tmp_path / "tessera.journal.tasks").write_bytes(old.read_bytes())
    with Daemons(tmp_path) as daemons:
        daemons.scheduler("--journal", tmp_path)
        with Client(daemons.file, timeout=PATIENCE):
            result = app.AsyncResult("a51c6b33beaf11b8")
            assert result.state == "PENDING"
            assert messages.lookup("name", timeout=0) == {"a": (1.5, b"x")}
            assert messages.receive("box", timeout=0).tolist() == [0, 1, 2]
            waiting = {row["name"]: row["waiting"] for row in daemons.status()["functions"]}
            assert waiting == {"total": 1, offered.flaky.name: 1}


def test_nothing_is_acknowledged_while_the_journal_cannot_be_written(tmp_path):
    obstacle = tmp_path / "tessera.journal.tasks.new"
    obstacle.mkdir()
    with Daemons(tmp_path) as daemons:
        daemons.scheduler("--journal", tmp_path)
        with Client(daemons.file, timeout=PATIENCE) as client:
            future = client.submit("offered_tasks.add", 1, 2)
            until(lambda: daemons.status()["functions"])
            _core.ticket_cancel(future.handle)  # cancel() would wait for the journal
            until(lambda: not daemons.status()["functions"])
            assert _core.ticket_status(future.handle) == "TESS_RUNNING"
            obstacle.rmdir()
            until(lambda: _core.ticket_status(future.handle) == "TESS_ECANCELLED")
