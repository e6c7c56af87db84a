# SPDX-License-Identifier: Apache-2.0
"""In Dask mode, functions and stores see Dask's chunks, and the engine computes in its own parts."""

import pickle

import dask
import dask.array as da
import numpy as np
import psutil
import pytest
import xarray as xr
import zarr
from distributed import Client, futures_of, wait
from numpy.testing import assert_allclose, assert_array_equal
from tessera._graph.layout.parts import build_parts, in_parts

pytestmark = pytest.mark.filterwarnings("ignore:Consolidated metadata")

VALUES = np.arange(12.0) ** 2
CHUNKS = ((4, 2, 2, 4),)


@pytest.fixture(scope="module", params=["embedded", "cluster"])
def client(request):
    if request.param == "embedded":
        yield None
        return
    with Client(
        n_workers=2, threads_per_worker=1, host="127.0.0.1", dashboard_address=None
    ) as made:
        yield made


def misaligned():
    return da.from_array(VALUES, 6) + da.zeros(12, chunks=4)


def lengths_seen(x):
    return tuple(x.map_blocks(lambda b: np.array([len(b)]), chunks=(1,), dtype=int).compute())


def anomaly(block):
    return block - block.mean("time")


def part_bytes(x):
    return np.prod(in_parts(x).chunksize) * x.itemsize


def test_a_broadcast_keeps_series_whole(client):
    ramp = np.arange(365.0)[:, None, None] + np.zeros((100, 100))
    series = xr.DataArray(ramp, dims=("time", "y", "x")).chunk()
    masked = xr.ones_like(series[0]).persist().broadcast_like(series) * series
    assert_allclose(masked.map_blocks(anomaly, template=masked)[:, 0, 0], np.arange(365) - 182)


def test_filling_short_gaps_keeps_series_whole(client):
    series = xr.DataArray([0, 1, 2, np.nan, 4, 5, 6, 7, 8], dims="time").chunk()
    filled = series.interpolate_na("time", limit=2)
    assert_allclose(filled.map_blocks(anomaly, template=filled), np.arange(9) - 4)


def test_an_array_of_32_megabytes_is_one_chunk(client):
    x = da.from_array(np.arange(4e6))
    assert lengths_seen(x) == (4 * 10**6,) and part_bytes(x) <= 2**24


def test_persisted_arrays_keep_their_chunks_and_parts(client):
    x = misaligned()
    held = [x.persist(), dask.persist([x])[0][0], xr.DataArray(x).persist().data]
    if client:
        held.append(client.persist(x))
        wait(held)
        assert all(map(futures_of, held))
    for one in held:
        assert (lengths_seen(one + 1),) == one.chunks == CHUNKS
        assert in_parts(one).chunks == ((6, 6),)
        assert_array_equal(one, VALUES)


def test_blocks_calls_pickles_and_stores_see_the_chunks(client):
    x, written = misaligned(), []

    class Target:
        shape = x.shape

        def __setitem__(self, key, block):
            written.append(len(block))

    x.store(Target())
    assert sorted(written) == sorted(CHUNKS[0])
    assert tuple(map(len, dask.compute(*x.to_delayed()))) == CHUNKS[0]
    assert lengths_seen(pickle.loads(pickle.dumps(x))) == CHUNKS[0]
    assert lengths_seen(x[x > 0]) == (3, 2, 2, 4)
    assert_array_equal(x.blocks[1], VALUES[4:6])


@pytest.mark.parametrize(
    "change",
    [
        lambda x: x.__setitem__(slice(3, 9), -1),
        lambda x: x.__setitem__([1, 7], -1),
        lambda x: x.__setitem__(x > 9, -1),
        lambda x: np.add(x, 1, out=x),
        lambda x: np.cumsum(x, axis=0, out=x),
    ],
)
def test_an_assignment_changes_chunks_and_parts_but_no_copy(change):
    x, expected = misaligned(), VALUES.copy()
    before = x.copy()
    change(x)
    change(expected)
    assert x.chunks == CHUNKS
    assert_array_equal(x, expected)
    assert_array_equal(np.concatenate(dask.compute(*x.to_delayed())), expected)
    assert_array_equal(before, VALUES)


def test_a_function_runs_once_for_readers_of_chunks_and_of_parts(client, tmp_path):
    def noted(block):
        with open(tmp_path / "calls", "a") as file:
            file.write("x")
        return block

    source = da.from_array(VALUES, 6).map_blocks(noted, meta=VALUES[:0])
    x = da.roll(source, 1)
    found = dask.compute(x.sum(), x.map_blocks(np.sort).sum())
    assert found == (VALUES.sum(),) * 2 and (tmp_path / "calls").read_text() == "xx"


@pytest.mark.parametrize("name", ["random", "normal", "exponential", "poisson"])
def test_seeded_numbers_are_those_of_the_direct_import(name):
    def draw():
        return getattr(da.random.default_rng(7), name)(size=(5000, 5000))

    assert draw().chunks == ((4096, 904),) * 2
    assert_array_equal(draw()[-1, -9:], build_parts(draw)[-1, -9:])


def test_automatic_chunks_of_files_are_read_in_parts(tmp_path):
    options = {"shape": (22000, 22000), "dtype": "f4", "chunks": (1100, 1100)}
    zarr.open_group(tmp_path).create_array("a", dimension_names=("y", "x"), **options)
    opened = xr.open_dataset(tmp_path, engine="zarr", chunks="auto", consolidated=False).a.data
    for x in (opened, da.from_zarr(tmp_path, "a", chunks="auto"), da.zeros(**options).rechunk()):
        assert x.chunks == ((5500,) * 4,) * 2 and part_bytes((x + 1).cumsum(0)) <= 2**24


def test_automatic_chunks_of_many_files_are_read_in_parts(tmp_path):
    values = np.arange(50.0)[:, None, None] + np.zeros((250, 400))
    for start in (0, 25):
        times = {"time": np.arange(start, start + 25)}
        a = xr.DataArray(values[start : start + 25], times, ("time", "y", "x"), "a")
        a.to_netcdf(tmp_path / f"{start}.nc", encoding={"a": {"chunksizes": (1, 250, 400)}})
    with xr.open_mfdataset(f"{tmp_path}/*.nc", chunks="auto") as ds:
        assert ds.a.chunks == ((25, 25), (250,), (400,)) and part_bytes(ds.a.data) <= 2**24
        assert_array_equal(ds.a.mean(("y", "x")), np.arange(50))


@pytest.mark.parametrize(
    "change",
    [lambda a: a.rolling(time=3).mean(), lambda a: a.diff("time"), lambda a: a[np.arange(21)]],
)
def test_irregular_results_can_be_written(client, change, tmp_path):
    a = xr.DataArray(np.arange(240.0).reshape(40, 6) ** 2, dims=("time", "x"), name="a")
    made, expected = change(a.chunk(time=10)), change(a)
    made.to_zarr(tmp_path / "new")
    made.to_zarr(tmp_path / "given", encoding={"a": {"chunks": (10, 6)}})
    made.to_netcdf(tmp_path / "a.nc")
    made.data.to_zarr(tmp_path / "bare")
    assert zarr.open_array(tmp_path / "new/a").chunks[1] == 6
    for name in ("new/a", "given/a", "bare"):
        assert_allclose(zarr.open_array(tmp_path / name)[:], expected)
    assert_allclose(xr.load_dataarray(tmp_path / "a.nc"), expected)


def test_a_rolling_mean_can_be_appended(tmp_path):
    a = xr.DataArray(np.arange(240.0).reshape(40, 6), dims=("time", "x"), name="a")
    a.chunk(time=10).to_zarr(tmp_path)
    a.chunk(time=10).rolling(time=3).mean().to_zarr(tmp_path, append_dim="time")
    assert_allclose(zarr.open_array(tmp_path / "a")[40:], a.rolling(time=3).mean())


def test_distinct_values_are_one_chunk():
    assert lengths_seen(da.unique(misaligned())) == (12,)


def test_an_operand_with_empty_chunks_is_broadcast():
    one = da.from_array(np.ones(1), ((0, 1, 0),))
    assert_array_equal(da.from_array(VALUES) + one, VALUES + 1)


def test_an_insertion_keeps_the_other_axes_whole():
    x = da.insert(da.zeros((3000, 1, 3000)), [0], 1.0, axis=1)
    assert x.chunks == ((3000,), (1, 1), (3000,))


def test_a_rechunk_does_not_splinter_thin_parts_and_a_write_explains_its_chunks(tmp_path):
    x = xr.DataArray(
        da.random.random((500, 64, 64), chunks=(1, -1, -1)), {"t": range(500)}, tuple("tyx")
    )
    series = x.interp(t=np.arange(0.5, 499)).data.rechunk({1: 4, 2: 4})
    assert series.chunksize == (499, 4, 4)
    assert "(1, 4, 4)" not in series.explain()
    assert "(499, 4, 4)" in series.to_zarr(tmp_path / "out", compute=False).explain()


def test_a_long_window_does_not_splinter_maps():
    x = xr.DataArray(da.ones((1000, 200, 256), chunks=(1, -1, -1)), dims=tuple("tyx"))
    with xr.set_options(use_bottleneck=False):
        assert x.rolling(t=365).std().chunks == x.chunks
        assert x.rolling(t=365).mean().chunks[1:] == x.chunks[1:]


@pytest.mark.parametrize("take", [lambda x, order: x[order], lambda x, order: da.take(x, order)])
def test_reordered_chunks_are_not_shuffled_for_the_next_operation(client, take):
    x = da.arange(400 * 128 * 128).reshape(400, 128, 128).rechunk((10, -1, -1)).persist()
    order = np.random.default_rng(0).permutation(np.arange(-400, 0).reshape(40, 10)).ravel()
    taken = take(x, order)
    assert taken.chunks == in_parts(taken).chunks == x.chunks
    assert_array_equal(taken.max(2), x.compute().max(2)[order])


def test_grouped_scans_gaps_and_nearest_labels_of_maps(client):
    values = np.random.default_rng(0).random((200, 100, 100))
    values[values < 0.1] = np.nan
    steps = np.arange(200)
    eager = xr.DataArray(values, {"t": steps, "group": ("t", steps // 9 % 5)}, tuple("tyx"), "v")
    lazy = eager.copy(data=da.from_array(values, (1, -1, -1)))
    for build in (
        lambda x: x.groupby("group").cumsum(),
        lambda x: x.rolling(t=30, min_periods=27).mean(),
        lambda x: x.interp(t=steps * 1.25, method="nearest"),
    ):
        assert_allclose(build(lazy).compute().isel(y=7), build(eager.isel(y=7)), atol=1e-9)


def test_the_days_of_a_long_series_are_not_one_chunk():
    hours = {"time": xr.date_range("2001-01-01", periods=24 * 700, freq="h")}
    x = xr.DataArray(da.ones((24 * 700, 200, 256), chunks=(1, -1, -1)), hours, ("time", "y", "x"))
    assert x.resample(time="D").mean().chunks[0] == (1,) * 700


@pytest.mark.parametrize("chunks", [(-1, -1, 1), (-1, 3, 7)])
def test_thin_parts_are_written_to_netcdf_in_long_runs(chunks, tmp_path):
    values = np.random.default_rng(0).random((61, 50, 101))
    before = psutil.Process().io_counters().write_chars
    xr.DataArray(da.from_array(values, chunks).cumsum(0)).to_netcdf(tmp_path / "a.nc")
    assert psutil.Process().io_counters().write_chars - before < 4 * values.nbytes
    assert_allclose(xr.load_dataarray(tmp_path / "a.nc"), values.cumsum(0))
