# SPDX-License-Identifier: Apache-2.0
"""A function that hangs, crashes or takes too much memory harms only its own compute."""

import _thread
import concurrent.futures
import contextlib
import errno
import os
import pathlib
import signal
import threading

import numpy as np
import pytest
import tessera.array as da
import unruly_functions as unruly
from daemons import PATIENCE, Daemons, until
from tessera import delayed
from tessera._util import mode
from tessera.distributed import Client, KilledWorker

LIMIT = "--memory-limit=200MB"


@contextlib.contextmanager
def cluster(room, *flags, workers=1, threads=1):
    with Daemons(room) as daemons:
        daemons.scheduler()
        for _ in range(workers):
            daemons.worker("--python-module", unruly.__file__, *flags, threads=threads)
        with Client(daemons.file, timeout=PATIENCE, set_as_default=False) as client:
            until(lambda: len(pids(client)) == workers)
            yield client


@pytest.fixture(scope="module")
def shared(tmp_path_factory):
    """One worker with two threads, and one runner."""
    with cluster(tmp_path_factory.mktemp("shared"), LIMIT, "--runners=1", threads=2) as client:
        yield client


@pytest.fixture
def path(tmp_path):
    return tmp_path / "noted"


def pids(client):
    return [worker["pid"] for worker in client.scheduler_info()["workers"]]


def noted(path):
    return list(map(int, path.read_text().split())) if path.exists() else []


def is_gone(pid):
    with contextlib.suppress(OSError):
        return pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] == "Z"
    return True


def mapped(function, *args, source=None):
    words = [str(one) if isinstance(one, os.PathLike) else one for one in args]
    x = da.ones(1) if source is None else source
    # Without `meta`, Dask mode would try the function in this process.
    return x.map_blocks(function, *words, dtype=float, meta=np.empty(0))


def test_a_long_chunk_holds_up_neither_its_own_job_nor_readers_of_its_worker(tmp_path, path):
    with cluster(tmp_path, "--runners=0", workers=2) as client:
        kept = client.persist(da.arange(40_000.0, chunks=1000) + 1)
        long = client.compute(mapped(unruly.stall_at, path, 30, source=da.arange(200.0, chunks=1)))
        until(path.exists)
        assert client.compute((kept * 2).sum()).result(PATIENCE / 2) == 40_000 * 40_001

        def left():
            jobs = client.scheduler_info()["jobs"]
            return sum(job["tasks_total"] - job["tasks_done"] for job in jobs)

        until(lambda: left() == 1)
        assert not long.done()
        path.unlink()
        np.testing.assert_array_equal(long.result(PATIENCE), np.arange(200.0))


@pytest.mark.parametrize("how", ["fault", 0, 1])
def test_a_crash_fails_its_job_after_one_death_or_after_three_in_dask_mode(shared, path, how):
    x = mapped(unruly.crash, how, path, source=da.ones(1 if mode.is_dask else 9, chunks=1))
    with pytest.raises(KilledWorker, match=r"crash\b.*chunk"):
        shared.compute(x).result()
    assert len(set(noted(path))) == (3 if mode.is_dask else 1)
    assert shared.compute(da.ones(4).sum()).result(PATIENCE) == 4


@pytest.mark.parametrize("deadly", [[4], list(range(9))], ids=["one", "all"])
def test_a_job_fails_when_one_chunk_has_lost_three_workers(shared, tmp_path, deadly):
    """Losses count per chunk, and timing decides which chunks the two threads start first."""
    x = mapped(unruly.kill_at, deadly, tmp_path, source=da.arange(9.0, chunks=1))
    with pytest.raises(RuntimeError, match=r"kill_at\b.*chunk.*: 3 workers were lost"):
        shared.compute(x).result(PATIENCE)
    attempts = [noted(file) for file in tmp_path.iterdir()]
    assert max(map(len, attempts)) <= 3
    assert 3 <= len(set().union(*attempts)) <= 2 * len(deadly) + 1
    assert shared.compute(da.ones(4).sum()).result(PATIENCE) == 4


def test_a_job_beside_a_crashing_one_finishes(shared, tmp_path, path):
    innocent = shared.compute(mapped(unruly.stall, path))
    until(path.exists)
    guilty = shared.compute(mapped(unruly.crash, "kill", tmp_path / "crashes"))
    until(lambda: len(noted(path)) == 2)
    while not innocent.done():
        path.unlink(missing_ok=True)
        concurrent.futures.wait([innocent], 0.02)
    assert innocent.result() == 1
    assert "3 workers were lost" in str(guilty.exception(PATIENCE))


@pytest.mark.thorough
@pytest.mark.direct  # in Dask mode, each compute would crash three times
def test_a_call_outlives_any_number_of_crashes_beside_it(shared, tmp_path, path):
    call = shared.submit(unruly.stalling_task, str(path))
    for runs in range(1, 7):
        until(lambda runs=runs: len(noted(path)) == runs)
        assert shared.compute(mapped(unruly.crash, "fault", tmp_path / "crashes")).exception()
    until(lambda: len(noted(path)) == 7)
    path.unlink()
    assert call.result(PATIENCE) == 1


def test_a_restart_waits_for_a_running_call(shared, tmp_path, path):
    call = shared.submit(unruly.stalling_task, str(path))
    future = shared.compute(mapped(unruly.sleep, tmp_path / "sleeper"))
    (pid,) = until(lambda: path.exists() and noted(tmp_path / "sleeper"))
    shared.cancel(future)
    with pytest.raises(TimeoutError):
        call.result(5)  # a second longer than the worker's patience
    assert not is_gone(pid)
    path.unlink()
    assert call.result(PATIENCE) == 1
    until(lambda: is_gone(pid))


def test_an_array_in_an_exception_stays_an_array(shared):
    source = da.arange(4, dtype="i2").reshape(2, 2)
    error = shared.compute(mapped(unruly.refuse_block, source=source)).exception(PATIENCE)
    np.testing.assert_array_equal(error.band, np.int16([[0, 1], [2, 3]]), strict=True)


def test_a_function_over_the_memory_limit_fails_and_the_worker_lives_on(shared, path):
    before = until(lambda: pids(shared))
    with pytest.raises(MemoryError, match=r"hoard.*held [\d.]+ MiB.*--memory-limit of 19"):
        shared.compute(mapped(unruly.hoard, 300, path)).result()
    assert shared.compute(mapped(unruly.stall_at, path, 0)).result(PATIENCE) == 1
    assert pids(shared) == before


def test_chunks_make_room_for_a_function(shared, path):
    kept = shared.persist(
        da.random.random(13_000_000, chunks=500_000).map_blocks(
            unruly.stall_at, "", -1, dtype=float
        )
    )
    total = shared.compute(kept.sum()).result(PATIENCE)
    future = shared.compute(mapped(unruly.hoard, 90, path))
    until(lambda: shared.scheduler_info()["workers"][0]["disk_bytes"] > 0 and path.exists())
    path.unlink()
    assert future.result(PATIENCE) == 1
    assert shared.compute(kept.sum()).result(PATIENCE) == total


def test_a_task_over_the_memory_limit_fails(shared, path):
    with pytest.raises(MemoryError, match=r"held \d+ MiB.*--memory-limit"):
        shared.submit(unruly.hoarding_task, 300, str(path)).result(PATIENCE)


@pytest.mark.parametrize("function", [unruly.stall, unruly.command])
def test_a_cancelled_function_is_interrupted(shared, path, function):
    before = until(lambda: pids(shared))
    future = shared.compute(mapped(function, path, source=da.ones(2, chunks=1)))
    until(lambda: len(noted(path)) == 2)
    assert future.running() and future.cancel() and future.status == "cancelled"
    assert concurrent.futures.wait([future], 0).done
    assert shared.compute(da.ones(4).sum()).result(PATIENCE / 2) == 4
    assert pids(shared) == before
    until(lambda: all(is_gone(pid) for pid in noted(path) if pid not in before))


def test_a_function_that_cannot_be_interrupted_costs_a_restart(shared, path):
    future = shared.compute(mapped(unruly.sleep, path, source=da.ones(2, chunks=1)))
    pid, _ = until(lambda: len(noted(path)) == 2 and noted(path))
    shared.cancel(future)
    until(lambda: is_gone(pid))
    assert shared.compute(da.ones(4).sum()).result(PATIENCE) == 4


@contextlib.contextmanager
def ctrl_c_after(path):
    thread = threading.Thread(
        target=lambda: until(lambda: noted(path)) and _thread.interrupt_main()
    )
    thread.start()
    with pytest.raises(KeyboardInterrupt):
        yield
    thread.join()


@pytest.mark.parametrize("method", ["compute", "persist"])
def test_ctrl_c_stops_a_function_of_this_process(path, method):
    x = mapped(unruly.command, path, source=da.from_array(np.ones(1)))
    with ctrl_c_after(path):
        getattr(x, method)(scheduler="threads")
    until(lambda: is_gone(noted(path)[0]))


@pytest.mark.parametrize("how", ["cancel", "ctrl-c", "runner", "worker"])
def test_the_programs_of_a_task_end_with_it(shared, path, how):
    if how == "ctrl-c":
        with Client(n_workers=1, threads_per_worker=1, allow_pickle=True), ctrl_c_after(path):
            delayed(os.system)(f"echo $$ > {path}; exec sleep {unruly.LIFE}").compute()
        until(lambda: is_gone(noted(path)[0]))
        return
    future = shared.submit(unruly.sleeping_task, str(path))
    program, runner = until(lambda: len(noted(path)) == 2 and noted(path))
    if how != "cancel":
        os.kill(runner if how == "runner" else until(lambda: pids(shared))[0], signal.SIGKILL)
        until(lambda: is_gone(program))
    assert future.cancel()
    until(lambda: all(map(is_gone, noted(path))))


@pytest.mark.parametrize("length", [12, 150])
def test_an_exception_keeps_its_class_attributes_and_traceback(shared, length):
    """A long name takes the room of the traceback, which then has no source text."""
    path = "/dev/fd/".ljust(length, "x")
    error = shared.compute(mapped(unruly.refuse)).exception(PATIENCE)
    assert (type(error), str(error)) == (unruly.BandError, "no band 7")
    assert (error.band, error.code) == (7, ("a", 2.5))
    error = shared.compute(mapped(unruly.read, path)).exception(PATIENCE)
    assert (type(error), error.errno, error.filename) == (
        FileNotFoundError,
        errno.ENOENT,
        path,
    )
    assert all(word in error.__notes__[-1] for word in ["Traceback", "unruly_functions", "pathlib"])


def test_a_client_tells_why_its_worker_did_not_start(tmp_path):
    (tmp_path / "needy.py").write_text("import an_absent_package")
    with pytest.raises(RuntimeError, match=r"ModuleNotFoundError.*an_absent_package"):
        Client(n_workers=1, python_modules=[tmp_path / "needy.py"])
