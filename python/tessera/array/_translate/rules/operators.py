# SPDX-License-Identifier: Apache-2.0
"""Python's operators, where an operand is an array or has been computed from one."""

from __future__ import annotations

import operator
from typing import TYPE_CHECKING, Any

import numpy as np

from tessera.array._translate import nodes
from tessera.array._translate.callables import Raised
from tessera.array._translate.declined import require
from tessera.array._translate.operators import (
    COMPARISONS,
    OUT_OF_PLACE,
    Operator,
)
from tessera.array._translate.rules import elementwise, indexing, linear
from tessera.array._translate.rules.builtin import newly, sample_of
from tessera.array._translate.values import NUMBERS, Form, Tracer, Value, is_concrete

if TYPE_CHECKING:
    from tessera.array._translate.interpreter import Interpreter

UFUNCS: dict[Operator, np.ufunc] = {
    operator.add: np.add,
    operator.sub: np.subtract,
    operator.mul: np.multiply,
    operator.truediv: np.divide,
    operator.floordiv: np.floor_divide,
    operator.mod: np.remainder,
    operator.pow: np.power,
    operator.abs: np.absolute,
    operator.lshift: np.left_shift,
    operator.rshift: np.right_shift,
    operator.xor: np.bitwise_xor,
    operator.and_: np.bitwise_and,
    operator.or_: np.bitwise_or,
    operator.invert: np.invert,
    operator.neg: np.negative,
    operator.pos: np.positive,
    operator.eq: np.equal,
    operator.ne: np.not_equal,
    operator.lt: np.less,
    operator.le: np.less_equal,
    operator.gt: np.greater,
    operator.ge: np.greater_equal,
}
# On Python's floats, these cannot raise an exception.
HARMLESS = (
    operator.add,
    operator.sub,
    operator.mul,
    operator.neg,
    operator.pos,
    operator.abs,
    *COMPARISONS,
)


def _is_number(value: Value) -> bool:
    return type(value) in NUMBERS or (type(value) is Tracer and value.form is Form.NUMBER)


def _on_numbers(interpreter: Interpreter, op: Operator, operands: tuple[Any, ...]) -> Tracer:
    """Python's integers never overflow, and its floats raise exceptions where NumPy's warn."""
    reason = "computes with Python numbers that depend on the elements"
    kinds, last = set(map(elementwise.kind_of, operands)), operands[-1]
    is_power = op is operator.pow and kinds == {int, float} and type(last) is int and last >= 0
    require(
        kinds <= {int, float} and (op in HARMLESS or op is operator.truediv or is_power), reason
    )
    result = elementwise.call(UFUNCS[op], *operands).elements
    require(result.dtype.kind != "i" or result.bounds != nodes.bounds_of(result.dtype), reason)
    if op is operator.truediv and interpreter.truth(interpreter.operate(operator.eq, last, 0)):
        raise Raised(ZeroDivisionError(), "division by zero")
    if is_power and interpreter.truth(newly("isinf", result, operands[0].elements)):
        raise Raised(OverflowError(), "Numerical result out of range")
    return Tracer(result, Form.NUMBER)


def _power(base: Value, exponent: Value, out: Value) -> Tracer:
    """The operator has shortcuts for some exponents, which may have other dtypes than `power`."""
    if type(base) is Tracer and base.form is Form.ARRAY and type(exponent) in (int, float):
        if exponent == 2 and type(exponent) is int:
            return elementwise.call(np.square, base, out=out)
        if exponent == 0.5 and base.dtype.kind in "fc":
            return elementwise.call(np.sqrt, base, out=out)
    return elementwise.call(np.power, base, exponent, out=out)


def apply_operator(interpreter: Interpreter, op: Operator, *operands: Any) -> Value:
    """Apply an operator of Python to operands of which one is a tracer."""
    first = operands[0]
    if op is operator.getitem:
        item: Value = indexing.getitem(*operands)
        return item
    if op is operator.setitem:
        indexing.setitem(*operands)
        return None
    is_in_place = op in OUT_OF_PLACE
    op = OUT_OF_PLACE.get(op, op)
    out = first if is_in_place and getattr(first, "form", None) is Form.ARRAY else None
    has_array = any(getattr(x, "form", None) is Form.ARRAY for x in operands)
    has_list = any(type(x) in (list, tuple) for x in operands)
    require(
        not has_list or (has_array and not (is_in_place and out is None)),
        "combines a list with a number",
    )
    if out is not None and is_concrete(operands, nodes.FOLDED_SIZE_MAX) and out.ndim:
        return elementwise.written(interpreter.fold(op, operands, {}), out)
    if op is operator.matmul:
        return elementwise.written(linear.matmul(*operands), out)
    if all(map(_is_number, operands)):
        return _on_numbers(interpreter, op, operands)
    if op is not operator.pow:
        return elementwise.call(UFUNCS[op], *operands, out=out)
    result = _power(first, operands[1], out)
    has_same_dtype = (
        out is not None or operator.pow(*map(sample_of, operands)).dtype == result.dtype
    )
    require(has_same_dtype, "takes a power whose dtype is not translated")
    return result
