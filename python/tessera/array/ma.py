# SPDX-License-Identifier: Apache-2.0
"""Lazy arrays with missing elements, with the interface of `dask.array.ma` and `numpy.ma`.

The `masked_` functions create a `MaskedArray`, and keep any mask that their input has. The
operators, element-wise functions and reductions of `tessera.array` accept the result. `filled`
converts it back to an ordinary array.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import numpy as np

from tessera import _core
from tessera._graph import collections as _collections
from tessera._runtime import sessions as _sessions
from tessera._util import warnings as _warnings
from tessera.array._base.adapt import has_mask
from tessera.array._base.missing import explain_missing as _explain_missing
from tessera.array._classes import internal as _internal
from tessera.array._classes import masked_rules as _rules
from tessera.array._classes.dispatch import adapt as _adapt
from tessera.array._classes.masked import MaskedArray as MaskedArray
from tessera.array._classes.masked import are_known_to_differ
from tessera.array._classes.masked import masked as _masked
from tessera.array._functions.origins import is_recorded, with_fallback
from tessera.array._ops.convert import asarray
from tessera.array._ops.reduction.table import Axis

if TYPE_CHECKING:
    from tessera.array._classes.array import Array

masked = np.ma.masked
nomask = np.ma.nomask


def masked_array(
    data: Any,
    mask: Any = False,
    fill_value: Any = None,
    *,
    dtype: Any = None,
    keep_mask: bool = True,
    hard_mask: bool | None = None,
    copy: bool = False,
    **unknown: Any,
) -> MaskedArray:
    """Create a masked array from elements and a mask.

    Parameters
    ----------
    data : array_like
        The elements. They may already have a mask.
    mask : array_like of bool, default False
        True where an element is missing. It has the shape of `data`, or a single element.
    fill_value : scalar, optional
        The value that `filled` uses by default.
    dtype : dtype, optional
        Dtype to which the elements are cast.
    keep_mask : bool, default True
        Combine `mask` with the mask of `data`, instead of replacing that.
    hard_mask : bool, optional
        If true, assignments leave the missing elements as they are. The default is the setting of
        `data`, or false if that has no mask.
    copy : bool, default False
        Accepted for compatibility with NumPy, and ignored.
    **unknown
        Other keywords have no effect and cause a warning.

    Returns
    -------
    MaskedArray
        The masked array.

    Notes
    -----
    NumPy's other keywords, such as `ndmin`, are not supported; Dask accepts them.

    Examples
    --------
    >>> import tessera.array as da
    >>> x = da.ma.masked_array(da.arange(3), mask=[False, True, False])
    >>> print((x + 10).compute())
    [10 -- 12]
    """
    _warnings.warn_unknown("masked_array", unknown)
    x, hidden = _masked(data), asarray(filled(mask, True), bool)
    if hidden._is_counted and hidden.size == 1:
        hidden = hidden.reshape(())
    elif hidden.ndim > 0 and are_known_to_differ(hidden, x):
        raise np.ma.MaskError(
            f"masked_array: the mask has the shape {hidden.shape}, but the data has the shape "
            f"{x.shape}"
        )
    made = x._view(_internal.asarray(x.data, dtype), hidden | x.mask if keep_mask else hidden)
    if hard_mask is not None:
        made._hardened(hard_mask or None)
    made._was_clear = False
    if fill_value is not None:
        made.fill_value = fill_value
    return made


array = masked_array


def masked_where(condition: Any, a: Any, copy: bool = True) -> MaskedArray:
    """Mask the elements where a condition is true.

    Parameters
    ----------
    condition : array_like of bool
        An array with the shape of `a`, or a scalar.
    a : array_like
        Input array.
    copy : bool, default True
        Accepted for compatibility with NumPy, and ignored.

    Returns
    -------
    MaskedArray
        The masked array.

    Examples
    --------
    >>> import tessera.array as da
    >>> x = da.arange(4)
    >>> print(da.ma.masked_where(x % 2 == 1, x).compute())
    [0 -- 2 --]
    """
    if np.ndim(condition) > 0 and are_known_to_differ(condition, a):
        raise IndexError(
            f"masked_where: the condition has the shape {_internal.shape(condition)}, but the array has "
            f"the shape {_internal.shape(a)}"
        )
    return masked_array(a, condition)


def masked_greater(x: Any, value: Any, copy: bool = True) -> MaskedArray:
    """Mask the elements that are greater than a value.

    Parameters
    ----------
    x : array_like
        Input array.
    value : scalar or array_like
        The value to compare with.
    copy : bool, default True
        Accepted for compatibility with NumPy, and ignored.

    Returns
    -------
    MaskedArray
        The masked array.
    """
    return masked_where(_internal.greater(x, value), x)


def masked_greater_equal(x: Any, value: Any, copy: bool = True) -> MaskedArray:
    """Mask the elements that are greater than or equal to a value.

    Parameters
    ----------
    x : array_like
        Input array.
    value : scalar or array_like
        The value to compare with.
    copy : bool, default True
        Accepted for compatibility with NumPy, and ignored.

    Returns
    -------
    MaskedArray
        The masked array.
    """
    return masked_where(_internal.greater_equal(x, value), x)


def masked_less(x: Any, value: Any, copy: bool = True) -> MaskedArray:
    """Mask the elements that are less than a value.

    Parameters
    ----------
    x : array_like
        Input array.
    value : scalar or array_like
        The value to compare with.
    copy : bool, default True
        Accepted for compatibility with NumPy, and ignored.

    Returns
    -------
    MaskedArray
        The masked array.
    """
    return masked_where(_internal.less(x, value), x)


def masked_less_equal(x: Any, value: Any, copy: bool = True) -> MaskedArray:
    """Mask the elements that are less than or equal to a value.

    Parameters
    ----------
    x : array_like
        Input array.
    value : scalar or array_like
        The value to compare with.
    copy : bool, default True
        Accepted for compatibility with NumPy, and ignored.

    Returns
    -------
    MaskedArray
        The masked array.
    """
    return masked_where(_internal.less_equal(x, value), x)


def masked_not_equal(x: Any, value: Any, copy: bool = True) -> MaskedArray:
    """Mask the elements that differ from a value.

    Parameters
    ----------
    x : array_like
        Input array.
    value : scalar or array_like
        The value to compare with.
    copy : bool, default True
        Accepted for compatibility with NumPy, and ignored.

    Returns
    -------
    MaskedArray
        The masked array.
    """
    return masked_where(_internal.not_equal(x, value), x)


def masked_equal(a: Any, value: Any, copy: bool = True) -> MaskedArray:
    """Mask the elements that are equal to a value.

    Parameters
    ----------
    a : array_like
        Input array.
    value : scalar
        The value to mask. It becomes the fill value.
    copy : bool, default True
        Accepted for compatibility with NumPy, and ignored.

    Returns
    -------
    MaskedArray
        The masked array.
    """
    return masked_array(a, _internal.equal(a, value), value)


def masked_values(
    x: Any, value: Any, rtol: float = 1e-5, atol: float = 1e-8, shrink: bool = True
) -> MaskedArray:
    """Mask the elements that are close to a value, or equal to it if they are not floats.

    Parameters
    ----------
    x : array_like
        Input array.
    value : scalar
        The value to mask. It becomes the fill value.
    rtol : float, default 1e-05
        Relative tolerance, as in `isclose`.
    atol : float, default 1e-08
        Absolute tolerance, as in `isclose`.
    shrink : bool, default True
        Accepted for compatibility with NumPy, and ignored.

    Returns
    -------
    MaskedArray
        The masked array.
    """
    data = getdata(x)
    return masked_array(
        x,
        _internal.isclose(data, value, rtol, atol) if data.dtype.kind == "f" else data == value,
        value,
    )


def masked_inside(x: Any, v1: Any, v2: Any, copy: bool = True) -> MaskedArray:
    """Mask the elements that lie in a closed interval.

    Parameters
    ----------
    x : array_like
        Input array.
    v1, v2 : scalar
        The ends of the interval, in either order.
    copy : bool, default True
        Accepted for compatibility with NumPy, and ignored.

    Returns
    -------
    MaskedArray
        The masked array.
    """
    return masked_array(x, (getdata(x) >= min(v1, v2)) & (getdata(x) <= max(v1, v2)))


def masked_outside(x: Any, v1: Any, v2: Any, copy: bool = True) -> MaskedArray:
    """Mask the elements that lie outside a closed interval.

    Parameters
    ----------
    x : array_like
        Input array.
    v1, v2 : scalar
        The ends of the interval, in either order.
    copy : bool, default True
        Accepted for compatibility with NumPy, and ignored.

    Returns
    -------
    MaskedArray
        The masked array.
    """
    return masked_array(x, (getdata(x) < min(v1, v2)) | (getdata(x) > max(v1, v2)))


def masked_invalid(a: Any, copy: bool = True) -> MaskedArray:
    """Mask NaN and infinities.

    Parameters
    ----------
    a : array_like
        Input array.
    copy : bool, default True
        Accepted for compatibility with NumPy, and ignored.

    Returns
    -------
    MaskedArray
        The masked array.

    Examples
    --------
    >>> import tessera.array as da
    >>> float(da.ma.masked_invalid(da.asarray([1, da.nan, 3, da.inf])).mean())
    2.0
    """
    return masked_array(a, ~_internal.isfinite(getdata(a)))


def fix_invalid(a: Any, fill_value: Any = None) -> MaskedArray:
    """Mask NaN and infinities, and replace them in the underlying data.

    Parameters
    ----------
    a : array_like
        Input array.
    fill_value : scalar, optional
        The replacement. The default is the fill value of `a`.

    Returns
    -------
    MaskedArray
        The masked array.
    """
    x = masked_invalid(a)
    return x._view(x.like(x.data, ~_internal.isfinite(x.data)).filled(fill_value), x.mask)


def filled(a: Any, fill_value: Any = None) -> Array:
    """Replace the missing elements by a value.

    Parameters
    ----------
    a : array_like
        Input array.
    fill_value : scalar, optional
        The replacement. The default is the fill value of `a`.

    Returns
    -------
    Array
        An array without a mask. An input without a mask is unchanged.

    Examples
    --------
    >>> import tessera.array as da
    >>> da.ma.filled(da.ma.masked_greater(da.arange(4), 1), -1).compute()
    array([ 0,  1, -1, -1])
    """
    if is_recorded(a):
        return with_fallback(a, filled, (a, fill_value))
    return (
        _masked(a).filled(fill_value) if has_mask(a) or isinstance(a, (list, tuple)) else asarray(a)
    )


def getdata(a: Any) -> Array:
    """Return all elements of an array, including those under the mask.

    Parameters
    ----------
    a : array_like
        Input array.

    Returns
    -------
    Array
        An array without a mask.
    """
    return with_fallback(a, getdata, (a,)) if is_recorded(a) else _masked(a).data


def _calls_python(a: Any) -> bool:
    if is_recorded(a) or not _collections.is_expression(a):
        return is_recorded(a)
    return any(
        hasattr(one, "kernel") for one in _core.lenders(_sessions.current(), (_core.alias(a),))
    )


def getmaskarray(a: Any) -> Array:
    """Return True where an element is missing.

    Parameters
    ----------
    a : array_like
        Input array.

    Returns
    -------
    Array
        A boolean array with the shape of `a`. It is all false if `a` has no mask.
    """
    if _calls_python(a):  # a function may return a mask that it has not declared, so it has to run
        none = (a != a) & False
        return with_fallback(none, getmaskarray, (a,)) if is_recorded(a) else asarray(none)
    return _masked(a).mask


def set_fill_value(a: Any, fill_value: Any) -> None:
    """Change the fill value of a masked array in place.

    Parameters
    ----------
    a : MaskedArray
        The array to change. Any other object is left unchanged.
    fill_value : scalar
        The new fill value.
    """
    if isinstance(a, MaskedArray):
        a.fill_value = fill_value


def count(a: Any, axis: Axis = None, keepdims: bool = False, split_every: Any = None) -> Array:
    """Count the elements that are not missing along the given axes.

    Parameters
    ----------
    a : array_like
        Input array.
    axis : int or tuple of int, optional
        The axes to reduce. The default is all axes.
    keepdims : bool, default False
        Keep the reduced axes in the result, with length 1.
    split_every : int or dict, optional
        Accepted for compatibility with Dask, and ignored.

    Returns
    -------
    Array
        The counts.
    """
    if _calls_python(a):
        return (~getmaskarray(a)).sum(axis, keepdims=keepdims)
    return _masked(a).count(axis, keepdims)


def average(
    a: Any, axis: Axis = None, weights: Any = None, returned: bool = False, keepdims: bool = False
) -> Any:
    """Return the weighted mean of the elements that are not missing.

    Parameters
    ----------
    a : array_like
        Input array.
    axis : int or tuple of int, optional
        The axes to reduce. The default is all axes.
    weights : array_like, optional
        Weights with the shape of `a`, or of the axes in `axis`. A masked weight counts as 0.
    returned : bool, default False
        Also return the sum of the weights.
    keepdims : bool, default False
        Keep the reduced axes in the result, with length 1.

    Returns
    -------
    average : MaskedArray
        The means, which are masked where the weights add up to zero.
    sum_of_weights : Array
        The total weight of the elements that are not missing. Returned only if `returned` is true.
        Without `weights`, Dask counts the missing elements too.
    """
    each = None if weights is None else filled(weights, 0)
    may_be_plain = not has_mask(weights)
    made, total = _rules.average(a, each, axis, keepdims, may_be_plain)
    if not has_mask(made) and is_recorded(a) and a._is_counted:
        given = a, None if each is None else asarray(each), axis, keepdims, may_be_plain
        made = with_fallback(made, _rules.average_again, given)
    return (made, total) if returned else made


def nonzero(a: Any) -> Any:
    """Return the indices of the elements that are neither zero nor missing.

    Parameters
    ----------
    a : array_like
        Input array.

    Returns
    -------
    tuple of Array
        One array of indices for each axis.
    """
    return _internal.nonzero(filled(a, 0))


def where(condition: Any, x: Any = None, y: Any = None) -> Any:
    """Choose each element from one of two arrays, according to a condition.

    Parameters
    ----------
    condition : array_like of bool
        Where this is true, the result has the element of `x`, and elsewhere that of `y`.
    x, y : array_like, optional
        The values to choose from. Give both or neither.

    Returns
    -------
    MaskedArray or tuple of Array
        The chosen elements, which are masked where they or the condition are. Without `x` and `y`,
        the result of `nonzero(condition)`.
    """
    return _internal.where(_masked(condition), *_rules.with_wide_scalars((x, y)))


def ones_like(a: Any, **options: Any) -> MaskedArray:
    """Return an array of ones with the shape, dtype and mask of another.

    Parameters
    ----------
    a : array_like
        Input array.
    **options
        Options of the function of the same name in `tessera.array`, such as `dtype`.

    Returns
    -------
    MaskedArray
        The masked array.
    """
    return _masked(a)._view(_internal.ones_like(getdata(a), **options), getmaskarray(a))


def zeros_like(a: Any, **options: Any) -> MaskedArray:
    """Return an array of zeros with the shape, dtype and mask of another.

    `empty_like` is another name for this function.

    Parameters
    ----------
    a : array_like
        Input array.
    **options
        Options of the function of the same name in `tessera.array`, such as `dtype`.

    Returns
    -------
    MaskedArray
        The masked array.
    """
    return _masked(a)._view(_internal.zeros_like(getdata(a), **options), getmaskarray(a))


empty_like = zeros_like
_adapt(globals())


_explain_missing(globals(), globals())
