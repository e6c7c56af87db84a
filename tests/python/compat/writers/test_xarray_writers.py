# SPDX-License-Identifier: Apache-2.0
"""Appends that fail, files that are saved together, and loaded variables that are compressed."""

import os

import numpy as np
import pytest
import tessera
import tessera.array as da
import xarray as xr
from netcdf_readers import assert_same_file
from tessera import _core
from tessera._util import mode
from test_store_program import in_a_room  # noqa: F401
from test_xarray_to_netcdf import ENGINES, failing_while


def steps(values, first):
    return xr.Dataset({"v": ("t", values)}, {"t": first + np.arange(len(values))})


@pytest.mark.filterwarnings("ignore:Consolidated metadata")
@pytest.mark.parametrize("zarr_format", [2, 3])
@pytest.mark.parametrize("group", [None, "a/b"])
def test_a_failed_append_leaves_the_old_dataset(anywhere, zarr_format, group):
    old = steps(np.arange(12.0), 0).assign_attrs(title="old")
    options = {"zarr_format": zarr_format, "group": group}
    old.to_zarr("a.zarr", encoding={"v": {"chunks": (1,)}}, **options)
    new = steps(failing_while("broken"), 12).assign(extra=("x", [1, 2])).assign_attrs(title="new")
    with pytest.raises(ZeroDivisionError):
        new.to_zarr("a.zarr", append_dim="t", **options)
    for consolidated in True, False:
        found = xr.open_zarr("a.zarr", group, chunks=None, consolidated=consolidated)
        xr.testing.assert_identical(found, old)
    os.remove("broken")
    new.to_zarr("a.zarr", append_dim="t", **options)
    found = xr.open_zarr("a.zarr", group, chunks=None)
    xr.testing.assert_equal(found.v, xr.concat([old.v, new.v.compute()], "t"))


@ENGINES
@pytest.mark.parametrize("is_disabled", [False, True])
def test_save_mfdataset_reads_a_common_input_once(engine, is_disabled):
    values = np.random.default_rng(0).random((48, 100_000))
    np.save("in.npy", values)
    data = xr.Dataset({"v": (("t", "x"), da.from_npy("in.npy", chunks=(6, -1)))})
    calls, paths = [], [f"{i}.nc" for i in range(4)]

    def counted(block):
        calls.append(block.shape)
        return block

    data["v"] = data.v.copy(data=data.v.data.map_blocks(counted, meta=np.empty((0, 0))))
    parts = [(data - data.mean("t")).isel(t=[i]) for i in range(4)]
    with tessera.config.set({"optimization.disable": ["write-together"] * is_disabled}):
        xr.save_mfdataset(parts, paths, engine=engine)
    assert len(calls) == 8 * (4 if is_disabled else 1)
    for i, path in enumerate(paths):
        np.testing.assert_allclose(
            xr.load_dataset(path).v[0], values[i] - values.mean(0), atol=1e-12
        )


def test_save_mfdataset_changes_no_file_if_one_fails(anywhere):
    old, paths = steps(np.arange(12.0), 0), ["a.nc", "b.nc"]
    xr.save_mfdataset([old, old], paths)
    with pytest.raises(ZeroDivisionError):
        xr.save_mfdataset([steps(da.ones(12), 0), steps(failing_while("broken"), 0)], paths)
    assert all(xr.load_dataset(path).identical(old) for path in paths)
    assert sorted(os.listdir()) == [*paths, "broken"]


@ENGINES
@pytest.mark.parametrize("dtype", ["i2", "u4", "f4", "f8"])
@pytest.mark.thorough(both_modes=True)
def test_a_loaded_variable_is_compressed_by_the_engine(monkeypatch, engine, dtype):
    values = np.random.default_rng(0).integers(99, size=(601, 1003)).astype(dtype)
    encoding = {"zlib": True, "complevel": 1, "chunksizes": (250, 500)}
    data = xr.Dataset({"v": (("y", "x"), values.T[::-1], {"a": 1}, encoding), "w": ("z", [1, 2])})
    commits, commit = [], _core.filling_commit
    monkeypatch.setattr(_core, "filling_commit", lambda *args: commits.append(commit(*args)))
    data.to_netcdf("made.nc", engine=engine, unlimited_dims="y")
    with tessera.config.set({"optimization.disable": ["write-loaded"]}):
        data.to_netcdf("wanted.nc", engine=engine, unlimited_dims="y")
    assert len(commits) == (1 if mode.is_dask else 0)  # a direct import leaves it to xarray
    assert_same_file("made.nc", "wanted.nc")
