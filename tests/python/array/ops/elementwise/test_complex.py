# SPDX-License-Identifier: Apache-2.0
"""Complex arrays against NumPy: every operation and reduction either does what NumPy's does, or refuses
by its name and the dtype."""

import itertools
import warnings
import zlib

import numpy as np
import pytest
import tessera.array as da
from grids import GRIDS
from tessera import _core
from test_functions import NAMES, OF_TWO
from test_operations import folds, numpy_function

COMPLEX = ("complex64", "complex128")

# NumPy refuses these too.
REFUSED = {
    *("floor_divide", "remainder", "floor", "ceil", "trunc", "copysign", "nextafter", "signbit"),
    *("cbrt", "hypot", "atan2", "logaddexp", "bitwise_and", "bitwise_or", "bitwise_xor"),
    *("bitwise_invert", "bitwise_left_shift", "bitwise_right_shift"),
    *("fmod", "heaviside", "gcd", "lcm", "logaddexp2", "i0"),
}
REDUCTIONS_REFUSED = {
    *("min", "max", "argmin", "argmax", "ptp", "nanmin", "nanmax", "nanargmin", "nanargmax"),
}


def numbers(rng, shape, dtype):
    """Numbers all over the plane, some on an axis, some NaN."""
    parts = [np.where(rng.random(shape) < 0.1, 0, rng.uniform(-3, 3, shape)) for _ in range(2)]
    data = (parts[0] + 1j * parts[1]).astype(dtype)
    return np.where(rng.random(shape) < 0.05, np.asarray(np.nan, dtype), data)


def check(got, want, count=1):
    """Compares with what NumPy has, by the distance in the plane; `count` numbers were added."""
    found, expected = np.asarray(got.compute()), np.asarray(want)
    assert found.dtype == expected.dtype == got.dtype
    assert found.shape == expected.shape == got.shape
    if expected.dtype.kind not in "fc":
        np.testing.assert_array_equal(found, expected)
        return
    np.testing.assert_array_equal(np.isnan(found), np.isnan(expected))
    known = ~np.isnan(expected) & (found != expected)  # infinite ones are equal
    apart = np.abs(found[known] - expected[known])
    tolerance = (16 + 4 * count) * np.finfo(expected.dtype).eps
    assert np.all(apart <= tolerance * (np.abs(expected[known]) + (count > 1)))


@pytest.mark.sample(39)
@pytest.mark.parametrize("name", _core.ELEMENTWISE)
def test_operation_is_numpys_or_refuses(name):
    arity = _core.ELEMENTWISE[name][1]
    rng = np.random.default_rng(zlib.crc32(name.encode()))
    for dtype, (shape, chunks) in itertools.product(COMPLEX, GRIDS):
        operands = [numbers(rng, shape, dtype) for _ in range(arity)]
        if name == "where":
            operands[0] = operands[0].real > 1
        arrays = [da.from_array(x, chunks=chunks) for x in operands]
        if name in REFUSED:
            with pytest.raises(TypeError, match=f"{name}: .*not defined for {dtype}"):
                getattr(da, name)(*arrays)
            continue
        with warnings.catch_warnings():
            warnings.simplefilter("ignore")
            want = numpy_function(name)(*operands)
        check(getattr(da, name)(*arrays), want)


@pytest.mark.direct
@pytest.mark.parametrize("name", _core.REDUCTIONS)
def test_reduction_is_numpys_or_refuses(name):
    rng = np.random.default_rng(zlib.crc32(name.encode()))
    for dtype, (shape, chunks) in itertools.product(COMPLEX, GRIDS):
        data = numbers(rng, shape, dtype)
        x = da.from_array(data, chunks=chunks)
        for axis in folds(shape):
            if name in REDUCTIONS_REFUSED:
                with pytest.raises(TypeError, match=f"{name}: .*not defined for {dtype}"):
                    getattr(da, name)(x, axis=axis)
                continue
            with warnings.catch_warnings():
                warnings.simplefilter("ignore")
                want = getattr(np, name)(data, axis=axis, keepdims=True)
            check(getattr(da, name)(x, axis=axis, keepdims=True), want, max(data.size, 2))


@pytest.mark.parametrize("name", NAMES)
def test_composed_function_is_numpys_or_refuses(name):
    rng = np.random.default_rng(2)
    for dtype in COMPLEX:
        operands = [numbers(rng, (9,), dtype) for _ in range(2 if name in OF_TWO else 1)]
        arrays = [da.from_array(x, chunks=4) for x in operands]
        with warnings.catch_warnings():
            warnings.simplefilter("ignore")
            try:
                want = getattr(np, name)(*operands)
            except TypeError:
                want = None
        if want is None:
            with pytest.raises(TypeError, match=f"not defined for {dtype}"):
                getattr(da, name)(*arrays)
        else:
            check(getattr(da, name)(*arrays), want)


def test_products_of_matrices_are_numpys():
    rng = np.random.default_rng(3)
    for dtype in COMPLEX:
        a, b = rng.normal(size=(2, 7, 6)).astype(dtype) * (1 + 2j), rng.normal(size=(6, 5))
        b = (b * (3 - 1j)).astype(dtype)
        x, y = da.from_array(a, chunks=(1, 3, 4)), da.from_array(b, chunks=(4, 2))
        check(x @ y, a @ b, 6)
        check(x @ y.real, a @ b.real, 6)
        check(da.vecdot(x[0, :, 0], x[0, :, 1]), np.sum(a[0, :, 0].conj() * a[0, :, 1]), 7)


def test_dtypes_meet_as_numpys():
    for dtype, other in itertools.product(COMPLEX, _core.DTYPES):
        x, y = da.ones(2, dtype=dtype), da.ones(2, dtype=other)
        assert (x + y).dtype == (y * x).dtype == np.result_type(dtype, other)
        assert (y + 1j).dtype == np.result_type(np.ones(2, other), 1j)
        check(x.astype(dtype), np.ones(2, dtype))
        if np.dtype(other).kind not in "bc":
            with pytest.warns(np.exceptions.ComplexWarning):
                real = (x + 2j).astype(other)
            check(real, np.ones(2, other))


def test_sources_and_parts(tmp_path):
    for dtype in COMPLEX:
        data = np.arange(12).reshape(3, 4).astype(dtype) * (1 - 2j)
        for made in (
            data,
            np.asfortranarray(data),
            data[::-1, ::2],
            data.astype(data.dtype.newbyteorder()),
        ):
            check(da.from_array(made, chunks=(2, 3)), made.astype(dtype))
        x = da.from_array(data, chunks=(2, 3))
        check(x.real, data.real)
        check(x.imag, data.imag)
        check(x[1:, ::-2].T, data[1:, ::-2].T)
        check(da.full((2, 3), 1 - 2j, dtype=dtype), np.full((2, 3), 1 - 2j, dtype))
        check(da.eye(3, dtype=dtype), np.eye(3, dtype=dtype))
        check(da.linspace(1j, 2 - 1j, 5, dtype=dtype), np.linspace(1j, 2 - 1j, 5, dtype=dtype))
        check(da.zeros_like(x), np.zeros_like(data))
        for saved in (data, data[0], data[0, 0], data[:0], data[(None,) * 13]):
            da.from_array(saved).to_npy(tmp_path / "x.npy")
            found = np.load(tmp_path / "x.npy")
            np.testing.assert_array_equal(found, saved)
            assert found.dtype == dtype and sorted(tmp_path.iterdir())[0].name == "x.npy"
        for order in ("C", "F"):
            for byte_order in "<>":
                stored = np.asarray(data, np.dtype(dtype).newbyteorder(byte_order), order=order)
                np.save(tmp_path / "y.npy", stored)
                check(da.from_npy(tmp_path / "y.npy", chunks=2), data)
    assert complex(da.from_array(np.array(1 + 2j))) == 1 + 2j


@pytest.mark.parametrize(
    "name",
    [
        *("exp", "exp2", "sinh", "cosh", "tanh", "sin", "cos", "tan", "asin", "acos", "atan"),
        *("asinh", "acosh", "atanh", "log", "log1p", "log2", "log10", "sqrt"),
    ],
)
def test_ends_of_the_plane_are_numpys(name):
    ends = [0.0, -0.0, 1.5, -1.5, np.inf, -np.inf, np.nan]
    numbers = np.array([complex(x, y) for x, y in itertools.product(ends, ends)])
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        want = numpy_function(name)(numbers)
    got = getattr(da, name)(da.from_array(numbers, chunks=10)).compute()
    for found, expected in ((got.real, want.real), (got.imag, want.imag)):
        # Annex G leaves the sign open where the other part is NaN.
        open_signs = np.isnan(want) & np.isinf(expected)
        np.testing.assert_allclose(
            np.where(open_signs, abs(found), found),
            np.where(open_signs, abs(expected), expected),
            rtol=1e-14,
        )


def extremes(dtype):
    """Numbers whose parts are near the ends of the range, a pole, or the overflow of exp."""
    info = np.finfo(dtype)
    steep = np.log(info.max)
    small = [0, info.smallest_subnormal, info.smallest_subnormal * 1001, np.sqrt(info.tiny) / 1e3]
    large = [steep + 0.3, steep + 1, 1.5 * steep, 4 * np.sqrt(info.max), 0.95 * info.max]
    sizes = [*small, 1e-10, 0.3, 1 - info.eps, 1, 1 + info.eps, 1.5, *large]
    parts = [sign * float(size) for size in sizes for sign in (1, -1)]
    return np.array([complex(x, y) for x, y in itertools.product(parts, parts)], dtype)


@pytest.mark.filterwarnings("ignore::RuntimeWarning")
@pytest.mark.parametrize("dtype", COMPLEX)
@pytest.mark.parametrize(
    "name",
    [
        *("exp", "sinh", "cosh", "tanh", "sin", "cos", "tan", "asin", "acos", "atan", "asinh"),
        *("acosh", "atanh", "log", "log2", "log10", "sqrt", "reciprocal"),
    ],
)
def test_each_part_is_accurate_at_extreme_values(name, dtype):
    z, info = extremes(dtype), np.finfo(dtype)
    z = z[z != 0] if name == "reciprocal" else z
    got = getattr(da, name)(da.from_array(z, chunks=333)).compute()
    wanted = numpy_function(name)(z if name == "reciprocal" else z.astype(np.clongdouble))
    tolerances = {"rtol": 16 * info.eps, "atol": 4 * float(info.smallest_subnormal)}
    for part in np.real, np.imag:
        np.testing.assert_allclose(part(got), part(wanted.astype(dtype)), **tolerances)


def test_log1p_next_to_its_pole_and_the_sign_of_extreme_numbers():
    z = np.array([-1 + 1e-200j, 1.7e308 + 1.7e308j])
    np.testing.assert_allclose(da.log1p(z).compute(), np.log(1 + z), rtol=1e-15)
    z = np.array([5e-324 + 5e-324j, 1.7e308 - 1.7e308j, complex(-np.inf, 2), complex(3, np.inf), 0])
    wanted = [(1 + 1j) / 2**0.5, (1 - 1j) / 2**0.5, -1, 1j, 0]
    np.testing.assert_allclose(da.sign(z).compute(), wanted, rtol=1e-15)


@pytest.mark.filterwarnings("ignore::RuntimeWarning")
@pytest.mark.parametrize(
    "name", ["less", "less_equal", "greater", "greater_equal", "minimum", "maximum", "fmin", "fmax"]
)
def test_numbers_are_ordered_by_their_real_parts_first(name):
    z = np.array([complex(x, y) for x, y in itertools.product([0, 1, -np.inf, np.nan], repeat=2)])
    got = getattr(da, name)(da.from_array(z[:, None], 5), da.from_array(z, 7)).compute()
    np.testing.assert_array_equal(got, getattr(np, name)(z[:, None], z), strict=True)


def test_expm1_follows_the_standard_at_the_ends():
    numbers = [complex(np.inf, 0), complex(-np.inf, np.inf), complex(np.nan, 0), complex(-0.0, 0)]
    got = da.expm1(da.from_array(np.array(numbers))).compute()
    np.testing.assert_array_equal(got.real, [np.inf, -1, np.nan, 0])
    np.testing.assert_array_equal(got.imag, [0, 0, 0, 0])
