# SPDX-License-Identifier: Apache-2.0
"""xarray's grouped reductions without flox. xarray itself would make one expression a group."""

from __future__ import annotations

from collections.abc import Hashable
from typing import Any

import numpy as np
import pandas as pd  # type: ignore[import-untyped]
import xarray
from xarray.core import duck_array_ops

import tessera.array as da
from tessera._compat.flox import functions
from tessera._compat.xarray.internals.meanings import require_unchanged
from tessera._runtime.fast_paths import require
from tessera.array._chunking.calls import by_rule
from tessera.array._chunking.general import resized

NAMES = ("count", "first", "last", "min", "max", "mean", "sum", "prod", "std", "var", "median")
FUNCTIONS = {getattr(duck_array_ops, name): name for name in NAMES} | {
    duck_array_ops.array_any: "any",
    duck_array_ops.array_all: "all",
}
SCANS = {duck_array_ops.cumsum: "cumsum", duck_array_ops.cumprod: "cumprod"}
OPTIONS = {
    "skipna",
    "keep_attrs",
    "numeric_only",
    "shortcut",
    "axis",
    "method",
    "engine",
    "reindex",
}


def _func(name: str, dtype: Any, skipna: bool | None) -> str:
    if skipna is None:
        skipna = dtype.kind in ("fcmM" if name in ("first", "last", "mean") else "fc")
    return f"nan{name}" if skipna and name not in ("count", "any", "all") else name


def _dims(groups: Any, dim: Any) -> tuple[Hashable, ...]:
    """Return the dimensions that the argument `dim` of a grouped reduction names."""
    known, own = groups._original_obj.dims, groups.encoded.codes.dims
    if dim is None:
        dims = own
    elif dim is ...:
        dims = known
    else:
        dims = [dim] if isinstance(dim, str) else dim
    if any(one not in own and one not in known for one in dims):
        raise ValueError(f"groupby: cannot reduce over dimensions {dim}")
    return tuple(dims)


def _keeps_attrs(options: Any) -> bool:
    wish = options.get("keep_attrs")
    return bool(xarray.get_options()["keep_attrs"] if wish is None else wish)


def _reduced(groups: Any, variable: Any, dims: list[Hashable], name: str, options: Any) -> Any:
    """The result for one variable, with the groups last and quantiles after them."""
    codes = groups.encoded.codes.variable
    dims = [dim for dim in dims if dim in variable.dims or dim in codes.dims]
    kept = [dim for dim in variable.dims if dim not in dims]
    by = codes.set_dims([*kept, *dims]).data
    x = variable.set_dims(
        dict.fromkeys([*kept, *dims], 1) | dict(codes.sizes) | dict(variable.sizes)
    )
    more = {key: options[key] for key in ("ddof", "q") if key in options}
    has_gaps = groups._by_chunked or groups.encoded.unique_coord.size < len(groups)
    made = functions.groupby_reduce(
        x.data,
        by,
        func=_func(name, variable.dtype, options.get("skipna")),
        expected_groups=pd.RangeIndex(len(groups)),
        axis=tuple(range(-len(dims), 0)),
        fill_value=np.nan if has_gaps or options.get("min_count") else None,
        min_count=options.get("min_count") or 0,
        finalize_kwargs=more,
    )[0]
    made = made.reshape(made.shape[:-1] + tuple(one.size for one in groups.groupers))
    made = made if isinstance(x.data, da.Array) or groups._by_chunked else np.asarray(made)
    shares = ["quantile"] if np.ndim(more.get("q", 0)) else []
    names = [one.name for one in groups.groupers]
    return xarray.Variable([*shares, *kept, *names], made).transpose(..., *shares)


def _with_labels(groups: Any, made: Any, options: Any) -> Any:
    for one in groups.groupers:
        if isinstance(one.full_index, pd.MultiIndex):
            made = made.assign_coords(
                xarray.Coordinates.from_pandas_multiindex(one.full_index, one.name)
            )
        elif not isinstance(one.full_index, pd.RangeIndex) or isinstance(
            one.group, xarray.DataArray
        ):
            made = made.assign_coords({one.name: (one.name, one.full_index, one.codes.attrs)})
    return made.assign_coords(quantile=options["q"]) if "q" in options else made


def reduce(groups: Any, name: str, dim: Any, options: Any) -> Any:
    """Return the reduction `name` of a GroupBy, or decline."""
    obj, own = groups._original_obj, groups.encoded.codes.dims
    dims = list(own) if dim in (None, [groups._group_dim]) else list(_dims(groups, dim))
    is_array = isinstance(obj, xarray.DataArray)
    variables = {None: obj.variable} if is_array else {k: v.variable for k, v in obj.items()}
    if options.get("numeric_only") and not is_array:
        variables = {k: v for k, v in variables.items() if v.dtype.kind not in "SU"}
    kinds = "biufcmMSU" if name in ("count", "first", "last") else "biufcmM"
    unknown = sorted(options.keys() - OPTIONS - {"ddof", "min_count", "q"})
    require(not unknown, f"it has the options {unknown}")
    require(set(own) <= set(dims), "it does not reduce the grouped dimensions")
    for dtype in (variable.dtype for variable in variables.values()):
        require(
            isinstance(dtype, np.dtype) and dtype.kind in kinds, f"a variable has dtype {dtype}"
        )
    require_unchanged(f"grouped {name}")
    keep_attrs = _keeps_attrs(options)
    names, made = [one.name for one in groups.groupers], {}
    for key, variable in variables.items():
        if set(own) & set(variable.dims):
            result = _reduced(groups, variable, dims, name, options)
        else:  # every group has the whole of it
            single = _reduced_whole(
                variable, [d for d in dims if d in variable.dims], name, options
            )
            result = single.set_dims(
                {one.name: one.size for one in groups.groupers} | dict(single.sizes)
            )
        result.attrs = variable.attrs if keep_attrs else {}
        made[key] = result if is_array or len(names) > 1 else result.transpose(*names, ...)
    coords = (
        obj.coords.to_dataset().drop_dims(dims, errors="ignore").drop_vars(names, errors="ignore")
    )
    if is_array:
        result = groups._restore_dim_order(
            xarray.DataArray(made[None], coords.coords, name=obj.name)
        )
    else:
        result = xarray.Dataset(made, coords.coords, obj.attrs if keep_attrs else None)
    result = _with_labels(groups, result, options)
    return result.rename({names[0]: groups._dim}) if hasattr(groups, "_dim") else result


def _reduced_whole(variable: Any, dims: list[Hashable], name: str, options: Any) -> Any:
    if name in ("first", "last", "quantile") and not dims:
        return variable
    given = {key: options[key] for key in ("skipna", "ddof", "min_count", "q") if key in options}
    return getattr(variable, name)(dim=dims, **given)


def scan(groups: Any, name: str, dim: Any, options: Any) -> Any:
    """Return the scan `name` of a GroupBy, or decline."""
    obj, codes = groups._original_obj, groups.encoded.codes.variable
    variables = [obj] if isinstance(obj, xarray.DataArray) else list(obj.values())
    require(options.keys() <= OPTIONS, f"it has the options {sorted(options.keys() - OPTIONS)}")
    require(not groups._by_chunked and codes.ndim == 1, "the labels are lazy, or are not a vector")
    require(_dims(groups, dim) == codes.dims, "it is not along the grouped dimension")
    require(not (codes.data < 0).any(), "some elements are in no group")
    are_plain = all(x.dtype.kind in "biufc" and codes.dims[0] in x.dims for x in variables)
    require(are_plain, "a variable is not a number, or lacks the grouped dimension")
    require_unchanged(f"grouped {name}")

    def along_last(x: Any) -> Any:
        made = by_rule(
            resized,
            functions.groupby_scan,
            x,
            codes.data,
            func=_func(name, x.dtype, options.get("skipna")),
        )
        return made if isinstance(x, da.Array) else np.asarray(made)

    def scanned(x: Any) -> Any:
        turned = x.transpose(..., *codes.dims)
        made = turned.copy(deep=False, data=along_last(turned.data)).transpose(*x.dims)
        return made if _keeps_attrs(options) else made.drop_attrs(deep=False)

    is_array = isinstance(obj, xarray.DataArray)
    return scanned(obj) if is_array else obj.map(scanned, keep_attrs=_keeps_attrs(options))


def by_function(groups: Any, func: Any, dim: Any, options: Any) -> Any:
    """Return what `groups.reduce(func)` does if `func` is one of xarray's own, or decline."""
    is_known = isinstance(func, Hashable) and (func in SCANS or func in FUNCTIONS)
    require(is_known, f"the engine has no grouped {getattr(func, '__name__', 'function')}")
    if func in SCANS:
        return scan(groups, SCANS[func], dim, options)
    return reduce(groups, FUNCTIONS[func], dim, options)
