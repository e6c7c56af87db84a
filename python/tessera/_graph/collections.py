# SPDX-License-Identifier: Apache-2.0
"""Lazy objects other than plain arrays and delayed calls: special arrays, xarray's and Dask's."""

from __future__ import annotations

import abc
import sys
from collections.abc import Callable, Iterable, Sequence
from typing import TYPE_CHECKING, Any

from tessera import _core
from tessera._graph.snapshots import Captured
from tessera._graph.task_graph import Deferred
from tessera._util import hooks, policy

if TYPE_CHECKING:
    from tessera.array._classes.array import Array
    from tessera.array._grid.grid import Grid


class Masked:
    """What a masked array is known by where its module is not loaded."""

    __slots__ = ()
    if TYPE_CHECKING:

        def __getattr__(self, name: str) -> Any: ...


class Backing(abc.ABC):
    """What a handle has in place of an expression: the parts of a masked array, or `Tasks`.

    It also has the handle's properties, such as `shape`, which the extension asks it for.
    """

    meta: Any

    @abc.abstractmethod
    def copy(self) -> Backing:
        """Return a backing for another handle."""

    @abc.abstractmethod
    def cast(self, dtype: Any) -> Array:
        """Return an array with the elements converted to `dtype`."""

    @abc.abstractmethod
    def known_axes(self) -> tuple[Any, ...]:
        """Return the `Axis` of each dimension, as far as it is known without a compute."""

    @abc.abstractmethod
    def whole(self, *, as_array: bool = False) -> Deferred:
        """Return a call that joins the chunks. Without axes it gives an element, unless `as_array`."""


class Tasks(Backing):
    """The chunks of an array as Python tasks. `x._as_tasks()` returns them for any array."""

    grid: Grid

    @abc.abstractmethod
    def declared(self) -> Array:
        """Return an array with this backing, whose `shape` and `chunks` have NaN if unknown."""

    @abc.abstractmethod
    def blocks(self) -> list[Any]:
        """Return the tasks of all chunks in C order."""

    @abc.abstractmethod
    def with_blocks(self, blocks: Sequence[Any]) -> Array:
        """Return an array of the same form whose chunks are the results of other tasks."""


ARRAYS = (_core.Array,)


def is_expression(x: Any) -> bool:
    """Whether `x` is an array that one expression of the engine stands for."""
    return isinstance(x, _core.Array) and x._backing is None


def arrays_of(x: Any) -> list[Any]:
    """Return the expressions that a masked array consists of, or else just the array."""
    return list(x._backing.arrays) if isinstance(x, Masked) else [x]


def has_grid(x: Any) -> bool:
    """Whether `x` is an array whose chunks only Python tasks can hold."""
    return isinstance(x, _core.Array) and isinstance(x._backing, Tasks)


def maker_of(x: Any) -> Any:
    """Return what makes the chunks of an array without the engine: its grid, or its alternative."""
    return x._backing if has_grid(x) else x._alternative


def tasks_of(x: Any) -> Tasks | None:
    """Return the tasks that make the chunks of an array, or None if the engine makes them."""
    if not isinstance(x, _core.Array):
        return None
    found = x._backing if x._alternative is None else x._alternative
    return found if found is not None and isinstance(found, Tasks) else None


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
    if is_a("Dataset"):
        return list(value.variables.values())
    return [value] if is_a("Variable") else ()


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
    if isinstance(value, Masked):
        return value._with_parts(change)
    if isinstance(value, _core.Array):
        return change(value)
    data = [with_arrays_changed(change, one._data) for one in lazy_variables(value)]
    return _with_data(value, data) if data else value


def _loaded(value: Any, *data: Any) -> Any:
    import numpy as np

    def as_data(variable: Any, x: Any) -> Any:
        if policy.passes_for_dask and isinstance(x, np.ma.MaskedArray):
            return type(variable)(variable.dims, x).data  # xarray replaces masked elements by NaN
        return np.asanyarray(x) if np.isscalar(x) else x

    return _with_data(value, list(map(as_data, lazy_variables(value), data)))


def is_of_dask(value: Any) -> bool:
    """Whether `value` is a lazy collection of Dask."""
    is_collection: Any = getattr(sys.modules.get("dask.base"), "is_dask_collection", None)
    is_separate = is_collection is not None and not policy.runs_dask_collections
    if not is_separate or not hasattr(type(value), "__dask_graph__"):
        return False
    return not isinstance(value, Deferred) and not lazy_variables(value) and is_collection(value)


def as_argument(value: Any) -> Any:
    """Like `as_deferred`, but a delayed value of Dask is converted too, or in Dask mode any graph."""
    if policy.runs_dask_collections and hasattr(type(value), "__dask_graph__"):
        return as_deferred(hooks.foreign_as_delayed(value))
    is_theirs = isinstance(value, getattr(sys.modules.get("dask.delayed"), "Delayed", ()))
    if not is_theirs or isinstance(value, Deferred):
        return as_deferred(value)
    made = Deferred(value.compute)
    made._identity = ("dask", value.key)
    return made


def as_deferred(value: Any) -> Any:
    """Return a deferred call that computes one of the lazy objects above, or else `value`."""
    if (tasks := tasks_of(value)) is not None:
        return tasks.whole()
    if isinstance(value, Masked):
        return value._backing.whole()
    variables = lazy_variables(value)
    if not variables:
        return value
    frame = Captured(value.copy(deep=False), by_reference=True)
    data = (one._data for one in variables)
    return Deferred(
        _loaded, frame, *(own.whole(as_array=True) if (own := tasks_of(x)) else x for x in data)
    )
