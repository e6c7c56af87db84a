# SPDX-License-Identifier: Apache-2.0
"""Element-wise functions. NumPy itself chooses the dtypes, and the operands are cast to those."""

import functools
import operator
from collections.abc import Callable, Sequence
from typing import Any

import numpy as np
from numpy.typing import DTypeLike

from tessera import _core
from tessera.array._ops.elementwise.table import ALIASES
from tessera.array._translate import arithmetic, nodes
from tessera.array._translate.arithmetic import BOOL, EXTREMES, cast, checked, combined, mapped
from tessera.array._translate.declined import Declined, require
from tessera.array._translate.nodes import Node, Shape
from tessera.array._translate.registry import ATTRIBUTES, Rule, add, rule, rule_family
from tessera.array._translate.values import (
    Form,
    Tracer,
    Value,
    array_or_scalar,
    concrete,
    converted,
    each,
    is_concrete,
    mask_of,
    node_of,
)

WEAK = (int, float, complex)
ROUTINES = {"deg2rad", "rad2deg", "fabs", "rint", "float_power", "spacing"}
SYNONYMS = {**ALIASES, "radians": "deg2rad", "degrees": "rad2deg"}
# The engine has NumPy's results for these operations on complex numbers, even for infinite parts.
COMPLEX = {
    "add",
    "subtract",
    "multiply",
    "negative",
    "positive",
    "conj",
    "abs",
    "square",
    "equal",
    "not_equal",
    "isnan",
    "isinf",
    "isfinite",
    "divide",
    "exp",
    "sqrt",
    "log",
}
UFUNC_METHODS: dict[str, Rule] = {}


def check_options(
    order: Value, orders: str = "CFAK", like: Value = None, device: Value = None
) -> None:
    """Decline invalid values of the options that do not affect the elements."""
    require(order is None or order in tuple(orders), f"has an order other than one of {orders}")
    is_array = like is None or getattr(like, "form", None) is Form.ARRAY
    require(is_array and device in (None, "cpu"), "asks for another kind of array")


def keeps_masks(function: Callable[..., Tracer]) -> Callable[..., Tracer]:
    """Let an element-wise rule accept selections. Only its arrays and lists count as operands."""

    @functools.wraps(function)
    def rule_for_selections(*args: Value, **options: Value) -> Tracer:
        given = dict[Any, Any](enumerate(args)) | options
        places = [at for at, x in given.items() if type(x) in (Tracer, list, tuple, range)]

        def on_whole(*operands: Value) -> Tracer:
            named = given | dict(zip(places, operands, strict=True))
            first = [named.pop(at) for at in range(len(args))]
            return function(*first, **named)

        return each(on_whole, *(given[at] for at in places))

    return rule_for_selections


def kind_of(value: Value) -> Any:
    """Return the dtype of an operand, or the type of a number that takes the dtype of others."""
    if type(value) is not Tracer:
        return type(value) if type(value) in WEAK else node_of(value).dtype
    is_weak = value.form is Form.NUMBER and value.dtype != BOOL
    return (
        {"i": int, "u": int, "f": float, "c": complex}[value.dtype.kind] if is_weak else value.dtype
    )


def operand(value: Value, dtype: np.dtype[Any]) -> Node:
    """Return a value in the dtype of a loop. Like NumPy, it refuses an integer that does not fit."""
    if type(value) in WEAK:
        return nodes.constant(np.array(value, dtype))
    node = node_of(value)
    if kind_of(value) is int and dtype.kind in "iu":
        require(nodes.is_within(node.bounds, nodes.bounds_of(dtype)), "may overflow an integer")
    return cast(node, dtype)


def common_dtype(*values: Value) -> np.dtype[Any]:
    """Return the dtype in which values meet."""
    kinds = map(kind_of, values)
    return np.result_type(*(kind(1) if isinstance(kind, type) else kind for kind in kinds))


@keeps_masks
def written(result: Tracer, out: Any, where: Value = True, casting: Any = "same_kind") -> Tracer:
    """Return `result`, or write it to `out` as a ufunc does."""
    (out,) = out if type(out) is tuple else (out,)
    if out is None:
        require(where is True, "leaves elements undefined with where=")
        return result
    fits = type(out) is Tracer and np.can_cast(result.dtype, out.dtype, casting)
    require(fits, "writes a result that does not fit")
    old = out.elements
    new = nodes.broadcast(cast(result.elements, out.dtype), old.shape)
    if where is not True:
        require(node_of(where).dtype == BOOL, "has where= that is not boolean")
        new = arithmetic.where(nodes.broadcast(node_of(where), old.shape), new, old)
    out.write(new)
    return out  # type: ignore[no-any-return]


def _power(operands: Sequence[Node], dtype: np.dtype[Any], is_partial: bool) -> Node:
    base, exponent = operands
    if dtype.kind in "iu" and exponent.bounds[0] < 0:
        require(not is_partial, "may raise integers to a negative power")
        holds = combined("greater_equal", exponent, 0, BOOL)
        exponent = checked(exponent, holds, "Integers to negative integer powers are not allowed.")
    if exponent.value is not None and exponent.size == 1 and exponent.value == 0.5:
        # NumPy takes the square root in some such cases, which differs at minus infinity.
        samples = np.full((2,) * base.ndim, -np.inf, dtype), exponent.value
        if np.isnan(np.power(*samples)).all() and exponent.ndim <= base.ndim:
            return mapped("sqrt", [base])
    return mapped("power", [base, exponent], dtype)


def applied(
    ufunc: np.ufunc,
    make: Callable[[Sequence[Node], np.dtype[Any], bool], Node],
    /,
    *args: Value,
    out: Value = None,
    where: Value = True,
    dtype: DTypeLike | None = None,
    casting: Any = "same_kind",
    subok: bool = True,
    order: str = "K",
) -> Tracer:
    """Call a ufunc. `make` takes the operands, the dtype, and whether only some elements count."""
    check_options(order)
    args, (out,) = args[: ufunc.nin], args[ufunc.nin :] or (out,)
    kinds = list(map(kind_of, args))
    if all(isinstance(kind, type) for kind in kinds):
        kinds = list(map(np.dtype, kinds))
    options: Any = {} if dtype is None else {"signature": (*[None] * ufunc.nin, np.dtype(dtype))}
    *loop, result = ufunc.resolve_dtypes((*kinds, None), casting=casting, **options)
    require(len(set(loop)) == 1, f"calls {ufunc.__name__} with operands of mixed dtypes")
    is_partial = mask_of(args) is not None or where is not True

    def on_whole(*operands: Value) -> Tracer:
        return array_or_scalar(make(list(map(operand, operands, loop)), result, is_partial))

    return written(each(on_whole, *args), out, where, casting)


def operation(name: str, operands: Sequence[Node], dtype: np.dtype[Any], is_partial: bool) -> Node:
    """Apply the engine's operation of this name."""
    require(operands[0].dtype.kind != "c" or name in COMPLEX, f"applies {name} to complex numbers")
    if name == "reciprocal":
        require(dtype.kind == "f", "takes the reciprocal of integers")
    if name in EXTREMES:  # of two zeros, NumPy takes the second and the engine the first
        operands = operands[::-1]
    return _power(operands, dtype, is_partial) if name == "power" else mapped(name, operands, dtype)


def call(ufunc: np.ufunc, /, *args: Value, **options: Any) -> Tracer:
    """Call a ufunc of NumPy."""
    name = SYNONYMS.get(ufunc.__name__, ufunc.__name__)
    if getattr(np, ufunc.__name__, None) is not ufunc or (
        name not in _core.ELEMENTWISE and name not in ROUTINES
    ):
        raise Declined(f"calls the ufunc {ufunc.__name__}, which is not translated")
    if name.startswith("logical_") and len(args) >= ufunc.nin:
        truths = [converted(x, BOOL) for x in args[: ufunc.nin]]
        args = (*truths, *args[ufunc.nin :])
    return applied(ufunc, functools.partial(operation, name), *args, **options)


for _name, _ufunc in vars(np).items():
    if type(_ufunc) is np.ufunc and _ufunc.signature is None:
        add("numpy", _name, Rule(functools.partial(call, _ufunc)))


@rule("ndarray", ("conj", "conjugate"), folds=False)
def _conjugate(a: Tracer, /) -> Tracer:
    """The method returns a real array itself, unlike the ufunc."""
    return call(np.conjugate, a) if a.dtype.kind == "c" else a


def _outer(ufunc: np.ufunc, left: Value, right: Value, /) -> Tracer:
    x, y = node_of(left), node_of(right)
    return call(ufunc, Tracer(nodes.reshaped(x, (*x.shape, *(1,) * y.ndim))), Tracer(y))


UFUNC_METHODS["outer"] = Rule(_outer, folds=False)


@rule("numpy")
def _divmod(x1: Value, x2: Value, /) -> tuple[Tracer, Tracer]:
    return call(np.floor_divide, x1, x2), call(np.remainder, x1, x2)


def positions(shape: Shape, axis: int) -> Node:
    """Return the index of each element along one axis."""
    return nodes.view(nodes.constant(np.arange(shape[axis])), [(axis, 0, 1)], shape)


@rule(("numpy", "ndarray"))
def nonzero(a: Value, /) -> tuple[Tracer, ...]:
    """Return the positions of the nonzero elements, as a selection of all positions."""
    mask = cast(node_of(a), BOOL)
    require(mask.ndim, "takes the nonzero elements of a number")
    return tuple(Tracer(positions(mask.shape, axis), mask=mask) for axis in range(mask.ndim))


def chosen(condition: Value, *choices: Value) -> Tracer:
    """Return the first choice where a condition holds, and the second elsewhere."""
    x, y = (operand(choice, common_dtype(*choices)) for choice in choices)
    return Tracer(arithmetic.where(operand(condition, BOOL), x, y))


@rule("numpy")
def _where(condition: Value, /, *choices: Value) -> Value:
    return each(chosen, condition, *choices) if choices else nonzero(condition)


@rule(("numpy", "ndarray"))
@keeps_masks
def _clip(
    a: Value, /, a_min: Value = None, a_max: Value = None, out: Value = None, **named: Value
) -> Tracer:
    require(named.keys() <= {"min", "max"}, "calls clip with options that are not translated")
    limits = {"maximum": named.get("min", a_min), "minimum": named.get("max", a_max)}
    given: list[Value] = [a if type(a) is Tracer else Tracer(node_of(a))]
    given += [limit for limit in limits.values() if limit is not None]
    dtype = common_dtype(*given)
    require(dtype.kind != "c", "clips complex numbers")
    node = operand(given[0], dtype)
    for name, limit in limits.items():
        if limit is not None:
            pair = [node, operand(limit, dtype)]  # with one limit, NumPy calls the ufunc
            node = mapped(name, pair if len(given) > 2 else pair[::-1])
    return written(array_or_scalar(node), out)


def like(a: Value, node: Node) -> Tracer:
    """Return an array or a scalar like `a`, with other elements."""
    return Tracer(node, a.form) if type(a) is Tracer and a.form is not Form.NUMBER else Tracer(node)


@rule(("numpy", "ndarray"), folds=False)
@keeps_masks
def _astype(
    a: Tracer,
    /,
    dtype: Any,
    order: str = "K",
    casting: Any = "unsafe",
    subok: bool = True,
    copy: bool = True,
) -> Tracer:
    check_options(order)
    require(np.can_cast(a.dtype, dtype, casting), "makes a cast that its rule forbids")
    if not copy and a.dtype == dtype:
        return a if order == "K" else a.relative(node_of(a))
    return like(a, cast(a.elements, dtype))


@rule(("numpy", "ndarray"), ("round", "around"))
@keeps_masks
def _round(a: Any, /, decimals: int = 0, out: Value = None) -> Tracer:
    node, digits = node_of(a), concrete(decimals)
    if node.dtype.kind in "iu" and node.ndim and digits == 0 and out is None:
        return a.relative(node_of(a))  # type: ignore[no-any-return]
    require(node.dtype.kind == "f" and abs(digits) < 23, "rounds numbers that are not floats")
    if digits == 0:
        node = mapped("round", [node])
    else:
        there, back = ("multiply", "divide") if digits > 0 else ("divide", "multiply")
        factor = 10.0 ** abs(digits)
        node = combined(back, mapped("round", [combined(there, node, factor)]), factor)
    return written(array_or_scalar(node), out)


@rule("numpy")
@keeps_masks
def _nan_to_num(
    x: Value, copy: bool = True, nan: Value = 0.0, posinf: Value = None, neginf: Value = None
) -> Tracer:
    node = result = node_of(x)
    require(node.dtype.kind != "c", "calls nan_to_num for complex numbers")
    if node.dtype.kind == "f":
        top = np.finfo(node.dtype).max
        tests = [combined("equal", node, end, BOOL) for end in (np.inf, -np.inf)]
        values = [top if posinf is None else posinf, -top if neginf is None else neginf, nan]
        for test, value in zip([*tests, mapped("isnan", [node], BOOL)], values, strict=True):
            result = arithmetic.where(
                test, nodes.broadcast(operand(value, node.dtype), node.shape), result
            )
    value = array_or_scalar(result)
    return value if copy or node.ndim == 0 else written(value, x)


@rule_family("numpy", ("real", "imag"))
def _part(name: str, val: Value, /) -> Tracer:
    x = val if type(val) is Tracer else Tracer(node_of(val))
    if x.dtype.kind == "c":
        part = mapped(name, [node_of(x)], np.finfo(x.dtype).dtype)
        result = x.relative(part) if x.form is Form.ARRAY else array_or_scalar(part)
    elif name == "real":
        return x
    else:
        result = like(x, nodes.full(x.shape, 0, x.dtype))
    result.is_writable = False
    return result


ATTRIBUTES.update({name: functools.partial(_part, name) for name in ("real", "imag")})


@rule("numpy", folds=False)
def _copyto(dst: Tracer, src: Value, casting: Value = "same_kind", where: Value = True) -> None:
    is_weak = isinstance(kind_of(src), type) and np.can_cast(common_dtype(dst, src), dst.dtype)
    written(Tracer(operand(src, dst.dtype) if is_weak else node_of(src)), dst, where, casting)


@rule("numpy", folds=False)
def _putmask(a: Tracer, /, mask: Value, values: Value) -> None:
    fits = node_of(mask).shape == a.shape and node_of(values).shape in ((), a.shape)
    require(fits, "calls putmask with values that are repeated")
    _copyto(a, values, "safe", Tracer(cast(node_of(mask), BOOL)))


@rule("ndarray", "view", folds=False)
def _view_as(a: Tracer, /, dtype: DTypeLike | None) -> Tracer:
    fits = a.dtype == BOOL and np.dtype(dtype).char in "bB" and a.form is Form.ARRAY
    require(fits, "views the bytes of an array")
    return a.relative(cast(node_of(a), dtype))


@rule("builtins", "round")
def _round_scalar(number: Value, ndigits: int) -> Tracer:
    require(getattr(number, "form", None) is Form.SCALAR, "rounds a Python number")
    return _round(number, operator.index(ndigits))


@keeps_masks
def _scalar(kind: type, value: Any, /) -> Tracer:
    node = cast(node_of(value), kind)
    is_checked = not is_concrete(value) and node.ndim == 0 and node.dtype.kind in "iu"
    require(
        not is_checked or np.can_cast(node_of(value).dtype, kind),
        "converts an element to an integer",
    )
    result = array_or_scalar(node)
    return (
        value.relative(node) if node.ndim and node is getattr(value, "elements", None) else result
    )


for _char in f"{nodes.DTYPES}e":
    _kind = np.dtype(_char).type
    add("numpy", _kind.__name__, Rule(functools.partial(_scalar, _kind)))
