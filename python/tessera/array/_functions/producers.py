# SPDX-License-Identifier: Apache-2.0
"""The public functions whose results have sizes that depend on the values of their arguments.

Stand-ins cannot show what these return, so each has a rule. It takes the function's arguments and
returns a result of the same form, made of placeholders. Functions that return selections, such as
`nonzero`, need none.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import numpy as np

from tessera._util import hooks
from tessera.array._functions.layouts import Axis, Layout, Output, Step, placeholder

INDEX = np.dtype("int64")


def _array(dtype: Any, *shape: int | None) -> Any:
    step = Step()
    step.layouts = [Layout(np.dtype(dtype), tuple(map(Axis, shape)))]
    return placeholder(Output(step, 0))


def _unique(
    ar: Any,
    return_index: bool = False,
    return_inverse: bool = False,
    return_counts: bool = False,
    axis: int | None = None,
    **options: Any,
) -> Any:
    x = hooks.array.asarray(ar)
    shape = [None] if axis is None else list(x.shape)
    shape[axis or 0] = None
    inverse = x.shape if axis is None else [x.shape[axis]]
    wanted = (return_index, [None]), (return_inverse, inverse), (return_counts, [None])
    more = [_array(INDEX, *sizes) for is_wanted, sizes in wanted if is_wanted]
    values = _array(x.dtype, *shape)
    return (values, *more) if more else values


def _union1d(ar1: Any, ar2: Any, assume_unique: bool = False) -> Any:
    return _array(hooks.array.concatenate([ar1, ar2], axis=None).dtype, None)


def _intersect1d(
    ar1: Any, ar2: Any, assume_unique: bool = False, return_indices: bool = False
) -> Any:
    values = _union1d(ar1, ar2)
    return (values, _array(INDEX, None), _array(INDEX, None)) if return_indices else values


def _setdiff1d(ar1: Any, ar2: Any, assume_unique: bool = False) -> Any:
    _union1d(ar1, ar2)  # which refuses dtypes that cannot be compared
    return _unique(ar1)


def _argwhere(a: Any) -> Any:
    return _array(INDEX, None, hooks.array.asarray(a).ndim)


def _bincount(x: Any, weights: Any = None, *args: Any, **options: Any) -> Any:
    return _array(hooks.array.bincount(x, weights, length=1).dtype, None)


RULES: dict[str, Callable[..., Any]] = {
    "argwhere": _argwhere,
    "bincount": _bincount,
    "intersect1d": _intersect1d,
    "setdiff1d": _setdiff1d,
    "setxor1d": _union1d,
    "union1d": _union1d,
    "unique": _unique,
}
