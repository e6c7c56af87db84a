# SPDX-License-Identifier: Apache-2.0
"""xarray's rolling reductions, at a cost that does not grow with the window."""

from __future__ import annotations

import math
import sys
from typing import Any

import numpy as np
from xarray.core.options import OPTIONS

import tessera.array as da
from tessera._compat.flox.groups import is_missing
from tessera._compat.xarray.backend import runs_python

# For each reduction, the function on whole windows and the element that does not change it.
MOVING = {
    "sum": (da.moving_sum, 0),
    "mean": (da.moving_mean, 0),
    "min": (da.moving_min, np.inf),
    "max": (da.moving_max, -np.inf),
}


def _moved(windows: Any, x: Any, move: Any, outside: Any) -> Any:
    for dim, length, is_centred in zip(windows.dim, windows.window, windows.center, strict=True):
        axis, before = windows.obj.get_axis_num(dim), length // 2 if is_centred else length - 1
        widths = [(before, length - 1 - before) if a == axis else (0, 0) for a in range(x.ndim)]
        # Each chunk gets the elements before it, so that results have the chunks of `x`.
        sizes = (*x.chunks[axis][:-1], x.chunks[axis][-1] + length - 1)
        padded = da.pad(x, widths, constant_values=outside).rechunk({axis: sizes})
        x = move(padded, length, axis).rechunk(x.chunks) if x.size else x
    return x


def _labelled(windows: Any, data: Any, keep_attrs: Any) -> Any:
    obj = windows.obj
    return type(obj)(data, obj.coords, obj.dims, obj.name, obj.attrs if keep_attrs else None)


def count(windows: Any, keep_attrs: Any) -> Any:
    """Return how many elements of each window are not missing."""
    counts = _moved(windows, ~is_missing(windows.obj.data), da.moving_sum, 0)
    return _labelled(windows, counts.astype(np.int64, copy=False), keep_attrs)


def reduce(windows: Any, given: Any) -> Any:
    """Return the result of `DataArrayRolling._array_reduce`, or None to leave it to xarray."""
    x, keep_attrs = windows.obj.data, given["keep_attrs"]
    options = {
        k: v for k, v in given.get("kwargs", {}).items() if k != "sliding_window_view_kwargs"
    }
    name = (given["array_agg_func"] or given["rolling_agg_func"]).__name__.strip("_")
    if x.dtype.kind not in "biuf" or options.get("skipna") is False:
        return None
    if name not in MOVING:
        is_quick = (
            OPTIONS["use_bottleneck"]
            and "bottleneck" in sys.modules
            and windows.ndim == 1
            and runs_python()
        )
        function = given["bottleneck_move_func"] if is_quick and not options else None
        return function and windows._bottleneck_reduce(function, keep_attrs)
    if options.keys() - {"skipna"}:
        return None
    is_narrow = x.dtype.kind in "iu" and x.dtype.itemsize <= 2 and name in ("min", "max")
    floats = x.astype(x.dtype if x.dtype.kind == "f" else "f4" if is_narrow else "f8", copy=False)
    if windows.min_periods == math.prod(windows.window):  # one NaN makes the result NaN
        return _labelled(windows, _moved(windows, floats, MOVING[name][0], np.nan), keep_attrs)
    move, neutral = MOVING["sum" if name == "mean" else name]
    made = _moved(windows, da.where(da.isnan(floats), neutral, floats), move, neutral)
    counts = _moved(windows, ~is_missing(x), da.moving_sum, 0)
    made = (made / counts).astype(made.dtype) if name == "mean" else made
    return _labelled(windows, da.where(counts >= windows.min_periods, made, np.nan), keep_attrs)
