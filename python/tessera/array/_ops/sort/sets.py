# SPDX-License-Identifier: Apache-2.0
"""Arrays as sets. The functions here compute at once, but their public calls are recorded."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Any, Literal, NamedTuple, overload

from tessera import _core
from tessera._graph.plan import run_routine
from tessera.array._base.calls import make
from tessera.array._base.chunks import axes_of
from tessera.array._ops.convert import asarray
from tessera.array._ops.manipulation.shape import moveaxis
from tessera.array._ops.reduction.table import FUNCTIONS_OF_TABLE
from tessera.array._ops.sort.producers import RULES
from tessera.array._ops.sort.sorting import isin

if TYPE_CHECKING:
    from tessera.array._classes.array import Array

__all__ = [
    "intersect1d",
    "setdiff1d",
    "setxor1d",
    "unique",
    "unique_all",
    "unique_counts",
    "unique_inverse",
    "unique_values",
]


class UniqueAll(NamedTuple):
    """The result of `unique_all`.

    Attributes
    ----------
    values : Array
        The distinct values, in increasing order.
    indices : Array
        The flat index of the first occurrence of each value.
    inverse_indices : Array
        For each element of the input, the index of its value in `values`.
    counts : Array
        The number of occurrences of each value.
    """

    values: Array
    indices: Array
    inverse_indices: Array
    counts: Array


class UniqueCounts(NamedTuple):
    """The result of `unique_counts`.

    Attributes
    ----------
    values : Array
        The distinct values, in increasing order.
    counts : Array
        The number of occurrences of each value.
    """

    values: Array
    counts: Array


class UniqueInverse(NamedTuple):
    """The result of `unique_inverse`.

    Attributes
    ----------
    values : Array
        The distinct values, in increasing order.
    inverse_indices : Array
        For each element of the input, the index of its value in `values`.
    """

    values: Array
    inverse_indices: Array


def _of_elements(x: Any, equal_nan: bool) -> UniqueAll:
    a, count = asarray(x), len(UniqueAll._fields)
    return UniqueAll(*run_routine([a], lambda: _core.routines.unique_all(a, equal_nan, count)))


def _values(x: Array, equal_nan: bool) -> Array:
    return asarray(run_routine([x], lambda: make.unique(x, equal_nan)))


def _of_slices(x: Array, axis: int) -> UniqueAll:
    """Numbers the slices along an axis in their order, equal ones alike, and looks at the numbers."""
    turned = moveaxis(x, axis, 0)
    rows = make.reshape(turned, (len(turned), math.prod(turned.shape[1:])))
    if rows.size == 0:
        numbers = FUNCTIONS_OF_TABLE["any"](rows, 1)
    else:
        order = make.lexsort(list(rows.T[::-1]), 0)
        ordered = make.take(rows, order, 0)
        is_new = FUNCTIONS_OF_TABLE["any"](ordered != make.roll(ordered, 1, 0), 1)
        numbers = make.take(make.cumsum(is_new, 0), make.argsort(order, 0, False), 0)
    found = _of_elements(numbers, True)
    return found._replace(values=make.take(x, found.indices, axis))


@overload
def unique(
    ar: Any,
    return_index: Literal[False] = ...,
    return_inverse: Literal[False] = ...,
    return_counts: Literal[False] = ...,
    axis: int | None = ...,
    *,
    equal_nan: bool = ...,
    sorted: bool = ...,
) -> Array: ...
@overload
def unique(
    ar: Any,
    return_index: bool = ...,
    return_inverse: bool = ...,
    return_counts: bool = ...,
    axis: int | None = ...,
    *,
    equal_nan: bool = ...,
    sorted: bool = ...,
) -> Any: ...
def unique(
    ar: Any,
    return_index: bool = False,
    return_inverse: bool = False,
    return_counts: bool = False,
    axis: int | None = None,
    *,
    equal_nan: bool = True,
    sorted: bool = True,
) -> Any:
    """Return the distinct elements of an array, in increasing order.

    Parameters
    ----------
    ar : array_like
        Input array.
    return_index : bool, default False
        Also return the index of the first occurrence of each value.
    return_inverse : bool, default False
        Also return the indices that rebuild the input from the distinct values.
    return_counts : bool, default False
        Also return the number of occurrences of each value.
    axis : int, optional
        Find the distinct slices along this axis. By default the array is flattened.
    equal_nan : bool, default True
        Treat all NaN as one value. It has no effect on the slices of an array with several axes.
    sorted : bool, default True
        Accepted for compatibility with NumPy, and ignored. The result is always sorted.

    Returns
    -------
    Array or tuple of Array
        The distinct values. If you asked for more, a tuple of them and the other results, in the
        order of the parameters.

    Notes
    -----
    The size of the result depends on the data, so asking for its `shape` computes. Dask does not
    have `axis` and `equal_nan`.

    Examples
    --------
    >>> import tessera.array as da
    >>> values, counts = da.unique(da.asarray([3, 1, 3, 3], chunks=2), return_counts=True)
    >>> da.compute(values, counts)
    (array([1, 3]), array([1, 3]))
    """
    x = asarray(ar)
    wanted = (return_index, return_inverse, return_counts)
    axes_of(axis, x.ndim, "unique")
    if axis is not None and x.ndim > 1:
        found = _of_slices(x, axis)
    elif any(wanted):
        found = _of_elements(x, equal_nan)
    else:
        return _values(x, equal_nan)
    more = [part for part, is_wanted in zip(found[1:], wanted, strict=True) if is_wanted]
    return (found.values, *more) if more else found.values


def unique_values(x: Any, /) -> Array:
    """Return the distinct elements of the flattened array, in increasing order.

    Parameters
    ----------
    x : array_like
        Input array.

    Returns
    -------
    Array
        The distinct values. Each NaN counts as a separate value.

    Notes
    -----
    Dask does not have this function. The size of the result depends on the data, so asking for its
    `shape` computes.
    """
    return _values(asarray(x), False)


def unique_all(x: Any, /) -> UniqueAll:
    """Return the distinct elements with their first indices, inverse indices and counts.

    Parameters
    ----------
    x : array_like
        Input array.

    Returns
    -------
    UniqueAll
        A named tuple of the arrays `values`, `indices`, `inverse_indices` and `counts`. Each NaN
        counts as a separate value.

    Notes
    -----
    Dask does not have this function. The size of the result depends on the data, so asking for its
    `shape` computes.
    """
    return _of_elements(x, False)


def unique_counts(x: Any, /) -> UniqueCounts:
    """Return the distinct elements and the number of occurrences of each.

    Parameters
    ----------
    x : array_like
        Input array.

    Returns
    -------
    UniqueCounts
        A named tuple of the arrays `values` and `counts`. Each NaN counts as a separate value.

    Notes
    -----
    Dask does not have this function. The size of the result depends on the data, so asking for its
    `shape` computes.
    """
    found = unique_all(x)
    return UniqueCounts(found.values, found.counts)


def unique_inverse(x: Any, /) -> UniqueInverse:
    """Return the distinct elements and the indices that rebuild the input from them.

    Parameters
    ----------
    x : array_like
        Input array.

    Returns
    -------
    UniqueInverse
        A named tuple of the arrays `values` and `inverse_indices`. Each NaN counts as a separate
        value.

    Notes
    -----
    Dask does not have this function. The size of the result depends on the data, so asking for its
    `shape` computes.
    """
    found = unique_all(x)
    return UniqueInverse(found.values, found.inverse_indices)


@overload
def intersect1d(
    ar1: Any, ar2: Any, assume_unique: bool = ..., return_indices: Literal[False] = ...
) -> Array: ...
@overload
def intersect1d(
    ar1: Any, ar2: Any, assume_unique: bool = ..., return_indices: bool = ...
) -> Any: ...
def intersect1d(
    ar1: Any, ar2: Any, assume_unique: bool = False, return_indices: bool = False
) -> Any:
    """Return the distinct values that are in both arrays.

    Parameters
    ----------
    ar1 : array_like
        The first array, which is flattened.
    ar2 : array_like
        The second array, which is flattened.
    assume_unique : bool, default False
        Accepted for compatibility with NumPy, and ignored.
    return_indices : bool, default False
        Also return the index of the first occurrence of each value in each array.

    Returns
    -------
    values : Array
        The common values, in increasing order.
    indices1, indices2 : Array
        Flat indices into `ar1` and `ar2`. Returned only if `return_indices` is true.

    Notes
    -----
    Dask does not have this function. The size of the result depends on the data, so asking for its
    `shape` computes.
    """
    if not return_indices:
        return make.intersect1d(asarray(ar1), asarray(ar2))
    sets = _of_elements(ar1, True), _of_elements(ar2, True)
    both = make.intersect1d(sets[0].values, sets[1].values)
    return both, *(make.take(s.indices, make.searchsorted(s.values, both, False), 0) for s in sets)


def setdiff1d(ar1: Any, ar2: Any, assume_unique: bool = False) -> Array:
    """Return the distinct values of the first array that are not in the second.

    Parameters
    ----------
    ar1 : array_like
        The first array, which is flattened.
    ar2 : array_like
        The second array, which is flattened.
    assume_unique : bool, default False
        If true, keep the order of `ar1` and do not remove duplicates.

    Returns
    -------
    Array
        The remaining values, in increasing order unless `assume_unique` is true.

    Notes
    -----
    Dask does not have this function. The size of the result depends on the data, so asking for its
    `shape` computes.
    """
    if assume_unique:
        x = make.ravel(asarray(ar1))
        return x[isin(x, ar2, invert=True)]
    return make.setdiff1d(asarray(ar1), asarray(ar2))


def setxor1d(ar1: Any, ar2: Any, assume_unique: bool = False) -> Array:
    """Return the distinct values that are in exactly one of two arrays.

    Parameters
    ----------
    ar1 : array_like
        The first array, which is flattened.
    ar2 : array_like
        The second array, which is flattened.
    assume_unique : bool, default False
        Accepted for compatibility with NumPy, and ignored.

    Returns
    -------
    Array
        The values, in increasing order.

    Notes
    -----
    Dask does not have this function. The size of the result depends on the data, so asking for its
    `shape` computes.
    """
    return make.setxor1d(asarray(ar1), asarray(ar2))


def _form_of_all(x: Any) -> UniqueAll:
    return UniqueAll(*RULES["unique"](x, True, True, True))


RULES.update(
    unique_values=RULES["unique"],
    unique_all=_form_of_all,
    unique_counts=lambda x: UniqueCounts(*_form_of_all(x)[::3]),
    unique_inverse=lambda x: UniqueInverse(*_form_of_all(x)[::2]),
)
