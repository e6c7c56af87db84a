# SPDX-License-Identifier: Apache-2.0
"""Ufuncs of other libraries, such as SciPy and Numba, which run as functions on chunks."""

import sys
from functools import partial
from typing import Any

import numpy as np

from tessera._serialize.registry import registered
from tessera.array._base.adapt import MASKS, need_of
from tessera.array._base.chunks import axes_in
from tessera.array._ops.apply.gufunc import apply_gufunc
from tessera.array._ops.convert import WEAK, asarray
from tessera.array._ops.elementwise.special import ROUTINES, apply_special
from tessera.array._ops.elementwise.table import FUNCTIONS, assigned_to_out

NUMPY_UFUNCS = "numpy._core.umath"


def _is_from(module: str, ufunc: np.ufunc) -> bool:
    return getattr(sys.modules.get(module), ufunc.__name__, None) is ufunc


def is_foreign(ufunc: np.ufunc) -> bool:
    """Whether a ufunc may differ from the function of its name in this package."""
    is_internal = ufunc.__name__ in FUNCTIONS and _is_from(NUMPY_UFUNCS, ufunc)
    return not (is_internal or _is_from("numpy", ufunc))


def _call_namesake(ufunc: np.ufunc, x: Any, **options: Any) -> Any:
    """The functions that SciPy shares with NumPy differ only in their dtypes, so they stay native."""
    x = asarray(x)
    dtype, _ = ufunc.resolve_dtypes((x.dtype, None))
    return getattr(x.__array_namespace__(), ufunc.__name__)(asarray(x, dtype), **options)


def _call_special(ufunc: np.ufunc, *inputs: Any, **options: Any) -> Any:
    """The engine has SciPy's loops of float32 and float64. The others run on chunks."""
    if not options and need_of(inputs) < MASKS:
        kinds = [type(x) if type(x) in (int, float, complex) else asarray(x).dtype for x in inputs]
        *_, dtype = ufunc.resolve_dtypes((*kinds, None))
        if dtype.char in "fd":
            return apply_special(ufunc.__name__, *inputs, dtype=dtype)
    return _call_on_chunks(ufunc, *inputs, **options)


@registered
def _with_numbers(ufunc: np.ufunc, numbers: list[Any], /, *blocks: Any, **options: Any) -> Any:
    """Call the ufunc on `numbers`, with the next block in the place of each None."""
    rest = iter(blocks)
    return ufunc(*(next(rest) if x is None else x for x in numbers), **options)


def _call_on_chunks(ufunc: np.ufunc, *inputs: Any, **options: Any) -> Any:
    """Python's numbers are not converted to arrays, so that they adapt to the other operands."""
    function: Any = ufunc
    arrays = [x for x in inputs if type(x) not in WEAK]
    if ufunc.signature is None and 0 < len(arrays) < len(inputs):
        function = partial(_with_numbers, ufunc, [x if type(x) in WEAK else None for x in inputs])
        inputs = tuple(arrays)
    signature = "->".join(",".join(["()"] * n) for n in (len(inputs), ufunc.nout))
    return apply_gufunc(function, ufunc.signature or signature, *inputs, **options)


def _call(ufunc: np.ufunc, *inputs: Any, out: Any = None, where: Any = True, **options: Any) -> Any:
    """Numba passes an object of its own, which has only some attributes of a ufunc."""
    name = ufunc.__name__
    is_scipys = _is_from("scipy.special", ufunc)
    if is_scipys and name in FUNCTIONS and ufunc.nin == 1:
        made = _call_namesake(ufunc, *inputs, **options)
    elif is_scipys and name in ROUTINES:
        made = _call_special(ufunc, *inputs, **options)
    else:
        made = _call_on_chunks(ufunc, *inputs, **options)
    if ufunc.nout == 1:
        return assigned_to_out(name, made, out, where)
    indices = out or [None] * ufunc.nout
    return tuple(
        assigned_to_out(name, x, index, where) for x, index in zip(made, indices, strict=True)
    )


def _outer(ufunc: np.ufunc, a: Any, b: Any, **options: Any) -> Any:
    x, y = asarray(a), asarray(b)
    return _call(ufunc, x[(..., *[None] * y.ndim)], y, **options)


@registered
def _reduce_block(ufunc: np.ufunc, count: int, dtype: Any, options: Any, block: Any) -> Any:
    """Reduce the last `count` axes."""
    return np.ufunc.reduce(ufunc, block, tuple(range(-count, 0)), dtype, **options)


@registered
def _accumulate_block(ufunc: np.ufunc, dtype: Any, block: Any) -> Any:
    return np.ufunc.accumulate(ufunc, block, -1, dtype)


def _reduce(
    ufunc: np.ufunc,
    array: Any,
    axis: Any = 0,
    dtype: Any = None,
    out: Any = None,
    keepdims: bool = False,
    **options: Any,
) -> Any:
    """A task gets the whole of the reduced axes, because the function need not be associative."""
    name, x = f"{ufunc.__name__}.reduce", asarray(array)
    if options.pop("where", True) is not True:
        raise TypeError(f"{name}: where= is supported only for NumPy's ufuncs")
    # NumPy checks the arguments, and chooses the dtype.
    sample = np.ones([min(size, 1) for size in x.shape], x.dtype)
    result = ufunc.reduce(sample, axis, dtype, keepdims=True, **options)
    axes = sorted(range(x.ndim) if axis is None or x.ndim == 0 else axes_in(axis, x.ndim, name))
    made = apply_gufunc(
        partial(_reduce_block, ufunc, len(axes), dtype, options),
        f"({','.join(f'axis{a}' for a in axes)})->()",
        x,
        axes=[tuple(axes), ()],
        output_dtypes=np.asarray(result).dtype,
        allow_rechunk=True,
    )
    kept = tuple(None if a in axes else slice(None) for a in range(x.ndim))
    return assigned_to_out(name, made[kept] if keepdims else made, out)


def _accumulate(
    ufunc: np.ufunc, array: Any, axis: int = 0, dtype: Any = None, out: Any = None
) -> Any:
    scan = partial(_accumulate_block, ufunc, dtype)
    made = apply_gufunc(scan, "(i)->(i)", array, axis=axis, allow_rechunk=True)
    return assigned_to_out(f"{ufunc.__name__}.accumulate", made, out)


METHODS: dict[str, Any] = {
    "__call__": _call,
    "outer": _outer,
    "reduce": _reduce,
    "accumulate": _accumulate,
}


def apply_foreign(ufunc: np.ufunc, method: str, /, *inputs: Any, **options: Any) -> Any:
    """Apply a method of the ufunc lazily."""
    if method not in METHODS:
        raise TypeError(
            f"{ufunc.__name__}.{method} is not implemented for Tessera arrays; call x.compute() "
            "first to get a NumPy array"
        )
    return METHODS[method](ufunc, *inputs, **options)
