# SPDX-License-Identifier: Apache-2.0
"""The encodings of the results of `map_blocks`, which decide what a file of them holds.

The tests also run on Dask itself, which shows that the expectations are Dask's.
"""

import netCDF4
import numpy as np
import pandas as pd
import pytest
import xarray as xr

pytestmark = pytest.mark.any_dask


@pytest.fixture
def packed(tmp_path):
    variables = {"rain": ("t", [1.5, 40, 300, np.nan]), "count": ("t", np.arange(4, dtype="i4"))}
    encoding = {
        "rain": {"dtype": "i2", "scale_factor": 0.01, "_FillValue": -999},
        "count": {"zlib": True},
        "t": {"units": "hours since 1900-01-01"},
    }
    ds = xr.Dataset(variables, {"t": pd.date_range("2001", periods=4)})
    ds.to_netcdf(tmp_path / "in.nc", encoding=encoding, unlimited_dims="t")
    with xr.open_dataset(tmp_path / "in.nc", chunks={"t": 2}) as opened:
        yield opened


def tenfold(block):
    return block.assign(rain=block.rain.copy(data=block.rain.data * 10))


@pytest.mark.filterwarnings("ignore:The specified chunks")
def test_a_result_is_not_packed_like_its_input(packed, tmp_path):
    packed.map_blocks(tenfold).to_netcdf(tmp_path / "out.nc")
    with netCDF4.Dataset(tmp_path / "out.nc") as file:
        assert file["rain"][:].tolist() == [15, 400, 3000, None]
        assert file["t"].units.startswith("days since 2001")
        assert list(file.variables) == ["t", "rain", "count"]
        assert not file.dimensions["t"].isunlimited()
    assert packed.rain.encoding["scale_factor"] == 0.01


@pytest.mark.filterwarnings("ignore:The specified chunks")
def test_a_result_has_the_encodings_of_its_template(packed):
    made = packed.map_blocks(lambda block: block + 1, template=packed)
    assert made["count"].encoding["zlib"]
    assert made.rain.encoding["scale_factor"] == 0.01
    assert made.t.encoding["units"].startswith("hours since 1900")
