# SPDX-License-Identifier: Apache-2.0
"""Raw files, stacks, NPZ, HDF5 and NetCDF against the libraries that write them; xarray on top."""

import os
import pickle
import struct
import subprocess
import sys

import h5py
import netCDF4
import numcodecs
import numpy as np
import pytest
import scipy.io
import tessera.array as da
import xarray as xr
import zarr
from cuts import ALL_DTYPES, cases, elements, resized, same
from test_zarr import A, equal, some_grid, some_key

pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")


def disguised(rng, a):
    return a.astype(a.dtype.newbyteorder(rng.choice(["<", ">"])), order=rng.choice(["C", "F"]))


def test_raw_files_of_any_order(tmp_path):
    large = np.random.default_rng(1).random((40, 30, 700))
    for number, (rng, a, x) in enumerate(
        [
            *cases(60, ndim=(0, 4)),
            *[(np.random.default_rng(i), large, da.from_array(large, 300)) for i in range(4)],
        ]
    ):
        order, stored, path = (
            rng.permutation(a.ndim).tolist(),
            disguised(rng, a),
            tmp_path / str(number),
        )
        path.write_bytes(b"?" * number + stored.transpose(order).tobytes())
        y = da.from_raw(path, stored.dtype, a.shape, offset=number, order=order, chunks=x.chunks)
        same(y, a)
        key = some_key(rng, a.shape)
        same(y[key], a[key])
    path.write_bytes(b"\0\7\1")
    same(da.from_raw(path, bool, 3).astype("u1"), np.array([0, 1, 1], "u1"))
    with pytest.raises(ValueError, match="at least 4 bytes"):
        da.from_raw(path, "i2", 2)


def test_stacks_along_a_new_or_a_given_axis(tmp_path):
    for number, (rng, a, _) in enumerate(cases(50, ndim=(0, 3))):
        is_new = a.ndim == 0 or rng.random() < 0.5
        axis = int(rng.integers(-a.ndim - is_new, a.ndim + is_new))
        shapes = [a.shape if is_new else resized(a.shape, axis, rng.integers(4)) for _ in range(5)]
        parts = {
            tmp_path / f"{number}-{i}.npy": elements(rng, shape, a.dtype)
            for i, shape in enumerate(shapes)
        }
        for path, part in parts.items():
            np.save(path, disguised(rng, part))
        want = (np.stack if is_new else np.concatenate)(list(parts.values()), axis)
        same(da.from_npy_stack(parts, axis=axis, new_axis=is_new, chunks=3), want)
        key = some_key(rng, want.shape)
        same(da.from_npy_stack(parts, axis=axis, new_axis=is_new)[key], want[key])


def test_a_stack_in_a_directory(tmp_path):
    da.to_npy_stack(tmp_path, da.from_array(A, chunks=(4, 1)), axis=1)
    assert pickle.loads((tmp_path / "info").read_bytes())["chunks"] == ((10,), (1,) * 12)
    x = da.from_npy_stack(tmp_path)
    same(x, A)
    for other, words in ((A / 2, "has float64"), (A.T, r"has the shape \(12, 10\)")):
        np.save(tmp_path / "7.npy", other)
        with pytest.raises((TypeError, ValueError), match=f"7.npy {words}"):
            da.from_npy_stack(tmp_path)
    with pytest.raises(ValueError, match=r"7\.npy has changed"):
        x.compute()


@pytest.mark.parametrize("save", [np.savez, np.savez_compressed])
def test_members_of_npz(tmp_path, save):
    arrays = {f"a{i}": disguised(rng, a) for i, (rng, a, _) in enumerate(cases(30, ndim=(0, 3)))}
    arrays["long"] = np.random.default_rng(0).random((3, 9000))
    save(tmp_path / "a.npz", text=["a"], **arrays)
    store = da.open_store(tmp_path / "a.npz")
    assert list(store) == sorted([*arrays, "text"]) and store["text"].refusal
    for name, a in arrays.items():
        same(store[name].array(a.size // 9 + 2), a.astype(a.dtype.newbyteorder("=")))


FILTERS = ({}, {"compression": "gzip", "shuffle": True, "fletcher32": True}, {"compression": "lzf"})


@pytest.mark.parametrize("libver", ["earliest", ("v110", "v110")])
def test_hdf5_of_every_dtype_layout_and_filter(tmp_path, libver):
    path, all_cases = tmp_path / "a.h5", list(cases(5 * len(ALL_DTYPES), ndim=(0, 3)))
    with h5py.File(path, "w", libver=libver, userblock_size=1024) as file:
        for i, (rng, a, _) in enumerate(all_cases):
            chunked = {"chunks": some_grid(rng, a.shape)["chunks"], "maxshape": (None,) * a.ndim}
            file.create_dataset(
                f"g/{i}",
                data=disguised(rng, a),
                **chunked | FILTERS[i % 3] if a.ndim and i % 5 else {},
            )
    path.chmod(0o444)
    for i, (rng, a, x) in enumerate(all_cases):
        same(da.from_hdf5(path, f"g/{i}", x.chunks), a)
        key = some_key(rng, a.shape)
        same(da.from_hdf5(path, f"/g/{i}")[key], a[key])


def test_hdf5_in_its_corners(tmp_path):
    path = tmp_path / "a.h5"
    with h5py.File(tmp_path / "other.h5", "w") as file:
        file.create_dataset("deep/a", data=A, chunks=(3, 3))
    with h5py.File(path, "w") as file:
        file.create_dataset("sparse", A.shape, ">i4", chunks=(3, 5), fillvalue=7, compression=1)[
            4, 6
        ] = 1
        file["sparse"].id.write_direct_chunk((0, 0), A[:3, :5].tobytes(), filter_mask=1)
        file.create_dataset("unwritten", (3, 4), "f4", fillvalue=2.5)
        file.create_dataset("scaled", data=A, scaleoffset=0)
        file.create_dataset("szip", data=A, compression="szip")
        file.create_dataset("outside", data=A, external=str(tmp_path / "raw"))
        file["linked"] = h5py.ExternalLink("other.h5", "/deep/a")
        file["folder"] = h5py.ExternalLink("other.h5", "/deep")
        file["soft"], file["far"] = h5py.SoftLink("/scaled"), h5py.SoftLink("/folder/a")
        layout = h5py.VirtualLayout((2, *A.shape), "i4")
        layout[1] = h5py.VirtualSource("other.h5", "deep/a", A.shape)
        file.create_virtual_dataset("virtual", layout, fillvalue=-1)
        file.attrs.update(
            {"a": "é", "b": [1.5, np.inf], "c": np.bytes_(b"\xb0C"), "d": ["x", "y"], "e": 2**63}
        )
    with h5py.File(path) as file:
        for name in {*file, "folder/a"} - {"folder"}:
            same(da.from_hdf5(path, name), file[name][...].astype(file[name].dtype.name))
    assert da.open_store(path).attrs == {
        "a": "é",
        "b": [1.5, np.inf],
        "c": "°C",
        "d": ["x", "y"],
        "e": 2**63,
    }


def test_hdf5_with_registered_filters_and_a_plug_in(tmp_path):
    a = np.tile(A, 9)
    block = numcodecs.LZ4().encode(a)[4:]
    chunks = {
        307: numcodecs.BZ2().encode(a),
        32001: numcodecs.Blosc().encode(a),
        32004: struct.pack(">QII", a.nbytes, a.nbytes, len(block)) + block,
        32015: numcodecs.Zstd().encode(a),
    }
    # The plug-ins of netCDF4 do not fit the HDF5 of h5py, which cannot unload one that it has met.
    code = """if True:
        import h5py, pickle, sys
        path, a, chunks = pickle.load(sys.stdin.buffer)
        with h5py.File(path, "w") as file:
            for number, chunk in chunks.items():
                settings = {"chunks": a.shape, "compression": number, "allow_unknown_filter": True}
                made = file.create_dataset(str(number), a.shape, a.dtype, **settings)
                made.id.write_direct_chunk((0, 0), chunk)
    """
    given = pickle.dumps((tmp_path / "a.h5", a, chunks))
    without = os.environ | {"HDF5_PLUGIN_PRELOAD": "::"}
    subprocess.run([sys.executable, "-c", code], input=given, env=without, check=True, timeout=120)
    for number in chunks:
        same(da.from_hdf5(tmp_path / "a.h5", str(number)), a)


def test_hdf5_that_cannot_be_read(tmp_path, monkeypatch):
    path = tmp_path / "a.h5"
    with h5py.File(path, "w") as file:
        file.create_dataset("a", data=A, chunks=(5, 4), compression=1).id.write_direct_chunk(
            (5, 8), b"no"
        )
        file.create_dataset("odd", (4,), "i4", compression=399, allow_unknown_filter=True)
        file["text"] = "a"
    for name, words in {
        "a": "chunk 1.2: damaged",
        "odd": "399",
        "b": "no array",
        "": "a, odd",
    }.items():
        with pytest.raises((ValueError, TypeError), match=words):
            da.from_hdf5(path, name).compute()
    monkeypatch.setitem(sys.modules, "h5py", None)
    with pytest.raises(TypeError, match="string"):
        da.from_hdf5(path, "text")
    path.write_bytes(path.read_bytes()[:999])
    with pytest.raises(ValueError, match="truncated"):
        da.open_store(path)


@pytest.mark.parametrize(
    "kind", ["NETCDF3_CLASSIC", "NETCDF3_64BIT_OFFSET", "NETCDF3_64BIT_DATA", "NETCDF4"]
)
@pytest.mark.parametrize("count", [1, 5])
def test_netcdf(tmp_path, kind, count):
    path, rng = tmp_path / "a.nc", np.random.default_rng(0)
    dtypes = ["u1", "u2", "u4", "i8", "u8"] if "DATA" in kind else ["i1", "i2", "i4", "f4", "f8"]
    with netCDF4.Dataset(path, "w", format=kind) as file:
        for name, size in {"t": None, "y": 3, "x": 5}.items():
            file.createDimension(name, size)
        file.title = "é"
        for i, dtype in enumerate(dtypes[:count]):
            variable = file.createVariable(
                dtype, dtype, ("t", "y", "x"), zlib=True, chunksizes=(2, 2, 5)
            )
            variable[: i + 3] = elements(rng, (i + 3, 3, 5), dtype)
            variable.limits = np.array([1, 99], dtype)
        file.createVariable("one", "f8")[...] = 2.5
        file.createVariable("x", "i2", ("y",))[:] = [4, 5, 6]
        file.createVariable("y", "f4", ("y", "x"))[:] = A[:3, :5]
    store = da.open_store(path)
    with netCDF4.Dataset(path) as file:
        file.set_auto_mask(False)
        assert (list(store), store.attrs) == (sorted(file.variables), {"title": "é"})
        for name, variable in file.variables.items():
            same(store[name].array(), variable[...])
            assert store[name].dimensions == variable.dimensions
            assert (store[name].attrs, store[name].unlimited) == (
                ({"limits": [1, 99]}, (0,)) if name in dtypes else ({}, ())
            )


def weather():
    a = np.random.default_rng(0).random((6, 4, 5)) * 200
    a[a < 30] = np.nan
    single = {"scale_factor": np.float32(0.1), "add_offset": np.float32(3.3), "_FillValue": -99}
    encodings = [
        {},
        {"dtype": "f4", "_FillValue": 1e20},
        {"dtype": "i2", "_FillValue": -1},
        {"dtype": "i4", "missing_value": -1},
        {"dtype": "i1", "_Unsigned": "true", "_FillValue": np.int8(-1)},
        {"dtype": "i2", "scale_factor": 0.01, "add_offset": 7.7, "_FillValue": -32768},
        {"dtype": "i2", "scale_factor": np.float32(0.3), "_FillValue": -1},
        {"dtype": "i2", **single},
        {"dtype": "i4", **single},
    ]
    variables = {
        f"v{i}": xr.Variable(("time", "y", "x"), a, {"units": "K"}, one)
        for i, one in enumerate(encodings)
    }
    times = np.arange("2001-01", "2001-07", dtype="M8[M]").astype("M8[ns]")
    return xr.Dataset(
        variables | {"land": ("y", a[0, :, 0] > 99)}, {"time": times, "height": 2.0}, {"n": 1}
    )


@pytest.mark.filterwarnings("error:chunk")
@pytest.mark.parametrize("kind", [2, 3, "NETCDF4", "NETCDF3_64BIT"])
def test_xarray_sees_what_it_sees_by_its_own_backends(tmp_path, kind):
    path, is_zarr = tmp_path / "w", kind in (2, 3)
    weather().to_zarr(path, zarr_format=kind) if is_zarr else weather().to_netcdf(path, format=kind)
    want = xr.load_dataset(path, engine="zarr" if is_zarr else "netcdf4")
    for name in want.keys() - {"land"}:
        same(da.open_store(path, name, decode_cf=True).array(), want[name].values)
    lazy = xr.open_dataset(path, engine="tessera")
    key = {"time": 2, "y": [3, 0], "x": slice(1, None, 2)}
    xr.testing.assert_identical(lazy.isel(key).compute(), want.isel(key))
    xr.testing.assert_identical(
        lazy.isel(key).chunk(1, chunked_array_type="tessera").compute(), want.isel(key)
    )
    chunked = xr.open_dataset(path, engine="tessera", chunks={}, chunked_array_type="tessera")
    assert " open at " in chunked.v5.data.explain()
    xr.testing.assert_identical(chunked.compute(), want)


@pytest.mark.parametrize("version", [2, 3])
def test_xarray_reads_what_is_written(tmp_path, version):
    want = xr.Dataset({"i": (("y", "x"), A - 1), "f": ("x", np.r_[np.nan, 0, A[0, 2:]])})
    for name, variable in want.items():
        da.to_zarr(
            variable.values,
            tmp_path,
            name,
            zarr_format=version,
            chunks=1 if name == "f" else 7,
            dimension_names=variable.dims,
        )
    da.consolidate_zarr(tmp_path)
    xr.testing.assert_identical(xr.load_dataset(tmp_path, engine="zarr", consolidated=True), want)


def test_a_stack_is_written_over_its_source_and_has_the_files_of_its_info(tmp_path):
    da.to_npy_stack(tmp_path, da.from_array(A, 3))
    da.to_npy_stack(tmp_path, da.from_npy_stack(tmp_path, chunks=3)[::-1].rechunk(3))
    np.save(tmp_path / "4.npy", A)
    same(da.from_npy_stack(tmp_path), A[::-1])
    (tmp_path / "4.npy").unlink()
    before = {path: path.read_bytes() for path in tmp_path.iterdir()}
    bad = da.from_array(A, (3, -1)).map_blocks(
        lambda a: a if len(a) == 3 else 1 / 0, meta=A[:0, :0]
    )
    with pytest.raises(ZeroDivisionError):
        da.to_npy_stack(tmp_path, bad)
    assert {path: path.read_bytes() for path in tmp_path.iterdir()} == before
    (tmp_path / "3.npy").unlink()
    with pytest.raises(OSError, match=r"3\.npy"):
        da.from_npy_stack(tmp_path)


def test_sources_of_virtual_datasets_are_found_as_by_h5py(tmp_path):
    (tmp_path / "cache").mkdir()
    with h5py.File(tmp_path / "cache/1", "w") as file:
        file.create_dataset("a", data=A, chunks=(1, 2))
    with h5py.File(tmp_path / "cache/2", "w") as file:
        file["own"], file["link"] = -A, h5py.ExternalLink("part.h5", "a")
        layout = h5py.VirtualLayout((3, *A.shape), "i4")
        for i, source in enumerate([("part.h5", "a"), ("./all.h5", "own"), ("none.h5", "a")]):
            layout[i] = h5py.VirtualSource(*source, A.shape)
        file.create_virtual_dataset("v", layout, fillvalue=7)
        layout = h5py.VirtualLayout((2, 2**20), "i4")
        layout[0, : A.size] = h5py.VirtualSource("part.h5", "a", A.shape)
        file.create_virtual_dataset("long", layout)
    (tmp_path / "part.h5").symlink_to("cache/1")
    (tmp_path / "all.h5").symlink_to("cache/2")
    x, part = da.from_hdf5(tmp_path / "all.h5", "v"), da.from_hdf5(tmp_path / "all.h5", "link", 2)
    same(x[:2] + part, np.stack([A, -A]) + A)
    with pytest.raises(OSError, match=r"its source none\.h5 is missing"):
        x.compute()
    with h5py.File(tmp_path / "part.h5", "r+"):
        assert da.from_hdf5(tmp_path / "all.h5", "long")[1, :3].compute().tolist() == [0, 0, 0]
        with pytest.raises(ValueError, match=r"source.*part"):
            x.compute()


def test_hdf5_that_a_writer_has_open_is_refused(tmp_path):
    da.to_hdf5(tmp_path / "a.h5", "a", A)
    with h5py.File(tmp_path / "a.h5", "r+"), pytest.raises(OSError, match="open for writing"):
        da.from_hdf5(tmp_path / "a.h5", "a")
    with h5py.File(tmp_path / "a.h5"):
        same(da.from_hdf5(tmp_path / "a.h5", "a"), A)


@pytest.mark.parametrize("prefills", [False, True])
def test_records_that_only_another_variable_has(tmp_path, prefills):
    with netCDF4.Dataset(tmp_path / "a.nc", "w") as file:
        file.set_fill_on() if prefills else file.set_fill_off()
        file.createDimension("time", None)
        file.createVariable("long", "f4", "time")[:] = range(5)
        for dtype in "i1", "u1", "i2", "u2", "i4", "u4", "i8", "u8", "f4", "f8":
            file.createVariable(dtype, dtype, "time")[:2] = [1, 2]
            file.createVariable(f"own_{dtype}", dtype, "time", fill_value=99)[:2] = [1, 2]
    with netCDF4.Dataset(tmp_path / "a.nc") as file:
        file.set_auto_mask(False)
        for name, variable in file.variables.items():
            same(da.from_hdf5(tmp_path / "a.nc", name), variable[...])


def stations():
    limits = {"valid_range": np.array([0, 99], "i2"), "scale_factor": np.float32(0.1), "a": "b"}
    variables = {"red": ("station", np.array([1, 7], "i2"), limits), "blue": ("station", [2.0, 3])}
    return xr.Dataset(variables, {"station": ["north", "south"]}, {"z": np.int8(1), "a": 2.5})


@pytest.mark.parametrize("kind", ["NETCDF4", "NETCDF3_CLASSIC"])
def test_xarray_keeps_order_text_and_the_dtypes_of_attributes(tmp_path, kind):
    stations().to_netcdf(tmp_path / "a.nc", format=kind, encoding={"blue": {"zlib": True}})
    with xr.open_dataset(tmp_path / "a.nc", engine="tessera") as ds:
        ds.to_netcdf(tmp_path / "b.nc", format=kind)
    want, got = (xr.load_dataset(tmp_path / name) for name in ("a.nc", "b.nc"))
    xr.testing.assert_identical(got, want)
    assert list(got) == ["red", "blue"] and got.red.dtype == np.float32
    assert (repr(got.attrs), repr(got.red.attrs)) == (repr(want.attrs), repr(want.red.attrs))
    assert got.blue.encoding.get("zlib") == want.blue.encoding.get("zlib")


@pytest.mark.filterwarnings("ignore::xarray.SerializationWarning")
@pytest.mark.parametrize("name", ["_FillValue", "missing_value"])
def test_a_mask_of_nan_hides_no_packed_zero_in_a_copy(tmp_path, name):
    with scipy.io.netcdf_file(tmp_path / "a.nc", "w") as file:
        file.createDimension("x", 5)
        packed = file.createVariable("v", "i2", ("x",))
        packed[:] = np.arange(-2, 3)
        packed.scale_factor = np.float64(0.5)
        setattr(packed, name, np.float64("nan"))
    opened = xr.open_dataset(
        tmp_path / "a.nc", engine="tessera", chunks={"x": 2}, chunked_array_type="tessera"
    )
    opened.to_netcdf(tmp_path / "b.nc", compute=False).compute()
    assert xr.load_dataset(tmp_path / "b.nc").v.values.tolist() == [-1, -0.5, 0, 0.5, 1]


def test_xarray_does_not_leave_out_a_coordinate(tmp_path, monkeypatch):
    stations().to_zarr(tmp_path)
    xr.testing.assert_identical(xr.load_dataset(tmp_path, engine="tessera"), xr.open_zarr(tmp_path))
    monkeypatch.setitem(sys.modules, "zarr", None)
    with pytest.raises(ValueError, match="drop_variables='station'"):
        xr.open_dataset(tmp_path, engine="tessera")
    assert "red" in xr.open_dataset(tmp_path, engine="tessera", drop_variables="station")


@pytest.mark.parametrize("kind", ["NETCDF4", "NETCDF3_CLASSIC", "zarr"])
@pytest.mark.parametrize("manager", [None, "tessera"])
def test_xarray_does_not_save_over_what_is_still_to_be_read(tmp_path, kind, manager):
    def save(ds):
        return ds.to_zarr(path, mode="w") if kind == "zarr" else ds.to_netcdf(path, format=kind)

    path, want = tmp_path / "a", xr.Dataset({"t": (("y", "x"), A)})
    save(want)
    ds = xr.open_dataset(path, engine="tessera")
    ds = ds.chunk(5, chunked_array_type=manager) + 0 if manager else ds.transpose()
    with pytest.raises(PermissionError, match=r"load\(\)"):
        save(ds)
    save(ds.load().transpose("y", "x"))
    xr.testing.assert_identical(xr.load_dataset(path, engine="tessera"), want)


def test_xarray_reads_only_the_chunks_that_it_needs(tmp_path):
    a, when = A.reshape(10, 3, 4), {"units": "days since 2000-01-01"}
    whole = xr.Dataset({"t": (("z", "y", "x"), a), "seen": (("z", "y", "x"), a, when)})
    whole.to_zarr(tmp_path, encoding={name: {"chunks": (1, 3, 4)} for name in whole})
    for name in whole:
        (tmp_path / name / "c/5/0/0").write_bytes(b"never read")
    ds = xr.open_dataset(tmp_path, engine="tessera")
    points = {"z": xr.Variable("p", [0, 9, 2]), "x": xr.Variable("p", [3, 1, 1])}
    for select in (
        lambda t: t.transpose("x", "z", "y"),
        lambda t: t.isel(y=[2], x=[3, 0]).transpose("y", "x", "z"),
    ):
        lazy = select(ds.t).chunk({"z": 1}, chunked_array_type="tessera")
        xr.testing.assert_identical(lazy.isel(z=2).compute(), select(whole.t).isel(z=2))
    lazy = ds.t.isel(z=[0, 1, 2, 3, 4]).isel(points | {"z": points["z"] % 5})
    want = whole.t.isel(points | {"z": points["z"] % 5})
    xr.testing.assert_identical(lazy.chunk(2, chunked_array_type="tessera").compute(), want)
    seen = ds.seen.chunk(chunked_array_type="tessera")
    assert seen[0, 0, 0] == np.datetime64("2000-01-02")


def test_xarray_chunks_the_variable_that_it_opened(tmp_path):
    want = xr.Dataset({"t": (("y", "x"), A)})
    want.to_zarr(tmp_path)
    ds = xr.open_dataset(tmp_path, engine="tessera")
    want.to_zarr(tmp_path, append_dim="y")
    xr.testing.assert_identical(ds.chunk(5, chunked_array_type="tessera").compute(), want)
    (-want).to_zarr(tmp_path, mode="w")
    with pytest.raises(ValueError, match="has changed"):
        ds.chunk(5, chunked_array_type="tessera").compute()


def test_the_default_fill_value_of_format_2_is_no_mask(tmp_path):
    zarr.create_array(tmp_path, name="a", data=A % 2, zarr_format=2)
    equal(xr.load_dataset(tmp_path, engine="tessera").a, A % 2)
    same(da.from_zarr(tmp_path, "a", decode_cf=True), A % 2)


@pytest.mark.parametrize("version", [2, 3])
@pytest.mark.parametrize("dtype", ["f4", "i2"])
def test_a_numeric_fill_attribute_masks_in_xarray(tmp_path, version, dtype):
    a, settings = np.array([0, -999, 2], dtype), {"attributes": {"_FillValue": -999}}
    da.to_zarr(a, tmp_path, "t", zarr_format=version, dimension_names="x", **settings)
    da.to_zarr(a, tmp_path, "t", append_axis=0, **settings)
    np.testing.assert_array_equal(
        xr.load_dataset(tmp_path, engine="zarr", consolidated=False).t, [0, np.nan, 2] * 2
    )


@pytest.mark.parametrize("dtype", ["f4", "c16", "M8[s]", "U3"])
@pytest.mark.parametrize("axis", [0, 1, -1])
def test_a_stack_has_each_slab_in_c_order(tmp_path, axis, dtype):
    a = np.arange(60).reshape(3, 4, 5).astype(dtype)
    x = da.from_array(a, ((2, 0, 1), (1, 3), (2, 2, 1)))
    da.to_npy_stack(tmp_path, x, axis)
    slabs = np.split(a, np.cumsum(x.chunks[axis])[:-1], axis)
    assert len(list(tmp_path.iterdir())) == len(slabs) + 1
    for number, slab in enumerate(slabs):
        loaded = np.load(tmp_path / f"{number}.npy")
        np.testing.assert_array_equal(loaded, slab, strict=True)
        assert loaded.flags.c_contiguous


@pytest.mark.direct
def test_a_stack_replaces_a_longer_one(tmp_path):
    import dask.array

    da.to_npy_stack(tmp_path, da.ones(6, chunks=1))
    da.to_npy_stack(tmp_path, da.arange(6, chunks=3))
    same(da.from_npy_stack(tmp_path), np.arange(6))
    np.testing.assert_array_equal(theirs := dask.array.from_npy_stack(tmp_path), np.arange(6))
    assert da.from_npy_stack(tmp_path).chunks == theirs.chunks == ((3, 3),)


def test_a_stack_is_computed_once_and_a_failure_leaves_nothing(tmp_path):
    calls = []
    x = da.arange(60.0, chunks=2).map_blocks(lambda b: calls.append(1) or b, meta=np.empty(0))
    da.to_npy_stack(tmp_path / "a", x - x.mean())
    assert len(calls) <= 2 * x.npartitions
    same(da.from_npy_stack(tmp_path / "a"), np.arange(60) - 29.5)
    with pytest.raises(ZeroDivisionError):
        da.to_npy_stack(tmp_path / "b", x.map_blocks(lambda b: 1 // 0, meta=np.empty(0)))
    assert not (tmp_path / "b").exists()
