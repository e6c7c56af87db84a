# SPDX-License-Identifier: Apache-2.0
"""A keyword argument has its effect, or the caller is told that it has none."""

import itertools
import os
import signal
import threading

import numpy as np
import pytest
import tessera
import tessera.array as da
from numpy.testing import assert_array_equal as same
from tessera import delayed
from tessera.distributed import Client

pytestmark = pytest.mark.filterwarnings("error::UserWarning")

DATA = np.arange(24).reshape(2, 3, 4)


def thread_of(block=None):
    return np.full(np.shape(block), threading.get_ident())


def threads(**options):
    """The threads on which functions on chunks and delayed calls run."""
    x = da.zeros(8, chunks=1).map_blocks(thread_of, dtype="u8")
    blocks, calls = tessera.compute(x, [delayed(thread_of)() for _ in range(4)], **options)
    return {*blocks.tolist(), *map(int, calls), *x.persist(**options).compute().tolist()}


@pytest.mark.parametrize("name", ["synchronous", "sync", "single-threaded"])
def test_the_synchronous_scheduler_runs_functions_on_the_calling_thread(name):
    assert threads(scheduler=name) == {threading.get_ident()}
    with tessera.config.set(scheduler=name):
        assert threads() == {threading.get_ident()}
    assert threads() != {threading.get_ident()}


def test_the_synchronous_scheduler_ends_at_an_error_or_interrupt():
    x = da.ones(50, chunks=1)
    with pytest.raises(ZeroDivisionError):
        x.map_blocks(lambda block: 1 // 0, dtype=int).compute(scheduler="sync")
    with pytest.raises(KeyboardInterrupt):
        x.map_blocks(lambda _: signal.raise_signal(signal.SIGINT), dtype=int).compute(
            scheduler="sync"
        )
    nested = x.map_blocks(lambda block: (da.from_array(block) * 2).compute(), dtype=float)
    assert nested.sum().compute(scheduler="sync") == 100


def test_num_workers_limits_python_functions():
    lock = threading.Lock()

    def is_alone(block):
        if not lock.acquire(blocking=False):
            return 0 * block
        threading.Event().wait(0.002)
        lock.release()
        return block

    x = da.ones(30, chunks=1).map_blocks(is_alone, dtype=float)
    found = tessera.compute(x, [delayed(is_alone)(1) for _ in range(30)], num_workers=1)
    assert np.all(found)
    meeting = threading.Barrier(5, timeout=60)
    assert sorted(tessera.compute(*(delayed(meeting.wait)() for _ in range(5)), num_workers=5)) == [
        *range(5)
    ]


@pytest.mark.parametrize("run", [tessera.compute, tessera.persist])
def test_arrays_of_a_client_share_their_function_on_a_local_scheduler(cluster, run):
    calls, values = [], np.arange(7.0)
    with Client(cluster):
        x = da.from_array(values, 2).map_blocks(lambda b: calls.append(1) or b, meta=values[:0])
        made = run(x + 1, x.sum(), scheduler="threads")
        shifted, total = tessera.compute(*made, scheduler="threads")
    same(shifted, values + 1)
    assert (total, len(calls)) == (21, 4)


def test_a_local_scheduler_is_used_in_spite_of_a_client(cluster):
    with tessera.config.set(scheduler="threads"), Client(cluster, allow_pickle=False) as client:
        x = da.ones(2).map_blocks(lambda block: block * os.getpid())
        with pytest.raises(ValueError, match="lambda"):
            x.compute()
        same(x.compute(scheduler="threads"), os.getpid())
        with tessera.config.set(scheduler="synchronous"):
            same(x.compute(), os.getpid())
            with pytest.raises(ValueError, match="lambda"):
                x.compute(scheduler=client)
    with pytest.raises(RuntimeError, match="no Client"):
        x.compute(scheduler="distributed")


def test_equal_pure_calls_run_once():
    counter, x = itertools.count(), da.ones(3)
    impure = delayed(lambda *args, **keywords: next(counter))
    pure = delayed(pure=True)(lambda *args, **keywords: next(counter))

    def distinct(*calls):
        found = tessera.compute(*calls)
        assert len({call.key for call in calls}) == len(set(found))
        return len(set(found))

    arguments = [1, 1.0, True, "1", [1], (1,), np.ones(2), np.ones(3), x, x + 1, delayed(1), 2**99]
    assert distinct(*map(pure, arguments * 2)) == len(arguments)
    assert distinct(pure([np.ones(2)], k=1), pure([np.ones(2)], k=1), pure([np.ones(2)], k=2)) == 2
    assert distinct(impure(1), impure(1), pure(1, pure=False), pure(1, pure=False)) == 4
    assert distinct(impure(1, pure=True), impure(1, pure=True)) == 1
    with tessera.config.set(delayed_pure=True):
        assert distinct(impure(1), impure(1)) == 1
    named = delayed(abs)(-2, dask_key_name="two")
    assert (named.key, named.compute()) == ("two", 2)


@pytest.mark.parametrize(
    "make",
    [
        lambda xp: xp.zeros((2, 3), order="F"),
        lambda xp: xp.full((2, 3), 4, order="F"),
        lambda xp: xp.ones_like(xp.asarray(DATA), order="F"),
        lambda xp: xp.asarray(DATA, order="F"),
        lambda xp: xp.array(DATA, order="F").astype(float),
        lambda xp: xp.asarray(DATA).astype("f4", order="F"),
        lambda xp: xp.asarray(DATA).copy("F"),
    ],
)
def test_fortran_order_is_kept(make, anywhere):
    x, want = make(da), make(np)
    for found in (x.compute(), tessera.compute([x])[0][0], x.persist().compute()):
        same(found, want, strict=True)
        assert found.flags.f_contiguous
    for order in "CFAKf":
        same(x.ravel(order).compute(), want.ravel(order))
    assert x.copy().compute().flags.c_contiguous


def test_an_order_that_cannot_be_known_is_refused():
    with pytest.raises(ValueError, match="order='K' needs a memory layout"):
        da.from_array(DATA).T.ravel("K")
    for call in (lambda: da.ones(2, order="X"), lambda: da.unravel_index([1], (2, 2), order="K")):
        with pytest.raises(ValueError, match="order"):
            tessera.compute(call())


@pytest.mark.parametrize(
    "call",
    [
        lambda **k: da.from_array(DATA, inline_array=True, **k),
        lambda **k: da.asarray(DATA, **k),
        lambda **k: da.zeros(2, name="zeros", **k),
        lambda **k: da.ones(2, **k),
        lambda **k: da.empty(2, **k),
        lambda **k: da.full(2, 1, **k),
        lambda **k: da.arange(2, **k),
        lambda **k: da.meshgrid([1], **k),
        lambda **k: da.reshape(DATA, -1, limit=9, **k),
        lambda **k: da.unify_chunks(da.ones(2), "i", **k),
        lambda **k: da.store(da.ones(2), np.ones(2), **k),
        lambda **k: da.fft.fft_wrap(np.fft.fft, **k),
        lambda **k: delayed(abs, **k),
    ],
)
def test_an_unknown_keyword_is_named_at_the_callers_line(call):
    call()
    with pytest.warns(UserWarning, match="'chunk' is not supported") as caught:
        call(chunk=2)
    assert [warning.filename for warning in caught] == [__file__]


@pytest.mark.parametrize(
    "option", [{"scheduler": "ray"}, {"pool": object()}, {"initializer": print}]
)
def test_an_option_of_compute_without_effect_is_named(option):
    with pytest.warns(UserWarning, match=next(iter(option))):
        assert da.ones(2).sum().compute(**option) == 2
