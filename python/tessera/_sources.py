# SPDX-License-Identifier: Apache-2.0
"""Whether a compute reads an object that it is about to write."""

from __future__ import annotations

import functools
import os
from collections.abc import Sequence
from typing import Any

import numpy as np

from tessera import _core
from tessera._captured import Captured
from tessera._collections import Objects
from tessera._nested import leaves
from tessera._recipe import Recipe
from tessera._session import current

WRAPPERS_MAX = 16


def _unwrapped(value: Any) -> Any:
    """Return the array behind the lazy wrappers of xarray."""
    for _ in range(WRAPPERS_MAX):
        if not type(value).__module__.startswith("xarray."):
            break
        names = [name for name in ("_data", "array", "_array") if hasattr(value, name)]
        if not names:
            break
        value = getattr(value, names[0])
    return value


def store_location(store: Any, path: str = "") -> str:
    """Return one spelling for `path` in a directory, at a URL, in a mapper or in a Zarr store."""
    if isinstance(store, (str, os.PathLike)):
        pass
    elif hasattr(store, "fs"):
        store = store.fs.unstrip_protocol(store.root if hasattr(store, "root") else store.path)
    elif hasattr(store, "root"):
        store = store.root
    else:
        return f"{store}/{path}".rstrip("/")
    text = os.path.join(os.fspath(store).removeprefix("file://"), path.strip("/"))
    return text.rstrip("/") if "://" in text else os.path.realpath(os.path.expanduser(text))


def zarr_location(value: Any) -> str | None:
    """Return where an array of zarr-python is stored, or None for any other object."""
    where = getattr(_unwrapped(value), "store_path", None)
    return None if where is None else store_location(where.store, where.path)


def _place(value: Any) -> tuple[str | None, Any]:
    """Return the file or store that holds the elements of `value`, and their name in it."""
    library = type(value).__module__.partition(".")[0]
    if (location := zarr_location(value)) is not None:
        return location, None
    if library == "tessera" and (source := getattr(value, "source", value)) is not value:
        return _place(source)
    if library == "tessera" and (path := getattr(value, "path", None)):  # of a fallback reader
        return os.path.realpath(path), id(value)
    if library == "h5py" and hasattr(value, "file"):
        return os.path.realpath(value.file.filename), hash(value.id)
    if library == "netCDF4" and hasattr(value, "group"):
        return os.path.realpath(value.group().filepath()), value.name
    if path := getattr(getattr(value, "datastore", None), "_filename", None):  # of xarray
        return os.path.realpath(path), value.variable_name
    base = value
    while isinstance(base, np.ndarray) and not isinstance(base, np.memmap):
        base = base.base
    is_mapped = isinstance(base, np.memmap) and base.filename is not None
    return (os.path.realpath(base.filename), None) if is_mapped else (None, id(value))


class Sources:
    """The files, stores and objects that a compute of some arrays reads."""

    def __init__(self, arrays: Sequence[Any]) -> None:
        self._arrays = tuple(x for x in arrays if not isinstance(x, Objects))
        self._recipe = Recipe()  # of the arrays of Python objects
        self._recipe.add([x._grid.blocks() for x in arrays if isinstance(x, Objects)])
        self._arrays += tuple(self._recipe.arrays)

    @functools.cached_property
    def _lenders(self) -> list[Any]:
        return _core.lenders(current(), self._arrays)

    @functools.cached_property
    def objects(self) -> list[Any]:
        """The array-like objects that Python tasks read."""
        found = (x for one in self._lenders for x in getattr(one, "objects", [one]))
        captured = (one.original for one in leaves(list(self._recipe.calls), Captured))
        return [_unwrapped(x) for x in (*found, *captured) if hasattr(x, "shape")]

    @functools.cached_property
    def _places(self) -> set[tuple[str | None, Any]]:
        return set(map(_place, self.objects))

    @functools.cached_property
    def paths(self) -> set[str]:
        """The files and stores that are read through objects of other libraries."""
        return {path for path, _ in self._places if path is not None}

    def without(self, x: Any) -> Sources:
        """Return the sources of all arrays but the handle `x`."""
        return Sources([one for one in self._arrays if one is not x])

    def opened(self, location: Any) -> bool:
        """Whether Tessera itself reads the file or the Zarr array at `location`."""
        return _core.store_is_source(current(), self._arrays, os.fsencode(location))

    def include_path(self, location: Any) -> bool:
        """Whether the file or the Zarr array at `location` is known to be read."""
        path = os.fsdecode(location)
        return self.opened(path) or not self.paths.isdisjoint((path, os.path.realpath(path)))

    def may_include_path(self, location: Any) -> bool:
        """The same, but a function without input arrays may read anything."""
        has_unknown = any(getattr(one, "is_source", False) for one in self._lenders)
        return has_unknown or self.include_path(location)

    def include(self, target: Any) -> bool:
        """Whether elements of an object that takes assignments are read."""
        target = _unwrapped(target)
        path, name = _place(target)
        if (path, name) in self._places or (path is not None and self.opened(path)):
            return True
        memory = (x for x in self.objects if isinstance(x, np.ndarray))
        return isinstance(target, np.ndarray) and any(
            np.may_share_memory(x, target) for x in memory
        )
