# SPDX-License-Identifier: Apache-2.0
"""Removes the old store on several threads when xarray overwrites it with lazy variables.

zarr-python removes the files one by one, which takes longer than writing them on many cores. It
still decides what is removed and when, and reports whatever cannot be removed.
"""

from __future__ import annotations

import contextvars
import functools
import os
from typing import Any

from tessera import _core
from tessera._compat.patches import Function, wraps

_is_writing = contextvars.ContextVar("is_writing", default=False)


def _delete_directory(usual: Function, /, store: Any, prefix: str) -> Any:
    if _is_writing.get() and not store.read_only:
        _core.empty_directory(os.fsencode(store.root / prefix))
    return usual(store, prefix)


@functools.cache
def _patch_zarr() -> None:
    wraps("zarr.storage:LocalStore.delete_dir", optional=True)(_delete_directory)


def overwrite(write: Function, /, *args: Any, **keywords: Any) -> Any:
    """Call a function of xarray that replaces a Zarr store."""
    _patch_zarr()
    token = _is_writing.set(True)
    try:
        return write(*args, **keywords)
    finally:
        _is_writing.reset(token)
