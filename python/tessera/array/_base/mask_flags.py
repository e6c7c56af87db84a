# SPDX-License-Identifier: Apache-2.0
"""How the mask of a chunk passes between the engine and Python: as a byte of flags for each element.

A hard mask protects its elements from assignment. Any function may harden or soften the chunks that
it returns, and nothing declares that, so the hardness is computed along with the mask. A soft mask
may also pass as an array of bool.
"""

from typing import Any

import numpy as np

from tessera._graph.collections import Masked
from tessera._runtime.errors import UndeclaredMaskError
from tessera._util import policy
from tessera._util.nested import leaves

MISSING, HARD = 1, 2

# Values of `_was_clear`, with which functions that know no masks take a masked array. It is CLEAR
# if it is made only of masked arrays in which nothing was masked, as NumPy or a compute has found.
# It is PRESUMED clear if its mask comes from a file or a function: netCDF4 returns masked arrays for
# every variable. It is DERIVED from clear ones by a function that masks what is outside its domain.
PRESUMED, DERIVED, CLEAR = 1, 2, 3


def parts_of(x: Any) -> list[Any]:
    """Return the elements and the flags of a lazy masked array, or else just the array."""
    if not isinstance(x, Masked):
        return [x]
    if x._hardness is None:
        return [x.data, x.mask]
    return [x.data, x._hardness.astype(np.uint8) * HARD | x.mask]


def of_chunk(chunk: Any) -> Any:
    """Return the flags of a chunk, which need not be masked."""
    flags = np.ma.getmaskarray(chunk).astype(np.uint8)
    if np.ma.isMaskedArray(chunk) and chunk.hardmask:
        flags |= np.uint8(HARD)
    return flags


def chunk_of(data: Any, flags: Any, fill_value: Any) -> Any:
    """Return a masked array of NumPy. It is hard if all of its elements are."""
    is_hard = False
    if flags.dtype != bool:
        is_hard = flags.size > 0 and bool(flags.min() >= HARD)
        flags = (flags & MISSING).astype(bool)
    return np.ma.masked_array(data, flags, fill_value=fill_value, hard_mask=is_hard)


def undeclared_mask(value: Any, dtype: Any) -> UndeclaredMaskError:
    """Return the error for a masked chunk where a plain one of `dtype` was declared."""
    error = UndeclaredMaskError(
        "a function on chunks or a source of from_array returned masked elements that were not "
        "declared; pass meta=numpy.ma.array([]), or fill them with numpy.ma.filled"
        if np.ma.is_masked(value)
        else "a function on chunks or a source of from_array returned a masked array that was not "
        "declared; pass meta=numpy.ma.array([])"
    )
    has_fill = value is not np.ma.masked and value._fill_value is not None
    if has_fill and value.dtype == dtype and value.dtype.kind in "biuf":
        error.fill_value = value.fill_value.item()
    elif has_fill and value.dtype.kind in "mM":
        error.fill_value = value.fill_value.astype(value.dtype).astype(np.int64).item()
    return error


def fill_bytes(fill_value: Any, dtype: np.dtype[Any]) -> bytes:
    """Return a fill value in a form that can be compared. None stands for the default."""
    if dtype.kind not in "biuf":
        return b""
    with np.errstate(all="ignore"):
        value = np.ma.default_fill_value(dtype) if fill_value is None else fill_value
        return np.array(value).astype(dtype).tobytes()


def with_invalid_as_nan(x: Any) -> Any:
    """Return a plain array for a masked one whose sources hide nothing. Others stay as they are.

    Only invalid results, such as 0 / 0, are masked then. A file without masks gets NaN for them.
    """
    if not isinstance(x, Masked) or clearness(x) < DERIVED:
        return x
    known: Any = x
    is_whole = known._hides_nothing or known.dtype.kind not in "fc"
    return known.data if is_whole else known.filled(np.nan)


def check_loss(name: str, *, is_clear: bool) -> None:
    """Raise an error if the function `name` may not drop a mask, as it does in NumPy and Dask."""
    if not is_clear and not policy.drops_masks:
        raise ValueError(
            f"{name}: the result would lose the mask of an argument, as it does in NumPy and Dask; "
            "pass x.filled(value) or ma.getdata(x)"
            + (", or call ma.where to keep the mask" if name == "where" else "")
        )


def without_its_mask(name: str, x: Any) -> Any:
    """Return the elements of `x` for the function `name`, which drops masks."""
    if not isinstance(x, (Masked, np.ma.MaskedArray)):
        return x
    check_loss(name, is_clear=clearness(x) >= DERIVED)
    return x.data if isinstance(x, Masked) else np.asarray(x)


def clearness(*values: Any) -> int:
    """The lowest `_was_clear` of the masked arrays among the values."""
    found: Any = leaves(values, (Masked, np.ma.MaskedArray))
    each = (
        CLEAR * (not np.ma.is_masked(x)) if isinstance(x, np.ndarray) else x._was_clear
        for x in found
    )
    return min(each, default=CLEAR)
