# SPDX-License-Identifier: Apache-2.0
"""Reading HDF5 through h5py, for files and features that the library cannot read."""

import contextlib
import importlib
import posixpath
import struct
import threading
from collections.abc import Iterator
from typing import Any

import numpy as np

from tessera.array._ops.io.files import File, Stream, library

BARE_DIMENSION = b"This is a netCDF dimension but not a netCDF variable"
RENAMED = "_nc4_non_coord_"  # precedes a variable that has the name of another dimension
HIDDEN = (
    "DIMENSION_LIST",
    "DIMENSION_LABELS",
    "REFERENCE_LIST",
    "_Netcdf4Dimid",
    "_Netcdf4Coordinates",
    "_nc3_strict",
    "_NCProperties",
)

HEAP_HEAD_BYTES, HEAP_BYTES_MIN = 16, 4096

_opening = threading.Lock()


def _check_heap(heap: bytes) -> None:
    """Raise if the objects of a global heap do not lead to its end. HDF5 would loop for ever."""
    at = HEAP_HEAD_BYTES
    while at + HEAP_HEAD_BYTES <= len(heap):
        index, size = struct.unpack_from("<H6xQ", heap, at)
        step = HEAP_HEAD_BYTES + size + -size % 8 if index else size
        if step < HEAP_HEAD_BYTES:
            raise ValueError("open_store: a global heap of the HDF5 file is damaged")
        at += step


class CheckedStream(Stream):
    """The file as h5py reads it. Each heap of strings is checked when its start is read."""

    def readinto(self, buffer: Any) -> int:
        count = super().readinto(buffer)
        head = bytes(memoryview(buffer).cast("B")[: min(count, HEAP_HEAD_BYTES)])
        size = int.from_bytes(head[8:], "little")
        if head.startswith(b"GCOL\1\0\0\0") and count == HEAP_BYTES_MIN and size < 2**31:
            self._check(self._position - count, size, buffer)
        return count

    def _check(self, start: int, size: int, first: Any) -> None:
        _check_heap(bytes(first) if size <= HEAP_BYTES_MIN else self.file.read(start, size))


def _h5py() -> Any:
    return library("h5py", "reading this HDF5 file")


class Root:
    """The root group of a file, or a group of h5py. Only a remote file stays open between reads."""

    def __init__(self, file: Any) -> None:
        self.file = file
        self._opened = None if isinstance(file, File) else file

    def __reduce__(self) -> tuple[Any, ...]:
        return Root, (self.file,)

    @contextlib.contextmanager
    def opened(self) -> Iterator[Any]:
        if self._opened is None and self.file.path:
            self.file.check()
            with _h5py().File(self.file.path, "r") as group:
                yield group
            return
        with _opening:
            if self._opened is None:
                self._opened = _h5py().File(CheckedStream(self.file), "r")
        yield self._opened


class Dataset:
    """A dataset that can be sliced and pickled. Elements that are arrays become further axes."""

    reader = "h5py"

    def __init__(self, root: Root, name: str, dataset: Any) -> None:
        self.root, self.name, self.axis_count = root, name, dataset.ndim
        self.shape, self.dtype = dataset.shape + dataset.dtype.shape, dataset.dtype.base
        self.chunks = dataset.chunks and dataset.chunks + dataset.dtype.shape
        self.path = root.file.path if isinstance(root.file, File) else dataset.file.filename

    def __getitem__(self, key: tuple[slice, ...]) -> Any:
        with self.root.opened() as group:
            dataset = group[self.name] if self.name else group
            values: Any = np.asarray(dataset[key[: self.axis_count] or ...])
        return values[(..., *key[self.axis_count :])]


def _attribute(value: Any) -> Any:
    """Convert an attribute as the netCDF library does: text is str, and one element a scalar."""
    if type(value).__name__ == "Empty":
        return "" if value.dtype.kind in "SO" else np.empty(0, value.dtype)
    if isinstance(value, np.ndarray) and value.shape == (1,):
        value = value[0]
    if isinstance(value, np.ndarray) and value.dtype.kind in "SO":
        return list(map(_attribute, value))
    return value.decode(errors="replace") if isinstance(value, bytes) else value


def _attributes(node: Any) -> dict[str, Any]:
    """Return the attributes. As in the library's entries, an unreadable one has no dtype."""
    hidden = HIDDEN + ("CLASS", "NAME") * getattr(node, "is_scale", False)
    attrs, unreadable = {}, []
    for key in (key for key in node.attrs if key not in hidden):
        try:
            attrs[key] = _attribute(node.attrs[key])
        except TypeError, OSError:
            unreadable.append(key)
    return {"attrs": attrs, "attr_dtypes": dict.fromkeys(unreadable)}


def _dimension(dataset: Any, axis: int) -> str | None:
    if dataset.is_scale and axis == 0:
        return str(posixpath.basename(dataset.name))
    if dataset.is_scale and "_Netcdf4Coordinates" in dataset.attrs:
        number, group = dataset.attrs["_Netcdf4Coordinates"][axis], dataset
        while group.name != "/":
            group = group.parent
            for name, other in group.items():
                if getattr(other, "is_scale", False) and other.attrs.get("_Netcdf4Dimid") == number:
                    return str(name)
    scales = dataset.dims[axis]
    return posixpath.basename(scales[0].name) if len(scales) else scales.label or None


def _missing_filter(dataset: Any) -> int | None:
    creation = dataset.id.get_create_plist()
    for number in (creation.get_filter(i)[0] for i in range(creation.get_nfilters())):
        if not _h5py().h5z.filter_avail(number):
            with contextlib.suppress(ImportError):
                importlib.import_module("hdf5plugin")  # which registers its filters
        if not _h5py().h5z.filter_avail(number):
            return int(number)
    return None


def _is_shown(member: Any) -> bool:
    if member is None or isinstance(member, _h5py().Group):
        return True
    name = member.attrs.get("NAME")
    is_bare = isinstance(name, bytes) and name.startswith(BARE_DIMENSION)
    return isinstance(member, _h5py().Dataset) and not is_bare


def _of_dataset(root: Root, name: str, dataset: Any) -> dict[str, Any]:
    if dataset.shape is None:
        return {"refusal": "it has no shape"}
    if (number := _missing_filter(dataset)) is not None:
        return {"refusal": f"h5py lacks the HDF5 filter {number}; hdf5plugin may have it"}
    source = Dataset(root, name, dataset)
    names = [_dimension(dataset, axis) for axis in range(dataset.ndim)]
    return {
        "source": source,
        "chunks": source.chunks,
        "dimensions": (*names, *[None] * len(dataset.dtype.shape)),
        "unlimited": sum(1 << a for a, size in enumerate(dataset.maxshape) if size is None),
        "deflate_level": dataset.compression_opts if dataset.compression == "gzip" else 0,
        "has_shuffle": dataset.shuffle,
        "has_fletcher32": dataset.fletcher32,
    }


def described(root: Root, name: str) -> dict[str, Any]:
    """Return the description of a group or a dataset."""
    with root.opened() as group:
        folder, _, last = name.rpartition("/")
        renamed = posixpath.join(folder, RENAMED + last)
        name = renamed if name and renamed in group else name
        if name and name not in group:
            raise ValueError(f"open_store: there is no array or group {name!r}")
        node = group.get(name) if name else group
        if node is None:
            return {"attrs": {}, "refusal": "it is damaged, or a link to nothing"}
        told = _attributes(node)
        if isinstance(node, _h5py().Dataset):
            return told | _of_dataset(root, name, node)
        shown = (key.removeprefix(RENAMED) for key, member in node.items() if _is_shown(member))
        return told | {"members": tuple(shown)}
