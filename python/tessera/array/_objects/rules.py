# SPDX-License-Identifier: Apache-2.0
"""The public functions that take or make arrays of Python objects.

A public function first runs as it does for numbers. If it meets objects, it raises ObjectsError,
and `array/_base/adapt.py` calls its rule. A rule takes that function and its arguments.
"""

from __future__ import annotations

import inspect
import math
import operator
from collections.abc import Callable
from functools import partial
from typing import Any

import numpy as np

from tessera import _core
from tessera._graph.collections import Objects, lazy_variables
from tessera._util import hooks
from tessera._util.nested import leaves, mapped
from tessera._util.warnings import warn
from tessera.array._base import adapt
from tessera.array._base.chunks import axes_in
from tessera.array._base.encoded import TIME_SCALARS, has_fixed_size
from tessera.array._objects.grid import array_of, grid_of, sliced
from tessera.array._objects.moves import common_dtype, moved, positions_of
from tessera.array._ops.apply.blockwise import blockwise, is_array
from tessera.array._ops.apply.gufunc import apply_gufunc
from tessera.array._ops.convert import WEAK, is_sliced_lazily
from tessera.array._ops.elementwise.table import FUNCTIONS
from tessera.array._ops.manipulation.shape import broadcast_to
from tessera.array._ops.reduction.custom import reduction

Function = Callable[..., Any]

FOLDS = ("all", "any", "max", "mean", "min", "nanprod", "nansum", "prod", "sum")


def _public(name: str) -> Any:
    return getattr(hooks.array, name)


def _operand(x: Any) -> Any:
    if type(x) in WEAK or is_array(x):
        return x
    return _public("array")(x, object if isinstance(x, TIME_SCALARS) else None)


def elementwise(function: Function, *operands: Any, dtype: Any = None) -> Any:
    """Apply a function of NumPy to broadcast blocks. Without `dtype` it is tried on empty ones."""
    given = list(map(_operand, operands))
    arrays = [x for x in given if is_array(x)]
    if dtype is None:
        dtype = function(*(np.empty(0, x.dtype) if is_array(x) else x for x in given)).dtype
        dtype = common_dtype(dtype, *(x.dtype for x in arrays)) if dtype.kind in "SU" else dtype
    pairs = [one for x in given for one in (x, range(-x.ndim, 0) if is_array(x) else None)]
    return blockwise(function, range(-max(x.ndim for x in arrays), 0), *pairs, dtype=dtype)


def cast(x: Any, dtype: Any) -> Any:
    """`x.astype(dtype)`, where one of the two dtypes has no fixed size."""
    kind = np.dtype(dtype)
    if kind.kind in "mM" and np.datetime_data(kind)[0] == "generic":
        raise TypeError(f"astype: converting objects needs a unit, as in '{kind}[us]'")
    if x.dtype == kind and x.dtype.metadata == kind.metadata:
        return x.copy()
    return elementwise(operator.methodcaller("astype", kind), x, dtype=kind)


def _from_array(
    x: Any,
    chunks: Any = "auto",
    name: Any = None,
    lock: Any = False,
    *,
    getitem: Any = None,
    **more: Any,
) -> Any:
    if isinstance(x, Objects):
        raise ValueError(
            "from_array: the input is already a Tessera array; use rechunk() to change its chunks"
        )
    source = x if getitem is not None or is_sliced_lazily(x) else np.asarray(x)
    made = array_of(sliced(source, chunks, lock, getitem))
    if isinstance(name, str):
        made._given_name = name, made._node
    return made


def _converted(function: Function, *args: Any, **options: Any) -> Any:
    given = inspect.signature(function).bind(*args, **options)
    given.apply_defaults()
    (x, dtype), named = given.args[:2], given.arguments
    x = x.data if any(one is getattr(x, "variable", x) for one in lazy_variables(x)) else x
    if isinstance(x, (list, tuple)) and leaves(x, (Objects, _core.Array)):
        x = _public("stack")([_public("asarray")(part) for part in x])
    if not is_array(x):
        copy = named["copy"]  # which NumPy 1 does not take if it is None
        convert = np.asarray if copy is None else partial(np.array, copy=copy)
        x = x if is_sliced_lazily(x) else convert(x, dtype)
        x = _public("from_array")(x, named.get("chunks", "auto"))
    elif named.get("chunks", "auto") != "auto":
        x = x.rechunk(named["chunks"])
    x = x.astype(
        x.dtype if dtype is None else dtype, bool(named["copy"]), order=named["order"] or "K"
    )
    return x[(None,) * new] if (new := (named.get("ndmin") or 0) - x.ndim) > 0 else x


def _filled(function: Function, *args: Any, **options: Any) -> Any:
    """The function for numbers finds the shape and the chunks."""
    given = inspect.signature(function).bind(*args, **options)
    named, name = given.arguments, function.__name__.removesuffix("_like")
    value, dtype = named.get("fill_value"), named.get("dtype")
    if "a" in named:
        like = grid_of(named["a"])
        named["a"], dtype = positions_of(like), like.dtype if dtype is None else dtype
    named["dtype"] = dtype = np.asarray(value).dtype if dtype is None else np.dtype(dtype)
    if has_fixed_size(dtype):
        return function(*given.args, **given.kwargs)
    named.update({"dtype": np.int64} | ({"fill_value": 0} if name == "full" else {}))
    zeros = function(*given.args, **given.kwargs)
    if name != "full":
        value = getattr(np, name)((), dtype)
    one = value if is_array(value) else np.array(value, dtype)
    return moved(lambda x: broadcast_to(x, zeros.shape, zeros.chunks), [one], dtype=dtype)


def _moving(function: Function, x: Any, /, *args: Any, **options: Any) -> Any:
    return moved(lambda positions: function(positions, *args, **options), [x], (args, options))


def _joining(
    function: Function, arrays: Any, /, *args: Any, dtype: Any = None, **options: Any
) -> Any:
    return moved(lambda *positions: function(positions, *args, **options), arrays, dtype=dtype)


def _pad(
    function: Function, array: Any, pad_width: Any, mode: Any = "constant", **options: Any
) -> Any:
    if mode in ("edge", "wrap", "reflect", "symmetric") and options.get("reflect_type") != "odd":
        return _moving(function, array, pad_width, mode, **options)
    if mode != "constant":
        raise TypeError(f"pad: the mode {mode!r} is not supported for {array.dtype}")
    values = options.pop("constant_values", 0)
    values = values if is_array(values) else np.array(values, array.dtype)
    return moved(
        lambda x, ends: function(x, pad_width, constant_values=ends, **options),
        [array, values],
        dtype=array.dtype,
    )


def _reduce(name: str, a: Any, axis: Any = None, dtype: Any = None, keepdims: bool = False) -> Any:
    x = _public("asarray")(a, bool if name in ("any", "all") else dtype)
    if not isinstance(x, Objects):
        return _public(name)(x, axis=axis, keepdims=keepdims)
    if name == "mean":
        total = _reduce("sum", x, axis, None, keepdims)
        return total / (math.prod(x._grid.shape) // max(1, total.size))
    fold = getattr(np, name)
    return reduction(x, fold, fold, axis, keepdims, object)


def _extreme_index(name: str, a: Any, axis: Any = None, *, keepdims: bool = False) -> Any:
    x = _public("asarray")(a)
    line, (along,) = (x.ravel(), (0,)) if axis is None else (x, axes_in(axis, x.ndim, name))
    find = partial(getattr(np, name), axis=-1)
    found = apply_gufunc(
        find, "(i)->()", line, axis=along, output_dtypes=np.intp, allow_rechunk=True
    )
    shape = [1 if axis is None or a == along else size for a, size in enumerate(x.shape)]
    return found.reshape(shape) if keepdims else found


def _is_missing(block: Any) -> Any:
    from pandas import isnull  # type: ignore[import-untyped]

    return isnull(block)


def _isin(
    element: Any, test_elements: Any, assume_unique: bool = False, invert: bool = False
) -> Any:
    x, tests = (_public("asarray")(_operand(one)) for one in (element, test_elements))
    axes = range(x.ndim)
    pairs = x, axes, tests, range(x.ndim, x.ndim + tests.ndim)
    return blockwise(partial(np.isin, invert=invert), axes, *pairs, dtype=bool, concatenate=True)


def _clip(x: Any, /, min: Any = None, max: Any = None) -> Any:
    x = x if min is None else elementwise(np.maximum, x, min)
    return x.copy() if max is None else elementwise(np.minimum, x, max)


def _ufunc(name: str, *operands: Any) -> Any:
    if len(operands) != getattr(FUNCTIONS.get(name), "nin", 3):
        raise adapt.refusal(f"{name} with {len(operands)} arguments")
    return elementwise(getattr(np, name), *operands)


# Rules that take the function for numbers first.
ADAPTING: dict[str, Function] = {
    **dict.fromkeys((*adapt.MOVING, *adapt.MOVING_OBJECTS), _moving),
    **dict.fromkeys(adapt.JOINING, _joining),
    **dict.fromkeys(("array", "asanyarray", "asarray"), _converted),
    **dict.fromkeys(adapt.FILLING, _filled),
    "pad": _pad,
}
RULES: dict[str, Function] = {
    **{name: partial(_ufunc, name) for name in FUNCTIONS if hasattr(np, name)},
    **{name: partial(_reduce, name) for name in FOLDS},
    **{name: partial(_extreme_index, name) for name in ("argmax", "argmin")},
    **{name: operator.attrgetter(name) for name in ("ndim", "shape", "size")},
    "clip": _clip,
    "from_array": _from_array,
    "isin": _isin,
    "isnull": partial(elementwise, _is_missing, dtype=bool),
    "notnull": lambda values: ~elementwise(_is_missing, values, dtype=bool),
}


def in_memory(name: str, function: Function, args: Any, options: dict[str, Any]) -> Any:
    """Compute the arguments, with a warning, and call a function of NumPy that has no lazy form."""
    warn(f"{name}: this operation is not lazy for Python objects, so its arguments are computed")
    args, options = _public("compute")(args, options)
    made = function(*args, **options)
    kinds = (np.ndarray, np.generic)
    return mapped(lambda x: _public("asarray")(x) if isinstance(x, kinds) else x, made)


def apply(name: str, function: Function, args: Any, options: dict[str, Any]) -> Any:
    """Call the rule of a public function."""
    options = {key: value for key, value in options.items() if key != "out" or value is not None}
    if name not in RULES and name not in ADAPTING:
        if not hasattr(np, name):
            raise adapt.refusal(name)
        return in_memory(name, getattr(np, name), args, options)
    rule = RULES.get(name) or partial(ADAPTING[name], function)
    if options:
        try:
            inspect.signature(rule).bind(*args, **options)
        except (TypeError, ValueError):
            raise adapt.refusal(f"{name} with {', '.join(options)}") from None
    return rule(*args, **options)
