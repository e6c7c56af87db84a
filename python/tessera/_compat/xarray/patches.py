# SPDX-License-Identifier: Apache-2.0
"""The operations of xarray that Tessera wraps. writers/patches.py has those that write files."""

import inspect
from typing import Any

import numpy as np
import xarray

from tessera import _core
from tessera._compat.patches import Function, with_globals, wraps
from tessera._compat.releases import internal
from tessera._compat.xarray.chunking import rules as chunk_rules
from tessera._compat.xarray.internals.meanings import require_unchanged
from tessera._compat.xarray.quantities import (
    is_lazy_quantity,
    with_units_inside,
    with_units_of,
    without_units,
)
from tessera._graph.collections import (
    ARRAYS,
    is_expression,
    lazy_variables,
    variables_of,
)
from tessera._runtime.fast_paths import FastPath, declining, require
from tessera._util import policy
from tessera.array._base.chunk_types import foreign_meta
from tessera.array._chunking.calls import by_rule
from tessera.array._chunking.general import elementwise
from tessera.array._functions.origins import redeclared
from tessera.array._grid.dask_arrays import to_dask, warn_of_shared_work
from tessera.array._ops.convert import chunked_alike

where_method = internal("xarray.core.duck_array_ops:where_method")
outer_to_numpy_indexer = internal("xarray.core.indexing:_outer_to_numpy_indexer")
is_duck_dask_array = internal("xarray.namedarray.utils:is_duck_dask_array")
module_available = internal("xarray.namedarray.utils:module_available")

# Modules that load an array unless it is one of Dask's.
ASKING_FOR_DASK = (
    "backends.common",
    "coding.times",
    "computation.fit",
    "computation.rolling",
    "computation.weighted",
    "core.accessor_dt",
    "core.variable",
)


def _is_ours(x: Any) -> bool:
    return isinstance(x, ARRAYS)


def _is_special(x: Any) -> bool:
    """Whether `x` is lazy, and sparse or with units. Only xarray's general code keeps its type."""
    return is_lazy_quantity(x) or foreign_meta(x) is not None


def _is_plain(x: Any) -> bool:
    return _is_ours(x) and not _is_special(x)


def _runs_python() -> bool:
    from tessera._compat.xarray.backend import runs_python

    return runs_python()


@wraps(
    *(f"xarray.{module}:is_duck_dask_array" for module in ASKING_FOR_DASK),
    when=not policy.passes_for_dask,
)
def _is_lazy(usual: Function, /, x: Any) -> Any:
    return (_is_ours(x) and _runs_python()) or usual(x)


@wraps(
    "xarray.core.duck_array_ops:lazy_array_equiv", everywhere=True, when=not policy.passes_for_dask
)
def _are_known_equal(usual: Function, /, arr1: Any, arr2: Any) -> Any:
    """xarray compares the tokens of Dask's arrays, and computes all others."""
    if not _is_ours(arr1) or not _is_ours(arr2) or arr1.shape != arr2.shape:
        return usual(arr1, arr2)
    return arr1 is arr2 or arr1.__dask_tokenize__() == arr2.__dask_tokenize__() or None


@wraps("xarray.core.nputils:nanmedian")
def _nanmedian(usual: Function, /, values: Any, *args: Any, **keywords: Any) -> Any:
    """In memory, xarray takes numbagg's median if that is installed, which is always float64."""
    is_narrow = _is_ours(values) and values.dtype in (np.float16, np.float32)
    if is_narrow and xarray.get_options()["use_numbagg"] and module_available("numbagg"):
        values = values.astype(np.float64)
    return usual(values, *args, **keywords)


def _loaded(*values: Any) -> tuple[Any, ...]:
    from tessera._compat.xarray.backend import loaded

    return loaded(*values)


@wraps(
    "xarray.coding.times:encode_cf_datetime",
    "xarray.coding.times:encode_cf_timedelta",
    everywhere=True,
    reads=("units", "dtype"),
)
def _encode_times(usual: Function, /, times: Any, *args: Any, **keywords: Any) -> Any:
    """xarray refuses lazy times if only one of `units` and `dtype` is given, to infer the other."""
    if _is_ours(times):
        given = inspect.signature(usual).bind(times, *args, **keywords).arguments
        if (given.get("units") is None) != (given.get("dtype") is None):
            (times,) = _loaded(times)
    return usual(times, *args, **keywords)


@wraps("xarray.core.common:_full_like_variable")
def _full_like(
    usual: Function, /, other: Any, fill_value: Any, dtype: Any = None, *args: Any, **more: Any
) -> Any:
    """Filling a dataset with NaN casts that for its integers, which `full` refuses to do."""
    if _is_ours(other._data) and isinstance(fill_value, (float, np.floating)):
        fill_value = np.full((), fill_value, other.dtype if dtype is None else dtype)[()]
    return usual(other, fill_value, dtype, *args, **more)


@wraps("xarray.core.duck_array_ops:where", everywhere=True)
def _choose(usual: Function, /, condition: Any, x: Any, y: Any) -> Any:
    """xarray would give a NumPy operand automatic chunks, and the result would then have those."""
    operands = condition, x, y
    if not any(map(_is_ours, operands)):
        return usual(*operands)
    return by_rule(elementwise, lambda *own: usual(*chunked_alike(own)), *operands)


def _pushed(array: Any, n: Any, axis: int) -> Any:
    from tessera.array import push

    require_unchanged("ffill")
    require(array.dtype.kind != "c", "its elements are complex")  # Dask's `push` is not xarray's
    if array.dtype.kind in "biu":  # which have no gaps, and which a limit would turn into floats
        n = None
    with declining("the engine", TypeError):
        return with_units_of(array, push(without_units(array), n, axis))


@wraps("xarray.core.duck_array_ops:push", everywhere=True)
def _fill_forward(
    usual: Function, /, array: Any, n: Any, axis: int, *args: Any, **more: Any
) -> Any:
    made = (
        FastPath.FFILL.choose(_pushed, array, n, axis) if _is_ours(without_units(array)) else None
    )
    return usual(array, n, axis, *args, **more) if made is None else made


def _fitted(lhs: Any, rhs: Any, rcond: Any, skipna: bool) -> Any:
    from tessera._compat.xarray.fitting import least_squares

    require(rhs.size > 0, "the array is empty")
    require(rhs.dtype.kind in "biufc", f"its dtype is {rhs.dtype}")
    require(not skipna or _runs_python(), "it skips missing values, and the workers run no Python")
    require_unchanged("polyfit")
    return by_rule(chunk_rules.fitted, least_squares, np.asarray(lhs), rhs, rcond, skipna)


@wraps("xarray.core.duck_array_ops:least_squares", everywhere=True)
def _fit(usual: Function, /, lhs: Any, rhs: Any, rcond: Any = None, skipna: bool = False) -> Any:
    made = FastPath.POLYFIT.choose(_fitted, lhs, rhs, rcond, skipna) if _is_ours(rhs) else None
    return usual(lhs, rhs, rcond, skipna) if made is None else made


@wraps("xarray:Dataset.interp", when=policy.passes_for_dask)
def _keep_labels_loaded(usual: Function, /, ds: Any, *args: Any, **keywords: Any) -> Any:
    """xarray chunks the labels for a variable that passes for Dask's, which hides their values."""
    if lazy_variables(ds):
        usual = with_globals(
            usual, is_duck_dask_array=lambda x: not is_expression(x) and is_duck_dask_array(x)
        )
    return usual(ds, *args, **keywords)


@wraps("xarray.core.missing:interp")
def _interpolate_from_neighbours(
    usual: Function, /, var: Any, indexes_coords: Any, method: str, **keywords: Any
) -> Any:
    """SciPy would transpose each chunk, and run in Python."""
    made = None
    if is_expression(var._data):
        from tessera._compat.xarray.interpolation import interpolated

        made = FastPath.INTERP.choose(interpolated, var, indexes_coords, method, keywords)
    if made is None:
        made = usual(var, indexes_coords, method, **keywords)
    is_widened = var.dtype.char in "efF" and made.dtype != var.dtype
    if is_widened and is_expression(made._data):
        made.data = redeclared(made.data, var.dtype)  # as xarray declares it for Dask
    return made


@wraps("xarray.core.missing:apply_ufunc")
def _interpolate(usual: Function, /, func: Function, *args: Any, **keywords: Any) -> Any:
    """xarray declares the dtype of the input, but most of SciPy's methods return a wider one."""
    options, (x, *coords) = keywords.get("kwargs") or {}, args
    is_interp = "interp_func" in options and not keywords.get("vectorize")
    if is_interp and any(map(lazy_variables, (x, *coords))) and x.dtype.char in "efF":
        count = len(coords) // 2  # the old coordinates are followed by the new ones
        size = 6 + (options["interp_kwargs"].get("order") or 0)
        dtypes = [one.dtype if one.dtype.kind in "iuf" else float for one in coords]
        old = [np.arange(size, dtype=dtype) for dtype in dtypes[:count]]
        new = [np.ones(1, dtype) for dtype in dtypes[count:]]
        options = options | {"result_coord_core_dims": [("point",)] * count}
        sample = func(np.ones((size,) * count, x.dtype), *old, *new, **options)
        keywords["output_dtypes"] = [sample.dtype]
    return usual(func, x, *coords, **keywords)


@wraps(
    "xarray.computation.rolling:DataArrayRolling._array_reduce",
    reads=(
        "array_agg_func",
        "bottleneck_move_func",
        "numbagg_move_func",
        "rolling_agg_func",
        "keep_attrs",
    ),
)
def _reduce_windows(usual: Function, /, windows: Any, *args: Any, **keywords: Any) -> Any:
    """xarray would reduce each window on its own, at a cost that grows with its length."""
    if not _is_plain(windows.obj.variable._data):
        return usual(windows, *args, **keywords)
    from tessera._compat.xarray.rolling import reduce

    _, *named = inspect.signature(usual).bind(windows, *args, **keywords).arguments.items()
    arguments = dict(named)
    options = arguments.pop("kwargs", {})
    return reduce(usual, windows, arguments, options)


@wraps("xarray.computation.rolling:DataArrayRolling._counts")
def _count_windows(usual: Function, /, windows: Any, keep_attrs: Any) -> Any:
    if not _is_plain(windows.obj.variable._data):
        return usual(windows, keep_attrs)
    from tessera._compat.xarray.rolling import count

    made = FastPath.ROLLING.choose(count, usual, windows, keep_attrs)
    return usual(windows, keep_attrs) if made is None else made


@wraps("xarray:Variable.quantile", when=not policy.passes_for_dask)
def _quantile(usual: Function, /, x: Any, q: Any, dim: Any = None, *args: Any, **more: Any) -> Any:
    """Unless Dask is installed, xarray wants the dimensions in one chunk."""
    if _is_ours(x._data) and not module_available("dask"):
        if dim is None:
            dims = x.dims
        elif dim in x.dims:
            dims = [dim]
        else:
            dims = dim
        x = x.chunk({name: -1 if name in dims else "auto" for name in x.dims})
    return usual(x, q, dim, *args, **more)


@wraps("xarray:open_mfdataset", everywhere=True, reads=("paths", "parallel"))
def _open_files(usual: Function, /, *args: Any, **keywords: Any) -> Any:
    """xarray opens and decodes each file on its own, and with `parallel` it imports Dask."""
    from xarray.namedarray.parallelcompat import guess_chunkmanager

    manager = guess_chunkmanager(keywords.get("chunked_array_type"))
    if not issubclass(manager.array_cls, _core.Array):
        return usual(*args, **keywords)
    from tessera._compat.xarray.many_files.opening import open_files

    return open_files(usual, inspect.signature(usual).bind(*args, **keywords))


@wraps("xarray.core.indexing:is_duck_dask_array")
def _is_indexed_as_dask(usual: Function, /, x: Any) -> Any:
    """xarray relies on Dask's refusal of several lists in one index, which our arrays accept.

    In Dask mode, every wrapper of a lazy array has one of ours inside.
    """
    return not (_is_ours(x) or policy.passes_for_dask) and usual(x)


@wraps("xarray.core.indexing:ArrayApiIndexingAdapter._oindex_set")
def _set_outer(usual: Function, /, adapter: Any, indexer: Any, value: Any) -> None:
    """xarray would pair the lists of an outer index."""
    key = indexer.tuple
    if _is_ours(adapter.array) and any(isinstance(one, np.ndarray) for one in key):
        adapter.array[outer_to_numpy_indexer(indexer, adapter.array.shape)] = value
    else:
        usual(adapter, indexer, value)


@wraps("xarray.core.indexing:ArrayApiIndexingAdapter._vindex_get")
def _pick_points(usual: Function, /, adapter: Any, indexer: Any) -> Any:
    """xarray refuses to pick points from any array of the array API."""
    x, key = adapter.array, indexer.tuple
    if not _is_ours(x):
        return usual(adapter, indexer)
    axes = [axis for axis, one in enumerate(key) if not isinstance(one, slice)]
    if not is_expression(x) or not axes or axes[-1] - axes[0] >= len(axes):
        return x.vindex[key]
    # Points of adjacent axes are picked where they lie, so that only the result is transposed.
    picked = adapter.array[key]
    count = picked.ndim - (x.ndim - len(axes))
    return np.moveaxis(picked, range(axes[0], axes[0] + count), range(count))


@wraps(
    "xarray:Variable.chunk",
    "xarray:Dataset.chunk",
    reads=("chunked_array_type",),
    when=not policy.passes_for_dask,
)
def _rechunk(usual: Function, /, obj: Any, *args: Any, **keywords: Any) -> Any:
    """Without a named chunk manager, xarray would wrap our arrays in those of Dask."""
    if not lazy_variables(obj):
        return usual(obj, *args, **keywords)
    given = inspect.signature(usual).bind(obj, *args, **keywords)
    if given.arguments.get("chunked_array_type") in (None, "tessera"):
        from tessera._compat.xarray.manager import TesseraManager

        given.arguments["chunked_array_type"] = TesseraManager()
    return usual(*given.args, **given.kwargs)


@wraps("xarray.namedarray.core:NamedArray.chunks", "xarray.namedarray.core:NamedArray.chunksizes")
def _chunks_of_quantity(usual: Function, /, x: Any) -> Any:
    """xarray's check misses the attribute `chunks` that a quantity forwards."""
    return usual(x._replace(data=x._data.magnitude) if is_lazy_quantity(x._data) else x)


@wraps("xarray:Dataset.to_dask_dataframe", when=not policy.passes_for_dask)
def _to_data_frame(usual: Function, /, ds: Any, *args: Any, **keywords: Any) -> Any:
    """xarray passes each variable to a function of Dask that accepts only Dask's arrays."""
    ds = ds.copy(deep=False)
    for x in lazy_variables(ds):
        warn_of_shared_work("to_dask_dataframe", x._data)
        x._data = to_dask(x._data)
    with xarray.set_options(chunk_manager="dask"):
        return usual(ds, *args, **keywords)


def _unwrapped(obj: Any) -> Any:
    """Move the units of lazy quantities into their chunks."""
    if not any(is_lazy_quantity(x._data) for x in variables_of(obj)):
        return obj
    made = obj.copy(deep=False)
    for x in variables_of(made):
        x._data = with_units_inside(x._data)
    return made


def _with_common_chunks(obj: Any) -> Any:
    """Give all variables the `chunksizes` of `obj`, from which times and strings may differ."""
    if not lazy_variables(obj):
        return obj
    made, sizes = obj.copy(deep=False), obj.chunksizes
    for x in lazy_variables(made):
        if (chunks := tuple(map(sizes.get, x.dims, x.chunks))) != x.chunks:
            x._data = x._data.rechunk(chunks)
    return made


@wraps("xarray:map_blocks", everywhere=True)
def _map_blocks(usual: Function, /, func: Function, obj: Any, *args: Any, **keywords: Any) -> Any:
    """xarray knows only the blocks of Dask."""
    obj = _unwrapped(obj)
    if not lazy_variables(obj):
        if any(map(lazy_variables, (args[0] if args else keywords.get("args")) or ())):
            raise TypeError("map_blocks: `args` can hold arrays of Tessera only if `obj` does")
        return usual(func, obj, *args, **keywords)
    from tessera._compat.xarray.map_blocks import map_blocks

    given = inspect.signature(map_blocks).bind(func, _with_common_chunks(obj), *args, **keywords)
    if isinstance(others := given.arguments.get("args"), (list, tuple)):
        given.arguments["args"] = [_with_common_chunks(_unwrapped(x)) for x in others]
    return map_blocks(*given.args, **given.kwargs)


def _has_lazy_groups(groups: Any) -> bool:
    if any(_is_special(x._data) for x in variables_of(groups._original_obj)):
        return False
    return bool(lazy_variables(groups._original_obj) or lazy_variables(groups.encoded.codes))


@wraps(*(f"xarray.core.groupby:{kind}GroupByBase.reduce" for kind in ("DataArray", "Dataset")))
def _reduce_groups(usual: Function, /, groups: Any, func: Any, dim: Any = None, **more: Any) -> Any:
    """Without flox, xarray reduces each group on its own."""
    if _has_lazy_groups(groups):
        from tessera._compat.xarray.groupby import reduce

        if (made := FastPath.GROUPBY.choose(reduce, usual, groups, func, dim, more)) is not None:
            return made
    return usual(groups, func, dim, **more)


@wraps("xarray.core.groupby:GroupBy.quantile")
def _quantile_of_groups(
    usual: Function, /, groups: Any, q: Any, dim: Any = None, *args: Any, **more: Any
) -> Any:
    if args:  # which xarray deprecates
        return usual(groups, q, dim, *args, **more)
    has_flox = xarray.get_options()["use_flox"] and module_available("flox")
    if _has_lazy_groups(groups) and not has_flox:
        from tessera._compat.xarray.groupby import quantile

        if (made := FastPath.GROUPBY.choose(quantile, usual, groups, q, dim, more)) is not None:
            return made
    return usual(groups, q, dim, **more)
