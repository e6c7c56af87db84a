# SPDX-License-Identifier: Apache-2.0
"""The calls of the C library that behave differently on a cluster."""

import concurrent.futures
import ctypes
import os

import numpy as np
import pytest
from c_library import Chunks, Handle, LibraryError, Session, Shape, call, text
from daemons import PATIENCE, Daemons, until


class Apply(ctypes.Structure):
    _fields_ = (("function", ctypes.c_char_p), ("rest", ctypes.c_int64 * 10))


@pytest.fixture
def cluster(tmp_path):
    with Daemons(tmp_path) as daemons:
        scheduler = daemons.scheduler()
        until(lambda: os.path.exists(daemons.file))
        session = Session(str(daemons.file))
        yield daemons, scheduler, session
        session.close()


def test_waiting_ends_when_the_workers_have_joined(cluster):
    daemons, _, session = cluster
    daemons.worker()
    session.check("session_wait_for_workers", session, 1, int(PATIENCE * 1000))
    with pytest.raises(LibraryError, match=r"ETIMEOUT wait_for_workers: only 1 of 3 workers"):
        session.check("session_wait_for_workers", session, 3, 50)
    daemons.worker()
    daemons.worker()
    session.check("session_wait_for_workers", session, 3, int(PATIENCE * 1000))
    session.check("session_wait_for_workers", session, 3, 0)
    assert len(daemons.status()["workers"]) == 3


def test_waiting_without_a_limit_ends_with_the_scheduler(cluster):
    _, scheduler, session = cluster
    with concurrent.futures.ThreadPoolExecutor() as pool:
        waiting = pool.submit(session.check, "session_wait_for_workers", session, 1, -1)
        scheduler.kill()
        with pytest.raises(LibraryError, match="TESS_ECONNECT"):
            waiting.result(PATIENCE)


def test_an_embedded_session_is_one_worker():
    session = Session()
    session.check("session_wait_for_workers", session, 1, 0)
    for count in 0, 2:
        with pytest.raises(LibraryError, match="TESS_EINVAL wait_for_workers"):
            session.check("session_wait_for_workers", session, count, -1)
    session.close()


def test_a_function_without_a_name_is_refused_with_the_alternative(cluster):
    *_, session = cluster
    run = ctypes.CFUNCTYPE(ctypes.c_int, ctypes.c_void_p)(lambda task: 0)
    apply = Apply(call("session_function", session, run, None, 0, result=ctypes.c_char_p))
    mapped = call("map_blocks", ctypes.byref(apply), ctypes.byref(session.array([1.0])), 1)
    assert "map_blocks" in (message := text("array_error", mapped))
    assert "TESS_MODULE()" in message


def draw(session):
    """A source of fused programs, plus a distribution that is a function on chunks."""
    grid = session, Shape(1, (1000,)), Chunks(1, (300,))
    numbers = ctypes.c_double(2), ctypes.c_double(3)
    return call(
        "add", call("random_normal", *grid, *numbers), call("random_gamma", *grid, *numbers)
    )


def test_seeds_draw_the_same_numbers_on_workers(cluster):
    daemons, _, session = cluster
    daemons.worker()
    daemons.worker()
    seed, out, prepared = np.zeros((), "u8"), np.zeros(1000), Handle()
    placeholder = call("random_seed_placeholder", session)
    session.check("prepare", ctypes.byref(draw(session)), 1, ctypes.byref(prepared))
    session.check("prepared_bind_input", prepared, placeholder, seed, seed.nbytes)
    session.check("prepared_bind_output", prepared, 0, out, out.nbytes)
    embedded = Session()
    for value in 5, 6, 6:
        seed[...] = value
        session.check("prepared_run", prepared)
        call("random_seed", embedded, value, 0, result=None)
        np.testing.assert_array_equal(out, embedded.compute("positive", draw(embedded)))
    embedded.close()
