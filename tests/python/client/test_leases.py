# SPDX-License-Identifier: Apache-2.0
"""Locks and semaphores end with their holders."""

import os
import signal
import subprocess
import sys
import time

import numpy as np
import pytest
import tessera.array as da
from calling import LOCAL
from daemons import PATIENCE, until
from tessera.distributed import Client, Event, Lock, MultiLock, Semaphore, wait

PLACES = ["threads", pytest.param("runners", marks=pytest.mark.thorough)]


@pytest.fixture(scope="module", params=PLACES)
def client(request):
    with Client(n_workers=2, threads_per_worker=2, run_calls=request.param, **LOCAL) as opened:
        yield opened


@pytest.mark.parametrize("size", [1, 3])
def test_no_more_calls_hold_a_semaphore_than_it_allows(client, tmp_path, size):
    def count(number, semaphore):
        with semaphore:
            (own := tmp_path / str(number)).touch()
            time.sleep(0.02)
            found = len(list(tmp_path.iterdir()))
            own.unlink()
        return found

    semaphore = Semaphore(size)
    assert max(client.gather(client.map(count, range(16), semaphore=semaphore))) <= size
    assert [semaphore.acquire(timeout=0) for _ in range(size + 1)] == [True] * size + [False]
    assert semaphore.get_value() == size


def test_a_lease_outlasts_a_call_that_succeeds(client):
    lock = Lock()
    assert client.submit(lock.acquire).result() and lock.locked()
    with pytest.raises(RuntimeError, match="too often"):
        lock.release()
    assert lock.locked()


def test_a_lease_ends_with_a_call_that_fails(client):
    lock = Lock()
    wait(failed := client.submit(lambda: lock.acquire() and 1 / 0))
    assert failed.status == "error" and lock.acquire(timeout=PATIENCE)


def test_a_lease_ends_with_a_call_that_is_cancelled(client):
    lock, gate = Lock(), Event()
    holder = client.submit(lambda: lock.acquire() and gate.wait(PATIENCE * 2))
    until(lock.locked)
    holder.cancel()
    assert lock.acquire(timeout=PATIENCE)


@pytest.mark.usefixtures("untranslated")
@pytest.mark.parametrize("make", [Lock, Semaphore, lambda: MultiLock("ab")])
@pytest.mark.parametrize("end", ["fails", "is cancelled"])
def test_a_lease_ends_with_a_function_on_chunks(client, make, end):
    def hold(block):
        lock.acquire()
        is_held.set()
        if end == "is cancelled":
            time.sleep(2 * PATIENCE)
        raise KeyError

    lock, is_held = make(), Event()
    holder = client.compute(da.ones(1).map_blocks(hold, meta=np.empty(0)))
    assert is_held.wait(PATIENCE)
    assert type(holder.exception()) is KeyError if end == "fails" else holder.cancel()
    assert lock.acquire(timeout=PATIENCE)
    lock.release()


@pytest.mark.parametrize("make", [Lock, lambda name: Semaphore(1, name), MultiLock])
def test_only_the_holder_releases_a_lease(client, make):
    holder, other = make("ab"), make("ab")
    assert holder.acquire()
    for release in other.release, lambda: client.submit(holder.release).result():
        with pytest.raises((RuntimeError, ValueError), match=r"too often|not yet acquired"):
            release()
    assert not other.acquire(timeout=0)
    holder.release()
    assert other.acquire(timeout=0)
    other.release()


def test_a_waiter_that_gives_up_takes_no_lease(client):
    with Lock() as lock:
        assert client.submit(lock.acquire, timeout=0.05).result() is False
    assert not lock.locked()


@pytest.mark.thorough
def test_a_lease_ends_with_a_client_that_is_killed(client):
    code = f"""if True:
        import time
        from tessera.distributed import Client, Lock
        client = Client({client.scheduler.address!r})
        Lock("of a client").acquire()
        time.sleep({PATIENCE})
    """
    lock = Lock("of a client")
    with subprocess.Popen([sys.executable, "-c", code]) as holder:
        until(lock.locked)
        holder.kill()
    assert lock.acquire(timeout=PATIENCE)
    lock.release()


@pytest.mark.thorough
def test_a_lease_ends_with_a_worker_that_is_killed(client):
    lock = Lock()
    os.kill(client.submit(lambda: lock.acquire() and os.getpid()).result(), signal.SIGKILL)
    assert lock.acquire(timeout=PATIENCE)
