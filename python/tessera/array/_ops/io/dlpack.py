# SPDX-License-Identifier: Apache-2.0
"""The DLPack protocol of the array API standard."""

from __future__ import annotations

from types import SimpleNamespace
from typing import TYPE_CHECKING, Any

import numpy as np

from tessera import _core
from tessera.array._base.dtypes import dtype_of
from tessera.array._ops.convert import asarray, check_device, from_array, is_of_numbers

if TYPE_CHECKING:
    from tessera.array._classes.array import Array

__all__ = ["from_dlpack"]

CPU = (1, 0)
VERSION = (1, 0)


def _request_capsule(x: Any, device: str | None, copy: bool | None) -> Any:
    try:
        return x.__dlpack__(max_version=VERSION, dl_device=CPU if device else None, copy=copy)
    except TypeError:  # The producer predates these keywords.
        return x.__dlpack__()


def _view_capsule(capsule: Any) -> Any:
    """Consume a capsule, and return a read-only NumPy array that keeps its tensor alive."""
    owner, address, name, *packed = _core.take_tensor(capsule)
    shape, strides = (tuple(memoryview(one).cast("q")) for one in packed)
    dtype = dtype_of(name)
    if 0 in shape:
        return np.empty(shape, dtype)
    layout = dict(version=3, data=(address, True), typestr=dtype.str, shape=shape, strides=strides)
    return np.asarray(SimpleNamespace(owner=owner, __array_interface__=layout)).view(dtype)


def from_dlpack(x: Any, /, *, device: str | None = None, copy: bool | None = None) -> Array:
    """Wrap an array of another library by the DLPack protocol.

    Parameters
    ----------
    x : object
        An object that has a `__dlpack__` method.
    device : str, optional
        "cpu" asks `x` to copy its elements to main memory if they are on another device.
    copy : bool, optional
        The elements are copied unless this is False. In that case the result shares the memory of
        `x`, and each compute reads the current contents.

    Returns
    -------
    Array
        An array with automatic chunks. A Tessera array keeps its chunks and stays lazy, unless
        `copy` is true.

    Raises
    ------
    BufferError
        If the elements are not in main memory, or Tessera does not support their type.

    Notes
    -----
    Dask does not have this function.
    """
    check_device(device)
    if isinstance(x, _core.Array) and not copy:
        return asarray(x).copy()
    # Older producers cannot copy, so a required copy is always made here.
    data = _view_capsule(_request_capsule(x, device, None if copy else copy))
    return from_array(data, copy=copy is not False)


def to_capsule(
    x: Array,
    stream: object,
    max_version: tuple[int, int] | None,
    dl_device: tuple[int, int] | None,
    copy: bool | None,
) -> Any:
    """Implement `Array.__dlpack__`."""
    if stream is not None:
        raise ValueError(f"__dlpack__: stream must be None for the CPU, not {stream!r}")
    if dl_device is not None and tuple(dl_device) != CPU:
        raise BufferError(f"__dlpack__: dl_device must be the CPU, {CPU}, not {dl_device!r}")
    if not is_of_numbers(x.dtype) or x.dtype.char in "gG":
        raise BufferError(f"__dlpack__: DLPack has no type for {x.dtype}")
    is_versioned = max_version is not None and max_version[0] >= VERSION[0]
    data = x.__array__()
    if np.ma.is_masked(data):
        raise BufferError("__dlpack__: DLPack has no masks; pass x.filled(value) instead")
    # The engine computes into new memory, but a Python task may return memory of the user.
    convert: Any = np.asarray if x._backing is None or copy is False else np.array
    data = convert(data, dtype_of(data.dtype.name), order="C")
    return _core.make_tensor(data, data.dtype.name, is_versioned, copy is False)
