# SPDX-License-Identifier: Apache-2.0
"""Element-wise functions. NumPy itself chooses the dtypes, and the operands are cast to those."""

from __future__ import annotations

import functools
import operator
from collections.abc import Callable, Sequence
from typing import Any

import numpy as np

from tessera import _core
from tessera.array._ops.elementwise.table import ALIASES
from tessera.array._translate import arithmetic, nodes
from tessera.array._translate.arithmetic import BOOL, EXTREMES, cast, checked, combined, mapped
from tessera.array._translate.declined import Declined, require
from tessera.array._translate.nodes import Node, Shape
from tessera.array._translate.table import ATTRIBUTES, Row, add, family, row
from tessera.array._translate.values import (
    Chunk,
    Form,
    converted,
    each,
    is_known,
    known,
    mask_of,
    node_of,
    result,
)

WEAK = (int, float, complex)
ROUTINES = {"deg2rad", "rad2deg", "fabs", "rint", "float_power", "spacing"}
SYNONYMS = {**ALIASES, "radians": "deg2rad", "degrees": "rad2deg"}
# The engine has NumPy's results for these operations on complex numbers, even for infinite parts.
COMPLEX = {"add", "subtract", "multiply", "negative", "positive", "conj", "abs", "square", "equal"}
COMPLEX |= {"not_equal", "isnan", "isinf", "isfinite", "divide", "exp", "sqrt", "log"}
UFUNC_METHODS: dict[str, Row] = {}


def check_options(order: Any, orders: str = "CFAK", like: Any = None, device: Any = None) -> None:
    """Decline invalid values of the options that do not affect the elements."""
    require(order is None or order in tuple(orders), f"has an order other than one of {orders}")
    is_array = like is None or getattr(like, "form", None) is Form.ARRAY
    require(is_array and device in (None, "cpu"), "asks for another kind of array")


def keeps_masks(function: Callable[..., Chunk]) -> Callable[..., Chunk]:
    """Let an element-wise row accept selections. Only its arrays and lists count as operands."""

    @functools.wraps(function)
    def row_of_selections(*args: Any, **options: Any) -> Chunk:
        given = dict[Any, Any](enumerate(args)) | options
        places = [at for at, x in given.items() if type(x) in (Chunk, list, tuple, range)]

        def on_whole(*operands: Any) -> Chunk:
            named = given | dict(zip(places, operands, strict=True))
            first = [named.pop(at) for at in range(len(args))]
            return function(*first, **named)

        return each(on_whole, *(given[at] for at in places))

    return row_of_selections


def kind_of(value: Any) -> Any:
    """Return the dtype of an operand, or the type of a number that takes the dtype of others."""
    if type(value) is not Chunk:
        return type(value) if type(value) in WEAK else node_of(value).dtype
    is_weak = value.form is Form.NUMBER and value.dtype != BOOL
    return (
        {"i": int, "u": int, "f": float, "c": complex}[value.dtype.kind] if is_weak else value.dtype
    )


def operand(value: Any, dtype: np.dtype[Any]) -> Node:
    """Return a value in the dtype of a loop. Like NumPy, it refuses an integer that does not fit."""
    if type(value) in WEAK:
        return nodes.constant(np.array(value, dtype))
    node = node_of(value)
    if kind_of(value) is int and dtype.kind in "iu":
        require(nodes.is_within(node.bounds, nodes.bounds_of(dtype)), "may overflow an integer")
    return cast(node, dtype)


def common_dtype(*values: Any) -> np.dtype[Any]:
    """Return the dtype in which values meet."""
    kinds = map(kind_of, values)
    return np.result_type(*(kind(1) if isinstance(kind, type) else kind for kind in kinds))


@keeps_masks
def written(made: Chunk, out: Any, where: Any = True, casting: Any = "same_kind") -> Chunk:
    """Return `made`, or write it to `out` as a ufunc does."""
    (out,) = out if type(out) is tuple else (out,)
    if out is None:
        require(where is True, "leaves elements undefined with where=")
        return made
    fits = type(out) is Chunk and np.can_cast(made.dtype, out.dtype, casting)
    require(fits, "writes a result that does not fit")
    old = out.elements
    new = nodes.broadcast(cast(made.elements, out.dtype), old.shape)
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
    *args: Any,
    out: Any = None,
    where: Any = True,
    dtype: Any = None,
    casting: Any = "same_kind",
    subok: bool = True,
    order: str = "K",
) -> Chunk:
    """Call a ufunc. `make` takes the operands, the dtype, and whether only some elements count."""
    check_options(order)
    args, (out,) = args[: ufunc.nin], args[ufunc.nin :] or (out,)
    kinds = list(map(kind_of, args))
    if all(isinstance(kind, type) for kind in kinds):
        kinds = list(map(np.dtype, kinds))
    options: Any = {} if dtype is None else {"signature": (*[None] * ufunc.nin, np.dtype(dtype))}
    *loop, made = ufunc.resolve_dtypes((*kinds, None), casting=casting, **options)
    require(len(set(loop)) == 1, f"calls {ufunc.__name__} with operands of mixed dtypes")
    is_partial = mask_of(args) is not None or where is not True

    def on_whole(*operands: Any) -> Chunk:
        return result(make(list(map(operand, operands, loop)), made, is_partial))

    return written(each(on_whole, *args), out, where, casting)


def operation(name: str, operands: Sequence[Node], dtype: np.dtype[Any], is_partial: bool) -> Node:
    """Apply the engine's operation of this name."""
    require(operands[0].dtype.kind != "c" or name in COMPLEX, f"applies {name} to complex numbers")
    if name == "reciprocal":
        require(dtype.kind == "f", "takes the reciprocal of integers")
    if name in EXTREMES:  # of two zeros, NumPy takes the second and the engine the first
        operands = operands[::-1]
    return _power(operands, dtype, is_partial) if name == "power" else mapped(name, operands, dtype)


def call(ufunc: np.ufunc, /, *args: Any, **options: Any) -> Chunk:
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
        add("numpy", _name, Row(functools.partial(call, _ufunc)))


@row("ndarray", "conj conjugate", folds=False)
def _conjugate(a: Chunk, /) -> Chunk:
    """The method returns a real array itself, unlike the ufunc."""
    return call(np.conjugate, a) if a.dtype.kind == "c" else a


def _outer(ufunc: np.ufunc, left: Any, right: Any, /) -> Chunk:
    x, y = node_of(left), node_of(right)
    return call(ufunc, Chunk(nodes.reshaped(x, (*x.shape, *(1,) * y.ndim))), Chunk(y))


UFUNC_METHODS["outer"] = Row(_outer, folds=False)


@row("numpy")
def _divmod(x1: Any, x2: Any, /) -> tuple[Chunk, Chunk]:
    return call(np.floor_divide, x1, x2), call(np.remainder, x1, x2)


def positions(shape: Shape, axis: int) -> Node:
    """Return the index of each element along one axis."""
    return nodes.view(nodes.constant(np.arange(shape[axis])), [(axis, 0, 1)], shape)


@row("numpy ndarray")
def nonzero(a: Any, /) -> tuple[Chunk, ...]:
    """Return the positions of the nonzero elements, as a selection of all positions."""
    mask = cast(node_of(a), BOOL)
    require(mask.ndim, "takes the nonzero elements of a number")
    return tuple(Chunk(positions(mask.shape, axis), mask=mask) for axis in range(mask.ndim))


def _chosen(condition: Any, *choices: Any) -> Chunk:
    x, y = (operand(choice, common_dtype(*choices)) for choice in choices)
    return Chunk(arithmetic.where(operand(condition, BOOL), x, y))


@row("numpy")
def _where(condition: Any, /, *choices: Any) -> Any:
    return each(_chosen, condition, *choices) if choices else nonzero(condition)


@row("numpy ndarray")
@keeps_masks
def _clip(a: Any, /, a_min: Any = None, a_max: Any = None, out: Any = None, **named: Any) -> Chunk:
    require(named.keys() <= {"min", "max"}, "calls clip with options that are not translated")
    limits = {"maximum": named.get("min", a_min), "minimum": named.get("max", a_max)}
    given = [a if type(a) is Chunk else Chunk(node_of(a))]
    given += [limit for limit in limits.values() if limit is not None]
    dtype = common_dtype(*given)
    require(dtype.kind != "c", "clips complex numbers")
    node = operand(given[0], dtype)
    for name, limit in limits.items():
        if limit is not None:
            pair = [node, operand(limit, dtype)]  # with one limit, NumPy calls the ufunc
            node = mapped(name, pair if len(given) > 2 else pair[::-1])
    return written(result(node), out)


def like(a: Any, node: Node) -> Chunk:
    """Return an array or a scalar like `a`, with other elements."""
    return Chunk(node, a.form) if type(a) is Chunk and a.form is not Form.NUMBER else Chunk(node)


@row("numpy ndarray", folds=False)
@keeps_masks
def _astype(
    a: Chunk,
    /,
    dtype: Any,
    order: str = "K",
    casting: Any = "unsafe",
    subok: bool = True,
    copy: bool = True,
) -> Chunk:
    check_options(order)
    require(np.can_cast(a.dtype, dtype, casting), "makes a cast that its rule forbids")
    if not copy and a.dtype == dtype:
        return a if order == "K" else a.relative(node_of(a))
    return like(a, cast(a.elements, dtype))


@row("numpy ndarray", "round around")
@keeps_masks
def _round(a: Any, /, decimals: int = 0, out: Any = None) -> Chunk:
    node, digits = node_of(a), known(decimals)
    if node.dtype.kind in "iu" and node.ndim and digits == 0 and out is None:
        return a.relative(node_of(a))  # type: ignore[no-any-return]
    require(node.dtype.kind == "f" and abs(digits) < 23, "rounds numbers that are not floats")
    if digits == 0:
        node = mapped("round", [node])
    else:
        there, back = ("multiply", "divide") if digits > 0 else ("divide", "multiply")
        factor = 10.0 ** abs(digits)
        node = combined(back, mapped("round", [combined(there, node, factor)]), factor)
    return written(result(node), out)


@row("numpy")
@keeps_masks
def _nan_to_num(
    x: Any, copy: bool = True, nan: Any = 0.0, posinf: Any = None, neginf: Any = None
) -> Any:
    node = made = node_of(x)
    require(node.dtype.kind != "c", "calls nan_to_num for complex numbers")
    if node.dtype.kind == "f":
        top = np.finfo(node.dtype).max
        tests = [combined("equal", node, end, BOOL) for end in (np.inf, -np.inf)]
        values = [top if posinf is None else posinf, -top if neginf is None else neginf, nan]
        for test, value in zip([*tests, mapped("isnan", [node], BOOL)], values, strict=True):
            made = arithmetic.where(
                test, nodes.broadcast(operand(value, node.dtype), node.shape), made
            )
    made_value = result(made)
    return made_value if copy or node.ndim == 0 else written(made_value, x)


@family("numpy", "real imag")
def _part(name: str, val: Any, /) -> Chunk:
    x = val if type(val) is Chunk else Chunk(node_of(val))
    if x.dtype.kind == "c":
        part = mapped(name, [node_of(x)], np.finfo(x.dtype).dtype)
        made = x.relative(part) if x.form is Form.ARRAY else result(part)
    elif name == "real":
        return x
    else:
        made = like(x, nodes.full(x.shape, 0, x.dtype))
    made.is_writable = False
    return made


ATTRIBUTES.update({name: functools.partial(_part, name) for name in ("real", "imag")})


@row("numpy", folds=False)
def _copyto(dst: Chunk, src: Any, casting: Any = "same_kind", where: Any = True) -> None:
    is_weak = isinstance(kind_of(src), type) and np.can_cast(common_dtype(dst, src), dst.dtype)
    written(Chunk(operand(src, dst.dtype) if is_weak else node_of(src)), dst, where, casting)


@row("numpy", folds=False)
def _putmask(a: Chunk, /, mask: Any, values: Any) -> None:
    fits = node_of(mask).shape == a.shape and node_of(values).shape in ((), a.shape)
    require(fits, "calls putmask with values that are repeated")
    _copyto(a, values, "safe", Chunk(cast(node_of(mask), BOOL)))


@row("ndarray", "view", folds=False)
def _view_as(a: Chunk, /, dtype: Any) -> Chunk:
    fits = a.dtype == BOOL and np.dtype(dtype).char in "bB" and a.form is Form.ARRAY
    require(fits, "views the bytes of an array")
    return a.relative(cast(node_of(a), dtype))


@row("builtins", "round")
def _round_scalar(number: Any, ndigits: int) -> Chunk:
    require(getattr(number, "form", None) is Form.SCALAR, "rounds a Python number")
    return _round(number, operator.index(ndigits))


@keeps_masks
def _scalar(kind: type, value: Any, /) -> Chunk:
    node = cast(node_of(value), kind)
    is_checked = not is_known(value) and node.ndim == 0 and node.dtype.kind in "iu"
    require(
        not is_checked or np.can_cast(node_of(value).dtype, kind),
        "converts an element to an integer",
    )
    made = result(node)
    return value.relative(node) if node.ndim and node is getattr(value, "elements", None) else made


for _char in f"{nodes.DTYPES}e":
    _kind = np.dtype(_char).type
    add("numpy", _kind.__name__, Row(functools.partial(_scalar, _kind)))
