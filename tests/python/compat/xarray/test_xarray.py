# SPDX-License-Identifier: Apache-2.0
"""Usual work in xarray gives on Tessera's arrays what it gives on NumPy's, and stays lazy.

With XARRAY_PEER=dask in the environment, Dask's arrays take the place of NumPy's.
"""

import os
import subprocess
import sys

import chunk_functions
import numpy as np
import pytest
import tessera
import tessera.array as da
import xarray as xr
from tessera import _core
from tessera._util import policy

CHUNKS = {"time": 25, "lat": 3}
PEER = os.environ.get("XARRAY_PEER")


def weather():
    rng = np.random.default_rng(1)
    warmth = rng.normal(280, 9, (72, 4, 6))
    warmth[rng.random(warmth.shape) < 0.1] = np.nan
    time = np.datetime64("2001-01-01", "ns") + np.arange(72) * np.timedelta64(10, "D")
    axes = {"time": time, "lat": np.linspace(-60, 60, 4), "lon": np.arange(6) * 60.0}
    rain = rng.integers(0, 50, warmth.shape, "int32")
    return xr.Dataset({"warmth": ([*axes], warmth), "rain": ([*axes], rain)}, axes)


def spread(ds):
    return xr.apply_ufunc(
        np.ptp, ds, input_core_dims=[["lon"]], kwargs={"axis": -1}, dask="parallelized"
    )


WORK = {
    "arithmetic": lambda ds: np.sqrt(abs(ds - ds.mean("time"))) / ds.std("time") * ds.lat,
    "anomaly": lambda ds: ds.groupby("time.month") - ds.groupby("time.month").mean(),
    "first": lambda ds: ds.groupby("time.season").first(),
    "bins": lambda ds: ds.groupby_bins("lon", 2).sum(),
    "resample": lambda ds: ds.resample(time="QS").max(),
    "rolling": lambda ds: ds.rolling(time=5, center=True, min_periods=2).mean(),
    "rolling twice": lambda ds: ds.rolling(time=3, lon=2).std(),
    "coarsen": lambda ds: ds.coarsen(time=7, lon=2, boundary="pad").mean(),
    "weighted": lambda ds: ds.weighted(np.cos(np.deg2rad(ds.lat))).mean(("lat", "lon")),
    "apply_ufunc": spread,
    "select": lambda ds: ds.sel(time="2002").isel(lon=[4, 0], lat=[2, 1]).sortby("lon"),
    "points": lambda ds: ds.isel(lat=xr.Variable("p", [0, 3]), lon=xr.Variable("p", [5, 1])),
    "where": lambda ds: ds.where(ds.rain > 9).fillna(0).clip(1, 285).round(1),
    "join": lambda ds: xr.concat([ds, ds.shift(time=1), ds.roll(lon=2)], "run").diff("lat"),
    "stack": lambda ds: ds.stack(place=("lat", "lon")).cumsum("time").unstack(),
    "reindex": lambda ds: ds.reindex(lon=[0.0, 30.0, 60.0]),
    "correlation": lambda ds: xr.corr(ds.warmth, ds.rain, "time").to_dataset(name="r"),
    "quantile": lambda ds: ds.quantile([0.1, 0.9], "lon") - ds.median("lon"),
    "calculus": lambda ds: ds.differentiate("lon").integrate("lat"),
    "like": lambda ds: xr.ones_like(ds) + ds.count("time") + ds.isin([1, 2]),
}


@pytest.mark.parametrize("name", WORK)
def test_work_is_lazy_and_gives_the_same(name, monkeypatch):
    ds = weather().chunk(CHUNKS, chunked_array_type="tessera")
    with monkeypatch.context() as patch, xr.set_options(chunk_manager="tessera"):
        patch.delattr(_core, "compute")
        found = WORK[name](ds)
    assert all(isinstance(variable.data, da.Array) for variable in found.values())
    other = weather().chunk(CHUNKS, chunked_array_type=PEER) if PEER else weather()
    xr.testing.assert_allclose(found.compute(), WORK[name](other).compute(), rtol=1e-9)


@pytest.mark.filterwarnings("ignore:Consolidated metadata", "ignore:The data type")
@pytest.mark.parametrize(("engine", "write"), [("zarr", "to_zarr"), ("netcdf4", "to_netcdf")])
def test_files_are_read_and_written_by_chunks(tmp_path, engine, write):
    plain = weather().assign(end=lambda ds: ds.time + np.timedelta64(1, "D"), station="north")
    packing = {"warmth": {"dtype": "int16", "scale_factor": 0.01, "_FillValue": -1}}
    chunked = plain.chunk(CHUNKS, chunked_array_type="tessera")
    getattr(chunked, write)(tmp_path / "in", encoding=packing)
    with xr.open_dataset(
        tmp_path / "in", engine=engine, chunks={}, chunked_array_type="tessera"
    ) as ds:
        assert isinstance(ds.warmth.data, da.Array)
        assert ("dask.array" if policy.prints_dask_name else "tessera.Array") in repr(ds)
        assert engine != "zarr" or ds.rain.chunks == chunked.rain.chunks
        getattr(ds.assign(rain=2 * ds.rain.persist()), write)(tmp_path / "out")
    with xr.open_dataset(tmp_path / "out", engine=engine) as ds:
        xr.testing.assert_allclose(ds, plain.assign(rain=2 * plain.rain), atol=0.005)


@pytest.mark.filterwarnings("ignore:Consolidated metadata")
def test_deferred_writes_happen_in_one_plan(tmp_path, anywhere):
    noise = da.zeros((5, 4), chunks=(2, 3)).map_blocks(chunk_functions.noise, dtype=float)
    ds = xr.Dataset({"t": (("y", "x"), noise)})
    writes = [
        ds.to_zarr(tmp_path / "a.zarr", compute=False),
        (-ds).to_netcdf(tmp_path / "a.nc", compute=False),
        xr.DataTree.from_dict({"inner": ds}).to_zarr(tmp_path / "tree.zarr", compute=False),
    ]
    assert xr.load_dataset(tmp_path / "a.zarr", engine="zarr").t.isnull().all()
    want, _ = tessera.compute(ds, writes)
    xr.testing.assert_equal(xr.load_dataset(tmp_path / "a.zarr", engine="zarr"), want)
    xr.testing.assert_equal(xr.load_dataset(tmp_path / "a.nc"), -want)
    xr.testing.assert_equal(xr.open_zarr(tmp_path / "tree.zarr", group="inner", chunks=None), want)


@pytest.mark.filterwarnings("ignore:Consolidated metadata")
def test_a_store_is_appended_to_and_rewritten_from_itself(tmp_path):
    ds, path = xr.Dataset({"t": ("x", np.arange(20.0))}), tmp_path / "a.zarr"
    ds.chunk(3, chunked_array_type="tessera").to_zarr(path)
    ds.chunk(4, chunked_array_type="tessera").to_zarr(path, append_dim="x", align_chunks=True)
    stored = xr.open_zarr(path, chunked_array_type="tessera")
    stored.isel(x=slice(None, None, -1)).chunk(3).to_zarr(path, mode="r+")
    with pytest.raises(PermissionError, match="not yet been read"):
        stored.to_zarr(path, mode="w")
    np.testing.assert_array_equal(xr.open_zarr(path, chunks=None).t, np.tile(ds.t, 2)[::-1])


def test_compute_and_persist_reach_into_objects_of_xarray(anywhere):
    plain = weather().assign_coords(height=lambda ds: ds.rain.variable[0])
    ds = plain.chunk(CHUNKS, chunked_array_type="tessera")
    tree = xr.DataTree.from_dict({"inner": ds})
    given = [ds, ds.warmth, ds.rain.variable, tree, ds.rain.sum()]
    wanted = [plain, plain.warmth, plain.rain.variable, xr.DataTree.from_dict({"inner": plain})]
    kept = tessera.persist(*given)
    assert isinstance(kept[0].height.data, da.Array) and isinstance(ds.rain.data, da.Array)
    for found, want in zip(tessera.compute(*kept), [*wanted, plain.rain.sum()], strict=True):
        assert not found.chunksizes or not any(found.chunksizes.values())
        xr.testing.assert_identical(found, want)
    assert tessera.delayed(lambda one: type(one.rain.data))(ds).compute() is np.ndarray


def test_map_blocks_calls_the_function_once_for_each_block_in_memory():
    seen = []

    def centred(block, scale):
        seen.append((type(block.rain.data), block.sizes["time"]))
        return (block - block.mean("time")) * scale

    plain = weather()
    made = xr.map_blocks(centred, plain.chunk(time=25, chunked_array_type="tessera"), args=[2])
    seen.clear()
    found = made.compute()
    assert sorted(seen) == [(np.ndarray, 22), (np.ndarray, 25), (np.ndarray, 25)]
    blocks = [centred(plain.isel(time=slice(i, i + 25)), 2) for i in (0, 25, 50)]
    xr.testing.assert_allclose(found, xr.concat(blocks, "time"))
    with pytest.raises(ValueError, match="the template says"):
        made.map_blocks(lambda block: block.isel(time=[0]), template=made).compute()


@pytest.mark.thorough
def test_xarray_may_be_imported_after_tessera():
    program = (
        "import tessera.array as da; x = da.arange(4, chunks=2); import xarray as xr;"
        "print(xr.DataArray(x).map_blocks(lambda block: block - block.sum()).values)"
    )
    assert subprocess.check_output([sys.executable, "-c", program]) == b"[-1  0 -3 -2]\n"


@pytest.mark.filterwarnings("ignore:Consolidated metadata")
def test_a_store_is_not_emptied_while_it_is_a_source(tmp_path):
    want, path = xr.Dataset({"t": ("x", np.arange(6.0))}), tmp_path / "a.zarr"
    want.to_zarr(path)
    direct = xr.Dataset({"t": ("x", da.from_zarr(path, "t"))})
    for ds in (direct, xr.open_dataset(path, engine="tessera")):
        for obj, target in [(ds, path), (ds, f"file://{path}"), (xr.DataTree(ds), path)]:
            with pytest.raises(PermissionError, match="not yet been read"):
                obj.to_zarr(target, mode="w")
    (direct + 1).persist().to_zarr(path, mode="w")
    xr.testing.assert_equal(xr.open_zarr(path, chunks=None), want + 1)


def test_a_template_of_integers_takes_floats(anywhere):
    x = xr.DataArray(da.arange(4, chunks=3))
    np.testing.assert_array_equal(x.map_blocks(lambda b: b / 2, template=x), np.arange(4) / 2)
