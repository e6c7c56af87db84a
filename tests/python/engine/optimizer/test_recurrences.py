# SPDX-License-Identifier: Apache-2.0
"""Loops that assign rows from other rows, which the pass `recurrences` computes row by row."""

import re

import numpy as np
import pytest
import tessera
import tessera.array as da
from cuts import ALL_DTYPES, elements, same
from tessera.distributed import Client

ROWS = 40


def is_rewritten(*arrays):
    return bool(
        re.search(r"passes: [a-z, ]*recurrences", repr(tessera.visualize(*arrays, filename=None)))
    )


def forward(xp, a, b):
    for i in range(1, ROWS):
        a[i] = 0.5 * a[i - 1] + b[i]
    return (a,)


def tridiagonal(xp, c, d):
    for i in range(1, ROWS):
        pivot = 4 - c[i - 1]
        c[i] = c[i] / pivot
        d[i] = (d[i] - d[i - 1]) / pivot
    for i in range(ROWS - 2, -1, -1):
        d[i] -= c[i] * d[i + 1]
    return d, c[7]


def interior(xp, a, b):
    for i in range(2, ROWS):
        a[i, 1:-1] = a[i - 1, 2:] - a[i - 2, 1:-1] + a[i - 1, :-2] * b[i, 0]
        a[i, 0] = a[i, 1]
    return (a,)


def overlapping(xp, a, b):
    for i in range(3, ROWS - 2):
        a[i : i + 2] = a[i - 3 : i].max(axis=0) - a[i + 1 : i - 1 : -1]
    return (a,)


def swapping(xp, a, b):
    """Rows are read long before they are used, and an intermediate array is a result."""
    saved = []
    for i in range(ROWS - 1):
        row = a[i].copy()
        saved.append(a[(7 * i) % ROWS].copy())
        a[i], a[-1 - i] = a[-1 - i] + 1, row
        if i == 20:
            half = a.copy()
    return a, xp.stack(saved[::-1]), half


def by_elements(xp, a, b):
    for i in range(1, 12):
        for j in range(1, 4):
            a[i, j] = a[i - 1, j] + a[i, j - 1]
    return (a,)


LOOPS = [forward, tridiagonal, interior, overlapping, swapping, by_elements]


def check(loop, chunks):
    a, b = np.random.default_rng(0).random((2, ROWS, 9))
    results = loop(da, da.from_array(a, chunks) + 0, da.from_array(b, chunks).persist())
    assert is_rewritten(*results)
    for got, wanted in zip(da.compute(*results), loop(np, a.copy(), b.copy()), strict=True):
        np.testing.assert_array_equal(got, wanted, strict=True)


@pytest.mark.parametrize("chunks", [-1, (7, 4), ((1, 30, 9), (9,))])
@pytest.mark.parametrize("loop", LOOPS)
def test_recurrences_give_the_results_of_numpy(loop, chunks):
    check(loop, chunks)


def test_recurrences_run_on_a_cluster():
    with Client(n_workers=2, threads_per_worker=1, dashboard_address=None):
        for loop in LOOPS:
            check(loop, (7, 4))


def some_key(rng, shape, axis, start, length):
    key = [slice(None) if rng.random() < 0.7 else slice(1, None, 2) for _ in shape]
    key[axis] = slice(start, start + length)
    return tuple(key)


def test_random_moves_of_rows_along_any_axis_for_every_dtype(rounds):
    rewritten = 0
    for seed in range(rounds(120)):
        rng = np.random.default_rng(seed)
        shape = [int(size) for size in rng.integers(2, 5, rng.integers(1, 4))]
        axis = int(rng.integers(len(shape)))
        shape[axis] = int(rng.integers(24, 150))
        a = elements(rng, shape, ALL_DTYPES[seed % len(ALL_DTYPES)])
        x = da.from_array(a.copy(), [int(rng.integers(1, size + 9)) for size in shape])
        others = []
        for _ in range(rng.integers(10, 100)):
            length = int(rng.choice([1, 1, 1, 2, 3] * 10 + [20]))
            to, source = (int(n) for n in rng.integers(0, shape[axis] - length + 1, 2))
            key = some_key(rng, shape, axis, to, length)
            read = (*key[:axis], slice(source, source + length), *key[axis + 1 :])
            if rng.random() < 0.03:
                others.append(
                    (x.copy(), a.copy()) if rng.random() < 0.3 else (x[key], a[key].copy())
                )
            x[key], a[key] = da.flip(x[read]), np.flip(a[read]).copy()
        arrays, wanted = zip((x, a), (x[::5], a[::5]), *others, strict=True)
        rewritten += is_rewritten(*arrays)
        for got, want in zip(da.compute(*arrays), wanted, strict=True):
            np.testing.assert_array_equal(got, want, f"seed {seed}", strict=True)
    assert rewritten > rounds(120) // 2


@pytest.mark.parametrize("length", [1000, 20_000])
def test_a_step_does_not_copy_the_array(length):
    a = np.random.default_rng(0).random((ROWS, length))
    (x,) = forward(da, da.from_array(a, -1), da.from_array(a, -1))
    written = re.search(r"([\d.]+) (.)iB written", x.explain())
    assert float(written[1]) * {"K": 2**10, "M": 2**20}[written[2]] <= 4 * a.nbytes
    same(x, forward(np, a.copy(), a)[0])


def test_stencils_and_growing_reads_are_left_alone():
    x, y = da.ones((ROWS, ROWS)) * da.arange(ROWS), da.arange(400.0)
    for _ in range(20):
        x[1:-1] = x[2:] + x[:-2]
        x[0], x[-1] = x[1], x[-2]
    for i in range(1, 400):
        y[i] = y[:i].mean()
    assert not is_rewritten(x, y)
