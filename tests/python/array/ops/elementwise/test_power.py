# SPDX-License-Identifier: Apache-2.0
"""Powers with a constant exponent, against NumPy and exact arithmetic."""

from fractions import Fraction

import numpy as np
import pytest
import tessera.array as da

pytestmark = pytest.mark.filterwarnings("ignore::RuntimeWarning")

WHOLE = [-9, -8, -3, -2, -1, 0, 1, 2, 3, 4, 5, 7, 8, 9]
FLOATS = ["float16", "float32", "float64"]


def raised(a, exponent):
    got = (da.from_array(a, chunks=7) ** exponent).compute()
    assert got.dtype == (a**exponent).dtype
    return got


@pytest.mark.parametrize("dtype", ["int8", "uint8", "int16", "uint32", "int64", "uint64"])
def test_integers_wrap_around(dtype):
    info = np.iinfo(dtype)
    a = np.random.default_rng(0).integers(info.min, info.max, 30, dtype, endpoint=True)
    a[:4] = 0, 1, info.min, info.max
    for n in range(10):
        np.testing.assert_array_equal(raised(a, n), a**n)
    np.testing.assert_array_equal(raised(a, 2.0), a.astype(float) ** 2)


@pytest.mark.parametrize("dtype", FLOATS)
def test_special_values_are_those_of_pow(dtype):
    info = np.finfo(dtype)
    a = np.array([0, 1, np.inf, np.nan, info.max, info.smallest_subnormal], dtype)
    a = np.concatenate([a, -a])
    for n in [*WHOLE, 0.5]:
        # With an array of exponents NumPy calls pow(), and not sqrt() for 0.5.
        wanted = np.power(a.astype(np.longdouble), np.full(a.shape, n)).astype(dtype)
        got = (da.from_array(a, chunks=7) ** da.full(a.shape, n, dtype)).compute()
        np.testing.assert_allclose(got, wanted, rtol=info.eps)
        numbers = ~np.isnan(wanted)
        np.testing.assert_array_equal(np.signbit(got[numbers]), np.signbit(wanted[numbers]))


@pytest.mark.parametrize("dtype", FLOATS)
def test_the_scalar_exponent_one_half_is_a_square_root(dtype):
    a = np.array([-0.0, -np.inf, np.inf, 2], dtype)
    x = da.from_array(a, chunks=3)
    for made in x**0.5, np.power(x, 0.5), x ** a.dtype.type(0.5):
        got = made.compute()
        np.testing.assert_array_equal(got, np.sqrt(a), strict=True)
        assert np.signbit(got[0])


@pytest.mark.parametrize("dtype", FLOATS)
def test_rounding_errors_do_not_accumulate(dtype):
    a = np.random.default_rng(1).uniform(0.5, 2, 100).astype(dtype)
    for n in WHOLE:
        is_rounded_once = -1 <= n <= 2 or (dtype != "float64" and abs(n) <= 8)
        for base, got in zip(a, raised(a, n), strict=True):
            error = abs(Fraction(float(got)) - Fraction(float(base)) ** n)
            assert error <= (0.501 if is_rounded_once else 1) * float(np.spacing(got))
    np.testing.assert_array_equal(raised(a, 0.5), np.sqrt(a))


@pytest.mark.parametrize("dtype", ["complex64", "complex128"])
def test_complex_numbers(dtype):
    z = (np.random.default_rng(2).normal(size=(30, 2)) @ [1, 1j]).astype(dtype)
    for n in [-1, 0.5, *range(9)]:
        wanted = z.astype(np.clongdouble) ** n
        np.testing.assert_allclose(raised(z, n), wanted, rtol=8 * np.finfo(dtype).eps)
    exact = np.array([0, 1j, -2, 1 + 2j], dtype)
    for n in range(9):
        np.testing.assert_array_equal(raised(exact, n), exact**n)


@pytest.mark.sample(6)
@pytest.mark.parametrize("dtype", ["bool", "int8", *FLOATS, "complex64"])
def test_a_constant_array_of_exponents_broadcasts_and_promotes(anywhere, dtype):
    a = np.arange(5).astype(dtype)
    for n in (0, 1, 2, 3):
        got = (da.from_array(a, chunks=2) ** da.full((3, 1), n, dtype="int16", chunks=2)).compute()
        np.testing.assert_array_equal(got, a ** np.full((3, 1), n, "int16"), strict=True)


def test_a_selection_keeps_its_length():
    x = da.arange(10.0, chunks=3)
    for n in (0, 1, 2):
        np.testing.assert_array_equal((x[x > 4] ** n).compute(), np.arange(5.0, 10) ** n)


@pytest.mark.parametrize("dtype", ["complex64", "complex128"])
def test_powers_of_a_complex_zero(dtype):
    zeros, exponents = np.zeros(8, dtype), np.array([0, 2, -2, -0.5, 1j, 1 + 1j, np.inf, np.nan])
    for y in (exponents, exponents.real, -3):
        np.testing.assert_array_equal((da.from_array(zeros, 3) ** y).compute(), zeros**y)


@pytest.mark.parametrize("exponent", [3, 4])
def test_a_power_does_not_depend_on_the_exponents_beside_it(exponent):
    rng = np.random.default_rng(exponent)
    a = rng.standard_normal(999) * 10.0 ** rng.integers(-110, 110, 999)
    a[:7] = [0.0, -0.0, np.inf, -np.inf, np.nan, 5e-324, 1e308]
    mixed = np.where(np.arange(999) % 2, exponent, 1.7)
    x = da.from_array(a, chunks=334)
    constant = (x**exponent).compute()
    for shift in (0, 1):
        varying = (x ** np.roll(mixed, shift)).compute()
        same = np.roll(mixed, shift) == exponent
        assert constant[same].tobytes() == varying[same].tobytes()
    np.testing.assert_allclose(constant, a**exponent, rtol=3e-16, atol=5e-324)


@pytest.mark.parametrize("dtype", ["?", "f8", "c16"])
def test_any_complex_number_to_the_power_zero_is_one(dtype):
    bases, zeros = np.array([np.nan, np.inf, 0, 2 - 1j]), np.zeros(4, dtype)
    found = da.power(da.asarray(bases), da.asarray(zeros)).compute()
    np.testing.assert_array_equal(found, np.power(bases, zeros))
