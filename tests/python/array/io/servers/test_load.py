# SPDX-License-Identifier: Apache-2.0
"""How many requests a server gets at once. unit/test_window.c tests the rules on a model."""

import contextlib
import threading
import time

import numpy as np
import pytest
import tessera.array as da
import zarr
from cuts import same
from daemons import PATIENCE, Daemons
from tessera.distributed import Client
from test_servers import server  # noqa: F401

# ruff: noqa: F811


class Crowd:
    """A hook for the server that counts the open requests for chunks, and serves them by `serve`."""

    def __init__(self, serve):
        self.serve, self.lock = serve, threading.Lock()
        self.open_count, self.seen = 0, []

    def __call__(self, request):
        if "/c/" not in request.key:
            return None
        with self.lock:
            self.open_count += 1
            self.seen.append(self.open_count)
        try:
            return self.serve(request)
        finally:
            with self.lock:
                self.open_count -= 1


def put_array(server, count):
    values = np.arange(1, count + 1)
    zarr.create_array(server.root / "a", data=values, chunks=(1,))
    return values


@pytest.fixture(params=["embedded", "cluster"])
def session(request, server, tmp_path):
    with Daemons(tmp_path) as daemons, contextlib.ExitStack() as stack:
        if request.param == "cluster":
            daemons.scheduler()
            daemons.worker("--allow-url", server.url)
            stack.enter_context(Client(daemons.file, timeout=PATIENCE))
        yield


def test_the_requests_start_few_and_become_more(server, session):
    def serve(request):
        time.sleep(0.2)
        answered_at.append(len(crowd.seen))

    values, answered_at = put_array(server, 150), []
    server.hook = crowd = Crowd(serve)
    same(da.from_zarr(f"{server.url}/a"), values)
    assert answered_at[0] <= 24  # the replies about metadata may have tripled the first eight
    assert max(crowd.seen) > answered_at[0]


@pytest.mark.parametrize("chunks", [1, -1])
def test_a_request_in_the_queue_of_a_server_is_not_repeated(server, chunks):
    """The last of the first eight requests waits for longer than the timeout."""
    one_at_a_time = threading.Lock()

    def serve(request):
        with one_at_a_time:
            time.sleep(0.3)

    values = put_array(server, 10)
    server.hook = crowd = Crowd(serve)
    same(da.from_zarr(f"{server.url}/a", None, {"timeout": 2}, chunks), values)
    assert len(crowd.seen) == values.size


def test_tasks_share_their_checks_of_the_document(server, session):
    one_at_a_time = threading.Lock()

    def serve(request):
        with one_at_a_time:
            time.sleep(0.01)

    values = put_array(server, 200)
    x = da.from_zarr(f"{server.url}/a", chunks=1)
    server.hook, server.log = Crowd(serve), []
    same(x, values)
    assert 0 < [key for key, _ in server.asked()].count("a/zarr.json") < values.size / 4


@pytest.mark.parametrize("last", [0, 17, 39])
def test_no_chunk_is_accepted_by_a_check_that_preceded_it(server, last):
    """The array is replaced before the last of its chunks is sent."""
    others = threading.Semaphore(0)
    document = server.root / "a/zarr.json"

    def serve(request):
        if request.key != f"a/c/{last}":
            others.release()
        elif all(others.acquire(timeout=PATIENCE) for _ in range(39)):
            others.release(39)  # for another attempt
            with server.lock:
                document.with_name("new").write_text(changed)
                document.with_name("new").rename(document)

    put_array(server, 40)
    changed = document.read_text().replace("int64", "uint64")
    x = da.from_zarr(f"{server.url}/a", chunks=1)
    server.hook = Crowd(serve)
    with pytest.raises(ValueError, match="has changed"):
        x.compute()


def test_a_lost_request_is_repeated(server):
    values = put_array(server, 100)
    server.faults["a/c/3"] = iter(["stall"])
    same(da.from_zarr(f"{server.url}/a", None, {"timeout": 1}), values)
    assert [key for key, _ in server.asked()].count("a/c/3") == 2


def test_a_server_that_throttles_gets_fewer_requests(server):
    def serve(request):
        if crowd.open_count > 3:
            return 503, b""
        time.sleep(0.02)
        return None

    values = put_array(server, 100)
    server.hook = crowd = Crowd(serve)
    same(da.from_zarr(f"{server.url}/a"), values)
    assert len(crowd.seen) < 1.5 * values.size


def test_the_tasks_that_wait_for_a_dead_server_fail_together(server):
    """Otherwise each of the 64 tasks would send its request twice."""

    def serve(request):
        request.rfile.read(1)  # until the client gives up
        return "silent"

    put_array(server, 64)
    x = da.from_zarr(f"{server.url}/a", None, {"timeout": 1, "attempts": 2}, 1)
    server.hook = crowd = Crowd(serve)
    with pytest.raises(OSError, match="stalled"):
        x.sum().compute()
    assert len(crowd.seen) < 64
