# SPDX-License-Identifier: Apache-2.0
"""What each pass of the optimizer saves, and how passes are switched off."""

import math
import re
import threading

import numpy as np
import pytest
import tessera
import tessera.array as da
from cuts import same
from numpy.lib.stride_tricks import sliding_window_view
from places import Source
from tessera._graph.layout.parts import in_parts

UNITS = {"B": 1, "KiB": 2**10, "MiB": 2**20, "GiB": 2**30}


def passes(x, **options):
    found = re.search(r"^optimizer passes: (.*)", x.explain(**options), re.MULTILINE)
    return found[1].split(", ") if found else []


def tasks(x, **options):
    return int(re.search(r"^(\d+) tasks", x.explain(**options), re.MULTILINE)[1])


def bytes_written(x, **options):
    number, unit = re.search(r"([\d.]+) (\w+) written", x.explain(**options)).groups()
    return float(number) * UNITS[unit]


def numbers(*shape):
    return np.arange(math.prod(shape), dtype=float).reshape(shape) % 97


@pytest.mark.parametrize(
    ("expression", "elements"),
    [
        (lambda xp, x: x.mean(0)[5, 5], 8),
        (lambda xp, x: (x - x.mean(0))[2, 3:5, 7], 8 * 2),
        (lambda xp, x: (x[0] @ np.ones((30, 4)))[7], 30),
        (lambda xp, x: (x * 2).sum(0)[[1, 18, 9]], 8 * 3 * 30),
        (lambda xp, x: xp.concatenate([x + 1, x], axis=1)[3, 22:24, 0], 2),
        (lambda xp, x: xp.stack([x, -x])[:, :, 4, 4], 8),
        (lambda xp, x: xp.cumsum(x, axis=0)[:, 1, 2], 8),
        (lambda xp, x: xp.lib.stride_tricks.sliding_window_view(x, 3, 2).max(-1)[1, 2, 9], 3),
        (lambda xp, x: x.sum(0)[0, 0] + x.sum(0)[5, 7] + x.sum(0)[19, 1], 3 * 8),
    ],
)
def test_a_slice_reads_only_the_elements_that_it_depends_on(expression, elements):
    a = numbers(8, 20, 30)
    source = Source(a)
    x = da.from_array(source, chunks=(8, 10, 30), meta=a) + 0
    same(expression(da, x), expression(np, a))
    assert source.count == elements


@pytest.mark.parametrize("rows", [100, 100_000])
def test_explain_counts_only_the_tasks_that_a_slice_needs(rows):
    calls = []

    def counted(block):
        calls.append(block.shape)
        return block

    x = da.random.default_rng(0).random((rows, 20), chunks=(1, 10))
    part = x.map_blocks(counted, meta=np.empty((0, 0)))[40:43, 12:]
    part.compute(scheduler="sync")
    assert len(calls) == 3
    assert f"3 of {2 * rows} chunks" in part.explain()
    assert tasks(part) == 3 * len(calls)
    assert bytes_written(part) < 1000


def test_work_that_slices_share_is_done_once():
    source = Source(numbers(8, 40))
    mean = da.from_array(source, chunks=(4, 40), meta=source.data).mean(0)
    same(mean[1:11] - mean[:10], np.diff(source.data.mean(0)[:11]))
    assert source.count == 8 * 11
    source.reads.clear()
    da.compute(mean[3], mean)
    assert source.count == 8 * 40


def test_a_slice_stops_at_persisted_chunks():
    source = Source(numbers(8, 40))
    mean = da.from_array(source, chunks=4, meta=source.data).mean(0).persist()
    source.reads.clear()
    same((mean + 1)[3], source.data.mean(0)[3] + 1)
    assert source.count == 0


@pytest.mark.parametrize(
    "name", ["sum", "mean", "min", "max", "nanmean", "nanmin", "nanmax", "any"]
)
@pytest.mark.filterwarnings("ignore::RuntimeWarning")
def test_windows_are_reduced_without_being_written(name):
    a = numbers(3000)
    a[100:400], a[1000], a[2000] = np.nan, np.inf, np.nan
    x = da.from_array(a, chunks=700)
    reduced = getattr(da, name)(da.lib.stride_tricks.sliding_window_view(x, 200), -1)
    same(reduced, getattr(np, name)(sliding_window_view(a, 200), -1))
    assert bytes_written(reduced) < 10 * a.nbytes < bytes_written(reduced, optimize_graph=False)


def test_a_moving_sum_is_as_accurate_as_a_reduction():
    a = np.random.default_rng(0).random(24_000)
    exact = np.array([math.fsum(a[i : i + 20_000]) for i in range(0, 4000, 40)])
    total = da.lib.stride_tricks.sliding_window_view(da.from_array(a), 20_000).sum(-1)
    assert "windows" in passes(total)
    assert np.abs(total.compute()[:4000:40] - exact).max() <= 4 * np.spacing(exact.max())


def assigned(count):
    a, x = np.zeros((count, 3)), da.zeros((count, 3), chunks=(10, 2))
    for i in np.random.default_rng(0).integers(0, count - 1, count):
        a[i : i + 2] = x[i : i + 2] = float(a.sum() % 11 + 1)
    return a, x


def appended(count):
    a, x = np.zeros(0), da.zeros(0)
    for i in range(count):
        a, x = np.append(a, [i, -i]), da.append(x, np.array([i, -i], float))
    return a, x


@pytest.mark.parametrize("build", [assigned, appended])
def test_a_chain_takes_tasks_in_proportion_to_its_length(build):
    (a, short), (_, long) = build(200), build(800)
    same(short, a)
    assert tasks(long) < 4.5 * tasks(short)
    assert tasks(long, optimize_graph=False) > 12 * tasks(short, optimize_graph=False)


@pytest.mark.parametrize(
    "expression",
    [
        lambda xp, m: xp.roll(m, 1, 0) + xp.roll(m, -1, 1),
        lambda xp, m: xp.roll(m, (7, -250), (0, 1)) * 2,
        lambda xp, m: xp.concatenate([m[:, ::-1], m[::-1], m], 1) - 1,
        lambda xp, m: xp.pad(m, 2, constant_values=5)[1:, :-1] + 1,
        lambda xp, m: xp.pad(m, 3, "reflect") + 1,
    ],
)
def test_joins_are_read_in_one_pass(expression):
    a = numbers(300, 600)
    x = expression(da, da.from_array(a, chunks=(100, 200)))
    same(x, expression(np, a))
    assert bytes_written(x) < 1.1 * x.nbytes
    assert bytes_written(x, optimize_graph=False) > 2 * x.nbytes


@pytest.mark.parametrize("is_persisted", [False, True])
@pytest.mark.parametrize(
    "expression",
    [
        lambda xp, m: xp.stack([m[1:], m[:-1]]).sum(0),
        lambda xp, m: xp.stack([xp.roll(m, 1, 0), xp.roll(m, -1, 0)]).mean(0),
        lambda xp, m: (xp.stack([m, m[::-1], m * 2], -1) ** 2).max(-1),
        lambda xp, m: xp.nansum(xp.stack([m[:, 1:], m[:, :-1]], 1), 1),
        lambda xp, m: xp.concatenate([m[None, 1:], m[None, :-1]]).min(0),
    ],
)
def test_a_reduced_stack_writes_only_its_result(expression, is_persisted):
    a = numbers(300, 600)
    m = da.from_array(a, chunks=(100, 200))
    m = m.persist() if is_persisted else m
    x = expression(da, m)
    same(x, expression(np, a))
    assert bytes_written(x) < 1.1 * bytes_written(m + 1)
    assert bytes_written(x, optimize_graph=False) > 2 * x.nbytes
    same(x.sum(), expression(np, a).sum())
    assert bytes_written(x.sum()) < bytes_written(m.sum()) + 0.01 * x.nbytes


@pytest.mark.parametrize("mode", ["constant", "edge", "wrap", "reflect"])
def test_a_stencil_on_a_padded_array_writes_only_its_result(mode):
    def stencil(p):
        return p[2:, 1:-1] + p[:-2, 1:-1] + p[1:-1, 2:] + p[1:-1, :-2]

    a = numbers(300, 600)
    x = stencil(da.pad(da.from_array(a, chunks=(100, 200)), 1, mode))
    same(x, stencil(np.pad(a, 1, mode)))
    assert bytes_written(x) < 1.1 * x.nbytes
    assert bytes_written(x.sum()) < 0.1 * x.nbytes


@pytest.mark.parametrize("dtype", ["float32", "float64"])
@pytest.mark.parametrize(
    "spread", [lambda x: da.stack([x, x], 1), lambda x: da.sliding_window_view(x, 2)]
)
def test_negative_zeros_sum_to_zero(spread, dtype):
    x = spread(da.from_array(np.full(3, -0.0, dtype))).sum(1)
    assert not np.signbit([x.compute(), x.compute(optimize_graph=False)]).any()


@pytest.mark.parametrize("axis", [None, (1, 2), 2])
def test_a_stack_is_not_built_to_reduce_other_axes(axis):
    a = numbers(300, 600)
    m = da.from_array(a, chunks=(100, 200))
    x = da.stack([m[1:], m[:-1]]).sum(axis)
    same(x, np.stack([a[1:], a[:-1]]).sum(axis))
    assert bytes_written(x) < 0.1 * a.nbytes


@pytest.mark.filterwarnings("ignore::RuntimeWarning")
@pytest.mark.parametrize(
    "name", ["sum", "prod", "mean", "min", "max", "nanmin", "nanmax", "any", "all"]
)
@pytest.mark.parametrize("dtype", ["float32", "int8", "bool"])
def test_a_reduced_stack_is_as_accurate_as_the_reduction(name, dtype):
    a = np.array([[127, 0, -128], [127, 0, 1], [127, 1, -128]])
    if dtype == "float32":
        a = [
            [2**30, 3e38, np.nan, np.nan, 1],
            [1, 3e38, 2, np.nan, 0],
            [-(2**30), -3e38, 1, np.nan, np.inf],
        ]
    x = getattr(da, name)(da.stack([da.from_array(row) for row in np.array(a).astype(dtype)]), 0)
    assert "stacks" in passes(x)
    same(x, x.compute(optimize_graph=False))


def scattered(size):
    return np.random.default_rng(0).choice(size, 100, replace=False)


@pytest.mark.parametrize("chunks", [(80, 7000), (160, -1)])
@pytest.mark.parametrize(
    "expression",
    [
        lambda x, i: x.sum(0)[i],
        lambda x, i: (x - x.max(0))[:, np.sort(i)],
        lambda x, i: (x.T @ np.ones((160, 3)) + 1)[np.repeat(i, 2)],
    ],
)
def test_a_long_list_reads_little_more_than_it_selects(expression, chunks):
    a, indices = numbers(160, 50_000), np.random.default_rng(0).permutation(100) * 500
    indices[0] += 1
    source = Source(a)
    x = expression(da.from_array(source, chunks=chunks, meta=a), indices)
    same(x, expression(a, indices))
    assert source.count < 2 * 160 * 100
    assert len(re.findall(r"^%", x.explain(), re.MULTILINE)) < 20


def test_a_long_list_multiplies_only_its_rows():
    a, b, indices = numbers(4000, 20), numbers(20, 500), scattered(4000)
    product = da.from_array(a, chunks=(1000, 20)) @ da.from_array(b)
    same(product[indices], (a @ b)[indices])
    assert bytes_written(product[indices]) < 0.2 * product.nbytes


def test_a_long_list_stays_above_work_that_is_needed_anyway():
    source = Source(numbers(160, 50_000))
    total, indices = (
        da.from_array(source, chunks=(160, 7000), meta=source.data).sum(0),
        scattered(50_000),
    )
    part, whole = da.compute(total[indices], total)
    np.testing.assert_array_equal(part, whole[indices])
    assert source.count == source.data.size


def add_in_place(block):
    block += 1
    return block


def test_consecutive_functions_run_in_one_task():
    x = start = da.zeros((6, 4), chunks=(2, 3), dtype=int).persist()
    for _ in range(5):
        x = x.map_blocks(add_in_place, dtype=int)
    same(x, np.full((6, 4), 5))
    same(start, np.zeros((6, 4), int))
    assert tasks(x, optimize_graph=False) - tasks(x) == 4 * 6


def test_a_chunk_is_not_copied_between_fused_functions():
    addresses = []
    x = da.ones(1000)
    for _ in range(3):
        x = x.map_blocks(lambda b: addresses.append(b.ctypes.data) or b, meta=np.ones(0))
    same(x, np.ones(1000))
    assert addresses == addresses[:1] * 3


@pytest.mark.direct
@pytest.mark.usefixtures("untranslated")
def test_a_fused_function_cannot_change_what_the_one_before_keeps():
    table, seen = np.zeros(2), []
    x = da.ones(8, chunks=2)
    for first in (lambda b: table, lambda b: table[:], lambda b: seen.append(b * 0) or seen[-1]):
        y = x.map_blocks(first, meta=table[:0]).map_blocks(add_in_place, dtype=float)
        assert "calls" in passes(y)
        same(y, np.ones(8))
    assert not table.any()
    assert not np.any(seen)


def test_a_function_with_two_readers_runs_once():
    calls = []
    shared = da.ones(8, chunks=2).map_blocks(lambda b: calls.append(1) or b, meta=np.ones(0))
    same(shared.map_blocks(np.negative) + shared.map_blocks(add_in_place), np.ones(8))
    da.compute(shared, shared.map_blocks(np.negative))
    assert len(calls) == 2 * 4


def test_each_fused_function_is_checked():
    x = da.ones(8, chunks=2)
    halves = x.map_blocks(lambda b: b / 2, dtype=int).map_blocks(np.negative)
    assert halves.compute().tolist() == [-0.5] * 8
    with pytest.raises(ZeroDivisionError):
        x.map_blocks(lambda b: 1 // 0, dtype=float).map_blocks(np.negative).compute()


def test_roll_keeps_the_parts():
    x = da.ones((30, 60), chunks=(10, (25, 35)))
    assert in_parts(da.roll(x, (1, -1), (0, 1))).chunks == x.chunks


def test_a_transposed_array_is_summed_as_its_source_is():
    x = da.from_array(np.random.default_rng(0).random((300, 7, 200)), chunks=(130, 4, 90))
    same(x.T.mean(0), x.mean(2).compute().T)
    same(da.nanmean(x.transpose(1, 2, 0), (1, 2)), da.nanmean(x, (0, 2)).compute())


@pytest.mark.parametrize(
    "dtype", ["int8", "uint8", "int32", "int64", "uint64", "float32", "float64"]
)
def test_divisions_by_powers_of_two_are_exact(dtype):
    is_float = np.dtype(dtype).kind == "f"
    info = np.finfo(dtype) if is_float else np.iinfo(dtype)
    special = [-0.0, np.nan, np.inf, 3 * info.smallest_subnormal] if is_float else [info.min + 1]
    a = np.array([info.min, info.max, 0, 1, 7, *special], dtype)
    x = da.from_array(a, chunks=4)
    with np.errstate(all="ignore"):
        for divisor in (1, 2, 3, 64):
            for operation in (np.true_divide, np.floor_divide, np.remainder):
                same(operation(x, divisor), operation(a, divisor))
    assert passes(x / 4) == ["constants"]
    assert passes(x / 3) == []


def test_constants_are_folded():
    x = (da.sqrt(da.full(10, 16.0, chunks=3)) + 1).astype("int8")
    same(x, np.full(10, 5, "int8"))
    assert "1 instructions" in x.explain()


def test_passes_are_switched_off_by_name_or_all_at_once():
    source = Source(numbers(8, 40))
    x = (da.from_array(source, chunks=(8, 20), meta=source.data) / 2).mean(0)[5]

    def read(**options):
        source.reads.clear()
        x.compute(**options)
        return source.count

    assert (passes(x), read()) == (["constants", "slices"], 8)
    assert (passes(x, optimize_graph=False), read(optimize_graph=False)) == ([], 160)
    with tessera.config.set({"optimization.disable": ["slices"]}):
        assert (passes(x), read()) == (["constants"], 160)
    refused = pytest.raises(ValueError, match=r'no pass "slice"; the passes are cuts, functions, ')
    with tessera.config.set({"optimization.disable": "slice"}), refused:
        x.compute()
    assert (passes(x), read()) == (["constants", "slices"], 8)


def test_a_compute_without_passes_leaves_those_of_other_threads_on():
    started, checked = threading.Event(), threading.Event()
    waiting = da.ones(1).map_blocks(lambda b: (started.set(), checked.wait(30), b)[2], dtype=float)
    thread = threading.Thread(target=waiting.compute, kwargs={"optimize_graph": False})
    thread.start()
    try:
        assert started.wait(30)
        assert passes(da.arange(9.0) / 2) == ["constants"]
    finally:
        checked.set()
        thread.join()


@pytest.mark.parametrize("dtype", [float, object])
@pytest.mark.parametrize(("optimize_graph", "elements"), [(True, 8), (False, 8 * 20)])
def test_to_delayed_can_switch_the_optimizer_off(dtype, optimize_graph, elements):
    source = Source(numbers(8, 20))
    x = da.from_array(source, (4, 20), meta=np.ndarray).sum(0)[5:6].astype(dtype)
    (block,) = x.to_delayed(optimize_graph=optimize_graph)
    assert tessera.delayed(list)(block).compute() == [source.data[:, 5].sum()]
    assert source.count == elements


def minus_least(block):
    return block - block.min()


def by_chunks(function, a, chunks):
    out = np.empty_like(a)
    for key in da.core.slices_from_chunks(chunks):
        out[key] = function(a[key])
    return out


@pytest.mark.parametrize("chunks", [(2, 3, 4), (2, -1, 4), (-1, 3, -1), (1, 3, 4), (3, 4, 5)])
@pytest.mark.parametrize("dtype", ["i2", "f4"])
def test_reductions_of_functions_that_see_their_chunks(chunks, dtype):
    a = (numbers(4, 6, 12) ** 2 % 31).astype(dtype)
    x = da.from_array(a, chunks)
    y, want = x.map_blocks(minus_least, dtype=dtype), by_chunks(minus_least, a, x.chunks)
    for axis in [None, 0, 2, (0, 2), (1, 2)]:
        same((y * x + 1).sum(axis), (want * a + 1).sum(axis))
        same(y.max(axis, keepdims=True), want.max(axis, keepdims=True))
        np.testing.assert_allclose(y.std(axis, ddof=1).compute(), want.std(axis, ddof=1), 1e-5)
    for axis in [None, 1]:
        same(y.argmax(axis), want.argmax(axis))
    same(y - y.max(0), want - want.max(0))
    for other in [chunks, (4, 2, 6)]:
        z = (y * -2).rechunk(other)
        same(z.map_blocks(minus_least, dtype=dtype), by_chunks(minus_least, want * -2, z.chunks))


def test_a_reduction_does_not_store_the_result_of_a_function_that_sees_its_chunks():
    x = da.from_array(numbers(400, 600), 200)
    y = x.map_blocks(minus_least, dtype=float)
    assert bytes_written((y + x).sum(0)) < x.nbytes / 20
    assert bytes_written((y * 2).map_blocks(minus_least, dtype=float).max()) < x.nbytes / 20


@pytest.mark.parametrize("dtype", ["f4", "i2", "c16"])
@pytest.mark.parametrize("axis", [0, 1])
@pytest.mark.parametrize("steps", [1, (2, 1, 3, 2) * 6, 20])
@pytest.mark.thorough(both_modes=True)
def test_rows_of_a_table_are_looked_up_in_the_chunks_of_their_reader(dtype, axis, steps):
    table = np.moveaxis(numbers(3, 200, 400).astype(dtype), 0, axis)
    values = np.moveaxis(numbers(48, 200, 400).astype(dtype), 0, axis)
    rows = np.random.default_rng(0).integers(-3, 3, 48)
    x = da.from_array(values, chunks={axis: steps, 1 - axis: -1, 2: -1})
    difference = x - da.take(da.from_array(table, chunks=-1) + 1, rows, axis).rechunk(x.chunks)
    same(difference, values - np.take(table + 1, rows, axis))
    assert "lookups" in passes(difference)


@pytest.mark.parametrize("dtype", ["uint8", "int64", "float16", "float32", "float64"])
def test_a_wide_margin_of_a_given_constant_is_not_stored(dtype):
    def change(xp, x):
        return xp.maximum(x, xp.pad(x, ((100, 0), (0, 0)), constant_values=1)[:300])

    a = (numbers(300, 600) % 2).astype(dtype)
    x = change(da, da.from_array(a, chunks=(1, -1)))
    same(x, change(np, a))
    assert bytes_written(x) < 1.1 * bytes_written(da.maximum(da.from_array(a, (1, -1)), a[0, 0]))
