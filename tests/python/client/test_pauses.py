# SPDX-License-Identifier: Apache-2.0
"""A process that was stopped blames nobody for it, and a client that was stopped loses nothing."""

import contextlib
import json
import os
import pathlib
import select
import signal
import socket
import subprocess
import sys
import threading
import time

import numpy as np
import offered_tasks as offered
import pytest
import tessera.array as da
from daemons import PATIENCE, Daemons, until
from tessera import _core
from tessera.distributed import Client

MODULE = ("--python-module", offered.__file__)
LIMIT, PAUSE = 4, 5  # seconds; a pause counts as one second against a limit
UNRESPONSIVE = 17.5  # seconds of silence after which all members have noticed it

WAITING = """
import sys, tessera.array as da
from tessera.distributed import Client
client = Client(sys.argv[1], timeout={limit})
future = client.submit("offered_tasks.add", 1, 2)
array = client.compute(da.arange(10, chunks=5).sum())
print("waiting", flush=True)
print(future.result({limit}), array.result())
"""
HOLDING = """
import sys, tessera.array as da
from tessera.distributed import Client
client = Client(sys.argv[1], timeout={patience})
future, kept = client.submit("offered_tasks.add", 1, 2), da.arange(10, chunks=5).persist()
future.result()
print("holding", flush=True)
input()
try:
    print(kept.sum().compute(), client.submit("offered_tasks.add", future, 1).result())
except Exception as error:
    print(error)
"""


def client_of(daemons, code):
    """Start a client, and return it once it has printed a line."""
    words = [sys.executable, "-c", code.format(limit=LIMIT, patience=PATIENCE), daemons.file]
    # A process group that becomes orphaned while a member is stopped gets SIGHUP.
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
    process = subprocess.Popen(words, env=daemons.environment, start_new_session=True, **pipes)
    daemons.started.append(process)
    assert process.stdout.readline()
    return process


@contextlib.contextmanager
def stopped(*processes, seconds=PAUSE):
    end = time.monotonic() + seconds
    for process in processes:
        process.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, process.pid, os.WSTOPPED)  # until then, its other threads still run
    yield
    time.sleep(max(0, end - time.monotonic()))
    for process in processes:
        process.send_signal(signal.SIGCONT)


def rooms(stack, tmp_path, count):
    for number in range(count):
        (tmp_path / str(number)).mkdir()
        yield stack.enter_context(Daemons(tmp_path / str(number)))


def test_no_timeout_counts_a_pause_of_its_own_process(tmp_path):
    with contextlib.ExitStack() as stack:
        busy, idle, empty = rooms(stack, tmp_path, 3)
        busy.scheduler()
        client = client_of(busy, WAITING)
        until(lambda: busy.status()["functions"])
        with stopped(client):
            scheduler = idle.scheduler(f"--idle-timeout={LIMIT}")
            idle.status()
            worker = empty.start(
                "tessera-worker", "--no-nanny", f"--death-timeout={LIMIT}", stderr=subprocess.PIPE
            )
            stack.callback(worker.stderr.close)
            next(line for line in worker.stderr if b"waiting for a scheduler" in line)
            with stopped(scheduler, worker):
                busy.worker(*MODULE)
                until(lambda: busy.status()["functions"][0]["done"])
                empty.scheduler()
            assert idle.status()["workers"] == []
        assert client.communicate(timeout=PATIENCE)[0] == "3 45\n"
        until(lambda: worker.poll() is not None or empty.status()["workers"])
        assert worker.poll() is None


def test_a_stopped_client_keeps_what_it_holds_unless_it_dies(tmp_path):
    with contextlib.ExitStack() as stack:
        lasting, ending = rooms(stack, tmp_path, 2)
        lasting.scheduler("--worker-ttl=3s", "--result-lease=100ms")
        scheduler = ending.scheduler()
        for daemons in (lasting, ending):
            daemons.worker(*MODULE)
        living, dying, orphan = (client_of(one, HOLDING) for one in (lasting, lasting, ending))
        with stopped(living, dying, orphan):
            scheduler.kill()
            dying.kill()
        assert (living.communicate("\n", PATIENCE)[0], living.returncode) == ("45 4\n", 0)
        assert "was suspended" in orphan.communicate("\n", PATIENCE)[0]
        until(lambda: lasting.status()["clients"] in (0, []))


def test_a_stopped_scheduler_is_not_taken_for_one_without_workers(tmp_path):
    with Daemons(tmp_path) as daemons:
        scheduler = daemons.scheduler()
        daemons.worker()
        until(lambda: daemons.status()["workers"])
        with Client(daemons.file, timeout=2) as client:
            assert da.ones(3).sum().compute() == 3
            with stopped(scheduler, seconds=2.5):
                future = client.compute(da.ones(4).sum())
            assert future.result(PATIENCE) == 4


@pytest.mark.thorough
def test_a_scheduler_that_was_stopped_for_long_loses_nothing_unless_it_is_replaced(tmp_path):
    with contextlib.ExitStack() as stack:
        lasting, replaced = rooms(stack, tmp_path, 2)
        schedulers = lasting.scheduler(), replaced.scheduler("--host=127.0.0.1", "--port=0")
        lasting.worker("--allow-pickle")
        replaced.worker(*MODULE)
        other = stack.enter_context(Client(replaced.file, timeout=PATIENCE))
        assert other.submit("offered_tasks.add", 1, 2).result(PATIENCE) == 3
        lost = da.arange(10, chunks=5).persist(scheduler=other)
        client = stack.enter_context(Client(lasting.file, timeout=PATIENCE, allow_pickle=True))
        kept, scattered = da.arange(10, chunks=5).persist(), client.scatter(np.ones(10**5))
        runs, end = tmp_path / "runs", tmp_path / "end"

        def long_call():
            with runs.open("a") as file:
                file.write("x")
            while not end.exists():
                time.sleep(0.05)

        running = client.submit(long_call)
        until(runs.exists)
        with stopped(*schedulers, seconds=UNRESPONSIVE):
            waiting = client.compute(kept.sum())
            os.remove(replaced.file)
            replaced.scheduler("--host=127.0.0.1", "--port=0")
            until(lambda: replaced.status()["workers"])
            assert other.compute(da.ones(3).sum()).result(PATIENCE) == 3
            assert other.submit("offered_tasks.add", 2, 2).result(PATIENCE) == 4
        end.touch()
        running.result(PATIENCE)
        assert waiting.result(PATIENCE) == 45
        assert client.submit(np.sum, scattered).result(PATIENCE) == 10**5
        assert runs.read_text() == "x"
        with pytest.raises(RuntimeError, match="persist the original array again"):
            lost.sum().compute(scheduler=other)


def client_with_ids(daemons, are_high):
    """The task ids of a client start at a random 64-bit number, whose top bit is chosen here."""
    for _ in range(64):
        client = Client(daemons.file, timeout=PATIENCE, allow_pickle=True)
        if (_core.ticket_id(client.submit(int).handle) % 2**64 >= 2**63) == are_high:
            return client
        client.close()
    raise AssertionError("the ids are not random")


@pytest.mark.parametrize("are_high", [False, True])
def test_a_scattered_value_that_was_lost_with_the_scheduler_fails_its_calls(tmp_path, are_high):
    with Daemons(tmp_path) as daemons:
        scheduler = daemons.scheduler()
        daemons.worker("--allow-pickle")
        with client_with_ids(daemons, are_high) as client:
            source = da.arange(10, chunks=5)
            kept, scattered = source.persist(), client.scatter(np.ones(10**5))
            scheduler.kill()
            scheduler.wait()
            daemons.scheduler()
            with pytest.raises(RuntimeError, match="lost with a worker or the scheduler"):
                client.submit(np.sum, scattered).result(PATIENCE)
            with pytest.raises(RuntimeError, match="persist the original array again"):
                kept.sum().compute()
            assert source.persist().sum().compute() == 45


def relay(listener, port, cut):
    """Pass on one connection after another. `cut` ends the current one."""
    with contextlib.suppress(OSError):
        while True:
            with listener.accept()[0] as near, socket.socket() as far:
                far.connect(("127.0.0.1", port))
                others = {near: far, far: near}
                while not cut.is_set():
                    for end in select.select(list(others), [], [], 0.02)[0]:
                        if not (data := end.recv(65536)):
                            cut.set()
                        others[end].sendall(data)
            cut.clear()


def test_a_client_that_was_dropped_is_told_so(tmp_path):
    with Daemons(tmp_path) as daemons, socket.create_server(("127.0.0.1", 0)) as listener:
        daemons.scheduler("--host=127.0.0.1", "--port=0")
        daemons.worker()
        until(lambda: daemons.status()["workers"])
        connection, cut = json.loads(pathlib.Path(daemons.file).read_text()), threading.Event()
        port = int(connection["address"].rpartition(":")[2])
        connection["address"] = f"tcp://127.0.0.1:{listener.getsockname()[1]}"
        (file := tmp_path / "relayed.json").touch(0o600)
        file.write_text(json.dumps(connection))
        threading.Thread(target=relay, args=(listener, port, cut), daemon=True).start()
        with Client(str(file), timeout=PATIENCE):
            kept = da.arange(10, chunks=5).persist()
            cut.set()
            until(lambda: daemons.status()["clients"] in (0, []))
            assert da.ones(3).sum().compute() == 3
            with pytest.raises(Exception, match="the scheduler has dropped this client"):
                kept.sum().compute()
        listener.shutdown(socket.SHUT_RDWR)
