# SPDX-License-Identifier: Apache-2.0
"""Groups and arrays of a store, as the library or another reader describes them.

Another reader is asked only for what the library lacks. Damage and denied access stay errors.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Iterator, Mapping
from typing import TYPE_CHECKING, Any

import numpy as np

from tessera import _core
from tessera._graph.layout.parts import follows_dask, with_chunks
from tessera._runtime import sessions
from tessera._serialize.secrets import StorageOptions
from tessera.array._base.auto_chunks import parts_in
from tessera.array._base.chunks import (
    Chunks,
    chunks_with_parts,
    has_automatic,
    normalize,
    normalize_chunks,
)
from tessera.array._base.doubts import Opening, salvages, salvaging
from tessera.array._base.dtypes import dtype_of
from tessera.array._base.encoded import encoded
from tessera.array._base.stored_grids import Grid, clipped
from tessera.array._ops.io.files import File, is_url, library, split_at_file
from tessera.array._ops.io.packing import without_packing
from tessera.array._ops.io.storage_options import server_fields, server_of, with_configuration

if TYPE_CHECKING:
    from tessera.array._classes.array import Array

UNDESCRIBED = {
    **dict.fromkeys(("refusal", "time_type", "chunks", "shards", "source", "fill", "dtype")),
    **dict.fromkeys(("members", "shape", "dimensions"), ()),
    **dict.fromkeys(("has_shuffle", "has_fletcher32", "has_netcdf_fill"), False),
    **dict.fromkeys(("deflate_level", "unlimited"), 0),
}


class UnsupportedRefusal(str):
    """The refusal of an entry that is not damaged. It has the mark of the library's exceptions."""

    is_unsupported = True


def is_lacking(reason: object) -> bool:
    """Whether a refusal or an error of the library is one that another reader may overcome."""
    return getattr(reason, "is_unsupported", False) is True


def _rectilinear(told: dict[str, Any]) -> dict[str, Grid]:
    """Return the field that a rectilinear grid replaces."""
    if not any(told["edges"]):
        return {}
    name = "shards" if told["shards"] else "chunks"
    grid = tuple(
        clipped(memoryview(edges).cast("q"), length) if edges else step
        for edges, step, length in zip(told["edges"], told[name], told["shape"], strict=True)
    )
    return {name: grid}


def parsed(told: dict[str, Any]) -> dict[str, Any]:
    """Convert the fields of an entry of the library to Python's types."""
    import json

    fill = told["fill_value"]
    return told | {
        "refusal": UnsupportedRefusal(told["refusal"])
        if told["is_unsupported"]
        else told["refusal"],
        "attrs": json.loads(told["attributes"]),
        "encoding": json.loads(told["encoding"]),
        "attr_dtypes": json.loads(told["attribute_dtypes"]),
        "fill": np.frombuffer(fill, dtype_of(told["dtype"]))[0] if fill else None,
        "source": None,
        **_rectilinear(told),
    }


class NativeDataset:
    """A store that the library has opened. A pickle opens it again."""

    def __init__(
        self,
        location: str,
        storage_options: Mapping[str, Any] | None,
        decode_cf: bool = False,
        missing_is_error: bool = False,
        consolidated: bool = True,
        salvage: bool | None = None,
    ) -> None:
        self.salvages = salvages() if salvage is None else salvage
        self.location, self.decode_cf, self.missing_is_error = location, decode_cf, missing_is_error
        self.consolidated = consolidated  # whether a server's consolidated metadata is used
        self.given = StorageOptions(storage_options or {})  # to which fsspec adds its own
        self.options = StorageOptions(with_configuration(location, storage_options))
        self._handle: object = None

    def __reduce__(self) -> tuple[Any, ...]:
        flags = self.decode_cf, self.missing_is_error, self.consolidated, self.salvages
        return NativeDataset, (self.location, self.options, *flags)

    @property
    def handle(self) -> object:
        if self._handle is None:
            flags = self.decode_cf, self.missing_is_error
            path, server = os.fsencode(self.location), server_of(self.options, self.location)
            session = sessions.current()
            self._handle = _core.dataset_open(
                session, path, *flags, server, self.consolidated, None, self.salvages
            )
        return self._handle

    def describe(self, name: str) -> dict[str, Any]:
        return parsed(_core.dataset_describe(sessions.current(), self.handle, os.fsencode(name)))

    def describe_apart(self, name: str) -> dict[str, Any]:
        """Like `describe`, from a thread for which a compute of the current session may wait."""
        with sessions.using(sessions.of_thread()):
            return self.describe(name)

    def _fetch(self, key: str, offset: int, count: int) -> tuple[bytes, int] | None:
        with sessions.using(session := sessions.of_thread()):
            return _core.dataset_read(session, self.handle, os.fsencode(key), offset, count)

    def read(self, key: str, offset: int = 0, count: int = -1) -> bytes | None:
        """Return an object of a Zarr store or a range of it, from any thread."""
        found = self._fetch(key, offset, count)
        return None if found is None else found[0]

    def zarr_store(self) -> Any:
        """Return the same store for zarr-python."""
        if os.path.isdir(self.location):
            return self.location
        library("zarr", "this Zarr dtype or codec")
        from tessera.array._ops.io.zarr_stores import NativeStore

        return NativeStore(self)

    def file(self) -> File:
        """Return the file of HDF5 or NetCDF, for another reader."""
        return _RemoteFile(self) if is_url(self.location) else File(split_at_file(self.location)[0])

    def other(self, kind: str) -> ForeignDataset:
        """Return the same store, whose format is `kind`, as another reader opens it."""
        from tessera.array._ops.io import fallback

        flags = self.decode_cf, self.missing_is_error
        with salvaging(self.salvages):
            if kind.startswith("zarr"):
                return fallback.of_zarr(self.zarr_store(), *flags, self.consolidated)
            return fallback.of_file(self.file(), kind, *flags, split_at_file(self.location)[1])


class DescribedDataset(NativeDataset):
    """The store of an array whose `metadata` another library has read. See tess_open_options."""

    def __init__(
        self,
        location: str,
        options: Mapping[str, Any],
        metadata: str,
        missing_is_error: bool,
        opening: Opening | None = None,
    ) -> None:
        super().__init__(
            location, options, False, missing_is_error, True, opening.salvages if opening else None
        )
        has_no_records = opening is not None and not opening.records
        path, server = os.fsencode(location), server_fields(options, location)
        flags = False, missing_is_error
        self._handle = _core.dataset_open(
            sessions.current(), path, *flags, server, True, metadata, self.salvages, has_no_records
        )


class _RemoteFile(File):
    """A file on a server whose bytes the library fetches, with the options of its dataset."""

    def __init__(self, dataset: NativeDataset) -> None:
        super().__init__(dataset.location)
        self.dataset = dataset

    def read(self, offset: int, count: int) -> bytes:
        return (self.dataset.read("", offset, count) or b"") if count else b""

    def size(self) -> int:
        return (self.dataset._fetch("", 0, 1) or (b"", 0))[1]


class ForeignDataset:
    """A store that another reader has opened. `describe` gives the fields that apply to a node."""

    def __init__(
        self,
        describe: Callable[[str], dict[str, Any]],
        kind: str,
        opened: Any,
        decode_cf: bool,
        prefix: str = "",
    ) -> None:
        self._describe, self.kind, self.opened = describe, kind, opened
        self.decode_cf, self.prefix, self.salvages = decode_cf, prefix, salvages()

    def describe(self, name: str) -> dict[str, Any]:
        told = self._describe("/".join(filter(None, f"{self.prefix}/{name}".split("/"))))
        members, source = told.get("members", ()), told.get("source")
        known = {"format": self.kind, "attr_dtypes": {}, "is_group": "members" in told}
        if source is not None:
            known |= {"shape": tuple(source.shape), "dtype": source.dtype}
        order = {"members": tuple(sorted(members)), "ordered_members": members}
        told = {**UNDESCRIBED, **known, **told, **order, "encoding": {}}
        if self.decode_cf and source is not None and source.dtype.kind in "iuf":
            told["attrs"], told["encoding"] = without_packing(told["attrs"], source.dtype)
        return told


class _Attributes(dict[str, Any]):
    """The attributes of an entry. Those that decoding has applied are found, but not listed."""

    def __init__(self, listed: Mapping[str, Any], applied: Mapping[str, Any]) -> None:
        super().__init__(listed)
        self._applied = applied

    def __missing__(self, name: str) -> Any:
        return self._applied[name]


class Entry:
    """A group or an array in a store, as `open_store` returns it.

    Iterating over a group gives the names of its members, and `group[name]` gives the entry of one.

    Attributes
    ----------
    name : str
        The path inside the store.
    format : str
        The format of the store, such as "zarr3" or "hdf5".
    is_group : bool
        Whether the entry is a group.
    members, ordered_members : tuple of str
        The names of the members of a group, sorted and in the order of the store.
    attrs : dict
        The attributes. With `decode_cf`, they describe the decoded array: they lack those that were
        applied, and `valid_range`, `valid_min` and `valid_max` are decoded like the elements.
    encoding : dict
        The stored attributes that `decode_cf` has removed or converted.
    attr_dtypes : dict
        The stored dtypes of the attributes, if the format records them.
    shape : tuple of int
        Shape of an array.
    dtype : numpy.dtype or None
        Dtype of an array as it is stored, before any decoding.
    chunks, shards : tuple or None
        The shapes of the stored chunks and shards. An axis for which a rectilinear Zarr grid lists
        sizes has a tuple of them, which add up to its length.
    dimensions : tuple
        The name of each axis, or None for an axis without one.
    unlimited : tuple of int
        The axes that can grow.
    fill_value : scalar or None
        The value of elements that were never written.
    time_type : str or None
        The datetime64 or timedelta64 dtype that the stored integers stand for.
    deflate_level : int
        The level of the deflate filter of an HDF5 dataset, or 0.
    has_shuffle, has_fletcher32 : bool
        Whether an HDF5 dataset uses these filters.
    refusal : str or None
        The reason why Tessera's own reader cannot read the entry.
    unfinished : str or None
        A description of a write that was interrupted or is still running, if Tessera's own reader
        has found one.
    """

    def __init__(self, dataset: NativeDataset | ForeignDataset, name: str) -> None:
        self._dataset = dataset
        self._take(name, dataset.describe(name))

    def _take(self, name: str, told: dict[str, Any]) -> None:
        self.unfinished: str | None = told.get("unfinished")
        self._source: Any = told["source"]  # what another reader slices
        self.name = name.strip("/")
        self.format: str = told["format"]
        self.encoding: dict[str, Any] = told["encoding"]
        self.attrs: dict[str, Any] = told["attrs"]
        if self.encoding:
            self.attrs = _Attributes(self.attrs, self.encoding)
        self.attr_dtypes: dict[str, str | None] = {
            key: dtype for key, dtype in told["attr_dtypes"].items() if key not in self.encoding
        }
        self.ordered_members: tuple[str, ...] = told["ordered_members"]
        self.deflate_level: int = told["deflate_level"]
        self.has_shuffle: bool = told["has_shuffle"]
        self.has_fletcher32: bool = told["has_fletcher32"]
        self._has_netcdf_fill: bool = told["has_netcdf_fill"]  # which only netCDF4 reads
        self.is_group: bool = told["is_group"]
        self.members: tuple[str, ...] = told["members"]
        self.refusal: str | None = told["refusal"]
        self.time_type: str | None = told["time_type"]
        self.dtype = None if told["dtype"] is None else dtype_of(told["dtype"])  # as it is stored
        self.fill_value: Any = told["fill"]
        self.shape: tuple[int, ...] = told["shape"]
        self.chunks: Grid | None = told["chunks"] or None
        self.shards: Grid | None = told["shards"] or None
        self.dimensions: tuple[str | None, ...] = told["dimensions"]
        self.unlimited = tuple(a for a in range(len(self.shape)) if told["unlimited"] >> a & 1)

    def _by_other_reader(self) -> Entry:
        """Return this entry as another reader describes it. It raises if that fails too."""
        dataset: Any = self._dataset
        return Entry(dataset.other(self.format), self.name)

    @property
    def _can_fall_back(self) -> bool:
        is_native = isinstance(self._dataset, NativeDataset)
        return is_native and is_lacking(self.refusal) and self.format not in ("npy", "npz", "tiff")

    def _native_array(self, chunks: Chunks) -> Array:
        is_cut = chunks is not None and self.dtype is not None and not self.refusal
        chunking = normalize(chunks, self.shape, np.dtype(self.dtype).itemsize) if is_cut else ()
        dataset: Any = self._dataset
        name = os.fsencode(self.name)
        x: Array = _core.dataset_array(sessions.current(), dataset.handle, name, chunking)
        return encoded(x, self.time_type) if self.time_type else x

    def array(self, chunks: Chunks = None) -> Array:
        """Return the stored array as a lazy array.

        If Tessera's own reader does not support the array, zarr-python or h5py reads it.

        Parameters
        ----------
        chunks : int, tuple, dict or str, optional
            Chunk sizes of the result. By default they follow the stored chunks. "auto" combines
            stored chunks to about 128 MiB.

        Returns
        -------
        Array
            The stored array.
        """
        if follows_dask() and has_automatic(chunks) and self.dtype is not None:
            sizes = chunks_with_parts(
                chunks, self.shape, None, self.dtype, self.shards or self.chunks
            )
            made: Array = with_chunks(self.array(parts_in(sizes)), normalize_chunks(sizes))
            return made
        if isinstance(self._dataset, ForeignDataset):
            from tessera.array._ops.io.fallback import array_of

            with salvaging(self._dataset.salvages):
                return array_of(self, chunks, self._dataset.decode_cf)
        try:
            return self._native_array(chunks)
        except (ValueError, TypeError) as error:
            if not self._can_fall_back:
                raise
            return or_else(error, lambda: self._by_other_reader().array(chunks))  # type: ignore[no-any-return]

    def __getitem__(self, name: str) -> Entry:
        return Entry(self._dataset, f"{self.name}/{name}")

    def __iter__(self) -> Iterator[str]:
        if self.refusal and self.is_group:
            raise ValueError(f"open_store: /{self.name}: {self.refusal}")
        return iter(self.members)

    def __repr__(self) -> str:
        what = ", ".join(self.members) if self.is_group else f"{self.dtype} {self.shape}"
        return f"<{self.format} /{self.name}: {self.refusal or what}>"


def or_else(refusal: Exception, attempt: Callable[[], Any]) -> Any:
    """Return what another reader makes. If that fails too, raise the library's `refusal`."""
    try:
        return attempt()
    except PermissionError:
        raise
    except Exception as error:  # each library has its own kinds
        vars(refusal)["is_unsupported"] = False  # so that no caller tries the fallback again
        refusal.add_note(f"The fallback failed too: {type(error).__name__}: {error}")
        raise refusal from error


def _through_fsspec(dataset: NativeDataset) -> ForeignDataset:
    from tessera.array._ops.io.fallback import dataset_of

    flags = dataset.decode_cf, dataset.missing_is_error
    with salvaging(dataset.salvages):
        return dataset_of(
            dataset.location, dataset.given, *flags, consolidated=dataset.consolidated
        )


def entry_of(dataset: NativeDataset, name: str) -> Entry:
    """Describe `name`, through another reader if the library cannot open the store at all."""
    try:
        return Entry(dataset, name)
    except ValueError as error:
        if not is_lacking(error):
            raise
        is_remote = is_url(dataset.location)
        entry: Entry = or_else(
            error,
            lambda: Entry(_through_fsspec(dataset) if is_remote else dataset.other("hdf5"), name),
        )
        return entry
