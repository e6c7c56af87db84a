# SPDX-License-Identifier: Apache-2.0
"""The arrays of xarray's engines for NetCDF and Zarr: where their elements are stored."""

import contextlib
import inspect
import io
import os
import unicodedata
from collections.abc import Callable, Iterable
from functools import partial
from importlib import import_module
from typing import Any

import numpy as np
from xarray.core import indexing

from tessera._compat import releases
from tessera._compat.xarray.internals import probes
from tessera._compat.xarray.internals.managers import opened_by
from tessera._util.locations import is_zarr_array

LIBRARIES = {
    "NetCDF4ArrayWrapper": "netCDF4",
    "H5NetCDFArrayWrapper": "h5netcdf",
    "ScipyArrayWrapper": "scipy",
}
# An engine's array must ignore these, because the layers around it apply them.
PROBE_ATTRIBUTES = {"scale_factor": 0.5, "add_offset": 3.0, "missing_value": 1, "valid_max": 99}


def _read_all(data: Any) -> Any:
    return np.ma.filled(data[indexing.BasicIndexer((slice(None),))], 7)


def close_store(store: Any) -> None:
    """xarray may close a NetCDF-4 file without the lock that its C library needs."""
    if hasattr(store, "autoclose") and hasattr(store, "lock") and _can_skip_lock(store):
        with store.lock:
            store.close(needs_lock=False)
    else:
        store.close()


def _can_skip_lock(store: Any) -> bool:
    close = getattr(type(getattr(store, "_manager", None)), "close", None)
    return probes.passes(
        close, lambda: close is not None and "needs_lock" in inspect.signature(close).parameters
    )


class FileVariable:
    """A variable of a NetCDF file. Creating one fails if xarray lacks an attribute that it uses."""

    def __init__(self, data: Any) -> None:
        self.library = LIBRARIES[type(data).__name__]
        self._data, self.store = data, data.datastore
        self._manager, self._lock = self.store._manager, self.store.lock
        self._get = data.get_variable if self.library == "scipy" else data.get_array
        self.name: str = data.variable_name
        self.group: str = "" if self.library == "scipy" else self.store._group or ""
        self.is_hdf5 = self.library != "scipy" and not str(self.store.format).startswith("NETCDF3")
        self.opened = opened_by(self._manager)
        if self.opened is not None and self._manager._kwargs.get("memory"):
            self.opened = None
        self.is_read_only = self.opened is not None and self._manager._mode == "r"
        self.is_open()

    @property
    def manager(self) -> object:
        """The object that has the file open, which all variables of the file share."""
        return self._manager

    @property
    def path_in_file(self) -> str:
        return f"{self.group}/{self.name}"

    @property
    def source(self) -> Any:
        """The path, the URL or the file object that the engine has opened, if that is known."""
        return next(iter(getattr(self._manager, "_args", ())), None)

    @property
    def mode(self) -> str | None:
        """The mode in which the file was opened, or None if it is in memory or is not known."""
        is_in_memory = getattr(self._manager, "_kwargs", {}).get("memory") is not None
        return None if is_in_memory else getattr(self._manager, "_mode", None)

    def attributes(self, names: Iterable[str]) -> dict[str, Any]:
        """Return those of the stored attributes that the variable has."""

        def look(stored: Any) -> dict[str, Any]:
            attrs = stored.attrs if self.library == "h5netcdf" else stored.__dict__
            return {name: attrs[name] for name in names if name in attrs}

        return dict(self.inspect(look))

    def is_deflated(self) -> bool:
        """Whether a variable of NetCDF-4 is compressed by zlib."""
        if self.library == "netCDF4":
            return bool(self.inspect(lambda stored: stored.filters()["zlib"]))
        return bool(self.inspect(lambda stored: stored.compression == "gzip"))

    def is_open(self) -> bool:
        """Whether the engine has the file open. Without a cache of files it always does."""
        is_cached = type(self._manager).__name__ == "CachingFileManager"
        return not is_cached or self._manager._key in self._manager._cache

    def inspect(self, look: Callable[[Any], Any], reopens: bool = False) -> Any:
        """Return `look` of the library's own variable.

        A file that was closed stays so, because the program may be about to write it.
        """
        with self._lock:
            was_open = self.is_open()
            if reopens:
                self._manager.close(needs_lock=False)
            try:
                return look(self._get(needs_lock=False))
            finally:
                if not was_open:
                    self._manager.close(needs_lock=False)

    def use_stored_names(self) -> None:
        """netCDF4 normalizes names, and forgets their given spelling when the file is closed."""
        path = self.path_in_file
        if self.library == "netCDF4" and not unicodedata.is_normalized("NFC", path):
            close_store(self.store)
            self.name = self._data.variable_name = unicodedata.normalize("NFC", self.name)
            self.group = self.store._group = unicodedata.normalize("NFC", self.group)

    def names_in_group(self) -> set[str]:
        return set(self.store.ds.variables)

    def rename(self, old: str, new: str) -> None:
        """Rename a variable of the same group."""
        group = self.store.ds
        with self._lock:
            if self.library == "netCDF4":
                group.renameVariable(old, new)
            elif self.library == "h5netcdf":
                group._h5group.move(old, new)
            else:
                group.variables[new] = group.variables.pop(old)
        close_store(self.store)  # the library may remember the old name

    def _probe_file(self) -> Any:
        if self.library == "netCDF4":
            return import_module("netCDF4").Dataset(os.urandom(8).hex(), "w", diskless=True)
        return import_module("h5netcdf.legacyapi").Dataset(io.BytesIO(), "w")

    def _passes_values_on(self, dtype: np.dtype[Any]) -> bool:
        values = probes.values_of(dtype)
        with self._lock:
            file = self._probe_file()
            file.createDimension("x", len(values))
            stored = file.createVariable("v", dtype, ("x",))
            for name, value in PROBE_ATTRIBUTES.items():
                stored.setncattr(name, value)
        try:
            data = type(self._data)("v", type(self.store)(file, mode="a", lock=self._lock))
            data[:] = values
            read = _read_all(data)
            with self._lock:
                if self.library == "netCDF4":
                    stored.set_auto_maskandscale(False)
                written = stored[:]
        finally:
            with self._lock:
                file.close()
        return probes.are_identical(read, values) and probes.are_identical(written, values)

    def _scipy_returns(self, dtype: np.dtype[Any]) -> bool:
        values, buffer = probes.values_of(dtype), io.BytesIO()
        with import_module("scipy.io").netcdf_file(buffer, "w") as file:
            file.createDimension("x", len(values))
            stored = file.createVariable("v", dtype, ("x",))
            stored[:] = values
            for name, value in PROBE_ATTRIBUTES.items():
                setattr(stored, name, value)
            file.flush()
            content = buffer.getvalue()
        with contextlib.closing(type(self.store)(io.BytesIO(content))) as store:
            return probes.are_identical(_read_all(type(self._data)("v", store)), values)

    def returns_stored_numbers(self) -> bool:
        """Whether xarray reads the stored numbers unchanged, so that Tessera may do it."""
        if self.library != "scipy":
            return self.is_transparent()
        dtype = np.dtype(self._data.dtype).newbyteorder("=")
        probe = partial(self._scipy_returns, dtype)
        return dtype.kind in "if" and probes.passes((type(self._data), dtype), probe)

    def is_transparent(self) -> bool:
        """Whether xarray reads and writes the stored numbers unchanged, so that Tessera may do it."""
        if self.library == "scipy" or (dtype := np.dtype(self._data.dtype)).kind not in "iufc":
            return False
        dtype = np.empty(0, dtype.name).real.dtype
        return probes.passes((type(self._data), dtype), partial(self._passes_values_on, dtype))


def _is_of_xarray(data: Any, *names: str) -> bool:
    return type(data).__name__ in names and type(data).__module__.startswith("xarray.")


def is_file_variable(data: Any) -> bool:
    """Whether `data` is an array of one of xarray's NetCDF engines."""
    return _is_of_xarray(data, *LIBRARIES)


def file_variable(data: Any) -> FileVariable | None:
    """Describe an array of a NetCDF engine. Return None for any other, or if xarray has changed."""
    if is_file_variable(data):
        with releases.Reporting("xarray"):
            variable = FileVariable(data)
            can_inspect = probes.passes(
                type(data), lambda: "needs_lock" in inspect.signature(variable._get).parameters
            )
            return variable if can_inspect and _can_skip_lock(variable.store) else None
    return None


def zarr_array(data: Any) -> Any:
    """Return the array of zarr-python behind an array of xarray's engine, or else None."""
    if _is_of_xarray(data, "ZarrArrayWrapper"):
        with releases.Reporting("xarray"):
            return array if is_zarr_array(array := data.get_array()) else None
    return None


def _reads_zarr_unchanged(kind: type, dtype: np.dtype[Any]) -> bool:
    values = probes.values_of(dtype)
    array = import_module("zarr").array(values)
    array.attrs.update(PROBE_ATTRIBUTES)
    return probes.are_identical(_read_all(kind(array)), values)


def is_transparent_zarr(data: Any) -> bool:
    """Whether xarray reads the numbers of a Zarr array unchanged, so that Tessera may do it."""
    if data.dtype.kind not in "biufc":
        return False
    key = type(data), np.dtype(data.dtype.name)
    return probes.passes(key, partial(_reads_zarr_unchanged, *key))
