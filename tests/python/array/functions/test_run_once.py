# SPDX-License-Identifier: Apache-2.0
"""A Python function runs once for each chunk in a compute, whatever its sizes or declarations are.

This file also runs under `python -m tessera`, where a compute widens a declared dtype.
"""

import contextlib
import gc
import pickle
import sys
import threading
import time
from functools import partial

import cloudpickle
import numpy as np
import pytest
import scipy.sparse
import tessera
import tessera.array as da
import xarray as xr
from calling import LOCAL
from chunk_functions import masked_below, odd
from places import Source
from tessera._graph.cluster import queue_of
from tessera._graph.reuse import result_log
from tessera._graph.scheduling import scheduling_of
from tessera._util import mode
from tessera.array._functions import execution, sliced
from tessera.array._translate import expansion
from tessera.distributed import Client, LocalCluster

cloudpickle.register_pickle_by_value(sys.modules[__name__])

VALUES = np.array([1, 2, 3, 5, 2, 4, 6, 8, 7, 9, 30, 2])
INTEGERS = np.empty(0, np.int64)

pytestmark = pytest.mark.filterwarnings("error:compute")


@pytest.fixture(scope="module")
def workers():
    with LocalCluster(
        2, 1, python_modules=[odd.__code__.co_filename], dashboard_address=None
    ) as made:
        yield made


@pytest.fixture(params=["threads", "workers"])
def place(request):
    is_local = request.param == "threads"
    cluster = None if is_local else request.getfixturevalue("workers")
    with (
        contextlib.nullcontext()
        if is_local
        else Client(cluster, allow_pickle=True, timeout=LOCAL["timeout"])
    ):
        yield


def same(found, expected):
    assert np.asanyarray(found).tolist() == np.asanyarray(expected).tolist()
    assert found.dtype == expected.dtype


def in_blocks(log):
    return da.from_array(VALUES, 4).map_blocks(log, meta=INTEGERS)


def in_delayed_calls(log):
    calls = map(tessera.delayed(log), np.split(VALUES, 3))
    return da.concatenate([da.from_delayed(call, (4,), meta=INTEGERS) for call in calls])


def in_a_graph(log):
    graph = {("x", i): (log, part) for i, part in enumerate(np.split(VALUES, 3))}
    return da.Array(graph, "x", ((4, 4, 4),), meta=INTEGERS)


def in_a_source(log):
    def read(values, key):
        return log(values[key])

    return da.from_array(VALUES, 4, getitem=read, meta=INTEGERS)


SOURCES = [in_blocks, in_delayed_calls, in_a_graph, in_a_source]


def filtered(x):
    return x.map_blocks(odd, chunks=(np.nan,), meta=INTEGERS) if isinstance(x, da.Array) else odd(x)


UNSIZED = [
    lambda x: x[x > 2],
    lambda x: np.unique(x, return_counts=True)[1],
    lambda x: np.unique_inverse(x).inverse_indices,
    lambda x: np.setdiff1d(x, x[:5]),
    lambda x: np.argwhere(x > 4),
    lambda x: np.bincount(x),
    lambda x: np.sort(filtered(x)[::-1]),
    lambda x: np.unique(filtered(x[x > 1] + 1)),
]


@pytest.mark.sample(3)
@pytest.mark.parametrize("source", SOURCES)
def test_unknown_sizes_share_a_source_with_the_rest_of_the_compute(place, source, log):
    x = source(log)
    lazy = [work(x) for work in UNSIZED]
    assert log.count() == 0
    for turn in (1, 2):
        *found, whole, total = tessera.compute(*lazy, x, tessera.delayed(np.sum)(x))
        for one, work in zip(found, UNSIZED, strict=True):
            same(one, work(VALUES))
        assert (whole.tolist(), total, log.count()) == (VALUES.tolist(), VALUES.sum(), 3 * turn)


@pytest.mark.parametrize("work", UNSIZED)
def test_each_compute_finds_the_sizes_of_a_changed_source(work):
    source = Source(VALUES.copy())
    y = work(da.from_array(source, 5, copy=False))
    same(y.compute(), work(VALUES))
    source[:] = VALUES % 4
    same(y.persist().compute(), work(VALUES % 4))
    assert source.count == 2 * VALUES.size


def test_a_step_holds_only_the_chunks_that_the_compute_needs(log):
    x = in_blocks(log)
    found = tessera.compute(da.unique(x[:3]), x[4:6])
    assert ([one.tolist() for one in found], log.count()) == ([[1, 2, 3], [2, 4]], 2)


def test_a_large_file_is_read_twice_instead_of_being_held(monkeypatch):
    monkeypatch.setattr(sliced, "FILE_LIBRARIES", [Source.__module__])
    for limit, passes in ((VALUES.nbytes, 1), (VALUES.nbytes - 1, 2)):
        monkeypatch.setattr(sliced, "HELD_BYTES_MAX", limit)
        x = da.from_array(source := Source(VALUES), 4)
        same(x[x > 2].compute(), VALUES[VALUES > 2])
        assert source.count == passes * VALUES.size


@pytest.mark.parametrize("shape", [(0,), (0, 3)])
def test_a_filter_may_select_nothing(place, shape):
    x = da.ones((6, *shape[1:]), chunks=2)
    y = x.map_blocks(lambda block: block[:0], chunks=((np.nan,) * 3, *x.chunks[1:]), meta=x._meta)
    assert y.compute().shape == (y + 1).persist().shape == shape and y.sum().compute() == 0


def test_a_delayed_call_with_readers_before_and_after_a_step(place, log):
    labels = in_delayed_calls(log)
    parts = da.blockwise(np.negative, "i", labels, "i", meta=INTEGERS)
    total = da.from_delayed(sum(parts.to_delayed()), (4,), meta=INTEGERS)
    found = (total.sum() + da.bincount(labels)).compute()
    same(found, np.bincount(VALUES) - VALUES.sum())
    assert log.count() == 3


def test_arrays_of_one_pickle_share_their_functions(log):
    x = in_blocks(log)
    lazy = pickle.loads(cloudpickle.dumps([x + 1, da.ma.masked_less(x, 3)]))
    assert tessera.compute(*lazy)[1].count() == 8 and log.count() == 3


# Each changes only the last chunk, which the engine may reach after it has consumed the others.
MISFITS = {
    "mask": lambda block: np.ma.masked_equal(block, 30) if 30 in block else block,
    "shape": lambda block: block[block < 30],
    **dict.fromkeys(["dtype"] * mode.is_dask, lambda block: block / 4 if 30 in block else block),
}


def eagerly(function):
    parts = list(map(function, np.split(VALUES, 3)))
    return (np.ma if np.ma.isMaskedArray(parts[-1]) else np).concatenate(parts)


def noted(log, word, function, block):
    return log(function(block), word)


@pytest.mark.sample(5)
@pytest.mark.parametrize("misfit", MISFITS)
@pytest.mark.parametrize("source", SOURCES)
def test_a_false_declaration_repeats_no_function(place, source, misfit, log):
    y = source(log).map_blocks(partial(noted, log, "false", MISFITS[misfit]), meta=INTEGERS)
    z = (y + 1).map_blocks(partial(noted, log, "after", np.negative), meta=INTEGERS)
    expected = eagerly(MISFITS[misfit])
    runs = [
        lambda: same(z.sum().compute(), -(expected + 1).sum()),
        lambda: same(z.persist().compute(), -(expected + 1)),
        lambda: same(tessera.compute(y, z.to_delayed().tolist())[0], expected),
    ]
    for turn, run in enumerate(runs, 1):
        run()
        assert [log.count(word) for word in ("x", "false", "after")] == [3 * turn] * 3


@pytest.mark.parametrize("source", SOURCES)
def test_masked_arrays_without_gaps_repeat_no_function(place, source, log):
    y = source(log).map_blocks(partial(noted, log, "false", np.ma.masked_array), meta=INTEGERS)
    z = (y // (y % 2)).map_blocks(partial(noted, log, "after", np.negative), meta=INTEGERS)
    assert z.compute().tolist() == (-(np.ma.masked_array(VALUES) // (VALUES % 2))).tolist()
    assert [log.count(word) for word in ("x", "false", "after")] == [3] * 3


@pytest.mark.parametrize("misfit", MISFITS)
def test_false_declarations_of_many_delayed_values(place, misfit, log):
    call = tessera.delayed(partial(noted, log, "x", MISFITS[misfit]))
    parts = [da.from_delayed(call(VALUES[-4:] * 1), (4,), meta=INTEGERS) for _ in range(12)]
    found = da.concatenate([part * 1 for part in parts[:6]] + parts[6:]).sum().compute()
    assert (found, log.count()) == (12 * MISFITS[misfit](VALUES[-4:]).sum(), 12)


class Straggler:
    """Holds the first thread that calls `function`, as a busy machine might, until `release`."""

    def __init__(self, function):
        self._function, self._first = function, threading.Lock()
        self._released, self._returned = threading.Event(), threading.Event()

    def __call__(self, *args):
        if not self._first.acquire(blocking=False):
            return self._function(*args)
        try:
            self._released.wait(60)
            return self._function(*args)
        finally:
            self._returned.set()

    def release(self):
        self._released.set()
        assert self._returned.wait(60)


def test_a_task_of_a_failed_attempt_starts_no_function_after_the_compute(log, monkeypatch):
    monkeypatch.setattr(execution, "_run", straggler := Straggler(execution._run))
    x = da.arange(2**21, chunks=2**20).map_blocks(
        lambda block: np.ma.masked_equal(log(block) % 2, 0), meta=INTEGERS
    )
    assert da.ma.count(x).compute() == 2**20
    straggler.release()
    assert log.count() == 2


def test_a_task_of_a_failed_attempt_does_not_fail_the_next(log, monkeypatch):
    monkeypatch.setattr(execution, "_note_misfit", straggler := Straggler(execution._note_misfit))
    taken = result_log.ResultLog.taken
    monkeypatch.setattr(
        result_log.ResultLog, "taken", lambda self: (taken(self), straggler.release())[0]
    )
    x = da.arange(2**22, chunks=2**20).map_blocks(
        lambda block: np.ma.masked_equal(log(block) % 2, 0), meta=INTEGERS
    )
    assert (da.ma.count(x).compute(), log.count()) == (2**21, 4)


def test_a_function_that_is_running_finishes_before_the_next_attempt(log):
    both = threading.Barrier(2, timeout=60)

    def work(block):
        both.wait()
        time.sleep(0.7 if block[0] else 0)  # longer than a function may outlive its compute
        return np.ma.masked_equal(log(block), 0)

    x = da.arange(2**21, chunks=2**20).map_blocks(work, meta=INTEGERS)
    assert da.ma.count(x).compute() == 2**21 - 1 and log.count() == 2


def test_a_function_may_reuse_its_buffer():
    buffer = np.zeros(4, np.int64)

    def work(block):
        buffer[:] = block
        return buffer

    y = da.from_array(VALUES, 4).map_blocks(work, meta=INTEGERS) * 2 // 2
    same(
        y.map_blocks(MISFITS["mask"], meta=INTEGERS).compute(scheduler="sync"),
        eagerly(MISFITS["mask"]),
    )


def test_a_late_misfit_in_a_large_array_is_reported(monkeypatch):
    monkeypatch.setattr(result_log, "SMALL_BYTES", 0)
    x = da.arange(4000, chunks=100).map_blocks(np.ma.masked_equal, 3999, meta=INTEGERS)
    with pytest.warns(UserWarning, match="second time.*pass meta="):
        assert x.sum().compute(num_workers=1) == sum(range(3999))


def test_an_early_misfit_in_a_large_array_repeats_nothing(monkeypatch, log):
    monkeypatch.setattr(result_log, "SMALL_BYTES", 0)
    x = da.arange(4000, chunks=100).map_blocks(log, meta=INTEGERS)
    y = x.map_blocks(lambda block: np.ma.masked_where(block % 2, block), meta=INTEGERS)
    assert (y.sum().compute(), log.count()) == (sum(range(0, 4000, 2)), 40)


def test_workers_without_pickle_recover_too():
    options = {"python_modules": [odd.__code__.co_filename], "allow_pickle": False}
    with Client(n_workers=1, threads_per_worker=1, **options, **LOCAL):
        x = da.from_array(VALUES, 4)
        same(filtered(x).compute(), odd(VALUES))
        with pytest.warns(UserWarning, match="second time"):
            assert x.map_blocks(masked_below, 3, meta=INTEGERS).sum().compute() == 72


def test_undeclared_types_reach_later_functions(place, log):
    x = da.ones((4, 2), chunks=2).map_blocks(
        partial(noted, log, "x", scipy.sparse.csr_array), meta=np.empty((0, 0))
    )
    dense = x.map_blocks(lambda block: block.toarray(), meta=np.empty((0, 0)))
    assert (dense.sum().compute(), log.count()) == (8, 2)


def test_workers_may_be_slow_to_hand_over_their_results(workers):
    def slow(seconds):
        time.sleep(seconds)
        return "results"

    with Client(workers, allow_pickle=True, timeout=LOCAL["timeout"]):
        queue = queue_of(scheduling_of({}))
        assert queue.on_each_worker(LOCAL["timeout"], slow, 1.2) == ["results", "results"]
        assert queue.on_each_worker(0, slow, 0.5) == [None, None]


MASKED = np.ma.array([1.0, 2, 3, 4], mask=[1, 0, 0, 1], fill_value=-9)


class ArrayLike:
    """It has an attribute that NumPy takes for a mask."""

    _mask = None

    def __init__(self, values):
        self.values = values

    def __array__(self, dtype=None, copy=None):
        return self.values


@pytest.mark.parametrize("meta", [MASKED[:0], MASKED.data[:0]], ids=["declared", "undeclared"])
@pytest.mark.parametrize("wrap", [da.asarray, ArrayLike])
def test_the_mask_inside_a_result_is_kept(wrap, meta):
    y = da.from_array(MASKED, 2).map_blocks(wrap, meta=meta)
    for found in (y.compute(), da.concatenate([y]).persist().compute()):
        assert found.tolist() == MASKED.tolist()
    plain = da.arange(4.0, chunks=2).map_blocks(wrap, meta=meta)
    assert plain.compute().tolist() == [0, 1, 2, 3]


def test_an_undeclared_mask_keeps_its_fill_value(place):
    y = da.arange(4.0, chunks=2).map_blocks(np.ma.masked_values, 3.0, meta=np.empty(0))
    assert y.compute().fill_value == 3


def precise(block):
    return block + 1e8


SINGLE = np.empty(0, np.float32)
DECLARED_SINGLE = [
    lambda x: x.map_blocks(precise, dtype="f4"),
    lambda x: x.map_overlap(precise, 1, "reflect", meta=SINGLE),
    lambda x: da.apply_gufunc(precise, "()->()", x, output_dtypes="f4"),
    lambda x: da.apply_gufunc(lambda b: (b, precise(b)), "()->(),()", x, output_dtypes=[int, "f4"])[
        1
    ],
    lambda x: da.concatenate([da.from_delayed(b + 1e8, (4,), "f4") for b in x.to_delayed()]),
    lambda x: da.Array(
        {("y", i): precise(b) for i, b in enumerate(np.split(VALUES, 3))}, "y", x.chunks, "f4"
    ),
    lambda x: xr.DataArray(x).map_blocks(precise, template=xr.DataArray(x.astype("f4"))).data,
]


@pytest.mark.sample(5)
@pytest.mark.parametrize("make", DECLARED_SINGLE)
def test_doubles_are_rounded_to_a_declared_float32_unless_dask_keeps_them(place, make):
    y = make(da.from_array(VALUES, 4))
    expected = precise(VALUES).astype("f8" if mode.is_dask else "f4")
    assert y.dtype == np.float32
    same((y - 1e8)[::-1].compute(), (expected - 1e8)[::-1])
    same((y - 1e8).sum().compute(), (expected - 1e8).sum())


def test_a_write_and_an_operation_with_two_results_run_a_function_once(log):
    y = in_blocks(log).map_blocks(precise, meta=SINGLE)
    target, rounded = np.zeros(12, "f4"), precise(VALUES).astype("f4")
    y.store(target)
    same(target, rounded)
    whole, integral = tessera.compute(y, da.modf(y)[1])
    same(integral, np.modf(precise(VALUES) if mode.is_dask else rounded)[1])
    same(whole, precise(VALUES) if mode.is_dask else rounded)
    assert log.count() == 6


@pytest.mark.parametrize("call", [np.diff, np.sort, np.median, lambda y: np.outer(y, y - 1e8)])
def test_routines_get_the_corrected_dtype(call, log):
    found = call(in_blocks(log).map_blocks(precise, meta=SINGLE)).compute()
    same(found, call(precise(VALUES).astype("f8" if mode.is_dask else "f4")))
    assert log.count() == 3


@pytest.mark.parametrize(("made", "declared"), [("i8", "u1"), ("f8", "i1"), ("i2", "?")])
def test_values_that_fit_keep_their_dtype_in_dask_mode(place, made, declared):
    y = da.from_array(VALUES % 2, 4).map_blocks(lambda b: b.astype(made), dtype=declared)
    values = (VALUES % 2).astype(made if mode.is_dask else declared)
    same(((y + y) * 100 - 3).compute(), (values + values) * 100 - 3)


def test_large_integers_are_not_rounded_to_a_declared_float(log):
    y = in_blocks(log).map_blocks(np.add, 2**60, dtype=float)
    with contextlib.nullcontext() if mode.is_dask else pytest.raises(TypeError, match="not fit"):
        same(y.compute(), VALUES + 2**60)
        assert log.count() == 3


LEFT = np.ma.masked_equal(VALUES, 30)
SELECTED = LEFT[VALUES > 2 if mode.is_dask else (LEFT > 2).filled(False)]


@pytest.mark.parametrize(
    ("call", "expected"),
    [
        (lambda y: y[y > 2], SELECTED),
        (lambda y: y[y > 2].sum(), SELECTED.sum()),
        (lambda y: y[y > 2].persist(), SELECTED),
        (da.unique, np.ma.unique(LEFT)),
        (lambda y: y.dot(y), (LEFT * LEFT).sum()),
        (lambda y: da.tensordot(y, y, 1), (LEFT * LEFT).sum()),
        (da.diff, np.ma.diff(LEFT)),
    ],
)
def test_operations_after_an_undeclared_mask(place, call, expected, log):
    y = da.from_array(VALUES, 4).map_blocks(
        partial(noted, log, "x", lambda b: np.ma.masked_equal(b, 30)), meta=INTEGERS
    )
    same(call(y).compute(), expected)
    assert log.count() == 3


@pytest.mark.parametrize(
    "hide", [lambda s: da.ma.masked_less(s, 4), lambda s: da.ma.masked_where(s < 4, s)]
)
def test_masking_a_selection_computes_nothing(place, hide, log):
    y = in_blocks(log)
    hidden = hide(y[y > 1])
    assert log.count() == 0
    same(tessera.compute(hidden, y)[0], np.ma.masked_less(VALUES[VALUES > 1], 4))
    assert log.count() == 3


@pytest.mark.parametrize("is_hard", [False, True])
@pytest.mark.parametrize(
    "call",
    [
        lambda m: m.sum(),
        lambda m: m.mean(axis=0),
        lambda m: m.cumsum(0),
        lambda m: m[1:6][::-1] + 1,
        lambda m: m[m.data < 9].max(),
        lambda m: m[:, None].T,
    ],
)
def test_operations_on_a_masked_selection_compute_nothing(place, call, is_hard, log):
    y, values = in_blocks(log), VALUES[VALUES > 1]
    lazy = call(da.ma.masked_array(s := y[y > 1], s == 5, -1, hard_mask=is_hard))
    assert log.count() == 0
    same(tessera.compute(lazy, y)[0], call(np.ma.masked_array(values, values == 5)))
    assert log.count() == 3


@pytest.mark.parametrize(
    "run",
    [
        lambda x: x.map_blocks(odd).persist(),
        lambda x: da.unique(x.map_blocks(odd)).compute(),
        lambda x: x.map_blocks(np.ma.masked_equal, 2, meta=INTEGERS).sum().compute(),
    ],
)
def test_a_compute_leaves_no_array_to_the_garbage_collector(run):
    def arrays():
        return [x for x in gc.get_objects() if isinstance(x, da.Array)]

    expansion._decisions.clear()  # so that the function is followed, whichever tests ran before
    for _ in range(4):  # without the GIL, what another thread made waits for the next collection
        gc.collect()
    gc.disable()
    try:
        before = arrays()  # which keeps those of earlier tests from being freed meanwhile
        run(da.from_array(VALUES, 4).persist())
        assert len(arrays()) == len(before)
    finally:
        gc.enable()


def test_equal_calls_with_one_name_run_once(log):
    call = partial(tessera.delayed(partial(noted, log, "x", abs)), dask_key_name="same")
    assert tessera.compute(call(-1), call(-1), call(-2)) == (1, 1, 2)
    assert log.count() == 2


def test_a_write_recovers_from_an_undeclared_mask(place, log, tmp_path):
    y = in_blocks(log).map_blocks(MISFITS["mask"], meta=INTEGERS)
    expected, target = eagerly(MISFITS["mask"]), np.ma.zeros(12, np.int64)
    y.store(target)
    same(target, expected)
    y.map_blocks(np.ma.filled, -1, meta=INTEGERS).to_zarr(tmp_path / "y")
    same(da.from_zarr(tmp_path / "y").compute(), expected.filled(-1))
    assert log.count() == 6


def test_an_undeclared_mask_may_be_hard():
    def hardened(block):
        return np.ma.array(block, mask=block % 5 == 1, hard_mask=True)

    x = da.arange(6, chunks=3).map_blocks(hardened, meta=INTEGERS)
    x[...] = 9
    assert x.compute().tolist() == [9, None, 9, 9, 9, 9]
