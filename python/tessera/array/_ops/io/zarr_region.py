# SPDX-License-Identifier: Apache-2.0
"""Arrays of zarr-python as targets of `store`, encoded and written without Python."""

from __future__ import annotations

import os
from typing import Any

from tessera import _core
from tessera._runtime.sessions import current
from tessera.array._ops.io.open import open_store
from tessera.array._ops.io.storage_options import server_of
from tessera.array._ops.io.zarr_settings import REGION, Options


def _class_of(value: Any) -> tuple[str, str]:
    return type(value).__module__.partition(".")[0], type(value).__name__


def begin(x: Any, target: Any, start: tuple[int, ...]) -> tuple[Any, Any] | None:
    """Begin to write `x` into `target` at `start`, or return None if zarr-python has to do it.

    Return the write, which is to be committed, and an array whose computation writes the chunks.
    """
    if _class_of(target) != ("zarr", "Array") or x.dtype.kind not in "biufc" or x.size == 0:
        return None
    if _class_of(target.store) != ("zarr", "LocalStore") or target.read_only:
        return None
    # Without a fill value, other readers could not tell what a missing chunk holds.
    config = getattr(target, "config", None)
    if config is None or target.fill_value is None or x.dtype != target.dtype:
        return None
    path = os.path.abspath(os.path.join(target.store.root, target.path))
    options = Options(REGION, start, keep_fill=config.write_empty_chunks, server=server_of(None))
    try:
        if open_store(path).shape != target.shape:
            return None
        return _core.store_begin(current(), os.fsencode(path), b"", options, x)
    except Exception:  # zarr-python knows a codec or a layout that Tessera does not write
        return None
