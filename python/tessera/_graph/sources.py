# SPDX-License-Identifier: Apache-2.0
"""What a compute reads: whether it is about to write that too, and through which libraries."""

import functools
import os
from collections.abc import Sequence
from typing import Any

import numpy as np

from tessera import _core
from tessera._graph.collections import as_deferred, is_expression
from tessera._graph.snapshots import Captured
from tessera._graph.task_graph import Deferred
from tessera._graph.tasks import ChunkTask
from tessera._runtime.limits import check_chunk_objects
from tessera._runtime.sessions import current
from tessera._util.locations import file_locations, identity, is_zarr_array, location_of
from tessera._util.nested import leaves

WRAPPERS_MAX = 16


def unwrapped(value: Any) -> Any:
    """Return the array behind the lazy wrappers of xarray."""
    for _ in range(WRAPPERS_MAX):
        if not type(value).__module__.startswith("xarray."):
            break
        names = [name for name in ("_data", "array", "_array") if hasattr(value, name)]
        if not names:
            break
        value = getattr(value, names[0])
    return value


def _member_name(value: Any) -> str | None:
    """Return the name of a variable in its file, without its group, or None if it is not known."""
    name = getattr(value, "variable_name", None) or getattr(value, "name", None)
    return name.rpartition("/")[2] if isinstance(name, str) and not is_zarr_array(value) else None


def _may_be_same_member(one: Any, other: Any) -> bool:
    """Whether two objects that read the same file may have elements in common."""
    if type(one).__module__.startswith("h5py.") and type(other) is type(one):
        return bool(one.id == other.id)
    names = _member_name(one), _member_name(other)
    return None in names or names[0] == names[1]


class Sources:
    """The files, stores and objects that a compute of some arrays reads."""

    def __init__(self, arrays: Sequence[Any]) -> None:
        self._given = arrays

    @functools.cached_property
    def _found(self) -> tuple[tuple[Any, ...], list[Any], list[Any]]:
        """The expressions, also those behind Python tasks, their lenders, and the tasks' arguments."""
        lazy = [x if is_expression(x) else as_deferred(x) for x in self._given]
        waiting = leaves(lazy, (_core.Array, Deferred))
        arrays: dict[int, Any] = {}
        lenders: dict[int, Any] = {}
        arguments, keys = [], set()
        while waiting:
            new = []
            while waiting:
                if isinstance(one := waiting.pop(), _core.Array):
                    new += [] if id(one) in arrays else [arrays.setdefault(id(one), one)]
                elif isinstance(one, Captured):
                    arguments.append(one.original)
                elif one._identity not in keys:
                    keys.add(one._identity)
                    parts = (one._array, one._args) if type(one) is ChunkTask else one._call
                    waiting += leaves(parts, (_core.Array, Deferred, Captured))
            for lender in _core.lenders(current(), tuple(new)):
                if id(lender) not in lenders and getattr(lender, "source", None):
                    check_chunk_objects(
                        "compute", lender.task_count * lender.source.tasks_per_chunk
                    )
                    waiting += map(lender.source.task, range(lender.task_count))
                lenders[id(lender)] = lender
        return tuple(arrays.values()), list(lenders.values()), arguments

    @functools.cached_property
    def objects(self) -> list[Any]:
        """The array-like objects that Python tasks read."""
        _, lenders, arguments = self._found
        found = (x for one in lenders for x in getattr(one, "objects", [one]))
        return [unwrapped(x) for x in (*found, *arguments) if hasattr(x, "shape")]

    @functools.cached_property
    def _located(self) -> list[tuple[str, Any]]:
        distinct = {id(x): x for x in self.objects}.values()
        return [(location, x) for x in distinct for location in file_locations(x)]

    @functools.cached_property
    def _readers(self) -> dict[object, list[Any]]:
        found: dict[object, list[Any]] = {}
        for location, x in self._located:
            found.setdefault(identity(location), []).append(x)
        return found

    @property
    def locations(self) -> list[str]:
        """The files and stores that are read through objects of other libraries."""
        return [location for location, _ in self._located]

    def has_reader_of(self, location: Any) -> bool:
        """Whether an object of another library reads the file or the Zarr array at `location`."""
        return identity(location_of(location)) in self._readers

    def without(self, x: Any) -> Sources:
        """Return the sources of all arrays but the handle `x`."""
        return Sources([one for one in self._given if one is not x])

    def opened(self, location: Any) -> bool:
        """Whether Tessera itself reads the file or the Zarr array at `location`."""
        return _core.store_is_source(current(), self._found[0], os.fsencode(location))

    def include_path(self, location: Any) -> bool:
        """Whether the file or the Zarr array at `location` is known to be read."""
        return self.opened(location) or self.has_reader_of(location)

    def may_include_path(self, location: Any) -> bool:
        """The same, but a function without input arrays may read anything."""
        has_unknown = any(getattr(one, "is_source", False) for one in self._found[1])
        return has_unknown or self.include_path(location)

    def include(self, target: Any) -> bool:
        """Whether elements of an object that takes assignments are read."""
        target = unwrapped(target)
        if any(x is target for x in self.objects):
            return True
        for location in file_locations(target):
            readers = self._readers.get(identity(location), ())
            if self.opened(location) or any(_may_be_same_member(x, target) for x in readers):
                return True
        memory = (x for x in self.objects if isinstance(x, np.ndarray))
        return isinstance(target, np.ndarray) and any(
            np.may_share_memory(x, target) for x in memory
        )


LIBRARIES = {"zarr": "zarr-python", "h5py": "h5py", "netCDF4": "netCDF4", "rioxarray": "rioxarray"}
BACKEND_ARRAYS = {
    "NetCDF4ArrayWrapper": "netCDF4",
    "H5NetCDFArrayWrapper": "h5netcdf",
    "ScipyArrayWrapper": "SciPy",
}


def _package(value: Any) -> str:
    return type(value).__module__.partition(".")[0]


def _reader(source: Any) -> str | None:
    """Paths are left out, since a URL may hold a secret."""
    if _package(source) == "tessera":
        source = getattr(source, "source", source)
    if _package(source) == "tessera":
        return getattr(source, "reader", None)
    if _package(source) != "zarr":
        return BACKEND_ARRAYS.get(type(source).__name__) or LIBRARIES.get(_package(source))
    store = source.store
    through = "fsspec" if hasattr(store, "fs") else _package(store)
    return "zarr-python" if through in ("zarr", "tessera") else f"zarr-python with {through}"


def reader_lines(arrays: list[Any]) -> list[str]:
    """Return a line for each other reader that a compute of the arrays calls."""
    found = {_reader(source) for source in Sources(arrays).objects} - {None}
    return [f"reader: {name}, called from Python tasks\n" for name in sorted(map(str, found))]
