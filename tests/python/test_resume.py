# SPDX-License-Identifier: Apache-2.0
"""A loop that computes in each iteration does not repeat its earlier iterations."""

import weakref

import numpy as np
import pytest
import tessera.array as da
import zarr

VALUES = np.random.default_rng(0).random((12, 10))


def relax(a):
    a = a.copy()
    while True:
        before = a.copy()
        a[1:-1] = (a[:-2] + a[2:]) / 2
        yield abs(a - before).max()


def leapfrog(u):
    """The result does not depend on the newest `v`, which the next iteration needs."""
    v = u[::-1]
    while True:
        u, v = (u + np.roll(v, 1, 0)) / 2, (v - u) / 2
        yield u


def alternate(u):
    v = u.T
    while True:
        u, v = (u + v.T) / 2, (v - u.T) / 2
        yield u[0, 0]
        yield v[1:]


@pytest.mark.parametrize("dtype", ["float64", "float16", "complex128"])
@pytest.mark.parametrize("loop", [relax, leapfrog, alternate])
def test_a_loop_has_the_results_of_numpy(loop, dtype):
    values = VALUES.astype(dtype)
    lazy, expected = loop(da.from_array(values, chunks=5)), loop(values)
    for _ in range(30):
        np.testing.assert_array_equal(next(lazy).compute(), next(expected), strict=True)


def test_a_loop_may_exceed_the_operations_of_one_program():
    u, v = da.from_array(np.arange(3)), da.ones(3, dtype=int)
    for _ in range(35):
        for _ in range(500):
            u, v = u + v.min() * v.max(), v + u.any() - v.all()
        total = int(u.sum())
    assert total == 3 + 3 * 35 * 500


def counted_up(x, steps=10):
    for _ in range(steps):
        x = x + 1
        int(x.sum())
    return x


@pytest.mark.parametrize("view", [np.s_[...], np.s_[::-2, 1:], np.s_[:, ::3]])
@pytest.mark.parametrize("order", "CF")
def test_changed_memory_is_read_again(view, order):
    source = np.zeros((4, 5), int, order)[view]
    x, steps = da.from_array(source), 0
    for index in np.ndindex(source.shape):
        x, steps = counted_up(x), steps + 10
        source[index] = 7
        np.testing.assert_array_equal(x.compute(), source + steps)


def test_two_loops_may_see_different_contents_of_one_source():
    source = np.zeros(3, int)
    x = da.from_array(source)
    first = counted_up(x)
    source[:] = 1
    second = counted_up(2 * x)
    source[:] = 0
    assert (second.compute().tolist(), first.compute().tolist()) == ([10] * 3, [10] * 3)


def test_functions_and_stores_are_read_again(tmp_path):
    calls = []
    x = da.zeros(3).map_blocks(lambda block: calls.append(1) or block, meta=np.zeros(0))
    counted_up(x)
    assert len(calls) == 10

    stored = zarr.open_array(str(tmp_path / "x"), mode="w", shape=(3,), dtype="f8")
    stored[:] = 1
    x = counted_up(da.from_zarr(tmp_path / "x"))
    stored[:] = 5
    assert x.compute().tolist() == [15] * 3


def test_a_slice_of_a_huge_array_stays_cheap():
    x = da.random.random((10**4, 10**8), chunks=(1, 10**5))
    for _ in range(10):
        x = x * 0 + 1
        assert float(x[0, 0]) == 1


def test_the_source_is_freed_with_the_arrays():
    source = np.zeros(3)
    reference, x = weakref.ref(source), counted_up(da.from_array(source))
    del source, x
    assert reference() is None


def test_a_failure_leaves_the_loop_usable():
    x = counted_up(da.from_array(np.arange(3)))
    with pytest.raises(IndexError):
        x[x].compute()
    assert counted_up(x).compute().tolist() == [20, 21, 22]
