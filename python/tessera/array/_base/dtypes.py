# SPDX-License-Identifier: Apache-2.0
"""NumPy's dtypes for the library's. bfloat16 is that of the package ml_dtypes, loaded when needed."""

from __future__ import annotations

import functools
import importlib
from typing import TYPE_CHECKING, Any

import numpy as np

from tessera._runtime.errors import UndeclaredTypeError
from tessera._util import policy

if TYPE_CHECKING:
    from numpy.typing import DTypeLike


def dtype_of(dtype: DTypeLike) -> np.dtype[Any]:
    """np.dtype(), which knows the name "bfloat16" too."""
    if type(dtype) is str and dtype == "bfloat16":
        try:
            importlib.import_module("ml_dtypes")
        except ImportError as error:
            raise TypeError("bfloat16 needs the package ml_dtypes") from error
    return np.dtype(dtype)


def kind_of(dtype: DTypeLike) -> str:
    """NumPy's letter for the kind of a dtype, which here is "f" for bfloat16 too."""
    found = dtype_of(dtype)
    return "f" if found.kind == "V" and found.name == "bfloat16" else found.kind


def is_encoded(dtype: DTypeLike) -> bool:
    """Whether the engine holds a dtype as integers, as it does times and strings (`encoded.py`)."""
    return kind_of(dtype) not in "biufc"


@functools.cache
def _name_of(dtype: np.dtype[Any]) -> Any:
    return dtype if is_encoded(dtype) else dtype.name  # which NumPy puts together anew each time


def dtype_name(dtype: DTypeLike) -> Any:
    """What `Array.dtype_name` is for a dtype: its name, or an encoded dtype itself."""
    return _name_of(dtype_of(dtype))


def limits_of(dtype: DTypeLike) -> Any:
    """np.finfo(), of bfloat16 too."""
    found = dtype_of(dtype)
    return (importlib.import_module("ml_dtypes") if found.name == "bfloat16" else np).finfo(found)


def _encode_exactly(values: Any, target: np.dtype[Any]) -> Any:
    if values.dtype.kind == "O" and target.kind in "mM":  # such as those of the module datetime
        values = values.astype(target.char)
    elif values.dtype.kind in "OT":
        values = np.array(values.tolist())
    if values.dtype.kind != target.kind or not np.can_cast(values.dtype, target, "same_kind"):
        return None
    cast = values.astype(target)
    return cast if ((cast.astype(values.dtype) == values) | (values != values)).all() else None


def cast_exactly(values: Any, dtype: DTypeLike) -> Any:
    """Cast a NumPy array, or return None if that changes a value.

    Floats may be rounded to fewer digits, but must not overflow. Integers must stay exact.
    """
    target = dtype_of(dtype)
    if values.dtype == target:
        return values
    if is_encoded(target):
        return _encode_exactly(values, target)
    source = values
    if values.dtype.kind == "O":  # such as the results of numpy.frompyfunc
        source = np.array(values.tolist())
    have, want = kind_of(source.dtype), kind_of(target)
    if have == "O" and want in "fc":
        return source.astype(target)
    if have not in "biufc":
        return None
    if have == "c" and want != "c":
        return None if source.imag.any() else cast_exactly(source.real, target)
    with np.errstate(all="ignore"):
        cast = source.astype(target)
        if have in "fc" and want in "fc":
            is_narrower = not np.can_cast(source.dtype, target)
            overflows = is_narrower and (np.isfinite(source) & ~np.isfinite(cast)).any()
            return None if overflows else cast
        # Neither comparison is enough: the first rounds integers, the second wraps them.
        is_exact = (cast == source).all() and (cast.real.astype(source.dtype) == source).all()
    if is_exact and cast.size:  # On AArch64 both accept 2**63 - 1 for 2.0**63, as casts saturate.
        is_exact = cast.real.max().item() == source.max().item()
    return cast if is_exact else None


def _misfit(found: np.dtype[Any], dtype: DTypeLike) -> TypeError:
    message = (
        f"a function returned {found} that does not fit the declared {dtype}; declare the dtype "
        "that it returns with dtype= or output_dtypes="
    )
    if not policy.widens_dtypes:
        return TypeError(message)
    error = UndeclaredTypeError(message)
    error.found = None if is_encoded(found) or is_encoded(dtype) else found.name
    return error


def fitted(chunk: Any, dtype: DTypeLike) -> Any:
    """Cast what a function on chunks made to the declared dtype, which has to hold its values."""
    cast = cast_exactly(chunk, dtype)
    if cast is None:
        raise _misfit(chunk.dtype, dtype)
    return cast


def is_wider(value: Any, dtype: np.dtype[Any]) -> bool:
    """Whether `value` has numbers of a dtype that the engine has, but that `dtype` cannot hold.

    Even if these values fit, arithmetic on them could then overflow or round.
    """
    found = getattr(value, "dtype", dtype)
    if found == dtype or not isinstance(found, np.dtype) or found.char in "gG":
        return False
    kinds = {found.kind, kind_of(dtype)}
    if kinds == {"i", "u"} and np.promote_types(found, dtype).kind == "f":
        return False
    return kinds <= set("biufc") and not np.can_cast(found, dtype)


def check_precision(value: Any, dtype: np.dtype[Any], part: int = 0) -> None:
    """Raise an error in place of narrowing. `part` is the number of the function's result."""
    if is_wider(value, dtype):
        error: Any = _misfit(value.dtype, dtype)
        error.part = part
        raise error


def constant(value: Any, dtype: DTypeLike) -> Any:
    """Convert numbers as NumPy's assignment does. NaN and overflow raise for an integer dtype."""
    is_integral = kind_of(dtype) in "iu" and np.asarray(value).dtype.kind in "iuf"
    if is_integral:  # NumPy checks only numbers of Python
        return np.array(np.asarray(value).tolist(), dtype_of(dtype))
    return np.array(value, dtype_of(dtype))
