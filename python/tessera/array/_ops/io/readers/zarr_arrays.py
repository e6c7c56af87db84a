# SPDX-License-Identifier: Apache-2.0
"""Arrays of zarr-python, read by the engine.

A store is either a place that the engine can open too, or only says where the chunks are. Each store
of the second kind has a function that lists the chunks of an array. Only the exact classes count,
because a subclass or a wrapper may change the bytes.
"""

from __future__ import annotations

import contextlib
import os
from collections.abc import Callable
from functools import partial
from importlib import import_module
from typing import TYPE_CHECKING, Any

import numpy as np

from tessera import _core
from tessera._runtime.fast_paths import DeclinedError, declining, engine_may_refuse, require
from tessera._runtime.sessions import current
from tessera._serialize.identity import Remembered
from tessera._util import shared_files
from tessera._util.locations import plain_directory
from tessera.array._base.chunks import Chunks, normalize
from tessera.array._functions.rereading import Rereading, files_change
from tessera.array._ops.convert import from_array
from tessera.array._ops.io.entry import Entry, NativeDataset
from tessera.array._ops.io.file_systems import (
    PLAIN_FSSPEC_STORES,
    Place,
    class_of,
    place_of,
    unwrapped,
)
from tessera.array._ops.io.readers import manifests, references
from tessera.array._ops.io.readers.chunk_table import ChunkTable
from tessera.array._ops.io.readers.reader import Reading, array_like, require_numbers

if TYPE_CHECKING:
    from tessera.array._classes.array import Array

ARRAY_DOCUMENTS = ("zarr.json", ".zarray", ".zattrs")


def is_array(source: Any) -> bool:
    return class_of(source) == ("zarr", "Array")


def _missing_is_error(array: Any) -> bool:
    return not getattr(getattr(array, "config", None), "read_missing_chunks", True)


def _lister_of(store: Any) -> Callable[[Any], ChunkTable] | None:
    if class_of(store) == ("virtualizarr", "ManifestStore"):
        return manifests.table_of
    is_of_fsspec = class_of(store) in PLAIN_FSSPEC_STORES
    has_references = is_of_fsspec and class_of(unwrapped(store.fs)) == references.FILE_SYSTEM
    return references.table_of if has_references else None


def has_table(source: Any) -> bool:
    return is_array(source) and _lister_of(source.store) is not None


def _opened(array: Any, table: ChunkTable, chunks: Chunks) -> Array:
    prototype = import_module("zarr.core.buffer").default_buffer_prototype()
    documents = array.metadata.to_buffer_dict(prototype)
    with engine_may_refuse():
        made: Array = _core.open_table(
            current(),
            array.name,
            documents[".zarray" if array.metadata.zarr_format == 2 else "zarr.json"].to_bytes(),
            tuple(map(os.fsencode, table.locations)),
            bytes(table.data),
            table.server,
            _missing_is_error(array),
            () if chunks is None else normalize(chunks, array.shape, array.dtype.itemsize),
            table.rows(),
        )
    return made


def read_table(array: Any, chunks: Chunks) -> Reading:
    require_numbers(array)
    _opened(array, ChunkTable(), chunks)  # an unknown codec is found before the listing
    lister = _lister_of(array.store)
    assert lister is not None
    with declining("listing its chunks", ValueError, TypeError, OSError, OverflowError):
        table = lister(array)
    rereading = Rereading(files_change(table.locations), partial(from_array, array))
    return Reading(_opened(array, table, chunks), rereading)


def _entry_like(array: Any, dataset: NativeDataset, name: str) -> Entry:
    """zarr-python keeps the metadata that it has read, which the store may no longer have."""
    with engine_may_refuse():
        entry = Entry(dataset, name)
    require(not entry.refusal, f"the engine refuses it: {entry.refusal}")
    ours, theirs = (0 if x is None else x for x in (entry.fill_value, array.fill_value))
    is_alike = entry.shape == array.shape and np.array_equal(ours, theirs, equal_nan=True)
    require(is_alike, "the engine finds another shape or fill value")
    return entry


class _Server:
    """The root of a store on a server, whose consolidated metadata is fetched once for all arrays."""

    def __init__(self) -> None:
        self._root: NativeDataset | None = None
        self._refusal = ""

    def entry_of(self, array: Any, place: Place) -> Entry:
        require(not self._refusal, self._refusal)
        open_at = partial(NativeDataset, missing_is_error=_missing_is_error(array))
        if self._root is None or self._root.missing_is_error != _missing_is_error(array):
            self._root = open_at(place.location, place.options)
        try:
            with declining("the engine", OSError), contextlib.suppress(ValueError):
                _ = self._root.handle
        except DeclinedError as declined:  # it has been retried, and would fail for each array
            self._refusal = str(declined)
            raise
        with contextlib.suppress(DeclinedError):  # the consolidated metadata may be out of date
            return _entry_like(array, self._root, array.path)
        address = f"{place.location}/{array.path}".rstrip("/")
        return _entry_like(array, open_at(address, place.options), "")


_server_of = Remembered(lambda store: _Server())


def directory_of(array: Any) -> str | None:
    """Return the local directory of an array, if its store does nothing but access files."""
    store = array.store
    is_of_fsspec = class_of(store) in PLAIN_FSSPEC_STORES
    if is_of_fsspec and class_of(unwrapped(store.fs)) == ("fsspec", "LocalFileSystem"):
        return f"{place_of(store.fs, store.path).location}/{array.path}".rstrip("/")
    return plain_directory(array)


def read_store(array: Any, chunks: Chunks) -> Reading:
    require_numbers(array)
    store, strictness = array.store, {"missing_is_error": _missing_is_error(array)}
    if (path := directory_of(array)) is not None:
        condition = files_change(f"{path}/{name}" for name in ARRAY_DOCUMENTS)
        entry = _entry_like(array, NativeDataset(path, None, **strictness), "")
    elif class_of(store) == ("zarr", "ZipStore") and getattr(store, "read_only", False):
        path = shared_files.absolute(store.path)
        condition = files_change([path])
        entry = _entry_like(array, NativeDataset(path, None, **strictness), array.path)
    else:
        is_plain = class_of(store) in PLAIN_FSSPEC_STORES
        require(is_plain, f"the engine does not have the store {type(store).__name__}")
        (place := place_of(store.fs, store.path)).require_reachable()
        condition = place.becomes_unreachable()
        entry = _server_of(store).entry_of(array, place)
    rereading = Rereading(condition, partial(from_array, array))
    return Reading(array_like(entry, array, chunks), rereading)
