# SPDX-License-Identifier: Apache-2.0
"""Sorting and searching along axes in any number of chunks. All sorts are stable, whatever `kind`."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import numpy as np

from tessera.array._call import make, named, routine
from tessera.array._chunks import shape_of
from tessera.array._convert import asarray
from tessera.array._elementwise import FUNCTIONS, Function
from tessera.array._methods import method
from tessera.array._shape import axis_of

if TYPE_CHECKING:
    from tessera.array._array import Array

__all__ = [
    "argpartition",
    "argsort",
    "argtopk",
    "isin",
    "lexsort",
    "partition",
    "searchsorted",
    "sort",
    "topk",
]


def _along(what: str, a: Any, axis: int | None, order: Any = None) -> tuple[Array, int]:
    """The array and its axis; without one, all elements in a row."""
    if order is not None:
        raise ValueError(f"{what}: the elements have no fields for order=")
    x = asarray(a)
    if axis is None:
        return make.ravel(x), 0
    return x, axis_of(axis, x.ndim, what)


def _sorting(name: str, doc: str) -> Function:
    def function(
        a: Any,
        axis: int | None = -1,
        kind: str | None = None,
        order: None = None,
        *,
        descending: bool = False,
        stable: bool | None = True,
    ) -> Array:
        return routine(name)(*_along(name, a, axis, order), descending)

    return named(function, name, doc)


def _partitioning(name: str, doc: str) -> Function:
    def function(
        a: Any, kth: Any, axis: int | None = -1, kind: str | None = None, order: None = None
    ) -> Array:
        x, along = _along(name, a, axis, order)
        return routine(name)(x, shape_of(np.asarray(kth)), along)

    return named(function, name, doc)


def _topmost(name: str, doc: str) -> Function:
    def function(a: Any, k: int, axis: int = -1, split_every: Any = None) -> Array:
        x, along = _along(name, a, axis)
        return routine(name)(x, k, along)

    return named(function, name, doc)


sort = _sorting("sort", "The elements in order along an axis; NaN is the largest.")
argsort = method(_sorting("argsort", "The indices that sort along an axis."))
partition = _partitioning(
    "partition", "The elements with those at `kth` as if sorted, and the others on their sides."
)
argpartition = method(_partitioning("argpartition", "The indices that partition along an axis."))
topk = method(_topmost("topk", "The `k` largest elements, or the `-k` smallest, the utmost first."))
argtopk = method(_topmost("argtopk", "The indices of the elements of topk()."))


def lexsort(keys: Any, axis: int = -1) -> Array:
    """The indices that sort by the last key, then by the one before it, and so on."""
    arrays = [asarray(key) for key in keys]
    if not arrays:
        raise TypeError("lexsort: there are no keys")
    return make.lexsort(arrays, _along("lexsort", arrays[0], axis)[1])


@method
def searchsorted(a: Any, v: Any, side: str = "left", sorter: Any = None) -> Array:
    """Where to put the elements of `v` into `a`, or `a[sorter]`, so that it stays sorted."""
    if side not in ("left", "right"):
        raise ValueError(f"searchsorted: the side is 'left' or 'right', not {side!r}")
    x = asarray(a)
    if sorter is not None:
        order = asarray(sorter)
        if order.shape != x.shape:
            raise ValueError(f"searchsorted: a sorter of {order.shape} for elements of {x.shape}")
        x = make.take(x, order, 0)
    return make.searchsorted(x, asarray(v), side == "right")


def isin(
    element: Any,
    test_elements: Any,
    assume_unique: bool = False,
    invert: bool = False,
    *,
    kind: str | None = None,
) -> Array:
    """Whether each element is one of `test_elements`."""
    found = make.isin(asarray(element), asarray(test_elements))
    return FUNCTIONS["logical_not"](found) if invert else found
