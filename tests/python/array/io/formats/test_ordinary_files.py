# SPDX-License-Identifier: Apache-2.0
"""Files as other programs and people leave them: unusual but sound, missing, or damaged."""

import bz2
import codecs
import errno
import gzip
import json
import lzma
import os
import pathlib
import struct
import subprocess
import sys
import time

import folders
import h5py
import netCDF4
import numcodecs
import numpy as np
import pytest
import tessera.array as da
import xarray as xr
import zarr
from cuts import same
from daemons import PATIENCE
from tessera import _core
from tessera._runtime.errors import UnsupportedError
from tessera._runtime.sessions import current
from tessera.array._ops.io.storage_options import server_of
from tessera.distributed import Client
from test_formats import weather
from test_zarr import A

pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")


def native(path, name="", **options):
    """The array by the reader of the library, without a fallback."""
    decode_cf = options.pop("decode_cf", False)
    dataset = _core.dataset_open(current(), os.fsencode(path), decode_cf, False, server_of(options))
    return _core.dataset_array(current(), dataset, name.encode(), ())


def test_integers_of_any_precision_and_offset(tmp_path):
    rng, names = np.random.default_rng(0), []
    with h5py.File(tmp_path / "a.h5", "w") as file:
        for i, dtype in enumerate(f"{o}{k}{n}" for o in "<>" for k in "iu" for n in (1, 2, 4, 8)):
            kind = h5py.h5t.py_create(np.dtype(dtype)).copy()
            bits = (
                12
                if dtype == "<u2"
                else int(rng.integers(4 * kind.get_size() + 1, 8 * kind.get_size()))
            )
            kind.set_precision(bits)
            kind.set_offset(int(rng.integers(8 * kind.get_size() - bits + 1)))
            kind.set_size(np.dtype(dtype).itemsize)
            kind.set_pad(i % 2, i // 2 % 2)
            low = -(2 ** (bits - 1)) if "i" in dtype else 0
            values = np.array([low, low + 2**bits - 1, 0, 1, low + 1], dtype)
            settings = h5py.h5p.create(h5py.h5p.DATASET_CREATE)
            if i % 3:
                settings.set_chunk((3,))
                settings.set_fill_value(values[:1])
                settings.set_filter(*[(1, 0, (1,)), (5, 0, ())][i % 3 - 1])
            space = h5py.h5s.create_simple((10,))
            made = h5py.h5d.create(file.id, dtype.encode(), kind, space, settings)
            h5py.Dataset(made)[:5] = values
            h5py.h5a.create(made, b"a", kind, h5py.h5s.create_simple((5,))).write(values)
            names.append(dtype)
    with h5py.File(tmp_path / "a.h5") as file:
        for i, name in enumerate(names):
            same(native(tmp_path / "a.h5", name), file[name][...].astype(name[1:]))
            entry = da.open_store(tmp_path / "a.h5", name)
            assert list(entry.attrs["a"]) == file[name].attrs["a"].tolist()
            assert not i % 3 or entry.fill_value == file[name].fillvalue


@pytest.mark.parametrize("part", ["<f4", ">f8"])
def test_complex_numbers_of_matlab(tmp_path, part):
    a = (A + 1j / A).astype(f"{part[0]}c{2 * int(part[2])}")
    with h5py.File(tmp_path / "a.mat", "w", userblock_size=512) as file:
        file.create_dataset("z", data=a.view([("real", part), ("imag", part)]), chunks=(3, 5))
    same(native(tmp_path / "a.mat", "z"), a.astype(a.dtype.name))


@pytest.mark.parametrize("mode", ["nczarr", "zarr"])
def test_zarr_of_the_netcdf_library(tmp_path, mode):
    folder = "g/" if mode == "nczarr" else ""
    with netCDF4.Dataset(f"file://{tmp_path}/a.zarr#mode={mode},file", "w") as file:
        file.createDimension("y", 10)
        file.createDimension("x", 12)
        for dtype in "i2", "f8":
            options = {"zlib": True, "fletcher32": dtype == "f8", "chunksizes": (4, 5)}
            file.createVariable(folder + dtype, dtype, ("y", "x"), **options)[:] = A
    for dtype in "i2", "f8":
        same(native(tmp_path / "a.zarr", folder + dtype), A.astype(dtype))
        assert da.open_store(tmp_path / "a.zarr", folder + dtype).dimensions == ("y", "x")


def test_other_keys_and_lone_surrogates_in_documents(tmp_path):
    attrs = {"a": "5\udcb5m", "\ud83d": ["\ud83d\ud83d\ude00\ude00", "\\udcb5", "é\\"]}
    attrs = json.loads(json.dumps(attrs))
    zarr.create_array(tmp_path, data=A, zarr_format=2, attributes=attrs)
    document = json.loads((tmp_path / ".zarray").read_text()) | {"written_by": "camera"}
    (tmp_path / ".zarray").write_text(json.dumps(document), "utf-8-sig")
    same(native(tmp_path), A)
    assert da.open_store(tmp_path).attrs == attrs
    da.to_zarr(A, tmp_path, append_axis=0, attributes={"b": "\udcff"})
    assert dict(zarr.open_array(tmp_path).attrs) == attrs | {"b": "\udcff"}


@pytest.mark.parametrize(
    ("module", "codec"), [(gzip, numcodecs.GZip), (bz2, numcodecs.BZ2), (lzma, numcodecs.LZMA)]
)
def test_chunks_of_several_members(tmp_path, module, codec):
    zarr.create_array(tmp_path, data=A, chunks=A.shape, zarr_format=2, compressors=codec())
    members = [module.compress(one) for one in (A.tobytes()[:7], b"", A.tobytes()[7:])]
    (tmp_path / "0.0").write_bytes(b"".join(members))
    same(native(tmp_path), zarr.open_array(tmp_path)[...])
    for wrong in members[:2], [*members, members[0]], [*members[:2], members[2][:-3]]:
        (tmp_path / "0.0").write_bytes(b"".join(wrong))
        with pytest.raises(ValueError, match="damaged"):
            native(tmp_path).compute()


def test_a_missing_value_that_is_text_masks_nothing(tmp_path):
    with netCDF4.Dataset(tmp_path / "a.nc", "w") as file:
        file.createDimension("x", 2)
        for dtype, text in {"i2": "none", "f4": "1", "i4": "1"}.items():
            file.createVariable(dtype, dtype, "x")[:] = [1, 2]
            file[dtype].setncattr("missing_value", text)
    for name, want in xr.load_dataset(tmp_path / "a.nc").items():
        same(native(tmp_path / "a.nc", name, decode_cf=True), want.values)


def test_new_permissions_and_names_are_no_change(tmp_path):
    da.to_hdf5(tmp_path / "a.h5", "a", A)
    np.save(tmp_path / "a.npy", A)
    for path, x in {
        tmp_path / "a.h5": native(tmp_path / "a.h5", "a"),
        tmp_path / "a.npy": da.from_npy(tmp_path / "a.npy"),
    }.items():
        time.sleep(0.012)  # a tick of the file system's clock
        mode, before = path.stat().st_mode, path.stat()
        path.chmod(0o400)
        same(x + 1, A + 1)
        path.chmod(mode)
        os.link(path, tmp_path / "second")
        same(x + 2, A + 2)
        (tmp_path / "second").unlink()
        path.write_bytes(path.read_bytes())
        os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))
        with pytest.raises((ValueError, OSError), match="changed"):
            (x + 3).compute()


def test_a_missing_file_is_file_not_found(tmp_path):
    path = tmp_path / "absent" / "a"
    da.to_hdf5(tmp_path / "a.h5", "a", A)
    gone = native(tmp_path / "a.h5", "a")
    (tmp_path / "a.h5").unlink()
    (tmp_path / "link").symlink_to(path)
    for attempt in (
        lambda: da.open_store(path),
        lambda: da.open_store(tmp_path / "link"),
        lambda: da.from_zarr(path),
        lambda: da.from_zarr(tmp_path),
        lambda: da.from_hdf5(path, "a"),
        lambda: da.from_npy(path),
        lambda: da.from_npy_stack([path]),
        lambda: da.from_raw(path, "u1", 1),
        lambda: da.ones(2).to_npy(path),
        gone.compute,
    ):
        with pytest.raises(FileNotFoundError) as caught:
            attempt()
        assert caught.value.errno == errno.ENOENT


def test_absolute_paths_need_no_working_directory(tmp_path, monkeypatch):
    xr.Dataset({"a": (("y", "x"), A)}).to_netcdf(tmp_path / "a.nc")
    (gone := tmp_path / "gone").mkdir()
    monkeypatch.chdir(gone)
    gone.rmdir()
    da.from_hdf5(tmp_path / "a.nc", "a").to_zarr(tmp_path / "a.zarr")
    same(da.from_zarr(tmp_path / "a.zarr"), A)
    np.testing.assert_array_equal(xr.load_dataset(tmp_path / "a.nc", engine="tessera").a, A)


def test_home_directories_and_a_connection_file_with_an_order_mark(tmp_path):
    code = """if True:
        import codecs, os, pathlib, subprocess
        import numpy as np, tessera.array as da
        from tessera._runtime.programs import path_of
        from tessera.distributed import Client, LocalCluster
        a, home = np.arange(4), pathlib.Path.home()
        x = da.from_array(a, 2)
        x.to_npy("~/a.npy"), x.astype("M8[s]").to_npy("~/t.npy"), x.to_hdf5("~/a.h5", "a")
        x.to_zarr("~/a.zarr"), da.to_npy_stack("~/stack", x)
        subprocess.run([path_of("tessera-store"), "copy", "~/a.h5/a", "~/b.zarr"], check=True)
        with LocalCluster(1, 1, local_directory="~/spill", allow_paths=["~"]) as cluster:
            text = pathlib.Path(cluster.scheduler_file).read_bytes()
            (home / "c.json").write_bytes(codecs.BOM_UTF8 + text)
            (home / "c.json").chmod(0o600)
            with Client(scheduler_file="~/c.json"):
                for y in (
                    da.from_npy("~/a.npy"), da.from_npy("~/t.npy").astype(int),
                    da.from_hdf5("~/a.h5", "a"), da.from_zarr("~/a.zarr"), da.from_zarr("~/b.zarr"),
                    da.from_npy_stack("~/stack"), da.from_npy_stack(["~/a.npy"]),
                    da.from_raw("~/a.npy", int, 4, offset=128),
                ):
                    assert (y.compute() == a).all()
        flags = ["--scheduler-file=~/s.json", "--journal=~/journal"]
        with subprocess.Popen([path_of("tessera-scheduler"), *flags]) as scheduler:
            try:
                Client(scheduler_file=home / "s.json").close()
            finally:
                scheduler.terminate()
        assert (home / "journal").exists() and not os.listdir()
    """
    (tmp_path / "here").mkdir()
    environment = {k: v for k, v in os.environ.items() if k != "TESSERA_SCHEDULER"}
    environment["HOME"] = str(tmp_path)
    subprocess.run(
        [sys.executable, "-c", code],
        cwd=tmp_path / "here",
        env=environment,
        check=True,
        timeout=PATIENCE,
    )


def test_a_connection_file_in_utf_16_is_named(tmp_path):
    (tmp_path / "c.json").write_bytes(codecs.BOM_UTF16_LE + "{}".encode("utf-16-le"))
    with pytest.raises(ValueError, match="UTF-16"):
        Client(scheduler_file=tmp_path / "c.json")
    with pytest.raises(FileNotFoundError):
        Client(scheduler_file=tmp_path / "absent.json", timeout=0.01)


def test_what_is_not_supported_is_told_from_damage(tmp_path):
    zarr.create_array(tmp_path / "a.zarr", data=A, zarr_format=2, compressors=numcodecs.Base64())
    with pytest.raises(UnsupportedError, match="base64"):
        native(tmp_path / "a.zarr")
    with h5py.File(tmp_path / "a.h5", "w") as file:
        file.create_dataset("odd", (4,), "i4", compression=399, allow_unknown_filter=True)
        file["future"] = A
        offset = file["future"].id.get_offset()
    data = (tmp_path / "a.h5").read_bytes()
    layout = struct.pack("<BBQ", 3, 1, offset)
    (tmp_path / "a.h5").write_bytes(data.replace(layout, b"\x09" + layout[1:]))
    for name, words in {"odd": "plug-in", "future": r"HDF5 \d+\.\d+ is too old"}.items():
        with pytest.raises(UnsupportedError, match=words):
            native(tmp_path / "a.h5", name)


def damages(data, header):
    """Changes on which the library alone loops for ever or crashes, with the words of the error."""
    heap, names, tree = data.index(b"GCOL"), data.index(b"HEAP"), data.index(b"TREE\1\1")
    free, start = struct.unpack_from("<QQ", data, names + 16)
    continuation = data.index(b"\x10\0\x10\0\0\0\0\0", header)
    yield "global heap", heap + 16, bytes(16)
    yield "global heap", heap + 16, b"\x63"
    yield "global heap", heap + 24, b"\x07"
    yield "local heap", start + free, struct.pack("<Q", free)
    yield "tree node", tree + 56, struct.pack("<Q", tree)
    yield "tree node", tree + 6, b"\xff\xff"
    yield "table of names", data.index(b"SNOD") + 8, b"\xff\xff\xff"
    yield "object header", continuation + 8, struct.pack("<QQ", continuation, 24)
    yield "object header", data.index(b"label\0") - 3, b"\xff"


def test_damaged_hdf5_ends_in_an_error(tmp_path):
    with h5py.File(tmp_path / "a.h5", "w") as file:
        made = file.create_dataset("a", data=A, chunks=(1, 1))
        made.attrs.update({"text": "abc", "label": np.arange(99)})
        header = h5py.h5o.get_info(made.id).addr
    data = (tmp_path / "a.h5").read_bytes()
    for i, (words, at, new) in enumerate(damages(data, header)):
        (tmp_path / str(i)).write_bytes(data[:at] + new + data[at + len(new) :])
        with pytest.raises(ValueError, match=f"damaged: the {words}") as caught:
            native(tmp_path / str(i), "a").compute()
        assert not isinstance(caught.value, UnsupportedError)


@pytest.mark.parametrize(
    ("damaged", "refused"), [("t", "short"), ("long", "short"), ("x", "y"), ("other", None)]
)
def test_a_damaged_header_changes_no_dimension_of_another_variable(tmp_path, damaged, refused):
    with netCDF4.Dataset(tmp_path / "a.nc", "w") as file:
        for name, size in {"t": None, "x": 2, "y": 3}.items():
            file.createDimension(name, size)
        file.createVariable("long", "i1", "t")[:] = range(4)
        file.createVariable("short", "i1", "t")[:2] = range(2)
        file.createVariable("y", "i1", ("y", "x"))
        file.createVariable("other", "i1", "x")
        file.createVariable("fixed", "i1", "x")[:] = [5, 6]
    with h5py.File(tmp_path / "a.nc") as file:
        header = h5py.h5o.get_info(file[damaged].id).addr
    data = bytearray((tmp_path / "a.nc").read_bytes())
    data[header + 20] ^= 1
    (tmp_path / "b.nc").write_bytes(data)
    same(native(tmp_path / "b.nc", "fixed"), np.int8([5, 6]))
    if refused is None:
        assert native(tmp_path / "b.nc", "short").shape == (4,)
    else:
        with pytest.raises(ValueError, match=r"its dimensions depend on .*damaged"):
            native(tmp_path / "b.nc", refused)


def test_virtual_datasets_may_be_nested_but_not_in_a_circle(tmp_path):
    with h5py.File(tmp_path / "a.h5", "w") as file:
        file["a"] = A
        sources = {"b": (".", "a"), "c": ("a.h5", "b"), "d": (".", "d"), "e": ("a.h5", "e")}
        for name, source in sources.items():
            layout = h5py.VirtualLayout(A.shape, A.dtype)
            layout[:] = h5py.VirtualSource(*source, A.shape)
            file.create_virtual_dataset(name, layout)
    same(native(tmp_path / "a.h5", "c"), A)
    for name in "de":
        with pytest.raises(ValueError, match="circle"):
            native(tmp_path / "a.h5", name).compute()


def test_dimensions_in_other_groups_and_of_coordinates_with_several_axes(tmp_path):
    with netCDF4.Dataset(tmp_path / "a.nc", "w") as file:
        file.createDimension("t", None)
        file.createDimension("x", 2)
        inner = file.createGroup("g").createGroup("h")
        inner.createDimension("y", 3)
        file.createVariable("long", "i1", "t")[:] = range(4)
        inner.createVariable("y", "i1", ("y", "x", "t"))
        inner.createVariable("v", "i1", ("x", "t", "y"))
    with h5py.File(tmp_path / "b.h5", "w") as file:
        file["far/scale"], file["g/v"] = [1, 2], [3, 4]
        file["far/scale"].make_scale()
        file["g/v"].dims[0].attach_scale(file["far/scale"])
        file["other"] = h5py.ExternalLink("a.nc", "/g/h/v")
    store, other = da.open_store(tmp_path / "a.nc"), da.open_store(tmp_path / "b.h5")
    for _ in range(2):
        assert (store["g/h/y"].dimensions, store["g/h/y"].shape) == (("y", "x", "t"), (3, 2, 4))
        assert other["g/v"].dimensions == ("scale",)
        for entry in store["g/h/v"], other["other"]:
            assert (entry.dimensions, entry.shape) == (("x", "t", "y"), (2, 4, 3))


@pytest.fixture(scope="module")
def copier(tmp_path_factory):
    source = folders.SOURCE
    build = pathlib.Path(os.environ["TESSERA_BIN"]).parent
    program = tmp_path_factory.mktemp("copier") / "netcdf_to_zarr"
    words = [f"-I{source}/include", f"-L{build}/lib", f"-Wl,-rpath,{build}/lib"]
    words += [source / "examples/netcdf_to_zarr.c", "-ltessera", "-Wl,--allow-shlib-undefined"]
    subprocess.run([os.environ.get("CC", "cc"), *words, "-o", program], check=True)
    return program


@pytest.mark.parametrize(("version", "kind"), [("2", "NETCDF4"), ("3", "NETCDF3_64BIT")])
@pytest.mark.parametrize("how", ["packed", "decoded"])
def test_netcdf_goes_to_zarr_from_c(copier, tmp_path, version, kind, how):
    source, target = tmp_path / "a.nc", tmp_path / "a.zarr"
    weather().drop_attrs(deep=False).to_netcdf(source, format=kind)
    want = xr.load_dataset(source)
    words = [copier, source, target, version, how, *want.variables]
    assert b"v0 in K" in subprocess.check_output(words, timeout=PATIENCE)
    got = xr.load_dataset(target, engine="zarr", consolidated=False)
    if how == "packed":
        raw = {"consolidated": False, "mask_and_scale": False}
        same(native(source, "v7"), xr.open_zarr(target, **raw).v7.values)
        # JSON has no float32, so xarray scales these in float64.
        single = ["v6", "v7"]
        xr.testing.assert_allclose(got[single], want[single], rtol=1e-6)
        got, want = got.drop_vars(single), want.drop_vars(single)
    xr.testing.assert_identical(got, want)
