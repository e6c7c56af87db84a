# SPDX-License-Identifier: Apache-2.0
"""Keeps track of the files that xarray's variables are still in, so that none is saved over.

xarray empties the target before it reads the first variable, and offers a backend no hook between
the two. So patches.py wraps its writers with this check.
"""

from __future__ import annotations

import os
import weakref
from collections.abc import Collection, Iterable
from typing import Any

from tessera import _core
from tessera._graph.collections import Objects
from tessera._graph.sources import Sources
from tessera._util.locations import (
    containers,
    file_locations,
    identity,
    location_of,
    store_locations,
)

LAZY = (_core.Array, Objects)

# The objects through which the engine "tessera" reads each file, or each directory of a Zarr array.
_readers: dict[str, weakref.WeakSet[Any]] = {}


def watch(path: str, reader: Any) -> None:
    """Note that `reader` reads the file or directory `path` lazily."""
    _readers.setdefault(location_of(path), weakref.WeakSet()).add(reader)


class _Opened:
    """A local file as it was just before xarray opened it."""

    def __init__(self, path: str) -> None:
        self.path, self.state = os.path.abspath(path), state_of(path)


# By the ids of xarray's file managers. The copies of a manager have its id, and share the entry.
_opened: weakref.WeakValueDictionary[Any, _Opened] = weakref.WeakValueDictionary()


def state_of(path: str) -> tuple[int, int, int] | None:
    try:
        info = os.stat(path)
    except (OSError, ValueError):
        return None
    return info.st_ino, info.st_size, info.st_mtime_ns


def note_manager(manager: Any, is_copy: bool) -> None:
    """Record which file a new `CachingFileManager` of xarray is about to open."""
    key, path = manager._manager_id, next(iter(manager._args), None)
    if not is_copy and isinstance(path, str):
        _opened[key] = manager._tessera_opened = _Opened(path)
    else:
        manager._tessera_opened = _opened.get(key)


def _locations(variable: Any, is_emptied: bool) -> list[str]:
    """The files from which a variable that holds no array of Tessera has yet to be read."""
    if variable._in_memory:
        return []
    if variable.chunks is not None:  # what a chunked array of another library reads is not known
        return [path for path, readers in list(_readers.items()) if readers]
    data = variable._data
    while hasattr(data, "get_duck_array") and hasattr(data, "array"):
        data = data.array
    found = file_locations(data)
    return found if is_emptied or any(data in _readers.get(path, ()) for path in found) else []


def _source_among(targets: list[str], variables: list[Any], is_emptied: bool) -> str | None:
    """Return a target that one of the variables reads, or that contains what it reads.

    If a file is only extended, xarray's own engines can go on reading it, but Tessera cannot.
    """
    read = Sources([x._data for x in variables if isinstance(x._data, LAZY)])
    others = (x for x in variables if not isinstance(x._data, LAZY))
    locations = [location for x in others for location in _locations(x, is_emptied)]
    affected = containers(locations + (read.locations if is_emptied else []))
    return next((x for x in targets if identity(x) in affected or read.opened(x)), None)


def _check(name: str, datasets: Iterable[Any], targets: list[str], is_emptied: bool) -> None:
    targets = [x for x in targets if not os.path.isabs(x) or os.path.exists(x)]
    variables = [item for one in datasets for item in one.variables.items()]
    target = _source_among(targets, [x for _, x in variables], is_emptied) if targets else None
    if target is not None:
        key = next(key for key, x in variables if _source_among([target], [x], is_emptied))
        place = os.path.realpath(target) if os.path.isabs(target) else target
        raise PermissionError(
            f"{name}: the variable {key!r} has not yet been read from {place}. Call load() first, "
            "or write to another path"
        )


def check_target(name: str, arguments: dict[str, Any]) -> None:
    """Raise if the writer `name` would empty a source of the dataset among its `arguments`."""
    dataset = next(iter(arguments.values()))
    is_tree, name = name.startswith("_datatree_"), name.removeprefix("_datatree_")
    mode = arguments.get("mode")
    if name == "to_zarr":
        stores = [
            x for x in (arguments.get("store"), arguments.get("chunk_store")) if x is not None
        ]
        group = arguments.get("group") or ""
        targets = [x for one in stores for x in store_locations(one, group)] if mode == "w" else []
    else:
        targets = file_locations(arguments.get("path_or_file", arguments.get("filepath")))
    _check(name, dataset.subtree if is_tree else [dataset], targets, mode != "a")


def check_targets(datasets: Any, paths: Any, mode: str) -> None:
    """Raise if `save_mfdataset` would empty a file that any of the datasets reads."""
    if isinstance(datasets, Collection) and isinstance(
        paths, Collection
    ):  # xarray refuses anything else
        targets = [location for path in paths for location in file_locations(path)]
        known = [one for one in datasets if hasattr(one, "variables")]
        _check("save_mfdataset", known, targets, mode != "a")
