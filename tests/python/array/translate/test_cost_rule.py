# SPDX-License-Identifier: Apache-2.0
"""Which functions are worth translating. `tessera-bench run translation-cost` measures the effect."""

import sys
import threading

import cloudpickle
import numpy as np
import pytest
import tessera
import tessera.array as da
from calling import LOCAL
from daemons import PATIENCE, Daemons
from numpy.testing import assert_allclose, assert_array_equal
from scipy import ndimage, signal, stats
from tessera.array._translate import budget, expansion
from tessera.diagnostics import profile
from tessera.distributed import Client
from test_translation import by_chunks, is_translated, remarks

cloudpickle.register_pickle_by_value(sys.modules[__name__])

META = np.empty((0, 0))
VALUES = np.random.default_rng(0).random((300, 300))
DRAWS = np.random.default_rng(0).integers(0, 60, (500, 60))


def guarded(block):
    if not block.any():
        return block
    return ndimage.median_filter(block, 3)


def converging(block):
    for _ in range(20):
        block = np.sin(block)
        if block.max() < 0.5:
            break
    return block


def recurrence(block):
    block = block.copy()
    for i in range(1, 30):
        block[i] += block[i - 1]
    return block


def jacobi(u):
    new = u.copy()
    new[1:-1, 1:-1] = (u[2:, 1:-1] + u[:-2, 1:-1] + u[1:-1, 2:] + u[1:-1, :-2]) / 4
    return new


def upper_limit(series):
    return np.percentile(series[DRAWS].mean(axis=1), 95)


@pytest.mark.parametrize(
    ("function", "reason"),
    [(guarded, "in a branch"), (converging, "in a branch"), (recurrence, "slower in the engine")],
)
def test_work_that_python_avoids_is_declined_at_any_size(function, reason):
    x = da.ones((40_000, 40_000), chunks=1000).map_blocks(function, meta=META)
    assert reason in remarks(x)[0]
    with tessera.config.set({"optimization.translate": "always"}):
        assert is_translated(x)


@pytest.mark.parametrize(
    "work",
    [
        lambda y: signal.welch(y)[1].max(),
        lambda y: signal.sosfiltfilt(signal.butter(4, 0.1, output="sos"), y).std(),
        lambda y: stats.spearmanr(np.arange(len(y)), y).statistic,
    ],
)
def test_a_guard_in_each_series_does_not_forfeit_a_large_gain(work):
    def guarded_series(y):
        return np.nan if np.isnan(y).any() else work(y)

    x = da.ones((10_000, 1460), chunks=(1000, -1))
    assert is_translated(
        da.apply_gufunc(guarded_series, "(t)->()", x, vectorize=True, output_dtypes=float)
    )


def test_a_table_that_far_exceeds_the_data_is_not_copied():
    table = np.arange(2e6)
    x = da.from_array(VALUES, chunks=100).map_blocks(
        lambda b: np.interp(b, table, table), meta=META
    )
    assert "so little data" in remarks(x)[0] and __file__ in remarks(x)[0]


def test_a_branch_between_equal_amounts_of_work_is_translated():
    x = da.ones((4000, 4000), chunks=1000)
    assert is_translated(x.map_blocks(lambda b: b / 255 if b.max() > 1 else 2 * b, meta=META))


@pytest.mark.parametrize(
    ("function", "ndim"), [(jacobi, 2), (lambda b: ndimage.gaussian_laplace(b, 1), 3)]
)
def test_only_enough_data_pays_for_the_edges_of_a_stencil(function, ndim):
    def applied(length, chunk):
        x = da.ones((length,) * ndim, chunks=chunk)
        return x.map_overlap(function, depth=4, boundary="none", meta=np.empty((0,) * ndim))

    assert "so little data" in remarks(applied(45, 15))[0]
    assert is_translated(applied(1280, 64))


def test_the_decision_does_not_depend_on_threads_or_earlier_attempts():
    def decisions():
        arrays = (da.ones((n, n), chunks=n // 3) for n in (30, 90, 300, 900, 3000))
        return [is_translated(x.map_overlap(jacobi, 1, "none", meta=META)) for x in arrays]

    first = decisions()
    assert set(first) == {False, True} and decisions() == first
    with Client(n_workers=1, threads_per_worker=3, **LOCAL):
        assert decisions() == first


def test_large_intermediate_arrays_are_computed_in_batches_or_declined():
    def relative(block):
        return block / np.apply_along_axis(upper_limit, 1, block).max()

    def limits(chunks):
        x = da.from_array(values, chunks=chunks)
        return da.apply_gufunc(upper_limit, "(t)->()", x, vectorize=True, output_dtypes=float)

    values = VALUES.reshape(-1, 60)[:501]
    for x in limits((300, -1)), limits(-1):
        assert is_translated(x)
        assert_allclose(x.compute(), list(map(upper_limit, values)))
        assert max(row.tasks for row in profile().rows) >= 501 * DRAWS.nbytes / 10e6
    y = da.ones((2000, 60), chunks=1000).map_blocks(relative, meta=META)
    assert "far exceed its chunk" in remarks(y)[0]


@pytest.mark.parametrize("mode", ["reflect", "constant", "wrap"])
@pytest.mark.parametrize(
    ("shape", "chunks", "dtype"),
    [((2048, 2048), -1, "f4"), ((3000, 5001), (3000, 2600), "u2"), ((130, 150, 140), -1, "f8")],
)
def test_a_filter_that_pads_a_large_chunk_along_all_axes_is_translated(shape, chunks, dtype, mode):
    def median(block):
        return ndimage.median_filter(block, 3, mode=mode)

    values = (1000 * np.random.default_rng(0).random(shape, "f4")).astype(dtype)
    x = da.from_array(values, chunks=chunks)
    y = x.map_blocks(median, meta=np.empty((0,) * x.ndim, dtype))
    assert is_translated(y), remarks(y)
    result, block = y.compute(), values[..., : x.chunks[-1][0]]
    ends = np.concatenate([block[:5], block[-5:]])  # the filter of a whole block would be slow
    expected = median(ends)
    assert_array_equal(result[:4, ..., : block.shape[-1]], expected[:4])
    assert_array_equal(result[-4:, ..., : block.shape[-1]], expected[-4:])


@pytest.mark.parametrize("count", [2, 7, 25])
@pytest.mark.parametrize("depth", [0, 1])
def test_batches_do_not_change_what_a_chunk_is(count, depth, monkeypatch):
    def function(block):
        return (jacobi(block) if depth else np.sort([block, 1 - block], 0)[0]) / len(block)

    monkeypatch.setattr(expansion, "_decisions", {})
    monkeypatch.setattr(budget.Budget, "batch_count", lambda *_: count)
    x = da.from_array(values := VALUES[:30, :23], chunks=10)
    y = x.map_overlap(function, depth, "reflect", meta=META)
    assert is_translated(y)
    assert_allclose(y, by_chunks(function, x.chunks, values, depth=depth, boundary="reflect"))


@pytest.mark.parametrize("allows_pickle", [False, True])
def test_a_function_that_cannot_reach_the_workers_is_translated_at_any_cost(
    allows_pickle, tmp_path
):
    def locked(block, unused=threading.Lock()):  # noqa: B008
        return guarded(block)

    with Daemons(tmp_path) as daemons:
        daemons.scheduler()
        daemons.worker(*["--allow-pickle"] if allows_pickle else [])
        with Client(daemons.file, timeout=PATIENCE):
            x = da.from_array(VALUES, chunks=150)
            for function in guarded, locked:
                y = x.map_blocks(function, meta=META)
                assert is_translated(y) == (function is locked or not allows_pickle)
                assert_allclose(y, by_chunks(guarded, x.chunks, VALUES))


def test_a_slice_does_not_skip_an_error_in_another_batch_of_its_chunk(monkeypatch):
    monkeypatch.setattr(budget.Budget, "batch_count", lambda *_: 4)
    x = da.arange(16, chunks=8).map_blocks(lambda b: np.arange(7.0)[b], meta=np.empty(0))
    assert is_translated(x)
    with pytest.raises(IndexError):
        x[:1].compute()
