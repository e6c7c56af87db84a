# SPDX-License-Identifier: Apache-2.0
"""A deferred `to_netcdf` closes its file in the process that has opened it."""

import pytest
import xarray as xr


@pytest.mark.parametrize("engine", ["scipy", "netcdf4", "h5netcdf"])
def test_a_write_may_have_nothing_left_to_compute(anywhere, tmp_path, engine):
    path, dataset = tmp_path / "a.nc", xr.Dataset({"a": ("x", [1.5, 2]), "b": ("x", ["abc", "d"])})
    dataset[["a"]].to_netcdf(path, engine=engine, compute=False).compute()
    dataset[["b"]].chunk(1).to_netcdf(path, "a", engine=engine, compute=False).compute()
    xr.testing.assert_equal(xr.load_dataset(path, engine=engine), dataset)
