# SPDX-License-Identifier: Apache-2.0
"""Quantiles, histograms, groups, moments and reductions of some elements against NumPy."""

import numpy as np
import pytest
import tessera.array as da
from cuts import cases, cut
from grids import DTYPES, GRIDS, extremes, same, values
from tessera.array._ops.reduction.table import STATISTICS
from tessera.array._ops.statistics.histogram import RULES
from tessera.array._ops.statistics.quantile import METHODS

pytestmark = pytest.mark.filterwarnings("ignore::RuntimeWarning")

FILLED = [grid for grid in GRIDS if 0 not in grid[0]]
LONG = (((1500,), 70), ((30, 2, 40), (7, 1, 6)), ((70, 45), -1))


def near(got, want, dtype=None):
    want = np.asarray(want, dtype)
    assert (got.dtype, got.shape) == (want.dtype, want.shape)
    tolerance = np.finfo(want.dtype).eps ** 0.7 if want.dtype.kind in "fc" else 0
    np.testing.assert_allclose(got.compute(), want, rtol=tolerance, atol=tolerance)


def axes_of(data):
    return (None, *range(data.ndim), *([(0, 2), (-1, 1)] if data.ndim == 3 else []))


@pytest.mark.sample(5)
@pytest.mark.parametrize("dtype", [*DTYPES, "float16"])
def test_quantiles_are_exact_over_any_axes(dtype):
    rng = np.random.default_rng(1)
    for shape, chunks in (*FILLED, *LONG):
        data, wild = values(rng, shape, dtype), extremes(rng, shape, dtype)
        x, y = da.from_array(data, chunks), da.from_array(wild, chunks)
        for axis in axes_of(data):
            near(da.median(x, axis, keepdims=True), np.median(data, axis, keepdims=True))
            near(da.nanmedian(x, axis), np.nanmedian(data.astype(float), axis), data.mean().dtype)
            q = [0, 0.3, 1]
            same(
                da.nanquantile(y, q, axis, method="lower"),
                np.nanquantile(wild, q, axis, method="lower"),
            )


@pytest.mark.parametrize("method", METHODS)
def test_every_method_is_numpys(method):
    rng = np.random.default_rng(2)
    for length, chunks in ((1, 1), (2, 1), (10, 3), (21, 3), (1000, -1), (1000, 30)):
        data = rng.normal(size=(length, 2))
        for q in (35, [[25, 99.9], [50, 0]], np.arange(0, 101, 2.5)):
            found = da.percentile(da.from_array(data, chunks), q, 0, method=method)
            near(found, np.percentile(data, q, 0, method=method))


@pytest.mark.parametrize("dtype", ["float32", "float64", "int16"])
def test_medians_of_stacks_of_every_height(dtype):
    rng = np.random.default_rng(9)
    for height in (*range(1, 36), 64, 100, 127, 128, 129, 1100):
        data = (rng.normal(size=(height, 70)) * 99).astype(dtype)
        if dtype != "int16":
            data[:, 40:][rng.random((height, 30)) < 0.1] = np.nan
        same(da.median(data, 0), np.median(data, 0))
        want = np.nanquantile(data.astype(float), [0.9, 0.2], 0)
        near(da.nanquantile(data.T.copy(), [0.9, 0.2], 1), want)
        near(da.nanquantile(np.stack([data, data]), [0.9, 0.2], 1)[:, 1], want)


def test_quantiles_of_nothing_and_of_the_infinite():
    same(da.median(da.ones((0, 2)), 0), [np.nan, np.nan])
    same(da.quantile(da.ones((3, 2)), [], 0), np.ones((0, 2)))
    same(da.nanmedian(da.full(900, np.nan, chunks=50)), np.nan)
    same(
        da.quantile([-np.inf, 1, np.inf], da.linspace(0, 1, 5)), [-np.inf] * 2 + [1] + [np.inf] * 2
    )
    same(da.median([-1.5e308, 1.5e308, 1.7e308, 1.7e308]), 1.6e308)


@pytest.mark.parametrize("name", ["quantile", "nanquantile"])
def test_quantiles_with_weights(name):
    rng = np.random.default_rng(3)
    data = values(rng, (9, 8), "float64")
    for axis in (None, 0, 1):
        options = {"method": "inverted_cdf", "weights": rng.integers(0, 4, data.shape)}
        found = getattr(da, name)(da.from_array(data, 4), [0, 0.4, 1], axis, **options)
        same(found, getattr(np, name)(data, [0, 0.4, 1], axis, **options))


@pytest.mark.parametrize("dtype", DTYPES)
def test_histograms_and_digits(dtype):
    rng = np.random.default_rng(4)
    for shape, chunks in (*GRIDS, *LONG):
        data, weights = values(rng, shape, dtype), rng.random(shape)
        x = da.from_array(data, chunks)
        for bins in ({"bins": 14, "range": (-1, 6)}, {"bins": [-np.inf, 0, 1, 1, 2.5, 8]}):
            same(da.histogram(x, **bins)[0], np.histogram(data, **bins)[0])
            options = {"weights": weights, **bins}
            near(da.histogram(x, **options)[0], np.histogram(data, **options)[0])
        known = np.nan_to_num(data)
        found = da.histogram(da.from_array(known, chunks), 7, density=True)
        same(found[1], np.histogram_bin_edges(known, 7))
        np.testing.assert_allclose(
            found[0].compute(), np.histogram(known, 7, density=True)[0], 1e-6
        )
        for edges in ([], [1], [0, 1, 2, 3], [7, 3, 3, 1, -0.5]):
            for right in (False, True):
                same(da.digitize(x, edges, right), np.digitize(data, edges, right))


def test_histograms_of_points():
    data = np.random.default_rng(5).normal(size=(900, 3))
    x = da.from_array(data, (70, 2))
    for options in (
        {"bins": 3},
        {"bins": (2, [-1, 0, 2], 4), "range": [(-1, 1)] * 3, "density": True},
        {"weights": data[:, 0]},
    ):
        near(da.histogramdd(x, **options)[0], np.histogramdd(data, **options)[0])
    same(da.histogram2d(*x.T[:2], [-1, 0, 1])[0], np.histogram2d(*data.T[:2], [-1, 0, 1])[0])
    same(da.histogram(x, 5, (0, x.max()))[0], np.histogram(data, 5, (0, data.max()))[0])


@pytest.mark.parametrize("bins", [1, 9, 600_000, 2_200_000])
def test_bincount(bins):
    data = np.random.default_rng(6).integers(0, bins, 2000)
    x = da.from_array(data, 90)
    same(da.bincount(x, minlength=5), np.bincount(data, minlength=5))
    same(da.bincount(x, x), np.bincount(data, data))
    same(da.bincount(x, length=1), np.bincount(data)[:1])
    same(da.bincount(x[:0]), np.bincount(data[:0]))


@pytest.mark.parametrize("bins", [(30, 20), (1500, 1400)])
@pytest.mark.parametrize("chunks", [70, 2900])
def test_histograms_with_more_bins_than_a_chunk_has_elements(bins, chunks):
    data = np.random.default_rng(7).integers(-50, 1100, (3, 3000)) / 1024
    x, y, weights = (da.from_array(row, chunks) for row in data)
    limits = [(0, 1), (0, 1)]
    for mine, theirs in ((None, None), (weights, data[2])):
        counts = da.histogram2d(x, y, bins, limits, weights=mine)[0].compute()
        wanted = np.histogram2d(*data[:2], bins, limits, weights=theirs)[0]
        np.testing.assert_array_equal(counts, wanted)


def of_group(line, places, func):
    """The statistic of the elements of one line at these places."""
    name = func.removeprefix("nan")
    places = places if name == func else places[~np.isnan(line[places])]
    members = line[places]
    if name == "count":
        return len(members)
    if name.startswith("arg"):
        return places[getattr(np, name)(members)] if len(members) else -1
    if name in ("min", "max", "first", "last") and not len(members):
        return line.dtype.type(np.nan if line.dtype.kind in "fc" else 0)
    if name in ("first", "last"):
        return members[0 if name == "first" else -1]
    return getattr(np, name)(members)


@pytest.mark.parametrize("name", STATISTICS)
def test_groups_run_through_all_chunks(name):
    rng = np.random.default_rng(7)
    shapes = (
        ((0, 2), 1, 0, 1),
        ((700,), 9, 0, 1),
        ((2, 9, 8, 3), 4, 1, 2),
        ((60, 33), (50, 33), 0, 1),
    )
    for dtype in (*DTYPES, "complex128"):
        for shape, chunks, axis, count in shapes if "64" in dtype else shapes[:3]:
            data = values(rng, shape, dtype)
            data = (
                data.real.round() + 1j * rng.integers(-2, 3, shape) if "complex" in dtype else data
            )
            labels = rng.choice([-1, 0, 1, 3, 4], shape[axis : axis + count])
            lines = data.reshape((*shape[:axis], labels.size, *shape[axis + count :]))
            for func in (name, "nan" + name) if data.dtype.kind in "fc" else (name,):
                want = [
                    np.apply_along_axis(of_group, axis, lines, np.flatnonzero(labels == g), func)
                    for g in range(4)
                ]
                found = da.groupby(
                    da.from_array(data, chunks), da.from_array(labels, 5), func, axis, groups=4
                )
                near(found, np.stack(want, axis))


def test_options_of_groups():
    data, labels = 1e9 + np.array([1.0, 2, 4, 8]), [2, 0, 2, 0]
    same(da.groupby(data, labels, "var", ddof=1, fill_value=-1), [18, -1, 4.5])
    same(da.groupby(np.ones(4, "f2"), labels, "max"), np.array([1, np.nan, 1], "f2"))


@pytest.mark.parametrize("name", ["sum", "prod", "min", "max", "any", "all", "mean", "var", "std"])
def test_reductions_take_where_and_initial(name):
    rng = np.random.default_rng(8)
    for dtype in ("bool", "int8", "uint64", "float32", "float64"):
        for shape, chunks in GRIDS:
            data = values(rng, shape, dtype)
            options = {"where": rng.random(shape[-1:]) < 0.6, "keepdims": dtype == "int8"}
            options |= {"initial": 2} if name in ("sum", "prod", "min", "max") else {}
            for func in (name, "nan" + name) if hasattr(np, "nan" + name) else (name,):
                for axis in axes_of(data)[:3]:
                    found = getattr(da, func)(da.from_array(data, chunks), axis, **options)
                    near(found, getattr(np, func)(data, axis, **options))


@pytest.mark.parametrize("axis", [None, 0, (2, 0)])
def test_moments_keep_their_digits_far_from_zero(axis):
    data = np.random.default_rng(9).integers(0, 9, (8, 4, 16)) ** 2
    x = da.from_array(data + 10**9, 3)
    m = [((data - data.mean(axis, keepdims=True)) ** k).mean(axis) for k in range(6)]
    n = data.size / m[0].size
    for order in range(6):
        near(x.moment(order, axis), m[order])
    near(da.moment(x, 2, axis, ddof=1), data.var(axis, ddof=1))
    near(da.stats.skew(x, axis), m[3] / m[2] ** 1.5)
    near(da.stats.kurtosis(x, axis, fisher=False), m[4] / m[2] ** 2)
    z = (data - data.mean(axis, keepdims=True)) / data.std(axis, ddof=1, keepdims=True)
    near(da.stats.skew(x, axis, bias=False), n / (n - 1) / (n - 2) * (z**3).sum(axis))
    excess = n * (n + 1) / (n - 1) * (z**4).sum(axis) - 3 * (n - 1) ** 2
    near(da.stats.kurtosis(x, axis, bias=False), excess / (n - 2) / (n - 3))


@pytest.mark.parametrize("dtype", ["int8", "float32", "complex128"])
def test_weighted_means_and_covariances(dtype):
    rng = np.random.default_rng(10)
    data = (rng.normal(size=(4, 11)) * 20).astype(dtype)
    data = data + 1j * data[::-1] if "complex" in dtype else data
    x, often, weights = da.from_array(data, 3), rng.integers(1, 4, 11), rng.random(11)
    for axis, each in ((0, None), (1, often), ((1, 0), rng.random((11, 4), "f4"))):
        for got, want in zip(
            da.average(x, axis, each, True), np.average(data, axis, each, True), strict=True
        ):
            near(got, want)
    for options in (
        {"y": weights},
        {"rowvar": False, "bias": True},
        {"fweights": often},
        {"fweights": often, "aweights": weights, "ddof": 2},
    ):
        near(da.cov(x, **options), np.cov(data, **options))
    near(da.corrcoef(x, weights), np.corrcoef(data, weights))


@pytest.mark.direct
@pytest.mark.parametrize(
    ("call", "error", "words"),
    [
        (lambda x: da.percentile(x, 101), ValueError, r"\[0, 100\]"),
        (lambda x: da.quantile(x, x[0] * 2).compute(), ValueError, "the quantile 2"),
        (lambda x: da.quantile(x, 0, method="best"), ValueError, "method must be one of"),
        (lambda x: da.quantile(x, 0, weights=x), ValueError, "inverted_cdf"),
        (lambda x: da.quantile(x[:0], 0, method="lower"), ValueError, "no element"),
        (lambda x: da.quantile(x * 1j, 0.5), TypeError, "quantile.*complex128"),
        (lambda x: da.histogram(x, 0), ValueError, "0 bins"),
        (lambda x: da.histogram(x, "best"), ValueError, "one of 'auto'"),
        (lambda x: da.histogram(x, "fd", weights=x), TypeError, "weights cannot be used"),
        (lambda x: da.histogram(x * 1j, "fd"), TypeError, "complex128"),
        (lambda x: da.histogram(x * np.nan, "fd"), ValueError, "not finite"),
        (lambda x: da.histogram(x, 3, (x, x)), ValueError, "must be scalars"),
        (lambda x: da.histogram(x, 3, (x.max(), -9))[0].compute(), ValueError, "backwards"),
        (lambda x: da.histogram(x, x), ValueError, "one axis"),
        (lambda x: da.histogram(x, weights=x[0]), ValueError, "weights"),
        (lambda x: da.histogram(x * np.nan)[0].compute(), ValueError, "not finite"),
        (lambda x: da.histogramdd(x, (2, 2)), ValueError, "4 coordinates"),
        (lambda x: da.histogram2d(x, x.T), ValueError, "coordinates"),
        (lambda x: da.digitize(x, [0, 2, 1]).compute(), ValueError, "edge 2 .* out of order"),
        (lambda x: da.bincount(-x[0]).compute(), ValueError, "negative element -1"),
        (lambda x: da.bincount(x[0] / 2), TypeError, "bincount.*integers"),
        (lambda x: da.groupby(x, x[0], "sum"), ValueError, r"\(4,\), not \(3,\)"),
        (lambda x: da.groupby(x, x, "mode"), ValueError, "func must be one of"),
        (lambda x: x.min(where=x > 0), ValueError, "needs `initial`"),
        (lambda x: x.mean(initial=1), ValueError, "not accept `initial`"),
        (lambda x: x.sum(initial=x), ValueError, "2 axes"),
        (lambda x: x.sum(where=x.T > 0), ValueError, "sum"),
        (lambda x: x.argmin(initial=0), ValueError, "argmin: does not accept"),
        (lambda x: x.moment(-1), ValueError, "negative"),
        (lambda x: da.average(x, weights=x[0]), TypeError, "need an axis"),
        (lambda x: da.average(x, 0, x[0]), ValueError, "weights"),
        (lambda x: da.cov(x, fweights=[1, 2]), ValueError, "frequencies"),
        (lambda x: da.cov(x, aweights=[-1] * 4), ValueError, "negative"),
    ],
)
def test_mistakes_are_named(call, error, words):
    with pytest.raises(error, match=words):
        call(da.ones((3, 4), dtype=int))


@pytest.mark.parametrize("rule", RULES)
def test_rules_for_bins_are_numpys(rule):
    rng = np.random.default_rng(10)
    skewed = rng.gamma(2, size=(30, 23))
    for data in (
        skewed,
        (skewed * 2).astype("i1"),
        skewed**9 > 9,
        np.ones(5),
        skewed[0, :2],
        skewed[:0],
    ):
        for ends in (None, (0.4, 3.3), (90, 91)):
            counts, edges = da.histogram(cut(rng, data), rule, ends)
            want = np.histogram(data, rule, ends)
            same(counts, want[0])
            np.testing.assert_allclose(np.asarray(edges), want[1])


def test_complex_numbers_have_medians():
    for rng, z, _ in cases(12, (0, 3), 1, ("complex64", "complex128")):
        data = np.where(rng.random(z.shape) < 0.1, np.nan, z.imag + 1j * z.real)
        for axis in axes_of(data):
            near(da.median(cut(rng, data), axis), np.median(data, axis))
            near(da.nanmedian(cut(rng, data), axis), np.nanmedian(data, axis))


def test_the_dtype_of_a_quantile_follows_that_of_the_shares():
    for data in (np.float32([1, 4, 8]), np.int16([1, 4, 8])):
        for q in (0.25, [0.25], np.float32([0.25])):
            same(da.quantile(data, q), np.quantile(data, q))


OF_MEMBERS = {
    "ptp": (da.ptp, lambda x: np.ptp(x) if x.size else 0),
    "count_nonzero": (da.count_nonzero, np.count_nonzero),
    "average": (da.average, np.mean),
    "moment": (lambda x, **options: da.moment(x, 2, **options), np.var),
    "norm": (da.linalg.vector_norm, np.linalg.norm),
}


@pytest.mark.parametrize(
    "name", [*OF_MEMBERS, "median", "nanmedian", "argmin", "argmax", "nanargmax"]
)
def test_every_reduction_takes_where(name):
    rng = np.random.default_rng(11)
    ours, theirs = OF_MEMBERS.get(name) or (getattr(da, name), None)
    for dtype in DTYPES:
        if (name, dtype) == ("ptp", "bool"):
            continue
        data = (extremes if "arg" in name else values)(rng, (40, 5), dtype)
        mask = rng.random(data.shape) < 0.4
        want = [
            theirs(line[some]) if theirs else of_group(line, np.flatnonzero(some), name)
            for line, some in zip(data, mask, strict=True)
        ]
        got = ours(cut(rng, data), axis=1, where=cut(rng, mask), keepdims=True)
        np.testing.assert_allclose(got.compute()[:, 0], want, rtol=1e-5)


def test_quantiles_at_whole_shares_keep_the_dtype():
    a = np.array([[3, 1, np.nan], [2, 5, 4]], "f4")
    for name in "quantile", "nanquantile":
        got = getattr(da, name)(da.from_array(a, 2), [1, 0], axis=1).compute()
        np.testing.assert_array_equal(got, getattr(np, name)(a, [1, 0], axis=1), strict=True)


def test_a_sum_in_booleans_skips_nan():
    assert not da.nansum(da.asarray([np.nan, 0]), dtype=bool).compute()


@pytest.mark.parametrize("name", ["var", "nanvar", "std", "nanstd"])
def test_a_narrow_dtype_rounds_the_spread_and_not_the_elements(name):
    a = 1e8 + np.arange(6) / 4
    made = getattr(da, name)(da.from_array(a, 4), dtype="f4").compute()
    assert made.dtype == "f4"
    assert made == pytest.approx(getattr(np, name)(a))
