# SPDX-License-Identifier: Apache-2.0
"""Sends a Zarr store at `memory://` with its contents.

The files of that file system belong to one process. Another process would find none of them, and
would take every chunk for the fill value.
"""

from importlib import import_module
from typing import Any

from tessera._util.urls import split_url

STORE_CLASSES = ("FsspecStore", "UrlStore")  # zarr-python's and ours


def _copy(files: dict[str, bytes], is_read_only: bool) -> Any:
    buffer = import_module("zarr.core.buffer").default_buffer_prototype().buffer
    contents = {key: buffer.from_bytes(data) for key, data in files.items()}
    return import_module("zarr.storage").MemoryStore(contents, read_only=is_read_only)


def reduced(value: Any) -> tuple[Any, ...] | None:
    """Return how to pickle `value` if it is such a store, or else None."""
    if type(value).__name__ not in STORE_CLASSES:
        return None
    from tessera._util.locations import store_locations  # it imports NumPy, which idle workers lack

    scheme, path = split_url(store_locations(value)[0])
    if scheme != "memory" or not (system := import_module("fsspec").filesystem(scheme)).isdir(path):
        return None
    root = f"/{path}".rstrip("/")
    files = {name.removeprefix(f"{root}/"): system.cat_file(name) for name in system.find(path)}
    return _copy, (files, getattr(value, "read_only", False))
