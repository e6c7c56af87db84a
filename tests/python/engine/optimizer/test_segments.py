# SPDX-License-Identifier: Apache-2.0
"""Long expressions, which the pass `segments` plans in parts."""

import collections
import inspect
import re

import numpy as np
import pytest
import tessera
import tessera.array as da
from cuts import ALL_DTYPES, cut, elements
from places import Source
from tessera.distributed import Client

STEPS = 900
GRID = np.random.default_rng(0).random((9, 7))


def is_divided(*arrays):
    return bool(
        re.search(r"passes: [a-z, ]*segments", repr(tessera.visualize(*arrays, filename=None)))
    )


def shuffle(xp, a, b):
    """Move elements about without arithmetic, so that it works for every dtype."""
    a = a.copy()
    for _ in range(STEPS):
        a[1:, 0] = b[:-1, -1]
        a, b = xp.roll(b, 1, 1), xp.where(a == b, a[::-1], a)
    return a, b


def forced(xp, a, b):
    """No two iterations are equal."""
    a = a.copy()
    for step in range(STEPS):
        a[1:-1] = 0.5 * (a[:-2] + a[2:]) - b[1:-1] / (step + 2)
        a[0, step % 7] = step % 11
    return (a,)


def nested(xp, a, b):
    """An inner loop, an invariant, and a result from the middle of the loop."""
    a, weight = a.copy(), xp.sqrt(b)
    for step in range(40):
        source = a * weight
        for _ in range(15):
            a[1:-1] = 0.25 * (a[:-2] + a[2:]) + 0.5 * source[1:-1]
        a = a / a.max()
        if step == 10:
            early = a + 1
    return a, early, weight, b


def alternating(xp, a, b):
    """Iterations that differ only in an operation, an operand or the order of two operands."""
    for step in range(2 * STEPS):
        combine = xp.minimum if step < 600 else xp.maximum
        first, second = (a, b) if step < 1200 else (b, a)
        a, b = combine(b, 0.5) + 0.001, abs(first - second)
    return a, b


def averaged(xp, a, b):
    """The second result depends on every step of the first."""
    for _ in range(STEPS):
        a = abs(3 * a - 1) / 2
        b = b + a / STEPS
    return a, b


def with_numpy_operands(xp, a, b):
    for step in range(2 * STEPS):
        a = abs(a - np.full(7, step // 500 / 3)) * b
    return (a,)


def through_views(xp, a, b):
    for _ in range(STEPS):
        b = b[::-1].T
        a = abs(a - b[:7, :7].min())
    return a, b


LOOPS = [shuffle, forced, nested, alternating, averaged, with_numpy_operands, through_views]


@pytest.mark.parametrize("dtype", ["f4", "f8", "c16"])
@pytest.mark.parametrize("rows", [9, 3000])
def test_constants_may_change_with_each_step(dtype, rows):
    def drifting(xp, a, b):
        a = a.copy()
        for step in range(STEPS // 2):
            rate = 1 / (step + 2) if step > 100 else 0.25
            a[1:-1] = 0.5 * (a[:-2] + a[2:]) + rate * b[1:-1]
            a = xp.where(b.real < step / STEPS, a, 2.0 ** (step % 5) - a) / 2.0 ** (step % 3)
        return (a,)

    a = np.random.default_rng(0).random((rows, 7)).astype(dtype)
    x, y = da.from_array(a, (rows // 2, 7)), da.from_array(1 - a, (rows // 2, 7))
    check(drifting, a, 1 - a, x, y)


def test_changing_exponents_and_filled_arrays_are_planned_with_their_values():
    def powers(xp, a, b):
        for step in range(STEPS):
            a = (a + b) ** (2.0 if step % 300 < 150 else 1.0) % 1
            b = xp.concatenate([b[1:], xp.full((1, 7), step / STEPS)])
        return a, b

    check(powers, GRID, 1 - GRID, da.from_array(GRID, 4), da.from_array(1 - GRID, 4))


@pytest.mark.usefixtures("untranslated")
def test_small_arrays_are_one_chunk_except_for_functions_and_results():
    a, x = GRID, da.from_array(GRID, (2, 7))
    for step in range(STEPS * 2):
        a, x = a - 0.01 * (a - a.mean(axis=0)), x - 0.01 * (x - x.mean(axis=0))
        if step == STEPS:
            a = np.concatenate([a[i : i + 2][::-1] for i in range(0, 9, 2)])
            x = x.map_blocks(np.flipud, dtype=x.dtype)
    assert int(re.search(r"(\d+) tasks;", x.explain())[1]) < 3 * STEPS * 2
    kept = x.persist()
    for i in range(5):
        np.testing.assert_allclose(kept.blocks[i].compute(), a[2 * i : 2 * i + 2], rtol=1e-12)


def check(loop, a, b, x, y, is_planned_well=is_divided):
    results = loop(da, x, y)
    assert is_planned_well(*results)
    for got, wanted in zip(da.compute(*results), loop(np, a, b), strict=True):
        np.testing.assert_array_equal(got, wanted, strict=True)


def has_windows(x):
    return " window " in x.explain()


ROWS = {
    "forwards": lambda b, t: b[t],
    "backwards": lambda b, t: b[-1 - t, ::-1],
    "strided": lambda b, t: b[2 * t],
    "neighbours": lambda b, t: b[t + 1] - b[t] + b[0],
    "nested": lambda b, t: b.T[:, 5:][:, t][::-1],
    "element": lambda b, t: b[t, 3],
    "block": lambda b, t: b[t : t + 3].max(axis=0),
    "slower": lambda b, t: b[t // 3],
    "jump": lambda b, t: b[t + (t > 700) - (t == 1000)],
    "turn": lambda b, t: b[abs(t - 800)],
    "faster": lambda b, t: b[max(t, 2 * t - 700)],
    "both ends": lambda b, t: b[t] - b[-t],
    "columns": lambda b, t: b[t, t // 500],
}


@pytest.mark.parametrize("name", ROWS)
@pytest.mark.sample(8)
def test_indices_may_change_with_each_step(name, anywhere):
    def driven(xp, a, b):
        for step in range(1500):
            a = (3 * a + ROWS[name](b, step)) % 1009
        return (a,)

    a, b = np.arange(7), np.random.default_rng(0).integers(0, 1000, (3000, 7))
    x, y = da.from_array(a, 4), da.from_array(b, ((1, 700, 0, 2299), (2, 5)))
    check(driven, a, b, x, y, has_windows)


@pytest.mark.parametrize("kind", ["memory", "persisted", "computed", "file"])
def test_a_stencil_may_step_through_any_stored_array(kind, tmp_path):
    def driven(xp, a, b):
        a = a.copy()
        for step in range(STEPS):
            a[0] = b[0, step, 0]
            a[1:-1] = 0.5 * (a[:-2] + a[2:]) + b[:, step] / (step + 1)
        return (a,)

    b = np.random.default_rng(0).random((8, STEPS, 9))
    np.save(tmp_path / "b.npy", np.asfortranarray(b))
    y = da.from_npy(tmp_path / "b.npy") if kind == "file" else da.from_array(b, (3, 333, 9))
    y = y.persist() if kind == "persisted" else abs(-y) if kind == "computed" else y
    a = np.ones((10, 9))
    check(driven, a, b, da.from_array(a, 4), y, has_windows)


@pytest.mark.sample(4)
@pytest.mark.parametrize("dtype", ALL_DTYPES)
def test_a_loop_may_step_through_an_array_of_every_dtype(dtype):
    def matches(xp, a, b):
        count = 0
        for row in b:
            count = (2 * count + (row == a)) % 1009
        return (count,)

    rng = np.random.default_rng(ALL_DTYPES.index(dtype))
    a = elements(rng, (3,), dtype)
    b = rng.choice(a, (STEPS, 3))
    check(matches, a, b, cut(rng, a), da.from_array(b, (301, 2)), has_windows)


def test_sums_of_rows_do_not_depend_on_which_rows_exist_already():
    """A row that another line has built keeps its segment from sharing a plan."""
    x = da.from_array(np.random.default_rng(0).random((120, 1500)), (23, 400)).persist()

    def iterate():
        total = 0.0
        for step in range(1500):
            total = -total + x[:, step].sum()
        assert has_windows(total)
        return total.compute()

    alone = iterate()
    _rows = [x[:, step] for step in range(0, 1500, 97)]
    assert iterate() == alone


def test_scattered_rows_are_not_copied():
    x, y = da.zeros(7), da.from_array(np.ones((100_000, 7)))
    for row in np.random.default_rng(0).permutation(100_000)[:1500].tolist():
        x = abs(x + y[row])
    assert is_divided(x) and not has_windows(x)
    np.testing.assert_array_equal(x.compute(), np.full(7, 1500))


@pytest.mark.parametrize("loop", LOOPS)
def test_long_loops_give_the_results_of_numpy(loop):
    x, y = da.from_array(GRID, chunks=(5, 7)), da.from_array(1 - GRID, chunks=(5, 7)).persist()
    check(loop, GRID, 1 - GRID, x, y)


@pytest.mark.sample(4)
@pytest.mark.parametrize("dtype", ALL_DTYPES)
def test_arrays_of_every_dtype_and_chunking_are_carried(dtype):
    rng = np.random.default_rng(ALL_DTYPES.index(dtype))
    a, b = elements(rng, (3, 3), dtype), elements(rng, (3, 3), dtype)
    check(shuffle, a, b, cut(rng, a), cut(rng, b))


@pytest.mark.usefixtures("untranslated")
def test_a_segment_does_not_end_between_a_call_and_its_results():
    def split(a):
        return np.minimum(a, 0.5), np.maximum(a, 0.5)

    a, x = GRID, da.from_array(GRID)
    for _ in range(1100):
        (low, high), parts = (
            split(a),
            da.apply_gufunc(split, "()->(),()", x, output_dtypes=["f8"] * 2),
        )
        a, x = high - low, parts[1] - parts[0]
    assert is_divided(x)
    np.testing.assert_array_equal(x.compute(), a)


def test_long_loops_run_on_a_cluster():
    with Client(n_workers=2, threads_per_worker=1, dashboard_address=None):
        x, y = da.from_array(GRID, chunks=(5, 7)), da.from_array(1 - GRID, chunks=(5, 7)).persist()
        for loop in (nested, forced):
            check(loop, GRID, 1 - GRID, x, y)


@pytest.mark.parametrize("takes", [False, True])
@pytest.mark.thorough
def test_sums_in_a_long_loop_have_the_same_bits_on_a_cluster(takes):
    """A take from the caller's memory consists of other operations in an embedded session."""
    rng = np.random.default_rng(0)
    table, start = rng.random(200_000), rng.random(20_000)
    rows = rng.integers(0, 200_000, (4, 20_000))

    def iterate():
        source, u = da.from_array(table, chunks=50_000), da.from_array(start, chunks=10_000)
        terms = [da.from_array(row, chunks=10_000) for row in rows]
        terms = [source[term] if takes else term / 200_000 for term in terms]
        for step in range(990):
            w = abs(u * 0.7 - 0.2) + terms[step // 3 % 4] * 0.3
            u = w / ((w * w + u).mean() + 1) + 0.1 * u
        assert is_divided(u) != takes
        return u.compute().tobytes()

    embedded = iterate()
    with Client(n_workers=2, threads_per_worker=1, dashboard_address=None):
        assert iterate() == embedded


@pytest.mark.thorough
def test_a_loop_may_have_more_steps_than_a_plan_has_operations():
    a, x = np.arange(9), da.arange(9)
    with tessera.config.set({"optimization.disable": ["cuts"]}):
        for array in (a, x):
            for _ in range(33_000):
                array[1:] = array[:-1] + array[1:]
        np.testing.assert_array_equal(x[5:6].compute(), a[5:6])
    without = tessera.config.set({"optimization.disable": ["segments", "cuts"]})
    with without, pytest.raises(Exception, match="65535 chunk operations; persist"):
        x.compute()


def test_a_long_loop_is_persisted_and_written(tmp_path):
    x, *_ = nested(da, da.from_array(GRID, chunks=4), da.from_array(GRID, chunks=4))
    x.to_npy(tmp_path / "x.npy")
    for got in (x.persist().compute(), np.load(tmp_path / "x.npy")):
        np.testing.assert_array_equal(got, nested(np, GRID, GRID)[0])


def test_an_invariant_is_read_and_computed_once():
    calls = collections.Counter()

    def double(block):
        calls[block.shape] += 1
        return 2 * block

    x = da.from_array(GRID, chunks=(5, 7))
    results = nested(da, x, x.map_blocks(double, meta=np.empty((0, 0))))
    assert is_divided(*results)
    da.compute(*results)
    assert calls == {(5, 7): 1, (4, 7): 1}
    assert results[0].explain().count(" memory ") == 1


@pytest.mark.thorough
def test_an_error_names_the_line_of_its_own_iteration():
    def halve(block):
        if block[0] < 2.0**-1000:
            raise ValueError("too small")
        return block / 2

    def tail(x):
        return abs(-(abs(-x) + 0))

    x = da.ones(3)
    for _ in range(700):
        x = tail(x.map_blocks(halve, dtype=float))
    line = inspect.currentframe().f_lineno + 2
    for _ in range(700):
        x = tail(x.map_blocks(halve, dtype=float))
    assert is_divided(x)
    with pytest.raises(ValueError, match="too small") as caught:
        x.compute()
    assert f"test_segments.py:{line}" in "".join(caught.value.__notes__)


def test_an_expression_stays_whole_if_little_of_an_array_is_needed():
    def iterate(x):
        for _ in range(2 * STEPS):
            x = abs(x * 0.5 - 1)
        return x

    for size in (1000, 100_000):
        x = iterate(da.from_array(Source(np.arange(size, dtype=float)), chunks=size // 2))
        assert is_divided(x)
        assert is_divided(x[:3]) == (size == 1000)
        np.testing.assert_array_equal(x[:3].compute(), iterate(np.arange(3.0)))


def test_a_long_chain_of_constants_is_still_evaluated():
    x, level = da.from_array(GRID), da.ones(GRID.shape)
    for _ in range(2 * STEPS):
        level = 0.5 * level + 0.25
        x = x + level
    assert not is_divided(x)
    np.testing.assert_allclose(x.compute(), GRID + STEPS + 0.5)


def test_an_expression_stays_whole_if_its_arrays_are_large():
    x = da.random.default_rng(0).random(1 << 24)
    for _ in range(2 * STEPS):
        x = abs(x * 0.5 - 1)
    assert not is_divided(x)
