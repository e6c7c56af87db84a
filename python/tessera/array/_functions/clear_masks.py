# SPDX-License-Identifier: Apache-2.0
"""Functions that return masked arrays in which nothing is masked, and have not declared them.

netCDF4 returns such arrays for every variable without gaps. They still differ from plain ones:
numpy.ma masks a quotient or a logarithm that is invalid, and has dtypes of its own. A compute
therefore gives the result a mask that hides nothing. The function keeps its plain declaration, so
no mask passes through the engine, and a chunk with a masked element leads to a second correction.
"""

import enum
from typing import Any, NamedTuple

import numpy as np

from tessera._runtime.errors import UndeclaredMaskError
from tessera.array._base.chunk_types import is_masked_array
from tessera.array._base.dtypes import DtypeCheck
from tessera.array._base.mask_flags import fill_bytes, undeclared_mask


class Chunks(enum.Enum):
    """What a compute has learned about the chunks of a result that is declared as plain."""

    PLAIN = enum.auto()  # an assumption was wrong, so none is made again
    ASSUMED = enum.auto()  # they are probably masked arrays, which the first one has to confirm
    MASKED = enum.auto()


class Knowledge(NamedTuple):
    """The class of those chunks, which is None at first, and their fill value."""

    chunks: Chunks | None = None
    fill_value: Any = None


class MaskCheck(DtypeCheck):
    """Also compares the class of the chunks with what the compute takes it for."""

    def __init__(self, dtypes: DtypeCheck, known: Knowledge) -> None:
        vars(self).update(vars(dtypes))
        self._chunks, self._fill_value = known

    def _misfit(self, chunk: Any) -> UndeclaredMaskError | None:
        """A chunk with masked elements is left to the task, which always refuses it."""
        is_assumed = self._chunks is Chunks.ASSUMED
        if not is_masked_array(chunk):
            if not is_assumed:
                return None
            error = UndeclaredMaskError("a function on chunks dropped a mask that was not declared")
            error.is_absent = True
            return error
        if chunk.dtype.names or np.ma.is_masked(chunk):
            return None
        error = undeclared_mask(chunk, self.dtype)
        error.is_clear = not chunk.hardmask
        fills = {fill_bytes(one, self.dtype) for one in (error.fill_value, self._fill_value)}
        if is_assumed and error.is_clear and len(fills) == 1:
            self._chunks = Chunks.MASKED
            return None
        return error

    def check_translation(self) -> None:
        self._check_class(None)

    def check(self, chunk: Any) -> None:
        super().check(chunk)
        self._check_class(chunk)

    def _check_class(self, chunk: Any) -> None:
        if self._chunks is not Chunks.MASKED and (error := self._misfit(chunk)) is not None:
            error.part, error.is_mixed = self.part, False
            raise error
