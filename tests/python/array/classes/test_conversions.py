# SPDX-License-Identifier: Apache-2.0
"""A value that does not fit its dtype is an error, and masks and fill values are not lost."""

import decimal
import fractions
import operator

import numpy as np
import pytest
import tessera.array as da
from numpy.testing import assert_array_equal as same

pytestmark = pytest.mark.filterwarnings("ignore::RuntimeWarning")


def declared(value, dtype):
    return da.zeros(1).map_blocks(lambda _: np.array([value]), dtype=dtype).compute()[0]


@pytest.mark.parametrize(
    ("value", "dtype"),
    [
        (256, "u1"),
        (-1, "u8"),
        (np.uint64(2**63), "i8"),
        (np.uint8(200), "i1"),
        (2**53 + 1, "f8"),
        (2**53 + 1, "c16"),
        (np.int32(2**24 + 1), "f4"),
        (2**63 - 1, "f8"),
        (2.0**63, "i8"),
        (2**70, "i8"),
        (1e39, "f4"),
        (7e4, "f2"),
        (0.5, "i4"),
        (np.nan, "i4"),
        (2, "?"),
        (1j, "f8"),
        ("1", "i8"),
    ],
)
def test_a_chunk_that_does_not_fit_its_dtype_keeps_its_value(value, dtype):
    assert repr(np.array(declared(value, dtype)).item()) == repr(np.array(value).item())


@pytest.mark.parametrize(
    ("value", "dtype"),
    [
        (255, "u1"),
        (2**53, "f8"),
        (0.1, "f4"),
        (np.inf, "f2"),
        (3.0, "i2"),
        (1, "?"),
        (2 + 0j, "f8"),
    ],
)
def test_a_chunk_that_would_fit_keeps_its_dtype(value, dtype):
    found = declared(value, dtype)
    assert (found, found.dtype) == (value, np.array(value).dtype)


def assigned(x, value):
    x[0] = value


@pytest.mark.parametrize("value", [np.nan, np.inf, 300])
@pytest.mark.parametrize(
    "use",
    [
        assigned,
        lambda x, value: da.put(x, [0], value),
        lambda x, value: da.insert(x, 0, value),
        lambda x, value: da.pad(x, 1, constant_values=value),
        lambda x, value: da.pad(x, 1, "linear_ramp", end_values=value),
        lambda x, value: da.full_like(x, value),
        lambda x, value: x.map_overlap(np.flip, 1, boundary=value),
        lambda x, value: da.ma.masked_equal(x, 1).filled(value),
    ],
)
@pytest.mark.direct  # Dask mode leaves some of these calls to Dask
def test_a_constant_that_an_integer_cannot_hold_is_refused(use, value):
    with pytest.raises((ValueError, OverflowError, TypeError)):
        use(da.arange(4, dtype="u1", chunks=2), value)


@pytest.mark.parametrize(
    "use",
    [
        lambda xp, x: xp.less(x, x + 1, dtype=bool),
        lambda xp, x: xp.logical_xor(x, x - 1, dtype=bool),
        lambda xp, x: xp.isnan(x / x, dtype=bool),
        lambda xp, x: xp.abs(x * 1j, dtype=float),
        lambda xp, x: xp.multiply(x.astype("u1"), 200, dtype="i4"),
        lambda xp, x: xp.divide(x, 3, dtype="f4"),
        lambda xp, x: xp.expand_dims(x, [0, -1]),
        lambda xp, x: xp.identity(3, "i2"),
        lambda xp, x: x == fractions.Fraction(1),
        lambda xp, x: x < decimal.Decimal("1.5"),
        lambda xp, x: x != range(4, 0, -1),
    ],
)
def test_dtypes_and_operands_are_numpys(use):
    same(use(da, da.arange(4, chunks=3)).compute(), use(np, np.arange(4)), strict=True)


@pytest.mark.parametrize(
    "use",
    [
        lambda x: da.add(x, 1, dtype=int),
        lambda x: da.concatenate([x, x], dtype=int),
        lambda x: da.ediff1d(x.astype(int), to_begin=[0.5]),
        lambda x: da.from_array(np.ones(4, ">i2"))[1:].view("u1"),
    ],
)
@pytest.mark.direct  # Dask mode leaves some of these calls to Dask
def test_a_conversion_that_would_change_values_is_refused(use):
    with pytest.raises(TypeError):
        use(da.arange(4) / 3)


def alike(x, want):
    found = x.compute()
    same(found.mask, np.ma.getmaskarray(want))
    same(found.filled(), want.filled(), strict=True)
    return found


@pytest.mark.parametrize("name", ["add", "sub", "mul", "truediv", "floordiv"])
def test_an_operator_keeps_the_fill_value_and_what_is_under_the_mask(name, anywhere):
    want = np.ma.masked_equal(np.array([4, -999, 6], "i2"), -999)
    x, apply = da.from_array(want, 2), getattr(operator, name)
    same(alike(apply(x, 0.5), apply(want, 0.5)).data, apply(want, 0.5).data)
    alike(x.astype("f4"), want.astype("f4"))


@pytest.mark.direct
def test_masks_survive_lists_and_generators():
    want = np.ma.masked_equal(np.arange(4), 2)
    x = da.from_array(want, 3)
    joined = np.ma.array(np.ma.concatenate([want + k for k in range(3)]), fill_value=2)
    alike(da.concatenate(x + k for k in range(3)), joined)
    alike(da.array([want, [5, 6, 7, 8]]), np.ma.array([want, [5, 6, 7, 8]], fill_value=2))
    alike(da.asarray(x, float), want.astype(float))
    alike(da.stack([x, x], dtype=float), np.ma.array([want, want], float, fill_value=2))
    with pytest.raises(NotImplementedError, match="does not support masked arrays"):
        da.sort([want, want])


@pytest.mark.direct
def test_a_masked_array_with_nothing_masked_stays_one_and_works_as_a_plain_one():
    want = np.ma.array([4.0, 0.0, -1.0], mask=False)
    x = da.from_array(want, 2)
    alike(da.log(x), np.ma.log(want))
    alike(da.ones(3) / want, 1 / want)
    same(da.sort(x + 1).compute(), [0, 1, 5])
    same(x.map_blocks(np.negative).compute(), [-4, 0, 1])
    with pytest.raises(NotImplementedError, match="does not support masked arrays"):
        da.sort(da.ma.masked_less(x, 0))
