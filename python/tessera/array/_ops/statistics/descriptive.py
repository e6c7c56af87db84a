# SPDX-License-Identifier: Apache-2.0
"""Averages, moments, covariances and grouped statistics."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Literal, overload

import numpy as np

from tessera import _core
from tessera.array._base.calls import make
from tessera.array._base.chunks import axes_of
from tessera.array._ops.convert import asarray
from tessera.array._ops.elementwise.table import assigned_to_out, required
from tessera.array._ops.elementwise.table import where as choose
from tessera.array._ops.manipulation.shape import broadcast_to, moveaxis
from tessera.array._ops.reduction.table import FUNCTIONS_OF_TABLE, STATISTICS, Axis, mask_of

if TYPE_CHECKING:
    from numpy.typing import DTypeLike

    from tessera.array._classes.array import Array

__all__ = ["average", "corrcoef", "cov", "groupby", "moment"]


def weights_of(what: str, x: Array, weights: Any, axes: tuple[int, ...] | None) -> Array:
    """Weights of the shape of `x`, or of its `axes` in their order, for each element."""
    each = asarray(weights)
    if each.shape == x.shape:
        return each
    if axes is None:
        raise TypeError(
            f"{what}: weights of shape {each.shape} for an array of shape {x.shape} need an axis"
        )
    if each.shape != tuple(x.shape[i] for i in axes):
        raise ValueError(
            f"{what}: weights of shape {each.shape} do not match the axes {axes} of the shape "
            f"{x.shape}"
        )
    each = each[(..., *(None,) * (x.ndim - each.ndim))]
    return broadcast_to(moveaxis(each, tuple(range(len(axes))), axes), x.shape)


@overload
def average(
    a: Any,
    axis: Axis = ...,
    weights: Any = ...,
    returned: Literal[False] = ...,
    keepdims: bool = ...,
    *,
    where: Any = ...,
) -> Array: ...
@overload
def average(
    a: Any,
    axis: Axis = ...,
    weights: Any = ...,
    returned: bool = ...,
    keepdims: bool = ...,
    *,
    where: Any = ...,
) -> Any: ...
def average(
    a: Any,
    axis: Axis = None,
    weights: Any = None,
    returned: bool = False,
    keepdims: bool = False,
    *,
    where: Any = True,
) -> Any:
    """Return the weighted mean along the given axes.

    Parameters
    ----------
    a : array_like
        Input array.
    axis : int or tuple of int, optional
        The axes to reduce. The default is all axes.
    weights : array_like, optional
        Weights with the shape of `a`, or of the axes in `axis`. By default every element has weight
        1.
    returned : bool, default False
        Also return the sum of the weights.
    keepdims : bool, default False
        Keep the reduced axes in the result, with length 1.
    where : array_like of bool, default True
        Include only the elements where this is true. It is broadcast to the shape of the array.

    Returns
    -------
    average : Array
        The weighted means.
    sum_of_weights : Array
        Returned only if `returned` is true.

    Notes
    -----
    Weights that add up to zero give NaN or an infinity, where NumPy raises an error. Dask does not
    have the parameter `where`.

    Examples
    --------
    >>> import tessera.array as da
    >>> float(da.average(da.asarray([1, 2, 4]), weights=[2, 1, 1]))
    2.0
    """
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
    """Return a central moment along the given axes.

    Parameters
    ----------
    a : array_like
        Input array.
    order : int
        The power to which the distances from the mean are raised. Order 2 gives the variance.
    axis : int or tuple of int, optional
        The axes to reduce. The default is all axes.
    dtype : dtype, optional
        Dtype to which the elements are cast before the reduction, and of the result.
    keepdims : bool, default False
        Keep the reduced axes in the result, with length 1.
    ddof : float, default 0
        Delta degrees of freedom. The divisor is the number of elements minus `ddof`.
    split_every : int or dict, optional
        Accepted for compatibility with Dask, and ignored.
    out : Array, optional
        An array to change in place so that it holds the lazy result. It keeps its dtype.
    where : array_like of bool, default True
        Include only the elements where this is true. It is broadcast to the shape of the array.

    Returns
    -------
    Array
        The sum of these powers, divided by the number of elements minus `ddof`.

    Notes
    -----
    The input is read twice. Dask does not have the parameter `where`.
    """
    x = asarray(a, dtype)
    made = make.moment(x, (axes_of(axis, x.ndim, "moment"), keepdims), mask_of(where), order, ddof)
    return assigned_to_out("moment", asarray(made, dtype), out)


def _variables(what: str, arrays: tuple[Any, Any], rowvar: bool) -> Array:
    """One row for each variable of the arrays that are there."""
    rows = []
    for x in (asarray(a) for a in arrays if a is not None):
        if x.ndim > 2:
            raise ValueError(f"{what}: {x.shape} has more than two axes")
        rows.append(x[(None,) * (2 - x.ndim)] if x.ndim < 2 or rowvar else x.T)
    return make.concatenate(rows, 0)


def _observed(weights: Any, are_whole: bool) -> Array | None:
    """Check weights now, or in the compute if they are lazy."""
    if weights is None:
        return None
    if isinstance(weights, _core.Array):
        lazy = asarray(weights)
        if are_whole and lazy.dtype.kind == "f":
            lazy = required(lazy, lazy % 1 == 0, "cov: fweights must be integer")
        return required(lazy, ~(lazy < 0), "cov: weights cannot be negative")
    weights = np.asarray(weights)
    if are_whole and np.any(weights % 1 != 0):
        raise TypeError("cov: fweights must be integer")
    if np.any(weights < 0):
        raise ValueError("cov: weights cannot be negative")
    return asarray(weights)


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
    """Return the covariance matrix of some variables.

    Parameters
    ----------
    m : array_like
        Observations of one variable, or a matrix of several.
    y : array_like, optional
        More variables, with the same layout and number of observations.
    rowvar : bool, default True
        If true, each row is a variable and each column an observation. If false, it is the other
        way round.
    bias : bool, default False
        Divide by the number of observations, instead of by that number minus 1.
    ddof : int, optional
        Divide by the number of observations minus `ddof`. It overrides `bias`.
    fweights : array_like of int, optional
        How many times each observation occurred.
    aweights : array_like, optional
        The relative weight of each observation.
    dtype : dtype, optional
        Dtype to which the result is cast.

    Returns
    -------
    Array
        A square matrix with a row for each variable, or a scalar array if there is only one.

    Notes
    -----
    Weights that are Tessera arrays are checked by the compute.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.cov(da.asarray([[0, 1, 2], [4, 2, 0]])).compute()
    array([[ 1., -2.],
           [-2.,  4.]])
    """
    if ddof is not None and ddof != int(ddof):
        raise ValueError("cov: ddof must be integer")
    default_ddof = 0 if bias else 1
    less = default_ddof if ddof is None else ddof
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
    """Return the matrix of Pearson correlation coefficients of some variables.

    Parameters
    ----------
    x : array_like
        Observations of one variable, or a matrix of several.
    y : array_like, optional
        More variables, with the same layout and number of observations.
    rowvar : bool, default True
        If true, each row is a variable and each column an observation. If false, it is the other
        way round.
    dtype : dtype, optional
        Dtype to which the result is cast.

    Returns
    -------
    Array
        A square matrix with a row for each variable, or a scalar array if there is only one.

    Notes
    -----
    Dask does not have the parameter `dtype`.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.corrcoef(da.asarray([[0, 1, 2], [4, 2, 0]])).compute()
    array([[ 1., -1.],
           [-1.,  1.]])
    """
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
    """Reduce each group of elements that share an integer label.

    Parameters
    ----------
    a : array_like
        Input array.
    labels : array_like of int
        The group of each element. Its shape is that of one or more consecutive axes of `a`,
        starting at `axis`. Labels outside `range(groups)` are skipped.
    func : str
        One of "sum", "prod", "min", "max", "any", "all", "count", "mean", "var", "std", "first",
        "last", "argmin", "argmax" and "median". With the prefix "nan", as in "nanmean", NaN is
        skipped.
    axis : int, default 0
        The first axis that `labels` refers to.
    groups : int, optional
        Number of groups. If you omit it, the call computes the largest label to find it.
    ddof : float, default 0
        Delta degrees of freedom for "var" and "std".
    fill_value : scalar, optional
        The result for an empty group. By default, an index is -1, and a mean or an extreme value is
        NaN, or 0 in an integer dtype.

    Returns
    -------
    Array
        An array in which one axis of length `groups` replaces the labelled axes.

    Notes
    -----
    Dask does not have this function.

    Examples
    --------
    >>> import tessera.array as da
    >>> x = da.asarray([1.0, 10.0, 3.0, 30.0], chunks=2)
    >>> labels = [0, 1, 0, 1]
    >>> means = da.groupby(x, labels, "mean", groups=2)
    >>> means.compute()
    array([ 2., 20.])
    >>> (x - means[labels]).compute()
    array([ -1., -10.,   1.,  10.])
    """
    x, by = asarray(a), asarray(labels)
    name, skip_nan = func.removeprefix("nan"), func.startswith("nan")
    if name not in STATISTICS:
        raise ValueError(f"groupby: func must be one of {', '.join(STATISTICS)}, not {func!r}")
    if groups is not None and groups < 0:
        raise ValueError(f"groupby: groups must not be negative, but is {groups}")
    axes_of(axis, x.ndim, "groupby")
    made = make.groupby(
        x, by, axis, -1 if groups is None else groups, STATISTICS.index(name), skip_nan, ddof
    )
    if fill_value is None:
        return made
    counts = groupby(x, by, func.replace(name, "count"), axis, groups=made.shape[axis % x.ndim])
    return choose(counts, made, fill_value)
