# SPDX-License-Identifier: Apache-2.0
"""Operators and functions with Python's scalars have NumPy's values, dtypes and exceptions."""

import operator
from decimal import Decimal
from fractions import Fraction

import numpy as np
import pytest
import tessera
import tessera.array as da
from tessera._util import mode

pytestmark = pytest.mark.filterwarnings("ignore::RuntimeWarning")

INTEGERS = [True, 2, -1, 300, 2**63 - 1, 2**63, 2**64 - 1, 2**64, -(2**63) - 1]
NUMBERS = [*INTEGERS, 0.5, -np.inf, np.nan, 1j]
OTHERS = [None, "a", b"a", Fraction(1, 3), Decimal(2), ...]
DTYPES = ["bool", "uint8", "int64", "uint64", "float32", "complex128"]
ERRORS = (TypeError, OverflowError, ValueError)
EVEN = np.arange(5) % 2 == 0


def assigned(x, value):
    x = x.copy()
    x[EVEN] = x[1] = value
    return x


def reflected(function):
    return lambda x, scalar: function(scalar, x)


# Functions of an array and a scalar, and the scalars that they are tried with.
CASES = {
    **{name: (getattr(operator, name), NUMBERS + OTHERS) for name in ("eq", "ne", "add")},
    **{name: (getattr(operator, name), NUMBERS) for name in ("lt", "ge", "mul", "mod", "and_")},
    "req": (reflected(operator.eq), OTHERS),
    "rsub": (reflected(operator.sub), NUMBERS),
    "truediv": (operator.truediv, INTEGERS),
    "rtruediv": (reflected(operator.truediv), INTEGERS),
    "pow": (operator.pow, [True, 2, -1, 0.5, 2 + 0j]),
    "divmod": (lambda x, scalar: np.divmod(x, scalar)[1], NUMBERS),
    "maximum": (np.maximum, NUMBERS),
    "hypot": (lambda x, scalar: np.hypot(x * np.int64(1), scalar), NUMBERS),
    "float_power": (lambda x, scalar: np.float_power(x != 0, scalar), INTEGERS),
    "isclose": (np.isclose, NUMBERS),
    "where": (lambda x, scalar: np.where(EVEN, x, scalar), NUMBERS),
    "select": (lambda x, scalar: np.select([EVEN], [x], scalar), NUMBERS),
    "clip": (lambda x, scalar: np.clip(x, 1, scalar), NUMBERS),
    "isin": (lambda x, scalar: np.isin(x, [scalar, 1]), [2, -1, 2**64, 0.5, None]),
    "full_like": (np.full_like, [2, -1, 300, 0.5]),
    "setitem": (assigned, [*INTEGERS, 0.5, None]),
}


def outcome(function, *args):
    """The result, or the class of the exception."""
    try:
        return function(*args)
    except ERRORS as error:
        return next(kind for kind in ERRORS if isinstance(error, kind))


@pytest.mark.parametrize("name", CASES)
def test_scalars_are_treated_as_in_numpy(name):
    function, scalars = CASES[name]
    for dtype in DTYPES:
        a = np.array([3, 1, 2, 200, 7]).astype(dtype)
        x = da.from_array(a, ((2, 0, 3),))
        for scalar in scalars:
            case = f"{dtype} and {scalar!r}"
            want = outcome(function, a, scalar)
            if name == "pow" and want is ValueError and not mode.is_dask:
                want = np.trunc(a.astype(float) ** scalar).astype((a * scalar).dtype)
            got = outcome(lambda *args: function(*args).compute(), x, scalar)
            if isinstance(want, type) or isinstance(got, type):
                assert got is want, case
            elif want.dtype.kind in "fc":
                assert got.dtype == want.dtype, case
                is_compared = np.isfinite(want) | (want.dtype.kind == "f")
                rtol = 8 * np.finfo(want.dtype).eps
                np.testing.assert_allclose(got[is_compared], want[is_compared], rtol, err_msg=case)
            else:
                assert (got.dtype, repr(got.tolist())) == (want.dtype, repr(want.tolist())), case


@pytest.mark.parametrize("other", [None, "a", object()], ids=["None", "text", "object"])
def test_a_comparison_with_no_number_keeps_masks_and_unknown_sizes(anywhere, other):
    x = da.arange(5, chunks=2)
    assert (da.ma.masked_less(x, 2) != other).compute().tolist() == [None, None, True, True, True]
    assert (x[x > 2] == other).compute().tolist() == [False, False]
    assert other not in x


def test_times_and_strings_are_compared_with_none():
    for a in np.array(["2000", "NaT"], "M8[D]"), np.array(["None", ""]):
        assert operator.eq(da.from_array(a, 1), None).compute().tolist() == [
            item is None for item in a.tolist()
        ]


def test_a_duration_does_not_wrap_a_large_integer():
    with pytest.raises(OverflowError):
        da.from_array(np.arange(3).astype("m8[s]")) + 2**63


def test_a_delayed_value_is_not_taken_for_an_element():
    made = da.arange(3) == tessera.delayed(int)(1)
    assert made.compute().tolist() == [False, True, False]


def test_none_is_nan_as_a_value_for_floats():
    x = da.ones(1)
    np.testing.assert_array_equal(da.full_like(x, None).compute(), [np.nan])
    np.testing.assert_array_equal(da.pad(x, (0, 1), constant_values=None).compute(), [1, np.nan])
