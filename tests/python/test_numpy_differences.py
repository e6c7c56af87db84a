# SPDX-License-Identifier: Apache-2.0
"""Cases in which the engine alone would give other values than NumPy or SciPy."""

import numpy as np
import pytest
import scipy.ndimage
import tessera.array as da
from numpy.testing import assert_allclose, assert_array_equal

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
    with pytest.warns(UserWarning, match="negative power"):
        assert_array_equal(x**-1, [1, 0, 0])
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
def test_weights_that_are_not_finite_do_not_spoil_the_edges_silently(function):
    values, weights = np.arange(1.0, 6), [1, np.inf]
    assert_array_equal(
        function(lazy(values), lazy(weights), "valid"), function(values, weights, "valid")
    )
    with pytest.warns(UserWarning, match="NaN or infinities"):
        function(lazy(values), weights, "full")
    with pytest.raises(ValueError, match="NaN or infinities"):
        function(lazy(weights), values, "same").compute()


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


def test_a_masked_condition_warns():
    condition = np.ma.masked_equal(VALUES, 3) > 0
    for key in (condition, lazy(condition)):
        with pytest.warns(UserWarning, match="masked condition"):
            lazy(VALUES)[key]


def test_a_fill_value_that_only_the_chunks_have_warns():
    def masked(**options):
        return lazy(VALUES).map_blocks(np.ma.masked_equal, 3, meta=np.ma.array([], **options))

    assert_array_equal(masked(fill_value=3).filled(), VALUES)
    with pytest.warns(UserWarning, match="fill value 3"):
        masked().filled().compute()


def test_the_spacing_of_every_float16_is_numpys():
    values = np.arange(2**16, dtype="u2").view("f2")
    with np.errstate(all="ignore"):
        assert_array_equal(da.spacing(values).compute(), np.spacing(values), strict=True)
