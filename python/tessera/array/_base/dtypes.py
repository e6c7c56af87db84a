# SPDX-License-Identifier: Apache-2.0
"""NumPy's dtypes for the library's. bfloat16 is that of the package ml_dtypes, loaded when needed."""

from __future__ import annotations

import functools
import importlib
from collections.abc import Iterable
from typing import TYPE_CHECKING, Any

import numpy as np

from tessera._runtime.errors import UndeclaredTypeError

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


def has_native_order(dtype: np.dtype[Any]) -> bool:
    """Whether all parts of a dtype have this machine's byte order. `isnative` skips subarrays."""
    base = dtype.base
    if base is not dtype:
        return has_native_order(base)
    if dtype.names is None:
        return dtype.isnative
    return all(has_native_order(dtype[name]) for name in dtype.names)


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
        try:
            values = values.astype(target.char)
        except TypeError, ValueError:  # those of cftime, for example
            return None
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


def _misfit_message(found: np.dtype[Any], dtype: DTypeLike) -> str:
    return (
        f"a function returned {found} that does not fit the declared {dtype}; declare the dtype "
        "that it returns with dtype= or output_dtypes="
    )


def _misfit(found: np.dtype[Any], dtype: DTypeLike) -> TypeError:
    error = UndeclaredTypeError(_misfit_message(found, dtype))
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


def can_replace(found: Any, declared: np.dtype[Any]) -> bool:
    """Whether a compute can adopt `found`: both are numbers, or times or strings of one kind."""
    if not isinstance(found, np.dtype) or found.char in "gG":
        return False
    kinds = {found.kind, kind_of(declared)}
    if kinds in ({"S"}, {"U"}):
        return found.itemsize > 0 and declared.itemsize > 0
    return kinds <= set("biufc") or kinds in ({"m"}, {"M"})


class DtypeCheck:
    """Compares the chunks of one result of a function with the dtype that a compute assumes.

    `part` is the number of the result's first array in the engine. `seen` has the dtypes that its
    chunks are known to have, and `original` is the one that the program has declared.
    """

    def __init__(
        self,
        part: int,
        dtype: np.dtype[Any],
        original: np.dtype[Any],
        seen: Iterable[np.dtype[Any]],
    ) -> None:
        self.part, self.dtype, self._original, self._seen = part, dtype, original, set(seen)

    def check_dtype(self, found: Any) -> None:
        """Raise UndeclaredTypeError if a chunk of this dtype requires a correction."""
        if not can_replace(found, self.dtype) or (found := found.newbyteorder("=")) in self._seen:
            return
        if found == self.dtype:
            self._seen.add(found)
        elif not self._seen or found == self._original or not np.can_cast(found, self.dtype):
            error = UndeclaredTypeError(_misfit_message(found, self.dtype))
            error.part, error.found, error.is_mixed = self.part, found.str, bool(self._seen)
            raise error

    def check_translation(self) -> None:
        """Raise an error if the function must not be replaced by an expression, which is plain."""

    def check(self, chunk: Any) -> None:
        """The same for a chunk. Python numbers and empty arrays only have to fit."""
        if getattr(chunk, "size", 0) != 0:
            self.check_dtype(getattr(chunk, "dtype", None))


class StrictCheck(DtypeCheck):
    """The check of a result that is followed by operations that a compute cannot repeat."""

    def __init__(self, dtype: np.dtype[Any]) -> None:
        super().__init__(0, dtype, dtype, ())

    def check_dtype(self, found: Any) -> None:
        if can_replace(found, self.dtype) and found.newbyteorder("=") != self.dtype:
            raise TypeError(
                f"compute: a function returned {found}, but an unpickled array or a long chain of "
                f"operations uses the declared {self.dtype}; declare the dtype that it returns "
                "with dtype= or output_dtypes="
            )


def constant(value: Any, dtype: DTypeLike) -> Any:
    """Convert numbers as NumPy's assignment does. NaN and overflow raise for an integer dtype."""
    is_integral = kind_of(dtype) in "iu" and np.asarray(value).dtype.kind in "iuf"
    if is_integral:  # NumPy checks only numbers of Python
        return np.array(np.asarray(value).tolist(), dtype_of(dtype))
    return np.array(value, dtype_of(dtype))
