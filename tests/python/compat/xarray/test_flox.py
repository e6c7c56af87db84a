# SPDX-License-Identifier: Apache-2.0
"""flox's own functions stay lazy on Tessera's arrays, and give what they give on NumPy's."""

import flox
import flox.xarray
import numpy as np
import pandas as pd
import pytest
import tessera.array as da
import xarray as xr
from flox import groupby_reduce
from places import Source

RNG = np.random.default_rng(2)
DATA = np.where(RNG.random((3, 8, 10)) < 0.2, np.nan, RNG.integers(1, 4, (3, 8, 10)))
LINE, MAP = RNG.integers(0, 3, 10), RNG.integers(0, 4, (8, 10))
PEAK = flox.Aggregation("peak", numpy="nanmax", chunk="nanmax", combine="nanmax", fill_value=0)

CALLS = {
    "text": ([np.array(list("cab"))[LINE]], {"func": "nanmean", "method": "cohorts"}),
    "unsorted": ([2 - LINE], {"func": "count", "sort": False, "engine": "numpy"}),
    "missing label": ([np.where(LINE == 1, np.nan, LINE)], {"func": "nansum", "dtype": "f4"}),
    "expected": ([LINE], {"func": "nanmax", "expected_groups": [2, 7, 0], "fill_value": -5}),
    "least": ([LINE], {"func": "nanprod", "min_count": 3}),
    "map": ([MAP], {"func": "nanvar", "finalize_kwargs": {"ddof": 1}}),
    "one axis": ([MAP], {"func": "nansum", "axis": 1, "fill_value": 0.5}),
    "flat axis": ([MAP[:, :1]], {"func": "nanmean"}),
    "flat std": ([MAP[:, :1]], {"func": "nanstd"}),
    "two": ([MAP[:, :1], LINE[None]], {"func": "nanmin"}),
    "bins": ([MAP / 3], {"func": "count", "expected_groups": [0, 0.5, 1], "isbin": True}),
    "quantiles": ([MAP], {"func": "nanquantile", "finalize_kwargs": {"q": [0.2, 0.9]}}),
    "runs": ([np.sort(LINE)], {"func": "quantile", "finalize_kwargs": {"q": 0.3}}),
    "own": ([MAP], {"func": PEAK}),
}


@pytest.mark.filterwarnings("ignore::RuntimeWarning", "ignore:.*too small")
@pytest.mark.parametrize("name", CALLS)
def test_groupby_reduce(name):
    (by, options), source = CALLS[name], Source(DATA)
    found, *groups = groupby_reduce(da.from_array(source, (2, 3, 4)), *by, **options)
    expected, *labels = groupby_reduce(DATA, *by, **options)
    assert source.count == 0 and found.dtype == expected.dtype
    np.testing.assert_allclose(found, expected)
    np.testing.assert_equal(groups, labels)


@pytest.mark.parametrize("dtype", ["?", "i1", "u2", "f4"])
def test_dtypes_are_those_of_flox(dtype):
    data = np.nan_to_num(DATA).astype(dtype)
    funcs = ["sum", "mean", "max", "std", "count", "nanlast", "argmin"]
    for func in funcs + ["any", "all"] * (dtype == "?"):
        found, expected = (groupby_reduce(x, LINE, func=func)[0] for x in (da.array(data), data))
        assert found.dtype == expected.dtype, func
        np.testing.assert_allclose(found, expected, 1e-6)


def test_xarray_reduce_by_lazy_variables(anywhere):
    ds = xr.Dataset({"v": (("t", "y", "x"), DATA)}, {"a": (("y", "x"), MAP), "b": ("x", LINE / 2)})
    options = {"func": "mean", "expected_groups": ([0, 1, 3], pd.interval_range(-1, 1))}
    lazy = ds.chunk(3, chunked_array_type="tessera")
    found = flox.xarray.xarray_reduce(lazy, "a", "b", **options)
    assert isinstance(found.v.data, da.Array)
    xr.testing.assert_allclose(found, flox.xarray.xarray_reduce(ds, "a", "b", **options))


@pytest.mark.parametrize("func", ["nancumsum", "ffill", "bfill"])
def test_groupby_scan(func):
    found = flox.groupby_scan(da.from_array(DATA, 4), LINE, func=func)
    assert isinstance(found, da.Array)
    np.testing.assert_array_equal(found, flox.groupby_scan(DATA, LINE, func=func))


def test_rechunking_and_asking_for_support():
    x, labels = da.ones(10, chunks=4), np.arange(10) // 5
    assert flox.rechunk_for_blockwise(x, 0, labels)[1].chunks == ((5, 5),)
    assert flox.rechunk_for_cohorts(x, 0, np.arange(10) % 5, 0, 5, True).chunks == ((5, 5),)
    assert flox.is_supported_aggregation(x, "sum")


def test_missing_values_of_integers_and_times():
    time = np.array(["2001-01-05", "2001-01-09", "2001-03-01"], "M8[ns]")
    ds = xr.Dataset({"n": ("time", [1, 2, 3]), "when": ("time", time[[0, 2, 1]])}, {"time": time})
    ds = ds.assign(when=ds.when.where(ds.n != 2)).chunk(2, chunked_array_type="tessera")
    np.testing.assert_array_equal(ds.n.resample(time="MS").first(), [1, np.nan, 3])
    assert ds.n.groupby("time.month").last().dtype == ds.n.dtype
    np.testing.assert_array_equal(ds.when.groupby("time.month").max(), time[:2])


@pytest.mark.parametrize("func", ["mean", "var"])
def test_a_wider_dtype_applies_before_the_reduction(func):
    data = np.random.default_rng(0).random(10, "f4")
    found = groupby_reduce(da.from_array(data, 4), LINE, func=func, dtype="f8")[0]
    expected = [getattr(data[n == LINE].astype("f8"), func)() for n in np.unique(LINE)]
    np.testing.assert_allclose(found, expected, 1e-13)


@pytest.mark.parametrize("func", ["argmin", "nanargmax"])
def test_an_index_along_one_axis_counts_within_its_line(func):
    data = np.random.default_rng(0).random(DATA.shape)
    options = {"func": func, "axis": -1, "fill_value": -9}
    found = groupby_reduce(da.from_array(data, 4), MAP, **options)[0]
    np.testing.assert_array_equal(found, groupby_reduce(data, MAP, **options)[0])


@pytest.mark.parametrize("closed", ["left", "right", "both", "neither"])
def test_bins_have_the_members_that_pandas_finds(closed):
    bins = pd.IntervalIndex.from_tuples([(0, 1), (2, 3), (3.5, np.inf)], closed)
    by = np.array([-np.inf, np.nan, np.inf, *np.arange(-1, 5, 0.5)])
    bits = 2 ** np.arange(len(by))
    found = groupby_reduce(bits, da.from_array(by, 4), func="sum", expected_groups=bins)[0]
    assert found.compute().tolist() == [bits[[x in one for x in by]].sum() for one in bins]


def test_labels_that_are_strings_keep_their_dtype():
    assert groupby_reduce(da.ones(3), np.array(["b", "a", "b"]), func="sum")[1].dtype == "U1"


WHOLE = np.nan_to_num(DATA)
DATES = (WHOLE * 1001).astype("M8[s]")
UNUSUAL = {
    "complex median": (WHOLE + 1j * WHOLE[::-1], LINE, {"func": "median"}),
    "complex quantiles": (WHOLE + 0j, LINE, {"func": "quantile", "finalize_kwargs": {"q": [0, 1]}}),
    "sum as integers": (DATA / 2, LINE, {"func": "nansum", "dtype": "i8", "engine": "flox"}),
    "sum that may need NaN": (DATA, MAP, {"func": "nansum", "dtype": "u1", "min_count": 1}),
    "minimum as booleans": (WHOLE, np.sort(LINE), {"func": "nanmin", "dtype": "?"}),
    "sum of objects": (WHOLE.astype(object), np.sort(LINE), {"func": "sum", "dtype": "f8"}),
    "booleans with a fill": (WHOLE > 1, LINE, {"func": "nanfirst", "fill_value": 0}),
    "median of dates": (DATES, LINE, {"func": "nanmedian"}),
    "median of runs of dates": (DATES, np.arange(10) // 2, {"func": "median"}),
}


@pytest.mark.filterwarnings("ignore::RuntimeWarning")
@pytest.mark.parametrize("name", UNUSUAL)
def test_unusual_calls_have_the_meaning_of_flox(name):
    data, by, options = UNUSUAL[name]
    found = groupby_reduce(da.from_array(data, (2, 3, 4)), by, **options)[0]
    expected = groupby_reduce(data, by, **options)[0]
    assert (found.shape, found.dtype) == (expected.shape, expected.dtype)
    np.testing.assert_array_equal(found.compute(), expected, strict=True)


def test_a_complex_mean_is_nan_beside_an_infinite_part():
    values = np.array([np.inf + 1j, 2 + 1j, 3 + 2j, 5 + 4j], "c8")
    got = groupby_reduce(da.from_array(values, 3), np.array([0, 0, 1, 1]), func="mean")[0].compute()
    assert (got.dtype, got[0].real, got[1]) == ("c8", np.inf, 4 + 3j)
    assert np.isnan(got[0].imag)
