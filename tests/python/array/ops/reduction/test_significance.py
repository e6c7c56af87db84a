# SPDX-License-Identifier: Apache-2.0
"""Tests of significance against what SciPy 1.17 gives, and their tails against closed forms."""

import math
import pickle

import numpy as np
import pytest
import tessera.array as da
from tessera.array import stats
from tessera.array._base.calls import make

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
    def close(name, *operands, to, rtol=1e-12):
        np.testing.assert_allclose(getattr(make, name)(*map(da.asarray, operands)), to, rtol)

    close("fdtrc", 1, 1, t * t, to=math.atan2(1, t) * 2 / math.pi)
    close("chdtrc", 1, t * t, to=math.erfc(t / math.sqrt(2)))
    close("chdtrc", 2, t, to=math.exp(-t / 2))
    close("fdtrc", 2, 1e6, t, to=math.exp(-5e5 * math.log1p(t / 5e5)), rtol=1e-9)


def test_tails_are_scipys_for_any_degrees_of_freedom():
    special = pytest.importorskip("scipy.special")
    freedom = np.array([np.nan, 0.3, 1, 7, 31.5, 33, 400, 1e5])
    ratio = np.array([0, 1e-6, 0.5, 0.99, 1.01, 1.1, 5, np.nan])[:, None]
    found = make.chdtrc(x(freedom), x(ratio * freedom))
    np.testing.assert_allclose(found, special.chdtrc(freedom, ratio * freedom), 1e-10, 1e-300)
    operands = freedom, freedom[:, None, None], ratio
    found = make.fdtrc(*map(x, operands))
    np.testing.assert_allclose(found, special.fdtrc(*operands), 1e-10, 1e-280)


@pytest.mark.parametrize(
    ("test", "dtypes"),
    [
        (lambda a: stats.ttest_1samp(a, 0.1), "fd"),
        (lambda a: stats.ttest_ind(a, a + 1), "fd"),
        (lambda a: stats.ttest_ind(a, x(A)), "dd"),
        (lambda a: stats.f_oneway(a, a + 1), "ff"),
        (lambda a: stats.chisquare(a + 2), "fd"),
        (stats.skewtest, "fd"),
    ],
)
def test_results_have_dasks_dtypes(test, dtypes):
    assert "".join(y.dtype.char for y in test(x(A.astype("f4"))).compute()) == dtypes


def test_a_pickle_of_an_earlier_release_finds_its_p_value():
    judge = pickle.loads(b"ctessera.array.stats\n_judge\n.")
    tail = pickle.loads(b"ctessera.array._ops.statistics.tails\nchi_square\n.")
    np.testing.assert_allclose(judge(tail, 3.0, 2), (3, math.exp(-1.5)))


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
