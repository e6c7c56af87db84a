# SPDX-License-Identifier: Apache-2.0
"""With the setting persist.wait false, `persist` returns at once and computes in the background."""

import os
import pickle
import signal
import threading
import time
from concurrent.futures import CancelledError

import numpy as np
import pytest
import tessera
import tessera.array as da
import xarray as xr
from daemons import PATIENCE, until
from numpy.testing import assert_array_equal
from tessera.distributed import Client, futures_of, progress, wait
from test_served import output

DATA = np.arange(12.0).reshape(4, 3)


def is_late(values, timeout):
    """Whether none of the values is finished in time."""
    try:
        wait(values, timeout, "FIRST_COMPLETED")
    except TimeoutError:
        return True
    return False


@pytest.fixture(autouse=True)
def _at_once():
    with tessera.config.set({"persist.wait": False}):
        yield


@pytest.fixture
def gate(tmp_path):
    """A function that leaves a mark, and returns its argument after `gate.open()`."""
    go, marks = tmp_path / "go", tmp_path / "marks"
    marks.mkdir()

    def passed(value, seconds=0):
        (marks / os.urandom(8).hex()).touch()
        end = time.monotonic() + 120
        while not go.exists() and time.monotonic() < end:
            time.sleep(0.005)
        time.sleep(seconds)
        return value

    passed.open, passed.count = go.touch, lambda: len(os.listdir(marks))
    yield passed
    go.touch()


def gated(gate, values=DATA, chunks=2, **keywords):
    return da.from_array(values, chunks).map_blocks(gate, meta=values[:0], **keywords)


def have_ended():
    return all(one.name != "tessera-persist" for one in threading.enumerate())


def test_an_array_is_usable_before_it_is_computed(anywhere, gate, capsys):
    x = gated(gate).persist()
    until(gate.count)
    y = (x - x.mean(axis=0))[1:].persist()
    assert (x.shape, x.chunks, x.dtype, y.shape) == ((4, 3), ((2, 2), (2, 1)), float, (3, 3))
    assert "shape=(4, 3)" in repr(x) and x._repr_html_() and (da.ones(3) + 1).name
    assert is_late([x, y], 0.01)
    gate.open()
    progress(x, y)
    assert "100% Completed" in capsys.readouterr().out and not wait([x, y], 0).not_done
    assert_array_equal(y, (DATA - DATA.mean(axis=0))[1:])
    assert_array_equal(pickle.loads(pickle.dumps(x)), DATA)
    assert gate.count() == 4


def test_all_kinds_of_objects_share_one_compute(anywhere, gate):
    x = gated(gate)
    given = {
        "masked": da.ma.masked_less(x, 3),
        "selection": x[x > 8],
        "objects": x.astype(object),
        "times": x.astype("i8").astype("m8[s]"),
        "labelled": xr.DataArray(x + 1),
        "call": tessera.delayed(np.sum)(x),
    }
    (held,) = tessera.persist(given)
    x[...] = 0
    assert is_late(held, 0)
    gate.open()
    (found,) = tessera.compute(held)
    assert found["masked"].tolist() == np.ma.masked_less(DATA, 3).tolist()
    assert found["selection"].tolist() == [9, 10, 11] and found["call"] == DATA.sum()
    assert found["objects"].dtype == object and found["objects"].tolist() == DATA.tolist()
    assert_array_equal(found["times"], DATA.astype("i8").astype("m8[s]"))
    assert_array_equal(found["labelled"], DATA + 1)
    assert gate.count() == 4


USES = {
    "closure": lambda x, _: da.zeros(8, chunks=1).map_blocks(
        lambda block: block + x.sum().compute(), meta=np.empty(0)
    ),
    "argument": lambda _, call: da.zeros(8, chunks=1).map_blocks(np.add, call, meta=np.empty(0)),
    "source": lambda _, call: da.stack(
        [da.from_delayed(call + 0 * i, (), float) for i in range(8)]
    ),
}


@pytest.mark.parametrize("name", USES)
def test_functions_that_use_a_result_leave_the_threads_to_the_persist(anywhere, gate, name):
    x = gated(gate).persist()
    call = tessera.delayed(np.sum)(x + 0).persist()
    threading.Timer(0.05, gate.open).start()
    assert_array_equal(USES[name](x, call), np.full(8, DATA.sum()))


def test_a_function_cannot_wait_for_a_result_that_is_hidden(monkeypatch):
    call = tessera.delayed((go := threading.Event()).wait)(PATIENCE).persist()
    monkeypatch.setattr(np, "hidden", call, raising=False)  # libraries are not searched

    with pytest.raises(RuntimeError, match=r"call wait\(\)"):
        gated(lambda block: block * np.hidden.compute()).compute()
    go.set()


def test_an_interrupt_ends_only_the_wait(gate):
    held = tessera.delayed(gate)(2).persist()
    usual = signal.signal(signal.SIGINT, signal.default_int_handler)
    with pytest.raises(KeyboardInterrupt):
        threading.Timer(0.1, os.kill, (os.getpid(), signal.SIGINT)).start()
        (held + 1).compute()
    signal.signal(signal.SIGINT, usual)
    assert is_late(held, 0)
    gate.open()
    assert held.compute() == 2


@pytest.mark.parametrize("kind", ["array", "call"])
def test_an_error_is_raised_by_each_use(anywhere, kind, caplog):
    lazy = gated(lambda block: {}["absent"]) if kind == "array" else tessera.delayed({}.pop)(1)
    held = lazy.persist()
    (future,) = wait(held, PATIENCE).done
    assert future.status == "error" and "KeyError" in caplog.text
    for use in (future.result, held.compute, (held + 1).compute):
        with pytest.raises(KeyError):
            use()


def test_the_work_lasts_as_long_as_something_needs_it(anywhere, gate):
    x = gated(gate, np.ones(1000), 1, seconds=0.01).persist()
    total = x.sum()
    del x
    until(gate.count)
    assert is_late(total, 0.25) and not have_ended()
    del total
    gate.open()
    until(have_ended)
    assert gate.count() < 1000


def test_a_client_follows_the_chunks(cluster, gate):
    with Client(cluster, timeout=PATIENCE, allow_pickle=True) as client:
        x = client.persist(gated(gate))
        chunks, total = futures_of(x), client.compute(x.sum())
        assert [one.status for one in chunks] == ["pending"] * 4
        first = client.submit(np.sum, chunks[0])
        gate.open()
        assert (total.result(), first.result()) == (DATA.sum(), DATA[:2, :2].sum())
        assert_array_equal(client.gather(chunks)[3], DATA[2:, 2:])
        assert all(client.who_has(futures_of(x)).values())
        assert client.submit(lambda x: x.max().compute(), x).result() == 11


def test_calls_on_the_workers_are_not_waited_for(cluster, gate):
    with Client(cluster, timeout=PATIENCE, allow_pickle=True) as client:
        later = client.compute(tessera.delayed(gate)(2).persist() + 1)
        gate.open()
        assert later.result() == 3


def test_cancelling_and_closing_stop_the_work(cluster, gate):
    with Client(cluster, timeout=PATIENCE) as client:
        x, y = (gated(gate, np.full(1000, n), 1, seconds=0.01).persist() for n in (1, 2))
        client.cancel(x)
        with pytest.raises(CancelledError):
            x.compute()
        gate.open()
    with pytest.raises(CancelledError):
        y.compute()
    assert have_ended() and gate.count() < 1000


def test_the_synchronous_scheduler_still_waits():
    threads = set()
    x = gated(lambda block: threads.add(threading.get_ident()) or block).persist(scheduler="sync")
    assert threads == {threading.get_ident()} and not wait(x, 0).not_done


def test_a_wrong_setting():
    with tessera.config.set({"persist.wait": "no"}), pytest.raises(ValueError, match="True or"):
        da.ones(2).persist()


@pytest.mark.thorough
def test_the_program_does_not_wait_for_it_at_exit():
    code = """import time, tessera.array as da, tessera.config
tessera.config.set({"persist.wait": False})
x = da.ones(10**5, chunks=1).map_blocks(lambda b: time.sleep(0.05) or b, dtype=float).persist()"""
    assert output("-c", code) == ""
