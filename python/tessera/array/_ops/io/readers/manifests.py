# SPDX-License-Identifier: Apache-2.0
"""Lists the chunks in a `ManifestStore` of VirtualiZarr.

Its registry maps each URL to a store of obstore, which may be anywhere. The engine reads a file only
if that store leads to the same URL.
"""

from __future__ import annotations

from typing import Any

import numpy as np

from tessera._runtime.fast_paths import DeclinedError, require
from tessera.array._ops.io.file_systems import class_of
from tessera.array._ops.io.readers.chunk_table import ChunkTable, chunk_counts

ROWS_AT_ONCE = 2**18
# The names that `storage_options` have for the settings of obstore's buckets.
BUCKET_OPTIONS = {
    "endpoint": "endpoint_url",
    "region": "region_name",
    "access_key_id": "key",
    "secret_access_key": "secret",
    "session_token": "token",
}
BUCKET_SCHEMES = {"S3Store": "s3", "GCSStore": "gs"}


def _server_of(store: Any) -> tuple[str, dict[str, Any]] | None:
    """Return the URL of a store and its `storage_options`, if they say all about it."""
    library, kind = class_of(store)
    if library != "obstore" or set(getattr(store, "client_options", None) or ()) - {"allow_http"}:
        return None
    if kind == "LocalStore":
        return f"file://{str(store.prefix or '').rstrip('/')}", {}
    if kind == "HTTPStore":
        return store.url.rstrip("/"), {}
    if kind not in BUCKET_SCHEMES or store.credential_provider is not None:
        return None
    config: dict[str, Any] = dict(store.config)
    url = f"{BUCKET_SCHEMES[kind]}://{config.pop('bucket')}/{store.prefix or ''}".rstrip("/")
    options = {"anon": str(config.pop("skip_signature", False)).lower() == "true"}
    return url, options | {BUCKET_OPTIONS.get(name, name): x for name, x in config.items()}


def _take_stores(table: ChunkTable, registry: Any) -> None:
    """Decline unless the engine finds the same files as the registry."""
    roots: dict[int, str] = {}
    for url in table.locations:
        store, path = registry.resolve(url)
        if id(store) not in roots:
            if (server := _server_of(store)) is None:
                raise DeclinedError(f"the engine does not support its {type(store).__name__}")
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
