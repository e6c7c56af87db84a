# SPDX-License-Identifier: Apache-2.0
"""Statistics with weights, moments, and those of groups."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import numpy as np

from tessera import _core
from tessera.array._call import make
from tessera.array._convert import asarray
from tessera.array._elementwise import placed
from tessera.array._elementwise import where as choose
from tessera.array._methods import method
from tessera.array._reduce import FUNCTIONS_OF_TABLE, STATISTICS, Axis, axes_of, mask_of
from tessera.array._shape import broadcast_to, moveaxis

if TYPE_CHECKING:
    from numpy.typing import DTypeLike

    from tessera.array._array import Array

__all__ = ["average", "corrcoef", "cov", "groupby", "moment"]


def weights_of(what: str, x: Array, weights: Any, axes: tuple[int, ...] | None) -> Array:
    """Weights of the shape of `x`, or of its `axes` in their order, for each element."""
    each = asarray(weights)
    if each.shape == x.shape:
        return each
    if axes is None:
        raise TypeError(f"{what}: weights of {each.shape} for elements of {x.shape} need an axis")
    if each.shape != tuple(x.shape[i] for i in axes):
        raise ValueError(f"{what}: weights of {each.shape} for the axes {axes} of {x.shape}")
    each = each[(..., *(None,) * (x.ndim - each.ndim))]
    return broadcast_to(moveaxis(each, tuple(range(len(axes))), axes), x.shape)


def average(
    a: Any,
    axis: Axis = None,
    weights: Any = None,
    returned: bool = False,
    keepdims: bool = False,
    *,
    where: Any = True,
) -> Any:
    """The mean, each element counted by its weight; with the sum of these if it is to be `returned`."""
    x = asarray(a)
    axes = axes_of(axis, x.ndim, "average")
    each = None if weights is None else weights_of("average", x, weights, axes)
    if where is not True:
        mask = broadcast_to(where, x.shape)
        each = choose(mask, True if each is None else each, False)
        x = choose(mask, x, False)
    made = make.average(x, (axes, keepdims), each)
    if not returned:
        return made
    if each is None:
        return made, broadcast_to(asarray(x.size / max(made.size, 1), made.dtype), made.shape)
    return made, FUNCTIONS_OF_TABLE["sum"](each, axes, made.dtype, keepdims)


@method
def moment(
    a: Any,
    order: int,
    axis: Axis = None,
    dtype: DTypeLike | None = None,
    keepdims: bool = False,
    ddof: float = 0,
    split_every: Any = None,
    out: Any = None,
    *,
    where: Any = True,
) -> Array:
    """The mean of the distances from the mean, each raised to `order`."""
    x = asarray(a, dtype)
    made = make.moment(x, (axes_of(axis, x.ndim, "moment"), keepdims), mask_of(where), order, ddof)
    return placed("moment", asarray(made, dtype), out)


def _variables(what: str, arrays: tuple[Any, Any], rowvar: bool) -> Array:
    """One row for each variable of the arrays that are there."""
    rows = []
    for x in (asarray(a) for a in arrays if a is not None):
        if x.ndim > 2:
            raise ValueError(f"{what}: {x.shape} has more than two axes")
        rows.append(x[(None,) * (2 - x.ndim)] if x.ndim < 2 or rowvar else x.T)
    return make.concatenate(rows, 0)


def _observed(weights: Any, are_whole: bool) -> Array | None:
    """What is known of weights is checked; arrays are not computed for that."""
    if weights is not None and not isinstance(weights, _core.Array):
        weights = np.asarray(weights)
        if are_whole and np.any(weights % 1 != 0):
            raise TypeError("cov: fweights must be integer")
        if np.any(weights < 0):
            raise ValueError("cov: weights cannot be negative")
    return None if weights is None else asarray(weights)


def cov(
    m: Any,
    y: Any = None,
    rowvar: bool = True,
    bias: bool = False,
    ddof: int | None = None,
    fweights: Any = None,
    aweights: Any = None,
    *,
    dtype: DTypeLike | None = None,
) -> Array:
    """The covariance of each two variables, which are the rows of `m` and `y`, or their columns."""
    if ddof is not None and ddof != int(ddof):
        raise ValueError("cov: ddof must be integer")
    less = (0 if bias else 1) if ddof is None else ddof
    made = make.cov(
        _variables("cov", (m, y), rowvar),
        less,
        _observed(fweights, True),
        _observed(aweights, False),
    )
    return asarray(made[0, 0] if made.size == 1 else made, dtype)


def corrcoef(
    x: Any, y: Any = None, rowvar: bool = True, *, dtype: DTypeLike | None = None
) -> Array:
    """The correlation of each two variables: their covariance by both deviations."""
    made = make.corrcoef(_variables("corrcoef", (x, y), rowvar))
    return asarray(made[0, 0] if made.size == 1 else made, dtype)


def groupby(
    a: Any,
    labels: Any,
    func: str,
    axis: int = 0,
    *,
    groups: int | None = None,
    ddof: float = 0,
    fill_value: Any = None,
) -> Array:
    """A statistic of each group of elements, in one sweep: `groupby(x, month, "mean")[month]`.

    The integers `labels` have the shape of the axes from `axis` on, in whose place the result has one
    axis of `groups`; without that number the largest label is computed now. Other labels are left out.
    `func` is sum, prod, min, max, any, all, count, mean, var, std, first, last, argmin, argmax or
    median; with "nan" before it NaN is left out. Empty groups get `fill_value` if there is one.
    """
    x, by = asarray(a), asarray(labels)
    name, skip_nan = func.removeprefix("nan"), func.startswith("nan")
    if name not in STATISTICS:
        raise ValueError(f"groupby: {func!r} is none of {', '.join(STATISTICS)}")
    if groups is not None and groups < 0:
        raise ValueError(f"groupby: there cannot be {groups} groups")
    axes_of(axis, x.ndim, "groupby")
    made = make.groupby(
        x, by, axis, -1 if groups is None else groups, STATISTICS.index(name), skip_nan, ddof
    )
    if fill_value is None:
        return made
    counts = groupby(x, by, func.replace(name, "count"), axis, groups=made.shape[axis % x.ndim])
    return choose(counts, made, fill_value)
