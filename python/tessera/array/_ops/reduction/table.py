# SPDX-License-Identifier: Apache-2.0
"""Reductions: one function for each row of the C library's table."""

from __future__ import annotations

import math
from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Any

import numpy as np

from tessera import _core
from tessera._runtime.errors import DeclinedTypeError
from tessera._util.thresholds import threshold
from tessera.array._base.calls import make
from tessera.array._base.chunks import Axes, axes_of
from tessera.array._base.dtypes import kind_of
from tessera.array._base.encoded import cast
from tessera.array._functions.origins import bare, is_recorded, replayable, widened
from tessera.array._ops.convert import accumulating_dtype, asarray, optional
from tessera.array._ops.elementwise.table import FUNCTIONS, assigned_to_out, required
from tessera.array._ops.manipulation.axes import moveaxis

if TYPE_CHECKING:
    from numpy.typing import DTypeLike

    from tessera.array._classes.array import Array

Axis = Axes | None
Function = Callable[..., "Array"]

LISTED_MAX = threshold(2**18)  # labels of groups that are copied into a plan
SWEPT_TWICE_MAX = threshold(8)  # chunks along the axis of a variance

# In the order of tess_statistic.
STATISTICS = (
    "sum",
    "prod",
    "min",
    "max",
    "any",
    "all",
    "count",
    "mean",
    "var",
    "std",
    "first",
    "last",
    "argmin",
    "argmax",
    "median",
)

# What stands for an element that is skipped.
NONE = {"nansum": 0, "nanprod": 1}


def mask_of(where: Any) -> Array | None:
    """The argument where= for the extension."""
    return None if where is True else asarray(where)


def _range_of_some(x: Array, folded: Any, where: Any, initial: Any) -> Array:
    """0 where there is no element."""
    if initial is not None:
        return of_some("max", x, folded, where, initial) - of_some("min", x, folded, where, initial)
    count, where_of = of_some("count", x, folded, where), FUNCTIONS["where"]
    high, low = of_some("max", x, folded, where, -np.inf), of_some("min", x, folded, where, np.inf)
    if x.dtype.kind in "mM":  # the difference of the two initial values would overflow
        high = where_of(count, high, low)
    return where_of(count, high - low, 0)


def of_some(
    name: str, x: Array, folded: Any, where: Any, initial: Any = None, ddof: float = 0
) -> Array:
    """The reduction `name` of the elements that `where` chooses, and of `initial`."""
    if name == "count_nonzero":
        return of_some("sum", x.astype(bool), folded, where, initial)
    if name == "ptp":
        return _range_of_some(x, folded, where, initial)
    if x.dtype.kind in "mM" and type(initial) is float and math.isinf(initial):
        initial = np.array(np.iinfo(np.int64).max * (1 if initial > 0 else -1)).view(x.dtype)
    plain = name.removeprefix("nan")
    made = make.reduce_where(
        x, folded, STATISTICS.index(plain), mask_of(where), optional(initial), plain != name, ddof
    )
    if type(initial) is int and made.dtype.kind in "iu":
        limits = np.iinfo(made.dtype)
        if not limits.min <= initial <= limits.max:
            raise OverflowError(f"{name}: initial={initial} does not fit {made.dtype}")
    return made


def _is_long(x: Array, axes: Any) -> bool:
    """Whether floats have so many chunks along one axis that two sweeps would hold too much."""
    is_plain = axes is not None and len(axes) == 1 and x.dtype.kind == "f" and x._is_counted
    return bool(
        is_plain and x._backing is None and x.size > 0 and x.numblocks[axes[0]] > SWEPT_TWICE_MAX
    )


def grouped(x: Array, codes: Any, size: int, func: str, ddof: float) -> Array:
    """Reduce numbers by `size` groups. `codes` has the shape of the last axes of `x`."""
    statistic = STATISTICS.index(func.removeprefix("nan"))
    rest = x.ndim - codes.ndim, size, statistic, func.startswith("nan"), ddof
    if isinstance(codes, np.ndarray) and codes.shape == x.shape[-1:] and codes.size <= LISTED_MAX:
        return make.groupby_list(x, codes.tolist(), *rest)
    return make.groupby(x, asarray(codes), *rest)


def _variance_in_one_pass(x: Array, name: str, axes: Any, keepdims: bool, ddof: float) -> Array:
    """Return "nanvar" or "nanstd" along one axis, as that of a single group."""
    (axis,) = axes
    lines = moveaxis(x, axis, -1)
    made = grouped(lines, np.broadcast_to(0, x.shape[axis]), 1, name, ddof)
    made = made.rechunk((*lines.chunks[:-1], 1))
    return moveaxis(made, -1, axis) if keepdims else made[..., 0]


def _variance_again(
    name: str, declared: Any, axes: Any, keepdims: bool, ddof: float, x: Any
) -> Array:
    """Choose the method anew for a corrected array. A single group would not take a mask."""
    number = _core.REDUCTIONS[name][0]
    return _reduce(number, name, widened(x, declared), axes, None, keepdims, ddof, True)


def _reduce(
    number: int,
    name: str,
    a: Any,
    axis: Any,
    dtype: Any,
    keepdims: bool,
    ddof: float,
    where: Any,
    initial: Any = None,
) -> Array:
    x = asarray(a)
    dtype = accumulating_dtype(x, dtype)
    if dtype is not None:
        if name.endswith(("var", "std")) and x.dtype.kind == "c" and np.dtype(dtype).kind != "c":
            raise DeclinedTypeError(
                f"{name}: the dtype {np.dtype(dtype)} would lose the imaginary parts"
            )
        if name in NONE and np.dtype(dtype).kind in "biu" and kind_of(x.dtype) in "fc":
            isnan = _core.map(_core.ELEMENTWISE["isnan"][0], x)  # integers have no NaN to skip
            x = _core.map(_core.ELEMENTWISE["where"][0], isnan, NONE[name], x)
        # As in NumPy, deviations are taken from the elements before they are rounded.
        is_spread = name.endswith(("var", "std")) and np.dtype(dtype).kind in "fc"
        x = cast(x, np.promote_types(x.dtype, dtype) if is_spread else dtype)
    if name in ("nanvar", "nanstd") and x.dtype.kind in "biu":  # which differ for a large ddof
        name = name.removeprefix("nan")
        number = _core.REDUCTIONS[name][0]
    axes = axes_of(axis, x.ndim, name)
    if where is True and name in ("nanvar", "nanstd") and _is_long(x, axes):
        made = _variance_in_one_pass(bare(x), name, axes, keepdims, ddof)
        if is_recorded(x):
            again = partial(_variance_again, name, x.dtype, axes, keepdims, ddof)
            made = replayable(made, again, (x,))
    elif where is True and initial is None:
        made = _core.reduce(number, x, axes, keepdims, ddof)
    else:
        made = of_some(name, x, (axes, keepdims), where, initial, ddof)
    if name in ("nanargmin", "nanargmax") and where is True and kind_of(x.dtype) == "f":
        made = required(made, made >= 0, f"{name}: All-NaN slice encountered")
    return made if dtype is None else made.astype(dtype)


def _make(name: str, number: int, has_ddof: int) -> Function:
    # The further arguments of Dask's say how its graph is made or where a result goes.
    def plain(
        a: Any,
        axis: Axis = None,
        dtype: DTypeLike | None = None,
        keepdims: bool = False,
        split_every: Any = None,
        out: Any = None,
        *,
        where: Any = True,
        initial: Any = None,
    ) -> Array:
        return assigned_to_out(
            name, _reduce(number, name, a, axis, dtype, keepdims, 0.0, where, initial), out
        )

    def without_dtype(
        a: Any,
        axis: Axis = None,
        keepdims: bool = False,
        split_every: Any = None,
        out: Any = None,
        *,
        where: Any = True,
        initial: Any = None,
    ) -> Array:
        return assigned_to_out(
            name, _reduce(number, name, a, axis, None, keepdims, 0.0, where, initial), out
        )

    def with_ddof(
        a: Any,
        axis: Axis = None,
        dtype: DTypeLike | None = None,
        keepdims: bool = False,
        ddof: float = 0,
        split_every: Any = None,
        out: Any = None,
        *,
        correction: float | None = None,
        where: Any = True,
    ) -> Array:
        less = ddof if correction is None else correction
        return assigned_to_out(
            name, _reduce(number, name, a, axis, dtype, keepdims, less, where), out
        )

    takes_dtype = name in ("sum", "prod", "mean", "nansum", "nanprod", "nanmean")
    function: Function
    if has_ddof:
        function = with_ddof
    elif takes_dtype:
        function = plain
    else:
        function = without_dtype
    function.__name__ = function.__qualname__ = name
    function.__module__ = "tessera.array"
    return function


FUNCTIONS_OF_TABLE: dict[str, Function] = {
    name: _make(name, *row) for name, row in _core.REDUCTIONS.items()
}
