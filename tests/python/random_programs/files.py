# SPDX-License-Identifier: Apache-2.0
"""The files that programs read and write.

All processes share one folder. A source is written by the first run that needs it, which is the one
in memory, so Tessera reads what the libraries alone have written.
"""

import contextlib
import hashlib
import importlib
import os
import pathlib
import pickle
import shutil
import tempfile
import uuid

import h5py
import netCDF4
import numpy as np
import xarray as xr
import zarr

from random_programs.libraries import ENGINE, IS_TESSERA, da, is_lazy

FOLDER_VARIABLE = "RANDOM_PROGRAMS_FOLDER"
PARTS = 7  # files of a series
FILL_VALUE = 99  # of a netCDF4 variable


def _folder():
    return pathlib.Path(os.environ[FOLDER_VARIABLE])


@contextlib.contextmanager
def shared_folder():
    with tempfile.TemporaryDirectory(prefix="programs-") as folder:
        os.environ[FOLDER_VARIABLE] = folder
        yield


def clear():
    for path in _folder().iterdir():
        shutil.rmtree(path)


def new_path():
    (folder := _folder() / uuid.uuid4().hex).mkdir()
    return str(folder / "result")


def _saved(write, data, kind):
    """Return the folder into which `write` has put `data`, now or in an earlier run."""
    folder = _folder() / hashlib.sha256(pickle.dumps((data, kind))).hexdigest()
    if not folder.exists():
        draft = pathlib.Path(new_path()).parent
        write(data, kind, draft)
        draft.rename(folder)
    return folder


def _tiles(shape):
    return tuple(length // 3 + 1 for length in shape)


def _write_array(data, kind, folder):
    path = folder / "a"
    if kind == "zarr":
        zarr.create_array(path, data=data, chunks=_tiles(data.shape))
    elif kind == "hdf5":
        with h5py.File(path, "w") as file:
            file.create_dataset("a", data=data, chunks=_tiles(data.shape), compression="gzip")
    elif kind == "raw":
        data.tofile(path)
    else:
        with netCDF4.Dataset(path, "w") as file:
            dims = [file.createDimension(f"d{i}", n) for i, n in enumerate(data.shape)]
            file.createVariable("a", data.dtype, dims, fill_value=FILL_VALUE)[...] = data


def stored_array(data, kind, stack):
    """Return an object of another library that reads `data` from a file. `stack` closes it."""
    path = _saved(_write_array, data, kind) / "a"
    if kind == "zarr":
        return zarr.open_array(path, mode="r")
    if kind == "raw":
        return np.memmap(path, data.dtype, "r", shape=data.shape)
    return stack.enter_context(h5py.File(path) if kind == "hdf5" else netCDF4.Dataset(path))["a"]


def _write_labelled(a, kind, folder):
    tiles, path = _tiles(a.shape), folder / "a"
    if kind == "series":
        for number, rows in enumerate(np.array_split(range(len(a)), min(PARTS, len(a)))):
            a[rows].to_netcdf(folder / f"{number}.nc", unlimited_dims="time")
    elif kind in ("maps", "cubes", "shards"):
        encoding = {"chunks": (1, *a.shape[1:]) if kind == "maps" else tiles}
        if kind == "shards":
            encoding["shards"] = tuple(2 * length for length in tiles)
        a.to_zarr(path, encoding={"a": encoding}, consolidated=False)
    elif kind == "zlib":
        a.to_netcdf(path, encoding={"a": {"zlib": True, "complevel": 1, "chunksizes": tiles}})
    else:
        a.to_netcdf(path, format="NETCDF3_64BIT" if kind == "classic" else "NETCDF4")


def stored_labelled(a, kind, chunks, stack):
    """Return the DataArray `a` as xarray reads it from files. `stack` closes them."""
    folder = _saved(_write_labelled, a, kind)
    if kind == "series":
        joining = {"combine": "nested", "concat_dim": "time", "coords": "minimal"}
        paths = sorted(folder.glob("*.nc"))
        opened = xr.open_mfdataset(paths, chunks=chunks, compat="override", **joining)
    elif (folder / "a").is_dir():
        opened = xr.open_dataset(folder / "a", engine="zarr", chunks=chunks, consolidated=False)
    else:
        opened = xr.open_dataset(folder / "a", engine="netcdf4", chunks=chunks)
    return stack.enter_context(opened).a.drop_encoding()


def written(a, kind, compute=True, **encoding):
    """Write a DataArray or Dataset, and return what the file then holds."""
    ds = a.drop_encoding() if isinstance(a, xr.Dataset) else a.drop_encoding().to_dataset(name="a")
    if is_lazy(ds):  # Zarr needs regular chunks
        ds = ds.chunk({dim: max(sizes) for dim, sizes in ds.unify_chunks().chunksizes.items()})
    for variable in ds.data_vars.values():
        variable.encoding = dict(encoding)
    path, now = new_path(), compute or not is_lazy(ds)
    if kind == "zarr":
        pending = ds.to_zarr(path, compute=now)
    elif kind == "netcdf":
        pending = ds.to_netcdf(path, compute=now)
    else:
        pending = xr.save_mfdataset([ds, ds], [new_path(), path], compute=now)
    if not now:
        pending.compute()
    found = xr.load_dataset(path, engine="zarr" if kind == "zarr" else "netcdf4").drop_encoding()
    return found if isinstance(a, xr.Dataset) else found.a


def raster(a):
    """Write the elements of a DataArray to a GeoTIFF file, and return what rioxarray reads."""
    rioxarray = importlib.import_module("rioxarray")  # few programs need it
    xr.DataArray(a.data.reshape(1, len(a), -1), dims=("band", "y", "x"), name="a").rio.to_raster(
        path := new_path(), driver="GTiff"
    )
    return rioxarray.open_rasterio(path, chunks=3 if is_lazy(a) else None)


def unchanged(a, round_trip):
    """Pass a lazy array through `round_trip(array, new path)`, which must keep its elements."""
    return round_trip(a, new_path()) if isinstance(a, da.Array) else a


def overwritten(a, path, involution):
    """Store a function of an HDF5 dataset into that dataset, and undo the function.

    Dask may overwrite chunks before it has read them, so it computes them first. A file that is open
    for writing cannot be sent to workers.
    """
    with h5py.File(path, "w") as file:
        target = file.create_dataset("a", data=np.asarray(a))
        changed = involution(da.from_array(target, _tiles(a.shape)))
        options = {"scheduler": "threads"} if ENGINE == "workers" else {}
        da.store(changed if IS_TESSERA else changed.persist(), target, **options)
        return da.from_array(involution(target[...]), a.chunks)
