# SPDX-License-Identifier: Apache-2.0
"""A variable that has its metadata, but whose elements must not be read."""

from typing import Any

import numpy as np
from xarray.backends import BackendArray
from xarray.core import indexing


class _Refused(BackendArray):  # type: ignore[misc]
    def __init__(self, shape: tuple[int, ...], dtype: Any, reason: str) -> None:
        self.shape, self.dtype, self.reason = shape, np.dtype(dtype), reason

    def __getitem__(self, key: Any) -> Any:
        raise ValueError(self.reason)


def refused(shape: tuple[int, ...], dtype: Any, reason: str) -> Any:
    """Return lazy data for a variable, which raises ValueError when it is read."""
    return indexing.LazilyIndexedArray(_Refused(shape, dtype, reason))
