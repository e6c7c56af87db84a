# SPDX-License-Identifier: Apache-2.0
"""Arrays of zarr-python whose stores only say where the chunks are, read without Python.

Each kind of store has a function that lists the chunks of an array. Only the exact classes count,
because a subclass or a wrapper may change the bytes.
"""

from __future__ import annotations

import os
from collections.abc import Callable
from functools import partial
from importlib import import_module
from typing import TYPE_CHECKING, Any

from tessera import _core
from tessera._runtime.sessions import current
from tessera.array._base.chunks import Chunks, normalize
from tessera.array._functions.rereading import Rereading, states_of, with_rereading
from tessera.array._ops.convert import from_array
from tessera.array._ops.io.tables import manifests, references, tiff
from tessera.array._ops.io.tables.chunk_table import ChunkTable
from tessera.array._ops.io.zarr_region import PLAIN_FSSPEC_STORES, class_of

if TYPE_CHECKING:
    from tessera.array._classes.array import Array

LISTERS: dict[tuple[str, str], Callable[[Any], ChunkTable | None]] = {
    **dict.fromkeys(PLAIN_FSSPEC_STORES, references.table_of),
    ("virtualizarr", "ManifestStore"): manifests.table_of,
}


def _opened(array: Any, table: ChunkTable, chunks: Chunks) -> Array:
    prototype = import_module("zarr.core.buffer").default_buffer_prototype()
    documents = array.metadata.to_buffer_dict(prototype)
    made: Array = _core.open_table(
        current(),
        array.name,
        documents[".zarray" if array.metadata.zarr_format == 2 else "zarr.json"].to_bytes(),
        tuple(map(os.fsencode, table.locations)),
        bytes(table.data),
        table.server,
        not getattr(getattr(array, "config", None), "read_missing_chunks", True),
        () if chunks is None else normalize(chunks, array.shape, array.dtype.itemsize),
        table.rows(),
    )
    return made


def array_of_table(array: Any, chunks: Chunks) -> Array | None:
    """Return an array of zarr-python as the engine reads it, or None if it cannot."""
    if class_of(array) != ("zarr", "Array") or array.dtype.kind not in "biufc":
        return None
    if class_of(array.store) == ("tifffile", "ZarrTiffStore"):
        return tiff.array_of_store(array, chunks)
    if (lister := LISTERS.get(class_of(array.store))) is None:
        return None
    try:
        _opened(array, ChunkTable(), chunks)  # an unknown codec is found before the listing
        if (table := lister(array)) is None:
            return None
        rereading = Rereading(states_of(table.locations), partial(from_array, array))
        return with_rereading(_opened(array, table, chunks), rereading)
    except Exception:  # the store's own library reads what the engine lacks, or reports the damage
        return None
