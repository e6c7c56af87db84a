# SPDX-License-Identifier: Apache-2.0
"""What xarray decides from the declaration of a function's result, which a compute may correct.

xarray turns a mask into NaN when it wraps an array, assumes that integers are never missing, and
casts to dtypes that hold the declared one. If the chunks turn out to be masked, or to have a wider
dtype, the compute has xarray decide again. Where xarray cannot be asked for one array alone, the
compute refuses NaN.
"""

import contextvars
import weakref
from functools import partial
from typing import Any

import numpy as np

from tessera import _core
from tessera._compat.patches import Function, wraps
from tessera._compat.releases import internal
from tessera._graph.collections import Masked, is_expression, with_arrays_changed
from tessera._graph.layout.parts import in_parts, with_chunks_of
from tessera._serialize.tokens import given_name, with_name
from tessera.array._base.calls import make
from tessera.array._functions.layouts import Step, is_pending
from tessera.array._functions.origins import Operation, is_recorded, with_fallback
from tessera.array._functions.unsized import derived

where_method = internal("xarray.core.duck_array_ops:where_method")

NAN_IN_INTEGERS = (
    "xarray: values that were declared as integers are missing, and this operation would not skip "
    "them; call fillna or astype(float) first, or declare a float dtype or a masked meta"
)

_is_cast_by_program = contextvars.ContextVar("is_cast_by_program", default=False)
_unmasked: weakref.WeakSet[Step] = weakref.WeakSet()  # whose outputs can have no mask


def _cannot_gain_mask(x: Any) -> bool:
    if not is_recorded(x) or (step := x._origin.step) in _unmasked:
        return True
    if type(step) is not Operation or not all(map(_cannot_gain_mask, step.arrays)):
        return False
    _unmasked.add(step)
    return True


def _with_nan(x: Any) -> Any:
    if not isinstance(x, Masked):
        return x
    known: Any = x
    return known.data if known._hides_nothing else where_method(known.data, ~known.mask)


def _passed(x: Any, replay: Function) -> Any:
    """Return `x`. A compute that corrects it takes `replay(x)`."""
    made = derived("positive", _core.alias, (in_parts(x),), replay, moves=True)
    if is_recorded(made):
        _unmasked.add(made._origin.step)
    return with_name(with_chunks_of(x, made), given_name(x))


def _redone(made: Any, again: Function, x: Any) -> Any:
    """Return `made`, which is `again(x)`. A compute that corrects `x` makes that call anew."""
    if made is x or not (is_recorded(made) and made._is_counted and is_expression(made)):
        return made
    chunks = (parts := in_parts(made)).chunks
    own = with_fallback(parts, lambda real: again(real).rechunk(chunks), (in_parts(x),))
    return with_chunks_of(made, own)


@wraps("xarray.core.variable:as_compatible_data", everywhere=True)
def _unmask(usual: Function, /, data: Any, *args: Any, **keywords: Any) -> Any:
    """xarray turns the mask of NumPy's and Dask's arrays into NaN."""
    if isinstance(data, Masked):
        data = where_method(data.data, ~data.mask)
    elif is_expression(data) and not is_pending(data) and not _cannot_gain_mask(data):
        data = _passed(data, _with_nan)
    return usual(data, *args, **keywords)


def _may_widen(x: Any, kinds: str = "biufc") -> bool:
    return is_recorded(x) and x._is_counted and x.dtype.kind in kinds


def _may_become_float(x: Any) -> bool:
    return _may_widen(x, "biu")


def _promoted(dtype: np.dtype[Any], real: Any) -> Any:
    return real.astype(np.result_type(real.dtype, dtype))


@wraps(*(f"xarray.core.duck_array_ops:{name}" for name in ("astype", "asarray")), everywhere=True)
def _cast(usual: Function, /, data: Any, *args: Any, **keywords: Any) -> Any:
    """A cast that xarray takes for exact must not cut a wider dtype."""
    made = usual(data, *args, **keywords)
    if made is data or not _may_widen(data) or _is_cast_by_program.get():
        return made
    is_exact = made.dtype.kind in "biufc" and np.can_cast(data.dtype, made.dtype)
    return _redone(made, partial(_promoted, made.dtype), data) if is_exact else made


@wraps("xarray:Variable.astype", "xarray.core.common:DataWithCoords.astype")
def _cast_for_program(usual: Function, /, obj: Any, *args: Any, **keywords: Any) -> Any:
    with _is_cast_by_program.set(True):
        return usual(obj, *args, **keywords)


@wraps("xarray.core.duck_array_ops:isnull", everywhere=True)
def _is_null(usual: Function, /, data: Any) -> Any:
    """The comparison makes the function behind integers run, so that its chunks are checked."""
    return data != data if _may_become_float(data) else usual(data)


@wraps(*(f"xarray:Variable.{name}" for name in ("reduce", "quantile", "coarsen", "rank")))
def _reduce(usual: Function, /, x: Any, *args: Any, **keywords: Any) -> Any:
    """By default, xarray skips NaN only if the dtype is a float."""
    made = usual(x, *args, **keywords)
    if _may_become_float(x._data):
        labels = x.copy(deep=False)

        def again(real: Any) -> Any:
            return usual(labels._replace(data=real.rechunk(labels.chunks)), *args, **keywords)._data

        made._data = _redone(made._data, again, x._data)
    return made


@wraps(
    *(f"xarray.core.missing:{name}" for name in ("interp_na", "ffill", "bfill")), everywhere=True
)
def _fill(usual: Function, /, x: Any, *args: Any, **keywords: Any) -> Any:
    """These convert their results to the dtype of the input."""
    made = usual(x, *args, **keywords)
    if _may_widen(data := x.variable._data):
        labels = x.copy(deep=False)

        def again(real: Any) -> Any:
            whole = labels.copy(deep=False, data=real.rechunk(labels.chunks))
            return usual(whole, *args, **keywords).variable._data

        made.variable._data = _redone(made.variable._data, again, data)
    return made


def _without_nan(x: Any) -> Any:
    return make.require(x, ~np.isnan(x), NAN_IN_INTEGERS) if x.dtype.kind in "fc" else x


def _refusing_nan(obj: Any) -> Any:
    variables = obj.variables.values() if hasattr(obj, "variables") else [obj.variable]
    if not any(_may_become_float(one._data) for one in variables):
        return obj
    return with_arrays_changed(
        lambda x: _passed(x, _without_nan) if _may_become_float(x) else x, obj
    )


@wraps("xarray.core.groupby:GroupBy.__init__", "xarray.computation.weighted:Weighted.__init__")
def _start(usual: Function, /, self: Any, obj: Any, *args: Any, **keywords: Any) -> None:
    usual(self, _refusing_nan(obj), *args, **keywords)


@wraps("xarray.computation.computation:_calc_idxminmax")
def _label_of_extreme(usual: Function, /, *args: Any, **keywords: Any) -> Any:
    return usual(array=_refusing_nan(*args), **keywords)
