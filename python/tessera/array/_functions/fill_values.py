# SPDX-License-Identifier: Apache-2.0
"""Functions whose masked chunks have another fill value than was declared.

The fill value of a masked array is fixed before its chunks exist. The array therefore remembers
the result of a function from which it has that value. If a compute uses the value, it compares the
chunks with it, and starts again with theirs.
"""

from typing import Any

import numpy as np

from tessera._runtime.errors import UndeclaredFillError
from tessera.array._base.chunk_types import is_masked_array
from tessera.array._base.dtypes import DtypeCheck
from tessera.array._base.mask_flags import fill_bytes, undeclared_mask

FillSource = tuple[str, int]  # the key of a function, and the number of its result
MIXED: FillSource = "", -1  # the chunks have different fill values


class FillCheck(DtypeCheck):
    """Also compares the fill value of each chunk that has masked elements."""

    is_wanted = False

    def __init__(self, dtypes: DtypeCheck, fill_value: Any) -> None:
        vars(self).update(vars(dtypes))
        self._fill_value, self._is_confirmed = fill_value, False

    def check(self, chunk: Any) -> None:
        super().check(chunk)
        is_masked = is_masked_array(chunk) and chunk is not np.ma.masked and np.ma.is_masked(chunk)
        if not self.is_wanted or not is_masked:
            return
        found = undeclared_mask(chunk, self.dtype).fill_value
        if fill_bytes(found, self.dtype) == fill_bytes(self._fill_value, self.dtype):
            self._is_confirmed = True
            return
        error = UndeclaredFillError(
            f"a function returned a masked chunk with the fill value {chunk.fill_value}; declare "
            "it with meta=numpy.ma.array([], fill_value=...)"
        )
        error.part, error.is_mixed, error.fill_value = self.part, self._is_confirmed, found
        raise error


class FillValues:
    """What one compute has found out about the fill values that it uses."""

    def __init__(self) -> None:
        self._checks: dict[FillSource, FillCheck] = {}
        self._wanted: set[FillSource] = set()
        self._found: dict[FillSource, Any] = {}
        self._mixed: set[FillSource] = set()

    def check_for(self, source: FillSource, dtypes: DtypeCheck, declared: Any) -> FillCheck:
        check = self._checks[source] = FillCheck(dtypes, self._found.get(source, declared))
        check.is_wanted = source in self._wanted and source not in self._mixed
        return check

    def correct(self, source: FillSource, error: UndeclaredFillError) -> None:
        if error.is_mixed or source in self._found:
            self._mixed.add(source)
        self._found[source] = None if source in self._mixed else error.fill_value

    def version_of(self, source: FillSource) -> Any:
        """Return None until the fill value is corrected, and another value after each correction."""
        return (source in self._mixed) if source in self._found else None

    def applied(self, x: Any) -> Any:
        """Return the masked array with its true fill value. From now on, that is checked."""
        source = x._fill_source
        if source in self._checks and source not in self._mixed:
            self._wanted.add(source)
            self._checks[source].is_wanted = True
        if source not in self._found:
            return x
        return x._with_fill(self._found[source], MIXED if source in self._mixed else None)
