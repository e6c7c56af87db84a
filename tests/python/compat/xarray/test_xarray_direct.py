# SPDX-License-Identifier: Apache-2.0
"""With a direct import, calls of xarray that rely on the chunks or on the class of Dask's arrays."""

import numpy as np
import pandas as pd
import pytest
import tessera.array as da
import xarray as xr

pytestmark = pytest.mark.direct

SELECTIONS = {
    "drop_isel": lambda ds: ds.drop_isel(time=[1]),
    "dropna": lambda ds: ds.dropna("time"),
    "two lists": lambda ds: ds.isel(time=[0, 1, 2, 5, 8, 9, 10, 11], x=[0, 2, 3, 4]),
    "list and integer": lambda ds: ds.isel(time=3, x=[1, 2, 3]),
    "repeats": lambda ds: ds.isel(time=[11, 0, 0, 7, 7, 7, 2]),
    "reindex": lambda ds: ds.reindex(time=[0, 3, 4, 5, 6, 7, 9]),
    "reindex with gaps": lambda ds: ds[["a"]].reindex(time=[-1, 0, 4, 5, 6, 7, 9, 20]),
    "condition": lambda ds: ds.sel(time=ds.time % 5 > 0),
}


def dataset(manager):
    numbers = np.arange(60).reshape(12, 5)
    arrays = {
        "a": np.where(numbers == 7, np.nan, numbers),
        "b": numbers.astype("i2"),
        "t": numbers.astype("M8[D]").astype("M8[ns]"),
        "s": numbers.astype("U2"),
    }
    ds = xr.Dataset({name: (("time", "x"), x) for name, x in arrays.items()}, {"time": range(12)})
    return ds.chunk(time=4, x=2, chunked_array_type=manager)


@pytest.mark.parametrize("name", SELECTIONS)
def test_a_selection_can_be_saved_to_zarr(name, tmp_path, anywhere):
    ours = SELECTIONS[name](dataset("tessera"))
    theirs = SELECTIONS[name](dataset("dask"))
    assert isinstance(ours.a.data, da.Array)
    ours.to_zarr(tmp_path / "out", zarr_format=2)
    xr.testing.assert_equal(xr.open_zarr(tmp_path / "out", chunks=None), theirs.compute())


@pytest.mark.parametrize("default", ["dask", "tessera"])
@pytest.mark.parametrize("names", ["a", ["a", "b", "t"]])
def test_to_dask_dataframe(anywhere, names, default):
    ours = dataset("tessera")
    with xr.set_options(chunk_manager=default):
        frame = ours[names].to_dask_dataframe()
    expected = dataset("dask")[names].to_dask_dataframe()
    pd.testing.assert_frame_equal(frame.compute(), expected.compute())
    assert isinstance(ours.a.data, da.Array)
