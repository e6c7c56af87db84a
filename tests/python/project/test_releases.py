# SPDX-License-Identifier: Apache-2.0
"""A short suite for new releases of xarray, NumPy, Dask, flox and zarr-python, in both modes."""

import importlib
import pickle
import shutil
import subprocess
import sys

import dask
import dask_signatures
import flox
import fsspec
import numpy as np
import pytest
import tessera
import tessera.array as da
import xarray as xr
import zarr
from places import Source
from release_work import CHUNKS, GROUPED, OTHER, weather
from tessera._serialize.secrets import for_cluster
from tessera.distributed import Client

pytestmark = [
    pytest.mark.any_dask,
    pytest.mark.filterwarnings("ignore", "error:Tessera is not compatible"),
]
LAZY = {"chunks": {}, "chunked_array_type": "tessera"}
NUMBERS = np.arange(60.0).reshape(6, 10)
WORDS = np.array(["a", "bcd", "", "ef"])
WRITERS = {"zarr": "to_zarr", "netcdf4": "to_netcdf"}


def lazy_weather():
    ds, sources = weather(), []
    for variable in (ds.variables["t"], ds.variables["n"]):
        sources.append(Source(variable.values))
        sources[-1].ndim = variable.ndim
        variable.data = da.from_array(sources[-1], tuple(CHUNKS.values()))
        sources[-1].reads.clear()
    return ds, sources


def check(work):
    ds, sources = lazy_weather()
    with xr.set_options(chunk_manager="tessera"):
        found = work(ds)
    assert [source.count for source in sources] == [0, 0]
    expected = work(weather())
    for name in getattr(expected, "data_vars", [None]):
        ours, theirs = (x if name is None else x[name] for x in (found, expected))
        assert isinstance(ours.data, da.Array)
        xr.testing.assert_allclose(ours := ours.compute(), theirs, rtol=1e-6, atol=1e-9)
        assert (ours.dtype, ours.attrs) == (theirs.dtype, theirs.attrs)


@pytest.mark.parametrize("use_flox", [False, True])
@pytest.mark.parametrize("name", GROUPED)
def test_grouped_work_is_lazy_and_right(name, use_flox):
    with xr.set_options(use_flox=use_flox):
        check(GROUPED[name])


@pytest.mark.parametrize("name", OTHER)
def test_other_work_is_lazy_and_right(name):
    check(OTHER[name])


def test_flox_keeps_every_nanosecond_of_times():
    times = np.array([1, 2**60 + 1, 3, 2**60 + 3], "M8[ns]")
    x = xr.DataArray(da.from_array(times, 3), {"group": ("x", [0, 1, 0, 1])}, "x")
    np.testing.assert_array_equal(x.groupby("group").max(), times[2:])


def test_flox_takes_arrays():
    labels, source = np.arange(10) % 3, Source(NUMBERS)
    x = da.from_array(source, 4)
    sums = flox.groupby_reduce(x, labels, func="sum")[0]
    scanned = flox.groupby_scan(x, labels, func="nancumsum")
    assert source.count == 0
    np.testing.assert_array_equal(sums, NUMBERS @ np.eye(3)[labels])
    np.testing.assert_array_equal(scanned[:, ::3], NUMBERS[:, ::3].cumsum(1))


@pytest.mark.parametrize("reader", ["own", "tessera"])
@pytest.mark.parametrize("engine", WRITERS)
def test_files_are_written_and_read_by_chunks(tmp_path, engine, reader):
    plain = weather().assign(name=("y", WORDS.astype(object)))
    packing = {"t": {"dtype": "i2", "scale_factor": 0.01, "_FillValue": -1}}
    write = getattr(plain.chunk(CHUNKS, chunked_array_type="tessera"), WRITERS[engine])
    write(tmp_path / "a", encoding=packing)
    expected = xr.load_dataset(tmp_path / "a", engine=engine)
    xr.testing.assert_allclose(expected, plain, atol=0.005)
    with xr.open_dataset(
        tmp_path / "a", engine=engine if reader == "own" else reader, **LAZY
    ) as ds:
        assert isinstance(ds.t.data, da.Array)
        xr.testing.assert_identical(ds.compute(), expected)


@pytest.mark.parametrize("engine", WRITERS)
def test_engine_opens_a_tree(tmp_path, engine):
    tree = xr.DataTree.from_dict({"a": weather(), "a/b": weather() * 2, "c": weather().isel(x=0)})
    getattr(tree, WRITERS[engine])(tmp_path / "tree")
    with xr.open_datatree(tmp_path / "tree", engine="tessera", **LAZY) as found:
        assert isinstance(found["a/b"].t.data, da.Array)
        xr.testing.assert_identical(found.compute(), tree)


@pytest.mark.parametrize("engine", WRITERS)
def test_deferred_write_happens_at_the_compute(tmp_path, engine):
    ds, sources = lazy_weather()
    later = getattr(ds, WRITERS[engine])(tmp_path / "a", compute=False)
    assert sources[0].count == 0
    tessera.compute(later, ds.t.sum())
    assert sources[0].count == ds.t.size
    xr.testing.assert_identical(xr.load_dataset(tmp_path / "a", engine=engine), weather())


def test_dask_performs_deferred_writes(tmp_path):
    ds, paths = lazy_weather()[0], [tmp_path / "0.nc", tmp_path / "1.nc"]
    halves = [ds.isel(time=slice(20)), ds.isel(time=slice(20, None))]
    dask.compute(ds.to_zarr(tmp_path / "a", compute=False))
    xr.save_mfdataset(halves, paths, compute=False).compute()
    xr.testing.assert_identical(xr.load_dataset(tmp_path / "a", engine="zarr"), weather())
    with xr.open_mfdataset(paths, parallel=True, **LAZY) as found:
        assert isinstance(found.t.data, da.Array)
        xr.testing.assert_identical(found.compute(), weather())


def test_deferred_write_closes_its_file_under_the_lock_of_netcdf(tmp_path, monkeypatch):
    later = lazy_weather()[0].to_netcdf(tmp_path / "a.nc", engine="netcdf4", compute=False)
    usual, held = xr.backends.NetCDF4DataStore.close, []

    def close(store, **options):
        held.append(xr.backends.locks.HDF5_LOCK.locked())
        usual(store, **options)

    monkeypatch.setattr(xr.backends.NetCDF4DataStore, "close", close)
    later.compute()
    assert held == [True, True, True]


def test_regions_and_appends_of_a_store(tmp_path):
    ds = weather().chunk(time=12, chunked_array_type="tessera")
    ds.isel(time=slice(24)).to_zarr(tmp_path / "a", compute=False)
    for start in (0, 12):
        region = {"time": slice(start, start + 12)}
        ds.isel(region).drop_vars(["x", "y"]).to_zarr(tmp_path / "a", region=region)
    ds.isel(time=slice(24, None)).to_zarr(tmp_path / "a", append_dim="time")
    xr.testing.assert_identical(xr.load_dataset(tmp_path / "a", engine="zarr"), weather())


SAVED = {
    "dataset": lambda ds, write, path: getattr(ds, write)(path, mode="w"),
    "array": lambda ds, write, path: getattr(ds.t, write)(path, mode="w"),
    "tree": lambda ds, write, path: getattr(xr.DataTree.from_dict({"inner": ds}), write)(
        path, mode="w"
    ),
    "several": lambda ds, write, path: xr.save_mfdataset([ds], [path]),
}


@pytest.mark.parametrize("reader", ["own", "tessera"])
@pytest.mark.parametrize(
    ("engine", "kind"), [(e, k) for e in WRITERS for k in SAVED if (e, k) != ("zarr", "several")]
)
def test_no_writer_saves_over_its_source(tmp_path, engine, kind, reader):
    getattr(weather(), WRITERS[engine])(path := tmp_path / "a")
    ds = xr.open_dataset(path, engine=engine if reader == "own" else reader, **LAZY)
    with ds, pytest.raises(PermissionError, match="has not yet been read"):
        SAVED[kind](ds + 1, WRITERS[engine], path)
    xr.testing.assert_identical(xr.load_dataset(path, engine=engine), weather())


def test_other_arrays_are_left_to_their_libraries(tmp_path):
    ds = weather().chunk(CHUNKS, chunked_array_type="dask")
    assert isinstance(ds.t.data, importlib.import_module("dask.array").Array)
    for work in (GROUPED["mean"], OTHER["rolling"], OTHER["ages"], OTHER["map_blocks"]):
        xr.testing.assert_allclose(work(ds).compute(), work(weather()))
    ds.to_zarr(tmp_path / "a", compute=False).compute()
    xr.testing.assert_identical(xr.load_dataset(tmp_path / "a", engine="zarr"), weather())


def test_arrays_and_calls_are_exchanged_with_dask():
    x, theirs = da.from_array(NUMBERS, 4), importlib.import_module("dask.array").ones(3, chunks=2)
    assert dask.compute(x.sum(), tessera.delayed(abs)(-2)) == (1770, 2)
    assert dask.delayed(abs)(tessera.delayed(int)(-2)).compute() == 2
    assert tessera.compute(x.max(), theirs.sum()) == (59, 3)


STORES = {
    "path": lambda path: str(path),
    "mapping": lambda path: {},
    "mapper": lambda path: fsspec.get_mapper(f"memory://{path}"),
    "url": lambda path: f"memory://{path}",
    "memory": lambda path: zarr.storage.MemoryStore(),
    "group": lambda path: zarr.open_group(str(path), mode="w"),
}


@pytest.mark.parametrize("data", [NUMBERS, WORDS], ids=["numbers", "words"])
@pytest.mark.parametrize("kind", STORES)
def test_stores_of_zarr_python_are_written_and_read(tmp_path, kind, data):
    store, x = STORES[kind](tmp_path / "a"), da.from_array(data, 3)
    x.to_zarr(store, "x", attributes={"units": "m"}, write_empty_chunks=True)
    x.to_zarr(store, "x", append_axis=0)
    found = da.from_zarr(store, "x")
    assert isinstance(found, da.Array) and da.open_store(store)["x"].attrs == {"units": "m"}
    np.testing.assert_array_equal(found, np.concatenate([data, data]))


def test_keys_of_a_url_stay_out_of_pickles_for_a_cluster(tmp_path):
    da.from_array(WORDS, 3).to_zarr(url := f"memory://{tmp_path}")
    array = da.open_store(url, storage_options={"token": "hidden word"})._source
    with for_cluster():
        assert b"hidden word" not in (data := pickle.dumps(array))
    assert pickle.loads(data)[:].tolist() == WORDS.tolist()


def test_zarr_python_reads_what_is_written_by_default(tmp_path):
    da.to_zarr_group(tmp_path / "a", attributes={"title": "both"})
    da.from_array(NUMBERS, 4).to_zarr(tmp_path / "a", "x")
    da.from_array(NUMBERS, 4).to_zarr(tmp_path / "b")
    np.testing.assert_array_equal(zarr.open_group(str(tmp_path / "a"), mode="r")["x"][:], NUMBERS)
    np.testing.assert_array_equal(zarr.open_array(str(tmp_path / "b"), mode="r")[:], NUMBERS)


@pytest.mark.parametrize("write", [da.to_zarr, lambda x, target: da.store(x, target, lock=False)])
def test_array_of_zarr_python_takes_chunks_that_share_its_own(tmp_path, write):
    target = zarr.zeros(NUMBERS.shape, chunks=(6, 10), dtype="f8", store=str(tmp_path / "a"))
    write(da.from_array(NUMBERS, 1), target)
    np.testing.assert_array_equal(target[:], NUMBERS)
    write(da.from_zarr(target, chunks=2)[::-1], target)
    np.testing.assert_array_equal(target[:], NUMBERS[::-1])


def test_numbers_in_format_3_need_no_reader_for_it(tmp_path):
    da.to_zarr_group(tmp_path / "a", zarr_format=3)
    da.from_array(NUMBERS, 4).to_zarr(tmp_path / "a", "v", dimension_names=["y", "x"])
    assert (tmp_path / "a/v/zarr.json").exists()
    np.testing.assert_array_equal(xr.load_dataset(tmp_path / "a", engine="tessera").v, NUMBERS)


def test_text_is_read_from_a_zip_file(tmp_path):
    xr.Dataset({"name": ("y", WORDS.astype(object))}).to_zarr(tmp_path / "a", zarr_format=2)
    packed = shutil.make_archive(tmp_path / "a", "zip", tmp_path / "a")
    assert da.from_zarr(packed, "name").compute().tolist() == WORDS.tolist()
    assert xr.load_dataset(packed, engine="tessera").name.values.tolist() == WORDS.tolist()


@pytest.mark.thorough
def test_work_on_a_cluster(tmp_path, cluster):
    with Client(cluster) as client:
        for work in (GROUPED["mean"], OTHER["map_blocks"], OTHER["fields of dates"]):
            check(work)
        lazy_weather()[0].to_zarr(tmp_path / "a", compute=False).compute()
        ds = xr.open_dataset(tmp_path / "a", engine="zarr", **LAZY)
        xr.testing.assert_identical(ds.compute(), weather())
        assert dask.delayed(sum)([dask.delayed(abs)(-1), 2]).compute(scheduler=client.get) == 3


IMPORTS = {
    "first": ["-c", "import tessera.array, xarray, flox.xarray; {}"],
    "last": ["-c", "import xarray, flox.xarray, tessera.array; {}"],
    "never": ["-c", "import xarray, flox.xarray; {}"],
    "served": ["-m", "tessera", "-c", "import flox.xarray, xarray; {}"],
}
SUMS = (
    "x = xarray.DataArray([1, 2, 4], {'x': [0, 1, 0]}, 'x'); "
    "y = x.chunk(2, chunked_array_type='tessera').groupby('x').sum(); "
    "print(y.chunks is not None, y.values, 'tessera' in xarray.backends.list_engines())"
)


@pytest.mark.thorough
@pytest.mark.parametrize("order", IMPORTS)
def test_process_gives_no_warning_in_any_order_of_imports(order):
    *words, code = IMPORTS[order]
    command = [sys.executable, *words, code.format(SUMS)]
    done = subprocess.run(command, capture_output=True, text=True, timeout=240, check=False)
    assert done.stdout == "True [5 2] True\n", done.stderr
    assert "Tessera" not in done.stderr


@pytest.mark.thorough
def test_processes_in_dask_mode_have_the_signatures_of_the_installed_dask():
    assert dask_signatures.compared() == []
