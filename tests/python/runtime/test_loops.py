# SPDX-License-Identifier: Apache-2.0
"""Loops that look at their values, or never do, without persist."""

import contextlib
import mmap
import pickle
import re
import time
import weakref

import numpy as np
import pytest
import tessera
import tessera.array as da
import zarr
from places import Source
from tessera import _core
from tessera._runtime import sessions
from tessera.diagnostics import profile
from tessera.distributed import Client

DTYPES = ["?", "i1", "u2", "i4", "u8", "f2", "f4", "f8", "c8", "c16"]


def same(ours, wanted):
    np.testing.assert_array_equal(np.asarray(ours), wanted, strict=True)


def operations(x):
    return len(re.findall(r"^%", x.explain(), re.MULTILINE))


def cuts(x, ending=""):
    return [line for line in x.explain().splitlines() if line[:4] == "cut:" and ending in line]


def smoothed(x, steps, xp=da):
    """Take exact steps, and look at each."""
    for step in range(steps):
        x = (xp.roll(x, 1, 0) * 3 + x + step) % 1009
        float(x.sum())
    return x


@contextlib.contextmanager
def limited(memory):
    session = _core.Session("embedded", 2, memory)
    with contextlib.closing(session), sessions.using(session):
        yield


def test_each_compute_takes_one_step(anywhere):
    start = np.arange(35 * 29).reshape(35, 29)
    x, wanted, sizes = da.from_array(start, ((1, 20, 14), 11)), start, []
    for step in range(150):
        x, wanted = ((np.roll(one, 1, 0) * 3 + one[::-1] + step) % 1009 for one in (x, wanted))
        if step in (10, 149):
            sizes.append(operations(x.sum()))
        assert x.sum() == wanted.sum()
    same(x, wanted)
    assert sizes[0] == sizes[1]


@pytest.mark.parametrize("dtype", DTYPES)
def test_a_state_of_any_dtype_is_cut_and_can_be_looked_at_whole(dtype):
    wanted = (np.arange(23) % 3).astype(dtype)
    x = da.from_array(wanted, 5)
    for _ in range(8):
        x, wanted = (
            np.where(one == one[::-1], np.roll(one, 1), one * one[0]) for one in (x, wanted)
        )
        same(x, wanted)
    assert cuts(x, "was kept")


def test_a_state_that_is_never_looked_at_is_cut_too(anywhere):
    matrix = np.random.default_rng(0).random((60, 60)) + 30 * np.eye(60)
    a, b = da.from_array(matrix, (25, 60)), da.ones(60, chunks=25)
    x, r = 0 * b, b
    for _ in range(40):
        q = a @ r
        alpha = float(r @ q) / float(q @ q)
        x, r = x + alpha * r, r - alpha * q
    assert operations(x) <= 8
    np.testing.assert_allclose(matrix @ x.compute(), np.ones(60))


@pytest.mark.parametrize(
    "is_due", [lambda i: i % 10 == 0, lambda i: i * i % 31 < 3], ids=["even", "uneven"]
)
def test_looks_may_be_rare(is_due):
    x, wanted = da.arange(50, chunks=7), np.arange(50)
    for step in range(400):
        x, wanted = ((one - one.min() + step) * 5 % 97 for one in (x, wanted))
        if is_due(step):
            assert x.max() == wanted.max()
    assert operations(x) < 150
    same(x, wanted)


def test_two_loops_may_take_turns():
    x, y = da.ones(10, chunks=3), da.ones(200_000, chunks=70_000)
    for _ in range(30):
        x, y = x + x.mean(), y / 2 + y.mean() / 2
        looks = x.max(), y.max()
        assert float(looks[1]) == 1 and float(looks[0]) > 1
    assert operations(x) == operations(y) == 2


def test_a_selection_counts_as_a_look(anywhere):
    wanted = np.random.default_rng(1).standard_cauchy(5000)
    x = da.from_array(wanted, 700)
    for _ in range(12):
        x, wanted = (one[abs(one - one.mean()) < 2.5 * one.std()] for one in (x, wanted))
        assert len(x) == len(wanted)
    assert operations(x) <= 6
    same(x, wanted)


@pytest.mark.usefixtures("untranslated")
def test_a_function_runs_once_for_each_chunk_and_step():
    calls = []

    def halve(block):
        calls.append(block.shape)
        return block / 2

    x = da.ones(12, chunks=4)
    for step in range(20):
        x = x.map_blocks(halve, meta=np.empty(0))
        calls.clear()
        assert x.sum() == 12 / 2 ** (step + 1)
        assert len(calls) == 3 or step < 3


def test_a_translated_function_is_cut_and_computed_again(anywhere):
    start = np.ones(12)
    x = da.from_array(start, 5, copy=False)
    for _ in range(10):
        x = x.map_blocks(lambda block: 2 * block + 1)
        float(x.sum())
    assert operations(x) == 2
    start[:] = 3
    same(x, np.full(12, 4095.0))


def test_work_that_may_fail_is_left_until_it_is_asked_for():
    x, total = da.arange(8.0, chunks=3), 0
    for _ in range(12):
        x = x - 1
        least = x[x > 0].min()
        if (x > 0).any():
            total = total + least
    assert total == 6


@pytest.mark.parametrize(
    "update",
    [
        lambda xp, w: w[xp.asarray([2, 0, 1])] + 1,
        lambda xp, w: xp.linalg.solve(xp.eye(3) * 2, w + 1),
        lambda xp, w: abs(xp.linalg.qr(w[:, None] + 1)[0][:, 0]),
    ],
)
def test_a_loop_may_look_at_its_old_state_after_an_update_that_may_fail(update):
    w, wanted, sizes = da.arange(3.0), np.arange(3.0), []
    for _ in range(20):
        loss, w, wanted = w.sum(), update(da, w), update(np, wanted)
        sizes.append(operations(loss))
        float(loss)
    assert sizes[-1] == sizes[8]
    np.testing.assert_allclose(w.compute(), wanted)


def test_a_value_that_was_looked_at_does_not_hold_its_state(anywhere):
    x, roots = da.ones(10**4, chunks=3000), []
    for _ in range(12):
        x = x + 1
        roots.append(da.sqrt(x.mean()))
        assert roots[-1] > 0
    assert ["mean at" in line for line in cuts(roots[8])] == [True]
    same(da.stack(roots), np.sqrt(np.arange(2.0, 14)))


@pytest.mark.usefixtures("untranslated")
def test_a_loop_forgets_the_origins_of_its_earlier_states():
    x, steps = da.ones(12, chunks=4), []
    for _ in range(20):
        x = (x + 1).map_blocks(np.negative, dtype=float)
        steps.append(weakref.ref(x._origin.step))
        float(x.sum())
    assert sum(step() is not None for step in steps) < 4
    same(x, np.ones(12))


def test_repeated_looks_at_arrays_without_a_state_keep_their_plans():
    x = da.arange(1000.0, chunks=300) * 2
    for shift in range(12):
        y = x - shift
        assert y.min() == -shift and y.max() == 1998 - shift
    assert not cuts(y.sum())


def test_a_program_without_a_loop_keeps_its_plans():
    x = da.random.default_rng(0).random((10**5, 10**5), chunks=1000) + 1
    float(x[0, 0])
    y = x * 2
    float(y[0, 0])
    z = y - 3
    float(z[0, 0])
    assert not cuts((z / 4)[:5, :5].sum())


def test_a_look_at_one_element_does_not_compute_a_huge_array():
    x = da.ones((10**6, 10**6), chunks=10**4)
    for step in range(20):
        x = x + 1
        assert x[3, 4] == step + 2
    assert not cuts(x[3, 4])


def test_a_loop_that_computes_only_other_arrays_is_cut():
    x, other = da.zeros(6, chunks=4), da.ones(3).sum()
    for step in range(40_000):
        x = x + 1
        if step % 500 == 0:
            float(other)
    assert cuts(x, "was kept")
    same(x, np.full(6, 40_000.0))


def test_the_pass_can_be_switched_off():
    with tessera.config.set({"optimization.disable": ["cuts"]}):
        x = smoothed(da.arange(9, chunks=4), 10)
        for _ in range(12_000):
            x = (x + 1) % 5
        assert not cuts(x)
    assert cuts(smoothed(da.arange(9, chunks=4), 10))


def shared(shape):
    return np.frombuffer(mmap.mmap(-1, 8 * np.prod(shape)), np.int64).reshape(shape)


SOURCES = {
    "small": lambda: np.zeros((9, 8), np.int64),
    "large": lambda: np.zeros((400, 300), np.int64),
    "strided": lambda: np.zeros((900, 700), np.int64)[::-2, 1::2].T,
    "shared": lambda: shared((400, 300)),
}


@pytest.mark.parametrize("kind", SOURCES)
def test_a_change_of_any_element_of_the_source_is_seen(kind, anywhere):
    start = SOURCES[kind]()
    x = smoothed(da.from_array(start, (170, 200), copy=False), 6)
    for index in (0, 0), (-1, -1), (len(start) // 2, 3), (len(start) // 2, 3):
        assert cuts(x, "was kept")
        start[index] += 1
        assert cuts(x, "is repeated")
        same(x, smoothed(start, 6, np))


def test_a_system_call_that_writes_to_the_source_is_seen(tmp_path):
    start = np.zeros(200_000, np.int64)
    x = smoothed(da.from_array(start, 70_000, copy=False), 6)
    (tmp_path / "new").write_bytes(np.int64(5).tobytes())
    with open(tmp_path / "new", "rb", buffering=0) as file:
        file.readinto(start[100_000:100_001].data)
    same(x, smoothed(start, 6, np))


def test_loops_on_one_source_do_not_hide_its_change_from_each_other():
    start = np.zeros(200_000, np.int64)
    x = smoothed(da.from_array(start, 70_000, copy=False), 6)
    start[100_000] = 1
    y = smoothed(da.from_array(start[1000:], 70_000, copy=False), 6)
    same(x, smoothed(start, 6, np))
    same(y, smoothed(start[1000:], 6, np))


def test_only_the_part_of_a_source_that_was_read_is_checked():
    start = np.zeros((40, 5000), np.int64)
    rows, total = da.from_array(start, (7, 5000), copy=False), 0
    for i in range(8):
        total = total + 2 * rows[i]
        float(total.sum())
    start[39] = 1
    assert not cuts(total, "is repeated")
    start[7, 9] = start[0, 9] = 1
    same(total, 2 * start[:8].sum(axis=0))


def test_a_matrix_that_each_step_reads_may_change(anywhere):
    matrix = np.eye(300)
    a, x = da.from_array(matrix, (110, 300), copy=False), da.ones(300)
    for step in range(12):
        matrix[150, 150] = 1 + (step >= 8)
        x = a @ x
        assert x.max() == (1 if step < 8 else 2 ** (step + 1))


def test_a_changed_store_is_seen(tmp_path, anywhere):
    stored = zarr.create_array(tmp_path / "a.zarr", shape=(20,), chunks=(6,), dtype="i8")
    stored[:] = np.arange(20)
    time.sleep(0.03)  # a file that has just been written is not trusted
    x = smoothed(da.from_zarr(str(tmp_path / "a.zarr")), 8)
    assert cuts(x, "was kept")
    for value in 7, 8, 9:
        stored[13] = value
        same(x, smoothed(stored[:], 8, np))


def test_a_source_whose_changes_cannot_be_detected_is_read_by_every_compute():
    source = Source(np.arange(10))
    x = smoothed(da.from_array(source, 4, copy=False), 8)
    source.data[3] = 100
    same(x, smoothed(source.data, 8, np))
    for _ in range(2):
        x = x + 1
        assert x.sum() > 0
    assert cuts((x + 1).sum(), "cannot be detected")


def test_a_persisted_source_is_neither_released_nor_read_again():
    start = np.arange(10)
    x = smoothed(da.from_array(start, 4, copy=False).persist(), 8)
    wanted = smoothed(start, 8, np)
    start[:] = 0
    assert not cuts(x, "is repeated")
    same(x, wanted)


def test_the_sources_are_released_with_the_last_array_of_the_loop():
    start, compared = np.arange(10), []
    x = da.from_array(start, 4, copy=False)
    for _ in range(10):
        x = x + 1
        other = np.ones(10)
        compared.append(weakref.ref(other))
        assert (x - da.from_array(other, 4, copy=False)).sum() > 0
    alive = weakref.ref(start)
    del start, other
    assert alive() is not None and not any(one() is not None for one in compared)
    del x
    assert alive() is None


def test_a_state_that_is_larger_than_memory_is_computed_again():
    with limited(8 << 20):
        x = da.arange(4 << 20, chunks=1 << 15)
        for step in range(1, 7):
            x = x + step
            assert x.max() == (4 << 20) - 1 + step * (step + 1) // 2
        assert cuts((x + 7).max(), "is repeated")


def test_kept_chunks_give_way_to_a_compute_that_needs_their_room():
    with limited(32 << 20):
        x = smoothed(da.arange(1 << 20, chunks=1 << 16), 6)
        assert not cuts(x.sum(), "is repeated")
        other = da.arange(7 << 19, chunks=1 << 16).persist()
        assert cuts(x.sum(), "is repeated")
        del other
        same(x, smoothed(np.arange(1 << 20), 6, np))
        assert not cuts(x.sum(), "is repeated")


def test_earlier_states_stay_usable():
    with limited(8 << 20):
        states = [da.arange(1 << 16, chunks=1 << 14)]
        for _ in range(40):
            states.append(states[-1] + 1)
            float(states[-1].sum())
        same(da.stack([one[5] for one in states]), np.arange(5, 46))


def test_a_cut_can_be_pickled_and_moved_to_a_cluster(cluster):
    start = np.arange(30)
    x = smoothed(da.from_array(start, 7, copy=False), 8)
    same(pickle.loads(pickle.dumps(x + x)), 2 * smoothed(start, 8, np))
    with Client(cluster):
        x = smoothed(x, 8)
    start[4] = 9
    same(x, smoothed(smoothed(start, 8, np), 8, np))


@pytest.mark.usefixtures("untranslated")
def test_a_function_on_chunks_can_compute_a_cut():
    x = smoothed(da.arange(30, chunks=7), 8)
    y = da.zeros(4, chunks=2).map_blocks(lambda block: block + int(x.sum()), meta=np.empty(0))
    same(y, np.full(4, float(smoothed(np.arange(30), 8, np).sum())))


@pytest.mark.thorough
def test_a_loop_that_never_looks_may_be_longer_than_any_plan():
    start = np.arange(6)
    x, wanted = da.from_array(start, 4), start
    for step in range(70_000):
        x, wanted = ((one + one.sum() + step) % 1009 for one in (x, wanted))
    same(x, wanted)


def test_a_loop_that_never_looks_is_cut_and_sees_a_change_before_its_compute(anywhere):
    start = np.zeros(6)
    x = da.from_array(start, 4, copy=False)
    for _ in range(20_000):
        x = x + 1
    assert cuts(x, "was kept")
    start[2] = 5
    same(x, start + 20_000)


def test_a_loop_that_never_looks_raises_when_it_is_computed():
    x = da.arange(4.0, chunks=3)
    x = x + x[x < 0].min()
    for _ in range(20_000):
        x = x + 1
    with pytest.raises(ValueError, match="nothing is selected"):
        x.compute()


@pytest.mark.thorough
def test_a_change_behind_a_forgotten_history_raises():
    start = np.zeros(1 << 20)
    x = da.from_array(start, copy=False)
    for _ in range(140):
        x = x + np.ones(1 << 20)  # the history holds a copy of each
        float(x.max())
    same(x, start + 140)
    start[0] = 1
    with pytest.raises(
        ValueError, match=r"has changed, and the loop that made add at .*test_loops"
    ):
        x.compute()


@pytest.mark.thorough
def test_a_source_that_cannot_be_checked_may_join_a_loop_with_a_forgotten_history(tmp_path):
    x = da.zeros(1 << 20)
    for _ in range(16):
        x = x + np.ones(1 << 20)
        float(x.max())
    mapped = np.memmap(tmp_path / "large", np.int64, "w+", shape=(129, 1 << 20))
    for _ in range(2):
        x = x + da.from_array(mapped, (1, 1 << 20), copy=False).max()
        assert x.max() == 16
    mapped[100, 5] = 1
    same(x, np.full(1 << 20, 18.0))


def escape(xp, c, steps, has_ended=lambda z: False):
    """Drop elements as they pass a limit, and note when each did."""
    z, where, times = c, xp.arange(len(c)), xp.zeros(len(c), dtype=int)
    for step in range(steps):
        if has_ended(z):
            break
        z = (3 * z + c) % 1009
        is_done = z > 990
        times[where[is_done]] = step + 1
        z, c, where = z[~is_done], c[~is_done], where[~is_done]
    return times


@pytest.mark.parametrize(
    "has_ended", [lambda z: False, lambda z: len(z) == 0, lambda z: not (z >= 0).any()]
)
def test_a_loop_may_store_the_elements_that_it_drops(has_ended, anywhere):
    c = np.arange(3000) ** 2 % 1009
    same(escape(da, da.from_array(c, 700), 14, has_ended), escape(np, c, 14))


@pytest.mark.parametrize("shape", [(60,), (12, 5)])
def test_a_mask_is_counted_once_until_its_source_changes(shape, anywhere):
    def thirds(x):
        for step in range(8):
            x = (7 * x + step) % 1009
            mask = x % 3 == 0
            len(x[mask])
            x = x + mask
        return x, mask

    start = np.arange(60).reshape(shape)
    x, mask = thirds(da.from_array(start, 7, copy=False))
    count = thirds(start)[1].sum()
    first = x[mask]  # which keeps the flattened mask alive
    assert len(first) == count
    assert x.sum() > 0
    last_compute = str(profile())
    assert len((-x)[mask]) == count
    assert str(profile()) == last_compute
    start[:] = 4
    a, wanted = thirds(start)
    assert len(x[mask]) == wanted.sum() != count
    same(x[mask], a[wanted])


def test_a_shared_count_may_be_zero():
    x = da.from_array(np.arange(60), 7)
    for step in range(12):
        x = x + 1
        mask = x > (1000 if step % 2 else 0)
        assert [len(x[mask]), len((-x)[mask])] == [0 if step % 2 else 60] * 2
        x = x + mask


def test_dropped_elements_do_not_hold_the_states_of_their_iterations():
    times = escape(da, da.arange(30_000, chunks=7000) ** 2 % 1009, 25, lambda z: len(z) == 0)
    assert not times._is_pending
    large = [line for line in cuts(times, "was kept") if re.search(r", \d{3}\.\d KiB", line)]
    assert len(cuts(times, "was kept")) > 15 and len(large) < 6


@pytest.mark.usefixtures("untranslated")
def test_a_loop_that_drops_elements_runs_a_function_only_when_it_computes():
    calls = []

    def grow(block):
        calls.append(block.shape)
        return block + 1

    x = da.arange(60, chunks=20)
    for _ in range(8):
        x = x + 1
        float(x.sum())
    y = x.map_blocks(grow, meta=np.empty(0, int))
    chosen = y[y % 2 == 0][::2]
    assert not calls
    same(chosen, np.arange(10, 69, 4))
    assert len(calls) == 3


def test_a_state_that_is_larger_than_memory_is_not_stored_between_two_passes():
    with limited(8 << 20):
        x, wanted = da.arange(4 << 20, chunks=1 << 15), np.arange(4 << 20)
        for _ in range(6):
            x, wanted = (one - one.mean() // 2 for one in (x, wanted))
            assert x.sum() == wanted.sum()
            assert "on disk" not in (x + 1).sum().explain()


def test_a_large_state_of_many_cheap_operations_is_made_twice():
    with limited(2 << 20):
        x, wanted = da.arange(1 << 18, chunks=1 << 13), np.arange(1 << 18)
        for step in range(1, 73):
            x, wanted = x + step, wanted + step
            assert x.max() == wanted.max()
            if step in (60, 72):
                total = (x - x.max()).sum()
                assert operations(total) // step == 2
                assert total == (wanted - wanted.max()).sum()


def test_a_result_that_no_compute_needs_is_cut_now_and_then():
    x, where, out = (da.arange(600, chunks=150) * k for k in (1, 1, 0))
    for step in range(300):
        is_done = x == step
        out[where[is_done]] = 2 * x[is_done]
        x, where = x[~is_done], where[~is_done]
        assert len(x) == 599 - step
    assert operations(out) < 600
    same(out, 2 * np.arange(600) * (np.arange(600) < 300))


def test_an_index_out_of_bounds_in_such_a_result_fails_only_its_own_compute():
    x, out = da.arange(4, chunks=2), da.zeros(100, int)
    for step in range(300):
        x = x + 1
        out[x] = step
        assert x.min() == step + 1
    with pytest.raises(IndexError, match="out of bounds"):
        out.compute()


@pytest.mark.usefixtures("untranslated")
def test_a_counted_selection_does_not_hold_the_results_of_earlier_functions():
    x, steps = da.arange(40, chunks=10), []
    for step in range(10):
        x = x.map_blocks(np.positive, dtype=int)
        steps.append(weakref.ref(x._origin.step))
        x = x[x != step]
        assert len(x) == 39 - step
    assert sum(step() is not None for step in steps) < 3
    same(x, np.arange(10, 40))
