# SPDX-License-Identifier: Apache-2.0
"""Calls that the extension hands back, because an array is encoded (`array/_base/encoded.py`) or has an
origin (`array/_functions/unsized.py`).

A rule builds its result from operations on the stored integers. An operation that has no rule, or
whose rule returns NotImplemented, raises TypeError.
"""

import operator
from collections.abc import Callable
from functools import partial
from typing import Any

import numpy as np

from tessera import _core
from tessera._runtime.errors import DeclinedTypeError
from tessera._serialize.registry import registered
from tessera.array._base.adapt import MASKS, need_of
from tessera.array._base.catalog import traits_of
from tessera.array._base.dtypes import is_encoded
from tessera.array._base.encoded import cast, storage_of, stored
from tessera.array._base.traits import Masks, Replay
from tessera.array._classes import internal
from tessera.array._encodings import moves, strings, times
from tessera.array._encodings.time_units import cast_time
from tessera.array._functions.apply import Task
from tessera.array._functions.marshal import apply
from tessera.array._functions.origins import arrays_in, changed_arrays, derived_by_shape, widened
from tessera.array._functions.unsized import derived
from tessera.array._ops.convert import asarray


def _of_truths(name: str, x: Any, *args: Any) -> Any:
    return getattr(_core.routines, name)(x.astype(bool), *args)


ROUTINES: dict[str, Callable[..., Any]] = {
    **moves.ROUTINES,
    **{name: partial(_of_truths, name) for name in ("nonzero", "argwhere", "flatnonzero")},
    "cast": lambda x, dtype: x.astype(dtype),
    "settle": lambda x: _core.routines.settle(stored(x)),
}


def _routine(name: str, *args: Any) -> Any:
    """Unlike the functions of the extension, this can be hashed by its name."""
    return getattr(_core.routines, name)(*args)


def _assign_after_reading(x: Any, key: Any, values: Any) -> Any:
    """Assign to the result of a function, and keep the optimizer from skipping what is overwritten.

    Those chunks may have a hard mask that was not declared, which only running the function shows.
    """
    made = _routine("assign", x, key, values)
    if made._backing is not None or x.dtype.kind == "V":
        return made
    old = _routine("slice", x, key)
    values = internal.where((old != old) & False, old, asarray(values, x.dtype))
    return _routine("assign", x, key, values)


def _product(name: str, *args: Any) -> Any:
    """A function may have returned masks that it had not declared. They leave out terms."""
    function = partial(_routine, name)
    if need_of(args) == MASKS:
        from tessera.array._classes import masked_rules

        return masked_rules.apply(name, function, args, {})
    return function(*args)


def _has_origin(args: Any) -> bool:
    return any(x._origin is not None for x in arrays_in(args))


def _checked(name: str, made: Any, args: Any) -> Any:
    if made is NotImplemented:
        dtypes = " and ".join(dict.fromkeys(str(x.dtype) for x in arrays_in(args)))
        raise DeclinedTypeError(f"{name}: this operation is not supported for {dtypes}")
    return made


def _family(args: Any) -> Any:
    """The module with the rules for the encoded arrays among `args`."""
    kinds = {x.dtype.kind for x in arrays_in(args) if x._encoded is not None}
    return times if kinds <= {"m", "M"} else strings


def elementwise(name: str, *operands: Any) -> Any:
    """Apply an element-wise operation of the library's table."""
    if _has_origin(operands):
        function = partial(_core.map, _core.ELEMENTWISE[name][0])
        return derived(name, function, operands, partial(internal.call, name))
    if name == "where":
        return moves.where(*operands)
    return _checked(name, _family(operands).elementwise(name, *operands), operands)


def _with_widened(function: Callable[..., Any], first: int, dtypes: list[Any], *args: Any) -> Any:
    """Call `function`. The arrays in `args[first:]` get at least their declared `dtypes`."""
    rest = iter(dtypes)
    return function(*args[:first], *changed_arrays(lambda x: widened(x, next(rest)), args[first:]))


def _keeping_declarations(name: str, function: Callable[..., Any], args: Any) -> Callable[..., Any]:
    """Return `function` for a replay. Indices that were declared as integers do not become masks."""
    traits = traits_of(name)
    if not traits.uses_declared_dtype and not traits.parameters:
        return function
    first = 1 if traits.parameters else 0
    dtypes = [x.dtype for x in arrays_in(args[first:])]
    return partial(_with_widened, function, first, dtypes) if dtypes else function


def _reduced(name: str, declared: np.dtype[Any], x: Any, **options: Any) -> Any:
    """Replay a reduction. As in Dask, sums have at least the dtype that was declared."""
    x = widened(x, declared) if traits_of(name).uses_declared_dtype else x
    return internal.call(name, x, **options)


def reduction(name: str, args: tuple[Any, ...]) -> Any:
    """Apply a reduction. `args` are those of `_core.reduce`."""
    number, x, axes, keepdims, *rest = args
    if x._origin is not None:
        ddof = {"ddof": rest[0]} if _core.REDUCTIONS[name][1] and rest else {}
        return derived(
            name,
            lambda y: _core.reduce(number, y, *args[2:]),
            (x,),
            partial(_reduced, name, x.dtype, axis=axes, keepdims=keepdims, **ddof),
        )
    if name in ("any", "all", "count_nonzero"):
        return _core.reduce(number, x.astype(bool), axes, keepdims, *rest)
    is_time = x.dtype.kind in "mM"
    made = times.reduction(name, x, axis=axes, keepdims=keepdims) if is_time else NotImplemented
    return _checked(name, made, args)


def _derived_routine(name: str, args: Any) -> Any:
    """Call an operation of the C library, and record it for the correction of its operands."""
    traits = traits_of(name)
    function = partial(_product if traits.masks is Masks.MULTIPLIED else _routine, name)
    if traits.replay is Replay.NEVER:
        return derived(name, function, args, None)
    if traits.replay is Replay.ANY_SHAPE:
        replay = partial(internal.call, name) if traits.moves else function
        return derived(name, function, args, replay, moves=traits.moves)
    may_hide_mask = name == "assign" and args[0]._origin is not None and args[0]._is_counted
    chosen: Callable[..., Any] = _assign_after_reading if may_hide_mask else function
    if all(x._is_counted for x in arrays_in(args)):
        chosen = _keeping_declarations(name, chosen, args)
        return derived_by_shape(name, chosen, args, moves=bool(traits.parameters))
    is_deferred = any(x._is_pending for x in arrays_in(args))
    return derived(name, chosen, args, chosen if is_deferred else None)


def routine(name: str, *args: Any) -> Any:
    """Call an operation of the C library by its name."""
    if _has_origin(args):
        return _derived_routine(name, args)
    rule = ROUTINES.get(name) or _family(args).ROUTINES.get(name)
    return _checked(name, NotImplemented if rule is None else rule(*args), args)


@registered
def _run_astype(descr: Any, task: Task) -> list[Any]:
    return [task.blocks[0].astype(np.lib.format.descr_to_dtype(descr))]


def converted(x: Any, dtype: np.dtype[Any]) -> Any:
    """Cast `x` where it or `dtype` is encoded."""
    if x._origin is not None:
        return derived(
            "astype", partial(cast, dtype=dtype), (x,), operator.methodcaller("astype", dtype)
        )
    if dtype.kind in "SUV" and dtype.itemsize == 0:
        dtype = np.empty(0, x.dtype).astype(dtype).dtype
    storage_of(dtype)  # which refuses objects
    kinds = {
        x.dtype.kind if x._encoded is not None else "",
        dtype.kind if is_encoded(dtype) else "",
    }
    if kinds <= {"m", "M", ""}:
        return cast_time(x, dtype)
    if x.dtype == dtype:
        return x.copy()
    if x.dtype.kind == dtype.kind != "V":
        return strings.resized(x, dtype)
    if dtype.kind == "b" and x.dtype.kind != "V":
        return stored(x).any(-1)
    if not np.can_cast(x.dtype, dtype, "unsafe"):
        raise TypeError(f"astype: {x.dtype} cannot be cast to {dtype}")
    if dtype.kind == "M" and np.datetime_data(dtype)[0] == "generic":
        raise DeclinedTypeError("astype: parsing dates needs a unit, as in 'datetime64[s]'")
    # Formatting and parsing are left to NumPy.
    kernel = partial(_run_astype, np.lib.format.dtype_to_descr(dtype))
    return apply(kernel, [asarray(x)], [(dtype, x.chunks)])[0]
