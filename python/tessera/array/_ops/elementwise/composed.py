# SPDX-License-Identifier: Apache-2.0
"""Element-wise functions that the C library makes of several operations."""

from __future__ import annotations

import functools
import math
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

import numpy as np

from tessera import _core
from tessera.array._base.calls import make
from tessera.array._ops.convert import asarray, chunked_alike, operand
from tessera.array._ops.elementwise.large_integers import INT64, with_integers_fitted
from tessera.array._ops.elementwise.table import FUNCTIONS, Function, assigned_to_out, ufunc

if TYPE_CHECKING:
    from tessera.array._classes.array import Array

__all__ = [
    "allclose",
    "angle",
    "around",
    "choose",
    "isclose",
    "isnull",
    "nan_to_num",
    "notnull",
    "piecewise",
    "select",
]

# The routines that are ufuncs in NumPy, and their numbers of operands.
UFUNCS = {
    "bitwise_count": 1,
    "deg2rad": 1,
    "divmod": 2,
    "fabs": 1,
    "float_power": 2,
    "frexp": 1,
    "iscomplex": 1,
    "isneginf": 1,
    "isposinf": 1,
    "isreal": 1,
    "ldexp": 2,
    "modf": 1,
    "rad2deg": 1,
    "rint": 1,
    "spacing": 1,
}
MODES = ("raise", "wrap", "clip")


def _weak(x: Any) -> Array:
    """`x` as an array; a number of Python's as one that takes the dtype of what it meets."""
    if type(x) is complex:
        return make.complex(make.scalar(x.real), make.scalar(x.imag))
    if type(x) is int and x in INT64:
        return make.scalar_int(x)
    return make.scalar(x) if type(x) is float else asarray(x)


def _meeting(name: str, *values: Any) -> list[Array]:
    """The operands of the operation `name` as arrays, of which numbers of Python are weak."""
    return list(map(_weak, with_integers_fitted(name, list(map(operand, chunked_alike(values))))))


def _of_routine(name: str) -> Function:
    routine = getattr(_core.routines, name)
    return ufunc(name, UFUNCS[name], lambda *operands: routine(*_meeting(name, *operands)))


FUNCTIONS |= {name: _of_routine(name) for name in UFUNCS}


def _isnat(x: Any) -> Array:
    times = asarray(x)
    if times.dtype.kind not in "mM":
        raise TypeError(f"isnat: the dtype must be datetime64 or timedelta64, not {times.dtype}")
    return FUNCTIONS["isnan"](times)


def _spacing(x: Any) -> Array:
    """For float16 alone, NumPy steps towards plus infinity instead of away from zero."""
    (x,) = _meeting("spacing", x)
    if x.dtype != np.float16:
        return make.spacing(x)
    step = FUNCTIONS["nextafter"](x, np.inf) - x
    return FUNCTIONS["where"](FUNCTIONS["isinf"](x), np.nan, step)


FUNCTIONS["spacing"] = ufunc("spacing", 1, _spacing)
FUNCTIONS["isnat"] = ufunc("isnat", 1, _isnat)
FUNCTIONS |= {"degrees": FUNCTIONS["rad2deg"], "radians": FUNCTIONS["deg2rad"]}


def angle(z: Any, /, deg: bool = False) -> Array:
    """Return the angle of complex numbers in the complex plane.

    Parameters
    ----------
    z : array_like
        Input array.
    deg : bool, default False
        Return degrees instead of radians.

    Returns
    -------
    Array
        Angles from -pi to pi, measured from the positive real axis.
    """
    made = FUNCTIONS["angle"](z)
    return make.rad2deg(made) if deg else made


def around(a: Any, decimals: int = 0, out: Any = None) -> Array:
    """Round each element to a given number of decimals, and ties to the even digit.

    Parameters
    ----------
    a : array_like
        Input array.
    decimals : int, default 0
        Number of digits after the decimal point. A negative number rounds to tens, hundreds and so
        on.
    out : Array, optional
        An array to change in place so that it holds the lazy result. It keeps its dtype.

    Returns
    -------
    Array
        The rounded array.

    Notes
    -----
    The functions `round` and `around` are the same. Dask does not have the parameter `out`.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.asarray([0.25, 1.234, 15.0]).round(1).compute()
    array([ 0.2,  1.2, 15. ])
    """
    x = asarray(a)
    x = x.astype(np.float16) if x.dtype == bool else x
    made = make.around(x, decimals)
    if decimals != 0 and x.dtype.kind == "c":
        made = make.complex(around(x.real, decimals), around(x.imag, decimals))
    elif decimals != 0 and x.dtype.kind == "f":
        unit, whole = math.prod([10.0] * min(abs(decimals), 309)), FUNCTIONS["round"]
        made = whole(x * unit) / unit if decimals > 0 else whole(x / unit) * unit
    elif decimals < 0 and x.dtype.kind in "iu" and x.itemsize < 8:
        made = make.around(x.astype(np.int64), decimals).astype(x.dtype)
    return assigned_to_out("around", made, out)


def nan_to_num(
    x: Any, copy: bool = True, nan: Any = 0.0, posinf: Any = None, neginf: Any = None
) -> Array:
    """Replace NaN and infinities by finite numbers.

    Parameters
    ----------
    x : array_like
        Input array.
    copy : bool, default True
        If false and `x` is a Tessera array, change it in place.
    nan : scalar, default 0.0
        The replacement for NaN.
    posinf, neginf : scalar, optional
        The replacements for the infinities. The defaults are the largest and the most negative
        finite numbers of the dtype.

    Returns
    -------
    Array
        The array with the replacements.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.nan_to_num(da.asarray([1, da.nan, da.inf]), posinf=99).compute()
    array([ 1.,  0., 99.])
    """
    values = (None if value is None else _weak(value) for value in (nan, posinf, neginf))
    in_place = not copy and isinstance(x, _core.Array)
    return assigned_to_out(
        "nan_to_num", make.nan_to_num(asarray(x), *values), x if in_place else None
    )


def isclose(a: Any, b: Any, rtol: Any = 1e-5, atol: Any = 1e-8, equal_nan: bool = False) -> Array:
    """Return True where two arrays are equal within a tolerance.

    Parameters
    ----------
    a, b : array_like
        The arrays to compare, which are broadcast. Dask's names `arr1` and `arr2` are accepted too.
    rtol : float or array_like, default 1e-05
        Tolerance relative to the magnitude of `b`.
    atol : float or array_like, default 1e-08
        Absolute tolerance.
    equal_nan : bool, default False
        Treat two NaN as equal.

    Returns
    -------
    Array
        A boolean array that is true where `abs(a - b) <= atol + rtol * abs(b)`.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.isclose(da.asarray([1.0, 1.1]), 1 + 1e-9).compute()
    array([ True, False])
    """
    x, y = _meeting("isclose", a, float(b) if type(b) is int else b)
    if np.isscalar(rtol) and np.isscalar(atol):
        return make.isclose(x, y, rtol, atol, equal_nan)
    near = FUNCTIONS["abs"](x - y * 1.0) <= FUNCTIONS["abs"](y * 1.0) * rtol + atol
    near = FUNCTIONS["logical_and"](near, FUNCTIONS["isfinite"](y))
    return FUNCTIONS["logical_or"](near, make.isclose(x, y, 0, 0, equal_nan))


def allclose(a: Any, b: Any, rtol: Any = 1e-5, atol: Any = 1e-8, equal_nan: bool = False) -> Array:
    """Return whether two arrays are equal everywhere within a tolerance.

    Parameters
    ----------
    a, b : array_like
        The arrays to compare, which are broadcast. Dask's names `arr1` and `arr2` are accepted too.
    rtol : float or array_like, default 1e-05
        Tolerance relative to the magnitude of `b`.
    atol : float or array_like, default 1e-08
        Absolute tolerance.
    equal_nan : bool, default False
        Treat two NaN as equal.

    Returns
    -------
    Array
        A lazy boolean without axes, which is true if `isclose` is true for all elements.

    Examples
    --------
    >>> import tessera.array as da
    >>> bool(da.allclose(da.ones(3) / 10 * 3, 0.3))
    True
    """
    return asarray(isclose(a, b, rtol, atol, equal_nan).all())


def select(condlist: Sequence[Any], choicelist: Sequence[Any], default: Any = 0) -> Array:
    """Choose each element from the first array whose condition is true.

    Parameters
    ----------
    condlist : sequence of array_like of bool
        The conditions, in order of priority.
    choicelist : sequence of array_like
        The values for each condition.
    default : array_like, default 0
        The value where no condition is true.

    Returns
    -------
    Array
        An array with the broadcast shape of all arguments.

    Examples
    --------
    >>> import tessera.array as da
    >>> x = da.arange(5)
    >>> da.select([x < 1, x < 3], [100, x * 10], default=-1).compute()
    array([100,  10,  20,  -1,  -1])
    """
    conditions = [asarray(x) for x in condlist]
    *choices, otherwise = _meeting("select", *choicelist, default)
    if len(conditions) != len(choices):
        raise ValueError(
            f"select: got {len(conditions)} conditions and {len(choices)} choices; the numbers "
            "must be equal"
        )
    if any(x.dtype != bool for x in conditions):
        raise TypeError("select: the conditions must be boolean arrays")
    return make.select(conditions, choices, otherwise)


def _piece(x: Array, condition: Array, function: Any, args: Any, options: Any) -> Any:
    """Return an array that has the results of a function of the selected elements in their places."""
    if x.ndim == 0:
        return _weak(function(x, *args, **options))
    made, mask = x.copy(), np.broadcast_to(condition.astype(bool), x.shape)
    made[mask] = function(x[mask], *args, **options)
    return made


def piecewise(x: Any, condlist: Any, funclist: Sequence[Any], *args: Any, **options: Any) -> Array:
    """Evaluate a function that is defined in pieces.

    Parameters
    ----------
    x : array_like
        Input array.
    condlist : array_like of bool, or a list of them
        Where each piece applies. If several conditions are true, the last one wins.
    funclist : sequence of callable or scalar
        A function or a value for each condition. One extra entry applies where no condition is
        true; without it, the result is 0 there.
    *args, **options
        Passed to each function after `x`.

    Returns
    -------
    Array
        An array with the shape and dtype of `x`.

    Notes
    -----
    Each function is called once, with a lazy vector of all the elements that its condition
    selects. Dask calls it for each chunk.
    """
    whole = asarray(x)
    is_list = isinstance(condlist, (list, tuple)) and len(condlist) > 0
    depth = np.ndim(condlist[0]) + 1 if is_list else np.ndim(condlist)
    is_single = depth == whole.ndim or (depth <= 1 and whole.ndim > 0)
    conditions = [asarray(part) for part in ([condlist] if is_single else condlist)]
    if len(funclist) - len(conditions) not in (0, 1):
        raise ValueError(
            f"piecewise: got {len(conditions)} conditions and {len(funclist)} functions; give one "
            "function for each condition, and at most one more"
        )
    rest = ~functools.reduce(FUNCTIONS["logical_or"], conditions, asarray(False))
    pieces = [
        _piece(whole, condition, f, args, options) if callable(f) else _weak(f)
        for f, condition in zip(funclist, [*conditions, rest], strict=False)
    ]
    otherwise = pieces.pop() if len(pieces) > len(conditions) else None
    return make.piecewise(whole, conditions, pieces, otherwise)


def choose(a: Any, choices: Any, out: Any = None, mode: str = "raise") -> Array:
    """Use an array of indices to choose each element from one of several arrays.

    Parameters
    ----------
    a : array_like of int
        For each element, the index of the array to take it from.
    choices : sequence of array_like
        The arrays to choose from. They are broadcast against the indices.
    out : Array, optional
        An array to change in place so that it holds the lazy result. It keeps its dtype.
    mode : {"raise", "wrap", "clip"}, default "raise"
        What to do with an index that is out of range: fail the compute, take it modulo the number
        of choices, or move it to the nearest end.

    Returns
    -------
    Array
        The chosen elements.

    Notes
    -----
    Dask does not have the parameters `out` and `mode`.
    """
    if mode not in MODES:
        raise ValueError(f"choose: mode must be one of {', '.join(MODES)}, not {mode!r}")
    made = make.choose(asarray(a), _meeting("choose", *choices), MODES.index(mode))
    return assigned_to_out("choose", made, out)


def isnull(values: Any) -> Array:
    """Return True where an element is missing, as `pandas.isnull` does.

    Parameters
    ----------
    values : array_like
        Input array.

    Returns
    -------
    Array
        A boolean array that is true for NaN and NaT, and for None in an array of objects.

    Notes
    -----
    Only arrays of objects need pandas.
    """
    x = asarray(values)
    return FUNCTIONS["not_equal"](x, x) if x.dtype.kind in "SU" else FUNCTIONS["isnan"](x)


def notnull(values: Any) -> Array:
    """Return True where an element is not missing, as `pandas.notnull` does.

    Parameters
    ----------
    values : array_like
        Input array.

    Returns
    -------
    Array
        The negation of `isnull(values)`.
    """
    return FUNCTIONS["logical_not"](isnull(values))
