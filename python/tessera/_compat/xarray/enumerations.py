# SPDX-License-Identifier: Apache-2.0
"""Carries the labels of an enumeration to xarray's engines, which look for them in the dtype.

The dtypes of Tessera's arrays have no metadata otherwise.
"""

from typing import Any

import numpy as np

import tessera.array  # noqa: F401 - before its modules
from tessera import _core
from tessera._graph.collections import is_expression
from tessera.array._classes.array import Array


class _Labelled(Array):
    __slots__ = ("labelled_dtype",)

    @property
    def dtype(self) -> np.dtype[Any]:
        own = super().dtype
        labelled = getattr(self, "labelled_dtype", own)
        return labelled if labelled == own else own


def with_labels(x: Any, dtype: Any) -> Any:
    """Return `x` with the labels of `dtype`, if that is a named enumeration of its integers."""
    if "enum_name" not in (getattr(dtype, "metadata", None) or ()) or not is_expression(x):
        return x
    labelled: Any = _core.backed(_Labelled, None)
    _core.replace(labelled, x.copy())
    labelled.labelled_dtype = dtype
    return labelled
