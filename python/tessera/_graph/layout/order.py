# SPDX-License-Identifier: Apache-2.0
"""The argument `order`.

An expression has no memory layout. A handle that was made with order="F" remembers that: it
computes to a Fortran-contiguous NumPy array, and the orders "A" and "K" read it in that order.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import numpy as np

from tessera import _core
from tessera._graph.task_graph import Deferred

if TYPE_CHECKING:
    from tessera.array._classes.array import Array


def _checked(function: str, order: Any) -> str | None:
    if order is not None and str(order).upper() not in ("C", "F", "A", "K"):
        raise ValueError(f"{function}: order must be 'C', 'F', 'A' or 'K', not {order!r}")
    return None if order is None else str(order).upper()


def is_fortran(value: Any) -> bool:
    """Whether `value` is an array that was made with order="F"."""
    return isinstance(value, _core.Array) and value._is_fortran


def ordered(function: str, made: Array, order: Any, like: Any = None) -> Array:
    """Return `made` with the layout `order`. "A", "K" and None keep the layout of `like`."""
    letter = _checked(function, order)
    by_columns = letter == "F" or (letter != "C" and is_fortran(like))
    if by_columns != made._is_fortran:
        made = _core.alias(made) if made._backing is None else made.copy()
        made._is_fortran = by_columns
    return made


def reads_by_columns(function: str, x: Array, order: Any) -> bool:
    """Whether `order` reads the elements of `x` in Fortran's order."""
    letter = _checked(function, order)
    if letter in ("A", "K") and not x._is_fortran and sum(size > 1 for size in x.shape) > 1:
        raise ValueError(
            f"{function}: order={order!r} needs a memory layout, which this array lacks; pass 'C' or 'F'"
        )
    return letter == "F" or (letter in ("A", "K") and x._is_fortran)


def in_order_of(value: Any) -> Any:
    """Return what computes to `value` in its layout."""
    return Deferred(np.transpose, value.T) if is_fortran(value) and value.ndim > 1 else value
