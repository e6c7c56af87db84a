# SPDX-License-Identifier: Apache-2.0
"""Finds the files behind the stores and arrays of other libraries, and compares them.

A *location* is an absolute path, a URL, or a name for a store that exists only in memory. No list of
classes would cover the wrappers that users and libraries write, so objects are recognized by their
attributes. Paths are compared by device and inode, which sees through links and bind mounts.
"""

import contextlib
import inspect
import itertools
import json
import mmap
import os
import types
import weakref
from collections.abc import Collection, Iterable, Iterator
from typing import Any

import numpy as np

from tessera._util import shared_files
from tessera._util.urls import split_url

DEPTH_MAX = 12  # of wrappers
OBJECTS_MAX = 1024  # that are examined for one array
# The attributes in which readers keep their files, without leading underscores or a final "s".
# `args` is that of xarray's file managers and of functools.partial.
FILE_FIELDS = (
    "arg",
    "directory",
    "file",
    "file_name",
    "file_path",
    "filename",
    "filepath",
    "fname",
    "location",
    "path",
    "root",
    "source",
    "uri",
    "url",
)
# The properties that are read too, because h5py and obstore keep these outside of Python.
PROPERTIES = ("file", "filename", "prefix")
OPAQUE = (str, bytes, int, float, dict, set, type, types.ModuleType, types.FunctionType)
SCHEME_ALIASES = {"s3a": "s3", "gcs": "gs", "az": "abfs"}
ZARR_DOCUMENTS = ("zarr.json", ".zgroup", ".zarray")


def location_of(path: Any) -> str:
    """Return the location of a path or a URL. A chain of URLs is located by its last link."""
    is_remote_path = getattr(path, "protocol", "") and hasattr(path, "storage_options")  # a UPath
    text = str(path) if is_remote_path else os.fsdecode(path)
    if "::" in text.partition("/")[0] or split_url(text.partition("::")[0]).scheme:
        text = text.rpartition("::")[2]
    scheme, rest = split_url(text)
    if scheme not in ("", "file", "local"):
        return f"{SCHEME_ALIASES.get(scheme, scheme)}://{rest.strip('/')}"
    local = os.path.expanduser(rest)
    return local if os.path.isabs(local) else shared_files.absolute(local)


def _joined(location: str, path: str) -> str:
    return f"{location.rstrip('/')}/{path.strip('/')}" if path.strip("/") else location


def identity(location: str) -> object:
    """Return a value that is equal for all names of one file."""
    if not os.path.isabs(location):
        return location
    try:
        info = os.stat(location)
    except OSError, ValueError:
        return os.path.realpath(location)
    return info.st_dev, info.st_ino


def _with_parents(location: str) -> Iterator[str]:
    while location.strip("/"):
        yield location
        location = location.rpartition("/")[0]


def _names(location: str) -> set[str]:
    """A path without links, and as it was given unless ".." makes its parents misleading."""
    if not os.path.isabs(location):
        return {location}
    return {os.path.realpath(location)} | (set() if "/.." in location else {location})


def containers(locations: Iterable[str]) -> set[object]:
    """Return the identities of the locations and of all directories above them."""
    names = {name for location in {*locations} for name in _names(location)}
    return set(map(identity, {parent for name in names for parent in _with_parents(name)}))


def _is_array_directory(path: str) -> bool:
    try:
        with open(f"{path}/zarr.json", "rb") as file:
            return bool(json.load(file)["node_type"] == "array")
    except OSError, ValueError, LookupError, TypeError:
        return os.path.exists(f"{path}/.zarray")


def arrays_around(location: str, known: Collection[str]) -> list[str]:
    """Return the Zarr arrays that `location` is a part of. Only local ones need not be `known`."""
    parents = [x for name in _names(location) for x in _with_parents(name.rpartition("/")[0])]
    return [x for x in parents if (_is_array_directory(x) if os.path.isabs(x) else x in known)]


def _fields(value: Any) -> dict[str, Any]:
    """The attributes of an object, without calling a `__getattr__` that may read a file."""
    found = {}
    with contextlib.suppress(AttributeError, TypeError):
        found = dict(object.__getattribute__(value, "__dict__"))
    for kind in type(value).__mro__:
        for name, member in vars(kind).items():
            is_slot = isinstance(member, types.MemberDescriptorType) and not name.startswith("__")
            if is_slot or (name in PROPERTIES and inspect.isdatadescriptor(member)):
                with contextlib.suppress(Exception):  # it is not set, or its file is closed
                    found.setdefault(name, member.__get__(value))
    return {name.lstrip("_"): field for name, field in found.items() if isinstance(name, str)}


def _has(value: Any, *methods: str) -> bool:
    return all(hasattr(type(value), name) for name in methods)


def _in_file_system(system: Any, path: str) -> str:
    """The location of a path of fsspec. A file system may wrap another, below a directory of it."""
    for _ in range(DEPTH_MAX):
        fields = _fields(system)
        inner = fields.get("sync_fs") or fields.get("fs")
        if inner is None:
            break
        if isinstance(fields.get("path"), str):
            path = _joined(fields["path"], path)
        system = inner
    if isinstance(archive := getattr(system, "fo", None), str) or _has(archive, "read"):
        return next(iter(file_locations(archive)), "") or f"object://{id(system)}/{path}"
    return location_of(system.unstrip_protocol(path))


def _is_store(value: Any) -> bool:
    """Whether `value` is a store of zarr-python or obstore, a path in one, or a mapper."""
    is_mapping = _has(value, "keys", "__getitem__") and not isinstance(value, dict)
    return is_mapping or _has(value, "get", "delete")


def _is_zarr_in_memory(value: Any) -> bool:
    return isinstance(value, dict) and any(str(key).endswith(ZARR_DOCUMENTS) for key in value)


# The stores without files that have been located, by their ids: a reference, and the last name.
_named: dict[int, tuple[weakref.ref[Any], str]] = {}
_numbers = itertools.count()


def _are_equal(one: Any, other: Any) -> bool:
    """Whether two stores are equal, apart from the right to write, which zarr-python may drop."""
    if type(one) is not type(other):
        return False
    try:
        return bool(one == other or one.with_read_only(other.read_only) == other)
    except Exception:  # a store may be closed, or have no such method
        return False


def _name_of(store: Any) -> str:
    """Return a location for a store without files, which the stores that equal it have too."""
    key = id(store)
    if _has(store, "keys", "__getitem__") or not hasattr(store, "__weakref__"):
        return f"object://{key}"  # a comparison of mappings would read them
    others = [(reference(), name) for at, (reference, name) in list(_named.items()) if at != key]
    name = next((name for other, name in others if _are_equal(store, other)), None)
    if name is None:
        name = _named[key][1] if key in _named else None
        if name is None or any(name == taken for _, taken in others):
            name = f"object://{type(store).__name__}-{next(_numbers)}"
    _named[key] = weakref.ref(store, lambda _: _named.pop(key, None)), name
    return name


def store_locations(store: Any, path: str = "", depth: int = 0) -> list[str]:
    """Return the locations of `path` in a directory, at a URL, or in any kind of Zarr store."""
    if isinstance(store, (str, bytes, os.PathLike)):
        return [_joined(location_of(store), path)]
    if isinstance(store, dict) or depth > DEPTH_MAX:
        return [_joined(f"object://{id(store)}", path)]
    fields = _fields(store)
    prefix = next((x for x in map(fields.get, ("path", "root", "prefix")) if type(x) is str), "")
    if _has(fields.get("fs"), "unstrip_protocol"):
        return [_joined(_in_file_system(fields["fs"], prefix), path)]
    inner = [x for x in fields.values() if _is_store(x) or _is_zarr_in_memory(x)]
    found = [x for one in inner for x in store_locations(one, _joined(prefix, path), depth + 1)]
    # A handle of an extension module shows nothing, and may be created anew for each use.
    if any(not isinstance(x, Collection) and not _fields(x) for x in inner):
        found.append(_joined(_name_of(store), path))
    for name, field in fields.items():
        is_absolute = isinstance(field, str) and os.path.isabs(field)
        is_named = isinstance(field, str) and name in FILE_FIELDS
        if isinstance(field, os.PathLike) or (not inner and field and (is_named or is_absolute)):
            found.append(_joined(location_of(field), path))
    return found or [_joined(one, path) for one in _files_behind(store) or [_name_of(store)]]


def is_zarr_array(value: Any) -> bool:
    return _has(value, "store", "path", "shape", "__getitem__")


def plain_directory(array: Any) -> str | None:
    """Return the directory of an array of zarr-python, if its store does nothing but access files."""
    kind = type(array.store) if is_zarr_array(array) else object
    is_plain = kind.__module__.startswith("zarr.") and kind.__name__ == "LocalStore"
    return store_locations(array.store, array.path)[0] if is_plain else None


def _of_file(value: Any) -> list[str]:
    """The location of an open file, if `value` is one."""
    if not _has(value, "read", "seek"):
        return []
    fields = _fields(value)
    if _has(fields.get("fs"), "unstrip_protocol") and isinstance(fields.get("path"), str):
        return [_in_file_system(fields["fs"], fields["path"])]
    with contextlib.suppress(AttributeError, OSError, ValueError):
        return [f"/proc/self/fd/{value.fileno()}"]
    return []


def _of_memory(array: Any) -> list[str]:
    while isinstance(array, np.ndarray):
        if isinstance(array, np.memmap) and isinstance(array.base, mmap.mmap) and array.filename:
            return [location_of(array.filename)]
        array = array.base
    return []


def _named_files(fields: dict[str, Any]) -> list[str]:
    named = [field for name, field in fields.items() if name.removesuffix("s") in FILE_FIELDS]
    items = [x for field in named for x in (field if type(field) in (list, tuple) else [field])]
    paths = [location_of(x) for x in items if isinstance(x, (str, os.PathLike)) and x]
    return [path for path in paths if split_url(path).scheme or os.path.exists(path)]


def _examined(value: Any) -> tuple[list[str], Iterable[Any]]:
    """Return the locations that an object names itself, or else the objects that it refers to."""
    if isinstance(value, np.ndarray):
        return _of_memory(value), ()
    if type(value) in (list, tuple):
        return [], value[:OBJECTS_MAX]
    if _has(value, "group", "getncattr"):  # a variable of netCDF4
        return [], [value.group()]
    if _has(value, "filepath", "isopen"):  # a dataset or group of netCDF4
        return [location_of(value.filepath())] if value.isopen() else [], ()
    if is_zarr_array(value):
        return store_locations(value.store, value.path), ()
    fields = _fields(value)
    found = _of_file(value) or _named_files(fields)
    return found, () if found else fields.values()


def _files_behind(value: Any) -> list[str]:
    found: list[str] = []
    objects, seen = [value], {id(value)}
    for one in itertools.islice(objects, OBJECTS_MAX):  # the list grows meanwhile
        locations, inner = _examined(one)
        found += locations
        fresh = {id(x): x for x in inner if not isinstance(x, OPAQUE) and id(x) not in seen}
        objects += fresh.values()
        seen.update(fresh)
    return found


def file_locations(value: Any) -> list[str]:
    """Return the locations of a path, an open file, or the files that an array-like object reads."""
    if isinstance(value, (str, os.PathLike)) and not _has(value, "read"):
        return [location_of(value)]
    return _files_behind(value)
