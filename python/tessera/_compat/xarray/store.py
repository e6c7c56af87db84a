# SPDX-License-Identifier: Apache-2.0
"""The groups of a store as undecoded variables, for `engine="tessera"`.

A variable has the metadata that xarray's own engine gives it, if that engine is installed and can
open the store; otherwise that of its entry. Its elements are read by the library where it can.
"""

import io
import os
import threading
from collections.abc import Iterator, Mapping
from typing import Any, NoReturn

import numpy as np
import xarray
from xarray.backends import AbstractDataStore, BackendArray, StoreBackendEntrypoint
from xarray.coding.strings import create_vlen_dtype
from xarray.core import indexing

from tessera._compat.xarray import peers
from tessera._compat.xarray.backend import QUIET_BYTES, _Stored
from tessera._compat.xarray.refused import refused
from tessera._compat.xarray.writers.sources import watch
from tessera._util import error_secrets, shared_files
from tessera._util.warnings import warn
from tessera.array._base.doubts import salvaging
from tessera.array._ops.io.entry import Entry, NativeDataset, is_lacking
from tessera.array._ops.io.fallback import attributes_of
from tessera.array._ops.io.files import File, is_url, split_at_file, text_of
from tessera.array._ops.io.open import open_store

NO_FILTERS = dict.fromkeys(("szip", "zstd", "bzip2", "blosc"), False)

_opening = threading.RLock()  # the netCDF library is not thread-safe


def _is_text(dtype: Any) -> bool:
    """Whether h5py has this dtype for strings of variable length."""
    return isinstance((dtype.metadata or {}).get("vlen"), type)


class _Foreign(BackendArray):  # type: ignore[misc]
    """A variable that another reader slices. Strings of HDF5 come as bytes, and are decoded.

    `shape` may be longer than the source along an unlimited dimension. The rest is empty.
    """

    def __init__(self, source: Any, shape: tuple[int, ...]) -> None:
        self.source, self.shape = source, shape
        self.is_text = _is_text(source.dtype)
        self.dtype = source.dtype
        if self.is_text or source.dtype.kind == "S":
            self.dtype = create_vlen_dtype(str) if self.is_text else np.dtype(source.dtype.str)
        if getattr(source, "reader", None) and source.path:
            watch(source.path, self)

    def __deepcopy__(self, memo: Any) -> _Foreign:
        return self

    def __getitem__(self, key: Any) -> Any:
        basic = indexing.IndexingSupport.BASIC
        return indexing.explicit_indexing_adapter(key, self.shape, basic, self._read)

    def _read(self, key: tuple[Any, ...]) -> Any:
        slices = tuple(one if isinstance(one, slice) else slice(one, one + 1) for one in key)
        values = np.asarray(self.source[slices], self.dtype)
        if self.is_text:
            texts = [one.decode(errors="replace") for one in values.flat]
            values = np.array(texts, self.dtype).reshape(values.shape)
        shape = tuple(len(range(size)[one]) for size, one in zip(self.shape, slices, strict=True))
        if values.shape != shape:
            whole = np.full(shape, "", self.dtype) if self.is_text else np.zeros(shape, self.dtype)
            whole[tuple(map(slice, values.shape))] = values
            values = whole
        return values[(*(slice(None) if isinstance(one, slice) else 0 for one in key), ...)]


class _Checked(BackendArray):  # type: ignore[misc]
    """A variable that the peer reads from a local file, as long as that has not changed."""

    def __init__(self, variable: Any, file: File) -> None:
        self.file, self.source = file, variable._data.array
        self.shape, self.dtype = variable.shape, variable.dtype
        watch(file.location, self)

    def __deepcopy__(self, memo: Any) -> _Checked:
        return self

    def __getitem__(self, key: Any) -> Any:
        self.file.check()
        return self.source[key]


def _encoding(entry: Entry, names: list[str], dtype: Any, source: str | None) -> dict[str, Any]:
    """Return the encoding that xarray's engine for Zarr or NetCDF gives such a variable."""
    encoding: dict[str, Any] = {}
    if entry.chunks or entry.format.startswith("zarr"):
        preferred = entry.shards or entry.chunks or ()
        encoding["preferred_chunks"] = dict(zip(names, preferred, strict=True))
    if entry.format.startswith("zarr"):
        fill = {"fill_value": entry.fill_value} if entry.format == "zarr3" else {}
        return encoding | {"chunks": entry.chunks or (), "shards": entry.shards} | fill
    if entry.format == "hdf5":
        encoding |= {"zlib": entry.deflate_level > 0, "complevel": entry.deflate_level}
        encoding |= {"shuffle": entry.has_shuffle, "fletcher32": entry.has_fletcher32}
        encoding |= {"contiguous": not entry.chunks, "chunksizes": entry.chunks} | NO_FILTERS
    encoding["dtype"] = str if dtype == create_vlen_dtype(str) and dtype.metadata else dtype
    return encoding | {"original_shape": entry.shape} | ({"source": source} if source else {})


class _Group(AbstractDataStore):  # type: ignore[misc]
    """One group, with its children if the whole tree is opened."""

    def __init__(self, opening: _Opening, entry: Entry, parent: Any = None) -> None:
        self.opening, self.entry = opening, entry
        self.is_native = isinstance(entry._dataset, NativeDataset)
        self.members = {name: self._member(name) for name in entry.ordered_members}
        self.peer = self._peer(parent)
        self.unlimited: set[str] = set()

    def _peer(self, parent: Any) -> Any:
        if hasattr(parent, "get_child_store"):
            return parent.get_child_store(self.entry.name.rpartition("/")[2])
        peer = peers.peer_of(self.entry, self.opening.describe, self.opening.options)
        if peer is None:
            iter(self.entry)  # which raises if the group could not be listed
        else:
            self.opening.peers.append(peer)
        return peer

    def _member(self, name: str) -> Entry:
        return self.opening.describe(f"{self.entry.name}/{name}".lstrip("/"))

    def children(self) -> Iterator[tuple[str, _Group]]:
        own = (name for name, entry in self.members.items() if entry.is_group)
        for name in own if self.peer is None else peers.group_names(self.peer):
            yield name, _Group(self.opening, self._member(name), self.peer)

    def _dimensions(self, entry: Entry) -> list[str]:
        named = enumerate(zip(entry.dimensions, entry.shape, strict=True))
        names = [name or f"dim_{axis}_{size}" for axis, (name, size) in named]
        self.unlimited.update(names[axis] for axis in entry.unlimited)
        return names

    def _stored(self, entry: Entry, dtype: Any) -> Any:
        path = self.opening.path
        is_folder = os.path.isdir(path) or (is_url(path) and entry.format.startswith("zarr"))
        path = f"{path.rstrip('/')}/{entry.name}" if is_folder else path
        stored = _Stored(entry, path, dtype, is_first=True)
        if entry.format.startswith("zarr"):
            stored.pinned()  # a change of a file is noticed without this
        return indexing.LazilyIndexedArray(stored)

    def _described(self, entry: Entry) -> Any:
        """Return the variable that an entry describes."""
        if entry.refusal:
            data = refused(entry.shape, entry.time_type or entry.dtype or object, entry.refusal)
        elif entry._source is None:
            data = self._stored(entry, entry.time_type or entry.dtype)
        else:
            data = indexing.LazilyIndexedArray(_Foreign(entry._source, entry.shape))
        names, attrs = self._dimensions(entry), attributes_of(entry)
        encoding = _encoding(entry, names, data.dtype, self.opening.source)
        if "least_significant_digit" in attrs and not entry.format.startswith("zarr"):
            encoding["least_significant_digit"] = attrs.pop("least_significant_digit")
        if data.dtype.kind == "S" and isinstance(attrs.get("_FillValue"), str):
            attrs["_FillValue"] = np.bytes_(attrs["_FillValue"].encode())
        return xarray.Variable(names, data, attrs, encoding)

    def _refuse(self, name: str, reason: Any) -> NoReturn:
        raise ValueError(
            f"open_dataset: the variable {name!r} of {self.opening.source or 'the store'} cannot be "
            f"read: {reason}. Use drop_variables={name!r} to open the others"
        )

    def _own_variable(self, name: str) -> Any:
        """Return a variable without the peer."""
        entry = self._member(name)
        reason = entry.refusal
        if reason is not None and reason == entry.unfinished:
            return self._described(entry)
        if entry._can_fall_back:
            try:
                shape, entry = entry.shape, entry._by_other_reader()
                is_text = entry.dtype is not None and entry.dtype.kind in "OS"
                entry.shape = shape if is_text and len(shape) == len(entry.shape) else entry.shape
            except PermissionError:
                raise
            except Exception as error:  # each library refuses an array in its own way
                reason = f"{reason} ({error})"
        is_object = entry.format == "hdf5" and entry.dtype is not None and entry.dtype.hasobject
        if entry.refusal or (is_object and not _is_text(entry.dtype)):
            self._refuse(name, reason or "xarray cannot decode its elements")
        return self._described(entry)

    def _variable(self, name: str) -> Any:
        """Return the peer's variable, with the library as its reader if they agree on it."""
        variable, entry = peers.variable_of(self.peer, name), self.members.get(name)
        if name in self.opening.dropped:
            return variable  # xarray's decoding of other variables may look at it
        if variable is not None and entry and entry.refusal and entry.refusal == entry.unfinished:
            data = refused(variable.shape, variable.dtype, entry.refusal)
            return xarray.Variable(variable.dims, data, variable.attrs, variable.encoding)
        if variable is None or (entry and entry.refusal and not is_lacking(entry.refusal)):
            return self._own_variable(name)
        if self.is_native and entry is not None and not entry.refusal and not entry.is_group:
            kind = np.dtype(entry.time_type or entry.dtype)
            is_number = variable.dtype.kind in "biufcmM" and variable.shape == entry.shape
            if is_number and variable.dtype.newbyteorder("=") == kind:
                data = self._stored(entry, variable.dtype)
                return xarray.Variable(variable.dims, data, variable.attrs, variable.encoding)
        self.opening.needs_peers = True
        if self.opening.file is None or self.entry.format.startswith("zarr"):
            return variable
        data = indexing.LazilyIndexedArray(_Checked(variable, self.opening.file))
        return xarray.Variable(variable.dims, data, variable.attrs, variable.encoding)

    def get_variables(self) -> dict[str, Any]:
        if self.peer is not None:
            found = {name: self._variable(name) for name in peers.variable_names(self.peer)}
        else:
            arrays = (name for name, entry in self.members.items() if not entry.is_group)
            wanted = [name for name in arrays if name not in self.opening.dropped]
            found = {name: self._own_variable(name) for name in wanted}
        return {name: variable for name, variable in found.items() if variable is not None}

    def get_attrs(self) -> Any:
        return attributes_of(self.entry) if self.peer is None else self.peer.get_attrs()

    def get_encoding(self) -> Any:
        if self.peer is not None:
            return self.peer.get_encoding()
        return {} if self.entry.format.startswith("zarr") else {"unlimited_dims": self.unlimited}


class _Opening:
    """What the groups of one call share."""

    def __init__(self, top: Entry, source: str | None, decoding: Any, options: Any) -> None:
        self._dataset, self._entries = top._dataset, {top.name: top}
        dropped = decoding.get("drop_variables")
        if dropped is None:
            dropped = ()
        names = [dropped] if isinstance(dropped, str) else dropped
        self.dropped = set(names)
        self.decoding = decoding | {"drop_variables": self.dropped}
        self.source, self.options = source, options
        self.path, _ = split_at_file(source or "")
        self.file = File(self.path) if os.path.isfile(self.path) else None
        self.peers: list[Any] = []
        self.needs_peers = False

    def describe(self, name: str) -> Entry:
        if name not in self._entries:
            self._entries[name] = Entry(self._dataset, name)
        return self._entries[name]

    def datasets(self, group: _Group, path: str, is_tree: bool) -> dict[str, Any]:
        """Decode a group, and in a tree those below it."""
        if path.count("/") > peers.DEPTH_MAX:
            raise ValueError(f"open_datatree: groups are nested more than {peers.DEPTH_MAX} deep")
        below: dict[str, Any] = {}
        for name, child in group.children() if is_tree else ():
            inner = name if path == "." else f"{path.rstrip('/')}/{name}"
            below |= self.datasets(child, inner, True)
        dataset = StoreBackendEntrypoint().open_dataset(group, **self.decoding)
        dataset.set_close(None if group.peer is None else group.peer.close)
        return {path: dataset} | below

    def close(self) -> None:
        for peer in self.peers:
            peer.close()


@error_secrets.hiding()
def open_groups(
    location: Any,
    is_tree: bool,
    decoding: dict[str, Any],
    *,
    group: str | None = None,
    storage_options: Mapping[str, Any] | None = None,
    mode: str = "r",
    salvage: bool | None = None,
    **options: Any,
) -> dict[str, Any]:
    """Return the dataset of a group, and in a tree those below it, by their paths."""
    if mode != "r":
        raise ValueError(
            f"open_dataset: Tessera's engine only reads, so the mode cannot be {mode!r}"
        )
    location = io.BytesIO(location) if isinstance(location, (bytes, memoryview)) else location
    source = text_of(location)
    if source is not None and not is_url(source):
        source = shared_files.fresh(os.path.abspath(source))
    if not (group or storage_options or options) and (packed := peers.of_gzip(source)):
        if os.path.getsize(str(source)) > QUIET_BYTES:
            warn(f"open_dataset: {source} is loaded whole, because it is compressed by gzip")
        return {"/": StoreBackendEntrypoint().open_dataset(packed, **decoding)}
    consolidated = options.get("consolidated") is not False
    entry = open_store(
        location, group, storage_options=storage_options, consolidated=consolidated, salvage=salvage
    )
    if not entry.is_group:
        raise ValueError(f"open_dataset: {entry} is an array, not a group")
    given = {name: value for name, value in options.items() if value is not None}
    opening = _Opening(entry, source, decoding, given)
    with _opening, salvaging(salvage):
        try:
            found = opening.datasets(_Group(opening, entry), "." if group else "/", is_tree)
        except BaseException:
            opening.close()
            raise
        if not opening.needs_peers:
            opening.close()
    return found
