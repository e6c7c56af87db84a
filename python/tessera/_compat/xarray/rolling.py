# SPDX-License-Identifier: Apache-2.0
"""xarray's rolling reductions, without an array of all windows."""

from __future__ import annotations

import itertools
import math
import sys
from functools import partial
from typing import Any

import numpy as np
from xarray.core.options import OPTIONS

import tessera.array as da
from tessera._compat.flox.groups import is_missing
from tessera._compat.xarray.backend import runs_python
from tessera._compat.xarray.chunking import rules as chunk_rules
from tessera._compat.xarray.internals.meanings import require_unchanged
from tessera._runtime.fast_paths import require
from tessera.array._base.calls import make
from tessera.array._chunking.calls import by_rule
from tessera.array._functions.unsized import without_undeclared_mask
from tessera.array._ops.reduction.table import STATISTICS


def _rolling_axes(x: Any, *args: Any) -> Any:
    return make.rolling_axes(without_undeclared_mask(x), *args)


def _rolled(windows: Any, x: Any, name: str, min_count: int) -> Any:
    axes = windows.obj.get_axis_num(windows.dim)
    centered = tuple(itertools.compress(axes, windows.center))
    sizes = tuple(windows.window)
    rule = partial(chunk_rules.rolled, windows, name)
    return by_rule(rule, _rolling_axes, x, STATISTICS.index(name), sizes, axes, centered, min_count)


def _labelled(windows: Any, data: Any, keep_attrs: Any) -> Any:
    obj = windows.obj
    return type(obj)(data, obj.coords, obj.dims, obj.name, obj.attrs if keep_attrs else None)


def count(windows: Any, keep_attrs: Any) -> Any:
    """Return how many elements of each window are not missing."""
    require_unchanged("rolling count")
    x = windows.obj.data
    numbers = x if x.dtype.kind in "biufc" else da.where(is_missing(x), np.nan, 0)
    return _labelled(windows, _rolled(windows, numbers, "count", 0), keep_attrs)


def _spread(windows: Any, name: str, options: dict[str, Any], keep_attrs: Any) -> Any:
    x = windows.obj.data
    is_plain = (
        x.dtype.char in "fd" and x._backing is None and windows.ndim == 1 and windows.window[0] > 1
    )
    require(is_plain, f"{name} needs floats, and a window of several elements along one dimension")
    has_options = options.keys() - {"skipna", "ddof"} or options.get("ddof", 0) != 0
    require(not has_options, f"{name} has the options {sorted(options)}")
    require_unchanged("rolling var")
    return _labelled(windows, _rolled(windows, x, name, math.ceil(windows.min_periods)), keep_attrs)


def reduce(windows: Any, given: Any) -> Any:
    """Return the result of `DataArrayRolling._array_reduce`, or decline."""
    x, keep_attrs = windows.obj.data, given["keep_attrs"]
    options = {
        k: v for k, v in given.get("kwargs", {}).items() if k != "sliding_window_view_kwargs"
    }
    name = (given["array_agg_func"] or given["rolling_agg_func"]).__name__.strip("_")
    require(x.dtype.kind in "biuf", f"its dtype is {x.dtype}")
    require(options.get("skipna") is not False, "skipna is false")
    if name not in ("sum", "mean", "min", "max"):
        is_quick = (
            OPTIONS["use_bottleneck"]
            and "bottleneck" in sys.modules
            and windows.ndim == 1
            and runs_python()
        )
        function = given["bottleneck_move_func"] if is_quick and not options else None
        if function:
            return windows._bottleneck_reduce(function, keep_attrs)
        require(name in ("var", "std"), f"the engine has no moving {name}")
        return _spread(windows, name, options, keep_attrs)
    require(options.keys() <= {"skipna"}, f"{name} has the options {sorted(options)}")
    require_unchanged(f"rolling {name}")
    return _labelled(windows, _rolled(windows, x, name, math.ceil(windows.min_periods)), keep_attrs)
