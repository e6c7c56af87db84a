# SPDX-License-Identifier: Apache-2.0
"""Central moments, skewness and kurtosis."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from tessera.array._base.calls import make, number_of
from tessera.array._base.chunks import axes_of
from tessera.array._ops.convert import asarray
from tessera.array._ops.elementwise.table import FUNCTIONS
from tessera.array._ops.reduction.table import Axis

if TYPE_CHECKING:
    from tessera.array._classes.array import Array


def _folded(
    what: str, a: Any, axis: Axis, nan_policy: str, keepdims: bool = False
) -> tuple[Array, Any, Array | None]:
    """The array, its axes, and the elements that count. The policy "raise" looks at them now."""
    number_of(f"{what}: nan_policy", nan_policy, ("propagate", "omit", "raise"))
    x = asarray(a)
    known = FUNCTIONS["equal"](x, x)
    if nan_policy == "raise" and not known.all():
        raise ValueError(f"{what}: the input contains NaN, and nan_policy is 'raise'")
    return x, (axes_of(axis, x.ndim, what), keepdims), known if nan_policy == "omit" else None


def moment(
    a: Any,
    moment: int = 1,
    axis: Axis = 0,
    nan_policy: str = "propagate",
    *,
    keepdims: bool = False,
) -> Array:
    """Compute a central moment.

    Parameters
    ----------
    a : array_like
        The sample.
    moment : int, default 1
        The order of the moment.
    axis : int, tuple of int or None, default 0
        The axes of the observations. None means all axes.
    nan_policy : {"propagate", "omit", "raise"}, default "propagate"
        Whether NaN in the input gives NaN, is left out, or raises ValueError. "raise" computes the
        input immediately to check it.
    keepdims : bool, default False
        Whether to keep the reduced axes with length 1.

    Returns
    -------
    Array
        The mean of `(a - mean)**moment`.

    Notes
    -----
    Dask supports only `nan_policy="propagate"`. It has no `keepdims`.
    """
    return make.moment(*_folded("moment", a, axis, nan_policy, keepdims), moment, 0)


def skew(
    a: Any,
    axis: Axis = 0,
    bias: bool = True,
    nan_policy: str = "propagate",
    *,
    keepdims: bool = False,
) -> Array:
    """Compute the skewness of a sample.

    Parameters
    ----------
    a : array_like
        The sample.
    axis : int, tuple of int or None, default 0
        The axes of the observations. None means all axes.
    bias : bool, default True
        If false, the result is corrected for the size of the sample.
    nan_policy : {"propagate", "omit", "raise"}, default "propagate"
        Whether NaN in the input gives NaN, is left out, or raises ValueError. "raise" computes the
        input immediately to check it.
    keepdims : bool, default False
        Whether to keep the reduced axes with length 1.

    Returns
    -------
    Array
        The third central moment divided by the cube of the standard deviation.

    Notes
    -----
    Dask supports neither `bias=False`, `keepdims`, nor another `nan_policy` than "propagate".
    """
    return make.skew(*_folded("skew", a, axis, nan_policy, keepdims), bias)


def kurtosis(
    a: Any,
    axis: Axis = 0,
    fisher: bool = True,
    bias: bool = True,
    nan_policy: str = "propagate",
    *,
    keepdims: bool = False,
) -> Array:
    """Compute the kurtosis of a sample.

    Parameters
    ----------
    a : array_like
        The sample.
    axis : int, tuple of int or None, default 0
        The axes of the observations. None means all axes.
    fisher : bool, default True
        Whether to subtract 3, so that a normal distribution has the kurtosis 0.
    bias : bool, default True
        If false, the result is corrected for the size of the sample.
    nan_policy : {"propagate", "omit", "raise"}, default "propagate"
        Whether NaN in the input gives NaN, is left out, or raises ValueError. "raise" computes the
        input immediately to check it.
    keepdims : bool, default False
        Whether to keep the reduced axes with length 1.

    Returns
    -------
    Array
        The fourth central moment divided by the square of the variance, less 3 with `fisher`.

    Notes
    -----
    Dask supports neither `bias=False`, `keepdims`, nor another `nan_policy` than "propagate".
    """
    excess = make.kurtosis(*_folded("kurtosis", a, axis, nan_policy, keepdims), bias)
    return excess if fisher else excess + 3
