# SPDX-License-Identifier: Apache-2.0
"""Whether a compute reads an object that it is about to write."""

from __future__ import annotations

import os
from collections.abc import Sequence
from typing import Any

import numpy as np

from tessera import _core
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


def zarr_location(value: Any) -> str | None:
    """Return where an array of zarr-python is stored, or None for any other object."""
    where = getattr(_unwrapped(value), "store_path", None)
    if where is None:
        return None
    root = getattr(where.store, "root", None)
    return str(where) if root is None else os.path.realpath(os.path.join(root, where.path))


def _place(value: Any) -> tuple[str | None, Any]:
    """Return the file or store that holds the elements of `value`, and their name in it."""
    library = type(value).__module__.partition(".")[0]
    if (location := zarr_location(value)) is not None:
        return location, None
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


def reads_any(arrays: Sequence[Any], targets: Sequence[Any]) -> bool:
    """Whether computing `arrays` may read elements of one of the targets."""
    from tessera._kernels import Keeper

    lenders = _core.lenders(current(), tuple(arrays))
    objects = [x for one in lenders for x in (one.objects if isinstance(one, Keeper) else [one])]
    sources = [_unwrapped(x) for x in objects if hasattr(x, "shape")]
    places = set(map(_place, sources))
    memory = [source for source in sources if isinstance(source, np.ndarray)]
    for target in map(_unwrapped, targets):
        path, name = _place(target)
        if (path, name) in places:
            return True
        if path and any(_core.store_is_source(x, os.fsencode(path)) for x in arrays):
            return True
        if isinstance(target, np.ndarray) and any(np.may_share_memory(x, target) for x in memory):
            return True
    return False
