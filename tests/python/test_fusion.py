# SPDX-License-Identifier: Apache-2.0
"""What the passes `chains`, `bands` and `pairs` save, and what they must not add."""

import re

import numpy as np
import pytest
import tessera
import tessera.array as da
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
    [(heat, "fused"), (wave, "fused"), (blur, "fused"), (oscillate, "tile"), (spiral, "tile")],
)
def test_a_loop_is_one_pass_over_memory(loop, kind, chunks):
    x = loop(da, da.from_array(GRID, chunks))
    assert kinds(x) == [kind]
    np.testing.assert_array_equal(x.compute(), loop(np, GRID))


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
    with Client(n_workers=1, threads_per_worker=1, memory_limit="48MB", dashboard_address=None):
        assert total().compute() == wanted
