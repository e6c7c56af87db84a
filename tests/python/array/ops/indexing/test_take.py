# SPDX-License-Identifier: Apache-2.0
"""Functions of arrays of indices, against NumPy."""

import numpy as np
import pytest
import tessera.array as da
from cuts import cases, cut, elements, resized, same, some_axis


def test_rows_are_taken_by_listed_and_by_computed_indices():
    for rng, a, x in cases(150, ndim=(1, 3), least=1):
        axis = some_axis(rng, a.ndim)
        indices = rng.integers(-a.shape[axis], a.shape[axis], rng.integers(0, 7, rng.integers(3)))
        same(da.take(x, indices, axis), a.take(indices, axis))
        same(da.take(x, cut(rng, np.int8(indices)), axis), a.take(indices, axis))
        mode = rng.choice(["wrap", "clip"])
        same(x.take(9 * indices, mode=mode), a.take(9 * indices, mode=mode))


@pytest.mark.parametrize("dtype", ["i1", "u1", "i2", "u2", "i4", "u4", "u8"])
def test_a_table_is_read_by_indices_of_any_integer_type(dtype):
    rng = np.random.default_rng(0)
    size, least = min(np.iinfo(dtype).max, 40_000), max(np.iinfo(dtype).min, -100)
    indices = rng.integers(least, size, (70, 90)).astype(dtype)
    lazy = da.from_array(indices, (40, 67)) + 0
    for shape, axis, kind in ((size,), 0, "u1"), ((size, 3), 0, "f4"), ((2, size), 1, "c16"):
        table = rng.integers(256, size=shape).astype(kind)
        same(da.take(da.asarray(table), lazy, axis), table.take(indices.astype(int), axis))
    indices = np.zeros(3000, dtype)
    indices[2500] = 77
    with pytest.raises(IndexError, match="index 77 is out of bounds"):
        da.arange(77)[da.from_array(indices) + 0].compute()


def test_each_line_has_indices_of_its_own():
    for rng, a, x in cases(100, ndim=(1, 3), least=1):
        axis = some_axis(rng, a.ndim)
        shape = resized(resized(a.shape, some_axis(rng, a.ndim), 1), axis, rng.integers(9))
        indices = rng.integers(-a.shape[axis], a.shape[axis], shape)
        same(da.take_along_axis(x, cut(rng, indices), axis), np.take_along_axis(a, indices, axis))
        values, want = elements(rng, shape, a.dtype), a.copy()
        da.put_along_axis(x, cut(rng, indices), cut(rng, values), axis)
        np.put_along_axis(want, indices, values, axis)
        x.put([-1, 0, a.size // 2], [1, 0])
        want.put([-1, 0, a.size // 2], [1, 0])
        same(x, want)


def test_values_are_inserted_anywhere():
    for rng, a, x in cases(100, ndim=(1, 3)):
        axis = some_axis(rng, a.ndim)
        indices = rng.integers(-a.shape[axis], a.shape[axis] + 1, rng.integers(1, 6))
        values = elements(rng, resized(a.shape, axis, len(indices)), a.dtype)
        for obj, added in [
            (indices, values),
            (indices[:1], values),
            (int(indices[0]), values.take(0, axis)),
            (slice(1, None, 2), 1),
        ]:
            dtype = np.result_type(a, np.asarray(added))
            expected = np.insert(a.astype(dtype), obj, added, axis)
            same(da.insert(x, obj, cut(rng, added), axis), expected)


def test_shuffled_groups_lie_each_in_one_chunk():
    a = np.arange(24).reshape(3, 8)
    got = da.from_array(a, (2, 4)).shuffle([[6, 5, 2], [4, 1], [3, 0, 7]], axis=1)
    same(got, a[:, [6, 5, 2, 4, 1, 3, 0, 7]])
    assert got.chunks[1] == (5, 3)


@pytest.mark.direct
def test_take_reads_booleans_as_the_indices_0_and_1():
    a, truths = np.arange(10, 14), np.array([True, False, True, True])
    np.testing.assert_array_equal(da.take(da.from_array(a, 3), truths).compute(), a.take(truths))


def test_put_refuses_an_array_in_memory():
    with pytest.raises(TypeError, match="only a Tessera array"):
        da.put(np.zeros(3), [0], 1)
