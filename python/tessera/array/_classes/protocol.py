# SPDX-License-Identifier: Apache-2.0
"""How NumPy and libraries that know its protocols find the functions of this package."""

from __future__ import annotations

import inspect
from collections.abc import Callable
from functools import cache, partial
from typing import TYPE_CHECKING, Any

import numpy as np

from tessera import _core
from tessera._graph.collections import has_grid
from tessera._graph.compute import compute
from tessera._util import hooks, policy
from tessera._util.nested import leaves
from tessera._util.warnings import warn
from tessera.array._base import shortcuts
from tessera.array._base.adapt import MASKS, need_of
from tessera.array._base.catalog import traits_of
from tessera.array._base.chunk_types import is_operand_type
from tessera.array._base.delegation import function_of_dask, is_declined, is_delegated
from tessera.array._base.encoded import has_fixed_size
from tessera.array._base.mask_flags import CLEAR, clearness
from tessera.array._base.missing import NEAREST
from tessera.array._base.traits import Kind, Masks
from tessera.array._classes.dispatch import dispatch
from tessera.array._classes.short_floats import FLOATS, WITH_SHORT_FLOATS, has_short_integers
from tessera.array._ops.apply.foreign_ufuncs import apply_foreign, is_foreign
from tessera.array._ops.convert import is_operand, without_mask
from tessera.array._ops.elementwise.table import ALIASES

if TYPE_CHECKING:
    from types import ModuleType

API_VERSION = "2025.12"

# The names of the shortcuts of NumPy's functions and ufuncs.
SHORTCUT_NAMES = {
    vars(np)[name]: own
    for name in (*shortcuts.BY_NAME, *ALIASES)
    if name in vars(np) and (own := ALIASES.get(name, name)) in shortcuts.BY_NAME
}


def namespace(api_version: str | None) -> ModuleType:
    """The module with the functions of the Python array API."""
    if api_version not in (None, "2021.12", "2022.12", "2023.12", "2024.12", API_VERSION):
        raise ValueError(f"version {api_version!r} of the array API is not supported")
    return hooks.array_api  # type: ignore[no-any-return]


def _refuse(name: str) -> TypeError:
    nearest = NEAREST.get(name, "call x.compute() first to get a NumPy array")
    return TypeError(f"numpy.{name} is not implemented for Tessera arrays; {nearest}")


def dask_attribute(array: Any, name: str) -> Any:
    """Return an attribute of Dask's protocol for collections, or raise AttributeError.

    With a direct import there is none. Other libraries take a collection that has a shape for an
    array of Dask, and xarray would find two chunk managers for it.
    """
    if not policy.exposes_task_graphs:
        raise AttributeError(name)
    return getattr(hooks.ArrayProtocol(array), name)


class OfClass:
    """An attribute of Dask's protocol that libraries also look up in the class."""

    def __set_name__(self, owner: type, name: str) -> None:
        self._name = name

    def __get__(self, array: Any, owner: type | None = None) -> Any:
        return dask_attribute(array, self._name)


def _chunk_types(values: Any) -> tuple[type, ...]:
    return tuple(type(x._meta) for x in leaves(values, _core.Array) if has_grid(x))


def has_own_way(value: Any, others: Any) -> bool:
    """Whether an operand wraps arrays, as those of xarray do, and is to be asked instead."""
    is_unknown = hasattr(type(value), "__array_ufunc__") and not is_operand(value)
    return is_unknown and not isinstance(value, _chunk_types(others))


def _by_shortcut(function: Any, args: Any, options: dict[str, Any]) -> Any:
    name = SHORTCUT_NAMES.get(function)
    may_cast = name in WITH_SHORT_FLOATS and getattr(args[0], "dtype_name", None) not in FLOATS
    if name is None or (may_cast and has_short_integers(args)):
        return None
    return shortcuts.BY_NAME[name](*args, **options)


def apply_ufunc(ufunc: np.ufunc, method: str, inputs: Any, options: dict[str, Any]) -> Any:
    """`ufunc` on arrays of which one is of Tessera. One of NumPy's is the operation of that name
    here; one of another library, such as SciPy or Numba, runs as a function on chunks."""
    if method == "__call__" and (made := _by_shortcut(ufunc, inputs, options)) is not None:
        return made
    if any(has_own_way(x, inputs) for x in (*inputs, *options.get("out", ()))):
        return NotImplemented
    if is_foreign(ufunc):
        function = partial(apply_foreign, ufunc, method)
        if method in ("reduce", "accumulate"):  # they would ignore a mask
            inputs = tuple(without_mask(x, f"{ufunc.__name__}.{method}") for x in inputs)
        # Masks cannot be kept beside objects, so the ufunc itself gets them then.
        gives_objects = {loop[-1] for loop in getattr(ufunc, "types", ())} == {"O"}
        is_elementwise = method == "__call__" and not ufunc.signature and not gives_objects
        return dispatch("ufunc" if is_elementwise else "gufunc", function, inputs, options)
    name = ufunc.__name__
    found = getattr(getattr(hooks.array_api, name, None), method, None)
    if found is None:
        raise _refuse(name if method == "__call__" else f"{name}.{method}")
    return found(*inputs, **options)


def _in_memory(function: Callable[..., Any], args: Any, options: Any) -> Any:
    """Compute the arguments and call NumPy's function, as Dask does if it has none of its own."""
    name = f"{function.__module__}.{function.__name__}"
    warn(f"{name} is not lazy, so its arguments are computed", FutureWarning)
    args, options = compute(args, options)
    return function(*args, **options)


@cache
def _reordered(function: Callable[..., Any], own: Callable[..., Any]) -> tuple[int, list[str]]:
    """Return the first position of NumPy's `function` whose parameter `own` has elsewhere.

    The second result has NumPy's names from that position on.
    """
    theirs, ours = (list(inspect.signature(x).parameters) for x in (function, own))
    moved = (i for i, name in enumerate(theirs) if name in ours and ours.index(name) != i)
    first = next(moved, len(theirs))
    return first, theirs[first:]


def _by_names(
    function: Callable[..., Any], own: Callable[..., Any], args: Any, options: Any
) -> tuple[Any, Any]:
    """Name the positional arguments of NumPy's `function` that `own`, like Dask, orders otherwise."""
    first, names = _reordered(function, own) if len(args) > 1 else (0, [])
    if not 0 < first < len(args) <= first + len(names):
        return args, options
    if names[0] == "out" and type(args[first]) is bool:  # which can only be Dask's `keepdims`
        return args, options
    return args[:first], dict(zip(names, args[first:], strict=False)) | options


def _here_or_in_memory(
    name: str, own: Callable[..., Any], function: Callable[..., Any], args: Any, options: Any
) -> Any:
    """Call our version of NumPy's `function`. What that cannot take goes where it goes on Dask."""
    traits = traits_of(name)

    def is_left_to_numpy() -> bool:
        # NumPy would change the computed copy of a target, and not the lazy array.
        has_target = traits.kind is Kind.ASSIGNMENT or options.get("out") is not None
        may_load = policy.falls_back_to_numpy and not has_target and not _core.is_called_back()
        return may_load and not is_delegated(name) and function_of_dask(name, args, options) is None

    args, options = _by_names(function, own, args, options)
    if function is np.take and len(args) < 3 and function_of_dask(name, args, options) is None:
        options = {"axis": None} | options  # only Dask's default is the first axis
    # Without a rule for masks, only the compute would find that a mask hides something.
    lacks_rule = traits.masks is Masks.NONE and need_of(args) == MASKS
    if lacks_rule and clearness(args) < CLEAR and is_left_to_numpy():
        return _in_memory(function, args, options)
    try:
        return own(*args, **options)
    except (TypeError, NotImplementedError) as refusal:
        if not is_declined(refusal, own, args, options) or not is_left_to_numpy():
            raise
    return _in_memory(function, args, options)


def apply_function(function: Callable[..., Any], types: Any, args: Any, options: Any) -> Any:
    """A function of NumPy's on arrays of which one is of Tessera: the one of that name here."""
    if (made := _by_shortcut(function, args, options)) is not None:
        return made
    others = [x for x in types if not issubclass(x, (_core.Array, np.ndarray))]
    if not all(is_operand_type(kind) or issubclass(kind, _chunk_types(args)) for kind in others):
        return NotImplemented
    library, *path = *function.__module__.split("."), function.__name__
    found: Any = hooks.array_api if library == "numpy" else None
    for name in path:
        found = getattr(found, name, None)
    if found is not None:
        return _here_or_in_memory(".".join(path), found, function, args, options)
    if policy.falls_back_to_numpy:
        return _in_memory(function, args, options)
    if any(not has_fixed_size(x.dtype) for x in leaves(args, _core.Array)):
        return hooks.in_memory(".".join(path), function, args, options)
    raise _refuse(".".join(path))
