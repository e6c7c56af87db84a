# SPDX-License-Identifier: Apache-2.0
"""The calls of tessera/netcdf.h, and copies to NetCDF, beside the files that xarray writes."""

import ctypes as c
import json
import os
import pathlib
import subprocess
import zlib

import h5py
import netCDF4
import numpy as np
import pytest
import xarray as xr
from c_library import DTYPES, Chunks, Handle, call
from daemons import PATIENCE, Daemons, until
from netcdf_readers import assert_same_file
from tessera._runtime.programs import path_of
from test_store_program import climate, in_a_room, run  # noqa: F401

pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")

I8, I16, F32 = map(DTYPES.index, ("i1", "i2", "f4"))
MAPS = np.random.default_rng(0).uniform(0, 100, (5, 7, 9))
HOLES = np.where(MAPS < 20, np.nan, MAPS)
AXES = ("time", "y", "x")
THREADS = ("--nthreads 1", "--nthreads 5 --memory-limit 32MB", "--nthreads 40")


class Options(c.Structure):
    _fields_ = [
        ("struct_bytes", c.c_size_t),
        *((x, c.c_char_p) for x in ("dimensions", "unlimited", "attributes", "attribute_dtypes")),
        ("like", c.c_void_p),
        ("dtype", c.c_int),
        ("scale_factor", c.c_double),
        ("add_offset", c.c_double),
        ("fill_value", c.c_char_p),
        ("chunks", Chunks),
        ("deflate_level", c.c_int),
        ("no_shuffle", c.c_bool),
        ("fletcher32", c.c_bool),
    ]


class Opening(c.Structure):
    _fields_ = [("struct_bytes", c.c_size_t), ("chunks", Chunks), ("decode_cf", c.c_bool)]


def converted(value):
    if isinstance(value, tuple):
        return Chunks(len(value), value)
    value = json.dumps(value) if isinstance(value, dict) else value
    return value.encode() if isinstance(value, str) else value


def options(kind=Options, **fields):
    return c.byref(kind(c.sizeof(kind), **{k: converted(x) for k, x in fields.items()}))


class File:
    def __init__(self, where):
        self.session = call("session_open_with", where, None)
        self.handle = call("netcdf_new", self.session)

    def array(self, values):
        np.save(path := f"{len(os.listdir())}.npy", values)
        return call("load_npy", self.session, path, converted((3,) * np.ndim(values)))

    def add(self, name, x, dimensions="time,y,x", **fields):
        x = x if isinstance(x, Handle) else self.array(x)
        call("netcdf_add", self.handle, name, x, options(dimensions=dimensions, **fields))
        call("array_free", x)

    def save(self, path="made.nc"):
        """Return the message of a failure."""
        failed = call("netcdf_save", self.handle, path, result=c.c_int)
        return call("session_error", self.session, result=c.c_char_p).decode() if failed else ""


@pytest.fixture(scope="module")
def scheduler(tmp_path_factory):
    with Daemons(tmp_path_factory.mktemp("netcdf")) as daemons:
        daemons.scheduler()
        daemons.worker()
        daemons.worker()
        until(lambda: os.path.exists(daemons.file))
        yield daemons.file


@pytest.fixture(params=["embedded", "cluster"])
def file(request, scheduler):
    made = File(scheduler if request.param == "cluster" else "embedded")
    yield made
    call("netcdf_free", made.handle)
    call("session_close", made.session)
    assert not list(pathlib.Path().glob(".*"))


def test_every_dtype_and_storage_gives_the_file_of_xarray(file):
    wanted = xr.Dataset()
    for dtype in DTYPES[1:12]:
        values = MAPS.astype(dtype)
        for level, chunks, has_sum in (0, (), False), (0, (2, 7, 4), False), (3, (4, 2, 9), True):
            name = f"{values.dtype}_{level}_{len(chunks)}"
            file.add(name, values, chunks=chunks, deflate_level=level, fletcher32=has_sum)
            how = {"zlib": level > 0, "complevel": level, "chunksizes": chunks or None}
            wanted[name] = AXES, values, {}, how | {"fletcher32": has_sum}
    wanted.to_netcdf("wanted.nc", engine="netcdf4")
    assert not file.save()
    assert_same_file("made.nc", "wanted.nc")


def bytes_of_all_kinds(seed, count):
    """Stretches for which deflate chooses stored blocks, long codes, runs and distant matches."""
    draw, parts = np.random.default_rng(seed), []
    kinds = (
        lambda n: draw.integers(0, 256, n),
        lambda n: draw.integers(0, 9, n),
        lambda n: draw.geometric(draw.uniform(0.02, 0.7), n),
        lambda n: np.full(n, n),
        lambda n: np.resize(draw.integers(0, 256, draw.integers(1, 32768)), n),
        lambda n: np.repeat(draw.integers(0, 256, n // 99), draw.integers(1, 300, n // 99)),
    )
    while sum(map(len, parts)) < count:
        parts.append(kinds[draw.integers(len(kinds))](int(2 ** draw.uniform(7, 19))))
    return np.concatenate(parts)[:count].astype("u1")


@pytest.mark.parametrize("level", [1, 2, 5, 9])
def test_zlib_reads_a_chunk_that_was_compressed_in_pieces(file, level):
    values = bytes_of_all_kinds(level, 5_000_003)
    np.save("a.npy", values)
    x = call("load_npy", file.session, "a.npy", converted((10**6,)))
    file.add("v", x, "x", chunks=values.shape, deflate_level=level)
    assert not file.save()
    with h5py.File("made.nc") as made:
        _, stored = made["v"].id.read_direct_chunk((0,))
    assert zlib.decompress(stored) == values.tobytes()
    assert stored.count(b"\0\0\xff\xff") >= len(values) // 2**18 - 1  # each ends a piece


@pytest.mark.parametrize("level", [1, 4, 9])
def test_a_chunk_in_pieces_is_about_as_small_as_with_zlib(file, level):
    values = np.random.default_rng(0).normal(size=500_000).cumsum().astype("f4")
    np.save("a.npy", values)
    x = call("load_npy", file.session, "a.npy", converted(values.shape))
    file.add("v", x, "x", deflate_level=level)
    assert not file.save()
    with h5py.File("made.nc") as made:
        _, stored = made["v"].id.read_direct_chunk((0,))
    assert len(stored) < 1.02 * len(zlib.compress(zlib.decompress(stored), level))


def test_a_group_refuses_a_dtype_without_an_attribute(file):
    given = options(attributes={"a": 3}, attribute_dtypes={"b": "int8"})
    call("netcdf_group", file.handle, "g", given)
    assert "names 'b'" in file.save()


def test_packing_and_attributes_are_those_of_xarray(file):
    notes = {"a": "K", "b": "°C", "c": "", "d": ["x", "yz"], "e": [1, 2], "f": 2.0, "g": np.inf}
    notes |= {"h": 2**63 + 1, "i": "NaN", "j": "x" * 70_000, "k": 0.5}
    packing = {"scale_factor": 0.01, "add_offset": 50.0}
    file.add("packed", HOLES.astype("f4"), dtype=I16, **packing)
    file.add("rounded", HOLES, dtype=I8, fill_value=np.int8(-1).tobytes())
    file.add("masked", HOLES, dtype=F32, fill_value=np.float32(1e20).tobytes())
    given = options(attributes=notes, attribute_dtypes={"k": "float32"})
    call("netcdf_group", file.handle, None, given)
    variables = {
        "packed": (AXES, HOLES.astype("f4"), {}, {"dtype": "i2", "_FillValue": -32767, **packing}),
        "rounded": (AXES, HOLES, {}, {"dtype": "i1", "_FillValue": -1}),
        "masked": (AXES, HOLES, {}, {"dtype": "f4", "_FillValue": 1e20}),
    }
    xr.Dataset(variables, attrs=notes | {"k": np.float32(0.5)}).to_netcdf(
        "wanted.nc", engine="netcdf4"
    )
    assert not file.save()
    assert_same_file("made.nc", "wanted.nc")


def test_attributes_set_or_remove_the_mask(file):
    cases = {
        "fill": (HOLES, {"_FillValue": 1e20}, {}),
        "missing": (HOLES, {"missing_value": -9.0, "_FillValue": None}, {}),
        "both": (HOLES, {"missing_value": -9.0}, {"_FillValue": -9.0}),
        "none": (HOLES, {"_FillValue": None}, {}),
        "whole": (MAPS, {"_FillValue": None}, {"dtype": "i2"}),
    }
    for name, (values, given, more) in cases.items():
        file.add(name, values, attributes=given, dtype=I16 if "dtype" in more else 0)
    wanted = {name: (AXES, x, {}, given | more) for name, (x, given, more) in cases.items()}
    xr.Dataset(wanted).to_netcdf("wanted.nc", engine="netcdf4")
    assert not file.save()
    assert_same_file("made.nc", "wanted.nc")


def stored(file, name):
    """The array and the entry of a variable of in.nc that is not decoded."""
    dataset, entry = Handle(), Handle()
    call("dataset_open", file.session, "in.nc", None, c.byref(dataset))
    call("dataset_describe", file.session, dataset, name, c.byref(entry))
    return dataset, call("dataset_array", file.session, dataset, name, Chunks()), entry


def add_undecoded(file, encoding, **fields):
    xr.Dataset({"v": (AXES, 2 * HOLES, {}, encoding)}).to_netcdf("in.nc")
    dataset, x, entry = stored(file, "v")
    file.add("v", x, like=entry, **fields)
    call("entry_free", entry)
    call("dataset_close", dataset)


@pytest.mark.parametrize(
    ("encoding", "fields"),
    [
        ({"dtype": "i2", "_FillValue": -1}, {"fill_value": np.int16(-7).tobytes()}),
        ({"dtype": "i2", "_FillValue": -1}, {"attributes": {"_FillValue": -7}}),
        ({"_FillValue": -999}, {"dtype": I16, "scale_factor": 0.1}),
        ({"_FillValue": -999}, {"add_offset": 1}),
        ({"_FillValue": None, "missing_value": 1e20}, {"dtype": F32}),
        ({"dtype": "i1", "_FillValue": -1, "_Unsigned": "true"}, {"dtype": I16}),
    ],
)
def test_the_encoding_of_undecoded_elements_cannot_be_changed(file, encoding, fields):
    add_undecoded(file, encoding, **fields)
    assert "decode_cf" in file.save()


def test_undecoded_elements_can_be_widened(file):
    add_undecoded(file, {"dtype": "i2", "_FillValue": -1}, dtype=F32)
    assert not file.save()
    np.testing.assert_array_equal(xr.load_dataset("made.nc").v, np.round(2 * HOLES))


def test_a_list_of_missing_values_has_the_stored_dtype(file):
    file.add("v", MAPS.astype("i2"), attributes={"missing_value": [-1, -2]})
    assert not file.save()
    with netCDF4.Dataset("made.nc") as made:
        np.testing.assert_array_equal(made["v"].missing_value, np.int16([-1, -2]), strict=True)


@pytest.mark.parametrize("version", [2, 3])
def test_a_copy_through_zarr_adds_no_second_mask(version):
    encoding = {"_FillValue": None, "missing_value": -999.0}
    xr.Dataset({"v": (AXES, HOLES, {}, encoding)}).to_netcdf("in.nc", engine="netcdf4")
    run(f"copy in.nc a.zarr --format {version}")
    run("copy a.zarr made.nc")
    assert_same_file("made.nc", "in.nc", ["dtype"])


@pytest.mark.parametrize("kind", ["NETCDF4", "NETCDF3_CLASSIC"])
@pytest.mark.parametrize("axes", [(), ("letters",)])
def test_a_grid_mapping_of_characters_keeps_its_attributes(file, kind, axes):
    notes = {"grid_mapping_name": "rotated_latitude_longitude", "grid_north_pole_latitude": 39.25}
    with netCDF4.Dataset("in.nc", "w", format=kind) as source:
        source.createDimension("letters", 1), source.createDimension("x", 3)
        source.createVariable("crs", "S1", axes, fill_value=b"-").setncatts(notes)
        source.createVariable("v", "f4", "x").grid_mapping = "crs"
    dataset, x, entry = stored(file, "v")
    file.add("v", x, "x", like=entry)
    call("netcdf_copy_coordinates", file.handle, dataset)
    call("entry_free", entry)
    call("dataset_close", dataset)
    assert not file.save()
    for target in "a.nc", "a.zarr", "b.zarr --format 2":
        run(f"copy in.nc {target} --chunks -1")
    for path in "made.nc", "a.nc", "a.zarr", "b.zarr":
        crs = xr.load_dataset(path).crs.fillna(b"-")
        assert (crs.item(), crs.attrs) == (b"-", notes)


def test_a_coordinate_that_cannot_be_copied_is_named(file):
    xr.Dataset({"v": ("x", [1, 2], {"coordinates": "label"})}).to_netcdf("in.nc")
    with netCDF4.Dataset("in.nc", "a") as source:
        source.createVariable("label", source.createVLType("i4", "ragged"), "x")
    dataset, x, entry = stored(file, "v")
    file.add("v", x, "x", like=entry)
    call("netcdf_copy_coordinates", file.handle, dataset)
    call("entry_free", entry)
    call("dataset_close", dataset)
    assert "'v' refers to 'label'" in file.save()


def test_dimensions_and_groups_are_those_of_xarray(file):
    variables = {
        "v": (AXES, MAPS),
        "time": (("time",), np.arange(5.0)),
        "x": (("y", "x"), MAPS[0]),
        "scalar": ((), 2.5),
    }
    file.add("a/b/w", MAPS[0], "y, z")
    for name, (axes, values) in variables.items():
        # With netCDF 4.9.3, CDO cannot read such an "x" in chunks, even if netCDF has written it.
        level = 0 if name == "x" else 1
        unlimited = "time" if name == "time" else ""
        file.add(name, values, ",".join(axes), unlimited=unlimited, deflate_level=level)
    xr.Dataset(variables).to_netcdf("wanted.nc", engine="netcdf4", unlimited_dims=["time"])
    xr.Dataset({"w": (("y", "z"), MAPS[0])}).to_netcdf(
        "wanted.nc", "a", group="a/b", engine="netcdf4"
    )
    assert not file.save()
    assert_same_file("made.nc", "wanted.nc", ["dtype"])
    for path in "made.nc", "wanted.nc":
        with netCDF4.Dataset(path, "a") as opened:
            opened["v"][5], opened["time"][5] = MAPS[0], 5
            opened.createVariable("more", "f4", AXES)[:] = 1
    assert_same_file("made.nc", "wanted.nc", ["dtype"])


def test_an_empty_dimension_is_unlimited(file):
    file.add("v", MAPS[0], "y,x")
    file.add("empty", MAPS[:0])
    wanted = xr.Dataset({"v": (AXES[1:], MAPS[0]), "empty": (AXES, MAPS[:0])})
    wanted.to_netcdf("wanted.nc", engine="netcdf4")
    assert not file.save()
    assert_same_file("made.nc", "wanted.nc", ["dtype"])


def test_coordinates_and_attributes_are_carried_over(file):
    source = climate().assign_coords(height=2.0)
    source["edges"] = ("x", "side"), np.arange(12.0)[:, None] + [-0.5, 0.5]
    source.x.attrs["bounds"] = "edges"
    source.to_netcdf("in.nc", engine="netcdf4", unlimited_dims=["time"])
    dataset, entry = Handle(), Handle()
    call("dataset_open", file.session, "in.nc", options(Opening, decode_cf=True), c.byref(dataset))
    call("dataset_describe", file.session, dataset, "packed", c.byref(entry))
    file.add(
        "packed", call("dataset_array", file.session, dataset, "packed", Chunks()), None, like=entry
    )
    call("netcdf_copy_coordinates", file.handle, dataset)
    call("netcdf_copy", file.handle, dataset, None)
    call("entry_free", entry)
    call("dataset_close", dataset)
    os.symlink("in.nc", "link.nc")
    assert "'packed' is computed from" in file.save("link.nc")
    assert not file.save()
    source.packed.encoding.clear()
    source[["packed", "edges"]].to_netcdf("wanted.nc", engine="netcdf4", unlimited_dims=["time"])
    assert_same_file("made.nc", "wanted.nc", ["dtype"])


@pytest.mark.parametrize(
    ("name", "values", "fields", "words"),
    [
        ("v", MAPS, {}, "already has 'v'"),
        ("v/w", MAPS, {}, "already has 'v'"),
        (None, MAPS, {}, "does not allow"),
        ("w", Handle(), {}, "NULL"),
        ("w", MAPS[1:], {}, "'time' has size 5"),
        ("w", MAPS[0], {}, "do not fit 2 axes"),
        ("w", MAPS * 1j, {}, "no complex128"),
        ("w", MAPS, {"dimensions": "a,,b"}, "does not allow"),
        ("w", MAPS, {"unlimited": "z"}, "no dimension 'z'"),
        ("w", MAPS, {"chunks": (2,)}, "each of 3 axes"),
        ("w", MAPS, {"deflate_level": 10}, "from 0 to 9"),
        ("w", MAPS, {"attributes": "[]"}, "not a JSON object"),
        ("w", MAPS, {"attributes": {"CLASS": 1}}, "reserves"),
        ("w", MAPS, {"attributes": {"_IsNetcdf4": 1}}, "reserves"),
        ("w", MAPS, {"attributes": {"\u00e9": 1, "e\u0301": 2}}, "two Unicode forms"),
        ("w", MAPS, {"attributes": {"a": 300}, "attribute_dtypes": {"a": "int8"}}, "as int8"),
        ("w", MAPS, {"attributes": {"a": 3}, "attribute_dtypes": {"b": "int8"}}, "names 'b'"),
        ("w", MAPS, {"dtype": I8, "scale_factor": 0.1}, "do not fit int8"),
        ("w", HOLES, {"dtype": I8, "attributes": {"_FillValue": None}}, "do not fit int8"),
        ("w", MAPS + 2.0**63, {"dtype": DTYPES.index("i8")}, "do not fit int64"),
        ("w", MAPS + 2.0**64, {"dtype": DTYPES.index("u8")}, "do not fit uint64"),
        ("w", MAPS, {"fill_value": bytes(8), "attributes": {"_FillValue": -2}}, "differs from"),
        ("w", MAPS - 127, {"dtype": I8}, "its fill value"),
        ("w", MAPS.astype(int) * 9, {"dtype": I8}, "do not fit int8"),
    ],
)
def test_a_refused_variable_keeps_the_old_file(file, name, values, fields, words):
    pathlib.Path("made.nc").write_text("old")
    file.add("v", MAPS)
    file.add(name, values, **fields)
    file.add("last", MAPS)
    assert words in file.save()
    assert pathlib.Path("made.nc").read_text() == "old"


def test_bad_paths_and_failed_computes_leave_nothing(file):
    file.add("v", MAPS, deflate_level=1)
    assert "No such file" in file.save("absent/made.nc")
    assert "not a regular file" in file.save(".")
    os.remove("0.npy")
    assert "0.npy" in file.save()
    assert not os.listdir()


def test_a_cancelled_write_leaves_nothing(file):
    stop = c.CFUNCTYPE(c.c_int, c.c_void_p, c.c_void_p)(lambda *_: 0)
    call("session_watch", file.session, stop, None)
    ends = map(c.c_double, (0, 1))
    x = call("linspace", file.session, *ends, 2**35, Chunks(1, (2**18,)), F32)
    file.add("v", x, "x", deflate_level=1)
    assert "cancelled" in file.save()
    assert not os.listdir()


def test_zarr_under_the_name_of_netcdf_warns(file, capfd):
    for name in "a.zarr", "a.nc":
        assert call("store", file.array(MAPS), name, None, None, result=c.c_int) == 0
        assert os.path.exists(f"{name}/zarr.json")
        assert ("tess_netcdf_save" in capfd.readouterr().err) == (name == "a.nc")


@pytest.mark.parametrize("version", [2, 3])
def test_a_dataset_is_copied_to_zarr_and_back(version):
    climate().to_netcdf("a.nc", engine="netcdf4")
    climate().drop_vars("time").rename(x="z").to_netcdf(
        "a.nc", "a", group="inner", engine="netcdf4"
    )
    run(f"copy a.nc a.zarr --format {version}")
    run("copy a.zarr b.nc --chunks x=5")
    assert_same_file("b.nc", "a.nc", ["dtype"])
    assert xr.load_dataset("b.nc").packed.encoding.items() >= {
        ("zlib", True),
        ("chunksizes", (10, 5)),
    }
    assert "--overwrite" in run("copy a.nc b.nc", 1)
    for flags in "--level 12", "--codec none --level 4":
        assert run(f"copy a.zarr d.nc {flags}", 1).count("--level from 0 to 9") == 1
    run("copy a.zarr d.nc --level 0")
    assert not xr.load_dataset("d.nc").packed.encoding["zlib"]
    assert "computed from" in run("copy a.nc a.nc --overwrite", 1)
    run("copy a.nc b.nc --overwrite")
    assert_same_file("b.nc", "a.nc")
    run("copy a.zarr/packed c.nc --decode-cf")
    xr.testing.assert_identical(xr.load_dataset("c.nc").packed.variable, climate().packed.variable)


def large_store():
    values = np.random.default_rng(0).integers(0, 9, (48, 256, 256)).astype("f8")
    made = xr.Dataset({"a": (AXES, values), "b": (AXES, -values)})
    made.to_zarr("a.zarr", encoding={name: {"chunks": (1, 256, 256)} for name in made})
    return made


@pytest.mark.parametrize(
    "storage",
    [
        "zlib --chunks time=2,x=200",
        "none --chunks time=2,x=200",
        "zlib --level 1 --chunks time=5",
        "zlib --level 1 --chunks time=1,y=50",
    ],
)
@pytest.mark.sample(1)
def test_the_bytes_do_not_depend_on_workers_or_memory(scheduler, storage):
    wanted, contents = large_store(), set()
    for flags in *THREADS, f"--scheduler {scheduler}":
        run(f"copy a.zarr a.nc --overwrite --codec {storage} {flags}")
        contents.add(pathlib.Path("a.nc").read_bytes())
    assert len(contents) == 1
    xr.testing.assert_identical(xr.load_dataset("a.nc"), wanted)


@pytest.mark.parametrize("blocks", [1, 200])
@pytest.mark.parametrize("flags", ["", "--level 1", "--level 1 --scheduler {}"])
@pytest.mark.parametrize("is_killed", [False, True])
def test_a_write_that_runs_out_of_room_keeps_the_old_file(scheduler, blocks, flags, is_killed):
    np.save("a.npy", np.random.default_rng(0).random((8, 100, 100)))
    pathlib.Path("a.nc").write_text("old")
    script = "trap '' XFSZ; " * (not is_killed) + f'ulimit -c 0; ulimit -f {blocks}; exec "$@"'
    words = f"copy a.npy a.nc --overwrite {flags.format(scheduler)}".split()
    words = ["sh", "-c", script, "sh", path_of("tessera-store"), *words]
    done = subprocess.run(words, capture_output=True, text=True, timeout=PATIENCE, check=False)
    assert done.returncode != 0
    assert pathlib.Path("a.nc").read_text() == "old"
    if not is_killed:
        assert (done.returncode, sorted(os.listdir())) == (1, ["a.nc", "a.npy"]), done.stderr
        assert "File too large" in done.stderr


def test_a_program_may_be_linked_with_another_hdf5(monkeypatch):
    (other,) = pathlib.Path(netCDF4.__file__).parents[1].glob("h5py.libs/libhdf5-*")
    climate().to_netcdf("a.nc", engine="netcdf4", encoding={"counts": {"zlib": True}})
    with monkeypatch.context() as patch:
        patch.setenv("LD_PRELOAD", str(other))
        patch.setenv("LD_LIBRARY_PATH", str(other.parent), prepend=":")
        run("copy a.nc b.nc")
    assert_same_file("b.nc", "a.nc")
