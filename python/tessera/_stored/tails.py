# SPDX-License-Identifier: Apache-2.0
"""The p-values that delayed calls in the journals and pickles of releases up to 0.6.0 compute.

The incomplete gamma and beta functions are a series or a continued fraction, of the smaller tail.
"""

import itertools
import math
from collections.abc import Callable, Iterable, Iterator
from typing import Any

import numpy as np

from tessera.array.stats import Significance

PRECISION = 1e-15
TINY = 1e-300


def _fraction(first: float, terms: Iterable[tuple[float, float]]) -> float:
    """first + a₁ / (b₁ + a₂ / (b₂ + …)), as a product of the ratios of successive values."""
    value = upper = first
    lower = math.inf
    settled = 0
    for a, b in terms:
        upper, lower = b + a / upper or TINY, b + a / lower or TINY
        value *= upper / lower
        settled = 0 if abs(upper / lower - 1) > PRECISION else settled + 1
        if settled == 2:
            break
    return value


def _log_peak(a: float) -> float:
    """log(aᵃ·e⁻ᵃ / Γ(a)), whose terms cancel where `a` is large."""
    if a < 200:
        return a * math.log(a) - a - math.lgamma(a)
    return math.log(a / math.tau) / 2 - (1 - 1 / (30 * a * a)) / (12 * a)


def _log_density(a: float, x: float) -> float:
    """log(xᵃ·e⁻ˣ / Γ(a))."""
    logarithm = math.log1p((x - a) / a) if x > a / 2 else math.log(x) - math.log(a)
    return _log_peak(a) + (a * logarithm - (x - a))


def chi_square(statistic: float, freedom: float) -> float:
    """Of χ² with so many degrees of freedom."""
    a, x = freedom / 2, statistic / 2
    if not 0 < a < math.inf or math.isnan(x):
        return math.nan
    if x <= 0 or x == math.inf:
        return float(x <= 0)
    density = math.exp(_log_density(a, x))
    if x > a + 1:
        return density / _fraction(
            x + 1 - a, ((k * (a - k), x + 2 * k + 1 - a) for k in itertools.count(1))
        )
    total = term = 1 / a
    while term > total * PRECISION / 10:
        a += 1
        term *= x / a
        total += term
    return 1 - density * total


def _beta_terms(a: float, b: float, x: float) -> Iterator[tuple[float, float]]:
    for k in itertools.count():
        yield -x * (a + k) * (a + b + k) / ((a + 2 * k) * (a + 2 * k + 1)), 1
        yield x * (k + 1) * (b - k - 1) / ((a + 2 * k + 1) * (a + 2 * k + 2)), 1


def fisher(statistic: float, between: float, within: float) -> float:
    """Of F with these degrees of freedom."""
    if not (0 < between < math.inf and 0 < within < math.inf) or math.isnan(statistic):
        return math.nan
    a, b, odds = within / 2, between / 2, statistic * between / within
    if odds < TINY or odds == math.inf:
        return float(odds < TINY)
    x, rest = 1 / (1 + odds), odds / (1 + odds)
    density = math.exp(
        _log_density(a, (a + b) * x) + _log_density(b, (a + b) * rest) - _log_peak(a + b)
    )
    if rest > (b + 1) / (a + b + 2):
        return density / a / _fraction(1, _beta_terms(a, b, x))
    return 1 - density / b / _fraction(1, _beta_terms(b, a, rest))


def student(statistic: float, freedom: float) -> float:
    """Of t, to either side."""
    return fisher(statistic * statistic, 1, freedom)


def normal(statistic: float) -> float:
    """Of a standard normal variate, to either side."""
    return math.erfc(abs(statistic) / math.sqrt(2))


def judge(tail: Callable[..., float], statistic: Any, *freedoms: Any) -> Significance:
    with np.errstate(all="ignore"):
        return Significance(statistic, np.vectorize(tail, otypes="d")(statistic, *freedoms)[()])
