# SPDX-License-Identifier: Apache-2.0
"""What users give in place of arrays, brought to arrays of the current session."""

from __future__ import annotations

import functools
from typing import TYPE_CHECKING, Any

import numpy as np

from tessera import _core
from tessera._session import current
from tessera.array._adapt import Masked, MaskError
from tessera.array._call import make
from tessera.array._chunks import normalize
from tessera.array._dtypes import dtype_of, kind_of
from tessera.array._objects import read_lazily

if TYPE_CHECKING:
    from numpy.typing import DTypeLike

    from tessera.array._array import Array
    from tessera.array._chunks import Chunks

__all__ = ["asarray", "from_array", "from_dlpack"]

# Numbers of Python's own are weak: they take the dtype of the array that they meet.
WEAK = (bool, int, float, complex)


@functools.cache
def _name_of(dtype: np.dtype[Any]) -> str:
    return dtype.name  # which NumPy puts together anew each time


def dtype_name(dtype: DTypeLike) -> str:
    """The name of a dtype, for the extension."""
    return _name_of(dtype_of(dtype))


def is_of_numbers(dtype: DTypeLike) -> bool:
    """Whether elements are no times, strings, records or objects."""
    return kind_of(dtype) in "biufc"


def _is_sliced_lazily(x: Any) -> bool:
    """Whether `x` may be larger than memory. What has labels is not sliced by places."""
    return (
        not isinstance(x, (np.ndarray, np.generic))
        and isinstance(getattr(x, "dtype", None), np.dtype)
        and hasattr(x, "shape")
        and hasattr(x, "__getitem__")
        and not hasattr(x, "loc")
    )


def refuse_mask(x: Any) -> None:
    """Raises if elements of `x` may be missing."""
    if isinstance(x, Masked) or (hasattr(x, "mask") and np.ma.is_masked(x)):
        raise MaskError("this function takes no masks; x.filled(nan) and x.compressed() have none")


def from_array(
    x: Any,
    chunks: Chunks = "auto",
    name: Any = None,
    lock: Any = False,
    *,
    getitem: Any = None,
    **ignored: Any,
) -> Array:
    """A NumPy array, or what has the buffer protocol, as an array over the same memory; or anything
    with a shape, a dtype and slices, which tasks read under `lock` when they need them.

    Nothing is copied but what lies in the other byte order. The memory has to stay as it is until
    computes that read it have ended. Further arguments of Dask's are accepted and mean nothing here.
    """
    if isinstance(x, _core.Array):
        raise ValueError(
            "from_array: this is an array of Tessera already; rechunk() cuts it otherwise"
        )
    refuse_mask(x)
    if getitem is not None or hasattr(lock, "acquire") or _is_sliced_lazily(x):
        return read_lazily(x, chunks, lock, getitem)
    data = np.asanyarray(x)
    if not data.dtype.isnative:
        data = data.astype(data.dtype.newbyteorder("="))
    if not is_of_numbers(data.dtype):
        raise TypeError(f"from_array: {data.dtype} is no element type of Tessera, only numbers are")
    cut = normalize(chunks, data.shape, data.itemsize)
    made: Array = _core.from_buffer(current(), data.view(np.ndarray), _name_of(data.dtype), cut)
    return made


def check_device(device: str | None) -> None:
    """Refuses devices that are not there."""
    if device not in (None, "cpu"):
        raise ValueError(f"there is no device {device!r}, only 'cpu'")


def _has_arrays(a: Any) -> bool:
    return (
        any(map(_has_arrays, a))
        if isinstance(a, (list, tuple))
        else isinstance(a, (_core.Array, Masked))
    )


def asarray(
    a: Any,
    dtype: DTypeLike | None = None,
    *,
    chunks: Chunks = "auto",
    device: str | None = None,
    copy: bool | None = None,
    **ignored: Any,
) -> Array:
    """`a` as an array: arrays as they are, all else by way of NumPy's asarray().

    With `copy` it has elements of its own; without it (False) it refuses what has no memory to share.
    """
    check_device(device)
    if isinstance(a, _core.Array):
        made: Array = a  # type: ignore[assignment]
        if dtype is not None and dtype_of(dtype) != made.dtype:
            return make.cast(made, dtype_name(dtype))
        return made[...] if copy else made
    refuse_mask(a)
    if _has_arrays(a):
        from tessera.array import stack

        return asarray(stack([asarray(part) for part in a]), dtype)
    if hasattr(a, "dims") and isinstance(getattr(a, "data", None), _core.Array):  # of xarray
        return asarray(a.data, dtype, copy=copy)
    if _is_sliced_lazily(a) and not copy:
        return asarray(from_array(a, chunks), dtype)
    data = np.array(a, dtype=dtype, copy=True) if copy else np.asarray(a, dtype)
    if copy is False and data is not a and not np.may_share_memory(data, a):
        raise ValueError(
            f"asarray: {type(a).__name__} to {data.dtype} is not possible without copy"
        )
    return from_array(data, chunks)


def from_dlpack(x: Any, /, *, device: str | None = None, copy: bool | None = None) -> Array:
    """The memory of another library's array, by DLPack."""
    check_device(device)
    data = np.from_dlpack(x)
    return from_array(data.copy() if copy else data)


def optional(x: Any) -> Array | None:
    """An array, but None stays."""
    return None if x is None else asarray(x)


def operand(x: Any) -> Any:
    """`x` as an operand of the extension: an array or a weak number."""
    return x if isinstance(x, _core.Array) or type(x) in WEAK else asarray(x)


def operands(*values: Any) -> list[Any]:
    """Operands of which one at least is an array, so that there is a session."""
    found = [operand(x) for x in values]
    if not any(isinstance(x, _core.Array) for x in found):
        found[0] = asarray(found[0])
    return found


def is_operand(x: Any) -> bool:
    """Whether an operator takes `x`, or leaves it to the other's own operator."""
    return isinstance(x, (_core.Array, *WEAK, np.ndarray, np.generic, list, tuple))
