# SPDX-License-Identifier: Apache-2.0
"""Translates the file systems of fsspec to addresses at which the engine finds the same objects.

Only the exact classes count, because a subclass or a wrapper may change the bytes.
"""

from __future__ import annotations

import os
from typing import Any, NamedTuple

from tessera._runtime.fast_paths import require
from tessera._util import shared_files
from tessera.array._functions.rereading import Condition
from tessera.array._ops.io.storage_options import (
    CACHE_OPTIONS,
    has_settings,
    is_native,
    reach_workers,
    server_fields,
)

PLAIN_FSSPEC_STORES = (("zarr", "FsspecStore"), ("tessera", "UrlStore"))
SCHEMES = {
    ("fsspec", "LocalFileSystem"): "file",
    ("fsspec", "HTTPFileSystem"): "http",
    ("gcsfs", "GCSFileSystem"): "gs",
    ("s3fs", "S3FileSystem"): "s3",
}
# Options that affect neither which objects are meant nor how they are stored.
LOCAL_OPTIONS = (*CACHE_OPTIONS, "asynchronous", "loop", "max_concurrency", "auto_mkdir")


def class_of(value: Any) -> tuple[str, str]:
    """Return the package and the name of the class of a value."""
    return type(value).__module__.partition(".")[0], type(value).__name__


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
    options = {key: x for key, x in system.storage_options.items() if key not in LOCAL_OPTIONS}
    unknown = sorted(key for key, x in options.items() if not is_native(url, {key: x}))
    require(not unknown, f"the engine does not support the storage options {unknown} as given")
    return Place(url.rstrip("/"), options)
