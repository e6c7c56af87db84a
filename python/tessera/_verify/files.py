# SPDX-License-Identifier: Apache-2.0
"""Reads the arrays of the files that a program wrote, with each format's own library."""

import hashlib
import importlib
import importlib.util
import os
from collections.abc import Callable, Iterable, Iterator, Mapping
from pathlib import Path
from typing import Any

import numpy as np

from tessera._util import versions
from tessera._verify import text, zarr_chunks
from tessera._verify.attributes import group_parts, labels_of, number_parts
from tessera._verify.earlier import Earlier, is_zarr, matches
from tessera._verify.recording import VERSION, History
from tessera._verify.summaries import Box, NoSummaryError, Part, Source
from tessera._verify.values import array_parts, parts_of, variable_parts

UNKNOWN_FORMAT = "unknown format"  # the label of a file of which only the bytes can be compared
BAND_PROPERTIES = ("scales", "offsets", "units", "descriptions")  # None, 0 or 1 unless set


def _dtype_of(variable: Any) -> np.dtype[Any]:
    """netCDF4 describes text of variable length by the class `str`."""
    return np.dtype(object if variable.dtype is str else variable.dtype)


def ranges_of(shape: tuple[int, ...], region: Any) -> list[range]:
    """Return the indices along each axis that a region selects."""
    keys = list(region) if isinstance(region, (tuple, list)) else [] if region is None else [region]
    at = next((i for i, key in enumerate(keys) if key is ...), len(keys))
    keys[at : at + 1] = [slice(None)] * (len(shape) - len(keys) + (at < len(keys)))
    found = [range(length)[key] for key, length in zip(keys, shape, strict=True)]
    return [x if isinstance(x, range) else range(x, x + 1) for x in found]


def stored_array(name: str, target: Any, ranges: list[range], history: History) -> Iterator[Part]:
    """Yield a region of an object that is indexed like an array."""

    def read(box: Box) -> Any:
        parts = [whole[one] for whole, one in zip(ranges, box, strict=True)]
        return target[tuple(slice(x.start, x.stop, x.step) for x in parts) or ...]

    chunks = getattr(target, "chunks", None)
    if not isinstance(chunks, tuple) or not all(isinstance(x, int) and x for x in chunks):
        chunks = None
    keys = (f"{x.start}:{x.stop}" + f":{x.step}" * (x.step != 1) for x in ranges)
    shape, labels = tuple(map(len, ranges)), {"the region": f"[{', '.join(keys)}]"}
    return array_parts(name, Source(shape, _dtype_of(target), read, chunks, labels, history))


def _variable(name: str, variable: Any, chunks: Any, attributes: Any, dims: Any) -> Iterator[Part]:
    shape, dtype, labels = tuple(variable.shape), _dtype_of(variable), labels_of(attributes, dims)
    source = Source(shape, dtype, lambda box: variable[box or ...], chunks, labels)
    return variable_parts(name, source, attributes)


def _dimensions_of(array: Any) -> Any:
    names = getattr(array.metadata, "dimension_names", None)
    return names or array.attrs.get("_ARRAY_DIMENSIONS")


def _of_zarr_node(name: str, node: Any, earlier: Earlier) -> Iterator[Part]:
    if hasattr(node, "shape"):
        history = zarr_chunks.history_of(node, ranges_of(node.shape, None), earlier)
        read, attributes = zarr_chunks.reader(node, history), dict(node.attrs)
        labels = labels_of(attributes, _dimensions_of(node))
        if "_ARRAY_DIMENSIONS" in attributes and node.fill_value is not None:
            # In format 2, xarray takes this for the attribute _FillValue.
            attributes["_FillValue"], labels["the fill value"] = (
                node.fill_value,
                str(node.fill_value),
            )
        source = Source(node.shape, node.dtype, read, node.chunks, labels, history)
        yield from variable_parts(name, source, attributes)
    else:
        yield from group_parts(name, dict(node.attrs))
        for key in sorted(node):
            yield from _of_zarr_node(f"{name}/{key}", node[key], earlier)


def _open_zarr(path: Path | str) -> Any:
    return versions.supported("zarr").open(str(path), mode="r")


def zarr_regions(
    path: str, names: Iterable[str], region: Mapping[Any, slice]
) -> Iterator[tuple[str, Any, list[range]]]:
    """Yield the name, the array and the indices of each variable that has a dimension of a region."""
    for name in names:
        if is_zarr(path + name):
            array = _open_zarr(path + name)
            dimensions = _dimensions_of(array) or ()
            if not region.keys().isdisjoint(dimensions):
                slices = [region.get(x, slice(None)) for x in dimensions]
                yield name, array, ranges_of(array.shape, slices)


def _of_netcdf_group(name: str, group: Any) -> Iterator[Part]:
    yield from group_parts(name, vars(group))
    for key, variable in group.variables.items():
        chunks = variable.chunking()
        chunks = chunks if isinstance(chunks, list) else None
        yield from _variable(f"{name}/{key}", variable, chunks, vars(variable), variable.dimensions)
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
        yield from group_parts(name, file.attrs)
        for key in keys:
            if isinstance(node := file[key], h5py.Dataset):
                yield from _variable(f"{name}/{key}", node, node.chunks, node.attrs, None)
            else:
                yield from group_parts(f"{name}/{key}", node.attrs)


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
        with importlib.import_module("tifffile").TiffFile(path) as file:
            for number, series in enumerate(file.series):
                key = f"{name}/series {number}" if number else name
                yield from parts_of(key, series.asarray(out="memmap"))
        return
    with importlib.import_module("rasterio").open(path) as file:
        # They have names such as GTIFF_DIR:10:PATH, and rasterio sorts them as text.
        pages = sorted(file.subdatasets, key=lambda page: (len(page), page))
    for number, page in enumerate(pages or [path]):
        yield from _of_raster(f"{name}/{number}" if pages else name, page)


def _of_raster(name: str, path: Path | str) -> Iterator[Part]:
    with importlib.import_module("rasterio").open(path) as file:

        def read(box: Box) -> Any:
            window = tuple((one.start, one.stop) for one in box[1:])
            return file.read(list(file.indexes[box[0]]), window=window)

        tags = {f"{i}:{key}": x for i in (0, *file.indexes) for key, x in file.tags(i).items()}
        properties = {key: getattr(file, key) for key in BAND_PROPERTIES}
        tags |= {f"band {key}": x for key, x in properties.items() if set(x) - {None, 0, 1}}
        labels = {key: str(getattr(file, key)) for key in ("crs", "bounds", "nodata")}
        labels |= labels_of(tags, None)
        shape, chunks = (file.count, *file.shape), (file.count, *file.block_shapes[0])
        yield name, Source(shape, np.dtype(file.dtypes[0]), read, chunks, labels)
        yield from number_parts(name, tags)


def _of_table(name: str, path: Path) -> Iterator[Part]:
    if path.stat().st_size > text.BYTES_MAX:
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


def reader_of(path: Path) -> Reader | None:
    """Return the function that reads the arrays of a file, if its format is known."""
    with open(path, "rb") as file:
        start = file.read(8)
    found = (reader for signatures, reader in BY_SIGNATURE.items() if start.startswith(signatures))
    return next(found, BY_SUFFIX.get(path.suffix))


def _of_file(name: str, path: Path, version: int) -> Iterator[Part]:
    reader = reader_of(path)
    # Earlier recordings have CSV files as pandas reads them, and hashes of other texts.
    if version > 2 and reader in (None, _of_table) and text.is_text(path):
        reader = text.text_parts
    return (reader or _of_bytes)(name, path)


def _of_path(name: str, path: Path, earlier: Earlier, version: int) -> Iterator[Part]:
    if path.is_dir() and not is_zarr(path):
        for entry in sorted(x for x in os.listdir(path) if not x.startswith(".")):
            yield from _of_path(f"{name}/{entry}", path / entry, earlier, version)
    elif not earlier.has_changed(str(path)):  # what the other run has left would be equal to itself
        yield name, NoSummaryError("it is older than the run")
    elif path.is_dir():
        yield from _of_zarr_node(name, _open_zarr(path), earlier)
    else:
        for key, part in _of_file(name, path, version):
            if isinstance(part, Source):
                part.history = History(earlier.is_reused(str(path)))
            yield key, part


def file_parts(path: str, earlier: Earlier, version: int = VERSION) -> Iterator[Part]:
    """Yield the arrays of a file or folder that the run has written, for a version of recordings.

    Each array can be read until the next one is requested.
    """
    found = matches(path)
    for match in found:
        name = "" if match == path else f"/{Path(match).name}"
        yield from _of_path(name, Path(match), earlier, version)
    if not found:
        yield "", NoSummaryError("it does not exist")
