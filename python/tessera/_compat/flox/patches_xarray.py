# SPDX-License-Identifier: Apache-2.0
"""flox 0.9 reduces times as floats that count from the earliest one, which loads and rounds them.

Our times are passed on as exact durations from the epoch instead.
"""

from typing import Any

import numpy as np

from tessera._compat.patches import Function, wraps
from tessera._graph.collections import is_expression


def _is_of_times(array: Any) -> bool:
    is_ours = is_expression(array)
    return is_ours and array.dtype.kind in "mM"


@wraps("flox.xarray:_datetime_nanmin", optional=True)
def _origin(usual: Function, /, array: Any) -> Any:
    return np.zeros((), array.dtype)[()] if _is_of_times(array) else usual(array)


@wraps("flox.xarray:datetime_to_numeric", optional=True)
def _since(usual: Function, /, array: Any, offset: Any = None, *args: Any, **more: Any) -> Any:
    return array - offset if _is_of_times(array) else usual(array, offset, *args, **more)
