# SPDX-License-Identifier: Apache-2.0
"""Keeps xarray from saving a dataset over the file or store that its variables are still in.

xarray empties the target before it reads the first variable, and offers a backend no hook between
the two. So _patches/xarray.py wraps its writers with this check.
"""

from __future__ import annotations

import os
import weakref
from typing import Any

from tessera import _core
from tessera._collections import Objects
from tessera._sources import Sources, store_location, zarr_location

STORES = ("LocalStore", "FsspecStore", "MemoryStore", "FSMap")

# The files, and the directories of Zarr arrays, that were opened; and the objects that read each.
_readers: dict[str, weakref.WeakSet[Any]] = {}


def watch(path: str, reader: Any) -> None:
    """Note that `reader` reads the file or directory `path` lazily."""
    _readers.setdefault(store_location(path), weakref.WeakSet()).add(reader)


def _reads(variable: Any, target: str, opened: list[str], is_emptied: bool) -> bool:
    """Whether a variable reads `target`, at or below which the engine opened the paths `opened`."""
    data = variable._data
    if isinstance(data, (_core.Array, Objects)):
        read = Sources([data])
        others = read.paths if is_emptied else ()  # xarray's engines can read a file that grows
        return read.opened(target) or any(f"{x}/".startswith(f"{target}/") for x in others)
    if variable._in_memory:
        return False
    while hasattr(data, "get_duck_array") and hasattr(data, "array"):
        data = data.array
    if is_emptied and f"{zarr_location(data)}/".startswith(f"{target}/"):
        return True
    readers = [reader for path in opened for reader in _readers[path]]
    # What a chunked array of another library reads is not known.
    return bool(readers) if variable.chunks is not None else any(x is data for x in readers)


def check_target(name: str, arguments: dict[str, Any]) -> None:
    """Raise if the writer `name` would empty a source of the dataset among its `arguments`."""
    dataset, target = list(arguments.values())[:2]
    is_tree, name = name.startswith("_datatree_"), name.removeprefix("_datatree_")
    is_kept = name == "to_zarr" and arguments.get("mode") != "w"
    is_store = name == "to_zarr" and type(target).__name__ in STORES
    if is_kept or not (is_store or isinstance(target, (str, os.PathLike))):
        return
    group = (arguments.get("group") or "") if name == "to_zarr" else ""
    target = store_location(target, group)
    opened = [path for path in list(_readers) if f"{path}/".startswith(f"{target}/")]
    nodes = dataset.subtree if is_tree else [dataset]
    for key, variable in (item for node in nodes for item in node.variables.items()):
        if _reads(variable, target, opened, arguments.get("mode") != "a"):
            raise PermissionError(
                f"{name}: the variable {key!r} has not yet been read from {target}. Call load() "
                "first, or write to another path"
            )
