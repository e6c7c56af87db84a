# SPDX-License-Identifier: Apache-2.0
"""Several results of one source stream together, and predictions of memory grow with the input."""

import contextlib
import itertools
import re

import numpy as np
import pytest
import tessera
import tessera.array as da
import xarray as xr
import zarr
from numpy.testing import assert_allclose, assert_array_equal
from tessera import _core
from tessera._runtime import sessions

STEPS = 730
LIMIT_BYTES = 12 << 20  # about a quarter of the input


def lagged_composites(x):
    events = np.flatnonzero(np.random.default_rng(0).random(STEPS - 6) < 0.6)
    return [x[events + lag].mean(axis=0) for lag in (0, 3, 6)]


def selection_beside_the_whole(x):
    return [x[np.random.default_rng(0).random(STEPS) < 0.7].max(axis=0), x.mean(axis=0)]


def subsamples_in_any_order(x):
    random = np.random.default_rng(0)
    return [x[random.permutation(STEPS)[:600]].mean(axis=0) for _ in range(3)]


@pytest.fixture(scope="module", params=[("f4", (100, 170)), ("i4", (100, 170)), ("f8", (50, 170))])
def stored(request, tmp_path_factory):
    dtype, shape = request.param
    values = np.random.default_rng(1).integers(1000, size=(STEPS, *shape)).astype(dtype)
    path = tmp_path_factory.mktemp("analyses") / "x.zarr"
    zarr.create_array(path, data=values, chunks=(1, *shape), compressors=None)
    return path, values


@pytest.mark.parametrize(
    ("analysis", "passes"),
    [(lagged_composites, 1), (selection_beside_the_whole, 1), (subsamples_in_any_order, 1)],
)
def test_selections_need_no_scratch_space(stored, analysis, passes):
    path, values = stored
    unlimited = tessera.compute(*analysis(da.from_zarr(path)))
    session = _core.Session("embedded", 2, LIMIT_BYTES, spill_limit=LIMIT_BYTES // 2)
    with contextlib.closing(session), sessions.using(session):
        lazy = analysis(da.from_zarr(path))
        plan = da.stack(lazy).explain()
        found = tessera.compute(*lazy)
    assert "on disk" not in plan
    assert len(re.findall(r"^pass \d+ of \d+ reads", plan, re.MULTILINE)) == passes
    for one, same, expected in zip(found, unlimited, analysis(values), strict=True):
        assert_array_equal(one, same)
        assert_allclose(one, expected, rtol=1e-5)


def predicted_bytes(x):
    """The predicted memory and scratch space together."""
    summary = x.explain().splitlines()[-1]
    sizes = re.findall(r"predicted peak (\S+) (\w)", summary)
    sizes += re.findall(r"([\d.]+) (\w)i?B on disk", summary)
    return sum(float(number) * 1024 ** "BKMGTP".index(unit) for number, unit in sizes)


def monthly_means(steps):
    x = da.zeros((steps, 241, 480), dtype="f4", chunks=(1, -1, -1))
    time = {"time": xr.date_range("2001", periods=steps)}
    labelled = xr.DataArray(x.map_blocks(memoryview, meta=x._meta), time, ("time", "y", "x"))
    return labelled.groupby("time.month").mean().data


@pytest.mark.parametrize("years", [2, 4, 6, 11])
def test_the_states_of_a_few_years_are_merged_as_they_come(years):
    states_bytes = 12 * 2 * 241 * 480 * 8
    assert predicted_bytes(monthly_means(365 * years)) < 7 * states_bytes


def square(side):
    return da.random.default_rng(0).standard_normal((side, side))


# Each must hold at least this share of its input at one time, in any order of its tasks.
HOLDING = {
    "qr": (lambda side: da.linalg.qr(square(side), mode="r").sum(), 0.25),
    "cholesky": (lambda side: da.linalg.cholesky(square(side)).sum(), 0.25),
    "lu": (lambda side: da.linalg.lu(square(side))[2].sum(), 0.25),
    "fft2": (lambda side: abs(da.fft.fft2(square(side))).max(), 0.5),
    "sort": (lambda side: da.sort(square(side).ravel())[::1000].sum(), 0.5),
}


def after_a_cheap_result(build):
    """A sample of the rehearsal then ends before the expensive part has begun."""
    cheap = da.random.default_rng(1).random(10**9, chunks=10**3)
    return lambda side: da.concatenate([cheap, build(side).reshape(1)]).max()


@pytest.mark.parametrize("is_late", [False, pytest.param(True, marks=pytest.mark.thorough)])
@pytest.mark.parametrize("name", HOLDING)
def test_predictions_grow_with_the_input(name, is_late):
    build, share = HOLDING[name]
    build = after_a_cheap_result(build) if is_late else build
    sides = [10_000, 30_000, 70_000]
    predictions = [predicted_bytes(build(side)) for side in sides]
    for side, predicted in zip(sides, predictions, strict=True):
        assert predicted >= share * side * side * 8
    assert all(smaller < larger for smaller, larger in itertools.pairwise(predictions))


def test_a_job_that_cannot_fit_is_refused_even_if_its_input_is_generated():
    session = _core.Session("embedded", 2, 256 << 20, spill_limit=256 << 20)
    with contextlib.closing(session), sessions.using(session):
        total = HOLDING["qr"][0](40_000)
        with pytest.raises(MemoryError, match=r"needs about .* of scratch space"):
            total.compute()


def unwritten(path, shape, chunks, **settings):
    """A store without chunks on disk, whose elements are all 2."""
    zarr.create_array(path, shape=shape, chunks=chunks, dtype="f4", fill_value=2, **settings)
    return da.from_zarr(path)


def daily_maps(path, **settings):
    x = unwritten(path, (2191, 241, 480), (1, 241, 480), **settings)
    return xr.DataArray(x, {"time": xr.date_range("2001", periods=len(x))}, ("time", "y", "x"))


def monthly_statistics(path):
    months = daily_maps(path).groupby("time.month")
    parts = [months.mean(), months.std(), months.max(), months.min(), months.count()]
    return da.stack([part.data for part in parts])


def bootstrap(path):
    x, random = daily_maps(path).data, np.random.default_rng(0)
    return da.stack([x[random.integers(len(x), size=len(x))].mean(axis=0) for _ in range(3)])


def median_of_each_day(path):
    return daily_maps(path).groupby("time.dayofyear").median().data


def stencil_on_a_flat_volume(path):
    x = unwritten(path, (512, 1024, 1024), (64, 64, 64))
    return x.map_overlap(memoryview, depth=1, boundary="none", meta=x._meta)


@pytest.mark.parametrize(
    "build", [monthly_statistics, bootstrap, median_of_each_day, stencil_on_a_flat_volume]
)
def test_an_analysis_of_five_times_the_memory_needs_hardly_any_scratch_space(build, tmp_path):
    session = _core.Session("embedded", 2, 220 << 20)
    with contextlib.closing(session), sessions.using(session):
        assert predicted_bytes(build(tmp_path / "x.zarr")) < 230 << 20


@pytest.mark.parametrize(("compressors", "reads"), [(None, 2), ("auto", 1)])
def test_a_source_that_fits_is_read_again_only_if_that_is_cheap(tmp_path, compressors, reads):
    session = _core.Session("embedded", 2, 2 << 30)
    with contextlib.closing(session), sessions.using(session):
        x = daily_maps(tmp_path / "x.zarr", compressors=compressors).data
        spread = abs(x - x.mean(axis=0)).max(axis=0)
        assert len(re.findall(r"^pass \d+ of \d+ reads", spread.explain(), re.MULTILINE)) == reads
        assert (predicted_bytes(spread) < x.nbytes / 8) == (reads == 2)


def count_tasks(x):
    return int(re.search(r"^(\d+) tasks", x.explain(), re.MULTILINE)[1])


@pytest.mark.parametrize("dtype", ["f4", "i2"])
def test_variances_and_deviations_of_one_grouping_share_their_states(dtype):
    values = np.random.default_rng(0).integers(1000, size=(STEPS, 6, 40)).astype(dtype)
    time = {"time": xr.date_range("2001", periods=STEPS)}
    eager = xr.DataArray(values, time, ("time", "y", "x"))
    lazy = eager.copy(data=da.from_array(values, chunks=(10, -1, -1)))

    def spreads(x):
        months = x.groupby("time.month")
        return [months.std().data, months.var().data, months.std(ddof=1).data]

    assert count_tasks(da.stack(spreads(lazy))) < 1.25 * count_tasks(spreads(lazy)[0])
    with xr.set_options(use_flox=False):
        expected = spreads(eager)
    together = tessera.compute(*spreads(lazy))
    for one, alone, right in zip(together, spreads(lazy), expected, strict=True):
        assert_array_equal(one, alone.compute())
        assert_allclose(one, right, rtol=1e-5)


def test_two_scans_of_each_of_forty_hourly_years_fit_into_one_plan():
    x = da.zeros((40 * 8760, 721, 1440), dtype="f4", chunks=(8, -1, -1))
    x = x.map_blocks(memoryview, meta=x._meta)
    years = [x[start : start + 8760] for start in range(0, len(x), 8760)]
    plan = da.stack([year.cumsum(0).cumsum(0).max(0) for year in years]).explain()
    assert plan.count("\n%") < 65535 / 2


def longest_spell(is_dry):
    backwards = is_dry[::-1]
    total = backwards.cumsum(0)
    resets = xr.DataArray(da.where(backwards == 0, total, np.nan)).ffill("dim_0").data
    return da.where(is_dry > 0, (total - resets)[::-1], 0).max(0)


def test_a_scan_from_the_end_of_each_year_gets_its_own_pass(tmp_path):
    shape = (6 * 365, 241, 480)
    zarr.create_array(tmp_path / "x.zarr", shape=shape, dtype="f4", chunks=(1, *shape[1:]))
    session = _core.Session("embedded", 2, 200 * 10**6)
    with contextlib.closing(session), sessions.using(session):
        time = {"time": xr.date_range("2001", periods=shape[0])}
        x = da.from_zarr(tmp_path / "x.zarr").rechunk({0: 8}) / 50
        rain = xr.DataArray(x, time, ("time", "y", "x"))
        dry = (x < 1).astype("f4")
        spells = da.stack([longest_spell(dry[at : at + 365]) for at in range(0, len(x), 365)])
        sums = [one.resample(time="YS").sum().data for one in (rain, rain >= 1)]
        sums.append(rain.rolling(time=5).sum().resample(time="YS").max().data)
        results = [spells, *sums]
        targets = [str(tmp_path / f"{i}.zarr") for i in range(len(results))]
        writes = [one.to_zarr(to, compute=False) for one, to in zip(results, targets, strict=True)]
        plan = tessera.delayed(list)(writes).explain()
    assert "on disk" not in plan
    assert len(re.findall(r"^pass \d+ of \d+ reads", plan, re.MULTILINE)) <= 2


@pytest.mark.parametrize("dtype", ["f4", "f8"])
def test_a_trend_is_made_in_the_chunks_of_the_series(tmp_path, dtype):
    def correlation(x):
        trend = xr.polyval(x.time, x.polyfit("time", 1).polyfit_coefficients)
        anomaly = x - trend
        return xr.corr(anomaly, anomaly[:, :20, :30].mean(("y", "x")), "time")

    values = np.random.default_rng(0).random((600, 120, 160), dtype)
    values += np.linspace(0, 5, len(values), dtype=dtype)[:, None, None]
    zarr.create_array(tmp_path, data=values, chunks=(6, 120, 160), compressors=None)
    x = xr.DataArray(values, {"time": np.arange(600.0)}, ("time", "y", "x"))
    lazy = correlation(x.copy(data=da.from_zarr(tmp_path)))
    assert f"chunks of {values.shape}" not in lazy.data.explain()
    assert_allclose(lazy.values[:20, :40], correlation(x[:, :20, :40]), atol=1e-6)


def test_several_correlations_read_again_instead_of_holding_their_anomalies(tmp_path):
    maps = daily_maps(tmp_path / "x.zarr", compressors=None).chunk(time=10)
    anomalies = maps.groupby("time.month") - maps.groupby("time.month").mean()
    index = anomalies[:, :10, :50].mean(("y", "x"))
    index = index / index.std()
    lagged = [xr.corr(anomalies, index.shift(time=lag), "time").data for lag in (0, 30, 90)]
    session = _core.Session("embedded", 2, 20 << 30)
    with contextlib.closing(session), sessions.using(session):
        assert predicted_bytes(da.stack(lagged)) < maps.nbytes


@pytest.mark.parametrize("reduction", [da.std, da.var])
def test_the_variance_of_thin_maps_holds_few_partial_results(reduction):
    x = da.zeros((800, 512, 512), dtype="f4", chunks=(1, -1, -1))
    maps = x.map_blocks(memoryview, meta=x._meta)
    session = _core.Session("embedded", 2, 100 << 20)
    with contextlib.closing(session), sessions.using(session):
        both = da.stack([reduction(maps, axis=0), maps.max(axis=0)])
        assert predicted_bytes(both) < 80 << 20
