# SPDX-License-Identifier: Apache-2.0
"""Tests of significance against what SciPy 1.17 gives, and their tails against closed forms."""

import math

import numpy as np
import pytest
import tessera.array as da
from tessera.array import stats
from tessera.array._ops.statistics import tails

A = np.sin(np.arange(60.0) ** 2).reshape(30, 2) ** 3
B = np.exp(np.cos(np.arange(60.0) ** 3)).reshape(30, 2) - 1
COUNTS = np.array([16, 18, 16, 9, 12, 25])


def x(data):
    return da.from_array(data, 4)


# The last statistic and p-value of each.
KNOWN = [
    (lambda: stats.ttest_1samp(x(A), 0.1), (0.20908766226, 0.83584160111)),
    (lambda: stats.ttest_rel(x(A), x(B)), (-1.5324175474, 0.1362571619)),
    (lambda: stats.ttest_ind(x(A), x(B[:19])), (-0.42782675145, 0.6707312806)),
    (
        lambda: stats.ttest_ind(x(A.T), x(B[:19].T), axis=1, equal_var=False),
        (-0.38202753951, 0.70555975285),
    ),
    (lambda: stats.f_oneway(x(A), x(B), x(B[:7] * 2)), (2.2584652205, 0.11277852774)),
    (lambda: stats.chisquare(x(COUNTS)), (9.375, 0.09500953935)),
    (lambda: stats.chisquare(x(COUNTS), x(COUNTS[::-1]), ddof=1), (21.809444444, 0.0002187049328)),
    (lambda: stats.power_divergence(x(COUNTS), lambda_=0), (9.2936200679, 0.097910364352)),
    (lambda: stats.power_divergence(x(COUNTS), lambda_=-1), (9.5672345303, 0.088468271933)),
    (
        lambda: stats.power_divergence(x(COUNTS), lambda_="cressie-read"),
        (9.3095549611, 0.097336036386),
    ),
    (lambda: stats.skewtest(x(B)), (0.50641621033, 0.61256449713)),
    (lambda: stats.kurtosistest(x(B)), (-6.0454401979, 1.4900261199e-09)),
    (lambda: stats.normaltest(x(A), axis=None), (0.77581712517, 0.67847437837)),
    (
        lambda: stats.normaltest(x(np.where(A > 0.5, np.nan, B)), nan_policy="omit"),
        (16.476809663, 0.00026430552518),
    ),
]


@pytest.mark.parametrize(("test", "want"), KNOWN)
def test_results_are_scipys(test, want):
    statistic, pvalue = test()
    np.testing.assert_allclose([np.ravel(y)[-1] for y in da.compute(statistic, pvalue)], want, 1e-9)


@pytest.mark.parametrize("t", [0, 1e-9, 0.3, 1, 2.5, 9, 30, math.inf])
def test_tails_have_their_closed_forms(t):
    close = np.testing.assert_allclose
    close(tails.student(-t, 1), math.atan2(1, t) * 2 / math.pi, 1e-12)
    close(tails.chi_square(t * t, 1), tails.normal(t), 1e-12)
    close(tails.chi_square(t, 2), math.exp(-t / 2), 1e-12)
    close(tails.fisher(t, 2, 1e6), math.exp(-5e5 * math.log1p(t / 5e5)), 1e-9)


@pytest.mark.direct
def test_samples_that_say_nothing_and_mistakes():
    for test in (stats.ttest_1samp([1], 0), stats.skewtest(COUNTS), stats.chisquare([1, np.nan])):
        assert np.isnan(test.pvalue.compute())
    with pytest.raises(ValueError, match="contains NaN"):
        stats.skew([1, np.nan], nan_policy="raise")
    with pytest.raises(ValueError, match="lambda_ must be one of"):
        stats.power_divergence(COUNTS, lambda_="none")
    with pytest.raises(TypeError, match="two samples"):
        stats.f_oneway(A)
