# SPDX-License-Identifier: Apache-2.0
"""Arrays of zarr-python as targets of `store`, encoded and written without Python."""

from __future__ import annotations

import operator
import os
from importlib import import_module
from typing import Any, NamedTuple

import numpy as np

from tessera import _core
from tessera._runtime.sessions import current
from tessera.array._ops.io.storage_options import CACHE_OPTIONS, is_native, server_fields
from tessera.array._ops.io.zarr_settings import REGION, Options

PLAIN_FSSPEC_STORES = (("zarr", "FsspecStore"), ("tessera", "UrlStore"))
# Options of s3fs that affect neither which objects it writes nor how they are stored.
LOCAL_OPTIONS = (*CACHE_OPTIONS, "asynchronous", "loop", "max_concurrency")


class Address(NamedTuple):
    """Where the engine finds an array: a directory, or a URL with the options of its server."""

    location: str
    server: tuple[Any, ...] = server_fields(None)


def class_of(value: Any) -> tuple[str, str]:
    return type(value).__module__.partition(".")[0], type(value).__name__


def is_writable_array(target: Any) -> bool:
    """Whether `target` is an array of zarr-python itself, whose writes only go to its store."""
    return class_of(target) == ("zarr", "Array") and not target.read_only


def with_stored_shape(target: Any) -> Any:
    """Return an array of zarr-python 3 with the shape that it has in its store, if it has grown.

    zarr-python does not read a chunk that an assignment covers up to the end of the array. With an
    outdated shape, it would erase the elements that later appends have put into that chunk.
    """
    if not is_writable_array(target) or not hasattr(target, "store_path"):
        return target
    old = target._async_array
    try:
        opening = type(old).open(target.store_path, zarr_format=target.metadata.zarr_format)
        shape = import_module("zarr.core.sync").sync(opening).shape
    except FileNotFoundError:  # its metadata has not been stored
        return target
    if shape == target.shape or not _contains(shape, target.shape):
        return target
    config = getattr(old, "config", None) or old._config
    return type(target)(type(old)(old.metadata.update_shape(shape), old.store_path, config))


def _contains(outer: tuple[int, ...], inner: tuple[int, ...]) -> bool:
    return len(outer) == len(inner) and all(map(operator.ge, outer, inner))


def directory_of(target: Any) -> Address | None:
    """Return the address of a writable array of zarr-python whose store only accesses files."""
    if not is_writable_array(target) or class_of(target.store) != ("zarr", "LocalStore"):
        return None
    return Address(os.path.realpath(os.path.join(target.store.root, target.path)))


def bucket_of(target: Any) -> Address | None:
    """Return the address of a writable array on S3, if the engine knows all options of its store.

    The engine may still find another server or other keys than s3fs, so this is only a candidate.
    """
    if not is_writable_array(target) or class_of(target.store) not in PLAIN_FSSPEC_STORES:
        return None
    system = getattr(target.store.fs, "sync_fs", target.store.fs)
    if class_of(system) != ("s3fs", "S3FileSystem") or system.storage_args:
        return None
    options = {name: x for name, x in system.storage_options.items() if name not in LOCAL_OPTIONS}
    url = f"s3://{target.store.path.strip('/')}/{target.path}".rstrip("/")
    return Address(url, server_fields(options, url)) if is_native(url, options) else None


def can_encode(x: Any, target: Any) -> bool:
    """Whether the engine converts the elements of `x` for `target` as zarr-python would."""
    if x.size == 0 or not hasattr(target, "config"):
        return False
    if x.dtype.kind not in "biufc" or target.dtype.kind not in "biufc":
        return False
    return bool(x.dtype.kind == target.dtype.kind == "f" or np.can_cast(x.dtype, target.dtype))


def begin(x: Any, target: Any, address: Address, start: tuple[int, ...]) -> tuple[Any, Any] | None:
    """Begin to write `x` into `target` at `start`, or return None if zarr-python has to do it.

    Return the write, which is to be committed, and an array whose computation writes the chunks.
    """
    if x.dtype != target.dtype:
        x = x.astype(target.dtype.newbyteorder("="))
    # Without a fill value, other readers could not tell what a missing chunk holds.
    keeps_fill = target.config.write_empty_chunks or target.fill_value is None
    options = Options(REGION, start, keep_fill=keeps_fill, server=address.server)
    session, location = current(), os.fsencode(address.location)
    try:
        stored = _core.dataset_open(session, location, False, False, address.server)
        if not _contains(
            tuple(_core.dataset_describe(session, stored, b"")["shape"]), target.shape
        ):
            return None
        return _core.store_begin(session, location, b"", options, x)
    except Exception:  # zarr-python knows a codec or a layout that Tessera does not write
        return None
