# SPDX-License-Identifier: Apache-2.0
"""Renames the variables that a failed write leaves in a NetCDF file.

Their unwritten parts read as fill values, so under their own names they would look complete. NetCDF
cannot delete a variable.
"""

from __future__ import annotations

import itertools
from collections.abc import Sequence
from typing import Any

SUFFIX = "_incomplete"


def close_file(datastore: Any) -> None:
    """Before 2026, xarray closes a NetCDF-4 file without the lock that its C library needs."""
    if hasattr(datastore, "autoclose"):
        with datastore.lock:
            datastore.close(needs_lock=False)
    else:
        datastore.close()


def _rename(datastore: Any, old: str, new: str) -> None:
    group = datastore.ds
    with datastore.lock:
        if hasattr(group, "renameVariable"):  # netCDF4
            group.renameVariable(old, new)
        elif hasattr(group, "_h5group"):  # h5netcdf
            group._h5group.move(old, new)
        else:  # SciPy
            group.variables[new] = group.variables.pop(old)
    close_file(datastore)  # the library may remember the old name


def _free_name(target: Any) -> str:
    stem, taken = f"{target.variable_name}{SUFFIX}", target.datastore.ds.variables
    names = itertools.chain([stem], (f"{stem}_{number}" for number in itertools.count(2)))
    return next(name for name in names if name not in taken)


class Incomplete:
    """The names of the variables of one write, which may fail and be repeated."""

    def __init__(self, targets: Sequence[Any]) -> None:
        self._targets = targets
        self._names: dict[int, str | None] = {}  # None if renaming has failed

    def mark(self, error: BaseException) -> None:
        """Rename the variables unless that has been done, and say so in a note of `error`."""
        for index, target in enumerate(self._targets):
            if index in self._names:
                continue
            self._names[index], old = None, target.variable_name
            try:
                new = _free_name(target)
                _rename(target.datastore, old, new)
            except Exception as failure:  # which must not hide the failure of the write
                error.add_note(f"The variable {old!r} is incomplete, and keeps its name: {failure}")
            else:
                self._names[index] = new
                error.add_note(f"The variable {old!r} has been renamed to {new!r} in the file.")

    def restore(self) -> None:
        """Give the variables their own names again."""
        for index, name in list(self._names.items()):
            if name is not None:
                _rename(self._targets[index].datastore, name, self._targets[index].variable_name)
            del self._names[index]
