# SPDX-License-Identifier: Apache-2.0
"""Results of groups, windows and blocks have the labels and dtypes that xarray gives in memory."""

from importlib.util import find_spec

import numpy as np
import pandas as pd
import pytest
import tessera.array as da
import xarray as xr
from numpy.lib.stride_tricks import sliding_window_view
from xarray.groupers import BinGrouper, SeasonGrouper, UniqueGrouper

pytestmark = pytest.mark.filterwarnings("ignore::RuntimeWarning")
needs_flox = pytest.mark.skipif(not find_spec("flox"), reason="needs flox")
needs_bottleneck = pytest.mark.skipif(not find_spec("bottleneck"), reason="needs bottleneck")


@pytest.fixture(autouse=True)
def _manager():
    """With a direct import, `chunk` would otherwise make arrays of the real Dask."""
    with xr.set_options(chunk_manager="tessera"):
        yield


RNG = np.random.default_rng(7)
TIME = pd.to_datetime(["2001-01-05", "2001-01-09", "2001-01-20", "2001-03-01", "2001-04-02"])
FLOATS = np.where(RNG.random((5, 3)) < 0.3, np.nan, RNG.integers(1, 9, (5, 3)))
DS = xr.Dataset(
    {
        "heat": (("time", "x"), FLOATS, {"units": "K"}),
        "large": ("time", 2**60 + np.arange(5)),
        "small": (("x", "time"), RNG.integers(0, 9, (3, 5), "i1")),
        "static": ("x", [4, 5, 6]),
    },
    {
        "time": ("time", TIME, {"axis": "T"}),
        "x": ("x", [10, 20, 30], {"axis": "X"}),
        "kind": ("time", list("babba")),
        "level": ("time", [0, 3, 3, 0, 1]),
        "height": ("x", [0.5, 1.5, 0.5]),
        "cell": (("time", "x"), RNG.integers(0, 3, (5, 3))),
        "run": 1,
    },
    {"title": "stations"},
)

GROUPED = {
    "static variable in an empty month": lambda ds: ds.resample(time="MS").max(),
    "count of an empty bin": lambda ds: ds.groupby_bins("level", [-1, 1, 2, 3]).count(),
    "min_count of integers": lambda ds: ds.large.groupby("kind").sum(min_count=1),
    "min_count without skipping": lambda ds: ds.groupby("kind").sum(min_count=9, skipna=False),
    "min_count of floats": lambda ds: ds.heat.groupby("kind").prod(min_count=2),
    "no degree of freedom": lambda ds: ds.heat.groupby("kind").var(ddof=2),
    "unique labels": lambda ds: ds.heat.groupby("x").mean(),
    "quantiles": lambda ds: ds.groupby("kind").quantile([0.25, 1]),
    "one quantile": lambda ds: ds.heat.groupby("time.month").quantile(0.5, ...),
    "no attributes": lambda ds: ds.groupby("level").min(keep_attrs=False),
    "map of labels": lambda ds: ds.heat.groupby("cell").std(),
    "two groupers": lambda ds: ds.small.groupby(["kind", "level"]).max(),
    "bins and labels": lambda ds: ds.heat.groupby(
        level=BinGrouper([-1, 1, 2, 3]), height=UniqueGrouper()
    ).sum(),
    "seasons": lambda ds: ds.heat.groupby(time=SeasonGrouper(["JF", "MA"])).mean(),
    "overlapping seasons": lambda ds: ds.heat.groupby(time=SeasonGrouper(["JFM", "MA"])).mean(),
    "level of an index": lambda ds: ds.heat.stack(z=("time", "x")).groupby("x").sum(),
    "other calendar": lambda ds: ds.heat.convert_calendar("noleap").resample(time="MS").last(),
    "scan": lambda ds: ds.groupby("kind").cumsum(),
    "complex median": lambda ds: (ds.small * 1j).groupby("kind").median(),
    "strings": lambda ds: (
        ds.static.copy(data=ds.static.data.astype("U1")).groupby("height").first()
    ),
}
ROLLING = {
    "unnamed": lambda ds: ds.heat.rename(None).rolling(time=2).mean(),
    "count": lambda ds: ds.heat.rolling(time=3).count(keep_attrs=False),
    "small integers": lambda ds: ds.small.rolling(time=2, center=True).sum(),
    "mean of booleans": lambda ds: (ds.small > 3).rolling(time=2).mean(),
    "median": lambda ds: ds.heat.rolling(time=2, min_periods=1).median(),
    "dataset": lambda ds: ds.drop_vars("large").rolling(time=3, min_periods=1).max(),
    "long window": lambda ds: ds.heat.rolling(time=9, min_periods=1).std(),
}


def chunked(obj, chunks=2):
    """Return `obj` with lazy data, and with its coordinates in memory."""
    return obj.chunk(chunks, chunked_array_type="tessera").assign_coords(obj.coords)


def arrays_of(obj):
    ds = obj.to_dataset(name="data") if isinstance(obj, xr.DataArray) else obj
    return {name: (one.dims, one.dtype, one.attrs) for name, one in ds.variables.items()}


def assert_same(found, expected):
    found = found.compute()
    xr.testing.assert_allclose(found, expected, rtol=1e-6)
    assert arrays_of(found) == arrays_of(expected)
    assert found.attrs == expected.attrs
    assert getattr(found, "name", None) == getattr(expected, "name", None)


@pytest.mark.parametrize("name", GROUPED)
def test_groups_without_flox(name):
    with xr.set_options(use_flox=False):
        assert_same(GROUPED[name](chunked(DS)), GROUPED[name](DS))


@pytest.mark.parametrize("use_bottleneck", [False, pytest.param(True, marks=needs_bottleneck)])
@pytest.mark.parametrize("name", ROLLING)
def test_windows(name, use_bottleneck):
    with xr.set_options(use_bottleneck=use_bottleneck):
        assert_same(ROLLING[name](chunked(DS)), ROLLING[name](DS))


@pytest.mark.parametrize("use_flox", [False, pytest.param(True, marks=needs_flox)])
def test_the_plan_does_not_grow_with_the_groups(use_flox):
    def lines(groups):
        labels = xr.DataArray(np.arange(600) % groups, dims="t", name="g")
        ds = xr.Dataset({"v": ("t", da.ones(600, chunks=300)), "static": 1.0})
        with xr.set_options(use_flox=use_flox):
            return len(ds.groupby(labels).mean().v.data.explain().splitlines())

    assert lines(200) < 2 * lines(4)


@needs_flox
@pytest.mark.parametrize("func", ["min", "max", "mean", "first", "last"])
def test_flox_gives_no_date_to_an_empty_group(func):
    when = xr.DataArray(TIME[::-1], {"time": TIME})
    found = getattr(chunked(when).resample(time="MS"), func)()
    with xr.set_options(use_flox=False):
        xr.testing.assert_equal(found, getattr(when.resample(time="MS"), func)())


@needs_flox
@pytest.mark.parametrize("fill_value", [0, -7, np.nan])
@pytest.mark.parametrize("func", ["nanmax", "min", "nansum", "count", "nanmean", "nanlast"])
@pytest.mark.parametrize("name", ["heat", "small"])
def test_flox_decides_the_dtype_and_the_value_of_an_empty_group(name, func, fill_value):
    import flox

    data, labels = DS[name].transpose(..., "time").values, DS.level.values
    options = {"func": func, "expected_groups": np.arange(4), "fill_value": fill_value}
    found = flox.groupby_reduce(da.from_array(data, 2), labels, **options)[0]
    expected = flox.groupby_reduce(data, labels, **options)[0]
    np.testing.assert_allclose(found.compute(), expected, strict=True)


@needs_flox
@pytest.mark.parametrize("func", ["prod", "nanvar", "count"])
def test_flox_ignores_the_fill_value_of_lazy_labels_without_min_count(func):
    import flox

    data, labels = np.arange(5.0), DS.level.values
    options = {"func": func, "expected_groups": np.arange(4), "fill_value": -7, "min_count": 0}
    found = flox.groupby_reduce(data, da.from_array(labels, 2), **options)[0]
    np.testing.assert_allclose(found, flox.groupby_reduce(data, labels, **options)[0])


@needs_flox
@pytest.mark.parametrize(
    ("func", "dtype"), [("var", "m8[s]"), ("any", "m8[s]"), ("cumsum", "M8[s]")]
)
def test_flox_computes_what_the_engine_lacks_for_times(func, dtype):
    x = DS.small.reset_coords(drop=True).astype(dtype)
    found, expected = (getattr(one.groupby(DS.kind), func)() for one in (chunked(x), x))
    assert_same(found.astype("i8"), expected.astype("i8"))


@needs_flox
def test_flox_keeps_nan_in_a_scan_of_single_members():
    assert_same(chunked(DS.heat).groupby("time").cumsum(), DS.heat.groupby("time").cumsum())


@needs_flox
def test_flox_counts_an_index_along_the_last_axis():
    import flox

    data, labels = np.random.default_rng(0).random((2, 5, 3)), DS.cell.values
    found, expected = (
        flox.groupby_reduce(x, labels, func="argmax")[0] for x in (da.from_array(data, 2), data)
    )
    np.testing.assert_array_equal(found, expected)


@pytest.mark.parametrize("use_flox", [False, pytest.param(True, marks=needs_flox)])
def test_opposite_infinities_along_another_dimension_are_not_skipped(use_flox):
    x = xr.DataArray([[np.inf, -np.inf], [1, 2], [3, np.nan]], {"g": ("t", [0, 0, 1])}, ("t", "x"))
    with xr.set_options(use_flox=use_flox):
        np.testing.assert_array_equal(chunked(x).groupby("g").sum(...), [np.nan, 3])


@needs_bottleneck
@pytest.mark.parametrize("limit", [None, 1])
@pytest.mark.parametrize("method", ["ffill", "bfill"])
def test_complex_numbers_are_filled(method, limit):
    waves = DS.heat.astype(complex)  # bottleneck would drop imaginary parts
    with xr.set_options(use_bottleneck=True):
        found, expected = (getattr(x, method)("time", limit) for x in (chunked(waves), waves))
        assert_same(found, expected)


def test_a_static_variable_gets_the_chunks_of_the_other_groups():
    time = pd.date_range("2001", periods=9)
    ds = xr.Dataset({"v": ("time", np.ones(9)), "static": ("x", [1, 2])}, {"time": time})
    with xr.set_options(use_flox=False):
        found = ds.chunk(time=2, chunked_array_type="tessera").resample(time="2D").mean()
    assert found.chunksizes["time"] == (1,) * 5


@needs_bottleneck
def test_a_fill_with_a_limit_keeps_integers():
    with xr.set_options(use_bottleneck=True):
        assert_same(chunked(DS.small).bfill("time", 1), DS.small.bfill("time", 1))


@needs_bottleneck
@pytest.mark.parametrize("method", ["argmax", "argmin", "max"])
def test_windows_of_times_with_bottleneck(method):
    times = DS.small.astype("M8[s]")
    with xr.set_options(use_bottleneck=True):
        windows = (x.rolling(time=3, center=True, min_periods=1) for x in (chunked(times), times))
        assert_same(*(getattr(one, method)() for one in windows))


@needs_bottleneck
def test_bottleneck_does_not_widen_groups_of_all_dimensions():
    with xr.set_options(use_bottleneck=True, use_flox=False):
        found = chunked(DS.heat.astype("f4")).groupby("kind").std(["x", "time"])
    assert found.dtype == np.float32


@pytest.mark.parametrize(
    "change",
    [
        lambda part: part.sortby("heat"),
        lambda part: part.assign_coords(level=part.level.astype(str)),
        lambda part: part.assign_coords(kind=part.kind.roll(time=1)),
    ],
)
def test_map_blocks_takes_coordinates_from_the_result(change):
    ds = DS[["heat"]].isel(x=0).drop_vars("time").fillna(0)
    found, expected = chunked(ds, -1).map_blocks(change).compute(), change(ds)
    xr.testing.assert_identical(found, expected)


@pytest.mark.parametrize("is_lazy", [False, True])
def test_map_blocks_keeps_labels_that_have_no_index(is_lazy):
    x = DS.heat.reset_coords(drop=True).drop_indexes("time")
    lazy = x.chunk(2, chunked_array_type="tessera") if is_lazy else chunked(x)
    found = lazy.map_blocks(lambda part: part + 1).compute()
    xr.testing.assert_identical(found, x + 1)
    assert list(found.xindexes) == ["x"]


def test_strings_that_grow_are_not_cut():
    words = xr.DataArray(["ab", "ca", "d"], dims="x")
    found, expected = (x.str.replace("a", "xyz").roll(x=1) for x in (chunked(words), words))
    xr.testing.assert_equal(found.compute(), expected)


def test_rcond_applies_to_a_series_with_gaps():
    x = xr.DataArray([1, np.nan, 4, 2, 8], {"t": [0, 1, 2, 3, 4]})
    terms = np.vander(np.arange(5.0), 3)
    scale, is_known = np.sqrt((terms**2).sum(0)), x.notnull().values
    expected = np.linalg.lstsq((terms / scale)[is_known], x.values[is_known], 0.1)[0] / scale
    with pytest.warns(np.exceptions.RankWarning):
        found = chunked(x).polyfit("t", 2, rcond=0.1).polyfit_coefficients.values
    np.testing.assert_allclose(found, expected)


@pytest.mark.filterwarnings("ignore:Polyfit may be poorly conditioned")
def test_a_fit_that_rcond_truncates_has_no_residuals():
    a = xr.DataArray(np.arange(10.0).reshape(2, 5) ** 3, {"t": np.arange(5.0)}, ("x", "t"))
    options = {"skipna": False, "rcond": 0.1, "full": True}
    made, want = (x.polyfit("t", 2, **options) for x in (chunked(a), a))
    assert want.polyfit_residuals.isnull().all()
    xr.testing.assert_allclose(made.compute(), want)


def test_a_fit_of_an_empty_selection():
    found, expected = (x.isel(x=[]).polyfit("time", 1) for x in (chunked(DS.heat), DS.heat))
    xr.testing.assert_equal(found.compute(), expected)


def test_a_grouped_reduction_may_drop_every_variable():
    ds = xr.Dataset({"u": ("x", ["a", "b"])}, {"x": [0, 1]})
    with xr.set_options(use_flox=False):
        made, want = (one.groupby(ds.x.rename("g")).prod() for one in (ds.chunk(), ds))
    xr.testing.assert_identical(made, want)


def test_a_fit_of_an_infinity_is_nan():
    a = xr.DataArray([1, np.inf, 2], {"x": [0, 1, 3]})
    assert a.chunk().polyfit("x", 1, skipna=False).polyfit_coefficients.isnull().all()


def test_a_limit_of_zero_fills_no_complex_number():
    pytest.importorskip("bottleneck")
    a = xr.DataArray([1j, np.nan, 2], dims="x")
    with xr.set_options(use_bottleneck=True):
        assert a.chunk().ffill("x", limit=0).isnull().values.tolist() == [False, True, False]


@pytest.mark.parametrize("func", ["first", "last", "nanlast"])
def test_the_ends_of_groups_over_all_dimensions_are_those_of_flox(func):
    reduce = pytest.importorskip("flox.xarray").xarray_reduce
    a = xr.DataArray(np.arange(36.0).reshape(2, 2, 9), dims=("t", "x", "y"))
    by = xr.DataArray(np.random.default_rng(2).integers(0, 4, (2, 9)), dims=("x", "y"), name="g")
    made, want = (reduce(one, by, func=func, dim=...) for one in (a.chunk(y=4), a))
    xr.testing.assert_identical(made.compute(), want)


def test_a_grouped_mean_in_integers_is_refused_as_by_flox():
    reduce = pytest.importorskip("flox.xarray").xarray_reduce
    a, by = xr.DataArray([1.0, 4, 2, 7], dims="x"), xr.DataArray([1, 0, 1, 0], dims="x", name="g")
    for one in a.chunk(2), a:
        with pytest.raises(TypeError, match="integer dtype"):
            reduce(one, by, func="nanmean", dtype="u1").compute()


def test_ddof_applies_to_the_windows_of_booleans():
    pytest.importorskip("bottleneck")
    a = xr.DataArray([True, False, False, True, True], dims="t")
    with xr.set_options(use_bottleneck=True):
        made = chunked(a).rolling(t=3).var(ddof=1).values
    np.testing.assert_allclose(made[2:], sliding_window_view(a.values, 3).var(1, ddof=1))


def test_the_residuals_of_a_perfect_fit_do_not_grow_with_its_condition():
    a = xr.DataArray(np.full(4, 2.5), {"time": pd.date_range("2001-01-01", periods=4)})
    found, expected = (one.polyfit("time", 2, full=True) for one in (a.chunk(), a))
    assert found.polyfit_residuals < 1e-28 and expected.polyfit_residuals < 1e-28


def test_a_median_of_groups_that_do_not_occur_is_that_of_flox():
    reduce = pytest.importorskip("flox.xarray").xarray_reduce
    a, by = xr.DataArray([1.0, 2, 4], dims="x"), xr.DataArray([9, 8, 9], dims="x", name="g")
    options = {"func": "nanmedian", "expected_groups": np.array([3, 0]), "fill_value": 0}
    made, want = (reduce(one, by, dtype="f4", **options) for one in (a.chunk(x=2), a))
    xr.testing.assert_identical(made.compute(), want)
    # flox refuses integers as soon as a group occurs. For lazy values, that is decided in advance.
    for one, labels in (a.chunk(x=2), by), (a, by.copy(data=[3, 8, 9])):
        with pytest.raises(TypeError, match="dtype"):
            reduce(one, labels, dtype="i8", **options)


@needs_bottleneck
@pytest.mark.parametrize("center", [False, True])
@pytest.mark.parametrize("dtype", ["f4", "f8", "i8"])
@pytest.mark.parametrize(("name", "options"), [("std", {}), ("var", {"ddof": 1}), ("median", {})])
def test_only_nan_of_the_input_spoils_a_window_without_skipna(name, options, dtype, center):
    a = np.array([3, 1, 4, 1, 5, 9, 2, 6, 5, 3, 5, 8], dtype)
    a[6] = np.nan if a.dtype.kind == "f" else 2
    x = xr.DataArray(a, dims="t").chunk(t=6)
    with xr.set_options(use_bottleneck=True):
        found = getattr(x.rolling(t=3, min_periods=2, center=center), name)(skipna=False, **options)
    windows = (a[max(0, i - 2 + center) : i + 1 + center] for i in range(len(a)))
    expected = [getattr(np, name)(w, **options) if len(w) > 1 else np.nan for w in windows]
    np.testing.assert_allclose(found, expected, rtol=1e-5)


@pytest.mark.parametrize("use_flox", [False, pytest.param(True, marks=needs_flox)])
@pytest.mark.parametrize("func", ["first", "last"])
def test_the_fields_of_the_ends_of_complete_groups_are_integers(func, use_flox):
    when = xr.DataArray(TIME, {"g": ("t", [0, 1, 0, 1, 1])}, "t")
    gaps = when.where(when.g == 1)
    with xr.set_options(use_flox=use_flox):
        found, lacking = (getattr(chunked(x).groupby("g"), func)() for x in (when, gaps))
    with xr.set_options(use_flox=False):
        assert_same(found.dt.day, getattr(when.groupby("g"), func)().dt.day)
        xr.testing.assert_equal(lacking, getattr(gaps.groupby("g"), func)())


@pytest.mark.parametrize("sizes", [{"time": 2}, {"time": 3, "x": 2}])
@pytest.mark.parametrize("name", ["std", "var"])
def test_the_spread_of_windows_of_booleans_is_a_float(name, sizes):
    is_hot = DS.heat > 4
    with xr.set_options(use_bottleneck=False):
        found, expected = (
            getattr(x.rolling(sizes), name)(skipna=False)
            for x in (chunked(is_hot), is_hot.astype(float))
        )
    assert_same(found, expected)
