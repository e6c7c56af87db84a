# SPDX-License-Identifier: Apache-2.0
"""Reductions whose kernels depend on how a row fits into vector registers, against NumPy."""

import numpy as np
import pytest
import tessera.array as da

WIDTHS = [16, 17, 31, 32, 33, 63, 64, 65, 255, 257, 2049]
INTEGERS = ["i1", "u1", "i2", "u2", "i4", "u4", "i8", "u8"]


@pytest.mark.filterwarnings("ignore:All-NaN")
@pytest.mark.parametrize("dtype", ["f4", "f8"])
@pytest.mark.parametrize("width", WIDTHS)
def test_extremes_of_floats_are_found_in_every_position(dtype, width):
    rows = np.arange(width)[-70:]
    for rest, special in [(1, 2), (1, 0), (1, np.nan), (np.nan, 3), (np.nan, np.nan)]:
        x = np.full((len(rows), width), rest, dtype)
        x[np.arange(len(rows)), rows] = special
        x[::3, -1] = special
        names = ["min", "max", "argmin", "argmax", "nanmin", "nanmax"]
        names += [] if np.isnan(x).all() else ["nanargmin", "nanargmax"]
        for name in names:
            got = getattr(da, name)(da.from_array(x, chunks=(9, 2000)), axis=1)
            np.testing.assert_array_equal(got.compute(), getattr(np, name)(x, axis=1), name)


@pytest.mark.parametrize("value", [np.inf, -np.inf])
def test_an_infinity_among_nan_is_a_value(value):
    x = np.full((40, 40), np.nan)
    np.fill_diagonal(x, value)
    for name in ["nanmin", "nanmax"]:
        assert (getattr(da, name)(da.from_array(x), axis=1).compute() == value).all()


@pytest.mark.parametrize("dtype", INTEGERS)
@pytest.mark.parametrize("width", WIDTHS)
def test_integers_at_their_limits(dtype, width):
    info = np.iinfo(dtype)
    x = np.random.default_rng(width).integers(info.min, info.max, (20, width), dtype, endpoint=True)
    x[0], x[1] = info.min, info.max
    lazy = da.from_array(x, chunks=(7, -1))
    for name in ["min", "max", "argmin", "argmax", "sum"]:
        np.testing.assert_array_equal(getattr(lazy, name)(1).compute(), getattr(x, name)(1), name)
    np.testing.assert_allclose(lazy.mean(1).compute(), x.mean(1), atol=info.max * 1e-14)


@pytest.mark.parametrize("shape", [(1000, 2), (600, 17), (3, 5000)])
@pytest.mark.parametrize("axis", [0, 1])
def test_counts_do_not_overflow_a_byte(shape, axis):
    x = np.ones(shape, bool)
    x[1, 1] = False
    for name in ["sum", "mean", "prod"]:
        got = getattr(da.from_array(x), name)(axis).compute()
        np.testing.assert_array_equal(got, getattr(x, name)(axis), name)
