# SPDX-License-Identifier: Apache-2.0
"""Element-wise functions: one for each row of the C library's table, under the array API's name and,
where that is another, NumPy's."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Any, overload

import numpy as np

from tessera import _core
from tessera._graph.collections import has_grid
from tessera.array._base.adapt import become
from tessera.array._base.calls import make
from tessera.array._base.dtypes import dtype_of
from tessera.array._base.encoded import cast
from tessera.array._ops.convert import WEAK, asarray, chunked_alike
from tessera.array._ops.elementwise.large_integers import fitted

if TYPE_CHECKING:
    from numpy.typing import DTypeLike

    from tessera.array._classes.array import Array

__all__ = ["where"]

Function = Callable[..., "Array"]

# NumPy's names for what the table calls otherwise. What the table has not is left out.
ALIASES = {
    "absolute": "abs",
    "arccos": "acos",
    "arccosh": "acosh",
    "arcsin": "asin",
    "arcsinh": "asinh",
    "arctan": "atan",
    "arctan2": "atan2",
    "arctanh": "atanh",
    "bitwise_not": "bitwise_invert",
    "conjugate": "conj",
    "fix": "trunc",
    "invert": "bitwise_invert",
    "left_shift": "bitwise_left_shift",
    "mod": "remainder",
    "pow": "power",
    "right_shift": "bitwise_right_shift",
    "true_divide": "divide",
}

# The functions that are an operation's reduce() and accumulate().
FOLDS = {
    "add": ("sum", "cumsum"),
    "fmax": ("nanmax",),
    "fmin": ("nanmin",),
    "logical_and": ("all",),
    "logical_or": ("any",),
    "maximum": ("max", "cummax"),
    "minimum": ("min", "cummin"),
    "multiply": ("prod", "cumprod"),
}


def _choose(mask: Any, x: Array, y: Any) -> Array:
    made: Array = _core.map(_core.ELEMENTWISE["where"][0], asarray(mask), x, y)
    return made


def required(x: Array, condition: Array, message: str) -> Array:
    """Return `x`, whose compute raises ValueError if the condition is false.

    A grid needs no such check, because NumPy itself works on its chunks.
    """
    return x if has_grid(x) else make.require(x, condition, message)


def assigned_to_out(name: str, made: Array, out: Any, mask: Any = True) -> Array:
    """`made`, which from now on `out` stands for if that is given, as in NumPy; where the mask is
    false, `out` stays as it is."""
    if out is None:
        return made if mask is True else _choose(mask, made, asarray(0, made.dtype))
    found: Any = out[0] if isinstance(out, tuple) and len(out) == 1 else out
    if not isinstance(found, _core.Array):
        raise TypeError(f"{name}: out= must be a Tessera array, not {type(found).__name__}")
    if not np.can_cast(made.dtype, found.dtype_name, "same_kind"):
        raise TypeError(
            f"{name}: cannot cast the result from {made.dtype} to {found.dtype_name}, the dtype of "
            "out="
        )
    new = cast(made, found.dtype_name)
    new = new if mask is True else _choose(mask, new, found)
    if found.shape != new.shape:
        raise ValueError(
            f"{name}: the result has the shape {new.shape}, but out= has the shape {found.shape}"
        )
    become(found, new)
    return found  # type: ignore[return-value]


def _operand_type(x: Any) -> Any:
    """Return what `resolve_dtypes` takes for an operand: a dtype, or the class of a Python number."""
    if type(x) is bool:
        return np.dtype(bool)
    return type(x) if type(x) in WEAK else x.dtype


def _cast_for(name: str, operands: tuple[Any, ...], dtype: DTypeLike) -> list[Any]:
    """Cast operands to the dtypes of the loop that NumPy chooses for a result of `dtype`."""
    given = [x if type(x) in WEAK else asarray(x) for x in chunked_alike(operands)]
    names = [name, *(alias for alias, own in ALIASES.items() if own == name)]
    found = [getattr(np, one) for one in names if isinstance(getattr(np, one, None), np.ufunc)]
    kinds = [dtype_of(dtype)] * len(given)
    if found:
        have = map(_operand_type, given)
        signature = (*[None] * found[0].nin, *[dtype_of(dtype)] * found[0].nout)
        kinds = found[0].resolve_dtypes((*have, *[None] * found[0].nout), signature=signature)
    is_weak = [type(x) in WEAK and any(type(y) not in WEAK for y in given) for x in given]
    return [
        x if weak else asarray(x, kind)
        for x, weak, kind in zip(given, is_weak, kinds, strict=False)
    ]


def _nat_unless(mask: Any, x: Any) -> Any:
    """Return times that cannot overflow where the mask is false. Anything else stays."""
    is_time = hasattr(x, "dtype") and x.dtype.kind in "mM"
    return _choose(mask, asarray(x), asarray("NaT", x.dtype)) if is_time else x


def _apply(
    name: str, apply: Function, operands: tuple[Any, ...], out: Any, where: Any, dtype: Any
) -> Any:
    """The operation with NumPy's options. Where it is not to compute, and into no array, are zeros."""
    if name == "power" and where is not True and not np.isscalar(operands[1]):
        operands = (
            operands[0],
            _choose(where, asarray(operands[1]), False),
        )  # only these are checked
    if where is not True and name in ("add", "subtract", "multiply"):
        operands = tuple(_nat_unless(where, x) for x in operands)
    made: Any = apply(*(operands if dtype is None else _cast_for(name, operands, dtype)))
    if not isinstance(made, tuple):
        return assigned_to_out(name, made, out, where)
    places = (None, None) if out is None else out
    return tuple(
        assigned_to_out(name, x, place, where) for x, place in zip(made, places, strict=True)
    )


def _outer(name: str) -> Function:
    def outer(a: Any, b: Any, /, **options: Any) -> Array:
        x, y = asarray(a), asarray(b)
        function: Function = getattr(x.__array_namespace__(), name)
        return function(x[(..., *[None] * y.ndim)], y, **options)

    return outer


def _along(fold: Function) -> Function:
    def apply(array: Any, axis: Any = 0, **options: Any) -> Array:
        return fold(array, axis=axis, **options)

    return apply


def add_folds(namespace: dict[str, Any]) -> None:
    """Give the public functions their methods `reduce` and `accumulate`."""
    for name, folds in FOLDS.items():
        for method, fold in zip(("reduce", "accumulate"), folds, strict=False):
            setattr(namespace[name], method, _along(namespace[fold]))


def ufunc(name: str, arity: int, apply: Function) -> Function:
    """`apply` with the options and methods that NumPy's element-wise functions have."""

    def of_1(
        x: Any, /, out: Any = None, *, where: Any = True, dtype: DTypeLike | None = None
    ) -> Any:
        if out is None and where is True and dtype is None:
            return apply(x)
        return _apply(name, apply, (x,), out, where, dtype)

    def of_2(
        x1: Any, x2: Any, /, out: Any = None, *, where: Any = True, dtype: DTypeLike | None = None
    ) -> Any:
        if out is None and where is True and dtype is None:
            return apply(x1, x2)
        return _apply(name, apply, (x1, x2), out, where, dtype)

    by_arity: dict[int, Function] = {1: of_1, 2: of_2, 3: apply}
    function = by_arity[arity]
    function.__name__ = function.__qualname__ = name
    function.__module__ = "tessera.array"
    vars(function).update({"outer": _outer(name)} if arity == 2 else {})
    theirs = vars(np).get(name)
    nout, identity = getattr(theirs, "nout", 1), getattr(theirs, "identity", None)
    vars(function).update(nin=arity, nout=nout, nargs=arity + nout, identity=identity)
    return function


def _with_checked_exponent(power: Array, exponent: Any) -> Array:
    """NumPy refuses negative powers of integers, which the engine rounds towards zero."""
    message = "power: integers cannot be raised to a negative power; use floats"
    if not np.isscalar(exponent):
        return required(power, exponent >= 0, message) if exponent.dtype.kind == "i" else power
    if isinstance(exponent, (int, np.integer)) and exponent < 0:
        raise ValueError(message)
    return power


def _power(x: Any, y: Any) -> Any:
    """As in NumPy, the scalar exponent 0.5 means `sqrt`, which differs from `pow` at -0 and -inf."""
    base, exponent = fitted("power", x, y)
    made = _core.map(_core.ELEMENTWISE["power"][0], base, exponent)
    if made.dtype.kind == "i":
        return _with_checked_exponent(made, y if np.isscalar(y) else exponent)
    if isinstance(y, (float, np.floating)) and y == 0.5 and made.dtype.kind == "f":
        return FUNCTIONS["sqrt"](asarray(base, made.dtype))
    if type(y) is complex and y.imag == 0:  # whole exponents then need only products
        return _power(asarray(base, made.dtype), y.real)
    return made


def _make(name: str, number: int, arity: int) -> Function:
    if name == "power":
        return ufunc(name, arity, _power)
    return ufunc(name, arity, lambda *operands: _core.map(number, *fitted(name, *operands)))


FUNCTIONS: dict[str, Function] = {
    name: _make(name, *row) for name, row in _core.ELEMENTWISE.items()
}
FUNCTIONS |= {alias: FUNCTIONS[name] for alias, name in ALIASES.items() if name in FUNCTIONS}


@overload
def where(condition: Any) -> tuple[Array, ...]: ...
@overload
def where(condition: Any, x: Any, y: Any) -> Array: ...
def where(condition: Any, x: Any = None, y: Any = None) -> Array | tuple[Array, ...]:
    """Choose each element from one of two arrays, according to a condition.

    Parameters
    ----------
    condition : array_like of bool
        Where this is true, the result has the element of `x`, and elsewhere that of `y`.
    x, y : array_like, optional
        The values to choose from. All three arrays are broadcast. Give both or neither.

    Returns
    -------
    Array or tuple of Array
        The chosen elements. Without `x` and `y`, the result of `nonzero(condition)`.

    Notes
    -----
    NumPy and Dask drop the masks of the arguments, and so does Tessera under `python -m tessera`.
    Otherwise, a masked argument raises an error. `ma.where` keeps the masks.

    Examples
    --------
    >>> import tessera.array as da
    >>> x = da.arange(5, chunks=2)
    >>> da.where(x > 2, x, -1).compute()
    array([-1, -1, -1,  3,  4])
    """
    if x is None and y is None:
        return asarray(condition).nonzero()
    if x is None or y is None:
        raise ValueError("where: either both or neither of x and y should be given")
    condition, x, y = chunked_alike((condition, x, y))
    for number, other in (x, y), (y, x):
        if type(number) is int and getattr(other, "dtype", np.dtype(float)).kind in "biu":
            np.where(True, number, np.zeros((), other.dtype))  # NumPy 2.5 refuses an overflow
    return FUNCTIONS["where"](asarray(condition), x, y)
