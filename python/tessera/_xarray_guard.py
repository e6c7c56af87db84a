# SPDX-License-Identifier: Apache-2.0
"""Keeps xarray from saving a dataset over the file or store that its variables are still in.

xarray empties the target before it reads the first variable, and offers a backend no hook between
the two. So _xarray_patches.py wraps its writers with this check.
"""

from __future__ import annotations

import os
import weakref
from typing import Any

from tessera import _core
from tessera._collections import lazy_variables
from tessera._sources import Sources

# The files, and the directories of Zarr arrays, that were opened; and the objects that read each.
_readers: dict[str, weakref.WeakSet[Any]] = {}


def watch(path: str, reader: Any) -> None:
    """Note that `reader` reads the file or directory `path` lazily."""
    _readers.setdefault(os.path.realpath(path), weakref.WeakSet()).add(reader)


def _reads(variable: Any, path: str) -> bool:
    data = variable._data
    if isinstance(data, _core.Array):
        return Sources([data]).include_path(path)
    if variable._in_memory:
        return False
    while hasattr(data, "get_duck_array") and hasattr(data, "array"):
        data = data.array
    # What a chunked array of another library reads is not known.
    readers = list(_readers.get(path, ()))
    return bool(readers) if variable.chunks is not None else data in readers


def check_target(name: str, arguments: dict[str, Any]) -> None:
    """Raise if the writer `name` would empty a source of the dataset among its `arguments`."""
    dataset, target = list(arguments.values())[:2]
    target = getattr(target, "root", None) if type(target).__name__ == "LocalStore" else target
    is_kept = name == "to_zarr" and arguments.get("mode") != "w"
    if is_kept or not isinstance(target, (str, os.PathLike)):
        return
    group = (arguments.get("group") or "") if name == "to_zarr" else ""
    target = os.path.realpath(os.path.join(os.path.expanduser(target), group.strip("/")))
    ours = [one._data for one in lazy_variables(dataset) if isinstance(one._data, _core.Array)]
    known = {*_readers, *(Sources(ours).paths if ours else ())}
    for path in [path for path in known if f"{path}/".startswith(f"{target}/")]:
        for key, variable in dataset.variables.items():
            if _reads(variable, path):
                raise PermissionError(
                    f"{name}: the variable {key!r} is still to be read from {target}. Call load() "
                    "first, or write to another path"
                )
