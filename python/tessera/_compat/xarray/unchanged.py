# SPDX-License-Identifier: Apache-2.0
"""Checks that a local variable is still the one that xarray took its metadata from.

xarray decodes by the attributes that it read on opening, but its engines read whatever is at the
path later. A check costs a `stat` while the file is as it was, and compares metadata otherwise.
"""

import json
import os
from collections.abc import Mapping
from importlib import import_module
from pathlib import Path
from typing import Any

import numpy as np

import tessera.array  # noqa: F401 - before its modules
from tessera._compat.xarray.internals.engines import FileVariable, file_variable, zarr_array
from tessera._compat.xarray.internals.layers import backend_of
from tessera._util.file_version import restored, version_of
from tessera._util.locations import plain_directory
from tessera.array._base.stored_chunks import layout_of
from tessera.array._ops.io.entry import Entry
from tessera.array._ops.io.readers.zarr_arrays import ARRAY_DOCUMENTS

# The attributes that decide what the stored numbers mean, besides units of time.
CODING = (
    "scale_factor",
    "add_offset",
    "_FillValue",
    "missing_value",
    "_Unsigned",
    "_Encoding",
    "calendar",
    "dtype",
    "_ARRAY_DIMENSIONS",
)
DURATIONS = ("days", "hours", "minutes", "seconds", "milliseconds", "microseconds", "nanoseconds")

# The shape of a variable, which may grow, and a text for everything else.
Description = tuple[tuple[int, ...], str]


def changed(path: str, more: str = "") -> ValueError:
    return ValueError(f"{path} has changed since it was opened{more}; open it again")


def _described(shape: Any, layout: Any, attrs: Mapping[str, Any]) -> Description:
    units = str(attrs.get("units"))
    coding = [np.asarray(attrs.get(name), object).tolist() for name in CODING]
    coding.append(units if "since" in units or units in DURATIONS else None)
    return tuple(shape), json.dumps([layout, coding], sort_keys=True, default=str)


def _still_holds(then: Description, now: Description) -> bool:
    return then[1] == now[1] and all(a <= b for a, b in zip(then[0], now[0], strict=True))


def check_entry(entry: Entry, path: str) -> None:
    """Raise if the store describes an array differently from when `entry` was made."""
    then, now = (
        _described(x.shape, [x.dimensions, x.dtype, x.time_type, x.fill_value], x.attrs)
        for x in (entry, Entry(entry._dataset, entry.name))
    )
    if not _still_holds(then, now):
        raise changed(path)


def _consolidated_attributes(path: str, zarr_format: int) -> dict[str, Any]:
    """Return the attributes that the groups around an array have in their consolidated metadata."""
    found: dict[str, Any] = {}
    for parent in Path(path).parents:
        try:
            group = import_module("zarr").open_group(parent, mode="r", zarr_format=zarr_format)
            found |= group[str(Path(path).relative_to(parent))].attrs
        except FileNotFoundError, KeyError, ValueError:
            break
    return found


def _of_zarr(array: Any, opened_shape: tuple[int, ...], more: Mapping[str, Any]) -> Description:
    return _described(array.shape, layout_of(array, opened_shape), {**more, **array.attrs})


class ZarrCheck:
    """Compares an array of zarr-python, which keeps its metadata, with its directory."""

    def __init__(self, array: Any, path: str) -> None:
        self.path, self.then = path, _of_zarr(array, array.shape, {})
        self.format = array.metadata.zarr_format
        self.accepted: object = None

    def _is_unchanged(self, states: list[Any]) -> bool:
        if not any(states):  # it may have only consolidated metadata
            return os.path.isdir(self.path)
        try:
            stored = import_module("zarr").open_array(self.path, mode="r", zarr_format=self.format)
            now = _of_zarr(stored, self.then[0], {})
        except FileNotFoundError, KeyError, ValueError:  # it is no array of that format
            return False
        if _still_holds(self.then, now):
            return True
        more = _consolidated_attributes(
            self.path, self.format
        )  # which the array may never have had
        return _still_holds(self.then, _of_zarr(stored, self.then[0], more))

    def __call__(self) -> None:
        states = [version_of(f"{self.path}/{name}") for name in ARRAY_DOCUMENTS]
        if states != self.accepted and not self._is_unchanged(states):
            raise changed(self.path, ", or its consolidated metadata is out of date")
        self.accepted = states if any(states) else None


def _of_netcdf(variable: Any) -> Description:
    """Describe a variable of netCDF4, h5netcdf or SciPy."""
    attrs = variable.attrs if hasattr(type(variable), "attrs") else variable.__dict__
    dtype = variable.typecode() if hasattr(type(variable), "typecode") else variable.dtype
    return _described(variable.shape, [variable.dimensions, dtype], attrs)


def host_of_process() -> tuple[str, int]:
    return os.uname().nodename, os.stat("/").st_dev


class _FileCheck:
    """Compares a variable of NetCDF with its file, to which other variables may be added."""

    def __init__(self, data: Any, opened: Any) -> None:
        self.data, self.path, self.host = data, opened.path, host_of_process()
        self.first = self.accepted = opened.state
        # If the file was written before this, what xarray saw can no longer be found out.
        state, variable = version_of(self.path), FileVariable(data)
        is_held = variable.is_open() and not self.first.is_same_file(state)
        if state != self.first and not is_held and not opened.is_only_touched():
            raise changed(self.path)
        self.then = variable.inspect(_of_netcdf)

    def __setstate__(self, fields: dict[str, Any]) -> None:
        vars(self).update(fields, first=restored(fields["first"]))

    def __call__(self) -> None:
        state = version_of(self.path)
        if state == self.accepted:
            return
        # An engine that has a replaced file open still reads the right one. Another host may have
        # a copy. After a write in place, an open engine would use the old header for the new data.
        variable = FileVariable(self.data)
        is_written = self.first.is_same_file(state)
        is_copy = state is not None and (
            state.may_be_copy_of(self.first) or self.host != host_of_process()
        )
        if not (is_written or is_copy or variable.is_open()):
            raise changed(self.path)
        try:
            now = variable.inspect(_of_netcdf, reopens=is_written)
        except KeyError:  # the variable is gone
            raise changed(self.path) from None
        if not _still_holds(self.then, now):
            raise changed(self.path)
        if is_written or is_copy:
            self.accepted = state


def opened_file(variable: FileVariable) -> Any:
    """Return the record of the local file from which a variable is only read, or None."""
    opened = variable.opened
    return opened if opened and opened.state and variable.is_read_only else None


class _CheckedRead:
    """A `getitem` for `from_array` that fails if the source changes before or during a read."""

    def __init__(self, check: Any, getitem: Any) -> None:
        self.check, self.getitem = check, getitem

    def __call__(self, source: Any, key: Any) -> Any:
        self.check()
        values = np.asanyarray(source[key] if self.getitem is None else self.getitem(source, key))
        self.check()
        return values


def checked_getitem(data: Any, getitem: Any) -> Any:
    """Return `getitem` with a check, if xarray's lazy `data` is in a local file or directory."""
    inner = backend_of(data)
    if (array := zarr_array(inner)) is not None and (path := plain_directory(array)):
        return _CheckedRead(ZarrCheck(array, path), getitem)
    if (variable := file_variable(inner)) and (opened := opened_file(variable)):
        return _CheckedRead(_FileCheck(inner, opened), getitem)
    return getitem
