# SPDX-License-Identifier: Apache-2.0
"""`xarray.where` on NumPy arrays, such as a function of `apply_ufunc` receives."""

import sys

import numpy as np

from tessera.array._translate.declined import require
from tessera.array._translate.registry import rule
from tessera.array._translate.rules.elementwise import chosen, common_dtype, kind_of
from tessera.array._translate.values import NUMPY_SCALARS, Tracer, Value, each

EXACT_MAX = 2**53  # xarray converts larger integers through int64, and so rounds them differently


def _is_plain(value: Value) -> bool:
    if type(value) is int:
        return abs(value) <= EXACT_MAX
    return type(value) in (Tracer, bool, float, complex) or type(value) in NUMPY_SCALARS


def _example(value: Value) -> object:
    if type(value) is not Tracer:
        return value
    return kind(1) if isinstance(kind := kind_of(value), type) else np.zeros(1, kind)


@rule("xarray")
def _where(cond: Value, x: Value, y: Value, keep_attrs: Value = None) -> Tracer:
    """xarray has its own rules for dtypes, so it is asked whether they agree with NumPy's."""
    fits = all(map(_is_plain, (cond, x, y))) and (keep_attrs is None or type(keep_attrs) is bool)
    require(fits, "calls xarray.where with other operands than arrays and numbers")
    found = sys.modules["xarray"].where(np.ones(1, bool), _example(x), _example(y))
    require(found.dtype == common_dtype(x, y), "calls xarray.where for another dtype than NumPy's")
    return each(chosen, cond, x, y)
