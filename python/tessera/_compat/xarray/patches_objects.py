# SPDX-License-Identifier: Apache-2.0
"""The functions of xarray that Tessera wraps for lazy times, strings and Python objects.

Chunking used to leave such variables in memory, so programs use them in ways that xarray refuses
for chunked arrays. The wrappers compute what these uses need, except under `python -m tessera`.
"""

import contextlib
import datetime
import functools
import operator
from typing import Any

import numpy as np
import xarray
from xarray.core import duck_array_ops

from tessera._compat.patches import Function, wraps
from tessera._compat.releases import internal
from tessera._compat.xarray import packing
from tessera._compat.xarray.patches import _is_ours, _loaded
from tessera._compat.xarray.quantities import is_lazy_quantity
from tessera._compat.xarray.strings import has_unknown_width
from tessera._compat.xarray.writers.patches import WRITERS
from tessera._graph.collections import has_grid, lazy_variables
from tessera._graph.compute import compute
from tessera._graph.delayed import Delayed
from tessera._util import policy, scoped
from tessera._util.thresholds import threshold
from tessera.array._base.adapt import ChunkTypeError
from tessera.array._grid.arrays import starts_with_date
from tessera.array._ops.convert import is_of_numbers

nan_minmax_object = internal("xarray.computation.nanops:_nan_minmax_object")
resolve_group = internal("xarray.core.groupby:_resolve_group")

LAZY_REDUCTIONS = [
    internal(f"xarray.core.duck_array_ops:{name}")
    for name in ("max", "min", "mean", "first", "last")
]
INCOMPLETE_DTYPES = [np.dtype(code) for code in ("S", "U", "M8", "m8")]
WRITTEN_AT_ONCE_BYTES = threshold(2**20)  # of a variable of times or of fixed-width strings


def _is_objects(x: Any) -> bool:
    return has_grid(x) and x.dtype == object


def _is_non_numeric(variable: Any) -> bool:
    """Whether `variable` has lazy times, strings or objects that may be computed on demand."""
    data = getattr(variable, "_data", variable)
    return _is_ours(data) and not is_of_numbers(data.dtype) and policy.loads_for_xarray


def _in_memory(x: Any) -> Any:
    """Compute a variable or an array for which `_is_non_numeric` holds."""
    if not _is_non_numeric(x):
        return x
    return _loaded(x)[0] if _is_ours(x) else x.copy(deep=False, data=_loaded(x._data)[0])


@wraps("xarray.namedarray.parallelcompat:get_chunked_array_type", everywhere=True)
def _find_manager(usual: Function, /, *args: Any) -> Any:
    """xarray refuses to mix classes of chunked arrays, even if they have one manager."""
    args = tuple(x.magnitude if is_lazy_quantity(x) else x for x in args)
    ours = [x for x in args if _is_ours(x)]
    return usual(*ours[:1], *(x for x in args if not _is_ours(x)))


@wraps("xarray.core.dtypes:result_type", everywhere=True)
def _common_dtype(usual: Function, /, *operands: Any, **keywords: Any) -> Any:
    """Strings of unknown width must not be cut to the width of other strings."""
    found = usual(*operands, **keywords)
    is_open = any(map(has_unknown_width, operands)) and found.kind in "SU"
    return np.dtype(found.kind) if is_open else found


@wraps("xarray.conventions:encode_cf_variable", everywhere=True)
def _encode(usual: Function, /, var: Any, *args: Any, **keywords: Any) -> Any:
    """A file needs the width of strings beforehand, and the labels of an enumeration."""
    encoded = usual(var.compute() if has_unknown_width(var._data) else var, *args, **keywords)
    if _is_ours(encoded._data):
        from tessera._compat.xarray.enumerations import with_labels

        labelled = with_labels(encoded._data, var.encoding.get("dtype", var.dtype))
        return encoded if labelled is encoded._data else encoded.copy(deep=False, data=labelled)
    return encoded


@wraps("xarray.coding.variables:CFMaskCoder.encode")
def _fill_for_file(usual: Function, /, self: Any, variable: Any, name: Any = None) -> Any:
    """A value must not become the fill value."""
    return packing.checked(packing.with_fill_values, variable, usual(self, variable, name), name)


@wraps("xarray.coding.variables:NonStringCoder.encode")
def _convert_for_file(usual: Function, /, self: Any, variable: Any, name: Any = None) -> Any:
    """A value must fit the stored dtype."""
    return packing.checked(packing.in_stored_dtype, variable, usual(self, variable, name), name)


@wraps("xarray.core.duck_array_ops:isnull", everywhere=True)
def _is_missing(usual: Function, /, data: Any) -> Any:
    """xarray would not take None for missing, as it does in memory."""
    return data.__array_namespace__().isnull(data) if _is_objects(data) else usual(data)


@wraps("xarray.core.duck_array_ops:_timedelta_to_seconds")
def _to_microseconds(usual: Function, /, array: Any) -> Any:
    return array.map_blocks(_microseconds, dtype=float) if _is_ours(array) else usual(array)


def _microseconds(block: Any) -> Any:
    return duck_array_ops._timedelta_to_seconds(block)


def _extreme(func: str, fill_value: Any, block: Any, axis: Any, keepdims: bool) -> Any:
    found = nan_minmax_object(func, fill_value, block[None], tuple(a + 1 for a in axis))
    return np.expand_dims(found[0, ...], axis) if keepdims else found[0, ...]


@wraps("xarray.computation.nanops:_nan_minmax_object")
def _extreme_object(
    usual: Function, /, func: str, fill_value: Any, value: Any, axis: Any = None, **keywords: Any
) -> Any:
    """xarray would read the objects three times."""
    if not _is_ours(value) or keywords:
        return usual(func, fill_value, value, axis, **keywords)
    fold = functools.partial(_extreme, func, fill_value)
    return value.__array_namespace__().reduction(value, fold, fold, axis, dtype=object)


def _has_dates(operand: Any) -> bool | None:
    """Whether an operand is known to hold dates, as in `Grid.has_dates`. Nothing is read."""
    data = getattr(operand, "_data", operand)
    if not _is_ours(data):
        return starts_with_date(np.asarray(data))
    is_decoded = " since " in str(getattr(operand, "encoding", {}).get("units"))
    return _is_objects(data) and (is_decoded or data._backing.grid.has_dates)


@wraps("xarray:Variable.reduce", when=policy.loads_for_xarray)
def _reduce(usual: Function, /, x: Any, func: Any, *args: Any, **keywords: Any) -> Any:
    """In memory, a sum of all objects is one object, whose value determines the dtype."""
    if not _is_objects(x._data) or not _is_non_numeric(x):
        return usual(x, func, *args, **keywords)
    try:
        made = usual(x, func, *args, **keywords)
    except ChunkTypeError:
        return usual(_in_memory(x), func, *args, **keywords)
    if _is_objects(made._data) and func in LAZY_REDUCTIONS:
        made._data._backing.grid.has_dates = _has_dates(x)
    elif _is_objects(made._data) and not made.ndim:
        made.data = made.data.compute()
    return made


@wraps("xarray:Variable.quantile", when=policy.loads_for_xarray)
def _quantile(usual: Function, /, x: Any, *args: Any, **keywords: Any) -> Any:
    """xarray would declare floats for the quantiles of lazy objects."""
    return usual(_in_memory(x) if _is_objects(x._data) else x, *args, **keywords)


def _dtype_after_cast(dtype: Any, block: Any) -> Any:
    return block.astype(dtype).dtype


@wraps("xarray.core.duck_array_ops:astype")
def _cast(usual: Function, /, data: Any, dtype: Any, **keywords: Any) -> Any:
    """NumPy takes a missing width or time unit from the elements, and xarray relies on it."""
    if has_unknown_width(data) and data.dtype == dtype:  # which must not cut the strings
        return data.copy()
    if _is_objects(data) and _is_non_numeric(data) and np.dtype(dtype) in INCOMPLETE_DTYPES:
        find = functools.partial(_dtype_after_cast, dtype)
        dtype = np.result_type(
            *set(compute(*(Delayed(find, b) for b in data._backing.grid.blocks())))
        )
    return usual(data, dtype, **keywords)


@wraps("xarray.core.common:get_chunksizes", everywhere=True, when=policy.loads_for_xarray)
def _common_chunks(usual: Function, /, variables: Any) -> Any:
    """If variables differ in their chunks, those of numbers count."""
    variables = list(variables)
    try:
        return usual(variables)
    except ValueError:
        if not any(x.chunks for x in variables if not _is_non_numeric(x)):
            raise
    return usual(x for x in variables if not _is_non_numeric(x))


@wraps("xarray.computation.apply_ufunc:apply_variable_ufunc", when=policy.loads_for_xarray)
def _apply(usual: Function, /, func: Any, *args: Any, **keywords: Any) -> Any:
    """Core dimensions are joined. A function that cannot take the arrays gets their elements."""
    if not any(map(_is_non_numeric, args)):
        return usual(func, *args, **keywords)
    mode = keywords.get("dask", "forbidden")
    if mode == "allowed":
        with contextlib.suppress(ChunkTypeError):
            return usual(func, *args, **keywords)
    if mode == "parallelized":
        joined = [
            x.chunk(dict.fromkeys(set(core) & set(x.dims), -1))
            if core and _is_non_numeric(x) and not _is_ours(x)
            else x
            for x, core in zip(args, keywords["signature"].input_core_dims, strict=True)
        ]
        if keywords.get("output_dtypes") is not None:
            return usual(func, *joined, **keywords)
        with contextlib.suppress(ValueError):  # the function refuses a sample of ones
            return usual(func, *joined, **keywords)
    return usual(func, *map(_in_memory, args), **keywords)


@wraps("xarray:CFTimeIndex.__new__", when=policy.loads_for_xarray)
def _index_dates(usual: Function, /, cls: type, data: Any, *args: Any, **keywords: Any) -> Any:
    return usual(cls, _in_memory(data) if _is_objects(data) else data, *args, **keywords)


@wraps(
    "xarray.coding.cftime_offsets:to_cftime_datetime", "xarray.core.indexes:_sanitize_slice_element"
)
def _take_label(usual: Function, /, label: Any, *args: Any, **keywords: Any) -> Any:
    """An element of a lazy array is a lazy array too."""
    is_lazy = _is_ours(label) and not label.ndim
    return usual(label.compute() if is_lazy else label, *args, **keywords)


@wraps(f"{WRITERS}:dump_to_store", everywhere=True, when=policy.loads_for_xarray)
def _load_before_writing(usual: Function, /, ds: Any, store: Any, *args: Any, **more: Any) -> Any:
    """xarray chooses units, dtypes and widths for a file only from elements that are in memory."""
    has_lazy = any(map(_is_non_numeric, ds.variables.values()))
    ds = ds.copy() if has_lazy else ds
    for x in filter(_is_non_numeric, ds.variables.values()):
        if has_grid(x._data) or x.nbytes <= WRITTEN_AT_ONCE_BYTES:
            if type(store).__name__ == "ZarrStore" and x.ndim and x.size:
                x.encoding = {"chunks": x.data.chunksize} | x.encoding
            x._data = _loaded(x._data)[0]
    with scoped.variable(packing.may_be_loaded, has_lazy):
        return usual(ds, store, *args, **more)


def _names_index(obj: Any, group: Any) -> bool:
    """Whether `group` is a name such as "time" or "time.month" whose values come from an index."""
    if not isinstance(group, str):
        return False
    variables = (obj if isinstance(obj, xarray.Dataset) else obj.coords).variables
    variable = variables.get(group if group in variables else group.partition(".")[0])
    return isinstance(variable, xarray.IndexVariable)


@wraps("xarray.core.groupby:ResolvedGrouper.__post_init__")
def _find_groups(usual: Function, /, resolved: Any) -> None:
    """xarray wants the labels or bin edges of a lazy variable, such as `ds.name.str.len()`."""
    bins = getattr(resolved.grouper, "bins", None)
    needs_values = getattr(resolved.grouper, "labels", ()) is None or isinstance(bins, int)
    if needs_values and not _names_index(resolved.obj, resolved.group):
        group = resolve_group(resolved.obj, resolved.group)
        is_refused = (bins is None or isinstance(bins, int)) and policy.loads_for_xarray
        is_lazy = lazy_variables(group) and _is_ours(group.data)
        if is_lazy and (is_refused or not is_of_numbers(group.dtype)):
            resolved.group = group.copy(data=_loaded(group.data)[0])
    usual(resolved)


def _with_mask_computed(key: Any) -> Any:
    """xarray refuses a lazy mask, as in `ds.where(ds.name == "a", drop=True)`, for Dask's arrays."""
    is_mask = (_is_ours(key) or lazy_variables(key)) and key.dtype == bool
    return key.compute() if is_mask and policy.loads_for_xarray else key


@wraps("xarray:Dataset._validate_indexers", when=policy.loads_for_xarray)
def _load_masks(usual: Function, /, ds: Any, *args: Any, **keywords: Any) -> Any:
    return ((name, _with_mask_computed(key)) for name, key in usual(ds, *args, **keywords))


@wraps("xarray:Variable._item_key_to_tuple", when=policy.loads_for_xarray)
def _load_masks_of_key(usual: Function, /, x: Any, key: Any) -> Any:
    key = usual(x, key)
    return tuple(map(_with_mask_computed, key)) if type(key) is tuple else _with_mask_computed(key)


def _holds_durations(x: Any) -> bool:
    """Whether `x` has lazy objects of which the first is a `datetime.timedelta`."""
    return _is_objects(x) and x.size and isinstance(x[(0,) * x.ndim].item(), datetime.timedelta)


@wraps("xarray.core.variable:Variable._binary_op", when=policy.loads_for_xarray)
def _combine(usual: Function, /, one: Any, other: Any, f: Any, reflexive: bool = False) -> Any:
    """In memory, xarray converts the differences of dates of cftime to timedelta64."""
    made = usual(one, other, f, reflexive)
    if f is operator.sub and _is_non_numeric(made) and _is_objects(made._data):
        is_duration = _has_dates(one if reflexive else other)
        if is_duration or (is_duration is None and _holds_durations(made._data)):
            made.data = made.data.astype("m8[us]")
    return made


@wraps("xarray.core.accessor_dt:CombinedDatetimelikeAccessor.__new__")
def _access_times(usual: Function, /, cls: type, obj: Any) -> Any:
    """Durations that are objects have the accessor too."""
    try:
        return usual(cls, obj)
    except AttributeError:
        if not _holds_durations(obj.variable._data):
            raise
    return usual(cls, obj.copy(data=obj.data.astype("m8[us]")))


@wraps(
    *(
        f"xarray.core.accessor_str:StringAccessor.{name}"
        for name in ("_splitter", "extractall", "get_dummies", "repeat")
    )
)
def _load_strings(usual: Function, /, accessor: Any, *args: Any, **keywords: Any) -> Any:
    """The shape or the width of the result depends on the strings."""
    obj = accessor._obj
    if _is_ours(obj.variable._data):
        accessor = obj.copy(data=_loaded(obj.data)[0]).str
    return usual(accessor, *args, **keywords)
