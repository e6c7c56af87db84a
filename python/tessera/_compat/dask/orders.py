# SPDX-License-Identifier: Apache-2.0
"""The functions of dask.array whose positional parameters come in another order than NumPy's.

Where a value cannot be meant for Dask's parameter, NumPy's order still applies.
tests/python/dask_signatures.py finds such functions.
"""

import re
import sys
from collections.abc import Callable
from typing import Any

import numpy as np

import tessera.array as da
from tessera._compat.dask import installed
from tessera._util import imports
from tessera._util.positions import with_positions


def _ordered(name: str, order: str, is_own: Callable[[Any], bool] | None = None) -> Any:
    made = with_positions(getattr(da, name), order, is_own)
    made.__module__ = __name__  # by which it is pickled
    return made


def _is_dtype(value: Any) -> bool:
    is_name = isinstance(value, str) and (value in np.sctypeDict or value == "bfloat16")
    return is_name or isinstance(value, (type, np.dtype))


def _zarr_order() -> str:
    release = tuple(map(int, re.findall(r"\d+", installed.version() or "")[:3]))
    if release and release < (2025, 12):
        rest = "overwrite region compute return_stored"
    elif release and release < (2026, 1, 2):
        rest = "region compute return_stored zarr_array_kwargs zarr_read_kwargs"
    else:
        rest = "region compute return_stored mode"
    return f"arr url component storage_options | {rest}"


empty_like = _ordered("empty_like", "a dtype | order chunks name shape")
ones_like = _ordered("ones_like", "a dtype | order chunks name shape")
zeros_like = _ordered("zeros_like", "a dtype | order chunks name shape")
full_like = _ordered(
    "full_like",
    "a fill_value | order dtype chunks name shape",
    lambda value: not isinstance(value, str) or value not in ("C", "F", "A", "K"),
)
percentile = _ordered(
    "percentile", "a q | method internal_method", lambda value: not isinstance(value, str)
)
reshape = _ordered("reshape", "x shape | merge_chunks limit", lambda value: isinstance(value, str))
from_array = _ordered("from_array", "x chunks name | lock asarray fancy getitem meta inline_array")
asarray = _ordered(
    "asarray", "a | allow_unknown_chunksizes dtype order", lambda value: type(value) is not bool
)
asanyarray = _ordered("asarray", "a | dtype order")
asanyarray.__name__ = asanyarray.__qualname__ = "asanyarray"
to_zarr = _ordered("to_zarr", _zarr_order())

METHODS: list[tuple[type, str, str, Callable[[Any], bool] | None]] = [
    (da.Array, "to_zarr", _zarr_order(), None),
    (
        da.random.Generator,
        "random",
        "self size dtype | out chunks",
        lambda value: value is not None and not isinstance(value, da.Array),
    ),
    (da.random.Generator, "standard_exponential", "self size | chunks", _is_dtype),
    (da.random.Generator, "standard_gamma", "self shape size | chunks", _is_dtype),
    (da.random.Generator, "standard_normal", "self size | chunks", _is_dtype),
]

for _kind, _name, _order, _is_own in METHODS:
    setattr(_kind, _name, with_positions(getattr(_kind, _name), _order, _is_own))

svd = with_positions(da.linalg.svd, "a | coerce_signs full_matrices")
svd.__module__ = __name__
imports.when_imported(
    "dask.array.linalg", lambda: vars(sys.modules["dask.array.linalg"]).update(svd=svd)
)
