# SPDX-License-Identifier: Apache-2.0
"""The operators of an array."""

from __future__ import annotations

import functools
import numbers
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

import numpy as np

from tessera import _core
from tessera._graph.collections import has_grid
from tessera._graph.task_graph import Deferred
from tessera._util import hooks
from tessera.array._base import errstate, shortcuts
from tessera.array._base.adapt import CORRECTABLE, MASKS, need_of
from tessera.array._base.dtypes import is_encoded
from tessera.array._classes.dispatch import dispatch, dispatching
from tessera.array._classes.float_errors import obeyed
from tessera.array._classes.protocol import has_own_way
from tessera.array._functions.origins import arrays_in, bare, replayable
from tessera.array._ops import convert
from tessera.array._ops.elementwise.large_integers import fitted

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
# numpy.ma has operators of its own for these, which differ from the ufuncs.
OF_MASKED_ARRAYS = ("add", "subtract", "multiply", "divide", "floor_divide", "power")
SIGNS = {"neg": "negative", "pos": "positive", "abs": "abs", "invert": "bitwise_invert"}


def _converted(x: Array, other: Any, compares: bool) -> Any:
    """Convert an operand that NumPy takes but `is_operand` does not, or return NotImplemented.

    If the operator `compares` for equality, any object is an operand. Otherwise Python would
    compare the identities, and return a single bool.
    """
    if hasattr(type(other), "__array_ufunc__") or hasattr(other, "__array_priority__"):
        return NotImplemented
    if isinstance(other, Deferred) or hasattr(type(other), "__dask_graph__"):
        return NotImplemented
    if isinstance(other, (str, bytes)):
        is_taken = is_encoded(x.dtype)
    else:
        is_sequence = hasattr(other, "__len__") and hasattr(other, "__getitem__")
        is_taken = isinstance(other, numbers.Number) or (is_sequence and not hasattr(other, "keys"))
    return convert.asarray(other) if is_taken or compares else NotImplemented


def _is_no_element(x: Array, other: Any) -> bool:
    """Whether `other` is an object such as None, which no number or string is equal to."""
    kind: Any = type(other)
    is_by_identity = other is None or kind.__eq__ is object.__eq__  # None may have its own method
    is_plain = is_by_identity and not hasattr(kind, "__len__")
    return is_plain and x.dtype.kind in "biufcSU" and not hasattr(kind, "__array__")


def _are_unlike(x: Array, other: Any) -> bool:
    """Whether two operands are of kinds that NumPy's operators call unequal, as dates and floats."""
    kinds = {x.dtype.kind, convert.asarray(other, copy=None).dtype.kind}
    return len(kinds) == 2 and "V" not in kinds and not kinds.isdisjoint("mMSU")


def _unequal(name: str, *operands: Any) -> Array:
    """The result of == or != if no elements are equal. It has the operands' shape and masks."""
    never: Any = False
    for x in operands:
        never = (x != x) & never
    made: Array = ~never if name == "not_equal" else never
    return made


def _squares_truths(x: Array, exponent: Any) -> bool:
    """NumPy computes `x ** 2` by `square`, which converts bool to int8 and not to int64."""
    return type(exponent) is int and exponent == 2 and x.dtype == bool


def _with_masks(name: str, *operands: Any) -> Any:
    return hooks.masked_operator(name, *operands)


def _is_constant(name: str, operands: tuple[Any, ...]) -> bool:
    """Whether the engine knows a comparison beforehand, since an integer is beyond the dtype."""
    x, number = operands if isinstance(operands[0], _core.Array) else operands[::-1]
    if name not in COMPARISONS.values() or type(number) is not int or x.dtype.kind not in "iu":
        return False
    return not np.iinfo(x.dtype).min <= number <= np.iinfo(x.dtype).max


def _as_operator(function: Callable[..., Array]) -> Callable[..., Array]:
    """Return `function`, which a compute repeats as an operator if it finds an undeclared mask."""
    replay = functools.partial(_with_masks, name := function.__name__)

    @functools.wraps(function)
    def call(*operands: Any) -> Any:
        if need_of(operands) != CORRECTABLE:
            return function(*operands)
        are_fixed = all(isinstance(x, (_core.Array, numbers.Number)) for x in operands)
        given = operands if are_fixed else fitted(name, *operands)  # which converts NumPy's arrays
        made = function(*bare(given))
        if _is_constant(name, operands):  # only a function that runs can show its mask
            made = made | _unequal("equal", *bare(arrays_in(operands)))
        return replayable(made, replay, given)

    return call


def _binary(function: Callable[..., Array], swapped: bool) -> Callable[[Array, Any], Array]:
    name = function.__name__
    compares = name in ("equal", "not_equal")
    is_recorded = name in OF_MASKED_ARRAYS or name in COMPARISONS.values()
    recording = _as_operator(function) if is_recorded else function

    def run(operands: Any, options: dict[str, Any]) -> Any:
        if (need := need_of(operands)) == MASKS:
            return _with_masks(name, *operands)
        return dispatch(name, recording if need == CORRECTABLE else function, operands, options)

    def operate(self: Array, other: Any, modulus: Any = None, /) -> Any:
        if modulus is not None:  # of pow() with three arguments
            return NotImplemented
        if self._backing is not None and has_grid(self):
            if has_own_way(other, self):
                return NotImplemented
        elif not convert.is_operand(other):
            if compares and _is_no_element(self, other) and not has_own_way(other, self):
                return _unequal(name, self)
            if (other := _converted(self, other, compares)) is NotImplemented:
                return NotImplemented
        elif name == "power" and not swapped and _squares_truths(self, other):
            self = self.astype("int8")
        operands = (other, self) if swapped else (self, other)
        try:
            if errstate.changed() is not None:
                return obeyed(name, run, operands, {})
            return run(operands, {})
        except TypeError:
            if not compares or not _are_unlike(self, other):
                raise
        return _unequal(name, self, convert.asarray(other))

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
