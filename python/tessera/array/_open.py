# SPDX-License-Identifier: Apache-2.0
"""Arrays that lie in files and stores. The library reads them, also on workers without Python."""

from __future__ import annotations

import os
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any

import numpy as np

from tessera import _core
from tessera._session import current
from tessera.array._chunks import Chunks, Size, normalize, shape_of
from tessera.array._convert import asarray
from tessera.array._create import from_npy
from tessera.array._encoded import encoded
from tessera.array._join import concatenate, stack
from tessera.array._npy import has_encoded, open_raw
from tessera.array._storage_options import server_of

if TYPE_CHECKING:
    from numpy.typing import DTypeLike

    from tessera.array._array import Array

__all__ = ["from_hdf5", "from_npy_stack", "from_raw", "open_store", "to_npy_stack"]

Location = str | os.PathLike[str]


class Entry:
    """A group or an array of a store. A group gives its members by their names."""

    def __init__(self, dataset: object, name: str) -> None:
        import json

        told = _core.dataset_describe(current(), dataset, os.fsencode(name))
        self._dataset = dataset
        self._fill_bytes: bytes | None = told["fill_value"]
        self._dtype_name: str | None = told["dtype"]
        self.name = name.strip("/")
        self.format: str = told["format"]
        self.attrs: dict[str, Any] = json.loads(told["attributes"])
        self.attr_dtypes: dict[str, str | None] = json.loads(told["attribute_dtypes"])
        self.ordered_members: tuple[str, ...] = told["ordered_members"]
        self.deflate_level: int = told["deflate_level"]
        self.has_shuffle: bool = told["has_shuffle"]
        self.has_fletcher32: bool = told["has_fletcher32"]
        self.is_group: bool = told["is_group"]
        self.members: tuple[str, ...] = told["members"]
        self.refusal: str | None = told["refusal"]
        self.time_type: str | None = told["time_type"]
        self.shape: tuple[int, ...] = told["shape"]
        self.chunks: tuple[int, ...] | None = told["chunks"] or None
        self.shards: tuple[int, ...] | None = told["shards"] or None
        self.dimensions: tuple[str | None, ...] = told["dimensions"]
        self.unlimited = tuple(a for a in range(len(self.shape)) if told["unlimited"] >> a & 1)

    @property
    def dtype(self) -> np.dtype[Any] | None:
        """Of the elements as they are stored."""
        return np.dtype(self._dtype_name) if self._dtype_name else None

    @property
    def fill_value(self) -> Any:
        return np.frombuffer(self._fill_bytes, self.dtype)[0] if self._fill_bytes else None

    def array(self, chunks: Chunks = None) -> Array:
        """The lazy array. Chunks follow those of the store; "auto" puts 16 MiB of them together."""
        is_cut = chunks is not None and self._dtype_name and not self.refusal
        cut = normalize(chunks, self.shape, np.dtype(self.dtype).itemsize) if is_cut else ()
        x: Array = _core.dataset_array(current(), self._dataset, os.fsencode(self.name), cut)
        return encoded(x, self.time_type) if self.time_type else x

    def __getitem__(self, name: str) -> Entry:
        return Entry(self._dataset, f"{self.name}/{name}")

    def __iter__(self) -> Iterator[str]:
        if self.refusal and self.is_group:
            raise ValueError(f"open_store: /{self.name}: {self.refusal}")
        return iter(self.members)

    def __repr__(self) -> str:
        what = ", ".join(self.members) if self.is_group else f"{self._dtype_name} {self.shape}"
        return f"<{self.format} /{self.name}: {self.refusal or what}>"


def open_store(
    location: Location,
    name: str | None = None,
    *,
    decode_cf: bool = False,
    missing_is_error: bool = False,
    storage_options: Mapping[str, Any] | None = None,
) -> Entry:
    """The root, or `name`, of a store of Zarr, HDF5, NetCDF, NPZ or NPY.

    With `decode_cf` arrays are masked and scaled as xarray does it. With `missing_is_error` a chunk
    of Zarr that is not there is an error instead of the fill value.
    """
    server = server_of(storage_options)
    path = os.fsencode(os.path.expanduser(location))
    return Entry(
        _core.dataset_open(current(), path, decode_cf, missing_is_error, server), name or ""
    )


def from_hdf5(
    path: Location, name: str, chunks: Chunks = None, *, decode_cf: bool = False
) -> Array:
    """A dataset of HDF5, or a variable of NetCDF."""
    return open_store(path, name, decode_cf=decode_cf).array(chunks)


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
        folder = os.fspath(dirname)
        info = _read_info(folder)
        count = sum(name.endswith(".npy") and name[:-4].isdigit() for name in os.listdir(folder))
        if info is not None:
            count, axis = len(info["chunks"][info["axis"]]), info["axis"] if axis is None else axis
        dirname = [f"{folder}/{number}.npy" for number in range(count)]
    files = tuple(map(os.fsencode, dirname)), axis or 0, new_axis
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

    x, folder = asarray(x, copy=None), os.fspath(dirname)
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
