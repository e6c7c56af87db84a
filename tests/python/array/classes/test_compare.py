# SPDX-License-Identifier: Apache-2.0
"""Numbers at the ends of the types and beyond them, against NumPy's."""

import operator

import numpy as np
import pytest
import tessera.array as da
from grids import DTYPES, INTEGERS, check

COMPARISONS = {
    "equal": operator.eq,
    "not_equal": operator.ne,
    "less": operator.lt,
    "less_equal": operator.le,
    "greater": operator.gt,
    "greater_equal": operator.ge,
}

# The ends of the integer types and where floats begin to skip integers, with their neighbours.
ENDS = sorted(
    {
        sign * 2**bits + near
        for bits in (0, 8, 16, 24, 53, 63)
        for near in (-1, 0, 1)
        for sign in (-1, 1)
    }
)


def ends(dtype):
    """All that `dtype` holds of them, its own ends and, of floats, what is no number."""
    if np.dtype(dtype).kind == "b":
        return np.array([False, True])
    if np.dtype(dtype).kind == "f":
        return np.array([*ENDS, 0.5, -0.5, np.inf, -np.inf, np.nan], dtype)
    limits = np.iinfo(dtype)
    inside = {end for end in ENDS if limits.min <= end <= limits.max}
    return np.array(sorted(inside | {limits.min, limits.max}), dtype)


@pytest.mark.sample(48)
@pytest.mark.parametrize("right", DTYPES)
@pytest.mark.parametrize("left", DTYPES)
def test_arrays_compare_as_numpys(left, right):
    a, b = ends(left)[:, None], ends(right)
    x, y = da.from_array(a, chunks=3), da.from_array(b, chunks=5)
    for name, compare in COMPARISONS.items():
        want = compare(a, b)
        check(compare(x, y), want)
        check(getattr(da, name)(x, y), want)


@pytest.mark.sample(3)
@pytest.mark.parametrize("dtype", INTEGERS)
def test_numbers_beyond_a_type_compare_as_numpys(dtype):
    a = ends(dtype)
    x = da.from_array(a, chunks=4)
    for number in (*ENDS, 2**64 - 1, 2**64, 2**70, -(2**70), 10**400):
        for compare in COMPARISONS.values():
            check(compare(x, number), compare(a, number))
            check(compare(number, x), compare(number, a))


@pytest.mark.parametrize("number", [2**63, 2**64 - 1, 2**64, -(2**63) - 1, 2**100])
@pytest.mark.parametrize("dtype", DTYPES)
def test_numbers_beyond_int64_are_operands_where_numpy_takes_them(dtype, number):
    a = ends(dtype)
    x = da.from_array(a, chunks=4)
    for compute in (operator.mul, operator.sub, operator.eq, operator.ge):
        try:
            with np.errstate(all="ignore"):
                want = compute(a, number)
        except OverflowError, TypeError:
            with pytest.raises((OverflowError, TypeError)):
                compute(x, number)
        else:
            check(compute(x, number), want)


def agree(ours, numpys):
    """Both give the same, or neither does."""
    try:
        want = numpys()
    except OverflowError:
        with pytest.raises(OverflowError):
            ours()
    else:
        check(ours(), want)


@pytest.mark.parametrize("dtype", INTEGERS)
def test_sources_refuse_what_their_type_does_not_hold(dtype):
    for number in (*ENDS, 300, 2**64 - 1, 2**64):
        agree(lambda n=number: da.full(3, n, dtype), lambda n=number: np.full(3, n, dtype))
    for numbers in ((-1, 2), (250, 260), (300, 300), (0, 600, 300), (2**63, 2**63 + 3)):
        agree(
            lambda n=numbers: da.arange(*n, dtype=dtype),
            lambda n=numbers: np.arange(*n, dtype=dtype),
        )
    check(da.full((), np.uint64(2**63 + 5)), np.full((), np.uint64(2**63 + 5)))


@pytest.mark.parametrize("dtype", DTYPES[1:])
def test_limits_beyond_a_type_are_none(dtype):
    a = ends(dtype)
    x = da.from_array(a, chunks=4)
    for limits in (
        *((None, 300), (-5, None), (None, -5), (300, None), (None, 2**70)),
        *((-5, 300), (0, 2**70), (-(2**70), 5), (-5, -1), (300, 400)),
    ):
        agree(lambda n=limits: da.clip(x, *n), lambda n=limits: np.clip(a, *n))


def test_a_choice_takes_integers_that_uint64_holds():
    a = np.array([1, 2, 3], "uint64")
    check(da.where([True, False, True], da.from_array(a), 2**63), np.where([1, 0, 1], a, 2**63))
