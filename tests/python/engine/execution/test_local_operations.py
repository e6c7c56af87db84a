# SPDX-License-Identifier: Apache-2.0
"""Operations on series of maps that need no shuffle, at sizes that select those algorithms."""

import re
import warnings

import numpy as np
import pytest
import tessera.array as da
import xarray as xr
from numpy.testing import assert_allclose, assert_array_equal
from tessera._compat.flox.functions import groupby_scan
from tessera.array._base.calls import make
from tessera.array._ops.reduction.table import STATISTICS


def noise(*shape, dtype="f4"):
    return np.random.default_rng(0).integers(1, 100, shape, "u1").astype(dtype)


def computed(values, chunks):
    """Return an array whose chunks tasks make, unlike those of the caller's memory."""
    return da.cumsum(da.from_array(values, chunks=chunks)[None], 0)[0].astype(values.dtype)


def labelled(data):
    steps, rows, columns = data.shape
    days = np.datetime64("2001-01-01", "ns") + np.arange(steps) * np.timedelta64(1, "D")
    return xr.DataArray(
        data, {"time": days, "lat": np.arange(rows) * 0.5, "lon": np.arange(columns)}
    )


def predicted_peak(x):
    number, unit = re.search(r"predicted peak ([\d.]+) (\w)", x.explain()).groups()
    return float(number) * 1024 ** "BKMGT".index(unit)


@pytest.mark.parametrize("dtype", ["u1", "f2", "f4", "c8", "bool"])
@pytest.mark.parametrize(("axis", "thickness"), [(0, 1), (1, 7)])
@pytest.mark.thorough(both_modes=True)
def test_maps_are_taken_in_any_order(dtype, axis, thickness):
    steps = 300 // np.dtype(dtype).itemsize
    values = noise(steps, 256, 257, dtype=dtype).swapaxes(0, axis).copy()
    order = np.random.default_rng(1).integers(-steps, steps, steps + 9)
    taken = da.take(computed(values, {0: -1, 1: -1, 2: -1, axis: thickness}), order, axis)
    assert_array_equal(taken.compute(), values.take(order, axis))
    assert_array_equal(taken[5:20, 3:30, 7].compute(), values.take(order, axis)[5:20, 3:30, 7])


@pytest.mark.parametrize("statistic", ["mean", "std", "first", "max"])
@pytest.mark.parametrize("thickness", [1, 7])
@pytest.mark.thorough(both_modes=True)
def test_recurring_groups_of_large_maps(statistic, thickness):
    values = noise(800, 80, 81)
    values[values < 5] = np.nan
    found = getattr(
        labelled(computed(values, (thickness, -1, -1))).groupby("time.dayofyear"), statistic
    )()
    with xr.set_options(use_flox=False), warnings.catch_warnings(action="ignore"):
        expected = getattr(labelled(values[:, :3]).groupby("time.dayofyear"), statistic)()
    assert_allclose(found.values[:, :3], expected, rtol=1e-5, atol=1e-5)


def scan_each_group(scan, values, labels):
    expected = np.empty(values.shape, scan(values[:1], axis=0).dtype)
    for label in np.unique(labels):
        expected[labels == label] = scan(values[labels == label], axis=0)
    return expected


STEPS = np.arange(700)
GROUPS = {
    "runs": STEPS // 365,
    "recurring runs": STEPS // 30 % 12,
    "short cycle": STEPS % 7,
    "long cycle": STEPS % 365,
    "single": STEPS,
    "random": np.random.default_rng(0).integers(0, 150, 700),
}


@pytest.mark.parametrize("name", GROUPS)
@pytest.mark.parametrize("chunks", [(1, -1, -1), ((3, 0, 297, *[40] * 10), 60, 70)])
def test_grouped_scans_of_maps_have_the_bits_of_numpy(name, chunks):
    values = noise(700, 100, 101) / 7
    values[values < 1] = np.nan
    x = da.moveaxis(computed(values, chunks), 0, -1)
    found = da.moveaxis(groupby_scan(x, GROUPS[name], func="nancumsum"), -1, 0)
    expected = scan_each_group(np.nancumsum, values[:, ::33], GROUPS[name])
    assert_array_equal(found.compute()[:, ::33], expected)
    assert_array_equal(found[400::3, 66, 5:80], expected[400::3, 2, 5:80])


@pytest.mark.parametrize("dtype", ["bool", "u1", "i4", "f2", "f8", "c8"])
@pytest.mark.parametrize("func", ["cumsum", "nancumprod"])
def test_grouped_scans_of_series(dtype, func):
    values = (noise(11, 700) // 50 * 2 - 1).astype("i1").astype(dtype)
    for labels in GROUPS.values():
        found = groupby_scan(da.from_array(values, (9, 33)), labels, func=func)
        expected = scan_each_group(getattr(np, func), values.T, labels).T
        assert_array_equal(found.compute(), expected, strict=True)


def test_a_scan_of_scattered_groups_has_a_bounded_plan():
    labels = np.random.default_rng(0).integers(0, 3000, 20_000)
    x = da.ones((20_000, 500, 500), chunks=(1, -1, -1))
    found = groupby_scan(x.T, labels, func="cumsum")[7, 9]
    assert len(found.explain().splitlines()) < 3000
    assert_array_equal(found, scan_each_group(np.cumsum, np.ones(20_000), labels))


@pytest.mark.parametrize(
    ("labels", "statistic", "text"),
    [([0], "sum", "one label"), ([0, -1], "sum", "negative"), ([0, 1], "mean", "statistic")],
)
def test_a_grouped_scan_refuses_bad_arguments(labels, statistic, text):
    with pytest.raises(ValueError, match=text):
        make.groupby_scan(da.ones(2), labels, 0, STATISTICS.index(statistic), False)


@pytest.mark.parametrize("statistic", ["sum", "mean", "min", "max", "var", "std"])
@pytest.mark.parametrize(("dim", "window"), [("time", 3), ("time", 70), ("lon", 14), ("lat", 2)])
def test_windows_with_gaps(statistic, dim, window):
    values = noise(303, 3, 47) / 7
    values[values < 4] = values[100:190, 0] = np.nan
    values[5, 1, 2] = np.inf
    with xr.set_options(use_bottleneck=False, use_numbagg=False):
        thin, whole, expected = (
            getattr(labelled(x).rolling({dim: window}, 2, center=True), statistic)().values
            for x in (computed(values, (1, 2, -1)), computed(values, -1), values)
        )
    assert_array_equal(thin, whole)
    assert_allclose(thin, expected, rtol=1e-5, atol=1e-6 * (statistic in ("var", "std")))


@pytest.mark.parametrize("window", [4, 13, 90])
def test_windows_have_the_same_bits_on_thin_chunks(window):
    values = np.random.default_rng(0).normal(size=(203, 5, 6))
    thin, whole = (
        labelled(computed(values, (rows, 3, 4))).rolling(time=window).mean().values
        for rows in (1, -1)
    )
    assert_array_equal(thin, whole)
    assert_allclose(thin, labelled(values).rolling(time=window).mean(), atol=1e-13)


@pytest.mark.parametrize("chunks", [(1, -1, -1), (11, 200, -1), (150, -1, -1)])
@pytest.mark.parametrize("skipna", [False, True])
@pytest.mark.thorough(both_modes=True)
def test_trends_of_series_with_gaps(chunks, skipna):
    values = noise(703, 201, 130)
    if skipna:
        values[:, 0, 0] = values[:400, 0, 1] = values[1:, 0, 2] = values[3:, 0, 3] = np.nan
        values[::3, 0, 4] = np.nan
    lazy, eager = (
        x.drop_vars("time") for x in (labelled(computed(values, chunks)), labelled(values[:, :1]))
    )
    with warnings.catch_warnings(action="ignore"):
        found = lazy.polyfit("time", 2, skipna=skipna, full=True).compute().isel(lat=[0])
        expected = eager.polyfit("time", 2, skipna=skipna, full=True)
    xr.testing.assert_allclose(found, expected, rtol=1e-7)


@pytest.mark.parametrize("scale", [1, 1e-200, 1e200])
def test_weighted_fits_in_parts_keep_their_range(scale):
    values, x = noise(130, 703, 201), np.linspace(0, 1, 703)
    columns, weights = np.stack([x, x**2 + 1]), np.where(x < 0.3, 0, 1 + x)
    fit = da.lstsq_along_axis(columns * scale, computed(values, (-1, 5, -1)), 1, w=weights)
    expected = np.linalg.lstsq((columns * weights).T, values[9] * weights[:, None])
    coefficients, residual = da.compute(fit.coefficients, fit.residual)
    assert_allclose(coefficients[9] * scale, expected[0], rtol=1e-9)
    assert_allclose(residual[9], expected[1], rtol=1e-9)


@pytest.mark.parametrize(
    "dims", [("time",), ("time", "lon"), ("lon", "lat"), ("time", "lat", "lon")]
)
@pytest.mark.parametrize("chunks", [(1, -1, -1), (7, 4, 5)])
@pytest.mark.parametrize(
    ("method", "dtype"), [("linear", "f8"), ("nearest", "f4"), ("nearest", "i2")]
)
def test_interpolation_in_time_and_along_a_track(dims, chunks, method, dtype):
    values, random = noise(30, 9, 11, dtype=dtype), np.random.default_rng(1)
    values[values < 3] = 0 if dtype == "i2" else np.nan
    eager = labelled(values)
    places = {
        "time": eager.time.values[0] + random.integers(-3, 62, 200) * np.timedelta64(12, "h"),
        "lat": random.integers(-1, 18, 200) / 4,
        "lon": random.uniform(0, 10.5, 200),
    }
    track = {dim: xr.DataArray(places[dim], dims="point") for dim in dims}
    found = labelled(computed(values, chunks)).interp(track, method)
    expected = eager.interp(track, method)
    assert found.dtype == expected.dtype
    assert "map_blocks" not in found.data.explain()
    xr.testing.assert_allclose(found.compute(), expected, rtol=1e-12)


@pytest.mark.parametrize(
    "build",
    [
        lambda x: x.resample(time="9h").interpolate("linear"),
        lambda x: x.interp(
            lon=[-3, 0.5, 14], method="nearest", kwargs={"fill_value": "extrapolate"}
        ),
        lambda x: x.interp(lon=[7, 0.5, 14], lat=[0.3], method="nearest"),
        lambda x: x.interp(lon=[-3, 0.5, 14], kwargs={"fill_value": "extrapolate"}),
    ],
)
def test_upsampling_and_extrapolation_need_no_whole_axis(build):
    values = noise(30, 9, 11, dtype="f8")
    found = build(labelled(computed(values, (4, 9, 3))))
    assert "map_blocks" not in found.data.explain()
    xr.testing.assert_allclose(found.compute(), build(labelled(values)), rtol=1e-12)


@pytest.mark.parametrize(
    "build",
    [
        lambda x: x.cumsum("time"),
        lambda x: x.bfill("time"),
        lambda x: x.groupby("time.year").cumsum(),
        lambda x: x.groupby("time.month").cumsum(),
        lambda x: x.groupby("time.dayofyear").cumsum(),
        lambda x: x.groupby("time.dayofyear").mean(),
        lambda x: x.polyfit("time", 1).polyfit_coefficients,
        lambda x: x.rolling(time=90).mean(),
    ],
)
def test_a_local_operation_holds_a_small_part_of_its_input(build):
    x = labelled(da.cumsum(da.random.random((20_000, 241, 480), chunks=(1, -1, -1)), 2))
    assert predicted_peak(build(x).data) < x.nbytes / 8


def test_a_small_array_of_many_chunks_is_shuffled_in_stages():
    values = noise(600, 20, 20, dtype="f8")
    series = computed(values, (1, -1, -1)).rechunk((-1, 1, 1))
    assert " move " in series.explain()
    np.testing.assert_array_equal(series, values)


def test_long_groups_of_thick_chunks_are_summed_in_blocks():
    values = np.random.default_rng(0).random((10_000, 1000), "f4") + 280
    found = groupby_scan(
        da.from_array(values, (100, -1)).T, np.arange(10_000) // 5000, func="cumsum"
    )
    assert_allclose(found.compute()[:, -1], values[5000:].sum(0, dtype="f8"), rtol=1e-6)


@pytest.mark.parametrize(
    "combine", [np.hypot, lambda u, v: u.astype("i2"), lambda u, v: u[1:] - u[:-1]]
)
def test_a_result_is_shuffled_instead_of_its_operands(combine):
    maps = da.zeros((10_000, 721, 1440), dtype="f4", chunks=(1, -1, -1))
    u, v = (maps.map_blocks(opaque, meta=maps._meta) for opaque in (memoryview, bytearray))
    series = combine(u, v).rechunk((-1, 20, 20))
    held = max(map(float, re.findall(r"holds up to ([\d.]+) GiB", series.explain())))
    assert held * 2**30 < 1.2 * series.nbytes


def test_a_cast_moves_before_a_shuffle():
    values = noise(520, 256, 257, dtype="i2")
    series = (computed(values, (1, -1, -1)) * 3).T.rechunk((20, 20, -1)).astype("u1")
    assert "shuffles" in series.explain()
    assert_array_equal(series.compute(), (values * 3).T.astype("u1"), strict=True)
