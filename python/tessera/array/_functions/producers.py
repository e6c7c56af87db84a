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
from tessera.array._functions.layouts import Axis, Layout, Pending, placeholder

INDEX = np.dtype("int64")


def _array(dtype: Any, *shape: int | None) -> Any:
    origin = Pending()
    origin.layout = Layout(np.dtype(dtype), tuple(map(Axis, shape)))
    return placeholder(origin)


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


def _union1d(ar1: Any, ar2: Any) -> Any:
    return _array(hooks.array.concatenate([ar1, ar2], axis=None).dtype, None)


def _argwhere(a: Any) -> Any:
    return _array(INDEX, None, hooks.array.asarray(a).ndim)


def _bincount(x: Any, weights: Any = None, *args: Any, **options: Any) -> Any:
    return _array(hooks.array.bincount(x, weights, length=1).dtype, None)


RULES: dict[str, Callable[..., Any]] = {
    "argwhere": _argwhere,
    "bincount": _bincount,
    "union1d": _union1d,
    "unique": _unique,
}
