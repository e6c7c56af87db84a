# SPDX-License-Identifier: Apache-2.0
"""The public functions whose results have sizes that depend on the values of their arguments.

Stand-ins cannot show what these return, so each has a rule. It takes the function's arguments and
returns a result of the same form, made of placeholders. Functions that return selections, such as
`nonzero`, need none.
"""

from collections.abc import Callable
from typing import Any

import numpy as np

from tessera.array._functions.layouts import Axis, Layout, Output, Step, placeholder
from tessera.array._ops.convert import asarray
from tessera.array._ops.manipulation.join import concatenate

INDEX = np.dtype("int64")


def unsized(dtype: Any, *shape: int | None) -> Any:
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
    x = asarray(ar, copy=None)
    shape: list[int | None] = [None] if axis is None else list(x.shape)
    shape[axis or 0] = None
    inverse = x.shape if axis is None else [x.shape[axis]]
    wanted = (return_index, [None]), (return_inverse, inverse), (return_counts, [None])
    more = [unsized(INDEX, *sizes) for is_wanted, sizes in wanted if is_wanted]
    values = unsized(x.dtype, *shape)
    return (values, *more) if more else values


def _union1d(ar1: Any, ar2: Any, assume_unique: bool = False) -> Any:
    return unsized(concatenate([ar1, ar2], axis=None).dtype, None)


def _intersect1d(
    ar1: Any, ar2: Any, assume_unique: bool = False, return_indices: bool = False
) -> Any:
    values = _union1d(ar1, ar2)
    return (values, unsized(INDEX, None), unsized(INDEX, None)) if return_indices else values


def _setdiff1d(ar1: Any, ar2: Any, assume_unique: bool = False) -> Any:
    _union1d(ar1, ar2)  # which refuses dtypes that cannot be compared
    return _unique(ar1)


def _argwhere(a: Any) -> Any:
    return unsized(INDEX, None, asarray(a, copy=None).ndim)


RULES: dict[str, Callable[..., Any]] = {
    "argwhere": _argwhere,
    "intersect1d": _intersect1d,
    "setdiff1d": _setdiff1d,
    "setxor1d": _union1d,
    "union1d": _union1d,
    "unique": _unique,
}
