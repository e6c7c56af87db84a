# SPDX-License-Identifier: Apache-2.0
"""Arrays of zarr-python, read by the engine.

The engine gets the metadata that zarr-python has read, and does not look for it again. A store is
either a place that the engine can open too, or only says where the chunks are. Each store of the
second kind has a function that lists the chunks of an array. Only the exact classes count, because a
subclass or a wrapper may change the bytes.
"""

from __future__ import annotations

import os
from collections.abc import Callable
from functools import partial
from importlib import import_module
from typing import TYPE_CHECKING, Any

from tessera import _core
from tessera._runtime.errors import UnsupportedError
from tessera._runtime.fast_paths import DeclinedError, declining, engine_may_refuse, require
from tessera._runtime.sessions import current
from tessera._serialize.identity import Remembered
from tessera._util.locations import plain_directory
from tessera.array._base.chunks import Chunks, normalize
from tessera.array._base.doubts import opening_of
from tessera.array._functions.rereading import Condition, Planning, Rereading, files_change
from tessera.array._ops.convert import as_opened
from tessera.array._ops.io.clients.zarr_config import configured_workers, require_usual, with_limits
from tessera.array._ops.io.entry import DescribedDataset, Entry, NativeDataset
from tessera.array._ops.io.file_systems import (
    PLAIN_FSSPEC_STORES,
    Place,
    class_of,
    place_of_store,
    unwrapped,
)
from tessera.array._ops.io.readers import hdf5, manifests, references
from tessera.array._ops.io.readers.chunk_table import ChunkTable
from tessera.array._ops.io.readers.reader import Reading, array_like, require_numbers

if TYPE_CHECKING:
    from tessera.array._classes.array import Array

ARRAY_DOCUMENTS = ("zarr.json", ".zarray", ".zattrs")


def is_array(source: Any) -> bool:
    return class_of(source) == ("zarr", "Array")


def _missing_is_error(array: Any) -> bool:
    return not array.config.read_missing_chunks


def _lister_of(store: Any) -> Callable[[Any], ChunkTable] | None:
    if class_of(store) == ("virtualizarr", "ManifestStore"):
        return manifests.table_of
    is_of_fsspec = class_of(store) in PLAIN_FSSPEC_STORES
    has_references = is_of_fsspec and class_of(unwrapped(store.fs)) == references.FILE_SYSTEM
    return references.table_of if has_references else None


def has_table(source: Any) -> bool:
    return is_array(source) and _lister_of(source.store) is not None


def _metadata_of(array: Any) -> str:
    """Return the `metadata` of tess_open_options."""
    prototype = import_module("zarr.core.buffer").default_buffer_prototype()
    with declining("zarr-python", TypeError, ValueError):
        documents = array.metadata.to_buffer_dict(prototype)
    texts = {key: one.to_bytes().decode().rstrip() for key, one in documents.items()}
    if array.metadata.zarr_format == 2:
        return f'{texts[".zarray"].removesuffix("}")}, "attributes": {texts[".zattrs"]}}}'
    return str(texts["zarr.json"])


def _opened(array: Any, table: ChunkTable, chunks: Chunks) -> Array:
    with engine_may_refuse():
        made: Array = _core.open_table(
            current(),
            array.name,
            _metadata_of(array).encode(),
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
    require_usual(array)
    _opened(array, ChunkTable(), chunks)  # an unknown codec is found before the listing
    lister = _lister_of(array.store)
    assert lister is not None
    with declining("listing its chunks", ValueError, TypeError, OSError, OverflowError):
        table = lister(array)
    rereading = Rereading(files_change(table.locations), partial(as_opened, array))
    return Reading(_opened(array, table, chunks), rereading)


def _dataset_of(array: Any, place: Place) -> DescribedDataset:
    with engine_may_refuse():
        return DescribedDataset(
            *place, _metadata_of(array), _missing_is_error(array), opening_of(array)
        )


def _entry_of(dataset: NativeDataset, name: str) -> Entry:
    with engine_may_refuse():
        return Entry(dataset, name)


def _local_entry(array: Any, path: str, name: str) -> Entry:
    """Tasks compare the stored document with the given one, so the engine must understand both."""
    refusal = _entry_of(NativeDataset(path, None), name).refusal
    require(not refusal, f"the engine refuses it: {refusal}")
    return _entry_of(_dataset_of(array, Place(path, {})), name)


class _Server:
    """Whether the engine can use a store, as its request for the document of one array shows.

    Without such documents, tasks could not tell whether an array has changed.
    """

    def __init__(self) -> None:
        self._refusal: str | None = None

    def require_usable(self, array: Any, place: Place) -> None:
        if self._refusal is None:
            name = ".zarray" if array.metadata.zarr_format == 2 else "zarr.json"
            try:
                with engine_may_refuse():
                    own = _dataset_of(array, place).read(f"{array.path}/{name}")
                self._refusal = "its server has only consolidated metadata" if own is None else ""
            except DeclinedError as declined:  # it has been retried, and would fail for each array
                self._refusal = str(declined)
        require(not self._refusal, self._refusal)


_server_of = Remembered(lambda store: _Server())


def directory_of(array: Any) -> str | None:
    """Return the local directory of an array, if its store does nothing but access files."""
    store = array.store
    is_of_fsspec = class_of(store) in PLAIN_FSSPEC_STORES
    inner = class_of(unwrapped(store.fs) if is_of_fsspec else getattr(store, "store", None))
    is_of_obstore = class_of(store) == ("zarr", "ObjectStore") and inner == (
        "obstore",
        "LocalStore",
    )
    if is_of_obstore or (is_of_fsspec and inner == ("fsspec", "LocalFileSystem")):
        return f"{place_of_store(store).location}/{array.path}".rstrip("/")
    return plain_directory(array)


def _directory_changes(array: Any, path: str) -> Condition | None:
    """Return the condition that zarr-python would no longer read the array that is at `path` now."""
    documents_change = files_change(f"{path}/{name}" for name in ARRAY_DOCUMENTS)
    root = str(getattr(array.store, "root", "/"))
    require(not root.startswith("~"), "zarr-python does not expand its path")
    if os.path.isabs(root):
        return documents_change

    def changes(planning: Planning) -> bool:
        """A relative path may lead to another store after a change of the working directory."""
        has_other = (now := directory_of(array)) != path and os.path.isdir(now or "")
        return has_other or (documents_change is not None and documents_change(planning))

    return changes


def _place_for(array: Any, workers: int | None) -> Place:
    location, options = place_of_store(array.store)
    return Place(location, with_limits(options, workers))


def _renewed(array: Any, opened: Place, planning: Planning, chunks: Chunks) -> Array | None:
    """Like zarr-python, a compute follows the limits and the state of the client at its own time."""
    if (place := _place_for(array, planning.workers)) == opened:
        return None
    entry = _entry_of(_dataset_of(array, place), array.path)
    return array_like(entry, array, chunks).rechunk(chunks)


def read_store(array: Any, chunks: Chunks) -> Reading:
    if array.dtype.kind not in "mM":
        require_numbers(array)
    require_usual(array)
    store, renew = array.store, None
    if (path := directory_of(array)) is not None:
        condition = _directory_changes(array, path)
        entry = _local_entry(array, path, "")
    elif class_of(store) == ("zarr", "ZipStore") and getattr(store, "read_only", False):
        archive = getattr(store, "_zf", None)
        require(archive is not None, "its zip file is not open")
        path = hdf5.place_of_file(getattr(archive, "fp", None)).location
        condition = files_change([path])
        entry = _local_entry(array, path, array.path)
    else:
        (place := _place_for(array, configured_workers())).require_reachable()
        condition, renew = place.becomes_unreachable(), partial(_renewed, array, place)
        _server_of(store).require_usable(array, place)
        entry = _entry_of(_dataset_of(array, place), array.path)
    # The engine reads all irregular chunks of Zarr, so the library could only hide real damage.
    rereading = Rereading(condition, partial(as_opened, array), renew, UnsupportedError)
    return Reading(array_like(entry, array, chunks), rereading)
