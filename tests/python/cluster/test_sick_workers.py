# SPDX-License-Identifier: Apache-2.0
"""Real workers that cannot read, stall, have a full disk or have little memory.

A worker in a mount namespace of its own stands for another machine. No worker is ever lost here,
because the scheduler's time to live is longer than any test.
"""

import concurrent.futures
import os
import re
import signal
import subprocess
import time
import warnings

import numpy as np
import pytest
import tessera.array as da
import zarr
from daemons import PATIENCE, Daemons, until
from tessera.distributed import Client

VALUES = np.random.default_rng(0).integers(0, 1000, (200, 2500)).astype("f8")


@pytest.fixture
def cluster(tmp_path):
    with Daemons(tmp_path) as daemons:
        daemons.environment["TESSERA_SHARE_MEMORY"] = "0"
        daemons.start("tessera-scheduler", "--worker-ttl", 10 * PATIENCE)
        yield daemons


@pytest.fixture
def store(tmp_path):
    zarr.create_array(tmp_path / "shared/a.zarr", data=VALUES, chunks=(1, 2500))
    return tmp_path / "shared/a.zarr"


def add_worker(cluster, name, *flags, empty=None, size="1m"):
    """With `empty`, the worker sees an empty file system of that `size` in the directory's place."""
    words = cluster.words("tessera-worker", "--no-nanny", "--nthreads", 1, "--name", name, *flags)
    if empty is not None:
        script = f'mount -t tmpfs -o size={size} none "$0" && exec "$@"'
        words = ["unshare", "--map-root-user", "--mount", "sh", "-c", script, empty, *words]
    cluster.started.append(subprocess.Popen(words, env=cluster.environment))
    until(lambda: name in workers_of(cluster))
    return cluster.started[-1]


def workers_of(cluster):
    return {worker["name"]: worker for worker in cluster.status()["workers"]}


def in_background(work):
    pool = concurrent.futures.ThreadPoolExecutor(1)
    future = pool.submit(work)
    pool.shutdown(wait=False)
    return future


def test_a_worker_without_the_mount_is_set_aside_and_the_others_finish(cluster, store):
    add_worker(cluster, "good")
    add_worker(cluster, "bad", empty=store.parent)
    with Client(cluster.file):

        def compute_and_look():
            assert da.from_zarr(store).sum().compute() == VALUES.sum()
            return (bad := workers_of(cluster)["bad"])["state"] == "set aside" and bad

        assert "a.zarr" in until(compute_and_look)["set_aside_because"]
        (da.from_zarr(store) + 1).to_zarr(store.parent / "b.zarr")
    np.testing.assert_array_equal(zarr.open_array(store.parent / "b.zarr")[:], VALUES + 1)


def test_an_error_names_the_worker_and_its_host(cluster, store):
    add_worker(cluster, "node-417", empty=store.parent)
    host = workers_of(cluster)["node-417"]["host"]
    with Client(cluster.file), pytest.raises(OSError, match=f"worker node-417 on {host}"):
        da.from_zarr(store).sum().compute()
    assert host == os.uname().nodename


JOBS = {
    "small results": lambda x: x.sum(),
    "large results": lambda x: x.mean(axis=0),
    "two passes": lambda x: x - x.max(axis=0),
}


@pytest.mark.parametrize("job", JOBS)
def test_the_work_of_a_stalled_worker_is_repeated(cluster, store, job):
    stalled = add_worker(cluster, "stalled")
    add_worker(cluster, "good")
    with Client(cluster.file):
        # The worker gets no task if it has been silent for a second when the job arrives.
        def compute_while_stalled():
            stalled.send_signal(signal.SIGSTOP)
            result = in_background(JOBS[job](da.from_zarr(store)).compute).result(PATIENCE)
            np.testing.assert_array_equal(result, JOBS[job](VALUES))
            stalled.send_signal(signal.SIGCONT)
            until(lambda: workers_of(cluster)["stalled"]["state"] == "up")
            return cluster.status()["tasks_repeated"] > 0

        until(compute_while_stalled)
        np.testing.assert_array_equal(JOBS[job](da.from_zarr(store)), JOBS[job](VALUES))
    assert cluster.status()["workers_lost"] == 0


@pytest.mark.parametrize("length", [1, 50_000], ids=["inside messages", "fetched"])
def test_the_chunks_of_a_stalled_worker_are_not_waited_for(cluster, length):
    stalled = add_worker(cluster, "stalled")
    with Client(cluster.file):
        kept = da.arange(8 * length, chunks=length).persist()
        assert kept.max().compute() == 8 * length - 1
        add_worker(cluster, "good")
        stalled.send_signal(signal.SIGSTOP)
        result = in_background((kept[::-1] * 2).compute).result(PATIENCE)
        np.testing.assert_array_equal(result, np.arange(8 * length)[::-1] * 2)
        stalled.send_signal(signal.SIGCONT)
    assert cluster.status()["workers_lost"] == 0


def test_a_function_runs_once_and_the_status_names_the_worker_that_has_it(cluster, tmp_path):
    stalled = add_worker(cluster, "stalled", "--allow-pickle")
    add_worker(cluster, "good", "--allow-pickle")
    log, mark, pid = tmp_path / "log", tmp_path / "has stopped", stalled.pid

    def note_call(block, block_id=None):
        with open(log, "a") as file:
            file.write(f"{block_id[0]}\n")
        if os.getpid() == pid and not mark.exists():
            mark.touch()
            os.kill(pid, signal.SIGSTOP)
        while not mark.exists():
            time.sleep(0.01)
        return block + 1

    x = da.zeros(40, chunks=1).map_blocks(note_call, meta=np.zeros(0))
    with Client(cluster.file):
        result = in_background(x.compute)
        until(mark.exists)
        until(lambda: "worker stalled on" in cluster.tessera("status"))
        until(lambda: "does not answer" in cluster.status()["jobs"][0]["waits_for"])
        assert cluster.status()["jobs"][0]["waits_for_worker"] == "stalled"
        stalled.send_signal(signal.SIGCONT)
        np.testing.assert_array_equal(result.result(PATIENCE), np.ones(40))
    assert sorted(map(int, log.read_text().split())) == list(range(40))


def noise():
    return da.random.default_rng(0).random((200, 125_000), chunks=(1, -1))


def test_a_full_spill_disk_is_a_limit_of_its_worker(cluster, tmp_path):
    expected = noise().rechunk((-1, 1000)).max(axis=0).compute()
    for name in "good", "full":
        (tmp_path / name).mkdir()
        flags = "--memory-limit", "80MB", "--spill-dir", tmp_path / name
        add_worker(cluster, name, *flags, empty=tmp_path / name if name == "full" else None)
    with Client(cluster.file):
        kept = noise().persist()
        np.testing.assert_array_equal(kept.rechunk((-1, 1000)).max(axis=0), expected)
        assert workers_of(cluster)["good"]["disk_bytes"] > 50e6


def test_small_workers_do_not_spill_while_a_large_one_has_room(cluster):
    expected = noise().sum().compute()
    for number, limit in enumerate(["600MB", "60MB", "60MB"]):
        add_worker(cluster, str(number), "--memory-limit", limit)
    with Client(cluster.file):
        kept = noise().persist()
        assert kept.sum().compute() == expected
        until(lambda: sum(x["memory_bytes"] for x in workers_of(cluster).values()) > 150e6)
        assert sum(x["disk_bytes"] for x in workers_of(cluster).values()) < 20e6


def test_a_small_compute_waits_for_one_task_of_another_client(cluster, tmp_path):
    add_worker(cluster, "only", "--allow-pickle")

    def wait_for_permit(block):
        (tmp_path / "began").touch()
        while not (tmp_path / "all").exists() and not (tmp_path / "permit").exists():
            time.sleep(0.05)
        (tmp_path / "permit").unlink(missing_ok=True)
        return block

    with Client(cluster.file) as patient, Client(cluster.file, set_as_default=False) as hasty:
        # Persisted first, so that every task that is counted below is a call.
        zeros = patient.persist(da.zeros(200, chunks=1))
        zeros.sum().compute()
        long_job = patient.compute(zeros.map_blocks(wait_for_permit, meta=np.zeros(0)))
        try:
            until((tmp_path / "began").exists)
            short_job = hasty.compute(da.arange(4000, chunks=100).sum())
            until(lambda: cluster.status()["jobs_running"] == 2)
            until(lambda: workers_of(cluster)["only"]["tasks_assigned"] == 1)
            (tmp_path / "permit").touch()
            assert short_job.result(PATIENCE) == np.arange(4000).sum()
        finally:
            (tmp_path / "all").touch()
        np.testing.assert_array_equal(long_job.result(PATIENCE), np.zeros(200))


def test_the_retry_of_a_call_goes_to_another_worker(cluster, store):
    def measure(number):
        time.sleep(0.01 * os.path.exists(store))
        return number + os.path.getsize(store / "zarr.json")

    size = os.path.getsize(store / "zarr.json")
    add_worker(cluster, "good", "--allow-pickle")
    add_worker(cluster, "bad", "--allow-pickle", empty=store.parent)
    with Client(cluster.file) as client:
        assert client.submit(abs, -1, workers="good").result(PATIENCE) == 1  # its runner is up
        futures = client.map(measure, range(60), retries=1)
        assert client.gather(futures) == [number + size for number in range(60)]
        with pytest.raises(FileNotFoundError, match=f"worker bad on {os.uname().nodename}"):
            client.submit(measure, -1, workers="bad").result()


def test_zarr_python_reads_no_fill_values_after_its_directory_has_gone(cluster, store):
    add_worker(cluster, "only", "--allow-pickle")
    x = da.from_array(zarr.open_array(store), chunks=(50, -1), getitem=lambda a, key: a[key])
    with Client(cluster.file):
        assert x.sum().compute() == VALUES.sum()
        store.rename(store.with_suffix(".gone"))
        with pytest.raises(FileNotFoundError, match=r"a\.zarr"):
            x.sum().compute()


def test_an_error_of_a_function_on_chunks_names_its_worker(cluster):
    def fail(chunk):
        raise KeyError("[no band]")

    add_worker(cluster, "node[4]", "--allow-pickle")
    with Client(cluster.file), pytest.raises(KeyError) as caught:
        da.ones(4, chunks=2).map_blocks(fail, meta=np.ones(0)).compute()
    assert caught.value.args == ("[no band]",)
    assert f"[worker node[4] on {os.uname().nodename}]" in caught.value.__notes__[0]
    assert cluster.status()["failures"][0]["worker"] == "node[4]"


def test_new_calls_avoid_a_silent_worker(cluster):
    add_worker(cluster, "good", "--allow-pickle", "--run-calls", "threads")
    stalled = add_worker(cluster, "stalled", "--allow-pickle", "--run-calls", "threads")
    with Client(cluster.file) as client:
        assert client.submit(abs, -1, workers="stalled").result(PATIENCE) == 1
        stalled.send_signal(signal.SIGSTOP)
        try:
            until(lambda: workers_of(cluster)["stalled"]["state"] == "silent")
            futures = client.map(lambda number: -number, range(20))
            assert [future.result(PATIENCE) for future in futures] == list(range(0, -20, -1))
        finally:
            stalled.send_signal(signal.SIGCONT)


def test_the_other_workers_write_a_target_that_one_cannot_see(cluster, store):
    target = zarr.create_array(
        store.parent / "b.zarr", shape=(200, 2500), chunks=(1, 2500), dtype="f8"
    )
    for name in ("first", "second"):
        add_worker(cluster, name)
    add_worker(cluster, "bad", empty=store.parent)
    with Client(cluster.file), warnings.catch_warnings(action="error"):
        da.store(da.from_zarr(store) + 1, target, lock=False)
        operations = [job["operation"] for job in cluster.status()["finished"]]
    np.testing.assert_array_equal(target[:], VALUES + 1)
    assert len(operations) == 1, operations


def test_a_client_plans_for_the_memory_that_a_library_has_left(cluster, tmp_path):
    values = np.arange(1531 * 47 * 61.0).reshape(1531, 47, 61) % 7
    zarr.create_array(tmp_path / "b.zarr", data=values, chunks=(5, 20, 61), compressors=None)
    add_worker(cluster, "only", "--memory-limit", "52MB", "--allow-pickle")

    def describe_plan():
        return re.findall(
            r"\d+ chunks of \(.*?\)", da.from_zarr(tmp_path / "b.zarr").cumsum(0).explain()
        )

    def plans_as_a_new_client():
        old = describe_plan()
        with Client(cluster.file):
            return old == describe_plan()

    with Client(cluster.file):
        x = da.from_zarr(tmp_path / "b.zarr")
        da.tensordot(x[:, :3, 0], x, (0, 0)).compute()  # OpenBLAS keeps its buffers
        until(plans_as_a_new_client)


def test_a_client_counts_a_worker_that_was_silent_when_it_connected(cluster):
    add_worker(cluster, "awake")
    sleeper = add_worker(cluster, "asleep")
    sleeper.send_signal(signal.SIGSTOP)
    try:
        until(lambda: workers_of(cluster)["asleep"]["state"] == "silent")
        with Client(cluster.file):
            sleeper.send_signal(signal.SIGCONT)
            until(lambda: "each of 2 workers" in da.ones(100, chunks=10).sum().explain())
    finally:
        sleeper.send_signal(signal.SIGCONT)
