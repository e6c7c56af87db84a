# SPDX-License-Identifier: Apache-2.0
"""The summaries of two arrays tell whether the arrays differ, how, and where."""

import dataclasses
import json
import re

import numpy as np
import pytest
from tessera._verify import summaries
from tessera._verify.differences import OTHER_ORDER, Tolerance, of_types, of_values
from tessera._verify.recording import _summary_from
from tessera._verify.summaries import Source, summarize

SHAPES = [(7, 5), (1009,), (37, 53), (3, 41, 2, 19)]
NUMBERS = ["f8", "f4", "f2", "c16", "c8", "i1", "u2", "i4", "i8", "u8", ">f8", ">i4"]
DTYPES = [*NUMBERS, "?", "M8[s]", "m8[ns]", "U3", "S3", "O"]


def summary_of(array, chunks=None):
    """The summary passes through JSON, as in a recording."""
    made = summarize(Source(array.shape, array.dtype, lambda box: array[box], chunks))
    return _summary_from(json.loads(json.dumps(dataclasses.asdict(made))))


def difference(first, second, **tolerance):
    summaries = summary_of(first), summary_of(second)
    return of_types(*summaries) or of_values(*summaries, Tolerance(**tolerance), False).text


def made(shape, dtype):
    values = np.random.default_rng(len(shape)).integers(1, 100, shape)
    return values % 2 == 0 if dtype == "?" else values.astype(dtype)


def other_than(array, index):
    return next(x for x in np.array([0, 120]).astype(array.dtype) if x != array[index])


@pytest.mark.parametrize("dtype", DTYPES)
@pytest.mark.parametrize("shape", SHAPES, ids=str)
def test_one_changed_element_is_found_and_located(shape, dtype):
    array, index = made(shape, dtype), tuple(length * 2 // 3 for length in shape)
    changed = array.copy()
    assert difference(array, changed) == ""
    changed[index] = other_than(array, index)
    text = difference(array, changed)
    if array.size <= summaries.CELLS:
        assert f"1 of {array.size} elements differ; the one at {list(index)}" in text
    else:
        box = [tuple(map(int, x)) for x in re.findall(r"(\d+):(\d+)", text)]
        assert all(start <= i < stop for i, (start, stop) in zip(index, box, strict=True))
        assert np.prod([stop - start for start, stop in box]) <= array.size / 50


@pytest.mark.parametrize("dtype", DTYPES)
@pytest.mark.parametrize("shape", SHAPES, ids=str)
def test_two_neighbours_that_change_places_are_found(shape, dtype):
    array = made(shape, dtype)
    array.flat[3] = other_than(array.ravel(), 4)
    swapped = array.copy()
    swapped.flat[[3, 4]] = array.flat[[4, 3]]
    assert difference(array, swapped).startswith(OTHER_ORDER)


def test_a_transposed_square_is_found():
    array = made((64, 64), "f8")
    assert difference(array, array.T).startswith(OTHER_ORDER)


def test_dtypes_and_shapes_must_be_equal():
    array = made((40, 50), "f8")
    assert "float64 with Dask and float32 with Tessera" in difference(array, array.astype("f4"))
    assert "(40, 50) with Dask and (50, 40) with Tessera" in difference(
        array, array.reshape(50, 40)
    )


@pytest.mark.parametrize("scale", [1e-200, 1e-7, 1, 4, 3e12, 1e200])
@pytest.mark.parametrize("size", [100, 20000])
def test_rounding_errors_are_tolerated_at_any_scale(size, scale):
    generator = np.random.default_rng(1)
    array, noise = generator.normal(0, scale, (2, size))
    assert difference(array, array + noise * 1e-14) == ""
    assert difference(array, array + noise * 1e-7) != ""
    assert difference(array, array + noise * 1e-7, rtol=1e-5) == ""
    assert difference(array, array + noise * 1e-7, atol=scale * 1e-5) == ""


def test_a_magnitude_on_the_border_of_two_scales_is_no_difference():
    array = np.full(1000, 4.0)
    assert difference(array, np.nextafter(array, 0)) == ""


@pytest.mark.parametrize("size", [100, 20000])
def test_large_integers_are_exact(size):
    array = np.arange(size) + 2**62
    changed = array.copy()
    changed[50] += 1
    assert difference(array, changed) != ""


@pytest.mark.parametrize("start", [0, 2**62 + 511])
def test_an_integer_outside_of_the_range_exceeds_an_absolute_tolerance(start):
    array = np.full((500, 500), start + 1)
    changed = array.copy()
    changed[5, 5] += 1
    assert difference(array, changed, atol=1) == ""
    changed[5, 5] += 5 if start == 0 else 5000
    assert "the values differ within" in difference(array, changed, atol=1)


@pytest.mark.parametrize("dtype", ["i2", "f4", "f8", "c16"])
@pytest.mark.parametrize("size", [100, 20000])
def test_what_an_absolute_tolerance_allows_is_reported(size, dtype):
    array = made((size,), dtype)
    found = of_values(summary_of(array), summary_of(array + 2), Tolerance(atol=30), False)
    assert found.text == ""
    assert 1 < found.tolerated.absolute < 10


def test_a_fill_value_does_not_hide_its_neighbours():
    array = made((100, 100), "f4")
    array[::3] = 9.96921e36
    changed = array.copy()
    changed[50, 50] += 50
    assert "the values differ" in difference(array, changed)


@pytest.mark.parametrize("size", [100, 20000])
@pytest.mark.parametrize("other", [0, np.inf, -np.inf])
def test_nan_equals_only_nan(size, other):
    array = made((size,), "f8")
    array[::7] = np.nan
    changed = array.copy()
    assert difference(array, changed) == ""
    changed[14] = other
    assert difference(array, changed) != ""


def test_a_large_array_is_read_in_parts_and_has_a_small_summary(monkeypatch):
    monkeypatch.setattr(summaries, "READ_ELEMENTS", 5000)
    monkeypatch.setattr(summaries, "BLOCK_ELEMENTS", 1000)
    array, sizes = made((500, 301), "f8"), []

    def read(box):
        sizes.append(array[box].size)
        return array[box]

    summary = summarize(Source(array.shape, array.dtype, read, (7, 100)))
    assert max(sizes) <= 5000
    assert array.size <= sum(sizes) < 1.1 * array.size
    assert len(json.dumps(dataclasses.asdict(summary))) < 10000
    assert of_values(summary, summary_of(array, (64, 3)), Tolerance(), False).text == ""


def test_an_error_beside_much_larger_elements_is_noticed_unless_it_is_rounding():
    def doubt(first, second):
        pair = (summary_of(np.array(x, "f4")) for x in (first, second))
        return of_values(*pair, Tolerance(), False).text

    falling = np.logspace(8, -4, 50)
    assert "[2]" in doubt([101325, 90000, 2.236], [101325, 90000, 0])
    assert doubt(falling + 0.2236, falling)
    assert not doubt([280, 290, 1e-5], [280, 290, -2e-5])


def test_the_fill_value_of_a_masked_array_is_compared():
    from tessera._verify.values import _of_numpy

    def labels(fill_value):
        array = np.ma.masked_array(np.array([1, 2], "u1"), [0, 1], fill_value=fill_value)
        return dict(_of_numpy("a", array))["a"].labels

    assert labels(None) == labels(999999 % 256) != labels(7)
