# SPDX-License-Identifier: Apache-2.0
"""Moments, ranks and significance tests, with the names of `dask.array.stats` and `scipy.stats`.

A test returns a delayed pair of its statistic and its p-value. You can unpack the pair before you
compute it. Both are computed like any array. The t-tests and the tests of skewness and kurtosis are
two-sided. SciPy is not needed.

The correlations and `linregress` return named tuples of lazy arrays instead.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, NamedTuple

import numpy as np

from tessera._graph.delayed import delayed
from tessera.array._base.calls import make, number_of
from tessera.array._base.missing import explain_missing as _explain_missing
from tessera.array._classes.dispatch import adapt as _adapt
from tessera.array._ops.convert import asarray
from tessera.array._ops.elementwise.table import where
from tessera.array._ops.reduction.table import Axis, of_some
from tessera.array._ops.statistics.correlation import linregress, pearsonr, rankdata, spearmanrho
from tessera.array._ops.statistics.moments import _folded, kurtosis, moment, skew

if TYPE_CHECKING:
    pass

__all__ = [
    "chisquare",
    "f_oneway",
    "kurtosis",
    "kurtosistest",
    "linregress",
    "moment",
    "normaltest",
    "pearsonr",
    "power_divergence",
    "rankdata",
    "skew",
    "skewtest",
    "spearmanrho",
    "ttest_1samp",
    "ttest_ind",
    "ttest_rel",
]

POWERS = {
    "pearson": 1,
    "log-likelihood": 0,
    "freeman-tukey": -1 / 2,
    "mod-log-likelihood": -1,
    "neyman": -2,
    "cressie-read": 2 / 3,
}


class Significance(NamedTuple):
    """The computed result of a test. All tests return this class, unlike in SciPy.

    Attributes
    ----------
    statistic : float or ndarray
        The test statistic.
    pvalue : float or ndarray
        The p-value.
    """

    statistic: Any
    pvalue: Any


def _summary(what: str, a: Any, axis: Axis, nan_policy: str = "propagate") -> tuple[Any, Any, Any]:
    """The sizes of samples, their means, and the sums of the squared distances from these."""
    x, folded, known = _folded(what, asarray(a, float), axis, nan_policy)
    n = of_some("count" if known is None else "nancount", x, folded, True).astype(float)
    mean: Any = np.mean if known is None else np.nanmean
    var: Any = np.var if known is None else np.nanvar
    return n, mean(x, axis), n * var(x, axis)


_significance = delayed(Significance, nout=2)


def _rounded(made: Any, *samples: Any) -> Any:
    """Return doubles in the dtype of the samples, if those are shorter floats."""
    dtypes = [x.dtype for x in samples if hasattr(x, "dtype")]
    is_short = bool(dtypes) and all(one.kind == "f" for one in dtypes)
    return made.astype(np.result_type(*dtypes)) if is_short else made


def _of_student(t: Any, freedom: Any, *samples: Any) -> Any:
    return _significance(_rounded(t, *samples), make.fdtrc(asarray(1), freedom, t * t))


def _of_chi_square(statistic: Any, freedom: Any, *samples: Any) -> Any:
    return _significance(_rounded(statistic, *samples), make.chdtrc(asarray(freedom), statistic))


def _of_normal(z: Any, *samples: Any) -> Any:
    return _significance(_rounded(z, *samples), 2 * make.ndtr(-abs(z)))


def ttest_1samp(a: Any, popmean: Any, axis: Axis = 0, nan_policy: str = "propagate") -> Any:
    """Test whether the mean of a population equals a given value (Student's t-test).

    Parameters
    ----------
    a : array_like
        The sample.
    popmean : float or array_like
        The mean under the null hypothesis.
    axis : int, tuple of int or None, default 0
        The axes of the observations. None means all axes.
    nan_policy : {"propagate", "omit", "raise"}, default "propagate"
        Whether NaN in the input gives NaN, is left out, or raises ValueError. "raise" computes the
        input immediately to check it.

    Returns
    -------
    Delayed
        A delayed `Significance` with the fields `statistic` and `pvalue`.

    Notes
    -----
    Dask supports only `nan_policy="propagate"`.

    Examples
    --------
    >>> import tessera.array as da
    >>> result = da.stats.ttest_1samp(da.arange(5.0), 2.0).compute()
    >>> float(result.statistic), float(result.pvalue)
    (0.0, 1.0)
    """
    n, mean, squares = _summary("ttest_1samp", a, axis, nan_policy)
    return _of_student((mean - popmean) / np.sqrt(squares / (n - 1) / n), n - 1, a)


def ttest_rel(a: Any, b: Any, axis: Axis = 0, nan_policy: str = "propagate") -> Any:
    """Test whether two paired samples have the same mean (Student's t-test).

    Parameters
    ----------
    a : array_like
        The sample.
    b : array_like
        The second sample.
    axis : int, tuple of int or None, default 0
        The axes of the observations. None means all axes.
    nan_policy : {"propagate", "omit", "raise"}, default "propagate"
        Whether NaN in the input gives NaN, is left out, or raises ValueError. "raise" computes the
        input immediately to check it.

    Returns
    -------
    Delayed
        A delayed `Significance` with the fields `statistic` and `pvalue`.

    Notes
    -----
    Dask supports only `nan_policy="propagate"`.
    """
    return ttest_1samp(asarray(a, float) - b, 0, axis, nan_policy)


def ttest_ind(
    a: Any, b: Any, axis: Axis = 0, equal_var: bool = True, nan_policy: str = "propagate"
) -> Any:
    """Test whether two independent samples have the same mean.

    Parameters
    ----------
    a : array_like
        The sample.
    b : array_like
        The second sample.
    axis : int, tuple of int or None, default 0
        The axes of the observations. None means all axes.
    equal_var : bool, default True
        Whether to assume equal variances (Student's t-test) or not (Welch's t-test).
    nan_policy : {"propagate", "omit", "raise"}, default "propagate"
        Whether NaN in the input gives NaN, is left out, or raises ValueError. "raise" computes the
        input immediately to check it.

    Returns
    -------
    Delayed
        A delayed `Significance` with the fields `statistic` and `pvalue`.

    Notes
    -----
    Dask has no `nan_policy`.
    """
    m, mean_a, squares_a = _summary("ttest_ind", a, axis, nan_policy)
    n, mean_b, squares_b = _summary("ttest_ind", b, axis, nan_policy)
    if equal_var:
        freedom = m + n - 2
        variance = (squares_a + squares_b) / freedom * (1 / m + 1 / n)
    else:
        of_a, of_b = squares_a / (m - 1) / m, squares_b / (n - 1) / n
        variance = of_a + of_b
        freedom = where(variance, variance**2 / (of_a**2 / (m - 1) + of_b**2 / (n - 1)), 1)
    return _of_student((mean_a - mean_b) / np.sqrt(variance), freedom, a, b)


def f_oneway(*samples: Any, axis: Axis = 0, nan_policy: str = "propagate") -> Any:
    """Test whether several samples have the same mean (one-way analysis of variance).

    Parameters
    ----------
    *samples : array_like
        Two or more samples.
    axis : int, tuple of int or None, default 0
        The axes of the observations. None means all axes.
    nan_policy : {"propagate", "omit", "raise"}, default "propagate"
        Whether NaN in the input gives NaN, is left out, or raises ValueError. "raise" computes the
        input immediately to check it.

    Returns
    -------
    Delayed
        A delayed `Significance` with the fields `statistic` and `pvalue`.

    Notes
    -----
    Dask has no `axis` or `nan_policy`.
    """
    if len(samples) < 2:
        raise TypeError("f_oneway: at least two samples are required")
    groups = [_summary("f_oneway", sample, axis, nan_policy) for sample in samples]
    total = sum(n for n, _, _ in groups)
    middle = sum(n * mean for n, mean, _ in groups) / total
    between = sum(n * (mean - middle) ** 2 for n, mean, _ in groups) / (len(groups) - 1)
    within = sum(squares for _, _, squares in groups) / (total - len(groups))
    pvalue = make.fdtrc(asarray(len(groups) - 1), total - len(groups), between / within)
    at_least_single = np.float32(0)
    return _significance(
        _rounded(between / within, *samples), _rounded(pvalue, *samples, at_least_single)
    )


def power_divergence(
    f_obs: Any, f_exp: Any = None, ddof: Any = 0, axis: Axis = 0, lambda_: Any = None
) -> Any:
    """Test whether counts match the expected ones, with a Cressie-Read statistic.

    Parameters
    ----------
    f_obs : array_like
        The observed counts.
    f_exp : array_like, optional
        The expected counts. By default all categories are equally likely.
    ddof : int or array_like, default 0
        The p-value uses `k - 1 - ddof` degrees of freedom for k categories.
    axis : int, tuple of int or None, default 0
        The axes of the observations. None means all axes.
    lambda_ : float or str, optional
        The power of the statistic, or one of "pearson" (1, the default), "log-likelihood" (0),
        "freeman-tukey" (-1/2), "mod-log-likelihood" (-1), "neyman" (-2) and "cressie-read" (2/3).

    Returns
    -------
    Delayed
        A delayed `Significance` with the fields `statistic` and `pvalue`.

    Notes
    -----
    Unlike SciPy, Tessera does not check that the observed and expected counts have the same sum.
    """
    if isinstance(lambda_, str):
        number_of("power_divergence: lambda_", lambda_, tuple(POWERS))
    power = 1 if lambda_ is None else POWERS.get(lambda_, lambda_)
    seen: Any = asarray(f_obs, float)
    due: Any = seen.mean(axis, keepdims=True) if f_exp is None else asarray(f_exp, float)
    if power == 1:
        terms = (seen - due) ** 2 / due
    elif power in (0, -1):
        one, other = (seen, due) if power == 0 else (due, seen)
        terms = where(one, 2 * one * np.log(one / other), 0)
    else:
        terms = 2 / (power * (power + 1)) * seen * ((seen / due) ** power - 1)
    total = terms.sum(axis)
    freedom = terms.size // max(total.size, 1) - 1 - asarray(ddof)
    return _of_chi_square(total, freedom, f_obs, f_exp)


def chisquare(f_obs: Any, f_exp: Any = None, ddof: Any = 0, axis: Axis = 0) -> Any:
    """Test whether counts match the expected ones (Pearson's chi-square test).

    Parameters
    ----------
    f_obs : array_like
        The observed counts.
    f_exp : array_like, optional
        The expected counts. By default all categories are equally likely.
    ddof : int or array_like, default 0
        The p-value uses `k - 1 - ddof` degrees of freedom for k categories.
    axis : int, tuple of int or None, default 0
        The axes of the observations. None means all axes.

    Returns
    -------
    Delayed
        A delayed `Significance` with the fields `statistic` and `pvalue`.

    Notes
    -----
    Unlike SciPy, Tessera does not check that the observed and expected counts have the same sum.
    """
    return power_divergence(f_obs, f_exp, ddof, axis)


def _skew_score(a: Any, axis: Axis, nan_policy: str) -> Any:
    """D'Agostino's transformation of the skewness to a normal variate; NaN below 8 elements."""
    n = _summary("skewtest", a, axis, nan_policy)[0]
    variance = 6 * (n - 2) / ((n + 1) * (n + 3))
    excess = 36 * (n - 7) * (n * n + 2 * n - 5) / ((n - 2) * (n + 5) * (n + 7) * (n + 9))
    stretch = excess / (1 + np.sqrt(1 + excess / 2))
    scaled = np.sqrt(stretch / 2 / variance) * skew(a, axis, nan_policy=nan_policy)
    return where(n < 8, np.nan, np.arcsinh(scaled) / np.sqrt(np.log1p(stretch) / 2))


def _kurtosis_score(a: Any, axis: Axis, nan_policy: str) -> Any:
    """Anscombe and Glynn's of the kurtosis; NaN below 5 elements."""
    n = _summary("kurtosistest", a, axis, nan_policy)[0]
    ratio = n * (n - 2) * (n - 3) / ((n + 3) * (n + 5))
    standard = ((n + 1) * kurtosis(a, axis, nan_policy=nan_policy) + 6) / np.sqrt(24 * ratio)
    evenness = (n + 7) * (n + 9) / (3 * (n * n - 5 * n + 2)) * np.sqrt(ratio / 6)
    freedom = 6 + 4 * evenness * (evenness + np.hypot(1, evenness))
    root = np.cbrt((1 - 2 / freedom) / (1 + standard * np.sqrt(2 / (freedom - 4))))
    variance = 2 / (9 * freedom)
    return where(n < 5, np.nan, (1 - variance - root) / np.sqrt(variance))


def skewtest(a: Any, axis: Axis = 0, nan_policy: str = "propagate") -> Any:
    """Test whether the skewness is that of a normal distribution.

    Parameters
    ----------
    a : array_like
        The sample.
    axis : int, tuple of int or None, default 0
        The axes of the observations. None means all axes.
    nan_policy : {"propagate", "omit", "raise"}, default "propagate"
        Whether NaN in the input gives NaN, is left out, or raises ValueError. "raise" computes the
        input immediately to check it.

    Returns
    -------
    Delayed
        A delayed `Significance` with the fields `statistic` and `pvalue`.

    Notes
    -----
    The result is NaN for fewer than 8 observations. Dask supports only `nan_policy="propagate"`.
    """
    return _of_normal(_skew_score(a, axis, nan_policy), a)


def kurtosistest(a: Any, axis: Axis = 0, nan_policy: str = "propagate") -> Any:
    """Test whether the kurtosis is that of a normal distribution.

    Parameters
    ----------
    a : array_like
        The sample.
    axis : int, tuple of int or None, default 0
        The axes of the observations. None means all axes.
    nan_policy : {"propagate", "omit", "raise"}, default "propagate"
        Whether NaN in the input gives NaN, is left out, or raises ValueError. "raise" computes the
        input immediately to check it.

    Returns
    -------
    Delayed
        A delayed `Significance` with the fields `statistic` and `pvalue`.

    Notes
    -----
    The result is NaN for fewer than 5 observations. Dask supports only `nan_policy="propagate"`.
    """
    return _of_normal(_kurtosis_score(a, axis, nan_policy))


def normaltest(a: Any, axis: Axis = 0, nan_policy: str = "propagate") -> Any:
    """Test whether both skewness and kurtosis are those of a normal distribution.

    Parameters
    ----------
    a : array_like
        The sample.
    axis : int, tuple of int or None, default 0
        The axes of the observations. None means all axes.
    nan_policy : {"propagate", "omit", "raise"}, default "propagate"
        Whether NaN in the input gives NaN, is left out, or raises ValueError. "raise" computes the
        input immediately to check it.

    Returns
    -------
    Delayed
        A delayed `Significance` with the fields `statistic` and `pvalue`.

    Notes
    -----
    The result is NaN for fewer than 8 observations. Dask supports only `nan_policy="propagate"`.
    """
    both = _skew_score(a, axis, nan_policy) ** 2 + _kurtosis_score(a, axis, nan_policy) ** 2
    return _of_chi_square(both, 2)


_explain_missing(globals(), __all__)


_adapt(globals())
