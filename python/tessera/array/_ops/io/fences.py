# SPDX-License-Identifier: Apache-2.0
"""Keeps the Python tasks of a write that has ended from changing an array of zarr-python.

The chunks of an array in a directory pass through a fence (engine/storage/backend/fence.h), as those
of the engine do. Other stores have only the marker, which a task looks for before it writes.
"""

import os
from typing import Any

from tessera import _core
from tessera._util.locations import plain_directory
from tessera.array._ops.io.file_systems import class_of


def _directory_of(target: Any) -> bytes:
    return os.fsencode(str(plain_directory(target)))


class Fence:
    """An open fence in the directory of an array."""

    def __init__(self, target: Any) -> None:
        self._directory, self._number = _directory_of(target), int(os.urandom(8).hex(), 16) | 1
        _core.fence_set(self._directory, self._number, True)

    @classmethod
    def of(cls, target: Any) -> Fence | None:
        """Open a fence for the array, if its store can have one."""
        return cls(target) if class_of(target.store) == ("zarr", "LocalStore") else None

    def around(self, target: Any) -> Any:
        """Return this process's copy of the array, with a store that writes through the fence."""
        from tessera.array._ops.io.zarr_stores import FencedStore

        old = target._async_array
        place = type(old.store_path)(FencedStore(str(plain_directory(target)), self._number))
        return type(target)(type(old)(old.metadata, place, old.config))

    def close(self) -> None:
        _core.fence_set(self._directory, self._number, False)
