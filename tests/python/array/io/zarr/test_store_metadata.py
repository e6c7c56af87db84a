# SPDX-License-Identifier: Apache-2.0
"""Metadata that changes what stored numbers mean: packing, labels and fill values."""

import json
import pathlib

import h5py
import netCDF4
import numpy as np
import pytest
import tessera.array as da
import xarray as xr
import zarr
from numpy.testing import assert_array_equal as equal
from test_store_program import in_a_room, run  # noqa: F401

pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")
STORED = np.array([-1, 0, 3, 10, 100, -56], "i2")
PACKINGS = {
    "scale": {"scale_factor": 0.5, "add_offset": 7.0, "valid_range": np.array([3, 10], "i2")},
    "single": {
        "scale_factor": np.float32(0.1),
        "valid_min": np.int16(3),
        "valid_max": np.int16(10),
    },
    "negative": {"scale_factor": -2.0, "valid_min": np.int16(3)},
    "reversed": {"scale_factor": -2.0, "valid_range": np.array([3, 10], "i2")},
    "both": {"scale_factor": -2.0, "valid_min": np.int16(3), "valid_max": np.int16(10)},
    "unsigned": {"_Unsigned": "true", "valid_range": np.array([3, -56], "i2")},
    "missing": {"missing_value": np.int16(0), "valid_max": np.int16(10)},
}


def write_packed(attrs):
    with netCDF4.Dataset("a.nc", "w") as file:
        file.createDimension("x", STORED.size)
        variable = file.createVariable("t", "i2", "x", fill_value=-1)
        variable[:] = STORED
        variable.setncatts({"units": "K", **attrs})


def are_valid(values, attrs):
    low, high = attrs.get("valid_range", (attrs.get("valid_min"), attrs.get("valid_max")))
    values = values.astype("f8")
    return (values >= (-np.inf if low is None else low)) & (
        values <= (np.inf if high is None else high)
    )


@pytest.mark.parametrize("way", ["native", "h5py", "program"])
@pytest.mark.parametrize("packing", PACKINGS)
def test_a_decoded_array_is_stored_with_attributes_that_describe_it(packing, way):
    write_packed(PACKINGS[packing])
    if way == "program":
        run("copy a.nc b.zarr --decode-cf")
    else:
        with open("a.nc", "rb") as file:
            entry = da.open_store("a.nc" if way == "native" else file, "t", decode_cf=True)
            entry.array().to_zarr("b.zarr", "t", attributes=entry.attrs, dimension_names=["x"])
        assert entry.encoding.keys() >= {"_FillValue", next(iter(PACKINGS[packing]))}
        assert entry.attrs["_FillValue"] == entry.encoding["_FillValue"]
    copy = xr.load_dataset("b.zarr", engine="zarr", consolidated=False).t
    equal(copy, xr.load_dataset("a.nc").t)
    assert copy.units == "K"
    assert not zarr.open("b.zarr/t").attrs.keys() & {"_Unsigned", "missing_value", "scale_factor"}
    with netCDF4.Dataset("a.nc") as file:
        equal(are_valid(copy.values, copy.attrs), ~np.ma.getmaskarray(file["t"][:]))


def test_limits_that_are_not_packed_and_attributes_without_decoding_stay():
    write_packed({"scale_factor": 0.5, "valid_range": [1.5, 5.0]})
    assert da.open_store("a.nc", "t", decode_cf=True).attrs == {
        "units": "K",
        "valid_range": [1.5, 5],
    }
    plain = da.open_store("a.nc", "t")
    assert (plain.attrs["scale_factor"], plain.encoding) == (0.5, {})


@pytest.mark.parametrize("flags", ["", "--format 2", "--decode-cf"])
def test_a_copy_keeps_the_labels_of_an_enumeration(flags):
    with netCDF4.Dataset("a.nc", "w") as file:
        file.createDimension("x", 2)
        kind = file.createEnumType("u1", "cover", {"forest": 0, "water": 200})
        file.createVariable("land", kind, "x", fill_value=0)[:] = np.array([0, 200], "u1")
    assert run(f"copy a.nc b.zarr {flags}") == ""
    attrs = zarr.open("b.zarr/land").attrs
    assert (attrs["flag_values"], attrs["flag_meanings"]) == ([0, 200], "forest water")


def test_labels_that_cannot_be_flags_are_kept_or_named():
    labels = {"open sea": -300, "land": 2}
    with h5py.File("a.h5", "w") as file:
        file.create_dataset("x", data=[2], dtype=h5py.enum_dtype(labels, ">i2"))
        file["truth"] = [True]
        file.attrs.create("kind", 2, dtype=h5py.enum_dtype(labels, "i2"))
    assert "the labels of the attribute 'kind'" in run("copy a.h5 b.zarr", 1)
    copy = zarr.open("b.zarr")
    assert [dict(one.attrs) for one in (copy, copy["x"], copy["truth"])] == [
        {"kind": 2},
        {"enum_labels": labels},
        {},
    ]


def test_a_copy_to_npy_says_that_values_stay_packed():
    write_packed({"scale_factor": 0.5})
    assert "unless you pass --decode-cf" in run("copy a.nc/t t.npy")
    equal(np.load("t.npy"), STORED)


def with_fill(dtype, version, fill):
    zarr.create_array("a.zarr", shape=(2,), dtype=dtype, zarr_format=version)
    path = pathlib.Path("a.zarr", ".zarray" if version == 2 else "zarr.json")
    path.write_text(json.dumps(json.loads(path.read_text()) | {"fill_value": fill}))


@pytest.mark.parametrize("version", [2, 3])
@pytest.mark.parametrize(
    ("dtype", "fill", "is_native"),
    [
        ("u1", "0", True),
        ("i8", "-9223372036854775807", True),
        ("u8", "18446744073709551615", True),
        ("f4", "-9999.5", True),
        ("f8", "1e20", True),
        ("i2", 7.0, True),
        ("f4", "nan", False),
        ("i2", "+7", False),
    ],
)
def test_a_sloppy_fill_value_means_what_it_does_to_zarr_python(version, dtype, fill, is_native):
    with_fill(dtype, version, fill)
    assert (da.open_store("a.zarr").refusal is None) == is_native
    equal(da.from_zarr("a.zarr").compute(), zarr.open("a.zarr")[:], strict=True)


@pytest.mark.parametrize("fill", ["zero", "1, 2", "256", ""])
def test_a_fill_value_that_no_reader_understands_is_named(fill):
    with_fill("u1", 2, fill)
    with pytest.raises(ValueError, match="'fill_value' is not a valid uint8"):
        da.from_zarr("a.zarr")


@pytest.mark.parametrize(
    ("dtype", "fields"),
    [
        ("M8[s]", {"fill_value": None}),
        ("i4", {"shape": 4}),
        ("i4", {"chunks": 2}),
        ("i4", {"filters": {}}),
    ],
)
def test_other_sloppy_documents_are_read_as_zarr_python_reads_them(dtype, fields):
    stored = zarr.create_array("a.zarr", shape=(4,), chunks=(2,), dtype=dtype, zarr_format=2)
    stored[:2] = np.array([1, 2]).astype(dtype)
    path = pathlib.Path("a.zarr/.zarray")
    path.write_text(json.dumps(json.loads(path.read_text()) | fields))
    equal(da.from_zarr("a.zarr").compute(), zarr.open("a.zarr")[:], strict=True)


def test_attributes_may_be_null():
    zarr.create_array("a.zarr", data=np.arange(4), zarr_format=2)
    pathlib.Path("a.zarr/.zattrs").write_text("null\n")
    equal(da.from_zarr("a.zarr").compute(), np.arange(4))
