# SPDX-License-Identifier: Apache-2.0
"""Translated ranks, correlations, fits and interpolation, with their errors and warnings."""

import warnings

import numpy as np
import pytest
import scipy.linalg
import tessera.array as da
from numpy.polynomial import polynomial
from numpy.testing import assert_allclose
from scipy import stats
from test_translation import by_chunks, check, is_translated, remarks

pytestmark = [
    pytest.mark.filterwarnings("ignore::RuntimeWarning"),
]

TIMES = np.arange(16.0)
DESIGN = np.vander(TIMES, 3)
X, Y = np.random.default_rng(0).normal(4, 4, (2, 6, 16))
PAIRS = {
    "floats": (X, Y),
    "ties": (X.astype("i2"), Y.astype("i8")),
    "gaps": (X, np.where(Y > 9, np.nan, Y).astype("f4")),
    "nan in x": (np.where(X > 11, np.nan, X), Y),
    "infinity": (X, np.where(Y > 11, np.inf, Y)),
    "constant x": (0 * X + 2, Y),
    "constant y": (X, 0 * Y + 2),
    "zeros": (0 * X, Y),
    **{f"{n} points": (X, np.where(n > TIMES, abs(Y), np.nan)) for n in range(3)},
}


def filled(x, y, ok):
    y = y.astype(float)
    y[~ok] = np.interp(TIMES[~ok], TIMES[ok], y[ok])
    return y


OF_SERIES = [
    filled,
    lambda x, y, ok: np.interp(TIMES, x, y, right=y[3]),
    lambda x, y, ok: np.interp(x, TIMES, y, np.nan),
    lambda x, y, ok: [np.interp(3, np.sort(x)[ok], y[ok])],
    lambda x, y, ok: stats.rankdata(y),
    lambda x, y, ok: stats.rankdata(y, "dense", nan_policy="omit"),
    lambda x, y, ok: stats.rankdata(y, "max", nan_policy="raise"),
    lambda x, y, ok: np.polyfit(x, y, 2),
    lambda x, y, ok: np.polyfit(TIMES[ok], y[ok], 1),
    lambda x, y, ok: np.polyfit(TIMES[ok] + 1, y[ok], 3, w=x[ok]),
    lambda x, y, ok: polynomial.polyfit(x[ok], y[ok], 2),
    lambda x, y, ok: polynomial.polyfit(TIMES, y, 2),
    lambda x, y, ok: np.linalg.lstsq(DESIGN[ok], y[ok])[0],
    lambda x, y, ok: np.linalg.lstsq(np.stack([x, TIMES], 1), y, rcond=0.4)[0],
    lambda x, y, ok: scipy.linalg.lstsq(DESIGN[ok, :], x[ok] * 1.0)[0],
    lambda x, y, ok: stats.linregress(x, y),
    lambda x, y, ok: stats.linregress(x, y, "less", nan_policy="omit"),
    lambda x, y, ok: [stats.linregress(TIMES[ok], y[ok]).intercept_stderr],
    lambda x, y, ok: stats.pearsonr(x[ok], y[ok]),
    lambda x, y, ok: [stats.pearsonr(x + 1e14, y).statistic > 2],
    lambda x, y, ok: stats.spearmanr(x, y, alternative="greater"),
    lambda x, y, ok: stats.spearmanr(x[ok], y[ok]),
]


def outcome(run):
    """Return the result or NaN, and the classes of the exception or the specific warnings."""
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("default")
        try:
            return run(), {one.category for one in caught} - {RuntimeWarning}
        except (TypeError, ValueError) as error:
            return np.nan, {type(error)}


@pytest.mark.sample(60)
@pytest.mark.parametrize("pair", PAIRS)
@pytest.mark.parametrize("function", OF_SERIES)
def test_a_function_of_series_has_the_real_values_errors_and_warnings(function, pair):
    def called(x, y):
        return np.array(function(x, y, y > 0), float)

    arrays = [da.from_array(x, (4, -1)) for x in PAIRS[pair]]
    options = {"output_dtypes": float, "output_sizes": {"j": len(called(X[0], Y[0]))}}
    lazy = da.apply_gufunc(called, "(i),(i)->(j)", *arrays, vectorize=True, **options)
    assert is_translated(lazy), remarks(lazy)
    result, classes = outcome(lazy.compute)
    expected, expected_classes = outcome(lambda: list(map(called, *PAIRS[pair])))
    assert classes == expected_classes
    assert_allclose(result, expected, 1e-5, 1e-6)


@pytest.mark.parametrize("dtype", ["f4", "i4"])
@pytest.mark.parametrize(
    "function",
    [
        lambda x: stats.rankdata(x, axis=0),
        lambda x: stats.rankdata(x, "ordinal").reshape(x.shape) / 2,
        lambda x: x + stats.pearsonr(x, x * x).pvalue,
        lambda x: x + stats.linregress(TIMES[: x.shape[1]], x, axis=-1).slope[:, None],
        lambda x: x + np.polyfit(x[:, 0], x, 1, w=TIMES[1:7])[0],
        lambda x: x + np.polyfit(x[x > 0], x[x > 0] ** 3, 2)[0],
        lambda x: x + np.linalg.lstsq(x[:, :2], x)[0][1],
        lambda x: np.interp(x, np.sort(x[0]), x[1]),
    ],
)
def test_a_function_of_a_whole_chunk_is_translated(function, dtype):
    x = da.from_array(values := X.astype(dtype), (6, 6))
    expected = by_chunks(function, x.chunks, values)
    check(x.map_blocks(function, dtype=expected.dtype), expected)
