# SPDX-License-Identifier: Apache-2.0
"""engine="tessera" against xarray's own engines."""

import gzip
import pickle
import re
import shutil
import subprocess
import sys

import fsspec
import h5py
import netCDF4
import numpy as np
import pytest
import xarray as xr
import zarr
from daemons import PATIENCE
from test_servers import KEYS, server  # noqa: F401
from xarray.testing import assert_identical

pytestmark = pytest.mark.filterwarnings("ignore::UserWarning", "ignore:Failed to open Zarr")
LAZY = {"chunks": {}, "chunked_array_type": "tessera"}
KINDS = ["NETCDF4", "NETCDF3_64BIT", 2, 3]


def sample():
    t = np.arange(24.0).reshape(6, 4)
    t[1, 2] = np.nan
    packing = {"dtype": "i2", "scale_factor": np.float32(0.5), "_FillValue": -1}
    times = np.arange("2001-01", "2001-07", dtype="M8[M]").astype("M8[ns]")
    variables = {
        "t": (("time", "station"), t, {"valid_range": np.array([0, 99], "i2")}, packing),
        "code": ("station", np.array([b"a", b"bc", b"", b"def"])),
        "is_wet": ("station", [True, False, True, True]),
        "age": ("time", np.arange(6).astype("m8[h]").astype("m8[s]")),
        "b": ((), 1.5),
    }
    coords = {"time": times, "station": ["nörd", "south", "e", "w"], "h": ("station", t[0])}
    return xr.Dataset(variables, coords, {"z": 1.5, "a": "text"})


def saved(path, kind):
    """Write the sample, and return the name of xarray's engine for it."""
    if kind in (2, 3):
        grid = {"chunks": (2, 2)} | ({"shards": (4, 4)} if kind == 3 else {})
        (ds := sample()).t.encoding |= grid
        ds.to_zarr(path, zarr_format=kind)
        return "zarr"
    (ds := sample()).t.encoding |= {"zlib": True, "complevel": 3, "chunksizes": (2, 2)}
    ds.to_netcdf(path, format=kind, unlimited_dims=["time"])
    return "netcdf4"


def shown(value):
    """A value with its type. Equal dtypes may have different reprs."""
    return (value.str, value.metadata) if isinstance(value, np.dtype) else repr(value)


def facts(ds, ignored=()):
    def encoding(x):
        return {key: shown(value) for key, value in x.encoding.items() if key not in ignored}

    variables = [(name, x.dtype, repr(x.attrs), encoding(x)) for name, x in ds.variables.items()]
    return [*variables, repr(ds.attrs), encoding(ds)]


def check(have, want, ignored=()):
    assert_identical(have.load(), want.load())
    for ours, theirs in zip(facts(have, ignored), facts(want, ignored), strict=True):
        assert ours == theirs


def hide(monkeypatch, *names):
    for name in names:
        monkeypatch.setitem(sys.modules, name, None)


@pytest.mark.sample(1)
@pytest.mark.parametrize(
    ("kind", "anywhere"),
    [*((kind, "embedded") for kind in KINDS), ("NETCDF4", "cluster")],
    indirect=["anywhere"],
)
def test_datasets_and_encodings_are_those_of_xarray(tmp_path, kind, anywhere):
    engine = saved(path := tmp_path / "a", kind)
    want = xr.load_dataset(path, engine=engine)
    check(xr.open_dataset(path, engine="tessera"), want)
    lazy = xr.open_dataset(path, engine="tessera", **LAZY)
    plan = lazy.t.data.explain()
    assert "native reader" in plan and "python.local" not in plan
    check(lazy, want)


@pytest.mark.parametrize("kind", ["NETCDF4", 3])
def test_options_mean_what_they_mean_to_xarray(tmp_path, kind):
    engine = saved(path := tmp_path / "a", kind)
    for options in (
        {"decode_cf": False},
        {"mask_and_scale": {"t": False}, "decode_coords": False, "decode_timedelta": False},
        {"decode_times": xr.coders.CFDatetimeCoder(use_cftime=True), "concat_characters": False},
        {"drop_variables": ["h", "station"], "create_default_indexes": False},
        {"zarr_format": 3, "consolidated": True} if kind == 3 else {"lock": False},
    ):
        have = xr.open_dataset(path, engine="tessera", **options)
        check(have, xr.load_dataset(path, engine=engine, **options))
    for wrong in {"novel": 1}, {"mode": "w"}, {"zarr_format": 2}, {"storage_options": {"a": 1}}:
        with pytest.raises((TypeError, ValueError, FileNotFoundError)):
            xr.open_dataset(path, engine="tessera", **wrong)


@pytest.mark.parametrize("has_zarr", [True, False])
def test_consolidated_metadata_can_be_required(tmp_path, monkeypatch, has_zarr):
    sample()[["b"]].to_zarr(tmp_path, consolidated=False)
    hide(monkeypatch, *() if has_zarr else ["zarr"])
    assert xr.open_dataset(tmp_path, engine="tessera", consolidated=False).b == 1.5
    with pytest.raises(ValueError, match="onsolidated"):
        xr.open_dataset(tmp_path, engine="tessera", consolidated=True)


def test_other_handles_of_a_file_with_strings_stay_usable(tmp_path):
    saved(path := tmp_path / "a", "NETCDF4")
    with netCDF4.Dataset(path) as other:
        for _ in range(9):
            xr.load_dataset(path, engine="tessera")
        netCDF4.Dataset(path).close()
        assert other["station"][1] == "south"


@pytest.mark.parametrize("kind", KINDS[:2])
def test_text_is_not_read_from_a_file_that_has_changed(tmp_path, kind):
    saved(path := tmp_path / "a", kind)
    ds = xr.open_dataset(path, engine="tessera")[["code"]]
    assert "reader: netCDF4" in ds.code.chunk(chunked_array_type="tessera").data.explain()
    with pytest.raises(PermissionError, match="not yet been read"):
        ds.to_netcdf(path)
    path.write_bytes(b"")
    with pytest.raises(ValueError, match="has changed"):
        ds.load()


def test_unusual_variables_of_netcdf(tmp_path):
    with netCDF4.Dataset(path := tmp_path / "a.nc", "w") as file:
        file.createDimension("x", 3)
        file.createDimension("unused", None)
        file.setncattr("with_zero", "a\0b")
        big = file.createVariable("big", ">f4", "x", endian="big", fill_value=2)
        big[:] = [1, 2, 3]
        file.createVariable("big_int", ">i2", "x", endian="big")[:] = [1, 2, 3]
        unsigned = file.createVariable("unsigned", "i1", "x")
        unsigned[:] = [-1, 0, 1]
        unsigned.setncatts({"_Unsigned": "true", "scale_factor": 0.1})
        file.createVariable("rounded", "f8", "x", least_significant_digit=1)[:] = [0.11, 0.5, 7]
        file.createVariable("named", "f8", "x").setncattr("missing_value", "none")
        clouds = file.createEnumType("u1", "clouds", {"clear": 0, "fog": 1})
        file.createVariable("sky", clouds, "x", fill_value=0)[:] = np.array([0, 1, 1], "u1")
        pair = file.createCompoundType(np.dtype([("a", "f4"), ("b", "i4")]), "pair")
        file.createVariable("pairs", pair, "x")[:] = np.ones(3, pair.dtype)
    for options in {}, LAZY:
        check(xr.open_dataset(path, engine="tessera", **options), xr.load_dataset(path))


@pytest.mark.parametrize("engine", ["netcdf4", "zarr", "nothing"])
def test_groups(tmp_path, monkeypatch, engine):
    ds = sample()[["t"]].drop_vars("station")
    tree = xr.DataTree.from_dict({"/": ds[["time"]], "z/deep": ds, "a": ds * 2})
    path, own = tmp_path / "a", "zarr" if engine == "zarr" else "netcdf4"
    tree.to_zarr(path) if engine == "zarr" else tree.to_netcdf(path, engine=own)
    want = {group: xr.open_groups(path, engine=own, group=group) for group in (None, "z")}
    whole = xr.open_datatree(path, engine=own).load()
    [ds.load() for groups in want.values() for ds in groups.values()]
    hide(monkeypatch, *["netCDF4", "h5netcdf", "h5py"] * (engine == "nothing"))
    assert_identical(xr.open_datatree(path, engine="tessera", **LAZY).load(), whole)
    check(xr.open_dataset(path, engine="tessera", group="/z/deep"), want["z"]["deep"], ["source"])
    for group, datasets in want.items():
        have = xr.open_groups(path, engine="tessera", group=group)
        assert list(have) == list(datasets)
        for name in have:
            check(have[name], datasets[name])


def test_hdf5_without_dimension_names(tmp_path):
    with h5py.File(path := tmp_path / "a.h5", "w") as file:
        file["square"], file["row"], file["g/x"] = np.eye(3), np.arange(3), np.arange(5)
        file["words"] = ["a", "bc"]
    with xr.open_datatree(path, engine="h5netcdf", phony_dims="sort") as want:
        assert_identical(xr.open_datatree(path, engine="tessera", phony_dims="sort"), want)
    tree = xr.open_datatree(path, engine="tessera")
    assert (tree.square.dims, tree["g/x"].dims) == (("dim_0_3", "dim_1_3"), ("dim_0_5",))
    assert list(tree.words.values) == ["a", "bc"]
    with h5py.File(path := tmp_path / "b.h5", "w") as file:
        file["z"], file["g/up"] = [1j], file
    assert xr.open_dataset(path, engine="tessera").z == 1j
    with pytest.raises(ValueError, match="nested"):
        xr.open_datatree(path, engine="tessera")


@pytest.mark.parametrize("kind", KINDS)
def test_numbers_need_no_other_package(tmp_path, monkeypatch, kind):
    engine = saved(path := tmp_path / "a", kind)
    text = [] if kind == "NETCDF3_64BIT" else ["code", "station"]
    want = xr.load_dataset(path, engine=engine, drop_variables=text)
    hide(monkeypatch, "netCDF4", "h5netcdf", "h5py", "zarr", "scipy", "fsspec")
    have = xr.open_dataset(path, engine="tessera", drop_variables=text)
    if engine == "zarr":
        want = want[list(have.variables)]  # which are in the order of their names
        have = have[list(have.variables)]
    check(have, want, ["compressors", "filters", "serializer"])


@pytest.mark.parametrize("kind", ["NETCDF4", 3])
def test_compression_and_shards_survive_saving(tmp_path, kind):
    engine = saved(tmp_path / "a", kind)
    ds = xr.open_dataset(tmp_path / "a", engine="tessera")
    ds.to_zarr(tmp_path / "b", zarr_format=kind) if engine == "zarr" else ds.to_netcdf(
        tmp_path / "b", format=kind
    )
    first, second = (xr.load_dataset(tmp_path / name, engine=engine) for name in "ab")
    assert_identical(second, first)
    assert facts(second[["t"]], ["source"])[0] == facts(first[["t"]], ["source"])[0]


@pytest.mark.parametrize("kind", ["NETCDF4", 3])
def test_a_pickle_opens_the_store_again(tmp_path, monkeypatch, kind):
    engine = saved(tmp_path / "a", kind)
    monkeypatch.chdir(tmp_path)
    opened = [xr.open_dataset("a", engine="tessera", **more) for more in ({}, LAZY, {"chunks": {}})]
    pickles = [pickle.dumps(ds) for ds in opened]
    monkeypatch.chdir("/")
    want = xr.load_dataset(tmp_path / "a", engine=engine)
    if engine == "zarr":
        want[["t"]].drop_vars(["station", "h"]).to_zarr(tmp_path / "a", append_dim="time")
    for data in pickles:
        check(pickle.loads(data), want)


@pytest.mark.parametrize("kind", KINDS[:3])
def test_text_on_a_server(server, monkeypatch, kind):  # noqa: F811
    engine = saved(path := server.root / "a", kind)
    want = xr.load_dataset(path, engine=engine)
    hide(monkeypatch, "aiohttp", "fsspec.implementations.http")
    have = xr.open_dataset(f"{server.url}/a", engine="tessera")
    check(pickle.loads(pickle.dumps(have)), want, ["source"])


def test_text_in_a_large_file_in_a_bucket(server):  # noqa: F811
    (server.root / "bucket").mkdir()
    with netCDF4.Dataset(path := server.root / "bucket/a.nc", "w") as file:
        group = file.createGroup("g")
        for name, size in ("time", None), ("x", 10**6), ("letter", 10**4):
            group.createDimension(name, size)
        group.createVariable("t", "f4", ("time", "x"))[:4] = 1
        group.createVariable("short", str, "time")[:2] = np.array(["a", "bc"], object)
        group.createVariable("long", "S1", ("time", "letter"), chunksizes=(4, 10**4))[:3] = b"z"
    server.keys = tuple(KEYS.values())
    options = dict(zip(("key", "secret", "token"), server.keys, strict=True))
    have = xr.open_dataset("s3://bucket/a.nc/g", engine="tessera", storage_options=options)
    assert_identical(have[["short", "long"]], xr.load_dataset(path, group="g")[["short", "long"]])
    ranges = [one.removeprefix("bytes=").split("-") for _, one in server.asked() if one]
    assert sum(int(last) - int(first) for first, last in ranges) < 2**20


def test_text_in_a_bucket_needs_no_s3fs_and_opening_reads_no_data(server, monkeypatch):  # noqa: F811
    saved(path := server.root / "bucket/a", 3)
    hide(monkeypatch, "s3fs")
    server.keys = tuple(KEYS.values())
    options = dict(zip(("key", "secret", "token"), server.keys, strict=True))
    server.asked()
    ds = xr.open_dataset("s3://bucket/a", engine="tessera", storage_options=options, **LAZY)
    read = {key.split("/")[2] for key, _ in server.asked() if "/c/" in key}
    assert read == {"time", "station"}
    check(ds, xr.load_dataset(path, engine="zarr"), ["source"])


def test_a_zip_file_and_a_gzip_file(tmp_path):
    saved(tmp_path / "a", 2)
    archive = shutil.make_archive(tmp_path / "b", "zip", tmp_path, "a")
    want = xr.load_dataset(tmp_path / "a", engine="zarr")
    check(xr.open_dataset(archive, engine="tessera"), want, ["source"])
    (path := tmp_path / "c.nc.gz").write_bytes(gzip.compress(sample().to_netcdf(engine="scipy")))
    check(xr.open_dataset(path, engine="tessera"), xr.open_dataset(path))


def test_a_variable_that_is_cut_off_is_not_read_as_zeros(tmp_path):
    xr.Dataset({"t": ("x", np.ones(99))}).to_netcdf(path := tmp_path / "a", format="NETCDF3_64BIT")
    path.write_bytes(path.read_bytes()[:-80])
    with pytest.raises(ValueError, match="truncated"):
        xr.open_dataset(path, engine="tessera")


def test_a_codec_that_nobody_knows_is_refused_unless_its_variable_is_dropped(tmp_path):
    sample().to_zarr(tmp_path, zarr_format=2, consolidated=False)
    document = tmp_path / "t/.zarray"
    codec = zarr.open_array(tmp_path / "t").compressors[0].codec_id
    document.write_text(document.read_text().replace(codec, "novel"))
    with pytest.raises(ValueError, match=r"'t' .*novel.*drop_variables"):
        xr.open_dataset(tmp_path, engine="tessera")
    ds = xr.open_dataset(tmp_path, engine="tessera", drop_variables="t")
    assert_identical(ds, sample().drop_vars("t"))


@pytest.mark.parametrize("chunks", [None, {}])
@pytest.mark.parametrize("kind", ["s3", "mapper", "memory"])
def test_no_store_is_emptied_under_its_dataset(server, tmp_path, monkeypatch, kind, chunks):  # noqa: F811
    ds = xr.Dataset({"t": ("x", [1.0, 2, 3])})
    store = {
        "s3": "s3://own",
        "mapper": fsspec.get_mapper(str(tmp_path / "own"), auto_mkdir=True),
        "memory": zarr.storage.MemoryStore(),
    }[kind]
    ds.to_zarr(server.root / "own" if kind == "s3" else store)
    opened = xr.open_dataset(store, engine="tessera", chunks=chunks, chunked_array_type="tessera")
    with pytest.raises(PermissionError, match="not yet been read"):
        opened.to_zarr(store, mode="w")
    opened.to_zarr(tmp_path / "other", mode="w")
    assert_identical(opened.load(), ds)


@pytest.mark.parametrize("engine", ["tessera", "netcdf4"])
@pytest.mark.parametrize("lengths", [(1, 1, 1), (2, 0, 3)])
def test_elements_of_variable_length_stay_arrays(tmp_path, engine, lengths):
    with netCDF4.Dataset(tmp_path / "a.nc", "w") as file:
        file.createDimension("x", 3)
        variable = file.createVariable("v", file.createVLType("i4", "row"), "x")
        for i, length in enumerate(lengths):
            variable[i] = np.arange(length, dtype="i4")
    with xr.open_dataset(tmp_path / "a.nc", **LAZY | {"engine": engine}) as ds:
        assert [list(row) for row in ds.v.values] == [list(range(n)) for n in lengths]


@pytest.mark.sample(1)
@pytest.mark.parametrize("kind", ["path", "url", "object"])
def test_a_damaged_heap_of_strings_is_an_error(server, kind):  # noqa: F811
    names = [f"station {i}" * 40 for i in range(40)]
    ds = xr.Dataset(coords={"name": np.array(names, object)})
    ds.to_netcdf(path := server.root / "a.nc")
    data = bytearray(path.read_bytes())
    data[(at := data.rindex(b"GCOL") + 16) : at + 32] = bytes(32)
    path.write_bytes(data)
    source = {"path": f"'{path}'", "url": f"'{server.url}/a.nc'", "object": f"open('{path}', 'rb')"}
    code = f"import xarray; xarray.open_dataset({source[kind]}, engine='tessera').load()"
    ended = subprocess.run(
        [sys.executable, "-c", code], capture_output=True, timeout=PATIENCE, check=False
    )
    assert re.search(rb"ValueError: .*(global heap|damaged)", ended.stderr), ended.stderr
