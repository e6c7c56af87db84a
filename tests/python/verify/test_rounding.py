# SPDX-License-Identifier: Apache-2.0
"""Errors of small elements are seen beside large ones, and the noise of rounding is no difference."""

import numpy as np
import pytest
from tessera._verify.differences import Tolerance, of_values
from tessera._verify.summaries import source_of, summarize

pytestmark = [
    pytest.mark.parametrize("dtype", ["f4", "f8"]),
    pytest.mark.parametrize("size", [200, 5000]),
]


def verdict(first, second, **tolerance):
    summaries = (summarize(source_of(x)) for x in (first, second))
    found = of_values(*summaries, Tolerance(**tolerance), False)
    return "different" if found.is_certain else "not compared" if found.text else "equal"


def scaled(values, where, factor):
    changed = values.copy()
    changed[where] *= factor
    return changed


@pytest.mark.parametrize("lowest", [-6, -12, -30])
def test_a_change_at_the_weak_end_of_a_spectrum_is_seen(dtype, size, lowest):
    power = np.logspace(lowest, 3, size, dtype=dtype)
    for where in slice(size // 4), size // 5, 0:
        for factor in 2, 1.05, 0, -1:
            assert verdict(power, scaled(power, where, factor)) != "equal", (where, factor)
    assert verdict(power, np.nextafter(power, 0)) == "equal"
    assert verdict(power, scaled(power, slice(size // 4), 2), atol=1e-2) == "equal"


@pytest.mark.parametrize(
    ("large", "small"), [(1e20, 2), (1e15, 1e-3), (300, 1e-5), (1, 1e-16), (1, 1e-30)]
)
def test_a_change_among_small_elements_beside_huge_ones_is_seen(dtype, size, large, small):
    factors = np.random.default_rng(size).uniform(1, 2, size)
    values = (factors * np.resize([small, large], size)).astype(dtype)
    for where, factor in (4, -2500), (4, 1.5), (slice(None, None, 2), 2):
        assert verdict(values, scaled(values, where, factor)) != "equal", (where, factor)
    assert verdict(values * 1j, scaled(values, 4, 1.5) * 1j) != "equal"
    outlier = scaled((factors * small).astype(dtype), 0, large / small)
    assert verdict(outlier, scaled(outlier, slice(1, None), 2)) != "equal"


def test_a_single_small_element_is_compared(dtype, size):
    values = np.linspace(1e20, 2e20, size, dtype=dtype)
    values[7] = 2
    assert verdict(values, scaled(values, 7, -2500)) != "equal"


@pytest.mark.parametrize("scale", [1e-9, 1, 1e9])
def test_sums_in_another_order_are_equal(dtype, size, scale):
    values = np.random.default_rng(size).normal(0, scale, (50, size)).astype(dtype)
    assert verdict(values.sum(0), values[::-1].sum(0)) == "equal"


def test_what_cancellation_leaves_is_no_difference(dtype, size):
    values = np.random.default_rng(size).normal(280, 10, (50, size)).astype(dtype)
    values[:, : size // 4] = values[0, : size // 4]
    first, second = values - values.mean(0), values - (values[:20].sum(0) + values[20:].sum(0)) / 50
    assert verdict(first[0], second[0]) == "equal"
    assert verdict(first.mean(0), second.mean(0)) == "not compared"
    assert verdict(first.mean(0), second.mean(0), atol=1e-3) == "equal"


@pytest.mark.parametrize("signal", ["tone", "pulse"])
def test_the_noise_of_a_fourier_transform_is_no_difference(dtype, size, signal):
    times = np.arange(size) / size
    values = np.sin(6 * np.pi * times) if signal == "tone" else np.exp(-((24 * times - 12) ** 2))
    first = np.fft.fft(values.astype(dtype))
    second = np.fft.fft(np.roll(values.astype(dtype), 1)) * np.exp(2j * np.pi * times)
    second = second.astype(first.dtype)
    assert verdict(first, second) == "equal"
    assert verdict(abs(first) ** 2, abs(second) ** 2) != "different"
    assert verdict(first, scaled(second, 3, 1.01)) == "different"


def test_a_small_result_that_is_doubled_is_different(dtype, size):
    values = np.random.default_rng(size).normal(0, 1e-12, size).astype(dtype)
    assert verdict(values, values * 2) == "different"


def test_anomalies_of_a_long_series_are_no_difference(dtype, size):
    values = np.random.default_rng(size).normal(280, 1, (700, size)).astype(dtype)
    values[:, : size // 8] = 271.35
    first, second = values[0] - values.mean(0), values[0] - values.mean(0, "f8").astype(dtype)
    assert verdict(first, second) != "different"
    assert verdict(second, second * 1.001) == verdict(second, second + 0.1) == "different"
