# SPDX-License-Identifier: Apache-2.0
"""Ranks, correlations, fits and interpolation of many series, against SciPy and NumPy."""

import numpy as np
import pytest
import tessera
import tessera.array as da
from numpy.testing import assert_allclose, assert_array_equal
from scipy import stats

pytestmark = pytest.mark.filterwarnings("ignore::RuntimeWarning")


METHODS = ["average", "min", "max", "dense", "ordinal"]
LAYOUTS = [
    (shape, chunks, axis)
    for shape, chunks in [
        ((150,), 40),
        ((9, 37), ((4, 0, 5), 35)),
        ((7, 1, 8), 3),
        ((2, 7, 3, 4), (2, 4, 2, 3)),
    ]
    for axis in range(-len(shape), 0)
]


def draw(shape, seed=0, special=()):
    rng = np.random.default_rng(seed)
    x = 3 * rng.standard_normal(shape)
    for value in special:
        x[rng.random(shape) < 0.06] = value
    return x


def by_series(function, axis, *arrays):
    looped = np.vectorize(function, signature=",".join(["(i)"] * len(arrays)) + "->(j)")
    return np.moveaxis(looped(*(np.moveaxis(x, axis, -1) for x in arrays)), -1, axis)


@pytest.mark.parametrize(("shape", "chunks", "axis"), [*LAYOUTS, ((3, 0), 2, 1), ((5, 4), 3, None)])
@pytest.mark.sample(8)
def test_ranks_are_those_of_scipy(shape, chunks, axis):
    x = draw(shape, special=[np.nan, np.inf, -np.inf]).round()
    for method in METHODS:
        for policy, values in (("propagate", x), ("omit", x), ("omit", x.astype("f4"))):
            options = {"axis": axis, "nan_policy": policy}
            ranks = da.stats.rankdata(da.from_array(values, chunks), method, **options)
            assert_array_equal(ranks, stats.rankdata(values, method, **options))


@pytest.mark.parametrize("dtype", "?bBhHiIlLefd")
def test_all_real_dtypes_are_accepted(dtype):
    y, x = draw((30, 3)).astype(int).astype(dtype), np.arange(30)
    lazy, wide = da.from_array(y, 17), y.astype(float)
    ranks = da.stats.rankdata(lazy, "min", axis=0, nan_policy="raise")
    assert_array_equal(ranks.compute(), stats.rankdata(y, "min", axis=0).astype(int), strict=True)
    assert_allclose(da.polyfit_along_axis(x, lazy, 2).coefficients, np.polyfit(x, wide, 2))
    assert_array_equal(da.interp_along_axis(x, x, lazy), wide)
    rho = da.stats.spearmanrho(lazy[:, 0], lazy[:, 1], nan_policy="omit").statistic
    assert rho.dtype == np.result_type(dtype, 1.0)
    assert_allclose(rho, stats.spearmanr(y[:, 0], y[:, 1])[0], 1e-3)


@pytest.mark.thorough
@pytest.mark.parametrize("method", METHODS)
def test_a_series_larger_than_a_task_is_ranked(method):
    x = draw((2_200_000, 1), special=[np.nan, np.inf]).round(3)
    ranks = da.stats.rankdata(da.from_array(x, 300_000), method, axis=0, nan_policy="omit")
    assert_array_equal(ranks, stats.rankdata(x, method, axis=0, nan_policy="omit"))


@pytest.mark.parametrize("policy", ["propagate", "omit"])
@pytest.mark.parametrize("name", ["linregress", "spearmanrho"])
@pytest.mark.parametrize(("shape", "chunks", "axis"), LAYOUTS)
@pytest.mark.sample(8)
def test_lines_and_rank_correlations_are_those_of_scipy(shape, chunks, axis, name, policy):
    x, y = draw(shape, 1, [np.nan]), draw(shape, 2, [np.nan, 1])
    result = getattr(da.stats, name)(x, da.from_array(y, chunks), axis=axis, nan_policy=policy)
    expected = getattr(stats, name)(x, y, axis=axis, nan_policy=policy)
    if name == "linregress":
        # A line through two points has the p-value 0 and no error. Since 1.18, SciPy gives NaN.
        is_pair = np.isfinite(x + y).sum(axis) == 2
        is_line = is_pair & np.isfinite(expected.slope)
        assert_allclose(result.intercept_stderr, np.where(is_line, 0, expected.intercept_stderr))
        pvalue = np.where(is_line, expected.slope == 0, expected.pvalue)
        expected = *expected[:3], pvalue, np.where(is_line, 0, expected.stderr)
    assert_allclose(da.stack(result), tuple(expected), atol=1e-7)


@pytest.mark.parametrize("alternative", ["two-sided", "less", "greater"])
@pytest.mark.parametrize("length", [2, 3, 4, 33, 5000])
def test_p_values_are_accurate_in_the_tails_and_at_any_scale(length, alternative):
    x = draw(length)
    y = (draw((41, length), 1) + np.linspace(-1, 1, 41)[:, None] ** 3 * x) * np.logspace(
        -200, 200, 41
    )[:, None]
    options = {"axis": 1, "alternative": alternative}
    expected = tuple(stats.pearsonr(x, y, **options))
    assert_allclose(da.stack(da.stats.pearsonr(x, y, **options)), expected, 1e-9, 1e-300)


@pytest.mark.parametrize("degree", [0, 1, 3])
@pytest.mark.parametrize(("shape", "chunks", "axis"), LAYOUTS)
@pytest.mark.sample(8)
def test_a_weighted_polynomial_skips_nan(shape, chunks, axis, degree):
    def fitted(x, y, w):
        if not (ok := ~np.isnan(x + y + w)).any():
            return np.append(np.full(degree + 2, np.nan), 0)
        found, _, rank, *_ = np.polyfit(x[ok], y[ok], degree, w=w[ok], full=True)
        return np.append(found, [np.nansum((w * (np.polyval(found, x) - y)) ** 2), rank])

    x, y, w = (draw(shape, seed, [np.nan]) for seed in range(3))
    found, *rest = da.polyfit_along_axis(x, da.from_array(y, chunks), degree, axis, w=w)
    result = da.concatenate([found, da.stack(rest, axis)], axis)
    assert_allclose(result, by_series(fitted, axis, x, y, w), 1e-7, 1e-9)


@pytest.mark.parametrize("scale", [1, 1e-200, 1e200])
def test_dependent_columns_give_the_solution_of_least_norm(scale):
    a, y = draw((40, 12)) * scale, draw((40, 5), 1)
    a[:, 3], a[:, 5], a[:, 0] = a[:, 1] - a[:, 2], 0, scale
    result = da.lstsq_along_axis([scale, *a.T[1:]], y)
    assert_allclose(result.coefficients * scale, np.linalg.lstsq(a, y)[0] * scale, atol=1e-12)
    assert_array_equal(result.rank, 10)


@pytest.mark.parametrize("order", [(1, 2, 0), (2, 0, 1), (0, 2, 1)])
def test_a_transposed_array_is_fitted_as_it_is_stored(order):
    y = draw((70, 5, 37), special=[np.nan])
    views = da.from_array(y, (30, 3, 35)).transpose(order), y.transpose(order).copy()
    result, expected = (
        da.polyfit_along_axis(np.arange(70), x, 1, order.index(0))[0] for x in views
    )
    assert "transposes" in result.explain()
    assert_array_equal(result, expected)


def test_a_power_that_overflows_is_dropped_as_in_numpy():
    x, y = draw(40) * 1e100, draw(40, 1)
    assert_allclose(da.polyfit_along_axis(x, y, 2).coefficients, np.polyfit(x, y, 2), atol=1e-200)


def test_a_fit_does_not_square_the_condition_number():
    years, y = np.arange(1980, 2025), draw((45, 3))
    assert_allclose(da.polyfit_along_axis(years, y, 3).coefficients, np.polyfit(years, y, 3), 1e-6)


@pytest.mark.parametrize("is_sorted", [True, False])
@pytest.mark.parametrize(("shape", "chunks", "axis"), LAYOUTS)
@pytest.mark.sample(8)
def test_each_series_is_interpolated_like_numpy(shape, chunks, axis, is_sorted):
    special = [np.nan, np.inf, -np.inf, 1]
    x, xp, fp = draw(99, 0, special), draw(shape, 1, special), draw(shape, 2, special)
    xp = np.sort(xp, axis) if is_sorted else xp
    result = da.interp_along_axis(x, xp, da.from_array(fp, chunks), axis, right=7)
    assert_allclose(
        result, by_series(lambda *table: np.interp(x, *table, right=7), axis, xp, fp), 1e-12
    )


def test_the_bits_do_not_depend_on_the_axis_the_chunks_or_a_slice(anywhere):
    def results(y, axis):
        x = np.arange(50)
        return [
            da.stats.rankdata(y, axis=axis, nan_policy="omit"),
            da.polyfit_along_axis(x, y, 2, axis).coefficients,
            da.interp_along_axis(x, x, y, axis, where=~da.isnan(y)),
            da.stack(da.stats.spearmanrho(y, y * y, axis=axis, nan_policy="omit"), axis),
        ]

    y = draw((50, 40), special=[np.nan])
    expected = tessera.compute(*results(da.from_array(y.T.copy(), -1), 1))
    for result, whole in zip(results(da.from_array(y, (13, 19)), 0), expected, strict=True):
        assert_array_equal(result, whole.T)
        assert_array_equal(result[1:, 5:30], whole.T[1:, 5:30])
        assert_array_equal(result[:, ::-3], whole.T[:, ::-3])
        assert_array_equal(result[:, 21], whole[21])


@pytest.mark.parametrize(
    ("call", "message"),
    [
        (lambda x: da.stats.rankdata(x, "first"), "rankdata: method"),
        (lambda x: da.stats.rankdata(x * np.nan, nan_policy="raise"), "contains NaN"),
        (lambda x: da.stats.rankdata(x * 1j), "rankdata.*complex"),
        (lambda x: da.stats.pearsonr(x[:1], x[:1]), "at least 2"),
        (lambda x: da.stats.linregress(x, x[1:]), "same length"),
        (lambda x: da.stats.linregress(x * 0, x).slope.compute(), "identical"),
        (lambda x: da.stats.linregress(x, x[:, 1:]), "broadcast"),
        (lambda x: da.stats.linregress(*[da.ones(10**9)] * 2), "larger than a chunk"),
        (lambda x: da.polyfit_along_axis(x, x, 12), "degree"),
        (lambda x: da.polyfit_along_axis(x, x, 1, 2), "axis 2"),
        (lambda x: da.polyfit_along_axis(x, x[None], 1), "vector"),
        (lambda x: da.lstsq_along_axis([x * 1j], x), "complex"),
        (lambda x: da.lstsq_along_axis([], x), "lstsq_along_axis"),
        (lambda x: da.interp_along_axis(x, x[:0], x[:0]), "empty"),
        (lambda x: da.interp_along_axis(x, x, x, left=x), "one value"),
    ],
)
def test_bad_input_is_refused(call, message):
    with pytest.raises((ValueError, TypeError), match=message):
        call(da.ones((4, 3)))


@pytest.mark.parametrize("count", [2, 3, 10, 30, 365])
def test_constant_series_have_the_correlations_of_scipy(count):
    x, y = np.arange(float(count)), np.outer([0, 0.1, 1, 273.15, -1 / 3], np.ones(count))
    lazy = da.from_array(y, (2, -1))
    for name in "linregress", "pearsonr":
        found = tessera.compute(*getattr(da.stats, name)(x, lazy, axis=-1))
        expected = [tuple(getattr(stats, name)(x, row)) for row in y]
        if name == "linregress" and count == 2:  # SciPy has NaN here since 1.18
            expected = [(*fields[:3], 1, 0) for fields in expected]
        assert_allclose(np.transpose(found), expected, atol=1e-12)
