# SPDX-License-Identifier: Apache-2.0
"""Arrays of zarr-python as targets of `store`, encoded and written without Python."""

from __future__ import annotations

import os
from typing import Any

import numpy as np

from tessera import _core
from tessera._graph.cluster import Queue
from tessera._runtime.sessions import current
from tessera.array._ops.io.open import open_store
from tessera.array._ops.io.storage_options import server_of
from tessera.array._ops.io.zarr_settings import REGION, Options


def _class_of(value: Any) -> tuple[str, str]:
    return type(value).__module__.partition(".")[0], type(value).__name__


def directory_of(target: Any) -> str | None:
    """Return the directory of a writable array of zarr-python whose store only accesses files."""
    if _class_of(target) != ("zarr", "Array") or _class_of(target.store) != ("zarr", "LocalStore"):
        return None
    return (
        None if target.read_only else os.path.realpath(os.path.join(target.store.root, target.path))
    )


class SharedDirectories:
    """Whether the workers can write to the arrays of one write. It asks once for each group."""

    def __init__(self, queue: Queue) -> None:
        self._queue, self._answers = queue, dict[object, str | None]()

    def obstacle(self, target: Any) -> str | None:
        if (path := directory_of(target)) is None or not os.path.isdir(path):
            return "the target is not a Zarr array in a directory"
        info = os.stat(path)
        group = os.path.dirname(path), info.st_dev, info.st_uid, info.st_gid, info.st_mode
        key = group if target.path else path  # separate stores may be allowed or mounted one by one
        if key not in self._answers:
            self._answers[key] = self._queue.obstacle_to_writing(path)
        return self._answers[key]


def begin(x: Any, target: Any, start: tuple[int, ...]) -> tuple[Any, Any] | None:
    """Begin to write `x` into `target` at `start`, or return None if zarr-python has to do it.

    Return the write, which is to be committed, and an array whose computation writes the chunks.
    """
    if (path := directory_of(target)) is None or x.dtype.kind not in "biufc" or x.size == 0:
        return None
    if (config := getattr(target, "config", None)) is None:
        return None
    if x.dtype != target.dtype:
        is_rounded = x.dtype.kind == target.dtype.kind == "f"
        if target.dtype.kind not in "biufc" or not (
            is_rounded or np.can_cast(x.dtype, target.dtype)
        ):
            return None
        x = x.astype(target.dtype.newbyteorder("="))
    # Without a fill value, other readers could not tell what a missing chunk holds.
    keeps_fill = config.write_empty_chunks or target.fill_value is None
    options = Options(REGION, start, keep_fill=keeps_fill, server=server_of(None))
    try:
        if open_store(path).shape != target.shape:
            return None
        return _core.store_begin(current(), os.fsencode(path), b"", options, x)
    except Exception:  # zarr-python knows a codec or a layout that Tessera does not write
        return None
