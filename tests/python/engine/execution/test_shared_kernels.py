# SPDX-License-Identifier: Apache-2.0
"""Kernels whose tasks are shared among threads give the same, correct bits with any number."""

import numpy as np
import pytest
import scipy.ndimage
import tessera.array as da
from tessera import _core
from tessera._runtime import sessions
from tessera.array import ndimage

SHAPES = [(701, 1301), (5, 171, 1031), (23, 20011), (100003, 7)]


@pytest.fixture(scope="module")
def teams():
    opened = [_core.Session("embedded", threads=count) for count in (1, 2, 7, 64)]
    yield opened
    for session in opened:
        session.close()


def computed(teams, function, values, chunks=-1):
    results = []
    for session in teams:
        with sessions.using(session):
            results.append(function(da.from_array(values, chunks=chunks)).compute())
    assert len({result.tobytes() for result in results}) == 1
    return results[0]


def noise(shape):
    return np.random.default_rng(0).random(shape)


@pytest.mark.parametrize("shape", SHAPES)
@pytest.mark.parametrize("axis", [0, 1])
@pytest.mark.parametrize(
    "function",
    [
        np.cumsum,
        np.sort,
        np.argsort,
        np.fft.fft,
        lambda x, axis: np.fft.irfft(np.fft.rfft(x, axis=axis), axis=axis),
    ],
)
@pytest.mark.sample(12)
def test_operations_along_an_axis(teams, function, axis, shape):
    values = noise(shape)
    result = computed(teams, lambda x: function(x, axis=axis), values)
    np.testing.assert_allclose(result, function(values, axis=axis), rtol=1e-11, atol=1e-9)


@pytest.mark.parametrize("chunks", [(300, -1), (1200, 1500), (-1, 700), (-1, 1024)])
@pytest.mark.parametrize("axis", [0, 1])
def test_scans_that_continue_from_earlier_chunks(teams, axis, chunks):
    values = (noise((1301, 2111)) * 100).round()
    result = computed(teams, lambda x: x.cumsum(axis), values, chunks)
    np.testing.assert_array_equal(result, values.cumsum(axis))


@pytest.mark.parametrize(
    "arrange", [np.asarray, np.sort, lambda x: -np.sort(x), lambda x: x.round(1)]
)
@pytest.mark.parametrize(
    ("shape", "chunks"), [(900001, -1), (900001, 130000), ((2, 400009), 70000)]
)
@pytest.mark.sample(4)
def test_long_sorts(teams, shape, chunks, arrange):
    values = arrange(noise(shape))
    np.testing.assert_array_equal(computed(teams, np.sort, values, chunks), np.sort(values))
    order = computed(teams, np.argsort, values, chunks)
    np.testing.assert_array_equal(order, np.argsort(values, kind="stable"))


@pytest.mark.parametrize("shape", SHAPES)
@pytest.mark.parametrize(
    "function",
    [
        lambda module, x: module.gaussian_filter(x, 1),
        lambda module, x: module.uniform_filter(x, 3),
        lambda module, x: module.median_filter(x, 3),
        lambda module, x: module.correlate(x, noise((3,) * x.ndim)),
        lambda module, x: module.correlate(x, np.zeros((3,) * x.ndim)),
    ],
)
@pytest.mark.sample(8)
def test_filters(teams, function, shape):
    values = noise(shape)
    result = computed(teams, lambda x: function(ndimage, x), values)
    np.testing.assert_allclose(result, function(scipy.ndimage, values), rtol=1e-10)


def test_a_convolution(teams):
    values, weights = noise(500009), noise(31)
    result = computed(teams, lambda x: np.convolve(x, weights), values)
    np.testing.assert_allclose(result, np.convolve(values, weights), rtol=1e-12)


@pytest.mark.parametrize("shape", SHAPES)
@pytest.mark.parametrize("axis", [0, 1])
def test_a_take(teams, axis, shape):
    values, indices = noise(shape), np.argsort(noise(shape[axis]))
    result = computed(teams, lambda x: da.take(x, da.from_array(indices), axis=axis), values)
    np.testing.assert_array_equal(result, values.take(indices, axis))


@pytest.mark.parametrize("dtype", ["f4", "f8", "c16"])
@pytest.mark.parametrize("function", [np.cumsum, np.cumprod, np.maximum.accumulate])
def test_the_signs_of_nan_and_zero_do_not_depend_on_the_strips_of_a_scan(teams, function, dtype):
    values = (
        np.random.default_rng(0).choice([np.nan, -np.nan, 0.0, -0.0], (50, 20011)).astype(dtype)
    )
    values = values.real if function == np.maximum.accumulate else values
    result = computed(teams, lambda x: function(x, axis=0), values)
    np.testing.assert_array_equal(result, function(values, axis=0))


def test_an_interpolation(teams):
    values, places = noise((701, 1301)), np.linspace(0.1, 0.9, 37)
    result = computed(teams, lambda x: da.interp(x, places, places**2), values)
    np.testing.assert_allclose(result, np.interp(values, places, places**2), rtol=1e-12)


def test_random_variates_equal_those_of_small_chunks(teams):
    def draw(means):
        return da.random.default_rng(3).poisson(means, size=means.shape, chunks=means.chunks)

    means = noise((701, 503)) * 40
    expected = draw(da.from_array(means, chunks=(5, -1))).compute()
    np.testing.assert_array_equal(computed(teams, draw, means, (-1, 400)), expected)
