# SPDX-License-Identifier: Apache-2.0
"""Element-wise functions that are made of operations, on every dtype, against NumPy."""

import itertools
import warnings

import numpy as np
import pytest
import tessera.array as da
from grids import DTYPES, GRIDS, check, values, wide
from tessera.array._ops.elementwise import composed

SPECIAL = [0.0, -0.0, np.inf, -np.inf, np.nan, 1.5, -2.5, 5e-324, -1e300, 8.0, -8.0, 0.1]
OF_TWO = ("divmod", "float_power", "fmax", "fmin", "fmod", "heaviside", "isclose", "logaddexp2")
NAMES = sorted({*composed.UFUNCS, *OF_TWO, "degrees", "nan_to_num", "sinc"} - {"ldexp"})


def compare(name, dtype, operands):
    """Compares all results of a function with NumPy's; where that is no ufunc and computes small
    integers in small floats, in float64."""
    function = getattr(np, name)
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        want = function(*operands)
        is_exact = isinstance(function, np.ufunc)
        if np.asarray(want).dtype.kind == "f" and np.dtype(dtype).kind != "f" and not is_exact:
            want = function(*map(wide, operands))
    got = getattr(da, name)(*(da.from_array(x, chunks=3) for x in operands))
    if not isinstance(want, tuple):
        got, want = (got,), (want,)
    assert len(got) == len(want)
    for found, wanted in zip(got, want, strict=True):
        check(found, wanted)


@pytest.mark.parametrize("name", NAMES)
def test_function_is_numpys(name):
    rng = np.random.default_rng(11)
    for dtype in DTYPES:
        if name == "bitwise_count" and "float" in dtype:
            continue
        operands = [values(rng, (8,), dtype) for _ in range(2 if name in OF_TWO else 1)]
        if dtype[:3] == "int":
            operands[0][::2] *= -1
        compare(name, dtype, operands)


@pytest.mark.parametrize("name", [name for name in NAMES if name != "bitwise_count"])
def test_function_of_special_numbers_is_numpys(name):
    for dtype in ("float32", "float64"):
        with warnings.catch_warnings():
            warnings.simplefilter("ignore")
            x = np.array(SPECIAL, dtype)
        if name in OF_TWO:
            compare(name, dtype, [np.repeat(x, x.size), np.tile(x, x.size)])
        else:
            compare(name, dtype, [x])


def test_numpys_own_functions_and_operators_find_them():
    data = np.array([7.5, -7.5, 3.0])
    x = da.from_array(data, chunks=2)
    check(np.deg2rad(x), np.deg2rad(data))
    check(np.nan_to_num(x), data)
    for got, want in zip(
        divmod(x, 2) + divmod(2, x), divmod(data, 2) + divmod(2, data), strict=True
    ):
        check(got, want)


@pytest.mark.parametrize("dtype", ["float16", "float32", "float64"])
def test_ldexp_rounds_once_and_takes_any_exponent(dtype):
    exponents = np.array([*range(-1100, 1100), 2**62, -(2**62)])[:, None]
    with np.errstate(all="ignore"):
        x = np.array(SPECIAL).astype(dtype)
        check(da.ldexp(x, da.from_array(exponents, 500)), np.ldexp(x, exponents), exact=True)


def test_around_is_numpys():
    data = np.random.default_rng(3).uniform(0, 120, 50)
    for dtype, decimals in itertools.product((*DTYPES[1:], "complex128"), (-3, -1, 0, 2)):
        x = (data * (1 - 2j) if dtype == "complex128" else data).astype(dtype)
        check(da.around(da.from_array(x, 7), decimals), np.around(x, decimals), exact=True)
    for extremes, decimals in ([1e308, 0.0, 1.5], 400), ([1e308, np.inf], -400):
        with np.errstate(all="ignore"):
            check(da.around(extremes, decimals), np.around(extremes, decimals), exact=True)


def test_tolerances_and_replacements_are_used():
    x, y = np.array([1, 1.1, np.nan, np.inf, 0]), np.array([1.1, 1, np.nan, -np.inf, 0.01])
    for options in ({"rtol": 0.095}, {"atol": 0.02}, {"equal_nan": True}):
        check(da.isclose(x, y, **options), np.isclose(x, y, **options))
    check(da.allclose(np.uint8([1, 2]), np.uint8([2, 1]), atol=1), True)
    options = {"nan": np.inf, "neginf": 7}
    check(da.nan_to_num(y, **options), np.nan_to_num(y, **options))


@pytest.mark.parametrize("dtype", [*DTYPES, "float16", "complex64"])
def test_choices_are_numpys(dtype):
    rng = np.random.default_rng(4)
    for shape, chunks in GRIDS:
        data, index = np.asarray(values(rng, shape, dtype)), rng.integers(-4, 7, shape, "int8")
        x, i = da.from_array(data, chunks), da.from_array(index, 2)
        check(
            da.select([i > 3, i > 0], [x, 5], 7),
            np.where(index > 0, np.where(index > 3, data, 5), 7),
        )
        check(da.select([i > 0], [2.5], x), np.select([index > 0], [2.5], data))
        for mode in ("wrap", "clip"):
            check(i.choose([1, 2, x], mode=mode), np.choose(index, [1, 2, data], mode=mode))
        check(da.choose(i % 2, [x, 3]), np.choose(index % 2, [data, 3]))
        pieces = [lambda y: y * y, 1.5, 3]
        check(
            da.piecewise(x, [i > 0, i > 3], pieces),
            np.piecewise(data, [index > 0, index > 3], pieces),
        )


def test_there_may_be_a_thousand_choices():
    index = np.arange(1000)[::-1]
    check(da.choose(index, range(0, 3000, 3)), 3 * index)


def test_options_and_methods_of_ufuncs():
    data = np.array([[7.5, -2.25], [3.0, 1.0]])
    x = da.from_array(data, 1)
    check(da.subtract.outer(x, x[0]), np.subtract.outer(data, data[0]))
    check(da.maximum.reduce(x), np.maximum.reduce(data))
    for name in ("add", "maximum"):
        check(getattr(da, name).accumulate(x, 1), getattr(np, name).accumulate(data, 1))
    check(da.angle(x * 1j, deg=True), np.angle(data * 1j, deg=True))
    whole = da.ones((2, 2))
    da.modf(x, out=(None, whole), where=x > 0)
    check(whole, [[7.0, 1.0], [3.0, 1.0]])


@pytest.mark.parametrize(
    ("error", "text", "call"),
    [
        (TypeError, "ldexp.*float64", lambda: da.ldexp([1.0], [1.0])),
        (ValueError, "select.*is empty", lambda: da.select([], [])),
        (ValueError, "select: got 1 conditions", lambda: da.select([True], [1, 2])),
        (TypeError, "select.*bool", lambda: da.select([[1]], [1])),
        (ValueError, "piecewise: got 1 conditions", lambda: da.piecewise([1], [[True]], [1, 2, 3])),
        (
            ValueError,
            "choose.*out of range for the choices",
            lambda: da.choose([0, -1], [1, 2]).compute(),
        ),
        (ValueError, "choose: mode must be one of", lambda: da.choose([0], [1], mode="any")),
    ],
)
def test_mistakes_are_named(error, text, call):
    with pytest.raises(error, match=text):
        call()
