# SPDX-License-Identifier: Apache-2.0
"""Joining, reshaping, repeating and padding, against NumPy."""

import numpy as np
import pytest
import tessera.array as da
from cuts import ALL_DTYPES, cases, cut, elements, resized, same, some_axis
from grids import DTYPES


def test_arrays_of_any_cut_and_dtype_are_concatenated():
    for rng, a, x in cases(100):
        axis = some_axis(rng, a.ndim)
        b = elements(rng, resized(a.shape, axis, rng.integers(5)), rng.choice(ALL_DTYPES))
        same(da.concatenate([x, cut(rng, b), x], axis), np.concatenate([a, b, a], axis))
        same(da.append(x, b), np.append(a, b))


def test_arrays_are_stacked_along_any_axis():
    for rng, a, x in cases(80, ndim=(0, 3)):
        axis = some_axis(rng, a.ndim + 1)
        b = elements(rng, a.shape, a.dtype)
        same(da.stack([x, cut(rng, b), x], axis), np.stack([a, b, a], axis))
        name = rng.choice(["vstack", "hstack", "dstack", "column_stack"])
        same(getattr(da, name)([x, b]), getattr(np, name)([a, b]))


def test_more_arrays_than_a_call_has_inputs_keep_their_chunks():
    parts = [np.arange(i, i + 1 + i % 3) for i in range(4200)]
    joined = da.concatenate(parts)
    same(joined, np.concatenate(parts))
    assert joined.chunks == (tuple(map(len, parts)),)


def test_blocks_and_splits_are_numpys():
    a = np.arange(24).reshape(4, 6)
    x = da.from_array(a, 3)
    same(da.block([[x, x[:, :1]], [7, x[0]]]), np.block([[a, a[:, :1]], [7, a[0]]]))
    same(da.block([[[x]], [[x]]]), np.block([[[a]], [[a]]]))
    for name, by in [("split", 2), ("array_split", 3), ("hsplit", [1, 4, 9]), ("vsplit", 4)]:
        for got, want in zip(getattr(da, name)(x, by), getattr(np, name)(a, by), strict=True):
            same(got, want)


def _other_shape(rng, count):
    sizes = [1] * rng.integers(1, 5)
    for prime in (2, 3, 5, 7):
        while count > 0 and count % prime == 0:
            sizes[rng.integers(len(sizes))] *= prime
            count //= prime
    return resized(sizes, rng.integers(len(sizes)), -1)


def test_any_shape_becomes_any_other():
    for rng, a, x in cases(200, ndim=(0, 4)):
        shape, order = _other_shape(rng, a.size), rng.choice(["C", "C", "F"])
        same(x.reshape(*shape, order=order), a.reshape(shape, order=order))


def test_what_follows_from_its_index_is_reshaped_without_an_operation():
    for rng, a, x in cases(60, least=1):
        shape = _other_shape(rng, a.size)
        made = da.random.default_rng(1).normal(size=a.shape, chunks=x.chunks)
        for y in (made, made.T, made[::-1]):
            same(y.reshape(shape), y.compute().reshape(shape))
        assert "reshape" not in made.reshape(shape).explain()


def test_chunks_are_reshaped_by_themselves_and_back():
    a = np.arange(60).reshape(3, 4, 5)
    x = da.from_array(a, (2, 4, 3))
    merged = da.reshape_blockwise(x, (3, -1))
    same(merged, np.hstack([a[..., :3].reshape(3, -1), a[..., 3:].reshape(3, -1)]))
    same(da.reshape_blockwise(merged, a.shape, x.chunks), a)


def test_elements_are_rolled_repeated_and_tiled():
    for rng, a, x in cases(80, ndim=(1, 3)):
        axis = some_axis(rng, a.ndim) if rng.random() < 0.8 else None
        shift, times = int(rng.integers(-20, 20)), int(rng.choice([0, 1, 2, 3, 70]))
        reps = (*rng.integers(1, 3, rng.integers(3)), times)
        same(da.roll(x, shift, axis), np.roll(a, shift, axis))
        same(da.repeat(x, times, axis), np.repeat(a, times, axis))
        same(da.tile(x, reps), np.tile(a, reps))
        same(da.resize(x, (3, 11)), np.resize(a, (3, 11)))


def test_diagonals_are_taken_and_made():
    for rng, a, x in cases(100, ndim=(2, 4)):
        offset, axes = int(rng.integers(-4, 5)), rng.permutation(a.ndim)[:2].tolist()
        same(da.diagonal(x, offset, *axes), np.diagonal(a, offset, *axes))
        line = a.ravel()[:9]
        same(da.diag(cut(rng, line), offset), np.diag(line, offset))
    a = np.arange(300 * 290).reshape(300, 290)
    same(da.diag(da.from_array(a, (2, 7)), -3), np.diag(a, -3))


@pytest.mark.parametrize(
    ("mode", "options"),
    [
        *((mode, {}) for mode in ("constant", "edge", "wrap", "reflect", "symmetric", "maximum")),
        ("constant", {"constant_values": (1, 7)}),
        ("linear_ramp", {"end_values": (101, 120)}),
        ("reflect", {"reflect_type": "odd"}),
        ("symmetric", {"reflect_type": "odd"}),
        ("minimum", {"stat_length": 2}),
        ("mean", {"stat_length": (3, 20)}),
        ("median", {"stat_length": 4}),
    ],
)
def test_every_mode_pads_as_numpys(mode, options):
    is_ordered = mode in ("minimum", "maximum", "median")
    for rng, a, x in cases(30, ndim=(1, 3), least=1, dtypes=DTYPES if is_ordered else ALL_DTYPES):
        widths = rng.integers(0, 20 if a.ndim == 1 else 4, (a.ndim, 2))
        got, want = da.pad(x, widths, mode, **options), np.pad(a, widths, mode, **options)
        assert got.dtype == want.dtype
        np.testing.assert_allclose(got.compute(), want, rtol=3e-3 if a.dtype == "f2" else 1e-6)


@pytest.mark.direct
@pytest.mark.parametrize(
    ("text", "make"),
    [
        ("concatenate: at least one array", lambda x: da.concatenate([])),
        (r"concatenate: \(3, 4\).* array 1 is \(4, 3\)", lambda x: da.concatenate([x, x.T])),
        ("stack: axis 3", lambda x: da.stack([x], 3)),
        ("block: .*depths", lambda x: da.block([x, [x]])),
        ("reshape: .*12 elements", lambda x: x.reshape(-1, -1)),
        ("repeat: .*-1 times", lambda x: x.repeat(-1)),
        ("split: ", lambda x: da.split(x, 2)),
        ("diagonal: .*twice", lambda x: x.diagonal(0, 1, -1)),
        ("pad: .*negative", lambda x: da.pad(x, -1)),
        ("pad: .*empty", lambda x: da.pad(x[:0], 1, "wrap")),
        ("pad: mode 'round'", lambda x: da.pad(x, 1, "round")),
        ("pad: .*end_values", lambda x: da.pad(x, 1, end_values=1)),
    ],
)
def test_what_cannot_be_is_told(text, make):
    with pytest.raises(ValueError, match=text):
        make(da.ones((3, 4), chunks=2))


def test_a_function_fills_the_margins_of_each_line():
    def fill(line, width, axis, options):
        line[: width[0]] = line.sum() * options["by"] + axis

    a = np.arange(12).reshape(3, 4)
    same(da.pad(da.from_array(a, 2), (2, 1), fill, by=3), np.pad(a, (2, 1), fill, by=3))


def test_chunks_that_are_not_to_be_merged_are_split():
    got = da.arange(24).reshape(4, 6).rechunk((2, 4)).reshape(-1, merge_chunks=False)
    same(got, np.arange(24))
    assert got.chunks == ((4, 2) * 4,)


def test_an_empty_array_has_no_ramp():
    for xp in np, da:
        with pytest.raises(ValueError):
            xp.pad(xp.zeros((2, 0)), 2, mode="linear_ramp")
