# SPDX-License-Identifier: Apache-2.0
"""Python's operators, which the interpreter identifies by the functions of the module `operator`."""

import ast
import operator
from collections.abc import Callable
from typing import Any

Operator = Callable[..., Any]


def is_in(item: object, container: Any) -> bool:
    """Return `item in container`."""
    return item in container


def is_not_in(item: object, container: Any) -> bool:
    """Return `item not in container`."""
    return item not in container


BY_SYNTAX: dict[type[ast.AST], Operator] = {
    ast.Add: operator.add,
    ast.Sub: operator.sub,
    ast.Mult: operator.mul,
    ast.Div: operator.truediv,
    ast.FloorDiv: operator.floordiv,
    ast.Mod: operator.mod,
    ast.Pow: operator.pow,
    ast.MatMult: operator.matmul,
    ast.LShift: operator.lshift,
    ast.RShift: operator.rshift,
    ast.BitAnd: operator.and_,
    ast.BitOr: operator.or_,
    ast.BitXor: operator.xor,
    ast.USub: operator.neg,
    ast.UAdd: operator.pos,
    ast.Invert: operator.invert,
    ast.Eq: operator.eq,
    ast.NotEq: operator.ne,
    ast.Lt: operator.lt,
    ast.LtE: operator.le,
    ast.Gt: operator.gt,
    ast.GtE: operator.ge,
    ast.Is: operator.is_,
    ast.IsNot: operator.is_not,
    ast.In: is_in,
    ast.NotIn: is_not_in,
}
IN_PLACE: dict[Operator, Operator] = {
    operator.add: operator.iadd,
    operator.sub: operator.isub,
    operator.mul: operator.imul,
    operator.truediv: operator.itruediv,
    operator.floordiv: operator.ifloordiv,
    operator.mod: operator.imod,
    operator.pow: operator.ipow,
    operator.matmul: operator.imatmul,
    operator.lshift: operator.ilshift,
    operator.rshift: operator.irshift,
    operator.and_: operator.iand,
    operator.or_: operator.ior,
    operator.xor: operator.ixor,
}
OUT_OF_PLACE = {in_place: plain for plain, in_place in IN_PLACE.items()}

COMPARISONS = (operator.eq, operator.ne, operator.lt, operator.le, operator.gt, operator.ge)
IDENTITY_TESTS = (operator.is_, operator.is_not)
MEMBERSHIP_TESTS = (is_in, is_not_in)
SUBSCRIPTS = (operator.getitem, operator.setitem, operator.delitem)
