# SPDX-License-Identifier: Apache-2.0
"""What the passes `chains`, `bands` and `pairs` save, and what they must not add."""

import re

import numpy as np
import pytest
import tessera
import tessera.array as da
import zarr
from places import worker_limit
from tessera._graph.layout.parts import in_parts
from tessera.distributed import Client

GRID = np.random.default_rng(0).random((800, 400))


def kinds(*arrays):
    """The kinds of the operations that have tasks, in the plan of these arrays."""
    plan = repr(tessera.visualize(*arrays, filename=None))
    return [kind for kind in re.findall(r"^%\d+ +(\w+)", plan, re.MULTILINE) if kind != "memory"]


def heat(xp, a, steps=6):
    a = a.copy()
    for _ in range(steps):
        a[1:-1, 1:-1] = 0.25 * (a[:-2, 1:-1] + a[2:, 1:-1] + a[1:-1, :-2] + a[1:-1, 2:])
    return a


def wave(xp, a):
    old = a
    for _ in range(6):
        old, a = a, 0.5 * (xp.roll(a, 1, 0) + xp.roll(a, -1, 1)) + a - old
    return a


def blur(xp, a):
    for _ in range(4):
        wide = xp.pad(a, 1, "edge")
        a = a + wide[:-2, 1:-1] - wide[1:-1, 2:]
    return a


def relax(xp, a, steps=6):
    """A stencil whose first term is a shifted slice of the padded array."""
    for _ in range(steps):
        wide = xp.pad(a, 1)
        a = 0.25 * (wide[2:, 1:-1] + wide[:-2, 1:-1] + wide[1:-1, 2:] + wide[1:-1, :-2])
    return a


def life(xp, a):
    board = a > 0.6
    shifts = [(i, j) for i in (-1, 0, 1) for j in (-1, 0, 1) if i or j]
    for _ in range(4):
        count = sum(xp.roll(board, shift, (0, 1)).astype("u1") for shift in shifts)
        board = (count == 3) | (board & (count == 2))
    return board


def complex_wave(xp, a):
    z = a + 0j
    for _ in range(6):
        z = z + 0.5j * (xp.roll(z, 1, 0) - xp.roll(z, -1, 1))
    return z.real


def complex_heat(xp, a):
    z = a * 1j
    for _ in range(6):
        z[1:-1, 1:-1] += 0.5j * (z[2:, 1:-1] - z[1:-1, :-2])
    return z.imag


def oscillate(xp, u, steps=40):
    v = 1 - u
    for _ in range(steps):
        u, v = u + 0.01 * v, v + 0.01 * ((1 - u * u) * v - u)
    return u + v


def spiral(xp, a):
    z = a + 0j
    for _ in range(20):
        z = z * 1j + a
    return z.imag


@pytest.mark.parametrize("chunks", [(200, 400), (400, 200)])
@pytest.mark.parametrize(
    ("loop", "kind"),
    [(loop, "fused") for loop in (heat, wave, blur, relax, complex_wave)]
    + [(oscillate, "tile"), (spiral, "tile")],
)
def test_a_loop_is_one_pass_over_memory(loop, kind, chunks):
    x = loop(da, da.from_array(GRID, chunks))
    assert kinds(x) == [kind]
    np.testing.assert_array_equal(x.compute(), loop(np, GRID))


@pytest.mark.parametrize("chunks", [(200, 400), (400, 200), -1])
def test_a_long_loop_that_pads_keeps_its_parts_and_has_no_tasks_for_margins(chunks):
    start = da.from_array(GRID, chunks)
    x = relax(da, start + 1, 60)
    assert in_parts(x).chunks == start.chunks
    counts = re.findall(r"^%\d+ +fused .*?: (\d+) chunks", x.explain(), re.MULTILINE)
    assert len(counts) > 1
    assert set(counts[:-1]) == {counts[-1]}
    np.testing.assert_array_equal(x.compute(), relax(np, GRID + 1, 60))


@pytest.mark.parametrize(
    ("first", "second", "wanted"),
    [
        ((39, 40, 1), (40, 40), (40, 40)),
        ((1, 40, 39), (42, 38), (42, 38)),
        ((40, 40), (39, 40, 1), (40, 40)),
        ((39, 40, 1), (80,), (39, 40, 1)),
        ((27, 27, 26), (28, 28, 24), (27, 27, 26)),
        ((38, 21, 21), (40, 40), (38, 21, 21)),
    ],
)
def test_a_result_drops_a_thin_end_chunk_only_for_chunks_of_a_similar_length(first, second, wanted):
    a = np.arange(80)
    x = da.from_array(a, (first,)) - da.from_array(a[::-1], (second,))
    assert in_parts(x).chunks == (wanted,)
    np.testing.assert_array_equal(x.compute(), a - a[::-1])


@pytest.mark.parametrize("dtype", ["f4", "f8"])
def test_assignments_of_complex_numbers_work_on_their_parts(dtype):
    a = GRID.astype(dtype)
    x = complex_heat(da, da.from_array(a, (200, -1)))
    assert not re.search(r"chunks of \(\d+, \d+, 2\)", x.explain())
    np.testing.assert_array_equal(x.compute(), complex_heat(np, a), strict=True)


def test_a_stencil_on_booleans_is_fused():
    a = np.tile(GRID, 4)
    x = life(da, da.from_array(a, (400, -1)))
    assert kinds(x) in (["fused"], ["tile", "fused"])
    np.testing.assert_array_equal(x.compute(), life(np, a), strict=True)


def test_many_sweeps_keep_their_own_results():
    def reduce(xp, a):
        for _ in range(40):
            a = xp.where(a > a.min(), a, 1.5) * (a.max() < 2)
            yield from (a.min(), (a > 1).sum())

    got, wanted = list(reduce(da, da.from_array(GRID[:50], -1))), list(reduce(np, GRID[:50]))
    assert repr(tessera.visualize(*got, filename=None)).count("sweep") >= 30
    assert list(da.compute(*got)) == wanted


def softmax(xp, a, axis=-1):
    e = xp.exp(a - a.max(axis, keepdims=True))
    return e / e.sum(axis, keepdims=True)


def nearest(xp, a):
    return ((a[:, None, :16] - a[None, :12, :16]) ** 2).sum(axis=2).argmin(axis=1)


def test_reductions_of_rows_are_fused_with_their_readers():
    a = np.tile(GRID, (30, 1))[:, :20]
    x = da.from_array(a, (12000, -1))
    for function in (softmax, nearest):
        assert kinds(function(da, x)) == ["fused"]
        np.testing.assert_allclose(function(da, x).compute(), function(np, a), 1e-14)
    assert "4 stages" in softmax(da, x).explain()  # so the exponentials are computed once


@pytest.mark.parametrize("name", ["sum", "mean", "prod", "var", "max", "nanmax", "argmin", "any"])
@pytest.mark.parametrize("row", [(1,), (3,), (11,), (16,), (70,), (2500,), (3, 5), (40, 70)])
def test_fused_reductions_of_rows_keep_their_bits(name, row):
    rows = 2 * (2**17 // np.prod(row)) + 1
    a = np.random.default_rng(1).normal(size=(rows, *row))
    a.flat[::1001] = np.resize([np.nan, -np.nan, 0, -0.0, np.inf], a.flat[::1001].shape)
    axis = tuple(range(1, a.ndim)) if name != "argmin" else -1
    for chunks in [(rows // 2, *row), (rows // 2, *row[:-1], row[-1] // 2 + 1)]:
        x = da.from_array(a, chunks).rechunk((rows // 2, *row))
        reduced = getattr(da, name)(x * 2, axis=axis, keepdims=True)
        results = x - reduced, reduced
        fused = [one.tobytes() for one in da.compute(*results)]
        with tessera.config.set({"optimization.disable": ["bands"]}):
            is_same = fused == [one.tobytes() for one in da.compute(*results)]
        assert is_same, chunks


def store_and_reduce(x, y):
    """Yield arrays, each followed by reductions that read it."""
    new = x - y * 3
    yield new, (new * new).sum()
    yield new, abs(new - x).max(), new.min(axis=0)
    yield new, new.sum(), new.std(axis=1)
    new = da.roll(x, 1, 1) * y
    yield new, (new > 7).sum(axis=1)
    new = da.sign(x - y)
    yield new, new.mean()


@pytest.mark.parametrize("dtype", ["f4", "f8", "i4"])
def test_one_task_stores_a_persisted_chunk_and_reduces_it(dtype):
    a = (np.tile(GRID[:701], 2)[:, 1:] * 99).astype(dtype)
    x, y = (da.from_array(values, (400, -1)) for values in (a, a[::-1].copy()))
    for arrays in store_and_reduce(x, y):
        merged = [one.compute() for one in tessera.persist(*arrays)]
        with tessera.config.set({"optimization.disable": ["chains"]}):
            separate = [one.compute() for one in tessera.persist(*arrays)]
        assert [one.tobytes() for one in merged] == [one.tobytes() for one in separate]
    np.testing.assert_array_equal(merged[0], np.sign(a - a[::-1]))


def test_an_array_that_is_needed_later_is_reduced_by_the_task_that_stores_it():
    x = da.from_array(np.tile(GRID, 2), (400, -1))
    heavy = da.arctan2(da.sin(x), da.exp(x)) ** x
    result = heavy.cumsum(axis=1) - heavy.mean()
    assert "sweep" in result.explain()
    assert "sweep" not in repr(tessera.visualize(heavy, heavy.mean(), filename=None))
    with tessera.config.set({"optimization.disable": ["chains"]}):
        separate = result.compute()
    np.testing.assert_array_equal(result.compute(), separate)


def test_a_long_chain_stores_only_its_state_between_programs():
    x = oscillate(da, da.from_array(GRID[:8], 100), 200)
    assert kinds(x).count("tile") <= 3
    np.testing.assert_array_equal(x.compute(), oscillate(np, GRID[:8], 200))


@pytest.mark.parametrize("dtype", ["f4", "f8"])
def test_products_with_one_matrix_read_it_once(dtype):
    a = GRID.astype(dtype)
    x = da.from_array(a, (200, -1))
    chained, siblings = x.T @ da.sqrt(x @ a[0]), (x @ a[0], x.T @ a[:, 0])
    assert kinds(chained).count("fused") == kinds(*siblings).count("fused") == 1
    assert "matmul" not in kinds(chained) + kinds(*siblings)
    wanted = a.T @ np.sqrt(a @ a[0]), a @ a[0], a.T @ a[:, 0]
    for got, values in zip((chained.compute(), *da.compute(*siblings)), wanted, strict=True):
        np.testing.assert_allclose(got, values, 100 * np.finfo(dtype).eps)


@pytest.mark.parametrize("dtype", ["f4", "f8"])
@pytest.mark.parametrize("columns", [2, 3, 8, 16, 17, 300, 2100])
def test_products_keep_their_bits_in_a_short_last_band(dtype, columns):
    rng = np.random.default_rng(columns)
    for extra in (1, 2, 5, 11):
        rows = 2 ** (18 - columns.bit_length()) + extra
        a = rng.random((2 * rows, columns)).astype(dtype, order="CF"[extra == 5])
        x = da.from_array(a, (rows, -1))
        results = x @ a[0], x.T @ (x @ a[0] - 1)
        fused = [one.tobytes() for one in da.compute(*results)]
        with tessera.config.set({"optimization.disable": ["bands"]}):
            is_same = fused == [one.tobytes() for one in da.compute(*results)]
        assert is_same, extra


def test_a_divided_chunk_is_one_chunk_again_for_its_readers():
    x = heat(da, da.from_array(GRID, -1))
    wanted = heat(np, GRID)
    shapes = x.map_blocks(lambda block: np.array([block.shape]), chunks=(1, 2), dtype=int)
    assert shapes.compute().tolist() == [[800, 400]]
    np.testing.assert_array_equal(x.persist().compute(), wanted)
    total = x.sum().compute()
    with tessera.config.set({"optimization.disable": ["bands"]}):
        assert x.sum().compute() == total


def test_only_the_chunks_near_a_slice_are_computed():
    seen = set()

    def note(block, block_id=None):
        seen.add(block_id[0])
        return block

    x = heat(da, da.from_array(GRID, (50, -1)).map_blocks(note, dtype=float))[420:430]
    assert "fused" in kinds(x)
    np.testing.assert_array_equal(x.compute(), heat(np, GRID)[420:430])
    assert seen == {7, 8, 9}


def test_a_worker_with_little_memory_gives_the_same_bits():
    def total():
        x = da.random.default_rng(1).random((3000, 1500), chunks=500)
        return (wave(da, x) ** 2).sum()

    assert "fused" in kinds(total())
    wanted = total().compute()
    limit = worker_limit(48_000_000)
    with Client(n_workers=1, threads_per_worker=1, memory_limit=limit, dashboard_address=None):
        assert total().compute() == wanted


def masked_sums(block):
    sums = np.zeros(block.shape)
    for side in range(2):
        values = block[:, :, side]
        for group in range(2):
            sums[:, :, group][values % 2 == group] += values[values % 2 == group]
    return sums


@pytest.mark.parametrize("number", [0, 3, 7])
def test_one_chunk_of_fused_stages_reads_only_its_own_source(number, tmp_path):
    a = np.tile((GRID * 100).astype("i1"), (2, 2)).reshape(1600, 400, 2)
    stored = zarr.create_array(tmp_path / "a.zarr", data=a, chunks=(200, 400, 2))
    for other in set(range(8)) - {number}:
        (tmp_path / f"a.zarr/c/{other}/0/0").write_bytes(b"a read of this chunk fails")
    rows = np.s_[200 * number : 200 * (number + 1)]

    with Client(n_workers=1), tessera.config.set({"optimization.translate": "always"}):
        x = da.from_zarr(stored).map_blocks(masked_sums, dtype=float)[rows]
        assert "fused" in kinds(x)
        np.testing.assert_array_equal(x.compute(), masked_sums(a)[rows], strict=True)
