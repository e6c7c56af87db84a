# SPDX-License-Identifier: Apache-2.0
"""Renames the variables that a deferred write has added to a NetCDF file, but has failed to fill.

They read as fill values, so under their own names they would look complete. NetCDF cannot delete a
variable. A variable that the file had before keeps its name and its values.
"""

from __future__ import annotations

import itertools
import os
from collections.abc import Sequence

from tessera._compat.xarray.internals.engines import FileVariable
from tessera._compat.xarray.saving import INCOMPLETE, SavedFile
from tessera.array._ops.io.entry import Entry, NativeDataset


def _is_absent(dataset: NativeDataset, variable: FileVariable) -> bool:
    """Whether a file is known to lack the variable."""
    parts = [part for part in variable.path_in_file.split("/") if part]
    try:
        return any(x not in Entry(dataset, "/".join(parts[:i])) for i, x in enumerate(parts))
    except (OSError, ValueError):
        return False


def _free_name(variable: FileVariable) -> str:
    stem, taken = f"{variable.name}{INCOMPLETE}", variable.names_in_group()
    names = itertools.chain([stem], (f"{stem}_{number}" for number in itertools.count(2)))
    return next(name for name in names if name not in taken)


class Incomplete:
    """The unfilled variables of a deferred write. Create it before their definition is published."""

    def __init__(self, file: SavedFile, variables: Sequence[FileVariable]) -> None:
        if file.changes is not None and os.path.exists(file.draft.path):
            before = NativeDataset(file.draft.path, None)
            variables = [one for one in variables if _is_absent(before, one)]
        self.file, self._unfilled = file, variables
        self._names: dict[FileVariable, str] = {}  # in the published file

    def restore(self) -> None:
        """Give the variables their own names in the current draft, which is about to be filled."""
        self.file.draft.observe(self._record)
        for variable, name in self._names.items():
            variable.rename(name, variable.name)

    def _rename(self) -> dict[FileVariable, str]:
        names = {}
        with self.file.transaction():
            for variable in self._unfilled:
                names[variable] = _free_name(variable)
                variable.rename(variable.name, names[variable])
        return names

    def _record(self, error: BaseException | None) -> None:
        if error is None:
            self._unfilled, self._names = (), {}
            return
        try:
            if self._unfilled and not self._names:
                self._names = self._rename()
        except Exception as failure:  # which must not hide the failure of the write
            names = [one.name for one in self._unfilled]
            error.add_note(f"The variables {names} have no values, but keep their names: {failure}")
        for variable, name in self._names.items():
            error.add_note(
                f"The variable {variable.name!r} has been renamed to {name!r} in the file."
            )
