# SPDX-License-Identifier: Apache-2.0
"""Lists the chunks in fsspec's file system of references, from a dict or from Parquet files."""

import base64
import itertools
import math
from collections.abc import Iterator
from typing import Any

import numpy as np

from tessera._runtime.fast_paths import require
from tessera._util.urls import split_url
from tessera.array._ops.io.file_systems import (
    SCHEMES,
    class_of,
    place_of,
    require_usual_misses,
    unwrapped,
)
from tessera.array._ops.io.readers.chunk_table import WHOLE_FILE, ChunkTable, chunk_counts

ENCODED = b"base64:"
# A dataset may be opened for one of its arrays, and fsspec reads Parquet files only on demand.
PARQUET_CHUNKS_MAX = 30_000_000
FILE_SYSTEM = "fsspec", "ReferenceFileSystem"
ALIASES = {None: "file", "https": "http", "gcs": "gs"}


def _content(value: str | bytes) -> bytes:
    data = value.encode() if isinstance(value, str) else value
    return base64.b64decode(data[len(ENCODED) :]) if data.startswith(ENCODED) else data


def _keys(array: Any, prefix: str, references: dict[str, Any]) -> Iterator[tuple[int, str]]:
    """Yield the numbers and keys of all chunks that may be there, from the shorter of two lists."""
    grid, key_of = chunk_counts(array), array.metadata.encode_chunk_key
    if math.prod(grid) <= len(references):
        places = itertools.product(*map(range, grid))
        yield from enumerate(prefix + key_of(place) for place in places)
        return
    for key in references:
        if key.startswith(prefix) and key[-1].isdigit():
            place = tuple(map(int, key.replace("/", ".").split(".")[-len(grid) :]))
            if prefix + key_of(place) == key:
                yield int(np.ravel_multi_index(place, grid)), key


def _add_dict(table: ChunkTable, array: Any, path: str, system: Any) -> None:
    references = system.references
    for chunk, key in _keys(array, path and f"{path}/", references):
        if isinstance(value := references.get(key), (str, bytes)):
            table.add_inline(chunk, _content(value))
        elif value is not None:
            location: Any
            location, offset, length = value if len(value) > 1 else (*value, 0, WHOLE_FILE)
            if len(value) > 1 and length < 0:
                raise ValueError(f"the reference {key} has a negative length")
            table.add_range(chunk, location or system.target, offset, length)


def _is_present(column: Any) -> Any:
    """pandas gives None or NaN for a missing value."""
    return (column == column) & (column != np.array(None))


def _add_record(table: ChunkTable, first: int, columns: dict[str, Any]) -> None:
    is_inline = _is_present(columns["raw"])
    for row in np.flatnonzero(is_inline).tolist():
        table.add_inline(first + row, _content(columns["raw"][row]))
    rows = np.flatnonzero(_is_present(columns["path"]) & ~is_inline)
    offsets, sizes = columns["offset"][rows], columns["size"][rows]
    lengths = np.where((offsets == 0) & (sizes == 0), WHOLE_FILE, sizes)
    table.add_ranges(first + rows, columns["path"][rows], offsets, lengths)


def _add_parquet(table: ChunkTable, array: Any, path: str, mapper: Any) -> None:
    count = math.prod(chunk_counts(array))
    for record, first in enumerate(range(0, count, mapper.record_size)):
        try:
            columns = mapper.open_refs(path, record)
        except FileNotFoundError:  # none of its chunks was written
            continue
        _add_record(table, first, {name: x[: count - first] for name, x in columns.items()})


def _is_listable(mapper: Any) -> bool:
    """Whether a mapper of Parquet files is small enough, and has no changes that are not in them."""
    if class_of(mapper) != ("fsspec", "LazyReferenceMapper"):
        return False
    arrays = [one for key, one in mapper.zmetadata.items() if key.endswith(".zarray")]
    count = sum(np.prod(np.ceil(np.divide(one["shape"], one["chunks"]))) for one in arrays)
    has_changes = any(rows for key, rows in mapper._items.items() if isinstance(key, tuple))
    return bool(count <= PARQUET_CHUNKS_MAX) and not has_changes


def _take_systems(table: ChunkTable, systems: dict[str | None, Any]) -> None:
    """Decline unless the engine finds the same files as the file systems of their protocols."""
    is_chained = any("::" in location.partition("/")[0] for location in table.locations)
    require(not is_chained, "a reference has a chain of URLs")
    starts = {"/".join(x.split("/", 3)[:3]) for x in table.locations}
    for root in {x if split_url(x).scheme else "" for x in starts}:
        protocol = split_url(root).scheme or None
        scheme, system = ALIASES.get(protocol, protocol), unwrapped(systems.get(protocol))
        is_usual = SCHEMES.get(class_of(system)) == scheme
        require(is_usual, f"the protocol {protocol!r} has the file system {type(system).__name__}")
        if scheme != "file":
            table.take_server(root, place_of(system, root.removeprefix("gcs://")).options)


def table_of(array: Any) -> ChunkTable:
    """Return the table of an array in such a file system, or decline."""
    require_usual_misses(array.store)
    system, table = unwrapped(array.store.fs), ChunkTable()
    path = f"{array.store.path.strip('/')}/{array.path}".strip("/")
    if type(system.references) is dict:
        _add_dict(table, array, path, system)
    else:
        is_listable = _is_listable(system.references)
        require(is_listable, "its references are too many, or are not those of their files")
        _add_parquet(table, array, path, system.references)
    _take_systems(table, system.fss)
    return table
