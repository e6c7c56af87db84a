# SPDX-License-Identifier: Apache-2.0
"""Arrays of zarr-python as targets of `store`, encoded and written without Python."""

import operator
import os
from importlib import import_module
from typing import Any, NamedTuple

import numpy as np

from tessera import _core
from tessera._runtime.fast_paths import engine_may_refuse, require
from tessera._runtime.sessions import current
from tessera._util import shared_files
from tessera.array._ops.io.clients.zarr_config import configured_workers, require_usual, with_limits
from tessera.array._ops.io.file_systems import Place, class_of, place_of_store
from tessera.array._ops.io.narrowing import cast_checked
from tessera.array._ops.io.storage_options import server_fields
from tessera.array._ops.io.zarr_settings import REGION, Options


class Address(NamedTuple):
    """Where the engine finds an array: a directory, or a URL with the options of its server."""

    location: str
    server: tuple[Any, ...] = server_fields(None)

    @property
    def is_local(self) -> bool:
        return os.path.isabs(self.location)

    def has_object(self, key: str) -> bool:
        """Whether the engine finds an object in the folder of the array."""
        session, location = current(), os.fsencode(self.location)
        stored = _core.dataset_open(session, location, False, False, self.server)
        return _core.dataset_read(session, stored, os.fsencode(key), 0, -1) is not None


def is_writable_array(target: Any) -> bool:
    """Whether `target` is an array of zarr-python itself, whose writes only go to its store."""
    return class_of(target) == ("zarr", "Array") and not target.read_only


def with_stored_shape(target: Any) -> Any:
    """Return an array of zarr-python with the shape that it has in its store, if it has grown.

    zarr-python does not read a chunk that an assignment covers up to the end of the array. With an
    outdated shape, it would erase the elements that later appends have put into that chunk.
    """
    if not is_writable_array(target):
        return target
    old = target._async_array
    try:
        opening = type(old).open(target.store_path, zarr_format=target.metadata.zarr_format)
        shape = import_module("zarr.core.sync").sync(opening).shape
    except FileNotFoundError:  # its metadata has not been stored
        return target
    if shape == target.shape or not _contains(shape, target.shape):
        return target
    return type(target)(type(old)(old.metadata.update_shape(shape), old.store_path, old.config))


def _contains(outer: tuple[int, ...], inner: tuple[int, ...]) -> bool:
    return len(outer) == len(inner) and all(map(operator.ge, outer, inner))


def address_of(target: Any) -> Address:
    """Return the directory or the place in S3 of a writable array of zarr-python, or decline."""
    require_usual(target)
    store = target.store
    if class_of(store) == ("zarr", "LocalStore"):
        return Address(shared_files.absolute(os.path.join(store.root, target.path)))
    location, options = place_of_store(store)
    path = f"{location}/{target.path}".rstrip("/")
    if class_of(store) == ("zarr", "ObjectStore") and os.path.isabs(location):
        return Address(path)
    require(location.startswith("s3://"), "of the stores with URLs, the engine writes to S3")
    return Address(path, Place(location, with_limits(options, configured_workers())).server)


def can_encode(x: Any, target: Any) -> bool:
    """Whether the engine converts the elements of `x` for `target` as zarr-python would."""
    if x.size == 0 or x.dtype.kind not in "biufc" or target.dtype.kind not in "biufc":
        return False
    return bool(x.dtype.kind == target.dtype.kind == "f" or np.can_cast(x.dtype, target.dtype))


def begin(x: Any, target: Any, address: Address, start: tuple[int, ...]) -> tuple[Any, Any]:
    """Begin to write `x` into `target` at `start`, or decline if zarr-python has to do it.

    Return the write, which is to be committed, and an array whose computation writes the chunks.
    """
    if x.dtype != target.dtype:
        x = cast_checked(x, target.dtype, "store: the array")
    # Without a fill value, other readers could not tell what a missing chunk holds.
    keeps_fill = target.config.write_empty_chunks or target.fill_value is None
    options = Options(REGION, start, keep_fill=keeps_fill, server=address.server)
    session, location = current(), os.fsencode(address.location)
    # zarr-python may know a codec or a layout that Tessera does not write.
    with engine_may_refuse():
        stored = _core.dataset_open(session, location, False, False, address.server)
        told = _core.dataset_describe(session, stored, b"")
        is_same = told["format"] == f"zarr{target.metadata.zarr_format}"
        require(is_same, "an array of the other format has the same name")
        require(
            _contains(tuple(told["shape"]), target.shape),
            "the stored array is smaller than the target",
        )
        return _core.store_begin(session, location, b"", options, x)
