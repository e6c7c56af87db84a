# SPDX-License-Identifier: Apache-2.0
"""zarr-python, TensorStore and netcdf-c read what Tessera writes, and damage is not read."""

import json
import pathlib
import subprocess
import zipfile

import h5py
import netCDF4
import numcodecs
import numpy as np
import pytest
import tensorstore
import tessera.array as da
import zarr
from numpy.testing import assert_array_equal
from tessera._runtime.programs import path_of
from test_store_program import in_a_room  # noqa: F401

pytestmark = pytest.mark.filterwarnings("ignore:Consolidated metadata", "ignore:Numcodecs codecs")

A = np.arange(48, dtype="i4").reshape(8, 6)


def codec(name, **configuration):
    return {"name": name, "configuration": configuration}


def name_of(settings):
    return str(settings)[:60]


STANDARD = [
    *(
        {"codecs": name, "zarr_format": n}
        for name in ("zstd", "blosc", "gzip", None)
        for n in (2, 3)
    ),
    {"codecs": "zlib", "zarr_format": 2},
    {"codecs": "bz2", "zarr_format": 2},
    {"codecs": "zstd", "level": 22},
    {"compressors": numcodecs.Zstd(3), "zarr_format": 2},
    {"compressors": numcodecs.Blosc(), "zarr_format": 2},
    {"codecs": [{"name": "bytes"}, {"name": "gzip"}, "crc32c"]},
    {"codecs": ["bytes", {"name": "blosc"}], "chunks": (2, 3), "shards": (4, 6)},
    {"codecs": [codec("transpose", order=[1, 0]), "bytes", codec("zstd", level=-5)]},
]
BORROWED = [
    *(
        {"codecs": ["bytes", name]}
        for name in ("shuffle", "fletcher32", "crc32", "adler32", "lzma")
    ),
    {"codecs": ["delta", "bytes", "lz4"]},
    {"codecs": ["delta", "shuffle", "zlib"], "zarr_format": 2},
]
INVALID = [
    {"codecs": "zstd", "level": 30},
    {"codecs": "gzip", "level": -1},
    {"codecs": "bz2", "level": 10, "zarr_format": 2},
    {"codecs": ["bytes", codec("blosc", shuffle=1)]},
    {"codecs": ["bytes", codec("zstd", level="3")]},
    {"codecs": ["bytes", codec("zstd", checksum=1)]},
    {"codecs": ["bytes", {"name": "gzip", "level": 3}]},
    {"codecs": [{"id": "blosc", "shuffle": "shuffle"}], "zarr_format": 2},
    {
        "codecs": [
            codec("sharding_indexed", chunk_shape=[2, 3], codecs=["bytes"], index_codecs=["bytes"])
        ]
    },
]


@pytest.mark.parametrize("settings", STANDARD + BORROWED, ids=name_of)
def test_others_read_the_codecs_of_a_new_array(settings):
    da.from_array(A, (4, 6)).to_zarr("a", **settings)

    assert_array_equal(zarr.open_array("a")[:], A)
    if settings in STANDARD:
        driver = "zarr" if settings.get("zarr_format") == 2 else "zarr3"
        spec = {"driver": driver, "kvstore": pathlib.Path("a").absolute().as_uri() + "/"}
        assert_array_equal(tensorstore.open(spec).result().read().result(), A)


@pytest.mark.parametrize("settings", INVALID, ids=name_of)
def test_codecs_that_break_the_specification_are_refused(settings):
    with pytest.raises(ValueError, match="codec"):
        da.from_array(A, (4, 6)).to_zarr("a", **settings)
    assert not pathlib.Path("a").exists()


@pytest.mark.parametrize("zarr_format", [2, 3])
def test_consolidated_metadata_is_sorted_by_depth_and_name(zarr_format):
    root = zarr.open_group("s", mode="w", zarr_format=zarr_format)
    for name in "one/a", "Two/a", "one/deep/a":
        root.create_array(name, data=A)
    zarr.consolidate_metadata("s")

    for name in "one/B", "b":
        da.from_array(A).to_zarr("s", name)

    document = json.loads(
        pathlib.Path("s", "zarr.json" if zarr_format == 3 else ".zmetadata").read_text()
    )
    keys = document.get("consolidated_metadata", document)["metadata"]
    nodes = [key if zarr_format == 3 else key.rpartition("/")[0] for key in keys]
    expected = ["b", "one", "Two", "one/a", "one/B", "one/deep", "Two/a", "one/deep/a"]
    assert list(dict.fromkeys(filter(None, nodes))) == expected


def copy(*arguments):
    subprocess.run([path_of("tessera-store"), "copy", *arguments], check=True, timeout=60)


@pytest.mark.parametrize("dtype", ["S1", "i4"])
def test_netcdf_renames_a_coordinate_with_two_axes(dtype):
    values = np.array([[1, 2, 3], [4, 5, 6]]).astype(dtype)
    with netCDF4.Dataset("a.nc", "w") as file:
        file.createDimension("station", 2), file.createDimension("letter", 3)
        file.createVariable("station", dtype, ("station", "letter"))[:] = values
        file.createVariable("v", "f4", ("station",))[:] = 1

    copy("a.nc", "b.nc")

    assert da.open_store("b.nc")["v"].dimensions == ("station",)
    with netCDF4.Dataset("b.nc", "a") as file:
        file.renameVariable("station", "name")
    with netCDF4.Dataset("b.nc") as file:
        assert file["name"].dimensions == ("station", "letter")
        assert_array_equal(file["name"][:], values)


def test_a_copy_to_netcdf_has_no_attribute_with_a_reserved_name():
    reserved = dict.fromkeys(("_Codecs", "_ARRAY_DIMENSIONS", "_nczarr_attr"), "x")
    zarr.open_group("s", mode="w", attributes=reserved | {"title": "t"}).create_array("v", data=A)

    copy("s", "a.nc")

    with h5py.File("a.nc") as file:
        assert "title" in file.attrs and not reserved.keys() & file.attrs.keys()


def flip_a_bit(path, pattern):
    content = bytearray(pathlib.Path(path).read_bytes())
    content[content.index(pattern)] ^= 1
    pathlib.Path(path).write_bytes(content)


def test_a_damaged_member_of_an_npz_file_is_refused():
    np.savez("a.npz", x=np.arange(20_000), y=A)
    flip_a_bit("a.npz", np.arange(15_000, 15_002).tobytes())

    with pytest.raises(ValueError, match="checksum"):
        da.open_store("a.npz")["x"].array()[:10].compute()
    assert_array_equal(da.open_store("a.npz")["y"].array(), A)


@pytest.mark.parametrize("method", [zipfile.ZIP_STORED, zipfile.ZIP_DEFLATED])
def test_a_part_of_a_damaged_shard_in_a_zip_file_is_refused(method):
    values = np.arange(200_000)
    zarr.create_array("s", data=values, chunks=(10_000,), shards=(200_000,), compressors=None)
    with zipfile.ZipFile("a.zip", "w", method, compresslevel=0) as archive:
        archive.write("s/zarr.json", "zarr.json"), archive.write("s/c/0", "c/0")
    assert_array_equal(da.from_zarr("a.zip")[10_000:20_000], values[10_000:20_000])
    flip_a_bit("a.zip", values[15_000:15_002].tobytes())

    with pytest.raises(ValueError, match="checksum"):
        da.from_zarr("a.zip")[10_000:20_000].compute()


@pytest.mark.parametrize("source", [("none.h5", "a"), ("100%%.h5", "none")])
def test_a_missing_source_of_a_virtual_dataset_is_refused(source):
    with h5py.File("100%.h5", "w") as file:
        file["a"] = A
    layout = h5py.VirtualLayout((2, *A.shape), A.dtype)
    layout[0] = h5py.VirtualSource("100%%.h5", "a", A.shape)
    layout[1] = h5py.VirtualSource(*source, A.shape)
    with h5py.File("v.h5", "w") as file:
        file.create_virtual_dataset("v", layout)

    assert_array_equal(da.from_hdf5("v.h5", "v")[0], A)
    with pytest.raises((OSError, ValueError), match=r"its source.*none"):
        da.from_hdf5("v.h5", "v").compute()
