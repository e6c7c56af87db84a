# SPDX-License-Identifier: Apache-2.0
"""An encoding stores what xarray stores in memory, or raises if that would be another value."""

import numpy as np
import pytest
import tessera
import tessera.xarray
from numpy.testing import assert_array_equal

xr = pytest.importorskip("xarray")
pytest.importorskip("netCDF4")
pytest.importorskip("zarr")
pytestmark = pytest.mark.filterwarnings("ignore:saving variable", "ignore:Consolidated metadata")

PACKED = {"dtype": "i2", "scale_factor": 0.01, "_FillValue": -32768}
SECONDS = {"dtype": "i4", "units": "seconds since 2000-01-01"}


def dates(*texts):
    return np.array(texts, "M8[ns]")


# The values of which only the last cannot be stored, and their encoding.
MISFITS = [
    ([np.nan, 327.67, 400.0], PACKED),
    ([np.nan, -327.67, -327.68], PACKED),
    ([np.nan, 1.0, np.inf], PACKED),
    (np.array([1, 2, 400], "f4"), PACKED),
    ([np.nan, 1.0, 10.0], {"dtype": "u1", "add_offset": 0.5, "missing_value": 10}),
    ([1.0, 2.4, np.nan], {"dtype": "i2"}),
    ([1.0, 2.4, np.nan], {"dtype": "i2", "scale_factor": 0.1}),
    ([np.nan, -999.0, -999.2], {"dtype": "i2", "_FillValue": -999}),
    ([-999, 32767, 32768], {"dtype": "i2", "_FillValue": -999}),
    ([0, 255, -1], {"dtype": "u1"}),
    ([np.nan, 200.0, 256.0], {"dtype": "i1", "_Unsigned": "true", "_FillValue": -1}),
    ([np.nan, 200.0, 254.9], {"dtype": "i1", "_Unsigned": "true", "_FillValue": -1}),
    ([np.nan, np.inf, 1e39], {"dtype": "f4"}),
    (dates("2000", "2060", "2100"), SECONDS),
    (dates("2000", "2060", "NaT"), SECONDS),
    (dates("NaT", "2060", "2100"), SECONDS | {"_FillValue": -1}),
    (dates("NaT", "2060", "2000"), SECONDS | {"_FillValue": 0}),
    (np.array([1, 2, 40000], "m8[s]").astype("m8[ns]"), {"dtype": "i2", "units": "seconds"}),
]


def lazy(values):
    return xr.Dataset({"v": ("x", values)}).chunk(x=2, chunked_array_type="tessera")


@pytest.mark.parametrize("method", ["to_netcdf", "to_zarr"])
@pytest.mark.parametrize(("values", "encoding"), MISFITS)
def test_only_values_that_fit_are_saved(tmp_path, method, values, encoding):
    def stored(dataset, name):
        getattr(dataset, method)(tmp_path / name, encoding={"v": dict(encoding)})
        engine = "zarr" if method == "to_zarr" else "netcdf4"
        return xr.load_dataset(tmp_path / name, engine=engine, decode_cf=False).v.values

    sound = lazy(np.asarray(values)[:-1])
    assert_array_equal(stored(sound, "ours"), stored(sound.compute(), "theirs"), strict=True)
    with pytest.raises((OverflowError, ValueError), match=r"variable ('v' )?has"):
        stored(lazy(values), "misfit")


@pytest.mark.parametrize("where", [{"region": {"x": slice(0, 2)}}, {"append_dim": "x"}])
def test_a_later_write_must_fit_the_packing_of_the_store(tmp_path, where):
    lazy([1.0, 2.0]).to_zarr(tmp_path, encoding={"v": dict(PACKED)})
    with pytest.raises(OverflowError, match="do not fit int16"):
        lazy([1.0, 400.0]).to_zarr(tmp_path, **where)


@pytest.mark.direct
def test_times_that_are_loaded_for_a_write_must_fit(tmp_path):
    lazy(dates("2000", "2001")).to_zarr(tmp_path, encoding={"v": dict(SECONDS)})
    with pytest.raises(OverflowError, match="do not fit int32"):
        lazy(dates("2002", "2100")).to_zarr(tmp_path, append_dim="x")


def test_a_sum_of_the_durations_of_a_group_must_fit():
    x = lazy(np.full(4, 2**62).view("m8[ns]")).v.assign_coords(g=("x", [0, 0, 0, 1]))
    with pytest.raises(OverflowError):
        x.groupby("g").sum().compute()


@pytest.mark.parametrize("how", [{"append_dim": "x"}, {"region": {"x": slice(0, 2)}}])
@pytest.mark.parametrize("is_lazy", [False, True])
@pytest.mark.filterwarnings("ignore:Times can't be serialized")
def test_times_are_not_added_to_a_store_in_another_unit(how, is_lazy, tmp_path):
    def dataset(*times):
        return xr.Dataset({"v": ("x", np.array(times, "M8[ns]"))})

    (old := dataset("2000-01-01", "2000-01-02")).to_zarr(tmp_path / "a.zarr")
    new = dataset("2000-01-03T12", "2000-01-04")
    with pytest.raises(ValueError, match="days since"):
        (new.chunk(chunked_array_type="tessera") if is_lazy else new).to_zarr(
            tmp_path / "a.zarr", **how
        )
    # A task finds the fault of a lazy region, which is then in doubt.
    with tessera.config.set({"array.salvage": is_lazy and "region" in how}):
        xr.testing.assert_equal(xr.load_dataset(tmp_path / "a.zarr", engine="zarr"), old)
