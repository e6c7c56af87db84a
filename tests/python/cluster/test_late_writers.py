# SPDX-License-Identifier: Apache-2.0
"""A worker that is suspended while it writes, and wakes up after its compute has returned.

unit/test_fence.c suspends a writer at each of its system calls. These tests use real daemons.
"""

import contextlib
import os
import signal
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import numpy as np
import pytest
import tessera.array as da
import zarr
from daemons import PATIENCE, Daemons, until
from object_server import Server
from tessera.distributed import Client

SHAPE, ROW = (16, 300_000), (1, 300_000)


@contextlib.contextmanager
def two_workers(room, *flags):
    """Return the daemons and the workers, which count as lost after two seconds of silence."""
    with Daemons(room) as daemons:
        daemons.environment["TESSERA_SHARE_MEMORY"] = "0"
        daemons.start("tessera-scheduler", "--worker-ttl", "2s")
        workers = [daemons.worker("--no-nanny", *flags) for _ in range(2)]
        with Client(daemons.file, timeout=PATIENCE) as client:
            client.wait_for_workers(2, timeout=PATIENCE)
            yield daemons, workers


def files_written_by(worker, folder):
    found = []
    for number in os.listdir(f"/proc/{worker.pid}/fd"):
        with contextlib.suppress(OSError):
            link = f"/proc/{worker.pid}/fd/{number}"
            name, mode = os.readlink(link), os.lstat(link).st_mode
            if name.startswith(str(folder)) and mode & 0o200 and os.stat(link).st_size:
                found.append(name)
    return found


def suspend_while_writing(worker, folder):
    deadline = time.monotonic() + PATIENCE
    while time.monotonic() < deadline:
        if files_written_by(worker, folder):
            worker.send_signal(signal.SIGSTOP)
            os.waitid(os.P_PID, worker.pid, os.WSTOPPED)
            if files_written_by(worker, folder):
                return
            worker.send_signal(signal.SIGCONT)
    raise TimeoutError("the worker has written nothing")


def repeat_until_suspended(write, worker, folder):
    with ThreadPoolExecutor(1) as pool:
        watcher = pool.submit(suspend_while_writing, worker, folder)
        while not watcher.done():
            write()
        watcher.result()


def wake(daemons, worker, folder):
    worker.send_signal(signal.SIGCONT)
    until(lambda: not files_written_by(worker, folder) and len(daemons.status()["workers"]) == 2)


def noise(offset, shape=SHAPE, chunks=ROW):
    return da.random.default_rng(0).random(shape, chunks=chunks) + offset


def contents(folder):
    return {str(x): x.is_file() and x.read_bytes() for x in folder.rglob("*")}


def assert_wakes_without_effect(daemons, worker, folder):
    before = contents(folder)
    wake(daemons, worker, folder)
    assert contents(folder) == before
    assert not [name for name in before if name.endswith(".partial")]


@pytest.fixture
def folder(tmp_path):
    (tmp_path / "data").mkdir()
    return tmp_path / "data"


@pytest.mark.parametrize("kind", ["existing", "overwritten", "shared chunks", "resumable"])
def test_a_lost_worker_does_not_undo_a_later_write(tmp_path, folder, kind):
    path = folder / "a.zarr"
    chunks = (3, 100_000) if kind == "shared chunks" else ROW
    zarr.create_array(path, shape=(17, SHAPE[1]), chunks=chunks, dtype="f8")
    offsets = iter(range(100, 10**6))

    def write(x):
        if kind in ("existing", "shared chunks"):
            x[:2].to_zarr(path, region=(slice(0, 2),))
            x[2:].to_zarr(path, region=(slice(2, 16),))
        else:
            x.to_zarr(path, overwrite=True, resume=kind == "resumable")

    with two_workers(tmp_path) as (daemons, (sleeper, _)):
        repeat_until_suspended(lambda: write(noise(next(offsets))), sleeper, folder)
        write(noise(20))
        assert_wakes_without_effect(daemons, sleeper, folder)
    assert (zarr.open_array(path)[:16].astype(int) == 20).all()


@pytest.mark.parametrize("kind", ["region", "new", "npy"])
def test_nothing_arrives_after_a_write_was_interrupted(tmp_path, folder, kind):
    target = zarr.create_array(folder / "a.zarr", shape=SHAPE, chunks=ROW, dtype="f8")
    write = {
        "region": lambda: noise(10).to_zarr(target),
        "new": lambda: noise(10).to_zarr(folder / "a.zarr", overwrite=True),
        "npy": lambda: noise(10).to_npy(folder / "a.npy", quick=True),
    }[kind]

    def interrupt():
        suspend_while_writing(sleeper, folder)
        os.kill(os.getpid(), signal.SIGINT)

    previous = signal.signal(signal.SIGINT, signal.default_int_handler)
    with two_workers(tmp_path) as (daemons, (sleeper, other)), ThreadPoolExecutor(1) as pool:
        other.terminate()  # so that no second attempt can finish the write
        other.wait(PATIENCE)
        watcher = pool.submit(interrupt)
        with pytest.raises(KeyboardInterrupt):
            while not watcher.done():
                write()
        signal.signal(signal.SIGINT, previous)
        daemons.worker()
        assert_wakes_without_effect(daemons, sleeper, folder)


def test_a_lost_worker_does_not_keep_a_chunk_locked(tmp_path, folder):
    shape = 4, 1_600_000
    target = zarr.create_array(folder / "a.zarr", shape=shape, chunks=(4, 100_000), dtype="f8")
    target[:] = 1
    row = noise(5, (1, shape[1]), (1, 100_000))
    with two_workers(tmp_path) as (daemons, (sleeper, _)):
        repeat_until_suspended(lambda: row.to_zarr(target, region=(slice(3, 4),)), sleeper, folder)
        (row + 2).to_zarr(target, region=(slice(0, 1),))
        assert_wakes_without_effect(daemons, sleeper, folder)
    assert (target[:].astype(int).T == [7, 1, 1, 5]).all()


def test_a_lost_worker_does_not_write_into_a_saved_npy_file(tmp_path, folder):
    path = folder / "a.npy"
    with two_workers(tmp_path) as (daemons, (sleeper, _)):
        repeat_until_suspended(lambda: noise(10).to_npy(path, quick=True), sleeper, folder)
        assert (np.load(path).astype(int) == 10).all()
        np.save(path, np.zeros(SHAPE))  # into the same file
        assert_wakes_without_effect(daemons, sleeper, folder)


class Stopping(zarr.codecs.BytesCodec):
    """Suspends the first worker that encodes a chunk."""

    async def _encode_single(self, chunk, spec):
        assert os.environ["CLIENT"] != str(os.getpid())
        with contextlib.suppress(FileExistsError), open(os.environ["STOPPED"], "x") as file:
            file.write(str(os.getpid()))
            file.flush()
            signal.pthread_kill(threading.get_ident(), signal.SIGSTOP)
        return await super()._encode_single(chunk, spec)


def test_a_lost_python_task_does_not_undo_a_later_write(tmp_path, folder, monkeypatch):
    monkeypatch.setenv("STOPPED", str(flag := tmp_path / "stopped"))
    monkeypatch.setenv("CLIENT", str(os.getpid()))
    monkeypatch.setenv("PYTHONPATH", os.path.dirname(__file__), prepend=os.pathsep)
    plain = zarr.create_array(folder / "a.zarr", shape=(8, 4), chunks=(1, 4), dtype="i4")
    stopping = zarr.open_array(folder / "a.zarr")
    codecs = Stopping(), *plain.metadata.codecs[1:]
    pipeline = type(stopping._async_array.codec_pipeline).from_codecs(codecs)
    object.__setattr__(stopping._async_array, "codec_pipeline", pipeline)
    object.__setattr__(stopping.metadata, "codecs", codecs)
    with two_workers(tmp_path, "--allow-pickle") as (daemons, workers):
        x = da.full((8, 4), 10.5, chunks=(1, 4))  # which only zarr-python converts to integers
        write = x.store(stopping, lock=False, compute=False)
        assert "by the workers, through zarr-python" in write.explain()
        write.compute()
        assert (plain[:] == 10).all()
        plain[:] = 20
        before = contents(folder)
        os.kill(int(flag.read_text()), signal.SIGCONT)
        until(lambda: len(daemons.status()["workers"]) == 2)
        for worker in workers:
            worker.terminate()
            worker.wait(PATIENCE)
    assert contents(folder) == before
    assert not list(folder.rglob("*.partial"))


@pytest.mark.parametrize("kind", ["new", "existing", "shared chunk", "deletion"])
def test_a_late_request_does_not_undo_a_later_write_on_a_server(tmp_path, folder, kind):
    """The server delays the first change of a chunk until a later write has ended."""
    held, is_over, has_run = [], threading.Event(), threading.Event()

    def delay(request):
        if request.command == "GET" or not request.key.endswith("c/2/0") or held:
            return None
        held.append(request)
        sleeper.send_signal(signal.SIGSTOP)
        daemons.worker(*flags)
        is_over.wait(PATIENCE)
        path = folder / request.key
        code = request.delete(path) if kind == "deletion" else request.put(path, request.content)
        has_run.set()
        return (code,)

    def write(value):
        x = da.full((8, 4), value, chunks=(2, 4))
        if kind == "new":
            x.to_zarr(url, overwrite=value == 20)
        else:
            x[first:].to_zarr(url, region=(slice(first, 8),))

    first = 5 if kind == "shared chunk" else 0
    if kind != "new":
        zarr.create_array(folder / "a", data=np.ones((8, 4), int), chunks=(2, 4))
    with Server(folder) as server, Daemons(tmp_path) as daemons:
        url, flags, server.hook = (
            f"{server.url}/a",
            ("--no-nanny", "--allow-url", server.url),
            delay,
        )
        daemons.start("tessera-scheduler", "--worker-ttl", "2s")
        sleeper = daemons.worker(*flags)
        with Client(daemons.file, timeout=PATIENCE):
            write(0 if kind == "deletion" else 10)
            write(20)
        is_over.set()
        assert has_run.wait(PATIENCE)
    assert (zarr.open_array(folder / "a")[first:] == 20).all()
    assert not [x for x in folder.rglob("*.partial") if x.is_file()]


@pytest.mark.filterwarnings("ignore:.*does not honour If-Match")
def test_workers_write_to_a_server_that_refuses_conditions(tmp_path, folder):
    values = np.arange(1, 33).reshape(8, 4)
    with Server(folder) as server, two_workers(tmp_path, "--allow-url", server.url):
        server.code_of_conditions = 501
        da.from_array(values, (1, 4)).to_zarr(f"{server.url}/a")
        da.from_array(-values[2:], (1, 4)).to_zarr(f"{server.url}/a", region=(slice(2, 8),))
    assert zarr.open_array(folder / "a")[:].tolist() == [
        *values[:2].tolist(),
        *(-values[2:]).tolist(),
    ]
