# SPDX-License-Identifier: Apache-2.0
"""Finds out the dtype and the type of the chunks that a function makes."""

from __future__ import annotations

import contextlib
from collections.abc import Sequence
from functools import partial
from typing import Any

import numpy as np

from tessera._util import mode
from tessera.array._base.chunk_types import (
    ChunkType,
    declares_foreign,
    is_foreign,
    leading,
    sample_like,
)
from tessera.array._base.dtypes import dtype_of
from tessera.array._functions.apply import Kernel, Task, declared_dtype, quietly, tried
from tessera.array._functions.marshal import MaskedType, type_of


def declared_type(dtype: Any, meta: Any) -> Any:
    """Return the dtype, MaskedType or ChunkType of chunks that are like `meta`, but of `dtype`."""
    dtype, meta = dtype_of(dtype), getattr(meta, "_meta", meta)
    if declares_foreign(meta):
        return ChunkType(dtype, meta)
    if hasattr(type(meta), "mask") and isinstance(meta, np.ndarray):
        return MaskedType(dtype, type_of(meta).fill_value if meta.dtype == dtype else None)
    is_masked = isinstance(meta, type) and issubclass(meta, np.ndarray) and hasattr(meta, "mask")
    return MaskedType(dtype) if is_masked else dtype


def _results(kernel: Kernel, blocks: list[Any]) -> Sequence[Any]:
    """Return what a kernel makes of blocks, or nothing: as in Dask, a function may fail on them."""
    with contextlib.suppress(Exception), quietly():
        return kernel(Task(0, (), blocks))
    return ()


def _type_of_sample(dtype: Any, made: Any) -> Any:
    """Python tasks can pass on a value that is no array, such as a dict of partial results."""
    is_array = (
        made is None
        or hasattr(made, "__array__")
        or isinstance(made, (int, float, complex, list, tuple, str))
    )
    return (
        declared_type(dtype, made)
        if is_array or is_foreign(made)
        else ChunkType(dtype_of(dtype), None)
    )


def result_types(
    name: str,
    dtypes: Sequence[Any] | None,
    inputs: Sequence[Any],
    kernel: Kernel,
    shapes: Sequence[tuple[int, ...]],
    *,
    is_cheap: bool,
) -> list[Any]:
    """Return the types of a function's results, trying it on samples of `shapes` if necessary.

    Unless the kernel `is_cheap`, it is tried only if `dtypes` is None.
    """
    metas = [x._meta for x in inputs]
    are_plain = all(type(meta) is np.ndarray for meta in metas)
    made: Sequence[Any] = ()
    if not are_plain and (is_cheap or dtypes is None):
        made = _results(kernel, list(map(sample_like, metas, shapes))) or _results(kernel, metas)
    if dtypes is None:
        keyword = "output_dtypes" if name == "apply_gufunc" else "dtype"
        attempt = partial(kernel, Task(0, (), list(map(sample_like, metas, shapes))))
        return tried(name, keyword, lambda: list(map(type_of, made or attempt())))  # type: ignore[no-any-return]
    if are_plain and mode.is_dask and is_cheap and any(meta.ndim for meta in metas):
        made = _results(kernel, metas)
    if len(made) == len(dtypes):
        return list(map(_type_of_sample, dtypes, made))
    return [declared_type(dtype, None if are_plain else leading(metas)) for dtype in dtypes]


def result_type(
    name: str, dtype: Any, meta: Any, inputs: Sequence[Any], kernel: Kernel, *, is_cheap: bool
) -> Any:
    """The same for a function with one result, and the arguments `dtype` and `meta`."""
    dtype = declared_dtype(dtype, meta)
    if dtype is not None and meta is not None:
        return declared_type(dtype, meta)
    dtypes, shapes = None if dtype is None else [dtype], [(1,) * x.ndim for x in inputs]
    return result_types(name, dtypes, inputs, kernel, shapes, is_cheap=is_cheap)[0]
