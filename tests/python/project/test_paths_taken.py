# SPDX-License-Identifier: Apache-2.0
"""With the pinned libraries, an ordinary program takes each fast path.

A path that declines, or that no longer recognizes a library's objects, still gives the right values.
The tests of values therefore cannot notice that a new release has disabled it.
"""

import pathlib

import fsspec
import h5py
import numpy as np
import pytest
import tessera
import tessera.array as da
import tifffile
import xarray as xr
import zarr
from object_server import Server
from tessera._runtime.fast_paths import NAMES, FastPath
from tessera._util import mode
from tessera.array.image import imread
from test_fast_paths import DATA, OPERATIONS, OURS, VALUES, WithHead
from test_store_program import in_a_room  # noqa: F401

pytestmark = pytest.mark.filterwarnings(
    "ignore:Consolidated metadata", "ignore:Dataset has no geotransform"
)
COMPRESSED = {"v": {"zlib": True, "complevel": 1, "chunksizes": (7, 90, 101)}}
ENGINES = "netcdf4", "h5netcdf"


@pytest.fixture
def taken(monkeypatch):
    """The names of the fast paths that have done their work."""
    names, choose = set(), FastPath.choose

    def observed(path, function, /, *args, **options):
        def run():
            result = function(*args, **options)
            if result is not False:
                names.add(path.value)
            return result

        return choose(path, run)

    monkeypatch.setattr(FastPath, "choose", observed)
    return names


def read_zarr(zarr_format):
    DATA.to_zarr("a.zarr", zarr_format=zarr_format)
    return xr.open_zarr("a.zarr", **OURS | {"chunks": {}}).v


def read_hdf5():
    DATA.to_netcdf("a.nc", encoding=COMPRESSED)
    with h5py.File("a.nc") as file:
        return da.from_array(file["v"]).compute()


def read_netcdf(engine):
    DATA.to_netcdf("a.nc", encoding=COMPRESSED)
    with xr.open_dataset("a.nc", engine=engine, **OURS) as data:
        return data.v.values


def read_kerchunk():
    from kerchunk.hdf import SingleHdf5ToZarr

    DATA.to_netcdf(path := pathlib.Path("a.nc").absolute(), encoding=COMPRESSED)
    references = SingleHdf5ToZarr(str(path)).translate()
    return xr.open_dataset(references, engine="kerchunk", open_dataset_options=OURS, **OURS).v


def read_manifest():
    from obspec_utils.registry import ObjectStoreRegistry
    from obstore.store import LocalStore
    from virtualizarr.parsers import HDFParser

    DATA.to_netcdf(path := pathlib.Path("a.nc").absolute(), encoding=COMPRESSED)
    store = HDFParser()(path.as_uri(), ObjectStoreRegistry({"file://": LocalStore()}))
    return xr.open_zarr(store, consolidated=False, zarr_format=3, **OURS).v


def read_tiff_store():
    tifffile.imwrite("a.tif", VALUES)
    with tifffile.imread("a.tif", aszarr=True) as store:
        return da.from_zarr(store).compute()


def read_tiff_files():
    for number, frame in enumerate(VALUES):
        tifffile.imwrite(f"{number:02}.tif", frame)
    return imread("*.tif", tifffile.imread)


def read_raster():
    tifffile.imwrite("a.tif", VALUES, planarconfig="separate")
    return xr.open_dataarray("a.tif", engine="rasterio", **OURS | {"chunks": {}})


def save_parts(count):
    paths = [f"{number}.nc" for number in range(count)]
    for path, steps in zip(paths, np.split(np.arange(len(VALUES)), count), strict=True):
        DATA.isel(t=steps).to_netcdf(path)
    return paths


def open_files(engine):
    with xr.open_mfdataset(save_parts(6), engine=engine, **OURS) as data:
        return data.v.values


def open_remote_files():
    with Server(pathlib.Path.cwd()) as server:
        server.RequestHandlerClass = WithHead
        files = [fsspec.open(f"{server.url}/{path}").open() for path in save_parts(3)]
        with xr.open_mfdataset(files, engine="h5netcdf", **OURS) as data:
            return data.v.values


def lazy_data():
    return DATA.chunk(**OURS)


def write_dataset(zarr_format):
    lazy_data().to_zarr("a.zarr", zarr_format=zarr_format)
    return zarr.open("a.zarr")["v"][...]


def write_zarr_array():
    target = zarr.create_array("a.zarr", shape=VALUES.shape, dtype="f4", chunks=(7, 90, 101))
    da.store(lazy_data().v.data, target, lock=False)
    return target[...]


def write_netcdf(data, engine):
    data.to_netcdf("a.nc", engine=engine, encoding=COMPRESSED)
    return xr.load_dataset("a.nc").v


def write_together(engine):
    data, paths = lazy_data(), ["a.nc", "b.nc"]
    xr.save_mfdataset([data.head(t=14), data.tail(t=16)], paths, engine=engine)
    return np.concatenate([xr.load_dataset(path).v for path in paths])


# Each program reads or writes VALUES, and is given with its path and its arguments.
PROGRAMS = [
    *(("read-zarr", read_zarr, version) for version in (2, 3)),
    ("read-hdf5", read_hdf5),
    *(("read-netcdf", read_netcdf, engine) for engine in ENGINES),
    ("read-references", read_kerchunk),
    ("read-references", read_manifest),
    ("read-tiff", read_tiff_store),
    ("read-tiff", read_tiff_files),
    ("read-raster", read_raster),
    *(("open-similar-files", open_files, engine) for engine in ENGINES),
    *(("open-series", open_files, engine) for engine in ENGINES),
    ("fetch-headers", open_remote_files),
    *(("write-zarr", write_dataset, version) for version in (2, 3)),
    ("write-zarr", write_zarr_array),
    *(("write-netcdf", lambda name: write_netcdf(lazy_data(), name), one) for one in ENGINES),
    *(("write-loaded", lambda name: write_netcdf(DATA, name), one) for one in ENGINES),
    *(("write-together", write_together, engine) for engine in ENGINES),
]


def name_of(case):
    return "-".join(str(getattr(word, "__name__", word)) for word in case)


def test_every_path_has_a_program():
    assert {name for name, *_ in PROGRAMS} | {*OPERATIONS} == NAMES


@pytest.mark.parametrize("case", PROGRAMS, ids=name_of)
def test_a_program_on_files_takes_its_path(taken, declined, case):
    name, program, *arguments = case
    np.testing.assert_array_equal(program(*arguments), VALUES)
    assert [reason for reason in declined if reason.startswith((name, "probe"))] == []
    assert (name in taken) == (name != "write-loaded" or mode.is_dask)


@pytest.mark.parametrize("name", OPERATIONS)
@pytest.mark.parametrize("use_flox", [False, True])
def test_an_operation_takes_its_path(taken, declined, name, use_flox):
    v = DATA.v[:, :5, :6]
    with xr.set_options(use_flox=use_flox):
        found = OPERATIONS[name](v.chunk(**OURS)).compute()
    assert (name in taken, declined) == (True, [])
    xr.testing.assert_allclose(found, OPERATIONS[name](v), atol=1e-3)


def test_a_path_that_declines_does_not_count_as_taken(taken):
    with tessera.config.set({"optimization.disable": ["read-hdf5"]}):
        np.testing.assert_array_equal(read_hdf5(), VALUES)
    assert "read-hdf5" not in taken
