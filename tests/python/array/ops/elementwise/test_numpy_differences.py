# SPDX-License-Identifier: Apache-2.0
"""Cases in which the engine alone would give other values than NumPy or SciPy."""

import numpy as np
import pytest
import scipy.ndimage
import tessera.array as da
import zarr
from numpy.testing import assert_allclose, assert_array_equal
from tessera._util import policy

pytestmark = pytest.mark.filterwarnings("error::UserWarning")

VALUES = np.arange(-5.0, 7).reshape(3, 4)


def lazy(values):
    return da.from_array(np.asanyarray(values), chunks=2)


@pytest.mark.parametrize("dtype", ["f2", "f4", "f8"])
@pytest.mark.parametrize("function", [np.nanargmin, np.nanargmax])
def test_a_line_of_nan_has_no_extreme(function, dtype, anywhere):
    values = np.where(VALUES < 0, np.nan, VALUES).astype(dtype)
    for axis in (0, None):
        assert_array_equal(function(lazy(values), axis=axis), function(values, axis=axis))
    with pytest.raises(ValueError, match="All-NaN"):
        function(lazy(values), axis=1).compute()


def test_a_negative_power_of_integers_is_not_silent(anywhere):
    x, exponents = lazy([1, 2, 3]), lazy([2, -1, 3])
    for power in (x**exponents, 2**exponents, np.power(x, [1, 1, -1])):
        with pytest.raises(ValueError, match="negative power"):
            power.compute()
    assert_array_equal(da.power(x, exponents, where=exponents > 0), [1, 0, 27])
    assert_array_equal((2 ** exponents[exponents > 0]).compute(), [4, 8])


@pytest.mark.parametrize(
    "function", [lambda v: v - v.mean(), np.cumsum, np.max, lambda v: v / 2, lambda v: 7]
)
@pytest.mark.parametrize("values", [VALUES, VALUES.astype("i2"), VALUES.ravel()])
def test_a_piece_sees_only_its_own_elements(values, function):
    def pieces(x):
        return np.piecewise(x, [x > 0, x > 4], [function, -1, function])

    assert_array_equal(pieces(lazy(values)).compute(), pieces(values), strict=True)


@pytest.mark.parametrize("weights", [[1, -1, 1, 1], [0, 0, 0, 0], [1, np.nan, 1, 1]])
def test_lazy_weights_of_a_quantile_are_checked(weights):
    with pytest.raises(ValueError, match="weights"):
        da.quantile(lazy(VALUES), 0.5, 1, method="inverted_cdf", weights=lazy(weights)).compute()


@pytest.mark.parametrize(("name", "odd"), [("aweights", -1), ("fweights", -1), ("fweights", 0.5)])
def test_lazy_weights_of_a_covariance_are_checked(name, odd):
    with pytest.raises(ValueError, match="weights"):
        da.cov(lazy(VALUES), **{name: lazy([1, 2, odd, 3])}).compute()


@pytest.mark.parametrize("function", [np.convolve, np.correlate])
@pytest.mark.parametrize("mode", ["full", "same", "valid"])
@pytest.mark.parametrize("dtype", ["f4", "f8"])
def test_weights_that_are_not_finite_do_not_spoil_the_edges(function, mode, dtype):
    values = np.array([1, 2, 0, -4, 5, 6, 7], dtype)
    for odd in [1, np.inf], [np.nan, 2, 3], [-np.inf, 1, 2, np.inf]:
        for pair in (values, np.array(odd, dtype)), (np.array(odd, dtype), values):
            with np.errstate(invalid="ignore"):
                expected = function(*pair, mode)
            assert_array_equal(function(*map(lazy, pair), mode), expected, strict=True)


def test_an_infinite_weight_meets_no_padding_on_any_axis():
    weights, expected = np.array([[1, 2], [np.inf, 3]]), np.zeros((4, 5))
    for (i, j), weight in np.ndenumerate(weights):
        expected[i : i + 3, j : j + 4] += (VALUES + 0.5) * weight
    assert_array_equal(da.convolve(lazy(VALUES + 0.5), weights), expected)


def test_sums_and_quantiles_are_exact_where_numpy_overflows():
    assert da.quantile(lazy([1, 2, np.inf]), [0.2, 0.9]).compute().tolist() == [1.4, np.inf]
    assert da.histogram(lazy([0, 0]), [0, 1], weights=lazy(np.int8([99, 99])))[0].compute() == 198


@pytest.mark.parametrize(
    ("name", "argument"),
    [
        ("uniform_filter", 3),
        ("gaussian_filter", 1),
        ("convolve", np.eye(3) / 2),
        ("correlate1d", [0.5, 1]),
    ],
)
def test_a_filter_of_integers_warns_unless_its_dtype_is_given(name, argument):
    ours, values = getattr(da.ndimage, name), VALUES.astype("i2")
    with pytest.warns(UserWarning, match="SciPy converts it to int16"):
        ours(lazy(values), argument)
    assert_array_equal(
        ours(lazy(values), argument, output="i2"), getattr(scipy.ndimage, name)(values, argument)
    )


@pytest.mark.parametrize("name", ["correlate", "convolve"])
def test_a_weight_of_zero_does_not_pass_nan_on(name):
    values = np.where(VALUES == 0, np.nan, VALUES)
    expected = getattr(scipy.ndimage, name)(values, np.eye(3))
    for weights in (np.eye(3), lazy(np.eye(3))):
        assert_allclose(getattr(da.ndimage, name)(lazy(values), weights), expected)


@pytest.mark.parametrize(
    "function",
    [
        np.unique,
        np.bincount,
        np.argwhere,
        lambda x: np.bincount(x, minlength=9),
        lambda x: np.unique(x + 1, return_counts=True)[1].cumsum()[::-1],
    ],
)
def test_a_result_of_unknown_size_follows_its_store(function, tmp_path, anywhere):
    stored = zarr.create((5,), chunks=(2,), dtype="i4", store=str(tmp_path / "a.zarr"))
    result = function(da.from_zarr(tmp_path / "a.zarr"))
    for values in ([1, 1, 2, 2, 2], [0, 7, 3, 3, 1]):
        stored[:] = values
        assert_array_equal(result.compute(), function(np.array(values)))


def test_a_masked_condition_selects_by_its_data():
    condition = np.ma.masked_equal(VALUES, 3) > 0
    for key in (condition, lazy(condition)):
        assert_array_equal(lazy(VALUES)[key], VALUES[condition])


def test_the_spacing_of_every_float16_is_numpys():
    values = np.arange(2**16, dtype="u2").view("f2")
    with np.errstate(all="ignore"):
        assert_array_equal(da.spacing(values).compute(), np.spacing(values), strict=True)


@pytest.mark.parametrize("function", [np.mean, np.nanmean])
@pytest.mark.parametrize("dtype", ["c8", "c16"])
def test_a_complex_mean_of_parts_that_are_not_finite(function, dtype):
    odd = [complex(np.inf, 1), complex(2, -np.inf), complex(np.nan, 1), 3 - 1j]
    values = np.array([odd, [1 + 1j] * 4, [2j] * 4], dtype)
    with np.errstate(all="ignore"):
        expected = function(values, axis=0)
    found = function(lazy(values), axis=0).compute()
    assert_allclose(found.view(found.real.dtype), expected.view(found.real.dtype), rtol=1e-6)


@pytest.mark.parametrize("source", ["f2", "f4", "f8"])
@pytest.mark.parametrize("target", ["i1", "u1", "i2", "u2", "i4", "u4", "i8", "u8"])
def test_casts_wrap_around(source, target):
    values = [0.9, -0.9, -1, 127.5, 256, -200, 300, 40000, -40000]
    if target not in ("u4", "u8"):  # for which NumPy's result depends on the vector instructions
        values += [] if source == "f2" else [3e9, -3e9, 1e19, np.nan, np.inf, -np.inf]
    values = np.array(values, source)
    with np.errstate(all="ignore"):
        expected = values.astype(target)
    x = lazy(values)
    assert_array_equal(x.astype(target).compute(), expected, strict=True)
    assert_array_equal(x[x != 300].astype(target).compute(), expected[values != 300])
    assert_array_equal(x.map_blocks(np.copy).astype(target).compute(), expected)


@pytest.mark.parametrize("decimals", [2, -2, 400, -400])
@pytest.mark.parametrize("dtype", ["f2", "f4", "f8", "c16"])
def test_around_overflows(dtype, decimals):
    values = np.array([np.finfo(dtype).max / 2, 1.005, -250, 0, np.nan], dtype)
    with np.errstate(all="ignore"):
        expected = np.around(values, decimals)
    assert_array_equal(da.around(lazy(values), decimals).compute(), expected, strict=True)


@pytest.mark.direct
def test_where_drops_masks_only_in_dask_mode(monkeypatch):
    masked = np.ma.masked_less(VALUES, 0)
    arguments = masked > 2, masked, np.ma.masked_equal(-VALUES, 1)
    kept = np.ma.where(*arguments).filled(99)
    with pytest.raises(ValueError, match="where: the result would lose the mask"):
        da.where(*map(lazy, arguments))
    monkeypatch.setattr(policy, "drops_masks", True)
    found = np.where(lazy(arguments[0]), lazy(masked), arguments[2]).compute()
    assert type(found) is np.ndarray
    assert_array_equal(found, np.where(*arguments))
    assert_array_equal(da.ma.where(*map(lazy, arguments)).compute().filled(99), kept)


@pytest.mark.parametrize("length", [8, 9, 12])
def test_phases_differ_from_numpys_only_where_rounding_decides_them(length):
    values = np.random.default_rng(0).integers(-2, 3, (200, length)).astype(float)
    for ours, theirs in ((da.fft.fft, np.fft.fft), (da.fft.rfft, np.fft.rfft)):
        found, expected = ours(da.from_array(values)).compute(), theirs(values)
        differs = abs(np.angle(found) - np.angle(expected)) > 1e-9
        assert np.all(abs(expected.imag[differs]) < 1e-14)
        assert_allclose(found, expected, atol=1e-14)
        with np.errstate(invalid="ignore"):
            infinite = np.where(np.eye(length), np.inf, 1)
            assert_array_equal(np.isfinite(ours(lazy(infinite))), np.isfinite(theirs(infinite)))


def signed(z):
    """The parts of complex numbers, and the signs of those that are not NaN."""
    parts = np.stack([z.real, z.imag])
    return parts, np.signbit(parts) & ~np.isnan(parts)


@pytest.mark.parametrize("dtype", ["c8", "c16"])
@pytest.mark.parametrize("real", ["f4", "f8", "i2", "u1", "?", float, int])
def test_a_real_factor_or_divisor_is_converted_to_complex(dtype, real):
    parts = [0.0, -0.0, 2.0, -4.0, np.inf, np.nan]
    z = np.array([complex(a, b) for a in parts for b in parts], dtype)
    if real in (float, int):
        factors = [real(x) for x in (2, -2, 0)]
    else:
        factors = [np.array(parts if real[0] == "f" else [0, 2, -2]).astype(real)[:, None]]
    for factor in factors:
        ours = da.from_array(z, chunks=7)
        # NumPy leaves the parts of a dividend apart if the divisor is zero.
        is_compared = np.isfinite(z) | (np.asarray(factor) != 0)
        with np.errstate(all="ignore"):
            pairs = [(ours * factor, z * factor), (da.multiply(factor, ours), factor * z)]
            pairs += [
                (da.where(is_compared, ours / factor, 0), np.where(is_compared, z / factor, 0))
            ]
        for found, expected in pairs:
            assert found.dtype == expected.dtype
            assert_array_equal(signed(found.compute()), signed(expected))


@pytest.mark.parametrize(
    "expression",
    [
        "x.sum(0)",
        "x.mean(0)",
        "x.min(0)",
        "x.cumsum(0)",
        "x.dot(x.T)",
        "m.ma.average(x, 0)",
    ],
)
def test_a_masked_result_has_the_fill_value_of_numpy(expression):
    masked = np.ma.masked_array(VALUES, [[True, False, False, False]] * 3, fill_value=-9)
    found = eval(expression, {"x": da.from_array(masked, 2), "m": da})
    expected = eval(expression, {"x": masked, "m": np})
    assert found.fill_value == found.compute().fill_value == expected.fill_value
    assert_allclose(found.filled(), expected.filled())
