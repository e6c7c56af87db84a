# SPDX-License-Identifier: Apache-2.0
"""Lists the chunks in a `ManifestStore` of VirtualiZarr.

Its registry maps each URL to a store of obstore, which may be anywhere. The engine reads a file only
if that store leads to the same URL.
"""

from typing import Any

import numpy as np

from tessera._runtime.fast_paths import require
from tessera.array._ops.io.clients.object_stores import address_of
from tessera.array._ops.io.readers.chunk_table import ChunkTable, chunk_counts

ROWS_AT_ONCE = 2**18


def _take_stores(table: ChunkTable, registry: Any) -> None:
    """Decline unless the engine finds the same files as the registry."""
    roots: dict[int, str] = {}
    for url in table.locations:
        store, path = registry.resolve(url)
        if id(store) not in roots:
            server = address_of(store)
            if not server[0].startswith("file:"):
                table.take_server(*server)
            roots[id(store)] = server[0]
        # obstore has its own escapes.
        is_same = url == f"{roots[id(store)]}/{path}" and "%" not in url
        require(is_same, "its registry maps a URL to another place")


def table_of(array: Any) -> ChunkTable:
    """Return the table of an array in such a store, or decline."""
    node, table, grid = array.store._group, ChunkTable(), chunk_counts(array)
    for name in array.path.split("/"):
        node = node[name]
    manifest = node.manifest
    is_whole = (manifest.shape_chunk_grid or (1,)) == (grid or (1,))
    require(is_whole, "its manifest has another grid of chunks than the array")
    columns = [x.ravel() for x in (manifest._paths, manifest._offsets, manifest._lengths)]
    is_in_file = columns[0] != ""
    for place, content in getattr(manifest, "_inlined", {}).items():
        chunk = int(np.ravel_multi_index(place, grid)) if grid else 0
        table.add_inline(chunk, content)
        is_in_file[chunk] = False
    for first in range(0, len(is_in_file), ROWS_AT_ONCE):
        rows = first + np.flatnonzero(is_in_file[first : first + ROWS_AT_ONCE])
        table.add_ranges(rows, *(column[rows] for column in columns))
    _take_stores(table, array.store._registry)
    return table
