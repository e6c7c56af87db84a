# SPDX-License-Identifier: Apache-2.0
"""Paths that depend on how large arrays lie in memory: short axes, thin chunks, rows with gaps."""

import re

import numpy as np
import pytest
import tessera.array as da
from cuts import ALL_DTYPES, cases, elements, same
from grids import DTYPES
from numpy.lib.stride_tricks import sliding_window_view

pytestmark = pytest.mark.usefixtures("anywhere")


def numbers(shape, dtype=float):
    return elements(np.random.default_rng(1), shape, dtype)


def operations(x):
    return re.findall(r"^%\d+ +(\w+)", x.explain(), re.MULTILINE)


@pytest.mark.sample(1)
@pytest.mark.parametrize("dtype", DTYPES)
def test_reductions_over_and_beside_a_short_last_axis(dtype):
    for width in (2, 3, 4, 5):
        a = numbers((90, 70, width), dtype)
        x = da.from_array(a, (50, 33, -1))
        for name in ("sum", "min", "max", "any", "all", "argmax", "argmin"):
            same(getattr(x, name)(-1), getattr(a, name)(-1))
            same(getattr(x.reshape(-1, width), name)(0), getattr(a.reshape(-1, width), name)(0))
        for name in ("mean", "var"):
            for axis in (-1, (0, 1)):
                want = getattr(a, name)(axis, dtype=float)
                np.testing.assert_allclose(getattr(x, name)(axis).compute(), want, rtol=1e-5)
    a = numbers((80, 2, 60, 2), dtype)
    same(da.from_array(a, (30, 2, 25, 2)).sum((1, 3), keepdims=True), a.sum((1, 3), keepdims=True))


@pytest.mark.parametrize("dtype", ["u1", "i2", "f4", "f8"])
def test_values_that_do_not_vary_along_a_short_axis(dtype):
    def expression(xp, points, w):
        scale = (w * 3 + 1)[:, None]
        picked = xp.where(xp.arange(points.shape[1]) > 0, scale, (w // 2)[:, None])
        return (points * scale + picked) * scale - w[:, None]

    for width in (2, 3, 4):
        a, w = numbers((3001, width), dtype) % 4, numbers(3001, dtype) % 4
        x, v = da.from_array(a, (1300, -1)), da.from_array(w, 700) + 0
        same(expression(da, x, v), expression(np, a, w))
        same(expression(da, x, v.persist()).sum(0), expression(np, a, w).sum(0))


@pytest.mark.parametrize("dtype", ["c8", "c16"])
def test_a_loop_on_complex_numbers_is_cut_between_its_iterations(dtype):
    c = (numbers((200, 200), dtype) / 500).astype(dtype)
    w, x = c, da.from_array(c, (70, 200))
    y = x
    for _ in range(30):
        w, y = w * w + c, y * y + x
    np.testing.assert_allclose(y.compute(), w, rtol=1e-5)
    np.testing.assert_allclose((y / (x + 1)).imag.compute(), (w / (c + 1)).imag, atol=1e-6)
    assert len(operations(y)) < 10


def test_shared_values_count_once_and_repeated_ones_are_stored():
    a = numbers((300, 200)) / 400
    x = da.from_array(a, 128)
    want, y = a, x
    for _ in range(12):
        want, y = want * want + want, y * y + y
    assert operations(y) == ["memory", "tile"]
    same(y, want)
    weighted = x * da.cos(x[:, :1])
    assert operations(weighted) == ["memory", "tile", "tile"]
    np.testing.assert_allclose(weighted.compute(), a * np.cos(a[:, :1]))


def test_reshapes_of_memory_in_any_layout():
    for rng, a, _ in cases(60, least=1):
        turned = a.transpose(rng.permutation(a.ndim))[:: rng.choice([1, -1, 2])]
        x = da.from_array(turned, int(rng.integers(1, 6)))
        shape = rng.permutation([*turned.shape, 1]).tolist()
        same(x.ravel(), turned.ravel())
        same((x * 2)[::-1].reshape(shape), (turned * 2)[::-1].reshape(shape))
    x = da.from_array(a := numbers((12, 8)), (4, 4))
    assert operations(x.reshape(6, 2, 8) + 1) == ["memory", "tile"]
    by_chunks = da.reshape_blockwise(x, (96,))
    same(by_chunks, a.reshape(3, 4, 2, 4).transpose(0, 2, 1, 3).ravel())


def test_axes_of_memory_with_gaps_are_split_without_a_copy():
    a = numbers((12, 5, 20))[:, :4, 1:19:3]
    x = da.from_array(a, (4, -1, -1))
    for shape in [(6, 2, 2, 2, 3, 2), (12, 1, 4, 2, 1, 3, 1), (3, 4, 4, 3, 2)]:
        assert operations(x.reshape(shape) + 1) == ["memory", "tile"]
        same(x.reshape(shape) + 1, a.reshape(shape) + 1)
    for shape in [(12, 3, 8), (12, 2, 12), (24, 12), (12, 6, 4)]:
        same(x.reshape(shape) + 1, a.reshape(shape) + 1)


def test_reshaped_memory_outlives_its_handles():
    y = da.from_array(np.arange(2.0**16), 2**12).reshape(2**8, 2**8).persist()
    same(y.sum(1), np.arange(2.0**16).reshape(2**8, 2**8).sum(1))


@pytest.mark.parametrize("dtype", ["u2", "f4", "f8"])
def test_thin_chunks_are_reduced_together_in_the_order_of_the_tree(dtype):
    a = (np.random.default_rng(2).random((37, 70, 64)) * 1000).astype(dtype)
    x = da.from_array(a, (1, -1, -1))
    assert "3 chunks of (16, 70, 64)" in x.sum(0).explain()
    groups = [sum(part.astype(float)) for part in np.split(a, [16, 32])]
    np.testing.assert_array_equal(x.sum(0, dtype=float).compute(), sum(groups))
    same(x.argmax(0), a.argmax(0))
    same(x[:5].min(0), a[:5].min(0))


@pytest.mark.sample(3)
@pytest.mark.parametrize("dtype", ["u1", "c8"])
@pytest.mark.parametrize("chunks", [(300, 310), (300, -1)])
@pytest.mark.parametrize("axis", [0, 1])
def test_joins_of_computed_parts(dtype, chunks, axis):
    a = numbers((700, 650), dtype)
    x = da.from_array(a, chunks)
    parts = [x + 1, x.cumsum(1, dtype=dtype), x.map_blocks(np.negative), x, x[::-1]]
    wanted = [a + 1, parts[1].compute(), -a, a, a[::-1]]
    joined, whole = da.concatenate(parts, axis), np.concatenate(wanted, axis)
    same(joined, whole)
    same(da.stack(parts[:3], axis), np.stack(wanted[:3], axis))
    same(da.concatenate(parts[:2] * 2, axis), np.concatenate(wanted[:2] * 2, axis))
    found = da.compute(joined, parts[0], parts[1][5:])
    for got, want in zip(found, (whole, wanted[0], wanted[1][5:]), strict=True):
        np.testing.assert_array_equal(got, want)
    for got, want in zip(da.compute(joined, joined[3:]), (whole, whole[3:]), strict=True):
        np.testing.assert_array_equal(got, want)


def test_large_results_with_narrow_or_few_chunks():
    a = numbers((1500, 1501), "f4")
    x = da.from_array(a, 500)
    same(da.stack([x, x + 1, x], -1), np.stack([a, a + 1, a], -1))
    same(da.pad(x.astype(float), 2), np.pad(a.astype(float), 2))
    same(da.from_array(a, -1).T.astype(float), a.T.astype(float))


@pytest.mark.sample(5)
@pytest.mark.parametrize("dtype", ALL_DTYPES)
def test_scans_of_long_rows_with_gaps(dtype):
    a = numbers((9, 2500, 3), dtype) != 0 if dtype == "float16" else numbers((9, 2500, 3), dtype)
    for axes, chunks in [
        ((0, 1, 2), (4, 1100, 1)),
        ((0, 2, 1), (2, 2, 700)),
        ((1, 2, 0), (600, 3, 9)),
    ]:
        b = a.transpose(axes).copy()
        x = da.from_array(b, chunks)
        for axis in range(3):
            same(x.cumsum(axis), b.cumsum(axis))
    line = a.ravel()[: 2**15] % 2 if a.dtype.kind != "c" else a.ravel()[: 2**15]
    same(da.from_array(line, 5000).cumsum(0), line.cumsum())


def test_exact_reductions_take_whole_rows():
    a = numbers((256, 128, 200), "u1")
    x = da.from_array(a, (32, 128, 70))
    same(x.max(0), a.max(0))
    same(x.argmin(0), a.argmin(0))
    same(x.argmax(), a.argmax())
    same((x > 50).sum((0, 2)), (a > 50).sum((0, 2)))


@pytest.mark.parametrize("dtype", ["u1", "f4", "c16"])
def test_assignments_to_rows_with_gaps(dtype):
    for keys in [[np.s_[5:400:3, 100:650]], [np.s_[7], np.s_[:, 301], np.s_[300:, ::2]]]:
        a = numbers((600, 700), dtype)
        x = da.from_array(a.copy(), (300, 300))
        for value, key in enumerate(keys):
            x[key] = a[key] = value + 101
        same(x, a)


def test_running_sums_of_positive_numbers_never_fall():
    a = np.random.default_rng(3).random((3, 9000), "f4") ** 20
    sums = da.from_array(a, (1, 2100)).cumsum(1).compute()
    assert (np.diff(sums) >= 0).all()
    np.testing.assert_allclose(sums, a.cumsum(1, float), rtol=1e-5)
    stacked = da.from_array(a.T.copy(), (2100, 1)).cumsum(0).compute()
    np.testing.assert_array_equal(stacked.T, sums)


@pytest.mark.sample(10)
@pytest.mark.parametrize("dtype", DTYPES)
def test_windows_that_convert_wide_or_long_boxes(dtype):
    for shape, chunks, window in [
        ((150, 300), (70, 140), 17),
        ((20000,), 9001, 5),
        ((9, 400, 3), (4, 300, 2), 90),
    ]:
        a = numbers(shape, dtype)
        x, axis = da.from_array(a, chunks), len(shape) // 3
        windows = sliding_window_view(a, window, axis)
        same(da.moving_sum(x, window, axis), windows.sum(-1))
        same(sliding_window_view(x, window, axis).any(-1), windows.any(-1))
        np.testing.assert_allclose(
            da.moving_mean(x, window, axis).compute(), windows.mean(-1), rtol=1e-6, strict=True
        )


def test_a_function_may_change_a_chunk_that_is_part_of_a_larger_array():
    def negate_in_place(block):
        assert block.flags.c_contiguous
        block *= -1
        return block

    a = numbers((90, 200))
    same(da.from_array(a, (40, 70)).map_blocks(negate_in_place, dtype=float), -numbers((90, 200)))
    np.testing.assert_array_equal(a, numbers((90, 200)))


@pytest.mark.sample(2)
@pytest.mark.parametrize("dtype", ["f4", "f8"])
@pytest.mark.parametrize("chunks", [370, -1])
def test_the_bits_of_a_product_do_not_depend_on_where_its_factors_lie(dtype, chunks):
    rng = np.random.default_rng(2)
    a, v = rng.normal(size=(1100, 1100)).astype(dtype), rng.normal(size=(1100, 3)).astype(dtype)

    def products(x):
        some = (x, x.T, x.rechunk(330), x.rechunk(330).T, x[::-1])
        return da.compute([(y @ v[:, 0], v[:, 1] @ y, y @ v, v.T @ y) for y in some])[0]

    wanted = products((da.from_array(a, chunks) * 1).persist())
    np.testing.assert_allclose(wanted[3][2], a.T @ v, atol=1e-3)
    for lying in (a, np.asfortranarray(a), a.repeat(2, 1)[:, ::2]):
        for found, want in zip(products(da.from_array(lying, chunks)), wanted, strict=True):
            assert [y.tobytes() for y in found] == [y.tobytes() for y in want]
