# SPDX-License-Identifier: Apache-2.0
"""The methods and functions of xarray that a translated function may call.

They have no effects, raise no exception that depends on the elements, and give the same values for
lazy arrays as for NumPy's. What they differ in is how to tell the dimensions that they work along.
"""

import enum
import inspect
import types
from collections.abc import Hashable, Iterator, Mapping, Sequence
from typing import Any

import xarray
from xarray.core.groupby import GroupBy

import tessera.array  # noqa: F401 - before its modules
from tessera.array._translate.declined import require

LABELLED = (xarray.DataArray, xarray.Dataset)


class Kind(enum.Enum):
    """The dimensions that a method works along."""

    SELECTING = enum.auto()  # none, but it may leave out variables
    ELEMENTWISE = enum.auto()  # none
    ARITHMETIC = enum.auto()  # none, and its result shares no memory with the operands
    NAMED = enum.auto()  # those of the names and of the objects in its arguments
    REDUCING = enum.auto()  # those in its argument `dim`, which are all by default


METHODS = {
    "drop_vars": Kind.SELECTING,
    "reset_coords": Kind.SELECTING,
    "assign": Kind.ELEMENTWISE,
    "assign_attrs": Kind.ELEMENTWISE,
    "astype": Kind.ELEMENTWISE,
    "broadcast_like": Kind.ELEMENTWISE,
    "clip": Kind.ELEMENTWISE,
    "copy": Kind.ELEMENTWISE,
    "drop_attrs": Kind.ELEMENTWISE,
    "fillna": Kind.ELEMENTWISE,
    "isnull": Kind.ELEMENTWISE,
    "map": Kind.ELEMENTWISE,
    "notnull": Kind.ELEMENTWISE,
    "rename": Kind.ELEMENTWISE,
    "rename_vars": Kind.ELEMENTWISE,
    "round": Kind.ELEMENTWISE,
    "transpose": Kind.ELEMENTWISE,
    "weighted": Kind.ELEMENTWISE,
    "where": Kind.ELEMENTWISE,
    "assign_coords": Kind.NAMED,
    "coarsen": Kind.NAMED,
    "construct": Kind.NAMED,
    "cumulative": Kind.NAMED,
    "cumulative_integrate": Kind.NAMED,
    "differentiate": Kind.NAMED,
    "drop_isel": Kind.NAMED,
    "drop_sel": Kind.NAMED,
    "expand_dims": Kind.NAMED,
    "groupby": Kind.NAMED,
    "groupby_bins": Kind.NAMED,
    "integrate": Kind.NAMED,
    "isel": Kind.NAMED,
    "isin": Kind.NAMED,
    "pad": Kind.NAMED,
    "reindex": Kind.NAMED,
    "resample": Kind.NAMED,
    "roll": Kind.NAMED,
    "rolling": Kind.NAMED,
    "sel": Kind.NAMED,
    "shift": Kind.NAMED,
    "sortby": Kind.NAMED,
    "swap_dims": Kind.NAMED,
    "to_array": Kind.NAMED,
    "to_dataarray": Kind.NAMED,
    "to_dataset": Kind.NAMED,
    "all": Kind.REDUCING,
    "any": Kind.REDUCING,
    "count": Kind.REDUCING,
    "cumprod": Kind.REDUCING,
    "cumsum": Kind.REDUCING,
    "diff": Kind.REDUCING,
    "dot": Kind.REDUCING,
    "first": Kind.REDUCING,
    "last": Kind.REDUCING,
    "max": Kind.REDUCING,
    "mean": Kind.REDUCING,
    "median": Kind.REDUCING,
    "min": Kind.REDUCING,
    "quantile": Kind.REDUCING,
    "squeeze": Kind.REDUCING,
    "std": Kind.REDUCING,
    "sum": Kind.REDUCING,
    "sum_of_weights": Kind.REDUCING,
    "var": Kind.REDUCING,
}
FUNCTIONS = {
    "DataArray": Kind.ELEMENTWISE,
    "Dataset": Kind.ELEMENTWISE,
    "full_like": Kind.ELEMENTWISE,
    "merge": Kind.ELEMENTWISE,
    "ones_like": Kind.ELEMENTWISE,
    "where": Kind.ELEMENTWISE,
    "zeros_like": Kind.ELEMENTWISE,
    "concat": Kind.REDUCING,
    "corr": Kind.REDUCING,
    "cov": Kind.REDUCING,
    "dot": Kind.REDUCING,
}
CALLING = ("assign", "map", "where")  # which take a function
TIME_FIELDS = (
    "year",
    "month",
    "day",
    "hour",
    "minute",
    "second",
    "dayofyear",
    "dayofweek",
    "weekday",
    "quarter",
    "season",
    "days_in_month",
    "is_leap_year",
    "days",
    "seconds",
)


def is_genuine(function: Any) -> bool:
    """Whether a function or class is xarray's own or our wrapper of it, and not the user's."""
    function = getattr(function, "__func__", function)
    is_function = type(function) is types.FunctionType
    module = function.__globals__.get("__name__") if is_function else function.__module__
    return str(module).partition(".")[0] in ("xarray", "tessera")


def function_name(function: Any) -> str | None:
    """Return the name of a function of xarray that may be called, or None."""
    found = (name for name in FUNCTIONS if getattr(xarray, name) is function)
    return next((name for name in found if is_genuine(function)), None)


def leaves(value: Any) -> Iterator[Any]:
    """Yield the items in nested containers, and the keys of dictionaries."""
    if type(value) in (list, tuple, set, frozenset, dict):
        for part in value.items() if type(value) is dict else value:
            yield from leaves(part)
    else:
        yield value


def _dims_of(names: Any, objects: Sequence[Any]) -> set[Hashable]:
    """Return the dimensions that some names or objects stand for, such as "time" for "time.month"."""
    found: set[Hashable] = set()
    for one in leaves(names):
        if isinstance(one, LABELLED):
            found.update(one.dims)
        elif one is ...:
            found.update(dim for x in objects for dim in x.dims)
        elif type(one) is str:
            for name in (one, one.partition(".")[0]):
                found.add(name)
                for x in objects:
                    variables = x.variables if isinstance(x, xarray.Dataset) else x.coords
                    found.update(variables[name].dims if name in variables else ())
    return found


def dims_worked_along(
    name: str,
    kind: Kind,
    function: Any,
    objects: Sequence[Any],
    args: Sequence[Any],
    keywords: Mapping[str, Any],
) -> set[Hashable]:
    """Return the dimensions along which a call relates different positions, or decline.

    `objects` has the DataArrays and Datasets that take part.
    """
    given = inspect.signature(function).bind(*args, **keywords).arguments
    unsupported = ["axis", "out", "shortcut"]
    if name == "where":
        unsupported.append("drop")
    for option in unsupported:
        is_absent = any((given | dict(keywords)).get(option) is x for x in (None, False))
        require(is_absent, f"calls {name} with {option}")
    if kind is Kind.NAMED:
        return _dims_of([list(args), dict(keywords)], objects)
    if kind is not Kind.REDUCING:
        names = leaves([list(args), dict(keywords)]) if name == "rename" else ()
        return {one for one in names if type(one) is str}
    dim = given.get("dim")
    if isinstance(dim, LABELLED) or dim:
        return _dims_of(dim, objects)
    has_dim = "dim" in inspect.signature(function).parameters
    is_grouped = dim is None and isinstance(getattr(function, "__self__", None), GroupBy)
    return _dims_of(..., objects) if has_dim and not is_grouped else set()
