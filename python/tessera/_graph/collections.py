# SPDX-License-Identifier: Apache-2.0
"""Lazy objects other than plain arrays and delayed calls: special arrays, xarray's and Dask's."""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterable, Sequence
from typing import Any

from tessera import _core
from tessera._graph.snapshots import Captured
from tessera._graph.task_graph import Deferred
from tessera._util import hooks, mode


class Masked:
    """What a masked array is known by where its module is not loaded."""

    __slots__ = ()


class Objects:
    """The same for an array of Python objects."""

    __slots__ = ()
    _grid: Any


ARRAYS = (_core.Array, Masked, Objects)


def is_expression(x: Any) -> bool:
    """Whether `x` is an array that one expression of the engine stands for."""
    return isinstance(x, _core.Array) and x._backing is None


def has_grid(x: Any) -> bool:
    """Whether `x` is an array whose chunks only Python tasks can hold."""
    return isinstance(x, Objects)


def variables_of(value: Any) -> Iterable[Any]:
    """The variables of an object of xarray."""

    def is_a(name: str) -> bool:
        return isinstance(value, getattr(sys.modules["xarray"], name, ()))

    if "xarray" not in sys.modules or not hasattr(type(value), "dims"):
        return ()
    if is_a("DataArray"):
        return (value.variable, *value.coords.variables.values())
    if is_a("DataTree"):
        return [x for node in value.subtree for x in variables_of(node.to_dataset(inherit=False))]
    return value.variables.values() if is_a("Dataset") else [value] if is_a("Variable") else ()


def lazy_variables(value: Any) -> list[Any]:
    """Return those variables of an object of xarray that hold arrays of Tessera."""
    # `data` would load a variable that xarray reads lazily by itself.
    return [one for one in variables_of(value) if isinstance(one._data, ARRAYS)]


def _with_data(value: Any, data: Sequence[Any]) -> Any:
    made = value.copy(deep=False)
    for variable, array in zip(lazy_variables(made), data, strict=True):
        variable._data = array
    return made


def with_arrays_changed(change: Callable[[Any], Any], value: Any) -> Any:
    """Apply `change` to an array, or to the arrays in a masked array or an object of xarray."""
    if isinstance(value, (_core.Array, Objects)):
        return change(value)
    if isinstance(value, Masked):
        masked: Any = value
        return masked.like(change(masked.data), change(masked.mask))
    data = [with_arrays_changed(change, one._data) for one in lazy_variables(value)]
    return _with_data(value, data) if data else value


def _loaded(value: Any, *data: Any) -> Any:
    import numpy as np

    return _with_data(value, [np.asanyarray(one) for one in data])


def _element(array: Any) -> Any:
    return array[()]


def is_of_dask(value: Any) -> bool:
    """Whether `value` is a lazy collection of Dask."""
    is_collection = getattr(sys.modules.get("dask.base"), "is_dask_collection", None)
    if is_collection is None or mode.is_dask or not hasattr(type(value), "__dask_graph__"):
        return False
    return not isinstance(value, Deferred) and not lazy_variables(value) and is_collection(value)


def as_argument(value: Any) -> Any:
    """Like `as_deferred`, but a delayed value of Dask is converted too, or in Dask mode any graph."""
    if mode.is_dask and hasattr(type(value), "__dask_graph__"):
        return as_deferred(hooks.dask_collections.as_delayed(value))
    is_theirs = isinstance(value, getattr(sys.modules.get("dask.delayed"), "Delayed", ()))
    if not is_theirs or isinstance(value, Deferred):
        return as_deferred(value)
    made = Deferred(value.compute)
    made._key = ("dask", value.key)
    return made


def as_deferred(value: Any) -> Any:
    """Return a deferred call that computes one of the lazy objects above, or else `value`."""
    if isinstance(value, Objects):
        lazy: Any = value
        return lazy.delayed() if lazy.ndim else Deferred(_element, lazy.delayed())
    if isinstance(value, Masked):
        masked: Any = value
        return masked.delayed()
    variables = lazy_variables(value)
    if not variables:
        return value
    frame = Captured(value.copy(deep=False), by_reference=True)
    data = (one._data for one in variables)
    return Deferred(_loaded, frame, *(x.delayed() if isinstance(x, Objects) else x for x in data))  # type: ignore[attr-defined]
