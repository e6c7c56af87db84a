# SPDX-License-Identifier: Apache-2.0
"""The point at which a call of a public function or method goes to the engine, or elsewhere.

The choice depends only on the arguments. If one is masked or needs a grid of Python tasks, the call
goes to array/_grid/rules.py. If one has an unknown size, it goes to array/_functions/unsized.py.
"""

from __future__ import annotations

import functools
from collections.abc import Callable, Iterable, Iterator
from types import FunctionType
from typing import Any

import numpy as np

from tessera import _core
from tessera._graph.collections import Masked as Masked
from tessera._util import hooks
from tessera._util.nested import SCALARS, leaves
from tessera.array._base import shortcuts
from tessera.array._base.chunk_types import is_foreign, is_wrapper

# Where Dask calls the first parameters otherwise than NumPy, or takes them by name.
DASK_NAMES = {
    **dict.fromkeys(("allclose", "isclose"), ("arr1", "arr2")),
    **dict.fromkeys(("angle", "around", "frexp", "modf", "reshape"), ("x",)),
    **dict.fromkeys(("empty_like", "full_like", "ones_like", "zeros_like"), ("a",)),
    **dict.fromkeys(("tril", "triu"), ("m",)),
    "divmod": ("x", "y"),
    "linspace": ("start", "stop"),
    "matmul": ("a", "b"),
    "shape": ("array",),
    "tensordot": ("lhs", "rhs"),
}

JOINING = ("column_stack", "concat", "concatenate", "dstack", "hstack", "stack", "vstack")

# The sizes of their results depend on the elements.
SELECTING = {
    *("argwhere", "bincount", "intersect1d", "setdiff1d", "setxor1d", "union1d"),
    *("unique", "unique_all", "unique_counts", "unique_inverse", "unique_values"),
}
# These build no array, and take all kinds.
NOT_DISPATCHED = (
    *("compute", "compute_chunk_sizes", "copy", "explain", "item", "persist", "store"),
    *("to_dask_dataframe", "to_delayed", "to_device", "to_svg", "visualize"),
)

# What arguments need, from the least to the most general.
ENGINE, UNSIZED, MASKS, GRID = range(4)
PLAIN = frozenset({*SCALARS, slice, type, type(...)})
NESTING_MAX = 32  # since a list may hold itself

_adapted: dict[Callable[..., Any], Callable[..., Any]] = {}


class ChunkTypeError(TypeError):
    """An operation is not available for this type of chunks."""

    is_of_objects = False


class MaskError(NotImplementedError):
    """An operation is not available for masked arrays."""


def refusal(name: str, x: Any = None) -> ChunkTypeError:
    """Return the error of an operation that cannot take the grid `x`, or else Python objects."""
    is_of_objects = x is None or x.dtype.kind in "OTSU" or x.dtype.hasobject
    if is_of_objects:
        what = "Python objects, which have no fixed size; use map_blocks, or astype, as with 'U20'"
    elif x._is_counted and type(x._meta) is np.ndarray:
        what = "chunks that are not ordinary NumPy arrays; use map_blocks"
    elif is_foreign(x._meta) or x._is_counted:
        what = f"chunks of type {type(x._meta).__name__}; use map_blocks"
    else:
        what = "chunks of unknown size; call x.compute_chunk_sizes() first"
    error = ChunkTypeError(f"{name}: this operation is not supported for {what}")
    error.is_of_objects = is_of_objects
    return error


def has_mask(x: Any) -> bool:
    """Whether `x` is a masked array, ours or NumPy's."""
    kind = type(x)
    return issubclass(kind, Masked) or (issubclass(kind, np.ndarray) and hasattr(kind, "mask"))


def need_of(values: Iterable[Any], depth: int = 0) -> int:
    """Return the greatest need of some arguments, including those in lists and tuples."""
    found = ENGINE
    for x in values:
        kind: type = type(x)
        if kind in PLAIN:
            continue
        if issubclass(kind, _core.Array):
            if x._backing is not None:
                found = max(found, MASKS if issubclass(kind, Masked) else GRID)
            elif not x._is_counted:
                found = max(found, UNSIZED)
        elif kind is tuple or kind is list:
            if depth < NESTING_MAX and not PLAIN.issuperset(map(type, x)):
                found = max(found, need_of(x, depth + 1))
        elif is_foreign(x) or is_wrapper(x) or (issubclass(kind, np.ndarray) and x.dtype.hasobject):
            return GRID
        elif has_mask(x):
            found = max(found, MASKS)
    return found


def dispatch(name: str, function: Callable[..., Any], args: Any, options: dict[str, Any]) -> Any:
    """Call the public function `name`, whose implementation for expressions is `function`."""
    need = need_of((*args, *options.values()) if options else args)
    if need == MASKS and not all(x._is_counted for x in leaves((args, options), _core.Array)):
        return hooks.unsized.apply_to_masked(name, function, args, options)
    if need >= MASKS:
        return hooks.grid.apply(name, function, args, options)
    if need == UNSIZED or name in SELECTING:
        return hooks.unsized.apply(name, function, args, options)
    return function(*args, **options)


def dispatching(name: str, function: Callable[..., Any]) -> Callable[..., Any]:
    """Return a function that passes its calls to `dispatch`, and knows Dask's parameter names."""
    names, joins = DASK_NAMES.get(name, ()), name in JOINING

    @functools.wraps(function)
    def call(*args: Any, **options: Any) -> Any:
        if (
            name in shortcuts.BY_NAME
            and (made := shortcuts.BY_NAME[name](*args, **options)) is not None
        ):
            return made
        while len(args) < len(names) and names[len(args)] in options:
            args = (*args, options.pop(names[len(args)]))
        if joins and args and isinstance(args[0], Iterator):
            args = (list(args[0]), *args[1:])
        return dispatch(name, function, args, options)

    return function if function.__name__ in NOT_DISPATCHED else call


def adapt(namespace: dict[str, Any]) -> None:
    """Replace the public functions of a module. Two names of one function stay so."""
    module = namespace["__name__"]
    prefix = f"{module}.".removeprefix("tessera.array.")
    for name, function in list(namespace.items()):
        if type(function) is FunctionType and name == function.__name__ and name[0] != "_":
            is_listed = not prefix or name in namespace.get("__all__", ())
            is_operation = is_listed or function.__module__ == module
            if is_operation and function not in _adapted and name not in NOT_DISPATCHED:
                _adapted[function] = dispatching(prefix + name, function)
                _adapted[function].__module__ = module  # so that a pickle holds its name
    for name, function in list(namespace.items()):
        if type(function) is FunctionType and function in _adapted:
            namespace[name] = _adapted[function]


def become(x: Any, made: Any) -> None:
    """Let the handle `x` stand for the array `made`, which must not be used afterwards."""
    if has_mask(x) != has_mask(made):
        if has_mask(x) or type(x) is hooks.array.Array:
            x.__class__ = type(made)
        else:  # a subclass keeps its class
            made = hooks.grid.as_declared(made)
    _core.replace(x, made)
