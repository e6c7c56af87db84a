# SPDX-License-Identifier: Apache-2.0
"""What operations do with masked arrays. The record of an operation names its rule.

A rule calls the operation for the elements, and builds the mask of the result beside it. The
implementation of an operation without a rule gets only plain arrays.
"""

import functools
import numbers
import operator
from collections.abc import Callable
from typing import Any

import numpy as np

from tessera._util.nested import leaves, mapped
from tessera.array._base.adapt import become, has_mask
from tessera.array._base.calls import make
from tessera.array._base.catalog import traits_of
from tessera.array._base.mask_flags import CLEAR, DERIVED, clearness
from tessera.array._base.traits import Kind, Masks
from tessera.array._chunking.calls import Call
from tessera.array._classes import internal
from tessera.array._classes.dispatch import dispatch
from tessera.array._classes.masked import (
    MaskedArray,
    data_of,
    has_only_masks,
    hide_nothing,
    masked,
    may_have_mask,
    nowhere,
)
from tessera.array._functions.origins import redeclared
from tessera.array._ops.convert import WEAK, asarray, without_mask
from tessera.array._ops.elementwise.table import assigned_to_out

Function = Callable[..., Any]


def _is_beyond_one(x: Any) -> Any:
    return (x < -1) | (x > 1)


def _is_not_finite(x: Any) -> Any:
    return ~internal.isfinite(x)


def _is_tiny_divisor(x: Any, y: Any) -> Any:
    """Whether the divisor is zero, or so small that the quotient would overflow."""
    sizes = [abs(one if one.dtype.kind in "fc" else one.astype(float)) for one in (x, y)]
    return sizes[0].astype(float) * np.finfo(float).tiny >= sizes[1]


# The functions that numpy.ma masks outside their domains: where that is, and what it puts there.
DOMAINS: dict[str, tuple[Function, int]] = {
    "acos": (_is_beyond_one, 0),
    "acosh": (lambda x: x < 1, 1),
    "asin": (_is_beyond_one, 0),
    "atanh": (lambda x: (x < -1 + 1e-15) | (x > 1 - 1e-15), 0),
    "i0": (_is_not_finite, 0),  # whose formula divides
    "sqrt": (lambda x: x < 0, 0),
    **{name: (lambda x: x <= 0, 1) for name in ("log", "log10", "log2")},
    **{name: (_is_tiny_divisor, 1) for name in ("divide", "floor_divide", "fmod", "remainder")},
}

# The operators that numpy.ma defines itself, and whether they mask results that are not finite.
# They leave the elements of the first operand under the mask.
OPERATORS = {
    "add": False,
    "subtract": False,
    "multiply": False,
    "divide": True,
    "floor_divide": True,
    "power": True,
}


def as_index(x: Any) -> Any:
    """Remove the mask of an index. As in NumPy, its data selects."""
    return x.data if isinstance(x, MaskedArray) else x


def _protected(old: MaskedArray, new: MaskedArray) -> MaskedArray:
    """Undo an assignment where the mask is hard, and the element was or has become missing."""
    is_kept = old._hardness & (old.mask | new.mask)
    made = old._view(internal.where(is_kept, old.data, new.data), new.mask | is_kept)
    made._was_clear = new._was_clear
    return made


def _leaves_mask(x: Any, indices: Any, value: Any) -> bool:
    """NumPy assigns only to the elements if the index is a masked array, and the value is not."""
    is_masked_index = len(indices) == 1 and has_mask(indices[0])
    return isinstance(x, MaskedArray) and is_masked_index and not has_mask(value)


def moved(name: str, args: Any) -> Any:
    """Apply an operation of the C library that only moves elements to the data and to the masks."""
    traits = traits_of(name)
    pairs = [
        (x if letter in "xXv" else mapped(as_index, x), letter in "xXv")
        for x, letter in zip(args, traits.parameters, strict=True)
    ]

    def call(part: Callable[[Any], Any]) -> Any:
        return getattr(make, name)(*(mapped(part, x) if moves else x for x, moves in pairs))

    if not (found := leaves(pairs, MaskedArray)):
        return call(data_of)

    def joined(data: Any, mask: Any, hardness: Any = None) -> Any:
        made = found[0].like(data, mask)._hardened(hardness)
        made._was_clear, made._hides_nothing = clearness(*found), hide_nothing(args)
        if traits.parameters[0] == "X" and len({repr(x.fill_value) for x in found}) > 1:
            made.fill_value = None
        return made

    parts = [call(data_of), call(lambda x: masked(x).mask)]
    if traits.kind is Kind.ASSIGNMENT:
        is_soft = getattr(args[0], "_hardness", None) is None
        if name == "setitem" and _leaves_mask(args[0], args[2], args[-1]):
            parts[1] = args[0].mask
        return joined(*parts) if is_soft else _protected(args[0], joined(*parts))
    if any(x._hardness is not None for x in found):
        parts.append(call(lambda x: masked(x)._hardness_array()))
    return tuple(map(joined, *parts)) if type(parts[0]) is tuple else joined(*parts)


def _assign(function: Function, x: Any, key: Any, value: Any) -> None:
    if value is np.ma.masked:  # NumPy leaves the elements as they are
        made: Any = masked(x).copy()
        (mask := made.mask)[key] = True
        made.mask, made._was_clear = mask, 0
        become(x, made)
    elif isinstance(key, np.ndarray) and _leaves_mask(x, [key], value):
        mask = x.mask.copy()
        function(x, key, value)
        x.mask = mask
    else:
        stays_plain = not has_mask(x) and has_mask(value) and clearness(value) >= DERIVED
        function(x, key, data_of(value) if stays_plain else value)


def _has_masked_axes(operands: Any) -> bool:
    """A masked array without axes computes to a plain scalar, whose domain NumPy does not check."""
    return any(has_mask(x) and x.ndim > 0 for x in operands)


def _united(name: str, function: Function, args: Any, options: dict[str, Any]) -> Any:
    args = [masked(x) if type(x) in (list, tuple) else x for x in args]
    operands = tuple(map(data_of, args))
    made = dispatch(name, function, operands, {key: data_of(x) for key, x in options.items()})
    given = (*args, *options.values())
    first = masked(next(filter(has_mask, given)))
    mask = functools.reduce(operator.or_, (masked(x).mask for x in given if may_have_mask(x)))
    if name in DOMAINS and _has_masked_axes(args):
        is_outside, filler = DOMAINS[name]
        numbers = [asarray(x) for x in operands[: getattr(function, "nin", 1)]]
        outside = is_outside(*(x.astype("int64") if x.dtype.kind == "m" else x for x in numbers))
        made, mask = internal.where(outside, asarray(filler, made.dtype), made), mask | outside
    if isinstance(made, tuple):
        return tuple(first._view(x, mask) for x in made)
    made = first._view(made, mask)
    made._hides_nothing = name not in DOMAINS and hide_nothing(given)
    if traits_of(name).resets_fill_value:
        made.fill_value = None
    return made


def _chosen(name: str, function: Function, args: Any, options: dict[str, Any]) -> Any:
    call = Call(function, args, options)
    holds, x, y = masked(call["condition"]), call["x"], call["y"]
    if x is None or y is None:
        return internal.where(holds.filled(0), data_of(x), data_of(y))
    masks = (False if type(one) in WEAK else masked(one).mask for one in (x, y))
    return MaskedArray(
        internal.where(holds.data, data_of(x), data_of(y)),
        internal.where(holds.data, *masks) | holds.mask,
    )


def _reduced_without_gaps(
    name: str, function: Function, x: MaskedArray, options: dict[str, Any]
) -> MaskedArray:
    """Reduce all elements, which is faster than testing a mask for each of them."""
    made = function(x.data, **options)
    if name.removeprefix("nan") in ("argmin", "argmax"):
        return made  # type: ignore[no-any-return]
    mask = nowhere(made)
    if divides := name.removeprefix("nan") in ("mean", "var", "std"):
        mask = with_invalid_quotients(mask, made)
    result = MaskedArray(made, mask)
    result._hides_nothing = not divides
    return result


def _reduced(name: str, function: Function, args: Any, options: dict[str, Any]) -> Any:
    x, plain = masked(args[0]), name.removeprefix("nan")
    options = dict(zip(function.__code__.co_varnames[1:], args[1:], strict=False)) | options
    degrees = max(options.get("correction") or options.get("ddof", 0), 0)
    has_elements = x._hides_nothing and x._is_counted and x.size > 0
    if has_elements and degrees == 0 and options.get("where", True) is True:
        return _reduced_without_gaps(name, function, x, options)
    options["where"] = there = ~x.mask & options.get("where", True)
    along = {"axis": options.get("axis"), "keepdims": options.get("keepdims", False)}
    is_extreme = plain in ("min", "max")
    may_lack_numbers = is_extreme and plain != name and "initial" not in options
    if is_extreme:
        lowest = 0 if x.dtype == bool else -np.inf
        options.setdefault("initial", np.inf if plain == "min" else lowest)
    is_text = plain in ("any", "all") and x.dtype.kind in "SU"
    made = function(x.data.astype(bool) if is_text else x.data, **options)
    if plain in ("argmin", "argmax"):
        return internal.maximum(made, 0)
    if name == "count_nonzero" and x._is_counted and x.size == 0:
        return made
    if may_lack_numbers and made.dtype.kind in "fcmM":
        missing = np.array("NaT", made.dtype) if made.dtype.kind in "mM" else np.nan
        made = internal.where(internal.any(there & ~internal.isnan(x.data), **along), made, missing)
    mask = (count := internal.sum(there, **along)) <= degrees
    if is_extreme and made.dtype.kind in "mM":  # arithmetic on the initial value would overflow
        made = internal.where(mask, np.array("NaT", made.dtype), made)
    if degrees > 0 and not made.ndim and made.dtype.kind == "f":  # numpy.ma masks only 0 / 0 then
        made = internal.where(mask, np.nan, made)
        mask = count == 0 if plain != name else (count == 0) | (count == degrees)
    if plain in ("mean", "var", "std"):
        mask = with_invalid_quotients(mask, made)
    return MaskedArray(made, mask)


def with_invalid_quotients(mask: Any, mean: Any) -> Any:
    """Add the means that are not finite to a mask. numpy.ma does so when it divides arrays."""
    return mask | ~internal.isfinite(mean) if mean.ndim and mean.dtype.kind in "fcm" else mask


def average(a: Any, weights: Any, axis: Any, keepdims: bool, may_be_plain: bool) -> tuple[Any, Any]:
    """Return the result of `ma.average` and the sum of its weights, which have no mask."""
    x = masked(a)
    mean, total = internal.average(x.data, axis, weights, True, keepdims, where=~x.mask)
    if may_be_plain and not has_mask(a):
        return mean, total
    made = x.like(mean, with_invalid_quotients(total == 0, mean))
    made.fill_value = None
    return made, total


def average_again(*args: Any) -> Any:
    """Repeat an average. A function may have returned a mask that it had not declared."""
    return average(*args)[0]


def _scanned(name: str, function: Function, args: Any, options: dict[str, Any]) -> MaskedArray:
    x = masked(args[0])
    made = function(x.filled(traits_of(name).neutral), *args[1:], **options)
    return MaskedArray(made, x.mask.reshape(made.shape))


def _carried(name: str, function: Function, args: Any, options: dict[str, Any]) -> MaskedArray:
    x = masked(args[0])
    if x.dtype.kind != "f":
        return x._view(function(x.data, *args[1:], **options), x.mask)
    made = function(x.filled(np.nan), *args[1:], **options)
    return x._view(internal.where(x.mask, x.data, made), x.mask)


def _multiplied(name: str, function: Function, args: Any, options: dict[str, Any]) -> MaskedArray:
    """Sum the products whose factors are both there. A sum is missing if all of them are."""
    x, y = masked(args[0]), masked(args[1])
    pairs = function(*((~one.mask).astype("float32") for one in (x, y)), *args[2:], **options)
    is_empty = x._is_counted and x.size == 0
    made = function(x.filled(0), y.filled(0), *args[2:], **options)
    return MaskedArray(made, False if is_empty else pairs == 0)


RULES: dict[Masks, Callable[[str, Function, Any, dict[str, Any]], Any]] = {
    Masks.UNITED: _united,
    Masks.CHOSEN: _chosen,
    Masks.REDUCED: _reduced,
    Masks.SCANNED: _scanned,
    Masks.CARRIED: _carried,
    Masks.MULTIPLIED: _multiplied,
}


def has_rule(name: str, function: Function, args: Any, options: dict[str, Any]) -> bool:
    """Whether a call of the operation `name` can take masked arrays."""
    return traits_of(name).takes_masks(Call(function, args, options))


def _on_elements(function: Function, unmask: Function, args: Any, options: dict[str, Any]) -> Any:
    args, options = mapped(lambda x: unmask(masked(x)) if has_mask(x) else x, (args, options))
    return function(*args, **options)


def _may_leave_domain(name: str, args: Any) -> bool:
    """Whether numpy.ma may mask the result for finite elements that are not masked."""
    last = args[-1] if args[1:] and isinstance(args[-1], numbers.Real) else None
    if name == "power":
        return last is None or last < 0 or last % 1 != 0
    return name in DOMAINS and (last is None or last == 0)


def apply(name: str, function: Function, args: Any, options: dict[str, Any]) -> Any:
    """Call the operation `name` with arguments that have masks. `function` implements it."""
    rule = traits_of(name).masks
    if not has_rule(name, function, args, options):
        return _on_elements(function, lambda x: without_mask(x, name), args, options)
    if rule is Masks.IGNORED:
        return _on_elements(function, data_of, args, options)
    if name == "__setitem__":
        return _assign(function, *args)
    if rule is Masks.PASSED or not args:
        return function(*args, **options)  # its operations come to array/_grid/primitives.py
    if (out := options.get("out")) is not None:
        rest = {key: x for key, x in options.items() if key != "out"}
        where = True if rule is Masks.REDUCED else rest.pop("where", True)
        made = dispatch(name, function, args, rest)
        is_plain = clearness(args, options) >= DERIVED and not leaves(out, MaskedArray)
        return assigned_to_out(name, data_of(made) if is_plain else made, out, where)
    made = RULES[rule](name, function, args, options)
    limit = DERIVED if _may_leave_domain(name, args) else CLEAR
    for part in leaves(made, MaskedArray):
        part._was_clear = min(clearness(args, options), limit)
    return made


def with_wide_scalars(operands: tuple[Any, ...]) -> tuple[Any, ...]:
    """numpy.ma gives Python numbers 64 bits, so short types do not overflow."""
    return tuple(np.asarray(x)[()] if type(x) in (int, float) else x for x in operands)


def operate(name: str, *operands: Any) -> Any:
    """The operator of the operation `name`, where an operand is masked or has been corrected."""
    if not has_only_masks(operands):
        return internal.call(name, *operands)
    if name not in OPERATORS:
        return _operated(name, operands)
    if any(type(x) is int and np.asarray(x).dtype.hasobject for x in operands):
        return _operated(name, tuple(x if type(x) is int else x.astype(object) for x in operands))
    made = _operated(name, with_wide_scalars(operands))
    dtypes = [x.dtype for x in operands if type(x) not in (int, float) and hasattr(x, "dtype")]
    if len(dtypes) != 1 or made.dtype == dtypes[0] or not made._is_counted:
        return made
    try:  # Dask declares the dtype for plain arrays, and files are made with it
        declared = _operated(name, operands).dtype
    except OverflowError:
        return made
    if declared == made.dtype:
        return made
    shown = made._view(redeclared(made.data, declared), made.mask)
    shown._hides_nothing = made._hides_nothing
    return shown


def _operated(name: str, operands: tuple[Any, ...]) -> Any:
    made = internal.call(name, *operands)
    if name not in OPERATORS or not isinstance(made, MaskedArray):
        return made
    if not OPERATORS[name] and (made._was_clear >= DERIVED or made._hides_nothing):
        return made
    mask = made.mask
    if OPERATORS[name] and made.dtype.kind in "fc" and _has_masked_axes(operands):
        mask = mask | ~internal.isfinite(made.data)
    before = asarray(data_of(operands[0])).astype(made.dtype)
    return made._view(internal.where(mask, before, made.data), mask)
