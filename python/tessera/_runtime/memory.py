# SPDX-License-Identifier: Apache-2.0
"""Lets large NumPy arrays reuse the memory of those that were just freed (core/py_result.c)."""

import contextvars
import math
import os
import sys
from collections.abc import Callable
from typing import Any

from tessera import _core

REUSED_BYTES_MIN = 2**22  # as in the extension


def is_reused(*, is_small: bool = False) -> bool:
    """Whether this process may briefly keep memory that it does not need."""
    has_room = is_small or "_TESSERA_STRICT_MEMORY" not in os.environ  # see worker/daemon/start.c
    return has_room and os.environ.get("TESSERA_REUSE_RESULTS") != "0"


def reusing[T](function: Callable[..., T], *args: Any) -> T:
    """Call `function`. The arrays that it creates reuse memory, if NumPy has been imported."""
    make: Any = getattr(sys.modules.get("numpy"), "empty", None)
    api = getattr(getattr(make, "__self__", None), "_ARRAY_API", None)
    if api is None or not is_reused():
        return function(*args)
    result: T = _core.call_reusing_memory(api, function, args)
    return result


def is_own(array: Any) -> bool:
    """Whether an array that owns its memory has pages from the allocator of `reusing`."""
    make: Any = sys.modules["numpy"].empty
    is_large = array.nbytes >= REUSED_BYTES_MIN
    return bool(is_large and make.__self__.get_handler_name(array) == "tessera")


def empty(shape: tuple[int, ...], dtype: Any) -> Any:
    """Like `numpy.empty`, for a result."""
    import numpy as np

    if math.prod(shape) * dtype.itemsize < REUSED_BYTES_MIN:
        return np.empty(shape, dtype)
    return contextvars.Context().run(reusing, np.empty, shape, dtype)
