# SPDX-License-Identifier: Apache-2.0
"""The data of xarray's grouped reductions and scans without flox.

xarray itself would make one expression for each group. Here the engine computes all groups at once.
xarray's own code gives the dtypes, from a sample, and everything else, from a stand-in.
"""

import warnings
from collections.abc import Callable, Hashable, Mapping
from functools import partial
from typing import Any

import numpy as np
import xarray
from xarray.core import duck_array_ops

import tessera.array as da
from tessera._compat.flox import chunk_rules
from tessera._compat.flox.groups import (
    count_members,
    is_missing_if_empty,
    reduce_groups,
    scan_groups,
)
from tessera._compat.xarray import stand_in_groups
from tessera._compat.xarray.internals.meanings import require_unchanged
from tessera._compat.xarray.stand_in_groups import data_variables
from tessera._runtime.fast_paths import declining, require
from tessera.array._chunking.calls import by_rule
from tessera.array._chunking.general import resized

NAMES = ("count", "first", "last", "min", "max", "mean", "sum", "prod", "std", "var", "median")
FUNCTIONS = {getattr(duck_array_ops, name): name for name in NAMES} | {
    duck_array_ops.array_any: "any",
    duck_array_ops.array_all: "all",
}
SCANS = {duck_array_ops.cumsum: "cumsum", duck_array_ops.cumprod: "cumprod"}
# The options of xarray's wrapping, and of the function on the data.
WRAPPING = {"keep_attrs", "shortcut", "axis"}
COMPUTING = {"numeric_only", "skipna", "ddof", "min_count"}
# These tell flox how to build a graph. They are accepted without flox too, and have no effect.
PLANNING = {"method", "engine", "reindex"}
KEPT = "<a dimension of the sample>"

Function = Callable[..., Any]
Options = Mapping[str, Any]


def _skips(name: str, dtype: Any, skipna: bool | None) -> bool:
    if name in ("count", "any", "all"):
        return name == "count"
    if skipna is None:
        return dtype.kind in ("fcmM" if name in ("first", "last", "mean") else "fc")
    return bool(skipna)


def _numbers_of_groups(groups: Any) -> tuple[Any, bool]:
    """Return the position of each element's group in the result, and whether any may be empty."""
    encoded = groups.encoded
    codes, size = encoded.codes.variable, encoded.unique_coord.size
    require(size > 0 and codes.size > 0, "there are no groups")
    members = [] if groups._by_chunked else [one for one in encoded.group_indices if one]
    if len(members) != size:
        require(size == len(encoded.full_index), "the groups do not match their labels")
        return codes, True
    numbers, total = np.full(codes.size, -1), 0
    for number, indices in enumerate(members):
        numbers[indices] = number
        total += len(numbers[indices] if isinstance(indices, slice) else indices)
    require(total == np.count_nonzero(numbers >= 0), "the groups overlap")
    return xarray.Variable(codes.dims, numbers.reshape(codes.shape)), False


def _statistic(
    x: Any, codes: Any, size: int, axes: Any, name: str, dtype: Any, options: Options
) -> Any:
    skips = _skips(name, x.dtype, options.get("skipna"))
    more = {key: options[key] for key in ("ddof", "q") if key in options}
    made = reduce_groups(x, codes, size, f"nan{name}" if skips else name, axes, **more)
    if made.dtype.kind not in "SU":  # of which the sample has no width
        made = made.astype(dtype, copy=False)
    if skips and more.get("ddof", 0) > 1 and x.dtype.kind in "fc":  # NumPy never divides by 0
        has_freedom = count_members(x, codes, size, axes, skips) > more["ddof"]
        made = duck_array_ops.where_method(made, has_freedom).rechunk(made.chunks)
    if skips and options.get("min_count"):
        is_enough = count_members(x, codes, size, axes, skips) >= options["min_count"]
        made = duck_array_ops.where_method(made, is_enough).rechunk(made.chunks)
    return made


def _reduced(
    groups: Any, codes: Any, variable: Any, dims: Any, name: str, dtype: Any, options: Options
) -> Any:
    """Return the result for one variable, of which `dims` and those of `codes` are reduced."""
    folded = [*(dim for dim in variable.dims if dim in dims and dim not in codes.dims), *codes.dims]
    kept = [dim for dim in variable.dims if dim not in folded]
    x = variable.set_dims(dict.fromkeys(kept + folded, 1) | {**codes.sizes, **variable.sizes}).data
    by, labels = codes.set_dims(kept + folded).data, groups.encoded.unique_coord
    operands = da.asarray(x), by, labels.size, tuple(range(len(kept), x.ndim))
    with declining("the engine", TypeError, ValueError):
        made = by_rule(
            partial(chunk_rules.grouped, None), _statistic, *operands, name, dtype, options
        )
    is_lazy = isinstance(x, da.Array) or isinstance(by, da.Array)
    shares = ["quantile"] if np.ndim(options.get("q", 0)) else []
    require(labels.dims[0] not in shares + kept, "the name of the groups is a dimension")
    return xarray.Variable([*shares, *kept, *labels.dims], made if is_lazy else np.asarray(made))


def _blanking(groups: Any, codes: Any) -> Function:
    """Return a function that gives a result missing values in the groups without members."""
    labels = groups.encoded.unique_coord
    by = codes.data
    sizes = count_members(da.asarray(by), by, labels.size, range(by.ndim), skips=False)
    has_members = xarray.Variable(labels.dims, sizes.rechunk(-1) > 0)
    return lambda variable: variable.where(has_members)


def _dims(groups: Any, stand_in: Any, dim: Any) -> list[Hashable]:
    """Return the dimensions to reduce, with the stacked one in place of those of the labels."""
    stacked, own = stand_in._group_dim, groups.encoded.codes.dims
    if dim is None or dim is ...:
        return [stacked] if dim is None else list(stand_in._obj.dims)
    dims = list(dim) if np.iterable(dim) and not isinstance(dim, str) else [dim]
    if set(own) <= set(dims):
        dims = [stacked, *(one for one in dims if one not in own)]
    require(stacked in dims, "it does not reduce the grouped dimensions")
    require(set(dims) <= set(stand_in._obj.dims), "it names a dimension that does not exist")
    return dims


def _dtypes(stand_in: Any, dims: list[Hashable], of_sample: Function) -> dict[Hashable, Any]:
    """Return the dtypes of xarray's results for those grouped variables that it keeps."""
    sample = {}
    for key, variable in data_variables(stand_in._obj).items():
        if stand_in._group_dim in variable.dims:
            # Whether xarray keeps objects depends on their values, which the sample lacks.
            is_plain = isinstance(variable.dtype, np.dtype) and not variable.dtype.hasobject
            require(is_plain, f"a variable has dtype {variable.dtype}")
            # One dimension is kept, because bottleneck returns a single value as a Python float.
            own = (KEPT, *variable.dims)
            sample[key] = own, np.zeros((1,) * len(own), variable.dtype)
    require(sample, "no variable has the grouped dimension")
    ds = xarray.Dataset(sample)
    with declining("xarray", Exception), warnings.catch_warnings(action="ignore"):
        made = of_sample(ds, dim=[dim for dim in dims if dim in ds.dims])
    return {key: variable.dtype for key, variable in data_variables(made).items()}


def _reduce(
    groups: Any, name: str, dim: Any, options: Options, of_sample: Function, wrap: Function
) -> Any:
    """`of_sample` reduces a Dataset and `wrap` a GroupBy, both with xarray's code."""
    require_unchanged(f"grouped {name}")
    codes, may_be_empty = _numbers_of_groups(groups)
    stand_in = stand_in_groups.for_reduction(groups)
    dims = _dims(groups, stand_in, dim)
    blanked: Function = _blanking(groups, codes) if may_be_empty else lambda variable: variable
    variables, results = data_variables(groups._original_obj), {}
    dtypes = _dtypes(stand_in, dims, of_sample)
    require(dtypes, "xarray drops every grouped variable")
    for key, dtype in dtypes.items():
        given = variables[key].dtype
        require(not dtype.hasobject, f"the result for {given} consists of objects")
        made = _reduced(groups, codes, variables[key], dims, name, dtype, options)
        results[key] = made if is_missing_if_empty(name, given) else blanked(made)
    stand_in.supply(results, blanked)
    made = wrap(stand_in, dim=dim if dim is ... else dims)
    require(stand_in.is_filled, "this release of xarray joins groups in another way")
    return made


def _scanned(x: Any, codes: Any, axis: int, func: str) -> Any:
    made = scan_groups(da.moveaxis(x, axis, -1), codes, func)
    return da.moveaxis(made, -1, axis).rechunk(x.chunks)


def _scan_variable(usual: Function, codes: Any, x: Any, axis: Any = None, **options: Any) -> Any:
    if axis is None or axis == ():  # the variable lacks the grouped dimension
        return usual(x, axis=axis, **options)
    name = SCANS[usual]
    require(isinstance(x.dtype, np.dtype) and x.dtype.kind in "biufc", f"its dtype is {x.dtype}")
    func = f"nan{name}" if _skips(name, x.dtype, options.get("skipna")) else name
    made = by_rule(resized, _scanned, da.asarray(x), codes, np.ravel(axis).item(), func)
    return made if isinstance(x, da.Array) else np.asarray(made)


def _scan(usual: Function, groups: Any, func: Function, dim: Any, options: Options) -> Any:
    require(not groups._by_chunked, "the labels are lazy")
    require(not options.keys() & {"ddof", "min_count"}, "it has options of a reduction")
    dims = _dims(groups, groups, dim)
    require(len(dims) == 1 and dim is not ..., "it is not along the grouped dimension alone")
    codes = _numbers_of_groups(groups)[0].data.ravel()
    require((codes >= 0).all(), "some elements are in no group")
    require_unchanged(f"grouped {SCANS[func]}")
    stand_in = stand_in_groups.for_scan(groups)
    return usual(stand_in, partial(_scan_variable, func, codes), dims, **options)


def reduce(usual: Function, groups: Any, func: Any, dim: Any, given: Options) -> Any:
    """Return `usual(groups, func, dim, **given)`, the method `reduce` of a GroupBy, or decline."""
    is_known = isinstance(func, Hashable) and (func in SCANS or func in FUNCTIONS)
    require(is_known, f"the engine has no grouped {getattr(func, '__name__', 'function')}")
    options = {key: value for key, value in given.items() if key not in PLANNING}
    unknown = sorted(options.keys() - WRAPPING - COMPUTING)
    require(not unknown and options.get("axis") is None, f"it has the options {unknown or 'axis'}")
    if func in SCANS:
        return _scan(usual, groups, func, dim, options)
    own = {key: value for key, value in options.items() if key in COMPUTING}
    of_sample = partial(xarray.Dataset.reduce, func=func, **own)
    wrap = partial(usual, func=func, **options)
    return _reduce(groups, FUNCTIONS[func], dim, own, of_sample, wrap)


def quantile(usual: Function, groups: Any, q: Any, dim: Any, options: Options) -> Any:
    """Return `usual(groups, q, dim, **options)`, the method `quantile` of a GroupBy, or decline."""
    unknown = sorted(options.keys() - {"keep_attrs", "skipna", "method"})
    require(not unknown, f"it has the options {unknown}")
    require(options.get("method", "linear") == "linear", "its method is not linear")
    own = {"q": np.asarray(q, float), "skipna": options.get("skipna")}
    of_sample = partial(xarray.Dataset.quantile, **own)
    return _reduce(groups, "quantile", dim, own, of_sample, partial(usual, q=q, **options))
