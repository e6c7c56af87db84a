# SPDX-License-Identifier: Apache-2.0
"""Strings and characters in tessera-store, beside netCDF4, h5py, zarr-python and xarray."""

import pathlib

import h5py
import netCDF4
import numpy as np
import pytest
import xarray as xr
import zarr
import zarr.dtype
from test_servers import server  # noqa: F401
from test_store_program import run

pytestmark = pytest.mark.filterwarnings("ignore::UserWarning", "ignore::FutureWarning")

WORDS = np.array([["hill ", "", "Zürich"], ["東京🌍", "-", "a b"]])
BYTES = np.char.encode(WORDS, "utf-8")


@pytest.fixture(autouse=True)
def in_a_room(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def load(path):
    return xr.load_dataset(path, engine="netcdf4" if path.endswith(".nc") else "zarr")


def check_copies(source, *targets):
    for target in targets or ("b.nc", "2.zarr --format 2", "3.zarr"):
        run(f"copy {source} {target}")
        xr.testing.assert_identical(load(target.split()[0]), load(source))


@pytest.mark.parametrize("kind", ["NETCDF4", "NETCDF3_CLASSIC", 2, 3])
def test_xarray_sees_the_same_text_in_every_copy(kind):
    variables = {
        "fixed": (("t", "x"), WORDS, {"long_name": "é"}),
        "objects": (("t", "x"), WORDS.astype(object)),
        "bytes": (("t", "x"), BYTES),
        "latin": ("x", WORDS[0], {}, {"dtype": "S1", "_Encoding": "latin-1"}),
        "scalar": "één",
        "numbers": ("t", [1.5, 2]),
    }
    data = xr.Dataset(variables, {"x": BYTES[0], "t": ["a", "bc"]})
    if kind in (2, 3):
        data.to_zarr("a.zarr", zarr_format=kind)
    else:
        data.to_netcdf("a.nc", format=kind, unlimited_dims=["t"], engine="netcdf4")
    check_copies("a.zarr" if kind in (2, 3) else "a.nc")


def test_unwritten_elements_have_the_fill_value():
    with netCDF4.Dataset("a.nc", "w") as file:
        for name, size in {"t": None, "none": None, "x": 2, "n": 3}.items():
            file.createDimension(name, size)
        file.createVariable("t", "i4", "t")[:] = range(4)
        file.createVariable("short", str, "t", fill_value="né")[1] = "a"
        file.createVariable("unwritten", str, "x")
        file.createVariable("sparse", str, "x", chunksizes=[1], fill_value="no")[1] = "a"
        file.createVariable("empty", str, "none")
        file.createVariable("crs", "S1").grid_mapping_name = "mercator"
        characters = file.createVariable("c", "S1", ("t", "n"), fill_value=b"-", zlib=True)
        characters[1] = [b"a", b"", b"b"]
    check_copies("a.nc")
    check_copies("2.zarr", "c.nc")
    with netCDF4.Dataset("b.nc") as file:
        assert file.dimensions["t"].isunlimited()
        assert file["c"].filters()["zlib"]
        assert (file["c"]._FillValue, file["short"]._FillValue) == (b"-", "né")
    assert "xarray masks only in Zarr format 2" in run("copy a.nc d.zarr")


def test_strings_of_h5py():
    with h5py.File("a.h5", "w") as file:
        file.create_dataset("fixed", data=BYTES, chunks=(1, 2), compression="gzip")
        file.create_dataset("sparse", (5,), h5py.string_dtype(), chunks=(2,))[2] = "é"
        file.create_dataset("lzf", data=BYTES.astype("S99"), chunks=(2, 2), compression="lzf")
        file["latin"] = np.array([b"\xfc", b"ab"])
    assert "/latin: note: the strings are not UTF-8" in run("copy a.h5 b")
    assert zarr.load("b/fixed").tolist() == zarr.load("b/lzf").tolist() == WORDS.tolist()
    assert zarr.load("b/sparse").tolist() == ["", "", "é", "", ""]
    assert zarr.load("b/latin").tolist() == [b"\xfc", b"ab"]


@pytest.mark.parametrize(
    "dtype", [str, "<U7", ">U7", "S11", "S1", zarr.dtype.VariableLengthBytes()]
)
@pytest.mark.parametrize(
    ("options", "flags"),
    [
        ({"zarr_format": 2, "order": "F"}, "--chunks 1,2 --shards 3,4 --codec blosc"),
        (
            {"shards": (4, 4), "compressors": [zarr.codecs.GzipCodec(), zarr.codecs.Crc32cCodec()]},
            "--format 2 --codec none",
        ),
    ],
)
def test_layouts_of_zarr(dtype, options, flags):
    values = WORDS if dtype in (str, "<U7", ">U7") else BYTES
    fill = values[1, 1].item()
    source = zarr.create_array(
        "a", shape=(7, 5), chunks=(2, 2), dtype=dtype, fill_value=fill, **options
    )
    source[1:3, 2:] = values.astype(source.dtype)
    run(f"copy a b {flags}")
    copy = zarr.open_array("b")
    assert copy[:].tolist() == source[:].tolist()
    assert (copy.dtype.kind, copy.fill_value) == (source.dtype.kind, fill)
    assert "is missing" in run("check a --missing-is-error", 1)


@pytest.mark.parametrize("codec", ["zstd", "blosc", "zlib", "lz4", "bz2", "lzma"])
def test_a_long_string_that_compresses_well(codec):
    zarr.create_array("a", shape=1, dtype=str)[:] = ["a\0b" * 50_000]
    run(f"copy a b.zip --codec {codec}")
    run("copy b.zip c")
    assert zarr.load("c").tolist() == ["a\0b" * 50_000]


def test_list_check_and_refusals():
    zarr.create_array("a", name="v", shape=3, dtype=str, compressors=None)[:] = WORDS[0]
    assert "/v  string (3)" in run("list a")
    assert "3 strings read, 2 not empty" in run("check a")
    assert "not to NPY" in run("copy a/v b.npy", 1)
    chunk = pathlib.Path("a/v/c/0")
    chunk.write_bytes(chunk.read_bytes()[:-1])
    assert "/v: chunk 'c/0': damaged" in run("check a", 1)
    zarr.create_array("large", shape=10**8, dtype=str)
    assert "more than 256 MiB" in run("check large", 1)


def test_text_in_the_target_is_compared():
    xr.Dataset({"v": ("x", [1, 2, 3])}, {"x": WORDS[0]}).to_netcdf("a.nc")
    for i, words in enumerate(WORDS):
        xr.Dataset(coords={"x": words}).to_netcdf(f"{i}.nc")
    check_copies("a.nc", "b --resume", "b --resume")
    assert "already exists" in run("copy 1.nc b --resume", 1)
    assert "another coordinate 'x'" in run("copy 1.nc b --overwrite", 1)
    run("copy 0.nc b --overwrite")


def test_text_is_read_and_replaced_on_a_server(server):  # noqa: F811
    for kind in "NETCDF4", "NETCDF3_CLASSIC":
        data = xr.Dataset({"v": ("x", [f"{kind} {i}" for i in range(20_000)])})
        data.to_netcdf(server.root / "a.nc", format=kind)
        run(f"copy {server.url}/a.nc {server.url}/b --overwrite")
        run(f"copy {server.url}/b c.nc --overwrite")
        xr.testing.assert_identical(load("c.nc"), data)
