# SPDX-License-Identifier: Apache-2.0
"""Collects the rows of a table of chunks, in the form of `tess_table`."""

from array import array
from collections.abc import Mapping
from typing import Any

import numpy as np

from tessera._runtime.fast_paths import require
from tessera.array._base.stored_grids import units_of
from tessera.array._ops.io.clients.zarr_config import configured_workers, with_limits
from tessera.array._ops.io.storage_options import (
    has_settings,
    is_native,
    reach_workers,
    server_fields,
)

INLINE = WHOLE_FILE = -1


class ChunkTable:
    """The places of the stored chunks of one array. Chunks are numbered in C order."""

    def __init__(self) -> None:
        self.locations: dict[str, int] = {}
        self.data = bytearray()
        self.server = server_fields(None)
        self._servers: set[tuple[Any, ...]] = set()
        self._words = array("q")

    def _number(self, location: str) -> int:
        return self.locations.setdefault(location, len(self.locations))

    def add_range(self, chunk: int, location: str, offset: int, length: int) -> None:
        self._words.extend((chunk, self._number(location), offset, length))

    def add_inline(self, chunk: int, content: bytes) -> None:
        self._words.extend((chunk, INLINE, len(self.data), len(content)))
        self.data += content

    def add_ranges(self, chunks: Any, locations: Any, offsets: Any, lengths: Any) -> None:
        """Add rows from four NumPy arrays. Equal locations mostly follow each other."""
        if len(chunks) > 0:
            is_new = np.concatenate([[True], locations[1:] != locations[:-1]])
            numbers = np.array([self._number(one) for one in locations[is_new].tolist()])
            columns = chunks, numbers[np.cumsum(is_new) - 1], offsets, lengths
            self._words.frombytes(np.stack(columns, 1, dtype=np.int64).data.cast("B"))

    def rows(self) -> memoryview:
        return memoryview(self._words)

    def take_server(self, url: str, options: Mapping[str, Any]) -> None:
        """Note the options with which a URL is read, or decline unless all tasks can use them."""
        require(is_native(url, options), "the engine does not support the options of a server")
        self.server = server_fields(with_limits(options, configured_workers()), url)
        self._servers.add(self.server)
        is_usable = not has_settings(self.server) or (url.startswith("s3://") and reach_workers())
        require(is_usable, "the keys or the endpoint of a server would not be sent to the workers")
        require(len(self._servers) == 1, "its servers need different options")


def chunk_counts(stored: Any) -> tuple[int, ...]:
    """Return the number of chunks or shards along each axis of an array of zarr-python."""
    axes = zip(stored.shape, units_of(stored), strict=True)
    return tuple(len(unit) if isinstance(unit, tuple) else -(-size // unit) for size, unit in axes)
