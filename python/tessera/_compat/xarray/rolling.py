# SPDX-License-Identifier: Apache-2.0
"""The data of xarray's rolling reductions, without an array of all windows.

xarray's own code runs on a sample of a few elements in memory. That shows whether it would use
bottleneck, and gives the dtype, the name and the attributes of the result.
"""

import contextlib
import copy
import itertools
import math
import warnings
from collections.abc import Callable, Mapping
from functools import partial
from typing import Any

import numpy as np
import xarray

import tessera.array as da
from tessera._compat.flox.groups import is_missing
from tessera._compat.xarray.backend import runs_python
from tessera._compat.xarray.chunking import rules as chunk_rules
from tessera._compat.xarray.internals.meanings import require_unchanged
from tessera._graph.collections import variables_of, with_arrays_changed
from tessera._runtime.fast_paths import DeclinedError, FastPath, declining, require
from tessera.array._base.calls import make
from tessera.array._chunking.calls import by_rule
from tessera.array._ops.reduction.table import STATISTICS

# xarray fills the missing values of these before it reduces, so `skipna` has no effect.
FILLING = ("sum", "mean", "min", "max")
SPREADS = ("var", "std")

Function = Callable[..., Any]
Options = Mapping[str, Any]


def _sample(windows: Any) -> Any:
    """Return windows on a corner of the array, which are too long for it only if `windows` are."""
    made, obj = copy.copy(windows), windows.obj
    corner = obj.isel({dim: slice(2 if dim in windows.dim else 1) for dim in obj.dims})
    made.obj = with_arrays_changed(lambda x: np.zeros(x.shape, x.dtype), corner)
    made.window = [
        min(size, 2) if size <= obj.sizes[dim] else 3
        for dim, size in zip(windows.dim, windows.window, strict=True)
    ]
    made.min_periods = 1
    return made


def _on_sample(method: Function, windows: Any, **arguments: Any) -> Any:
    with declining("xarray", Exception), warnings.catch_warnings(action="ignore"):
        return method(_sample(windows), **arguments)


def _like(example: Any, obj: Any, data: Any) -> Any:
    """Return `data` with the labels of `obj`, and with all else as in xarray's result `example`."""
    require(example.dims == obj.dims, "xarray gives the result other dimensions")
    made = obj.copy(deep=False, data=data).drop_vars(set(obj.coords) - set(example.coords))
    made.name = example.name
    examples = [example.variable, *(example.coords.variables[name] for name in made.coords)]
    for variable, other in zip(variables_of(made), examples, strict=True):
        variable.attrs, variable.encoding = other.attrs, other.encoding
    return made


def _rolling_axes(x: Any, dtype: Any, *args: Any) -> Any:
    return make.rolling_axes(x, *args).astype(dtype, copy=False)


def _rolled(windows: Any, x: Any, name: str, min_count: int, example: Any) -> Any:
    require(example.dtype.kind in "iuf", f"its result has dtype {example.dtype}")
    axes = windows.obj.get_axis_num(windows.dim)
    centered = tuple(itertools.compress(axes, windows.center))
    rest = STATISTICS.index(name), tuple(windows.window), axes, centered, min_count
    rule = partial(chunk_rules.rolled, windows, name)
    with declining("the engine", TypeError):
        data = by_rule(rule, _rolling_axes, x, example.dtype, *rest)
    return _like(example, windows.obj, data)


def count(usual: Function, windows: Any, keep_attrs: Any) -> Any:
    """Return the result of `usual`, which is `DataArrayRolling._counts`, or decline."""
    require_unchanged("rolling count")
    x = windows.obj.data
    numbers = x if x.dtype.kind in "biufc" else da.where(is_missing(x), np.nan, 0)
    example = _on_sample(usual, windows, keep_attrs=keep_attrs)
    return _rolled(windows, numbers, "count", 0, example)


def _changes_statistic(name: str, options: Options) -> bool:
    """Whether there are options that matter, and that the engine and bottleneck are not given."""
    keeps_nan = options.get("skipna") is False and name not in FILLING
    return keeps_nan or bool(options.get("ddof"))


def _takes_bottleneck(usual: Function, windows: Any, given: Options) -> bool:
    """Whether xarray would pass Dask's array to bottleneck. It does not do so with ours."""
    if not (given["bottleneck_move_func"] and xarray.get_options()["use_bottleneck"]):
        return False
    calls = []

    def note(x: Any, **_: Any) -> Any:
        calls.append(x)
        return x

    with contextlib.suppress(DeclinedError):
        _on_sample(usual, windows, **{**given, "bottleneck_move_func": note})
    return bool(calls) and runs_python()


def _in_engine(usual: Function, windows: Any, name: str, given: Options, options: Options) -> Any:
    x = windows.obj.data
    require(name in FILLING + SPREADS, f"the engine has no moving {name}")
    require(x.dtype.kind in "biuf", f"its dtype is {x.dtype}")
    known = {"skipna", "sliding_window_view_kwargs", *["ddof"] * (name in SPREADS)}
    is_known = options.keys() <= known and not _changes_statistic(name, options)
    require(is_known, f"{name} has the options {sorted(options)}")
    if name in SPREADS:
        is_plain = x.dtype.char in "fd" and x._backing is None and windows.ndim == 1
        require(
            is_plain and windows.window[0] > 1,
            f"{name} needs floats, and a window of several elements along one dimension",
        )
        require(not _takes_bottleneck(usual, windows, given), "bottleneck is switched on")
    require_unchanged(f"rolling {'var' if name in SPREADS else name}")
    example = _on_sample(usual, windows, **given, **options)
    return _rolled(windows, x, name, math.ceil(windows.min_periods), example)


def _as_floats(windows: Any) -> Any:
    """Return the windows on the float64 values that bottleneck makes of integers."""
    made = copy.copy(windows)
    made.obj = windows.obj.copy(deep=False, data=windows.obj.data.astype(np.float64))
    return made


def _moved(block: Any, func: Function, dims: Any, **rolling: Any) -> Any:
    windows: Any = xarray.DataArray(block, dims=dims).rolling(**rolling)
    return windows._bottleneck_reduce(func, keep_attrs=False).data


def _by_lines(windows: Any, func: Function, example: Any) -> Any:
    """Run xarray's code for bottleneck in memory, on whole lines. It fails for lazy times."""
    obj, (dim,) = windows.obj, windows.dim
    moved = partial(
        _moved,
        func=func,
        dims=obj.dims,
        dim={dim: windows.window[0]},
        center=windows.center[0],
        min_periods=windows.min_periods,
    )
    lines = obj.data.rechunk(tuple(-1 if one == dim else "auto" for one in obj.dims))
    return _like(example, obj, lines.map_blocks(moved, dtype=example.dtype).rechunk(obj.chunks))


def _with_nan_kept(windows: Any, made: Any) -> Any:
    """Put NaN where a window contains one. A window that passes an end is only shorter."""
    if windows.obj.dtype.kind != "f":
        return made
    gaps = copy.copy(windows)
    gaps.obj = windows.obj.copy(deep=False, data=da.isnan(windows.obj.data).astype(np.float32))
    gaps.min_periods = 1
    data = da.where(gaps.sum().data > 0, np.nan, made.data).rechunk(made.data.chunks)
    return made.copy(deep=False, data=data)


def reduce(usual: Function, windows: Any, arguments: Options, options: Options) -> Any:
    """Return the result of `usual`, which is `DataArrayRolling._array_reduce`.

    `arguments` are those that it names, and `options` are the others.
    """
    # xarray uses numbagg only in memory.
    given: dict[str, Any] = {**arguments, "numbagg_move_func": None}
    name = (given["array_agg_func"] or given["rolling_agg_func"]).__name__.strip("_")
    if (
        made := FastPath.ROLLING.choose(_in_engine, usual, windows, name, given, options)
    ) is not None:
        return made
    if not _takes_bottleneck(usual, windows, given):
        if name in SPREADS and windows.obj.dtype.kind == "b":  # whose padding would make objects
            windows = _as_floats(windows)
        return usual(windows, **{**given, "bottleneck_move_func": None}, **options)
    example = usual(_sample(windows), **given)  # which raises if bottleneck refuses the dtype
    if windows.obj.dtype.kind in "mM":
        return _by_lines(windows, given["bottleneck_move_func"], example)
    is_real = windows.obj.dtype.kind in "biuf"
    if is_real and name in (*SPREADS, "median") and options.get("skipna") is False:
        # xarray's other code would take its own padding for NaN, whatever `min_periods` is.
        skipping = reduce(usual, windows, arguments, {**options, "skipna": True})
        return _with_nan_kept(windows, skipping)
    if windows.obj.dtype.kind in "biufc" and _changes_statistic(name, options):
        # xarray would drop these options. Its other code obeys them.
        floats = _as_floats(windows) if windows.obj.dtype.kind in "biu" else windows
        made = usual(floats, **{**given, "bottleneck_move_func": None}, **options)
    else:
        made = windows._bottleneck_reduce(given["bottleneck_move_func"], given["keep_attrs"])
    dtype = example.dtype
    return made if made.dtype == dtype else made.copy(deep=False, data=made.data.astype(dtype))
