# SPDX-License-Identifier: Apache-2.0
"""Python's built-in functions, and the questions that NumPy answers about types."""

from __future__ import annotations

import abc
import builtins
import functools
import inspect
import itertools
import operator
import types
from typing import TYPE_CHECKING, Any

import numpy as np

from tessera.array._translate import nodes
from tessera.array._translate.arithmetic import BOOL, INT64, cast, mapped
from tessera.array._translate.callables import Bound, Closure, Raised
from tessera.array._translate.declined import Declined, require
from tessera.array._translate.environment import MISSING, is_trusted
from tessera.array._translate.nodes import Node
from tessera.array._translate.operators import (
    BY_SYNTAX,
    MEMBERSHIP_TESTS,
    Operator,
)
from tessera.array._translate.registry import Intrinsic, Rule, add, rule, rule_family
from tessera.array._translate.rules.reductions import count_of
from tessera.array._translate.syntax import Context
from tessera.array._translate.values import (
    Form,
    Opaque,
    Symbolic,
    Tracer,
    Unknown,
    Value,
    concrete,
    is_concrete,
    node_of,
)

if TYPE_CHECKING:
    from tessera.array._translate.interpreter import Interpreter

NUMBER_TYPES: dict[str, type] = {"b": bool, "i": int, "u": int, "f": float, "c": complex}
interpreting = functools.partial(rule, folds=False, takes_interpreter=True)


def class_of(value: Value) -> type:
    """Return the type of the object that a value stands for."""
    if type(value) is Tracer:
        kinds: dict[Form, type] = {Form.ARRAY: np.ndarray, Form.SCALAR: value.dtype.type}
        return kinds.get(value.form) or NUMBER_TYPES[value.dtype.kind]
    if type(value) is Opaque:
        return type(value.target)
    if type(value) is Closure:
        return type(class_of)
    return type(concrete(value) if isinstance(value, Symbolic) else value)


def has_identity(left: Value, right: Value) -> bool:
    """Whether `is` gives for two values what it gives for the real objects."""
    for one, other in ((left, right), (right, left)):
        is_scalar = type(one) is Tracer and one.form is not Form.ARRAY and one.dtype == BOOL
        if type(one) is Unknown or ((is_scalar or type(one) is Bound) and other is not None):
            return False
    return True


def _classes(given: Any) -> tuple[type, ...]:
    """Return classes whose tests for instances run no code of the user."""
    found = given.target if type(given) is Opaque else given
    if type(found) in (tuple, types.UnionType):
        return tuple(one for part in getattr(found, "__args__", found) for one in _classes(part))
    tests = {"__instancecheck__", "__subclasscheck__"}
    metaclasses = inspect.getmro(type(found))[:-2]
    if isinstance(found, type) and not any(tests & set(vars(x)) for x in metaclasses):
        return (found,)
    has_hook = any("__subclasshook__" in vars(x) for x in getattr(found, "__mro__", ())[:-1])
    is_standard = str(getattr(found, "__module__", "")).startswith("collections") or is_trusted(
        found
    )
    is_plain = type(found) is abc.ABCMeta and not has_hook
    require(
        is_plain or (is_standard and isinstance(found, type)), "tests for a class with a metaclass"
    )
    return (found,)


@rule("builtins", folds=False)
def _isinstance(value: Value, kinds: Value, /) -> bool:
    return issubclass(class_of(value), _classes(kinds))


@rule("builtins", folds=False)
def _issubclass(kind: Value, kinds: Value, /) -> bool:
    return issubclass(_classes(kind)[0], _classes(kinds))


@interpreting("builtins")
def _type(interpreter: Interpreter, value: Value, /) -> Any:
    return interpreter.environment.value(class_of(value))


@rule("builtins", folds=False)
def _callable(value: Value, /) -> bool:
    is_function = isinstance(value, (Closure, Bound, Intrinsic))
    return is_function or any("__call__" in vars(kind) for kind in class_of(value).__mro__)


@interpreting("builtins")
def _getattr(interpreter: Interpreter, owner: Any, name: str, default: Any = MISSING, /) -> Any:
    try:
        return interpreter.attribute(owner, name)
    except Raised as raised:
        if default is MISSING or not isinstance(raised.error, AttributeError):
            raise
        return default


@interpreting("builtins")
def _hasattr(interpreter: Interpreter, owner: Any, name: str, /) -> bool:
    if type(owner) is not Opaque:
        return (
            hasattr(class_of(owner), name)
            if type(owner) is Tracer
            else hasattr(concrete(owner), name)
        )
    return _getattr(interpreter, owner, name, absent := object()) is not absent


@rule("builtins")
def _len(value: Any, /) -> Value:
    if type(value) is not Tracer:
        return len(value)
    return value.shape[0] if value.mask is None else Tracer(count_of(value.mask), Form.NUMBER)


@interpreting("builtins")
def _bool(interpreter: Interpreter, value: Value = False, /) -> bool:
    return interpreter.truth(value)


@rule_family("builtins", ("int", "float"))
def _number(name: str, value: Tracer, /) -> Tracer:
    node = node_of(value)
    fits = node.dtype.kind in "biuf" if name == "float" else np.can_cast(node.dtype, INT64)
    require(type(value) is Tracer and fits and node.ndim == 0, f"converts an element to {name}")
    return Tracer(cast(node, name), Form.NUMBER)


@interpreting("builtins")
def _abs(interpreter: Interpreter, value: Value, /) -> Value:
    return interpreter.operate(operator.abs, value)


add("builtins", "slice", Rule(slice, folds=False))


def _of_iterables(
    function: Any, count: int | None, interpreter: Interpreter, /, *args: Any, **options: Any
) -> Any:
    iterables = map(interpreter.items, args[:count])
    return function(*iterables, *(args[count:] if count else ()), **options)


for _module, _names, _count in (
    (builtins, ["tuple", "list", "set", "frozenset", "enumerate", "iter"], 1),
    (builtins, ["zip"], None),
    (itertools, ["chain", "product"], None),
):
    for _name in _names:
        _function = functools.partial(_of_iterables, getattr(_module, _name), _count)
        add(_module.__name__, _name, Rule(_function, folds=False, takes_interpreter=True))


@interpreting("builtins")
def _dict(interpreter: Interpreter, pairs: Any = (), /, **more: Any) -> dict[Any, Any]:
    entries: Any = pairs if type(pairs) is dict else interpreter.items(pairs)
    return dict(entries, **more)


@interpreting("builtins")
def _reversed(interpreter: Interpreter, values: Any, /) -> Any:
    return reversed(list(interpreter.items(values)) if type(values) is Tracer else values)


@interpreting("builtins")
def _next(interpreter: Interpreter, values: Any, /, *default: Any) -> Any:
    interpreter.environment.check_own(values)
    return next(values, *default)


@interpreting("builtins")
def _map(interpreter: Interpreter, function: Value, /, *iterables: Value) -> Value:
    return map(
        lambda *args: interpreter.call(function, args, {}), *map(interpreter.items, iterables)
    )


@interpreting("builtins")
def _sorted(
    interpreter: Interpreter, values: Any, /, *, key: Any = None, reverse: bool = False
) -> Any:
    def rank(value: Value) -> Any:
        return concrete(value if key is None else interpreter.call(key, [value], {}))

    if key is None and type(values) in (set, frozenset):  # its order does not matter here
        values = list(values)
    return sorted(interpreter.items(values), key=rank, reverse=reverse)


@interpreting("functools")
def _reduce(interpreter: Interpreter, function: Value, values: Value, /, *first: Value) -> Value:
    return functools.reduce(
        lambda *args: interpreter.call(function, args, {}), interpreter.items(values), *first
    )


@interpreting("builtins")
def _sum(interpreter: Interpreter, values: Value, /, start: Value = 0) -> Any:
    terms = list(interpreter.items(values))
    if is_concrete((terms, start)):
        return interpreter.fold(sum, [terms, start], {})
    return functools.reduce(functools.partial(interpreter.operate, operator.add), terms, start)


@rule_family("builtins", ("any", "all"), folds=False, takes_interpreter=True)
def _truths(name: str, interpreter: Interpreter, values: Value, /) -> bool:
    return (any if name == "any" else all)(map(interpreter.truth, interpreter.items(values)))


@rule_family("builtins", ("min", "max"), takes_interpreter=True)
def _extreme(name: str, interpreter: Interpreter, /, *args: Value) -> Value:
    best, *rest = args if len(args) > 1 else interpreter.items(args[0])
    for value in rest:
        is_better = interpreter.truth(
            interpreter.operate(operator.lt if name == "min" else operator.gt, value, best)
        )
        best = value if is_better else best
    return best


@rule_family("math", ("isnan", "isinf", "isfinite"))
def _classified(name: str, value: Tracer, /) -> Tracer:
    return Tracer(mapped(name, [_number("float", value).elements], BOOL), Form.NUMBER)


def newly(test: str, result: Node, given: Node) -> Tracer:
    """Return whether a result is NaN or infinite although the argument is not."""
    found = [mapped(test, [x], BOOL) for x in (result, given)]
    return Tracer(mapped("greater", found), Form.NUMBER)


@rule_family(
    "math",
    (
        "sqrt",
        "exp",
        "expm1",
        "log",
        "log2",
        "log10",
        "log1p",
        "sin",
        "cos",
        "tan",
        "asin",
        "acos",
        "atan",
    ),
    takes_interpreter=True,
)
@rule_family("math", ("sinh", "cosh", "tanh", "fabs"), takes_interpreter=True)
def _mathematical(name: str, interpreter: Interpreter, value: Tracer, /) -> Tracer:
    given = _number("float", value).elements
    result = mapped("abs" if name == "fabs" else name, [given])
    if name in ("exp", "expm1", "sinh", "cosh"):
        if interpreter.truth(newly("isinf", result, given)):
            raise Raised(OverflowError(), "math range error")
    elif name not in ("atan", "tanh", "fabs"):
        faults = [newly(test, result, given).elements for test in ("isnan", "isinf")]
        if interpreter.truth(Tracer(mapped("logical_or", faults))):
            raise Raised(ValueError(), "math domain error")
    return Tracer(result, Form.NUMBER)


@interpreting("math")
def _prod(interpreter: Interpreter, values: Value, /, *, start: Value = 1) -> Value:
    return functools.reduce(
        functools.partial(interpreter.operate, operator.mul), interpreter.items(values), start
    )


def _operator(op: Operator, interpreter: Interpreter, /, *operands: Value) -> Value:
    return interpreter.operate(op, *operands)


_OPERATORS: list[Operator] = [*BY_SYNTAX.values(), operator.abs, operator.getitem]
for _op in _OPERATORS:
    if _op not in MEMBERSHIP_TESTS:
        _function = functools.partial(_operator, _op)
        add("operator", _op.__name__, Rule(_function, folds=False, takes_interpreter=True))
add("functools", "partial", Rule(Bound, folds=False))


@interpreting("ndarray", "__array_namespace__")
def _namespace(interpreter: Interpreter, _: Tracer, /) -> Any:
    return interpreter.environment.value(np)


@rule("typing", folds=False)
def _cast(_: Value, value: Value, /) -> Value:
    return value


@rule("numpy", folds=False)
def _errstate(**modes: Value) -> Context:
    is_quiet = set(modes.values()) <= {"ignore", "warn", None}
    require(is_quiet, "asks for exceptions at floating-point errors")
    return Context()


@rule("warnings", folds=False)
def _catch_warnings(*, action: Value = None, category: Value = None) -> Context:
    require(action in (None, "ignore"), "changes the filters of warnings")
    return Context(keeps_filters=True)


@interpreting("warnings", ("simplefilter", "filterwarnings"))
def _filter(interpreter: Interpreter, /, action: str, *_: Value, **__: Value) -> None:
    is_local = any(context.keeps_filters for context in interpreter.contexts)
    require(action == "ignore" and is_local, "changes the filters of warnings")


@rule_family("warnings", "warn", folds=False)
@rule_family("builtins", ("print", "open", "input"), folds=False)
def _effect(name: str, /, *_: Value, **__: Value) -> None:
    raise Declined(f"has a side effect: it calls {name}")


def sample_of(value: Any) -> Any:
    """Return an object of the type and dtype that a value stands for, with at most one element."""
    if type(value) is not Tracer:
        return (
            type(value)(map(sample_of, value)) if type(value) in (list, tuple) else concrete(value)
        )
    return concrete(Tracer(nodes.full((1,) * value.ndim, 1, value.dtype), value.form))


@rule_family(
    "numpy",
    ("result_type", "can_cast", "iscomplexobj", "isrealobj", "isscalar", "iterable", "ndim"),
    takes_interpreter=True,
)
@rule_family("numpy.ma", ("isMaskedArray", "isMA", "isarray", "is_masked"), takes_interpreter=True)
def _about_types(name: str, interpreter: Interpreter, /, *args: Value, **options: Value) -> Any:
    function = getattr(np, name, None) or getattr(np.ma, name)
    return interpreter.environment.value(function(*map(sample_of, args), **concrete(options)))
