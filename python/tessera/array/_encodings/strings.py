# SPDX-License-Identifier: Apache-2.0
"""Strings of a fixed width, and records. A string is its code units, padded with zeros."""

from collections.abc import Callable
from functools import partial, reduce
from typing import Any

import numpy as np

from tessera.array._base.calls import make
from tessera.array._base.encoded import encoded, storage_of, stored
from tessera.array._ops.convert import asarray
from tessera.array._ops.creation.basic import arange
from tessera.array._ops.elementwise.table import FUNCTIONS, where

ORDERS = ("less", "less_equal", "greater", "greater_equal")


def resized(x: Any, dtype: np.dtype[Any]) -> Any:
    """Truncate or pad strings to the width of `dtype`, which is of their kind."""
    units, (have,), (want,) = stored(x), storage_of(x.dtype)[1], storage_of(dtype)[1]
    made = units[..., :want] if want <= have else make.pad(units, x.ndim, 0, want - have, 0)
    return encoded(made, dtype)


def _are_equal(a: Any, b: Any) -> Any:
    if a.dtype.names is None:
        return (stored(a) == stored(b)).all(-1)
    # Padding does not count, and NaN differs from itself.
    fields = (
        (a[name] == b[name]).all(tuple(range(-a.dtype[name].ndim, 0))) for name in a.dtype.names
    )
    return reduce(FUNCTIONS["logical_and"], fields)


def _joined(a: Any, b: Any) -> Any:
    from tessera.array._ops.apply.gufunc import apply_gufunc

    if a.dtype.kind != b.dtype.kind or a.dtype.kind == "V":
        return NotImplemented
    dtype = np.char.add(np.zeros(1, a.dtype), np.zeros(1, b.dtype)).dtype
    return apply_gufunc(np.char.add, "(),()->()", a, b, output_dtypes=dtype, allow_rechunk=True)


def elementwise(name: str, *operands: Any) -> Any:
    """Compare strings or records, or join strings."""
    if name == "add":
        return _joined(*map(asarray, operands))
    if name not in ("equal", "not_equal", *ORDERS):
        return NotImplemented
    a, b = map(asarray, operands)
    if a.dtype.kind != b.dtype.kind or (name in ORDERS and a.dtype.kind == "V"):
        return NotImplemented
    dtype = np.result_type(a.dtype, b.dtype)
    a, b = asarray(a, dtype), asarray(b, dtype)
    if name not in ORDERS:
        return _are_equal(a, b) if name == "equal" else ~_are_equal(a, b)
    (width,) = storage_of(dtype)[1]
    first_less, first_greater = (
        where(differs, arange(width, dtype="int32"), width).min(-1)
        for differs in (stored(a) < stored(b), stored(a) > stored(b))
    )
    return FUNCTIONS[name](first_less, first_greater)


def _argsort(x: Any, axis: int, descending: bool) -> Any:
    if x.dtype.kind == "V":
        return NotImplemented
    units = ~stored(x) if descending else stored(x)
    return make.lexsort([units[..., i] for i in range(units.shape[-1])[::-1]], axis % x.ndim)


def _sort(x: Any, axis: int, descending: bool) -> Any:
    return make.take_along_axis(x, make.argsort(x, axis, descending), axis)


def _unique(wants_all: bool, x: Any, *unused: Any) -> Any:
    from tessera.array._ops.sort.sets import unique

    if x.dtype.kind == "V":
        return NotImplemented
    rows, first, inverse, counts = unique(stored(x.ravel()), True, True, True, axis=0)
    values = encoded(rows, x.dtype)
    return (values, first, inverse.reshape(x.shape), counts) if wants_all else values


ROUTINES: dict[str, Callable[..., Any]] = {
    "argsort": _argsort,
    "sort": _sort,
    "unique": partial(_unique, False),
    "unique_all": partial(_unique, True),
    "isin": lambda x, among: (x[..., None] == among.ravel()).any(-1),
}
