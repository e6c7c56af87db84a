# SPDX-License-Identifier: Apache-2.0
"""Times, strings, masks and stored variables in xarray have the values that NumPy's have."""

import os
import threading
from importlib.util import find_spec

import numpy as np
import pytest
import tessera
import tessera.array as da
import xarray as xr
from tessera import _core
from tessera._compat.xarray import readers
from tessera._util import mode
from tessera.distributed import Client
from tessera.xarray import TesseraManager

pytestmark = pytest.mark.filterwarnings(
    "ignore:Consolidated metadata", "ignore:The data type", "ignore:The specified chunks"
)

TIMES = np.array(["2001-01-01", "NaT", "2001-03-05T12"], "M8[ns]")
RECORDS = xr.Dataset(
    {"word": ("x", ["ab", "cß d", "e"]), "when": ("x", TIMES), "n": ("x", [3, 1, 2])},
    {"x": [0, 1, 2]},
)
WORK = {
    "upper": lambda ds: ds.word.str.upper(),
    "pattern": lambda ds: ds.word.str.replace("a", "xyz"),
    "add": lambda ds: ds.word + "!",
    "reindex": lambda ds: ds.reindex(x=[0, 5]),
    "where": lambda ds: ds.where(ds.n > 1),
    "concat": lambda ds: xr.concat([ds.word, ds.word.astype(object)], "x"),
    "equals": lambda ds: xr.DataArray(ds.word.equals(RECORDS.word.astype(object))),
    "first": lambda ds: ds.groupby(ds.x // 2).first(),
    "year": lambda ds: ds.when.dt.year,
    "strftime": lambda ds: ds.when.dt.strftime("%Y"),
    "date": lambda ds: ds.when[::2].dt.date,
    "blocks": lambda ds: ds.map_blocks(lambda part: part.assign(n=-part.n)),
    "object blocks": lambda ds: ds.map_blocks(lambda part: part.assign(n=part.n.astype(object))),
    "label": lambda ds: (
        ds.n.expand_dims(y=2, z=2).assign_coords(x=np.array(list("abc"), object)).idxmax("x")
    ),
    "full_like": lambda ds: xr.full_like(ds[["n"]], np.nan),
}


@pytest.fixture(autouse=True)
def _manager():
    with xr.set_options(chunk_manager="tessera"):
        yield


def runs_no_python(x):
    return not any(hasattr(one, "kernel") for one in _core.lenders(x.session, (x,)))


@pytest.mark.sample(5)
@pytest.mark.filterwarnings("ignore:invalid value")
@pytest.mark.parametrize("name", WORK)
def test_times_and_strings(name):
    xr.testing.assert_equal(WORK[name](RECORDS.chunk(2)).compute(), WORK[name](RECORDS))


def test_vectorized_function_returns_whole_strings():
    made = da.apply_gufunc(str, "()->()", da.arange(9, 12), output_dtypes="U2", vectorize=True)
    assert made.compute().tolist() == ["9", "10", "11"]


def test_backend_may_give_its_dtype_as_a_class():
    class Counting(xr.backends.BackendArray):
        shape, dtype = (5,), np.int64

        def __getitem__(self, key):
            return np.arange(5)[key.tuple]

    x = xr.Variable("x", xr.core.indexing.LazilyIndexedArray(Counting())).chunk(2)
    assert x.chunks == ((2, 2, 1),) and x.sum() == 10


def test_mask_becomes_nan():
    x = xr.DataArray(da.ma.masked_array(da.arange(3, chunks=2), [0, 1, 0]))
    np.testing.assert_array_equal(x, [0, np.nan, 2])


@pytest.mark.sample(2)
@pytest.mark.parametrize(
    "encoding",
    [
        {},
        {"units": "hours since 2001-01-01"},
        {"units": "hours since 2001-01-01", "dtype": "i2", "_FillValue": -1},
    ],
)
def test_times_are_written_and_read_lazily(tmp_path, encoding, anywhere):
    RECORDS.chunk(2).to_netcdf(tmp_path / "a.nc", encoding={"when": encoding})
    with xr.open_dataset(tmp_path / "a.nc", chunks={"x": 2}) as found:
        assert isinstance(found.when.data, da.Array)
        xr.testing.assert_equal(found.compute(), RECORDS)


def packed():
    values = np.random.default_rng(4).normal(0, 9, (7, 5))
    values[2, 3] = np.nan
    names = {"plain": values, "packed": values, "single": abs(values), "flag": values > 0}
    ds = xr.Dataset({name: (("y", "x"), data) for name, data in names.items()})
    ds.packed.encoding = {"dtype": "i2", "scale_factor": 0.01, "add_offset": 3.0, "_FillValue": -9}
    ds.single.encoding = {"dtype": "i1", "scale_factor": np.float32(0.5), "_FillValue": -1}
    return ds


@pytest.mark.parametrize(
    ("engine", "options"),
    [
        ("zarr", {"zarr_format": 2}),
        ("zarr", {"group": "a/b"}),
        ("netcdf4", {"group": "a/b"}),
        ("netcdf4", {"format": "NETCDF3_64BIT"}),
        ("h5netcdf", {}),
    ],
)
def test_stored_numbers_are_read_without_python(tmp_path, engine, options, monkeypatch):
    monkeypatch.setattr(readers, "LOCAL_BYTES_MIN", 0)
    monkeypatch.setattr(readers, "WRITABLE_BYTES_MAX", 0)
    path = tmp_path / "data"
    if engine == "zarr":
        packed().to_zarr(path, **options)
    else:
        packed().to_netcdf(path, engine=engine, **options)
    opening = {"engine": engine, "group": options.get("group")}
    with xr.open_dataset(path, chunks={"y": 3}, **opening) as found:
        assert all(runs_no_python(one.data) for one in found.values())
        with xr.open_dataset(path, chunks={"y": 3}, **opening) as again:
            assert again.packed.data.name == found.packed.data.name != found.plain.data.name
        loaded = found.compute()
    expected = xr.load_dataset(path, **opening)
    xr.testing.assert_identical(loaded, expected)
    assert loaded.dtypes == expected.dtypes


def test_closed_file_can_be_changed_while_its_arrays_live(tmp_path):
    packed().to_netcdf(tmp_path / "a.nc")
    with xr.open_dataset(tmp_path / "a.nc", chunks={}) as found:
        total = found.plain.sum().compute()
    total.rename("total").to_netcdf(tmp_path / "a.nc", mode="a")
    assert xr.load_dataset(tmp_path / "a.nc").total == total
    np.testing.assert_array_equal(found.plain, packed().plain)


def test_variable_is_appended_to_the_file_that_it_is_computed_from(tmp_path):
    RECORDS[["n"]].to_netcdf(tmp_path / "a.nc")
    with xr.open_dataset(tmp_path / "a.nc", chunks={"x": 2}) as ds:
        twice = (ds.n * 2).rename("twice")
    twice.to_netcdf(tmp_path / "a.nc", mode="a")
    np.testing.assert_array_equal(xr.load_dataset(tmp_path / "a.nc").twice, [6, 2, 4])


def test_array_with_units_is_computed_inside_them():
    class Quantity:
        magnitude = None

        def __init__(self, magnitude, units):
            self.magnitude, self.units = magnitude, units

    manager, lazy = TesseraManager(), Quantity(np.arange(3), "m")
    lazy = manager.from_array(lazy, 2)
    (found,) = manager.compute(lazy)
    assert manager.is_chunked_array(lazy) and not manager.is_chunked_array(found)
    assert (found.magnitude.tolist(), found.units) == ([0, 1, 2], "m")


@pytest.mark.parametrize("saving", [{}, {"encoding": {"v": {"zlib": True}}}, {"engine": "scipy"}])
def test_large_variable_survives_an_append_but_no_other_write(tmp_path, saving):
    values = xr.DataArray(np.arange(2**19) % 7.0, name="v")
    values.to_netcdf(tmp_path / "a.nc", **saving)
    with xr.open_dataset(tmp_path / "a.nc", chunks={}) as found:
        assert runs_no_python(found.v.data)
        (found.v + 1).rename("more").to_netcdf(tmp_path / "a.nc", mode="a")
        xr.testing.assert_equal(found.v.compute(), values)
    with xr.open_dataset(tmp_path / "a.nc", chunks={}) as found:
        xr.testing.assert_equal(found.more.compute(), values + 1)
    (-values).to_netcdf(tmp_path / "a.nc", mode="a")
    with pytest.raises(ValueError, match="has changed"):
        found.v.max().compute()


def test_many_files_are_opened_in_parallel_and_saved(tmp_path, anywhere):
    ds = packed()[["plain"]].assign_coords(y=np.arange(7)).chunk(y=2)
    paths = [tmp_path / f"{i}.nc" for i in range(2)]
    xr.save_mfdataset([ds.isel(y=slice(4)), ds.isel(y=slice(4, 7))], paths, compute=False).compute()
    with xr.open_mfdataset(paths, parallel=True, preprocess=lambda part: part * 2) as found:
        assert isinstance(found.plain.data, da.Array)
        xr.testing.assert_equal(found.compute(), ds.compute() * 2)


@pytest.mark.parametrize("engine", [None, "h5netcdf"])
def test_preprocess_runs_on_several_files_at_once(tmp_path, engine):
    for i in range(2):
        xr.Dataset({"v": ("y", [i])}, {"y": [i]}).to_netcdf(tmp_path / f"{i}.nc")
    both = threading.Barrier(2, timeout=60)

    def meet(part):
        both.wait()
        return part + 1

    options = {"parallel": True, "engine": engine}
    with (
        tessera.config.set(num_workers=2),
        xr.open_mfdataset(f"{tmp_path}/*.nc", preprocess=meet, **options) as found,
    ):
        assert found.v.chunks and found.v.values.tolist() == [1, 2]
    (tmp_path / "2.nc").write_text("no dataset")
    with xr.open_mfdataset(f"{tmp_path}/*.nc", errors="ignore", **options) as found:
        assert found.v.values.tolist() == [0, 1]


def test_nat_that_is_found_at_the_compute_becomes_nan(anywhere):
    when = RECORDS.when.chunk(2).persist()
    found = tessera.compute(when.dt.year + 1, when[::2].dt.year)
    for ours, theirs in zip(
        found, (RECORDS.when.dt.year + 1, RECORDS.when[::2].dt.year), strict=True
    ):
        np.testing.assert_array_equal(ours.values, theirs.values, strict=True)
    np.testing.assert_array_equal(when.dt.year.persist(), RECORDS.when.dt.year, strict=True)


@pytest.mark.direct
def test_map_blocks_raises_the_error_of_xarray_if_it_needs_a_template():
    errors = []
    for manager in ("dask", "tessera") if find_spec("dask") else ("tessera",):
        with pytest.raises(Exception, match="template") as caught:
            RECORDS.n.chunk(2, chunked_array_type=manager).map_blocks(lambda part: part[1])
        errors.append((caught.type, str(caught.value)))
    assert errors[0][0] is Exception
    assert errors[0] == errors[-1]


def test_map_blocks_runs_on_the_workers_with_a_small_plan(anywhere):
    def pid(block):
        assert isinstance(block.data, np.ndarray)
        return block * 0 + os.getpid()

    made = xr.DataArray(da.ones((40, 3), chunks=(2, 3))).map_blocks(pid)
    assert len(made.data.explain().splitlines()) < 6
    assert (made.values == os.getpid()).any() == (anywhere == "embedded")


def test_map_blocks_of_very_many_variables():
    ds = xr.Dataset({f"v{i}": ("x", np.arange(4.0) * i) for i in range(18)})
    found = ds.chunk(2).map_blocks(lambda block: block - block.mean())
    np.testing.assert_array_equal(found.v2, [-1, 1, -1, 1])


@pytest.mark.direct
def test_workers_that_refuse_pickles_leave_python_steps_to_the_client(cluster):
    with Client(cluster, allow_pickle=False):
        ds = RECORDS.chunk(2)
        assert ds.when.chunks is None and ds.n.chunks
        assert ds.n.weighted(ds.n).mean() == 14 / 6
        np.testing.assert_allclose(ds.n.polyfit("x", 1).polyfit_coefficients, [-0.5, 2.5])
        np.testing.assert_array_equal(ds.n.map_blocks(lambda block: block * 2), [6, 2, 4])


@pytest.mark.parametrize("dtype", ["f2", "f4", "c8"])
@pytest.mark.parametrize("labels", ["i8", "f4"])
@pytest.mark.parametrize(
    ("method", "dims"), [("linear", "x"), ("linear", "xy"), ("nearest", "x"), ("cubic", "x")]
)
def test_interp_has_the_dtype_that_it_has_in_memory(dtype, labels, method, dims):
    coords = {"x": np.arange(5, dtype=labels), "y": np.arange(4, dtype=labels)}
    x = xr.DataArray((np.arange(20).reshape(5, 4) ** 2 / 7).astype(dtype), coords)
    points = dict.fromkeys(dims, np.float32([0.3, 2.6]))
    found = x.chunk(3, chunked_array_type="tessera").interp(points, method)
    expected = x.interp(points, method)
    assert found.dtype == (dtype if mode.is_dask else expected.dtype)
    assert found.values.dtype == expected.dtype
    np.testing.assert_allclose(found, expected, 4 * np.finfo(dtype).eps)  # SciPy's formula varies


@pytest.mark.parametrize("dtype", ["i1", "u2", "i4", "bool"])
@pytest.mark.parametrize("name", ["min", "max", "sum", "mean"])
def test_rolling_integers_have_the_dtype_that_xarray_gives(dtype, name):
    plain = xr.DataArray((np.arange(12) % 5).astype(dtype), dims="t")
    for least in (None, 2):
        with xr.set_options(use_bottleneck=False):
            wanted = getattr(plain.rolling(t=3, min_periods=least), name)()
        lazy = plain.chunk(t=4, chunked_array_type="tessera").rolling(t=3, min_periods=least)
        found = getattr(lazy, name)().compute()
        xr.testing.assert_allclose(found, wanted)
        assert found.dtype == wanted.dtype


def test_a_function_on_blocks_may_turn_the_times_of_its_template_into_durations():
    times = xr.DataArray(TIMES[::2], dims="t")
    lazy = times.chunk()
    made = lazy.map_blocks(lambda block: block - block.mean("t"), template=lazy)
    xr.testing.assert_identical(made.compute(), times - times.mean("t"))


@pytest.mark.parametrize("uses_numbagg", [True, False])
def test_a_median_is_float64_where_numbagg_would_compute_it(monkeypatch, uses_numbagg):
    from tessera._compat.xarray import patches

    monkeypatch.setattr(patches, "module_available", lambda name: True)
    values = np.array([[1, 1 + 2**-23, np.nan]], "f4")
    with xr.set_options(use_numbagg=uses_numbagg):
        found = xr.DataArray(da.from_array(values, 2)).median("dim_1").values
    expected = np.nanmedian(values.astype("f8" if uses_numbagg else "f4"), 1)
    np.testing.assert_array_equal(found, expected, strict=True)
