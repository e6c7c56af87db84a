# SPDX-License-Identifier: Apache-2.0
"""Arrays that lie in files and stores. The library reads them, also on workers without Python."""

from __future__ import annotations

import os
from collections.abc import Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, Any

import numpy as np

from tessera import _core
from tessera._session import current
from tessera.array._chunks import Chunks, Size, normalize, shape_of
from tessera.array._convert import asarray
from tessera.array._create import from_npy
from tessera.array._entry import Entry as Entry
from tessera.array._entry import NativeDataset, entry_of
from tessera.array._files import native_text
from tessera.array._join import concatenate, stack
from tessera.array._npy import has_encoded, open_raw

if TYPE_CHECKING:
    from numpy.typing import DTypeLike

    from tessera.array._array import Array

__all__ = ["from_hdf5", "from_npy_stack", "from_raw", "open_store", "to_npy_stack"]

Location = str | os.PathLike[str]


def open_store(
    location: Any,
    name: str | None = None,
    *,
    decode_cf: bool = False,
    missing_is_error: bool = False,
    storage_options: Mapping[str, Any] | None = None,
) -> Entry:
    """The root, or `name`, of a store of Zarr, HDF5, NetCDF, NPZ or NPY.

    `location` is a path or a URL. It may also be any URL, mapper or open file of fsspec, or a store
    or group of zarr-python or h5py; those libraries then read it.

    With `decode_cf` arrays are masked and scaled as xarray does it. With `missing_is_error` a chunk
    of Zarr that is not there is an error instead of the fill value.
    """
    flags = decode_cf, missing_is_error
    text = native_text(location, storage_options)
    if text is None:
        from tessera.array._fallback import dataset_of

        return Entry(dataset_of(location, storage_options, *flags), name or "")
    return entry_of(NativeDataset(text, storage_options, *flags), name or "")


def from_hdf5(
    path: Any,
    name: str,
    chunks: Chunks = None,
    *,
    decode_cf: bool = False,
    storage_options: Mapping[str, Any] | None = None,
) -> Array:
    """A dataset of HDF5, or a variable of NetCDF. `path` is a location as in `open_store`."""
    entry = open_store(path, name, decode_cf=decode_cf, storage_options=storage_options)
    return entry.array(chunks)


def from_raw(
    path: Location,
    dtype: DTypeLike,
    shape: Size,
    *,
    offset: int = 0,
    order: str | Sequence[int] = "C",
    chunks: Chunks = "auto",
) -> Array:
    """The elements in a file from byte `offset` on, in the byte order of `dtype`.

    `order` is "C", "F", or the axes as the file has them, the slowest first.
    """
    stored, sizes = np.dtype(dtype), shape_of(shape)
    named = {"C": range(len(sizes)), "F": range(len(sizes))[::-1]}
    axes = named.get(order) if isinstance(order, str) else order
    if axes is None or len(axes) != len(sizes):
        raise ValueError(f"from_raw: {order!r} is no order of {len(sizes)} axes")
    return open_raw(path, stored, sizes, offset, axes, chunks)


def _read_info(folder: str) -> Any:
    """The pickle `info` of a stack, or None. No class or function that it names is called."""
    import pickle

    class Inert:
        def __init__(self, *unused: Any) -> None:
            pass

        def __setstate__(self, unused: Any) -> None:
            pass

    class Reader(pickle.Unpickler):
        def find_class(self, module: str, name: str) -> Any:
            return Inert

    if not os.path.exists(f"{folder}/info"):
        return None
    with open(f"{folder}/info", "rb") as file:
        return Reader(file).load()


def from_npy_stack(
    dirname: Location | Iterable[Location],
    mmap_mode: str | None = "r",
    *,
    axis: int | None = None,
    new_axis: bool = False,
    chunks: Chunks = None,
) -> Array:
    """NPY files joined along `axis`, or stacked along a new one there.

    They are a list of paths, or 0.npy, 1.npy, … in a directory, as to_npy_stack() writes them.
    """
    if isinstance(dirname, (str, os.PathLike)):
        folder = os.path.expanduser(dirname)
        info = _read_info(folder)
        count = sum(name.endswith(".npy") and name[:-4].isdigit() for name in os.listdir(folder))
        if info is not None:
            count, axis = len(info["chunks"][info["axis"]]), info["axis"] if axis is None else axis
        dirname = [f"{folder}/{number}.npy" for number in range(count)]
    files = tuple(os.fsencode(os.path.expanduser(path)) for path in dirname), axis or 0, new_axis
    if files[0] and has_encoded(files[0][0]):
        parts = [from_npy(os.fsdecode(path), -1) for path in files[0]]
        joined = (stack if new_axis else concatenate)(parts, axis or 0)
        return joined if chunks is None else joined.rechunk(chunks)
    x: Array = _core.open_stack(current(), *files, ())
    if chunks is not None:
        x = _core.open_stack(current(), *files, normalize(chunks, x.shape, x.itemsize))
    return x


def to_npy_stack(dirname: Location, x: Any, axis: int = 0) -> None:
    """Writes a file for each chunk along `axis`, and the `info` by which Dask reads them.

    The files get their names when all are written, so `x` may be computed from the old ones.
    """
    import pickle

    x, folder = asarray(x, copy=None), os.path.expanduser(dirname)
    sizes, axis, start = x.chunks[axis], axis % x.ndim, 0
    os.makedirs(folder, exist_ok=True)
    if os.path.exists(f"{folder}/{len(sizes)}.npy"):
        raise FileExistsError(f"to_npy_stack: {folder} holds a stack of more files")
    chunks = tuple(sizes if a == axis else (size,) for a, size in enumerate(x.shape))
    names = [*(f"{number}.npy" for number in range(len(sizes))), "info"]
    prefix = f"{folder}/.{os.urandom(8).hex()}"
    partials = [f"{prefix}.{name}.partial" for name in names]
    try:
        for path, size in zip(partials, sizes, strict=False):
            x[(slice(None),) * axis + (slice(start, start + size),)].to_npy(path, quick=True)
            start += size
        with open(partials[-1], "wb") as file:
            pickle.dump({"chunks": chunks, "dtype": x.dtype, "axis": axis}, file)
        for path, name in zip(partials, names, strict=True):
            os.replace(path, f"{folder}/{name}")
    finally:
        for path in filter(os.path.exists, partials):
            os.unlink(path)
