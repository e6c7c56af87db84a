# SPDX-License-Identifier: Apache-2.0
"""Calls of public functions with an argument that is masked or needs a grid.

Most functions run as they do for expressions, and `primitives.py` serves their operations. The rules
here are for those that must see their arguments before any conversion. If an operation is missing,
the function of the installed Dask is used, or else that of NumPy on the computed arguments.
"""

import inspect
from collections.abc import Callable
from typing import Any

import numpy as np

from tessera import _core
from tessera._graph.collections import has_grid
from tessera._graph.compute import compute
from tessera._runtime.errors import DeclinedValueError
from tessera._util import policy
from tessera._util.nested import leaves, mapped
from tessera._util.warnings import warn
from tessera.array._base.adapt import ChunkTypeError, MaskError
from tessera.array._base.catalog import traits_of
from tessera.array._base.chunk_types import foreign_meta, is_foreign, is_wrapper
from tessera.array._base.delegation import REFUSALS, delegate, function_of_dask, is_delegated
from tessera.array._base.mask_flags import DERIVED, PRESUMED, clearness
from tessera.array._base.traits import Grids
from tessera.array._classes import masked, masked_rules
from tessera.array._grid.arrays import converted
from tessera.array._grid.dask_arrays import function_for_foreign_chunks
from tessera.array._grid.primitives import elementwise
from tessera.array._ops.apply.blockwise import blockwise
from tessera.array._ops.convert import asarray, in_native_order
from tessera.array._ops.elementwise.table import FUNCTIONS

Function = Callable[..., Any]

ARITIES = {name: getattr(function, "nin") for name, function in FUNCTIONS.items()}  # noqa: B009


def _isin(function: Function, element: Any, test_elements: Any, *args: Any, **options: Any) -> Any:
    x, tests = asarray(element), asarray(test_elements)
    pairs = x, range(x.ndim), tests, range(x.ndim, x.ndim + tests.ndim)
    more = (one for value in args for one in (value, None))
    return blockwise(np.isin, range(x.ndim), *pairs, *more, dtype=bool, concatenate=True, **options)


def _filled_like(function: Function, a: Any, *args: Any, **options: Any) -> Any:
    """The result has the type of chunks that `a` has, and its unknown sizes."""
    x, name = asarray(a), function.__name__.replace("empty", "zeros")
    given = inspect.signature(function).bind(x, *args, **options).arguments
    given |= given.pop("options", {})
    if x._is_counted and not is_foreign(x._meta):
        return function(x, *args, **options)
    if given.get("shape") is not None or given.get("chunks") is not None:
        return converted(function(x, *args, **options), x._meta)
    value = [given["fill_value"]] if name == "full_like" else []
    return elementwise(name, x, *value, dtype=given.get("dtype"))


def _count(
    function: Function, a: Any, axis: Any = None, keepdims: bool = False, **hints: Any
) -> Any:
    return (~elementwise("ma.getmaskarray", a)).sum(axis, keepdims=keepdims, **hints)


RULES: dict[str, Function] = {
    **dict.fromkeys(("empty_like", "full_like", "ones_like", "zeros_like"), _filled_like),
    "isin": _isin,
    "ma.count": _count,
    "notnull": lambda function, values: ~elementwise("isnull", values),
}


def _called(name: str, function: Function, args: Any, options: dict[str, Any]) -> Any:
    if masked.has_only_masks((args, *options.values())):
        return masked_rules.apply(name, function, args, options)
    grids = traits_of(name).grids
    if hasattr(np, name) and any(map(is_wrapper, leaves(args, object))):
        if grids is not Grids.CONVERTED:
            return getattr(np, name)(*args, **options)  # which the wrapper implements
        made = args[0] if is_wrapper(args[0]) else np.stack(args[0])
        dtype = args[1] if args[1:] else options.get("dtype")
        return made if dtype is None else made.astype(dtype)
    if name == "ma.masked_array" and len(args) == 3:  # NumPy has the dtype in third place
        args, options = args[:2], options | {"fill_value": args[2]}
    is_in_place = name == "nan_to_num" and not options.get("copy", args[1:2] != (False,))
    if (grids is Grids.CHUNKWISE and args and not is_in_place) or (
        len(args) == ARITIES.get(name) and not options
    ):
        return elementwise(name, *args, **options)
    return RULES[name](function, *args, **options) if name in RULES else function(*args, **options)


def in_memory(name: str, function: Function, args: Any, options: dict[str, Any]) -> Any:
    """Compute the arguments, with a warning, and call a function of NumPy that has no lazy form."""
    warn(f"{name}: this operation is not lazy for such chunks, so its arguments are computed")
    args, options = compute(args, options)
    made = function(*args, **options)
    return mapped(
        lambda x: asarray(x) if isinstance(x, (np.ndarray, np.generic)) or is_foreign(x) else x,
        made,
    )


def _of_dask(name: str, args: Any, options: dict[str, Any]) -> Any:
    """Return Dask's function, unless that is the caller: its ufuncs, for one, call ours."""
    if is_delegated(name):
        return None
    if policy.falls_back_to_dask:
        return function_of_dask(name, args, options)
    has_foreign_chunks = any(foreign_meta(x) is not None for x in leaves(args, _core.Array))
    return function_for_foreign_chunks(name) if has_foreign_chunks else None


def _for_presumed_masks(name: str, function: Function, args: Any, options: dict[str, Any]) -> Any:
    """Return Dask's result for masks that may hide nothing, or NotImplemented if we keep the call.

    An operation without a rule would presume that such a mask is clear. Only the compute would find
    that it is not, and by then it is too late for Dask's function.
    """
    given = (args, *options.values())
    if not masked.has_only_masks(given) or clearness(*given) not in (PRESUMED, DERIVED):
        return NotImplemented
    are_empty = all(x._is_counted and x.size == 0 for x in leaves(given, _core.Array))
    if are_empty or masked_rules.has_rule(name, function, args, options):
        return NotImplemented
    if _core.is_called_back() or (theirs := _of_dask(name, args, options)) is None:
        return NotImplemented
    try:
        return delegate(name, theirs, args, options)
    except REFUSALS:  # we take more chunkings than Dask
        return NotImplemented


def apply(name: str, function: Function, args: Any, options: dict[str, Any]) -> Any:
    """Call the public function `name`, whose implementation for expressions is `function`."""
    if traits_of(name).heeds_clear_masks and not masked_rules.has_rule(
        name, function, args, options
    ):
        args, options = mapped(masked.presumed_clear, (args, options))
    if (made := _for_presumed_masks(name, function, args, options)) is not NotImplemented:
        return made
    if name.startswith("ma."):  # masked arrays are always in this machine's byte order
        args = mapped(in_native_order, args)
    try:
        return _called(name, function, args, options)
    except DeclinedValueError:  # Dask's function may not need the sizes
        is_unsized = any(has_grid(x) and not x._is_counted for x in leaves(args, _core.Array))
        if not is_unsized or (theirs := _of_dask(name, args, options)) is None:
            raise
    except (ChunkTypeError, MaskError) as error:
        if (theirs := _of_dask(name, args, options)) is None:
            module = np.linalg if name.startswith("linalg.") else np
            eager = getattr(module, name.removeprefix("linalg."), None)
            may_load = policy.falls_back_to_numpy or getattr(error, "is_of_objects", False)
            if eager is None or not may_load:
                raise
            return in_memory(name, eager, args, options)
    return delegate(name, theirs, args, options)
