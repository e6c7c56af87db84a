# SPDX-License-Identifier: Apache-2.0
"""Translates file systems and stores to addresses at which the engine finds the same objects.

Only the exact classes count, because a subclass or a wrapper may change the bytes.
"""

import os
from typing import Any, NamedTuple

from tessera._runtime.fast_paths import require
from tessera._util import shared_files
from tessera.array._functions.rereading import Condition
from tessera.array._ops.io.clients import amazon, google, object_stores, web
from tessera.array._ops.io.clients.common import class_of as class_of
from tessera.array._ops.io.storage_options import (
    has_settings,
    is_native,
    reach_workers,
    server_fields,
)

PLAIN_FSSPEC_STORES = (("zarr", "FsspecStore"), ("tessera", "UrlStore"))
SCHEMES = {
    ("fsspec", "LocalFileSystem"): "file",
    ("fsspec", "HTTPFileSystem"): "http",
    ("gcsfs", "ExtendedGcsFileSystem"): "gs",
    ("gcsfs", "GCSFileSystem"): "gs",
    ("s3fs", "S3FileSystem"): "s3",
}
# With these exceptions, and no others, zarr-python takes a key for missing.
MISSING = {FileNotFoundError, IsADirectoryError, NotADirectoryError}


def unwrapped(system: Any) -> Any:
    """Return a file system without the wrapper that zarr-python needs for a synchronous one."""
    return system.sync_fs if class_of(system) == ("fsspec", "AsyncFileSystemWrapper") else system


class Place(NamedTuple):
    """An absolute path, or a URL with its `storage_options`."""

    location: str
    options: dict[str, Any]

    @property
    def is_local(self) -> bool:
        return os.path.isabs(self.location)

    @property
    def server(self) -> tuple[Any, ...]:
        return server_fields(self.options, self.location)

    def require_reachable(self) -> None:
        """Decline unless the tasks of the current session get the options."""
        is_reached = not has_settings(self.server) or reach_workers()
        require(is_reached, "its keys or its endpoint would not be sent to the workers")

    def becomes_unreachable(self) -> Condition:
        """Return the condition that a compute runs on workers which do not get the options."""
        needs_settings = has_settings(self.server)
        return lambda planning: needs_settings and not reach_workers(planning.session)


def place_of(system: Any, path: str) -> Place:
    """Return where the engine finds a path of a file system, or decline."""
    system = unwrapped(system)
    scheme = SCHEMES.get(class_of(system))
    require(scheme is not None, f"the engine does not have the file system {type(system).__name__}")
    if scheme == "file":
        return Place(shared_files.absolute(system._strip_protocol(path)), {})
    require(not system.storage_args, "its file system has positional arguments")
    url = path if scheme == "http" else f"{scheme}://{path.removeprefix(f'{scheme}://').strip('/')}"
    require(is_native(url), "its address has a query or a user name, or needs another signature")
    if scheme == "http":
        return Place(url.rstrip("/"), web.options_of(system, url))
    bucket = url.split("/")[2]
    return Place(
        url, amazon.options_of(system) if scheme == "s3" else google.options_of(system, bucket)
    )


def require_usual_misses(store: Any) -> None:
    """Decline unless a store of fsspec takes exactly the objects that do not exist for missing."""
    require(set(store.allowed_exceptions) == MISSING, "its store has other allowed_exceptions")


def place_of_store(store: Any) -> Place:
    """Return where the engine finds a store of zarr-python for fsspec or obstore, or decline."""
    if class_of(store) == ("zarr", "ObjectStore"):
        url, options = object_stores.address_of(store.store)
        if url.startswith("file://"):
            return Place(url.removeprefix("file://") or "/", {})
        require(is_native(url) and "%" not in url, "its address has a query or an escape")
        return Place(url, options)
    is_plain = class_of(store) in PLAIN_FSSPEC_STORES
    require(is_plain, f"the engine does not have the store {type(store).__name__}")
    require_usual_misses(store)
    return place_of(store.fs, store.path)
