# SPDX-License-Identifier: Apache-2.0
"""Conversions for a target of a write, which raise instead of storing another number.

Expressions go through the engine's checked cast. A chunk that Python assigns is checked where it
is, since its target may convert it in a way of its own.
"""

from collections.abc import Iterator
from typing import Any

import numpy as np

from tessera._graph.collections import is_expression
from tessera._runtime.errors import SizeError
from tessera._util.locations import is_zarr_array
from tessera.array._base.calls import make
from tessera.array._base.dtypes import dtype_name, kind_of
from tessera.array._ops.convert import optional


def _misfit(what: str, dtype: np.dtype[Any]) -> SizeError:
    return SizeError(
        f"{what} has values that do not fit {dtype}; choose another dtype, packing or fill value, "
        "or replace those values"
    )


def _fits(values: Any, dtype: np.dtype[Any]) -> bool:
    """Whether a cast changes the values of a NumPy array only by rounding or truncation."""
    have, want = kind_of(values.dtype), kind_of(dtype)
    if values.size == 0 or values.dtype == dtype:
        return True
    if have == want and have in "mM":
        is_finer = np.can_cast(values.dtype, dtype) and np.datetime_data(dtype)[0] != "W"
        back = values.astype(dtype).astype(values.dtype) if is_finer else values
        return bool(((back == values) | np.isnat(values)).all())
    if have in "SU" and want in "SU":
        return bool(np.strings.str_len(values).max() <= dtype.itemsize // dtype.alignment)
    if have in "iufcmM" and want in "iu":
        numbers = values.view("i8") if have in "mM" else values.real
        low, high, limits = numbers.min(), numbers.max(), np.iinfo(dtype)
        are_finite = bool(np.isfinite(low) and np.isfinite(high))
        return are_finite and limits.min <= int(low) and int(high) <= limits.max
    if have in "iufc" and want in "fc" and not np.can_cast(values.dtype, dtype):
        is_infinite = np.isinf(values.real.astype(dtype) if want == "f" else values.astype(dtype))
        return not (is_infinite.any() and np.isfinite(values[is_infinite]).any())
    return True


def _cast_block(block: Any, dtype: np.dtype[Any], fill: Any, what: str) -> Any:
    is_missing = block != block if fill is not None else np.zeros(block.shape, bool)
    with np.errstate(all="ignore"):
        made = block.astype(dtype)
        if not _fits(np.ma.compressed(block[~is_missing]), dtype):
            raise _misfit(what, dtype)
    if fill is not None:
        if (made[~is_missing] == fill).any():
            raise _misfit(what, dtype)
        made[is_missing] = fill
    return made


def cast_checked(x: Any, dtype: Any, what: str, fill: Any = None) -> Any:
    """Cast numbers as tess_cast_checked() does. `what` is the subject of the error's message."""
    dtype = np.dtype(dtype).newbyteorder("=")
    if not is_expression(x):
        return x.map_blocks(_cast_block, dtype, fill, what, dtype=dtype)
    if x.dtype.kind == "c" and dtype.kind in "iuf":
        x = x.astype(x.real.dtype)  # with NumPy's warning
    return make.cast_checked(x, dtype_name(dtype), optional(fill), what)


def _conversions(target: Any, values: Any) -> Iterator[tuple[Any, Any]]:
    """Yield each dtype to which an assignment converts, with the values that it converts."""
    if type(target).__module__.startswith("netCDF4") and getattr(target, "scale", False):
        offset, scale = getattr(target, "add_offset", None), getattr(target, "scale_factor", None)
        if offset is not None or scale is not None:
            values = np.round((values - (offset or 0)) / (scale or 1))
        if str(getattr(target, "_Unsigned", "")).lower() == "true" and target.dtype.kind == "i":
            yield f"u{target.dtype.itemsize}", values
            return
    yield getattr(target, "dtype", None), values
    for codec in getattr(target, "filters", None) or () if is_zarr_array(target) else ():
        config = getattr(codec, "codec_config", None) or getattr(codec, "get_config", dict)()
        if config.get("id") == "fixedscaleoffset":
            values = np.round((values - config["offset"]) * config["scale"])
            yield config.get("astype"), values
        elif config.get("id") == "astype":
            yield config["encode_dtype"], values


def check_assignment(target: Any, block: Any) -> None:
    """Raise if assigning a chunk to `target` would store other values."""
    if not isinstance(block, (np.ndarray, np.generic)):
        return
    values = block.compressed() if np.ma.isMaskedArray(block) else np.asarray(block)
    with np.errstate(all="ignore"):
        for dtype, converted in _conversions(target, values):
            if isinstance(dtype, (np.dtype, str)) and not _fits(converted, np.dtype(dtype)):
                raise _misfit("store: the array", np.dtype(dtype))
