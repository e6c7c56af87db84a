# SPDX-License-Identifier: Apache-2.0
"""tessera-store, and stores as people hand them on."""

import gzip
import json
import os
import subprocess
import zipfile

import h5py
import numcodecs
import numpy as np
import pytest
import scipy.io
import tessera.array as da
import xarray
import zarr
from daemons import PATIENCE, Daemons, until
from tessera._runtime.programs import path_of
from test_zarr import A, equal

pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")


@pytest.fixture(autouse=True)
def in_a_room(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def run(line, code=0):
    words = [path_of("tessera-store"), *line.split()]
    done = subprocess.run(words, capture_output=True, text=True, timeout=PATIENCE, check=False)
    assert done.returncode == code, done.stderr
    return done.stdout + done.stderr


def climate():
    axes, holes = ("time", "x"), np.where(A % 7 == 0, np.nan, A / 2)
    packed = {"dtype": "i2", "scale_factor": 0.5, "_FillValue": -1}
    variables = {
        "packed": (axes, holes, {"units": "°C"}, packed),
        "masked": (axes, holes.astype("f4"), {}, {"_FillValue": -999.5}),
        "counts": (axes, A % 3),
        "one": ((), 0.0),
    }
    days = np.arange(10).astype("M8[D]").astype("M8[ns]")
    return xarray.Dataset(variables, {"time": days, "x": np.arange(12.0)}, {"title": "a test"})


@pytest.mark.parametrize("kind", ["NETCDF4", "NETCDF3_CLASSIC", 2, 3])
def test_a_copy_means_to_xarray_what_the_original_does(kind):
    if kind in (2, 3):
        climate().to_zarr("from", zarr_format=kind)
    else:
        climate().to_netcdf("from", format=kind)
    for i, flags in enumerate(["", "--format 2 --codec gzip --level 1", "--decode-cf"]):
        run(f"copy from {i}.zarr {flags}")
        copy = xarray.open_zarr(f"{i}.zarr", consolidated=True, chunks=None)
        xarray.testing.assert_identical(copy, climate())


def test_a_copy_of_integers_with_a_mask_of_nan_opens_in_xarray():
    with scipy.io.netcdf_file("from.nc", "w") as file:
        file.createDimension("x", 3)
        variable = file.createVariable("v", "i2", ("x",))
        variable[:] = [-1, 0, 1]
        variable._FillValue = np.float64("nan")
    for kind in (2, 3):
        run(f"copy from.nc {kind}.zarr --format {kind}")
        assert xarray.open_zarr(f"{kind}.zarr", chunks=None).v.values.tolist() == [-1, 0, 1]


def test_chunks_by_name_or_place_are_listed():
    climate()[["counts"]].to_zarr("a", encoding={"counts": {"chunks": (1, 12)}})
    run("copy a b.zip --chunks time=-1,x=2 --shards 10,4 --memory-limit 100MB --nthreads 1")
    run("copy b.zip c")
    assert run("list c").splitlines() == [
        "/  group of zarr3",
        "/counts  int32 (time=10, x=12)  chunks (10, 2)  shards (10, 4)",
        "/time  int64 (time=10)  chunks (10,)",
        "/x  float64 (x=12)  chunks (2,)",
    ]
    assert '"title": "a test"' in run("list c --attributes")
    equal(zarr.open("c/counts")[...], A % 3)


def test_one_array_of_a_file_is_copied_on_a_cluster(tmp_path):
    with h5py.File("a.h5", "w") as file:
        file["g/a"] = A
    np.save("a.npy", 0)
    assert "already exists; to replace it, pass --overwrite" in run("copy a.h5/g/a a.npy", 1)
    with Daemons(tmp_path) as daemons:
        daemons.scheduler()
        daemons.worker()
        until(lambda: os.path.exists(daemons.file) and daemons.status()["workers"])
        run(f"copy a.h5/g/a a.npy --overwrite --scheduler {daemons.file}")
    equal(np.load("a.npy"), A)


def test_a_check_names_all_that_is_wrong(tmp_path):
    for name in "abc":
        da.to_zarr(A % 2, "s", name, chunks=5)
    (tmp_path / "s/a/c/1/2").write_bytes(b"")
    (tmp_path / "s/b/c/0/1").unlink()
    c, a, b = run("check s --missing-is-error", 1).splitlines()
    assert "c/1/2: damaged" in a
    assert "c/0/1: a chunk is missing" in b
    assert c == "/c  120 elements read, 60 not zero"


def test_an_unlimited_dimension_without_an_id_has_the_size_of_its_variables():
    data = xarray.Dataset({"v": ("t", [1, 2, 3])})
    data.to_netcdf("a.nc", unlimited_dims=["t"], engine="netcdf4")
    with h5py.File("a.nc", "a") as file:
        del file["t"].attrs["_Netcdf4Dimid"]
        file["t"].resize((0,))
    run("copy a.nc b.nc")
    xarray.testing.assert_identical(xarray.load_dataset("b.nc"), data)


def test_nothing_is_left_out_in_silence():
    with h5py.File("a.h5", "w") as file:
        file["lost"], file["z"] = h5py.ExternalLink("none.h5", "a"), A
        file["records"] = np.zeros(2, "i4,f8")
    told = run("copy a.h5 b", 1)
    assert "lost: left out" in told
    assert "records: left out" in told
    equal(zarr.open("b/z")[...], A)
    with h5py.File("a.h5", "w") as file:
        file["a"] = file["b"] = file["/"]
    assert "nested deeper" in run("list a.h5", 1)


@pytest.mark.parametrize(
    ("line", "code", "words"),
    [
        ("", 2, "the commands are"),
        ("copy a.npz", 2, "the commands are"),
        ("list a.npz --what", 2, "--help"),
        ("copy a.npz b --format 4", 2, "cannot use '4'"),
        *((f"copy a.npz b --chunks {s}", 2, "cannot use") for s in ("0", "1,", "x=1,2", "1x2")),
        ("copy a.npz b --chunks tim=1", 1, "fit no array"),
        ("copy a.npz b --codec zip", 1, "no compressor 'zip'"),
        ("copy a.npz b.h5", 1, "not .h5"),
        ("copy a.npz b.nc --codec zstd", 1, "zlib or none"),
        ("copy a.npz b.npy", 1, "STORE/NAME"),
        ("list a.npz/b", 1, "no array or group 'b'"),
        ("list none", 1, "No such file"),
        ("list .", 1, "no zarr.json"),
    ],
)
def test_what_cannot_be_done_is_said(line, code, words):
    np.savez("a.npz", a=A)
    assert words in run(line, code)


@pytest.mark.parametrize(("before", "slash"), [("a/", "/"), ("./", "/"), ("", "\\"), ("a/", "\\")])
def test_a_store_that_a_file_manager_has_zipped(tmp_path, before, slash):
    zarr.create_array("s", name="a", data=A, chunks=(5, 5))
    with zipfile.ZipFile("s.zip", "w", zipfile.ZIP_DEFLATED) as file:
        for name in (before + ".DS_Store", "__MACOSX/a/._zarr.json"):
            file.writestr(name, b"\0\5")
        for path in filter(os.path.isfile, (tmp_path / "s").rglob("*")):
            name = before + str(path.relative_to(tmp_path / "s"))
            file.writestr(name.replace("/", slash), path.read_bytes())
    assert list(da.open_store("s.zip")) == ["a"]
    equal(da.from_zarr("s.zip/a"), A)
    if before == "a/":
        equal(da.from_zarr("s.zip", "a/a"), A)
        with pytest.raises(ValueError, match="unpacked"):
            da.to_zarr(A, "s.zip", "b")


def test_a_damaged_name_in_a_zip_file_is_no_missing_chunk(tmp_path):
    a = A * (A > 60)
    equal(da.to_zarr(a, "s.zip", chunks=5, return_stored=True), a)
    before, _, behind = (tmp_path / "s.zip").read_bytes().rpartition(b"c/1/2")
    (tmp_path / "t.zip").write_bytes(before + b"c/1/3" + behind)
    assert "damaged zip" in run("check t.zip", 1)


def test_a_damaged_key_of_hdf5_is_no_missing_chunk(tmp_path):
    with h5py.File("a.h5", "w", libver="earliest") as file:
        file.create_dataset("a", data=A, chunks=(5, 5), compression="gzip")
    key, wrong = (np.array([5, column, 0], "<u8").tobytes() for column in (5, 20))
    (tmp_path / "b.h5").write_bytes((tmp_path / "a.h5").read_bytes().replace(key, wrong))
    assert "chunk 1.1" in run("check b.h5", 1)


def test_modes_filters_and_compressors_as_dask_takes_them():
    with pytest.raises(OSError, match="No such file"):
        da.to_zarr(A, "s", mode="r+")
    with pytest.raises(ValueError, match="mode 'r'"):
        da.to_zarr(A, "s", mode="r")
    for version, settings in (
        (3, {"compressors": zarr.codecs.GzipCodec(level=2)}),
        (3, {"compressors": zarr.codecs.BloscCodec(typesize=4, shuffle="shuffle")}),
        (3, {"compressors": None}),
        (2, {"filters": [numcodecs.Delta("i4")]}),
        (2, {"compressors": numcodecs.Blosc("zstd")}),
    ):
        da.to_zarr(A, "s", mode="w", **settings)
        got, want = zarr.open("s"), zarr.create_array({}, data=A, zarr_format=version, **settings)
        assert (got.filters, got.compressors) == (want.filters, want.compressors)
        equal(got[...], A)


def test_documents_that_an_editor_or_an_old_writer_has_saved(tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))
    zarr.array(A, store="s", zarr_format=2, dimension_separator="/")
    document = tmp_path / "s/.zarray"
    text = document.read_text()
    document.write_text(text, "utf-8-sig", newline="\r\n")
    equal(da.from_zarr("~/s"), A)
    document.write_text(text, "utf-16")
    assert "UTF-16" in run("list s", 1)
    document.write_text(json.dumps(json.loads(text) | {"dimension_separator": None}))
    assert "dimension_separator" in run("check s", 1)


def test_a_file_that_is_something_else_is_called_so(tmp_path):
    for content, words in (
        (b"", "empty"),
        (gzip.compress(b"CDF"), "gzip"),
        (b"<html>", "web page"),
    ):
        (tmp_path / "a.nc").write_bytes(content)
        assert words in run("list a.nc", 1)


def contents(folder):
    return {path: path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def test_a_copy_that_is_refused_writes_nothing(tmp_path):
    old = {"t": ("lat", [1.0, 2.0]), "z": ("lat", [5.0, 6.0])}
    xarray.Dataset(old, {"lat": [-10, 10]}, {"title": "old"}).to_zarr("a")
    new = xarray.Dataset({"p": ("lat", [3.0, 4.0])}, {"lat": [10, -10]}, {"title": "new"})
    new.to_netcdf("b.nc")
    before = contents(tmp_path)
    assert "'/lat' already exists; to replace it, pass --overwrite" in run("copy b.nc a", 1)
    assert "another coordinate 'lat'" in run("copy b.nc a --overwrite", 1)
    assert "inside of the source" in run("copy a a/versions/one", 1)
    assert contents(tmp_path) == before
    new.sortby("lat").to_netcdf("b.nc")
    run("copy b.nc a --overwrite")
    assert sorted(xarray.open_zarr("a")) == ["p", "t", "z"]


def test_a_copy_adds_to_the_attributes_of_a_group():
    da.to_zarr_group("a", attributes={"title": "old", "licence": "free"})
    da.to_zarr_group("b", attributes={"title": "new", "year": 1})
    assert "'title', which has another value" in run("copy b a", 1)
    assert dict(zarr.open("a").attrs) == {"title": "old", "licence": "free", "year": 1}


def test_a_copy_into_a_folder_keeps_its_files(tmp_path):
    np.save("x.npy", A)
    run("copy x.npy . --overwrite")
    assert "x.npy is not part of the array" in run("copy x.npy . --overwrite", 1)
    equal(np.load("x.npy"), A)


def test_a_copy_keeps_exact_times_zeros_nested_keys_and_shapes_of_attributes(tmp_path):
    when = np.array(["2024-05-01T12:00:00.000000001", "NaT"], "M8[ns]")
    how = {"units": "nanoseconds since 1970-01-01", "dtype": "int64", "_FillValue": -1}
    xarray.Dataset({"when": ("x", when)}).to_netcdf("a.nc", encoding={"when": how})
    run("copy a.nc a --decode-cf")
    equal(xarray.open_zarr("a", chunks=None).when, when)
    with h5py.File("b.h5", "w") as file:
        x = file.create_dataset("x", data=[0, 7, 6], fillvalue=7)
        x.attrs.update({"cube": A.reshape(2, 5, 12), "gauge": np.array((2.5, 7), "f8,i4")})
    assert "left out: the attribute 'gauge'" in run("copy b.h5 b --format 2", 1)
    assert zarr.open("b/x").attrs["cube"] == A.reshape(2, 5, 12).tolist()
    equal(xarray.load_dataset("b", engine="tessera").x, [0, 7, 6])
    zarr.array(A, store="c", zarr_format=2, dimension_separator="/")
    run("copy c d --format 2")
    assert (tmp_path / "d/0/0").is_file()


def test_a_copy_to_zarr_says_that_packed_values_decode_wider():
    encoding = {"dtype": "i2", "scale_factor": np.float32(0.5), "_FillValue": -1}
    xarray.Dataset({"t": ("x", np.float32([1, 2]), {}, encoding)}).to_netcdf("from.nc")
    assert "/t: note: the copy decodes as float64" in run("copy from.nc a.zarr")
    assert xarray.open_zarr("a.zarr").t.dtype == "f8"
    assert "note" not in run("copy from.nc b.zarr --decode-cf") + run("copy from.nc c.nc")
