# SPDX-License-Identifier: Apache-2.0
"""A write raises instead of storing another number."""

import numpy as np
import pytest
import tessera.array as da
from numpy.testing import assert_array_equal

zarr = pytest.importorskip("zarr")
h5py = pytest.importorskip("h5py")
numcodecs = pytest.importorskip("numcodecs")

# The values of which only the last does not fit, and the dtype of the target.
MISFITS = [
    ([-128.9, 127.9, 128.0], "i1"),
    ([-0.5, 255.0, -1.0], "u1"),
    ([0.0, 1.0, np.nan], "i4"),
    ([0.0, 1.0, np.inf], "i8"),
    ([-(2.0**63), 2.0**63 - 1024, 2.0**63], "i8"),
    ([0, 65535, 65536], "u2"),
    ([0, 2**63 - 1, -1], "u8"),
    (np.array([0, 2**63 - 1, 2**63], "u8"), "i8"),
    (np.array([0, 1, 60000], "f2"), "i2"),
    ([np.inf, np.nan, 1e39], "f4"),
    ([0, 2048, 70000], "f2"),
    ([1j, 2, 1e39j], "c8"),
]


@pytest.fixture(params=["NumPy", "h5py", "store in Zarr", "to_zarr"])
def written(request, tmp_path):
    def write(values, dtype):
        x = da.from_array(values, chunks=2)
        with h5py.File(tmp_path / "a.h5", "w") as file:
            if request.param == "NumPy":
                target = np.zeros(x.shape, dtype)
            elif request.param == "h5py":
                target = file.create_dataset("x", x.shape, dtype)
            else:
                target = zarr.create_array(
                    tmp_path / "a", shape=x.shape, dtype=dtype, overwrite=True
                )
            (da.to_zarr if request.param == "to_zarr" else da.store)(x, target)
            return target[:]

    return write


@pytest.mark.parametrize(("values", "dtype"), MISFITS)
def test_only_values_that_fit_are_stored(written, values, dtype):
    values = np.asarray(values)
    assert_array_equal(written(values[:-1], dtype), values[:-1].astype(dtype))
    with pytest.raises(OverflowError, match=f"do not fit {np.dtype(dtype)}"):
        written(values, dtype)


@pytest.mark.parametrize("where", [{"region": (slice(0, 2),)}, {"append_axis": 0}])
def test_a_part_of_an_array_of_shorter_floats_must_fit(tmp_path, where):
    da.ones(2, dtype="f4").to_zarr(tmp_path)
    with pytest.raises(OverflowError, match="do not fit float32"):
        da.full(2, 1e39).to_zarr(tmp_path, **where)


@pytest.mark.parametrize(
    ("values", "dtype"),
    [(np.array(["2000", "NaT", "2300"], "M8[Y]"), "M8[ns]"), (np.array(["a", "bc", "def"]), "U2")],
)
def test_times_and_strings_must_fit(values, dtype):
    target = np.zeros(3, dtype)
    da.from_array(values[:2]).store(target, regions=(slice(0, 2),))
    assert_array_equal(target[:2], values[:2])
    with pytest.raises(OverflowError):
        da.from_array(values).store(target)


def test_values_under_a_mask_need_not_fit():
    target = np.ma.zeros(2, "i1")
    with np.errstate(invalid="ignore"):
        da.ma.masked_invalid(da.from_array(np.array([np.nan, 3]))).store(target)
    assert target.tolist() == [None, 3]


@pytest.mark.parametrize("store", ["engine", "zarr-python"])
@pytest.mark.parametrize("misfit", [1026.0, 999.0, np.nan])
def test_a_filter_that_packs_must_hold_the_values(tmp_path, store, misfit):
    def written(values):
        packing = numcodecs.FixedScaleOffset(1000, 10, "f8", "u1")
        where = tmp_path if store == "engine" else {}
        settings = {"shape": (3,), "chunks": (2,), "dtype": "f8", "filters": [packing]}
        target = zarr.create_array(where, zarr_format=2, overwrite=True, **settings)
        da.from_array(np.array(values), chunks=2).to_zarr(target)
        return target[:]

    assert_array_equal(written([1000, 1001, 1025.5]), [1000, 1001, 1025.5])
    with pytest.raises(OverflowError, match="do not fit uint8"):
        written([1000, 1001, misfit])


def test_a_variable_of_netcdf4_packs_by_itself(tmp_path):
    with pytest.importorskip("netCDF4").Dataset(tmp_path / "a.nc", "w") as file:
        file.createDimension("x", 2)
        target = file.createVariable("v", "i1", "x")
        target.add_offset = 300.0
        da.full(2, 310.0).store(target)
        assert target[:].tolist() == [310, 310]
        with pytest.raises(OverflowError, match="do not fit int8"):
            da.ones(2).store(target)
