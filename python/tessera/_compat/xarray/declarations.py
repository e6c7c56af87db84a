# SPDX-License-Identifier: Apache-2.0
"""What xarray decides from the declaration of a function's result, which a compute may correct.

xarray turns a mask into NaN when it wraps an array, and assumes that integers are never missing. If
the chunks turn out to be masked, or to be floats, the compute has xarray decide again. Where xarray
cannot be asked for one array alone, the compute refuses NaN.
"""

import weakref
from typing import Any

import numpy as np

from tessera import _core
from tessera._compat.patches import Function, wraps
from tessera._compat.releases import internal
from tessera._graph.collections import Masked, is_expression, with_arrays_changed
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
    return with_name(derived("positive", _core.alias, (x,), replay, moves=True), given_name(x))


@wraps("xarray.core.variable:as_compatible_data", everywhere=True)
def _unmask(usual: Function, /, data: Any, *args: Any, **keywords: Any) -> Any:
    """xarray turns the mask of NumPy's and Dask's arrays into NaN."""
    if isinstance(data, Masked):
        data = where_method(data.data, ~data.mask)
    elif is_expression(data) and not is_pending(data) and not _cannot_gain_mask(data):
        data = _passed(data, _with_nan)
        if is_recorded(data):
            _unmasked.add(data._origin.step)
    return usual(data, *args, **keywords)


def _may_become_float(x: Any) -> bool:
    return is_recorded(x) and x._is_counted and x.dtype.kind in "biu"


@wraps("xarray.core.duck_array_ops:isnull", everywhere=True)
def _is_null(usual: Function, /, data: Any) -> Any:
    """The comparison makes the function behind integers run, so that its chunks are checked."""
    return data != data if _may_become_float(data) else usual(data)


@wraps(*(f"xarray:Variable.{name}" for name in ("reduce", "quantile", "coarsen", "rank")))
def _reduce(usual: Function, /, x: Any, *args: Any, **keywords: Any) -> Any:
    """By default, xarray skips NaN only if the dtype is a float."""
    made = usual(x, *args, **keywords)
    if not _may_become_float(x._data) or not is_recorded(made._data):
        return made
    labels, chunks = x.copy(deep=False), made.chunks

    def again(real: Any) -> Any:
        return usual(labels._replace(data=real), *args, **keywords)._data.rechunk(chunks)

    made._data = with_fallback(made._data, again, (x._data,))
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
