# SPDX-License-Identifier: Apache-2.0
"""Dates of cftime and strings of any length are lazy in xarray, and have the values of NumPy's."""

import datetime
import sys
import types

import numpy as np
import pytest
import tessera.array as da
import xarray as xr
from places import Source
from tessera.distributed import Client

pytestmark = pytest.mark.filterwarnings(
    "ignore:Consolidated metadata", "ignore:The specified chunks"
)


@pytest.fixture(autouse=True)
def _manager():
    with xr.set_options(chunk_manager="tessera"):
        yield


def model(calendar="noleap", year=2001):
    edges = xr.date_range(
        f"{year}", periods=8, freq="45D", calendar=calendar, use_cftime=True
    ).values
    variables = {
        "bounds": (("time", "side"), np.stack([edges[:-1], edges[1:]], 1)),
        "name": ("time", np.array(["a b", "cß", "", "d e f", "gh", "a", "ij"], object)),
        "code": ("time", ["ab", "c", "ab", "d", "e", "c", "f"]),
        "when": ("time", np.arange(7) * np.timedelta64(50, "D") + np.datetime64("2001", "ns")),
        "tas": ("time", [3.0, 1, 4, 1, 5, 9, 2]),
    }
    return xr.Dataset(variables, {"time": edges[:-1]})


def resampled(ds, use_flox):
    with xr.set_options(use_flox=use_flox):
        return ds[["bounds", "tas"]].resample(time="2QS").mean()


def first(x):
    with xr.set_options(use_flox=False):
        return x.groupby("time.season").first()


# xarray looks at the first element to tell whether objects are dates.
DATES = {
    "year": lambda ds: ds.bounds.dt.year + ds.bounds.dt.dayofyear,
    "floor": lambda ds: ds.bounds.dt.floor("7D"),
    "season": lambda ds: ds.bounds.dt.season,
    "strftime": lambda ds: ds.bounds.dt.strftime("%Y-%j"),
    "length": lambda ds: (ds.bounds[:, 1] - ds.bounds[:, 0]).dt.days,
    "mean": lambda ds: ds.bounds.mean("side"),
    "mean of all": lambda ds: ds.mean(),
    "resample": lambda ds: resampled(ds, False),
    "resample by flox": lambda ds: resampled(ds, True),
}
OTHERS = {
    "isel": lambda ds: ds.isel(time=[5, 0], side=1),
    "scalar": lambda ds: ds.isel(time=3, side=0),
    "concat": lambda ds: xr.concat([ds, ds.isel(time=slice(2))], "time"),
    "extremes": lambda ds: ds[["bounds", "name", "code"]].min("time").assign(last=ds.bounds.max()),
    "gaps": lambda ds: ds.name.where(ds.tas > 3).max(),
    "later": lambda ds: ds.bounds + datetime.timedelta(days=1) > ds.time,
    "clip": lambda ds: ds.bounds.clip(min=ds.time[2]),
    "shift": lambda ds: ds.shift(time=2).roll(time=1),
    "reindex": lambda ds: ds.isel(time=[0, 4]).reindex(time=ds.time),
    "where": lambda ds: ds.where(ds.tas > 2),
    "fillna": lambda ds: ds.code.where(ds.tas > 2).fillna("none"),
    "count": lambda ds: ds.name.where(ds.tas > 2, None).count(),
    "first": lambda ds: first(ds.name),
    "stack": lambda ds: ds.stack(edge=("time", "side")).unstack(),
    "construct": lambda ds: ds.name.rolling(time=2).construct("window"),
    "upper": lambda ds: ds.name.str.upper(),
    "longer": lambda ds: xr.concat([ds.code.str.replace("a", "xyz"), ds.code], "time"),
    "contains": lambda ds: ds.name.str.contains("a|e") & (ds.code.str.len() > 1),
    "times as text": lambda ds: ds.when.dt.strftime("%d %B"),
    "season of times": lambda ds: ds.when.dt.season,
    "date": lambda ds: ds.when.dt.date,
    "label": lambda ds: (ds.tas * ds.side).idxmax("time"),
    "map_blocks": lambda ds: ds.map_blocks(lambda part: part.assign(n=part.tas.astype(object))),
    "apply_ufunc": lambda ds: xr.apply_ufunc(
        "{} {}".format, ds.name, ds.tas, vectorize=True, dask="parallelized", output_dtypes=[object]
    ),
    "equal coordinates": lambda ds: sum(ds.tas.assign_coords(n=ds.name.str.upper()) for _ in "ab"),
}


def check(name):
    ds, sources = model(), []
    for variable in ds.data_vars.values():
        sources.append(Source(variable.values))
        variable.data = da.from_array(sources[-1], (3, 1)[: variable.ndim], meta=np.ndarray)
    work = (DATES | OTHERS)[name]
    found, expected = work(ds), work(model())
    is_array = isinstance(found, xr.DataArray)
    assert all(isinstance(x.data, da.Array) for x in ([found] if is_array else found.values()))
    if not name.startswith(("length", "mean", "resample")):  # which look at several results
        assert set(sources[0].reads) <= ({3} if name in DATES else set())
        assert not any(source.count for source in sources[1:])
    xr.testing.assert_equal(found := found.compute(), expected)
    assert not is_array or found.dtype == (object if name == "first" else expected.dtype)


@pytest.mark.sample(9)
@pytest.mark.parametrize("name", DATES | OTHERS)
def test_work_is_lazy(name):
    check(name)


@pytest.mark.thorough
def test_on_a_cluster(cluster):
    with Client(cluster):
        for name in ("year", "mean", "extremes", "where", "longer", "map_blocks"):
            check(name)


@pytest.mark.sample(1)
@pytest.mark.parametrize(("calendar", "engine"), [("noleap", "netcdf4"), ("360_day", "tessera")])
def test_files_of_a_model(tmp_path, calendar, engine, anywhere):
    years = [model(calendar, year).drop_vars(["code", "when"]) for year in (2001, 2002)]
    for number, ds in enumerate(years):
        ds.to_netcdf(tmp_path / f"{number}.nc")
    expected = xr.concat(years, "time")
    with xr.open_mfdataset(f"{tmp_path}/?.nc", engine=engine, chunks={"time": 4}) as found:
        assert found.bounds.chunks == ((4, 3, 4, 3), (2,))
        xr.testing.assert_equal(found.bounds.dt.year.compute(), expected.bounds.dt.year)
        with pytest.raises(PermissionError, match="bounds"):
            found[["bounds"]].to_netcdf(tmp_path / "0.nc")
        found.assign(upper=found.name.str.upper()).to_netcdf(tmp_path / "all.nc")
    written = xr.load_dataset(tmp_path / "all.nc")
    xr.testing.assert_equal(written, expected.assign(upper=expected.name.str.upper()))


@pytest.mark.parametrize("by", ["name", "code"])
def test_strings_need_no_labels_to_be_grouped_by(by):
    found, expected = (ds.tas.groupby(ds[by]).sum() for ds in (model().chunk(3), model()))
    xr.testing.assert_equal(found.compute(), expected)


def test_strings_of_zarr_are_read_lazily_and_written(tmp_path):
    ds = model()[["bounds", "name"]]
    ds.to_zarr(tmp_path / "a")
    found = xr.open_zarr(tmp_path / "a", chunks=3)
    later = found.to_zarr(tmp_path / "b", compute=False, align_chunks=True)
    assert found.name.chunks == ((3, 3, 1),)
    later.compute()
    xr.testing.assert_equal(xr.open_zarr(tmp_path / "b", chunks=None), ds)


def test_dummies_are_found_at_once():
    found, expected = (ds.name.str.get_dummies("word", " ") for ds in (model().chunk(3), model()))
    xr.testing.assert_equal(found, expected)


@pytest.mark.direct
def test_strings_select_rows():
    for select in (
        lambda ds: ds.where(ds.name > "c", drop=True),
        lambda ds: ds.tas[ds.code == "c"],
    ):
        xr.testing.assert_equal(select(model().chunk(3)).compute(), select(model()))


def test_persist_keeps_objects():
    source = Source(model().name.values)
    kept = xr.DataArray(da.from_array(source, 3, meta=np.ndarray)).persist()
    assert source.count == 7 and kept.chunks == ((3, 3, 1),)
    assert kept.values.tolist() == source.data.tolist() and source.count == 7


def weighted_by_length(ds):
    days = (ds.bounds[:, 1] - ds.bounds[:, 0]) / np.timedelta64(1, "D")
    return ds.tas.weighted(days / days.sum()).mean()


def assigned(ds):
    ds.name[ds.name == "a"] = "b"
    return ds.name


AS_IN_MEMORY = {
    "difference": lambda ds: ds.bounds[:, 1] - ds.bounds[:, 0],
    "weights": weighted_by_length,
    "rolling": lambda ds: ds.tas.where(ds.tas > 3).astype(object).rolling(time=2).count(),
    "split": lambda ds: ds.name.astype("U5").str.split("word", sep=" "),
    "extractall": lambda ds: ds.code.str.extractall("([a-c])", "group", "match"),
    "repeat": lambda ds: ds.code.str * 2,
    "index": lambda ds: xr.DataArray(xr.CFTimeIndex(ds.bounds.data[:, 1]), dims="end"),
    "element": lambda ds: ds.tas + ds.bounds.data[2, 1].month + len(ds.name.data[0].split()),
    "slice": lambda ds: ds.tas.sel(time=slice(*ds.bounds.data[2])),
    "range": lambda ds: xr.DataArray(xr.date_range(*ds.bounds.data[2], calendar="noleap")),
    "median": lambda ds: ds.tas.astype(object).median(),
    "quantile": lambda ds: ds.bounds.quantile(0.5, "time"),
    "groups": lambda ds: ds.tas.groupby(ds.name.str.len()).sum(),
    "bins": lambda ds: ds.tas.groupby_bins(ds.bounds[:, 0].dt.month, 2).sum(),
    "assignment": assigned,
    "function": lambda ds: xr.apply_ufunc(len, ds.name, vectorize=True),
    "function of dates": lambda ds: xr.apply_ufunc(
        lambda date: date.day, ds.bounds, vectorize=True, dask="parallelized"
    ),
    "lists": lambda ds: xr.DataArray([ds.name.data.tolist(), list(ds.name.data)]),
}


@pytest.mark.direct
@pytest.mark.parametrize("name", AS_IN_MEMORY)
def test_chunking_objects_keeps_the_results_that_they_have_in_memory(name):
    found, expected = AS_IN_MEMORY[name](model().chunk(3)).compute(), AS_IN_MEMORY[name](model())
    assert found.dtype.kind == expected.dtype.kind
    (xr.testing.assert_allclose if name == "weights" else xr.testing.assert_equal)(found, expected)


DTYPE_BY_VALUE = {
    "text": lambda ds: ds.name.astype("U"),
    "part of text": lambda ds: ds.name.astype(str)[1:3],
    "no text": lambda ds: ds.name[:0].astype(str),
    "filled text": lambda ds: xr.full_like(ds.name.astype(str), "abc"),
    "bytes": lambda ds: ds.bounds.astype(bytes),
    "unit": lambda ds: ds.bounds.dt.strftime("%Y-%m-%dT%H:%M:%S").astype("datetime64"),
    "sum": lambda ds: ds.name.sum(),
    "sum of numbers": lambda ds: ds.tas.astype(object).sum(),
    "reduce": lambda ds: ds.name.reduce(np.max),
}


@pytest.mark.direct
@pytest.mark.parametrize("name", DTYPE_BY_VALUE)
def test_dtypes_that_depend_on_objects_are_those_of_numpy(name):
    found, expected = DTYPE_BY_VALUE[name](model().chunk(3)), DTYPE_BY_VALUE[name](model())
    assert found.dtype == expected.dtype
    np.testing.assert_array_equal(found.values, expected.values, strict=True)


@pytest.mark.direct
@pytest.mark.parametrize("name", ["bounds", "name", "when"])
def test_rank_joins_the_chunks_of_its_dimension(name, monkeypatch):
    from scipy.stats import rankdata

    def rank(x, axis):
        return rankdata(np.unique(x, return_inverse=True)[1].reshape(x.shape), axis=axis)

    for module in (xr.core.variable, xr.core.dataset):  # which want bottleneck
        monkeypatch.setattr(module, "module_available", lambda *_: True)
    monkeypatch.setitem(sys.modules, "bottleneck", types.SimpleNamespace(rankdata=rank))
    x = model()[name][[3, 0, 6, 3, 5, 1]]
    found = x.chunk(4).rank("time")
    assert isinstance(found.data, da.Array)
    np.testing.assert_array_equal(found, rank(x.values, 0), strict=True)


@pytest.mark.direct
def test_the_chunks_of_numbers_count_for_a_dataset():
    ds = model()[["tas", "name", "code"]].chunk(3)
    ds["tas"] = ds.tas.chunk(2)
    assert ds.chunks == {"time": (2, 2, 2, 1)}
    found = ds.map_blocks(lambda part: part.tas * (part.code == "c"), template=ds.tas)
    xr.testing.assert_equal(found.compute(), model().tas * (model().code == "c"))


@pytest.mark.direct
def test_differences_of_dates_compute_nothing(tmp_path, monkeypatch):
    model().to_netcdf(tmp_path / "a.nc")
    dates = model().bounds
    own = dates.copy(data=da.from_array(Source(dates.values), 3, meta=np.ndarray))
    differences = (lambda x: x[:, 1] - x[:, 0], lambda x: x - x.min(), lambda x: dates - x)
    with xr.open_dataset(tmp_path / "a.nc", chunks=3) as ds:
        for x, dtype in ((dates.chunk(3), "m8[us]"), (ds.bounds, "m8[us]"), (own, object)):
            with monkeypatch.context() as patch:
                patch.setattr("tessera._graph.compute.evaluate", None)
                found = [work(x) for work in differences]
                assert (x - dates).dtype == "m8[us]"
            assert [one.dtype for one in found] == [dtype] * 3
            for work in differences:
                xr.testing.assert_equal(work(x).compute(), work(dates))


WRITES = {
    "netcdf3": lambda ds, path: ds.to_netcdf(path, format="NETCDF3_64BIT"),
    "scalar": lambda ds, path: ds.isel(time=2).to_netcdf(path),
    "uneven chunks": lambda ds, path: ds.isel(time=slice(1, None)).to_zarr(path, zarr_format=2),
    "template": lambda ds, path: ds.to_zarr(path, zarr_format=2, compute=not ds.chunks),
}


@pytest.mark.direct
@pytest.mark.parametrize("name", WRITES)
def test_times_and_strings_are_written_as_from_memory(name, tmp_path):
    ds, written = model().drop_vars("tas"), []
    for x in (ds.chunk(3), ds):
        WRITES[name](x, path := tmp_path / str(len(written)))
        engine = "zarr" if path.is_dir() else "netcdf4"
        written.append(xr.load_dataset(path, engine=engine, decode_times=False))
    xr.testing.assert_identical(*written)
