# SPDX-License-Identifier: Apache-2.0
"""The part of Dask's `assert_eq` that expects the chunks of a persisted array in its graph.

Ours are in the engine. Libraries build their own assertions on this function too.
"""

import math
from typing import Any

import numpy as np

from tessera._graph.collections import has_grid
from tessera.array import compute

__all__ = ["_check_chunks"]


def _check_chunks(x: Any, check_ndim: bool = True, scheduler: Any = None) -> Any:
    """Return `x` persisted. Raises AssertionError if a chunk is not as `x` declares it."""
    x = x.persist(scheduler=scheduler)
    if not has_grid(x):  # the engine has checked each chunk
        return x
    blocks = compute(*x.to_delayed().flat, scheduler=scheduler)
    for index, block in zip(np.ndindex(*x.numblocks), blocks, strict=True):
        declared = [sizes[i] for sizes, i in zip(x.chunks, index, strict=True)]
        shape, dtype = getattr(block, "shape", ()), getattr(block, "dtype", object)
        fits = all(n == m or math.isnan(n) for n, m in zip(declared, shape, strict=False))
        if not fits or dtype != x.dtype or (check_ndim and len(shape) != x.ndim):
            raise AssertionError(f"chunk {index} of {x!r} has shape {shape} and dtype {dtype}")
    return x
