# SPDX-License-Identifier: Apache-2.0
"""The functions of missing.h beside NumPy, pandas and xarray."""

import contextlib
import ctypes
import itertools

import numpy as np
import pandas as pd
import pytest
import tessera.array as da
import xarray as xr
from c_library import Session, call
from tessera.array._base.calls import make
from tessera.array._ops.reduction.table import STATISTICS

ROLLING = ["sum", "mean", "min", "max", "count"]


def sample(dtype):
    rng = np.random.default_rng(0)
    a = rng.integers(0, 4, (11, 5)).astype(dtype)
    if a.dtype.kind in "fc":
        a[rng.random(a.shape) < 0.3] = a[:, 2] = np.nan
    return a, da.from_array(a, chunks=((1, 4, 0, 6), (3, 2)))


@pytest.mark.parametrize("dtype", ["?", "i2", "f2", "f4", "f8", "c16"])
@pytest.mark.parametrize("axis", [0, -1])
def test_scans_skip_nan(dtype, axis):
    a, x = sample(dtype)
    scans = {"nancumsum": np.nancumsum, "nancumprod": np.nancumprod}
    if dtype != "c16":
        scans |= {"nancummin": np.fmin.accumulate, "nancummax": np.fmax.accumulate}
    for name, scan in scans.items():
        np.testing.assert_array_equal(
            getattr(make, name)(x, axis).compute(), scan(a, axis), strict=True
        )


@pytest.mark.parametrize("dtype", ["i2", "f4", "f8", "c16"])
@pytest.mark.parametrize("kind", ["?", "i4", "f4"])
def test_a_weighted_mean_skips_nan_and_its_weight(dtype, kind):
    (a, x), weights = sample(dtype), np.arange(5).astype(kind)
    for axes in [(0,), (1,), (0, 1)]:
        weighted = xr.DataArray(a).weighted(xr.DataArray(weights, dims="dim_1"))
        found = make.nanaverage(x, (axes, False), da.asarray(weights)).compute()
        np.testing.assert_allclose(found, weighted.mean([f"dim_{i}" for i in axes]), rtol=1e-6)
        assert found.dtype == np.average(a, 1, weights).dtype
    np.testing.assert_allclose(make.nanaverage(x, (None, False), None), np.nanmean(a), rtol=1e-6)


@pytest.mark.parametrize("dtype", ["?", "i2", "f4", "f8"])
@pytest.mark.parametrize("name", ROLLING)
def test_rolling_windows_are_those_of_pandas(dtype, name):
    a, x = sample(dtype)
    for window, centered in itertools.product([1, 2, 5, 12, 10**12], [False, True]):
        for least in [0] if name == "count" else {1, min(2, window), window}:
            found = make.rolling(x, STATISTICS.index(name), window, 0, centered, least)
            expected = getattr(pd.DataFrame(a).rolling(window, least, centered), name)()
            np.testing.assert_allclose(found, expected, rtol=1e-6)
            assert found.chunks == x.chunks


@pytest.mark.parametrize("name", ROLLING[:-1])
def test_windows_over_two_axes_are_those_of_xarray(name):
    a, x = sample("f8")
    windows = xr.DataArray(a).rolling({"dim_1": 4, "dim_0": 3}, 5, {"dim_1": True, "dim_0": False})
    arguments = STATISTICS.index(name), (4, 3), (-1, 0), (1,), 5
    np.testing.assert_allclose(make.rolling_axes(x, *arguments), getattr(windows, name)())
    assert make.rolling_axes(x[:0], *arguments).compute().shape == (0, 5)


@pytest.mark.parametrize(
    ("message", "name", "window", "axes", "least"),
    [
        ("statistic", "median", (2,), (0,), 1),
        ("at least 1 element", "sum", (0,), (0,), 1),
        ("min_count", "sum", (2,), (0,), 0),
        ("min_count", "count", (2,), (0,), 1),
        ("2 sizes for 1 axes", "sum", (2, 2), (0,), 1),
        ("axis", "sum", (2,), (2,), 1),
    ],
)
def test_bad_windows_are_refused(message, name, window, axes, least):
    with pytest.raises(ValueError, match=f"rolling.*{message}"):
        make.rolling_axes(sample("f8")[1], STATISTICS.index(name), window, axes, (), least)


@pytest.mark.parametrize("name", ["nanmean", "nanmax", "nansum", "nanvar"])
def test_groups_with_a_few_labels_in_memory_skip_nan(name):
    (a, x), labels = sample("f8"), np.array([1, 0, 1, -1, 0])
    expected = getattr(
        xr.DataArray(a, {"g": ("dim_1", labels)}, ("dim_0", "dim_1")).groupby("g"), name[3:]
    )()
    found = da.groupby(x, labels, func=name, axis=-1, groups=2)
    np.testing.assert_allclose(found, expected.sel(g=[0, 1]))


def test_groups_follow_labels_that_change_between_computes():
    with contextlib.closing(Session()) as c:
        x, labels = c.array(np.ones((3, 50))), c.array([0, 0, 1])
        sums = call("groupby", x, labels, 0, 2, STATISTICS.index("sum"), 0, ctypes.c_double(0))
        c.lent[1][:] = 1
        assert c.compute("positive", sums)[:, 0].tolist() == [0, 3]
