# SPDX-License-Identifier: Apache-2.0
"""Element-wise functions of data frames, which in Dask keep their index and align by it."""

import sys
from collections.abc import Sequence
from typing import Any

import numpy as np

from tessera import _core


def _is_lazy_frame(x: Any) -> bool:
    return hasattr(type(x), "_elemwise") and hasattr(type(x), "to_dask_array")


def apply_to_frames(name: str, args: Sequence[Any], options: dict[str, Any]) -> Any:
    """Return the result of an element-wise function, or NotImplemented if it works on arrays."""
    if (pandas := sys.modules.get("pandas")) is None:
        return NotImplemented
    function = getattr(np, name.removeprefix("Array."))
    frame = next(filter(_is_lazy_frame, args), None)
    if frame is not None and isinstance(function, np.ufunc):
        return function(*args, **options)
    if any(isinstance(x, _core.Array) for x in (*args, *options.values())):
        return NotImplemented
    if frame is not None:
        return frame._elemwise(function, *args, **options)
    has_index = any(isinstance(x, (pandas.DataFrame, pandas.Series, pandas.Index)) for x in args)
    return function(*args, **options) if has_index else NotImplemented
