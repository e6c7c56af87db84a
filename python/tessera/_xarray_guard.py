# SPDX-License-Identifier: Apache-2.0
"""Keeps xarray from saving a dataset over the file or store that its variables are still in.

xarray empties the target before it reads the first variable, and offers a backend no hook between
the two. So its writers are wrapped with a check when engine="tessera" first opens something.
"""

from __future__ import annotations

import functools
import importlib
import inspect
import os
import weakref
from collections.abc import Callable
from typing import Any

from tessera import _core

# The files, and the directories of Zarr arrays, that were opened; and the objects that read each.
_readers: dict[str, weakref.WeakSet[Any]] = {}


def watch(path: str, reader: Any) -> None:
    """Note that `reader` reads the file or directory `path` lazily."""
    _wrap_writers()
    _readers.setdefault(os.path.realpath(path), weakref.WeakSet()).add(reader)


def _reads(variable: Any, path: str) -> bool:
    data = variable._data
    if isinstance(data, _core.Array):
        return _core.store_is_source(data, os.fsencode(path))
    if variable._in_memory:
        return False
    while hasattr(data, "get_duck_array") and hasattr(data, "array"):
        data = data.array
    # What a chunked array of another library reads is not known.
    return bool(_readers[path]) if variable.chunks is not None else data in list(_readers[path])


def _check(name: str, arguments: dict[str, Any]) -> None:
    dataset, target = list(arguments.values())[:2]
    target = getattr(target, "root", None) if type(target).__name__ == "LocalStore" else target
    is_kept = name == "to_zarr" and arguments.get("mode") != "w"
    if is_kept or not isinstance(target, (str, os.PathLike)):
        return
    group = (arguments.get("group") or "") if name == "to_zarr" else ""
    target = os.path.realpath(os.path.join(os.path.expanduser(target), group.strip("/")))
    for path in [path for path in list(_readers) if f"{path}/".startswith(f"{target}/")]:
        for key, variable in dataset.variables.items():
            if _reads(variable, path):
                raise PermissionError(
                    f"{name}: the variable {key!r} is still to be read from {target}. Call load() "
                    "first, or write to another path"
                )


def _checked(write: Callable[..., Any]) -> Callable[..., Any]:
    signature = inspect.signature(write)

    @functools.wraps(write)
    def checked(*args: Any, **kwargs: Any) -> Any:
        _check(write.__name__, signature.bind(*args, **kwargs).arguments)
        return write(*args, **kwargs)

    return checked


@functools.cache
def _wrap_writers() -> None:
    try:
        writers = importlib.import_module("xarray.backends.writers")
    except ModuleNotFoundError:  # older releases
        writers = importlib.import_module("xarray.backends.api")
    for name in "to_netcdf", "to_zarr":
        setattr(writers, name, _checked(getattr(writers, name)))
