# SPDX-License-Identifier: Apache-2.0
"""The headers of many local NetCDF files, and their variables as single sources."""

import math
import os
from array import array
from collections.abc import Sequence
from typing import Any

import numpy as np

from tessera import _core
from tessera._graph.layout.parts import follows_dask
from tessera._runtime import sessions
from tessera._util.thresholds import threshold
from tessera.array._base.auto_chunks import regular
from tessera.array._base.chunks import Chunks, normalize
from tessera.array._ops.io.entry import Entry, parsed

# Earlier releases left smaller variables to xarray's engine, which reads any write in place.
WRITABLE_BYTES_MAX = 2**22 - 1
SLAB_BYTES = threshold(2**22, least=16)


class Header(Entry):
    """A group or a variable. Files in which it differs only in its elements share one object."""

    def __init__(self, name: str, told: dict[str, Any], codecs: int) -> None:
        self._take(name, parsed(told))
        self.codecs = codecs  # equal for variables with the same byte order and kinds of filters

    def parts_of(self, chunks: Any) -> tuple[tuple[int, ...], ...] | None:
        """Return slabs to compute in, if `chunks` make one large chunk of a contiguous variable.

        xarray gives such a variable a single chunk by default, however large it is. Only in Dask
        mode can the parts of an array differ from its chunks.
        """
        itemsize = np.dtype(self.dtype).itemsize
        is_whole = type(chunks) is tuple and chunks == tuple((size,) for size in self.shape)
        is_large = math.prod(self.shape) * itemsize > 2 * SLAB_BYTES
        if self.chunks is not None or not (is_whole and is_large and follows_dask()):
            return None
        elements, parts = SLAB_BYTES // itemsize, []
        for size in reversed(self.shape):
            parts.append(regular(size, min(size, elements)))
            elements //= size
        return tuple(reversed(parts))


class Headers:
    """One group of each file.

    `groups[i]` and `members[i]` describe file `i`. They are None and empty if it cannot be read.
    """

    def __init__(self, paths: Sequence[str], group: str | None) -> None:
        names = tuple(map(os.fsencode, paths))
        self._files = _core.files_open(sessions.current(), names, os.fsencode(group or ""))
        self.paths = paths
        self.groups: list[Header | None] = []
        self.members: list[dict[str, Header]] = []
        told: dict[int, Any] = {}
        made: dict[tuple[int, str], Header] = {}

        def header(key: int, name: str) -> Header:
            if (key, name) not in made:
                made[key, name] = Header(name, *told[key])
            return made[key, name]

        for index in range(len(paths)):
            own, *keys = _core.files_entries(self._files, index, told) or (None,)
            top = None if own is None else header(own, "")
            pairs = zip(top.ordered_members if top else (), keys, strict=True)
            self.groups.append(top)
            self.members.append({name: header(key, name) for name, key in pairs})

    def _part(
        self, name: str, indices: Sequence[int], axis: int = 0, repeats: Sequence[int] = ()
    ) -> tuple[Any, ...]:
        first = self.members[indices[0]][name]
        is_small = math.prod(first.shape) * np.dtype(first.dtype).itemsize <= WRITABLE_BYTES_MAX
        files, counts = array("q", indices).tobytes(), array("q", repeats).tobytes()
        return os.fsencode(name), files, axis, counts, is_small

    def array(
        self,
        name: str,
        indices: Sequence[int],
        chunks: Chunks,
        axis: int = 0,
        repeats: Sequence[int] = (),
    ) -> Any:
        """Return the stored elements of a variable in some files, joined along `axis`.

        `chunks` applies to each file. With `repeats`, the axis is new, and each file is repeated
        that many times along it.
        """
        first = self.members[indices[0]][name]
        itemsize = np.dtype(first.dtype).itemsize
        chunking = () if chunks is None else normalize(chunks, first.shape, itemsize)
        part = self._part(name, indices, axis, repeats)
        return _core.files_array(sessions.current(), self._files, part, chunking)

    def read(self, name: str, indices: Sequence[int]) -> list[Any]:
        """Read the stored elements of a variable that has the same dtype in some files."""
        shapes = [self.members[index][name].shape for index in indices]
        ends = np.cumsum([0, *map(math.prod, shapes)]).tolist()
        values = np.empty(ends[-1], self.members[indices[0]][name].dtype)
        _core.files_read(sessions.current(), self._files, self._part(name, indices), values)
        return [values[ends[i] : ends[i + 1]].reshape(shape) for i, shape in enumerate(shapes)]
