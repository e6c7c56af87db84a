# SPDX-License-Identifier: Apache-2.0
"""The casts of xarray's coders for lazy variables, which raise instead of storing another number."""

import contextvars
from collections.abc import Callable
from typing import Any

import numpy as np

from tessera._compat.xarray.patches import _is_ours
from tessera.array._encodings.time_units import NAT
from tessera.array._ops.convert import asarray, is_of_numbers
from tessera.array._ops.elementwise.table import required, where
from tessera.array._ops.io.narrowing import cast_checked

OTHER_SIGN = {("i", "true"): "u", ("u", "false"): "i"}  # by the stored kind and `_Unsigned`

# Whether the times in memory that are being written may have been lazy when the write began.
may_be_loaded = contextvars.ContextVar("may_be_loaded", default=False)


def _is_time(attrs: Any) -> bool:
    return "calendar" in attrs or str(attrs.get("dtype")).startswith("timedelta64")


def _subject(name: Any) -> str:
    return "a variable" if name is None else f"the variable {ascii(name)[:60]}"


def _cast(x: Any, dtype: np.dtype[Any], attrs: Any, name: Any, fill: Any = None) -> Any:
    kind = OTHER_SIGN.get((dtype.kind, str(attrs.get("_Unsigned")).lower()))
    meant = dtype if kind is None else np.dtype(f"{kind}{dtype.itemsize}")
    if x.dtype.kind == "f" and dtype.kind in "iu":
        x = x.round()
    fill = None if fill is None else np.array(fill).astype(dtype).astype(meant)[()]
    return cast_checked(x, meant, _subject(name), fill).astype(dtype, copy=False)


def with_fill_values(variable: Any, encoded: Any, name: Any) -> Any:
    """Return the data of `encoded`, which xarray has made by replacing the NaN of `variable`."""
    x, attrs = variable._data, encoded.attrs
    fill = attrs.get("_FillValue", attrs.get("missing_value"))
    dtype = np.dtype(encoded.encoding.get("dtype", encoded.dtype))
    if dtype.kind not in "iu" or x.dtype.kind not in "iuf":
        return encoded._data
    if np.size(fill) != 1 or not np.isfinite(fill := np.ravel(fill)[0]):
        return encoded._data
    is_converted = _is_time(attrs) or "scale_factor" in attrs or "add_offset" in attrs
    if x.dtype.kind == "f":
        # A number that is stored as it is, and equals the fill value, is a marker of the program's.
        x = x if is_converted else where(x == fill, np.nan, x)
        limits = np.iinfo(dtype)
        if "_Unsigned" not in attrs and (fill % 1 or not limits.min <= fill <= limits.max):
            return _cast(where(x == x, x, fill), dtype, attrs, name)
        return _cast(x, dtype, attrs, name, fill)
    if is_converted and fill != NAT:
        message = f"{_subject(name)} has a value that would become its fill value; choose another"
        return required(encoded._data, x != fill, message)
    return (
        _cast(x, dtype, attrs, name) if "_Unsigned" in attrs and x.dtype != dtype else encoded._data
    )


def in_stored_dtype(variable: Any, encoded: Any, name: Any) -> Any:
    """Return the data of `encoded`, which xarray has made by casting `variable`."""
    x, dtype = variable._data, encoded.dtype
    if not is_of_numbers(x.dtype) or not is_of_numbers(dtype) or np.can_cast(x.dtype, dtype):
        return encoded._data
    return _cast(x, dtype, encoded.attrs, name)


def checked(step: Callable[[Any, Any, Any], Any], variable: Any, encoded: Any, name: Any) -> Any:
    """Return the variable that a coder has `encoded`, with the checks of one of the steps above."""
    if encoded is variable:
        return encoded
    if _is_ours(variable._data):
        return encoded.copy(deep=False, data=step(variable, encoded, name))
    if may_be_loaded.get() and _is_time(encoded.attrs) and isinstance(variable._data, np.ndarray):
        old, new = (x.copy(deep=False, data=asarray(x._data)) for x in (variable, encoded))
        step(old, new, name).compute()
    return encoded
