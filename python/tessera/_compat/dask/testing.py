# SPDX-License-Identifier: Apache-2.0
"""`assert_eq` for arrays. Dask's own expects to find the chunks of a persisted array in its graph."""

import importlib
from typing import Any

import numpy as np

from tessera.array import Array

__all__ = ["assert_eq"]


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
