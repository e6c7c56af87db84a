# SPDX-License-Identifier: Apache-2.0
"""Stores that are read and written through zarr-python, fsspec, h5py, tifffile and rioxarray."""

import io
import json
import pickle
import shutil
import uuid

import fsspec
import h5py
import netCDF4
import numcodecs
import numpy as np
import pytest
import tessera.array as da
import xarray as xr
import zarr
from daemons import PATIENCE
from numpy.testing import assert_array_equal as equal
from tessera import _core
from tessera._runtime import sessions
from tessera._serialize import secrets
from tessera.array._functions import shipping
from tessera.distributed import Client, LocalCluster
from test_servers import server  # noqa: F401
from test_xarray_engine import LAZY, check, sample, saved

pytestmark = pytest.mark.filterwarnings("ignore::UserWarning", "ignore:Failed to open Zarr")
A = np.arange(120, dtype="i4").reshape(10, 12)
FOREIGN = {"zarr_format": 2, "compressors": numcodecs.Base64()}


def fails(block):
    raise OSError("stopped")


@pytest.fixture(params=["url", "chain", "mapper", "store", "codec"])
def place(request, tmp_path):
    """A location that the library cannot write, and the settings of a new array there."""
    url = f"memory://{uuid.uuid4().hex}"
    return {
        "url": (url, {}),
        "chain": (f"dir://{url[9:]}::memory://", {}),
        "mapper": (fsspec.get_mapper(url), {}),
        "store": (zarr.storage.MemoryStore(), {"codecs": "gzip", "level": 2, "shards": (6, 10)}),
        "codec": (tmp_path, FOREIGN),
    }[request.param]


def test_every_kind_of_write(place):
    url, settings = place

    def stored():
        where = zarr.storage.FsspecStore.from_mapper(url) if hasattr(url, "fs") else url
        where = f"memory://{url[6:38]}" if "::" in str(url) else where
        return zarr.open_array(where, path="g/a")

    settings = settings | {"chunks": (3, 5)}
    da.from_array(A, (4, 7)).to_zarr(url, "g/a", attributes={"n": 1}, **settings)
    x = da.from_zarr(url, "g/a")
    assert x.chunksize == (3, 5) and "reader: zarr-python" in x.explain()
    assert list(group := da.open_store(url, "g")) == ["a"] and group["a"].attrs == {"n": 1}
    equal(x, A)
    with pytest.raises(ValueError, match="pass overwrite=True"):
        x.to_zarr(url, "g/a", **settings)
    with pytest.raises(ValueError, match="group"):
        x.to_zarr(url, "g", overwrite=True, **settings)
    for how in {"overwrite": True, **settings}, {"append_axis": 0}:
        with pytest.raises(OSError, match="stopped"):
            x.map_blocks(fails, meta=A).to_zarr(url, "g/a", **how)
    later = (-x).to_zarr(url, "g/a", overwrite=True, compute=False, **settings)
    equal(stored()[...], A)
    later.compute()
    da.to_zarr(A[:2], url, "g/a", region=np.s_[1:3])
    equal(da.to_zarr(A, url, "g/a", append_axis=-2, return_stored=True), stored()[...])
    equal(stored()[...], np.r_[-A[:1], A[:2], -A[3:], A])


def test_mappings_and_stores_of_other_kinds(tmp_path):
    da.to_zarr(A, mapper := fsspec.get_mapper(str(tmp_path / "new")), "a")
    assert "native reader" in da.from_zarr(mapper, "a").explain()
    da.to_zarr(-A, plain := dict(mapper), "b")
    assert {type(value) for value in plain.values()} == {bytes}
    equal(da.from_zarr(plain, "a") - da.from_zarr(plain, "b"), 2 * A)
    equal(da.from_zarr(f"simplecache::{tmp_path}/new", "a"), A)
    with zarr.storage.ZipStore(tmp_path / "a.zip", mode="w") as store:
        da.from_array(A, (3, 5)).to_zarr(store, "a", chunks=4)
        equal(da.from_zarr(store, "a"), A)
    with pytest.raises(TypeError, match="None"):
        da.to_zarr(A, None)


def test_a_zip_file_of_fsspec(server):  # noqa: F811
    da.to_zarr(A, path := server.root / "a.zip", "a", chunks=5)
    fsspec.filesystem("memory").pipe(url := f"memory://{uuid.uuid4().hex}.zip", path.read_bytes())
    for location in url, f"zip://::{url}", io.BytesIO(path.read_bytes()):
        equal(da.from_zarr(location, "a"), A)


def test_strings_of_any_length_and_settings_of_zarr_python(tmp_path):
    words = np.array(["a", "bc", "déf"], "T")
    for _ in range(2):
        da.from_array(words, 2).to_zarr(tmp_path, "words", overwrite=True)
    equal(zarr.open_array(tmp_path / "words")[...], words)
    equal(da.from_zarr(tmp_path, "words").compute(), words)
    da.to_zarr(A, tmp_path / "f", zarr_format=2, order="F", dtype="f4")
    assert (z := zarr.open_array(tmp_path / "f")).order == "F" and z.dtype == "f4"


def test_a_new_array_takes_the_format_of_its_group():
    da.to_zarr_group(store := zarr.storage.MemoryStore(), attributes={"a": 1}, zarr_format=2)
    da.to_zarr(A, store, "x", codecs="zlib")
    da.consolidate_zarr(store)
    group = zarr.open_consolidated(store)
    assert dict(group.attrs) == {"a": 1} and group["x"].compressors == (numcodecs.Zlib(),)
    equal(da.from_zarr(group, "x"), A)


def test_casts_and_the_size_of_elements_in_blosc(tmp_path):
    z = zarr.create_array(tmp_path / "a", shape=A.shape, dtype="i2")
    da.to_zarr(A / 2, z)
    equal(z[...], A // 2)
    da.to_zarr(A, tmp_path / "b", compressors=zarr.codecs.BloscCodec())
    usual = zarr.create_array({}, data=A, compressors=zarr.codecs.BloscCodec())
    assert zarr.open_array(tmp_path / "b").compressors == usual.compressors


def test_what_cannot_be_honoured_is_an_error():
    da.to_zarr(A, store := zarr.storage.MemoryStore())
    with pytest.raises(TypeError, match="missing_is_error"):
        da.from_zarr(store, missing_is_error=True)
    with pytest.raises(TypeError, match="only to a URL"):
        da.from_zarr(store, storage_options={"anon": True})
    with pytest.raises(TypeError, match="durable"):
        da.to_zarr(A, store, "b", durable=True)
    with pytest.raises(FileNotFoundError):
        da.from_zarr("memory://absent")


def test_hdf5_features_that_the_library_lacks(tmp_path):
    records = np.array([(1.5, 2), (3, 4)], [("a", "f4"), ("b", ">i2")])
    with h5py.File(path := tmp_path / "a.h5", "w", libver="latest") as file:
        file.create_dataset("new", data=A, chunks=(3, 5), compression="gzip")
        file["records"], file["fixed"], file["free"] = records, np.array([b"ab", b"c"]), ["é", ""]
        file["one"] = "text"
        file.create_dataset("rows", (10,), "(12,)i4")[...] = A
        want = {name: file[name][...] for name in file}
    for name, values in want.items():
        equal(da.from_hdf5(path, name).compute(), values)
    x = da.from_hdf5(f"{path}/rows", "", (4, 5))
    assert "reader: h5py" in x.explain()
    equal(pickle.loads(pickle.dumps(x))[1::3, 2], A[1::3, 2])
    (x + 1).to_hdf5(path, "more")
    equal(da.from_hdf5(path, "more"), A + 1)
    with pytest.raises(ValueError, match="has changed"):
        x.compute()


@pytest.mark.parametrize("kind", ["NETCDF4", "NETCDF3_CLASSIC"])
def test_files_of_fsspec(tmp_path, kind):
    saved(path := tmp_path / "a.nc", kind)
    want, url = xr.load_dataset(path), f"memory://{uuid.uuid4().hex}"
    fsspec.filesystem("memory").pipe(url, path.read_bytes())
    archive = shutil.make_archive(tmp_path / "b", "zip", tmp_path, "a.nc")
    for make in (
        lambda: url,
        lambda: f"zip://a.nc::file://{archive}",
        lambda: fsspec.open(str(path)),
        lambda: io.BytesIO(path.read_bytes()),
    ):
        equal(da.from_hdf5(make(), "t", (4, 3), decode_cf=True), want.t)
        assert da.open_store(make())["t"].dimensions == want.t.dims
        xr.testing.assert_identical(xr.open_dataset(make(), engine="tessera", **LAZY).load(), want)


def cast(a, dtype):
    return a.view(dtype) if dtype == "S1" else a.astype(dtype)


class Counted(io.BytesIO):
    count = 0

    def read(self, size=-1):
        data = super().read(size)
        self.count += len(data)
        return data


@pytest.mark.parametrize(
    ("kind", "dtypes"),
    [
        ("NETCDF3_CLASSIC", ["i1"]),
        ("NETCDF3_64BIT_OFFSET", ["i2", "f8", "i4", "f4"]),
        ("NETCDF3_64BIT_DATA", ["S1", "u2", "i8"]),
    ],
)
def test_netcdf_3_in_a_file_object_is_read_in_parts(tmp_path, kind, dtypes):
    a = (np.arange(5 * 301 * 201).reshape(5, 301, 201) % 9 + 48).astype("u1")
    with netCDF4.Dataset(path := tmp_path / "a.nc", "w", format=kind) as file:
        for name, size in zip("tyx", (None, 301, 201), strict=True):
            file.createDimension(name, size)
        for dtype in dtypes:
            file.createVariable(dtype, dtype, tuple("tyx"))[:] = cast(a, dtype)
    for dtype in dtypes:
        x = da.from_hdf5(file := Counted(path.read_bytes()), dtype, (2, 100, 150))
        equal(x[3, 5:9, ::2], cast(a, dtype)[3, 5:9, ::2])
        assert file.count < 2 * 2**16
        equal(x, cast(a, dtype))
    with pytest.raises(ValueError, match="truncated"):
        da.from_hdf5(io.BytesIO(path.read_bytes()[:-999]), dtypes[-1]).compute()
    for end in range(4, 100, 7):
        with pytest.raises(ValueError, match="damaged"):
            da.open_store(io.BytesIO(path.read_bytes()[:end]))


@pytest.mark.parametrize(
    ("kind", "width"),
    [("NETCDF3_CLASSIC", 4), ("NETCDF3_64BIT_OFFSET", 4), ("NETCDF3_64BIT_DATA", 8)],
)
def test_a_streamed_netcdf_3_file_with_a_long_header_in_a_file_object(tmp_path, kind, width):
    with netCDF4.Dataset(path := tmp_path / "a.nc", "w", format=kind) as file:
        file.history = "é" * 50_000
        file.createDimension("t", None)
        file.createDimension("größe", 3)
        file.createVariable("c", "S1", ("t",), fill_value=b"?")[:2] = [b"a", b"b"]
        file.createVariable("v", "i2", ("t", "größe"))[:] = A[:, :3]
        file["v"].valid_range = np.array([-1, 300], "i2")
    data = path.read_bytes()
    data = data[: data.index(A[-1, :3].astype(">i2").tobytes()) + 8]  # netCDF4 adds spare bytes
    store = da.open_store(io.BytesIO(data[:4] + b"\xff" * width + data[4 + width :]))
    assert store.attrs == {"history": "é" * 50_000} and store["c"].attrs == {"_FillValue": b"?"}
    assert store["v"].dimensions == ("t", "größe") and store["v"].unlimited == (0,)
    equal(store["v"].attrs["valid_range"], np.array([-1, 300], "i2"), strict=True)
    equal(store["v"].array(), A[:, :3])
    equal(store["c"].array(), [b"a", b"b", *[b"?"] * 8])

    class Failing(io.BytesIO):
        def read(self, size=-1):
            if self.tell() > 0:
                raise TimeoutError("no answer")
            return super().read(size)

    with pytest.raises(TimeoutError, match="no answer"):
        da.open_store(Failing(data))


def test_references_as_kerchunk_makes_them(tmp_path):
    with h5py.File(path := tmp_path / "a.h5", "w") as file:
        dataset = file.create_dataset("a", data=A, chunks=(5, 12), compression="gzip")
        parts = [dataset.id.get_chunk_info(i) for i in range(2)]
    array = {"shape": A.shape, "chunks": (5, 12), "dtype": "<i4", "order": "C", "zarr_format": 2}
    array |= {"compressor": {"id": "zlib"}, "filters": None, "fill_value": None}
    documents = {".zgroup": {"zarr_format": 2}, "a/.zarray": array}
    documents["a/.zattrs"] = {"_ARRAY_DIMENSIONS": ["y", "x"]}
    references = {key: json.dumps(value) for key, value in documents.items()}
    references |= {f"a/{i}.0": [str(path), x.byte_offset, x.size] for i, x in enumerate(parts)}
    options = {"fo": references}
    equal(x := da.from_zarr("reference://", "a", options), A)
    assert "native reader" in x.explain()
    ds = xr.open_dataset("reference://", engine="tessera", storage_options=options, **LAZY)
    equal(ds.a.sum("y"), A.sum(0))
    equal(da.from_zarr(fsspec.get_mapper("reference://", **options), "a"), A)
    path.unlink()
    with pytest.raises((OSError, RuntimeError)):
        x.compute()


def test_icechunk(tmp_path):
    icechunk = pytest.importorskip("icechunk")
    repository = icechunk.Repository.create(icechunk.in_memory_storage())
    session = repository.writable_session("main")
    sample()[["t"]].drop_vars("station").to_zarr(session.store, group="ds", consolidated=False)
    da.from_array(A, (3, 5)).to_zarr(session.store, "a")
    session.commit("first")
    store = repository.readonly_session("main").store
    equal(x := da.from_zarr(store, "a"), A)
    assert "zarr-python with icechunk" in x.explain()
    have = xr.open_dataset(store, engine="tessera", group="ds", **LAZY)
    xr.testing.assert_identical(have.load(), xr.load_dataset(store, engine="zarr", group="ds"))
    with pytest.raises(ValueError, match="read-only"):
        x.to_zarr(store, "b")


def test_unknown_options_go_to_fsspec_and_failures_are_not_masked(server):  # noqa: F811
    options = {"headers": {"X-Project": "maps"}}
    da.to_zarr(A, server.root / "b", chunks=5, **FOREIGN)
    saved(server.root / "ds", 2)
    server.asked()
    equal(da.from_zarr(f"{server.url}/b", storage_options=options), A)
    have = xr.open_dataset(f"{server.url}/ds", engine="tessera", storage_options=options)
    check(have, xr.load_dataset(server.root / "ds", engine="zarr"), ["source"])
    assert {headers["X-Project"] for _, headers in server.log} == {"maps"}
    for given in options, None:
        x = da.from_zarr(f"{server.url}/b", storage_options=given)
        server.faults["b/1.1"] = iter([403] * 9)
        with pytest.raises(Exception, match="403"):
            x.compute()
    server.faults = {"b/.zarray": iter([403] * 9)}
    with pytest.raises(PermissionError):
        da.from_zarr(f"{server.url}/b")


def test_damage_is_not_left_to_zarr_python(tmp_path):
    da.to_zarr(A, tmp_path, zarr_format=2, chunk_key_encoding={"name": "v2", "separator": "/"})
    document = json.loads((tmp_path / ".zarray").read_text()) | {"dimension_separator": "."}
    (tmp_path / ".zarray").write_text(json.dumps(document))
    assert not zarr.open_array(tmp_path)[...].any()
    with pytest.raises(ValueError, match="dimension_separator"):
        da.from_zarr(tmp_path)


def test_a_cluster_needs_pickle_for_a_fallback(tmp_path, cluster):
    da.to_zarr(A, tmp_path, chunks=5, **FOREIGN)
    with Client(cluster, timeout=PATIENCE, allow_pickle=False):
        with pytest.raises(ValueError, match=r"zarr-python.*--allow-pickle"):
            da.from_zarr(tmp_path).sum().compute()
        equal(da.from_zarr(tmp_path).compute(scheduler="threads"), A)
    made = LocalCluster(1, 1, allow_pickle=True, dashboard_address=None)
    with made, Client(made, timeout=PATIENCE):
        equal(da.from_zarr(tmp_path), A)


def test_keys_are_left_out_of_pickles_for_a_cluster(server):  # noqa: F811
    da.to_zarr(A, server.root / "bucket/b", **FOREIGN)
    for url, options in (
        (f"{server.url}/bucket/b", {"headers": {"Authorization": "made-up"}}),
        ("s3://bucket/b", {"key": "KEY", "secret": "made-up"}),
    ):
        x = da.from_zarr(url, storage_options=options)
        source = _core.lenders(sessions.current(), (x,))[0].kernel.args[0]
        assert b"made-up" not in shipping._Pickler(set()).dumps(source)
        assert b"made-up" in pickle.dumps(source)
        with secrets.for_cluster():
            assert b"made-up" not in pickle.dumps(x)


IMAGE = np.random.default_rng(1).integers(0, 2**16, (1024, 1024), "u2")
TILE_BYTES = 128 * 128 * IMAGE.itemsize


def test_a_slice_of_a_tiff_reads_only_its_tiles():
    tifffile = pytest.importorskip("tifffile")
    tifffile.imwrite(file := Counted(), IMAGE, tile=(128, 128), compression="zlib")
    file.seek(0)
    with tifffile.TiffFile(file) as image:
        x = da.from_zarr(image.aszarr())
        assert x.chunksize == (128, 128) and "tifffile" in x.explain()
        assert file.count < TILE_BYTES / 2
        equal(x[120:130, 300:310], IMAGE[120:130, 300:310])
        assert 2 * TILE_BYTES < file.count < 3 * TILE_BYTES
        equal(x, IMAGE)


def test_a_level_of_a_tiff_pyramid(tmp_path):
    tifffile = pytest.importorskip("tifffile")
    with tifffile.TiffWriter(path := tmp_path / "a.tif") as file:
        file.write(IMAGE[:64, :64], tile=(16, 16), subifds=1)
        file.write(IMAGE[:64:2, :64:2], tile=(16, 16), subfiletype=1)
    with tifffile.imread(path, aszarr=True) as store:
        equal(da.from_zarr(store, "1"), IMAGE[:64:2, :64:2])


@pytest.mark.parametrize("way", ["open_rasterio", "open_dataset"])
def test_a_slice_of_a_geotiff_reads_only_its_tiles(tmp_path, monkeypatch, way):
    rioxarray, rasterio = pytest.importorskip("rioxarray"), pytest.importorskip("rasterio")
    form = {"width": 1024, "height": 1024, "count": 1, "dtype": "uint16", "blocksize": 128}
    form["compress"] = "lerc"  # which stays with GDAL
    form["transform"] = rasterio.Affine(2, 0, 0, 0, -2, 0)
    with rasterio.open(path := tmp_path / "a.tif", "w", "COG", **form) as file:
        file.write(IMAGE, 1)
    wrapper, sizes = rioxarray._io.RasterioArrayWrapper, []
    read = wrapper._getitem
    monkeypatch.setattr(wrapper, "_getitem", lambda *a: sizes.append((x := read(*a)).size) or x)
    if way == "open_dataset":
        band = xr.open_dataset(path, engine="rasterio", **LAZY).band_data
    else:
        with xr.set_options(chunk_manager="tessera"):
            band = rioxarray.open_rasterio(path, chunks={"y": 128, "x": 128})
    assert band.data.chunksize == (1, 128, 128) and "rioxarray" in band.data.explain()
    assert sum(sizes) == 0
    equal(band[0, 120:130, 300:310], IMAGE[120:130, 300:310])
    assert len(sizes) == 2 and sum(sizes) <= 2 * 128 * 128
    equal(band[0], IMAGE)


def test_a_damaged_header_of_netcdf3_in_a_file_object_is_a_value_error():
    data = xr.Dataset(
        {"a": (("t", "x"), np.ones((3, 2), "i2"), {"units": "m"}), "b": ("t", np.ones(3))}
    )
    sound = bytes(data.to_netcdf(engine="scipy", unlimited_dims=["t"]))
    refused = 0
    for at in range(3, len(sound) - 36):
        for value in (0, 1, 0x7F, 0xFF):
            damaged = io.BytesIO(sound[:at] + bytes([value]) + sound[at + 1 :])
            try:
                store = da.open_store(damaged)
                for entry in (store[name] for name in store.members if name):
                    entry._source[(slice(0, 2),) * len(entry.shape)]
            except ValueError:
                refused += 1
    assert refused > 100


def test_the_words_in_a_name_do_not_choose_a_fallback(tmp_path):
    path = tmp_path / "the codec x is not supported"
    zarr.create_array(path, data=np.arange(4))
    with pytest.raises(ValueError, match=r"exists|already") as raised:
        da.ones(4).to_zarr(path)
    assert "not supported" in str(raised.value)
    (path / "zarr.json").write_text("{")
    with pytest.raises(ValueError, match="not valid JSON") as raised:
        da.from_zarr(path)
    assert not hasattr(raised.value, "__notes__")


@pytest.mark.parametrize("is_local", [True, False])
def test_a_write_by_zarr_python_warns_of_stale_consolidated_metadata(tmp_path, is_local):
    store = tmp_path if is_local else zarr.storage.MemoryStore()
    words = da.from_array(np.array(["ebb", "flow"]))
    words.to_zarr(store, "v", zarr_format=2)
    da.consolidate_zarr(store)
    with pytest.warns(UserWarning, match="call consolidate_zarr"):
        words.to_zarr(store, "v", append_axis=0)
    da.consolidate_zarr(store)
    assert zarr.open_consolidated(store)["v"].shape == (4,)
