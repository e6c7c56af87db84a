# SPDX-License-Identifier: Apache-2.0
"""Functions of dask.array whose meaning differs from ours, and helpers that libraries import."""

from __future__ import annotations

import importlib
from typing import Any

import numpy as np

import tessera.array as da
from tessera._serialize.tokens import with_name
from tessera.array import Array

__all__ = [
    "PerformanceWarning",
    "asanyarray",
    "asarray",
    "assert_eq",
    "concatenate3",
    "eye",
    "from_array",
    "meta_from_array",
]


class PerformanceWarning(Warning):
    """Programs filter this warning of Dask. Tessera does not issue it."""


def from_array(x: Any, chunks: Any = "auto", name: Any = None, *args: Any, **options: Any) -> Any:
    """Like tessera.array.from_array, but a NumPy array is copied, unless it maps a file."""
    is_copied = isinstance(x, np.ndarray) and not isinstance(x, np.memmap)
    made = da.from_array(x.copy("K") if is_copied else x, chunks, name, *args, **options)
    return with_name(made, name)


def asarray(a: Any, *args: Any, **options: Any) -> Any:
    """Like tessera.array.asarray, but a NumPy array is copied by default, unless it maps a file."""
    is_copied = isinstance(a, np.ndarray) and not isinstance(a, np.memmap)
    return da.asarray(a, *args, **({"copy": True} if is_copied else {}) | options)


asanyarray = asarray


def eye(N: int, chunks: Any = "auto", M: int | None = None, k: int = 0, dtype: Any = float) -> Any:
    """Like tessera.array.eye, with Dask's order of parameters."""
    return da.eye(N, M, k, dtype, chunks)


def meta_from_array(x: Any, ndim: int | None = None, dtype: Any = None) -> Any:
    """Return an empty NumPy array with the dtype and number of axes of `x`."""
    if isinstance(x, (list, tuple)):
        return type(x)(meta_from_array(one, ndim, dtype) for one in x)
    if isinstance(x, type):
        return np.empty((0,) * (ndim or 0), dtype).view(x)
    like = x if hasattr(x, "dtype") and hasattr(x, "ndim") else np.asarray(x)
    return np.empty((0,) * (like.ndim if ndim is None else ndim), dtype or like.dtype)


def concatenate3(arrays: Any) -> Any:
    """Join nested lists of NumPy arrays, one level for each axis."""
    return np.block(arrays)


def assert_eq(
    a: Any, b: Any, check_dtype: bool = True, equal_nan: bool = True, **options: Any
) -> bool:
    """Raise AssertionError unless two arrays have equal shapes, dtypes and close values."""
    first, second = (np.asanyarray(x.compute() if isinstance(x, Array) else x) for x in (a, b))
    testing = importlib.import_module("numpy.testing")
    testing.assert_equal(first.shape, second.shape)
    if check_dtype:
        testing.assert_equal(first.dtype, second.dtype)
    if first.dtype.kind in "fc":
        limits = {"rtol": options.get("rtol", 1e-5), "atol": options.get("atol", 1e-8)}
        testing.assert_allclose(first, second, equal_nan=equal_nan, **limits)
    else:
        testing.assert_array_equal(first, second)
    return True
