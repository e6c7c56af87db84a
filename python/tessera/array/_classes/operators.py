# SPDX-License-Identifier: Apache-2.0
"""The operators of an array."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Any

import numpy as np

from tessera import _core
from tessera._graph.collections import has_grid
from tessera._util import hooks
from tessera.array._base import shortcuts
from tessera.array._base.adapt import MASKS, dispatch, dispatching, need_of
from tessera.array._base.dtypes import is_encoded
from tessera.array._classes.protocol import has_own_way
from tessera.array._ops import convert
from tessera.array._ops.manipulation import shape as _shape

if TYPE_CHECKING:
    from tessera.array._classes.array import Array

# Python's operators, by the operations that they are.
OPERATORS = {
    "add": "add",
    "sub": "subtract",
    "mul": "multiply",
    "truediv": "divide",
    "floordiv": "floor_divide",
    "mod": "remainder",
    "pow": "power",
    "and": "bitwise_and",
    "or": "bitwise_or",
    "xor": "bitwise_xor",
    "lshift": "bitwise_left_shift",
    "rshift": "bitwise_right_shift",
    "matmul": "matmul",
}
COMPARISONS = {
    "eq": "equal",
    "ne": "not_equal",
    "lt": "less",
    "le": "less_equal",
    "gt": "greater",
    "ge": "greater_equal",
}
SIGNS = {"neg": "negative", "pos": "positive", "abs": "abs", "invert": "bitwise_invert"}


def _are_unlike(x: Array, other: Any) -> bool:
    """Whether two operands are of kinds that NumPy's operators call unequal, as dates and floats."""
    kinds = {x.dtype.kind, convert.asarray(other, copy=None).dtype.kind}
    return len(kinds) == 2 and "V" not in kinds and not kinds.isdisjoint("mMSU")


def _binary(function: Callable[..., Array], swapped: bool) -> Callable[[Array, Any], Array]:
    name = function.__name__

    def operate(self: Array, other: Any, modulus: Any = None, /) -> Any:
        if modulus is not None:  # of pow() with three arguments
            return NotImplemented
        if self._backing is not None and has_grid(self):
            if has_own_way(other, self):
                return NotImplemented
        elif not convert.is_operand(other):
            other = convert.unusual_operand(other, is_encoded(self.dtype))
            if other is NotImplemented:
                return NotImplemented
        operands = (other, self) if swapped else (self, other)
        if (need := need_of(operands)) == MASKS:
            return hooks.masked.operate(name, *operands)
        try:
            return dispatch(name, function, operands, {}) if need else function(*operands)
        except TypeError:
            if name not in ("equal", "not_equal") or not _are_unlike(self, other):
                raise
        shape = np.broadcast_shapes(self.shape, np.shape(other))
        return _shape.broadcast_to(name == "not_equal", shape)

    return operate


def add_operators(owner: type, functions: dict[str, Callable[..., Array]]) -> None:
    """Give a class the operators for which there are functions, and shortcuts for its indexing."""

    def add(operator: str, name: str, method: Any, swapped: bool = False) -> None:
        method.__name__, method.__module__ = f"__{operator}__", owner.__module__
        method.__qualname__ = f"{owner.__qualname__}.{method.__name__}"
        setattr(owner, method.__name__, _core.Operator(shortcuts.BY_NAME, name, method, swapped))

    add("getitem", "slice", vars(owner)["__getitem__"])
    add("setitem", "assign", vars(owner)["__setitem__"])
    for operator, name in (OPERATORS | COMPARISONS).items():
        if name in functions:
            add(operator, name, _binary(functions[name], swapped=False))
        if name in functions and operator in OPERATORS:
            add(f"r{operator}", name, _binary(functions[name], swapped=True), swapped=True)
    for operator, name in SIGNS.items():
        if name in functions:
            setattr(owner, f"__{operator}__", dispatching(name, functions[name]))
