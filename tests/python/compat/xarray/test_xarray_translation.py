# SPDX-License-Identifier: Apache-2.0
"""Functions that are passed to xarray's map_blocks, beside xarray on each block in memory."""

import itertools

import numpy as np
import pytest
import tessera
import tessera.array as da
import xarray as xr

pytestmark = pytest.mark.filterwarnings("ignore::RuntimeWarning")

CHUNKS = {"lat": (2, 2, 1), "lon": (3, 3)}
WEIGHTS = xr.DataArray(np.arange(1.0, 31), dims="time")
SCALE = 2.0
CALLS = []


def weather(dtype="f4"):
    rng = np.random.default_rng(0)
    shape, dims = (30, 5, 6), ("time", "lat", "lon")
    tas = (20 * rng.random(shape)).astype(dtype)
    if tas.dtype.kind == "f":
        tas[rng.random(shape) < 0.1] = tas[:, 1, 2] = np.nan
    coords = {
        "time": xr.date_range("2001-01-01", periods=30, freq="11D"),
        "lat": np.linspace(-40, 40, 5),
        "lon": np.arange(6) * 10,
    }
    variables = {
        "tas": (dims, tas, {"units": "K"}),
        "rain": (dims, rng.random(shape)),
        "height": (dims[:0:-1], rng.integers(9, size=(6, 5))),
    }
    return xr.Dataset(variables, coords)


def by_blocks(function, *objects, **kwargs):
    def part(x, index):
        return x.isel(index, missing_dims="ignore").copy() if hasattr(x, "dims") else x

    ends = [itertools.pairwise(np.cumsum([0, *sizes])) for sizes in CHUNKS.values()]
    lats, lons = ([slice(*pair) for pair in one] for one in ends)
    rows = [
        [function(*(part(x, {"lat": a, "lon": b}) for x in objects), **kwargs) for b in lons]
        for a in lats
    ]
    options = {"data_vars": "minimal"} if isinstance(rows[0][0], xr.Dataset) else {}
    return xr.concat([xr.concat(row, "lon", **options) for row in rows], "lat", **options)


def chunked(x):
    if not hasattr(x, "dims"):
        return x
    return x.chunk({d: CHUNKS.get(d, -1) for d in x.dims}, chunked_array_type="tessera")


def remark_of(made):
    array = made if isinstance(made, xr.DataArray) else next(iter(made.values()))
    return next(line for line in array.data.explain().splitlines() if line.startswith("function"))


def check(function, first, *others, **kwargs):
    """Compare the values, and return what `explain` says about the function."""
    wanted = by_blocks(function, first, *others, **kwargs)
    lazy = [chunked(x) for x in (first, *others)]
    made = xr.map_blocks(function, lazy[0], lazy[1:], kwargs, template=chunked(wanted))
    xr.testing.assert_allclose(made.compute(), wanted, atol=1e-5)
    return remark_of(made)


def standardized(x):
    months = x.groupby("time.month")
    return ((months - months.mean()).groupby("time.month") / months.std()).drop_vars("month")


def in_place(x):
    y = x - x.mean("time")
    y /= y.std("time") + 1
    y *= 2
    y.attrs["units"] = "1"
    return y


def with_numpy(x):
    if x.size == 0:
        return x
    values = x.values
    return x.copy(data=np.where(values > np.nanmean(values), values, 0))


def rebuilt(x):
    made = np.cumsum(np.asarray(x)[:, ::-1], axis=x.get_axis_num("lon"))
    return xr.DataArray(made, dims=x.dims, coords=x.coords, attrs=x.attrs)


OF_ARRAYS = [
    standardized,
    in_place,
    with_numpy,
    rebuilt,
    lambda x: x * SCALE + 1,
    lambda x: np.sqrt(abs(x) + 0.5) * np.cos(np.deg2rad(x.lat)),
    lambda x: x.where(x > 5).fillna(0).clip(max=12) ** 2,
    lambda x: x.where(lambda y: y.time.dt.month < 7, -x.ndim),
    lambda x: xr.where(x.isnull() | (x["lon"] > 20), 1, x.round(1)),
    lambda x: x.sum("time") + x.max(dim=["time"]) - x.count("time"),
    lambda x: x.sum("time", min_count=28) + x.mean("time", skipna=False),
    lambda x: x.var("time", ddof=1) + x.median("time") + (x > 3).all("time"),
    lambda x: x.quantile([0.1, 0.9], "time"),
    lambda x: x.cumsum("time") - x.shift(time=2) + x.roll(time=1),
    lambda x: x.diff("time").isel(time=slice(2, 20, 3)),
    lambda x: (
        x.sel(time=slice("2001-03", "2001-08")) - x[0].drop_vars("time") + x[-1:, ...].sum("time")
    ),
    lambda x: x.rolling(time=3, center=True, min_periods=1).mean(),
    lambda x: x.rolling(time=4).max(),
    lambda x: x.coarsen(time=4, boundary="trim").mean(),
    lambda x: x.resample(time="QS").max(),
    lambda x: x.groupby("time.season").mean(),
    lambda x: x.groupby(x.time.dt.quarter).map(lambda group: group - group.min("time")),
    lambda x: x.weighted(WEIGHTS).mean("time"),
    lambda x: xr.concat([x.min("time"), x.max("time")], "bound").transpose("lat", ...),
    lambda x: xr.corr(x, x * x, dim="time"),
    lambda x: x.pipe(standardized).astype("f8").load(),
    lambda x: x * x.sizes["lat"] + len(x) if isinstance(x, xr.DataArray) else None,
]


@pytest.mark.sample(12)
@pytest.mark.parametrize("dtype", ["f4", "i2"])
@pytest.mark.parametrize("number", range(len(OF_ARRAYS)))
def test_functions_of_arrays_are_translated(number, dtype):
    remark = check(OF_ARRAYS[number], weather(dtype).tas)
    assert remark.endswith("is translated")


def derived(ds):
    ds["wet"] = ds.tas.where(ds["rain"] > 0.5)
    ds["edge"] = ("lat", "lon"), np.diff(ds.height.T.values, axis=1, prepend=0)
    for name in ds.data_vars:
        if name != "edge" and "time" in ds[name].dims:
            ds[name] = ds[name] - ds[name].mean("time")
    for _ in range(3):
        ds["rain"] = ds["rain"] * 2
    return ds.drop_vars("height")


@pytest.mark.parametrize(
    "function",
    [
        derived,
        lambda ds: ds.mean("time") * 2,
        lambda ds: ds[["tas", "rain"]].map(np.exp2).assign(both=lambda x: x.tas + x.rain),
        lambda ds: xr.Dataset({"a": ds.tas * ds.height, "b": ds.rain.std("time")}),
        lambda ds: ds.tas + ds.height if "height" in ds else ds.tas,
    ],
)
def test_functions_of_datasets_are_translated(function):
    assert check(function, weather()).endswith("is translated")


def test_further_arguments_are_translated(anywhere):
    def anomaly(x, climate, offset, *, by):
        return (x.groupby(by) - climate + offset).drop_vars("month")

    tas = weather().tas
    climate = tas.groupby("time.month").mean()
    assert check(anomaly, tas, climate, 1.5, by="time.month").endswith("is translated")


def counted(x):
    CALLS.append(x.shape)
    return x + 1


def through_view(x):
    y = x + 1
    view = y.transpose(..., "time")
    y += 1
    return view


def written(x):
    x.values[0] = 0
    return x


@pytest.mark.sample(10)
@pytest.mark.parametrize(
    ("function", "reason"),
    [
        (counted, "changes a list"),
        (through_view, "may be shared"),
        (written, "did not create"),
        (lambda x: x - x.mean(), "works along 'lat'"),
        (lambda x: x - x.mean(...), "works along 'lat'"),
        (lambda x: x - x.max(["time", "lon"]), "works along 'lon'"),
        (lambda x: x.cumsum(), "works along 'lat'"),
        (lambda x: x.cumsum(axis=2), "with axis"),
        (lambda x: x.shift(lon=1), "works along 'lon'"),
        (lambda x: x.roll({"lat": 1}), "works along 'lat'"),
        (lambda x: x - x[:, 0].drop_vars("lat"), "works along 'lat'"),
        (lambda x: x - x.lat.min(), "works along 'lat'"),
        (lambda x: x.rolling(lon=2).sum(), "works along 'lon'"),
        (lambda x: x.sortby(-x.lon).drop_vars("lon"), "works along 'lon'"),
        (lambda x: x.groupby("time.month").map(lambda g: g - g.mean()), "works along 'lat'"),
        (lambda x: x + x.groupby("time.month").sum(...).max("month"), "works along 'lat'"),
        (lambda x: x + x.drop_vars("lon").lon, "works along 'lon'"),
        (lambda x: x.rename(lon="y").cumsum("y").rename(y="lon"), "works along 'lon'"),
        (lambda x: x.where(x.time.dt.day > 9, drop=True), "with drop"),
        (lambda x: x if x.values.max() > 19.9 else -x, "branches on the elements"),
        (lambda x: x.fillna(0).astype("i2"), "converts floats"),
        (lambda x: x.fillna(0).argmax("time"), "uses argmax"),
    ],
)
def test_functions_that_stay_in_python(function, reason):
    assert reason in check(function, weather().tas)


def test_a_function_with_an_effect_runs_once_for_each_block():
    tas = chunked(weather().tas)
    made = tas.map_blocks(counted, template=tas)
    CALLS.clear()
    made.compute()
    assert len(CALLS) == 6


def test_errors_are_those_of_the_function():
    tas = chunked(weather().tas)
    with pytest.raises(KeyError):
        tas.map_blocks(lambda x: x.sel(time="1999"), template=tas).compute()
    with pytest.raises(ValueError, match="the template says"):
        tas.map_blocks(lambda x: x.diff("time"), template=tas).compute()
    counts = chunked(weather("i8").tas)
    with pytest.raises(ValueError, match="negative integer powers"):
        counts.map_blocks(lambda x: x ** (x - 5), template=counts).compute()


def test_globals_and_data_in_memory_are_read_at_each_compute(monkeypatch):
    plain = weather()
    offset = plain.rain.copy()
    tas = chunked(plain.tas.astype("f8"))
    made = tas.map_blocks(lambda x, y: x * SCALE + y, [offset], template=tas)
    assert remark_of(made).endswith("is translated")
    xr.testing.assert_allclose(made.compute(), plain.tas * 2 + offset)
    monkeypatch.setitem(globals(), "SCALE", 3.0)
    xr.testing.assert_allclose(made.compute(), plain.tas * 3 + offset)
    offset[:] = 7
    xr.testing.assert_allclose(made.compute(), plain.tas * 3 + 7)


def test_a_result_keeps_a_wider_dtype_than_that_of_the_template():
    tas = weather().tas
    made = chunked(tas).map_blocks(lambda x: x * x.lat, template=chunked(tas))
    with tessera.config.set({"optimization.translate": "check"}):
        np.testing.assert_array_equal(made.values, (tas * tas.lat).values, strict=True)


def test_the_plan_does_not_grow_with_the_blocks():
    def lines(size):
        tas = weather().tas.chunk({"lat": size, "lon": size}, chunked_array_type="tessera")
        return len(tas.map_blocks(standardized, template=tas).data.explain().splitlines())

    assert lines(1) == lines(3)


def test_a_template_may_come_from_a_large_broadcast():
    x = xr.DataArray(da.ones((40, 2**18), chunks=(20, -1)), dims=("t", "x"))
    template = xr.zeros_like(x).expand_dims(r=[2.0, 3.0])
    y = xr.map_blocks(lambda block: block * template.r, x, template=template.transpose(..., "r"))
    assert y[0, 0].values.tolist() == [2, 3] and y.chunksizes["r"] == (2,)
