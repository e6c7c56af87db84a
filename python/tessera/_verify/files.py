# SPDX-License-Identifier: Apache-2.0
"""Reads the arrays of the files that a program wrote, with each format's own library."""

from __future__ import annotations

import hashlib
import importlib
import importlib.util
import itertools
import os
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import numpy as np

from tessera._verify.summaries import Box, NoSummaryError, Source
from tessera._verify.values import Part, array_parts, labels_of, parts_of

ZARR_METADATA = ("zarr.json", ".zgroup", ".zarray")
TABLE_BYTES_MAX = 2**29  # a table is read whole
UNKNOWN_FORMAT = "unknown format"  # the label of a file of which only the bytes can be compared


def _dtype_of(variable: Any) -> np.dtype[Any]:
    """netCDF4 describes text of variable length by the class `str`."""
    return np.dtype(object if variable.dtype is str else variable.dtype)


def stored_array(name: str, target: Any, region: Any = None) -> Iterator[Part]:
    """Yield an object that is indexed like an array, or the region of it that some slices select."""
    slices = (region,) if isinstance(region, slice) else tuple(region or ())
    slices += (slice(None),) * (len(target.shape) - len(slices))
    ranges = [range(length)[one] for one, length in zip(slices, target.shape, strict=True)]

    def read(box: Box) -> Any:
        parts = [whole[one] for whole, one in zip(ranges, box, strict=True)]
        return target[tuple(slice(x.start, x.stop, x.step) for x in parts) or ...]

    chunks = getattr(target, "chunks", None)
    if not isinstance(chunks, tuple) or not all(isinstance(x, int) and x for x in chunks):
        chunks = None
    return array_parts(name, Source(tuple(map(len, ranges)), _dtype_of(target), read, chunks))


def _variable(name: str, variable: Any, chunks: Any, labels: dict[str, str]) -> Iterator[Part]:
    shape, dtype = tuple(variable.shape), _dtype_of(variable)
    return array_parts(name, Source(shape, dtype, lambda box: variable[box or ...], chunks, labels))


def _of_zarr_node(name: str, node: Any) -> Iterator[Part]:
    if hasattr(node, "shape"):
        dimensions = getattr(getattr(node, "metadata", None), "dimension_names", None)
        labels = labels_of(node.attrs, dimensions or node.attrs.get("_ARRAY_DIMENSIONS"))
        yield from _variable(name, node, node.chunks, labels)
    else:
        for key in sorted(node):
            yield from _of_zarr_node(f"{name}/{key}", node[key])


def _of_zarr(name: str, path: Path) -> Iterator[Part]:
    return _of_zarr_node(name, importlib.import_module("zarr").open(str(path), mode="r"))


def _of_netcdf_group(name: str, group: Any) -> Iterator[Part]:
    for key, variable in group.variables.items():
        chunks = variable.chunking()
        labels = labels_of(vars(variable), variable.dimensions)
        chunks = chunks if isinstance(chunks, list) else None
        yield from _variable(f"{name}/{key}", variable, chunks, labels)
    for key, inner in group.groups.items():
        yield from _of_netcdf_group(f"{name}/{key}", inner)


def _of_netcdf(name: str, path: Path) -> Iterator[Part]:
    with importlib.import_module("netCDF4").Dataset(path) as file:
        file.set_auto_maskandscale(False)
        file.set_auto_chartostring(False)
        yield from _of_netcdf_group(name, file)


def _of_hdf5(name: str, path: Path) -> Iterator[Part]:
    h5py = importlib.import_module("h5py")
    with h5py.File(path, "r", locking=False) as file:
        keys: list[str] = []
        file.visit(keys.append)
        for key in keys:
            if isinstance(dataset := file[key], h5py.Dataset):
                labels = labels_of(dataset.attrs, None)
                yield from _variable(f"{name}/{key}", dataset, dataset.chunks, labels)


def _of_hdf5_or_netcdf(name: str, path: Path) -> Iterator[Part]:
    is_netcdf = path.suffix not in (".h5", ".hdf5", ".hdf") and importlib.util.find_spec("netCDF4")
    return (_of_netcdf if is_netcdf else _of_hdf5)(name, path)


def _of_npy(name: str, path: Path) -> Iterator[Part]:
    return parts_of(name, np.load(path, mmap_mode="r"))


def _of_npz(name: str, path: Path) -> Iterator[Part]:
    with np.load(path) as arrays:
        for key in arrays:
            yield from parts_of(f"{name}/{key}", arrays[key])


def _of_tiff(name: str, path: Path) -> Iterator[Part]:
    if not importlib.util.find_spec("rasterio"):
        yield from parts_of(name, importlib.import_module("tifffile").imread(path, out="memmap"))
        return
    with importlib.import_module("rasterio").open(path) as file:
        for number, page in enumerate(file.subdatasets or [path]):
            yield from _of_raster(f"{name}/{number}" if file.subdatasets else name, page)


def _of_raster(name: str, path: Path | str) -> Iterator[Part]:
    with importlib.import_module("rasterio").open(path) as file:

        def read(box: Box) -> Any:
            window = tuple((one.start, one.stop) for one in box[1:])
            return file.read(list(file.indexes[box[0]]), window=window)

        labels = {key: str(getattr(file, key)) for key in ("crs", "bounds", "nodata")}
        shape, chunks = (file.count, *file.shape), (file.count, *file.block_shapes[0])
        yield name, Source(shape, np.dtype(file.dtypes[0]), read, chunks, labels)


def _of_table(name: str, path: Path) -> Iterator[Part]:
    if path.stat().st_size > TABLE_BYTES_MAX:
        return iter([(name, NoSummaryError("the table is too large to read at once"))])
    pandas = importlib.import_module("pandas")
    with open(path, "rb") as file:
        start = file.read(4)
    if start.startswith(b'{"'):
        return parts_of(name, pandas.read_json(path, lines=True))
    return parts_of(name, pandas.read_parquet(path) if start == b"PAR1" else pandas.read_csv(path))


def _of_bytes(name: str, path: Path) -> Iterator[Part]:
    with open(path, "rb") as file:
        digest = np.array(hashlib.file_digest(file, "sha256").hexdigest())
    yield name, Source((), digest.dtype, digest.__getitem__, None, {UNKNOWN_FORMAT: ""})


Reader = Callable[[str, Path], Iterator[Part]]
BY_SIGNATURE: dict[tuple[bytes, ...], Reader] = {
    (b"\x89HDF\r\n",): _of_hdf5_or_netcdf,
    (b"CDF\x01", b"CDF\x02", b"CDF\x05"): _of_netcdf,
    (b"\x93NUMPY",): _of_npy,
    (b"II*\0", b"MM\0*", b"II+\0", b"MM\0+"): _of_tiff,
    (b"PAR1",): _of_table,
}
BY_SUFFIX: dict[str, Reader] = {".npz": _of_npz, ".csv": _of_table, ".part": _of_table}


def _reader_of(path: Path) -> Reader:
    if path.is_dir():
        return _of_zarr
    with open(path, "rb") as file:
        start = file.read(8)
    found = (reader for signatures, reader in BY_SIGNATURE.items() if start.startswith(signatures))
    return next(found, BY_SUFFIX.get(path.suffix, _of_bytes))


def _of_path(name: str, path: Path, start_ns: int) -> Iterator[Part]:
    if path.is_dir() and not any((path / x).exists() for x in ZARR_METADATA):
        for entry in sorted(x for x in os.listdir(path) if not x.startswith(".")):
            yield from _of_path(f"{name}/{entry}", path / entry, start_ns)
    elif any(x.stat().st_ctime_ns >= start_ns for x in itertools.chain([path], path.rglob("*"))):
        yield from _reader_of(path)(name, path)
    else:  # what the other run has left would be equal to itself
        yield name, NoSummaryError("it is older than the run")


def file_parts(path: str, start_ns: int) -> Iterator[Part]:
    """Yield the arrays of a file or folder that a run, which started at that time, has written.

    Each array can be read until the next one is requested.
    """
    if "*" in os.path.basename(path):  # the names of Dask's partitions
        for match in sorted(Path(path).parent.glob(os.path.basename(path))):
            yield from _of_path(f"/{match.name}", match, start_ns)
    elif os.path.exists(path):
        yield from _of_path("", Path(path), start_ns)
    else:
        yield "", NoSummaryError("it does not exist")
