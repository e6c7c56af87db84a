# SPDX-License-Identifier: Apache-2.0
"""Calls on arrays of unknown size read nothing until they are computed."""

import pickle
import threading

import numpy as np
import pytest
import tessera
import tessera.array as da
from chunk_functions import every_other_row, odd
from places import Source
from tessera.array._functions import stand_ins
from tessera.array._functions.layouts import declared_chunks, declared_shape
from tessera.distributed import Client

GRID = np.random.default_rng(0).permutation(36).reshape(12, 3)
LINE = GRID.ravel()


def same(got, want):
    if isinstance(want, (tuple, list)):
        for pair in zip(got, want, strict=True):
            same(*pair)
    else:
        assert (got.shape, got.dtype) == (want.shape, want.dtype)
        np.testing.assert_allclose(got, want, atol=1e-9)


def counted(values=GRID):
    source = Source(values)
    return source, da.from_array(source, 4)


def assigned(y, key, value):
    y = y.copy()
    y[key] = value
    return y


ROWS = {
    "selection": lambda x: x[np.arange(12) % 2 + 0 * x[:, 0] == 0],
    "map_blocks": lambda x: x.map_blocks(every_other_row, chunks=(np.nan, 3), dtype=int),
    "from_delayed": lambda x: da.from_delayed(
        tessera.delayed(every_other_row)(x), (np.nan, 3), int
    ),
}
# Calls that NumPy can make too, with the shapes that are known without a compute.
CALLS = [
    (np.nanmean, ()),
    (lambda y: np.nanstd(y, 0), (3,)),
    (lambda y: np.median(y, 1), (None,)),
    (lambda y: y - y.mean(0, keepdims=True), (None, 3)),
    (lambda y: np.cov(y.T), (3, 3)),
    (lambda y: y.T @ y, (3, 3)),
    (lambda y: np.stack([y, 2 * y]), (2, None, 3)),
    (lambda y: y[:, [2, 0]], (None, 2)),
    (lambda y: y[:50], (None, 3)),
    (lambda y: y[:1], (None, 3)),
    (lambda y: y[10_000:], (None, 3)),
    (lambda y: y[-1], (3,)),
    (lambda y: y[y > 20], (None,)),
    (lambda y: np.sort(y, None).reshape(-1, 2), (None, 2)),
    (lambda y: np.convolve(y[:, 0], y[1:, 1], "valid"), (None,)),
    (lambda y: y[:, 0] @ np.arange(6), ()),
    (lambda y: np.histogram(y, 4)[0], (4,)),
    (lambda y: np.fft.rfft(y), (None, 2)),
    (lambda y: assigned(y, y > 9, np.nanmin(y)), (None, 3)),
    (lambda y: np.nanmax(y.astype("m8[s]"), 0).astype(int), (3,)),
    (lambda y: np.unique(y % 5, return_counts=True)[1], (None,)),
    (lambda y: np.argwhere(y > 9), (None, 2)),
]


@pytest.mark.sample(2)
@pytest.mark.parametrize("rows", ROWS.values(), ids=ROWS)
def test_calls_are_lazy_and_know_the_axes_that_do_not_depend_on_the_size(rows):
    for call, shape in CALLS:
        source, x = counted()
        made, want = call(rows(x)), call(GRID[::2])
        assert tuple(n if n == n else None for n in declared_shape(made)) == shape
        assert None in shape or made.shape == shape
        assert made.dtype == want.dtype and repr(made) and made._repr_html_() and made.name
        assert source.count == 0
        same(made.compute(), want)
        assert made.shape == want.shape == tuple(map(sum, made.chunks))


def test_recorded_calls_are_computed_together(anywhere):
    y = ROWS["selection"](da.from_array(GRID, 4))
    same(tessera.compute(*(call(y) for call, _ in CALLS)), [call(GRID[::2]) for call, _ in CALLS])


@pytest.mark.parametrize(
    "call",
    [
        lambda x: np.unique(x.ravel() % 7, True, True, True),
        lambda x: np.unique(x % 2, axis=0, return_counts=True),
        lambda x: np.union1d(x, x[0] / 2),
        lambda x: np.nonzero(x > 30),
        lambda x: np.argwhere(x > 30),
        lambda x: np.bincount(x[:, 0], x[:, 1], minlength=3),
        lambda x: np.compress(x[:, 0] > 9, x, 0),
    ],
)
def test_results_whose_size_depends_on_values_are_lazy(call):
    source, x = counted()
    made = call(x)
    assert source.count == 0
    same(tessera.compute(made)[0], call(GRID))


def test_known_answers_need_no_compute_and_the_others_get_one():
    source, x = counted()
    y = x[x[:, 0] > 9]
    centred = x - da.nanmean(y, axis=0)
    first, _, _ = y.T
    assert centred.chunks == x.chunks and centred.vindex[[1], [2]].shape == (1,)
    assert first.map_blocks(np.sin).numblocks == (3,)
    assert str(declared_chunks(y)) == "((nan, nan, nan), (3,))"
    assert declared_chunks(y[1:]) is None and source.count == 0
    assert len(first) == (GRID[:, 0] > 9).sum()


@pytest.mark.parametrize("limit", [9, 34, 99])
def test_the_chunks_of_a_selection_are_delayed_values(limit):
    source, x = counted(LINE)
    parts = x[x > limit].to_delayed()
    assert source.count == 0
    same(tessera.compute(*parts), [part[part > limit] for part in LINE.reshape(9, 4)])


def test_functions_of_unknown_size_can_follow_each_other():
    source, x = counted(LINE)
    y = x[x > 9].map_blocks(odd, chunks=(np.nan,), dtype=int)
    z = da.from_delayed(tessera.delayed(np.sort)(y), (np.nan,), int)
    total = da.blockwise(np.sum, "", z[:3], "i", concatenate=True, dtype=int)
    assert source.count == 0
    assert total.compute() == 11 + 13 + 15


def test_a_recorded_call_keeps_its_arguments_as_they_were():
    x = da.from_array(GRID, 4)
    y, weights, columns = x[x[:, 0] >= 0], np.ones(3), [0, 1]
    made = y @ weights, y[:, columns]
    y[:, 0], weights[0], columns[0] = 0, 5, 2
    same(tessera.compute(*made, y), [GRID @ np.ones(3), GRID[:, :2], GRID * [0, 1, 1]])


def test_out_is_assigned_lazily():
    source, x = counted(LINE)
    y = x[x > 9]
    out = da.cumsum(y)
    assert da.positive(y[::-1], out=out) is out and source.count == 0
    same(out.compute(), LINE[LINE > 9][::-1])


def test_different_calls_have_different_names():
    x = da.from_array(LINE, 4)
    y = x[x > 9][1:]
    made = [y, x[x > 8][1:], y[1:], y[2:], y - 1, 1 - y, y + 1, *da.unique(y, True)]
    assert len({one.name for one in made}) == len(made)
    assert (y - 1).name == (y - 1).name
    assert y.name == y.compute_chunk_sizes().name


def test_a_call_whose_form_depends_on_the_size_computes_it():
    x = da.from_array(LINE, 4)
    assert (x[x > 34].squeeze().ndim, x[x > 33].squeeze().ndim) == (0, 1)
    assert len(da.unstack(x[x > 32])) == 3 and da.shape(x[x > 31]) == (4,)
    assert x[x > 0].reshape(-1, 7).shape == (5, 7)


def test_errors_are_raised_as_soon_as_they_are_certain():
    source, x = counted(LINE)
    with pytest.raises(TypeError):
        (x[x > 9][1:] / 2) << 1
    unequal = x[x > 9] + x[x > 10]
    assert source.count == 0
    for _ in range(2):
        with pytest.raises(ValueError, match="broadcast"):
            unequal.compute()


def test_writes_and_pickles_get_the_real_array(tmp_path):
    x = da.from_array(LINE, 4)
    want, target = LINE - 22.5, np.zeros(36)
    made = [x - da.nanmean(x[x > 9]) for _ in range(4)]
    made[0].store(target)
    made[1].to_npy(tmp_path / "x.npy")
    made[2].to_zarr(tmp_path / "x.zarr")
    copies = tessera.compute(da.from_zarr(tmp_path / "x.zarr"), pickle.loads(pickle.dumps(made[3])))
    same([target, np.load(tmp_path / "x.npy"), *copies], [want] * 4)


def test_a_result_outlives_the_client_that_first_computed_it():
    made = da.unique(da.arange(20, chunks=4) % 3)
    with Client(n_workers=1, dashboard_address=None):
        same(made.compute(), np.arange(3))
    same(made.compute(), np.arange(3))


def test_a_chain_may_be_longer_than_the_recursion_limit():
    source, x = counted(LINE)
    total = da.nansum(x[x > 33])
    for _ in range(1100):
        total = total + 1
    assert source.count == 0 and total.compute() == 69 + 1100


@pytest.mark.parametrize("scheduler", ["threads", "synchronous"])
@pytest.mark.parametrize(
    "call", [lambda x: np.nanmean(x[x > 9]), np.unique, np.argwhere, np.bincount]
)
def test_a_task_that_all_chunks_read_does_not_run_for_each(call, scheduler):
    runs = []
    graph = {("line", i): (np.take, "all", i, 0) for i in range(12)}
    graph["all"] = (lambda: runs.append(1) or GRID,)
    made = call(da.Array(graph, "line", ((3,) * 12,), int))
    assert not runs
    with tessera.config.set(scheduler=scheduler):
        same(made.compute(), call(LINE))
    assert len(runs) == 1


@pytest.mark.parametrize("call", [np.unique, np.nanmean, np.bincount])
def test_the_scheduler_of_the_compute_also_finds_the_size(call):
    threads = set()
    x = da.from_array(LINE, 4).map_blocks(
        lambda block: threads.add(threading.current_thread()) or block, dtype=int
    )
    same(call(x[x > 9]).compute(scheduler="synchronous"), call(LINE[LINE > 9]))
    assert threads == {threading.current_thread()}


def test_a_loop_makes_the_trials_of_each_form_once(monkeypatch):
    def loop(xp, z, steps):
        c, seen = z / 3, xp.zeros(len(z), "u1")
        index = xp.arange(len(z))
        for step in range(steps):
            z = z * z
            xp.add(z, c, z)
            alive = abs(z) < 2 + step / 10
            seen[index[~alive]] = step
            z, c, index = z[alive], c[alive], index[alive]
        return z, seen, index

    trials = []
    trial = stand_ins._trial
    monkeypatch.setattr(stand_ins, "_trial", lambda *args: trials.append(0) or trial(*args))
    a = np.linspace(-2, 2, 101)
    loop(da, da.from_array(a, 40), 4)
    trials.clear()
    results = loop(da, da.from_array(a, 40), 12)
    assert not trials
    for got, wanted in zip(da.compute(*results), loop(np, a, 12), strict=True):
        np.testing.assert_array_equal(got, wanted, strict=True)


def test_calls_that_differ_in_a_dtype_or_an_unusual_number_have_their_own_trials():
    a = np.arange(10)
    for dtype in ("i8", "u1", "f4", "?"):
        x = da.from_array(a.astype(dtype), 4)
        pending, kept = x[x > 0][1:], a.astype(dtype)[a > 0][1:]
        for operate in (lambda v: v * 3, lambda v: v * 3.0, lambda v: v**2, lambda v: v[None, :2]):
            made, wanted = operate(pending), operate(kept)
            assert made.dtype == wanted.dtype
            np.testing.assert_array_equal(made.compute(), wanted, strict=True)
        if dtype == "u1":
            with pytest.raises(OverflowError):
                pending * 300


def test_a_chain_of_calls_keeps_only_the_arrays_that_can_be_asked_for():
    def chain():
        steps = [da.arange(40, chunks=7)]
        for step in range(12):
            steps.append(steps[-1][steps[-1] != step] + 0)
        return steps

    steps = chain()
    calls = [x._origin.step for x in steps[5:]]
    middle, last, unmade = steps[6].copy(), steps[-1], steps[8][::2]
    del steps
    same(last.compute(), np.arange(12, 40))
    assert [i for i, call in enumerate(calls, 5) if call.made] == [6, 8, 12]
    assert last.name != middle.name
    for x in (middle, pickle.loads(pickle.dumps(middle))):
        same(x.compute(), np.arange(6, 40))
    for x in (pickle.loads(pickle.dumps(unmade)), unmade):
        same(x.compute(), np.arange(8, 40, 2))
